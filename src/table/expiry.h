// src/table/expiry.h: deletes the log entries and data files that no readable version needs.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/table/keeper.h"

namespace millrace::table {

inline constexpr int kVisitedPagesMax = 100'000;

struct Deleted {
    int64_t objects = 0;
    bool more = false;  // it stopped at limits.deletions
};

/// The objects that begin with `prefix` and have no '/' after it, until `visit` returns false.
Status visit_objects(Io& io, const std::string& prefix,
                     const std::function<bool(const env::ObjectEntry&)>& visit);
/// The digits that follow the prefix of a listed key.
std::optional<int64_t> number_after(std::string_view key, std::string_view prefix);
/// In their order. Stops at the first that fails.
Result<Deleted> delete_objects(Io& io, const std::vector<std::string>& keys, bool more);

/// What lies below the newest checkpoint that is older than the history and not above `settled`.
Result<Deleted> expire_log(Io& io, const DeltaLog& log, int64_t settled,
                           const KeeperSettings& settings);
/// Data files that are not live, and were removed or written longer ago than the history.
Result<Deleted> vacuum(Io& io, DeltaLog& log, const KeeperSettings& settings);

}  // namespace millrace::table
