// include/millrace/tiering/upload_source.h: turns a local segment into its three objects.
//
// check_more() and make_puts() read files and take long. They run away from the shard, one call
// at a time.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "millrace/env/object_store.h"
#include "millrace/env/segment_cipher.h"
#include "millrace/storage/log_tier.h"
#include "millrace/tiering/manifest.h"
#include "millrace/tiering/segment_check.h"

namespace millrace::tiering {

struct SegmentPuts {
    env::ObjectRequest log;
    std::optional<uint32_t> log_crc32c;
    env::ObjectRequest indexes;
    env::ObjectRequest manifest;  // only after the other two
};

class UploadSource {
  public:
    /// Of one call of check_more().
    static constexpr uint64_t kCheckStepBytes = uint64_t{4} << 20;

    /// With a `cipher` that encrypts, no object has a record or an index in the clear.
    UploadSource(RemotePartition partition, storage::SegmentSource files, const Uuid& id,
                 NodeId broker, WallMs now, std::shared_ptr<const env::SegmentCipher> cipher);

    /// In the state CopyStarted.
    const RemoteSegment& segment() const { return segment_; }
    /// Checks the next batches.
    Status check_more();
    uint64_t file_bytes() const { return files_.records.size; }
    bool checked() const { return checked_bytes_ == files_.records.size; }
    /// Every call gives the same objects. Errc::Unsupported: the cipher failed. Other errors are
    /// about the local files. REQUIRES: checked().
    Result<SegmentPuts> make_puts();

  private:
    Status add_indexes(SegmentPuts& puts, std::array<uint64_t, kIndexKinds>& sizes);

    RemotePartition partition_;
    storage::SegmentSource files_;
    RemoteSegment segment_;
    std::shared_ptr<const env::SegmentCipher> cipher_;  // null: no encryption
    std::optional<env::SegmentKey> key_;
    SegmentCheck check_;
    uint64_t checked_bytes_ = 0;
    std::vector<uint32_t> chunk_end_crcs_;  // of the file from its start to each chunk's end
    std::optional<std::array<uint32_t, kIndexKinds>> index_crcs_;
};

}  // namespace millrace::tiering
