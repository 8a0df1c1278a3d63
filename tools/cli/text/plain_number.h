// tools/cli/text/plain_number.h: config values with units, as people write them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace millrace::cli {

/// "8.21" times `factor`, rounded; nothing for other text, on overflow, and where it rounds to 0.
/// REQUIRES: 0 < factor <= 2^50.
std::optional<int64_t> scaled_number(std::string_view amount, int64_t factor);

/// "-1,296", as tables print it, without the commas. Other text as it is.
std::string without_grouping(const std::string& text);

/// "7d", "8.21 GiB" and "50MB/s" as the plain number that Kafka's key takes: what it counts stands in
/// the key's name (retention.ms, log.retention.hours, segment.bytes). Other text as it is.
std::string plain_number(const std::string& key, const std::string& text);

}  // namespace millrace::cli
