// tests/unit/services/table_book_test.cc: which of the worker's reports may release records.
#include "services/lake/table_book.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace millrace::services {
namespace {

worker_link::Assignments one_table(const std::string& name, int32_t epoch) {
    return {{{"t", {0, 9}, name, "raw", "", 100, -1, 0, {{0, epoch}, {1, 0}}}}};
}

worker_link::TableStatus report_of(const TableBook& book, int64_t captured, int64_t since = -1) {
    worker_link::TableStatus status = book.tables().at("t");
    status.pause_cause.clear();
    for (worker_link::PartitionProgress& partition : status.partitions) {
        partition = {partition.index, partition.leader_epoch, captured, 50, since};
    }
    return status;
}

TEST(TableBook, IgnoresReportsOnAnEarlierNameOrEpoch) {
    TableBook book;
    ASSERT_TRUE(book.assign(one_table("a", 1)));
    EXPECT_FALSE(book.assign(one_table("a", 1)));
    const worker_link::TableStatus late = report_of(book, 20);
    EXPECT_NE(book.take(report_of(book, 10)), nullptr);
    EXPECT_EQ(book.take(report_of(book, 10)), nullptr);

    ASSERT_TRUE(book.assign(one_table("a", 2)));
    ASSERT_NE(book.take(late), nullptr);
    EXPECT_EQ(book.tables().at("t").partitions[0].captured, -1);
    EXPECT_EQ(book.tables().at("t").partitions[1].captured, 20);

    ASSERT_TRUE(book.assign(one_table("b", 2)));
    EXPECT_EQ(book.take(late), nullptr);
    EXPECT_EQ(book.tables().at("t").partitions[1].captured, -1);
}

TEST(TableBook, LagSurvivesARestartOfTheWorker) {
    TableBook book;
    book.assign(one_table("a", 1));
    book.take(report_of(book, 10, 1000));
    book.pause_all("killed", "wait");
    EXPECT_EQ(book.tables().at("t").pause_cause, "killed");
    book.take(report_of(book, -1, 7000));
    book.take(report_of(book, 10, 7000));
    EXPECT_EQ(book.tables().at("t").pause_cause, "");
    EXPECT_EQ(lag_ms(book.tables().at("t"), 9000), 8000);
    EXPECT_EQ(lag_records(book.tables().at("t")), 80);
    book.take(report_of(book, 50));
    EXPECT_EQ(lag_ms(book.tables().at("t"), 9000), 0);
}

}  // namespace
}  // namespace millrace::services
