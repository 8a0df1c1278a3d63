// src/table/iceberg_copies.cc: finds, writes and deletes the copies.
#include "table/iceberg_copies.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "table/data_files.h"

namespace millrace::table {
namespace {

constexpr size_t kPathHashDigits = 32;
/// No further file is examined or copied in a call that has taken so long.
constexpr Duration kCopyingTimeMax = seconds(10);

std::string hash_of_path(const std::string& path) {
    const auto digest = sha2(ShaKind::Sha256, ByteView(path));
    return hex_text({digest.data(), digest.size()}).substr(0, kPathHashDigits);
}

std::string prefix_of_copies(const DeltaLog& log) { return log.key("_iceberg/data/"); }

Status visit_copies(Io& io, const DeltaLog& log,
                    const std::function<void(const std::string&, const env::ObjectEntry&)>& visit) {
    const std::string prefix = prefix_of_copies(log);
    return visit_objects(io, prefix, [&](const env::ObjectEntry& entry) {
        if (entry.key.ends_with(".parquet"))
            visit(entry.key.substr(prefix.size(), kPathHashDigits), entry);
        return true;
    });
}

}  // namespace

const env::ObjectEntry* IcebergCopies::find(const std::string& path) const {
    const auto found = copies_.empty() ? copies_.end() : copies_.find(hash_of_path(path));
    return found == copies_.end() ? nullptr : &found->second;
}

Status IcebergCopies::update(Io& io, const DeltaLog& log, KeeperFiles& files) {
    const auto& live = log.snapshot().files;
    std::erase_if(needs_copy_, [&](const auto& one) { return !live.contains(one.first); });
    const Instant until = io.now() + kCopyingTimeMax;
    bool is_listed = false;
    for (const auto& [path, file] : live) {
        if (is_own_file_name(path) || !is_inside(path)) continue;
        const bool is_known = needs_copy_.contains(path);
        if (!is_known && io.now() >= until) {
            return failure(Errc::Busy,
                           "Iceberg waits until the files of another writer are examined", "wait");
        }
        if (!is_known) {
            MILLRACE_TRY_ASSIGN(const bool has_views,
                                files.has_view_types(log.key(percent_decoded(path)), file.size));
            needs_copy_[path] = has_views;
        }
        if (!needs_copy_[path]) continue;
        // Another keeper may have made copies, and a user may have deleted _iceberg.
        if (!std::exchange(is_listed, true)) {
            copies_.clear();
            MILLRACE_TRY(visit_copies(io, log, [this](const auto& hash, const auto& entry) {
                copies_.emplace(hash, entry);
            }));
        }
        if (find(path) == nullptr) MILLRACE_TRY(copy(io, log, files, file));
    }
    return {};
}

Status IcebergCopies::copy(Io& io, const DeltaLog& log, KeeperFiles& files, const AddFile& file) {
    const std::string hash = hash_of_path(file.path);
    const std::string key =
        fmt::format("{}{}-{}.parquet", prefix_of_copies(log), hash, random_uuid(io.rng()));
    const Merged merged =
        files.merge({{log.key(percent_decoded(file.path)), record_count(file)}}, log.schema(), key);
    if (merged.status.ok()) copies_[hash] = {key, static_cast<uint64_t>(merged.size), io.wall()};
    if (!merged.bad_source) return merged.status;
    needs_copy_[file.path] = false;  // Iceberg lists the file itself, as Delta does
    return {};
}

Result<Deleted> IcebergCopies::expire(Io& io, const DeltaLog& log, const KeeperSettings& settings) {
    const WallMs before{std::max<int64_t>(io.wall().value, 0) - settings.history_ms};
    std::set<std::string> needed;
    for (const auto& [path, file] : log.snapshot().files) {
        if (!is_own_file_name(path)) needed.insert(hash_of_path(path));
    }
    for (const auto& [path, removed] : log.snapshot().removed) {
        if (!is_own_file_name(path) && removed.deleted >= before) needed.insert(hash_of_path(path));
    }
    std::vector<std::string> keys;
    MILLRACE_TRY(visit_copies(io, log, [&](const auto& hash, const auto& entry) {
        if (entry.modified < before && !needed.contains(hash) &&
            keys.size() < settings.limits.deletions)
            keys.push_back(entry.key);
    }));
    return delete_objects(io, keys, keys.size() >= settings.limits.deletions);
}

}  // namespace millrace::table
