#!/usr/bin/env python3
# tests/interop/0151_same_share_and_streams.py: share and streams groups answer and write what Kafka's do.
"""Kafka and Millrace start on copies of one directory, so topic ids and their hashes are equal. Both get the requests
of share_exchanges.py and streams_exchanges.py. Every field of the responses is compared, and of the records in
__consumer_offsets and __share_group_state, except texts and times."""

import difflib
import shutil

import coordinators
import share_exchanges
import streams_exchanges
from group_requests import PATIENT, SECONDS, SHARE_KEY, TRANSACTION_KEY, Link, share_key
from harness import check, main, wait_for
from transcript import Transcript

import wire

SETTINGS = {**PATIENT, "group.share.max.size": 3, "share.coordinator.snapshot.update.records.per.snapshot": 12}
TOPICS = {**share_exchanges.TOPICS, **streams_exchanges.TOPICS}
TELEMETRY = ("GetTelemetrySubscriptions", "PushTelemetry")  # Kafka lists them only with a plugin


def write_transactions(link, client):
    link.coordinator("writer", TRANSACTION_KEY)
    started = link.succeed("InitProducerId", 1, transactional_id="writer", transaction_timeout_ms=900_000)
    producer = started["producer_id"], started["producer_epoch"]
    for number, committed in enumerate((False, True, None)):
        wait_for(lambda: client.add_partition("writer", producer, "txn") == 0, "a transaction", SECONDS)
        batch = wire.batch([b"value"] * 3, attributes=0x10, producer=(*producer, 3 * number))
        data = [{"name": "txn", "partition_data": [{"records": batch}]}]
        link.succeed("Produce", 8, transactional_id="writer", acks=-1, timeout_ms=30_000, topic_data=data)
        if committed is not None:
            link.succeed("EndTxn", 1, transactional_id="writer", committed=committed, **started)


def fill(world, node):
    """Creates the topics and their records; returns their ids."""
    link = Link(world, node.port)
    for name, partitions in TOPICS.items():
        link.create_topic(name, partitions)
    for name in share_exchanges.DEAD_LETTER_TOPICS:
        link.create_topic(name, configs=[("errors.deadletterqueue.group.enable", "true")])
    for name, count in {**dict.fromkeys(share_exchanges.FILLED, 10), "long": 150}.items():
        for first in range(0, count, 5):
            records = [wire.record(i, b"value %d" % (first + i), b"key %d" % (first + i)) for i in range(5)]
            timestamp = 1000 if (name, first) == ("late", 0) else None
            link.produce(name, wire.batch(records, payload=b"".join(records), timestamp=timestamp))
    write_transactions(link, coordinators.Client(world, node))
    return {name: link.topic_id(name) for name in TOPICS}


def start_twins(world):
    ours = world.broker(kind="millrace", name="millrace", **SETTINGS)
    topic_ids = fill(world, ours)
    kafka = world.broker(kind="kafka", name="kafka", started=False, **SETTINGS)
    shutil.copytree(ours.stop().data, kafka.data)
    return [Transcript(world, node.start(), topic_ids) for node in (kafka, ours)]


def wait_until_served(node):
    link, topic_id = node.link, node.ids["foo"]
    wait_for(lambda: all(map(link.led, TOPICS)), "the topics to be led", SECONDS)
    link.coordinator("any")
    link.coordinator(share_key("any", topic_id), SHARE_KEY)
    link.succeed("OffsetFetch", 7, group_id="any")
    link.succeed("ReadShareGroupStateSummary", group_id="any", topics=[{"topic_id": topic_id, "partitions": [{}]}])


def api_versions(node):
    for listener, port in (("broker", node.node.port), ("controller", node.node.controller_port)):
        for api, versions in sorted(Link(node.world, port).advertised().items()):
            if api not in TELEMETRY:
                node.note(f"{api} on the {listener} listener", (versions[0], versions[-1]))


def lines_of(exchange, node):
    known = len(node.entries)
    exchange(node)
    return [line for entry in node.entries[known:] for line in entry]


def test_same_answers_and_records(world):
    nodes, differences = start_twins(world), []
    for node in nodes:
        wait_until_served(node)
    for exchange in (api_versions, *share_exchanges.EXCHANGES, *streams_exchanges.EXCHANGES):
        theirs, ours = (lines_of(exchange, node) for node in nodes)
        differences += difflib.unified_diff(theirs, ours, f"Kafka: {exchange.__name__}", "Millrace", n=1, lineterm="")
    print(f"{len(nodes[0].entries)} responses and records compared")
    check(not differences, "\n".join(["the brokers differ:", *differences]))


if __name__ == "__main__":
    main()
