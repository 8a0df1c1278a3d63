// src/security/sasl.cc: the names of mechanisms, PLAIN, and both sides of SCRAM.
#include "millrace/security/sasl.h"

#include <utility>

#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "millrace/security/kerberos.h"
#include "security/connection_string.h"
#include "security/scram_text.h"

namespace millrace::security {
namespace {

constexpr size_t kSaltBytes = 26;  // as Kafka's own, so that made up ones look alike
/// A server that asks for more rounds wants to keep this node busy.
constexpr int32_t kScramIterationsMax = 1'000'000;
constexpr std::string_view kNoBinding = "n,,";
constexpr std::string_view kWrongPassword = "Authentication failed: Invalid username or password";

ByteView view(const std::vector<uint8_t>& bytes) { return {bytes.data(), bytes.size()}; }

ShaKind hash_of(Mechanism mechanism) {
    return mechanism == Mechanism::ScramSha512 ? ShaKind::Sha512 : ShaKind::Sha256;
}

SaslStep failed(std::string error) { return {SaslStep::Outcome::Failed, {}, {}, std::move(error)}; }

/// Takes the same time for every wrong password, whatever its length.
bool same_secret(std::string_view a, std::string_view b) {
    return equal_in_constant_time(view(sha2(ShaKind::Sha256, ByteView(a))),
                                  view(sha2(ShaKind::Sha256, ByteView(b))));
}

/// What a SCRAM user who does not exist is asked to prove: the same each time, so that nobody
/// learns from it which names exist.
ScramCredential made_up_credential(Mechanism mechanism, std::string_view secret,
                                   std::string_view user) {
    constexpr std::string_view kDigits = "0123456789abcdefghijklmnopqrstuvwxyz";
    const std::string text = std::string(mechanism_name(mechanism)) + "," + std::string(user);
    const auto bits = hmac_sha2(ShaKind::Sha512, ByteView(secret), ByteView(text));
    ScramCredential credential;
    for (size_t i = 0; i < kSaltBytes; ++i) {
        credential.salt.push_back(static_cast<uint8_t>(kDigits[bits[i] % kDigits.size()]));
    }
    credential.stored_key.assign(digest_size(hash_of(mechanism)), 0);
    credential.server_key = credential.stored_key;
    credential.iterations = kScramIterationsMin;
    return credential;
}

std::string server_first_message(std::string_view nonce, const ScramCredential& credential) {
    return "r=" + std::string(nonce) + ",s=" + encode_base64(view(credential.salt)) +
           ",i=" + std::to_string(credential.iterations);
}

std::vector<uint8_t> exclusive_or(std::vector<uint8_t> a, const std::vector<uint8_t>& b) {
    for (size_t i = 0; i < a.size(); ++i) a[i] = static_cast<uint8_t>(a[i] ^ b[i]);
    return a;
}

}  // namespace

const char* mechanism_name(Mechanism mechanism) {
    switch (mechanism) {
        case Mechanism::Plain: return "PLAIN";
        case Mechanism::ScramSha256: return "SCRAM-SHA-256";
        case Mechanism::ScramSha512: return "SCRAM-SHA-512";
        case Mechanism::OauthBearer: return "OAUTHBEARER";
        case Mechanism::Gssapi: return "GSSAPI";
    }
    MILLRACE_UNREACHABLE("a mechanism");
}

std::optional<Mechanism> find_mechanism(std::string_view name) {
    for (const Mechanism mechanism : kMechanisms) {
        if (name == mechanism_name(mechanism)) return mechanism;
    }
    return std::nullopt;
}

std::optional<TokenCredential> Credentials::token(Mechanism, std::string_view) const {
    return std::nullopt;
}

Result<BearerIdentity> Credentials::bearer(std::string_view) const {
    return Status(Errc::Unsupported, "this listener does not accept bearer tokens");
}

SaslStep SaslServer::refused() const {
    return failed("Authentication failed during " +
                  std::string(options_.again ? "re-authentication" : "authentication") +
                  " due to invalid credentials with SASL mechanism " +
                  mechanism_name(options_.mechanism));
}

SaslStep SaslServer::refuse(std::string reason) const {
    SaslStep step = refused();
    step.reason = std::move(reason);
    return step;
}

SaslStep SaslServer::step(ByteView token, const Credentials& credentials) {
    MILLRACE_ASSERT(options_.mechanism != Mechanism::Gssapi, "a library's business");
    if (options_.mechanism == Mechanism::Plain) return plain(token.text(), credentials);
    if (options_.mechanism == Mechanism::OauthBearer) return bearer(token.text(), credentials);
    if (first_seen_) return scram_final(token.text());
    first_seen_ = true;
    return scram_first(token.text(), credentials);
}

// authzid NUL user NUL password, checked in Kafka's order.
SaslStep SaslServer::plain(std::string_view token, const Credentials& credentials) const {
    constexpr size_t kParts = 3;
    std::string_view parts[kParts + 1];
    size_t count = 0;
    for (std::string_view rest = token; count < kParts + 1; ++count) {
        const size_t end = rest.find('\0');
        parts[count] = rest.substr(0, end);
        if (end == std::string_view::npos) {
            ++count;
            break;
        }
        rest.remove_prefix(end + 1);
    }
    if (count != kParts) {
        return failed("Invalid SASL/PLAIN response: expected 3 tokens, got " +
                      std::to_string(count));
    }
    const auto [authzid, user, password] = std::tuple(parts[0], parts[1], parts[2]);
    if (user.empty()) return failed("Authentication failed: username not specified");
    if (password.empty()) return failed("Authentication failed: password not specified");
    SaslStep result;
    if (options_.connection_strings && user == kConnectionStringUser) {
        const ConnectionString shown = parse_connection_string(password);
        if (!shown.fault.empty()) {
            result = failed(std::string(kWrongPassword));
            result.reason = shown.fault;
            return result;
        }
        result = check_password(shown.key_name, shown.key, credentials);
    } else {
        result = check_password(user, password, credentials);
    }
    if (result.outcome == SaslStep::Outcome::Done && !authzid.empty() && authzid != user) {
        return failed("Authentication failed: Client requested an authorization id that is "
                      "different from username");
    }
    return result;
}

SaslStep SaslServer::check_password(std::string_view user, std::string_view password,
                                    const Credentials& credentials) const {
    const std::string* expected = credentials.plain_password(user);
    const bool same = same_secret(password, expected != nullptr ? *expected : options_.secret);
    if (!same || expected == nullptr) return failed(std::string(kWrongPassword));
    return {SaslStep::Outcome::Done, {}, std::string(user), {}};
}

std::string scram_user(ByteView token) {
    const auto message = parse_client_first(token.text());
    return message ? message->user : std::string();
}

SaslStep SaslServer::scram_first(std::string_view token, const Credentials& credentials) {
    const auto message = parse_client_first(token);
    if (!message) return refused();
    if (!message->authzid.empty() && message->authzid != message->user) {
        return failed("Authentication failed: Client requested an authorization id that is "
                      "different from username");
    }
    // The id of a delegation token is no user's name, though there may be a user called so. Clients
    // that cannot say tokenauth=true (librdkafka) are understood all the same: ids are unique.
    auto stored = message->by_token ? std::nullopt
                                    : credentials.scram(options_.mechanism, message->user);
    if (stored && stored->iterations < kScramIterationsMin) return refused();
    user_ = message->user;
    if (!stored) {
        if (auto by_token = credentials.token(options_.mechanism, message->user)) {
            stored = std::move(by_token->keys);
            user_ = std::move(by_token->owner);
            expires_ = by_token->expires;
        }
    }
    known_ = stored.has_value();
    credential_ = known_ ? *std::move(stored)
                         : made_up_credential(options_.mechanism, options_.secret, message->user);
    gs2_header_ = message->gs2_header;
    client_nonce_ = message->nonce;
    first_bare_ = message->bare;
    server_first_ = server_first_message(client_nonce_ + options_.nonce, credential_);
    return {SaslStep::Outcome::More, server_first_, {}, {}};
}

SaslStep SaslServer::scram_final(std::string_view token) {
    const auto message = parse_client_final(token);
    if (!message || view(message->binding) != ByteView(gs2_header_)) return refused();
    // librdkafka before 2.6.1 puts its own part in front once more; ours is compared all the same.
    const std::string nonce = client_nonce_ + options_.nonce;
    if (message->nonce != nonce && message->nonce != client_nonce_ + nonce) return refused();

    const ShaKind hash = hash_of(options_.mechanism);
    if (message->proof.size() != digest_size(hash)) return refused();
    const std::string said =
        first_bare_ + "," + server_first_ + "," + std::string(message->without_proof);
    const auto signature = hmac_sha2(hash, view(credential_.stored_key), ByteView(said));
    const auto client_key = exclusive_or(message->proof, signature);
    const bool proved =
        equal_in_constant_time(view(sha2(hash, view(client_key))), view(credential_.stored_key));
    if (!proved || !known_) return refused();
    const auto proof = hmac_sha2(hash, view(credential_.server_key), ByteView(said));
    SaslStep done{SaslStep::Outcome::Done, "v=" + encode_base64(view(proof)), user_, {}};
    done.by_token = expires_.has_value();
    done.expires = expires_;
    return done;
}

std::string SaslClient::first_token() {
    MILLRACE_ASSERT(!blocks(), "its first token takes time");
    if (options_.mechanism == Mechanism::Plain) {
        return '\0' + options_.user + '\0' + options_.password;
    }
    first_bare_ = "n=" + escape_scram_name(options_.user) + ",r=" + options_.nonce;
    if (options_.by_token) first_bare_ += ",tokenauth=true";
    return std::string(kNoBinding) + first_bare_;
}

Result<std::optional<std::string>> SaslClient::next_token(ByteView from_server) {
    const std::string_view said = from_server.text();
    if (options_.mechanism == Mechanism::Gssapi) {
        if (options_.kerberos == nullptr) return Status(Errc::Corrupt, "the server sent an unexpected SASL message");
        return options_.kerberos->step(from_server);
    }
    if (options_.mechanism == Mechanism::OauthBearer) return next_bearer_token(said);
    if (options_.mechanism == Mechanism::Plain) return std::optional<std::string>();
    if (final_sent_) {
        if (said == server_signature_) return std::optional<std::string>();
        return Status(Errc::Permission, "the server's SCRAM signature is invalid");
    }
    const auto message = parse_server_first(said);
    if (!message || message->nonce.size() <= options_.nonce.size() ||
        !message->nonce.starts_with(options_.nonce)) {
        return Status(Errc::Corrupt, "the server's SCRAM message is malformed");
    }
    if (message->iterations < kScramIterationsMin || message->iterations > kScramIterationsMax) {
        return Status(Errc::LimitExceeded, "the server requests an unsupported count of " +
                                               std::to_string(message->iterations) +
                                               " SCRAM iterations");
    }
    const ShaKind hash = hash_of(options_.mechanism);
    const auto salted =
        pbkdf2_sha2(hash, ByteView(options_.password), view(message->salt), message->iterations);
    const auto client_key = hmac_sha2(hash, view(salted), ByteView(std::string_view("Client Key")));
    const auto server_key = hmac_sha2(hash, view(salted), ByteView(std::string_view("Server Key")));
    const std::string without_proof =
        "c=" + encode_base64(ByteView(kNoBinding)) + ",r=" + std::string(message->nonce);
    const std::string all = first_bare_ + "," + std::string(said) + "," + without_proof;
    const auto signature = hmac_sha2(hash, view(sha2(hash, view(client_key))), ByteView(all));
    server_signature_ = "v=" + encode_base64(view(hmac_sha2(hash, view(server_key), ByteView(all))));
    final_sent_ = true;
    return std::optional(without_proof +
                         ",p=" + encode_base64(view(exclusive_or(client_key, signature))));
}

ScramCredential make_scram_credential(Mechanism mechanism, std::string_view password,
                                      std::vector<uint8_t> salt, int32_t iterations) {
    const ShaKind hash = hash_of(mechanism);
    const auto salted = pbkdf2_sha2(hash, ByteView(password), view(salt), iterations);
    const auto client_key = hmac_sha2(hash, view(salted), ByteView(std::string_view("Client Key")));
    ScramCredential credential;
    credential.salt = std::move(salt);
    credential.stored_key = sha2(hash, view(client_key));
    credential.server_key = hmac_sha2(hash, view(salted), ByteView(std::string_view("Server Key")));
    credential.iterations = iterations;
    return credential;
}

}  // namespace millrace::security
