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
        add_broker(1);
        add_broker(2);
        link = {"m", "host:1", "source", true, true, {}, std::string(70'000, 's')};
        MirrorStep creation{Kind::CreateLink};
        creation.values = link.to_configs();
        ASSERT_EQ(submit(creation), ErrorCode::None);
        MirrorStep addition{Kind::AddTopic, "t", {}, 2, {"source", {}}};
        addition.values = {{"retention.ms", "5"}, {"no.such.key", "1"}};
        ASSERT_EQ(submit(addition), ErrorCode::None);
    }
    void add_broker(int32_t id, bool knows_notes = true) {
        wire::BrokerRegistrationRequest request = registration(id);
        announce_feature(request, kMirrorsFeature);
        if (knows_notes) announce_feature(request, kMirrorNotesFeature);
        run<wire::BrokerRegistrationResponse>(request);
        run<wire::BrokerHeartbeatResponse>(heartbeat(id));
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
    MirrorNotes notes() { return mirror_notes_of(controller.image().configs.topic("t")); }
    std::string noted(const char* field) { return notes().to_fields().at(field); }
    ErrorCode note(ConfigMap fields, int64_t epoch = 0) {
        MirrorStep made = step(Kind::Note, epoch);
        made.values = std::move(fields);
        return submit(made);
    }
    void stop(int64_t epoch = 0) {
        for (const Kind kind : {Kind::Stop, Kind::RecordStops, Kind::FinishStop})
            EXPECT_EQ(submit(step(kind, epoch)), ErrorCode::None);
    }
    MirrorStep failback(Kind kind, int64_t generation) {
        MirrorStep made = step(kind);
        made.origin = {"source", {7, 7}};
        made.number = generation;
        return made;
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

TEST_F(MirrorControl, ANoteChangesOnlyItsOwnFieldsAndOnlyInThePresentEpochs) {
    const MirrorTopic before = mirror();
    const MirrorNotes read = notes();
    EXPECT_EQ(read.current_ms, tick().wall.value) << "a new copy is current";
    EXPECT_EQ(note({{"skipped", "1,2"}}, -1), ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(noted("skipped"), "");
    EXPECT_EQ(note({{"skipped", "1,2"}}), ErrorCode::None);

    const TopicImage topic = *controller.image().topics.find(std::string_view("t"));
    EXPECT_FALSE(note_step(topic, read, read));
    MirrorNotes changed = read;
    note_at(changed.verified, 1, 9);
    changed.current_ms = -1;
    EXPECT_EQ(submit(*note_step(topic, read, changed)), ErrorCode::None);
    changed.skipped = {1, 2};
    EXPECT_TRUE(notes() == changed);
    EXPECT_TRUE(mirror() == before);
}

TEST_F(MirrorControl, ALongNoteIsSplitAndLeavesNoPiecesBehind) {
    MirrorNotes many;
    many.verified.assign(4'000, INT64_MAX);
    EXPECT_EQ(note(many.to_fields()), ErrorCode::None);
    EXPECT_TRUE(controller.image().configs.topic("t").contains("mirror.note.v1.verified.2"));
    EXPECT_TRUE(notes() == many);
    EXPECT_EQ(note({{"verified", "5"}}), ErrorCode::None);
    EXPECT_EQ(noted("verified"), "5");

    link.source.assign(40'000, 'h');
    MirrorStep alteration{Kind::AlterLink};
    alteration.values = link.to_configs();
    EXPECT_EQ(submit(alteration), ErrorCode::InvalidRequest) << "it does not fit into a record";
}

TEST_F(MirrorControl, AResyncDropsTheNotesOfTheCutPartitionsAndRefusesOlderOnes) {
    note({{"verified", "5,6"}, {"suspects", "3,4"}, {"last.ends", "8,9"}});
    MirrorStep failure = step(Kind::Fail);
    failure.failure = {"diverged", "", {1}};
    failure.epochs = {0};
    submit(failure);
    EXPECT_EQ(submit(step(Kind::Resync)), ErrorCode::None);
    EXPECT_EQ(note({{"verified", "5,6"}}, 1), ErrorCode::PolicyViolation);
    EXPECT_EQ(submit(step(Kind::FinishCut, 1)), ErrorCode::None);
    EXPECT_EQ(note({{"verified", "5,6"}}), ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(noted("verified") + " " + noted("suspects") + " " + noted("last.ends"),
              "5,0 3,0 8,0");
}

TEST_F(MirrorControl, ARecoveryEndsOnlyTheFailureThatWasDisproved) {
    MirrorStep failure = step(Kind::Fail);
    failure.failure = {"deleted", "cause", {}};
    MirrorStep recovery = step(Kind::Recover);
    recovery.origin = mirror().origin;
    recovery.failure = failure.failure;
    EXPECT_EQ(submit(recovery), ErrorCode::PolicyViolation);
    note({{"verified", "5,6"}});
    submit(step(Kind::Pause));
    submit(failure);
    EXPECT_EQ(submit(recovery), ErrorCode::None);
    EXPECT_EQ(mirror().state, MirrorState::Paused);
    EXPECT_EQ(noted("verified"), "5,6");

    submit(step(Kind::Resume));
    failure.failure.reason = "recreated";
    submit(failure);
    EXPECT_EQ(submit(recovery), ErrorCode::PolicyViolation);
    recovery.failure = failure.failure;
    recovery.origin.topic_id = {7, 7};
    recovery.epochs = {0, -1};
    EXPECT_EQ(submit(recovery), ErrorCode::FencedLeaderEpoch);
    recovery.epochs = {0, 0};
    EXPECT_EQ(submit(recovery), ErrorCode::None);
    EXPECT_EQ(mirror().state, MirrorState::Mirroring);
    EXPECT_TRUE(mirror().failure.reason.empty() && mirror().origin == recovery.origin);
    EXPECT_EQ(noted("verified"), "") << "those records were compared with another topic";
}

TEST_F(MirrorControl, AFailbackKeepsItsNotesAndCutsOnceAlsoAfterTheMirrorIsDeleted) {
    MirrorStep back = failback(Kind::KeepingFailBack, 2);
    back.values = {{"kept.start", "true"}, {"kept.keys", "retention.ms"}};
    EXPECT_EQ(submit(back), ErrorCode::PolicyViolation) << "the topic is still being copied";
    note({{"verified", "5,6"}});
    stop();
    EXPECT_EQ(submit(back), ErrorCode::None);
    EXPECT_EQ(mirror().state, MirrorState::Truncating);
    EXPECT_TRUE(notes().keeps_start && notes().verified.empty());
    EXPECT_EQ(noted("kept.keys"), "retention.ms");
    submit(step(Kind::FinishCut, 1));
    stop(1);
    submit(back);
    EXPECT_EQ(mirror().state, MirrorState::Stopped);

    EXPECT_EQ(submit({Kind::DeleteLink}), ErrorCode::None);
    EXPECT_FALSE(notes().keeps_start);
    MirrorStep creation{Kind::CreateLink};
    creation.values = link.to_configs();
    submit(creation);
    EXPECT_EQ(submit(back), ErrorCode::PolicyViolation);
    EXPECT_EQ(partition("t").leader_epoch, LeaderEpoch(1));
    EXPECT_EQ(submit(failback(Kind::FailBack, 4)), ErrorCode::None);
    EXPECT_EQ(partition("t").leader_epoch, LeaderEpoch(2));
}

TEST_F(MirrorControl, AFailbackThatKeepsRecordsNeedsTheNotesOnEveryNode) {
    stop();
    add_broker(3, false);
    EXPECT_EQ(submit(failback(Kind::KeepingFailBack, 2)), ErrorCode::PolicyViolation);
    EXPECT_EQ(mirror().state, MirrorState::Stopped);
    EXPECT_EQ(submit(failback(Kind::FailBack, 2)), ErrorCode::None);
}

TEST_F(MirrorControl, ABindingCanBeRemovedOnlyAfterItWasAdopted) {
    wire::CreateAclsRequest request;
    auto& acl = request.creations.emplace_back();
    acl.resource_type = 2;
    acl.resource_name = "t";
    acl.principal = "User:a";
    acl.host = "*";
    acl.resource_pattern_type = acl.operation = acl.permission_type = 3;  // literal, Read, allow
    run<wire::CreateAclsResponse>(request);
    MirrorStep removal{Kind::ChangeAcls};
    for (const auto& [id, stored] : controller.image().acls)
        removal.names = {id.to_string(), id.to_string(), Uuid{9, 9}.to_string(), "no id"};
    submit(removal);
    EXPECT_EQ(controller.image().acls.size(), 1U);
    MirrorStep adoption = removal;
    adoption.kind = Kind::AdoptAcls;
    EXPECT_EQ(submit(adoption), ErrorCode::None);
    EXPECT_EQ(find_mirror(controller.image(), "m")->acls.size(), 1U);
    submit(removal);
    EXPECT_EQ(controller.image().acls.size(), 0U);
}

TEST(MirrorConfigs, ThoseOfTheFirstReleaseAreReadAndHaveNoNotes) {
    const ConfigMap stored{{"mirror.link", "m"},
                           {"mirror.state", "failed"},
                           {"mirror.origin", "source:AAAAAAAAAAAAAAAAAAAAAQ"},
                           {"mirror.generation", "2"},
                           {"mirror.failure.reason", "diverged"},
                           {"mirror.failure.cause", "cause"},
                           {"mirror.failure.partitions.0", "1,3"}};
    const MirrorTopic topic{"m", MirrorState::Failed,           {"source", {0, 1}},
                            2,   {"diverged", "cause", {1, 3}}, {}};
    EXPECT_TRUE(mirror_of(stored) == topic);
    EXPECT_EQ(topic.to_configs(), stored);
    EXPECT_TRUE(mirror_notes_of(stored) == MirrorNotes());
    EXPECT_TRUE(mirror_note_configs({}).empty());
    EXPECT_EQ(noted_at({}, 3, -1), -1);
}

TEST(MirrorConfigs, NotesHaveTheirStoredNames) {
    const MirrorNotes notes{0, true, true, {1}, {2, 0}, {3}, {4}, true, {"a", "b"}, "c:id", 5, {6}};
    const ConfigMap stored{
        {"mirror.note.v1.current.ms.0", "0"},          {"mirror.note.v1.behind.0", "true"},
        {"mirror.note.v1.paused.0", "true"},           {"mirror.note.v1.skipped.0", "1"},
        {"mirror.note.v1.verified.0", "2,0"},          {"mirror.note.v1.last.ends.0", "3"},
        {"mirror.note.v1.last.times.0", "4"},          {"mirror.note.v1.kept.start.0", "true"},
        {"mirror.note.v1.kept.keys.0", "a,b"},         {"mirror.note.v1.reversed.origin.0", "c:id"},
        {"mirror.note.v1.reversed.generation.0", "5"}, {"mirror.note.v1.suspects.0", "6"}};
    EXPECT_EQ(mirror_note_configs(notes), stored);
    EXPECT_TRUE(mirror_notes_of(stored) == notes);
    EXPECT_FALSE(mirror_of(stored)) << "notes alone make no mirror topic";
}

}  // namespace
}  // namespace millrace::metadata
