# tests/bench/bench_fill.py: the row `fill` of `dev bench`: one `--balance` after a cluster has doubled.
"""The figures come from the brokers' own sizes and assignments before and after, not from the plan."""

import collections
import json
import random

import harness
from bench_report import Figure

import wire

TEXT = "from 3 brokers to 6 with one `--balance`; one topic has 90% of the bytes, in partitions of uneven size"
FIGURES = (
    Figure("deviation", "bytes per broker within", "% of even"),
    Figure("moved", "moved", "× the lower bound"),
)
MEBIBYTES = 256
TOPICS = {"large": (24, 0.9), "small": (40, 0.1), "empty": (50, 0.0)}  # partitions, and share of the bytes
BATCH_BYTES = 32 << 10


def fill(cluster, topic, partitions, size):
    with wire.Connection(cluster.port) as connection:
        harness.check_equal(connection.create_topic(topic, partitions, replication_factor=3)[0], 0, "create")
    cluster.command("health", "--wait", "60s", timeout=90)
    with wire.Connection(cluster.port) as connection:
        leaders = {part[1]: part[2] for part in connection.metadata([topic])["topics"][topic][1]}
    weights = random.Random(topic).choices(range(1, 11), k=partitions)
    batch = wire.batch([bytes(BATCH_BYTES)])
    for partition, weight in enumerate(weights):
        with wire.Connection(cluster.nodes[leaders[partition]].port) as connection:
            for _ in range(round(size * weight / sum(weights) / BATCH_BYTES)):
                harness.check_equal(connection.produce(topic, batch, partition, acks=-1)[0], 0, "produce")


def replicas_of(cluster):
    """(topic, partition, broker) to bytes."""
    return {
        (topic["name"], part["partition"], broker): part["size_bytes"]
        for topic in json.loads(cluster.command("cluster", "snapshot"))["topics"]
        for part in topic["partitions"]
        for broker in part["replicas"]
        if topic["name"] in TOPICS
    }


def measure(cluster):
    """`cluster` is a bench_balancer.GrowShrink that has not started. The new brokers' even share is the lower bound."""
    cluster.start(1, 2, 3)
    cluster.command("config", "set", "broker", "all", "balancer.mode=off")
    for topic, (partitions, share) in TOPICS.items():
        fill(cluster, topic, partitions, share * (cluster.bench.mib(MEBIBYTES) << 20))
    cluster.start(4, 5, 6)
    before = replicas_of(cluster)
    rebalance = ("rebalance-rackaware", "--balance", "--rebalancePlanDir", cluster.bench.folder)
    cluster.command(*rebalance)
    cluster.command(*rebalance, "--execute", timeout=600)
    after = replicas_of(cluster)
    held = collections.Counter()
    for (_, _, broker), size in after.items():
        held[broker] += size
    even = sum(before.values()) / len(cluster.nodes)
    return {
        "deviation": 100 * max(abs(held[broker] - even) for broker in cluster.nodes) / even,
        "moved": sum(size for replica, size in after.items() if replica not in before) / (3 * even),
    }
