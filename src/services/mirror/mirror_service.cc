// src/services/mirror/mirror_service.cc: a runner for each mirror, and the calls mirror.*.
#include "millrace/services/mirror_service.h"

#include <algorithm>
#include <map>

#include "millrace/env/clock.h"
#include "millrace/metadata/delta.h"
#include "millrace/metadata/pipeline_features.h"
#include "services/mirror/mirror_actions.h"
#include "services/mirror/mirror_setup.h"
#include "services/mirror/mirror_survey.h"

namespace millrace::services {
namespace {

constexpr size_t kMirrorSetupsMax = 8;

NodeId mirror_coordinator(const metadata::Image& image) {
    for (const auto& [id, broker] : image.cluster.brokers) {
        if (broker->active() && broker->features.contains(metadata::kMirrorsFeature)) return id;
    }
    return kNoNode;
}

MirrorJson mirror_list_json(const metadata::Image& image) {
    MirrorJson mirrors = MirrorJson::array();
    for (const std::string& name : metadata::mirror_names(image)) {
        const auto link = metadata::find_mirror(image, name);
        if (!link) continue;
        std::map<std::string, int64_t> states;
        for (const auto& [topic, mirror] : metadata::topics_of_mirror(image, name))
            ++states[metadata::mirror_state_name(mirror.state)];
        mirrors.push_back({{"name", name},
                           {"source", link->source},
                           {"sourceClusterId", link->source_cluster_id},
                           {"findsTopics", link->finds_topics},
                           {"settings", link->settings},
                           {"states", states}});
    }
    MirrorJson foreign = MirrorJson::array();
    for (const auto& [id, broker] : image.cluster.brokers) {
        if (!broker->features.contains(metadata::kMirrorsFeature)) foreign.push_back(id.value);
    }
    return {{"coordinator", mirror_coordinator(image).value},
            {"foreignBrokers", foreign},
            {"mirrors", mirrors}};
}

ServiceResponse round_response(const RoundResult& result) {
    if (!result.connection.ok()) return source_refusal(result.connection);
    // The command of release 1.0.0 promotes on this response alone.
    std::string obstacle = result.obstacle.empty() ? result.gaps.doubt : result.obstacle;
    if (obstacle.empty() && !result.gaps.unsettled.empty())
        obstacle = result.gaps.unsettled.begin()->second;
    return {ErrorCode::None, mirror_body({{"changed", result.has_new_partitions},
                                          {"obstacle", obstacle},
                                          {"differing", result.differing}})};
}

class MirrorService final : public Service {
  public:
    explicit MirrorService(broker::Shard& shard)
        : cluster_(shard, env::PeerPurpose::MirrorCalls, "mirrors"), context_{shard, cluster_} {}

    void start() override { follow_image(); }
    void on_image(const metadata::Changes& changes) override {
        if (!changes.configs.empty() || !changes.brokers.empty()) follow_image();
    }
    void stop() override {
        alive_.end();
        cluster_.stop();
        runners_.clear();
        setups_.clear();
    }

    bool serves(std::string_view name) const override { return name.starts_with("mirror."); }

    void on_call(ServiceCall call, Respond respond) override {
        using security::Operation;
        const bool is_of_broker = call.name == "mirror.report" || call.name == "mirror.offsets" ||
                                  call.name == "mirror.lower" || call.name == "mirror.compare";
        const bool only_reads = call.name == "mirror.list" || call.name == "mirror.status";
        if (!call.may_on_cluster(is_of_broker ? Operation::ClusterAction
                                 : only_reads ? Operation::Describe
                                              : Operation::Alter)) {
            const std::string needed = is_of_broker ? "ClusterAction"
                                       : only_reads ? "Describe"
                                                    : "Alter";
            return respond(mirror_refusal(ErrorCode::ClusterAuthorizationFailed,
                                          "this needs " + needed + " on the cluster",
                                          "Ask an administrator to add that ACL."));
        }
        const MirrorJson body = parse_mirror_body(call.body);
        if (body.is_null())
            return respond({ErrorCode::InvalidRequest, "the body must be JSON of version 1"});
        if (call.name == "mirror.report")
            return serve_mirror_report(context_, body, std::move(respond));
        if (call.name == "mirror.offsets")
            return serve_mirror_offsets(context_, body, std::move(respond));
        if (call.name == "mirror.lower")
            return serve_mirror_lower(context_, body, std::move(respond));
        if (call.name == "mirror.setup") return set_up(body, std::move(respond));
        if (call.name == "mirror.list") {
            return respond(
                {ErrorCode::None, mirror_body(mirror_list_json(context_.shard.image()))});
        }
        const auto runner = runners_.find(text_in(body, "name"));
        if (runner == runners_.end()) return respond(unknown_mirror(text_in(body, "name")));
        if (call.name == "mirror.change")
            return serve_mirror_change(context_, runner->second, body, std::move(respond));
        if (call.name == "mirror.status") return show(*runner->second, body, std::move(respond));
        if (call.name == "mirror.verify")
            return runner->second->serve_verify(body, std::move(respond));
        if (call.name == "mirror.compare")
            return runner->second->serve_compare(body, std::move(respond));
        if (call.name == "mirror.sync")
            return synchronize(*runner->second, body, std::move(respond));
        respond({ErrorCode::UnsupportedVersion, "the broker does not know the call"});
    }

    void add_metrics(std::vector<ServiceMetric>& out) const override {
        const auto before = std::ssize(out);
        for (const auto& [name, runner] : runners_) {
            if (const MirrorView* view = runner->last_view()) add_mirror_metrics(*view, out);
        }
        std::stable_sort(out.begin() + before, out.end(),
                         [](const ServiceMetric& a, const ServiceMetric& b) {
                             return std::string_view(a.name) < b.name;
                         });
    }

  private:
    void follow_image() {
        const metadata::Image& image = context_.shard.image();
        auto before = std::exchange(runners_, {});
        for (const std::string& name : metadata::mirror_names(image)) {
            std::optional<metadata::MirrorLink> link = metadata::find_mirror(image, name);
            if (!link) continue;
            std::shared_ptr<MirrorRunner>& runner = runners_[name] = std::move(before[name]);
            if (!runner || !runner->link().connects_like(*link))
                runner = std::make_shared<MirrorRunner>(context_, *link);
            runner->on_image(*std::move(link),
                             mirror_coordinator(image) == context_.shard.config().node_id);
        }
    }

    void set_up(const MirrorJson& body, Respond respond) {
        if (setups_.size() >= kMirrorSetupsMax) {
            return respond(mirror_refusal(ErrorCode::ThrottlingQuotaExceeded,
                                          "too many mirrors are being set up",
                                          "Try again in a minute."));
        }
        const uint64_t id = next_setup_++;
        auto done = [this, id, then = std::move(respond)](ServiceResponse response) mutable {
            context_.shard.env().timers.post([this, alive = alive_.watch(), id] {
                if (alive) setups_.erase(id);
            });
            then(std::move(response));
        };
        (setups_[id] = std::make_unique<MirrorSetup>(context_, std::move(done)))->start(body);
    }

    static void show(MirrorRunner& runner, const MirrorJson& body, Respond respond) {
        runner.look(field_in(body, "asksSource") == true ? MirrorRunner::Source::ForAll
                                                         : MirrorRunner::Source::NotAsked,
                    [then = std::move(respond)](const MirrorView& view) mutable {
                        then({ErrorCode::None, mirror_body({{"mirror", mirror_json(view)}})});
                    });
    }

    static void synchronize(MirrorRunner& runner, const MirrorJson& body, Respond respond) {
        runner.refresh([&runner, has_groups = field_in(body, "groups") == true,
                        then = std::move(respond)](const RoundResult& result) mutable {
            if (!has_groups || !result.connection.ok() || !result.obstacle.empty() ||
                result.has_new_partitions) {
                return then(round_response(result));
            }
            runner.copy_groups([last = std::move(then)](const RoundResult& groups) mutable {
                last(round_response(groups));
            });
        });
    }

    broker::ClusterClient cluster_;
    MirrorContext context_;
    std::map<std::string, std::shared_ptr<MirrorRunner>> runners_;
    std::map<uint64_t, std::unique_ptr<MirrorSetup>> setups_;
    uint64_t next_setup_ = 0;
    Lifetime alive_;
};

}  // namespace

std::unique_ptr<Service> make_mirror_service(const ServiceContext& context) {
    return std::make_unique<MirrorService>(context.shard);
}

}  // namespace millrace::services
