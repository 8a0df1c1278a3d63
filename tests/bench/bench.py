#!/usr/bin/env python3
# tests/bench/bench.py: Apache Kafka and Millrace on the same work, alternately, in one run.
"""Measures the rows of docs/performance.md, which also describes the method.

dev bench                  every row, in about two hours
dev bench 16k small        some rows; dev bench --list names them
dev bench --save           also rewrites the tables in docs/performance.md and README.md
dev bench --earlier FILE   with a third broker: the binary of another build
dev bench guard FILE       this build against that binary, without Kafka; exit 1 on a loss
dev bench mirror [PART]    mirrors; the parts are copy, lag, verify, full, failover and idle; takes --earlier
dev bench keyed [PART]     tables with current rows; the parts are stream, size, huge, beside and days
dev bench sync [PART]      topics with flush.messages=1; takes --earlier
dev bench damage FILE      the cost of the checks for damage, beside a binary without them
dev bench witness FILE     the same for the checks of indexes and checkpoints
dev bench digests FILE     the same for the comparison of replicas
dev bench recovery         the recovery of a lost quorum"""

import argparse
import collections
import json
import os
import pathlib
import shutil
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/interop"))
import bench_balancer  # noqa: E402
import bench_cluster  # noqa: E402
import bench_damage  # noqa: E402
import bench_digests  # noqa: E402
import bench_disk  # noqa: E402
import bench_groups  # noqa: E402
import bench_guard  # noqa: E402
import bench_keyed  # noqa: E402
import bench_mirror  # noqa: E402
import bench_node  # noqa: E402
import bench_page  # noqa: E402
import bench_production  # noqa: E402
import bench_recovery  # noqa: E402
import bench_report  # noqa: E402
import bench_scale  # noqa: E402
import bench_security  # noqa: E402
import bench_setup  # noqa: E402
import bench_share  # noqa: E402
import bench_sync  # noqa: E402
import bench_tables  # noqa: E402
import bench_tiered  # noqa: E402
import bench_witness  # noqa: E402
import bench_yield  # noqa: E402
import harness  # noqa: E402
import tiered_kafka  # noqa: E402

import wire  # noqa: E402

GIB = 1 << 30
JVM = (
    "-Xms{heap} -Xmx{heap} -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 "
    "-XX:+ExplicitGCInvokesConcurrent"
)
SETTINGS = {
    "log.segment.bytes": "1073741824",
    "log.segment.delete.delay.ms": "200",
    "offsets.topic.num.partitions": "50",
    "transaction.state.log.num.partitions": "50",
    "share.coordinator.state.topic.num.partitions": "50",
}
# Kafka is warmed in steps of so much load, until two steps in a row are no faster than the best one before.
WARM_STEP_SECONDS = 4
WARM_GAIN_MAX = 1.05
WARM_STEPS_MAX = 40
NEW_JVM_SECONDS = 60  # of load, before the first row of a broker
MODULES = {
    "node": bench_node,
    "groups": bench_groups,
    "disk": bench_disk,
    "security": bench_security,
    "cluster": bench_cluster,
    "production": bench_production,
    "scale": bench_scale,
    "balancer": bench_balancer,
    "tables": bench_tables,
    "tiered": bench_tiered,
    "yield": bench_yield,
    "share": bench_share,
}
SECTIONS = {name: section for section, module in MODULES.items() for name in module.ROWS}
TEXTS = {name: text for module in MODULES.values() for name, text in module.ROWS.items()}
# An earlier build takes part in these.
COMPARED = (*bench_guard.ROWS, "sustained", "cold-paced", "pipeline", "damage", "lz4", "zstd", "tls-16k", "sync")


def cpu_seconds(pid):
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def busy_seconds():
    """CPU of the whole machine so far: user, nice, system, irq, softirq."""
    fields = pathlib.Path("/proc/stat").read_text().splitlines()[0].split()
    return sum(int(fields[i]) for i in (1, 2, 3, 6, 7)) / os.sysconf("SC_CLK_TCK")


def stopped_rising(rates):
    return len(rates) > 2 and max(rates[-2:]) <= WARM_GAIN_MAX * max(rates[:-2])


class Bench:
    def __init__(self, options, kinds):
        self.options, self.rounds, self.scale, self.kinds = options, options.rounds, options.scale, kinds
        binaries = {
            "kafka": options.build / "millrace",
            "millrace": options.build / "millrace",
            "earlier": options.earlier,
        }
        self.worlds = {
            kind: harness.World(argparse.Namespace(broker="millrace", millrace=str(binaries[kind]))) for kind in kinds
        }
        self.folder = self.worlds["millrace"].folder
        self.topics, self.rows, self.measuring = 0, [], ""
        self.running, self.brokers = None, {}
        self.load_options = {}  # by broker: what its load needs beside its port
        self.warmed_seconds = collections.Counter()  # by broker
        self.sections = {section: module.Rows(self) for section, module in MODULES.items()}

    def say(self, text):
        print(f"  {text}", file=sys.stderr, flush=True)

    def close(self):
        for world in self.worlds.values():
            world.close()

    # --- brokers

    def new(self, kind, heap="1g", **settings):
        os.environ["KAFKA_HEAP"] = JVM.format(heap=heap)
        world = self.worlds[kind]
        broker = harness.Broker(world, kind, f"{kind}-{len(world.brokers)}", {**SETTINGS, **settings})
        world.brokers.append(broker)
        return broker

    def cluster_options(self, kind):
        """With these, the nodes of a Cluster are set up like those of new()."""
        os.environ["KAFKA_HEAP"] = JVM.format(heap="1g")
        return {"name": f"{kind}-{len(self.worlds[kind].brokers)}-", **SETTINGS}

    def drop(self, broker):
        broker.kill()
        shutil.rmtree(broker.data, ignore_errors=True)

    def drop_all(self):
        for world in self.worlds.values():
            for broker in world.brokers:
                self.drop(broker)
        self.running, self.brokers = None, {}
        os.sync()

    def kinds_of_row(self):
        return [kind for kind in self.kinds if kind != "earlier" or self.measuring in COMPARED]

    def use(self, name, start):
        """The brokers that take turns, by kind. They stay while rows ask for the same `name`."""
        if self.running != name or not all(broker.alive() for broker in self.brokers.values()):
            self.drop_all()
        self.running = name
        for kind in self.kinds_of_row():
            if kind not in self.brokers:
                self.brokers[kind] = start(kind)
        return {kind: self.brokers[kind] for kind in self.kinds_of_row()}

    def single_nodes(self):
        return self.use("single", lambda kind: self.new(kind).format().start())

    # --- work

    def mib(self, mebibytes):
        return max(1, int(mebibytes * self.scale))

    def topic(self, broker, partitions=16, configs=()):
        self.topics += 1
        name = f"bench-{self.topics}"
        with wire.Connection(broker.port) as connection:
            error, text = connection.create_topic(name, partitions, configs)
            harness.check_equal(error, 0, f"create {name} on {broker.kind}: {text}")
            for partition in range(partitions):
                harness.wait_for(lambda p=partition: connection.list_offset(name, p)[0] == 0, f"{name}-{partition}")
        return name

    def delete(self, broker, name):
        """Returns when the files are gone and the device is idle: the next round starts like this one."""
        body = wire.array([wire.string(name)]) + (10000).to_bytes(4, "big")
        with wire.Connection(broker.port, timeout=60) as connection:
            connection.ask(20, 1, body)  # DeleteTopics
        harness.wait_for(
            lambda: not any(any(node.data.glob(f"{name}-*")) for node in self.nodes_of(broker)),
            f"the files of {name} to be deleted",
            120,
        )
        os.sync()

    @staticmethod
    def nodes_of(broker):
        return getattr(broker, "nodes", [broker])

    def load(self, mode, broker, tool="load", **options):
        options = {**({"port": broker.port} if broker else {}), **options, **self.load_options.get(broker, {})}
        if self.options.values and "codec" in options:
            options["values"] = self.options.values
        words = [str(w) for key, value in options.items() for w in (f"--{key}", value)]
        # The system's OpenSSL config may prefer a slower key exchange than Java's clients use.
        program, variables = self.options.build / f"tests/bench/millrace_{tool}", {"OPENSSL_CONF": os.devnull}
        out = harness.command([program, *mode.split(), *words], timeout=900, env=os.environ | variables)
        results = {}
        for line in out.splitlines():
            results.update(json.loads(line))
        harness.check_equal(results.get("errors", 0), 0, f"errors of the load on {broker.kind if broker else mode}")
        return results

    def measured(self, broker, action):
        """Runs `action`, which answers with bytes, requests and the client's CPU; adds the broker's."""

        def cpu():
            return sum(cpu_seconds(node.process.pid) for node in self.nodes_of(broker))

        before, busy, started = cpu(), busy_seconds(), time.monotonic()
        result = action()
        elapsed = time.monotonic() - started
        result["cpu"] = cpu() - before
        result["cpu_gib"] = result["cpu"] / (result["bytes"] / GIB) if "bytes" in result else 0
        result["us_request"] = 1e6 * result["cpu"] / result["requests"]
        result["others_cpu"] = max(0.0, busy_seconds() - busy - result["cpu"] - result["client_cpu_s"]) / elapsed
        return result

    def touch_memory(self, mebibytes):
        """So that no broker pays for pages that a hypervisor has taken away."""
        self.load("touch", None, mebibytes=mebibytes)

    def warm(self, broker, work, paced=False):
        """Repeats `work` until Kafka's rate stops rising. Of `paced` work that is requests per CPU-second."""
        if broker.kind != "kafka":
            work(broker)
            return
        rates = []
        while not stopped_rising(rates) or self.warmed_seconds[broker] < NEW_JVM_SECONDS:
            harness.check(len(rates) < WARM_STEPS_MAX, f"Kafka's rate is still rising: {rates}")
            step = collections.Counter()
            while step["seconds"] < WARM_STEP_SECONDS:
                result = work(broker)
                step.update({key: result[key] for key in ("seconds", "requests", "cpu")})
            self.warmed_seconds[broker] += step["seconds"]
            rates.append(step["requests"] / max(step["cpu" if paced else "seconds"], 1e-3))
        self.say(
            f"{self.measuring}: Kafka is warm; requests per {'CPU-' if paced else ''}second: "
            + " ".join(f"{rate:,.0f}" for rate in rates)
        )

    def alternate(self, brokers, measure, rounds=None):
        """The order of the brokers changes from round to round."""
        results = {kind: [] for kind in brokers}
        rounds = min(self.rounds, rounds or self.rounds)
        for number in range(rounds):
            for kind in sorted(brokers, reverse=number % 2 == 1):
                results[kind].append(measure(brokers[kind]))
            self.say(f"{self.measuring}: round {number + 1} of {rounds}")
        return results

    def compare(self, brokers, measure, rounds=None, paced=False):
        for broker in brokers.values():
            self.warm(broker, measure, paced)
        return self.alternate(brokers, measure, rounds)

    def measure(self, name):
        started, self.measuring = time.monotonic(), name
        results, figures = self.sections[SECTIONS[name]].measures()[name]()
        row = {**bench_report.make_row(name, TEXTS[name], results, figures), "section": SECTIONS[name]}
        self.rows.append(row)
        if self.options.output == "text":
            bench_report.print_row(row)
        self.say(f"{name}: {time.monotonic() - started:.0f} s")
        return row

    def result(self):
        return {
            "setup": bench_setup.describe(self.options.build / "millrace", harness.KAFKA, self.scale),
            "rows": self.rows,
        }

    def run(self, names):
        """Rows that could not be measured; one failure does not take the others along."""
        failed = []
        for name in names:
            try:
                self.measure(name)
                if self.options.save:
                    older = dict.fromkeys(("tiered", "yield"), tiered_kafka.OLDER_KAFKA)
                    bench_page.save(self.result(), list(TEXTS), older)
            except Exception as failure:
                failed.append(name)
                print(f"\n{name}: not measured: {failure!r}", file=sys.stderr, flush=True)
                for broker in (broker for world in self.worlds.values() for broker in world.brokers):
                    if broker.process is not None and not broker.alive():
                        print(f"---- {broker.kind} ended ----\n{broker.tail()}", file=sys.stderr)
                self.drop_all()
        return failed


def parse_options():
    def path(text):
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", help="rows; none: all")
    parser.add_argument("--build", type=path, default=ROOT / "build/release")
    parser.add_argument("--quick", action="store_true", help="3 rounds of half the work")
    parser.add_argument("--rounds", type=int, help="at most so many (default 5; for guard 3)")
    parser.add_argument("--scale", type=float, help="factor on the amount of work (default 1)")
    parser.add_argument("-o", "--output", choices=("text", "json", "markdown"), default="text")
    parser.add_argument(
        "--save",
        action="store_true",
        help="publish the figures; rows that were saved with them from another build or day go",
    )
    parser.add_argument("--earlier", type=path, help=f"a binary that takes part in: {', '.join(COMPARED)}")
    parser.add_argument("--values", type=path, help="a file whose lines are the records of the rows that compress")
    parser.add_argument("--list", action="store_true")
    options = parser.parse_intermixed_args()
    options.guard = options.names[:1] in (["guard"], ["damage"], ["witness"], ["digests"])
    suites = {"mirror": bench_mirror, "keyed": bench_keyed, "sync": bench_sync, "recovery": bench_recovery}
    options.suite = suites.get("".join(options.names[:1]))
    known = (options.names[0], *options.suite.PARTS) if options.suite else TEXTS
    if options.guard:
        if len(options.names) != 2:
            name = options.names[0]
            sys.exit(f"error: {name} needs one binary to compare with\nfix: dev bench {name} PATH/millrace")
        options.earlier = path(options.names[1])
    elif unknown := [name for name in options.names if name not in known]:
        sys.exit(f"error: there is no row '{unknown[0]}'\nfix: use one of: {' '.join(known)}")
    if options.earlier and not (options.earlier.is_file() and os.access(options.earlier, os.X_OK)):
        sys.exit(f"error: {options.earlier} is not an executable file\nfix: name the millrace binary of another build")
    options.rounds = options.rounds or (3 if options.quick or options.guard else 5)
    options.scale = options.scale or (0.5 if options.quick else 1.0)
    if options.save and (options.guard or options.scale != 1 or options.values):
        sys.exit(
            "error: the published rows state their sizes\nfix: use --save without guard, --quick, --scale and --values"
        )
    return options


def report(options, run):
    rows = run["rows"]
    if options.output == "json":
        print(json.dumps(run, indent=1))
    elif options.output == "markdown":
        print(
            *(bench_page.section_table(run, section) for section in dict.fromkeys(row["section"] for row in rows)),
            sep="\n",
        )


def main():
    options = parse_options()
    if options.list:
        print("\n".join(f"{name:15} {text}" for name, text in TEXTS.items()))
        return
    with_kafka = not options.guard and options.suite in (None, bench_sync)
    bench = Bench(options, ["kafka"] * with_kafka + ["millrace"] + ["earlier"] * bool(options.earlier))
    try:
        if options.suite:
            options.suite.run(bench, options.names[1:])
            return
        if options.names[:1] == ["damage"]:
            bench_damage.run(bench)
            return
        if options.names[:1] == ["witness"]:
            bench_witness.run(bench)
            return
        if options.names[:1] == ["digests"]:
            bench_digests.run(bench)
            return
        if options.guard:
            losses = bench_guard.run(bench)
            print(*(f"\nLOSS {loss}" for loss in losses) if losses else ["\nno loss"], sep="")
            sys.exit(1 if losses else 0)
        failed = bench.run([name for name in TEXTS if name in (options.names or TEXTS)])
    finally:
        bench.close()
    report(options, bench.result())
    if failed:
        sys.exit(f"bench: not measured: {' '.join(failed)}")


if __name__ == "__main__":
    main()
