// src/broker/directory_requests.cc: questions about log directories to all shards, put together.
#include "millrace/broker/directory_requests.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "millrace/broker/directory_keeper.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/disk.h"

namespace millrace::broker {

namespace {

using Wanted = std::optional<std::set<TopicPartition>>;

bool by_partition(const LogDescription& a, const LogDescription& b) { return a.partition < b.partition; }

/// In order of their partitions, a future copy behind its log.
std::vector<LogDescription> describe_logs(Shard& shard, LogDir& dir, const Wanted& asked) {
    std::vector<LogDescription> logs;
    if (!dir.online) return logs;
    const auto describe = [&](const storage::Log& log, bool is_future, int64_t lag) {
        logs.push_back(
            {log.partition(), static_cast<int64_t>(log.size_bytes()), lag, is_future});
    };
    const auto describe_current = [&](const storage::Log& log) {
        describe(log, false, std::max<int64_t>(log.high_watermark() - log.log_end_offset(), 0));
    };
    if (asked) {  // some of very many
        for (const TopicPartition& partition : *asked) {
            if (const storage::Log* log = dir.store->find(partition)) describe_current(*log);
        }
    } else {
        logs.reserve(dir.store->size());
        dir.store->for_each(describe_current);
    }
    const size_t current_logs = logs.size();
    dir.store->for_each_future([&](storage::Log& log) {
        if (asked && !asked->contains(log.partition())) return;
        Partition* current = shard.partition(log.topic_id(), log.partition().partition);
        describe(log, true,
                 current == nullptr ? -1 : current->log().log_end_offset() - log.log_end_offset());
    });
    if (logs.size() > current_logs) std::stable_sort(logs.begin(), logs.end(), by_partition);
    return logs;
}

/// What every shard says alike.
DirectoryDescription describe_directory(Shard& shard, const LogDir& dir) {
    DirectoryDescription description;
    description.path = dir.path;
    description.online = dir.online;
    if (!dir.online) return description;
    description.takes_records = dir.space.takes(storage::SpaceUse::Records);
    const Result<env::SpaceInfo> space = shard.env().files.space(dir.path);
    if (!space.ok()) return description;
    description.total_bytes = static_cast<int64_t>(space->total_bytes);
    description.usable_bytes = static_cast<int64_t>(space->usable_bytes);
    return description;
}

}  // namespace

void describe_directories(Shard& here, Wanted asked,
                          MoveFunction<void(std::vector<DirectoryDescription>)> done) {
    using LogsOfShard = std::vector<std::vector<LogDescription>>;  // by directory
    here.shards().call_all<LogsOfShard>(
        [asked = std::move(asked)](Shard& shard) {
            LogsOfShard logs;
            for (const auto& dir : shard.log_dirs().dirs()) {
                logs.push_back(describe_logs(shard, *dir, asked));
            }
            return logs;
        },
        [&here, done = std::move(done)](std::vector<LogsOfShard> shards) mutable {
            std::vector<DirectoryDescription> directories;
            for (const auto& dir : here.log_dirs().dirs()) {
                DirectoryDescription& all =
                    directories.emplace_back(describe_directory(here, *dir));
                for (LogsOfShard& logs : shards) {
                    auto& some = logs[directories.size() - 1];
                    if (all.logs.empty()) {
                        all.logs = std::move(some);
                        continue;
                    }
                    const auto end = static_cast<std::ptrdiff_t>(all.logs.size());
                    std::move(some.begin(), some.end(), std::back_inserter(all.logs));
                    std::inplace_merge(all.logs.begin(), all.logs.begin() + end, all.logs.end(), by_partition);
                }
            }
            done(std::move(directories));
        });
}

void move_to_directories(Shard& here, std::vector<DirectoryMove> moves,
                         MoveFunction<void(std::vector<ErrorCode>)> done) {
    using Answers = std::vector<std::optional<ErrorCode>>;  // nothing: of another shard
    const size_t count = moves.size();
    here.shards().call_all<Answers>(
        [moves = std::move(moves)](Shard& shard) {
            Answers answers;
            for (const DirectoryMove& move : moves) {
                const TopicPartition& name = move.partition;
                const metadata::TopicImage* topic =
                    shard.image().topics.find(std::string_view(name.topic));
                // The wish for a topic that is yet to come is remembered by all.
                const bool ours = topic == nullptr || shard.shards().owner(topic->id, name.partition) ==
                                                          shard.shards().here();
                answers.push_back(ours ? std::optional(shard.alter_log_dir(name, move.path, move.may_rebuild))
                                       : std::nullopt);
            }
            return answers;
        },
        [count, done = std::move(done)](const std::vector<Answers>& shards) mutable {
            std::vector<ErrorCode> errors(count, ErrorCode::UnknownTopicOrPartition);
            for (const Answers& answers : shards) {
                for (size_t i = 0; i < count; ++i) errors[i] = answers[i].value_or(errors[i]);
            }
            done(std::move(errors));
        });
}

std::pair<size_t, size_t> logs_read_at_start(const Shard& control) { return control.directory_keeper->logs_read(); }

}  // namespace millrace::broker
