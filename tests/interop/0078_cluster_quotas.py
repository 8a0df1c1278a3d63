#!/usr/bin/env python3
# tests/interop/0078_cluster_quotas.py: quota.scope=cluster: a client's limit is one for three nodes.
"""Clients who send as much as they may, to one node, to all, moving, and while a node is killed."""
import importlib
import struct
import threading
import time

from harness import LONG, Broker, World, check, check_equal, long_only, main, wait_for

import wire

clusters = importlib.import_module("0012_cluster")
quotas = importlib.import_module("0073_quotas")

LIMIT = 1_000_000
WINDOWS = 2  # a short row: what is free at first, and how far back a rate looks, in seconds
PAUSE = 0.01  # between two requests of a client, who so wants twice the limit
DESCRIBE_CLIENT_QUOTAS, TAG = 48, 19794


class Clients:
    """One for each node, of one client id; each sends while it is told to."""

    def __init__(self, nodes: list[Broker]) -> None:
        self.sent = [0] * len(nodes)
        self.stopped = False
        self.wanted = [threading.Event() for _ in nodes]
        self.threads = [threading.Thread(target=self.run, args=(at, node.port)) for at, node in enumerate(nodes)]
        for thread in self.threads:
            thread.start()

    def run(self, at: int, port: int) -> None:
        records = wire.batch([b"x" * 20_000])
        part = struct.pack(">ii", at, len(records)) + records
        body = wire.nullable(None) + struct.pack(">hi", 1, 10000) + wire.array([wire.string("t") + wire.array([part])])
        try:
            with wire.Connection(port, timeout=60) as connection:
                while not self.stopped:
                    if self.wanted[at].wait(0.1):
                        connection.ask(wire.PRODUCE, 8, body, client="c")
                        self.sent[at] += len(body)
                        time.sleep(PAUSE)
        except (OSError, wire.Closed):
            pass  # its node was killed

    def load(self, *nodes: int) -> None:
        for at, wanted in enumerate(self.wanted, 1):
            if at in nodes:
                wanted.set()
            else:
                wanted.clear()

    def rates(self) -> list[float]:
        """Parts of the limit that each got, once what was saved up is spent."""
        time.sleep(WINDOWS + 1)
        before, started = list(self.sent), time.monotonic()
        time.sleep(4 * WINDOWS)  # what is measured is how much comes in that time
        seconds = time.monotonic() - started
        return [(now - then) / seconds / LIMIT for now, then in zip(self.sent, before, strict=True)]

    def rate(self) -> float:
        return sum(self.rates())

    def stop(self) -> None:
        self.stopped = True
        for thread in self.threads:
            thread.join()


@long_only
def test_the_limit_is_that_of_all_nodes(world: World) -> None:
    cluster = clusters.Cluster(world, quota_window_num=str(WINDOWS))
    cluster.assign("t", "1,2,3")
    quotas.set_quota(world, cluster.server, "clients c", producer_byte_rate=LIMIT)
    # By the command that changes it in a running cluster.
    cluster.tool("configs", "--alter", "--entity-type", "brokers", "--entity-default",
                 "--add-config", "quota.scope=cluster")
    clients = Clients(cluster.nodes)
    world.at_end(clients.stop)
    found = {}
    clients.load(1)
    found["one node"] = clients.rate()
    clients.load(2)
    found["another one"] = clients.rate()
    clients.load(1, 2, 3)
    found["all"] = clients.rate()
    cluster.node(3).kill()
    wait_for(lambda: len(cluster.listing()["brokers"]) == 2, "the others to notice")  # noqa: PLR2004
    found["two, since the third was killed"] = clients.rate()
    clients.stop()
    print("      " + ", ".join(f"{name}: {rate:.2f}" for name, rate in found.items()) + " of the limit")
    for name, rate in found.items():
        check(0.7 < rate < 1.3, f"{name}: {rate:.2f} of the limit")  # noqa: PLR2004


@long_only
def test_a_java_broker_among_ours(world: World) -> None:
    """It knows no such scope: it gives the whole limit by itself, and says nothing of what it gave. Ours leave it an
    equal part, keep theirs together, and ask it once in a while, which it does not mind."""
    world.only_millrace()
    cluster = clusters.Cluster(world, quota_window_num=str(WINDOWS))
    java = clusters.broker_only(world, "kafka", 4, cluster.nodes, quota_window_num=str(WINDOWS))
    cluster.wait_for_brokers(4)
    cluster.assign("t", "1,2,3,4")
    quotas.set_quota(world, cluster.server, "clients c", producer_byte_rate=LIMIT)
    cluster.tool("configs", "--alter", "--entity-type", "brokers", "--entity-default",
                 "--add-config", "quota.scope=cluster")
    clients = Clients([*cluster.nodes, java])
    world.at_end(clients.stop)
    found = {}
    fewer = {"one of ours": (1,), "all of ours": (1, 2, 3)} if LONG else {}
    for name, nodes in {**fewer, "all": (1, 2, 3, 4)}.items():
        clients.load(*nodes)
        rates = clients.rates()
        found[name] = sum(rates[:3]), rates[3]
    clients.stop()
    print("      " + ", ".join(f"{name}: {ours:.2f} and {theirs:.2f}" for name, (ours, theirs) in found.items()))
    for name, (ours, theirs) in found.items():
        check(0.5 < ours < 0.9, f"{name}: ours give {ours:.2f} of the limit, not three quarters")  # noqa: PLR2004
        check(theirs == 0 or 0.7 < theirs < 1.3, f"{name}: Kafka gives {theirs:.2f} of the limit")  # noqa: PLR2004
    complaints = [line for line in java.log.read_text().splitlines()
                  if " ERROR " in line or "Exception" in line or "DescribeClientQuotas" in line]
    check(not complaints, "the Java broker complains:\n" + "\n".join(complaints[:5]))


def test_java_producers_and_consumers_are_held_by_all_nodes_together(world: World) -> None:
    cluster = clusters.Cluster(world, quota_window_num=str(WINDOWS), quota_scope="cluster")
    cluster.assign("t", "1,2,3,1,2,3")
    limit, megabytes = 4 * LIMIT, 48
    quotas.set_quota(world, cluster.server, "clients", producer_byte_rate=limit, consumer_byte_rate=limit)
    out = world.java("producer-perf-test", "--topic", "t", "--num-records", megabytes * 1000, "--record-size", 1000,
                     "--throughput", -1, "--bootstrap-server", cluster.server, "--command-property",
                     "linger.ms=20", seconds=120)
    seconds = megabytes * 1000 / quotas.rate_of(out, "records/sec")
    print(f"      {megabytes} MB in {seconds:.1f} s, at {limit / 1e6:.0f} MB/s")
    # Each node may give its row's worth at first. By itself each would give the whole limit: 4 s.
    check(seconds > megabytes / 4 - 3 * WINDOWS + 3, f"{megabytes} MB in {seconds:.1f} s are too fast")
    started = time.monotonic()
    world.java("consumer-perf-test", "--topic", "t", "--num-records", megabytes * 1000, "--bootstrap-server",
               cluster.server, "--timeout", 60_000, seconds=180)
    check(time.monotonic() - started > megabytes / 4 - 3 * WINDOWS + 3, "the consumer was too fast")


@long_only
def test_kafka_ignores_the_question(world: World) -> None:
    """DescribeClientQuotas with the tagged field by which our brokers ask each other."""
    # One quota: user "", client id "c", producer_byte_rate 0.0, in the layout of the API's answer.
    entity = b"\3" + b"\5user\1\0" + b"\x0aclient-id\2c\0"
    entry = entity + b"\2" + b"\x13producer_byte_rate" + struct.pack(">d", 0) + b"\0" + b"\0"
    field = struct.pack(">ih", 0, 0) + b"\0" + b"\2" + entry + b"\0"
    tag = bytes([TAG & 0x7F | 0x80, TAG >> 7 & 0x7F | 0x80, TAG >> 14])
    body = b"\1\1" + b"\1" + tag + bytes([len(field)]) + field
    answers = []
    for kind in ("kafka", "millrace"):
        node = world.broker(kind)
        quotas.set_quota(world, node.server, "clients c", producer_byte_rate=LIMIT)
        with wire.Connection(node.port) as connection:
            connection.create_topic("t")
            quotas.produce(connection, "c", wire.batch([b"x" * 20_000]))
            answer = connection.ask(DESCRIBE_CLIENT_QUOTAS, 1, body, header=2)
            answer.take("xih")  # the header's tags, throttle time, error
            answers.append(answer.data[answer.at:])
    # Behind the message: no entries, and how many tagged fields.
    check_equal(answers[0][1:], b"\1\0", "what Kafka answers")
    check_equal(answers[1][1:3], b"\1\1", "what ours answers, with a tagged field")
    used = struct.unpack(">d", answers[1][-11:-3])[0]
    check(used > 1000, f"ours says {used} bytes a second")  # noqa: PLR2004


if __name__ == "__main__":
    main()
