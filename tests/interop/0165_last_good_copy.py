#!/usr/bin/env python3
# tests/interop/0165_last_good_copy.py: empty and damaged replicas are restored from the others.
"""Elections by log ends, repairs, the scrubber, `log status`, `log give-up` and records that are set aside."""

import contextlib
import itertools
import os
import re
import shutil
import time

from cluster import (
    APACHE_KAFKA,
    DEDICATED,
    QUICK,
    SECONDS,
    THIS_BUILD,
    Cluster,
    batches_of,
    set_program,
    wait_for_value,
)
from harness import check, check_equal, check_in, command, long_only, main, wait_for
from record_fixtures import Record, batch_of

import wire

VALUES = [f"value {n}" for n in range(50)]


def filled(world, brokers=3, **options):
    """Topic t has VALUES in five segments. Broker 1 is its preferred leader."""
    world.only_millrace()
    cluster = Cluster(world, brokers, controllers=DEDICATED, **QUICK, **options)
    replicas = [list(range(1, brokers + 1))]
    cluster.create("t", replicas=replicas, segment_ms=60_000, flush_messages=1, min_insync_replicas=min(brokers, 2))
    begin = int(time.time() * 1000) - 3_600_000
    for n, value in enumerate(VALUES):
        cluster.append("t", [Record(None, value.encode())], timestamp=begin + n // 10 * 120_000)
    cluster.wait_until_in_sync("t")
    return cluster


def segment(cluster, number, base):
    return cluster.nodes[number].data / "t-0" / f"{base:020}.log"


def stored(cluster, number):
    return b"".join(segment(cluster, number, base).read_bytes() for base in cluster.local_segments(number, "t"))


def flip(cluster, number, offset, byte):
    with segment(cluster, number, offset // 10 * 10).open("r+b") as file:
        data = file.read()
        at = sum(len(batch) for first, _, batch in batches_of(data) if first < offset) + byte
        file.seek(at)
        file.write(bytes([data[at] ^ 4]))


def wait_for_advice(cluster, text):
    """Returns the words of the command that `doctor` names for this finding."""

    def advice():
        _, out, _ = cluster.run("doctor", "-o", "json", code=None)
        return re.search(re.escape(text) + r'.*? millrace ([^"]+)"', out, re.S)

    return wait_for(advice, f"doctor to say: {text}", SECONDS)[1].split()


def test_an_empty_disk_does_not_win_the_election(world):
    cluster = filled(world)
    for number in (3, 2, 1):
        cluster.nodes[number].kill()
    shutil.rmtree(cluster.nodes[1].data)
    cluster.format(1)
    cluster.start(1, 2)
    wait_for_advice(cluster, "t-0 waits for broker 3")
    cluster.start(3)
    cluster.wait_until_in_sync("t")
    check_equal(cluster.consume("t"), VALUES, "the records")


def test_an_order_ends_the_wait_and_the_records_are_set_aside(world):
    cluster = filled(world, 2)
    whole = stored(cluster, 1)
    for number in (2, 1):
        cluster.nodes[number].stop()
    shutil.rmtree(cluster.nodes[2].data / "t-0")
    cluster.start(2)
    cluster.run(*wait_for_advice(cluster, "t-0 waits for broker 1"), "--yes")
    cluster.start(1)
    wait_for_advice(cluster, "broker 1 truncated committed records")
    paths = [file["path"] for file in cluster.items("log", "status")[0]["setAside"]]
    dumped = command([world.millrace, "log", "dump", "--print-data-log", *paths])
    check_equal(re.findall(r"payload: (.*)", dumped), VALUES, "the records that were set aside")
    check_equal(cluster.metrics(1)["millrace_log_set_aside_bytes"], len(whole), "their size")


def test_replicas_that_are_all_damaged_restore_each_other(world):
    cluster = filled(world, log_scrub_interval_ms=200)
    whole = stored(cluster, 1)
    for node in cluster.nodes.values():
        node.stop()
    os.truncate(segment(cluster, 1, 10), 0)
    segment(cluster, 2, 20).unlink()
    for number in (1, 2):
        _, out, _ = command([world.millrace, "log", "verify", cluster.nodes[number].data / "t-0"], code=None)
        check(f"offsets {number}0-{number}9 are missing" in out, out)
    flip(cluster, 2, 13, 7)  # the base offset
    flip(cluster, 3, 15, 65)
    flip(cluster, 3, 35, 15)  # the leader epoch
    cluster.start(1, 2, 3)
    check_equal(cluster.consume("t"), VALUES, "the records, for a consumer that checks no checksum")
    for number in cluster.nodes:
        wait_for(lambda n=number: stored(cluster, n) == whole, f"replica {number} to be whole", SECONDS)

    flip(cluster, cluster.leader("t"), 44, 65)
    wait_for(lambda: all(stored(cluster, n) == whole for n in cluster.nodes), "the scrubber's repair", SECONDS)
    wait_for_value(lambda: [status["damaged"] for status in cluster.items("log", "status")], [[]] * 3, "no damage")
    check(all(cluster.metrics(n)["millrace_log_repairs_total"] > 0 for n in cluster.nodes), "a repair is not counted")


def test_offsets_without_a_copy_are_named_and_given_up(world):
    cluster = filled(world, 2, acls=True, log_scrub_interval_ms=200)
    for node in cluster.nodes.values():
        node.stop()
    os.truncate(segment(cluster, 1, 10), 0)
    flip(cluster, 2, 13, 65)
    cluster.start(1, 2)
    order = wait_for_advice(cluster, "lacks offsets 13-13, and no replica has them")
    wait_for_value(
        lambda: [
            replica["missing"] for status in cluster.items("log", "status", code=10) for replica in status["damaged"]
        ],
        [[{"first": 13, "last": 13}]] * 2,
        "the other records to be restored",
    )
    check_equal(order, ["log", "give-up", "t", "--partition", "0", "--first", "13", "--last", "13"], "the advice")
    cluster.script("acls", "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "t")
    cluster.wait_for_acls(1)
    check(cluster.as_alice(*order, "--yes")[0] != 0, "Describe is enough to give records up")
    code, _, err = cluster.run(*order[:-1], "14", "--yes", code=None)
    check(code != 0 and "as missing" in err, f"an intact record was given up: {err}")
    cluster.run(*order, "--yes")
    cluster.wait_until_in_sync("t")  # the high watermark needs both replicas
    rest = VALUES[:13] + VALUES[14:]
    check_equal(cluster.consume("t"), rest, "what librdkafka reads")
    read = cluster.tool("console-consumer", "--topic", "t", "--partition", 0, "--offset", 0, "--max-messages", 49)
    check_equal(re.findall(r"value \d+", read), rest, "what Java reads")
    wait_for(lambda: stored(cluster, 1) == stored(cluster, 2), "equal replicas", SECONDS)


def test_a_compacted_replica_keeps_its_log_until_the_leaders_is_intact(world):
    world.only_millrace()
    settings = {"log_cleaner_backoff_ms": 200, "log_scrub_bytes_per_second": 0}  # the damage must stay undiscovered
    cluster = Cluster(world, 2, controllers=DEDICATED, **QUICK, **settings)
    compaction = {"cleanup_policy": "compact", "delete_retention_ms": 1000, "min_cleanable_dirty_ratio": 0}
    cluster.create("t", replicas=[[1, 2]], segment_ms=60_000, index_interval_bytes=1, **compaction)
    begin = int(time.time() * 1000) - 3_600_000

    def append(key, minute):
        cluster.append("t", [Record(key.encode(), key.encode())], timestamp=begin + minute * 60_000)

    for value in VALUES[:10]:
        append(value, 0)
    cluster.nodes[2].stop()
    for key, minute in (("again", 0), ("again", 0), ("last", 2)):
        append(key, minute)
    wait_for(lambda: 10 not in cluster.read("t"), "compaction", SECONDS)
    flip(cluster, 1, 3, 65)
    cluster.start(2)
    cluster.wait_until_in_sync("t")
    check_equal(cluster.consume("t"), [*VALUES[:10], "again", "last"], "the records")
    check("replicating the partition again" in cluster.nodes[2].log.read_text(), "the log was not copied again")


def test_a_topic_that_is_compacted_no_more_gets_no_deleted_key_back(world):
    world.only_millrace()
    by_node = {1: {"log.cleaner.enable": "false"}}
    cluster = Cluster(world, 2, controllers=DEDICATED, by_node=by_node, **QUICK, log_cleaner_backoff_ms=200)
    compaction = {"cleanup_policy": "compact", "delete_retention_ms": 0, "min_cleanable_dirty_ratio": 0}
    cluster.create("t", replicas=[[1, 2]], segment_ms=60_000, **compaction)
    times = itertools.count(int(time.time() * 1000) - 3_600_000, 120_000)  # each begins a segment
    cluster.append("t", [Record(b"deleted", b"value"), Record(b"first", b"value")], timestamp=next(times))
    cluster.append("t", [Record(b"second", b"value"), Record(b"deleted", None)], timestamp=next(times))
    for key in (b"third", b"fourth"):
        cluster.append("t", [Record(key, b"value")], timestamp=next(times))
        end = cluster.local_segments(1, "t")[-1]
        wait_for(lambda end=end: f"cleaned up to {end}:" in cluster.nodes[2].log.read_text(), "a cleaning", SECONDS)
    cluster.run("topic", "alter", "t", "-c", "cleanup.policy=delete")
    cluster.nodes[1].stop()
    check(b"deleted" not in stored(cluster, 2), "the cleaner has left the key")
    os.truncate(segment(cluster, 1, 2), 0)
    cluster.start(1)
    wait_for(lambda: "t-0 is repaired" in cluster.nodes[1].log.read_text(), "the repair", SECONDS)
    cluster.wait_until_in_sync("t")
    cluster.nodes[2].stop()
    keys = [record.key for record in cluster.records("t").values()]
    check_equal(keys, [b"first", b"second", b"third", b"fourth"], "what broker 1 serves")


def take_the_older_copy(world, leader, finding):
    """Broker 1 has lost the first segment of a compacted log, and broker 2 has it from before a cleaning."""
    world.only_millrace()
    cluster = Cluster(world, 2, controllers=DEDICATED, **QUICK, log_cleaner_backoff_ms=200)
    compaction = {"cleanup_policy": "compact", "min_cleanable_dirty_ratio": 0}
    cluster.create("t", replicas=[[leader, 3 - leader]], segment_bytes=1 << 20, **compaction)
    older = b""

    def are_cleaned(end):
        return end == 0 or all(f"t-0: cleaned up to {end}:" in cluster.nodes[n].log.read_text() for n in (1, 2))

    for step in range(4):  # too large for the cleaner to join two segments
        cluster.append("t", [Record(b"large %d" % step, b"x" * 600_000), Record(b"key", b"%d" % step)])
        older = older or wait_for(segment(cluster, leader, 0).read_bytes, "the first batch", SECONDS)
        wait_for(lambda end=2 * step: are_cleaned(end), "a cleaning", SECONDS)
    cluster.nodes[3 - leader].stop()
    cluster.nodes[leader].stop()
    os.truncate(segment(cluster, 1, 0), 0)
    segment(cluster, 2, 0).write_bytes(older)
    cluster.start(leader)
    cluster.start(3 - leader)
    wait_for(lambda: "broker 2 has an older copy" in cluster.run("log", "status", code=None)[1], "the copy", SECONDS)
    order = wait_for_advice(cluster, finding)
    check_in("deleted or aborted records may be served", cluster.run(*order, "--yes", code=None)[2])
    check_in("unconfirmed offsets", cluster.run("health", code=None)[1])
    cluster.run(*wait_for_advice(cluster, "serves offsets 0-1"), "--yes")
    cluster.run("health", "--wait", f"{SECONDS}s")
    check_equal([len(value) for value in cluster.consume("t")].count(600_000), 4, "the large records")


def test_an_order_takes_the_older_copy_of_a_follower(world):
    take_the_older_copy(world, 1, "lacks offsets 0-1; broker 2 has an older copy")


def test_an_order_serves_the_older_copy_of_the_leader(world):
    take_the_older_copy(world, 2, "has an older copy of offsets 0-1")


def with_many_gaps(world, damaged):
    """The first segment of these replicas lacks 20 single batches. Broker 1 leads, and broker 2 is down."""
    world.only_millrace()
    cluster = Cluster(world, 2, controllers=DEDICATED, **QUICK, log_scrub_interval_ms=200)
    cluster.create("t", replicas=[[1, 2]], segment_ms=60_000)
    begin = int(time.time() * 1000) - 3_600_000
    for n, value in enumerate(VALUES):
        cluster.append("t", [Record(None, value.encode())], timestamp=begin + n // 45 * 120_000)
    for number in (2, 1):
        cluster.nodes[number].stop()
    for number in damaged:
        path = segment(cluster, number, 0)
        path.write_bytes(b"".join(batch for n, _, batch in batches_of(path.read_bytes()) if n % 2 == 0 or n > 40))
    cluster.start(1)
    wait_for_advice(cluster, "t-0 on broker 1 lacks offsets 1-1, 3-3,")
    return cluster


def test_many_gaps_of_one_replica_are_filled(world):
    cluster = with_many_gaps(world, [1])
    cluster.start(2)
    wait_for(lambda: stored(cluster, 1) == stored(cluster, 2), "equal replicas", SECONDS)
    cluster.run("health", "--wait", f"{SECONDS}s")
    check_equal(cluster.consume("t"), VALUES, "the records")


def test_many_gaps_of_all_replicas_are_reported(world):
    cluster = with_many_gaps(world, [1, 2])
    cluster.start(2)
    wait_for_advice(cluster, "skips offsets 1-1, 3-3,")
    check_equal(cluster.consume("t"), VALUES[:40:2] + VALUES[40:], "the records")


def test_one_order_ends_the_wait_for_many_gaps(world):
    cluster = with_many_gaps(world, [1])
    cluster.run("log", "give-up", "t", "--partition", 0, "--first", 1, "--last", 1, "--yes")
    wait_for_advice(cluster, "skips offsets 3-3, 5-5,")
    check_equal(cluster.consume("t"), VALUES[:40:2] + VALUES[40:], "the records")


def test_fewer_replicas_wait_for_the_repair_of_the_one_that_stays(world):
    cluster = filled(world, 2)
    for number in (2, 1):
        cluster.nodes[number].stop()
    os.truncate(segment(cluster, 1, 10), 0)
    cluster.start(1)
    check_equal(cluster.leader("t"), 1, "the leader")
    path = world.folder / "move.json"
    path.write_text('{"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1]}]}')
    cluster.script("reassign-partitions", "--execute", "--reassignment-json-file", path)
    cluster.start(2)
    cluster.wait_until_on("t", [1])
    check_equal(cluster.consume("t"), VALUES, "the records")


def test_the_only_log_is_not_replaced_by_an_empty_one(world):
    cluster = filled(world, 1)
    node = cluster.nodes[1]
    path = node.data / "t-0/partition.metadata"
    node.stop()
    text = path.read_bytes()
    path.write_bytes(text[:-5] + bytes([text[-5] ^ 1]) + text[-4:])
    cluster.start(1)
    check_equal(cluster.consume("t"), VALUES, "the records after a flipped bit in the topic id")
    node.stop()
    shutil.rmtree(path.parent)
    cluster.start(1)
    cluster.run(*wait_for_advice(cluster, "lacks offsets 0-49, and no replica has them"), "--yes")
    check_equal(cluster.append("t", [Record(None, b"next")]), 50, "the next offset")


def test_a_trimmed_log_gets_its_lost_producers_from_the_leader(world):
    cluster = filled(world, 2)
    retried = wire.batch([b"last"], producer=(7, 0, 0))
    offset = cluster.produce("t", retried)
    cluster.run("topic", "trim", "t", "--before", offset + 1, "--yes")
    cluster.nodes[2].stop()
    for path in (cluster.nodes[2].data / "t-0").iterdir():
        if path.suffix in (".log", ".snapshot"):
            path.unlink()
    cluster.start(2)
    wait_for(lambda: list((cluster.nodes[2].data / "t-0").glob("*.snapshot")), "the leader's producers", SECONDS)
    cluster.wait_until_in_sync("t")
    cluster.restart(1)
    cluster.wait_until_in_sync("t")
    check_equal((cluster.leader("t"), cluster.produce("t", retried)), (2, offset), "the leader and the retry's offset")


def test_a_directory_that_was_left_out_keeps_its_records(world):
    cluster = filled(world, 1, log_dirs=3, by_node={1: {"metadata.log.dir": world.folder / "metadata"}})
    others = [path for path in cluster.log_dirs(1) if not (path / "t-0").exists()]
    for paths in (others, cluster.log_dirs(1)):
        cluster.by_node[1]["log.dirs"] = ",".join(map(str, paths))
        cluster.write_config(1)
        cluster.restart(1)
        cluster.leader("t")
    check_equal(cluster.consume("t"), VALUES, "the records")


@long_only
def test_kafka_is_a_source_and_opens_the_repaired_directory(world):
    cluster = filled(
        world, 2, program={1: THIS_BUILD, 2: APACHE_KAFKA, DEDICATED[0]: APACHE_KAFKA}, log_scrub_interval_ms=200
    )
    whole = stored(cluster, 1)
    flip(cluster, 1, 15, 65)
    wait_for(lambda: stored(cluster, 1) == whole, "the repair from Kafka", SECONDS)
    check(list(cluster.nodes[1].data.glob("*.aside.log")), "the damaged bytes were not set aside")
    # A follower's high watermark lags, and Kafka does not advance it in an ISR below the minimum.
    cluster.run("topic", "alter", "t", "-c", "min.insync.replicas=1")
    cluster.restart(1, APACHE_KAFKA)
    cluster.wait_until_in_sync("t")
    cluster.nodes[2].stop()
    check_equal(cluster.consume("t"), VALUES, "what Kafka serves from the directory")


@long_only
def test_kafka_is_a_source_of_what_follows_its_log_start_and_its_damage(world):
    cluster = filled(world, 2, program={1: THIS_BUILD, 2: APACHE_KAFKA, DEDICATED[0]: THIS_BUILD})
    cluster.nodes[2].stop()
    cluster.nodes[1].stop()
    for base in (0, 10, 30):
        os.truncate(segment(cluster, 1, base), 0)
    for base in (0, 30, 40):  # Kafka cannot catch up, so broker 1 keeps the lead
        for path in segment(cluster, 2, base).parent.glob(f"{base:020}.*"):
            path.unlink()
    flip(cluster, 2, 13, 65)
    cluster.start(1, 2)
    wait_for_advice(cluster, "t-0 on broker 1 lacks offsets 0-9, 13-13, 30-39,")


@long_only
def test_a_gap_of_kafka_replaces_no_record_of_a_topic_that_is_compacted_no_more(world):
    world.only_millrace()
    program = {1: THIS_BUILD, 2: APACHE_KAFKA, DEDICATED[0]: THIS_BUILD}
    cluster = Cluster(world, 2, controllers=DEDICATED, program=program, **QUICK, log_cleaner_backoff_ms=200)
    cluster.create("t", replicas=[[1, 2]], segment_ms=60_000, cleanup_policy="compact", min_cleanable_dirty_ratio=0)
    times = itertools.count(int(time.time() * 1000) - 3_600_000, 120_000)

    def append(key, value):
        # The cleaner would keep a producer's last batch, and leave no gap.
        cluster.produce("t", batch_of([Record(key, value.encode())], timestamp=next(times)))

    def is_cleaned_by_kafka():
        with contextlib.suppress(FileNotFoundError):  # between two renames
            return b"replaced" not in segment(cluster, 2, 0).read_bytes()

    for key, value in ((b"key", "replaced"), (b"key", VALUES[0]), (b"other", VALUES[1])):
        append(key, value)
    wait_for(lambda: 0 not in cluster.read("t"), "a cleaning", SECONDS)
    wait_for(is_cleaned_by_kafka, "Kafka's cleaning", SECONDS)
    cluster.run("topic", "alter", "t", "-c", "cleanup.policy=delete")
    for value in VALUES[2:5]:
        append(value.encode(), value)
    cluster.nodes[1].stop()
    os.truncate(segment(cluster, 1, 4), 0)
    cluster.start(1)
    wait_for_advice(cluster, "t-0 on broker 1 serves offsets 0-")
    check_in("a gap that it cannot confirm", cluster.nodes[1].log.read_text())
    cluster.wait_until_in_sync("t")
    cluster.nodes[2].stop()
    check_equal(cluster.consume("t"), VALUES[:5], "what broker 1 serves")


@long_only
def test_an_older_segment_in_a_directory_of_kafka_is_replaced(world):
    world.only_millrace()
    program = {1: APACHE_KAFKA, 2: APACHE_KAFKA, DEDICATED[0]: THIS_BUILD}
    cluster = Cluster(world, 2, controllers=DEDICATED, program=program, **QUICK, log_cleaner_backoff_ms=200)
    compaction = {"cleanup_policy": "compact", "delete_retention_ms": 0, "min_cleanable_dirty_ratio": 0}
    cluster.create("t", replicas=[[1, 2]], segment_bytes=1 << 20, **compaction)
    older = b""

    def are_cleaned(end):
        paths = (cluster.nodes[n].data / "cleaner-offset-checkpoint" for n in (1, 2))
        return end == 0 or all(f"t 0 {end}\n" in path.read_text() for path in paths)

    for step in range(5):  # too large for the cleaner to join two segments
        third = Record(b"deleted", None if step else b"value") if step < 2 else Record(b"other", b"value")
        cluster.append("t", [Record(b"large %d" % step, b"x" * 600_000), Record(b"key", b"%d" % step), third])
        older = older or wait_for(segment(cluster, 1, 0).read_bytes, "the first batch", SECONDS)
        wait_for(lambda end=3 * step: are_cleaned(end), "a cleaning", SECONDS)
    cluster.nodes[1].stop()
    check(b"deleted" not in stored(cluster, 1), "the cleaner has left the key")
    segment(cluster, 1, 0).write_bytes(older)
    set_program(cluster.nodes[1], THIS_BUILD)
    cluster.start(1)
    order = wait_for_advice(cluster, "t-0 on broker 1 serves offsets 0-2")
    wait_for(lambda: "t-0 is repaired" in cluster.nodes[1].log.read_text(), "the repair", SECONDS)
    check(b"deleted" not in stored(cluster, 1), "the deleted key is back")
    cluster.run(*order, "--yes")
    cluster.wait_until_in_sync("t")
    cluster.restart(2, THIS_BUILD)
    wait_for(lambda: "t-0: cleaned up to 12:" in cluster.nodes[2].log.read_text(), "a cleaning", SECONDS)
    cluster.run("health", "--wait", f"{SECONDS}s")  # the intact replica gives no false alarm


if __name__ == "__main__":
    main()
