// src/storage/txn_index.cc: the aborted transactions of a segment; its .txnindex file.
#include "storage/txn_index.h"

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "storage/read_errors.h"

namespace millrace::storage {

bool TxnIndex::load(uint64_t file_bytes) {
    on_disk_ = true;
    checked_ = false;
    if (file_bytes % kEntryBytes != 0 || file_bytes > kFileBytesMax) return false;
    count_ = static_cast<uint32_t>(file_bytes / kEntryBytes);
    return true;
}

std::string TxnIndex::encode(const std::vector<AbortedEntry>& entries) {
    std::string text(entries.size() * kEntryBytes, '\0');
    auto* bytes = reinterpret_cast<uint8_t*>(text.data());
    for (const AbortedEntry& entry : entries) {
        store_big<int64_t>(bytes + 2, entry.producer_id.value);
        store_big<int64_t>(bytes + 10, entry.first_offset.value);
        store_big<int64_t>(bytes + 18, entry.last_offset.value);
        store_big<int64_t>(bytes + 26, entry.last_stable_offset.value);
        bytes += kEntryBytes;
    }
    return text;
}

Status TxnIndex::append(const AbortedEntry& entry) {
    const std::string bytes = encode({entry});
    MILLRACE_TRY_ASSIGN(auto file, handle_.open_to_write(env::OpenMode::CreateOrOpen));
    on_disk_ = true;
    MILLRACE_TRY(file->write_at(uint64_t{count_} * kEntryBytes, ByteView(bytes)));
    ++count_;
    crc_ = crc32c_extend(crc_, ByteView(bytes));
    return {};
}

Result<std::vector<AbortedEntry>> TxnIndex::entries() {
    Result<std::vector<AbortedEntry>> read = read_entries();
    const Errc errc = read.status().errc();
    if (errc != Errc::Corrupt && errc != Errc::NotFound) return read;
    distrust();
    return Status(Errc::Corrupt, read.status().message());
}

Result<std::vector<AbortedEntry>> TxnIndex::read_entries() {
    std::vector<AbortedEntry> entries;
    if (count_ == 0) return entries;
    std::vector<uint8_t> bytes(size_t{count_} * kEntryBytes);
    MILLRACE_TRY_ASSIGN(auto file, handle_.open());
    MILLRACE_TRY(handle_.expect_in_memory(file, bytes.size()));
    MILLRACE_TRY_ASSIGN(const size_t got, read_stored(*file, 0, {bytes.data(), bytes.size()}));
    if (got != bytes.size()) return Status(Errc::Corrupt, handle_.path() + ": file is shorter than expected");
    if (checked_ && crc32c({bytes.data(), bytes.size()}) != crc_) {
        return Status(Errc::Corrupt, handle_.path() + ": the file has changed since it was written");
    }
    entries.reserve(count_);
    for (const uint8_t* at = bytes.data(); at != bytes.data() + bytes.size(); at += kEntryBytes) {
        if (load_big<int16_t>(at) < 0) return Status(Errc::Corrupt, handle_.path() + ": unknown version");
        entries.push_back({ProducerId(load_big<int64_t>(at + 2)), Offset(load_big<int64_t>(at + 10)),
                           Offset(load_big<int64_t>(at + 18)), Offset(load_big<int64_t>(at + 26))});
    }
    return entries;
}

Result<bool> TxnIndex::collect(Offset fetch_offset, Offset upper,
                               std::vector<AbortedTransaction>& out) {
    MILLRACE_TRY_ASSIGN(const auto all, entries());
    for (const AbortedEntry& entry : all) {
        if (entry.last_offset >= fetch_offset && entry.first_offset < upper) {
            out.push_back({entry.producer_id, entry.first_offset});
        }
        if (entry.last_stable_offset >= upper) return true;
    }
    return false;
}

Status TxnIndex::truncate(Offset offset) {
    if (count_ == 0) return {};
    Result<std::vector<AbortedEntry>> read = entries();
    if (read.status().errc() == Errc::Corrupt) return {};  // it is derived again before its next use
    MILLRACE_TRY_ASSIGN(std::vector<AbortedEntry> all, std::move(read));
    uint32_t keep = 0;
    while (keep < all.size() && all[keep].last_offset < offset) ++keep;
    if (keep == count_) return {};
    count_ = keep;
    all.resize(keep);
    crc_ = crc32c(ByteView(encode(all)));
    MILLRACE_TRY_ASSIGN(auto file, handle_.open());
    return file->truncate(uint64_t{count_} * kEntryBytes);
}

}  // namespace millrace::storage
