// tests/sim/tiered/reader.cc: Fetch under both isolation levels, and ListOffsets.
#include "sim/tiered/reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "millrace/broker/partition.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/list_offsets_response.h"

namespace millrace::sim::tiered {

namespace {

constexpr int64_t kLargestTime = -3;
constexpr int64_t kEarliestLocal = -4;
constexpr int64_t kLatestTiered = -5;
constexpr Duration kNoProgressMax = seconds(40);

/// A consumer asks again after these.
bool is_retried(ErrorCode error) {
    return error == ErrorCode::KafkaStorageError || error == ErrorCode::NotLeaderOrFollower ||
           error == ErrorCode::OffsetNotAvailable || error == ErrorCode::ReplicaNotAvailable ||
           error == ErrorCode::LeaderNotAvailable || error == ErrorCode::FencedLeaderEpoch ||
           error == ErrorCode::UnknownLeaderEpoch || error == ErrorCode::UnknownTopicId ||
           error == ErrorCode::InconsistentTopicId || error == ErrorCode::RequestTimedOut ||
           error == ErrorCode::UnknownTopicOrPartition;
}

}  // namespace

Reader::Reader(Stage& stage, std::string name)
    : stage_(stage),
      rng_(stage.world.rng().fork()),
      client_(stage.world, stage.cluster, std::move(name)) {
    client_.timeout = seconds(2);
}

void Reader::fail(const char* invariant, const Asked& asked, const std::string& text) {
    stage_.world.fail(
        kExitSafety, invariant,
        fmt::format("{}: {} at {}, on node {} with {}/{}..{} in epoch {}: {}", client_.name(),
                    asked.story->name.to_string(), asked.offset, asked.node, asked.log_start,
                    asked.local_start, asked.high_watermark, asked.epoch, text));
}

void Reader::start() {
    stage_.world.after(milliseconds(rng_.between(1, 150)), [this] { act(); });
}

std::optional<Reader::Asked> Reader::look_at(int node, Story& story) {
    broker::Partition* copy = stage_.watch.replica(node, story);
    // After an unclean election a follower serves the dead branch until it has truncated.
    // After a restore the history has a log only once it has a leader.
    const bool only_leaders = story.topic->unclean || stage_.watch.catalog_lags;
    if (copy == nullptr || (only_leaders && !copy->is_leader())) return std::nullopt;
    return Asked{&story,
                 node,
                 stage_.cluster.node(node).incarnation(),
                 copy->log().generation(),
                 copy->is_leader(),
                 copy->leader_epoch().value,
                 copy->log().log_start_offset().value,
                 copy->log().local_start_offset().value,
                 copy->high_watermark().value,
                 copy->log().log_end_offset().value,
                 positions_[story.name.id()]};
}

void Reader::act() {
    if (halted_) return;
    const auto node = static_cast<int>(rng_.between(1, stage_.cluster.size()));
    std::vector<Asked> parts;
    for (Story* story : stage_.watch.live_stories()) {
        std::optional<Asked> asked = look_at(node, *story);
        if (!asked || rng_.chance(1, asked->leads ? 5 : 2)) continue;
        const bool outside =
            asked->offset < asked->log_start || asked->offset >= asked->high_watermark;
        if (rng_.chance(outside ? 3 : 1, 4)) {
            asked->offset = rng_.between(asked->log_start, asked->high_watermark);
        }
        parts.push_back(*asked);
    }
    if (parts.empty()) return start();
    const Asked& one = pick(rng_, parts);
    if (one.leads && rng_.chance(1, 3)) return look_up(one, [this] { start(); });
    fetch(parts, [this] { start(); });
}

void Reader::fetch(const std::vector<Asked>& parts, MoveFunction<void()> done) {
    const auto limit = [this] {
        return static_cast<int32_t>(rng_.chance(1, 2) ? rng_.between(1, 3000) : 100'000);
    };
    wire::FetchRequest request;
    request.max_wait_ms = static_cast<int32_t>(rng_.chance(1, 3) ? 0 : rng_.below(500));
    request.min_bytes = static_cast<int32_t>(rng_.chance(1, 8) ? 2000 : rng_.below(2));
    request.max_bytes = limit();
    request.isolation_level = static_cast<int8_t>(rng_.below(2));
    for (const Asked& asked : parts) {
        if (request.topics.empty() ||
            request.topics.back().topic_id != asked.story->name.topic_id) {
            request.topics.emplace_back().topic_id = asked.story->name.topic_id;
        }
        auto& partition = request.topics.back().partitions.emplace_back();
        partition.partition = asked.story->name.index.value;
        partition.current_leader_epoch = asked.epoch;
        partition.fetch_offset = asked.offset;
        partition.partition_max_bytes = limit();
    }
    client_.talk_to(&stage_.cluster.node(parts.front().node));
    client_.call<wire::FetchResponse>(
        request, static_cast<int16_t>(rng_.between(13, 17)),
        [this, parts, committed = request.isolation_level == 1, max_bytes = request.max_bytes,
         done = std::move(done)](const std::optional<wire::FetchResponse>& response) mutable {
            if (response && !halted_) on_fetched(parts, committed, max_bytes, *response);
            done();
        });
}

void Reader::on_fetched(const std::vector<Asked>& parts, bool committed, int32_t max_bytes,
                        const wire::FetchResponse& response) {
    size_t total = 0;
    auto allowed = static_cast<size_t>(max_bytes);
    for (const auto& topic : response.responses) {
        for (const Answer& answer : topic.partitions) {
            const tiering::PartitionId id{topic.topic_id, PartitionIndex(answer.partition_index)};
            const auto asked = std::ranges::find_if(
                parts, [&id](const Asked& part) { return part.story->name.id() == id; });
            stage_.world.check(asked != parts.end(), "T4", "an answer that nobody asked for");
            last_error_ = static_cast<ErrorCode>(answer.error_code);
            if (!stage_.watch.is_live(*asked->story)) continue;
            if (last_error_ != ErrorCode::None) on_error(*asked, last_error_);
            if (!answer.records || answer.records->empty()) continue;
            allowed = std::max(allowed, on_records(*asked, committed, answer));
            total += answer.records->size();
        }
    }
    if (total <= allowed) return;
    fail("T4", parts.front(), fmt::format("{} bytes came, and max_bytes is {}", total, max_bytes));
}

void Reader::on_error(const Asked& asked, ErrorCode error) {
    if (is_retried(error)) return;
    if (error != ErrorCode::OffsetOutOfRange) fail("T4", asked, error_code_name(error));
    if (asked.offset < asked.story->log_start || asked.offset > asked.high_watermark) return;
    // A follower may have lost the end of its log meanwhile.
    const std::optional<Asked> now = look_at(asked.node, *asked.story);
    const bool same = now && now->process == asked.process && now->generation == asked.generation &&
                      now->high_watermark >= asked.offset;
    if (asked.leads || same) fail("T5", asked, "OFFSET_OUT_OF_RANGE inside the log");
}

size_t Reader::on_records(const Asked& asked, bool committed, const Answer& answer) {
    Story& story = *asked.story;
    const Branch& branch = story.branch(asked.epoch);
    const Buffer bytes = *answer.records->flatten();
    std::vector<const Batch*> batches;
    int64_t next = asked.offset;
    size_t first_size = 0;
    for (record::BatchIterator walk(bytes); walk.next();) {
        const record::BatchView view = walk.batch();
        if (first_size == 0) first_size = view.size_bytes();
        const Batch* batch = branch.at(next);
        if (batch == nullptr || batch->bytes != view.bytes().text()) {
            // The checksum tells a consumer of a bit that flipped on a disk.
            if (stage_.model.rotten.contains(story.name.to_string()) && !view.valid_crc()) break;
            if (next < story.log_start && batch == nullptr) break;
            fail("T4", asked,
                 fmt::format("got the batch {}-{} of epoch {}, and expected {}",
                             view.base_offset().value, view.last_offset().value,
                             view.leader_epoch().value, batch != nullptr ? batch->text() : "none"));
        }
        batches.push_back(batch);
        next = batch->next;
    }
    if (batches.empty()) return first_size;
    if (batches.back()->base >= (committed ? answer.last_stable_offset : answer.high_watermark)) {
        fail("T4", asked, batches.back()->text() + " is above the end that the answer names");
    }
    if (asked.offset < asked.local_start) stage_.coverage.add(Covered::RemoteRead);
    if (committed) check_aborts(asked, batches, answer);
    positions_[story.name.id()] = next;
    return first_size;
}

/// A consumer must drop exactly the aborted batches, by what the answer lists.
void Reader::check_aborts(const Asked& asked, const std::vector<const Batch*>& batches,
                          const Answer& answer) {
    const Branch& branch = asked.story->branch(asked.epoch);
    auto listed =
        answer.aborted_transactions.value_or(std::vector<wire::FetchResponseAbortedTransaction>());
    std::set<int64_t> dropped;
    for (const Batch* batch : batches) {
        std::erase_if(listed, [&](const auto& aborted) {
            if (aborted.first_offset >= batch->next) return false;
            dropped.insert(aborted.producer_id);
            return true;
        });
        const int64_t producer = batch->view().producer_id().value;
        if (batch->commit == false) dropped.erase(producer);
        if (batch->commit || !batch->view().is_transactional()) continue;
        // A replica that began above a transaction's start does not know it, in Kafka too.
        if (branch.transaction_start(*batch) < asked.story->log_start) continue;
        const Batch* marker = branch.marker_of(*batch);
        // A replica that was loaded counts the markers above its high watermark, in Kafka too.
        if (marker == nullptr && asked.log_end > branch.end()) continue;
        if (marker == nullptr) fail("T4", asked, batch->text() + " is of an open transaction");
        if (dropped.contains(producer) == *marker->commit) {
            fail("T4", asked,
                 fmt::format("{} is {} at {}, and the answer says otherwise", batch->text(),
                             *marker->commit ? "committed" : "aborted", marker->base));
        }
        if (!*marker->commit && batch->base < asked.local_start) {
            stage_.coverage.add(Covered::RemoteAbort);
        }
    }
}

void Reader::look_up(const Asked& asked, MoveFunction<void()> done) {
    const Branch& branch = asked.story->branch(asked.epoch);
    const Batch* near = branch.at(rng_.between(asked.log_start, asked.high_watermark));
    const int64_t time = near != nullptr && rng_.chance(3, 4)
                             ? pick(rng_, near->times) + rng_.between(-1, 1)
                             : rng_.between(kLatestTiered, kLargestTime);
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    request.timeout_ms = 1500;
    auto& topic = request.topics.emplace_back();
    topic.name = asked.story->name.topic;
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = asked.story->name.index.value;
    partition.current_leader_epoch = asked.epoch;
    partition.timestamp = time;
    client_.talk_to(&stage_.cluster.node(asked.node));
    client_.call<wire::ListOffsetsResponse>(
        request, 10,
        [this, asked, time,
         done = std::move(done)](const std::optional<wire::ListOffsetsResponse>& response) mutable {
            const Story& story = *asked.story;
            if (response && !halted_ && stage_.watch.is_live(story) &&
                !stage_.model.rotten.contains(story.name.to_string())) {
                const auto& answer = response->topics.at(0).partitions.at(0);
                const auto error = static_cast<ErrorCode>(answer.error_code);
                if (error == ErrorCode::None) {
                    on_found(asked, time, answer.offset, answer.timestamp);
                } else if (!is_retried(error)) {
                    fail("T4", asked, fmt::format("time {}: {}", time, error_code_name(error)));
                }
            }
            done();
        });
}

void Reader::on_found(const Asked& asked, int64_t time, int64_t offset, int64_t found_time) {
    Story& story = *asked.story;
    const Branch& branch = story.branch(asked.epoch);
    const auto check = [&](bool holds, const char* otherwise) {
        if (holds) return;
        fail("T4", asked,
             fmt::format("time {} gave offset {} with time {}, {}", time, offset, found_time,
                         otherwise));
    };
    if (time == kEarliestLocal) {
        return check(
            offset >= asked.local_start && offset <= std::max(branch.end(), story.log_start),
            "which is not the local start");
    }
    if (time == kLatestTiered) {
        const auto reaches = [offset](const auto& entry) {
            return entry.second.remote.end.value >= offset;
        };
        return check(
            offset < 0 || stage_.watch.catalog_lags || std::ranges::any_of(story.segments, reaches),
            "which was never uploaded");
    }
    const Batch* batch = branch.at(offset);
    if (offset >= story.log_start && time != kLargestTime) {
        check(batch != nullptr && found_time >= time &&
                  batch->times[static_cast<size_t>(offset - batch->base)] == found_time,
              "and no such record is there");
    }
    if (offset >= 0 && offset < asked.local_start) stage_.coverage.add(Covered::RemoteLookup);
    if (time == kLargestTime) {
        // The largest time may be above the high watermark. Then there is no answer.
        return check(offset < 0 || !branch.first_at_time(found_time + 1, story.log_start,
                                                         asked.high_watermark),
                     "and a later time is in the log");
    }
    // Kafka looks into one segment only, and may find the time below the log start in it.
    if (offset < 0 && branch.first_at_time(time, 0, story.log_start)) return;
    check(offset < 0 || offset >= asked.log_start, "which is below the log start");
    check(!branch.first_at_time(time, story.log_start, offset < 0 ? asked.high_watermark : offset),
          "and an earlier record has that time");
}

void Reader::read_to_end(Story& story, bool only_local, const std::string& when) {
    World& world = stage_.world;
    int64_t& position = positions_[story.name.id()] = 0;
    Instant deadline = world.now() + kNoProgressMax;
    while (world.now() < deadline) {
        const metadata::PartitionImage* image = stage_.watch.image_of(story);
        if (image == nullptr) return;
        std::optional<Asked> asked;
        if (image->has_leader()) asked = look_at(image->leader.value, story);
        if (asked) {
            position = std::max(position, only_local ? asked->local_start : asked->log_start);
            if (position >= asked->high_watermark) return;
            asked->offset = position;
            bool answered = false;
            if (!only_local && rng_.chance(1, 4)) {
                look_up(*asked, [&answered] { answered = true; });
            } else {
                fetch({*asked}, [&answered] { answered = true; });
            }
            world.run_until([&answered] { return answered; }, kNoProgressMax);
        }
        if (asked && position > asked->offset) {
            deadline = world.now() + kNoProgressMax;
        } else {
            world.run_for(milliseconds(30));
        }
    }
    world.fail(kExitLiveness, "T8",
               fmt::format("{}: {} cannot be read at {}: {}", when, story.name.to_string(),
                           position, error_code_name(last_error_)));
}

void Reader::read_all(bool only_local, const std::string& when) {
    stage_.world.say("read " + when);
    for (Story* story : stage_.watch.live_stories()) {
        read_to_end(*story, only_local, when);
    }
}

}  // namespace millrace::sim::tiered
