// tests/support/sim_disk.h: an env::FileSystem in memory that crashes, tears writes and fails.
//
// The simulator's disk, and the disk of storage's crash tests. Every file and directory has two
// images: the present one, which reads see, and the durable one, which a crash falls back to.
// Fault model:
//  - crash: per 4 KiB page written since the last sync, the new contents, the old ones, or a mix of
//    512-byte sectors survive; a file's size falls back to any size between the two; of a
//    directory's unsynced creations, removals and renames a prefix survives (as with a journal),
//    a rename whole or not at all;
//  - errors: the Nth operation fails (a failed write may leave a part), the disk is full, a hook
//    decides;
//  - bit rot: flip_bit changes both images; make_unreadable fails the reads of one page.
// Deterministic: all choices come from the Rng the caller gives. One thread.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/env/disk.h"

namespace millrace::support {

enum class DiskOp {
    Open,
    Read,
    Create,
    Write,
    Truncate,
    Sync,
    SyncAsync,
    Rename,
    Remove,
    MakeDirectory,
    List,
    Stat,
    SetModified,
    SyncDirectory,
};

enum class CrashStyle {
    DropUnsynced,  // the worst orderly case: only what was synced
    KeepUnsynced,  // the page cache survived
    Random,        // per page, per sector, per directory operation
};

struct SimNode;
class SimFile;

class SimDisk final : public env::FileSystem {
  public:
    static constexpr size_t kPageBytes = 4096;
    static constexpr size_t kSectorBytes = 512;
    static constexpr int kFirstDescriptor = 1 << 20;
    static constexpr uint64_t kEndless = uint64_t{1} << 50;  // capacity, unless a test says less

    SimDisk();
    ~SimDisk() override;
    SimDisk(const SimDisk&) = delete;
    SimDisk& operator=(const SimDisk&) = delete;

    // --- env::FileSystem
    Result<std::shared_ptr<env::File>> open(const std::string& path, env::OpenMode mode) override;
    Status rename(const std::string& from, const std::string& to) override;
    Status remove(const std::string& path) override;
    Status make_directories(const std::string& path) override;
    Result<std::vector<env::DirectoryEntry>> list(const std::string& directory) override;
    Result<std::optional<env::FileInfo>> stat(const std::string& path) override;
    Status set_modified(const std::string& path, WallMs modified) override;
    Status sync_directory(const std::string& directory) override;
    Result<env::SpaceInfo> space(const std::string& path) override;
    /// Pages that count as used. They survive every crash.
    std::unique_ptr<env::SpaceReserve> reserve(const std::string& directory) override;
    Result<std::unique_ptr<env::FileLock>> lock(const std::string& path) override;

    // --- the world's side
    /// Where completions of sync_async and write_async go; without it they wait for run_posted().
    void set_post(MoveFunction<void(MoveFunction<void()>)> post) { post_ = std::move(post); }
    /// Runs what waits, also what that adds; returns how many ran.
    size_t run_posted();
    void set_wall(MoveFunction<WallMs()> wall) { wall_ = std::move(wall); }
    /// Called before a folder is made.
    void set_on_new_folder(MoveFunction<void(const std::string& path)> watcher) { on_new_folder_ = std::move(watcher); }
    /// The checkpoint file beside a partition's folder that has a line of that partition; empty: none.
    std::string checkpoint_naming(const std::string& folder) const;
    /// Asked at each look whether bytes are in memory: true sends the reader to load them first.
    void set_cold(MoveFunction<bool()> cold) { cold_ = std::move(cold); }
    /// Asked whether a write to that path may wait: true sends the writer to write_async.
    void set_slow(MoveFunction<bool(const std::string& path)> slow) { slow_ = std::move(slow); }
    /// Writes that somebody made, or waited for, on the spot although they may wait. Counted by asking.
    void count_waits() { waits_ = 0; }
    uint64_t waits() const { return waits_.value_or(0); }
    /// Calls of write_async so far.
    uint64_t writes_beside() const { return writes_beside_; }
    /// Open files get descriptors, as if a sendfile of the world's knew them by open_file().
    void give_descriptors() { has_descriptors_ = true; }
    static env::File* open_file(int descriptor);

    /// Power failure: unsynced state is decided by `style`, open files and locks are dead.
    void crash(CrashStyle style, Rng& rng);
    /// kill -9: open files and locks are dead, everything written stays in the page cache.
    void kill_process();

    // --- faults
    /// Operations that change something (creations, writes, truncations, syncs, renames, removals)
    /// so far; the unit of halt_after and fail_at.
    uint64_t steps() const { return steps_; }
    /// After that many steps in total, nothing works any more, until crash or kill_process.
    void halt_after(uint64_t steps) { halt_after_ = steps; }
    bool halted() const { return halt_after_ && steps_ >= *halt_after_; }
    /// Step number `step` (counted from 1) fails; half of a write's bytes are written.
    void fail_at(uint64_t step, Errc errc) { fail_at_ = {step, errc}; }
    /// Called before every operation, also reads; a Status makes the operation fail.
    using Hook = MoveFunction<std::optional<Status>(DiskOp, const std::string& path)>;
    void set_hook(Hook hook) { hook_ = std::move(hook); }
    void set_capacity_bytes(uint64_t bytes) { capacity_bytes_ = bytes; }
    void clear_faults();
    /// Syncs of paths that contain this succeed without effect; "" ends it. Outlives clear_faults:
    /// a liar is no fault that heals, but a bug that a test of tests plants.
    void lie_about_syncs(std::string part_of_path) { sync_lie_ = std::move(part_of_path); }
    /// Likewise: write_async says that it is done while the bytes are still the process's.
    void lie_about_writes() { write_lie_ = true; }
    /// Likewise: sync_async of a log says that it is done, and takes effect a little later.
    void sync_after_reporting() { syncs_late_ = true; }
    /// Likewise: `filter` may change the bytes of each write_durably.
    void filter_durable_writes(MoveFunction<void(std::string&)> filter) { durable_write_filter_ = std::move(filter); }
    /// Changes one bit of the file, in both images.
    void flip_bit(const std::string& path, uint64_t byte, int bit);
    /// The file is not in memory until it has been loaded so often.
    void evict(const std::string& path, int loads);
    void flip_random_bit(const std::string& path, Rng& rng);
    /// The page with that byte is not in memory, and reads of it fail with IoError, until it is
    /// written or cut off. peek() and contents() still see it.
    void make_unreadable(const std::string& path, uint64_t byte);
    bool has_unreadable_page(const std::string& path) const;

    // --- for tests
    /// Bytes as a reader without faults sees them; fewer at the end of the file.
    std::string peek(const std::string& path, uint64_t offset, size_t size) const;
    /// The last name up to `at_most` with that suffix; empty when there is none.
    std::string peek_last_name(const std::string& directory, const std::string& at_most,
                               const std::string& suffix) const;
    /// Removes a folder and all that is in it, durably. REQUIRES: no process runs on it.
    void erase_folder(const std::string& path);
    /// Another, empty device in its place. REQUIRES: no process runs on it.
    void replace();
    /// Whole contents; empty when there is no such file.
    std::string contents(const std::string& path);
    void put(const std::string& path, const std::string& contents);  // durable at once
    void put_folder(const std::string& path);                        // likewise
    uint64_t used_bytes() const { return used_pages_ * kPageBytes; }

    uint64_t reserved_bytes(const std::string& directory) const;

    /// What a crash may undo.
    struct Unsynced {
        enum class Kind : uint8_t { Name, Removal, Contents };
        std::string name;
        Kind kind = Kind::Name;
    };
    /// Of the entries of a folder.
    std::vector<Unsynced> unsynced_in(const std::string& folder) const;

  private:
    friend class SimFile;
    friend class SimReserve;
    friend class SimWrite;
    using NodePtr = std::shared_ptr<SimNode>;
    std::optional<Status> trouble(DiskOp op, const std::string& path, bool changes,
                                  bool* partial = nullptr);
    NodePtr find(const std::string& path) const;
    bool lies(const std::string& path) const {
        return !sync_lie_.empty() && path.find(sync_lie_) != std::string::npos;
    }
    Result<NodePtr> parent_of(const std::string& path, std::string& name) const;
    void crash_node(SimNode& node, CrashStyle style, Rng& rng);
    void post(MoveFunction<void()> task);
    void free_pages(const SimNode& node);
    uint64_t pages_left() const {
        return capacity_bytes_ / kPageBytes - std::min(capacity_bytes_ / kPageBytes, used_pages_);
    }
    /// Pages set aside for what lies there; null: none.
    uint64_t* reserve_of(const std::string& path);
    WallMs wall() { return wall_ ? wall_() : WallMs{0}; }

    NodePtr root_;
    uint64_t incarnation_ = 1;  // open files of an older one are dead
    uint64_t steps_ = 0;
    uint64_t used_pages_ = 0;
    uint64_t capacity_bytes_ = kEndless;
    std::map<std::string, uint64_t> reserved_pages_;  // by directory
    std::optional<uint64_t> halt_after_;
    std::optional<std::pair<uint64_t, Errc>> fail_at_;
    Hook hook_;
    std::string sync_lie_;
    MoveFunction<void(std::string&)> durable_write_filter_;
    MoveFunction<void(MoveFunction<void()>)> post_;
    MoveFunction<WallMs()> wall_;
    MoveFunction<bool()> cold_;
    MoveFunction<void(const std::string&)> on_new_folder_;
    MoveFunction<bool(const std::string&)> slow_;
    std::optional<uint64_t> waits_;
    uint64_t writes_beside_ = 0;
    bool write_lie_ = false;
    bool syncs_late_ = false;
    bool has_descriptors_ = false;
    std::vector<MoveFunction<void()>> posted_;
    std::map<std::string, uint64_t> locks_;  // path to incarnation
};

}  // namespace millrace::support
