// src/broker/log_dirs.cc: one shard's logs in the node's directories: taken in, checked on, closed.
#include "millrace/broker/log_dirs.h"

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/directory_keeper.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"log_dirs"};
constexpr size_t kOpenFilesMin = 16;

bool is_cordoned(const std::vector<std::string>& cordoned, const std::string& path) {
    return std::any_of(cordoned.begin(), cordoned.end(),
                       [&](const std::string& name) { return name == "*" || name == path; });
}
}  // namespace

LogDirs::LogDirs(const env::Env& env, const config::BrokerConfig& config, Shards& shards,
                 const OpenedDirs& opened, Events events)
    : env_(env),
      config_(config),
      shards_(shards),
      events_(std::move(events)),
      here_(shards.here()),
      cluster_id_(opened.cluster_id) {
    for (const OpenedDirs::Dir& dir : opened.dirs) {
        auto mine = std::make_unique<LogDir>();
        mine->id = dir.id;
        mine->path = dir.path;
        mine->online = dir.online;
        mine->failure = dir.failure;
        mine->reserve = dir.reserve;
        mine->damaged_journals = dir.damaged_journals;
        dirs_.push_back(std::move(mine));
        if (dir.online) open_store(*dirs_.back());
    }
    opening_ = false;
}

LogDirs::~LogDirs() { alive_.end(); }

void LogDirs::open_store(LogDir& dir) {
    dir.space = storage::FreeSpace(config_.number("log.dir.min.free.bytes"));
    storage::LogStore::Options options;
    options.path = dir.path;
    options.open_files_max = std::max<size_t>(
        kOpenFilesMin, config_.log_open_files_max / config_.log_dirs.size() / shards_.count());
    options.default_config = std::make_shared<storage::LogConfig>();
    options.on_failure = [this, path = dir.path](const Status& status) { fail(path, status); };
    if (config_.text("log.journal.enable") == "true") options.journal = journal_options(dir);
    dir.store = std::make_unique<storage::LogStore>(env_, std::move(options));
    measure(dir);
}

storage::JournalOptions LogDirs::journal_options(const LogDir& dir) const {
    storage::JournalOptions options;
    options.shard = here_.value;
    options.directory_id = dir.id;
    options.file_bytes =
        storage::journal_file_bytes(static_cast<uint64_t>(config_.number("log.journal.bytes")), shards_.count());
    options.bypass_bytes = static_cast<uint64_t>(config_.number("log.journal.bypass.bytes"));
    options.checkpoint_interval = milliseconds(config_.number("log.journal.checkpoint.ms"));
    // Other shards may create theirs at the same time.
    options.has_space = [&dir, bytes = options.file_bytes * shards_.count()] { return dir.space.takes_journals(bytes); };
    return options;
}

size_t LogDirs::place_of(const LogDir& dir) const {
    const auto found = std::find_if(dirs_.begin(), dirs_.end(),
                                    [&](const auto& other) { return other.get() == &dir; });
    return static_cast<size_t>(found - dirs_.begin());
}

LogDir* LogDirs::find(const Uuid& id) {
    for (const auto& dir : dirs_) {
        if (dir->id == id) return dir.get();
    }
    return nullptr;
}

LogDir* LogDirs::find_path(const std::string& path) {
    for (const auto& dir : dirs_) {
        if (dir->path == path) return dir.get();
    }
    return nullptr;
}

bool LogDirs::any_offline() const {
    return std::any_of(dirs_.begin(), dirs_.end(), [](const auto& dir) { return !dir->online; });
}

LogDir* LogDirs::choose(const std::vector<std::string>& cordoned) {
    LogDir* best = nullptr;
    LogDir* any = nullptr;
    // Shards begin at different ones: each counts only its own logs.
    for (size_t i = 0; i < dirs_.size(); ++i) {
        LogDir* dir = dirs_[(i + here_.value) % dirs_.size()].get();
        if (!dir->online) continue;
        if (any == nullptr) any = dir;
        if (is_cordoned(cordoned, dir->path) || !dir->space.takes(storage::SpaceUse::Records)) {
            continue;
        }
        if (best == nullptr || dir->store->size() < best->store->size()) best = dir;
    }
    return best != nullptr ? best : any;
}

void LogDirs::fail(const std::string& path, const Status& status) {
    for (size_t i = 0; i < dirs_.size(); ++i) {
        // A log reports its own folder, a store its directory.
        const std::string& dir = dirs_[i]->path;
        if (!dirs_[i]->online || (path != dir && !path.starts_with(dir + "/"))) continue;
        take_offline(i, status.to_string());
        shards_.tell(kControlShard, [i, status](Shard& control) {
            if (control.directory_keeper != nullptr) control.directory_keeper->fail(i, status);
        });
    }
}

void LogDirs::take_offline(size_t dir, const std::string& reason) {
    LogDir& at = *dirs_[dir];
    if (!std::exchange(at.online, false)) return;
    at.failure = reason;
    at.store->abandon_journal();
    events_.on_offline(at);
}

void LogDirs::checkpoint(storage::CheckpointKind kind) {
    shards_.tell(kControlShard, [kind](Shard& control) {
        if (control.directory_keeper != nullptr) control.directory_keeper->checkpoint(kind);
    });
}

std::vector<std::optional<std::vector<storage::CheckpointEntry>>> LogDirs::lines(
    storage::CheckpointKind kind) const {
    std::vector<std::optional<std::vector<storage::CheckpointEntry>>> all(dirs_.size());
    for (size_t i = 0; i < dirs_.size(); ++i) {
        if (!dirs_[i]->online) continue;
        const storage::LogStore& store = *dirs_[i]->store;
        switch (kind) {
            case storage::CheckpointKind::RecoveryPoint: all[i] = store.recovery_points(); break;
            case storage::CheckpointKind::HighWatermark: all[i] = store.high_watermarks(); break;
            case storage::CheckpointKind::LogStart: all[i] = store.log_starts(); break;
            case storage::CheckpointKind::Cleaner: break;  // the cleaners know theirs
        }
    }
    return all;
}

Result<size_t> LogDirs::adopt(size_t dir_index, std::vector<LoadedLog> loaded) {
    LogDir& dir = *dirs_[dir_index];
    size_t count = 0;
    for (LoadedLog& log : loaded) {
        if (!dir.online) return count;
        const std::string folder = log.job->input().directory;
        const storage::LoadReport report = log.job->report();
        if (log.job->input().config->withheld) {
            if (!log.is_future) dir.store->adopt_damaged(std::move(log.job));
            continue;
        }
        if (log.job->status().errc() == Errc::Corrupt) {
            if (log.is_future) {
                log_warn(kLog, "deleting the corrupt future replica {}: {}", folder, log.job->status().message());
                dir.store->remove_leftover(folder.substr(folder.rfind('/') + 1));
                remove_lines(log.job->input().partition);
            } else {
                log_error(kLog, "{} is offline: {}; its files are unchanged", folder,
                          log.job->status().message());
                dir.store->adopt_damaged(std::move(log.job));
            }
            continue;
        }
        const Result<storage::Log*> taken = log.is_future
                                                ? dir.store->adopt_future(std::move(log.job))
                                                : dir.store->adopt(std::move(log.job));
        if (!taken.ok()) {
            return Status(taken.status().errc(), folder + ": " + taken.status().message());
        }
        ++count;
        if (report.truncated_bytes > 0 || report.rebuilt_indexes > 0) {
            log_info(kLog, "{}: {} bytes scanned, {} bytes of incomplete writes truncated, {} indexes rebuilt",
                     folder, report.scanned_bytes, report.truncated_bytes, report.rebuilt_indexes);
        }
    }
    return count;
}

void LogDirs::tick() {
    for (const auto& dir : dirs_) {
        if (!dir->online) continue;
        measure(*dir);
        // On a full device what was deleted goes at once: whoever still reads has it open.
        const bool full = !dir->space.takes(storage::SpaceUse::Records);
        dir->store->tick(full ? Instant::never() : env_.clock.now());
    }
}

Instant LogDirs::wake_at() const {
    Instant when = Instant::never();
    for (const auto& dir : dirs_) {
        if (dir->online) when = std::min(when, dir->store->wake_at());
    }
    return when;
}

void LogDirs::close(Reply<std::vector<ClosedDir>> done) {
    struct Closing {
        std::vector<ClosedDir> closed;
        size_t left = 1;  // this call itself
        Reply<std::vector<ClosedDir>> done;
        ~Closing() { done.abandon(); }  // only a node that goes away drops it
    };
    auto closing = std::make_shared<Closing>();
    closing->closed.resize(dirs_.size());
    closing->done = std::move(done);
    const auto one_less = [closing] {
        if (--closing->left == 0) closing->done.send(std::move(closing->closed));
    };
    const auto parallel =
        static_cast<size_t>(std::max(1, config_.num_recovery_threads_per_data_dir));
    for (size_t i = 0; i < dirs_.size(); ++i) {
        if (!dirs_[i]->online) continue;
        ++closing->left;
        storage::LogStore& store = *dirs_[i]->store;
        closing->closed[i].high_watermarks = store.high_watermarks();
        store.close_all_async(env_.clock.wall(), parallel,
                              [this, closing, one_less, i, &store](Status status) {
                                  ClosedDir& out = closing->closed[i];
                                  out.status = std::move(status);
                                  out.recovery_points = store.recovery_points();
                                  out.log_starts = store.log_starts();
                                  out.any_damaged = store.any_damaged();
                                  dirs_[i]->online = false;
                                  one_less();
                              });
    }
    one_less();
}

}  // namespace millrace::broker
