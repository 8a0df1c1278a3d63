// src/table/delta_log.cc: committing to a Delta log, and the tables that Millrace may write.
#include "millrace/table/delta_log.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/backoff.h"
#include "millrace/base/crc32c.h"
#include "millrace/columns/keyed.h"
#include "table/features.h"
#include "table/skipping.h"

namespace millrace::table {
namespace {

constexpr std::string_view kCureSeparator = "\nfix: ";
constexpr const char* kLastColumnIdKey = "millrace.lastColumnId";
/// The same as a `txn`, which RESTORE does not take back. Iceberg must never see an id twice.
constexpr const char* kLastColumnIdTxn = "millrace.lastColumnId";
constexpr const char* kColumnTypesKey = "millrace.columnTypes";
constexpr const char* kAnotherNameCure = "set table.name to a folder that is not in use";
constexpr const char* kUndoCure = "undo that change, or set table.name to build a new table";
constexpr int kProbeAttemptsMax = 5;
constexpr Backoff kCommitPause{milliseconds(10), seconds(1)};
/// Pages of a folder that are searched for another program's files before a table is made there.
constexpr int kFolderPagesMax = 10;

/// A checksum of the ids and types of the columns up to `last_id`. It lets a node that never saw
/// the earlier schema notice that another writer dropped a column or changed its type.
std::string column_types_checksum(const columns::Schema& schema, int32_t last_id) {
    std::map<int32_t, std::string> types;
    std::vector<const columns::Field*> open;
    open.reserve(schema.fields.size());
    for (const columns::Field& field : schema.fields)
        open.push_back(&field);
    while (!open.empty()) {
        const columns::Field& field = *open.back();
        open.pop_back();
        if (field.id > last_id) continue;
        const columns::Kind kind = field.type.kind;
        types[field.id] = kind == columns::Kind::Struct  ? "struct"
                          : kind == columns::Kind::Array ? "array"
                          : kind == columns::Kind::Map   ? "map"
                                                         : columns::type_name(field.type);
        for (const columns::Field& child : field.type.children)
            open.push_back(&child);
    }
    std::string text;
    for (const auto& [id, type] : types)
        text += fmt::format("{}:{};", id, type);
    return fmt::format("{:08x}", crc32c(ByteView(text)));
}

std::map<std::string, std::string> owner_properties(const Owner& owner) {
    return {{"millrace.cluster", owner.cluster},
            {"millrace.topic", owner.topic},
            {"millrace.format", owner.format}};
}

bool is_decoding(const Metadata& metadata, const Owner& owner) {
    const auto found = metadata.configuration.find("millrace.format");
    return found != metadata.configuration.end() &&
           found->second == owner.format + std::string(columns::kDecodingSuffix);
}

int32_t last_column_id(const Metadata& metadata) {
    int32_t last_id = 0;
    if (const auto found = metadata.configuration.find(kLastColumnIdKey);
        found != metadata.configuration.end())
        std::from_chars(found->second.data(), found->second.data() + found->second.size(), last_id);
    return last_id;
}

int32_t highest_column_id(const Snapshot& snapshot) {
    const int64_t noted =
        std::clamp<int64_t>(snapshot.txn(kLastColumnIdTxn).value_or(0), 0, INT32_MAX);
    return std::max(last_column_id(snapshot.metadata), static_cast<int32_t>(noted));
}

Status check_table_owner(const std::string& folder, const Metadata& metadata, const Owner& owner) {
    for (const auto& [name, value] : owner_properties(owner)) {
        const auto found = metadata.configuration.find(name);
        if (found == metadata.configuration.end()) {
            return failure(Errc::AlreadyExists,
                           fmt::format("the folder {} holds a Delta table that Millrace did not "
                                       "make: it has no property {}",
                                       folder, name),
                           kAnotherNameCure);
        }
        if (found->second == value || (name == "millrace.format" && is_decoding(metadata, owner)))
            continue;
        return failure(
            Errc::AlreadyExists,
            fmt::format("the table {} has {}={}, not {}", folder, name, found->second, value),
            name == "millrace.format"
                ? "set table.name to build a new table; or set table.enable=false, and then "
                  "true together with the old table.format"
                : kAnotherNameCure);
    }
    return {};
}

/// Topic ids are random too, so offsets of this topic prove the owner of a table without a marker.
Status check_table_marker(const std::string& folder, const Snapshot& snapshot, const Owner& owner) {
    const auto has_txn = [&snapshot](std::string_view prefix) {
        const auto found = snapshot.txns.lower_bound(std::string(prefix));
        return found != snapshot.txns.end() && found->first.starts_with(prefix);
    };
    if (!has_txn("millrace:") || has_txn(owner.topic_txns)) return {};
    if (owner.marker_txn.empty() ? !has_txn(kMarkerTxnPrefix) : has_txn(owner.marker_txn))
        return {};
    return failure(Errc::AlreadyExists,
                   fmt::format("the table {} lacks this cluster's marker, so another cluster with "
                               "the id {} may have written it",
                               folder, owner.cluster),
                   "set table.name to build a new table; if this cluster replaces one that lost "
                   "its disks, first see `millrace tier restore`");
}

bool is_own_file_name(std::string_view name) {
    constexpr size_t kLength = 49;  // part-UUID.parquet
    return name.size() == kLength && name.starts_with("part-") && name.ends_with(".parquet") &&
           name[13] == '-';
}

}  // namespace

void put_columns(Metadata& metadata, const columns::Schema& schema, bool has_files) {
    if (!has_files)
        metadata.configuration[kSkippingColumnsKey] = SkippingColumns().list({}, schema);
    metadata.schema_string = columns::to_schema_string(schema);
    metadata.configuration[kLastColumnIdKey] = std::to_string(schema.last_id);
    metadata.configuration[kColumnTypesKey] = column_types_checksum(schema, schema.last_id);
}

Status failure(Errc errc, const std::string& cause, const std::string& cure) {
    return {errc, cure.empty() ? cause : fmt::format("{}{}{}", cause, kCureSeparator, cure)};
}

Status failure(const env::ObjectResponse& response) {
    Errc errc = Errc::Disconnected;
    const char* cure = "check the store with `millrace store check URL`; capture goes on by itself";
    switch (response.outcome) {
        case env::ObjectOutcome::Cancelled: return {Errc::Cancelled, response.problem};
        case env::ObjectOutcome::NotFound: errc = Errc::NotFound; break;
        case env::ObjectOutcome::Conflict: errc = Errc::AlreadyExists; break;
        case env::ObjectOutcome::Denied: errc = Errc::Permission; break;
        case env::ObjectOutcome::NoStore:
        case env::ObjectOutcome::Invalid: errc = Errc::InvalidInput; break;
        default: break;
    }
    return failure(errc, response.problem, response.fix.empty() ? cure : response.fix);
}

Paused explain(const Status& status) {
    const std::string& text = status.message();
    const size_t at = text.rfind(kCureSeparator);
    if (at == std::string::npos) return {text, {}};
    return {text.substr(0, at), text.substr(at + kCureSeparator.size())};
}

std::string random_uuid(Rng& rng) {
    const uint64_t high = (rng.next() & ~uint64_t{0xf000}) | 0x4000;
    const uint64_t low = (rng.next() >> 2) | (uint64_t{1} << 63);
    return fmt::format("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", high >> 32, (high >> 16) & 0xffff,
                       high & 0xffff, low >> 48, low & 0xffff'ffff'ffff);
}

std::string new_file_name(Rng& rng) { return fmt::format("part-{}.parquet", random_uuid(rng)); }

DeltaLog::DeltaLog(std::string folder, Owner owner)
    : folder_(std::move(folder)), owner_(std::move(owner)) {}

std::string DeltaLog::key(std::string_view path) const {
    return fmt::format("{}/{}", folder_, path);
}

std::string DeltaLog::entry_key(int64_t version) const {
    return fmt::format("{}/_delta_log/{:020}.json", folder_, version);
}

std::string DeltaLog::checkpoint_key(int64_t version) const {
    return fmt::format("{}/_delta_log/{:020}.checkpoint.parquet", folder_, version);
}

std::string DeltaLog::last_checkpoint_key() const { return key("_delta_log/_last_checkpoint"); }

void DeltaLog::note_checkpoint(int64_t version, WallMs removed_since) {
    checkpoint_version_ = std::max(checkpoint_version_, version);
    std::erase_if(snapshot_.removed,
                  [&](const auto& file) { return file.second.deleted < removed_since; });
}

void DeltaLog::check_invariants() const {
    MILLRACE_ASSERT(snapshot_.rows >= 0, "a file takes away only the rows that it added");
    if (!is_verifying()) return;
    MILLRACE_ASSERT(!own_, "puts are remembered only during their commit");
    int64_t rows = 0;
    for (const auto& [path, file] : snapshot_.files) {
        MILLRACE_ASSERT(!snapshot_.removed.contains(path), "a file is live or removed");
        rows += record_count(file).value_or(0);
    }
    MILLRACE_ASSERT(rows == snapshot_.rows, "the rows are those of the live files");
}

Status DeltaLog::check_table() {
    if (snapshot_.version < 0) return {};
    const Metadata& metadata = snapshot_.metadata;
    MILLRACE_TRY(check_table_owner(folder_, metadata, owner_));
    MILLRACE_TRY(check_table_marker(folder_, snapshot_, owner_));
    const auto refuse = [this](const std::string& why) {
        return failure(Errc::Unsupported, fmt::format("the table {} {}", folder_, why), kUndoCure);
    };
    if (const std::string why = unsupported_feature(snapshot_); !why.empty()) {
        return refuse(why);
    }
    const int32_t highest_id = highest_column_id(snapshot_);
    if (metadata == schema_source_ && highest_id <= schema_.last_id) return {};

    const int32_t last_id = last_column_id(metadata);
    if (last_id <= 0) return refuse(fmt::format("has no valid property {}", kLastColumnIdKey));
    auto schema = columns::parse_schema_string(metadata.schema_string, highest_id);
    if (!schema) return refuse("has a schema that cannot be written: " + schema.status().message());
    const auto checksum = metadata.configuration.find(kColumnTypesKey);
    if (checksum != metadata.configuration.end() && !checksum->second.empty() &&
        checksum->second != column_types_checksum(*schema, last_id)) {
        const Status named = columns::check_columns(schema_, *schema);
        return refuse("has a column that another writer removed or gave another type" +
                      (named.ok() ? "" : ": " + named.message()));
    }
    ids_committed_ = schema->last_id == highest_id;
    schema_ = std::move(*schema);
    schema_.is_decoding = is_decoding(metadata, owner_);
    schema_source_ = metadata;
    return {};
}

Status DeltaLog::check_folder(Io& io) const {
    env::ObjectRequest request = env::ObjectRequest::list(key(""));
    for (int page = 0; page < kFolderPagesMax; ++page) {
        const env::ObjectResponse response = io.store(request);
        if (!response.ok()) return failure(response);
        for (const env::ObjectEntry& entry : response.entries) {
            const std::string_view name = std::string_view(entry.key).substr(request.key.size());
            const bool hidden = name.starts_with('_') || name.starts_with('.') ||
                                name.starts_with("metadata/v");  // Iceberg's
            if (hidden || entry.size == 0 || is_own_file_name(name)) continue;
            return failure(Errc::AlreadyExists,
                           fmt::format("the folder {} holds files of another program, such as {}",
                                       folder_, name),
                           kAnotherNameCure);
        }
        if (response.next_page.empty()) break;
        request.page = response.next_page;
    }
    return {};
}

Status DeltaLog::probe(Io& io) {
    // The object stays: if a node removed it, both puts of another node could succeed.
    int written = 0;
    for (int attempt = 1; !probed_; ++attempt) {
        const env::ObjectResponse response = io.store(env::ObjectRequest::put_if_absent(
            key("_millrace_probe"), "Millrace tests conditional writes with this object.\n"));
        probed_ = response.outcome == env::ObjectOutcome::Conflict;
        if (response.ok() && ++written == 2) {
            return failure(Errc::Unsupported,
                           "the store overwrites objects in spite of If-None-Match, so commits "
                           "could be lost",
                           "upgrade the store, or use one that supports conditional writes");
        }
        const bool again =
            response.outcome == env::ObjectOutcome::Unclear && attempt < kProbeAttemptsMax;
        if (!probed_ && !response.ok() && !again) return failure(response);
    }
    return {};
}

Result<Outcome> DeltaLog::commit(Io& io, const Proposal& proposal, WallMs written,
                                 bool has_caught_up) {
    if (!has_caught_up) MILLRACE_TRY(catch_up(io));
    Result<Outcome> outcome = propose(io, proposal, written);
    own_.reset();
    check_invariants();
    return outcome;
}

Result<Outcome> DeltaLog::propose(Io& io, const Proposal& proposal, WallMs written) {
    for (int attempt = 0; attempt < kCommitAttemptsMax; ++attempt) {
        std::optional<Actions> actions = proposal(snapshot_);
        // Only version 0 may be put where there is no table, as after the folder was deleted.
        if (!actions || (snapshot_.version < 0 && !actions->protocol)) return Outcome::GivenUp;
        MILLRACE_TRY(probe(io));
        const WallMs now = io.wall();
        if (!actions->adds.empty() || (actions->info && actions->info->dead_letters)) {
            if (now.value - written.value > kUncommittedAgeMaxMs) {
                return failure(Errc::TimedOut, "files were not committed within an hour",
                               "check the speed of the store; the records are written again");
            }
        }
        if (const int32_t last_id =
                last_column_id(actions->metadata ? *actions->metadata : snapshot_.metadata);
            last_id > snapshot_.txn(kLastColumnIdTxn).value_or(columns::kOpId)) {
            actions->txns.push_back({kLastColumnIdTxn, last_id, now});
        }
        if (!actions->info) actions->info.emplace();
        actions->info->timestamp = now;
        actions->info->id = random_uuid(io.rng());
        MILLRACE_TRY_ASSIGN(const bool committed, put_next(io, action_lines(*actions), attempt));
        if (committed) return Outcome::Committed;
    }
    return failure(Errc::Busy,
                   fmt::format("{} attempts to commit to {} lost to other writers or had no answer",
                               kCommitAttemptsMax, folder_),
                   "check the store, or raise table.commit.interval.ms");
}

Result<bool> DeltaLog::put_next(Io& io, const std::string& entry, int attempt) {
    // An entry that cannot be read back would end the table for every reader and writer.
    MILLRACE_TRY_ASSIGN(const Actions actions, parse_actions(entry));
    const int64_t version = snapshot_.version + 1;
    // An earlier put of this version may still arrive, so its text is remembered too.
    if (!own_ || own_->version != version) own_ = OwnEntry{version, {}, false};
    own_->texts.push_back(entry);

    const auto response = io.store(env::ObjectRequest::put_if_absent(entry_key(version), entry));
    if (response.outcome == env::ObjectOutcome::Conflict ||
        response.outcome == env::ObjectOutcome::Unclear) {
        io.pause(kCommitPause.jittered(attempt + 1, io.rng()));
    } else if (!response.ok()) {
        return failure(response);
    } else if (follows_anchor(io)) {
        apply_next(actions, entry);
        anchor_ = tip_;
        const Status checked = check_table();
        is_writable_ = checked.ok();
        return checked.ok() ? Result<bool>(true) : checked;
    }

    // Otherwise the log decides. The refresh also finds out whether the version
    // before is still there.
    MILLRACE_TRY(refresh(io));
    if (!own_->read) return false;
    // A cleaner that deletes out of order can leave the version before. It needs a checkpoint.
    const auto last = last_checkpoint(io);
    if (last && *last < version) return true;
    anchor_.reset();
    own_.reset();
    if (!last) return last.status();
    MILLRACE_TRY(refresh(io));
    return false;
}

Status DeltaLog::create(Io& io, const columns::Schema& schema) {
    MILLRACE_TRY(catch_up(io));
    if (snapshot_.version >= 0) return {};
    MILLRACE_TRY(check_folder(io));
    Actions first;
    first.info.emplace().operation = "CREATE TABLE";
    first.protocol.emplace();
    Metadata& metadata = first.metadata.emplace();
    metadata.id = random_uuid(io.rng());
    metadata.created = io.wall();
    metadata.configuration = owner_properties(owner_);
    if (schema.is_decoding) metadata.configuration["millrace.format"] += columns::kDecodingSuffix;
    put_columns(metadata, schema, false);
    const auto unless_there = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        if (snapshot.version >= 0) return std::nullopt;
        return first;
    };
    return commit(io, unless_there, io.wall()).status();
}

Result<Outcome> DeltaLog::add_columns(Io& io, const std::vector<columns::Field>& wanted) {
    const auto missing = [&](const Snapshot& snapshot) -> std::optional<Actions> {
        columns::Schema schema = schema_;
        if (!columns::add_columns(schema, wanted) && ids_committed_) return std::nullopt;
        Actions actions;
        actions.info.emplace().operation = "ADD COLUMNS";
        put_columns(actions.metadata.emplace(snapshot.metadata), schema, !snapshot.files.empty());
        return actions;
    };
    return commit(io, missing, io.wall());
}

}  // namespace millrace::table
