// tests/unit/tiering/catalog_test.cc: states, lineage, replay with changing replicas, and mounts.
#include "millrace/tiering/catalog.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/tiering/mount.h"
#include "millrace/tiering/replay.h"

namespace millrace::tiering {
namespace {

using EpochPairs = std::vector<std::pair<int32_t, int64_t>>;

std::vector<EpochEntry> listed_epochs(const EpochPairs& pairs) {
    std::vector<EpochEntry> epochs;
    epochs.reserve(pairs.size());
    for (const auto& [epoch, start] : pairs)
        epochs.push_back({LeaderEpoch(epoch), Offset(start)});
    return epochs;
}

class TierCatalog : public ::testing::Test {
  protected:
    RemoteSegment segment(int64_t start, int64_t end, const EpochPairs& epochs) {
        RemoteSegment made;
        made.id = {1, ++made_};
        made.start = Offset(start);
        made.end = Offset(end);
        made.size = 100;
        made.event_time = WallMs{static_cast<int64_t>(made_)};
        made.epochs = listed_epochs(epochs);
        made.state = SegmentState::CopyFinished;
        return made;
    }
    Catalog::Applied move(const RemoteSegment& one, SegmentState state) {
        return catalog.apply(update_record(name, one, state, NodeId(1), {}));
    }
    Uuid upload(int64_t start, int64_t end, const EpochPairs& epochs) {
        const RemoteSegment one = segment(start, end, epochs);
        catalog.apply(started_record(name, one));
        move(one, SegmentState::CopyFinished);
        return one.id;
    }

    RemotePartition name{"t", {7, 7}, PartitionIndex(0)};
    Catalog catalog;

  private:
    uint64_t made_ = 0;
};

TEST_F(TierCatalog, StatesOnlyGoForward) {
    using enum Catalog::Applied;
    const RemoteSegment one = segment(0, 9, {{0, 0}});
    EXPECT_EQ(move(one, SegmentState::CopyFinished), Dropped);
    EXPECT_EQ(catalog.apply(started_record(name, one)), Changed);
    EXPECT_EQ(catalog.apply(started_record(name, one)), Repeated);
    EXPECT_EQ(move(one, SegmentState::DeleteFinished), Dropped);
    EXPECT_EQ(catalog.holding(Offset(0), LeaderEpoch(0)), nullptr);
    EXPECT_EQ(move(one, SegmentState::CopyFinished), Changed);
    EXPECT_EQ(catalog.apply(started_record(name, one)), Dropped);
    EXPECT_EQ(catalog.finished_bytes(), 100);
    EXPECT_EQ(move(one, SegmentState::DeleteStarted), Changed);
    EXPECT_EQ(move(one, SegmentState::CopyFinished), Dropped);
    EXPECT_EQ(catalog.finished_bytes(), 0);
    EXPECT_EQ(move(one, SegmentState::DeleteFinished), Changed);
    EXPECT_TRUE(catalog.empty());
}

TEST_F(TierCatalog, TheChainStopsAtAGapAndAtADeadBranch) {
    upload(0, 9, {{0, 0}});
    const Uuid dead = upload(10, 24, {{0, 10}});
    upload(30, 39, {{2, 30}});
    const auto epochs = listed_epochs({{0, 0}, {2, 15}});
    const Lineage lineage{epochs, Offset(50)};
    EXPECT_EQ(catalog.chain_end(Offset(0), lineage), (TieredEnd{Offset(9), LeaderEpoch(0)}));
    EXPECT_EQ(catalog.chain_end(Offset(10), lineage).offset, Offset(9));
    EXPECT_EQ(catalog.chain_end(Offset(11), lineage), TieredEnd{});
    EXPECT_EQ(catalog.holding(Offset(12), lineage)->id, dead);
    EXPECT_EQ(agreed_until(*catalog.find(dead), lineage, Offset(12)), Offset(15));
    EXPECT_EQ(catalog.holding(Offset(15), lineage), nullptr);

    const Uuid own = upload(8, 29, {{0, 8}, {1, 15}, {2, 15}});
    EXPECT_EQ(catalog.holding(Offset(12), lineage)->id, own);
    EXPECT_EQ(catalog.chain_end(Offset(0), lineage), (TieredEnd{Offset(39), LeaderEpoch(2)}));
    EXPECT_EQ(catalog.chain_end(Offset(0), {epochs, Offset(39)}).offset, Offset(29));
}

TEST_F(TierCatalog, ASegmentPrecedesAReplicaOnlyIfItsLastEpochGoesOnThere) {
    upload(20, 39, {{0, 20}, {1, 25}});
    const Uuid first = upload(20, 39, {{0, 20}, {2, 25}});
    const Uuid second = upload(40, 59, {{2, 40}, {3, 50}});
    const auto preceding = [&](int64_t offset, const EpochPairs& pairs) {
        const std::vector<EpochEntry> epochs = listed_epochs(pairs);
        const RemoteSegment* const found = catalog.preceding(Offset(offset), {epochs, Offset(80)});
        return found == nullptr ? Uuid() : found->id;
    };
    EXPECT_EQ(preceding(25, {{0, 0}, {3, 60}}), first);
    EXPECT_EQ(preceding(45, {{0, 0}, {3, 60}}), second);
    EXPECT_EQ(preceding(25, {{0, 0}, {4, 60}}), Uuid());
    EXPECT_EQ(preceding(25, {{0, 0}, {2, 30}, {4, 35}}), Uuid());
    EXPECT_EQ(catalog.next_stored(Offset(5)), Offset(20));
    EXPECT_EQ(catalog.next_stored(Offset(59)), Offset(59));
    EXPECT_EQ(catalog.next_stored(Offset(60)), Offset(INT64_MAX));
}

TEST_F(TierCatalog, OnlyASegmentThatLeftKafkasIndexIsSuperseded) {
    const Uuid first = upload(0, 9, {{0, 0}});
    const Uuid inner = upload(10, 14, {{0, 10}});
    const Uuid last = upload(20, 29, {{0, 20}});
    upload(0, 19, {{0, 0}});
    EXPECT_TRUE(catalog.find(first)->superseded);
    EXPECT_FALSE(catalog.find(inner)->superseded);
    upload(18, 35, {{0, 18}});
    EXPECT_TRUE(catalog.find(last)->superseded);
}

Replay replayed(const std::vector<std::string>& log, size_t count) {
    Replay replay(ReplaySource{});
    replay.keep_all(true);
    for (size_t i = 0; i < count; ++i)
        replay.on_record(Offset(static_cast<int64_t>(i)), log[i]);
    return replay;
}

TEST_F(TierCatalog, ACopySparesTheRecordsOfDeletedSegments) {
    std::vector<std::string> log;
    for (int64_t i = 0; i < 1000; ++i) {
        const RemoteSegment one = segment(i, i, {{0, i}});
        log.push_back(encode_record(started_record(name, one)));
        for (int state = 1; state <= (i < 998 ? 3 : 1); ++state) {
            log.push_back(
                encode_record(update_record(name, one, static_cast<SegmentState>(state), {}, {})));
        }
    }
    Replay replay(ReplaySource{});
    for (size_t i = 0; i < log.size(); ++i)
        replay.on_record(Offset(static_cast<int64_t>(i)), log[i]);
    EXPECT_EQ(replay.copy(std::nullopt), std::nullopt) << "it does not keep the catalog";
    ASSERT_TRUE(replay.host(name));
    const std::string copy = *replayed(log, log.size()).copy(replay.rereading());
    EXPECT_LT(copy.size(), 500U);
    replay.adopt(*Replay::load(copy), replay.rereading());
    EXPECT_EQ(replay.position().value, std::ssize(log) - 1);
    EXPECT_EQ(replay.segment_count(), 2U);
}

/// Replicas come and go, and the node restarts from its saved catalogs or copies those of a node
/// that is ahead or behind, while the log grows.
TEST_F(TierCatalog, AReplayGivesEachKeptCatalogEveryRecordOnce) {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
        Rng rng(seed);
        std::vector<std::string> log;
        std::map<int32_t, Catalog> whole;
        std::set<int32_t> hosted;
        bool all = false;
        Replay replay(ReplaySource{});
        std::string saved = replay.save();
        Offset at(0);
        const auto partition = [&](int32_t index) {
            return RemotePartition{"t", name.topic_id, PartitionIndex(index)};
        };
        const auto read = [&](uint64_t count) {
            for (; count > 0 && at.value < std::ssize(log); --count, at = at + 1) {
                ASSERT_NE(replay.on_record(at, log[static_cast<size_t>(at.value)]).kind,
                          Replay::Step::Kind::Diverged);
            }
        };
        for (int step = 0; step < 200; ++step) {
            const auto index = static_cast<int32_t>(rng.below(4));
            bool went_back = false;
            switch (rng.below(14)) {
                case 0:
                    if (hosted.insert(index).second) went_back = replay.host(partition(index));
                    break;
                case 1:
                    if (hosted.erase(index) > 0) replay.unhost(partition(index).id());
                    break;
                case 2: went_back = replay.keep_all(all = !all); break;
                case 3:
                    if (replay.can_be_saved()) saved = replay.save();
                    break;
                case 4:
                    replay = *Replay::load(saved);
                    for (const int32_t one : hosted)
                        replay.host(partition(one));
                    replay.keep_all(all);
                    went_back = true;
                    break;
                case 5: read(rng.below(20)); break;
                case 6:
                case 7: {
                    const std::set<PartitionId> wanted = replay.rereading();
                    if (wanted.empty()) break;
                    const Replay other = replayed(log, log.size() - rng.below(log.size() / 2 + 1));
                    replay.adopt(*Replay::load(*other.copy(wanted)), wanted);
                    went_back = true;
                    break;
                }
                default: {
                    const auto& known = whole[index].segments();
                    const SegmentRecord record =
                        known.empty() || rng.below(4) == 0
                            ? started_record(partition(index), segment(step, step + 5, {{0, step}}))
                            : update_record(partition(index), known[rng.below(known.size())],
                                            static_cast<SegmentState>(1 + rng.below(3)), {}, {});
                    whole[index].apply(record);
                    log.push_back(encode_record(record));
                }
            }
            if (went_back) at = replay.position();
            if (step % 50 != 49) continue;
            read(log.size());
            for (const auto& [one, expected] : whole) {
                const Catalog* kept = replay.catalog_of(partition(one).id());
                ASSERT_EQ(kept != nullptr, all || hosted.contains(one)) << "seed " << seed;
                ASSERT_TRUE(!kept || kept->segments() == expected.segments()) << "seed " << seed;
            }
        }
    }
}

TEST_F(TierCatalog, ASavedReplayNoticesAnotherLogAndDamage) {
    Replay replay(ReplaySource{});
    replay.host(name);
    EXPECT_EQ(replay.on_record(Offset(0), "junk").kind, Replay::Step::Kind::Unreadable);
    replay.on_record(Offset(1), encode_record(started_record(name, segment(0, 9, {{0, 0}}))));
    std::string saved = replay.save();
    Replay loaded = *Replay::load(saved);
    EXPECT_EQ(loaded.position(), Offset(1));
    EXPECT_TRUE(loaded.is_truncated(Offset(1)));
    EXPECT_EQ(loaded.on_record(Offset(1), "other").kind, Replay::Step::Kind::Diverged);
    saved.back() = '\1';
    EXPECT_EQ(Replay::load(saved).status().errc(), Errc::Corrupt);
}

TEST_F(TierCatalog, AMountTakesTheBranchOfTheHighestEpoch) {
    const std::vector<RemoteSegment> stored{
        segment(0, 9, {{0, 0}}),    segment(10, 24, {{0, 10}, {1, 12}}),
        segment(25, 60, {{1, 25}}), segment(10, 19, {{0, 10}}),
        segment(20, 29, {{2, 20}}), segment(27, 39, {{2, 27}})};
    const Catalog mounted = mounted_catalog(stored);
    std::vector<Uuid> ids;
    for (const RemoteSegment& one : mounted.segments())
        ids.push_back(one.id);
    EXPECT_EQ(ids, (std::vector{stored[0].id, stored[3].id, stored[4].id, stored[5].id}));
    EXPECT_EQ(mounted.holding(Offset(39), kMountedEpoch)->id, stored[5].id);
    EXPECT_EQ(advance_mounted(mounted, Offset(0), Offset(0)),
              (MountedRange{Offset(0), Offset(40)}));
}

TEST_F(TierCatalog, AMountedLogPassesNoGapUntilItsRecordsHaveExpired) {
    const Catalog mounted = mounted_catalog(
        {segment(5, 9, {{0, 5}}), segment(20, 49, {{0, 20}}), segment(60, 69, {{0, 60}})});
    const auto advanced = [&](int64_t start, int64_t end) {
        return advance_mounted(mounted, Offset(start), Offset(end));
    };
    EXPECT_EQ(advanced(0, 0), (MountedRange{Offset(20), Offset(50), Offset(60)}));
    EXPECT_EQ(advanced(0, 8), (MountedRange{Offset(5), Offset(10), Offset(20)}));
    EXPECT_EQ(advanced(5, 30), (MountedRange{Offset(5), Offset(50), Offset(60)}));
    EXPECT_EQ(advanced(50, 55), (MountedRange{Offset(60), Offset(70)}));
    EXPECT_EQ(advanced(70, 90), (MountedRange{Offset(70), Offset(90)}));
}

}  // namespace
}  // namespace millrace::tiering
