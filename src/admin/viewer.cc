// src/admin/viewer.cc: the image's ACLs, asked for one user.
#include "admin/viewer.h"

#include <utility>
#include <vector>

#include "admin/host_acls.h"

namespace millrace::admin {

Viewer::Viewer(const config::BrokerConfig& config, const metadata::Image& image, std::string principal,
               std::string_view client_address)
    : principal_(std::move(principal)), host_(security::parse_host_address(client_address)) {
    if (config.text("authorizer.class.name").empty()) return;
    std::vector<security::Acl> acls;
    acls.reserve(image.acls.size());
    for (const auto& [id, acl] : image.acls) acls.push_back(acl_of_image(*acl));
    authorizer_.emplace(authorizer_options(config), std::move(acls));
}

bool Viewer::sees(security::ResourceType type, std::string_view name) const {
    return !authorizer_ || authorizer_->decide({principal_, host_}, security::Operation::Describe, type, name).allowed;
}

}  // namespace millrace::admin
