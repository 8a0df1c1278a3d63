#!/usr/bin/env python3
# tests/interop/0215_unconfirmed_offsets.py: a replica says what it had to decide without a witness.
"""It goes on serving, as Apache Kafka does, but `health` is DEGRADED until an operator accepts the log."""

import json

import tiered
from cluster import EARLIEST, QUICK, SECONDS, Cluster, wait_for_value
from harness import check_equal, check_in, main, wait_for
from mirrors import shown
from record_fixtures import Record

UNHEALTHY = 10
VERDICT = "DEGRADED    1 partition with unconfirmed offsets"


def write(cluster, steps):
    """Each step begins a segment."""
    for step in steps:
        cluster.append("t", [Record(b"key", b"%d" % step)], timestamp=tiered.time_at(step * tiered.SEGMENT_RECORDS))


def with_segments(world, brokers=1, **options):
    world.only_millrace()
    cluster = Cluster(world, brokers, **QUICK, **options)
    cluster.create("t", replicas=[[1]], segment_ms=tiered.SEGMENT_MS, retention_ms=-1)
    write(cluster, range(4))
    return cluster


def accept(cluster, finding):
    """Runs the command that `log status` advises."""
    wait_for(lambda: VERDICT in cluster.run("health", code=None)[1], "the verdict", SECONDS)
    cluster.restart(1)
    wait_for(lambda: VERDICT in cluster.run("health", code=None)[1], "the verdict after a restart", SECONDS)
    check_equal(cluster.items("health", code=UNHEALTHY)[0]["unconfirmedPartitions"], 1, "the count")
    check_in(finding, str(cluster.items("doctor", code=UNHEALTHY)))
    check_equal(cluster.metrics(1)["millrace_log_unconfirmed_replicas"], 1, "the metric")
    status = cluster.run("log", "status", code=UNHEALTHY)
    check_in(finding, status)
    cluster.run("log", "give-up", *status.split("millrace log give-up ")[1].split()[:7], "--yes")
    cluster.run("health")
    cluster.restart(1)
    cluster.run("health", "--wait", f"{SECONDS}s")
    cluster.run("log", "status")


def test_its_first_segment_is_lost(world):
    cluster = with_segments(world)
    (cluster.nodes[1].stop().data / f"t-0/{0:020}.log").unlink()
    cluster.start(1)
    accept(cluster, "t-0 on broker 1 skips offsets 0-0")
    check_equal((cluster.offset("t", EARLIEST), len(shown(cluster, "t"))), (1, 3), "the log start and the records")


def reporting(cluster):
    """The brokers that report unconfirmed offsets."""
    statuses = json.loads(cluster.run("log", "status", "-o", "json", code=None)[1])["items"]
    return [status["broker"] for status in statuses if status["unconfirmed"]]


def test_the_report_follows_the_replica(world):
    cluster = with_segments(world, 3, log_dirs=2)
    cluster.nodes[1].stop()
    (folder,) = (home / "t-0" for home in cluster.log_dirs(1) if (home / "t-0").exists())
    (folder / f"{0:020}.log").unlink()
    cluster.start(1)
    wait_for_value(lambda: reporting(cluster), [1], "the report")

    (other,) = set(cluster.log_dirs(1)) - {folder.parent}
    rows = [{"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [str(other)]}]
    (path := world.folder / "directory.json").write_text(json.dumps({"version": 1, "partitions": rows}))
    cluster.script("reassign-partitions", "--execute", "--reassignment-json-file", path)
    wait_for(lambda: (other / "t-0").exists() and not folder.exists(), "the other log directory", SECONDS)
    cluster.restart(1)
    wait_for_value(lambda: reporting(cluster), [1], "the report in the other log directory")

    for replicas in ([2], [1, 3]):
        cluster.move("t", replicas)
        check_equal(reporting(cluster), replicas, "the reports at the end of the reassignment")
    cluster.run("log", "give-up", "t", "--partition", 0, "--first", 0, "--last", 0, "--yes")
    check_equal(reporting(cluster), [], "the reports after the order")


def test_all_replicas_lose_their_first_segment(world):
    cluster = with_segments(world, 3)
    cluster.move("t", [1, 2])
    for number in (2, 1):
        (cluster.nodes[number].stop().data / f"t-0/{0:020}.log").unlink()
    cluster.start(1, 2)
    wait_for_value(lambda: reporting(cluster), [1, 2], "the reports")
    check_in("skips offsets 0-0", cluster.run("log", "status", code=UNHEALTHY))


def test_a_refused_order_accepts_nothing(world):
    cluster = with_segments(world, 3)
    (cluster.nodes[1].stop().data / f"t-0/{0:020}.log").unlink()
    cluster.start(1)
    cluster.move("t", [1, 2])
    for number in (2, 1):
        (cluster.nodes[number].stop().data / f"t-0/{2:020}.log").unlink()
    cluster.start(1, 2)
    wait_for(lambda: "with unavailable records" in cluster.run("health", code=None)[1], "the verdict", SECONDS)
    wait_for_value(lambda: reporting(cluster), [1, 2], "the reports")
    code, _, error = cluster.run("log", "give-up", "t", "--partition", 0, "--first", 0, "--last", 2, "--yes", code=None)
    check_equal((code, reporting(cluster)), (1, [1, 2]), f"the exit code and the reports: {error}")


def test_a_segment_is_lost_with_the_file_that_would_tell(world):
    cluster = with_segments(world)
    folder = cluster.nodes[1].stop().data / "t-0"
    for name in (f"{1:020}.log", "gaps-below.deleted"):
        (folder / name).unlink()
    cluster.start(1)
    accept(cluster, "t-0 on broker 1 skips offsets 1-1")
    check_equal(len(shown(cluster, "t")), 3, "the records")


def test_a_compacted_segment_is_an_older_copy(world):
    world.only_millrace()
    cluster = Cluster(world, 1, **QUICK, log_cleaner_backoff_ms=200)
    cluster.create("t", cleanup_policy="compact", segment_bytes=1 << 20, min_cleanable_dirty_ratio=0)
    first = cluster.nodes[1].data / f"t-0/{0:020}.log"
    older = b""
    for step in range(4):  # too large for the cleaner to join two segments
        cluster.append("t", [Record(b"large %d" % step, b"x" * 600_000), Record(b"key", b"%d" % step)])
        older = older or wait_for(first.read_bytes, "the first batch", SECONDS)
        wait_for_value(lambda: len(shown(cluster, "t")), step + (3 if step else 2), "the records after a cleaning")
    cluster.nodes[1].stop()
    first.write_bytes(older)
    cluster.start(1)
    accept(cluster, "t-0 on broker 1 serves offsets 0-1")


def test_the_first_local_segment_of_a_tiered_log_is_lost_before_its_upload(world):
    cluster = tiered.start(world, brokers=1)
    tiered.create(
        cluster, "t", replicas=[[1]], remote_log_copy_disable="true", local_retention_ms=-2, local_retention_bytes=-2
    )
    write(cluster, range(4))
    (cluster.nodes[1].stop().data / f"t-0/{0:020}.log").unlink()
    cluster.start(1)
    wait_for(lambda: "t-0 on broker 1 lacks offsets 0-0" in cluster.run("log", "status", code=None)[1], "it", SECONDS)
    cluster.run("health", code=UNHEALTHY)


def test_the_first_local_segment_of_a_tiered_log_is_lost_with_its_snapshot(world):
    cluster = tiered.start(world, brokers=1)
    tiered.create(cluster, "t", replicas=[[1]])
    write(cluster, range(3))
    tiered.wait_until_tiered(cluster, "t")
    cluster.run(
        "topic",
        "alter",
        "t",
        "-c",
        "remote.log.copy.disable=true",
        "-c",
        "local.retention.ms=-2",
        "-c",
        "local.retention.bytes=-2",
    )
    write(cluster, range(3, 6))
    for path in cluster.nodes[1].stop().data.glob(f"t-0/{2:020}.*"):
        path.unlink()
    cluster.start(1)
    wait_for(lambda: "with unavailable records" in cluster.run("health", code=None)[1], "the verdict", SECONDS)


def test_a_tiered_log_has_lost_its_open_transactions(world):
    cluster = tiered.start(world, brokers=1)
    tiered.create(cluster, "t", replicas=[[1]])
    write(cluster, range(3))
    tiered.wait_until_tiered(cluster, "t")
    folder = cluster.nodes[1].stop().data / "t-0"
    (folder / f"{2:020}.snapshot").unlink()
    (folder / "remote-producers.deleted").write_text("damaged")
    cluster.start(1)
    accept(cluster, "t-0 on broker 1 serves offsets 0-1")


if __name__ == "__main__":
    main()
