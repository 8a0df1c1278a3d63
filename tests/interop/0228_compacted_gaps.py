#!/usr/bin/env python3
# tests/interop/0228_compacted_gaps.py: a follower tells a compacted gap from records that its leader has lost.
"""A leader that has copied a compacted log does not know the leader epochs of its gaps, and reports a divergence."""

import os
import shutil

from cluster import APACHE_KAFKA, DEDICATED, QUICK, SECONDS, THIS_BUILD, Cluster, Program
from harness import check, check_equal, check_in, long_only, main, skip, wait_for
from mirrors import compact_until, shown
from record_fixtures import Record, batch_of

COMPACTION = {"cleanup_policy": "compact", "min_cleanable_dirty_ratio": 0, "segment_bytes": 1 << 20}
LEADER, FOLLOWER = 2, 3
REPORT = "may lack records"


def released():
    return Program(path=os.environ.get("MILLRACE_1_0_0") or skip("MILLRACE_1_0_0 names no program of that release"))


def start(world, program, replicas):
    world.only_millrace()
    programs = dict.fromkeys([1, FOLLOWER, *DEDICATED], THIS_BUILD) | {LEADER: program}
    cluster = Cluster(world, 3, controllers=DEDICATED, program=programs, **QUICK, log_cleaner_backoff_ms=200)
    cluster.create("t", replicas=[replicas], **COMPACTION)
    return cluster


def write(cluster, *keys, size=1):
    for key in keys:
        last = cluster.produce("t", batch_of([Record(key, b"x" * size)]))  # a producer's last batch would stay
    return last


def check_gap(world, program):
    cluster = start(world, program, [1, LEADER, FOLLOWER])
    write(cluster, b"kept")
    cluster.nodes[LEADER].stop()
    cluster.restart(1)
    replaced = write(cluster, b"a", b"b")  # all records of this leader epoch
    cluster.wait_until_in_sync("t", [1, FOLLOWER])
    cluster.nodes[FOLLOWER].stop()
    # The replica's stored high watermark must cover them.
    (cluster.nodes[FOLLOWER].data / "replication-offset-checkpoint").write_text(f"0\n1\nt 0 {replaced + 1}\n")
    wait_for(lambda: cluster.leader("t") == 1, "broker 1 to lead", SECONDS)
    write(cluster, b"a", b"b", b"c", size=600_000)
    compact_until(cluster, "t", replaced)
    cluster.start(LEADER)
    cluster.wait_until_in_sync("t", [1, LEADER])
    cluster.nodes[1].stop()
    check_equal(cluster.leader("t"), LEADER, "the leader")
    records = shown(cluster, "t")
    cluster.start(FOLLOWER)
    cluster.wait_until_in_sync("t", [LEADER, FOLLOWER])
    check_in("truncating to offset 1, below the high watermark 3", cluster.nodes[FOLLOWER].log.read_text())
    check(not any(cluster.nodes[FOLLOWER].data.glob("t-0/unconfirmed-offsets*")), "the follower reports the gap")
    cluster.nodes[LEADER].stop()
    check_equal(shown(cluster, "t"), records, "the records of the follower")


def check_loss(world, program):
    """The leader gets an older copy of its log, and gives the lost offsets to other records."""
    cluster = start(world, program, [LEADER, FOLLOWER])
    write(cluster, b"kept")
    data = cluster.nodes[LEADER].stop().data
    older = shutil.copytree(data / "t-0", data.with_name("older"))
    cluster.start(LEADER)
    cluster.wait_until_in_sync("t")
    write(cluster, b"a", b"b")
    for number in (FOLLOWER, LEADER):
        cluster.nodes[number].stop()
    (cluster.nodes[FOLLOWER].data / "replication-offset-checkpoint").write_text("0\n1\nt 0 3\n")
    shutil.rmtree(data / "t-0")
    older.rename(data / "t-0")
    for path in data.glob("*-checkpoint"):
        path.unlink()
    cluster.start(LEADER)
    check_equal(write(cluster, b"c", b"d", b"e"), 3, "the last offset")
    cluster.start(FOLLOWER)
    report = f"{REPORT} within offsets 1-2"
    wait_for(lambda: report in cluster.run("log", "status", code=None)[1], "the report", SECONDS)
    check(any(cluster.nodes[FOLLOWER].data.glob("t-0/unconfirmed-offsets*")), "the report is not stored")


def test_a_gap_of_this_build(world):
    check_gap(world, THIS_BUILD)


def test_a_gap_of_apache_kafka(world):
    check_gap(world, APACHE_KAFKA)


@long_only
def test_a_gap_of_release_1_0_0(world):
    check_gap(world, released())


@long_only
def test_a_loss_of_apache_kafka(world):
    check_loss(world, APACHE_KAFKA)


@long_only
def test_a_loss_of_release_1_0_0(world):
    check_loss(world, released())


if __name__ == "__main__":
    main()
