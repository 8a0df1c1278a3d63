// src/services/tier/tier_read_shards.cc: messages to the read shards, loans of views, and metrics.
#include "services/tier/tier_read_shards.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "services/tier/tier_pace.h"
#include "services/tier/tier_reads.h"

namespace millrace::services {
namespace {

TierReads& reads_on(broker::Shard& shard, const ReadShardSetup& setup) {
    if (!shard.remote_reads) shard.remote_reads = std::make_unique<TierReads>(shard, setup);
    return static_cast<TierReads&>(*shard.remote_reads);
}

/// A reply that is abandoned if its shard ends before the answer comes.
template <class Answer>
struct OwedReply {
    explicit OwedReply(Reply<Answer> to) : reply(std::move(to)) {}
    ~OwedReply() { reply.abandon(); }
    OwedReply(const OwedReply&) = delete;
    OwedReply& operator=(const OwedReply&) = delete;
    Reply<Answer> reply;
};

}  // namespace

TierReadShards::TierReadShards(TierContext& context)
    : context_(context), placement_(context.shard()), reported_(placement_.count()) {}

ReadShardSetup TierReadShards::setup_of(uint32_t index) {
    return {&context_.objects(), this, index, placement_.buffer_bytes_each()};
}

template <class Work>
void TierReadShards::tell(uint32_t index, Work work) {
    context_.shard().shards().tell(
        placement_.shard(index),
        [setup = setup_of(index), work](broker::Shard& shard) { work(reads_on(shard, setup)); });
}

template <class Answer, class Work>
void TierReadShards::ask(const tiering::PartitionId& id, Work work, Reply<Answer> reply) {
    broker::Shards& shards = context_.shard().shards();
    const uint32_t index = placement_.index_for(shards.owner(id.topic_id, id.index));
    shards.ask<Answer>(
        placement_.shard(index),
        [setup = setup_of(index), work = std::move(work)](broker::Shard& shard,
                                                          Reply<Answer> back) mutable {
            work(reads_on(shard, setup), std::move(back));
        },
        [owed = std::make_unique<OwedReply<Answer>>(std::move(reply))](Answer answer) {
            owed->reply.send(std::move(answer));
        });
}

void TierReadShards::fetch(broker::RemoteFetch fetch,
                           Reply<std::vector<broker::RemoteRecords>> reply) {
    const tiering::PartitionId id{fetch.reads.at(0).span.topic_id, fetch.reads[0].span.partition};
    ask(
        id,
        [fetch = std::move(fetch)](TierReads& reads,
                                   Reply<std::vector<broker::RemoteRecords>> back) mutable {
            reads.fetch(std::move(fetch), std::move(back));
        },
        std::move(reply));
}

void TierReadShards::find_offset(broker::RemoteLookup lookup, Reply<broker::OffsetLookup> reply) {
    const tiering::PartitionId id{lookup.span.topic_id, lookup.span.partition};
    ask(
        id,
        [lookup = std::move(lookup)](TierReads& reads, Reply<broker::OffsetLookup> back) mutable {
            reads.find_offset(std::move(lookup), std::move(back));
        },
        std::move(reply));
}

void TierReadShards::find_replica_start(const broker::ReplicaStartQuery& query,
                                        Reply<broker::ReplicaStart> reply) {
    ask(
        {query.topic_id, query.partition},
        [query](TierReads& reads, Reply<broker::ReplicaStart> back) {
            reads.find_replica_start(query, std::move(back));
        },
        std::move(reply));
}

void TierReadShards::start() {
    for (uint32_t index = 0; index < placement_.count(); ++index)
        tell(index, [](TierReads&) {});
}

void TierReadShards::stop() {
    stopped_ = true;
    for (uint32_t index = 0; index < placement_.count(); ++index)
        tell(index, [](TierReads& reads) { reads.stop(); });
}

// --- views

ReplicaView TierReadShards::lend(const tiering::PartitionId& id, uint32_t index) {
    Loan& loan = loans_[id];
    loan.borrowers.insert(index);
    ReplicaView view;
    const TierReplica* const replica = context_.replica(id);
    if (stopped_ || replica == nullptr || !replica->ready) return view;
    if (!loan.catalog || loan.catalog->revision() != replica->catalog->revision())
        loan.catalog = std::make_shared<const tiering::Catalog>(*replica->catalog);
    view.name = replica->name;
    view.stored_as = replica->stored_as;
    view.log_start = replica->state.log_start;
    view.mounted = replica->mounted;
    view.mount_url = replica->settings->topic.remote_mount_url;
    view.catalog = loan.catalog;
    view.complete_at = context_.catalog_complete_at(id);
    return view;
}

void TierReadShards::catch_up(const tiering::PartitionId& id) {
    if (!stopped_) context_.catch_up(id);
}

void TierReadShards::take_back(const std::vector<tiering::PartitionId>& ids, uint32_t index) {
    for (const tiering::PartitionId& id : ids) {
        const auto found = loans_.find(id);
        if (found == loans_.end()) continue;
        found->second.borrowers.erase(index);
        if (found->second.borrowers.empty()) loans_.erase(found);
    }
}

void TierReadShards::outdate(const tiering::PartitionId& id) {
    const auto found = loans_.find(id);
    if (found == loans_.end()) return;
    for (const uint32_t index : std::exchange(found->second.borrowers, {}))
        tell(index, [id](TierReads& reads) { reads.outdate(id); });
}

void TierReadShards::on_catalog(const tiering::PartitionId& id) {
    outdate(id);
    loans_.erase(id);
}

void TierReadShards::on_replica(const TierReplica& replica) {
    if (!replica.ready) return on_catalog(replica.name.id());
    outdate(replica.name.id());
}

void TierReadShards::on_replica_gone(const tiering::PartitionId& id) {
    on_catalog(id);
    if (!hosts_topic(id.topic_id)) counts_.erase(id.topic_id);
}

void TierReadShards::on_object_suspect(const tiering::PartitionId& id, Offset offset) {
    if (!stopped_ && context_.replica(id) != nullptr) context_.on_object_suspect(id, offset);
}

void TierReadShards::on_read_failed(const tiering::PartitionId& id, Offset offset,
                                    std::string problem) {
    if (!stopped_) context_.on_read_failed(id, offset, std::move(problem));
}

// --- counts and the rate

bool TierReadShards::hosts_topic(const Uuid& topic_id) const {
    const auto first = context_.replicas().lower_bound({topic_id, PartitionIndex(0)});
    return first != context_.replicas().end() && first->first.topic_id == topic_id;
}

void TierReadShards::on_report(const ReadReport& report, uint32_t index) {
    if (stopped_) return;
    reported_[index].buffer_bytes = report.buffer_bytes;
    if (report.is_fetching)
        reported_[index].active_until = context_.shard().env().clock.now() + kActiveFor;
    for (const auto& [topic_id, added] : report.counts) {
        context_.pace().on_read(static_cast<int64_t>(added.bytes));
        if (!hosts_topic(topic_id)) continue;
        TopicReadCounts& counts = counts_[topic_id];
        counts.topic = added.topic;
        counts.requests += added.requests;
        counts.errors += added.errors;
        counts.bytes += added.bytes;
    }
    share_rate();
}

void TierReadShards::share_rate() {
    const Instant now = context_.shard().env().clock.now();
    const int64_t sharers = std::max<int64_t>(
        std::ranges::count_if(reported_, [now](auto& one) { return now < one.active_until; }), 1);
    const int64_t rate = context_.pace().yield_rate();
    if (stopped_ || (rate == shared_rate_ && sharers == sharers_)) return;
    shared_rate_ = rate;
    sharers_ = sharers;
    for (uint32_t index = 0; index < placement_.count(); ++index)
        tell(index, [rate, sharers](TierReads& reads) { reads.set_share(rate, sharers); });
}

void TierReadShards::add_metrics(std::vector<ServiceMetric>& out) const {
    for (const auto& [id, counts] : counts_) {
        const auto add = [&out, &topic = counts.topic](const char* name, const char* help,
                                                       uint64_t value) {
            out.push_back({name, help, static_cast<double>(value), {{"topic", topic}}, true, true});
        };
        add("RemoteFetchBytesPerSec", "Bytes of records that consumers got from the store.",
            counts.bytes);
        add("RemoteFetchRequestsPerSec", "Fetches of a partition that the store answered.",
            counts.requests);
        add("RemoteFetchErrorsPerSec", "Reads from the store that failed.", counts.errors);
    }
    uint64_t used = 0;
    for (const Reported& one : reported_)
        used += one.buffer_bytes;
    out.push_back({"millrace_tier_read_buffer_bytes",
                   "Memory in use of remote.log.read.buffer.bytes.", static_cast<double>(used)});
}

}  // namespace millrace::services
