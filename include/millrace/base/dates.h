// include/millrace/base/dates.h: the Gregorian calendar in UTC, and times as text. Pure.
//
// Days and microseconds count from 1970, and may be negative.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/time.h"

namespace millrace {

struct CivilTime {
    int64_t year = 1970, month = 1, day = 1, hour = 0, minute = 0, second = 0;
};
CivilTime civil_time(WallMs time);

/// "2026-12-26" as days. The year is from 1 to 9999.
std::optional<int64_t> parse_date(std::string_view text);
/// RFC 3339 as microseconds. Further digits of the fraction are cut off.
std::optional<int64_t> parse_timestamp(std::string_view text);
/// The same in milliseconds. This and the next refuse a time before 1970.
std::optional<WallMs> parse_iso_time(std::string_view text);
/// "Thu, 01 Jan 2026 00:00:00 GMT".
std::optional<WallMs> parse_http_time(std::string_view text);

/// "2026-12-26".
std::string date_text(int64_t days);
/// "2026-12-26T11:35:16.383Z", with three or six digits after the point.
std::string timestamp_text(int64_t micros);
/// "2026-12-26T11:35:16Z".
std::string iso_time(WallMs time);
/// "20261226T113516Z".
std::string compact_time(WallMs time);
std::string http_time(WallMs time);

}  // namespace millrace
