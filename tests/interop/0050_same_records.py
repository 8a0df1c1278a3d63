#!/usr/bin/env python3
# tests/interop/0050_same_records.py: Kafka's controller and ours hear the same, and write the same records.
"""Raw requests to a Kafka controller and to ours, brokers played by the test: the answers' codes and
the two metadata logs are compared, at the newest metadata.version and at old ones."""
import base64
import json
import re
import subprocess

from harness import CLUSTER_ID, check_equal, command, die_with_parent, jvm, long_only, main, wait_for

FEATURES = {"metadata.version": (7, 33), "kraft.version": (0, 1), "transaction.version": (0, 2),
            "group.version": (0, 1), "eligible.leader.replicas.version": (0, 1),
            "share.version": (0, 2), "streams.version": (0, 1)}
TIME = {"timeoutMs": 10000}
ZERO = "A" * 22
FAR = 1 << 40  # a metadata offset that no log reaches


def uuid(number):
    return base64.urlsafe_b64encode(b"\1" * 8 + number.to_bytes(8, "big")).decode().rstrip("=")


def canonical(value):
    """Texts are each broker's own; lists that Kafka keeps in hash maps have no order."""
    if isinstance(value, dict):
        return {key: canonical(part) for key, part in value.items() if key != "errorMessage"}
    if isinstance(value, list):
        return sorted(map(canonical, value), key=json.dumps)
    return value


class Controller:
    """One controller of either kind, and what it answered."""

    def __init__(self, world, kind, client, release):
        self.world, self.client = world, client
        self.node = node = world.broker(kind=kind, name=kind, started=False)
        listener = f"CONTROLLER://127.0.0.1:{node.controller_port}"
        node.settings.update({
            "process.roles": "controller", "listeners": listener, "advertised.listeners": listener,
            # No record and no fencing but by request, so that offsets and epochs are the same.
            "metadata.max.idle.interval.ms": "0", "broker.session.timeout.ms": "3600000"})
        del node.settings["inter.broker.listener.name"]
        node.write_config()
        node.format("--standalone", "--release-version", release)
        node.start(wait=False)
        self.epochs, self.names, self.answers = {}, {}, []
        quorum = {"topics": [{"topicName": "__cluster_metadata",
                              "partitions": [{"partitionIndex": 0}]}]}

        def leads():
            answer = self.send("DescribeQuorum", quorum)
            return (isinstance(answer, dict) and answer["topics"] and
                    answer["topics"][0]["partitions"][0]["highWatermark"] > 0)
        wait_for(leads, f"{kind} to lead", 60)
        # It registers itself when it likes, and the epoch of a broker is the offset of its record.
        if not release.startswith("3.6"):
            log = node.data / "__cluster_metadata-0/00000000000000000000.log"
            dump = [world.millrace, "log", "dump", "--cluster-metadata-decoder", log]
            wait_for(lambda: "REGISTER_CONTROLLER_RECORD" in command(dump, code=None)[1], f"{kind} to register", 60)

    def send(self, api, request, version=None):
        wanted = {"port": self.node.controller_port, "api": api, "version": version,
                  "request": request}
        self.client.stdin.write(json.dumps(wanted).encode() + b"\n")
        self.client.stdin.flush()
        return json.loads(self.client.stdout.readline())

    def ask(self, api, request, version=None):
        answer = self.send(api, request, version)
        for topic in answer["topics"] if api == "CreateTopics" else []:
            if topic["topicId"] != ZERO:
                self.names[topic["topicId"]] = topic["name"]
        self.answers.append(self.named(f"{api} {json.dumps(request)}: ") +
                            json.dumps(canonical(json.loads(self.named(json.dumps(answer))))))
        return answer

    def named(self, text):
        for topic_id, name in self.names.items():
            text = text.replace(topic_id, f"id of {name}")
        return text

    def topic_id(self, name):
        """Of the last topic of that name."""
        return [i for i, n in self.names.items() if n == name][-1]

    # What brokers say.

    def register(self, number, incarnation=0, previous=-1, **more):
        answer = self.ask("BrokerRegistration", {
            "brokerId": number, "clusterId": CLUSTER_ID, "rack": "r", "previousBrokerEpoch": previous,
            "incarnationId": uuid(1000 * number + incarnation),
            "listeners": [{"name": "PLAINTEXT", "host": "h", "port": 9092, "securityProtocol": 0}],
            "features": [{"name": name, "minSupportedVersion": low, "maxSupportedVersion": high}
                         for name, (low, high) in FEATURES.items()],
            "logDirs": [uuid(10 * number), uuid(10 * number + 1)], **more})
        if answer["errorCode"] == 0:
            self.epochs[number] = answer["brokerEpoch"]

    def beat(self, *numbers, **more):
        for number in numbers:
            self.ask("BrokerHeartbeat", {
                "brokerId": number, "brokerEpoch": self.epochs[number],
                "currentMetadataOffset": FAR, "wantFence": False, **more})

    def in_sync(self, number, topic, isr, leader_epoch, partition_epoch):
        self.ask("AlterPartition", {
            "brokerId": number, "brokerEpoch": self.epochs[number],
            "topics": [{"topicId": self.topic_id(topic), "partitions": [{
                "partitionIndex": 0, "leaderEpoch": leader_epoch, "partitionEpoch": partition_epoch,
                "newIsrWithEpochs": [{"brokerId": b, "brokerEpoch": self.epochs[b]} for b in isr]}]}]})

    def assign(self, number, directory, topic):
        self.ask("AssignReplicasToDirs", {
            "brokerId": number, "brokerEpoch": self.epochs[number], "directories": [{
                "id": uuid(directory), "topics": [{"topicId": self.topic_id(topic),
                                                   "partitions": [{"partitionIndex": 0}]}]}]})

    # What administrators say.

    def create(self, name, *replicas, **configs):
        self.ask("CreateTopics", {**TIME, "topics": [{
            "name": name, "numPartitions": -1, "replicationFactor": -1,
            "assignments": [{"partitionIndex": i, "brokerIds": r} for i, r in enumerate(replicas)],
            "configs": [{"name": key.replace("_", "."), "value": value}
                        for key, value in configs.items()]}]})

    def move(self, topic, replicas):
        self.ask("AlterPartitionReassignments", {**TIME, "topics": [{
            "name": topic, "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]})

    def delete(self, *topics):
        self.ask("DeleteTopics", {**TIME, "topics": [
            {"name": name, "topicId": self.topic_id(name) if by_id else ZERO}
            for name, by_id in topics]})

    def records(self):
        """What the log holds, without offsets. What Kafka takes out of a hash map has no order."""
        files = sorted((self.node.data / "__cluster_metadata-0").glob("0*.log"))
        text = command([self.world.millrace, "log", "dump", "--cluster-metadata-decoder", *files])
        found, run = [], []
        for payload in re.findall(r"payload: (\{.*)$", text, re.M):
            record = json.loads(self.named(payload))
            data = record["data"]
            if "features" in data:
                data["features"].sort(key=lambda feature: feature["name"])
            if record["type"] == "REGISTER_CONTROLLER_RECORD":
                continue  # ports, incarnation
            line = json.dumps(record, sort_keys=True)
            if run and not (record["type"] in run[0] and record["type"] in (
                    "PARTITION_CHANGE_RECORD", "FEATURE_LEVEL_RECORD", "REMOVE_TOPIC_RECORD")):
                found += sorted(run)
                run = []
            run.append(line)
        return found + sorted(run)


def a_life(c):
    """Brokers come, fail, lose directories and go; topics are moved and deleted."""
    c.register(1, logDirs=[])
    c.register(1, logDirs=[uuid(1), uuid(1)])
    c.register(1, clusterId="another")
    c.register(1, features=[])
    for number in (1, 2, 3, 4):
        c.register(number)
    c.register(2, incarnation=1, logDirs=[uuid(10)])  # 1 has that directory
    c.create("early", [1, 2])
    c.beat(1, 2, 3, 4)
    c.create("birds", [1, 2, 3], [2, 3, 1], min_insync_replicas="2")
    c.create("cats", [1, 2], unclean_leader_election_enable="true")
    c.create("birds", [1])
    c.create("wrong", [1, 1])
    c.create("wrong", [1, 9])
    c.in_sync(1, "birds", [1, 2], 0, 0)
    c.in_sync(1, "birds", [1, 2], 0, 0)
    c.in_sync(2, "birds", [1, 2, 3], 0, 1)
    c.in_sync(1, "birds", [1, 2, 3], 0, 1)
    c.assign(1, 10, "birds")
    c.assign(1, 11, "cats")
    c.assign(1, 99, "cats")
    c.beat(1, offlineLogDirs=[uuid(11)])
    # The whole ISR goes, one after the other; who comes back has lost its end, or has not.
    for number in (3, 2, 1):
        c.beat(number, wantFence=True)
    c.register(3, incarnation=2)
    c.register(2, incarnation=2, previous=c.epochs[2])
    c.beat(3, 2, 1)
    for kind in (0, 1):
        c.ask("ElectLeaders", {**TIME, "electionType": kind, "topicPartitions": None})
    # Below metadata.version 17 no record names a directory. Not compared, as ours is no bug for bug
    # copy: an override that drops what is being added, an ELR (KIP-966) of brokers that are left out.
    for replicas in ([4, 2, 3], [4, 2], None, [2, 1, 3, 4], None, [], [9]):
        c.move("birds", replicas)
    c.move("none", [1])
    c.beat(1, 2, 3, 4)
    for _ in range(3):
        c.beat(2, wantShutDown=True)
    for number in (2, 2, 3):
        c.ask("UnregisterBroker", {"brokerId": number})
    c.ask("ControllerRegistration", {"controllerId": 77, "incarnationId": uuid(77), "zkMigrationReady": False,
                                     "listeners": [], "features": []})
    for number in (77, 77, int(c.node.settings["node.id"])):
        c.ask("UnregisterController", {"controllerId": number})
    for epoch in (c.epochs[1], 1, c.epochs[1]):
        c.ask("AllocateProducerIds", {"brokerId": 1, "brokerEpoch": epoch})
    c.delete(("birds", False), ("birds", True), ("none", False))
    c.create("birds", [4, 1])


def same(world, release):
    client = subprocess.Popen(jvm("RawRequest", source=True), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, preexec_fn=die_with_parent)
    world.at_end(client.kill)
    theirs, ours = [Controller(world, kind, client, release) for kind in ("kafka", "millrace")]
    for controller in (theirs, ours):
        a_life(controller)
    for one, other in zip(theirs.answers, ours.answers):
        check_equal(other, one, "an answer")
    for number, (one, other) in enumerate(zip(theirs.records(), ours.records())):
        check_equal(other, one, f"record {number}")
    check_equal(len(ours.records()), len(theirs.records()), "number of records")


def test_the_newest_release(world):
    same(world, "4.4-IV2")


@long_only
def test_before_eligible_leader_replicas(world):
    same(world, "3.9-IV0")


@long_only
def test_before_directories(world):
    same(world, "3.6-IV2")


if __name__ == "__main__":
    main()
