// src/services/mirror/mirror_setup.cc: checks a source, lists what will be copied, and stores the
// mirror.
#include "services/mirror/mirror_setup.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "millrace/base/internal_topics.h"
#include "millrace/base/text.h"
#include "services/mirror/mirror_survey.h"

namespace millrace::services {
namespace {

using metadata::MirrorStep;

ServiceResponse mirror_conflict(const std::string& message, const std::string& fix) {
    return mirror_refusal(ErrorCode::PolicyViolation, message, fix);
}

std::optional<metadata::MirrorTopic> mirror_at_source(const mirroring::SourceTopic& topic) {
    metadata::ConfigMap configs;
    for (const auto& [key, config] : topic.configs)
        configs[key] = config.value;
    return metadata::mirror_of(configs);
}

/// The cleaner may have removed a key's last surviving record in favour of one that is cut. A
/// compacted partition that loses records is therefore copied whole.
MirrorJson describe_cut(MirrorStep& step, const mirroring::Reports& reports, bool is_compacted) {
    MirrorJson cut = {
        {"topic", step.topic}, {"stopOffsets", step.offsets}, {"copiedWhole", MirrorJson::array()}};
    int64_t lost = 0;
    for (size_t i = 0; i < step.offsets.size(); ++i) {
        const auto report = reports.find({step.topic_id, static_cast<int32_t>(i)});
        if (report == reports.end() || report->second.log_end <= step.offsets[i]) continue;
        lost += report->second.log_end - step.offsets[i];
        if (!is_compacted) continue;
        step.offsets[i] = 0;
        cut["copiedWhole"].push_back(i);
    }
    cut["lostOffsets"] = lost;
    return cut;
}

}  // namespace

ServiceResponse source_refusal(const Status& status) {
    switch (status.errc()) {
        case Errc::Permission:
            return mirror_refusal(ErrorCode::SaslAuthenticationFailed,
                                  "cannot authenticate to the source: " + status.message(),
                                  "Check the settings in the --source-config file.");
        case Errc::InvalidInput:
            return mirror_refusal(
                ErrorCode::InvalidConfig, status.message(),
                "Check --source, --source-config and the brokers' mirror.allowed.hosts.");
        case Errc::AlreadyExists:
            return mirror_conflict(status.message(),
                                   "A mirror keeps its source cluster. Create another mirror.");
        case Errc::Unsupported:
            return mirror_refusal(
                ErrorCode::UnsupportedVersion, status.message(),
                "The source needs ApiVersions, Metadata, ListOffsets and Fetch version 4.");
        default:
            return mirror_refusal(
                ErrorCode::NetworkException, "cannot reach the source: " + status.message(),
                "Check that this cluster's brokers can connect to the source, and its "
                "security.protocol in --source-config.");
    }
}

ServiceResponse step_refusal(const StepOutcome& outcome) {
    return mirror_refusal(
        outcome.error, outcome.message.empty() ? error_code_name(outcome.error) : outcome.message,
        "See `millrace mirror list` and `millrace mirror status NAME`.");
}

ServiceResponse unknown_mirror(const std::string& name) {
    return mirror_refusal(ErrorCode::ResourceNotFound,
                          fmt::format("the mirror {} does not exist", name),
                          "List the mirrors: millrace mirror list");
}

std::string why_not_cut(const metadata::TopicImage& topic, const std::vector<int64_t>& offsets,
                        const mirroring::Reports& reports) {
    for (const auto& [index, state] : topic.partitions) {
        const mirroring::PartitionReport* report = mirroring::report_of(reports, topic, index);
        const auto place = static_cast<size_t>(index.value);
        if (report == nullptr || place >= offsets.size()) {
            return fmt::format("no leader of {}-{} has reported", topic.name, index.value);
        }
        if (offsets[place] < 0 || offsets[place] >= report->kept_end) continue;
        return fmt::format(
            "{}-{} cannot be cut at offset {}: its tiered storage or its table may have "
            "records up to offset {}",
            topic.name, index.value, offsets[place], report->kept_end);
    }
    return {};
}

std::optional<ServiceResponse> MirrorSetup::read_request(const MirrorJson& body) {
    const auto invalid = [](const std::string& message, const std::string& fix) {
        return mirror_refusal(ErrorCode::InvalidRequest, message, fix);
    };
    mode_ = text_in(body, "mode");
    is_dry_run_ = field_in(body, "dryRun") == true;
    const std::string name = text_in(body, "name");
    stored_ = metadata::find_mirror(context_.shard.image(), name);
    if (mode_ == "alter" && !stored_) return unknown_mirror(name);
    if (const std::string fault = metadata::mirror_name_fault(name); !fault.empty()) {
        return invalid(fault, "Choose a name such as from-hdinsight.");
    }
    if (mode_ == "alter" && stored_) link_ = *stored_;
    link_.name = name;
    const std::string source = text_in(body, "source");
    const bool has_login = field_in(body, "login").is_string();
    if (!source.empty() && source != link_.source && !link_.login.empty() && !has_login) {
        return invalid("stored credentials are not sent to a new --source",
                       "Add --source-config FILE.");
    }
    if (!source.empty()) link_.source = source;
    if (has_login) link_.login = text_in(body, "login");
    for (const MirrorJson& setting : array_in(body, "settings"))
        link_.settings[text_in(setting, "key")] = text_in(setting, "value");
    if (const auto addresses = mirroring::parse_source(link_.source); !addresses.ok()) {
        return invalid(addresses.status().message(), "Correct --source.");
    }
    Result<mirroring::Settings> settings = mirroring::Settings::parse(link_.settings);
    if (!settings.ok()) return invalid(settings.status().message(), "Correct --set.");
    settings_ = *std::move(settings);
    return std::nullopt;
}

void MirrorSetup::start(const MirrorJson& body) {
    if (auto refusal = read_request(body)) return respond_(*std::move(refusal));
    result_ = {{"name", link_.name},
               {"source", link_.source},
               {"sourceClusterId", link_.source_cluster_id},
               {"settings", link_.settings},
               {"topics", MirrorJson::array()},
               {"warnings", MirrorJson::array()}};
    // Settings can be changed while the source is away.
    if (mode_ == "alter" && stored_ && stored_->connects_like(link_) && !is_dry_run_)
        return store();
    client_ = std::make_unique<broker::SourceClient>(context_.shard, link_);
    read_source_topics(
        *client_, {},
        [this](const std::string& name, const mirroring::SourceTopic& topic) {
            return settings_.why_not_copied(name, topic.is_internal).empty();
        },
        [this](Result<mirroring::SourceTopics> topics) { on_topics(std::move(topics)); });
}

void MirrorSetup::on_topics(Result<mirroring::SourceTopics> topics) {
    if (!topics.ok()) return respond_(source_refusal(topics.status()));
    topics_ = *std::move(topics);
    const std::string id = client_->cluster_id();
    if (id == context_.shard.cluster_id()) {
        return respond_(mirror_conflict(
            "the source is this cluster, or has the same cluster id",
            "Give the other cluster's address with --source, and this one's with -b."));
    }
    link_.has_cluster_id = !id.empty();
    link_.source_cluster_id = id;
    if (id.empty()) {
        Rng& rng = context_.shard.rng();
        const uint64_t high = rng.next();
        link_.source_cluster_id = stored_ && !stored_->has_cluster_id
                                      ? stored_->source_cluster_id
                                      : Uuid::from_random_bits(high, rng.next()).to_string();
    }
    if (stored_ && (stored_->source_cluster_id != link_.source_cluster_id ||
                    (mode_ == "create" &&
                     (!stored_->connects_like(link_) || stored_->settings != link_.settings)))) {
        return respond_(
            mirror_conflict(fmt::format("the mirror {} exists with other settings", link_.name),
                            "Change it with `millrace mirror alter`, or choose another name."));
    }
    result_["sourceClusterId"] = link_.source_cluster_id;
    for (const auto& [name, topic] : topics_) {
        if (mode_ != "failback" || !settings_.why_not_copied(name, topic.is_internal).empty())
            continue;
        if (auto refusal = plan_cut(name, topic)) return respond_(*std::move(refusal));
    }
    if (mode_ == "failback" && cuts_.empty() && !stored_) {
        return respond_(
            mirror_conflict("the source has no stopped mirror topic that came from this cluster",
                            "Run failback on the former source, with --source set to the cluster "
                            "that took over. Its stopped mirror must still exist."));
    }
    list_topics();
    check_cuts();
}

std::optional<ServiceResponse> MirrorSetup::plan_cut(const std::string& name,
                                                     const mirroring::SourceTopic& source) {
    const metadata::Image& image = context_.shard.image();
    const metadata::TopicImage* topic = image.topics.find(std::string_view(name));
    if (topic == nullptr) return std::nullopt;
    if (source.configs_state != mirroring::SourceTopic::Configs::Read) {
        return mirror_conflict(fmt::format("the source does not show the configs of {}", name),
                               "Allow the mirror's principal DescribeConfigs on the topic.");
    }
    const auto there = mirror_at_source(source);
    const auto here = metadata::mirror_of(image.configs.topic(name));
    if (!there || there->origin != metadata::MirrorOrigin{context_.shard.cluster_id(), topic->id} ||
        (here && here->generation > there->generation)) {
        return std::nullopt;
    }
    if (!there->is_writable()) {
        return mirror_conflict(
            fmt::format("the source's topic {} is not stopped", name),
            fmt::format("Run `millrace mirror failover {}` on the source first.", there->link));
    }
    if (source.leaders.size() < topic->partitions.size()) {
        return mirror_conflict(
            fmt::format("the source's topic {} has fewer partitions than this one", name),
            fmt::format("Give it {} partitions first.", topic->partitions.size()));
    }
    MirrorStep& step = cuts_.emplace_back(MirrorStep::of(MirrorStep::Kind::FailBack, *topic));
    step.origin = {link_.source_cluster_id, source.id};
    step.number = std::min<int64_t>(there->generation, INT32_MAX) + 1;
    for (const auto& [index, state] : topic->partitions)
        step.offsets.push_back(there->stop_offset(index).value_or(Offset(0)).value);
    return std::nullopt;
}

void MirrorSetup::list_topics() {
    const metadata::Image& image = context_.shard.image();
    std::set<std::string_view> cut;
    for (const MirrorStep& step : cuts_)
        cut.insert(step.topic);
    for (const auto& [name, topic] : topics_) {
        std::string note(settings_.why_not_copied(name, topic.is_internal));
        const auto mirror = metadata::mirror_of(image.configs.topic(name));
        if (mirror && mirror->link == link_.name && !cut.contains(name)) {
            note = mirror->is_writable() ? "is stopped" : "";
        } else if (note.empty() && !cut.contains(name) && name != internal_topics::kSchemas &&
                   mirroring::topic_in_the_way(image, name) != nullptr) {
            note = "exists in this cluster";
        }
        const bool is_copied = note.empty();
        const std::vector<std::string> skipped =
            mirroring::copied_configs(name, topic, settings_).skipped;
        if (is_copied && !skipped.empty()) note = "without the configs " + joined(skipped, ", ");
        if (is_copied && topic.configs_state == mirroring::SourceTopic::Configs::Denied) {
            note = "its configs cannot be read, so its retention is unlimited";
        }
        result_["topics"].push_back({{"topic", name},
                                     {"partitions", topic.leaders.size()},
                                     {"copied", is_copied},
                                     {"note", note.empty() ? MirrorJson() : MirrorJson(note)}});
    }
}

void MirrorSetup::check_cuts() {
    std::vector<Uuid> ids;
    ids.reserve(cuts_.size());
    for (const MirrorStep& step : cuts_)
        ids.push_back(step.topic_id);
    survey_mirror_topics(
        context_, ids, [this, alive = alive_.watch()](const mirroring::Reports& reports) {
            if (!alive) return;
            if (mode_ == "failback") result_["cuts"] = MirrorJson::array();
            for (MirrorStep& step : cuts_) {
                const metadata::TopicImage* topic =
                    context_.shard.image().topics.find(step.topic_id);
                std::string why = topic == nullptr ? step.topic + " was deleted"
                                                   : why_not_cut(*topic, step.offsets, reports);
                if (why.empty()) {
                    result_["cuts"].push_back(describe_cut(
                        step, reports,
                        context_.shard.settings_for(step.topic)->topic.cleanup_compact));
                    why = why_not_cut(*topic, step.offsets, reports);
                }
                if (why.empty()) continue;
                return respond_(
                    mirror_conflict(why,
                                    "If it has a leader, delete the topic here, so that it is "
                                    "copied whole, or leave it out with --set topics.exclude."));
            }
            settings_.acls ? list_principals() : store();
        });
}

/// Their passwords cannot be read from the source.
void MirrorSetup::list_principals() {
    read_source_acls(*client_, [this](const Result<std::vector<metadata::AclImage>>& acls) {
        if (!acls.ok()) {
            result_["warnings"].push_back("cannot copy ACLs: " + acls.status().message());
            return store();
        }
        std::set<std::string> principals;
        for (const metadata::AclImage& acl : *acls)
            principals.insert(acl.principal);
        principals.erase("User:*");
        result_["principals"] = principals;
        store();
    });
}

void MirrorSetup::store() {
    if (is_dry_run_) return respond_({ErrorCode::None, mirror_body(result_)});
    MirrorStep step{stored_ && mode_ != "create" ? MirrorStep::Kind::AlterLink
                                                 : MirrorStep::Kind::CreateLink};
    link_.acls.clear();
    step.values = link_.to_configs();
    step.number = cuts_.empty() ? 0 : 1;
    cuts_.insert(cuts_.begin(), std::move(step));
    submit_mirror_steps(context_.shard, link_.name, std::move(cuts_),
                        [this, alive = alive_.watch()](const std::vector<StepOutcome>& outcomes) {
                            if (!alive) return;
                            for (const StepOutcome& outcome : outcomes) {
                                if (outcome.error != ErrorCode::None)
                                    return respond_(step_refusal(outcome));
                            }
                            respond_({ErrorCode::None, mirror_body(result_)});
                        });
}

}  // namespace millrace::services
