// include/millrace/storage/aside_reader.h: finds batches in what a broker has set aside.
//
// It reads the files of set_aside.h that name their topic's id, and directories with the suffix
// -stray. Topic id, partition, offset and leader epoch identify a batch.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/base/uuid.h"
#include "millrace/env/disk.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

struct AsideQuery {
    TopicPartition partition;
    Uuid topic_id;
    Offset offset;
    LeaderEpoch epoch;
};

struct AsideBatches {
    std::string batches{};  // checked, consecutive and of that epoch
    /// Without batches: the next offset that a file may have.
    Offset lacks_until = kOffsetMax;
};

/// The files have no index, so it remembers how far it has read each.
class AsideReader {
  public:
    static constexpr size_t kReadBytes = 1U << 20;       // exceeded by one batch at most
    static constexpr size_t kBatchBytesMax = 14U << 20;  // a service call carries 16 MiB
    static constexpr size_t kCursorsMax = 1024;

    /// Blocking, on any thread.
    Result<AsideBatches> read(env::FileSystem& files, const std::vector<std::string>& log_dirs,
                              const AsideQuery& query);

  private:
    struct Cursor {
        uint64_t position = 0;
        Offset offset{0};  // the batches before the position end there
    };
    Status read_file(env::FileSystem& files, const std::string& path, Offset base,
                     const AsideQuery& query, AsideBatches& found);

    std::map<std::string, Cursor> cursors_;
};

}  // namespace millrace::storage
