// tests/sim/ballast.cc: the topics, their batches, and the errors that a producer may get.
#include "sim/ballast.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "millrace/record/batch_builder.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/delete_topics_request.h"
#include "millrace/wire/gen/delete_topics_response.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::sim {

namespace {

constexpr int32_t kBallastTimeoutMs = 3000;
constexpr Duration kProbeGapMax = seconds(3);
constexpr int kProbeBurst = 6;
/// A new leader's other shards may not know yet, and the watch sees an image after a shard.
constexpr Duration kLeaderKnownAfter = milliseconds(500);

}  // namespace

Ballast::Ballast(World& world, Cluster& cluster, Coverage& coverage,
                 std::function<bool(int)> disturbed)
    : world_(world),
      cluster_(cluster),
      coverage_(coverage),
      disturbed_(std::move(disturbed)),
      client_(world, cluster, "ballast"),
      prober_(world, cluster, "prober") {}

void Ballast::on_image(const metadata::ImagePtr& image) {
    if (image->provenance.offset <= image_->provenance.offset) return;
    image_ = image;
    const metadata::TopicImage* topic = image->topics.find(kTopic);
    if (topic == nullptr) return;
    for (const auto& [index, partition] : topic->partitions) {
        Probe& state = probes_[index.value];
        if (std::exchange(state.leader, partition->leader.value) != state.leader)
            state.leads_since = world_.now();
        if (std::exchange(state.moving, partition->is_reassigning()) || !state.moving) continue;
        if (std::exchange(state.burst, kProbeBurst) == 0)
            world_.after(Duration{}, [this, at = index.value] { probe(at); });
    }
}

bool Ballast::create(const std::string& topic, int32_t partitions, int16_t factor,
                     const std::vector<int32_t>& replicas) {
    wire::CreateTopicsRequest request;
    request.timeout_ms = kBallastTimeoutMs;
    auto& asked = request.topics.emplace_back();
    asked.name = topic;
    asked.num_partitions = replicas.empty() ? partitions : -1;
    asked.replication_factor = replicas.empty() ? factor : int16_t{-1};
    for (int32_t index = 0; index < partitions && !replicas.empty(); ++index) {
        auto& assignment = asked.assignments.emplace_back();
        assignment.partition_index = index;
        assignment.broker_ids = replicas;
    }
    const auto response = client_.call_now<wire::CreateTopicsResponse>(request, 7);
    if (!response || response->topics.at(0).error_code != 0) return false;
    world_.say("operator: has created " + topic);
    const Uuid id = response->topics[0].topic_id;
    return world_.run_until([&] { return image_->topics.find(id) != nullptr; }, client_.timeout);
}

bool Ballast::remove(const std::string& topic) {
    wire::DeleteTopicsRequest request;
    request.timeout_ms = kBallastTimeoutMs;
    request.topic_names.push_back(topic);
    const auto response = client_.call_now<wire::DeleteTopicsResponse>(request, 5);
    return response && response->responses.at(0).error_code == 0;
}

void Ballast::write(Client& client, const plans::TopicPartition& name, size_t bytes, Written done) {
    const auto* partition = image_->topics.partition(name.topic, PartitionIndex(name.partition));
    if (partition == nullptr || !partition->has_leader()) return done(std::nullopt);
    const std::string value(bytes, 'v');
    record::BatchBuilder builder;
    builder.start({});
    record::NewRecord one;
    one.timestamp = world_.wall();
    one.value = ByteView(value);
    builder.append(one);
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = kBallastTimeoutMs;
    auto& topic = request.topic_data.emplace_back();
    topic.name = name.topic;
    auto& data = topic.partition_data.emplace_back();
    data.index = name.partition;
    data.records = BufferChain(builder.finish());
    client.talk_to(&cluster_.node(partition->leader.value));
    client.call<wire::ProduceResponse>(
        request, 9,
        [then = std::move(done)](std::optional<wire::ProduceResponse> response) mutable {
            if (!response) return then(std::nullopt);
            then(static_cast<ErrorCode>(
                response->responses.at(0).partition_responses.at(0).error_code));
        });
    client.talk_to(nullptr);
}

void Ballast::load(const plans::TopicPartition& name, int64_t batches, size_t batch_bytes) {
    if (batches == 0) return;
    ++loading_;
    write(client_, name, batch_bytes, [=, this](std::optional<ErrorCode> error) {
        --loading_;
        if (error == ErrorCode::None) load(name, batches - 1, batch_bytes);
    });
}

void Ballast::start() {
    stopped_ = false;
    for (const auto& [partition, state] : probes_)
        probe_later(partition);
}

void Ballast::probe_later(int32_t partition) {
    world_.after(world_.random_delay(kProbeGapMax), [this, partition] {
        if (probes_[partition].burst == 0) probe(partition);
        if (!stopped_) probe_later(partition);
    });
}

void Ballast::probe(int32_t partition) {
    if (stopped_) return;
    const int broker = probes_[partition].leader;
    write(prober_, {kTopic, partition}, 1,
          [=, this, sent = world_.now()](std::optional<ErrorCode> error) {
              Probe& state = probes_[partition];
              if (error == ErrorCode::None && state.moving) coverage_.add(Covered::WriteInMove);
              if (error && error != ErrorCode::None) {
                  world_.after(kLeaderKnownAfter,
                               [=, this] { judge(partition, broker, sent, *error); });
              }
              if (error != ErrorCode::None) state.burst = 0;
              if (state.burst > 0) --state.burst;
              if (state.burst > 0) probe(partition);
          });
}

void Ballast::judge(int32_t partition, int broker, Instant sent, ErrorCode error) {
    const Probe& state = probes_[partition];
    if (state.leads_since + kLeaderKnownAfter > sent || disturbed_(broker)) return;
    const bool by_followers = error == ErrorCode::NotEnoughReplicas ||
                              error == ErrorCode::NotEnoughReplicasAfterAppend ||
                              error == ErrorCode::RequestTimedOut;
    for (int other = 1; by_followers && other <= cluster_.brokers(); ++other) {
        if (disturbed_(other)) return;
    }
    world_.fail(kExitSafety, "R5",
                fmt::format("a write to {}-{} got {}, although broker {} stayed its leader", kTopic,
                            partition, error_code_name(error), broker));
}

}  // namespace millrace::sim
