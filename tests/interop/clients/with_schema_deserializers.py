# tests/interop/clients/with_schema_deserializers.py: confluent-kafka's deserializers print a topic as JSON.
"""Arguments: the bootstrap servers, the registry's URL, USER:PASSWORD, and topics named avro, protobuf or json."""

import json
import sys

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format

ORDER = """name: "order.proto" syntax: "proto3" message_type { name: "Unused" }
message_type { name: "Order" field { name: "n" number: 1 type: TYPE_INT32 label: LABEL_OPTIONAL } }"""

servers, url, user_info, *topics = sys.argv[1:]
registry = SchemaRegistryClient({"url": url, "basic.auth.user.info": user_info})
descriptor_pool.Default().Add(text_format.Parse(ORDER, descriptor_pb2.FileDescriptorProto()))
order = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName("Order"))
readers = {
    "avro": AvroDeserializer(registry),
    "json": JSONDeserializer(None, schema_registry_client=registry),
    "protobuf": lambda *both: json_format.MessageToDict(ProtobufDeserializer(order, None, registry)(*both)),
}
consumer = Consumer({"bootstrap.servers": servers, "group.id": "none", "enable.auto.commit": False})
for topic in topics:
    consumer.assign([TopicPartition(topic, 0, 0)])
    message = consumer.poll(60)
    parts = ((message.key(), MessageField.KEY), (message.value(), MessageField.VALUE))
    print(json.dumps([readers[topic](data, SerializationContext(topic, field)) for data, field in parts], default=str))
consumer.close()
