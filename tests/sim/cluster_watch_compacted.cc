// tests/sim/cluster_watch_compacted.cc: copies of a compacted log, which differ, must say the same.
#include <algorithm>

#include "millrace/base/endian.h"
#include "millrace/broker/partition.h"
#include "millrace/record/batch_iterator.h"
#include "sim/cluster_watch.h"

namespace millrace::sim {

namespace {
/// Of so many looks one goes over the whole copy: a cleaning changes what was looked at before.
constexpr int kWholeEvery = 32;

enum class Peek { Batch, End, Other };

/// What stands at `position`. A cleaning may have put another file there: then it is no batch, or
/// none that can follow.
Peek peek_batch(const support::SimDisk& disk, const std::string& file, uint64_t position,
                int64_t at_least, std::string& bytes) {
    const std::string head = disk.peek(file, position, record::kLogOverheadBytes);
    const bool at_end = position == 0 || !disk.peek(file, position - 1, 1).empty();
    if (head.empty()) return at_end ? Peek::End : Peek::Other;
    if (head.size() < record::kLogOverheadBytes) return Peek::Other;
    const auto length = load_big<int32_t>(ByteView(head).data + record::kLengthAt);
    const size_t size = record::kLogOverheadBytes + static_cast<size_t>(std::max(length, 0));
    bytes = disk.peek(file, position, size);
    if (bytes.size() < std::max(size, record::kBatchHeaderBytes)) return Peek::Other;
    const record::BatchView batch{ByteView(bytes)};
    return batch.base_offset().value >= at_least && batch.valid_crc() ? Peek::Batch : Peek::Other;
}

/// A follower that begins anew, or a move between directories, puts other files there.
bool is_gone(const support::SimDisk& disk, const std::string& file) {
    const size_t slash = file.rfind('/');
    if (slash == std::string::npos) return false;  // none was looked at yet
    const std::string name = file.substr(slash + 1);
    return disk.peek_last_name(file.substr(0, slash), name, ".log") != name;
}

/// The segment behind `file` in its folder; empty when there is none, nothing when the disk
/// refuses. `listed`: the folder's segments, once they were asked for. There may be hundreds.
std::optional<std::string> next_segment(support::SimDisk& disk, const std::string& folder,
                                        const std::string& file, std::vector<std::string>& listed) {
    if (listed.empty()) {
        const auto entries = disk.list(folder);
        if (!entries.ok()) return std::nullopt;
        for (const env::DirectoryEntry& entry : *entries) {
            if (entry.name.ends_with(".log")) listed.push_back(folder + "/" + entry.name);
        }
    }
    const auto next = std::upper_bound(listed.begin(), listed.end(), file);
    return next == listed.end() ? std::string() : *next;
}
}  // namespace

/// What was committed since the last look is learned or compared; now and then, and when a cleaning put
/// another file in the place of the last one, the whole copy must have the last record of each key.
void ClusterWatch::check_compacted(int number, broker::Partition& partition, Seen& seen,
                                   int64_t end) {
    support::SimDisk& disk = cluster_.node(number).disk();
    const int64_t start = partition.log().log_start_offset().value;
    const PartitionKey key{partition.topic_id(), partition.name().partition.value};
    CompactedLog& known = compacted_[key];
    bool whole = seen.next < start || ++seen.looks % kWholeEvery == 0 || is_gone(disk, seen.segment);
    if (whole && !find_segment(number, partition, seen, start)) return;
    std::set<int64_t> present;
    std::vector<std::string> segments;
    std::string bytes;
    while (seen.next < end) {
        const Peek peek = peek_batch(disk, seen.segment, seen.position, whole ? 0 : seen.next, bytes);
        if (peek == Peek::Other && !whole) {
            whole = true;
            if (!find_segment(number, partition, seen, start)) return;
            continue;
        }
        if (peek != Peek::Batch) {
            const auto next =
                next_segment(disk, partition.log().directory(), seen.segment, segments);
            if (!next) return;
            if (next->empty()) break;  // what is missing was compacted away
            seen.segment = *next;
            seen.position = 0;
            continue;
        }
        const record::BatchView batch{ByteView(bytes)};
        const int64_t base = batch.base_offset().value;
        const int32_t epoch = batch.leader_epoch().value;
        if (base >= end) break;
        if (epoch < seen.last_epoch) fail("I4", name(number, partition) + ": epochs decrease");
        if (base >= known.end()) {
            known.learn(batch);
            committed_[key].emplace(base, Batch{batch.next_offset().value, 0, epoch,
                                                       partition.leader_epoch().value, number});
            ++committed_count_;
        }
        const std::string wrong = known.compare(batch, present);
        if (!wrong.empty() && batch.next_offset().value > start) {
            fail("I2", name(number, partition) + ", compacted: " + wrong);
        }
        seen.last_epoch = epoch;
        seen.position += bytes.size();
        seen.next = batch.next_offset().value;
    }
    seen.next = std::max(seen.next, end);
    if (!whole || known.missing(present, start, end).empty()) return;
    for (std::string file = seen.segment; !file.empty();
         file = next_segment(disk, partition.log().directory(), file, segments).value_or("")) {
        bytes = disk.peek(file, 0, SIZE_MAX);
        for (record::BatchIterator walk{ByteView(bytes)}; walk.next();) {
            if (walk.batch().base_offset().value >= end) known.learn_decision(walk.batch(), end);
        }
    }
    const std::string missing = known.missing(present, start, end);
    if (!missing.empty()) fail("I1", name(number, partition) + ", compacted: " + missing);
}

}  // namespace millrace::sim
