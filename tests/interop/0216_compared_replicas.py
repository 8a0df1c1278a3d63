#!/usr/bin/env python3
# tests/interop/0216_compared_replicas.py: gaps that no file explains are compared with the other replicas.
"""A log that Apache Kafka has compacted has no list of its segments, so a lost or older one looks like compaction."""

import shutil

import tiered
from cluster import (
    APACHE_KAFKA,
    DEDICATED,
    QUICK,
    SECONDS,
    THIS_BUILD,
    Cluster,
    batches_of,
    set_program,
    wait_for_value,
)
from harness import check, check_equal, check_in, long_only, main, wait_for
from record_fixtures import Record

UNHEALTHY = 10
STEPS = 5


def segment(cluster, number, base):
    return cluster.nodes[number].data / "t-0" / f"{base:020}.log"


def compacted(world, program, brokers=2, replicas=None, **options):
    """Each segment has two offsets. Returns the first one as it was before its key `deleted` was removed."""
    world.only_millrace()
    numbers = list(range(1, brokers + 1))
    programs = dict.fromkeys(numbers, program) | {DEDICATED[0]: THIS_BUILD}
    options |= QUICK | {"log_cleaner_backoff_ms": 200}
    cluster = Cluster(world, brokers, controllers=DEDICATED, program=programs, **options)
    compaction = {"cleanup_policy": "compact", "delete_retention_ms": 0, "min_cleanable_dirty_ratio": 0}
    replicas = replicas or numbers
    cluster.create("t", replicas=[replicas], segment_bytes=1 << 20, **compaction)
    older = b""
    for step in range(STEPS):  # too large for the cleaner to join two segments
        second = Record(b"deleted", None if step else b"value") if step < 2 else Record(b"key", b"%d" % step)
        cluster.append("t", [Record(b"large %d" % step, b"x" * 600_000), second])
        older = older or wait_for(segment(cluster, 1, 0).read_bytes, "the first batch", SECONDS)
        for number in replicas if step else []:
            wait_for(lambda n=number, s=step: is_cleaned(cluster, n, 2 * s), "a cleaning", SECONDS)
    check(b"deleted" not in segment(cluster, 1, 2).read_bytes(), "the cleaner has left the tombstone")
    return cluster, older


def is_cleaned(cluster, number, end):
    path = cluster.nodes[number].data / "cleaner-offset-checkpoint"
    return path.exists() and f"t 0 {end}\n" in path.read_text()


def stop_as_kafka(cluster, number):
    """Apache Kafka removes these files."""
    for path in (cluster.nodes[number].stop().data / "t-0").glob("*.deleted"):
        path.unlink()
    set_program(cluster.nodes[number], THIS_BUILD)


def lose_segment(cluster, number, base):
    for path in (cluster.nodes[number].data / "t-0").glob(f"{base:020}.*"):
        path.unlink()


def wait_until_compared(cluster, number):
    marker = cluster.nodes[number].data / "t-0" / "uncompared-v1.deleted"
    wait_for(lambda: not marker.exists(), "the comparison", SECONDS)
    wait_for_value(lambda: cluster.metrics(number)["millrace_log_uncompared_replicas"], 0, "the metric")


def reported(cluster, number, offsets):
    """Returns the words of the command that accepts the report."""
    wait_until_compared(cluster, number)
    check_in("1 partition with unconfirmed offsets", cluster.run("health", code=UNHEALTHY))
    status = cluster.run("log", "status", code=UNHEALTHY)
    finding = f"t-0 on broker {number} has offsets {offsets}, but not all replicas serve the same records there"
    check_in(finding, status)
    return status.split(finding)[1].split("millrace ")[1].split()[:9]


def test_a_lost_segment_is_reported_and_the_replica_is_replaced(world):
    cluster, _ = compacted(world, THIS_BUILD, 3)
    stop_as_kafka(cluster, 1)
    lose_segment(cluster, 1, 2)
    cluster.start(1)
    order = reported(cluster, 1, "2-2")
    for other in (2, 3):
        check_in(f"a record that only broker {other} serves", cluster.nodes[1].log.read_text())
    shutil.rmtree(cluster.nodes[1].stop().data / "t-0")
    cluster.run("log", "status", code=UNHEALTHY)  # the others have the report too
    cluster.start(1)
    cluster.wait_until_in_sync("t")
    check(any(b"large 1" in path.read_bytes() for path in segment(cluster, 1, 0).parent.glob("*.log")), "no copy")
    cluster.run(*order, "--yes")
    cluster.run("health", "--wait", f"{SECONDS}s")


def test_the_comparison_outlasts_a_restart_and_a_replica_that_is_away(world):
    cluster, older = compacted(world, THIS_BUILD, acls=True)
    cluster.nodes[2].stop()
    stop_as_kafka(cluster, 1)
    segment(cluster, 1, 0).write_bytes(older)
    cluster.start(1)
    (cluster.nodes[1].stop().data / "t-0" / "uncompared-v1.deleted").unlink()  # the digests have it too
    cluster.start(1)
    waits = "broker 1 has 1 log left to compare"
    wait_for(lambda: waits in cluster.run("log", "status", code=None)[1], "the note", SECONDS)
    cluster.start(2)
    reported(cluster, 1, "1-1")
    check_in("a record that only broker 1 serves", cluster.nodes[1].log.read_text())


def reported_as_uncompared(cluster, number, offsets="0-9"):
    finding = f"t-0 on broker {number} may lack records within offsets {offsets}, but no other replica was left"
    wait_for(lambda: finding in cluster.run("log", "status", code=None)[1], "the report", SECONDS)
    check_in("1 partition with unconfirmed offsets", cluster.run("health", code=UNHEALTHY))


def test_the_only_other_replica_is_removed_before_the_comparison(world):
    cluster, _ = compacted(world, THIS_BUILD)
    cluster.nodes[2].stop()
    stop_as_kafka(cluster, 1)
    cluster.start(1)
    wait_for_value(lambda: cluster.metrics(1)["millrace_log_uncompared_replicas"], 1, "the metric")
    cluster.move("t", [1])
    reported_as_uncompared(cluster, 1)
    cluster.start(2)
    cluster.run("log", "give-up", "t", "--partition", 0, "--first", 0, "--last", 9, "--yes")
    cluster.restart(1)
    wait_until_compared(cluster, 1)
    cluster.run("health", "--wait", f"{SECONDS}s")


def lead_without_comparison(world, lost, **options):
    """Broker 1 leads, and broker 3 has no replica. Nothing but a copy starts or ends the comparison."""
    cluster, _ = compacted(world, THIS_BUILD, 3, replicas=[1, 2], **options)
    cluster.nodes[2].stop()
    stop_as_kafka(cluster, 1)
    for base in lost:
        lose_segment(cluster, 1, base)
    cluster.start(1)
    wait_for_value(lambda: cluster.metrics(1)["millrace_log_uncompared_replicas"], 1, "the metric")
    return cluster


def test_a_move_waits_for_the_comparison_and_takes_its_report_along(world):
    cluster = lead_without_comparison(world, [2], log_scrub_bytes_per_second=0)
    cluster.start(2)
    cluster.wait_until_in_sync("t")
    cluster.move("t", [3])
    reported(cluster, 3, "2-2")


def test_a_move_of_an_intact_log_hurries_the_comparison_and_reports_nothing(world):
    cluster = lead_without_comparison(world, [], log_scrub_bytes_per_second=1)
    cluster.start(2)
    cluster.wait_until_in_sync("t")
    cluster.move("t", [3])
    check_in("t-0 agrees with the replica on broker 2", cluster.nodes[1].log.read_text())
    cluster.run("health", "--wait", f"{SECONDS}s")


def test_a_move_does_not_wait_for_a_replica_that_stays_away(world):
    cluster = lead_without_comparison(world, [2])
    cluster.move("t", [3])
    reported_as_uncompared(cluster, 3)


def test_a_follower_that_would_copy_the_gap_is_no_witness(world):
    cluster, _ = compacted(world, THIS_BUILD, 3)
    cluster.nodes[2].stop()
    for _ in range(3):
        cluster.append("t", [Record(b"late", b"x" * 600_000)])
    cluster.nodes[3].stop()
    stop_as_kafka(cluster, 1)
    cluster.start(1, 2)
    withheld = "t-0 is compared with the other replicas before"
    wait_for(lambda: withheld in cluster.nodes[1].log.read_text(), "the withheld fetch", SECONDS)
    cluster.start(3)
    cluster.wait_until_in_sync("t")
    check("agrees with the replica on broker 2" not in cluster.nodes[1].log.read_text(), "broker 2 was a witness")


def test_a_replica_that_is_repaired_from_this_one_is_no_witness(world):
    cluster = lead_without_comparison(world, [2], log_scrub_bytes_per_second=0)
    lose_segment(cluster, 2, 4)
    cluster.start(2)
    wait_for(lambda: "t-0 is repaired" in cluster.nodes[2].log.read_text(), "the repair", SECONDS)
    reported_as_uncompared(cluster, 1)
    reported_as_uncompared(cluster, 2)


def test_a_replica_that_is_patched_from_this_one_reports_it_after_this_one_is_lost(world):
    cluster = lead_without_comparison(world, [2])
    lose_segment(cluster, 2, 2)
    cluster.start(2)
    wait_for((cluster.nodes[2].data / "t-0" / "uncompared-v1.deleted").exists, "the marker", SECONDS)
    cluster.wait_until_in_sync("t")
    cluster.nodes[1].stop()
    cluster.move("t", [2, 3])
    reported_as_uncompared(cluster, 2)


def test_a_repair_waits_for_the_comparison_with_a_third_replica_and_reports_nothing(world):
    cluster, _ = compacted(world, THIS_BUILD, 3, log_scrub_bytes_per_second=0)
    cluster.nodes[2].stop()
    for number in (3, 1):
        stop_as_kafka(cluster, number)
    lose_segment(cluster, 2, 4)
    cluster.start(1, 3)
    cluster.wait_until_in_sync("t", [1, 3])
    cluster.start(2)
    wait_for(lambda: "t-0 is repaired" in cluster.nodes[2].log.read_text(), "the repair", SECONDS)
    logs = "".join(cluster.nodes[number].log.read_text() for number in (1, 3))
    check_in("t-0 agrees with the replica", logs)
    cluster.wait_until_in_sync("t")
    cluster.run("health", "--wait", f"{SECONDS}s")


def test_a_segment_is_replaced_after_the_comparison_and_before_the_first_cleaning(world):
    cluster, older = compacted(world, THIS_BUILD)
    cluster.run("config", "set", "topic", "t", "min.compaction.lag.ms=86400000")
    stop_as_kafka(cluster, 1)
    cluster.start(1)
    wait_until_compared(cluster, 1)
    cluster.run("health", "--wait", f"{SECONDS}s")
    cluster.nodes[1].stop()
    segment(cluster, 1, 0).write_bytes(older)
    cluster.start(1)
    reported(cluster, 1, "1-1")


def replace_on_the_only_replica(world, crashes):
    cluster, older = compacted(world, THIS_BUILD, 1)
    cluster.run("config", "set", "topic", "t", "min.compaction.lag.ms=86400000")
    stop_as_kafka(cluster, 1)
    cluster.start(1)
    end = cluster.nodes[1].kill if crashes else cluster.nodes[1].stop
    for _ in range(2):
        cluster.append("t", [Record(b"more", b"x" * 600_000)])
    end()
    cluster.start(1)
    cluster.run("health", "--wait", f"{SECONDS}s")
    end()
    segment(cluster, 1, 0).write_bytes(older)
    cluster.start(1)
    finding = "t-0 on broker 1 serves offsets 0-1"
    wait_for(lambda: finding in cluster.run("log", "status", code=None)[1], "the report", SECONDS)


def test_the_only_replica_reports_a_segment_that_is_replaced_after_its_first_start(world):
    replace_on_the_only_replica(world, crashes=False)


def test_the_only_replica_reports_it_after_a_crash_too(world):
    replace_on_the_only_replica(world, crashes=True)


def test_a_topic_that_is_compacted_no_more_loses_its_last_records(world):
    cluster, _ = compacted(world, THIS_BUILD)
    cluster.run("config", "set", "topic", "t", "cleanup.policy=delete")
    for _ in range(2):
        cluster.append("t", [Record(None, b"x" * 600_000)])
    stop_as_kafka(cluster, 1)
    lose_segment(cluster, 1, 10)
    segment(cluster, 1, 12).touch()  # a roll without a later record
    segment(cluster, 1, 11).write_bytes(b"")
    cluster.start(1)
    reported(cluster, 1, "10-11")


def test_doctor_warns_of_a_comparison_that_cannot_run(world):
    cluster, _ = compacted(world, THIS_BUILD, log_scrub_bytes_per_second=0)
    stop_as_kafka(cluster, 1)
    cluster.start(1)
    warning = "broker 1 cannot compare 1 log with the other replicas"
    wait_for(lambda: warning in cluster.run("doctor", "-o", "json", code=None)[1], "the warning", SECONDS)


def test_gaps_after_those_that_were_accepted_are_compared(world):
    world.only_millrace()
    cluster = Cluster(world, 2, controllers=DEDICATED, **QUICK, log_scrub_interval_ms=200)
    cluster.create("t", replicas=[[1, 2]], segment_ms=tiered.SEGMENT_MS, retention_ms=-1)
    for n in range(60):
        cluster.append("t", [Record(b"key", b"%d" % n)], timestamp=tiered.time_at(n // 55 * tiered.SEGMENT_RECORDS))
    for number, lost in ((2, range(1, 40, 2)), (1, [*range(1, 40, 2), 50])):
        cluster.nodes[number].stop()
        path = segment(cluster, number, 0)
        path.write_bytes(b"".join(batch for n, _, batch in batches_of(path.read_bytes()) if n not in lost))
    cluster.start(1, 2)
    wait_for(lambda: "differs from the replica" in cluster.nodes[1].log.read_text(), "the difference", SECONDS)
    reported(cluster, 1, "50-50")


def test_the_only_replica_reports_that_its_other_gaps_cannot_be_compared(world):
    world.only_millrace()
    cluster = Cluster(world, 1, controllers=DEDICATED, **QUICK, log_scrub_interval_ms=200)
    cluster.create("t", segment_ms=tiered.SEGMENT_MS, retention_ms=-1)
    for n in range(60):
        cluster.append("t", [Record(b"key", b"%d" % n)], timestamp=tiered.time_at(n // 55 * tiered.SEGMENT_RECORDS))
    cluster.nodes[1].stop()
    path = segment(cluster, 1, 0)
    path.write_bytes(b"".join(batch for n, _, batch in batches_of(path.read_bytes()) if n % 2 == 0 or n > 50))
    cluster.start(1)
    reported_as_uncompared(cluster, 1, "0-59")


@long_only
def test_a_replica_of_kafka_waits_for_the_comparison_too(world):
    cluster = lead_without_comparison(world, [], log_scrub_bytes_per_second=0)
    cluster.restart(3, APACHE_KAFKA)
    cluster.start(2)
    cluster.wait_until_in_sync("t")
    cluster.move("t", [3, 2])
    check_in("t-0 agrees with the replica on broker 2", cluster.nodes[1].log.read_text())


@long_only
def test_replicas_of_kafka_agree_until_one_has_an_older_segment(world):
    cluster, older = compacted(world, APACHE_KAFKA, 3)
    cluster.restart(3, THIS_BUILD)
    wait_until_compared(cluster, 3)
    check_equal(cluster.nodes[3].log.read_text().count("t-0 agrees with the replica"), 2, "the comparisons")
    cluster.run("health", "--wait", f"{SECONDS}s")
    set_program(cluster.nodes[1].stop(), THIS_BUILD)
    segment(cluster, 1, 0).write_bytes(older)
    cluster.start(1)
    reported(cluster, 1, "1-1")
    check_equal(cluster.nodes[1].log.read_text().count("t-0 differs from the replica"), 2, "the comparisons")


if __name__ == "__main__":
    main()
