# tests/interop/clients/share_reader.py: librdkafka's share consumer, until it is killed.
"""Usage: share_reader.py BOOTSTRAP GROUP TOPIC. Prints partition, offset and value. Any error ends it."""

import os
import sys

from confluent_kafka import ShareConsumer

consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": sys.argv[2]})
consumer.subscribe([sys.argv[3]])
while True:
    for message in consumer.poll(0.2):
        if message.error():
            sys.exit(str(message.error()))
        os.write(sys.stdout.fileno(), b"%d %d %s\n" % (message.partition(), message.offset(), message.value()))
