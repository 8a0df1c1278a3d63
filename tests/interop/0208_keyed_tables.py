#!/usr/bin/env python3
# tests/interop/0208_keyed_tables.py: table.mode and table.partition.by, with the readers of both formats.
"""tests/unit/worker/fold_test.cc has the faults of the store. 0209 has the real Debezium."""

import json
import os
import random
import struct

import object_stores
from cluster import THIS_BUILD, Cluster, Program, wait_for_value
from harness import check, check_equal, long_only, main, skip, wait_for
from record_fixtures import Record
from table_catalog import Catalog
from table_readers import SECONDS, Table

UNAVAILABLE = "__debezium_unavailable_value"


def record(key, value):
    def encoded(part):
        return part if part is None or isinstance(part, bytes) else json.dumps(part).encode()

    return Record(encoded(key), encoded(value))


class Lake:
    def __init__(self, world, brokers=1, **options):
        world.only_millrace()
        self.store = object_stores.directory(world)
        self.cluster = Cluster(world, brokers, table_url=self.store.url("kafka"), **options)

    def create(self, name="t", partitions=1, **configs):
        usual = {"table_enable": "true", "table_format": "json", "table_mode": "upsert"}
        self.cluster.create(name, partitions, **usual | {"table_commit_interval_ms": 100} | configs)

    def table(self, name="t"):
        return Table(self.store, f"kafka/{name}")

    def status(self, name="t"):
        return self.cluster.items("table", "status", name)[0]

    def refuses(self, text, *words):
        code, _, error = self.cluster.run("topic", *words, code=None)
        check(code != 0 and text in error and "fix:" in error, f"{words} said {error!r}")

    def judge(self, expected, *columns, name="t"):
        """`expected` has the columns of each row by its kafka_key."""
        table = self.table(name)

        def found(reader):
            return sorted(([row["kafka_key"], *map(row.get, columns)] for row in table.rows(reader)), key=str)

        wanted = sorted(([key, *values] for key, values in expected.items()), key=str)
        wait_for(lambda: table.version() >= 0, "the table", SECONDS)
        wait_for_value(lambda: found("deltalake"), wanted, f"the current rows of {name}")
        table.wait_for_iceberg()
        for reader in table.readers():
            check_equal(found(reader), wanted, f"the rows of {name} in {reader}")


def test_upsert(world):
    lake = Lake(world)
    cluster = lake.cluster
    lake.create(cleanup_policy="delete")
    cluster.append("t", [record(b"a", {"n": 1}), record(b"b", {"n": 2}), record(b"", {"n": 3}), record(b"a", {"n": 4})])
    lake.judge({"a": [4], "b": [2], "": [3]}, "n")
    early = lake.table().version()
    bad = [record(None, {"n": 5}), record(b"a", b"no JSON"), record(b"k" * 1025, {"n": 6})]
    cluster.append("t", [*bad, record(b"b", None), record(b"c", {"n": 7, "kafka_op": "x", "kafka_key_timestamp": 1})])
    rows = {"a": [4], "c": [7], "": [3]}
    lake.judge(rows, "n")
    check_equal(
        [row["kafka_op"] for row in lake.table("t__changes").rows("deltalake")],
        ["upsert"] * 4 + ["delete", "upsert"],
        "the history",
    )
    lake.table("t__errors").wait_for_rows(3)
    wait_for_value(
        lambda: lake.status()["current"] | {"version": 0},
        {"version": 0, "rows": 3, "files": 1, "lagMs": 0, "unavailableValues": 0},
        "the status",
    )
    wait_for(lambda: "may have an old row" in str(cluster.run("doctor", "-o", "json", code=None)), "the warning")
    check(
        any(name.startswith("millrace_table_fold_lag_seconds") for name in cluster.metrics(1)), "the metric is missing"
    )
    catalog = Catalog(cluster.admin_ports[1])
    catalog.wait_for_rows("t", 3)
    check_equal(sorted(catalog.tables("pyiceberg")), ["t", "t__changes", "t__errors"], "the catalog")
    check_equal(catalog.query("select sum(n)::int n from lake.kafka.t"), [{"n": 14}], "a query by name")

    cluster.run("topic", "alter", "t", "--partitions", 2)
    wait_for(lambda: len(cluster.partitions("t")) == 2, "the partition")
    cluster.kcat("-P", "-t", "t", "-p", 1, "-K:", stdin='a:{"n":8}\n')
    lake.judge(rows := rows | {"a": [8]}, "n")

    table = lake.table()
    table.ask("change", operation="restore", target=early)
    wait_for(lambda: table.actions("commitInfo")[-1]["operation"] != "RESTORE", "a fold after the restore", SECONDS)
    lake.judge(rows, "n")
    table.ask("add_column", name="remark")
    table.ask("change", operation="delete", predicate="n = 7")
    cluster.append("t", [record(b"d", {"n": 9, "later": True})])
    lake.judge({"a": [8], "": [3], "d": [9]}, "n")
    check(all("millrace.firstKey" in add["tags"] for add in table.files().values()), "another writer's file is left")

    lake.refuses("keeps its table.mode", "alter", "t", "-c", "table.mode=append")
    lake.refuses("already writes the table t__changes", "create", "t__changes", "-c", "table.enable=true")
    lake.refuses("needs table.format", "create", "raw", "-c", "table.mode=debezium")
    for text in ("month(at)", "a,b", "day(kafka_key)", "day(undeclared)", "kafka_timestamp"):
        lake.refuses("table.partition.by is invalid", "alter", "t", "-c", f"table.partition.by={text}")

    cluster.run("topic", "delete", "t", "--yes")
    wait_for(lambda: "t" not in cluster.topics(), "the deletion")
    lake.create()
    wait_for(lambda: "an earlier topic" in str(lake.status()["pause"]), "the pause", SECONDS)


def test_deletes_that_were_missed_while_capture_was_off(world):
    lake = Lake(world, log_cleaner_backoff_ms=50)
    cluster = lake.cluster
    quick = {"segment_ms": 10, "delete_retention_ms": 0, "min_cleanable_dirty_ratio": 0}
    lake.create(cleanup_policy="compact", **quick)
    lake.create("plain")
    for name in ("t", "plain"):
        cluster.append(name, [record(b"gone", {"n": 1}), record(b"stays", {"n": 2})])
        lake.judge({"gone": [1], "stays": [2]}, "n", name=name)
        cluster.run("topic", "alter", name, "-c", "table.enable=false")
        cluster.append(name, [record(b"gone", None), record(b"stays", {"n": 2})])

    def is_cleaned():
        cluster.kcat("-P", "-t", "t", "-K:", stdin='new:{"n":3}\n')
        return "gone" not in cluster.kcat("-C", "-t", "t", "-e", "-q", "-f", "%k\n")

    wait_for(is_cleaned, "the tombstone to be compacted away", SECONDS)
    (offsets := world.folder / "offsets.json").write_text('{"partitions":[{"topic":"plain","partition":0,"offset":3}]}')
    cluster.tool("delete-records", "--offset-json-file", offsets)
    for name in ("t", "plain"):
        cluster.run("topic", "alter", name, "-c", "table.enable=true")
    lake.judge({"stays": [2], "new": [3]}, "n")
    wait_for(lambda: "were deleted before" in str(lake.status("plain")["pause"]), "the pause", SECONDS)


def test_duplicates_are_no_compaction(world):
    lake = Lake(world)
    lake.create(cleanup_policy="compact", dedup_header="id")

    def send(*ids):
        lake.cluster.append("t", [Record(b"%d" % n, b'{"n":1}', ((b"id", b"%d" % n),)) for n in ids])

    send(1)
    lake.judge({"1": [1]}, "n")
    send(1, 2)
    lake.judge({"1": [1], "2": [1]}, "n")
    lake.cluster.run("topic", "alter", "t", "-c", "table.enable=false")
    send(2, 3)
    lake.cluster.run("topic", "alter", "t", "-c", "table.enable=true")
    lake.judge({"1": [1], "2": [1], "3": [1]}, "n")
    check_equal(lake.table("t__changes").appended(), 3, "the changes")


def test_debezium_in_json_and_avro(world):
    lake = Lake(world, schema_registry_enable="true")
    cluster = lake.cluster
    lake.create(table_mode="debezium")
    decimal = {
        "name": "org.apache.kafka.connect.data.Decimal",
        "parameters": {"scale": "2", "connect.decimal.precision": "9"},
    }
    columns = [
        {"field": "id", "type": "int32"},
        {"field": "body", "type": "string"},
        {"field": "price", "type": "bytes", **decimal},
        {"field": "day", "type": "int32", "name": "io.debezium.time.Date"},
        {"field": "tags", "type": "array", "items": {"type": "string"}},
        {"field": "never", "type": "double"},
    ]
    schema = {"type": "struct", "fields": [{"field": "after", "type": "struct", "fields": columns}]}

    def change(op, number, body=None):
        after = body and {"id": number, "body": body, "price": "BNI=", "day": 1, "tags": [body], "never": None}
        key = {"schema": {"type": "struct"}, "payload": {"z": 0, "id": number}} if op == "c" else {"id": number, "z": 0}
        return record(None if op == "t" else key, {"schema": schema, "payload": {"op": op, "after": after}})

    cluster.append("t", [change("c", 1, "large"), change("u", 1, UNAVAILABLE), change("r", 2, "b"), change("m", 3)])
    lake.judge(
        {'{"id":1,"z":0}': ["large", "12.34", "1970-01-02"], '{"id":2,"z":0}': ["b", "12.34", "1970-01-02"]},
        "body",
        "price",
        "day",
    )
    types = {one["name"]: one["type"] for one in lake.status()["columns"]}
    check_equal([types[name] for name in ("id", "price", "never")], ["integer", "decimal(9,2)", "double"], "the types")
    cluster.append("t", [change("u", 1, UNAVAILABLE), change("d", 2), record({"id": 2, "z": 0}, None)])
    lake.judge({'{"id":1,"z":0}': ["large", ["large"]]}, "body", "tags")
    cluster.append("t", [change("c", 3, UNAVAILABLE)])
    wait_for(lambda: "value in body, tags" in str(cluster.items("table", "status", "t")), "the warning", SECONDS)
    cluster.append("t", [change("c", 4, "before"), change("t", 0), change("c", 5, "after")])
    lake.judge({'{"id":5,"z":0}': ["after"]}, "body")
    check_equal(lake.status()["deadLetters"], 1, "rejected records")

    lake.create("avro", table_mode="debezium", table_format="registry")
    row = {
        "type": "record",
        "name": "Value",
        "fields": [{"name": "id", "type": "int"}, {"name": "body", "type": ["null", "string"]}],
    }
    parts = [
        {"name": "before", "type": ["null", row]},
        {"name": "after", "type": ["null", "Value"]},
        {"name": "op", "type": "string"},
    ]
    schemas = {"key": [{"name": "id", "type": "int"}], "value": parts}
    for part, fields in schemas.items():
        (path := world.folder / f"{part}.avsc").write_text(
            json.dumps({"type": "record", "name": part, "fields": fields})
        )
        cluster.run("schema", "register", f"avro-{part}", path)

    def avro(number, value):
        return Record(struct.pack(">bib", 0, 1, 2 * number), struct.pack(">bi", 0, 2) + value)

    cluster.append(
        "avro", [avro(1, b"\0\2\2\2\2a\2c"), avro(2, b"\0\2\4\0\2c"), avro(3, b"\0\2\6\0\2c"), avro(3, b"\0\0\2d")]
    )
    lake.judge({'{"id":1}': [1, "a"], '{"id":2}': [2, None]}, "id", "body", name="avro")


def test_each_value_of_partition_by_gets_its_files(world):
    lake = Lake(world)
    wide = {f"c{n}": n for n in range(40)}
    events = [
        wide | {"region": f"r{n % 70:02}", "at": f"2024-02-{n % 5 + 1:02}T{n % 24:02}:00:00Z"} for n in range(700)
    ]
    for name, by, files, where, opened in (
        ("days", "day(at)", 6, "at >= '2024-02-02T00:00:00+00:00' and at < '2024-02-03T00:00:00+00:00'", 1),
        ("regions", "region", 65, "region == 'r40'", 1),
    ):
        lake.create(name, table_mode="append", table_partition_by=by, table_schema="at timestamp", table_enable="false")
        lake.cluster.append(name, [record(None, one) for one in (*events, wide)])
        lake.cluster.run("topic", "alter", name, "-c", "table.enable=true")
        table = lake.table(name)
        table.wait_for_rows(len(events) + 1)
        check_equal(len(table.files()), files, f"the files of {name}")
        check_equal(table.ask("planned_files", where=where), opened, f"the files that {where} opens")
        for reader in table.readers():
            check_equal(len(table.rows(reader)), len(events) + 1, f"the rows of {name} in {reader}")
    for number in range(16):
        lake.cluster.append("days", [record(None, one) for one in events[:2]])
        lake.table("days").wait_for_rows(len(events) + 3 + 2 * number)
    table = lake.table("days")
    wait_for(lambda: table.merges() >= 2, "a merge of each of two days", SECONDS)
    for add in table.files().values():
        days = {json.loads(add["stats"])[part].get("at", "")[:10] for part in ("minValues", "maxValues")}
        check_equal(len(days), 1, "the days of a file")


def test_three_brokers_with_kills_and_transactions(world):
    lake = Lake(world, 3)
    cluster, rng, expected = lake.cluster, random.Random(1), {}
    lake.create(partitions=3)
    for victim in (1, 2, 3):
        changes = [(f"k{rng.randrange(300)}", rng.choice([None, *range(4)])) for _ in range(1000)]
        lines = "".join(f"{key}:{'' if n is None else json.dumps({'n': n})}\n" for key, n in changes)
        cluster.kcat("-P", "-t", "t", "-K:", "-Z", "-X", f"transactional.id=writer{victim}", stdin=lines)
        expected |= changes
        cluster.nodes[victim].kill()
        cluster.start(victim)
        cluster.wait_until_all_in_sync()
    lake.judge({key: [n] for key, n in expected.items() if n is not None}, "n")


@long_only
def test_a_node_of_the_last_release_leaves_the_table_alone(world):
    released = Program(path=os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release"))
    lake = Lake(world, program={1: released})
    cluster = lake.cluster
    cluster.restart(1, THIS_BUILD)
    lake.create()
    cluster.append("t", [record(b"a", {"n": 1})])
    lake.judge({"a": [1]}, "n")
    version = lake.table().version()
    cluster.restart(1, released)
    cluster.append("t", [record(b"a", {"n": 2})])
    wait_for(lambda: "json+upsert" in str(lake.status()["pause"]), "the pause", SECONDS)
    check_equal(lake.table().version(), version, "the version")
    cluster.restart(1, THIS_BUILD)
    lake.judge({"a": [2]}, "n")


@long_only
def test_the_keys_are_refused_beside_the_last_release(world):
    released = Program(path=os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release"))
    lake = Lake(world, 2, controllers=[1], program={2: released})
    for config in ("table.mode=upsert", "table.partition.by=kafka_key", "table.rewrite.bytes.per.second=1"):
        lake.refuses("unregister node 2", "create", "t", "-c", config)


if __name__ == "__main__":
    main()
