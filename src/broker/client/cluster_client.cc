// src/broker/client/cluster_client.cc: the parts of the cluster client, and its service calls.
#include "millrace/broker/cluster_client.h"

#include "broker/client/broker_calls.h"
#include "broker/client/leader_calls.h"
#include "broker/client/leader_reads.h"
#include "broker/client/topic_appends.h"
#include "broker/client/topic_follower.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/shard.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"

namespace millrace::broker {

namespace {
constexpr control::VersionSpan kServiceCallVersions{0, 2};
}  // namespace

struct ClusterClient::Impl {
    Impl(ClusterClient& client, Shard& home, env::PeerPurpose purpose, const char* name)
        : shard(home),
          brokers(home, purpose, name),
          leaders(home, brokers),
          appends(home, client),
          reads(home, client, name) {}

    Shard& shard;
    BrokerCalls brokers;
    LeaderCalls leaders;
    TopicAppends appends;
    LeaderReads reads;
    bool stopped = false;
};

ClusterClient::ClusterClient(Shard& shard, env::PeerPurpose purpose, const char* name)
    : impl_(std::make_unique<Impl>(*this, shard, purpose, name)) {}

ClusterClient::~ClusterClient() { stop(); }

void ClusterClient::stop() {
    impl_->stopped = true;
    impl_->reads.stop();
    impl_->appends.stop();
    impl_->leaders.stop();
    impl_->brokers.stop();
}

void ClusterClient::send(NodeId node, EncodedRequest request, CallOptions options, Responded done) {
    if (impl_->stopped) return;
    impl_->brokers.send(node, std::move(request), std::move(options), std::move(done));
}

void ClusterClient::route(TopicPartition partition, EncodedRequest request, CallOptions options,
                          Attempted attempted) {
    if (impl_->stopped) return;
    impl_->leaders.start(std::move(partition), std::move(request), std::move(options),
                         std::move(attempted));
}

void ClusterClient::call_service(NodeId node, const wire::ServiceRequest& request, Duration timeout,
                                 MoveFunction<void(Result<wire::ServiceResponse>)> done) {
    wire::DescribeClusterRequest carrier;
    carrier.unknown_tags.add(wire::encode_service_request(request));
    call<wire::DescribeClusterResponse>(
        node, std::move(carrier), {kServiceCallVersions, timeout},
        [then = std::move(done)](const Result<wire::DescribeClusterResponse>& response) mutable {
            if (!response.ok()) return then(response.status());
            then(wire::find_service_response(response->unknown_tags));
        });
}

void ClusterClient::append(const TopicPartition& partition, const std::vector<TopicRecord>& records,
                           AppendOptions options, MoveFunction<void(Appended)> done) {
    if (impl_->stopped) return;
    impl_->appends.add(partition, records, options, std::move(done));
}

std::unique_ptr<TopicFollower> ClusterClient::follow(TopicPartition partition, Offset from,
                                                     MoveFunction<void(FollowUpdate)> on_update) {
    return make_topic_follower(impl_->reads, std::move(partition), from, std::move(on_update));
}

NodeId ClusterClient::leader_of(const TopicPartition& partition) const {
    return find_route(impl_->shard.image(), partition).leader;
}

TopicPartition ClusterClient::coordinator_partition(CoordinatorKind kind,
                                                    std::string_view key) const {
    return {coordinator_topic(kind), impl_->shard.coordinators().partition_of(kind, key)};
}

}  // namespace millrace::broker
