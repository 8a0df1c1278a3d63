# tests/bench/bench_scale.py: rows of `dev bench` for the cost of one record on a large node, and for HTTP.
"""Only Millrace takes part. CPU time is that of the brokers' processes."""

import concurrent.futures
import itertools
import json
import statistics
import time
from collections.abc import Callable
from typing import Any

import bench_tiered
import harness
import scale_loads
from bench_node import BATCHES_16K, ONE_RECORD, Measured, Result
from bench_report import Figure
from cluster import Cluster
from scale_loads import Crowd, FetchSession, cpu_seconds, http_request

import wire

ROWS = {
    "idle-partitions": "three brokers: one record with `acks=all` to a consumer that also has 10,000 idle partitions",
    "many-shards": "one record to a consumer of 32 partitions",
    "control-shard": "16 shards: the control shard's CPU time, divided by an average shard's",
    "http-produce": "1,000 connections post one record at a time",
    "http-streams": "2,000 streams of a topic with 10 records/s",
    "registry": "2,000 clients at once ask for a schema; one client registers new ones",
}
IDLE_PARTITIONS = 10_000
RECORD = wire.batch([b"v" * 100])
QUIET_SECONDS = 10
SETTLE_SECONDS = 25  # new logs are still being written to disk


def cheapest(nodes: list[Any], work: Callable[[], object], times: int = 50) -> float:
    """Microseconds of CPU for one `work`, in the cheapest of five rounds."""
    costs = []
    for _ in range(5):
        before = cpu_seconds(*nodes)
        for _ in range(times):
            work()
        costs.append((cpu_seconds(*nodes) - before) / times * 1e6)
    return float(min(costs))


class Delivery:
    """A producer of partition 0 of topic t, and a consumer that waits for its records."""

    def __init__(self, node: Any, followed: dict[str, list[int]]) -> None:
        self.producer, self.session = wire.Connection(node.port), FetchSession(node.port, followed)
        self.end = self.producer.list_offset("t")[2]

    def __call__(self) -> None:
        self.session.send({"t": {0: self.end}})
        time.sleep(0.001)
        self.end = self.producer.produce("t", RECORD, acks=-1)[1] + 1
        harness.check(self.session.receive(), "the record was not delivered")


class Rows:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

    def measures(self) -> dict[str, Callable[[], Measured]]:
        return {
            "idle-partitions": self.idle_partitions,
            "many-shards": self.many_shards,
            "control-shard": self.control_shard,
            "http-produce": self.http_produce,
            "http-streams": self.http_streams,
            "registry": self.registry,
        }

    def cluster(self, brokers: int = 1, **settings: object) -> Any:
        self.bench.drop_all()
        scale_loads.allow_many_files()
        return Cluster(self.bench.worlds["millrace"], brokers, **self.bench.cluster_options("millrace") | settings)

    def rounds(self, measure: Callable[[], Result], *figures: Figure) -> Measured:
        return self.bench.alternate({"millrace": None}, lambda _: measure(), 3), figures

    def idle_partitions(self) -> Measured:
        cluster = self.cluster(3)
        nodes = list(cluster.nodes.values())
        cluster.create("t", replicas=[[1, 2, 3]])
        alone = [cheapest(nodes, Delivery(nodes[0], {"t": [0]})) for _ in range(3)]

        def idle_percent() -> float:
            before = cpu_seconds(*nodes)
            time.sleep(QUIET_SECONDS)
            return float(100 * (cpu_seconds(*nodes) - before) / QUIET_SECONDS / len(nodes))

        empty, followed = idle_percent(), {"t": [0]}
        for name in (f"idle-{number}" for number in range(int(IDLE_PARTITIONS * self.bench.scale) // 1000)):
            cluster.create(name, 1000)
            parts = cluster.metadata(1, [name])["topics"][name][1]
            followed[name] = [index for _, index, leader, *_ in parts if leader == 1]
        cluster.wait_until_all_in_sync()
        time.sleep(SETTLE_SECONDS)

        def measure() -> Result:
            idle = {"idle": idle_percent(), "empty": empty}
            return idle | {"beside": cheapest(nodes, Delivery(nodes[0], followed)), "alone": alone.pop()}

        return self.rounds(
            measure,
            Figure("beside", "", "µs"),
            Figure("alone", "without them", "µs"),
            Figure("idle", "an idle broker", "% of a core"),
            Figure("empty", "without them", "% of a core"),
        )

    def many_shards(self) -> Measured:
        counts = (64, 16, 2)

        def measure() -> Result:
            result = {}
            for shards in counts:
                cluster = self.cluster(shards=shards)
                cluster.create("t", 32)
                deliver = Delivery(cluster.nodes[1], {"t": list(range(32))})
                result[f"cpu{shards}"] = cheapest([cluster.nodes[1]], deliver)
                before = sum(scale_loads.shard_messages(cluster))
                for _ in range(500):
                    deliver()
                result[f"messages{shards}"] = (sum(scale_loads.shard_messages(cluster)) - before) / 500
            return result

        figures = [(Figure(f"cpu{n}", f"{n} shards", "µs"), Figure(f"messages{n}", "", "messages")) for n in counts]
        return self.rounds(measure, *itertools.chain(*figures))

    def control_shard(self) -> Measured:
        self.bench.drop_all()
        options = self.bench.cluster_options("millrace") | bench_tiered.SETTINGS | {"shards": 16}
        cluster = bench_tiered.tiered.start(self.bench.worlds["millrace"], **options)
        node, port = cluster.nodes[1], cluster.admin_ports[1]
        topic = self.bench.topic(node, 60)
        record = http_request("POST", f"/api/v1/topics/{topic}/records", {"key": "a", "value": 1})

        def post() -> None:
            with Crowd(port, 60) as crowd:
                crowd.ask([record] * 20_000)

        def connect() -> None:
            for _ in range(3000):
                with wire.Connection(node.port) as connection:
                    connection.metadata([])

        def share() -> None:
            load = {"batch-bytes": 1, "record-bytes": 200, "rate": 2000, "records": 4001}
            self.bench.sections["share"].consume(node, self.bench.topic(node, 16), 16, **load)

        backlogs = [bench_tiered.Backlog(self.bench, cluster, 1).make_cold() for _ in range(8)]

        def read_store() -> None:
            with concurrent.futures.ThreadPoolExecutor(len(backlogs)) as pool:
                list(pool.map(lambda backlog: backlog.read(), backlogs))

        def load(mode: str, **options: int) -> Callable[[], object]:
            return lambda: self.bench.load(mode, node, topic=topic, partitions=60, **options)

        loads = {
            "produce": load("produce", mebibytes=512, **BATCHES_16K),
            "small requests": load("produce", mebibytes=50, **ONE_RECORD),
            "fetch": load("fetch", mebibytes=2048, connections=16, **{"offset-steps": 4}),
            "share groups": share,
            "new connections": connect,
            "HTTP": post,
            "reads from the store": read_store,
        }
        share()  # creates the coordinator's topic

        def share_of_control(work: Callable[[], object]) -> float:
            before = scale_loads.shard_seconds(node)
            work()
            used = [after - earlier for after, earlier in zip(scale_loads.shard_seconds(node), before, strict=True)]
            return float(used[0] / statistics.mean(used))

        return self.rounds(
            lambda: {name: share_of_control(work) for name, work in loads.items()},
            *(Figure(name, name, "") for name in loads),
        )

    def http_produce(self) -> Measured:
        cluster, count = self.cluster(), int(100_000 * self.bench.scale)
        cluster.create("t", 16)
        value = {"temperature": 21.5, "battery": 87, "position": [48.137, 11.575]}
        path = "/api/v1/topics/t/records"
        requests = [http_request("POST", path, {"key": f"device-{n}", "value": value}) for n in range(1000)]

        def measure() -> Result:
            with Crowd(cluster.admin_ports[1], 1000) as crowd:
                before = cpu_seconds(cluster.nodes[1])
                statuses = crowd.ask(itertools.islice(itertools.cycle(requests), count))
                rate = count / (cpu_seconds(cluster.nodes[1]) - before)
            return {"rate": rate, "refused": count - statuses.get(200, 0)}

        return self.rounds(measure, Figure("rate", "", "requests per CPU-second"), Figure("refused", "", "refused"))

    def http_streams(self) -> Measured:
        def measure() -> Result:
            cluster, streams, records = self.cluster(), 2000, 50
            cluster.create("t", 16)
            node, delays = cluster.nodes[1], []
            resident = node.resident_kib()
            with Crowd(cluster.admin_ports[1], streams) as crowd, wire.Connection(node.port) as producer:
                crowd.open_streams("/api/v1/topics/t/stream?from=now")
                began, before = time.monotonic(), cpu_seconds(node)
                for number in range(records):
                    planned, mark = began + number / 10, b"record-%04d" % number
                    time.sleep(max(planned - time.monotonic(), 0))
                    producer.produce("t", wire.batch([mark.ljust(200)]), number % 16)
                    delays += [arrived - planned for arrived in crowd.await_text(mark)]
                cpu = (cpu_seconds(node) - before) / (streams * records)
                memory = (node.resident_kib() - resident) / streams
            return {"p99": statistics.quantiles(delays, n=100)[-1], "memory": memory, "cpu": cpu}

        cpu = Figure("cpu", "CPU", "µs an event", 1e6)
        return self.rounds(measure, Figure("p99", "p99", "ms", 1e3), Figure("memory", "", "KiB a stream"), cpu)

    def registry(self) -> Measured:
        cluster, numbers = self.cluster(schema_registry_enable="true"), itertools.count(1)
        node, port = cluster.nodes[1], cluster.admin_ports[1]

        def registration() -> bytes:
            number = next(numbers)
            return bytes(
                http_request("POST", f"/subjects/s{number}/versions", {"schema": scale_loads.schema_text(number)})
            )

        def stored(number: int) -> str:
            key = {"keytype": "SCHEMA", "subject": f"s{number}", "version": 1, "magic": 1}
            value = {"subject": f"s{number}", "version": 1, "id": number, "schema": scale_loads.schema_text(number)}
            return json.dumps({"key": key, "value": value}) + "\n"

        def costs(total: int) -> list[float]:
            with Crowd(port, 1) as crowd:
                # The first one after a start or an import waits until the parser has seen every schema.
                def register() -> None:
                    harness.wait_for(lambda: crowd.ask([registration()]) == {200: 1}, "a registration", 300)

                register()
                lines = "".join(map(stored, itertools.takewhile(lambda number: number < total, numbers)))
                cluster.run("produce", "_schemas", "--json", "--quiet", stdin=lines)
                register()
                return [cheapest([node], register, 20) for _ in range(3)]

        few, many = costs(1000), costs(int(100_000 * self.bench.scale))

        def measure() -> Result:
            began = time.monotonic()
            with Crowd(port, 2000) as crowd:
                served = crowd.ask(http_request("GET", f"/schemas/ids/{n}") for n in range(2001, 4001)).get(200, 0)
            return {"served": served, "seconds": time.monotonic() - began, "few": few.pop(), "many": many.pop()}

        return self.rounds(
            measure,
            Figure("served", "", "served"),
            Figure("seconds", "within", "s"),
            Figure("few", "a registration among 1,000 schemas", "µs"),
            Figure("many", "among 100,000", "µs"),
        )
