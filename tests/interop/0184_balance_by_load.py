#!/usr/bin/env python3
# tests/interop/0184_balance_by_load.py: `--balance` gives a new broker data, and the balancer keeps what users did.
"""Four brokers and a dedicated controller."""

import json

from cluster import SECONDS
from harness import check, check_equal, check_in, main, wait_for

import balancer
import plans

RACKS = {1: "a", 2: "b", 3: "c", 4: "d"}
ON_THREE = [[1, 2, 3], [2, 3, 1], [3, 1, 2]] * 4


def rebalance(cluster, *options):
    """Returns the plan as text and as JSON, once it has run."""
    words = ("rebalance-rackaware", "--rebalancePlanDir", cluster.world.folder, "--disk-high-water", "1", *options)
    text = cluster.run(*words)
    plan = json.loads(cluster.run(*words, "-o", "json"))
    cluster.run(*words, "--execute")
    return text, plan


def holds_of(status, field):
    return [hold["cause"] for hold in status[field]]


def test_the_balancer_keeps_a_balance_and_an_emptied_broker(world):
    cluster = plans.start(world, 4, RACKS, **balancer.SETTINGS | {"balancer.mode": "off"})
    cluster.create("idle", replicas=ON_THREE * 2)
    cluster.create("busy", replicas=ON_THREE)
    for partition in range(len(ON_THREE)):
        cluster.run("produce", "busy", "-q", "-p", partition, stdin=("x" * 999 + "\n") * 200)

    text, plan = rebalance(cluster, "--balance")
    check_in("BYTES", text)
    new = next(row for row in plan["brokers"] if row["id"] == 4)
    check_equal((new["replicas_before"], new["replicas_after"], new["bytes_before"]), (0, 27, 0), "the new broker")
    check(new["leaders_after"] > 0 and new["bytes_after"] >= 9 * 200_000, f"its leaders and bytes: {new}")
    wait_for(lambda: set(balancer.counts(cluster, "busy").values()) == {9}, "an even share of the data", SECONDS)

    balanced = cluster.assignment("busy")
    cluster.configure(balancer_mode="continuous")
    check_equal(holds_of(balancer.wait_for_state(cluster, "balanced"), "placed"), ["placed"], "the holds")
    check_equal(cluster.assignment("busy"), balanced, "the assignment with the balancer on")

    rebalance(cluster, "--away-from", 4)
    wait_for(lambda: holds_of(balancer.status(cluster), "holds") == ["emptied"], "the hold", SECONDS)
    balancer.wait_for_state(cluster, "balanced")
    check_in("emptied broker 4", cluster.run("balancer", "status"))
    check_equal(balancer.counts(cluster, "busy")[4], 0, "replicas on the emptied broker")
    cluster.run("balancer", "resume", "--forget")
    wait_for(lambda: balancer.counts(cluster, "busy")[4] == 9, "the balancer to fill the broker", SECONDS)

    # A drain keeps the broker empty by its cordon, and leaves no hold.
    cluster.run("broker", "drain", 4, "--yes")
    cluster.run("broker", "undrain", 4)
    wait_for(lambda: balancer.counts(cluster, "busy")[4] == 9, "the balancer to fill the undrained broker", SECONDS)


if __name__ == "__main__":
    main()
