// tools/cli/tables/table_survey.h: asks all brokers about their tables, and joins the responses.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "millrace/worker_link/table_messages.h"

namespace millrace::cli {

struct SurveyedTable {
    worker_link::TableStatus status;
    int64_t lag_ms = 0;  // the largest of any broker, by that broker's clock
    int64_t fold_lag_ms = 0;
    int64_t partitions = 0;
    /// Partitions whose captured offset no broker reported. The lag does not include them.
    std::vector<int32_t> unknown{};

    /// Its oldest waiting record is older than kBehindIntervals commit intervals.
    bool is_behind() const;
    /// table.format and table.mode.
    std::string format() const;
    std::string mode() const;
    bool is_keyed() const { return mode() != "append"; }
    bool is_fold_behind() const;
    /// The leader of partition 0 has not looked at the current rows yet.
    bool awaits_differences() const { return is_keyed() && status.current.version < 0; }
    /// "paused", "differs", "behind", "unknown" or "ok".
    const char* state() const;
};

struct TableSurvey {
    std::vector<SurveyedTable> tables;      // by topic
    std::vector<std::string> dedup_topics;  // those with dedup.header
    std::vector<int32_t> silent_brokers;
    std::vector<int32_t> foreign_brokers;  // Apache Kafka, or a release without tables
    bool has_tables = false;               // some broker supports them
};

/// Covers all topics that the user may describe, or only `topic`.
TableSurvey survey_tables(Client& client, const std::optional<std::string>& topic);

}  // namespace millrace::cli
