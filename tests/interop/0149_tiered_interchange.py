#!/usr/bin/env python3
# tests/interop/0149_tiered_interchange.py: Millrace and Apache Kafka with Aiven's plugin share tiered topics.
"""Each reads, continues and deletes what the other has uploaded: on one node, and in a cluster that is taken over node
by node and handed back."""

import json
import re

import tiered
import tiered_kafka
from cluster import (
    EARLIEST,
    LATEST,
    LOCAL_START,
    MAX_TIMESTAMP,
    PENDING_UPLOAD,
    SECONDS,
    THIS_BUILD,
    TIERED_END,
    list_offset,
    set_program,
)
from harness import check, check_equal, check_in, long_only, main, wait_for
from manual import run_on, steps
from tiered import METADATA_TOPIC, PREFIX, SEGMENT_RECORDS, time_at
from tiered_clients import SMALL_SEGMENTS, STREAM, Stream, Transactions, fetch_committed
from tiered_kafka import COMPRESSION, CUSTOM_METADATA, PLUGIN_HOST

import wire

SMALL_CHUNKS = {"rsm.config.chunk.size": 512}
NAMES_THE_STORE = r"rsm\.config\.(storage|key)\.|remote.*\.class\."
ALL_FORMS = (LATEST, EARLIEST, MAX_TIMESTAMP, LOCAL_START, TIERED_END, PENDING_UPLOAD)


def stored(cluster, segment, suffix):
    return cluster.store.get(f"{PREFIX}/{segment.key(suffix)}")


def manifest(cluster, segment):
    return json.loads(stored(cluster, segment, "rsm-manifest"))


def tier(cluster, topic, segments=2):
    tiered.write(cluster, topic, segments)
    return tiered.wait_until_tiered(cluster, topic)


def answers(cluster, topic):
    """What the leader says about offsets, times and records, without what depends on its own epoch."""
    start, local_start = cluster.offset(topic, EARLIEST), cluster.offset(topic, LOCAL_START)
    wait_for(lambda: cluster.offset(topic, TIERED_END) == local_start - 1, f"the tiered end of {topic}", SECONDS)
    found = {}
    for timestamp in (*ALL_FORMS, 0, *(time_at(offset) + more for offset in (0, 17, 25, 41) for more in (0, 1))):
        answer = cluster.ask_leader(topic, 0, lambda c, t=timestamp: list_offset(c, topic, 0, t))
        found[f"ListOffsets {timestamp}"] = answer[:2] if timestamp == LATEST else answer
    for offset in range(start, local_start, 7):

        def fetched(offset=offset):
            answer = cluster.ask_leader(topic, 0, lambda c: fetch_committed(c, topic, offset))
            return answer[-1] and answer

        found[f"Fetch at {offset}"] = wait_for(fetched, f"records of {topic} at {offset}", SECONDS)
    return found


def check_same_answers(cluster, wanted):
    for topic, theirs in wanted.items():
        for question, answer in answers(cluster, topic).items():
            check_equal(answer, theirs[question], f"{topic} on {cluster.nodes[1].kind}: {question}")


def check_same_objects(cluster, theirs, ours):
    """Of two topics with the same records."""

    def without_ids(segment):
        document = manifest(cluster, segment)
        document["remoteLogSegmentMetadata"].pop("millrace", None)
        text = json.dumps(document).replace(segment.id, "").replace(segment.topic_id, "")
        return re.sub(r'"eventTimestampMs": \d+', "", text.replace(f'"{segment.topic}"', ""))

    pairs = list(zip(tiered.segments(cluster, theirs), tiered.segments(cluster, ours), strict=True))
    check(pairs, "no segment was uploaded")
    for kafka, millrace in pairs:
        for field in ("start", "end", "broker", "max_timestamp", "epochs", "size"):
            check_equal(getattr(millrace, field), getattr(kafka, field), f"{field} in the metadata record")
        for suffix in ("log", "indexes"):
            check_equal(stored(cluster, millrace, suffix), stored(cluster, kafka, suffix), millrace.key(suffix))
        check_equal(without_ids(millrace), without_ids(kafka), millrace.key("rsm-manifest"))


def delete_first_segments(cluster, topic, count):
    """The leader deletes their objects. Returns the log start, which is inside the next segment."""
    start, path = count * SEGMENT_RECORDS + 7, cluster.world.folder / "offsets.json"
    path.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": start}]}))
    cluster.tool("delete-records", "--offset-json-file", path)
    wait_for(lambda: tiered.segments(cluster, topic)[0].end >= start, f"segments of {topic} to be deleted", SECONDS)
    tiered.wait_until_store_matches(cluster, topic)
    tiered.check_records(cluster, topic, start=start)
    return start


def tier_twice(cluster, topic):
    """The sweep between the two times leaves records in the metadata topic that Kafka must drop."""
    tiered.create(cluster, topic)
    start = tier(cluster, topic)
    cluster.run("config", "set", "topic", topic, "remote.storage.enable=false", "remote.log.delete.on.disable=true")
    wait_for(lambda: not tiered.objects(cluster, topic), f"the objects of {topic} to go", SECONDS)
    cluster.run("config", "set", "topic", topic, "remote.storage.enable=true")
    tier(cluster, topic)
    return start


def take_over(cluster, number):
    """By the manual's steps."""
    node = cluster.nodes[number]
    commands = [code for step in steps("docs/kafka.md", "Take over tiered topics") for code in step]
    check_config, start, *checks = (code for code in commands if code.startswith("millrace "))
    run_on(node, check_config)
    set_program(node.stop(), THIS_BUILD)
    run_on(node, start)
    cluster.start()
    for line in checks:
        run_on(node, line.replace("localhost:9092", node.server))


def check_encrypted(cluster, segments):
    check(segments, "no segment was uploaded")
    for segment in segments:
        check_in("encryption", manifest(cluster, segment), segment.key("rsm-manifest"))
        check(b"xxxxxxxx" not in stored(cluster, segment, "log"), f"{segment.key('log')} is not encrypted")


def test_one_node_changes_hands(world):
    cluster = tiered_kafka.start(world)
    tiered.create(cluster, "theirs")
    tier(cluster, "theirs", 3)
    transactions = Transactions(cluster, "transactions")
    transactions.write()
    tiered.wait_until_tiered(cluster, "transactions")
    wanted = {topic: answers(cluster, topic) for topic in ("theirs", "transactions")}

    take_over(cluster, 1)
    check_same_answers(cluster, wanted)
    tiered.create(cluster, "ours")
    tier(cluster, "ours", 3)
    check_same_objects(cluster, "theirs", "ours")
    tier(cluster, "theirs")
    start = delete_first_segments(cluster, "theirs", 1)
    second_start = tier_twice(cluster, "twice")

    cluster.settings.update(tiered_kafka.encryption(world))
    cluster.write_config(1)
    cluster.restart(1, THIS_BUILD)
    transactions.write()
    tiered.wait_until_tiered(cluster, "transactions")
    check_encrypted(cluster, tiered.segments(cluster, "transactions")[-3:])
    transactions.check_with_kcat()
    wanted = {topic: answers(cluster, topic) for topic in ("theirs", "ours", "transactions")}
    uploaded = tiered.objects(cluster)

    cluster.settings.update({**SMALL_CHUNKS, **COMPRESSION, **CUSTOM_METADATA})
    cluster.write_config(1)
    cluster.restart(1, PLUGIN_HOST)
    check_same_answers(cluster, wanted)
    check_equal(tiered.objects(cluster), uploaded, "objects after Kafka's return")
    tier(cluster, "twice", 1)
    tiered.check_records(cluster, "twice", start=second_start)
    tier(cluster, "theirs")
    check(manifest(cluster, tiered.segments(cluster, "theirs")[-1])["compression"], "Kafka did not compress")
    check_encrypted(cluster, tiered.segments(cluster, "theirs")[-2:])
    delete_first_segments(cluster, "ours", 2)
    wanted = {topic: answers(cluster, topic) for topic in ("theirs", "ours")}

    # The store is the same, and is now named by the one key.
    cluster.nodes[1].settings = {
        key: value for key, value in cluster.nodes[1].settings.items() if not re.match(NAMES_THE_STORE, key)
    } | {"remote.log.storage.url": tiered.url_of(cluster)}
    cluster.nodes[1].write_config()
    cluster.restart(1, THIS_BUILD)
    check_same_answers(cluster, wanted)
    tiered.check_records(cluster, "theirs", start=start)
    tiered.wait_until_store_matches(cluster)
    cluster.run("tier", "verify")
    cluster.tool("topics", "--delete", "--topic", "theirs|ours|twice|transactions")
    wait_for(lambda: not tiered.objects(cluster), "the objects of the deleted topics to go", SECONDS)


def move_between_kinds(cluster, millrace, kafka):
    """A new replica gets its epochs and producers from a segment that the other kind has uploaded."""
    for topic, source, target in (("to-kafka", millrace, kafka), ("to-millrace", kafka, millrace)):
        tiered.create(cluster, topic, replicas=[[source]])
        tier(cluster, topic)
        cluster.move(topic, [target])
        check_equal(cluster.local_segments(target, topic), [2 * SEGMENT_RECORDS], f"local segments of {topic}")
        tier(cluster, topic, 1)
        tiered.check_records(cluster, topic)
    batch = wire.batch([b"once"], producer=(4711, 0, 0))
    tiered.create(cluster, "resent", replicas=[[kafka]], **SMALL_SEGMENTS)
    for target in (kafka, millrace):
        if target == millrace:
            check(tier(cluster, "resent") > 0, "the batch is still local")
            cluster.move("resent", [target])
        offset = cluster.ask_leader("resent", 0, lambda c: c.produce("resent", batch, acks=-1))[0]
        check_equal(offset, 0, f"the offset of the same batch on node {target}")


class Takeover:
    """Three nodes. The topic led-by-N has a replica on each, and node N leads it whenever it can.
    kcat writes to another topic all the time."""

    def __init__(self, world, **settings):
        by_node = {2: COMPRESSION, 3: {**COMPRESSION, **CUSTOM_METADATA}}
        self.cluster = tiered_kafka.start(world, brokers=3, by_node=by_node, **SMALL_CHUNKS, **settings)
        self.topics = {number: f"led-by-{number}" for number in (1, 2, 3)}
        for number, topic in self.topics.items():
            tiered.create(self.cluster, topic, replicas=[[number, number % 3 + 1, (number + 1) % 3 + 1]])
        self.transactions = Transactions(self.cluster, "transactions", [[1, 2, 3]])
        self.stream = Stream(self.cluster, records_per_second=100)
        self.write_and_check()

    def write_and_check(self):
        """Every node uploads, deletes its copies of the others' uploads, and reads what all kinds have uploaded."""
        cluster = self.cluster
        for topic in (*self.topics.values(), "transactions", STREAM, METADATA_TOPIC):
            cluster.wait_until_in_sync(topic)

        def preferred():
            cluster.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions", code=None)
            return all(cluster.leader(topic) == number for number, topic in self.topics.items())

        wait_for(preferred, "the preferred leaders", SECONDS)
        for topic in self.topics.values():
            tiered.write(cluster, topic, 1)
        self.transactions.write()
        for topic in self.topics.values():
            tiered.wait_until_tiered(cluster, topic)
            tiered.check_records(cluster, topic)
            check_equal(cluster.offset(topic, time_at(12)), 10, f"an offset of {topic} by time")
        tiered.wait_until_tiered(cluster, "transactions")
        self.transactions.check_with_kcat()

    def run(self):
        cluster = self.cluster
        for number in self.topics:
            take_over(cluster, number)
            self.write_and_check()
            if number == 1:
                move_between_kinds(cluster, millrace=1, kafka=2)
        self.transactions.check_with_java()
        check_in("led-by-3", cluster.run("tier", "status"), "tier status")
        for number in self.topics:
            cluster.restart(number, PLUGIN_HOST)
            self.write_and_check()
        self.transactions.check_with_java()
        self.stream.stop_and_check()
        for topic in self.topics.values():
            delete_first_segments(cluster, topic, 4)


def test_kafka_and_millrace_brokers_exchange_replicas(world):
    cluster = tiered_kafka.start(world, {1: THIS_BUILD, 2: PLUGIN_HOST}, **COMPRESSION, **SMALL_CHUNKS)
    tiered.create(cluster, "first")
    tier(cluster, "first")  # so Millrace creates the metadata topic
    cluster.add(2)
    move_between_kinds(cluster, millrace=1, kafka=2)
    cluster.tool("topics", "--delete", "--topic", "first|resent|to-.*")
    wait_for(lambda: not tiered.objects(cluster), "the objects of the deleted topics to go", SECONDS)


@long_only
def test_an_encrypted_cluster_is_taken_over_and_handed_back(world):
    takeover = Takeover(world, **tiered_kafka.encryption(world))
    takeover.run()
    check_encrypted(takeover.cluster, tiered.segments(takeover.cluster))


@long_only
def test_a_plain_cluster_is_taken_over_and_handed_back(world):
    Takeover(world).run()


if __name__ == "__main__":
    main()
