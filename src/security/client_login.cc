// src/security/client_login.cc: the requests of a login and what their answers mean.
#include "millrace/security/client_login.h"

#include "millrace/base/error_code.h"
#include "millrace/base/text.h"
#include "millrace/wire/gen/sasl_authenticate_request.h"
#include "millrace/wire/gen/sasl_authenticate_response.h"
#include "millrace/wire/gen/sasl_handshake_request.h"
#include "millrace/wire/gen/sasl_handshake_response.h"
#include "millrace/wire/headers.h"

namespace millrace::security {
namespace {

constexpr int16_t kHandshakeVersion = 1;     // tokens in requests of their own
constexpr int16_t kAuthenticateVersion = 1;  // the first that says how long the login lasts

template <class Response>
Result<Response> decode(const Buffer& frame, int16_t version, int32_t correlation_id) {
    wire::Reader reader(frame);
    const auto key = static_cast<wire::ApiKey>(Response::kApiKey);
    Response response;
    if (wire::decode_response_head(reader, key, version) != correlation_id ||
        !response.decode(reader, version)) {
        return {Errc::Corrupt, "cannot parse the SASL response"};
    }
    return response;
}

}  // namespace

template <class Request>
Buffer ClientLogin::request(const Request& body) {
    const auto key = static_cast<wire::ApiKey>(Request::kApiKey);
    const int16_t version = shook_hands_ ? kAuthenticateVersion : kHandshakeVersion;
    wire::Writer writer;
    wire::encode_request_head(writer, {key, version, ++correlation_id_, client_id_});
    body.encode(writer, version);
    MILLRACE_ASSERT(writer.ok(), "a request made here fits its version");
    return writer.finish_flat();
}

Buffer ClientLogin::begin() {
    wire::SaslHandshakeRequest handshake;
    handshake.mechanism = mechanism_name(mechanism_);
    return request(handshake);
}

Result<std::optional<Buffer>> ClientLogin::on_answer(const Buffer& frame) {
    std::optional<std::string> token;
    if (!shook_hands_) {
        MILLRACE_TRY_ASSIGN(const auto answer, decode<wire::SaslHandshakeResponse>(
                                                   frame, kHandshakeVersion, correlation_id_));
        if (answer.error_code != 0) {
            const std::string known = joined(answer.mechanisms, ", ");
            return Status(Errc::Permission,
                          std::string("the server does not accept ") + mechanism_name(mechanism_) +
                              (known.empty() ? "" : ", only " + known));
        }
        shook_hands_ = true;
        if (blocks()) {
            MILLRACE_TRY_ASSIGN(token, sasl_.next_token({}));
        } else {
            token = sasl_.first_token();
        }
    } else {
        MILLRACE_TRY_ASSIGN(const auto answer, decode<wire::SaslAuthenticateResponse>(
                                                   frame, kAuthenticateVersion, correlation_id_));
        if (answer.error_code != 0) {
            return Status(Errc::Permission,
                          answer.error_message.value_or(std::string(
                              error_code_name(static_cast<ErrorCode>(answer.error_code)))));
        }
        session_lifetime_ms_ = answer.session_lifetime_ms;
        MILLRACE_TRY_ASSIGN(token, sasl_.next_token(answer.auth_bytes));
    }
    if (!token) return std::optional<Buffer>();
    wire::SaslAuthenticateRequest next;
    next.auth_bytes = Buffer::copy_of(*token);
    return std::optional(request(next));
}

}  // namespace millrace::security
