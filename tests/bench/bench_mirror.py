# tests/bench/bench_mirror.py: `dev bench mirror`; first copy, lag, verification, failover, and idle partitions.
"""Each line has the values of all rounds. tests/bench/README.md has the set-up."""

import asyncio
import multiprocessing
import os
import pathlib
import subprocess
import threading
import time

import harness
from bench_damage import show
from bench_node import BATCHES_16K
from bench_tables import memory_kib
from cluster import Cluster, Program, batches_of
from harness import check_equal, free_ports, wait_for
from mirrors import SOURCE_ID
from zookeeper_kafka import fetch_jars

import wire

MEBIBYTES = 1024
PARTITIONS = 16
ROUND_TRIP = 0.05
SECONDS = 180
MIRROR_MAKER = "4.3.0"
FILLED_PARTITIONS = 1000
FILLED_BATCHES = 16  # of 16 KiB in each partition, so that a verification takes samples
PARTS = ("copy", "lag", "verify", "full", "failover", "idle")


def cpu_of(*processes):
    """In seconds."""
    total = 0
    for process in processes:
        for task in os.scandir(f"/proc/{process.pid}/task"):
            with open(f"{task.path}/schedstat", encoding="ascii") as figures:
                total += int(figures.read().split()[0])
    return total / 1e9


def relay(port, to, delay):
    """Delays the requests. Unlike a long network, it does not limit the bytes in flight."""

    async def carry(reader, writer, pause):
        while data := await reader.read(1 << 22):
            if pause:
                await asyncio.sleep(pause)
            writer.write(data)
            await writer.drain()
        writer.close()

    async def serve(reader, writer):
        there, back = await asyncio.open_connection("127.0.0.1", to, limit=1 << 22)
        await asyncio.gather(carry(reader, back, delay), carry(there, writer, 0), return_exceptions=True)

    async def listen():
        await (await asyncio.start_server(serve, "127.0.0.1", port)).serve_forever()

    harness.die_with_parent()
    asyncio.run(listen())


def mirror_maker_libs():
    folder = harness.CACHE / f"mirror-maker-{MIRROR_MAKER}"
    if not (folder / "complete").exists():
        folder.mkdir(parents=True, exist_ok=True)
        fetch_jars(folder, [f"org.apache.kafka:connect-mirror:{MIRROR_MAKER}"])
        (folder / "complete").touch()
    return f"{folder}/libs/*"


class Rows:
    def __init__(self, bench):
        self.bench, self.world = bench, bench.worlds["millrace"]
        self.source = Cluster(self.world, 1, name="source", cluster_id=SOURCE_ID, started=False)
        node, self.relays = self.source.nodes[1], {}
        protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
        for name, delay in (("NEAR", 0), ("FAR", ROUND_TRIP)):
            own, advertised = free_ports(2)
            node.settings["listeners"] += f",{name}://127.0.0.1:{own}"
            node.settings["advertised.listeners"] += f",{name}://127.0.0.1:{advertised}"
            protocols += f",{name}:PLAINTEXT"
            process = multiprocessing.Process(target=relay, args=(advertised, own, delay), daemon=True)
            process.start()
            self.world.at_end(process.kill)
            self.relays[name] = f"127.0.0.1:{advertised}"
        node.settings |= {"listener.security.protocol.map": protocols, "inter.broker.listener.name": "PLAINTEXT"}
        node.write_config()
        self.source.format_and_start()
        self.topic, self.targets = self.fill(node), 0
        self.earlier = bench.options.earlier and Program(path=str(bench.options.earlier))

    def fill(self, node):
        topic = self.bench.topic(node, PARTITIONS)
        size = self.bench.mib(MEBIBYTES)
        self.bytes = self.bench.load(
            "produce", node, topic=topic, partitions=PARTITIONS, mebibytes=size, **BATCHES_16K
        )["bytes"]
        return topic

    def new_target(self, brokers=1, **options):
        self.targets += 1
        self.bench.touch_memory(2 * self.bench.mib(MEBIBYTES))
        return Cluster(self.world, brokers, name=f"target{self.targets}-", **options)

    def drop(self, cluster):
        for node in cluster.nodes.values():
            self.bench.drop(node)

    @staticmethod
    def records(node, topic):
        with wire.Connection(node.port) as connection:
            return sum(max(0, connection.list_offset(topic, index)[2]) for index in range(PARTITIONS))

    def timed_copy(self, target, topic, begin):
        """MB/s and CPU s/GiB, from the first copied record to the last. `begin` may return a process."""
        theirs, ours = self.source.nodes[1], target.nodes[1]
        processes = [theirs.process, ours.process, *filter(None, [begin()])]
        wanted = self.records(theirs, self.topic)
        first = wait_for(lambda: self.records(ours, topic), "the first record", SECONDS)
        began, cpu = time.monotonic(), cpu_of(*processes)
        while self.records(ours, topic) < wanted:
            time.sleep(0.02)
        copied = self.bytes * (1 - first / wanted)
        return copied / (time.monotonic() - began) / 1e6, (cpu_of(*processes) - cpu) / copied * (1 << 30)

    def copy_into(self, target, servers):
        words = [self.world.millrace, "mirror", "create", "m", "--source", servers, "--set", f"topics={self.topic}"]
        creating = subprocess.Popen([*words, "-b", target.servers], stdout=subprocess.DEVNULL)
        result = self.timed_copy(target, self.topic, lambda: None)
        creating.wait()
        return result

    def by_mirror(self, servers, **options):
        target = self.new_target(**options)
        result = self.copy_into(target, servers)
        self.drop(target)
        return result

    def by_mirror_maker(self):
        """A new JVM for each round, as in a migration. Its start is not counted."""
        target, config = self.new_target(), self.world.folder / "mm2.properties"
        keys = ["replication.factor", *(f"{one}.storage.replication.factor" for one in ("offset", "status", "config"))]
        keys += [f"{one}.topic.replication.factor" for one in ("checkpoints", "heartbeats", "offset-syncs")]
        config.write_text(
            f"clusters=a,b\na.bootstrap.servers={self.source.servers}\nb.bootstrap.servers={target.servers}\n"
            f"a->b.enabled=true\na->b.topics={self.topic}\nb->a.emit.heartbeats.enabled=false\ntasks.max=2\n"
            "b.producer.batch.size=262144\nb.producer.linger.ms=10\n" + "".join(f"{key}=1\n" for key in keys)
        )
        words = ["java", "-Xmx1g", "-XX:+UseG1GC", "-cp", mirror_maker_libs()]
        words += ["org.apache.kafka.connect.mirror.MirrorMaker", config]
        with (self.world.folder / "mm2.log").open("ab") as log:
            process = subprocess.Popen(words, stdout=log, stderr=log)
        try:
            return self.timed_copy(target, f"a.{self.topic}", lambda: process)
        finally:
            process.kill()
            process.wait()
            self.drop(target)

    def by_follower(self):
        cluster = self.new_target(2, controllers=[1])
        cluster.create("copied", replicas=[[1]] * PARTITIONS)
        load = {"topic": "copied", "partitions": PARTITIONS, "mebibytes": self.bench.mib(MEBIBYTES), **BATCHES_16K}
        self.bench.load("produce", cluster.nodes[1], **load)
        self.bench.touch_memory(2 * self.bench.mib(MEBIBYTES))
        processes = [node.process for node in cluster.nodes.values()]
        rows = ",".join(f'{{"topic":"copied","partition":{index},"replicas":[1,2]}}' for index in range(PARTITIONS))
        (plan := self.world.folder / "plan.json").write_text(f'{{"version":1,"partitions":[{rows}]}}')
        cpu = cpu_of(*processes)
        cluster.script("reassign-partitions", "--execute", "--reassignment-json-file", plan)
        began = time.monotonic()
        while any(len(isr) < 2 for _, _, isr in cluster.partitions("copied", 1).values()):
            time.sleep(0.02)
        result = self.bytes / (time.monotonic() - began) / 1e6, (cpu_of(*processes) - cpu) / self.bytes * (1 << 30)
        self.drop(cluster)
        return result

    def first_copy(self):
        ways = {
            "mirror": lambda: self.by_mirror(self.source.servers),
            "follower": self.by_follower,
            "MirrorMaker 2": self.by_mirror_maker,
            "mirror through the relay": lambda: self.by_mirror(self.relays["NEAR"]),
            "the same with 50 ms": lambda: self.by_mirror(self.relays["FAR"]),
        }
        if self.earlier:
            ways = {
                "mirror": ways["mirror"],
                "earlier": lambda: self.by_mirror(self.source.servers, program=self.earlier),
            }
        results = self.bench.alternate(ways, lambda way: way(), None if self.earlier else 3)
        for place, what in enumerate(("first copy in MB/s", "its CPU in s/GiB")):
            show(what, {way: [pair[place] for pair in pairs] for way, pairs in results.items()})

    def lag(self, servers, **options):
        """The p99, in ms, from the source's Produce request to a consumer of the target."""
        topic, target, count = self.bench.topic(self.source.nodes[1], 1), self.new_target(**options), 5000
        target.run("mirror", "create", "m", "--source", servers, "--set", f"topics={topic}")
        batch, sent, lags = wire.batch([b"x" * 100]), [], []

        def produce():
            with wire.Connection(self.source.nodes[1].port) as connection:
                began = time.monotonic()
                for number in range(count):
                    time.sleep(max(0.0, began + number / 1000 - time.monotonic()))
                    sent.append(time.monotonic())
                    connection.produce(topic, batch)

        threading.Thread(target=produce, daemon=True).start()
        with wire.Connection(target.nodes[1].port) as connection:
            while len(lags) < count:
                data, now = connection.fetch(topic, len(lags))[2], time.monotonic()
                lags += [now - sent[first] for first, _, _ in batches_of(data)]
        self.drop(target)
        return sorted(lags[1000:])[(count - 1000) * 99 // 100] * 1000

    def lags(self):
        ways = {"direct": lambda: self.lag(self.source.servers)}
        if self.earlier:
            ways["earlier"] = lambda: self.lag(self.source.servers, program=self.earlier)
        else:
            ways["with 50 ms"] = lambda: self.lag(self.relays["FAR"])
        results = self.bench.alternate(ways, lambda way: way(), None if self.earlier else 3)
        show("lag at 1,000 records/s, p99 in ms", results)

    @staticmethod
    def timed(target, action, *words):
        """The seconds and the item of a mirror's command, which must exit with 0."""
        began = time.monotonic()
        (item,) = target.items("mirror", action, "m", *words)
        return time.monotonic() - began, item

    def show_rounds(self, what, measure):
        """`measure` returns a dict of figures."""
        (rounds,) = self.bench.alternate({what: None}, lambda _: measure(), 3).values()
        show(what, {name: [figures[name] for figures in rounds] for name in rounds[0]}, 4)

    def verify(self):
        partitions = max(1, int(FILLED_PARTITIONS * self.bench.scale))
        node, batch = self.source.nodes[1], wire.batch([os.urandom(1024) for _ in range(16)])
        topic = self.bench.topic(node, partitions)
        with wire.Connection(node.port, SECONDS) as connection:
            for _ in range(FILLED_BATCHES):
                errors = connection.produce_many(topic, batch, range(partitions))
                check_equal(set(errors.values()), {0}, "the errors of Produce")

        def measure():
            target = self.new_target()
            target.run("mirror", "create", "m", "--source", self.source.servers, "--set", f"topics={topic}")

            def is_copied():
                (status,) = target.items("mirror", "status", "m")
                return all(one["endOffset"] == FILLED_BATCHES * 16 for one in status["topics"][0]["partitions"])

            wait_for(is_copied, "the first copy", SECONDS)
            verifying, report = self.timed(target, "verify")
            check_equal(report["partitions"], partitions, "the verified partitions")
            figures = {"verify": verifying, "promote after it": self.timed(target, "promote", "--yes")[0]}
            self.drop(target)
            return figures

        self.show_rounds(f"{partitions:,} partitions with records, in s", measure)
        self.bench.delete(node, topic)

    def full(self):
        target = self.new_target()
        pid = target.nodes[1].process.pid
        figures = {"first copy in MB/s": self.copy_into(target, self.source.servers)[0]}
        figures["peak MiB of the first copy"] = memory_kib(pid, "VmHWM") / 1024
        pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets VmHWM
        figures["MiB before --full"] = memory_kib(pid, "VmRSS") / 1024
        seconds, report = self.timed(target, "verify", "--full")
        check_equal(report["records"], self.records(self.source.nodes[1], self.topic), "the compared records")
        figures |= {"--full in MB/s": self.bytes / seconds / 1e6, "peak MiB of --full": memory_kib(pid, "VmHWM") / 1024}
        figures["a second --full in s"] = self.timed(target, "verify", "--full")[0]
        self.drop(target)
        return figures

    def with_partitions(self, prefix, brokers, **options):
        target = self.new_target(brokers, **options)
        target.run("mirror", "create", "m", "--source", self.source.servers, "--set", f"topics={prefix}.*")
        wait_for(lambda: target.items("mirror", "status", "m")[0]["lagMs"] == 0, "the copies to be checked", SECONDS)
        return target

    def failover(self):
        target = self.with_partitions("many-0", 3, default_replication_factor=3)
        began = time.monotonic()
        target.run("mirror", "failover", "m", "--yes", "--offset-gap", 1000)
        seconds = time.monotonic() - began
        self.drop(target)
        return seconds

    def idle(self):
        """Percent of a core: with 10,000 mirror partitions, and after their promotion."""
        target = self.with_partitions("many-", 1)

        def share():
            time.sleep(10)
            cpu = cpu_of(target.nodes[1].process)
            time.sleep(30)
            return (cpu_of(target.nodes[1].process) - cpu) / 30 * 100

        mirrored = share()
        target.run("mirror", "promote", "m", "--yes")
        result = {"mirroring": [mirrored], "promoted": [share()]}
        self.drop(target)
        return result


def run(bench, parts):
    bench.measuring = "mirror"
    rows = Rows(bench)
    if not parts or "copy" in parts:
        rows.first_copy()
    if not parts or "lag" in parts:
        rows.lags()
    if not parts or "verify" in parts:
        rows.verify()
    if not parts or "full" in parts:
        rows.show_rounds("all records", rows.full)
    if parts and not {"failover", "idle"} & set(parts):
        return
    with wire.Connection(rows.source.nodes[1].port, SECONDS) as connection:
        for number in range(10):
            connection.create_topic(f"many-{number}", 1000)
    if not parts or "failover" in parts:
        show(
            "failover of 1,000 partitions in s", bench.alternate({"three replicas": None}, lambda _: rows.failover(), 3)
        )
    if not parts or "idle" in parts:
        show("10,000 idle partitions, % of a core", rows.idle())
