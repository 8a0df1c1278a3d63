// src/control/served_versions.cc: asks for a node's API versions and picks a common one.
#include "millrace/control/served_versions.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/quorum/peer_call.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/api_versions_response.h"

namespace millrace::control {

namespace {
/// Known since Kafka 2.4, so a node that is too old still lists what it serves.
constexpr int16_t kServedVersionsQuery = 3;
}  // namespace

BufferChain ServedVersions::request(int32_t correlation_id, const std::string& client_id) {
    wire::ApiVersionsRequest query;
    query.client_software_name = "millrace";
    query.client_software_version = "1";
    return quorum::encode_call({kServedVersionsQuery, correlation_id, client_id}, query);
}

Result<ServedVersions> ServedVersions::parse(const Result<Buffer>& frame) {
    return parse(frame, kServedVersionsQuery);
}

Result<ServedVersions> ServedVersions::parse(const Result<Buffer>& frame, int16_t version) {
    if (!frame.ok()) return frame.status();
    const auto answer = quorum::decode_answer<wire::ApiVersionsResponse>(*frame, version);
    if (!answer.ok()) return answer.status();
    if (answer->api_keys.empty())
        return Status(Errc::Corrupt, "the ApiVersions response lists no APIs");
    ServedVersions served;
    for (const auto& api : answer->api_keys) {
        served.by_api_[api.api_key] = {api.min_version, api.max_version};
    }
    return served;
}

Result<int16_t> ServedVersions::choose(wire::ApiKey api, VersionSpan span) const {
    if (const auto theirs = by_api_.find(static_cast<int16_t>(api)); theirs != by_api_.end()) {
        const int16_t version = std::min(span.newest, theirs->second.newest);
        if (version >= std::max(span.oldest, theirs->second.oldest)) return version;
    }
    return Status(Errc::Unsupported,
                  fmt::format("the peer and this node have no common version of {}: {}",
                              wire::api_info(api).name, quorum::kOldestPeerText));
}

}  // namespace millrace::control
