// tests/unit/broker/broker_calls_test.cc: versions of requests to brokers, and when they are given
// up.
#include "broker/client/broker_calls.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "millrace/wire/gen/api_versions_response.h"
#include "millrace/wire/gen/write_txn_markers_request.h"
#include "millrace/wire/gen/write_txn_markers_response.h"
#include "support/scripted_peers.h"
#include "unit/quorum/quorum_world.h"

namespace millrace::broker {
namespace {

class BrokerCallsTest : public ::testing::Test {
  protected:
    using Outcomes = std::vector<Errc>;
    using Requests = std::vector<std::string>;

    support::SimDisk disk;
    support::StubClock clock;
    support::StubBackground background;
    support::OneShard shards;
    quorum::WorldTimers timers;
    support::ScriptedPeers peers;
    BrokerCalls::Target target{{"two", 9092, env::PeerPurpose::Transactions}, BrokerEpoch(5)};
    bool leads = true;
    Outcomes outcomes;
    BrokerCalls calls{env::Env{clock, timers, disk, background, shards, peers, 1}, "test",
                      [this](NodeId) { return std::optional(target); }};

    void send_markers(Duration timeout = seconds(30)) {
        wire::WriteTxnMarkersRequest request;
        request.markers.emplace_back().transaction_version = 2;
        calls.send(
            NodeId(2), EncodedRequest::of(std::move(request)),
            {{1, 2}, timeout, [this] { return leads; }},
            [this](const Result<Buffer>& frame, int16_t version) {
                using Response = wire::WriteTxnMarkersResponse;
                outcomes.push_back(decode_response<Response>(frame, version).status().errc());
            });
    }
    template <class Response>
    void answer(const Response& response, int16_t version) {
        wire::Writer writer;
        wire::encode_response_head(writer, static_cast<wire::ApiKey>(Response::kApiKey), version,
                                   1);
        response.encode(writer, version);
        peers.answer(writer.finish_flat());
    }
    void serve_markers_up_to(int16_t newest) {
        wire::ApiVersionsResponse response;
        auto& markers = response.api_keys.emplace_back();
        markers.api_key = wire::WriteTxnMarkersRequest::kApiKey;
        markers.max_version = newest;
        answer(response, 3);
    }
    /// API key and version of each open request.
    Requests open() const {
        Requests found;
        for (const auto& request : peers.sent) {
            found.push_back(std::to_string(request.frame[1]) + " v" +
                            std::to_string(request.frame[3]));
        }
        return found;
    }
    void run(Duration time) {
        const Instant end = clock.now() + time;
        while (timers.next() <= end) {
            clock.advance(timers.next() - clock.now());
            timers.fire_next();
        }
        clock.advance(end - clock.now());
        timers.run_posted();
    }
};

TEST_F(BrokerCallsTest, AsksEachIncarnationOnceForItsVersions) {
    send_markers();
    send_markers();
    EXPECT_EQ(open(), Requests{"18 v3"});
    serve_markers_up_to(1);
    send_markers();
    EXPECT_EQ(open(), Requests(3, "27 v1"));
    for (int i = 0; i < 3; ++i)
        answer(wire::WriteTxnMarkersResponse(), 1);
    EXPECT_EQ(outcomes, Outcomes(3, Errc::Ok));

    target.epoch = BrokerEpoch(6);
    send_markers();
    serve_markers_up_to(7);
    EXPECT_EQ(open(), Requests{"27 v2"});
    peers.answer(Status(Errc::Disconnected, "closed"));
    send_markers();
    EXPECT_EQ(open(), Requests{"18 v3"}) << "and again after a failure";
}

TEST_F(BrokerCallsTest, SendsNothingWithoutACommonVersionOrToAFencedBroker) {
    send_markers();
    serve_markers_up_to(0);
    target.fenced = true;
    send_markers();
    EXPECT_TRUE(outcomes.empty()) << "never from inside the call";
    run(milliseconds(1));
    EXPECT_EQ(outcomes, (Outcomes{Errc::Unsupported, Errc::NotFound}));
    EXPECT_TRUE(open().empty());
}

TEST_F(BrokerCallsTest, GivesUpSoonAfterTheLeaderChanged) {
    send_markers();
    serve_markers_up_to(2);
    run(seconds(10));
    leads = false;
    run(BrokerCalls::kCheckInterval);
    EXPECT_TRUE(outcomes.empty()) << "a broker that is alive gets time to answer";
    run(BrokerCalls::kCheckInterval);
    EXPECT_EQ(outcomes, Outcomes{Errc::Cancelled});
    EXPECT_TRUE(open().empty());
}

TEST_F(BrokerCallsTest, GivesUpDuringTheNegotiationWhenTheBrokerIsFenced) {
    send_markers();
    target.fenced = true;
    run(seconds(1));
    EXPECT_EQ(outcomes, Outcomes{Errc::Cancelled});
    target.fenced = false;
    send_markers();
    EXPECT_EQ(open(), Requests{"18 v3"});
}

TEST_F(BrokerCallsTest, ARequestKeepsItsTimeoutDuringTheNegotiationOfAnother) {
    send_markers(seconds(30));
    send_markers(seconds(1));
    run(seconds(1) + BrokerCalls::kCheckInterval);
    EXPECT_EQ(outcomes, Outcomes{Errc::TimedOut});
    serve_markers_up_to(2);
    EXPECT_EQ(open(), Requests{"27 v2"});
}

}  // namespace
}  // namespace millrace::broker
