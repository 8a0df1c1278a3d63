// src/broker/share/share_requests.cc: share requests go to the shards of their session and
// partitions.
#include "millrace/broker/share_requests.h"

#include <utility>

#include "broker/share/share_fetcher.h"
#include "broker/share/share_host.h"
#include "millrace/base/crc32c.h"
#include "millrace/base/droppable_reply.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"

namespace millrace::broker {

namespace {

ShardId shard_of_session(Shard& here, const share::SessionRequest& request) {
    const Uuid mixed{crc32c(ByteView(request.group)),
                     uint64_t{crc32c(ByteView(request.member))} << 32U};
    return here.shards().owner(mixed, PartitionIndex(0));
}

void step_at_home(Shard& home, share::SessionRequest request, Reply<ShareSession> reply) {
    ShareHost& host = home.shares();
    const bool opens = request.epoch == share::kOpeningEpoch;
    const size_t places = host.sessions().size() + (opens && request.has_place ? 1 : 0);
    const std::string group = opens ? request.group : "";
    const std::vector<share::PartitionId> forgotten = request.forgotten;
    const share::SessionView view = serves_share_groups(home)
                                        ? host.sessions().on_request(std::move(request))
                                        : share::SessionView{ErrorCode::UnsupportedVersion};
    host.free_session_places(places - host.sessions().size());
    for (const share::PartitionId& id : forgotten) {
        if (home.image().topics.partition(id.topic_id, id.index) == nullptr) continue;
        home.shards().tell(
            home.shards().owner(id.topic_id, id.index),
            [holder = view.holder, id](Shard& owner) { owner.shares().forget(holder, id); });
    }
    if (!opens || view.error != ErrorCode::None) {
        return reply.send({view, host.lock_duration(view.holder)});
    }
    // Every shard knows the member before its first fetch arrives there.
    home.shards().call_all<Duration>(
        [holder = view.holder, group](Shard& each) {
            each.shares().add_member(holder, group);
            return each.shares().lock_duration(holder);
        },
        [view,
         send = DroppableReply(std::move(reply))](const std::vector<Duration>& locks) mutable {
            send({view, locks.front()});
        });
}

void send_step(Shard& here, share::SessionRequest request, MoveFunction<void(ShareSession)> done) {
    const ShardId home = shard_of_session(here, request);
    here.shards().ask<ShareSession>(
        home,
        [asked = std::move(request)](Shard& there, Reply<ShareSession> reply) mutable {
            step_at_home(there, std::move(asked), std::move(reply));
        },
        std::move(done));
}

void tell_all_shards(Shard& here, const std::function<void(Shard&)>& work) {
    for (uint32_t i = 0; i < here.shards().count(); ++i)
        here.shards().tell(ShardId{i}, work);
}

}  // namespace

bool serves_share_groups(const Shard& shard) {
    return shard.image().features.level("share.version") >= 1;
}

void step_share_session(Shard& here, share::SessionRequest request,
                        MoveFunction<bool()> is_connected, MoveFunction<void(ShareSession)> done) {
    if (request.epoch != share::kOpeningEpoch)
        return send_step(here, std::move(request), std::move(done));
    here.shards().call<bool>(
        kControlShard, [](Shard& control) { return control.shares().take_session_place(); },
        [&here, asked = std::move(request), connected = std::move(is_connected),
         then = std::move(done)](bool has_place) mutable {
            asked.has_place = has_place;
            if (connected()) return send_step(here, std::move(asked), std::move(then));
            // The end of the connection was told already, and would not end this session.
            here.shares().free_session_places(has_place ? 1 : 0);
            then({{ErrorCode::ShareSessionNotFound}, {}});
        });
}

void end_share_session(Shard& here, share::Holder holder) {
    // By way of the session's shard, so that it cannot overtake add_member().
    const ShardId home{static_cast<uint32_t>(holder % here.shards().count())};
    here.shards().tell(home, [holder](Shard& there) {
        tell_all_shards(there, [holder](Shard& each) { each.shares().remove_member(holder); });
    });
}

MoveFunction<void()> share_connection_end(Shard& here, uint64_t connection) {
    const auto end_sessions = [connection](Shard& each) {
        ShareHost& host = each.shares();
        host.end_sessions(host.sessions().on_connection_end(connection));
    };
    return [&here, alive = here.shares().watch(), end_sessions] {
        if (!alive || !here.logs_taken_over()) return;
        here.env().timers.post([&here, alive, end_sessions] {
            if (alive) tell_all_shards(here, end_sessions);
        });
    };
}

void AcknowledgeRecords::serve(
    Shard& owner, const std::shared_ptr<PartitionRequest<AcknowledgeRecords>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        request->hold();
        owner.shares().acknowledge(request->terms.holder, {part.topic_id, part.partition},
                                   part.batches,
                                   [request, &part](const share::AckOutcome& outcome) {
                                       part.error = outcome.error;
                                       part.message = outcome.message;
                                       request->release();
                                   });
    }
}

void acquire_records(Shard& here, const ShareFetch& fetch, const ShareCheck& check,
                     MoveFunction<void(std::vector<SharedRecords>)> done) {
    here.shares().fetcher_of(fetch.holder)->start(fetch, check, std::move(done));
}

void return_records(Shard& here, share::Holder holder, const std::vector<SharedRecords>& records) {
    for (const SharedRecords& some : records) {
        if (some.ranges.empty()) continue;
        here.shards().tell(here.shards().owner(some.partition.topic_id, some.partition.index),
                           [holder, id = some.partition, ranges = some.ranges](Shard& owner) {
                               owner.shares().take_back(holder, id, ranges);
                           });
    }
}

}  // namespace millrace::broker
