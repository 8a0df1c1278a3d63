# tests/interop/store_proxy.py: a TCP proxy in front of Azurite or MinIO that delays, hangs or refuses.
"""proxy = StoreProxy(world, store)
    cluster = tiered.start(world, store, url=proxy.url(PREFIX))
    with proxy.away():
        ...

The test's own calls of the store do not pass the proxy."""

import collections
import contextlib
import re
import socket
import threading
import time

PIECE_BYTES = 1 << 20
REQUEST_LINE = re.compile(rb"(GET|PUT|DELETE|HEAD|POST) (/\S*) HTTP/1\.1\r\n")


class StoreProxy:
    """`delay` seconds are added to every request. `requests` lists the method and target of each."""

    def __init__(self, world, store, delay=0.0):
        self.store, self.delay = store, delay
        self.requests = []
        self.refusing = False
        self.flowing = threading.Event()
        self.flowing.set()
        self.links = set()
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=256)
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()
        world.at_end(self.close)

    def url(self, prefix=""):
        return self.store.url(prefix, self.store.endpoint.replace(f":{self.store.port}", f":{self.port}"))

    def counts(self):
        return collections.Counter(method for method, _ in list(self.requests))

    @contextlib.contextmanager
    def away(self):
        """Ends all connections, and each new one at once."""
        self.refusing = True
        self.end(*self.links.copy())
        try:
            yield
        finally:
            self.refusing = False

    @contextlib.contextmanager
    def hung(self):
        """Keeps connections open and passes nothing on. What was held back arrives afterwards."""
        self.flowing.clear()
        try:
            yield
        finally:
            self.flowing.set()

    def close(self):
        self.refusing = True
        self.flowing.set()
        self.end(self.listener, *self.links.copy())
        self.listener.close()

    @staticmethod
    def end(*links):
        for link in links:
            with contextlib.suppress(OSError):
                link.shutdown(socket.SHUT_RDWR)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client):
        address = ("127.0.0.1", self.store.port)
        with contextlib.suppress(OSError), client, socket.create_connection(address) as server:
            self.links.add(client)
            if not self.refusing:
                answers = threading.Thread(target=self.pass_on, args=(server, client, False), daemon=True)
                answers.start()
                self.pass_on(client, server, True)
                answers.join()
            self.links.discard(client)

    def pass_on(self, source, target, has_requests):
        """Clients do not pipeline, so a request line is at the start of what one read returns."""
        piece = memoryview(bytearray(PIECE_BYTES))
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while size := source.recv_into(piece):
                if line := has_requests and REQUEST_LINE.match(piece[:size]):
                    self.requests.append((line[1].decode(), line[2].decode()))
                    time.sleep(self.delay)
                self.flowing.wait()
                target.sendall(piece[:size])
        self.end(source, target)
