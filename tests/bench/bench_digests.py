# tests/bench/bench_digests.py: `dev bench digests BINARY`; what the comparison of replicas costs.
"""BINARY is a release whose scrubber compares nothing. Two brokers have the same GiB."""

import itertools
import pathlib
import time

from bench_damage import MEBIBYTES, show
from bench_disk import MIB, OLD, RATE, SECONDS
from bench_mirror import cpu_of
from cluster import Cluster
from harness import wait_for

SCRUBBING = {"log.scrub.interval.ms": 100, "log.initial.task.delay.ms": 0}
RETENTION = {"log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0, "log.segment.delete.delay.ms": 0}
FAST = {"log.scrub.bytes.per.second": 128 * MIB}


def loopback_bytes():
    return int(pathlib.Path("/proc/net/dev").read_text().split("lo:")[1].split()[0])


def start_with(cluster, settings):
    for number in cluster.nodes:
        cluster.by_node[number] = settings
        cluster.write_config(number)
    cluster.start(*cluster.nodes)
    cluster.wait_until_all_in_sync()


def stop(cluster):
    for number in (2, 1):
        cluster.nodes[number].stop()


def filled(bench, kind):
    cluster = Cluster(bench.worlds[kind], 2, controllers=[1], **bench.cluster_options(kind))
    cluster.create("t", replicas=[[1, 2]], segment_bytes=128 * MIB)
    bench.load("produce", cluster.nodes[1], topic="t", partitions=1, mebibytes=MEBIBYTES, acks=-1, **OLD)
    if kind == "millrace":
        before = loopback_bytes()
        cluster.run("log", "verify", "--replicas", "t")
        show("KiB on loopback while 1 GiB is compared", {kind: [(loopback_bytes() - before) / 1024]})
    stop(cluster)
    return cluster


def scrub_cpu(cluster):
    def totals():
        read = sum(cluster.metrics(number)["millrace_log_scrubbed_bytes_total"] for number in cluster.nodes)
        return cpu_of(*(node.process for node in cluster.nodes.values())), read / (1024 * MIB)

    start_with(cluster, SCRUBBING | FAST)
    before = totals()
    time.sleep(2 * SECONDS)
    cpu, gibibytes = (after - earlier for after, earlier in zip(totals(), before, strict=True))
    stop(cluster)
    return cpu / gibibytes


def space_after_retention(cluster):
    """All files of the follower, once retention has halved the log."""
    start_with(cluster, RETENTION)
    cluster.run("config", "set", "topic", "t", f"retention.bytes={MEBIBYTES // 2 * MIB}")
    data = cluster.nodes[2].data

    def has_deleted():
        bases = [cluster.local_segments(number, "t") for number in cluster.nodes]
        return bases[0] == bases[1] and bases[0][0] > 0 and not any(data.glob("t-0/*.log.deleted"))

    wait_for(has_deleted, "retention")
    stop(cluster)
    return sum(path.stat().st_blocks for path in data.rglob("*")) * 512 / MIB


def run(bench):
    bench.measuring = "digests"
    clusters = {kind: filled(bench, kind) for kind in ("millrace", "earlier")}
    probes = itertools.count()

    def p99(cluster):
        start_with(cluster, SCRUBBING)
        topic = f"probe-{next(probes)}"  # the consumer would count an earlier round's records
        cluster.create(topic, replicas=[[1]])
        result = bench.load("latency", cluster.nodes[1], topic=topic, partitions=1, rate=RATE, seconds=SECONDS)
        stop(cluster)
        return result["p99_us"] / 1000

    show("end-to-end p99 in ms beside the scrubber", bench.alternate(clusters, p99))
    show("CPU seconds for each scrubbed GiB", bench.alternate(clusters, scrub_cpu))
    show("MiB on a follower after retention", {kind: [space_after_retention(one)] for kind, one in clusters.items()})
