// include/millrace/security/sasl.h: one SASL login, token by token, as a server and as a client.
//
// PLAIN (RFC 4616), SCRAM (RFC 5802, 7677) and OAUTHBEARER (RFC 7628) as Apache Kafka speaks them: its
// error texts reach users. A login owns its own text only; credentials, nonces and secrets come from
// the caller. Sources: PlainSaslServer, ScramSaslServer, ScramSaslClient, ScramMessages,
// OAuthBearerSaslServer, OAuthBearerClientInitialResponse; KIP-48 for logins with delegation tokens.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"

namespace millrace::security {

enum class Mechanism : uint8_t { Plain, ScramSha256, ScramSha512, OauthBearer, Gssapi };
/// What a listener may offer, and a client speak.
inline constexpr Mechanism kMechanisms[] = {Mechanism::Plain, Mechanism::ScramSha256,
                                            Mechanism::ScramSha512, Mechanism::OauthBearer,
                                            Mechanism::Gssapi};
constexpr bool has_password(Mechanism mechanism) {
    return mechanism != Mechanism::OauthBearer && mechanism != Mechanism::Gssapi;
}
constexpr bool is_scram(Mechanism mechanism) {
    return mechanism == Mechanism::ScramSha256 || mechanism == Mechanism::ScramSha512;
}
/// "SCRAM-SHA-256"; a literal.
const char* mechanism_name(Mechanism mechanism);
/// Case counts, as in Kafka.
std::optional<Mechanism> find_mechanism(std::string_view name);

/// A password of SCRAM as it is stored: it proves a login and cannot make one.
struct ScramCredential {
    std::vector<uint8_t> salt;
    std::vector<uint8_t> stored_key;
    std::vector<uint8_t> server_key;
    int32_t iterations = 0;
};
/// A stored credential of fewer rounds is refused (RFC 7677).
inline constexpr int32_t kScramIterationsMin = 4096;

/// A delegation token in the place of a SCRAM user: its id is the name, its HMAC the password.
struct TokenCredential {
    ScramCredential keys;
    std::string owner;  // as whom it logs in
    WallMs expires;
};

/// Whom a token of OAUTHBEARER names.
struct BearerIdentity {
    std::string user;
    WallMs expires;
};

/// Who may log in where this login takes place.
class Credentials {
  public:
    /// The password of a PLAIN user; null when there is none of that name.
    virtual const std::string* plain_password(std::string_view user) const = 0;
    virtual std::optional<ScramCredential> scram(Mechanism mechanism,
                                                 std::string_view user) const = 0;
    /// Nothing when there is no such token, or it is over.
    virtual std::optional<TokenCredential> token(Mechanism mechanism, std::string_view id) const;
    /// An error says for the log what is wrong with the token, and quotes nothing of it.
    virtual Result<BearerIdentity> bearer(std::string_view token) const;

  protected:
    ~Credentials() = default;
};

/// What a server says to one token.
struct SaslStep {
    enum class Outcome : uint8_t { More, Done, Failed };
    Outcome outcome = Outcome::Failed;
    std::string token;  // for the client, unless Failed
    std::string user;   // Done: who it is
    std::string error;  // Failed: what the client may know
    std::string reason{};             // Failed: for the log, where it says more than `error`
    bool by_token = false;            // Done: with a delegation token
    std::optional<WallMs> expires{};  // Done: the end of what the client showed
};

/// The name in a client's first SCRAM token, so that its keys can be made ready; empty when it does
/// not parse.
std::string scram_user(ByteView token);
/// The JSON web token in a client's first token of OAUTHBEARER; empty when it does not parse.
std::string_view bearer_token(ByteView token);

/// The server's side of one login.
class SaslServer {
  public:
    struct Options {
        Mechanism mechanism = Mechanism::Plain;
        /// The server's part of a SCRAM nonce: printable, no comma, never the same twice.
        std::string nonce;
        /// Of this process: unknown SCRAM users get a salt from it that stays theirs.
        std::string secret;
        /// The connection has a login already; only the text of failures differs.
        bool again = false;
        /// PLAIN's user $ConnectionString shows a connection string of Azure Event Hubs: its key's name
        /// and the key are the user and the password.
        bool connection_strings = false;
    };
    explicit SaslServer(Options options) : options_(std::move(options)) {}

    Mechanism mechanism() const { return options_.mechanism; }
    /// The next token of the client. After Done and Failed the login is over.
    /// REQUIRES: not GSSAPI, whose steps are a library's (kerberos.h).
    SaslStep step(ByteView token, const Credentials& credentials);
    /// The end of a login that a library refuses; `reason` is for the log.
    SaslStep refuse(std::string reason) const;

  private:
    SaslStep plain(std::string_view token, const Credentials& credentials) const;
    SaslStep check_password(std::string_view user, std::string_view password,
                            const Credentials& credentials) const;
    SaslStep bearer(std::string_view token, const Credentials& credentials);
    SaslStep scram_first(std::string_view token, const Credentials& credentials);
    SaslStep scram_final(std::string_view token);
    SaslStep refused() const;

    Options options_;
    bool first_seen_ = false;
    // SCRAM, between the two tokens.
    std::string user_;
    std::string gs2_header_;
    std::string client_nonce_;
    std::string first_bare_;     // as received
    std::string server_first_;   // as sent
    ScramCredential credential_;
    bool known_ = false;
    std::optional<WallMs> expires_;  // of a delegation token
    // OAUTHBEARER, after a refusal that the client has yet to acknowledge.
    std::string refusal_;
    std::string refusal_reason_;
};

class KerberosClient;
class BearerTokens;
struct BearerSource;

/// As whom a node or a tool logs in by Kerberos.
struct KerberosUser {
    std::string keytab;     // empty: by tickets that somebody got already (kinit)
    std::string cache;      // of the tickets; empty: the host's usual one, or with a keytab one in memory
    std::string principal;  // "kafka/host@REALM"; may be empty where the tickets say it
    std::string service;    // of the peers: "kafka"
};

/// The client's side, for links between nodes and for tools.
class SaslClient {
  public:
    struct Options {
        Mechanism mechanism = Mechanism::Plain;
        std::string user;
        std::string password;
        std::string nonce;  // printable, no comma; SCRAM only
        /// SCRAM: the user is the id of a delegation token, the password its HMAC in base64.
        bool by_token = false;
        KerberosUser kerberos_user{};                 // GSSAPI: in place of a password
        std::shared_ptr<KerberosClient> kerberos{};   // GSSAPI: for this one login
        std::shared_ptr<const BearerSource> bearer_source{};  // OAUTHBEARER: in place of a password
        std::shared_ptr<BearerTokens> bearer{};               // OAUTHBEARER: gets them from there
        bool asks_versions = false;  // the server may be older than Kafka 2.2
    };
    explicit SaslClient(Options options) : options_(std::move(options)) {}

    /// Whether next_token() may take long, and begins the login: others are asked for tickets and tokens.
    bool blocks() const { return !has_password(options_.mechanism); }
    /// REQUIRES: !blocks().
    std::string first_token();
    /// The answer to what the server said; nothing when the login is complete. A server that does
    /// not know the password either is found out here.
    Result<std::optional<std::string>> next_token(ByteView from_server);

  private:
    Result<std::optional<std::string>> next_bearer_token(std::string_view said);

    Options options_;
    std::string first_bare_;
    std::string server_signature_;  // what the server's last token must prove
    bool final_sent_ = false;
};

/// The keys of a SCRAM password.
ScramCredential make_scram_credential(Mechanism mechanism, std::string_view password,
                                      std::vector<uint8_t> salt, int32_t iterations);

}  // namespace millrace::security
