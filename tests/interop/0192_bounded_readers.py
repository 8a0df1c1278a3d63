#!/usr/bin/env python3
# tests/interop/0192_bounded_readers.py: a small batch that decompresses to much more is read in bounded memory.
"""Each batch has under 1 MB, and decompresses to twice the memory that a reader may take."""

import base64
import gzip
import json
import pathlib
import re
import struct
import sys
import zlib

from cluster import QUICK, SECONDS, Cluster, batches_of
from harness import check, check_equal, command, main, wait_for
from record_fixtures import Record, sized

import wire

MIB = 1 << 20
BOUND_MIB = 96
GZIP = 1
HEADERS = 2_000_000  # empty ones, in one record
COMPACTED = {"cleanup_policy": "compact", "segment_ms": 100, "min_cleanable_dirty_ratio": 0.01}
# A process inherits the peak of its parent, so a small parent starts the command. It also counts the output.
MEASURE = """import resource, subprocess, sys
child = subprocess.Popen(sys.argv[1:], stdout=subprocess.PIPE)
size = sum(map(len, iter(lambda: child.stdout.read(1 << 16), b"")))
print(child.wait(), size, resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10)"""


def gzip_batch(keys, value_bytes):
    compressor, payload = zlib.compressobj(wbits=31), []
    for delta, key in enumerate(keys):
        head = b"\0\0" + wire.varint(delta) + sized(key) + wire.varint(value_bytes)
        payload.append(compressor.compress(wire.varint(len(head) + value_bytes + 1) + head))
        payload += (compressor.compress(b"x" * min(MIB, value_bytes - at)) for at in range(0, value_bytes, MIB))
        payload.append(compressor.compress(b"\0"))
    return wire.batch(keys, attributes=GZIP, payload=b"".join(payload) + compressor.flush())


def many_records():
    """2,000 records of 100 kB. The first two have the same key."""
    return gzip_batch([b"0", *(b"%d" % number for number in range(1999))], 100_000)


def peak_mib(node):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]) >> 10


def test_compaction(world):
    world.only_millrace()
    cluster = Cluster(world, 1, log_cleaner_backoff_ms=200, log_cleaner_dedupe_buffer_size=4 * MIB, **QUICK)
    batches = {"many": (many_records(), 1999), "huge": (gzip_batch([b"key", b"key"], 2 * BOUND_MIB * MIB), 1)}
    before = peak_mib(cluster.nodes[1])
    for topic, (batch, kept) in batches.items():
        cluster.create(topic, **COMPACTED)
        cluster.produce(topic, batch)
        later = struct.unpack_from(">q", batch, 35)[0] + 1000
        cluster.produce(topic, wire.batch([b""], payload=sized(b"\0\0\0" + sized(b"k") * 2 + b"\0"), timestamp=later))

        def is_compacted(topic=topic, kept=kept):
            _, data = cluster.ask_leader(topic, 0, lambda connection: connection.fetch(topic, 0))
            return struct.unpack_from(">i", next(batches_of(data))[2], 57)[0] == kept

        wait_for(is_compacted, f"the compaction of {topic}", SECONDS)
        grown = peak_mib(cluster.nodes[1]) - before
        check(grown < BOUND_MIB, f"the compaction of {topic} took {grown} MiB")
    read = cluster.kcat("-C", "-t", "many", "-c", 1999, "-f", "%o %k %S\n").splitlines()
    check_equal(read, [f"{key + 1} {key} 100000" for key in range(1999)], "the records that stay")


def test_commands(world):
    world.only_millrace()
    cluster = Cluster(world, 1, **QUICK)
    cluster.create("t")
    cluster.produce("t", many_records())
    cluster.create("headers")
    record = b"\0\0\0" + sized(None) * 2 + wire.varint(HEADERS) + b"\0\1" * HEADERS
    cluster.produce("headers", wire.batch([b""], attributes=GZIP, payload=gzip.compress(sized(record))))
    folder = cluster.nodes[1].data / "t-0"
    segment = folder / f"{0:020}.log"
    for words, printed in (
        (["consume", "t", "--exit", "-b", cluster.servers], 2000 * 100_000),
        (["consume", "t", "--exit", "--contains", "absent", "-b", cluster.servers], 0),
        (["log", "dump", segment, "--print-data-log"], 2000 * 100_000),
        (["log", "dump", segment, "--print-data-log", "-o", "json"], 2000 * 100_000),
        (["log", "verify", folder], 1),
        (["consume", "headers", "--exit", "-o", "json", "-b", cluster.servers], 20 * HEADERS),
        (["consume", "headers", "--exit", "--events", "-b", cluster.servers], 20 * HEADERS),
        (["log", "dump", folder.with_name("headers-0") / segment.name, "--deep-iteration", "-o", "json"], HEADERS),
    ):
        said = command([sys.executable, "-c", MEASURE, world.millrace, *words], timeout=SECONDS)
        code, size, peak = map(int, said.split())
        check(code == 0 and size >= printed and peak < BOUND_MIB, f"{words}: exit {code}, {size} bytes, {peak} MiB")


def test_a_record_that_is_printed_in_pieces_stays_whole(world):
    world.only_millrace()
    cluster = Cluster(world, 1, **QUICK)
    cluster.create("t")
    text, binary = 'a"€🔑\n' * 20_000, bytes(range(256)) * 500
    cluster.append("t", [Record(binary, text.encode(), ((b"\xff", None), (b"h", b"v")))])
    record = json.loads(cluster.run("consume", "t", "--exit", "-o", "json"))
    check(record["value"] == text and base64.b64decode(record["keyBase64"]) == binary, "the key and the value")
    headers = [{"key": "\ufffd", "keyBase64": "/w==", "value": None}, {"key": "h", "value": "v"}]
    check_equal(record["headers"], headers, "the headers")


if __name__ == "__main__":
    main()
