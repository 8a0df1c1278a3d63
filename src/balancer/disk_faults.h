// src/balancer/disk_faults.h: replicas in failed or full log directories of running brokers.
//
// The times are not stored. A broker that becomes responsible starts anew, and so waits longer.
#pragma once

#include <map>

#include "balancer/waits.h"

namespace millrace::balancer {

/// Replicas that have had the same kind of fault for some time.
struct FaultGroup {
    int64_t replicas = 0;
    Set failed;  // brokers with a failed directory
    Set full;    // brokers with a full one
    Duration shortest;
    Duration longest;

    /// "a log directory of broker 1 has failed"
    std::string text(const Layout& layout) const;
};

class DiskFaults {
  public:
    struct Found {
        FaultGroup due;     // for the repair delay or longer; these are in Part::stranded
        FaultGroup recent;  // the directory may still recover
    };
    Found update(Instant now, Layout& layout);

  private:
    /// By the hash of the partition, and the broker.
    std::map<std::pair<uint64_t, int32_t>, Instant> since_;
};

}  // namespace millrace::balancer
