#!/usr/bin/env python3
# tests/interop/0153_streams_groups.py: Kafka Streams with group.protocol=streams, and kafka-streams-groups.
"""Two instances with standby tasks count exactly once on three nodes, while nodes and instances are killed."""

import groups
from cluster import wait_for_value
from group_applications import BRISK, INPUT, PARTITIONS, StreamsApplication, work_through, work_without_node
from group_requests import SECONDS
from harness import LONG, check_equal, check_in, long_only, main, wait_for


def rows(cluster, *words, tool="streams-groups"):
    return [line.split() for line in cluster.tool(tool, *words).strip().splitlines()]


def check_lags(cluster, group, wanted):
    def lags():
        found = rows(cluster, "--describe", "--group", group)
        return [int(row[-1]) for row in sorted(found) if row[:2] == [group, INPUT]]

    wait_for_value(lags, wanted, "the lags")


def describe_with_tools(cluster, group):
    check_equal(rows(cluster, "--list", tool="groups")[1:], [[group, "Streams", "streams"]], "kafka-groups")
    words = ("--describe", "--group", group)
    wait_for_value(lambda: rows(cluster, *words, "--state")[1][-3:], ["sticky", "Stable", "2"], "the state")
    members = cluster.tool("streams-groups", *words, "--members", "--verbose")
    for role in (" ACTIVE:", " STANDBY:"):
        check_in(role, members)
    check_lags(cluster, group, [0] * PARTITIONS)


def reset_and_delete_with_tools(cluster, group):
    def committed():
        answer = groups.ask_coordinator(cluster, group, "OffsetFetch", version=7, group_id=group, topics=None)
        return {topic["name"]: [one["committed_offset"] for one in topic["partitions"]] for topic in answer["topics"]}

    wait_for_value(lambda: rows(cluster, "--list", "--state")[1:], [[group, "Empty"]], "the groups")
    rows(cluster, "--reset-offsets", "--group", group, "--input-topic", INPUT, "--to-earliest", "--execute")
    check_equal(committed()[INPUT], [0] * PARTITIONS, "the offsets after a reset")
    rows(cluster, "--delete-offsets", "--group", group, "--input-topic", INPUT)
    check_equal(committed().get(INPUT), None, "deleted offsets")
    rows(cluster, "--delete", "--group", group, "--delete-all-internal-topics")
    check_equal(rows(cluster, "--list"), [], "groups after --delete")
    wait_for(lambda: not cluster.partitions(f"{group}-counts-changelog"), "the changelog to be deleted", SECONDS)


def test_exactly_once_through_kills(world):
    cluster = groups.start(world, **BRISK)
    cluster.create(INPUT, PARTITIONS)
    application = StreamsApplication(cluster, members=2)
    application.wait_until_stable()
    check_equal(len(cluster.partitions(f"{application.group}-counts-changelog")[0][1]), 3, "replicas of the changelog")
    for number in [1, 2, 3] if LONG else [groups.coordinator(cluster, application.group)]:
        if len(application.processes) == 1:
            application.add_member()
        work_without_node(cluster, [application], number)
        application.wait_until_stable()
        describe_with_tools(cluster, application.group)
        work_through(cluster, [application], application.kill_oldest)
        application.wait_until_stable()
    application.kill_all()
    reset_and_delete_with_tools(cluster, application.group)


@long_only
def test_warm_up_tasks_and_topology_description(world):
    cluster = groups.start(world, 1, **BRISK, group_streams_topology_description_plugin_class="builtin")
    cluster.create(INPUT, PARTITIONS)
    application = StreamsApplication(cluster, members=0)
    group = application.group
    groups.configure(cluster, group, streams_num_standby_replicas=0, streams_num_warmup_replicas=1)
    application.add_member()
    application.wait_until_stable()

    def members_with_state(role):
        members = groups.ask_coordinator(cluster, group, "StreamsGroupDescribe", group_ids=[group])["groups"][0][
            "members"
        ]
        return sum(any(row["subtopology_id"] == "1" for row in one["assignment"][role]) for one in members)

    def scale_out():
        application.add_member()
        application.wait_for(lambda: members_with_state("warmup_tasks") == 1, "a warm-up task")
        application.wait_for(lambda: members_with_state("active_tasks") == 2, "the task to move")

    work_through(cluster, [application], scale_out)
    check_in("stores: [counts]", cluster.tool("streams-groups", "--describe", "--group", group, "--topology"))


if __name__ == "__main__":
    main()
