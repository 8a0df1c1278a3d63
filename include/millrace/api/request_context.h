// include/millrace/api/request_context.h: what a handler knows about the request it serves.
//
// A handler is `void handle_foo(RequestContext&&, wire::FooRequest, Reply<wire::FooResponse>)`
// (src/api/README.md). It may answer at once or move the context and the Reply into a continuation
// and answer later, on the same shard; the connection may be gone by then, which no handler needs
// to notice: every call on a context whose connection closed is without effect.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/security_protocol.h"
#include "millrace/base/time.h"
#include "millrace/security/authorizer.h"
#include "millrace/wire/api_key.h"

namespace millrace::broker {
class Shard;
}
namespace millrace::config {
class StoreCheck;
}

namespace millrace::api {

struct SessionLink;
class AccessRules;
class KnownRights;
class KeptMetadata;

enum class ListenerKind : uint8_t { Broker = 1, Controller = 2 };  // bits of a row's listener mask

/// Facts about one connection. Immutable: when one of them changes (client id, software name,
/// principal) the session makes a new object for the requests that follow.
struct ConnectionFacts {
    uint64_t id = 0;            // unique in this process
    std::string listener;       // upper case name, "PLAINTEXT"
    ListenerKind kind = ListenerKind::Broker;
    SecurityProtocol security = SecurityProtocol::Plaintext;
    std::string local_host;     // numeric addresses, without a port
    uint16_t local_port = 0;
    std::string peer_host;
    uint16_t peer_port = 0;
    std::optional<security::HostAddress> peer_address;  // peer_host, for the authorizer
    Instant opened{};
    std::string principal = "User:ANONYMOUS";
    bool token_authenticated = false;  // it logged in with a delegation token
    bool forwarded = false;            // these are a client's facts out of an Envelope
    std::string client_id;      // of this request; null on the wire is ""
    std::string client_software_name = "unknown";     // from ApiVersions v3+ (KIP-511)
    std::string client_software_version = "unknown";
    std::string http_caller;    // as the client states it; only for api/audited_host.h
    /// "10.0.0.7:51432", for logs.
    std::string peer() const { return peer_host + ":" + std::to_string(peer_port); }
};

/// The place of one answer in its session. Copies name the same place. Stays on its shard.
class AnswerSlot {
  public:
    AnswerSlot() noexcept = default;
    AnswerSlot(SessionLink* link, uint64_t sequence) noexcept;
    AnswerSlot(const AnswerSlot& other) noexcept;
    AnswerSlot(AnswerSlot&& other) noexcept;
    AnswerSlot& operator=(AnswerSlot other) noexcept;
    ~AnswerSlot();

    /// Puts the complete frame (with its length prefix) in its place. The first of answer,
    /// answer_nothing and close counts; what comes later for the same request is ignored.
    void answer(BufferChain frame) const;
    void answer_nothing() const;
    void close(std::string_view reason) const;
    void throttle(Duration time) const;
    void allow_next() const;
    Duration charge_time() const;
    void charge_wait(Duration wait) const;
    int32_t settle_throttle(int32_t throttle_ms) const;
    void exempt_from_quotas() const;
    void set_client_software(std::string name, std::string version) const;
    /// For the requests that follow (security/assumed_principal.h).
    void assume_principal(std::string principal) const;
    void set_http_caller(std::string address) const;
    /// On nodes of several shards: who owns a part of what is asked for, and the fetch session that goes on.
    /// The connection moves to the shard that owns most, and takes the fetch session with it.
    void note_owner(ShardId owner) const;
    void note_fetch_session(int32_t id) const;
    /// The request may open a share session, which has to end with this connection.
    void note_share_session(broker::Shard& shard) const;
    /// Null when the connection is gone.
    KnownRights* known_rights() const;
    bool connected() const noexcept;
    /// True while the request still waits for the first of answer, answer_nothing and close.
    bool pending() const noexcept;

  private:
    SessionLink* link_ = nullptr;
    uint64_t sequence_ = 0;
};

/// Moved into the handler, one per request. Stays on the connection's shard.
struct RequestContext {
    broker::Shard* shard_pointer = nullptr;  // null only in tests of the session itself
    std::shared_ptr<const ConnectionFacts> connection;
    Instant received;             // when the last byte of the request was read
    uint32_t request_bytes = 0;   // header and body, as quotas count them
    wire::ApiKey api_key{};
    int16_t version = 0;
    int32_t correlation_id = 0;
    AnswerSlot slot;
    /// Quotas may hold for the sender: what he uses is charged (session_quotas.cc).
    bool charged = false;
    /// The ACLs in force when the request came; null without an authorizer.
    std::shared_ptr<const security::Authorizer> access;
    AccessRules* rules = nullptr;  // from which it comes
    KeptMetadata* kept_metadata = nullptr;  // null in tests of handlers alone
    /// Opens the key stores that a changed config names; null where there is no TLS.
    const config::StoreCheck* stores = nullptr;

    /// Whether the sender may do so; a refusal is logged.
    bool may(security::Operation operation, security::ResourceType type,
             std::string_view name) const {
        return access == nullptr || ask(operation, type, name, false);
    }
    /// The same for what is merely left out of an answer.
    bool may_see(security::Operation operation, security::ResourceType type,
                 std::string_view name) const {
        return access == nullptr || ask(operation, type, name, true);
    }
    /// Whether it may do so with some resource of the type.
    bool may_on_any(security::Operation operation, security::ResourceType type) const;

    broker::Shard& shard() const {
        MILLRACE_ASSERT(shard_pointer != nullptr, "this handler needs a shard");
        return *shard_pointer;
    }
    const std::string& client_id() const { return connection->client_id; }

    /// What this request changes stands in its place (the log, a coordinator's machine): the next
    /// request of the connection may be served before this one is answered (dispatch.h,
    /// NextRequest). Without this call it waits for the answer.
    void allow_next() const { slot.allow_next(); }
    /// KIP-219: the answer leaves at once, then the connection reads nothing for `time`. Several
    /// calls for one request: the longest counts. Call before the Reply is sent.
    void throttle(Duration time) const { slot.throttle(time); }
    /// request_percentage, for a handler that must know before it makes its answer. Counts once.
    Duration charge_time() const { return slot.charge_time(); }
    /// What the handler charged itself: the answer will say so, and the client wait at least as long.
    void charge_wait(Duration wait) const { slot.charge_wait(wait); }
    /// The request turned out to be a follower's.
    void exempt_from_quotas() {
        if (std::exchange(charged, false)) slot.exempt_from_quotas();
    }
    /// For Produce with acks=0. The Reply must still be sent; its value is thrown away.
    void expect_no_answer() const { slot.answer_nothing(); }
    /// Closes the connection without an answer (acks=0 with an error, wrong state); one log line
    /// says `reason`. The Reply must still be sent (or abandoned).
    void close_connection(std::string_view reason) const { slot.close(reason); }
    /// False when the client went away while its request was parked.
    bool connected() const noexcept { return slot.connected(); }

  private:
    bool ask(security::Operation operation, security::ResourceType type, std::string_view name,
             bool silently) const;
};

}  // namespace millrace::api
