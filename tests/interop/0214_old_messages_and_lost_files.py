#!/usr/bin/env python3
# tests/interop/0214_old_messages_and_lost_files.py: one lost file deletes no messages of old formats.
"""Such messages have no leader epoch, which is the witness of a log's start and end otherwise."""

import struct

from cluster import DEDICATED, EARLIEST, LATEST, QUICK, SECONDS, Cluster, wait_for_value
from harness import ROOT, check_equal, check_in, main, wait_for

CHECKPOINT = "replication-offset-checkpoint"
SECOND_BASE = 9
TRIMMED = 16
END = 20  # of the golden log's old messages


def old_messages(end=END):
    content, at = (ROOT / "tests/golden/legacy/mixed.log").read_bytes(), 0
    while True:
        offset, size = struct.unpack_from(">qi", content, at)
        if offset >= end:
            return content[:at]
        at += 12 + size


def segment(node, base):
    return node.data / f"t-0/{base:020}.log"


def joined(paths):
    return b"".join(path.read_bytes() for path in sorted(paths, key=lambda path: path.name))


def from_kafka(world, replicas, starts, **configs):
    """A stopped cluster. `starts`: the brokers whose checkpoints have a log start offset."""
    world.only_millrace()
    cluster = Cluster(world, len(replicas), controllers=DEDICATED, **QUICK)
    cluster.create("t", replicas=[replicas], retention_ms=-1, **configs)
    stop_all(cluster)
    for number, node in cluster.nodes.items():
        for path in (node.data / "t-0").iterdir():
            if path.name != "partition.metadata":
                path.unlink()
        first = old_messages(SECOND_BASE)
        segment(node, 0).write_bytes(first)
        segment(node, SECOND_BASE).write_bytes(old_messages()[len(first) :])
        (node.data / CHECKPOINT).write_text(f"0\n1\nt 0 {END}\n")
        if number in starts:
            (node.data / "log-start-offset-checkpoint").write_text(f"0\n1\nt 0 {TRIMMED}\n")
    return cluster


def with_old_log(world, replicas):
    cluster = from_kafka(world, replicas, (), min_insync_replicas=len(replicas))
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
        check_equal(joined(node.data.glob("t-0/*.log")), old_messages(), f"the log of broker {number}")
    check_equal(cluster.offset("t", EARLIEST), 0, "the log start offset")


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
    kept = joined([*follower.data.glob("t-0/*.log"), *follower.data.glob("*.aside.log")])
    check_equal(kept, old_messages(), "the messages that broker 2 has kept")
    cluster.resume(1)
    check_whole(cluster)


def test_a_follower_without_disk_space_does_not_cut_its_log(world):
    cluster = with_old_log(world, [1, 2])
    follower = cluster.nodes[2]
    follower.stop()
    (follower.data / CHECKPOINT).write_text(f"0\n1\nt 0 {TRIMMED}\n")
    follower.settings["log.dir.min.free.bytes"] = str(1 << 60)
    follower.write_config()
    cluster.start(2)
    wait_for(lambda: "the replica is offline" in follower.log.read_text(), "the replica to go offline", SECONDS)
    follower.stop()
    check_equal(joined(follower.data.glob("t-0/*.log")), old_messages(), "the log of broker 2")
    del follower.settings["log.dir.min.free.bytes"]
    follower.write_config()
    cluster.start(2)
    check_whole(cluster)


def test_the_last_leader_gets_its_first_segment_back(world):
    cluster = with_old_log(world, [1, 2])
    stop_all(cluster)
    segment(cluster.nodes[1], 0).unlink()
    cluster.start(1)
    cluster.start(2)
    wait_for(lambda: "t-0 is repaired" in cluster.nodes[1].log.read_text(), "the repair", SECONDS)
    cluster.run("health", "--wait", f"{SECONDS}s")
    check_whole(cluster)


def test_a_log_start_in_the_checkpoint_of_the_last_leader_alone_deletes_nothing(world):
    cluster = from_kafka(world, [1, 2], starts=[1])
    cluster.start(1, 2)
    check_whole(cluster)
    cluster.nodes[2].stop()
    wait_for_value(lambda: cluster.leader("t", 0, 1), 1, "the leader")
    cluster.start(2)
    check_whole(cluster)
    check_in(f"on broker 1 serves offsets 0-{TRIMMED - 1}", cluster.run("log", "status", code=None)[1])
    cluster.run("log", "give-up", "t", "--partition", 0, "--first", 0, "--last", TRIMMED - 1, "--yes")
    cluster.run("health", "--wait", f"{SECONDS}s")


def test_an_undecided_log_start_stays_in_the_checkpoint(world):
    cluster = from_kafka(world, [1, 2], starts=[1, 2])
    cluster.start(1)
    data = cluster.nodes[1].stop().data
    check_in(f"t 0 {TRIMMED}\n", (data / "log-start-offset-checkpoint").read_text())


def take_the_log_start(world, replicas):
    cluster = from_kafka(world, replicas, starts=replicas)
    cluster.start(*replicas)
    cluster.wait_until_in_sync("t")
    check_equal(cluster.offset("t", EARLIEST), TRIMMED, "the log start offset")
    finding = f"skips offsets 0-{TRIMMED - 1}"
    wait_for(lambda: finding in cluster.run("log", "status", code=None)[1], "the finding", SECONDS)
    check_in("1 partition with unconfirmed offsets", cluster.run("health", code=None)[1])
    leader = cluster.nodes[cluster.leader("t")]
    check_equal(joined([*leader.data.glob("t-0/*.log"), *leader.data.glob("*.aside.log")]), old_messages(), "its bytes")
    if len(replicas) > 1:
        cluster.restart(cluster.leader("t"))
        cluster.wait_until_in_sync("t")
        check_in("unconfirmed offsets", cluster.run("health", code=None)[1], "health with another leader")
    cluster.run("log", "give-up", "t", "--partition", 0, "--first", 0, "--last", TRIMMED - 1, "--yes")
    stop_all(cluster)
    cluster.start(*replicas)
    cluster.run("health", "--wait", f"{SECONDS}s")
    check_equal(cluster.offset("t", EARLIEST), TRIMMED, "the log start offset after a restart")


def test_the_only_replica_takes_the_log_start_of_kafka_and_says_so(world):
    take_the_log_start(world, [1])


def test_a_leader_takes_the_log_start_that_all_replicas_have_from_kafka(world):
    take_the_log_start(world, [1, 2])


if __name__ == "__main__":
    main()
