#!/usr/bin/env python3
# tests/interop/0134_dedup.py: de-duplication by message id on three brokers with ACLs.
"""Real clients write and read a topic with holes; a leader is killed and all brokers restart. 0018 has Spark."""

import gzip
import json

from cluster import DEDICATED, QUICK, SECONDS, Cluster
from harness import check, check_equal, check_in, long_only, main, wait_for
from record_fixtures import sized

import wire

HEADER = "message-id"
GZIP = 1
INVALID_RECORD = 87
MEMORY_BYTES = 1 << 20


def batch(ids, keyed=True, **options):
    """A record for each id, with the id as its value."""
    texts = [str(number).encode() for number in ids]
    key, header = sized(b"key" if keyed else None), wire.varint(1) + sized(HEADER.encode())
    bodies = (
        bytes(2) + wire.varint(delta) + key + sized(text) + header + sized(text) for delta, text in enumerate(texts)
    )
    return wire.batch(texts, attributes=GZIP, payload=gzip.compress(b"".join(map(sized, bodies)), 1), **options)


def start(world):
    world.only_millrace()
    return Cluster(
        world, controllers=DEDICATED, acls=True, dedup_memory_bytes=MEMORY_BYTES, min_insync_replicas=2, **QUICK
    )


def figure(cluster, name, **labels):
    """The sum over the living brokers."""
    label_text = ",".join(f'{key}="{value}"' for key, value in labels.items())
    return sum(cluster.metrics(number).get(f"millrace_dedup_{name}{{{label_text}}}", 0) for number in cluster.living())


def diagnosis(cluster, state):
    """The rows of `doctor`, once all have this state. It leaves out a broker that is slow to respond."""

    def rows():
        found = dedup_rows(cluster.run("doctor", "-o", "json", code=None)[1])
        return all(row["state"] == state for row in found) and found

    return wait_for(rows, f"doctor to say {state}", SECONDS)


def dedup_rows(doctor_output):
    return [row for row in json.loads(doctor_output)["items"] if row["check"] == "de-duplication"]


def clients_write_and_read_holes(cluster, topic, replicas):
    cluster.create(topic, 1, replicas, dedup_header=HEADER)
    codecs = ("none", "gzip", "snappy", "lz4", "zstd")
    for codec in codecs:
        options = ("-z", codec, "-X", "enable.idempotence=true", "-H", f"{HEADER}={codec}")
        cluster.kcat("-P", "-t", topic, *options, stdin=f"{codec}\n" + f"{'again' * 50}\n" * 2)
    cluster.kcat("-P", "-t", topic, "-H", f"{HEADER}=zstd", stdin="only a duplicate\n")
    stored = cluster.kcat("-C", "-t", topic, "-o", "beginning", "-e", "-q", "-f", "%o %s\n").splitlines()
    check_equal(stored, [f"{3 * index} {codec}" for index, codec in enumerate(codecs)], "offsets and values")
    consumed = cluster.run("consume", topic, "--from", "earliest", "--exit", "--format", "%s\\n")
    check_equal(consumed.split(), list(codecs), "millrace consume, up to an empty last batch")


def duplicates_are_counted(cluster):
    """A topic's figures are those of its leader. With one replica, no failover resets them."""
    clients_write_and_read_holes(cluster, "clients", 1)
    check_equal(figure(cluster, "duplicates_total", topic="clients"), 11, "duplicates")
    check_equal(figure(cluster, "ids", topic="clients"), 5, "ids")
    check_equal([row["found"] for row in diagnosis(cluster, "ok")], ["1 topic, 11 duplicates dropped"], "doctor")
    hidden = cluster.as_alice("doctor", "-o", "json")[1]
    check("duplicates dropped" not in hidden, f"a user without ACLs sees the topic's figures: {hidden}")


def several_partitions_need_keys(cluster):
    cluster.create("keyed", dedup_header=HEADER)
    cluster.produce("keyed", batch([1], keyed=False))
    cluster.run("topic", "add-partitions", "keyed", "--to", 2)
    wait_for(lambda: len(cluster.partitions("keyed")) == 2, "the second partition", SECONDS)
    keyless = batch([2], keyed=False)
    *_, message = cluster.ask_leader("keyed", 1, lambda c: c.produce("keyed", keyless, 1, acks=-1), INVALID_RECORD)
    check_in("Set a key", message)
    cluster.produce("keyed", batch([1, 2]), partition=1)
    check_equal(sorted(cluster.consume("keyed")), ["1", "1", "2"], "ids count within a partition")


def windows_survive_their_leaders(cluster):
    cluster.create("failover", dedup_header=HEADER)
    sequence = 0

    def send(ids):
        nonlocal sequence
        offset = cluster.produce("failover", batch(ids, producer=(7, 0, sequence)))
        check_equal(offset, sequence, "base offset")
        sequence += len(ids)

    send(range(100))
    send(range(50, 150))
    send(range(10))  # the next leader takes the producer's sequence from an empty batch
    first = cluster.leader("failover")
    cluster.nodes[first].kill()
    send(range(200))
    cluster.start(first)
    cluster.wait_until_in_sync("failover")
    for node in cluster.living().values():
        node.kill()
    cluster.start(*cluster.nodes)
    send(range(210))
    check_equal(cluster.consume("failover"), [str(number) for number in range(210)], "records")


def memory_is_bounded_across_shards(cluster):
    """Neighbouring partitions belong to different shards. With one replica, no failover separates them."""
    cluster.create("large", replicas=[[1], [1]], dedup_header=HEADER)
    for partition, ids in ((0, 36_000), (1, 12_000)):
        cluster.produce("large", batch(range(ids)), partition)
        if partition == 0:
            check_equal(figure(cluster, "ids", topic="large"), ids, "ids of a window above its shard's equal share")
    wait_for(lambda: figure(cluster, "memory_bytes", topic="large") <= MEMORY_BYTES, "the large window to shrink")
    forgotten = figure(cluster, "forgotten_early_total", topic="large", limit="dedup.memory.bytes")
    check(6000 < forgotten < 12_000, f"{forgotten} ids were forgotten")
    (row,) = diagnosis(cluster, "warning")
    check_in("of topic large early for lack of memory", row["found"])
    check_in("dedup.memory.bytes", row["do"])


def test_on_three_brokers(world):
    cluster = start(world)
    duplicates_are_counted(cluster)
    clients_write_and_read_holes(cluster, "replicated", 3)
    several_partitions_need_keys(cluster)
    memory_is_bounded_across_shards(cluster)
    windows_survive_their_leaders(cluster)


@long_only
def test_java_reads_past_empty_batches(world):
    cluster = start(world)
    cluster.create("t", dedup_header=HEADER)
    for ids in (range(3), range(3), range(5), range(5)):
        cluster.produce("t", batch(ids))
    server = cluster.nodes[1].server
    options = ("--bootstrap-server", server, "--topic", "t")
    read = world.java("console-consumer", *options, "--from-beginning", "--max-messages", "5")
    check_equal(read.split(), list("01234"), "records")
    check_equal(world.java("get-offsets", *options, "--time", "max-timestamp").strip(), "t:0:9", "the newest record")


if __name__ == "__main__":
    main()
