# tests/chaos/sweep_fixture.py: fills a cluster, and saves it after a clean stop and after a kill.
"""All partitions of a topic get the same batches, so any of them can stand for the topic in a trial.
Node 1 leads all partitions at both stops."""

import contextlib
import copy
import dataclasses
import os
import pathlib
import time

import object_stores
import tiered
from cluster import SECONDS, Cluster, coordinator_partitions
from coordinators import GROUP, TRANSACTION
from harness import check, wait_for
from sweep_client import METADATA, OFFSETS, SCHEMAS, SEGMENT_MS, TRANSACTIONS, Client, error_text
from sweep_files import copy_of
from sweep_requests import MECHANISM, TRANSACTION_TIMEOUT_MS
from sweep_truth import Log, Truth, Written

PLAIN, SYNCED, TRANSACTIONAL, TIERED = "plain", "synced", "transactional", "tiered"
# In a trial, a consumer is the first to read COMPACTED, and the cleaner is the first to read CLEANED_FIRST.
COMPACTED, CLEANED_FIRST = "compacted", "cleaned-first"
# No record can witness the offsets of these two.
EMPTY, TRIMMED = "empty", "trimmed"
WRITER, LONG_WRITER = "writer", "long-writer"
NODES = (1, 2, 3)
DAY_MS = 86_400_000
CLEANER_OFF, CLEANER_ON = {"min.compaction.lag.ms": DAY_MS}, {"min.compaction.lag.ms": 0}
EVERY_TOPIC = {"retention.ms": -1, "segment.ms": SEGMENT_MS, "index.interval.bytes": 200}
COMPACTION = {
    "cleanup.policy": "compact",
    "min.cleanable.dirty.ratio": 0,
    "delete.retention.ms": 1,
    "internal.segment.bytes": 4096,  # the cleaner joins segments up to this size
    **CLEANER_OFF,
}
# The cleaner joins this segment with a neighbour, and no others. An older copy of a joined segment leaves a gap in the
# offsets, and that of another segment does not. So the two topics differ in their first segment.
SMALL_SEGMENT = {COMPACTED: 3, CLEANED_FIRST: 1}
TOPICS = {
    PLAIN: {},
    SYNCED: {"flush.messages": 1},
    TRANSACTIONAL: {},
    COMPACTED: COMPACTION,
    CLEANED_FIRST: COMPACTION,
    TIERED: tiered.TOPIC_CONFIGS,
    EMPTY: {},
    TRIMMED: {},
}
SETTINGS = {
    **coordinator_partitions(1),
    "min.insync.replicas": 2,
    "auto.leader.rebalance.enable": "false",  # the sweep chooses the leaders
    "broker.heartbeat.interval.ms": 500,
    "replica.fetch.backoff.ms": 100,
    "log.index.size.max.bytes": 4096,
    "log.cleaner.backoff.ms": 200,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    "log.initial.task.delay.ms": 100,
    "log.segment.delete.delay.ms": 100,
    "log.message.timestamp.after.max.ms": 30 * DAY_MS,
    "transaction.max.timeout.ms": TRANSACTION_TIMEOUT_MS,
    "super.users": "User:ANONYMOUS;User:alice",  # the schema registry wants a login
    "listener.name.users.sasl.enabled.mechanisms": MECHANISM,
    "listener.name.users.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule "
    "required;",
}
MILLRACE_SETTINGS = {
    **tiered.SHORT_INTERVALS,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    "remote.log.storage.system.enable": "true",
    "shards": 1,
    "log.journal.bytes": 8 << 20,
    "log.dir.min.free.bytes": 1 << 20,  # which also makes `space-reserve` small
}
# These make the files that a cluster has after some hours.
WHILE_FILLING = {
    "metadata.log.max.record.bytes.between.snapshots": 12_000,
    "replica.high.watermark.checkpoint.interval.ms": 500,
    "log.flush.offset.checkpoint.interval.ms": 500,
    "log.flush.start.offset.checkpoint.interval.ms": 500,
    # Kafka's last node would wait five minutes for a controller. Millrace ignores the key.
    "controlled.shutdown.enable": "false",
}


@dataclasses.dataclass
class Saved:
    """A stopped cluster."""

    truth: Truth
    controller: int  # the last active one
    nodes: dict[int, dict]  # copies of the log directories
    store: dict
    older: list[dict[int, dict]]  # earlier values of `nodes`, the oldest first


def has_registry(millrace):
    """The schema registry needs millrace-table to parse a schema."""
    return os.access(pathlib.Path(millrace).with_name("millrace-table"), os.X_OK)


def new_cluster(world, **settings):
    """Not formatted. Its quorum is static, so that a copy can run on other ports."""
    store = None
    if world.kind == "millrace":
        store = object_stores.directory(world)
        own = {
            "remote.log.storage.url": store.url(tiered.PREFIX),
            "schema.registry.enable": has_registry(world.millrace),
        }
        settings = MILLRACE_SETTINGS | own | settings
    return Cluster(world, static_quorum=True, acls=True, store=store, started=False, **SETTINGS | settings)


class Filler:
    def __init__(self, world, partitions):
        self.world, self.partitions = world, partitions
        self.cluster = new_cluster(world, **WHILE_FILLING)
        # Markers get the broker's time. Records lie ahead of it, so that only their timestamps roll segments.
        self.truth = Truth(clock=int(time.time() * 1000) + DAY_MS)
        self.client = Client(self.cluster, self.truth, SECONDS)
        self.older, self.round = [], 0

    def _done(self):
        check(not self.client.problems, f"without any fault: {self.client.problems}")

    def _change_metadata(self, request, *arguments):
        self.client.ask(METADATA, lambda c: error_text(request, getattr(c, request)(*arguments)))

    def _create(self):
        for topic, configs in TOPICS.items():
            if topic != TIERED or self.cluster.store:
                self._change_metadata("create", topic, self.partitions, NODES, EVERY_TOPIC | configs)
                compacted = configs is COMPACTION
                self.truth.logs |= {(topic, index): Log(compacted) for index in range(self.partitions)}
        for kind in (GROUP, TRANSACTION):
            self._change_metadata("find_coordinator", kind)
        for writer in (WRITER, LONG_WRITER):
            self.client.init_producer(writer)
        self._done()

    def _lead(self, number):
        self.client.leader = number
        self.client.wait_until_in_sync()

    def _change_services(self):
        """Each call replaces something of the call before, so that an older state is a wrong one."""
        client, truth, number = self.client, self.truth, self.round
        client.commit_offsets("every-round", {(PLAIN, 0): number, (SYNCED, 0): 2 * number})
        client.commit_offsets(f"round-{number}", {(PLAIN, 0): number})
        self._change_metadata("allow_reading", f"topic-{number}")
        truth.acls.add((f"topic-{number}", "User:alice", "*", 3, 3))
        if number % 2 == 0:
            self._change_metadata("revoke_reading", f"topic-{number - 1}")
            truth.acls.remove((f"topic-{number - 1}", "User:alice", "*", 3, 3))
        truth.password = f"password-{number}"
        self._change_metadata("set_password", "alice", truth.password)
        if self.cluster.settings.get("schema.registry.enable"):
            client.ask(METADATA, lambda _: self._register(f'{{"type":"fixed","name":"f","size":{number}}}'))

    def _register(self, schema):
        status, answer = self.client.registry(1, "POST", f"/subjects/s{self.round}/versions", {"schema": schema})
        if status != 200:
            return f"registering a schema: {answer}"
        self.truth.schemas[answer["id"]] = schema
        return None

    def _write_half(self, half):
        """Half of a segment of each topic."""
        client, of, tag = self.client, self.truth.partitions, b"%d.%d" % (self.round, half)
        for batch in range(3):  # a segment has three blocks
            client.write(
                of(PLAIN, SYNCED), [(None, (b"%s.%d.%d" % (tag, batch, n)).ljust(500, b".")) for n in range(3)]
            )
        keyed = of(TRANSACTIONAL, TIERED, COMPACTED, CLEANED_FIRST)
        client.write(keyed, [(b"doomed" + tag, b"value"), (b"replaced", tag)])
        # An aborted value follows the committed one, and a tombstone follows a value of the segment before.
        client.write(keyed, [(b"key" + tag, b"committed"), (b"doomed%d.%d" % (self.round - 1, half), None)], WRITER)
        client.end_transaction(WRITER, commit=True)
        client.write(keyed, [(b"key" + tag, b"aborted"), (b"aborted" + tag, b"aborted")], WRITER)
        client.end_transaction(WRITER, commit=False)

    def _write_segment(self, copy_between=False):
        """A transaction of LONG_WRITER begins in each odd segment, and ends in the next."""
        client, of = self.client, self.truth.partitions
        keyed = of(TRANSACTIONAL, TIERED, COMPACTED, CLEANED_FIRST)
        self.round += 1
        client.roll()
        large = [topic for topic, small in SMALL_SEGMENT.items() if self.round != small]
        client.write(of(*large), [(b"large%d" % self.round, b"." * 2100)])
        self._write_half(0)
        if copy_between:
            self._copy()
        client.write(keyed, [(b"long%d" % self.round, b"value")], LONG_WRITER)
        if self.round % 2 == 0:
            client.end_transaction(LONG_WRITER, commit=self.round % 4 == 0)
        self._write_half(1)
        self._change_services()
        self._done()

    def _copy(self):
        with self.cluster.paused(*NODES):
            self.older.append({number: copy_of(node.data) for number, node in self.cluster.nodes.items()})

    def _segments(self, *topics):
        """For each replica of these topics, the paths of its segments."""
        folders = (f"{topic}-{index}" for topic, index in self.truth.partitions(*topics))
        return [list((node.data / name).glob("*.log")) for name in folders for node in self.cluster.nodes.values()]

    def _compact(self):
        """Until no replica has a trace of the deleted keys, not even their tombstones."""
        topics, deleted = (COMPACTED, CLEANED_FIRST), b"doomed%d" % (self.round - 1)

        def cleaned():
            self.client.compact(self.truth.partitions(*topics))
            self._done()
            with contextlib.suppress(FileNotFoundError):
                return not any(deleted in path.read_bytes() for paths in self._segments(*topics) for path in paths)

        for topic in topics:
            self.client.configure(topic, CLEANER_ON)
        wait_for(cleaned, "all replicas to remove the tombstones", SECONDS)
        self.client.configure(COMPACTED, CLEANER_OFF)
        # Its cleaner may run during a repair. A copy that takes longer than delete.retention.ms may miss tombstones.
        self.client.configure(CLEANED_FIRST, CLEANER_OFF | {"delete.retention.ms": DAY_MS})

    def _delete_records(self, topic, offset):
        def attempt(connection, led):
            errors = connection.delete_records(dict.fromkeys(led, offset))
            return {partition: error_text("DeleteRecords", error) for partition, error in errors.items()}

        self.client.until_done(self.truth.partitions(topic), attempt)
        for partition in self.truth.partitions(topic):
            self.truth.logs[partition].start = offset

    def _learn_internal_topics(self):
        """Whatever topics the brokers have made for themselves."""
        topics = self.cluster.metadata(1)["topics"]
        internal = [(topic, row[1]) for topic, (_, rows) in topics.items() if topic not in TOPICS for row in rows]
        check({OFFSETS, TRANSACTIONS, *([SCHEMAS] if self.truth.schemas else [])} <= set(internal), f"only {internal}")

        def attempt(connection, led):
            consumers, reasons = self.client.consume(connection, dict.fromkeys(led, 0), False)
            for partition, consumer in consumers.items():
                records = {offset: Written(*content) for offset, content in consumer.got.items()}
                is_keyed = all(record.key is not None for record in records.values())
                self.truth.logs[partition] = Log(is_keyed, True, 0, consumer.position, records)
            return reasons

        self.client.until_done(internal, attempt)

    def _save(self, stop):
        wait_for(lambda: all(len(paths) == 1 for paths in self._segments(TIERED)), "the uploads", SECONDS)
        self._learn_internal_topics()
        self._lead(1)
        self.client.check_records(self.truth.logs, thorough=True)
        self._done()
        controller = self.cluster.active_controller()
        self.client.close()
        stop()
        nodes = {number: copy_of(node.data) for number, node in self.cluster.nodes.items()}
        store = copy_of(self.cluster.store.path) if self.cluster.store else {}
        return Saved(copy.deepcopy(self.truth), controller, nodes, store, list(self.older))

    def _stop(self):
        for number in reversed(NODES):
            self.cluster.nodes[number].stop()

    def _kill(self):
        for number in NODES:
            self.cluster.pause(number)
        for node in self.cluster.nodes.values():
            node.kill()

    def fill(self):
        """The saved clusters, by the name of the stop."""
        self.cluster.format_and_start()
        self._create()
        for leader in (1, 2, 3, 1):  # the first epochs of the tiered logs end up in the store only
            self._lead(leader)
            self._write_segment(copy_between=leader == 2)
            self.client.write(self.truth.partitions(TRIMMED), [(None, b"trimmed")] * 5)
        self._copy()  # before the cleaner runs
        self._compact()
        for topic, offset in ((PLAIN, 22), (SYNCED, 22), (TIERED, 3)):  # each inside a segment
            self._delete_records(topic, offset)
        self._delete_records(TRIMMED, self.truth.logs[TRIMMED, 0].end)
        self._write_segment()
        self._write_segment(copy_between=True)
        self._leave_a_transaction_open()
        saved = {"clean": self._save(self._stop)}

        self.older[-1] = saved["clean"].nodes
        self.cluster.start(*NODES)
        self._lead(1)
        self.client.end_transaction(LONG_WRITER, commit=False)
        self._write_half(2)  # which the journal has
        self.round += 1
        self._change_services()
        self._leave_a_transaction_open()
        return saved | {"kill": self._save(self._kill)}

    def _leave_a_transaction_open(self):
        self.client.write(self.truth.partitions(TRANSACTIONAL), [(b"open", b"value")], LONG_WRITER)
        self.client.write(self.truth.partitions(TRANSACTIONAL), [(b"behind", b"an open transaction")])
