// tools/cli/cluster/doctor_rules.cc: findings on the quorum, brokers, replicas, racks and disks,
// and their remedies.
#include "cli/cluster/doctor_rules.h"
#include "cli/cluster/maintenance_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

namespace millrace::cli {
namespace {

constexpr int kDiskPercent = 85;
constexpr size_t kAdvisedFactorMax = 3;
constexpr size_t kDomainsForAQuorum = 3;
constexpr const char* kNeedsClusterDescribe = "Grant the user DESCRIBE on the cluster.";

bool has_id(const std::vector<int32_t>& ids, int32_t id) {
    return std::find(ids.begin(), ids.end(), id) != ids.end();
}

/// Brokers that have replicas and are not listed: unregistered, or down in a cluster before
/// Kafka 4.0.
std::set<int32_t> unlisted_brokers(const ClusterState& state) {
    std::set<int32_t> ids;
    for (const placement::Topic& topic : state.snapshot.topics) {
        for (const placement::Partition& partition : topic.partitions)
            ids.insert(partition.replicas.begin(), partition.replicas.end());
    }
    for (const ClusterBroker& broker : state.brokers)
        ids.erase(broker.id);
    return ids;
}

/// The fullest directory; -1 where no size is known.
int fullest_percent(const placement::Broker& broker) {
    int64_t most = -1;
    for (const placement::LogDir& dir : broker.log_dirs) {
        if (dir.capacity_bytes.value_or(0) > 0)
            most = std::max(most, dir.used_bytes * 100 / *dir.capacity_bytes);
    }
    return static_cast<int>(most);
}

class DoctorRules {
  public:
    DoctorRules(const ClusterState& state, const CordonCauses& causes)
        : state_(state), causes_(causes), unlisted_(unlisted_brokers(state)) {}

    std::vector<DoctorRow> examine() {
        quorum();  // first: where no controller leads, all else is as old as the last one
        brokers();
        if (state_.topics_hidden) {
            add(Grade::Unknown, "topics", "the checks omit topics on which the user lacks DESCRIBE",
                "Grant the user DESCRIBE on all topics.");
        }
        replication();
        rack_spread();
        losses();
        leaders();
        disks();
        cordons();
        return std::move(rows_);
    }

    std::string remedy_for_fenced(const ClusterBroker& broker) const {
        const std::string where = broker.host.empty() ? "" : " on " + broker.host;
        if (broker.in_maintenance())
            return fmt::format(
                "When the work is done, start the broker{}, then run: millrace "
                "maintenance end {}",
                where, broker.id);
        if (broker.drain == Drain::Running)
            return "Wait until its replicas have moved: millrace reassign-partitions status";
        return remedy_for_down(broker.id, where,
                               fmt::format("millrace broker drain {} --dead", broker.id));
    }

  private:
    void add(Grade grade, const char* check, std::string found, std::string remedy = "") {
        rows_.push_back({check, {grade, std::move(found), std::move(remedy)}});
    }

    bool all_up() const {
        return unlisted_.empty() && std::all_of(state_.brokers.begin(), state_.brokers.end(),
                                                [](const ClusterBroker& b) { return b.answers; });
    }

    /// The end of a finding that speaks of all partitions.
    const char* scope() const {
        return state_.topics_hidden ? " (of the topics that the user may describe)" : "";
    }

    bool has_racks() const {
        return std::any_of(state_.brokers.begin(), state_.brokers.end(),
                           [](const ClusterBroker& broker) { return !broker.rack.empty(); });
    }

    /// The cluster without sizes, with one partition for each distinct replica list that has this
    /// broker.
    placement::Snapshot sample_of(int32_t id) const {
        placement::Snapshot sample;
        sample.axes = state_.snapshot.axes;
        sample.brokers = state_.snapshot.brokers;
        for (placement::Broker& broker : sample.brokers)
            broker.log_dirs.clear();
        for (const int32_t gone : unlisted_)
            sample.brokers.push_back({gone, {}, placement::BrokerState::Down, {}});
        placement::Topic& lists = sample.topics.emplace_back();
        lists.name = "sample";
        std::set<std::vector<int32_t>> seen;
        for (const placement::Topic& topic : state_.snapshot.topics) {
            for (const placement::Partition& partition : topic.partitions) {
                if (!has_id(partition.replicas, id)) continue;
                auto replicas = state_.reassignments.without_adding(topic.name, partition.partition,
                                                                    partition.replicas);
                if (!seen.insert(replicas).second) continue;
                placement::Partition& one = lists.partitions.emplace_back();
                one.partition = static_cast<int32_t>(seen.size() - 1);
                one.replicas = std::move(replicas);
            }
        }
        return sample;
    }

    /// The options with which the planner can move all replicas off a broker; nothing where it
    /// cannot.
    std::optional<std::string> options_to_empty(int32_t id, bool dead) const {
        const placement::Snapshot sample = sample_of(id);
        placement::Request request;
        (dead ? request.dead : request.away_from) = {id};
        request.only_leaving = true;
        request.leaders = placement::Leaders::Keep;
        if (!has_racks()) request.soft_axes = sample.axes;  // as the commands do
        if (!placement::make_plan(sample, request).refusal) return "";
        request.soft_axes = sample.axes;
        if (placement::make_plan(sample, request).refusal) return std::nullopt;
        std::string options;
        for (const std::string& axis : sample.axes)
            options += " --soft " + axis;
        return options;
    }

    int64_t offline_partitions_of(int32_t id) const {
        int64_t count = 0;
        for (const placement::Topic& topic : state_.snapshot.topics) {
            count += std::count_if(topic.partitions.begin(), topic.partitions.end(),
                                   [id](const placement::Partition& p) {
                                       return p.leader.value_or(-1) < 0 && has_id(p.replicas, id);
                                   });
        }
        return count;
    }

    /// `command` moves the replicas of the broker to others.
    std::string remedy_for_down(int32_t id, const std::string& where,
                                const std::string& command) const {
        if (const int64_t offline = offline_partitions_of(id); offline > 0)
            return fmt::format("Start the broker{}. No other broker can take over its {}.", where,
                               counted(offline, "offline partition"));
        const auto options = options_to_empty(id, true);
        return fmt::format("Start the broker{}. If it is permanently lost, {}run: {}{}", where,
                           options ? "" : "add a broker, then ", command, options.value_or(""));
    }

    void brokers() {
        for (const ClusterBroker& broker : state_.brokers) {
            const std::string who = fmt::format(
                "broker {}{}", broker.id, broker.rack.empty() ? "" : " (" + broker.rack + ")");
            const std::string where = broker.host.empty() ? "" : " on " + broker.host;
            if (broker.fenced && broker.replicas == 0 && !state_.topics_hidden &&
                !broker.in_maintenance()) {
                add(Grade::Problem, "brokers up", who + " is down and has no replicas",
                    fmt::format("Start the broker{}. If it is permanently lost, run: millrace "
                                "broker decommission {}",
                                where, broker.id));
            } else if (broker.fenced) {
                add(Grade::Problem, "brokers up",
                    who + (broker.in_maintenance() ? " is down for maintenance" : " is down"),
                    remedy_for_fenced(broker));
            } else if (!broker.answers) {
                add(Grade::Problem, "brokers up", who + " is registered but does not respond",
                    fmt::format("Check the broker process and the network path to {}:{}.",
                                broker.host, broker.port));
            }
        }
        // One that is left out would block the plan, because its rack is unknown.
        const std::string replace =
            "millrace rebalance-rackaware --dead " + broker_id_list(unlisted_);
        for (const int32_t id : unlisted_) {
            add(Grade::Problem, "brokers up",
                fmt::format("broker {} has replicas but is down or unregistered", id),
                remedy_for_down(id, "", replace));
        }
        if (all_up()) add(Grade::Fine, "brokers up", fmt::format("all {}", state_.brokers.size()));
    }

    void quorum() {
        const QuorumState& facts = state_.quorum;
        if (!facts.known) {
            const bool denied =
                facts.answer.error_code == wire_error(ErrorCode::ClusterAuthorizationFailed);
            add(Grade::Unknown, "quorum",
                denied ? "not checked: the user is not authorized to describe the quorum"
                       : "not checked: the broker does not report the quorum state",
                denied ? kNeedsClusterDescribe : "");
        } else if (const auto trouble = facts.trouble()) {
            add(Grade::Problem, "quorum", trouble->error, trouble->fix);
        } else {
            add(Grade::Fine, "quorum",
                fmt::format("leader {}, epoch {}, {}", facts.leader, facts.epoch,
                            facts.voters.size() == 1
                                ? "the only voter"
                                : fmt::format("all {} voters are active", facts.voters.size())));
        }
    }

    std::string cause_of_shortage(const Shortage& shortage) const {
        if (!all_up()) return "Start the brokers that are down, or wait for replicas to catch up.";
        for (const ClusterBroker& broker : state_.brokers) {
            if (std::any_of(broker.dirs.begin(), broker.dirs.end(),
                            [](const BrokerDir& dir) { return dir.offline; }))
                return "Fix the problem that the disk check reports.";
        }
        if (!causes_.disks.found.empty()) return "Fix the problem that the disk check reports.";
        if (shortage.offline > 0)
            return "Wait for a leader election. List the partitions without a leader: millrace "
                   "topic describe";
        if (shortage.under_replicated == 0)
            return "Wait for the reassignment, or lower min.insync.replicas to the replication "
                   "factor. Until then, "
                   "produce requests with acks=all are rejected.";
        if (!state_.reassignments.known)
            return "Wait for replicas to catch up. A reassignment may be adding them.";
        return "Wait for replicas to catch up. List them: millrace topic describe";
    }

    void replication() {
        const Shortage shortage = shortage_of(state_);
        const bool fine =
            shortage.under_replicated == 0 && shortage.offline == 0 && shortage.under_min_isr == 0;
        const bool min_isr_unknown = shortage.under_min_isr_json().is_null();
        add(fine ? Grade::Fine : Grade::Problem, "replication",
            fmt::format("{} under-replicated, {} offline, {}",
                        counted(shortage.under_replicated, "partition"), shortage.offline,
                        min_isr_unknown
                            ? "min.insync.replicas unknown"
                            : fmt::format("{} below min.insync.replicas", shortage.under_min_isr)) +
                scope(),
            fine ? "" : cause_of_shortage(shortage));
    }

    /// The planner does not start beside other reassignments.
    std::string once_possible() const {
        if (std::ranges::any_of(state_.brokers, &ClusterBroker::in_maintenance))
            return "When the maintenance has ended, run: ";
        if (!all_up()) return "When all brokers are up, run: ";
        return state_.reassignments.ongoing.empty()
                   ? ""
                   : "If this remains after the current reassignment, run: ";
    }

    void rack_spread() {
        if (state_.brokers.size() < 2) return;  // there is nothing to spread over
        if (!has_racks())
            return add(Grade::Fine, "rack spread", "does not apply: no broker has a broker.rack");
        const Spread spread = spread_of(state_);
        if (!spread.refused.empty()) {
            // What the planner would take instead of a label is of no use here.
            const std::string why = spread.refused.substr(0, spread.refused.find(';'));
            if (!unlisted_.empty())
                return add(Grade::Unknown, "rack spread", "not checked: " + why,
                           "Start the brokers that are down.");
            return add(Grade::Warning, "rack spread", why,
                       "Give every broker a broker.rack in the same format, then restart it. Set "
                       "the rack: millrace "
                       "rack set RACK --config FILE");
        }
        if (spread.violations == 0)
            return add(Grade::Fine, "rack spread",
                       std::string("every partition is spread over as many domains as possible") +
                           scope());
        std::string topics;  // a list that may be cut short would leave some out
        if (spread.topics.size() < kMaxSpreadTopics) {
            for (const std::string& topic : spread.topics)
                topics += (topics.empty() ? " --topics " : ",") + topic;
        }
        add(Grade::Warning, "rack spread",
            fmt::format("{} not spread over enough domains",
                        counted(spread.violations, "partition")) +
                scope(),
            once_possible() + "millrace rebalance-rackaware" + topics);
    }

    /// The cluster with every broker, controller and replica in sync.
    ClusterState recovered() const {
        ClusterState whole = state_;
        for (ClusterBroker& broker : whole.brokers)
            broker.answers = true;
        for (QuorumVoter& voter : whole.quorum.voters)
            voter.away = false;
        for (placement::Topic& topic : whole.snapshot.topics) {
            for (placement::Partition& partition : topic.partitions) {
                partition.isr = partition.replicas;
                partition.leader = partition.replicas.front();
            }
        }
        return whole;
    }

    /// " --topics A,B" for the topics with a single replica; empty where there are none.
    std::string unreplicated_topics() const {
        std::string names;
        size_t count = 0;
        for (const placement::Topic& topic : state_.snapshot.topics) {
            const bool single =
                std::any_of(topic.partitions.begin(), topic.partitions.end(),
                            [](const placement::Partition& p) { return p.replicas.size() == 1; });
            if (single && ++count <= kMaxSpreadTopics)
                names += (names.empty() ? " --topics " : ",") + topic.name;
        }
        return names;
    }

    /// What remains after recovery depends on the number of replicas and voters, and on where they
    /// are.
    std::string remedy_for_losses(const std::vector<Domain>& after_recovery,
                                  const std::string& axis) const {
        size_t domains = 0;
        bool offline = false;
        bool under_min_isr = false;
        bool quorum_lost = false;
        for (const Domain& domain : after_recovery) {
            if (domain.axis != axis) continue;
            ++domains;
            offline = offline || domain.takes_whole_isr;
            under_min_isr = under_min_isr || domain.takes_min_isr;
            quorum_lost = quorum_lost || domain.takes_quorum;
        }
        std::string text;
        const auto advise = [&text](const std::string& remedy) {
            text += (text.empty() ? "" : text.ends_with('.') ? " " : "; ") + remedy;
        };
        if (offline) {
            const std::string topics = unreplicated_topics();
            const auto open = static_cast<size_t>(std::ranges::count_if(
                state_.brokers, [](const ClusterBroker& b) { return !b.cordoned(); }));
            advise((open < 2 ? "When two brokers accept new replicas, run: " : once_possible()) +
                   "millrace rebalance-rackaware" +
                   (topics.empty() ? ""
                                   : fmt::format("{} --replication-factor {}", topics,
                                                 std::min({domains, std::max<size_t>(open, 2),
                                                           kAdvisedFactorMax}))));
        } else if (under_min_isr) {
            advise(
                "Add replicas or domains so that min.insync.replicas replicas remain when a domain "
                "fails, or lower "
                "min.insync.replicas.");
        }
        if (quorum_lost) {
            advise(domains < kDomainsForAQuorum ? "Add a third domain and run a controller in it."
                   : state_.quorum.is_static
                       ? "Run controllers in three domains. The quorum is static "
                         "(controller.quorum.voters), so voters cannot be added by command."
                       : "Run controllers in three domains: millrace quorum add-voter ID "
                         "--endpoint LISTENER://HOST:PORT");
        }
        if (!text.empty()) return text;
        if (!all_up()) return "Start the brokers that are down.";
        return state_.quorum.well() ? "Wait for replicas to catch up; see the replication check."
                                    : "See the quorum check.";
    }

    void losses() {
        const std::vector<Domain> domains = domains_of(state_);
        std::vector<Domain> after_recovery;
        for (const std::string& axis : state_.snapshot.axes) {
            size_t count = 0;
            bool harmless = true;
            bool voters_unplaced = false;
            bool min_isr_unknown = false;
            for (const Domain& domain : domains) {
                if (domain.axis != axis) continue;
                ++count;
                harmless = harmless && domain.harmless();
                voters_unplaced = voters_unplaced || !domain.unplaced_voters.empty();
                min_isr_unknown = min_isr_unknown || domain.min_isr_unknown;
            }
            if (count < 2) continue;  // nothing survives the loss of the only one
            const std::string text = what_if_text(domains, axis);
            Unknowns unknowns;
            unknowns.topics = state_.topics_hidden;
            unknowns.quorum = !state_.quorum.known;
            unknowns.min_isr = min_isr_unknown;
            if (!harmless) {
                if (after_recovery.empty()) after_recovery = domains_of(recovered());
                add(Grade::Warning, "loss of a domain", text + scope(),
                    remedy_for_losses(after_recovery, axis));
            } else if (unknowns.keys().empty() && voters_unplaced) {
                add(Grade::Unknown, "loss of a domain", text,
                    "Check that a majority of the controllers runs outside each domain.");
            } else if (unknowns.keys().empty()) {
                add(Grade::Fine, "loss of a domain", text);
            } else {
                add(Grade::Unknown, "loss of a domain", text + "; " + unknowns.text(),
                    min_isr_unknown   ? "Grant the user DESCRIBE_CONFIGS on the topics."
                    : unknowns.quorum ? "See the quorum check."
                                      : "See the topics check.");
            }
        }
    }

    void leaders() {
        int64_t elsewhere = 0;
        int64_t kept_away = 0;
        bool electable = false;      // only a replica in sync can take over
        std::set<int32_t> yielding;  // brokers that are meant to lead less
        for (const ClusterBroker& broker : state_.brokers) {
            if (broker.in_maintenance() || causes_.draining.contains(broker.id))
                yielding.insert(broker.id);
        }
        for (const placement::Topic& topic : state_.snapshot.topics) {
            for (const placement::Partition& partition : topic.partitions) {
                const int32_t leader = partition.leader.value_or(-1);
                const int32_t preferred = partition.replicas.front();
                if (leader < 0 || leader == preferred) continue;
                // A reassignment lists its target first.
                if (state_.reassignments.find(topic.name, partition.partition) != nullptr) continue;
                if (yielding.contains(preferred)) {
                    ++kept_away;
                    continue;
                }
                ++elsewhere;
                electable =
                    electable || has_id(partition.isr.value_or(partition.replicas), preferred);
            }
        }
        if (elsewhere == 0)
            return add(Grade::Fine, "leaders",
                       fmt::format(
                           "every partition is led by its preferred replica{}{}",
                           kept_away == 0 ? "" : ", unless that is in maintenance or being drained",
                           scope()));
        add(Grade::Warning, "leaders",
            fmt::format("{} not led by the preferred replica", counted(elsewhere, "partition")),
            electable ? "millrace leader elect"
                      : "Wait for replicas to catch up; see the replication check.");
    }

    bool is_full(int32_t id) const {
        const auto& full = causes_.disks.found;
        return std::any_of(full.begin(), full.end(),
                           [id](const FullDisk& disk) { return disk.broker == id; });
    }

    std::string remedy_for_disk(int32_t id) const {
        if (causes_.draining.contains(id))
            return "Wait for the drain of the broker: millrace reassign-partitions status";
        std::string local =
            "Free up space on the disk, lower the retention of large topics, or enlarge the disk.";
        const bool space_elsewhere = std::any_of(
            state_.brokers.begin(), state_.brokers.end(), [&](const ClusterBroker& other) {
                return other.answers && !other.cordoned() && !other.in_maintenance() &&
                       fullest_percent(state_.labels_of(other.id)) < kDiskPercent;
            });
        const auto options = space_elsewhere ? options_to_empty(id, false) : std::nullopt;
        if (!options) return local;
        return fmt::format("{} Or move all replicas off the broker: millrace broker drain {}{}",
                           local, id, *options);
    }

    void disks() {
        const size_t before = rows_.size();
        for (const FullDisk& disk : causes_.disks.found)
            add(Grade::Problem, "disk", disk.text(), disk.cure());
        bool all_measured = true;
        for (const ClusterBroker& broker : state_.brokers) {
            for (const BrokerDir& dir : broker.dirs) {
                if (!dir.offline) continue;
                // A controller of a dynamic quorum needs the option, and other nodes of that
                // cluster accept it.
                add(Grade::Problem, "disk",
                    fmt::format("broker {}: log directory {} is offline", broker.id, dir.path),
                    fmt::format("Replace the disk, format it with the node's config file, and "
                                "restart the broker. To "
                                "format, run on that node: millrace storage format "
                                "--ignore-formatted {}-t {} -c FILE",
                                state_.quorum.is_static ? "" : "--no-initial-controllers ",
                                state_.cluster_id));
            }
            const int percent = fullest_percent(state_.labels_of(broker.id));
            all_measured = all_measured && percent >= 0;
            if (is_full(broker.id) || percent < kDiskPercent) continue;
            add(Grade::Warning, "disk",
                fmt::format("broker {}: disk usage is {} % (warning threshold {} %)", broker.id,
                            percent, kDiskPercent),
                remedy_for_disk(broker.id));
        }
        if (state_.dirs_denied()) {
            add(Grade::Unknown, "disk",
                "not checked: the user is not authorized to describe log directories",
                kNeedsClusterDescribe);
        } else if (rows_.size() == before && all_measured) {
            add(Grade::Fine, "disk", fmt::format("all below {} %", kDiskPercent));
        } else if (rows_.size() == before) {
            add(Grade::Unknown, "disk",
                fmt::format("some brokers do not report disk usage; the others are below {} %",
                            kDiskPercent),
                all_up() ? "" : "Start the brokers that are down.");
        }
    }

    void cordons() {
        for (const ClusterBroker& broker : state_.brokers) {
            const int32_t id = broker.id;
            if (has_id(causes_.disks.unknown, id)) {
                add(Grade::Unknown, "cordons",
                    fmt::format("a log directory of broker {} accepts no new replicas: it is full "
                                "or cordoned",
                                id),
                    "Grant the user DESCRIBE_CONFIGS on the cluster.");
                continue;
            }
            if (!broker.cordoned() || is_full(id)) continue;
            const std::string found = fmt::format("broker {} is cordoned and has {}", id,
                                                  counted(broker.replicas, "replica"));
            if (causes_.draining.contains(id)) {
                add(Grade::Fine, "cordons",
                    fmt::format("broker {} is being drained and has {} left", id,
                                counted(broker.replicas, "replica")));
            } else if (broker.replicas == 0 && state_.topics_hidden) {
                add(Grade::Unknown, "cordons", found + scope(), "See the topics check.");
            } else if (broker.replicas == 0) {
                add(Grade::Warning, "cordons", found,
                    fmt::format("Stop the broker, then run: millrace broker decommission {0}; or "
                                "uncordon it: millrace "
                                "broker undrain {0}",
                                id));
            } else if (const auto options = options_to_empty(id, false)) {
                add(Grade::Warning, "cordons", found,
                    fmt::format("Finish the drain: millrace broker drain {0}{1}; or uncordon the "
                                "broker: millrace "
                                "broker undrain {0}",
                                id, *options));
            } else {
                add(Grade::Warning, "cordons", found,
                    fmt::format("The other brokers cannot take its replicas. Uncordon it: millrace "
                                "broker undrain {}",
                                id));
            }
        }
    }

    const ClusterState& state_;
    const CordonCauses& causes_;
    const std::set<int32_t> unlisted_;
    std::vector<DoctorRow> rows_;
};

}  // namespace

std::vector<DoctorRow> diagnose(const ClusterState& state, const CordonCauses& causes) {
    return DoctorRules(state, causes).examine();
}

std::string remedy_for_down_broker(const ClusterState& state, int32_t id) {
    const CordonCauses none;
    return DoctorRules(state, none).remedy_for_fenced(state.broker(id));
}

}  // namespace millrace::cli
