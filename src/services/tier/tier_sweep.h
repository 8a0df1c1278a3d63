// src/services/tier/tier_sweep.h: deletes the objects of topics that were deleted or switched off.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "millrace/env/timer.h"
#include "millrace/tiering/status.h"
#include "millrace/tiering/sweeper.h"
#include "services/tier/tier_deletions.h"

namespace millrace::services {

class TierSweep final : public TierPart {
  public:
    /// Changes within this time are scanned together.
    static constexpr Duration kScanDelay = milliseconds(200);
    /// Partitions whose deletions are queued, or whose step is being written.
    static constexpr size_t kDeletingMax = 256;

    TierSweep(TierContext& context, TierDeletions& deletions);

    void add_status(tiering::StatusReport& report) const;

    void start() override { scan_all(); }
    void stop() override;
    void on_image(const metadata::Changes& changes) override;
    void on_led_catalogs(PartitionIndex metadata_partition) override;

  private:
    struct Unwanted {
        tiering::RemotePartition name;
        PartitionIndex metadata_partition;
        Instant found;
    };

    bool may_be_lost(const tiering::RemotePartition& partition) const;
    void scan_all();
    void scan_within(Duration delay);
    void scan();
    void take_turn();
    void carry_out(tiering::SweeperOutput& out);
    void write(const tiering::SweepWrite& wanted);
    void ask_for_proof();
    bool is_deleting(const tiering::PartitionId& id) const;
    void list_next();
    void list(std::string page);
    void remove_listed();
    void end_listing(const env::ObjectResponse& response);

    TierContext& context_;
    TierDeletions& deletions_;
    tiering::Sweeper machine_;
    std::set<PartitionIndex> changed_;  // metadata partitions to scan
    std::map<tiering::PartitionId, Unwanted> unwanted_;
    std::set<tiering::PartitionId> writing_;  // one step of each at a time
    bool crowded_ = false;                    // the last scan left partitions for the next proof
    env::Timer timer_;

    std::optional<tiering::RemotePartition> listing_;  // one at a time
    std::vector<std::string> listed_;                  // keys to remove, the next one last
    std::string next_page_;
    tiering::StepOutcome failure_;  // of the last proof, step or listing
    Lifetime alive_;
};

}  // namespace millrace::services
