// src/security/client_login.cc: the requests of a login and what their answers mean.
#include "millrace/security/client_login.h"

#include "millrace/base/error_code.h"
#include "millrace/base/text.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/api_versions_response.h"
#include "millrace/wire/gen/sasl_authenticate_request.h"
#include "millrace/wire/gen/sasl_authenticate_response.h"
#include "millrace/wire/gen/sasl_handshake_request.h"
#include "millrace/wire/gen/sasl_handshake_response.h"
#include "millrace/wire/headers.h"

namespace millrace::security {
namespace {

constexpr int16_t kHandshakeVersion = 1;     // tokens in requests of their own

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
Buffer ClientLogin::request(const Request& body, int16_t version) {
    const auto key = static_cast<wire::ApiKey>(Request::kApiKey);
    wire::Writer writer;
    wire::encode_request_head(writer, {key, version, ++correlation_id_, client_id_});
    body.encode(writer, version);
    MILLRACE_ASSERT(writer.ok(), "a request made here fits its version");
    return writer.finish_flat();
}

Buffer ClientLogin::begin() {
    if (asks_versions_) return request(wire::ApiVersionsRequest(), 0);
    wire::SaslHandshakeRequest handshake;
    handshake.mechanism = mechanism_name(mechanism_);
    return request(handshake, kHandshakeVersion);
}

Result<std::optional<Buffer>> ClientLogin::on_answer(const Buffer& frame) {
    if (std::exchange(asks_versions_, false)) {
        MILLRACE_TRY_ASSIGN(const auto served, decode<wire::ApiVersionsResponse>(frame, 0, correlation_id_));
        for (const auto& api : served.api_keys) {
            if (api.api_key == wire::SaslAuthenticateRequest::kApiKey && api.max_version == 0) authenticate_version_ = 0;
        }
        return std::optional(begin());
    }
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
                                                   frame, authenticate_version_, correlation_id_));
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
    return std::optional(request(next, authenticate_version_));
}

}  // namespace millrace::security
