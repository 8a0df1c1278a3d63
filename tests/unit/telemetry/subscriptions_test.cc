// tests/unit/telemetry/subscriptions_test.cc: who matches, and what several subscriptions want together.
#include "telemetry/subscriptions.h"

#include <gtest/gtest.h>

namespace millrace::telemetry {
namespace {

using Configs = std::map<std::string, std::string>;

metadata::ConfigsImage image_of(const std::map<std::string, Configs>& subscriptions) {
    metadata::ConfigsImage image;
    const auto set = [&image](metadata::ConfigResource type, const std::string& name, const Configs& configs) {
        image.by_target.set({type, name}, std::make_shared<const metadata::ConfigMap>(configs.begin(), configs.end()));
    };
    set(metadata::ConfigResource::Topic, "t", {{"metrics", "no"}});
    set(metadata::ConfigResource::Group, "g", {{"metrics", "no"}});
    for (const auto& [name, configs] : subscriptions) set(metadata::ConfigResource::ClientMetrics, name, configs);
    return image;
}

TelemetryClient client(const std::string& id = "orders") {
    return {{1, 2}, id, "librdkafka", "2.6.0", "10.0.0.7", 51432, "User:a"};
}

WantedMetrics wanted(const std::map<std::string, Configs>& subscriptions, const TelemetryClient& who = client()) {
    Subscriptions all;
    all.follow(image_of(subscriptions));
    return all.wanted_of(who);
}

TEST(Subscriptions, AddUpToWhatAllOfThemWant) {
    const std::map<std::string, Configs> three{
        {"a", {{"metrics", "x.,y."}, {"interval.ms", "5000"}}},
        {"b", {{"metrics", "y., z."}, {"interval.ms", "600000"}}},
        {"c", {{"metrics", "w."}, {"interval.ms", "100"}, {"match", "client_id=p"}}}};
    const WantedMetrics some = wanted(three);
    EXPECT_EQ(some.prefixes, (std::vector<std::string>{"x.", "y.", "z."}));
    EXPECT_EQ(some.push_interval_ms, 5000);
    EXPECT_EQ(wanted({{"a", {{"metrics", "x.,*"}}}, {"b", {{"metrics", "z."}}}}).prefixes,
              std::vector<std::string>{"*"});
    EXPECT_TRUE(wanted({{"a", {{"interval.ms", "5000"}}}}).prefixes.empty());
    EXPECT_EQ(wanted({}).push_interval_ms, 300'000);
}

TEST(Subscriptions, MatchTheWholeOfEveryAttribute) {
    const auto matches = [](const std::string& selectors) {
        return !wanted({{"a", {{"metrics", "x."}, {"match", selectors}}}}).prefixes.empty();
    };
    for (const char* good : {"", "client_id=ord.*", " client_id = orders ", "client_software_name=librdkafka",
                             "client_software_version=2\\..*", "client_source_address=10\\.0\\.0\\..*",
                             "client_source_port=51432", "client_instance_id=.{22}", "client_id=x,client_id=orders",
                             "client_id=(?!x).*", "client_id=[a-z&&[^x]]+",
                             "client_id=orders=", "client_id=orders,client_source_port=[0-9]+"}) {
        EXPECT_TRUE(matches(good)) << good;
    }
    for (const char* bad : {"client_id=ord", "client_id=rders", "client_id=orders,client_source_port=1",
                            "client_id=(?!orders).*"}) {
        EXPECT_FALSE(matches(bad)) << bad;
    }
}

TEST(Subscriptions, WantNothingOfClientsThatWouldAbort) {
    TelemetryClient who = client();
    const std::map<std::string, Configs> all{{"a", {{"metrics", "*"}}}};
    who.software_version = "2.5.2";
    EXPECT_TRUE(wanted(all, who).prefixes.empty());
    who.software_version = "2.5.3";
    EXPECT_FALSE(wanted(all, who).prefixes.empty());
    who.software_name = "confluent-kafka-python";
    who.software_version = "2.5.0-librdkafka-2.5.0";
    EXPECT_TRUE(wanted(all, who).prefixes.empty());
}

TEST(Subscriptions, ChangeOnlyWithTheirOwnConfigs) {
    Subscriptions all;
    metadata::ConfigsImage image = image_of({{"a", {{"metrics", "x."}}}});
    all.follow(image);
    const uint64_t version = all.version();
    image.by_target.set({metadata::ConfigResource::Topic, "t"}, std::make_shared<const metadata::ConfigMap>());
    all.follow(image);
    EXPECT_EQ(all.version(), version);
    image.by_target.erase(metadata::ConfigTarget{metadata::ConfigResource::ClientMetrics, "a"});
    all.follow(image);
    EXPECT_GT(all.version(), version);
    EXPECT_TRUE(all.wanted_of(client()).prefixes.empty());
}

}  // namespace
}  // namespace millrace::telemetry
