// tools/cli/records/record_events.h: `consume --events`: records as Server-Sent Events, to be gone on with.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "cli/client/offsets.h"
#include "cli/records/record_printer.h"

namespace millrace::cli {

/// The next offset of each partition of one topic: "0:41,1:7". --from takes it, too.
using Positions = std::map<int32_t, int64_t>;
std::string positions_text(const Positions& positions);
/// Nothing for other texts.
std::optional<Positions> parse_positions(const std::string& text);

/// With more partitions their positions stand behind each batch only, not in every event: a reader who was
/// cut off in the middle of a batch then gets some records again, and misses none.
inline constexpr size_t kPositionsInEventMax = 32;
/// The last id of a stream that has all that was asked for. Whoever asks to go on from there gets nothing.
inline constexpr const char* kEndOfEvents = "end";

/// Prints to standard output.
class RecordEvents {
  public:
    void begin(Positions positions);
    void print(const FetchedRecord& found, const DecodedParts& decoded);
    /// After each look at the log, with how far it went.
    void end_round(Positions positions, int64_t now_ms);
    void end();

  private:
    Positions positions_;
    std::string last_id_;
    int64_t printed_ms_ = 0;
    bool has_printed_ = false;
};

}  // namespace millrace::cli
