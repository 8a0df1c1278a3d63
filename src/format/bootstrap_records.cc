// src/format/bootstrap_records.cc: reads the first checkpoint of either form.
#include "millrace/format/bootstrap_records.h"

#include <optional>
#include <utility>

#include "millrace/env/disk.h"
#include "millrace/metadata/features.h"
#include "millrace/quorum/quorum_driver.h"
#include "millrace/record/record_reader.h"
#include "millrace/storage/metadata_snapshot.h"

namespace millrace::format {

namespace {

/// The records of a checkpoint, control records left out; none when there is no such file.
Result<std::vector<metadata::Record>> read_records(env::FileSystem& files,
                                                   const std::string& path) {
    std::vector<metadata::Record> records;
    auto reader = storage::MetadataSnapshotReader::open(files, path);
    if (!reader.ok()) {
        if (reader.status().errc() == Errc::NotFound) return records;
        return reader.status();
    }
    while (true) {
        Result<std::optional<Buffer>> read = (*reader)->next();
        // An unreadable block is damage of this file, like a wrong checksum.
        if (read.status().errc() == Errc::IoError) return Status(Errc::Corrupt, read.status().message());
        MILLRACE_TRY_ASSIGN(std::optional<Buffer> batch, std::move(read));
        if (!batch) return records;
        const record::BatchView view(*batch);
        if (view.is_control()) continue;
        record::RecordReader walk;
        walk.start(view);
        record::RecordView found;
        while (walk.next(found)) {
            if (!found.value) continue;
            auto decoded = metadata::decode_record(*found.value, view.base_offset());
            if (!decoded.ok()) {
                return Status(decoded.status().errc(),
                              path + ": " + decoded.status().message());
            }
            records.push_back(*std::move(decoded));
        }
        MILLRACE_TRY(walk.status());
    }
}

}  // namespace

Result<std::vector<metadata::Record>> read_bootstrap_records(env::FileSystem& files,
                                                             const std::string& metadata_log_dir) {
    const std::string first = metadata_log_dir + "/" + quorum::kClusterMetadataDirectory + "/" +
                              storage::metadata_snapshot_file_name(storage::MetadataSnapshotId{});
    for (const std::string& path :
         {first, metadata_log_dir + "/" + storage::kBootstrapCheckpointName}) {
        MILLRACE_TRY_ASSIGN(std::vector<metadata::Record> records, read_records(files, path));
        if (!records.empty()) return records;
    }
    return metadata::default_bootstrap_records(metadata::kMetadataVersionLatest);
}

}  // namespace millrace::format
