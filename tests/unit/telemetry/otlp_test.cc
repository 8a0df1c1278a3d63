// tests/unit/telemetry/otlp_test.cc: what was written is read, whatever stands beside it, and nothing else is.
#include "telemetry/otlp.h"

#include <gtest/gtest.h>

#include <limits>

#include "millrace/base/rng.h"
#include "unit/telemetry/otlp_message.h"
#include "unit/telemetry/pushes.h"

namespace millrace::telemetry {
namespace {

constexpr size_t kPoints = 100;

std::optional<OtlpMetrics> read(std::string_view message, size_t points_max = kPoints) {
    return read_otlp_metrics(ByteView(message), points_max);
}

TEST(Otlp, ReadsWhatKafkasClientsPush) {
    const std::string message = kafkas_pushes()[0];
    const auto metrics = read(message);
    ASSERT_TRUE(metrics.has_value());
    EXPECT_EQ(metrics->resource, (std::vector<OtlpAttribute>{{"client_rack", "r1"}, {"transactional_id", "t"}}));
    ASSERT_EQ(metrics->points.size(), 5U) << "a gauge without a value is left out";
    const OtlpPoint& sent = metrics->points[0];
    EXPECT_EQ(sent.metric, "org.apache.kafka.producer.record.send.total");
    EXPECT_TRUE(sent.is_counter && !sent.is_delta);
    EXPECT_EQ(sent.value, 1234);
    const OtlpPoint& bytes = metrics->points[1];
    EXPECT_TRUE(bytes.is_counter && bytes.is_delta);
    EXPECT_EQ(bytes.attributes, (std::vector<OtlpAttribute>{{"topic", "orders"}}));
    EXPECT_FALSE(metrics->points[2].is_counter);
    EXPECT_EQ(metrics->points[2].value, 2.5);
    EXPECT_EQ(metrics->points[3].value, 3) << "a whole number";
    EXPECT_EQ(metrics->points[4].attributes, (std::vector<OtlpAttribute>{{"node_id", "node-1"}}));
}

/// A field that no version of the reader knows.
std::string stranger(Rng& rng) {
    const uint64_t number = 100 + rng.below(1000);
    switch (rng.below(4)) {
        case 0: return bytes_of(number, std::string(rng.below(20), 'x'));
        case 1: return number_of(number, rng.next());
        case 2: return varint(number << 3 | 5) + "four";
        default: return fixed_of(number, rng.next());
    }
}

TEST(Otlp, FindsEveryPointAmongStrangeFields) {
    for (uint64_t seed = 1; seed <= 2000; ++seed) {
        Rng rng(seed);
        std::vector<OtlpPoint> points(rng.below(8));
        std::vector<std::string> names;
        for (size_t i = 0; i < points.size(); ++i) names.push_back("m" + std::to_string(rng.below(1000)));
        std::string message = stranger(rng);
        for (size_t i = 0; i < points.size(); ++i) {
            OtlpPoint& point = points[i];
            point.metric = names[i];
            point.is_counter = rng.chance(1, 2);
            point.is_delta = point.is_counter && rng.chance(1, 2);
            point.value = static_cast<double>(rng.between(-1'000'000, 1'000'000)) / 8;
            for (uint64_t n = rng.below(4); n > 0; --n) {
                point.attributes.push_back({std::string_view("key"), std::string(rng.below(200), 'v')});
            }
            const std::string metric = stranger(rng) + metric_message(point) + stranger(rng);
            const std::string scope = stranger(rng) + bytes_of(2, metric) + stranger(rng);
            message += bytes_of(1, bytes_of(2, scope) + stranger(rng)) + stranger(rng);
        }
        const auto metrics = read(message);
        ASSERT_TRUE(metrics.has_value()) << "seed " << seed;
        ASSERT_EQ(metrics->points.size(), points.size()) << "seed " << seed;
        for (size_t i = 0; i < points.size(); ++i) {
            const OtlpPoint& got = metrics->points[i];
            ASSERT_EQ(got.metric, points[i].metric) << "seed " << seed;
            ASSERT_EQ(got.value, points[i].value) << "seed " << seed;
            ASSERT_EQ(got.is_counter, points[i].is_counter) << "seed " << seed;
            ASSERT_EQ(got.is_delta, points[i].is_delta) << "seed " << seed;
            ASSERT_EQ(got.attributes, points[i].attributes) << "seed " << seed;
        }
    }
}

TEST(Otlp, RefusesWhatIsCutOffInsideAField) {
    const std::string message = otlp_message({{"a", true, false, 1, {{"topic", "t"}}}});
    EXPECT_TRUE(read("").has_value()) << "nothing to tell";
    for (size_t size = 1; size < message.size(); ++size) {
        EXPECT_FALSE(read(std::string_view(message).substr(0, size)).has_value()) << size;
    }
    for (const char* bad : {"\x0a\x7f", "\x0b", "\x02\x01", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"}) {
        EXPECT_FALSE(read(bad).has_value()) << "a size beyond the end, a group, field 0, a number without end";
    }
}

TEST(Otlp, LeavesOutWhatIsTooMuchOrNoNumber) {
    const OtlpPoint plain{"a", false, false, 1, {}};
    auto metrics = read(otlp_message({plain, plain, plain}), 2);
    EXPECT_EQ(metrics->points.size(), 2U);
    EXPECT_EQ(metrics->left_out, 1U);
    OtlpPoint wide = plain;
    wide.attributes.assign(kAttributesMax + 1, {"k", "v"});
    metrics = read(otlp_message({wide, plain}, wide.attributes));
    EXPECT_EQ(metrics->points.size(), 1U);
    EXPECT_EQ(metrics->left_out, 1U);
    EXPECT_EQ(metrics->resource.size(), 1U) << "each key once";
    OtlpPoint endless = plain;
    endless.value = std::numeric_limits<double>::infinity();
    EXPECT_TRUE(read(otlp_message({endless}))->points.empty());
}

TEST(Otlp, APointWithoutARecordedValueIsLeftOut) {
    for (const uint64_t flags : {0U, 1U, 2U}) {
        const std::string gauge = bytes_of(1, fixed_of(6, 7) + number_of(8, flags));
        const std::string message = bytes_of(1, bytes_of(2, bytes_of(2, bytes_of(1, "m") + bytes_of(5, gauge))));
        EXPECT_EQ(read(message).value_or(OtlpMetrics()).points.size(), flags == 1 ? 0U : 1U) << flags;
    }
}

}  // namespace
}  // namespace millrace::telemetry
