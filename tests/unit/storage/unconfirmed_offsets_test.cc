// tests/unit/storage/unconfirmed_offsets_test.cc: what the only replica cannot ask anybody about.
#include "millrace/storage/unconfirmed_offsets.h"

#include "storage/marker_values.h"
#include "unit/storage/witness_world.h"

namespace millrace::storage {
namespace {

/// Segments at 0, 3, 6 and 9, of the only replica.
struct LoneLog : WitnessWorld {
    LoneLog() {
        is_only_replica = true;
        begin();
        for (int i = 1; i <= 10; ++i) {
            put(std::to_string(i));
            if (i % 3 == 0) roll();
        }
        shut_down(true);
    }
    void lose(const std::string& name) { ASSERT_TRUE(world.disk.remove(path(name)).ok()); }
    void restart() {
        shut_down(true);
        ASSERT_TRUE(load(from).ok());
    }
    const UnconfirmedOffsets& found() const { return unconfirmed_of(*log); }
};

TEST(Unconfirmed, ALostFirstSegmentIsReportedUntilTheLogStartMovesOn) {
    LoneLog w;
    w.lose(LoneLog::name_of(0, SegmentFile::Log));
    ASSERT_TRUE(w.load(w.from).ok());
    w.restart();
    EXPECT_EQ(w.log->log_start_offset(), Offset(3));
    EXPECT_EQ(w.found().skipped.to_string(), "0-2");
    ASSERT_TRUE(w.log->advance_start(Offset(4)).ok());
    EXPECT_EQ(w.found(), UnconfirmedOffsets());
    EXPECT_FALSE(w.files().contains(std::string(marker_name(Marker::Unconfirmed))));
}

TEST(Unconfirmed, AGapWithoutItsWitnessIsReportedUntilItIsAccepted) {
    LoneLog w;
    w.lose(LoneLog::name_of(3, SegmentFile::Log));
    w.lose(std::string(marker_name(Marker::GapsBelow)));
    ASSERT_TRUE(w.load(w.from).ok());
    w.restart();
    UnconfirmedOffsets offsets = w.found();
    EXPECT_EQ(offsets.skipped.to_string(), "3-5");
    EXPECT_FALSE(offsets.accept({Offset(6), Offset(9)}));
    ASSERT_TRUE(offsets.accept({Offset(0), Offset(10)}));
    EXPECT_EQ(offsets.accepted.to_string(), "3-5");
    ASSERT_TRUE(store_unconfirmed(*w.log, offsets).ok());
    w.restart();
    EXPECT_FALSE(w.found().is_reported());
}

TEST(Unconfirmed, AReportOnAFullDiskIsNotSavedUntilAWriteSucceeds) {
    LoneLog w;
    ASSERT_TRUE(w.load(w.from).ok());
    UnconfirmedOffsets offsets;
    offsets.served.add({Offset(3), Offset(6)});
    w.world.disk.set_hook([](support::DiskOp op, const std::string&) {
        return op == support::DiskOp::Write ? std::optional(Status(Errc::NoSpace, "full"))
                                            : std::nullopt;
    });
    ASSERT_TRUE(store_unconfirmed(*w.log, offsets).ok());
    EXPECT_FALSE(is_unconfirmed_saved(*w.log));
    w.world.disk.set_hook(nullptr);
    ASSERT_TRUE(store_unconfirmed(*w.log, offsets).ok());
    EXPECT_TRUE(is_unconfirmed_saved(*w.log));
    w.restart();
    EXPECT_EQ(w.found(), offsets);
}

TEST(Unconfirmed, AnAdditionOnAFullDiskOutlastsARestart) {
    for (const bool adds : {true, false}) {
        LoneLog w;
        ASSERT_TRUE(w.load(w.from).ok());
        UnconfirmedOffsets offsets;
        offsets.served.add({Offset(3), Offset(6)});
        ASSERT_TRUE(store_unconfirmed(*w.log, offsets).ok());
        w.world.disk.set_hook([](support::DiskOp op, const std::string&) {
            return op == support::DiskOp::Write ? std::optional(Status(Errc::NoSpace, "full"))
                                                : std::nullopt;
        });
        if (adds) offsets.served.add({Offset(8), Offset(9)});
        ASSERT_TRUE(offsets.accept({Offset(3), Offset(4)}));
        ASSERT_TRUE(store_unconfirmed(*w.log, offsets).ok());
        w.world.disk.set_hook(nullptr);
        w.restart();
        EXPECT_EQ(w.found().served.to_string(), adds ? "0-9" : "3-5");
    }
}

TEST(Unconfirmed, AnEmptyLogThatLosesItsReportHasSkippedAllOffsets) {
    LoneLog w;
    ASSERT_TRUE(w.load(w.from).ok());
    ASSERT_TRUE(w.log->advance_start(Offset(10)).ok());
    UnconfirmedOffsets offsets;
    offsets.skip({Offset(6), Offset(10)});
    ASSERT_TRUE(store_unconfirmed(*w.log, offsets).ok());
    w.shut_down(true);
    w.lose(std::string(marker_name(Marker::Unconfirmed)));
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(w.found().skipped.to_string(), "0-9");
}

TEST(Unconfirmed, ASegmentThatIsPutBackEndsTheReport) {
    LoneLog w;
    const std::string name = LoneLog::name_of(3, SegmentFile::Log);
    const std::string bytes = w.files().at(name);
    w.lose(name);
    w.lose(std::string(marker_name(Marker::GapsBelow)));
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_TRUE(w.found().is_reported());
    w.shut_down(true);
    w.world.disk.put(LoneLog::path(name), bytes);
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(w.found(), UnconfirmedOffsets());
}

TEST(Unconfirmed, ALaterLogStartInTheCheckpointIsReportedUnlessTwoFilesRefuteIt) {
    for (const bool loses_epochs : {false, true}) {
        LoneLog w;
        w.from.log_start = 4;
        if (loses_epochs) w.lose("leader-epoch-checkpoint");
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.log->log_start_offset(), Offset(0));
        EXPECT_EQ(w.found().served.to_string(), loses_epochs ? "0-3" : "");
        ASSERT_TRUE(w.log->advance_start(Offset(4)).ok());
        EXPECT_EQ(w.found(), UnconfirmedOffsets());
    }
}

TEST(Unconfirmed, ALaterLogStartInTheEpochsAloneIsReported) {
    LoneLog w;
    w.lose(StartMark{Offset(0)}.file_name());
    const std::string name = "leader-epoch-checkpoint";
    std::string text = w.files().at(name);
    text[text.size() - 2] = '4';
    w.world.disk.put(LoneLog::path(name), text);
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(w.log->log_start_offset(), Offset(0));
    EXPECT_EQ(w.found().served.to_string(), "0-3");
}

TEST(Unconfirmed, AnotherReplicasReportIsMergedWithinALimit) {
    UnconfirmedOffsets other;
    other.skip({Offset(0), Offset(5)});
    UnconfirmedOffsets own = other;
    ASSERT_TRUE(own.accept({Offset(0), Offset(5)}));
    own.merge(other);
    EXPECT_FALSE(own.is_reported());
    other.start = Offset(7);
    for (int64_t offset = 10; offset < 4000; offset += 2)
        other.served.add({Offset(offset), Offset(offset + 1)});
    own.merge(other);
    EXPECT_EQ(own.served.to_string(), "10-3998");
    EXPECT_EQ(own.start, kNoOffset);
}

TEST(Unconfirmed, AReportThatIsRemovedOrReplacedIsNotForgotten) {
    const std::string name(marker_name(Marker::Unconfirmed));
    for (const bool is_replaced : {false, true}) {
        LoneLog w;
        ASSERT_TRUE(w.load(w.from).ok());
        UnconfirmedOffsets offsets;
        offsets.served.add({Offset(3), Offset(6)});
        ASSERT_TRUE(store_unconfirmed(*w.log, offsets).ok());
        w.shut_down(true);
        w.lose("reported-v1.deleted");  // the start writes it again
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.found(), offsets);
        w.shut_down(true);
        w.lose(name);
        if (is_replaced) w.world.disk.put(LoneLog::path(name), UnconfirmedOffsets().to_text());
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.found().served.to_string(), "0-9");
        ASSERT_TRUE(store_unconfirmed(*w.log, {}).ok());
        w.restart();
        EXPECT_EQ(w.found(), UnconfirmedOffsets());
    }
}

TEST(Unconfirmed, ADamagedReportIsNotForgotten) {
    for (const char* const text : {"", "1\nstart -1\nskipped 3 6\n7\n"}) {
        LoneLog w;
        w.world.disk.put(LoneLog::path(std::string(marker_name(Marker::Unconfirmed))), text);
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.found().served.to_string(), "0-9");
    }
}

}  // namespace
}  // namespace millrace::storage
