#!/usr/bin/env python3
# tests/interop/0152_share_clients.py: the share consumers of Java, librdkafka and franz-go, and Kafka's tools.
"""Consumers get every record while nodes and consumers are killed, and no accepted record again.
0153 has kafka-streams-groups."""

import golang
import groups
from cluster import wait_for_value
from group_applications import (
    BRISK,
    INPUT,
    PARTITIONS,
    ShareApplication,
    franz_go_consumer,
    java_consumer,
    librdkafka_consumer,
    work_through,
    work_without_node,
)
from group_requests import PATIENT
from harness import LONG, check_equal, check_in, long_only, main, skip
from record_fixtures import Record


def consume_through_kills(world, **programs):
    cluster = groups.start(world, **BRISK)
    cluster.create(INPUT, PARTITIONS)
    applications = [ShareApplication(cluster, name, program, members=2) for name, program in programs.items()]

    def replace_consumers():
        for application in applications:
            application.kill_oldest()
            application.add_member()

    work_through(cluster, applications, replace_consumers if LONG else lambda: None)
    for number in [1, 2, 3] * 2 if LONG else [groups.coordinator(cluster, applications[0].group)]:
        work_without_node(cluster, applications, number)


def test_java_and_librdkafka(world):
    consume_through_kills(world, java=java_consumer(), librdkafka=librdkafka_consumer())


@long_only
def test_franz_go(world):
    if golang.toolchain() is None:
        skip(f"franz-go's share consumer needs Go 1.{golang.FETCHES_OTHERS} or later")
    consume_through_kills(world, franz=franz_go_consumer())


def test_kafkas_tools(world):
    cluster = groups.start(world, 1, **PATIENT, group_share_heartbeat_interval_ms=200)
    cluster.create("jobs")
    cluster.append("jobs", [Record(None, value) for value in (b"a", b"b")])

    def rows(*words, tool="share-groups"):
        return [line.split() for line in cluster.tool(tool, *words).strip().splitlines()]

    def of_group(*words):
        return rows("--group", "workers", *words)

    def wait_until_empty():
        wait_for_value(lambda: rows("--list", "--state")[1:], [["workers", "Empty"]], "the groups")

    def consume(*words):
        words += ("--topic", "jobs", "--max-messages", 2, "--formatter-property", "print.delivery=true")
        return rows("--group", "workers", *words, tool="console-share-consumer")

    groups.configure(cluster, "workers", share_auto_offset_reset="earliest")
    check_equal(consume("--release"), [["Delivery:1", "a"], ["Delivery:1", "b"]], "the first delivery")
    check_equal(of_group("--describe")[1:], [["workers", "jobs", "0", "0", "2"]], "the offsets")
    check_equal(consume(), [["Delivery:2", "a"], ["Delivery:2", "b"]], "the second delivery")
    groups.wait_for_no_lag(cluster, "workers")
    wait_until_empty()
    of_group("--reset-offsets", "--topic", "jobs", "--to-earliest", "--execute")
    check_equal(consume("--reject"), [["Delivery:1", "a"], ["Delivery:1", "b"]], "the delivery after a reset")
    groups.wait_for_no_lag(cluster, "workers")
    wait_until_empty()

    member = {"group_id": "workers", "member_id": "m1"}
    groups.ask_coordinator(cluster, "workers", "ShareGroupHeartbeat", **member, subscribed_topic_names=["jobs"])
    check_equal(
        of_group("--describe", "--members")[1:], [["workers", "m1", "/127.0.0.1", "interop", "1", "jobs:0"]], "members"
    )
    check_equal(of_group("--describe", "--state")[1][-2:], ["Stable", "1"], "the state")
    check_equal(rows("--list", "--share", tool="groups")[1:], [["workers", "Share", "share"]], "kafka-groups")
    groups.ask_coordinator(cluster, "workers", "ShareGroupHeartbeat", **member, member_epoch=-1)
    check_in(["jobs", "Successful"], of_group("--delete-offsets", "--topic", "jobs"))
    check_equal(groups.lags(cluster, "workers"), [], "partitions after --delete-offsets")
    of_group("--delete")
    check_equal(rows("--list"), [], "groups after --delete")


if __name__ == "__main__":
    main()
