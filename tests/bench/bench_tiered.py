# tests/bench/bench_tiered.py: rows of `dev bench` for tiered storage, beside Kafka with Aiven's plugin.
"""The store is a directory on the brokers' disk, because Maven Central has only that backend of the plugin."""

import concurrent.futures
import json
import os
import shutil
import struct
import time

import harness
import object_stores
import tiered
import tiered_kafka
from bench_report import CPU, Figure
from cluster import TIERED_END, list_offset
from store_proxy import StoreProxy
from tiered_kafka import PLUGIN

import wire

ROWS = {
    "tier-upload": "1 GiB in segments of 128 MiB into the store",
    "tier-read": "one consumer reads it from the store, with 1 MiB fetches",
    "tier-read-30ms": "the same from MinIO, with 30 ms added to every request",
    "tier-paced": "end to end at 1,000 records/s, beside uploads and reads from the store of 100 MiB/s each",
    "tier-grow": "a fourth broker takes 2 of 8 partitions, of 10.5 GiB in all",
}
MIB = 1 << 20
SEGMENT_MIB, SEGMENTS = 128, 8
FETCH_BYTES = MIB
PACE_BYTES = 100 * MIB
PACED_SEGMENTS, CALM_SECONDS = 4, 5
GROW_PARTITIONS, GROW_SEGMENTS = 8, 10.5  # of each partition, whose active segment is half full as on average
BROKERS_MAX = 5  # at the end of tier-grow
POLL_SECONDS = 0.005
WAIT_SECONDS = 600
SETTINGS = {
    "remote.log.manager.task.interval.ms": 100,
    "log.segment.delete.delay.ms": 200,
    "broker.heartbeat.interval.ms": None,
    "shards": None,
}
COPY_QUOTA = "remote.log.manager.copy.max.bytes.per.second"
SPEED = Figure("mib_per_s", "", "MiB/s")
MEMORY = Figure("resident_kib", "memory", "MiB", 1 / 1024)
READ = (SPEED, CPU, MEMORY, Figure("first_s", "first batch", "ms", 1e3))


def poll(condition, what):
    """harness.wait_for pauses too long for what is timed."""
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        harness.check(time.monotonic() < deadline, f"waited in vain: {what}")
        time.sleep(POLL_SECONDS)


def fetches(node, topic, end):
    """Reads partition 0 from offset 0 to `end`, and yields the bytes of the whole batches of each response."""
    room = memoryview(bytearray(2 * FETCH_BYTES))
    head = struct.pack(">iiiib", -1, 500, 1, FETCH_BYTES, 0) + struct.pack(">i", 1) + wire.string(topic)
    offset, deadline = 0, time.monotonic() + WAIT_SECONDS
    with wire.Connection(node.port, WAIT_SECONDS) as connection:
        while offset < end:
            connection.request(wire.FETCH, 4, head + struct.pack(">iiqi", 1, 0, offset, FETCH_BYTES))
            size, have = struct.unpack(">i", connection.exactly(4))[0], 0
            while have < size:
                got = connection.socket.recv_into(room[have:size])
                harness.check(got, "the broker closed the connection")
                have += got
            at = len(topic) + 22
            error = struct.unpack_from(">h", room, at)[0]
            harness.check(error == 0 and time.monotonic() < deadline, f"a fetch at {offset}: error {error}")
            at = first = at + 26
            while at + 27 <= size:
                base, length, delta = struct.unpack_from(">qi11xi", room, at)
                if at + 12 + length > size:
                    break
                harness.check(base == offset, "the consumer got other offsets")
                offset, at = base + delta + 1, at + 12 + length
            yield at - first


def start_cluster(bench, kind, brokers=1):
    """Kafka has the plugin's disk cache and read-ahead."""
    world, options = bench.worlds[kind], bench.cluster_options(kind) | SETTINGS
    shutil.rmtree(world.folder / object_stores.BUCKET, ignore_errors=True)
    shutil.rmtree(world.folder / "chunks", ignore_errors=True)
    if kind != "kafka":
        return tiered.start(world, brokers=brokers, **options)
    by_node = {}
    for number in range(1, BROKERS_MAX + 1):
        cache = world.folder / f"chunks/{number}"
        cache.mkdir(parents=True)
        by_node[number] = {
            "rsm.config.fetch.chunk.cache.class": f"{PLUGIN}.fetch.cache.DiskChunkCache",
            "rsm.config.fetch.chunk.cache.path": cache,
            "rsm.config.fetch.chunk.cache.size": 16 << 30,
            "rsm.config.fetch.chunk.cache.retention.ms": 20_000,
            "rsm.config.fetch.chunk.cache.prefetch.max.size": 16 * MIB,
        }
    return tiered_kafka.start(world, brokers=brokers, by_node=by_node, **options)


class Backlog:
    """A new topic of one partition, whose closed segments wait for their upload."""

    def __init__(self, bench, cluster, segments=SEGMENTS):
        self.bench, self.cluster, self.node = bench, cluster, cluster.nodes[1]
        bench.topics += 1
        self.topic, segment_mib = f"bench-{bench.topics}", bench.mib(SEGMENT_MIB)
        configs = {"segment.bytes": segment_mib * MIB, "remote.log.copy.disable": "true"}
        cluster.create(self.topic, remote_storage_enable="true", **configs)
        load = {"partitions": 1, "batch-bytes": 16384, "connections": 1, "mebibytes": segments * segment_mib + 1}
        bench.load("produce", self.node, topic=self.topic, **load)
        self.end = cluster.local_segments(1, self.topic)[-1]
        self.bytes = sum(
            path.stat().st_size for path in sorted((self.node.data / f"{self.topic}-0").glob("*.log"))[:-1]
        )
        os.sync()

    def start_upload(self):
        self.cluster.run("config", "set", "topic", self.topic, "remote.log.copy.disable=false")

    def upload(self):
        started, own_cpu, resident = time.monotonic(), time.process_time(), [0]
        self.start_upload()
        with wire.Connection(self.node.port) as connection:

            def is_uploaded():
                resident.append(self.node.resident_kib())
                time.sleep(2 * POLL_SECONDS)  # each question costs the broker CPU
                return list_offset(connection, self.topic, 0, TIERED_END)[2] == self.end - 1

            poll(is_uploaded, "the upload")
        return result(self.bytes, started, own_cpu, requests=self.bytes // MIB, resident_kib=max(resident))

    def make_cold(self):
        """Uploads the rest, and deletes the local segments."""
        self.cluster.run(
            "config", "set", "topic", self.topic, "remote.log.copy.disable=false", "local.retention.bytes=1"
        )
        tiered.wait_until_tiered(self.cluster, self.topic)
        poll(lambda: not any((self.node.data / f"{self.topic}-0").glob("*.log.deleted")), "the local deletion")
        os.sync()
        if self.cluster.store.kind == "directory":  # only Kafka's uploads leave the objects in the page cache
            for path in self.cluster.store.path.glob(f"*/{self.topic}-*/0/*.log"):
                with path.open("rb", buffering=0) as file:
                    while file.read(MIB):
                        pass
        return self

    def read(self, bytes_per_second=float("inf")):
        started, own_cpu = time.monotonic(), time.process_time()
        total = requests = resident = first = 0
        for requests, size in enumerate(fetches(self.node, self.topic, self.end), 1):
            total += size
            if size and not first:
                first = time.monotonic() - started
            if requests % 16 == 1:
                resident = max(resident, self.node.resident_kib())
            if (early := started + total / bytes_per_second - time.monotonic()) > 0:
                time.sleep(early)
        harness.check_equal(total, self.bytes, "the bytes that the consumer read")
        return result(total, started, own_cpu, requests=requests, resident_kib=resident, first_s=first)

    def delete(self):
        self.bench.delete(self.node, self.topic)
        harness.wait_for(
            lambda: not tiered.objects(self.cluster, self.topic), "the objects to be deleted", WAIT_SECONDS
        )
        os.sync()


def result(size, started, own_cpu, **more):
    seconds = time.monotonic() - started
    figures = {"bytes": size, "seconds": seconds, "mib_per_s": size / MIB / seconds}
    return {**figures, "client_cpu_s": time.process_time() - own_cpu, **more}


class Rows:
    def __init__(self, bench):
        self.bench, self.clusters = bench, {}

    def measures(self):
        return {
            "tier-upload": lambda: self.alternate(self.upload, (SPEED, CPU, MEMORY)),
            "tier-read": lambda: self.alternate(self.read, READ),
            "tier-read-30ms": self.read_with_delay,
            "tier-paced": lambda: self.beside(PACED_SEGMENTS, PACE_BYTES, 5),
            "tier-grow": self.grow,
        }

    def start(self, kind):
        cluster = start_cluster(self.bench, kind)
        node = cluster.nodes[1]
        self.clusters[node] = cluster
        self.bench.warm(node, self.upload_and_read)
        return node

    def upload_and_read(self, node):
        def work():
            started, own_cpu = time.monotonic(), time.process_time()
            backlog = Backlog(self.bench, self.clusters[node], 2).make_cold()
            requests = backlog.read()["requests"]
            backlog.delete()
            return result(backlog.bytes, started, own_cpu, requests=requests)

        return self.bench.measured(node, work)

    def alternate(self, measure, figures):
        return self.bench.alternate(self.bench.use("tiered", self.start), measure, 3), figures

    def upload(self, node):
        backlog = Backlog(self.bench, self.clusters[node])
        self.bench.touch_memory(self.bench.mib(2 * SEGMENTS * SEGMENT_MIB))
        figures = self.bench.measured(node, backlog.upload)
        backlog.delete()
        return figures

    def read(self, node):
        backlog = Backlog(self.bench, self.clusters[node]).make_cold()
        self.bench.touch_memory(self.bench.mib(2 * SEGMENTS * SEGMENT_MIB))
        figures = self.bench.measured(node, backlog.read)
        backlog.delete()
        return figures

    def read_with_delay(self):
        """The brokers of the other rows stay, and idle."""
        world = self.bench.worlds["millrace"]
        store = object_stores.minio(world)
        proxy = StoreProxy(world, store, delay=0.030)
        cluster = tiered.start(world, store, name="delayed", url=proxy.url(tiered.PREFIX), **SETTINGS)
        node = cluster.nodes[1]
        self.clusters[node] = cluster
        try:
            rounds = self.bench.alternate({"millrace": node}, self.read, 3)
        finally:
            self.bench.drop(node)
            store.stop()
        # MinIO and the proxy are a part of the work.
        return {"millrace": [{**figures, "others_cpu": 0} for figures in rounds["millrace"]]}, READ

    def beside(self, segments, bytes_per_second, seconds):
        def latency(node, duration):
            topic = self.bench.topic(node, 1)
            load = {"partitions": 1, "rate": 1000, "seconds": duration, "sleep": 1}
            return lambda: self.bench.load("latency", node, topic=topic, **load)["p99_us"]

        def measure(node):
            cluster = self.clusters[node]
            cold, backlog = Backlog(self.bench, cluster, segments).make_cold(), Backlog(self.bench, cluster, segments)
            quota = min(bytes_per_second, (1 << 63) - 1)
            cluster.run("config", "set", "broker", "all", f"{COPY_QUOTA}={quota}")
            self.bench.touch_memory(self.bench.mib(3 * segments * SEGMENT_MIB))
            calm = latency(node, CALM_SECONDS)()
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                busy = pool.submit(latency(node, seconds))
                time.sleep(0.2 + seconds / 5)  # `load latency` does not measure its start
                backlog.start_upload()
                read = cold.read(bytes_per_second)
            harness.check(tiered.objects(cluster, backlog.topic), "nothing was uploaded meanwhile")
            cluster.run("config", "set", "broker", "all", f"{COPY_QUOTA}={(1 << 63) - 1}")
            backlog.make_cold().delete()
            cold.delete()
            return {"busy": busy.result(), "calm": calm, "factor": busy.result() / calm, **read}

        p99 = (Figure("busy", "p99", "ms", 1e-3), Figure("calm", "without them", "ms", 1e-3))
        return self.alternate(measure, (*p99, Figure("factor", "factor", ""), Figure("mib_per_s", "read", "MiB/s")))

    def move(self, cluster, number):
        """A new broker takes partitions 0 and 1. Returns the seconds, and the bytes that it has copied."""
        cluster.add(number)
        node, path = cluster.nodes[number], cluster.world.folder / "grow.json"
        rows = [{"topic": "grow", "partition": index, "replicas": [number]} for index in (0, 1)]
        path.write_text(json.dumps({"version": 1, "partitions": rows}))
        os.sync()
        started = time.monotonic()
        words = ["--bootstrap-server", cluster.servers, "--execute", "--reassignment-json-file", path]
        harness.command([cluster.world.millrace, "shim", "kafka-reassign-partitions.sh", *words])
        with wire.Connection(node.port) as connection:

            def is_moved():
                time.sleep(POLL_SECONDS)
                partitions = connection.metadata(["grow"])["topics"]["grow"][1]
                return sum(replicas == [number] for _, _, _, replicas, _ in partitions) == len(rows)

            poll(is_moved, "the reassignment")
        return time.monotonic() - started, sum(path.stat().st_size for path in node.data.glob("grow-*/*.log"))

    def grow(self):
        """The same partitions move twice: before tiering is switched on, and after."""

        def measure(kind):
            self.bench.drop_all()
            cluster, segment_mib = start_cluster(self.bench, kind, brokers=3), self.bench.mib(SEGMENT_MIB)
            configs = {"segment.bytes": segment_mib * MIB}
            leaders = [index % 3 + 1 for index in range(GROW_PARTITIONS)]
            cluster.create("grow", replicas=[[number] for number in leaders], **configs)
            for index, number in enumerate(leaders):
                load = {"partitions": 1, "first-partition": index, "batch-bytes": 256 << 10, "connections": 1}
                mebibytes = int(GROW_SEGMENTS * segment_mib)
                self.bench.load("produce", cluster.nodes[number], topic="grow", mebibytes=mebibytes, **load)
            untiered_seconds, untiered_bytes = self.move(cluster, 4)
            cluster.run("config", "set", "topic", "grow", "remote.storage.enable=true", "local.retention.bytes=1")
            for index in range(GROW_PARTITIONS):
                folder = cluster.nodes[cluster.leader("grow", index)].data / f"grow-{index}"
                harness.wait_for(lambda f=folder: len(list(f.glob("*.log*"))) == 1, "the uploads", WAIT_SECONDS)
            seconds, copied = self.move(cluster, 5)
            self.bench.drop_all()
            shutil.rmtree(cluster.store.path)
            return {"s": seconds, "bytes": copied, "untiered_s": untiered_seconds, "untiered_bytes": untiered_bytes}

        figures = (
            Figure("s", "tiered", "s"),
            Figure("bytes", "for", "MiB", 1 / MIB),
            Figure("untiered_s", "untiered", "s"),
            Figure("untiered_bytes", "for", "MiB", 1 / MIB),
        )
        return self.bench.alternate({kind: kind for kind in self.bench.kinds_of_row()}, measure, 1), figures
