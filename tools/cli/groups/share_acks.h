// tools/cli/groups/share_acks.h: the acknowledgements for the records that one fetch acquired.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace millrace::cli {

/// The values are those of the protocol.
enum class AckType : int8_t { Gap = 0, Accept = 1, Release = 2, Reject = 3 };

struct AcquiredRange {
    int64_t first = 0;
    int64_t last = 0;
    int16_t delivery_count = 0;
};

struct AckRange {
    int64_t first = 0;
    int64_t last = 0;
    AckType type = AckType::Release;

    bool operator==(const AckRange&) const = default;
};

/// For one partition. Pure. The caller passes offsets in ascending order.
class ShareAcks {
  public:
    /// Drops ranges that are invalid or overlap an earlier one.
    explicit ShareAcks(std::vector<AcquiredRange> acquired);

    /// Nothing for a record that came in the same batch but was not acquired.
    std::optional<int16_t> delivery_count(int64_t offset) const;
    /// REQUIRES: delivery_count(offset) has a value.
    void decide(int64_t offset, AckType type);
    /// Undecided offsets before `end` have no record: they are markers, or were compacted away.
    void mark_gaps_before(int64_t end) { decide_before(end, AckType::Gap); }
    /// Covers every acquired offset once. Those that are undecided are released.
    std::vector<AckRange> finish();

  private:
    void decide_before(int64_t end, AckType type);

    std::vector<AcquiredRange> undecided_;  // descending
    std::vector<AckRange> decided_;
};

}  // namespace millrace::cli
