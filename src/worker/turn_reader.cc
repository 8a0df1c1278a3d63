// src/worker/turn_reader.cc: partitions take turns at the front of the Fetch.
#include "worker/turn_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

namespace millrace::worker {
namespace {

/// The next assignment or the next look at the offsets settles these.
bool passes_by_itself(ErrorCode error) {
    return error == ErrorCode::NotLeaderOrFollower || error == ErrorCode::FencedLeaderEpoch ||
           error == ErrorCode::UnknownLeaderEpoch || error == ErrorCode::UnknownTopicId ||
           error == ErrorCode::UnknownTopicOrPartition || error == ErrorCode::OffsetOutOfRange ||
           error == ErrorCode::InconsistentTopicId || error == ErrorCode::OffsetNotAvailable;
}

}  // namespace

TurnReader::TurnReader(TopicReads& node, std::string topic, Uuid topic_id,
                       std::vector<table::Range> ranges)
    : node_(node), topic_(std::move(topic)), topic_id_(topic_id) {
    // The furthest behind first, because a turn may end before every partition was read.
    std::ranges::stable_sort(ranges, {}, [](const table::Range& one) { return one.from - one.to; });
    for (const table::Range& range : ranges) {
        open_[range.partition] = range;
        order_.push_back(range.partition);
    }
}

const RecordChunk* TurnReader::next() {
    for (; parts_done_ > 0; --parts_done_)
        parts_.pop_front();
    chunk_.records.clear();
    chunk_.bytes = 0;
    if (parts_.empty()) fetch();
    if (order_.empty()) return nullptr;
    for (CommittedRecords& part : parts_) {
        const Status read = part.read(chunk_);
        if (part.position().offset > open_.at(part.partition()).from) {
            reached_[part.partition()] = part.position();
        }
        if (const auto gap = part.first_gap()) first_gaps_.try_emplace(part.partition(), *gap);
        if (!read.ok()) note_damage(part.partition(), read);
        if (!part.done()) break;
        parts_done_ += 1;
    }
    bytes_ += static_cast<int64_t>(chunk_.bytes);
    return &chunk_;
}

void TurnReader::drop_records() {
    chunk_.records.clear();
    for (CommittedRecords& part : parts_)
        part.drop_records();
}

table::Position TurnReader::position_of(int32_t partition) const {
    const auto found = reached_.find(partition);
    return found != reached_.end() ? found->second : table::Position{open_.at(partition).from};
}

void TurnReader::fetch() {
    // Only the first partition is sure to get a whole batch. If it got none, it has none.
    if (first_asked_ && open_.contains(first_asked_->first) &&
        position_of(first_asked_->first).offset == first_asked_->second) {
        open_.erase(first_asked_->first);
    }
    std::erase_if(order_, [&](int32_t partition) {
        return !open_.contains(partition) ||
               position_of(partition).offset >= open_.at(partition).to;
    });
    if (order_.empty()) return;
    std::vector<table::Range> asked;
    for (const int32_t partition : order_) {
        asked.push_back(open_.at(partition));
        asked.back().from = position_of(partition).offset;
    }
    first_asked_.emplace(asked.front().partition, asked.front().from);
    std::set<int32_t> served;
    for (Fetched& fetched : node_.fetch(topic_id_, asked)) {
        const int32_t partition = fetched.partition;
        if (!open_.contains(partition)) continue;
        if (fetched.error != ErrorCode::None) {
            note_error(partition, fetched.error);
        } else if (!fetched.batches.empty() && served.insert(partition).second) {
            parts_.emplace_back(std::move(fetched), position_of(partition), open_.at(partition).to);
        }
    }
    std::ranges::stable_partition(order_, [&](int32_t one) { return !served.contains(one); });
}

void TurnReader::note_error(int32_t partition, ErrorCode error) {
    open_.erase(partition);
    if (passes_by_itself(error)) return;
    problem_ = {fmt::format("{}-{} cannot be read: {}", topic_, partition, error_code_name(error)),
                "See the log of the partition's leader."};
}

void TurnReader::note_damage(int32_t partition, const Status& damage) {
    problem_ = {fmt::format("the batch of {}-{} at offset {} cannot be read: {}", topic_, partition,
                            position_of(partition).offset, damage.message()),
                damage.errc() == Errc::LimitExceeded
                    ? "Delete the partition's records up to the end of that batch. The topic's "
                      "max.decompressed.message.bytes makes brokers reject such records."
                    : "Move the partition's leadership to an undamaged replica, or delete the "
                      "partition's records up to the end of that batch."};
    open_.erase(partition);
}

}  // namespace millrace::worker
