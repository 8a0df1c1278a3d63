# tests/chaos/sweep_truth.py: what the cluster has acknowledged, and how a consumer's records differ from it.
"""Nothing here talks to a node."""

import collections
import dataclasses
import functools
import struct

from record_fixtures import BATCH_HEADER_BYTES

import wire

COMMITTED, ABORTED, OPEN = "committed", "aborted", "open"
TRANSACTIONAL_BIT, CONTROL_BIT = 0x10, 0x20


class CorruptBatch(Exception):
    """A fetch has returned bytes that no producer wrote."""


@dataclasses.dataclass
class Written:
    key: bytes | None
    value: bytes | None
    timestamp: int = -1
    state: str = COMMITTED
    writer: str | None = None  # its transactional id


@dataclasses.dataclass
class Log:
    """One partition."""

    compacted: bool = False
    internal: bool = False  # the brokers write to it, so only its records up to `end` are known
    start: int = 0
    end: int = 0  # after the last acknowledged record; markers may follow
    records: dict[int, Written] = dataclasses.field(default_factory=dict)
    sequences: dict[tuple[int, int], int] = dataclasses.field(default_factory=dict)  # the next, by id and epoch
    last_batch: tuple[bytes, int] | None = None  # outside transactions, and its offset
    in_doubt: bool = False  # a write is not acknowledged yet
    cleaner_runs: bool = False

    def stable_end(self):
        """Where a read_committed consumer must get to."""
        return min((o for o, record in self.records.items() if record.state == OPEN), default=self.end)

    def differences(self, got, position, committed):
        """`got` maps the offsets that a consumer got below `position` to (key, value). Returns sentences."""
        faults = collections.Counter()
        for offset, content in got.items():
            record = self.records.get(offset)
            if record is None:
                faults["records that nobody wrote"] += offset < self.end or not (self.internal or self.in_doubt)
            elif content != (record.key, record.value):
                faults["changed records"] += 1
            elif committed and record.state != COMMITTED and not (record.state == OPEN and self.in_doubt):
                faults[f"records of {record.state} transactions"] += 1
        due = {o: r for o, r in self.records.items() if self.start <= o < position}
        if self.compacted:
            faults += self._key_faults(got, due, committed and position >= self.end)
        else:
            faults["lost records"] = sum(o not in got for o, r in due.items() if r.state == COMMITTED or not committed)
        return [f"{what}: {count}" for what, count in faults.items() if count]

    def _key_faults(self, got, due, is_whole):
        """The cleaner may have removed any record but the last committed value of a key."""
        last = {record.key: offset for offset, record in self.records.items() if record.state == COMMITTED}
        served = {key: (offset, value) for offset, (key, value) in got.items()}
        faults = collections.Counter()
        for key, offset in last.items():
            served_at, value = served.get(key, (-1, None))
            if self.records[offset].value is None:
                faults["deleted keys that are back"] += is_whole and served_at < offset and value is not None
            elif offset in due and offset not in got:
                faults["lost records"] += not self.internal or (is_whole and served_at < self.end)
        return faults


@dataclasses.dataclass
class Truth:
    logs: dict[tuple[str, int], Log] = dataclasses.field(default_factory=dict)
    producers: dict[str, tuple[int, int]] = dataclasses.field(default_factory=dict)  # by transactional id
    group_offsets: dict[str, dict] = dataclasses.field(default_factory=dict)
    schemas: dict[int, str] = dataclasses.field(default_factory=dict)
    acls: set = dataclasses.field(default_factory=set)
    password: str = ""
    clock: int = 0  # the timestamp of the last batch

    def partitions(self, *topics):
        return [partition for partition in self.logs if partition[0] in topics]


@functools.cache
def parsed(batch):
    """(offset delta, key, value) of each record. `batch` begins at the magic byte, so equal batches of different
    partitions are parsed once. Python's checksum would otherwise take most of a trial's time."""
    if batch[0] != 2 or wire.crc32c(batch[5:]) != int.from_bytes(batch[1:5], "big"):
        raise CorruptBatch("a batch that fails its checksum")
    at = BATCH_HEADER_BYTES - 16

    def number():
        nonlocal at
        value = shift = 0
        while True:
            byte, at = batch[at], at + 1
            value, shift = value | (byte & 0x7F) << shift, shift + 7
            if byte < 0x80:
                return value >> 1 ^ -(value & 1)

    def data():
        nonlocal at
        size = number()
        at += max(size, 0)
        return None if size < 0 else batch[at - size : at]

    records = []
    while at < len(batch):
        end = number() + at
        _attributes, _timestamp = number(), number()
        records.append((number(), data(), data()))
        at = end
    return records


class Consumer:
    """The position and the records of one consumer of one partition. It drops aborted records as Java's does."""

    def __init__(self, position, committed):
        self.position, self.committed, self.got = position, committed, {}

    def take(self, data, aborted):
        pending, aborting, at = sorted(aborted, key=lambda pair: -pair[1]), set(), 0
        while at + BATCH_HEADER_BYTES <= len(data):
            first, size, attributes, delta, producer = struct.unpack_from(">qi9xhi16xq", data, at)
            if size < BATCH_HEADER_BYTES - 12:
                raise CorruptBatch("bytes that are no batch")
            if at + 12 + size > len(data):
                return
            records, at = parsed(data[at + 16 : at + 12 + size]), at + 12 + size
            while pending and pending[-1][1] <= first + delta:
                aborting.add(pending.pop()[0])
            if attributes & CONTROL_BIT:
                if records and records[0][1][2:4] == b"\0\0":
                    aborting.discard(producer)
            elif not (self.committed and attributes & TRANSACTIONAL_BIT and producer in aborting):
                self.got.update({first + d: (key, value) for d, key, value in records if first + d >= self.position})
            self.position = max(self.position, first + delta + 1)
