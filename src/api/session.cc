// src/api/session.cc: one client connection as a machine: bytes in, ordered answers out.
#include "millrace/api/session.h"

#include <algorithm>
#include <utility>

#include "api/access_rules.h"
#include "api/known_rights.h"
#include "api/login.h"
#include "api/request_timing.h"
#include "api/session_home.h"
#include "api/session_link.h"
#include "api/text_for_logs.h"
#include "millrace/api/dispatch.h"
#include "millrace/base/assert.h"
#include "millrace/base/endian.h"
#include "millrace/base/log.h"
#include "millrace/base/utf8.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/wire/limits.h"

namespace millrace::api {
namespace {

const LogChannel kLog{"api"};
constexpr size_t kPrefixBytes = 4;
// Answered slots at the front of the vector are kept up to this many before they are moved away.
constexpr size_t kSlotSlackMax = 64;
// While others wait for memory, a large frame must bring at least this part of what it holds.
constexpr size_t kFrameProgressShare = 64;
// Frames of peers who are not logged in, under way at once in a node and above kUnknownPeerFrameBytes. A token
// is here within moments, so that of more the oldest goes.
constexpr ptrdiff_t kUnknownPeerFramesMax = 64;
constexpr ptrdiff_t kUnknownPeerFramesOfShardMin = 8;

bool needs_login(SecurityProtocol security) {
    return security == SecurityProtocol::SaslPlaintext || security == SecurityProtocol::SaslSsl;
}

std::shared_ptr<const ConnectionFacts> with_address(ConnectionFacts facts) {
    facts.peer_address = security::parse_host_address(facts.peer_host);
    return std::make_shared<const ConnectionFacts>(std::move(facts));
}

}  // namespace

/// Marks the time inside a public call: answers that appear need no wake.
class Session::Event {
  public:
    explicit Event(Session& session) : session_(session) {
        MILLRACE_ASSERT(!session.in_event_, "calls of a session do not nest");
        session_.in_event_ = true;
    }
    ~Event() {
        session_.apply_throttle();
        session_.in_event_ = false;
    }
    Event(const Event&) = delete;
    Event& operator=(const Event&) = delete;

  private:
    Session& session_;
};

Session::Session(SessionHost& host, ConnectionFacts facts, MoveFunction<void()> wake)
    : host_(host),
      facts_(with_address(std::move(facts))),
      wake_(std::move(wake)),
      link_(new SessionLink{this, 1}),
      authenticated_(!needs_login(facts_->security)) {
    if (!authenticated_) begin_login();
}

Session::~Session() {
    if (end_share_sessions_) end_share_sessions_();
    link_->session = nullptr;
    release_link(link_);
    if (waiting_for_budget_) host_.stop_waiting(*this);
    for (size_t i = slots_head_; i < slots_.size(); ++i) {
        if (slots_[i].done) continue;
        host_.queued_bytes_ -= slots_[i].request_bytes;
        host_.large_bytes_ -= slots_[i].large_bytes;
    }
    host_.large_bytes_ -= take_frame_charge();
    host_.wake_waiting();
}

void Session::know_peer(std::string principal) {
    auto changed = std::make_shared<ConnectionFacts>(*facts_);
    changed->principal = std::move(principal);
    change_facts(std::move(changed));
}

void Session::refuse(std::string_view reason, Instant now) {
    const Event event(*this);
    now_ = now;
    close(reason);
}

bool Session::may_serve() const {
    const SessionLimits& limits = host_.options_.limits;
    return !closing_ && !next_held_ && !waiting_for_budget_ && !login_failed() &&
           unanswered_ < limits.in_flight_max && in_flight() < limits.slots_max &&
           unsent_bytes_ < limits.unsent_answer_bytes_max && now_ >= muted_until_ &&
           throttle_.nanos == 0 &&
           (unanswered_bytes_ < kPipelinedBytesOfSessionMin ||
            host_.queued_bytes_ < host_.options_.pipelined_bytes_max);
}

uint32_t Session::frame_limit() const {
    const SessionLimits& limits = host_.options_.limits;
    return authenticated_ ? limits.max_request_bytes
                          : std::min(limits.max_request_bytes, limits.max_unauthenticated_bytes);
}

size_t Session::in_flight() const { return slots_.size() - slots_head_; }

ReceiveRoom Session::receive_room() {
    ReceiveRoom room;
    if (!may_serve() || !backlog_.empty()) return room;
    const size_t frame_room = frame_.size() - frame_filled_;
    if (frame_room > 0) room.parts[0] = {frame_.mutable_data() + frame_filled_, frame_room};
    room.parts[1] = host_.slab_room();
    // Behind a large frame there is probably another one: its bytes belong into its own buffer, so
    // only its head is read with this one.
    if (large_frames_ || frame_.size() > kSlabFrameBytes) {
        room.parts[1].size = std::min(room.parts[1].size, kFrameHeadBytes);
    }
    return room;
}

void Session::on_received(size_t bytes, Instant now) {
    const Event event(*this);
    now_ = now;
    const size_t direct = std::min(bytes, frame_.size() - frame_filled_);
    frame_filled_ += direct;
    note_progress();
    Buffer rest;
    if (bytes > direct) rest = host_.take_from_slab(bytes - direct);
    continue_frame(rest);
    serve_frames(std::move(rest));
    host_.recycle_slab();
}

void Session::resume(Instant now) {
    const Event event(*this);
    now_ = now;
    wake_sent_ = false;
    apply_throttle();
    look_at_login();
    if (waiting_for_budget_) host_.close_stalled(now);
    if (closing_ || !may_serve()) return;
    Buffer rest = std::move(backlog_);
    backlog_ = Buffer();
    continue_frame(rest);
    serve_frames(std::move(rest));
}

void Session::apply_throttle() {
    if (throttle_.nanos > 0) muted_until_ = std::max(muted_until_, now_ + throttle_);
    throttle_ = {};
}

Instant Session::wake_at() const {
    if (closing_) return Instant::never();
    const Instant login = login_wake_at();
    if (waiting_for_budget_) return std::min(login, host_.next_stall());
    return muted_until_ > now_ ? std::min(login, muted_until_) : login;
}

bool Session::take_output(BufferChain& output) {
    const size_t before = output.size();
    while (slots_head_ < slots_.size() && slots_[slots_head_].done) {
        output.append(std::move(slots_[slots_head_].answer));
        slots_head_ += 1;
        first_sequence_ += 1;
    }
    if (slots_head_ == slots_.size()) {
        slots_.clear();
        slots_head_ = 0;
    } else if (slots_head_ > kSlotSlackMax) {
        slots_.erase(slots_.begin(), slots_.begin() + static_cast<ptrdiff_t>(slots_head_));
        slots_head_ = 0;
    }
    if (timing_ != nullptr) note_taken();
    return output.size() > before;
}

void Session::on_sent(size_t bytes) {
    MILLRACE_ASSERT(bytes <= unsent_bytes_, "no more is sent than was answered");
    unsent_bytes_ -= bytes;
    if (timing_ != nullptr) note_sent(bytes);
}

std::optional<uint32_t> Session::frame_size(ByteView prefix) {
    const int32_t size = load_big<int32_t>(prefix.data);
    if (size >= 0 && static_cast<uint32_t>(size) <= frame_limit()) {
        return static_cast<uint32_t>(size);
    }
    std::string reason = "frame of " + std::to_string(size) + " bytes, the limit is " +
                         std::to_string(frame_limit());
    if (const char* guess = guess_protocol(prefix)) reason += std::string("; looks like ") + guess;
    if (authenticated_) {
        close(reason);
    } else {
        fail_login({}, reason);
    }
    return std::nullopt;
}

// Completes the frame being assembled with the first of `bytes`, and serves it.
void Session::continue_frame(Buffer& bytes) {
    while (!frame_.empty() && may_serve()) {
        const size_t take = std::min(bytes.size(), frame_.size() - frame_filled_);
        if (take > 0) {
            std::memcpy(frame_.mutable_data() + frame_filled_, bytes.data(), take);
            frame_filled_ += take;
            bytes = bytes.slice(take, bytes.size() - take);
        }
        if (frame_filled_ < frame_.size()) return;
        const auto size = frame_size(frame_.view());
        if (!size.has_value()) return;
        if (frame_filled_ == kPrefixBytes + *size) {
            finish_frame();
        } else if (!grow_frame()) {
            return;
        }
    }
}

// Gives the frame room for more: all of it when it is not large, else twice of what has arrived.
bool Session::grow_frame() {
    const uint64_t total = kPrefixBytes + uint64_t{load_big<uint32_t>(frame_.data())};
    const uint64_t room =
        std::min(total, std::max<uint64_t>(first_frame_bytes(), uint64_t{frame_filled_} * 2));
    if (room > kLargeFrameBytes) {
        // The oldest may always go on: halves of frames that fill the budget together would
        // otherwise wait for each other.
        const bool oldest = !host_.large_.empty() && host_.large_.front() == this;
        if (!oldest &&
            !SessionHost::granted(host_.large_bytes_, host_.options_.large_frame_bytes_max)) {
            host_.wait_for_budget(*this);
            return false;
        }
        charge_frame(static_cast<uint32_t>(room));
    } else if (!authenticated_ && room > kUnknownPeerFrameBytes) {
        charge_frame(static_cast<uint32_t>(room));
    }
    Buffer larger = host_.pool_.allocate(static_cast<size_t>(room));
    std::memcpy(larger.mutable_data(), frame_.data(), frame_filled_);
    frame_ = std::move(larger);
    return true;
}

// From now on the frame holds `bytes` of the budget.
void Session::charge_frame(uint32_t bytes) {
    MILLRACE_ASSERT(bytes > frame_charge_, "a frame only grows");
    if (frame_charge_ == 0) {
        const auto is_unknown = [](const Session* one) { return !one->authenticated_; };
        const auto& large = host_.large_;
        const ptrdiff_t shards = host_.shard_ == nullptr ? 1 : host_.shard_->shards().count();
        const ptrdiff_t most = std::max(kUnknownPeerFramesMax / shards, kUnknownPeerFramesOfShardMin);
        if (!authenticated_ && std::count_if(large.begin(), large.end(), is_unknown) >= most) {
            Session& oldest = **std::find_if(large.begin(), large.end(), is_unknown);
            oldest.now_ = now_;
            oldest.close("too many large authentication requests are incomplete, and this one is the oldest");
        }
        host_.large_.push_back(this);
        progress_at_ = now_;
        progress_filled_ = frame_filled_;
    }
    host_.large_bytes_ += bytes - frame_charge_;
    frame_charge_ = bytes;
}

uint32_t Session::take_frame_charge() {
    if (frame_charge_ > 0) std::erase(host_.large_, this);
    return std::exchange(frame_charge_, 0U);
}

void Session::note_progress() {
    if (frame_charge_ == 0) return;
    const size_t step = std::max(kFrameProgressBytesMin, progress_filled_ / kFrameProgressShare);
    if (frame_filled_ < progress_filled_ + step) return;
    progress_at_ = now_;
    progress_filled_ = frame_filled_;
}

void Session::finish_frame() {
    Buffer whole = std::move(frame_);
    frame_ = Buffer();
    frame_filled_ = 0;
    const uint32_t charge = take_frame_charge();
    large_frames_ = whole.size() > kSlabFrameBytes;
    serve(whole.slice(kPrefixBytes, whole.size() - kPrefixBytes), charge);
}

void Session::serve_frames(Buffer bytes) {
    size_t at = 0;
    while (bytes.size() - at >= kPrefixBytes && may_serve()) {
        const auto size = frame_size(bytes.view().sub(at, kPrefixBytes));
        if (!size.has_value()) return;
        if (bytes.size() - at - kPrefixBytes < *size) break;
        large_frames_ = false;
        serve(bytes.slice(at + kPrefixBytes, *size), 0);
        at += kPrefixBytes + *size;
    }
    if (closing_ || at == bytes.size()) return;
    Buffer rest = bytes.slice(at, bytes.size() - at);
    bytes = Buffer();
    if (may_serve() && frame_.empty()) {
        keep_rest(rest);
    } else {
        // A few bytes must not hold a whole slab for as long as the peer likes.
        backlog_ = rest.size() < kSlabRoomMin ? Buffer::copy_of(rest.view()) : std::move(rest);
    }
}

// Copies the start of an incomplete frame out of the slab, which other connections go on filling.
void Session::keep_rest(const Buffer& rest) {
    uint64_t total = kPrefixBytes;
    if (rest.size() >= kPrefixBytes) total += load_big<uint32_t>(rest.data());
    const uint64_t room = std::max<uint64_t>(rest.size(), std::min<uint64_t>(total, first_frame_bytes()));
    if (!authenticated_ && room > kUnknownPeerFrameBytes) charge_frame(static_cast<uint32_t>(room));
    frame_ = host_.pool_.allocate(static_cast<size_t>(room));
    frame_filled_ = rest.size();
    std::memcpy(frame_.mutable_data(), rest.data(), rest.size());
}

void Session::serve(Buffer frame, uint32_t large_bytes) {
    ParsedHead head;
    if (!expects_raw_token()) head = parse_head(frame, facts_->kind);
    if (head.row == nullptr && !expects_raw_token() && host_.shard_ != nullptr &&
        host_.shard_->config().unstable_api_versions_enable) {
        head = parse_head(frame, facts_->kind, true);
    }
    const uint32_t bytes = static_cast<uint32_t>(frame.size());
    Slot& slot = slots_.emplace_back();
    slot.request_bytes = bytes;
    slot.large_bytes = large_bytes;
    slot.api_key = head.api_key;
    slot.version = head.version;
    host_.queued_bytes_ += bytes;
    unanswered_ += 1;
    unanswered_bytes_ += bytes;
    const uint64_t sequence = first_sequence_ + (slots_.size() - slots_head_ - 1);
    AnswerSlot place(link_, sequence);
    if (login_ != nullptr && serve_login(place, frame, head)) return;
    if (head.row == nullptr) return place.close(head.problem);
    if (head.version_unknown) {
        return place.answer(unsupported_api_versions_answer(head.correlation_id));
    }
    if (head.client_id != facts_->client_id) remember_client_id(head.client_id);

    ServeCall call;
    call.context.shard_pointer = host_.shard_;
    call.context.stores = host_.options_.stores;
    call.context.kept_metadata = host_.kept_metadata_.get();
    call.context.connection = facts_;
    call.context.received = now_;
    call.context.request_bytes = bytes;
    call.context.api_key = head.row->key;
    call.context.version = head.version;
    call.context.correlation_id = head.correlation_id;
    call.context.slot = std::move(place);
    if (host_.access_rules_ != nullptr) {
        call.context.access = host_.access_rules_->in_force(host_.shard_->image());
        call.context.rules = host_.access_rules_.get();
    }
    call.body_at = head.body_at;
    call.frame = std::move(frame);
    slot.holds_next = next_held_ = head.row->next == NextRequest::AfterAnswer;
    const auto instead = host_.options_.serve_instead;
    const ServeFunction handler = instead != nullptr ? instead : head.row->serve;
    if (host_.shard_ != nullptr) {
        const size_t kind = of_follower_ && head.row->key == wire::ApiKey::Fetch
                                ? broker::RequestTimes::kFetchOfFollower
                                : static_cast<size_t>(head.row->key);
        if (host_.shard_->request_times().count(kind) && timing_ == nullptr) {
            begin_timing(kind, sequence);
        }
    }
    if (host_.shard_ != nullptr && host_.shard_->client_quotas().in_force()) {
        serve_charged(std::move(call), handler);
    } else {
        handler(std::move(call));
    }
    if (timing_ != nullptr) note_returned(sequence);
    const int64_t limit = host_.options_.queued_request_bytes_max;
    if (!SessionHost::granted(host_.queued_bytes_, limit)) host_.wait_for_budget(*this);
}

void Session::remember_client_id(std::string_view client_id) {
    auto changed = std::make_shared<ConnectionFacts>(*facts_);
    std::string& id = changed->client_id = utf8_repaired(client_id);
    // Each repaired byte takes three, and the id has to fit into records and forwarded requests.
    while (id.size() > wire::kStringBytesMax) {
        while ((static_cast<unsigned char>(id.back()) & 0xC0U) == 0x80U) id.pop_back();
        id.pop_back();
    }
    of_follower_ = is_follower(client_id);
    change_facts(std::move(changed));
}

Session::Slot* Session::find_slot(uint64_t sequence) {
    if (sequence < first_sequence_) return nullptr;
    const uint64_t index = slots_head_ + (sequence - first_sequence_);
    return index < slots_.size() ? &slots_[static_cast<size_t>(index)] : nullptr;
}

void Session::release_next(Slot& slot) {
    if (!slot.holds_next) return;
    slot.holds_next = next_held_ = false;
    wake_owner();
}

void Session::settle(Slot& slot) {
    if (timing_ != nullptr) note_answered(slot);
    release_next(slot);
    slot.done = true;
    slot.pending = false;
    unanswered_ -= 1;
    unanswered_bytes_ -= slot.request_bytes;
    host_.queued_bytes_ -= slot.request_bytes;
    host_.large_bytes_ -= slot.large_bytes;
    host_.wake_waiting();
    wake_owner();
}

void Session::close(std::string_view reason) {
    if (closing_) return;
    closing_ = true;
    frame_ = Buffer();
    frame_filled_ = 0;
    host_.large_bytes_ -= take_frame_charge();
    host_.wake_waiting();
    backlog_ = Buffer();
    if (host_.may_log_close(now_)) {
        log_warn(kLog, "closing {} ({} listener, client id \"{}\"): {}", facts_->peer(),
                 facts_->listener, text_for_logs(facts_->client_id), reason);
    }
    wake_owner();
}

void Session::wake_owner() {
    if (in_event_ || wake_sent_) return;
    wake_sent_ = true;
    if (wake_) wake_();
}

}  // namespace millrace::api
