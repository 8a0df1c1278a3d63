// src/table/iceberg_copies.h: copies of other writers' files that readers of Iceberg get instead.
//
// deltalake's DELETE and UPDATE write Arrow's view types into a file's footer. pyiceberg then fails
// to join its rows with those of other files. Replacing the file in the Delta log would make that
// writer's next DELETE fail, so only Iceberg lists the copy: _iceberg/data/HASH-UUID.parquet.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "table/expiry.h"

namespace millrace::table {

class IcebergCopies {
  public:
    /// Makes a copy of each live file that needs one. Errc::Busy: call it again.
    Status update(Io& io, const DeltaLog& log, KeeperFiles& files);
    /// The copy of the file with this path in the log, or null.
    const env::ObjectEntry* find(const std::string& path) const;
    /// Deletes the copies whose files left the table longer ago than the history.
    static Result<Deleted> expire(Io& io, const DeltaLog& log, const KeeperSettings& settings);

  private:
    Status copy(Io& io, const DeltaLog& log, KeeperFiles& files, const AddFile& file);

    std::map<std::string, bool> needs_copy_;          // by the path of a live file
    std::map<std::string, env::ObjectEntry> copies_;  // by HASH
};

}  // namespace millrace::table
