// src/api/session_home.h: what a session knows of the shards it asks, and what it is while it moves.
#pragma once

#include <cstdint>
#include <memory>

#include "api/home_choice.h"
#include "api/login.h"
#include "millrace/api/session.h"
#include "millrace/broker/fetch_sessions.h"
#include "millrace/broker/shard.h"

namespace millrace::api {

struct SessionHome {
    HomeChoice choice;
    int32_t fetch_session = 0;  // that the last Fetch left open; 0: none
    Instant paused_until{};     // Session::pause
};

/// A session between two requests.
struct SessionParts {
    std::shared_ptr<const ConnectionFacts> facts;
    std::unique_ptr<Login> login;  // done
    std::unique_ptr<SessionHome> home;
    std::unique_ptr<replication::FetchSession> fetch_session;
    Buffer frame;  // the beginning of the next request
    size_t frame_filled = 0;
    Buffer backlog;
    Instant muted_until{};
    bool large_frames = false;
    bool of_follower = false;
    bool has_share_sessions = false;
};

}  // namespace millrace::api
