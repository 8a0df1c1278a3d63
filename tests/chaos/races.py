#!/usr/bin/env python3
# tests/chaos/races.py: a node of several shards under a load, watched for data races.
"""Producers, consumers, long polls, transactions, offset commits, a scrape, a topic that is deleted in the
middle, connections that move and a controlled stop, on one node of three shards; the load once more where writes
wait for the device. The node was built with ThreadSanitizer (the preset `tsan`).
Then the interop tests of FEATURES run with the same program.

    dev races           exit code 1 when something was found, and the reports"""
import argparse
import importlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/interop"))

import harness  # noqa: E402

import wire  # noqa: E402

shards = importlib.import_module("0090_shards")
slow_device = importlib.import_module("0091_slow_device")

PARTITIONS = 12
LOAD_SECONDS = 120
PAUSE_SECONDS = 0.003
SETTINGS = {"shards": "3", "offsets.topic.num.partitions": "6", "transaction.state.log.num.partitions": "6",
            "log.segment.bytes": "1048576", "log.retention.bytes": "2097152",
            "log.retention.check.interval.ms": "2000"}
SPREAD = ["--partitions", str(PARTITIONS)]
LOADS = {
    "produce": ["millrace_load", "produce", *SPREAD, "--mebibytes", "12", "--batch-bytes", "16384",
                "--connections", "6", "--depth", "3"],
    "fetch": ["millrace_load", "fetch", *SPREAD, "--mebibytes", "12", "--connections", "4", "--max-bytes", "300000"],
    "long polls": ["millrace_load", "latency", "--partitions", "1", "--rate", "50", "--seconds", "3"],
    "transactions": ["millrace_group_load", "txn", *SPREAD, "--milliseconds", "3000", "--commit-ms", "200",
                     "--batch-records", "5", "--name", "raced"],
    "offset commits": ["millrace_group_load", "commits", *SPREAD, "--milliseconds", "2000", "--name", "raced"],
}
# Features that pass work between threads: an interop file, and a part of the names of its tests.
FEATURES = (
    ("0134_dedup", "on_three_brokers"),
    ("0141_schema_registry", "built_in_registry"),
    ("0143_tier_mount", "follows_its_source"),
    ("0144_tiered_uploads", "life_of_segments"),
    ("0145_tiered_reads", "reads_of_one_node"),
    ("0145_tiered_reads", "a_table_is_filled"),
    ("0146_tiered_replicas", "moved_lagging"),
    ("0155_share_partitions", ""),
    ("0158_group_commands", ""),
    ("0224_mirror_verify", ""),
)


def work(node: harness.Broker, build: pathlib.Path, admin_port: int, topic: str) -> None:
    with wire.Connection(node.port, timeout=60) as connection:
        error, text = connection.create_topic(topic, PARTITIONS)
        harness.check_equal(error, 0, f"create the topic: {text}")
        for partition in range(PARTITIONS):
            harness.wait_for(lambda p=partition: connection.list_offset(topic, p)[0] == 0, f"{topic}-{partition}", 60)
    for name, (tool, *words) in LOADS.items():
        pid = ["--pid", str(node.process.pid)] if tool == "millrace_group_load" else []
        harness.command([build / "tests/bench" / tool, *words, "--topic", topic, "--port", str(node.port), *pid],
                        timeout=LOAD_SECONDS)
        print(f"  {topic}, {name}: done", flush=True)
    with urllib.request.urlopen(f"http://127.0.0.1:{admin_port}/metrics", timeout=60) as answer:
        answer.read()
    harness.command([node.world.millrace, "topic", "delete", topic, "--yes", "-b", node.server], timeout=60)


class Paced(wire.Connection):
    """Busy shards keep their connections, and under the checker little makes them so."""

    def send(self, data: bytes) -> None:
        time.sleep(PAUSE_SECONDS)
        super().send(data)


def move_connections(node: harness.Broker, admin_port: int) -> None:
    connections = [Paced(node.port, timeout=60) for _ in range(3)]
    harness.check_equal(connections[0].create_topic("t")[0], 0, "create the topic")
    shards.write_until_together(node, admin_port, "PLAINTEXT", connections)
    for connection in connections:
        connection.socket.close()
    print("  connections that move: done", flush=True)


def findings(log: str) -> list[str]:
    """Whole reports."""
    return [part.strip() for part in re.split(r"^={18}$", log, flags=re.MULTILINE)
            if "WARNING: ThreadSanitizer" in part]


def run_features(build: pathlib.Path) -> tuple[list[str], list[str]]:
    """Returns the reports, and the files whose tests failed."""
    failed = []
    with tempfile.TemporaryDirectory(prefix="millrace-races-") as folder:
        environment = {**os.environ, "TSAN_OPTIONS": f"exitcode=0 log_path={folder}/report"}
        for name, only in FEATURES:
            words = [ROOT / f"tests/interop/{name}.py", "--millrace", build / "millrace", "--only", only]
            if subprocess.run([sys.executable, *words], env=environment, check=False).returncode != 0:
                failed.append(name)
        logs = [path.read_text(errors="replace") for path in pathlib.Path(folder).iterdir()]
    return findings("\n".join(logs)), failed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=lambda text: pathlib.Path(text).resolve(), default=ROOT / "build/tsan")
    options = parser.parse_args()
    os.environ["TSAN_OPTIONS"] = "exitcode=0"  # all of them, and the node goes on
    world = harness.World(argparse.Namespace(broker="millrace", millrace=str(options.build / "millrace")))
    try:
        admin_port = harness.free_ports(1)[0]
        node = harness.Broker(world, "millrace", "raced",
                              {**SETTINGS, "admin.listeners": f"http://127.0.0.1:{admin_port}"})
        world.brokers.append(node)
        with slow_device.slow_devices(world):
            node.format().start()
        move_connections(node, admin_port)
        for topic in ("raced", "slow"):
            work(node, options.build, admin_port, topic)
        node.stop()
        found = findings(node.log.read_text(errors="replace"))
    finally:
        world.close()
    reports, failed = run_features(options.build)
    found += reports
    print("\n\n".join([*found, *(f"{name} failed" for name in failed), f"{len(found)} races found"]))
    sys.exit(1 if found or failed else 0)


if __name__ == "__main__":
    main()
