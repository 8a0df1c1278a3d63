#!/usr/bin/env python3
# tests/interop/0200_cost_follows_work.py: a record costs nothing for idle partitions and idle shards.
"""Counts reads of partitions and messages between shards. `dev bench` has the times."""

import importlib
import pathlib
import re
import threading

import groups
import scale_loads
import tiered
from cluster import QUICK, SECONDS, Cluster
from group_requests import ACCEPT, PATIENT, acquired, errors_in
from harness import check, check_equal, main, wait_for
from scale_loads import FetchSession

import wire

reads = importlib.import_module("0145_tiered_reads")

RECORD = wire.batch([b"v"])
RECORDS = 200
# Periodic work sends to every shard. Also on a slow machine, a round of this many records fits between two periods.
SHORT_ROUND = 25
# Timers wake the control shard far more often than that, so its rounds are shorter still.
WAKEUP_ROUND = 8


def reads_of(cluster, topic):
    """How often the leaders have read a partition of the topic for a Fetch."""
    series = [
        value
        for number in cluster.living()
        for name, value in cluster.metrics(number).items()
        if "totalfetchrequests" in name.lower() and f'topic="{topic}"' in name
    ]
    check(series, f"no metric counts the fetches of {topic}")
    return sum(series)


def wakeups_of_control_shard(node):
    """It runs on the main thread. Accepting sends no message that the metrics count."""
    status = pathlib.Path(f"/proc/{node.process.pid}/task/{node.process.pid}/status").read_text()
    return int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", status, re.M)[1])


def deliver(producer, session, count):
    end = producer.list_offset("t")[2]
    for offset in range(end, end + count):
        session.send({"t": {0: offset}})
        check_equal(producer.produce("t", RECORD, acks=-1)[:2], (0, offset), "the produce")
        check_equal([one[:2] for one in session.receive() if one[3]], [("t", 0)], "partitions with records")


def cheapest(count, work, records=RECORDS):
    """The least that `count()` grows for a record, in several rounds. Periodic work falls into some."""
    costs = []
    for _ in range(3 * RECORDS // records):
        before = count()
        work()
        costs.append((count() - before) / records)
    return min(costs)


def test_neither_followers_nor_consumers_read_idle_partitions(world):
    world.only_millrace()
    cluster = Cluster(world, 3, **QUICK, replica_lag_time_max_ms=3000)
    cluster.create("t", replicas=[[1, 2, 3]])
    cluster.create("idle", replicas=[[1, 2, 3]] * 100 + [[2, 3, 1]] * 100)
    cluster.wait_until_all_in_sync()
    port = cluster.nodes[1].port
    producer, session = wire.Connection(port), FetchSession(port, {"t": [0], "idle": range(100)})
    check_equal(cheapest(lambda: reads_of(cluster, "idle"), lambda: deliver(producer, session, RECORDS)), 0, "reads")

    # The idle partitions are still watched.
    session.send({"t": {0: 3 * RECORDS}})
    check_equal(producer.produce("idle", RECORD, 77, acks=-1)[:2], (0, 0), "a record in an idle partition")
    check_equal([one[:3] for one in session.receive()], [("idle", 77, 1)], "the response")
    with cluster.paused(3):
        check_equal(producer.produce("idle", RECORD, 5, acks=-1)[:2], (0, 0), "a record while a follower is silent")
    cluster.wait_until_all_in_sync()


def test_messages_for_a_record_do_not_grow_with_the_shards(world):
    world.only_millrace()
    for shards in (2, 16, 64):
        cluster = Cluster(world, 1, name=f"of-{shards}-", shards=shards)
        cluster.create("t", 32)
        port = cluster.nodes[1].port
        producer, session = wire.Connection(port), FetchSession(port, {"t": range(32)})

        def sent(cluster=cluster):
            return sum(scale_loads.shard_messages(cluster))

        of_metrics = cheapest(sent, lambda: None, SHORT_ROUND)
        messages = cheapest(sent, lambda p=producer, s=session: deliver(p, s, SHORT_ROUND), SHORT_ROUND) - of_metrics
        # Two for the produce, two for each of two reads, and one report.
        check(messages < 7.25, f"{messages} messages for a record with {shards} shards")
        cluster.nodes[1].stop()


def test_share_fetches_and_new_connections_do_not_pass_the_control_shard(world):
    cluster = groups.start(world, 1, **PATIENT, shards=16)
    cluster.create("t", 32)
    groups.start_at_zero(cluster, "workers", "t")
    port = cluster.nodes[1].port
    sessions = [groups.open_session(cluster, "workers", f"m{n}", "t", (n, *range(8, 32))) for n in range(8)]
    producers = [wire.Connection(port) for _ in sessions]
    for session in sessions:
        wait_for(lambda s=session: not errors_in(s.fetch(max_wait_ms=0)), "the share partitions", SECONDS)

    def share():
        for number in range(RECORDS):
            partition = number % len(sessions)
            offset = producers[partition].produce("t", RECORD, partition)[1]
            check_equal(acquired(sessions[partition].fetch()), [(offset, offset, 1)], "what a member acquires")
            check_equal(errors_in(sessions[partition].acknowledge((offset, offset, ACCEPT))), set(), "errors")

    def connect():
        for _ in range(WAKEUP_ROUND):
            with wire.Connection(port) as connection:
                connection.metadata([])

    share()
    total = cheapest(lambda: sum(scale_loads.shard_messages(cluster)), share)
    check(total < 16, f"{total} messages for a record of a share group")
    of_control = cheapest(lambda: scale_loads.shard_messages(cluster)[0], share)
    check(of_control < 2, f"the control shard sent {of_control} messages for a record of a share group")
    wakeups = cheapest(lambda: wakeups_of_control_shard(cluster.nodes[1]), connect, WAKEUP_ROUND)
    check(wakeups < 0.5, f"the control shard woke {wakeups} times for a new connection")


def test_a_new_replica_copies_its_catalog_from_another_broker(world):
    cluster = tiered.start(world, brokers=3)
    tiered.create(cluster, "t", replicas=[[1]])
    tiered.write(cluster, "t", 5)
    tiered.wait_until_tiered(cluster, "t")
    cluster.add(4)
    cluster.move("t", [4])
    tiered.check_records(cluster, "t")
    check("copied 5 segments" in cluster.nodes[4].log.read_text(), "the new broker read the topic from its start")
    tiered.write(cluster, "t", 2)
    tiered.wait_until_tiered(cluster, "t")
    cluster.restart(4)
    tiered.check_records(cluster, "t")
    tiered.wait_until_store_matches(cluster, "t")


def test_reads_from_the_store_yield_only_while_producers_work(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "cold")
    cluster.create("t")
    tiered.write(cluster, "cold", 2)
    tiered.wait_until_tiered(cluster, "cold")
    ended = threading.Event()

    def produce():
        with wire.Connection(cluster.nodes[1].port) as producer:
            while not ended.is_set():
                producer.produce("t", RECORD)

    def rate_while_reading():
        tiered.check_records(cluster, "cold")
        return cluster.metrics(1)["millrace_tier_yield_bytes_per_second"]

    producer = threading.Thread(target=produce)
    producer.start()
    try:
        check(wait_for(rate_while_reading, "a limit", SECONDS) >= 64 << 20, "the limit is below its floor")
    finally:
        ended.set()
        producer.join()
    wait_for(lambda: rate_while_reading() == 0, "the limit to end", SECONDS)


def test_reads_from_the_store_do_not_pass_the_control_shard(world):
    cluster = tiered.start(world, shards=16)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", 3)
    tiered.wait_until_tiered(cluster, "t")
    connections = [wire.Connection(cluster.nodes[1].port) for _ in range(WAKEUP_ROUND)]

    def read():
        for connection in connections:
            check_equal(reads.settled(connection, "t", 0).batches[0][0], 0, "the first offset")

    wakeups = cheapest(lambda: wakeups_of_control_shard(cluster.nodes[1]), read, WAKEUP_ROUND)
    check(wakeups < 0.5, f"the control shard woke {wakeups} times for a read from the store")
    tiered.write(cluster, "t", 3)
    tiered.wait_until_tiered(cluster, "t")
    later = 4 * tiered.SEGMENT_RECORDS
    for connection in connections:
        check_equal(reads.settled(connection, "t", later).batches[0][0], later, "a segment that was uploaded since")


if __name__ == "__main__":
    main()
