# tests/interop/rights.py: users with every single right, and a request for every check that there is.
"""Requests are answered at once, and change nothing, whoever sends them. "id of t." is the topic's id."""
import importlib
import struct
import typing

answers = importlib.import_module("0051_same_answers")

TOPIC, GROUP, CLUSTER, TRANSACTION, TOKEN, USER = range(2, 8)
LITERAL, PREFIXED = 3, 4
DENY, ALLOW = 2, 3
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION = range(2, 10)
DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE, CREATE_TOKENS, DESCRIBE_TOKENS, TWO_PHASE_COMMIT = range(10, 16)
NAMES = {TOPIC: "t", GROUP: "g", CLUSTER: "kafka-cluster", TRANSACTION: "x", TOKEN: "*", USER: "User:root"}
SINGLE = {
    TOPIC: (READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS),
    GROUP: (READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS),
    CLUSTER: (CREATE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE),
    TRANSACTION: (DESCRIBE, WRITE, TWO_PHASE_COMMIT), TOKEN: (DESCRIBE,), USER: (CREATE_TOKENS, DESCRIBE_TOKENS),
}
Json = dict[str, typing.Any]
Question = tuple[str, int | None, Json]  # API, version (None: the newest), request


def acl(user: str, kind: int, operation: int, name: str = "", pattern: int = LITERAL, permission: int = ALLOW,
        host: str = "*") -> Json:
    return {"resourceType": kind, "resourceName": name or NAMES[kind], "resourcePatternType": pattern,
            "principal": f"User:{user}", "host": host, "operation": operation, "permissionType": permission}


def users() -> dict[str, list[Json]]:
    """Each with its ACLs: one right alone, and what patterns, hosts and denials make of it."""
    found: dict[str, list[Json]] = {"nobody": [], "root": []}
    for kind, operations in SINGLE.items():
        for operation in operations:
            name = f"u{kind}x{operation}"
            found[name] = [acl(name, kind, operation)]
    named = (TOPIC, GROUP, TRANSACTION)
    found["prefix"] = [acl("prefix", kind, ALL, NAMES[kind][:1], PREFIXED) for kind in named]
    found["star"] = [acl("star", kind, ALL, "*") for kind in named]
    found["elsewhere"] = [acl("elsewhere", kind, ALL, host="10.9.9.9") for kind in NAMES]
    found["near"] = [acl("near", kind, ALL, host="127.0.0.1") for kind in NAMES]
    found["range"] = [acl("range", kind, ALL, host="127.0.0.0/8") for kind in NAMES]
    found["denied"] = [*[acl("denied", kind, ALL, "*") for kind in named],
                       *[acl("denied", kind, READ, permission=DENY) for kind in (TOPIC, GROUP)],
                       acl("denied", TRANSACTION, WRITE, permission=DENY)]
    found["fenced"] = [*[acl("fenced", kind, ALL) for kind in NAMES],
                       *[acl("fenced", kind, ALL, NAMES[kind][:1], PREFIXED, DENY, "127.0.0.0/24")
                         for kind in named]]
    found["seer"] = [acl("seer", TOPIC, DESCRIBE, "t", PREFIXED)]
    found["maker"] = [acl("maker", TOPIC, operation, "t", PREFIXED) for operation in (DESCRIBE, CREATE)]
    found["founder"] = [acl("founder", TOPIC, DESCRIBE, "t", PREFIXED), acl("founder", CLUSTER, CREATE)]
    return found


def by_id(name: str) -> Json:
    return {"topicId": f"id of {name}."}


def of_clients() -> list[Question]:
    both = ("t", "none")
    member = {"groupId": "g", "memberId": "m"}
    txn = {"transactionalId": "x", "producerId": 4000, "producerEpoch": 0}
    resources = [{"resourceType": kind, "resourceName": name, "configs": []}
                 for kind, name in ((2, "t"), (2, "none"), (4, "1"), (32, "g"))]
    described = [{**{k: v for k, v in r.items() if k != "configs"}, "configurationKeys": ["retention.ms"]}
                 for r in resources]
    never_made = {"maxLifetimeMs": -1, "renewers": [{"principalType": "Group", "principalName": "a"}]}
    transactional = answers.batch(attributes=0x10, producer=(4000, 0, 0))
    fetched = [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1}]
    return [
        ("Produce", 8, answers.produced("t", answers.batch())),
        ("Produce", 8, answers.produced("none", answers.batch())),
        ("Produce", 13, answers.produced("t", answers.batch(), version=13)),
        ("Produce", 8, {**answers.produced("t", transactional), "transactionalId": "x"}),
        ("Produce", 8, answers.produced("t", transactional)),
        ("Fetch", 12, {"maxWaitMs": 0, "topics": [{"topic": n, "partitions": fetched} for n in both]}),
        ("Fetch", 13, {"maxWaitMs": 0, "topics": [{**by_id("t"), "partitions": fetched}]}),
        ("Fetch", 12, {"maxWaitMs": 0, "replicaId": 7, "topics": [{"topic": "t", "partitions": fetched}]}),
        ("ListOffsets", None, {"replicaId": -1, "topics": [{"name": n, "partitions": [
            {"partitionIndex": 0, "timestamp": -1}]} for n in both]}),
        ("Metadata", 8, {"topics": [{"name": n} for n in both], "allowAutoTopicCreation": False,
                         "includeTopicAuthorizedOperations": True, "includeClusterAuthorizedOperations": True}),
        ("Metadata", 12, {"topics": None}), ("Metadata", 12, {"topics": [{**by_id("t"), "name": None}]}),
        ("Metadata", 0, {"topics": []}),
        ("DescribeTopicPartitions", None, {"topics": [{"name": n} for n in both]}),
        ("DescribeTopicPartitions", None, {"topics": []}),
        ("DescribeTopicPartitions", None, {"topics": [], "responsePartitionLimit": 1}),
        ("OffsetCommit", 9, {**member, "topics": [{"name": n, "partitions": [
            {"partitionIndex": 0, "committedOffset": 0}]} for n in both]}),
        ("OffsetFetch", 5, {"groupId": "g", "topics": [{"name": n, "partitionIndexes": [0]} for n in both]}),
        ("OffsetFetch", 8, {"groups": [{"groupId": n, "topics": [{"name": "t", "partitionIndexes": [0]}]}
                                       for n in ("g", "other")]}),
        ("OffsetFetch", 8, {"groups": [{"groupId": "g", "topics": None}]}),
        ("FindCoordinator", 4, {"keyType": 0, "coordinatorKeys": ["g", "other"]}),
        ("FindCoordinator", 4, {"keyType": 1, "coordinatorKeys": ["x", "other"]}),
        ("FindCoordinator", 2, {"keyType": 0, "key": "g"}),
        ("JoinGroup", None, {**member, "protocolType": "consumer", "sessionTimeoutMs": 10000,
                             "protocols": [{"name": "range", "metadata": ""}]}),
        ("SyncGroup", None, {**member, "protocolType": "consumer", "protocolName": "range"}),
        ("SyncGroup", None, {**member, "protocolType": None, "protocolName": None}),
        ("Heartbeat", None, member), ("LeaveGroup", None, {"groupId": "g", "members": [{"memberId": "m"}]}),
        ("DescribeGroups", None, {"groups": ["g", "other"], "includeAuthorizedOperations": True}),
        ("ConsumerGroupDescribe", None, {"groupIds": ["g", "other"]}),
        ("ConsumerGroupHeartbeat", None, {**member, "memberEpoch": 5, "subscribedTopicNames": ["t"]}),
        ("ListGroups", None, {}), ("DeleteGroups", None, {"groupsNames": ["gone", "other"]}),
        ("OffsetDelete", None, {"groupId": "gone", "topics": [{"name": "t", "partitions": [{"partitionIndex": 0}]}]}),
        ("DeleteRecords", None, {**answers.TIME, "topics": [{"name": n, "partitions": [
            {"partitionIndex": 0, "offset": 0}]} for n in both]}),
        ("OffsetForLeaderEpoch", None, {"replicaId": -1, "topics": [{"topic": n, "partitions": [
            {"partition": 0, "leaderEpoch": 0}]} for n in both]}),
        ("DescribeProducers", None, {"topics": [{"name": n, "partitionIndexes": [0]} for n in both]}),
        ("InitProducerId", 4, {"transactionalId": None, "transactionTimeoutMs": 1000}),
        ("AddPartitionsToTxn", 3, {
            "v3AndBelowTransactionalId": "x", "v3AndBelowProducerId": 4000, "v3AndBelowProducerEpoch": 0,
            "v3AndBelowTopics": [{"name": n, "partitions": [0]} for n in ("t", "__consumer_offsets")]}),
        ("AddOffsetsToTxn", None, {**txn, "groupId": "g"}), ("EndTxn", None, {**txn, "committed": True}),
        ("TxnOffsetCommit", 3, {**txn, "groupId": "g", "topics": [{"name": n, "partitions": [
            {"partitionIndex": 0, "committedOffset": 0}]} for n in both]}),
        ("DescribeTransactions", None, {"transactionalIds": ["x", "other"]}), ("ListTransactions", None, {}),
        ("WriteTxnMarkers", None, {"markers": [{"producerId": 4000, "producerEpoch": 0, "transactionResult": True,
                                                "coordinatorEpoch": 0, "topics": [
                                                    {"name": "none", "partitionIndexes": [0]}]}]}),
        ("CreateTopics", None, {**answers.TIME, "validateOnly": True,
                                "topics": [answers.topic(n) for n in ("t", "tt", "other")]}),
        ("CreatePartitions", None, {**answers.TIME, "validateOnly": True, "topics": [
            {"name": n, "count": 5, "assignments": None} for n in both]}),
        ("DeleteTopics", 5, {**answers.TIME, "topicNames": ["none", "tt"]}),
        ("DeleteTopics", 6, {**answers.TIME, "topics": [{"name": None, "topicId": answers.STRANGER}]}),
        ("DescribeConfigs", None, {"resources": described}),
        ("IncrementalAlterConfigs", None, {"validateOnly": True, "resources": resources}),
        ("DescribeAcls", None, {"resourceTypeFilter": 1, "patternTypeFilter": 1, "operation": 1,
                                "permissionType": 1, "resourceNameFilter": "no such"}),
        ("CreateAcls", None, {"creations": [acl("nobody", TOPIC, READ, permission=DENY)]}),
        ("DeleteAcls", None, {"filters": [{"resourceTypeFilter": 2, "resourceNameFilter": "no such",
                                           "patternTypeFilter": 3, "operation": 1, "permissionType": 1}]}),
        ("DescribeLogDirs", None, {"topics": []}),
        ("AlterReplicaLogDirs", None, {"dirs": [{"path": "/none", "topics": [{"name": "t", "partitions": [0]}]}]}),
        ("ElectLeaders", None, {**answers.TIME, "electionType": 0, "topicPartitions": [
            {"topic": "t", "partitions": [0]}]}),
        ("AlterPartitionReassignments", None, {**answers.TIME, "topics": [{"name": "t", "partitions": [
            {"partitionIndex": 0, "replicas": None}]}]}),
        ("ListPartitionReassignments", None, answers.TIME), ("DescribeClientQuotas", None, {}),
        ("AlterClientQuotas", None, {"validateOnly": True, "entries": [{
            "entity": [{"entityType": "user", "entityName": "a"}],
            "ops": [{"key": "producer_byte_rate", "value": 1.0}]}]}),
        ("DescribeUserScramCredentials", None, {"users": [{"name": "a"}]}),
        ("AlterUserScramCredentials", None, {"deletions": [{"name": "a", "mechanism": 1}]}),
        ("DescribeQuorum", None, {"topics": [{"topicName": "__cluster_metadata", "partitions": [
            {"partitionIndex": 0}]}]}),
        ("UpdateFeatures", None, {**answers.TIME, "validateOnly": True}),
        ("DescribeCluster", None, {"includeClusterAuthorizedOperations": True}),
        ("UnregisterBroker", None, {"brokerId": 99}), ("ListConfigResources", None, {}),
        ("InitProducerId", 5, {"transactionalId": "x", "transactionTimeoutMs": 1000}),
        ("AddPartitionsToTxn", 5, {"transactions": [{"transactionalId": "x", "producerId": 4000, "verifyOnly": True,
                                                     "topics": [{"name": "t", "partitions": [0]}]}]}),
        ("OffsetCommit", 10, {**member, "topics": [{**by_id("t"), "partitions": [
            {"partitionIndex": 0, "committedOffset": 0}]}]}),
        ("OffsetFetch", 10, {"groups": [{"groupId": "g", "topics": [{**by_id("t"), "partitionIndexes": [0]}]}]}),
        ("AlterConfigs", None, {"validateOnly": True, "resources": resources}),
        ("IncrementalAlterConfigs", None, {"validateOnly": True, "resources": [
            {"resourceType": kind, "resourceName": name, "configs": []} for kind, name in ((8, "1"), (16, "m"))]}),
        ("DescribeConfigs", None, {"resources": [
            {"resourceType": kind, "resourceName": name, "configurationKeys": ["none"]}
            for kind, name in ((8, "1"), (16, "m"))]}),
        ("CreateDelegationToken", None, {"ownerPrincipalType": "User", "ownerPrincipalName": "root",
                                         **never_made}),
        ("CreateDelegationToken", None, {"ownerPrincipalType": None, "ownerPrincipalName": None, **never_made}),
        ("RenewDelegationToken", None, {"hmac": "id of token.", "renewPeriodMs": 3_600_000}),
        ("ExpireDelegationToken", None, {"hmac": "id of token.", "expiryTimePeriodMs": 3_600_000}),
        ("DescribeDelegationToken", None, {"owners": [{"principalType": "User", "principalName": "root"}]}),
        ("AddRaftVoter", None, {"clusterId": "other", "voterId": 9, "voterDirectoryId": answers.STRANGER}),
        ("RemoveRaftVoter", None, {"clusterId": "other", "voterId": 9, "voterDirectoryId": answers.STRANGER}),
        ("UnregisterController", None, {"controllerId": 99}),
    ]


def of_share_and_streams_groups() -> list[Question]:
    both = ("t", "none")
    member = {"groupId": "g", "memberId": answers.STRANGER, "memberEpoch": 5}
    stranger = {"groupId": "g", "topics": [{"topicId": answers.STRANGER, "partitions": [{"partition": 0}]}]}
    return [
        ("FindCoordinator", 6, {"keyType": 2, "coordinatorKeys": [f"g:{answers.STRANGER}:0"]}),
        ("ShareGroupHeartbeat", None, {**member, "subscribedTopicNames": ["t"]}),
        ("ShareGroupDescribe", None, {"groupIds": ["g", "other"]}),
        ("ShareFetch", None, {"groupId": "g", "memberId": answers.STRANGER, "shareSessionEpoch": 5}),
        ("ShareAcknowledge", None, {"groupId": "g", "memberId": answers.STRANGER, "shareSessionEpoch": 5}),
        ("DescribeShareGroupOffsets", None, {"groups": [{"groupId": n, "topics": [
            {"topicName": t, "partitions": [0]} for t in both]} for n in ("g", "other")]}),
        ("AlterShareGroupOffsets", None, {"groupId": "gone", "topics": [
            {"topicName": t, "partitions": [{"partitionIndex": 0, "startOffset": 0}]} for t in both]}),
        ("DeleteShareGroupOffsets", None, {"groupId": "gone", "topics": [{"topicName": t} for t in both]}),
        *[(f"{verb}ShareGroup{what}", None, stranger) for verb, what in (
            ("Read", "State"), ("Write", "State"), ("Delete", "State"), ("Read", "StateSummary"),
            ("Initialize", "State"))],
        ("StreamsGroupTopologyDescriptionUpdate", None, {"groupId": "g", "memberId": answers.STRANGER}),
        ("StreamsGroupHeartbeat", None, {**member, "topology": {"subtopologies": [{"sourceTopics": ["t"]}]}}),
        ("StreamsGroupHeartbeat", None, member), ("StreamsGroupDescribe", None, {"groupIds": ["g", "other"]}),
    ]


def of_nodes() -> list[Question]:
    """Only controllers know these. They name another cluster, or a broker that nobody knows."""
    other: Json = {"clusterId": "other"}
    stranger = {"brokerId": 99, "brokerEpoch": 5}
    principal = b"\0\0\x05User\x07nobody\0\0"
    inner = struct.pack(">hhih", 46, 0, 1, 1) + b"c\0" + struct.pack(">i", 10000) + b"\0\0"
    return [
        ("Fetch", 17, {**other, "topics": []}), ("FetchSnapshot", None, {**other, "topics": []}),
        ("Vote", None, {**other, "topics": []}), ("BeginQuorumEpoch", None, {**other, "topics": []}),
        ("EndQuorumEpoch", None, {**other, "topics": []}),
        ("UpdateRaftVoter", None, {**other, "voterId": 9, "voterDirectoryId": answers.STRANGER}),
        ("AlterPartition", None, {**stranger, "topics": [{"topicId": answers.STRANGER}]}),
        ("BrokerHeartbeat", None, stranger),
        ("BrokerRegistration", None, {**other, "brokerId": 99, "incarnationId": answers.STRANGER}),
        ("AllocateProducerIds", None, stranger),
        ("AssignReplicasToDirs", None, {**stranger, "directories": []}),
        ("ControllerRegistration", None, {"controllerId": 99, "incarnationId": answers.STRANGER}),
        ("Envelope", None, {"requestData": inner.decode("latin-1"), "requestPrincipal": principal.decode("latin-1"),
                            "clientHostAddress": "\x7f\0\0\x01"}),
    ]
