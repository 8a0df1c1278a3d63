#!/usr/bin/env python3
# tests/interop/0183_damaged_drain.py: a drain empties a broker although a disk has failed and another broker is down.
"""Brokers with two log directories, and a dedicated controller."""

import shutil

from cluster import SECONDS
from harness import check, check_equal, main, wait_for

import plans
from plans import TOPIC

PARTITIONS = 6


def write(cluster, text):
    for partition in range(PARTITIONS):
        cluster.run("produce", TOPIC, "-q", "-p", partition, stdin=text)


def test_a_failed_disk_and_a_lost_broker_hold_up_no_drain(world):
    cluster = plans.start(world, 5, None, log_dirs=2)
    cluster.create(TOPIC, replicas=[[2, 3, 1], [2, 5, 1]] * (PARTITIONS // 2), **{"internal.segment.bytes": 1000})
    line = "x" * 600 + "\n"
    write(cluster, line)

    # A file takes the directory's place, so the next segment cannot be created.
    failing = cluster.log_dirs(1)[1]
    shutil.rmtree(failing.rename(failing.with_name("failed")))
    failing.write_text("")
    write(cluster, line)
    wait_for(lambda: not cluster.is_in_sync(TOPIC), "the directory to fail", SECONDS)
    cluster.nodes[5].kill()
    wait_for(lambda: 5 not in cluster.unfenced(), "broker 5 to be fenced", SECONDS)

    dry = cluster.items("broker", "drain", 1, "--dry-run")[0]
    check_equal(dry["plan"]["skipped"], [], "skipped partitions")
    done = cluster.items("broker", "drain", 1, "--yes")[0]
    check_equal((done["state"], done["replicas"]), ("done", 0), "the drain")
    for partition in range(PARTITIONS):
        check(1 not in cluster.assignment(TOPIC)[partition], f"partition {partition} has left broker 1")
        check_equal(len(cluster.read(TOPIC, partition)), 2, f"the records of partition {partition}")


if __name__ == "__main__":
    main()
