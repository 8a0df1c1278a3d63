// tests/unit/metadata/mirror_control_test.cc: the transitions of mirror topics, and their protected
// configs.
#include "controller_fixture.h"
#include "millrace/metadata/mirror_change.h"
#include "millrace/metadata/pipeline_features.h"

namespace millrace::metadata {
namespace {

class MirrorControl : public testing::Test, public ControllerFixture {
  protected:
    using Kind = MirrorStep::Kind;

    void SetUp() override {
        lead();
        for (int32_t id = 1; id <= 2; ++id) {
            wire::BrokerRegistrationRequest request = registration(id);
            announce_feature(request, kMirrorsFeature);
            run<wire::BrokerRegistrationResponse>(request);
            run<wire::BrokerHeartbeatResponse>(heartbeat(id));
        }
        link = {"m", "host:1", "source", true, true, {}, std::string(70'000, 's')};
        MirrorStep creation{Kind::CreateLink};
        creation.values = link.to_configs();
        ASSERT_EQ(submit(creation), ErrorCode::None);
        MirrorStep addition{Kind::AddTopic, "t", {}, 2, {"source", {}}};
        addition.values = {{"retention.ms", "5"}, {"no.such.key", "1"}};
        ASSERT_EQ(submit(addition), ErrorCode::None);
    }
    ErrorCode submit(const MirrorStep& step, const Requester& who = {}) {
        const auto response =
            run<wire::IncrementalAlterConfigsResponse>(mirror_request({"m", {step}}), who);
        return static_cast<ErrorCode>(response.responses.at(0).error_code);
    }
    MirrorStep step(Kind kind, int64_t epoch = 0) {
        MirrorStep made =
            MirrorStep::of(kind, *controller.image().topics.find(std::string_view("t")));
        made.offsets = {3, 4};
        made.epochs = {epoch, epoch};
        return made;
    }
    MirrorTopic mirror() {
        return mirror_of(controller.image().configs.topic("t")).value_or(MirrorTopic());
    }

    MirrorLink link;
};

TEST_F(MirrorControl, StoresLongCredentialsAndOnlyValidConfigs) {
    EXPECT_EQ(find_mirror(controller.image(), "m"), link);
    EXPECT_EQ(controller.image().configs.topic("t").at("retention.ms"), "5");
    EXPECT_FALSE(controller.image().configs.topic("t").contains("no.such.key"));
}

TEST_F(MirrorControl, ATopicMayBeAddedTwiceFromTheSameOrigin) {
    const Uuid id = step(Kind::Pause).topic_id;
    MirrorStep addition{Kind::AddTopic, "t", {}, 2, {"source", {}}};
    EXPECT_EQ(submit(addition), ErrorCode::None);
    EXPECT_EQ(step(Kind::Pause).topic_id, id);
    addition.origin.topic_id = id;
    EXPECT_EQ(submit(addition), ErrorCode::TopicAlreadyExists);
}

TEST_F(MirrorControl, ClientsCanNeitherChangeNorDropItsConfigs) {
    const Requester client{"User:alice", "", false, true, ""};
    submit(step(Kind::Stop), client);
    wire::AlterConfigsRequest request;
    request.resources.resize(2);
    request.resources[0].resource_type = static_cast<int8_t>(ConfigResource::Topic);
    request.resources[0].resource_name = "t";
    request.resources[1].resource_type = static_cast<int8_t>(ConfigResource::Broker);
    run<wire::AlterConfigsResponse>(request, client);
    EXPECT_FALSE(controller.image().configs.topic("t").contains("retention.ms"));
    EXPECT_EQ(mirror().link, "m");
    EXPECT_EQ(mirror().state, MirrorState::Mirroring);
    EXPECT_EQ(find_mirror(controller.image(), "m"), link);
}

TEST_F(MirrorControl, AStopTakesReportsOfThePresentEpochsOnly) {
    EXPECT_EQ(submit(step(Kind::RecordStops)), ErrorCode::PolicyViolation);
    EXPECT_EQ(submit(step(Kind::Stop)), ErrorCode::None);
    EXPECT_EQ(submit(step(Kind::FinishStop)), ErrorCode::PolicyViolation);
    EXPECT_EQ(submit(step(Kind::RecordStops, -1)), ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(submit(step(Kind::RecordStops)), ErrorCode::None);
    EXPECT_EQ(submit({Kind::DeleteLink}), ErrorCode::PolicyViolation);
    EXPECT_EQ(submit(step(Kind::FinishStop)), ErrorCode::None);
    EXPECT_EQ(mirror().stop_offsets, (std::vector<int64_t>{3, 4}));
    EXPECT_EQ(submit(step(Kind::Resume)), ErrorCode::PolicyViolation);
    EXPECT_EQ(submit({Kind::DeleteLink}), ErrorCode::None);
    EXPECT_EQ(controller.image().configs.topic("t"), (ConfigMap{{"retention.ms", "5"}}));
    EXPECT_TRUE(mirror_names(controller.image()).empty());
}

TEST_F(MirrorControl, AResyncCutsTheFailedPartitionsOnceAndInANewEpoch) {
    MirrorStep failure = step(Kind::Fail);
    failure.failure = {"diverged", "", {1}};
    failure.epochs = {0};
    EXPECT_EQ(submit(step(Kind::Resync)), ErrorCode::PolicyViolation);
    EXPECT_EQ(submit(failure), ErrorCode::None);
    EXPECT_EQ(submit(step(Kind::Resync)), ErrorCode::None);
    EXPECT_EQ(mirror().stop_offsets, (std::vector<int64_t>{-1, 0}));
    EXPECT_EQ(partition("t").leader_epoch, LeaderEpoch(1));
    EXPECT_EQ(submit(step(Kind::FinishCut)), ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(submit(step(Kind::FinishCut, 1)), ErrorCode::None);
    EXPECT_EQ(submit(failure), ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(mirror().state, MirrorState::Mirroring);
}

}  // namespace
}  // namespace millrace::metadata
