#!/usr/bin/env python3
# tests/interop/0129_balancer_and_users.py: users pause the balancer, and pause, cancel and undo its plans.
"""One cluster with ACLs. A fourth broker has joined, and a very low throttle keeps the plans for it running."""

import json

from cluster import SECONDS
from harness import check, check_equal, check_in, main, wait_for

import balancer
import plans
from balancer import Load

TOPIC, OWN_TOPIC = "orders", "audit"
SLOW, FAST = 1024, 100_000_000
DENIED = 4


def running_plan(cluster):
    """The id of the balancer's plan, once broker 4 copies for it."""
    plan = balancer.wait_for_state(cluster, "moving", goal="replicas")["plan"]["id"]
    wait_for(lambda: any(len(on) > 3 for on in cluster.assignment(TOPIC).values()), "a reassignment", SECONDS)
    return plan


def doctor_on_balancer(cluster):
    _, out, _ = cluster.run("doctor", "-o", "json", code=None)
    return [(row["state"], row["do"]) for row in json.loads(out)["items"] if row["check"] == "balancer"]


def check_held(cluster, plan, cause):
    status = balancer.wait_for_state(cluster, "waiting", f"plan {plan} was {cause} by a user")
    check_equal([(hold["plan"], hold["cause"]) for hold in status["holds"]], [(plan, cause)], "the holds")


def check_acls(cluster):
    code, _, error = cluster.as_alice("balancer", "status")
    check_equal(code, DENIED, "the exit code of status without an ACL")
    check_in("millrace acl add User:alice describe cluster", error)
    cluster.run("acl", "add", "alice", "describe", "cluster")
    wait_for(lambda: cluster.as_alice("balancer", "status")[0] == 0, "the ACL to take effect", SECONDS)
    for words in (("pause",), ("resume",), ("resume", "--forget")):
        code, _, error = cluster.as_alice("balancer", *words)
        check_equal(code, DENIED, f"the exit code of {words} with DESCRIBE")
        check_in("lacks ALTER_CONFIGS on the cluster", error)
    check_equal(balancer.status(cluster)["paused"], False, "paused by a user who may not")


def check_pausing_the_balancer(cluster):
    plan = running_plan(cluster)
    check_equal(doctor_on_balancer(cluster), [("ok", "")], "doctor on a balancer that works")
    status = cluster.items("balancer", "pause")[0]
    check_equal((status["state"], status["plan"], status["holds"]), ("paused", None, []), "the status after pause")
    check_in("the balancer was paused", plans.wait_for_state(cluster, plan, "cancelled")["note"])
    cluster.wait_until_in_sync(TOPIC)
    check_equal(doctor_on_balancer(cluster), [("warning", "millrace balancer resume")], "doctor while paused")
    cluster.run("balancer", "resume")
    check(running_plan(cluster) != plan, "a cancelled plan runs again")


def check_user_goes_first(cluster):
    plan = running_plan(cluster)
    path = cluster.world.folder / "own.json"
    path.write_text(
        json.dumps({"version": 1, "partitions": [{"topic": OWN_TOPIC, "partition": 0, "replicas": [4, 2, 3]}]})
    )
    cluster.run("reassign-partitions", "apply", path, "--yes")
    check_in("yielded to", plans.wait_for_state(cluster, plan, "cancelled")["note"])
    check(running_plan(cluster) != plan, "a cancelled plan runs again")
    check_equal(cluster.assignment(OWN_TOPIC), {0: [2, 3, 4]}, "the user's assignment")


def check_cancel(cluster):
    plan = running_plan(cluster)
    cluster.run("reassign-partitions", "cancel", plan)
    check_held(cluster, plan, "cancelled")
    known = set(plans.by_id(cluster))
    cluster.run("balancer", "pause")
    cluster.run("balancer", "resume")
    check_held(cluster, plan, "cancelled")
    check_equal(set(plans.by_id(cluster)), known, "plans during a hold")
    cluster.run("balancer", "resume", "--forget")


def check_pausing_a_plan(cluster):
    """Returns the plan, which is complete. The balancer raises its throttle as soon as the limit allows."""
    plan = running_plan(cluster)
    check(plans.by_id(cluster)[plan]["waves"] > 1, "a plan of one wave cannot be paused")
    cluster.run("reassign-partitions", "pause", plan)
    cluster.configure(balancer_throttle_max_rate=FAST)
    check(plans.wait_for_state(cluster, plan, "paused")["throttle"] > SLOW, "the throttle was not raised")
    check_held(cluster, plan, "paused")
    cluster.run("reassign-partitions", "resume", plan)
    balancer.wait_for_state(cluster, "balanced", holds=[])
    counts = balancer.counts(cluster, TOPIC) + balancer.counts(cluster, OWN_TOPIC)
    check_equal(sorted(counts.values()), [9, 10, 10, 10], "replicas by broker")
    return plan


def check_undo(cluster, plan):
    """The hold outlives the responsible broker."""
    cluster.run("reassign-partitions", "rollback", plan, "--yes")
    check_held(cluster, plan, "undone")
    undone, known = cluster.assignment(TOPIC), set(plans.by_id(cluster))
    check(balancer.counts(cluster, TOPIC)[4] < 5, f"broker 4 has kept its replicas: {undone}")
    responsible = balancer.status(cluster)["broker"]
    cluster.nodes[responsible].kill()
    cluster.start(responsible)
    wait_for(
        lambda: cluster.is_in_sync(TOPIC) and balancer.status(cluster)["stableForMs"] > 1000,
        "a stable cluster",
        SECONDS,
    )
    check_held(cluster, plan, "undone")
    check_equal((cluster.assignment(TOPIC), set(plans.by_id(cluster))), (undone, known), "assignment and plans")


def test_users_control_the_balancer(world):
    settings = {
        "balancer.throttle.max.rate": SLOW,
        "balancer.excluded.topics": f"{OWN_TOPIC},__*",
        "dead.broker.repair.delay.ms": 3_600_000,
    }
    cluster = balancer.start(world, 3, {1: "a", 2: "b", 3: "c", 4: "d"}, acls=True, **settings)
    balancer.create(cluster, TOPIC, 12, 512)
    balancer.create(cluster, OWN_TOPIC, 1, 16)
    load = Load(cluster, TOPIC)
    cluster.add(4)
    check_acls(cluster)
    check_pausing_the_balancer(cluster)
    check_user_goes_first(cluster)
    check_cancel(cluster)
    plan = check_pausing_a_plan(cluster)
    load.check_isrs()
    check_undo(cluster, plan)
    load.check_records()


if __name__ == "__main__":
    main()
