// src/api/delegation_tokens.cc: Create (38), Renew (39), Expire (40) and DescribeDelegationToken (41).
//
// Served: all in Kafka's versions. Behavior: changes are the active controller's
// (metadata/token_control), descriptions come from this node's image. Who is not known, and who logged in
// with a token, hears DELEGATION_TOKEN_REQUEST_NOT_ALLOWED before anything else: no token begets a token.
// Source: KafkaApis.handleCreateTokenRequest and its neighbours, ControllerApis, KIP-48, KIP-373.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "api/access.h"
#include "api/controller_call.h"
#include "api/lookup.h"
#include "api/served_apis.h"
#include "millrace/base/sha2.h"
#include "millrace/wire/gen/create_delegation_token_request.h"
#include "millrace/wire/gen/create_delegation_token_response.h"
#include "millrace/wire/gen/describe_delegation_token_request.h"
#include "millrace/wire/gen/describe_delegation_token_response.h"
#include "millrace/wire/gen/expire_delegation_token_request.h"
#include "millrace/wire/gen/expire_delegation_token_response.h"
#include "millrace/wire/gen/renew_delegation_token_request.h"
#include "millrace/wire/gen/renew_delegation_token_response.h"

namespace millrace::api {
namespace {

constexpr std::string_view kUser = "User";
constexpr std::string_view kAnonymous = "User:ANONYMOUS";

/// Whether the sender has shown who it is, other than by a token. Of what is forwarded the listener
/// says nothing: it is the controllers'.
bool may_ask(const RequestContext& context) {
    const ConnectionFacts& facts = *context.connection;
    if (facts.token_authenticated) return false;
    if (facts.forwarded) return true;
    return facts.security != SecurityProtocol::Plaintext &&
           !(facts.security == SecurityProtocol::Ssl && facts.principal == kAnonymous);
}

struct Principal {
    std::string type, name;
    std::string text() const { return type + ":" + name; }
};

Principal split_principal(const std::string& principal) {
    const size_t colon = principal.find(':');
    if (colon == std::string::npos) return {std::string(kUser), principal};
    return {principal.substr(0, colon), principal.substr(colon + 1)};
}

Principal owner_of(const RequestContext& context, const wire::CreateDelegationTokenRequest& request) {
    if (request.owner_principal_name && !request.owner_principal_name->empty()) {
        return {request.owner_principal_type.value_or(""), *request.owner_principal_name};
    }
    return split_principal(context.connection->principal);
}

void refuse(const RequestContext& context, const wire::CreateDelegationTokenRequest& request,
            Reply<wire::CreateDelegationTokenResponse>& reply, ErrorCode error) {
    wire::CreateDelegationTokenResponse response;
    response.error_code = code(error);
    Principal owner = owner_of(context, request);
    Principal requester = split_principal(context.connection->principal);
    response.principal_type = std::move(owner.type);
    response.principal_name = std::move(owner.name);
    response.token_requester_principal_type = std::move(requester.type);
    response.token_requester_principal_name = std::move(requester.name);
    response.issue_timestamp_ms = response.expiry_timestamp_ms = response.max_timestamp_ms = -1;
    reply.send(std::move(response));
}

template <class Response>
void refuse(Reply<Response>& reply, ErrorCode error) {
    Response response;
    response.error_code = code(error);
    if constexpr (requires { response.expiry_timestamp_ms; }) response.expiry_timestamp_ms = -1;
    reply.send(std::move(response));
}

/// Those who may renew it, and those who made it, see it without a right.
bool concerns(const metadata::DelegationTokenImage& token, const std::string& principal) {
    return token.owner == principal || token.requester == principal ||
           std::find(token.renewers.begin(), token.renewers.end(), principal) != token.renewers.end();
}

using Described = wire::DescribeDelegationTokenResponse::DescribedDelegationToken;

Described describe(const std::string& secret, const std::string& id,
                   const metadata::DelegationTokenImage& token) {
    Described result;
    Principal owner = split_principal(token.owner);
    Principal requester = split_principal(token.requester);
    result.principal_type = std::move(owner.type);
    result.principal_name = std::move(owner.name);
    result.token_requester_principal_type = std::move(requester.type);
    result.token_requester_principal_name = std::move(requester.name);
    result.issue_timestamp = token.issue_ms;
    result.expiry_timestamp = token.expiration_ms;
    result.max_timestamp = token.max_ms;
    result.token_id = id;
    const auto hmac = hmac_sha2(ShaKind::Sha512, ByteView(secret), ByteView(id));
    result.hmac = Buffer::copy_of(ByteView(hmac.data(), hmac.size()));
    for (const std::string& renewer : token.renewers) {
        Principal one = split_principal(renewer);
        auto& entry = result.renewers.emplace_back();
        entry.principal_type = std::move(one.type);
        entry.principal_name = std::move(one.name);
    }
    return result;
}

}  // namespace

// --- who may ask

bool admit(const RequestContext& context, wire::CreateDelegationTokenRequest& request,
           Reply<wire::CreateDelegationTokenResponse>& reply) {
    if (!may_ask(context)) return true;  // that is said first
    const std::string owner = owner_of(context, request).text();
    if (owner == context.connection->principal ||
        context.may(Operation::CreateTokens, ResourceType::User, owner)) {
        return true;
    }
    refuse(context, request, reply, ErrorCode::DelegationTokenAuthorizationFailed);
    return false;
}

// The others need no right of their own: the controller looks whose token it is, and a description
// leaves out what may not be seen.

bool admit(const RequestContext&, wire::RenewDelegationTokenRequest&,
           Reply<wire::RenewDelegationTokenResponse>&) {
    return true;
}

bool admit(const RequestContext&, wire::ExpireDelegationTokenRequest&,
           Reply<wire::ExpireDelegationTokenResponse>&) {
    return true;
}

bool admit(const RequestContext&, wire::DescribeDelegationTokenRequest&,
           Reply<wire::DescribeDelegationTokenResponse>&) {
    return true;
}

// --- handlers

void handle(RequestContext&& context, wire::CreateDelegationTokenRequest request,
            Reply<wire::CreateDelegationTokenResponse> reply) {
    if (!may_ask(context)) {
        return refuse(context, request, reply, ErrorCode::DelegationTokenRequestNotAllowed);
    }
    const bool users = std::all_of(request.renewers.begin(), request.renewers.end(),
                                   [](const auto& one) { return one.principal_type == kUser; });
    if (!users) return refuse(context, request, reply, ErrorCode::InvalidPrincipalType);
    call_controller(context.shard(), std::move(request), requester_of(context), std::move(reply));
}

void handle(RequestContext&& context, wire::RenewDelegationTokenRequest request,
            Reply<wire::RenewDelegationTokenResponse> reply) {
    if (!may_ask(context)) return refuse(reply, ErrorCode::DelegationTokenRequestNotAllowed);
    call_controller(context.shard(), std::move(request), requester_of(context), std::move(reply));
}

void handle(RequestContext&& context, wire::ExpireDelegationTokenRequest request,
            Reply<wire::ExpireDelegationTokenResponse> reply) {
    if (!may_ask(context)) return refuse(reply, ErrorCode::DelegationTokenRequestNotAllowed);
    call_controller(context.shard(), std::move(request), requester_of(context), std::move(reply));
}

void handle(RequestContext&& context, wire::DescribeDelegationTokenRequest request,
            Reply<wire::DescribeDelegationTokenResponse> reply) {
    if (!may_ask(context)) return refuse(reply, ErrorCode::DelegationTokenRequestNotAllowed);
    const std::string secret = context.shard().config().text("delegation.token.secret.key");
    if (secret.empty()) return refuse(reply, ErrorCode::DelegationTokenAuthDisabled);
    std::set<std::string> owners;
    if (request.owners) {
        for (const auto& owner : *request.owners) owners.insert(owner.principal_type + ":" + owner.principal_name);
    }
    const auto is_named = [&](const std::string& principal) { return owners.contains(principal); };
    const auto is_wanted = [&](const metadata::DelegationTokenImage& token) {
        return !request.owners || is_named(token.owner) || is_named(token.requester) ||
               std::any_of(token.renewers.begin(), token.renewers.end(), is_named);
    };
    wire::DescribeDelegationTokenResponse response;
    for (const auto& [id, token] : context.shard().image().delegation_tokens) {
        if (!is_wanted(*token)) continue;
        if (concerns(*token, context.connection->principal) ||
            context.may(Operation::Describe, ResourceType::DelegationToken, id) ||
            context.may(Operation::DescribeTokens, ResourceType::User, token->owner)) {
            response.tokens.push_back(describe(secret, id, *token));
        }
    }
    reply.send(std::move(response));
}

}  // namespace millrace::api
