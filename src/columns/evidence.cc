// src/columns/evidence.cc: the stored names of the signs.
#include "millrace/columns/evidence.h"

#include <algorithm>
#include <iterator>

namespace millrace::columns {
namespace {

constexpr std::string_view kSignNames[] = {"fields",        "undeclared",
                                           "key",           "snapshotKey",
                                           "streamed",      "beforeSnapshot",
                                           "snapshotBegan", "snapshotRow",
                                           "snapshotEnded", "snapshotUncertain",
                                           "truncated",     "displaced",
                                           "guessedUnit",   "base64Decimal",
                                           "textDecimal",   "ambiguousDecimal",
                                           "beganLate",     "skipped",
                                           "lost",          "earlierRelease",
                                           "doubled",       "expired",
                                           "unavailable",   "misfit",
                                           "empty",         "split",
                                           "tooMany"};
static_assert(std::size(kSignNames) == static_cast<size_t>(Sign::TooMany) + 1);

std::string evidence_key(Sign sign, std::string_view detail) {
    return std::string(kSignNames[static_cast<size_t>(sign)]).append("/").append(detail);
}

}  // namespace

int64_t& Evidence::note(Sign sign, std::string_view detail, int64_t time) {
    return note_entry(evidence_key(sign, detail), time);
}

int64_t& Evidence::note_entry(std::string_view key, int64_t time) {
    auto entry = entries_.find(key);
    if (entry == entries_.end()) {
        const bool fits = entries_.size() < kEvidenceMax && key.size() <= kEvidenceDetailBytesMax;
        entry = entries_.emplace(fits ? key : evidence_key(Sign::TooMany, {}), 0).first;
    }
    entry->second = std::max(entry->second, time);
    return entry->second;
}

void Evidence::merge(const Evidence& other) {
    for (const auto& [key, time] : other.entries_)
        note_entry(key, time);
}

std::optional<int64_t> Evidence::time_of(Sign sign, std::string_view detail) const {
    const auto found = entries_.find(evidence_key(sign, detail));
    return found == entries_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<Evidence::Seen> Evidence::all_of(Sign sign) const {
    const std::string prefix = evidence_key(sign, {});
    std::vector<Seen> all;
    for (auto at = entries_.lower_bound(prefix);
         at != entries_.end() && at->first.starts_with(prefix); ++at) {
        all.push_back({std::string_view(at->first).substr(prefix.size()), at->second});
    }
    return all;
}

}  // namespace millrace::columns
