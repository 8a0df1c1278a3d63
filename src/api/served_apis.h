// src/api/served_apis.h: the served APIs, one line each, by ascending key.
//
// What is not here is not advertised and closes the connection. Versions come from the schemas. A line
// stands for the row in the table of APIs and for the handler, which the file of its group defines:
//     void handle(RequestContext&&, wire::FooRequest, Reply<wire::FooResponse>)
// and for what stands in front of it where there is an authorizer (access_*.cc): admit() answers what
// the sender may not do and takes it out of the request; false: nothing is left for the handler.
#pragma once

#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"

// API(name, listeners, when the next request of the connection is served). AtOnce is for clients
// and nodes that send ahead, or where answers are long in coming, and the handler has done in order
// what it does: reads, the commands of machines, and what nodes ask for many clients at once.
// clang-format off
#define MILLRACE_SERVED_APIS(API) \
    API(Produce, kBroker, AfterAnswer) \
    API(Fetch, kBoth, AtOnce) \
    API(ListOffsets, kBroker, AtOnce) \
    API(Metadata, kBroker, AtOnce) \
    API(OffsetCommit, kBroker, AtOnce) \
    API(OffsetFetch, kBroker, AtOnce) \
    API(FindCoordinator, kBroker, AtOnce) \
    API(JoinGroup, kBroker, AtOnce) \
    API(Heartbeat, kBroker, AtOnce) \
    API(LeaveGroup, kBroker, AtOnce) \
    API(SyncGroup, kBroker, AtOnce) \
    API(DescribeGroups, kBroker, AfterAnswer) \
    API(ListGroups, kBroker, AfterAnswer) \
    API(SaslHandshake, kBoth, AfterAnswer) \
    API(ApiVersions, kBoth, AfterAnswer) \
    API(CreateTopics, kBoth, AfterAnswer) \
    API(DeleteTopics, kBoth, AfterAnswer) \
    API(DeleteRecords, kBroker, AfterAnswer) \
    API(InitProducerId, kBroker, AfterAnswer) \
    API(OffsetForLeaderEpoch, kBroker, AfterAnswer) \
    API(AddPartitionsToTxn, kBroker, AfterAnswer) \
    API(AddOffsetsToTxn, kBroker, AfterAnswer) \
    API(EndTxn, kBroker, AfterAnswer) \
    API(WriteTxnMarkers, kBroker, AtOnce) \
    API(TxnOffsetCommit, kBroker, AfterAnswer) \
    API(DescribeAcls, kBoth, AfterAnswer) \
    API(CreateAcls, kBoth, AfterAnswer) \
    API(DeleteAcls, kBoth, AfterAnswer) \
    API(DescribeConfigs, kBoth, AfterAnswer) \
    API(AlterConfigs, kBoth, AfterAnswer) \
    API(AlterReplicaLogDirs, kBroker, AfterAnswer) \
    API(DescribeLogDirs, kBroker, AfterAnswer) \
    API(SaslAuthenticate, kBoth, AfterAnswer) \
    API(CreatePartitions, kBoth, AfterAnswer) \
    API(CreateDelegationToken, kBoth, AfterAnswer) \
    API(RenewDelegationToken, kBoth, AfterAnswer) \
    API(ExpireDelegationToken, kBoth, AfterAnswer) \
    API(DescribeDelegationToken, kBoth, AfterAnswer) \
    API(DeleteGroups, kBroker, AfterAnswer) \
    API(ElectLeaders, kBoth, AfterAnswer) \
    API(IncrementalAlterConfigs, kBoth, AfterAnswer) \
    API(AlterPartitionReassignments, kBoth, AfterAnswer) \
    API(ListPartitionReassignments, kBoth, AfterAnswer) \
    API(OffsetDelete, kBroker, AfterAnswer) \
    API(DescribeClientQuotas, kBroker, AfterAnswer) \
    API(AlterClientQuotas, kBoth, AfterAnswer) \
    API(DescribeUserScramCredentials, kBoth, AfterAnswer) \
    API(AlterUserScramCredentials, kBoth, AfterAnswer) \
    API(Vote, kController, AtOnce) \
    API(BeginQuorumEpoch, kController, AtOnce) \
    API(EndQuorumEpoch, kController, AtOnce) \
    API(DescribeQuorum, kBoth, AfterAnswer) \
    API(AlterPartition, kController, AtOnce) \
    API(UpdateFeatures, kBoth, AfterAnswer) \
    API(Envelope, kController, AtOnce) \
    API(FetchSnapshot, kController, AtOnce) \
    API(DescribeCluster, kBoth, AfterAnswer) \
    API(DescribeProducers, kBroker, AfterAnswer) \
    API(BrokerRegistration, kController, AtOnce) \
    API(BrokerHeartbeat, kController, AtOnce) \
    API(UnregisterBroker, kBoth, AfterAnswer) \
    API(DescribeTransactions, kBroker, AfterAnswer) \
    API(ListTransactions, kBroker, AfterAnswer) \
    API(AllocateProducerIds, kController, AtOnce) \
    API(ConsumerGroupHeartbeat, kBroker, AtOnce) \
    API(ConsumerGroupDescribe, kBroker, AfterAnswer) \
    API(ControllerRegistration, kController, AtOnce) \
    API(GetTelemetrySubscriptions, kBroker, AfterAnswer) \
    API(PushTelemetry, kBroker, AfterAnswer) \
    API(AssignReplicasToDirs, kController, AtOnce) \
    API(ListConfigResources, kBroker, AfterAnswer) \
    API(DescribeTopicPartitions, kBroker, AfterAnswer) \
    API(ShareGroupHeartbeat, kBroker, AtOnce) \
    API(ShareGroupDescribe, kBroker, AfterAnswer) \
    API(ShareFetch, kBroker, AfterAnswer) \
    API(ShareAcknowledge, kBroker, AfterAnswer) \
    API(AddRaftVoter, kBoth, AfterAnswer) \
    API(RemoveRaftVoter, kBoth, AfterAnswer) \
    API(UpdateRaftVoter, kController, AtOnce) \
    API(InitializeShareGroupState, kBroker, AtOnce) \
    API(ReadShareGroupState, kBroker, AtOnce) \
    API(WriteShareGroupState, kBroker, AtOnce) \
    API(DeleteShareGroupState, kBroker, AtOnce) \
    API(ReadShareGroupStateSummary, kBroker, AtOnce) \
    API(StreamsGroupHeartbeat, kBroker, AtOnce) \
    API(StreamsGroupDescribe, kBroker, AfterAnswer) \
    API(DescribeShareGroupOffsets, kBroker, AfterAnswer) \
    API(AlterShareGroupOffsets, kBroker, AfterAnswer) \
    API(DeleteShareGroupOffsets, kBroker, AfterAnswer) \
    API(StreamsGroupTopologyDescriptionUpdate, kBroker, AfterAnswer) \
    API(UnregisterController, kBoth, AfterAnswer)
// clang-format on

#define MILLRACE_MESSAGES(name, listeners, next) struct name##Request; struct name##Response;
namespace millrace::wire {
MILLRACE_SERVED_APIS(MILLRACE_MESSAGES)
}
#undef MILLRACE_MESSAGES

namespace millrace::api {

#define MILLRACE_HANDLER(name, listeners, next) \
    bool admit(const RequestContext&, wire::name##Request&, Reply<wire::name##Response>&); \
    void handle(RequestContext&&, wire::name##Request, Reply<wire::name##Response>);
MILLRACE_SERVED_APIS(MILLRACE_HANDLER)
#undef MILLRACE_HANDLER

}  // namespace millrace::api
