// src/table/keeper.cc: the steps of a keeper's round, and when each is due.
#include "millrace/table/keeper.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/backoff.h"
#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "millrace/columns/statistics.h"
#include "table/data_files.h"
#include "table/expiry.h"
#include "table/features.h"
#include "table/iceberg_view.h"
#include "table/skipping.h"
#include "table/stale_commits.h"

namespace millrace::table {
namespace {

/// While nothing changes, rounds are a quarter of that time apart, within these bounds, and at
/// least one interval. Only other nodes and programs can change the table unnoticed.
constexpr Duration kIdleRoundMin = seconds(1);
constexpr Duration kIdleRoundMax = seconds(75);
/// After so long without a change, most rounds only ask whether there is a next version.
constexpr Duration kQuietAfter = seconds(60);
/// The `txn` whose version is the time of deltalake's last OPTIMIZE.
constexpr const char* kOptimizedTxn = "millrace:optimized-by-deltalake";
constexpr int64_t kFencedAfterOptimizeMs = 8 * kDayMs;
/// Before a merge that failed is tried again.
constexpr Backoff kMergePause{seconds(1), seconds(600)};
constexpr size_t kBadSourcesMax = 1000;
constexpr size_t kExpiredFilesMax = 10'000;  // in one commit

bool has_passed(const std::optional<Instant>& since, int64_t ms, Instant now) {
    return !since || now - *since >= milliseconds(ms);
}

/// Keeps the first failure of a round's steps.
class FirstFailure {
  public:
    /// Whether the next step is worth trying: not while the store is away.
    bool note(const Status& status) {
        if (first_.ok() || status.errc() == Errc::Cancelled) first_ = status;
        return status.errc() != Errc::Cancelled && status.errc() != Errc::Disconnected;
    }
    const Status& status() const { return first_; }

  private:
    Status first_;
};

bool all_live(const Snapshot& snapshot, const std::vector<AddFile>& files) {
    return std::all_of(files.begin(), files.end(),
                       [&](const AddFile& file) { return snapshot.files.contains(file.path); });
}

/// deltalake 1.6 does not notice that a merge has taken the sources of its OPTIMIZE. It gives up
/// after any metaData action, but so does every DELETE. Therefore only the merges of a table that
/// deltalake has lately optimized repeat the metaData.
void fence_against_optimize(const DeltaLog& log, WallMs now, Actions& actions) {
    const int64_t noted = log.snapshot().txn(kOptimizedTxn).value_or(INT64_MIN);
    const int64_t seen = log.optimized_by_delta_rs().value_or(WallMs{INT64_MIN}).value;
    if (std::max(noted, seen) < now.value - kFencedAfterOptimizeMs) return;
    actions.metadata = log.snapshot().metadata;
    if (seen > noted) actions.txns.push_back({kOptimizedTxn, seen, now});
}

}  // namespace

/// The work on one Delta table, and what is remembered of it between rounds.
class Keeper::Folder {
  public:
    struct Round {
        Io& io;
        DeltaLog& log;
        KeeperFiles& files;
        const KeeperSettings& settings;
        KeeperProgress& progress;
        int64_t settled;  // no entry up to this version has pending dead letters
        bool merges = true;
        bool names_differences = false;
        bool has_dead_letters = false;  // the log is theirs
    };

    /// REQUIRES: the log has just caught up. False: the round should end.
    bool keep(const Round& round, FirstFailure& failures) {
        // Iceberg comes first because readers wait for it, and again for the keeper's own commits.
        for (const auto step :
             {&Folder::commit_ids, &Folder::repair, &Folder::name_skipping_columns,
              &Folder::name_differences, &Folder::publish, &Folder::apply_retention, &Folder::merge,
              &Folder::name_differences, &Folder::publish_again, &Folder::checkpoint,
              &Folder::delete_old_metadata, &Folder::delete_old_files}) {
            if (round.log.snapshot().version < 0) return true;
            const Status status = (this->*step)(round);
            check_invariants();
            if (!failures.note(status)) return false;
        }
        return true;
    }
    int64_t iceberg_version() const { return iceberg_.version(); }

  private:
    void check_invariants() const {
        MILLRACE_ASSERT(bad_sources_.size() <= kBadSourcesMax, "the bad sources are limited");
        MILLRACE_ASSERT(merge_failure_.ok() || merge_failure_.errc() == Errc::Busy,
                        "a merge that waits does not end later rounds");
    }

    /// With the history that the table's own properties ask for.
    static KeeperSettings settings_for(const Round& round,
                                       int64_t (*history)(const Metadata&, int64_t)) {
        KeeperSettings settings = round.settings;
        settings.history_ms = history(round.log.snapshot().metadata, settings.history_ms);
        if (settings.unfolded_since)
            settings.history_ms +=
                std::max<int64_t>(0, round.io.wall().value - settings.unfolded_since->value);
        return settings;
    }

    static bool may_delete(const Round& round) {
        return round.settings.unfolded_since != kNoTimestamp;
    }

    Status commit_ids(const Round& round) {
        if (round.log.ids_committed()) return {};
        return round.log.add_columns(round.io, {}).status();
    }

    Status publish(const Round& round) {
        publish_tried_ = round.log.snapshot().version;
        if (!round.log.ids_committed() || stale_commit(round.log) != nullptr) return {};
        MILLRACE_TRY(iceberg_.publish(round.io, round.log, round.files,
                                      settings_for(round, file_history_ms)));
        round.log.forget_changes(iceberg_.version());
        return {};
    }

    Status publish_again(const Round& round) {
        return round.log.snapshot().version == publish_tried_ ? Status() : publish(round);
    }

    Status repair(const Round& round);
    Status name_skipping_columns(const Round& round);
    Status name_differences(const Round& round);
    Status apply_retention(const Round& round);
    Status merge(const Round& round);
    Status merge_files(const Round& round, const std::vector<AddFile>& sources);
    Status checkpoint(const Round& round);
    Status delete_old_metadata(const Round& round);
    Status delete_old_files(const Round& round);

    IcebergView iceberg_;
    SkippingColumns skipping_;
    OwnMerges merges_;
    Status unrepaired_;  // is reported until the next time
    Instant unrepaired_until_;
    int64_t publish_tried_ = -1;
    std::optional<Instant> retained_;
    std::optional<Instant> expired_;
    std::optional<Instant> vacuumed_;
    /// Files that a merge could not read. They are left out until the next expiry.
    std::map<std::string, Status> bad_sources_;
    Status merge_failure_;
    Instant merge_after_;
    bool widens_first_ = false;  // in every other round, because some merge may always be due
    Backoff merge_pause_ = kMergePause;
};

Status Keeper::Folder::repair(const Round& round) {
    const FileChanges* const stale = stale_commit(round.log);
    if (stale == nullptr) return round.io.now() < unrepaired_until_ ? unrepaired_ : Status();
    const Repair planned = plan_repair(round.log, *stale, merges_);
    const WallMs began = round.io.wall();
    const std::string name = new_file_name(round.io.rng());
    std::vector<MergeSource> sources;
    sources.reserve(planned.rewritten.size());
    for (const std::string& path : planned.rewritten)
        sources.push_back({round.log.key(percent_decoded(path)), {}, !planned.data_change});
    const Merged merged = sources.empty()
                              ? Merged()
                              : round.files.merge(sources, round.log.schema(), round.log.key(name));
    if (!merged.status.ok() && !merged.bad_source) return merged.status;
    const bool is_possible = planned.is_possible && merged.status.ok();
    const Proposal proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        const FileChanges* const still = stale_commit(round.log);
        if (still == nullptr || plan_repair(round.log, *still, merges_) != planned)
            return std::nullopt;
        const WallMs now = round.io.wall();
        Actions actions;
        actions.info.emplace().operation = planned.data_change ? "DELETE" : "OPTIMIZE";
        actions.txns.push_back({kRepairedTxn, planned.version, now});
        fence_against_optimize(round.log, now, actions);
        if (!is_possible) {
            columns::Evidence evidence;
            evidence.note(columns::Sign::Doubled, std::to_string(planned.version), now.value);
            store_evidence(evidence, snapshot, now, actions);
            return actions;
        }
        for (const std::string& path : planned.removed)
            actions.removes.push_back(
                {path, now, planned.data_change, snapshot.files.at(path).size});
        for (const AddFile& file : planned.restored)
            actions.adds.emplace_back(file).data_change = false;
        if (!sources.empty())
            actions.adds.push_back({name, merged.size, began, planned.data_change, merged.stats});
        return actions;
    };
    MILLRACE_TRY(round.log.commit(round.io, proposal, began).status());
    if (is_possible) return {};
    unrepaired_until_ = round.io.now() + milliseconds(round.settings.history_ms);
    unrepaired_ = failure(
        Errc::Corrupt,
        fmt::format("version {} of {} removed files that a merge had replaced, so it has doubled "
                    "rows or failed to delete them",
                    planned.version, round.log.folder()),
        fmt::format("RESTORE the table to version {}, or set table.name to build a new table",
                    planned.version - 1));
    return unrepaired_;
}

Status Keeper::Folder::name_skipping_columns(const Round& round) {
    const Proposal proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        std::string list =
            skipping_.list(snapshot.files, round.settings.grouping.bounded(round.log.schema()));
        const auto named = snapshot.metadata.configuration.find(kSkippingColumnsKey);
        if (named != snapshot.metadata.configuration.end() && named->second == list)
            return std::nullopt;
        Actions actions;
        actions.info.emplace().operation = "SET TBLPROPERTIES";
        actions.metadata.emplace(snapshot.metadata).configuration[kSkippingColumnsKey] =
            std::move(list);
        return actions;
    };
    if (!proposal(round.log.snapshot())) return {};
    return round.log.commit(round.io, proposal, round.io.wall()).status();
}

Status Keeper::Folder::name_differences(const Round& round) {
    if (!round.names_differences) return {};
    return commit_differences(round.io, round.log, [&] {
        const Snapshot& snapshot = round.log.snapshot();
        return round.progress.differences.emplace(find_differences(
            {round.log.folder(), snapshot, round.log.schema(), snapshot, round.settings.accepted}));
    });
}

Status Keeper::Folder::apply_retention(const Round& round) {
    const int64_t retention_ms = round.settings.retention_ms;
    const Instant began = round.io.now();
    const int64_t every_ms =
        std::min(round.settings.limits.expiry_every_ms, retention_ms / kRetentionParts);
    if (retention_ms < 0 || !has_passed(retained_, every_ms, began)) return {};
    const WallMs now = round.io.wall();
    const WallMs before{std::max<int64_t>(now.value, 0) - retention_ms};
    size_t removed = 0;
    bool forbidden = false;
    const Proposal proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        Actions actions;
        for (const auto& [path, file] : snapshot.files) {
            if (actions.removes.size() == kExpiredFilesMax) break;
            if (newest_record(file) < before)
                actions.removes.push_back({path, now, true, file.size});
        }
        removed = actions.removes.size();
        const auto append_only = snapshot.metadata.configuration.find("delta.appendOnly");
        forbidden = removed > 0 && append_only != snapshot.metadata.configuration.end() &&
                    says_true(append_only->second);
        if (removed == 0 || forbidden) return std::nullopt;
        actions.info.emplace().operation = "DELETE";
        columns::Evidence evidence;
        if (round.has_dead_letters) evidence.note(columns::Sign::Expired, {}, now.value);
        store_evidence(evidence, snapshot, now, actions);
        return actions;
    };
    if (proposal(round.log.snapshot())) {
        MILLRACE_TRY_ASSIGN(const Outcome outcome, round.log.commit(round.io, proposal, now));
        if (outcome == Outcome::Committed) {
            round.progress.files_expired += static_cast<int64_t>(removed);
        }
    }
    if (forbidden) {
        return failure(Errc::Unsupported,
                       fmt::format("table.retention.ms cannot remove files of {}, because the "
                                   "table has delta.appendOnly=true",
                                   round.log.folder()),
                       "remove the table property, or set table.retention.ms=-1");
    }
    if (removed < kExpiredFilesMax) retained_ = began;
    return {};
}

Status Keeper::Folder::merge(const Round& round) {
    if (!round.log.ids_committed() || !round.merges) return {};
    if (round.io.now() < merge_after_) return merge_failure_;
    std::erase_if(bad_sources_,
                  [&](const auto& bad) { return !round.log.snapshot().files.contains(bad.first); });
    std::set<std::string> left_out;
    for (const auto& [path, status] : bad_sources_)
        left_out.insert(path);
    // One merge a round: the next turn waits for it.
    widens_first_ = !widens_first_;
    const auto sources =
        choose_merge(round.log, round.settings, left_out, round.io.wall(), widens_first_);
    merge_failure_ = sources.empty() ? Status() : merge_files(round, sources);
    if (!merge_failure_.ok()) {
        merge_after_ = round.io.now() + merge_pause_.take();
        Status failed = merge_failure_;
        // While it waits, its failure must not end later rounds.
        merge_failure_ = Status(Errc::Busy, failed.message());
        return failed;
    }
    merge_pause_.reset();
    return bad_sources_.empty() ? Status() : bad_sources_.begin()->second;
}

Status Keeper::Folder::merge_files(const Round& round, const std::vector<AddFile>& sources) {
    MILLRACE_ASSERT(all_live(round.log.snapshot(), sources), "only live files are merged");
    std::vector<MergeSource> inputs;
    inputs.reserve(sources.size());
    for (const AddFile& source : sources)
        inputs.push_back({round.log.key(percent_decoded(source.path)), record_count(source)});
    const WallMs began = round.io.wall();
    const std::string name = new_file_name(round.io.rng());
    const int32_t last_id = round.log.schema().last_id;
    Merged merged = round.files.merge(inputs, round.settings.grouping.bounded(round.log.schema()),
                                      round.log.key(name));
    if (!merged.status.ok()) {
        if (!merged.bad_source || bad_sources_.size() >= kBadSourcesMax) return merged.status;
        // It is forgotten at once if another writer has replaced it.
        MILLRACE_TRY(round.log.refresh(round.io));
        const AddFile& bad = sources.at(*merged.bad_source);
        if (round.log.snapshot().files.contains(bad.path)) {
            bad_sources_[bad.path] =
                failure(Errc::Corrupt,
                        fmt::format("{} cannot be merged: {}", round.log.key(bad.path),
                                    explain(merged.status).cause),
                        "restore the file, or set table.name to build a new table");
        }
        return {};
    }
    if (has_large_rows(sources.front()) && merged.stats.ends_with('}'))
        merged.stats.insert(merged.stats.size() - 1,
                            fmt::format(R"(,"{}":true)", columns::kLargeRowsStatistic));
    const Proposal proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        if (!all_live(snapshot, sources) || stale_commit(round.log) != nullptr) return std::nullopt;
        Actions actions;
        actions.info.emplace().operation = "OPTIMIZE";
        fence_against_optimize(round.log, round.io.wall(), actions);
        for (const AddFile& source : sources)
            actions.removes.push_back({source.path, round.io.wall(), false, source.size});
        actions.adds.push_back({name, merged.size, began, false, merged.stats});
        tag_as_widened(actions.adds.back(), last_id);
        tag_splits(actions.adds.back(), merged.evidence);
        return actions;
    };
    MILLRACE_TRY(round.log.commit(round.io, proposal, began).status());
    if (!round.log.snapshot().files.contains(name)) return {};
    ++round.progress.merges;
    if (merges_.size() == kRememberedMergesMax) merges_.pop_front();
    OwnMerge& remembered = merges_.emplace_back(OwnMerge{{}, name});
    for (const AddFile& source : sources)
        remembered.sources.push_back(source.path);
    return {};
}

Status Keeper::Folder::checkpoint(const Round& round) {
    DeltaLog& log = round.log;
    const auto due = [&] {
        // Checkpoints stay for the whole history, so large ones are written less often.
        constexpr int64_t kRowsPerVersion = 200;
        const Snapshot& snapshot = log.snapshot();
        // Its writer may checkpoint it too, in parts. DuckDB fails on two kinds for one version.
        if (log.ends_with_foreign_entry()) return false;
        const int64_t rows = std::ssize(snapshot.files) + std::ssize(snapshot.removed);
        return snapshot.version - std::max<int64_t>(log.checkpoint_version(), 0) >=
               std::max(round.settings.limits.checkpoint_versions, rows / kRowsPerVersion);
    };
    if (!due()) return {};
    // An earlier step may have failed in the middle of loading the log.
    MILLRACE_TRY(log.refresh(round.io));
    if (!due() || stale_commit(log) != nullptr) return {};
    const int64_t version = log.snapshot().version;
    const WallMs since{std::max<int64_t>(round.io.wall().value, 0) -
                       settings_for(round, file_history_ms).history_ms};
    const std::string lines = action_lines(log.snapshot().checkpoint(since));
    MILLRACE_TRY_ASSIGN(std::string bytes, round.files.write_checkpoint(lines));
    const std::string key = log.checkpoint_key(version);
    const auto put = round.io.store(env::ObjectRequest::put_if_absent(key, std::move(bytes)));
    if (!put.ok() && put.outcome != env::ObjectOutcome::Conflict) return failure(put);
    // If the folder was deleted meanwhile, the checkpoint would become part of its next table.
    const auto entry = round.io.store(env::ObjectRequest::head(log.entry_key(version)));
    if (entry.outcome == env::ObjectOutcome::NotFound) {
        return put.ok() ? delete_objects(round.io, {key}, false).status() : Status();
    }
    if (!entry.ok()) return failure(entry);
    const auto pointed = round.io.store(env::ObjectRequest::put(
        log.last_checkpoint_key(), fmt::format(R"({{"version":{},"size":{}}})", version,
                                               std::count(lines.begin(), lines.end(), '\n'))));
    if (!pointed.ok()) return failure(pointed);
    log.note_checkpoint(version, since);
    ++round.progress.checkpoints;
    return {};
}

Status Keeper::Folder::delete_old_metadata(const Round& round) {
    const Instant began = round.io.now();
    if (!may_delete(round) || !has_passed(expired_, round.settings.limits.expiry_every_ms, began))
        return {};
    MILLRACE_TRY_ASSIGN(const Deleted delta, expire_log(round.io, round.log, round.settled,
                                                        settings_for(round, log_history_ms)));
    MILLRACE_TRY_ASSIGN(const Deleted iceberg,
                        iceberg_.expire(round.io, round.log, round.settings.limits));
    round.progress.objects_deleted += delta.objects + iceberg.objects;
    if (delta.more || iceberg.more) return {};
    if (expired_) bad_sources_.clear();
    expired_ = began;
    return {};
}

Status Keeper::Folder::delete_old_files(const Round& round) {
    const Instant began = round.io.now();
    if (round.settled < 0 || !may_delete(round) ||
        !has_passed(vacuumed_, round.settings.limits.vacuum_every_ms, began)) {
        return {};
    }
    MILLRACE_TRY_ASSIGN(const Deleted deleted,
                        vacuum(round.io, round.log, settings_for(round, file_history_ms)));
    MILLRACE_TRY_ASSIGN(
        const Deleted copies,
        IcebergCopies::expire(round.io, round.log, settings_for(round, file_history_ms)));
    round.progress.objects_deleted += deleted.objects + copies.objects;
    if (!deleted.more && !copies.more) vacuumed_ = began;
    return {};
}

Keeper::Keeper() : rows_(std::make_unique<Folder>()), dead_letters_(std::make_unique<Folder>()) {}
Keeper::Keeper(Keeper&&) noexcept = default;
Keeper& Keeper::operator=(Keeper&&) noexcept = default;
Keeper::~Keeper() = default;

Instant Keeper::next_round(Table& table, const KeeperSettings& settings) const {
    if (!last_began_) return Instant{};
    Duration pause = settings.interval;
    if (settings.accepted != accepted_) return *last_began_;
    if (table.log().snapshot().version == version_seen_ && changed_at_ < last_began_) {
        const Duration quarter{(*last_began_ - *changed_at_).nanos / 4};
        pause = std::max(pause, std::clamp(quarter, kIdleRoundMin, kIdleRoundMax));
    }
    return *last_began_ + pause;
}

bool Keeper::only_looks(Table& table, const KeeperSettings& settings) const {
    int64_t whole_every_ms = settings.limits.expiry_every_ms;
    if (settings.retention_ms >= 0)
        whole_every_ms = std::min(whole_every_ms, settings.retention_ms / kRetentionParts);
    return changed_at_ && *last_began_ - *changed_at_ >= kQuietAfter &&
           table.log().snapshot().version == version_seen_ && settings.accepted == accepted_ &&
           !has_passed(last_whole_, whole_every_ms, *last_began_);
}

Status Keeper::round(Io& io, Table& table, KeeperFiles& files, const KeeperSettings& settings) {
    last_began_ = io.now();
    if (only_looks(table, settings) &&
        io.store(env::ObjectRequest::get(table.log().entry_key(version_seen_ + 1))).outcome ==
            env::ObjectOutcome::NotFound) {
        return {};
    }
    last_whole_ = last_began_;
    accepted_ = settings.accepted;
    const int64_t deleted_before = progress_.objects_deleted;
    Status status = keep_both(io, table, files, settings);
    table.log().check_invariants();
    table.dead_letter_log().check_invariants();
    const int64_t version = table.log().snapshot().version;
    if (std::exchange(version_seen_, version) != version || !changed_at_) changed_at_ = last_began_;
    // Unfinished work goes on in the next round.
    if (!status.ok() || progress_.objects_deleted > deleted_before) last_whole_.reset();
    progress_.iceberg_version = rows_->iceberg_version();
    progress_.problem = status.ok() ? std::nullopt : std::optional(explain(status));
    return status;
}

Status Keeper::keep_current_rows(Io& io, DeltaLog& log, KeeperFiles& files,
                                 const KeeperSettings& settings) {
    FirstFailure failures;
    rows_->keep({io, log, files, settings, progress_, log.snapshot().version, false}, failures);
    log.check_invariants();
    progress_.iceberg_version = rows_->iceberg_version();
    return failures.status();
}

Status Keeper::keep_both(Io& io, Table& table, KeeperFiles& files, const KeeperSettings& settings) {
    FirstFailure failures;
    DeltaLog& log = table.log();
    Status settling = table.settle_dead_letters(io);
    if (!failures.note(settling)) return settling;
    // The fault may lie in the dead-letter table alone.
    if (!settling.ok()) MILLRACE_TRY(log.refresh(io));
    const int64_t settled = settling.ok() ? log.snapshot().version : -1;
    const bool has_dead_letters = log.snapshot().txn("millrace:errors").has_value();
    if (!rows_->keep({io, log, files, settings, progress_, settled, true, !settings.unfolded_since},
                     failures) ||
        !has_dead_letters || !settling.ok()) {
        return failures.status();
    }
    DeltaLog& errors = table.dead_letter_log();
    const Status refreshed = errors.catch_up(io);
    if (failures.note(refreshed) && refreshed.ok()) {
        KeeperSettings plain = settings;
        plain.grouping = {};
        plain.unfolded_since.reset();
        dead_letters_->keep(
            {io, errors, files, plain, progress_, errors.snapshot().version, true, false, true},
            failures);
    }
    return failures.status();
}

}  // namespace millrace::table
