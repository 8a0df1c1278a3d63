#!/usr/bin/env python3
# tests/interop/0229_table_differences.py: a table has the rows of its source, or names the difference.
"""The events are shaped as Debezium 3.7 and Kafka Connect write them. 0230 has the real databases."""

import base64
import decimal
import importlib
import json
import os
import re
import shutil

import table_readers
from cluster import PASSWORD, THIS_BUILD, Program, wait_for_value
from harness import check, check_equal, check_in, long_only, main, skip, wait_for
from table_catalog import Catalog
from table_readers import SECONDS

keyed = importlib.import_module("0208_keyed_tables")
record = keyed.record

MARK = keyed.UNAVAILABLE
TABLES = "/v1/namespaces/kafka/tables"


def column(name, kind, logical=None, **more):
    return {"field": name, "type": kind, "optional": True, **({"name": logical} if logical else {}), **more}


def money(name, precision, scale):
    parameters = {"scale": str(scale), "connect.decimal.precision": str(precision)}
    return column(name, "bytes", "org.apache.kafka.connect.data.Decimal", parameters=parameters)


def unscaled(number):
    return base64.b64encode(number.to_bytes(number.bit_length() // 8 + 1, "big", signed=True)).decode()


def wrapped(columns, payload):
    return {"schema": {"type": "struct", "fields": columns}, "payload": payload}


def event(op, columns, row, snapshot="false"):
    """The first column is the key."""
    key = columns[0]["field"]
    payload = {"after": None if op == "d" else row, "source": {"snapshot": snapshot}, "op": op}
    value = wrapped([column("after", "struct", fields=columns)], payload)
    return record(wrapped(columns[:1], {key: row[key]}), value)


ID, QUANTITY = column("id", "int32"), column("qty", "int32")


class Lake(keyed.Lake):
    def differences(self, name="t"):
        found = self.status(name)["differences"]
        return None if found is None else {one["kind"]: one for one in found if not one["accepted"]}

    def wait_for_kinds(self, *kinds, name="t"):
        wait_for_value(lambda: (found := self.differences(name)) is None or sorted(found), sorted(kinds), "the kinds")
        return self.differences(name)

    def wait_for_column(self, column_name, values, name="t", key=None):
        table = self.table(name)

        def found():
            rows = table.rows("deltalake") if table.count() else []
            return [row.get(column_name) for row in sorted(rows, key=lambda row: row[key or "kafka_offset"])]

        wait_for_value(found, values, f"{column_name} of {name}")

    def delete_as_advised(self, kind):
        (predicate,) = re.findall(r"WHERE (kafka_timestamp <= '.*?')", self.differences()[kind]["fix"])
        self.table().ask("change", operation="delete", predicate=predicate)


def test_upsert_reads_the_records_of_connect(world):
    lake = Lake(world)
    lake.create()
    columns = [ID, money("price", 6, 2), column("ratio", "double")]

    def key(number, kind="int32"):
        return wrapped([column("id", kind)], {"id": number})

    rows = [{"id": n, "price": unscaled(1999), "ratio": "Infinity"} for n in range(1, 8)]
    lake.cluster.append("t", [record(key(row["id"]), wrapped(columns, row)) for row in rows])
    deletes = [
        record(key(1), wrapped(columns, None)),
        record(key(2, "int64"), None),
        record({"id": 3}, b"null"),
        record(key(4), {"schema": None, "payload": None}),
        record(key(5), wrapped(columns, {"id": 5, "__deleted": "true"})),
        record(key(6), {"before": {"id": 6}, "after": None, "source": {}, "op": "d"}),
    ]
    lake.cluster.append("t", deletes)
    lake.judge({'{"id":7}': [7, "19.99", float("inf")]}, "id", "price", "ratio")
    lake.wait_for_kinds()
    check_equal(lake.status()["notForDirectLake"], ["kafka_key_bytes", "kafka_headers"], "the columns")


def test_a_mark_of_any_type_keeps_the_value(world):
    lake = Lake(world)
    lake.create(table_mode="debezium")
    numbers = list(MARK.encode())
    fields = {
        "ints": (column("", "int32"), [1, 2], numbers),
        "reals": (column("", "double"), [1.5], [float(n) for n in numbers]),
        "prices": (money("", 9, 2), [unscaled(150)], [unscaled(n * 100) for n in numbers]),
        "days": (column("", "int32", "io.debezium.time.Date"), [1], numbers),
        "uuids": (column("", "string"), ["a"], ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]),
    }
    columns = [ID, QUANTITY, column("pairs", "map", keys={"type": "string"}, values={"type": "string"})]
    columns += [column(name, "array", items=items) for name, (items, _, _) in fields.items()]
    values = {name: value for name, (_, value, _) in fields.items()} | {"pairs": {"a": "b"}}
    marks = {name: mark for name, (_, _, mark) in fields.items()} | {"pairs": {MARK: MARK}}
    kept = [[1, 2], [1.5], ["1.50"], ["1970-01-02"], ["a"], {"a": "b"}, None]
    lake.cluster.append("t", [event("c", columns, {"id": 1, "qty": 0, **values})])
    for quantity in (1, 3):  # after a fold, and twice within one
        lake.cluster.append("t", [event("u", columns, {"id": 1, "qty": n, **marks}) for n in (quantity - 1, quantity)])
        lake.judge({'{"id":1}': [quantity, *kept]}, "qty", *values, "kafka_extra")
    lake.wait_for_kinds()
    lake.cluster.append("t", [event("c", columns, {"id": 2, "qty": 0, **marks})])
    check_in("days, ints, pairs, prices, reals, uuids", lake.wait_for_kinds("unavailable")["unavailable"]["cause"])
    lake.cluster.append("t", [event("u", columns, {"id": 2, "qty": 0, **values})])
    lake.wait_for_kinds()


def test_one_column_has_every_value_of_a_widened_field(world):
    lake = Lake(world)
    lake.create(table_mode="debezium")
    narrow = [ID, QUANTITY, money("price", 6, 2), column("at", "int32", "io.debezium.time.Time")]
    wide = [ID, column("qty", "int64"), money("price", 12, 4), column("at", "int64", "io.debezium.time.MicroTime")]
    lake.cluster.append("t", [event("c", narrow, {"id": 1, "qty": 10, "price": unscaled(125), "at": 7})])
    lake.judge({'{"id":1}': [10]}, "qty")
    lake.cluster.append("t", [event("c", wide, {"id": 2, "qty": 1 << 40, "price": unscaled(123456789), "at": 5})])
    rows = {'{"id":1}': [10, 10, "1.2500", 7000], '{"id":2}': [None, 1 << 40, "12345.6789", 5]}
    lake.judge(rows, "qty", "qty_long", "price_decimal", "at_micros")
    lake.wait_for_kinds()
    check_in("query qty_long instead of qty", lake.cluster.run("table", "status", "t"))

    lake.create("a", table_mode="append")
    for count, number in enumerate((21, 21.5), 1):
        lake.cluster.append("a", [record(None, {"n": number, "in": [{"list": [number, None], "by": {"7": number}}]})])
        lake.table("a").wait_for_rows(count)
    lake.wait_for_column("n_double", [21, 21.5], "a")
    lake.table("a").wait_for_iceberg()
    for reader in lake.table("a").readers():
        inner = [row["in"][0] for row in lake.table("a").rows(reader)]
        found = [(one["list_array"], one["by_map"]) for one in inner]
        check_equal(found, [([21, None], {"7": 21}), ([21.5, None], {"7": 21.5})], f"the nested values in {reader}")
    lake.wait_for_kinds(name="a")
    lake.cluster.append("a", [record(None, {"n": (1 << 60) + 1})])
    check_in("every value of n", lake.wait_for_kinds("split", name="a")["split"]["cause"])


def test_declared_columns_read_the_encodings_of_connect(world):
    lake = Lake(world)
    lake.create(table_mode="debezium", table_schema="day date, at timestamp(6), seen timestamp, price decimal(10,2)")
    rows = [
        {"id": 1, "day": 20455, "at": 86_400_000_007, "seen": 1767323045000007, "price": unscaled(1999)},
        {"id": 2, "day": -2147472692, "at": 9223372036825200000, "seen": None, "price": unscaled(-2105475)},
    ]
    for row in rows:
        lake.cluster.append("t", [record({"id": row["id"]}, {"op": "c", "after": row})])
        lake.table("t__changes").wait_for_rows(row["id"])
    wanted = {
        '{"id":1}': ["2026-01-02", "1970-01-02T00:00:00.000007Z", "2026-01-02T03:04:05.000007Z", "19.99"],
        '{"id":2}': ["9999-12-31", "9999-12-31T23:59:59.999999Z", None, "-21054.75"],
    }
    lake.judge(wanted, "day", "at", "seen", "price")
    lake.cluster.append("t", [record({"id": 1}, {"op": "u", "after": rows[0] | {"seen": 86_400_000_007}})])
    lake.wait_for_kinds("assumed-scale", "assumed-unit")


def test_migrations_are_named_until_their_fix(world):
    lake = Lake(world)
    lake.create(table_mode="debezium")
    lake.cluster.append("t", [event("r", [ID, QUANTITY], {"id": n, "qty": n}) for n in (1, 2, 3)], timestamp=1100)
    lake.wait_for_column("qty", [1, 2, 3])
    lake.wait_for_kinds()
    columns = [column("order_id", "int32"), column("amount", "int32")]
    lake.cluster.append("t", [event("u", columns, {"order_id": 1, "amount": 5})], timestamp=1200)
    check_in("amount, order_id", lake.wait_for_kinds("key-changed", "migrated")["migrated"]["cause"])
    snapshot = [event("r", columns, {"order_id": n, "amount": 5}, part) for n, part in ((1, "first"), (3, "last"))]
    lake.cluster.append("t", snapshot, timestamp=1300)
    lake.wait_for_kinds("key-changed", "migrated", "stale-rows")
    lake.delete_as_advised("stale-rows")
    lake.wait_for_kinds()
    lake.judge({'{"order_id":1}': [5], '{"order_id":3}': [5]}, "amount")
    check("millrace.differences" not in lake.table().iceberg()["properties"], "the property is left")


def snapshot_of(*parts):
    return [event("r", [ID], {"id": number}, part) for number, part in enumerate(parts, 1)]


def test_a_repeated_record_begins_no_snapshot(world):
    lake = Lake(world)
    cluster, rows = lake.cluster, snapshot_of("first", "true", "true", "last")
    # The capture reads the last of these twice, because it needs a new column.
    bare = [
        record({"id": n}, {"op": "r", "source": {"snapshot": part}, "after": {"id": n, "note": note}})
        for n, part, note in ((1, "first", None), (2, "true", None), (3, "last", "x"))
    ]
    cases = {"last": (rows, [0, 1, 2, 3, 3]), "batch": (rows, [0, 1, 2, 3, 2, 3]), "column": (bare, [0, 1, 2])}
    for name in cases:
        lake.create(name, table_mode="debezium")
    for name, (records, order) in cases.items():
        for count, index in enumerate(order, 1):
            cluster.append(name, [records[index]], timestamp=1000 * (index + 1))
            lake.table(f"{name}__changes").wait_for_rows(count)
        cluster.append(name, [record({"id": 9}, {"op": "c", "after": {"id": 9}})], timestamp=9000)
    for name, (records, _) in cases.items():
        lake.wait_for_column("id", [*range(1, len(records) + 1), 9], name, "id")
        lake.wait_for_kinds(name=name)


def test_no_delete_is_advised_on_uncertain_timestamps(world):
    lake = Lake(world)
    cluster, rows = lake.cluster, snapshot_of("first", "true", "true", "last")
    lake.create("appended", table_mode="debezium", message_timestamp_type="LogAppendTime")
    for count, batch in enumerate((rows[:2], rows[2:], rows[2:]), 1):
        cluster.append("appended", batch)
        lake.table("appended__changes").wait_for_rows(2 * count)
    update = event("u", [ID], {"id": 1})
    cases = {
        "clock": (rows, (5000, 1000, 2000, 6000)),
        "before": ([update, *rows], (5000, 1000, 2000, 6000, 7000)),
        "equal": ([update, *rows[1:]], (5000, 5000, 6000, 7000)),
        "after": ([*rows, update], (5000, 5000, 6000, 7000, 1000)),
    }
    for name, (records, timestamps) in cases.items():
        lake.create(name, table_mode="debezium")
        for count, (row, time) in enumerate(zip(records, timestamps, strict=True), 1):
            cluster.append(name, [row], timestamp=time)
            lake.table(f"{name}__changes").wait_for_rows(count)
    # With several partitions, only the records of one capture are compared.
    lake.create("several", 2, table_mode="debezium", table_enable="false")
    for row, time in zip(*cases["clock"], strict=True):
        cluster.append("several", [row], timestamp=time)
    cluster.run("topic", "alter", "several", "-c", "table.enable=true")
    for name in ("appended", "several", *cases):
        lake.wait_for_column("id", [1, 2, 3, 4], name, "id")
        fix = lake.wait_for_kinds("stale-rows", name=name)["stale-rows"]["fix"]
        check("Note the time" in fix and "DELETE" not in fix, fix)
    for row, time in zip(rows[::3], (7000, 8000), strict=True):
        cluster.append("clock", [row], timestamp=time)
    wait_for(lambda: "DELETE" in lake.differences("clock")["stale-rows"]["fix"], "the DELETE", SECONDS)


def test_declaring_a_time_of_day_is_no_migration(world):
    lake = Lake(world)
    lake.create(table_mode="debezium")
    first, second = times("MicroTime", "MicroTime")
    lake.cluster.append("t", [first], timestamp=1000)
    lake.wait_for_column("at", [1])
    lake.cluster.run("topic", "alter", "t", "-c", "table.schema=at bigint, seen int")

    def has_declared_columns():
        lake.cluster.append("t", [second], timestamp=2000)
        return "seen" in lake.table().rows("deltalake")[0]

    wait_for(has_declared_columns, "the declared columns", SECONDS)
    lake.wait_for_column("at", [1, 1])
    lake.wait_for_kinds()


def test_a_table_that_began_late_says_so_everywhere(world):
    lake = Lake(world, 3)
    cluster = lake.cluster
    for name, kept in (("t", 1), ("empty", 0)):
        lake.create(name, table_enable="false")
        cluster.append(name, [record(b"%d" % n, {"n": n}) for n in range(3)])
        cluster.run("topic", "trim", name, "--before", 3 - kept, "--yes")
        cluster.run("topic", "alter", name, "-c", "table.enable=true")
        lake.wait_for_kinds("begun-late", name=name)
    found = lake.differences()["begun-late"]
    first = cluster.leader("t")
    cluster.nodes[first].kill()
    leader = cluster.leader("t")
    wait_for_value(lambda: cluster.metrics(leader).get('millrace_table_differences{topic="t"}'), 1, "the metric")
    cluster.start(first)
    cluster.wait_until_all_in_sync()
    check_equal((lake.wait_for_kinds("begun-late")["begun-late"], lake.status()["state"]), (found, "differs"), "it")
    check_in(f"millrace table accept t {found['id']}", " ".join(cluster.run("doctor", code=None)[1].split()))

    def in_catalog():
        loaded = Catalog(cluster.admin_ports[first]).ask("GET", f"{TABLES}/t")[1]
        return [one["id"] for one in json.loads(loaded["metadata"]["properties"].get("millrace.differences", "[]"))]

    wait_for_value(in_catalog, [found["id"]], "the property")
    check_in("has no difference 00000000", cluster.run("table", "accept", "t", "00000000", code=None)[2])
    cluster.run("table", "accept", "t", found["id"])
    wait_for_value(lambda: lake.status()["state"], "ok", "the state")
    wait_for_value(in_catalog, [], "the property")


def test_missed_records_are_named_without_a_further_one(world):
    lake = Lake(world)
    cluster, ids = lake.cluster, {}
    for name, mode, captured in (("rows", "append", 1), ("keys", "upsert", 1), ("late", "append", 0)):
        lake.create(name, table_mode=mode, table_enable="true" if captured else "false")
        cluster.append(name, [record(b"a", {"n": 1})])
        if captured:
            lake.table(name).wait_for_rows(1)
            cluster.run("topic", "alter", name, "-c", "table.enable=false")
        cluster.append(name, [record(b"a", None)])
        cluster.run("topic", "trim", name, "--before", 2, "--yes")
        cluster.run("topic", "alter", name, "-c", "table.enable=true")
        kind = "skipped" if captured else "begun-late"
        ids[name] = lake.wait_for_kinds(kind, name=name)[kind]["id"]
    wait_for(lambda: ids["keys"] in str(lake.table("keys").iceberg()["properties"]), "the property", SECONDS)
    cluster.restart(1)
    cluster.append("rows", [record(b"a", {"n": 2})])
    lake.table("rows").wait_for_rows(2)
    check_equal(lake.wait_for_kinds("skipped", name="rows")["skipped"]["id"], ids["rows"], "the id")


def times(*kinds):
    columns = (column("at", "int32" if kind == "Time" else "int64", f"io.debezium.time.{kind}") for kind in kinds)
    return [event("c", [ID, at], {"id": number, "at": 1}) for number, at in enumerate(columns)]


def test_changes_that_only_the_form_of_events_shows(world):
    lake = Lake(world)
    price, new_price, text = column("price", "int32"), column("price_new", "int32"), column("doc", "string")
    code, region = column("code", "string"), column("region", "int32")
    one = {"id": 1, "qty": 1}
    debezium = {
        "replaced migrated": [
            event("u", [ID, price, new_price], {"id": 1, "price": 20, "price_new": 2000}),
            event("c", [ID, price], {"id": 2, "price": 3000}),
        ],
        "dropped": [event("c", [ID, QUANTITY, text], one | {"doc": ""}), event("c", [ID, text], {"id": 2, "doc": ""})],
        "scale key-changed": [event("c", [code], {"code": "1.50"}), event("u", [code], {"code": "1.5000"})],
        "converted unavailable": [
            event("c", [ID, column("doc", "bytes")], {"id": 1, "doc": "//8="}),
            event("u", [ID, text], {"id": 1, "doc": MARK}),
        ],
        "one-row stale-rows": [event("c", [ID], {"id": 1}), event("r", [ID], {"id": 2}, "last")],
        "again migrated": [
            event("c", [ID, QUANTITY, text], one | {"doc": ""}),
            event("c", [ID, text, QUANTITY], {"id": 2, "doc": "", "qty": None}),
        ],
        "rounded migrated": times("MicroTimestamp", "Timestamp"),
        "unit migrated": times("Time", "MicroTime"),
        "text split": [event("c", [ID, money("price", 6, 2)], {"id": 1, "price": unscaled(1999)})],
        "digits": [event("c", [ID, column("price", "string")], {"id": 1, "price": "19.99"})],
        "double": [event("c", [ID, column("price", "double")], {"id": 1, "price": 19.99})],
        "flag split": [event("c", [ID, column("on", "int16")], {"id": 1, "on": 1})],
        "real key-changed": [event("c", [ID], {"id": 1}), event("u", [column("id", "double")], {"id": 1.0})],
        "codes": [event("r", [code], {"code": key}, part) for key, part in (("1.5", "first"), ("3.14", "last"))],
        # Compaction has removed the snapshot's first row.
        "compacted stale-rows": [event("c", [ID], {"id": 9}), event("r", [ID], {"id": 2}, "true")],
        "millis assumed-unit": [record({"id": 1}, {"op": "c", "after": {"id": 1, "at": 1767323045000}})],
    }
    upsert = {
        "renamed key-changed": [record({"id": 1}, one), record({"order_id": 1}, {"order_id": 1})],
        "application": [record({"id": 1}, {"n": 1}), record({"name": "a"}, {"n": 1})],
        "base64 assumed-scale": [record({"id": 1}, one | {"total": "3999"})],
        "added assumed-type migrated": [
            record({"id": 1}, one | {"__op": "c"}),
            record({"id": 2}, one | {"__op": "c", "n": 1}),
        ],
        "strings key-changed": [
            record(key, wrapped([ID, region], {"id": 1, "region": 5}))
            for key in (b"Struct{id=1}", b"Struct{id=1,region=5}")
        ],
        "unwrapped split": [
            record({"id": 1}, wrapped([ID, money("price", 6, 2)], {"id": 1, "price": unscaled(1999)})),
            record({"id": 2}, {"id": 2, "price": unscaled(1999)}),
        ],
        "events unavailable": [event("u", [ID, text], {"id": 1, "doc": MARK})],
    }
    declared = {
        "millis": "at timestamp(6)",
        "base64": "total decimal(10,2)",
        "unit": "at bigint",
        "text": "price string",
        "digits": "price decimal(10,2)",
        "double": "price decimal(10,2)",
        "flag": "on boolean",
    }
    for mode, cases in (("debezium", debezium), ("upsert", upsert)):
        for case, records in cases.items():
            name = case.split()[0]
            lake.create(name, table_mode=mode, table_schema=declared.get(name))
            for count, change in enumerate(records, 1):
                lake.cluster.append(name, [change], timestamp=1000 * count)
    for case, records in (debezium | upsert).items():
        name, *kinds = case.split()
        table, last = lake.table(name), len(records) - 1
        wait_for(
            lambda t=table, n=last: t.count() and n in [r["kafka_offset"] for r in t.rows("deltalake")], name, SECONDS
        )
        lake.wait_for_kinds(*kinds, name=name)


def test_many_forms_of_one_moment_are_not_all_compared(world):
    lake = Lake(world)
    lake.create()
    rows = [{"id": n, "__op": "c"} | {f"f{field}": 1 for field in range(300) if field != n} for n in range(120)]
    lake.cluster.append("t", [record({"id": row["id"]}, row) for row in rows], timestamp=1000)
    lake.wait_for_kinds("assumed-type", "migrated", "unchecked")


def test_only_files_with_the_narrow_column_are_widened(world):
    lake = Lake(world)
    lake.create(table_mode="append")
    table = lake.table()
    for count, value in enumerate(({"other": 1}, {"n": 21}), 1):
        lake.cluster.append("t", [record(None, value)])
        table.wait_for_rows(count)
    table.ask("change", operation="set_table_properties", properties={"delta.appendOnly": "true"})
    lake.cluster.append("t", [record(None, {"n": 21.5})])
    check_in("delta.appendOnly", lake.wait_for_kinds("rewriting")["rewriting"]["fix"])
    check_equal(table.actions("remove"), [], "the files that were rewritten")
    table.ask("change", operation="set_table_properties", properties={"delta.appendOnly": "false"})
    lake.wait_for_column("n_double", [None, 21, 21.5])
    lake.wait_for_kinds()
    check_equal(len(table.actions("remove")), 1, "the files that were rewritten")


def test_properties_that_forbid_a_rewrite_pause_the_table(world):
    lake = Lake(world)
    lake.create()
    for number, name in enumerate(("delta.appendOnly", "delta.enableChangeDataFeed")):
        lake.cluster.append("t", [record(b"a", {"n": -1})])
        lake.judge({"a": [-1]}, "n")
        lake.table().ask("change", operation="set_table_properties", properties={name: "true"})
        lake.cluster.append("t", [record(b"a", {"n": number})])
        wait_for(lambda name=name: name in str(lake.status()["pause"]), "the pause", SECONDS)
        lake.table().ask("change", operation="set_table_properties", properties={name: "false"})
        lake.judge({"a": [number]}, "n")


def test_no_field_id_is_used_again_after_a_restore(world):
    lake = Lake(world)
    lake.create(table_mode="append")
    table, ids = lake.table(), {}
    for count, name in enumerate(("a", "b", "c"), 1):
        if name == "c":
            table.ask("change", operation="restore", target=ids.pop("version"))
        lake.cluster.append("t", [record(None, {name: 1})])
        wait_for_value(table.appended, count, "the rows")
        table.wait_for_iceberg()
        ids.setdefault("version", table.version())
        ids |= {field["name"]: field["id"] for field in table.iceberg()["schemas"][-1]["fields"]}
    check_equal([ids[name] for name in "abc"], [11, 12, 13], "the ids")


def test_the_catalog_applies_the_acls_of_the_writer(world):
    lake = Lake(world, acls=True)
    cluster, port = lake.cluster, lake.cluster.admin_ports[1]
    lake.create("salaries", table_mode="append", table_name="report")
    cluster.append("salaries", [record(None, {"bonus": 1})])
    lake.table("report").wait_for_rows(1)
    cluster.run("topic", "alter", "salaries", "-c", "table.enable=false")
    lake.create("report", table_mode="append")
    for user, topic in (("alice", "report"), ("bob", "report"), ("bob", "salaries")):
        cluster.run("acl", "add", user, "read", f"topic:{topic}")
    cluster.wait_for_acls(3)
    statuses = [Catalog(port, user, PASSWORD).ask("GET", f"{TABLES}/report")[0] for user in ("bob", "alice")]
    check_equal(statuses, [200, 404], "the responses")


def test_tables_go_on_without_the_first_log_directory(world):
    lake = Lake(world, log_dirs=2, by_node={1: {"metadata.log.dir": world.folder / "metadata"}})
    for name in ("one", "two"):
        lake.create(name)
    lost = lake.cluster.log_dirs(1)[0]
    name = "two" if (lost / "one-0").exists() else "one"
    lake.cluster.append(name, [record(b"a", {"n": 1})])
    lake.judge({"a": [1]}, "n", name=name)
    shutil.move(lost, f"{lost}.gone")
    lost.touch()
    lake.cluster.append(name, [record(b"a", {"n": 2})])
    lake.judge({"a": [2]}, "n", name=name)


def check_hyper(lake, name, column_name, total):
    lake.table(name).wait_for_iceberg()
    folder = lake.store.location(f"kafka/{name}").removeprefix("file://")
    found = table_readers.ask_hyper(f"select sum({column_name}) from external('{folder}', format => 'iceberg')")
    check_equal(decimal.Decimal(found), decimal.Decimal(total), f"the sum of {name} in Hyper")


@long_only
def test_hyper_reads_the_tables(world):
    lake = Lake(world)
    for mode in ("append", "upsert"):
        lake.create(mode, table_mode=mode, table_schema="price decimal(9,2)")
        lake.cluster.append(mode, [record(b"a", {"price": 20}), record(b"b", {"price": 22.5})])
        lake.table(mode).wait_for_rows(2)
        check_hyper(lake, mode, "price", "42.5")


def add_number(lake, name, count):
    lake.cluster.append(name, [record(b"%d" % count, {"price": 1.25, "n": (21, 21.5, 22)[count - 1]})])
    lake.table(name).wait_for_rows(count)


def check_continued(world, lake, modes):
    spark = importlib.import_module("0137_spark_tables").start_spark(world, lake.store)
    for mode in modes:
        add_number(lake, mode, 3)
        lake.judge({"1": [21, 21], "2": [None, 21.5], "3": [22, 22]}, "n", "n_double", name=mode)
        lake.wait_for_kinds(name=mode)
        check_hyper(lake, mode, "price", "3.75")
        for kind in ("delta", "iceberg"):
            rows = spark("read", location=lake.table(mode).place()["location"], kind=kind)
            check_equal(sorted(row["n_double"] for row in rows), [21, 21.5, 22], f"{mode} in Spark's {kind}")


@long_only
def test_a_table_of_release_0_1_0_is_continued(world):
    released = Program(path=os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no program"))
    lake = Lake(world, program={1: released})
    lake.create("append", table_mode=None, table_schema="price decimal(9,2)")
    add_number(lake, "append", 1)
    lake.cluster.restart(1, THIS_BUILD)
    add_number(lake, "append", 2)
    check_continued(world, lake, ["append"])


@long_only
def test_tables_of_release_1_0_0_are_continued(world):
    released = Program(path=os.environ.get("MILLRACE_1_0_0") or skip("MILLRACE_1_0_0 names no program"))
    lake = Lake(world, program={1: released})
    cluster = lake.cluster
    for mode in ("append", "upsert"):
        lake.create(mode, table_mode=mode, table_schema="price decimal(9,2)")
        add_number(lake, mode, 1)
        add_number(lake, mode, 2)
    lake.create("wrapped")
    cluster.append("wrapped", [record(b"a", wrapped([ID], {"id": 1})), record(b"b", wrapped([ID], {"id": 2}))])
    lake.create("t", table_mode="debezium")
    groups = column("groups", "array", items={"type": "int32"})
    times = [column("at", "int32", "io.debezium.time.Time"), column("at", "int64", "io.debezium.time.MicroTime")]
    for number, at in enumerate(times):
        cluster.append("t", [event("c", [ID, at, groups], {"id": number, "at": 7, "groups": list(MARK.encode())})])
        lake.table().wait_for_rows(number + 1)
    lake.table("wrapped").wait_for_rows(2)

    cluster.restart(1, THIS_BUILD)
    check_continued(world, lake, ["append", "upsert"])
    cluster.append("wrapped", [record(b"a", wrapped([ID], None))])
    lake.judge({"b": [{"id": 2}]}, "payload", name="wrapped")
    lake.wait_for_kinds("wrapped", name="wrapped")
    # Nothing says that `at` has milliseconds, so they do not go into the column of microseconds.
    lake.wait_for_kinds("earlier-release", "split", "unavailable")
    lake.judge({'{"id":0}': [7, None], '{"id":1}': [7, 7]}, "at", "at_long")

    lake.create("new")
    cluster.append("new", [record(b"a", {"n": 1})])
    lake.judge({"a": [1]}, "n", name="new")
    cluster.restart(1, released)
    cluster.append("upsert", [record(b"1", None)])
    lake.judge({"2": [21.5], "3": [22]}, "n_double", name="upsert")
    wait_for(lambda: "json+upsert+decoded" in str(lake.status("new")["pause"]), "the pause", SECONDS)


if __name__ == "__main__":
    main()
