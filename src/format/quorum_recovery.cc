// src/format/quorum_recovery.cc: chooses the source, and rewrites its records.
#include "millrace/format/quorum_recovery.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "millrace/base/internal_topics.h"
#include "millrace/base/sha2.h"
#include "millrace/config/config.h"
#include "millrace/metadata/recovery_marks.h"
#include "millrace/metadata/snapshot.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::format {
namespace {

using metadata::kRecoveryEpochGap;
using metadata::kRecoveryIdGap;

constexpr int64_t kRecoverableIdMax = INT64_MAX / 2;

Status refuse_recovery(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

Status too_high() {
    return refuse_recovery(
        "an epoch or id of the source is too high to be raised; restore the cluster from a backup");
}

Status check_one_history(const Survivors& survivors) {
    for (const auto& [id, one] : survivors) {
        for (const auto& [other_id, other] : survivors) {
            if (one.cluster_id != other.cluster_id) {
                return refuse_recovery(
                    fmt::format("nodes {} and {} belong to different clusters; export them again "
                                "with the right configs",
                                id.value, other_id.value));
            }
            // Every log of a later epoch has the committed records.
            const bool lacks_committed = other.log.end.epoch > one.log.committed.epoch &&
                                         other.log.end.end_offset < one.log.committed.end_offset;
            if (!lacks_committed &&
                raft::compare_histories(one.log.history, other.log.history) == raft::Kinship::Same)
                continue;
            return refuse_recovery(
                fmt::format("the metadata logs of node {} ({} records) and node {} ({} records) "
                            "have different histories; "
                            "leave the wrong one out, or run --rejoin on it and export it again",
                            id.value, one.log.end.end_offset.value, other_id.value,
                            other.log.end.end_offset.value));
        }
    }
    return {};
}

int64_t stamp_of(const Survivors& survivors) {
    wire::Writer digests;
    for (const auto& [id, survivor] : survivors) {
        const auto digest = sha2(ShaKind::Sha256, encode_survivor(survivor).view());
        digests.raw({digest.data(), digest.size()});
    }
    const auto digest = sha2(ShaKind::Sha256, digests.finish_flat().view());
    return wire::Reader(ByteView(digest.data(), digest.size())).i64();
}

size_t min_isr_of(const metadata::Image& image, const std::string& topic) {
    int64_t minimum = 1;
    for (const metadata::ConfigMap* configs :
         {&image.configs.topic(topic), &image.configs.broker("")}) {
        const auto found = configs->find("min.insync.replicas");
        if (found == configs->end()) continue;
        const std::string& text = found->second;
        std::from_chars(text.data(), text.data() + text.size(), minimum);
        break;
    }
    return static_cast<size_t>(minimum);
}

class RecoveryPlanner {
  public:
    explicit RecoveryPlanner(const Survivors& survivors) : survivors_(survivors) {}

    Result<QuorumRecovery> run() {
        MILLRACE_TRY(check_one_history(survivors_));
        MILLRACE_TRY(choose_source());
        MILLRACE_TRY(choose_voters());
        unregister_lost_nodes();
        keep_remote_segments();
        const metadata::TopicsImage topics = image_.topics;
        for (const auto& [id, topic] : topics.by_id)
            MILLRACE_TRY(reset_topic(*topic));
        for (const auto& [id, survivor] : survivors_) {
            for (const auto& [folder, topic_id] : survivor.folders) {
                if (!replicas_.contains({id, folder})) plan_.unknown_folders.insert(folder);
            }
        }
        if (image_.producer_ids.next_producer_id > kRecoverableIdMax) return too_high();
        image_.producer_ids.next_producer_id += steps_ * kRecoveryIdGap;
        for (const metadata::Record& record : metadata::snapshot_records(image_))
            plan_.log.records.push_back(metadata::encode_record(record));
        return std::move(plan_);
    }

  private:
    bool can_raise(int32_t epoch) const {
        return epoch + (int64_t{2} * (steps_ + 1) * kRecoveryEpochGap) <= INT32_MAX;
    }

    /// A recovery without these nodes has used the next epochs and ids, so this one skips those
    /// too.
    void count_steps(LeaderEpoch known) {
        for (const auto& [id, survivor] : survivors_) {
            const int64_t ahead = int64_t{survivor.log.left_out_in.value} - known.value;
            if (survivor.log.left_out_in > LeaderEpoch(0))
                steps_ = std::max(steps_, static_cast<int32_t>(ahead / kRecoveryEpochGap) +
                                              metadata::kRecoveryStepsApart);
        }
    }

    Status choose_source() {
        const auto best = std::ranges::max_element(
            survivors_, {}, [](const auto& one) { return one.second.log.end; });
        if (best == survivors_.end() || best->second.records.empty())
            return refuse_recovery(
                "no survivor has metadata; add one that has, or restore the cluster from its "
                "tiered storage");
        const Survivor& source = best->second;
        plan_.source = source.id;
        raft::EpochEndOffset known = source.log.end;
        for (const auto& [id, survivor] : survivors_) {
            if (survivor.log.committed > source.log.end) plan_.knew_more.push_back(id);
            known = std::max(known, survivor.log.committed);
        }
        count_steps(known.epoch);
        if (!can_raise(known.epoch.value) || known.end_offset.value > kRecoverableIdMax)
            return too_high();
        plan_.log.origin = {stamp_of(survivors_),
                            LeaderEpoch(known.epoch.value + (steps_ * kRecoveryEpochGap))};
        plan_.log.end_offset = known.end_offset + (steps_ * kRecoveryIdGap);
        metadata::SnapshotReader reader({});
        for (const Buffer& value : source.records) {
            MILLRACE_TRY_ASSIGN(const auto record,
                                metadata::decode_record(value.view(), Offset(0)));
            MILLRACE_TRY(reader.on_record(record));
        }
        image_ = *reader.finish();
        return {};
    }

    Status choose_voters() {
        std::vector<raft::Voter> voters;
        for (const auto& [id, survivor] : survivors_) {
            if (const raft::Voter* voter = survivor.as_voter.find(id)) voters.push_back(*voter);
        }
        for (const raft::Voter& voter : voters)
            plan_.voters.push_back(voter.key.id);
        if (voters.empty())
            return refuse_recovery(
                "no survivor has the controller role; format a new controller with "
                "--no-initial-controllers, and export it too");
        plan_.log.voters = raft::VoterSet(std::move(voters));
        std::vector<raft::Voter> lost = survivors_.at(plan_.source).log.voters.voters();
        std::erase_if(lost, [this](const raft::Voter& former) {
            const raft::Voter* now = plan_.log.voters.find(former.key.id);
            return now != nullptr && (now->endpoints == former.endpoints ||
                                      !survivors_.at(former.key.id).records.empty());
        });
        plan_.log.lost_voters = raft::VoterSet(std::move(lost));
        return {};
    }

    void unregister_lost_nodes() {
        const metadata::ClusterImage before = std::exchange(image_.cluster, {});
        for (const auto& [id, broker] : before.brokers) {
            if (!survivors_.contains(id) || !survivors_.at(id).is_broker) {
                plan_.lost_brokers.push_back(id);
                continue;
            }
            auto fenced = std::make_shared<metadata::BrokerImage>(*broker);
            fenced->fenced = true;
            fenced->in_controlled_shutdown = false;
            image_.cluster.brokers.set(id, std::move(fenced));
        }
    }

    void keep_remote_segments() {
        plan_.keeps_remote_segments =
            image_.topics.find(internal_topics::kRemoteMetadata) != nullptr;
        if (!plan_.keeps_remote_segments) return;
        auto configs = std::make_shared<metadata::ConfigMap>(image_.configs.broker(""));
        (*configs)[metadata::kKeepUnknownTopicsKey] = "true";
        image_.configs.by_target.set({metadata::ConfigResource::Broker, ""}, std::move(configs));
    }

    /// The replicas that survive. If none does, a lost reassignment may have made others.
    std::vector<NodeId> keep_replicas(const std::string& folder, const Uuid& topic_id,
                                      metadata::PartitionImage& partition) {
        std::vector<NodeId> kept;
        for (const auto& [id, survivor] : survivors_) {
            const auto found = survivor.folders.find(folder);
            if (found == survivor.folders.end()) continue;
            if (found->second == topic_id || (found->second.is_zero() && partition.has_replica(id)))
                kept.push_back(id);
        }
        const auto is_stray = [&partition](NodeId id) { return !partition.has_replica(id); };
        if (!std::ranges::all_of(kept, is_stray)) std::erase_if(kept, is_stray);
        for (const NodeId id : kept) {
            replicas_.emplace(id, folder);
            if (!is_stray(id)) continue;
            partition.replicas.push_back(id);
            partition.directories.push_back(metadata::kDirectoryMigrating);
        }
        return kept;
    }

    Status reset_topic(const metadata::TopicImage& before) {
        auto topic = std::make_shared<metadata::TopicImage>(before);
        for (const auto& [index, state] : before.partitions) {
            if (!can_raise(std::max(state->leader_epoch.value, state->partition_epoch)))
                return too_high();
            auto partition = std::make_shared<metadata::PartitionImage>(*state);
            reset_partition({before.name, index}, before.id, *partition);
            topic->partitions.set(index, std::move(partition));
        }
        image_.topics.by_id.set(before.id, std::move(topic));
        return {};
    }

    /// Lost records may have changed the ISR, so no survivor stays eligible. The controller then
    /// compares the logs of all registered brokers (metadata/log_end_report.h).
    void reset_partition(const TopicPartition& name, const Uuid& topic_id,
                         metadata::PartitionImage& partition) {
        const std::string folder = name.to_string();
        const std::vector<NodeId> kept = keep_replicas(folder, topic_id, partition);
        std::vector<NodeId> kept_eligible;
        std::vector<NodeId> lost_eligible;
        for (const NodeId id : partition.replicas) {
            const bool is_kept = std::ranges::count(kept, id) > 0;
            if (partition.in_isr(id) || std::ranges::count(partition.elr, id) > 0 ||
                std::ranges::count(partition.last_eligible, id) > 0)
                (is_kept ? kept_eligible : lost_eligible).push_back(id);
        }
        ++plan_.partitions;
        if (kept.empty()) plan_.without_replica.push_back(folder);
        if (!kept.empty() && kept_eligible.empty()) plan_.out_of_sync.push_back(folder);
        if (!kept.empty() &&
            kept.size() < std::min(min_isr_of(image_, name.topic), partition.replicas.size()))
            plan_.below_min_isr.push_back(folder);
        partition.leader = kNoNode;
        partition.leader_epoch = metadata::recovered_epoch(partition.leader_epoch, steps_);
        partition.partition_epoch += steps_ * kRecoveryEpochGap;
        partition.isr = partition.elr = partition.last_known_elr = {};
        partition.last_eligible = std::move(kept_eligible);
        // Such a partition waits for a lost broker, or for an unclean election.
        if (kept.empty())
            (image_.features.elr() ? partition.elr : partition.isr) = std::move(lost_eligible);
    }

    const Survivors& survivors_;
    int32_t steps_ = 1;  // each skips the epochs and ids of one recovery
    metadata::Image image_;
    std::set<std::pair<NodeId, std::string>> replicas_;  // the folders that stay in use
    QuorumRecovery plan_;
};

}  // namespace

Result<QuorumRecovery> plan_quorum_recovery(const Survivors& survivors) {
    return RecoveryPlanner(survivors).run();
}

std::vector<NodeId> running_voters(
    const Survivors& survivors, const QuorumRecovery& plan,
    const std::function<bool(const std::string& host, int port)>& listens) {
    const raft::VoterSet& former = survivors.at(plan.source).log.voters;
    const auto is_open = [&listens](const raft::Endpoint& at) { return listens(at.host, at.port); };
    std::vector<NodeId> running;
    bool has_lost = false;
    for (const raft::Voter& voter : former.voters()) {
        if (std::ranges::none_of(voter.endpoints, is_open)) continue;
        running.push_back(voter.key.id);
        has_lost = has_lost || plan.log.lost_voters.find(voter.key.id) != nullptr;
    }
    if (!has_lost && running.size() < former.majority()) running.clear();
    return running;
}

Result<bool> check_own_export(env::FileSystem& files, const config::BrokerConfig& config,
                              const Survivors& survivors, const QuorumRecovery& plan) {
    if (!survivors.contains(config.node_id))
        return refuse_recovery(fmt::format(
            "node {} is not among the survivors; add it, or use --rejoin", config.node_id.value));
    MILLRACE_TRY_ASSIGN(const bool has_begun,
                        quorum::has_begun(files, config.metadata_log_dir, plan.log));
    if (has_begun) return true;
    MILLRACE_TRY_ASSIGN(const Survivor now, read_survivor(files, config));
    const Survivor& then = survivors.at(config.node_id);
    if (now.cluster_id == then.cluster_id && now.log.end == then.log.end &&
        now.as_voter.voters() == then.as_voter.voters())
        return false;
    return refuse_recovery(
        fmt::format("node {} has changed since its export; stop all survivors, and export them "
                    "again to an empty directory",
                    config.node_id.value));
}

Result<std::string> recover_node(env::FileSystem& files, const config::BrokerConfig& config,
                                 const Survivors& survivors, const QuorumRecovery& plan,
                                 WallMs now) {
    MILLRACE_TRY(check_own_export(files, config, survivors, plan).status());
    return quorum::replace_log(files, config.metadata_log_dir, plan.log, now);
}

Result<std::string> rejoin_node(env::FileSystem& files, const config::BrokerConfig& config,
                                WallMs now) {
    return quorum::empty_log(files, config.metadata_log_dir, now);
}

}  // namespace millrace::format
