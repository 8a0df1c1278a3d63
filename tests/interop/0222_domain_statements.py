#!/usr/bin/env python3
# tests/interop/0222_domain_statements.py: what plans, --check and `cluster` say about domains is true.
"""Broker 4 is alone in its fault domain. The controller is dedicated, so its domain is unknown."""

import json

from cluster import SECONDS
from harness import check, check_equal, check_in, main, wait_for

import plans

RACKS = {1: "a", 2: "a", 3: "b", 4: "c"}
PENDING = 11
# The disk of the machine may be nearly full.
ANY_DISK = ("--disk-high-water", "1")
REBALANCE = ("rebalance-rackaware", "--topics", "t", *ANY_DISK)
PLAN = (plans.PLAN, "plan", "--topics", "t", *ANY_DISK)
WARNING = "if a failed after this plan, 2 partitions would be below min.insync.replicas: t-0, t-1"


def start(world):
    cluster = plans.start(world, 4, RACKS)
    cluster.create("t", replicas=[[1, 3, 4], [3, 2, 4]])
    cluster.wait_until_all_in_sync()
    return cluster


def test_emptying_a_domain(world):
    cluster = start(world)
    cluster.run("config", "set", "topic", "t", "min.insync.replicas=2")

    def run(*words):
        return cluster.run(*words, code=None, cwd=world.folder)[:2]

    drain = ("broker", "drain", 4, "--dry-run", *ANY_DISK)
    wait_for(lambda: WARNING in run(*drain)[1], "the warning of the dry run", SECONDS)
    check_equal(cluster.items(*drain)[0]["plan"]["warnings"], [WARNING], "the warnings in JSON")

    summary = json.loads(run(*REBALANCE, "--away-from", 4, "-o", "json")[1])["summary"]
    check_equal((summary["violations_before"], summary["violations_after"]), (0, 2), "the plan's counts")
    file = world.folder / "kafkaRebalancePlan.json"
    saved = file.read_text()
    check_in(WARNING, run(plans.PLAN, "apply", file, "--dry-run")[1])
    for words in (REBALANCE, PLAN):
        check_equal((run(*words, "--check")[0], file.read_text()), (0, saved), "the saved plan after --check")
    run(*PLAN, "--check", "--out", "asked.json")
    check((world.folder / "asked.json").exists(), "--out writes its file also with --check")

    check_equal(run("rebalance-rackaware", "--execute")[0], 0, "the exit code of the plan")
    cluster.nodes[3].kill()
    skipped = "2 of 2 partitions not rack-safe, and skipped"
    wait_for(lambda: skipped in run(*REBALANCE, "--check")[1], "the partitions to be skipped", SECONDS)
    for words in (REBALANCE, PLAN):
        check_equal(run(*words, "--check")[0], PENDING, "--check with skipped partitions")


def test_a_dedicated_controller_is_not_counted_as_safe(world):
    cluster = start(world)
    cost = cluster.items("cluster")[0]["domains"][0]["ifLost"]
    found = [cost[key] for key in ("quorumLost", "offlinePartitions", "offlinePartitionsAtLeast")]
    check_equal(found, [None, None, 0], "the cost of losing domain a")
    check_in("0 or 1", cluster.run("cluster"))


if __name__ == "__main__":
    main()
