#!/usr/bin/env python3
# tests/interop/0079_regex_rights.py: a group's expression matches what its member may describe.
"""ConsumerGroupHeartbeat with SubscribedTopicRegex to Kafka and to ours, while ACLs change; Java's consumer."""
import importlib
import json
import typing

import rights
from harness import World, check_equal, command, jvm, long_only, main, wait_for

pairs = importlib.import_module("0071_rights")
answers = importlib.import_module("0051_same_answers")

REFRESH_MS = 10_000  # the least that Kafka takes
TOPICS = ("tea", "tin", "oak")


class Member:
    """One of a group at one node, who joins with an expression."""

    def __init__(self, pair: pairs.Pair, which: int, user: str, expression: str) -> None:
        self.pair, self.which, self.user = pair, which, user
        self.group, self.epoch = {"groupId": f"g-{user}", "memberId": answers.STRANGER}, 0
        self.topics: set[str] = set()
        wait_for(lambda: pair.ask_as("root", "FindCoordinator", {"keyType": 0, "coordinatorKeys": [
            self.group["groupId"]]}, nodes=(which,))[0]["coordinators"][0]["errorCode"] == 0, "a coordinator")
        wait_for(lambda: pair.ask_as("root", "OffsetFetch", {"groups": [{
            "groupId": self.group["groupId"], "topics": None}]}, nodes=(which,))[0]["groups"][0][
                "errorCode"] == 0, "the coordinator to be ready")
        self.beat(rebalanceTimeoutMs=60_000, subscribedTopicNames=[], subscribedTopicRegex=expression,
                  topicPartitions=[])

    def beat(self, **more: typing.Any) -> set[str]:
        answer = self.pair.ask_as(self.user, "ConsumerGroupHeartbeat", {
            **self.group, "memberEpoch": self.epoch, **more}, nodes=(self.which,))[0]
        check_equal(answer["errorCode"], 0, f"error of {self.user}'s heartbeat")
        self.epoch = answer["memberEpoch"]
        if answer["assignment"] is not None:
            names = {topic_id: name for name, topic_id in self.pair.ids[self.which].items()}
            assigned = answer["assignment"]["topicPartitions"]
            self.topics = {names[part["topicId"]] for part in assigned if part["partitions"]}
        return self.topics


def test_an_expression_matches_what_may_be_described(world: World) -> None:
    pair = pairs.Pair(world, **{"group.consumer.regex.refresh.interval.ms": str(REFRESH_MS)})
    for topic in TOPICS:
        pair.create(topic)
    reading = [rights.acl(user, rights.GROUP, rights.READ, "g", rights.PREFIXED) for user in ("nobody", "star")]
    pair.allow([*reading, rights.acl("star", rights.TOPIC, rights.DESCRIBE, "t", rights.PREFIXED)])
    for user in ("root", "nobody", "star"):
        pair.log_in(user)
    seen = {"nobody": set(), "star": {"tea", "tin"}, "root": set(TOPICS)}
    members = {user: [Member(pair, which, user, "(tea|tin|oak)") for which in (0, 1)] for user in seen}
    for user, topics in seen.items():
        for member in members[user]:
            wait_for(lambda m=member, t=topics: m.beat() == t, f"{user} to get {topics}")
    # Nobody hears of a changed right until the expression has its turn again.
    pair.allow([rights.acl("star", rights.TOPIC, rights.READ, "oak")])
    for member in members["star"]:
        check_equal(member.beat(), {"tea", "tin"}, "topics right after the change")
    for member in members["star"]:
        wait_for(lambda m=member: m.beat() == set(TOPICS), "the new topic", 40)
    check_equal([m.beat() for m in members["nobody"]], [set(), set()], "topics of who may describe none")


@long_only
def test_javas_consumer_with_an_expression(world: World) -> None:
    pair = pairs.Pair(world)
    for topic in TOPICS:
        pair.create(topic)
    pair.allow([rights.acl("star", rights.GROUP, rights.READ, "java"),
                rights.acl("star", rights.TOPIC, rights.READ, "t", rights.PREFIXED)])
    for which in (0, 1):
        config = world.folder / f"{which}.properties"
        config.write_text(f"""bootstrap.servers=127.0.0.1:{pair.ports["clients"][which]}
group.id=java
security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config={pairs.PLAIN} required username="star" password="star-secret";
""")
        out = command(jvm("RegexReader", config, ".*", 2, source=True))
        check_equal(out.split(), ["tea", "tin"], f"topics by {pair.nodes[which].kind}: {json.dumps(out)}")


if __name__ == "__main__":
    main()
