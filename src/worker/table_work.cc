// src/worker/table_work.cc: drives table::Table and table::Keeper with real clocks and a real
// store.
#include "worker/table_work.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "millrace/base/utf8.h"
#include "worker/node_link.h"
#include "worker/parquet_files.h"
#include "worker/topic_source.h"

namespace millrace::worker {
namespace {

/// Of the top-level columns in a table's status.
constexpr size_t kShownColumnsMax = 500;
constexpr size_t kShownTypeBytesMax = 300;

class WorkerIo final : public table::Io {
  public:
    WorkerIo(env::ObjectStore& objects, JobSlot& slot, Rng& random,
             const std::atomic<bool>& cancelled)
        : objects_(objects), slot_(slot), rng_(random), cancelled_(cancelled) {}

    env::ObjectResponse store(const env::ObjectRequest& request) override {
        if (!cancelled_) return objects_.perform(request);
        return env::ObjectResponse::failure(env::ObjectOutcome::Cancelled,
                                            "this broker no longer writes the table");
    }
    std::vector<env::ObjectResponse> store_all(
        const std::vector<env::ObjectRequest>& requests) override {
        std::vector<std::future<env::ObjectResponse>> begun;
        for (const env::ObjectRequest& request : requests) {
            // One that gets no thread is performed by this one.
            const bool is_own = begun.empty();
            begun.push_back(std::async(
                is_own ? std::launch::deferred : std::launch::async | std::launch::deferred,
                [this, &request] { return store(request); }));
        }
        std::vector<env::ObjectResponse> responses;
        responses.reserve(begun.size());
        for (std::future<env::ObjectResponse>& one : begun)
            responses.push_back(one.get());
        return responses;
    }
    void pause(Duration time) override {
        if (!cancelled_) std::this_thread::sleep_for(std::chrono::nanoseconds(time.nanos));
    }
    Result<std::string> read_checkpoint(std::string_view parquet) override {
        return slot_.with([&](NodeClient&) { return worker::read_checkpoint(parquet); });
    }
    Instant now() override { return steady_now(); }
    WallMs wall() override { return wall_now(); }
    Rng& rng() override { return rng_; }

  private:
    env::ObjectStore& objects_;
    JobSlot& slot_;
    Rng& rng_;
    const std::atomic<bool>& cancelled_;
};

Result<columns::RowOptions> row_options(const worker_link::TableAssignment& assignment) {
    const std::optional<columns::Format> format = columns::parse_format(assignment.format);
    if (!format) {
        return table::failure(Errc::Unsupported,
                              "millrace-table does not know table.format=" + assignment.format,
                              "Install the millrace-table of this broker's release.");
    }
    columns::RowOptions options;
    options.format = *format;
    if (*format != columns::Format::Json || assignment.schema.empty()) return options;
    Result<std::vector<columns::Field>> declared = columns::parse_declared(assignment.schema);
    if (!declared.ok()) {
        return table::failure(Errc::InvalidInput, "table.schema: " + declared.status().message(),
                              "Correct the topic's table.schema. Its form is: price double, at "
                              "timestamp");
    }
    options.declared = *std::move(declared);
    return options;
}

table::TableSettings table_settings(const Lake& lake,
                                    const worker_link::TableAssignment& assignment) {
    // With an unknown format no turn begins.
    const auto format = columns::parse_format(assignment.format).value_or(columns::Format::Raw);
    return {assignment.name,
            {lake.setup.cluster_id, assignment.topic, assignment.format},
            assignment.topic_id,
            columns::initial_schema(format),
            columns::dead_letter_schema(),
            assignment.cluster_marker};
}

}  // namespace

Instant steady_now() {
    return {std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count()};
}

WallMs wall_now() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return {std::chrono::duration_cast<std::chrono::milliseconds>(now).count()};
}

TableWork::TableWork(const Lake& lake, const worker_link::TableAssignment& assignment)
    : lake_(lake), table_(table_settings(lake, assignment)) {
    ended_.fill(steady_now());
    status_.topic = assignment.topic;
    status_.topic_id = assignment.topic_id;
    status_.name = assignment.name;
    status_.format = assignment.format;
    status_.location = lake.url.location(assignment.name);
    assign(assignment);
}

bool TableWork::continues(const worker_link::TableAssignment& assignment) const {
    return assignment.topic_id == assignment_.topic_id && assignment.name == assignment_.name &&
           assignment.format == assignment_.format &&
           assignment.cluster_marker == assignment_.cluster_marker;
}

void TableWork::assign(const worker_link::TableAssignment& assignment) {
    assignment_ = assignment;
    std::map<int32_t, PartitionWatch> partitions;
    for (const worker_link::LedPartition& led : assignment.partitions) {
        const auto old = partitions_.find(led.index);
        const bool stays =
            old != partitions_.end() && old->second.leader_epoch() == led.leader_epoch;
        partitions.emplace(led.index, stays ? std::move(old->second) : PartitionWatch(led));
    }
    partitions_ = std::move(partitions);
    status_.commit_interval_ms = assignment.commit_interval_ms;
    if (!partitions_.contains(0)) status_.keeper_problem.clear();
    const Result<columns::RowOptions> options = row_options(assignment);
    config_problem_.reset();
    if (!options.ok()) config_problem_ = table::explain(options.status());
    show_pause();
}

void TableWork::observe(const std::vector<table::LedPartition>& seen) {
    const WallMs now = wall_now();
    for (const table::LedPartition& one : seen) {
        const auto watch = partitions_.find(one.partition);
        if (watch != partitions_.end()) watch->second.observe(one, now);
    }
}

std::vector<table::LedPartition> TableWork::led() const {
    std::vector<table::LedPartition> all;
    for (const auto& [index, watch] : partitions_) {
        if (const auto one = watch.led(bytes_per_offset_)) all.push_back(*one);
    }
    return all;
}

table::KeeperSettings TableWork::keeper_settings(
    const worker_link::TableAssignment& assignment) const {
    table::KeeperSettings settings;
    settings.store_location = lake_.url.location();
    settings.interval = milliseconds(assignment.commit_interval_ms);
    settings.retention_ms = assignment.retention_ms;
    settings.history_ms = assignment.history_ms;
    return settings;
}

Instant TableWork::due(JobKind kind) {
    if (running_ || config_problem_) return Instant::never();
    Instant wanted = Instant::never();
    if (kind == JobKind::Turn) {
        const std::vector<table::LedPartition> seen = led();
        if (seen.empty()) return wanted;
        wanted = table_.next_turn(seen, milliseconds(assignment_.commit_interval_ms));
        // The cure of a read problem may leave nothing to read. Only a turn ends the pause.
        if (read_problem_) {
            wanted = std::min(wanted, ended_.at(static_cast<size_t>(kind)) + table::kPausedLookMax);
        }
    } else if (partitions_.contains(0) && status_.version >= 0) {
        wanted = keeper_.next_round(table_, keeper_settings(assignment_));
    }
    return std::max(wanted, ended_.at(static_cast<size_t>(kind)));
}

Job TableWork::begin(JobKind kind) {
    running_ = true;
    Job job;
    job.kind = kind;
    job.assignment = assignment_;
    job.led = led();
    return job;
}

void TableWork::run(Job& job, JobSlots& slots, Rng& rng) {
    JobSlot slot(slots);
    WorkerIo io(lake_.store, slot, rng, cancelled_);
    const std::string& spool = lake_.setup.spool_directory;
    // Failures of both jobs are in the progress of the table and the keeper.
    if (job.kind == JobKind::Keep) {
        const auto files = make_keeper_files(lake_.store, spool, slot);
        (void)keeper_.round(io, table_, *files, keeper_settings(job.assignment));
        return;
    }
    // The last look at the offsets may be a second old.
    auto fresh = slot.with([&](NodeClient& node) { return node.offsets({job.assignment}); });
    for (const table::LedPartition& one : fresh[job.assignment.topic]) {
        const auto old =
            std::ranges::lower_bound(job.led, one.partition, {}, &table::LedPartition::partition);
        if (old != job.led.end() && old->partition == one.partition) *old = one;
    }
    TopicSource source(slot, job.assignment, *row_options(job.assignment), spool, cancelled_);
    (void)table_.turn(io, job.led, source);
    TopicSource::Totals totals = source.end();
    job.counts = std::move(totals.counts);
    job.bytes = totals.bytes;
    job.read_problem = std::move(totals.problem);
}

void TableWork::end(const Job& job) {
    running_ = false;
    ended_.at(static_cast<size_t>(job.kind)) = steady_now();
    for (const std::string& note : table_.take_notes()) {
        log_warn(kWorkerLog, "table {}: {}", assignment_.name, note);
    }
    if (cancelled_) return;
    observe(job.led);
    const table::Progress progress = table_.progress(job.led);
    if (job.kind == JobKind::Turn) end_turn(job, progress);
    status_.version = progress.version;
    status_.rows = progress.rows;
    status_.files = progress.files;
    status_.dead_letters = progress.dead_letters;
    show_columns();
    if (job.kind == JobKind::Turn) return;

    const table::KeeperProgress& kept = keeper_.progress();
    status_.iceberg_version = kept.iceberg_version;
    status_.merges = kept.merges;
    std::string problem;
    // The cause of a pause mostly stops the keeper too.
    if (kept.problem && partitions_.contains(0) && !table_problem_) {
        problem = kept.problem->cause;
        if (!kept.problem->cure.empty()) problem += "; fix: " + kept.problem->cure;
    }
    if (!problem.empty() && status_.keeper_problem.empty()) {
        log_warn(kWorkerLog, "table {}: maintenance failed: {}", assignment_.name, problem);
    }
    status_.keeper_problem = std::move(problem);
}

void TableWork::end_turn(const Job& job, const table::Progress& progress) {
    for (const table::LedPartition& one : job.led) {
        const auto watch = partitions_.find(one.partition);
        const auto captured = progress.captured.find(one.partition);
        if (watch != partitions_.end() && watch->second.leader_epoch() == one.leader_epoch &&
            captured != progress.captured.end()) {
            watch->second.set_captured(captured->second);
        }
    }
    if (const auto records = static_cast<int64_t>(job.counts.rows + job.counts.dead_letters)) {
        bytes_per_offset_ = job.bytes / records;
    }
    if (progress.commits > status_.commits) {
        if (job.counts.dead_letters > 0 && status_.dead_letters_written == 0) {
            log_warn(kWorkerLog, "table {}: records went to the table {}__errors; the last: {}",
                     assignment_.name, assignment_.name, job.counts.latest_rejections.back().error);
        }
        status_.dead_letters_written += static_cast<int64_t>(job.counts.dead_letters);
        auto& rejections = status_.rejections;
        for (const columns::Rejection& one : job.counts.latest_rejections) {
            if (rejections.size() == columns::kLatestRejectionsMax)
                rejections.erase(rejections.begin());
            rejections.push_back({one.partition, one.offset, one.error});
        }
        for (const auto& [path, count] : job.counts.misfits) {
            const bool has_place =
                status_.misfits.size() < columns::kMisfitPathsMax || status_.misfits.contains(path);
            status_.misfits[has_place ? path : "(others)"] += static_cast<int64_t>(count);
        }
    }
    status_.commits = progress.commits;
    status_.rows_written = progress.rows_written;
    status_.turns_given_up = progress.turns_given_up;
    status_.log_gaps = progress.offsets_skipped + progress.offsets_repeated;
    status_.last_commit_ms = progress.last_commit.value;
    table_problem_ = progress.paused;
    read_problem_ = job.read_problem;
    show_pause();
}

void TableWork::show_columns() {
    const columns::Schema& schema = table_.log().schema();
    if (std::exchange(shown_last_id_, schema.last_id) == schema.last_id) return;
    status_.columns.clear();
    for (const columns::Field& field : schema.fields) {
        if (status_.columns.size() == kShownColumnsMax) break;
        std::string type = columns::type_name(field.type);
        if (type.size() > kShownTypeBytesMax)
            type = utf8_repaired(type.substr(0, kShownTypeBytesMax)) + "...";
        status_.columns.push_back({field.name, std::move(type)});
    }
}

/// Logs only the beginning and the end of a pause, because causes name files that differ each time.
void TableWork::show_pause() {
    const std::optional<table::Paused>& shown = config_problem_  ? config_problem_
                                                : table_problem_ ? table_problem_
                                                                 : read_problem_;
    if (shown && status_.pause_cause.empty()) {
        log_warn(kWorkerLog, "table {} is paused: {}{}{}", assignment_.name, shown->cause,
                 shown->cure.empty() ? "" : "; fix: ", shown->cure);
    } else if (!shown && !status_.pause_cause.empty()) {
        log_info(kWorkerLog, "table {} is no longer paused", assignment_.name);
    }
    status_.pause_cause = shown ? shown->cause : "";
    status_.pause_fix = shown ? shown->cure : "";
}

std::optional<worker_link::TableStatus> TableWork::changed_status() {
    status_.partitions.clear();
    for (const auto& [index, watch] : partitions_)
        status_.partitions.push_back(watch.progress());
    if (cancelled_ || status_ == reported_) return std::nullopt;
    reported_ = status_;
    return reported_;
}

}  // namespace millrace::worker
