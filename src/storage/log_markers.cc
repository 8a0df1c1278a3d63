// src/storage/log_markers.cc: the table of marker files, and when each is written.
#include "storage/log_markers.h"

#include <algorithm>
#include <array>
#include <type_traits>

#include "millrace/base/crc32c.h"
#include "millrace/base/log.h"
#include "storage/checkpoint_file.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kMarkerLog{"storage"};

struct MarkerRow {
    std::string_view name;
    Durability durability;
    std::string_view if_unreadable;  // empty: the file has no contents
};

/// In the order of Marker. Kafka removes the files that end in `.deleted` as it loads a log, so
/// these exist only while Kafka has not had the directory.
constexpr std::array<MarkerRow, 13> kMarkers{{
    {"recovery-point-lowered", Durability::Synced, "the log is checked from its start"},
    {"gaps-below.deleted", Durability::Synced,
     "only the digests tell lost records from gaps of compaction"},
    {"remote-epochs.deleted", Durability::Synced,
     "only leader-epoch-checkpoint has the epochs of the remote segments"},
    {"epochs-unsure-to", Durability::Buffered, "any leader epoch may have begun in a gap"},
    {"damaged-offsets", Durability::Synced, "the log is copied again from another replica"},
    {"segment-digests.deleted", Durability::Buffered,
     "transaction indexes are derived from the batches, and the log is cleaned from its start"},
    {"remote-producers.deleted", Durability::Buffered,
     "only the first segment's snapshot has the producers of the remote segments"},
    {"unconfirmed-offsets.deleted", Durability::Synced, "all offsets are reported as unconfirmed"},
    {"uncompared-v1.deleted", Durability::Buffered, ""},
    {"synced-acks-v1.deleted", Durability::Buffered, ""},
    {"tier-mark-v1.", Durability::Buffered, ""},
    {"log-start-v1.", Durability::Buffered, ""},
    {"lost-producers-v1.", Durability::Buffered, ""},
}};
constexpr std::string_view kNextGapsBelowFile = "gaps-below.next.deleted";
/// The second witness of Marker::Unconfirmed. It is empty, and exists while the log has a report.
constexpr std::string_view kReportedFile = "reported-v1.deleted";

const MarkerRow& row_of(Marker marker) { return kMarkers[static_cast<size_t>(marker)]; }

std::string marker_path(const FileHome& home, Marker marker) {
    return join_path(home.directory, row_of(marker).name);
}

template <class Value>
struct Stored {
    std::optional<Value> value{};
    bool exists = false;
    bool is_empty = false;
    uint32_t crc = 0;
};

template <class Value>
std::optional<Value> value_of(std::string_view text) {
    auto value = Value::from_text(text);
    if constexpr (std::is_same_v<decltype(value), Result<Value>>) {
        return value.ok() ? std::optional(*std::move(value)) : std::nullopt;
    } else {
        return value;
    }
}

template <class Value>
Result<Stored<Value>> read_marker(const FileHome& home, Marker marker) {
    const std::string path = marker_path(home, marker);
    MILLRACE_TRY_ASSIGN(const auto text, read_replaceable_file(*home.files, path));
    if (!text) return Stored<Value>{};
    Stored<Value> stored{value_of<Value>(*text), true, text->empty(), crc32c(ByteView(*text))};
    if (!stored.value && !stored.is_empty)
        log_error(kMarkerLog, "{} is unreadable; {}", path, row_of(marker).if_unreadable);
    return stored;
}

template <class Value>
Status write_marker(const FileHome& home, Marker marker, const Value& value) {
    const MarkerRow& row = row_of(marker);
    return replace_file(*home.files, home.directory, row.name, ByteView(value.to_text()),
                        row.durability);
}

Status create_empty_marker(const FileHome& home, Marker marker) {
    return home.files->open(marker_path(home, marker), env::OpenMode::CreateOrOpen).status();
}

Status remove_marker(const FileHome& home, Marker marker) {
    Status removed = home.files->remove(marker_path(home, marker));
    return removed.errc() == Errc::NotFound ? Status{} : removed;
}

/// If the disk has no space for the mark, the next start creates it.
Status mark_reported(const FileHome& home, bool is_reported) {
    const std::string path = join_path(home.directory, kReportedFile);
    Status status = is_reported ? home.files->open(path, env::OpenMode::CreateOrOpen).status()
                                : home.files->remove(path);
    return status.errc() == (is_reported ? Errc::NoSpace : Errc::NotFound) ? Status{} : status;
}

/// For an addition that the disk has no space for. The old file would pass for the whole report.
/// With the mark alone, the next start reports all offsets.
Status remove_partial_report(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(const auto mark,
                        home.files->stat(join_path(home.directory, kReportedFile)));
    if (!mark) return {};
    Status status = home.files->remove(marker_path(home, Marker::Unconfirmed));
    if (status.errc() == Errc::NotFound) return {};
    return status.ok() ? home.files->sync_directory(home.directory) : status;
}

/// A rename needs no sync, and reaches the disk in the order of the changes that it describes.
template <class Mark>
Status move_mark(const FileHome& home, std::optional<Mark>& mark, const std::optional<Mark>& next) {
    if (next == mark) return {};
    const auto path = [&](const Mark& one) { return join_path(home.directory, one.file_name()); };
    Status status;
    if (mark && next) {
        status = home.files->rename(path(*mark), path(*next));
    } else if (next) {
        status = home.files->open(path(*next), env::OpenMode::CreateOrOpen).status();
    } else {
        status = home.files->remove(path(*mark));
    }
    mark = status.ok() ? next : std::nullopt;
    // The next change tries again. A load ignores a mark that does not fit the log.
    return status.errc() == Errc::NotFound || status.errc() == Errc::NoSpace ? Status{} : status;
}

template <class Mark>
Status note_mark(const FileHome& home, std::optional<Mark>& found, std::string_view file_name) {
    const std::optional<Mark> mark = Mark::parse(file_name);
    if (!mark || mark == found) return {};
    // A copy of an older directory over this one leaves two, and an older mark has a lower offset.
    const std::optional<Mark> older =
        found && found->log_start > mark->log_start ? mark : std::exchange(found, mark);
    return older ? home.files->remove(join_path(home.directory, older->file_name())) : Status{};
}

std::string lost_producers_path(const FileHome& home, Offset from) {
    return join_path(home.directory, LostProducersMark{from}.file_name());
}

Status remove_lost_producers(const FileHome& home, Offset from) {
    if (from == kOffsetMax) return {};
    Status removed = home.files->remove(lost_producers_path(home, from));
    return removed.errc() == Errc::NotFound ? Status{} : removed;
}

}  // namespace

std::string_view marker_name(Marker marker) { return row_of(marker).name; }

Status FoundMarkers::note(const FileHome& home, std::string_view file_name) {
    bool is_left_over = file_name == kNextGapsBelowFile;
    for (size_t i = 0; i < kMarkers.size(); ++i) {
        if (!file_name.starts_with(kMarkers[i].name)) continue;
        const std::string_view rest = file_name.substr(kMarkers[i].name.size());
        if (rest.empty()) present_ |= 1U << i;
        is_left_over = is_left_over || rest == kTemporarySuffix;
    }
    if (file_name == kReportedFile) present_ |= 1U << static_cast<uint32_t>(Marker::Unconfirmed);
    if (is_left_over) return home.files->remove(join_path(home.directory, file_name));
    if (const auto lost = LostProducersMark::parse(file_name);
        lost && lost->from != producers_lost_from_) {
        // A crash may leave two, and the lower one includes the other.
        MILLRACE_TRY(remove_lost_producers(home, std::max(lost->from, producers_lost_from_)));
        producers_lost_from_ = std::min(lost->from, producers_lost_from_);
    }
    MILLRACE_TRY(note_mark(home, start_, file_name));
    return note_mark(home, tier_, file_name);
}

// --- the lowered recovery point

Result<std::optional<Offset>> LogMarkers::read_lowered_point(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(const auto stored, read_marker<LoweredPoint>(home, Marker::LoweredPoint));
    if (!stored.exists) return std::optional<Offset>();
    return std::optional(stored.value.value_or(LoweredPoint()).offset);
}

Status LogMarkers::lower_point(const FileHome& home, SyncState& sync, Offset offset,
                               Offset former) {
    if (offset >= former) return {};
    MILLRACE_TRY(write_marker(home, Marker::LoweredPoint, LoweredPoint{offset}));
    sync.on_point_lowered(former);
    return {};
}

Status LogMarkers::forget_lowered_point(const FileHome& home, SyncState& sync) {
    if (!sync.is_point_lowered()) return {};
    sync.on_lowering_forgotten();
    return remove_marker(home, Marker::LoweredPoint);
}

// --- gaps

Result<std::optional<GapsBelow>> LogMarkers::load_gaps(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<GapsBelow>(home, Marker::GapsBelow));
    if (stored.value) gaps_below_ = stored.value->offset;
    if (stored.exists && !stored.value) MILLRACE_TRY(remove_marker(home, Marker::GapsBelow));
    return std::move(stored.value);
}

Result<std::optional<GapsBelow>> LogMarkers::read_gaps(env::FileSystem& files,
                                                       const std::string& folder) {
    const FileHome home{&files, nullptr, folder};
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<GapsBelow>(home, Marker::GapsBelow));
    return std::move(stored.value);
}

Status LogMarkers::list_cleaned(const FileHome& home, std::vector<CleanedSegment> sealed) {
    if (gaps_below_.value_or(Offset(0)) == Offset(0)) return {};
    return write_marker(home, Marker::GapsBelow, GapsBelow{*gaps_below_, std::move(sealed)});
}

Status LogMarkers::begin_gaps(const FileHome& home) {
    if (gaps_below_ || gaps_unknown_below_ > Offset(0)) return {};
    // Empty, so there is nothing to sync; and no crash keeps the next segment's name without it.
    MILLRACE_TRY(create_empty_marker(home, Marker::GapsBelow));
    gaps_below_ = Offset(0);
    return {};
}

Status LogMarkers::give_up_gaps(const FileHome& home, Offset below) {
    gaps_unknown_below_ = below;
    cleaned_unlisted_ = cleaned_unlisted_ || gaps_below_ > Offset(0);
    if (!std::exchange(gaps_below_, std::nullopt)) return {};
    return remove_marker(home, Marker::GapsBelow);
}

Status LogMarkers::lower_gaps(const FileHome& home, Offset end) {
    if (!gaps_below_ || end >= *gaps_below_) return {};
    gaps_below_ = end;
    // Without the sizes of the cleaned segments, a load could not tell that one has lost its end.
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<GapsBelow>(home, Marker::GapsBelow));
    GapsBelow gaps = std::move(stored.value).value_or(GapsBelow());
    gaps.offset = end;
    return write_marker(home, Marker::GapsBelow, gaps);
}

std::optional<Offset> LogMarkers::gaps_below_for(Offset end, Offset recovery_point) const {
    if (gaps_below_ && end <= *gaps_below_) return gaps_below_;
    if (!gaps_below_ && recovery_point < gaps_unknown_below_) return std::nullopt;
    MILLRACE_ASSERT(end <= recovery_point, "only what is synced is cleaned");
    return recovery_point;
}

Status LogMarkers::prepare_gaps(const FileHome& home, const GapsBelow& next) {
    MILLRACE_TRY_ASSIGN(const auto file,
                        home.files->open(join_path(home.directory, kNextGapsBelowFile),
                                         env::OpenMode::CreateOrOpen));
    MILLRACE_TRY(file->truncate(0));
    MILLRACE_TRY(file->write_at(0, ByteView(next.to_text())));
    return file->sync();
}

Status LogMarkers::take_prepared_gaps(const FileHome& home, Offset below) {
    // Not synced: a directory's renames reach the disk in their order, and the swap's come later.
    gaps_below_ = below;
    return home.files->rename(join_path(home.directory, kNextGapsBelowFile),
                              marker_path(home, Marker::GapsBelow));
}

// --- leader epochs

Result<std::optional<LeaderEpochs>> LogMarkers::read_remote_epochs(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<LeaderEpochs>(home, Marker::RemoteEpochs));
    return std::move(stored.value);
}

Status LogMarkers::keep_epochs_below(const FileHome& home, Offset end) {
    // Not synced: a directory's renames reach the disk in their order, and the deletion's follow.
    MILLRACE_TRY(home.files->rename(join_path(home.directory, kLeaderEpochFile),
                                    marker_path(home, Marker::RemoteEpochs)));
    epochs_kept_below_ = end;
    return {};
}

Status LogMarkers::write_remote_epochs(const FileHome& home, const LeaderEpochs& epochs,
                                       Offset end) {
    MILLRACE_TRY(write_marker(home, Marker::RemoteEpochs, epochs));
    epochs_kept_below_ = end;
    return {};
}

Status LogMarkers::remove_remote_epochs(const FileHome& home) {
    return remove_marker(home, Marker::RemoteEpochs);
}

Status LogMarkers::load_unsure_epochs(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(const auto stored, read_marker<UnsureEpochs>(home, Marker::UnsureEpochs));
    epochs_unsure_to_ = stored.value ? stored.value->to : kOffsetMax;
    copied_with_gaps_ = true;
    return {};
}

Status LogMarkers::doubt_epochs_to(const FileHome& home, Offset offset) {
    epochs_unsure_to_ = offset;
    copied_with_gaps_ = true;
    return write_marker(home, Marker::UnsureEpochs, UnsureEpochs{offset});
}

Status LogMarkers::allow_gaps(const FileHome& home) {
    if (std::exchange(copied_with_gaps_, true)) return {};
    const std::string text = UnsureEpochs{epochs_unsure_to_}.to_text();
    return replace_file(*home.files, home.directory, marker_name(Marker::UnsureEpochs),
                        ByteView(text), Durability::Synced);
}

// --- damage

Result<bool> LogMarkers::load_damage(const FileHome& home, bool was_damaged) {
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<LogDamage>(home, Marker::Damage));
    const bool is_whole = stored.value ? stored.value->needs_repair() || !was_damaged
                                       : !stored.exists && !was_damaged;
    if (!stored.exists) return is_whole;
    if (stored.is_empty) {
        stored.value.emplace().lost_end = true;
    } else if (!stored.value) {
        stored.value.emplace().doubted.add({Offset(0), kOffsetMax});
    }
    damage_ = std::make_unique<LogDamage>(*std::move(stored.value));
    return is_whole;
}

Status LogMarkers::store_damage(const FileHome& home, LogDamage next, bool log_is_new) {
    if (next.lost_end) MILLRACE_TRY(end_synced_acks(home, true));
    const LogDamage none;
    const LogDamage& known = damage_ ? *damage_ : none;
    // An empty file says only that the end is lost. It needs no sync, which matters on a new disk,
    // where every log has one: a crash makes the replica ineligible anyway.
    LogDamage only_lost_end;
    only_lost_end.lost_end = true;
    if (const std::string text = next.to_text(); text == none.to_text()) {
        const Status removed = home.files->remove(marker_path(home, Marker::Damage));
        if (removed.errc() != Errc::NotFound) MILLRACE_TRY(removed);
        if (removed.ok() && known != only_lost_end)
            MILLRACE_TRY(home.files->sync_directory(home.directory));
    } else if (!damage_ && next == only_lost_end && log_is_new) {
        MILLRACE_TRY(create_empty_marker(home, Marker::Damage));
    } else if (text != known.to_text()) {
        MILLRACE_TRY(write_marker(home, Marker::Damage, next));
    }
    damage_ = next == none ? nullptr : std::make_unique<LogDamage>(std::move(next));
    return {};
}

void LogMarkers::assume_mixed(Offset end) {
    if (damage_ && !damage_->doubted.empty()) damage_->mixed_end = end;
}

bool LogMarkers::add_suspect(Offset base) {
    if (!damage_) damage_ = std::make_unique<LogDamage>();
    return damage_->suspects.insert(base).second;
}

Status LogMarkers::note_lost_end(env::FileSystem& files, const std::string& folder) {
    const FileHome home{&files, nullptr, folder};
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<LogDamage>(home, Marker::Damage));
    if (stored.exists && !stored.value) return {};  // the load assumes the worst
    LogDamage damage = std::move(stored.value).value_or(LogDamage());
    damage.lost_end = true;
    return write_marker(home, Marker::Damage, damage);
}

// --- unconfirmed offsets

const UnconfirmedOffsets& LogMarkers::unconfirmed() const {
    static const UnconfirmedOffsets none;
    return unconfirmed_ ? *unconfirmed_ : none;
}

Status LogMarkers::load_unconfirmed(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<UnconfirmedOffsets>(home, Marker::Unconfirmed));
    MILLRACE_TRY_ASSIGN(const auto mark,
                        home.files->stat(join_path(home.directory, kReportedFile)));
    const bool is_readable = stored.value.has_value();
    unconfirmed_ = std::make_unique<UnconfirmedOffsets>(
        std::move(stored.value).value_or(UnconfirmedOffsets()));
    const bool is_lost = mark && !unconfirmed_->is_reported();
    if (is_lost) {
        log_error(kMarkerLog, "{} has lost its report; {}", marker_path(home, Marker::Unconfirmed),
                  row_of(Marker::Unconfirmed).if_unreadable);
    }
    if (is_lost || !is_readable) unconfirmed_->served.add({Offset(0), kOffsetMax});
    return !mark && unconfirmed_->is_reported() ? mark_reported(home, true) : Status{};
}

Status LogMarkers::store_unconfirmed(const FileHome& home, UnconfirmedOffsets next) {
    if (next == unconfirmed() && !unconfirmed_unsaved_) return {};
    const bool is_none = next == UnconfirmedOffsets();
    UnconfirmedOffsets both = unconfirmed();
    both.merge(next);
    const bool grows = both != unconfirmed() || addition_unsaved_;
    // In this order, no crash leaves the mark after the report has ended.
    Status stored = next.is_reported() ? Status{} : mark_reported(home, false);
    if (stored.ok())
        stored = is_none ? remove_marker(home, Marker::Unconfirmed)
                         : write_marker(home, Marker::Unconfirmed, next);
    unconfirmed_ = is_none ? nullptr : std::make_unique<UnconfirmedOffsets>(std::move(next));
    // A log must open on a full disk, because only then retention frees space.
    unconfirmed_unsaved_ = stored.errc() == Errc::NoSpace;
    addition_unsaved_ = unconfirmed_unsaved_ && grows;
    if (!unconfirmed_unsaved_) MILLRACE_TRY(stored);
    if (unconfirmed().is_reported()) MILLRACE_TRY(mark_reported(home, true));
    return addition_unsaved_ ? remove_partial_report(home) : Status{};
}

// --- synced acknowledgements

Status LogMarkers::begin_synced_acks(const FileHome& home, SyncState& sync) {
    if (has_synced_acks_) return {};
    sync.on_name_changed();
    Status created = create_empty_marker(home, Marker::Synced);
    has_synced_acks_ = created.ok();
    return created.errc() == Errc::NoSpace ? Status{} : created;
}

Status LogMarkers::end_synced_acks(const FileHome& home, bool is_durable) {
    if (!std::exchange(has_synced_acks_, false)) return {};
    MILLRACE_TRY(remove_marker(home, Marker::Synced));
    return is_durable ? home.files->sync_directory(home.directory) : Status{};
}

// --- the comparison with other replicas

Status LogMarkers::require_comparison(const FileHome& home) {
    if (std::exchange(awaits_comparison_, true) && !comparison_unsaved_) return {};
    // Not synced: no crash keeps a later name without it, such as that of the digests.
    Status created = create_empty_marker(home, Marker::Uncompared);
    comparison_unsaved_ = created.errc() == Errc::NoSpace;
    return comparison_unsaved_ ? Status{} : created;
}

Status LogMarkers::end_comparison(const FileHome& home) {
    comparison_unsaved_ = false;
    if (!std::exchange(awaits_comparison_, false)) return {};
    return remove_marker(home, Marker::Uncompared);
}

// --- digests and producers

Result<std::optional<SegmentDigests>> LogMarkers::load_digests(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<SegmentDigests>(home, Marker::Digests));
    digests_crc_ = stored.crc | 1U;
    if (stored.value) cleaned_to_ = stored.value->cleaned_to;
    return std::move(stored.value);
}

Status LogMarkers::store_digests(const FileHome& home, SyncState& sync,
                                 const SegmentDigests& digests) {
    // With new digests and without that marker, the next start would see no need to compare.
    if (comparison_unsaved_) MILLRACE_TRY(require_comparison(home));
    if (comparison_unsaved_) return {};
    const std::string text = digests.to_text();
    const uint32_t crc = crc32c(ByteView(text)) | 1U;
    if (crc == digests_crc_) return {};
    sync.on_digests_written();
    // The file that this one replaces may be the only other sign of an outdated segment.
    const MarkerRow& row = row_of(Marker::Digests);
    Status written = replace_file(*home.files, home.directory, row.name, ByteView(text),
                                  digests.outdated.empty() ? row.durability : Durability::Synced);
    if (written.ok()) digests_crc_ = crc;
    // The old file claims less, and a load checks each of its lines.
    return written.errc() == Errc::NoSpace ? Status{} : written;
}

Result<std::optional<RemoteProducers>> LogMarkers::read_remote_producers(const FileHome& home) {
    MILLRACE_TRY_ASSIGN(auto stored, read_marker<RemoteProducers>(home, Marker::RemoteProducers));
    return std::move(stored.value);
}

Status LogMarkers::write_remote_producers(const FileHome& home, const RemoteProducers& copy) {
    Status written = write_marker(home, Marker::RemoteProducers, copy);
    // Deleting uploaded segments is what frees space, and the next start writes the copy.
    return written.errc() == Errc::NoSpace ? Status{} : written;
}

// --- marks

Status LogMarkers::set_start(const FileHome& home, SyncState& sync,
                             const std::optional<StartMark>& next) {
    if (next != start_) sync.on_name_changed();
    return move_mark(home, start_, next);
}

Status LogMarkers::set_tier(const FileHome& home, const std::optional<TierMark>& next) {
    return move_mark(home, tier_, next);
}

Status LogMarkers::set_producers_lost_from(const FileHome& home, SyncState& sync, Offset next) {
    if (next == producers_lost_from_) return {};
    // Not synced: no crash keeps the name of a later snapshot without this one.
    sync.on_name_changed();
    if (next != kOffsetMax) {
        const std::string path = lost_producers_path(home, next);
        Status created = home.files->open(path, env::OpenMode::CreateOrOpen).status();
        // On a full disk a lower mark may stay.
        if (created.errc() == Errc::NoSpace && next > producers_lost_from_) return {};
        MILLRACE_TRY(created);
    }
    return remove_lost_producers(home, std::exchange(producers_lost_from_, next));
}

}  // namespace millrace::storage
