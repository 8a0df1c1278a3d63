#!/usr/bin/env python3
# tests/interop/0217_producers_of_empty_logs.py: a replica has its producers before it can be elected.
"""A log whose records are all deleted has its producers only in a snapshot. As the leader, a replica without that file
would store a producer's retry again."""

import struct

from cluster import EARLIEST, QUICK, SECONDS, Cluster
from harness import check, check_equal, main, wait_for
from record_fixtures import Record, batch_of

import wire

PARTITIONS = range(40)
PRODUCER = (1 << 41, 0)
ELECT_LEADERS = 43


def leads_all(cluster):
    """Elects broker 1 wherever it is in sync. The command would take long enough for a late answer to arrive."""
    with wire.Connection(cluster.nodes[3].port) as connection:
        topic = wire.string("t") + wire.array([struct.pack(">i", partition) for partition in PARTITIONS])
        connection.ask(ELECT_LEADERS, 1, b"\0" + wire.array([topic]) + struct.pack(">i", 1000))
    return all(leader == 1 and len(isr) == 3 for leader, _, isr in cluster.partitions("t", 3).values())


def test_a_replica_that_has_lost_its_snapshots_in_a_crash_recognizes_a_retry(world):
    world.only_millrace()
    cluster = Cluster(world, 3, **QUICK)
    cluster.create("t", replicas=[[1, 2, 3]] * len(PARTITIONS), retention_ms=-1)
    batches = [batch_of([Record(None, b"value")], producer=(*PRODUCER, sequence)) for sequence in range(2)]
    for partition in PARTITIONS:
        for batch in batches:
            cluster.produce("t", batch, partition)
    cluster.run("topic", "trim", "t", "--before", len(batches), "--yes")
    check_equal(cluster.offset("t", EARLIEST), len(batches), "the log start offset")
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
        check_equal(cluster.produce("t", batches[1], partition), 1, "the offset of a retry")


if __name__ == "__main__":
    main()
