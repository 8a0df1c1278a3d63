#!/usr/bin/env python3
# tests/interop/0090_shards.py: connections go to the shard that owns what they ask for.
"""Nodes of several shards: plain connections and encrypted ones move while they work, and lose nothing."""
import importlib
import re
import socket
import ssl
import struct
import typing
import urllib.request

from harness import Broker, World, check, check_equal, free_ports, main, wait_for

import wire

tls = importlib.import_module("0076_tls")

COUNT = re.compile(r'_connection_count\{listener="(\w+)",networkProcessor="(\d+)"\} (\d+)')


class Sealed(wire.Connection):
    """The same over TLS."""

    def __init__(self, port: int, authority: typing.Any) -> None:
        super().__init__(port)
        context = ssl.create_default_context(cafile=str(authority.certificate))
        self.socket: socket.socket = context.wrap_socket(self.socket, server_hostname="localhost")


def on_shards(admin_port: int, listener: str) -> list[int]:
    """How many connections each shard serves."""
    with urllib.request.urlopen(f"http://127.0.0.1:{admin_port}/metrics", timeout=20) as answer:
        found = COUNT.findall(answer.read().decode())
    return [int(count) for name, _, count in sorted(found, key=lambda line: int(line[1])) if name == listener]


def parts_asked(admin_port: int) -> dict[str, int]:
    with urllib.request.urlopen(f"http://127.0.0.1:{admin_port}/metrics", timeout=20) as answer:
        found = re.findall(r'millrace_partition_requests_total\{shard="(\w+)"\} (\d+)', answer.read().decode())
    return {shard: int(count) for shard, count in found}


def write_until_together(node: Broker, admin_port: int, listener: str, connections: list[wire.Connection]) -> None:
    """All write into one partition, several requests ahead of their answers, until one shard serves them all. One
    after the other, so that the node has time: busy shards keep what they have."""
    written: list[list[int]] = [[] for _ in connections]

    def write(number: int) -> None:
        connection, sent = connections[number], len(written[number])
        for ahead in range(5):
            records = wire.batch([b"%d:%d." % (number, sent + ahead)])
            part = wire.array([wire.string("t") + wire.array([struct.pack(">ii", 0, len(records)) + records])])
            connection.request(wire.PRODUCE, 8, wire.nullable(None) + struct.pack(">hi", 1, 10000) + part)
        for _ in range(5):
            reader = connection.response()[1]
            written[number] += reader.array(lambda r=reader: (r.string(), r.array(lambda: one_answer(r))))[0][1]

    def together() -> bool:
        for _ in range(20):
            for number in range(len(connections)):
                write(number)
        return max(on_shards(admin_port, listener)) == len(connections)

    wait_for(together, "one shard to serve all", 60)
    with wire.Connection(node.port) as reader:
        for number, offsets in enumerate(written):
            check_equal(offsets, sorted(offsets), f"order of connection {number}")
            for sent in (0, len(offsets) // 2, len(offsets) - 1):
                check(b"%d:%d." % (number, sent) in reader.fetch("t", offsets[sent])[2], f"record {sent} of {number}")


def one_answer(reader: wire.Reader) -> int:
    _, error, offset, *_ = reader.take("ihqqq")
    reader.array(lambda: (reader.take("i"), reader.string()))
    reader.string()
    check_equal(error, 0, "error of a Produce")
    return int(offset)


def test_connections_move_to_their_partition(world: World) -> None:
    admin_port = free_ports(1)[0]
    node = world.broker(shards=3, admin_listeners=f"http://127.0.0.1:{admin_port}")
    connections = [wire.Connection(node.port) for _ in range(3)]
    check_equal(connections[0].create_topic("t")[0], 0, "create")
    check_equal(on_shards(admin_port, "PLAINTEXT"), [1, 1, 1], "where they begin")
    write_until_together(node, admin_port, "PLAINTEXT", connections)
    before = parts_asked(admin_port)
    check(before["other"] > 0, "requests that crossed")
    for connection in connections:
        connection.produce("t", wire.batch([b"at home"]))
    check_equal(parts_asked(admin_port), {"own": before["own"] + 3, "other": before["other"]}, "none does any more")
    for connection in connections:
        connection.socket.close()
    wait_for(lambda: on_shards(admin_port, "PLAINTEXT") == [0, 0, 0], "their places to be free")


def test_encrypted_connections_move(world: World) -> None:
    authority = tls.Authority(world.folder)
    admin_port = free_ports(1)[0]
    node, port = tls.node_with_tls(world, authority.sign("node"), authority, shards="2",
                                   admin_listeners=f"http://127.0.0.1:{admin_port}")
    with wire.Connection(node.port) as connection:
        check_equal(connection.create_topic("t")[0], 0, "create")
    connections = [Sealed(port, authority) for _ in range(4)]
    write_until_together(node, admin_port, "TLS", connections)
    for connection in connections:
        connection.socket.close()


def test_only_the_first_batch_of_an_answer_may_be_too_large(world: World) -> None:
    """KIP-74, although each owner reads its partitions without knowing of the others."""
    node = world.broker(shards=4)
    batch, partitions = wire.batch([b"x" * 1000]), range(8)
    with wire.Connection(node.port) as connection:
        connection.create_topic("t", len(partitions))
        for partition in partitions:
            wait_for(lambda at=partition: connection.produce("t", batch, partition=at)[0] == 0, "a leader")

        def batches(max_bytes: int, partition_max_bytes: int) -> list[int]:
            parts = wire.array([struct.pack(">iqi", partition, 0, partition_max_bytes) for partition in partitions])
            reader = connection.ask(wire.FETCH, 4, struct.pack(">iiiib", -1, 0, 0, max_bytes, 0)
                                    + wire.array([wire.string("t") + parts]))

            def of_partition() -> int:
                reader.take("ihqq")
                reader.array(lambda: reader.take("qq"))
                size = reader.take("i")
                reader.at += size
                return int(size // len(batch))
            reader.take("i")
            return list(reader.array(lambda: (reader.string(), reader.array(of_partition)))[0][1])
        check_equal(batches(1 << 20, 1 << 20), [1] * 8, "with room for all")
        check_equal(batches(1 << 20, 100), [1] + [0] * 7, "above the limit of a partition")
        check_equal(batches(100, 1 << 20), [1] + [0] * 7, "above the limit of the request")


if __name__ == "__main__":
    main()
