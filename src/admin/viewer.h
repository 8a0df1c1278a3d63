// src/admin/viewer.h: what the ACLs let somebody see of what the node remembers.
//
// The node surveys groups as its own user, so what it hands on has passed no check. The rule is OffsetFetch's:
// DESCRIBE on the group, and on the topic. Pure; lives for one request, whose password a command has tried before.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "millrace/config/config.h"
#include "millrace/metadata/image.h"
#include "millrace/security/authorizer.h"

namespace millrace::admin {

class Viewer {
  public:
    /// Of a cluster without an authorizer: sees everything.
    Viewer() = default;
    Viewer(const config::BrokerConfig& config, const metadata::Image& image, std::string principal,
           std::string_view client_address);

    bool sees_cluster() const { return sees(security::ResourceType::Cluster, security::kClusterResource); }
    bool sees_topic(std::string_view name) const { return sees(security::ResourceType::Topic, name); }
    bool sees_group(std::string_view name) const { return sees(security::ResourceType::Group, name); }

  private:
    bool sees(security::ResourceType type, std::string_view name) const;

    std::string principal_;
    std::optional<security::HostAddress> host_;
    std::optional<security::Authorizer> authorizer_;
};

}  // namespace millrace::admin
