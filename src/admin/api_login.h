// src/admin/api_login.h: how a command that runs for somebody reaches the cluster, and as whom.
//
// HTTP Basic carries the name and password of a Kafka user. Nothing is checked here: the command logs in with
// them at one of this node's listeners, whose answer counts, and so do the ACLs. Where no listener knows
// users, no user has to authenticate; where one does, the others are no way around it.
// Without passwords, a client certificate names the user (certificate_user.h), and the command assumes its principal.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/config/config.h"
#include "millrace/config/logins.h"
#include "millrace/metadata/image.h"

namespace millrace::admin {

struct Credentials {
    std::string user;
    std::string password;
    std::string token{};  // in place of the two: a bearer token, for a listener with OAUTHBEARER
};
/// Of an Authorization header; nothing when it is none of the kind Bearer.
std::optional<Credentials> parse_bearer(std::string_view authorization);
/// Of an Authorization header; nothing when it is none of the kind Basic.
std::optional<Credentials> parse_basic(std::string_view authorization);

enum class Authentication : uint8_t { None, Basic, Cookie, Certificate, Bearer };

struct ClientAccess {
    std::string server;         // "127.0.0.1:9092"
    std::string client_config;  // Kafka's client properties; empty where none are needed
    std::string principal = "User:ANONYMOUS";  // once that login has been accepted
    /// What the listener checks the password against. It changes when the user is removed or gets a new password.
    std::string stored_credential{};
    Authentication authentication = Authentication::None;
    std::optional<WallMs> expires{};  // of a token
    bool lacks_trust_store = false;   // the listener has TLS, and client_config names no authority
    size_t login_config_bytes = SIZE_MAX;  // the start of client_config, which does not depend on the client's address

    /// The request's own header names the user, and nothing has checked it yet.
    bool is_unverified() const {
        return authentication == Authentication::Basic || authentication == Authentication::Bearer;
    }
    /// A browser adds such credentials by itself.
    bool is_ambient() const {
        return authentication == Authentication::Cookie || authentication == Authentication::Certificate;
    }
    bool is_same_login(const ClientAccess& other) const {
        return principal == other.principal && stored_credential == other.stored_credential;
    }
};

/// The first broker listener that a command can use with a token.
struct TokenEntrance {
    const config::Listener* listener = nullptr;
    config::BearerListener bearer;
};
std::optional<TokenEntrance> token_entrance(const config::BrokerConfig& config,
                                            const metadata::BrokerConfigLayers& layers);
bool takes_passwords(const config::BrokerConfig& config, const metadata::BrokerConfigLayers& layers,
                     const metadata::Image& image);

/// Adds the client's address for the audit log. Without a trust store, the command also trusts
/// `node_certificates` (PEM), so that it reaches a node whose authority is private.
void complete_access(ClientAccess& access, const std::string& client_address,
                     const std::function<std::string()>& node_certificates);

/// Permission: a name and a password are needed. InvalidInput: the client certificate is missing or has no principal.
/// Unsupported: no listener can be used like this. The second line of a failure's message says what to do.
Result<ClientAccess> client_access(const config::BrokerConfig& config, const metadata::BrokerConfigLayers& layers,
                                   const metadata::Image& image, const std::optional<Credentials>& credentials,
                                   const std::string& certificate_subject = {});

}  // namespace millrace::admin
