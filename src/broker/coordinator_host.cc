// src/broker/coordinator_host.cc: which machine serves a key, and what transactions ask of the node.
#include "millrace/broker/coordinator_host.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "broker/coordinator_host_impl.h"
#include "millrace/base/log.h"
#include "millrace/broker/shards.h"
#include "millrace/control/controller_link.h"
#include "millrace/coordinator/group_request.h"
#include "millrace/metadata/controller_request.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"coordinator"};
/// Kafka asks the controller for internal topics with this deadline.
constexpr int32_t kCreateTimeoutMs = 30'000;

using coordinator::GroupCoordinator;
using coordinator::TransactionCoordinator;
using coordinator::TxnOutput;

struct InternalTopic {
    const char* name;
    const char* partitions_key;
    const char* replicas_key;
    const char* load_bytes_key;
    const char* min_isr_key;  // null: the broker's min.insync.replicas
    const char* users;
};
constexpr InternalTopic kTopics[kCoordinatorKinds] = {
    {kOffsetsTopic, "offsets.topic.num.partitions", "offsets.topic.replication.factor",
     "offsets.load.buffer.size", nullptr, "consumer group"},
    {kTransactionsTopic, "transaction.state.log.num.partitions",
     "transaction.state.log.replication.factor", "transaction.state.log.load.buffer.size",
     "transaction.state.log.min.isr", "transaction"},
    {kShareStateTopic, "share.coordinator.state.topic.num.partitions",
     "share.coordinator.state.topic.replication.factor", "share.coordinator.load.buffer.size",
     "share.coordinator.state.topic.min.isr", "share group"},
};
const InternalTopic& topic_of(CoordinatorKind kind) { return kTopics[static_cast<size_t>(kind)]; }

std::vector<std::pair<std::string, std::string>> topic_configs(CoordinatorKind kind,
                                                               const config::BrokerConfig& config) {
    if (kind == CoordinatorKind::Group) {
        return {{"cleanup.policy", "compact"},
                {"compression.type", "producer"},
                {"segment.bytes", config.text("offsets.topic.segment.bytes")}};
    }
    if (kind == CoordinatorKind::Share) {
        return {{"cleanup.policy", "delete"},
                {"compression.type", "producer"},
                {"min.insync.replicas", config.text(topic_of(kind).min_isr_key)},
                {"retention.ms", "-1"},
                {"segment.bytes", config.text("share.coordinator.state.topic.segment.bytes")}};
    }
    return {{"cleanup.policy", "compact"},
            {"compression.type", "uncompressed"},
            {"min.insync.replicas", config.text(topic_of(kind).min_isr_key)},
            {"segment.bytes", config.text("transaction.state.log.segment.bytes")},
            {"unclean.leader.election.enable", "false"}};
}

size_t load_bytes(const config::BrokerConfig& config, CoordinatorKind kind) {
    return static_cast<size_t>(config.number(topic_of(kind).load_bytes_key));
}

/// As the controller sees them: full ones are cordoned, too.
bool takes_replicas(const metadata::BrokerImage& broker) {
    return !broker.cordoned_directories || broker.directories.empty() ||
           broker.cordoned_directories->size() < broker.directories.size();
}

/// Why an internal topic cannot be made, with what helps; "" when it can.
std::string refusal_text(const Shard& shard, CoordinatorKind kind,
                         const wire::CreateTopicsResponse::CreatableTopicResult& created) {
    const auto error = static_cast<ErrorCode>(created.error_code);
    if (error == ErrorCode::None || error == ErrorCode::TopicAlreadyExists) return "";
    const InternalTopic& internal = topic_of(kind);
    const char* users = internal.users;
    const auto there = static_cast<int64_t>(shard.image().cluster.brokers.size());
    const int64_t wanted = shard.config().number(internal.replicas_key);
    int64_t with_room = 0;
    for (const auto& [id, broker] : shard.image().cluster.brokers) {
        if (takes_replicas(*broker)) ++with_room;
    }
    if (error == ErrorCode::InvalidReplicationFactor && with_room < std::min(there, wanted)) {
        return fmt::format("{}s are unavailable: {} cannot be created while log directories are full or cordoned. Free "
                           "disk space or uncordon them; the topic is then created automatically (see millrace doctor)",
                           users, internal.name);
    }
    if (error != ErrorCode::InvalidReplicationFactor || there >= wanted) {
        return fmt::format("{}s are unavailable: {} cannot be created: {} {}", users, internal.name,
                           error_code_name(error), created.error_message.value_or(""));
    }
    return fmt::format(
        "{}s are unavailable: {} needs {} brokers, but there {} {}. Start more brokers, or set {}={}{} on every node "
        "and restart the nodes",
        users, internal.name, wanted, there == 1 ? "is" : "are", there, internal.replicas_key, there,
        internal.min_isr_key == nullptr ? "" : fmt::format(" and {}={}", internal.min_isr_key, there));
}

CoordinatorRunner<coordinator::ShareCoordinator>::Hooks share_hooks(Shard& shard) {
    const auto number = [&](const std::string& key) { return shard.config().number("share.coordinator." + key); };
    coordinator::ShareCoordinatorSettings settings;
    settings.updates_per_snapshot = static_cast<int32_t>(number("snapshot.update.records.per.snapshot"));
    settings.prune_interval = milliseconds(number("state.topic.prune.interval.ms"));
    settings.cold_snapshot_interval = milliseconds(number("cold.partition.snapshot.interval.ms"));
    settings.log.commit_timeout = milliseconds(number("write.timeout.ms"));
    settings.log.append_linger = milliseconds(std::max<int64_t>(number("append.linger.ms"), 0));
    const auto prune = [&shard](PartitionIndex index, const coordinator::ShareCoordinator::Output& out) {
        if (out.prune_below == kNoOffset) return;
        const metadata::TopicImage* topic = shard.image().topics.find(std::string_view(kShareStateTopic));
        Partition* partition = topic == nullptr ? nullptr : shard.partition(topic->id, index);
        if (partition == nullptr || !partition->is_leader()) return;
        partition->prune(out.prune_below);
    };
    return {[settings](PartitionIndex, LeaderEpoch) { return std::make_unique<coordinator::ShareCoordinator>(settings); },
            prune,
            record::compression_from_id(static_cast<int>(number("state.topic.compression.codec")))
                .value_or(record::CompressionType::None)};
}

}  // namespace

const char* coordinator_topic(CoordinatorKind kind) { return topic_of(kind).name; }

std::optional<CoordinatorKind> coordinator_kind(std::string_view topic) {
    if (!topic.starts_with('_')) return std::nullopt;
    for (size_t kind = 0; kind < kCoordinatorKinds; ++kind) {
        if (topic == kTopics[kind].name) return static_cast<CoordinatorKind>(kind);
    }
    return std::nullopt;
}

CoordinatorHost::Impl::Impl(Shard& s)
    : shard(s),
      group_settings(std::make_shared<const coordinator::GroupSettings>(
          make_group_settings(s.config()))),
      groups(s, kOffsetsTopic, load_bytes(s.config(), CoordinatorKind::Group),
             {[this](PartitionIndex, LeaderEpoch) {
                  return std::make_unique<GroupCoordinator>(group_settings, shard.rng().next());
              },
              nullptr,
              make_offsets_compression(s.config())}),
      txns(s, kTransactionsTopic, load_bytes(s.config(), CoordinatorKind::Transaction),
           {[this](PartitionIndex, LeaderEpoch) {
                return std::make_unique<TransactionCoordinator>(
                    make_txn_options(shard.config(), transaction_version()));
            },
            [this](PartitionIndex index, TxnOutput& out) { carry_out_txn(index, out); }}),
      shares(s, kShareStateTopic, load_bytes(s.config(), CoordinatorKind::Share), share_hooks(s)),
      consumer_groups(serves_consumer_groups(s.config())),
      cluster(s, env::PeerPurpose::Transactions, "txn-marker-sender"),
      lag_client(s, env::PeerPurpose::ShareLag, "share-lag"),
      add_retry_delay(
          milliseconds(s.config().number("add.partitions.to.txn.retry.backoff.ms"))),
      add_retry_max(
          milliseconds(s.config().number("add.partitions.to.txn.retry.backoff.max.ms"))) {}

CoordinatorHost::CoordinatorHost(Shard& shard) : impl_(std::make_unique<Impl>(shard)) {}
CoordinatorHost::~CoordinatorHost() = default;

void CoordinatorHost::Impl::note_partition_count(CoordinatorKind kind) {
    const metadata::TopicImage* topic =
        shard.image().topics.find(std::string_view(topic_of(kind).name));
    if (topic == nullptr) return;
    KeySpace& space = key_spaces[static_cast<size_t>(kind)];
    const auto count = static_cast<int32_t>(topic->partitions.size());
    if (space.topic_id != topic->id) space = {topic->id, count, count};
    if (std::exchange(space.seen, count) == count) return;
    log_warn(kLog, "{} now has {} partitions; this node uses only the first {} until it restarts",
             topic->name, count, space.count);
}

void CoordinatorHost::on_image() {
    for (size_t kind = 0; kind < kCoordinatorKinds; ++kind) {
        impl_->note_partition_count(static_cast<CoordinatorKind>(kind));
    }
    const int16_t level = impl_->transaction_version();
    impl_->groups.on_image();
    impl_->txns.on_image();
    impl_->shares.on_image();
    const metadata::ImagePtr image = impl_->shard.image_pointer();
    const auto tell = [&](auto& machine, const Tick& tick, auto& out) { machine.on_image(tick, image, out); };
    impl_->groups.for_each(tell);
    impl_->shares.for_each(tell);
    impl_->txns.for_each_machine(
        [level](TransactionCoordinator& machine) { machine.set_transaction_version(level); });
}

void CoordinatorHost::stop() {
    impl_->groups.stop();
    impl_->txns.stop();
    impl_->shares.stop();
}

bool CoordinatorHost::Impl::leads(CoordinatorKind kind, PartitionIndex index) const {
    switch (kind) {
        case CoordinatorKind::Group: return groups.leads(index);
        case CoordinatorKind::Transaction: return txns.leads(index);
        case CoordinatorKind::Share: break;
    }
    return shares.leads(index);
}

PartitionIndex CoordinatorHost::partition_of(CoordinatorKind kind, std::string_view key) const {
    const InternalTopic& internal = topic_of(kind);
    const metadata::TopicImage* topic =
        impl_->shard.image().topics.find(std::string_view(internal.name));
    const Impl::KeySpace& space = impl_->key_spaces[static_cast<size_t>(kind)];
    const auto count = [&] {
        if (topic == nullptr) {
            return static_cast<int32_t>(impl_->shard.config().number(internal.partitions_key));
        }
        return topic->id == space.topic_id ? space.count
                                           : static_cast<int32_t>(topic->partitions.size());
    };
    return PartitionIndex(coordinator::coordinator_partition(key, count()));
}

ShardId CoordinatorHost::shard_of(CoordinatorKind kind, std::string_view key) const {
    const Shards& shards = impl_->shard.shards();
    const metadata::TopicImage* topic =
        impl_->shard.image().topics.find(std::string_view(topic_of(kind).name));
    return topic == nullptr ? shards.here() : shards.owner(topic->id, partition_of(kind, key));
}

CoordinatorHost::Route CoordinatorHost::route(CoordinatorKind kind, std::string_view key) const {
    if (!impl_->shard.logs_taken_over()) return {ErrorCode::CoordinatorNotAvailable, {}};
    const PartitionIndex index = partition_of(kind, key);
    return {impl_->leads(kind, index) ? ErrorCode::None : ErrorCode::NotCoordinator, index};
}

CoordinatorHost::Found CoordinatorHost::find(CoordinatorKind kind, std::string_view key) {
    const metadata::Image& image = impl_->shard.image();
    const metadata::TopicImage* topic =
        image.topics.find(std::string_view(topic_of(kind).name));
    if (topic == nullptr) {
        create_topic(kind);
        return {ErrorCode::CoordinatorNotAvailable, kNoNode,
                impl_->create_refusal[static_cast<size_t>(kind)]};
    }
    const metadata::PartitionImage* state = topic->partition(partition_of(kind, key));
    const metadata::BrokerImage* leader =
        state == nullptr ? nullptr : image.cluster.broker(state->leader);
    if (leader == nullptr || leader->fenced) {
        return {ErrorCode::CoordinatorNotAvailable, kNoNode, ""};
    }
    return {ErrorCode::None, leader->id, ""};
}

void CoordinatorHost::create_topic(CoordinatorKind kind) {
    bool& creating = impl_->creating[static_cast<size_t>(kind)];
    if (std::exchange(creating, true)) return;
    const InternalTopic& internal = topic_of(kind);
    const config::BrokerConfig& config = impl_->shard.config();
    wire::CreateTopicsRequest request;
    request.timeout_ms = kCreateTimeoutMs;
    auto& topic = request.topics.emplace_back();
    topic.name = internal.name;
    topic.num_partitions = static_cast<int32_t>(config.number(internal.partitions_key));
    topic.replication_factor = static_cast<int16_t>(config.number(internal.replicas_key));
    for (auto& [name, value] : topic_configs(kind, config)) {
        auto& entry = topic.configs.emplace_back();
        entry.name = name;
        entry.value = std::move(value);
    }
    impl_->shard.controller().run(
        std::move(request), {},
        Reply<metadata::ControllerResponse>(
            [this, guard = impl_->alive.watch(), kind](auto response) {
                if (!guard) return;
                impl_->creating[static_cast<size_t>(kind)] = false;
                std::string& refusal = impl_->create_refusal[static_cast<size_t>(kind)];
                const auto& answer = std::get<wire::CreateTopicsResponse>(response);
                for (const auto& created : answer.topics) {
                    std::string now = refusal_text(impl_->shard, kind, created);
                    if (!now.empty() && now != refusal) log_error(kLog, "{}", now);
                    refusal = std::move(now);
                }
            }));
}

ClusterClient& CoordinatorHost::lag_client() { return impl_->lag_client; }

bool CoordinatorHost::consumer_groups() const { return impl_->consumer_groups; }

void CoordinatorHost::run_group(PartitionIndex partition, GroupCall call,
                                Reply<coordinator::GroupResponse> reply,
                                storage::VerificationGuard guard) {
    impl_->groups.run(partition, std::move(call), std::move(reply), guard);
}

std::vector<PartitionIndex> CoordinatorHost::group_partitions() const {
    return impl_->groups.partitions();
}

void CoordinatorHost::run_txn(PartitionIndex partition, TxnCall call,
                              Reply<coordinator::TxnResponse> reply) {
    if (!impl_->txns.leads(partition)) {
        coordinator::TxnResponse response;
        response.error = ErrorCode::NotCoordinator;
        return reply.send(std::move(response));
    }
    impl_->txns.run(partition, std::move(call), std::move(reply));
}

void CoordinatorHost::run_share(std::string_view key, const share::StateCall& call,
                                Reply<share::StateResult> reply) {
    const Route found = route(CoordinatorKind::Share, key);
    if (found.error != ErrorCode::None) return reply.send({found.error});
    impl_->shares.run(
        found.partition,
        [&](auto& machine, const Tick& tick, RequestId id, auto& out) { machine.run(tick, id, call, out); },
        std::move(reply));
}

std::vector<const TransactionCoordinator*> CoordinatorHost::txn_machines() const {
    std::vector<const TransactionCoordinator*> machines;
    for (const PartitionIndex index : impl_->txns.partitions()) {
        machines.push_back(impl_->txns.machine(index));
    }
    return machines;
}

const TransactionCoordinator* CoordinatorHost::txn_machine(PartitionIndex partition) const {
    return impl_->txns.machine(partition);
}

}  // namespace millrace::broker
