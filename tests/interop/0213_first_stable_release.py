#!/usr/bin/env python3
# tests/interop/0213_first_stable_release.py: release 1.0.0 and this build open each other's logs, and repair them.
"""MILLRACE_1_0_0 is the path of that release's program. It keeps neither digests nor marks of the log start, so they
are out of date when this build gets the directories back."""

import importlib
import os

import tiered
from cluster import EARLIEST, THIS_BUILD, Program, set_program, wait_for_value
from harness import Broker, check_equal, main, skip, wait_for
from mirrors import shown
from record_fixtures import Record
from tiered_clients import Transactions

old_formats = importlib.import_module("0214_old_messages_and_lost_files")

NODES = (1, 2, 3)
KEYS = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01, "segment.ms": tiered.SEGMENT_MS}


def released():
    path = os.environ.get("MILLRACE_1_0_0")
    if not path:
        skip("MILLRACE_1_0_0 names no program of that release")
    return Program(path=path)


def start(world, program):
    cluster = tiered.start(world, brokers=3, program=program, log_cleaner_backoff_ms=200)
    replicas = [list(NODES)]
    tiered.create(cluster, "remote", replicas=replicas)
    cluster.create("plain", replicas=replicas, segment_ms=tiered.SEGMENT_MS, retention_ms=-1, flush_messages=1)
    cluster.create("keys", replicas=replicas, **KEYS)
    return cluster


def set_key(cluster, step):
    """Each batch begins a segment."""
    records = [Record(b"last", b"%d" % step), Record(b"key %d" % step, b"kept")]
    cluster.append("keys", records, timestamp=tiered.time_at(step * tiered.SEGMENT_RECORDS))


def use(cluster, transactions, step):
    """Every topic has its earlier state, and gets more."""
    for topic in ("remote", "plain"):
        tiered.check_records(cluster, topic, start=step * 23)
        tiered.write(cluster, topic, 2)
        cluster.run("topic", "trim", topic, "--before", (step + 1) * 23, "--yes")
    tiered.wait_until_tiered(cluster, "remote")
    set_key(cluster, 2 * step)
    set_key(cluster, 2 * step + 1)
    wait_for_value(lambda: len(shown(cluster, "keys")), 2 * step + 4, "the records after a cleaning")
    transactions.write()
    transactions.check_with_kcat()


def hand_over(world, end):
    programs = (THIS_BUILD, released(), THIS_BUILD, released(), THIS_BUILD)
    cluster = start(world, programs[0])
    transactions = Transactions(cluster, "transactions")
    for step, program in enumerate(programs):
        if step:
            for node in cluster.nodes.values():
                end(node)
                set_program(node, program)
            cluster.start(*NODES)
        cluster.wait_until_all_in_sync()
        use(cluster, transactions, step)
    transactions.check_with_java()
    cluster.run("health", "--wait", "60s")
    for node in cluster.nodes.values():
        check_equal([line for line in node.log.read_text().splitlines() if " E [storage]" in line], [], "errors")


def test_with_clean_stops(world):
    hand_over(world, Broker.stop)


def test_with_kills(world):
    hand_over(world, Broker.kill)


def test_each_release_repairs_a_compacted_log_from_the_other(world):
    cluster = start(world, {1: THIS_BUILD, 2: released(), 3: released()})
    for step in range(4):
        set_key(cluster, step)
    wait_for_value(lambda: len(shown(cluster, "keys")), 6, "the records after a cleaning")
    wanted = [line for line in shown(cluster, "keys") if not line.endswith("last 2")]
    for damaged, others in ((1, released()), (2, THIS_BUILD)):
        for number in set(NODES) - {damaged}:
            cluster.restart(number, others)
            cluster.wait_until_all_in_sync()
        node = cluster.nodes[damaged].stop()
        (node.data / "keys-0" / f"{0:020}.log").unlink()
        cluster.start(damaged)
        wait_for(lambda node=node: "keys-0 is repaired" in node.log.read_text(), "the repair")
        cluster.wait_until_all_in_sync()
        cluster.move("keys", [damaged, *(number for number in NODES if number != damaged)])
        cluster.run("leader", "elect", "--topic", "keys", code=None)
        wait_for_value(lambda: cluster.leader("keys"), damaged, "the leader")
        check_equal(cluster.offset("keys", EARLIEST), 0, "the log start")
        # The repair closes the active segment, so the cleaner may have removed the earlier value of "last".
        check_equal([line for line in shown(cluster, "keys") if not line.endswith("last 2")], wanted, "the records")


def trim_old_messages_under(world, program):
    cluster = old_formats.with_old_log(world, [1])
    cluster.restart(1, program)
    cluster.run("topic", "trim", "t", "--before", 5, "--yes")
    cluster.restart(1, THIS_BUILD)
    wait_for_value(lambda: cluster.offset("t", EARLIEST), 5, "the log start")


def test_its_trim_of_old_messages_outlasts_the_next_upgrade(world):
    trim_old_messages_under(world, released())


def test_so_does_a_trim_under_the_release_before_it(world):
    trim_old_messages_under(world, Program(path=os.environ.get("MILLRACE_RELEASED") or skip("no MILLRACE_RELEASED")))


if __name__ == "__main__":
    main()
