// src/table/iceberg_view.cc: publishes Iceberg snapshots, and deletes superseded ones.
#include "table/iceberg_view.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "millrace/base/encoding.h"
#include "table/iceberg_steps.h"

namespace millrace::table {
namespace {

std::string iceberg_key(const DeltaLog& log, std::string_view name) {
    return fmt::format("{}/_iceberg/metadata/{}", log.folder(), name);
}

std::string metadata_file_key(const DeltaLog& log, int64_t number) {
    return iceberg_key(log, fmt::format("v{}.metadata.json", number));
}

std::string copied_file_key(const DeltaLog& log, int64_t number) {
    return log.key(fmt::format("metadata/v{}.metadata.json", number));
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

std::string hint_key(const DeltaLog& log) { return iceberg_key(log, "version-hint.text"); }

}  // namespace

int64_t IcebergView::version() const {
    return metadata_.snapshots.empty() ? -1 : metadata_.snapshots.back().id - 1;
}

Status IcebergView::publish(Io& io, const DeltaLog& log, KeeperFiles& files,
                            const KeeperSettings& settings) {
    if (listed_ && io.now() - *listed_ >= milliseconds(settings.limits.expiry_every_ms))
        listed_.reset();
    // The hint saves a listing while it names what this object knows.
    std::optional<std::string> hint;
    if (!listed_ || version() >= log.snapshot().version) {
        const auto response = io.store(env::ObjectRequest::get(hint_key(log)));
        if (!response.ok() && response.outcome != env::ObjectOutcome::NotFound)
            return failure(response);
        hint = response.bytes;
        if (hint != std::to_string(number_)) listed_.reset();
    }
    const std::string location = absolute_location(settings, log.key("_iceberg"));
    for (int attempt = 0; attempt < kPublishAttemptsMax; ++attempt) {
        if (!listed_) MILLRACE_TRY(find_newest(io, log));
        if (metadata_.uuid != log.snapshot().metadata.id || metadata_.location != location) {
            metadata_ = {log.snapshot().metadata.id, location, {}, {}};
            manifests_.reset();
        }
        // An older release has written a file without the properties.
        const bool lacks_properties =
            version() == log.snapshot().version &&
            metadata_.properties != shown_properties(log.snapshot().metadata.configuration);
        if (version() < log.snapshot().version || lacks_properties) {
            MILLRACE_TRY(copies_.update(io, log, files));
            MILLRACE_TRY_ASSIGN(const bool put, put_next(io, log, settings, hint));
            if (!put) continue;
        }
        return put_hints(io, log, settings, hint == std::to_string(number_));
    }
    return {};
}

Status IcebergView::put_hints(Io& io, const DeltaLog& log, const KeeperSettings& settings,
                              bool has_hint) {
    const std::string number = std::to_string(number_);
    std::vector<env::ObjectRequest> hints;
    if (!has_hint) hints.push_back(env::ObjectRequest::put(hint_key(log), number));
    if (copied_ != number_ && version() == log.snapshot().version) {
        IcebergMetadata copy = metadata_;
        copy.location = absolute_location(settings, log.folder());
        const auto put = io.store(env::ObjectRequest::put(
            copied_file_key(log, number_), iceberg_metadata_text(copy, log.schema())));
        if (!put.ok()) return failure(put);
        hints.push_back(env::ObjectRequest::put(log.key("metadata/version-hint.text"), number));
    }
    for (const env::ObjectResponse& response : io.store_all(hints)) {
        if (!response.ok()) return failure(response);
    }
    if (version() == log.snapshot().version) copied_ = number_;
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
    copied_ = 0;  // VACUUM of another program deletes copies that are old
    listed_ = began;
    return {};
}

/// The next metadata file, snapshot by snapshot.
class IcebergView::Draft {
  public:
    Draft(Io& io, const DeltaLog& log, const KeeperSettings& settings, const IcebergView& view,
          std::optional<FilesByPath> before)
        : metadata(view.metadata_), io_(io), log_(log), settings_(settings), copies_(view.copies_) {
        if (!before) return;
        files_ = *std::move(before);
        const auto is_live = [this](const auto& file) { return files_.contains(file.first); };
        size_t listed = 0;
        if (view.manifests_) manifests = *view.manifests_;
        for (const Manifest& manifest : manifests)
            listed += static_cast<size_t>(std::ranges::count_if(manifest.live, is_live));
        const auto is_current = [&](const Manifest& one) {
            return std::ranges::all_of(one.live, is_live);
        };
        if (listed == files_.size() && std::ranges::all_of(manifests, is_current)) return;
        // Another keeper wrote the current snapshot. Which one added a file is not known.
        manifests.clear();
        for (const auto& [path, file] : files_)
            unlisted_[path] = metadata.snapshots.back().id;
    }

    /// Returns the puts of the snapshot's manifest and its list.
    Result<std::vector<env::ObjectRequest>> add(const IcebergStep& step) {
        IcebergSnapshot snapshot;
        snapshot.id = step.version + 1;
        snapshot.time = io_.wall();
        snapshot.schema_id = metadata.use_schema(log_.schema());
        snapshot.operation = step.operation;
        if (!metadata.snapshots.empty()) {
            snapshot.parent = metadata.snapshots.back().id;
            snapshot.time = std::max(snapshot.time, metadata.snapshots.back().time);
        }
        open_manifests(step);
        std::vector<env::ObjectRequest> puts;
        MILLRACE_TRY(add_manifest(step, snapshot, puts));
        std::vector<ManifestFile> list;
        for (const Manifest& manifest : manifests) {
            list.push_back(manifest.file);
            snapshot.total.add(manifest.file.of(EntryStatus::Existing));
            snapshot.total.add(manifest.file.of(EntryStatus::Added));
        }
        snapshot.oldest_manifest = list.empty() ? snapshot.id : list.front().snapshot;
        const std::string key = new_avro_key(log_, "snap-", snapshot.id, io_.rng());
        puts.push_back(
            env::ObjectRequest::put(key, manifest_list_bytes(list, snapshot.id, io_.rng())));
        snapshot.manifest_list = absolute_location(settings_, key);
        const WallMs oldest{std::max<int64_t>(io_.wall().value, 0) - settings_.history_ms};
        metadata.add(std::move(snapshot), settings_.limits.snapshots, oldest);
        return puts;
    }

    IcebergMetadata metadata;
    std::vector<Manifest> manifests;

  private:
    /// Drops the manifests that the step's manifest replaces. Their files are then unlisted.
    void open_manifests(const IcebergStep& step) {
        const bool are_many = manifests.size() >= settings_.limits.manifests;
        const WallMs now = io_.wall();
        std::erase_if(manifests, [&](const Manifest& manifest) {
            const auto is_in_it = [&](const auto& file) {
                return manifest.live.contains(file.first);
            };
            // An old manifest would keep expire() from deleting any later one.
            const bool is_old =
                now.value - manifest.written.value >= settings_.limits.superseded_ms;
            const bool goes = are_many || is_old || manifest.live.empty() ||
                              std::ranges::any_of(step.removed, is_in_it);
            if (goes) unlisted_.insert(manifest.live.begin(), manifest.live.end());
            return goes;
        });
    }

    Status add_manifest(const IcebergStep& step, IcebergSnapshot& snapshot,
                        std::vector<env::ObjectRequest>& puts) {
        Manifest manifest{{{}, 0, snapshot.id, snapshot.id}, io_.wall(), {}};
        std::vector<ManifestEntry> entries;
        for (const auto& [path, added_by] : std::exchange(unlisted_, {})) {
            const bool goes = step.removed.contains(path);
            MILLRACE_TRY(add_entry(goes ? EntryStatus::Deleted : EntryStatus::Existing, added_by,
                                   *files_.at(path), manifest, entries));
            if (goes) files_.erase(path);
        }
        for (const auto& [path, file] : step.added) {
            files_[path] = file;
            MILLRACE_TRY(add_entry(EntryStatus::Added, snapshot.id, *file, manifest, entries));
        }
        if (entries.empty()) return {};
        snapshot.added = manifest.file.of(EntryStatus::Added);
        snapshot.deleted = manifest.file.of(EntryStatus::Deleted);
        const std::string key = new_avro_key(log_, "m-", snapshot.id, io_.rng());
        std::string bytes =
            manifest_bytes(entries, snapshot.id, metadata.schema_json(snapshot.schema_id),
                           snapshot.schema_id, io_.rng());
        manifest.file.location = absolute_location(settings_, key);
        manifest.file.size = static_cast<int64_t>(bytes.size());
        puts.push_back(env::ObjectRequest::put(key, std::move(bytes)));
        manifests.push_back(std::move(manifest));
        return {};
    }

    Status add_entry(EntryStatus status, int64_t added_by, const AddFile& file, Manifest& manifest,
                     std::vector<ManifestEntry>& entries) const {
        const std::optional<int64_t> rows = record_count(file);
        if (!rows) {
            return failure(Errc::Unsupported,
                           fmt::format("Iceberg needs the row count of {}, which the log lacks",
                                       log_.key(file.path)),
                           "wait until the file is rewritten, or run OPTIMIZE on the table");
        }
        const std::string plain = percent_decoded(file.path);
        const env::ObjectEntry* const copy = copies_.find(file.path);
        const std::string key = copy != nullptr ? copy->key : log_.key(plain);
        const int64_t size = copy != nullptr ? static_cast<int64_t>(copy->size) : file.size;
        entries.push_back({status, added_by,
                           is_inside(file.path) ? absolute_location(settings_, key) : plain, size,
                           *rows, column_facts(file.stats, log_.schema())});
        manifest.file.of(status).add({1, *rows, size});
        if (status == EntryStatus::Deleted) return {};
        manifest.live[file.path] = added_by;
        manifest.file.lowest_sequence = std::min(manifest.file.lowest_sequence, added_by);
        return {};
    }

    Io& io_;
    const DeltaLog& log_;
    const KeeperSettings& settings_;
    const IcebergCopies& copies_;
    FilesByPath files_;                        // the live ones
    std::map<std::string, int64_t> unlisted_;  // of those, the ones that are in no manifest
};

Result<bool> IcebergView::put_next(Io& io, const DeltaLog& log, const KeeperSettings& settings,
                                   std::optional<std::string>& hint) {
    IcebergSteps steps =
        version() < log.snapshot().version ? iceberg_steps(log, version()) : IcebergSteps();
    Draft draft(io, log, settings, *this, std::move(steps.before));
    draft.metadata.properties = shown_properties(log.snapshot().metadata.configuration);
    for (const IcebergStep& step : steps.steps) {
        MILLRACE_TRY_ASSIGN(std::vector<env::ObjectRequest> requests, draft.add(step));
        const size_t puts = requests.size();
        if (!hint) requests.push_back(env::ObjectRequest::get(hint_key(log)));
        const std::vector<env::ObjectResponse> responses = io.store_all(requests);
        for (size_t i = 0; i < responses.size(); ++i) {
            const bool lacks_hint =
                i == puts && responses[i].outcome == env::ObjectOutcome::NotFound;
            if (!responses[i].ok() && !lacks_hint) return failure(responses[i]);
        }
        if (hint) continue;
        hint = responses.back().bytes;
        if (hint == std::to_string(number_)) continue;
        listed_.reset();
        return false;
    }
    const auto response = io.store(env::ObjectRequest::put_if_absent(
        metadata_file_key(log, number_ + 1), iceberg_metadata_text(draft.metadata, log.schema())));
    if (!response.ok()) {
        listed_.reset();
        if (response.outcome == env::ObjectOutcome::Conflict) return false;
        return failure(response);
    }
    ++number_;
    metadata_ = std::move(draft.metadata);
    if (!steps.steps.empty()) manifests_ = std::move(draft.manifests);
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
        if (number >= oldest_kept) break;
        keys.push_back(copied_file_key(log, number));
        keys.push_back(metadata_file_key(log, number));
    }
    bool more = keys.size() >= 2 * limits.deletions;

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
