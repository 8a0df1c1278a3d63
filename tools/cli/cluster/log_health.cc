// tools/cli/cluster/log_health.cc: `log status`, `log give-up`, and `doctor` on damaged logs.
#include "cli/cluster/log_health.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "cli/client/service_call.h"
#include "cli/cluster/doctor_checks.h"
#include "cli/cluster/replica_verify.h"
#include "cli/text/time_text.h"

namespace millrace::cli {
namespace {

constexpr size_t kLogFindingsMax = 10;
constexpr std::chrono::milliseconds kGiveUpPoll{100};
constexpr int kAcceptRoundsMax = 5;
/// `health` leaves out a broker that does not respond by then.
constexpr int kLogDamageWaitMs = 2'000;
constexpr const char* kLogStatusGrant = "Grant the user DESCRIBE on the cluster.";

/// Null for a broker that does not know the call, or is starting.
Json log_report_of(Client& client, int32_t broker, const wire::ServiceRequest& request) {
    const auto response = call_service(client, broker, request);
    if (!response || response->error == ErrorCode::BrokerNotAvailable) return {};
    if (response->error == ErrorCode::ClusterAuthorizationFailed) {
        throw Failure{kDenied, "the user is not authorized to describe the cluster's logs",
                      kLogStatusGrant, wire_error(response->error)};
    }
    check_error(wire_error(response->error), response->body, "the cluster");
    Json status = Json::parse(response->body, nullptr, false);
    if (!status.is_object() || status["version"] != 1) return {};
    status.erase("version");
    status["broker"] = broker;
    return status;
}

/// Nothing if the broker does not respond. An empty `topic` stands for all.
std::optional<Json> damage_report_of(Client& client, int32_t broker, const std::string& topic) {
    std::optional<Json> report;
    try {
        client.renew(kLogDamageWaitMs);
        report.emplace(log_report_of(client, broker, {"log.damage", topic}));
    } catch (const Failure& failure) {
        if (failure.exit_code == kInterrupted) throw;
        client.forget_connections();
    }
    client.renew();
    return report;
}

/// `absent` gets a line for each broker that is left out.
Json log_statuses(Client& client, const ClusterState& state, std::vector<std::string>& absent) {
    Json all = Json::array();
    for (const ClusterBroker& broker : state.brokers) {
        Json status;
        const char* reason = "it is down or does not respond";
        try {
            if (!broker.fenced && broker.answers) {
                status = log_report_of(client, broker.id, {"log.status", ""});
                reason = "it is starting, or runs Apache Kafka or Millrace 0.1.0";
            }
        } catch (const Failure& failure) {
            if (failure.exit_code != kNoConnection) throw;
            client.forget_connections();
            client.renew();
        }
        if (status.is_null()) {
            absent.push_back(fmt::format("no report from broker {}: {}", broker.id, reason));
        } else {
            all.push_back(std::move(status));
        }
    }
    return all;
}

/// "1, 2" of broker ids, "20-39, 70-70" of ranges.
std::string log_list_text(const Json& list) {
    std::string text;
    for (const Json& item : list) {
        text += text.empty() ? "" : ", ";
        text +=
            item.is_object() ? item.at("first").dump() + "-" + item.at("last").dump() : item.dump();
    }
    return text;
}

Finding damage_finding(const Json& broker, const Json& replica) {
    const std::string topic = replica.at("topic");
    const std::string index = replica.at("partition").dump();
    const std::string name = fmt::format("{}-{} on broker {}", topic, index, broker.dump());
    const Json& unavailable = replica.at("unavailable");
    const Json& silent = replica.at("silentReplicas");
    const auto order = [&](const Json& ranges) {
        return fmt::format("millrace log give-up {} --partition {} --first {} --last {}", topic,
                           index, ranges[0].at("first").dump(), ranges[0].at("last").dump());
    };
    if (replica.at("lacksSpace") == true) {
        return {Grade::Problem, name + " is damaged, and its disk has no room for the repair",
                "Free the space of one segment."};
    }
    // Release 1.0.0 reports neither of these two.
    const Json withheld = replica.value("withheld", Json::array());
    const bool cannot_copy = replica.value("lacksSource", false) && replica.at("leader") == true;
    if (!withheld.empty() && cannot_copy) {
        return {Grade::Problem,
                fmt::format("{} makes read_committed consumers wait, because no in-sync replica "
                            "can give it offsets {}",
                            name, log_list_text(withheld)),
                "Bring back another replica. Or risk that they get aborted records: " +
                    order(withheld)};
    }
    // While it copies doubted offsets, those that it does not serve are outdated ones.
    if (const Json& missing = replica.at("missing"); !missing.empty() && cannot_copy) {
        return {
            Grade::Problem,
            fmt::format("{} has an older copy of offsets {}, and no in-sync replica can give it "
                        "the present one",
                        name, log_list_text(missing)),
            "Bring back another replica. Or risk that deleted keys are back: " + order(missing)};
    }
    if (unavailable.empty())
        return {Grade::Warning, name + " is damaged and is being repaired",
                "Watch it: millrace log status"};
    const std::string outdated = log_list_text(replica.value("outdatedReplicas", Json::array()));
    const std::string overlapping =
        log_list_text(replica.value("overlappingReplicas", Json::array()));
    Finding finding{Grade::Problem,
                    fmt::format("{} lacks offsets {}", name, log_list_text(unavailable))};
    finding.remedy = silent.empty() ? "Put the segment back from a backup."
                                    : fmt::format("Bring back broker {}.", log_list_text(silent));
    if (outdated.empty() && overlapping.empty())
        finding.found +=
            fmt::format(", and no {}replica has them", silent.empty() ? "" : "reachable ");
    if (!outdated.empty())
        finding.found += fmt::format(
            "; broker {} has an older copy of some, in which deleted keys may be back", outdated);
    if (!overlapping.empty()) {
        finding.found += fmt::format(
            "; broker {} has some in a batch that also covers other offsets of this replica",
            overlapping);
        finding.remedy += " Read that batch with `millrace log dump --print-data-log`.";
    }
    if (replica.value("awaitsStore", false))
        finding.remedy.insert(0, "The object store may have them: see `millrace tier status`. ");
    if (replica.at("leader") == true) {
        finding.remedy += outdated.empty() ? " Or lose the records: "
                                           : " Or take the older copy and lose the rest: ";
        finding.remedy += order(unavailable);
    }
    return finding;
}

/// Release 1.0.0 reports neither of these two.
Json unconfirmed_of(const Json& report) { return report.value("unconfirmed", Json::array()); }

Json unreadable_remote_of(const Json& report) {
    return report.value("unreadableRemote", Json::array());
}

void add_unconfirmed_findings(const std::string& broker, const Json& partition,
                              Findings& findings) {
    const std::string topic = partition.at("topic");
    const std::string index = partition.at("partition").dump();
    const auto add = [&](const Json& ranges, const char* verb, const char* doubt,
                         const char* advice) {
        if (ranges.empty()) return;
        findings.push_back(
            {Grade::Problem,
             fmt::format("{}-{} on broker {} {} offsets {}, but {}", topic, index, broker, verb,
                         log_list_text(ranges), doubt),
             fmt::format("{} To accept the log as it is: millrace log give-up {} --partition {} "
                         "--first {} --last {}",
                         advice, topic, index, ranges.front().at("first").dump(),
                         ranges.back().at("last").dump())});
    };
    add(partition.at("skipped"), "skips", "nothing confirms that their records were deleted",
        "If they were not, look for them in a backup and in the files that were set aside.");
    add(partition.at("served"), "serves", "some of their records may be deleted or aborted",
        "The broker's log has the reason. `millrace topic trim` deletes records again.");
    add(partition.value("differing", Json::array()), "has",
        "not all replicas serve the same records there",
        "The brokers' logs say which differ. `log choose` keeps the right one: see \"When replicas "
        "differ\" in docs/repair.md.");
    add(partition.value("uncompared", Json::array()), "may lack records within",
        "no other replica was left to compare it with",
        "See \"When replicas differ\" in docs/repair.md.");
}

Finding remote_finding(const Json& partition) {
    const std::string topic = partition.at("topic");
    return {
        Grade::Problem,
        fmt::format("{}-{} has remote records that are unavailable: {}", topic,
                    partition.at("partition").dump(), partition.at("problem").get<std::string>()),
        "See which objects to recover: millrace tier status " + topic};
}

Finding leaderless_finding(const Json& partition) {
    const std::string topic = partition.at("topic");
    const std::string index = partition.at("partition").dump();
    const std::string awaited = log_list_text(partition.at("waitsFor"));
    const std::string order =
        fmt::format("millrace leader elect --unclean --topic {} --partition {}", topic, index);
    if (awaited.empty()) {
        return {Grade::Problem,
                fmt::format(
                    "{}-{} has no leader, because not all replicas have reported their log ends",
                    topic, index),
                "If that lasts, elect the most complete one that is known: " + order};
    }
    return {Grade::Problem,
            fmt::format("{}-{} waits for broker {}, which may have more records", topic, index,
                        awaited),
            "Start the broker with its disks. Or go on without its records: " + order};
}

Findings log_findings(const Json& statuses) {
    Findings findings;
    for (const Json& status : statuses) {
        const std::string broker = status.at("broker").dump();
        for (const Json& replica : status.at("damaged"))
            findings.push_back(damage_finding(status.at("broker"), replica));
        for (const Json& partition : unreadable_remote_of(status))
            findings.push_back(remote_finding(partition));
        for (const Json& partition : unconfirmed_of(status))
            add_unconfirmed_findings(broker, partition, findings);
        for (const Json& partition : status.at("leaderless")) {
            if (&status == &statuses.front() && partition.at("hasOnlineReplica") == true)
                findings.push_back(leaderless_finding(partition));
        }
        if (status.at("committedTruncations") > 0 && !status.at("setAside").empty()) {
            findings.push_back(
                {Grade::Warning,
                 fmt::format("broker {} truncated committed records, and set them aside", broker),
                 "List the files: millrace log status. Read one: millrace log dump "
                 "--print-data-log FILE"});
        }
        if (const int64_t stuck = status.value("uncomparable", int64_t{0}); stuck > 0) {
            findings.push_back(
                {Grade::Warning,
                 fmt::format("broker {} cannot compare {} with the other replicas, so lost "
                             "records may go unnoticed",
                             broker, counted(stuck, "log")),
                 status.at("scrubbing") == true ? "Find \"cannot be compared\" in the broker's log."
                                                : "Set log.scrub.bytes.per.second above 0."});
        }
        if (status.at("unreadableSegments") > 0) {
            findings.push_back({Grade::Warning,
                                fmt::format("the scrubber of broker {} got read errors", broker),
                                "Find the files in the broker's log, and check its disk."});
        }
    }
    std::stable_partition(findings.begin(), findings.end(),
                          [](const Finding& one) { return one.grade == Grade::Problem; });
    return findings;
}

std::string last_scrub_text(const Json& status) {
    if (status.at("scrubbing") != true) return "off";
    return status.at("scrubAgeMs").is_null() ? "none yet"
                                             : behind_text(status.at("scrubAgeMs")) + " ago";
}

void show_log_status(Context& context) {
    Client client(context);
    std::vector<std::string> absent;
    const Json statuses = log_statuses(client, read_cluster(client), absent);
    if (statuses.empty()) {
        throw Failure{kFailed, "no broker reports the state of its logs",
                      "Check the files on each broker: millrace log verify DIRECTORY"};
    }
    const Findings findings = log_findings(statuses);
    if (!findings.empty() && findings.front().grade == Grade::Problem)
        context.exit_code = kUnhealthy;
    std::string notes;
    for (const std::string& line : absent)
        notes += line + '\n';
    if (context.json()) {
        std::cerr << notes;
        return print_items("LogStatusList", statuses);
    }
    Table table({">BROKER", ">DAMAGED", ">REPAIRED", "LAST-SCRUB"});
    std::string files;
    for (const Json& status : statuses) {
        table.add({status.at("broker").dump(), std::to_string(status.at("damaged").size()),
                   status.at("repairs").dump(), last_scrub_text(status)});
        if (const int64_t left = status.value("uncompared", int64_t{0}); left > 0) {
            notes += fmt::format("broker {} has {} left to compare with the other replicas\n",
                                 status.at("broker").dump(), counted(left, "log"));
        }
        for (const Json& file : status.at("setAside")) {
            files += fmt::format("set aside on broker {}: {} ({})\n", status.at("broker").dump(),
                                 file.at("path").get<std::string>(), bytes_text(file.at("bytes")));
        }
    }
    std::cout << table.to_string() << notes << files;
    for (const Finding& finding : findings)
        std::cout << fmt::format("{}\n  fix: {}\n", finding.found, finding.remedy);
}

struct GiveUpOptions {
    std::string topic;
    int32_t partition = 0;
    int64_t first = 0;
    int64_t last = 0;
};

bool overlaps_order(const Json& replicas, std::initializer_list<const char*> lists,
                    const GiveUpOptions& options) {
    for (const Json& replica : replicas) {
        if (replica.at("topic") != options.topic || replica.at("partition") != options.partition)
            continue;
        for (const char* list : lists) {
            for (const Json& range : replica.value(list, Json::array())) {
                if (range.at("first") <= options.last && range.at("last") >= options.first)
                    return true;
            }
        }
    }
    return false;
}

bool is_still_reported(Client& client, int32_t leader, std::initializer_list<const char*> lists,
                       const GiveUpOptions& options) {
    const Json report = log_report_of(client, leader, {"log.damage", options.topic});
    return report.is_null() || overlaps_order(report.at("damaged"), lists, options);
}

bool serves_unconfirmed(Client& client, int32_t leader, const GiveUpOptions& options) {
    const Json report = log_report_of(client, leader, {"log.damage", options.topic});
    return report.is_null() || overlaps_order(unconfirmed_of(report), {"served"}, options);
}

/// False: no replica that responds reports these offsets as unconfirmed.
bool accept_on_replicas(Client& client, const std::vector<int32_t>& replicas,
                        const std::vector<int32_t>& isr, const GiveUpOptions& options,
                        const Json& order) {
    bool accepted = false;
    int32_t silent = -1;
    for (const int32_t broker : replicas) {
        const std::optional<Json> report = damage_report_of(client, broker, options.topic);
        if (!report && std::ranges::count(isr, broker) > 0) silent = broker;
        if (!report || report->is_null() ||
            !overlaps_order(unconfirmed_of(*report),
                            {"skipped", "served", "differing", "uncompared"}, options))
            continue;
        const auto response = call_service(client, broker, {"log.accept", order.dump()});
        check_error(wire_error(response ? response->error : ErrorCode::UnsupportedVersion),
                    response ? response->body : "", "topic " + options.topic);
        accepted = true;
    }
    if (accepted && silent >= 0) {
        throw Failure{
            kFailed,
            fmt::format("broker {} does not respond, and may still report the offsets", silent),
            "Repeat the command if `millrace log status` shows them again."};
    }
    return accepted;
}

void give_up_log_offsets(Context& context, const GiveUpOptions& options) {
    const std::string what = fmt::format("offsets {}-{} of {}-{}", options.first, options.last,
                                         options.topic, options.partition);
    const char* const advice = "See which offsets are missing: millrace log status";
    confirm(context, fmt::format("give up {}? Missing records are lost for good, and deleted or "
                                 "aborted ones may be served.",
                                 what));
    Client client(context);
    int32_t leader = -1;
    std::vector<int32_t> replicas;
    std::vector<int32_t> isr;
    const auto topic = client.topic(options.topic);
    for (const auto& partition : topic.partitions) {
        if (partition.partition_index != options.partition) continue;
        leader = partition.leader_id;
        replicas.assign(partition.replica_nodes.begin(), partition.replica_nodes.end());
        isr.assign(partition.isr_nodes.begin(), partition.isr_nodes.end());
    }
    if (leader < 0)
        throw Failure{kNotFound, "the partition does not exist or has no leader", advice};
    const Json body{{"version", 1},
                    {"topic", options.topic},
                    {"partition", options.partition},
                    {"first", options.first},
                    {"last", options.last}};
    const auto response = call_service(client, leader, {"log.giveup", body.dump()});
    // A leader that runs Apache Kafka does not know the call, but a follower may have a report.
    const bool refused = !response || response->error == ErrorCode::OffsetOutOfRange;
    if (!refused)
        check_error(wire_error(response->error), response->body, "topic " + options.topic);
    if (refused &&
        ((response && is_still_reported(client, leader, {"missing", "withheld"}, options)) ||
         !accept_on_replicas(client, replicas, isr, options, body))) {
        throw Failure{kFailed, fmt::format("the leader does not report all {} as missing", what),
                      advice};
    }
    // The client's deadline ends the wait.
    while (response && is_still_reported(client, leader, {"missing"}, options))
        std::this_thread::sleep_for(kGiveUpPoll);
    // The operator has not seen that report yet.
    const bool stays_reported = !refused && serves_unconfirmed(client, leader, options);
    if (stays_reported) {
        std::cerr << "warning: deleted or aborted records may be served at these offsets. To check "
                     "and accept that, see: millrace log status\n";
    }
    // A replica may get the report again from one that has not accepted it yet.
    for (int round = 1; !stays_reported && accept_on_replicas(client, replicas, isr, options, body);
         ++round) {
        if (round == kAcceptRoundsMax)
            throw Failure{kFailed, what + " are still reported as unconfirmed",
                          "Repeat the command."};
    }
    if (context.json()) return print_items("GivenUpOffsets", Json::array({body}));
    std::cout << fmt::format("gave up {}\n", what);
}

}  // namespace

void end_difference_reports(Client& client, const std::vector<int32_t>& replicas,
                            const std::string& topic, int32_t partition) {
    const Json order{{"version", 1}, {"topic", topic}, {"partition", partition}};
    // A replica may get the report again from one that has not ended it yet.
    for (int round = 0; round < kAcceptRoundsMax; ++round) {
        bool is_reported = false;
        for (const int32_t broker : replicas) {
            const Json report = log_report_of(client, broker, {"log.damage", topic});
            if (report.is_null() || !overlaps_order(unconfirmed_of(report), {"differing"},
                                                    {topic, partition, 0, INT64_MAX}))
                continue;
            is_reported = true;
            const auto response = call_service(client, broker, {"log.agreed", order.dump()});
            if (response)
                check_error(wire_error(response->error), response->body, "topic " + topic);
        }
        if (!is_reported) return;
    }
    throw Failure{kFailed, "the replicas agree, but still report a difference",
                  "Repeat the command."};
}

LogProblems count_log_problems(Client& client, const std::vector<int32_t>& brokers) {
    using Partitions = std::set<std::pair<std::string, int32_t>>;
    Partitions incomplete;
    Partitions unconfirmed;
    const auto add = [](Partitions& partitions, const Json& one) {
        partitions.emplace(one.at("topic").get<std::string>(), one.at("partition").get<int32_t>());
    };
    for (const int32_t broker : brokers) {
        const Json report = damage_report_of(client, broker, "").value_or(Json());
        if (report.is_null()) continue;
        for (const Json& replica : report.at("damaged")) {
            const bool fails = replica.value("impaired", !replica.at("unavailable").empty());
            if (replica.at("leader") == true && fails) add(incomplete, replica);
        }
        for (const Json& partition : unreadable_remote_of(report))
            add(incomplete, partition);
        for (const Json& partition : unconfirmed_of(report))
            add(unconfirmed, partition);
    }
    return {std::ssize(incomplete), std::ssize(unconfirmed)};
}

std::string LogProblems::text() const {
    std::string text;
    if (incomplete > 0) text = counted(incomplete, "partition") + " with unavailable records";
    if (incomplete > 0 && unconfirmed > 0) text += " · ";
    if (unconfirmed > 0) text += counted(unconfirmed, "partition") + " with unconfirmed offsets";
    return text;
}

void check_logs(Client& client, const ClusterState& state, Findings& findings) {
    std::vector<std::string> absent;
    Json statuses;
    try {
        statuses = log_statuses(client, state, absent);
    } catch (const Failure& failure) {
        if (failure.exit_code != kDenied || failure.fix != kLogStatusGrant) throw;
        return findings.push_back({Grade::Unknown, "not checked: " + failure.error, failure.fix});
    }
    findings = log_findings(statuses);
    if (const size_t all = findings.size(); all > kLogFindingsMax) {
        findings.resize(kLogFindingsMax);
        findings.push_back({Grade::Warning, fmt::format("{} more", all - kLogFindingsMax),
                            "List them: millrace log status"});
    }
    if (statuses.empty() || !findings.empty()) return;
    int64_t repairs = 0;
    const Json* oldest = &statuses.front();
    const auto age = [](const Json& status) {
        return status.at("scrubAgeMs").is_null() ? INT64_MAX
                                                 : status.at("scrubAgeMs").get<int64_t>();
    };
    for (const Json& status : statuses) {
        repairs += status.at("repairs").get<int64_t>();
        if (age(status) > age(*oldest)) oldest = &status;
    }
    std::string text = fmt::format("no known damage, {}; last scrub: {}",
                                   counted(repairs, "repair"), last_scrub_text(*oldest));
    if (!absent.empty())
        text += "; no report from " + counted(static_cast<int64_t>(absent.size()), "broker");
    findings.push_back({Grade::Fine, std::move(text)});
}

void add_log_health_commands(Command log, Context& context) {
    Command status = log.add_subcommand(
        "status",
        "Show damaged replicas, repairs and scrubs; exit code 10 if an operator must act");
    add_connection_options(status, context);
    status.callback([&context] { show_log_status(context); });

    Command command = log.add_subcommand(
        "give-up", "Turn offsets that no replica has into a gap, or accept unconfirmed offsets");
    auto options = std::make_shared<GiveUpOptions>();
    command.add_option("topic", options->topic, "Topic name").required();
    command.add_option("--partition", options->partition, "Partition number").required();
    command.add_option("--first", options->first, "First offset to give up").required();
    command.add_option("--last", options->last, "Last offset to give up").required();
    command.add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(command, context);
    command.callback([&context, options] { give_up_log_offsets(context, *options); });
    add_log_choose_command(log, context);
}

}  // namespace millrace::cli
