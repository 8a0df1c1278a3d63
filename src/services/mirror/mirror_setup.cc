// src/services/mirror/mirror_setup.cc: checks a source, lists what will be copied, and stores the
// mirror.
#include "services/mirror/mirror_setup.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "millrace/base/internal_topics.h"
#include "millrace/base/text.h"

namespace millrace::services {

using metadata::MirrorStep;

ServiceResponse mirror_conflict(const std::string& message, const std::string& fix) {
    return mirror_refusal(ErrorCode::PolicyViolation, message, fix);
}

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

MirrorJson offsets_json(const std::string& topic, int32_t partition, int64_t begin, int64_t end) {
    return {{"topic", topic},
            {"partition", partition},
            {"firstOffset", begin},
            {"lastOffset", end - 1}};
}

std::optional<ServiceResponse> refuse_unlisted(const MirrorJson& removed,
                                               const MirrorJson& listed) {
    if (!listed.is_object()) return std::nullopt;
    const auto number = [](const MirrorJson& one, const char* key) {
        return number_in(field_in(one, key));
    };
    std::map<std::pair<std::string, int64_t>, std::pair<int64_t, int64_t>> ranges;
    for (const auto& [topic, partitions] : listed.items()) {
        for (const MirrorJson& one : partitions) {
            if (!one.is_array() || one.size() != 3) continue;
            ranges[{topic, number_in(one[0])}] = {number_in(one[1]), number_in(one[2])};
        }
    }
    for (const MirrorJson& one : removed) {
        const auto range = ranges.find({text_in(one, "topic"), number(one, "partition")});
        if (range != ranges.end() && range->second.first <= number(one, "firstOffset") &&
            range->second.second >= number(one, "lastOffset"))
            continue;
        return mirror_conflict(
            fmt::format("{}-{} would lose more than was listed; nothing was changed",
                        text_in(one, "topic"), number(one, "partition")),
            "Stop the producers of this cluster, and repeat the command.");
    }
    return std::nullopt;
}

std::optional<ServiceResponse> MirrorSetup::read_request(const MirrorJson& body) {
    const auto invalid = [](const std::string& message, const std::string& fix) {
        return mirror_refusal(ErrorCode::InvalidRequest, message, fix);
    };
    request_ = body;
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
    // A failback learns its settings from the source, and so does not know its topics yet.
    const auto wants_configs = [this](const std::string& name,
                                      const mirroring::SourceTopic& topic) {
        return mode_ == "failback" || settings_.why_not_copied(name, topic.is_internal).empty();
    };
    read_source_topics(*client_, {{}, wants_configs},
                       [this](Result<mirroring::SourceView> view) { on_topics(std::move(view)); });
}

void MirrorSetup::on_topics(Result<mirroring::SourceView> view) {
    if (!view.ok()) return respond_(source_refusal(view.status()));
    topics_ = std::move(view->topics);
    witnesses_ = std::move(view->witnesses);
    const std::string id = client_->cluster_id();
    if (id == context_.shard.cluster_id()) {
        return respond_(mirror_conflict("the source is this cluster, or has the same cluster id",
                                        "Give the other cluster's address with --source, and this "
                                        "one's with -b. If two clusters "
                                        "have one id, as two Helm releases with the same name and "
                                        "namespace do, install the new "
                                        "one again with another clusterId."));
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
    if (mode_ == "failback") return read_reversed();
    list_topics();
    settings_.acls ? list_principals() : store();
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
        } else if (note.empty() && mirroring::is_copy_of(context_.shard.cluster_id(), topic)) {
            note = "is a copy of this cluster's topic";
        } else if (note.empty() && !cut.contains(name) && name != internal_topics::kSchemas &&
                   mirroring::topic_in_the_way(image, name) != nullptr) {
            note = "exists in this cluster";
        }
        const bool is_copied = note.empty();
        const std::vector<std::string> skipped =
            mirroring::copied_configs(name, topic, settings_).skipped;
        if (is_copied && !skipped.empty()) note = "without the configs " + joined(skipped, ", ");
        if (is_copied && topic.configs_state == mirroring::SourceTopic::Configs::Denied) {
            note =
                "its configs cannot be read, so its retention is unlimited and it is not compacted";
        }
        result_["topics"].push_back({{"topic", name},
                                     {"partitions", topic.partitions.size()},
                                     {"copied", is_copied},
                                     {"note", note.empty() ? MirrorJson() : MirrorJson(note)}});
    }
}

/// Their passwords cannot be read from the source.
void MirrorSetup::list_principals() {
    if (!enforces_acls(context_.shard)) result_["warnings"].push_back(kAclsNotEnforced);
    if (const auto* service = mirroring::hosted_service(client_->any_broker().host)) {
        result_["warnings"].push_back(fmt::format("the {} of {} are no ACLs, and are not copied",
                                                  service->other_permissions, service->name));
    }
    read_source_acls(
        *client_, witnesses_, [this](const Result<std::vector<metadata::AclImage>>& acls) {
            if (auto refusal = adopt_acls(acls)) return respond_(*std::move(refusal));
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
    link_.ended.clear();
    step.values = link_.to_configs();
    step.number = cuts_.empty() ? 0 : 1;
    const auto names_topics = [](const MirrorJson& one) { return text_in(one, "key") == "topics"; };
    if (mode_ == "failback" || std::ranges::any_of(array_in(request_, "settings"), names_topics))
        step.names = {"ended"};
    if (!adopted_acls_.empty()) {
        cuts_.push_back({MirrorStep::Kind::AdoptAcls});
        cuts_.back().names = std::move(adopted_acls_);
    }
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
