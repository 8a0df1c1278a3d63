// tests/unit/storage/journal_world.h: the stores of several shards in one log directory, with
// journals.
//
// Disk completions and background work wait in one pool, from which a test takes them in any order.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "millrace/storage/journal.h"
#include "storage/journal_files.h"
#include "unit/storage/log_fixture.h"

namespace millrace::storage {

inline constexpr const char* kJournalDirectory = "/data";
inline constexpr Uuid kJournalDirectoryId{3, 4};

class EventPool final : public env::Timers, public env::Background {
  public:
    explicit EventPool(support::StubClock& clock) : clock_(clock) {}

    env::TimerId arm(Instant when, MoveFunction<void()> fire) override {
        timers_[++last_timer_] = {when, std::move(fire)};
        return last_timer_;
    }
    void cancel(env::TimerId id) override { timers_.erase(id); }
    void post(MoveFunction<void()> task) override { posted_.push_back(std::move(task)); }
    void run(MoveFunction<void()> work, MoveFunction<void()> done) override {
        add([this, first = std::move(work), then = std::move(done)]() mutable {
            first();
            add(std::move(then));
        });
    }
    void add(MoveFunction<void()> event) { events_.push_back(std::move(event)); }

    void end_event() {
        while (!posted_.empty()) {
            MoveFunction<void()> task = std::move(posted_.front());
            posted_.pop_front();
            task();
        }
    }
    /// False: nothing was waiting.
    bool run_one(Rng& rng) {
        end_event();
        const auto due = std::ranges::find_if(
            timers_, [&](const auto& timer) { return timer.second.first <= clock_.now(); });
        if (due == timers_.end() && events_.empty()) return false;
        MoveFunction<void()> event;
        if (due != timers_.end()) {
            event = std::move(due->second.second);
            timers_.erase(due);
        } else {
            const auto at =
                events_.begin() + static_cast<std::ptrdiff_t>(rng.below(events_.size()));
            event = std::move(*at);
            events_.erase(at);
        }
        event();
        end_event();
        return true;
    }
    size_t timer_count() const { return timers_.size(); }
    void drop_all() {
        events_.clear();
        posted_.clear();
    }

  private:
    support::StubClock& clock_;
    std::map<env::TimerId, std::pair<Instant, MoveFunction<void()>>> timers_;
    env::TimerId last_timer_ = 0;
    std::deque<MoveFunction<void()>> posted_;
    std::vector<MoveFunction<void()>> events_;
};

/// A group that a replay would read.
struct StoredGroup {
    std::string journal;
    uint64_t position = 0;
    GroupHeader header;
};

class JournalWorld {
  public:
    explicit JournalWorld(uint64_t seed = 1) : rng(seed) {
        disk.set_post([this](MoveFunction<void()> event) { pool.add(std::move(event)); });
        EXPECT_TRUE(disk.make_directories(kJournalDirectory).ok() && disk.sync_directory("/").ok());
        config->segment_index_bytes = 4096;
        config->flush_messages = 1;
    }

    void make_stores(uint32_t shards) {
        for (uint32_t shard = 0; shard < shards; ++shard) {
            LogStore::Options options;
            options.path = kJournalDirectory;
            options.open_files_max = 8;
            options.default_config = config;
            options.on_failure = [this](Status status) { failures.push_back(std::move(status)); };
            options.journal = {shard, kJournalDirectoryId, journal_bytes, bypass_bytes,
                               checkpoint_interval};
            const env::Env env{clock, pool, disk, pool, shards_, peers_, rng.next()};
            stores.push_back(std::make_unique<LogStore>(env, std::move(options)));
        }
    }
    LogStore& store_of(const TopicPartition& partition, const Uuid& topic_id) {
        return *stores[(topic_id.low + static_cast<uint64_t>(partition.partition.value)) %
                       stores.size()];
    }
    /// Nothing: the process is only killed.
    void crash(std::optional<support::CrashStyle> style) {
        pool.drop_all();
        stores.clear();
        failures.clear();
        style ? disk.crash(*style, rng) : disk.kill_process();
        disk.clear_faults();
    }
    Result<JournalReplay> replay() {
        return replay_journals(disk, kJournalDirectory, kJournalDirectoryId, clock.wall());
    }
    Result<Log*> load(const TopicPartition& partition, const Uuid& topic_id,
                      const JournalReplay& replayed, bool heals = false) {
        LogLoadJob::Input input;
        input.directory = folder(partition);
        input.partition = partition;
        input.config = config;
        input.heals = input.replicated = heals;
        if (replayed.durable_ends.contains(partition))
            input.durable_below = replayed.durable_ends.at(partition);
        input.high_watermark = checkpointed_watermark;
        input.now = clock.wall();
        LogStore& store = store_of(partition, topic_id);
        auto job = store.make_load_job(std::move(input));
        job->run();
        return store.adopt(std::move(job));
    }
    void settle() {
        while (pool.run_one(rng)) {}
    }
    Status stop_cleanly() {
        std::vector<Status> closed;
        for (const auto& store : stores)
            store->close_all_async(clock.wall(), 2,
                                   [&](Status status) { closed.push_back(std::move(status)); });
        settle();
        EXPECT_EQ(closed.size(), stores.size());
        for (const Status& status : closed)
            MILLRACE_TRY(status);
        return remove_journals(disk, kJournalDirectory);
    }

    static std::string folder(const TopicPartition& partition) {
        return join_path(kJournalDirectory, partition.to_string());
    }
    JournalFiles journals() { return find_journals(disk, kJournalDirectory).value(); }
    /// Oldest first.
    std::vector<StoredGroup> live_groups(const std::string& journal) {
        const std::string bytes = disk.contents(journal);
        JournalHead head;
        for (size_t i = 0; i < kJournalHeads; ++i) {
            const auto read =
                read_journal_head(ByteView(bytes).from(journal_head_position(i, bytes.size())));
            if (read && read->tail_sequence >= head.tail_sequence) head = *read;
        }
        std::vector<StoredGroup> groups;
        for (size_t at = kJournalBlockBytes; at < bytes.size(); at += kJournalBlockBytes) {
            const auto header = read_group_header(ByteView(bytes).from(at), head.run_id);
            if (header && header->sequence >= head.tail_sequence)
                groups.push_back({journal, at, *header});
        }
        std::ranges::sort(groups, {},
                          [](const StoredGroup& group) { return group.header.sequence; });
        return groups;
    }
    /// The data files of a folder, by path.
    std::map<std::string, std::string> segments_in(const std::string& path) {
        std::map<std::string, std::string> segments;
        const auto entries = disk.list(path);
        for (const env::DirectoryEntry& entry :
             entries.ok() ? *entries : std::vector<env::DirectoryEntry>{}) {
            if (entry.name.ends_with(".log"))
                segments[path + "/" + entry.name] = disk.contents(path + "/" + entry.name);
        }
        return segments;
    }

    Rng rng;
    support::SimDisk disk;
    support::StubClock clock;
    EventPool pool{clock};
    std::shared_ptr<LogConfig> config = std::make_shared<LogConfig>();
    uint64_t journal_bytes = 256 << 10;
    uint64_t bypass_bytes = 4096;
    Duration checkpoint_interval = seconds(30);
    Offset checkpointed_watermark{0};
    std::vector<Status> failures;
    std::vector<std::unique_ptr<LogStore>> stores;

  private:
    support::OneShard shards_;
    support::NoPeers peers_;
};

}  // namespace millrace::storage
