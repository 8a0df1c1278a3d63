// include/millrace/storage/log_comparison.h: whether two replicas give a reader the same last value
// of each key; a pure machine.
//
// It merges the records of both by offset, so segment boundaries and compression do not matter. A
// first pass collects the keys of the records that only one has. Further passes compare the last
// committed record of each such key. Both cleaners may run meanwhile. A pass can then see a value
// but miss what replaced it, and that value is gone in the next pass. So only a difference that
// three passes see counts.
#pragma once

#include <cstddef>
#include <memory>

#include "millrace/base/bytes.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

class LogComparison {
  public:
    /// About 64 MiB. More keys take another round of passes.
    static constexpr size_t kKeysMax = size_t{1} << 20;

    enum class Side : uint8_t { Own, Other };
    enum class Need : uint8_t { End, Batches, Work, Nothing };
    enum class Verdict : uint8_t { Same, Different, Undecided };

    struct Goal {
        Offset start{0};
        /// No cleaner has removed own records from here on, so each one that is absent counts.
        Offset dense_from = kOffsetMax;
        /// Otherwise the records below one replica's log start count as absent from it.
        bool allows_deletion = true;
        size_t keys_max = kKeysMax;
    };
    struct Outcome {
        Verdict verdict = Verdict::Same;
        OffsetRange offsets{};    // include all differences
        Side holder = Side::Own;  // of the first record that the other replica does not serve
        const char* reason = "";  // why it is undecided
    };

    explicit LogComparison(const Goal& goal);
    ~LogComparison();
    LogComparison(const LogComparison&) = delete;
    LogComparison& operator=(const LogComparison&) = delete;

    Need need() const;
    /// For Need::End. REQUIRES: `end` is committed, and not below the log end that either replica
    /// had after the last pass.
    void on_end(Offset end);

    /// For Need::Batches: whom to ask for which offset, and the three possible answers.
    Side side() const;
    Offset position() const;
    void on_batches(Buffer batches);
    /// Both REQUIRE an offset above position().
    void on_log_start(Offset start);
    void on_gap(Offset until);

    /// For Need::Work: decodes a bounded part of the batches. On any thread.
    void run();
    /// REQUIRES: Need::Nothing.
    const Outcome& outcome() const;

  private:
    class Passes;
    std::unique_ptr<Passes> passes_;
};

}  // namespace millrace::storage
