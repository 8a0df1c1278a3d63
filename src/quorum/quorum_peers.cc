// src/quorum/quorum_peers.cc: the quorum's requests to other nodes, and theirs to this one.
#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "millrace/base/log.h"
#include "millrace/env/clock.h"
#include "millrace/env/peers.h"
#include "millrace/quorum/history_codec.h"
#include "millrace/quorum/peer_call.h"
#include "millrace/wire/gen/api_versions_response.h"
#include "quorum/quorum_driver_impl.h"

namespace millrace::quorum {

namespace {
const LogChannel kLog{"quorum"};
/// KafkaRaftClient.MAX_BATCH_SIZE_BYTES: no answer carries more records, whatever is asked for.
constexpr int32_t kFetchBytesMax = 8 * 1024 * 1024;

const raft::Endpoint* reachable(const raft::Endpoints& endpoints, const std::string& listener) {
    for (const raft::Endpoint& endpoint : endpoints) {
        if (endpoint.listener == listener) return &endpoint;
    }
    return endpoints.empty() ? nullptr : &endpoints.front();
}
raft::RequestFailure failure_of(const Status& status) {
    if (status.errc() == Errc::Disconnected) return raft::RequestFailure::Disconnected;
    if (status.errc() == Errc::Unsupported) return raft::RequestFailure::Unsupported;
    if (status.errc() == Errc::Permission) return raft::RequestFailure::Refused;
    return raft::RequestFailure::NoAnswer;
}

std::string name_of(const env::PeerAddress& peer) {
    return fmt::format("{}:{}", peer.host, peer.port);
}

/// What an operator can do about an error that will not pass by itself; empty where it may.
const char* cure_of(ErrorCode error) {
    if (error == ErrorCode::InconsistentClusterId) {
        return "the peer belongs to another cluster. Correct controller.quorum.bootstrap.servers or "
               "controller.quorum.voters, or the log directory of the misconfigured node";
    }
    if (error == ErrorCode::ClusterAuthorizationFailed) {
        return "this node's principal is not authorized on the peer. Add it to super.users on the controllers, or "
               "grant it CLUSTER_ACTION on the cluster with an ACL";
    }
    if (error == ErrorCode::InvalidVoterKey) {
        return "the peer is not the expected voter: two nodes share an address or an id, or the peer's directory was "
               "replaced. While the quorum has a leader, remove the old voter and add the new one. If most voters have lost "
               "their directories, see: millrace quorum recover --help";
    }
    if (error == ErrorCode::InvalidRequest) {
        return "the peer rejected a request as invalid. Check that it is a controller of this cluster, then compare "
               "the releases of both nodes";
    }
    if (error == ErrorCode::UnknownServerError) {
        return "the peer cannot serve this node. Look for an error in its log; without one, check whether two nodes "
               "have the same node.id";
    }
    if (error == ErrorCode::KafkaStorageError) {
        return "the leader cannot read its metadata log. It replaces damaged records with a snapshot, or stops so that "
               "another controller takes over. If this continues, see the leader's log";
    }
    return "";
}

ErrorCode error_in(const raft::PeerResponse& response) {
    return std::visit([](const auto& typed) { return typed.error; }, response);
}
}  // namespace

void QuorumDriverImpl::note_problem(const std::string& who, const std::string& text) {
    const Instant now = env_.clock.now();
    if (problems_.size() >= kProblemsMax && !problems_.contains(who)) problems_.clear();
    Problem& problem = problems_[who];
    if (problem.text == text && now < problem.said + kProblemInterval) return;
    problem = {text, now};
    log_warn(kLog, "{}: {}", who, text);
}

void QuorumDriverImpl::send(raft::PeerSend out) {
    const bool is_restarted = committed_ == Offset(0) && log_->log_end_offset() > Offset(0);
    if (is_restarted && std::holds_alternative<raft::VoteRequest>(out.request)) first_votes_.insert(out.correlation);
    env::PeerAddress to;
    const auto bootstrap = static_cast<size_t>(-2 - out.destination.value);
    if (out.destination.value < -1 && bootstrap < config_.bootstrap_servers.size()) {
        to = config_.bootstrap_servers[bootstrap];
    } else if (const raft::Endpoint* endpoint = reachable(out.endpoints, config_.listener)) {
        to.host = endpoint->host;
        to.port = endpoint->port;
    }
    to.purpose = env::PeerPurpose::Quorum;
    Outgoing outgoing{out.correlation, std::move(out.request), 0};
    if (to.port == 0) {
        return fail_later(std::move(outgoing), {Errc::InvalidInput, "no endpoint is known"});
    }
    if (std::holds_alternative<raft::EndQuorumEpochRequest>(outgoing.request)) ++farewells_;
    const bool asks_versions = std::holds_alternative<raft::VersionsRequest>(outgoing.request);
    if (asks_versions || spoken_.contains(to)) return transmit(to, std::move(outgoing));
    std::vector<Outgoing>& queue = unasked_[to];
    queue.push_back(std::move(outgoing));
    if (queue.size() == 1) ask_versions(to);
}

void QuorumDriverImpl::fail_later(Outgoing outgoing, Status why) {
    env_.timers.post([this, alive = alive_.watch(), outgoing = std::move(outgoing),
                      why = std::move(why)]() mutable {
        if (alive) on_answer({}, outgoing, std::move(why));
    });
}

void QuorumDriverImpl::ask_versions(const env::PeerAddress& to) {
    const raft::PeerRequest request = raft::VersionsRequest{};
    BufferChain frame = encode_quorum_request(wire_, next_correlation_++, request,
                                              versions_of(request).newest);
    env_.peers.send(to, std::move(frame), config_.quorum.request_timeout,
                    [this, alive = alive_.watch(), to](Result<Buffer> answer) mutable {
                        if (!alive) return;
                        if (!in_event_) return on_versions(to, std::move(answer));
                        env_.timers.post([this, alive = std::move(alive), to = std::move(to),
                                          answer = std::move(answer)]() mutable {
                            if (alive) on_versions(to, std::move(answer));
                        });
                    });
}

void QuorumDriverImpl::on_versions(const env::PeerAddress& to, Result<Buffer> frame) {
    std::vector<Outgoing> waiting = std::exchange(unasked_[to], {});
    unasked_.erase(to);
    if (stopped_) return;
    constexpr int16_t kVersion = 4;
    auto answer = frame.ok() ? decode_answer<wire::ApiVersionsResponse>(*frame, kVersion)
                             : Result<wire::ApiVersionsResponse>(frame.status());
    Status problem = answer.status();
    if (answer.ok() && answer->error_code != 0) {
        problem = refused_by_peer(wire::ApiVersionsResponse::kName, answer->error_code);
    }
    if (!problem.ok()) {
        for (const Outgoing& outgoing : waiting) on_answer(to, outgoing, problem);
        return;
    }
    Spoken& spoken = spoken_[to];
    for (const auto& api : answer->api_keys) {
        spoken[api.api_key] = {api.min_version, api.max_version};
    }
    for (Outgoing& outgoing : waiting) transmit(to, std::move(outgoing));
}

void QuorumDriverImpl::transmit(const env::PeerAddress& to, Outgoing outgoing) {
    const QuorumVersions wanted = versions_of(outgoing.request);
    outgoing.version = wanted.newest;
    if (const auto peer = spoken_.find(to); peer != spoken_.end()) {
        const auto range = peer->second.find(static_cast<int16_t>(wanted.key));
        if (range == peer->second.end() || range->second.second < wanted.oldest ||
            range->second.first > wanted.newest) {
            note_problem(name_of(to), fmt::format("the peer and this node have no common version of API {}: all nodes "
                                                  "must run Kafka 4.0 or later",
                                                  static_cast<int>(wanted.key)));
            spoken_.erase(peer);  // asked again: it may be replaced by a newer one
            return fail_later(std::move(outgoing), {Errc::Unsupported, "no common version"});
        }
        outgoing.version = std::min(wanted.newest, range->second.second);
    }
    wire_.history = encode_history(history());
    BufferChain frame =
        encode_quorum_request(wire_, next_correlation_++, outgoing.request, outgoing.version);
    channel_.requests += 1;
    channel_.sent_bytes += frame.size();
    env_.peers.send(to, std::move(frame), config_.quorum.request_timeout,
                    [this, alive = alive_.watch(), to,
                     outgoing = std::move(outgoing)](Result<Buffer> answer) mutable {
                        if (!alive) return;
                        if (!in_event_) return on_answer(to, outgoing, std::move(answer));
                        env_.timers.post([this, alive = std::move(alive), to = std::move(to),
                                          outgoing = std::move(outgoing),
                                          answer = std::move(answer)]() mutable {
                            if (alive) on_answer(to, outgoing, std::move(answer));
                        });
                    });
}

void QuorumDriverImpl::on_answer(const env::PeerAddress& to, const Outgoing& outgoing,
                                 Result<Buffer> frame) {
    if (stopped_) return;
    channel_.responses += frame.ok() ? 1 : 0;
    channel_.received_bytes += frame.ok() ? frame->size() : 0;
    const bool farewell = std::holds_alternative<raft::EndQuorumEpochRequest>(outgoing.request);
    if (farewell && farewells_ > 0) --farewells_;
    if (!frame.ok()) {
        log_debug(kLog, "{}: {}", name_of(to), frame.status().message());
        spoken_.erase(to);  // who connects there next may be of another release
    }
    wire::UnknownTags tags;
    Result<raft::PeerResponse> response =
        frame.ok() ? decode_quorum_response(wire_, outgoing.request, outgoing.version, *frame, &tags)
                   : frame.status();
    if (!find_history(tags) && compares_last_batch(to, outgoing, frame, response)) return;
    if (Status checked = check_history(to, tags, response); !checked.ok()) {
        response = std::move(checked);
    } else if (frame.ok() && !response.ok()) {
        const char* cure = "";
        for (const ErrorCode error : {ErrorCode::InconsistentClusterId, ErrorCode::ClusterAuthorizationFailed}) {
            if (response.status().message().ends_with(error_code_name(error))) cure = cure_of(error);
        }
        note_problem(name_of(to), fmt::format("unusable response: {}{}{}", response.status().message(),
                                              *cure == '\0' ? "" : "; ", cure));
    } else if (response.ok() && *cure_of(error_in(*response)) != '\0') {
        const ErrorCode error = error_in(*response);
        note_problem(name_of(to), fmt::format("{}: {}", error_code_name(error), cure_of(error)));
    }
    const auto* fetched = response.ok() ? std::get_if<raft::FetchResponse>(&*response) : nullptr;
    if (delivered_only_snapshot_ && fetched != nullptr && fetched->error == ErrorCode::None &&
        fetched->epoch == quorum_->epoch()) {
        leader_committed_ = fetched->high_watermark;
        schedule_delivery();
    }
    if (response.ok()) check_fetched(name_of(to), outgoing.request, *response);
    if (holds_vote(outgoing, response)) return;
    event([&](Instant now, raft::QuorumOutput& out) {
        if (response.ok()) {
            discount_vote(*response);
            quorum_->on_response(now, outgoing.correlation, *std::move(response), out);
        } else {
            quorum_->on_request_failed(now, outgoing.correlation, failure_of(response.status()),
                                       out);
        }
    });
    if (on_closed_ && farewells_ == 0) close_now();
}

raft::RequestId QuorumDriverImpl::park(raft::PeerResponse refusal, Answer answer) {
    const raft::RequestId id = next_request_++;
    std::visit([](auto& response) { response.error = ErrorCode::BrokerNotAvailable; }, refusal);
    waiting_.emplace(id, Waiting{std::move(refusal), std::move(answer), false});
    return id;
}

void QuorumDriverImpl::answer_ready() {
    while (!ready_.empty()) {
        raft::PeerReply reply = std::move(ready_.front());
        ready_.pop_front();
        const auto found = waiting_.find(reply.id);
        if (found == waiting_.end()) continue;
        const storage::MissingBytes missing =
            found->second.loaded ? storage::MissingBytes() : missing_for(reply.response);
        if (missing.file != nullptr) {
            // A peer that is far behind, or new: the others do not wait for the device with it.
            found->second.loaded = true;
            missing.file->load_async(missing.offset, missing.size,
                                     [this, alive = alive_.watch(), reply = std::move(reply)](const Status&) mutable {
                                         if (!alive || stopped_) return;
                                         ready_.push_back(std::move(reply));
                                         answer_ready();
                                     });
            continue;
        }
        if (!std::exchange(found->second.checked, true) && defer_for_check(reply)) continue;
        Answer answer = std::move(found->second.answer);
        waiting_.erase(found);
        answer(std::move(reply.response));
    }
}

storage::MissingBytes QuorumDriverImpl::missing_for(const raft::PeerResponse& response) {
    if (stopped_) return {};
    if (const auto* fetch = std::get_if<raft::FetchResponse>(&response)) {
        if (!fetch->read_from.has_value() || fetch->bytes_max <= 0) return {};
        return log_->missing_from(*fetch->read_from, static_cast<size_t>(std::min(fetch->bytes_max, kFetchBytesMax)));
    }
    const auto* snapshot = std::get_if<raft::FetchSnapshotResponse>(&response);
    if (snapshot == nullptr || snapshot->error != ErrorCode::None) return {};
    return log_->missing_of_snapshot(snapshot->snapshot_id, snapshot->position,
                                     std::min(snapshot->bytes_max, kFetchBytesMax));
}

void QuorumDriverImpl::refuse_waiting() {
    std::map<raft::RequestId, Waiting> waiting = std::exchange(waiting_, {});
    for (auto& [id, one] : waiting)
        one.answer(std::move(one.refusal));
}

Result<BufferChain> QuorumDriverImpl::records_for(const raft::FetchResponse& response) {
    BufferChain records;
    if (!response.read_from.has_value() || response.bytes_max <= 0) return records;
    // While it was loaded the log may have become another's, or shorter. Without records the peer asks again.
    const bool same = quorum_->leader_id() == config_.quorum.local.id && quorum_->epoch() == response.epoch;
    if (!same || *response.read_from < log_->log_start_offset()) return records;
    MILLRACE_TRY_ASSIGN(
        auto batches,
        log_->read(*response.read_from, log_->log_end_offset(),
                   static_cast<size_t>(std::min(response.bytes_max, kFetchBytesMax))));
    for (StoredBatch& batch : batches)
        records.append(std::move(batch.bytes));
    return records;
}

std::optional<env::PeerAddress> QuorumDriverImpl::leader_address() const {
    if (!started_ || quorum_->leader_id() == kNoNode ||
        quorum_->leader_id() == config_.quorum.local.id) {
        return std::nullopt;
    }
    const auto address = address_of(quorum_->leader_endpoints());
    return address && foreign_.contains(*address) ? std::nullopt : address;
}

std::optional<env::PeerAddress> QuorumDriverImpl::address_of(const raft::Endpoints& endpoints) const {
    const raft::Endpoint* endpoint = reachable(endpoints, config_.listener);
    if (endpoint == nullptr) return std::nullopt;
    return env::PeerAddress{endpoint->host, endpoint->port, env::PeerPurpose::Quorum};
}

template <class Response>
bool QuorumDriverImpl::refuse(const char* api, const QuorumCaller& who, ErrorCode error,
                              const wire::UnknownTags& tags, Reply<Response>& reply) {
    if (stopped_) error = ErrorCode::BrokerNotAvailable;
    if (error == ErrorCode::None) {
        past_.last_contact = env_.clock.wall();
        const std::optional<raft::History> peer = find_history(tags);
        if (!peer) return false;
        reply = Reply<Response>([this, plain = std::move(reply)](Response response) mutable {
            response.unknown_tags.add(encode_history(history()));
            plain.send(std::move(response));
        });
        if (!is_foreign(who.peer, *peer)) return false;
        error = ErrorCode::InconsistentClusterId;
    } else if (!stopped_) {
        const char* cause = error == ErrorCode::InconsistentClusterId
                                ? "the sender belongs to another cluster; correct its controller.quorum settings or "
                                  "its log directory"
                                : "the request must name only the metadata log partition";
        note_problem(who.peer, fmt::format("{} rejected with {}: {}", api, error_code_name(error),
                                           cause));
    }
    Response response;
    response.error_code = static_cast<int16_t>(error);
    reply.send(std::move(response));
    return true;
}

void QuorumDriverImpl::vote(QuorumCaller who, wire::VoteRequest request,
                            Reply<wire::VoteResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, request);
    if (refuse("Vote", who, checked.error, request.unknown_tags, reply)) return;
    const auto id = park(raft::VoteResponse(),
                         [who, reply = std::move(reply)](raft::PeerResponse response) mutable {
                             reply.send(to_wire(who, std::get<raft::VoteResponse>(response)));
                         });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_vote(now, id, checked.request, out);
    });
}

void QuorumDriverImpl::begin_epoch(QuorumCaller who, wire::BeginQuorumEpochRequest request,
                                   Reply<wire::BeginQuorumEpochResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, request);
    if (refuse("BeginQuorumEpoch", who, checked.error, request.unknown_tags, reply)) return;
    const auto id =
        park(raft::EpochResponse(),
             [who, reply = std::move(reply)](raft::PeerResponse response) mutable {
                 reply.send(to_begin_wire(who, std::get<raft::EpochResponse>(response)));
             });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_begin_quorum_epoch(now, id, checked.request, out);
    });
}

void QuorumDriverImpl::end_epoch(QuorumCaller who, wire::EndQuorumEpochRequest request,
                                 Reply<wire::EndQuorumEpochResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, who.version, request);
    if (refuse("EndQuorumEpoch", who, checked.error, request.unknown_tags, reply)) return;
    const auto id = park(raft::EpochResponse(),
                         [who, reply = std::move(reply)](raft::PeerResponse response) mutable {
                             reply.send(to_end_wire(who, std::get<raft::EpochResponse>(response)));
                         });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_end_quorum_epoch(now, id, checked.request, out);
    });
}

void QuorumDriverImpl::fetch(QuorumCaller who, wire::FetchRequest request,
                             Reply<wire::FetchResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, who.version, request);
    if (refuse("Fetch", who, checked.error, request.unknown_tags, reply)) return;
    const auto id = park(raft::FetchResponse(), [this, who, reply = std::move(reply)](
                                                    raft::PeerResponse response) mutable {
        auto& answer = std::get<raft::FetchResponse>(response);
        Result<BufferChain> records = records_for(answer);
        if (!records.ok()) {
            on_read_failed(*answer.read_from, records.status());
            answer.error = ErrorCode::KafkaStorageError;
        }
        reply.send(to_wire(who, answer, records.ok() ? *std::move(records) : BufferChain()));
    });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_fetch(now, id, checked.request, out);
    });
}

void QuorumDriverImpl::fetch_snapshot(QuorumCaller who, wire::FetchSnapshotRequest request,
                                      Reply<wire::FetchSnapshotResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, request);
    if (refuse("FetchSnapshot", who, checked.error, request.unknown_tags, reply)) return;
    const auto id = park(raft::FetchSnapshotResponse(), [this, who, reply = std::move(reply)](
                                                            raft::PeerResponse response) mutable {
        auto& answer = std::get<raft::FetchSnapshotResponse>(response);
        Buffer bytes;
        if (answer.error == ErrorCode::None && is_damaged(answer.snapshot_id)) answer.error = ErrorCode::SnapshotNotFound;
        if (answer.error == ErrorCode::None) {
            Result<Buffer> part = log_->read_snapshot(answer.snapshot_id, answer.position,
                                                      std::min(answer.bytes_max, kFetchBytesMax));
            if (part.ok()) {
                bytes = *std::move(part);
            } else {
                on_snapshot_checked(answer.snapshot_id, part.status());
                answer.error = ErrorCode::SnapshotNotFound;
            }
        }
        reply.send(to_wire(who, answer, std::move(bytes)));
    });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_fetch_snapshot(now, id, checked.request, out);
    });
}

void QuorumDriverImpl::add_voter(QuorumCaller who, wire::AddRaftVoterRequest request,
                                 Reply<wire::AddRaftVoterResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, request);
    if (refuse("AddRaftVoter", who, checked.error, request.unknown_tags, reply)) return;
    const auto id = park(raft::VoterChangeResponse(),
                         [reply = std::move(reply)](raft::PeerResponse response) mutable {
                             reply.send(to_add_wire(std::get<raft::VoterChangeResponse>(response)));
                         });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_add_voter(now, id, checked.request, out);
    });
}

void QuorumDriverImpl::remove_voter(QuorumCaller who, wire::RemoveRaftVoterRequest request,
                                    Reply<wire::RemoveRaftVoterResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, request);
    if (refuse("RemoveRaftVoter", who, checked.error, request.unknown_tags, reply)) return;
    const auto id =
        park(raft::VoterChangeResponse(),
             [reply = std::move(reply)](raft::PeerResponse response) mutable {
                 reply.send(to_remove_wire(std::get<raft::VoterChangeResponse>(response)));
             });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_remove_voter(now, id, checked.request, out);
    });
}

void QuorumDriverImpl::update_voter(QuorumCaller who, wire::UpdateRaftVoterRequest request,
                                    Reply<wire::UpdateRaftVoterResponse> reply) {
    const auto checked = to_raft(config_.cluster_id, request);
    if (refuse("UpdateRaftVoter", who, checked.error, request.unknown_tags, reply)) return;
    const auto id =
        park(raft::VoterChangeResponse(),
             [who, reply = std::move(reply)](raft::PeerResponse response) mutable {
                 reply.send(to_update_wire(who, std::get<raft::VoterChangeResponse>(response)));
             });
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_update_voter(now, id, checked.request, out);
    });
}

}  // namespace millrace::quorum
