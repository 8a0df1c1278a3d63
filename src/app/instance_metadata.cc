// src/app/instance_metadata.cc: the instance metadata of Azure, AWS and Google Cloud.
#include "app/instance_metadata.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "millrace/base/json_limits.h"
#include "millrace/base/text.h"

namespace millrace::app {
namespace {

/// The same in all three clouds.
constexpr const char* kInstanceMetadataUrl = "http://169.254.169.254";
constexpr size_t kZoneNameBytesMax = 63;
constexpr size_t kDomainDigitsMax = 4;
constexpr size_t kAwsTokenBytesMax = 1'024;

bool consists_of(std::string_view text, std::string_view allowed, size_t size_max) {
    return !text.empty() && text.size() <= size_max &&
           text.find_first_not_of(allowed) == std::string_view::npos;
}
bool is_zone_name(std::string_view text) {
    return consists_of(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.",
                       kZoneNameBytesMax);
}
bool is_domain_number(std::string_view text) {
    return consists_of(text, "0123456789", kDomainDigitsMax);
}

Status lacks_valid(const char* what) {
    return {Errc::Corrupt, fmt::format("the response has no valid {}", what)};
}

/// The body of a successful response, without a line end. Errc::NotFound for status 404.
Result<std::string> metadata_text(const AskInstanceMetadata& ask, const PlainHttpRequest& request) {
    MILLRACE_TRY_ASSIGN(PlainHttpResponse response, ask(request));
    const int status = response.status;
    if (status == 200) {
        return std::string(trimmed_end(response.body, "\r\n"));
    }
    // Azure answers 410 while the service is being updated.
    const bool busy = status == 408 || status == 410 || status == 429 || status >= 500;
    const Errc refused = status == 404 ? Errc::NotFound : Errc::Permission;
    return Status(busy ? Errc::Busy : refused, fmt::format("{} {} returned HTTP status {}",
                                                           request.method, request.target, status));
}

Result<std::string> azure_rack(const AskInstanceMetadata& ask, bool within_zone) {
    MILLRACE_TRY_ASSIGN(
        const std::string text,
        metadata_text(
            ask, {"GET", "/metadata/instance/compute?api-version=2021-02-01", "Metadata: true"}));
    if (const std::string limit = exceeded_json_limit(text); !limit.empty()) {
        return Status(Errc::LimitExceeded, "the response " + limit);
    }
    const auto compute = nlohmann::json::parse(text, nullptr, false);
    if (!compute.is_object()) return lacks_valid("JSON object");
    const auto field = [&compute](const char* name) -> std::string {
        const auto found = compute.find(name);
        if (found == compute.end() || found->is_null()) return "";
        if (found->is_string()) return found->get<std::string>();
        return found->is_number_unsigned() ? found->dump() : "?";
    };
    // Fault and update domains are numbered within a zone, so the zone is the wider unit.
    if (const std::string zone = field("zone"); !zone.empty()) {
        const std::string location = field("location");
        if (!is_zone_name(zone) || !is_zone_name(location)) return lacks_valid("location and zone");
        if (!within_zone) return location + "-" + zone;
        if (!is_domain_number(field("platformFaultDomain")))
            return lacks_valid("platformFaultDomain");
        return fmt::format("/{0}-{1}/{0}-{1}-FD{2}", location, zone, field("platformFaultDomain"));
    }
    const std::string fault = field("platformFaultDomain");
    const std::string update = field("platformUpdateDomain");
    if (!is_domain_number(fault) || !is_domain_number(update)) {
        return lacks_valid("platformFaultDomain and platformUpdateDomain");
    }
    return "FD" + fault + "UD" + update;
}

Result<std::string> aws_rack(const AskInstanceMetadata& ask) {
    MILLRACE_TRY_ASSIGN(const std::string token,
                        metadata_text(ask, {"PUT", "/latest/api/token",
                                            "X-aws-ec2-metadata-token-ttl-seconds: 60"}));
    const auto visible = [](char c) { return c > ' ' && c <= '~'; };
    if (token.empty() || token.size() > kAwsTokenBytesMax ||
        !std::all_of(token.begin(), token.end(), visible)) {
        return lacks_valid("session token");
    }
    const std::string header = "X-aws-ec2-metadata-token: " + token;
    const std::string placement = "/latest/meta-data/placement/";
    MILLRACE_TRY_ASSIGN(std::string zone,
                        metadata_text(ask, {"GET", placement + "availability-zone", header}));
    if (!is_zone_name(zone)) return lacks_valid("availability zone");
    const auto partition = metadata_text(ask, {"GET", placement + "partition-number", header});
    if (partition.status().errc() == Errc::NotFound) return zone;  // not in a partition group
    if (!partition.ok()) return partition.status();
    if (!is_domain_number(*partition)) return lacks_valid("partition number");
    // Partitions of the same number in two zones have nothing in common.
    return fmt::format("/{0}/{0}-p{1}", zone, *partition);
}

Result<std::string> gcp_rack(const AskInstanceMetadata& ask) {
    MILLRACE_TRY_ASSIGN(const std::string path,
                        metadata_text(ask, {"GET", "/computeMetadata/v1/instance/zone",
                                            "Metadata-Flavor: Google"}));
    constexpr std::string_view kZones = "/zones/";  // in projects/123/zones/us-central1-a
    const size_t found = path.find(kZones);
    if (!path.starts_with("projects/") || found == std::string::npos) return lacks_valid("zone");
    std::string zone = path.substr(found + kZones.size());
    if (!is_zone_name(zone)) return lacks_valid("zone");
    return zone;
}

}  // namespace

Result<std::optional<DomainSource>> domain_source_of(const config::BrokerConfig& config) {
    using Found = std::optional<DomainSource>;
    const std::string name = config.text(kDomainSourceKey);
    if (name == "none") return Found();
    if (!config.broker_rack.value_or("").empty()) {
        return Status(Errc::InvalidInput,
                      fmt::format("'{}' is {}, so remove broker.rack, broker.fault.domain and "
                                  "broker.update.domain, or set it to none",
                                  kDomainSourceKey, name));
    }
    const auto server = parse_plain_http_url(config.raw.contains(kDomainSourceUrlKey)
                                                 ? config.text(kDomainSourceUrlKey)
                                                 : kInstanceMetadataUrl);
    if (!server) {
        return Status(Errc::InvalidInput,
                      fmt::format("'{}' must be http://ADDRESS or http://ADDRESS:PORT, with an IP "
                                  "address and no path",
                                  kDomainSourceUrlKey));
    }
    const Cloud cloud = name == "azure" ? Cloud::Azure : name == "aws" ? Cloud::Aws : Cloud::Gcp;
    return Found(
        DomainSource{cloud, *server, says_true(config.text("broker.domain.source.within.zone"))});
}

Result<std::string> cloud_rack(Cloud cloud, const AskInstanceMetadata& ask, bool within_zone) {
    switch (cloud) {
        case Cloud::Azure: return azure_rack(ask, within_zone);
        case Cloud::Aws: return aws_rack(ask);
        case Cloud::Gcp: return gcp_rack(ask);
    }
    MILLRACE_UNREACHABLE("cloud");
}

}  // namespace millrace::app
