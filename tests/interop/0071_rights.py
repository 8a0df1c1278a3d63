#!/usr/bin/env python3
# tests/interop/0071_rights.py: every request by users with every single right, to Kafka and to ours.
"""Codes, names and what is left out of the answers are compared: some 4,000 questions (rights.py)."""
import base64
import importlib
import json
import re
import subprocess
import typing

import rights
from harness import ROOT, World, check, check_equal, die_with_parent, free_ports, jvm, main, wait_for

answers = importlib.import_module("0051_same_answers")

Json = rights.Json
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
LISTENERS = ("clients", "nodes")
# Open to every client, or to none after authentication.
FREE = {"ApiVersions", "SaslHandshake", "SaslAuthenticate", "GetTelemetrySubscriptions", "PushTelemetry"}
# Kafka's controllers advertise these and then fail. Millrace's must answer as Kafka's brokers do.
ONLY_ADVERTISED = {"DescribeUserScramCredentials", "DescribeDelegationToken"}
TOLD = ("errorCode", "partitionErrorCode", "topicConfigErrorCode", "name", "topic", "topicName", "groupId", "key",
        "transactionalId", "resourceName", "user", "topicAuthorizedOperations", "clusterAuthorizedOperations",
        "authorizedOperations", "numPartitions")


def bones(value: typing.Any) -> typing.Any:
    """What rights decide: codes, and who is named. Lists come in any order."""
    if isinstance(value, dict):
        # A follower that is no replica: Kafka says who does not lead, ours whose epoch is unknown.
        if value.get("errorCode") == 75:  # noqa: PLR2004
            value = {**value, "errorCode": 6}
        kept = {k: bones(v) for k, v in value.items() if k in TOLD or isinstance(v, list | dict)}
        return {k: v for k, v in kept.items() if k not in ("configs", "brokers", "synonyms", "nodes", "topicId",
                                                        "currentLeader")}
    if isinstance(value, list):
        return sorted(map(bones, value), key=json.dumps)
    return value


def api_names() -> dict[int, str]:
    found = [re.search(r"^request (\w+)Request key (\d+)", path.read_text(), re.M)
             for path in (ROOT / "src/wire/schema").glob("*_request.schema")]
    return {int(one[2]): one[1] for one in found if one}


class Pair(answers.Pair):  # type: ignore[misc,name-defined]
    """A node of either kind with an authorizer, and listeners of broker and controller where users log in."""

    def __init__(self, world: World, **settings: str) -> None:  # pylint: disable=super-init-not-called
        self.client: typing.Any = subprocess.Popen(jvm("RawRequest", source=True), stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, preexec_fn=die_with_parent)  # noqa: PLW1509
        world.at_end(self.client.kill)
        self.ids: list[dict[str, str]] = [{}, {}]
        self.nodes = []
        ports = free_ports(4)
        self.ports = {"clients": ports[:2], "nodes": ports[2:]}
        known = "".join(f' user_{name}="{name}-secret"' for name in rights.users())
        for which, kind in enumerate(("kafka", "millrace")):
            node = world.broker(kind=kind, name=kind, started=False)
            for name in LISTENERS:
                node.settings["listeners"] += f",{name.upper()}://127.0.0.1:{self.ports[name][which]}"
                node.settings["listener.security.protocol.map"] += f",{name.upper()}:SASL_PLAINTEXT"
                node.settings[f"listener.name.{name}.plain.sasl.jaas.config"] = f"{PLAIN} required{known};"
            node.settings["advertised.listeners"] += f",CLIENTS://127.0.0.1:{self.ports['clients'][which]}"
            node.settings["controller.listener.names"] += ",NODES"
            node.settings.update({
                "sasl.enabled.mechanisms": "PLAIN", "delegation.token.secret.key": "secret",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users": "User:ANONYMOUS;User:root", **settings})
            node.write_config()
            self.nodes.append(node.format().start(wait=False))
        for node in self.nodes:
            wait_for(node.ready, f"{node.kind} to be ready", 200)

    def ask_as(self, user: str, api: str, request: Json, version: int | None = None, listener: str = "clients",
               nodes: tuple[int, ...] = (0, 1)) -> list[typing.Any]:
        """All are asked before the first answer is read."""
        later = [f"{user} {listener} {which}" for which in nodes]
        for which, name in zip(nodes, later, strict=True):
            text = json.dumps(request)
            for topic, topic_id in self.ids[which].items():
                text = text.replace(f"id of {topic}.", topic_id)
            self.client.stdin.write(json.dumps({
                "port": self.ports[listener][which], "later": name, "api": api, "version": version,
                "request": json.loads(text)}).encode() + b"\n")
        self.client.stdin.write(b"".join(json.dumps({"later": name}).encode() + b"\n" for name in later))
        self.client.stdin.flush()
        heard = [json.loads(self.client.stdout.readline()) for _ in range(2 * len(nodes))]
        check_equal(heard[:len(nodes)], [None] * len(nodes), f"{user} sends {api}")
        return heard[len(nodes):]

    def log_in(self, user: str, listener: str = "clients") -> None:
        self.ask_as(user, "SaslHandshake", {"mechanism": "PLAIN"}, 1, listener)
        for answer in self.ask_as(user, "SaslAuthenticate", {"authBytes": f"\0{user}\0{user}-secret"}, 1, listener):
            check_equal(answer["errorCode"], 0, f"{user} logs in")

    def allow(self, acls: list[Json]) -> None:
        """Returns when the brokers know of them, too."""
        everything = {"resourceTypeFilter": 1, "patternTypeFilter": 1, "operation": 1, "permissionType": 1,
                      "resourceNameFilter": None, "principalFilter": None, "hostFilter": None}
        for which in (0, 1):
            def count(node: int = which) -> int:
                found = self.send(node, "DescribeAcls", everything)["resources"]
                return sum(len(resource["acls"]) for resource in found)
            least = count() + len(acls)
            made = self.send(which, "CreateAcls", {"creations": acls})
            check_equal([r["errorCode"] for r in made["results"]], [0] * len(acls), "the ACLs")
            wait_for(lambda c=count, most=least: c() >= most, "the ACLs")

    def served(self, listener: str) -> set[str]:
        """What ours serves there, and Kafka too."""
        names = api_names()
        answered = self.ask_as("root", "ApiVersions", {"clientSoftwareName": "x", "clientSoftwareVersion": "1"}, 3,
                               listener)
        theirs, ours = ({names[one["apiKey"]] for one in answer["apiKeys"]} for answer in answered)
        check(ours - FREE <= theirs, f"Kafka does not serve {ours - theirs}")  # telemetry only with a plugin
        return ours


def something_to_speak_of(pair: Pair) -> None:
    """Coordinators, a group, a token."""
    pair.create("t", 2)
    for which in (0, 1):
        for kind, key in ((0, "g"), (1, "x"), (2, f"g:{answers.STRANGER}:0")):
            wait_for(lambda w=which, t=kind, k=key: pair.send(w, "FindCoordinator", {
                "keyType": t, "coordinatorKeys": [k]}, 6)["coordinators"][0]["errorCode"] == 0, "a coordinator")
        wait_for(lambda w=which: pair.send(w, "OffsetCommit", {"groupId": "g", "topics": [
            {"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": 0}]}]}, 9)["topics"][0][
                "partitions"][0]["errorCode"] == 0, "an offset of the group")
        wait_for(lambda w=which: pair.send(w, "InitProducerId", {
            "transactionalId": None, "transactionTimeoutMs": 1000}, 4)["errorCode"] == 0, "producer ids")
    tokens = pair.ask_as("root", "CreateDelegationToken", {
        "ownerPrincipalType": None, "ownerPrincipalName": None, "maxLifetimeMs": -1})
    for which, token in enumerate(tokens):
        hmac = base64.b64decode(token["hmac"]).decode("latin-1")
        pair.ids[which]["token"] = json.dumps(hmac)[1:-1]


def test_every_request_with_every_right(world: World) -> None:
    pair = Pair(world)
    asked, different = 0, []

    def compare(user: str, question: rights.Question, listener: str = "clients") -> None:
        nonlocal asked
        api, version, request = question
        theirs, ours = (bones(answer) for answer in pair.ask_as(user, api, request, version, listener))
        if listener == "nodes" and api in ONLY_ADVERTISED:
            check_equal(theirs["errorCode"], -1, f"the answer of Kafka's controller to {api}")
            theirs = bones(pair.ask_as(user, api, request, version, "clients")[0])
        asked += 1
        if theirs != ours:
            different.append(f"{user} {api} v{version} to {listener} {json.dumps(request)[:150]}\n"
                             f"  Kafka {json.dumps(theirs)[:500]}\n  ours  {json.dumps(ours)[:500]}")

    for listener in LISTENERS:
        pair.log_in("root", listener)
    something_to_speak_of(pair)
    pair.allow([one for acls in rights.users().values() for one in acls])
    for listener in LISTENERS:
        served = pair.served(listener)
        questions = rights.of_clients() + rights.of_nodes() + rights.of_share_and_streams_groups()
        questions = [one for one in questions if one[0] in served]
        check_equal(served - FREE - {api for api, _, _ in questions}, set(), f"APIs that nobody asks of {listener}")
        for user in rights.users():
            if listener == "nodes" and user.startswith(("u2", "u3", "u5", "u6")):
                continue  # what concerns topics was forwarded before; groups and transactions are not there
            if user != "root":
                pair.log_in(user, listener)
            for question in questions:
                compare(user, question, listener)
    for user in rights.users():  # at last, since whoever may do so makes a topic
        compare(user, ("Metadata", 12, {"topics": [{"name": f"t-{user}"}]}))
    print(f"{asked} questions, {len(different)} answered in another way")
    check_equal("\n".join(different[:40]), "", "differences")


if __name__ == "__main__":
    main()
