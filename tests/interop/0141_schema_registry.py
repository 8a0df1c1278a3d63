#!/usr/bin/env python3
# tests/interop/0141_schema_registry.py: the built-in registry, an outside one, and `millrace schema`.
"""Three brokers with ACLs share one cluster. Commands are super users; HTTP clients log in as alice."""

import json
import select
import socket
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from cluster import DEDICATED, PASSWORD, QUICK, SECONDS, Cluster
from harness import HERE, check, check_equal, check_in, command, free_ports, main, wait_for
from schema_registries import Rest, optional, record, serializers_python

ALICE = f"alice:{PASSWORD}"


def patiently(rest, subject, schema):
    """A registration may be repeated after a timeout."""

    def registered():
        status, answer = rest.ask("POST", f"/subjects/{subject}/versions", {"schema": json.dumps(schema)})
        check(status == 200 or status >= 500, f"{subject}: {answer}")
        return answer.get("id")

    return wait_for(registered, f"the registration of {subject}", SECONDS)


def allow(cluster, nodes, operations, resource, path):
    cluster.run("acl", "add", "alice", operations, resource)
    for rest in nodes.values():
        wait_for(lambda rest=rest: rest.ask(*path)[0] != 403, f"the ACL on {resource}", SECONDS)


def acls(cluster, nodes):
    schema = {"schema": json.dumps(record("a"))}
    check_equal(Rest(cluster.admin_ports[1]).error("GET", "/subjects"), 40101, "without a password")
    check_equal(nodes[1].error("POST", "/subjects/orders-value/versions", schema), 40301, "without an ACL")
    check_equal(Rest(cluster.admin_ports[1], "alice:x").error("GET", "/subjects"), 40101, "a wrong password")
    allow(cluster, nodes, "write", "topic:orders", ("DELETE", "/subjects/orders-key"))
    check_equal(patiently(nodes[1], "orders-value", record("a")), 1, "the first id")
    cluster.run("schema", "register", "secret-value", "-", "--type", "avro", stdin='"string"')
    check_equal(nodes[2].get("/subjects"), ["orders-value"], "the subjects that alice sees")
    check_equal(nodes[3].get("/schemas/ids/2"), {"schema": '"string"'}, "an id of another subject")
    check_equal(nodes[3].error("PUT", "/config", {"compatibility": "NONE"}), 40301, "the global level")
    check_equal(cluster.as_alice("schema", "list", "-o", "name")[:2], (0, "orders-value\n"), "alice's command")
    code, _, error = cluster.as_alice("schema", "show", "secret-value")
    check_equal(code, 4, f"the exit code of a denial: {error}")
    check_in("DESCRIBE on topic 'secret'", error)
    allow(cluster, nodes, "write", "topic:*", ("DELETE", "/subjects/nothing"))
    check_equal(len(cluster.partitions("_schemas")[0][1]), 3, "replicas of _schemas")


def commands(cluster, nodes):
    folder = cluster.world.folder
    (folder / "next.avsc").write_text(json.dumps(record("a", optional("b")), indent=2))
    (folder / "broken.avsc").write_text(json.dumps(record("a", "c")))
    (folder / "money.proto").write_text('syntax = "proto3"; message Money { int64 cents = 1; }')
    (folder / "bill.proto").write_text('syntax = "proto3"; import "money.proto"; message Bill { Money sum = 1; }')
    check_equal(cluster.run("schema", "check", "orders-value", folder / "next.avsc"), "compatible\n", "check")
    (verdict,) = cluster.items("schema", "check", "orders-value", folder / "broken.avsc", code=10)
    check(not verdict["compatible"] and verdict["messages"], f"the verdict {verdict}")
    for _ in range(2):
        said = cluster.run("schema", "register", "orders-value", folder / "next.avsc")
        check_equal(said, "orders-value version 2 has id 3\n", "register")
    cluster.run("schema", "register", "money", folder / "money.proto")
    cluster.run("schema", "register", "bills-value", folder / "bill.proto", "--reference", "money.proto=money:1")
    (bill,) = cluster.items("schema", "show", "--id", 5)
    check_equal((bill["type"], bill["references"][0]["subject"]), ("PROTOBUF", "money"), "a schema with a reference")
    check_equal(json.loads(cluster.run("schema", "show", "orders-value", "--version", 1)), record("a"), "show")
    listed = [(item["subject"], item["version"], item["id"]) for item in cluster.items("schema", "list")]
    check_equal(
        listed, [("bills-value", 1, 5), ("money", 1, 4), ("orders-value", 2, 3), ("secret-value", 1, 2)], "list"
    )
    by_http = ("schema", "list", "orders-value", "-o", "name", "--registry", nodes[2].url)
    check_equal(cluster.run(*by_http, env={"MILLRACE_REGISTRY_USER_INFO": ALICE}), "1\n2\n", "--registry")
    for words, code in (
        (by_http, 4),
        (("schema", "register", "orders-value", folder / "broken.avsc"), 6),
        (("schema", "register", "bills-value", folder / "bill.proto"), 1),
        (("schema", "register", "x", "-"), 2),
        (("schema", "show", "nothing"), 5),
        (("schema", "list", "--registry", f"http://127.0.0.1:{free_ports(1)[0]}"), 3),
    ):
        got, _, error = cluster.run(*words, code=None)
        check_equal((got, "error: " in error, "fix: " in error), (code, True, True), f"{words}: {error}")


def serializers(nodes):
    program = HERE / "clients/with_schema_serializers.py"
    steps = command([serializers_python(), program, nodes[1].url, nodes[2].url, ALICE], timeout=300).split()
    check_equal(steps, ["avro", "json_schema", "protobuf", "administration"], "the steps of confluent-kafka")


def races_and_a_lost_leader(cluster, nodes):
    """Each schema goes to two subjects through two nodes at once."""
    ids = {}

    def race(numbers, schemas):
        work = [(n, side) for n in schemas for side in (0, 1)]

        def register(one):
            n, side = one
            return patiently(nodes[numbers[(n + side) % len(numbers)]], f"race{n}-{side}", record(f"f{n}"))

        with ThreadPoolExecutor(6) as pool:
            for (n, _), got in zip(work, pool.map(register, work), strict=True):
                check_equal(ids.setdefault(n, got), got, f"the ids of schema {n}")

    race([1, 2, 3], range(12))
    leader = cluster.partitions("_schemas")[0][0]
    cluster.nodes[leader].kill()
    others = sorted(cluster.living())
    check_equal(json.loads(nodes[others[0]].get("/schemas/ids/1")["schema"]), record("a"), "an id without a leader")
    race(others, range(12, 18))
    cluster.start(leader)
    check_equal(sorted(ids.values()), list(range(min(ids.values()), min(ids.values()) + 18)), "the ids")

    def agree():
        """A node that cannot find the end of _schemas within a second lists what it has read so far."""
        lists = [rest.ask("GET", "/schemas") for rest in nodes.values()]
        return lists[0][0] == 200 and all(one == lists[0] for one in lists)

    wait_for(agree, "the same schemas on all nodes", SECONDS)
    for rest in nodes.values():
        for n, got in ids.items():
            check_equal(json.loads(rest.get(f"/schemas/ids/{got}")["schema"]), record(f"f{n}"), f"id {got}")


def a_paused_leader(cluster, nodes):
    """When it goes on, it must not deny an id that its successor has given."""
    cluster.wait_until_in_sync("_schemas")
    leader = cluster.partitions("_schemas")[0][0]
    cluster.pause(leader)
    given = patiently(nodes[leader % 3 + 1], "paused", record("paused"))
    cluster.resume(leader)
    check(nodes[leader].ask("GET", f"/schemas/ids/{given}")[0] != 404, "the old leader has denied an id")
    wait_for(lambda: cluster.unfenced() == {1, 2, 3}, "the old leader", SECONDS)


def probes_while_requests_wait(cluster, nodes):
    """Without the other nodes, requests for an unknown id wait. Probes are still served."""
    rest, others = nodes[1], (2, 3)
    request = (
        f"GET /schemas/ids/999 HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: {rest.headers['Authorization']}\r\n\r\n"
    )
    connections = [socket.create_connection(("127.0.0.1", cluster.admin_ports[1])) for _ in range(64)]
    for number in others:
        cluster.pause(number)
    for connection in connections:
        connection.sendall(request.encode())
    with urllib.request.urlopen(rest.url + "/health/live") as response:
        check_equal(response.status, 200, "the probe")
    check_equal(select.select(connections, [], [], 0)[0], [], "requests that were refused instead of waiting")
    for number in others:
        cluster.resume(number)
    for connection in connections:
        connection.close()
    wait_for(lambda: rest.ask("GET", "/schemas/ids/999")[0] == 404, "the registry", SECONDS)


def as_an_outside_registry(world, rest):
    """Another cluster asks this one by HTTP."""
    settings = {"schema.registry.url": rest.url + "/", "schema.registry.basic.auth.user.info": ALICE}
    other = world.broker(admin_listeners="none", **settings)

    def run(*words, **options):
        return command([world.millrace, *words, "-b", other.server], **options)

    check_equal(json.loads(run("schema", "show", "--id", 1)), record("a"), "a schema of the outside registry")
    check_in("message Bill", run("schema", "show", "bills-value"))
    check_equal(run("schema", "show", "--id", 999, code=None)[0], 5, "the exit code of an unknown id")
    check_in("--registry", run("schema", "list", code=None)[2])
    other.settings["schema.registry.basic.auth.user.info"] = "alice:outdated"
    other.stop().write_config()
    other.start()
    error = run("schema", "show", "--id", 1, code=None)[2]
    check_in("refuses the broker with HTTP status 401", error)
    check("outdated" not in error + other.log.read_text(), "the password was shown")


def a_topic_with_retention(cluster, nodes):
    refusal = cluster.run("topic", "alter", "_schemas", "-c", "cleanup.policy=delete", code=None)[2]
    check_in("needs cleanup.policy=compact", refusal)


def test_built_in_registry(world):
    world.only_millrace()
    cluster = Cluster(world, controllers=DEDICATED, acls=True, schema_registry_enable="true", **QUICK)
    nodes = {number: Rest(cluster.admin_ports[number], ALICE) for number in cluster.nodes}
    acls(cluster, nodes)
    commands(cluster, nodes)
    serializers(nodes)
    as_an_outside_registry(world, nodes[3])
    races_and_a_lost_leader(cluster, nodes)
    a_paused_leader(cluster, nodes)
    probes_while_requests_wait(cluster, nodes)
    a_topic_with_retention(cluster, nodes)


def test_off_by_default(world):
    world.only_millrace()
    (port,) = free_ports(1)
    broker = world.broker(admin_listeners=f"http://127.0.0.1:{port}")
    code, _, error = command([world.millrace, "schema", "list", "-b", broker.server], code=None)
    check_equal(code, 1, "the exit code without a registry")
    check_in("schema.registry.enable=true", error)
    code, _, error = command([world.millrace, "schema", "list", "--registry", Rest(port).url], code=None)
    check_equal(code, 5, f"the exit code for a listener that is no registry: {error}")


if __name__ == "__main__":
    main()
