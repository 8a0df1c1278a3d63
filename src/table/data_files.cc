// src/table/data_files.cc: reads statistics and paths of data files, and chooses merges.
#include "table/data_files.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "table/json_members.h"

namespace millrace::table {
namespace {

std::array<std::optional<int64_t>, 3> fixed_statistics(const boost::json::value& values) {
    auto partition = number_member(values, "kafka_partition");
    if (partition && (*partition < INT32_MIN || *partition > INT32_MAX)) partition.reset();
    return {partition, number_member(values, "kafka_offset"),
            parse_timestamp(text_member(values, "kafka_timestamp"))};
}

}  // namespace

FileFacts file_facts(std::string_view stats) {
    const boost::json::value parsed = parse_or_null(stats);
    FileFacts facts;
    facts.rows = number_member(parsed, "numRecords");
    if (facts.rows && *facts.rows < 0) facts.rows.reset();
    const auto min = fixed_statistics(json_member(parsed, "minValues"));
    const auto max = fixed_statistics(json_member(parsed, "maxValues"));
    for (size_t i = 0; i < facts.ranges.size(); ++i)
        facts.ranges[i] = {min[i], max[i]};
    return facts;
}

WallMs newest_record(const AddFile& file) {
    const auto micros = file_facts(file.stats).ranges[2].max;
    return micros ? WallMs{*micros / 1000} : file.modified;
}

bool is_inside(std::string_view path) {
    if (path.substr(0, path.find('/')).find(':') != std::string_view::npos) return false;
    const std::string parts = "/" + percent_decoded(path) + "/";
    return parts.find("//") == std::string::npos && parts.find("/./") == std::string::npos &&
           parts.find("/../") == std::string::npos && parts.find('\0') == std::string::npos;
}

std::vector<AddFile> choose_merge(const Snapshot& snapshot, const KeeperSettings& settings,
                                  const std::set<std::string>& left_out) {
    const KeeperLimits& limits = settings.limits;
    const int64_t part_ms = std::max<int64_t>(settings.retention_ms / kRetentionParts, 1);
    std::map<std::pair<size_t, int64_t>, std::vector<const AddFile*>> groups;
    for (const auto& [path, file] : snapshot.files) {
        if (left_out.contains(path) || !is_inside(path)) continue;
        if (file.stats.find("numRecords") == std::string::npos) return {file};
        const auto size_class = static_cast<size_t>(
            std::upper_bound(limits.class_bytes.begin(), limits.class_bytes.end(), file.size) -
            limits.class_bytes.begin());
        if (size_class == limits.class_bytes.size()) continue;
        const int64_t part = settings.retention_ms < 0 ? 0 : newest_record(file).value / part_ms;
        groups[{size_class, part}].push_back(&file);
    }
    // The fullest group goes first, so that none waits for ever.
    std::vector<const AddFile*> fullest;
    for (auto& [key, group] : groups) {
        if (group.size() > fullest.size()) fullest.swap(group);
    }
    if (fullest.size() < limits.class_files) return {};
    std::sort(fullest.begin(), fullest.end(), [](const AddFile* a, const AddFile* b) {
        return std::tie(a->modified, a->path) < std::tie(b->modified, b->path);
    });
    std::vector<AddFile> sources;
    int64_t bytes = 0;
    for (const AddFile* file : fullest) {
        bytes += std::max<int64_t>(file->size, 0);
        if (sources.size() >= 2 &&
            (bytes > limits.merged_bytes || sources.size() >= limits.merged_files)) {
            break;
        }
        sources.push_back(*file);
    }
    return sources;
}

}  // namespace millrace::table
