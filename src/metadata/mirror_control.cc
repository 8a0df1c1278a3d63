// src/metadata/mirror_control.cc: mirrors themselves, their ACLs and their new topics.
#include "metadata/mirror_control.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <set>

#include "metadata/make_records.h"
#include "metadata/pipeline_control.h"
#include "millrace/base/internal_topics.h"
#include "millrace/metadata/pipeline_features.h"

namespace millrace::metadata {
namespace {

using StepKind = MirrorStep::Kind;

constexpr int64_t kMirrorProducerIdGap = 1'000'000'000;
/// A failback recognizes the cluster's own producer ids only below 2^40.
constexpr int64_t kRaisedProducerIdMax = int64_t{1} << 39;

ConfigTarget cluster_configs() { return {ConfigResource::Broker, ""}; }

std::optional<MirrorLink> link_in(const MirrorStep& step, const std::string& name) {
    Image image;
    image.configs.by_target.set(cluster_configs(), std::make_shared<const ConfigMap>(step.values));
    return mirror_name_fault(name).empty() ? find_mirror(image, name) : std::nullopt;
}

class MirrorCommand {
  public:
    MirrorCommand(const CommandContext& context, const MirrorChange& change)
        : context_(context),
          change_(change),
          stored_(find_mirror(context.image(), change.link)),
          link_(stored_),
          outcomes_(change.steps.size()) {}

    CommandResult run() {
        for (size_t i = 0; i < change_.steps.size(); ++i)
            outcomes_[i] = run_step(change_.steps[i], i);
        create_topics();
        append_config_changes(cluster_configs(), stored_ ? stored_->to_configs() : ConfigMap(),
                              link_ ? link_->to_configs() : ConfigMap(), result_.records);
        wire::IncrementalAlterConfigsResponse response;
        for (const ApiError& outcome : outcomes_) {
            auto& entry = response.responses.emplace_back();
            entry.error_code = outcome.number();
            entry.error_message = outcome.message;
        }
        result_.response = std::move(response);
        return std::move(result_);
    }

  private:
    ApiError run_step(const MirrorStep& step, size_t place) {
        if (step.kind == StepKind::CreateLink) return create_link(step);
        if (!link_) return {ErrorCode::ResourceNotFound, "the mirror does not exist"};
        if (!step.origin.cluster_id.empty() && step.origin.cluster_id != link_->source_cluster_id) {
            return {ErrorCode::PolicyViolation, "the mirror has another source cluster"};
        }
        switch (step.kind) {
            case StepKind::AlterLink: return alter_link(step);
            case StepKind::CloseLink: link_->finds_topics = false; return {};
            case StepKind::DeleteLink: return delete_link();
            case StepKind::ChangeAcls: return change_acls(step);
            case StepKind::AdoptAcls: return adopt_acls(step);
            case StepKind::AddTopic: return plan_topic(step, place);
            default: return change_topic(step);
        }
    }

    ApiError change_topic(const MirrorStep& step) {
        ApiError outcome = change_mirror_topic(context_, change_.link, step, result_.records);
        if (!outcome.failed() && step.kind == StepKind::Stop && link_->finds_topics) {
            link_->ended.insert(step.topic);
        }
        return outcome;
    }

    ApiError adopt_acls(const MirrorStep& step) {
        std::set<Uuid> own(link_->acls.begin(), link_->acls.end());
        for (const std::string& name : step.names) {
            const Uuid id = Uuid::parse(name).value_or(Uuid());
            if (context_.image().acls.contains(id) && own.insert(id).second)
                link_->acls.push_back(id);
        }
        return {};
    }

    ApiError create_link(const MirrorStep& step) {
        const std::optional<MirrorLink> wanted = link_in(step, change_.link);
        if (!wanted) return {ErrorCode::InvalidRequest, "the mirror is malformed"};
        if (link_) {
            if (link_->connects_like(*wanted) && link_->settings == wanted->settings) return {};
            return {ErrorCode::PolicyViolation, "a mirror of this name exists with other settings"};
        }
        if (mirror_names(context_.image()).size() >= kMirrorsMax) {
            return {ErrorCode::PolicyViolation,
                    fmt::format("a cluster has at most {} mirrors", kMirrorsMax)};
        }
        if (const auto node = broker_or_voter_without(context_, kMirrorsFeature)) {
            return {ErrorCode::PolicyViolation,
                    fmt::format("mirroring needs a Millrace release that supports it on every "
                                "node; upgrade or unregister node {}",
                                node->value)};
        }
        link_ = wanted;
        const int64_t next = context_.image().producer_ids.next_producer_id;
        if (next >= kRaisedProducerIdMax) return {};
        wire::ProducerIdsRecord raised;
        raised.broker_id = -1;
        raised.broker_epoch = -1;
        raised.next_producer_id = next + kMirrorProducerIdGap;
        result_.records.emplace_back(std::move(raised));
        return {};
    }

    ApiError alter_link(const MirrorStep& step) {
        const std::optional<MirrorLink> wanted = link_in(step, change_.link);
        if (!wanted || wanted->source_cluster_id != link_->source_cluster_id) {
            return {ErrorCode::PolicyViolation, "the mirror has another source cluster"};
        }
        link_->source = wanted->source;
        link_->settings = wanted->settings;
        link_->login = wanted->login;
        link_->finds_topics = link_->finds_topics || step.number != 0;
        if (!step.names.empty()) link_->ended.clear();
        return {};
    }

    ApiError delete_link() {
        const std::vector<MirroredTopic> topics = topics_of_mirror(context_.image(), change_.link);
        for (const auto& [topic, mirror] : topics) {
            if (mirror.is_writable()) continue;
            return {ErrorCode::PolicyViolation,
                    fmt::format("the topic {} is still read-only ({})", topic->name,
                                mirror_state_name(mirror.state))};
        }
        for (const auto& [topic, mirror] : topics) {
            const ConfigTarget target{ConfigResource::Topic, topic->name};
            const MirrorNotes notes = mirror_notes_of(context_.image().configs.topic(topic->name));
            // Without these, a repeated failback would cut the topic again.
            MirrorNotes left;
            left.reversed_origin = notes.reversed_origin;
            left.reversed_generation = notes.reversed_generation;
            append_config_changes(target, mirror_note_configs(notes), mirror_note_configs(left),
                                  result_.records);
            append_config_changes(target, mirror.to_configs(), {}, result_.records);
        }
        result_.atomic = false;  // any number of topics; the mirror's own keys go last
        link_.reset();
        return {};
    }

    /// All or nothing, so that no ALLOW comes without its DENY.
    ApiError change_acls(const MirrorStep& step) {
        wire::CreateAclsRequest request;
        for (const AclImage& acl : step.acls) {
            auto& creation = request.creations.emplace_back();
            creation.resource_type = acl.resource_type;
            creation.resource_name = acl.resource_name;
            creation.resource_pattern_type = acl.pattern_type;
            creation.principal = acl.principal;
            creation.host = acl.host;
            creation.operation = acl.operation;
            creation.permission_type = acl.permission;
        }
        CommandResult created = run_command(context_, request);
        for (const auto& one : std::get<wire::CreateAclsResponse>(created.response).results) {
            if (one.error_code != 0) return {ErrorCode::InvalidRequest, one.error_message};
        }
        const std::set<std::string> removed(step.names.begin(), step.names.end());
        std::erase_if(link_->acls, [&](const Uuid& id) {
            if (!context_.image().acls.contains(id)) return true;
            if (!removed.contains(id.to_string())) return false;
            wire::RemoveAccessControlEntryRecord record;
            record.id = id;
            result_.records.emplace_back(std::move(record));
            return true;
        });
        for (Record& record : created.records) {
            link_->acls.push_back(std::get<wire::AccessControlEntryRecord>(record.body).id);
            result_.records.push_back(std::move(record));
        }
        return {};
    }

    ApiError plan_topic(const MirrorStep& step, size_t place) {
        // A resync and the mirror's own search for topics may both add it.
        const auto known = mirror_of(context_.image().configs.topic(step.topic));
        if (known && known->link == change_.link && known->origin == step.origin &&
            !known->is_writable())
            return {};
        if (internal_topics::is_reserved_name(step.topic) || step.number < 1 ||
            step.number > kPartitionsPerRequestMax ||
            !new_topics_.emplace(step.topic, place).second) {
            return {ErrorCode::InvalidRequest, "the topic cannot be mirrored"};
        }
        // The step may be from before a failover of all topics.
        if ((!link_->finds_topics || link_->ended.contains(step.topic)) && step.names.empty()) {
            return {ErrorCode::PolicyViolation, "the mirror takes no new topics"};
        }
        ApiError outcome;
        auto& topic = creation_.topics.emplace_back();
        topic.name = step.topic;
        topic.num_partitions = static_cast<int32_t>(step.number);
        topic.replication_factor = -1;
        for (ConfigOp& op : acceptable_configs(context_, step, outcome.message)) {
            auto& config = topic.configs.emplace_back();
            config.name = std::move(op.name);
            config.value = std::move(op.value);
        }
        return outcome;
    }

    /// In one command, so that the placer sees them all.
    void create_topics() {
        if (creation_.topics.empty()) return;
        CommandResult created = run_command(context_, creation_);
        std::ranges::move(created.records, std::back_inserter(result_.records));
        for (const auto& topic : std::get<wire::CreateTopicsResponse>(created.response).topics) {
            const size_t place = new_topics_.at(topic.name);
            if (topic.error_code != 0) {
                outcomes_[place] = {static_cast<ErrorCode>(topic.error_code), topic.error_message};
                continue;
            }
            MirrorTopic mirror;
            mirror.link = change_.link;
            mirror.origin = change_.steps[place].origin;
            MirrorNotes notes;
            notes.current_ms = context_.tick.wall.value;  // an empty copy has no deleted key
            ConfigMap configs = mirror.to_configs();
            configs.merge(mirror_note_configs(notes));
            append_config_changes({ConfigResource::Topic, topic.name}, {}, configs,
                                  result_.records);
        }
    }

    const CommandContext& context_;
    const MirrorChange& change_;
    std::optional<MirrorLink> stored_;
    std::optional<MirrorLink> link_;
    std::vector<ApiError> outcomes_;
    wire::CreateTopicsRequest creation_;
    std::map<std::string, size_t> new_topics_;  // to their steps
    CommandResult result_;
};

}  // namespace

void append_config_changes(const ConfigTarget& target, const ConfigMap& before,
                           const ConfigMap& after, std::vector<Record>& records) {
    for (const auto& [key, value] : before) {
        if (!after.contains(key)) records.push_back(make_config(target, key, std::nullopt));
    }
    for (const auto& [key, value] : after) {
        const auto old = before.find(key);
        if (old == before.end() || old->second != value) {
            records.push_back(make_config(target, key, value));
        }
    }
}

std::vector<ConfigOp> acceptable_configs(const CommandContext& context, const MirrorStep& step,
                                         std::optional<std::string>& warning) {
    const bool is_new = step.kind == StepKind::AddTopic;
    std::vector<ConfigOp> wanted;
    for (const auto& [key, value] : step.values)
        wanted.push_back({key, static_cast<int8_t>(AlterConfigOp::Set), value});
    for (const std::string& key : is_new ? std::vector<std::string>() : step.names)
        wanted.push_back({key, static_cast<int8_t>(AlterConfigOp::Delete), std::nullopt});
    const auto refusal_of = [&](const std::vector<ConfigOp>& ops) {
        std::vector<Record> unused;
        return alter_config(context, {ConfigResource::Topic, step.topic}, ops, is_new, unused);
    };
    if (!refusal_of(wanted).failed()) return wanted;
    std::vector<ConfigOp> accepted;
    for (const ConfigOp& op : wanted) {
        accepted.push_back(op);
        const ApiError refusal = refusal_of(accepted);
        if (!refusal.failed()) continue;
        accepted.pop_back();
        if (warning) continue;
        warning = fmt::format("{} is not copied: {}", op.name, refusal.message.value_or(""));
    }
    return accepted;
}

CommandResult run_mirror_change(const CommandContext& context,
                                const wire::IncrementalAlterConfigsRequest& request) {
    if (const auto change = read_mirror_change(request)) {
        return MirrorCommand(context, *change).run();
    }
    CommandResult result;
    result.response = error_reply(ControllerRequest(request),
                                  {ErrorCode::InvalidRequest, "the mirror's change is malformed"});
    return result;
}

}  // namespace millrace::metadata
