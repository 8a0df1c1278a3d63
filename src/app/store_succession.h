// src/app/store_succession.h: whether new key and trust stores may replace those that a listener
// uses.
#pragma once

#include <cstdint>
#include <memory>

#include "millrace/base/result.h"
#include "millrace/security/tls_settings.h"
#include "millrace/transport/tls_context.h"

namespace millrace::app {

/// The stores of one listener name. A context is null where the node does not listen, or does not
/// connect.
struct ListenerStores {
    security::TlsSettings settings;
    std::shared_ptr<const transport::TlsContext> server;
    std::shared_ptr<const transport::TlsContext> client;

    const transport::StoreFacts& facts() const { return (server ? server : client)->facts(); }
};

struct SuccessionRules {
    bool allows_other_name = false;   // ssl.allow.dn.changes
    bool allows_fewer_hosts = false;  // ssl.allow.san.changes
};

/// Kafka's checks of stores and names, with its messages. Also refuses a store that is cut off, and
/// a certificate that is not valid at `now_seconds` in place of one that is.
Status check_successor(const ListenerStores& old_stores, const ListenerStores& new_stores,
                       const SuccessionRules& rules, int64_t now_seconds);

/// Trial handshakes between nodes with these stores. All succeed unless the node both listens and
/// connects.
struct TrialHandshakes {
    Status old_with_old;
    Status new_with_new;
    Status old_with_new;  // in both directions

    /// Stores that fail with themselves, such as an expired certificate, are no measure for new
    /// ones.
    bool breaks_working_links() const { return old_with_old.ok() && !new_with_new.ok(); }
    bool splits_the_cluster() const { return old_with_old.ok() && !old_with_new.ok(); }
};
TrialHandshakes try_handshakes(const ListenerStores& old_stores, const ListenerStores& new_stores);

}  // namespace millrace::app
