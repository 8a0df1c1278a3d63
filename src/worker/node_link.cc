// src/worker/node_link.cc: one sender at a time on the inherited socket.
#include "worker/node_link.h"

#include <cstdlib>
#include <mutex>

#include "millrace/base/utf8.h"
#include "millrace/transport/worker_program.h"
#include "millrace/worker_link/table_messages.h"

namespace millrace::worker {
namespace {

constexpr size_t kLogLineBytesMax = 4096;

/// A line may quote a record or a store's answer, which must not forge another line.
void send_log_line(LogLevel level, const LogChannel& /*channel*/, std::string_view line) {
    std::string text = utf8_repaired(line.substr(0, kLogLineBytesMax));
    for (char& byte : text) {
        if (static_cast<unsigned char>(byte) < ' ') byte = ' ';
    }
    send_to_node(worker_link::encode(worker_link::WorkerLog{level >= LogLevel::Warn, text}));
}

}  // namespace

void send_to_node(std::string_view message) {
    static std::mutex sending;
    const std::lock_guard lock(sending);
    const Status sent = transport::FrameSocket(worker_link::kLinkDescriptor).send(message);
    if (!sent.ok()) std::_Exit(sent.errc() == Errc::Disconnected ? EXIT_SUCCESS : EXIT_FAILURE);
}

void log_to_node() {
    set_log_level(LogLevel::Info);
    set_log_sink(send_log_line);
}

void exit_with(const std::string& reason) {
    log_warn(kWorkerLog, "millrace-table exits: {}", reason);
    std::_Exit(EXIT_FAILURE);
}

}  // namespace millrace::worker
