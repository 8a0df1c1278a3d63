// tests/sim/mirror/workload.cc: records, transactions, group offsets, configs and ACLs.
#include "sim/mirror/workload.h"

#include <fmt/core.h>

#include <array>

#include "sim/mirror/acls.h"

namespace millrace::sim::mirror {
namespace {

constexpr int64_t kSharedProducerId = 7;  // in both clusters

struct ConfigChoice {
    const char* topic_key;
    const char* broker_key;
    std::array<const char*, 2> values;
};
/// No value removes or refuses a record of the run.
constexpr std::array<ConfigChoice, 9> kConfigChoices = {{
    {"retention.ms", "log.retention.ms", {"86400000", "-1"}},
    {"retention.bytes", "log.retention.bytes", {"1000000000", "2000000000"}},
    {"delete.retention.ms", "log.cleaner.delete.retention.ms", {"3600000", "172800000"}},
    {"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", {"1", "500"}},
    {"max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", {"3600000", "86400000"}},
    {"max.message.bytes", "message.max.bytes", {"500000", "3000000"}},
    {"message.timestamp.type", "log.message.timestamp.type", {"LogAppendTime", "CreateTime"}},
    {"message.timestamp.before.max.ms",
     "log.message.timestamp.before.max.ms",
     {"3600000", "7200000"}},
    {"message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms", {"60000", "7200000"}},
}};

}  // namespace

Workload::Workload(World& world, Side& source)
    : world_(world), rng_(world.rng().fork()), source_(&source), plain_{kSharedProducerId} {}

void Workload::move_to(Side& source, bool is_first_cluster) {
    source_ = &source;
    plain_ = {kSharedProducerId + (is_first_cluster ? 1 : 0)};
    is_in_transaction_ = false;
}

void Workload::act() {
    const uint64_t kind = rng_.below(23);
    if (kind < 9) {
        write(any_partition());
    } else if (kind < 13) {
        write_in_transaction();
    } else if (kind < 15) {
        end_transaction(rng_.chance(2, 3));
    } else if (kind < 17) {
        commit(kGroup);
    } else if (kind == 17) {
        commit_in_transaction(kGroup);
    } else if (kind == 18) {
        delete_records();
    } else if (kind < 21) {
        change_config();
    } else {
        change_acl();
    }
}

std::vector<Stored> Workload::draw_records(bool is_transactional) {
    std::vector<Stored> records(static_cast<size_t>(rng_.between(1, 5)));
    for (Stored& one : records) {
        one.value = fmt::format("{:040}", ++values_);
        // A transactional record would leave its key's last value open.
        one.key = is_transactional ? one.value : fmt::format("k{}", rng_.below(6));
    }
    return records;
}

std::optional<int64_t> Workload::produce(Writer& writer, const TopicPartition& partition,
                                         const std::vector<Stored>& records) {
    const std::optional<int64_t> offset = source_->write(writer, partition, records);
    History& history = history_[partition];
    world_.check(!offset || *offset >= history.end(), "M4",
                 partition.to_string() + " acknowledges a write as a duplicate");
    for (int64_t i = 0; i < std::ssize(records); ++i) {
        const Stored& one = records[static_cast<size_t>(i)];
        if (offset) history.acked[*offset + i] = one;
        if (!offset) history.unacknowledged.insert(one.value);
    }
    world_.say(fmt::format("{} ends at {}", partition.to_string(), history.end()));
    return offset;
}

std::optional<int64_t> Workload::write(const TopicPartition& partition) {
    return produce(plain_, partition, draw_records(false));
}

void Workload::write(const TopicPartition& partition, const Stored& record) {
    produce(plain_, partition, {record});
}

void Workload::join_transaction() {
    if (!std::exchange(is_in_transaction_, true)) source_->begin(transactional_);
}

void Workload::write_in_transaction() {
    const TopicPartition partition = any_partition();
    join_transaction();
    source_->add_to_transaction(transactional_, partition);
    produce(transactional_, partition, draw_records(true));
}

void Workload::end_transaction(bool commits) {
    if (!std::exchange(is_in_transaction_, false)) return;
    source_->end_transaction(transactional_, commits);
    world_.say(commits ? "the transaction is committed" : "the transaction is aborted");
}

/// Some offsets go back, as after a reset.
int64_t Workload::draw_offset(const TopicPartition& partition) {
    History& history = history_[partition];
    history.committed = rng_.between(rng_.chance(1, 4) ? 0 : history.committed, history.end());
    world_.say(fmt::format("a group commits {} for {}", history.committed, partition.to_string()));
    return history.committed;
}

void Workload::commit(const char* group) {
    const TopicPartition partition = any_partition();
    source_->commit(group, partition, draw_offset(partition));
}

void Workload::commit_in_transaction(const char* group) {
    const TopicPartition partition = any_partition();
    join_transaction();
    source_->commit_in_transaction(transactional_, group, partition, draw_offset(partition));
}

void Workload::delete_records() {
    const TopicPartition partition = all_partitions().at(rng_.below(2));
    History& history = history_[partition];
    history.deleted_below = rng_.between(history.deleted_below, history.end());
    world_.say(fmt::format("{} is to start at {}", partition.to_string(), history.deleted_below));
    source_->delete_records(partition, history.deleted_below);
}

void Workload::change_config() {
    const ConfigChoice& choice = kConfigChoices.at(rng_.below(kConfigChoices.size()));
    const char* value = rng_.chance(1, 4) ? "" : choice.values.at(rng_.below(2));
    if (rng_.chance(1, 3)) return source_->configure("", choice.broker_key, value);
    source_->configure(any_partition().topic, choice.topic_key, value);
}

void Workload::change_acl() {
    const std::vector<metadata::AclImage> all = user_acls();
    const metadata::AclImage& acl = all[rng_.below(all.size())];
    rng_.chance(1, 2) ? source_->add_acls({acl}) : source_->remove_acl(acl);
}

}  // namespace millrace::sim::mirror
