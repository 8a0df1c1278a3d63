#!/usr/bin/env python3
# tests/interop/0217_producers_of_empty_logs.py: a replica has its producers before it can be elected.
"""The producers of deleted records are only in a snapshot. As the leader, a replica without that file
would store a producer's retry again."""

import json
import struct

from cluster import EARLIEST, QUICK, SECONDS, Cluster
from harness import check, check_equal, main, wait_for
from record_fixtures import Record, batch_of

import wire

PARTITIONS = range(40)
PRODUCER = (1 << 41, 0)
ELECT_LEADERS = 43
BATCHES = [batch_of([Record(None, b"value")], producer=(*PRODUCER, sequence)) for sequence in range(2)]


def leads_all(cluster):
    """Elects broker 1 wherever it is in sync. The command would take long enough for a late answer to arrive."""
    with wire.Connection(cluster.nodes[3].port) as connection:
        topic = wire.string("t") + wire.array([struct.pack(">i", partition) for partition in PARTITIONS])
        connection.ask(ELECT_LEADERS, 1, b"\0" + wire.array([topic]) + struct.pack(">i", 1000))
    return all(leader == 1 and len(isr) == 3 for leader, _, isr in cluster.partitions("t", 3).values())


def trimmed_cluster(world, brokers, partitions, **settings):
    world.only_millrace()
    cluster = Cluster(world, brokers, **QUICK, **settings)
    cluster.create("t", replicas=[list(cluster.nodes)] * len(partitions), retention_ms=-1)
    for partition in partitions:
        for batch in BATCHES:
            cluster.produce("t", batch, partition)
    cluster.run("topic", "trim", "t", "--before", len(BATCHES), "--yes")
    check_equal(cluster.offset("t", EARLIEST), len(BATCHES), "the log start offset")
    return cluster


def test_a_replica_that_has_lost_its_snapshots_in_a_crash_recognizes_a_retry(world):
    cluster = trimmed_cluster(world, 3, PARTITIONS)
    for number in cluster.nodes:
        cluster.pause(number)  # so that none of them sees another one end
    for node in cluster.nodes.values():
        node.kill()
    data = cluster.nodes[1].data
    for path in data.glob("t-*/*.snapshot"):
        path.unlink()
    for path in data.glob("t-*/*.log"):
        path.write_bytes(b"")

    cluster.start(*cluster.nodes)
    wait_for(lambda: leads_all(cluster), "broker 1 to lead", SECONDS)
    for partition in PARTITIONS:
        check(any(data.glob(f"t-{partition}/*.snapshot")), f"broker 1 leads t-{partition} without its producers")
        check_equal(cluster.produce("t", BATCHES[1], partition), 1, "the offset of a retry")


def test_a_replica_with_later_records_gets_its_lost_snapshots_back(world):
    cluster = trimmed_cluster(world, 2, [0], controllers=[2])
    cluster.move("t", [2])
    cluster.append("t", [Record(None, b"later")])
    cluster.move("t", [1, 2])  # its first segment now begins at the log start
    cluster.nodes[1].stop()
    snapshots = list(cluster.nodes[1].data.glob("t-0/*.snapshot"))
    check(snapshots, "broker 1 has no snapshot")
    for path in snapshots:
        path.unlink()
    cluster.start(1)
    cluster.move("t", [1])
    check_equal(cluster.produce("t", BATCHES[1]), 1, "the offset of a retry")


def test_a_replica_that_got_only_some_producers_warns_after_a_restart(world):
    cluster = trimmed_cluster(world, 2, [0], controllers=[2])
    cluster.move("t", [2])
    cluster.move("t", [1])  # its first segment now begins at the log start
    for path in cluster.nodes[1].stop().data.glob("t-0/*.snapshot"):
        path.unlink()
    cluster.start(1)
    other = batch_of([Record(None, b"other")], producer=(PRODUCER[0] + 1, 0, 0))
    offset = cluster.produce("t", other)
    cluster.run("topic", "trim", "t", "--before", offset + 1, "--yes")
    cluster.move("t", [1, 2])
    cluster.nodes[2].stop()
    cluster.start(2)
    cluster.move("t", [2])
    check_equal(cluster.produce("t", other), offset, "the offset of a retry")
    warning = f"leading without the producers of the batches before offset {offset + 1}"
    wait_for(lambda: warning in cluster.nodes[2].log.read_text(), "the warning", SECONDS)


def test_the_only_replica_keeps_its_snapshot_when_it_loses_deleted_records(world):
    cluster = trimmed_cluster(world, 1, [0])
    cluster.nodes[1].stop()
    for path in cluster.nodes[1].data.glob("t-0/*.log"):
        path.write_bytes(b"")
    cluster.start(1)
    check_equal(cluster.produce("t", BATCHES[1]), 1, "the offset of a retry")


def move_to_other_directory(world, cluster):
    target = next(home for home in cluster.log_dirs(1) if not (home / "t-0").exists())
    path = world.folder / "move.json"
    rows = [{"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [str(target)]}]
    path.write_text(json.dumps({"version": 1, "partitions": rows}))
    cluster.script("reassign-partitions", "--execute", "--reassignment-json-file", path)
    wait_for((target / "t-0").exists, "the end of the move", SECONDS)
    return target / "t-0"


def test_a_move_between_log_directories_keeps_the_producers_and_their_loss(world):
    cluster = trimmed_cluster(world, 1, [0], log_dirs=2)
    folder = move_to_other_directory(world, cluster)
    check_equal(cluster.produce("t", BATCHES[1]), 1, "the offset of a retry")
    cluster.nodes[1].stop()
    check(not any(folder.glob("lost-producers-*")), "an intact log is marked")
    for path in folder.glob("*.snapshot"):
        path.unlink()
    cluster.start(1)
    check(any(move_to_other_directory(world, cluster).glob("lost-producers-*")), "the copy is not marked")


if __name__ == "__main__":
    main()
