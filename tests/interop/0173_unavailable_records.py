#!/usr/bin/env python3
# tests/interop/0173_unavailable_records.py: what the commands say of offsets that no replica has.
"""`health`, `cluster`, `doctor`, `log status` and `log give-up`, also for a user with ACLs on one prefix."""

import json
import shutil
import time

from cluster import DEDICATED, QUICK, SECONDS, Cluster, batches_of, wait_for_value
from harness import check, check_equal, check_in, main, wait_for
from record_fixtures import Record

from wire import crc32c

UNHEALTHY = 10  # an exit code
TOPICS = ("team-a", "secret")


def with_a_lost_offset(world):
    """The only replica of each topic has lost offset 1."""
    world.only_millrace()
    cluster = Cluster(world, 1, acls=True, **QUICK, log_scrub_interval_ms=200)
    begin = int(time.time() * 1000) - 3_600_000
    for topic in TOPICS:
        cluster.create(topic, segment_ms=60_000)
        for n in range(4):
            cluster.append(topic, [Record(None, b"value")], timestamp=begin + n // 3 * 120_000)
    cluster.run("acl", "add", "alice", "all", "topic:team-*")
    data = cluster.nodes[1].stop().data
    for topic in TOPICS:
        path = data / f"{topic}-0" / f"{0:020}.log"
        content = bytearray(path.read_bytes())
        content[len(next(batches_of(bytes(content)))[2]) + 65] ^= 4
        path.write_bytes(content)
    cluster.start(1)
    return cluster


def give_up(topic):
    return ("log", "give-up", topic, "--partition", 0, "--first", 1, "--last", 1, "--yes")


def test_health_is_degraded_until_the_offsets_are_given_up(world):
    cluster = with_a_lost_offset(world)
    verdict = "DEGRADED    2 partitions with unavailable records"
    advice = f"see: millrace log status -b {cluster.servers}"
    wait_for_value(lambda: cluster.run("health", code=None)[1], f"{verdict}\n{advice}\n", "health")
    check_equal(cluster.items("health", code=UNHEALTHY)[0]["incompletePartitions"], 2, "the count")
    check_in(verdict, cluster.run("cluster"))
    cluster.run("health", "--local")

    code, out, _ = cluster.as_alice("health")
    check_equal(code, UNHEALTHY, "alice's health")
    check_in("1 partition with unavailable records", out)
    rows = json.loads(cluster.as_alice("doctor", "-o", "json")[1])["items"]
    check_in("DESCRIBE on the cluster", str([row for row in rows if row["check"] == "logs"]))
    check_in("DESCRIBE on the cluster", cluster.as_alice("log", "status")[2])

    check(cluster.as_alice(*give_up("secret"))[0] != 0, "alice gave up offsets of another topic")
    check_equal(cluster.as_alice(*give_up("team-a"))[:2], (0, "gave up offsets 1-1 of team-a-0\n"), "alice's order")
    wait_for(lambda: cluster.as_alice("health")[0] == 0, "alice's topics to be healthy", SECONDS)
    cluster.run(*give_up("secret"))
    cluster.run("health", "--wait", f"{SECONDS}s")


def test_log_status_names_the_brokers_that_it_leaves_out(world):
    world.only_millrace()
    cluster = Cluster(world, 2, controllers=DEDICATED, **QUICK)
    cluster.nodes[2].stop()
    note = "no report from broker 2: it is down"
    wait_for(lambda: note in cluster.run("log", "status", code=None)[1], "the note", SECONDS)
    _, out, err = cluster.run("log", "status", "-o", "json", code=None)
    check_equal([status["broker"] for status in json.loads(out)["items"]], [1], "the reports")
    check_in(note, err)


def with_a_half_copied_log(world, replicas):
    """A compacted log on broker 1. Broker 2 is down."""
    world.only_millrace()
    cluster = Cluster(world, 3, **QUICK)
    cluster.create("t", replicas=[replicas], cleanup_policy="compact")
    cluster.kcat("-P", "-t", "t", "-K", ":", "-X", "transactional.id=writer", stdin="key:value\n")
    wait_for_value(lambda: len(cluster.records("t")), 2, "the record and its marker")
    cluster.nodes[2].stop()
    text = b"1\nend 0 -1\ndoubted 1 2\n"
    (cluster.nodes[1].stop().data / "t-0/damaged-offsets").write_bytes(text + b"%d\n" % crc32c(text))
    cluster.start(1)
    return cluster


def with_a_waiting_log(world):
    cluster = with_a_half_copied_log(world, [1, 2])
    finding = "t-0 on broker 1 makes read_committed consumers wait"
    wait_for(lambda: finding in cluster.run("log", "status", code=None)[1], "the finding", SECONDS)
    check_in("1 partition with unavailable records", cluster.run("health", code=None)[1])
    return cluster


def wait_for_the_report(cluster):
    wait_for(lambda: "t-0 is repaired" in cluster.nodes[1].log.read_text(), "the repair", SECONDS)
    check_in("t-0 on broker 1 serves offsets 0-1", cluster.run("log", "status", code=None)[1])


def test_a_half_copied_log_is_served_on_an_order(world):
    cluster = with_a_waiting_log(world)
    check_equal(len(cluster.records("t")), 2, "what read_uncommitted gets")
    cluster.run(*give_up("t"))
    check_equal(cluster.consume("t"), ["value"], "what read_committed gets")
    check_in("t-0 on broker 1 serves offsets 0-1", cluster.run("log", "status", code=None)[1])
    cluster.start(2)
    wait_for(lambda: "t-0 is repaired" in cluster.nodes[1].log.read_text(), "the repair", SECONDS)


def test_a_half_copied_log_is_finished_when_its_source_returns(world):
    cluster = with_a_waiting_log(world)
    cluster.start(2)
    cluster.run("health", "--wait", f"{SECONDS}s")
    check_equal(cluster.consume("t"), ["value"], "what read_committed gets")


def test_a_half_copied_log_is_the_only_replica(world):
    wait_for_the_report(with_a_half_copied_log(world, [1]))


def test_a_half_copied_log_is_finished_from_its_own_copy(world):
    cluster = with_a_waiting_log(world)
    shutil.rmtree(cluster.nodes[2].data / "t-0")
    cluster.start(2)
    wait_for_the_report(cluster)


if __name__ == "__main__":
    main()
