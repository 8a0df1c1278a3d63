// include/millrace/control/served_versions.h: the API versions that another node serves.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/wire/api_key.h"

namespace millrace::control {

/// The versions in which a caller can send a request, both included.
struct VersionSpan {
    int16_t oldest = 0;
    int16_t newest = 0;
};

class ServedVersions {
  public:
    /// The ApiVersions request, with its header. A broker's `client_id` exempts it from quotas.
    static BufferChain request(int32_t correlation_id, const std::string& client_id);
    /// Reads the response to request(). A failure of the connection is passed on.
    static Result<ServedVersions> parse(const Result<Buffer>& frame);
    /// The same for a request of another version.
    static Result<ServedVersions> parse(const Result<Buffer>& frame, int16_t version);

    /// The newest version in `span` that the node serves, or Errc::Unsupported.
    Result<int16_t> choose(wire::ApiKey api, VersionSpan span) const;

  private:
    std::map<int16_t, VersionSpan> by_api_;
};

}  // namespace millrace::control
