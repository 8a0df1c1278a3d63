#!/usr/bin/env python3
# tools/dev/demo.py: the demonstration: nine brokers, a plan, a move under load, a lost domain, the balancer, a failed disk.
"""`dev demo`: nine brokers in 3 x 3 domains on loopback. Two topics are placed badly on purpose and
filled; then, under a load that never stops: the plan, its execution under a throttle, the loss of a
fault domain, its replicas drained to the others, the domain's return, and the drain undone. Then the
balancer is switched on, and without any command it fills a new broker, repairs that broker's failed
disk and replaces a lost broker. Ends by checking that no partition is misplaced, no acknowledged
record is lost and no throttle is left."""
import argparse
import json
import pathlib
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
IDS = list(range(1001, 1010))
# Nodes stand on the diagonals: FD0 has 1001, 1004, 1007. Every partition in one fault domain.
BAD = {"orders": ["1001:1004:1007", "1002:1005:1008", "1003:1006:1009"] * 2,
       "clicks": ["1004:1007:1001", "1005:1008:1002", "1001:1004:1002"] * 2}
LOST = "FD2"
LOST_IDS = [1003, 1006, 1009]
NEW_ID, NEW_RACK = 1010, "FD0UD1"
DEAD_ID = 1006
BALANCER = ["balancer.mode=continuous", "balancer.delay.ms=3000", "dead.broker.repair.delay.ms=5000"]
THROTTLE = 4_000_000
STEP_SECONDS = 120


def fail(text):
    sys.exit(f"demo: {text}")


def free_port_range(count):
    """The first of `count` neighbouring free ports, below those of tests that may run beside this."""
    for first in range(12000, 15000, 50):
        probes = []
        try:
            for port in range(first, first + count):
                probe = socket.socket()
                probes.append(probe)
                probe.bind(("127.0.0.1", port))
            return first
        except OSError:
            continue
        finally:
            for probe in probes:
                probe.close()
    return fail(f"found no {count} consecutive free ports")


class Demo:
    def __init__(self, millrace, records):
        self.millrace, self.records = str(pathlib.Path(millrace).resolve()), records
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="millrace-demo-"))
        self.data = self.folder / "data"
        self.port = free_port_range(len(IDS) + 1)
        # Of two domains that are never lost here.
        self.server = ",".join(f"localhost:{self.port + i}" for i in (0, 1, 3, 4))
        self.cluster = None
        self.new_broker = None
        self.new_config = self.folder / f"{NEW_ID}.properties"
        self.new_disks = [self.folder / f"{NEW_ID}-disk{number}" for number in (1, 2)]
        self.written = {topic: set() for topic in BAD}
        self.loads = []
        self.calm = threading.Event()
        self.started = time.monotonic()

    # ---- commands, as a user would type them ----

    def quiet(self, *arguments, stdin=None, code=0):
        done = subprocess.run([self.millrace, *map(str, arguments)], input=stdin, text=True,
                              capture_output=True, timeout=STEP_SECONDS, check=False)
        if code is not None and done.returncode != code:
            fail(f"millrace {shlex.join(map(str, arguments))}: exit {done.returncode}\n"
                 f"{done.stdout}{done.stderr}")
        return done.stdout if code is not None else done

    def ask(self, *arguments, **options):
        return self.quiet(*arguments, "-b", self.server, **options)

    def show(self, *arguments, code=0):
        print(f"\n$ millrace {shlex.join(map(str, arguments))}", flush=True)
        where = ["--data", str(self.data)] if arguments[0] == "dev" else ["-b", self.server]
        print(self.quiet(*arguments, *where, code=code).rstrip(), flush=True)

    def title(self, text):
        print(f"\n──── {text} " + "─" * max(0, 70 - len(text)) +
              f" {time.monotonic() - self.started:.0f} s", flush=True)

    def wait(self, condition, what):
        deadline = time.monotonic() + STEP_SECONDS
        while not condition():
            if time.monotonic() > deadline:
                fail(f"timed out after {STEP_SECONDS} s waiting for {what}")
            time.sleep(0.1)

    # ---- the cluster and its load ----

    def start(self):
        self.cluster = subprocess.Popen(
            [self.millrace, "dev", "--brokers", str(len(IDS)), "--racks", "3x3", "--port",
             str(self.port), "--data", str(self.data), "--override", "broker.heartbeat.interval.ms=500"],
            start_new_session=True, stderr=open(self.folder / "nodes.log", "w"))
        self.ask("health", "--wait", "60s", "--brokers", len(IDS))

    def configure_new_broker(self):
        """A broker like the last one, with its own id, port, rack and two log directories."""
        model = self.data / str(IDS[-1])
        settings = dict(line.split("=", 1) for line in (model / "server.properties").read_text().splitlines())
        listener = f"PLAINTEXT://127.0.0.1:{self.port + len(IDS)}"
        settings.update({"node.id": NEW_ID, "broker.rack": NEW_RACK, "log.dirs": ",".join(map(str, self.new_disks)),
                         "metadata.log.dir": self.folder / f"{NEW_ID}-metadata",  # a node stops without it
                         "listeners": listener, "advertised.listeners": listener, "admin.listeners": "none"})
        self.new_config.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

    def start_new_broker(self):
        """Formats those of its log directories that are empty."""
        model, config = self.data / str(IDS[-1]), self.new_config
        cluster_id = (model / "data/meta.properties").read_text().split("cluster.id=")[1].split()[0]
        self.quiet("storage", "format", "-t", cluster_id, "-c", config, "--no-initial-controllers",
                   "--ignore-formatted")
        with open(self.folder / f"{NEW_ID}.log", "a") as log:
            self.new_broker = subprocess.Popen([self.millrace, "start", str(config)], stdout=log, stderr=log,
                                               start_new_session=True)

    def fill(self):
        for topic, rows in BAD.items():
            self.quiet("shim", "kafka-topics.sh", "--bootstrap-server", self.server, "--create",
                       "--topic", topic, "--replica-assignment", ",".join(rows), "--config",
                       "min.insync.replicas=2")
            for partition in range(len(rows)):
                self.write(topic, partition, f"fill-{partition}", self.records // len(rows))

    def write(self, topic, partition, name, count):
        lines = [f"{topic} {name} {i:06} " + "x" * 100 for i in range(count)]
        done = self.quiet("produce", topic, "-p", partition, "-b", self.server, "--acks", "all",
                          "--timeout", "60s", stdin="\n".join(lines) + "\n", code=None)
        if done.returncode == 0:
            self.written[topic].update(line.rstrip("x ") for line in lines)

    def load(self):
        def run(topic):
            batch = 0
            while not self.calm.is_set():
                self.write(topic, batch % len(BAD[topic]), f"load-{batch}", 200)
                batch += 1
                self.calm.wait(0.05)
        self.loads = [threading.Thread(target=run, args=(topic,), daemon=True) for topic in BAD]
        for thread in self.loads:
            thread.start()

    # ---- moves ----

    def assignment(self):
        """The reassignment JSON of the present state: what undoes any plan."""
        rows = [{"topic": topic["name"], "partition": p["partition"], "replicas": p["replicas"]}
                for topic in json.loads(self.ask("cluster", "snapshot"))["topics"]
                for p in topic["partitions"]]
        return {"version": 1, "partitions": rows}

    def replicas_on(self, broker):
        brokers = json.loads(self.ask("broker", "list", "-o", "json"))["items"]
        return sum(row["replicas"] for row in brokers if row["id"] == broker)

    def has_repaired_disk(self):
        plans = json.loads(self.ask("reassign-partitions", "list", "-o", "json"))["items"]
        return any(f"a log directory of broker {NEW_ID}" in plan["reason"] for plan in plans)

    def is_at_rest(self):
        plans = json.loads(self.ask("reassign-partitions", "list", "-o", "json"))["items"]
        return all(plan["state"] not in ("running", "pausing") for plan in plans) and self.whole()

    def wait_for_balancer(self, condition, what):
        self.wait(lambda: condition() and self.is_at_rest(), what)
        self.show("reassign-partitions", "list")
        self.show("cluster")

    def whole(self):
        """Of the data: `health` misses the controller that went with the domain as well."""
        cluster = json.loads(self.ask("cluster", "-o", "json"))["items"][0]
        return cluster["underReplicatedPartitions"] + cluster["offlinePartitions"] == 0

    def wait_until_fenced(self):
        def fenced():
            brokers = json.loads(self.ask("broker", "list", "-o", "json"))["items"]
            return {b["id"] for b in brokers if b["state"] == "down"} == set(LOST_IDS)
        self.wait(fenced, f"{LOST} to be fenced")

    # ---- the play ----

    def play(self):
        self.title("Nine brokers in 3 x 3 domains, and two topics that are not rack-safe")
        self.start()
        self.fill()
        self.wait(self.whole, "all replicas to be in sync")  # a stalled broker may have left the ISR
        self.show("cluster")
        self.show("doctor")
        self.title("The reassignment plan")
        self.load()
        plan = ["rebalance-rackaware", "--topics", "orders,clicks", "--balance", "--throttle",
                str(THROTTLE), "--rebalancePlanDir", str(self.folder)]
        self.show(*plan)
        self.title(f"Reassignment under load, throttled to {THROTTLE // 1_000_000} MB/s per broker")
        self.show(*plan, "--execute", "--timeout", f"{STEP_SECONDS}s")
        self.show("cluster")
        self.title(f"Fault domain {LOST} fails")
        undo = self.folder / "undo.json"
        undo.write_text(json.dumps(self.assignment()))
        self.show("dev", "kill-rack", LOST)
        self.wait_until_fenced()
        self.show("cluster")
        self.title("Its replicas are recreated in the other two fault domains")
        for broker in LOST_IDS:
            self.show("broker", "drain", str(broker), "--dead", "--yes", "--wait", "60s")
        self.wait(self.whole, "every partition to have all its replicas")
        self.show("cluster")
        self.title(f"{LOST} returns, and the drain is undone")
        self.show("dev", "start", LOST)
        self.ask("health", "--wait", "60s", "--brokers", len(IDS))
        self.show("reassign-partitions", "apply", str(undo), "--throttle", str(THROTTLE), "--yes",
                  "--timeout", f"{STEP_SECONDS}s")
        self.ask("health", "--wait", "60s")
        self.balance()
        self.finish()

    def balance(self):
        self.title("The balancer is switched on; no later command moves a replica")
        self.show("config", "set", "broker", "all", *BALANCER)
        self.title(f"Broker {NEW_ID} joins in {NEW_RACK}, and the balancer gives it replicas")
        self.configure_new_broker()
        self.start_new_broker()
        self.wait_for_balancer(lambda: self.replicas_on(NEW_ID) > 0, f"broker {NEW_ID} to get replicas")
        self.fail_disk()
        self.title(f"Broker {DEAD_ID} is lost, and the balancer recreates its replicas")
        self.quiet("dev", "kill", DEAD_ID, "--data", self.data)
        self.wait_for_balancer(lambda: self.replicas_on(DEAD_ID) == 0, f"broker {DEAD_ID} to be replaced")
        self.show("balancer", "status")

    def fail_disk(self):
        """A file takes the log directory's place. The broker's next access fails, whichever user runs it."""

        def held(disk):
            return sorted(path.name for topic in BAD for path in disk.glob(f"{topic}-*") if "." not in path.name)

        self.wait(lambda: any(map(held, self.new_disks)) and self.is_at_rest(), f"replicas on broker {NEW_ID}")
        disk = max(self.new_disks, key=lambda each: len(held(each)))
        self.title(f"A disk of broker {NEW_ID} fails, and the balancer recreates its replicas")
        print(f"\n{disk} held {', '.join(held(disk))}", flush=True)
        disk.rename(self.folder / "failed-disk")
        disk.touch()
        self.wait(lambda: "offline" in self.ask("broker", "describe", NEW_ID), "the log directory to be offline")
        self.show("broker", "describe", str(NEW_ID))
        self.wait_for_balancer(self.has_repaired_disk, "the replicas of the failed disk to be recreated")
        self.title("The disk is replaced")
        self.new_broker.terminate()
        self.new_broker.wait(STEP_SECONDS)
        disk.unlink()
        self.start_new_broker()
        self.ask("health", "--wait", "60s", "--brokers", len(IDS) + 1)
        self.show("broker", "describe", str(NEW_ID))

    def finish(self):
        self.title("Final state")
        self.calm.set()
        for thread in self.loads:
            thread.join()
        # A plan that runs has throttles, which the checks would report.
        self.ask("config", "set", "broker", "all", "balancer.mode=off")
        # A plan that is just starting is not listed yet.
        self.wait(lambda: self.ask("balancer", "status", "-o", "name") == "off\n", "the balancer to be off")
        self.wait(self.is_at_rest, "the balancer's last plan to end")
        self.show("broker", "decommission", str(DEAD_ID), "--yes")
        self.show("leader", "elect")
        self.show("cluster")
        self.wait(self.whole, "all replicas to be in sync")
        state = json.loads(self.ask("cluster", "-o", "json"))["items"][0]
        checks = [("partitions that are not rack-safe", state["notRackSafePartitions"]),
                  ("under-replicated partitions", state["underReplicatedPartitions"]),
                  ("offline partitions", state["offlinePartitions"])]
        findings = json.loads(self.ask("doctor", "-o", "json"))["items"]
        checks.append(("throttles left over", sum(f["state"] != "ok" for f in findings
                                                  if f["check"] == "left-over throttles")))
        checks += [(f"acknowledged records of {topic} that are lost "
                    f"(of {len(self.written[topic]):,})", self.lost(topic)) for topic in BAD]
        print()
        for what, count in checks:
            print(f"{count:8}  {what}")
        if any(count for _, count in checks):
            fail("the demonstration failed")
        print(f"\nAll checks passed in {time.monotonic() - self.started:.0f} s", flush=True)

    def lost(self, topic):
        out = self.ask("consume", topic, "--from", "earliest", "--exit", "-f", "%s\n", "--timeout",
                       "120s")
        return len(self.written[topic] - {line.rstrip("x ") for line in out.splitlines()})

    def close(self):
        self.calm.set()
        if self.new_broker is not None:
            self.new_broker.kill()
            self.new_broker.wait()
        if self.cluster is not None and self.cluster.poll() is None:
            self.cluster.terminate()
            try:
                self.cluster.wait(40)
            except subprocess.TimeoutExpired:
                self.cluster.kill()
        shutil.rmtree(self.folder, ignore_errors=True)


def main():
    parser = argparse.ArgumentParser(prog="dev demo", description=__doc__)
    parser.add_argument("--millrace", default=str(ROOT / "build/release/millrace"))
    parser.add_argument("--records", type=int, default=100_000, help="Number of records per topic")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    demo = Demo(options.millrace, options.records)
    try:
        demo.play()
    finally:
        demo.close()


if __name__ == "__main__":
    main()
