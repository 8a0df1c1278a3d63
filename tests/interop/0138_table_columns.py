#!/usr/bin/env python3
# tests/interop/0138_table_columns.py: the columns of each table.format, as other programs read them.
"""One node writes tables into a directory. deltalake, pyiceberg and DuckDB must find the same rows in each."""

import http.server
import json
import struct
import threading
import uuid

import object_stores
from harness import check, check_equal, check_in, command, main, wait_for
from table_readers import SECONDS, Table, compare

import wire

MILLIS, MILLIS_TEXT = 1798284916383, "2026-12-26T11:35:16.383000Z"
GUID = uuid.UUID("0f1e2d3c-4b5a-6978-8796-a5b4c3d2e1f0")


def avro(*fields):
    fields = [{"name": name, "type": kind} for name, kind in fields]
    return {"schema": json.dumps({"type": "record", "name": "Order", "fields": fields})}


PROTO = """syntax = "proto3";
message Other { string unused = 1; }
message Trip { uint64 meters = 1; repeated string stops = 2; map<int32, bool> seats = 3; }"""
JSON_SCHEMA = {"type": "object", "properties": {"at": {"type": "string", "format": "date-time"}, "any": {}}}
SCHEMAS = {
    "/schemas/ids/1": avro(("n", "int"), ("at", {"type": "long", "logicalType": "timestamp-millis"})),
    "/schemas/ids/2": avro(
        ("n", "string"), ("price", {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2})
    ),
    "/schemas/ids/3": {"schemaType": "PROTOBUF", "schema": PROTO},
    "/schemas/ids/4": {"schemaType": "JSON", "schema": json.dumps(JSON_SCHEMA)},
    f"/schemas/guids/{GUID}": avro(("n", "long")),
    "/subjects/bare/versions/latest": {**avro(("n", "long")), "id": 5, "subject": "bare", "version": 1},
}


class Registry(http.server.BaseHTTPRequestHandler):
    """An outside registry that serves SCHEMAS while `up` is set."""

    up = threading.Event()

    def do_GET(self):
        known = SCHEMAS.get(self.path.split("?")[0])
        status, answer = (200, known) if known else (404, {"error_code": 40403, "message": "Schema not found"})
        if not self.up.is_set():
            status, answer = 503, {"error_code": 50301, "message": "Under maintenance"}
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def sized(content):
    return wire.varint(-1) if content is None else wire.varint(len(content)) + content


def with_id(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


class Topic:
    def __init__(self, node, store, name, table_format, schema=None):
        self.node, self.name = node, name
        self.table, self.errors = Table(store, name), Table(store, f"{name}__errors")
        configs = {"table.enable": "true", "table.format": table_format, "table.commit.interval.ms": "100"}
        if schema:
            configs["table.schema"] = schema
        with wire.Connection(node.port) as connection:
            check_equal(connection.create_topic(name, configs=configs.items()), (0, None), f"creating {name}")

    def send(self, *values, key=None, headers=(), timestamp=MILLIS):
        """As one batch. A dict is sent as JSON."""
        tail = wire.varint(len(headers)) + b"".join(sized(name) + sized(content) for name, content in headers)
        encoded = [json.dumps(value).encode() if isinstance(value, dict) else value for value in values]
        payload = b"".join(
            sized(b"\0\0" + wire.varint(index) + sized(key) + sized(value) + tail)
            for index, value in enumerate(encoded)
        )
        with wire.Connection(self.node.port) as connection:
            error = connection.produce(self.name, wire.batch(values, payload=payload, timestamp=timestamp))[0]
        check_equal(error, 0, f"producing to {self.name}")

    def check_dead_letters(self, *expected):
        """Each is an offset, the value, and a part of the error."""
        self.errors.wait_for_rows(len(expected))
        rows = self.errors.rows("deltalake")
        wanted = [{"kafka_offset": offset, "value": value.decode("latin-1")} for offset, value, _ in expected]
        compare(rows, wanted, f"dead letters of {self.name}")
        for row, (*_, cause) in zip(rows, expected, strict=True):
            check_in(cause, row["error"], "a dead letter's error")


def raw_values(topic):
    topic.send(b"\x00\xff", key="é".encode(), headers=[(b"h", b"1"), (b"h", None)])
    topic.send(None, b"", key=b"\xff", timestamp=-1)
    first = {"kafka_partition": 0, "kafka_timestamp": MILLIS_TEXT, "kafka_key": "é", "kafka_key_bytes": None}
    first["kafka_headers"] = [{"key": "h", "value": "1"}, {"key": "h", "value": None}]
    other = {"kafka_timestamp": None, "kafka_key": None, "kafka_key_bytes": "\xff", "kafka_headers": []}
    topic.table.judge([{**first, "value": "\x00\xff"}, {**other, "value": None}, {**other, "value": ""}], "raw")


def inferred_types(topic):
    topic.send({"n": 1, "unit price": 1.5, "kafka_key": True, "s": {"l": [{"a": "é"}, None]}, "e": []}, b"[1]", None)
    topic.table.wait_for_rows(2)
    topic.send({"n": 2.5, "N": "x", "s": {"l": [{"b": [[1], []]}], "new": 1}}, b'{"n":')
    empty = dict.fromkeys(("n", "unit_price", "kafka_key_2", "s", "N_2", "kafka_extra"))
    old = {"l": [{"a": "é", "b": None}, None], "new": None}
    new = {"l": [{"a": None, "b": [[1], []]}], "new": 1}
    no_column = {"kafka_extra": '{"e":[]}'}
    rows = [
        {**empty, "kafka_offset": 0, "n": 1, "unit_price": 1.5, "kafka_key_2": True, "s": old} | no_column,
        {**empty, "kafka_offset": 2},
        {**empty, "kafka_offset": 3, "N_2": "x", "s": new, "n_double": 2.5},
    ]
    topic.table.judge(rows, "added columns")
    topic.check_dead_letters((1, b"[1]", "not an object"), (4, b'{"n":', "at byte 5"))


DECLARED = (
    "t timestamp, d date, small decimal(5,2), mid decimal(18,0), wide decimal(38,10), b binary, f float, "
    "i int, h smallint, y tinyint, m map<string,array<long>>"
)


def declared_types(topic):
    same = {"d": "1969-12-31", "small": "-1.50", "f": 0.5, "i": -(2**31), "h": 300, "y": -128}
    same |= {"wide": "9" * 28 + ".0000000001", "m": {"k": [1, None], "none": None}}
    wrong = {"t": "today", "small": 1.234, "y": 128, "m": {"k": 1}}
    topic.send({**same, "t": "2026-12-26T12:35:16.383001+01:00", "mid": 10**17, "b": "/wA="}, {"t": MILLIS - 1}, wrong)
    rows = [
        {**same, "t": "2026-12-26T11:35:16.383001Z", "mid": str(10**17), "b": "\xff\x00", "kafka_extra": None},
        {**dict.fromkeys(same), "t": "2026-12-26T11:35:16.382000Z"},
        {**dict.fromkeys(wrong), "m": {"k": None}, "kafka_extra": json.dumps(wrong, separators=(",", ":"))},
    ]
    topic.table.judge(rows, "declared types")
    for reader in topic.table.readers():
        found = topic.table.rows(reader, ["t", ">", "2026-12-26T11:35:16.383+00:00"])
        compare(found, rows[:1], f"a filter, {reader}")


def registry_values(topic):
    unknown, cut_off = with_id(99, b""), with_id(1, wire.varint(1))
    trip = b"\x08" + b"\xff" * 9 + b"\x01" + b"\x12\x01a" + b"\x1a\x04\x08\x07\x10\x01"
    topic.send(
        with_id(1, wire.varint(7) + wire.varint(MILLIS)),
        with_id(2, sized(b"seven") + sized(struct.pack(">h", -150))),
        with_id(3, wire.varint(1) + wire.varint(1) + trip),
        with_id(4, b'{"at":"2026-12-26T11:35:16.383Z","any":[1, {}],"more":1}'),
        b"{}",
        unknown,
        cut_off,
    )
    topic.send(wire.varint(8), headers=[(b"__value_schema_id", b"\1" + GUID.bytes)])

    def status():
        return command([topic.node.world.millrace, "table", "status", topic.name, "-b", topic.node.server], code=None)

    wait_for(lambda: "Under maintenance" in str(status()), "the table to pause for the registry", SECONDS)
    check(topic.table.count() == topic.errors.count() == 0, "records were captured without their schemas")
    Registry.up.set()
    empty = dict.fromkeys(("n", "at", "price", "meters", "any", "kafka_extra"))
    rows = [
        {**empty, "n": 7, "at": MILLIS_TEXT},
        {**empty, "price": "-1.50", "n_string": "seven"},
        {**empty, "meters": str(2**64 - 1), "stops": ["a"], "seats": {"7": True}},
        {**empty, "at": MILLIS_TEXT, "any": "[1,{}]", "kafka_extra": '{"more":1}'},
        {**empty, "n": 8},
    ]
    topic.table.judge(rows, "schemas of a registry")
    topic.check_dead_letters((4, b"{}", "schema id"), (5, unknown, "schema 99"), (6, cut_off, "schema 1"))


def values_without_id(topic):
    topic.send(wire.varint(0), wire.varint(-3), with_id(1, wire.varint(4) + wire.varint(MILLIS)))
    topic.table.judge([{"n": 0, "at": None}, {"n": -3}, {"n": 4, "at": MILLIS_TEXT}], "a subject")


def test_formats(world):
    world.only_millrace()
    registry = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Registry)
    threading.Thread(target=registry.serve_forever, daemon=True).start()
    world.at_end(registry.shutdown)
    store = object_stores.directory(world)
    node = world.broker(table_url=store.url(), schema_registry_url=f"http://127.0.0.1:{registry.server_port}")
    raw_values(Topic(node, store, "raw", "raw"))
    inferred_types(Topic(node, store, "inferred", "json"))
    declared_types(Topic(node, store, "declared", "json", DECLARED))
    registry_values(Topic(node, store, "typed", "registry"))
    values_without_id(Topic(node, store, "bare", "registry", "bare"))


if __name__ == "__main__":
    main()
