#!/usr/bin/env python3
# tests/interop/0041_samples.py: every sample in config/ starts as it is written, and can be used.
"""Config files of config/ and config/cluster/, with free ports and a directory of the test's own."""
import json
import pathlib
import re
import struct
import subprocess

import wire
from harness import ROOT, check_equal, check_in, command, die_with_parent, free_ports, main, wait_for

CONFIG = ROOT / "config"


class Samples:
    """Copies of samples in which ports, machines and directories are this test's."""

    def __init__(self, world, *names):
        self.world, self.processes, self.files = world, {}, {}
        texts = {name: (CONFIG / name).read_text() for name in names}
        ports = sorted({p for text in texts.values() for p in re.findall(r":(\d{4,5})\b", text)})
        self.ports = dict(zip(ports, free_ports(len(ports))))
        for name, text in texts.items():
            for old, new in self.ports.items():
                text = re.sub(rf":{old}\b", f":{new}", text)
            text = re.sub(r"\b(controller|broker)-\d+:", "localhost:", text)
            text = re.sub(r"/(var/lib|data)\b", f"{world.folder}/\\1", text)
            path = world.folder / name.replace("/", "-")
            path.write_text(text)
            self.files[name] = path
        world.at_end(self.stop)

    def start(self, name):
        command([self.world.millrace, "config", "check", "--strict", self.files[name]])
        process = subprocess.Popen([self.world.millrace, "start", str(self.files[name])],
                                   preexec_fn=die_with_parent, stderr=subprocess.PIPE)
        self.processes[name] = process

    def wait_for_brokers(self, port, count):
        def there():
            code, _, _ = command([self.world.millrace, "health", "-q", "--brokers", count, "-b",
                                  f"localhost:{self.ports[port]}", "--timeout", "2s"], code=None)
            ended = [p.stderr.read() for p in self.processes.values() if p.poll() is not None]
            check_equal(ended, [], "nodes that ended")
            return code == 0
        wait_for(there, f"{count} brokers", 60)

    def use(self, port):
        """A group reads and commits, and a transactional id gets its producer id: the topics behind both
        are made when a client first needs them."""
        own = self.ports[port]
        where = ["-b", f"localhost:{own}", "--timeout", "30s"]
        command([self.world.millrace, "produce", "used", *where], stdin="one\ntwo\n")
        got = command([self.world.millrace, "consume", "used", "-g", "readers", "-n", "2", "-f", "%s ",
                       *where])
        check_equal(got.split(), ["one", "two"], "what the group read")
        described = json.loads(command([self.world.millrace, "group", "describe", "readers", "-o", "json",
                                        *where]))["items"][0]
        check_equal(described["lag"], 0, "the group's lag after its commit")

        def begun():
            with wire.Connection(own) as client:
                answer = client.ask(10, 1, wire.string("sample") + b"\1")  # FindCoordinator
            if answer.take("ih")[1] != 0:
                return False
            answer.string()
            _, _, port = answer.take("i"), answer.string(), answer.take("i")
            with wire.Connection(port) as client:
                answer = client.ask(22, 0, wire.nullable("sample") + struct.pack(">i", 60000))
            return answer.take("ihqh")[1] == 0
        wait_for(begun, "a producer id for a transactional id", 30)

    def stop(self):
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            try:
                process.communicate(timeout=20)
            except subprocess.TimeoutExpired:
                process.kill()


def test_all_samples_are_here(world):
    world.only_millrace()
    found = sorted(str(p.relative_to(CONFIG)) for p in CONFIG.rglob("*")
                   if p.suffix in (".yaml", ".properties") and p.parent.name != "monitoring")
    check_equal(found, ["broker.yaml", "client.properties", "cluster/broker-1.yaml", "cluster/broker-2.yaml",
                        "cluster/broker-3.yaml", "combined.yaml", "controller.yaml", "dev.yaml",
                        "server.properties"], "the samples")


def test_single_nodes(world):
    world.only_millrace()
    for name in ("combined.yaml", "server.properties", "dev.yaml"):
        samples = Samples(world, name, "client.properties")
        samples.start(name)
        samples.wait_for_brokers("9092", 1)
        samples.use("9092")
        where = ["--command-config", samples.files["client.properties"]]
        command([world.millrace, "topic", "create", "sample", "--if-not-exists", *where])
        check_in("sample", command([world.millrace, "topic", "list", *where]), "the client's sample")
        check_in("sample", world.java("topics", "--bootstrap-server", f"localhost:{samples.ports['9092']}",
                                      *where, "--list"), "Kafka's tool with the client's sample")
        samples.stop()


def test_a_topology(world):
    world.only_millrace()
    rows = json.loads(command([world.millrace, "rack", "import", CONFIG / "topology.sample.json",
                               "-o", "json"]))["items"]
    check_equal([row["rack"] for row in rows], ["FD0UD0", "FD1UD1", "FD2UD2"], "racks")


def test_controller_and_broker(world):
    world.only_millrace()
    samples = Samples(world, "controller.yaml", "broker.yaml")
    cluster_id = command([world.millrace, "storage", "random-uuid"]).strip()
    command([world.millrace, "storage", "format", "--standalone", "-t", cluster_id, "-c",
             samples.files["controller.yaml"]])
    command([world.millrace, "storage", "format", "-t", cluster_id, "-c",
             samples.files["broker.yaml"]])
    for name in ("controller.yaml", "broker.yaml"):
        samples.start(name)
    samples.wait_for_brokers("9092", 1)


def test_cluster_of_three(world):
    world.only_millrace()
    names = [f"cluster/broker-{n}.yaml" for n in (1, 2, 3)]
    samples = Samples(world, *names)
    cluster_id = command([world.millrace, "storage", "random-uuid"]).strip()
    for name in names:
        command([world.millrace, "storage", "format", "-t", cluster_id, "-c", samples.files[name]])
    for name in names:
        samples.start(name)
    samples.wait_for_brokers("9092", 3)
    where = ["-b", f"localhost:{samples.ports['9092']}"]
    command([world.millrace, "topic", "create", "t", "-p", "3", *where])
    said = command([world.millrace, "cluster", *where])
    check_in("losing any one fault domain takes no partition offline", said)
    samples.use("9092")


if __name__ == "__main__":
    main()
