// src/admin/api_table.cc: the routes of /api/v1 and their parameters.
#include "admin/api_routes.h"

namespace millrace::admin {
namespace {

constexpr ParameterKind kText = ParameterKind::Text;
constexpr ParameterKind kList = ParameterKind::List;
constexpr ParameterKind kFlag = ParameterKind::Flag;

constexpr ParameterKind kOperand = ParameterKind::Operand;

constexpr ApiParameter kClusterNames[] = {
    {"names", kText, "Maximum number of partitions listed for each domain (default: all)"},
};
constexpr ApiParameter kHeat[] = {
    {"by", kText, "Value to display: size, traffic, lag or role"},
    {"order", kText, "Column order: topic, or heat for the highest values first"},
    {"find", kText, "Only topics whose name contains this text"},
    {"columns", kText, "Number of columns, at most 2000"},
};
constexpr ApiParameter kTopicFilters[] = {
    {"find", kText, "Only topics whose name contains this text"},
    {"sort", kText, "Sort by name, partitions, replication-factor or size; prefix with - for descending order"},
    {"skip", kText, "Number of results to skip"},
    {"limit", kText, "Maximum number of results"},
    {"excludeInternal", kFlag, "Exclude internal topics"},
    {"sizes", kFlag, "Include each topic's size, without replication"},
};
constexpr ApiParameter kGroupFilters[] = {
    {"state", kText, "Only groups in these states"},
    {"type", kText, "Only groups of this type: classic, consumer, share or streams"},
    {"find", kText, "Only groups whose name contains this text"},
    {"sort", kText, "Sort by group, type, state, lag or behind; prefix with - for descending order"},
    {"skip", kText, "Number of results to skip"},
    {"limit", kText, "Maximum number of results"},
    {"lag", kFlag, "Include consumer lag; up to 1,000 groups are sorted by lag, highest first"},
};
constexpr ApiParameter kMembers[] = {{"members", kFlag, "Include the members"}};
constexpr ApiParameter kDefaults[] = {{"all", kFlag, "Include default values"}};
constexpr ApiParameter kQuotaFilters[] = {
    {"user", kText, "User that the quota applies to"},
    {"clientId", kText, "Client id that the quota applies to"},
    {"ip", kText, "IP address that the quota applies to"},
};
constexpr ApiParameter kQuotaChange[] = {
    {"limit", kOperand, "Quota to set, such as producer_byte_rate=10MB/s"},
    {"user", kText, "User that the quota applies to"},
    {"clientId", kText, "Client id that the quota applies to"},
    {"ip", kText, "IP address that the quota applies to"},
    {"defaultUser", kFlag, "Select the default quota for users"},
    {"defaultClientId", kFlag, "Select the default quota for client ids"},
    {"defaultIp", kFlag, "Select the default quota for IP addresses"},
    {"dryRun", kFlag, "Validate the change without applying it"},
};
constexpr ApiParameter kQuotaRemoval[] = {
    {"key", kOperand, "Quota to remove, such as producer_byte_rate (default: all)"},
    {"user", kText, "User that the quota applies to"},
    {"clientId", kText, "Client id that the quota applies to"},
    {"ip", kText, "IP address that the quota applies to"},
    {"defaultUser", kFlag, "Select the default quota for users"},
    {"defaultClientId", kFlag, "Select the default quota for client ids"},
    {"defaultIp", kFlag, "Select the default quota for IP addresses"},
    {"dryRun", kFlag, "Validate the change without applying it"},
};
constexpr ApiParameter kNewRule[] = {
    {"user", kOperand, "Principal, such as alice, or * for all users"},
    {"operations", kOperand, "Operations, such as read,write,describe, or the role producer or consumer"},
    {"resource", kOperand, "Resource, such as topic:orders, group:spark-* or cluster"},
    {"deny", kFlag, "Add a DENY ACL, which overrides ALLOW ACLs"},
    {"host", kList, "IP address or range that the ACL applies to"},
    {"literal", kFlag, "Treat a trailing * as part of the resource name, not as a prefix pattern"},
    {"dryRun", kFlag, "Show the ACLs without adding them"},
};
constexpr ApiParameter kRuleRemoval[] = {
    {"user", kOperand, "Only ACLs of this principal"},
    {"operations", kOperand, "Only ACLs for these operations"},
    {"resource", kOperand, "Only ACLs on these resources"},
    {"allow", kFlag, "Only ALLOW ACLs"},
    {"deny", kFlag, "Only DENY ACLs"},
    {"host", kList, "Only ACLs for this IP address or range"},
    {"literal", kFlag, "Treat a trailing * as part of the resource name, not as a prefix pattern"},
    {"dryRun", kFlag, "Show the ACLs without removing them"},
};
constexpr ApiParameter kOwnRights[] = {
    {"topic", kOperand, "Also report the permissions on this topic"},
    {"group", kList, "Also report the permissions on this consumer group"},
};
constexpr ApiParameter kNewUser[] = {
    {"name", kOperand, "User name"},
    {"mechanism", kList, "SCRAM-SHA-256 or SCRAM-SHA-512 (default: both)"},
};
constexpr ApiParameter kMechanisms[] = {{"mechanism", kList, "SCRAM-SHA-256 or SCRAM-SHA-512 (default: both)"}};
constexpr ApiParameter kStream[] = {
    {"from", kText,
     "Start position: earliest, now, an offset, 0:41,1:7 (partition:offset), -10 (the last ten records of each "
     "partition), 10m (ten minutes ago) or a date in UTC"},
    {"to", kText, "Stop before this position"},
    {"partition", kText, "Read only this partition"},
    {"where", kList, "Record filter, such as key=abc, headers.trace~12 or value.user.id=42"},
    {"contains", kText, "Only records with this text in the key, value or headers"},
    {"count", kText, "Stop after this many records"},
    {"exit", kFlag, "Stop at the current end of the log"},
    {"committed", kFlag, "Read only committed records (isolation.level=read_committed)"},
    {"skipOffline", kFlag, "Report unavailable partitions in missing events and continue with the others"},
    {"decode", kText, "Decode records that name a schema of the registry: auto (default), always or never"},
};
constexpr ApiParameter kRecordSearch[] = {
    {"where", kList, "Record filter, such as key=abc, headers.trace~12 or value.user.id=42"},
    {"contains", kText, "Only records with this text in the key, value or headers"},
    {"from", kText, "Start of the range: earliest (default), an offset, 10m (ten minutes ago) or a date in UTC"},
    {"to", kText, "End of the range, exclusive (default: latest)"},
    {"order", kText, "Records to return first: newest (default) or oldest"},
    {"partition", kText, "Search only this partition"},
    {"limit", kText, "Maximum number of records on the page, at most 10000 (default: 100)"},
    {"committed", kFlag, "Read only committed records (isolation.level=read_committed)"},
    {"decode", kText, "Decode records that name a schema of the registry: auto (default), always or never"},
};
constexpr ApiParameter kResend[] = {
    {"partition", kText, "Partition of the record"},
    {"offset", kText, "Offset of the record"},
    {"toTopic", kText, "Existing topic to produce to (default: the same topic)"},
    {"toPartition", kText, "Partition to produce to (default: the same partition; in another topic, by key)"},
    {"compression", kText, "Compression type: none, gzip, snappy, lz4 or zstd"},
};
constexpr ApiParameter kTrim[] = {
    {"before", kText, "First offset to keep, or latest to delete all records"},
    {"partition", kText, "Delete records only in this partition"},
    {"dryRun", kFlag, "Show what would change, without changing it"},
};
constexpr ApiParameter kProduce[] = {
    {"partition", kText, "Partition to write to"},
    {"compression", kText, "Compression type: none, gzip, snappy, lz4 or zstd"},
    {"acks", kText, "Required acknowledgements: all, 1 or 0"},
    {"schema", kText, "Encode each value from JSON by the latest schema of this subject: SUBJECT[:MESSAGE]"},
    {"keySchema", kText, "The same for each key"},
};
constexpr ApiParameter kSchemaVersion[] = {{"version", kText, "Version of the subject (default: latest)"}};
constexpr ApiParameter kNewSchema[] = {
    {"type", kText, "Type of the schema: avro, protobuf or json"},
    {"reference", kList, "A registered schema that this one uses, as NAME=SUBJECT:VERSION"},
};
constexpr ApiParameter kNewTopic[] = {
    {"name", kOperand, "Topic name"},
    {"partitions", kText, "Number of partitions (default: num.partitions)"},
    {"replicationFactor", kText, "Replication factor (default: default.replication.factor)"},
    {"config", kList, "Topic configs to set, as KEY=VALUE"},
    {"ifNotExists", kFlag, "Succeed if the topic already exists"},
    {"dryRun", kFlag, "Validate the request and show the replica assignment"},
};
constexpr ApiParameter kTopicChange[] = {
    {"config", kList, "Topic configs to set, as KEY=VALUE"},
    {"unset", kList, "Config keys to reset to their defaults"},
    {"dryRun", kFlag, "Validate the change without applying it"},
};
constexpr ApiParameter kMorePartitions[] = {
    {"to", kText, "New total number of partitions"},
    {"dryRun", kFlag, "Validate the request and show the replica assignment"},
};
constexpr ApiParameter kHistory[] = {
    {"samples", kText, "Number of most recent samples; the node takes one every ten seconds"},
    {"groups", kText, "Number of consumer groups, highest lag first"},
    {"group", kText, "Only this consumer group"},
};
constexpr ApiParameter kReaders[] = {{"topic", kText, "Topic name"}};
constexpr ApiParameter kLive[] = {
    {"interval", kText, "Time between samples, such as 1s"},
    {"samples", kText, "Stop after this many samples"},
};
constexpr ApiParameter kDryRun[] = {{"dryRun", kFlag, "Show what would change, without changing it"}};
constexpr ApiParameter kConfigChange[] = {
    {"change", kOperand, "Configs to set, as KEY=VALUE"},
    {"dryRun", kFlag, "Validate the change without applying it"},
};
constexpr ApiParameter kConfigUnset[] = {
    {"key", kOperand, "Config key to reset to its default"},
    {"dryRun", kFlag, "Validate the change without applying it"},
};
constexpr ApiParameter kReset[] = {
    {"topic", kList, "Topic to reset: TOPIC or TOPIC:PARTITION,PARTITION"},
    {"allTopics", kFlag, "Reset all topics for which the group has committed offsets"},
    {"toOffset", kText, "Reset to this offset"},
    {"toEarliest", kFlag, "Reset to the earliest offset"},
    {"toLatest", kFlag, "Reset to the latest offset"},
    {"toCurrent", kFlag, "Reset to the committed offset, or to the latest offset if there is none"},
    {"shiftBy", kText, "Add this number to each offset; it may be negative"},
    {"toDatetime", kText, "Reset to this time in UTC, such as 2026-11-21T09:14:02.118"},
    {"byDuration", kText, "Reset to this long ago, such as 90m or P1DT2H"},
    {"share", kFlag, "If the group does not exist, create it as a share group"},
    {"execute", kFlag, "Commit the new offsets; otherwise they are only shown"},
};
constexpr ApiParameter kPlan[] = {
    {"topics", kText, "Comma-separated topic names (default: all)"},
    {"excludeInternal", kFlag, "Exclude internal topics"},
    {"soft", kList, "Rack axis on which separating replicas is preferred but not required"},
    {"awayFrom", kList, "Brokers to move all replicas off"},
    {"dead", kList, "Brokers that are permanently down"},
    {"replicationFactor", kText, "New replication factor of the selected partitions"},
    {"balance", kFlag, "Also even out replicas, topics and bytes across brokers"},
    {"leaders", kText, "Partitions for which to choose a preferred leader: changed, all, or keep for none"},
    {"diskHighWater", kText, "Maximum disk usage of a log directory, such as 0.90"},
    {"maxMovesPerBroker", kText, "Maximum number of new replicas per broker in one wave"},
    {"maxBytesInFlight", kText, "Maximum bytes to copy in one wave"},
};
constexpr ApiParameter kApply[] = {
    {"throttle", kText, "Replication throttle in bytes per second per broker"},
    {"maxMovesPerBroker", kText, "Maximum number of new replicas per broker in one wave"},
    {"force", kFlag, "Proceed even if partitions have changed since the plan was made"},
    {"allowFewerCopies", kFlag, "Allow the plan to lower a replication factor"},
    {"additional", kFlag, "Run even if other reassignments are in progress"},
    {"dryRun", kFlag, "Show what would change, without changing it"},
};
constexpr ApiParameter kForce[] = {{"force", kFlag, "Proceed even if partitions have changed since the plan was made"}};
constexpr ApiParameter kCancel[] = {
    {"force", kFlag, "Cancel even if an ISR would fall below min.insync.replicas"},
    {"dryRun", kFlag, "Show what would change, without changing it"},
};
constexpr ApiParameter kRollback[] = {
    {"throttle", kText, "Replication throttle in bytes per second per broker"},
    {"maxMovesPerBroker", kText, "Maximum number of new replicas per broker in one wave"},
    {"force", kFlag, "Proceed even if partitions have changed since the plan was made"},
    {"additional", kFlag, "Run even if other reassignments are in progress"},
    {"dryRun", kFlag, "Show what would change, without changing it"},
};
constexpr ApiParameter kRate[] = {
    {"rate", kOperand, "New throttle, such as 50MB/s or 50000000; 0 removes the throttle"},
};
constexpr ApiParameter kDrain[] = {
    {"dead", kFlag, "The broker is permanently down"},
    {"soft", kList, "Rack axis on which separating replicas is preferred but not required"},
    {"diskHighWater", kText, "Maximum disk usage of a log directory, such as 0.90"},
    {"healOthers", kFlag, "Also reassign other partitions that are not rack-safe"},
    {"throttle", kText, "Replication throttle in bytes per second per broker"},
    {"maxMovesPerBroker", kText, "Maximum number of new replicas per broker in one wave"},
    {"additional", kFlag, "Run even if other reassignments are in progress"},
    {"dryRun", kFlag, "Show the plan without running it"},
};
constexpr ApiParameter kBalancerResume[] = {
    {"forget", kFlag, "Also end the holds: the balancer may then reverse or repeat what users did"},
};
constexpr ApiParameter kMaintenanceBegin[] = {
    {"target", kOperand, "Broker ids, or domains such as UD1"},
    {"force", kFlag, "Skip the safety checks"},
    {"dryRun", kFlag, "Only check that it is safe"},
};
constexpr ApiParameter kMaintenanceEnd[] = {
    {"target", kOperand, "Broker ids, or domains such as UD1"},
    {"force", kFlag, "End it even for a broker that is down"},
};

constexpr auto kJson = ApiAnswer::Json;
constexpr auto kBegun = ApiAnswer::Begun;
constexpr auto kFields = ApiBody::Fields;

constexpr ApiRoute kRoutes[] = {
    {"GET", "/openapi.json", "", "", "Get this OpenAPI 3.1 document", {}, ApiAnswer::Table},
    {"GET", "/cluster", "cluster", "", "Describe brokers, racks and the effect of losing each domain", kClusterNames},
    {"GET", "/cluster/heat", "cluster heat", "", "Get a heat map of replicas by broker and partition", kHeat},
    {"GET", "/cluster/snapshot", "cluster snapshot", "", "Get the replica assignment of every partition"},
    {"GET", "/health", "health", "", "Get the cluster's health"},
    {"GET", "/doctor", "doctor", "", "Diagnose problems and suggest fixes"},
    {"GET", "/quorum", "quorum status", "", "Describe the controller quorum and its replication lag"},
    {"GET", "/quorum/elections", "acl mine", "", "List the controller elections in this node's metadata log", {},
     ApiAnswer::Node},
    {"GET", "/history", "acl mine", "", "Get throughput and consumer lag for the last six hours", kHistory,
     ApiAnswer::Node},
    {"GET", "/readers", "acl mine", "", "List the consumer groups of a topic, from this node's last sample", kReaders,
     ApiAnswer::Node},
    {"GET", "/live", "top --at-once", "", "Stream throughput, lag, reassignments and health as Server-Sent Events",
     kLive, ApiAnswer::Samples},
    {"GET", "/brokers", "broker list", "", "List the registered brokers"},
    {"GET", "/brokers/{id}", "broker describe", "{id}", "Describe a broker and its log directories"},
    {"POST", "/brokers/{id}/drain", "broker drain --yes --announce --detach", "{id}",
     "Move all replicas off a broker", kDrain, kBegun, kFields},
    {"POST", "/brokers/{id}/undrain", "broker undrain", "{id}", "Allow new replicas on a drained broker", {}, kJson,
     kFields},
    {"GET", "/racks", "rack list", "", "List fault domains and update domains"},
    {"GET", "/topics", "topic list", "", "List topics with partition count and replication factor", kTopicFilters},
    {"POST", "/topics", "topic create", "{name}", "Create a topic", kNewTopic, kJson, kFields},
    {"GET", "/topics/{topic}", "topic describe", "{topic}",
     "Describe a topic's partitions, sizes, offsets and config overrides"},
    {"PATCH", "/topics/{topic}", "topic alter", "{topic}", "Change a topic's configs", kTopicChange, kJson, kFields},
    {"DELETE", "/topics/{topic}", "topic delete --yes", "{topic}", "Delete a topic and its records", kDryRun},
    {"POST", "/topics/{topic}/partitions", "topic add-partitions", "{topic}", "Add partitions to a topic",
     kMorePartitions, kJson, kFields},
    {"GET", "/topics/{topic}/stream", "consume --events", "{topic}", "Stream a topic's records as Server-Sent Events",
     kStream, ApiAnswer::Events},
    {"POST", "/topics/{topic}/records", "produce --json --within-quota", "{topic}", "Produce records", kProduce,
     ApiAnswer::Lines, ApiBody::Records},
    {"POST", "/topics/{topic}/search", "topic search --scan-time=1s --cursor=-", "{topic}",
     "Get a page of matching records and the cursor for the next page; changes nothing", kRecordSearch, kJson, kFields,
     "cursor"},
    {"POST", "/topics/{topic}/resend", "topic resend", "{topic}", "Produce a record's key, value and headers again",
     kResend, kJson, kFields},
    {"POST", "/topics/{topic}/trim", "topic trim --yes", "{topic}", "Delete the records before an offset", kTrim, kJson,
     kFields},
    {"GET", "/groups", "group list", "", "List groups with their type and state", kGroupFilters},
    {"GET", "/groups/{group}", "group describe", "{group}",
     "Describe a group's offsets and lag, and its deliveries or tasks", kMembers},
    {"DELETE", "/groups/{group}", "group delete --yes", "{group}", "Delete a group that has no members", kDryRun},
    {"POST", "/groups/{group}/reset", "group reset --no-prompt", "{group}",
     "Reset a group's offsets, or preview the reset", kReset, kJson, kFields},
    {"GET", "/lag", "group lag", "", "Get the lag of every group"},
    {"GET", "/configs/brokers/{id}", "config get", "broker {id}", "Get a broker's configs", kDefaults},
    {"PATCH", "/configs/brokers/{id}", "config set", "broker {id} {change}", "Set dynamic broker configs",
     kConfigChange, kJson, kFields},
    {"DELETE", "/configs/brokers/{id}", "config unset", "broker {id} {key}",
     "Reset dynamic broker configs to their defaults", kConfigUnset},
    {"GET", "/configs/topics/{topic}", "config get", "topic {topic}", "Get a topic's configs", kDefaults},
    {"PATCH", "/configs/topics/{topic}", "config set", "topic {topic} {change}", "Set topic configs", kConfigChange,
     kJson, kFields},
    {"DELETE", "/configs/topics/{topic}", "config unset", "topic {topic} {key}",
     "Reset topic configs to their defaults", kConfigUnset},
    {"GET", "/configs/groups/{group}", "config get", "group {group}", "Get a group's configs", kDefaults},
    {"PATCH", "/configs/groups/{group}", "config set", "group {group} {change}", "Set group configs", kConfigChange,
     kJson, kFields},
    {"DELETE", "/configs/groups/{group}", "config unset", "group {group} {key}",
     "Reset group configs to their defaults", kConfigUnset},
    {"GET", "/acls", "acl list", "", "List ACLs"},
    {"GET", "/rights", "acl mine", "{topic?}", "Get the current user's permissions on the cluster, a topic or a group",
     kOwnRights},
    {"POST", "/acls", "acl add", "{user} {operations} {resource}", "Add ACLs", kNewRule, kJson, kFields},
    {"DELETE", "/acls", "acl remove --yes", "{user?} {operations?} {resource?}", "Remove the ACLs that match exactly",
     kRuleRemoval},
    {"GET", "/users", "user list", "", "List SCRAM users"},
    {"POST", "/users", "user add --password-file=-", "{name}", "Create a SCRAM user", kNewUser, kJson, kFields,
     "password"},
    {"PATCH", "/users/{user}", "user set-password --password-file=-", "{user}", "Change a SCRAM user's password",
     kMechanisms, kJson, kFields, "password"},
    {"DELETE", "/users/{user}", "user remove --yes", "{user}", "Delete a user's SCRAM credentials", kDryRun},
    {"GET", "/quotas", "quota list", "", "List client quotas", kQuotaFilters},
    {"PATCH", "/quotas", "quota set", "{limit}", "Set client quotas", kQuotaChange, kJson, kFields},
    {"DELETE", "/quotas", "quota remove", "{key?}", "Remove client quotas", kQuotaRemoval},
    {"GET", "/reassignments", "reassign-partitions list", "", "List reassignment plans, newest first"},
    {"POST", "/reassignments/plan", "reassign-partitions plan --out=/dev/null", "",
     "Plan the fewest replica moves that make every partition rack-safe; changes nothing", kPlan, kJson, kFields},
    {"POST", "/reassignments", "reassign-partitions apply --yes --announce --detach", "-",
     "Start the reassignment given in the plan field", kApply, kBegun, kFields, "plan"},
    {"GET", "/reassignments/{id}", "reassign-partitions status", "{id}", "Get the progress of a reassignment"},
    {"POST", "/reassignments/{id}/pause", "reassign-partitions pause", "{id}",
     "Pause a reassignment after the current wave", {}, kJson, kFields},
    {"POST", "/reassignments/{id}/resume", "reassign-partitions resume --announce --detach", "{id}",
     "Resume a reassignment", kForce, kBegun, kFields},
    {"POST", "/reassignments/{id}/cancel", "reassign-partitions cancel", "{id}",
     "Cancel a reassignment and revert its moves in progress", kCancel, kJson, kFields},
    {"POST", "/reassignments/{id}/rollback", "reassign-partitions rollback --yes --announce --detach", "{id}",
     "Restore the replica assignment from before a reassignment", kRollback, kBegun, kFields},
    {"POST", "/reassignments/{id}/throttle", "reassign-partitions throttle", "{rate} {id}",
     "Change the throttle of a reassignment", kRate, kJson, kFields},
    {"GET", "/tables", "table status", "", "List the data lake tables with their rows, lag and rejected records"},
    {"GET", "/tables/{topic}", "table status", "{topic}", "Get the status of a topic's table"},
    {"GET", "/schemas", "schema list", "", "List the subjects with their latest version"},
    {"GET", "/schemas/{subject}", "schema show", "{subject}", "Get a schema of a subject", kSchemaVersion},
    {"GET", "/schemas/{subject}/versions", "schema list", "{subject}", "List the versions of a subject"},
    {"POST", "/schemas/{subject}/versions", "schema register", "{subject} -",
     "Register the text in the schema field, if it is compatible", kNewSchema, kJson, kFields, "schema"},
    {"POST", "/schemas/{subject}/check", "schema check", "{subject} -",
     "Check whether the text in the schema field is compatible; changes nothing", kNewSchema, kJson, kFields, "schema"},
    {"GET", "/mirrors", "mirror list", "", "List the mirrors with their sources and the states of their topics"},
    {"GET", "/mirrors/{name}", "mirror status", "{name}", "Get the lag and the state of a mirror's topics"},
    {"POST", "/mirrors/{name}/pause", "mirror pause", "{name}", "Pause the topics of a mirror", {}, kJson, kFields},
    {"POST", "/mirrors/{name}/resume", "mirror resume", "{name}", "Resume the topics of a mirror", {}, kJson, kFields},
    {"POST", "/mirrors/{name}/verify", "mirror verify", "{name}", "Compare the ends and samples of a mirror with its source",
     {}, kJson, kFields},
    {"GET", "/tiers", "tier status", "", "List the tiered topics with their local and remote bytes"},
    {"GET", "/tiers/{topic}", "tier status", "{topic}", "Get the offsets, bytes and upload lag of a tiered topic"},
    {"GET", "/balancer", "balancer status", "", "Get what the balancer does or waits for"},
    {"POST", "/balancer/pause", "balancer pause", "", "Pause the balancer and cancel its plan", {}, kJson, kFields},
    {"POST", "/balancer/resume", "balancer resume", "", "Resume the balancer", kBalancerResume, kJson, kFields},
    {"GET", "/maintenance", "maintenance status", "", "List the brokers that are in maintenance or returning from it"},
    {"POST", "/maintenance/begin", "maintenance begin", "{target}",
     "Check that brokers can be stopped, move their leaders away and hold the balancer", kMaintenanceBegin, kJson,
     kFields},
    {"POST", "/maintenance/end", "maintenance end --wait=0", "{target}",
     "End the maintenance of brokers; their leaders return when they are in sync", kMaintenanceEnd, kJson, kFields},
};

}  // namespace

std::span<const ApiRoute> api_routes() { return kRoutes; }

}  // namespace millrace::admin
