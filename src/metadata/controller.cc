// src/metadata/controller.cc: active and standby, append and commit, periodic tasks.
#include "millrace/metadata/controller.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "metadata/commands.h"
#include "metadata/maintenance_control.h"
#include "metadata/silence_control.h"
#include "millrace/base/pending_by_offset.h"
#include "millrace/metadata/repair_claim.h"

namespace millrace::metadata {

namespace {

/// What the quorum takes as one batch, and what it adds to each record (raft/accumulator.h).
constexpr size_t kBytesPerBatchMax = size_t{8} << 20;
constexpr size_t kBytesBesideRecord = 21;

/// Records hold what a client sent, often joined to other text. One that cannot be read back would stop every node
/// that replays it, and a batch that the quorum refuses would end this controller's leadership.
ApiError check_storable(const CommandResult& result) {
    const auto too_large = [] {
        return ApiError{ErrorCode::PolicyViolation, "Unable to perform excessively large batch operation."};
    };
    if (result.atomic && result.records.size() > kRecordsPerBatchMax) return too_large();
    size_t batch_bytes = 0;
    for (size_t i = 0; i < result.records.size(); ++i) {
        const Buffer value = encode_record(result.records[i]);
        if (i % kRecordsPerBatchMax == 0) batch_bytes = 0;
        batch_bytes += value.size() + kBytesBesideRecord;
        if (batch_bytes > kBytesPerBatchMax) return too_large();
        if (!decode_record(value.view(), kNoOffset).ok()) {
            return {ErrorCode::InvalidRequest, "A name or a list in the request is too long to be stored."};
        }
    }
    return {};
}

}  // namespace

class Controller::Impl {
  public:
    explicit Impl(ControllerOptions options)
        : options_(std::move(options)),
          rng_(options_.seed),
          heartbeats_(options_.session_timeout),
          mutation_quotas_(options_.mutation_quota_windows) {}

    void run(const Tick& given, RequestId id, const Requester& who, ControllerRequest request,
             ControllerOutput& out) {
        if (!active_) {
            out.replies.push_back(
                {id, error_reply(request, ApiError::standard(ErrorCode::NotController))});
            return;
        }
        const bool reported = note_log_ends(given, request, out);
        const Tick tick = at_log_end(given);
        note_contact(tick, request);
        const CommandContext context{state_,         options_, heartbeats_, rng_, tick, who,
                                     mutation_quotas_, log_ends_};
        CommandResult result =
            std::visit([&](const auto& command) { return run_command(context, command); }, request);
        if (const ApiError refusal = check_storable(result); refusal.failed()) {
            result = {};
            result.response = error_reply(request, refusal);
        }
        note_heartbeat(request, result.response);
        if (result.upgrade_kraft_version) {
            out.upgrade_kraft_version = true;
            next_offset_ = tick.log_end + kKRaftUpgradeRecords;
        }
        const bool wrote = !result.records.empty();
        if (!append(tick, std::move(result.records), out)) {
            // The node stops; who asked hears of it rather than of nothing.
            out.replies.push_back(
                {id, error_reply(request, ApiError::standard(ErrorCode::UnknownServerError))});
            return;
        }
        if (result.shutting_down != kNoNode) {
            heartbeats_.note_controlled_shutdown(result.shutting_down, next_offset_ - 1);
        }
        if ((reported || wrote) && !log_ends_.empty()) append(tick, recover_leaders(this->context(tick)), out);
        // Without records the reply waits for what it has seen, also of the controller's own doing.
        if (wrote) {
            pending_.park(next_offset_ - 1, {id, std::move(request), std::move(result.response)});
        } else if (!uncommitted_.empty()) {
            pending_.park(uncommitted_.back().end - 1,
                          {id, std::move(request), std::move(result.response)});
        } else {
            out.replies.push_back({id, std::move(result.response)});
        }
        out.wake_at = wake_at();
    }

    void on_leader(const Tick& tick, LeaderEpoch epoch, ControllerOutput& out) {
        MILLRACE_ASSERT(!active_, "one activation at a time");
        MILLRACE_ASSERT(pending_.empty(), "a standby owes no reply");
        MILLRACE_ASSERT(uncommitted_.empty(), "a standby has no speculative state");
        MILLRACE_ASSERT(tick.log_end >= applied_end_, "raft activates only with the whole log");
        active_ = true;
        epoch_ = epoch;
        next_offset_ = tick.log_end;
        committed_end_ = tick.log_end;
        heartbeats_.start(tick.now, state_.image.cluster,
                          options_.local_broker ? options_.node_id : kNoNode);
        next_noop_ =
            options_.idle_interval.nanos > 0 ? tick.now + options_.idle_interval : Instant::never();
        next_balance_ = options_.leader_rebalance ? tick.now + options_.leader_rebalance_interval
                                                  : Instant::never();
        next_unclean_ = tick.now + options_.unclean_election_interval;
        next_tokens_ = tick.now + options_.token_sweep_interval;
        next_repair_ = tick.now + kRepairInterval;
        repair_unclaimed_since_ = Instant::never();
        next_maintenance_ = Instant::never();
        plan_maintenance(tick.now);
        bool atomic = true;
        auto records = activation_records(context(tick), is_empty(), atomic);
        if (!records.ok()) {
            out.fatal = records.status();
            return;
        }
        append(tick, std::move(records).value(), out);
        out.wake_at = wake_at();
    }

    void on_resign(ControllerOutput& out) {
        if (!active_) return;
        active_ = false;
        uncommitted_.clear();
        state_ = committed_;
        applied_end_ = committed_end_;
        heartbeats_.clear();
        log_ends_ = {};
        std::vector<Waiting> failed;
        pending_.take_all(failed);
        const ApiError error = ApiError::standard(ErrorCode::NotController);
        for (Waiting& waiting : failed) {
            out.replies.push_back({waiting.id, error_reply(waiting.request, error)});
        }
        out.wake_at = Instant::never();
    }

    void on_high_watermark(Offset high_watermark, ControllerOutput& out) {
        if (!active_) return;
        while (!uncommitted_.empty() && uncommitted_.front().end <= high_watermark) {
            committed_ = std::move(uncommitted_.front().state);
            uncommitted_.pop_front();
        }
        MILLRACE_ASSERT(uncommitted_.empty() || uncommitted_.front().end > committed_end_,
                        "speculative states lie above the commit");
        committed_end_ = std::max(committed_end_, high_watermark);
        std::vector<Waiting> done;
        pending_.release(high_watermark, done);
        for (Waiting& waiting : done) {
            out.replies.push_back({waiting.id, std::move(waiting.response)});
        }
        out.wake_at = wake_at();
    }

    void on_committed(Offset base, Offset last, LeaderEpoch epoch, WallMs timestamp,
                      const std::vector<Record>& records, ControllerOutput& out) {
        if (active_) return on_high_watermark(last + 1, out);
        if (last < applied_end_) return;  // the active time has replayed it
        const Status status = state_.replay(records, base);
        if (!status.ok()) {
            out.fatal = Status(status.errc(), fmt::format("metadata batch at offset {}: {}",
                                                          base.value, status.message()));
            return;
        }
        state_.image.provenance = {last, epoch, timestamp};
        committed_ = state_;
        applied_end_ = last + 1;
        committed_end_ = applied_end_;
    }

    void set_quorum(int16_t kraft_version, std::vector<NodeId> voters,
                    std::optional<std::string> kraft_upgrade_problem) {
        options_.kraft_version = kraft_version;
        options_.voters = std::move(voters);
        options_.kraft_upgrade_problem = std::move(kraft_upgrade_problem);
    }

    void on_broker_gone(const Tick& given, NodeId id, BrokerEpoch epoch, Instant since,
                        ControllerOutput& out) {
        if (!active_ || !heartbeats_.end_session(id, epoch, since)) return;
        fence_one(given, id, out);
        out.wake_at = wake_at();
    }

    SilenceOutcome on_broker_silent(const Tick& given, const SilentBroker& broker,
                                    ControllerOutput& out) {
        if (!active_) return SilenceOutcome::Unchanged;
        std::vector<Record> records;
        const SilenceOutcome outcome =
            replace_silent_broker(context(at_log_end(given)), broker, records);
        if (outcome == SilenceOutcome::Unchanged) return outcome;
        append(given, std::move(records), out);
        out.wake_at = wake_at();
        return outcome;
    }

    void on_snapshot(const ImagePtr& image, ControllerOutput& out) {
        if (active_) {
            out.fatal = Status(Errc::Corrupt, "a snapshot was given to the active controller");
            return;
        }
        state_ = ControllerState::of(*image);
        committed_ = state_;
        applied_end_ = image->provenance.offset + 1;
        committed_end_ = applied_end_;
    }

    void on_tick(const Tick& given, ControllerOutput& out) {
        if (!active_) return;
        fence_expired(given, out);
        const Instant now = given.now;
        if (now >= next_balance_) {
            auto records = balance_leaders(context(at_log_end(given)));
            // A full sweep has more to do; otherwise the next interval is soon enough.
            if (records.size() < kElectionsPerSweepMax) {
                next_balance_ = now + options_.leader_rebalance_interval;
            }
            append(given, std::move(records), out);
        }
        if (now >= next_unclean_) {
            auto records = elect_unclean_leaders(context(at_log_end(given)));
            if (records.size() < kElectionsPerSweepMax) {
                next_unclean_ = now + options_.unclean_election_interval;
            }
            append(given, std::move(records), out);
        }
        if (now >= next_maintenance_) {
            next_maintenance_ = Instant::never();  // a sweep that writes plans the next one
            append(given, sweep_maintenance(context(at_log_end(given))), out);
        }
        if (now >= next_repair_) {
            append(given, repair_dead_brokers(context(at_log_end(given)), repair_unclaimed_since_), out);
            next_repair_ = now + kRepairInterval;
        }
        if (now >= next_tokens_) {
            append(given, expire_tokens(context(at_log_end(given))), out);
            next_tokens_ = now + options_.token_sweep_interval;
        }
        if (now >= next_noop_) {
            append(given, {Record(wire::NoOpRecord{})}, out);
            next_noop_ = now + options_.idle_interval;
        }
        out.wake_at = wake_at();
    }

    bool active() const { return active_; }
    LeaderEpoch epoch() const { return epoch_; }
    Offset applied_end() const { return applied_end_; }
    const Image& image() const { return state_.image; }
    std::string debug_line() const {
        return fmt::format("controller {} {} epoch {} next {} committed {} waiting {} topics {}",
                           options_.node_id.value, active_ ? "active" : "standby", epoch_.value,
                           next_offset_.value, committed_end_.value, pending_.size(),
                           state_.image.topics.by_id.size());
    }

  private:
    static constexpr Duration kRepairInterval = seconds(5);
    /// From a change of the metadata to the sweep that follows it, and so between two batches.
    static constexpr Duration kMaintenancePause = milliseconds(100);

    struct Waiting {
        RequestId id;
        ControllerRequest request;  // for the shape of an error
        ControllerResponse response;
    };
    struct Uncommitted {
        Offset end;
        ControllerState state;
    };

    /// Several batches may be made before the driver moves its log end.
    Tick at_log_end(const Tick& tick) const {
        return {tick.now, tick.wall, std::max(tick.log_end, next_offset_)};
    }
    CommandContext context(const Tick& tick) const {
        static const Requester kSelf{};
        return {state_, options_, heartbeats_, rng_, tick, kSelf, mutation_quotas_, log_ends_};
    }
    bool is_empty() const {
        const ControllerState* state =
            state_.before_transaction ? state_.before_transaction.get() : &state_;
        return state->image.features.metadata_version() == 0 && state->image.empty();
    }

    void note_contact(const Tick& tick, const ControllerRequest& request) {
        if (const auto* beat = std::get_if<wire::BrokerHeartbeatRequest>(&request)) {
            heartbeats_.contact(tick.now, NodeId(beat->broker_id), BrokerEpoch(beat->broker_epoch));
        }
    }
    /// Before the heartbeat unfences its broker. True if it has a report.
    bool note_log_ends(const Tick& tick, const ControllerRequest& request, ControllerOutput& out) {
        const auto* beat = std::get_if<wire::BrokerHeartbeatRequest>(&request);
        if (beat == nullptr) return false;
        const NodeId id(beat->broker_id);
        if (context(tick).check_broker_epoch(id, BrokerEpoch(beat->broker_epoch)).failed()) return false;
        const std::vector<LogEnd> logs = find_log_ends(beat->unknown_tags);
        const bool repaired = log_ends_.on_report(id, BrokerEpoch(beat->broker_epoch), logs);
        if (repaired && !append(tick, complete_removals(context(tick), id), out)) return false;
        const auto kept = log_ends_.on_kept(id, find_kept_replicas(beat->unknown_tags));
        if (!kept.empty() && !append(tick, complete_removals(context(tick), kept), out)) return false;
        return !logs.empty() && append(tick, disqualify_lost_replicas(context(tick), id, logs), out);
    }
    void note_heartbeat(const ControllerRequest& request, const ControllerResponse& response) {
        const auto* beat = std::get_if<wire::BrokerHeartbeatRequest>(&request);
        if (beat == nullptr) return;
        const auto& answer = std::get<wire::BrokerHeartbeatResponse>(response);
        if (answer.error_code != 0) return;
        heartbeats_.touch(NodeId(beat->broker_id), answer.is_fenced,
                          Offset(beat->current_metadata_offset));
        heartbeats_.note_repair_claim(NodeId(beat->broker_id), claims_repair(*beat));
    }

    /// Cuts into batches, replays each and hands it out. False: the node must stop.
    bool append(const Tick& given, std::vector<Record> records, ControllerOutput& out) {
        const Tick tick = at_log_end(given);
        next_offset_ = tick.log_end;
        for (size_t from = 0; from < records.size(); from += kRecordsPerBatchMax) {
            const size_t count = std::min(kRecordsPerBatchMax, records.size() - from);
            const std::span<const Record> part(records.data() + from, count);
            const Status status = state_.replay(part, next_offset_);
            if (!status.ok()) {
                out.fatal = Status(status.errc(), "cannot replay the controller's own records: " + status.message());
                return false;
            }
            BatchToAppend batch{next_offset_, epoch_, {}};
            batch.values.reserve(count);
            for (const Record& record : part)
                batch.values.push_back(encode_record(record));
            out.append.push_back(std::move(batch));
            next_offset_ = next_offset_ + static_cast<int64_t>(count);
            state_.image.provenance = {next_offset_ - 1, epoch_, tick.wall};
            uncommitted_.push_back({next_offset_, state_});
            sync_heartbeats(tick, part);
            if (!std::holds_alternative<wire::NoOpRecord>(part[0].body)) plan_maintenance(tick.now);
        }
        return true;
    }

    void plan_maintenance(Instant now) {
        if (!has_maintenance(state_.image)) return;
        next_maintenance_ = std::min(next_maintenance_, now + kMaintenancePause);
    }

    void sync_heartbeats(const Tick& tick, std::span<const Record> records) {
        const auto sync = [&](int32_t id) {
            heartbeats_.sync(tick.now, state_.image.cluster, NodeId(id));
        };
        for (const Record& record : records) {
            if (const auto* r = std::get_if<wire::RegisterBrokerRecord>(&record.body)) {
                sync(r->broker_id);
            } else if (const auto* c =
                           std::get_if<wire::BrokerRegistrationChangeRecord>(&record.body)) {
                sync(c->broker_id);
            } else if (const auto* u = std::get_if<wire::UnregisterBrokerRecord>(&record.body)) {
                sync(u->broker_id);
            }
        }
    }

    void fence_expired(const Tick& given, ControllerOutput& out) {
        // Each turn fences one, so the number of brokers bounds the loop.
        while (const auto expired = heartbeats_.expired(given.now)) {
            if (!fence_one(given, *expired, out)) return;
        }
    }
    bool fence_one(const Tick& given, NodeId id, ControllerOutput& out) {
        std::vector<Record> records;
        if (state_.image.cluster.broker(id) != nullptr) {
            fence_broker(context(at_log_end(given)), id, records);
        }
        heartbeats_.touch(id, true, Offset(-1));
        return append(given, std::move(records), out);
    }

    Instant wake_at() const {
        return std::min({next_noop_, next_balance_, next_unclean_, next_tokens_, next_maintenance_,
                         heartbeats_.next_expiry()});
    }

    ControllerOptions options_;
    mutable Rng rng_;
    Heartbeats heartbeats_;
    ReportedLogEnds log_ends_;
    mutable MutationQuotas mutation_quotas_;
    ControllerState state_;                // newest, speculative part included
    ControllerState committed_;            // at the last commit known
    std::deque<Uncommitted> uncommitted_;  // states after each batch not yet committed
    PendingByOffset<Waiting> pending_;
    bool active_ = false;
    LeaderEpoch epoch_ = kNoLeaderEpoch;
    Offset next_offset_{0};
    Offset committed_end_{0};
    Offset applied_end_{0};
    Instant next_noop_ = Instant::never();
    Instant next_balance_ = Instant::never();
    Instant next_unclean_ = Instant::never();
    Instant next_tokens_ = Instant::never();
    Instant next_maintenance_ = Instant::never();
    Instant next_repair_ = Instant::never();  // other deadlines wake often enough
    Instant repair_unclaimed_since_ = Instant::never();
};

Controller::Controller(ControllerOptions options)
    : impl_(std::make_unique<Impl>(std::move(options))) {}
Controller::~Controller() = default;

void Controller::run(const Tick& tick, RequestId id, const Requester& who,
                     ControllerRequest request, ControllerOutput& out) {
    impl_->run(tick, id, who, std::move(request), out);
}
void Controller::on_leader(const Tick& tick, LeaderEpoch epoch, ControllerOutput& out) {
    impl_->on_leader(tick, epoch, out);
}
void Controller::on_resign(const Tick&, ControllerOutput& out) { impl_->on_resign(out); }
void Controller::on_high_watermark(const Tick&, Offset high_watermark, ControllerOutput& out) {
    impl_->on_high_watermark(high_watermark, out);
}
void Controller::on_committed(const Tick&, Offset base_offset, Offset last_offset,
                              LeaderEpoch epoch, WallMs timestamp,
                              const std::vector<Record>& records, ControllerOutput& out) {
    impl_->on_committed(base_offset, last_offset, epoch, timestamp, records, out);
}
void Controller::on_snapshot(const ImagePtr& image, ControllerOutput& out) {
    impl_->on_snapshot(image, out);
}
void Controller::set_quorum(int16_t kraft_version, std::vector<NodeId> voters,
                            std::optional<std::string> kraft_upgrade_problem) {
    impl_->set_quorum(kraft_version, std::move(voters), std::move(kraft_upgrade_problem));
}
void Controller::on_broker_gone(const Tick& tick, NodeId id, BrokerEpoch epoch, Instant since,
                                ControllerOutput& out) {
    impl_->on_broker_gone(tick, id, epoch, since, out);
}
SilenceOutcome Controller::on_broker_silent(const Tick& tick, const SilentBroker& broker,
                                            ControllerOutput& out) {
    return impl_->on_broker_silent(tick, broker, out);
}
void Controller::on_tick(const Tick& tick, ControllerOutput& out) { impl_->on_tick(tick, out); }
bool Controller::active() const { return impl_->active(); }
LeaderEpoch Controller::epoch() const { return impl_->epoch(); }
Offset Controller::applied_end() const { return impl_->applied_end(); }
const Image& Controller::image() const { return impl_->image(); }
std::string Controller::debug_line() const { return impl_->debug_line(); }

}  // namespace millrace::metadata
