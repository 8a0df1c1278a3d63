// src/table/data_files.cc: reads statistics and paths of data files, and chooses merges.
#include "table/data_files.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/columns/statistics.h"
#include "millrace/columns/widening.h"
#include "table/features.h"
#include "table/json_members.h"

namespace millrace::table {
namespace {

std::optional<std::string> little_endian(std::optional<int64_t> value, size_t width) {
    if (!value || (width == sizeof(int32_t) && *value != static_cast<int32_t>(*value))) return {};
    std::string bytes;
    for (size_t i = 0; i < width; ++i)
        bytes += static_cast<char>(static_cast<uint64_t>(*value) >> (8 * i));
    return bytes;
}

std::optional<std::string> iceberg_bound(const boost::json::value& values,
                                         const columns::Field& field) {
    using columns::Kind;
    const char* const name = field.name.c_str();
    const std::string_view text = text_member(values, name);
    switch (field.type.kind) {
        case Kind::String:
            if (!json_member(values, name).is_string()) return {};
            return std::string(text);
        case Kind::Date: return little_endian(parse_date(text), sizeof(int32_t));
        case Kind::Timestamp: {
            // Spark answers max() from the bounds. Fewer than six decimals may be rounded.
            const bool is_exact =
                text.size() == std::string_view("2026-12-26T11:35:16.383000Z").size() &&
                text.ends_with('Z');
            if (!is_exact && field.id != columns::kTimestampId) return {};
            return little_endian(parse_timestamp(text), sizeof(int64_t));
        }
        case Kind::Long: return little_endian(number_member(values, name), sizeof(int64_t));
        default: return little_endian(number_member(values, name), sizeof(int32_t));
    }
}

/// The group of table.partition.by that all rows of the file have. Empty: there is no such group.
std::string group_of_file(const AddFile& file, const columns::Grouping& grouping,
                          const columns::Field* field) {
    if (field == nullptr || !grouping.suits(field->type.kind)) return {};
    const boost::json::value parsed = parse_or_null(file.stats);
    const char* const name = field->name.c_str();
    const auto nulls = number_member(json_member(parsed, "nullCount"), name);
    if (nulls != 0) return nulls == number_member(parsed, "numRecords") ? "null" : "";
    const auto group_at = [&](const char* part) -> std::string {
        const boost::json::value& values = json_member(parsed, part);
        const columns::Kind kind = field->type.kind;
        const auto number = kind == columns::Kind::Timestamp
                                ? parse_timestamp(text_member(values, name))
                                : number_member(values, name);
        if (number) return std::to_string(grouping.group_of(kind, *number));
        return json_member(values, name).is_string() ? "=" + std::string(text_member(values, name))
                                                     : "";
    };
    std::string lowest = group_at("minValues");
    return lowest == group_at("maxValues") ? lowest : "";
}

using MergeGroups = std::map<std::tuple<size_t, int64_t, std::string>, std::vector<const AddFile*>>;

/// The fullest one goes first, so that none waits for ever. A group of table.partition.by may never
/// fill, so it is also merged when it has been idle for an hour.
std::vector<const AddFile*> due_group(MergeGroups& groups, const KeeperLimits& limits, WallMs now) {
    std::map<std::string, WallMs> written;
    for (const auto& [key, group] : groups) {
        for (const AddFile* file : group)
            written[std::get<2>(key)] = std::max(written[std::get<2>(key)], file->modified);
    }
    std::vector<const AddFile*> fullest;
    for (auto& [key, group] : groups) {
        const std::string& value = std::get<2>(key);
        const bool is_idle = !value.empty() && written[value].value <= now.value - kHourMs;
        if (group.size() >= (is_idle ? 2 : limits.class_files) && group.size() > fullest.size())
            fullest.swap(group);
    }
    return fullest;
}

}  // namespace

std::vector<ColumnFacts> column_facts(std::string_view stats, const columns::Schema& schema) {
    const boost::json::value parsed = parse_or_null(stats);
    const int64_t rows = number_member(parsed, "numRecords").value_or(0);
    std::vector<ColumnFacts> all;
    for (const columns::Field& field : schema.fields) {
        if (!columns::has_bounds(field.type.kind)) continue;
        ColumnFacts facts{
            field.id, number_member(json_member(parsed, "nullCount"), field.name.c_str()), {}};
        if (facts.nulls < 0 || facts.nulls > rows) facts.nulls.reset();
        auto lower = iceberg_bound(json_member(parsed, "minValues"), field);
        auto upper = iceberg_bound(json_member(parsed, "maxValues"), field);
        if (lower && upper) facts.bounds.emplace(*std::move(lower), *std::move(upper));
        if (facts.nulls || facts.bounds) all.push_back(std::move(facts));
    }
    return all;
}

std::vector<bool> has_statistics_of(std::string_view stats, const std::vector<std::string>& names) {
    const boost::json::value parsed = parse_or_null(stats);
    const std::optional<int64_t> rows = number_member(parsed, "numRecords");
    std::vector<bool> found;
    if (!rows) return found;
    for (const std::string& name : names) {
        const auto has = [&](const char* part) {
            return !json_member(json_member(parsed, part), name.c_str()).is_null();
        };
        const auto nulls = number_member(json_member(parsed, "nullCount"), name.c_str());
        found.push_back(nulls && (nulls == rows || (has("minValues") && has("maxValues"))));
    }
    return found;
}

WallMs newest_record(const AddFile& file) {
    const boost::json::value parsed = parse_or_null(file.stats);
    const auto micros =
        parse_timestamp(text_member(json_member(parsed, "maxValues"), "kafka_timestamp"));
    return micros ? WallMs{*micros / 1000} : file.modified;
}

WallMs oldest_record(const AddFile& file) {
    const boost::json::value parsed = parse_or_null(file.stats);
    const auto micros =
        parse_timestamp(text_member(json_member(parsed, "minValues"), "kafka_timestamp"));
    return WallMs{micros.value_or(0) / 1000};
}

bool has_large_rows(const AddFile& file) {
    return file.stats.ends_with(std::string("\"") + columns::kLargeRowsStatistic + "\":true}");
}

bool is_inside(std::string_view path) {
    if (path.substr(0, path.find('/')).find(':') != std::string_view::npos) return false;
    const std::string parts = "/" + percent_decoded(path) + "/";
    return parts.find("//") == std::string::npos && parts.find("/./") == std::string::npos &&
           parts.find("/../") == std::string::npos && parts.find('\0') == std::string::npos;
}

bool is_own_file_name(std::string_view path) {
    constexpr std::string_view kExample = "part-00000000-0000-0000-0000-000000000000.parquet";
    return path.size() == kExample.size() && path.starts_with("part-");
}

std::vector<AddFile> choose_merge(const DeltaLog& log, const KeeperSettings& settings,
                                  const std::set<std::string>& left_out, WallMs now,
                                  bool widens_first) {
    const columns::Field* const grouped = settings.grouping.field_in(log.schema());
    const KeeperLimits& limits = settings.limits;
    const int64_t part_ms = std::max<int64_t>(settings.retention_ms / kRetentionParts, 1);
    const columns::WidenedIds widened = columns::find_widenings(log.schema()).ids;
    // Every merge fills the widest columns, which changes rows.
    const bool may_widen = property_against_updates(log.snapshot().metadata).empty();
    MergeGroups groups;
    MergeGroups narrow;
    const AddFile* large = nullptr;
    for (const auto& [path, file] : log.snapshot().files) {
        if (left_out.contains(path) || !is_inside(path)) continue;
        const bool is_narrow = needs_widening(file, widened);
        if (is_narrow && !may_widen) continue;
        if (has_large_rows(file)) {
            if (is_narrow) large = &file;
            continue;
        }
        if (file.stats.find("numRecords") == std::string::npos) return {file};
        const auto size_class = static_cast<size_t>(
            std::upper_bound(limits.class_bytes.begin(), limits.class_bytes.end(), file.size) -
            limits.class_bytes.begin());
        const bool is_small = size_class < limits.class_bytes.size();
        if (!is_small && !is_narrow) continue;
        const int64_t part = settings.retention_ms < 0 ? 0 : newest_record(file).value / part_ms;
        const std::string group = group_of_file(file, settings.grouping, grouped);
        if (is_small) groups[{size_class, part, group}].push_back(&file);
        if (is_narrow) narrow[{0, part, group}].push_back(&file);
    }
    std::vector<const AddFile*> fullest = due_group(groups, limits, now);
    if (widens_first && (large != nullptr || !narrow.empty())) fullest.clear();
    const size_t fewest = fullest.empty() ? 1 : 2;
    if (fullest.empty() && large != nullptr) return {*large};
    if (fullest.empty() && !narrow.empty()) fullest = std::move(narrow.begin()->second);
    std::sort(fullest.begin(), fullest.end(), [](const AddFile* a, const AddFile* b) {
        return std::tie(a->modified, a->path) < std::tie(b->modified, b->path);
    });
    std::vector<AddFile> sources;
    int64_t bytes = 0;
    for (const AddFile* file : fullest) {
        bytes += std::max<int64_t>(file->size, 0);
        if (sources.size() >= fewest &&
            (bytes > limits.merged_bytes || sources.size() >= limits.merged_files)) {
            break;
        }
        sources.push_back(*file);
    }
    return sources;
}

}  // namespace millrace::table
