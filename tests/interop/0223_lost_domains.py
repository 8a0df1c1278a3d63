#!/usr/bin/env python3
# tests/interop/0223_lost_domains.py: automatic repair after the loss of a domain or of a broker's disk.
"""A domain that stays down, a domain whose brokers are unregistered, and a broker that returns empty."""

import shutil
import struct

from cluster import SECONDS
from harness import check, check_equal, main, wait_for

import balancer
import plans
import wire

UNREGISTER_BROKER = 64
HOUR = 3_600_000
REPAIR_DELAY = "dead.broker.repair.delay.ms"


def wait_for_replicas(cluster, topic, suit, what):
    def reached():
        partitions = cluster.partitions(topic).values()
        return all(set(replicas) == set(isr) and suit(set(replicas)) for _, replicas, isr in partitions)

    wait_for(reached, f"{topic} to be {what}", SECONDS)


def test_a_domain_is_lost_and_returns(world):
    racks = dict(enumerate(["FD0UD0", "FD1UD1", "FD2UD2", "FD0UD3"], 1))
    cluster = balancer.start(world, 4, racks, **{REPAIR_DELAY: 2000})
    balancer.create(cluster, "t", 4, 32)
    load = balancer.Load(cluster, "t")
    cluster.nodes[2].kill()
    balancer.wait_for_state(cluster, "waiting", "more before a repair in the remaining domains")
    wait_for_replicas(cluster, "t", lambda ids: ids == {1, 3, 4}, "repaired")
    cluster.start(2)
    wait_for_replicas(cluster, "t", lambda ids: ids in ({1, 2, 3}, {2, 3, 4}), "separated again")
    load.check_records()


def check_unregistered_domain(world, plan_replicas):
    settings = {"balancer.mode": "off", REPAIR_DELAY: HOUR}
    cluster = balancer.start(world, 4, dict(enumerate("aabbaa", 1)), **settings)
    cluster.create(plans.PLAN_TOPIC, replicas=[plan_replicas], cleanup_policy="compact", min_insync_replicas=2)
    cluster.create("t", replicas=[[1, 3, 2, 4], [4, 2, 3, 1]], min_insync_replicas=3)
    cluster.produce("t", wire.batch([b"before"]))
    for number in (3, 4):
        cluster.nodes[number].kill()
        with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
            connection.ask(UNREGISTER_BROKER, 0, struct.pack(">ib", number, 0), header=2)
    cluster.configure(balancer_mode="continuous")
    if 1 in plan_replicas:
        balancer.wait_for_state(cluster, "waiting", "too few brokers remain")
        cluster.add(5)
        cluster.wait_until_in_sync("t", [1, 2, 5])  # enough for producers
        cluster.add(6)
    else:
        cluster.add(5, 6)
    wait_for_replicas(cluster, "t", lambda ids: ids == {1, 2, 5, 6}, "repaired")
    cluster.produce("t", wire.batch([b"after"]))
    check_equal(list(cluster.read("t").values()), [b"before", b"after"], "the records")
    return cluster


def test_unregistered_domain_with_the_plan_topic_below_min_isr(world):
    cluster = check_unregistered_domain(world, [3, 4, 1])
    check(any("(unregistered)" in plan["reason"] for plan in plans.by_id(cluster).values()), "a plan has repaired t")


def test_unregistered_domain_with_the_whole_plan_topic(world):
    """No broker can run a plan, so the controller repairs."""
    check_unregistered_domain(world, [3, 4])


def start_refill(world):
    """Broker 3 needs several minutes for t at this throttle."""
    rates = {"balancer.throttle.min.rate": 50_000, "balancer.throttle.max.rate": 50_000}
    cluster = balancer.start(world, 4, None, **{"balancer.mode": "repair", REPAIR_DELAY: HOUR} | rates)
    cluster.create(plans.PLAN_TOPIC, replicas=[[1, 2, 3]], cleanup_policy="compact", min_insync_replicas=2)
    # Another throttle holds the copy back until the plan has begun, however fast the machine is.
    held = {"follower_replication_throttled_replicas": "*"}
    for topic, min_isr in (("t", 2), ("strict", 3)):
        cluster.create(topic, replicas=[[1, 2, 3]], min_insync_replicas=min_isr, **held)
        for _ in range(200):
            cluster.produce(topic, wire.batch([b"x" * 64_000]))
    cluster.configure(follower_replication_throttled_rate=50_000)
    cluster.nodes[3].kill()
    shutil.rmtree(cluster.log_dirs(3)[0])
    cluster.format(3)
    cluster.start(3)
    plan = balancer.wait_for_state(cluster, "moving", "throttle the copies of 1 partition")["plan"]["id"]
    wait_for(lambda: throttled_leaders(cluster), "the plan's throttle", SECONDS)
    for topic in ("t", "strict"):
        cluster.run("config", "set", "topic", topic, "follower.replication.throttled.replicas=9:9")
    cluster.wait_until_in_sync("strict")
    check(not cluster.is_in_sync("t"), "t is still being copied")
    return cluster, plan


def throttled_leaders(cluster):
    configs = {item["key"]: item["value"] for item in cluster.items("config", "get", "topic", "t")}
    return configs.get("leader.replication.throttled.replicas")


def test_an_empty_disk_is_filled_with_the_throttle(world):
    cluster, plan = start_refill(world)
    cluster.configure(balancer_throttle_min_rate=10**8, balancer_throttle_max_rate=10**8)
    cluster.configure(follower_replication_throttled_rate=10**8)
    plans.wait_for_state(cluster, plan, "done")
    cluster.wait_until_in_sync("t")
    check(not throttled_leaders(cluster), "the throttle is removed")


def test_that_throttle_ends_below_min_isr(world):
    cluster, plan = start_refill(world)
    cluster.nodes[2].kill()
    plans.wait_for_state(cluster, plan, "cancelled")
    cluster.wait_until_in_sync("t", [1, 3])


if __name__ == "__main__":
    main()
