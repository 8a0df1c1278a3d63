// src/admin/api_table.cc: the routes of /api/v1 and their parameters.
#include "admin/api_routes.h"

namespace millrace::admin {
namespace {

constexpr ParameterKind kText = ParameterKind::Text;
constexpr ParameterKind kList = ParameterKind::List;
constexpr ParameterKind kFlag = ParameterKind::Flag;

constexpr ParameterKind kOperand = ParameterKind::Operand;

constexpr ApiParameter kClusterNames[] = {{"names", kText, "partitions named for each domain; else all"}};
constexpr ApiParameter kHeat[] = {
    {"by", kText, "size, traffic, lag or role"},
    {"order", kText, "topic, or heat: the hottest first"},
    {"find", kText, "only topics whose name has this"},
    {"columns", kText, "of the picture, at most 2000"},
};
constexpr ApiParameter kTopicFilters[] = {
    {"find", kText, "only those whose name has this"},
    {"sort", kText, "name, partitions or replication-factor; with - in front the largest first"},
    {"skip", kText, "leave out so many in front"},
    {"limit", kText, "so many at most"},
    {"excludeInternal", kFlag, "leave internal topics out"},
};
constexpr ApiParameter kGroupFilters[] = {
    {"state", kText, "only groups in these states"},
    {"type", kText, "only classic, consumer, share or streams"},
    {"find", kText, "only those whose name has this"},
    {"sort", kText, "group, type, state, lag or behind; with - in front the largest first"},
    {"skip", kText, "leave out so many in front"},
    {"limit", kText, "so many at most"},
    {"lag", kFlag, "how far they are behind, too; of up to 1,000 the furthest first"},
};
constexpr ApiParameter kMembers[] = {{"members", kFlag, "the members too"}};
constexpr ApiParameter kDefaults[] = {{"all", kFlag, "defaults too"}};
constexpr ApiParameter kQuotaFilters[] = {
    {"user", kText, "of this user"},
    {"clientId", kText, "of this client id"},
    {"ip", kText, "of this address"},
};
constexpr ApiParameter kQuotaChange[] = {
    {"limit", kOperand, "producer_byte_rate=10MB/s, and so on"},
    {"user", kText, "of this user"},
    {"clientId", kText, "of this client id"},
    {"ip", kText, "of this address"},
    {"defaultUser", kFlag, "of users without a quota of their own"},
    {"defaultClientId", kFlag, "of client ids without one"},
    {"defaultIp", kFlag, "of addresses without one"},
    {"dryRun", kFlag, "check only"},
};
constexpr ApiParameter kQuotaRemoval[] = {
    {"key", kOperand, "producer_byte_rate, and so on; else all"},
    {"user", kText, "of this user"},
    {"clientId", kText, "of this client id"},
    {"ip", kText, "of this address"},
    {"defaultUser", kFlag, "of users without a quota of their own"},
    {"defaultClientId", kFlag, "of client ids without one"},
    {"defaultIp", kFlag, "of addresses without one"},
    {"dryRun", kFlag, "check only"},
};
constexpr ApiParameter kNewRule[] = {
    {"user", kOperand, "alice, or * for everybody"},
    {"operations", kOperand, "read,write,describe,... or producer, consumer"},
    {"resource", kOperand, "topic:orders, group:spark-*, cluster"},
    {"deny", kFlag, "deny; that wins over every rule that allows"},
    {"host", kList, "only from this address or range"},
    {"literal", kFlag, "a star at the end belongs to the resource's name"},
    {"dryRun", kFlag, "show what would be added"},
};
constexpr ApiParameter kRuleRemoval[] = {
    {"user", kOperand, "of this user"},
    {"operations", kOperand, "of these operations"},
    {"resource", kOperand, "of these resources"},
    {"allow", kFlag, "only rules that allow"},
    {"deny", kFlag, "only rules that deny"},
    {"host", kList, "of this address or range"},
    {"literal", kFlag, "a star at the end belongs to the resource's name"},
    {"dryRun", kFlag, "show what would go"},
};
constexpr ApiParameter kOwnRights[] = {{"topic", kOperand, "on this topic, too"}};
constexpr ApiParameter kNewUser[] = {
    {"name", kOperand, "the user"},
    {"mechanism", kList, "SCRAM-SHA-256 or SCRAM-SHA-512; else both"},
};
constexpr ApiParameter kMechanisms[] = {{"mechanism", kList, "this one alone; else both"}};
constexpr ApiParameter kStream[] = {
    {"from", kText, "earliest, now, an offset, 0:41,1:7 (of partitions), -10 (the last ten of each), 10m (ago), a date"},
    {"to", kText, "stop before such a place"},
    {"partition", kText, "only this one"},
    {"where", kList, "only such records: key=abc, headers.trace~12, value.user.id=42"},
    {"count", kText, "stop after so many"},
    {"exit", kFlag, "stop at the present end"},
    {"committed", kFlag, "leave out what is not committed"},
};
constexpr ApiParameter kProduce[] = {
    {"partition", kText, "into this one"},
    {"compression", kText, "none, gzip, snappy, lz4 or zstd"},
    {"acks", kText, "all, 1 or 0"},
};
constexpr ApiParameter kNewTopic[] = {
    {"name", kOperand, "the topic"},
    {"partitions", kText, "how many; else the cluster's default"},
    {"replicationFactor", kText, "copies; else the cluster's default"},
    {"config", kList, "configs of its own"},
    {"ifNotExists", kFlag, "no error when it exists"},
    {"dryRun", kFlag, "check, and show where replicas would go"},
};
constexpr ApiParameter kTopicChange[] = {
    {"config", kList, "new values"},
    {"unset", kList, "keys that return to their defaults"},
    {"dryRun", kFlag, "check only"},
};
constexpr ApiParameter kMorePartitions[] = {
    {"to", kText, "partitions it shall have in all"},
    {"dryRun", kFlag, "check, and show where replicas would go"},
};
constexpr ApiParameter kHistory[] = {
    {"samples", kText, "so many of the latest; one is taken every ten seconds"},
    {"groups", kText, "so many groups, those that are furthest behind"},
    {"group", kText, "this one alone"},
};
constexpr ApiParameter kReaders[] = {{"topic", kText, "of this topic"}};
constexpr ApiParameter kLive[] = {
    {"interval", kText, "between two looks: 1s"},
    {"samples", kText, "stop after so many"},
};
constexpr ApiParameter kDryRun[] = {{"dryRun", kFlag, "only show what would be done"}};
constexpr ApiParameter kConfigChange[] = {
    {"change", kOperand, "new values"},
    {"dryRun", kFlag, "check only"},
};
constexpr ApiParameter kConfigUnset[] = {
    {"key", kOperand, "returns to its default"},
    {"dryRun", kFlag, "check only"},
};
constexpr ApiParameter kReset[] = {
    {"topic", kList, "topic, or topic:partition,partition"},
    {"allTopics", kFlag, "all that the group has committed"},
    {"toOffset", kText, "this offset"},
    {"toEarliest", kFlag, "the start of the log"},
    {"toLatest", kFlag, "the end of the log"},
    {"toCurrent", kFlag, "where it is, or the end without"},
    {"shiftBy", kText, "forward, or back by a negative number"},
    {"toDatetime", kText, "2026-11-21T09:14:02.118, UTC"},
    {"byDuration", kText, "back from now: 90m, P1DT2H"},
    {"execute", kFlag, "commit; else the plan alone is shown"},
};
constexpr ApiParameter kPlan[] = {
    {"topics", kText, "A,B; else all"},
    {"excludeInternal", kFlag, "leave internal topics alone"},
    {"soft", kList, "an axis that is preferred but not required"},
    {"awayFrom", kList, "brokers to empty"},
    {"dead", kList, "brokers that are gone"},
    {"replicationFactor", kText, "give every chosen partition so many copies"},
    {"balance", kFlag, "move more, until replicas are spread evenly"},
    {"leaders", kText, "who gets a chosen preferred leader: changed, all, keep"},
    {"diskHighWater", kText, "how full a directory may become"},
    {"maxMovesPerBroker", kText, "copies that a broker takes in one wave"},
    {"maxBytesInFlight", kText, "bytes of one wave"},
};
constexpr ApiParameter kApply[] = {
    {"throttle", kText, "bytes per second and broker"},
    {"maxMovesPerBroker", kText, "copies that a broker takes in one wave"},
    {"force", kFlag, "although partitions have changed since the plan was made"},
    {"allowFewerCopies", kFlag, "although the plan lowers a replication factor"},
    {"additional", kFlag, "run beside reassignments of others"},
    {"dryRun", kFlag, "only show what would be done"},
};
constexpr ApiParameter kForce[] = {{"force", kFlag, "although partitions have changed since the plan was made"}};
constexpr ApiParameter kCancel[] = {
    {"force", kFlag, "although fewer copies than min.insync.replicas would be in sync"},
    {"dryRun", kFlag, "only show what would be done"},
};
constexpr ApiParameter kRollback[] = {
    {"throttle", kText, "bytes per second and broker"},
    {"maxMovesPerBroker", kText, "copies that a broker takes in one wave"},
    {"force", kFlag, "although partitions have changed since the plan was made"},
    {"dryRun", kFlag, "only show what would be done"},
};
constexpr ApiParameter kRate[] = {{"rate", kOperand, "50MB/s, 50000000; 0 removes it"}};
constexpr ApiParameter kDrain[] = {
    {"dead", kFlag, "it is down and does not come back"},
    {"soft", kList, "an axis that is preferred but not required"},
    {"healOthers", kFlag, "also move other partitions that are not rack-safe"},
    {"throttle", kText, "bytes per second and broker"},
    {"maxMovesPerBroker", kText, "copies that a broker takes in one wave"},
    {"additional", kFlag, "run beside reassignments of others"},
    {"dryRun", kFlag, "only show the plan"},
};

constexpr auto kJson = ApiAnswer::Json;
constexpr auto kBegun = ApiAnswer::Begun;
constexpr auto kFields = ApiBody::Fields;

constexpr ApiRoute kRoutes[] = {
    {"GET", "/openapi.json", "", "", "this list, as OpenAPI 3.1", {}, ApiAnswer::Table},
    {"GET", "/cluster", "cluster", "", "brokers and racks, and what a loss would cost", kClusterNames},
    {"GET", "/cluster/heat", "cluster heat", "", "every replica in one picture", kHeat},
    {"GET", "/cluster/snapshot", "cluster snapshot", "", "every partition and where its replicas are"},
    {"GET", "/health", "health", "", "whether all is well"},
    {"GET", "/doctor", "doctor", "", "what is wrong, and what to do"},
    {"GET", "/quorum", "quorum status", "", "the controllers and their lag"},
    {"GET", "/quorum/elections", "acl mine", "", "who led when, as far as this node's log tells", {},
     ApiAnswer::Node},
    {"GET", "/history", "acl mine", "", "throughput and lag of the last six hours", kHistory,
     ApiAnswer::Node},
    {"GET", "/readers", "acl mine", "", "groups that read a topic, as this node last saw them", kReaders,
     ApiAnswer::Node},
    {"GET", "/live", "top --at-once", "", "throughput, lag, moves and health, look by look, as Server-Sent Events", kLive,
     ApiAnswer::Samples},
    {"GET", "/brokers", "broker list", "", "every registered broker"},
    {"GET", "/brokers/{id}", "broker describe", "{id}", "one broker and its directories"},
    {"POST", "/brokers/{id}/drain", "broker drain --yes --announce", "{id}", "move every replica away", kDrain, kBegun, kFields},
    {"POST", "/brokers/{id}/undrain", "broker undrain", "{id}", "let it take new replicas again", {}, kJson, kFields},
    {"GET", "/racks", "rack list", "", "fault and update domains"},
    {"GET", "/topics", "topic list", "", "names, partitions, replication factors", kTopicFilters},
    {"POST", "/topics", "topic create", "{name}", "create a topic", kNewTopic, kJson, kFields},
    {"GET", "/topics/{topic}", "topic describe", "{topic}", "partitions, sizes, offsets, own configs"},
    {"PATCH", "/topics/{topic}", "topic alter", "{topic}", "change its configs", kTopicChange, kJson, kFields},
    {"DELETE", "/topics/{topic}", "topic delete --yes", "{topic}", "delete it and its data", kDryRun},
    {"POST", "/topics/{topic}/partitions", "topic add-partitions", "{topic}", "give it more partitions", kMorePartitions,
     kJson, kFields},
    {"GET", "/topics/{topic}/stream", "consume --events", "{topic}", "its records as they come, as Server-Sent Events",
     kStream, ApiAnswer::Events},
    {"POST", "/topics/{topic}/records", "produce --json --within-quota", "{topic}", "write records", kProduce,
     ApiAnswer::Lines, ApiBody::Records},
    {"GET", "/groups", "group list", "", "groups, their types and states", kGroupFilters},
    {"GET", "/groups/{group}", "group describe", "{group}", "offsets, and lag in records and time", kMembers},
    {"DELETE", "/groups/{group}", "group delete --yes", "{group}", "delete a group without members", kDryRun},
    {"POST", "/groups/{group}/reset", "group reset --yes", "{group}", "move its offsets, or show how", kReset, kJson,
     kFields},
    {"GET", "/lag", "group lag", "", "how far every group is behind"},
    {"GET", "/configs/brokers/{id}", "config get", "broker {id}", "what is set on a broker", kDefaults},
    {"PATCH", "/configs/brokers/{id}", "config set", "broker {id} {change}", "change it while it runs", kConfigChange,
     kJson, kFields},
    {"DELETE", "/configs/brokers/{id}", "config unset", "broker {id} {key}", "return keys to their defaults",
     kConfigUnset},
    {"GET", "/configs/topics/{topic}", "config get", "topic {topic}", "what is set on a topic", kDefaults},
    {"PATCH", "/configs/topics/{topic}", "config set", "topic {topic} {change}", "change it", kConfigChange, kJson,
     kFields},
    {"DELETE", "/configs/topics/{topic}", "config unset", "topic {topic} {key}", "return keys to their defaults",
     kConfigUnset},
    {"GET", "/acls", "acl list", "", "who may do what"},
    {"GET", "/rights", "acl mine", "{topic?}", "what whoever asks may do, on the cluster and on a topic", kOwnRights},
    {"POST", "/acls", "acl add", "{user} {operations} {resource}", "allow or deny", kNewRule, kJson, kFields},
    {"DELETE", "/acls", "acl remove --yes", "{user?} {operations?} {resource?}", "remove rules that say just this",
     kRuleRemoval},
    {"GET", "/users", "user list", "", "users whose passwords the cluster keeps"},
    {"POST", "/users", "user add --password-file=-", "{name}", "add a user with a password", kNewUser, kJson, kFields,
     "password"},
    {"PATCH", "/users/{user}", "user set-password --password-file=-", "{user}", "give him another password", kMechanisms,
     kJson, kFields, "password"},
    {"DELETE", "/users/{user}", "user remove --yes", "{user}", "remove him and his passwords", kDryRun},
    {"GET", "/quotas", "quota list", "", "what users, client ids and addresses may use", kQuotaFilters},
    {"PATCH", "/quotas", "quota set", "{limit}", "set limits", kQuotaChange, kJson, kFields},
    {"DELETE", "/quotas", "quota remove", "{key?}", "take limits away", kQuotaRemoval},
    {"GET", "/reassignments", "reassign-partitions list", "", "plans of moves, the newest first"},
    {"POST", "/reassignments/plan", "reassign-partitions plan --out=/dev/null", "",
     "the fewest moves that make every partition rack-safe; changes nothing", kPlan, kJson, kFields},
    {"POST", "/reassignments", "reassign-partitions apply --yes --announce", "-",
     "carry out the plan in the field plan", kApply, kBegun, kFields, "plan"},
    {"GET", "/reassignments/{id}", "reassign-partitions status", "{id}", "how far a plan is"},
    {"POST", "/reassignments/{id}/pause", "reassign-partitions pause", "{id}", "stop behind the wave under way", {},
     kJson, kFields},
    {"POST", "/reassignments/{id}/resume", "reassign-partitions resume --announce", "{id}", "go on with it", kForce,
     kBegun, kFields},
    {"POST", "/reassignments/{id}/cancel", "reassign-partitions cancel", "{id}", "take moves under way back", kCancel,
     kJson, kFields},
    {"POST", "/reassignments/{id}/rollback", "reassign-partitions rollback --yes --announce", "{id}",
     "put everything back to where it was", kRollback, kBegun, kFields},
    {"POST", "/reassignments/{id}/throttle", "reassign-partitions throttle", "{rate} {id}", "another rate", kRate,
     kJson, kFields},
};

}  // namespace

std::span<const ApiRoute> api_routes() { return kRoutes; }

}  // namespace millrace::admin
