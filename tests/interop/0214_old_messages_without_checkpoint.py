#!/usr/bin/env python3
# tests/interop/0214_old_messages_without_checkpoint.py: a lost high watermark deletes no messages of old formats.
"""Such messages have no leader epoch, so a follower can only cut its log at the stored high watermark."""

import struct

from cluster import DEDICATED, LATEST, QUICK, SECONDS, Cluster
from harness import ROOT, check, check_equal, main, wait_for

CHECKPOINT = "replication-offset-checkpoint"
LOG = f"t-0/{0:020}.log"
END = 20  # of the golden log's old messages


def old_messages():
    content, at = (ROOT / "tests/golden/legacy/mixed.log").read_bytes(), 0
    while True:
        offset, size = struct.unpack_from(">qi", content, at)
        if offset >= END:
            return content[:at]
        at += 12 + size


def with_old_log(world, replicas):
    world.only_millrace()
    cluster = Cluster(world, len(replicas), controllers=DEDICATED, **QUICK)
    cluster.create("t", replicas=[replicas], retention_ms=-1, min_insync_replicas=len(replicas))
    stop_all(cluster)
    for node in cluster.nodes.values():
        for path in (node.data / "t-0").iterdir():
            if path.name != "partition.metadata":
                path.unlink()
        (node.data / LOG).write_bytes(old_messages())
        (node.data / CHECKPOINT).write_text(f"0\n1\nt 0 {END}\n")
    cluster.start(*cluster.nodes)
    check_whole(cluster)
    return cluster


def stop_all(cluster):
    """Broker 1 leads last."""
    for number in sorted(cluster.nodes, reverse=True):
        cluster.nodes[number].stop()


def check_whole(cluster):
    cluster.wait_until_in_sync("t")
    wait_for(lambda: cluster.offset("t", LATEST) == END, "the high watermark", SECONDS)
    for number, node in cluster.nodes.items():
        check_equal((node.data / LOG).read_bytes(), old_messages(), f"the log of broker {number}")


def restart_without_the_checkpoint(world, replicas):
    cluster = with_old_log(world, replicas)
    stop_all(cluster)
    (cluster.nodes[1].data / CHECKPOINT).unlink()
    cluster.start(1)
    wait_for(lambda: cluster.leader("t", 0, 1) == 1, "broker 1 to lead", SECONDS)
    cluster.start(*replicas[1:])
    check_whole(cluster)


def test_the_only_replica_keeps_its_log(world):
    restart_without_the_checkpoint(world, [1])


def test_the_last_leader_keeps_its_log(world):
    restart_without_the_checkpoint(world, [1, 2])


def test_a_follower_that_has_cut_its_log_is_not_elected(world):
    cluster = with_old_log(world, [1, 2])
    follower = cluster.nodes[2]
    follower.stop()
    (follower.data / CHECKPOINT).unlink()
    cluster.pause(1)
    cluster.start(2)
    wait_for(lambda: 1 not in cluster.unfenced(), "broker 1 to be fenced", SECONDS)
    kept = [path.read_bytes() for path in (follower.data / LOG, *follower.data.glob("*.aside.log"))]
    check(old_messages() in kept, "broker 2 has deleted its messages")
    cluster.resume(1)
    check_whole(cluster)


if __name__ == "__main__":
    main()
