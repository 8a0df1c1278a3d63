// tests/unit/admin/catalog_reads_test.cc: the catalog's cache and limits, and a store that fails.
#include "admin/catalog/catalog_reads.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

#include "../quorum/quorum_world.h"
#include "admin/catalog/catalog_routes.h"
#include "support/fake_async_objects.h"

namespace millrace::admin {
namespace {

class CatalogReadsTest : public testing::Test {
  protected:
    void put(const std::string& table, const std::string& name, std::string content) {
        bucket_.apply(
            env::ObjectRequest::put(table + "/_iceberg/metadata/" + name, std::move(content)));
    }
    void publish(const std::string& table, const std::string& version, std::string metadata) {
        put(table, "v" + version + ".metadata.json", std::move(metadata));
        put(table, "version-hint.text", version);
    }
    void pass(Duration time) {
        const Instant end = clock_.now() + time;
        while (timers_.next() <= end) {
            clock_.advance(std::max(timers_.next(), clock_.now()) - clock_.now());
            timers_.fire_next();
        }
        clock_.advance(end - clock_.now());
    }
    Reply<HttpResponse> reply() {
        return Reply<HttpResponse>(
            [this](HttpResponse response) { responses_.push_back(std::move(response)); });
    }
    const HttpResponse& last() {
        pass(milliseconds(1));
        return responses_.back();
    }
    const HttpResponse& load(const std::string& table) {
        reads_->load(table, may_load_, reply());
        return last();
    }
    const HttpResponse& list(const std::vector<std::string>& tables) {
        reads_->list([tables] { return tables; }, reply());
        return last();
    }
    size_t count_of(int status) const {
        return static_cast<size_t>(std::ranges::count(responses_, status, &HttpResponse::status));
    }

    CatalogReads::MayLoad may_load_ = [](const TableWriter& writer) {
        return writer.topic != "secret";
    };
    support::StubClock clock_;
    quorum::WorldTimers timers_;
    support::FakeObjectStore bucket_;
    support::ObjectLink link_;
    support::FakeAsyncObjects objects_{bucket_, link_, clock_, timers_};
    std::vector<HttpResponse> responses_;
    std::unique_ptr<CatalogReads> reads_ =
        std::make_unique<CatalogReads>(objects_, clock_, timers_);
};

TEST_F(CatalogReadsTest, ALoadTakesTwoReadsAndIsKeptForASecond) {
    publish("t", "1", R"({"n":1})");
    const std::string first =
        R"({"metadata-location":"fake://t/_iceberg/metadata/v1.metadata.json",)"
        R"("metadata":{"n":1},"config":{}})";
    EXPECT_EQ(load("t").body, first);
    publish("t", "2", R"({"n":2})");
    pass(milliseconds(998));
    EXPECT_EQ(load("t").body, first);
    EXPECT_EQ(bucket_.requests, 2U);
    EXPECT_NE(load("t").body.find(R"({"n":2})"), std::string::npos);
}

TEST_F(CatalogReadsTest, TheWriterOfATableDecidesAlsoInTheCache) {
    publish("t", "1",
            R"({"location":"s3://t/_iceberg","last-sequence-number":1,)"
            R"("properties":{"a":"","millrace.cluster":"c","millrace.topic":"secret"}})");
    EXPECT_EQ(load("t").status, 404);
    EXPECT_EQ(load("t").status, 404);
    may_load_ = [](const TableWriter& writer) { return writer.cluster == "c"; };
    EXPECT_NE(load("t").body.find(R"("location":"s3://t",)"), std::string::npos);
    EXPECT_EQ(bucket_.requests, 2U);
}

TEST_F(CatalogReadsTest, OnlyTablesWithAHintExist) {
    std::vector<std::string> all;
    std::vector<std::string> published;
    for (int n = 0; n < 50; ++n) {
        all.push_back("t" + std::to_string(n));
        if (n % 3 != 0) continue;
        published.push_back(all.back());
        publish(all.back(), "1", "{}");
    }
    EXPECT_EQ(list(all).body, table_list_json(published));
    EXPECT_EQ(list(all).body, table_list_json(published));
    EXPECT_EQ(bucket_.requests, all.size());
    EXPECT_EQ(list({}).body, R"({"identifiers":[]})");
    EXPECT_EQ(load("t0").status, 200);
    EXPECT_EQ(load("new").status, 404);
    reads_->check("t3", reply());
    EXPECT_EQ(last().status, 204);
    reads_->check("t1", reply());
    EXPECT_EQ(last().status, 404);
}

TEST_F(CatalogReadsTest, UnusableFilesAreNotPassedOn) {
    for (const char* hint : {"", "../1", "1x", "111111111111111111111111111111111"}) {
        put("t", "version-hint.text", hint);
        EXPECT_EQ(load("t").status, 500) << hint;
    }
    const std::string large = "{}" + std::string(CatalogReads::kMetadataBytesMax, ' ');
    for (const std::string& metadata : std::vector<std::string>{
             "", "[]", R"({"a":)", R"({},"config":{})", std::string("{}\0", 3), large}) {
        publish("t", "1", metadata);
        EXPECT_EQ(load("t").status, 500) << metadata.substr(0, 20);
    }
    put("t", "version-hint.text", "2\n");
    EXPECT_EQ(load("t").status, 503);
    put("t", "v2.metadata.json", "{}");
    EXPECT_EQ(load("t").status, 200);
}

TEST_F(CatalogReadsTest, AFailingStoreIsNotTakenForAnEmptyOne) {
    publish("t", "1", "{}");
    for (const auto outcome : {env::ObjectOutcome::Denied, env::ObjectOutcome::NoStore}) {
        link_.away = outcome;
        EXPECT_EQ(load("t").status, 503);
        EXPECT_EQ(list(std::vector<std::string>(100, "t")).status, 503);
    }
    link_.away.reset();
    EXPECT_EQ(load("t").status, 200);
    EXPECT_EQ(responses_.size(), 5U);
}

TEST_F(CatalogReadsTest, AStoreThatHangsGetsALimitedNumberOfReads) {
    publish("t", "1", "{}");
    link_.hung = true;
    constexpr size_t kAdmitted = CatalogReads::kOpenRequestsMax + CatalogReads::kWaitingRequestsMax;
    for (size_t n = 0; n <= kAdmitted; ++n)
        reads_->load("t", may_load_, reply());
    EXPECT_EQ(count_of(503), 1U);
    pass(CatalogReads::kWaitMax);
    EXPECT_EQ(count_of(503), kAdmitted + 1);
    reads_->load("t", may_load_, reply());
    EXPECT_EQ(objects_.in_flight(), CatalogReads::kOpenRequestsMax);
    link_.hung = false;
    pass(seconds(1));
    EXPECT_EQ(count_of(200), 1U);
    EXPECT_EQ(responses_.size(), kAdmitted + 2);
}

TEST_F(CatalogReadsTest, AStopAnswersEveryRequest) {
    link_.hung = true;
    for (int n = 0; n < 20; ++n)
        reads_->list([] { return std::vector<std::string>(100, "t"); }, reply());
    EXPECT_EQ(objects_.in_flight(),
              CatalogReads::kOpenRequestsMax * CatalogReads::kListingReadsMax);
    reads_->stop();
    reads_.reset();
    pass(CatalogReads::kWaitMax);
    EXPECT_EQ(count_of(503), 20U);
}

}  // namespace
}  // namespace millrace::admin
