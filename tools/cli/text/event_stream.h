// tools/cli/text/event_stream.h: Server-Sent Events, which browsers read (HTML Living Standard, 9.2).
#pragma once

#include <string>
#include <string_view>

namespace millrace::cli {

/// Keeps a silent connection alive, and finds out that it is dead.
inline constexpr std::string_view kEventPulse = ":\n\n";
inline constexpr int kEventPulseMs = 15'000;

/// One line of data and kEventEnd must follow. A browser that lost its connection asks again, and names the
/// last `id` that it had.
inline std::string event_start(std::string_view name, std::string_view id) {
    std::string text = "event: " + std::string(name) + "\n";
    if (!id.empty()) text += "id: " + std::string(id) + "\n";
    return text + "data: ";
}
inline constexpr const char* kEventEnd = "\n\n";
inline std::string event_text(std::string_view name, std::string_view data, std::string_view id = {}) {
    return event_start(name, id) + std::string(data) + kEventEnd;
}
/// Moves the browser's id without an event.
inline std::string id_text(std::string_view id) { return "id: " + std::string(id) + "\n\n"; }

}  // namespace millrace::cli
