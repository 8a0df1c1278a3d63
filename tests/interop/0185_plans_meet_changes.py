#!/usr/bin/env python3
# tests/interop/0185_plans_meet_changes.py: a plan leaves re-created topics and the moves of others alone.
"""Also with the last release or Apache Kafka as the controller, which ignore what a request expects."""

import json
import os
import struct

from cluster import APACHE_KAFKA, CONTROLLER_ID, SECONDS, THIS_BUILD, Program, wait_for_value
from harness import check_equal, check_in, long_only, main, skip, wait_for

import plans
import wire
from plans import FAST, PLAN, SLOW, TOPIC

CONFLICT = 6  # an exit code
ALTER_REPLICA_LOG_DIRS, ALTER_REASSIGNMENTS = 34, 45
UNKNOWN_TOPIC_ID, INVALID_UPDATE_VERSION = 100, 95
OTHER_TOPIC = b"\x01\x8a\x9b\x01\x11\x01" + b"\x07" * 16  # one tagged field: 19850
OTHER_REPLICAS = b"\x01\x8b\x9b\x01\x08\x01\x02\0\0\0\x03\x01\x01"  # one tagged field: 19851, replicas [3]


def moves_file(cluster, name, targets):
    rows = [{"topic": topic, "partition": 0, "replicas": ids} for topic, ids in targets.items()]
    path = cluster.world.folder / name
    path.write_text(json.dumps({"version": 1, "partitions": rows}))
    return path


def wait_for_replicas(cluster, **wanted):
    wait_for_value(lambda: {topic: cluster.assignment(topic)[0] for topic in wanted}, wanted, "the replicas")


def recreate(cluster, topic, replicas):
    cluster.run("topic", "delete", topic, "--yes")
    wait_for(lambda: topic not in cluster.topics(), f"{topic} to be deleted", SECONDS)
    cluster.create(topic, replicas=[replicas])


def check_requests_that_expect_something_else(cluster):
    """Through a broker, which passes the tagged fields on."""
    name, zero = b"\x02" + TOPIC.encode(), struct.pack(">i", 0)
    with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
        for of_partition, of_topic, error in (
            (b"\0", OTHER_TOPIC, UNKNOWN_TOPIC_ID),
            (OTHER_REPLICAS, b"\0", INVALID_UPDATE_VERSION),
        ):
            partition = zero + struct.pack(">bi", 2, 2) + of_partition
            body = struct.pack(">ib", 30_000, 2) + name + b"\x02" + partition + of_topic + b"\0"
            answer = connection.ask(ALTER_REASSIGNMENTS, 0, body, header=2)
            answer.at += 1 + 4 + 2 + 1 + 1 + len(name) + 1
            check_equal(answer.take("ih"), (0, error), "the partition's result")
        body = b"\x02\x02/\x02" + name + b"\x02" + zero + OTHER_TOPIC + b"\0\0"
        answer = connection.ask(ALTER_REPLICA_LOG_DIRS, 2, body, header=2)
        answer.at += 1 + 4 + 1 + len(name) + 1
        check_equal(answer.take("ih"), (0, UNKNOWN_TOPIC_ID), "the result of a directory move")


def start(world, controller=THIS_BUILD, third=THIS_BUILD):
    programs = {1: THIS_BUILD, 2: THIS_BUILD, 3: third, CONTROLLER_ID: controller}
    cluster = plans.start(world, 3, None, program=programs)
    plans.fill(cluster, [[1]])
    for topic in ("again", "changed", "plain"):
        cluster.create(topic, replicas=[[1]])
    return cluster


def check_a_plan_and_its_undo(cluster):
    path = moves_file(cluster, "plan.json", {topic: [2] for topic in (TOPIC, "again", "changed", "plain")})
    process = plans.begin(cluster, PLAN, "apply", path, "--yes", "--max-moves-per-broker", 1, "--throttle", SLOW)
    plans.wait_until_moving(cluster, process)
    recreate(cluster, "again", [1])  # only its id differs
    other = moves_file(cluster, "other.json", {"changed": [3]})
    cluster.script("reassign-partitions", "--execute", "--additional", "--reassignment-json-file", other)
    wait_for_replicas(cluster, changed=[3])
    cluster.run(PLAN, "throttle", FAST)
    error = plans.ended(process, CONFLICT)
    check_in("again-0: the topic was deleted and created again", error)
    check_in("changed-0: somebody else has reassigned the partition", error)
    wait_for_replicas(cluster, t=[2], again=[1], changed=[3], plain=[2])

    cluster.run(PLAN, "resume", code=CONFLICT)
    wait_for_replicas(cluster, again=[1], changed=[3])
    cluster.run(PLAN, "resume", "--force")
    wait_for_replicas(cluster, again=[1], changed=[2])

    recreate(cluster, "plain", [2])
    cluster.run(PLAN, "rollback", "--yes", "--force")
    wait_for_replicas(cluster, t=[1], again=[1], changed=[1], plain=[2])
    plans.wait_until_clean(cluster)


def check_an_additional_plan_replaces_a_reassignment(cluster):
    path = moves_file(cluster, "slow.json", {TOPIC: [3]})
    cluster.script("reassign-partitions", "--execute", "--reassignment-json-file", path, "--throttle", SLOW)
    plans.wait_until_moving(cluster)
    cluster.run("config", "unset", "topic", TOPIC, "leader.replication.throttled.replicas")
    path = moves_file(cluster, "instead.json", {TOPIC: [2]})
    cluster.run(PLAN, "apply", path, "--yes", "--additional", "--allow-fewer-copies")
    wait_for_replicas(cluster, t=[2])


def released():
    if not os.environ.get("MILLRACE_RELEASED"):
        skip("MILLRACE_RELEASED names no program")
    return Program(path=os.environ["MILLRACE_RELEASED"])


def test_a_plan_respects_what_changed(world):
    cluster = start(world)
    check_requests_that_expect_something_else(cluster)
    check_a_plan_and_its_undo(cluster)
    check_an_additional_plan_replaces_a_reassignment(cluster)


@long_only
def test_with_the_last_release_as_controller_and_broker(world):
    cluster = start(world, released(), released())
    check_a_plan_and_its_undo(cluster)
    world.millrace = released().path
    states = [plan["state"] for plan in cluster.items(PLAN, "list")]
    check_equal(states, ["done", "done"], "the plans, as the last release reads them")


@long_only
def test_with_apache_kafka_as_controller(world):
    check_a_plan_and_its_undo(start(world, APACHE_KAFKA))


if __name__ == "__main__":
    main()
