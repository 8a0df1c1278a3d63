# tests/interop/group_fixtures.py: share and streams groups for the tests of commands, metrics and the console.
"""Share groups are driven by `millrace consume`, streams groups by raw heartbeats."""

from typing import Any

import by_schema
from harness import check_equal, wait_for
from record_fixtures import Node

QUICK_GROUPS = {
    "group_share_record_lock_duration_ms": 600_000,
    "group_share_max_record_lock_duration_ms": 600_000,
    "group_streams_session_timeout_ms": 600_000,
    "group_streams_max_session_timeout_ms": 600_000,
    "group_share_assignment_interval_ms": 0,
    "group_streams_assignment_interval_ms": 0,
    "group_streams_initial_rebalance_delay_ms": 0,
    "group_streams_num_standby_replicas": 1,
}
ROLES = ("active_tasks", "standby_tasks", "warmup_tasks")


def produce(node: Node, values: Any, *more: object) -> None:
    node.run("produce", "jobs", *more, stdin="".join(f"{value}\n" for value in values))


def consume(node: Node, count: int, *more: object) -> list[str]:
    """Each record as value/delivery count."""
    return node.run("consume", "jobs", "--share", "workers", "-n", count, "-f", r"%v/%d\n", *more).split()


def describe(node: Node, group: str = "workers") -> Any:
    return node.json("group", "describe", group)["items"][0]


def start_queue(node: Node) -> None:
    """Of ten records, group `workers` accepts three, rejects one at its second delivery, and releases one."""
    node.create("jobs")
    node.create("dlq.jobs", configs=(("errors.deadletterqueue.group.enable", "true"),))
    configs = ("share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq.jobs")
    node.run("config", "set", "group", "workers", *configs)
    produce(node, range(10))
    check_equal(consume(node, 3), ["0/1", "1/1", "2/1"], "accepted records")
    check_equal(consume(node, 2, "--release"), ["3/1", "4/1"], "released records")
    check_equal(consume(node, 1, "--reject"), ["3/2"], "the rejected record")
    wait_for(lambda: describe(node)["lag"] == 6, "the dead letter to be archived")


def hold_records(node: Node) -> by_schema.Client:
    """Locks the six records that start_queue leaves, until the connection closes. One is a redelivery."""
    client = by_schema.Client(node.broker.port)
    topic_id = client.call("Metadata", 12, topics=[{"name": "jobs"}])["topics"][0]["topic_id"]
    limits = {"max_wait_ms": 10_000, "min_bytes": 1, "max_records": 10, "batch_size": 10}
    topics = [{"topic_id": topic_id, "partitions": [{}]}]
    answer = client.call("ShareFetch", 1, group_id="workers", member_id="holder", topics=topics, **limits)
    check_equal(by_schema.error_codes(answer), {0}, "errors of the fetch")
    return client


class StreamsMember:
    """Its topology reads `sources` and has one store."""

    def __init__(self, node: Node, group: str, name: str, sources: list[str]) -> None:
        self.port, self.name = node.broker.port, name
        self.state: dict[str, Any] = {"group_id": group, "member_id": name, "member_epoch": 0}
        self.state.update({role: [] for role in ROLES})
        part = {"subtopology_id": "0", "source_topics": sources, "state_changelog_topics": [{"name": f"{group}-log"}]}
        self.beat(topology={"subtopologies": [part]}, process_id=name, rebalance_timeout_ms=60_000, client_tags=[])

    def beat(self, **fields: Any) -> bool:
        """Whether it has an active and a standby task."""
        request = by_schema.encode_request("StreamsGroupHeartbeat", 0, {**self.state, **fields}, self.name.encode())
        with by_schema.Client(self.port) as client:
            answer = by_schema.decode_response("StreamsGroupHeartbeat", 0, client.exchange(request))
        check_equal(answer["error_code"], 0, f"error of {answer}")
        self.state.update({key: answer[key] for key in ("member_epoch", *ROLES) if answer[key] is not None})
        return bool(self.state["active_tasks"] and self.state["standby_tasks"])


def start_streams(node: Node) -> list[StreamsMember]:
    """Group `app` has two tasks, two members and a lag of 4. Group `stuck` lacks its source topic."""
    node.create("clicks", 2)
    node.create("views", 1)
    node.run("produce", "clicks", "-p", 0, stdin="a\nb\nc\nd\n")
    node.run("group", "reset", "app", "-t", "clicks", "-t", "views", "--to-earliest", "-y", "--timeout", "60s")
    StreamsMember(node, "stuck", "lonely", ["missing"])
    members = [StreamsMember(node, "app", name, ["clicks", "views"]) for name in ("east", "west")]
    wait_for(lambda: all([member.beat() for member in members]), "tasks for both members")
    return members
