// src/app/instance_metadata.h: what to ask a cloud's instance metadata service, and the rack that
// its answers mean. No socket: the caller sends the requests.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "app/plain_http.h"
#include "millrace/config/config.h"

namespace millrace::app {

inline constexpr const char* kDomainSourceKey = "broker.domain.source";
inline constexpr const char* kDomainSourceUrlKey = "broker.domain.source.url";

enum class Cloud : uint8_t { Azure, Aws, Gcp };

struct DomainSource {
    Cloud cloud = Cloud::Azure;
    PlainHttpServer server;
    bool within_zone = false;  // broker.domain.source.within.zone
};

/// Nothing for broker.domain.source=none. A failure if the URL is not valid, or if the config also
/// gives a rack.
Result<std::optional<DomainSource>> domain_source_of(const config::BrokerConfig& config);

using AskInstanceMetadata = std::function<Result<PlainHttpResponse>(const PlainHttpRequest&)>;

/// The value for broker.rack. Errc::Busy means that the service asks for another attempt. A Status
/// never quotes an answer, which may hold secrets.
Result<std::string> cloud_rack(Cloud cloud, const AskInstanceMetadata& ask,
                               bool within_zone = false);

}  // namespace millrace::app
