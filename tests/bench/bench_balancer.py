# tests/bench/bench_balancer.py: rows of `dev bench` for a cluster that looks after itself.
"""`grow-shrink` observes the cluster from outside, as a client: assignments come from Metadata responses, and records
are counted by a consumer. The only command that changes anything is the drain."""

import collections
import json
import multiprocessing
import os
import time

import bench_cluster
import bench_fill
import bench_repair
import harness
from bench_report import Figure

import wire

ROWS = {
    "grow-shrink": "from 3 brokers to 6 and back to 4, with 768 MiB in 48 partitions and 200 records/s",
    "fill": bench_fill.TEXT,
    "damaged-repair": bench_repair.TEXT,
    "decision": "one decision for 100 brokers and 100,000 partitions",
    "leader-pause": "SIGSTOP of a leader, until the next acknowledgement",
}
# Brokers 5 and 6 share each of their domains with another broker.
RACKS = {1: "FD0UD0", 2: "FD1UD1", 3: "FD2UD2", 4: "FD3UD3", 5: "FD0UD1", 6: "FD2UD3"}
TOPIC, PARTITIONS, MEBIBYTES = "events", 48, 768
RECORDS_PER_SECOND, RECORD_BYTES = 200, 200
CALM_SECONDS = 15
DELAY_MS = 5000
PHASE_SECONDS_MAX = 900
POLL_SECONDS = 0.2
STALL_SECONDS = 0.05


def assignment_at(port):
    """Partition to (leader, replicas, in-sync replicas)."""
    with wire.Connection(port) as connection:
        return {part[1]: part[2:] for part in connection.metadata([TOPIC])["topics"][TOPIC][1]}


def produce(ports, stop, results):
    """Sends on a fixed schedule with acks=all, and asks for the leaders again after an error. Puts three things into
    `results`: the planned time and the latency of every record, whose number is its position there; the number of
    errors from brokers that led before and after them; and a line for each record that was long under way."""
    leaders, connections, timings, started = {}, {}, [], time.monotonic()
    last_leaders, refused, stalls = {}, 0, []

    def send(partition, batch):
        """Returns the broker that acknowledged the batch, and (broker, error) of the attempts before."""
        errors = []
        while True:
            if (leader := leaders.get(partition, -1)) >= 0:
                if leader not in connections:
                    connections[leader] = wire.Connection(ports[leader], timeout=60)
                if (error := connections[leader].produce(TOPIC, batch, partition, acks=-1)[0]) == 0:
                    return leader, errors
                errors.append((leader, error))
            leaders.update({index: state[0] for index, state in assignment_at(ports[1]).items()})

    while not stop.is_set():
        number = len(timings)
        batch = wire.batch([f"record {number} ".encode().ljust(RECORD_BYTES, b"x")])
        planned = started + number / RECORDS_PER_SECOND
        time.sleep(max(0, planned - time.monotonic()))
        partition, sent = number % PARTITIONS, time.time()
        leader, errors = send(partition, batch)
        timings.append((planned, time.monotonic() - planned))
        if last_leaders.get(partition) == leader:
            refused += sum(broker == leader for broker, _ in errors)
        last_leaders[partition] = leader
        if (took := time.time() - sent) > STALL_SECONDS:
            at = f"{time.strftime('%T', time.gmtime(sent))}.{int(sent % 1 * 1000):03}"
            stalls.append(f"{at} {TOPIC}-{partition} on broker {leader} took {took * 1e3:.0f} ms, {len(errors)} errors")
    results.put((timings, refused, stalls))


def p99(timings, spans):
    latencies = sorted(latency for at, latency in timings if any(begin <= at < end for begin, end in spans))
    return latencies[len(latencies) * 99 // 100]


def is_separated(replicas):
    return all(len({RACKS[broker][axis] for broker in replicas}) == len(replicas) for axis in (slice(3), slice(3, 6)))


class GrowShrink:
    def __init__(self, bench):
        self.bench = bench
        self.nodes = {number: bench.new("millrace", **bench_cluster.SETTINGS) for number in RACKS}
        where = [f"127.0.0.1:{self.nodes[number].controller_port}" for number in (1, 2, 3)]
        ids = bench_cluster.directory_ids
        voters = ",".join(f"{number}@{place}:{ids[number - 1]}" for number, place in enumerate(where, 1))
        for number, node in self.nodes.items():
            node.settings.update(
                {
                    "node.id": number,
                    "controller.quorum.bootstrap.servers": ",".join(where),
                    "broker.rack": RACKS[number],
                    "balancer.mode": "continuous",
                    "balancer.delay.ms": DELAY_MS,
                    "shards": 1,
                }
            )
            if number > 3:
                listener = f"PLAINTEXT://{node.server}"
                node.settings.update(
                    {"process.roles": "broker", "listeners": listener, "advertised.listeners": listener}
                )
            node.write_config()
            node.format(*(("--initial-controllers", voters) if number <= 3 else ("--no-initial-controllers",)))
        self.port = self.nodes[1].port
        self.moving = []  # spans of time in which a reassignment was in progress
        self.moved_bytes = self.bound_bytes = 0
        self.violations, self.spread = set(), 0

    def command(self, *arguments, **options):
        return harness.command([self.nodes[1].world.millrace, *arguments, "-b", self.nodes[1].server], **options)

    def start(self, *numbers):
        for number in numbers:
            self.nodes[number].start(wait=False)
        self.command("health", "--wait", "60s", "--brokers", max(numbers), timeout=90)

    def fill(self):
        with wire.Connection(self.port) as connection:
            harness.check_equal(connection.create_topic(TOPIC, PARTITIONS, replication_factor=3)[0], 0, "create")
        leaders = ",".join(str(self.nodes[state[0]].port) for _, state in sorted(assignment_at(self.port).items()))
        self.command("health", "--wait", "60s", timeout=90)
        size = {"partitions": PARTITIONS, "mebibytes": self.bench.mib(MEBIBYTES)}
        self.bench.load("produce", None, topic=TOPIC, leaders=leaders, **size, **bench_cluster.REPLAY)
        os.sync()  # or the kernel writes these records out in the middle of the moves

    def add_bound(self, *options):
        """The planner's proven lower bound for an even spread. Returns the sizes that it was computed from."""
        topics = json.loads(self.command("cluster", "snapshot"))["topics"]
        plan = self.bench.folder / "bound.json"
        self.command("reassign-partitions", "plan", "--topics", TOPIC, "--balance", "--out", plan, *options)
        summary = json.loads(plan.read_text())["summary"]
        self.bound_bytes += summary["bytes_moved"] - summary["gap_bytes"]
        return {part["partition"]: part["size_bytes"] for t in topics if t["name"] == TOPIC for part in t["partitions"]}

    def watch(self, sizes, brokers):
        """Follows the assignment until it uses exactly `brokers` and has not changed for three balancer delays.
        Returns the replica spread."""
        before, changed = assignment_at(self.port), time.monotonic()
        deadline = changed + PHASE_SECONDS_MAX
        while True:
            began = time.monotonic()
            harness.check(began < deadline, f"the cluster did not settle on brokers {brokers}")
            time.sleep(POLL_SECONDS)
            now = assignment_at(self.port)
            for partition, (_, replicas, _) in now.items():
                self.moved_bytes += sizes[partition] * len(set(replicas) - set(before[partition][1]))
                if len(replicas) == 3 and not is_separated(replicas):
                    self.violations.add(partition)
            if now != before or any(len(replicas) > 3 for _, replicas, _ in now.values()):
                changed = time.monotonic()
                self.moving.append((began, changed))
            before = now
            counts = collections.Counter(broker for _, replicas, _ in now.values() for broker in replicas)
            if set(counts) == brokers and time.monotonic() - changed > 3 * DELAY_MS / 1000:
                return max(counts.values()) - min(counts.values())

    def calm(self):
        began = time.monotonic()
        time.sleep(CALM_SECONDS)
        return began, time.monotonic()

    def grow_and_shrink(self):
        """Returns the spans of time without moves: one for each size of the cluster after a change."""
        self.start(4, 5, 6)
        grown = self.watch(self.add_bound(), set(RACKS))
        calm = [self.calm()]
        for number in (6, 5):
            sizes = self.add_bound("--away-from", number)
            self.command("broker", "drain", number, "--throttle", "20MB/s", "--yes", "--detach")
            shrunk = self.watch(sizes, set(range(1, number)))
        self.spread = max(grown, shrunk)  # the domains of brokers 1 to 5 allow no even spread
        return [*calm, self.calm()]

    def lost(self, count):
        shown = ("--from", "earliest", "--exit", "--contains", "record ", "-f", "%v\n", "--timeout", "300s")
        lines = self.command("consume", TOPIC, *shown, timeout=330).splitlines()
        return len(set(range(count)) - {int(line.split()[1]) for line in lines})

    def run(self):
        self.start(1, 2, 3)
        self.fill()
        stop, results = multiprocessing.Event(), multiprocessing.Queue()
        ports = {number: node.port for number, node in self.nodes.items()}
        producer = multiprocessing.Process(target=produce, args=(ports, stop, results), daemon=True)
        producer.start()
        try:
            calm = self.grow_and_shrink()
            stop.set()
            timings, refused, stalls = results.get(timeout=90)
        finally:
            producer.kill()
            producer.join()
        for stall in stalls:
            self.bench.say(f"grow-shrink: {stall}")
        return {
            "moved": self.moved_bytes / self.bound_bytes,
            "lost": self.lost(len(timings)),
            "violations": len(self.violations),
            "spread": self.spread,
            "refused": refused,
            "p99_moving": p99(timings, self.moving),
            "p99_calm": p99(timings, calm),
        }


class Rows:
    def __init__(self, bench):
        self.bench = bench

    def measures(self):
        return {
            "grow-shrink": self.grow_shrink,
            "fill": self.fill,
            "damaged-repair": lambda: bench_repair.measure(self.bench),
            "decision": self.decision,
            "leader-pause": lambda: self.bench.sections["cluster"].leader_pause(),
        }

    def grow_shrink(self):
        def measure(_):
            self.bench.drop_all()
            return GrowShrink(self.bench).run()

        results = self.bench.alternate({"millrace": None}, measure, 3)
        self.bench.drop_all()
        return results, (
            Figure("moved", "moved", "× the lower bound"),
            Figure("lost", "lost", "records"),
            Figure("violations", "not separated", "partitions"),
            Figure("spread", "replica spread", ""),
            Figure("refused", "errors from a leader that stays", ""),
            Figure("p99_moving", "p99 during moves", "ms", 1e3),
            Figure("p99_calm", "p99 without", "ms", 1e3),
        )

    def fill(self):
        def measure(_):
            self.bench.drop_all()
            return bench_fill.measure(GrowShrink(self.bench))

        results = self.bench.alternate({"millrace": None}, measure, 1)
        self.bench.drop_all()
        return results, bench_fill.FIGURES

    def decision(self):
        self.bench.drop_all()
        program = self.bench.options.build / "tests/bench/millrace_balancer_bench"
        results = self.bench.alternate({"millrace": None}, lambda _: json.loads(harness.command([program])), 3)
        return results, (
            Figure("settled_s", "settled", "s"),
            Figure("new_broker_s", "one broker new", "s"),
            Figure("dead_broker_s", "one broker dead", "s"),
        )
