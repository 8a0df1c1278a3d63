# tests/interop/tiered.py: clusters with tiered storage, and what is in their logs and their store.
"""cluster = tiered.start(world, object_stores.minio(world), brokers=3)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", segments=5)
    tiered.wait_until_tiered(cluster, "t")
    tiered.check_records(cluster, "t")

Records follow from their offsets (`value_at`, `time_at`). Their timestamps make a segment roll every
SEGMENT_RECORDS records. Logs, metadata records and objects are read here without the product's code."""

import base64
import dataclasses
import json
import re
import time

import object_stores
from cluster import EARLIEST, LATEST, LOCAL_START, QUICK, SECONDS, Cluster
from harness import check, check_equal, wait_for

import wire

METADATA_TOPIC = "__remote_log_metadata"
PREFIX = "tier"
COPY_STARTED, COPY_FINISHED, DELETE_STARTED, DELETE_FINISHED = range(4)
NO_CONNECTION = 3  # an exit code
SUFFIXES = ("indexes", "log", "rsm-manifest")
BATCH_RECORDS, SEGMENT_RECORDS = 5, 20
SEGMENT_MS = 3_600_000
WRITER_IDS = 1 << 41  # above the producer ids of Cluster.append
FIRST_TIME = (int(time.time()) - 300 * 86_400) * 1000
SHORT_INTERVALS = {
    "remote.log.manager.task.interval.ms": 300,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 3,
    "log.retention.check.interval.ms": 200,
    "log.initial.task.delay.ms": 100,
    "log.segment.delete.delay.ms": 100,
}
TOPIC_CONFIGS = {
    "remote.storage.enable": "true",
    "retention.ms": -1,
    "local.retention.ms": -2,
    "local.retention.bytes": 1,  # only the active segment stays
    "segment.ms": SEGMENT_MS,
    "index.interval.bytes": 200,
}


def value_at(offset):
    return f"record {offset} ".encode().ljust(100, b"x")


def time_at(offset):
    """The records of a batch share their timestamp."""
    segment, within = divmod(offset, SEGMENT_RECORDS)
    return FIRST_TIME + segment * (SEGMENT_MS + 1000) + within // BATCH_RECORDS


@dataclasses.dataclass
class Segment:
    """A remote segment, as the metadata topic has it."""

    topic: str
    topic_id: str
    partition: int
    id: str
    start: int
    end: int
    broker: int
    max_timestamp: int
    epochs: dict[int, int]
    size: int
    state: int

    def key(self, suffix):
        return f"{self.topic}-{self.topic_id}/{self.partition}/{self.start:020}-{self.id}.{suffix}"


class MetadataRecord(wire.Reader):
    def unsigned(self):
        value = shift = 0
        while True:
            byte = self.take("B")
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    def compact(self):
        return self.take(f"{max(self.unsigned() - 1, 0)}s")

    def uuid(self):
        return base64.urlsafe_b64encode(self.take("16s")).decode().rstrip("=")

    def end_struct(self):
        for _ in range(self.unsigned()):
            self.unsigned()
            self.take(f"{self.unsigned()}s")

    def apply_to(self, segments):
        frame, kind, version = self.unsigned(), self.unsigned(), self.unsigned()
        check((frame, version) == (1, 0) and kind in (0, 1), f"a record that stops Kafka: {self.data.hex()}")
        partition = self.compact().decode(), self.uuid(), self.take("i")
        self.end_struct()
        segment_id = self.uuid()
        self.end_struct()
        if kind == 0:
            start, end, broker, max_timestamp, _ = self.take("qqiqq")
            epochs = dict(self.take("iqx") for _ in range(self.unsigned() - 1))
            fields = (start, end, broker, max_timestamp, epochs, self.take("i"), COPY_STARTED)
            segments.setdefault(segment_id, Segment(*partition, segment_id, *fields))
        elif segment_id in segments:
            self.take("iq")
            self.compact()
            segments[segment_id].state = max(segments[segment_id].state, self.take("b"))


def start(world, store=None, brokers=1, *, url=None, **options):
    """A Cluster with tiered storage and SHORT_INTERVALS. The default store is a directory. `url` replaces its URL."""
    world.only_millrace()
    store = store or object_stores.directory(world)
    tiering = {"remote.log.storage.system.enable": "true", "remote.log.storage.url": url or store.url(PREFIX)}
    return Cluster(world, brokers, store=store, **QUICK | SHORT_INTERVALS | tiering | options)


def url_of(cluster):
    return cluster.store.url(PREFIX)


def create(cluster, topic, partitions=1, replicas=None, **configs):
    """A topic with TOPIC_CONFIGS. None removes one."""
    cluster.create(topic, partitions, replicas, **TOPIC_CONFIGS | configs)


def status_output(cluster, *words, code=0, as_alice=False):
    """Of `tier status`. It leaves out a broker that takes two seconds to respond, and fails if all do."""

    def answered():
        result = (
            cluster.as_alice("tier", "status", *words) if as_alice else cluster.run("tier", "status", *words, code=None)
        )
        return result[0] != NO_CONNECTION and result

    found, out, err = wait_for(answered, "a broker to report to tier status", SECONDS)
    check_equal(found, code, f"the exit code of tier status {words}, which said {out}{err}")
    return out


def status(cluster, topic):
    """The topic's item of `tier status`, once all its leaders report."""

    def reported():
        items = json.loads(status_output(cluster, topic, "-o", "json"))["items"]
        return [item for item in items if item["state"] != "unknown"]

    return wait_for(reported, f"the leaders of {topic} to report", SECONDS)[0]


def wait_for_status_text(cluster, text, *topic):
    wait_for(lambda: text in cluster.run("tier", "status", *topic, code=None)[1], f"{text!r} in tier status", SECONDS)


def write(cluster, topic, segments, partition=0):
    """Closes this many more segments, and puts one batch into the active one. Returns the log end.
    Each call is an idempotent producer, so a batch that is sent again after a failover is stored once."""
    first = origin = cluster.offset(topic, LATEST, partition)
    end = (first // SEGMENT_RECORDS + segments) * SEGMENT_RECORDS + BATCH_RECORDS
    while first < end:
        last = first - first % BATCH_RECORDS + BATCH_RECORDS
        values = [value_at(offset) for offset in range(first, last)]
        batch = wire.batch(values, timestamp=time_at(first), producer=(WRITER_IDS + origin, 0, first - origin))
        got = cluster.produce(topic, batch, partition)
        check_equal(got, first, f"the offset of a batch in {topic}-{partition}")
        first = last
    return end


def wait_until_tiered(cluster, topic, partition=0):
    """Until the leader has only its active segment, and no living replica in sync has a whole segment below that.
    Returns the leader's local start. A follower that has truncated its log may roll at other offsets."""
    seen = {}

    def only_tails():
        leader, _, isr = cluster.partitions(topic)[partition]
        seen.clear()
        seen.update({n: cluster.local_segments(n, topic, partition) for n in isr if n in cluster.living()})
        if len(seen.get(leader, ())) != 1:
            return False
        (start,) = seen[leader]
        trimmed = all(bases and all(base > start for base in bases[1:]) for bases in seen.values())
        return trimmed and cluster.offset(topic, LOCAL_START, partition) >= start

    try:
        wait_for(only_tails, f"{topic}-{partition} to be tiered", SECONDS)
    except AssertionError as failure:
        check(False, f"{failure}; local segments by node: {seen}")
    return cluster.offset(topic, LOCAL_START, partition)


def check_records(cluster, topic, partition=0, start=0):
    """The log starts at `start`, and has what write() wrote."""
    check_equal(cluster.offset(topic, EARLIEST, partition), start, f"the log start of {topic}-{partition}")
    found = cluster.read(topic, partition)
    wrong = [o for o in range(start, cluster.offset(topic, LATEST, partition)) if found.get(o) != value_at(o)]
    check_equal(wrong, [], f"missing or wrong offsets of {topic}-{partition}")


def segments(cluster, topic=None, partition=None, states=(COPY_FINISHED,)):
    """The segments of the metadata topic that are in these states, in the order of their offsets."""
    found = {}
    for index in cluster.partitions(METADATA_TOPIC):
        for value in cluster.read(METADATA_TOPIC, index).values():
            MetadataRecord(value).apply_to(found)
    chosen = [s for s in found.values() if topic in (None, s.topic) and partition in (None, s.partition)]
    return sorted((s for s in chosen if s.state in states), key=lambda s: (s.topic, s.partition, s.start, s.end))


def objects(cluster, topic=None):
    """The keys of segments' objects, without PREFIX."""
    keys = (key.removeprefix(f"{PREFIX}/") for key in cluster.store.keys(f"{PREFIX}/"))
    name = ".*" if topic is None else re.escape(topic)
    return sorted(
        key for key in keys if re.match(rf"{name}-[\w-]{{22}}/\d+/", key) and not key.startswith("_millrace/")
    )


def wait_until_store_matches(cluster, topic=None):
    """Until the store has exactly the objects of the finished segments."""
    seen = []

    def matches():
        wanted = {segment.key(suffix) for segment in segments(cluster, topic) for suffix in SUFFIXES}
        stored = set(objects(cluster, topic))
        seen[:] = [sorted(wanted - stored), sorted(stored - wanted)]
        return wanted == stored

    try:
        wait_for(matches, "the store to match the metadata topic", SECONDS)
    except AssertionError as failure:
        check(False, f"{failure}; missing and surplus objects: {seen}")
