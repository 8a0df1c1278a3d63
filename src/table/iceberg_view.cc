// src/table/iceberg_view.cc: publishes Iceberg snapshots, and deletes superseded ones.
#include "table/iceberg_view.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "millrace/base/encoding.h"

namespace millrace::table {
namespace {

std::string iceberg_key(const DeltaLog& log, std::string_view name) {
    return fmt::format("{}/_iceberg/metadata/{}", log.folder(), name);
}

std::string metadata_file_key(const DeltaLog& log, int64_t number) {
    return iceberg_key(log, fmt::format("v{}.metadata.json", number));
}

std::string new_avro_key(const DeltaLog& log, std::string_view kind, int64_t snapshot, Rng& rng) {
    return iceberg_key(log, fmt::format("{}{:020}-{}.avro", kind, snapshot, random_uuid(rng)));
}

std::string absolute_location(const KeeperSettings& settings, std::string_view key) {
    const std::string& store = settings.store_location;
    return fmt::format("{}{}{}", store, store.ends_with('/') ? "" : "/", key);
}

Status visit_metadata_files(Io& io, const DeltaLog& log,
                            const std::function<void(int64_t, WallMs)>& visit) {
    const std::string prefix = iceberg_key(log, "v");
    return visit_objects(io, prefix, [&](const env::ObjectEntry& entry) {
        const auto number = number_after(entry.key, prefix);
        if (number && entry.key == metadata_file_key(log, *number)) visit(*number, entry.modified);
        return true;
    });
}

/// One that is gone or damaged has no snapshots.
Result<IcebergMetadata> read_metadata_file(Io& io, const DeltaLog& log, int64_t number) {
    const auto response = io.store(env::ObjectRequest::get(metadata_file_key(log, number)));
    if (!response.ok() && response.outcome != env::ObjectOutcome::NotFound) {
        return failure(response);
    }
    return parse_iceberg_metadata(response.bytes).value_or(IcebergMetadata{});
}

Status put_iceberg_object(Io& io, const std::string& key, std::string bytes) {
    const auto response = io.store(env::ObjectRequest::put(key, std::move(bytes)));
    return response.ok() ? Status() : failure(response);
}

/// Stops at the limit, whatever another writer put into the statistics.
int64_t capped_sum(int64_t sum, int64_t more) {
    return sum + std::clamp<int64_t>(more, 0, INT64_MAX - sum);
}

}  // namespace

int64_t IcebergView::version() const {
    return metadata_.snapshots.empty() ? -1 : metadata_.snapshots.back().id - 1;
}

Status IcebergView::publish(Io& io, const DeltaLog& log, const KeeperSettings& settings) {
    const std::string hint_key = iceberg_key(log, "version-hint.text");
    const auto hint = io.store(env::ObjectRequest::get(hint_key));
    if (!hint.ok() && hint.outcome != env::ObjectOutcome::NotFound) return failure(hint);
    // The hint saves a listing while it names what this object knows.
    if (hint.bytes != std::to_string(number_) ||
        (listed_ && io.now() - *listed_ >= milliseconds(settings.limits.expiry_every_ms))) {
        listed_.reset();
    }
    const std::string location = absolute_location(settings, log.key("_iceberg"));
    for (int attempt = 0; attempt < kPublishAttemptsMax; ++attempt) {
        if (!listed_) MILLRACE_TRY(find_newest(io, log));
        if (metadata_.uuid != log.snapshot().metadata.id || metadata_.location != location) {
            metadata_ = {log.snapshot().metadata.id, location, {}, {}};
            manifests_.reset();
        }
        if (version() < log.snapshot().version) {
            MILLRACE_TRY_ASSIGN(const bool put, put_next(io, log, settings));
            if (!put) continue;
        }
        if (hint.bytes == std::to_string(number_)) break;
        return put_iceberg_object(io, hint_key, std::to_string(number_));
    }
    return {};
}

Status IcebergView::find_newest(Io& io, const DeltaLog& log) {
    const Instant began = io.now();
    int64_t highest = 0;
    MILLRACE_TRY(visit_metadata_files(
        io, log, [&](int64_t number, WallMs) { highest = std::max(highest, number); }));
    IcebergMetadata found;
    if (highest > 0) {
        MILLRACE_TRY_ASSIGN(found, read_metadata_file(io, log, highest));
    }
    if (found != metadata_) manifests_.reset();
    metadata_ = std::move(found);
    number_ = highest;
    listed_ = began;
    return {};
}

std::vector<IcebergView::Manifest> IcebergView::kept_manifests(const Snapshot& snapshot,
                                                               const KeeperLimits& limits,
                                                               WallMs now) const {
    std::vector<Manifest> kept;
    if (!manifests_ || manifests_->size() >= limits.manifests) return kept;
    for (const Manifest& manifest : *manifests_) {
        // An old manifest would keep expire() from deleting any later one.
        if (now.value - manifest.written.value >= limits.superseded_ms) continue;
        if (std::all_of(manifest.paths.begin(), manifest.paths.end(),
                        [&](const std::string& path) { return snapshot.files.contains(path); })) {
            kept.push_back(manifest);
        }
    }
    return kept;
}

Result<bool> IcebergView::put_next(Io& io, const DeltaLog& log, const KeeperSettings& settings) {
    const Snapshot& delta = log.snapshot();
    IcebergMetadata next = metadata_;
    IcebergSnapshot snapshot;
    snapshot.id = delta.version + 1;
    snapshot.time = io.wall();
    snapshot.schema_id = next.use_schema(log.schema());
    std::vector<Manifest> manifests = kept_manifests(delta, settings.limits, snapshot.time);
    snapshot.append =
        next.snapshots.empty() || (manifests_ && manifests_->size() == manifests.size());
    Manifest added{{}, snapshot.time, {}};
    if (!next.snapshots.empty()) {
        snapshot.parent = next.snapshots.back().id;
        snapshot.time = std::max(snapshot.time, next.snapshots.back().time);
    }

    std::set<std::string_view> covered;
    for (const Manifest& manifest : manifests)
        covered.insert(manifest.paths.begin(), manifest.paths.end());
    std::vector<ManifestEntry> entries;
    for (const auto& [path, file] : delta.files) {
        snapshot.bytes = capped_sum(snapshot.bytes, file.size);
        if (covered.contains(path)) continue;
        const FileFacts facts = file_facts(file.stats);
        if (!facts.rows) {
            return failure(Errc::Unsupported,
                           fmt::format("Iceberg needs the row count of {}, which the log lacks",
                                       log.key(path)),
                           "wait until the file is rewritten, or run OPTIMIZE on the table");
        }
        const std::string plain = percent_decoded(path);
        entries.push_back({is_inside(path) ? absolute_location(settings, log.key(plain)) : plain,
                           file.size, facts});
        added.paths.push_back(path);
        added.file.rows = capped_sum(added.file.rows, *facts.rows);
    }
    if (!entries.empty()) {
        const std::string key = new_avro_key(log, "m-", snapshot.id, io.rng());
        std::string bytes = manifest_bytes(entries, next.schema_json(snapshot.schema_id),
                                           snapshot.schema_id, io.rng());
        added.file.location = absolute_location(settings, key);
        added.file.size = static_cast<int64_t>(bytes.size());
        added.file.snapshot = snapshot.id;
        added.file.files = static_cast<int64_t>(entries.size());
        MILLRACE_TRY(put_iceberg_object(io, key, std::move(bytes)));
        manifests.push_back(std::move(added));
    }

    std::vector<ManifestFile> list;
    for (const Manifest& manifest : manifests) {
        list.push_back(manifest.file);
        snapshot.files += manifest.file.files;
        snapshot.rows = capped_sum(snapshot.rows, manifest.file.rows);
    }
    snapshot.oldest_manifest = list.empty() ? snapshot.id : list.front().snapshot;
    const std::string list_key = new_avro_key(log, "snap-", snapshot.id, io.rng());
    MILLRACE_TRY(
        put_iceberg_object(io, list_key, manifest_list_bytes(list, snapshot.id, io.rng())));
    snapshot.manifest_list = absolute_location(settings, list_key);

    next.add(std::move(snapshot), settings.limits.snapshots);
    const auto response = io.store(env::ObjectRequest::put_if_absent(
        metadata_file_key(log, number_ + 1), iceberg_metadata_text(next, log.schema())));
    if (!response.ok()) {
        listed_.reset();
        if (response.outcome == env::ObjectOutcome::Conflict) return false;
        return failure(response);
    }
    ++number_;
    metadata_ = std::move(next);
    manifests_ = std::move(manifests);
    return true;
}

Result<Deleted> IcebergView::expire(Io& io, const DeltaLog& log, const KeeperLimits& limits) const {
    if (metadata_.snapshots.empty()) return Deleted{};
    // The newest file that is old enough has been the current one since, or a later one has.
    const WallMs before{io.wall().value - limits.superseded_ms};
    int64_t oldest_kept = 0;
    std::set<int64_t> lowest;
    MILLRACE_TRY(visit_metadata_files(io, log, [&](int64_t number, WallMs modified) {
        if (modified < before && number <= number_) oldest_kept = std::max(oldest_kept, number);
        lowest.insert(number);
        if (lowest.size() > limits.deletions) lowest.erase(std::prev(lowest.end()));
    }));
    if (oldest_kept == 0) return Deleted{};
    std::vector<std::string> keys;
    for (const int64_t number : lowest) {
        if (number < oldest_kept) keys.push_back(metadata_file_key(log, number));
    }
    bool more = keys.size() >= limits.deletions;

    MILLRACE_TRY_ASSIGN(const IcebergMetadata kept, read_metadata_file(io, log, oldest_kept));
    if (!more && !kept.snapshots.empty() && kept.uuid == metadata_.uuid) {
        const IcebergSnapshot& first = kept.snapshots.front();
        const IcebergSnapshot& ours = metadata_.snapshots.front();
        const std::pair<const char*, int64_t> kinds[] = {
            {"snap-", std::min(first.id, ours.id)},
            {"m-", std::min(first.oldest_manifest, ours.oldest_manifest)}};
        for (const auto& kind : kinds) {
            const std::string prefix = iceberg_key(log, kind.first);
            size_t found = 0;
            MILLRACE_TRY(visit_objects(io, prefix, [&](const env::ObjectEntry& entry) {
                const auto id = number_after(entry.key, prefix);
                if (!id || *id >= kind.second) return !id;
                if (entry.modified >= before) return true;
                keys.push_back(entry.key);
                return ++found < limits.deletions;
            }));
            more = more || found >= limits.deletions;
        }
    }
    return delete_objects(io, keys, more);
}

}  // namespace millrace::table
