#!/usr/bin/env python3
# tests/interop/0086_before_login.py: what peers can cost a node before it knows who they are.
"""Crowds that are silent, slow or lying on listeners with TLS and SASL; floods of wrong passwords; who is honest is
served, and memory stays bounded."""
import contextlib
import importlib
import pathlib
import resource
import ssl
import statistics
import struct
import threading
import time

from harness import Broker, World, check, free_ports, long_only, main, wait_for

import wire

security = importlib.import_module("0070_security")
tls = importlib.import_module("0076_tls")

GROWTH_KIB_MAX = 160 * 1024  # by all crowds together
CLOSED_SECONDS_MAX = 60      # they may wait for 30
GUESSERS, GUESSES_AT_ONCE, GUESSES = 4, 200, 5000
LOG_BYTES_MAX = 2 << 20
HELLO_HEAD = bytes.fromhex("160301")  # of a TLS record with a handshake
# name: whether it speaks to the listener with TLS, how many, what each sends before it says no more
CROWDS = {
    "silent, with TLS": (True, 5000, b""),
    "silent, with SASL": (False, 5000, b""),
    "half a ClientHello": (True, 1000, HELLO_HEAD + struct.pack(">H", 512) + b"\x01\0\x01\xfc\x03\x03" + bytes(200)),
    "a ClientHello of 130,000 bytes, announced": (
        True, 1000, HELLO_HEAD + struct.pack(">H", 16384) + b"\x01\x01\xfb\xd0\x03\x03" + bytes(200)),
    "a frame of 512 KiB, announced": (False, 1000, struct.pack(">i", 524_288) + bytes(100)),
    "a frame of 512 KiB, half of it": (False, 500, struct.pack(">i", 524_288) + bytes(262_144)),
}


class Honest:
    """Logs in with a password over TLS, and asks for the versions."""

    def __init__(self, port: int, authority: pathlib.Path) -> None:
        self.port, self.context = port, ssl.create_default_context(cafile=str(authority))

    def seconds(self) -> float:
        started = time.monotonic()
        with wire.Connection(self.port, timeout=60) as connection:
            connection.socket = self.context.wrap_socket(connection.socket, server_hostname="localhost")
            for frame in (security.handshake("PLAIN"), security.token(security.GOOD), security.VERSIONS):
                connection.send(frame)
                answer = connection.exactly(struct.unpack(">i", connection.exactly(4))[0])
                check(answer[4:6] == b"\0\0", f"an honest client hears {answer[:80]!r}")
        return time.monotonic() - started

    def median_ms(self) -> float:
        return 1000 * statistics.median(self.seconds() for _ in range(20))


def secured_node(world: World, **settings: str) -> tuple[Broker, dict[bool, int], Honest]:
    """Its ports with logins: with TLS, and without."""
    authority = tls.Authority(world.folder)
    node = world.broker(started=False, socket_listen_backlog_size=2000)
    ports = dict(zip((True, False), free_ports(2), strict=True))
    for key in ("listeners", "advertised.listeners"):
        node.settings[key] += f",SECURE://localhost:{ports[True]},SASL://127.0.0.1:{ports[False]}"
    node.settings["listener.security.protocol.map"] += ",SECURE:SASL_SSL,SASL:SASL_PLAINTEXT"
    node.settings.update({**tls.keys(authority.store("node", "p12"), authority), **security.sasl_settings("secure"),
                          **security.sasl_settings("sasl"), **settings})
    node.write_config()
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    node.format("--standalone", *security.scram_users()).start(
        limits=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard)))
    return node, ports, Honest(ports[True], authority.certificate)


@long_only
def test_crowds(world: World) -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    wanted = sum(count for _, count, _ in CROWDS.values())
    share = min(1.0, (hard - 500) / wanted) if world.kind != "kafka" else 0.05
    node, ports, honest = secured_node(world)
    alone_ms, before = honest.median_ms(), node.resident_kib()
    crowd: list[wire.Connection] = []
    try:
        for name, (with_tls, count, sent) in CROWDS.items():
            grown = node.resident_kib()
            for _ in range(int(count * share)):
                crowd.append(wire.Connection(ports[with_tls]))
                with contextlib.suppress(OSError):  # may be closed for it
                    crowd[-1].send(sent)
            among_ms = honest.median_ms()
            grown = node.resident_kib() - grown
            print(f"{int(count * share):,} x {name}: {grown / 1024:.1f} MiB; an honest client is served in "
                  f"{among_ms:.1f} ms, {alone_ms:.1f} alone")
        grown = node.resident_kib() - before
        check(world.kind == "kafka" or grown < GROWTH_KIB_MAX, f"the node grew by {grown} KiB")
        if world.kind != "kafka":
            wait_for(lambda: all(one.closed(0.01) for one in crowd[::100]), "the end of all who do not log in",
                     CLOSED_SECONDS_MAX)
    finally:
        for one in crowd:
            one.socket.close()
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    honest.seconds()


def test_a_flood_of_wrong_passwords(world: World) -> None:
    """Many clients guess passwords at once. Each waits for its response, and other clients do not wait."""
    node, ports, honest = secured_node(world)
    alone_ms, before = honest.median_ms(), node.resident_kib()
    guesses = [security.handshake("PLAIN") + security.token("\0alice\0guess"),
               security.handshake("SCRAM-SHA-512") + security.token("n,,n=alice,r=x")
               + security.token("c=biws,r=x,p=eA==")]
    over, made = threading.Event(), [0] * GUESSERS

    def guess(number: int) -> None:
        waiting: list[wire.Connection] = []
        while not over.is_set():
            waiting.append(wire.Connection(ports[False]))
            with contextlib.suppress(OSError):
                waiting[-1].send(guesses[made[number] % len(guesses)])
            made[number] += 1
            if len(waiting) > GUESSES_AT_ONCE:
                waiting.pop(0).socket.close()
        for one in waiting:
            one.socket.close()
    crowd = [threading.Thread(target=guess, args=(number,)) for number in range(GUESSERS)]
    for one in crowd:
        one.start()
    started = time.monotonic()
    try:
        wait_for(lambda: sum(made) > GUESSES, "guesses", 60)
        among_ms = honest.median_ms()
    finally:
        over.set()
        for one in crowd:
            one.join()
    grown, log = node.resident_kib() - before, node.log.stat().st_size
    print(f"{sum(made) / (time.monotonic() - started):,.0f} guesses a second: {grown / 1024:.1f} MiB, "
          f"{log >> 10} KiB of log; an honest client is served in {among_ms:.1f} ms, {alone_ms:.1f} alone")
    check(world.kind == "kafka" or grown < GROWTH_KIB_MAX, f"the node grew by {grown} KiB")
    check(world.kind == "kafka" or log < LOG_BYTES_MAX, f"{sum(made)} guesses fill {log} bytes of log")


if __name__ == "__main__":
    main()
