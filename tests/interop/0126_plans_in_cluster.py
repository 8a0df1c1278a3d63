#!/usr/bin/env python3
# tests/interop/0126_plans_in_cluster.py: a plan outlives its command and every node; the plan topic blocks no drain.
"""Three brokers and a dedicated controller."""

import json
import signal

from cluster import CONTROLLER_ID, SECONDS
from harness import check, check_equal, check_in, main, wait_for

import plans
from plans import FAST, PLAN, PLAN_TOPIC, SLOW, TOPIC, ended

RACKS = {1: "a", 2: "b", 3: "c"}


def test_a_plan_outlives_its_command_and_every_node(world):
    cluster = plans.start(world, 3, RACKS)
    before, after = [[1, 2]] * 3, [[1, 3]] * 3
    plans.fill(cluster, before)
    command = plans.begin(cluster, *plans.apply(cluster, after, "--throttle", SLOW))
    plans.wait_until_moving(cluster, command)
    command.send_signal(signal.SIGINT)
    check_in("reassignments in progress were cancelled", ended(command, 130))
    plans.wait_for_assignment(cluster, before)
    plan = plans.newest(cluster)
    check_equal((plan["state"], plan["origin"], plan["principal"]), ("paused", "user", "User:ANONYMOUS"), "the plan")
    plans.wait_until_clean(cluster)

    command = plans.begin(cluster, PLAN, "resume")
    plans.wait_until_moving(cluster, command)
    command.send_signal(signal.SIGHUP)
    check_in("the cluster continues plan", ended(command, 130))
    check_in("plan.authorization", plans.leftovers(cluster), "the configs of a running plan")

    # This command only follows the plan, through all restarts.
    command = plans.begin(cluster, PLAN, "resume", "--announce")
    check_in(plan["id"], command.stdout.readline(), "the announcement")
    cluster.node(CONTROLLER_ID).stop().start(wait=False)
    for number in RACKS:
        cluster.wait_until_in_sync(PLAN_TOPIC)
        cluster.restart(number)
    check(command.poll() is None, "the command did not follow the plan through the restarts")
    command.kill()
    check_equal(plans.newest(cluster)["state"], "running", "the plan after the restarts")
    cluster.run(PLAN, "throttle", FAST)
    plans.wait_for_state(cluster, plan["id"], "done")
    plans.wait_for_assignment(cluster, after)
    plans.wait_until_clean(cluster)


def drain(cluster, number, *options):
    """Returns the planned partitions, which the dry run and the real run must agree on."""
    dry = cluster.items("broker", "drain", number, "--dry-run", *options)[0]
    real = cluster.items("broker", "drain", number, "--yes", *options)[0]
    check_equal(real["plan"]["partitions"], dry["plan"]["partitions"], "the real run's plan")
    plans.wait_for_state(cluster, real["id"], "done")
    return real["plan"]["partitions"]


def check_dry_run_fails(cluster, number, code, words, *options):
    found, _, error = cluster.run("broker", "drain", number, "--dry-run", *options, code=None)
    check_equal(found, code, f"the exit code of the dry run\n{error}")
    check_in(words, error)


def kill(cluster, number):
    cluster.nodes[number].kill()
    wait_for(lambda: number not in cluster.unfenced(), "the broker to be fenced", SECONDS)


def test_the_plan_topic_blocks_no_drain(world):
    cluster = plans.start(world, 3, RACKS, min_insync_replicas=2)
    cluster.create(TOPIC, replicas=[[3], [3]])
    drain(cluster, 3, "--detach")
    check_equal(cluster.assignment(PLAN_TOPIC), {0: [1, 2]}, "the new plan topic")
    started = json.loads(cluster.run(PLAN, "rollback", "--yes", "--detach", "-o", "json"))
    plans.wait_for_state(cluster, started["id"], "done")
    plans.wait_for_assignment(cluster, [[3], [3]])

    # Too few brokers remain for its replication factor, and the drained broker runs the plan.
    cluster.run("broker", "drain", 3, "--yes")
    leader = cluster.leader(PLAN_TOPIC)
    check_in(PLAN_TOPIC, [row["topic"] for row in drain(cluster, leader)], "the drain's topics")
    other = 3 - leader
    wait_for(lambda: cluster.assignment(PLAN_TOPIC) == {0: [other]}, "the plan topic to shrink", SECONDS)

    # Its only replica is lost.
    for number in (3, leader):
        cluster.run("broker", "undrain", number)
    cluster.run(*plans.apply(cluster, [[other, 3]] * 2))
    kill(cluster, other)
    check_dry_run_fails(cluster, 3, 3, f"{PLAN_TOPIC} has no leader")
    drain(cluster, other, "--dead")
    check_equal(cluster.assignment(PLAN_TOPIC), {0: [leader, 3]}, "the plan topic after its loss")

    # Its only in-sync replica is lost. So is that of the other topic, which cannot move.
    cluster.wait_until_in_sync(PLAN_TOPIC)
    kill(cluster, 3)
    cluster.nodes[leader].stop()
    cluster.start(3, other)
    wait_for(lambda: leader not in cluster.unfenced(), "the stopped broker to be fenced", SECONDS)
    check_dry_run_fails(cluster, leader, 1, f"{TOPIC}-0, {TOPIC}-1 cannot move", "--dead")
    cluster.run("topic", "delete", TOPIC, "--yes")
    wait_for(lambda: TOPIC not in cluster.topics(), "the topic to be deleted", SECONDS)
    drain(cluster, leader, "--dead")
    check_equal(cluster.assignment(PLAN_TOPIC), {0: [other, 3]}, "the plan topic after the election")


if __name__ == "__main__":
    main()
