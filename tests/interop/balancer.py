# tests/interop/balancer.py: the balancer of a test cluster, and a producer that loads it.
"""One dedicated controller and any number of brokers, so that a test may stop every broker."""

import collections
import re
import threading

from cluster import SECONDS
from harness import check, check_equal, wait_for

import plans
import wire

SETTINGS = {
    "balancer.mode": "continuous",
    "balancer.delay.ms": 500,
    "balancer.disk.high.water.percent": 100,  # the disk of this machine may be nearly full
    "balancer.imbalance.percent": 1000,  # no plans for leaders or bytes between the plans that a test expects
}


def start(world, brokers, racks, **options):
    return plans.start(world, brokers, racks, **SETTINGS | options)


def create(cluster, topic, partitions, kibibytes):
    """With three replicas, and at least so much data in each partition."""
    cluster.create(topic, partitions, 3)
    batch = wire.batch([b"x" * 16000])
    for index in range(partitions):
        for _ in range(kibibytes // 16):
            cluster.produce(topic, batch, index)


def metrics(cluster, number):
    """The balancer's series, with their labels, to their values."""
    prefix, found = "millrace_balancer_", cluster.metrics(number)
    return {series.removeprefix(prefix): value for series, value in found.items() if series.startswith(prefix)}


def counts(cluster, topic):
    return collections.Counter(number for replicas in cluster.assignment(topic).values() for number in replicas)


def status(cluster):
    return cluster.items("balancer", "status")[0]


def wait_for_state(cluster, state, reason="", **fields):
    """Returns the status once it has this state and these fields, and its reason contains the text."""
    seen = []

    def reached():
        seen[:] = [status(cluster)]
        wanted = {"state": state, **fields}
        return wanted.items() <= seen[0].items() and reason in seen[0]["reason"]

    try:
        wait_for(reached, f"the balancer to be {state} ({reason!r}, {fields})", SECONDS)
    except AssertionError as failure:
        check(False, f"{failure}; it is {seen}")
    return seen[0]


class Load:
    """Writes numbered records with acks=all to every partition in turn, until check_records()."""

    def __init__(self, cluster, topic):
        self.cluster, self.topic = cluster, topic
        self.acknowledged = 0
        self.isrs = set()
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        cluster.world.at_end(self.stopping.set)

    def run(self):
        while not self.stopping.wait(0.02):
            try:
                partitions = self.cluster.partitions(self.topic, min(self.cluster.living()))
                self.isrs = self.isrs | {(frozenset(ids), frozenset(isr)) for _, ids, isr in partitions.values()}
                index = self.acknowledged % len(partitions)
                batch = wire.batch([f"record {self.acknowledged} ".encode().ljust(200, b"x")])
                with wire.Connection(self.cluster.nodes[partitions[index][0]].port) as connection:
                    self.acknowledged += connection.produce(self.topic, batch, index, acks=-1)[0] == 0
            except (OSError, wire.Closed, KeyError, AttributeError, ValueError):
                continue  # a broker is down, or is being stopped

    def check_isrs(self):
        """Every ISR so far had three replicas, counting those that an early failover has removed."""
        seen, silent = self.isrs, self.cluster.silent_brokers()
        small = [set(isr) for replicas, isr in seen if len(isr | (silent & replicas)) < 3]
        check_equal(small, [], "ISRs of fewer than three replicas")

    def check_records(self):
        check(self.thread.is_alive(), "the producer has ended early")
        self.stopping.set()
        self.thread.join()
        check(self.acknowledged > 0, "no record was acknowledged")
        lines = self.cluster.run("consume", self.topic, "--from", "earliest", "--exit", "--contains", "record ")
        stored = {int(number) for number in re.findall(r"record (\d+) ", lines)}
        check_equal(set(range(self.acknowledged)) - stored, set(), "acknowledged records that are lost")
