// src/services/plans/balancer_survey.cc: load reports from this node's shards and from other
// brokers.
#include "services/plans/balancer_survey.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/cluster_client.h"
#include "millrace/broker/directory_requests.h"
#include "millrace/broker/load_sample.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"

namespace millrace::services {
namespace {

constexpr Duration kProbeTimeout = seconds(5);

int64_t survey_time_ms(broker::Shard& shard) {
    return (shard.env().clock.now() - Instant{}).millis();
}

LoadReport report_of_directories(broker::Shard& shard,
                                 const std::vector<broker::DirectoryDescription>& directories) {
    const std::vector<std::string>& cordoned = shard.dynamic_settings().cordoned_log_dirs;
    LoadReport report;
    for (const broker::DirectoryDescription& directory : directories) {
        if (!directory.online) continue;
        const bool named = std::any_of(cordoned.begin(), cordoned.end(), [&](const auto& path) {
            return path == "*" || path == directory.path;
        });
        const int16_t dir =
            report.add_dir(directory.path, directory.total_bytes, directory.usable_bytes,
                           named || !directory.takes_records);
        if (dir >= 0) report.dirs.back().full = !directory.takes_records;
        for (const broker::LogDescription& log : directory.logs) {
            report.add_log(dir, log.partition.topic, log.partition.partition.value, log.size_bytes,
                           log.is_future);
        }
    }
    return report;
}

void add_shard_loads(const std::vector<broker::ShardLoad>& shards,
                     std::vector<TimeHistogram>& earlier_times, LoadReport& report) {
    earlier_times.resize(shards.size());
    TimeHistogram recent;
    for (size_t i = 0; i < shards.size(); ++i) {
        recent += shards[i].produce_times.since(earlier_times[i]);
        earlier_times[i] = shards[i].produce_times;
        report.follower_lag = std::max(report.follower_lag, shards[i].follower_lag);
        for (const broker::LeaderTraffic& leader : shards[i].leaders) {
            ReplicaLoad& replica =
                report.topics[leader.partition.topic][leader.partition.partition.value];
            replica.leader_epoch = leader.leader_epoch.value;
            replica.bytes_in = static_cast<int64_t>(leader.bytes_in);
            replica.bytes_out = static_cast<int64_t>(leader.bytes_out);
        }
    }
    if (recent.samples() == 0) return;
    report.produce_latency_micros = static_cast<int64_t>(recent.quantile_ms(0.99) * 1'000);
}

}  // namespace

void LoadSurvey::report(const LoadQuery& query, MoveFunction<void(LoadReport)> done) {
    auto with_directories =
        [this, alive = alive_.watch(), asked = query.partitions,
         done = std::move(done)](const std::vector<broker::DirectoryDescription>& dirs) mutable {
            if (!alive) return;
            broker::sample_load(
                context_.shard, std::move(asked),
                [this, alive, made = report_of_directories(context_.shard, dirs),
                 then = std::move(done)](const std::vector<broker::ShardLoad>& shards) mutable {
                    if (!alive) return;
                    add_shard_loads(shards, produce_times_, made);
                    made.taken_ms = survey_time_ms(context_.shard);
                    then(std::move(made));
                });
        };
    broker::describe_directories(context_.shard, query.partitions, std::move(with_directories));
}

void LoadSurvey::gather(const LoadQuery& query, Duration timeout,
                        MoveFunction<void(LoadReports)> done) {
    struct Gathering {
        MoveFunction<void(LoadReports)> done;
        LoadReports reports;
        size_t missing = 1;  // this broker, which is asked last

        void take(NodeId broker, std::optional<LoadReport> one) {
            if (one) reports[broker.value] = std::make_shared<const LoadReport>(*std::move(one));
            if (--missing == 0) done(std::move(reports));
        }
    };
    const auto gathering = std::make_shared<Gathering>();
    gathering->done = std::move(done);
    const auto shared_query = std::make_shared<const LoadQuery>(query);
    const NodeId self = context_.shard.config().node_id;
    for (const auto& [id, other] : context_.shard.image().cluster.brokers) {
        if (id == self || !other->active()) continue;
        ++gathering->missing;
        ask(*other, shared_query, timeout,
            [gathering, from = other->id](std::optional<LoadReport> one) {
                gathering->take(from, std::move(one));
            });
    }
    report(query, [gathering, self](LoadReport own) { gathering->take(self, std::move(own)); });
}

void LoadSurvey::ask(const metadata::BrokerImage& broker,
                     const std::shared_ptr<const LoadQuery>& query, Duration timeout,
                     Reported done) {
    if (!has_balancer(broker).value_or(true)) {
        return ask_log_dirs(broker.id, *query, timeout, std::move(done));
    }
    context_.cluster.call_service(
        broker.id, {kLoadCall, encode_load_query(*query)}, timeout,
        [this, id = broker.id, epoch = broker.epoch, query, timeout,
         then = std::move(done)](const Result<ServiceResponse>& response) mutable {
            note(id, epoch, response);
            if (response.status().errc() == Errc::Unsupported) {
                return ask_log_dirs(id, *query, timeout, std::move(then));
            }
            if (!response.ok() || response->error != ErrorCode::None) return then(std::nullopt);
            then(decode_load_report(response->body));
        });
}

void LoadSurvey::ask_log_dirs(NodeId broker, const LoadQuery& query, Duration timeout,
                              Reported done) {
    using Request = wire::DescribeLogDirsRequest;
    using Response = wire::DescribeLogDirsResponse;
    Request request;
    request.topics.reset();
    if (query.partitions) {
        auto& topics = request.topics.emplace();
        for (const TopicPartition& name : *query.partitions) {
            if (topics.empty() || topics.back().topic != name.topic) {
                topics.emplace_back().topic = name.topic;
            }
            topics.back().partitions.push_back(name.partition.value);
        }
    }
    context_.cluster.call<Response>(
        broker, std::move(request), {{Request::kMinVersion, Request::kMaxVersion}, timeout},
        [this, then = std::move(done)](const Result<Response>& response) mutable {
            if (!response.ok() || response->error_code != 0) return then(std::nullopt);
            then(report_of_log_dirs(*response, survey_time_ms(context_.shard)));
        });
}

std::optional<bool> LoadSurvey::has_balancer(const metadata::BrokerImage& broker) const {
    const auto found = known_.find(broker.id);
    if (found == known_.end() || found->second.epoch != broker.epoch) return std::nullopt;
    return found->second.has_balancer;
}

void LoadSurvey::probe(const metadata::BrokerImage& broker, MoveFunction<void()> done) {
    context_.cluster.call_service(
        broker.id, {kLoadCall, encode_load_query({std::set<TopicPartition>()})}, kProbeTimeout,
        [this, id = broker.id, epoch = broker.epoch,
         then = std::move(done)](const Result<ServiceResponse>& response) mutable {
            note(id, epoch, response);
            then();
        });
}

void LoadSurvey::note(NodeId broker, BrokerEpoch epoch, const Result<ServiceResponse>& response) {
    if (!response.ok() && response.status().errc() != Errc::Unsupported) return;
    if (!known_.insert_or_assign(broker, Known{epoch, response.ok()}).second) return;
    const metadata::ClusterImage& cluster = context_.shard.image().cluster;
    std::erase_if(known_,
                  [&](const auto& entry) { return cluster.broker(entry.first) == nullptr; });
}

}  // namespace millrace::services
