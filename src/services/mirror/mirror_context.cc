// src/services/mirror/mirror_context.cc: bodies of calls, and changes for the controller.
#include "services/mirror/mirror_context.h"

#include "millrace/base/json_limits.h"
#include "millrace/control/controller_link.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"

namespace millrace::services {
namespace {

using MirrorResponse = wire::IncrementalAlterConfigsResponse;

/// An upper estimate.
size_t records_of(const metadata::Image& image, const metadata::MirrorStep& step) {
    using Kind = metadata::MirrorStep::Kind;
    constexpr size_t kStateRecords = 8;
    size_t records = kStateRecords + step.values.size() + step.names.size() + step.acls.size();
    if (step.kind == Kind::AddTopic || step.kind == Kind::Grow) {
        records += static_cast<size_t>(step.number);
    }
    const metadata::TopicImage* topic = image.topics.find(step.topic_id);
    if (topic != nullptr && (step.kind == Kind::FailBack || step.kind == Kind::KeepingFailBack ||
                             step.kind == Kind::Resync || step.kind == Kind::FinishCut)) {
        records += topic->partitions.size();
    }
    return records;
}

struct MirrorSubmission {
    broker::Shard& shard;
    std::string link;
    std::vector<metadata::MirrorStep> steps;
    MoveFunction<void(std::vector<StepOutcome>)> done;
    std::vector<StepOutcome> outcomes{};

    void take(const MirrorResponse& response, size_t count) {
        const auto& entries = response.responses;
        const bool is_of_steps = entries.size() == count && entries.front().resource_type == 0;
        for (size_t i = 0; i < count; ++i) {
            StepOutcome& outcome = outcomes.emplace_back();
            if (!entries.empty()) {
                const auto& entry = entries[is_of_steps ? i : 0];
                outcome = {static_cast<ErrorCode>(entry.error_code),
                           entry.error_message.value_or("")};
            }
            if (is_of_steps || outcome.error != ErrorCode::None) continue;
            outcome = {ErrorCode::PolicyViolation,
                       "the active controller does not support mirrors, or denies ClusterAction to "
                       "this broker; upgrade every controller, or grant ClusterAction"};
        }
    }
};

void submit_next(const std::shared_ptr<MirrorSubmission>& all) {
    metadata::MirrorChange change{all->link, {}};
    size_t records = 0;
    for (size_t i = all->outcomes.size(); i < all->steps.size(); ++i) {
        records += records_of(all->shard.image(), all->steps[i]);
        if (records > metadata::kMirrorChangeRecordsMax && !change.steps.empty()) break;
        change.steps.push_back(std::move(all->steps[i]));
    }
    if (change.steps.empty()) return all->done(std::move(all->outcomes));
    control::call_controller(
        all->shard.controller(), metadata::mirror_request(change), {},
        Reply<MirrorResponse>([all, count = change.steps.size()](const MirrorResponse& response) {
            all->take(response, count);
            if (all->outcomes.back().error == ErrorCode::NotController) {
                all->outcomes.resize(all->steps.size(), StepOutcome(all->outcomes.back()));
            }
            submit_next(all);
        }));
}

}  // namespace

MirrorJson parse_mirror_body(const std::string& body) {
    if (!exceeded_json_limit(body).empty()) return nullptr;
    MirrorJson parsed = MirrorJson::parse(body, nullptr, false);
    return field_in(parsed, "version") == 1 ? parsed : nullptr;
}

std::string mirror_body(MirrorJson object) {
    object["version"] = 1;
    return object.dump(-1, ' ', false, MirrorJson::error_handler_t::replace);
}

const MirrorJson& field_in(const MirrorJson& object, const char* key) {
    static const MirrorJson missing;
    return object.is_object() && object.contains(key) ? object.at(key) : missing;
}

const MirrorJson& array_in(const MirrorJson& object, const char* key) {
    static const MirrorJson empty = MirrorJson::array();
    const MirrorJson& field = field_in(object, key);
    return field.is_array() ? field : empty;
}

std::string text_in(const MirrorJson& object, const char* key) {
    const MirrorJson& field = field_in(object, key);
    return field.is_string() ? field.get<std::string>() : std::string();
}

int64_t number_in(const MirrorJson& value, int64_t otherwise) {
    return value.is_number_integer() ? value.get<int64_t>() : otherwise;
}

ServiceResponse mirror_refusal(ErrorCode error, const std::string& message,
                               const std::string& fix) {
    return {error, message + "\n" + fix};
}

bool enforces_acls(const broker::Shard& shard) {
    return !shard.config().text("authorizer.class.name").empty();
}

void submit_mirror_steps(broker::Shard& shard, const std::string& link,
                         std::vector<metadata::MirrorStep> steps,
                         MoveFunction<void(std::vector<StepOutcome>)> done) {
    submit_next(std::make_shared<MirrorSubmission>(
        MirrorSubmission{shard, link, std::move(steps), std::move(done)}));
}

}  // namespace millrace::services
