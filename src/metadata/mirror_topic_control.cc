// src/metadata/mirror_topic_control.cc: the transitions of a mirror topic.
#include <fmt/core.h>

#include <algorithm>
#include <iterator>

#include "metadata/make_records.h"
#include "metadata/mirror_control.h"
#include "metadata/pipeline_control.h"
#include "millrace/base/internal_topics.h"

namespace millrace::metadata {
namespace {

constexpr size_t kMirrorCauseBytesMax = 1'000;

class MirrorTransition {
  public:
    using Kind = MirrorStep::Kind;

    MirrorTransition(const CommandContext& context, const TopicImage& topic, const MirrorStep& step,
                     std::vector<Record>& records)
        : context_(context),
          topic_(topic),
          step_(step),
          records_(records),
          before_(mirror_of(context.image().configs.topic(topic.name))),
          mirror_(before_.value_or(MirrorTopic())),
          notes_(mirror_notes_of(context.image().configs.topic(topic.name))) {}

    ApiError run(const std::string& link) {
        const ConfigMap noted = mirror_note_configs(notes_);
        ApiError outcome;
        if (step_.kind == Kind::AdoptTopic || step_.kind == Kind::FailBack ||
            step_.kind == Kind::KeepingFailBack) {
            outcome = take_over(link);
        } else if (mirror_.link != link) {
            return {ErrorCode::UnknownTopicOrPartition, "the topic does not belong to the mirror"};
        } else {
            outcome = change();
        }
        if (outcome.failed()) return outcome;
        append_config_changes(target(), noted, mirror_note_configs(notes_), records_);
        append_config_changes(target(), before_ ? before_->to_configs() : ConfigMap(),
                              mirror_.to_configs(), records_);
        return outcome;
    }

  private:
    ConfigTarget target() const { return {ConfigResource::Topic, topic_.name}; }
    bool is(MirrorState state) const { return mirror_.state == state; }
    bool is_running() const { return is(MirrorState::Mirroring) || is(MirrorState::Paused); }
    ApiError wrong_state() const {
        return {ErrorCode::PolicyViolation,
                fmt::format("the topic {} is {}", topic_.name, mirror_state_name(mirror_.state))};
    }
    static ApiError old_epoch() {
        return {ErrorCode::FencedLeaderEpoch, "the report is from an earlier leader epoch"};
    }
    bool has_present_epochs() const {
        return std::ranges::equal(topic_.partitions, step_.epochs, {}, [](const auto& entry) {
            return int64_t{entry.second->leader_epoch.value};
        });
    }

    ApiError change() {
        switch (step_.kind) {
            case Kind::RemoveTopic: return remove();
            case Kind::Grow: return grow();
            case Kind::Configure: return configure();
            case Kind::Pause: return switch_to(MirrorState::Paused);
            case Kind::Resume: return switch_to(MirrorState::Mirroring);
            case Kind::Fail: return fail();
            case Kind::Stop: return stop();
            case Kind::RecordStops: return record_stops();
            case Kind::FinishStop: return finish_stop();
            case Kind::Resync: return resync();
            case Kind::FinishCut: return finish_cut();
            case Kind::Note: return note();
            case Kind::Recover: return recover();
            default: return {ErrorCode::InvalidRequest, "the step does not concern a topic"};
        }
    }

    ApiError take_over(const std::string& link) {
        const bool fails_back = step_.kind != Kind::AdoptTopic;
        if (internal_topics::is_reserved_name(topic_.name) ||
            (fails_back && step_.offsets.empty())) {
            return {ErrorCode::InvalidRequest, "the topic cannot be mirrored"};
        }
        if (before_ && fails_back && mirror_.generation >= step_.number) return {};
        if (fails_back && notes_.reversed_origin == step_.origin.to_text() &&
            notes_.reversed_generation >= step_.number) {
            return {ErrorCode::PolicyViolation,
                    fmt::format("the topic {} has already been failed back", topic_.name)};
        }
        if (before_ && !(fails_back && mirror_.is_writable())) return wrong_state();
        if (const auto node = broker_or_voter_without(context_, kMirrorNotesFeature);
            node && step_.kind == Kind::KeepingFailBack) {
            return {ErrorCode::PolicyViolation,
                    fmt::format("node {} would delete older records of {}; upgrade it first",
                                node->value, topic_.name)};
        }
        notes_ = MirrorNotes::from_fields(step_.values);
        mirror_ = MirrorTopic();
        mirror_.link = link;
        mirror_.origin = step_.origin;
        if (!fails_back) return {};
        mirror_.generation = notes_.reversed_generation = step_.number;
        notes_.reversed_origin = step_.origin.to_text();
        cut_at(step_.offsets);
        return {};
    }

    /// A cut raises the leader epochs, so what was learned before it is refused.
    ApiError note() {
        if (is(MirrorState::Truncating)) return wrong_state();
        if (!has_present_epochs()) return old_epoch();
        ConfigMap fields = step_.values;
        fields.merge(notes_.to_fields());
        notes_ = MirrorNotes::from_fields(fields);
        return {};
    }

    ApiError recover() {
        if (!is(MirrorState::Failed) || mirror_.failure != step_.failure) return wrong_state();
        if (!has_present_epochs()) return old_epoch();
        mirror_.state =
            std::exchange(notes_.was_paused, false) ? MirrorState::Paused : MirrorState::Mirroring;
        mirror_.failure = {};
        // Only the last records were compared with those of the new topic.
        if (mirror_.origin != step_.origin) notes_.verified.clear();
        mirror_.origin = step_.origin;
        return {};
    }

    ApiError remove() {
        if (!is(MirrorState::Failed)) return wrong_state();
        if (!context_.options.delete_topic_enable) {
            return ApiError::standard(ErrorCode::TopicDeletionDisabled);
        }
        wire::RemoveTopicRecord record;
        record.topic_id = topic_.id;
        records_.emplace_back(std::move(record));
        return {};
    }

    ApiError grow() {
        if (!is_running()) return wrong_state();
        if (step_.number <= std::ssize(topic_.partitions)) return {};
        wire::CreatePartitionsRequest request;
        auto& wanted = request.topics.emplace_back();
        wanted.name = topic_.name;
        wanted.count = static_cast<int32_t>(std::min<int64_t>(
            step_.number, std::ssize(topic_.partitions) + int64_t{kMirrorChangeRecordsMax}));
        wanted.assignments.reset();
        CommandResult grown = run_command(context_, request);
        std::ranges::move(grown.records, std::back_inserter(records_));
        const auto& answer = std::get<wire::CreatePartitionsResponse>(grown.response).results.at(0);
        return {static_cast<ErrorCode>(answer.error_code), answer.error_message};
    }

    ApiError configure() {
        if (!is_running()) return wrong_state();
        ApiError outcome;
        const std::vector<ConfigOp> ops = acceptable_configs(context_, step_, outcome.message);
        const ApiError refusal = alter_config(context_, target(), ops, false, records_);
        return refusal.failed() ? refusal : outcome;
    }

    ApiError switch_to(MirrorState state) {
        if (!is_running()) return wrong_state();
        mirror_.state = state;
        return {};
    }

    /// Further partitions may fail for the same reason. A finding about the whole topic replaces
    /// those about partitions.
    ApiError fail() {
        const std::vector<int64_t>& failed = step_.failure.partitions;
        if (!is_running() && !is(MirrorState::Failed)) return wrong_state();
        if (!failed.empty()) {
            const auto* partition =
                topic_.partition(PartitionIndex(static_cast<int32_t>(failed[0])));
            if (partition == nullptr ||
                step_.epochs != std::vector<int64_t>{partition->leader_epoch.value}) {
                return old_epoch();
            }
        }
        std::vector<int64_t>& known = mirror_.failure.partitions;
        if (is_running()) notes_.was_paused = is(MirrorState::Paused);
        if (is_running() || failed.empty()) {
            mirror_.state = MirrorState::Failed;
            mirror_.failure = step_.failure;
            mirror_.failure.cause = step_.failure.cause.substr(0, kMirrorCauseBytesMax);
        } else if (!known.empty() && std::ranges::count(known, failed[0]) == 0) {
            known.push_back(failed[0]);
        }
        return {};
    }

    ApiError stop() {
        if (is(MirrorState::Stopping) || is(MirrorState::Stopped)) return {};
        if (is(MirrorState::Truncating)) return wrong_state();
        mirror_.state = MirrorState::Stopping;
        mirror_.failure = {};
        mirror_.offset_gap = std::max<int64_t>(0, step_.number);
        return {};
    }

    ApiError record_stops() {
        if (!is(MirrorState::Stopping) || !mirror_.stop_offsets.empty()) return wrong_state();
        if (!has_present_epochs() || step_.offsets.size() != step_.epochs.size())
            return old_epoch();
        mirror_.stop_offsets = step_.offsets;
        return {};
    }

    ApiError finish_stop() {
        if (!is(MirrorState::Stopping) || mirror_.stop_offsets.empty()) return wrong_state();
        if (!has_present_epochs()) return old_epoch();
        mirror_.state = MirrorState::Stopped;
        return {};
    }

    ApiError resync() {
        if (!is(MirrorState::Failed)) return wrong_state();
        const std::vector<int64_t> failed = std::exchange(mirror_.failure, {}).partitions;
        std::vector<int64_t> offsets(topic_.partitions.size(), failed.empty() ? 0 : -1);
        for (const int64_t partition : failed) {
            if (partition >= 0 && partition < std::ssize(offsets)) {
                offsets[static_cast<size_t>(partition)] = 0;
            }
        }
        // The other partitions keep their records, and so what is known about them.
        for (std::vector<int64_t>* list : {&notes_.verified, &notes_.suspects, &notes_.skipped,
                                           &notes_.last_ends, &notes_.last_times}) {
            for (size_t i = 0; i < std::min(list->size(), offsets.size()); ++i) {
                if (offsets[i] == 0) (*list)[i] = 0;
            }
            if (failed.empty()) list->clear();
        }
        if (failed.empty()) notes_.current_ms = context_.tick.wall.value;
        cut_at(std::move(offsets));
        return {};
    }

    /// A leader cuts its log before it begins the new epoch, so followers find the divergence.
    void cut_at(std::vector<int64_t> offsets) {
        mirror_.state = MirrorState::Truncating;
        mirror_.stop_offsets = std::move(offsets);
        for (const auto& [index, partition] : topic_.partitions) {
            PartitionChange change;
            change.leader = partition->leader;
            change.last_eligible = partition->last_eligible;
            records_.push_back(
                make_partition_change({topic_.id, index}, change, context_.metadata_version()));
        }
    }

    /// Replicas outside the ISR may still have the records that were cut.
    ApiError finish_cut() {
        if (!is(MirrorState::Truncating)) return wrong_state();
        if (!has_present_epochs()) return old_epoch();
        mirror_.state = MirrorState::Mirroring;
        mirror_.stop_offsets.clear();
        for (const auto& [index, partition] : topic_.partitions) {
            if (partition->elr.empty() && partition->last_known_elr.empty() &&
                partition->last_eligible.empty()) {
                continue;
            }
            PartitionChange change;
            if (!partition->elr.empty()) change.elr.emplace();
            if (!partition->last_known_elr.empty()) change.last_known_elr.emplace();
            records_.push_back(
                make_partition_change({topic_.id, index}, change, context_.metadata_version()));
        }
        return {};
    }

    const CommandContext& context_;
    const TopicImage& topic_;
    const MirrorStep& step_;
    std::vector<Record>& records_;
    std::optional<MirrorTopic> before_;
    MirrorTopic mirror_;
    MirrorNotes notes_;
};

}  // namespace

ApiError change_mirror_topic(const CommandContext& context, const std::string& link,
                             const MirrorStep& step, std::vector<Record>& records) {
    const TopicImage* topic = context.image().topics.find(step.topic_id);
    if (topic == nullptr || topic->name != step.topic) {
        return {ErrorCode::UnknownTopicId, "the topic was deleted"};
    }
    return MirrorTransition(context, *topic, step, records).run(link);
}

}  // namespace millrace::metadata
