// tests/unit/tiering/upload_test.cc: the check of a segment, and the machines that upload, expire
// and sweep segments.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/crc32c.h"
#include "millrace/base/rng.h"
#include "millrace/metadata/image.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/legacy_message.h"
#include "millrace/tiering/continuation.h"
#include "millrace/tiering/presence.h"
#include "millrace/tiering/replay.h"
#include "millrace/tiering/sweeper.h"
#include "millrace/tiering/switch_off.h"
#include "millrace/tiering/upload_source.h"
#include "millrace/tiering/uploader.h"
#include "support/fake_cipher.h"

namespace millrace::tiering::upload_test {
namespace {

RemotePartition the_partition() { return {"t", {1, 2}, PartitionIndex(0)}; }
constexpr Duration kSettle = seconds(3'600);
constexpr NodeId kSelf(1);

std::string batch_at(int64_t offset, size_t value_bytes) {
    const std::string value(value_bytes, static_cast<char>('a' + offset % 26));
    record::BatchOptions options;
    options.base_offset = Offset(offset);
    record::BatchBuilder builder;
    builder.start(options);
    builder.append({.timestamp = WallMs{1}, .value = ByteView(value)});
    return std::string(builder.finish().text());
}

Status check_in_pieces(std::string_view file, int64_t end, Rng& rng) {
    SegmentCheck check(Offset(0), Offset(end));
    for (size_t at = 0, size = 0; at < file.size(); at += size) {
        size = 1 + rng.below(70);
        MILLRACE_TRY(check.add(ByteView(file.substr(at, size))));
    }
    EXPECT_EQ(check.file_crc32c(), crc32c(ByteView(file)));
    return check.finish();
}

TEST(SegmentCheck, FindsEveryFlippedBitThatMatters) {
    Rng rng(1);
    const std::string old(
        record::make_legacy({.magic = record::kMagicV0}, {{.offset = Offset(0)}}).text());
    const std::string middle = batch_at(1, 30);
    const std::string file = old + middle + batch_at(2, 0);
    ASSERT_TRUE(check_in_pieces(file, 2, rng).ok());
    EXPECT_FALSE(check_in_pieces(file, 1, rng).ok());
    EXPECT_FALSE(check_in_pieces(file.substr(0, file.size() - 1), 2, rng).ok());
    for (size_t at = 0; at < file.size(); ++at) {
        const auto is_epoch_of = [&](size_t batch) {
            return at >= batch + record::kLeaderEpochAt && at < batch + record::kMagicAt;
        };
        std::string damaged = file;
        damaged[at] = static_cast<char>(damaged[at] ^ (1 << rng.below(8)));
        EXPECT_EQ(check_in_pieces(damaged, 2, rng).ok(),
                  is_epoch_of(old.size()) || is_epoch_of(old.size() + middle.size()))
            << at;
    }
}

TEST(SegmentCheck, FindsMissingOffsetsAndWrongEpochs) {
    const auto problem = [](const std::string& file, int64_t dense_from = 0) {
        SegmentCheck check(Offset(0), Offset(2), Offset(dense_from),
                           std::vector<EpochEntry>{{LeaderEpoch(4), Offset(0)}});
        const Status added = check.add(ByteView(file));
        return std::string((added.ok() ? check.finish() : added).message());
    };
    const auto batch = [](int64_t offset, char epoch = 4) {
        return batch_at(offset, 1).replace(record::kLeaderEpochAt, 4, {0, 0, 0, epoch});
    };
    EXPECT_EQ(problem(batch(0) + batch(1) + batch(2)), "");
    EXPECT_EQ(problem(""), "it lacks offsets 0 to 2");
    EXPECT_EQ(problem(batch(0)), "it lacks offsets 1 to 2");
    EXPECT_EQ(problem(batch(0), 3), "") << "this replica has compacted it";
    EXPECT_EQ(problem(batch(0) + batch(2)), "") << "its leader had compacted it";
    EXPECT_NE(problem(batch(0) + batch(2) + batch(2)), "");
    EXPECT_NE(problem(batch(0) + batch(1, 5) + batch(2)), "");
}

struct TextFile final : FileSource {
    std::string text;
    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        return text.copy(reinterpret_cast<char*>(out.data), out.size, offset);
    }
    int descriptor() const override { return -1; }
};

TEST(UploadSource, EncryptsAsItsManifestSaysAndNeverAChangedFile) {
    const auto file = std::make_shared<TextFile>();
    file->text = batch_at(0, kChunkBytes) + batch_at(1, 100);
    storage::SegmentSource files;
    files.segment = {Offset(0), Offset(2), file->text.size(), WallMs{1}};
    files.records = {file, 0, file->text.size()};
    files.epoch_checkpoint.append(Buffer::copy_of("0\n1\n0 0\n"));
    files.epochs = {{LeaderEpoch(0), Offset(0)}};
    const auto cipher = std::make_shared<support::FakeCipher>();
    UploadSource source(the_partition(), files, {3, 4}, kSelf, WallMs{5}, cipher);
    while (!source.checked())
        ASSERT_TRUE(source.check_more().ok());
    const SegmentPuts puts = *source.make_puts();
    EXPECT_EQ(source.make_puts()->manifest.bytes, puts.manifest.bytes);

    const Manifest manifest = *parse_manifest(puts.manifest.bytes);
    env::SegmentKey key{manifest.encryption->key_id, manifest.encryption->wrapped_key,
                        manifest.encryption->aad, ""};
    ASSERT_TRUE(cipher->unwrap(key).ok());
    BufferChain stored;
    stored.append(puts.log.file);
    const Buffer log = *stored.flatten();
    std::string plain;
    for (uint32_t chunk = 0; chunk < manifest.chunk_count(); ++chunk) {
        const StoredRange range = manifest.stored_chunk(chunk);
        plain += cipher->open(key, log.slice(range.position, range.size))->text();
    }
    EXPECT_TRUE(plain == file->text);
    EXPECT_EQ(manifest.index(IndexKind::LeaderEpoch).size, puts.indexes.bytes.size());
    EXPECT_EQ(cipher->open(key, ByteView(puts.indexes.bytes))->text(), "0\n1\n0 0\n");

    file->text[100] = '!';
    uint8_t byte = 0;
    EXPECT_EQ(puts.log.file.file->read_at(0, {&byte, 1}).status().errc(), Errc::Corrupt);
}

TEST(TierStatus, SurvivesEncoding) {
    StatusReport report;
    report.sweep_problem = "no \"store\"";
    for (int wait = 0; wait <= static_cast<int>(UploadWait::Unknown); ++wait) {
        ReplicaStatus& replica = report.replicas.emplace_back();
        replica.partition = wait;
        replica.wait = static_cast<UploadWait>(wait);
        replica.remote_bytes = int64_t{wait} << 40;
    }
    EXPECT_EQ(*decode_status(encode_status(report)), report);
    EXPECT_EQ(decode_status(R"({"version":2})").status().errc(), Errc::Unsupported);
    EXPECT_EQ(decode_status("[").status().errc(), Errc::Corrupt);
}

/// A leader in epoch 2 whose records take one byte each, and are as old as their offsets.
class Leading : public testing::Test {
  protected:
    static RemoteSegment segment(uint64_t id, int64_t start, int64_t end, int32_t epoch = 0) {
        RemoteSegment made;
        made.id = {7, id};
        made.start = Offset(start);
        made.end = Offset(end - 1);
        made.max_timestamp = WallMs{end};
        made.broker = NodeId(2);
        made.size = static_cast<int32_t>(end - start);
        made.epochs = std::vector<EpochEntry>{{LeaderEpoch(epoch), Offset(start)}};
        return made;
    }
    Catalog::Applied move_to(const RemoteSegment& one, SegmentState state, WallMs now = {}) {
        return catalog.apply(state == SegmentState::CopyStarted
                                 ? started_record(the_partition(), one)
                                 : update_record(the_partition(), one, state, one.broker, now));
    }
    RemoteSegment finished(uint64_t id, int64_t start, int64_t end, int32_t epoch = 0) {
        RemoteSegment one = segment(id, start, end, epoch);
        move_to(one, SegmentState::CopyStarted);
        move_to(one, SegmentState::CopyFinished);
        return one;
    }
    /// Local segments of ten records from `start` to `end`, and an active one of five.
    void keep_local(int64_t start, int64_t end) {
        closed.clear();
        for (int64_t base = start; base < end; base += 10) {
            closed.push_back({Offset(base), Offset(base + 10), 10, WallMs{base + 10}});
        }
        view.closed = closed;
        view.epochs = epochs;
        view.local_start = Offset(start);
        view.last_stable = view.high_watermark = view.log_end = Offset(end + 5);
        view.local_bytes = static_cast<uint64_t>(end + 5 - start);
    }
    std::vector<uint64_t> garbage(WallMs now) const {
        std::vector<uint64_t> ids;
        for (const Doomed& doomed :
             find_garbage(view, now, kSettle, [](const Uuid&) { return false; }).segments) {
            ids.push_back(doomed.segment.id.low);
        }
        return ids;
    }
    /// The segments that a new uploader begins.
    size_t begun(WallMs now, UploadWait wait) const {
        Uploader uploader;
        UploaderOutput out;
        for (int turn = 0; turn < 9; ++turn) {
            uploader.on_turn({}, now, &view, true, out);
        }
        EXPECT_EQ(uploader.wait(), wait);
        return out.actions.size();
    }

    using Ids = std::vector<uint64_t>;
    Catalog catalog;
    std::vector<EpochEntry> epochs{{LeaderEpoch(0), Offset(0)}};
    std::vector<storage::ClosedSegment> closed;
    LeaderView view{.catalog = catalog, .leader_epoch = LeaderEpoch(2)};
};

TEST_F(Leading, OnlyRetentionDeletesBelowAnInheritedStart) {
    finished(1, 0, 10);
    finished(2, 10, 20);
    keep_local(20, 30);
    view.log_start = Offset(20);
    view.is_start_inherited = true;
    view.policy.retention_ms = 100;
    view.policy.retention_bytes = 16;
    EXPECT_EQ(garbage(WallMs{109}), std::vector<uint64_t>{});
    EXPECT_EQ(garbage(WallMs{110}), std::vector<uint64_t>{1});
    EXPECT_EQ(first_disowned(view, WallMs{110}), Offset(10));
    view.policy.retention_bytes = 15;
    EXPECT_EQ(garbage(WallMs{109}), (std::vector<uint64_t>{1, 2}));
}

TEST_F(Leading, UploadsWaitForTheirReasons) {
    keep_local(0, 60);
    EXPECT_EQ(begun({}, UploadWait::Uploading), Uploader::kUploadsMax);
    view.last_stable = Offset(9);
    EXPECT_EQ(begun({}, UploadWait::OpenTransaction), 0U);
    view.high_watermark = Offset(9);
    EXPECT_EQ(begun({}, UploadWait::Uncommitted), 0U);
    keep_local(0, 60);
    view.policy.copy_lag_ms = 100;
    EXPECT_EQ(begun(WallMs{109}, UploadWait::CopyLag), 0U);
    EXPECT_EQ(begun(WallMs{120}, UploadWait::Uploading), 2U);
    view.policy.copy_lag_bytes = 35;
    EXPECT_EQ(begun(WallMs{120}, UploadWait::Uploading), 3U);
    view.policy = {};
    finished(1, 0, 15);
    finished(2, 20, 50);
    EXPECT_EQ(begun({}, UploadWait::Uploading), 2U) << "the hole, and the last segment";
    view.policy.copy_disabled = true;
    EXPECT_EQ(begun({}, UploadWait::CopyDisabled), 0U);
}

TEST_F(Leading, RetentionCountsEachRecordOnce) {
    finished(1, 0, 20);
    finished(2, 10, 40);
    keep_local(30, 50);
    const auto start = [&](int64_t now) { return retained_log_start(view, WallMs{now}).value; };
    view.policy.retention_bytes = 36;
    EXPECT_EQ(start(0), 0);
    view.policy.retention_bytes = 35;
    EXPECT_EQ(start(0), 20);
    view.policy = {.retention_ms = 100};
    EXPECT_EQ(start(139), 20);
    EXPECT_EQ(start(1'000), 40) << "what is not uploaded is left to the log";
    EXPECT_EQ(garbage(WallMs{1'000}), Ids{}) << "the log start is raised first";
    view.held_from = Offset(39);
    EXPECT_EQ(start(1'000), 20);
    view.log_start = Offset(20);
    EXPECT_EQ(garbage({}), Ids{1});
}

TEST_F(Leading, OnlyADeletionThatWasSeenRaisesTheLogStart) {
    keep_local(30, 50);
    finished(2, 20, 40);
    EXPECT_EQ(inherited_log_start(view).value, 0);
    move_to(finished(1, 0, 10), SegmentState::DeleteStarted);
    EXPECT_EQ(inherited_log_start(view).value, 10);
    move_to(finished(3, 20, 50), SegmentState::DeleteStarted);
    EXPECT_EQ(inherited_log_start(view).value, 20) << "a duplicate";
    move_to(segment(2, 20, 40), SegmentState::DeleteStarted);
    EXPECT_EQ(inherited_log_start(view).value, 30) << "tiering was switched off and on";
}

TEST_F(Leading, DeletesOnlyWhatNoLeaderNeeds) {
    keep_local(0, 50);
    const WallMs later{kSettle.millis()};
    move_to(segment(1, 0, 10), SegmentState::CopyStarted);
    EXPECT_EQ(garbage(later), Ids{}) << "it may still be finished";
    finished(2, 0, 10);
    finished(3, 0, 20);
    finished(4, 0, 15);
    EXPECT_EQ(garbage({}), Ids{});
    EXPECT_EQ(garbage(later), (Ids{1, 2}));
    finished(5, 20, 30, 3);
    view.log_start = Offset(40);
    EXPECT_EQ(garbage({}), (Ids{1, 2, 3, 4})) << "5 is of a later leader";
}

TEST_F(Leading, OnlyRetentionDeletesSegmentsThatTheLeaderDoesNotKnow) {
    finished(1, 0, 10);
    epochs = {{LeaderEpoch(2), Offset(0)}};
    keep_local(0, 0);
    EXPECT_EQ(garbage(WallMs{kSettle.millis()}), Ids{});
    view.policy.retention_ms = 100;
    EXPECT_EQ(garbage(WallMs{109}), Ids{});
    EXPECT_EQ(garbage(WallMs{110}), Ids{1});
}

TEST_F(Leading, AnEmptyLogContinuesTheBranchWithTheHighestEpoch) {
    EXPECT_EQ(segment_to_continue(catalog, view.leader_epoch), nullptr);
    finished(1, 10, 20);
    finished(2, 20, 90);
    finished(3, 30, 40, 1);
    move_to(segment(4, 40, 50, 1), SegmentState::CopyStarted);
    const RemoteSegment& last = *segment_to_continue(catalog, view.leader_epoch);
    EXPECT_EQ(last.id.low, 3U);
    epochs = {{LeaderEpoch(0), Offset(10)}, {LeaderEpoch(1), Offset(30)}};
    EXPECT_EQ(recorded_epochs(catalog, last), epochs);
    epochs[0].start_offset = Offset(0);
    EXPECT_EQ(continued_log(catalog, epochs, Offset(40)).log_start, Offset(10));
    EXPECT_EQ(continued_log(catalog, {}, Offset(40)).log_start, kNoOffset);
}

TEST_F(Leading, TheStoreIsAheadUnlessALaterLeaderHasWritten) {
    const std::vector<EpochEntry> own{{LeaderEpoch(0), Offset(0)}, {LeaderEpoch(2), Offset(50)}};
    const auto ahead = [&](int64_t end, int32_t epoch, int64_t log_end) {
        return is_ahead(segment(1, 10, end, epoch), {own, Offset(log_end)}, Offset(log_end - 10));
    };
    EXPECT_FALSE(ahead(60, 2, 60));
    EXPECT_TRUE(ahead(61, 2, 60));
    EXPECT_FALSE(ahead(90, 1, 60)) << "an unclean election has given that branch up";
    EXPECT_TRUE(ahead(90, 1, 50)) << "an epoch without records gives nothing up";
    EXPECT_TRUE(ahead(55, 3, 60)) << "a later leader has replaced uncommitted records";
    EXPECT_FALSE(ahead(40, 3, 60));
}

TEST_F(Leading, ASegmentWithoutARecordIsNeededOnlyInAGapOfItsOwnBranch) {
    keep_local(30, 50);
    finished(1, 0, 10);
    finished(3, 20, 30);
    EXPECT_TRUE(has_unrecorded_offsets(view, {}));
    EXPECT_TRUE(is_needed(view, segment(2, 5, 20)));
    EXPECT_FALSE(is_needed(view, segment(2, 10, 20, 1)));
    EXPECT_FALSE(is_needed(view, segment(2, 20, 40)));
    EXPECT_EQ(first_unstored(catalog, view.lineage(), Offset(0), Offset(30)), Offset(10));
    finished(2, 10, 20);
    EXPECT_FALSE(has_unrecorded_offsets(view, {}));
    EXPECT_FALSE(first_unstored(catalog, view.lineage(), Offset(0), Offset(30)));
}

TEST_F(Leading, AMissingSegmentIsUploadedAgainAndThenDeleted) {
    keep_local(10, 50);
    for (uint64_t id = 0; id < 4; ++id)
        finished(id, static_cast<int64_t>(id) * 10, static_cast<int64_t>(id + 1) * 10);
    catalog.set_missing({7, 0}, true);
    catalog.set_missing({7, 2}, true);
    EXPECT_EQ(catalog.chain_end(view.local_start, view.lineage()).offset, Offset(19));
    std::vector<OffsetRange> missing{{Offset(0), Offset(10)}, {Offset(20), Offset(30)}};
    EXPECT_EQ(missing_offsets(view), missing);
    EXPECT_EQ(garbage({}), Ids{});
    EXPECT_EQ(begun({}, UploadWait::Uploading), 2U);
    view.follows = true;
    EXPECT_EQ(begun({}, UploadWait::Uploading), 1U) << "the last segment is left to the leader";
    finished(5, 20, 30);
    missing.pop_back();
    EXPECT_EQ(missing_offsets(view), missing);
    EXPECT_EQ(garbage({}), Ids{2});
    catalog.set_missing({7, 2}, false);
    catalog.set_missing({7, 5}, true);
    EXPECT_EQ(garbage(WallMs{kSettle.millis()}), Ids{}) << "the duplicate is the last copy";
    EXPECT_EQ(catalog.holding(Offset(20), view.lineage())->id.low, 2U);
}

TEST_F(Leading, TieringStaysOnWhileAReplicaLacksWhatLocalRetentionKeeps) {
    finished(1, 0, 30);
    keep_local(30, 30);
    EXPECT_TRUE(lacks_retained_records(view, -1, -1, {}));
    EXPECT_TRUE(lacks_retained_records(view, 100, 6, WallMs{129}));
    EXPECT_FALSE(lacks_retained_records(view, 100, 6, WallMs{130}));
    EXPECT_FALSE(lacks_retained_records(view, -1, 5, {}));

    std::map<NodeId, StatusReport> reports;
    ReplicaStatus& whole = reports[NodeId(1)].replicas.emplace_back();
    ReplicaStatus& moved = reports[NodeId(2)].replicas.emplace_back();
    whole.local_start = 0;
    whole.log_end = moved.log_end = 35;
    moved.local_start = 30;
    EXPECT_TRUE(switch_off_refusals(reports).empty());
    moved.lacks_retained = true;
    EXPECT_NE(switch_off_refusals(reports).at("").find("offsets 0 to 29"), std::string::npos);
    whole.log_start = whole.local_start = 30;
    EXPECT_TRUE(switch_off_refusals(reports).empty());
}

TEST_F(Leading, KeepsItsOwnUploadWhoseFinishMayBeOnTheWay) {
    keep_local(0, 50);
    RemoteSegment own = segment(1, 0, 10);
    own.broker = kSelf;
    move_to(own, SegmentState::CopyStarted);
    finished(2, 0, 10);
    EXPECT_EQ(garbage({}), Ids{});
    move_to(own, SegmentState::CopyFinished);
    EXPECT_EQ(garbage(WallMs{kSettle.millis()}), Ids{2}) << "Kafka's index names 1";
}

TEST_F(Leading, TheSweepWaitsForAnImageThatIsNewerThanItsNote) {
    finished(1, 0, 10);
    metadata::Image image;
    Sweeper sweeper(kSettle, [](const RemotePartition&) { return false; });
    const auto turn = [&] {
        SweeperOutput out;
        sweeper.on_turn(image, out);
        return out;
    };
    SweeperOutput at_once;
    sweeper.on_unwanted({}, the_partition(), TopicFate::Deleted, catalog, nullptr, at_once);
    EXPECT_TRUE(at_once.doomed.empty());
    EXPECT_TRUE(turn().ask_for_proof);
    sweeper.on_proof(1'000);
    image.producer_ids.next_producer_id = 1'000;
    EXPECT_TRUE(turn().doomed.empty());
    finished(2, 10, 20);
    image.producer_ids.next_producer_id = 2'000;
    EXPECT_EQ(turn().doomed.at(0).garbage.segments.size(), 1U);

    const auto due = [&](WallMs now) {
        return sweeper.due_listing(now, [](const PartitionId&) { return false; }).has_value();
    };
    EXPECT_TRUE(due({}));
    sweeper.on_listed({}, the_partition().id(), true);
    EXPECT_FALSE(due({}));
    EXPECT_TRUE(due(WallMs{kSettle.millis()}));
    sweeper.on_listed({}, the_partition().id(), true);
    EXPECT_FALSE(sweeper.has_listings());
}

TEST_F(Leading, TheSweepSparesATopicThatMayBeLost) {
    finished(1, 0, 10);
    metadata::Image image;
    image.producer_ids.next_producer_id = 1'000;
    bool may_be_lost = true;
    Sweeper sweeper(kSettle, [&](const RemotePartition&) { return may_be_lost; });
    SweeperOutput out;
    const auto asks = [&] {
        sweeper.on_unwanted({}, the_partition(), TopicFate::Deleted, catalog, nullptr, out);
        sweeper.on_turn(image, out);
        return out.ask_for_proof;
    };
    EXPECT_FALSE(asks());
    for (const bool snapshot_comes_first : {true, false}) {
        may_be_lost = false;
        EXPECT_TRUE(asks());
        may_be_lost = snapshot_comes_first;
        sweeper.on_proof(0);
        sweeper.on_turn(image, out);
        EXPECT_EQ(out.doomed.empty(), snapshot_comes_first);
        EXPECT_NE(sweeper.has_listings(), snapshot_comes_first);
    }
}

/// A sweeper whose records arrive when the test says so.
class SwitchingOff : public Leading {
  protected:
    using Kind = SweepStep::Kind;

    SwitchingOff() {
        replay.keep_all(true);
        upload(1, 0, 10);
        upload(2, 10, 20);
        keep_local(10, 30);
    }
    Catalog::Applied append(const SegmentRecord& record) {
        return replay.on_record(Offset(next_++), encode_record(record)).applied;
    }
    Catalog::Applied append(const SweepStep& step) {
        return append(sweep_record(the_partition(), step, kSelf, {}));
    }
    void upload(uint64_t id, int64_t start, int64_t end) {
        const RemoteSegment one = segment(id, start, end);
        append(started_record(the_partition(), one));
        append(update_record(the_partition(), one, SegmentState::CopyFinished, kSelf, {}));
    }
    const Catalog& known() const { return *replay.catalog_of(the_partition().id()); }
    Offset tiered_end() const { return known().chain_end(view.local_start, view.lineage()).offset; }
    SweeperOutput scan(TopicFate fate) {
        SweeperOutput out;
        sweeper_.on_unwanted({}, the_partition(), fate, known(), nullptr, out);
        return out;
    }
    /// What follows a scan, if the proven image has remote.storage.enable=`enabled`.
    SweeperOutput prove(const char* enabled) {
        metadata::Image image;
        const auto topic = std::make_shared<metadata::TopicImage>();
        topic->name = the_partition().topic;
        topic->id = the_partition().topic_id;
        image.topics.by_id.set(topic->id, topic);
        image.configs.by_target.set(
            {metadata::ConfigResource::Topic, topic->name},
            std::make_shared<metadata::ConfigMap>(metadata::ConfigMap{
                {"remote.storage.enable", enabled}, {"remote.log.delete.on.disable", "true"}}));
        image.producer_ids.next_producer_id = 1'000;
        SweeperOutput out;
        sweeper_.on_turn(image, out);
        EXPECT_TRUE(out.ask_for_proof);
        sweeper_.on_proof(0);
        sweeper_.on_turn(image, out);
        return out;
    }
    /// Appends a mark, and returns the Confirm record for it.
    SweepStep mark_and_prove() {
        append(scan(TopicFate::SwitchedOff).writes.at(0).step);
        EXPECT_TRUE(scan(TopicFate::SwitchedOff).doomed.empty());
        const SweeperOutput proven = prove("false");
        EXPECT_TRUE(proven.doomed.empty());
        return proven.writes.at(0).step;
    }

    Replay replay{ReplaySource{}};

  private:
    Sweeper sweeper_{kSettle, [](const RemotePartition&) { return false; }};
    int64_t next_ = 0;
};

TEST_F(SwitchingOff, NoReplicaDependsOnASegmentThatTheSweepMayDelete) {
    EXPECT_EQ(tiered_end(), Offset(19));
    const SweepStep confirm = mark_and_prove();
    EXPECT_EQ(tiered_end(), kNoOffset);
    EXPECT_FALSE(replay.can_be_saved());
    upload(3, 10, 30);  // tiering is on again
    EXPECT_EQ(append(confirm), Catalog::Applied::Changed);
    append({Kind::Release});

    const SweeperOutput out = scan(TopicFate::Kept);
    ASSERT_EQ(out.doomed.at(0).garbage.segments.size(), 2U);
    for (const Doomed& doomed : out.doomed[0].garbage.segments) {
        EXPECT_TRUE(needs_sweep(TopicFate::Kept, known()));
        append(
            update_record(the_partition(), doomed.segment, SegmentState::DeleteStarted, kSelf, {}));
    }
    EXPECT_EQ(tiered_end(), Offset(29));
    EXPECT_FALSE(needs_sweep(TopicFate::Kept, known()));
    EXPECT_TRUE(replay.can_be_saved());
}

TEST_F(SwitchingOff, LateAndRepeatedRecordsConfirmNothing) {
    const SweepStep confirm = mark_and_prove();
    append(scan(TopicFate::Kept).writes.at(0).step);
    EXPECT_EQ(tiered_end(), Offset(19));
    EXPECT_EQ(append(confirm), Catalog::Applied::Dropped);
    append({Kind::Mark});
    EXPECT_EQ(append(confirm), Catalog::Applied::Dropped);
    EXPECT_TRUE(scan(TopicFate::Kept).doomed.empty());
}

TEST_F(SwitchingOff, TheMarkOfABrokerWithAnOldImageIsReleased) {
    append(scan(TopicFate::SwitchedOff).writes.at(0).step);
    scan(TopicFate::SwitchedOff);
    const SweeperOutput proven = prove("true");
    EXPECT_TRUE(proven.writes.empty() && proven.doomed.empty());
    append(scan(TopicFate::Kept).writes.at(0).step);
    EXPECT_EQ(tiered_end(), Offset(19));
}

TEST_F(SwitchingOff, ATopicThatAnOldImageLacksIsNotSweptWithoutAMark) {
    scan(TopicFate::Deleted);
    EXPECT_TRUE(prove("false").doomed.empty());
}

TEST_F(SwitchingOff, KafkasRulesDropTheRecordsOfASweep) {
    const SegmentRecord record =
        sweep_record(the_partition(), {Kind::Confirm, Offset(258)}, kSelf, {});
    EXPECT_EQ(record.segment.id, (Uuid{0x7377'6565'7000'0001, 258}));
    EXPECT_EQ(catalog.apply(record), Catalog::Applied::Dropped);
}

/// The machines, with a store and a metadata topic that fail, and apply failed requests later.
class LeadingUnderFaults : public Leading {
  protected:
    void play(uint64_t seed) {
        rng_ = Rng(seed);
        catalog = {};
        stored_.clear();
        view.log_start = Offset(0);
        keep_local(0, 200);
        restart();
        for (int step = 0; step < 400; ++step) {
            if (rng_.chance(1, 60)) view.leader_epoch.value += 1;
            if (rng_.chance(1, 150)) restart();
            if (rng_.chance(1, 100)) view.log_start = view.log_start + 7;
            event(true, milliseconds(500));
        }
        for (int step = 0; step < 900; ++step) {
            event(false, step < 600 ? seconds(1) : seconds(60));
        }
        ASSERT_EQ(catalog.chain_end(view.log_start, view.lineage()).offset.value, 199);
        std::set<Uuid> known;
        for (const RemoteSegment& one : catalog.segments()) {
            ASSERT_TRUE(one.finished());
            ASSERT_GE(one.end.value, view.log_start.value);
            ASSERT_FALSE(one.superseded) << "a duplicate, or a hole in Kafka's index";
            known.insert(one.id);
        }
        ASSERT_EQ(stored_, known);
        ASSERT_TRUE(uploader_.idle() && deleter_.idle());
    }

  private:
    using Task = std::function<void()>;
    struct Step {
        Task effect;
        StepResult failure;  // Unclear: as Failed, but the effect may come later
        std::function<void(StepResult)> done;
    };

    WallMs wall() const { return {now_.nanos / 1'000'000}; }

    void restart() {
        for (Step& step : std::exchange(running_, {})) {
            late_.push_back(std::move(step.effect));
        }
        uploader_ = {};
        deleter_ = Deleter(kSettle);
        ++process_;
    }

    void event(bool faults, Duration time) {
        now_ = now_ + time;
        if (!late_.empty() && (!faults || rng_.chance(1, 10))) {
            std::swap(late_[rng_.below(late_.size())], late_.back());
            late_.back()();
            late_.pop_back();
        } else if (!running_.empty()) {
            std::swap(running_[rng_.below(running_.size())], running_.back());
            const Step step = std::move(running_.back());
            running_.pop_back();
            if (!faults || rng_.chance(4, 5)) {
                result_ = StepResult::Done;
                step.effect();
            } else {
                result_ = rng_.chance(1, 2) ? step.failure : StepResult::Failed;
                if (result_ == StepResult::Unclear) late_.push_back(step.effect);
            }
            step.done(result_);
        }
        // A replica may delete its local copy as soon as it sees a chain.
        const Offset chain = catalog.chain_end(view.log_start, view.lineage()).offset;
        view.local_start = std::max({view.local_start, view.log_start, chain + 1});
        ASSERT_LE(view.local_start, std::max(view.log_start, chain + 1)) << "records were lost";
        for (const RemoteSegment& one : catalog.segments()) {
            ASSERT_TRUE(!one.finished() || stored_.contains(one.id));
        }
        take_turns();
    }

    void write(const RemoteSegment& one, SegmentState state, std::function<void(StepResult)> done) {
        running_.push_back({[this, one, state, at = wall()] {
                                if (move_to(one, state, at) == Catalog::Applied::Dropped) {
                                    result_ = StepResult::Refused;
                                }
                            },
                            StepResult::Unclear,
                            [done = std::move(done)](StepResult result) {
                                done(result == StepResult::Unclear ? StepResult::Failed : result);
                            }});
    }

    void take_turns() {
        UploaderOutput out;
        uploader_.on_turn(now_, wall(), &view, uploader_.slots() < 3, out);
        for (const UploadAction& action : out.actions) {
            upload(action);
        }
        Garbage found = find_garbage(view, wall(), kSettle, [&](const Uuid& id) {
            return uploader_.uploads(id) || deleter_.handles(id, wall());
        });
        out.abandoned.insert(out.abandoned.end(), found.segments.begin(), found.segments.end());
        for (const Doomed& doomed : out.abandoned) {
            deleter_.on_doomed(doomed);
        }
        DeleterOutput deletion;
        deleter_.on_turn(now_, wall(), deletion);
        if (!deletion.action) return;
        const RemoteSegment& one = deletion.action->segment;
        const auto done = [this, id = one.id](StepResult result) {
            deleter_.on_step_done(now_, id, {result});
        };
        if (deletion.action->step == DeleteStep::Remove) {
            running_.push_back(
                {[this, id = one.id] { stored_.erase(id); }, StepResult::Unclear, done});
        } else {
            const bool first = deletion.action->step == DeleteStep::WriteStarted;
            write(one, first ? SegmentState::DeleteStarted : SegmentState::DeleteFinished, done);
        }
    }

    void upload(const UploadAction& action) {
        RemoteSegment one =
            segment(process_ * 1'000 + action.upload, action.base.value, action.base.value + 10);
        one.broker = kSelf;
        one.event_time = wall();
        const auto done = [this, action, one](StepResult result) {
            if (action.step == UploadStep::Prepare) uploader_.on_prepared(action.upload, one);
            uploader_.on_step_done(now_, action.upload, {result});
        };
        if (action.step == UploadStep::Prepare) {
            running_.push_back({[] {}, StepResult::NotYet, done});
        } else if (action.step == UploadStep::Store || action.step == UploadStep::PutManifest) {
            if (action.step == UploadStep::PutManifest) {
                EXPECT_LE(action.base, view.local_start) << "manifests are put in order";
            }
            running_.push_back(
                {[this, one] { stored_.insert(one.id); }, StepResult::Unclear, done});
        } else if (action.step == UploadStep::WriteStarted) {
            write(one, SegmentState::CopyStarted, done);
        } else {
            EXPECT_LE(action.base, view.local_start) << "segments are finished in order";
            write(one, SegmentState::CopyFinished, done);
        }
    }

    Rng rng_{0};
    Instant now_;
    Uploader uploader_;
    Deleter deleter_{kSettle};
    uint64_t process_ = 0;
    std::set<Uuid> stored_;
    std::vector<Step> running_;
    std::vector<Task> late_;
    StepResult result_ = StepResult::Done;
};

TEST_F(LeadingUnderFaults, LosesNoRecordAndLeavesNoObject) {
    for (uint64_t seed = 0; seed < 60 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        play(seed);
    }
}

}  // namespace
}  // namespace millrace::tiering::upload_test
