// tests/sim/cluster.cc: nodes and their addresses; leaders as clients know them.
#include "sim/cluster.h"

#include "millrace/broker/partition.h"
#include "millrace/quorum/quorum_driver.h"
#include "millrace/wire/gen/metadata_request.h"

namespace millrace::sim {

namespace {

constexpr Duration kAskEvery = milliseconds(250);
constexpr Duration kAnswerMax = milliseconds(900);
constexpr int16_t kMetadataVersion = 12;
const char* const kOffsetsTopic = "__consumer_offsets";
const char* const kTransactionsTopic = "__transaction_state";

std::string host_of(int number) { return "n" + std::to_string(number); }

/// Nobody opens the key store: sim/certificates.h has what would be in it.
void lock_doors(metadata::ConfigMap& config, bool broker, const Certificates::Options& tls, int nodes) {
    const auto protocol = [](bool sealed) { return sealed ? "SSL" : "PLAINTEXT"; };
    config["listener.security.protocol.map"] =
        std::string("PLAINTEXT:") + protocol(tls.brokers) + ",CONTROLLER:" + protocol(tls.controllers);
    if (broker) config["inter.broker.listener.name"] = "PLAINTEXT";
    config["ssl.keystore.location"] = "/keys.p12";
    config["ssl.keystore.password"] = "unread";
    config["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    std::string users = "User:CN=admin";
    for (int n = 1; n <= nodes; ++n) users += ";User:CN=" + host_of(n);
    if (!tls.brokers || !tls.controllers) users += ";User:ANONYMOUS";
    config["super.users"] = users;
}

metadata::ConfigMap config_of(int number, const ClusterOptions& options) {
    metadata::ConfigMap config = options.config;
    const std::string host = host_of(options.sites_from + number);
    std::string voters;
    std::string servers;
    const int first = options.nodes - options.controllers + 1;
    for (int n = first; n <= options.nodes; ++n) {
        voters += (n > first ? "," : "") + std::to_string(n) + "@" + host_of(options.sites_from + n) + ":9093";
        servers += (n > first ? "," : "") + host_of(options.sites_from + n) + ":9093";
    }
    const bool broker = number <= options.brokers;
    const bool controller = number >= first;
    config["process.roles"] = !broker ? "controller" : !controller ? "broker" : "broker,controller";
    config["node.id"] = std::to_string(number);
    if (options.first_voters == 0) {
        config["controller.quorum.voters"] = voters;
    } else {
        config["controller.quorum.bootstrap.servers"] = servers;
    }
    config["controller.listener.names"] = "CONTROLLER";
    const std::string for_brokers = broker ? "PLAINTEXT://" + host + ":9092" : "";
    const std::string for_controllers = controller ? "CONTROLLER://" + host + ":9093" : "";
    config["listeners"] = for_brokers + (broker && controller ? "," : "") + for_controllers;
    config["advertised.listeners"] = config["listeners"];
    if (!controller) config.erase("controller.quorum.auto.join.enable");
    // Half of the nodes advertise, and first, a listener for clients elsewhere. From here it leads
    // to another node.
    if (number % 2 == 0 && broker && !options.tls) {
        config["listener.security.protocol.map"] =
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT";
        config["advertised.listeners"] =
            "EXTERNAL://" + host_of(options.sites_from + number - 1) + ":9092," + config["advertised.listeners"];
        config["listeners"] = "EXTERNAL://" + host + ":9094," + config["listeners"];
    }
    if (options.tls) lock_doors(config, broker, *options.tls, options.nodes);
    config["shards"] = std::to_string(options.shards.at(static_cast<size_t>(number - 1)));
    if (broker && !options.racks.empty()) {
        config["broker.rack"] = options.racks.at(static_cast<size_t>(number - 1));
    }
    config["log.dirs"] = "/d0,/d1";
    config["metadata.log.dir"] = "/d0";
    return config;
}

/// Kafka's partition of a group or a transactional id: String.hashCode, made positive.
int32_t coordinator_partition(const std::string& key, int32_t count) {
    uint32_t hash = 0;
    for (const char c : key) hash = hash * 31 + static_cast<uint8_t>(c);
    return static_cast<int32_t>(hash & 0x7fffffffU) % count;
}

}  // namespace

Cluster::Cluster(World& world, const ClusterOptions& options, uint64_t seed)
    : links(world),
      world_(world),
      rng_(world.rng().fork()),
      brokers_(options.brokers),
      controllers_(options.controllers) {
    for (int n = 1; n <= options.nodes; ++n) {
        Site site{options.sites_from + n, &world.add_disk(), &links, this};
        nodes_.push_back(std::make_unique<Process>(
            world, config_of(n, options), seed * 16 + static_cast<uint64_t>(n), site));
        nodes_.back()->quorum = Process::Quorum::Static;
    }
    if (options.first_voters > 0) name_voters(options.first_voters);
}

void Cluster::name_voters(int count) {
    std::string voters;
    const int first = size() - controllers_ + 1;
    for (int n = first; n < first + count; ++n) {
        voters += (n > first ? "," : "") + std::to_string(n) + "@" + host_of(n) + ":9093:" +
                  Uuid::from_random_bits(rng_.next(), rng_.next()).to_string();
    }
    for (int n = 1; n <= size(); ++n) {
        const bool votes = n >= first && n < first + count;
        node(n).quorum = votes ? Process::Quorum::Initial : Process::Quorum::Later;
        node(n).initial_voters = voters;
    }
}

raft::VoterSet Cluster::voters() {
    int32_t epoch = -1;
    raft::VoterSet newest;
    for (auto& process : nodes_) {
        if (!process->started() || process->state() == Process::State::Down) continue;
        quorum::QuorumStatus status = process->node().shard().quorum->status();
        if (status.role != raft::QuorumRole::Leader || status.epoch.value <= epoch) continue;
        epoch = status.epoch.value;
        newest = std::move(status.voter_set);
    }
    return newest;
}

/// A process that ends tells its peers, so all must still exist.
Cluster::~Cluster() {
    for (auto& process : nodes_) process->kill(Crash::Process);
}

Process* Cluster::find(const std::string& host) {
    for (const Cluster* cluster : {this, neighbour}) {
        for (size_t i = 0; cluster != nullptr && i < cluster->nodes_.size(); ++i) {
            if (host == host_of(cluster->nodes_[i]->site().number)) return cluster->nodes_[i].get();
        }
    }
    return nullptr;
}

std::vector<Process*> Cluster::all_servers() {
    std::vector<Process*> all;
    for (auto& process : nodes_) all.push_back(process.get());
    return all;
}

Process* Cluster::anybody() {
    while (true) {
        Process* process = nodes_[rng_.below(static_cast<uint64_t>(brokers_))].get();
        if (!absent.contains(process->site().number)) return process;
    }
}

Process* Cluster::leader_of(const Uuid& topic, int32_t partition) {
    const auto found = leaders_.find({topic, partition});
    if (found == leaders_.end() || found->second.node < 1) return anybody();
    return &node(found->second.node);
}

/// The node that leads in a later epoch than clients have heard of, if one does: they find it by mistake.
Process* Cluster::newest_leader_of(const Uuid& topic, int32_t partition) {
    const auto heard = leaders_.find({topic, partition});
    int32_t epoch = heard == leaders_.end() ? -1 : heard->second.epoch;
    Process* newest = nullptr;
    for (auto& process : nodes_) {
        if (!process->started() || process->state() == Process::State::Down) continue;
        const broker::Partition* copy = process->partition(topic, PartitionIndex(partition));
        if (copy == nullptr || !copy->is_leader() || copy->leader_epoch().value <= epoch) continue;
        epoch = copy->leader_epoch().value;
        newest = process.get();
    }
    return newest;
}

Process* Cluster::server_for(const Target& target) {
    const auto id_of = [&](const std::string& topic) {
        const auto found = topic_ids_.find(topic);
        return found == topic_ids_.end() ? Uuid{} : found->second;
    };
    switch (target.kind) {
        case Target::Kind::Anybody:
        case Target::Kind::AsBefore: return anybody();
        case Target::Kind::Leader: {
            if (!target.exact && rng_.chance(wrong_percent, 100)) return anybody();
            const Uuid topic = target.name.empty() ? target.topic_id : id_of(target.name);
            Process* newest = target.exact ? newest_leader_of(topic, target.partition) : nullptr;
            return newest != nullptr ? newest : leader_of(topic, target.partition);
        }
        case Target::Kind::Group:
        case Target::Kind::Transaction: {
            const bool group = target.kind == Target::Kind::Group;
            const Uuid topic = id_of(group ? kOffsetsTopic : kTransactionsTopic);
            const auto count = partition_counts_.find(topic);
            if (count == partition_counts_.end()) return anybody();
            return leader_of(topic, coordinator_partition(target.name, count->second));
        }
    }
    return nullptr;
}

void Cluster::begin_discovery() {
    asker_ = std::make_unique<Client>(world_, *this, "discovery");
    asker_->timeout = kAnswerMax;
    ask();
}

void Cluster::ask() {
    wire::MetadataRequest request;
    request.topics.reset();
    request.allow_auto_topic_creation = false;
    asker_->talk_to(anybody());
    asker_->call<wire::MetadataResponse>(
        request, kMetadataVersion, [this](std::optional<wire::MetadataResponse> answer) {
            if (answer) learn(*answer);
            world_.after(Duration{1} + world_.random_delay(kAskEvery), [this] { ask(); });
        });
}

void Cluster::learn(const wire::MetadataResponse& answer) {
    for (const auto& topic : answer.topics) {
        if (topic.error_code != 0 || !topic.name) continue;
        bool newer = !topic_ids_.contains(*topic.name);
        for (const auto& part : topic.partitions) {
            Leader& leader = leaders_[{topic.topic_id, part.partition_index}];
            newer |= part.leader_epoch > leader.epoch;
            if (part.leader_epoch < leader.epoch) continue;
            leader = {part.leader_id, part.leader_epoch};
        }
        // A name may stand for another topic by now; a node that lags behind does not know.
        if (newer) topic_ids_[*topic.name] = topic.topic_id;
        int32_t& count = partition_counts_[topic.topic_id];
        count = std::max(count, static_cast<int32_t>(topic.partitions.size()));
    }
}

}  // namespace millrace::sim
