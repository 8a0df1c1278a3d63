// tests/sim/share/zoo.cc: planted faults of share and streams groups.
#include "sim/zoo.h"

#include <algorithm>

#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/read_share_group_state_response.h"
#include "millrace/wire/gen/share_acknowledge_request.h"
#include "millrace/wire/gen/streams_group_heartbeat_request.h"
#include "sim/liar.h"
#include "sim/share/ledger.h"

namespace millrace::sim {

namespace {

std::unique_ptr<Meddler> mistake_ack(share::Ack sent, share::Ack taken) {
    return lie_in<wire::ShareAcknowledgeRequest>(Who::Clients, [=](int, auto& request) {
        for (auto& topic : request.topics) {
            for (auto& partition : topic.partitions) {
                for (auto& batch : partition.acknowledgement_batches) {
                    std::ranges::replace(batch.acknowledge_types, static_cast<int8_t>(sent),
                                         static_cast<int8_t>(taken));
                }
            }
        }
    });
}

std::unique_ptr<Meddler> mistake_config(const char* key, const char* value) {
    return lie_in<wire::IncrementalAlterConfigsRequest>(Who::Clients, [=](int, auto& request) {
        for (auto& config : request.resources.at(0).configs) {
            if (config.name == key) config.value = value;
        }
    });
}

std::unique_ptr<Meddler> state_unread() {
    return lie_back<wire::ReadShareGroupStateResponse>(Who::Nodes, [](int, auto& response) {
        for (auto& topic : response.results) {
            for (auto& partition : topic.partitions) {
                partition.state_batches.clear();
            }
        }
    });
}

std::unique_ptr<Meddler> revocation_assumed() {
    return lie_in<wire::StreamsGroupHeartbeatRequest>(Who::Clients, [](int, auto& request) {
        if (request.active_tasks) request.active_tasks->clear();
    });
}

std::unique_ptr<Meddler> process_unseen() {
    return lie_in<wire::StreamsGroupHeartbeatRequest>(Who::Clients, [](int, auto& request) {
        if (request.process_id) request.process_id = request.member_id;
    });
}

}  // namespace

std::vector<PlantedFault> share_faults() {
    using share::Ack;
    const auto fault = [](const char* name, const char* invariant, const char* text,
                          std::unique_ptr<Meddler> (*make)()) {
        PlantedFault planted{name, text, make};
        planted.share = true;
        planted.invariant = invariant;
        return planted;
    };
    return {
        fault("release-archives", "S1", "a released record is never delivered again",
              [] { return mistake_ack(Ack::Release, Ack::Gap); }),
        fault("renewal-unlocks", "S2", "a renewal ends the lock",
              [] { return mistake_ack(Ack::Renew, Ack::Release); }),
        fault("lock-short", "S2", "locks end early",
              [] { return mistake_config("share.record.lock.duration.ms", "1000"); }),
        fault("accept-unstored", "S3", "an accepted record is stored as available",
              [] { return mistake_ack(Ack::Accept, Ack::Release); }),
        fault("state-unread", "S3", "a new leader loads only the start offset", state_unread),
        fault("limit-ignored", "S4", "the group's delivery limit is ignored",
              [] { return mistake_config("share.delivery.count.limit", "10"); }),
        fault("aborted-delivered", "S5", "the isolation level is ignored",
              [] { return mistake_config("share.isolation.level", "read_uncommitted"); }),
        fault("letter-unsent", "S6", "a rejected record gets no dead letter",
              [] { return mistake_ack(Ack::Reject, Ack::Gap); }),
        fault("revocation-assumed", "K1", "a task moves before its owner has revoked it",
              revocation_assumed),
        fault("process-unseen", "K2", "each thread is taken for a process", process_unseen),
        fault("standbys-unassigned", "K5", "no standby task is assigned",
              [] { return mistake_config("streams.num.standby.replicas", "0"); }),
    };
}

}  // namespace millrace::sim
