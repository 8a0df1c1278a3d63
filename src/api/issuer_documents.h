// src/api/issuer_documents.h: the keys of the issuers whose tokens OAUTHBEARER listeners take.
//
// One shard reads the documents, one at a time for each issuer, and sends the outcome to the others.
// An issuer that hangs therefore occupies one background thread, and a revoked key ends on all shards.
// Every shard keeps the last good set of keys.
// Owner: SessionHost.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/api/session.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/config/logins.h"
#include "millrace/env/env.h"
#include "millrace/env/timer.h"
#include "millrace/security/issuer_keys.h"

namespace millrace::api {

class IssuerDocuments {
  public:
    /// Sends the outcome of a read to the other shards.
    using News = MoveFunction<void(const std::string& issuer, std::shared_ptr<const Result<std::string>> document)>;
    /// Calls read() on the shard that reads.
    using AskReader = MoveFunction<void(const config::BearerListener& listener)>;
    /// `fetch` may be null where there is no https. `ask_reader` is empty on the shard that reads.
    IssuerDocuments(env::Env& env, FetchDocument fetch, News news, AskReader ask_reader)
        : env_(env), fetch_(fetch), news_(std::move(news)), ask_reader_(std::move(ask_reader)) {}

    /// Whether a token with this key had better wait until its issuer's document was read: then()
    /// runs after that, on this shard. False: nothing is read, and `then` is dropped.
    bool wait(const config::BearerListener& listener, std::string_view key_id, MoveFunction<void()> then);
    /// Empty when no document was read yet.
    const security::JsonWebKeys& keys(const config::BearerListener& listener);
    /// Starts to read the issuer's document, unless a read is under way.
    void read(const config::BearerListener& listener);
    /// What the reading shard's News says.
    void take(const std::string& issuer, const Result<std::string>& document);

  private:
    struct Issuer {
        explicit Issuer(const config::BearerListener& listener);
        security::IssuerKeys keys;
        std::vector<MoveFunction<void()>> waiting;
        env::Timer refresh_timer{};
        std::string logged_problem;
        Instant logged_at{};
    };

    /// Never to be printed: it holds the password of the trust store.
    static std::string name_of(const config::BearerListener& listener);
    Issuer& issuer_of(const config::BearerListener& listener);
    void on_read(const config::BearerListener& listener, const Result<std::string>& document);
    static void go_on(Issuer& issuer);

    env::Env& env_;
    FetchDocument fetch_;
    News news_;
    AskReader ask_reader_;
    std::map<std::string, Issuer> issuers_;  // by address; as many as the config names
    Lifetime alive_;
};

}  // namespace millrace::api
