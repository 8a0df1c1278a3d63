# tests/bench/bench_damage.py: `dev bench damage BINARY`; what the checks for damage cost, and how fast a repair is.
"""BINARY is a release without these checks. Each line has the values of all rounds."""

import os
import time

from bench_disk import MIB, OLD, RATE, RECORDS_OF_MEBIBYTE, SECONDS
from cluster import Cluster
from harness import wait_for
from record_fixtures import Record

import wire

MEBIBYTES = 1024
PARTITIONS = 4


def show(what, results, digits=3):
    for name, values in results.items():
        print(f"{what}, {name}: {' '.join(f'{value:.{digits}g}' for value in sorted(values))}", flush=True)


def restarts(bench):
    """A broker with 1,000 segments starts, and a consumer reads them once from the page cache."""
    brokers = bench.single_nodes()
    topics = {broker: bench.topic(broker, PARTITIONS, [("segment.bytes", str(MIB))]) for broker in brokers.values()}
    for broker, topic in topics.items():
        bench.load("produce", broker, topic=topic, partitions=PARTITIONS, mebibytes=MEBIBYTES, **OLD)
    reading = {"max-bytes": MIB, "offset-step": RECORDS_OF_MEBIBYTE, "offset-steps": MEBIBYTES // PARTITIONS}

    def measure(broker):
        broker.stop()
        began = time.monotonic()
        broker.start()
        took = time.monotonic() - began
        read = bench.load(
            "fetch",
            broker,
            topic=topics[broker],
            partitions=PARTITIONS,
            mebibytes=MEBIBYTES // 2,
            connections=1,
            depth=1,
            **reading,
        )
        return took, read["bytes"] / read["seconds"] / 1e9

    results = bench.alternate(brokers, measure)
    for place, what in enumerate(("start in s", "first read in GB/s")):
        show(what, {kind: [pair[place] for pair in pairs] for kind, pairs in results.items()})
    brokers["earlier"].stop()
    return brokers["millrace"]


def scrubbing(bench, broker):
    defaults = dict(broker.settings)

    def p99(settings):
        broker.stop().settings = defaults | settings
        broker.write_config()
        topic = bench.topic(broker.start(), 1)
        return bench.load("latency", broker, topic=topic, partitions=1, rate=RATE, seconds=SECONDS)["p99_us"] / 1000

    modes = {"scrubbing": {"log.scrub.interval.ms": "100"}, "not scrubbing": {"log.scrub.bytes.per.second": "0"}}
    show("end-to-end p99 in ms", bench.alternate(modes, p99))


def handing_over(bench):
    """From the read that finds the damage until the brokers name another leader."""
    cluster, times = Cluster(bench.worlds["millrace"], name="damaged"), []
    for topic in (f"_checked{number}" for number in range(bench.rounds)):  # every read of such a topic is checked
        cluster.create(topic)
        cluster.append(topic, [Record(None, b"v" * 100)])
        leader = cluster.leader(topic)
        with next((cluster.nodes[leader].data / f"{topic}-0").glob("*.log")).open("r+b") as file:
            os.pwrite(file.fileno(), b"x", 100)
        began = time.monotonic()
        with wire.Connection(cluster.nodes[leader].port) as connection:
            connection.fetch(topic, 0, 0)
        wait_for(lambda t=topic, damaged=leader: cluster.leader(t) != damaged, "an intact leader")
        times.append(time.monotonic() - began)
    show("intact leader in s", {"millrace": times})


def run(bench):
    bench.measuring = "damage"
    scrubbing(bench, restarts(bench))
    bench.drop_all()
    handing_over(bench)
