#!/usr/bin/env python3
# tests/interop/0096_http_limits.py: what unauthenticated clients of the admin listener can cost a node.
"""Requests beyond each limit, pipelining, clients that do not read, and browsers under a foreign name."""

import contextlib
import http.client
import socket
import threading

from harness import Broker, World, check, check_equal, check_in, free_ports, main, wait_for
from http_api import Api

import wire

MIB = 1 << 20
UNSENT_MAX = 64 * MIB


def node_with_admin(world: World, **settings: str) -> tuple[Broker, int]:
    world.only_millrace()
    port = free_ports(1)[0]
    return world.broker(admin_listeners=f"http://127.0.0.1:{port}", **settings), port


def exchange(port: int, request: str) -> str:
    """Everything that the node sends before it ends the connection."""
    with socket.create_connection(("127.0.0.1", port), 30) as connection:
        connection.sendall(request.encode())
        return connection.makefile("rb").read().decode()


def test_requests_beyond_a_limit_are_refused(world: World) -> None:
    node, port = node_with_admin(world)
    head, long = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n", "x" * 70_000
    chunked = head + "Transfer-Encoding: chunked\r\n\r\n"
    for request, status in (
        (f"GET /{long}", 414),
        (f"{head}Note: {long}", 431),
        (f"{chunked}1;{long}", 431),
        (f"{chunked}0\r\nNote: {long}\r\n\r\n", 431),
        ("GET /healthz HTTP/1.1\r\n\r\n", 400),
    ):
        check_in(f"HTTP/1.1 {status} ", exchange(port, request))
    check_in("\r\nallow: GET, HEAD\r\n", exchange(port, "POST /metrics HTTP/1.0\r\n\r\n"))
    for body, limit in (
        ('{"config":' + "[" * 400_000 + "]" * 400_000 + "}", "64 levels"),
        ({"config": {f"k{i}": 1 for i in range(50_000)}}, "1000 keys"),
        ({"name": "t", "config": [1] * 200_000}, "10000 values"),
    ):
        status, answer, _ = Api(port).ask("POST", "/topics", body)
        check_equal(status, 400, "status")
        check_in(limit, answer["error"])
    with socket.create_connection(("127.0.0.1", port), 30) as connection:
        connection.sendall(
            b"POST /api/v1/topics HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n"
            b"Connection: close\r\nContent-Length: 12\r\n\r\n"
        )
        answers = connection.makefile("rb")
        check_equal(answers.readline(), b"HTTP/1.1 100 Continue\r\n", "the interim response")
        connection.sendall(b'{"name":"t"}')
        check_in(b"HTTP/1.1 200 ", answers.read())
    node.stop()


def test_pipelined_requests_do_not_hold_the_shard(world: World) -> None:
    """Counts responses instead of time: Kafka requests are served at many points of one long pipeline."""
    node, port = node_with_admin(world, shards="1")
    requests, points_wanted, answered = 300_000, 100, [0]
    with socket.create_connection(("127.0.0.1", port), 60) as probe, wire.Connection(node.port, 60) as kafka:

        def read() -> None:
            with contextlib.suppress(OSError):
                while piece := probe.recv(MIB):
                    answered[0] += piece.count(b"HTTP/1.1 200")

        def send() -> None:
            with contextlib.suppress(OSError):
                probe.sendall(b"GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n" * requests + b"GET /readyz HTTP/1.0\r\n\r\n")

        threads = [threading.Thread(target=read), threading.Thread(target=send)]
        for thread in threads:
            thread.start()
        points = set()
        while threads[0].is_alive() and len(points) < points_wanted:
            kafka.metadata([])
            points.add(answered[0])
        node.stop()
        for thread in threads:
            thread.join()
    check_equal(len(points), points_wanted, "points of the pipeline at which a Kafka request was served")


def test_unread_responses_are_bounded(world: World) -> None:
    node, port = node_with_admin(world)
    topic = "t" * 240
    with wire.Connection(node.port, 120) as kafka:
        kafka.create_topic(topic, 1500)

    def read_page(connection: socket.socket) -> int:
        response = http.client.HTTPResponse(connection)
        with contextlib.suppress(OSError, http.client.HTTPException):
            response.begin()
            return len(response.read())
        return 0

    def ask() -> socket.socket:
        connection = socket.socket()
        world.at_end(connection.close)
        connection.settimeout(120)
        # With small segments the kernel buffers little of a page.
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1024)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        connection.connect(("127.0.0.1", port))
        connection.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        return connection

    wait_for(lambda: read_page(ask()) > 4 * MIB, "a large page", 120)
    stalled = [ask() for _ in range(24)]
    for connection in stalled:
        with contextlib.suppress(OSError):
            connection.recv(1, socket.MSG_PEEK)
    sizes = [read_page(connection) for connection in stalled]
    check(UNSENT_MAX / 2 < sum(sizes) <= UNSENT_MAX, f"pages that the node kept: {sizes}")
    node.stop()


def test_browsers_read_metrics_only_under_the_nodes_names(world: World) -> None:
    node, port = node_with_admin(world, admin_allowed_hosts="proxy.example")

    def status(path: str, host: str, agent: str) -> str:
        return exchange(port, f"GET {path} HTTP/1.0\r\nHost: {host}:{port}\r\nUser-Agent: {agent}\r\n\r\n").split()[1]

    for path in ("/metrics", "/metrics?dialect=kminion", "/health/safe-to-stop"):
        check_equal(status(path, "pages.example", "Mozilla/5.0"), "403", path)
    for host in ("127.0.0.1", "localhost", "proxy.example"):
        check_equal(status("/metrics", host, "Mozilla/5.0"), "200", host)
    check_equal(status("/metrics", "broker-1", "Prometheus/3.0"), "200", "a scraper under a service name")
    check_equal(status("/health/ready", "pages.example", "Mozilla/5.0"), "200", "a probe")
    node.stop()


if __name__ == "__main__":
    main()
