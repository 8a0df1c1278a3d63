#!/usr/bin/env python3
# tests/interop/0087_telemetry.py: clients push their own metrics (KIP-714), and /metrics shows them.
"""Java's clients and librdkafka, which push by themselves once a subscription wants something of them."""
import importlib
import json
import struct
import subprocess

from harness import (
    ROOT,
    Broker,
    Failure,
    World,
    check,
    check_equal,
    check_in,
    command,
    die_with_parent,
    jvm,
    long_only,
    main,
    wait_for,
)

import wire

admin = importlib.import_module("0080_admin")
librdkafka = importlib.import_module("0025_librdkafka_tests")

GET_SUBSCRIPTIONS, PUSH, API_VERSIONS = 71, 72, 18
OK, INVALID_REQUEST, UNSUPPORTED_COMPRESSION, INVALID_RECORD = 0, 42, 76, 87
TOO_EARLY, UNKNOWN_SUBSCRIPTION, TOO_LARGE = 89, 117, 118
NOBODY = bytes(16)
PRODUCER, CONSUMER = "org.apache.kafka.producer.", "org.apache.kafka.consumer."


def compact(data: bytes) -> bytes:
    """Bytes as flexible messages have them: behind their length and one more, low bits first."""
    size, head = len(data) + 1, b""
    while size >= 0x80:
        head += bytes([size & 0x7F | 0x80])
        size >>= 7
    return head + bytes([size]) + data


class Client(wire.Connection):
    """A client that pushes what it likes."""

    def __init__(self, node: Broker) -> None:
        super().__init__(node.port)
        self.instance, self.subscription = NOBODY, 0

    def subscribe(self, instance: bytes = NOBODY) -> dict[str, object]:
        answer = self.ask(GET_SUBSCRIPTIONS, 0, instance + b"\0", client="raw", header=2)
        _, _, error, self.instance, self.subscription = answer.take("bih16si")
        compressions = list(answer.take(f"{answer.take('B') - 1}b"))
        interval, largest = answer.take("ii")
        return {"error": error, "compressions": compressions, "interval": interval, "largest": largest}

    def push(self, metrics: bytes = b"", compression: int = 0, terminating: bool = False) -> int:
        body = self.instance + struct.pack(">i?b", self.subscription, terminating, compression)
        answer = self.ask(PUSH, 0, body + compact(metrics) + b"\0", client="raw", header=2)
        return int(answer.take("bih")[2])


def node_with_metrics(world: World, **settings: str) -> tuple[Broker, int]:
    node = world.broker(started=False, **settings)
    port = admin.with_admin(node)
    return node.format().start(), port


def offers_telemetry(node: Broker) -> bool:
    with wire.Connection(node.port) as connection:
        answer = connection.ask(API_VERSIONS, 0, b"")
        answer.take("h")
        return {GET_SUBSCRIPTIONS, PUSH} <= {api for api, _, _ in answer.array(lambda: answer.take("hhh"))}


def figures(ports: list[int], name: str, label: str = "") -> list[float]:
    """The values of a metric, of all clients with this label."""
    family = "clients_" + name.replace(".", "_")
    return sorted(value for port in ports for line, value in admin.series(port).items()
                  if line.split("{")[0] == family and label in line)


def wait_for_sent(ports: list[int], records: int) -> int:
    """The place of a node that Java's producer has told of so many records. It counts a record each time that
    it sends it, and may turn to another node while the first still shows what it said there."""
    told: list[list[float]] = []

    def is_told() -> bool:
        sent, again = ([figures([port], PRODUCER + name) for port in ports]
                       for name in ("record.send.total", "record.retry.total"))
        told[:] = [[a - b for a, b in zip(one, other, strict=False)] for one, other in zip(sent, again, strict=True)]
        return [records] in told
    try:
        wait_for(is_told, "what the producer sent")
    except Failure as failure:
        raise Failure(f"{failure}; the nodes say {told}") from None
    return told.index([records])


def producer(world: World, servers: str, records: int) -> subprocess.Popen[bytes]:
    """Java's, at its defaults. It lives until its input ends: one that closes may keep its last word to itself."""
    arguments = jvm("org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", servers, "--topic", "t")
    # The tool's own timeout is 1.5 s, and includes the loading of the classes for the first push. After a timeout,
    # the client pushes nothing for five minutes.
    arguments += ["--request-timeout-ms", "30000"]
    process = subprocess.Popen(arguments, stdin=subprocess.PIPE, preexec_fn=die_with_parent)  # noqa: PLW1509
    world.at_end(process.kill)
    assert process.stdin
    process.stdin.write(b"x\n" * records)
    process.stdin.flush()
    return process


def test_kafkas_tool_and_javas_clients(world: World) -> None:
    world.only_millrace()
    node, port = node_with_metrics(world, shards="2")
    java, server = world.java, ("--bootstrap-server", node.server)
    java("client-metrics", *server, "--alter", "--name", "all", "--interval", "200", "--match", "client_id=console.*",
         "--metrics", f"{PRODUCER},{CONSUMER}")
    check_in("all", java("client-metrics", *server, "--list"))
    described = java("client-metrics", *server, "--describe", "--name", "all")
    for line in ("interval.ms=200", "match=client_id=console.*", f"metrics={PRODUCER},{CONSUMER}"):
        check_in(line, described)
    for words, why in ((("--interval", "50"), "interval must be between 100 and 3600000"),
                       (("--match", "planet=mars"), "Illegal client matching pattern")):
        code, out, err = java("client-metrics", *server, "--alter", "--name", "all", *words, code=None)
        check(code != 0 and why in out + err, f"{words}: exit {code}\n{out}{err}")

    living = producer(world, node.server, 7)
    wait_for_sent([port], 7)
    arguments = jvm("org.apache.kafka.tools.consumer.ConsoleConsumer", *server, "--topic", "t", "--group", "readers",
                    "--from-beginning")
    reader = subprocess.Popen(arguments, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)  # noqa: PLW1509
    world.at_end(reader.kill)
    wait_for(lambda: figures([port], CONSUMER + "fetch.manager.records.consumed.total", 'group_id="readers"}') == [7.0],
             "what the consumer read", 60)
    java_clients = [line for line in admin.series(port)
                    if line.startswith("millrace_client_info{") and 'client_software_name="apache-kafka-java"' in line]
    check_equal(len(java_clients), 2, "clients that are told about")
    for dialect in ("", "?dialect=msk"):
        admin.check_by_promtool(port, dialect)

    living.communicate(timeout=60)
    java("client-metrics", *server, "--delete", "--name", "all")
    check_equal(java("client-metrics", *server, "--list").strip(), "", "subscriptions that are left")
    node.stop()


@long_only
def test_librdkafka(world: World) -> None:
    world.only_millrace()
    node, port = node_with_metrics(world)

    def millrace(*words: str) -> str:
        return str(command([world.millrace, "config", *words, "-b", node.server]))

    def listed() -> object:
        return json.loads(millrace("list", "client-metrics", "-o", "json"))["items"]
    configs = {"interval.ms": "200", "match": "client_id=librdkafka", "metrics": "*"}
    millrace("set", "client-metrics", "native", *(f"{key}={value}" for key, value in configs.items()))
    check_equal(listed(), [{"name": "native", "configs": configs}], "subscriptions")
    program = subprocess.Popen([librdkafka.newest_python(), ROOT / "tests/interop/clients/push_metrics.py", node.server,
                                "t", "5"], stdin=subprocess.PIPE, preexec_fn=die_with_parent)  # noqa: PLW1509
    world.at_end(program.kill)
    wait_for(lambda: figures([port], PRODUCER + "connection.creation.total", 'client_id="librdkafka"'),
             "metrics of librdkafka")
    admin.check_by_promtool(port, "")
    program.communicate(timeout=60)
    check_equal(program.returncode, 0, "exit code of the producer")
    millrace("unset", "client-metrics", "native", *configs)
    check_equal(listed(), [], "subscriptions that are left")
    node.stop()


def test_three_nodes(world: World) -> None:
    """Whichever broker a client likes: what is wanted of it is the same, and so is what it has to say."""
    world.only_millrace()
    cluster, ports = admin.cluster_with_admin(world)
    cluster.create("t")
    cluster.tool("client-metrics", "--alter", "--name", "all", "--interval", "200", "--metrics", PRODUCER)
    question = [world.millrace, "config", "list", "client-metrics", "-b"]
    wait_for(lambda: all("all" in command([*question, node.server]) for node in cluster.nodes), "all nodes to know it")
    living = producer(world, ",".join(node.server for node in cluster.nodes), 7)
    sent = PRODUCER + "record.send.total"
    place = wait_for_sent(ports, 7)
    living.communicate(timeout=60)

    # Not Java's: where a push is under way as its broker stops, it is silent for five minutes.
    with Client(cluster.nodes[place]) as first:
        check_equal(first.subscribe()["error"], OK, "subscription")
    cluster.nodes[place].stop()
    other = (place + 1) % len(ports)
    compression, metrics = (ROOT / "tests/golden/telemetry/pushes.txt").read_text("utf-8").splitlines()[0].split()
    with Client(cluster.nodes[other]) as client:
        client.instance, client.subscription = first.instance, first.subscription
        check_equal(client.push(bytes.fromhex(metrics), int(compression)), OK, "a push to one who never met it")
        check_equal(figures([ports[other]], sent, 'client_id="raw"'), [1234.0], "what another one is told")


def test_raw_pushes(world: World) -> None:
    world.only_millrace()
    node, port = node_with_metrics(world, telemetry_max_bytes="4000")
    command([world.millrace, "config", "set", "client-metrics", "raw", "metrics=*", "interval.ms=200000",
             "-b", node.server])
    check(offers_telemetry(node), "telemetry is not offered")
    pushes = [line.split() for line in (ROOT / "tests/golden/telemetry/pushes.txt").read_text("utf-8").splitlines()]
    wanted = {"error": OK, "compressions": [4, 3, 1, 2], "interval": 200000, "largest": 4000}
    for number, (compression, metrics) in enumerate(pushes, 1):
        with Client(node) as client:
            check_equal(client.subscribe(), wanted, "subscription")
            check_equal(client.push(bytes.fromhex(metrics), int(compression)), OK, f"compression {compression}")
            check_equal(figures([port], PRODUCER + "record.send.total"), [1234.0] * number, "what came")
    with Client(node) as client:
        client.subscribe()
        check_equal(client.push(b"\x0b"), INVALID_RECORD, "a push that is none")
        check_equal(client.push(), TOO_EARLY, "a push too early")
        check_equal(client.subscribe(client.instance)["error"], TOO_EARLY, "a question too early")
    for size, kind, error in ((4001, 0, TOO_LARGE), (1, 9, UNSUPPORTED_COMPRESSION), (1, 4, INVALID_RECORD)):
        with Client(node) as client:
            client.subscribe()
            check_equal(client.push(b"x" * size, kind), error, f"{size} bytes, compression {kind}")
    with Client(node) as client:
        client.subscribe()
        subscription, client.subscription = client.subscription, 1
        check_equal(client.push(terminating=True), UNKNOWN_SUBSCRIPTION, "another subscription")
        client.subscription = subscription
        check_equal(client.push(terminating=True), OK, "the last push")
        check_equal(client.push(terminating=True), INVALID_REQUEST, "one more")
        client.instance = NOBODY
        check_equal(client.push(), INVALID_REQUEST, "a push of nobody")
    counted = admin.series(port)
    check_equal(counted["kafka_server_client_metrics_plugin_export_count"], 5, "pushes that were taken")
    check_equal(counted["kafka_server_client_metrics_plugin_error_count"], 2, "pushes that could not be read")
    node.stop()
    node.settings["admin.listeners"] = "none"
    node.write_config()
    node.start()
    check(not offers_telemetry(node), "telemetry is offered where nobody can read it")
    with Client(node) as client:
        check_equal(client.subscribe()["error"], OK, "who asks all the same")
        check_equal(client.push(bytes.fromhex(pushes[0][1])), OK, "a push that nobody reads")
    node.stop()


if __name__ == "__main__":
    main()
