// src/app/startup_probes.h: answers health probes while the start of a node blocks its main thread.
//
// A node may wait for other voters, for a name server or for its disks before its event loop runs.
// An orchestrator that gets no answer from /health/live in that time restarts it again and again.
#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>

#include "millrace/net/http_server.h"

namespace millrace::app {

/// While it exists, a thread of its own accepts on the sockets of the admin listener. It answers
/// /health/live with 200 and everything else with 503. A fast start ends before it accepts
/// anything.
class StartupProbes {
  public:
    /// `admin` listens already and outlives this object.
    explicit StartupProbes(const net::HttpServer& admin);
    ~StartupProbes();
    StartupProbes(const StartupProbes&) = delete;
    StartupProbes& operator=(const StartupProbes&) = delete;

  private:
    void serve(const net::HttpServer& admin);
    void stop_when_ending(net::Runtime& runtime);

    std::mutex mutex_;
    std::condition_variable ended_;
    bool ending_ = false;
    std::thread thread_;
};

}  // namespace millrace::app
