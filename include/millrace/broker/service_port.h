// include/millrace/broker/service_port.h: how request handlers and the metrics page reach services.
//
// The services are in a library above this one. The control shard has a pointer to this interface.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/reply.h"
#include "millrace/security/authorizer.h"
#include "millrace/wire/service_call.h"

namespace millrace::broker {

struct ServiceCall {
    using Permission =
        std::function<bool(security::Operation, security::ResourceType, std::string_view)>;

    std::string name;
    std::string body;       // untrusted; at most wire::kServiceRequestBytesMax
    std::string principal;  // "User:alice"
    /// Decide by the ACLs at the time of the request, on any thread, and allow everything without
    /// an authorizer. `may` logs a denial. `may_see` does not, and is for filtering a response.
    Permission may;
    Permission may_see;

    bool may_on_cluster(security::Operation operation) const {
        return may(operation, security::ResourceType::Cluster, security::kClusterResource);
    }
};

/// One series of the metrics page. The pointers are string literals.
struct ServiceMetric {
    const char* name = "";  // the whole name: "millrace_balancer_paused"
    const char* help = "";
    double value = 0;
    std::vector<std::pair<const char*, std::string>> labels{};
    bool is_counter = false;
    /// One of Kafka's BrokerTopicMetrics: `name` is like "RemoteCopyBytesPerSec", and the only
    /// label is "topic". The page spells it in the requested dialect.
    bool of_topic = false;
};

class ServicePort {
  public:
    virtual ~ServicePort() = default;
    /// Replies with nothing if no service has a call of this name.
    virtual void call(ServiceCall call, Reply<std::optional<wire::ServiceResponse>> reply) = 0;
    virtual std::vector<ServiceMetric> metrics() const = 0;
};

}  // namespace millrace::broker
