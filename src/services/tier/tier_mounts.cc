// src/services/tier/tier_mounts.cc: listings, manifests, and the leader's offsets.
#include "services/tier/tier_mounts.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "millrace/base/json_limits.h"
#include "millrace/base/log.h"
#include "millrace/broker/tier_port.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/metadata/topic_name.h"
#include "millrace/tiering/keys.h"
#include "millrace/tiering/manifest.h"
#include "millrace/tiering/mount.h"
#include "services/tier/tier_ask.h"

namespace millrace::services {
namespace {

constexpr LogChannel kTierMountLog{"tier"};
constexpr size_t kMountScansMax = 4;
constexpr size_t kMountGetsMax = 8;              // of one scan
constexpr size_t kMountSegmentsMax = 1'000'000;  // of one partition
/// Between two scans of a partition after a failure, or when its follower is behind.
constexpr Duration kMountScanGapMin = seconds(1);
constexpr size_t kMountSearchesMax = 8;
constexpr size_t kMountCandidatesMax = 1000;
constexpr Duration kMountSearchTimeMax = seconds(15);

std::string mount_problem_of(const env::ObjectResponse& response) {
    return response.fix.empty() ? response.problem : response.problem + "; " + response.fix;
}

}  // namespace

struct TierMounts::Mount {
    tiering::RemotePartition name;
    tiering::RemotePartition source;
    std::shared_ptr<env::AsyncObjectStore> store;            // null: the configs cannot be used
    std::map<std::string, tiering::RemoteSegment> segments;  // by the key of the manifest
    std::optional<tiering::Catalog> catalog;
    bool catalog_is_stale = true;

    bool scheduled = false;  // its timer is armed, it is due, or it is being scanned
    bool scanning = false;
    env::Timer timer{};
    Instant scanned_at{};
    std::set<std::string> listed;
    std::vector<std::string> missing;  // listed, and not in `segments`
    size_t gets = 0;
    bool get_failed = false;
    std::string scan_problem;  // of the scan in progress

    std::string problem;  // of the last scan
    bool advancing = false;
    bool advance_failed = false;  // the next attempt follows the next scan
    std::string log_problem;
    Lifetime alive;

    void report(std::string& kept, const std::string& now) const {
        if (std::exchange(kept, now) == now || now.empty()) return;
        log_warn(kTierMountLog, "mounted partition {}: {}", name.to_string(), now);
    }
};

struct TierMounts::Search {
    std::unique_ptr<env::AsyncObjectStore> store;
    std::string topic;
    Instant deadline;
    Respond respond;
    std::map<Uuid, std::pair<int32_t, int64_t>> found{};  // the highest partition, and segments
};

TierMounts::TierMounts(TierContext& context,
                       std::function<void(const tiering::PartitionId&)> on_catalog)
    : context_(context), on_catalog_(std::move(on_catalog)) {}

TierMounts::~TierMounts() { stop(); }

void TierMounts::stop() {
    alive_.end();
    searches_.clear();
    for (const auto& [id, mount] : mounts_) {
        mount->alive.end();
        mount->timer.cancel();
    }
}

void TierMounts::attach(TierReplica& replica) {
    const config::TopicConfig& topic = replica.settings->topic;
    Mount& mount = *(mounts_[replica.name.id()] = std::make_unique<Mount>());
    mount.name = replica.name;
    const auto source = tiering::parse_topic_folder(topic.remote_mount_topic);
    if (!source) return mount.report(mount.problem, "remote.mount.topic is not TOPIC-TOPICID");
    mount.source = {source->topic, source->topic_id, replica.name.index};
    std::erase_if(stores_, [](const auto& pair) { return pair.second.expired(); });
    mount.store = stores_[topic.remote_mount_url].lock();
    if (!mount.store) {
        auto opened = context_.objects().open(topic.remote_mount_url);
        if (!opened.ok()) return mount.report(mount.problem, opened.status().message());
        mount.store = *std::move(opened);
        stores_[topic.remote_mount_url] = mount.store;
    }
    replica.store = mount.store;
    replica.stored_as = mount.source;
}

const tiering::Catalog* TierMounts::catalog_of(const tiering::PartitionId& id) const {
    const auto& catalog = mounts_.at(id)->catalog;
    return catalog ? &*catalog : nullptr;
}

std::string TierMounts::problem_of(const tiering::PartitionId& id) const {
    const std::string& problem = mounts_.at(id)->problem;
    return problem.empty() ? "the broker is listing the mounted topic" : problem;
}

void TierMounts::on_replica(const TierReplica& replica) {
    if (!replica.mounted) return;
    Mount& mount = *mounts_.at(replica.name.id());
    if (mount.store && !mount.scheduled) scan_at(mount, context_.shard().env().clock.now());
    advance(mount);
}

void TierMounts::on_replica_gone(const tiering::PartitionId& id) {
    const auto gone = mounts_.extract(id);
    if (gone.empty()) return;
    gone.mapped()->timer.cancel();
    std::erase(due_, id);
    if (gone.mapped()->scanning) --scans_;
    start_scans();
}

void TierMounts::hurry(const tiering::PartitionId& id) {
    Mount& mount = *mounts_.at(id);
    if (mount.timer.is_armed()) scan_at(mount, mount.scanned_at + kMountScanGapMin);
}

void TierMounts::scan_at(Mount& mount, Instant when) {
    mount.scheduled = true;
    mount.timer.arm(context_.shard().env().timers, when, [this, &mount] {
        due_.push_back(mount.name.id());
        start_scans();
    });
}

void TierMounts::start_scans() {
    while (scans_ < kMountScansMax && !due_.empty()) {
        Mount& mount = *mounts_.at(due_.front());
        due_.pop_front();
        ++scans_;
        mount.scanning = true;
        list(mount, {});
    }
}

void TierMounts::list(Mount& mount, std::string page) {
    auto request = env::ObjectRequest::list(tiering::partition_folder(mount.source));
    request.page = std::move(page);
    auto done = [this, &mount, alive = mount.alive.watch()](env::ObjectResponse response,
                                                            const Buffer&) {
        if (!alive) return;
        for (env::ObjectEntry& entry : response.entries) {
            const std::optional<tiering::ParsedKey> key = tiering::parse_key(entry.key);
            if (!key || key->kind != tiering::ObjectKind::Manifest) continue;
            if (!mount.segments.contains(entry.key)) mount.missing.push_back(entry.key);
            mount.listed.insert(std::move(entry.key));
        }
        if (!response.ok() || mount.listed.size() > kMountSegmentsMax) {
            mount.scan_problem =
                response.ok() ? fmt::format("it has more than {} segments", kMountSegmentsMax)
                              : mount_problem_of(response);
            return end_scan(mount, false);
        }
        if (!response.next_page.empty()) return list(mount, std::move(response.next_page));
        get_manifests(mount);
    };
    mount.store->submit(std::move(request), std::move(done));
}

void TierMounts::get_manifests(Mount& mount) {
    for (; mount.gets < kMountGetsMax && !mount.missing.empty(); mount.missing.pop_back()) {
        ++mount.gets;
        auto request = env::ObjectRequest::get(mount.missing.back());
        request.length = tiering::kManifestBytesMax + 1;
        mount.store->submit(std::move(request),
                            [this, &mount, alive = mount.alive.watch(), key = mount.missing.back()](
                                const env::ObjectResponse& response, const Buffer& data) {
                                if (alive) on_manifest(mount, key, response, data);
                            });
    }
    if (mount.gets == 0) end_scan(mount, !std::exchange(mount.get_failed, false));
}

void TierMounts::on_manifest(Mount& mount, const std::string& key,
                             const env::ObjectResponse& response, const Buffer& data) {
    if (!response.ok()) {
        if (response.outcome != env::ObjectOutcome::NotFound) {
            mount.scan_problem = mount_problem_of(response);
            mount.missing.clear();
            mount.get_failed = true;
        }
        --mount.gets;
        return get_manifests(mount);
    }
    const auto parsed = std::make_shared<std::optional<Result<tiering::Manifest>>>();
    context_.objects().compute(
        false, [parsed, data] { parsed->emplace(tiering::parse_manifest(data.text())); },
        [this, &mount, alive = mount.alive.watch(), key, parsed] {
            if (!alive) return;
            const Result<tiering::Manifest>& manifest = **parsed;
            if (manifest.ok() && manifest->has_segment &&
                tiering::object_key(manifest->partition, manifest->segment,
                                    tiering::ObjectKind::Manifest) == key) {
                mount.segments[key] = manifest->segment;
                mount.catalog_is_stale = true;
            } else {
                mount.scan_problem = fmt::format("cannot use {}: {}", mount.store->location(key),
                                                 manifest.ok() ? "it does not describe that segment"
                                                               : manifest.status().message());
            }
            --mount.gets;
            get_manifests(mount);
        });
}

void TierMounts::end_scan(Mount& mount, bool complete) {
    const auto is_gone = [&](const auto& pair) { return !mount.listed.contains(pair.first); };
    if (complete && std::erase_if(mount.segments, is_gone) > 0) mount.catalog_is_stale = true;
    mount.listed.clear();
    mount.missing.clear();
    mount.report(mount.problem, std::exchange(mount.scan_problem, {}));
    mount.scanning = false;
    mount.advance_failed = false;
    --scans_;

    broker::Shard& shard = context_.shard();
    mount.scanned_at = shard.env().clock.now();
    Duration gap = milliseconds(shard.config().remote_log_manager_task_interval_ms);
    if (!mount.catalog && !complete) gap = std::min(gap, kMountScanGapMin * 5);
    scan_at(mount, mount.scanned_at + gap);
    start_scans();
    if (!complete || !std::exchange(mount.catalog_is_stale, false)) return advance(mount);

    std::vector<tiering::RemoteSegment> segments;
    segments.reserve(mount.segments.size());
    for (const auto& [key, segment] : mount.segments)
        segments.push_back(segment);
    mount.catalog = tiering::mounted_catalog(std::move(segments));
    on_catalog_(mount.name.id());
}

void TierMounts::advance(Mount& mount) {
    const tiering::PartitionId id = mount.name.id();
    const broker::ReplicaState& state = context_.replica(id)->state;
    if (!state.is_leader) mount.log_problem.clear();
    if (!state.is_leader || !mount.catalog || mount.advancing || mount.advance_failed) return;
    // A manifest that cannot be used would look like a gap, or like an expired segment.
    if (!mount.problem.empty()) return;
    const auto range = tiering::advance_mounted(*mount.catalog, state.log_start, state.log_end);
    if (range.end > state.log_end) {
        broker::BeginLogs::Part part;
        part.leader_epoch = state.leader_epoch;
        part.beginning = {range.start, range.end, {{tiering::kMountedEpoch, range.start}}, {}};
        return begin_log(mount, std::move(part));
    }
    if (range.start > state.log_start) {
        broker::RaiseLogStarts::Part part;
        part.leader_epoch = state.leader_epoch;
        part.offset = range.start;
        mount.advancing = true;
        return ask_tier_replica<broker::RaiseLogStarts>(
            context_.shard(), id, part, mount.alive.watch(),
            [this, &mount](const broker::RaiseLogStarts::Part& answer) {
                on_advanced(mount,
                            answer.error == ErrorCode::None ? "" : error_code_name(answer.error));
            });
    }
    std::string problem;
    if (mount.catalog->empty() && state.log_start < state.log_end) {
        problem = "the store has none of its segments any more";
    } else if (range.resumes_at) {
        problem = fmt::format("it ends at offset {}, because the store lacks the offsets below {}",
                              range.end.value, range.resumes_at->value);
    }
    mount.report(mount.log_problem, problem);
}

/// The last segment's producer snapshot has the open transactions, which hold back the last stable
/// offset. Their markers are not in the store yet.
void TierMounts::begin_log(Mount& mount, broker::BeginLogs::Part part) {
    mount.advancing = true;
    broker::ReplicaStartQuery query;
    query.topic_id = mount.name.topic_id;
    query.partition = mount.name.index;
    query.offset = part.beginning.offset - 1;
    query.epoch = tiering::kMountedEpoch;
    auto on_snapshot = [this, &mount, alive = mount.alive.watch(),
                        asked = std::move(part)](broker::ReplicaStart start) mutable {
        if (!alive) return;
        if (start.error != ErrorCode::None) {
            return on_advanced(mount,
                               start.reason.empty() ? error_code_name(start.error) : start.reason);
        }
        asked.beginning.offset = start.end;
        asked.beginning.producer_snapshot = std::move(start.producer_snapshot);
        ask_tier_replica<broker::BeginLogs>(
            context_.shard(), mount.name.id(), std::move(asked), alive,
            [this, &mount](const broker::BeginLogs::Part& answer) {
                on_advanced(mount,
                            answer.error == ErrorCode::None ? "" : error_code_name(answer.error));
            });
    };
    context_.shard().tier->find_replica_start(query,
                                              Reply<broker::ReplicaStart>(std::move(on_snapshot)));
}

/// After a success the partition reports its new offsets, which leads to the next step.
void TierMounts::on_advanced(Mount& mount, const std::string& problem) {
    mount.advancing = false;
    mount.advance_failed = !problem.empty();
    mount.report(mount.log_problem, problem.empty() ? "" : "cannot move its offsets: " + problem);
}

bool TierMounts::serves(std::string_view name) const { return name == "tier.find"; }

void TierMounts::on_call(ServiceCall call, Respond respond) {
    if (!call.may_on_cluster(security::Operation::Alter)) {
        return respond(
            {ErrorCode::ClusterAuthorizationFailed, "mounting needs Alter on the cluster"});
    }
    nlohmann::json body;
    if (exceeded_json_limit(call.body).empty()) {
        body = nlohmann::json::parse(call.body, nullptr, false);
    }
    if (!body.is_object() || body["version"] != 1 || !body["url"].is_string() ||
        !body["topic"].is_string()) {
        return respond({ErrorCode::InvalidRequest, "the body needs version 1, url and topic"});
    }
    std::string topic = body["topic"].get<std::string>();
    if (const auto fault = metadata::topic_name_fault(topic)) {
        return respond({ErrorCode::InvalidTopicException, *fault});
    }
    if (searches_.size() >= kMountSearchesMax) {
        return respond({ErrorCode::ThrottlingQuotaExceeded, "too many searches are in progress"});
    }
    auto store = context_.objects().open(body["url"].get<std::string>());
    if (!store.ok()) return respond({ErrorCode::InvalidConfig, store.status().message()});
    const Instant deadline = context_.shard().env().clock.now() + kMountSearchTimeMax;
    searches_[next_search_] = std::make_unique<Search>(
        Search{*std::move(store), std::move(topic), deadline, std::move(respond)});
    search(next_search_++, {});
}

void TierMounts::search(uint64_t id, std::string page) {
    Search& open = *searches_.at(id);
    auto request = env::ObjectRequest::list(open.topic + "-");
    request.page = std::move(page);
    auto done = [this, id, &open](env::ObjectResponse response, const Buffer&) {
        const env::Env& env = context_.shard().env();
        for (const env::ObjectEntry& entry : response.entries) {
            const std::optional<tiering::ParsedKey> key = tiering::parse_key(entry.key);
            if (!key || key->kind != tiering::ObjectKind::Manifest) continue;
            if (key->partition.topic != open.topic || open.found.size() >= kMountCandidatesMax) {
                continue;
            }
            auto& [partition, segments] = open.found[key->partition.topic_id];
            partition = std::max(partition, key->partition.index.value);
            ++segments;
        }
        if (!response.ok()) {
            open.respond({ErrorCode::KafkaStorageError, mount_problem_of(response)});
        } else if (response.next_page.empty()) {
            nlohmann::json topics = nlohmann::json::array();
            for (const auto& [topic_id, counts] : open.found) {
                topics.push_back({{"topicId", topic_id.to_string()},
                                  {"partitions", int64_t{counts.first} + 1},
                                  {"segments", counts.second}});
            }
            open.respond(
                {ErrorCode::None, nlohmann::json{{"version", 1}, {"topics", topics}}.dump()});
        } else if (env.clock.now() < open.deadline) {
            return search(id, std::move(response.next_page));
        } else {
            open.respond({ErrorCode::RequestTimedOut, "listing the topic takes too long"});
        }
        // The store is not destroyed inside its own callback.
        env.timers.post([this, alive = alive_.watch(), id] {
            if (alive) searches_.erase(id);
        });
    };
    open.store->submit(std::move(request), std::move(done));
}

void TierMounts::add_metrics(std::vector<ServiceMetric>& out) const {
    if (mounts_.empty()) return;
    const auto failing = std::ranges::count_if(mounts_, [](const auto& pair) {
        return !pair.second->problem.empty() || !pair.second->log_problem.empty();
    });
    out.push_back({"millrace_tier_mounts_failing",
                   "Replicas of mounted topics that cannot follow their store.",
                   static_cast<double>(failing)});
}

}  // namespace millrace::services
