// tools/cli/cluster/doctor_checks.h: the checks of `doctor` that send requests of their own, in the
// order they run.
#pragma once

#include "cli/cluster/doctor_check.h"

namespace millrace::cli {

void check_coordinator_topics(Client& client, const ClusterState& state, Findings& findings);
void check_internal_topics(Client& client, const ClusterState& state, Findings& findings);
void check_certificates(Client& client, const ClusterState& state, Findings& findings);
void check_logs(Client& client, const ClusterState& state, Findings& findings);
void check_reassignments(Client& client, const ClusterState& state, Findings& findings);
void check_balancer(Client& client, const ClusterState& state, Findings& findings);
void check_maintenance(Client& client, const ClusterState& state, Findings& findings);
void check_dedup(Client& client, const ClusterState& state, Findings& findings);
void check_dead_letters(Client& client, const ClusterState& state, Findings& findings);
void check_mirrors(Client& client, const ClusterState& state, Findings& findings);
void check_tables(Client& client, const ClusterState& state, Findings& findings);
void check_registry(Client& client, const ClusterState& state, Findings& findings);
void check_tiered_storage(Client& client, const ClusterState& state, Findings& findings);
void check_throttles(Client& client, const ClusterState& state, Findings& findings);
void check_unserved_groups(Client& client, const ClusterState& state, Findings& findings);
void check_unserved_features(Client& client, const ClusterState& state, Findings& findings);

inline constexpr DoctorCheck kDoctorChecks[] = {
    {"groups, transactions", check_coordinator_topics},
    {"internal topics", check_internal_topics},
    {"group types", check_unserved_groups},
    {"certificates", check_certificates},
    {"logs", check_logs},
    {"moves", check_reassignments},
    {"balancer", check_balancer},
    {"maintenance", check_maintenance},
    {"de-duplication", check_dedup},
    {"dead letters", check_dead_letters},
    {"tables", check_tables},
    {"mirrors", check_mirrors},
    {"schema registry", check_registry},
    {"tiered storage", check_tiered_storage},
    {"left-over throttles", check_throttles},
    {"unsupported features", check_unserved_features},
};

}  // namespace millrace::cli
