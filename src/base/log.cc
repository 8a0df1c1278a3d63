// src/base/log.cc: the process-wide sink of log lines, and the levels that let them through.
#include "millrace/base/log.h"

#include <spdlog/sinks/stdout_color_sinks.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <atomic>

#include "millrace/base/assert.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/log_levels.h"

namespace millrace {

namespace {
std::atomic<LogSink> current_sink{nullptr};
std::atomic<LogLevel> root_level{LogLevel::Info};
/// Of the root and all channels: below it no line is even formatted.
std::atomic<LogLevel> lowest_level{LogLevel::Info};

/// Every channel of the program (tests/unit/dev/tidy_test.py compares with the sources).
constexpr std::array<std::string_view, 31> kChannels = {
    "admin",
    "api",      "app",     "authorizer", "balancer", "catalog", "cleaner",   "controller", "coordinator", "dedup",    "log_dirs",
    "mirror",
    "move",     "net",     "node",       "partition", "plans",    "quorum",     "registry",    "repair", "replica", "scrubber", "services",
    "shard",    "storage", "table",      "telemetry", "throttles", "tier", "tls",       "transactions"};
constexpr int kFollowsRoot = 0;
std::array<std::atomic<int>, kChannels.size()> own_levels;  // LogLevel + 1
std::atomic<bool> any_own_level{false};

size_t index_of(std::string_view channel) {
    const auto* found = std::find(kChannels.begin(), kChannels.end(), channel);
    return static_cast<size_t>(found - kChannels.begin());
}

LogLevel level_of(size_t channel) {
    const int own = channel < kChannels.size() ? own_levels[channel].load() : kFollowsRoot;
    return own == kFollowsRoot ? root_level.load() : static_cast<LogLevel>(own - 1);
}

void find_lowest() {
    LogLevel lowest = root_level.load();
    bool any = false;
    for (size_t i = 0; i < kChannels.size(); ++i) {
        lowest = std::min(lowest, level_of(i));
        any |= own_levels[i].load() != kFollowsRoot;
    }
    any_own_level.store(any);
    lowest_level.store(lowest);
}

spdlog::level::level_enum spdlog_level(LogLevel level) {
    switch (level) {
        case LogLevel::Trace: return spdlog::level::trace;
        case LogLevel::Debug: return spdlog::level::debug;
        case LogLevel::Info: return spdlog::level::info;
        case LogLevel::Warn: return spdlog::level::warn;
        case LogLevel::Error: return spdlog::level::err;
        case LogLevel::Off: return spdlog::level::off;
    }
    return spdlog::level::off;
}

void stderr_sink(LogLevel level, const LogChannel& channel, std::string_view line) {
    spdlog::default_logger_raw()->log(spdlog_level(level), "[{}] {}", channel.name, line);
}
}  // namespace

void log_to_stderr() {
    if (!spdlog::get("millrace")) {
        auto logger = spdlog::stderr_color_mt("millrace");
        logger->set_pattern("[%Y-%m-%d %H:%M:%S.%e] %^%L%$ %v");
        logger->set_level(spdlog::level::trace);
        spdlog::set_default_logger(logger);
    }
    set_log_sink(&stderr_sink);
}

void set_log_sink(LogSink sink) { current_sink.store(sink); }
void set_log_level(LogLevel level) {
    root_level.store(level);
    find_lowest();
}

std::map<std::string, LogLevel> log_levels() {
    std::map<std::string, LogLevel> levels{{std::string(kRootLogChannel), root_level.load()}};
    for (size_t i = 0; i < kChannels.size(); ++i)
        levels.emplace(kChannels[i], level_of(i));
    return levels;
}

bool is_log_channel(std::string_view name) {
    return name == kRootLogChannel || index_of(name) < kChannels.size();
}

void set_channel_level(std::string_view name, std::optional<LogLevel> level) {
    MILLRACE_ASSERT(is_log_channel(name), "a channel of the table");
    if (name == kRootLogChannel) {
        MILLRACE_ASSERT(level.has_value(), "the root follows nobody");
        return set_log_level(*level);
    }
    own_levels[index_of(name)].store(level ? static_cast<int>(*level) + 1 : kFollowsRoot);
    find_lowest();
}

bool log_enabled(LogLevel level) {
    return current_sink.load(std::memory_order_relaxed) != nullptr &&
           level >= lowest_level.load(std::memory_order_relaxed);
}

void log_line(LogLevel level, const LogChannel& channel, std::string_view line) {
    if (any_own_level.load(std::memory_order_relaxed) && level < level_of(index_of(channel.name))) {
        return;
    }
    if (const LogSink sink = current_sink.load()) sink(level, channel, with_controls_escaped(line));
}

}  // namespace millrace
