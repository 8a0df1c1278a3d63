# tests/bench/bench_cluster.py: rows of `dev bench` for three brokers: replication and failover.
"""Three brokers of each kind, broker and controller each, live at the same time
and take turns. CPU is the sum of a cluster's three processes. Gaps are what a client sees: it asks
again every few milliseconds, at whoever leads now, until it is answered."""
import contextlib
import importlib
import signal
import time

import harness
import wire
from bench_report import P50, P99, THROUGHPUT, Figure

NODES = 3
PARTITIONS = 16
REPLAY = {"batch-bytes": 16384, "connections": 9, "depth": 5, "acks": -1}
RETRY_SECONDS = 0.002
GAP_SECONDS_MAX = 120
PIPELINE_PARTITIONS = 288
SETTINGS = {"default.replication.factor": "3", "min.insync.replicas": "2"}
ROWS = {
    "rf3": "1 GiB of 16 KiB batches, 9 × 5",
    "pipeline": "512 MiB from 50 keyed producers into 288 partitions, read by 4 consumers",
    "rf3-latency": "end to end, 200 records/s",
    "leader-kill": "kill -9 of a leader, until the next acknowledgement",
}
directory_ids = importlib.import_module("0012_cluster").DIRECTORY_IDS


class Cluster:
    """Looks to Bench like one broker where that is enough: kind, port, alive."""

    def __init__(self, bench, kind, prepare=lambda node: None):
        self.kind = kind
        self.paused = None
        self.nodes = [bench.new(kind, **SETTINGS) for _ in range(NODES)]
        where = [f"127.0.0.1:{node.controller_port}" for node in self.nodes]
        voters = ",".join(f"{n}@{place}:{uuid}" for n, (place, uuid) in enumerate(zip(where, directory_ids), 1))
        for number, node in enumerate(self.nodes, 1):
            node.settings.update({"node.id": str(number), "controller.quorum.bootstrap.servers": ",".join(where)})
            prepare(node)
            node.write_config()
            node.format("--initial-controllers", voters)
        for node in self.nodes:
            node.start(wait=False)
        self.wait_for_all()

    @property
    def port(self):
        return next(node.port for node in self.nodes if self.responds(node))

    @property
    def server(self):
        return ",".join(node.server for node in self.nodes if node.alive())

    def alive(self):
        return all(node.alive() for node in self.nodes)

    def responds(self, node):
        return node.alive() and node is not self.paused

    def node(self, number):
        return self.nodes[number - 1]

    def ask(self, action):
        """`action` with a connection to some living node; None while that fails."""
        try:
            with wire.Connection(self.port, timeout=10) as connection:
                return action(connection)
        except (OSError, wire.Closed):
            return None

    def wait_for_all(self):
        harness.wait_for(lambda: len((self.ask(lambda c: c.metadata([])) or {"brokers": []})["brokers"]) == NODES,
                         f"{NODES} brokers of {self.kind}", GAP_SECONDS_MAX)

    def partitions(self, topic):
        """Partition to (leader, in-sync replicas); empty while unknown."""
        found = self.ask(lambda c: c.metadata([topic])) or {"topics": {}}
        return {part[1]: (part[2], part[4]) for part in found["topics"].get(topic, (0, []))[1]}

    def leaders(self, topic):
        """The port of each partition's leader."""
        return [self.node(leader).port for _, (leader, _) in sorted(self.partitions(topic).items())]

    def controller(self):
        """The active controller's id: Kafka's Metadata answers with any, so the quorum is asked."""
        def describe(connection):
            r = connection.ask(55, 0, b"\x02" + wire_compact("__cluster_metadata") + b"\x02" + bytes(4) + bytes(3),
                               header=2)
            r.take("bh")  # tags of the header, error
            r.take("b")
            r.take(f"{r.take('b') - 1}s")
            r.take("b")
            r.take("ih")  # partition, error
            return r.take("i")
        return harness.wait_for(lambda: self.ask(describe), "the active controller")

    def wait_for_isr(self, topic, partitions, seconds=GAP_SECONDS_MAX):
        def full():
            found = self.partitions(topic)
            return len(found) == partitions and all(len(isr) == NODES for _, isr in found.values())
        harness.wait_for(full, f"all in-sync replicas of {topic} on {self.kind}", seconds)

    def wait_until_served(self, name, partitions, seconds=GAP_SECONDS_MAX):
        self.wait_for_isr(name, partitions, seconds)
        leaders = self.leaders(name)
        for port in set(leaders):
            led = [partition for partition, leader in enumerate(leaders) if leader == port]
            with wire.Connection(port, timeout=60) as connection:
                for partition in led:  # Metadata knows it before the leader does
                    harness.wait_for(lambda p=partition: connection.list_offset(name, p)[0] == 0, f"{name} to be led",
                                     seconds)
                # Followers are listed as in sync before they fetch. One record each, acknowledged by all, shows it.
                errors = connection.produce_many(name, wire.batch([b"x"]), led)
                harness.check_equal(set(errors.values()), {0}, f"the first records of {name} on {self.kind}")


def wire_compact(text):
    return bytes([len(text) + 1]) + text.encode()


class Rows:
    def __init__(self, bench):
        self.bench, self.topics = bench, 0

    def measures(self):
        return {"rf3": self.replay, "pipeline": self.pipeline, "rf3-latency": self.latency,
                "leader-kill": self.leader_kill}

    def clusters(self):
        return self.bench.use("clusters", lambda kind: Cluster(self.bench, kind))

    # --- work

    def topic(self, cluster, partitions=PARTITIONS):
        self.topics += 1
        name = f"cluster-{self.topics}"
        error = harness.wait_for(lambda: cluster.ask(
            lambda c: (c.create_topic(name, partitions, replication_factor=NODES)[0],)), f"create {name}")[0]
        harness.check(error in (0, 36), f"create {name} on {cluster.kind}: {error}")
        cluster.wait_until_served(name, partitions)
        return name

    def in_new_topic(self, partitions, mebibytes, load):
        """One round: `load` gets the topic's name and the ports of its leaders."""
        def measure(cluster):
            topic = self.topic(cluster, partitions)
            leaders = ",".join(str(port) for port in cluster.leaders(topic))
            self.bench.touch_memory(2 * NODES * mebibytes + 256)
            result = self.bench.measured(cluster, lambda: load(topic, leaders))
            self.bench.delete(cluster, topic)
            return result
        return measure

    # --- rows

    def replay(self):
        mebibytes = self.bench.mib(1024)
        measure = self.in_new_topic(PARTITIONS, mebibytes, lambda topic, leaders: self.bench.load(
            "produce", None, topic=topic, partitions=PARTITIONS, mebibytes=mebibytes, leaders=leaders, **REPLAY))
        return self.bench.compare(self.clusters(), measure), THROUGHPUT

    def pipeline(self):
        mebibytes = self.bench.mib(512)
        measure = self.in_new_topic(PIPELINE_PARTITIONS, mebibytes, lambda topic, leaders: self.bench.load(
            "pipeline", None, "group_load", topic=topic, mebibytes=mebibytes, leaders=leaders, **{"start-offset": 1}))
        return self.bench.compare(self.clusters(), measure), THROUGHPUT

    def latency(self):
        """Kafka serves one request of a connection at a time; at a higher rate its queue would be measured."""
        measure = self.in_new_topic(1, 0, lambda topic, leader: self.bench.load(
            "latency", None, port=leader, topic=topic, partitions=1, rate=200, seconds=5, acks=-1))
        return self.bench.compare(self.clusters(), measure, 3, paced=True), (P50, P99)

    @staticmethod
    def acked(cluster, topic, partition):
        """One try of a client that asks who leads, and produces there with acks=all."""
        leader = cluster.partitions(topic).get(partition, (-1, []))[0]
        if leader < 1 or not cluster.responds(cluster.node(leader)):
            return False
        try:
            with wire.Connection(cluster.node(leader).port, timeout=1) as connection:
                return connection.produce(topic, wire.batch([b"x"]), partition, acks=-1)[0] == 0
        except (OSError, wire.Closed):
            return False

    @staticmethod
    def gap(done, what, seconds=GAP_SECONDS_MAX):
        started = time.monotonic()
        while not done():
            harness.check(time.monotonic() - started < seconds, f"{what} within {seconds} s")
            time.sleep(RETRY_SECONDS)
        return time.monotonic() - started

    def leader_kill(self):
        @contextlib.contextmanager
        def killed(_, victim):
            victim.kill()
            yield
            victim.start(wait=False)
        return self.failover(killed)

    def leader_pause(self):
        """The client asks the other brokers who leads; it has no request waiting at the paused one."""
        @contextlib.contextmanager
        def paused(cluster, victim):
            victim.process.send_signal(signal.SIGSTOP)
            cluster.paused = victim
            try:
                yield
            finally:
                victim.process.send_signal(signal.SIGCONT)
                cluster.paused = None
        return self.failover(paused)

    def failover(self, fault):
        def measure(cluster):
            gaps = {}
            for what, wants_controller in (("broker", False), ("controller", True)):
                active = cluster.controller()
                topic = self.topic(cluster, 3 * NODES)
                partition = next(p for p, (leader, _) in sorted(cluster.partitions(topic).items())
                                 if (leader == active) == wants_controller)
                victim = cluster.node(cluster.partitions(topic)[partition][0])
                with fault(cluster, victim):
                    gaps[what] = self.gap(lambda t=topic, p=partition: self.acked(cluster, t, p), "a produce")
                cluster.wait_for_all()
                cluster.wait_for_isr(topic, 3 * NODES)
            return gaps
        figures = (Figure("broker", "", "s"), Figure("controller", "as active controller", "s"))
        return self.bench.alternate(self.clusters(), measure, 3), figures
