// include/millrace/tiering/transaction_walk.h: the aborted transactions of a remote segment,
// derived from batches and markers.
//
// It stands in for transaction indexes that are damaged or have no checksum. The walk begins at the
// segment's start. It goes only as far as readers need it, if necessary into later segments.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/tiering/batch_scan.h"

namespace millrace::tiering {

class TransactionWalk {
  public:
    /// Of producers and aborted transactions together.
    static constexpr size_t kEntriesMax = size_t{1} << 20;

    /// For the batches in [start, upper).
    TransactionWalk(Offset start, Offset upper) : start_(start), upper_(upper), next_(start) {}

    Offset upper() const { return upper_; }
    /// All batches below it were added.
    Offset next() const { return next_; }
    /// `steps` are those of [next(), until). Unsupported: beyond kEntriesMax; nothing was added.
    Status add(std::span<const TransactionStep> steps, Offset until);
    /// Whether the marker of every transactional batch below `offset` was seen.
    bool has_decided(Offset offset) const;
    /// Each begins at its first batch in the segment. `indexed` is what the indexes list. It only
    /// supplies beginnings below the segment, where they cannot change what a consumer drops.
    std::vector<RemoteAbort> aborts(std::span<const RemoteAbort> indexed) const;

  private:
    struct Producer {
        Offset open_from = kNoOffset;
        bool has_marker = false;
        Offset first_abort = kNoOffset;  // its first marker, if that aborts
    };

    void add(const TransactionStep& step);

    Offset start_;
    Offset upper_;
    Offset next_;
    std::map<ProducerId, Producer> producers_;
    std::set<Offset> open_;            // the values of `open_from`
    std::vector<RemoteAbort> aborts_;  // by marker
};

}  // namespace millrace::tiering
