// src/storage/journal_fit.cc: holds a chain against its segment's bytes, batches and neighbours.
#include "storage/journal_fit.h"

#include <algorithm>
#include <bit>

#include "storage/checked_batches.h"
#include "storage/log_markers.h"
#include "storage/read_errors.h"

namespace millrace::storage {
namespace {

constexpr const char* kOtherRecords = "the segment has other records";

struct ByteFindings {
    bool is_lacking = false;    // some bytes are absent or zeros
    bool is_different = false;  // some others differ
};

/// Bytes that cannot be read count as absent.
Result<ByteFindings> compare_bytes(env::File& segment, ChainReader& reader,
                                   const LiveChain& chain) {
    ByteFindings found;
    std::vector<uint8_t> stored;
    MILLRACE_TRY(reader.for_each_run(chain, [&](uint64_t position, ByteView bytes) -> Status {
        stored.assign(bytes.size, 0);
        const Result<size_t> got = read_stored(segment, position, {stored.data(), stored.size()});
        if (!got.ok() && !is_unreadable(got.status())) return got.status();
        if (std::ranges::equal(stored, bytes)) return {};
        for (size_t i = 0; i < bytes.size; ++i) {
            if (stored[i] != bytes.data[i])
                (stored[i] == 0 ? found.is_lacking : found.is_different) = true;
        }
        return {};
    }));
    return found;
}

/// Walks the intact batches of a segment beside those of a chain.
class SegmentBesideChain {
  public:
    SegmentBesideChain(env::File& segment, const CheckedBatches::Options& options)
        : walk_(segment, options) {}

    /// Whether the segment leaves this place and these offsets to the batch. Positions must rise.
    Result<bool> takes(uint64_t position, size_t size, const record::BatchView& batch) {
        while (!is_at_end_ && walk_.position() <= position) {
            before_end_ = walk_.position();
            before_next_ = walk_.next_offset();
            MILLRACE_TRY(advance());
        }
        const Offset base = batch.base_offset();
        const bool lacks_room =
            before_next_ > base || (before_next_ == base && before_end_ != position && is_first_);
        is_first_ = false;
        if (lacks_room) return false;
        if (is_at_end_) return true;
        const record::BatchView stored = walk_.batch().header();
        if (walk_.batch().position() >= position + size)
            return stored.base_offset() >= batch.next_offset();
        // The checksum covers neither the offset nor the leader epoch, where a bit may have
        // flipped.
        return walk_.batch().position() == position && stored.crc() == batch.crc() &&
               std::popcount(static_cast<uint64_t>(stored.base_offset().value ^ base.value)) <= 1;
    }

  private:
    Status advance() {
        while (true) {
            Result<bool> more = walk_.next();
            if (more.ok() && *more) return {};
            if (more.ok() && walk_.problem() != nullptr) more = walk_.skip_damage(true, {});
            if (!is_unreadable(more.status())) MILLRACE_TRY(more.status());
            is_at_end_ = !more.ok() || !*more;
            if (is_at_end_) return {};
        }
    }

    CheckedBatches walk_;
    bool is_at_end_ = false;
    bool is_first_ = true;
    uint64_t before_end_ = 0;  // of the last intact batch before the position
    Offset before_next_{0};
};

Result<bool> has_other_batches(env::File& segment, uint64_t size, ChainReader& reader,
                               const LiveChain& chain) {
    SegmentBesideChain stored(segment, {.size = size, .offsets = {chain.segment_base, kOffsetMax}});
    bool fits = true;
    MILLRACE_TRY(reader.for_each_run(chain, [&](uint64_t position, ByteView bytes) -> Status {
        for (record::BatchIterator walk(bytes); fits && walk.next();) {
            MILLRACE_TRY_ASSIGN(
                fits, stored.takes(position + walk.start(), walk.stored().size, walk.header()));
        }
        return {};
    }));
    return !fits;
}

Result<Offset> next_segment_base(env::FileSystem& files, const std::string& folder, Offset base) {
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(folder));
    Offset next = kOffsetMax;
    for (const env::DirectoryEntry& entry : entries) {
        const auto name = parse_segment_file_name(entry.name);
        if (name && name->file == SegmentFile::Log &&
            (name->stage == FileStage::Live || name->stage == FileStage::Swap) && name->base > base)
            next = std::min(next, name->base);
    }
    return next;
}

}  // namespace

Status ChainReader::for_each_run(const LiveChain& chain,
                                 MoveFunction<Status(uint64_t, ByteView)> visit) {
    run_.resize(kGroupBytesMax);
    for (auto entry = chain.entries.begin(); entry != chain.entries.end();) {
        const uint64_t position = entry->segment_position;
        size_t size = 0;
        for (; entry != chain.entries.end() && entry->segment_position == position + size &&
               size + entry->size <= run_.size();
             size += entry++->size) {
            MILLRACE_TRY_ASSIGN(
                const size_t got,
                journal_.read_at(entry->journal_position, {run_.data() + size, entry->size}));
            if (got != entry->size) return {Errc::IoError, "a journal changed during its replay"};
        }
        MILLRACE_TRY(visit(position, {run_.data(), size}));
    }
    return {};
}

Result<const char*> find_misfit(env::FileSystem& files, const std::string& folder,
                                env::File& segment, ChainReader& reader, const LiveChain& chain) {
    using Misfit = const char*;
    MILLRACE_TRY_ASSIGN(const ByteFindings bytes, compare_bytes(segment, reader, chain));
    if (!bytes.is_lacking && !bytes.is_different) return Misfit{};
    MILLRACE_TRY_ASSIGN(const Offset next, next_segment_base(files, folder, chain.segment_base));
    const bool is_sealed = next != kOffsetMax;
    if (chain.is_doubtful && (is_sealed || bytes.is_different))
        return Misfit{"the damaged part of the journal may have voided them"};
    if (next < chain.next_offset) return Misfit{"a later segment has their offsets"};
    MILLRACE_TRY_ASSIGN(const uint64_t size, segment.size());
    // What a crash leaves of the last segment needs no read of its earlier batches.
    if (!is_sealed && !bytes.is_different && size >= chain.entries.front().segment_position)
        return Misfit{};
    if (is_sealed && size < chain.entries.back().segment_position + chain.entries.back().size) {
        MILLRACE_TRY_ASSIGN(const auto gaps, LogMarkers::read_gaps(files, folder));
        const auto is_this = [&](const CleanedSegment& listed) {
            return listed.base == chain.segment_base && listed.size_bytes == size;
        };
        if (gaps && chain.next_offset <= gaps->offset &&
            std::ranges::any_of(gaps->segments, is_this))
            return Misfit{"the segment has been compacted"};
    }
    MILLRACE_TRY_ASSIGN(const bool differs, has_other_batches(segment, size, reader, chain));
    return differs ? kOtherRecords : Misfit{};
}

Result<bool> was_deleted(env::FileSystem& files, const std::string& folder,
                         const LiveChain& chain) {
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(folder));
    const std::string deleted =
        segment_file_name(chain.segment_base, SegmentFile::Log, FileStage::Deleted);
    return std::ranges::any_of(entries, [&](const env::DirectoryEntry& entry) {
        const auto start = StartMark::parse(entry.name);
        return entry.name == deleted || (start && start->log_start >= chain.next_offset);
    });
}

}  // namespace millrace::storage
