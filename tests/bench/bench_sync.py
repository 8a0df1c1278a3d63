# tests/bench/bench_sync.py: `dev bench sync [PART]`; topics with flush.messages=1.
"""With --earlier FILE, that build takes turns with this one. Rounds are long enough for checkpoints of the journal."""

import pathlib
import time
import urllib.request
from collections.abc import Callable
from typing import Any

import bench_cluster
import bench_report
import harness
from bench_node import BATCHES_16K, LARGE, ONE_RECORD, Measured, Result, first_ack
from bench_report import P50, P99, THROUGHPUT, Figure

SYNCED = (("flush.messages", "1"),)
SYNCS = Figure("syncs", "device flushes", "per 1,000 acknowledgements")
PARTS = {
    "small": "1 KiB, 64 partitions",
    "many": "1 KiB, 1,000 partitions",
    "rf3": "1 KiB, 64 partitions, three replicas",
    "16k": "16 KiB batches, 64 partitions",
    "64k": "64 KiB batches, 64 partitions",
    "1m": "1 MB requests, 16 partitions",
    "lone": "one producer, three replicas",
    "start": "start after kill -9 with 1,000 partitions and half-full journals",
    "kafka": "like `small`, beside Kafka without syncs",
}
JOURNAL_BYTES = 256 << 20


def device_flushes(path: pathlib.Path) -> int:
    """Cache flushes that the kernel has sent to the disk; 0 where it does not tell."""
    device = path.stat().st_dev
    stat = pathlib.Path(f"/sys/dev/block/{device >> 8 & 0xFFF}:{device & 0xFF | device >> 12 & 0xFFF00}/stat")
    fields = stat.read_text().split() if stat.exists() else []
    return int(fields[15]) if len(fields) > 15 else 0


def produce(bench: Any, broker: Any, topic: str, load: dict[str, Any], mebibytes: int) -> Result:
    # A partition's first append also syncs its folder.
    first = max(1, 4 * load["partitions"] * load["batch-bytes"] >> 20)
    target = None if "leaders" in load else broker
    bench.load("produce", target, topic=topic, mebibytes=first, **load)
    before = device_flushes(bench.folder)
    result: Result = bench.measured(
        broker, lambda: bench.load("produce", target, topic=topic, mebibytes=bench.mib(mebibytes), **load)
    )
    result["syncs"] = 1000 * (device_flushes(bench.folder) - before) / result["requests"]
    return result


def on_one_broker(bench: Any, load: dict[str, Any], partitions: int, mebibytes: int) -> Measured:
    def measure(broker: Any) -> Result:
        topic = bench.topic(broker, partitions, () if broker.kind == "kafka" else SYNCED)
        bench.touch_memory(2 * mebibytes + 256)
        result = produce(bench, broker, topic, {**load, "partitions": partitions, "acks": 1}, mebibytes)
        bench.delete(broker, topic)
        return result

    return bench.compare(bench.single_nodes(), measure), (*THROUGHPUT, SYNCS)


def on_three_brokers(bench: Any, partitions: int, work: Callable[[Any, str, str], Result]) -> dict[str, list[Result]]:
    def prepare(node: Any) -> None:
        node.settings["log.flush.interval.messages"] = "1"

    def measure(cluster: Any) -> Result:
        topic = bench.sections["cluster"].topic(cluster, partitions)
        result = work(cluster, topic, ",".join(map(str, cluster.leaders(topic))))
        bench.delete(cluster, topic)
        return result

    clusters = bench.use("synced clusters", lambda kind: bench_cluster.Cluster(bench, kind, prepare))
    results: dict[str, list[Result]] = bench.compare(clusters, measure)
    return results


def replicated(bench: Any) -> Measured:
    def work(cluster: Any, topic: str, leaders: str) -> Result:
        load = {**ONE_RECORD, "connections": 63, "partitions": 64, "acks": -1, "leaders": leaders}
        return produce(bench, cluster, topic, load, 128)

    return on_three_brokers(bench, 64, work), (*THROUGHPUT, SYNCS)


def lone_producer(bench: Any) -> Measured:
    def work(cluster: Any, topic: str, leader: str) -> Result:
        load = {**ONE_RECORD, "connections": 1, "partitions": 1, "acks": -1, "leaders": leader}
        return produce(bench, cluster, topic, load, 4)

    return on_three_brokers(bench, 1, work), (P50, P99)


def journal_used_bytes(broker: Any) -> float:
    with urllib.request.urlopen(f"{broker.settings['admin.listeners']}/metrics", timeout=10) as answer:
        lines = answer.read().decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith("millrace_journal_used_bytes"))


def start_after_crash(bench: Any) -> Measured:
    """A checkpoint begins at half of a journal, so that is as full as it gets while the disk keeps up."""

    def measure(kind: str) -> Result:
        broker = bench.new(kind, **{"admin.listeners": f"http://127.0.0.1:{harness.free_ports(1)[0]}"})
        topic = bench.topic(broker.format().start(), 1000, SYNCED)
        for mebibytes in (8, 96):
            bench.load("produce", broker, topic=topic, partitions=1000, acks=1, mebibytes=mebibytes, **ONE_RECORD)
        used = journal_used_bytes(broker)
        broker.kill()
        began = time.monotonic()
        first_ack(broker)
        result = {"seconds": time.monotonic() - began, "used": 100 * used / JOURNAL_BYTES}
        bench.drop(broker)
        return result

    bench.drop_all()
    results = bench.alternate({kind: kind for kind in bench.kinds}, measure)
    bench.say(f"start: the journals were {results['millrace'][0]['used']:.0f}% full")
    return results, (Figure("seconds", "", "s"),)


def run(bench: Any, names: list[str]) -> None:
    measures: dict[str, Callable[[], Measured]] = {
        "small": lambda: on_one_broker(bench, ONE_RECORD, 64, 256),
        "many": lambda: on_one_broker(bench, ONE_RECORD, 1000, 256),
        "rf3": lambda: replicated(bench),
        "16k": lambda: on_one_broker(bench, {**BATCHES_16K, "connections": 64, "depth": 1}, 64, 1024),
        "64k": lambda: on_one_broker(bench, {"batch-bytes": 65536, "connections": 64, "depth": 1}, 64, 1024),
        "1m": lambda: on_one_broker(bench, LARGE, 16, 1024),
        "lone": lambda: lone_producer(bench),
        "start": lambda: start_after_crash(bench),
        "kafka": lambda: on_one_broker(bench, ONE_RECORD, 64, 256),
    }
    kinds, bench.measuring = bench.kinds, "sync"
    for name in names or PARTS:
        bench.kinds = [kind for kind in kinds if kind != ("earlier" if name == "kafka" else "kafka")]
        bench_report.print_row(bench_report.make_row(name, PARTS[name], *measures[name]()))
