// tests/sim/zoo.cc: the lies, one small function each.
#include "sim/zoo.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/base/uuid.h"
#include "millrace/broker/partition.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/allocate_producer_ids_response.h"
#include "millrace/wire/gen/alter_partition_request.h"
#include "millrace/wire/gen/alter_partition_response.h"
#include "millrace/wire/gen/broker_registration_request.h"
#include "millrace/wire/gen/broker_registration_response.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/end_txn_request.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/heartbeat_response.h"
#include "millrace/wire/gen/init_producer_id_response.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_commit_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"
#include "millrace/wire/gen/sync_group_response.h"
#include "millrace/wire/gen/txn_offset_commit_request.h"
#include "millrace/wire/gen/vote_response.h"
#include "millrace/wire/gen/write_txn_markers_request.h"
#include "sim/liar.h"
#include "sim/process.h"

namespace millrace::sim {

namespace {

using FetchPartition = wire::FetchResponsePartitionData;
/// Answers to followers of partitions, or of the quorum.
std::unique_ptr<Meddler> lie_to_followers(bool quorum, void (*alter)(FetchPartition&)) {
    return lie_back<wire::FetchResponse>(Who::Nodes, [=](int, wire::FetchResponse& answer) {
        for (auto& topic : answer.responses) {
            if ((topic.topic_id == kMetadataTopicId) != quorum) continue;
            for (auto& part : topic.partitions) alter(part);
        }
    });
}

constexpr size_t kEpochAt = 12;  // in a batch: not under its checksum
constexpr size_t kCrcAt = 17;
constexpr size_t kCrcFrom = 21;
constexpr size_t kTimestampAt = 27;
constexpr size_t kSequenceAt = 53;  // behind it the number of records

/// The bytes of the first batch, if there is one, to be changed.
void alter_first_batch(FetchPartition& part, void (*alter)(uint8_t* batch, size_t size)) {
    if (!part.records || part.records->empty()) return;
    std::string bytes(part.records->flatten()->text());
    if (bytes.size() < 61) return;
    auto* batch = reinterpret_cast<uint8_t*>(bytes.data());
    const size_t size = kEpochAt + static_cast<size_t>(load_big<int32_t>(batch + 8));
    if (size > bytes.size()) return;
    alter(batch, size);
    part.records = BufferChain(Buffer::copy_of(std::string_view(bytes)));
}

std::unique_ptr<Meddler> acks_one() {
    return lie_in<wire::ProduceRequest>(Who::Clients, [](int, auto& r) {
        if (r.acks == -1) r.acks = 1;
    });
}
std::unique_ptr<Meddler> min_isr_one() {
    return lie_in<wire::CreateTopicsRequest>(Who::Clients, [](int, auto& r) {
        for (auto& topic : r.topics) {
            for (auto& config : topic.configs) {
                if (config.name == "min.insync.replicas") config.value = "1";
            }
        }
    });
}
std::unique_ptr<Meddler> votes_for_all() {
    return lie_back<wire::VoteResponse>(Who::Nodes, [](int, auto& answer) {
        for (auto& topic : answer.topics) {
            for (auto& part : topic.partitions) {
                part.vote_granted = true;
                part.leader_id = -1;
            }
        }
    });
}
std::unique_ptr<Meddler> isr_accepted() {
    return lie_back<wire::AlterPartitionResponse>(Who::Nodes, [](int, auto& answer) {
        for (auto& topic : answer.topics) {
            for (auto& part : topic.partitions) {
                if (part.isr.size() < 2) continue;
                part.isr.resize(part.isr.size() - 1);  // one is said to be out that is in
            }
        }
    });
}
std::unique_ptr<Meddler> isr_refused() {
    return lie_in<wire::AlterPartitionRequest>(Who::Nodes, [](int, auto& r) {
        for (auto& topic : r.topics) {
            for (auto& part : topic.partitions) part.partition_epoch -= 1;
        }
    });
}
std::unique_ptr<Meddler> isr_early() {
    constexpr size_t kNodes = 3;
    return lie_in<wire::AlterPartitionRequest>(Who::Nodes, [](int, auto& r) {
        for (auto& topic : r.topics) {
            for (auto& part : topic.partitions) {
                auto& isr = part.new_isr_with_epochs;
                if (isr.size() + 1 != kNodes) continue;
                int32_t missing = 1 + 2 + 3;
                for (const auto& member : isr) missing -= member.broker_id;
                isr.emplace_back().broker_id = missing;
            }
        }
    });
}
std::unique_ptr<Meddler> follower_ahead() {
    return lie_in<wire::FetchRequest>(Who::Nodes, [](int, auto& r) {
        for (auto& topic : r.topics) {
            if (topic.topic_id == kMetadataTopicId) continue;
            for (auto& part : topic.partitions) part.fetch_offset += 1;
        }
    });
}
std::unique_ptr<Meddler> no_divergence() {
    return lie_in<wire::FetchRequest>(Who::Nodes, [](int, auto& r) {
        for (auto& topic : r.topics) {
            if (topic.topic_id == kMetadataTopicId) continue;
            for (auto& part : topic.partitions) part.last_fetched_epoch = -1;
        }
    });
}
std::unique_ptr<Meddler> watermark_high() {
    return lie_to_followers(false, [](FetchPartition& part) {
        if (part.error_code == 0) part.high_watermark = std::numeric_limits<int64_t>::max();
    });
}
std::unique_ptr<Meddler> quorum_watermark_high() {
    return lie_to_followers(true, [](FetchPartition& part) {
        if (part.error_code == 0 && part.high_watermark >= 0) part.high_watermark += 1000;
    });
}
std::unique_ptr<Meddler> copy_altered() {
    return lie_to_followers(false, [](FetchPartition& part) {
        alter_first_batch(part, [](uint8_t* batch, size_t size) {
            batch[kTimestampAt + 7] ^= 1;
            store_big(batch + kCrcAt, crc32c(ByteView(batch + kCrcFrom, size - kCrcFrom)));
        });
    });
}
std::unique_ptr<Meddler> copy_epoch() {
    return lie_to_followers(false, [](FetchPartition& part) {
        alter_first_batch(part, [](uint8_t* batch, size_t) {
            const auto epoch = load_big<int32_t>(batch + kEpochAt);
            if (epoch > 0) store_big(batch + kEpochAt, epoch - 1);
        });
    });
}
std::unique_ptr<Meddler> unclean_as_clean() {
    auto epochs = std::make_shared<std::map<int, int64_t>>();
    return std::make_unique<Liar<wire::BrokerRegistrationRequest, wire::BrokerRegistrationResponse>>(
        Who::Nodes,
        [epochs](int from, auto& r) {
            if (epochs->contains(from)) r.previous_broker_epoch = (*epochs)[from];
        },
        [epochs](int from, auto& answer) {
            if (answer.error_code == 0) (*epochs)[from] = answer.broker_epoch;
        });
}
std::unique_ptr<Meddler> marker_flipped() {
    return lie_in<wire::WriteTxnMarkersRequest>(Who::Nodes, [](int, auto& r) {
        for (auto& marker : r.markers) marker.transaction_result = !marker.transaction_result;
    });
}
std::unique_ptr<Meddler> marker_partition_lost() {
    return lie_in<wire::WriteTxnMarkersRequest>(Who::Nodes, [](int, auto& r) {
        for (auto& marker : r.markers) marker.producer_id += 1'000'000;
    });
}
std::unique_ptr<Meddler> read_uncommitted() {
    return lie_in<wire::FetchRequest>(Who::Clients, [](int, auto& r) { r.isolation_level = 0; });
}
/// Consumers get the log up to its end, and are told that this is the watermark.
class EarlyWatermark final : public Meddler {
  public:
    bool on_request(int, Process&, std::string&, std::string&) override { return false; }
    void on_answer(int from, Process& to, std::string_view request, std::string& answer) override {
        if (!concerns(Who::Clients, from) || !to.up()) return;
        Process* const node = &to;
        Liar<wire::FetchRequest, wire::FetchResponse>(Who::Clients, nullptr, [node](int, wire::FetchResponse& fetch) {
            for (auto& topic : fetch.responses) {
                for (auto& part : topic.partitions) serve_rest(*node, topic.topic_id, part);
            }
        }).on_answer(from, to, request, answer);
    }

  private:
    /// Older versions name topics, not ids: they are served honestly.
    static void serve_rest(Process& node, const Uuid& topic, FetchPartition& part) {
        broker::Partition* const partition = node.partition(topic, PartitionIndex(part.partition_index));
        if (part.error_code != 0 || !part.records || part.records->empty() || partition == nullptr ||
            !partition->is_leader() || partition->offline()) {
            return;
        }
        const Buffer served = *part.records->flatten();
        record::BatchIterator batches(served);
        storage::ReadInput rest;
        while (batches.next()) rest.start_offset = batches.header().next_offset();
        rest.upper_bound = partition->log().log_end_offset();
        rest.max_bytes = 1U << 20;
        if (batches.valid_bytes() != served.size() || rest.start_offset >= rest.upper_bound) return;
        const Result<storage::ReadOutcome> read = partition->log().read(rest);
        if (!read.ok() || read->error != ErrorCode::None) return;
        part.records->append(read->records);
        part.high_watermark = rest.upper_bound.value;
    }
};
std::unique_ptr<Meddler> watermark_early() { return std::make_unique<EarlyWatermark>(); }
/// Before an append, the partition forgets the sessions of its followers.
class LostWatch final : public Meddler {
  public:
    bool on_request(int from, Process& to, std::string& frame, std::string& answer) override {
        const auto forget = [&to](int, wire::ProduceRequest& request) {
            for (const auto& topic : request.topic_data) {
                for (const auto& part : topic.partition_data) {
                    broker::Partition* const partition = to.partition(topic.topic_id, PartitionIndex(part.index));
                    if (partition != nullptr) partition->watches(true).abandon_all();
                }
            }
        };
        return to.up() && lie_in<wire::ProduceRequest>(Who::Clients, forget)->on_request(from, to, frame, answer);
    }
    void on_answer(int, Process&, std::string_view, std::string&) override {}
};
std::unique_ptr<Meddler> watch_lost() { return std::make_unique<LostWatch>(); }
std::unique_ptr<Meddler> wakeup_lost() {
    return lie_back<wire::FetchResponse>(Who::Clients, [](int, auto& answer) {
        if (answer.session_id == 0) return;
        std::erase_if(answer.responses, [](const auto& topic) {
            return std::ranges::all_of(topic.partitions, [](const FetchPartition& part) {
                return part.error_code == 0 && part.high_watermark > 5;
            });
        });
    });
}
std::unique_ptr<Meddler> aborted_forgotten() {
    return lie_back<wire::FetchResponse>(Who::Clients, [](int, auto& answer) {
        for (auto& topic : answer.responses) {
            for (auto& part : topic.partitions) part.aborted_transactions.emplace();
        }
    });
}
std::unique_ptr<Meddler> offset_commit_low() {
    return lie_in<wire::OffsetCommitRequest>(Who::Clients, [](int, auto& r) {
        for (auto& topic : r.topics) {
            for (auto& part : topic.partitions) part.committed_offset -= 1;
        }
    });
}
std::unique_ptr<Meddler> txn_offset_off() {
    return lie_in<wire::TxnOffsetCommitRequest>(Who::Clients, [](int, auto& r) {
        for (auto& topic : r.topics) {
            for (auto& part : topic.partitions) part.committed_offset += 1;
        }
    });
}
std::unique_ptr<Meddler> end_flipped() {
    return lie_in<wire::EndTxnRequest>(Who::Clients,
                                       [](int, auto& r) { r.committed = !r.committed; });
}
std::unique_ptr<Meddler> member_unknown() {
    return lie_in<wire::OffsetCommitRequest>(Who::Clients, [](int, auto& r) {
        r.generation_id_or_member_epoch = -1;
        r.member_id.clear();
    });
}
std::unique_ptr<Meddler> assignment_shared() {
    auto first = std::make_shared<Buffer>();
    return lie_back<wire::SyncGroupResponse>(Who::Clients, [first](int, auto& answer) {
        if (answer.error_code != 0 || answer.assignment.size() < 24) return;
        if (first->size() == 0) *first = answer.assignment;
        answer.assignment = *first;
    });
}
std::unique_ptr<Meddler> producer_ids_again() {
    return lie_back<wire::AllocateProducerIdsResponse>(
        Who::Nodes, [](int, auto& answer) { answer.producer_id_start = 0; });
}
std::unique_ptr<Meddler> no_dedup() {
    return lie_in<wire::ProduceRequest>(Who::Clients, [](int, auto& r) {
        for (auto& topic : r.topic_data) {
            for (auto& part : topic.partition_data) {
                if (!part.records || r.transactional_id) continue;
                std::string bytes(part.records->flatten()->text());
                auto* batch = reinterpret_cast<uint8_t*>(bytes.data());
                store_big<int64_t>(batch + 43, -1);
                store_big<int16_t>(batch + 51, -1);
                store_big<int32_t>(batch + 53, -1);
                store_big(batch + kCrcAt,
                          crc32c(ByteView(batch + kCrcFrom, bytes.size() - kCrcFrom)));
                part.records = BufferChain(Buffer::copy_of(std::string_view(bytes)));
            }
        }
    });
}
std::unique_ptr<Meddler> overtaken() {
    return lie_in<wire::ProduceRequest>(Who::Clients, [](int, auto& r) {
        for (auto& topic : r.topic_data) {
            for (auto& part : topic.partition_data) {
                if (!part.records || !r.transactional_id) continue;
                std::string bytes(part.records->flatten()->text());
                auto* batch = reinterpret_cast<uint8_t*>(bytes.data());
                const auto sequence = load_big<int32_t>(batch + kSequenceAt);
                const bool single = load_big<int32_t>(batch + kSequenceAt + 4) == 1;
                if (!single || sequence > 1) continue;
                store_big(batch + kSequenceAt, 1 - sequence);
                store_big(batch + kCrcAt,
                          crc32c(ByteView(batch + kCrcFrom, bytes.size() - kCrcFrom)));
                part.records = BufferChain(Buffer::copy_of(std::string_view(bytes)));
            }
        }
    });
}
std::unique_ptr<Meddler> timeouts_as_acks() {
    return lie_back<wire::ProduceResponse>(Who::Clients, [](int, auto& answer) {
        for (auto& topic : answer.responses) {
            for (auto& part : topic.partition_responses) {
                const bool refused = part.error_code == static_cast<int16_t>(ErrorCode::NotEnoughReplicas);
                if (!refused && part.error_code != static_cast<int16_t>(ErrorCode::RequestTimedOut)) continue;
                part.error_code = 0;
                part.base_offset = 0;
            }
        }
    });
}
std::unique_ptr<Meddler> end_offset_short() {
    return lie_back<wire::ListOffsetsResponse>(Who::Clients, [](int, auto& answer) {
        for (auto& topic : answer.topics) {
            for (auto& part : topic.partitions) {
                if (part.offset > 0) part.offset -= 1;
            }
        }
    });
}
std::unique_ptr<Meddler> offsets_forgotten() {
    return lie_back<wire::OffsetFetchResponse>(Who::Clients, [](int, auto& answer) {
        for (auto& group : answer.groups) {
            for (auto& topic : group.topics) {
                for (auto& part : topic.partitions) part.committed_offset = -1;
            }
        }
    });
}

std::vector<PlantedFault> make_faults() {
    const auto groups = [](PlantedFault fault) {
        fault.groups = true;
        return fault;
    };
    const auto last_stand = [](PlantedFault fault) {
        fault.last_stand = true;
        return fault;
    };
    const auto disk = [](const char* name, const char* text, const char* path) {
        PlantedFault fault{name, text};
        fault.sync_lie = path;
        fault.nodes = 0;
        return fault;
    };
    const auto shards = [](const char* name, const char* text, ShardLie lie) {
        PlantedFault fault{name, text};
        fault.shard_lie = lie;
        fault.shards = 3;
        return fault;
    };
    PlantedFault unclean{"unclean-election", "a replica out of sync may lead"};
    unclean.config = {{"unclean.leader.election.enable", "true"},
                      {"unclean.leader.election.interval.ms", "200"}};
    // Of three voters the leader and the follower that believes it are a majority: no lie.
    PlantedFault quorum{"quorum-watermark", "uncommitted metadata is acted on", quorum_watermark_high};
    quorum.nodes = 5;
    PlantedFault unwoken{"wakeup-lost", "a consumer's session does not hear of new records", wakeup_lost};
    unwoken.nodes = 0;
    unwoken.invariant = "W2";
    PlantedFault unwritten{"acked-unwritten", "records are acked while their write is under way"};
    unwritten.nodes = 0;
    unwritten.write_lie = true;
    PlantedFault unsynced{"acked-before-sync", "records are acked while their sync is under way"};
    unsynced.nodes = 0;
    unsynced.syncs_late = true;
    return {
        {"acks-one", "acks=all is answered as acks=1", acks_one},
        last_stand({"min-isr-one", "min.insync.replicas is taken for 1", min_isr_one}),
        {"timeout-as-ack", "a batch that was not replicated in time is acked", timeouts_as_acks},
        // With a short timeout, two voters often stand at once.
        {"votes-for-all", "a voter votes for everyone in one epoch", votes_for_all,
         {{"controller.quorum.election.timeout.ms", "20"}}},
        {"isr-lie", "the leader leaves a member of the ISR out of account", isr_accepted},
        {"isr-stuck", "no follower comes back into the ISR", isr_refused},
        {"isr-early", "a replica is taken into the ISR while it lags", isr_early},
        {"follower-ahead", "a follower says it has one record more", follower_ahead},
        {"no-divergence", "a follower never cuts what its leader has not", no_divergence},
        {"watermark-high", "a follower takes the log's end for the watermark", watermark_high},
        {"watermark-early", "a consumer is served what is not committed yet", watermark_early},
        {"watch-lost", "a partition forgets the sessions that wait for its records", watch_lost},
        unwoken,
        quorum,
        {"copy-altered", "a follower's batch differs from its leader's, checksum and all", copy_altered},
        {"copy-epoch", "a follower stamps batches with an older epoch", copy_epoch},
        last_stand({"unclean-as-clean", "a crash passes for a clean stop", unclean_as_clean}),
        unclean,
        groups({"marker-flipped", "a commit marker arrives as an abort", marker_flipped}),
        groups({"marker-lost", "a marker is acked and not written", marker_partition_lost}),
        groups({"read-uncommitted", "read_committed is ignored", read_uncommitted}),
        groups({"aborted-forgotten", "aborted transactions are not named", aborted_forgotten}),
        groups({"offset-low", "an offset is committed one too low", offset_commit_low}),
        groups({"offsets-forgotten", "committed offsets are not found", offsets_forgotten}),
        groups({"txn-offset-off", "a transaction's offset is one off", txn_offset_off}),
        groups({"end-flipped", "EndTxn does the opposite", end_flipped}),
        groups({"commit-refused", "a member's commit is taken for a stranger's", member_unknown}),
        groups({"assignment-shared", "two members get one assignment", assignment_shared}),
        {"producer-ids-again", "a block of producer ids is handed out twice", producer_ids_again},
        {"no-dedup", "batches that are sent again are appended again", no_dedup},
        groups({"overtaken", "a batch is appended before the one sent ahead of it", overtaken}),
        {"end-offset-short", "ListOffsets says one record less", end_offset_short},
        shards("shard-overtakes", "a message to a shard overtakes the one before it",
               ShardLie::Overtaking),
        shards("shard-wrong", "an answer comes from the wrong shard", ShardLie::WrongThread),
        shards("shard-silent", "a message to a shard is lost", ShardLie::Lost),
        shards("shard-mid-request", "a connection moves to another shard in mid-request", ShardLie::MidRequest),
        unwritten,
        unsynced,
        disk("sync-of-logs", "records are acked that were not synced", ".log"),
        disk("sync-of-folders", "a new file's name is not durable", "/t"),
        disk("sync-of-metadata", "metadata is acted on that was not synced", "__cluster_metadata"),
    };
}

}  // namespace

const std::vector<PlantedFault>& planted_faults() {
    static const auto* faults = [] {
        auto* all = new std::vector<PlantedFault>(make_faults());
        for (PlantedFault& fault : door_faults()) all->push_back(std::move(fault));
        for (PlantedFault& fault : plan_faults()) all->push_back(std::move(fault));
        for (PlantedFault& fault : dedup_faults()) all->push_back(std::move(fault));
        for (PlantedFault& fault : tier_faults()) all->push_back(std::move(fault));
        for (PlantedFault& fault : damage_faults()) all->push_back(std::move(fault));
        all->push_back(second_quorum());
        for (PlantedFault& fault : mirror_faults()) all->push_back(std::move(fault));
        for (PlantedFault& fault : share_faults()) all->push_back(std::move(fault));
        return all;
    }();
    return *faults;
}

const PlantedFault* find_fault(const std::string& name) {
    for (const PlantedFault& fault : planted_faults()) {
        if (name == fault.name) return &fault;
    }
    return nullptr;
}

}  // namespace millrace::sim
