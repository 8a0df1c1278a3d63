// tests/unit/admin/api_login_test.cc: with which listener, mechanism and words a command logs in for somebody.
#include "admin/api_login.h"

#include <gtest/gtest.h>

#include "millrace/base/encoding.h"
#include "millrace/base/java_properties.h"
#include "millrace/security/assumed_principal.h"
#include "millrace/security/jaas.h"

namespace millrace::admin {
namespace {

constexpr const char* kPlain = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" "
                               "password=\"n\" user_node=\"n\" user_alice=\"a\";";

metadata::ConfigMap node_config(const std::string& listeners, const std::string& protocols) {
    return {{"process.roles", "broker,controller"},
            {"node.id", "1"},
            {"controller.listener.names", "CONTROLLER"},
            {"controller.quorum.bootstrap.servers", "127.0.0.1:9093"},
            {"listeners", listeners + ",CONTROLLER://127.0.0.1:9093"},
            {"listener.security.protocol.map", protocols + ",CONTROLLER:PLAINTEXT"},
            {"log.dirs", "/tmp/nowhere"}};
}

Result<ClientAccess> access(const metadata::ConfigMap& raw, const std::optional<Credentials>& who,
                            const metadata::Image& image = *metadata::empty_image(), const std::string& subject = {}) {
    const auto config = config::make_broker_config(raw);
    EXPECT_TRUE(config.ok()) << config.status().message();
    return client_access(*config, config::config_layers(*config, nullptr, nullptr), image, who, subject);
}

std::string value_of(const std::string& properties, const std::string& key) {
    for (const JavaProperty& property : read_java_properties(properties)) {
        if (property.key == key) return property.value;
    }
    return "";
}

TEST(ApiLoginTest, ReadsBasic) {
    const auto found = parse_basic("Basic YWxpY2U6cGE6c3M=");
    ASSERT_TRUE(found);
    EXPECT_EQ(found->user, "alice");
    EXPECT_EQ(found->password, "pa:ss");
    for (const char* text : {"", "Basic", "Bearer YWxpY2U6eA==", "Basic !", "Basic YWxpY2U=", "Basic OnBhc3M="}) {
        EXPECT_FALSE(parse_basic(text)) << text;
    }
}

TEST(ApiLoginTest, NobodyLogsInWhereNobodyHasTo) {
    const auto raw = node_config("INSIDE://:9092", "INSIDE:PLAINTEXT");
    auto config = raw;
    config["inter.broker.listener.name"] = "INSIDE";
    const auto found = access(config, std::nullopt);
    ASSERT_TRUE(found.ok()) << found.status().message();
    EXPECT_EQ(found->server, "127.0.0.1:9092");
    EXPECT_EQ(found->client_config, "");
}

/// An open listener beside one with logins is no way around them.
TEST(ApiLoginTest, UsersAreAskedForWhereAListenerKnowsThem) {
    auto raw = node_config("INSIDE://127.0.0.1:9092,CLIENTS://127.0.0.1:9094", "INSIDE:PLAINTEXT,CLIENTS:SASL_PLAINTEXT");
    raw["inter.broker.listener.name"] = "INSIDE";
    raw["sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-512";
    raw["listener.name.clients.plain.sasl.jaas.config"] = kPlain;
    EXPECT_EQ(access(raw, std::nullopt).status().errc(), Errc::Permission);
    const auto alice = access(raw, Credentials{"alice", "a"});
    ASSERT_TRUE(alice.ok()) << alice.status().message();
    EXPECT_EQ(alice->server, "127.0.0.1:9094");
    EXPECT_EQ(value_of(alice->client_config, "sasl.mechanism"), "PLAIN");
    metadata::Image image;
    constexpr int8_t kSha512 = 2;
    image.scram.set(metadata::ScramKey(kSha512, "bob"), std::make_shared<const metadata::ScramImage>());
    const auto bob = access(raw, Credentials{"bob", "b"}, image);
    ASSERT_TRUE(bob.ok());
    EXPECT_EQ(value_of(bob->client_config, "sasl.mechanism"), "SCRAM-SHA-512");
}

/// No password may become another property, another option or another user.
TEST(ApiLoginTest, PasswordsStayWhatTheyAre) {
    auto raw = node_config("CLIENTS://127.0.0.1:9094", "CLIENTS:SASL_PLAINTEXT");
    raw["inter.broker.listener.name"] = "CLIENTS";
    raw["sasl.enabled.mechanisms"] = "PLAIN";
    raw["sasl.mechanism.inter.broker.protocol"] = "PLAIN";
    raw["listener.name.clients.plain.sasl.jaas.config"] = kPlain;
    for (const char* password : {"a\"; x=\"", "back\\slash\\", "line\nsecurity.protocol=PLAINTEXT", "pässwörd", " ", "#!:=",
                                 "\\u0041", "\t\r\f\x7f"}) {
        const auto found = access(raw, Credentials{password, password});
        ASSERT_TRUE(found.ok()) << found.status().message();
        EXPECT_EQ(value_of(found->client_config, "security.protocol"), "SASL_PLAINTEXT") << password;
        const auto entry = security::parse_jaas(value_of(found->client_config, "sasl.jaas.config"));
        ASSERT_TRUE(entry.ok()) << entry.status().message() << found->client_config;
        EXPECT_EQ(entry->option("username"), password);
        EXPECT_EQ(entry->option("password"), password);
        EXPECT_EQ(entry->options.size(), 2U);
    }
}

TEST(ApiLoginTest, CertificatesAloneLetNobodyIn) {
    auto raw = node_config("CLIENTS://127.0.0.1:9094", "CLIENTS:SSL");
    raw["inter.broker.listener.name"] = "CLIENTS";
    raw["ssl.client.auth"] = "required";
    raw["ssl.keystore.type"] = "PEM";
    raw["ssl.keystore.location"] = "/tmp/node.pem";
    EXPECT_EQ(access(raw, Credentials{"alice", "a"}).status().errc(), Errc::Unsupported);
    raw["ssl.client.auth"] = "none";
    const auto found = access(raw, std::nullopt);
    ASSERT_TRUE(found.ok());
    EXPECT_EQ(value_of(found->client_config, "security.protocol"), "SSL");
}

metadata::ConfigMap mutual_tls_config() {
    auto raw = node_config("NODES://127.0.0.1:9092,CLIENTS://127.0.0.1:9094", "NODES:SSL,CLIENTS:SSL");
    raw["inter.broker.listener.name"] = "NODES";
    raw["ssl.client.auth"] = "required";
    raw["ssl.keystore.type"] = "PEM";
    raw["ssl.keystore.location"] = "/tmp/node.pem";
    raw["ssl.truststore.location"] = "/tmp/ca.pem";
    raw["listener.name.clients.ssl.principal.mapping.rules"] = "RULE:^CN=(.*),O=Shop$/$1/";
    raw["admin.listeners"] = "https://127.0.0.1:9644";
    return raw;
}

Result<ClientAccess> access_by_subject(const metadata::ConfigMap& raw, const std::string& subject) {
    return access(raw, std::nullopt, *metadata::empty_image(), subject);
}

TEST(ApiLoginTest, ACertificateGetsThePrincipalOfTheClientListener) {
    const auto found = access_by_subject(mutual_tls_config(), "CN=alice,O=Shop");
    ASSERT_TRUE(found.ok()) << found.status().message();
    EXPECT_EQ(found->principal, "User:alice");
    EXPECT_EQ(found->server, "127.0.0.1:9092");
    EXPECT_EQ(value_of(found->client_config, "ssl.keystore.location"), "/tmp/node.pem");
    EXPECT_EQ(value_of(found->client_config, security::kAssumedPrincipalKey),
              encode_base64(ByteView("User:alice")));
    for (const char* subject : {"", "CN=alice,O=Other", "CN=,O=Shop", "CN=a\tb,O=Shop"}) {
        EXPECT_EQ(access_by_subject(mutual_tls_config(), subject).status().errc(), Errc::InvalidInput) << subject;
    }
}

TEST(ApiLoginTest, ACertificateCountsOnlyWithABrokerListenersTruststore) {
    const std::pair<const char*, const char*> changes[] = {
        {"listener.name.admin.ssl.truststore.location", "/tmp/monitoring-ca.pem"},
        {"listener.name.admin.ssl.client.auth", "none"},
        {"admin.listeners", "http://127.0.0.1:9644"}};
    for (const auto& [key, value] : changes) {
        auto raw = mutual_tls_config();
        raw[key] = value;
        EXPECT_EQ(access_by_subject(raw, "CN=alice,O=Shop").status().errc(), Errc::Unsupported) << key;
    }
}

TEST(ApiLoginTest, AListenerThatAlsoRequiresACertificateIsPassedOver) {
    auto raw = node_config("BOTH://127.0.0.1:9094,OTHER://127.0.0.1:9095", "BOTH:SASL_SSL,OTHER:SASL_SSL");
    raw["inter.broker.listener.name"] = "BOTH";
    raw["sasl.enabled.mechanisms"] = "PLAIN";
    raw["sasl.mechanism.inter.broker.protocol"] = "PLAIN";
    raw["listener.name.both.plain.sasl.jaas.config"] = kPlain;
    raw["listener.name.other.plain.sasl.jaas.config"] = kPlain;
    raw["ssl.keystore.type"] = "PEM";
    raw["ssl.keystore.location"] = "/tmp/node.pem";
    raw["listener.name.both.ssl.client.auth"] = "required";
    const auto found = access(raw, Credentials{"alice", "a"});
    ASSERT_TRUE(found.ok()) << found.status().message();
    EXPECT_EQ(found->server, "127.0.0.1:9095");
    raw["listener.name.other.ssl.client.auth"] = "required";
    EXPECT_EQ(access(raw, Credentials{"alice", "a"}).status().errc(), Errc::Unsupported);
}

}  // namespace
}  // namespace millrace::admin
