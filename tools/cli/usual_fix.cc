// tools/cli/usual_fix.cc: what to do about a failure that does not say so itself.
#include <fmt/core.h>

#include <iostream>
#include <string_view>
#include <vector>

#include "cli/client/login.h"
#include "cli/did_you_mean.h"
#include "cli/report.h"
#include "cli/security/missing_acl.h"
#include "cli/text/output.h"
#include "millrace/base/error_code.h"

namespace millrace::cli {
namespace {

constexpr const char* kReference = "Look up the keys and their valid values: millrace config reference";

struct Row {
    ErrorCode code;
    const char* fix;
};
constexpr Row kRows[] = {
    {ErrorCode::InvalidTopicException,
     "Use a topic name of 1 to 249 letters, digits, dots, underscores and dashes."},
    {ErrorCode::InvalidReplicationFactor,
     "Lower the replication factor. Full and drained brokers accept no new replicas. List the brokers: "
     "millrace cluster"},
    {ErrorCode::InvalidPartitions,
     "Specify at least one partition. When adding partitions, specify more than the current count."},
    {ErrorCode::InvalidReplicaAssignment, "Assign replicas to running brokers. List them: millrace cluster"},
    {ErrorCode::InvalidConfig, kReference},
    {ErrorCode::PolicyViolation,
     "Split the request. One request can write 10,000 metadata records, which is about 10,000 partitions."},
    {ErrorCode::RequestTimedOut, "Try again, or increase --timeout."},
    {ErrorCode::NotController, "Try again. A controller election is in progress."},
    {ErrorCode::CoordinatorNotAvailable, "Try again. The coordinator is not available yet."},
    {ErrorCode::CoordinatorLoadInProgress, "Try again. The coordinator is loading its state."},
    {ErrorCode::NotCoordinator, "Try again. The coordinator moved to another broker."},
    {ErrorCode::NotLeaderOrFollower, "Try again. The partition leader changed."},
    {ErrorCode::LeaderNotAvailable, "Start the brokers that host the partition's replicas. Find them: millrace health"},
    {ErrorCode::NotEnoughReplicas,
     "Start the brokers that are down. Find them: millrace health"},
    {ErrorCode::GroupMaxSizeReached,
     "Stop a group member, or raise the broker setting group.max.size (group.consumer.max.size for the "
     "consumer protocol)."},
    {ErrorCode::FencedInstanceId, "Use a different --instance. Another group member now uses this instance id."},
    {ErrorCode::UnreleasedInstanceId,
     "Stop the group member that uses this instance id, or wait for its session to time out."},
    {ErrorCode::InvalidGroupId, "Specify a group id that is not empty."},
    {ErrorCode::OffsetOutOfRange, "Look up the valid offsets: millrace topic describe TOPIC"},
    {ErrorCode::SecurityDisabled,
     "Set authorizer.class.name and super.users in the config file of every node, then restart the nodes."},
    {ErrorCode::DelegationTokenAuthDisabled,
     "Set delegation.token.secret.key to the same value on every node, then restart the nodes."},
    {ErrorCode::DelegationTokenRequestNotAllowed,
     "Authenticate with SASL or a client certificate (--command-config), and not with a delegation token."},
    {ErrorCode::DelegationTokenOwnerMismatch, "Authenticate as the token's owner or as one of its renewers."},
    {ErrorCode::DelegationTokenAuthorizationFailed,
     "Grant CREATE_TOKENS on the token's owner: millrace acl add USER create-tokens user:OWNER"},
    {ErrorCode::DelegationTokenExpired, "Create a new token: millrace token create"},
    {ErrorCode::InvalidRecord, "Correct the record, or the topic config that rejects it."},
    {ErrorCode::MessageTooLarge, "Send smaller records, or raise the topic's max.message.bytes."},
};

/// For the refusal of a config's value: the one that was meant, where the text lists those there
/// are. Empty for another refusal.
std::string fix_of_value(const std::string& refusal) {
    constexpr std::string_view kValue = "Invalid value ";
    const size_t value = refusal.find(kValue);
    const size_t key = refusal.find(" for configuration ");
    if (value == std::string::npos || key == std::string::npos || key < value) return "";
    if (refusal.find("Not a number", key) != std::string::npos)
        return "Write an integer, or a number with a unit: 7d, 12h, 64MiB.";
    std::vector<std::string> known;
    if (refusal.find("either true or false", key) != std::string::npos) known = {"true", "false"};
    if (const size_t list = refusal.find("must be one of", key); list != std::string::npos) {
        for (const std::string& word : split(refusal.substr(refusal.find(':', list) + 1), ','))
            known.push_back(word.starts_with(' ') ? word.substr(1) : word);
    }
    const size_t start = value + kValue.size();
    const size_t name = refusal.find(' ', key + sizeof " for") + 1;
    const std::string named = refusal.substr(name, refusal.find_first_of(": ", name) - name);
    return did_you_mean(refusal.substr(start, key - start), known,
                        "Look up the valid values: millrace config reference " + named);
}

/// Refusals whose error code says less than their text.
struct TextRow {
    const char* text;
    const char* fix;
};
constexpr TextRow kTextRows[] = {
    // Legal, but a metric's name could not tell it from its neighbour's.
    {"collides", "Choose a name that differs from existing topics in more than dots and underscores."},
    {"Cannot update these configs dynamically",
     "Set the key in the config file of every node, then restart the nodes one at a time."},
    {"at default cluster level", "Set the key for one broker: millrace config set broker ID key=value"},
    {"All brokers are currently fenced",
     "Start a broker, free disk space on one, or undrain one. Find the cause: millrace doctor"},
    {"CIDR-based ACL host", "When every node supports Kafka 4.4 metadata, run: millrace feature upgrade"},
    {"only per-listener", "Prefix the key with listener.name.NAME., where NAME is the listener name in lower case."},
    {"it is mounted from", "Produce to the topic in the cluster that owns it."},
    {"read-only: the mirror", "Change the topic in the mirror's source. To change it here, promote the mirror. "
                              "List the mirrors: millrace mirror list"},
    {"cannot accept message without key",
     "Give every record a key, because the topic is compacted: millrace produce -k SEPARATOR"},
};

}  // namespace

void print_missing_acl(int16_t error_code) {
    const std::string grant = missing_acl_fix(error_code, "", client_principal(), recent_denials());
    if (!grant.empty()) std::cerr << grant << '\n';
}

std::string usual_fix(const Failure& failure, const std::string& command) {
    if (failure.kafka_error != 0) {
        const auto code = error_code_from(failure.kafka_error);
        std::string grant = missing_acl_fix(failure.kafka_error, command, client_principal(), recent_denials());
        if (!grant.empty()) return grant;
        if (std::string fix = fix_of_value(failure.kafka_message); !fix.empty()) return fix;
        for (const TextRow& row : kTextRows) {
            if (failure.kafka_message.find(row.text) != std::string::npos) return row.fix;
        }
        for (const Row& row : kRows) {
            if (code == row.code) return row.fix;
        }
    }
    switch (failure.exit_code) {
        case kUsage: return "See " + command + " --help";
        case kNoConnection: return "Use -b to try another broker, or check the cluster: millrace health";
        case kDenied: return "Use --command-config to authenticate as a principal that has the required ACL.";
        case kNotFound: return "Check the name with the matching list command.";
        case kConflict: return "Check the current state of the resource, or choose another name.";
        case kInterrupted: return "Run the command again. Completed changes were not rolled back.";
        default: return "Read the broker's log for details, and check the cluster: millrace health";
    }
}

}  // namespace millrace::cli
