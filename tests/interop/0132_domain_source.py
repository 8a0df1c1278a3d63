#!/usr/bin/env python3
# tests/interop/0132_domain_source.py: broker.domain.source against mocks of three clouds.
"""Every node here gets broker.domain.source.url, which names a mock of this test on loopback."""

import contextlib
import http.server
import json
import os
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import Broker, World, check, check_equal, check_in, command, long_only, main, wait_for

TOKEN = "AQAEAsecret=="
Request = http.server.BaseHTTPRequestHandler
Response = tuple[int, str] | None  # None: the function has responded by itself, or does not


class Mock:
    def __init__(self, world: World, respond: Callable[[Request], Response]) -> None:
        self.paths: list[str] = []
        paths = self.paths

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                paths.append(self.path)
                with contextlib.suppress(OSError):  # the node may have closed the connection
                    if response := respond(self):
                        self.send_response(response[0])
                        self.send_header("Content-Length", str(len(response[1])))
                        self.send_header("Location", f"http://{self.headers['Host']}/elsewhere")
                        self.end_headers()
                        self.wfile.write(response[1].encode())

            do_PUT = do_GET

            def log_message(self, *_: Any) -> None:
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        world.at_end(server.server_close)
        world.at_end(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}"


def azure(**compute: str) -> Callable[[Request], Response]:
    def respond(request: Request) -> Response:
        if request.headers["Metadata"] != "true" or "api-version=" not in request.path:
            return 400, '{"error": "Bad request"}'
        return (200, json.dumps(compute)) if request.path.startswith("/metadata/instance/compute?") else (404, "")

    return respond


def aws(placement: dict[str, str]) -> Callable[[Request], Response]:
    def respond(request: Request) -> Response:
        if (request.command, request.path) == ("PUT", "/latest/api/token"):
            return (200, TOKEN) if request.headers["X-aws-ec2-metadata-token-ttl-seconds"] else (400, "")
        if request.headers["X-aws-ec2-metadata-token"] != TOKEN:
            return 401, ""
        value = placement.get(request.path.removeprefix("/latest/meta-data/placement/"))
        return (200, value) if value else (404, "<html>404 - Not Found</html>")

    return respond


def gcp(request: Request) -> Response:
    if request.headers["Metadata-Flavor"] != "Google":
        return 403, ""
    return (200, "projects/12/zones/us-central1-a") if request.path.endswith("/v1/instance/zone") else (404, "")


def node_of(world: World, source: str, mock: Mock, **settings: str) -> Broker:
    world.only_millrace()
    return world.broker(
        started=False,
        broker_domain_source=source,
        broker_domain_source_url=mock.url,
        admin_listeners="none",
        **settings,
    )


def rack_of(node: Broker) -> str:
    where = ["-b", node.server, "-o", "json"]
    (listed,) = json.loads(command([node.world.millrace, "rack", "list", *where]))["items"]
    if listed["rack"]:
        check_in(listed["rack"], command([node.world.millrace, "config", "get", "broker", "1", "broker.rack", *where]))
    return str(listed["rack"] or "")


def test_a_broker_registers_with_the_domains_of_its_cloud(world: World) -> None:
    failures = [(410, ""), (429, ""), (410, ""), (503, "")]
    zone = {"availability-zone": "eu-west-1a"}
    cases = [
        ("azure", azure(zone="", platformFaultDomain="1", platformUpdateDomain="4"), "FD1UD4"),
        ("azure", azure(zone="2", location="westeurope", platformFaultDomain="0"), "westeurope-2"),
        ("aws", aws(zone), "eu-west-1a"),
        ("aws", aws(zone | {"partition-number": "3"}), "/eu-west-1a/eu-west-1a-p3"),
        ("gcp", lambda request: failures.pop() if failures else gcp(request), "us-central1-a"),
    ]
    proxy = Mock(world, lambda _: (502, ""))
    before = dict(os.environ)
    world.at_end(lambda: (os.environ.clear(), os.environ.update(before)))
    os.environ.update({"http_proxy": proxy.url, "HTTP_PROXY": proxy.url, "all_proxy": proxy.url, "no_proxy": ""})
    nodes = [node_of(world, source, Mock(world, respond)).format().start(wait=False) for source, respond, _ in cases]
    for node, (source, _, rack) in zip(nodes, cases, strict=True):
        wait_for(node.ready, f"the node in {source}", 60)
        check_equal(rack_of(node), rack, f"the rack from {source}")
        check_in(f"broker.rack={rack}, from the {source}", node.log.read_text(), "the log")
        check(TOKEN not in node.log.read_text(), "the session token is in the log")
    check_equal(proxy.paths, [], "requests to the proxy")
    command([world.millrace, "config", "set", "broker", "all", "log.retention.ms=1d", "-b", nodes[0].server])


def test_only_a_starting_broker_with_a_source_asks(world: World) -> None:
    mock = Mock(world, gcp)
    node = node_of(world, "gcp", mock).format()
    check_in("server would start", command([world.millrace, "config", "check", "--strict", node.config]))
    code, _, error = command([world.millrace, "rack", "set", "a", "--config", node.config], code=None)
    check_equal((code, "Remove broker.domain.source" in error), (6, True), f"rack set, which said {error}")

    both = node_of(world, "gcp", mock, broker_rack="a")
    for words in (["config", "check"], ["start"]):
        code, out, error = command([world.millrace, *words, both.config], code=None)
        check(code != 0, f"{words} accepted a source and a rack")
        check_in("remove broker.rack", out + error)

    check_equal(rack_of(node_of(world, "none", mock).format().start()), "", "the rack without a source")
    controller = node_of(world, "gcp", mock, process_roles="controller")
    for key in ("listeners", "advertised.listeners"):
        controller.settings[key] = f"CONTROLLER://127.0.0.1:{controller.controller_port}"
    del controller.settings["inter.broker.listener.name"]
    controller.write_config()
    controller.format().start(wait=False)
    wait_for(lambda: "listening on" in controller.log.read_text(), "the controller", 60)
    check_equal(mock.paths, [], "requests")


def test_a_broker_does_not_start_without_its_domains(world: World) -> None:
    def endless(request: Request) -> None:
        request.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        while True:
            request.wfile.write(b"x" * 65536)

    def silent_once(request: Request) -> Response:
        """Waits until the node gives up on its first connection. Later ones are closed at once."""
        if not silent:
            silent.append(request)
            request.rfile.read()
        return None

    silent: list[Request] = []
    cases = [
        ("aws", silent_once, 3, "closed before the response ended (4 attempts)"),
        ("azure", lambda _: (302, ""), 1, "HTTP status 302"),
        ("azure", endless, 1, "larger than 256 KiB"),
        ("azure", lambda _: (200, f"<html>{TOKEN}"), 1, "no valid JSON object"),
        ("aws", gcp, 1, "Check that this machine runs in aws"),
    ]
    mocks = [Mock(world, case[1]) for case in cases]
    nodes = [node_of(world, case[0], mock) for case, mock in zip(cases, mocks, strict=True)]
    with ThreadPoolExecutor(len(nodes)) as pool:
        ends = list(pool.map(lambda node: command([world.millrace, "start", node.config], code=None), nodes))
    for (_, _, wanted, text), mock, node, (code, _, error) in zip(cases, mocks, nodes, ends, strict=True):
        check_equal(code, wanted, f"the exit code after {error}")
        for part in ("error: cannot read this node's domains", mock.url, text, "fix: "):
            check_in(part, error)
        check(TOKEN not in error, "an error quotes a response")
        check(len(mock.paths) <= 4 and "/elsewhere" not in mock.paths, f"requests: {mock.paths}")
        check(not node.data.exists(), "the log directory was formatted")


@long_only
def test_a_busy_service_ends_the_start_only_after_a_minute(world: World) -> None:
    node = node_of(world, "azure", Mock(world, lambda _: (410, "")))
    code, _, error = command([world.millrace, "start", node.config], code=None, timeout=120)
    check_equal(code, 3, f"the exit code after {error}")
    check_in("HTTP status 410 (for 75 s)", error)


if __name__ == "__main__":
    main()
