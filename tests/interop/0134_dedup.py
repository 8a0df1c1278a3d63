#!/usr/bin/env python3
# tests/interop/0134_dedup.py: de-duplication by message id on three brokers with ACLs.
"""Real clients write and read a topic with holes; a leader is killed and all brokers restart. 0018 has Spark."""

import gzip
import json
import re
import urllib.request

from balanced_cluster import SECONDS, BalancedCluster
from harness import check, check_equal, check_in, command, long_only, main, wait_for
from record_fixtures import BATCH_HEADER_BYTES, Record, batch_of

import wire

HEADER = "message-id"
GZIP = 1
INVALID_RECORD = 87
MEMORY_BYTES = 1 << 20


def batch(ids, keyed=True, **options):
    """A record for each id, with the id as its value."""
    texts = [str(number).encode() for number in ids]
    records = [Record(b"key" if keyed else None, text, ((HEADER.encode(), text),)) for text in texts]
    payload = gzip.compress(batch_of(records, crc=0)[BATCH_HEADER_BYTES:], 1)
    return wire.batch(records, attributes=GZIP, payload=payload, **options)


class DedupCluster(BalancedCluster):
    def __init__(self, world):
        settings = {"balancer.mode": "off", "dedup.memory.bytes": MEMORY_BYTES, "min.insync.replicas": 2}
        settings["leader.silence.timeout.ms"] = -1  # the figures of a topic are those of one leader
        super().__init__(world, acls=True, **settings)
        self.add({1: "a", 2: "b", 3: "c"})

    def create_topic(self, topic, *options):
        self.run("topic", "create", topic, "-r", 3, "-c", f"dedup.header={HEADER}", *options)
        wait_for(lambda: topic in self.metadata()["topics"], f"topic {topic}", SECONDS)

    def leader(self, topic, partition=0):
        def living_leader():
            number = self.partitions(topic)[partition][0]
            return number in self.living() and number

        return wait_for(living_leader, f"a leader of {topic}", SECONDS)

    def produce(self, topic, records, partition=0, wanted=0):
        """Returns the base offset and the error message, once the response has the error `wanted`."""

        def attempt():
            with wire.Connection(self.brokers[self.leader(topic, partition)].port) as connection:
                error, offset, _, message = connection.produce(topic, records, partition, acks=-1)
            check(error in (wanted, 3, 6, 7, 19, 20), f"error {error} of a produce to {topic}: {message}")
            return error == wanted and (offset, message)

        return wait_for(attempt, f"a write to {topic}", SECONDS)

    def kcat(self, *words, **options):
        servers = ",".join(node.server for node in self.living().values())
        return command(["kcat", "-b", servers, "-m", "30", *words], timeout=SECONDS, **options)

    def values(self, topic):
        return self.kcat("-C", "-t", topic, "-o", "beginning", "-e", "-q").split()

    def figure(self, name, **labels):
        """The sum over the living brokers."""
        label_text = ",".join(f'{key}="{value}"' for key, value in labels.items())
        pattern = "^" + re.escape(f"millrace_dedup_{name}{{{label_text}}}") + r" (\S+)$"
        total = 0.0
        for number in self.living():
            with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_ports[number]}/metrics", timeout=60) as page:
                total += sum(map(float, re.findall(pattern, page.read().decode(), re.M)))
        return total

    def diagnosis(self, state):
        """The rows of `doctor`, once all have this state. It leaves out a broker that is slow to respond."""

        def rows():
            found = dedup_rows(self.run("doctor", "-o", "json", code=None)[1])
            return all(row["state"] == state for row in found) and found

        return wait_for(rows, f"doctor to say {state}", SECONDS)


def dedup_rows(doctor_output):
    return [row for row in json.loads(doctor_output)["items"] if row["check"] == "de-duplication"]


def clients_write_and_read_holes(cluster):
    cluster.create_topic("clients", "-p", 1)
    codecs = ("none", "gzip", "snappy", "lz4", "zstd")
    for codec in codecs:
        options = ("-z", codec, "-X", "enable.idempotence=true", "-H", f"{HEADER}={codec}")
        cluster.kcat("-P", "-t", "clients", *options, stdin=f"{codec}\n" + f"{'again' * 50}\n" * 2)
    cluster.kcat("-P", "-t", "clients", "-H", f"{HEADER}=zstd", stdin="only a duplicate\n")
    stored = cluster.kcat("-C", "-t", "clients", "-o", "beginning", "-e", "-q", "-f", "%o %s\n").splitlines()
    check_equal(stored, [f"{3 * index} {codec}" for index, codec in enumerate(codecs)], "offsets and values")
    consumed = cluster.run("consume", "clients", "--from", "earliest", "--exit", "--format", "%s\\n")
    check_equal(consumed.split(), list(codecs), "millrace consume, up to an empty last batch")
    check_equal(cluster.figure("duplicates_total", topic="clients"), 11, "duplicates")
    check_equal(cluster.figure("ids", topic="clients"), 5, "ids")
    check_equal([row["found"] for row in cluster.diagnosis("ok")], ["1 topic, 11 duplicates dropped"], "doctor")
    hidden = cluster.as_alice("doctor", "-o", "json")[1]
    check("duplicates dropped" not in hidden, f"a user without ACLs sees the topic's figures: {hidden}")


def several_partitions_need_keys(cluster):
    cluster.create_topic("keyed", "-p", 1)
    cluster.produce("keyed", batch([1], keyed=False))
    cluster.run("topic", "add-partitions", "keyed", "--to", 2)
    wait_for(lambda: len(cluster.partitions("keyed")) == 2, "the second partition", SECONDS)
    _, message = cluster.produce("keyed", batch([2], keyed=False), partition=1, wanted=INVALID_RECORD)
    check_in("Set a key", message)
    cluster.produce("keyed", batch([1, 2]), partition=1)
    check_equal(sorted(cluster.values("keyed")), ["1", "1", "2"], "ids count within a partition")


def windows_survive_their_leaders(cluster):
    cluster.create_topic("failover", "-p", 1)
    sequence = 0

    def send(ids):
        nonlocal sequence
        offset, _ = cluster.produce("failover", batch(ids, producer=(7, 0, sequence)))
        check_equal(offset, sequence, "base offset")
        sequence += len(ids)

    send(range(100))
    send(range(50, 150))
    send(range(10))  # the next leader takes the producer's sequence from an empty batch
    first = cluster.leader("failover")
    cluster.brokers[first].kill()
    send(range(200))
    cluster.start(first)
    wait_for(lambda: cluster.is_in_sync("failover"), "the killed broker to catch up", SECONDS)
    for node in cluster.living().values():
        node.kill()
    cluster.start(*cluster.brokers)
    send(range(210))
    check_equal(cluster.values("failover"), [str(number) for number in range(210)], "records")


def memory_is_bounded_across_shards(cluster):
    """Neighbouring partitions belong to different shards."""
    options = ("--replica-assignment", "1:2:3,1:2:3", "--config", f"dedup.header={HEADER}")
    program = (cluster.world.millrace, "kafka-topics", "--bootstrap-server", cluster.brokers[1].server)
    command([*program, "--create", "--topic", "large", *options])
    wait_for(lambda: "large" in cluster.metadata()["topics"], "the topic", SECONDS)
    for partition, ids in ((0, 36_000), (1, 12_000)):
        cluster.produce("large", batch(range(ids)), partition)
        if partition == 0:
            check_equal(cluster.figure("ids", topic="large"), ids, "ids of a window above its shard's equal share")
    wait_for(lambda: cluster.figure("memory_bytes", topic="large") <= MEMORY_BYTES, "the large window to shrink")
    forgotten = cluster.figure("forgotten_early_total", topic="large", limit="dedup.memory.bytes")
    check(6000 < forgotten < 12_000, f"{forgotten} ids were forgotten")
    (row,) = cluster.diagnosis("warning")
    check_in("of topic large early for lack of memory", row["found"])
    check_in("dedup.memory.bytes", row["do"])


def test_on_three_brokers(world):
    cluster = DedupCluster(world)
    clients_write_and_read_holes(cluster)
    several_partitions_need_keys(cluster)
    memory_is_bounded_across_shards(cluster)
    windows_survive_their_leaders(cluster)


@long_only
def test_java_reads_past_empty_batches(world):
    cluster = DedupCluster(world)
    cluster.create_topic("t", "-p", 1)
    for ids in (range(3), range(3), range(5), range(5)):
        cluster.produce("t", batch(ids))
    server = cluster.brokers[1].server
    options = ("--bootstrap-server", server, "--topic", "t")
    read = world.java("console-consumer", *options, "--from-beginning", "--max-messages", "5")
    check_equal(read.split(), list("01234"), "records")
    check_equal(world.java("get-offsets", *options, "--time", "max-timestamp").strip(), "t:0:9", "the newest record")


if __name__ == "__main__":
    main()
