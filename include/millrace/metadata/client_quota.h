// include/millrace/metadata/client_quota.h: which of the stored quotas holds for a client; pure.
//
// Of the entities that name the client, the first that has the key wins, each key by itself:
//   user and client id, user and default client id, user, default user and client id, default user and
//   default client id, default user, client id, default client id.
// Each client under a default has a counter of its own; a quota on a client id alone is shared by all
// users who come with it. Kafka never holds clients without an id to quotas on client ids; here no id is
// an id like any other.
// Sources: kafka.server.quota.ClientQuotaManager (KIP-13, 55, 257), ConnectionQuotas (KIP-612).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/metadata/image.h"

namespace millrace::metadata {

/// Who is counted together. Empty: all users, or all client ids of the user.
struct QuotaHolder {
    std::string user;
    std::string client_id;
    friend auto operator<=>(const QuotaHolder&, const QuotaHolder&) = default;
};
struct ClientQuota {
    double limit = 0;  // above 0
    QuotaHolder holder;
};

/// `key` as kafka-configs has it: "producer_byte_rate". `user`: a principal's name without its type.
std::optional<ClientQuota> find_client_quota(const Image& image, std::string_view key,
                                             std::string_view user, std::string_view client_id);
/// True when somebody has a quota of that key.
bool has_client_quota(const Image& image, std::string_view key);
/// "alice" of "User:alice".
std::string_view user_of_principal(std::string_view principal);

/// connection_creation_rate, connections per second.
struct ConnectionRates {
    std::optional<double> by_default;       // for each address without its own
    std::map<std::string, double> by_address;  // as it was set
};
ConnectionRates connection_rates(const Image& image);

}  // namespace millrace::metadata
