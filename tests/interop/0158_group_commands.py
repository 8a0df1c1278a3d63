#!/usr/bin/env python3
# tests/interop/0158_group_commands.py: `consume --share`, and commands and metrics for share and streams groups.
"""The first two tests also run against Apache Kafka."""

import json
import signal
import subprocess
import threading
import urllib.request
from typing import Any

import by_schema
from group_fixtures import QUICK_GROUPS, consume, describe, hold_records, produce, start_queue, start_streams
from harness import World, check, check_equal, check_in, command, die_with_parent, long_only, main, wait_for
from record_fixtures import Node, start_three_nodes

PLAIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SERVICE_CALL_TAG = 19_796


class AnyNode(Node):
    """Millrace or Apache Kafka, without an admin listener."""

    def __init__(self, world: World) -> None:
        self.world, self.broker = world, world.broker(**QUICK_GROUPS)


class Worker:
    """A share consumer in the background."""

    def __init__(self, node: Node, name: str) -> None:
        self.path = node.world.folder / name
        words = [node.world.millrace, "consume", "jobs", "--share", "workers", "-f", r"%v\n", "-b", node.broker.server]
        with self.path.open("w") as out:
            self.process = subprocess.Popen(words, stdout=out, preexec_fn=die_with_parent)  # noqa: PLW1509
        node.world.at_end(self.process.kill)

    def values(self) -> list[str]:
        check(self.process.poll() is None, "the consumer ended")
        return self.path.read_text().split()

    def interrupt(self) -> None:
        self.process.send_signal(signal.SIGINT)
        check_equal(self.process.wait(60), 130, "exit code after Ctrl-C")


def check_fails(node: Node, words: str, code: int, text: str) -> None:
    found, out, err = node.run(*words.split(), code=None)
    check_in(text, " ".join((out + err).split()), words)
    check_equal(found, code, f"exit code of {words}")


def doctor(node: Node) -> str:
    code, out, err = node.run("doctor", code=None)
    check(code in (0, 10) and out, f"doctor ended with {code}: {err}")
    return out


def metrics(node: Node) -> str:
    with urllib.request.urlopen(f"{node.address}/metrics", timeout=30) as response:
        return response.read().decode()


def test_share_group(world: World) -> None:
    node = AnyNode(world)
    start_queue(node)
    group = describe(node)
    figures = [None, None] if world.kind == "kafka" else [1, 1]
    check_equal([group[key] for key in ("type", "redelivered", "deadLetters")], ["share", *figures], "the group")
    check_in("DEAD LETTERS", node.run("group", "describe", "workers"))
    check_equal(node.json("group", "list", "--type", "share", "--lag")["items"][0]["lag"], 6, "listed lag")
    check_fails(node, "group lag --max 5", 10, "workers Empty 1 6")
    check_fails(node, "consume jobs -g workers", 6, "Use --share")
    share = ("consume", "jobs", "--share", "workers")
    check_in("(delivery 2)  4", node.run(*share, "-n", 1))
    line = node.run(*share, "-n", 1, "-o", "json")
    check_equal([json.loads(line)[key] for key in ("value", "deliveryCount")], ["5", 1], "a record as JSON")
    check_equal(node.run("produce", "dlq.jobs", "--json", stdin=line, code=None)[::2], (0, ""), "producing it again")

    full = command(["sh", "-c", '"$@" >/dev/full', "sh", world.millrace, *share, "-b", node.broker.server], code=None)
    check_equal(full[0], 1, "exit code without space for the output")
    worker = Worker(node, "out")
    wait_for(lambda: sorted(worker.values()) == list("6789"), "the records that could not be written")
    wait_for(lambda: describe(node)["lag"] == 0, "their acknowledgement")
    check_equal(describe(node)["behindMs"], 0, "time lag")
    check_fails(node, "group reset workers --all-topics --to-earliest -y", 6, "with 1 member")
    check_fails(node, "group delete workers -y", 6, "Stop the group's consumers")
    worker.interrupt()

    node.run("group", "reset", "workers", "--all-topics", "--to-offset", 9, "-y")
    node.run("group", "reset", "workers", "-t", "jobs", "--shift-by=-1", "-y")
    check_equal(consume(node, 20, "--release"), ["8/1", "9/1"], "records after a reset, each released once")
    check_equal(consume(node, 2), ["8/2", "9/2"], "the released records")
    check_equal(node.run(*share, "--timeout", "200ms"), "", "records of an empty queue")
    check_fails(node, "group delete workers -t jobs:0 -y", 2, "only for a whole topic")
    node.run("group", "delete", "workers", "-t", "jobs", "-y")
    check_equal(describe(node)["partitions"], [], "partitions after deleting the offsets")
    node.run("group", "delete", "workers", "-y")
    check_fails(node, "group describe workers", 5, "does not exist")
    check_fails(node, "consume job --share workers", 5, "jobs")


def test_streams_group(world: World) -> None:
    node = AnyNode(world)
    members = start_streams(node)
    group = describe(node, "app")
    check_equal((group["type"], group["lag"]), ("streams", 4), "the group")
    owners = sorted((task["active"], task["standby"]) for task in group["tasks"])
    check_equal(owners, [("east", ["west"]), ("west", ["east"])], "owners of the tasks")
    inputs = [(row["topic"], row["partition"]) for row in group["partitions"] if row["memberId"]]
    check_equal(inputs, [("clicks", 0), ("clicks", 1), ("views", 0)], "assigned partitions")
    check_equal(sum(len(member["partitions"]) for member in group["members"]), 3, "partitions of the members")
    check_in("east west -", " ".join(node.run("group", "describe", "app").split()))
    check_equal(node.run("group", "list", "--state", "NotReady", "-o", "name"), "stuck\n", "groups that are not ready")
    check_in("no tasks are assigned", node.run("group", "describe", "stuck"))
    check_fails(node, "consume clicks --share app", 6, "is a streams group")
    check_fails(node, "group reset app --all-topics --to-latest -y", 6, "with 2 members")
    for member in members:
        member.beat(member_epoch=-1)
    check_fails(node, "group reset app --share --all-topics --to-latest -y", 6, "not a share group")
    node.run("group", "reset", "app", "--all-topics", "--to-latest", "-y")
    check_equal(node.json("group", "lag", "app")["items"][0]["lag"], 0, "lag after a reset")
    node.run("group", "delete", "app", "-y")
    check_equal(node.run("group", "list", "-o", "name"), "stuck\n", "remaining groups")


def test_metrics_and_api(world: World) -> None:
    node = Node(world, shards=2, **QUICK_GROUPS).start()
    start_queue(node)
    start_streams(node)
    world.at_end(hold_records(node).socket.close)
    group = node.api.get("/groups/workers")["items"][0]
    check_equal((group["inFlight"], group["acquired"]), (6, 6), "records in flight and locked")
    partition = '{group="workers",topic="jobs",partition="0"}'
    for line in (
        f"millrace_sharegroup_lag{partition} 6",
        f"millrace_sharegroup_deliveries_total{partition} 12",
        f"millrace_sharegroup_redeliveries_total{partition} 2",
        f"kafka_server_sharepartitionmetrics_inflightmessagecount{partition} 6",
        f"kafka_server_sharegroupmetrics_deadletterqueuerecordcount_total{partition} 1",
        'kafka_server_sharegroupmetrics_recordacknowledgements_total{ackType="Accept"} 3',
        "kafka_server_sharesessioncache_sharesessionscount 1",
        'millrace_sharegroup_members{group="workers"} 0',
        'kafka_server_group_coordinator_metrics_group_count{protocol="share"} 1',
        'kafka_server_group_coordinator_metrics_streams_group_count{state="NotReady"} 1',
        'millrace_streamsgroup_tasks{group="app",role="standby"} 2',
        'kafka_consumergroup_lag_sum{consumergroup="app",topic="clicks"} 4',
    ):
        wait_for(lambda line=line: line in metrics(node).splitlines(), line)
    check('consumergroup="workers"' not in metrics(node), "a share group is reported as a consumer group")
    advice = command(["promtool", "check", "metrics"], stdin=metrics(node), code=None)[2]
    check_equal([line for line in advice.splitlines() if "camelCase" not in line], [], "advice of promtool")
    lags = {row["group"]: row["lag"] for row in node.json("top", "-n", 1)["groups"]}
    check_equal((lags["workers"], lags["app"]), (6, 4), "lags in top")
    check("share group" not in doctor(node), "doctor objects to share groups")

    path, key = "/configs/groups/workers", "share.delivery.count.limit"
    check_equal(node.api.ask("PATCH", path, {"change": f"{key}=3"})[0], 200, "status of setting a config")
    wait_for(lambda: key in str(node.api.get(path)), "the config")
    check_equal(node.api.ask("DELETE", f"{path}?key={key}")[0], 200, "status of removing it")


def test_cluster_that_is_not_prepared(world: World) -> None:
    node = Node(world, share_coordinator_state_topic_replication_factor=3)
    node.broker.format("--standalone", "--feature", "share.version=0").start()
    node.create("jobs")
    fix = "feature upgrade -f share.version=1"
    check_fails(node, "consume jobs --share workers", 1, fix)
    check_fails(node, "group reset workers --share -t jobs --to-earliest -y", 1, fix)
    node.run(*fix.split(), "-y")
    check("__share_group_state" not in doctor(node), "doctor objects without a share group")
    worker = Worker(node, "out")
    wait_for(lambda: "workers" in node.run("group", "list"), "the group")
    check_fails(node, "doctor", 10, "share.coordinator.state.topic.replication.factor=1")
    worker.interrupt()


def share_status(node: Node, group: bytes) -> bytes:
    """The raw response to alice's service call."""
    call = b"\x01\x0dshare.status" + group
    tags = b"\x01" + by_schema.uvarint(SERVICE_CALL_TAG) + by_schema.uvarint(len(call)) + call
    with by_schema.Client(node.broker.port) as client:
        client.log_in("alice", "pw")
        return client.exchange(by_schema.encode_request("DescribeCluster", 0, {})[:-1] + tags)


def test_acls(world: World) -> None:
    node = Node(
        world,
        listener_security_protocol_map="PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        sasl_enabled_mechanisms="PLAIN",
        sasl_mechanism_inter_broker_protocol="PLAIN",
        listener_name_plaintext_plain_sasl_jaas_config=f'{PLAIN_LOGIN} username="admin" password="pw" '
        'user_admin="pw" user_alice="pw";',
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:admin;User:ANONYMOUS",
        **QUICK_GROUPS,
    )
    for user in ("admin", "alice"):
        jaas = f'sasl.jaas.config={PLAIN_LOGIN} username="{user}" password="pw";'
        (world.folder / user).write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{jaas}\n")
    admin, alice = (f"--command-config={world.folder / user}" for user in ("admin", "alice"))
    node.broker.format().start(wait=False)
    wait_for(lambda: node.run("topic", "create", "jobs", admin, code=None)[0] == 0, "the broker", 60)
    produce(node, "ab", admin)
    node.run("group", "reset", "workers", "--share", "-t", "jobs", "--to-earliest", "-y", admin)
    consume(node, 1, admin)

    def grant(operation: str, resource: str) -> None:
        node.run("acl", "add", "alice", operation, resource, admin)

    check_in(b"empty or too long", share_status(node, b""))
    check_in(b"DESCRIBE on the group", share_status(node, b"workers"))
    check_fails(node, f"group describe workers {alice}", 4, "DESCRIBE on group workers")
    grant("describe", "group:workers")
    wait_for(lambda: b'"partitions":{}' in share_status(node, b"workers"), "a response without the topic")
    grant("describe", "topic:jobs")
    wait_for(lambda: b"jobs-0" in share_status(node, b"workers"), "a response with the topic")
    check_equal(node.json("group", "describe", "workers", alice)["items"][0]["lag"], 1, "lag")
    check_fails(node, f"consume jobs --share workers {alice}", 4, "READ on group workers")
    grant("read", "group:workers")
    as_alice = ("consume", "jobs", "--share", "workers", "-n", 1, "-f", "%v/%d", alice)
    wait_for(lambda: "READ on group" not in node.run(*as_alice, code=None)[2], "the ACL of the group")
    check_fails(node, f"consume jobs --share workers {alice}", 4, "READ on topic jobs")
    check_fails(node, f"group reset workers -t jobs --to-latest -y {alice}", 4, "READ on topic jobs")
    check_fails(node, f"group delete workers -t jobs -y {alice}", 4, "DELETE on group workers")
    grant("read", "topic:jobs")
    check_equal(
        wait_for(lambda: node.run(*as_alice, code=None)[1], "the ACL of the topic").strip(), "b/1", "alice's record"
    )


def lose_a_broker(world: World, how: signal.Signals) -> None:
    """Broker 2 is the bootstrap server, both coordinators and a leader."""
    first, second, _ = start_three_nodes(world, **QUICK_GROUPS)
    layouts = {"__consumer_offsets": [[2, 3, 1]], "__share_group_state": [[2, 1, 3]], "jobs": [[1, 3], [2, 3], [3, 1]]}
    with by_schema.Client(first.broker.port) as client:
        for name, layout in layouts.items():
            rows = [{"partition_index": index, "broker_ids": ids} for index, ids in enumerate(layout)]
            topic = {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": rows}
            check_equal(by_schema.error_codes(client.call("CreateTopics", 7, topics=[topic])), {0}, name)
    first.run("config", "set", "group", "workers", "share.auto.offset.reset=earliest")
    sent: list[str] = []

    def send(prefix: str) -> None:
        for partition in range(3):
            values = [f"{prefix}{partition}.{number}" for number in range(20)]
            produce(first, values, "-p", partition, "--timeout", "60s")
            sent.extend(values)

    def finished() -> Any:
        received = sorted(value for worker in workers for value in worker.values())
        return received == sorted(sent) and (group := describe(first))["lag"] == 0 and group

    send("before")
    released = consume(first, 60, "--release")
    workers = [Worker(second, name) for name in ("one", "two")]
    group = wait_for(finished, "each record once")
    check_equal(group["redelivered"], len(released), "redeliveries of all leaders")
    wait_for(lambda: len(describe(first)["members"]) == 2, "both members")
    second.broker.process.send_signal(how)
    wait_for(lambda: first.broker.listed_brokers() == 2, "broker 2 to be fenced", 60)
    send("after")
    wait_for(finished, "each record once after the failure", 90)
    for worker in workers:
        worker.interrupt()
    check_equal(describe(first)["state"], "Empty", "state at the new coordinator")


def test_killed_broker(world: World) -> None:
    lose_a_broker(world, signal.SIGKILL)


@long_only
def test_hung_broker(world: World) -> None:
    lose_a_broker(world, signal.SIGSTOP)


@long_only
def test_timeout_applies_to_a_slow_broker(world: World) -> None:
    first, second, _ = start_three_nodes(world, broker_session_timeout_ms=60_000)
    for noun in ("tier", "table"):
        healthy = first.run(noun, "status", code=None)
        second.broker.process.send_signal(signal.SIGSTOP)
        check(first.run(noun, "status", code=None) != healthy, f"{noun} status does not report the silent broker")
        threading.Timer(3, second.broker.process.send_signal, [signal.SIGCONT]).start()
        check_equal(first.run(noun, "status", "--timeout", "60s", code=None), healthy, f"{noun} status")


if __name__ == "__main__":
    main()
