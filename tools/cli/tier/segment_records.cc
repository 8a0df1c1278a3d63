// tools/cli/tier/segment_records.cc: the catalogs of all partitions, and a leader's epochs.
#include "cli/tier/segment_records.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "cli/client/fetcher.h"
#include "cli/records/record_sender.h"
#include "cli/wall_clock.h"
#include "millrace/wire/gen/offset_for_leader_epoch_request.h"
#include "millrace/wire/gen/offset_for_leader_epoch_response.h"

namespace millrace::cli {

const SegmentRecords::Catalogs& SegmentRecords::catch_up() {
    constexpr int32_t kFetchWaitMs = 100;
    const std::string name(tiering::kMetadataTopic);
    client_.renew();
    auto topic = client_.metadata(std::vector{name}).topics.at(0);
    if (topic.error_code == wire_error(ErrorCode::UnknownTopicOrPartition)) {
        throw Failure{kNotFound, "the cluster has no topic " + name,
                      "Brokers create it when they host a topic with remote.storage.enable=true."};
    }
    check_error(topic.error_code, std::nullopt, "topic '" + name + "'");
    if (!positions_.empty() && topic.topic_id != topic_.topic_id) {
        throw Failure{kConflict, name + " was created again", "Run the command again."};
    }
    topic_ = std::move(topic);
    const auto starts = list_offsets(client_, topic_, kEarliestTimestamp);
    const auto ends = list_offsets(client_, topic_, kLatestTimestamp);
    if (std::min(starts.size(), ends.size()) < topic_.partitions.size()) {
        throw Failure{kNoConnection, "a partition of " + name + " has no leader",
                      "Start its brokers, then run the command again."};
    }
    Fetcher fetcher(client_, false);
    for (const auto& [index, start] : starts) {
        const int64_t from = positions_.try_emplace(index, start).first->second;
        if (from < ends.at(index)) fetcher.start({name, index}, from);
    }
    while (!fetcher.empty()) {
        const auto before = fetcher.positions();
        fetcher.round(kFetchWaitMs, [this](const FetchedRecord& fetched) {
            if (!fetched.record.value) return true;
            const auto decoded = tiering::decode_record(fetched.record.value->text());
            if (decoded.ok()) catalogs_[decoded->partition].apply(*decoded);
            return true;
        });
        for (const auto& [partition, position] : fetcher.positions()) {
            if (position > before.at(partition)) client_.renew();
            positions_[partition.partition] = position;
            if (position >= ends.at(partition.partition)) fetcher.stop(partition);
        }
    }
    return catalogs_;
}

void SegmentRecords::add(const std::vector<const tiering::StoredSegment*>& segments) {
    std::map<int32_t, std::vector<const tiering::StoredSegment*>> by_partition;
    const auto count = static_cast<int32_t>(topic_.partitions.size());
    for (const tiering::StoredSegment* stored : segments) {
        const PartitionIndex index = tiering::metadata_partition_of(stored->partition.id(), count);
        by_partition[index.value].push_back(stored);
    }
    for (const auto& [index, some] : by_partition) {
        SenderOptions options;
        options.topic = tiering::kMetadataTopic;
        options.partition = index;
        RecordSender sender(client_, options, topic_);
        // Both records of a segment are in one batch: a broker deletes an upload that only began.
        constexpr size_t kSegmentsPerBatch = 100;
        size_t waiting = 0;
        for (const tiering::StoredSegment* stored : some) {
            client_.renew();
            const tiering::RemoteSegment& segment = stored->manifest->segment;
            const tiering::SegmentRecord finished = tiering::update_record(
                stored->partition, segment, tiering::SegmentState::CopyFinished, segment.broker,
                WallMs{now_ms()});
            const tiering::SegmentRecord started =
                tiering::started_record(stored->partition, segment);
            sender.add({std::nullopt, tiering::encode_record(started), {}});
            sender.add({std::nullopt, tiering::encode_record(finished), {}});
            if (++waiting % kSegmentsPerBatch == 0) sender.flush();
        }
        sender.flush();
    }
}

std::vector<tiering::EpochEntry> ask_leader_epochs(
    Client& client, const std::string& topic,
    const wire::MetadataResponse::MetadataResponsePartition& partition, Offset log_start) {
    const std::string name = fmt::format("{}-{}", topic, partition.partition_index);
    wire::OffsetForLeaderEpochRequest request;
    request.replica_id = -1;
    request.topics.emplace_back().topic = topic;
    auto& asked = request.topics.back().partitions.emplace_back();
    asked.partition = partition.partition_index;
    asked.current_leader_epoch = partition.leader_epoch;
    // Each answer names the epoch before, and where the later one begins.
    std::vector<tiering::EpochEntry> epochs;
    for (int32_t epoch = partition.leader_epoch;;) {
        int32_t earlier = -1;
        Offset start = log_start;
        if (epoch > 0) {
            asked.leader_epoch = epoch - 1;
            client.renew();
            const auto response =
                client.ask_node<wire::OffsetForLeaderEpochResponse>(partition.leader_id, request);
            const auto& answer = response.topics.at(0).partitions.at(0);
            check_error(answer.error_code, std::nullopt, name);
            if (answer.end_offset < 0 || answer.leader_epoch >= epoch) {
                throw Failure{kFailed, "the leader of " + name + " does not know its epochs",
                              "Run the command again."};
            }
            earlier = answer.leader_epoch;
            start = std::max(log_start, Offset(answer.end_offset));
        }
        if (epochs.empty() || start < epochs.back().start_offset) {
            epochs.push_back({LeaderEpoch(epoch), start});
        }
        if (start == log_start || earlier < 0) break;
        epoch = earlier;
    }
    std::ranges::reverse(epochs);
    return epochs;
}

}  // namespace millrace::cli
