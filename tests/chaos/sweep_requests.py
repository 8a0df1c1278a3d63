# tests/chaos/sweep_requests.py: the requests of the sweep, for many partitions at once.
"""A partition is a pair of a topic and an index. No function retries."""

import base64
import functools
import hashlib
import hmac
import struct

from coordinators import compact, compact_array

import wire

MECHANISM, SALT, ITERATIONS = "SCRAM-SHA-256", b"salt of the sweep", 4096
TRANSACTION_TIMEOUT_MS = 86_400_000
TIMEOUT_MS = 5000


def int32(number):
    return struct.pack(">i", number)


def sized(data):
    return int32(len(data)) + data


def by_topic(fields):
    """Partition to what follows its index, as the usual array of topics and partitions."""
    topics = {}
    for (topic, index), rest in fields.items():
        topics.setdefault(topic, []).append(int32(index) + rest)
    return wire.array([wire.string(topic) + wire.array(items) for topic, items in topics.items()])


def by_partition(reader, take_rest):
    """The reverse of by_topic()."""
    found = {}
    for _ in range(reader.take("i")):
        topic = reader.string()
        for _ in range(reader.take("i")):
            index = reader.take("i")
            found[topic, index] = take_rest()
    return found


def take_bytes(reader):
    return reader.take(f"{max(reader.take('i'), 0)}s")


@functools.cache
def salted(password):
    return hashlib.pbkdf2_hmac("sha256", password.encode(), SALT, ITERATIONS)


class Requests(wire.Connection):
    def call(self, api, version, body):
        """The reader is positioned after the throttle time."""
        reader = self.ask(api, version, body)
        reader.take("i")
        return reader

    # ---- records ----

    def write(self, batches, transactional_id=None):
        """Partition to (error, base offset)."""
        head = wire.nullable(transactional_id) + struct.pack(">hi", -1, TIMEOUT_MS)
        reader = self.ask(wire.PRODUCE, 7, head + by_topic({p: sized(batch) for p, batch in batches.items()}))
        return by_partition(reader, lambda: reader.take("hqqq")[:2])

    def offsets(self, timestamps):
        """Partition to (error, offset)."""
        fields = {p: struct.pack(">q", timestamp) for p, timestamp in timestamps.items()}
        reader = self.call(wire.LIST_OFFSETS, 2, struct.pack(">ib", -1, 0) + by_topic(fields))
        return by_partition(reader, lambda: reader.take("hqq")[::2])

    def read(self, offsets, committed, max_bytes=1 << 20):
        """Partition to (error, high watermark, last stable offset, aborted transactions, bytes)."""
        fields = {p: struct.pack(">qqi", offset, -1, max_bytes) for p, offset in offsets.items()}
        reader = self.call(wire.FETCH, 6, struct.pack(">iiiib", -1, 100, 1, 1 << 24, committed) + by_topic(fields))
        return by_partition(
            reader, lambda: (*reader.take("hqq8x"), reader.array(lambda: reader.take("qq")), take_bytes(reader))
        )

    def delete_records(self, offsets):
        """Partition to error."""
        fields = {p: struct.pack(">q", offset) for p, offset in offsets.items()}
        reader = self.call(21, 1, by_topic(fields) + int32(TIMEOUT_MS))
        return by_partition(reader, lambda: reader.take("qh")[1])

    # ---- coordinators ----

    def init_producer(self, name):
        """(error, producer id, epoch)."""
        return self.call(22, 1, wire.string(name) + int32(TRANSACTION_TIMEOUT_MS)).take("hqh")

    def add_to_transaction(self, name, producer, partitions):
        body = wire.string(name) + struct.pack(">qh", *producer) + by_topic(dict.fromkeys(partitions, b""))
        reader = self.call(24, 1, body)
        return max(by_partition(reader, lambda: reader.take("h")).values())

    def end_transaction(self, name, producer, commit):
        return self.call(26, 1, wire.string(name) + struct.pack(">qhb", *producer, commit)).take("h")

    def find_coordinator(self, kind):
        """The error. The first such request creates the coordinators' topic."""
        return self.call(10, 1, wire.string("any") + bytes([kind])).take("h")

    def commit_offsets(self, group, offsets):
        fields = {p: struct.pack(">q", offset) + wire.string("") for p, offset in offsets.items()}
        reader = self.call(8, 5, wire.string(group) + int32(-1) + wire.string("") + by_topic(fields))
        return max(by_partition(reader, lambda: reader.take("h")).values())

    def committed_offsets(self, group):
        """(error, partition to offset)."""
        reader = self.call(9, 3, wire.string(group) + int32(-1))
        found = by_partition(reader, lambda: (reader.take("q"), reader.string(), reader.take("h"))[0])
        return reader.take("h"), found

    # ---- metadata ----

    def create(self, topic, partitions, replicas, configs):
        assignment = [int32(index) + wire.array([int32(n) for n in replicas]) for index in range(partitions)]
        pairs = [wire.string(key) + wire.string(str(value)) for key, value in configs.items()]
        item = wire.string(topic) + struct.pack(">ih", -1, -1) + wire.array(assignment) + wire.array(pairs)
        reader = self.call(wire.CREATE_TOPICS, 4, wire.array([item]) + int32(60_000) + b"\0")
        reader.take("i")
        reader.string()
        return reader.take("h")

    def configure(self, topic, configs):
        pairs = [wire.string(key) + b"\0" + wire.string(str(value)) for key, value in configs.items()]
        return self.call(44, 0, wire.array([b"\2" + wire.string(topic) + wire.array(pairs)]) + b"\0").take("ih")[1]

    def reorder(self, partitions, replicas):
        """The result shows in the metadata."""
        order = compact_array([int32(n) for n in replicas])
        for topic in {topic for topic, _ in partitions}:
            items = [int32(index) + order + b"\0" for name, index in partitions if name == topic]
            body = int32(TIMEOUT_MS) + compact_array([compact(topic) + compact_array(items) + b"\0"]) + b"\0"
            self.ask(45, 0, body, header=2)

    def elect_preferred(self, partitions):
        """The result shows in the metadata."""
        self.ask(43, 1, b"\0" + by_topic(dict.fromkeys(partitions, b"")) + int32(TIMEOUT_MS))

    # ---- security ----

    @staticmethod
    def _read_acl(topic):
        return b"\2" + wire.string(topic) + b"\3" + wire.string("User:alice") + wire.string("*") + b"\3\3"

    def allow_reading(self, topic):
        return self.call(30, 1, wire.array([self._read_acl(topic)])).take("ih")[1]

    def revoke_reading(self, topic):
        return self.call(31, 1, wire.array([self._read_acl(topic)])).take("ih")[1]

    def acls(self):
        """(error, the set of (resource, principal, host, operation, permission))."""
        anything = b"\1" + wire.nullable(None)
        reader = self.call(29, 1, anything + anything + wire.nullable(None) + b"\1\1")
        error, _, found = reader.take("h"), reader.string(), set()
        for _ in range(reader.take("i")):
            _, name, _ = reader.take("b"), reader.string(), reader.take("b")
            found.update(reader.array(lambda n=name: (n, reader.string(), reader.string(), *reader.take("bb"))))
        return error, found

    def set_password(self, user, password):
        secrets = b"".join(bytes([len(data) + 1]) + data for data in (SALT, salted(password)))
        item = compact(user) + b"\1" + int32(ITERATIONS) + secrets + b"\0"
        reader = self.ask(51, 0, compact_array([]) + compact_array([item]) + b"\0", header=2)
        return reader.take(f"biBB{len(user)}sh")[-1]

    def logs_in(self, user, password):
        def exchange(text):
            reader = self.ask(36, 0, sized(text.encode()))
            error, _ = reader.take("h"), reader.string()
            return None if error else take_bytes(reader).decode()

        self.ask(17, 1, wire.string(MECHANISM))
        first = f"n={user},r=sweep"
        challenge = exchange(f"n,,{first}")
        if challenge is None:
            return False
        final = f"c=biws,{challenge.split(',')[0]}"
        key = hmac.digest(salted(password), b"Client Key", "sha256")
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
        return exchange(f"{final},p={proof}") is not None
