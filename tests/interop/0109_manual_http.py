#!/usr/bin/env python3
# tests/interop/0109_manual_http.py: runs the examples of docs/monitoring.md and docs/http-api.md.
"""Commands, routes and metric names are taken from the pages; only addresses and directories are replaced.
The API's authentication example runs on the SCRAM node of docs/security.md, after that page's commands."""

import json
import os
import re
import shutil
import subprocess
import typing

from certificates import Certificate
from harness import (
    World,
    check,
    check_equal,
    check_in,
    command,
    die_with_parent,
    free_ports,
    main,
    skip,
    wait_for,
)
from manual import blocks, section


def lines(block: str) -> list[str]:
    """One command each, without comments."""
    return [re.sub(r"\s+# .*", "", line) for line in block.replace("\\\n", "").splitlines()]


class Shell:
    """Runs a page's commands against one node."""

    def __init__(self, world: World, port: int, admin_port: int) -> None:
        if not shutil.which("curl"):
            skip("curl is not installed")
        self.folder, self.admin = world.folder, f"127.0.0.1:{admin_port}"
        programs = world.folder / "bin"
        programs.mkdir()
        (programs / "millrace").symlink_to(world.millrace)
        (world.folder / ".curlrc").write_text('silent\nshow-error\nfail-with-body\nnoproxy = "*"\n')
        self.environment = {
            **os.environ,
            "PATH": f"{programs}:{os.environ['PATH']}",
            "MILLRACE_BOOTSTRAP": f"127.0.0.1:{port}",
            "CURL_HOME": str(world.folder),
        }

    def __call__(self, line: str, **options: typing.Any) -> typing.Any:
        line = line.replace("localhost:9644", self.admin)
        return command(["sh", "-ec", line], cwd=self.folder, env=self.environment, **options)

    def example(self, page: str, title: str) -> list[str]:
        """The output of each command under a heading. All must succeed."""
        return [self(line) for block in blocks(section(page, title)) for line in lines(block)]

    def wait_until_ready(self) -> None:
        wait_for(lambda: self("curl localhost:9644/health/ready", code=None)[0] == 0, "a ready node", 60)


def plain_node(world: World) -> Shell:
    world.only_millrace()
    (admin_port,) = free_ports(1)
    node = world.broker(admin_listeners=f"http://127.0.0.1:{admin_port}")
    shell = Shell(world, node.port, admin_port)
    shell.wait_until_ready()
    return shell


def test_monitoring_page(world: World) -> None:
    shell = plain_node(world)
    health, _, top = shell.example("docs/monitoring.md", "Commands")
    check_in("HEALTHY", health)
    check(json.loads(top), "top printed no sample")
    unused = free_ports(1)[0]
    shell(f"millrace health --timeout 1s -b 127.0.0.1:{unused}", code=3)

    check_equal(json.loads(shell.example("docs/monitoring.md", "Probes")[0]), {"ready": True}, "readiness")
    for path in re.findall(r"`(/[\w/-]+)`", section("docs/monitoring.md", "Probes")):
        # The only controller is never safe to stop.
        wanted = ["503"] if path == "/health/safe-to-stop" else ["200", "204"]
        _, status, _ = shell(f"curl -o /dev/null -w '%{{http_code}}' localhost:9644{path}", code=None)
        check_in(status, wanted, f"the statuses of {path}")

    _, listed, _ = shell.example("docs/monitoring.md", "Client metrics")
    check_in("slow-producers", listed)

    shell("millrace topic create orders; echo one | millrace produce orders")
    shell("millrace group reset readers --topic orders --to-earliest --execute --yes")
    metrics = section("docs/monitoring.md", "Metrics")
    names = re.findall(r"`((?:kafka|kminion|millrace)_\w+)`", metrics)
    # These need TLS (0100_tls_renewal.py) or several shards (0090_shards.py).
    names = [name for name in names if not name.startswith(("millrace_tls_", "millrace_partition_requests"))]

    def all_are_served() -> bool:
        served = "".join(shell.example("docs/monitoring.md", "Metrics"))
        return all(re.search(rf"^{name}[ {{]", served, flags=re.M) for name in names)

    wait_for(all_are_served, f"all of {names}")


def test_http_api_page(world: World) -> None:
    shell = plain_node(world)
    _, topic, _, groups, document = map(json.loads, shell.example("docs/http-api.md", "HTTP API"))
    check_in('"orders"', json.dumps(topic))
    check_equal(groups["total"], 0, "groups")
    (stream,) = shell.example("docs/http-api.md", "Streams")
    check_equal(re.findall(r"^event: ?(\w+)", stream, flags=re.M), ["record", "end"], "events")

    documented = {("GET", "/openapi.json")}
    for paths, methods in re.findall(r"^\| (`/.*?) \| (.*?) \|", section("docs/http-api.md", "Routes"), flags=re.M):
        path = ""
        for name in re.findall(r"`(.*?)`", paths):
            path = path.rpartition("/")[0] + name[1:] if name.startswith("…") else name
            documented |= {(method, re.sub(r"/[A-Z]+", "/*", path)) for method in methods.split(", ")}
    served = {
        (method.upper(), re.sub(r"\{\w+\}", "*", path.removeprefix("/api/v1")))
        for path, methods in document["paths"].items()
        for method in methods
    }
    check_equal(documented ^ served, set(), "routes that are only on the page or only in openapi.json")


def test_scram_node_and_api_authentication(world: World) -> None:
    world.only_millrace()
    port, controller_port, admin_port = free_ports(3)
    shell = Shell(world, port, admin_port)
    config, start, alice, first_use = blocks(section("docs/security.md", "One node with SCRAM"))
    config = config.replace("//:9092", f"//127.0.0.1:{port}").replace(":9093", f":{controller_port}")
    config = config.replace("/var/lib/millrace", str(world.folder / "data"))
    more = f"\nadmin.listeners=http://{shell.admin}\ndelegation.token.secret.key=long-and-secret\n"
    (world.folder / "node.properties").write_text(config + more)
    (world.folder / "alice.properties").write_text(alice)
    (world.folder / "admin.properties").write_text(alice.replace('"alice"', '"node"').replace('"secret"', '"n0de"'))
    formatting, starting = lines(start)
    shell(formatting)
    with (world.folder / "log").open("w") as log:
        node = subprocess.Popen(
            ["sh", "-c", f"exec {starting}"],
            cwd=world.folder,
            env=shell.environment,
            stdout=log,
            stderr=log,
            preexec_fn=die_with_parent,  # noqa: PLW1509
        )
    world.at_end(node.wait)
    world.at_end(node.kill)
    shell.wait_until_ready()
    shell(first_use)
    for title in ("Users and ACLs", "Quotas"):
        for line in lines(blocks(section("docs/security.md", title))[0]):
            shell(f"{line} --command-config admin.properties", stdin="a password\n")
    check_in("orders", shell.example("docs/security.md", "Delegation tokens")[1])

    check(json.loads(shell.example("docs/http-api.md", "Authentication")[0]), "no permissions in the response")
    _, status, _ = shell("curl -o /dev/null -w '%{http_code}' localhost:9644/api/v1/rights", code=None)
    check_equal(status, "401", "the status without a password")
    shell("curl localhost:9644/metrics")


def settings_in(block: str) -> dict[str, str]:
    return dict(line.split("=", 1) for line in lines(block))


def test_client_certificates(world: World) -> None:
    world.only_millrace()
    (admin_port,) = free_ports(1)
    config, session, export = blocks(section("docs/http-api.md", "Client certificates"))
    authority = Certificate(world, "ca")
    shutil.copy(authority.crt, world.folder / "ca.pem")
    shutil.copy(Certificate(world, "alice", authority).pem, world.folder / "alice.pem")
    node = world.broker(
        started=False,
        listener_security_protocol_map="PLAINTEXT:SSL,CONTROLLER:SSL",
        ssl_keystore_type="PEM",
        ssl_keystore_location=Certificate(world, "node", authority).pem,
        ssl_truststore_location=authority.crt,
        ssl_client_auth="required",
    )
    shell = Shell(world, node.port, admin_port)
    node.settings |= settings_in(config.replace("0.0.0.0:9644", shell.admin))
    node.write_config()
    node.format().start(wait=False)
    wait_for(
        lambda: shell("curl --cacert ca.pem https://localhost:9644/health/ready", code=None)[0] == 0, "a probe", 60
    )
    check_equal(json.loads(shell(session))["principal"], "User:CN=alice", "the principal")
    shell(export)
    shell("curl --cacert ca.pem --cert-type P12 --cert alice.p12:secret https://localhost:9644/api/v1/topics")


def test_read_only_mode_and_reverse_proxies(world: World) -> None:
    world.only_millrace()
    (admin_port,) = free_ports(1)
    (config,) = blocks(section("docs/console.md", "Read-only mode and reverse proxies"))
    node = world.broker(admin_listeners=f"http://127.0.0.1:{admin_port}", **settings_in(config))
    shell = Shell(world, node.port, admin_port)
    shell.wait_until_ready()
    topics = "curl -H 'Host: ops.example.com' localhost:9644/kafka/api/v1/topics"
    check_equal(json.loads(shell(topics))["items"], [], "topics")
    check_in("read-only", shell(topics + """ -d '{"name":"orders"}'""", code=None)[1])


if __name__ == "__main__":
    main()
