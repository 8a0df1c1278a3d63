// src/admin/verified_logins.cc: one command for each new login, a few at a time.
#include "admin/verified_logins.h"

#include <utility>

#include "admin/api_command.h"
#include "admin/api_json.h"
#include "admin/command_answer.h"
#include "millrace/base/sha2.h"

namespace millrace::admin {

void VerifiedLogins::verify(const ClientAccess& access, env::Clock& clock, Verified done) {
    if (!access.is_unverified()) return done(nullptr);
    const std::string proof =
        access.client_config.substr(0, access.login_config_bytes) + '\0' + access.stored_credential;
    const std::vector<uint8_t> hash =
        hmac_sha2(ShaKind::Sha256, ByteView(secret_), ByteView(proof));
    std::string key(hash.begin(), hash.end());
    const auto known = verified_.find(key);
    if (known != verified_.end() && clock.now() < known->second) return done(nullptr);
    std::vector<Verified>& all = waiting_[key];
    all.push_back(std::move(done));
    if (all.size() > 1) return;
    // Without a stored credential nothing would tell that the user was removed.
    queued_.push_back({std::move(key), login_command(access), !access.stored_credential.empty(),
                       access.authentication == Authentication::Bearer, clock.now() + kWaitMax});
    start_commands(clock);
}

void VerifiedLogins::start_commands(env::Clock& clock) {
    while (commands_ < kCommandsMax && !queued_.empty()) {
        Queued login = std::move(queued_.front());
        queued_.pop_front();
        auto command =
            clock.now() < login.deadline ? runner_.start(std::move(login.command)) : nullptr;
        if (command == nullptr) {
            HttpResponse busy = api_error(503, "too many logins are under way", "Retry shortly.");
            busy.headers.emplace_back("retry-after", "1");
            finish(login.key, &busy);
            continue;
        }
        ++commands_;
        answer_with(std::move(command), ApiAnswer::Json,
                    Reply<HttpResponse>([this, alive = alive_.watch(), &clock,
                                         key = std::move(login.key), keeps = login.may_be_kept,
                                         is_token = login.is_token](const HttpResponse& result) {
                        if (!alive) return;
                        --commands_;
                        if (keeps && result.status == 200) {
                            if (verified_.size() >= kKeptMax) verified_.erase(verified_.begin());
                            verified_[key] =
                                is_token ? clock.now() + kTokenTrustTime : Instant::never();
                        }
                        finish(key, result.status == 200 ? nullptr : &result);
                        start_commands(clock);
                    }));
    }
}

void VerifiedLogins::finish(const std::string& key, const HttpResponse* failure) {
    auto all = waiting_.extract(key);
    for (Verified& done : all.mapped())
        done(failure);
}

}  // namespace millrace::admin
