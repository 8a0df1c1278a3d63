// src/table/expiry.cc: lists a table's folder, and deletes what has expired.
#include "table/expiry.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "millrace/base/encoding.h"
#include "table/data_files.h"

namespace millrace::table {
namespace {

/// Paths in the log may be absolute, so files are compared by this alone.
std::string last_name(std::string_view path) {
    const std::string plain = percent_decoded(path);
    return plain.substr(plain.rfind('/') + 1);
}

WallMs history_before(WallMs time, const KeeperSettings& settings) {
    return WallMs{std::max<int64_t>(time.value, 0) - settings.history_ms};
}

}  // namespace

Status visit_objects(Io& io, const std::string& prefix,
                     const std::function<bool(const env::ObjectEntry&)>& visit) {
    env::ObjectRequest request = env::ObjectRequest::list(prefix);
    request.shallow = true;
    for (int page = 0; page < kVisitedPagesMax; ++page) {
        env::ObjectResponse response = io.store(request);
        if (!response.ok()) return failure(response);
        for (const env::ObjectEntry& entry : response.entries) {
            if (entry.key.starts_with(prefix) && !visit(entry)) return {};
        }
        if (response.next_page.empty()) return {};
        request.page = std::move(response.next_page);
    }
    return failure(Errc::LimitExceeded, "the listing of " + prefix + " does not end",
                   "move objects that are not part of the table out of its folder");
}

std::optional<int64_t> number_after(std::string_view key, std::string_view prefix) {
    key.remove_prefix(prefix.size());
    int64_t number = -1;
    std::from_chars(key.data(), key.data() + key.size(), number);
    return number < 0 || number == INT64_MAX ? std::nullopt : std::optional(number);
}

Result<Deleted> delete_objects(Io& io, const std::vector<std::string>& keys, bool more) {
    for (const std::string& key : keys) {
        const auto response = io.store(env::ObjectRequest::remove(key));
        if (!response.ok()) return failure(response);
    }
    return Deleted{static_cast<int64_t>(keys.size()), more};
}

Result<Deleted> expire_log(Io& io, const DeltaLog& log, int64_t settled,
                           const KeeperSettings& settings) {
    const WallMs before = history_before(io.wall(), settings);
    const std::string prefix = log.key("_delta_log/");
    // The order of keys is that of deletion: by version, and a checkpoint before its entry.
    std::vector<std::string> keys;
    int64_t version = -1;
    size_t below_version = 0;
    size_t below_checkpoint = 0;
    MILLRACE_TRY(visit_objects(io, prefix, [&](const env::ObjectEntry& entry) {
        const auto number = number_after(entry.key, prefix);
        if (!number || entry.key.find('.', prefix.size()) != prefix.size() + 20) return true;
        if (*number > settled) return false;
        if (std::exchange(version, *number) != *number) below_version = keys.size();
        if (entry.key == log.checkpoint_key(version)) {
            if (entry.modified >= before) return false;
            below_checkpoint = below_version;
        }
        keys.push_back(entry.key);
        return below_checkpoint < settings.limits.deletions && keys.size() < kListedKeysMax;
    }));
    keys.resize(below_checkpoint);
    return delete_objects(io, keys, below_checkpoint >= settings.limits.deletions);
}

Result<Deleted> vacuum(Io& io, DeltaLog& log, const KeeperSettings& settings) {
    const WallMs removed_before = history_before(io.wall(), settings);
    MILLRACE_TRY(log.refresh(io));
    const Snapshot& snapshot = log.snapshot();
    if (snapshot.version < 0) return Deleted{};
    // A file that the log does not name may be about to be committed. Its age is measured against
    // the newest entry, both by the store's clock, so a node's wrong clock cannot delete it.
    const auto newest = io.store(env::ObjectRequest::head(log.entry_key(snapshot.version)));
    if (newest.outcome == env::ObjectOutcome::NotFound) return Deleted{};
    if (!newest.ok()) return failure(newest);
    const WallMs written_before =
        std::min(removed_before, history_before(newest.modified, settings));

    std::map<std::string, bool> needed;
    for (const auto& [path, removed] : snapshot.removed) {
        // Other writers may leave out the time. Then the file's own age decides.
        if (removed.deleted.value > 0) needed[last_name(path)] |= removed.deleted >= removed_before;
    }
    for (const auto& [path, file] : snapshot.files)
        needed[last_name(path)] = true;

    const std::string prefix = log.folder() + "/";
    std::vector<std::string> keys;
    MILLRACE_TRY(visit_objects(io, prefix, [&](const env::ObjectEntry& entry) {
        const std::string name = entry.key.substr(prefix.size());
        if (!name.ends_with(".parquet") || name[0] == '_' || name[0] == '.') return true;
        const auto known = needed.find(name);
        // A file from before this log belongs to a table whose log is lost, or to someone else.
        const bool orphan =
            entry.modified < written_before && entry.modified >= snapshot.metadata.created;
        if (known != needed.end() ? !known->second : orphan) keys.push_back(entry.key);
        return keys.size() < settings.limits.deletions;
    }));
    return delete_objects(io, keys, keys.size() >= settings.limits.deletions);
}

}  // namespace millrace::table
