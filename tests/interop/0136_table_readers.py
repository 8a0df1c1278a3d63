#!/usr/bin/env python3
# tests/interop/0136_table_readers.py: deltalake, pyiceberg and DuckDB judge the tables.
"""Tables in a directory, Azurite and MinIO after faults and another writer's work; merges, checkpoints and expiry.
0137 does the same with Spark."""

import datetime
import json
import os
import re
import time

import object_stores
from harness import LONG, check, check_equal, command, long_only, main, wait_for
from table_faults import Capture, with_children
from table_readers import SECONDS, Table, compare

import wire

DAY = 86400


def judge(capture, what):
    rows, letters = capture.expected()
    capture.table.judge(rows, what)
    capture.errors.judge(letters, what)


def through_faults(world, store, leader_faults):
    world.only_millrace()
    capture = Capture(world, store(world))
    table = capture.table
    capture.start_load()
    for _ in range(leader_faults):
        capture.kill_keeper()
        capture.pause_keeper()
    capture.take_store_away()
    capture.wait_for_upkeep()
    wait_for(lambda: table.ask("optimize"), "OPTIMIZE beside the writers", SECONDS)
    capture.wait_for_progress()
    capture.stop_load()
    capture.table.wait_for_rows(len(capture.expected()[0]))
    capture.optimize_and_vacuum()
    judge(capture, "after OPTIMIZE and VACUUM")

    # All that the nodes find after their restart is another writer's checkpoint and another writer's file.
    foreign = set(table.files())
    capture.restart_from(lambda: table.ask("checkpoint"))
    capture.start_load()
    wait_for(lambda: not foreign & set(table.files()), "a merge of the other writer's file", SECONDS)
    capture.stop_load()
    judge(capture, "after a restart")


def test_directory_through_faults(world):
    through_faults(world, object_stores.directory, 5 if LONG else 1)


@long_only
def test_azurite_through_faults(world):
    through_faults(world, object_stores.azurite, 3)


@long_only
def test_minio_through_faults(world):
    through_faults(world, object_stores.minio, 3)


class OneNode:
    """Each call of send() becomes one file in each of its tables."""

    def __init__(self, world, **topics):
        world.only_millrace()
        self.store = object_stores.directory(world)
        self.node = world.broker(table_url=self.store.url("kafka"), shards=1, admin_listeners="none")
        self.tables = {topic: Table(self.store, f"kafka/{topic}") for topic in topics}
        for topic, own in topics.items():
            configs = {"table.enable": "true", "table.commit.interval.ms": "100", **own}
            with wire.Connection(self.node.port) as connection:
                check_equal(connection.create_topic(topic, configs=configs.items())[0], 0, f"creating {topic}")

    def send(self, timestamp=None, **values):
        counts = {topic: self.tables[topic].appended() + len(batch) for topic, batch in values.items()}
        with wire.Connection(self.node.port) as connection:
            for topic, batch in values.items():
                check_equal(connection.produce(topic, wire.batch(batch, timestamp=timestamp))[0], 0, "produce")
        for topic, count in counts.items():
            wait_for(lambda topic=topic, count=count: self.tables[topic].appended() >= count, "the rows", SECONDS)


def moment(milliseconds):
    when = datetime.datetime.fromtimestamp(milliseconds // 1000, datetime.timezone.utc)
    return f"{when:%Y-%m-%dT%H:%M:%S}.{milliseconds % 1000:03}000Z"


def test_merges_keep_every_type(world):
    declared = (
        "tiny tinyint, small smallint, whole int, real float, money decimal(9,2), big decimal(30,3), day date, "
        "at timestamp, counts map<string,bigint>"
    )
    one = OneNode(world, typed={"table.format": "json", "table.schema": declared}, raw={})
    typed, raw = one.tables["typed"], one.tables["raw"]
    start = int(time.time() - 100) * 1000 + 7
    rows, raws = [], []
    for n in range(19):
        event = {"tiny": -n, "small": 300 * n, "whole": 70000 * n, "real": n + 0.5, "money": f"-{n + 1}.25"}
        event |= {"big": f"{n + 1}{'0' * 24}.001", "day": f"2024-02-{n + 1:02}", "at": moment(start - n)}
        event |= {"counts": {f"k{i}": i for i in range(n % 3)}, "legs": [{"km": n}, None], "car": {"id": n}}
        if n >= 5:  # the first files lack these members
            event |= {"legs": [{"km": n, "toll": True}], "car": {"id": n, "tyres": [n, None]}, "note": "ü"}
        one.send(start + 1000 * n, typed=[json.dumps(event).encode(), b"{}"], raw=[bytes([n, 0, 255])])
        if n < 5:
            event |= {"legs": [{"km": n, "toll": None}, None], "car": {"id": n, "tyres": None}, "note": None}
        stamp = {"kafka_timestamp": moment(start + 1000 * n)}
        rows += [{**event, **stamp, "kafka_offset": 2 * n}, {**dict.fromkeys(event), **stamp, "kafka_extra": "{}"}]
        del rows[-1]["legs"]  # pyiceberg reads a null list of structs as an empty one
        raws.append({"kafka_offset": n, "value": bytes([n, 0, 255]).decode("latin-1"), "kafka_key": None, **stamp})
    wait_for(lambda: typed.merges() and raw.merges(), "merges", SECONDS)
    # deltalake commits an OPTIMIZE that began before the merge. The broker takes it back, and stops the next.
    check(raw.ask("optimize", version=10), "deltalake has noticed the conflict")
    wait_for(lambda: raw.count() == len(raws), "each row to be there once", SECONDS)
    check(not raw.ask("optimize", version=10), "a second OPTIMIZE that began before the merge was committed")
    typed.judge(rows, "merged")
    check_equal(typed.rows("duckdb_iceberg")[1]["legs"], None, "a null list of structs")
    raw.judge(raws, "merged")
    check(len(typed.files()) <= 4, f"live files: {list(typed.files())}")
    check(not any(action["dataChange"] for action in typed.actions("remove")), "a merge claims to change data")

    # Bounds that are wrong hide rows, and bounds that are missing let no file be skipped.
    for reader in typed.readers():
        for column, operator, value, wanted in (
            ("kafka_offset", "<=", 0, rows[:1]),
            ("kafka_offset", ">=", 31, rows[31:]),
            ("kafka_timestamp", ">=", moment(start + 15000).replace("Z", "+00:00"), rows[30:]),
            ("tiny", "<=", -15, rows[30::2]),
        ):
            compare(typed.rows(reader, [column, operator, value]), wanted, f"{reader}: {column} {operator} {value}")
    first = moment(start).replace("Z", "+00:00")
    for where, files in (("kafka_offset < 2", 1), (f"kafka_timestamp < '{first}'", 0), ("kafka_partition > 0", 0)):
        check_equal(typed.ask("planned_files", where=where), files, f"files for {where}")
    earlier = raw.iceberg()["snapshots"][0]
    counted = int(earlier["summary"]["total-records"])
    check_equal(raw.ask("count_at", version=earlier["snapshot-id"] - 1), [counted] * 2, "an earlier version")

    raw.ask("add_column", name="remark")
    raw.judge([{**row, "remark": None} for row in raws], "with another writer's column")


def test_expiry(world):
    one = OneNode(world, old={"table.history.ms": str(DAY * 1000)}, brief={"table.retention.ms": str(DAY * 1000)})
    old, brief, store = one.tables["old"], one.tables["brief"], one.store
    first_entry = f"kafka/old/_delta_log/{0:020}.json"
    wait_for(lambda: store.get(first_entry), "the table", SECONDS)
    one.node.stop()
    created = b'"createdTime":%d' % (int(time.time() - 3 * DAY) * 1000)
    store.put(first_entry, re.sub(rb'"createdTime":\d+', created, store.get(first_entry)))
    one.node.start()
    one.send(int(time.time() - 2 * DAY) * 1000, brief=[b"expired"])
    one.send(brief=[b"kept"])
    sent = 0
    while not store.get("kafka/old/_delta_log/_last_checkpoint"):
        one.send(old=[b"%d" % sent])
        sent += 1
        check(sent < 1000, "no checkpoint")
    old.wait_for_iceberg()
    one.node.stop()
    old.version()
    checkpoint = json.loads(store.get("kafka/old/_delta_log/_last_checkpoint"))["version"]
    for name in ("part-orphan.parquet", "notes.txt"):
        store.put(f"kafka/old/{name}", b"left by somebody")
    for key in store.keys("kafka/old/"):
        os.utime(store.path / key, (time.time() - 2 * DAY,) * 2)
    store.put("kafka/old/part-earlier.parquet", b"of a table whose log was lost")
    os.utime(store.path / "kafka/old/part-earlier.parquet", (time.time() - 4 * DAY,) * 2)
    store.put("kafka/old/part-uploading.parquet", b"not committed yet")
    one.node.start()
    one.send(old=[b"%d" % sent])
    one.node.stop().start()  # an orphan's age is measured against the newest entry

    wait_for(lambda: not store.get("kafka/old/part-orphan.parquet"), "the orphan to go", SECONDS)
    first = store.keys("kafka/old/_delta_log/")[0]
    check(first.endswith(f"/{checkpoint:020}.checkpoint.parquet"), f"the log begins with {first}")
    check(not store.get("kafka/old/_iceberg/metadata/v1.metadata.json"), "superseded Iceberg metadata is there")
    for name in ("notes.txt", "part-earlier.parquet", "part-uploading.parquet", old.actions("remove")[0]["path"]):
        check(store.get(f"kafka/old/{name}"), f"{name} was deleted")
    old.judge([{"value": str(n)} for n in range(sent + 1)], "after expiry")
    wait_for(lambda: brief.actions("remove"), "table.retention.ms to remove a file", SECONDS)
    brief.judge([{"value": "kept"}], "after retention")


@long_only
def test_a_large_merge_needs_little_memory(world):
    """Sixteen files of 12 MiB that do not compress, and values of 500 KB that a dictionary hides."""
    one = OneNode(world, large={"table.enable": "false"}, same={"table.enable": "false"})
    where = ["-b", one.node.server]
    for topic, table in one.tables.items():
        for n in range(16):
            lines = (
                [os.urandom(500_000).replace(b"\n", b".") for _ in range(25)]
                if topic == "large"
                else [b"x" * 500_000] * 50
            )
            command([world.millrace, "config", "set", "topic", topic, "table.enable=false", *where])
            command(["kcat", "-P", "-t", topic, *where], stdin=b"\n".join(lines))
            command([world.millrace, "config", "set", "topic", topic, "table.enable=true", *where])
            table.wait_for_rows((n + 1) * len(lines))
        wait_for(table.merges, "a merge", SECONDS)
        worker = with_children(one.node.process.pid)[1]
        with open(f"/proc/{worker}/status", encoding="ascii") as status:
            peak = next(int(line.split()[1]) for line in status if line.startswith("VmHWM:")) // 1024
        print(f"{topic}: {max(add['size'] for add in table.files().values()) >> 20} MiB file, worker's peak {peak} MiB")
        check(peak <= 256, f"the worker took {peak} MiB")
        check_equal(table.count(), 16 * len(lines), "rows")


if __name__ == "__main__":
    main()
