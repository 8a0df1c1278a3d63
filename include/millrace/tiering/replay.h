// include/millrace/tiering/replay.h: the catalogs in one partition of the metadata topic.
//
// A node keeps the catalogs of its own replicas, or all of them. Of every other partition it keeps
// only the offset of the first record. If that catalog is needed later, the replay goes back there,
// and the other catalogs skip what they have seen. A copy from a node that has the catalog spares
// that way back.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/tiering/catalog.h"

namespace millrace::tiering {

/// Names the log that is replayed.
struct ReplaySource {
    Uuid topic_id;  // of the metadata topic
    PartitionIndex index;
    int32_t partitions = 1;
    friend bool operator==(const ReplaySource&, const ReplaySource&) = default;
};

class Replay {
  public:
    struct Entry {
        RemotePartition name;
        Catalog catalog;           // empty unless `kept`
        Offset first = kNoOffset;  // of its first record
        Offset next{0};            // its records below this offset are in the catalog
        bool kept = false;
        bool hosted = false;
        bool rereads =
            false;  // the replay went back for it, and has not reached the last known record
    };
    struct Step {
        enum class Kind : uint8_t {
            Applied,
            Skipped,     // seen before, or its catalog is not kept
            Unreadable,  // or it belongs into another partition of the metadata topic
            Diverged,    // the log is not the one that was read before: start a new replay
        };
        Kind kind = Kind::Skipped;
        Catalog::Applied applied = Catalog::Applied::Dropped;
        SegmentRecord record{};  // if Applied
        std::string problem{};   // if Unreadable
    };

    explicit Replay(ReplaySource source) : source_(source) {}

    /// These return true if position() went back.
    bool host(const RemotePartition& name);
    bool keep_all(bool all);
    void unhost(const PartitionId& id);
    /// See Catalog::set_missing. REQUIRES: the catalog is kept.
    void set_missing(const PartitionId& id, const Uuid& segment_id, bool missing) {
        entries_.at(id).catalog.set_missing(segment_id, missing);
    }
    /// Forgets the empty catalogs of topics for which `exists` is false.
    void prune(const std::function<bool(const Uuid&)>& exists);

    /// Where to read from. The last known record is read again, which shows a truncated log.
    Offset position() const;
    /// REQUIRES: the records from position() on, in order.
    Step on_record(Offset offset, std::string_view value);
    /// Whether a log that ends at `end` lacks records that were read before.
    bool is_truncated(Offset end) const { return end <= std::max(last_, copied_last_); }

    const ReplaySource& source() const { return source_; }
    /// Entries keep their address until they are unhosted or pruned.
    const std::map<PartitionId, Entry>& entries() const { return entries_; }
    /// Null unless it is kept.
    const Catalog* catalog_of(const PartitionId& id) const;
    size_t segment_count() const;

    /// False while a catalog is in a sweep: the saved form has no SweepStage.
    bool can_be_saved() const;
    /// The saved form: src/tiering/FORMATS.md. No entry of a loaded replay is hosted.
    std::string save() const;
    static Result<Replay> load(std::string_view bytes);

    bool is_new() const { return last_ == kNoOffset; }
    /// The partitions for which position() lies before the last known record.
    std::set<PartitionId> rereading() const;
    /// The saved form with only these catalogs, or with all. Nothing unless they are complete and
    /// outside a sweep.
    std::optional<std::string> copy(const std::optional<std::set<PartitionId>>& wanted) const;
    /// Takes the catalogs of `wanted` that are still rereading from a loaded copy() of them.
    void adopt(Replay copy, const std::set<PartitionId>& wanted);

  private:
    bool keep(Entry& entry);
    std::string save(const std::function<bool(const PartitionId&)>& is_wanted) const;

    ReplaySource source_;
    std::map<PartitionId, Entry> entries_;
    bool keeps_all_ = false;
    Offset next_{0};
    Offset last_ = kNoOffset;  // the highest record so far
    uint32_t last_crc_ = 0;
    Offset copied_last_ =
        kNoOffset;  // the highest record in an adopted catalog, while it is above last_
    uint32_t copied_crc_ = 0;
    bool has_rereading_ = false;
};

}  // namespace millrace::tiering
