// tests/unit/security/sasl_test.cc: PLAIN and SCRAM, by RFC 7677's example and what clients send.
#include "millrace/base/encoding.h"
#include "millrace/security/sasl.h"

#include <gtest/gtest.h>

#include <map>

#include "millrace/base/rng.h"

namespace millrace::security {
namespace {

using Outcome = SaslStep::Outcome;

class Users final : public Credentials {
  public:
    Users() {
        passwords["alice"] = "alice-secret";
        for (const Mechanism mechanism : {Mechanism::ScramSha256, Mechanism::ScramSha512}) {
            scrams[{mechanism, "user"}] = make_scram_credential(
                mechanism, "pencil", *decode_base64("W22ZaJ0SNY7soEsUEjb6gQ=="), 4096);
        }
    }
    const std::string* plain_password(std::string_view user) const override {
        const auto found = passwords.find(user);
        return found == passwords.end() ? nullptr : &found->second;
    }
    std::optional<ScramCredential> scram(Mechanism mechanism,
                                         std::string_view user) const override {
        const auto found = scrams.find({mechanism, std::string(user)});
        return found == scrams.end() ? std::nullopt : std::optional(found->second);
    }
    std::map<std::string, std::string, std::less<>> passwords;
    std::map<std::pair<Mechanism, std::string>, ScramCredential> scrams;
};

SaslServer::Options scram_server(std::string nonce) {
    return {Mechanism::ScramSha256, std::move(nonce), "of this process", false};
}

SaslStep plain(std::string_view token) {
    return SaslServer({Mechanism::Plain, {}, "of this process", false}).step(ByteView(token), Users());
}

TEST(Sasl, PlainInTheOrderOfItsChecks) {
    using namespace std::string_view_literals;
    const SaslStep good = plain("\0alice\0alice-secret"sv);
    EXPECT_EQ(good.outcome, Outcome::Done);
    EXPECT_EQ(good.user, "alice");
    EXPECT_EQ(plain("alice\0alice\0alice-secret"sv).outcome, Outcome::Done);
    const std::pair<std::string_view, const char*> refused[] = {
        {"\0alice\0x"sv, "Authentication failed: Invalid username or password"},
        {"\0bob\0alice-secret"sv, "Authentication failed: Invalid username or password"},
        {"\0bob\0of this process"sv, "Authentication failed: Invalid username or password"},
        {"\0\0alice-secret"sv, "Authentication failed: username not specified"},
        {"\0alice\0"sv, "Authentication failed: password not specified"},
        {"alice\0alice-secret"sv, "Invalid SASL/PLAIN response: expected 3 tokens, got 2"},
        {""sv, "Invalid SASL/PLAIN response: expected 3 tokens, got 1"},
        {"\0a\0b\0c\0d"sv, "Invalid SASL/PLAIN response: expected 3 tokens, got 4"},
        {"bob\0alice\0alice-secret"sv,
         "Authentication failed: Client requested an authorization id that is different from "
         "username"},
    };
    for (const auto& [token, text] : refused) {
        const SaslStep step = plain(token);
        EXPECT_EQ(step.outcome, Outcome::Failed);
        EXPECT_EQ(step.error, text);
    }
}

TEST(Sasl, ScramExampleOfRfc7677) {
    SaslServer server(scram_server("%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"));
    const Users users;
    const std::string_view first = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    const SaslStep challenge = server.step(ByteView(first), users);
    EXPECT_EQ(challenge.outcome, Outcome::More);
    EXPECT_EQ(challenge.token,
              "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
    const std::string_view last =
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
        "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    const SaslStep done = server.step(ByteView(last), users);
    EXPECT_EQ(done.outcome, Outcome::Done);
    EXPECT_EQ(done.token, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    EXPECT_EQ(done.user, "user");
}

// Taken from librdkafka 2.0.2: its last message has the client's nonce twice.
TEST(Sasl, DoubledNonceOfOldLibrdkafka) {
    const std::string client = R"(3[fxh:HrMQV78^\2w0mY6Xx}:@-coV.f)";
    const std::string ours = "432vidnc3g4w40bz6qnr7t3gs";
    for (const bool doubled : {true, false}) {
        SaslServer server(scram_server(ours));
        const Users users;
        const std::string first = "n,,n=user,r=" + client;
        ASSERT_EQ(server.step(ByteView(first), users).outcome, Outcome::More);
        // The proof covers the text with the doubled nonce, and no other.
        const std::string last = "c=biws,r=" + (doubled ? client : "") + client + ours +
                                 ",p=ilJXrzyYY4aPxxoS1NN67MIFLS7Pl0Knq6N18uA4AXA=";
        EXPECT_EQ(server.step(ByteView(last), users).outcome, doubled ? Outcome::Done : Outcome::Failed);
    }
}

struct Attempt {
    std::string user = "user";
    std::string password = "pencil";
    std::string server_nonce = "abc";
    /// Changes the client's last message.
    std::string (*twist)(std::string) = nullptr;
};

SaslStep log_in(const Attempt& attempt, Mechanism mechanism = Mechanism::ScramSha256) {
    SaslClient client({mechanism, attempt.user, attempt.password, "xyz"});
    SaslServer server({mechanism, attempt.server_nonce, "secret", false});
    const Users users;
    const SaslStep challenge = server.step(ByteView(client.first_token()), users);
    EXPECT_EQ(challenge.outcome, Outcome::More);  // unknown users too
    auto answer = client.next_token(ByteView(challenge.token));
    EXPECT_TRUE(answer.ok() && answer->has_value());
    std::string last = **answer;
    if (attempt.twist != nullptr) last = attempt.twist(last);
    SaslStep end = server.step(ByteView(last), users);
    if (end.outcome == Outcome::Done) {
        const auto complete = client.next_token(ByteView(end.token));
        EXPECT_TRUE(complete.ok() && !complete->has_value());
    }
    return end;
}

std::string replaced(std::string text, std::string_view from, std::string_view to) {
    const size_t at = text.find(from);
    EXPECT_NE(at, std::string::npos);
    return text.replace(at, from.size(), to);
}

TEST(Sasl, ScramOfOurClientAndItsFaults) {
    EXPECT_EQ(log_in({}).outcome, Outcome::Done);
    EXPECT_EQ(log_in({}, Mechanism::ScramSha512).outcome, Outcome::Done);
    Attempt wrong;
    wrong.password = "pen";
    EXPECT_EQ(log_in(wrong).error,
              "Authentication failed during authentication due to invalid credentials with SASL "
              "mechanism SCRAM-SHA-256");
    Attempt unknown;
    unknown.user = "nobody";
    EXPECT_EQ(log_in(unknown).error, log_in(wrong).error);
    for (const auto twist : {
             +[](std::string text) { return replaced(text, "c=biws", "c=eSws"); },  // "y,,"
             +[](std::string text) { return replaced(text, "xyzabc", "xyzabd"); },
             +[](std::string text) { return replaced(text, "xyzabc", "xyz"); },
             +[](std::string text) { return replaced(text, "xyzabc", "abc"); },
             +[](std::string text) { return replaced(text, ",p=", ",m=1,p="); },
             +[](std::string text) { return text.substr(0, text.find(",p=")); },
             +[](std::string text) { return text.substr(0, text.find(",p=") + 3); },
             +[](std::string) { return std::string(); },
         }) {
        Attempt attempt;
        attempt.twist = twist;
        EXPECT_EQ(log_in(attempt).outcome, Outcome::Failed);
    }
}

TEST(Sasl, UnknownUsersHaveASaltOfTheirOwn) {
    const auto challenge = [](std::string_view first) {
        return SaslServer(scram_server("abc")).step(ByteView(first), Users()).token;
    };
    EXPECT_EQ(challenge("n,,n=nobody,r=x"), challenge("n,,n=nobody,r=x"));
    EXPECT_NE(challenge("n,,n=nobody,r=x"), challenge("n,,n=nothing,r=x"));
    // The id of a token is not the name of a user.
    EXPECT_NE(challenge("n,,n=user,r=x,tokenauth=true"), challenge("n,,n=user,r=x"));
}

TEST(Sasl, FirstMessagesOfScram) {
    const auto outcome = [](std::string_view first) {
        return SaslServer(scram_server("abc")).step(ByteView(first), Users()).outcome;
    };
    for (const char* good : {"n,,n=user,r=x", "y,,n=user,r=x", "n,a=user,n=user,r=x",
                             "n,,n=a=2Cb=3Dc,r=x", "n,,n=user,r=x,ext=1,other=2", "n,,n=K\xc3\xa4te,r=x"}) {
        EXPECT_EQ(outcome(good), Outcome::More) << good;
    }
    for (const char* bad : {"", "n", "n,,", "p=tls-unique,,n=user,r=x", "n,,n=user", "n,,n=,r=x",
                            "n,,n=user,r=", "n,,r=x,n=user", "n,,n=a=b,r=x", "n,,m=1,n=user,r=x",
                            "n,,n=user,r=x,m=1", "n,,n=user,r=x,", "n,x,n=user,r=x",
                            "n,a=other,n=user,r=x", "n,,n=\xff,r=x", "n,,n=user,r=x y"}) {
        EXPECT_EQ(outcome(bad), Outcome::Failed) << bad;
    }
}

TEST(Sasl, AFewRoundsAreNotEnough) {
    Users users;
    users.scrams[{Mechanism::ScramSha256, "weak"}] =
        make_scram_credential(Mechanism::ScramSha256, "pencil", {1, 2, 3}, 4095);
    const std::string_view first = "n,,n=weak,r=x";
    EXPECT_EQ(SaslServer(scram_server("abc")).step(ByteView(first), users).outcome, Outcome::Failed);
    SaslClient client({Mechanism::ScramSha256, "user", "pencil", "x"});
    (void)client.first_token();
    EXPECT_FALSE(client.next_token(ByteView(std::string_view("r=xy,s=AAAA,i=2000000000"))).ok());
}

TEST(Sasl, TheServerHasToKnowThePasswordToo) {
    SaslClient client({Mechanism::ScramSha256, "user", "pencil", "x"});
    (void)client.first_token();
    ASSERT_TRUE(client.next_token(ByteView(std::string_view("r=xy,s=AAAA,i=4096"))).ok());
    EXPECT_FALSE(client.next_token(ByteView(std::string_view("v=AAAA"))).ok());
}

TEST(Sasl, Base64BothWays) {
    Rng rng(17);
    for (size_t size = 0; size < 70; ++size) {
        std::vector<uint8_t> bytes(size);
        for (uint8_t& byte : bytes) byte = static_cast<uint8_t>(rng.next());
        std::string text = encode_base64({bytes.data(), bytes.size()});
        EXPECT_EQ(text.size() % 4, 0U);
        EXPECT_EQ(decode_base64(text), bytes);
        while (text.ends_with('=')) text.pop_back();
        EXPECT_EQ(decode_base64(text), bytes);
    }
    EXPECT_EQ(encode_base64(ByteView(std::string_view("n,,"))), "biws");
    EXPECT_FALSE(decode_base64("bi s"));
    EXPECT_FALSE(decode_base64("a"));
}

// KIP-48: the password is the HMAC of the id under the cluster's secret, which here is "secret".
TEST(Sasl, DelegationTokenInPlaceOfAUser) {
    constexpr const char* kId = "Vx1pPvMLQ0i1xgRvHzd8Sg";
    constexpr const char* kHmac =
        "l6sr+m3e94XZzpDD6AQ5Vcl4zn480QimnU0q5GeBGPhJajdbKt9AxoIfk5lLWy5wcocfiC2iTCEtiMK62cZPqA==";
    struct Tokens final : Credentials {
        const std::string* plain_password(std::string_view) const override { return nullptr; }
        std::optional<ScramCredential> scram(Mechanism mechanism, std::string_view user) const override {
            if (user != "both") return std::nullopt;
            return make_scram_credential(mechanism, "pencil", {1, 2, 3}, 4096);
        }
        std::optional<TokenCredential> token(Mechanism mechanism, std::string_view id) const override {
            if (id != kId && id != "both") return std::nullopt;
            return TokenCredential{make_scram_credential(mechanism, kHmac, {1, 2, 3}, 4096), "alice", WallMs{9}};
        }
    };
    const auto log_in_with = [](const std::string& user, const char* password, bool says_so) {
        SaslClient client({Mechanism::ScramSha512, user, password, "xyz", says_so});
        SaslServer server({Mechanism::ScramSha512, "abc", "secret", false});
        const std::string first = client.first_token();
        EXPECT_EQ(scram_user(ByteView(first)), user);
        const SaslStep challenge = server.step(ByteView(first), Tokens());
        const auto answer = client.next_token(ByteView(challenge.token));
        return server.step(ByteView(**answer), Tokens());
    };
    for (const bool says_so : {true, false}) {  // librdkafka cannot
        const SaslStep done = log_in_with(kId, kHmac, says_so);
        EXPECT_EQ(done.outcome, Outcome::Done);
        EXPECT_EQ(done.user, "alice");
        EXPECT_TRUE(done.by_token);
        EXPECT_EQ(done.expires, WallMs{9});
        EXPECT_EQ(log_in_with(kId, "pencil", says_so).outcome, Outcome::Failed);
    }
    // A user of the same name comes first, unless the client says what it shows.
    const SaslStep user = log_in_with("both", "pencil", false);
    EXPECT_EQ(user.user, "both");
    EXPECT_FALSE(user.by_token);
    EXPECT_EQ(log_in_with("both", "pencil", true).outcome, Outcome::Failed);
    EXPECT_EQ(log_in_with("both", kHmac, true).user, "alice");
}

TEST(Sasl, ConnectionStringsOfEventHubs) {
    using namespace std::string_literals;
    Users users;
    users.passwords["RootKey"] = "abc=";
    users.passwords["$ConnectionString"] = "Endpoint=sb://h/;SharedAccessKeyName=Whole;SharedAccessKey=abc=";
    const auto shown = [&](const std::string& text, bool apart) {
        SaslServer server({Mechanism::Plain, {}, "secret", false, apart});
        return server.step(ByteView("\0$ConnectionString\0"s + text), users);
    };
    const std::string good = "Endpoint=sb://acme.servicebus.windows.net/;sharedaccesskeyname=RootKey;"
                             "SharedAccessKey=abc=";
    EXPECT_EQ(shown(good, true).user, "RootKey");
    EXPECT_EQ(shown(good + ";", true).user, "RootKey");
    EXPECT_EQ(shown(good, false).outcome, Outcome::Failed);
    // Kafka's own rule: the whole string is a password.
    EXPECT_EQ(shown(users.passwords["$ConnectionString"], false).user, "$ConnectionString");
    for (const std::string& wrong :
         {good + "x", good + ";EntityPath=orders", "Endpoint=sb://h/;SharedAccessSignature=x"s, "SharedAccessKey=abc="s,
          "SharedAccessKeyName=RootKey"s, "x"s}) {
        const SaslStep step = shown(wrong, true);
        EXPECT_EQ(step.outcome, Outcome::Failed) << wrong;
        EXPECT_EQ(step.error, "Authentication failed: Invalid username or password");
        EXPECT_EQ(step.reason.find("abc"), std::string::npos);
    }
    EXPECT_NE(shown(good + ";EntityPath=orders", true).reason.find("EntityPath"), std::string::npos);
}

}  // namespace
}  // namespace millrace::security
