// src/table/iceberg_view.h: keeps FOLDER/_iceberg/metadata equal to a Delta table's newest version.
//
//     vN.metadata.json       put only if absent; N counts from 1
//     version-hint.text      the highest N
//     snap-ID-UUID.avro      the manifest list of snapshot ID, which has twenty digits
//     m-ID-UUID.avro         the manifest that snapshot ID added
//
// FOLDER/metadata has a copy of the first two with FOLDER as the location. Tableau's Hyper reads
// only tables whose data files lie below their location.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "table/expiry.h"
#include "table/iceberg_copies.h"
#include "table/iceberg_manifests.h"
#include "table/iceberg_metadata.h"

namespace millrace::table {

/// Races for the next metadata file that one call may lose. The winners do the same work.
inline constexpr int kPublishAttemptsMax = 3;

class IcebergView {
  public:
    /// REQUIRES: the table exists, and its column ids are committed.
    Status publish(Io& io, const DeltaLog& log, KeeperFiles& files, const KeeperSettings& settings);
    /// Deletes what no reader has been directed to for limits.superseded_ms.
    Result<Deleted> expire(Io& io, const DeltaLog& log, const KeeperLimits& limits) const;
    /// The Delta version that was last seen published, or -1.
    int64_t version() const;

  private:
    struct Manifest {
        ManifestFile file;
        WallMs written;
        std::map<std::string, int64_t> live;  // by the path in the log: the snapshot that added it
    };

    class Draft;

    Status find_newest(Io& io, const DeltaLog& log);
    Status put_hints(Io& io, const DeltaLog& log, const KeeperSettings& settings, bool has_hint);
    /// False: another keeper came first. It reads `hint` unless that is known.
    Result<bool> put_next(Io& io, const DeltaLog& log, const KeeperSettings& settings,
                          std::optional<std::string>& hint);

    int64_t number_ = 0;  // of the newest metadata file
    int64_t copied_ = 0;  // the number that FOLDER/metadata is known to have
    IcebergMetadata metadata_;
    IcebergCopies copies_;
    /// Those of metadata_'s current snapshot, if this object wrote it.
    std::optional<std::vector<Manifest>> manifests_;
    std::optional<Instant> listed_;  // none: number_ is not to be trusted
};

}  // namespace millrace::table
