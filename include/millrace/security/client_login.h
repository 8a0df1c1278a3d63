// include/millrace/security/client_login.h: how a client of ours logs in: Kafka's frames out, answers in.
//
// SaslHandshake, then SaslAuthenticate until both sides are content, on a connection that carries
// nothing else meanwhile. Owner: the link (net) or tool that opened the connection.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/security/sasl.h"

namespace millrace::security {

class ClientLogin {
  public:
    ClientLogin(SaslClient::Options sasl, std::string client_id)
        : mechanism_(sasl.mechanism), asks_versions_(sasl.asks_versions), sasl_(std::move(sasl)), client_id_(std::move(client_id)) {}

    /// Whether on_answer() may take long: others are asked for tickets and tokens.
    bool blocks() const { return sasl_.blocks(); }
    /// The first request: header and body, without its size.
    Buffer begin();
    /// The next request, or nothing when the peer let us in. Permission: it refuses, and asking
    /// again would not help.
    Result<std::optional<Buffer>> on_answer(const Buffer& frame);
    /// How long the peer serves this login; 0: for ever. After the last answer.
    int64_t session_lifetime_ms() const { return session_lifetime_ms_; }

  private:
    template <class Request>
    Buffer request(const Request& body, int16_t version);

    Mechanism mechanism_;
    bool asks_versions_;
    int16_t authenticate_version_ = 1;  // the first that says how long the login lasts
    SaslClient sasl_;
    std::string client_id_;
    int32_t correlation_id_ = 0;
    bool shook_hands_ = false;
    int64_t session_lifetime_ms_ = 0;
};

}  // namespace millrace::security
