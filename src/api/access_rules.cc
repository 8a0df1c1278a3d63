// src/api/access_rules.cc: from the records of the metadata to the authorizer that answers requests.
#include "api/access_rules.h"

#include <utility>
#include <vector>

#include "millrace/base/assert.h"
#include "millrace/base/text.h"

namespace millrace::api {
namespace {

constexpr int8_t kPrefixed = 4;
constexpr int8_t kAllow = 3;

security::Acl acl_of(const metadata::AclImage& stored) {
    security::Acl acl;
    acl.type = static_cast<security::ResourceType>(stored.resource_type);
    acl.name = stored.resource_name;
    acl.is_prefix = stored.pattern_type == kPrefixed;
    acl.principal = stored.principal;
    acl.host = stored.host;
    acl.operation = static_cast<security::Operation>(stored.operation);
    acl.allows = stored.permission == kAllow;
    return acl;
}

}  // namespace

std::unique_ptr<AccessRules> AccessRules::of(const config::BrokerConfig& config) {
    if (config.text("authorizer.class.name").empty()) return nullptr;
    auto users = security::parse_super_users(config.text("super.users"));
    MILLRACE_ASSERT(users.ok(), "the config was checked");
    auto rules = std::make_unique<AccessRules>();
    rules->options_.super_users = *std::move(users);
    rules->options_.allow_if_no_acl = says_true(config.text("allow.everyone.if.no.acl.found"));
    return rules;
}

bool AccessRules::is_news(const std::string& line, Instant now) {
    const auto found = said_.find(line);
    if (found != said_.end() && now < found->second + kRefusalInterval) return false;
    if (found == said_.end() && said_.size() >= kRefusalsMax) said_.clear();
    said_[line] = now;
    return true;
}

const std::shared_ptr<const security::Authorizer>& AccessRules::in_force(const metadata::Image& image) {
    const bool loaded = image.provenance.offset != kNoOffset;
    if (current_ != nullptr && loaded == loaded_ && acls_.same_version(image.acls)) return current_;
    std::vector<security::Acl> acls;
    acls.reserve(image.acls.size());
    for (const auto& [id, acl] : image.acls) acls.push_back(acl_of(*acl));
    security::Authorizer::Options options = options_;
    options.allow_if_no_acl = options.allow_if_no_acl && loaded;
    current_ = std::make_shared<const security::Authorizer>(std::move(options), std::move(acls));
    loaded_ = loaded;
    acls_ = image.acls;
    return current_;
}

}  // namespace millrace::api
