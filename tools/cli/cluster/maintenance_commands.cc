// tools/cli/cluster/maintenance_commands.cc: `maintenance begin`, `end` and `status`.
//
// The commands check, change one config and wait. The controller moves the leaders, so a command
// can be interrupted or repeated at any point.
#include "cli/cluster/maintenance_commands.h"
#include "cli/advice.h"
#include "cli/cluster/broker_status.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <iostream>
#include <memory>
#include <thread>
#include <utility>

#include "cli/cluster/maintenance_client.h"
#include "cli/plans/plan_store.h"
#include "cli/text/progress.h"

namespace millrace::cli {
namespace {

constexpr int kMaintenanceEndWaitMs = 600'000;
constexpr int kMaintenanceLeadersMs = 120'000;
/// Attempts whatever --wait says, after a lost connection or another operator's change.
constexpr int kMaintenanceAttemptsMin = 3;
constexpr std::chrono::milliseconds kMaintenancePollMin{100};
constexpr std::chrono::milliseconds kMaintenancePollMax{1'000};

struct MaintenanceOptions {
    std::vector<std::string> targets;
    int wait_ms = 0;
    bool force = false;
    bool dry_run = false;
};

TimePoint maintenance_deadline(int ms) {
    return std::chrono::steady_clock::now() + std::chrono::milliseconds(ms);
}

class MaintenanceCommand {
  public:
    explicit MaintenanceCommand(const Context& context)
        : context_(context), client_(context), configs_(client_) {}

    void begin(const MaintenanceOptions& options) {
        ids_ = brokers_named(read_racks(client_), options.targets);
        repeat(maintenance_deadline(options.wait_ms), [&] { return try_begin(options); });
        if (options.dry_run) {
            return print(fmt::format("{} can enter maintenance; {}nothing was changed",
                                     brokers_phrase(ids_),
                                     options.force ? "safety was not checked, and " : ""));
        }
        repeat(maintenance_deadline(kMaintenanceLeadersMs), [this] { return leaders_left(); });
        int64_t kept = 0;
        for (const MaintenanceProgress& one : progress())
            kept += one.broker->leaders;
        if (kept > 0) {
            std::cerr << fmt::format(
                "warning: no in-sync replica outside maintenance can lead {}; a stop takes {} "
                "offline\n",
                counted(kept, "partition"), kept == 1 ? "it" : "them");
        }
        print(fmt::format("{} {} in maintenance{}", brokers_phrase(ids_), verb(),
                          options.force ? "; safety was not checked" : " and can be stopped"));
    }

    void end(const MaintenanceOptions& options) {
        ids_ = brokers_named(read_racks(client_), options.targets);
        const TimePoint deadline = maintenance_deadline(options.wait_ms);
        repeat(deadline, [&] { return try_end(options.force); });
        if (options.force || options.wait_ms == 0) {
            repeat(maintenance_deadline(context_.timeout_ms), [this] { return still_listed(); });
        } else {
            repeat(deadline, [this] { return not_returned(); });
        }
        if (!controller_returns_leaders_) {
            std::cerr << advised(
                "note: the active controller does not support maintenance; to return "
                "the leaders now, run: millrace leader elect\n");
        }
        print(fmt::format("{} {} not in maintenance", brokers_phrase(ids_), verb()));
    }

    void status() {
        look();
        ids_ = lists_.listed;
        for (const auto& one : maintenance_progress(state_, lists_, lists_.returning)) {
            if (one.phase != MaintenancePhase::Normal) ids_.insert(one.broker->id);
        }
        print(ids_.empty() ? "no broker is in maintenance" : "");
    }

  private:
    /// What is still missing, as the error to report if it stays so.
    using Pending = std::optional<Failure>;

    /// Repeats `step` until nothing is pending. Throws what is pending at the deadline.
    void repeat(TimePoint deadline, const std::function<Pending()>& step) {
        ProgressLine line;
        std::chrono::milliseconds pause = kMaintenancePollMin;
        for (int attempt = 1;; ++attempt) {
            Pending pending;
            int attempts_min = 1;
            try {
                pending = step();
            } catch (const Failure& failure) {
                if (!is_transient(failure)) throw;
                client_.forget_connections();
                pending = failure;
                attempts_min = kMaintenanceAttemptsMin;
            }
            if (!pending) return;
            const bool late = std::chrono::steady_clock::now() >= deadline;
            if (pending->exit_code == kDenied || (late && attempt >= attempts_min))
                throw std::move(*pending);
            line.show("waiting: " + pending->error);
            std::this_thread::sleep_for(pause);
            pause = std::min(pause * 3 / 2, kMaintenancePollMax);
        }
    }

    static bool is_transient(const Failure& failure) {
        return failure.exit_code == kNoConnection ||
               failure.kafka_error == wire_error(ErrorCode::NotController) ||
               failure.kafka_error == wire_error(ErrorCode::InvalidUpdateVersion);
    }

    void look() {
        lists_ = configs_.read();
        state_ = read_replicas(client_, Sizes::Left);
    }

    /// Without READ on the plan topic, only the reassignments in progress are known.
    RunningPlans running_plans() {
        RunningPlans running;
        const auto holds_plans = [](const placement::Topic& topic) {
            return topic.name == placement::kPlansTopic && !topic.partitions.empty() &&
                   topic.partitions.front().leader.value_or(-1) >= 0;
        };
        const auto& topics = state_.snapshot.topics;
        if (std::none_of(topics.begin(), topics.end(), holds_plans)) return running;
        try {
            client_.renew();
            PlanStore store(client_);
            store.refresh();
            for (const auto& [id, plan] : store.plans()) {
                const bool runs = plan.phase == plans::PlanPhase::Running ||
                                  plan.phase == plans::PlanPhase::Pausing;
                if (!runs || !is_driven(plan)) continue;
                if (plan.origin == plans::PlanOrigin::Balancer) {
                    running.of_balancer = true;
                } else {
                    running.of_user = id;
                }
            }
        } catch (const Failure& failure) {
            if (failure.exit_code != kDenied) throw;
        }
        return running;
    }

    Pending try_begin(const MaintenanceOptions& options) {
        lists_ = configs_.read();  // first: the controller refuses if the list has grown since
        state_ = read_cluster(client_, Sizes::Left);
        if (!state_.quorum.leaderless()) configs_.validate(ids_);
        if (!options.force) {
            Pending obstacle = maintenance_obstacle(state_, lists_.listed, ids_, running_plans());
            if (obstacle) return obstacle;
        }
        if (options.dry_run || configs_.add(ids_, lists_.listed)) return std::nullopt;
        throw Failure{kConflict, "another broker entered maintenance at the same time",
                      "See which one: millrace maintenance status",
                      wire_error(ErrorCode::InvalidUpdateVersion)};
    }

    Pending leaders_left() {
        look();
        for (const MaintenanceProgress& one : progress()) {
            const int32_t id = one.broker->id;
            if (one.phase == MaintenancePhase::InMaintenance) {
                seen_listed_.insert(id);
            } else if (one.phase == MaintenancePhase::Entering) {
                seen_listed_.insert(id);
                return timed_out(fmt::format("broker {} still leads {}", id,
                                             counted(one.leaders_to_move, "partition")));
            } else if (seen_listed_.contains(id)) {
                throw Failure{kConflict,
                              fmt::format("another command ended the maintenance of broker {}", id),
                              "Do not stop the broker. Run this command again."};
            } else {
                return timed_out(fmt::format("broker {} is not yet listed as in maintenance", id));
            }
        }
        return std::nullopt;
    }

    /// A broker that is down stays in maintenance, or automatic repair would replace it.
    Pending try_end(bool force) {
        look();
        for (const MaintenanceProgress& one : progress()) {
            const int32_t id = one.broker->id;
            if (force || one.broker->answers || !lists_.listed.contains(id)) continue;
            return Failure{kConflict,
                           fmt::format("broker {} is down, so its maintenance has not ended", id),
                           "Start the broker and run this command again. If it will not return, "
                           "add --force."};
        }
        controller_returns_leaders_ = configs_.remove(ids_, lists_.listed);
        return std::nullopt;
    }

    Pending still_listed() {
        look();
        for (const int32_t id : ids_) {
            if (!lists_.listed.contains(id)) continue;
            return timed_out(fmt::format("broker {} is still listed as in maintenance", id));
        }
        return std::nullopt;
    }

    Pending not_returned() {
        if (Pending pending = still_listed()) return pending;
        for (const MaintenanceProgress& one : progress()) {
            const int32_t id = one.broker->id;
            if (!one.broker->answers) return timed_out(fmt::format("broker {} is down", id));
            if (one.broker->out_of_sync > 0) {
                return timed_out(fmt::format("broker {} has {} out of sync", id,
                                             counted(one.broker->out_of_sync, "replica")));
            }
            if (one.phase != MaintenancePhase::Returning || !controller_returns_leaders_) continue;
            return timed_out(fmt::format("broker {} has yet to take back {}", id,
                                         counted(one.leaders_to_return, "partition")));
        }
        return std::nullopt;
    }

    static Failure timed_out(const std::string& error) {
        return {kNoConnection, error,
                "The controller continues without this command. Run the command again to wait "
                "longer, or look for the cause: millrace doctor"};
    }

    std::vector<MaintenanceProgress> progress() const {
        return maintenance_progress(state_, lists_, ids_);
    }
    const char* verb() const { return ids_.size() == 1 ? "is" : "are"; }

    void print(const std::string& verdict) {
        PlanStore store(client_);
        read_drains(client_, store, state_);
        Json items = Json::array();
        Table table({">BROKER", "RACK", "STATE", "PHASE", ">LEADERS", ">OUT OF SYNC"});
        for (const MaintenanceProgress& one : progress()) {
            const ClusterBroker& broker = *one.broker;
            const bool has_rack = !broker.rack.empty();
            items.push_back(
                {{"broker", broker.id},
                 {"rack", has_rack ? Json(broker.rack) : Json(nullptr)},
                 {"updateDomain", has_rack ? Json(update_domain_of(broker.rack)) : Json(nullptr)},
                 {"state", broker.state()},
                 {"phase", maintenance_phase_name(one.phase)},
                 {"leaders", broker.leaders},
                 {"leadersToMove", one.leaders_to_move},
                 {"leadersToReturn", one.leaders_to_return},
                 {"replicasOutOfSync", broker.out_of_sync},
                 {"drain", broker_status_json(broker)["drain"]}});
            table.add({std::to_string(broker.id), has_rack ? broker.rack : "-",
                       broker.shown_state(), maintenance_phase_name(one.phase),
                       grouped(broker.leaders), grouped(broker.out_of_sync)});
            if (context_.output == "name") std::cout << broker.id << '\n';
        }
        if (context_.json()) return print_items("MaintenanceList", std::move(items));
        if (context_.output == "name") return;
        if (!items.empty()) std::cout << table.to_string();
        if (!verdict.empty()) std::cout << verdict << '\n';
        if (!items.empty()) note_hidden_topics(state_);
    }

    const Context& context_;
    Client client_;
    MaintenanceClient configs_;
    BrokerIds ids_;
    BrokerIds seen_listed_;
    MaintenanceLists lists_;
    ClusterState state_;
    bool controller_returns_leaders_ = true;
};

constexpr const char* kMaintenanceTargetHelp = "Broker ids, or domains such as UD1";
constexpr const char* kMaintenanceTimeoutHelp = "Timeout for each request (default: 10s)";

}  // namespace

void add_maintenance_commands(Command root, Context& context) {
    Command maintenance =
        root.add_subcommand("maintenance", "Prepare brokers or an update domain for a restart");
    maintenance->require_subcommand(1);

    Command begin = maintenance->add_subcommand(
        "begin", "Check that brokers can be stopped, move their leaders away, hold the balancer");
    auto begun = std::make_shared<MaintenanceOptions>();
    begin->add_option("target", begun->targets, kMaintenanceTargetHelp)->required();
    add_duration_option(*begin, "--wait", begun->wait_ms,
                        "Wait up to TIME until it is safe (default: refuse at once)");
    begin->add_flag("--force", begun->force, "Skip the safety checks");
    begin->add_flag("--dry-run", begun->dry_run, "Only check that it is safe");
    add_connection_options(*begin, context, kMaintenanceTimeoutHelp);
    begin->callback([&context, begun] { MaintenanceCommand(context).begin(*begun); });

    Command end = maintenance->add_subcommand(
        "end", "End the maintenance, and wait until the brokers are in sync and lead again");
    auto ended = std::make_shared<MaintenanceOptions>();
    ended->wait_ms = kMaintenanceEndWaitMs;
    end->add_option("target", ended->targets, kMaintenanceTargetHelp)->required();
    add_duration_option(*end, "--wait", ended->wait_ms,
                        "Wait up to TIME for the brokers; 0 does not wait (default: 10m)");
    end->add_flag("--force", ended->force, "End it at once, even for a broker that is down");
    add_connection_options(*end, context, kMaintenanceTimeoutHelp);
    end->callback([&context, ended] { MaintenanceCommand(context).end(*ended); });

    Command status = maintenance->add_subcommand(
        "status", "List the brokers that are in maintenance or returning from it");
    add_connection_options(*status, context, kMaintenanceTimeoutHelp);
    status->callback([&context] { MaintenanceCommand(context).status(); });
}

}  // namespace millrace::cli
