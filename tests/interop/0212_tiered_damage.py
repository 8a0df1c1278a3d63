#!/usr/bin/env python3
# tests/interop/0212_tiered_damage.py: damaged objects give no wrong answer, and `health` says what cannot be read.
"""Indexes that Kafka uploaded, offsets and epochs outside the checksums, and blocks that cannot be read."""

import importlib
import json
import os
import unittest.mock

import object_stores
import tiered
from cluster import DEDICATED, SECONDS, batches_of, list_offset
from harness import ROOT, check_equal, check_in, command, main, wait_for
from tiered import PREFIX, SEGMENT_RECORDS, time_at

import wire

reads = importlib.import_module("0145_tiered_reads")
UNHEALTHY = 10  # an exit code
OUTSIDE_TRANSACTIONS = [(12, 14)]  # a segment of the golden topic, within an open transaction


def flipped(content, at, mask=1):
    changed = bytearray(content)
    changed[at] ^= mask
    return bytes(changed)


def flip_in(index, at, mask=1):
    """`at` counts from the start of that index, or from its end if it is negative."""

    def harm(content, ranges):
        place = ranges[index]
        return flipped(content, place["position"] + at % place["size"], mask) if place and place["size"] else content

    return harm


def wait_for_health(cluster, code):
    wait_for(lambda: cluster.run("health", code=None)[0] == code, f"exit code {code} of health", SECONDS)


def committed_answers(cluster):
    with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
        fetches = [reads.settled(connection, "plain", offset, committed=True) for offset in (29, 23, 13, 10, 7, 0)]
        times = [list_offset(connection, "plain", 0, time)[:3] for time in (1798281507279, 1798285131871)]
    # A consumer applies the list only to the transactional batches of that answer.
    return times, [(a.error, a.batches, None if a.batches == OUTSIDE_TRANSACTIONS else a.aborted) for a in fetches]


def test_damaged_indexes_of_kafka_change_no_answer(world):
    store = object_stores.directory(world)
    cluster = tiered.start(world, store, url=store.url("some/prefix"))
    reads.adopt_golden_topic(cluster)
    wanted = committed_answers(cluster)
    intact = {path: path.read_bytes() for path in store.path.glob("some/prefix/plain-*/0/*.indexes")}
    harms = {
        "the producer": flip_in("transaction", 9, 2),
        "the first offset": flip_in("transaction", 17, 8),
        "the marker": flip_in("transaction", 25, 64),
        "a position": flip_in("offset", 7, 4),
        "an offset by time": flip_in("timestamp", 11, 8),
        "zeros": lambda content, _: bytes(len(content)),
        "a half": lambda content, _: content[: len(content) // 2],
    }
    for name, harm in harms.items():
        cluster.nodes[1].stop()
        for path, content in intact.items():
            ranges = json.loads(path.with_suffix(".rsm-manifest").read_text())["segmentIndexes"]
            path.write_bytes(harm(content, ranges))
        cluster.start(1)
        check_equal(committed_answers(cluster), wanted, f"the answers with damage to {name}")


def tiered_topic(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", 3)
    tiered.wait_until_tiered(cluster, "t")
    middle = tiered.segments(cluster, "t")[1]
    return cluster, {suffix: cluster.store.path / PREFIX / middle.key(suffix) for suffix in tiered.SUFFIXES}


def check_unreadable(cluster, offset=SEGMENT_RECORDS):
    with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
        check_equal(reads.settled(connection, "t", offset).error, reads.STORAGE_ERROR, "the error of a fetch")
    check_in("1 partition with unavailable records", cluster.run("health", code=UNHEALTHY))


def test_health_follows_the_objects(world):
    cluster, paths = tiered_topic(world)
    batch = len(next(batches_of(paths["log"].read_bytes()))[2])
    for suffix, harm, offset in (
        ("log", lambda content: flipped(content, batch + 7, 2), 25),  # the second batch claims offset 27
        ("log", lambda content: flipped(content, 15), 20),  # a leader epoch
        ("rsm-manifest", lambda content: b"", 20),
    ):
        content = paths[suffix].read_bytes()
        paths[suffix].write_bytes(harm(content))
        cluster.restart(1)
        check_unreadable(cluster, offset)
        tiered.wait_for_status_text(cluster, "offsets 20 to 39")
        check_in("intact objects of offsets 20 to 39", cluster.run("log", "status", code=UNHEALTHY))
        paths[suffix].write_bytes(content)
        wait_for_health(cluster, 0)
        tiered.check_records(cluster, "t")

    paths["indexes"].unlink()
    cluster.restart(1)
    check_equal(cluster.offset("t", time_at(35)), 35, "a look-up by time without indexes")
    with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
        check_equal(reads.settled(connection, "t", 32).batches[0], (30, 34), "a fetch without indexes")
    wait_for_health(cluster, UNHEALTHY)


def restart_with_unreadable_block(cluster, path):
    """The first block of the file."""
    library = cluster.nodes[1].directory / "unreadable_block.so"
    command(["cc", "-shared", "-fPIC", "-o", library, ROOT / "tests/chaos/unreadable_block.c", "-ldl"])
    variables = {"LD_PRELOAD": str(library), "ASAN_OPTIONS": "verify_asan_link_order=0"}
    cluster.nodes[1].stop()
    with unittest.mock.patch.dict(
        os.environ, variables, UNREADABLE_BLOCKS=f"{path.stat().st_dev} {path.stat().st_ino} 0"
    ):
        cluster.start(1)


def test_an_unreadable_object_is_not_taken_for_an_outage(world):
    cluster, paths = tiered_topic(world)
    restart_with_unreadable_block(cluster, paths["log"])
    check_unreadable(cluster)
    tiered.wait_for_status_text(cluster, "Input/output error")
    copy = paths["log"].with_suffix(".copy")
    copy.write_bytes(paths["log"].read_bytes())
    copy.rename(paths["log"])
    wait_for_health(cluster, 0)
    tiered.check_records(cluster, "t")


def test_an_unreadable_segment_of_the_only_replica_is_not_healthy(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "t", remote_storage_enable=None)
    tiered.write(cluster, "t", 3)
    restart_with_unreadable_block(cluster, cluster.nodes[1].data / "t-0" / f"{SEGMENT_RECORDS:020}.log")
    with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
        check_equal(reads.settled(connection, "t", SEGMENT_RECORDS).batches, [], "the batches of that segment")
    check_in("1 partition with unavailable records", cluster.run("health", code=UNHEALTHY))


def lose_the_second_segment(nodes):
    for node in nodes:
        node.stop()
    for node in nodes:
        for path in (node.data / "t-0").iterdir():
            if path.stem == f"{SEGMENT_RECORDS:020}" or path.suffix == ".deleted":
                path.unlink()


def wait_for_repairs(cluster, wanted, what):
    """`wanted`: for each damaged replica, whether it awaits the store, and which replicas are silent."""

    def reached():
        found = [replica for status in cluster.items("log", "status", code=UNHEALTHY) for replica in status["damaged"]]
        return [(replica["awaitsStore"], replica["silentReplicas"]) for replica in found] == wanted

    wait_for(reached, what, SECONDS)


def lose_an_uploaded_segment(world, brokers):
    """Every replica loses it, and the files that could prove the loss. The store cannot be read meanwhile."""
    cluster = tiered.start(world, brokers=brokers)
    tiered.create(cluster, "t", replicas=[list(cluster.nodes)], local_retention_bytes=None)
    tiered.write(cluster, "t", 3)
    wait_for(lambda: len(tiered.segments(cluster, "t")) == 3, "three uploads", SECONDS)
    stored = cluster.store.path / PREFIX / tiered.segments(cluster, "t")[1].key("log")
    lose_the_second_segment(cluster.nodes.values())
    hidden = stored.rename(cluster.store.path / "hidden")
    cluster.start(*cluster.nodes)
    for node in cluster.nodes.values():
        wait_for(lambda n=node: "the object is missing" in n.log.read_text(), "a read of the store", SECONDS)
    wait_for_repairs(cluster, [(True, [])] * brokers, "each replica to have asked the others and the store")
    check_in("The object store may have them", cluster.run("doctor", code=None)[1])
    hidden.rename(stored)
    wait_for_health(cluster, 0)
    tiered.check_records(cluster, "t")


def test_the_only_replica_is_repaired_from_the_store(world):
    lose_an_uploaded_segment(world, 1)


def test_the_store_repairs_a_log_that_has_also_lost_its_epochs(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "t", local_retention_bytes=None)
    tiered.write(cluster, "t", 1)
    cluster.restart(1)  # a new epoch begins within the second segment
    tiered.write(cluster, "t", 3)
    wait_for(lambda: len(tiered.segments(cluster, "t")) == 4, "four uploads", SECONDS)
    folder = cluster.nodes[1].data / "t-0"
    cluster.nodes[1].stop()
    epochs = (folder / "leader-epoch-checkpoint").read_text()
    for name in ("leader-epoch-checkpoint", f"{SEGMENT_RECORDS:020}.log", f"{2 * SEGMENT_RECORDS:020}.log"):
        (folder / name).unlink()
    cluster.start(1)
    wait_for_health(cluster, 0)
    tiered.check_records(cluster, "t")
    restored = (folder / "leader-epoch-checkpoint").read_text()
    check_equal(restored.splitlines()[2:4], epochs.splitlines()[2:4], "the epochs")


def test_a_store_that_cannot_be_read_closes_no_gap(world):
    lose_an_uploaded_segment(world, 3)


def test_a_catalog_that_may_lag_proves_no_absence(world):
    cluster = tiered.start(world, brokers=3, controllers=DEDICATED)
    cluster.create(tiered.METADATA_TOPIC, replicas=[[3]], retention_ms=-1)
    tiered.create(cluster, "t", replicas=[[1, 2]], local_retention_bytes=None, remote_log_copy_disable="true")
    tiered.write(cluster, "t", 3)
    lose_the_second_segment([cluster.nodes[2], cluster.nodes[1]])
    cluster.start(1)
    wait_for_repairs(cluster, [(False, [2])], "broker 1 to know that the store lacks the offsets")
    cluster.nodes[3].stop()
    wait_for_repairs(cluster, [(True, [2])], "broker 1 to doubt its catalog")
    cluster.start(2, 3)
    wait_for(lambda: "skips offsets 20-39" in cluster.run("log", "status", code=None)[1], "the report", SECONDS)
    cluster.run("log", "give-up", "t", "--partition", 0, "--first", 20, "--last", 39, "--yes")
    wait_for_health(cluster, 0)
    check_in("offsets 20-39; they are a gap", cluster.nodes[1].log.read_text() + cluster.nodes[2].log.read_text())


if __name__ == "__main__":
    main()
