// src/table/fold.cc: when a fold runs, what it reads, and what it commits.
#include "millrace/table/fold.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/encoding.h"
#include "millrace/columns/keyed.h"
#include "millrace/columns/widening.h"
#include "table/data_files.h"
#include "table/expiry.h"
#include "table/features.h"

namespace millrace::table {
namespace {

constexpr std::string_view kFoldTxnPrefix = "millrace:fold:";
constexpr const char* kFirstKeyTag = "millrace.firstKey";
constexpr const char* kLastKeyTag = "millrace.lastKey";
constexpr const char* kDeletedKeysProperty = "millrace.deleted";
constexpr const char* kFoldVersionProperty = "millrace.fold.version";
/// RESTORE takes this back with the files, and leaves the `txn` as it is.
constexpr const char* kFoldedProperty = "millrace.folded";
constexpr const char* kFoldVersion = "1";
constexpr const char* kNewTableCure = "set table.name to build a new table";
/// Commits of other nodes are noticed within this time, or the interval if that is longer.
constexpr Duration kIdleLookMax = seconds(8);
/// After a fold that failed, the next one waits so many times as long as that took.
constexpr int64_t kRestAfterFailure = 4;

std::string table_property(const Snapshot& snapshot, const char* name) {
    const auto found = snapshot.metadata.configuration.find(name);
    return found == snapshot.metadata.configuration.end() ? std::string() : found->second;
}

std::optional<std::string> key_in_tag(const AddFile& file, const char* tag) {
    const auto found = file.tags.find(tag);
    const auto bytes = found == file.tags.end() ? std::nullopt : decode_base64(found->second);
    return bytes ? std::optional(std::string(bytes->begin(), bytes->end())) : std::nullopt;
}

/// Another writer may copy tags to a file of its own, so a range that overlaps does not count.
void sort_live_files(const Snapshot& snapshot, FoldPlan& plan) {
    std::vector<KeyedFile> tagged;
    for (const auto& [path, file] : snapshot.files) {
        auto first = key_in_tag(file, kFirstKeyTag);
        auto last = key_in_tag(file, kLastKeyTag);
        if (first && last && *first <= *last && is_own_file_name(path) && record_count(file)) {
            tagged.push_back({file, *std::move(first), *std::move(last)});
        } else {
            plan.loose.push_back(file);
        }
    }
    std::ranges::stable_sort(tagged, {}, &KeyedFile::first_key);
    for (KeyedFile& one : tagged) {
        if (plan.files.empty() || plan.files.back().last_key < one.first_key) {
            plan.files.push_back(std::move(one));
        } else {
            plan.loose.push_back(std::move(one.file));
        }
    }
}

/// Sets the size of new files, and which files are rewritten although no change may concern them.
void choose_due_files(FoldPlan& plan, int64_t changes_bytes) {
    FoldLimits& limits = plan.limits;
    int64_t bytes = changes_bytes;
    for (const KeyedFile& one : plan.files)
        bytes += std::min(one.file.size, kTurnBytesMax);
    while (bytes / limits.file_bytes > limits.files / 2 && limits.file_bytes * 2 <= kFileBytesMax)
        limits.file_bytes *= 2;
    plan.joins = std::ssize(plan.files) + changes_bytes / limits.file_bytes > limits.files;
    const columns::WidenedIds widened = columns::find_widenings(plan.schema).ids;
    int64_t overdue = 0;
    for (KeyedFile& one : plan.files) {
        const bool is_overdue = overdue < limits.overdue_bytes && needs_folding(one.file, widened);
        if (is_overdue) overdue += std::min(one.file.size, kTurnBytesMax);
        one.is_due = is_overdue || (plan.joins && one.file.size <= limits.file_bytes / 2);
    }
}

void note_earlier_release(const AddFile& file, columns::Evidence& evidence) {
    if (!is_tagged_as_widened(file))
        evidence.note(columns::Sign::EarlierRelease, {}, newest_record(file).value);
}

Actions actions_of_fold(const FoldPlan& plan, const Folded& folded) {
    Actions actions;
    actions.info.emplace().operation = "MERGE";
    for (const size_t index : folded.replaced) {
        const AddFile& file = plan.files.at(index).file;
        actions.removes.push_back({file.path, plan.now, true, file.size});
    }
    for (const AddFile& file : plan.loose)
        actions.removes.push_back({file.path, plan.now, true, file.size});
    const KeyedFile* previous = nullptr;
    for (const KeyedFile& one : folded.added) {
        MILLRACE_ASSERT(one.first_key <= one.last_key &&
                            (previous == nullptr || previous->last_key < one.first_key),
                        "the ranges of new files ascend");
        previous = &one;
        AddFile& file = actions.adds.emplace_back(one.file);
        file.tags[kFirstKeyTag] = encode_base64(ByteView(one.first_key));
        file.tags[kLastKeyTag] = encode_base64(ByteView(one.last_key));
        tag_as_widened(file, plan.schema.last_id);
    }
    return actions;
}

}  // namespace

struct Fold::Unfolded {
    std::vector<ChangeFile> files;
    int64_t last_version = -1;
    int64_t bytes = 0;
    columns::Evidence evidence{};
};

Fold::Fold(TableSettings settings)
    : settings_(std::move(settings)),
      changes_(captured_log(settings_)),
      current_(current_rows_log(settings_)) {}

/// Iceberg needs the row count of every file, and only a fold rewrites one. So do the differences.
bool Fold::has_work() const {
    return progress_.waiting_since ||
           std::ranges::any_of(current_.snapshot().files, [this](const auto& file) {
               return file.second.stats.find("numRecords") == std::string::npos ||
                      needs_folding(file.second, widened_);
           });
}

Instant Fold::fold_due(const FoldSettings& settings) const {
    if (!fold_began_) return retry_at_;
    const Duration paced = milliseconds(removed_bytes_ * 1000 / settings.bytes_per_second);
    return std::max(retry_at_, *fold_began_ + std::max(settings.keeper.interval, paced));
}

Instant Fold::next_round(const FoldSettings& settings, int64_t changes_version) const {
    if (!looked_) return {};
    const Duration interval = settings.keeper.interval;
    if (progress_.differences && settings.keeper.accepted != std::get<2>(named_) &&
        !progress_.paused && !progress_.keeper_problem) {
        return *looked_;
    }
    if (progress_.paused) return *looked_ + std::min(interval, kPausedLookMax);
    const Duration idle{(*looked_ - worked_).nanos / 4};
    const Instant look = *looked_ + std::max(interval, std::min(idle, kIdleLookMax));
    const bool waits = has_work() || changes_version > changes_.snapshot().version;
    return waits ? std::min(look, std::max(fold_due(settings), *looked_)) : look;
}

Status Fold::round(Io& io, FoldFiles& rows, KeeperFiles& files, const FoldSettings& settings) {
    // A change is folded in the round after the one that finds it, so that the lag shows meanwhile.
    const bool had_work = has_work();
    Status status = look(io);
    if (status.ok() && had_work && has_work()) {
        if (const Instant began = io.now(); began >= fold_due(settings)) {
            failure_ = fold(io, rows, settings);
            retry_at_ =
                failure_.ok() ? Instant() : io.now() + (io.now() - began) * kRestAfterFailure;
            if (failure_.ok()) status = look(io);
        }
    }
    if (status.ok() && has_work()) {
        status = failure_;
    }
    if (status.errc() == Errc::Cancelled) return status;
    if (!status.ok() && !progress_.waiting_since) progress_.waiting_since = io.wall();
    progress_.paused = status.ok() ? std::nullopt : std::optional(explain(status));
    if (!current_.glance().empty()) {
        const Status named = name_differences(io, settings);
        Status kept = keep(io, files, settings);
        if (kept.ok()) kept = named;
        progress_.keeper_problem = kept.ok() ? std::nullopt : std::optional(explain(kept));
    }
    looked_ = io.now();
    if (had_work || has_work()) worked_ = *looked_;
    progress_.version = current_.snapshot().version;
    progress_.iceberg_version = keeper_.progress().iceberg_version;
    progress_.rows = current_.snapshot().rows;
    progress_.files = std::ssize(current_.snapshot().files);
    return status;
}

Differences Fold::differences_in(const Snapshot& rows, const columns::Schema& schema,
                                 const FoldSettings& settings) const {
    return find_differences({current_.folder(), rows, schema, changes_.snapshot(),
                             settings.keeper.accepted, true, settings.has_rejected});
}

Status Fold::name_differences(Io& io, const FoldSettings& settings) {
    const auto inputs = [&] {
        return std::tuple(current_.snapshot().version, changes_.snapshot().version,
                          settings.keeper.accepted, settings.has_rejected);
    };
    // Without the evidence, nothing is known.
    if (changes_.glance().empty() || (progress_.differences && named_ == inputs())) return {};
    MILLRACE_TRY(commit_differences(io, current_, [&] {
        return progress_.differences.emplace(
            differences_in(current_.snapshot(), current_.schema(), settings));
    }));
    named_ = inputs();
    return {};
}

Result<int64_t> Fold::folded_version() const {
    const Snapshot& snapshot = current_.snapshot();
    if (const std::string version = table_property(snapshot, kFoldVersionProperty);
        !version.empty() && version != kFoldVersion) {
        return failure(Errc::Unsupported,
                       fmt::format("a later release has written the table {}", current_.folder()),
                       "upgrade this broker");
    }
    const auto folded = snapshot.txns.lower_bound(std::string(kFoldTxnPrefix));
    if (folded == snapshot.txns.end() || !folded->first.starts_with(kFoldTxnPrefix)) return -1;
    if (folded->first.substr(kFoldTxnPrefix.size()) == changes_.snapshot().metadata.id &&
        folded->second.version <= changes_.snapshot().version) {
        const std::string text = table_property(snapshot, kFoldedProperty);
        int64_t restored = -1;
        std::from_chars(text.data(), text.data() + text.size(), restored);
        return std::clamp<int64_t>(restored, -1, std::max<int64_t>(folded->second.version, -1));
    }
    return failure(Errc::Unsupported,
                   fmt::format("the table {} was made from another table {}", current_.folder(),
                               changes_.folder()),
                   kNewTableCure);
}

Result<Actions> Fold::read_version(Io& io, int64_t version) const {
    const env::ObjectResponse entry =
        io.store(env::ObjectRequest::get(changes_.entry_key(version)));
    if (entry.outcome == env::ObjectOutcome::NotFound) {
        return failure(Errc::Corrupt,
                       fmt::format("version {} of {} was deleted before it was folded", version,
                                   changes_.folder()),
                       kNewTableCure);
    }
    if (!entry.ok()) return failure(entry);
    return parse_actions(entry.bytes);
}

Status Fold::look(Io& io) {
    const WallMs began = io.wall();
    // In this order, so that the changes are at least as new as what was folded.
    MILLRACE_TRY(create_current_rows(io, current_, settings_));
    MILLRACE_TRY(changes_.catch_up(io));
    widened_ = columns::find_widenings(current_.schema()).ids;
    MILLRACE_TRY_ASSIGN(const int64_t folded, folded_version());
    if (folded == changes_.snapshot().version) {
        progress_.waiting_since.reset();
    } else {
        MILLRACE_TRY_ASSIGN(const Actions oldest, read_version(io, folded + 1));
        const bool has_time = oldest.info && oldest.info->timestamp.value > 0;
        progress_.waiting_since =
            has_time ? oldest.info->timestamp : progress_.waiting_since.value_or(began);
    }
    progress_.unfolded_since = std::min(began, progress_.waiting_since.value_or(began));
    return {};
}

/// Only turns count. A merge adds no row, and what other programs do to the changes is history.
Result<Fold::Unfolded> Fold::read_unfolded(Io& io, const FoldLimits& limits) {
    MILLRACE_TRY_ASSIGN(const int64_t folded, folded_version());
    const std::string id = changes_.snapshot().metadata.id;
    const int64_t end = std::min(changes_.snapshot().version, folded + limits.versions);
    Unfolded unfolded{{}, folded};
    while (unfolded.last_version < end && unfolded.bytes < limits.changes_bytes) {
        MILLRACE_TRY_ASSIGN(const Actions actions, read_version(io, ++unfolded.last_version));
        if (!actions.info || actions.info->by_other_engine ||
            actions.info->operation != kAppendOperation)
            continue;
        for (const AddFile& file : actions.adds) {
            unfolded.files.push_back({changes_.key(percent_decoded(file.path)), record_count(file),
                                      unfolded.last_version});
            note_earlier_release(file, unfolded.evidence);
            unfolded.bytes += std::min(file.size, limits.changes_bytes);
        }
    }
    MILLRACE_TRY(changes_.catch_up(io));
    if (changes_.snapshot().metadata.id == id) return unfolded;
    return {Errc::Busy, fmt::format("{} was deleted during a fold", changes_.folder())};
}

Result<FoldPlan> Fold::plan(Io& io, const FoldLimits& limits, int64_t changes_bytes) const {
    if (const std::string name = property_against_updates(current_.snapshot().metadata);
        !name.empty()) {
        return failure(
            Errc::Unsupported,
            fmt::format("the table {} has {}=true, which a rewrite of its rows would violate",
                        current_.folder(), name),
            fmt::format("remove that property; {} has every change", changes_.folder()));
    }
    FoldPlan plan;
    plan.folder = current_.folder();
    plan.schema = current_.schema();
    plan.now = io.wall();
    plan.limits = limits;
    if (const Status added = columns::add_current_columns(plan.schema, changes_.schema());
        !added.ok()) {
        return failure(added.errc(), fmt::format("the table {}: {}", plan.folder, added.message()),
                       "undo that change, or set table.name to build a new table");
    }
    sort_live_files(current_.snapshot(), plan);
    choose_due_files(plan, changes_bytes);
    plan.deleted = table_property(current_.snapshot(), kDeletedKeysProperty);
    if (!plan.deleted.starts_with(kDeletedKeysFolder) || !is_inside(plan.deleted))
        plan.deleted.clear();
    for (const AddFile& file : plan.loose) {
        if (is_inside(file.path)) continue;
        return failure(Errc::Unsupported,
                       fmt::format("the table {} has a file outside its folder", plan.folder),
                       "run OPTIMIZE on the table");
    }
    return plan;
}

Status Fold::fold(Io& io, FoldFiles& rows, const FoldSettings& settings) {
    const Instant began = io.now();
    MILLRACE_TRY_ASSIGN(Unfolded unfolded, read_unfolded(io, settings.limits));
    MILLRACE_TRY_ASSIGN(FoldPlan planned, plan(io, settings.limits, unfolded.bytes));
    planned.changes = std::move(unfolded.files);
    const Snapshot before = current_.snapshot();
    Folded folded;
    folded.deleted = planned.deleted;
    if (!planned.changes.empty() || !planned.loose.empty() ||
        std::ranges::any_of(planned.files, &KeyedFile::is_due)) {
        MILLRACE_TRY_ASSIGN(folded, rows.fold(planned));
        fold_began_ = began;
        removed_bytes_ = 0;
    }
    Actions actions = actions_of_fold(planned, folded);
    for (const KeyedFile& one : planned.files)
        note_earlier_release(one.file, unfolded.evidence);
    store_evidence(unfolded.evidence, before, planned.now, actions);
    // deltalake gives its OPTIMIZE up after a metaData action, so every fold has one.
    Metadata& metadata = actions.metadata.emplace(before.metadata);
    put_columns(metadata, planned.schema, !before.files.empty());
    metadata.configuration[kFoldVersionProperty] = kFoldVersion;
    metadata.configuration[kFoldedProperty] = std::to_string(unfolded.last_version);
    metadata.configuration[kDeletedKeysProperty] = folded.deleted;
    if (folded.deleted.empty()) metadata.configuration.erase(kDeletedKeysProperty);
    // Readers never see rows without the differences that they have.
    Snapshot after = before;
    after.apply(actions);
    put_differences(metadata, differences_in(after, planned.schema, settings));
    const std::string txn = std::string(kFoldTxnPrefix) + changes_.snapshot().metadata.id;
    actions.txns.push_back({txn, unfolded.last_version, planned.now});
    const Proposal proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        const auto same_path = [](const auto& one, const auto& other) {
            return one.first == other.first;
        };
        if (snapshot.txn(txn) != before.txn(txn) || snapshot.metadata != before.metadata ||
            !std::ranges::equal(snapshot.files, before.files, same_path)) {
            return std::nullopt;
        }
        // Readers of the version before need the files from the commit on.
        for (RemoveFile& file : actions.removes)
            file.deleted = io.wall();
        return actions;
    };
    MILLRACE_TRY(current_.commit(io, proposal, planned.now).status());
    progress_.unavailable_values += folded.unavailable_values;
    progress_.rows_rewritten += folded.rows_written;
    removed_bytes_ += folded.deleted_bytes;
    for (const RemoveFile& file : actions.removes)
        removed_bytes_ += std::min(file.size.value_or(0), kTurnBytesMax);
    return {};
}

Status Fold::keep(Io& io, KeeperFiles& files, const FoldSettings& settings) {
    KeeperSettings hourly = settings.keeper;
    hourly.limits.vacuum_every_ms = hourly.limits.expiry_every_ms;
    const Instant began = io.now();
    if (kept_ && kept_version_ == current_.snapshot().version &&
        began - *kept_ < milliseconds(hourly.limits.expiry_every_ms)) {
        return {};
    }
    kept_.reset();
    const int64_t deleted_before = keeper_.progress().objects_deleted;
    MILLRACE_TRY(keeper_.keep_current_rows(io, current_, files, hourly));
    MILLRACE_TRY(expire_deleted_keys(io, hourly));
    kept_version_ = current_.snapshot().version;
    // Unfinished work goes on in the next round.
    if (keeper_.progress().objects_deleted == deleted_before) kept_ = began;
    return {};
}

/// A file stays until one that was written after it is older than the history, because RESTORE
/// brings its name back.
Status Fold::expire_deleted_keys(Io& io, const KeeperSettings& settings) {
    const Instant began = io.now();
    if (expired_ && began - *expired_ < milliseconds(settings.limits.expiry_every_ms)) return {};
    MILLRACE_TRY_ASSIGN(auto entries, list_objects(io, current_.key(kDeletedKeysFolder), {}));
    if (!entries.empty()) MILLRACE_TRY(current_.refresh(io));
    const Snapshot& snapshot = current_.snapshot();
    const std::string named = current_.key(table_property(snapshot, kDeletedKeysProperty));
    const WallMs before{io.wall().value - file_history_ms(snapshot.metadata, settings.history_ms)};
    std::erase_if(entries, [&](const env::ObjectEntry& one) { return one.modified >= before; });
    std::ranges::stable_sort(entries, {}, &env::ObjectEntry::modified);
    std::vector<std::string> keys;
    for (size_t i = 0; i + 1 < entries.size() && keys.size() < settings.limits.deletions; ++i) {
        if (entries[i].key != named) keys.push_back(entries[i].key);
    }
    MILLRACE_TRY(delete_objects(io, keys, false).status());
    if (keys.size() < settings.limits.deletions) expired_ = began;
    return {};
}

}  // namespace millrace::table
