// tests/sim/share/writer.h: a producer of one partition of the queue.
//
// It never resends a batch, because the checks go by what the log has. A transactional one writes
// its own markers.
#pragma once

#include "sim/share/stage.h"

namespace millrace::sim::share {

class Writer {
  public:
    Writer(Stage& stage, int32_t partition, bool transactional);
    /// Once the stage is calm, it ends its transaction and stops.
    bool finished() const { return finished_; }
    /// REQUIRES: finished().
    void write_once_more();

  private:
    void think();
    void act();
    Buffer draw_batch();
    void send_batch();
    void send_marker();

    Stage& stage_;
    int32_t partition_;
    bool transactional_;
    Rng rng_;
    Client client_;
    int64_t records_max_;
    int16_t epoch_ = 0;
    int32_t sequence_ = 0;  // above 0 while a transaction may be open
    bool ending_ = false;
    bool finished_ = false;
};

}  // namespace millrace::sim::share
