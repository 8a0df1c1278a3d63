// src/api/session_move.cc: a session goes from one shard of the node to another, between two requests.
//
// Everything that a request did stands where it belongs once it is answered and nobody holds its slot any
// more: what the next one asks from another shard comes later. What was received of that goes along.
#include <utility>

#include "api/known_rights.h"
#include "api/request_timing.h"
#include "api/session_home.h"
#include "api/session_link.h"
#include "millrace/api/session.h"
#include "millrace/base/assert.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/share_requests.h"
#include "millrace/env/clock.h"

namespace millrace::api {

MovedSession::MovedSession(std::unique_ptr<SessionParts> parts) : parts_(std::move(parts)) {}
MovedSession::~MovedSession() = default;
MovedSession::MovedSession(MovedSession&&) noexcept = default;
MovedSession& MovedSession::operator=(MovedSession&&) noexcept = default;

const ConnectionFacts& MovedSession::facts() const { return *parts_->facts; }

/// Null where nobody moves: controllers' connections are all for the control shard.
SessionHome* Session::home() {
    if (home_ == nullptr && facts_->kind == ListenerKind::Broker) {
        home_ = std::make_unique<SessionHome>(SessionHome{HomeChoice(host_.here())});
    }
    return home_.get();
}

ShardId SessionHost::here() const {
    return shard_ == nullptr ? options_.shard_instead : shard_->shards().here();
}

std::optional<ShardId> Session::ask_home(Instant now) {
    return closing_ ? std::nullopt : home_->choice.speak(now);
}

void Session::pause(Instant now) {
    now_ = now;
    if (closing_ || home_ == nullptr || now < muted_until_) return;
    muted_until_ = home_->paused_until = now + kMovePauseMax;
}

bool Session::may_leave() const {
    const bool all_sent = in_flight() == 0 && unsent_bytes_ == 0 && timing_ == nullptr;
    const bool known = authenticated_ && (login_ == nullptr || login_->stage == LoginStage::Done);
    return home_ != nullptr && all_sent && known && !closing_ && link_->references == 1 &&
           !waiting_for_budget_ && frame_charge_ == 0;
}

MovedSession Session::leave() {
    MILLRACE_ASSERT(may_leave() && !in_event_, "a session leaves between two requests");
    auto parts = std::make_unique<SessionParts>();
    const bool only_paused = muted_until_ == home_->paused_until;
    parts->muted_until = only_paused ? Instant{} : muted_until_;
    if (home_->fetch_session != 0) {
        parts->fetch_session = host_.shard_->fetch_sessions().take(home_->fetch_session);
    }
    parts->facts = facts_;
    parts->login = std::move(login_);
    parts->home = std::move(home_);
    parts->frame = std::exchange(frame_, {});
    parts->frame_filled = std::exchange(frame_filled_, 0);
    parts->backlog = std::exchange(backlog_, {});
    parts->large_frames = large_frames_;
    parts->of_follower = of_follower_;
    parts->has_share_sessions = static_cast<bool>(std::exchange(end_share_sessions_, nullptr));
    closing_ = true;
    return MovedSession(std::move(parts));
}

Session::Session(SessionHost& host, MovedSession from, MoveFunction<void()> wake)
    : host_(host),
      facts_(std::move(from.parts_->facts)),
      wake_(std::move(wake)),
      link_(new SessionLink{this, 1}),
      frame_(std::move(from.parts_->frame)),
      frame_filled_(from.parts_->frame_filled),
      backlog_(std::move(from.parts_->backlog)),
      muted_until_(from.parts_->muted_until),
      large_frames_(from.parts_->large_frames),
      login_(std::move(from.parts_->login)),
      home_(std::move(from.parts_->home)),
      authenticated_(true),
      of_follower_(from.parts_->of_follower) {
    home_->choice.on_moved(host_.here());
    if (from.parts_->has_share_sessions) end_share_sessions_ = broker::share_connection_end(*host_.shard_, facts_->id);
    if (from.parts_->fetch_session == nullptr) return;
    host_.shard_->fetch_sessions().adopt(std::move(from.parts_->fetch_session));
}

}  // namespace millrace::api
