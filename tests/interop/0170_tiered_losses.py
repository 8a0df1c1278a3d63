#!/usr/bin/env python3
# tests/interop/0170_tiered_losses.py: the last copy of a tiered record stays, on a disk or in the store.
"""Disks, objects and the ends of segments are lost, and tiering is switched off after a reassignment."""

import os
import shutil
import struct
import time

import object_stores
import tiered
from cluster import DEDICATED, LATEST, SECONDS, TIERED_END, batches_of, wait_for_value
from coordinators import Client
from harness import check_equal, check_in, long_only, main, wait_for
from mirrors import shown
from tiered import METADATA_TOPIC, PREFIX, SEGMENT_RECORDS

import wire

UNHEALTHY = 10  # an exit code
SWITCH_OFF = ("-c", "remote.storage.enable=false", "-c", "remote.log.delete.on.disable=true")


def upload(cluster, count):
    tiered.write(cluster, "t", count)
    wait_for_value(lambda: cluster.offset("t", TIERED_END), count * SEGMENT_RECORDS - 1, "the tiered end")
    return tiered.segments(cluster, "t")


def wait_until_ok(cluster):
    wait_for_value(lambda: tiered.status(cluster, "t")["state"], "ok", "the state")


def replace_disk(cluster, number):
    cluster.wait_until_in_sync(METADATA_TOPIC)
    cluster.nodes[number].stop()
    shutil.rmtree(cluster.nodes[number].data)
    cluster.format(number)
    cluster.start(number)

    def elected():
        cluster.run("leader", "elect", "--unclean", "--topic", "t", "--yes", code=None)
        return cluster.partitions("t")[0][0] == number

    wait_for(elected, "the empty replica to be elected", SECONDS)


def test_an_empty_leader_continues_after_the_remote_segments(world):
    cluster = tiered.start(world, brokers=2, controllers=DEDICATED)
    tiered.create(cluster, "t", replicas=[[2]])
    upload(cluster, 3)
    cluster.store.stop()
    replace_disk(cluster, 2)
    tiered.wait_for_status_text(cluster, "the leader's log is empty", "t")
    cluster.ask_leader("t", 0, lambda c: c.fetch("t", 10), error=6)  # NOT_LEADER_OR_FOLLOWER
    cluster.store.start()
    check_equal(cluster.offset("t", LATEST), 3 * SEGMENT_RECORDS, "the log end")
    tiered.write(cluster, "t", 1)
    tiered.wait_until_tiered(cluster, "t")
    tiered.check_records(cluster, "t")

    key = f"{PREFIX}/{tiered.segments(cluster, 't')[-1].key('indexes')}"
    indexes = cluster.store.get(key)
    cluster.store.remove(key)
    replace_disk(cluster, 2)
    check_equal(cluster.offset("t", LATEST), 4 * SEGMENT_RECORDS, "the log end without the last indexes")
    cluster.store.put(key, indexes)
    wait_until_ok(cluster)


def test_an_empty_leader_knows_the_open_transactions_without_the_last_snapshot(world):
    cluster = tiered.start(world, brokers=2, controllers=DEDICATED)
    tiered.create(cluster, "t", replicas=[[2]], **{"segment.ms": 60_000})
    with Client(world, cluster.nodes[2]) as leader:
        number = wait_for(lambda: max(leader.coordinator("aborted", 1), 0), "a coordinator")
        with Client(world, cluster.nodes[number]) as client:
            producer = wait_for(lambda: client.init_producer("aborted"), "a producer id")
            client.begin_and_write("aborted", producer, "t", leader)
            cluster.produce("t", wire.batch([b"rolls"], timestamp=int(time.time() + 600) * 1000))
            client.ask(26, 1, wire.string("aborted") + struct.pack(">qhb", *producer, 0))  # EndTxn
    wait_for_value(lambda: cluster.offset("t", TIERED_END), 0, "the tiered end")
    (segment,) = tiered.segments(cluster, "t")
    keys = [f"{PREFIX}/{segment.key(suffix)}" for suffix in ("indexes", "rsm-manifest")]
    contents = [cluster.store.get(key) for key in keys]

    cluster.store.remove(keys[0])
    replace_disk(cluster, 2)
    check_equal(cluster.offset("t", LATEST), 2, "the log end after the abort marker")
    check_equal(shown(cluster, "t", "read_committed"), [], "the committed records")

    cluster.store.remove(keys[1])
    replace_disk(cluster, 2)
    order = "log give-up t --partition 0 --first 0 --last 0"
    tiered.wait_for_status_text(cluster, order, "t")
    cluster.run("health", code=UNHEALTHY)
    cluster.run(*order.split()[:-1], "1", "--yes", code=1)
    cluster.run(*order.split(), "--yes")
    check_equal(cluster.offset("t", LATEST), 1, "the log end without the producer state")
    for key, content in zip(keys, contents, strict=True):
        cluster.store.put(key, content)
    wait_until_ok(cluster)


def missing_objects(world, store):
    """With the default task interval, only the check before a local deletion finds the loss in time."""
    cluster = tiered.start(world, store, remote_log_manager_task_interval_ms=None)
    tiered.create(cluster, "t", local_retention_bytes=None)
    for segment, suffix in zip(upload(cluster, 3), tiered.SUFFIXES, strict=True):
        store.remove(f"{PREFIX}/{segment.key(suffix)}")
    cluster.run("topic", "alter", "t", "-c", "local.retention.bytes=1")
    tiered.wait_until_tiered(cluster, "t")
    tiered.check_records(cluster, "t")
    wait_until_ok(cluster)


def test_missing_objects_are_uploaded_again_before_a_local_deletion(world):
    missing_objects(world, object_stores.directory(world))


@long_only
def test_objects_missing_from_minio(world):
    missing_objects(world, object_stores.minio(world))


@long_only
def test_objects_missing_from_azurite(world):
    missing_objects(world, object_stores.azurite(world))


def test_a_loss_without_another_copy_is_reported(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "t")
    key = f"{PREFIX}/{upload(cluster, 3)[1].key('log')}"
    tiered.wait_until_tiered(cluster, "t")
    content = cluster.store.get(key)
    cluster.store.remove(key)
    tiered.wait_for_status_text(cluster, "lacks the objects of offsets 20 to 39")
    check_equal(cluster.metrics(1)["millrace_tier_missing_segments"], 1, "the metric")
    cluster.store.put(key, content)
    wait_until_ok(cluster)

    # In one step. If the broker first saw single objects missing, the status would name those.
    (cluster.store.path / PREFIX).rename(cluster.store.path / "unmounted")
    tiered.wait_for_status_text(cluster, "there is no directory")
    (cluster.store.path / PREFIX).mkdir()
    tiered.wait_for_status_text(cluster, "offsets 0 to 59")
    check_in("offsets 0 to 59", cluster.run("doctor", code=UNHEALTHY))
    cluster.run("topic", "trim", "t", "--before", 60, "--yes")
    wait_until_ok(cluster)


def flipped(content, at):
    return content[:at] + bytes([content[at] ^ 4]) + content[at + 1 :]


def damaged_objects(world, store, harms):
    """Each of `harms` is a suffix and a change of that object, for a segment of its own."""
    cluster = tiered.start(world, store, remote_log_manager_task_interval_ms=None)
    tiered.create(cluster, "t", local_retention_bytes=None)
    damaged = upload(cluster, len(harms))
    for segment, (suffix, harm) in zip(damaged, harms, strict=True):
        key = f"{PREFIX}/{segment.key(suffix)}"
        store.put(key, harm(store.get(key)))
    cluster.run("topic", "alter", "t", "-c", "local.retention.bytes=1")
    tiered.wait_until_tiered(cluster, "t")
    tiered.check_records(cluster, "t")
    uploaded_again = {
        s.start for s in tiered.segments(cluster, "t") if s.key("log") not in {d.key("log") for d in damaged}
    }
    check_equal(uploaded_again, {segment.start for segment in damaged}, "the segments that were uploaded again")
    wait_until_ok(cluster)


WRONG_SIZES = [("log", lambda _: b""), ("indexes", lambda content: content[:-1]), ("rsm-manifest", lambda _: b"")]


def test_damaged_objects_are_uploaded_again_before_a_local_deletion(world):
    flips = [(suffix, lambda content: flipped(content, len(content) // 2)) for suffix in tiered.SUFFIXES]
    leader_epoch = ("log", lambda content: flipped(content, 15))  # outside the batch's checksum
    damaged_objects(world, object_stores.directory(world), [*WRONG_SIZES, *flips, leader_epoch])


@long_only
def test_objects_of_a_wrong_size_in_minio(world):
    damaged_objects(world, object_stores.minio(world), WRONG_SIZES)


def test_damage_without_another_copy_is_reported_after_a_read(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "t")
    key = f"{PREFIX}/{upload(cluster, 3)[1].key('log')}"
    tiered.wait_until_tiered(cluster, "t")
    content = cluster.store.get(key)
    cluster.store.put(key, flipped(content, 100))

    def reported():
        with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
            connection.fetch("t", 20)
        return "lacks intact objects of offsets 20 to 39" in cluster.run("tier", "status", code=None)[1]

    wait_for(reported, "the damage in tier status", SECONDS)

    def heads():
        return sum(value for name, value in cluster.metrics(1).items() if "store_requests" in name and "head" in name)

    later = heads() + 30
    wait_for(lambda: heads() > later, "further checks of the sizes", SECONDS)
    check_in("wrong checksum", " ".join(cluster.run("doctor", code=UNHEALTHY).split()))
    cluster.store.put(key, content)
    wait_until_ok(cluster)


def with_a_moved_replica(world):
    """Broker 1 has the whole log on disk, and broker 2 only its tail."""
    cluster = tiered.start(world, brokers=2, controllers=DEDICATED)
    tiered.create(cluster, "t", replicas=[[1]], local_retention_bytes=None)
    segments = upload(cluster, 3)
    cluster.move("t", [1, 2])
    return cluster, segments


def test_a_follower_uploads_what_only_it_has(world):
    cluster, segments = with_a_moved_replica(world)
    cluster.restart(1)
    cluster.store.remove(f"{PREFIX}/{segments[0].key('log')}")
    tiered.wait_until_store_matches(cluster)
    cluster.wait_until_all_in_sync()
    cluster.nodes[1].stop()
    tiered.check_records(cluster, "t")


def test_tiering_stays_on_until_every_replica_has_the_local_records(world):
    cluster, _ = with_a_moved_replica(world)
    check_in("would lose offsets 0 to 59 of t-0", cluster.run("topic", "alter", "t", *SWITCH_OFF, code=None)[2])
    cluster.configure(follower_fetch_last_tiered_offset_enable="false")
    cluster.move("t", [1])
    cluster.move("t", [1, 2])
    cluster.run("topic", "alter", "t", *SWITCH_OFF)
    wait_for(lambda: not tiered.objects(cluster), "the sweep", SECONDS)
    cluster.nodes[1].stop()
    tiered.check_records(cluster, "t")


def test_a_cut_segment_is_not_uploaded(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "t", remote_storage_enable=None)
    tiered.write(cluster, "t", 3)
    path = cluster.nodes[1].stop().data / "t-0" / f"{SEGMENT_RECORDS:020}.log"
    os.truncate(path, len(next(batches_of(path.read_bytes()))[2]))
    cluster.start(1)
    cluster.run("topic", "alter", "t", "-c", "remote.storage.enable=true")
    tiered.wait_for_status_text(cluster, "waits for a repair")
    check_in("lacks offsets 25-39", cluster.run("log", "status", code=10))
    check_equal([segment.start for segment in tiered.segments(cluster, "t")], [0], "the uploaded segments")


if __name__ == "__main__":
    main()
