// src/mirroring/acls.cc: which of the source's ACL bindings the target gets, and loses again.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/mirroring/refresh.h"
#include "millrace/security/authorizer.h"

namespace millrace::mirroring {
namespace {

constexpr int8_t kAclTopic = 2;
constexpr int8_t kAclGroup = 3;
constexpr int8_t kAclTransactionalId = 5;
constexpr int8_t kAclPrefixed = 4;
constexpr int8_t kAclDeny = 2;

bool is_wildcard(const metadata::AclImage& acl) {
    return acl.pattern_type != kAclPrefixed && acl.resource_name == "*";
}

bool applies_to_any(const metadata::AclImage& acl, const std::set<std::string>& names) {
    if (is_wildcard(acl)) return !names.empty();
    if (acl.pattern_type != kAclPrefixed) return names.contains(acl.resource_name);
    const auto first = names.lower_bound(acl.resource_name);
    return first != names.end() && first->starts_with(acl.resource_name);
}

bool is_selected_acl(const metadata::AclImage& acl, const Settings& settings,
                     const std::set<std::string>& topics, const std::set<std::string>& groups) {
    if (acl.resource_type == kAclTopic) return applies_to_any(acl, topics);
    if (acl.resource_type != kAclGroup) return acl.resource_type == kAclTransactionalId;
    // A prefix that denies may apply to a selected group that does not exist yet.
    return is_wildcard(acl) || settings.copies_group(acl.resource_name) ||
           applies_to_any(acl, groups) ||
           (acl.pattern_type == kAclPrefixed && acl.permission == kAclDeny);
}

}  // namespace

std::optional<metadata::MirrorStep> acl_step(const metadata::Image& image,
                                             const metadata::MirrorLink& link,
                                             const Settings& settings,
                                             const std::vector<metadata::AclImage>& source,
                                             const std::set<std::string>& topics,
                                             const std::set<std::string>& groups) {
    constexpr size_t kEachMax = metadata::kMirrorChangeRecordsMax / 2;
    std::set<std::string> stopped;
    for (const auto& [topic, mirror] : metadata::topics_of_mirror(image, link.name)) {
        if (mirror.is_writable()) stopped.insert(topic->name);
    }
    std::set<metadata::AclImage> present;
    std::set<std::string> moved;  // principals
    for (const auto& [id, acl] : image.acls) {
        present.insert(*acl);
        if (acl->resource_type == kAclTopic && applies_to_any(*acl, stopped))
            moved.insert(acl->principal);
    }
    metadata::MirrorStep step{metadata::MirrorStep::Kind::ChangeAcls};
    for (const metadata::AclImage& acl : source) {
        if (!is_selected_acl(acl, settings, topics, groups)) continue;
        if (present.insert(acl).second) step.acls.push_back(acl);
    }
    std::ranges::stable_partition(step.acls,
                                  [](const auto& acl) { return acl.permission == kAclDeny; });
    step.acls.resize(std::min(step.acls.size(), kEachMax));

    const std::set<metadata::AclImage> listed(source.begin(), source.end());
    std::vector<std::string> denials;
    for (const Uuid& id : link.acls) {
        const metadata::AclPtr* own = image.acls.find(id);
        if (own == nullptr || listed.contains(**own)) continue;
        const bool is_in_use = (*own)->resource_type == kAclTopic
                                   ? applies_to_any(**own, stopped)
                                   : moved.contains((*own)->principal);
        if (is_in_use) continue;
        ((*own)->permission == kAclDeny ? denials : step.names).push_back(id.to_string());
    }
    step.names.insert(step.names.end(), denials.begin(), denials.end());
    step.names.resize(std::min(step.names.size(), kEachMax));
    if (step.acls.empty() && step.names.empty()) return std::nullopt;
    return step;
}

std::vector<Uuid> acls_to_adopt(const metadata::Image& image, const Settings& reversed,
                                const std::vector<metadata::AclImage>& source,
                                const std::set<std::string>& topics) {
    const std::set<metadata::AclImage> listed(source.begin(), source.end());
    std::vector<Uuid> ids;
    for (const auto& [id, acl] : image.acls) {
        if (is_selected_acl(*acl, reversed, topics, {}) &&
            (acl->permission != kAclDeny || listed.contains(*acl))) {
            ids.push_back(id);
        }
    }
    return ids;
}

std::string acl_text(const metadata::AclImage& acl) {
    return fmt::format("{} {} for {} on the {} {}{}", acl.permission == kAclDeny ? "deny" : "allow",
                       security::operation_name(static_cast<security::Operation>(acl.operation)),
                       acl.principal,
                       acl.resource_type == kAclTopic   ? "topic"
                       : acl.resource_type == kAclGroup ? "group"
                                                        : "transactional id",
                       acl.resource_name, acl.pattern_type == kAclPrefixed ? "*" : "");
}

}  // namespace millrace::mirroring
