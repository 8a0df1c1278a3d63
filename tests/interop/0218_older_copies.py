#!/usr/bin/env python3
# tests/interop/0218_older_copies.py: an older or lost file does not outvote the store or the other replicas.
"""Each case leaves one intact copy of the records, and no operator acts."""

import shutil
import struct

import object_stores
import tiered
from cluster import DEDICATED, LATEST, LOCAL_START, QUICK, SECONDS, Cluster, batches_of, wait_for_value
from harness import check, check_equal, check_in, main, wait_for
from record_fixtures import Record, batch_of
from store_mocks import Mock

UNHEALTHY = 10


def with_an_older_copy(world, brokers, combined=False, **options):
    """Returns the cluster, whose broker 1 is stopped, and the end of the remote segments."""
    cluster = tiered.start(world, brokers=brokers, **options, **{} if combined else {"controllers": DEDICATED})
    tiered.create(cluster, "t", replicas=[[1]])
    tiered.write(cluster, "t", 1)
    tiered.wait_until_tiered(cluster, "t")
    data, copy = cluster.nodes[1].stop().data, world.folder / "copy"
    shutil.copytree(data, copy)
    cluster.start(1)
    tiered.write(cluster, "t", 3)
    tiered.wait_until_tiered(cluster, "t")
    uploaded = cluster.offset("t", LOCAL_START)
    cluster.wait_until_all_in_sync()
    cluster.nodes[1].stop()
    shutil.rmtree(data)
    copy.rename(data)
    return cluster, uploaded


def continues_after_the_store(world, brokers):
    cluster, uploaded = with_an_older_copy(world, brokers)
    data = cluster.nodes[1].data
    cluster.start(1)
    check_equal(cluster.offset("t", LATEST), uploaded, "the log end offset")
    tiered.check_records(cluster, "t")
    check(any(data.glob("*.t-0.aside.log")), "the older records were not set aside")


def test_an_older_copy_of_a_tiered_log_continues_after_the_store(world):
    continues_after_the_store(world, brokers=2)


def test_also_beside_an_equally_old_metadata_topic(world):
    continues_after_the_store(world, brokers=1)


def test_offsets_that_are_used_again_during_an_outage_are_reported(world):
    cluster, uploaded = with_an_older_copy(world, brokers=1)
    cluster.store.stop()
    cluster.start(1)
    report = f"may lack records within offsets {cluster.offset('t', LATEST)}-{uploaded - 1}"
    tiered.write(cluster, "t", 1)
    cluster.nodes[1].stop()
    cluster.store.start()
    cluster.start(1)
    wait_for(lambda: report in cluster.run("log", "status", code=None)[1], "the report", SECONDS)


def test_a_node_that_is_an_older_copy_as_a_whole_reports_what_the_store_has(world):
    cluster, uploaded = with_an_older_copy(world, brokers=1, combined=True)
    cluster.start(1)
    report = f"may lack records within offsets {cluster.offset('t', LATEST)}-{uploaded - 1}"
    wait_for(lambda: report in cluster.run("log", "status", code=None)[1], "the report", SECONDS)


def test_an_order_ends_the_wait_for_an_unreadable_object(world):
    store, failing = object_stores.minio(world), []

    def respond(request):
        is_manifest = request.method == "GET" and "manifest" in request.path
        return (403, "") if failing and is_manifest else request.forward(store.port)

    url = store.url(tiered.PREFIX, endpoint=Mock(world, respond).url)
    cluster, _ = with_an_older_copy(world, brokers=1, store=store, url=url)
    failing.append(True)
    cluster.start(1)
    order = "log give-up t --partition 0 --first 25 --last 25"
    wait_for(lambda: order in cluster.run("log", "status", code=None)[1], "the report", SECONDS)
    cluster.run(*order.split(), "--yes")
    check_equal(cluster.offset("t", LATEST), 25, "the log end offset")


def test_remote_segments_below_an_unexplained_start_stay_until_an_order(world):
    cluster = tiered.start(world)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", 3)
    start = tiered.wait_until_tiered(cluster, "t")
    objects, data = tiered.objects(cluster, "t"), cluster.nodes[1].stop().data
    for path in [*data.glob("t-0/*.deleted"), *data.glob("t-0/leader-epoch*"), *data.glob("log-start-*")]:
        path.unlink()
    (data / "t-0" / "leader-epoch-checkpoint").write_text(f"0\n1\n0 {start}\n")
    cluster.start(1)
    order = f"topic trim t --partition 0 --before {start}"
    wait_for(lambda: order in cluster.run("log", "status", code=None)[1], "the report", SECONDS)
    tiered.write(cluster, "t", 1)
    tiered.wait_until_tiered(cluster, "t")
    check(set(objects) < set(tiered.objects(cluster, "t")), "objects were deleted")
    cluster.run("health", code=UNHEALTHY)
    cluster.run(*order.split(), "--yes")
    wait_for(lambda: not set(objects) & set(tiered.objects(cluster, "t")), "the deletion", SECONDS)


def test_a_late_follower_first_uploads_the_records_that_the_store_has_lost(world):
    cluster = tiered.start(world, brokers=3, controllers=DEDICATED)
    topics = ("whole", "lost")
    for topic in topics:
        tiered.create(cluster, topic, replicas=[[1, 2]])
        tiered.write(cluster, topic, 1)
        tiered.wait_until_tiered(cluster, topic)
    data = cluster.nodes[2].stop().data
    for topic in topics:
        tiered.write(cluster, topic, 3)
        tiered.wait_until_tiered(cluster, topic)
    (cluster.store.path / tiered.PREFIX / tiered.segments(cluster, "lost")[1].key("log")).unlink()
    cluster.start(2)
    cluster.wait_until_all_in_sync()
    check_equal(list(data.glob("*.aside.log")), [], "what is set aside")
    restored = [[(one.start, one.end) for one in tiered.segments(cluster, t) if one.broker == 2] for t in topics]
    check_equal(restored, [[], [(20, 24)]], "the uploads of the follower")


def test_an_order_ends_the_wait_for_the_metadata_topic(world):
    cluster = tiered.start(world, brokers=2, controllers=DEDICATED)
    tiered.create(cluster, "t", replicas=[[1]])
    end = tiered.write(cluster, "t", 1)
    tiered.wait_until_tiered(cluster, "t")
    for partition in range(len(cluster.partitions(tiered.METADATA_TOPIC))):
        cluster.move(tiered.METADATA_TOPIC, [2], partition)
    cluster.nodes[2].stop()
    cluster.nodes[1].stop()
    cluster.start(1)
    check_equal(cluster.offset("t", LATEST), end, "the log end offset after a clean stop")
    cluster.nodes[1].kill()
    cluster.start(1)
    order = f"log give-up t --partition 0 --first {end} --last {end}"
    wait_for(lambda: order in cluster.run("log", "status", code=None)[1], "the report", SECONDS)
    cluster.run(*order.split(), "--yes")
    check_equal(cluster.offset("t", LATEST), end, "the log end offset")


def test_uploads_are_synced_and_found_again_if_their_records_are_lost(world):
    cluster = tiered.start(world, log_flush_offset_checkpoint_interval_ms=200)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", 3)
    tiered.wait_until_tiered(cluster, "t")
    data = cluster.nodes[1].data

    def synced():
        path = data / "recovery-point-offset-checkpoint"
        lines = path.read_text().splitlines() if path.exists() else []
        return sum(int(line.split()[2]) for line in lines if line.startswith(tiered.METADATA_TOPIC))

    wait_for_value(synced, 6, "the synced records of three uploads")
    check(not any(data.glob("journal-*")), "an internal topic has made a journal")
    cluster.run("topic", "delete", tiered.METADATA_TOPIC, "--yes", "--internal")
    wait_for(lambda: "recorded 3 segments" in cluster.nodes[1].log.read_text(), "the search", SECONDS)
    tiered.check_records(cluster, "t")
    cluster.run("tier", "verify")


def test_a_repair_takes_no_batch_from_a_record(world):
    world.only_millrace()
    cluster = Cluster(
        world, 2, controllers=DEDICATED, **QUICK | {"log.scrub.interval.ms": 200, "log.initial.task.delay.ms": 0}
    )
    cluster.create("t", replicas=[[1, 2]])
    inner = batch_of([Record(None, b"inner")])
    piece = b"".join(struct.pack(">q", offset) + inner[8:12] + bytes(4) + inner[16:] for offset in range(20))
    for offset in range(30):
        cluster.append("t", [Record(None, piece if offset == 10 else b"value")])
    path = cluster.nodes[1].data / "t-0" / f"{0:020}.log"
    intact = path.read_bytes()
    at = sum(len(batch) for first, _, batch in batches_of(intact) if first < 10)
    for header in (intact[at : at + 10] + bytes([intact[at + 10] ^ 1]), bytes(64)):
        cluster.nodes[1].stop()
        path.write_bytes(intact[:at] + header + intact[at + len(header) :])
        cluster.start(1)
        wait_for(lambda: path.read_bytes() == intact, "the repair", SECONDS)
        wait_for(lambda: not path.with_name("damaged-offsets").exists(), "the end of the repair", SECONDS)


def test_batches_after_damage_that_no_replica_confirms_are_reported(world):
    world.only_millrace()
    scrub = {"log.scrub.interval.ms": 200, "log.initial.task.delay.ms": 0}
    cluster = Cluster(world, 2, controllers=DEDICATED, **QUICK | scrub)
    cluster.create("t", replicas=[[1, 2]], segment_ms=60_000, retention_ms=-1)
    for offset in range(30):
        cluster.append("t", [Record(None, b"value")], timestamp=1 + offset // 10 * 120_000)
    lost, damaged = (cluster.nodes[number].stop().data / "t-0" / f"{10:020}.log" for number in (2, 1))
    lost.unlink()
    damaged.write_bytes(bytes(64) + damaged.read_bytes()[64:])
    cluster.start(1, 2)
    wait_for(lambda: "serves offsets 11-19" in cluster.run("log", "status", code=None)[1], "the report", SECONDS)


def test_the_only_replica_reports_a_lost_journal(world):
    world.only_millrace()
    cluster = Cluster(world, 1, **QUICK, log_journal_bytes=16 << 20)
    cluster.create("t", flush_messages=1)
    data = cluster.nodes[1].data
    for _ in range(3):
        cluster.append("t", [Record(None, b"value")])
    mark = wait_for(lambda: next(data.glob("journal-*.in-use-v1"), None), "the journal", SECONDS)
    cluster.nodes[1].kill()
    mark.with_suffix("").unlink()
    cluster.start(1)
    wait_for(lambda: "unconfirmed" in cluster.run("health", code=None)[1], "the report", SECONDS)
    check_in("may lack records within offsets 3-3", cluster.run("log", "status", code=UNHEALTHY))
    cluster.run("log", "give-up", "t", "--partition", 0, "--first", 3, "--last", 3, "--yes")
    cluster.run("log", "status")


if __name__ == "__main__":
    main()
