// tests/unit/api/delegation_tokens_test.cc: a token is made, logs in by SCRAM, and begets no other.
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "millrace/base/encoding.h"
#include "millrace/base/error_code.h"
#include "millrace/security/sasl.h"
#include "millrace/wire/gen/create_delegation_token_request.h"
#include "millrace/wire/gen/create_delegation_token_response.h"
#include "millrace/wire/gen/describe_delegation_token_request.h"
#include "millrace/wire/gen/describe_delegation_token_response.h"
#include "millrace/wire/gen/sasl_authenticate_request.h"
#include "millrace/wire/gen/sasl_authenticate_response.h"
#include "millrace/wire/gen/sasl_handshake_request.h"
#include "millrace/wire/gen/sasl_handshake_response.h"
#include "unit/api/handler_world.h"

namespace millrace::api {
namespace {

using security::Mechanism;

metadata::ConfigMap settings() {
    return {{"delegation.token.secret.key", "secret"},
            {"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512"},
            {"listener.name.plaintext.plain.sasl.jaas.config",
             "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"a\";"}};
}

class DelegationTokensTest : public ::testing::Test {
  protected:
    /// Connects anew, and logs in. The answer to the last token.
    wire::SaslAuthenticateResponse log_in(security::SaslClient::Options options) {
        world.connect(SecurityProtocol::SaslPlaintext);
        wire::SaslHandshakeRequest handshake;
        handshake.mechanism = security::mechanism_name(options.mechanism);
        const auto offered = world.ask<wire::SaslHandshakeResponse>(handshake);
        EXPECT_TRUE(offered && offered->error_code == 0);
        security::SaslClient client(std::move(options));
        std::optional<std::string> token = client.first_token();
        wire::SaslAuthenticateResponse last;
        while (token) {
            wire::SaslAuthenticateRequest request;
            request.auth_bytes = Buffer::copy_of(*token);
            const auto answer = world.ask<wire::SaslAuthenticateResponse>(request);
            EXPECT_TRUE(answer.has_value());
            if (!answer) return last;
            last = *answer;
            if (last.error_code != 0) return last;
            token = *client.next_token(last.auth_bytes.view());
        }
        return last;
    }
    security::SaslClient::Options by_token(const wire::CreateDelegationTokenResponse& token) {
        return {Mechanism::ScramSha512, token.token_id, encode_base64(token.hmac.view()), "xyz", true};
    }

    HandlerWorld world{settings()};
};

TEST_F(DelegationTokensTest, FromItsCreationToItsEnd) {
    ASSERT_EQ(log_in({Mechanism::Plain, "alice", "a", {}}).error_code, 0);
    wire::CreateDelegationTokenRequest create;
    create.max_lifetime_ms = 60'000;
    const auto token = world.ask<wire::CreateDelegationTokenResponse>(create);
    ASSERT_TRUE(token && token->error_code == 0);
    EXPECT_EQ(token->principal_name, "alice");

    const auto login = log_in(by_token(*token));
    ASSERT_EQ(login.error_code, 0);
    EXPECT_GT(login.session_lifetime_ms, 50'000);
    EXPECT_LE(login.session_lifetime_ms, 60'000);
    const auto second = world.ask<wire::CreateDelegationTokenResponse>(create);
    ASSERT_TRUE(second);
    EXPECT_EQ(second->error_code, static_cast<int16_t>(ErrorCode::DelegationTokenRequestNotAllowed));
    // Once it is over, the connection serves nothing more, and nobody logs in with it again.
    world.node.run(seconds(61));
    wire::DescribeDelegationTokenRequest describe;
    EXPECT_FALSE(world.ask<wire::DescribeDelegationTokenResponse>(describe));
    EXPECT_TRUE(world.closed());
    EXPECT_EQ(log_in(by_token(*token)).error_code, static_cast<int16_t>(ErrorCode::SaslAuthenticationFailed));
}

TEST_F(DelegationTokensTest, WhoIsNotKnownHearsNothing) {
    for (const SecurityProtocol protocol : {SecurityProtocol::Plaintext, SecurityProtocol::Ssl}) {
        world.connect(protocol);
        const auto made = world.ask<wire::CreateDelegationTokenResponse>(wire::CreateDelegationTokenRequest{});
        ASSERT_TRUE(made);
        EXPECT_EQ(made->error_code, static_cast<int16_t>(ErrorCode::DelegationTokenRequestNotAllowed));
        EXPECT_EQ(made->max_timestamp_ms, -1);
    }
}

}  // namespace
}  // namespace millrace::api
