// src/services/tier/tier_status.cc: collects the figures of hosted replicas.
#include "services/tier/tier_status.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>

#include "millrace/broker/topic_settings.h"
#include "millrace/env/clock.h"
#include "millrace/tiering/switch_off.h"
#include "services/tier/tier_continuations.h"
#include "services/tier/tier_expiry.h"
#include "services/tier/tier_presence.h"
#include "services/tier/tier_sweep.h"

namespace millrace::services {

namespace {

/// Problems and fixes of one response, so that it stays within the limit of a service call.
constexpr size_t kStatusTextBytesMax = size_t{2} << 20;

constexpr const char* kObjectVerbLabels[] = {"get", "head", "put", "delete", "list"};
constexpr const char* kObjectOutcomeLabels[] = {"done",    "not_found", "conflict",  "unclear",
                                                "denied",  "no_store",  "throttled", "unavailable",
                                                "invalid", "cancelled"};
static_assert(std::size(kObjectVerbLabels) == static_cast<size_t>(env::ObjectVerb::List) + 1);
static_assert(std::size(kObjectOutcomeLabels) ==
              static_cast<size_t>(env::ObjectOutcome::Cancelled) + 1);

struct TierGauge {
    const char* name;
    const char* help;
    int64_t tiering::ReplicaStatus::*field;
};
constexpr TierGauge kTierGauges[] = {
    {"RemoteCopyLagBytes", "Bytes of closed segments that are not uploaded.",
     &tiering::ReplicaStatus::copy_lag_bytes},
    {"RemoteCopyLagSegments", "Closed segments that are not uploaded.",
     &tiering::ReplicaStatus::copy_lag_segments},
    {"RemoteDeleteLagBytes", "Bytes of remote segments that are due for deletion.",
     &tiering::ReplicaStatus::delete_lag_bytes},
    {"RemoteDeleteLagSegments", "Remote segments that are due for deletion.",
     &tiering::ReplicaStatus::delete_lag_segments},
    {"RemoteLogSizeBytes", "Bytes of the remote segments of the led partitions.",
     &tiering::ReplicaStatus::remote_bytes},
    {"RemoteLogMetadataCount", "Remote segments of the led partitions.",
     &tiering::ReplicaStatus::remote_segments}};

/// Problems first, then leaders. Of those that fit, the last ones may lose their texts.
void limit_status(tiering::StatusReport& report) {
    std::vector<tiering::ReplicaStatus>& replicas = report.replicas;
    std::ranges::stable_sort(replicas, {}, [](const tiering::ReplicaStatus& replica) {
        return std::pair(replica.problem.empty(), !replica.leader);
    });
    if (replicas.size() > tiering::kStatusReplicasMax) {
        report.replicas_left_out =
            static_cast<int64_t>(replicas.size() - tiering::kStatusReplicasMax);
        replicas.resize(tiering::kStatusReplicasMax);
    }
    size_t text_bytes = 0;
    for (tiering::ReplicaStatus& replica : replicas) {
        text_bytes += replica.problem.size() + replica.fix.size();
        if (text_bytes <= kStatusTextBytesMax) continue;
        replica.problem.clear();
        replica.fix.clear();
    }
}

tiering::StepOutcome missing_problem(const tiering::LeaderView& view, const std::string& damage) {
    constexpr size_t kRangesShown = 5;
    const std::vector<tiering::OffsetRange> ranges = tiering::missing_offsets(view);
    if (ranges.empty()) return {};
    std::string text =
        fmt::format("the store lacks {} objects of offsets ", damage.empty() ? "the" : "intact");
    for (size_t i = 0; i < std::min(ranges.size(), kRangesShown); ++i) {
        text += fmt::format("{}{} to {}", i == 0 ? "" : ", ", ranges[i].from.value,
                            ranges[i].until.value - 1);
    }
    if (ranges.size() > kRangesShown) text += " and more; `millrace tier verify` lists all";
    if (!damage.empty()) text += "; " + damage;
    return {tiering::StepResult::Failed, std::move(text),
            "A replica that has them on disk uploads them again. Otherwise recover the objects, "
            "for example from the bucket's versions, or give up the log up to their end with "
            "`millrace topic trim`."};
}

class TierStatusPart final : public TierPart {
  public:
    TierStatusPart(TierContext& context, const TierGuards& guards, const TierDeletions& deletions,
                   const TierUploads& uploads, const TierExpiry& expiry, const TierSweep& sweep)
        : context_(context),
          guards_(guards),
          deletions_(deletions),
          uploads_(uploads),
          expiry_(expiry),
          sweep_(sweep) {}

    void stop() override { alive_.end(); }
    bool serves(std::string_view name) const override { return name == tiering::kStatusCall; }

    void on_call(ServiceCall call, Respond respond) override {
        using Part = broker::InspectReplicas::Part;
        std::vector<Part> parts;
        for (const auto& [id, replica] : context_.replicas()) {
            const std::string& topic = replica.name.topic;
            if (replica.state.tiered && (call.body.empty() || call.body == topic) &&
                call.may_see(security::Operation::Describe, security::ResourceType::Topic, topic)) {
                add_tier_part<broker::InspectReplicas>(parts, id);
            }
        }
        tiering::StatusReport report;
        if (call.may_see(security::Operation::Describe, security::ResourceType::Cluster,
                         security::kClusterResource)) {
            sweep_.add_status(report);
            if (guards_.ownership.is_foreign())
                report.foreign_store = guards_.ownership.obstacle().problem;
        }
        if (parts.empty()) return respond({ErrorCode::None, tiering::encode_status(report)});
        ask_partitions_later<broker::InspectReplicas>(
            context_.shard(), alive_, std::move(parts),
            [this, report = std::move(report),
             respond = std::move(respond)](std::vector<Part>& answered) mutable {
                for (const Part& part : answered) {
                    const TierReplica* replica = context_.replica({part.topic_id, part.partition});
                    if (replica == nullptr || part.error != ErrorCode::None) continue;
                    report.replicas.push_back(status_of(*replica, part.state));
                }
                encode(std::move(report), std::move(respond));
            });
    }

    void add_metrics(std::vector<ServiceMetric>& out) const override {
        std::map<std::string, tiering::ReplicaStatus> sums;
        std::map<std::pair<std::string, tiering::UploadWait>, int64_t> waits;
        for (const auto& [id, replica] : context_.replicas()) {
            if (!leads_tiered(replica)) continue;
            const tiering::ReplicaStatus status = status_of(replica, replica.state);
            tiering::ReplicaStatus& sum = sums[status.topic];
            for (const TierGauge& gauge : kTierGauges)
                sum.*gauge.field += status.*gauge.field;
            int64_t& longest = waits[{status.topic, status.wait}];
            longest = std::max(longest, status.waiting_ms);
        }
        for (const auto& [topic, sum] : sums) {
            for (const TierGauge& gauge : kTierGauges) {
                out.push_back({gauge.name,
                               gauge.help,
                               static_cast<double>(sum.*gauge.field),
                               {{"topic", topic}},
                               false,
                               true});
            }
        }
        for (const auto& [of, ms] : waits) {
            out.push_back({"millrace_tier_upload_wait_seconds",
                           "The longest time that closed segments of a partition have waited.",
                           static_cast<double>(ms) / 1000,
                           {{"topic", of.first},
                            {"reason", std::string(tiering::upload_wait_name(of.second))}}});
        }
        tiering::StatusReport report;
        sweep_.add_status(report);
        out.push_back({"millrace_tier_sweep_segments",
                       "Segments of deleted or switched-off topics that this broker is deleting.",
                       static_cast<double>(report.sweep_segments)});
        for (const env::ObjectRequestCount& count : context_.objects().request_counts()) {
            out.push_back({"millrace_tier_store_requests_total",
                           "Requests to the object store that have ended.",
                           static_cast<double>(count.count),
                           {{"verb", kObjectVerbLabels[static_cast<size_t>(count.verb)]},
                            {"outcome", kObjectOutcomeLabels[static_cast<size_t>(count.outcome)]}},
                           true});
        }
    }

  private:
    void encode(tiering::StatusReport report, Respond respond) {
        const auto body = std::make_shared<std::string>();
        context_.objects().compute(
            false,
            [report = std::move(report), body]() mutable {
                limit_status(report);
                *body = tiering::encode_status(report);
            },
            [watch = alive_.watch(), respond = std::move(respond), body]() mutable {
                if (watch) respond({ErrorCode::None, std::move(*body)});
            });
    }

    tiering::ReplicaStatus status_of(const TierReplica& replica,
                                     const broker::ReplicaState& state) const {
        tiering::ReplicaStatus status;
        status.topic = replica.name.topic;
        status.partition = replica.name.index.value;
        status.leader = state.is_leader || state.awaits_store;
        status.catalog_ready = replica.ready;
        const auto& log = *replica.settings->log;
        status.lacks_retained = tiering::lacks_retained_records(
            leader_view(replica, state), log.local_retention_ms, log.local_retention_bytes,
            context_.shard().env().clock.wall());
        status.log_start = state.log_start.value;
        status.local_start = state.local_start.value;
        status.tiered_end = replica.tiered_end.offset.value;
        status.log_end = state.log_end.value;
        status.local_bytes = static_cast<int64_t>(state.local_bytes);
        status.remote_bytes = replica.catalog->finished_bytes();
        status.remote_segments = static_cast<int64_t>(replica.catalog->finished_count());
        if (leads_tiered(replica)) add_leader_status(replica, status);
        // A follower that still needs the store asks it again sooner than this.
        constexpr Duration kStartProblemLasts = seconds(10);
        if (!status.leader &&
            context_.shard().env().clock.now() - replica.start_failed_at < kStartProblemLasts)
            status.problem = replica.start_problem;
        if (state.awaits_store)
            status.problem = guards_.continuations.problem_of(replica.name.id());
        if (!replica.ready) status.problem = context_.why_not_ready(replica);
        return status;
    }

    void add_leader_status(const TierReplica& replica, tiering::ReplicaStatus& status) const {
        const tiering::PartitionId id = replica.name.id();
        for (const auto& segment : replica.state.closed) {
            if (segment.end <= std::max(replica.tiered_end.offset + 1, replica.state.log_start)) {
                continue;
            }
            status.copy_lag_segments += 1;
            status.copy_lag_bytes += static_cast<int64_t>(segment.size_bytes);
        }
        const auto show = [&](const tiering::StepOutcome& failure) {
            if (failure.problem.empty()) return;
            status.problem = failure.problem;
            status.fix = failure.fix;
        };
        if (guards_.ownership.is_foreign()) show(guards_.ownership.obstacle());
        if (status.remote_segments > 0) show(guards_.presence.failure());
        status.delete_lag_segments = expiry_.backlog(id).segments;
        status.delete_lag_bytes = expiry_.backlog(id).bytes;
        if (const tiering::Deleter* deleter = deletions_.of(id)) {
            status.delete_lag_segments += static_cast<int64_t>(deleter->queued());
            status.delete_lag_bytes += deleter->queued_bytes();
            show(deleter->failure());
        }
        show(missing_problem(leader_view(replica, replica.state), guards_.presence.damage_of(id)));
        const tiering::Uploader* uploader = uploads_.of(id);
        if (uploader == nullptr || uploader->wait() == tiering::UploadWait::None) return;
        status.wait = uploader->wait();
        status.waiting_ms = (context_.shard().env().clock.now() - uploader->waits_since()).millis();
        show(uploader->failure());
    }

    TierContext& context_;
    TierGuards guards_;
    const TierDeletions& deletions_;
    const TierUploads& uploads_;
    const TierExpiry& expiry_;
    const TierSweep& sweep_;
    Lifetime alive_;
};

}  // namespace

void add_leading_parts(TierContext& context, const TierGuards& guards,
                       std::vector<std::unique_ptr<TierPart>>& parts) {
    auto deletions = std::make_unique<TierDeletions>(context);
    auto uploads = std::make_unique<TierUploads>(context, *deletions, guards.ownership);
    auto expiry = std::make_unique<TierExpiry>(context, *uploads, *deletions, guards.presence);
    auto sweep = std::make_unique<TierSweep>(context, *deletions);
    parts.push_back(
        std::make_unique<TierStatusPart>(context, guards, *deletions, *uploads, *expiry, *sweep));
    parts.push_back(std::move(deletions));
    parts.push_back(std::move(uploads));
    parts.push_back(std::move(expiry));
    parts.push_back(std::move(sweep));
}

}  // namespace millrace::services
