// src/table/features.cc: Delta's protocol versions, table features and retention properties.
#include "table/features.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include "millrace/base/text.h"

namespace millrace::table {
namespace {

constexpr int64_t kReaderVersionMax = 3;
constexpr int64_t kWriterVersionMax = 7;
constexpr int64_t kForEverMs = INT64_MAX / 4;

/// These ask nothing of Millrace, or only while a property, a column or a file uses them.
constexpr std::string_view kKnownFeatures[] = {
    "allowColumnDefaults",  "appendOnly",          "changeDataFeed",   "checkConstraints",
    "columnMapping",        "deletionVectors",     "generatedColumns", "identityColumns",
    "inCommitTimestamp",    "invariants",          "timestampNtz",     "typeWidening",
    "typeWidening-preview", "vacuumProtocolCheck", "variantType"};

constexpr std::pair<std::string_view, int64_t> kIntervalUnits[] = {
    {"week", 604'800'000}, {"day", 86'400'000}, {"hour", 3'600'000}, {"minute", 60'000},
    {"second", 1000},      {"millisecond", 1},  {"microsecond", 0},  {"nanosecond", 0}};

std::string property_of(const Metadata& metadata, const char* name) {
    const auto found = metadata.configuration.find(name);
    return found == metadata.configuration.end() ? std::string() : lower_case(found->second);
}

/// "interval 1 week 2 days". What cannot be read counts as for ever, so that nothing is deleted.
int64_t interval_ms(const std::string& text) {
    std::vector<std::string_view> words = split_nonempty(text, ' ');
    std::erase(words, "interval");
    if (words.size() % 2 != 0) return kForEverMs;
    int64_t sum = 0;
    for (size_t i = 0; i < words.size(); i += 2) {
        const char* const end = words[i].data() + words[i].size();
        uint32_t count = 0;
        const auto read = std::from_chars(words[i].data(), end, count);
        std::string_view name = words[i + 1];
        if (name.ends_with('s')) name.remove_suffix(1);
        const auto* unit =
            std::ranges::find_if(kIntervalUnits, [&](auto& one) { return one.first == name; });
        if (read.ec != std::errc() || read.ptr != end || unit == std::end(kIntervalUnits))
            return kForEverMs;
        sum = std::min(sum + count * unit->second, kForEverMs);
    }
    return sum;
}

}  // namespace

std::string unsupported_feature(const Snapshot& snapshot) {
    const Protocol& protocol = snapshot.protocol;
    const Metadata& metadata = snapshot.metadata;
    if (protocol.reader > kReaderVersionMax || protocol.writer > kWriterVersionMax) {
        return fmt::format(
            "needs Delta reader version {} and writer version {}; Millrace has {} and {}",
            protocol.reader, protocol.writer, kReaderVersionMax, kWriterVersionMax);
    }
    for (const auto* features : {&protocol.reader_features, &protocol.writer_features}) {
        for (const std::string& feature : *features) {
            if (std::ranges::count(kKnownFeatures, feature) == 0)
                return "has the Delta table feature " + feature;
        }
    }
    if (!metadata.partition_columns.empty()) return "has partition columns";
    for (const auto& [name, value] : metadata.configuration) {
        if (name.starts_with("delta.constraints.")) return "has the CHECK constraint " + name;
    }
    if (const std::string mode = property_of(metadata, "delta.columnMapping.mode");
        !mode.empty() && mode != "none") {
        return "has delta.columnMapping.mode=" + mode;
    }
    if (property_of(metadata, "delta.enableInCommitTimestamps") == "true")
        return "has delta.enableInCommitTimestamps=true";
    if (metadata.configuration.contains("delta.setTransactionRetentionDuration")) {
        return "has the property delta.setTransactionRetentionDuration, with which other writers "
               "drop the captured offsets";
    }
    const auto has_vector = [](const auto& file) { return file.second.has_deletion_vector; };
    if (protocol.reader == kReaderVersionMax && std::ranges::any_of(snapshot.files, has_vector)) {
        return "has files with deletion vectors, which Iceberg readers would not see; REORG TABLE "
               "with APPLY (PURGE) rewrites them";
    }
    return {};
}

std::string property_against_updates(const Metadata& metadata) {
    for (const char* name : {"delta.appendOnly", "delta.enableChangeDataFeed"}) {
        if (property_of(metadata, name) == "true") return name;
    }
    return {};
}

int64_t file_history_ms(const Metadata& metadata, int64_t history_ms) {
    return std::max(history_ms,
                    interval_ms(property_of(metadata, "delta.deletedFileRetentionDuration")));
}

int64_t log_history_ms(const Metadata& metadata, int64_t history_ms) {
    if (property_of(metadata, "delta.enableExpiredLogCleanup") == "false") return kForEverMs;
    return std::max(history_ms, interval_ms(property_of(metadata, "delta.logRetentionDuration")));
}

}  // namespace millrace::table
