# tests/bench/bench_keyed.py: `dev bench keyed`; tables with current rows, and table.partition.by.
"""Each part runs once, on one broker that writes into a directory. tests/bench/README.md has the set-up."""

import json
import pathlib
import subprocess
import threading
import time

import bench_tables
import spark
import table_readers
from bench_tables import cpu_seconds, memory_kib
from harness import check_equal, wait_for

PARTS = ("stream", "size", "huge", "beside", "days")
ROUNDS = 3
SECONDS = 3600
INTERVAL = 10
CHANGES_PER_SECOND = 10_000
# With step=1 each key occurs once, in scattered order. Otherwise the keys are random.
ROWS = r"""BEGIN { srand(seed); for (i = 0; i < count; i++) {
  id = step ? (i * 7919) % keys : int(rand() * keys)
  printf "vehicle-%09d\t{\"id\":%d,\"lat\":%.6f,\"lon\":%.6f,\"speed\":%d,\"state\":\"s%d\",\"region\":\"r%d\",", \
    id, id, rand() * 90, rand() * 180, rand() * 200, rand() * 5, id % 30
  printf "\"at\":\"2026-01-%02dT%02d:%02d:%02dZ\"}\n", 1 + rand() * 30, rand() * 24, rand() * 60, rand() * 60 } }"""


class Keyed:
    def __init__(self, bench):
        self.bench, self.rows = bench, bench_tables.Rows(bench)
        self.broker, self.seed, self.name = None, 0, ""

    def begin(self, name, keys, kind="millrace", **configs):
        """A new broker with a record for each key. The table is enabled afterwards."""
        self.broker, self.name = self.rows.broker(kind=kind), name
        self.rows.ask(self.broker, "topic", "create", "rows", "-p", 4)
        self.produce(keys, keys, step=1)
        usual = {"enable": "true", "format": "json", "mode": "upsert", "name": name, "schema": "at timestamp"}
        self.alter(**usual | {"commit_interval_ms": 1000} | configs)

    def alter(self, **configs):
        words = [word for key, value in configs.items() for word in ("-c", f"table.{key.replace('_', '.')}={value}")]
        self.rows.ask(self.broker, "topic", "alter", "rows", *words)

    def produce(self, keys, count, step=0):
        self.seed += 1
        values = {"seed": self.seed, "keys": keys, "count": count, "step": step}
        words = ["awk", *(word for key, value in values.items() for word in ("-v", f"{key}={value}")), ROWS]
        with subprocess.Popen(words, stdout=subprocess.PIPE) as lines:
            produce = [self.broker.world.millrace, "produce", "rows", "-q", "-k", "\\t", "-z", "lz4"]
            subprocess.run([*produce, "-b", self.broker.server], stdin=lines.stdout, check=True)

    def status(self):
        return json.loads(self.rows.ask(self.broker, "table", "status", "rows", "-o", "json"))["items"][0]

    def entries(self, folder):
        for path in sorted((self.rows.lake / folder / "_delta_log").glob("*.json")):
            yield int(path.stem), path.stat().st_mtime, [json.loads(line) for line in path.read_text().splitlines()]

    def folds(self):
        """For each fold: its time, the records that it covers, and the rows that it wrote."""
        covered, total = {}, 0
        for version, _, actions in self.entries(f"{self.name}__changes"):
            adds = (one["add"] for one in actions if "add" in one and one["add"]["dataChange"])
            covered[version] = total = total + sum(json.loads(add["stats"])["numRecords"] for add in adds)
        for _, when, actions in self.entries(self.name):
            written = sum(json.loads(one["add"]["stats"])["numRecords"] for one in actions if "add" in one)
            txns = (one["txn"] for one in actions if "txn" in one and ":fold:" in one["txn"]["appId"])
            yield from ((when, covered.get(txn["version"], 0), written) for txn in txns)

    def wait_until_folded(self, records):
        def has_them():
            time.sleep(0.5)
            check_equal(self.status()["pause"], None, "the pause")
            return any(covered >= records for _, covered, _ in self.folds())

        wait_for(has_them, "the fold", SECONDS)

    def spark(self, *words):
        delta = {
            "sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
            "sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
            "sql.parquet.compression.codec": "zstd",
            "databricks.delta.snapshotPartitions": 1,
        }
        script = pathlib.Path(__file__).with_name("merge_job.py")
        return spark.Job(self.broker.world, script, *words, jars=table_readers.spark_jars(), **delta)

    def show_opened(self, what, column, lowest, highest):
        folder = self.rows.lake / self.name
        wait_for(lambda: bench_tables.iceberg_rows(folder), "Iceberg's metadata", SECONDS)
        place = {"location": folder.as_uri(), "delta": {}, "iceberg": {}}
        parts = table_readers.helper()("opened_bytes", place=place, column=column, lowest=lowest, highest=highest)
        result = self.bench.folder / "opened"
        job = self.spark("opened", folder, f"{column} >= '{lowest}' and {column} <= '{highest}'", result)
        check_equal(job.process.wait(SECONDS), 0, "the exit code of Spark")
        parts["Spark"] = float(result.read_text())
        print(
            f"bytes opened for {what}: " + ", ".join(f"{name} {part:.1%}" for name, part in parts.items()), flush=True
        )

    def changes_for(self, keys, seconds, pid):
        """When each second's changes were sent, and the cores that the process used meanwhile."""
        began, cpu, sent = time.time(), cpu_seconds(pid), []
        for second in range(seconds):
            time.sleep(max(0.0, began + second - time.time()))
            sent.append(time.time())
            self.produce(keys, CHANGES_PER_SECOND)
        return sent, (cpu_seconds(pid) - cpu) / (time.time() - began)

    def stream(self):
        keys, seconds = 1_000_000, 6 * INTERVAL
        self.begin("stream", keys, commit_interval_ms=INTERVAL * 1000)
        self.wait_until_folded(keys)
        worker = self.rows.worker(self.broker)
        sent, cores = self.changes_for(keys, seconds, worker)
        self.wait_until_folded(keys + seconds * CHANGES_PER_SECOND)
        folds = list(self.folds())
        delays = [
            min(when for when, covered, _ in folds if covered >= keys + (second + 1) * CHANGES_PER_SECOND) - at
            for second, at in enumerate(sent)
        ]
        peak = memory_kib(worker, "VmHWM") // 1024
        print(
            f"stream, Millrace: readable after at most {max(delays):.1f} s, {cores:.2f} cores, {peak} MiB", flush=True
        )
        self.alter(enable="false")
        job = self.spark("stream", self.broker.server, self.rows.lake / "spark", INTERVAL)
        wait_for(lambda: any(self.entries("spark/rows")), "Spark's table", SECONDS)
        self.changes_for(keys, 3 * INTERVAL, job.process.pid)
        _, cores = self.changes_for(keys, seconds, job.process.pid)
        check_equal(job.process.poll(), None, "the exit code of Spark")
        merges = len(list(self.entries("spark/rows"))) - 1
        print(
            f"stream, Spark: {merges} merges, {cores:.2f} cores, {memory_kib(job.process.pid, 'VmHWM') // 1024} MiB",
            flush=True,
        )
        job.kill()

    def size(self, keys):
        """A fold of changes to 1% of the keys rewrites every file."""
        self.begin(f"keys-{keys}", keys, rewrite_bytes_per_second=1)
        enabled = time.time()
        wait_for(lambda: time.sleep(0.5) or self.status()["rows"] == keys, "the capture", SECONDS)
        self.alter(rewrite_bytes_per_second=1 << 40)
        self.wait_until_folded(keys)
        worker = self.rows.worker(self.broker)
        print(
            f"{keys:,} keys: built in {time.time() - enabled:.0f} s, {cpu_seconds(worker):.0f} CPU-seconds", flush=True
        )
        load = {"partitions": 1, "rate": 1000, "seconds": 3}
        calm = self.bench.load("latency", self.broker, topic=self.bench.topic(self.broker, 1), **load)["p99_us"]
        before, cpu, began = len(list(self.folds())), cpu_seconds(worker), time.time()
        self.produce(keys, keys // 100)
        busy = []
        measure = threading.Timer(
            1.5,
            lambda: busy.append(
                self.bench.load("latency", self.broker, topic=self.bench.topic(self.broker, 1), **load)
            ),
        )
        measure.start()
        self.wait_until_folded(keys + keys // 100)
        measure.join()
        folds = list(self.folds())[before:]
        written, current = sum(rows for _, _, rows in folds), self.status()["current"]
        check_equal(current["rows"], keys, "the rows")
        print(
            f"{keys:,} keys in {current['files']} files: {written:,} rows rewritten in {folds[-1][0] - began:.1f} s, "
            f"{written / (cpu_seconds(worker) - cpu):,.0f} per CPU-second; "
            f"peak {memory_kib(worker, 'VmHWM') // 1024} MiB; "
            f"p99 {busy[0]['p99_us'] / 1000:.2f} ms beside it, {calm / 1000:.2f} ms before",
            flush=True,
        )
        if keys == 10_000_000:
            self.show_opened("one key", "kafka_key", "vehicle-005000000", "vehicle-005000000")

    def beside(self):
        """The worker's CPU time for a million records, in turns with the build of --earlier."""
        keys, kinds = 1_000_000, ["millrace", *["earlier"] * bool(self.bench.options.earlier)]
        for mode in ("append", "upsert"):
            seconds = {kind: [] for kind in kinds}
            for number, kind in enumerate(kinds * ROUNDS):
                self.begin(f"{mode}-{number}", keys, kind, mode=mode)
                wait_for(lambda: time.sleep(0.5) or self.status()["rows"] == keys, "the capture", SECONDS)
                if mode == "upsert":
                    self.wait_until_folded(keys)
                seconds[kind].append(round(cpu_seconds(self.rows.worker(self.broker)), 2))
            print(f"{mode}, CPU-seconds of the worker: {seconds}", flush=True)

    def days(self):
        self.begin("days", 3_000_000, mode="append", partition_by="day(at)")
        wait_for(lambda: self.status()["rows"] == 3_000_000, "the capture", SECONDS)
        print(f"3,000,000 rows by day: {cpu_seconds(self.rows.worker(self.broker)):.1f} CPU-seconds", flush=True)
        self.show_opened("one day of 30", "at", "2026-01-15T00:00:00+00:00", "2026-01-15T23:59:59+00:00")


def run(bench, parts):
    bench.measuring = "keyed"
    keyed = Keyed(bench)
    measures = {
        "stream": keyed.stream,
        "size": lambda: [keyed.size(keys) for keys in (1_000_000, 10_000_000)],
        "huge": lambda: keyed.size(100_000_000),
        "beside": keyed.beside,
        "days": keyed.days,
    }
    for part in parts or PARTS:
        measures[part]()
