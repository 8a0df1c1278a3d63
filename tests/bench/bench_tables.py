# tests/bench/bench_tables.py: rows of `dev bench` for tables and de-duplication.
"""One broker writes tables into a directory. Progress is read from the Delta log itself, as a reader would see it."""

import contextlib
import json
import os
import pathlib
import sys
import threading
import time

import harness
import object_stores
import spark
import table_readers
from bench_report import Figure
from cluster import Cluster
from record_fixtures import Record
from store_proxy import StoreProxy

import wire

sys.path.insert(0, str(harness.ROOT / "tests/demo"))
import fleet

ROWS = {
    "table-json": "1,000,000 JSON events of ten fields into a table",
    "table-raw": "the same as raw values",
    "table-spark": "Spark 3.5 streams the same JSON into Delta Lake, after two runs to warm it",
    "table-delay": "from acknowledged to readable, with a commit interval of 1 s",
    "table-failover": "the same for a record whose leader, one of three nodes, is killed after acknowledging it",
    "table-memory": "the worker's resident memory",
    "table-store-30ms": "300 busy tables in MinIO with 30 ms added to every request, and a commit interval of 10 s",
    "table-requests": "requests to that store for one table",
    "table-large-record": "the worker's peak memory with a record of 30 MB that compresses to little",
    "table-backfill": "end to end at 1,000 records/s, beside tables that catch up",
    "dedup": "a full window of 1,000,000 message ids, with 200-byte records",
}
EVENTS, PARTITIONS = 1_000_000, 4
MANY_TABLES, SLOW_TABLES, BACKFILLS = 100, 300, 3
DELAY_RECORDS, DELAY_RECORDS_PER_SECOND = 1000, 100
SPARK_WARM_RUNS = 2
DEDUP_CODECS = {"none": "uncompressed", "lz4": "lz4", "zstd": "zstd"}
POLL_SECONDS = 0.005
CAPTURE = (Figure("mb_per_cpu_s", "", "MB per CPU-second"), Figure("peak_kib", "peak memory", "MiB", 1 / 1024))


def cpu_seconds(pid):
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_kib(pid, name):
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().split(f"{name}:")[1].split()[0])


class Captured:
    """How many offsets a table's log says that it has."""

    def __init__(self, folder):
        self.log, self.version, self.offsets = folder / "_delta_log", 0, {}

    def count(self):
        while (entry := self.log / f"{self.version:020}.json").exists():
            for action in map(json.loads, entry.read_text().splitlines()):
                if "txn" in action and action["txn"]["appId"].rpartition(":")[2].isdigit():
                    self.offsets[action["txn"]["appId"]] = action["txn"]["version"]
            self.version += 1
        return sum(self.offsets.values())


def iceberg_rows(folder):
    metadata = folder / "_iceberg/metadata"
    try:
        version = int((metadata / "version-hint.text").read_text())
    except FileNotFoundError:
        return 0
    snapshots = json.loads((metadata / f"v{version}.metadata.json").read_text())["snapshots"]
    return max((int(snapshot["summary"]["total-records"]) for snapshot in snapshots), default=0)


class Rows:
    def __init__(self, bench):
        self.bench, self.lake, self.tables = bench, bench.folder / "lake", 0
        self.events, self.megabytes = int(EVENTS * bench.scale), 0.0

    def measures(self):
        return {
            "table-json": lambda: self.capture("json"),
            "table-raw": lambda: self.capture("raw"),
            "table-spark": self.spark,
            "table-delay": self.delay,
            "table-failover": self.failover,
            "table-memory": self.memory,
            "table-store-30ms": self.slow_store,
            "table-requests": self.requests,
            "table-large-record": self.large_record,
            "table-backfill": self.backfill,
            "dedup": self.dedup,
        }

    def ask(self, broker, *words):
        return harness.command([broker.world.millrace, *words, "-b", broker.server], timeout=300)

    def broker(self, topics=(), kind="millrace"):
        """A new broker, with the events in each of these topics."""
        self.bench.drop_all()
        self.lake.mkdir(exist_ok=True)
        broker = self.bench.new(kind, **{"table.url": self.lake.as_uri()}).format().start()
        source = self.bench.folder / "events"
        if topics and not source.exists():
            text = fleet.lines(fleet.events(0, self.events))
            self.megabytes = sum(len(line.split("\t")[1]) for line in text.splitlines()) / 1e6
            source.write_text(text)
        for topic in topics:
            self.ask(broker, "topic", "create", topic, "-p", PARTITIONS)
            self.ask(broker, "produce", topic, "-q", "-k", "\\t", "--file", source)
        return broker

    def enable(self, broker, topic, form, interval_ms=1000):
        self.tables += 1
        name = f"table-{self.tables}"
        configs = {"enable": "true", "format": form, "name": name, "commit.interval.ms": interval_ms}
        self.ask(broker, "topic", "alter", topic, *(w for k, v in configs.items() for w in ("-c", f"table.{k}={v}")))
        return Captured(self.lake / name)

    @staticmethod
    def worker(broker):
        lists = pathlib.Path(f"/proc/{broker.process.pid}/task").glob("*/children")
        (pid,) = (pid for path in lists for pid in path.read_text().split())
        return pid

    def rounds(self, measure, figures):
        results = self.bench.alternate({"millrace": None}, lambda _: measure(), 3)
        self.bench.drop_all()
        return results, figures

    def capture(self, form):
        def measure():
            broker = self.broker(["events"])
            before = cpu_seconds(broker.process.pid)
            table = self.enable(broker, "events", form)
            harness.wait_for(lambda: table.count() == self.events, "the table", 300)
            worker = self.worker(broker)
            cpu = cpu_seconds(broker.process.pid) - before + cpu_seconds(worker)
            return {"mb_per_cpu_s": self.megabytes / cpu, "peak_kib": memory_kib(worker, "VmHWM")}

        return self.rounds(measure, CAPTURE)

    def spark(self):
        broker, folder = self.broker(["events"]), self.bench.folder / "spark"
        folder.mkdir()
        job = spark.Job(
            broker.world,
            pathlib.Path(__file__).with_name("delta_job.py"),
            *(broker.server, "events", folder, SPARK_WARM_RUNS + min(3, self.bench.rounds)),
            jars=table_readers.spark_jars(),
            **{
                "sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
                "sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
                "sql.parquet.compression.codec": "zstd",
                "databricks.delta.snapshotPartitions": 1,
            },
        )
        harness.check_equal(job.process.wait(900), 0, "the exit code of Spark")
        result = json.loads((folder / "result.json").read_text())
        harness.check_equal(result["rows"], self.events, "rows of Spark's table")
        self.bench.drop_all()
        warm = result["cpu_s"][SPARK_WARM_RUNS:]
        rounds = [{"mb_per_cpu_s": self.megabytes / cpu, "peak_kib": result["peak_kib"]} for cpu in warm]
        return {"millrace": rounds}, CAPTURE

    def delay(self):
        def produce(broker, acknowledged):
            with wire.Connection(broker.port) as connection:
                started = time.monotonic()
                for number in range(DELAY_RECORDS):
                    time.sleep(max(0, started + number / DELAY_RECORDS_PER_SECOND - time.monotonic()))
                    connection.produce("events", wire.batch([b'{"n":%d}' % number]), acks=-1)
                    acknowledged.append(time.monotonic())

        def measure():
            broker, acknowledged, delta, iceberg = self.broker(), [], [], []
            self.ask(broker, "topic", "create", "events", "-p", 1)
            table = self.enable(broker, "events", "json")
            producer = threading.Thread(target=produce, args=(broker, acknowledged))
            producer.start()
            deadline = time.monotonic() + 120
            while min(len(delta), len(iceberg)) < DELAY_RECORDS and time.monotonic() < deadline:
                delta += [time.monotonic()] * (table.count() - len(delta))
                iceberg += [time.monotonic()] * (iceberg_rows(table.log.parent) - len(iceberg))
                time.sleep(POLL_SECONDS)
            producer.join()

            def percentile(readable, percent):
                delays = sorted(seen - sent for sent, seen in zip(acknowledged, readable, strict=True))
                return delays[len(delays) * percent // 100]

            return {"p99": percentile(delta, 99), "p50": percentile(delta, 50), "iceberg": percentile(iceberg, 99)}

        figures = (Figure("p99", "p99", "s"), Figure("p50", "p50", "s"), Figure("iceberg", "p99 in Iceberg", "s"))
        return self.rounds(measure, figures)

    def failover(self):
        def measure():
            self.bench.drop_all()
            self.lake.mkdir(exist_ok=True)
            world, record = self.bench.worlds["millrace"], Record(b"key", b'{"n":1}')
            cluster = Cluster(world, table_url=self.lake.as_uri(), **self.bench.cluster_options("millrace"))
            cluster.create("events")
            leader = cluster.nodes[cluster.leader("events")]
            table = self.enable(leader, "events", "json")
            cluster.append("events", [record])
            harness.wait_for(table.count, "the first commit", 120)
            cluster.append("events", [record])
            acknowledged = time.monotonic()
            leader.kill()
            harness.check_equal(table.count(), 1, "the records that the killed leader has captured")
            harness.wait_for(lambda: table.count() == 2, "the new leader's commit", 120)
            return {"s": time.monotonic() - acknowledged}

        return self.rounds(measure, (Figure("s", "", "s"),))

    def memory(self):
        def measure():
            broker, records = self.broker(), fleet.lines(fleet.events(0, 2000))
            self.ask(broker, "topic", "create", "idle", "-c", "table.enable=true")
            harness.wait_for(lambda: '"ok"' in self.ask(broker, "table", "status", "-o", "json"), "the worker")
            idle = memory_kib(self.worker(broker), "VmRSS")
            tables = []
            for number in range(MANY_TABLES):
                produce = [broker.world.millrace, "produce", f"t{number}", "-k", "\\t", "-b", broker.server]
                harness.command(produce, stdin=records)
                tables.append(self.enable(broker, f"t{number}", "json"))
            harness.wait_for(lambda: all(table.count() == 2000 for table in tables), "all tables", 120)
            return {"idle": idle, "many": memory_kib(self.worker(broker), "VmHWM")}

        many = Figure("many", f"peak with {MANY_TABLES} tables", "MiB", 1 / 1024)
        return self.rounds(measure, (Figure("idle", "idle", "MiB", 1 / 1024), many))

    @contextlib.contextmanager
    def behind_a_proxy(self, tables, interval_ms):
        """A node whose tables have their first row, and the proxy to its store."""
        self.bench.drop_all()
        world = self.bench.worlds["millrace"]
        store = object_stores.minio(world)
        proxy = StoreProxy(world, store)
        options = self.bench.cluster_options("millrace")
        cluster = Cluster(world, 1, store=store, table_url=proxy.url(f"lake-{tables}"), **options)
        configs = {"table.enable": "true", "table.commit.interval.ms": str(interval_ms)}
        try:
            with wire.Connection(cluster.nodes[1].port, 120) as connection:

                def produce():
                    for number in range(tables):
                        connection.produce(f"t{number}", wire.batch([b"a record"]))

                for number in range(tables):
                    connection.create_topic(f"t{number}", configs=configs.items())
                produce()
                harness.wait_for(lambda: all(one["rows"] for one in cluster.items("table", "status")), "rows", 300)
                yield proxy, produce
        finally:
            self.bench.drop(cluster.nodes[1])
            store.stop()

    def slow_store(self):
        seconds = 40
        with self.behind_a_proxy(SLOW_TABLES, 10_000) as (proxy, produce):
            proxy.delay, first, end = 0.030, len(proxy.requests), time.monotonic() + seconds
            while time.monotonic() < end:
                produce()
                time.sleep(1)
            files = sum(method == "PUT" and "/part-" in target for method, target in proxy.requests[first:])
        return {"millrace": [{"s": seconds * SLOW_TABLES / files}]}, (Figure("s", "each commits every", "s"),)

    def requests(self):
        """A commit's requests in sequence are its time beside a long delay."""
        delay, settling, watched = 0.5, 330 * self.bench.scale, 150 * self.bench.scale
        with self.behind_a_proxy(1, 1000) as (proxy, produce):
            time.sleep(settling)
            first = len(proxy.requests)
            time.sleep(watched)
            idle = (len(proxy.requests) - first) * 3600 / watched
            proxy.delay, first = delay, len(proxy.requests)
            produce()
            harness.wait_for(lambda: len(proxy.requests) > first, "the first request")
            began = time.monotonic()
            harness.wait_for(lambda: any(m == "PUT" and "_delta_log" in t for m, t in proxy.requests[first:]), "a put")
            in_sequence = round((time.monotonic() - began) / delay) + 1
        figures = (Figure("commit", "in sequence until a commit is readable", ""), Figure("idle", "idle", "an hour"))
        return {"millrace": [{"commit": in_sequence, "idle": idle}]}, figures

    def large_record(self):
        def measure():
            broker = self.broker()
            self.ask(broker, "topic", "create", "large", "-p", 1)
            value = json.dumps({"text": "x" * 15_000_000, "list": ["y" * 30] * 450_000})
            harness.command([broker.world.millrace, "produce", "large", "-z", "zstd", "-b", broker.server], stdin=value)
            table = self.enable(broker, "large", "json")
            harness.wait_for(table.count, "the row", 120)
            return {"peak_kib": memory_kib(self.worker(broker), "VmHWM")}

        return self.rounds(measure, (Figure("peak_kib", "", "MiB", 1 / 1024),))

    def backfill(self):
        def measure():
            topics = [f"events-{number}" for number in range(BACKFILLS)]
            broker = self.broker(topics)
            os.sync()
            load = {"topic": self.bench.topic(broker, 1), "partitions": 1, "rate": 1000, "seconds": 3}
            calm = self.bench.load("latency", broker, **load)
            load["topic"] = self.bench.topic(broker, 1)
            tables = [self.enable(broker, topic, "json") for topic in topics]
            busy = self.bench.load("latency", broker, **load)
            harness.check(any(table.count() < self.events for table in tables), "the tables caught up too early")
            return {"busy": busy["p99_us"], "calm": calm["p99_us"]}

        return self.rounds(measure, (Figure("busy", "p99", "ms", 1e-3), Figure("calm", "without them", "ms", 1e-3)))

    def dedup(self):
        def measure():
            result = json.loads(harness.command([self.bench.options.build / "tests/bench/millrace_dedup_bench"]))
            return {**result, **result["ns_per_record"]}

        more = (Figure(codec, f"{label} adds", "µs a record", 1e-3) for codec, label in DEDUP_CODECS.items())
        return self.rounds(measure, (Figure("bytes_per_id", "", "bytes an id"), *more))
