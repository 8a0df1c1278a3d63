// src/services/tier/tier_sweep.cc: the driver of tiering::Sweeper.
#include "services/tier/tier_sweep.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/control/controller_link.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/recovery_marks.h"
#include "millrace/tiering/keys.h"
#include "millrace/wire/gen/allocate_producer_ids_request.h"
#include "millrace/wire/gen/allocate_producer_ids_response.h"

namespace millrace::services {

TierSweep::TierSweep(TierContext& context, TierDeletions& deletions)
    : context_(context),
      deletions_(deletions),
      machine_(tiering::settle_time(tier_task_interval(context)),
               [this](const auto& partition) { return may_be_lost(partition); }) {
    deletions_.when_done([this](const tiering::PartitionId& id) {
        if (unwanted_.contains(id) || machine_.has_listings()) scan_within(kScanDelay);
    });
}

void TierSweep::add_status(tiering::StatusReport& report) const {
    const tiering::StepOutcome* failure = &failure_;
    std::set<std::string> kept;
    for (const auto& [id, unwanted] : unwanted_) {
        const tiering::Catalog* catalog = context_.catalog_of(id);
        if (catalog == nullptr || catalog->empty()) continue;
        const tiering::TopicFate fate = tiering::fate_of(context_.shard().image(), unwanted.name);
        if (fate == tiering::TopicFate::Deleted && may_be_lost(unwanted.name))
            kept.insert(unwanted.name.topic);
        report.sweep_partitions += 1;
        report.sweep_segments +=
            std::ranges::count_if(catalog->segments(), [fate](const auto& segment) {
                return fate != tiering::TopicFate::Kept ||
                       segment.sweep != tiering::SweepStage::None;
            });
        const tiering::Deleter* deleter = deletions_.of(id);
        if (deleter != nullptr && !deleter->failure().problem.empty())
            failure = &deleter->failure();
    }
    report.sweep_problem = failure->problem;
    report.sweep_fix = failure->fix;
    if (kept.empty() || !failure->problem.empty()) return;
    report.sweep_problem = fmt::format(
        "the metadata lacks the topic {}{}, but this broker has seen no deletion", *kept.begin(),
        kept.size() > 1 ? fmt::format(" and {} more", kept.size() - 1) : "");
    report.sweep_fix = fmt::format(
        "If a topic is lost, restore the metadata; see docs/domain-loss.md. The segments stay for "
        "log.set.aside.retention.ms. To delete all of them now, run `millrace config set broker "
        "all {}=false`, and unset the key when they are gone.",
        metadata::kKeepUnknownTopicsKey);
}

void TierSweep::stop() {
    alive_.end();
    timer_.cancel();
}

void TierSweep::on_image(const metadata::Changes& changes) {
    if (!changes.topics_deleted.empty() || !changes.configs.empty()) scan_all();
    take_turn();
}

void TierSweep::on_led_catalogs(PartitionIndex metadata_partition) {
    changed_.insert(metadata_partition);
    scan_within(kScanDelay * 5);
}

bool TierSweep::may_be_lost(const tiering::RemotePartition& partition) const {
    broker::Shard& shard = context_.shard();
    const Instant now = shard.env().clock.now();
    const auto known = unwanted_.find(partition.id());
    const Instant found = known == unwanted_.end() ? now : known->second.found;
    return shard.missing_topics().may_be_lost(partition.topic_id, now, found) &&
           !tiering::sweeps_without_proof(shard.image());
}

void TierSweep::scan_all() {
    for (const PartitionIndex led : context_.led_metadata_partitions())
        changed_.insert(led);
    if (!changed_.empty()) scan_within(kScanDelay);
}

void TierSweep::scan_within(Duration delay) {
    timer_.arm_if_earlier(
        context_.shard().env().timers,
        context_.shard().env().clock.now() + std::min(delay, tier_task_interval(context_)),
        [this] { scan(); });
}

void TierSweep::scan() {
    const metadata::Image& image = context_.shard().image();
    const std::vector<PartitionIndex> all_led = context_.led_metadata_partitions();
    const std::set<PartitionIndex> led(all_led.begin(), all_led.end());
    for (const PartitionIndex partition : std::exchange(changed_, {})) {
        if (!led.contains(partition)) continue;
        context_.for_each_led_catalog(partition, [&](const LedCatalog& entry) {
            if (!tiering::needs_sweep(tiering::fate_of(image, entry.name), entry.catalog)) return;
            const Unwanted found{entry.name, partition, context_.shard().env().clock.now()};
            if (unwanted_.try_emplace(entry.name.id(), found).second &&
                tiering::fate_of(image, entry.name) == tiering::TopicFate::Deleted &&
                may_be_lost(entry.name)) {
                log_warn(kLeadingLog,
                         "the metadata lacks {}, but this broker has seen no deletion; its remote "
                         "segments stay for log.set.aside.retention.ms",
                         entry.name.to_string());
            }
        });
    }
    size_t deleting = writing_.size();
    std::erase_if(unwanted_, [&](const auto& entry) {
        const tiering::Catalog* catalog = context_.catalog_of(entry.first);
        const bool over =
            catalog == nullptr || !led.contains(entry.second.metadata_partition) ||
            !tiering::needs_sweep(tiering::fate_of(image, entry.second.name), *catalog);
        if (over) deletions_.withdraw(entry.first);
        if (!over && is_deleting(entry.first)) deleting += 1;
        return over;
    });
    const WallMs wall = context_.shard().env().clock.wall();
    crowded_ = false;
    tiering::SweeperOutput out;
    for (const auto& [id, unwanted] : unwanted_) {
        crowded_ = !machine_.has_room();
        if (crowded_ || deleting + out.doomed.size() + out.writes.size() >= kDeletingMax) break;
        if (writing_.contains(id)) continue;
        machine_.on_unwanted(wall, unwanted.name, tiering::fate_of(image, unwanted.name),
                             *context_.catalog_of(id), deletions_.of(id), out);
    }
    carry_out(out);
    take_turn();
    list_next();
    if (unwanted_.empty() && !machine_.has_listings()) {
        failure_ = {};
    } else {
        scan_within(tier_task_interval(context_));
    }
}

void TierSweep::take_turn() {
    tiering::SweeperOutput out;
    machine_.on_turn(context_.shard().image(), out);
    carry_out(out);
    if (crowded_ && !out.doomed.empty()) scan_within(kScanDelay);
    if (out.ask_for_proof) ask_for_proof();
}

void TierSweep::carry_out(tiering::SweeperOutput& out) {
    for (const tiering::SweepWrite& wanted : out.writes)
        write(wanted);
    for (tiering::SweptSegments& swept : out.doomed) {
        if (!unwanted_.contains(swept.partition.id())) continue;
        log_info(kLeadingLog,
                 "deleting {} remote segments of {}, which was deleted or is no "
                 "longer tiered",
                 swept.garbage.segments.size(), swept.partition.to_string());
        deletions_.add(swept.partition, std::move(swept.garbage.segments));
    }
}

void TierSweep::write(const tiering::SweepWrite& wanted) {
    const tiering::PartitionId id = wanted.partition.id();
    if (!writing_.insert(id).second) return;
    broker::Shard& shard = context_.shard();
    context_.write(tiering::sweep_record(wanted.partition, wanted.step, shard.config().node_id,
                                         shard.env().clock.wall()),
                   [this, id](WriteOutcome outcome) {
                       writing_.erase(id);
                       if (outcome == WriteOutcome::Failed) {
                           failure_ = step_outcome(outcome);  // the periodic scan tries again
                           return;
                       }
                       failure_ = {};
                       scan_within(kScanDelay);
                   });
}

void TierSweep::ask_for_proof() {
    broker::Shard& shard = context_.shard();
    const metadata::BrokerImage* self = shard.image().cluster.broker(shard.config().node_id);
    wire::AllocateProducerIdsRequest request;
    request.broker_id = shard.config().node_id.value;
    request.broker_epoch = self == nullptr ? -1 : self->epoch.value;
    using Response = wire::AllocateProducerIdsResponse;
    control::call_controller(
        shard.controller(), std::move(request), {},
        Reply<Response>([this, watch = alive_.watch()](const Response& response) {
            if (!watch) return;
            if (response.error_code != 0) {
                failure_ = {tiering::StepResult::Failed, "the controller does not respond",
                            "Check that the metadata quorum has a leader."};
                return machine_.on_proof(std::nullopt);
            }
            failure_ = {};
            machine_.on_proof(response.producer_id_start);
            take_turn();
        }));
}

bool TierSweep::is_deleting(const tiering::PartitionId& id) const {
    const tiering::Deleter* deleter = deletions_.of(id);
    return deleter != nullptr && !deleter->idle();
}

void TierSweep::list_next() {
    if (listing_) return;
    listing_ =
        machine_.due_listing(context_.shard().env().clock.wall(),
                             [&](const tiering::PartitionId& id) { return is_deleting(id); });
    if (listing_) list({});
}

void TierSweep::list(std::string page) {
    env::ObjectRequest request = env::ObjectRequest::list(tiering::partition_folder(*listing_));
    request.page = std::move(page);
    context_.store().submit(std::move(request), [this, watch = alive_.watch()](
                                                    env::ObjectResponse response, const Buffer&) {
        if (!watch) return;
        if (!response.ok()) return end_listing(response);
        // Taken from the back, a segment's manifest comes before its other objects.
        for (env::ObjectEntry& entry : response.entries)
            listed_.push_back(std::move(entry.key));
        next_page_ = std::move(response.next_page);
        remove_listed();
    });
}

void TierSweep::remove_listed() {
    if (listed_.empty()) return next_page_.empty() ? end_listing({}) : list(next_page_);
    env::ObjectRequest request = env::ObjectRequest::remove(std::move(listed_.back()));
    listed_.pop_back();
    context_.store().submit(
        std::move(request),
        [this, watch = alive_.watch()](const env::ObjectResponse& response, const Buffer&) {
            if (watch) response.ok() ? remove_listed() : end_listing(response);
        });
}

void TierSweep::end_listing(const env::ObjectResponse& response) {
    machine_.on_listed(context_.shard().env().clock.wall(), listing_->id(), response.ok());
    listing_.reset();
    listed_.clear();
    failure_ = {};
    if (response.ok()) return list_next();
    failure_ = {tiering::StepResult::Failed, response.problem, response.fix};
}

}  // namespace millrace::services
