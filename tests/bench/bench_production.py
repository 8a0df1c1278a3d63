# tests/bench/bench_production.py: rows of `dev bench` for three brokers at the size of a real cluster.
"""The load is production_load.cc. Clients and the brokers among themselves use TLS.

Only one cluster runs at a time: an idle Kafka of this size would take much of the other's CPU."""

import functools
import importlib
import statistics
from collections.abc import Callable
from typing import Any

import bench_cluster
import harness
import scale_loads
from bench_node import Measured, Result
from bench_report import P99, THROUGHPUT, Figure

tls = importlib.import_module("0076_tls")

ROWS = {
    "production": "500 producers, 20 groups, 200 busy partitions of 4,000, lz4, TLS; bytes before compression",
    "production-paced": "the same at half of Kafka's highest rate",
}
TOPICS, PARTITIONS, BUSY = 20, 200, 10
LOAD = {"topic": "production", "topics": TOPICS, "busy": BUSY, "producers": 500, "codec": "lz4"}
BATCH = {"batch-bytes": 4096, "record-bytes": 400}
SECONDS = 8
CREATE_SECONDS_MAX = 600


class Rows:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.paced_results: dict[str, list[Result]] = {}

    def measures(self) -> dict[str, Callable[[], Measured]]:
        return {"production": self.saturated, "production-paced": self.paced}

    def start(self, kind: str) -> Any:
        scale_loads.allow_many_files()
        folder = self.bench.folder / f"production-keys-{kind}-{len(self.bench.worlds[kind].brokers)}"
        folder.mkdir()
        authority = tls.Authority(folder)
        keys, ports = tls.keys(authority.store("node", "p12"), authority), []

        def secure(node: Any) -> None:
            ports.extend(harness.free_ports(1))
            node.settings |= keys | {"inter.broker.listener.name": "TLS", "ssl.endpoint.identification.algorithm": ""}
            for key in ("listeners", "advertised.listeners"):
                node.settings[key] += f",TLS://127.0.0.1:{ports[-1]}"
            node.settings["listener.security.protocol.map"] += ",TLS:SSL"

        cluster = bench_cluster.Cluster(self.bench, kind, secure)
        for name in (f"production-{number}" for number in range(TOPICS)):
            harness.wait_for(
                lambda topic=name: cluster.ask(lambda c: c.create_topic(topic, PARTITIONS, (), bench_cluster.NODES)),
                f"create {name}",
                CREATE_SECONDS_MAX,
            )
        for name in (f"production-{number}" for number in range(TOPICS)):
            cluster.wait_until_served(name, PARTITIONS, CREATE_SECONDS_MAX)
        self.bench.load_options[cluster] = {"port": ports[0], "ca": authority.certificate}
        return cluster

    def run(self, cluster: Any, **more: int) -> Result:
        """The load measures the brokers' CPU itself, from when its connections are open."""
        pids = ",".join(str(node.process.pid) for node in cluster.nodes)
        seconds = max(2, int(SECONDS * self.bench.scale))
        self.bench.touch_memory(4096)
        result: Result = self.bench.load(
            "production", cluster, "group_load", pid=pids, seconds=seconds, **LOAD, **BATCH, **more
        )
        result["cpu_gib"] = result["cpu"] / result["bytes"] * (1 << 30)
        result["cores"] = result["cpu"] / result["seconds"]
        return result

    def saturated(self) -> Measured:
        """Also makes the paced rounds, while each cluster is there. Kafka comes first."""
        results: dict[str, list[Result]] = {}
        self.paced_results = {}
        for kind in self.bench.kinds_of_row():
            self.bench.drop_all()
            one = {kind: self.start(kind)}
            results |= self.bench.compare(one, self.run)
            if "kafka" in results:
                half = int(statistics.median(result["requests_per_s"] for result in results["kafka"]) / 2)
                paced = functools.partial(self.run, **{"requests-per-second": half})
                self.paced_results |= self.bench.alternate(one, paced)
        self.bench.drop_all()
        return results, THROUGHPUT

    def paced(self) -> Measured:
        if not self.paced_results:
            self.saturated()
        return self.paced_results, (P99, Figure("cores", "CPU", "cores"), Figure("mb_per_s", "at", "MB/s"))
