#!/usr/bin/env python3
# tests/interop/0173_unavailable_records.py: what the commands say of offsets that no replica has.
"""`health`, `cluster`, `doctor`, `log status` and `log give-up`, also for a user with ACLs on one prefix."""

import json
import time

from cluster import DEDICATED, QUICK, SECONDS, Cluster, batches_of, wait_for_value
from harness import check, check_equal, check_in, main, wait_for
from record_fixtures import Record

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


if __name__ == "__main__":
    main()
