// src/admin/verified_logins.h: passwords and tokens that a command has logged in with.
//
// Serializers and devices send their password with every request. A command verifies it once. The
// result is kept while the user's stored credential stays the same. On the control shard.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/api_login.h"
#include "millrace/admin/command_runner.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/env/clock.h"

namespace millrace::admin {

class VerifiedLogins {
  public:
    /// Beyond it, a new one replaces an arbitrary one.
    static constexpr size_t kKeptMax = 65'536;
    /// The other places for commands remain for administration.
    static constexpr size_t kCommandsMax = kAnswersAtOnceMax / 2;
    /// A login that has waited this long for its turn gets 503. The connections limit how many
    /// wait.
    static constexpr Duration kWaitMax = seconds(30);
    /// A token is verified again after this time, because its issuer may have withdrawn the key.
    static constexpr Duration kTokenTrustTime = seconds(300);
    /// Null if the login is valid.
    using Verified = MoveFunction<void(const HttpResponse* failure)>;

    VerifiedLogins(CommandRunner& runner, std::string secret)
        : runner_(runner), secret_(std::move(secret)) {}

    /// May call `done` before it returns.
    void verify(const ClientAccess& access, env::Clock& clock, Verified done);

  private:
    struct Queued {
        std::string key;
        Command command;
        bool may_be_kept = false;
        bool is_token = false;
        Instant deadline;
    };

    void start_commands(env::Clock& clock);
    void finish(const std::string& key, const HttpResponse* failure);

    CommandRunner& runner_;
    std::string secret_;
    /// Both by a keyed hash of the user, the password and the stored credential.
    std::map<std::string, Instant> verified_;  // until when
    std::map<std::string, std::vector<Verified>> waiting_;
    std::deque<Queued> queued_;
    size_t commands_ = 0;
    Lifetime alive_;
};

}  // namespace millrace::admin
