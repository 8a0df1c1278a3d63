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
/// Versions whose changes any node keeps, because it may become the keeper, and that a keeper does.
constexpr size_t kChangesKept = 64;
constexpr size_t kChangesKeptByKeeper = 1024;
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
        auto actions = parse_actions(*lines);
        if (!actions) return unreadable(key, actions.status().message());
        has_protocol = has_protocol || actions->protocol.has_value();
        // A live file may also be there as removed, with an earlier deletion vector.
        std::erase_if(actions->removes,
                      [&](const RemoveFile& file) { return snapshot.files.contains(file.path); });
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

std::vector<env::ObjectRequest> DeltaLog::glance() const {
    if (!anchor_ || !is_writable_ || snapshot_.version - loaded_version_ > kVersionsPerLoadMax)
        return {};
    return {anchor_request(), env::ObjectRequest::get(entry_key(snapshot_.version + 1))};
}

bool DeltaLog::shows_no_change(std::span<const env::ObjectResponse> glanced) const {
    return glanced.size() == 2 && is_anchor(glanced[0]) &&
           glanced[1].outcome == env::ObjectOutcome::NotFound;
}

Status DeltaLog::catch_up(Io& io) {
    const std::vector<env::ObjectRequest> requests = glance();
    if (requests.empty()) return refresh(io);
    const std::vector<env::ObjectResponse> responses = io.store_all(requests);
    for (const env::ObjectResponse& response : responses) {
        if (!response.ok() && response.outcome != env::ObjectOutcome::NotFound)
            return failure(response);
    }
    return shows_no_change(responses) ? Status() : refresh(io);
}

Status DeltaLog::refresh(Io& io) {
    is_writable_ = false;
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
            MILLRACE_TRY(check_table());
            is_writable_ = true;
            return {};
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
            changes_.clear();
            snapshot_.version = checkpoint_version_ = version;
            anchor_ = tip_ = Anchor{keys.front(), std::nullopt};
            if (entry.ok()) tip_ = Anchor{entry_key(version), crc32c(ByteView(entry.bytes))};
            return least;
        }
        if (from <= 0) break;
    }
    snapshot_ = {};
    changes_.clear();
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
        apply_next(*actions, response.bytes);
        if (own_ && own_->version == version) {
            own_->read = std::ranges::find(own_->texts, response.bytes) != own_->texts.end();
        }
    }
}

void DeltaLog::apply_next(const Actions& actions, std::string_view text) {
    FileChanges changes{++snapshot_.version};
    std::set<std::string_view> removed;
    for (const RemoveFile& file : actions.removes) {
        changes.data_change |= file.data_change;
        const auto live = snapshot_.files.find(file.path);
        if (live == snapshot_.files.end()) {
            changes.removed_again.push_back(file.path);
        } else if (removed.insert(file.path).second) {
            changes.removed.push_back(live->second);
        }
    }
    std::set<std::string_view> added;
    for (const AddFile& file : actions.adds) {
        changes.data_change |= file.data_change;
        const bool is_new = !snapshot_.files.contains(file.path) || removed.contains(file.path);
        if (is_new && added.insert(file.path).second) changes.added.push_back(file.path);
    }
    const bool is_of_delta_rs = actions.info && actions.info->by_delta_rs;
    if (changes.data_change ? !is_of_delta_rs : changes.added.empty())
        changes.removed_again.clear();
    changes_.push_back(std::move(changes));
    while (changes_.size() > (keeps_more_changes_ ? kChangesKeptByKeeper : kChangesKept))
        changes_.pop_front();
    if (is_of_delta_rs && actions.info->operation == "OPTIMIZE")
        optimized_by_delta_rs_ = actions.info->timestamp;
    if (actions.info && actions.info->by_other_engine) last_foreign_version_ = snapshot_.version;
    snapshot_.apply(actions);
    tip_ = Anchor{entry_key(snapshot_.version), crc32c(ByteView(text))};
    if (snapshot_.version == 0) anchor_ = tip_;
}

void DeltaLog::forget_changes(int64_t version) {
    keeps_more_changes_ = true;
    while (!changes_.empty() && changes_.front().version <= version)
        changes_.pop_front();
}

env::ObjectRequest DeltaLog::anchor_request() const {
    return env::ObjectRequest::of(anchor_->checksum ? env::ObjectVerb::Get : env::ObjectVerb::Head,
                                  anchor_->key);
}

bool DeltaLog::is_anchor(const env::ObjectResponse& response) const {
    return response.ok() &&
           (!anchor_->checksum || *anchor_->checksum == crc32c(ByteView(response.bytes)));
}

Result<bool> DeltaLog::anchor_stands(Io& io) const {
    const env::ObjectResponse response = io.store(anchor_request());
    if (!response.ok() && response.outcome != env::ObjectOutcome::NotFound)
        return failure(response);
    return is_anchor(response);
}

bool DeltaLog::follows_anchor(Io& io) const {
    if (!anchor_ || !is_writable_) return false;
    const std::vector<env::ObjectResponse> responses =
        io.store_all({anchor_request(), env::ObjectRequest::get(last_checkpoint_key())});
    const env::ObjectResponse& last = responses[1];
    if (!last.ok() && last.outcome != env::ObjectOutcome::NotFound) return false;
    return is_anchor(responses[0]) &&
           parse_last_checkpoint(last.bytes).value_or(-1) <= snapshot_.version;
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
