#!/usr/bin/env python3
# tests/interop/0014_transactions_cluster.py: transactions whose coordinator and partitions lie on several nodes.
"""Transactions in a cluster of three: markers and verification between brokers, kill -9 of each
node, and leadership that goes to and fro between our brokers and a Java one."""
import importlib
import json
import threading

from harness import LONG, check, check_equal, check_in, command, long_only, main, wait_for

clusters = importlib.import_module("0012_cluster")
txn = importlib.import_module("0010_transactions")

COPIED = 2000
AHEAD = 500  # records that wait for the copier
ENDLESS = 1 << 60
MOVED_ROUNDS = 2 if LONG else 0  # before the round with kills


SETTINGS = {
    "transaction.state.log.num.partitions": 3, "transaction.state.log.replication.factor": 3,
    "transaction.state.log.min.isr": 2, "offsets.topic.num.partitions": 3,
    "offsets.topic.replication.factor": 3, "min.insync.replicas": 2}


def cluster_of(world):
    return clusters.Cluster(world, **SETTINGS)


class Server:
    """What the helpers of 0010 want of a broker: where to connect."""

    def __init__(self, cluster):
        self.cluster = cluster

    @property
    def server(self):
        return ",".join(node.server for node in self.cluster.nodes)


def committed(world, cluster, topic):
    return txn.consume(world, Server(cluster), topic, "read_committed")


def count_committed(cluster, topic):
    return len(command(["kcat", "-C", "-b", cluster.server, "-t", topic, "-e", "-q", "-f", "%o\n",
                        "-X", "isolation.level=read_committed"]).split())


@long_only
def test_clients(world):
    cluster = cluster_of(world)
    cluster.create("c-topic", partitions=2)
    cluster.create("java", partitions=2)
    steps = txn.c_program(world, Server(cluster)).splitlines()
    check_equal(steps, ["committed", "aborted", "fifty short transactions", "offsets", "fenced"],
                "steps of the C program")
    check_equal(txn.java(Server(cluster), "life", "java").splitlines(), ["fenced", "done"], "Java")
    values = committed(world, cluster, "java")
    check_equal((values.count("committed"), values.count("winner"), len(values)), (150, 2, 152),
                "read_committed")


def test_copier_under_kill(world):
    cluster = cluster_of(world)
    cluster.create("in", partitions=2)
    cluster.create("out", partitions=2)
    txn.fill(world, Server(cluster), "in", COPIED)
    output = world.folder / "copier.out"
    copier = txn.java(Server(cluster), "copy", "in", "out", "group", 2, COPIED, output=output)
    world.at_end(copier.kill)
    for node in cluster.nodes:
        seen = count_committed(cluster, "out")
        wait_for(lambda: count_committed(cluster, "out") > seen or copier.poll() is not None,
                 "the copier to go on", 90)
        node.kill()
        node.start()
        cluster.wait_for_isr("out", 3)
    copier.wait(timeout=150)
    check_in("copied", output.read_text(errors="replace")[-2000:])
    values = committed(world, cluster, "out")
    check_equal(len(values), COPIED, "records copied")
    check(sorted(values) == sorted(f"{i}!" for i in range(COPIED)), "the values are those of in")


class Input:
    """Feeds `in` from a thread of its own: the copier in the group `group` never runs out of work."""

    def __init__(self, world, cluster):
        self.world, self.cluster, self.enough, self.copied = world, cluster, threading.Event(), 0
        self.producer = clusters.Producer(cluster, "in", "")
        self.thread = threading.Thread(target=self._feed)
        self.thread.start()
        world.at_end(self.enough.set)

    def _look(self):
        code, out, _ = command([self.world.millrace, "group", "describe", "group", "-o", "json",
                                "-b", self.cluster.server], code=None)
        if code == 0:  # else the group is not there yet, or has no coordinator just now
            self.copied = sum(p["committed"] for p in json.loads(out)["items"][0]["partitions"])
        return self.copied

    def _feed(self):
        while not self.enough.wait(0.05):
            if self.producer.sent - self._look() < AHEAD:
                self.producer.feed(0.2)

    def stop(self):
        """Waits until all is copied; returns the values."""
        self.enough.set()
        self.thread.join()
        values = self.producer.stop()
        wait_for(lambda: self._look() == len(values), "the copier to copy the rest", 90)
        return values


@long_only
def test_leadership_goes_between_java_and_ours(world):
    """Input, output, offsets and transaction state are led by Java, by us, by Java again, under a
    copying program; then each side is killed while it leads. Nothing lost, nothing twice."""
    cluster = cluster_of(world)
    java = clusters.broker_only(world, "kafka", 4, cluster.nodes, **SETTINGS)
    cluster.wait_for_brokers(4)
    for topic in ("in", "out"):
        cluster.create(topic, partitions=2)
    source = Input(world, cluster)
    output = world.folder / "copier.out"
    copier = txn.java(Server(cluster), "copy", "in", "out", "group", 2, ENDLESS, output=output)
    world.at_end(copier.kill)

    def ends():
        """Of both partitions; nothing while the broker that is asked has not heard of them or of their leaders."""
        rows = cluster.tool("get-offsets", "--topic", "out", code=None)[1].splitlines()
        found = [int(row.split(":")[2]) for row in rows if row.startswith("out:")]
        return found if len(found) == 2 else None

    def copied():
        return sum(wait_for(ends, "the ends of out", 90))

    def goes_on(what):
        seen = copied()
        wait_for(lambda: copied() > seen, f"the copier after {what}", 90)

    goes_on("its start")
    counts = {"in": 2, "out": 2, "__consumer_offsets": 3, "__transaction_state": 3}

    def lead_by(order):
        plan = world.folder / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [
            {"topic": topic, "partition": p, "replicas": order}
            for topic, count in counts.items() for p in range(count)]}))
        cluster.tool("reassign-partitions", "--reassignment-json-file", plan, "--execute")
        for topic in counts:
            cluster.wait_for_isr(topic, len(order))

        def led():  # a new replica may need a moment until it is in sync
            cluster.tool("leader-election", "--election-type", "preferred",
                         "--all-topic-partitions", code=None)
            return all(p["leader"] == order[0] for topic in counts
                       for p in cluster.partitions(topic))
        wait_for(led, f"leadership of {order[0]}", 60)

    for _ in range(MOVED_ROUNDS):
        for order in ([4, 1, 2], [1, 4, 2]):
            lead_by(order)
            goes_on(f"leadership of {order[0]}")
    for order, leader in (([4, 1, 2], java), ([1, 4, 2], cluster.node(1))):
        lead_by(order)
        goes_on(f"leadership of {order[0]} again")
        leader.kill()
        goes_on("a kill")
        leader.start(wait=False)
        cluster.wait_for_brokers(4)
        for topic in counts:
            cluster.wait_for_isr(topic, 3)
    sent = source.stop()
    check_equal(copier.poll(), None, "exit code of the copier, which ends only when it misses a commit")
    values = committed(world, cluster, "out")
    check_equal(len(values), len(sent), "records copied")
    check(sorted(values) == sorted(f"{value}!" for value in sent), "the values are those of in")


if __name__ == "__main__":
    main()
