// src/record/abort_filter.cc: which batches a read_committed consumer leaves out.
#include "millrace/record/abort_filter.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace millrace::record {

AbortFilter::AbortFilter(std::vector<AbortedFrom> aborted) : later_(std::move(aborted)) {
    std::ranges::sort(later_, std::greater<>(), &AbortedFrom::first);
}

bool AbortFilter::is_aborted(const BatchView& batch) {
    while (!later_.empty() && later_.back().first <= batch.last_offset().value) {
        open_.insert(later_.back().producer);
        later_.pop_back();
    }
    if (batch.is_control()) open_.erase(batch.producer_id());
    return batch.is_transactional() && open_.contains(batch.producer_id());
}

}  // namespace millrace::record
