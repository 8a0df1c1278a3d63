// src/table/delta_load.cc: reading a Delta log while others append to it and delete from it.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <set>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/table/delta_log.h"

namespace millrace::table {
namespace {

constexpr size_t kVersionDigits = 20;
constexpr size_t kPartDigits = 10;
/// Loads in one refresh. Another is needed only if the log is cleaned during the one before.
constexpr int kLoadsMax = 4;
constexpr int kUnreadableCheckpointsMax = 3;
constexpr size_t kListedPagesMax = 100'000;
/// A node that writes no checkpoints loads the log anew after so many versions. That drops the
/// removed files that the keeper has dropped.
constexpr int64_t kVersionsPerLoadMax = 20'000;
/// A node that is this far behind the last checkpoint loads that, instead of every version.
constexpr int64_t kVersionsBehindMax = 32;
constexpr const char* kDamagedLogCure =
    "restore the folder _delta_log, or set table.name to build a new table";

std::optional<int64_t> padded_number(std::string_view text, size_t digits) {
    int64_t number = 0;
    if (text.size() < digits || text[0] == '-') return std::nullopt;
    const auto [end, error] = std::from_chars(text.data(), text.data() + digits, number);
    if (error != std::errc() || end != text.data() + digits || number == INT64_MAX) {
        return std::nullopt;
    }
    return number;
}

/// What a listing of _delta_log shows.
struct LogListing {
    int64_t highest = -1;
    std::map<int64_t, std::vector<std::string>>
        checkpoints;  // complete ones: the keys of the parts
};

Result<LogListing> list_delta_log(Io& io, const std::string& prefix, int64_t from) {
    const std::string after = from > 0 ? fmt::format("{}{:020}", prefix, from) : std::string();
    MILLRACE_TRY_ASSIGN(const auto entries, list_objects(io, prefix, after));
    LogListing listing;
    std::map<std::pair<int64_t, int64_t>, std::vector<std::string>> parts;  // by version and count
    for (const env::ObjectEntry& entry : entries) {
        std::string_view name = std::string_view(entry.key).substr(prefix.size());
        const auto version = padded_number(name, kVersionDigits);
        if (!version) continue;
        name.remove_prefix(kVersionDigits);
        if (name == ".json") listing.highest = std::max(listing.highest, *version);
        // N.checkpoint.parquet, or N.checkpoint.PART.COUNT.parquet
        constexpr std::string_view kCheckpoint = ".checkpoint.";
        if (!name.starts_with(kCheckpoint)) continue;
        name.remove_prefix(kCheckpoint.size());
        std::optional<int64_t> count;
        if (name == "parquet") {
            count = 1;
        } else if (name.size() == 2 * kPartDigits + 9 && name.ends_with(".parquet") &&
                   padded_number(name, kPartDigits)) {
            count = padded_number(name.substr(kPartDigits + 1), kPartDigits);
        }
        if (!count) continue;
        std::vector<std::string>& keys = parts[{*version, *count}];
        keys.push_back(entry.key);
        if (std::ssize(keys) != *count) continue;
        listing.checkpoints[*version] = keys;
        listing.highest = std::max(listing.highest, *version);
    }
    return listing;
}

/// Corrupt or NotFound if another checkpoint should be tried.
Result<Snapshot> read_checkpoint_parts(Io& io, const std::vector<std::string>& keys) {
    Snapshot snapshot;
    bool has_protocol = false;
    const auto unreadable = [](const std::string& key, const std::string& why) {
        return failure(Errc::Corrupt, fmt::format("the checkpoint {} cannot be read: {}", key, why),
                       kDamagedLogCure);
    };
    for (const std::string& key : keys) {
        const env::ObjectResponse response = io.store(env::ObjectRequest::get(key));
        if (!response.ok()) return failure(response);
        const auto lines = io.read_checkpoint(response.bytes);
        if (lines.status().errc() == Errc::Cancelled) return lines.status();
        if (!lines) return unreadable(key, lines.status().message());
        const auto actions = parse_actions(*lines);
        if (!actions) return unreadable(key, actions.status().message());
        has_protocol = has_protocol || actions->protocol.has_value();
        snapshot.apply(*actions);
    }
    if (!has_protocol || snapshot.metadata.id.empty()) {
        return unreadable(keys.front(), "it lacks the protocol or the metadata");
    }
    return snapshot;
}

}  // namespace

Result<std::vector<env::ObjectEntry>> list_objects(Io& io, const std::string& prefix,
                                                   const std::string& after) {
    std::vector<env::ObjectEntry> entries;
    env::ObjectRequest request = env::ObjectRequest::list(prefix, after);
    for (size_t page = 0; page < kListedPagesMax && entries.size() <= kListedKeysMax; ++page) {
        env::ObjectResponse response = io.store(request);
        if (!response.ok()) return failure(response);
        std::move(response.entries.begin(), response.entries.end(), std::back_inserter(entries));
        if (response.next_page.empty()) return entries;
        request.page = std::move(response.next_page);
    }
    return failure(Errc::LimitExceeded,
                   fmt::format("{} has more than {} objects", prefix, kListedKeysMax),
                   "raise table.commit.interval.ms, and remove old objects with VACUUM");
}

Status DeltaLog::refresh(Io& io) {
    if (snapshot_.version - loaded_version_ > kVersionsPerLoadMax && !own_) anchor_.reset();
    Status damage;
    for (int loads = 0; loads < kLoadsMax;) {
        int64_t least = -1;
        const bool loading = !anchor_;
        if (loading) {
            ++loads;
            MILLRACE_TRY_ASSIGN(least, load(io, damage));
        }
        const Status read = read_new_versions(io, !loading);
        if (loading) loaded_version_ = snapshot_.version;
        // What a load has not read to the end must not pass for the table in the next refresh.
        if (snapshot_.version < least) anchor_.reset();
        MILLRACE_TRY(read);
        if (snapshot_.version < least) continue;
        if (snapshot_.version < 0) return {};
        if (!anchor_) continue;

        MILLRACE_TRY_ASSIGN(const bool intact, anchor_stands(io));
        if (intact) {
            anchor_ = tip_;
            return check_table();
        }
        anchor_.reset();
        if (own_ && own_->read) MILLRACE_TRY(withdraw(io));
    }
    if (!damage.ok()) return damage;
    return failure(
        Errc::Corrupt,
        fmt::format("the Delta log is incomplete: {} is missing", entry_key(snapshot_.version + 1)),
        kDamagedLogCure);
}

Result<int64_t> DeltaLog::last_checkpoint(Io& io) const {
    const env::ObjectResponse response = io.store(env::ObjectRequest::get(last_checkpoint_key()));
    if (response.outcome == env::ObjectOutcome::NotFound) return -1;
    if (!response.ok()) return failure(response);
    return parse_last_checkpoint(response.bytes).value_or(-1);
}

Result<int64_t> DeltaLog::load(Io& io, Status& damage) {
    if (own_) own_->read = false;
    MILLRACE_TRY_ASSIGN(const int64_t hint, last_checkpoint(io));
    int64_t least = hint;
    std::set<int64_t> unreadable;
    // First the log from the last checkpoint on, then all of it.
    for (int64_t from = hint;; from = 0) {
        MILLRACE_TRY_ASSIGN(const LogListing listing, list_delta_log(io, key("_delta_log/"), from));
        least = std::max(least, listing.highest);
        for (auto at = listing.checkpoints.rbegin(); at != listing.checkpoints.rend(); ++at) {
            const auto& [version, keys] = *at;
            if (unreadable.contains(version)) continue;
            if (std::ssize(unreadable) == kUnreadableCheckpointsMax) break;
            auto loaded = read_checkpoint_parts(io, keys);
            if (!loaded) {
                const Errc errc = loaded.status().errc();
                if (errc != Errc::Corrupt && errc != Errc::NotFound) return loaded.status();
                if (errc == Errc::Corrupt && damage.ok()) damage = loaded.status();
                unreadable.insert(version);
                continue;
            }
            // The entry's text tells this table from another that is made in the same folder.
            const auto entry = io.store(env::ObjectRequest::get(entry_key(version)));
            if (!entry.ok() && entry.outcome != env::ObjectOutcome::NotFound) return failure(entry);
            snapshot_ = std::move(*loaded);
            snapshot_.version = checkpoint_version_ = version;
            anchor_ = tip_ = Anchor{keys.front(), std::nullopt};
            if (entry.ok()) tip_ = Anchor{entry_key(version), crc32c(ByteView(entry.bytes))};
            return least;
        }
        if (from <= 0) break;
    }
    snapshot_ = {};
    checkpoint_version_ = -1;
    return least;
}

Status DeltaLog::read_new_versions(Io& io, bool may_skip) {
    for (int64_t read = 0;; ++read) {
        if (may_skip && read == kVersionsBehindMax && !(own_ && own_->read)) {
            MILLRACE_TRY_ASSIGN(const int64_t last, last_checkpoint(io));
            if (last - kVersionsBehindMax > snapshot_.version) {
                anchor_.reset();
                return {};
            }
        }
        const int64_t version = snapshot_.version + 1;
        const std::string name = entry_key(version);
        const env::ObjectResponse response = io.store(env::ObjectRequest::get(name));
        if (response.outcome == env::ObjectOutcome::NotFound) return {};
        if (!response.ok()) return failure(response);
        const auto actions = parse_actions(response.bytes);
        if (!actions) {
            anchor_.reset();  // a later checkpoint may pass over the entry
            return failure(Errc::Corrupt,
                           fmt::format("{} cannot be read: {}", name, actions.status().message()),
                           kDamagedLogCure);
        }
        snapshot_.apply(*actions);
        snapshot_.version = version;
        tip_ = Anchor{name, crc32c(ByteView(response.bytes))};
        if (version == 0) anchor_ = tip_;
        if (own_ && own_->version == version) {
            own_->read = std::ranges::find(own_->texts, response.bytes) != own_->texts.end();
        }
    }
}

Result<bool> DeltaLog::anchor_stands(Io& io) const {
    const env::ObjectResponse response = io.store(env::ObjectRequest::of(
        anchor_->checksum ? env::ObjectVerb::Get : env::ObjectVerb::Head, anchor_->key));
    if (response.outcome == env::ObjectOutcome::NotFound) return false;
    if (!response.ok()) return failure(response);
    return !anchor_->checksum || *anchor_->checksum == crc32c(ByteView(response.bytes));
}

Status DeltaLog::withdraw(Io& io) {
    const OwnEntry own = std::exchange(*own_, {});
    // With a checkpoint of its own version the entry is a true one, and the oldest that is kept.
    MILLRACE_TRY_ASSIGN(const LogListing listing,
                        list_delta_log(io, key("_delta_log/"), own.version));
    if (listing.checkpoints.contains(own.version)) return {};
    // Without a later checkpoint, nothing may be taken from below a later version.
    if (listing.checkpoints.empty() && listing.highest > own.version) return {};
    const auto entry = io.store(env::ObjectRequest::get(entry_key(own.version)));
    if (!entry.ok() && entry.outcome != env::ObjectOutcome::NotFound) return failure(entry);
    if (std::ranges::find(own.texts, entry.bytes) == own.texts.end()) return {};
    const auto removed = io.store(env::ObjectRequest::remove(entry_key(own.version)));
    return removed.ok() ? Status() : failure(removed);
}

}  // namespace millrace::table
