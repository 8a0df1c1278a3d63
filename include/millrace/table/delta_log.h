// include/millrace/table/delta_log.h: one Delta table's log: loading it, and committing to it.
//
// Every failure is a Status that `explain` turns into the cause and the cure of a pause.
// After a failure the object can be used again.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "millrace/columns/schema.h"
#include "millrace/table/actions.h"
#include "millrace/table/io.h"

namespace millrace::table {

/// Versions that one commit may lose to other writers, or leave unclear, before it fails.
inline constexpr int kCommitAttemptsMax = 30;
/// A file that was written longer ago is never committed: the keeper may take it for an orphan.
inline constexpr int64_t kUncommittedAgeMaxMs = 3'600'000;
/// Keys of one listing.
inline constexpr size_t kListedKeysMax = 2'000'000;

struct Paused {
    std::string cause;
    std::string cure;  // may be empty
};
Status failure(Errc errc, const std::string& cause, const std::string& cure);
/// Of a response that is not Done.
Status failure(const env::ObjectResponse& response);
Paused explain(const Status& status);

inline constexpr std::string_view kMarkerTxnPrefix = "millrace:cluster:";

/// Whose table it is: `millrace.cluster`, `millrace.topic` and `millrace.format`.
struct Owner {
    std::string cluster;
    std::string topic;
    std::string format;
    /// Ids of `txn` actions, by which the table is told from that of another cluster of the same
    /// id.
    std::string marker_txn{};  // empty: the cluster has no marker
    std::string topic_txns{};  // how those of the topic's offsets begin; empty: none is looked at
    bool operator==(const Owner&) const = default;
};

/// The actions to commit on top of this snapshot, or nothing to give up. Asked before each attempt.
using Proposal = std::function<std::optional<Actions>(const Snapshot&)>;

enum class Outcome : uint8_t {
    Committed,
    GivenUp,  // after an unclear answer the actions may be in the log all the same
};

/// What one version did to the live files.
struct FileChanges {
    int64_t version = 0;
    std::vector<std::string> added{};
    std::vector<AddFile> removed{};
    bool data_change = false;
    /// Files that it rewrote or deleted although an earlier version had replaced them.
    std::vector<std::string> removed_again{};
};

class DeltaLog {
  public:
    /// `folder` is the table's name: no slash.
    DeltaLog(std::string folder, Owner owner);

    /// Reads the new versions, or the whole log. Fails if this owner may not write the table.
    /// A table that does not exist is no failure: its version is -1.
    Status refresh(Io& io);
    /// refresh(), in one round trip if nothing has changed. It can miss versions while the log is
    /// being cleaned, so nothing may be deleted on its word. A commit finds that out.
    Status catch_up(Io& io);
    /// The requests of that round trip, for a caller who sends others with them. May be empty.
    std::vector<env::ObjectRequest> glance() const;
    bool shows_no_change(std::span<const env::ObjectResponse> glanced) const;
    /// Catches up, and puts the proposal as the next version until that succeeds or it gives up.
    /// `written` is when the oldest added file was begun. The snapshot has the commit afterwards.
    Result<Outcome> commit(Io& io, const Proposal& proposal, WallMs written,
                           bool has_caught_up = false);
    /// Catches up, and makes version 0 with these columns unless the table exists.
    Status create(Io& io, const columns::Schema& schema);
    /// Commits the missing ones of these columns, and ids for those of other writers. Gives up
    /// when nothing is missing.
    Result<Outcome> add_columns(Io& io, const std::vector<columns::Field>& wanted);
    /// Fails if the store ignores the condition of a put. Asks it only until it has passed.
    Status probe(Io& io);
    void check_invariants() const;

    const Snapshot& snapshot() const { return snapshot_; }
    /// Columns that another writer added have ids here. The log has them if ids_committed().
    const columns::Schema& schema() const { return schema_; }
    bool ids_committed() const { return ids_committed_; }
    /// Of consecutive versions up to the snapshot's. There may be none.
    const std::deque<FileChanges>& latest_changes() const { return changes_; }
    /// Forgets those up to `version`, and keeps more of the later ones from now on.
    void forget_changes(int64_t version);
    /// When deltalake last ran OPTIMIZE, as far as this object has read the log's entries.
    std::optional<WallMs> optimized_by_delta_rs() const { return optimized_by_delta_rs_; }
    bool ends_with_foreign_entry() const { return last_foreign_version_ == snapshot_.version; }
    /// The newest checkpoint that this object has loaded or was told of, or -1.
    int64_t checkpoint_version() const { return checkpoint_version_; }
    /// Also forgets the files that were removed before `removed_since`.
    void note_checkpoint(int64_t version, WallMs removed_since);

    const std::string& folder() const { return folder_; }
    std::string key(std::string_view path) const;       // FOLDER/path
    std::string entry_key(int64_t version) const;       // FOLDER/_delta_log/N.json
    std::string checkpoint_key(int64_t version) const;  // FOLDER/_delta_log/N.checkpoint.parquet
    std::string last_checkpoint_key() const;

  private:
    /// An object of the log. Versions are deleted oldest first: while it stands, no later one was.
    struct Anchor {
        std::string key;
        std::optional<uint32_t> checksum;  // of an entry's text; a checkpoint only has to exist
    };
    /// The puts of the running commit for one version.
    struct OwnEntry {
        int64_t version = -1;
        std::vector<std::string> texts;
        bool read = false;  // the snapshot has one of them
    };

    /// Starts again from the newest readable checkpoint. Returns a version that must be reached.
    Result<int64_t> load(Io& io, Status& damage);
    Result<int64_t> last_checkpoint(Io& io) const;
    /// With `may_skip` it drops the anchor and stops if a checkpoint is far ahead.
    Status read_new_versions(Io& io, bool may_skip);
    void apply_next(const Actions& actions, std::string_view text);
    env::ObjectRequest anchor_request() const;
    bool is_anchor(const env::ObjectResponse& response) const;
    Result<bool> anchor_stands(Io& io) const;
    /// After a put that succeeded: whether it went to the end of this log.
    bool follows_anchor(Io& io) const;
    Result<Outcome> propose(Io& io, const Proposal& proposal, WallMs written);
    /// Whether the entry has become the next version.
    Result<bool> put_next(Io& io, const std::string& entry, int attempt);
    /// Removes the own entry, which was put where the log had been cleaned or deleted.
    Status withdraw(Io& io);
    Status check_folder(Io& io) const;
    Status check_table();

    std::string folder_;
    Owner owner_;
    Snapshot snapshot_;
    std::optional<Anchor> anchor_;  // where the last good refresh ended; none: load anew
    Anchor tip_;                    // where the snapshot ends
    int64_t loaded_version_ = -1;
    int64_t checkpoint_version_ = -1;
    columns::Schema schema_;
    Metadata schema_source_;  // what schema_ was made from
    bool ids_committed_ = true;
    bool probed_ = false;
    bool is_writable_ = false;  // the last refresh succeeded
    std::deque<FileChanges> changes_;
    bool keeps_more_changes_ = false;
    std::optional<WallMs> optimized_by_delta_rs_;
    int64_t last_foreign_version_ = -1;
    std::optional<OwnEntry> own_;
};

/// Sets the schema and the properties that describe it. In a table with files, the keeper decides
/// which columns readers may skip files by.
void put_columns(Metadata& metadata, const columns::Schema& schema, bool has_files);

/// A random id in the form 8-4-4-4-12.
std::string random_uuid(Rng& rng);
/// "part-UUID.parquet".
std::string new_file_name(Rng& rng);
/// The objects whose keys begin with `prefix` and sort after `after`, through all pages.
Result<std::vector<env::ObjectEntry>> list_objects(Io& io, const std::string& prefix,
                                                   const std::string& after);

}  // namespace millrace::table
