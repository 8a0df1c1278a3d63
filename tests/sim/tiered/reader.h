// tests/sim/tiered/reader.h: a consumer that compares every answer with the history.
//
// It names the leader epoch that the node has when it asks, so it knows which branch must answer.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/wire/gen/fetch_response.h"
#include "sim/client.h"
#include "sim/tiered/stage.h"

namespace millrace::sim::tiered {

class Reader {
  public:
    Reader(Stage& stage, std::string name);
    /// Reads and looks up times, from leaders and followers, until halt().
    void start();
    void halt() { halted_ = true; }
    /// Reads each leader's log to its end: from its log start, or only what is on its disk.
    /// REQUIRES: not started, and no faults of nodes.
    void read_all(bool only_local, const std::string& when);

  private:
    /// A replica when it was asked.
    struct Asked {
        Story* story = nullptr;
        int node = 0;
        Owner process = 0;
        uint32_t generation = 0;
        bool leads = false;
        int32_t epoch = 0;
        int64_t log_start = 0;
        int64_t local_start = 0;
        int64_t high_watermark = 0;
        int64_t log_end = 0;
        int64_t offset = 0;
    };
    using Answer = wire::FetchResponsePartitionData;

    void act();
    std::optional<Asked> look_at(int node, Story& story);
    void fetch(const std::vector<Asked>& parts, MoveFunction<void()> done);
    void on_fetched(const std::vector<Asked>& parts, bool committed, int32_t max_bytes,
                    const wire::FetchResponse& response);
    void on_error(const Asked& asked, ErrorCode error);
    /// Returns the size of the first batch.
    size_t on_records(const Asked& asked, bool committed, const Answer& answer);
    void check_aborts(const Asked& asked, const std::vector<const Batch*>& batches,
                      const Answer& answer);
    void look_up(const Asked& asked, MoveFunction<void()> done);
    void on_found(const Asked& asked, int64_t time, int64_t offset, int64_t found_time);
    void read_to_end(Story& story, bool only_local, const std::string& when);
    [[noreturn]] void fail(const char* invariant, const Asked& asked, const std::string& text);

    Stage& stage_;
    Rng rng_;
    Client client_;
    std::map<tiering::PartitionId, int64_t> positions_;
    ErrorCode last_error_ = ErrorCode::None;
    bool halted_ = false;
};

}  // namespace millrace::sim::tiered
