#!/usr/bin/env python3
# tests/interop/0073_quotas.py: clients above their quotas wait as long as Kafka lets them wait.
"""Raw requests of known sizes beside Kafka's, Java's producer and consumer, three nodes, connections."""
import importlib
import re
import struct
import time
import typing

from harness import Broker, World, check, check_equal, check_in, long_only, main, wait_for

import wire

clusters = importlib.import_module("0012_cluster")
security = importlib.import_module("0070_security")

DELETE_TOPICS = 20
QUOTA_EXCEEDED = 89
ROW_SECONDS = 10  # of quota.window.num and size.seconds: what a fresh client may use at once
MS = 1000


def set_quota(world: World, server: str, entity: str, **limits: float) -> None:
    """`entity` is the type, and the name unless it is the default: "clients p"."""
    kind, _, name = entity.partition(" ")
    world.java("configs", "--bootstrap-server", server, "--alter", "--entity-type", kind,
               *(["--entity-name", name] if name else ["--entity-default"]),
               "--add-config", ",".join(f"{key}={value}" for key, value in limits.items()))


# --- raw requests: what they cost is known to the byte

def produce(connection: wire.Connection, client: str, records: bytes) -> tuple[int, int]:
    """Bytes that are charged, and the time that its sender has to wait."""
    part = struct.pack(">ii", 0, len(records)) + records
    body = wire.nullable(None) + struct.pack(">hi", 1, 10000) + wire.array(
        [wire.string("t") + wire.array([part])])
    answer = connection.ask(wire.PRODUCE, 8, body, client=client)
    one_topic, _, one_partition, _, error = answer.take("i"), answer.string(), *answer.take("iih")
    check_equal((one_topic, one_partition, error), (1, 1, 0), "topics, partitions and error of an answer to produce")
    return len(body) + 10 + len(client), struct.unpack(">i", answer.data[-4:])[0]


def fetch(connection: wire.Connection, client: str, offset: int) -> tuple[int, int]:
    """Bytes of the answer, and the time to wait."""
    part = struct.pack(">iqi", 0, offset, 1 << 20)
    answer = connection.ask(wire.FETCH, 4, struct.pack(">iiiib", -1, 500, 1, 1 << 20, 0)
                            + wire.array([wire.string("t") + wire.array([part])]), client=client)
    return len(answer.data) + 4, answer.take("i")


def create(connection: wire.Connection, client: str, name: str, partitions: int) -> tuple[int, int]:
    """CreateTopics v7, whose clients understand a refusal; (error, time to wait)."""
    topic = bytes([len(name) + 1]) + name.encode() + struct.pack(">ih", partitions, 1) + b"\1\1\0"
    answer = connection.ask(wire.CREATE_TOPICS, 7, b"\2" + topic + struct.pack(">ib", 10000, 0) + b"\0",
                            client=client, header=2)
    wait = answer.take("xi")
    answer.at += 2 + len(name) + 16
    return answer.take("h"), wait


def create_old(connection: wire.Connection, client: str, name: str, partitions: int) -> tuple[int, int]:
    """The same in v4, whose clients are only slowed down."""
    topic = wire.string(name) + struct.pack(">ih", partitions, 1) + wire.array([]) + wire.array([])
    answer = connection.ask(wire.CREATE_TOPICS, 4, wire.array([topic]) + struct.pack(">ib", 10000, 0),
                            client=client)
    wait = answer.take("i")
    answer.take("i")
    answer.string()
    return answer.take("h"), wait


def delete_old(connection: wire.Connection, client: str, name: str) -> tuple[int, int]:
    """DeleteTopics v3."""
    answer = connection.ask(DELETE_TOPICS, 3, wire.array([wire.string(name)]) + struct.pack(">i", 10000),
                            client=client)
    wait = answer.take("i")
    answer.take("i")
    answer.string()
    return answer.take("h"), wait


def first_held_fetch(node: Broker) -> tuple[int, int] | None:
    """By a client of its own. Kafka takes a quota over for produce first, and for fetches when it gets to it."""
    with wire.Connection(node.port) as connection:
        size, wait = fetch(connection, f"reader {time.monotonic_ns()}", 1)
    return (size, wait) if wait > 0 else None


def waits(world: World, node: Broker) -> dict[str, typing.Any]:
    """Each client is new, and sends once: nothing depends on how fast anybody is."""
    set_quota(world, node.server, "clients", producer_byte_rate=1000, consumer_byte_rate=1000,
              controller_mutation_rate=1)
    found: dict[str, typing.Any] = {}
    small, large = wire.batch([b"x" * 8000]), wire.batch([b"x" * 150_000])
    with wire.Connection(node.port) as connection:
        check_equal(connection.create_topic("t")[0], 0, "error of a new topic")
    for name, records in (("small", small), ("large", large)):
        with wire.Connection(node.port) as connection:
            found[name] = produce(connection, name, records)
    found["fetch"] = wait_for(lambda: first_held_fetch(node), "a fetch that is held to its quota")
    with wire.Connection(node.port) as connection:
        found["many partitions"] = create(connection, "maker", "many", 15)
    with wire.Connection(node.port) as connection:
        error, wait = create(connection, "maker", "more", 1)
        found["refused"] = error, wait_in(wait, 4)
    with wire.Connection(node.port) as connection:
        error, wait = create_old(connection, "maker", "more", 1)
        found["slowed down"] = error, wait_in(wait, 5)
    with wire.Connection(node.port) as connection:
        error, wait = delete_old(connection, "maker", "many")
        found["deleted"] = error, wait_in(wait, 20)
    return found


def wait_in(milliseconds: int, seconds: int) -> str:
    """A debt that shrinks by itself: what is left of it when the answer comes is not ours to say."""
    return f"below {seconds} s" if 0 < milliseconds <= seconds * MS else f"{milliseconds} ms"


@long_only
def test_same_waits_as_kafka(world: World) -> None:
    theirs = waits(world, world.broker("kafka"))
    check_equal(theirs["small"][1], 0, "what Kafka says to the first 8 KB")
    size, wait = theirs["large"]
    check_equal(wait, round(size / 1000 * MS) - ROW_SECONDS * MS, "what Kafka says to 150 KB")
    check_equal(theirs["refused"], (QUOTA_EXCEEDED, "below 4 s"), "a debt of four partitions in Kafka")
    ours = waits(world, world.broker("millrace"))
    # A batch that is more than the whole row: Kafka's consumers never get it, ours pay it off.
    (their_size, their_wait), (our_size, our_wait) = theirs.pop("fetch"), ours["fetch"]
    check(their_size < 100 < our_size, f"an answer of {their_size} bytes in Kafka, {our_size} here")
    check(abs(our_wait - their_wait) <= 100, f"Kafka says {their_wait} ms to the consumer, we {our_wait}")
    for name, answer in theirs.items():
        check_equal(ours[name], answer, name)


def test_a_consumer_gets_no_more_than_its_quota(world: World) -> None:
    node = world.broker()
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")
        records = wire.batch([b"x" * 60_000])
        for _ in range(4):
            connection.produce("t", records)
    set_quota(world, node.server, "clients c", consumer_byte_rate=20_000)
    got, offset, empty = 0, 0, 0
    started = time.monotonic()
    with wire.Connection(node.port, timeout=60) as connection:
        while offset < 4:
            size, wait = fetch(connection, "c", offset)
            if size < len(records):
                check(wait > 0, "an answer without records tells how long to wait")
                empty += 1
            else:
                got, offset = got + size, offset + size // len(records)
    passed = time.monotonic() - started
    check(empty > 0, "four batches are more than the row allows")
    check(got <= 20_000 * (ROW_SECONDS + 1 + passed), f"{got} bytes in {passed:.1f} s")


def rate_of(out: str, unit: str) -> float:
    found = re.findall(r"([\d.]+) " + unit, out)
    check(found, f"no {unit} in:\n{out}")
    return float(found[-1])


@long_only
def test_java_clients_are_held(world: World) -> None:
    """One user has 1 MB/s each way, another one has no quota."""
    node, port = security.node_with_sasl(world)
    server, megabytes = f"127.0.0.1:{port}", 16
    world.java("topics", "--bootstrap-server", node.server, "--create", "--topic", "t")
    set_quota(world, node.server, "users alice", producer_byte_rate=1_000_000, consumer_byte_rate=1_000_000)
    properties = {}
    for user in ("alice", "bob"):
        properties[user] = world.folder / f"{user}.properties"
        options = security.client_options(user, "PLAIN")
        properties[user].write_text("".join(f"{k}={v}\n" for k, v in options.items()))

    def send(user: str) -> tuple[float, float]:
        out = world.java("producer-perf-test", "--topic", "t", "--num-records", megabytes * 1000,
                         "--record-size", 1000, "--throughput", -1, "--bootstrap-server", server,
                         "--command-config", properties[user], "--print-metrics", seconds=120)
        wait = re.search(r"produce-throttle-time-max\S*\s*:\s*([\d.]+)", out)
        check(wait, f"no throttle time in:\n{out}")
        return megabytes * 1000 / rate_of(out, "records/sec"), float(typing.cast(re.Match[str], wait)[1])

    seconds, wait = send("alice")
    print(f"      alice: {megabytes} MB in {seconds:.1f} s, told to wait {wait:.0f} ms at most")
    check(seconds >= megabytes - ROW_SECONDS - 2, f"{megabytes} MB in {seconds} s are too fast")
    check(wait > 0, "the producer was never told to wait")
    seconds, wait = send("bob")
    print(f"      bob: {megabytes} MB in {seconds:.1f} s")
    check_equal(wait, 0.0, "what a user without a quota has to wait")

    out = world.java("consumer-perf-test", "--topic", "t", "--num-records", megabytes * 1000,
                     "--bootstrap-server", server, "--command-config", properties["alice"],
                     "--timeout", 60_000, "--print-metrics", seconds=180)
    told = re.findall(r"fetch-throttle-time-max\S*\s*:\s*([\d.]+)", out)
    check(told and float(told[-1]) > 0, f"the consumer was never told to wait:\n{out}")


def test_three_nodes_have_one_controller_that_counts(world: World) -> None:
    cluster = clusters.Cluster(world)
    set_quota(world, cluster.server, "clients m", controller_mutation_rate=1)
    # Nodes replicate, and beat, whatever their user may not.
    set_quota(world, cluster.server, "users", consumer_byte_rate=1000, request_percentage=1)
    leader = cluster.controller()
    first, second = (node for i, node in enumerate(cluster.nodes, 1) if i != leader)
    with wire.Connection(first.port, timeout=60) as connection:
        check_equal(create(connection, "m", "many", 16), (0, 0), "16 partitions at first")
    with wire.Connection(second.port, timeout=60) as connection:
        asked = time.monotonic()
        error, wait = create(connection, "m", "more", 1)
        check_equal(error, QUOTA_EXCEEDED, "error by way of another node")
        check(0 < wait <= 5 * MS, f"five partitions too many, and {wait} ms to wait")
        error, _ = create(connection, "other", "more", 1)
        check_equal(error, 0, "error for another client")
        check(time.monotonic() - asked >= wait / MS * 0.9, "the connection was read before its time")
    with wire.Connection(first.port, timeout=60) as connection:
        error, wait = create_old(connection, "m", "old", 20)
        check_equal(error, 0, "error for an old client")
        check(wait > 0, "old clients are slowed down")
    with wire.Connection(second.port, timeout=60) as connection:
        error, more = delete_old(connection, "m", "old")
        check_equal(error, 0, "error of an old client's deletion")
        check(more > 0, "deletions count too")
    cluster.create("r", 1, min_insync_replicas=3)
    cluster.wait_for_isr("r", 3)
    with wire.Connection(cluster.node(cluster.partitions("r")[0]["leader"]).port) as connection:
        for _ in range(20):
            check_equal(connection.produce("r", wire.batch([b"x" * 20_000]), acks=-1)[0], 0, "error")
    cluster.wait_for_isr("r", 3)


def test_connections_of_an_address(world: World) -> None:
    node = world.broker()
    rate, tries = 2, 40
    set_quota(world, node.server, "ips 127.0.0.1", connection_creation_rate=rate)
    started = time.monotonic()
    connections = [wire.Connection(node.port) for _ in range(tries)]
    for connection in connections:
        connection.request(wire.API_VERSIONS, 0, b"")
    served = 0
    for connection in connections:
        try:
            connection.response()
            served += 1
        except wire.Closed:
            pass
        connection.socket.close()
    passed = time.monotonic() - started
    check(served <= rate * (ROW_SECONDS + 1 + passed), f"{served} of {tries} in {passed:.1f} s")
    check(served >= rate * ROW_SECONDS - 5, f"only {served} of {tries}: the tools took no more than five")

    def comes_in() -> bool:
        try:
            return node.ready()
        except (OSError, wire.Closed):
            return False
    wait_for(comes_in, "the address to come in again", 60)


def test_endless_quotas_are_refused(world: World) -> None:
    node = world.broker()
    for value in ("Infinity", "NaN"):
        code, out, err = world.java("configs", "--bootstrap-server", node.server, "--alter", "--entity-type",
                                    "users", "--entity-name", "a", "--add-config",
                                    f"request_percentage={value}", code=None)
        check(code != 0, f"{value} was taken")
        check_in("must be a finite number", out + err)


if __name__ == "__main__":
    main()
