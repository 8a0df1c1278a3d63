// src/tiering/replay.cc: which records reach which catalog, and the saved form of the catalogs.
#include "millrace/tiering/replay.h"

#include <algorithm>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "tiering/segment_fields.h"

namespace millrace::tiering {
namespace {

constexpr int16_t kSavedReplayVersion = 1;
/// The version and the CRC-32C of the rest.
constexpr size_t kSavedReplayHeadBytes = sizeof(int16_t) + sizeof(uint32_t);

void write_replay_entry(wire::Writer& writer, const Replay::Entry& entry) {
    write_partition_fields(writer, entry.name);
    writer.i64(entry.first.value);
    writer.i64(entry.next.value);
    writer.boolean(entry.kept);
    writer.uvarint(static_cast<uint32_t>(entry.catalog.deleted_ends().size()));
    for (const TieredEnd& end : entry.catalog.deleted_ends()) {
        writer.i64(end.offset.value);
        writer.i32(end.epoch.value);
    }
    writer.uvarint(static_cast<uint32_t>(entry.catalog.segments().size()));
    for (const RemoteSegment& segment : entry.catalog.segments()) {
        write_segment_fields(writer, segment);
        writer.boolean(segment.superseded);
    }
}

Replay::Entry read_replay_entry(wire::Reader& reader) {
    Replay::Entry entry;
    entry.name = read_partition_fields(reader);
    entry.first = Offset(reader.i64());
    entry.next = Offset(reader.i64());
    entry.kept = reader.boolean();
    if (entry.first < kNoOffset) reader.fail("negative offset");
    for (uint32_t left = reader.uvarint(); left > 0 && reader.ok(); --left) {
        const Offset offset(reader.i64());
        entry.catalog.note_deleted({offset, LeaderEpoch(reader.i32())});
    }
    for (uint32_t left = reader.uvarint(); left > 0 && reader.ok(); --left) {
        RemoteSegment segment = read_segment_fields(reader);
        segment.superseded = reader.boolean();
        if (!entry.kept || segment.state == SegmentState::DeleteFinished) {
            reader.fail("a segment that no catalog has");
        }
        if (reader.ok()) entry.catalog.insert(std::move(segment));
    }
    return entry;
}

}  // namespace

bool Replay::keep(Entry& entry) {
    if (std::exchange(entry.kept, true) || entry.first == kNoOffset) return false;
    entry.next = entry.first;
    entry.rereads = has_rereading_ = true;
    if (entry.first >= next_) return false;
    next_ = entry.first;
    return true;
}

bool Replay::host(const RemotePartition& name) {
    Entry& entry = entries_[name.id()];
    entry.name = name;
    entry.hosted = true;
    return keep(entry);
}

bool Replay::keep_all(bool all) {
    keeps_all_ = all;
    bool went_back = false;
    for (auto& [id, entry] : entries_) {
        if (all) {
            went_back = keep(entry) || went_back;
        } else if (entry.kept && !entry.hosted) {
            entry.kept = false;
            entry.catalog = {};
        }
    }
    return went_back;
}

void Replay::unhost(const PartitionId& id) {
    const auto found = entries_.find(id);
    if (found == entries_.end()) return;
    Entry& entry = found->second;
    entry.hosted = false;
    if (entry.first == kNoOffset) {
        entries_.erase(found);
    } else if (!keeps_all_) {
        entry.kept = false;
        entry.catalog = {};
    }
}

void Replay::prune(const std::function<bool(const Uuid&)>& exists) {
    if (next_ <= last_ || copied_last_ != kNoOffset) return;  // some catalogs are incomplete
    std::erase_if(entries_, [&](const auto& pair) {
        const Entry& entry = pair.second;
        return entry.kept && !entry.hosted && entry.catalog.empty() && !exists(entry.name.topic_id);
    });
}

Offset Replay::position() const { return std::max(Offset(0), std::min(next_, last_)); }

Replay::Step Replay::on_record(Offset offset, std::string_view value) {
    const bool is_new = offset > last_;
    if (offset >= last_) {
        const uint32_t crc = crc32c(ByteView(value));
        if (!is_new && crc != last_crc_) return {Step::Kind::Diverged};
        last_ = offset;
        last_crc_ = crc;
        if (offset == copied_last_ && crc != copied_crc_) return {Step::Kind::Diverged};
        if (offset >= copied_last_) copied_last_ = kNoOffset;
        if (std::exchange(has_rereading_, false)) {
            for (auto& [id, entry] : entries_)
                entry.rereads = false;
        }
    }
    next_ = offset + 1;

    Result<SegmentRecord> record = decode_record(value);
    if (record.ok() &&
        metadata_partition_of(record->partition.id(), source_.partitions) != source_.index) {
        record = Status(Errc::Corrupt, "it belongs into another partition");
    }
    if (!record.ok()) {
        if (!is_new) return {};
        return {Step::Kind::Unreadable, Catalog::Applied::Dropped, {}, record.status().message()};
    }
    auto found = entries_.find(record->partition.id());
    if (found == entries_.end()) {
        if (!is_new) return {};  // it was pruned
        found = entries_.try_emplace(record->partition.id()).first;
        found->second.name = record->partition;
        found->second.kept = keeps_all_;
    }
    Entry& entry = found->second;
    if (entry.first == kNoOffset) {
        if (!is_new) return {};  // it was pruned, and is hosted again
        entry.first = entry.next = offset;
    }
    if (!entry.kept || offset < entry.next) return {};
    entry.next = offset + 1;
    const std::optional<SweepStep> sweep = sweep_step_of(*record);
    const Catalog::Applied applied =
        sweep ? entry.catalog.apply(*sweep, offset) : entry.catalog.apply(*record);
    return {Step::Kind::Applied, applied, *std::move(record)};
}

const Catalog* Replay::catalog_of(const PartitionId& id) const {
    const auto found = entries_.find(id);
    return found == entries_.end() || !found->second.kept ? nullptr : &found->second.catalog;
}

size_t Replay::segment_count() const {
    size_t count = 0;
    for (const auto& [id, entry] : entries_)
        count += entry.catalog.segments().size();
    return count;
}

bool Replay::can_be_saved() const {
    return copied_last_ == kNoOffset && std::ranges::none_of(entries_, [](const auto& pair) {
               return pair.second.catalog.is_in_sweep();
           });
}

std::set<PartitionId> Replay::rereading() const {
    std::set<PartitionId> ids;
    if (!has_rereading_) return ids;
    for (const auto& [id, entry] : entries_) {
        if (entry.kept && entry.rereads) ids.insert(id);
    }
    return ids;
}

std::optional<std::string> Replay::copy(const std::optional<std::set<PartitionId>>& wanted) const {
    const auto is_wanted = [&wanted](const PartitionId& id) {
        return !wanted || wanted->contains(id);
    };
    const auto is_unfit = [&](const auto& pair) {
        return is_wanted(pair.first) && (!pair.second.kept || pair.second.catalog.is_in_sweep());
    };
    if (next_ <= last_ || copied_last_ != kNoOffset || std::ranges::any_of(entries_, is_unfit))
        return std::nullopt;
    return save(is_wanted);
}

void Replay::adopt(Replay copy, const std::set<PartitionId>& wanted) {
    // The catalogs that were not rereading have every record up to the last known one.
    Offset next = std::min(last_ + 1, copy.next_);
    for (auto& [id, entry] : entries_) {
        if (!entry.kept || !entry.rereads) continue;
        const auto copied = copy.entries_.find(id);
        if (!wanted.contains(id) || (copied != copy.entries_.end() && !copied->second.kept)) {
            next = std::min(next, entry.next);
            continue;
        }
        // A copy without the partition is older than its first record, or has pruned its empty
        // catalog.
        entry.catalog =
            copied == copy.entries_.end() ? Catalog() : std::move(copied->second.catalog);
        entry.next = std::max(entry.first, copy.next_);
        entry.rereads = entry.next <= last_;
    }
    next_ = next;
    if (copy.last_ <= std::max(last_, copied_last_)) return;
    copied_last_ = copy.last_;
    copied_crc_ = copy.last_crc_;
}

std::string Replay::save() const {
    return save([](const PartitionId&) { return true; });
}

std::string Replay::save(const std::function<bool(const PartitionId&)>& is_wanted) const {
    wire::Writer writer;
    writer.i16(kSavedReplayVersion);
    writer.u32(0);
    writer.uuid(source_.topic_id);
    writer.i32(source_.index.value);
    writer.i32(source_.partitions);
    writer.i64(next_.value);
    writer.i64(last_.value);
    writer.u32(last_crc_);
    writer.uvarint(static_cast<uint32_t>(entries_.size()));
    for (const auto& [id, entry] : entries_) {
        if (is_wanted(id)) {
            write_replay_entry(writer, entry);
        } else {
            write_replay_entry(writer, {entry.name, {}, entry.first, entry.next});
        }
    }
    const Buffer bytes = writer.finish_flat();
    store_big(bytes.mutable_data() + sizeof(int16_t),
              crc32c(bytes.view().from(kSavedReplayHeadBytes)));
    return std::string(bytes.text());
}

Result<Replay> Replay::load(std::string_view bytes) {
    wire::Reader reader{ByteView(bytes)};
    const int16_t version = reader.i16();
    const uint32_t crc = reader.u32();
    if (!reader.ok()) return {Errc::Corrupt, "the file is cut off"};
    if (version != kSavedReplayVersion) return {Errc::Unsupported, "the version is unknown"};
    if (crc != crc32c(ByteView(bytes).from(kSavedReplayHeadBytes))) {
        return {Errc::Corrupt, "the checksum is wrong"};
    }
    Replay replay({reader.uuid(), PartitionIndex(reader.i32()), reader.i32()});
    replay.next_ = Offset(reader.i64());
    replay.last_ = Offset(reader.i64());
    replay.last_crc_ = reader.u32();
    if (replay.source_.partitions < 1) reader.fail("no partitions");
    for (uint32_t left = reader.uvarint(); left > 0 && reader.ok(); --left) {
        Entry entry = read_replay_entry(reader);
        // The saved form does not say for which catalogs the replay had gone back.
        entry.rereads = entry.kept && entry.first != kNoOffset && replay.next_ <= replay.last_;
        replay.has_rereading_ = replay.has_rereading_ || entry.rereads;
        const PartitionId id = entry.name.id();
        replay.entries_.emplace(id, std::move(entry));
    }
    if (reader.remaining() > 0) reader.fail("bytes after the last catalog");
    if (!reader.ok()) return {Errc::Corrupt, reader.error_text()};
    return replay;
}

}  // namespace millrace::tiering
