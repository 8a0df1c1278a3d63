// tests/sim/tiered/writer.h: an idempotent producer of one partition.
//
// A transactional one is its own coordinator, so it decides how far away its markers are. The
// history judges what is appended.
#pragma once

#include <string>

#include "sim/client.h"
#include "sim/tiered/stage.h"

namespace millrace::sim::tiered {

class Writer {
  public:
    enum class Kind : uint8_t {
        Steady,
        Sleepy,  // it writes seldom, and often sends its last batch again
        Transactional,
    };
    Writer(Stage& stage, const Topic& topic, int32_t partition, Kind kind, int64_t producer_id,
           int64_t value_bytes_max);

    /// It sends what is unanswered, ends its transaction, and then nothing more.
    void finish();
    bool finished() const;
    /// The cluster is gone.
    void halt() { halted_ = true; }
    Instant rests_until{};

  private:
    void think();
    void act();
    void draw_batch();
    void send_batch();
    void on_answer(ErrorCode error);
    void send_marker();

    Stage& stage_;
    const Topic& topic_;
    int32_t partition_;
    Kind kind_;
    int64_t producer_id_;
    int64_t value_bytes_max_;
    Rng rng_;
    Client client_;
    int16_t epoch_ = 0;
    int32_t sequence_ = 0;
    Buffer batch_;  // the last one
    bool unanswered_ = false;
    bool open_ = false;  // a transaction may be
    bool ending_ = false;
    bool finishing_ = false;
    bool halted_ = false;
};

}  // namespace millrace::sim::tiered
