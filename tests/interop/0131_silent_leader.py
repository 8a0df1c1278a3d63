#!/usr/bin/env python3
# tests/interop/0131_silent_leader.py: a leader that hangs is replaced early, and a busy one is not.
"""Sessions and the quorum's fetch timeout outlast these tests, so only leader.silence.timeout.ms can
explain a failover."""

import contextlib
import os
import subprocess
import sys
import time

from cluster import Cluster
from harness import check, check_equal, check_in, die_with_parent, main, skip, wait_for
from record_fixtures import Record

PATIENT = {
    "broker_session_timeout_ms": 3600000,
    "controller_quorum_fetch_timeout_ms": 3600000,
    "replica_lag_time_max_ms": 3600000,
    "min_insync_replicas": 2,
}
VOTERS = (1, 2, 3)
OBSERVER = 4
SHORT_PAUSE = 0.4
SILENCE = 1.0  # the default of leader.silence.timeout.ms
LONG_PAUSE = 3.0  # longer than a failover takes


@contextlib.contextmanager
def busy_processors():
    spin = [sys.executable, "-c", "while True: pass"]
    count = min(2 * len(os.sched_getaffinity(0)), 16)
    processes = [subprocess.Popen(spin, preexec_fn=die_with_parent) for _ in range(count)]  # noqa: PLW1509
    try:
        yield
    finally:
        for process in processes:
            process.kill()
            process.wait()


def start(world, **settings):
    """Three voters and one broker that only observes the quorum."""
    world.only_millrace("it waits for its session timeout")
    cluster = Cluster(world, OBSERVER, controllers=VOTERS, **PATIENT, **settings)
    for voter in VOTERS:
        for other in set(cluster.nodes) - {voter}:
            line = f"broker {other} is reachable at"
            wait_for(lambda v=voter, s=line: s in cluster.nodes[v].log.read_text(), line)
    return cluster


def roles_in(cluster):
    """The active controller, then the other voters."""
    active = cluster.active_controller()
    return [active, *(i for i in VOTERS if i != active)]


def state(cluster, topic):
    leader, _, isr = cluster.partitions(topic, OBSERVER)[0]
    return leader, sorted(isr)


def produce(cluster, topic, value=b"value"):
    cluster.append(topic, [Record(None, value)])


def create(cluster, topic, replicas):
    cluster.create(topic, replicas=[replicas])
    check_equal(state(cluster, topic), (replicas[0], sorted(replicas)), f"the leader and ISR of {topic}")
    produce(cluster, topic, b"created")


def fail_over(cluster, topic, leader, successor):
    """REQUIRES: the leader is paused."""
    started = time.monotonic()
    wait_for(lambda: state(cluster, topic) == (successor, [successor, OBSERVER]), f"a new leader of {topic}", 60)
    produce(cluster, topic, b"replaced")
    print(f"      {topic}: broker {leader} was replaced after {time.monotonic() - started:.2f} s")


def check_rejoined(cluster, topic):
    cluster.wait_until_in_sync(topic)
    produce(cluster, topic, b"rejoined")
    check_equal(cluster.consume(topic), ["created", "replaced", "rejoined"], f"the records of {topic}")


def test_a_paused_leader_is_replaced_and_rejoins(world):
    cluster = start(world)
    for topic, role in (("broker", 1), ("controller", 0)):
        roles = roles_in(cluster)
        leader, successor = roles[role], roles[2]
        create(cluster, topic, [leader, successor, OBSERVER])
        with cluster.paused(leader):
            fail_over(cluster, topic, leader, successor)
            wait_for(lambda gone=leader: gone not in cluster.unfenced(), "the broker to be fenced")
            check(roles_in(cluster)[0] != leader, "the paused node is the active controller")
        check_in(leader, cluster.silent_brokers(), "the brokers that were declared silent")
        check_rejoined(cluster, topic)

    # Fencing would take a partition offline that has no other replica.
    _, leader, successor = roles_in(cluster)
    create(cluster, "alone", [leader])
    create(cluster, "replicated", [leader, successor, OBSERVER])
    with cluster.paused(leader):
        fail_over(cluster, "replicated", leader, successor)
        check_equal(state(cluster, "alone"), (leader, [leader]), "the partition with one replica")
        check_in(leader, cluster.unfenced(), "the unfenced brokers")
    check_rejoined(cluster, "replicated")
    produce(cluster, "alone")


def test_load_and_stalls_cause_no_failover(world):
    cluster = start(world)
    roles = roles_in(cluster)
    topics = {f"led-by-{i}": i for i in VOTERS}
    for topic, leader in topics.items():
        create(cluster, topic, [leader, leader % 3 + 1, OBSERVER])
    longest = 0.0
    with busy_processors():
        for topic, leader in topics.items():
            started = time.monotonic()
            with cluster.paused(leader):
                time.sleep(SHORT_PAUSE)  # the fault itself
            longest = max(longest, time.monotonic() - started)
            if longest >= SILENCE:
                skip(f"this machine stretched a short pause to {longest:.1f} s")
            produce(cluster, topic)
    # As after a suspended machine, every node finds all its timers expired.
    with cluster.paused(*cluster.nodes):
        time.sleep(LONG_PAUSE)
    end = time.monotonic() + SILENCE
    while time.monotonic() < end:
        for topic, leader in topics.items():
            check_equal(state(cluster, topic)[0], leader, f"the leader of {topic}")
            produce(cluster, topic)
    check_equal(cluster.silent_brokers(), set(), "the brokers that were declared silent")
    check_equal(roles_in(cluster), roles, "the active controller")


def test_it_can_be_turned_off(world):
    cluster = start(world, leader_silence_timeout_ms=-1)
    _, leader, follower = roles_in(cluster)
    create(cluster, "birds", [leader, follower, OBSERVER])
    with cluster.paused(leader):
        time.sleep(LONG_PAUSE)  # the fault itself
        check_equal(state(cluster, "birds")[0], leader, "the leader")
    produce(cluster, "birds")


if __name__ == "__main__":
    main()
