// tests/unit/admin/metric_page_test.cc: names in both dialects, escapes, and the bound on series.
#include "admin/metric_page.h"

#include <gtest/gtest.h>

namespace millrace::admin {
namespace {

constexpr Metric kBytes{"kafka.server", "BrokerTopicMetrics", "BytesInPerSec", true, "Bytes."};
constexpr Metric kLeader{"kafka.server", "RaftMetrics", "current-leader", false, "A node."};
constexpr Metric kOwn{"", "", "millrace_things", false, "Things."};

TEST(MetricPage, SpellsNamesAsStrimzisDashboardsDo) {
    MetricPage page(Dialect::Strimzi, 10);
    page.add(kBytes, {{"topic", "t"}}, 12345678901.0);
    page.add(kBytes, {{"topic", "a\"b\\c\nd"}}, 1);
    page.add(kLeader, {}, 3);
    EXPECT_EQ(page.take_text(),
              "# HELP kafka_server_brokertopicmetrics_bytesin_total Bytes.\n"
              "# TYPE kafka_server_brokertopicmetrics_bytesin_total counter\n"
              "kafka_server_brokertopicmetrics_bytesin_total{topic=\"t\"} 12345678901\n"
              "kafka_server_brokertopicmetrics_bytesin_total{topic=\"a\\\"b\\\\c\\nd\"} 1\n"
              "# HELP kafka_server_raftmetrics_current_leader A node.\n"
              "# TYPE kafka_server_raftmetrics_current_leader gauge\n"
              "kafka_server_raftmetrics_current_leader 3\n");
}

TEST(MetricPage, SpellsNamesAsMsksExporterDoes) {
    MetricPage page(Dialect::Msk, 10);
    page.add(kBytes, {{"topic", "t"}}, 5);
    page.add(kOwn, {}, 1.5);
    EXPECT_EQ(page.take_text(),
              "# HELP kafka_server_BrokerTopicMetrics_Count Bytes.\n"
              "# TYPE kafka_server_BrokerTopicMetrics_Count untyped\n"
              "kafka_server_BrokerTopicMetrics_Count{name=\"BytesInPerSec\",topic=\"t\"} 5\n"
              "# HELP millrace_things Things.\n"
              "# TYPE millrace_things gauge\n"
              "millrace_things 1.5\n");
}

TEST(MetricPage, SpellsPercentsTotalsAndAttributes) {
    constexpr Metric kIdle{"kafka.network", "SocketServer", "NetworkProcessorAvgIdlePercent", false, "Idle."};
    constexpr Metric kTotal{"kafka.server", "raft-channel-metrics", "request-total", true, "Requests."};
    constexpr Metric kCount{"kafka.server", "socket-server-metrics", "connection-count", false, "Connections."};
    MetricPage strimzi(Dialect::Strimzi, 10);
    MetricPage msk(Dialect::Msk, 10);
    for (MetricPage* page : {&strimzi, &msk}) {
        for (const Metric& metric : {kIdle, kTotal, kCount}) page->add(metric, {}, 1);
    }
    const std::string of_strimzi = strimzi.take_text();
    const std::string of_msk = msk.take_text();
    for (const char* name : {"\nkafka_network_socketserver_networkprocessoravgidle_percent 1\n",
                             "\nkafka_server_raftchannelmetrics_request_total 1\n",
                             "\nkafka_server_socket_server_metrics_connection_count 1\n"}) {
        EXPECT_NE(of_strimzi.find(name), std::string::npos) << name;
    }
    for (const char* name : {"\nkafka_network_SocketServer_Value{name=\"NetworkProcessorAvgIdlePercent\"} 1\n",
                             "\nkafka_server_raft_channel_metrics_request_total 1\n",
                             "\nkafka_server_socket_server_metrics_connection_count 1\n"}) {
        EXPECT_NE(of_msk.find(name), std::string::npos) << name;
    }
}

TEST(MetricPage, WritesTimesAsASummary) {
    constexpr Metric kTime{"kafka.network", "RequestMetrics", "TotalTimeMs", false, "Time."};
    const std::vector<Quantile> quantiles{{"0.50", "50thPercentile", 1.5}, {"0.99", "99thPercentile", 9}};
    MetricPage strimzi(Dialect::Strimzi, 3);
    strimzi.add(kTime, {{"request", "Produce"}}, 12, quantiles);
    EXPECT_EQ(strimzi.take_text(),
              "# HELP kafka_network_requestmetrics_totaltimems Time.\n"
              "# TYPE kafka_network_requestmetrics_totaltimems summary\n"
              "kafka_network_requestmetrics_totaltimems{request=\"Produce\",quantile=\"0.50\"} 1.5\n"
              "kafka_network_requestmetrics_totaltimems{request=\"Produce\",quantile=\"0.99\"} 9\n"
              "kafka_network_requestmetrics_totaltimems_count{request=\"Produce\"} 12\n");
    strimzi.add(kTime, {{"request", "Fetch"}}, 12, quantiles);
    EXPECT_EQ(strimzi.dropped(), 3U);
    MetricPage msk(Dialect::Msk, 3);
    msk.add(kTime, {{"request", "Produce"}}, 12, quantiles);
    EXPECT_NE(msk.take_text().find(
                  "kafka_network_RequestMetrics_99thPercentile{name=\"TotalTimeMs\",request=\"Produce\"} 9\n"),
              std::string::npos);
}

TEST(MetricPage, CountsWhatHasNoRoom) {
    MetricPage page(Dialect::Strimzi, 1);
    page.add(kOwn, {}, 1);
    page.add(kLeader, {}, 1);
    EXPECT_EQ(page.dropped(), 1U);
    EXPECT_EQ(page.take_text().find("raftmetrics"), std::string::npos);
}

TEST(MetricPage, TheFinestSeriesGiveWayThoughTheyComeFirst) {
    const std::vector<Labels> finest_first{{{"client_instance_id", "c"}},
                                           {{"consumergroup", "g"}, {"topic", "t"}, {"partition", "0"}},
                                           {{"partition_id", "0"}, {"topic_name", "t"}},
                                           {{"topic", "t"}},
                                           {{"group_id", "g"}},
                                           {}};
    for (size_t dropped = 0; dropped < finest_first.size(); ++dropped) {
        MetricPage page(Dialect::Strimzi, finest_first.size() - dropped);
        page.fill([&] {
            for (size_t i = 0; i < finest_first.size(); ++i) page.add(kOwn, finest_first[i], static_cast<double>(i));
        });
        EXPECT_EQ(page.dropped(), dropped);
        const std::string text = page.take_text();
        for (size_t i = 0; i < finest_first.size(); ++i) {
            EXPECT_EQ(text.find(" " + std::to_string(i) + "\n") != std::string::npos, i >= dropped) << text;
        }
    }
}

TEST(MeterRates, DoNotDependOnHowOftenTheyAreRead) {
    for (const int step : {1, 15, 60}) {
        MeterRates meters(Instant{});
        double rate = 0;
        for (int time = step; time <= 60; time += step) {
            meters.begin_page(Instant{} + seconds(time));
            rate = meters.read("m", 100.0 * time).rates[0];
        }
        EXPECT_NEAR(rate, 63.2, 0.1) << "1 - 1/e of 100 a second";
        meters.begin_page(Instant{} + seconds(120));
        const Meter& later = meters.read("m", 10);  // a partition has left
        EXPECT_EQ(later.count, 6'000);
        EXPECT_NEAR(later.rates[0], 23.3, 0.1);
    }
}

TEST(MetricPage, LabelsThatClientsChooseAddBoundedText) {
    const std::string id(30'000, '"');
    for (const char* label : {"client_instance_id", "consumergroup"}) {
        MetricPage page(Dialect::Strimzi, 10'000);
        for (int i = 0; i < 400; ++i) page.add(kOwn, {{label, id}}, i);
        page.add(kLeader, {}, 3);
        EXPECT_GT(page.dropped(), 0U);
        const std::string text = page.take_text();
        EXPECT_LT(text.size(), kClientSeriesBytesMax + 1000);
        EXPECT_NE(text.find("current_leader 3"), std::string::npos);
    }
}

}  // namespace
}  // namespace millrace::admin
