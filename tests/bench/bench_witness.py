# tests/bench/bench_witness.py: `dev bench witness BINARY`; what the checks of a log's other files cost.
"""BINARY is a release without these checks. Each line has the values of all rounds."""

import re
import shlex
import struct
import time

import coordinators
from bench_damage import show
from bench_disk import MIB, OLD, forget_pages
from harness import READY_SECONDS, check, check_equal, command, wait_for

import wire

SEGMENTS = 1000
PARTITIONS = 10_000
PARTITIONS_A_TOPIC = 2_500  # the controller refuses one topic of all the partitions
PARTITIONS_A_REQUEST = 500
TRANSACTION_MEBIBYTES = 512
ABORTS_A_LOAD = 20
FETCH_BYTES = MIB
POLL_SECONDS = 0.001
COUNTED_REQUESTS = 2000


def start_seconds(broker):
    broker.stop()
    began = time.monotonic()
    broker.start(wait=False)
    # The pauses of wait_for are a fifth of such a start.
    while not broker.ready():
        check(time.monotonic() - began < READY_SECONDS, "the broker does not start")
        time.sleep(POLL_SECONDS)
    return time.monotonic() - began


def abort_one(client, topic):
    producer = wait_for(lambda: client.init_producer("aborting"), "a producer id")
    client.begin_and_write("aborting", producer, topic, client)
    client.ask(26, 1, wire.string("aborting") + struct.pack(">qhb", *producer, 0))


def write_transactions(bench, broker):
    topic = bench.topic(broker, 1, [("segment.bytes", str(64 * MIB))])
    client = coordinators.Client(bench.worlds[broker.kind], broker)
    while sum(path.stat().st_size for path in broker.data.glob(f"{topic}-0/*.log")) < TRANSACTION_MEBIBYTES * MIB:
        load = {"topic": topic, "partitions": 1, "producers": 4, "milliseconds": 200, "commit-batches": 20}
        bench.load("txn", broker, "group_load", name=topic, **load)
        for _ in range(ABORTS_A_LOAD):
            abort_one(client, topic)
    wait_for(lambda: client.stable_offset(topic) == client.list_offset(topic)[2], "the last marker")
    return topic


def fetch_committed(connection, topic, offset, buffer):
    """The offset after the whole batches, and their bytes. It copies no record, or the client would be the limit."""
    part = wire.array([struct.pack(">iqi", 0, offset, FETCH_BYTES)])
    body = struct.pack(">iiiib", -1, 500, 1, FETCH_BYTES, 1) + wire.array([wire.string(topic) + part])
    connection.request(wire.FETCH, 4, body)
    size, got = struct.unpack(">i", connection.exactly(4))[0], 0
    while got < size:
        got += connection.socket.recv_into(buffer[got:size])
    at = 4 + 4 + 4 + 2 + len(topic) + 4
    _, error, _, _, aborted = struct.unpack_from(">ihqqi", buffer, at)
    assert error == 0, f"Fetch at {offset} gets error {error}"
    first = at = at + 26 + 16 * max(aborted, 0) + 4
    while at + 27 <= size and (end := at + 12 + struct.unpack_from(">i", buffer, at + 8)[0]) <= size:
        offset = struct.unpack_from(">q", buffer, at)[0] + struct.unpack_from(">i", buffer, at + 23)[0] + 1
        at = end
    return offset, at - first


def cold_transactions(bench):
    brokers = bench.single_nodes()
    topics = {broker: write_transactions(bench, broker) for broker in brokers.values()}
    buffer = memoryview(bytearray(2 * FETCH_BYTES))

    def megabytes_a_second(broker):
        broker.stop()
        forget_pages(broker.data, topics[broker])
        with wire.Connection(broker.start().port) as connection:
            wait_for(lambda: connection.list_offset(topics[broker])[0] == 0, "a leader")
            end, offset, total = connection.list_offset(topics[broker])[2], 0, 0
            began = time.monotonic()
            while offset < end:
                offset, size = fetch_committed(connection, topics[broker], offset, buffer)
                total += size
        return total / (time.monotonic() - began) / 1e6

    show("read_committed from a cold log in MB/s", bench.alternate(brokers, megabytes_a_second))


def starts(bench):
    brokers = bench.single_nodes()
    for broker in brokers.values():
        topic = bench.topic(broker, 4, [("segment.bytes", str(MIB))])
        bench.load("produce", broker, topic=topic, partitions=4, mebibytes=SEGMENTS, **OLD)
    show(f"start with {SEGMENTS} segments in s", bench.alternate(brokers, start_seconds))
    records = wire.batch([b"value"])
    for broker in brokers.values():
        for _ in range(PARTITIONS // PARTITIONS_A_TOPIC):
            topic = bench.topic(broker, PARTITIONS_A_TOPIC)
            with wire.Connection(broker.port, timeout=60) as connection:
                for first in range(0, PARTITIONS_A_TOPIC, PARTITIONS_A_REQUEST):
                    errors = connection.produce_many(topic, records, range(first, first + PARTITIONS_A_REQUEST))
                    assert not any(errors.values()), errors
    show(f"and with {PARTITIONS} partitions in s", bench.alternate(brokers, start_seconds))


def under_callgrind(bench, kind):
    broker = bench.new(kind, shards="1").format()
    program = shlex.quote(str(broker.millrace or broker.world.millrace))
    broker.millrace = broker.directory / "counted"
    broker.millrace.write_text(
        f'#!/bin/sh\nexec valgrind --tool=callgrind --callgrind-out-file=counts {program} "$@"\n'
    )
    broker.millrace.chmod(0o755)
    return broker.start()


def instructions_of(broker, request):
    """Of the whole process in user space, for each request."""
    request(0)
    command(["vgdb", f"--pid={broker.process.pid}", "zero"])
    for number in range(COUNTED_REQUESTS):
        request(number)
    command(["vgdb", f"--pid={broker.process.pid}", "dump"])
    [dump] = broker.directory.glob("counts.*")
    total = int(re.search(r"^summary: (\d+)", dump.read_text(), re.M)[1])
    dump.unlink()
    return total / COUNTED_REQUESTS / 1000


def instructions(bench):
    brokers = bench.use("counted", lambda kind: under_callgrind(bench, kind))
    topics = {broker: bench.topic(broker, 1) for broker in brokers.values()}
    records = wire.batch([bytes(1024)])
    requests = {
        "produce": lambda connection, topic, _: connection.produce(topic, records),
        "fetch": lambda connection, topic, offset: connection.fetch(topic, offset, max_bytes=16 * len(records)),
    }
    for name, ask in requests.items():

        def thousands(broker, name=name, ask=ask):
            with wire.Connection(broker.port) as connection:
                return instructions_of(broker, lambda n: check_equal(ask(connection, topics[broker], n)[0], 0, name))

        show(f"thousand instructions of a {name}", bench.alternate(brokers, thousands, 3), digits=4)


def run(bench):
    bench.measuring = "damage"
    instructions(bench)
    bench.drop_all()
    cold_transactions(bench)
    bench.drop_all()
    starts(bench)
