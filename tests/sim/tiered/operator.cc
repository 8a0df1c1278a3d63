// tests/sim/tiered/operator.cc: admin requests, and faults at the worst moments.
#include "sim/tiered/operator.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "millrace/broker/partition.h"
#include "millrace/record/batch_builder.h"
#include "millrace/tiering/keys.h"
#include "millrace/wire/gen/alter_partition_reassignments_request.h"
#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "millrace/wire/gen/alter_replica_log_dirs_request.h"
#include "millrace/wire/gen/alter_replica_log_dirs_response.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/delete_records_response.h"
#include "millrace/wire/gen/delete_topics_request.h"
#include "millrace/wire/gen/delete_topics_response.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::sim::tiered {

namespace {

constexpr int32_t kAdminTimeoutMs = 3000;
constexpr int kReconcileTriesMax = 200;

std::map<std::string, std::string> configs_of(const Topic& topic) {
    const auto flag = [](bool on) { return on ? "true" : "false"; };
    // Kafka's rule: without uploads there is no local retention.
    const auto local = [&topic](int64_t value) {
        return std::to_string(topic.copy_disabled || topic.keeps_local ? -2 : value);
    };
    return {
        {"remote.storage.enable", flag(!topic.off)},
        {"remote.log.delete.on.disable", "true"},
        {"remote.log.copy.disable", flag(topic.copy_disabled)},
        {"remote.copy.lag.ms", std::to_string(topic.copy_lag_ms)},
        {"retention.ms", std::to_string(topic.retention_ms)},
        {"retention.bytes", std::to_string(topic.retention_bytes)},
        {"local.retention.ms", local(topic.local_retention_ms)},
        {"local.retention.bytes", local(topic.local_retention_bytes)},
        {"internal.segment.bytes", std::to_string(topic.segment_bytes)},
        {"segment.ms", std::to_string(topic.segment_ms)},
        {"segment.jitter.ms", std::to_string(topic.segment_ms)},
        {"index.interval.bytes", std::to_string(topic.index_interval_bytes)},
        {"file.delete.delay.ms", "200"},
        {"min.insync.replicas", std::to_string(topic.replicas() - 1)},
        {"unclean.leader.election.enable", flag(topic.unclean)},
    };
}

template <class Configs>
void add_configs(const Topic& topic, Configs& configs) {
    for (const auto& [key, value] : configs_of(topic)) {
        auto& config = configs.emplace_back();
        config.name = key;
        config.value = value;
    }
}

}  // namespace

Operator::Operator(Stage& stage)
    : stage_(stage), rng_(stage.world.rng().fork()), client_(stage.world, stage.cluster, "admin") {}

std::string Operator::draw_episodes() {
    const struct {
        const char* name;
        void (Operator::*episode)(Story&);
        uint64_t percent;  // of the seeds
        int weight;
    } kinds[] = {
        {"move", &Operator::move, 70, 3},
        {"dirmove", &Operator::move_to_directory, 30, 2},
        {"delete-records", &Operator::delete_records, 30, 2},
        {"delete-topic", &Operator::delete_topic, 25, 1},
        {"off", &Operator::switch_off, 20, 1},
        {"off-on", &Operator::switch_quickly, 15, 2},
        {"pile-off-on", &Operator::pile_up_and_switch, 25, 2},
        {"no-copy", &Operator::disable_copy, 15, 1},
        {"deposed", &Operator::pause_leader, 35, 1},
        {"unclean", &Operator::elect_uncleanly, 100, 2},
        {"metadata", &Operator::stop_metadata, 20, 1},
        {"double", &Operator::double_record, 30, 3},
        {"kill-at", &Operator::kill_at_request, 40, 2},
        {"full-away", &Operator::fill_disk, 15, 1},
        {"store", &Operator::disturb_store, 60, 3},
        {"vanish", &Operator::hide_object, 30, 3},
        {"objects-lost", &Operator::lose_objects, 35, 3},
        {"logs-lost", &Operator::lose_logs, 60, 3},
    };
    const bool unclean = std::ranges::any_of(stage_.history.topics, &Topic::unclean);
    std::string names;
    for (const auto& kind : kinds) {
        if (!rng_.chance(kind.percent, 100)) continue;
        const bool loses_records =
            kind.episode == &Operator::elect_uncleanly || kind.episode == &Operator::lose_logs;
        if (loses_records && !unclean) continue;
        episodes_.insert(episodes_.end(), static_cast<size_t>(kind.weight), kind.episode);
        names.append(names.empty() ? "" : ",").append(kind.name);
    }
    return names;
}

void Operator::act() {
    for (const Topic& topic : stage_.history.topics) {
        if (topic.wanted && !stage_.nodes.newest_image()->topics.find(topic.name)) create(topic);
    }
    const std::vector<Story*> live = stage_.watch.live_stories();
    if (live.empty() || episodes_.empty()) return;
    // A dead branch takes most of a run.
    if (std::exchange(first_, false) && rng_.chance(2, 3)) elect_uncleanly(*live.front());
    (this->*pick(rng_, episodes_))(*pick(rng_, live));
}

void Operator::reconcile() {
    for (Topic& topic : stage_.history.topics) {
        topic.copy_disabled = topic.keeps_local = false;
        topic.copy_lag_ms = 0;
        const int before = configured_;
        for (int tries = 0; configured_ == before; ++tries) {
            if (tries == kReconcileTriesMax) {
                stage_.world.fail(kExitLiveness, "admin", topic.name + " cannot be configured");
            }
            if (stage_.nodes.newest_image()->topics.find(topic.name) == nullptr) {
                if (!topic.wanted) break;
                create(topic);
            } else {
                configure(topic);
            }
            stage_.world.run_until([this] { return client_.in_flight() == 0; }, seconds(10));
            stage_.world.run_for(milliseconds(50));
        }
    }
}

template <class Response, class Request>
void Operator::send(const Request& request, int16_t version) {
    client_.call<Response>(request, version, [](const std::optional<Response>&) {});
    client_.talk_to(nullptr);
}

void Operator::later(Duration delay, MoveFunction<void()> step) {
    stage_.world.after(delay, [this, step = std::move(step)]() mutable {
        if (!halted_) step();
    });
}

Topic& Operator::topic_of(const Story& story) {
    return *std::ranges::find(stage_.history.topics, story.name.topic, &Topic::name);
}

void Operator::create(const Topic& topic) {
    wire::CreateTopicsRequest request;
    request.timeout_ms = kAdminTimeoutMs;
    auto& asked = request.topics.emplace_back();
    asked.name = topic.name;
    asked.num_partitions = topic.partitions;
    asked.replication_factor = static_cast<int16_t>(topic.replicas());
    add_configs(topic, asked.configs);
    client_.call<wire::CreateTopicsResponse>(
        request, 7, [this](const std::optional<wire::CreateTopicsResponse>& response) {
            if (!response) return;
            const auto& answer = response->topics.at(0);
            stage_.world.check(
                static_cast<ErrorCode>(answer.error_code) != ErrorCode::InvalidConfig, "admin",
                answer.error_message.value_or(""));
        });
}

void Operator::configure(const Topic& topic) {
    wire::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<int8_t>(metadata::ConfigResource::Topic);
    resource.resource_name = topic.name;
    add_configs(topic, resource.configs);
    stage_.world.say(fmt::format("operator: {} off={} copy-disabled={}", topic.name, topic.off,
                                 topic.copy_disabled));
    using Response = wire::IncrementalAlterConfigsResponse;
    client_.call<Response>(
        request, 1, [this, name = topic.name](const std::optional<Response>& response) {
            if (!response) return;
            const auto& answer = response->responses.at(0);
            stage_.world.check(
                static_cast<ErrorCode>(answer.error_code) != ErrorCode::InvalidConfig, "admin",
                answer.error_message.value_or(""));
            if (answer.error_code == 0) ++configured_;
            if (static_cast<ErrorCode>(answer.error_code) != ErrorCode::PolicyViolation) return;
            std::ranges::find(stage_.history.topics, name, &Topic::name)->off = false;
        });
}

void Operator::move(Story& story) {
    std::vector<int32_t> nodes;
    while (std::ssize(nodes) < story.topic->replicas()) {
        const auto node = static_cast<int32_t>(rng_.between(1, stage_.cluster.brokers()));
        if (std::ranges::count(nodes, node) == 0) nodes.push_back(node);
    }
    stage_.world.say("operator: moves " + story.name.to_string());
    wire::AlterPartitionReassignmentsRequest request;
    request.timeout_ms = kAdminTimeoutMs;
    auto& topic = request.topics.emplace_back();
    topic.name = story.name.topic;
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = story.name.index.value;
    partition.replicas = nodes;
    send<wire::AlterPartitionReassignmentsResponse>(request, 0);
}

void Operator::move_to_directory(Story& story) {
    const NodeId node = pick(rng_, stage_.watch.image_of(story)->replicas);
    wire::AlterReplicaLogDirsRequest request;
    auto& dir = request.dirs.emplace_back();
    dir.path = rng_.chance(1, 2) ? "/d0" : "/d1";
    auto& topic = dir.topics.emplace_back();
    topic.name = story.name.topic;
    topic.partitions.push_back(story.name.index.value);
    stage_.world.say(fmt::format("operator: {} of node {} goes to {}", story.name.to_string(),
                                 node.value, dir.path));
    client_.talk_to(&stage_.cluster.node(node.value));
    send<wire::AlterReplicaLogDirsResponse>(request, 2);
}

void Operator::delete_records(Story& story) {
    const int64_t end = story.newest().end();
    if (end <= story.log_start) return;
    wire::DeleteRecordsRequest request;
    request.timeout_ms = kAdminTimeoutMs;
    auto& topic = request.topics.emplace_back();
    topic.name = story.name.topic;
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = story.name.index.value;
    partition.offset = rng_.between(story.log_start, rng_.between(story.log_start, end));
    int64_t& asked = topic_of(story).delete_asked[partition.partition_index];
    asked = std::max(asked, partition.offset);
    stage_.world.say(
        fmt::format("operator: deletes {} below {}", story.name.to_string(), partition.offset));
    stage_.coverage.add(Covered::RecordsDeleted);
    client_.talk_to(stage_.leader_of(topic.name, partition.partition_index));
    send<wire::DeleteRecordsResponse>(request, 2);
}

/// During an upload, or while its leader is dead. Most are made again.
void Operator::delete_topic(Story& story) {
    const auto erase = [this, &story] {
        if (halted_) return;
        stage_.world.say("operator: deletes " + story.name.topic);
        stage_.coverage.add(Covered::TopicSwept);
        wire::DeleteTopicsRequest request;
        request.timeout_ms = kAdminTimeoutMs;
        request.topics.emplace_back().topic_id = story.name.topic_id;
        send<wire::DeleteTopicsResponse>(request, 6);
    };
    if (rng_.chance(1, 5)) topic_of(story).wanted = false;
    if (rng_.chance(1, 2)) return stage_.store.after_writes(1, [erase](int) { erase(); });
    const NodeId leader = stage_.watch.image_of(story)->leader;
    if (leader != kNoNode && rng_.chance(1, 2)) kill(leader.value);
    erase();
}

void Operator::switch_tiering(Topic& topic, bool on) {
    topic.off = !on;
    topic.ever_off = true;
    if (on) topic.keeps_local = false;
    if (!on) stage_.coverage.add(Covered::SwitchedOff);
    configure(topic);
}

void Operator::switch_off(Story& story) {
    Topic& topic = topic_of(story);
    switch_tiering(topic, false);
    if (rng_.chance(1, 4)) return;
    later(stage_.world.random_delay(seconds(3)), [this, &topic] { switch_tiering(topic, true); });
}

/// Uploaded segments pile up on the disks, and local retention wants them at the switch-on.
void Operator::pile_up_and_switch(Story& story) {
    Topic& topic = topic_of(story);
    topic.keeps_local = true;
    configure(topic);
    later(milliseconds(rng_.between(500, 2000)), [this, &story] { switch_quickly(story); });
}

/// Tiering is on again at some step of the sweep. The sweep's store or its broker may be slow.
void Operator::switch_quickly(Story& story) {
    Topic& topic = topic_of(story);
    switch_tiering(topic, false);
    const Duration off_for = milliseconds(rng_.between(0, 900));
    later(off_for, [this, &topic] { switch_tiering(topic, true); });
    const metadata::PartitionImage* sweeping = metadata_partition_of(story);
    if (sweeping == nullptr || !sweeping->has_leader()) return;
    const int node = sweeping->leader.value;
    if (rng_.chance(1, 2)) stage_.store.disturb(node);
    if (rng_.chance(1, 2)) return;
    later(stage_.world.random_delay(off_for + milliseconds(1)), [this, node] {
        stage_.world.say(fmt::format("operator: node {} stands still", node));
        stage_.cluster.node(node).pause(milliseconds(rng_.between(300, 4000)));
    });
}

void Operator::sweep_late() {
    for (Story* story : stage_.watch.live_stories()) {
        Topic& topic = topic_of(*story);
        if (topic.ever_off || story->segments.empty()) continue;
        switch_tiering(topic, false);
        later(milliseconds(100), [this, &topic] { switch_tiering(topic, true); });
        later(seconds(3), [this, story, end = story->newest().end()] {
            for (const auto& [id, segment] : story->segments) {
                if (segment.remote.start.value < end) begin_deletion(*story, segment.remote);
            }
        });
    }
}

void Operator::disable_copy(Story& story) {
    Topic& topic = topic_of(story);
    topic.copy_disabled = !topic.copy_disabled;
    configure(topic);
}

/// In the middle of an upload or a deletion, for longer than its session.
void Operator::pause_leader(Story& /*story*/) {
    stage_.store.after_writes(1 + rng_.below(3), [this](int node) {
        if (halted_) return;
        stage_.world.say(fmt::format("operator: node {} stands still", node));
        stage_.coverage.add(Covered::LeaderPaused);
        stage_.cluster.node(node).pause(milliseconds(rng_.between(2000, 7000)));
    });
}

void Operator::strand(const metadata::PartitionImage& partition) {
    if (!partition.has_leader()) return;
    const Duration lag = milliseconds(rng_.between(2000, 5000));
    for (const NodeId node : partition.replicas) {
        if (node != partition.leader)
            stage_.cluster.node(node.value).hold_fetches(lag + seconds(1));
    }
    later(lag, [this, leader = partition.leader.value] {
        stage_.world.say(fmt::format("operator: node {} stands still", leader));
        stage_.cluster.node(leader).pause(milliseconds(rng_.between(3000, 6000)));
    });
}

void Operator::elect_uncleanly(Story& /*story*/) {
    for (Story* story : stage_.watch.live_stories()) {
        if (!story->topic->unclean) continue;
        stage_.world.say("operator: the follower of " + story->name.to_string() + " lags");
        return strand(*stage_.watch.image_of(*story));
    }
}

const metadata::PartitionImage* Operator::metadata_partition_of(const Story& story) {
    const metadata::TopicImage* topic =
        stage_.nodes.newest_image()->topics.find(tiering::kMetadataTopic);
    if (topic == nullptr) return nullptr;
    const auto count = static_cast<int32_t>(topic->partitions.size());
    return topic->partition(tiering::metadata_partition_of(story.name.id(), count));
}

/// It takes no writes, and then has no leader.
void Operator::stop_metadata(Story& story) {
    const metadata::PartitionImage* partition = metadata_partition_of(story);
    if (partition == nullptr) return;
    stage_.world.say("operator: the followers of a metadata partition lag");
    stage_.coverage.add(Covered::MetadataOutage);
    strand(*partition);
}

void Operator::append_metadata(int32_t partition, const std::string& value) {
    record::BatchBuilder builder;
    builder.start({});
    builder.append({stage_.world.wall(), std::nullopt, ByteView(value)});
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = kAdminTimeoutMs;
    auto& topic = request.topic_data.emplace_back();
    topic.name = tiering::kMetadataTopic;
    auto& data = topic.partition_data.emplace_back();
    data.index = partition;
    data.records = BufferChain(builder.finish());
    client_.talk_to(stage_.leader_of(topic.name, partition));
    send<wire::ProduceResponse>(request, 9);
}

void Operator::double_record(Story& /*story*/) {
    for (const auto& [partition, value] : stage_.watch.last_records) {
        stage_.coverage.add(Covered::RecordDoubled);
        append_metadata(partition, value);
    }
}

void Operator::begin_deletion(const Story& story, const tiering::RemoteSegment& segment) {
    const int32_t count = stage_.cluster.node(1).config().remote_log_metadata_topic.partitions;
    const tiering::SegmentRecord record = tiering::update_record(
        story.name, segment, tiering::SegmentState::DeleteStarted, NodeId(1), stage_.world.wall());
    append_metadata(tiering::metadata_partition_of(story.name.id(), count).value,
                    tiering::encode_record(record));
}

void Operator::delete_a_segment() {
    for (const Story* story : stage_.watch.live_stories()) {
        if (story->segments.empty()) continue;
        begin_deletion(*story, story->segments.begin()->second.remote);
    }
}

/// The nemesis starts it again.
void Operator::kill(int node) {
    stage_.nodes.forget_whole_nodes();
    if (halted_ || !stage_.nodes.others_whole(node)) return;
    stage_.world.say(fmt::format("operator: kills node {}", node));
    stage_.cluster.node(node).kill(Crash::Process);
}

void Operator::kill_at_request(Story& /*story*/) {
    stage_.store.after_writes(1 + rng_.below(6), [this](int node) {
        stage_.coverage.add(Covered::KillAtRequest);
        later(stage_.world.random_delay(milliseconds(rng_.chance(1, 2) ? 1 : 30)),
              [this, node] { kill(node); });
    });
}

void Operator::fill_disk(Story& story) {
    stage_.store.disturb(0);
    stage_.coverage.add(Covered::FullWhileAway);
    stage_.nemesis.fill_up(pick(rng_, stage_.watch.image_of(story)->replicas).value);
}

void Operator::disturb_store(Story& story) {
    const NodeId node = pick(rng_, stage_.watch.image_of(story)->replicas);
    stage_.store.disturb(rng_.chance(1, 2) ? 0 : node.value);
}

void Operator::hide_object(Story& /*story*/) { stage_.store.hide_an_object(); }

/// One object each of some segments, or of all.
void Operator::lose_objects(Story& story) {
    const bool all = rng_.chance(1, 4);
    for (auto& [id, segment] : story.segments) {
        if (!segment.remote.finished() || !segment.lost_key.empty()) continue;
        const bool is_local = segment.remote.end.value >= story.local_start;
        if (!all && !rng_.chance(1, is_local ? 2 : 10)) continue;
        const auto kind = static_cast<tiering::ObjectKind>(rng_.below(3));
        segment.lost_key = tiering::object_key(story.name, segment.remote, kind);
        stage_.world.say("store: loses " + segment.lost_key);
        stage_.store.lose(segment.lost_key);
        stage_.coverage.add(Covered::ObjectLost);
    }
}

/// All replicas of a partition with unclean elections. The nemesis starts their nodes again.
void Operator::lose_logs(Story& /*story*/) {
    stage_.nodes.forget_whole_nodes();
    if (!stage_.nodes.others_whole(0) || !stage_.nodes.rot().empty()) return;
    for (Story* story : stage_.watch.live_stories()) {
        if (!story->topic->unclean || story->segments.empty()) continue;
        const metadata::PartitionImage image = *stage_.watch.image_of(*story);
        stage_.world.say("operator: all logs of " + story->name.to_string() + " are lost");
        story->emptied_in = image.leader_epoch.value;
        for (Batch* batch : story->newest().batches())
            batch->outlived_disks = batch->copies > 0;
        for (const NodeId node : image.replicas) {
            Process& process = stage_.cluster.node(node.value);
            process.kill(Crash::Process);
            for (const char* directory : {"/d0/", "/d1/"})
                process.disk().erase_folder(directory + story->name.to_string());
        }
        return;
    }
}

void Operator::delete_as_empty_leader() {
    for (const Story* story : stage_.watch.live_stories()) {
        if (!story->emptied_in) continue;
        for (const auto& [id, segment] : story->segments)
            begin_deletion(*story, segment.remote);
    }
}

}  // namespace millrace::sim::tiered
