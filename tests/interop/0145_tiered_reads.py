#!/usr/bin/env python3
# tests/interop/0145_tiered_reads.py: Fetch and ListOffsets below the local start.
"""Kafka's recorded answers, request limits, a store that is away or damaged, the quota, and tables."""

import ast
import base64
import collections
import json
import re
import shutil
import struct
import time

import object_stores
import tiered
from cluster import LATEST, MAX_TIMESTAMP, SECONDS, batches_of, list_offset
from harness import ROOT, check, check_equal, command, main, wait_for
from table_readers import Table
from tiered import METADATA_TOPIC, PREFIX, SEGMENT_RECORDS, time_at

import wire

GOLDEN = ROOT / "tests/golden/tiered"
GOLDEN_ID = "JjVu61zSQsWI_CZXtahv9g"
GOLDEN_EPOCH = 2
OFFSET_FOR_LEADER_EPOCH = 23
OUT_OF_RANGE, TIMED_OUT, STORAGE_ERROR = 1, 7, 56
MIB = 1 << 20
Answer = collections.namedtuple("Answer", "error watermark stable start aborted batches size")


def fetch(connection, topic, offsets, committed=False, max_bytes=MIB, wait_ms=500):
    """Fetch v6 of partitions at offsets; returns an Answer for each."""
    parts = [struct.pack(">iqqi", partition, offset, -1, MIB) for partition, offset in offsets.items()]
    request = struct.pack(">iiiib", -1, wait_ms, 1, max_bytes, committed)
    reader = connection.ask(wire.FETCH, 6, request + wire.array([wire.string(topic) + wire.array(parts)]))
    reader.take("ii")
    reader.string()

    def answer():
        head = reader.take("ihqqq")[1:]
        aborted = reader.array(lambda: reader.take("qq")) or []
        data = reader.take(f"{max(reader.take('i'), 0)}s")
        return Answer(*head, aborted, [batch[:2] for batch in batches_of(data)], len(data))

    return reader.array(answer)


def settled(connection, topic, offset, **options):
    """The first answer for partition 0 that has records or a lasting error."""

    def attempt():
        (answer,) = fetch(connection, topic, {0: offset}, **options)
        return (answer.batches or answer.error not in (0, 3, 6, 9)) and answer

    return wait_for(attempt, f"an answer at offset {offset} of {topic}", SECONDS)


def metadata_partition(topic_id, partitions):
    """Of partition 0, by Kafka's formula."""
    mask, factor = 0xFFFFFFFF, 0x5BD1E995
    high, low = ((half ^ half >> 32) & mask for half in struct.unpack(">QQ", topic_id))
    word = int.from_bytes(struct.pack(">I", ((31 + low) * 31 + high) * 31 & mask), "little") * factor & mask
    value = (0x9747B28C ^ 4) * factor & mask ^ (word ^ word >> 24) * factor & mask
    value = (value ^ value >> 13) * factor & mask
    return ((value ^ value >> 15) & 0x7FFFFFFF) % partitions


def adopt_golden_topic(cluster):
    """Gives the node Kafka's topic `plain` under an id of its own."""
    node, root = cluster.nodes[1], cluster.store.path
    tiered.create(cluster, "plain", local_retention_bytes=-2, segment_ms=1 << 60)
    folder = node.data / "plain-0"
    file = folder / "partition.metadata"
    name = wait_for(lambda: file.exists() and re.search(r"topic_id: (\S{22})", file.read_text()), "the id", SECONDS)[1]
    theirs, ours = (base64.urlsafe_b64decode(text + "==") for text in (GOLDEN_ID, name))
    shutil.copytree(GOLDEN / f"store/plain-{GOLDEN_ID}", root / f"some/prefix/plain-{name}")
    shutil.copytree(GOLDEN / "store", root / "some/prefix", dirs_exist_ok=True)  # custom metadata names these keys

    while cluster.ask_leader("plain", 0, lambda c: list_offset(c, "plain", 0, LATEST))[2] < GOLDEN_EPOCH - 1:
        node.stop()
        cluster.start(1)
    node.stop()
    for path in folder.iterdir():
        if path.name != "partition.metadata":
            path.unlink()
    for path in (GOLDEN / "local/plain-0").iterdir():
        if path.name != "partition.metadata":
            shutil.copy(path, folder)
    cluster.start(1)

    rows = map(json.loads, (GOLDEN / "records.jsonl").read_text().splitlines())
    batch = wire.batch([bytes.fromhex(row["value"]).replace(theirs, ours) for row in rows if row["topic"] == "plain"])
    index = metadata_partition(ours, 3)
    wait_for(lambda: cluster.partitions(METADATA_TOPIC), "the metadata topic", SECONDS)
    cluster.ask_leader(METADATA_TOPIC, index, lambda c: c.produce(METADATA_TOPIC, batch, index, acks=-1))
    wait_for(lambda: cluster.offset("plain", -5) == 30, "Kafka's segments", SECONDS)


def test_the_answers_are_those_of_kafka(world):
    store = object_stores.directory(world)
    plugin = {
        "remote.log.storage.url": None,
        "remote.log.storage.manager.class.name": "io.aiven.kafka.tieredstorage.RemoteStorageManager",
        "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": store.path,
        "rsm.config.key.prefix": "some/prefix/",
    }
    cluster = tiered.start(world, store, **plugin)
    adopt_golden_topic(cluster)
    recorded = (GOLDEN / "answers.txt").read_text()
    with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
        offsets = re.findall(r"ListOffsets v11 (\S+): err=(\S+) time=(\S+) offset=(\S+) epoch=(\S+)", recorded)
        for timestamp, *wanted in (map(int, row) for row in offsets):
            compared = 3 if timestamp == LATEST else 4  # its epoch is the leader's
            got = list_offset(connection, "plain", 0, timestamp)
            check_equal(list(got[:compared]), wanted[:compared], f"ListOffsets {timestamp}")
        fetches = re.findall(
            r"Fetch v11 at (\d+)(.*): err=(\S+) hw=(\S+) lso=(\S+) start=(\S+) aborted=(.*) batches=(.*)", recorded
        )
        for offset, how, *wanted in fetches:
            got = settled(
                connection, "plain", int(offset), committed="True" in how, max_bytes=10 if "10" in how else MIB
            )
            check_equal(list(got[:6]), [ast.literal_eval(text) for text in wanted], f"Fetch at {offset}{how}")
        ends = re.findall(r"OffsetForLeaderEpoch (\d): err=(\d) epoch=(\d) end=(\d+)", recorded)
        for epoch, *wanted in (map(int, row) for row in ends):
            part = wire.array([struct.pack(">iii", 0, -1, epoch)])
            reader = connection.ask(OFFSET_FOR_LEADER_EPOCH, 2, wire.array([wire.string("plain") + part]))
            reader.take("ii")
            reader.string()
            _, error, _, *end = reader.take("ihiiq")
            check_equal([error, *end], wanted, f"the end of epoch {epoch}")
        check_equal((len(offsets), len(fetches), len(ends)), (8, 7, 3), "recorded answers")


def check_one_budget(connection):
    """A response that has records does not wait for a read from the store that takes over a second."""
    whole = {0: 0, 1: 0, 2: 0}

    def complete():
        answers = fetch(connection, "t", whole, wait_ms=60_000)
        check_equal([a.error for a in answers], [0] * 3, "the errors of remote partitions")
        return all(a.batches for a in answers) and answers

    answers = wait_for(complete, "records of all remote partitions in one response", SECONDS)
    check_equal([a.batches[-1] for a in answers], [(15, 19)] * 3, "all remote partitions of one fetch")
    batch = answers[0].size // 4

    def serves_the_first(offsets, max_bytes):
        sizes = [a.size for a in fetch(connection, "t", offsets, max_bytes=max_bytes, wait_ms=60_000)]
        check(sum(sizes) <= max(max_bytes, batch), f"{sizes} of {max_bytes} at {offsets}")
        return sizes[0] >= batch

    for offsets in (whole, {0: 0, 1: 60, 2: 0}, {0: 60, 1: 0, 2: 60}):
        for max_bytes in (10, batch, 6 * batch):
            what = f"a batch of the first partition, with {max_bytes} bytes at {offsets}"
            wait_for(lambda o=offsets, m=max_bytes: serves_the_first(o, m), what, SECONDS)


def check_lookups(cluster):
    for offset in (0, 5, 35, 55, 60):
        for early in (0, 1000 if offset % SEGMENT_RECORDS == 0 else 0):
            check_equal(cluster.offset("t", time_at(offset) - early), offset, f"the time of offset {offset}")
    check_equal(cluster.offset("t", time_at(60) + 1), -1, "a time after the end")
    check_equal(cluster.offset("t", MAX_TIMESTAMP), 60, "the largest timestamp, if it is local")

    tiered.create(cluster, "falling", internal_segment_bytes=1024, segment_ms=None)
    for at in (1, 9, 3, 2):
        batch = wire.batch([b"x" * 800], timestamp=time_at(0) + at)
        cluster.ask_leader("falling", 0, lambda c, b=batch: c.produce("falling", b, acks=-1))
    wait_for(lambda: cluster.offset("falling", -4) >= 2, "local deletion", SECONDS)
    check_equal(cluster.offset("falling", MAX_TIMESTAMP), 1, "the largest timestamp, if it is remote")


def check_outage(cluster, connection):
    tiered.create(cluster, "away", 2)
    end = tiered.write(cluster, "away", 1)
    tiered.write(cluster, "away", 0, partition=1)
    tiered.wait_until_tiered(cluster, "away")
    cluster.store.stop()
    remote, local = fetch(connection, "away", {0: 0, 1: 0}, wait_ms=0)
    check_equal((remote.error, remote.size, remote.watermark), (0, 0, end), "a remote partition without the store")
    check_equal(local.batches, [(0, 4)], "a local partition beside it")
    check_equal(list_offset(connection, "away", 0, time_at(5), timeout_ms=200)[0], TIMED_OUT, "a look-up by time")
    cluster.store.start()
    tiered.check_records(cluster, "away")


def check_damage(cluster, connection):
    tiered.create(cluster, "bad")
    tiered.write(cluster, "bad", 3)
    tiered.wait_until_tiered(cluster, "bad")
    first, second, _ = (f"{PREFIX}/{segment.key('log')}" for segment in tiered.segments(cluster, "bad"))
    content = cluster.store.get(first)
    cluster.store.put(first, content[:-1] + bytes([content[-1] ^ 1]))
    cluster.store.remove(second)
    check_equal(settled(connection, "bad", 0).batches[-1], (10, 14), "the batches before a damaged one")
    check_equal(settled(connection, "bad", 15).error, STORAGE_ERROR, "a damaged batch")
    check_equal(settled(connection, "bad", 20).error, STORAGE_ERROR, "a missing object")
    check_equal(settled(connection, "bad", 40).batches[0], (40, 44), "the segment after them")
    check_equal(settled(connection, "bad", 66).error, OUT_OF_RANGE, "an offset after the end")
    wait_for(lambda: "cannot read from the store" in cluster.nodes[1].log.read_text(), "the warning", SECONDS)
    errors = cluster.metrics(1)['kafka_server_brokertopicmetrics_remotefetcherrors_total{topic="bad"}']
    check(errors >= 2, f"{errors} errors are counted")


def check_quota(cluster, connection):
    series, rate = 'kafka_server_brokertopicmetrics_remotefetchbytes_total{topic="t"}', 2000
    words = ["--bootstrap-server", cluster.servers, "--entity-type", "brokers", "--entity-default", "--alter"]
    setting = f"remote.log.manager.fetch.max.bytes.per.second={rate}"
    command([cluster.world.millrace, "shim", "kafka-configs.sh", *words, "--add-config", setting])
    wait_for(lambda: len(settled(connection, "t", 0).batches) < 4, "the quota", SECONDS)
    began, before = time.monotonic(), cluster.metrics(1)[series]
    sent = sum(settled(connection, "t", 0).size for _ in range(4))
    check(sent <= rate * (time.monotonic() - began + 2), f"{sent} bytes exceed the quota")
    check_equal(cluster.metrics(1)[series] - before, sent, "the bytes that are counted")


def test_reads_of_one_node(world):
    cluster = tiered.start(world, remote_fetch_max_wait_ms=60_000)
    tiered.create(cluster, "t", 3)
    for partition in range(3):
        tiered.write(cluster, "t", 3, partition)
    for partition in range(3):
        tiered.wait_until_tiered(cluster, "t", partition)
    with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
        check_one_budget(connection)
        check_lookups(cluster)
        check_damage(cluster, connection)
        check_outage(cluster, connection)
        check_quota(cluster, connection)


def test_a_table_is_filled_from_the_store(world):
    store = object_stores.directory(world)
    cluster = tiered.start(world, store, table_url=store.url("tables"))
    tiered.create(cluster, "t", 2)
    ends = [tiered.write(cluster, "t", 3, partition) for partition in range(2)]
    for partition in range(2):
        tiered.wait_until_tiered(cluster, "t", partition)
    cluster.run("topic", "alter", "t", "-c", "table.enable=true", "-c", "table.commit.interval.ms=100")
    table = Table(store, "tables/t")
    wait_for(lambda: table.count() >= sum(ends), "the backfill", SECONDS)
    ends[0] = tiered.write(cluster, "t", 1)
    tiered.wait_until_tiered(cluster, "t")
    wait_for(lambda: table.count() >= sum(ends), "the new rows", SECONDS)
    check_equal(table.count(), sum(ends), "rows")


if __name__ == "__main__":
    main()
