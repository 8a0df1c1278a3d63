#!/usr/bin/env python3
# tests/interop/0140_decoding.py: records with a schema in `consume`, the event stream and the console.
"""confluent-kafka's serializers write random values. fastavro and Protobuf's library say what they mean. Apache Avro
and jsonschema judge the compatibility of random schemas."""

import base64
import datetime
import decimal
import importlib
import itertools
import json
import random
import site
import struct
import urllib.request

from console_browser import WIDE, Console, browser
from harness import LONG, check, check_equal, check_in, command, free_ports, main, wait_for
from schema_registries import Rest, record, serializers_python

import wire

ROUNDS = 1000 if LONG else 100
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)


def library(name):
    site.addsitedir(str(next((serializers_python().parents[1] / "lib").glob("python3*/site-packages"))))
    return importlib.import_module(name)


class Node:
    def __init__(self, world, **settings):
        world.only_millrace()
        self.world = world
        self.rest = Rest(port := free_ports(1)[0])
        self.broker = world.broker(admin_listeners=f"http://127.0.0.1:{port}", **settings)

    def run(self, *arguments, stdin=None):
        """The exit code, standard output and standard error."""
        return command([self.world.millrace, *arguments, "-b", self.broker.server], stdin=stdin, code=None)

    def produce(self, topic, values, key=None, headers=()):
        def coded(data):
            return base64.b64encode(data).decode()

        fields = {"headers": [{"key": name, "valueBase64": coded(data)} for name, data in headers]}
        fields |= {"keyBase64": coded(key)} if key else {}
        lines = "".join(json.dumps({"valueBase64": coded(value), **fields}) + "\n" for value in values)
        code, _, errors = self.run("produce", topic, "--json", stdin=lines)
        check_equal(code, 0, errors)

    def consume(self, topic, *arguments):
        code, out, errors = self.run("consume", topic, "--exit", *arguments)
        check_equal(code, 0, errors)
        return out, errors

    def records(self, topic, *arguments):
        return [json.loads(line) for line in self.consume(topic, "-o", "json", *arguments)[0].split("\n")[:-1]]

    def serialize(self, topic, module, make, values, field="value", headers=None):
        """`make` builds a serializer from its module and a client of the registry."""
        client = library("confluent_kafka.schema_registry").SchemaRegistryClient({"url": self.rest.url})
        serializer = make(library("confluent_kafka.schema_registry." + module), client)
        context = library("confluent_kafka.serialization").SerializationContext(topic, field, headers)
        return [serializer(value, context) for value in values]


def framed(schema_id, payload):
    return b"\0" + struct.pack(">i", schema_id) + payload


def check_decoded(node, topic, expected):
    """Fractions are compared as doubles, so those with more digits are left to the unit tests."""
    found = node.records(topic)
    check_equal(len(found), len(expected), f"records of {topic}")
    for one, wanted in zip(found, expected, strict=True):
        check_equal(json.loads(one.get("valueDecoded", json.dumps(one))), wanted, f"{topic} at {one['offset']}")


def as_json(value):
    if isinstance(value, dict):
        return {str(name).lower() if isinstance(name, bool) else str(name): as_json(v) for name, v in value.items()}
    if isinstance(value, list):
        return [as_json(one) for one in value]
    if isinstance(value, datetime.datetime):
        digits = "microseconds" if value.microsecond % 1000 else "milliseconds"
        return value.isoformat(timespec=digits).replace("+00:00", "Z")
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    forms = {datetime.date: str, decimal.Decimal: float}
    return forms.get(type(value), lambda same: same)(value)


def random_integer(rng, bits, signed=True):
    return (rng.getrandbits(bits) - (2 ** (bits - 1) if signed else 0)) >> rng.randrange(bits)


def random_text(rng):
    return "".join(rng.choices('ab"\\\n\0é😀', k=rng.randrange(5)))


def check_avro(node, rng):
    def logical(kind, name, **more):
        return {"type": kind, "logicalType": name, **more}

    def tree(depth=0):
        return {name: make(depth) for name, (_, make) in fields.items()}

    fields = {
        "int": ("int", lambda _: random_integer(rng, 32)),
        "long": ("long", lambda _: random_integer(rng, 64)),
        "float": ("float", lambda _: rng.randrange(-999, 999) / 8),
        "double": ("double", lambda _: rng.random() * 10.0 ** rng.randrange(-300, 300)),
        "bytes": ("bytes", lambda _: rng.randbytes(rng.randrange(5))),
        "fixed": ({"type": "fixed", "name": "F", "size": 3}, lambda _: rng.randbytes(3)),
        "enum": ({"type": "enum", "name": "E", "symbols": ["A", "B"]}, lambda _: rng.choice("AB")),
        "union": (["null", "boolean", "string"], lambda _: rng.choice([None, True, False, random_text(rng)])),
        "map": ({"type": "map", "values": "E"}, lambda _: {random_text(rng): "B" for _ in range(rng.randrange(3))}),
        "price": (
            logical("bytes", "decimal", precision=15, scale=3),
            lambda _: decimal.Decimal(random_integer(rng, 48)).scaleb(-3),
        ),
        "day": (logical("int", "date"), lambda _: EPOCH.date() + datetime.timedelta(random_integer(rng, 19))),
        "at": (
            logical("long", "timestamp-micros"),
            lambda _: EPOCH + datetime.timedelta(microseconds=random_integer(rng, 55)),
        ),
        "more": (
            {"type": "array", "items": "Order"},
            lambda depth: [tree(depth + 1) for _ in range(rng.randrange(3 - depth))],
        ),
    }
    schema = json.dumps(record(*({"name": name, "type": kind} for name, (kind, _) in fields.items())))
    values = [tree() for _ in range(ROUNDS)]
    node.produce("avro", node.serialize("avro", "avro", lambda m, client: m.AvroSerializer(client, schema), values))
    check_decoded(node, "avro", as_json(values))


def protobuf_class(scalars):
    """p.Outer.All has each scalar singly and repeated. Outer's map makes its index 1."""
    descriptors = library("google.protobuf.descriptor_pb2")
    file = descriptors.FileDescriptorProto(name="all.proto", package="p", syntax="proto3")

    def add(message, name, kind, repeated=False, **more):
        kind = {"type_name": kind} if "." in kind else {"type": "TYPE_" + kind.upper()}
        label = "LABEL_REPEATED" if repeated else "LABEL_OPTIONAL"
        message.field.add(name=name, number=len(message.field) + 1, label=label, **kind, **more)

    def add_map(message, path):
        entry = message.nested_type.add(name="MapEntry", options={"map_entry": True})
        add(entry, "key", "sint64")
        add(entry, "value", "string")
        add(message, "map", path + ".MapEntry", repeated=True)

    outer = file.message_type.add(name="Outer")
    add_map(outer, ".p.Outer")
    message = outer.nested_type.add(name="All", oneof_decl=[{"name": "choice"}])
    for kind in scalars:
        add(message, "one_" + kind, kind)
        add(message, "many_" + kind, kind, repeated=True)
    add_map(message, ".p.Outer.All")
    add(message, "text", "string", oneof_index=0)
    add(message, "inner", ".p.Outer.All", oneof_index=0)
    pool = library("google.protobuf.descriptor_pool").DescriptorPool()
    pool.Add(file)
    return library("google.protobuf.message_factory").GetMessageClass(pool.FindMessageTypeByName("p.Outer.All"))


def check_protobuf(node, rng):
    scalars = {
        "bool": lambda: rng.random() < 0.5,
        "float": lambda: rng.randrange(-999, 999) / 8,
        "double": rng.random,
        "string": lambda: random_text(rng),
        "bytes": lambda: rng.randbytes(2),
    }
    for kind, bits in itertools.product(("int", "sint", "sfixed", "uint", "fixed"), (32, 64)):
        scalars[f"{kind}{bits}"] = lambda b=bits, signed=kind not in ("uint", "fixed"): random_integer(rng, b, signed)
    message_class = protobuf_class(scalars)

    def message():
        fields = {"map": {random_integer(rng, 64): random_text(rng)}}
        for kind in rng.sample(sorted(scalars), 6):
            fields |= {"one_" + kind: scalars[kind](), "many_" + kind: [scalars[kind](), scalars[kind]()]}
        fields |= {"inner": message()} if rng.random() < 0.4 else rng.choice([{}, {"text": random_text(rng)}])
        return message_class(**fields)

    def meaning(parsed):
        found = {"map": dict(parsed.map)}
        for kind in scalars:
            found["one_" + kind] = getattr(parsed, "one_" + kind)
            found["many_" + kind] = list(getattr(parsed, "many_" + kind))
        choices = {"text": lambda: parsed.text, "inner": lambda: meaning(parsed.inner)}
        return found | {name: value() for name, value in choices.items() if parsed.HasField(name)}

    def serializer(module, client):
        return module.ProtobufSerializer(message_class, client)

    # Messages that follow each other are merged.
    firsts, rests = ([message() for _ in range(ROUNDS)] for _ in range(2))
    written = node.serialize("protobuf", "protobuf", serializer, firsts)
    node.produce("protobuf", [first + rest.SerializeToString() for first, rest in zip(written, rests, strict=True)])
    merged = [
        message_class.FromString(a.SerializeToString() + b.SerializeToString())
        for a, b in zip(firsts, rests, strict=True)
    ]
    check_decoded(node, "protobuf", [as_json(meaning(one)) for one in merged])


def check_schema_id_in_a_header(node):
    schema_id = node.rest.register("header-value", record("id"))
    node.produce("header", [wire.varint(7)], headers=[("__value_schema_id", framed(schema_id, b""))])
    check_decoded(node, "header", [{"id": 7}])


def check_more_schemas_than_stay_loaded(node):
    ids = [node.rest.register(f"many{i}", record(f"f{i}")) for i in range(70)]
    node.produce("many", [framed(schema_id, wire.varint(1)) for schema_id in ids * 2])
    check_decoded(node, "many", [{f"f{i}": 1} for i in range(70)] * 2)


def write_orders(node):
    """Two good records, one that is cut off, and two that only look as if they had a schema."""
    schema = json.dumps({"title": "Order", "type": "object", "properties": {"total": {"type": "integer"}}})
    values = node.serialize(
        "orders", "json_schema", lambda m, client: m.JSONSerializer(schema, client), [{"total": 1}, {"total": 2**60}]
    )
    key = node.serialize("orders", "avro", lambda m, client: m.AvroSerializer(client, '"string"'), ["ann"], "key")
    node.produce("orders", [*values, values[0][:-1], framed(99999, b"x"), b"plain"], key=key[0])
    return values


def check_outputs(node):
    values = write_orders(node)
    large = f'{{"total":{2**60}}}'
    out, errors = node.consume("orders")
    check_in(f"  ann  {large}\n", out)
    check_equal(errors.count("warning: cannot decode the value of orders-0 at offset 2"), 1, errors)
    found = node.records("orders")
    check_equal(
        [("valueDecoded" in one, "valueDecodeError" in one) for one in found[1:]],
        [(True, False), (False, True), (False, False), (False, False)],
        "what is decoded",
    )
    check_equal((found[0]["value"].encode(), found[0]["keyDecoded"]), (values[0], '"ann"'), "the bytes stay")
    check("valueDecoded" not in node.records("orders", "--decode", "never")[0], "--decode never")
    check_equal(node.consume("orders", "-n", "1", "-f", "%v")[0].encode(), values[0], "a format prints the bytes")
    out, errors = node.consume("orders", "-f", "%k %v\n", "--decode", "always", "--where", "value.total>1")
    check_equal(out, f"ann {large}\n", "a format and a filter")
    check_equal(errors.count("warning"), 3, errors)
    check_in("the registry has no schema 99999", errors)
    check_equal(node.records("orders", "--registry", node.rest.url), found, "by HTTP")

    node.run("topic", "create", "copy")
    code, _, errors = node.run("produce", "copy", "--json", stdin="".join(json.dumps(one) + "\n" for one in found))
    check(code == 0 and "warning" not in errors, errors)
    check_equal(node.records("copy"), [{**one, "topic": "copy"} for one in found], "a copy")

    address = node.rest.url + "/api/v1/topics/orders/stream?exit=true&where=value.total=1&where=key=ann"
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address, timeout=60) as stream:
        events = [json.loads(line[5:]) for line in stream if line.startswith(b'data: {"topic"')]
    check_equal(events, found[:1], "the event stream")

    with browser() as chromium:
        console = Console(chromium, node.rest.url, WIDE)
        console.open("/topics/orders/messages")
        records = console.page.get_by_test_id("records")
        wait_for(lambda: large in records.inner_text(), "a decoded value in the console")
        check_in("ann", records.inner_text(), "a decoded key")
        records.get_by_role("button").nth(2).click()
        console.shows("Cannot decode the value: the payload is not valid JSON")
        console.page.get_by_label("Filter").fill("value.total=1")
        console.page.get_by_role("button", name="Read", exact=True).click()
        wait_for(lambda: records.get_by_role("listitem").count() == 1, "a search in decoded values")
        console.end()


def test_records_of_serializers_are_decoded(world):
    node = Node(world, schema_registry_enable="true")
    check_avro(node, random.Random(1))
    check_protobuf(node, random.Random(2))
    check_schema_id_in_a_header(node)
    check_more_schemas_than_stay_loaded(node)
    check_outputs(node)


def test_without_a_registry_records_are_bytes(world):
    node = Node(world)
    node.produce("t", [framed(1, b"x"), framed(2, b"y")])
    check_equal(node.consume("t"), node.consume("t", "--decode", "never"), "the output")
    code, _, errors = node.run("consume", "t", "--exit", "--decode", "always")
    check(code != 0 and "error:" in errors and "--registry" in errors, errors)
    out, errors = node.consume("t", "-o", "json", "--registry", f"http://127.0.0.1:{free_ports(1)[0]}")
    check_equal((out.count("cannot reach the registry"), errors.count("warning")), (2, 1), out + errors)


def random_avro_type(rng, names, depth=0):
    kind = rng.choice(["int", "long", "double", "string", "bytes", "enum"] + ["record", "union", "array"] * (3 - depth))
    if kind == "enum":
        default = rng.choice([{}, {"default": "A"}])
        return {"type": kind, "name": next(names), "symbols": ["A", *rng.sample("BC", rng.randrange(3))], **default}
    if kind == "array":
        return {"type": kind, "items": random_avro_type(rng, names, depth + 1)}
    if kind == "union":
        return rng.sample(["null", "int", "double", "string"], rng.randint(1, 3))
    if kind != "record":
        return kind
    fields = [{"name": name, "type": random_avro_type(rng, names, depth + 1)} for name in rng.sample("abc", 2)]
    return record(*fields, *rng.choice([[], [{"name": "d", "type": "int", "default": 0}]]), name=next(names))


def random_json_schema(rng, depth=0):
    def inner():
        return random_json_schema(rng, depth + 1)

    keywords = {
        "type": lambda: rng.sample(["null", "integer", "number", "string", "array", "object"], rng.randint(1, 3)),
        "enum": lambda: rng.sample([None, 0, 1, 1.5, "a", True], 3),
        "required": lambda: rng.sample("ab", 1),
        **{name: lambda: rng.randrange(3) for name in ("minimum", "exclusiveMaximum", "minLength", "maxItems")},
    }
    if depth < 2:
        keywords |= {name: inner for name in ("items", "additionalProperties", "not")}
        keywords |= {name: lambda: [inner(), inner()] for name in ("anyOf", "allOf")}
        keywords["properties"] = lambda: {rng.choice("ab"): rng.choice([inner(), {"$ref": "#"}])}
        keywords["patternProperties"] = lambda: {rng.choice(["^a", "."]): inner()}
    return {name: keywords[name]() for name in rng.sample(sorted(keywords), rng.randrange(4))}


class Similar(random.Random):
    """Draws what its seed draws, except now and then."""

    def __init__(self, seed, other):
        super().__init__(seed)
        self.other = other

    def random(self):
        usual = super().random()
        return self.other.random() if self.other.random() < 0.1 else usual


def test_compatibility_is_what_other_libraries_find(world):
    rest = Node(world, schema_registry_enable="true").rest
    rng = random.Random(3)
    verdicts = set()

    def can_read(subject, reader, writer, kind):
        rest.register(subject, json.dumps(writer), schemaType=kind)
        body = {"schema": json.dumps(reader), "schemaType": kind}
        verdict = rest.ok("POST", f"/compatibility/subjects/{subject}/versions/latest", body)["is_compatible"]
        if reader != writer:
            verdicts.add((kind, verdict))
        return verdict

    avro, checker = library("avro.schema"), library("avro.compatibility")
    validator = library("jsonschema").Draft7Validator
    simple = [None, True, -1, 0, 1, 1.5, 2, "", "a", "abc", [], {}]
    samples = simple + [form for v in simple for form in ([v], [v, 1], {"a": v}, {"b": v}, {"c": v}, {"a": {"a": v}})]
    for seed in range(ROUNDS):
        reader, writer = (random_avro_type(Similar(seed, rng), (f"N{i}" for i in itertools.count())) for _ in "rw")
        result = checker.ReaderWriterCompatibilityChecker().get_compatibility(
            avro.parse(json.dumps(reader)), avro.parse(json.dumps(writer))
        )
        check_equal(
            can_read(f"avro{seed}", reader, writer, "AVRO"),
            result.compatibility is checker.SchemaCompatibilityType.compatible,
            f"{reader} reads {writer}",
        )
        reader, writer = (random_json_schema(Similar(seed, rng)) for _ in "rw")
        if can_read(f"json{seed}", reader, writer, "JSON"):
            lost = [v for v in samples if validator(writer).is_valid(v) and not validator(reader).is_valid(v)]
            check_equal(lost, [], f"values of {writer} that {reader} refuses")
        else:
            check(json.dumps(reader) != json.dumps(writer), f"{reader} reads itself")
    check_equal(len(verdicts), 4, "both verdicts occur for both types")


if __name__ == "__main__":
    main()
