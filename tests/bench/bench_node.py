# tests/bench/bench_node.py: rows of `dev bench` for one broker.
"""Each row returns the results of its rounds, by kind of broker, and the figures to take from them."""

import concurrent.futures
import random
import re
import resource
import string
import time
from collections.abc import Callable
from typing import Any

import harness
from bench_report import CPU, P50, P99, SPEED, THROUGHPUT, Figure

import wire

START_SECONDS_MAX = 120
JAVA_PRODUCERS = 2
MANY_PARTITIONS = 20_000
TOUCHED_MEBIBYTES_MAX = 6144
BATCHES_16K = {"batch-bytes": 16384, "connections": 8, "depth": 5}
ONE_RECORD = {"batch-bytes": 1024, "record-bytes": 1024, "connections": 64, "depth": 1}
LARGE = {"batch-bytes": 1000000, "connections": 8, "depth": 2}
ROWS = {
    "start": "process start to first acknowledgement",
    "partitions": "20,000 partitions",
    "memory": "resident memory",
    "16k": "2 GiB of 16 KiB batches, 8 connections × 5 in flight",
    "1m": "2 GiB of 1 MB requests, 8 × 2",
    "small": "250 MiB, one 1 KiB record a request, 64 × 1",
    "zstd": "like `16k`, 768 MiB before zstd compression",
    "lz4": "the same with lz4",
    "fsync": "like `small`, 40 MiB, `flush.messages=1`, 64 partitions",
    "sustained": "like `16k`, 20 GiB; the disk is the limit",
    "java": "two `kafka-producer-perf-test`, 1 KiB records",
    "fetch": "1 MiB fetches from the page cache, 2 × 1",
    "latency": "end to end, 1,000 records/s",
}
Result = dict[str, float]
Measured = tuple[dict[str, list[Result]], tuple[Figure, ...]]


def producing(bench: Any, load: dict[str, Any], mebibytes: int, configs: Any = ()) -> Callable[[Any], Result]:
    """One round into a new topic."""
    load = {"partitions": 16, "acks": 1, "mebibytes": bench.mib(mebibytes), **load}

    def measure(broker: Any) -> Result:
        topic = bench.topic(broker, load["partitions"], configs)
        bench.touch_memory(min(2 * load["mebibytes"] + 256, TOUCHED_MEBIBYTES_MAX))
        result: Result = bench.measured(broker, lambda: bench.load("produce", broker, topic=topic, **load))
        bench.delete(broker, topic)
        return result

    return measure


def first_ack(broker: Any) -> float:
    """Starts the broker; the seconds until it acknowledges a record."""
    started = time.monotonic()
    broker.start(wait=False)
    while time.monotonic() - started < START_SECONDS_MAX:
        try:
            with wire.Connection(broker.port) as connection:
                connection.create_topic("first")
                while connection.produce("first", wire.batch([b"x"]))[0]:
                    time.sleep(0.0005)
                return time.monotonic() - started
        except (OSError, wire.Closed):
            harness.check(broker.alive(), f"{broker.kind} ended before it was ready")
            time.sleep(0.001)
    raise harness.Failure(f"{broker.kind} took no record within {START_SECONDS_MAX} s")


class Rows:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

    def measures(self) -> dict[str, Callable[[], Measured]]:
        return {
            "memory": self.memory,
            "16k": lambda: self.replay(BATCHES_16K, 2048),
            "1m": lambda: (self.replay(LARGE, 2048)[0], (*THROUGHPUT, Figure("p999_us", "p99.9", "ms", 1e-3))),
            "small": lambda: self.replay(ONE_RECORD, 250),
            "zstd": lambda: self.replay({**BATCHES_16K, "codec": "zstd"}, 768, 3),
            "lz4": lambda: self.replay({**BATCHES_16K, "codec": "lz4"}, 768, 3),
            "fsync": lambda: self.replay({**ONE_RECORD, "partitions": 64}, 40, 3, (("flush.messages", "1"),)),
            "sustained": self.sustained,
            "java": self.java,
            "fetch": self.fetch,
            "latency": self.latency,
            "start": self.start,
            "partitions": self.partitions,
        }

    def replay(self, load: dict[str, Any], mebibytes: int, rounds: int | None = None, configs: Any = ()) -> Measured:
        measure = producing(self.bench, load, mebibytes, configs)
        return self.bench.compare(self.bench.single_nodes(), measure, rounds), THROUGHPUT

    def sustained(self) -> Measured:
        brokers = self.bench.single_nodes()
        for broker in brokers.values():
            self.bench.warm(broker, producing(self.bench, BATCHES_16K, 2048))
        return self.bench.alternate(brokers, producing(self.bench, BATCHES_16K, 20480)), THROUGHPUT

    def memory(self) -> Measured:
        def measure(broker: Any) -> Result:
            idle = broker.resident_kib()
            producing(self.bench, BATCHES_16K, 2048)(broker)
            return {"idle": idle, "after": broker.resident_kib()}

        self.bench.drop_all()
        figures = (Figure("idle", "idle", "MiB", 1 / 1024), Figure("after", "after 2 GiB", "MiB", 1 / 1024))
        return self.bench.alternate(self.bench.single_nodes(), measure, 1), figures

    def fetch(self) -> Measured:
        brokers, mebibytes = self.bench.single_nodes(), self.bench.mib(4096)
        topics = {broker: self.bench.topic(broker) for broker in brokers.values()}
        for broker, topic in topics.items():
            self.bench.load("produce", broker, topic=topic, partitions=16, mebibytes=512, **BATCHES_16K)
        load = {"partitions": 16, "connections": 2, "depth": 1, "max-bytes": 1 << 20, "mebibytes": mebibytes}

        def measure(broker: Any) -> Result:
            result: Result = self.bench.measured(
                broker, lambda: self.bench.load("fetch", broker, topic=topics[broker], **load)
            )
            harness.check(result["bytes"] > 0.9 * mebibytes * (1 << 20), "fetches came back short")
            return result

        results = self.bench.compare(brokers, measure)
        for broker, topic in topics.items():
            self.bench.delete(broker, topic)
        return results, THROUGHPUT

    def latency(self) -> Measured:
        def measure(broker: Any) -> Result:
            topic = self.bench.topic(broker, 1)
            result: Result = self.bench.measured(
                broker, lambda: self.bench.load("latency", broker, topic=topic, partitions=1, rate=1000, seconds=4)
            )
            self.bench.delete(broker, topic)
            return result

        return self.bench.compare(self.bench.single_nodes(), measure, 3, paced=True), (P50, P99)

    def perf_test(self, broker: Any, topic: str) -> Result:
        """The rate counts from when the tool's JVM is warm. Payloads come from a file: drawing random letters
        would cost the tool more than a record costs the broker. CPU counts for all records."""
        records, warm_records = int(400_000 * self.bench.scale), 300_000
        payloads = self.bench.folder / "payloads"
        if not payloads.exists():
            letters = random.Random(1)
            payloads.write_text("\n".join("".join(letters.choices(string.ascii_uppercase, k=1024)) for _ in range(500)))
        command = [harness.KAFKA, "tool", "producer-perf-test", "--topic", topic, "--payload-file", payloads]
        command += ["--num-records", records + warm_records, "--warmup-records", warm_records, "--throughput", -1]
        command += ["--bootstrap-server", broker.server]

        def produce(_: int) -> tuple[float, float]:
            steady = next(line for line in harness.command(command, timeout=600).splitlines()[::-1] if "steady" in line)
            rate, p99 = (re.findall(rf"([\d.]+) {unit}", steady)[0] for unit in ("records/sec", "ms 99th"))
            return float(rate), float(p99)

        before, started = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(JAVA_PRODUCERS) as pool:
            rates, p99s = zip(*pool.map(produce, range(JAVA_PRODUCERS)), strict=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        sent = JAVA_PRODUCERS * (records + warm_records)
        return {
            "bytes": sent * 1024,
            "requests": sent,
            "seconds": time.monotonic() - started,
            "mb_per_s": sum(rates) * 1024 / 1e6,
            "p99_us": 1000 * max(p99s),
            "client_cpu_s": after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime,
        }

    def java(self) -> Measured:
        def measure(broker: Any) -> Result:
            topic = self.bench.topic(broker)
            self.bench.touch_memory(4096)
            result: Result = self.bench.measured(broker, lambda: self.perf_test(broker, topic))
            self.bench.delete(broker, topic)
            return result

        return self.bench.compare(self.bench.single_nodes(), measure, 3), (SPEED, P99, CPU)

    def start(self) -> Measured:
        def measure(kind: str) -> Result:
            broker = self.bench.new(kind).format()
            empty = first_ack(broker)
            self.bench.load("produce", broker, topic="first", partitions=1, mebibytes=self.bench.mib(512), **LARGE)
            broker.kill()
            crashed = first_ack(broker)
            self.bench.drop(broker)
            return {"empty": empty, "crashed": crashed}

        self.bench.drop_all()
        results = self.bench.alternate({kind: kind for kind in self.bench.kinds_of_row()}, measure, 3)
        return results, (Figure("empty", "empty", "s"), Figure("crashed", "512 MiB after kill -9", "s"))

    def partitions(self) -> Measured:
        self.bench.drop_all()
        count, broker = max(1000, int(MANY_PARTITIONS * self.bench.scale)), self.bench.new("millrace").format().start()
        for at in range(0, count, 1000):
            with wire.Connection(broker.port, timeout=60) as connection:
                error, text = connection.create_topic(f"many-{at}", min(1000, count - at))
            harness.check_equal(error, 0, f"create many-{at}: {text}")

        def serves_last() -> bool:
            try:
                with wire.Connection(broker.port, timeout=5) as connection:
                    return bool(
                        connection.list_offset(f"many-{(count - 1) // 1000 * 1000}", (count - 1) % 1000)[0] == 0
                    )
            except (OSError, wire.Closed):
                harness.check(broker.alive(), "Millrace ended before it was ready")
                return False

        harness.wait_for(serves_last, "the last partition", START_SECONDS_MAX)
        broker.stop()
        started = time.monotonic()
        broker.start(wait=False)
        harness.wait_for(serves_last, "the last partition after a restart", START_SECONDS_MAX)
        result = {"restart": time.monotonic() - started, "resident": broker.resident_kib() / 1024}
        self.bench.drop(broker)
        return {"millrace": [result]}, (Figure("resident", "resident", "MiB"), Figure("restart", "restart", "s"))
