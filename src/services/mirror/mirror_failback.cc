// src/services/mirror/mirror_failback.cc: MirrorSetup's plan of a failback: its settings, its cuts,
// what its topics keep, and the ACLs that it revokes.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "millrace/metadata/config_schema.h"
#include "millrace/mirroring/failback.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "services/mirror/mirror_setup.h"
#include "services/mirror/mirror_survey.h"

namespace millrace::services {

using metadata::MirrorStep;

namespace {

/// A broker that has missed an earlier attempt's cuts would list the records that were copied
/// since. A cut raises the generation and the leader epochs.
bool may_be_cut_already(const metadata::Image& image, const std::vector<MirrorStep>& cuts,
                        const mirroring::Reports& reports) {
    const auto is_stored = [&](const MirrorStep& cut) {
        const auto mirror = metadata::mirror_of(image.configs.topic(cut.topic));
        return mirror && mirror->generation >= cut.number;
    };
    const auto is_ahead = [&](const auto& entry) {
        const auto& [key, report] = entry;
        const auto* known = image.topics.partition(key.first, PartitionIndex(key.second));
        return known != nullptr && report.leader_epoch > known->leader_epoch.value;
    };
    return std::ranges::any_of(cuts, is_stored) || std::ranges::any_of(reports, is_ahead);
}

}  // namespace

void MirrorSetup::read_reversed() {
    std::set<std::string> names;  // of the source's mirrors of this cluster
    for (const auto& [name, topic] : topics_) {
        const auto there = mirroring::mirror_at_source(topic);
        if (there && there->origin.cluster_id == context_.shard.cluster_id() &&
            settings_.why_not_copied(name, topic.is_internal).empty())
            names.insert(there->link);
    }
    if (names.empty()) return plan_cuts(MirrorJson::object());
    wire::DescribeClusterRequest request;
    request.unknown_tags.add(wire::encode_service_request({"mirror.list", mirror_body({})}));
    const auto take = [this, names](const Result<wire::DescribeClusterResponse>& response) {
        const Result<ServiceResponse> list =
            response.ok() ? wire::find_service_response(response->unknown_tags) : response.status();
        if (!response.ok()) return respond_(source_refusal(response.status()));
        const bool is_shown = list.ok() && list->error == ErrorCode::None;
        const MirrorJson body = is_shown ? parse_mirror_body(list->body) : MirrorJson();
        for (const MirrorJson& mirror : array_in(body, "mirrors")) {
            if (names.size() == 1 && names.contains(text_in(mirror, "name")))
                return plan_cuts(field_in(mirror, "settings"));
        }
        const std::string why = names.size() > 1 ? "the topics come from several mirrors"
                                                 : "the source does not show its mirror's settings";
        if (enforces_acls(context_.shard) && !link_.settings.contains("acls")) {
            return respond_(mirror_conflict(
                why + ", so it is unknown whether ACLs must come back",
                names.size() > 1 ? "Add --set acls=true or --set acls=false."
                                 : "Allow the mirror's principal Describe on the source's cluster, "
                                   "or add --set acls=false."));
        }
        result_["warnings"].push_back(why + ", so only --set applies");
        plan_cuts(nullptr);
    };
    client_->call<wire::DescribeClusterResponse>(client_->any_broker(), {{0, 1}},
                                                 as_it_is(std::move(request)), take);
}

/// An earlier failback has made this mirror, and nothing is left to cut.
bool MirrorSetup::is_repeated() const {
    const auto comes_from_here = [this](const auto& topic) {
        const auto there = mirroring::mirror_at_source(topic.second);
        return there && there->origin.cluster_id == context_.shard.cluster_id();
    };
    const auto runs = [](const auto& topic) { return !topic.mirror.is_writable(); };
    return stored_ && (std::ranges::any_of(topics_, comes_from_here) ||
                       std::ranges::any_of(
                           metadata::topics_of_mirror(context_.shard.image(), link_.name), runs));
}

void MirrorSetup::plan_cuts(const MirrorJson& reversed) {
    if (reversed.is_object()) {
        metadata::ConfigMap values;
        for (const auto& [key, value] : reversed.items())
            values[key] = value.is_string() ? value.get<std::string>() : "";
        const metadata::ConfigMap merged = mirroring::inherited_settings(link_.settings, values);
        Result<mirroring::Settings> theirs =
            mirroring::Settings::parse(mirroring::inherited_settings({}, values));
        Result<mirroring::Settings> ours = mirroring::Settings::parse(merged);
        if (!theirs.ok() || !ours.ok()) {
            return respond_(mirror_conflict("the settings of the source's mirror cannot be used",
                                            "Upgrade this cluster to the source's release."));
        }
        reversed_ = *std::move(theirs);
        settings_ = *std::move(ours);
        result_["settings"] = link_.settings = merged;
    }
    mirroring::SourceTopics cut;
    std::vector<Uuid> ids;
    for (const auto& [name, topic] : topics_) {
        if (!settings_.why_not_copied(name, topic.is_internal).empty()) continue;
        if (auto refusal = plan_cut(name, topic)) return respond_(*std::move(refusal));
        if (cuts_.size() == ids.size()) continue;
        ids.push_back(cuts_.back().topic_id);
        cut.emplace(name, topic);
    }
    if (cuts_.empty() && !is_repeated()) {
        return respond_(
            mirror_conflict("the source has no stopped mirror topic that came from this cluster",
                            "Run failback on the former source, with --source set to the cluster "
                            "that took over. Its stopped mirror must still exist."));
    }
    list_topics();
    read_source_offsets(*client_, cut, OffsetQuestion::of_all(OffsetQuestion::kStart),
                        [this, ids](SourceEnds starts) {
                            survey_mirror_topics(
                                context_, ids,
                                [this, alive = alive_.watch(),
                                 read = std::move(starts)](const mirroring::Reports& reports) {
                                    if (alive) check_cuts(read, reports);
                                });
                        });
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
    const auto there = mirroring::mirror_at_source(source);
    const auto here = metadata::mirror_of(image.configs.topic(name));
    if (!there || there->origin != metadata::MirrorOrigin{context_.shard.cluster_id(), topic->id} ||
        (here && here->generation > there->generation)) {
        return std::nullopt;
    }
    const metadata::MirrorNotes notes = metadata::mirror_notes_of(image.configs.topic(name));
    if (notes.reversed_origin ==
            metadata::MirrorOrigin{link_.source_cluster_id, source.id}.to_text() &&
        notes.reversed_generation > there->generation) {
        return mirror_conflict(
            fmt::format("the topic {} has been failed back before, and may have newer records",
                        name),
            "To copy it from the other cluster all the same, delete it here.");
    }
    if (!there->is_writable()) {
        return mirror_conflict(fmt::format("the source's topic {} is not stopped", name),
                               fmt::format("Stop it there first: millrace mirror failover {} -b {}",
                                           there->link, link_.source));
    }
    if (source.partitions.size() < topic->partitions.size()) {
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

void MirrorSetup::check_cuts(const SourceEnds& starts, const mirroring::Reports& reports) {
    if (may_be_cut_already(context_.shard.image(), cuts_, reports)) {
        return respond_(mirror_refusal(ErrorCode::BrokerNotAvailable,
                                       "this broker's metadata was behind that of the leaders",
                                       "Repeat the command."));
    }
    result_["cuts"] = result_["removed"] = MirrorJson::array();
    for (MirrorStep& step : cuts_) {
        const metadata::TopicImage* topic = context_.shard.image().topics.find(step.topic_id);
        std::string why = topic == nullptr ? step.topic + " was deleted"
                                           : why_not_cut(*topic, step.offsets, reports);
        for (int32_t i = 0; why.empty() && i < std::ssize(step.offsets); ++i) {
            if (starts.contains({step.topic, PartitionIndex(i)})) continue;
            return respond_(mirror_conflict(
                fmt::format("the source does not say where {}-{} starts", step.topic, i),
                "Check the source's leader of that partition, and repeat the command."));
        }
        if (why.empty()) {
            describe_cut(step, starts, reports);
            why = why_not_cut(*topic, step.offsets, reports);
        }
        if (why.empty()) continue;
        return respond_(
            mirror_conflict(why,
                            "If it has a leader, delete the topic here, so that it is "
                            "copied whole, or leave it out with --set topics.exclude."));
    }
    if (auto refusal = refuse_unlisted(result_["removed"], field_in(request_, "removed")))
        return respond_(*std::move(refusal));
    settings_.acls ? list_principals() : store();
}

/// The cleaner may have removed a key's last surviving record in favour of one that is cut. A
/// compacted partition that loses records is therefore copied whole.
void MirrorSetup::describe_cut(MirrorStep& step, const SourceEnds& starts,
                               const mirroring::Reports& reports) {
    MirrorJson cut = {
        {"topic", step.topic}, {"stopOffsets", step.offsets}, {"copiedWhole", MirrorJson::array()}};
    const bool is_compacted = context_.shard.settings_for(step.topic)->topic.cleanup_compact;
    int64_t lost = 0;
    bool starts_later = false;
    for (int32_t i = 0; i < std::ssize(step.offsets); ++i) {
        const mirroring::PartitionReport& report = reports.at({step.topic_id, i});
        int64_t& stop = step.offsets[static_cast<size_t>(i)];
        const int64_t start = std::min(starts.at({step.topic, PartitionIndex(i)}), stop);
        starts_later = starts_later || start > report.log_start;
        if (report.log_end <= stop) continue;
        lost += report.log_end - stop;
        const int64_t first = is_compacted ? std::min(report.log_start, stop) : stop;
        result_["removed"].push_back(offsets_json(step.topic, i, first, report.log_end));
        if (!is_compacted) continue;
        lost += std::max<int64_t>(0, start - report.log_start);
        stop = 0;
        cut["copiedWhole"].push_back(i);
    }
    const metadata::ConfigMap& own = context_.shard.image().configs.topic(step.topic);
    const auto own_value = [&](std::string_view key) {
        return metadata::effective_value(
                   own, context_.shard.config_layers(),
                   *metadata::find_config_key(metadata::ConfigResource::Topic, key))
            .value_or("");
    };
    const metadata::MirrorNotes notes =
        mirroring::kept_by_failback(topics_.at(step.topic), own_value, settings_, starts_later);
    if (notes != metadata::MirrorNotes()) step.kind = MirrorStep::Kind::KeepingFailBack;
    step.values = notes.to_fields();
    cut["lostOffsets"] = lost;
    cut["keepsStart"] = notes.keeps_start;
    cut["keptConfigs"] = notes.kept_keys;
    result_["cuts"].push_back(std::move(cut));
}

std::optional<ServiceResponse> MirrorSetup::adopt_acls(
    const Result<std::vector<metadata::AclImage>>& acls) {
    const mirroring::Settings& reversed = reversed_ ? *reversed_ : settings_;
    if (cuts_.empty() || !reversed.acls || acls.status().errc() == Errc::Unsupported)
        return std::nullopt;
    if (!acls.ok()) {
        return mirror_conflict(
            "cannot tell which ACLs were revoked in the source: " + acls.status().message(),
            "Allow the mirror's principal Describe on the cluster, and repeat the command.");
    }
    std::set<std::string> topics;
    for (const MirrorStep& step : cuts_)
        topics.insert(step.topic);
    const metadata::Image& image = context_.shard.image();
    const MirrorJson& listed = field_in(request_, "revokedAcls");
    MirrorJson revoked = MirrorJson::array();
    for (const Uuid& id : mirroring::acls_to_adopt(image, reversed, *acls, topics)) {
        adopted_acls_.push_back(id.to_string());
        const metadata::AclImage& acl = **image.acls.find(id);
        if (std::ranges::binary_search(*acls, acl)) continue;
        revoked.push_back(mirroring::acl_text(acl));
        if (!listed.is_array() || std::count(listed.begin(), listed.end(), revoked.back()) > 0)
            continue;
        return mirror_conflict("more ACLs would be revoked than were listed; nothing was changed",
                               "Repeat the command.");
    }
    result_["revokedAcls"] = std::move(revoked);
    return std::nullopt;
}

}  // namespace millrace::services
