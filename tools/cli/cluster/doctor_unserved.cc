// tools/cli/cluster/doctor_unserved.cc: topics that need features which Millrace does not have.
#include "cli/cluster/doctor_checks.h"

namespace millrace::cli {

void check_unserved_features(Client& /*client*/, const ClusterState& state, Findings& findings) {
    for (const placement::Topic& topic : state.snapshot.topics) {
        if (topic.name != "__share_group_state") continue;
        findings.push_back(
            {Grade::Warning,
             "the topic __share_group_state exists: the cluster uses share groups "
             "(share.version), which Millrace does not implement",
             "Keep this topic, and the topics that share consumers read, on Kafka brokers."});
    }
}

}  // namespace millrace::cli
