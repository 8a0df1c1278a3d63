// include/millrace/api/session.h: one client connection as a machine: bytes in, ordered answers out.
//
// net reads the socket into receive_room() and reports on_received(); the session cuts frames,
// serves every complete request inline (src/api/dispatch.cc) and keeps one slot per request, so
// that answers leave in the order of the requests. Requests also take effect in that order: one
// that waits before it changes anything holds up those behind it (dispatch.h, NextRequest).
// Sans-IO: the simulator and the unit tests drive it with bytes and instants alone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/api/request_context.h"
#include "millrace/base/buffer_pool.h"
#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/broker/client_quotas.h"
#include "millrace/security/kerberos.h"

namespace millrace::config {
struct SaslListener;
}
namespace millrace::security {
struct IssuerTrust;
struct SaslStep;
}

namespace millrace::api {

class AccessRules;
class KeptMetadata;
class IssuerDocuments;
class KnownRights;
class Session;
class TokenKeys;
struct HeldToken;
struct Login;
struct ParsedHead;
struct RequestTiming;
struct SaslRules;
struct ServeCall;
struct SessionHome;
struct SessionParts;

/// A frame up to this size may have memory as soon as its size is known; a larger one grows with
/// what arrives, and what it has grown to is charged to a budget of the shard.
inline constexpr size_t kLargeFrameBytes = (1U << 20) + (64U << 10);
/// A frame above this size gets a buffer of its own, into which the rest is received directly.
inline constexpr size_t kSlabFrameBytes = 32U << 10;
/// Free bytes of the slab below which it is replaced.
inline constexpr size_t kSlabRoomMin = 16U << 10;
/// While others wait for the budget of large frames, a large frame that did not bring this many
/// bytes in this time (more when it holds much) is closed: it stops those who send.
inline constexpr size_t kFrameProgressBytesMin = 64U << 10;
inline constexpr Duration kFrameStallMax = seconds(10);
/// Bytes of a next frame read behind a large one.
inline constexpr size_t kFrameHeadBytes = 4U << 10;
/// Memory that a frame of a peer may have before it is logged in, until more of it arrived.
inline constexpr size_t kUnknownPeerFrameBytes = 4U << 10;
/// Who does not log in within this time is closed: silence must cost the silent.
inline constexpr Duration kLoginTimeMax = seconds(30);
/// Lines about closed connections in one second; a port scan must not fill the disk.
inline constexpr uint32_t kCloseLinesPerSecondMax = 100;
/// Unused memory that a node keeps for the next frames, and the least share of a shard.
inline constexpr size_t kPoolFreeBytesMax = 32U << 20;
inline constexpr size_t kPoolFreeBytesMin = 4U << 20;

/// While the requests without an answer are larger than this together on a node, or than the least share of a
/// shard, a connection that has more than a little among them sends no next one: a slow device, or follower,
/// holds the producers back, and not their records in memory.
inline constexpr int64_t kPipelinedBytesMax = 64LL << 20;
inline constexpr int64_t kPipelinedBytesOfShardMin = 8LL << 20;
inline constexpr size_t kPipelinedBytesOfSessionMin = 64U << 10;

/// Bounds of one session; the first ones are Kafka's settings, the others ours.
struct SessionLimits {
    uint32_t max_request_bytes = 104'857'600;     // socket.request.max.bytes
    uint32_t max_unauthenticated_bytes = 524'288;  // sasl.server.max.receive.size
    uint32_t failed_login_delay_ms = 100;  // connection.failed.authentication.delay.ms
    uint32_t in_flight_max = 256;                 // requests of one connection without an answer
    size_t slots_max = 16'384;                    // requests behind one without an answer, acks=0 too
    size_t unsent_answer_bytes_max = 4U << 20;    // above it no further request is served
};

/// Fetches a small document by https, within limits of time and size. It blocks, from any thread: for
/// env::Background.
using FetchDocument = Result<std::string> (*)(const std::string& url, const security::IssuerTrust& trust);

/// What all sessions of one shard share: receive memory, byte budgets and the way to the broker.
/// Owned by the shard (net's ShardThread, or the simulator's world); outlives its sessions.
class SessionHost {
  public:
    struct Options {
        SessionLimits limits;
        int64_t queued_request_bytes_max = -1;         // queued.max.request.bytes; -1: no bound
        int64_t large_frame_bytes_max = 512LL << 20;   // memory of frames > kLargeFrameBytes
        int64_t pipelined_bytes_max = kPipelinedBytesMax;
        size_t slab_bytes = 128U << 10;
        size_t pool_free_bytes_max = kPoolFreeBytesMax;
        /// Unpredictable, of this process alone, and the same for all its shards: nonces of SASL come
        /// from it, and what is asked of users who do not exist.
        std::string secret;
        /// For the keys of token issuers; null: none by https.
        FetchDocument fetch = nullptr;
        /// For listeners that offer GSSAPI; null: there is no Kerberos.
        security::MakeKerberosServer kerberos = nullptr;
        /// For changes of this node's key stores; null: they are not opened first.
        const config::StoreCheck* stores = nullptr;
        /// For the node's own workers: no authorizer is asked, and reads count for no quota.
        bool trusted = false;
        /// Tests: gets every valid request in place of its handler.
        void (*serve_instead)(ServeCall&&) = nullptr;
        /// Tests: what SASL listeners ask, in place of the shard's configuration.
        std::shared_ptr<const config::SaslListener> sasl_instead;
        /// Tests without a broker: which shard this is.
        ShardId shard_instead{0};
    };
    /// `shard` may be null where no handler needs it.
    SessionHost(broker::Shard* shard, Options options);
    ~SessionHost();
    SessionHost(const SessionHost&) = delete;
    SessionHost& operator=(const SessionHost&) = delete;

    broker::Shard* shard() const { return shard_; }
    /// Ports are bound before the shard exists (Kafka learns port 0 early). Before any accept.
    void attach(broker::Shard* shard);
    /// The hosts of all shards, in their order. They outlive the shards.
    void know(std::vector<SessionHost*> hosts) { hosts_ = std::move(hosts); }
    const Options& options() const { return options_; }
    BufferPool& pool() { return pool_; }

  private:
    friend class Session;
    ShardId here() const;
    /// At least kSlabRoomMin free bytes of the shared receive slab.
    MutableByteView slab_room();
    Buffer take_from_slab(size_t bytes);
    /// Starts the slab anew when no frame refers to it any more (it is still in cache then).
    void recycle_slab();
    /// Kafka's rule: granted while anything is free, so one request may overshoot.
    static bool granted(int64_t used, int64_t limit) { return limit < 0 || used < limit; }
    void wait_for_budget(Session& session);
    void stop_waiting(Session& session);
    void wake_waiting();
    /// When the first large frame under way will have stalled; never while their budget has room.
    Instant next_stall() const;
    void close_stalled(Instant now);
    bool may_log_close(Instant now);
    /// What the listener asks now; null when its dynamic configuration is broken.
    std::shared_ptr<const config::SaslListener> sasl_listener(const std::string& name);
    std::string next_nonce(uint64_t connection_id);
    /// To the other shards of the node: what an issuer's document says.
    void tell_document(const std::string& issuer, const std::shared_ptr<const Result<std::string>>& document);

    broker::Shard* shard_ = nullptr;
    std::vector<SessionHost*> hosts_;
    Options options_;
    BufferPool pool_;
    Buffer slab_;
    size_t slab_used_ = 0;          // bytes of it that frames may still refer to
    int64_t queued_bytes_ = 0;      // of requests without an answer
    int64_t large_bytes_ = 0;       // memory of frames > kLargeFrameBytes
    std::vector<Session*> large_;   // who holds a share of it for a frame under way, oldest first
    std::deque<Session*> waiting_;  // sessions that found a budget used up, oldest first
    Instant log_second_{};          // when close_lines_ was last set to 0
    uint32_t close_lines_ = 0;
    uint64_t unlogged_closes_ = 0;
    std::map<std::string, std::shared_ptr<SaslRules>> sasl_rules_;  // by listener
    uint64_t nonces_ = 0;
    std::unique_ptr<AccessRules> access_rules_;  // where an authorizer is configured
    std::unique_ptr<KeptMetadata> kept_metadata_;
    std::unique_ptr<TokenKeys> token_keys_;      // where there are delegation tokens
    std::unique_ptr<IssuerDocuments> issuer_documents_;
};

/// Where the next bytes of the peer go: first `parts[0]`, then `parts[1]` (either may be empty).
struct ReceiveRoom {
    MutableByteView parts[2];
    size_t size() const { return parts[0].size + parts[1].size; }
};

/// A session on its way to another shard of the node: between two requests it is a value. What it holds may be
/// destroyed on any thread.
class MovedSession {
  public:
    explicit MovedSession(std::unique_ptr<SessionParts> parts);
    ~MovedSession();
    MovedSession(MovedSession&&) noexcept;
    MovedSession& operator=(MovedSession&&) noexcept;
    const ConnectionFacts& facts() const;

  private:
    friend class Session;
    std::unique_ptr<SessionParts> parts_;
};

/// Who sends requests ahead leaves no gap to move in, so that nothing more is served for so long.
inline constexpr Duration kMovePauseMax = milliseconds(20);

/// Owned by net's connection. An idle session owns no buffer. After close() or once closing() is
/// true it serves nothing more; the owner sends what take_output() still gives and drops it.
class Session {
  public:
    /// `wake` is called when an answer (or the wish to close, or a free budget) appears outside of
    /// the calls below; the owner then calls resume(). Never called twice without a resume between.
    Session(SessionHost& host, ConnectionFacts facts, MoveFunction<void()> wake);
    /// Goes on with what leave() gave, on the shard of `host`; call resume() then.
    Session(SessionHost& host, MovedSession from, MoveFunction<void()> wake);
    ~Session();
    Session(const Session&) = delete;
    Session& operator=(const Session&) = delete;

    /// Who the peer is, by its certificate. Before its first byte.
    void know_peer(std::string principal);
    /// Closes before anything was asked; one log line says `reason`.
    void refuse(std::string_view reason, Instant now);

    /// Room for the next read, empty while the session must not read (backpressure, throttled,
    /// in-flight bound, closing). Valid until the next call on any session of the host.
    ReceiveRoom receive_room();
    /// `bytes` were written to the room given last. Serves all complete requests.
    void on_received(size_t bytes, Instant now);
    /// Continues after a wake, after wake_at() and after on_sent().
    void resume(Instant now);
    /// Ready answers in order, appended to `output`; true when there were any.
    bool take_output(BufferChain& output);
    /// The peer's kernel took `bytes` of the output.
    void on_sent(size_t bytes);

    /// True when sending made room for requests that are received already: call resume().
    bool wants_resume() const { return !backlog_.empty() && may_serve(); }

    /// The end of a throttle (KIP-219), the next look at who holds the budget or at a login, or never.
    Instant wake_at() const;
    /// True when the connection must be closed after the output that is ready was sent.
    bool closing() const { return closing_; }
    /// Requests whose answers were not taken yet.
    size_t in_flight() const;
    const ConnectionFacts& facts() const { return *facts_; }

    // --- moves between the shards of a node (session_move.cc)
    /// Where it had better be served; this shard: it is served well, and might make room. Nothing: it has
    /// nothing to say. Rarely more (home_choice.h).
    std::optional<ShardId> preferred_shard(Instant now) {
        return home_ == nullptr ? std::nullopt : ask_home(now);
    }
    /// Serves no further request for kMovePauseMax, so that it may leave when the last answers are sent.
    void pause(Instant now);
    /// No request is under way anywhere, no login and no large frame, and everything was sent.
    bool may_leave() const;
    /// All that it is; nothing but its end comes afterwards. REQUIRES: may_leave().
    MovedSession leave();

  private:
    friend class AnswerSlot;
    friend class SessionHost;
    class Event;
    struct Slot {
        BufferChain answer;
        uint32_t request_bytes = 0;
        uint32_t large_bytes = 0;  // charged to the host's budget for large frames
        int16_t api_key = -1;
        int16_t version = -1;
        bool done = false;
        bool pending = true;       // neither answered, nor told not to be, nor closed
        bool holds_next = false;   // the request behind it is not served yet
        bool charged = false;      // quotas hold for its sender
        bool time_charged = false;
        bool at_work = false;      // its handler runs, and `work` lacks what the clock says now
        Duration work{};           // time of the thread that was not charged yet
        Duration wait{};           // for what the request itself has used
    };

    bool may_serve() const;
    uint32_t frame_limit() const;
    /// Memory that a frame may have at once, whatever has arrived of it.
    size_t first_frame_bytes() const {
        return authenticated_ ? kLargeFrameBytes : kUnknownPeerFrameBytes;
    }
    /// Body bytes of a frame that starts with `prefix` (4 bytes), or closes and returns nothing.
    std::optional<uint32_t> frame_size(ByteView prefix);
    void continue_frame(Buffer& bytes);
    bool grow_frame();
    void charge_frame(uint32_t bytes);
    /// The share of the frame under way leaves it: 0 when it has none.
    uint32_t take_frame_charge();
    void note_progress();
    void finish_frame();
    void serve_frames(Buffer bytes);
    void keep_rest(const Buffer& rest);
    void serve(Buffer frame, uint32_t large_bytes);
    void remember_client_id(std::string_view client_id);
    // session_quotas.cc
    /// Whoever changes facts_ does it by this.
    void change_facts(std::shared_ptr<const ConnectionFacts> changed);
    broker::QuotaClient quota_client(const ConnectionFacts& facts);
    void serve_charged(ServeCall&& call, void (*serve)(ServeCall&&));
    void serve_measured(ServeCall&& call, void (*serve)(ServeCall&&), Duration wait);
    Duration charge_time(Slot& slot);
    int32_t settle_throttle(Slot& slot, int32_t throttle_ms);
    // session_timing.cc
    Duration time_now() const;
    static bool is_follower(std::string_view client_id);
    void begin_timing(size_t kind, uint64_t sequence);
    void note_returned(uint64_t sequence);
    void note_answered(const Slot& slot);
    void note_taken();
    void note_sent(size_t bytes);
    // session_move.cc
    std::optional<ShardId> ask_home(Instant now);
    SessionHome* home();
    // session_login.cc
    void begin_login();
    bool login_failed() const;
    bool expects_raw_token() const;
    Instant login_wake_at() const;
    void look_at_login();
    void fail_login(BufferChain answer, std::string reason);
    void note_versions_asked();
    bool serve_login(const AnswerSlot& place, const Buffer& frame, const ParsedHead& head);
    void shake_hands(const AnswerSlot& place, const Buffer& frame, const ParsedHead& head);
    void take_token(const AnswerSlot& place, const Buffer& token, const ParsedHead* head);
    HeldToken held_token(const Buffer& token, const ParsedHead* head) const;
    void hold_next();
    template <class Then>
    static void go_on(const HeldToken& held, Then then);
    bool wait_for_keys(const Buffer& token, const ParsedHead* head);
    void take_kerberos_token(const Buffer& token, const ParsedHead* head);
    void finish_kerberos_step(const AnswerSlot& place, const ParsedHead* head, security::KerberosStep step);
    void answer_step(const AnswerSlot& place, const ParsedHead* head, security::SaslStep step);
    Duration end_login(const security::SaslStep& step);
    Slot* find_slot(uint64_t sequence);
    void settle(Slot& slot);
    void release_next(Slot& slot);
    void apply_throttle();
    void close(std::string_view reason);
    void wake_owner();

    SessionHost& host_;
    std::shared_ptr<const ConnectionFacts> facts_;
    broker::QuotaPlace quota_place_;  // of whom facts_ names
    MoveFunction<void()> wake_;
    SessionLink* link_;              // shared with the AnswerSlots; says when this is gone
    Buffer frame_;                   // prefix and body of a frame that is not in the slab
    size_t frame_filled_ = 0;
    uint32_t frame_charge_ = 0;      // of frame_, to the host's budget for large frames
    size_t progress_filled_ = 0;     // frame_filled_ at progress_at_; for a frame with a charge
    Instant progress_at_{};
    Buffer backlog_;                 // received, not yet looked at (backpressure)
    std::vector<Slot> slots_;        // from slots_head_ on: requests in order
    size_t slots_head_ = 0;
    uint64_t first_sequence_ = 0;    // of slots_[slots_head_]
    size_t unanswered_ = 0;          // slots that are not done
    size_t unanswered_bytes_ = 0;    // of their requests
    size_t unsent_bytes_ = 0;        // of answers not reported by on_sent
    Instant now_{};
    Instant muted_until_{};
    Duration throttle_{};            // asked for by answers, applied at the next event
    bool next_held_ = false;         // by the last slot
    bool large_frames_ = false;      // the last frame was one: read the next one's head only
    std::unique_ptr<Login> login_;   // on listeners with SASL
    std::unique_ptr<RequestTiming> timing_;  // of the request that is measured now
    std::unique_ptr<KnownRights> known_rights_;  // since the authorizer was asked
    std::unique_ptr<SessionHome> home_;  // since something was asked for, on nodes of several shards
    MoveFunction<void()> end_share_sessions_;  // since it has opened one
    bool authenticated_;
    bool of_follower_ = false;       // its client id says so
    bool waiting_for_budget_ = false;
    bool in_event_ = false;          // inside a public call: the owner looks at us anyway
    bool wake_sent_ = false;
    bool closing_ = false;
};

}  // namespace millrace::api
