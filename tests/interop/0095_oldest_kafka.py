#!/usr/bin/env python3
# tests/interop/0095_oldest_kafka.py: a mixed cluster with the oldest Kafka that the docs promise.
"""Two nodes, one of each kind, both broker and voter. Each kind is the active controller once, and coordinates
groups and transactions whose partitions the other leads."""

import re
import struct

from cluster import QUICK, Cluster, Program
from coordinators import GROUP, Client, compact, compact_array
from harness import ROOT, check, check_equal, check_in, main, wait_for

OLDER_KAFKA = "4.0.0"
RELEASE = OLDER_KAFKA.rsplit(".", 1)[0]
OURS, THEIRS = 1, 2
UNSUPPORTED_VERSION = 35


def test_the_docs_and_the_log_name_this_release(_):
    for path in ("docs/kafka.md", "include/millrace/quorum/peer_call.h"):
        check_in(f"Kafka {RELEASE} or later", (ROOT / path).read_text(), path)


def reassign(client, topic, replicas, keep_factor=False):
    """AlterPartitionReassignments of partition 0; only version 1 (Kafka 4.1) can forbid a new replication factor."""
    part = struct.pack(">i", 0) + compact_array([struct.pack(">i", i) for i in replicas]) + b"\0"
    reader = client.ask_flexible(
        45,
        int(keep_factor),
        struct.pack(">i", 30000)
        + b"\0" * keep_factor
        + compact_array([compact(topic) + compact_array([part]) + b"\0"]),
    )
    return reader.take("bh")[1] if keep_factor else reader.take("h")


def work_across(clients, coordinator, leader, step):
    """Transactions and groups at `coordinator`, on a new topic that `leader` leads and both replicate."""
    here, there, topic = clients[coordinator], clients[leader], f"birds-{step}"
    wait_for(lambda: there.assign(topic, [leader, coordinator]) == 0, f"creating {topic}")
    producer = wait_for(lambda: here.init_producer("t"), "a producer id")
    for sequence in range(2):
        here.begin_and_write("t", producer, topic, there, sequence)
        check_equal(here.commit("t", producer), 0, "EndTxn")
        wait_for(lambda end=2 * sequence + 2: there.stable_offset(topic) == end, f"the commit marker in {topic}")
    check_equal(there.state(topic), (leader, [OURS, THEIRS]), f"leader and ISR of {topic}")
    wait_for(lambda: there.coordinator("g", GROUP) == coordinator, "the group coordinator")
    if step > 0:
        wait_for(lambda: here.committed(f"g{step - 1}", f"birds-{step - 1}") == (0, 4), "the other kind's offset")
    generation, member = here.become_member(f"g{step}")
    check_equal(here.commit_offset(f"g{step}", topic, 4, generation, member), 0, "OffsetCommit")
    check_equal(here.join_consumer(f"consumers{step}", topic)[0], 0, "ConsumerGroupHeartbeat")
    # Replicated, a refusal writes a record, which the next coordinator has to load.
    check(here.commit("unknown", producer) != 0 and here.commit_offset("g", topic, 1, 9, "x") != 0, "refusals")


def hand_over(clients, topic, old, new):
    wait_for(lambda: reassign(clients[OURS], topic, [new]) == 0, f"{topic} to be reassigned")
    wait_for(lambda: clients[new].state(topic) == (new, [new]), f"{topic} on broker {new}")
    wait_for(lambda: reassign(clients[OURS], topic, [new, old]) == 0, f"{topic} to be reassigned")
    wait_for(lambda: clients[new].state(topic) == (new, [OURS, THEIRS]), f"both replicas of {topic}")


def mixed_cluster(world, controller):
    # The test is about one kind of controller, so the other node must not start an election, not even an early one.
    passive = {f"controller.quorum.{wait}.timeout.ms": 600_000 for wait in ("election", "fetch")}
    by_node = {THEIRS: passive} if controller == OURS else {OURS: {**passive, "leader.silence.timeout.ms": -1}}
    options = {"program": {THEIRS: Program("kafka", OLDER_KAFKA)}, "format_options": ("--release-version", RELEASE)}
    nodes = Cluster(world, 2, static_quorum=True, by_node=by_node, **options, **QUICK).nodes
    clients = {i: Client(world, node) for i, node in nodes.items()}
    check_equal(clients[OURS].active_controller(), controller, "the active controller")
    internal = ("__consumer_offsets", "__transaction_state")
    for topic in internal:
        check_equal(clients[OURS].assign(topic, [OURS, THEIRS]), 0, f"creating {topic}")
    work_across(clients, OURS, THEIRS, 0)
    for step, (old, new) in enumerate(((OURS, THEIRS), (THEIRS, OURS)), 1):
        for topic in internal:
            hand_over(clients, topic, old, new)
        work_across(clients, new, old, step)
        check_equal(clients[new].group_types()[f"consumers{step - 1}"][0], "consumer", "the other kind's group")
    complaints = re.findall(
        r".*(?:unsupported version|UnsupportedVersion|InvalidRequestException).*", nodes[THEIRS].log.read_text(), re.I
    )
    check_equal(complaints, [], "Kafka's log")
    return clients


def test_under_our_controller(world):
    mixed_cluster(world, OURS)


def test_under_kafkas_controller(world):
    clients = mixed_cluster(world, THEIRS)
    if world.kind == "millrace":
        check_equal(
            reassign(clients[OURS], "birds-0", [OURS], keep_factor=True),
            UNSUPPORTED_VERSION,
            "an option that the controller does not know",
        )
        check_equal(clients[OURS].state("birds-0")[1], [OURS, THEIRS], "the replicas after it")


if __name__ == "__main__":
    main()
