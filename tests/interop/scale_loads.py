# tests/interop/scale_loads.py: many clients in one thread, and the CPU time of a node and of its shards.
"""Shared by the tests of size and by `dev bench`."""

import collections
import json
import pathlib
import re
import resource
import selectors
import socket
import struct
import time

from harness import check, check_equal

import wire

SECONDS = 60


def allow_many_files():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0]


def cpu_seconds(*nodes):
    """Of all threads, from each process's CPU clock."""
    return sum(time.clock_gettime((~node.process.pid << 3) | 2) for node in nodes)


def shard_seconds(node):
    """The CPU time of each shard's thread, by shard."""
    found = {}
    for task in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir():
        try:
            name = "shard-0" if int(task.name) == node.process.pid else (task / "comm").read_text().strip()
            if name.startswith("shard-"):
                found[int(name[6:])] = int((task / "schedstat").read_text().split()[0]) / 1e9
        except OSError:
            continue  # a background thread has ended
    return [found[shard] for shard in sorted(found)]


def shard_messages(cluster, number=1):
    """How many each shard has sent to the others."""
    found = cluster.metrics(number)
    return [value for name, value in found.items() if name.startswith("millrace_shard_messages_total")]


class FetchSession:
    """A consumer's incremental Fetch session (KIP-227) over all partitions of the topics, by their counts."""

    def __init__(self, port, counts):
        self.connection, self.id, self.epoch = wire.Connection(port, SECONDS), 0, 0
        self.send({topic: dict.fromkeys(indexes, 0) for topic, indexes in counts.items()}, 0)
        self.receive()
        check(self.id != 0, "the broker made no fetch session")

    def send(self, offsets, wait_ms=SECONDS * 500):
        """`offsets`: by topic and partition, only those that changed."""
        topics = [
            wire.string(topic) + wire.array([struct.pack(">iiqqi", p, -1, at, -1, 1 << 20) for p, at in moved.items()])
            for topic, moved in offsets.items()
        ]
        head = struct.pack(">iiiibii", -1, wait_ms, 1, 50 << 20, 0, self.id, self.epoch)
        self.connection.request(wire.FETCH, 11, head + wire.array(topics) + wire.array([]) + wire.string(""))

    def receive(self):
        """The partitions that the response has, as (topic, partition, high watermark, bytes of records)."""
        reader = self.connection.response()[1]
        _, error, self.id = reader.take("ihi")
        check_equal(error, 0, "the error of a Fetch")
        self.epoch += 1

        def partition():
            index, error, end, _, _ = reader.take("ihqqq")
            check_equal(error, 0, f"the error of partition {index}")
            reader.array(lambda: reader.take("qq"))
            size = max(reader.take("ii")[1], 0)
            reader.at += size
            return index, end, size

        topics = reader.array(lambda: (reader.string(), reader.array(partition)))
        return [(topic, *one) for topic, partitions in topics for one in partitions]


def http_request(method, path, body=None, headers=""):
    text = b"" if body is None else json.dumps(body).encode()
    return (
        f"{method} {path} HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {len(text)}\r\n\r\n".encode() + text
    )


class Crowd:
    """Open connections to an HTTP listener."""

    def __init__(self, port, count):
        self.sockets = [socket.create_connection(("127.0.0.1", port), SECONDS) for _ in range(count)]
        self.selector = selectors.DefaultSelector()
        for one in self.sockets:
            self.selector.register(one, selectors.EVENT_READ, bytearray())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.selector.close()
        for one in self.sockets:
            one.close()

    def receive(self, seconds=SECONDS):
        """Yields each socket that has new bytes, with all bytes that the caller has left of it."""
        for key, _ in self.selector.select(seconds):
            more = key.fileobj.recv(1 << 16)
            check(more, "the node closed a connection")
            key.data.extend(more)
            yield key.fileobj, key.data

    def ask(self, requests):
        """Each connection sends one of `requests` at a time. Returns how often each status came."""
        requests, statuses, waiting = iter(requests), collections.Counter(), 0
        for one, request in zip(self.sockets, requests, strict=False):
            one.sendall(request)
            waiting += 1
        deadline = time.monotonic() + 10 * SECONDS
        while waiting:
            check(time.monotonic() < deadline, f"{waiting} requests got no response")
            for one, data in self.receive():
                head, found, body = data.partition(b"\r\n\r\n")
                if not found or len(body) < int(re.search(rb"Content-Length: (\d+)", head)[1]):
                    continue
                statuses[int(head[9:12])] += 1
                data.clear()
                if request := next(requests, None):
                    one.sendall(request)
                else:
                    waiting -= 1
        return dict(statuses)

    def open_streams(self, path):
        for one in self.sockets:
            one.sendall(http_request("GET", path))
        self.await_text(b"retry: ")

    def await_text(self, text):
        """Until every connection has received `text`. Returns when each did."""
        times, deadline = {}, time.monotonic() + SECONDS
        while len(times) < len(self.sockets):
            check(time.monotonic() < deadline, f"{len(times)} of {len(self.sockets)} streams got {text}")
            for one, data in self.receive(1):
                if text in data:
                    times[one] = time.monotonic()
                    data.clear()
        return list(times.values())


def schema_text(number):
    return json.dumps({"type": "record", "name": f"R{number}", "fields": [{"name": "f", "type": "int"}]})
