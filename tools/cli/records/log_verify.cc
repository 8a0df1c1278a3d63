// tools/cli/records/log_verify.cc: `log verify`: are the files of partitions whole and do they
// agree.
#include <dirent.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iostream>
#include <optional>

#include "cli/cluster/replica_verify.h"
#include "cli/records/log_file.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/record_reader.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/marker_files.h"

namespace millrace::cli {
namespace {

constexpr size_t kProblemsPerFileMax = 20;

struct Report {
    int64_t files = 0;
    int64_t batches = 0;
    int64_t records = 0;
    int64_t bytes = 0;
    std::vector<std::pair<std::string, std::string>> problems;  // path, sentence
};

bool is_directory(const std::string& path) {
    struct stat info {};
    return stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

std::vector<std::string> entries_of(const std::string& path) {
    std::vector<std::string> names;
    DIR* directory = opendir(path.c_str());
    if (directory == nullptr) {
        throw Failure{errno == EACCES ? kDenied : kNotFound,
                      fmt::format("cannot list {}: {}", path, std::strerror(errno)),
                      "Specify a log directory, a partition directory or a .log file."};
    }
    while (const dirent* entry = readdir(directory)) {
        const std::string name = entry->d_name;
        if (name != "." && name != "..") names.push_back(path + "/" + name);
    }
    closedir(directory);
    std::sort(names.begin(), names.end());
    return names;
}

/// The .log files below a log directory, a partition's directory, or the file itself.
void gather(const std::string& path, int depth, std::vector<std::string>& logs) {
    if (!is_directory(path)) {
        if (depth > 0 && path.ends_with(".aside.log")) return;
        if (path.ends_with(".log") && offset_in_name(path))
            logs.push_back(path);
        else if (depth == 0)
            throw Failure{::access(path.c_str(), F_OK) == 0 ? kUsage : kNotFound,
                          fmt::format("{} is not a directory or a .log file", path),
                          "Specify a log directory, a partition directory or a .log file."};
        return;
    }
    if (depth > 2) return;
    for (const std::string& entry : entries_of(path))
        gather(entry, depth + 1, logs);
}

int64_t bytes_of(const std::vector<std::string>& files) {
    int64_t bytes = 0;
    for (const std::string& file : files) {
        struct stat info {};
        if (stat(file.c_str(), &info) == 0) bytes += info.st_size;
    }
    return bytes;
}

struct Batch {
    size_t position;
    int64_t last_offset;
    int64_t max_timestamp;
    bool damaged;  // the other numbers may be wrong; entries that lead to it are not
};

/// Checksums, record counts and rising offsets; returns the batches for the indexes' sake.
std::vector<Batch> verify_batches(const std::string& path, const Buffer& bytes, Report& report) {
    std::vector<Batch> found;
    size_t problems = 0;
    const auto problem = [&](std::string text) {
        if (++problems <= kProblemsPerFileMax) report.problems.emplace_back(path, std::move(text));
    };
    int64_t next = offset_in_name(path).value_or(0);
    LeaderEpoch epoch = kNoLeaderEpoch;
    record::BatchIterator batches(bytes.view());
    while (batches.next()) {
        const record::BatchView batch = batches.batch();
        const std::string where = fmt::format("batch at offset {}, position {}",
                                              batch.base_offset().value, batches.start());
        found.push_back({batches.start(), batch.last_offset().value, batch.max_timestamp().value,
                         !batches.valid_crc()});
        if (found.back().damaged) {
            problem(where + ": wrong checksum");
            next = batch.next_offset().value;
            continue;
        }
        if (batch.base_offset().value < next) {
            problem(fmt::format("{}: offsets are out of order; expected at least {}", where, next));
        }
        if (batch.leader_epoch() != kNoLeaderEpoch && std::exchange(epoch, batch.leader_epoch()) > batch.leader_epoch()) {
            problem(where + ": its leader epoch is older than that of the batch before");
        }
        next = batch.next_offset().value;
        record::RecordReader records;
        records.start(batch);
        record::RecordView record;
        int64_t count = 0;
        while (records.next_key(record))
            ++count;
        if (!records.status().ok()) {
            problem(where + ": its records cannot be read");
        }
        report.records += count;
        ++report.batches;
    }
    const size_t left = bytes.size() - batches.valid_bytes();
    if (left > 0) {
        problem(
            fmt::format("{} bytes at position {} are not a complete batch", left, batches.valid_bytes()));
    }
    return found;
}

/// The index beside a log; nothing when it is missing.
std::optional<Buffer> read_index(const std::string& path, Report& report) {
    struct stat info {};
    if (stat(path.c_str(), &info) == 0) return read_log_file(path);
    report.problems.emplace_back(path, "is missing; it is rebuilt at the next start");
    return std::nullopt;
}

/// Both are sorted, and walked together. After one bad entry the rest is wrong for the same reason.
void verify_index(const std::string& log, const std::vector<Batch>& batches, Report& report) {
    const std::string path = with_extension(log, ".index");
    const auto bytes = read_index(path, report);
    if (!bytes) return;
    const int64_t base = offset_in_name(log).value_or(0);
    auto at = batches.begin();
    for (const IndexEntry& entry : index_entries(*bytes, base)) {
        if (entry.offset == base && entry.position == 0) continue;  // preallocated, unused
        const auto position = static_cast<size_t>(entry.position);
        while (at != batches.end() && at->position < position)
            ++at;
        const bool there = at != batches.end() && at->position == position;
        if (there && (at->damaged || at->last_offset == entry.offset)) continue;
        report.problems.emplace_back(path, fmt::format("offset {} at position {} is not in the log",
                                                       entry.offset, entry.position));
        return;
    }
}

/// An entry names the last offset of a batch and that batch's largest timestamp; timestamps rise.
void verify_time_index(const std::string& log, const std::vector<Batch>& batches, Report& report) {
    const std::string path = with_extension(log, ".timeindex");
    const auto bytes = read_index(path, report);
    if (!bytes) return;
    const int64_t base = offset_in_name(log).value_or(0);
    int64_t previous = -1;
    bool damage_before = false;  // between `at` and the last good batch before it
    auto at = batches.begin();
    for (const TimeEntry& entry : time_entries(*bytes, base)) {
        if (entry.offset == base && entry.timestamp == 0) continue;  // preallocated, unused
        for (; at != batches.end() && (at->damaged || at->last_offset < entry.offset); ++at)
            damage_before = at->damaged;
        std::string problem;
        if (at == batches.end() || at->last_offset != entry.offset) {
            if (!damage_before) problem = fmt::format("offset {} is not in the log", entry.offset);
        } else if (at->max_timestamp != entry.timestamp) {
            problem = fmt::format("offset {} has timestamp {}, but the log has {}", entry.offset,
                                  entry.timestamp, at->max_timestamp);
        }
        if (problem.empty() && entry.timestamp <= previous) {
            problem = fmt::format("timestamps are out of order: {} is followed by {}", previous, entry.timestamp);
        }
        previous = entry.timestamp;
        if (problem.empty()) continue;
        report.problems.emplace_back(path, std::move(problem));
        return;
    }
}

/// Nothing if the file is absent or unreadable.
template <class Value>
std::optional<Value> read_marker(const std::string& folder, storage::Marker marker) {
    std::ifstream file(fmt::format("{}/{}", folder, storage::marker_name(marker)));
    std::string text;
    std::getline(file, text, '\0');
    return file.is_open() && !file.bad() ? Value::from_text(text) : std::nullopt;
}

/// `next`: the following segment, perhaps of another partition, or empty.
void verify_gaps(const std::string& log, size_t size, const std::vector<Batch>& batches, const std::string& next,
                 Report& report) {
    const std::string folder = log.substr(0, log.rfind('/'));
    if (next.substr(0, next.rfind('/')) != folder || next <= log) {
        const auto damage = read_marker<storage::LogDamage>(folder, storage::Marker::Damage).value_or(storage::LogDamage());
        for (const auto& [begin, end] : damage.missing.all()) {
            report.problems.emplace_back(folder, fmt::format("offsets {}-{} wait for their repair", begin.value, end.value - 1));
        }
        return;
    }
    if (!batches.empty() && batches.back().damaged) return;
    const int64_t base = offset_in_name(log).value_or(0);
    const int64_t end = batches.empty() ? base : batches.back().last_offset + 1;
    const int64_t next_base = offset_in_name(next).value_or(0);
    if (end > next_base) report.problems.emplace_back(log, "its last batch ends after the next segment begins");
    if (end >= next_base) return;
    const auto gaps = read_marker<storage::GapsBelow>(folder, storage::Marker::GapsBelow);
    if (gaps && !gaps->explains({Offset(base), size, Offset(next_base)}, Offset(end))) {
        report.problems.emplace_back(log, fmt::format("offsets {}-{} are missing after it", end, next_base - 1));
    }
}

void verify(Context& context, const std::vector<std::string>& paths) {
    std::vector<std::string> logs;
    for (const std::string& path : paths)
        gather(path, 0, logs);
    if (logs.empty()) throw Failure{kNotFound, "no .log files were found", "Specify a log directory."};
    Report report;
    ProgressLine progress;
    const int64_t all_bytes = bytes_of(logs);
    for (const std::string& log : logs) {
        progress.show_part(report.bytes, all_bytes,
                           fmt::format("{} of {}  {}", bytes_text(report.bytes),
                                       bytes_text(all_bytes), log));
        const Buffer bytes = read_log_file(log);
        ++report.files;
        report.bytes += static_cast<int64_t>(bytes.size());
        const std::vector<Batch> batches = verify_batches(log, bytes, report);
        if (std::find(paths.begin(), paths.end(), log) == paths.end()) {  // its whole directory is checked
            verify_gaps(log, bytes.size(), batches, &log == &logs.back() ? "" : *(&log + 1), report);
        }
        verify_index(log, batches, report);
        verify_time_index(log, batches, report);
    }
    progress.clear();
    if (!report.problems.empty()) context.exit_code = kUnhealthy;
    if (context.json()) {
        Json problems = Json::array();
        for (const auto& [path, text] : report.problems) {
            problems.push_back({{"file", path}, {"problem", text}});
        }
        print_items("LogVerification", Json::array({{{"files", report.files},
                                                     {"batches", report.batches},
                                                     {"records", report.records},
                                                     {"bytes", report.bytes},
                                                     {"problems", problems}}}));
        return;
    }
    for (const auto& [path, text] : report.problems) {
        std::cout << fmt::format("{}: {}\n", path, text);
    }
    std::cout << fmt::format(
        "{}, {}, {}, {}: {}\n", counted(report.files, "segment"),
        report.batches == 1 ? "1 batch" : grouped(report.batches) + " batches",
        counted(report.records, "record"), bytes_text(report.bytes),
        report.problems.empty() ? "no problems found"
                                : counted(static_cast<int64_t>(report.problems.size()), "problem"));
}

}  // namespace

void add_log_verify(Command log, Context& context) {
    Command command = log.add_subcommand("verify", "Verify checksums, offsets and indexes; exit code 10 on problems");
    auto paths = std::make_shared<std::vector<std::string>>();
    command->add_option("path", *paths, "Log directory, partition directory or .log file; with --replicas, a topic");
    auto replicas = std::make_shared<bool>();
    command->add_flag("--replicas", *replicas, "Compare the replicas in a running cluster (default: of all topics)");
    add_connection_options(*command, context);
    command->callback([&context, paths, replicas] {
        if (*replicas) return verify_replicas(context, *paths);
        if (paths->empty()) throw Failure{kUsage, "path is required", "Specify a log directory, or --replicas."};
        verify(context, *paths);
    });
}

}  // namespace millrace::cli
