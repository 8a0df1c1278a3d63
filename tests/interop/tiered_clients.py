# tests/interop/tiered_clients.py: Java's clients and kcat on tiered topics.
"""Transactions with Java's producer, and a steady stream with kcat. Each checks what consumers read."""

import contextlib
import struct
import subprocess
import threading

import tiered
from cluster import LATEST, SECONDS, TIERED_END
from harness import check_equal, command, die_with_parent, jvm, wait_for

import wire

SMALL_SEGMENTS = {"internal.segment.bytes": 2500, "segment.ms": None}
STREAM, PARTITIONS = "stream", 3
RECORDS_AND_MARKERS = 2 + 12 * 4


class Transactions:
    """A segment holds about three transactions, so an abort's marker can be segments away from its record."""

    def __init__(self, cluster, topic, replicas=None):
        self.cluster, self.topic = cluster, topic
        self.committed, self.rounds = [], 0
        jvm("TieredTransactions", source=True)  # compiles it into the class path of the tools
        tiered.create(cluster, topic, 1, replicas, **SMALL_SEGMENTS)

    def write(self):
        self.rounds += 1
        self.committed += self.cluster.world.java(
            "TieredTransactions", self.cluster.servers, self.topic, f"round{self.rounds}", seconds=SECONDS
        ).split()
        end = self.rounds * RECORDS_AND_MARKERS
        wait_for(lambda: self.cluster.offset(self.topic, LATEST) >= end, "the last marker", SECONDS)

    def check_with_kcat(self):
        for level, aborted in (("read_committed", 0), ("read_uncommitted", 7 * self.rounds)):
            words = ["-C", "-t", self.topic, "-e", "-q", "-X", f"isolation.level={level}", "-X", "fetch.wait.max.ms=50"]
            values = command(["kcat", "-b", self.cluster.servers, *words], timeout=SECONDS).split()
            check_equal([v for v in values if not v.startswith("aborted")], self.committed, f"kcat with {level}")
            check_equal(len(values) - len(self.committed), aborted, f"aborted records of kcat with {level}")

    def check_with_java(self, *connection):
        words = [*(connection or ("--bootstrap-server", self.cluster.servers)), "--topic", self.topic]
        words += ["--from-beginning", "--isolation-level", "read_committed", "--max-messages", len(self.committed)]
        words += ["--command-property", "fetch.max.wait.ms=50"]
        values = self.cluster.world.java("console-consumer", *words, seconds=SECONDS).split()
        check_equal(values, self.committed, "Java's consumer with read_committed")


def kcat(cluster, *words, **options):
    process = subprocess.Popen(
        ["kcat", "-b", cluster.servers, *map(str, words)],
        text=True,
        preexec_fn=die_with_parent,  # noqa: PLW1509
        **options,
    )
    cluster.world.at_end(process.kill)
    return process


class Stream:
    """kcat writes numbered records with idempotence, fast enough that uploads are always under way."""

    def __init__(self, cluster, records_per_second=500):
        self.cluster, self.sent, self.stopping = cluster, 0, threading.Event()
        tiered.create(cluster, STREAM, PARTITIONS, internal_segment_bytes=16384, segment_ms=None, min_insync_replicas=2)
        self.errors = cluster.world.folder / "kcat.log"
        settings = ("enable.idempotence=true", "batch.size=4096", "message.timeout.ms=240000", "retry.backoff.ms=20")
        with self.errors.open("w") as errors:
            words = [word for setting in settings for word in ("-X", setting)]
            self.process = kcat(cluster, "-P", "-E", "-t", STREAM, "-K:", *words, stdin=subprocess.PIPE, stderr=errors)
        self.thread = threading.Thread(target=self.feed, args=(records_per_second,), daemon=True)
        self.thread.start()
        cluster.world.at_end(self.stopping.set)

    def feed(self, records_per_second):
        with contextlib.suppress(BrokenPipeError):  # stop() reports it
            while not self.stopping.wait(10 / records_per_second):
                self.process.stdin.writelines(f"{n}:{n} {'x' * 300}\n" for n in range(self.sent, self.sent + 10))
                self.process.stdin.flush()
                self.sent += 10
            self.process.stdin.close()

    def wait_for_uploads(self):
        """Until every partition has a new remote segment."""
        before = {index: self.cluster.offset(STREAM, TIERED_END, index) for index in range(PARTITIONS)}
        for index, end in before.items():
            wait_for(lambda i=index, e=end: self.cluster.offset(STREAM, TIERED_END, i) > e, "an upload", SECONDS)

    def stop_and_check(self):
        self.stopping.set()
        self.thread.join()
        check_equal(self.process.wait(SECONDS), 0, f"the exit code of kcat, which said {self.errors.read_text()}")
        for index in range(PARTITIONS):
            tiered.wait_until_tiered(self.cluster, STREAM, index)
        words = ["-C", "-t", STREAM, "-e", "-q", "-f", "%p %k\n", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=50"]
        lines = command(["kcat", "-b", self.cluster.servers, *words], timeout=SECONDS).splitlines()
        records = [tuple(map(int, line.split())) for line in lines]
        check_equal(sorted(number for _, number in records), list(range(self.sent)), "the records of the stream")
        check_equal(sorted(records, key=lambda record: record[0]), sorted(records), "their order")


def fetch_committed(connection, topic, offset):
    """Fetch v5 of partition 0; returns (error, high watermark, last stable offset, log start, aborted, records)."""
    request = struct.pack(">iiiib", -1, 500, 1, 1 << 20, 1)
    partition = struct.pack(">iqqi", 0, offset, -1, 1 << 20)
    answer = connection.ask(wire.FETCH, 5, request + wire.array([wire.string(topic) + wire.array([partition])]))
    answer.take("ii")
    answer.string()
    head = answer.take("iihqqq")[2:]
    aborted = sorted(answer.array(lambda: answer.take("qq")))
    return (*head, aborted, answer.take(f"{max(answer.take('i'), 0)}s"))
