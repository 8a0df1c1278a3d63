# tests/bench/bench_share.py: rows of `dev bench` for share groups.
"""The load is tests/bench/share_load.cc. It counts each record as a request, so CPU time is per record."""

import itertools
import os

from bench_report import P50, P99, Figure
from group_requests import Link, id_text

ROWS = {
    "share-1": "16 share consumers read a backlog of 200-byte records from 1 partition",
    "share-16": "the same from 16 partitions",
    "share-paced-1": "from produce to delivery at 1,000 records/s, 16 share consumers on 1 partition",
    "share-paced-16": "the same on 16 partitions",
}
RECORD_BYTES = 200
RATE, SECONDS = 1000, 4


class Rows:
    def __init__(self, bench):
        self.bench, self.numbers = bench, itertools.count()

    def measures(self):
        return {
            "share-1": lambda: self.drain(1),
            "share-16": lambda: self.drain(16),
            "share-paced-1": lambda: self.paced(1),
            "share-paced-16": lambda: self.paced(16),
        }

    def consume(self, broker, topic, partitions, **load):
        """With a new group."""
        group = f"share-{next(self.numbers)}"
        starts = [{"topic_name": topic, "partitions": [{"partition_index": index} for index in range(partitions)]}]
        with Link(broker.world, broker.port) as link:
            link.coordinator(group)
            link.succeed("AlterShareGroupOffsets", group_id=group, topics=starts)
            load |= {"topic": topic, "topic-id": id_text(link.topic_id(topic)), "partitions": partitions}
        return self.bench.measured(broker, lambda: self.bench.load("share", broker, "group_load", name=group, **load))

    def drain(self, partitions):
        brokers, topics, records = self.bench.single_nodes(), {}, {}
        load = {"batch-bytes": 16384, "record-bytes": RECORD_BYTES, "mebibytes": self.bench.mib(1024)}
        for broker in brokers.values():
            topic = topics[broker] = self.bench.topic(broker, partitions)
            self.bench.load("produce", broker, topic=topic, partitions=partitions, **load)
            with Link(broker.world, broker.port) as link:
                records[broker] = sum(link.list_offset(topic, index)[2] for index in range(partitions))
        os.sync()
        results = self.bench.compare(
            brokers,
            lambda broker: self.consume(broker, topics[broker], partitions, records=records[broker], seconds=SECONDS),
            3,
        )
        for broker, topic in topics.items():
            self.bench.delete(broker, topic)
        return results, (Figure("records_per_s", "", "records/s"), Figure("us_request", "CPU", "ns a record", 1e3))

    def paced(self, partitions):
        load = {"batch-bytes": 1, "record-bytes": RECORD_BYTES, "rate": RATE, "records": RATE * SECONDS + 1}

        def measure(broker):
            topic = self.bench.topic(broker, partitions)
            result = self.consume(broker, topic, partitions, **load)
            self.bench.delete(broker, topic)
            return result

        results = self.bench.compare(self.bench.single_nodes(), measure, 3, paced=True)
        return results, (P99, P50, Figure("us_request", "CPU", "µs a record"))
