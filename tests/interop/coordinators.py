# tests/interop/coordinators.py: requests to group and transaction coordinators.
"""Unlike a client library these functions never retry and never look for another coordinator, so a test
decides which node gets a request and sees its error code."""

import struct

from harness import check_equal, wait_for

import wire

GROUP, TRANSACTION = 0, 1
RETRIABLE = (14, 15, 16, 51)  # loading, not available, not the coordinator, concurrent transactions


def compact(text):
    """A string of a flexible version, below 127 bytes."""
    return b"\0" if text is None else bytes([len(text) + 1]) + text.encode()


def compact_array(items):
    return bytes([len(items) + 1]) + b"".join(items)


class Client(wire.Connection):
    """One connection to one node; closed when the test ends."""

    def __init__(self, world, node):
        super().__init__(node.port, timeout=60)
        world.at_end(self.socket.close)

    def ask_flexible(self, api, version, body):
        """The reader is positioned after the throttle time."""
        reader = self.ask(api, version, body + b"\0", header=2)
        reader.take("bi")
        return reader

    def assign(self, topic, replicas):
        """Creates a topic of one partition."""
        part = struct.pack(">i", 0) + wire.array([struct.pack(">i", i) for i in replicas])
        item = wire.string(topic) + struct.pack(">ih", -1, -1) + wire.array([part]) + wire.array([])
        reader = self.ask(wire.CREATE_TOPICS, 4, wire.array([item]) + struct.pack(">ib", 30000, 0))
        reader.take("ii")
        reader.string()
        return reader.take("h")

    def state(self, topic):
        """The leader and the sorted ISR of partition 0."""
        partitions = self.metadata([topic])["topics"][topic][1]
        return (partitions[0][2], sorted(partitions[0][4])) if partitions else (-1, [])

    def active_controller(self):
        reader = self.ask(
            55, 0, compact_array([compact("__cluster_metadata") + compact_array([bytes(5)]) + b"\0"]) + b"\0", header=2
        )
        reader.take("bhB19sB")
        return reader.take("ihi")[2]

    def coordinator(self, key, kind):
        """The node's id, or -1."""
        reader = self.ask(10, 1, wire.string(key) + bytes([kind]))
        reader.take("ih")
        reader.string()
        return reader.take("i")

    def stable_offset(self, topic):
        """The last stable offset of partition 0, or -1."""
        reader = self.ask(
            wire.LIST_OFFSETS,
            2,
            struct.pack(">ib", -1, 1) + wire.array([wire.string(topic) + wire.array([struct.pack(">iq", 0, -1)])]),
        )
        reader.take("ii")
        reader.string()
        return reader.take("iihqq")[4]

    def init_producer(self, name):
        """(producer id, epoch), or None after an error."""
        _, error, *producer = self.ask(22, 1, wire.string(name) + struct.pack(">i", 120000)).take("ihqh")
        return None if error else tuple(producer)

    def add_partition(self, name, producer, topic):
        reader = self.ask(
            24,
            1,
            wire.string(name)
            + struct.pack(">qh", *producer)
            + wire.array([wire.string(topic) + wire.array([struct.pack(">i", 0)])]),
        )
        return self.first_error(reader)

    def produce_in(self, name, producer, topic, sequence=0):
        records = wire.batch([b"value"], attributes=0x10, producer=(*producer, sequence))
        reader = self.ask(
            wire.PRODUCE,
            8,
            wire.string(name)
            + struct.pack(">hi", -1, 30000)
            + wire.array([wire.string(topic) + wire.array([struct.pack(">ii", 0, len(records)) + records])]),
        )
        reader.take("i")
        reader.string()
        return reader.take("iih")[2]

    def send_commit(self, name, producer):
        self.request(26, 1, wire.string(name) + struct.pack(">qhb", *producer, 1))

    def commit_error(self):
        return self.response()[1].take("ih")[1]

    def commit(self, name, producer):
        self.send_commit(name, producer)
        return self.commit_error()

    def begin_and_write(self, name, producer, topic, leader, sequence=0):
        """Adds partition 0 to the transaction here, and writes one record through `leader`."""
        wait_for(lambda: self.add_partition(name, producer, topic) == 0, f"{topic} to be added")
        wait_for(lambda: leader.produce_in(name, producer, topic, sequence) == 0, f"a record in {topic}")

    @staticmethod
    def first_error(reader):
        """Of the first partition of a response with a throttle time, topics and partitions."""
        reader.take("ii")
        reader.string()
        return reader.take("iih")[2]

    def send_offset(self, group, topic, offset, generation=-1, member=""):
        part = struct.pack(">iq", 0, offset) + wire.string("")
        self.request(
            8,
            5,
            wire.string(group)
            + struct.pack(">i", generation)
            + wire.string(member)
            + wire.array([wire.string(topic) + wire.array([part])]),
        )

    def offset_error(self):
        return self.first_error(self.response()[1])

    def commit_offset(self, *arguments, **options):
        self.send_offset(*arguments, **options)
        return self.offset_error()

    def committed(self, group, topic):
        """(error of the group, offset of partition 0)."""
        reader = self.ask(
            9, 3, wire.string(group) + wire.array([wire.string(topic) + wire.array([struct.pack(">i", 0)])])
        )
        reader.take("i")
        topics = reader.array(
            lambda: (reader.string(), reader.array(lambda: (reader.take("iq")[1], reader.string(), reader.take("h"))))
        )
        return reader.take("h"), topics[0][1][0][0] if topics else -1

    def join(self, group, member="", protocol_type="consumer", subscription=b"\0\0\0\0\0\0\xff\xff\xff\xff"):
        """JoinGroup v5; returns (error, generation, member id)."""
        protocol = wire.string("range") + struct.pack(">i", len(subscription)) + subscription
        reader = self.ask(
            11,
            5,
            wire.string(group)
            + struct.pack(">ii", 60000, 60000)
            + wire.string(member)
            + wire.nullable(None)
            + wire.string(protocol_type)
            + wire.array([protocol]),
        )
        _, error, generation = reader.take("ihi")
        return error, generation, [reader.string() for _ in range(3)][2]

    def become_member(self, group):
        """Joins a classic group alone; returns (generation, member id)."""
        member = wait_for(lambda: self.join(group)[2], "a member id")
        error, generation, _ = self.join(group, member)
        check_equal(error, 0, "JoinGroup")
        synced = self.ask(
            14, 1, wire.string(group) + struct.pack(">i", generation) + wire.string(member) + wire.array([])
        )
        check_equal(synced.take("ih")[1], 0, "SyncGroup")
        return generation, member

    def join_consumer(self, group, topic):
        """The first ConsumerGroupHeartbeat of a member; returns (error, whether it has a message)."""
        reader = self.ask_flexible(
            68,
            1,
            compact(group)
            + compact("member-1")
            + struct.pack(">i", 0)
            + b"\0\0"
            + struct.pack(">i", 60000)
            + compact_array([compact(topic)])
            + b"\0\0\1",
        )
        error, message = reader.take("hB")
        return error, message != 0

    def delete_group(self, group):
        reader = self.ask(42, 1, wire.array([wire.string(group)]))
        reader.take("ii")
        reader.string()
        return reader.take("h")

    def group_types(self):
        """ListGroups v5: id to (type, protocol type, state); None after an error."""
        reader = self.ask_flexible(16, 5, b"\1\1")
        error, count = reader.take("hB")
        groups = {}
        for _ in range(count - 1):
            name, protocol_type, state, kind = (reader.take(f"{reader.take('B') - 1}s").decode() for _ in range(4))
            reader.take("B")
            groups[name] = kind, protocol_type, state
        return None if error else groups
