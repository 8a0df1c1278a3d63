// src/table/data_files.cc: reads statistics and paths of data files, and chooses merges.
#include "table/data_files.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <tuple>
#include <utility>

#include "table/json_members.h"

namespace millrace::table {
namespace {

/// Takes exactly `count` digits and then `follower`, unless that is 0.
std::optional<int64_t> take_digits(std::string_view& text, size_t count, char follower) {
    if (text.size() < count + (follower != 0 ? 1 : 0)) return std::nullopt;
    int64_t number = 0;
    for (const char c : text.substr(0, count)) {
        if (c < '0' || c > '9') return std::nullopt;
        number = number * 10 + (c - '0');
    }
    if (follower != 0 && text[count] != follower) return std::nullopt;
    text.remove_prefix(count + (follower != 0 ? 1 : 0));
    return number;
}

int64_t days_before_month(int64_t year, int64_t month) {
    // Years begin in March here, and 400 years early, so that nothing is negative.
    const int64_t years = year + 400 - (month <= 2 ? 1 : 0);
    const int64_t months = (month + 9) % 12;
    return years * 365 + years / 4 - years / 100 + years / 400 + (153 * months + 2) / 5 - 865'565;
}

/// "2026-12-26T11:35:16.383Z". Spark writes the offset of its session's time zone.
std::optional<int64_t> statistic_micros(std::string_view text) {
    const auto year = take_digits(text, 4, '-');
    const auto month = take_digits(text, 2, '-');
    const auto day = take_digits(text, 2, 'T');
    const auto hour = take_digits(text, 2, ':');
    const auto minute = take_digits(text, 2, ':');
    const auto second = take_digits(text, 2, 0);
    if (!year || !month || !day || !hour || !minute || !second) return std::nullopt;
    if (*month < 1 || *month > 12) return std::nullopt;
    const int64_t days = days_before_month(*year, *month) + *day - 1;
    int64_t micros = (((days * 24 + *hour) * 60 + *minute) * 60 + *second) * 1'000'000;
    if (text.starts_with('.')) {
        text.remove_prefix(1);
        for (int64_t unit = 100'000; const auto digit = take_digits(text, 1, 0); unit /= 10)
            micros += *digit * unit;
    }
    if (text == "Z") return micros;
    if (!text.starts_with('+') && !text.starts_with('-')) return std::nullopt;
    const int64_t sign = text[0] == '+' ? 1 : -1;
    text.remove_prefix(1);
    const auto hours = take_digits(text, 2, ':');
    const auto minutes = take_digits(text, 2, 0);
    if (!hours || !minutes || !text.empty()) return std::nullopt;
    return micros - sign * (*hours * 60 + *minutes) * 60'000'000;
}

std::array<std::optional<int64_t>, 3> fixed_statistics(const boost::json::value& values) {
    auto partition = number_member(values, "kafka_partition");
    if (partition && (*partition < INT32_MIN || *partition > INT32_MAX)) partition.reset();
    return {partition, number_member(values, "kafka_offset"),
            statistic_micros(text_member(values, "kafka_timestamp"))};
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

std::string plain_path(std::string_view path) {
    std::string plain;
    for (size_t i = 0; i < path.size(); ++i) {
        uint8_t byte = 0;
        const char* digits = path.data() + i + 1;
        if (path[i] == '%' && i + 2 < path.size() &&
            std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
            plain += static_cast<char>(byte);
            i += 2;
        } else {
            plain += path[i];
        }
    }
    return plain;
}

bool is_inside(std::string_view path) {
    if (path.substr(0, path.find('/')).find(':') != std::string_view::npos) return false;
    const std::string parts = "/" + plain_path(path) + "/";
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
