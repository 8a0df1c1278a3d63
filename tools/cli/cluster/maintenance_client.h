// tools/cli/cluster/maintenance_client.h: reads and changes the configs that hold maintenance.
//
// Apache Kafka and older Millrace brokers hide the value of a key that they do not know, and refuse
// to append to it. All requests therefore go to a broker that knows the key.
#pragma once

#include <cstdint>
#include <optional>

#include "cli/client/client.h"
#include "cli/cluster/maintenance_check.h"

namespace millrace::cli {

class MaintenanceClient {
  public:
    explicit MaintenanceClient(Client& client) : client_(client) {}

    /// A Failure if no broker supports maintenance.
    MaintenanceLists read();

    /// The brokers in maintenance, usually with one request. None on a cluster without support.
    BrokerIds read_listed();

    // These require an earlier read().

    /// A Failure unless the user may add these brokers and the active controller supports it.
    void validate(const BrokerIds& wanted);
    /// False if a broker outside `known` and `wanted` has entered maintenance. Nothing is changed
    /// then.
    bool add(const BrokerIds& wanted, const BrokerIds& known);
    /// False if the active controller does not support maintenance. The brokers are removed from
    /// `listed` all the same, but nobody returns their leaders.
    bool remove(const BrokerIds& wanted, const BrokerIds& listed);

  private:
    std::optional<MaintenanceLists> read_from(int32_t broker);
    /// The refusal, if there is one.
    std::optional<Failure> alter(const std::vector<ConfigChange>& changes, bool validate_only);

    Client& client_;
    int32_t broker_ = -1;
};

}  // namespace millrace::cli
