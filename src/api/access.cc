// src/api/access.cc: one question to the authorizer, and its line in the log.
#include "api/access.h"

#include <fmt/core.h>

#include "api/access_rules.h"
#include "api/audited_host.h"
#include "api/known_rights.h"
#include "api/lookup.h"
#include "api/text_for_logs.h"
#include "millrace/base/log.h"
#include "millrace/base/text.h"
#include "millrace/wire/api_key.h"

namespace millrace::api {
namespace {

/// Auditors read it: LogChannel "authorizer", the words and their order are Kafka's.
constexpr LogChannel kAudit{"authorizer"};
/// Every topic's name is whole, and of a rule all but the longest names of groups.
constexpr size_t kAuditedNameBytesMax = 249;
constexpr size_t kAuditedRuleBytesMax = 1000;

const char* security_rule(const security::Verdict& verdict) {
    switch (verdict.rule) {
        case security::Verdict::Rule::SuperUser: return "SuperUser";
        case security::Verdict::Rule::Acl: return "MatchingAcl";
        case security::Verdict::Rule::Default: return verdict.allowed ? "DefaultAllow" : "DefaultDeny";
    }
    return "";
}

/// "DelegationToken" as Java's enum calls it: DELEGATION_TOKEN.
std::string enum_name(std::string_view name) {
    std::string text;
    for (const char c : name) {
        if (is_upper(c) && !text.empty()) text += '_';
        text += to_upper(c);
    }
    return text;
}

/// As Kafka 4.4 writes its StandardAcl, a record.
std::string rule_text(const security::Verdict& verdict) {
    std::string text = security_rule(verdict);
    if (verdict.acl == nullptr) return text;
    const security::Acl& acl = *verdict.acl;
    return text + "(acl=StandardAcl[resourceType=" + enum_name(security::resource_type_name(acl.type)) +
           ", resourceName=" + acl.name + ", patternType=" + (acl.is_prefix ? "PREFIXED" : "LITERAL") +
           ", principal=" + acl.principal + ", host=" + acl.host +
           ", operation=" + security::operation_name(acl.operation) +
           ", permissionType=" + (acl.allows ? "ALLOW" : "DENY") + "])";
}

security::Asker asker_of(const RequestContext& context) {
    return {context.connection->principal, context.connection->peer_address};
}

}  // namespace

KnownRights* known_rights(const RequestContext& context) {
    const bool is_asked_anew = log_enabled(LogLevel::Debug) || context.connection->forwarded;
    return is_asked_anew ? nullptr : context.slot.known_rights();
}

bool RequestContext::ask(security::Operation operation, security::ResourceType type,
                         std::string_view name, bool silently) const {
    KnownRights* const known = known_rights(*this);
    if (known != nullptr && known->has(access, connection, {operation, type, name})) return true;
    const security::Verdict verdict = access->decide(asker_of(*this), operation, type, name);
    if (verdict.allowed && known != nullptr) known->remember(access, connection, {operation, type, name});
    const LogLevel level = silently          ? LogLevel::Trace
                           : verdict.allowed ? LogLevel::Debug
                                             : LogLevel::Info;
    if (!log_enabled(level)) return verdict.allowed;
    const AuditedHost from = audited_host(*connection);
    const std::string line = fmt::format(
        "Principal = {} is {} operation = {} from host = {} on resource = {}:LITERAL:{} for "
        "request = {} with resourceRefCount = 1 based on rule {}{}",
        in_one_line(connection->principal), verdict.allowed ? "Allowed" : "Denied",
        security::operation_name(operation), from.host, security::resource_type_name(type),
        text_for_logs(name, kAuditedNameBytesMax), wire::api_name(api_key),
        text_for_logs(rule_text(verdict), kAuditedRuleBytesMax), from.remark);
    const bool is_refused_node = !verdict.allowed && operation == security::Operation::ClusterAction;
    if (!is_refused_node || rules == nullptr || rules->is_news(line, received)) log(level, kAudit, "{}", line);
    return verdict.allowed;
}

bool RequestContext::may_on_any(security::Operation operation, security::ResourceType type) const {
    return access == nullptr || access->allows_any(asker_of(*this), operation, type);
}

ErrorCode denied(ResourceType type) {
    switch (type) {
        case ResourceType::Topic: return ErrorCode::TopicAuthorizationFailed;
        case ResourceType::Group: return ErrorCode::GroupAuthorizationFailed;
        case ResourceType::Cluster: return ErrorCode::ClusterAuthorizationFailed;
        case ResourceType::TransactionalId: return ErrorCode::TransactionalIdAuthorizationFailed;
        case ResourceType::DelegationToken:
        case ResourceType::User: break;
    }
    return ErrorCode::DelegationTokenAuthorizationFailed;
}

int32_t operations_on(const RequestContext& context, int32_t all, ResourceType type,
                      std::string_view name) {
    constexpr int kOperationsMax = 16;
    int32_t allowed = 0;
    for (int bit = 0; bit < kOperationsMax; ++bit) {
        if (((all >> bit) & 1) == 0) continue;
        if (context.may_see(static_cast<Operation>(bit), type, name)) allowed |= 1 << bit;
    }
    return allowed;
}

std::function<bool(std::string_view)> topic_sight(const RequestContext& context) {
    return sight_of(context, ResourceType::Topic);
}

std::function<bool(std::string_view)> topic_creation_right(const RequestContext& context) {
    if (context.may_see(Operation::Create, ResourceType::Cluster, security::kClusterResource)) {
        return {};
    }
    return sight_of(context, ResourceType::Topic, Operation::Create);
}

std::function<bool(std::string_view)> sight_of(const RequestContext& context, ResourceType type,
                                               Operation operation) {
    if (context.access == nullptr) return {};
    RequestContext asker;  // without the slot, which stays on its shard
    asker.connection = context.connection;
    asker.api_key = context.api_key;
    asker.access = context.access;
    return [asker = std::move(asker), type, operation](std::string_view name) {
        return asker.may_see(operation, type, name);
    };
}

int32_t cluster_operations(const RequestContext& context) {
    if (!context.may_see(Operation::Describe, ResourceType::Cluster, security::kClusterResource)) {
        return 0;
    }
    return operations_on(context, kAllClusterOperations, ResourceType::Cluster,
                         security::kClusterResource);
}

}  // namespace millrace::api
