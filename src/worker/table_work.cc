// src/worker/table_work.cc: drives table::Table and table::Keeper with real clocks and a real
// store.
#include "worker/table_work.h"

#include <algorithm>
#include <chrono>
#include <climits>
#include <future>
#include <thread>
#include <utility>

#include "millrace/base/utf8.h"
#include "millrace/columns/widening.h"
#include "worker/node_link.h"
#include "worker/parquet_files.h"
#include "worker/parquet_fold.h"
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
    const std::optional<columns::Layout> layout = columns::parse_layout(assignment.format);
    if (!layout) {
        return table::failure(Errc::Unsupported,
                              "millrace-table does not know table.format=" + assignment.format,
                              "Install the millrace-table of this broker's release.");
    }
    columns::RowOptions options;
    options.format = layout->format;
    options.mode = layout->mode;
    options.has_one_partition = assignment.topic_partitions == 1;
    if (options.format != columns::Format::Json || assignment.schema.empty()) return options;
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
    const auto layout = columns::parse_layout(assignment.format).value_or(columns::Layout());
    columns::Schema first_columns = columns::initial_schema(layout);
    first_columns.is_decoding = assignment.may_decode && layout.mode == columns::Mode::Upsert &&
                                layout.format != columns::Format::Raw;
    return {assignment.name,
            {lake.setup.cluster_id, assignment.topic, assignment.format},
            assignment.topic_id,
            std::move(first_columns),
            columns::dead_letter_schema(),
            assignment.cluster_marker,
            layout.mode != columns::Mode::Append};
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
    if (table::TableSettings settings = table_settings(lake, assignment); settings.is_keyed)
        fold_.emplace(std::move(settings));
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
           assignment.may_decode == assignment_.may_decode &&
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
    if (!partitions_.contains(0)) {
        status_.keeper_problem.clear();
        status_.current = {};
        status_.differences.reset();
        folded_ = {};
    }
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

table::KeeperSettings TableWork::keeper_settings() const {
    table::KeeperSettings settings;
    settings.store_location = lake_.url.location();
    settings.interval = milliseconds(assignment_.commit_interval_ms);
    settings.retention_ms = assignment_.retention_ms;
    settings.history_ms = assignment_.history_ms;
    settings.grouping = columns::stored_grouping(assignment_.partition_by);
    settings.accepted = assignment_.accepted;
    if (fold_) settings.unfolded_since = folded_.unfolded_since;
    return settings;
}

table::FoldSettings TableWork::fold_settings() const {
    table::FoldSettings settings;
    settings.keeper.store_location = lake_.url.location();
    settings.keeper.interval = milliseconds(assignment_.commit_interval_ms);
    settings.keeper.history_ms = assignment_.current_history_ms;
    settings.keeper.accepted = assignment_.accepted;
    settings.bytes_per_second = assignment_.rewrite_bytes_per_second;
    // Retention also deletes rejected records that no operator has seen.
    settings.has_rejected = status_.dead_letters > 0 || has_expired_rejected_;
    return settings;
}

Spool TableWork::spool(const Job& job) const {
    const std::vector<std::string>& online = job.assignment.spool_directories;
    return Spool::among(online.empty() ? std::vector{lake_.setup.spool_directory} : online,
                        lake_.setup.min_free_bytes);
}

Instant TableWork::due(JobKind kind) {
    if (kind == JobKind::Fold) {
        if (!fold_ || folding_ || !partitions_.contains(0) || status_.version < 0)
            return Instant::never();
        return std::max(fold_->next_round(fold_settings(), status_.version),
                        ended_.at(static_cast<size_t>(kind)));
    }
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
        wanted = keeper_.next_round(table_, keeper_settings());
    }
    return std::max(wanted, ended_.at(static_cast<size_t>(kind)));
}

Job TableWork::begin(JobKind kind) {
    (kind == JobKind::Fold ? folding_ : running_) = true;
    Job job;
    job.kind = kind;
    job.assignment = assignment_;
    job.led = led();
    job.keeper_settings = keeper_settings();
    job.fold_settings = fold_settings();
    return job;
}

/// A fold has a slot of its own, so capture never waits for it. It asks the node nothing.
void TableWork::run_fold(const Job& job, Rng& rng) {
    constexpr int kNoConnection = INT_MAX;
    JobSlots own({kNoConnection});
    JobSlot slot(own);
    WorkerIo io(lake_.store, slot, rng, cancelled_);
    const Spool place = spool(job);
    const auto rows = make_fold_files(io, place);
    const auto files = make_keeper_files(lake_.store, place.directory, slot);
    if (fold_) (void)fold_->round(io, *rows, *files, job.fold_settings);
}

void TableWork::run(Job& job, JobSlots& slots, Rng& rng) {
    if (job.kind == JobKind::Fold) return run_fold(job, rng);
    JobSlot slot(slots);
    WorkerIo io(lake_.store, slot, rng, cancelled_);
    // Failures of both jobs are in the progress of the table and the keeper.
    if (job.kind == JobKind::Keep) {
        const auto files = make_keeper_files(lake_.store, spool(job).directory, slot);
        (void)keeper_.round(io, table_, *files, job.keeper_settings);
        return;
    }
    // The last look at the offsets may be a second old.
    auto fresh = slot.with([&](NodeClient& node) { return node.offsets({job.assignment}); });
    for (const table::LedPartition& one : fresh[job.assignment.topic]) {
        const auto old =
            std::ranges::lower_bound(job.led, one.partition, {}, &table::LedPartition::partition);
        if (old != job.led.end() && old->partition == one.partition) *old = one;
    }
    for (table::LedPartition& one : job.led)
        one.is_compacted = job.assignment.is_compacted;
    TopicSource source(slot, job.assignment, *row_options(job.assignment), spool(job), cancelled_);
    (void)table_.turn(io, job.led, source);
    TopicSource::Totals totals = source.end();
    job.counts = std::move(totals.counts);
    job.bytes = totals.bytes;
    job.read_problem = std::move(totals.problem);
}

void TableWork::end(const Job& job) {
    ended_.at(static_cast<size_t>(job.kind)) = steady_now();
    if (job.kind == JobKind::Fold) return end_fold();
    running_ = false;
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
    has_expired_rejected_ = table::stored_evidence(table_.dead_letter_log().snapshot())
                                .time_of(columns::Sign::Expired)
                                .has_value();
    show_columns();
    if (job.kind == JobKind::Turn) return;

    const table::KeeperProgress& kept = keeper_.progress();
    status_.iceberg_version = kept.iceberg_version;
    status_.merges = kept.merges;
    keeper_problem_ = kept.problem;
    if (!fold_) show_differences(kept.differences);
    show_keeper_problem();
}

void TableWork::end_fold() {
    folding_ = false;
    if (cancelled_ || !fold_ || !partitions_.contains(0)) return;
    folded_ = fold_->progress();
    status_.current = {folded_.version,        folded_.rows,
                       folded_.files,          folded_.waiting_since.value_or(kNoTimestamp).value,
                       folded_.rows_rewritten, folded_.unavailable_values};
    show_differences(folded_.differences);
    show_pause();
    show_keeper_problem();
}

void TableWork::show_differences(const std::optional<table::Differences>& found) {
    if (!found || !partitions_.contains(0)) return;
    std::vector<worker_link::TableDifference> shown;
    for (const table::Difference& one : *found) {
        shown.push_back({one.id, one.kind, one.cause, one.fix, one.is_accepted});
        const bool is_new =
            !status_.differences || std::ranges::count(*status_.differences, one.id,
                                                       &worker_link::TableDifference::id) == 0;
        if (is_new && !one.is_accepted)
            log_warn(kWorkerLog, "table {} may differ from its source: {}; fix: {}",
                     assignment_.name, one.cause, one.fix);
    }
    status_.differences = std::move(shown);
}

void TableWork::show_keeper_problem() {
    const std::optional<table::Paused>& shown =
        keeper_problem_ ? keeper_problem_ : folded_.keeper_problem;
    std::string problem;
    // The cause of a pause mostly stops the keeper too.
    if (shown && partitions_.contains(0) && !table_problem_) {
        problem = shown->cause;
        if (!shown->cure.empty()) problem += "; fix: " + shown->cure;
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
    status_.widened.clear();
    for (const columns::Widening& pair : columns::find_widenings(schema).pairs) {
        if (status_.widened.size() < kShownColumnsMax)
            status_.widened[pair.prefix + pair.narrow->name] = pair.prefix + pair.wide->name;
    }
}

/// Logs only the beginning and the end of a pause, because causes name files that differ each time.
void TableWork::show_pause() {
    const std::optional<table::Paused>& shown = config_problem_  ? config_problem_
                                                : table_problem_ ? table_problem_
                                                : read_problem_  ? read_problem_
                                                                 : folded_.paused;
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
