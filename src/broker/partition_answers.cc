// src/broker/partition_answers.cc: what the owner of partitions answers to each kind of request.
#include <algorithm>
#include <utility>

#include "broker/fetch_subscriptions.h"
#include "broker/hosted_partition.h"
#include "broker/remote_reads.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"

namespace millrace::broker {

// --- Produce

void AppendRecords::before_leaving(Shard& here, Part& part) {
    const metadata::TopicImage* topic = here.image().topics.find(part.topic_id);
    if (topic == nullptr) return;  // the owner says so
    check(part, here.settings_for(topic->name)->produce, {topic->name, part.partition},
          here.env().clock.wall(), here.validate_scratch());
}

void AppendRecords::check(Part& part, const record::ProduceRules& rules, const TopicPartition& name,
                          WallMs now, record::ValidateScratch& scratch) {
    part.checked = true;
    record::ProduceVerdict verdict = record::validate_produce(part.batch, rules, name, now, scratch);
    if (verdict.ok()) return;
    part.outcome.error = verdict.error;
    part.outcome.error_message = std::move(verdict.error_message);
    part.outcome.record_errors = std::move(verdict.record_errors);
}

namespace {

using AppendRequest = std::shared_ptr<PartitionRequest<AppendRecords>>;

template <auto kProduce>
void append_part(Shard& owner, const AppendRequest& request, AppendRecords::Part& part, Partition& partition) {
    const int16_t acks = request->terms.acks;
    (partition.*kProduce)(part, acks);
    if (part.outcome.error != ErrorCode::None || !partition.must_wait(part.outcome.required, acks)) return;
    request->hold();
    partition.when_acked(part.outcome.required, acks, owner.env().clock.now() + request->terms.timeout,
                         [request, &part](ErrorCode error) {
                             part.outcome.error = error;  // 7 and 20 keep the offset
                             request->release();
                         });
}

void append_in_turn(Shard& owner, const AppendRequest& request, AppendRecords::Part& part, Partition& partition) {
    if (partition.takes_now(part)) return append_part<&Partition::produce_once>(owner, request, part, partition);
    request->hold();
    partition.when_its_turn(part, request->terms.timeout, [&owner, request, &part, &partition](ErrorCode error) {
        if (error == ErrorCode::None && partition.check_epoch(request->terms.leader_epoch, false) != ErrorCode::None) {
            error = ErrorCode::NotLeaderOrFollower;
        }
        if (error == ErrorCode::None) {
            append_part<&Partition::produce_once>(owner, request, part, partition);
        } else {
            part.outcome = {};
            part.outcome.error = error;
        }
        request->release();
    });
}

}  // namespace

void AppendRecords::serve(Shard& owner, const AppendRequest& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        if (hosted.error != ErrorCode::None) {
            part.outcome = {};
            part.outcome.error = hosted.error;
            continue;
        }
        if (hosted.partition->takes_plainly(part)) {
            append_part<&Partition::produce>(owner, request, part, *hosted.partition);
        } else {
            append_in_turn(owner, request, part, *hosted.partition);
        }
    }
}

void StartVerification::serve(
    Shard& owner, const std::shared_ptr<PartitionRequest<StartVerification>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        if (hosted.error != ErrorCode::None || !hosted.partition->is_leader()) continue;
        const auto guarded = hosted.partition->log().start_verification(
            part.producer_id, part.producer_epoch, part.base_sequence,
            request->terms.supports_epoch_bump, owner.env().clock.wall());
        part.error = guarded.error;
        part.guard = guarded.guard;
    }
}

// --- Fetch

namespace {

/// A throttle is for followers that lag: out of the ISR and without all that is committed. Those
/// the high watermark waits for are neither held nor counted (Kafka counts them: what is produced
/// then leaves no room for what moves).
bool is_throttled(Shard& owner, const Partition& partition, const ReadRecords& terms,
                  const ReadRecords::Part& part) {
    if (terms.replica.value < 0 || !partition.leader_throttled()) return false;
    const replication::Leader* leader = partition.leader();
    if (leader == nullptr || part.fetch_offset >= leader->high_watermark().value) return false;
    return !leader->in_isr(terms.replica) &&
           !leader->is_joining(owner.env().clock.now(), terms.replica, Offset(part.fetch_offset));
}

/// The follower in the consumer's rack that it had better ask (KIP-392); -1: nobody.
NodeId nearer_replica(Shard& owner, const Partition& partition, const ReadRecords& terms,
                      const ReadRecords::Part& part) {
    const bool asks = !terms.rack.empty() &&
                      partition.check_epoch(part.current_leader_epoch, true) == ErrorCode::None;
    return asks ? partition.nearer_replica(owner.image(), terms.listener, terms.rack,
                                           Offset(part.fetch_offset))
                : kNoNode;
}

/// No records, but the marks, as they are here.
PartitionRead read_elsewhere(Partition& partition) {
    PartitionRead read;
    read.high_watermark = partition.high_watermark().value;
    read.last_stable_offset = partition.log().last_stable_offset().value;
    read.log_start_offset = partition.log().log_start_offset().value;
    return read;
}

PartitionFetch fetch_of(const ReadRecords& terms, const ReadRecords::Part& part) {
    PartitionFetch fetch;
    fetch.fetch_offset = part.fetch_offset;
    fetch.log_start = part.log_start;
    fetch.current_leader_epoch = part.current_leader_epoch;
    fetch.last_fetched_epoch = part.last_fetched_epoch;
    fetch.replica = terms.replica;
    fetch.replica_epoch = terms.replica_epoch;
    fetch.replica_eligible = terms.replica_eligible;
    fetch.progress = terms.progress;
    fetch.read_committed = terms.read_committed;
    fetch.leader_only = terms.leader_only;
    return fetch;
}

/// Times that one part waits for the device; then the look-up waits itself.
constexpr uint8_t kLoadsMax = 6;

/// What the parts so far leave of the request's limit.
struct RoomLeft {
    int64_t bytes;
    int64_t throttled_bytes;
    bool empty = true;  // no part has records yet
    void take(const ReadRecords::Part& part) {
        const auto taken = static_cast<int64_t>(part.read.records.size());
        bytes -= taken;
        if (part.throttled) throttled_bytes -= taken;
        empty = empty && taken == 0;
    }
};

/// Others are served while the device brings what the look-up for a part needs; then `look_again`.
template <class Kind, class Look>
void load_for(Shard& owner, const std::shared_ptr<PartitionRequest<Kind>>& request, typename Kind::Part& part,
              const storage::MissingBytes& missing, const Look& look_again) {
    ++part.loads;
    request->hold();
    auto done = owner.shards().await<Status>([&owner, request, &part, look_again](const Status& loaded) {
        if (!loaded.ok()) {
            // Refused from now on; the next look finds it so.
            const HostedPartition hosted = find_hosted(owner, part);
            if (hosted.error == ErrorCode::None) hosted.partition->on_read_failed(loaded);
        }
        look_again();
        request->release();
    });
    missing.file->load_async(missing.offset, missing.size, std::move(done));
}

using ReadRequest = std::shared_ptr<PartitionRequest<ReadRecords>>;

void load_and_read(Shard& owner, const ReadRequest& request, ReadRecords::Part& part);

void read_part(Shard& owner, const ReadRequest& request, ReadRecords::Part& part, RoomLeft& room) {
    const ReadRecords& terms = request->terms;
    const HostedPartition hosted = find_hosted(owner, part);
    if (hosted.error != ErrorCode::None) {
        part.read = {};
        part.read.error = hosted.error;
        return;
    }
    Partition& partition = *hosted.partition;
    part.nearer = nearer_replica(owner, partition, terms, part);
    if (part.nearer != kNoNode) {
        part.read = read_elsewhere(partition);
        return;
    }
    PartitionFetch fetch = fetch_of(terms, part);
    part.throttled = is_throttled(owner, partition, terms, part);
    part.held = part.throttled && room.throttled_bytes <= 0;
    if (!part.held) {
        const int64_t left = part.throttled ? std::min(room.bytes, room.throttled_bytes) : room.bytes;
        fetch.max_bytes = static_cast<int32_t>(std::max<int64_t>(0, std::min<int64_t>(part.max_bytes, left)));
        fetch.min_one_message = room.empty;
    }
    fetch.may_wait = part.loads == kLoadsMax;
    part.read = partition.read(fetch);
    if (part.read.misses_bytes()) {
        if (!terms.will_wait || !partition.load_for_follower(terms.replica, part.read.extras->missing)) {
            return load_and_read(owner, request, part);
        }
        part.read = read_elsewhere(partition);
    }
    part.mark = partition.watch_mark(terms.replica.value >= 0);
    if (terms.subscriber.subscription != 0) owner.fetch_subscriptions().watch(terms, part, partition);
    room.take(part);
}

void load_and_read(Shard& owner, const ReadRequest& request, ReadRecords::Part& part) {
    const std::unique_ptr<ReadExtras> extras = std::move(part.read.extras);
    load_for(owner, request, part, extras->missing, [&owner, request, &part] {
        RoomLeft room{request->terms.max_bytes, request->terms.throttled_max};
        for (const ReadRecords::Part& other : request->parts) room.take(other);
        read_part(owner, request, part, room);
    });
}

void find_offset(Shard& owner, const std::shared_ptr<PartitionRequest<FindOffsets>>& request,
                 FindOffsets::Part& part) {
    const HostedPartition hosted = find_hosted(owner, part);
    part.found = {};
    part.found.error = hosted.error;
    if (hosted.error != ErrorCode::None) return;
    Partition& partition = *hosted.partition;
    part.found = partition.list_offset(part.timestamp, part.current_leader_epoch, request->terms.replica,
                                       request->terms.read_committed,
                                       part.loads > 0 && part.loads >= partition.log().loads_max());
    if (part.found.missing.file == nullptr) {
        if (partition.is_tiered()) find_remote_offset(owner, request, part, partition);
        return;
    }
    load_for(owner, request, part, std::exchange(part.found.missing, {}),
             [&owner, request, &part] { find_offset(owner, request, part); });
}

}  // namespace

void ReadRecords::serve(Shard& owner, const std::shared_ptr<PartitionRequest<ReadRecords>>& request) {
    RoomLeft room{request->terms.max_bytes, request->terms.throttled_max};
    bool announced = request->terms.subscriber.subscription == 0;
    for (Part& part : request->parts) {
        if (part.answered) continue;
        if (!std::exchange(announced, true)) owner.fetch_subscriptions().on_read(request->terms);
        read_part(owner, request, part, room);
    }
}

// --- the others

void FindOffsets::serve(Shard& owner, const std::shared_ptr<PartitionRequest<FindOffsets>>& request) {
    for (Part& part : request->parts) {
        if (!part.answered) find_offset(owner, request, part);
    }
}

void FindEpochEnds::serve(Shard& owner,
                          const std::shared_ptr<PartitionRequest<FindEpochEnds>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        part.found.error = hosted.error;
        if (hosted.error != ErrorCode::None) continue;
        part.found = hosted.partition->offset_for_leader_epoch(part.leader_epoch,
                                                               part.current_leader_epoch);
    }
}

void DeleteRecords::serve(Shard& owner,
                          const std::shared_ptr<PartitionRequest<DeleteRecords>>& request) {
    const Instant deadline = owner.env().clock.now() + request->terms.timeout;
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        part.outcome.error = hosted.error;
        if (hosted.error != ErrorCode::None) continue;
        part.outcome = hosted.partition->delete_records(part.offset);
        if (part.outcome.required == kNoOffset) continue;
        request->hold();
        hosted.partition->when_deleted(part.outcome.required, deadline,
                                       [request, &part](ErrorCode error, int64_t low_watermark) {
                                           part.outcome.error = error;
                                           part.outcome.low_watermark = low_watermark;
                                           request->release();
                                       });
    }
}

void WriteMarkers::serve(Shard& owner,
                         const std::shared_ptr<PartitionRequest<WriteMarkers>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const metadata::TopicImage* topic = owner.image().topics.find(part.topic_id);
        if (topic == nullptr) {
            part.error = ErrorCode::UnknownTopicOrPartition;
            continue;
        }
        request->hold();
        owner.coordinators().write_marker({{topic->name, part.partition}, part.marker},
                                          [request, &part](ErrorCode error) {
                                              part.error = error;
                                              request->release();
                                          });
    }
}

void ListProducers::serve(Shard& owner,
                          const std::shared_ptr<PartitionRequest<ListProducers>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        part.error = hosted.error;
        if (hosted.error == ErrorCode::None) {
            part.producers = hosted.partition->log().active_producers();
        }
    }
}

}  // namespace millrace::broker
