# tests/interop/clients/with_schema_serializers.py: confluent-kafka's serializers against a registry.
"""Arguments: the URL that serializers use, the URL that deserializers use, and USER:PASSWORD."""

import json
import sys

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    SchemaRegistryError,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

MONEY = """name: "shop/money.proto" package: "shop" syntax: "proto3"
message_type { name: "Money" field { name: "cents" number: 1 type: TYPE_INT64 label: LABEL_OPTIONAL } }"""
ORDER = """name: "shop/order.proto" package: "shop" syntax: "proto3"
dependency: "shop/money.proto" dependency: "google/protobuf/timestamp.proto"
message_type { name: "Unused" }
message_type { name: "Order"
  field { name: "price" number: 1 type: TYPE_MESSAGE type_name: ".shop.Money" label: LABEL_OPTIONAL }
  field { name: "at" number: 2 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" label: LABEL_OPTIONAL } }"""


def client(url):
    return SchemaRegistryClient({"url": url, "basic.auth.user.info": sys.argv[3]})


def round_trip(topic, serializer, deserializer, value):
    context = SerializationContext(topic, MessageField.VALUE, headers=[])
    read = deserializer(serializer(value, context), context)
    assert read == value, (topic, read)
    return context


def record(name, **fields):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]})


def avro(writes, reads):
    writes.register_schema("pyavro-money", Schema(record("Money", cents="long"), "AVRO"))
    order = Schema(record("Order", price="Money"), "AVRO", [SchemaReference("Money", "pyavro-money", 1)])
    value = {"price": {"cents": 5}}
    round_trip("pyavro", AvroSerializer(writes, order), AvroDeserializer(reads), value)
    for conf in ({"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}):
        round_trip("pyavro", AvroSerializer(client(sys.argv[2]), order, conf=conf), AvroDeserializer(reads), value)
    by_header = AvroSerializer(
        writes, record("H", s="string"), conf={"schema.id.serializer": header_schema_id_serializer}
    )
    assert round_trip("pyheader", by_header, AvroDeserializer(reads), {"s": "more than an id"}).headers

    broken = Schema(record("Order", price="string"), "AVRO")
    assert not reads.test_compatibility("pyavro-value", broken)
    try:
        reads.register_schema("pyavro-value", broken)
        raise AssertionError("an incompatible schema was registered")
    except SchemaRegistryError as error:
        assert error.http_status_code == 409, error


def json_schema(writes, reads):
    text = json.dumps({"title": "Order", "type": "object", "properties": {"n": {"type": "integer"}}})
    round_trip("pyjson", JSONSerializer(text, writes), JSONDeserializer(None, schema_registry_client=reads), {"n": 1})


def protobuf(writes, reads):
    pool = descriptor_pool.Default()
    for text in (MONEY, ORDER):
        pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    value = order(price={"cents": 5}, at=timestamp_pb2.Timestamp(seconds=7))
    deserializer = ProtobufDeserializer(order, schema_registry_client=reads)
    round_trip("pyproto", ProtobufSerializer(order, writes), deserializer, value)
    for conf in ({"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}):
        round_trip("pyproto", ProtobufSerializer(order, client(sys.argv[2]), conf), deserializer, value)


def administration(writes, reads):
    writes.set_compatibility("pyjson-value", "FULL")
    assert reads.get_compatibility("pyjson-value") == "FULL"
    assert reads.get_versions("pyproto-value") == [1]
    assert reads.get_referenced_by("pyavro-money", 1) == [reads.get_latest_version("pyavro-value").schema_id]
    assert writes.delete_subject("pyjson-value") == writes.delete_subject("pyjson-value", permanent=True) == [1]
    assert "pyjson-value" not in reads.get_subjects(deleted=True)


for step in (avro, json_schema, protobuf, administration):
    step(client(sys.argv[1]), client(sys.argv[2]))
    print(step.__name__)
