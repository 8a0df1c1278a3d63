// src/table/table.cc: a table's turns: when they begin, what they read, and what they commit.
#include "millrace/table/table.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/columns/keyed.h"
#include "millrace/table/differences.h"

namespace millrace::table {
namespace {

constexpr const char* kDeadLettersTxn = "millrace:errors";
constexpr int kUploadAttemptsMax = 3;
/// Commits of column ids in a row, each of which another writer's new column can outdate.
constexpr int kColumnIdCommitsMax = 3;
constexpr size_t kWaitingNotesMax = 100;
/// A partition that could not be read is tried again after this time, or the interval if shorter.
constexpr Duration kUnreadLookMax = seconds(2);
/// Longer than a change of leaders takes.
constexpr Duration kUnknownEpochMax = seconds(60);
/// For so long after a commit or a look at the log, nobody looks again.
constexpr Duration kLookLasts = milliseconds(250);

/// Names the last commit with dead letters, or is empty.
std::string dead_letters_mark(const Snapshot& snapshot) {
    const auto version = snapshot.txn(kDeadLettersTxn);
    return version ? fmt::format("{}:{}", snapshot.metadata.id, *version) : std::string();
}

TableSettings with_txn_ids(TableSettings settings) {
    settings.owner.topic_txns = fmt::format("millrace:{}:", settings.topic_id.to_string());
    if (!settings.cluster_marker.empty()) {
        settings.owner.marker_txn = fmt::format("{}{}", kMarkerTxnPrefix, settings.cluster_marker);
    }
    return settings;
}

/// Whether it is the id of an offset, as in millrace:TOPICID:PARTITION.
bool is_offset_txn(const std::string& id, const Owner& owner) {
    const size_t colon = owner.topic_txns.size() - 1;
    return id.starts_with("millrace:") && id.size() > colon && id[colon] == ':';
}

}  // namespace

DeltaLog captured_log(const TableSettings& settings) {
    return {settings.name + std::string(settings.is_keyed ? columns::kChangesSuffix : ""),
            with_txn_ids(settings).owner};
}

DeltaLog current_rows_log(const TableSettings& settings) {
    return {settings.name, {settings.owner.cluster, settings.owner.topic, settings.owner.format}};
}

Status create_current_rows(Io& io, DeltaLog& log, const TableSettings& settings) {
    columns::Schema schema;
    MILLRACE_TRY(columns::add_current_columns(schema, settings.first_columns));
    return log.create(io, schema);
}

struct Table::Turn {
    std::string table_id;
    WallMs began;
    std::vector<Range> ranges;
    columns::Schema schema;  // of the last file
    std::vector<AddFile> files;
    std::optional<AddFile> dead_letters;
    std::map<int32_t, Position> reached;  // only of partitions that moved
    std::map<int32_t, int64_t> first_gaps;
    columns::Evidence evidence;
    bool more = false;
    std::optional<Instant> caught_up_at;
    bool table_replaced = false;
    std::vector<std::string> notes;
    int64_t skipped = 0;
    int64_t repeated = 0;
};

/// Capture of the partition cannot go on at its stored position.
struct Table::Missed {
    int32_t partition = 0;
    columns::Sign sign = columns::Sign::Skipped;
    std::optional<Position> stored;
    int64_t resumed = 0;
};

Table::Table(TableSettings settings)
    : settings_(with_txn_ids(std::move(settings))),
      log_(captured_log(settings_)),
      errors_(settings_.name + "__errors",
              {settings_.owner.cluster, settings_.owner.topic, "errors"}) {}

std::string Table::offset_txn(int32_t partition) const {
    return settings_.owner.topic_txns + std::to_string(partition);
}

std::optional<Position> Table::stored(const Snapshot& snapshot, int32_t partition) const {
    const std::string id = offset_txn(partition);
    const auto offset = snapshot.txn(id);
    if (!offset) return std::nullopt;
    const int64_t epoch = snapshot.txn(id + ":epoch").value_or(-1);
    return Position{*offset, static_cast<int32_t>(std::clamp<int64_t>(epoch, -1, INT32_MAX))};
}

const Table::Checked* Table::checked(const LedPartition& partition) const {
    const auto found = checked_.find(partition.partition);
    if (found == checked_.end() || found->second.leader_epoch != partition.leader_epoch) {
        return nullptr;
    }
    return &found->second;
}

Instant Table::next_turn(const std::vector<LedPartition>& led, Duration interval) const {
    if (led.empty()) return Instant::never();
    if (progress_.paused) return last_turn_ + std::min(interval, kPausedLookMax);
    const Instant soon = last_turn_ + std::min(interval, kUnreadLookMax);
    Instant due = Instant::never();
    int64_t bytes = 0;
    for (const LedPartition& partition : led) {
        const Checked* known = checked(partition);
        if (known == nullptr) return last_turn_;
        if (!known->from) {
            due = std::min(due, soon);
        } else if (known->clears ||
                   partition.log_start > std::max(*known->from, known->log_start) ||
                   partition.stable > std::max(*known->from, partition.log_start)) {
            bytes += partition.waiting_bytes;
            const bool at_once = pace_ == Pace::AtOnce || bytes >= kWaitingBytesMax;
            due = std::min(due, pace_ == Pace::Soon ? soon
                                : at_once           ? last_turn_
                                                    : last_turn_ + interval);
        }
    }
    return due;
}

Progress Table::progress(const std::vector<LedPartition>& led) const {
    Progress progress = progress_;
    progress.version = log_.snapshot().version;
    progress.rows = log_.snapshot().rows;
    progress.files = std::ssize(log_.snapshot().files);
    progress.dead_letters = errors_.snapshot().rows;
    for (const LedPartition& partition : led) {
        const Checked* known = checked(partition);
        if (known == nullptr || !known->from) continue;
        progress.captured[partition.partition] = std::max(*known->from, partition.log_start);
    }
    return progress;
}

void Table::note(std::string text) {
    if (notes_.size() < kWaitingNotesMax) notes_.push_back(std::move(text));
}

std::vector<std::string> Table::take_notes() { return std::exchange(notes_, {}); }

Status Table::turn(Io& io, const std::vector<LedPartition>& led, Source& source) {
    last_turn_ = io.now();
    pace_ = Pace::Interval;
    Status status = capture(io, led, source);
    if (status.ok()) {
        progress_.paused.reset();
    } else if (status.errc() != Errc::Cancelled) {
        progress_.paused = explain(status);
        last_turn_ = io.now();  // a store that fails slowly must leave time for other tables
    }
    check_invariants();
    return status;
}

void Table::check_invariants() const {
    MILLRACE_ASSERT(notes_.size() <= kWaitingNotesMax, "the waiting notes are limited");
    for (const auto& [partition, known] : checked_) {
        MILLRACE_ASSERT(known.stored || known.from, "a new partition is read from its log start");
        MILLRACE_ASSERT(!known.stored || known.clears || known.from <= known.stored->offset,
                        "capture goes on at or before the stored offset");
    }
    log_.check_invariants();
    errors_.check_invariants();
}

Status Table::capture(Io& io, const std::vector<LedPartition>& led, Source& source) {
    // The commit catches up with the log, and is given up if a position has moved.
    const bool goes_on = std::exchange(has_committed_, false) &&
                         std::ranges::all_of(led, [this](const LedPartition& partition) {
                             const Checked* const known = checked(partition);
                             return known != nullptr && known->from;
                         });
    committed_at_.reset();
    // A release without modes must find NAME taken before there is any change.
    if (settings_.is_keyed && prepared_id_.empty()) {
        DeltaLog current = current_rows_log(settings_);
        MILLRACE_TRY(create_current_rows(io, current, settings_));
    }
    if (!goes_on || log_.glance().empty()) MILLRACE_TRY(log_.create(io, settings_.first_columns));
    if (settings_.is_keyed) MILLRACE_TRY(check_topic_id());
    MILLRACE_TRY(log_.probe(io));
    MILLRACE_TRY(adopt(io));
    Turn turn;
    MILLRACE_TRY(plan(io, led, source, turn));
    MILLRACE_TRY(forward_dead_letters(io));
    if (!turn.ranges.empty()) {
        MILLRACE_TRY(write_files(io, source, turn));
        if (restarts_at_gaps(led, turn)) {
            pace_ = Pace::AtOnce;
        } else if (turn.reached.empty()) {
            pace_ = Pace::Soon;
        } else {
            MILLRACE_TRY(commit_turn(io, turn));
        }
    }
    for (const auto& [partition, known] : checked_) {
        if (known.from || io.now() - known.since < kUnknownEpochMax) continue;
        return failure(Errc::Unsupported,
                       fmt::format("the table has records of partition {} from leader epoch {}, "
                                   "which this node's log does not know",
                                   partition, known.stored->epoch),
                       "check that this node reaches the controller; if the cluster was restored "
                       "from a backup, set table.name to build a new table");
    }
    return {};
}

/// The rows of an earlier topic of this name would never be deleted.
Status Table::check_topic_id() {
    if (prepared_id_ == log_.snapshot().metadata.id) return {};
    for (const auto& [id, txn] : log_.snapshot().txns) {
        if (!is_offset_txn(id, settings_.owner) || id.starts_with(settings_.owner.topic_txns))
            continue;
        return failure(Errc::Unsupported,
                       fmt::format("the table {} has the rows of an earlier topic of this name",
                                   settings_.name),
                       "set table.name to build a new table");
    }
    prepared_id_ = log_.snapshot().metadata.id;
    return {};
}

Status Table::plan_keyed(const LedPartition& partition, Checked& next) {
    if (!next.from) return {};
    // Also if all of its records have expired, a commit must say that the partition lacks them.
    if (!next.stored && partition.log_start > 0 && partition.log_start >= partition.stable)
        next.clears = true;
    const bool has_skipped = next.stored && *next.from < partition.log_start;
    if (has_skipped && !next.clears && !partition.is_compacted) {
        return failure(Errc::Unsupported,
                       fmt::format("offsets {} to {} of partition {} were deleted before they were "
                                   "captured, so the current rows would be wrong",
                                   *next.from, partition.log_start - 1, partition.partition),
                       "set table.name to build a new table");
    }
    if (has_skipped && !next.clears) {
        note(fmt::format("partition {} starts above its captured offset, so it is captured again",
                         partition.partition));
        next.clears = true;
    }
    if (!next.clears) return {};
    next.from = partition.log_start;
    next.unheld_below = 0;
    return {};
}

bool Table::restarts_at_gaps(const std::vector<LedPartition>& led, const Turn& turn) {
    bool restarts = false;
    for (const LedPartition& partition : led) {
        const auto gap = turn.first_gaps.find(partition.partition);
        Checked& known = checked_.at(partition.partition);
        if (!settings_.is_keyed || !partition.is_compacted || gap == turn.first_gaps.end() ||
            gap->second >= known.unheld_below) {
            continue;
        }
        note(fmt::format(
            "partition {} was compacted above its captured offset, so it is captured again",
            partition.partition));
        known.from = partition.log_start;
        known.clears = restarts = true;
    }
    return restarts;
}

bool Table::lacks_marker(const Snapshot& snapshot) const {
    return !settings_.owner.marker_txn.empty() && !snapshot.txn(settings_.owner.marker_txn);
}

/// Marks the table of an older release while its topic exists. A new one is marked with its rows.
Status Table::adopt(Io& io) {
    const auto proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        const auto own = snapshot.txns.lower_bound("millrace:");
        if (own == snapshot.txns.end() || !lacks_marker(snapshot)) return std::nullopt;
        Actions actions;
        actions.info.emplace().operation = kAppendOperation;
        actions.txns.push_back({settings_.owner.marker_txn, 0, io.wall()});
        return actions;
    };
    return proposal(log_.snapshot()) ? log_.commit(io, proposal, io.wall()).status() : Status();
}

std::optional<Table::Missed> Table::find_missed(const LedPartition& partition,
                                                const Checked& next) const {
    if (!next.from || next.clears) return std::nullopt;
    Missed missed{partition.partition, columns::Sign::Skipped, next.stored,
                  std::max(*next.from, partition.log_start)};
    if (missed.resumed == (next.stored ? next.stored->offset : 0)) return std::nullopt;
    if (next.stored && *next.from < next.stored->offset) {
        missed.sign = columns::Sign::Lost;
    } else if (!next.stored) {
        missed.sign = columns::Sign::BeganLate;
    }
    // Such a partition is read from its start, which write_files() notes.
    const bool begins =
        !next.stored || (partition.is_compacted && *next.from < partition.log_start);
    return settings_.is_keyed && begins ? std::nullopt : std::optional(missed);
}

/// No further record may ever come, so this does not wait for one. The two offsets keep a later
/// turn from reporting the same records as a new difference.
Status Table::commit_missed(Io& io, const std::vector<Missed>& all) {
    const auto proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        const WallMs now = io.wall();
        Actions actions;
        columns::Evidence evidence;
        for (const Missed& one : all) {
            const std::string id = fmt::format("millrace.missed.v1/{}/", one.partition);
            const int64_t captured = one.stored ? one.stored->offset : 0;
            const bool is_noted = snapshot.txn(id + "captured") == captured &&
                                  snapshot.txn(id + "resumed") == one.resumed;
            if (is_noted || stored(snapshot, one.partition) != one.stored) continue;
            actions.txns.push_back({id + "captured", captured, now});
            actions.txns.push_back({id + "resumed", one.resumed, now});
            evidence.note(one.sign, {}, now.value);
        }
        if (actions.txns.empty()) return std::nullopt;
        actions.info.emplace().operation = kAppendOperation;
        store_evidence(evidence, snapshot, now, actions);
        return actions;
    };
    return proposal(log_.snapshot()) ? log_.commit(io, proposal, io.wall()).status() : Status();
}

Status Table::plan(Io& io, const std::vector<LedPartition>& led, Source& source, Turn& turn) {
    turn.table_id = log_.snapshot().metadata.id;
    turn.began = io.wall();
    std::map<int32_t, Checked> all;
    std::vector<Missed> missed;
    Status pause;
    for (const LedPartition& partition : led) {
        Checked next{partition.leader_epoch, stored(log_.snapshot(), partition.partition),
                     std::nullopt, io.now()};
        next.unheld_below = next.stored ? partition.stable : 0;
        // A deposed leader can commit at any time, so every new position is compared with the log.
        const Checked* known = checked(partition);
        if (known != nullptr && known->stored == next.stored) next = *known;
        if (!next.stored) {
            next.from = partition.log_start;
        } else if (!next.from && next.stored->epoch <= partition.leader_epoch) {
            int64_t end = next.stored->offset;
            if (next.stored->epoch >= 0 && next.stored->epoch < partition.leader_epoch) {
                MILLRACE_TRY_ASSIGN(end, source.end_of_epoch(partition, next.stored->epoch));
            }
            if (end >= 0) next.from = std::min(end, next.stored->offset);
        }
        next.log_start = partition.log_start;
        if (const std::optional<Missed> one = find_missed(partition, next)) missed.push_back(*one);
        if (settings_.is_keyed && pause.ok()) pause = plan_keyed(partition, next);
        all[partition.partition] = next;
        if (!next.from) continue;
        const int64_t from = std::max(*next.from, partition.log_start);
        if (from >= partition.stable && !next.clears) continue;
        turn.ranges.push_back(
            {partition.partition, partition.leader_epoch, from, partition.stable, next.clears});
    }
    MILLRACE_TRY(commit_missed(io, missed));
    MILLRACE_TRY(pause);
    checked_ = std::move(all);
    return {};
}

Status Table::prepare_columns(Io& io, const std::vector<columns::Field>& wanted, Turn& turn) {
    if (!wanted.empty()) MILLRACE_TRY(log_.add_columns(io, wanted).status());
    for (int commits = 0; !log_.ids_committed() && commits < kColumnIdCommitsMax; ++commits) {
        MILLRACE_TRY(log_.add_columns(io, {}).status());
    }
    turn.table_replaced = log_.snapshot().metadata.id != turn.table_id;
    if (turn.table_replaced) return {};
    if (!log_.ids_committed()) return {Errc::Busy, "another writer keeps adding columns"};
    const Status kept = columns::check_columns(
        turn.schema.fields.empty() ? settings_.first_columns : turn.schema, log_.schema());
    if (!kept.ok()) {
        return failure(kept.errc(), fmt::format("the table {}: {}", log_.folder(), kept.message()),
                       "undo that change, or set table.name to build a new table");
    }
    turn.schema = log_.schema();
    return {};
}

/// With the last file of a turn it looks at the log, which saves the commit a round trip.
Result<AddFile> Table::upload(Io& io, const DeltaLog& to, SpooledFile file, Turn* last_of) {
    const std::string path = new_file_name(io.rng());
    std::vector<env::ObjectRequest> requests;
    if (last_of != nullptr) requests = log_.glance();
    requests.push_back(env::ObjectRequest::put_file(to.key(path), file.bytes));
    const Instant began = io.now();
    std::vector<env::ObjectResponse> responses = io.store_all(requests);
    env::ObjectResponse response = std::move(responses.back());
    responses.pop_back();
    if (last_of != nullptr && log_.shows_no_change(responses)) last_of->caught_up_at = began;
    for (int attempt = 1; !response.ok(); ++attempt) {
        if (response.outcome != env::ObjectOutcome::Unclear || attempt == kUploadAttemptsMax) {
            return failure(response);
        }
        response = io.store(requests.back());
    }
    return AddFile{path, static_cast<int64_t>(file.bytes.size), io.wall(), true,
                   std::move(file.stats)};
}

Status Table::write_files(Io& io, Source& source, Turn& turn) {
    source.recall(stored_evidence(log_.snapshot()));
    MILLRACE_TRY(source.begin(turn.ranges));
    Piece piece;
    for (int pieces = 0; !piece.last; ++pieces) {
        if (pieces == kTurnPiecesMax) {
            return {Errc::LimitExceeded, fmt::format("a turn has more than {} files", pieces)};
        }
        MILLRACE_TRY(prepare_columns(io, piece.wanted, turn));
        if (turn.table_replaced) return {};
        MILLRACE_TRY_ASSIGN(piece, source.read(turn.schema));
        for (SpooledFile& grouped : piece.grouped_rows) {
            MILLRACE_TRY_ASSIGN(turn.files.emplace_back(),
                                upload(io, log_, std::move(grouped), nullptr));
            tag_as_widened(turn.files.back(), turn.schema.last_id);
        }
        piece.grouped_rows.clear();
        if (!piece.rows) continue;
        MILLRACE_TRY_ASSIGN(AddFile file,
                            upload(io, log_, std::move(*piece.rows), piece.last ? &turn : nullptr));
        tag_as_widened(turn.files.emplace_back(std::move(file)), turn.schema.last_id);
    }
    if (piece.dead_letters) {
        MILLRACE_TRY_ASSIGN(turn.dead_letters,
                            upload(io, errors_, std::move(*piece.dead_letters), nullptr));
    }
    turn.more = piece.more;
    turn.first_gaps = std::move(piece.first_gaps);
    turn.evidence = std::move(piece.evidence);
    for (AddFile& file : turn.files)
        tag_splits(file, turn.evidence);
    for (const Range& range : turn.ranges) {
        const auto found = piece.reached.find(range.partition);
        const bool begins = range.clears || !checked_[range.partition].stored;
        if (settings_.is_keyed && begins && range.from > 0)
            turn.evidence.note(columns::Sign::BeganLate, {}, turn.began.value);
        if (range.clears) {
            // The `clear` row counts only together with the position that it resets.
            turn.reached[range.partition] =
                found == piece.reached.end() ? Position{range.from} : found->second;
            continue;
        }
        if (found == piece.reached.end() || found->second.offset <= range.from) continue;
        Position& reached = turn.reached[range.partition] = found->second;
        const Checked& known = checked_[range.partition];
        MILLRACE_ASSERT(known.from && *known.from <= range.from, "no range repeats captured rows");
        if (!known.stored) continue;
        if (reached.epoch < 0) reached.epoch = known.stored->epoch;
        const int64_t captured = known.stored->offset;
        if (*known.from < captured) {
            turn.repeated += captured - *known.from;
            turn.notes.push_back(fmt::format(
                "partition {} lost offsets {} to {} after they were captured; the table keeps "
                "those rows, and the offsets repeat",
                range.partition, *known.from, captured - 1));
        }
        if (range.from > *known.from) {
            turn.skipped += range.from - *known.from;
            turn.notes.push_back(fmt::format(
                "offsets {} to {} of partition {} were deleted before they were captured",
                *known.from, range.from - 1, range.partition));
        }
    }
    return {};
}

bool Table::still_follows(const Snapshot& snapshot, const Turn& turn) const {
    if (snapshot.metadata.id != turn.table_id) return false;
    for (const auto& [partition, position] : turn.reached) {
        if (stored(snapshot, partition) != checked_.at(partition).stored) return false;
    }
    return columns::check_columns(turn.schema, log_.schema()).ok();
}

Status Table::commit_turn(Io& io, Turn& turn) {
    bool others_pending = false;
    const auto proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        if (!still_follows(snapshot, turn)) return std::nullopt;
        const std::string mark = dead_letters_mark(snapshot);
        others_pending = turn.dead_letters && !mark.empty() && mark != settled_;
        if (others_pending) return std::nullopt;
        const WallMs now = io.wall();
        Actions actions;
        actions.info = CommitInfo{now, {}, kAppendOperation, turn.notes, turn.dead_letters};
        actions.adds = turn.files;
        for (const auto& [partition, position] : turn.reached) {
            actions.txns.push_back({offset_txn(partition), position.offset, now});
            actions.txns.push_back({offset_txn(partition) + ":epoch", position.epoch, now});
        }
        if (lacks_marker(snapshot)) actions.txns.push_back({settings_.owner.marker_txn, 0, now});
        if (turn.dead_letters) actions.txns.push_back({kDeadLettersTxn, snapshot.version + 1, now});
        store_evidence(turn.evidence, snapshot, now, actions);
        return actions;
    };
    Outcome outcome = Outcome::GivenUp;
    for (int attempt = 0; attempt < kCommitAttemptsMax; ++attempt) {
        others_pending = false;
        const bool has_caught_up =
            attempt == 0 && turn.caught_up_at && io.now() - *turn.caught_up_at < kLookLasts;
        MILLRACE_TRY_ASSIGN(outcome, log_.commit(io, proposal, turn.began, has_caught_up));
        if (!others_pending) break;
        MILLRACE_TRY(forward_dead_letters(io));
    }
    if (outcome == Outcome::GivenUp) {
        ++progress_.turns_given_up;
        pace_ = Pace::AtOnce;
        return {};
    }

    for (const auto& [partition, position] : turn.reached) {
        checked_[partition].stored = position;
        checked_[partition].from = position.offset;
        checked_[partition].clears = false;
    }
    if (turn.more) pace_ = Pace::AtOnce;
    has_committed_ = true;
    committed_at_ = io.now();
    ++progress_.commits;
    progress_.last_commit = io.wall();
    progress_.offsets_skipped += turn.skipped;
    progress_.offsets_repeated += turn.repeated;
    for (const AddFile& file : turn.files) {
        progress_.rows_written += record_count(file).value_or(0);
        progress_.bytes_written += file.size;
    }
    for (std::string& text : turn.notes)
        note(std::move(text));
    return forward_dead_letters(io);
}

Status Table::settle_dead_letters(Io& io) {
    const std::optional<Instant> committed = std::exchange(committed_at_, std::nullopt);
    if (!committed || io.now() - *committed >= kLookLasts) MILLRACE_TRY(log_.catch_up(io));
    return forward_dead_letters(io);
}

Result<std::optional<AddFile>> Table::dead_letters_of(Io& io, int64_t version) const {
    const std::optional<AddFile> gone;
    const auto entry = io.store(env::ObjectRequest::get(log_.entry_key(version)));
    if (entry.outcome == env::ObjectOutcome::NotFound) return gone;
    if (!entry.ok()) return failure(entry);
    const auto actions = parse_actions(entry.bytes);
    if (!actions || !actions->info || !actions->info->dead_letters) return gone;
    const auto file =
        io.store(env::ObjectRequest::head(errors_.key(actions->info->dead_letters->path)));
    if (file.outcome == env::ObjectOutcome::NotFound) return gone;
    if (!file.ok()) return failure(file);
    return actions->info->dead_letters;
}

Status Table::forward_dead_letters(Io& io) {
    const std::string mark = dead_letters_mark(log_.snapshot());
    if (mark.empty() || mark == settled_) return {};
    const int64_t version = *log_.snapshot().txn(kDeadLettersTxn);
    // Versions begin again in a main table that was deleted and made anew, so its id counts too.
    const std::string id = fmt::format("{}:{}", kDeadLettersTxn, log_.snapshot().metadata.id);
    const auto forwarded = [&](const Snapshot& snapshot) {
        return snapshot.txn(id).value_or(-1) >= version;
    };
    MILLRACE_TRY(errors_.create(io, settings_.dead_letter_columns));
    if (!forwarded(errors_.snapshot())) {
        const WallMs found = io.wall();
        MILLRACE_TRY_ASSIGN(const std::optional<AddFile> file, dead_letters_of(io, version));
        const auto proposal = [&](const Snapshot& snapshot) -> std::optional<Actions> {
            if (forwarded(snapshot)) return std::nullopt;
            Actions actions;
            actions.info.emplace().operation = kAppendOperation;
            if (file) actions.adds.push_back(*file);
            actions.txns = {{kDeadLettersTxn, version, io.wall()}, {id, version, io.wall()}};
            return actions;
        };
        MILLRACE_TRY_ASSIGN(const Outcome outcome, errors_.commit(io, proposal, found));
        if (!forwarded(errors_.snapshot())) {
            return {Errc::Busy, fmt::format("{} was deleted during a commit", errors_.folder())};
        }
        if (!file && outcome == Outcome::Committed) {
            note(
                fmt::format("the rejected records of version {} are not in {}: another program "
                            "deleted their file or their log entry",
                            version, errors_.folder()));
        }
    }
    settled_ = mark;
    return {};
}

}  // namespace millrace::table
