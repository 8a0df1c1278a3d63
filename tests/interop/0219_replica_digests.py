#!/usr/bin/env python3
# tests/interop/0219_replica_digests.py: replicas compare digests of their contents.
"""A batch is replaced by another one with a right checksum, which no check of one replica can notice."""

import shutil
import time

from cluster import APACHE_KAFKA, DEDICATED, QUICK, SECONDS, THIS_BUILD, Cluster, batches_of
from harness import check_equal, check_in, command, long_only, main, wait_for
from record_fixtures import Record, batch_of

DENIED, UNHEALTHY = 4, 10
VERIFY = ("log", "verify", "--replicas")
POLICIES = {"plain": "delete", "keyed": "compact"}
CHANGED = 1500
SNAPSHOT_WITHOUT_PRODUCERS = bytes.fromhex("0001 48674bc7 00000000")


def batch_at(offset, value):
    records = [Record(b"%d" % key, value if key == offset else b"right") for key in range(offset, offset + 100)]
    return batch_of(records, timestamp=1)


def written(world, **options):
    world.only_millrace()
    cluster = Cluster(world, 3, controllers=DEDICATED, **QUICK | options)
    for topic, policy in POLICIES.items():
        cluster.create(topic, replicas=[[1, 2, 3]], cleanup_policy=policy, retention_ms=-1, segment_ms=1 << 60)
        for offset in range(0, 3000, 100):
            cluster.produce(topic, batch_at(offset, b"right"))
    return cluster


def falsify(cluster, number):
    data = cluster.nodes[number].stop().data
    for topic in POLICIES:
        path = data / f"{topic}-0" / f"{0:020}.log"
        other = batch_at(CHANGED, b"wrong")[16:]
        batches = batches_of(path.read_bytes())
        path.write_bytes(b"".join(batch[:16] + other if first == CHANGED else batch for first, _, batch in batches))
    cluster.start(number)
    cluster.wait_until_all_in_sync()


def test_the_command_names_the_first_offset_that_differs(world):
    cluster = written(world, log_scrub_bytes_per_second=0)
    check_in("2 the same, 0 different", cluster.run(*VERIFY, *POLICIES))
    falsify(cluster, 3)
    found = [
        (item["topic"], item["differing"], item["first"]) for item in cluster.items(*VERIFY, *POLICIES, code=UNHEALTHY)
    ]
    check_equal(found, [("keyed", [3], CHANGED), ("plain", [3], CHANGED)], "the differences")
    check_in("2 partitions with unconfirmed offsets", cluster.run("health", code=UNHEALTHY))
    data = cluster.nodes[3].stop().data
    check_in("broker 3 is not compared", cluster.run(*VERIFY, "plain", code=UNHEALTHY))
    # The files alone show nothing, and need no profile.
    command([world.millrace, "log", "verify", data / "keyed-0" / f"{0:020}.log"], env={"MILLRACE_PROFILE": "absent"})
    shutil.rmtree(data / "plain-0")
    cluster.start(3)
    wait_for(lambda: cluster.run(*VERIFY, "plain", code=None)[0] == 0, "the new copy to agree", SECONDS)


def test_the_operator_chooses_and_the_other_side_is_set_aside(world):
    cluster = written(world, log_scrub_bytes_per_second=0, min_insync_replicas=2)
    for number in (2, 3):
        falsify(cluster, number)
    choose = ("log", "choose", "--partition", 0, "--yes", "--broker")
    check_in("broker 2 does not lead plain-0", cluster.run(*choose, 2, "plain", code=None)[2])
    for topic in POLICIES:
        check_equal(cluster.items(*choose, 1, topic)[0]["replaced"], [2, 3], "the replaced replicas")
        for data in (cluster.nodes[2].data, cluster.nodes[3].data):
            files = [next(data.glob(f"{topic}-0{suffix}/*.log")) for suffix in ("", ".*-stray")]
            check_equal([b"wrong" in file.read_bytes() for file in files], [False, True], "where the other side is")
    wait_for(lambda: cluster.run("health", code=None)[0] == 0, "the reports to end", SECONDS)


def test_the_scrubbers_find_a_difference_while_the_logs_grow(world):
    cluster = written(world, **{"log.scrub.interval.ms": 300, "log.initial.task.delay.ms": 0})
    falsify(cluster, 2)

    def reported():
        for topic in POLICIES:
            cluster.append(topic, [Record(b"later", b"value")])
        return "2 partitions with unconfirmed offsets" in cluster.run("health", code=None)[1]

    wait_for(reported, "the reports", SECONDS)
    check_in(f"has offsets {CHANGED}-", cluster.run("log", "status", code=UNHEALTHY))


def test_a_forgotten_producer_is_a_warning(world):
    world.only_millrace()
    retention = {"log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0}
    cluster = Cluster(world, 2, controllers=DEDICATED, **QUICK | retention)
    cluster.create("t", replicas=[[1, 2]], segment_ms=60_000)
    now = int(time.time() * 1000)
    cluster.append("t", [Record(None, b"deleted")], timestamp=now - 120_000)
    cluster.produce("t", batch_of([Record(None, b"kept")], timestamp=now))
    cluster.run("topic", "trim", "t", "--before", 1, "--yes")
    wait_for(lambda: cluster.local_segments(2, "t") == [1], "the deletion", SECONDS)
    check_equal(cluster.items(*VERIFY, "t")[0].get("warnings"), None, "the warnings")
    for path in cluster.nodes[2].stop().data.glob("t-0/*.snapshot"):
        path.write_bytes(SNAPSHOT_WITHOUT_PRODUCERS)
    cluster.start(2)
    cluster.wait_until_in_sync("t")
    check_in("warning: broker 2 does not know the producer of offset 0", cluster.run(*VERIFY, "t"))


def test_the_command_needs_alter_on_the_cluster(world):
    world.only_millrace()
    cluster = Cluster(world, 2, acls=True, **QUICK)
    cluster.create("t", replicas=[[1, 2]])
    cluster.run("acl", "add", "alice", "describe", "topic:t")
    cluster.wait_for_acls(1)
    code, _, error = cluster.as_alice(*VERIFY)
    check_equal(code, DENIED, "the exit code")
    check_in("ALTER on the cluster", error)


@long_only
def test_a_replica_on_apache_kafka_is_not_compared(world):
    cluster = written(world, program={1: THIS_BUILD, 2: THIS_BUILD, 3: APACHE_KAFKA, DEDICATED[0]: THIS_BUILD})
    check_in("broker 3 is not compared: it runs Apache Kafka", cluster.run(*VERIFY, "plain", code=UNHEALTHY))


if __name__ == "__main__":
    main()
