// src/storage/txn_index_check.cc: derives transaction indexes, in the background if they are large.
#include "storage/txn_index_check.h"

#include <algorithm>
#include <tuple>

#include "millrace/base/crc32c.h"
#include "millrace/base/log.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"
#include "storage/producer_snapshot.h"
#include "storage/segment_digests.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kTxnCheckLog{"storage"};
/// A shard reads no more of a segment itself.
constexpr uint64_t kScanOnShardBytesMax = 1U << 20;
/// One task in the background, so that syncs and loads get their turns.
constexpr uint64_t kScanStepBytes = 16U << 20;

Status check_pending(const Log::State& log) {
    return {Errc::Busy, log.home.directory + ": its transaction indexes are being checked"};
}

uint32_t changes_of(const Log::State& log) { return log.sync.generation() + log.segments.swaps(); }

TxnIndexCheck& check_of(Log::State& log) {
    if (!log.txn_check) log.txn_check = std::make_unique<TxnIndexCheck>();
    TxnIndexCheck& check = *log.txn_check;
    if (std::exchange(check.changes, changes_of(log)) != changes_of(log)) {
        check.scan.reset();
        check.snapshot_at = kNoOffset;
    }
    return check;
}

/// Whether no transaction from before `upper` is open at the base of this segment.
Result<bool> is_stable_before(Log::State& log, size_t index, Offset upper) {
    const Offset base = log.segments[index]->base();
    if (base < upper) return false;
    TxnIndexCheck& check = check_of(log);
    if (check.snapshot_at != base) {
        MILLRACE_TRY_ASSIGN(const auto open, open_at(log, base));
        check.snapshot_at = base;
        check.stable_at_snapshot = open ? base : kNoOffset;
        for (const auto& [id, first] : open.value_or(OpenTransactions()))
            check.stable_at_snapshot = std::min(check.stable_at_snapshot, first);
    }
    return check.stable_at_snapshot >= upper;
}

/// Puts the scan at the last place before the segment where the open transactions are known.
Status aim_scan(Log::State& log, TxnIndexCheck& check, size_t index) {
    for (size_t i = index;; --i) {
        const Offset base = log.segments[i]->base();
        if (check.scan && check.scan->base() == base) return {};
        MILLRACE_TRY_ASSIGN(auto open, open_at(log, base));
        if (!open && i > 0) continue;
        check.scan =
            std::make_shared<AbortScan>(base, std::move(open).value_or(OpenTransactions()));
        return {};
    }
}

/// Apache Kafka's last stable offsets depend on when a replica has fetched the markers.
bool names_same_transactions(TxnIndex& index, const AbortScan& scan) {
    if (index.count() != scan.entries().size() || index.is_unreadable) return false;
    const auto stored = index.entries();
    const auto transaction = [](const AbortedEntry& entry) {
        return std::tuple(entry.producer_id, entry.first_offset, entry.last_offset);
    };
    return stored.ok() && std::ranges::equal(*stored, scan.entries(), {}, transaction, transaction);
}

Status install_index(Log::State& log, Segment& segment, const AbortScan& scan) {
    TxnIndex& index = segment.txns();
    const std::string bytes = TxnIndex::encode(scan.entries());
    const uint32_t crc = crc32c(ByteView(bytes));
    if (index.count() == scan.entries().size() && !index.is_unreadable) {
        index.vouch(crc);
        Status read = index.entries().status();
        if (!read.ok()) index.distrust();
        if (read.errc() != Errc::Corrupt) return read;
    }
    // The cleaner keeps the entries of transactions whose batches it has removed.
    if (log.dense_from(log.segment_index(segment.base())) > segment.base() ||
        names_same_transactions(index, scan)) {
        log_info(kTxnCheckLog, "{}: building it again from the batches", index.handle().path());
    } else {
        log_error(kTxnCheckLog, "{} differs from the batches; building it again",
                  index.handle().path());
    }
    log.sync.on_name_changed();
    index.is_unreadable = false;
    if (bytes.empty()) return segment.remove_txn_index();
    Status written = replace_file(*log.home.files, log.home.directory,
                                  segment_file_name(segment.base(), SegmentFile::TxnIndex),
                                  ByteView(bytes), Durability::Synced);
    if (written.errc() == Errc::NoSpace) return check_pending(log);
    MILLRACE_TRY(written);
    index.handle().close();
    index.load(bytes.size());
    index.vouch(crc);
    return {};
}

Status check_wanted(Log::State& log);

void on_scanned(Log::State& log, const std::shared_ptr<AbortScan>& scan, const Status& status) {
    TxnIndexCheck& check = check_of(log);
    check.is_running = false;
    const size_t index = log.segment_index(scan->base());
    // Otherwise a truncation, the cleaner or retention has changed its file.
    const bool counts = check.scan == scan && log.segments[index]->base() == scan->base();
    Status next = counts ? status : Status{};
    if (next.errc() == Errc::Corrupt || next.errc() == Errc::NotFound) {
        log.suspect(index, next.message());
        next = {};
    } else if (next.errc() == Errc::LimitExceeded) {
        next = {};  // the process has no descriptor left, and the next reader asks again
    } else if (next.ok()) {
        next = check_wanted(log);
    }
    if (!next.ok() && next.errc() != Errc::Busy) log.keeper->on_failure(log.fail(std::move(next)));
    log.note_tier_change();  // an upload may wait for it
}

void scan_in_background(Log::State& log, TxnIndexCheck& check, size_t index) {
    check.is_running = true;
    const AbortScan::Part part{log.written_bytes(index), log.end_of_segment(index),
                               log.dense_from(index), kScanStepBytes};
    auto status = std::make_shared<Status>();
    log.background->run(
        [files = log.home.files, path = log.segments[index]->log_path(), scan = check.scan, part,
         status] {
            const auto file = files->open(path, env::OpenMode::ReadOnly);
            *status = file.ok() ? scan->run(**file, part) : file.status();
        },
        [token = log.share_token(), scan = check.scan, status] {
            if (*token != nullptr && !(*token)->failed) on_scanned(**token, scan, *status);
        });
}

/// Takes the scan through the segment that it is in.
Status scan_segment(Log::State& log, TxnIndexCheck& check, bool at_once) {
    AbortScan& scan = *check.scan;
    const size_t index = log.segment_index(scan.base());
    Segment& segment = *log.segments[index];
    const OffsetRange offsets{segment.base(), log.end_of_segment(index)};
    const LogDamage& damage = log.known_damage();
    if (damage.suspects.contains(offsets.begin) || damage.missing.overlaps(offsets))
        return check_pending(log);
    const uint64_t written = log.written_bytes(index);
    const uint64_t left = written - std::min(written, scan.position());
    // What was appended during the last step is read here, or the scan might never end.
    const bool may_read = left <= kScanOnShardBytesMax && (at_once || scan.position() > 0);
    if (log.background != nullptr && left > 0 && !may_read) {
        scan_in_background(log, check, index);
        return check_pending(log);
    }
    if (scan.position() < segment.size_bytes()) {
        MILLRACE_TRY_ASSIGN(LookUpFile file, segment.look_up_file());
        Status scanned = scan.run(file, {segment.size_bytes(), offsets.end, log.dense_from(index)});
        if (scanned.errc() == Errc::Corrupt) {
            log.suspect(index, scanned.message());
            return check_pending(log);
        }
        MILLRACE_TRY(scanned);
    }
    log.met_transactions = log.met_transactions || scan.met_transactions();
    if (!segment.txns().is_checked()) MILLRACE_TRY(install_index(log, segment, scan));
    if (index + 1 < log.segments.size()) {
        scan.begin_segment(offsets.end);
    } else {
        check.scan.reset();
    }
    return {};
}

Status check_segment(Log::State& log, TxnIndexCheck& check, size_t index, bool at_once) {
    const TxnIndex& txns = log.segments[index]->txns();
    if (!txns.is_checked()) MILLRACE_TRY(aim_scan(log, check, index));
    while (!txns.is_checked())
        MILLRACE_TRY(scan_segment(log, check, at_once));
    return {};
}

Status end_checks(Log::State& log) {
    const auto is_checked = [](const auto& segment) { return segment->txns().is_checked(); };
    if (std::ranges::all_of(log.segments, is_checked)) log.txn_check.reset();
    return store_digests(log);
}

/// After a step in the background. Whoever needs a segment that cannot be checked now asks again.
Status check_wanted(Log::State& log) {
    TxnIndexCheck& check = check_of(log);
    for (std::set<Offset>* bases : {&check.awaited, &check.wanted}) {
        for (; !bases->empty(); bases->erase(bases->begin())) {
            Status checked = check_segment(log, check, log.segment_index(*bases->begin()), false);
            if (check.is_running) return store_digests(log);
            if (checked.errc() != Errc::Busy) MILLRACE_TRY(checked);
        }
    }
    return end_checks(log);
}

/// Calls `use` with the checked index. A file that has changed since its check is derived again.
template <class Use>
auto with_checked_index(Log::State& log, size_t index, const Use& use)
    -> decltype(use(log.segments[index]->txns())) {
    MILLRACE_TRY(check_txn_indexes(log, index, index, true));
    auto used = use(log.segments[index]->txns());
    if (!log.heals || used.status().errc() != Errc::Corrupt) return used;
    log.blame(used.status());
    MILLRACE_TRY(check_txn_indexes(log, index, index, true));
    return use(log.segments[index]->txns());
}

}  // namespace

AbortScan::AbortScan(Offset base, std::map<ProducerId, Offset> open)
    : base_(base), next_offset_(base), open_(std::move(open)) {
    for (const auto& [id, first] : open_)
        first_offsets_.insert(first);
}

void AbortScan::begin_segment(Offset base) {
    base_ = next_offset_ = base;
    position_ = 0;
    entries_.clear();
}

Status AbortScan::run(FileSource& file, const Part& part) {
    CheckedBatches::Options options;
    options.from = position_;
    options.size = part.size;
    options.offsets = {next_offset_, part.end};
    options.chunk_bytes = std::clamp<size_t>(part.size - position_, BatchScanner::kLookupChunkBytes,
                                             options.chunk_bytes);
    CheckedBatches walk(file, options);
    while (position_ - options.from < part.bytes_max) {
        MILLRACE_TRY_ASSIGN(const bool more, walk.next());
        if (!more)
            return walk.problem() == nullptr ? Status{} : Status(Errc::Corrupt, walk.problem());
        const record::BatchView header = walk.batch().header();
        if (leaves_hole(header, next_offset_, part.dense_from))
            return {Errc::Corrupt, kHoleProblem};
        MILLRACE_TRY_ASSIGN(const auto marker, end_marker_of(walk.batch()));
        take(header, marker);
        position_ = walk.position();
        next_offset_ = walk.next_offset();
    }
    return {};
}

void AbortScan::take(const record::BatchView& header, std::optional<record::EndTxnMarker> marker) {
    if (!header.has_producer_id() || !header.is_transactional()) return;
    met_transactions_ = true;
    if (!header.is_control()) {
        if (open_.try_emplace(header.producer_id(), header.base_offset()).second)
            first_offsets_.insert(header.base_offset());
        return;
    }
    const auto ended = open_.find(header.producer_id());
    if (!marker || ended == open_.end()) return;
    first_offsets_.erase(ended->second);
    const Offset stable = first_offsets_.empty() ? header.next_offset() : *first_offsets_.begin();
    if (!marker->commit)
        entries_.push_back({ended->first, ended->second, header.last_offset(), stable});
    open_.erase(ended);
}

Result<std::optional<OpenTransactions>> open_at(const Log::State& log, Offset base) {
    std::optional<OpenTransactions> open;
    if (std::ranges::find(log.snapshots, base) == log.snapshots.end()) return open;
    MILLRACE_TRY_ASSIGN(const auto text, log.read_snapshot(base));
    const auto producers = decode_producer_snapshot(text ? ByteView(*text) : ByteView());
    if (!producers.ok()) return open;
    open.emplace();
    for (const auto& [id, entry] : *producers) {
        if (entry.has_transaction()) open->emplace(id, entry.current_txn_first_offset);
    }
    return open;
}

Status check_txn_indexes(Log::State& log, size_t first, size_t last, bool at_once) {
    while (first <= last && log.segments[first]->txns().is_checked())
        ++first;
    if (!log.heals || first > last) return {};
    TxnIndexCheck& check = check_of(log);
    for (size_t i = first; i <= last; ++i)
        (at_once ? check.awaited : check.wanted).insert(log.segments[i]->base());
    if (check.is_running) return check_pending(log);
    for (size_t i = first; i <= last; ++i)
        MILLRACE_TRY(check_segment(log, check, i, at_once));
    return end_checks(log);
}

Result<std::vector<AbortedEntry>> checked_aborts(Log::State& log, size_t index) {
    return with_checked_index(log, index, [](TxnIndex& checked) { return checked.entries(); });
}

Status collect_checked_aborts(Log::State& log, size_t first, Offset from, Offset upper,
                              std::vector<AbortedTransaction>& out) {
    for (size_t i = first; i < log.segments.size(); ++i) {
        const TxnIndex& index = log.segments[i]->txns();
        if (log.heals && !index.is_checked()) {
            MILLRACE_TRY_ASSIGN(const bool is_stable, is_stable_before(log, i, upper));
            if (is_stable) break;
        } else if (index.count() == 0) {
            continue;
        }
        const auto collect = [&](TxnIndex& checked) { return checked.collect(from, upper, out); };
        MILLRACE_TRY_ASSIGN(const bool done, with_checked_index(log, i, collect));
        if (done) break;
    }
    return {};
}

}  // namespace millrace::storage
