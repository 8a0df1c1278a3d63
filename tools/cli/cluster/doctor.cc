// tools/cli/cluster/doctor.cc: `doctor`: what is wrong with a cluster, and what to do about it.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/advice.h"
#include "cli/cluster/broker_status.h"
#include "cli/cluster/doctor_checks.h"
#include "cli/cluster/doctor_rules.h"
#include "cli/report.h"
#include "cli/text/output.h"

namespace millrace::cli {
namespace {

/// Asks only where a directory takes no new replicas.
CordonCauses read_cordon_causes(Client& client, const ClusterState& state) {
    std::vector<int32_t> cordoned;
    for (const ClusterBroker& broker : state.brokers) {
        if (std::any_of(broker.dirs.begin(), broker.dirs.end(), [](const BrokerDir& dir) { return dir.cordoned; }))
            cordoned.push_back(broker.id);
    }
    CordonCauses causes{full_disks(client, cordoned), {}};
    for (const ClusterBroker& broker : state.brokers) {
        if (broker.drain == Drain::Running) causes.draining.insert(broker.id);
    }
    return causes;
}

/// A broker or the controller may go while it is asked: what was found so far is needed most then.
Findings run_check(const DoctorCheck& check, Client& client, const ClusterState& state) {
    Findings findings;
    try {
        client.renew();
        check.run(client, state, findings);
    } catch (const Failure& failure) {
        if (failure.exit_code == kInterrupted) throw;
        findings.push_back({Grade::Unknown, "not checked: " + failure.error,
                            failure.exit_code == kDenied         ? usual_fix(failure, "millrace doctor")
                            : failure.exit_code == kNoConnection ? "Run the check again: millrace doctor"
                                                                 : ""});
        if (failure.kafka_error == 0) client.forget_connections();
    }
    return findings;
}

std::vector<DoctorRow> examine_cluster(Client& client) {
    ClusterState state = read_cluster(client, Sizes::Left);
    read_broker_status(client, state);
    std::vector<DoctorRow> rows = diagnose(state, read_cordon_causes(client, state));
    for (const DoctorCheck& check : kDoctorChecks) {
        for (Finding& finding : run_check(check, client, state))
            rows.push_back({check.name, std::move(finding)});
    }
    return rows;
}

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
    std::vector<DoctorRow> rows = examine_cluster(client);
    std::stable_sort(rows.begin(), rows.end(),
                     [](const DoctorRow& a, const DoctorRow& b) { return a.finding.grade > b.finding.grade; });
    std::map<Grade, int64_t> count;
    Json items = Json::array();
    Table table({"", "CHECK", "FINDING", "ADVICE"});
    table.stack_last();
    for (const auto& [check, finding] : rows) {
        ++count[finding.grade];
        items.push_back({{"check", check},
                         {"state", word_of(finding.grade)},
                         {"found", finding.found},
                         {"do", finding.remedy}});
        // JSON keeps the name "moves", which scripts may match.
        const std::string label = check == "moves" ? "reassignments" : check;
        table.add({sign_of(finding.grade), label, finding.found, advised(finding.remedy)});
    }
    if (context.json()) {
        print_items("Diagnosis", std::move(items));
    } else {
        std::cout << table.to_string()
                  << fmt::format("{}, {}, {} passed{}\n", counted(count[Grade::Problem], "problem"),
                                 counted(count[Grade::Warning], "warning"),
                                 counted(count[Grade::Fine], "check"),
                                 count[Grade::Unknown] == 0 ? "" : fmt::format(", {} unknown", count[Grade::Unknown]));
    }
    if (count[Grade::Problem] > 0) context.exit_code = kUnhealthy;
}

}  // namespace

void add_doctor(Command root, Context& context) {
    Command command =
        root.add_subcommand("doctor", "Diagnose the cluster and suggest fixes; exit 10 if there is a problem");
    add_connection_options(*command, context);
    command->callback([&context] { run_doctor(context); });
}

}  // namespace millrace::cli
