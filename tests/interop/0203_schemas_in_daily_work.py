#!/usr/bin/env python3
# tests/interop/0203_schemas_in_daily_work.py: produce with a schema, validation, rights, and the console's pages.
"""Commands are super users. alice has only the ACLs that a step gives her."""

import json
import struct

import object_stores
from cluster import PASSWORD, QUICK, SECONDS, Cluster
from console_browser import WIDE, Console, browser
from harness import HERE, check, check_equal, check_in, command, main, wait_for
from record_fixtures import Node, Record, batch_of, press
from schema_registries import Rest, optional, record, serializers_python

ALICE = f"alice:{PASSWORD}"
INVALID_RECORD = 87
PRICE = {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}
SCHEMAS = {
    "avro": json.dumps(record("n", optional("note"), PRICE)),
    "protobuf": 'syntax = "proto3"; message Unused {} message Order { int32 n = 1; }',
    "json": json.dumps({"title": "Order", "type": "object", "required": ["n"]}),
}


def register(cluster, subject, kind, text):
    return int(cluster.run("schema", "register", subject, "-", "--type", kind, "-o", "name", stdin=text))


def produce_with_schemas(cluster):
    for kind, text in SCHEMAS.items():
        cluster.create(kind, confluent_key_schema_validation="true", confluent_value_schema_validation="true")
        for part in ("key", "value"):
            register(cluster, f"{kind}-{part}", kind, text)
        message, more = ":Order" * (kind == "protobuf"), ',"price":-1.5' * (kind == "avro")
        words = [
            "produce",
            kind,
            "-k",
            "|",
            "--key-schema",
            f"{kind}-key{message}",
            "--schema",
            f"{kind}-value{message}",
        ]
        cluster.run(*words, stdin=f'{{"n":1{more}}}|{{"n":2{more}}}\n')
        code, _, error = cluster.run(*words, stdin=f'{{"n":1{more}}}|{{"m":2}}\n', code=None)
        check_equal(code, 2, f"the exit code for a value that does not match: {error}")
        check_in(f"line 1 is not a valid record: the value does not match subject {kind}-value", error)
    program = HERE / "clients/with_schema_deserializers.py"
    url = Rest(cluster.admin_ports[2]).url
    lines = command([serializers_python(), program, cluster.servers, url, ALICE, *SCHEMAS], timeout=300).splitlines()
    for kind, line in zip(SCHEMAS, lines, strict=True):
        more = {"note": None, "price": "-1.50"} if kind == "avro" else {}
        check_equal(
            json.loads(line), [{"n": 1} | more, {"n": 2} | more], f"what Confluent's deserializer reads of {kind}"
        )


def validation(cluster):
    cluster.create("checked", confluent_value_schema_validation="true")
    own = register(cluster, "checked-value", "avro", '"string"')
    foreign = register(cluster, "other-value", "avro", '"long"')

    def value(schema_id):
        return Record(b"any key", struct.pack(">bi", 0, schema_id) + b"\0")

    def refuses(*records):
        batch = batch_of(list(records))
        cluster.ask_leader("checked", 0, lambda c: c.produce("checked", batch, acks=-1), INVALID_RECORD)

    cluster.append("checked", [value(own), Record(b"tombstone", None)])
    for wrong in (value(foreign), value(999), Record(None, b"text")):
        refuses(value(own), wrong)
    code, _, error = cluster.kcat("-P", "-t", "checked", "-z", "lz4", stdin="text " * 100, code=None)
    check(code != 0 and "validate" in error, f"kcat's compressed record gave {code}: {error}")
    register(cluster, "checked-value", "avro", '["string", "null"]')
    leader = cluster.leader("checked")
    cluster.nodes[leader].kill()
    refuses(value(foreign))
    cluster.append("checked", [value(own)])
    cluster.start(leader)
    check_equal(sorted(cluster.read("checked")), [0, 1, 2], "the stored offsets")


def rights(cluster):
    cluster.run("acl", "add", "alice", "create,write", "topic:app-*")
    cluster.wait_for_acls(2)
    rest = Rest(cluster.admin_ports[1], ALICE)
    rest.register("app-a-value", '"string"')
    check_equal(rest.error("DELETE", "/subjects/app-a-value"), 40301, "a deletion with Write")
    check_equal(rest.error("PUT", "/config/app-a-value", {"compatibility": "NONE"}), 40301, "a level with Write")
    code, _, error = cluster.as_alice("topic", "create", "app-a", "-c", "table.name=payments")
    check(code == 4 and "table.name" in error, f"a table of another name gave {code}: {error}")
    check_equal(cluster.as_alice("topic", "create", "app-a", "-c", "table.name=app-b")[0], 0, "a name of her own")
    cluster.run("acl", "add", "alice", "delete,alter-configs", "topic:app-*")
    cluster.wait_for_acls(4)
    check_equal(cluster.as_alice("topic", "alter", "app-a", "-c", "table.name=avro")[0], 4, "altering table.name")
    rest.ok("PUT", "/config/app-a-value", {"compatibility": "NONE", "normalize": False, "alias": None})
    check_equal(rest.error("PUT", "/config/app-a-value", {"compatibility": "NONE", "alias": "x"}), 42203, "an alias")
    rest.ok("DELETE", "/subjects/app-a-value")


def test_three_nodes(world):
    world.only_millrace()
    keys = {"schema_registry_enable": "true", "schema_registry_acl_strict": "true"}
    cluster = Cluster(world, acls=True, **keys, **QUICK)
    rights(cluster)
    cluster.run("acl", "add", "alice", "describe", "topic:*")
    cluster.wait_for_acls(5)
    produce_with_schemas(cluster)
    validation(cluster)


def test_doctor_advises_strict_acls(world):
    world.only_millrace()
    cluster = Cluster(world, 1, acls=True, schema_registry_enable="true")
    check_in("schema.registry.acl.strict=true", cluster.run("doctor", code=None)[1])


def test_configs_that_cannot_work_are_refused(world):
    node = Node(world, table_url=object_stores.directory(world).url("kafka")).start()
    node.run("topic", "create", "t", "-c", "table.enable=true", "-c", "table.format=json")
    for configs, wanted in (
        (["table.schema=price decimel"], "table.schema is invalid"),
        (["table.format=raw"], "keeps its table.format"),
        (["table.format=registry", "table.name=t2"], "schema.registry.enable"),
        (["confluent.value.schema.validation=true"], "schema.registry.enable"),
    ):
        check_in(wanted, node.run("topic", "alter", "t", *(w for one in configs for w in ("-c", one)), code=None)[2])
    node.run("topic", "alter", "t", "-c", "table.format=raw", "-c", "table.name=t2")


def test_console(world):
    node = Node(world, schema_registry_enable="true", table_url=object_stores.directory(world).url("kafka")).start()
    node.create(
        "orders", 1, (("table.enable", "true"), ("table.format", "registry"), ("table.commit.interval.ms", "100"))
    )
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        page = console.page

        def type_schema(schema):
            page.locator("[data-testid=new-schema] textarea").fill(json.dumps(schema))

        console.open("/registry")
        page.get_by_label("Subject", exact=True).fill("orders-value")
        type_schema(record("n"))
        press(console, "Register")
        console.shows("AVRO, version 1, id 1")
        type_schema(record("n", "m"))
        press(console, "Check compatibility")
        console.shows(r"(?s)Incompatible.*'m'")
        type_schema(record("n", optional("note")))
        press(console, "Register")
        console.shows(r'(?s)from version 1 to 2.*\+\s+"name": "note"')

        console.open("/topics/orders/messages")
        page.locator("[data-testid=produce] textarea").fill('{"n": 7}')
        page.get_by_label("Value format").select_option("schema")
        press(console, "Produce")
        console.shows("Record produced")
        node.run("produce", "orders", stdin="no schema\n")
        node.create("checked", 1, (("confluent.value.schema.validation", "true"),))
        rest = Rest(int(node.address.rsplit(":", 1)[1]))
        rest.headers["Content-Type"] = "application/json"
        refused = rest.ask("POST", "/api/v1/topics/checked/records", {"value": "no schema"})
        check_equal(refused[0], 400, f"the status of a record that is rejected: {refused}")
        wait_for(lambda: node.json("table", "status")["items"][0]["deadLetters"], "the dead letter", SECONDS)
        console.open("/tables/orders")
        console.shows(r"(?s)DeltaTable\(.*do not start with byte 0.*note\s+string")
        console.end()


if __name__ == "__main__":
    main()
