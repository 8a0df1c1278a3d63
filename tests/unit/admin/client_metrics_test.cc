// tests/unit/admin/client_metrics_test.cc: clients of all shards on one page, each of them once.
#include <gtest/gtest.h>

#include <string>

#include "admin/metrics.h"
#include "unit/telemetry/otlp_message.h"

namespace millrace::admin {
namespace {

std::shared_ptr<const telemetry::ClientReport> report(uint64_t id, double connections, int64_t received_ms) {
    const std::string push = telemetry::otlp_message({{"connection.count", false, false, connections, {}}});
    return telemetry::ClientReport::make({{0, id}, "orders", "java", "4.4.0", "10.0.0.7", 1, "User:a"}, ByteView(push),
                                         nullptr, Instant{} + milliseconds(received_ms));
}

TEST(ClientMetrics, AClientThatChangedItsShardIsThereOnce) {
    std::vector<ShardFacts> shards(2);
    shards[0].client_reports = {report(5, 2, 10), report(6, 2, 10)};
    shards[1].client_reports = {report(5, 4, 20)};
    shards[0].telemetry.clients = 1;
    shards[1].telemetry.clients = 1;
    MetricPage page(Dialect::Strimzi, 100);
    add_clients_of(page, shards);
    const std::string text = page.take_text();
    const std::string five = R"({client_id="orders",client_instance_id="AAAAAAAAAAAAAAAAAAAABQ"})";
    const std::string six = R"({client_id="orders",client_instance_id="AAAAAAAAAAAAAAAAAAAABg"})";
    EXPECT_NE(text.find("# TYPE clients_connection_count untyped\nclients_connection_count" + five +
                        " 4\nclients_connection_count" + six + " 2\n"),
              std::string::npos)
        << text;
    EXPECT_NE(text.find("\nkafka_server_client_metrics_instance_count 2\n"), std::string::npos) << text;
    EXPECT_NE(text.find(R"(client_software_name="java",client_software_version="4.4.0",)"
                        R"(client_source_address="10.0.0.7",principal="User:a"} 1)"),
              std::string::npos)
        << text;
}

TEST(ClientMetrics, LongIdsAreCut) {
    const std::string id(1000, 'c');
    const std::string push = telemetry::otlp_message({{"m", false, false, 1, {}}}, {{"group_id", id}});
    std::vector<ShardFacts> shards(1);
    shards[0].client_reports = {
        telemetry::ClientReport::make({{0, 5}, id, id, id, "10.0.0.7", 1, id}, ByteView(push), nullptr, Instant{})};
    MetricPage page(Dialect::Strimzi, 100);
    add_clients_of(page, shards);
    const std::string text = page.take_text();
    EXPECT_NE(text.find(id.substr(0, telemetry::kClientTextMax)), std::string::npos);
    EXPECT_EQ(text.find(id.substr(0, telemetry::kClientTextMax + 1)), std::string::npos);
}

}  // namespace
}  // namespace millrace::admin
