#!/usr/bin/env python3
# tests/interop/0150_tiered_cluster.py: three nodes with a directory, MinIO and Azurite, through kills and outages.
"""ACLs are on. Java's clients and kcat write and read. Nothing is lost, doubled or skipped, and no object is left."""

import contextlib
import subprocess

import object_stores
import tiered
from cluster import EARLIEST, LOCAL_START, SECONDS
from harness import LONG, check, check_equal, check_in, command, long_only, main, wait_for
from store_proxy import StoreProxy
from tiered import COPY_STARTED, DELETE_FINISHED, METADATA_TOPIC, PREFIX, SUFFIXES, time_at, value_at
from tiered_clients import PARTITIONS, STREAM, Stream, Transactions, kcat

KILLS = 10 if LONG else 2


def kill_leaders(cluster, stream, transactions):
    for kill in range(KILLS):
        stream.wait_for_uploads()
        victim = cluster.leader("transactions") if kill % 2 == 0 else cluster.leader(STREAM, kill % PARTITIONS)
        cluster.nodes[victim].kill()
        stream.wait_for_uploads()
        transactions.check_with_kcat()
        cluster.start(victim)
        for topic in (STREAM, "transactions", METADATA_TOPIC):
            cluster.wait_until_in_sync(topic)


def survive_outage(cluster, topic, outage):
    """Nobody has read the topic's remote segments before, so no node has them in memory."""
    tiered.create(cluster, topic)
    tiered.write(cluster, topic, 3)
    tail = tiered.wait_until_tiered(cluster, topic)
    with outage:
        end = tiered.write(cluster, topic, 2)
        victim = cluster.leader(topic)
        # This consumer would jump to the end if it heard OFFSET_OUT_OF_RANGE.
        words = ["-C", "-t", topic, "-p", 0, "-o", 0, "-c", end, "-q", "-X", "auto.offset.reset=latest"]
        # kcat ends if the broker dies that has its first Metadata request.
        words += ["-b", ",".join(node.server for number, node in cluster.nodes.items() if number != victim)]
        consumer = kcat(cluster, *words, "-X", "fetch.wait.max.ms=50", stdout=subprocess.PIPE)
        _, records = cluster.ask_leader(topic, 0, lambda connection: connection.fetch(topic, 0))
        check_equal(records, b"", "a fetch from the store")
        cluster.nodes[victim].kill()
        check_equal(cluster.read(topic, start=tail), {o: value_at(o) for o in range(tail, end)}, "the local records")
        cluster.start(victim)
        cluster.wait_until_in_sync(topic)
        check_equal(cluster.offset(topic, EARLIEST), 0, "the log start")
        for number in cluster.nodes:
            check_equal(cluster.local_segments(number, topic)[0], tail, f"the local start of node {number}")
        check(consumer.poll() is None, "the consumer has ended without the store")
    wanted = [value_at(offset).decode() for offset in range(end)]
    check_equal(consumer.communicate(timeout=SECONDS)[0].splitlines(), wanted, "what the consumer read")
    check(tiered.wait_until_tiered(cluster, topic) > tail, "nothing was uploaded after the outage")


def check_offsets_by_clients(cluster, topic):
    local_start = cluster.offset(topic, LOCAL_START)
    wanted = {"earliest": 0, "earliest-local": local_start, "latest-tiered": local_start - 1, time_at(27): 25}
    for when, offset in wanted.items():
        said = cluster.tool("get-offsets", "--topic", topic, "--time", when)
        check_equal(said.strip(), f"{topic}:0:{offset}", f"kafka-get-offsets --time {when}")
    words = ["-C", "-t", topic, "-o", f"s@{time_at(45)}", "-c", 1, "-q", "-f", "%o"]
    check_equal(command(["kcat", "-b", cluster.servers, *words], timeout=SECONDS), "45", "kcat's offset by time")


def check_rights(cluster, transactions):
    """A consumer needs what it needs for any topic, and gets no access to the metadata topic by that."""

    def refused(*words, stdin=""):
        code, _, error = cluster.as_alice(*words, stdin=stdin)
        check(code != 0, f"alice may {words}")
        check_in("authoriz", error.lower(), f"the error of {words}")

    refused("consume", "transactions", "--from", "earliest", "-n", 1)
    cluster.tool(
        "acls", "--add", "--allow-principal", "User:alice", "--consumer", "--topic", "transactions", "--group", "g"
    )
    cluster.wait_for_acls(3)
    transactions.check_with_java(*cluster.alice(), "--group", "g")
    refused("produce", METADATA_TOPIC, stdin="x\n")
    refused("consume", METADATA_TOPIC, "--from", "earliest", "-n", 1)


def check_store(cluster):
    """The unfinished uploads of a killed leader stay for an hour, or until their topic is deleted."""

    def has_all_objects():
        finished = {segment.key(suffix) for segment in tiered.segments(cluster) for suffix in SUFFIXES}
        return finished <= set(tiered.objects(cluster))

    def has_all_records():
        objects = [key for key in tiered.objects(cluster) if "/." not in key]  # a directory has temporary files
        names = tuple(
            segment.key("") for segment in tiered.segments(cluster, states=range(COPY_STARTED, DELETE_FINISHED))
        )
        return all(key.startswith(names) for key in objects)

    wait_for(has_all_objects, "the objects of every finished segment", SECONDS)
    wait_for(has_all_records, "a record for every object", SECONDS)
    cluster.tool("topics", "--delete", "--topic", "|".join({segment.topic for segment in tiered.segments(cluster)}))
    left = []

    def is_empty():
        left[:] = [key for key in cluster.store.keys("") if not key.startswith(f"{PREFIX}/_millrace/")]
        return not left

    try:
        wait_for(is_empty, "the objects of the deleted topics to go", SECONDS)
    except AssertionError as failure:
        check(False, f"{failure}: {left[:10]}")


def exercise(world, store, url, outages):
    cluster = tiered.start(world, store, brokers=3, url=url, acls=True)
    transactions = Transactions(cluster, "transactions")
    transactions.write()
    tiered.wait_until_tiered(cluster, "transactions")
    stream = Stream(cluster)
    kill_leaders(cluster, stream, transactions)
    for topic, outage in outages.items():
        survive_outage(cluster, topic, outage)
        check_offsets_by_clients(cluster, topic)
    stream.stop_and_check()
    transactions.write()
    tiered.wait_until_tiered(cluster, "transactions")
    check_rights(cluster, transactions)
    check_store(cluster)


def test_a_directory(world):
    store = object_stores.directory(world)

    @contextlib.contextmanager
    def unmounted():
        store.stop()
        yield
        check(not store.path.exists(), "a node has created the directory of the store")
        store.start()

    exercise(world, store, None, {"unmounted": unmounted()})


def exercise_server(world, store):
    proxy = StoreProxy(world, store)
    exercise(world, store, proxy.url(PREFIX), {"away": proxy.away(), "hung": proxy.hung()})


@long_only
def test_minio(world):
    exercise_server(world, object_stores.minio(world))


@long_only
def test_azurite(world):
    exercise_server(world, object_stores.azurite(world))


if __name__ == "__main__":
    main()
