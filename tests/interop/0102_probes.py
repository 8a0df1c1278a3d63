#!/usr/bin/env python3
# tests/interop/0102_probes.py: health probes while a node starts, and the image's health check.
"""Probes are answered before any wait of the start; the image's check needs no credentials."""

import http.client
import signal

from environment_node import PLAIN, EnvironmentNode
from harness import World, check, check_equal, command, main, wait_for

OK, UNAVAILABLE = 200, 503


def status(node: EnvironmentNode, path: str) -> int | None:
    connection = http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=10)
    try:
        connection.request("GET", path)
        return connection.getresponse().status
    except OSError:
        return None
    finally:
        connection.close()


def test_a_voter_that_waits_for_the_others_is_alive(world: World) -> None:
    nodes = [EnvironmentNode(world, node=number) for number in (1, 2)]
    voters = ",".join(f"{number}@127.0.0.1:{node.controller_port}" for number, node in enumerate(nodes, 1))
    for node in nodes:
        node.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"] = voters
    first = nodes[0].start()
    wait_for(lambda: status(first, "/health/live") == OK, "the liveness probe of a waiting voter")
    for path in ("/health/startup", "/health/ready"):
        check_equal(status(first, path), UNAVAILABLE, path)
    check(not first.healthy(), "a waiting voter passes the image's health check")
    first.process.send_signal(signal.SIGTERM)
    check_equal(first.process.wait(30), 0, "the exit code of a waiting voter that is stopped")
    first.start()
    wait_for(lambda: status(first, "/health/live") == OK, "the liveness probe after a restart")
    nodes[1].start().wait_until_healthy()
    first.wait_until_healthy()
    check_equal(status(first, "/metrics"), OK, "/metrics once the node runs")


def test_the_health_check_with_authentication_and_tls(world: World) -> None:
    key, certificate = world.folder / "node.key", world.folder / "node.crt"
    command(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "2",
            "-subj",
            "/CN=node",
            "-keyout",
            key,
            "-out",
            certificate,
        ]
    )
    for scheme in ("http", "https"):
        node = EnvironmentNode(world, "SASL_SSL")
        node.variables |= {
            "MILLRACE_ADMIN_LISTENERS": f"{scheme}://127.0.0.1:{node.admin_port}",
            "KAFKA_SSL_KEYSTORE_TYPE": "PEM",
            "KAFKA_SSL_KEYSTORE_KEY": key.read_text().replace("\n", "\\n"),
            "KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN": certificate.read_text(),
            "KAFKA_SSL_TRUSTSTORE_TYPE": "PEM",
            "KAFKA_SSL_TRUSTSTORE_LOCATION": str(certificate),
            "KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM": "",
            "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
            "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
            "KAFKA_LISTENER_NAME_CLIENTS_PLAIN_SASL_JAAS_CONFIG": f"{PLAIN} \\\n  username=n password=p user_n=p;\n",
        }
        node.start().wait_until_healthy().kill()
        check(not node.healthy(), f"healthy without a node ({scheme})")


def test_the_health_check_without_an_admin_listener(world: World) -> None:
    node = EnvironmentNode(world)
    node.variables["MILLRACE_ADMIN_LISTENERS"] = "none"
    node.start().wait_until_healthy().kill()
    check(not node.healthy(), "healthy without a node")


if __name__ == "__main__":
    main()
