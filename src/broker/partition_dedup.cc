// src/broker/partition_dedup.cc: the produce path of a topic with dedup.header.
#include "broker/partition_dedup.h"

#include <fmt/core.h>

#include <algorithm>

#include "broker/window_rebuild.h"
#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kDedupLog{"dedup"};
/// Each batch expires ids itself. The timer only frees the memory of a window without traffic.
constexpr Duration kIdleExpiryDelay = seconds(10);

dedup::Rules dedup_rules_of(const config::TopicConfig& topic) {
    return {topic.dedup_header, milliseconds(topic.dedup_window_ms),
            std::min(static_cast<size_t>(topic.dedup_window_ids), dedup::kWindowIdsMax)};
}
}  // namespace

void Partition::update_dedup() {
    const bool wanted = leader_ && !is_mirrored_ && !settings_->topic.dedup_header.empty();
    if (wanted ? dedup_ && dedup_->rules() == dedup_rules_of(settings_->topic) : !dedup_) return;
    const auto go_on = [this] { reads_window() ? end_late_turns() : give_turns(); };
    dedup_.reset();
    if (wanted) {
        dedup_ = std::make_unique<PartitionDedup>(*host_.dedup_windows, *this,
                                                  dedup_rules_of(settings_->topic), go_on);
    }
    go_on();
}

bool Partition::reads_window() const { return dedup_ && dedup_->is_rebuilding(); }

/// REQUIRES: reads_window().
void Partition::end_late_turns() {
    std::vector<AppendQueue::Done> late = queue_.take_late(host_.clock.now());
    dedup_->wake_at(queue_.next_deadline());
    for (AppendQueue::Done& done : late) {
        done(ErrorCode::RequestTimedOut);
    }
}

/// The log checks the producer's epoch and sequence of the thinned batch, which has the same ones.
/// A resent batch therefore gets its old answer.
void Partition::produce_once(AppendRecords::Part& part, int16_t acks) {
    if (schemas_) apply_schema_verdict(part);
    if (!dedup_) return produce(part, acks);
    dedup_->check(part);
    if (part.outcome.error != ErrorCode::None) return produce(part, acks);
    const dedup::Admission admission = dedup_->admit(part);
    const Offset end = log_->log_end_offset();
    produce(part, acks);
    if (dedup_) dedup_->on_append(admission, log_->log_end_offset() != end);
}

PartitionDedup::PartitionDedup(DedupWindows& windows, Partition& partition, dedup::Rules rules,
                               std::function<void()> on_wake)
    : windows_(windows),
      partition_(partition),
      filter_(std::move(rules), Rng(~windows.shard().env().seed).next()),
      on_wake_(std::move(on_wake)),
      counters_(windows.add(*this)),
      rebuild_(std::make_unique<WindowRebuild>(windows.shard().env(), partition, filter_,
                                               [this] { on_range(); })),
      began_(windows.shard().env().clock.now()) {
    if (rebuild_->is_complete()) {
        rebuild_.reset();
    } else {
        windows_.ask_for_turn(*this);
    }
    trim();
}

PartitionDedup::~PartitionDedup() {
    windows_.remove(*this);
    windows_.on_resized(reported_bytes_, 0);
    if (has_turn_) windows_.end_turn();
}

std::pair<Uuid, PartitionIndex> PartitionDedup::key() const {
    return {partition_.topic_id(), partition_.name().partition};
}

void PartitionDedup::check(AppendRecords::Part& part) {
    if (std::exchange(part.checked, true)) {
        if (part.outcome.error == ErrorCode::None) filter_.read(part.batch, windows_.scratch());
        return;
    }
    Shard& shard = windows_.shard();
    record::ProduceVerdict verdict =
        filter_.validate(part.batch, partition_.settings().produce, partition_.name(),
                         shard.env().clock.wall(), shard.validate_scratch(), windows_.scratch());
    part.outcome.error = verdict.error;
    part.outcome.error_message = std::move(verdict.error_message);
    part.outcome.record_errors = std::move(verdict.record_errors);
}

dedup::Admission PartitionDedup::admit(AppendRecords::Part& part) {
    MILLRACE_ASSERT(!rebuild_, "batches wait for the window");
    Shard& shard = windows_.shard();
    const metadata::TopicImage* topic = shard.image().topics.find(partition_.topic_id());
    const bool needs_key = topic != nullptr && topic->partitions.size() > 1;
    const dedup::Admission admission =
        filter_.admit(part.batch, partition_.settings().produce, needs_key, shard.env().clock.now(),
                      windows_.scratch());
    part.outcome.error = admission.error;
    if (admission.keyless >= 0) {
        part.outcome.error_message = fmt::format(
            "A record with the header '{}' needs a key: topic {} has several partitions, and "
            "duplicates are found within one. Set a key, for example the message id",
            rules().header, partition_.name().topic);
        part.outcome.record_errors.push_back({admission.keyless, *part.outcome.error_message});
    }
    return admission;
}

void PartitionDedup::on_append(const dedup::Admission& admission, bool stored) {
    if (stored) {
        filter_.on_stored(admission);
        counters_->duplicates += admission.duplicates;
    } else {
        filter_.on_not_stored(admission);
    }
    trim();
}

void PartitionDedup::trim() {
    const Instant now = windows_.shard().env().clock.now();
    const dedup::ForgottenEarly early = filter_.trim(now, windows_.window_bytes_max());
    counters_->forgotten_for_count += early.for_count;
    counters_->forgotten_for_memory += early.for_memory;
    if (early.for_memory > 0) {
        counters_->short_of_memory_until = now + rules().time;
        if (!std::exchange(lacks_memory_, true)) {
            log_warn(kDedupLog,
                     "{}: message ids are forgotten early, so duplicates may be stored; raise "
                     "dedup.memory.bytes",
                     partition_.name().to_string());
        }
    }
    windows_.on_resized(std::exchange(reported_bytes_, window().bytes()), window().bytes());
    wake_at(filter_.expires_at() + kIdleExpiryDelay);
}

void PartitionDedup::wake_at(Instant when) {
    timer_.arm_if_earlier(windows_.shard().env().timers, when, [this] {
        trim();
        const std::function<void()> on_wake = on_wake_;
        on_wake();
    });
}

void PartitionDedup::on_turn_to_read() {
    has_turn_ = true;
    if (rebuild_->is_complete()) return on_range();  // retention has taken the rest
    rebuild_->read_range();
}

void PartitionDedup::on_range() {
    has_turn_ = false;
    windows_.end_turn();
    trim();
    if (!lacks_memory_ && !rebuild_->is_complete()) return windows_.ask_for_turn(*this);
    const std::string name = partition_.name().to_string();
    log_info(kDedupLog, "{}: {} message ids read in {} ms", name, window().size(),
             (windows_.shard().env().clock.now() - began_).millis());
    if (rebuild_->unreadable_batches() > 0) {
        log_warn(kDedupLog, "{}: the message ids of {} damaged batches are unknown", name,
                 rebuild_->unreadable_batches());
    }
    rebuild_.reset();
    const std::function<void()> on_wake = on_wake_;
    on_wake();
}

}  // namespace millrace::broker
