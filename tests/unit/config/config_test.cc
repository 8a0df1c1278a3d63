// tests/unit/config/config_test.cc: the node's config against Kafka's own answers.
#include "millrace/config/config.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "config/config_checks.h"
#include "config/directory_path.h"
#include "support/source_dir.h"

namespace millrace::config {
namespace {

using metadata::ConfigMap;

ConfigMap combined_node() {
    return {{"process.roles", "broker,controller"},
            {"node.id", "1"},
            {"controller.listener.names", "CONTROLLER"},
            {"listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"},
            {"controller.quorum.voters", "1@localhost:9093"}};
}

ConfigMap combined_node(const ConfigMap& more) {
    ConfigMap map = combined_node();
    for (const auto& [key, value] : more)
        map[key] = value;
    return map;
}

/// Blocks of "key=value" (or "-key"), each closed by "=> answer", made by Kafka's KafkaConfig.
TEST(BrokerConfigStart, AnswersEqualKafkas) {
    std::ifstream file(support::source_dir() + "/tests/golden/config/startup.txt");
    std::string line;
    std::string title;
    ConfigMap map = combined_node();
    size_t count = 0;
    while (std::getline(file, line)) {
        if (line.starts_with("# ")) {
            title = line;
        } else if (line.starts_with("=> ")) {
            const ConfigReader reader(map);
            const auto faults = reader.faults().empty() ? broken_rules(reader, Wording::Kafka) : reader.faults();
            EXPECT_EQ(faults.empty() ? "ok" : faults.front(), line.substr(3)) << title;
            EXPECT_EQ(make_broker_config(map).ok(), faults.empty()) << title;
            EXPECT_EQ(all_config_faults(map).size(), faults.size()) << title;
            map = combined_node();
            ++count;
        } else if (line.starts_with("-")) {
            map.erase(line.substr(1));
        } else if (const size_t equals = line.find('='); equals != std::string::npos) {
            map[line.substr(0, equals)] = line.substr(equals + 1);
        }
    }
    EXPECT_GT(count, 80U);
}

TEST(BrokerConfigStart, FaultsNameTheKeyAndItsValidValues) {
    const std::tuple<const char*, const char*, const char*> cases[] = {
        {"log.cleaner.threads", "0",
         "'log.cleaner.threads' must be between 1 and 127, not 0; each thread needs more than 1 MiB of the "
         "cleaner's dedupe buffer"},
        {"log.cleaner.threads", "-1",
         "'log.cleaner.threads' must be between 1 and 127, not -1; each thread needs more than 1 MiB of the "
         "cleaner's dedupe buffer"},
        {"log.cleaner.threads", "128",
         "'log.cleaner.threads' must be between 1 and 127, not 128; each thread needs more than 1 MiB of the "
         "cleaner's dedupe buffer"},
        {"log.cleaner.dedupe.buffer.size", "1048576",
         "'log.cleaner.threads' (1) must be at least 1, and 'log.cleaner.dedupe.buffer.size' (1048576) must be more "
         "than 1 MiB per thread"},
        {"log.retention.hours", "0", "'log.retention.hours' must be at least 1, or -1 for no limit, not 0"},
        {"offsets.topic.compression.codec", "9",
         "'offsets.topic.compression.codec' must be 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd), not 9"},
        {"group.coordinator.rebalance.protocols", "consumer",
         "'group.coordinator.rebalance.protocols' must include classic"},
        {"max.connections.per.ip.overrides", "abc",
         "'max.connections.per.ip.overrides': 'abc' must have the form host:count"},
        {"max.connections.per.ip.overrides", "h:x",
         "'max.connections.per.ip.overrides': the count in 'h:x' must be an integer between 0 and 2147483647"},
        {"listener.security.protocol.map", "PLAINTEXT",
         "'listener.security.protocol.map': 'PLAINTEXT' must have the form NAME:PROTOCOL"},
        {"listeners", "PLAINTEXT://:99999999999",
         "'listeners': the port of 'PLAINTEXT://:99999999999' must be between 0 and 65535"},
        {"listeners", "PLAINTEXT://:1,CONTROLLER://:1",
         "'listeners': PLAINTEXT and CONTROLLER both use port 1; only one IPv4 and one IPv6 address may share a port"},
        {"advertised.listeners", "PLAINTEXT://h",
         "'advertised.listeners': 'PLAINTEXT://h' must have the form NAME://host:port"},
        {"controller.quorum.voters", "x@h:1",
         "Failed to parse voter ID as an integer from x in controller.quorum.voters"},
    };
    for (const auto& [key, value, text] : cases) {
        ConfigMap map = combined_node();
        map[key] = value;
        EXPECT_EQ(all_config_faults(map), std::vector<std::string>{text});
        EXPECT_EQ(make_broker_config(map).status().message(), text);
    }
}

TEST(BrokerConfigStart, FieldsComeFromTheFile) {
    const auto made = make_broker_config(
        combined_node({{"log.dirs", "/a, /b"},
                       {"broker.rack", "FD0UD1"},
                       {"advertised.listeners", "PLAINTEXT://host.example:19092"},
                       {"num.partitions", "7"},
                       {"compressed.batch.validation", "header"}}));
    ASSERT_TRUE(made.ok()) << made.status().message();
    const BrokerConfig& c = *made;
    EXPECT_EQ(c.node_id, NodeId(1));
    EXPECT_TRUE(c.combined());
    EXPECT_EQ(c.log_dirs, (std::vector<std::string>{"/a", "/b"}));
    EXPECT_EQ(c.metadata_log_dir, "/a");
    EXPECT_EQ(c.broker_rack, "FD0UD1");
    EXPECT_EQ(c.num_partitions, 7);
    EXPECT_TRUE(c.compressed_batch_validation_header_only);
    ASSERT_EQ(c.listeners.size(), 2U);
    EXPECT_EQ(c.listeners[0].to_string(), "PLAINTEXT://:9092");
    ASSERT_EQ(c.advertised_listeners.size(), 1U);
    EXPECT_EQ(c.advertised_listeners[0].to_string(), "PLAINTEXT://host.example:19092");
    ASSERT_EQ(c.controller_listeners.size(), 1U);
    EXPECT_EQ(c.controller_listeners[0].port, 9093);
    ASSERT_EQ(c.advertised_controller_listeners.size(), 1U);
    EXPECT_EQ(c.advertised_controller_listeners[0].to_string(), "CONTROLLER://localhost:9093");
    EXPECT_EQ(c.inter_broker_listener_name, "PLAINTEXT");
    ASSERT_EQ(c.quorum_voters.size(), 1U);
    EXPECT_EQ(c.quorum_voters[0].id, NodeId(1));
    EXPECT_EQ(c.quorum_voters[0].host, "localhost");
    EXPECT_EQ(c.number("offsets.topic.num.partitions"), 50);
    EXPECT_EQ(c.text("compression.type"), "producer");
}

TEST(BrokerConfigStart, DomainsMakeTheRack) {
    const std::tuple<ConfigMap, std::string> cases[] = {
        {{{"broker.fault.domain", "2"}, {"broker.update.domain", "0"}}, "FD2UD0"},
        {{{"broker.fault.domain", "a"}, {"broker.update.domain", "0"}, {"broker.rack", "x"}},
         "/a/0"},
        {{{"broker.rack", "x"}}, "x"},
    };
    for (const auto& [more, rack] : cases)
        EXPECT_EQ(make_broker_config(combined_node(more))->broker_rack, rack);
    const ConfigMap faults[] = {
        {{"broker.fault.domain", "2"}},
        {{"broker.fault.domain", "2"}, {"broker.update.domain", "a/b"}},
        {{"broker.fault.domain", ""}, {"broker.update.domain", "1"}},
    };
    for (const ConfigMap& fault : faults)
        EXPECT_FALSE(make_broker_config(combined_node(fault)).ok());
}

constexpr const char* kStandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

TEST(BrokerConfigStart, WhatIsNotServedIsRefusedAndNotIgnored) {
    const std::pair<ConfigMap, const char*> cases[] = {
        {{{"authorizer.class.name", "org.example.A"}}, "'authorizer.class.name' cannot be"},
        {{{"remote.log.storage.system.enable", "true"},
          {"remote.log.metadata.manager.class.name", "org.example.M"}},
         "remote.log.metadata.manager.class.name=org.example.M is not supported."},
        {{{"zookeeper.connect", "h:2181"}}, "'zookeeper.connect' is set"},
        {{{"listeners", "SSL://:9092,CONTROLLER://:9093"},
          {"listener.security.protocol.map", "SSL:SSL,CONTROLLER:PLAINTEXT"},
          {"security.inter.broker.protocol", "SSL"}},
         "Listener SSL uses SSL and has no key store"},
        {{{"listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"},
          {"sasl.mechanism.inter.broker.protocol", "PLAIN"},
          {"sasl.enabled.mechanisms", "PLAIN"}},
         "Listener PLAINTEXT offers PLAIN and has no users"},
        {{{"authorizer.class.name", kStandardAuthorizer}, {"super.users", "alice"}},
         "'super.users' must name users"},
        {{{"listeners", "PLAINTEXT://:70000,CONTROLLER://:9093"}}, "'listeners': the port of"},
    };
    for (const auto& [more, start] : cases) {
        const auto made = make_broker_config(combined_node(more));
        ASSERT_FALSE(made.ok()) << start;
        EXPECT_TRUE(made.status().message().starts_with(start)) << made.status().message();
    }
    // Their defaults are fine.
    EXPECT_TRUE(make_broker_config(combined_node({{"authorizer.class.name", kStandardAuthorizer},
                                                  {"super.users", "User:a;User:CN=b,O=c"}}))
                    .ok());
    EXPECT_TRUE(make_broker_config(combined_node({{"authorizer.class.name", ""},
                                                  {"remote.log.storage.system.enable", "FALSE"}}))
                    .ok());
}

/// A node that never waits for other brokers.
const ConfigMap kAlone{{"offsets.topic.replication.factor", "1"},
                       {"share.coordinator.state.topic.replication.factor", "1"},
                       {"transaction.state.log.replication.factor", "1"},
                       {"transaction.state.log.min.isr", "1"}};

std::vector<std::string> warned_keys(const ConfigMap& map) {
    std::vector<ConfigWarning> warnings;
    EXPECT_TRUE(make_broker_config(map, &warnings).ok());
    std::vector<std::string> keys;
    for (const ConfigWarning& warning : warnings) keys.push_back(warning.key);
    return keys;
}

/// Users are compared whole, and blanks around them are none of theirs.
TEST(BrokerConfigWarnings, NodesOfAClusterNeedRights) {
    const std::pair<const char*, bool> cases[] = {{"User:a", true},
                                                  {"User:aUser:ANONYMOUS", true},
                                                  {"User:a; User:ANONYMOUS", false},
                                                  {"User:ANONYMOUS ;User:a", false}};
    for (const auto& [users, warned] : cases) {
        const auto keys = warned_keys(combined_node({{"authorizer.class.name", kStandardAuthorizer},
                                                     {"controller.quorum.bootstrap.servers", "h1:9093,h2:9093"},
                                                     {"super.users", users}}));
        EXPECT_EQ(std::find(keys.begin(), keys.end(), "super.users") != keys.end(), warned) << users;
    }
}

TEST(BrokerConfigStart, WarnsWhereNoGroupOrTransactionCouldWork) {
    const std::vector<std::string> none;
    const std::vector<std::string> factors{"offsets.topic.replication.factor",
                                           "share.coordinator.state.topic.replication.factor"};
    EXPECT_EQ(warned_keys(combined_node()), factors) << "Kafka's defaults on one node";
    EXPECT_EQ(warned_keys(combined_node(kAlone)), none);
    EXPECT_EQ(warned_keys(combined_node({{"controller.quorum.voters", "1@a:9093,2@b:9093"}})), none)
        << "others will come";
    ConfigMap map = kAlone;
    map["transaction.state.log.min.isr"] = "2";
    EXPECT_EQ(warned_keys(combined_node(map)), none) << "it counts as the number of replicas";
}

TEST(BrokerConfigStart, WarnsOfShareAndStreamsKeysThatKafkaRefuses) {
    const ConfigMap refused{{"group.share.record.lock.duration.ms", "1000"},
                            {"group.share.session.timeout.ms", "60001"},
                            {"group.share.assignors", "simple,org.example.Mine"},
                            {"group.streams.assignors", "org.example.Mine"},
                            {"group.streams.num.standby.replicas", "3"},
                            {"share.coordinator.state.topic.compression.codec", "9"}};
    for (const auto& [key, value] : refused) {
        ConfigMap map = kAlone;
        map[key] = value;
        EXPECT_EQ(warned_keys(combined_node(map)), std::vector<std::string>{key});
    }
    ConfigMap map = kAlone;
    map["group.share.session.timeout.ms"] = map["group.share.min.session.timeout.ms"] = "5001";
    EXPECT_TRUE(warned_keys(combined_node(map)).empty());
    map["group.share.heartbeat.interval.ms"] = "5001";
    EXPECT_EQ(warned_keys(combined_node(map)), std::vector<std::string>{"group.share.heartbeat.interval.ms"});
}

TEST(BrokerConfigStart, WarnsOfKeysUnknownAndWithoutEffect) {
    std::vector<ConfigWarning> warnings;
    ASSERT_TRUE(make_broker_config(combined_node({{"log.retention.hour", "1"},
                                                  {"offsets.topic.replication.factor", "1"},
                                                  {"share.coordinator.state.topic.replication.factor", "1"},
                                                  {"transaction.state.log.replication.factor", "1"},
                                                  {"transaction.state.log.min.isr", "1"},
                                                  {"num.io.threads", "16"},
                                                  {"num.network.threads", "3"}}),
                                   &warnings)
                    .ok());
    ASSERT_EQ(warnings.size(), 2U);
    EXPECT_EQ(warnings[0].key, "log.retention.hour");
    EXPECT_NE(warnings[0].text.find("did you mean 'log.retention.hours'?"), std::string::npos);
    EXPECT_EQ(warnings[1].key, "num.io.threads");
}

TEST(BrokerConfigStart, AllFaultsAreListedForConfigCheck) {
    EXPECT_EQ(
        all_config_faults(combined_node({{"num.io.threads", "x"}, {"log.roll.ms", "y"}})).size(),
        2U);
    EXPECT_EQ(
        all_config_faults(combined_node({{"log.roll.ms", "0"}, {"log.retention.ms", "0"}})).size(),
        2U);
    EXPECT_TRUE(all_config_faults(combined_node()).empty());
    EXPECT_EQ(
        all_config_faults(combined_node({{"replica.selector.class", "com.acme.Near"}})).size(), 1U);
}

/// Kafka parses these when it opens the listener, behind the checks of KafkaConfig.
TEST(BrokerConfigStart, KeysOfAListenerAreCheckedWithIt) {
    const std::string key = "listener.name.plaintext.max.connections";
    EXPECT_EQ(all_config_faults(combined_node({{key, "abc"}})),
              std::vector<std::string>{"Invalid value abc for configuration max.connections: Not a "
                                       "number of type INT (" + key + ")"});
    EXPECT_TRUE(all_config_faults(combined_node({{key, "0"}})).empty());
    const ConfigMap of_none{{"listener.name.x.max.connections", "a"}};
    EXPECT_TRUE(all_config_faults(combined_node(of_none)).empty());
}

TEST(TopicConfig, DefaultsEqualKafkasAndOverridesWin) {
    const TopicConfig defaults = make_topic_config({}, {});
    EXPECT_EQ(defaults.retention_ms, 604'800'000);
    EXPECT_EQ(defaults.segment_bytes, 1'073'741'824);
    EXPECT_EQ(defaults.max_message_bytes, 1'048'588);
    EXPECT_TRUE(defaults.cleanup_delete);
    EXPECT_EQ(defaults.flush_ms, INT64_MAX);
    EXPECT_EQ(defaults.min_cleanable_dirty_ratio, 0.5);

    const ConfigMap file{{"log.retention.hours", "1"}, {"compression.type", "zstd"}};
    const metadata::BrokerConfigLayers layers{nullptr, nullptr, &file};
    const TopicConfig c = make_topic_config({{"cleanup.policy", "compact"},
                                             {"internal.segment.bytes", "1000"},
                                             {"message.timestamp.type", "LogAppendTime"}},
                                            layers);
    EXPECT_TRUE(c.cleanup_compact);
    EXPECT_FALSE(c.cleanup_delete);
    EXPECT_EQ(c.segment_bytes, 1000);
    EXPECT_EQ(c.retention_ms, 3'600'000);
    EXPECT_EQ(c.compression_type, "zstd");
    EXPECT_TRUE(c.message_timestamp_log_append_time);
}

TEST(TopicConfig, AStoredValueThatDoesNotParseFallsBack) {
    EXPECT_EQ(make_topic_config({{"segment.bytes", "many"}}, {}).segment_bytes, 1'073'741'824);
}

TEST(DynamicSettings, FollowTheLayers) {
    const ConfigMap own{{"log.cleaner.threads", "2"}};
    const ConfigMap cluster{{"log.cleaner.threads", "3"}, {"max.connections", "9"}};
    const ConfigMap file{{"max.connections.per.ip.overrides", "127.0.0.1:5, h:6"}};
    const DynamicSettings s = make_dynamic_settings({&own, &cluster, &file});
    EXPECT_EQ(s.log_cleaner_threads, 2);
    EXPECT_EQ(s.max_connections, 9);
    ASSERT_EQ(s.max_connections_per_ip_overrides.size(), 2U);
    EXPECT_EQ(s.max_connections_per_ip_overrides[1], (std::pair<std::string, int32_t>("h", 6)));
    EXPECT_EQ(s.producer_id_expiration_ms, 86'400'000);
}

struct ChangeCase {
    ConfigMap proposed;
    bool cluster_level;
    const char* message;  // empty: accepted
};

TEST(BrokerChange, MessagesEqualKafkas) {
    const ConfigMap file = combined_node();
    const metadata::BrokerConfigLayers layers{nullptr, nullptr, &file};
    const ChangeCase cases[] = {
        {{{"log.cleaner.threads", "2"}}, true, ""},
        {{{"log.retention.ms", "5"}}, false, ""},
        {{{"custom.key", "5"}}, true, ""},
        {{{"log.dirs", "/x"}}, false, "Cannot update these configs dynamically: [log.dirs]"},
        {{{"cordoned.log.dirs", "*"}}, false, ""},
        {{{"principal.builder.class", "a.B"}},
         true,
         "Cannot update these configs at default cluster level, broker id must be specified: "
         "[principal.builder.class]"},
        {{{"listener.name.x.ssl.key.password", "p"}},
         true,
         "Cannot update these configs at default cluster level, broker id must be specified: "
         "[listener.name.x.ssl.key.password]"},
        {{{"ssl.keystore.type", "PEM"}},
         false,
         "These security configs can be dynamically updated only per-listener using the listener "
         "prefix: [ssl.keystore.type]"},
        {{{"num.io.threads", "abc"}},
         false,
         "Invalid value abc for configuration num.io.threads: Not a number of type INT"},
        {{{"num.io.threads", "100"}},
         false,
         "Invalid value org.apache.kafka.common.config.ConfigException: Dynamic thread count "
         "update validation failed for num.io.threads=100, value should not be greater than double "
         "the current value 8 for configuration Invalid dynamic configuration"},
        {{{"log.cleaner.threads", "3"}},
         true,
         "Invalid value org.apache.kafka.common.config.ConfigException: Log cleaner threads cannot "
         "be increased to more than double the current value 1 for configuration Invalid dynamic "
         "configuration"},
        {{{"log.retention.ms", "0"}},
         false,
         "requirement failed: log.retention.ms must be unlimited (-1) or, greater than or equal to "
         "1"},
        {{{"listeners", "PLAINTEXT://:1,CONTROLLER://:9093"}},
         false,
         "listeners cannot be changed dynamically; edit the config file and restart the node"},
        {{{"log.cleaner.threads", "0"}}, false, "/ by zero"},
        {{{"listener.name.plaintext.max.connections", "0"}},
         true,
         "Invalid value org.apache.kafka.common.config.ConfigException: Invalid max.connections 0 "
         "for configuration Invalid dynamic configuration"},
        {{{"listener.name.plaintext.max.connections", "1"}}, true, ""},
    };
    for (const ChangeCase& c : cases) {
        const auto check = check_broker_change(c.proposed, c.cluster_level, layers);
        EXPECT_EQ(check ? check->message : "", c.message);
        EXPECT_TRUE(!check || check->error_code == ErrorCode::InvalidRequest);
    }
}

TEST(BrokerChange, WhatAnotherReleaseStoredIsInNobodysWay) {
    const ConfigMap file = combined_node();
    const ConfigMap stored{{"log.dirs", "/x"}, {"num.io.threads", "abc"}, {"custom.key", "5"}};
    const metadata::BrokerConfigLayers layers{&stored, nullptr, &file};
    ConfigMap wanted = stored;
    wanted["log.retention.ms"] = "5";
    EXPECT_FALSE(check_broker_change(wanted, false, layers).has_value());
    wanted["log.dirs"] = "/y";
    EXPECT_TRUE(check_broker_change(wanted, false, layers).has_value());
}

TEST(Listeners, ParseAndPrint) {
    const auto parsed = parse_listeners("a://[::1]:1, B://h:2,C://:0", "listeners");
    ASSERT_TRUE(parsed.ok()) << parsed.status().message();
    ASSERT_EQ(parsed->size(), 3U);
    EXPECT_EQ((*parsed)[0].to_string(), "A://[::1]:1");
    EXPECT_EQ((*parsed)[0].host, "::1");
    EXPECT_EQ((*parsed)[2].host, "");
}

TEST(Config, OneSpellingForADirectory) {
    for (const auto& [text, path] : std::vector<std::pair<std::string, std::string>>{
             {"/a/", "/a"}, {"//a//b", "/a/b"}, {"/a/./b/.", "/a/b"}, {"./a", "a"}, {"/", "/"},
             {".", "."}, {"", ""}, {"/a/../b", "/a/../b"}}) {
        EXPECT_EQ(directory_path(text), path) << text;
    }
    const auto config = make_broker_config(combined_node({{"log.dirs", "/data,/data/"}}));
    ASSERT_FALSE(config.ok());
    EXPECT_NE(config.status().message().find("log.dirs names /data twice"), std::string::npos);
}

}  // namespace
}  // namespace millrace::config
