// tests/sim/damage/faults.cc: flipped bits, and files that are emptied, cut or missing.
#include "sim/damage/faults.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/record/batch_iterator.h"

namespace millrace::sim::damage {

namespace {
struct StoredBatch {
    std::string path;
    size_t position;
    size_t size;
    int64_t base;
    int64_t end;
};

std::vector<StoredBatch> stored_batches(Process& node, const std::string& folder) {
    std::vector<StoredBatch> batches;
    for (const auto& [path, bytes] : files_below(node, folder)) {
        if (path.rfind('/') != folder.size()) continue;  // a copy, which no node reads
        for (record::BatchIterator walk{ByteView(bytes)};
             path.ends_with(".log") && walk.next() && walk.valid_crc();) {
            const record::BatchView header = walk.header();
            batches.push_back({path, walk.start(), walk.stored().size, header.base_offset().value,
                               header.next_offset().value});
        }
    }
    return batches;
}
}  // namespace

Files files_below(Process& node, const std::string& directory) {
    Files files;
    const auto entries = node.disk().list(directory);
    if (!entries.ok()) return files;
    for (const env::DirectoryEntry& entry : *entries) {
        const std::string path = directory + "/" + entry.name;
        if (entry.is_directory) files.merge(files_below(node, path));
        if (!entry.is_directory) files[path] = node.disk().contents(path);
    }
    return files;
}

std::string folder_of(Process& node, const std::string& partition) {
    for (const std::string& directory : node.log_dirs()) {
        std::string folder = fmt::format("{}/{}", directory, partition);
        if (node.disk().list(folder).ok()) return folder;
    }
    return "";
}

int64_t base_offset_of(const std::string& segment) {
    return std::stoll(segment.substr(segment.rfind('/') + 1));
}

std::vector<std::string> segments_in(Process& node, const std::string& folder, int64_t from) {
    std::vector<std::string> paths;
    const auto entries = node.disk().list(folder);
    if (folder.empty() || !entries.ok()) return paths;
    for (const env::DirectoryEntry& entry : *entries) {
        if (!entry.name.ends_with(".log")) continue;
        if (base_offset_of(entry.name) <= from) paths.clear();
        paths.push_back(folder + "/" + entry.name);
    }
    return paths;
}

std::string batches_in(Process& node, const std::string& folder, int64_t from) {
    std::string all;
    for (const std::string& path : segments_in(node, folder, from))
        all += node.disk().contents(path);
    return all;
}

void Faults::say(Process& node, const std::string& what) {
    world_.say(fmt::format("damage: node {}: {}", node.site().number, what));
}

void Faults::flip(Process& node, const std::string& path, uint64_t byte, int bit) {
    say(node, fmt::format("bit {} of byte {} of {} flips", bit, byte, path));
    node.disk().flip_bit(path, byte, bit);
    // A running node sees the bit only when it reads from the device. Responses that are being
    // sent load other pages.
    constexpr int kLoads = 8;
    if (node.state() != Process::State::Down) node.disk().evict(path, kLoads);
}

void Faults::flip_in_batch(Process& node, const std::string& folder, int64_t offset,
                           int64_t limit) {
    const std::vector<StoredBatch> batches = stored_batches(node, folder);
    const auto batch =
        std::ranges::find_if(batches, [&](const StoredBatch& one) { return one.end > offset; });
    if (batch == batches.end() || batch->base >= limit) return;
    const size_t byte = rng_.below(rng_.chance(2, 3) ? record::kCrcAt : batch->size);
    const auto bit = static_cast<int>(rng_.below(8));
    if (byte == record::kLengthAt - 1 && batch + 1 != batches.end()) {
        // Kafka's format cannot tell a batch that moved within a gap of compaction.
        const int64_t shift = (batch->base ^ (int64_t{1} << bit)) - batch->base;
        const int64_t before = batch == batches.begin() ? 0 : (batch - 1)->end;
        if (batch->base + shift >= before && batch->end + shift <= (batch + 1)->base) return;
    }
    say(node, fmt::format("in the batch at offset {}, byte {}", batch->base, byte));
    flip(node, batch->path, batch->position + byte, bit);
}

void Faults::flip_in_file(Process& node, const std::string& path) {
    const std::string folder = path.substr(0, path.rfind('/'));
    std::vector<StoredBatch> batches;
    if (path.ends_with(".log") && !path.ends_with(".aside.log"))
        batches = stored_batches(node, folder);
    std::erase_if(batches, [&](const StoredBatch& batch) { return batch.path != path; });
    if (!batches.empty())
        return flip_in_batch(node, folder, batches[rng_.below(batches.size())].base);
    // The low bits turn a digit into another one.
    const auto bit = static_cast<int>(rng_.below(rng_.chance(1, 2) ? 3 : 8));
    const std::string bytes = node.disk().contents(path);
    // Most of a journal or of an active index is zeros that nobody reads.
    const size_t last = bytes.find_last_not_of('\0');
    flip(node, path, rng_.below(last == std::string::npos ? bytes.size() : last + 1), bit);
}

void Faults::damage_journals(Process& node) {
    constexpr size_t kBlockBytes = 4096;
    for (const std::string& directory : node.log_dirs()) {
        for (auto& [path, bytes] : files_below(node, directory)) {
            if (!path.ends_with(".wal")) continue;
            const size_t block = rng_.below(bytes.size() / kBlockBytes) * kBlockBytes;
            if (rng_.chance(1, 2)) {
                flip(node, path, block + rng_.below(200), static_cast<int>(rng_.below(8)));
                continue;
            }
            const size_t size = std::min(bytes.size() - block, (1 + rng_.below(4)) * kBlockBytes);
            say(node, fmt::format("{} bytes at {} of {} are zeros", size, block, path));
            node.disk().put(path, bytes.replace(block, size, size, '\0'));
        }
    }
}

void Faults::damage_log(Process& node, const std::string& folder) {
    const std::vector<StoredBatch> batches = stored_batches(node, folder);
    if (batches.empty()) return;
    // The ends of a log are special.
    const uint64_t where = rng_.below(6);
    const StoredBatch& batch = where == 0   ? batches.front()
                               : where == 1 ? batches.back()
                                            : batches[rng_.below(batches.size())];
    const uint64_t kind = rng_.below(9);
    if (kind < 4) return flip_in_batch(node, folder, batch.base);
    if (kind < 7) {
        const size_t size =
            kind == 4 ? 0 : batch.position + (kind == 5 ? 0 : rng_.below(batch.size));
        say(node, fmt::format("{} is cut to {} bytes", batch.path, size));
        return node.disk().put(batch.path, node.disk().peek(batch.path, 0, size));
    }
    const std::string prefix = kind == 7 ? batch.path : batch.path.substr(0, batch.path.size() - 3);
    say(node, prefix + "* is missing");
    for (const auto& [path, bytes] : files_below(node, folder)) {
        if (path.starts_with(prefix)) node.disk().erase_folder(path);
    }
}

}  // namespace millrace::sim::damage
