// include/millrace/record/abort_filter.h: which batches a read_committed consumer leaves out.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/record/batch.h"

namespace millrace::record {

/// An aborted transaction, as a Fetch response lists it.
struct AbortedFrom {
    ProducerId producer;
    int64_t first = 0;  // its first offset
};

/// A transaction lasts from its first offset to its producer's next control batch.
class AbortFilter {
  public:
    /// `aborted` may have any order.
    explicit AbortFilter(std::vector<AbortedFrom> aborted);

    /// Reads only the header, and is false for a control batch.
    /// REQUIRES: it gets every batch of the response, in order.
    bool is_aborted(const BatchView& batch);

  private:
    std::vector<AbortedFrom> later_;  // the next one is last
    std::set<ProducerId> open_;
};

}  // namespace millrace::record
