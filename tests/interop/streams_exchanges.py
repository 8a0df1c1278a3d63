# tests/interop/streams_exchanges.py: the requests about streams groups that 0151 sends to both brokers.
"""Each exchange gets a Transcript."""

from group_requests import NO_TASKS, OFFSETS_TOPIC, SECONDS, TOPIC_RESOURCE
from harness import wait_for

TOPICS = {"in": 2, "three": 3, "app-r": 2, "app-c": 2}
STATELESS = {"subtopologies": [{"subtopology_id": "0", "source_topics": ["in"]}]}


def stateful(prefix="app", source="in"):
    """Subtopology 0 writes a repartition topic. Subtopology 1 reads it, and has a changelog."""
    changelog = {"name": f"{prefix}-c", "topic_configs": [{"key": "cleanup.policy", "value": "compact"}]}
    writer = {"subtopology_id": "0", "source_topics": [source], "repartition_sink_topics": [f"{prefix}-r"]}
    reader = {"repartition_source_topics": [{"name": f"{prefix}-r"}], "state_changelog_topics": [changelog]}
    return {"subtopologies": [writer, {"subtopology_id": "1", **reader}]}


def single(**fields):
    return {"subtopologies": [{**STATELESS["subtopologies"][0], **fields}]}


class Member:
    """Reports the tasks of its last response as owned."""

    def __init__(self, node, group, name):
        self.node, self.names = node, {"group_id": group, "member_id": name}
        self.state = {"member_epoch": 0, "endpoint_information_epoch": 0, **NO_TASKS}

    def beat(self, **fields):
        answer = self.node.ask("StreamsGroupHeartbeat", **{**self.names, **self.state, **fields})
        if answer["error_code"] == 0:
            self.state.update({key: answer[key] for key in self.state if answer[key] is not None})
        return self

    def join(self, topology=STATELESS, **fields):
        first = {"rebalance_timeout_ms": 600_000, "process_id": f"of {self.names['member_id']}", "client_tags": []}
        return self.beat(**{"member_epoch": 0, "topology": topology, **NO_TASKS, **first, **fields})

    def leave(self, **fields):
        return self.beat(member_epoch=-1, **fields)

    def commit(self, epoch, partition=0, topic="in", version=9):
        topics = [{"name": topic, "partitions": [{"partition_index": partition, "committed_offset": 7}]}]
        self.node.ask("OffsetCommit", version, **self.names, generation_id_or_member_epoch=epoch, topics=topics)


def describe(node, *groups, **fields):
    node.ask("StreamsGroupDescribe", group_ids=list(groups), **fields)


def wait_for_metadata(node):
    """Until the coordinator has all earlier changes: a node applies one batch of metadata after the other."""
    node.link.configure_group("marker", streams_initial_rebalance_delay_ms=len(node.entries))


def tasks_and_standbys(node):
    first = Member(node, "app", "m1").join(stateful()).beat()
    extras = {"user_endpoint": {"host": "h2", "port": 9090}, "client_tags": [{"key": "zone", "value": "a"}]}
    second = Member(node, "app", "m2").join(stateful(), rack_id="rack", **extras)
    # Before the second join, Kafka would describe the internal topics without their partition counts.
    describe(node, "app", "unknown", "", include_authorized_operations=True, include_topology_description=True)
    first.beat()
    describe(node, "app", version=0)
    first.beat(**dict.fromkeys(NO_TASKS))
    second.beat()
    first.beat()
    second.beat()
    for epoch, partition in ((3, 0), (3, 1), (2, 0), (2, 1), (1, 0), (4, 0), (-1, 0)):
        first.commit(epoch, partition)
    first.commit(2, topic="three")
    first.commit(3, version=8)
    Member(node, "app", "").commit(-1)
    for epoch in (2, 3):
        node.ask("OffsetFetch", 9, groups=[{**first.names, "member_epoch": epoch, "topics": None}])
    node.ask("OffsetDelete", group_id="app", topics=[{"name": name, "partitions": [{}]} for name in TOPICS])
    node.link.configure_group("app", streams_num_standby_replicas=1)
    wait_for_metadata(node)
    position = [{"subtopology_id": "1", "partition": 0, "offset": 5}]
    first.beat(task_offsets=position, task_end_offsets=position)
    second.beat(version=0)
    first.beat(member_epoch=3)
    describe(node, "app")
    node.ask("ListGroups", types_filter=["streams"])
    first.leave()
    describe(node, "app")
    second.beat().beat()
    node.ask("DeleteGroups", groups_names=["app"])
    second.leave()
    describe(node, "app")
    node.ask("DeleteGroups", groups_names=["app"])
    node.note_records("app")


def missing_topics(node):
    member = Member(node, "new", "m1").join(stateful("new", "new-in"))
    describe(node, "new")
    node.ask("ListGroups", states_filter=["not_ready"])  # Millrace also accepts "NotReady"
    node.link.create_topic("new-in", 2)
    wait_for_metadata(node)
    member.beat()
    wait_for(lambda: node.link.led("new-r") and node.link.led("new-c"), "the internal topics", SECONDS)
    wait_for_metadata(node)
    member.beat()
    describe(node, "new")
    changelog = {"resource_type": TOPIC_RESOURCE, "resource_name": "new-c", "configuration_keys": ["cleanup.policy"]}
    node.ask("DescribeConfigs", resources=[changelog])
    node.note_records("new", without=["metadata_hash"])  # of topic ids that each broker has drawn


def timers(node):
    Member(node, "delayed", "m0").join().leave()  # in a new group, Kafka's timer finds no topology yet
    node.link.configure_group("delayed", streams_initial_rebalance_delay_ms=300)
    node.link.configure_group("quiet", streams_session_timeout_ms=300, streams_heartbeat_interval_ms=100)
    wait_for_metadata(node)
    delayed, quiet = (Member(node, group, "m1").join() for group in ("delayed", "quiet"))
    slow = Member(node, "slow", "m1").join(rebalance_timeout_ms=300)
    Member(node, "slow", "m2").join()
    slow.beat()
    node.wait_for_last(OFFSETS_TOPIC, "delayed", "StreamsGroupTargetAssignmentMember", bool)
    for group in ("quiet", "slow"):
        node.wait_for_last(OFFSETS_TOPIC, group, "StreamsGroupMemberMetadata", lambda value: value is None)
    for member in (delayed, quiet, slow):
        node.note_records(member.beat().names["group_id"])


def refused_heartbeats(node):
    member = Member(node, "errors", "m1").join()
    for fields in (
        *({"member_epoch": epoch} for epoch in (99, 1, -2, -3)),
        *({key: value} for key in ("member_id", "group_id", "instance_id") for value in ("", "unknown")),
        *({key: "unknown", "member_epoch": -1} for key in ("member_id", "group_id")),
        {"rack_id": ""},
        {"topology": STATELESS},
        {"standby_tasks": None},
        {"active_tasks": [{"subtopology_id": "9", "partitions": [0]}]},
        {"active_tasks": [{"subtopology_id": "0", "partitions": [9]}]},
        {"task_offsets": [{"subtopology_id": "0"}] * 2},
    ):
        member.beat(**fields)
    other = Member(node, "errors", "m2")
    for topology in (None, stateful(), {**STATELESS, "epoch": 1}):
        other.join(topology)
    other.join(rebalance_timeout_ms=-1)
    other.join(active_tasks=None)
    other.join(active_tasks=member.state["active_tasks"])
    node.ask("StreamsGroupTopologyDescriptionUpdate", **member.names)
    node.ask("ShareGroupHeartbeat", **other.names, subscribed_topic_names=["in"])
    consumer = {"rebalance_timeout_ms": 1000, "subscribed_topic_names": ["in"], "topic_partitions": []}
    node.ask("ConsumerGroupHeartbeat", **other.names, **consumer)
    node.ask("ConsumerGroupHeartbeat", group_id="consumers", member_id="m1", **consumer)
    Member(node, "consumers", "m2").join()
    node.note_records("errors")


def topologies(node):
    for number, topology in enumerate(
        (
            single(source_topics=[OFFSETS_TOPIC]),
            single(source_topics=["a b"]),
            single(source_topic_regex=["in.*"]),
            single(state_changelog_topics=[{"name": "app-c", "partitions": 2}]),
            single(state_changelog_topics=[{"name": "three"}]),
            single(state_changelog_topics=[{"name": "too-wide", "replication_factor": 3}]),
            single(repartition_source_topics=[{"name": "app-r"}]),
            single(repartition_source_topics=[{"name": "three", "partitions": 3}], repartition_sink_topics=["three"]),
            single(source_topics=["in", "three"]),
            single(source_topics=["in", "three"], copartition_groups=[{"source_topics": [0, 1]}]),
            single(source_topics=list("abcde")),
            {"subtopologies": []},
        )
    ):
        group = f"topology-{number}"
        Member(node, group, "m1").join(topology)
        describe(node, group)
        node.note_records(group)


def statuses(node):
    node.link.configure_group("status", streams_rack_aware_assignment_tags="zone")
    wait_for_metadata(node)
    first = Member(node, "status", "m1").join({**STATELESS, "epoch": 1}).beat(version=0)
    stale = Member(node, "status", "m2").join(client_tags=[{"key": "zone", "value": "a"}])
    stale.beat(shutdown_application=True)
    first.beat().leave()
    stale.leave()
    first.join({**STATELESS, "epoch": 1})
    node.note_records("status")


def static_members(node):
    first = Member(node, "static", "m1").join(instance_id="i", process_id="p")
    second = Member(node, "static", "m2").join(instance_id="i", process_id="p")
    first.beat(member_epoch=-2, instance_id="i")
    describe(node, "static")
    second.join(instance_id="i", process_id="p")
    first.beat(member_epoch=2, instance_id="i")
    second.leave(instance_id="i")
    node.note_records("static")


def conversion(node):
    group, times = "converted", {"session_timeout_ms": 600_000, "rebalance_timeout_ms": 600_000}

    def classic_join():
        answer = node.link.call(
            "JoinGroup", group_id=group, protocol_type="consumer", protocols=[{"name": "s"}], **times
        )
        node.note("JoinGroup", answer["error_code"])

    Member(node, group, "").commit(-1)
    member = Member(node, group, "m1").join()
    classic_join()
    member.leave()
    classic_join()
    node.ask("OffsetFetch", 9, groups=[{"group_id": group, "topics": None}])
    node.wait_for_last(OFFSETS_TOPIC, group, "GroupMetadata", bool)
    node.note_records(group)


EXCHANGES = (
    tasks_and_standbys,
    missing_topics,
    timers,
    refused_heartbeats,
    topologies,
    statuses,
    static_members,
    conversion,
)
