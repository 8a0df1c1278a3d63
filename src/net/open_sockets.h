// src/net/open_sockets.h: the process's open files for clients, which Kafka's and HTTP listeners
// share.
//
// Each side may use what the other leaves, so a listener without clients takes nothing away.
// From any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace millrace::net {

class OpenSockets {
  public:
    /// These have open files of their own (app/node_size.cc), so that probes always get in.
    static constexpr int64_t kHttpReserved = 64;

    static OpenSockets& of_process() {
        static OpenSockets sockets;
        return sockets;
    }

    void add_http(int64_t count) { http_ += count; }
    /// How many more Kafka's clients could open without HTTP.
    void set_kafka_room(int64_t count) { kafka_room_ = count; }
    uint32_t taken_by_http() const {
        return static_cast<uint32_t>(std::max<int64_t>(http_ - kHttpReserved, 0));
    }
    bool has_room_for_http() const {
        return http_ - kHttpReserved < std::max<int64_t>(kafka_room_, 0);
    }

  private:
    std::atomic<int64_t> http_{0};
    std::atomic<int64_t> kafka_room_{INT32_MAX};
};

}  // namespace millrace::net
