// src/broker/repair/replica_digests.cc: the exchange after a scrub, and the calls from outside.
#include "broker/repair/replica_digests.h"

#include "broker/repair/log_repair.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/disk.h"

namespace millrace::broker {

namespace {
DigestResponse answer_prefix(Shard& owner, const DigestRequest& request) {
    Partition* partition = owner.log_repair().online(request.partition);
    if (partition == nullptr || storage::damage_of(partition->log()).needs_repair()) return {};
    storage::MissingBytes missing;
    auto prefix = storage::describe_prefix(partition->log(), request.goal.end,
                                           owner.env().clock.wall(), &missing);
    if (!prefix.ok() && partition->log().failed()) partition->on_load_failed(prefix.status());
    // The scrubber finds the cause of a load that fails.
    if (missing.file != nullptr)
        missing.file->load_async(missing.offset, missing.size, [](const Status& /*loaded*/) {});
    if (missing.file != nullptr || prefix.status().errc() == Errc::Busy)
        return {DigestResponse::State::Reading, 100};
    if (!prefix.ok()) return {};
    if (partition->inherited_start() > Offset(0))
        prefix->start_cause = storage::LogPrefix::StartCause::Unknown;
    return {
        .state = DigestResponse::State::Described, .percent = 100, .prefix = *std::move(prefix)};
}
}  // namespace

ReplicaDigests::ReplicaDigests(Shard& control, LogHealth& health)
    : shard_(control),
      health_(health),
      bytes_per_second_(control.config().number("log.scrub.bytes.per.second")),
      paced_reads_(control, health, bytes_per_second_),
      urgent_reads_(control, health, 0),
      paced_checks_(control, DigestRequest::Kind::Paced, counts_),
      urgent_checks_(control, DigestRequest::Kind::Urgent, counts_),
      prefix_checks_(control, DigestRequest::Kind::Prefix, prefix_counts_) {}

void ReplicaDigests::compare_prefixes(const Key& key) {
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    if (state != nullptr && state->leader == shard_.config().node_id && state->isr.size() > 1 &&
        !is_reported(key))
        prefix_checks_.ask(key, 0);
}

void ReplicaDigests::on_scrubbed(const Key& key, std::optional<storage::LogDigest> digest) {
    scrubbed_.erase(key);
    if (digest) scrubbed_.emplace(key, *std::move(digest));
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    const NodeId self = shard_.config().node_id;
    if (state == nullptr) return;
    for (const NodeId id : state->replicas) {
        if (id == self) continue;
        if (scrubbed_.contains(key) && state->in_isr(self) && state->in_isr(id)) {
            call(id, {DigestRequest::Kind::Scrubbed, key});
        } else {
            ++counts_.not_compared;
        }
    }
}

void ReplicaDigests::on_pass_ended() {
    paced_checks_.forget_absent();
    std::erase_if(scrubbed_, [this](const auto& entry) {
        const auto* state = shard_.image().topics.partition(entry.first.first, entry.first.second);
        return state == nullptr || !state->has_replica(shard_.config().node_id);
    });
}

void ReplicaDigests::call(NodeId replica, const DigestRequest& request) {
    if (calls_[replica] == kCallsMax) {
        ++counts_.not_compared;
        return;
    }
    ++calls_[replica];
    shard_.log_repair().client().call_service(
        replica, {kLogDigestCall, request.encode()}, kDigestCallTimeout,
        [this, alive = alive_.watch(), replica,
         key = request.partition](const Result<wire::ServiceResponse>& response) {
            if (!alive) return;
            --calls_[replica];
            if (!response.ok() || response->error != ErrorCode::None) {
                ++counts_.not_compared;
                return;
            }
            // A replica without a digest asks for this one after its own scrub.
            const DigestResponse other = DigestResponse::decode(response->body);
            if (other.state == DigestResponse::State::Done) compare(key, other.digest);
        });
}

void ReplicaDigests::compare(const Key& key, const storage::LogDigest& other) {
    const auto own = scrubbed_.find(key);
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    if (own == scrubbed_.end() || state == nullptr || !state->has_leader()) return;
    const storage::DigestMatch match = storage::match_digests(own->second, other);
    const bool leads = state->leader == shard_.config().node_id;
    // Between the two scrubs, a compacted log may have grown, or retention may have replaced a log.
    const storage::DigestGoal& goal = own->second.goal;
    const bool needs_round =
        match.compared.empty() || (goal.by_key && match.compared.end < goal.end);
    const bool differs = !match.differing.empty();
    if (leads && (needs_round || differs)) return suspect(key);
    if (differs) return call(state->leader, {DigestRequest::Kind::Suspect, key});
    if (!needs_round) ++counts_.compared;
}

bool ReplicaDigests::is_reported(const Key& key) const {
    const auto reported = health_.unconfirmed.find(key);
    return reported != health_.unconfirmed.end() && !reported->second.differing.empty();
}

void ReplicaDigests::suspect(const Key& key) {
    if (!is_reported(key)) paced_checks_.ask(key, 0);
}

DigestResponse ReplicaDigests::answer(const DigestRequest& request) {
    switch (request.kind) {
        case DigestRequest::Kind::Urgent: return urgent_reads_.ask(request);
        case DigestRequest::Kind::Paced:
            return bytes_per_second_ == 0 ? DigestResponse() : paced_reads_.ask(request);
        case DigestRequest::Kind::Suspect: suspect(request.partition); return {};
        case DigestRequest::Kind::Prefix: return {};  // the log's own shard answers
        case DigestRequest::Kind::Scrubbed: break;
    }
    const auto found = scrubbed_.find(request.partition);
    if (found == scrubbed_.end()) return {};
    return {DigestResponse::State::Done, 100, found->second.goal.end, found->second};
}

ContentCheck check_contents(Shard& control, const Uuid& topic_id, PartitionIndex partition,
                            int64_t id) {
    ReplicaDigests* digests = control.log_repair().digests();
    if (digests != nullptr) return digests->check({topic_id, partition}, id);
    return {.state = ContentCheck::State::NotCompared,
            .reason = "the broker is starting or stopping"};
}

void answer_digest_call(Shard& control, const std::string& request,
                        MoveFunction<void(wire::ServiceResponse)> respond) {
    const std::optional<DigestRequest> decoded = DigestRequest::decode(request);
    if (!decoded) return respond({ErrorCode::InvalidRequest, "malformed request"});
    ReplicaDigests* digests = control.log_repair().digests();
    if (digests == nullptr) return respond({ErrorCode::None, DigestResponse().encode()});
    if (decoded->kind != DigestRequest::Kind::Prefix)
        return respond({ErrorCode::None, digests->answer(*decoded).encode()});
    control.shards().call<wire::ServiceResponse>(
        control.shards().owner(decoded->partition.first, decoded->partition.second),
        [asked = *decoded](Shard& owner) {
            return wire::ServiceResponse{ErrorCode::None, answer_prefix(owner, asked).encode()};
        },
        std::move(respond));
}

ContentCheckCounts content_check_counts(Shard& control) {
    const ReplicaDigests* digests = control.log_repair().digests();
    return digests == nullptr ? ContentCheckCounts() : digests->counts();
}

}  // namespace millrace::broker
