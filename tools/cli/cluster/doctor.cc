// tools/cli/cluster/doctor.cc: `doctor`: what is wrong with a cluster, and what to do about it.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <set>

#include "cli/cluster/cluster_state.h"
#include "cli/cluster/doctor_checks.h"
#include "cli/cluster/full_disks.h"
#include "cli/text/output.h"

namespace millrace::cli {
namespace {

constexpr int kDiskPercent = 85;

struct DoctorRow {
    Grade grade = Grade::Fine;
    std::string check;
    std::string found;
    std::string remedy;
};

/// What to do about the losses of domains that what_if_text names; empty where nothing is to be done.
std::string cure_of_losses(const ClusterState& state, const std::string& axis) {
    const auto toll = [&axis](const ClusterState& from) {
        std::pair<size_t, size_t> sum;  // offline, below min.insync.replicas
        for (const Domain& domain : domains_of(from)) {
            if (domain.axis != axis) continue;
            sum.first += domain.offline.size();
            sum.second += domain.under_min_isr.size();
        }
        return sum;
    };
    // What remains with all replicas in sync is a matter of how many there are, and where.
    ClusterState whole = state;
    for (ClusterBroker& broker : whole.brokers)
        broker.answers = true;
    for (placement::Topic& topic : whole.snapshot.topics) {
        for (placement::Partition& partition : topic.partitions) {
            partition.isr = partition.replicas;
            partition.leader = partition.replicas.front();
        }
    }
    const auto [offline, under_min_isr] = toll(state);
    const auto [always_offline, always_under_min_isr] = toll(whole);
    const bool all_up = std::all_of(state.brokers.begin(), state.brokers.end(),
                                    [](const ClusterBroker& b) { return b.answers; });
    if (always_offline > 0) {
        return std::string(all_up ? "" : "once the brokers are up: ") +
               "replication factor 2 or more, and millrace rebalance-rackaware";
    }
    if (offline == 0 && (under_min_isr == 0 || always_under_min_isr > 0)) return "";
    return all_up ? "follows from replication" : "follows from brokers up";
}

class Doctor {
  public:
    explicit Doctor(Client& client) : client_(client), state_(read_cluster(client, Sizes::Left)) {}

    std::vector<DoctorRow> examine() {
        quorum();  // first: where no controller leads, all else is as old as the last one
        brokers();
        replication();
        rack_spread();
        losses();
        leaders();
        disks();
        cordons();
        for (const DoctorCheck& check : kDoctorChecks)
            run(check);
        return std::move(findings_);
    }

  private:
    void add(Grade grade, const char* check, std::string found, std::string remedy = "") {
        findings_.push_back({grade, check, std::move(found), std::move(remedy)});
    }

    /// A broker or the controller may go while it is asked: what was found so far is needed most then.
    void run(const DoctorCheck& check) {
        Findings found;
        try {
            client_.renew();
            check.run(client_, state_, found);
        } catch (const Failure& failure) {
            if (failure.exit_code == kInterrupted) throw;
            found.push_back({Grade::Unknown, "not checked: " + failure.error});
            client_.forget_connections();
        }
        for (Finding& finding : found)
            add(finding.grade, check.name, std::move(finding.found), std::move(finding.remedy));
    }

    void brokers() {
        bool fine = true;
        for (const ClusterBroker& broker : state_.brokers) {
            const std::string who =
                fmt::format("{}{}", broker.id, broker.rack.empty() ? "" : " (" + broker.rack + ")");
            if (broker.fenced) {
                add(Grade::Problem, "brokers up", who + " is down",
                    fmt::format("on {}: start it; if it is gone for good: millrace broker drain {} --dead",
                                broker.host.empty() ? "its machine" : broker.host, broker.id));
            } else if (!broker.answers) {
                add(Grade::Problem, "brokers up", who + " is registered but does not answer",
                    fmt::format("look at the process and the network of {}:{}", broker.host,
                                broker.port));
            }
            fine = fine && !broker.fenced && broker.answers;
        }
        if (fine) add(Grade::Fine, "brokers up", fmt::format("all {}", state_.brokers.size()));
    }

    void quorum() {
        const QuorumState& quorum = state_.quorum;
        if (!quorum.known) {
            add(Grade::Warning, "quorum", "the server does not tell", "millrace quorum status");
        } else if (const auto trouble = quorum.trouble()) {
            add(Grade::Problem, "quorum", trouble->error, trouble->fix);
        } else {
            add(Grade::Fine, "quorum",
                fmt::format("leader {}, epoch {}, all {} follow", quorum.leader, quorum.epoch,
                            counted(static_cast<int64_t>(quorum.voters.size()), "voter")));
        }
    }

    void replication() {
        const Shortage shortage = shortage_of(state_);
        const bool fine = shortage.under_replicated == 0 && shortage.offline == 0;
        add(fine ? Grade::Fine : Grade::Problem, "replication",
            fmt::format("{} under-replicated, {} offline, {} below min.insync.replicas",
                        counted(shortage.under_replicated, "partition"), shortage.offline,
                        shortage.under_min_isr),
            fine ? "" : "follows from brokers up, or wait until they have caught up");
    }

    void rack_spread() {
        if (state_.brokers.size() < 2) return;  // there is nothing to spread over
        const Spread spread = spread_of(state_);
        if (!spread.refused.empty()) {
            const bool no_racks =
                std::all_of(state_.brokers.begin(), state_.brokers.end(),
                            [](const ClusterBroker& broker) { return broker.rack.empty(); });
            // What the planner would take instead of a label is of no use here.
            add(Grade::Warning, "rack spread",
                no_racks ? "no broker says in which rack it stands"
                         : spread.refused.substr(0, spread.refused.find(';')),
                "give each broker its broker.rack: millrace rack set FD0UD0 --config FILE");
            return;
        }
        if (spread.violations == 0) {
            add(Grade::Fine, "rack spread", "every partition is spread as far as it can be");
            return;
        }
        std::string topics;
        for (const std::string& topic : spread.topics)
            topics += (topics.empty() ? "" : ",") + topic;
        add(Grade::Warning, "rack spread",
            fmt::format("{} not spread over its domains", counted(spread.violations, "partition")),
            "millrace rebalance-rackaware" + (topics.empty() ? "" : " --topics " + topics));
    }

    std::string cure_of_quorum(bool is_at_stake) const {
        if (!is_at_stake) return "";
        return state_.quorum.well() ? "run controllers in three domains: millrace quorum add-voter"
                                    : "start the controllers that are away";
    }

    void losses() {
        const std::vector<Domain> domains = domains_of(state_);
        for (const std::string& axis : state_.snapshot.axes) {
            size_t count = 0;
            bool harmless = true;
            bool takes_quorum = false;
            for (const Domain& domain : domains) {
                if (domain.axis != axis) continue;
                ++count;
                takes_quorum = takes_quorum || domain.takes_quorum;
                harmless = harmless && domain.harmless();
            }
            if (count < 2) continue;  // nothing survives the loss of the only one
            const std::string cure = cure_of_losses(state_, axis);
            add(harmless ? Grade::Fine : Grade::Warning, "loss of a domain",
                what_if_text(domains, axis), cure.empty() ? cure_of_quorum(takes_quorum) : cure);
        }
    }

    void leaders() {
        int64_t elsewhere = 0;
        bool electable = false;  // only a replica in sync can take over
        for (const placement::Topic& topic : state_.snapshot.topics) {
            for (const placement::Partition& partition : topic.partitions) {
                const int32_t leader = partition.leader.value_or(-1);
                const int32_t preferred = partition.replicas.front();
                if (leader < 0 || leader == preferred) continue;
                ++elsewhere;
                const std::vector<int32_t> isr = partition.isr.value_or(partition.replicas);
                electable = electable || std::find(isr.begin(), isr.end(), preferred) != isr.end();
            }
        }
        add(elsewhere > 0 ? Grade::Warning : Grade::Fine, "leaders",
            elsewhere > 0 ? fmt::format("{} not led by the preferred replica",
                                        counted(elsewhere, "partition"))
                          : "every partition is led by its preferred replica",
            elsewhere == 0 ? ""
            : electable    ? "millrace leader elect"
                           : "follows from replication");
    }

    /// Says what full_disks() finds; asks only where a directory takes nothing new.
    bool disks_with_room() {
        std::vector<int32_t> suspects;
        for (const ClusterBroker& broker : state_.brokers) {
            if (std::any_of(broker.dirs.begin(), broker.dirs.end(),
                            [](const BrokerDir& dir) { return dir.cordoned; }))
                suspects.push_back(broker.id);
        }
        for (const FullDisk& disk : full_disks(client_, suspects)) {
            full_.insert(disk.broker);
            add(Grade::Problem, "disk", disk.text(), disk.cure());
        }
        return full_.empty();
    }

    void disks() {
        bool fine = disks_with_room();
        for (const ClusterBroker& broker : state_.brokers) {
            for (const BrokerDir& dir : broker.dirs) {
                if (!dir.offline) continue;
                fine = false;
                add(Grade::Problem, "disk", fmt::format("{} {} is offline", broker.id, dir.path),
                    // --no-initial-controllers is for controllers, and changes nothing elsewhere.
                    fmt::format("replace the device, then there: millrace storage format "
                                "--ignore-formatted --no-initial-controllers -t {} -c FILE, with "
                                "the node's config; then restart the broker",
                                state_.cluster_id));
            }
            if (full_.contains(broker.id)) continue;
            if (broker.disk_total == 0 || broker.disk_percent() < kDiskPercent) continue;
            fine = false;
            add(Grade::Warning, "disk",
                fmt::format("{} at {} % (limit {} %)", broker.id, broker.disk_percent(),
                            kDiskPercent),
                fmt::format("millrace rebalance-rackaware --away-from {}", broker.id));
        }
        if (fine) add(Grade::Fine, "disk", fmt::format("all below {} %", kDiskPercent));
    }

    void cordons() {
        for (const ClusterBroker& broker : state_.brokers) {
            if (!broker.cordoned() || full_.contains(broker.id)) continue;
            add(Grade::Warning, "cordons",
                fmt::format("{} takes no new replicas and has {}", broker.id, broker.replicas),
                fmt::format("millrace broker {} {}", broker.replicas > 0 ? "drain" : "decommission",
                            broker.id) +
                    fmt::format("; or: millrace broker undrain {}", broker.id));
        }
    }

    Client& client_;
    ClusterState state_;
    std::vector<DoctorRow> findings_;
    std::set<int32_t> full_;  // brokers with a directory that takes no records
};

const char* sign_of(Grade grade) {
    switch (grade) {
        case Grade::Fine: return "●";
        case Grade::Unknown: return "?";
        case Grade::Warning: return "▲";
        case Grade::Problem: return "✖";
    }
    return "";
}

const char* word_of(Grade grade) {
    switch (grade) {
        case Grade::Fine: return "ok";
        case Grade::Unknown: return "unknown";
        case Grade::Warning: return "warning";
        case Grade::Problem: return "problem";
    }
    return "";
}

void run_doctor(Context& context) {
    Client client(context);
    std::vector<DoctorRow> findings = Doctor(client).examine();
    std::stable_sort(findings.begin(), findings.end(),
                     [](const DoctorRow& a, const DoctorRow& b) { return a.grade > b.grade; });
    std::map<Grade, int64_t> count;
    Json items = Json::array();
    Table table({"", "CHECK", "FOUND", "DO"});
    table.stack_last();
    for (const DoctorRow& finding : findings) {
        ++count[finding.grade];
        items.push_back({{"check", finding.check},
                         {"state", word_of(finding.grade)},
                         {"found", finding.found},
                         {"do", finding.remedy}});
        table.add({sign_of(finding.grade), finding.check, finding.found, finding.remedy});
    }
    if (context.json()) {
        print_items("Diagnosis", std::move(items));
    } else {
        std::cout << table.to_string()
                  << fmt::format("{}, {}, {} passed\n", counted(count[Grade::Problem], "problem"),
                                 counted(count[Grade::Warning], "warning"),
                                 counted(count[Grade::Fine], "check"));
    }
    if (count[Grade::Problem] > 0) context.exit_code = kUnhealthy;
}

}  // namespace

void add_doctor(Command root, Context& context) {
    Command command =
        root.add_subcommand("doctor", "what is wrong, and what to do; exit 10 on a problem");
    add_connection_options(*command, context);
    command->callback([&context] { run_doctor(context); });
}

}  // namespace millrace::cli
