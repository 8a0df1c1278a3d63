#!/usr/bin/env python3
# tests/interop/0094_coordinators.py: groups of different types, deposed coordinators, hung peers.
"""A group id has one type at a time; a coordinator that was replaced gives no fatal error;
requests between nodes do not wait for a node that hangs."""

import signal
import struct

from cluster import QUICK, Cluster
from coordinators import GROUP, RETRIABLE, TRANSACTION, Client, compact
from harness import check, check_equal, long_only, main, skip, wait_for

import wire

INCONSISTENT_GROUP_PROTOCOL, UNSUPPORTED_VERSION, NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND = 23, 35, 68, 69
MEMBER_ID_REQUIRED = 79
# Requests between nodes time out only after the test has given up, so none can succeed by a timeout.
TIMEOUTS = {"broker.session.timeout.ms": 3000, "request.timeout.ms": 300000}


def write_groups(client):
    """A share group and two streams groups, one with a member, in Kafka's record formats."""

    def key(kind, *names):
        return struct.pack(">h", kind) + b"".join(map(wire.string, names))

    group = struct.pack(">hiq", 0, 1, 0) + b"\0"
    member = (
        b"\0\0\0\0"
        + compact("app")
        + compact("/127.0.0.1")
        + struct.pack(">ii", 300000, 0)
        + compact("process")
        + b"\xff\1\0"
    )
    records = [
        (key(11, "share"), group),
        (key(17, "idle"), group),
        (key(19, "busy", "m"), member),
        (key(17, "busy"), group),
    ]
    payload = b"".join(wire.record(i, value, name) for i, (name, value) in enumerate(records))
    batch = wire.batch(records, payload=payload)
    reader = client.ask(
        wire.PRODUCE,
        8,
        wire.nullable(None)
        + struct.pack(">hi", -1, 30000)
        + wire.array([wire.string("__consumer_offsets") + wire.array([struct.pack(">ii", 0, len(batch)) + batch])]),
        client="__admin_client",
    )
    reader.take("i")
    reader.string()
    check_equal(reader.take("iih")[2], 0, "Produce to __consumer_offsets")


def check_group_types(world, successor):
    """`successor` is the kind of broker that loads the groups at the end."""
    node = world.broker(group_streams_session_timeout_ms=600000, group_streams_max_session_timeout_ms=600000)
    client = Client(world, node)
    client.create_topic("birds")
    wait_for(lambda: client.coordinator("idle", GROUP) == 1, "a coordinator")
    wait_for(lambda: client.commit_offset("idle", "birds", 7) == 0, "a commit")
    write_groups(client)
    client = Client(world, node.stop().start())
    listed = wait_for(client.group_types, "the groups to be loaded")
    check_equal(
        {name: entry[:2] for name, entry in listed.items()},
        {"share": ("share",) * 2, "idle": ("streams",) * 2, "busy": ("streams",) * 2},
        "ListGroups",
    )
    for name in listed:
        check_equal(client.join_consumer(name, "birds")[0], GROUP_ID_NOT_FOUND, f"a consumer in {name}")
    for name in ("share", "busy"):
        check_equal(client.join(name), (INCONSISTENT_GROUP_PROTOCOL, -1, ""), f"a classic member in {name}")
    check_equal(client.commit_offset("share", "birds", 1), GROUP_ID_NOT_FOUND, "a commit to the share group")
    check_equal(client.committed("share", "birds"), (0, -1), "offsets of the share group")
    check_equal(client.delete_group("busy"), NON_EMPTY_GROUP, "deleting a group with a member")

    # Both ways to release an id leave a log that Kafka loads.
    client.become_member("idle")
    check_equal(client.delete_group("share"), 0, "deleting the share group")
    check_equal(client.join_consumer("share", "birds")[0], 0, "a consumer under the released id")
    node.stop().kind = successor
    client = Client(world, node.start())
    listed = wait_for(client.group_types, f"{successor} to load the groups")
    check_equal(
        {name: entry[0] for name, entry in listed.items()},
        {"share": "consumer", "idle": "classic", "busy": "streams"},
        f"ListGroups of {successor}",
    )
    check_equal(client.committed("idle", "birds"), (0, 7), "the offset of the former streams group")


def test_a_group_id_has_one_type(world):
    check_group_types(world, world.kind)


@long_only
def test_kafka_loads_groups_that_changed_their_type(world):
    check_group_types(world, "kafka")


def test_refusals_of_a_consumer_group(world):
    client = Client(world, world.broker())
    client.create_topic("birds")
    wait_for(lambda: client.coordinator("g", GROUP) == 1 and client.join_consumer("g", "birds")[0] == 0, "a member")
    error, _, member = client.join("g", subscription=b"")
    check_equal((error, bool(member)), (MEMBER_ID_REQUIRED, True), "a first JoinGroup, whatever it subscribes to")
    check_equal(client.join("g", member, "connect"), (INCONSISTENT_GROUP_PROTOCOL, -1, ""), "another protocol type")
    classic_only = Client(world, world.broker(group_coordinator_rebalance_protocols="classic"))
    check_equal(classic_only.join_consumer("g", "birds"), (UNSUPPORTED_VERSION, False), "the protocol switched off")


def three_nodes(world):
    if world.kind == "kafka":
        skip("Apache Kafka answers from stale state and waits for its timeouts")
    nodes = Cluster(world, **QUICK, **TIMEOUTS).nodes
    return nodes, {i: Client(world, node) for i, node in nodes.items()}


def find(client, key, kind, among):
    return wait_for(lambda: (found := client.coordinator(key, kind)) in among and found, f"a coordinator in {among}")


def test_a_deposed_coordinator_gives_no_fatal_error(world):
    nodes, clients = three_nodes(world)
    for topic in ("__consumer_offsets", "__transaction_state"):
        check_equal(clients[1].assign(topic, [1, 2, 3]), 0, f"creating {topic}")
    check_equal(clients[1].assign("birds", [2, 3]), 0, "creating a topic")
    wait_for(lambda: clients[1].init_producer("t"), "the first epoch")
    wait_for(lambda: clients[1].commit_offset("g", "birds", 0) == 0, "the first commit")
    consumer = Client(world, nodes[1])
    consumer.metadata([])

    nodes[1].process.send_signal(signal.SIGSTOP)
    transactions = clients[find(clients[2], "t", TRANSACTION, (2, 3))]
    producer = wait_for(lambda: transactions.init_producer("t"), "the second epoch")
    transactions.begin_and_write("t", producer, "birds", clients[2])
    groups = clients[find(clients[2], "g", GROUP, (2, 3))]
    generation, member = groups.become_member("g")
    clients[1].send_commit("t", producer)
    consumer.send_offset("g", "birds", 1, generation, member)
    nodes[1].process.send_signal(signal.SIGCONT)
    errors = clients[1].commit_error(), consumer.offset_error()
    check(set(errors) <= set(RETRIABLE), f"EndTxn and OffsetCommit at the former coordinator: {errors}")

    check_equal(transactions.commit("t", producer), 0, "EndTxn at the present one")
    check_equal(groups.commit_offset("g", "birds", 1, generation, member), 0, "OffsetCommit at the present one")
    check_equal(transactions.commit("unknown", producer), 49, "INVALID_PRODUCER_ID_MAPPING is still given")
    check_equal(groups.commit_offset("g", "birds", 1, generation + 1, member), 22, "ILLEGAL_GENERATION is still given")


def test_markers_and_verifications_leave_a_hung_broker(world):
    nodes, clients = three_nodes(world)
    check_equal(clients[1].assign("__transaction_state", [1, 3]), 0, "creating __transaction_state")
    check_equal(clients[1].assign("birds", [2, 3]), 0, "creating a topic")
    producer = wait_for(lambda: clients[1].init_producer("t"), "a producer id")
    clients[1].begin_and_write("t", producer, "birds", clients[2])

    nodes[2].process.send_signal(signal.SIGSTOP)
    check_equal(clients[1].commit("t", producer), 0, "EndTxn")
    wait_for(lambda: clients[3].stable_offset("birds") == 2, "the marker at the new leader")
    nodes[2].process.send_signal(signal.SIGCONT)
    wait_for(lambda: clients[3].state("birds") == (3, [2, 3]), "the broker to be back")

    # Now the coordinator hangs while the leader asks it about the next transaction.
    wait_for(lambda: clients[1].add_partition("t", producer, "birds") == 0, "the next transaction")
    nodes[1].process.send_signal(signal.SIGSTOP)
    wait_for(lambda: clients[3].produce_in("t", producer, "birds", 1) == 0, "the record to be verified")


if __name__ == "__main__":
    main()
