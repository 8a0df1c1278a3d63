#!/usr/bin/env python3
# tests/interop/0091_slow_device.py: a device that makes writes wait holds up their partitions, not the shard.
"""Nodes of one shard whose writes to the topics `slow...` sleep, or stand still (slow_writes.c)."""
import collections.abc
import contextlib
import fcntl
import importlib
import os
import pathlib
import re
import select
import struct
import unittest.mock

from cluster import coordinator_partitions
from harness import Broker, World, check, check_equal, command, main, wait_for

import wire

clusters = importlib.import_module("0012_cluster")
shards = importlib.import_module("0090_shards")

SOURCE = pathlib.Path(__file__).with_name("slow_writes.c")
MIB = 1 << 20


@contextlib.contextmanager
def slow_devices(world: World) -> collections.abc.Iterator[None]:
    """For the nodes that start meanwhile."""
    library = world.folder / "slow_writes.so"
    command(["cc", "-shared", "-fPIC", "-Wall", "-Werror", "-o", library, SOURCE])
    with unittest.mock.patch.dict(os.environ, LD_PRELOAD=str(library), ASAN_OPTIONS="verify_asan_link_order=0"):
        yield


@contextlib.contextmanager
def standing_still(node: Broker, topic: str = "slow") -> collections.abc.Iterator[collections.abc.Callable[[], bool]]:
    """No write to slow-0 ends, or no sync of synced-0. Yields the question whether one waits."""
    folder = os.open(node.data / f"{topic}-0", os.O_RDONLY)
    waiter = re.compile(rf"-> FLOCK .* {node.process.pid} \w+:\w+:{os.fstat(folder).st_ino} ")
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)
        yield lambda: bool(waiter.search(pathlib.Path("/proc/locks").read_text()))
    finally:
        os.close(folder)


def produce_body(records: bytes, acks: int, topic: str = "slow") -> bytes:
    part = wire.array([wire.string(topic) + wire.array([struct.pack(">ii", 0, len(records)) + records])])
    return bytes(wire.nullable(None) + struct.pack(">hi", acks, 60000) + part)


def offset_of_answer(connection: wire.Connection) -> int:
    reader = connection.response()[1]
    return int(reader.array(lambda: (reader.string(), reader.array(lambda: shards.one_answer(reader))))[0][1][0])


def has_answer(connection: wire.Connection) -> bool:
    return bool(select.select([connection.socket], [], [], 0)[0])


def let_it_show(connection: wire.Connection) -> int:
    """A node learns of its device from two writes that slept. Returns the end of the log."""
    for _ in range(3):
        check_equal(connection.produce("slow", wire.batch([b"first"]), acks=-1)[0], 0, "error of a Produce")
    return 3


def one_node(world: World) -> Broker:
    with slow_devices(world):
        node: Broker = world.broker(shards=1)
    with wire.Connection(node.port) as connection:
        for topic in ("slow", "quick"):
            check_equal(connection.create_topic(topic)[0], 0, "create")
    return node


def test_others_are_served_while_a_write_waits(world: World) -> None:
    node = one_node(world)
    with wire.Connection(node.port) as writer, wire.Connection(node.port) as other:
        end = let_it_show(writer)
        with standing_still(node) as a_write_waits:
            for number in range(10):
                writer.request(wire.PRODUCE, 8, produce_body(wire.batch([b"waits %d." % number]), 1))
            wait_for(a_write_waits, "a write")
            check_equal(other.produce("quick", wire.batch([b"meanwhile"]))[:2], (0, 0), "another topic's answer")
            check(b"meanwhile" in other.fetch("quick")[2], "and its record")
            error, watermark, records = other.fetch("slow")
            check_equal((error, watermark, records.count(b"first")), (0, end, end), "what was written before")
            check_equal(other.list_offset("slow", timestamp=0)[2], 0, "a look-up by time")
            check(not has_answer(writer), "no answer for what is in no file")
        check_equal([offset_of_answer(writer) for _ in range(10)], list(range(end, end + 10)), "offsets")
    node.kill().start()
    with wire.Connection(node.port) as reader:
        wait_for(lambda: reader.fetch("slow")[:2] == (0, end + 10), "the partition")
        check_equal(re.findall(rb"waits (\d)", reader.fetch("slow")[2]), [b"%d" % n for n in range(10)], "records")


def test_producers_are_held_back_and_not_their_records(world: World) -> None:
    """With acks=0 nothing else would stop them."""
    node = one_node(world)
    head = struct.pack(">hhi", wire.PRODUCE, 8, 0) + wire.string("flood")
    body = head + produce_body(wire.batch([b"x" * 900_000]), 0)
    frame = struct.pack(">i", len(body)) + body
    with wire.Connection(node.port) as writer, wire.Connection(node.port) as other:
        end = let_it_show(writer)
        sent = 0
        with standing_still(node):
            writer.socket.setblocking(False)
            refusals = 0
            while refusals < 100:  # each after a turn of the shard
                try:
                    sent += writer.socket.send(frame[sent % len(frame):])
                    refusals = 0
                except BlockingIOError:
                    refusals += 1
                    other.metadata([])
                check(sent < 128 * MIB, "the node goes on reading")
        writer.socket.settimeout(60)
        writer.send(frame[sent % len(frame):])
        check_equal(writer.produce("slow", wire.batch([b"last"]))[:2], (0, end + sent // len(frame) + 1), "all arrive")


def test_a_follower_claims_only_what_it_has_written(world: World) -> None:
    with slow_devices(world):
        cluster = clusters.Cluster(world, shards=1)
    for topic in ("slow", "quick"):
        cluster.assign(topic, "1:2:3")
        cluster.wait_for_isr(topic, 3)
    leader, follower = cluster.node(1), cluster.node(2)
    with wire.Connection(leader.port) as writer, wire.Connection(leader.port) as reader:
        wait_for(lambda: writer.led("slow") and writer.led("quick"), "a leader")
        end = let_it_show(writer)
        with standing_still(follower) as a_write_waits, wire.Connection(follower.port) as other:
            writer.request(wire.PRODUCE, 8, produce_body(wire.batch([b"waits"]), -1))
            wait_for(a_write_waits, "the follower's write")
            check_equal(len(other.metadata([])["brokers"]), 3, "the follower answers")
            check_equal(reader.produce("quick", wire.batch([b"meanwhile"]), acks=-1)[0], 0, "and copies other topics")
            check_equal(reader.fetch("slow", end)[:2], (0, end), "the high watermark, after a long poll")
            check(not has_answer(writer), "no answer to acks=all")
        check_equal(offset_of_answer(writer), end, "offset")
    cluster.wait_for_identical("slow", 1)


def test_a_follower_syncs_before_it_acknowledges_with_flush_messages(world: World) -> None:
    with slow_devices(world):
        cluster = clusters.Cluster(world, log_flush_interval_messages=1)
    cluster.assign("synced", "1:2:3")
    cluster.wait_for_isr("synced", 3)
    with wire.Connection(cluster.node(1).port) as writer, wire.Connection(cluster.node(1).port) as reader:
        wait_for(lambda: writer.led("synced"), "a leader")

        def has_journals() -> bool:
            """Small appends make a node create its journal."""
            check_equal(writer.produce("synced", wire.batch([b"first"]), acks=-1)[0], 0, "error of a Produce")
            return all(any(cluster.node(node).data.glob("journal-*.wal")) for node in (2, 3))

        wait_for(has_journals, "the journals")
        first = reader.fetch("synced")[1]
        # A large append syncs its segment, and a small one is synced in the journal.
        for end, (node, size) in enumerate(((2, 30_000), (3, 30_000), (2, 5), (3, 5)), first):
            with standing_still(cluster.node(node), "synced") as a_sync_waits:
                writer.request(wire.PRODUCE, 8, produce_body(wire.batch([b"x" * size]), -1, "synced"))
                wait_for(a_sync_waits, "the follower's sync")
                check_equal(reader.fetch("synced", end)[:2], (0, end), "the high watermark, after a long poll")
                check(not has_answer(writer), "no answer to acks=all")
            check_equal(offset_of_answer(writer), end, "offset")
    cluster.wait_for_identical("synced", 1)


def test_java_sends_transactions_to_slow_nodes(world: World) -> None:
    """Five requests in flight, markers among them, segments that end while batches wait."""
    with slow_devices(world):
        cluster = clusters.Cluster(world, **coordinator_partitions(3), offsets_topic_replication_factor=3,
                                   transaction_state_log_replication_factor=3, transaction_state_log_min_isr=2)
    cluster.create("slow", partitions=3, segment_bytes=MIB)
    out = cluster.tool("producer-perf-test", "--topic", "slow", "--num-records", 8000, "--record-size", 1000,
                       "--throughput", -1, "--transactional-id", "perf", "--transaction-duration-ms", 100)
    check_equal(re.findall(r"\w+Exception", out), [], "what went wrong for the producer")
    read = ["kcat", "-C", "-b", cluster.server, "-t", "slow", "-e", "-q", "-f", "%o\n"]
    wait_for(lambda: len(command(read).split()) == 8000, "the records of all transactions")
    cluster.wait_for_identical("slow")


if __name__ == "__main__":
    main()
