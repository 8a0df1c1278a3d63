// tools/cli/security/token_client.cc: delegation tokens of a cluster, and how a client logs in by one.
//
// Source: KIP-48, KIP-373.
#include "cli/security/token_client.h"

#include <fmt/core.h>

#include "cli/security/principal.h"
#include "millrace/base/encoding.h"
#include "millrace/security/jaas.h"
#include "millrace/wire/gen/create_delegation_token_request.h"
#include "millrace/wire/gen/create_delegation_token_response.h"
#include "millrace/wire/gen/describe_delegation_token_request.h"
#include "millrace/wire/gen/describe_delegation_token_response.h"
#include "millrace/wire/gen/expire_delegation_token_request.h"
#include "millrace/wire/gen/expire_delegation_token_response.h"
#include "millrace/wire/gen/renew_delegation_token_request.h"
#include "millrace/wire/gen/renew_delegation_token_response.h"

namespace millrace::cli {
namespace {

constexpr int16_t kVersionOfOwners = 3;

void check_token_error(int16_t error_code, const std::string& what) {
    try {
        check_error(error_code, std::nullopt, what);
    } catch (Failure& failure) {
        if (error_code == wire_error(ErrorCode::DelegationTokenAuthorizationFailed))
            failure.exit_code = kDenied;
        if (error_code == wire_error(ErrorCode::DelegationTokenNotFound))
            failure.exit_code = kNotFound;
        throw;
    }
}

/// The answers hold type and name apart; there is the one type.
std::string principal_text(const std::string& type, const std::string& name) { return type + ":" + name; }

Buffer hmac_of(const Token& token) {
    const auto bytes = decode_base64(token.hmac).value_or(std::vector<uint8_t>());
    return Buffer::copy_of(ByteView(bytes.data(), bytes.size()));
}

}  // namespace

Token create_token(Client& client, const NewToken& wanted) {
    Connection& connection = client.any();
    const int16_t version = connection.version_of<wire::CreateDelegationTokenRequest>();
    wire::CreateDelegationTokenRequest request;
    request.max_lifetime_ms = wanted.lifetime_ms;
    request.owner_principal_type.reset();
    request.owner_principal_name.reset();
    if (wanted.owner) {
        if (version < kVersionOfOwners) {
            throw Failure{kFailed, "the broker does not support creating tokens for other users",
                          "Remove --owner, and authenticate as the token's owner."};
        }
        request.owner_principal_type = kUserType;
        request.owner_principal_name = user_name(*wanted.owner);
    }
    for (const std::string& renewer : wanted.renewers) {
        auto& one = request.renewers.emplace_back();
        one.principal_type = kUserType;
        one.principal_name = user_name(renewer);
    }
    const auto response =
        connection.ask<wire::CreateDelegationTokenResponse>(request, version, client.deadline());
    check_token_error(response.error_code, "delegation token");
    Token token;
    token.id = response.token_id;
    token.hmac = encode_base64(response.hmac.view());
    token.owner = principal_text(response.principal_type, response.principal_name);
    token.requester = version < kVersionOfOwners
                          ? token.owner
                          : principal_text(response.token_requester_principal_type,
                                   response.token_requester_principal_name);
    for (const std::string& renewer : wanted.renewers)
        token.renewers.push_back(principal_of(renewer));
    token.issued_ms = response.issue_timestamp_ms;
    token.expires_ms = response.expiry_timestamp_ms;
    token.expires_at_most_ms = response.max_timestamp_ms;
    return token;
}

std::vector<Token> read_tokens(Client& client, const std::vector<std::string>& owners) {
    Connection& connection = client.any();
    const int16_t version = connection.version_of<wire::DescribeDelegationTokenRequest>();
    wire::DescribeDelegationTokenRequest request;
    request.owners.reset();
    for (const std::string& owner : owners) {
        if (!request.owners) request.owners.emplace();
        auto& one = request.owners->emplace_back();
        one.principal_type = kUserType;
        one.principal_name = user_name(owner);
    }
    const auto response =
        connection.ask<wire::DescribeDelegationTokenResponse>(request, version, client.deadline());
    check_token_error(response.error_code, "delegation tokens");
    std::vector<Token> tokens;
    for (const auto& one : response.tokens) {
        Token& token = tokens.emplace_back();
        token.id = one.token_id;
        token.hmac = encode_base64(one.hmac.view());
        token.owner = principal_text(one.principal_type, one.principal_name);
        token.requester = version < kVersionOfOwners
                              ? token.owner
                              : principal_text(one.token_requester_principal_type,
                                       one.token_requester_principal_name);
        for (const auto& renewer : one.renewers)
            token.renewers.push_back(principal_text(renewer.principal_type, renewer.principal_name));
        token.issued_ms = one.issue_timestamp;
        token.expires_ms = one.expiry_timestamp;
        token.expires_at_most_ms = one.max_timestamp;
    }
    return tokens;
}

int64_t renew_token(Client& client, const Token& token, int64_t period_ms) {
    wire::RenewDelegationTokenRequest request;
    request.hmac = hmac_of(token);
    request.renew_period_ms = period_ms;
    const auto response = client.ask<wire::RenewDelegationTokenResponse>(request);
    check_token_error(response.error_code, "token " + token.id);
    return response.expiry_timestamp_ms;
}

int64_t expire_token(Client& client, const Token& token, int64_t period_ms) {
    wire::ExpireDelegationTokenRequest request;
    request.hmac = hmac_of(token);
    request.expiry_time_period_ms = period_ms;
    const auto response = client.ask<wire::ExpireDelegationTokenResponse>(request);
    check_token_error(response.error_code, "token " + token.id);
    return response.expiry_timestamp_ms;
}

std::vector<std::pair<std::string, std::string>> token_login(const Token& token,
                                                             const std::string& servers,
                                                             const std::string& protocol,
                                                             const std::string& mechanism) {
    return {{"bootstrap.servers", servers},
            {"security.protocol", protocol},
            {"sasl.mechanism", mechanism},
            {"sasl.jaas.config",
             fmt::format("{} required username=\"{}\" password=\"{}\" tokenauth=\"true\";",
                         security::login_module_class(security::LoginModule::Scram), token.id,
                         token.hmac)}};
}

}  // namespace millrace::cli
