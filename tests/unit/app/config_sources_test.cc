// tests/unit/app/config_sources_test.cc: variables and mounted files of Kafka's images as a config.
#include "app/config_sources.h"

#include <gtest/gtest.h>

#include <cstdlib>

#include "millrace/config/logins.h"

namespace millrace::app {
namespace {

using Texts = std::map<std::string, std::string>;

constexpr const char* kPlainModule =
    "org.apache.kafka.common.security.plain.PlainLoginModule required ";

/// One node with the listeners INSIDE (between brokers), `name` and CONTROLLER.
Texts node_variables(const std::string& prefix, const std::string& name,
                     const std::string& protocol, const std::string& inside = "PLAINTEXT") {
    const std::string listeners = "INSIDE://node:9091," + name + "://node:9092";
    return {{prefix + "NODE_ID", "1"},
            {prefix + "PROCESS_ROLES", "broker,controller"},
            {prefix + "CONTROLLER_QUORUM_VOTERS", "1@node:9093"},
            {prefix + "CONTROLLER_LISTENER_NAMES", "CONTROLLER"},
            {prefix + "INTER_BROKER_LISTENER_NAME", "INSIDE"},
            {prefix + "LISTENERS", listeners + ",CONTROLLER://node:9093"},
            {prefix + "ADVERTISED_LISTENERS", listeners},
            {prefix + "LISTENER_SECURITY_PROTOCOL_MAP",
             "CONTROLLER:PLAINTEXT,INSIDE:" + inside + "," + name + ":" + protocol}};
}

struct StartedImage {
    StartedImage(Texts variables, const Texts& more, const Texts& mounted = {}) {
        for (const auto& [name, text] : more)
            variables[name] = text;
        std::vector<std::string> entries;
        for (const auto& [name, text] : variables)
            entries.push_back(name + "=" + text);
        const ContainerFiles files{[&](const std::string& path) { return mounted.contains(path); },
                                   [](const std::string&) { return false; },
                                   [&](const std::string& path) -> std::optional<std::string> {
                                       if (!mounted.contains(path)) return std::nullopt;
                                       return mounted.at(path);
                                   }};
        environment = read_environment(entries);
        file = container_config("", environment, files);
        complete_config(file, environment, files);
        auto notes = check_config_file(file, false);
        name_variables(environment, notes);
        error = first_error(file, notes);
        const std::string printed = describe_environment(environment) + print_notes(file, notes);
        EXPECT_EQ(printed.find("s3cret"), std::string::npos) << printed;
    }

    std::string operator[](const char* key) const {
        return file.values.contains(key) ? file.values.at(key) : "-";
    }
    bool refuses(const char* part) const { return error.find(part) != std::string::npos; }
    Texts users(const char* listener) const {
        const auto sasl = config::make_sasl_listener({nullptr, nullptr, &file.values}, listener);
        return sasl.ok() ? Texts(sasl->plain_users.begin(), sasl->plain_users.end()) : Texts();
    }

    Environment environment;
    ConfigFile file;
    std::string error;
};

TEST(ApacheImage, StoresAndPasswordsAreFilesOfTheSecretsDirectory) {
    const Texts stores{
        {"KAFKA_SSL_KEYSTORE_FILENAME", "k.jks"},     {"KAFKA_SSL_KEYSTORE_CREDENTIALS", "word"},
        {"KAFKA_SSL_KEY_CREDENTIALS", "word"},        {"KAFKA_SSL_TRUSTSTORE_FILENAME", "t.jks"},
        {"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "word"}, {"KAFKA_SSL_CLIENT_AUTH", "required"}};
    const Texts mounted{{"/etc/kafka/secrets/word", "s3cret\n"}};
    for (const char* name : {"SSL", "OUTSIDE"}) {
        Texts node = node_variables("KAFKA_", name, "SSL");
        node["KAFKA_SECURITY_PROTOCOL"] = "SSL";  // as in Apache's examples
        const StartedImage image(node, stores, mounted);
        EXPECT_EQ(image.error, "");
        EXPECT_EQ(image["ssl.keystore.location"], "/etc/kafka/secrets/k.jks");
        EXPECT_EQ(image["ssl.truststore.location"], "/etc/kafka/secrets/t.jks");
        EXPECT_EQ(image["ssl.key.password"], "s3cret");
        EXPECT_EQ(image["ssl.truststore.password"], "s3cret");
        EXPECT_TRUE(StartedImage(node, stores).refuses("KAFKA_SSL_KEYSTORE_CREDENTIALS"));
        node["KAFKA_SSL_KEYSTORE_LOCATION"] = "/own.jks";
        EXPECT_EQ(StartedImage(node, stores, mounted)["ssl.keystore.location"],
                  name == std::string("SSL") ? "/etc/kafka/secrets/k.jks" : "/own.jks");
    }
}

TEST(ApacheImage, AListenerTakesItsKeyThenItsSectionThenKafkaServer) {
    const auto section = [](const std::string& name, const std::string& options) {
        return name + " {\n" + kPlainModule + options + ";\n};\n";
    };
    const Texts mounted{
        {"/j.conf", section("KafkaServer", "username=n password=s3cret user_n=s3cret") +
                        section("sasl_plaintext.KafkaServer", "user_a=\"${word}\"")},
        {"/other.conf", "KafkaServer { com.example.Ldap required word=s3cret; };"}};
    Texts node = node_variables("KAFKA_", "SASL_PLAINTEXT", "sasl_plaintext", "SASL_PLAINTEXT");
    node["KAFKA_SASL_ENABLED_MECHANISMS"] = "plain";
    node["KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL"] = "PLAIN";
    node["KAFKA_OPTS"] = "-Xmx1g -Djava.security.auth.login.config=/j.conf -Dword=s3cret2";
    const StartedImage image(node, {}, mounted);
    EXPECT_EQ(image.error, "");
    EXPECT_EQ(image.users("INSIDE"), (Texts{{"n", "s3cret"}}));
    EXPECT_EQ(image.users("SASL_PLAINTEXT"), (Texts{{"a", "s3cret2"}}));
    const Texts own{{"KAFKA_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG",
                     std::string(kPlainModule) + "user_b=s3cret;"},
                    {"KAFKA_LISTENER_NAME_INSIDE_SCRAM_SHA_256_SASL_JAAS_CONFIG", "s3cret"}};
    const StartedImage with_key(node, own, mounted);
    EXPECT_EQ(with_key.error, "");
    EXPECT_EQ(with_key.users("SASL_PLAINTEXT"), (Texts{{"b", "s3cret"}}));
    EXPECT_EQ(with_key["listener.name.inside.scram-sha-256.sasl.jaas.config"], "s3cret");
    for (const auto& [path, part] : Texts{{"/other.conf", "line 1: this login module"},
                                          {"/none.conf", "cannot be read"},
                                          {"/j.conf", "system property"}}) {
        const Texts options{{"KAFKA_OPTS", "-Djava.security.auth.login.config=" + path}};
        EXPECT_TRUE(StartedImage(node, options, mounted).refuses(part.c_str())) << path;
    }
}

TEST(ApacheImage, SecuritySettingsWithoutEffectAreRefusedByName) {
    const Texts node = node_variables("KAFKA_", "OUTSIDE", "PLAINTEXT");
    for (const auto& [name, text] : Texts{{"KAFKA_SSL_CLIENT_AUTHENTICATION", "required"},
                                          {"KAFKA_TLS_ENABLED", "true"},
                                          {"KAFKA_OPTS", "-Djava.security.policy=s3cret"},
                                          {"KAFKA_SSL_KEY_PASSWORD", "s3cret\\u"}}) {
        EXPECT_TRUE(StartedImage(node, {{name, text}}).refuses(name.c_str())) << name;
    }
    const Texts harmless{
        {"KAFKA_OPTS", "-Djava.security.manager=allow -Djavax.net.ssl.trustStorePassword=s3cret"}};
    EXPECT_EQ(StartedImage(node, harmless).error, "") << "nothing of this node uses TLS";
    Texts with_issuer = node;
    with_issuer["KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL"] = "https://localhost/keys";
    EXPECT_TRUE(StartedImage(with_issuer, harmless).refuses("-Djavax.net.ssl.trustStorePassword"));
    setenv("KAFKA_SSL_RACK", "r1", 1);
    const StartedImage provided(node,
                                {{"KAFKA_CONFIG_PROVIDERS", "env"},
                                 {"KAFKA_CONFIG_PROVIDERS_ENV_CLASS",
                                  "org.apache.kafka.common.config.provider.EnvVarConfigProvider"},
                                 {"KAFKA_BROKER_RACK", "${env:KAFKA_SSL_RACK}"},
                                 {"KAFKA_SSL_RACK", "r1"},
                                 {"KAFKA_CFG_NUM_PARTITIONS", "2"}});
    unsetenv("KAFKA_SSL_RACK");
    EXPECT_EQ(provided.error, "");
    EXPECT_EQ(provided["broker.rack"], "r1");
    EXPECT_EQ(provided["offsets.topic.replication.factor"], "-") << "not Bitnami's defaults";
}

TEST(BitnamiImage, ItsFileSetsOneReplica) {
    const StartedImage image(node_variables("KAFKA_CFG_", "OUTSIDE", "PLAINTEXT"),
                             {{"KAFKA_CFG_TRANSACTION_STATE_LOG_REPLICATION_FACTOR", "3"}});
    EXPECT_EQ(image.error, "");
    EXPECT_EQ(image["offsets.topic.replication.factor"], "1");
    EXPECT_EQ(image["transaction.state.log.replication.factor"], "3");
}

TEST(BitnamiImage, ClientsNeedCertificatesByDefault) {
    const Texts node = node_variables("KAFKA_CFG_", "OUTSIDE", "SSL");
    const std::string certs = "/bitnami/kafka/config/certs/kafka.";
    Texts mounted{{certs + "keystore.jks", ""},         {certs + "truststore.jks", ""},
                  {certs + "keystore.key", "s3cret\n"}, {certs + "keystore.pem", "chain\n"},
                  {certs + "truststore.pem", ""},       {"/run/word", "s3cret\n"}};
    const StartedImage jks(node, {{"KAFKA_CERTIFICATE_PASSWORD_FILE", "/run/word"}}, mounted);
    EXPECT_EQ(jks.error, "");
    EXPECT_EQ(jks["ssl.client.auth"], "required");
    EXPECT_EQ(jks["ssl.keystore.location"], certs + "keystore.jks");
    EXPECT_EQ(jks["ssl.truststore.password"], "s3cret");
    const StartedImage pem(node,
                           {{"KAFKA_TLS_TYPE", "PEM"},
                            {"KAFKA_TLS_CLIENT_AUTH", "none"},
                            {"KAFKA_TLS_OUTSIDE_CLIENT_AUTH", "requested"}},
                           mounted);
    EXPECT_EQ(pem.error, "");
    EXPECT_EQ(pem["ssl.client.auth"], "none");
    EXPECT_EQ(pem["listener.name.outside.ssl.client.auth"], "requested");
    EXPECT_EQ(pem["ssl.keystore.key"], "s3cret");
    EXPECT_EQ(pem["ssl.truststore.location"], certs + "truststore.pem");
    for (const char* name :
         {"KAFKA_TLS_CLIENT_AUTH", "KAFKA_TLS_TYPE", "KAFKA_TLS_OTHER_CLIENT_AUTH"}) {
        EXPECT_TRUE(StartedImage(node, {{name, "yes"}}, mounted).refuses(name)) << name;
    }
    mounted.erase(certs + "truststore.jks");
    EXPECT_TRUE(StartedImage(node, {}, mounted).refuses("has no trust store"));
}

TEST(BitnamiImage, UsersComeFromVariablesAndHaveNoDefaultPassword) {
    Texts node = node_variables("KAFKA_CFG_", "OUTSIDE", "SASL_PLAINTEXT", "SASL_PLAINTEXT");
    node.insert({{"KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL", "SCRAM-SHA-512"},
                 {"KAFKA_CLIENT_USERS", "a,b"},
                 {"KAFKA_CLIENT_PASSWORDS", "s3cret;s3cret\"2"},
                 {"KAFKA_INTER_BROKER_PASSWORD", "s3cret3"}});
    const StartedImage image(node, {});
    EXPECT_EQ(image.error, "");
    EXPECT_EQ(image.users("OUTSIDE"), (Texts{{"a", "s3cret"}, {"b", "s3cret\"2"}}));
    ASSERT_EQ(image.environment.scram_users.size(), 5U);
    EXPECT_EQ(image.environment.scram_users.back(),
              R"(SCRAM-SHA-512=[name="user",password="s3cret3"])");
    for (const char* name : {"KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_PASSWORD"}) {
        EXPECT_TRUE(StartedImage(node, {{name, ""}}).refuses(name)) << name;
    }
    EXPECT_TRUE(StartedImage(node, {{"KAFKA_CLIENT_USERS", "a"}}).refuses("same number"));
}

}  // namespace
}  // namespace millrace::app
