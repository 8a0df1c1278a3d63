#!/usr/bin/env python3
# tests/interop/0020_roles.py: controllers and brokers apart, a failed directory, a broker that goes for good.
"""Clusters whose controllers are no brokers; what a broker's disk or process takes away, the
controller gives to others; measured: how long a killed leader is missed."""
import json
import re
import shutil
import struct
import time

import wire
from harness import check, check_equal, command, main, wait_for

DIRECTORY_IDS = ["3Db5QLSqSZieL3rJBUUegA", "cFGEuQDYRUOkmNcZyLDAeA", "xNBBTE3tRSyxLjz0aGhqQA"]


def node_listing(node):
    if not node.alive():
        return {"brokers": [], "topics": []}
    code, out, _ = command(["kcat", "-b", node.server, "-m", "2", "-L", "-J"], code=None)
    return json.loads(out) if code == 0 else {"brokers": [], "topics": []}


class Apart:
    """Controllers 1 to n, brokers from 11 on."""

    def __init__(self, world, controllers=1, brokers=3, directories=1, broker_kind=None):
        self.world = world
        self.controllers, self.brokers = {}, {}
        nodes = {i: world.broker(name=f"controller{i}", started=False)
                 for i in range(1, controllers + 1)}
        where = {i: f"127.0.0.1:{n.controller_port}" for i, n in nodes.items()}
        voters = ",".join(f"{i}@{where[i]}:{DIRECTORY_IDS[i - 1]}" for i in nodes)
        for i, node in nodes.items():
            node.settings.update({
                "process.roles": "controller", "node.id": str(i),
                "listeners": f"CONTROLLER://{where[i]}",
                "advertised.listeners": f"CONTROLLER://{where[i]}",
                "controller.quorum.bootstrap.servers": ",".join(where.values())})
            del node.settings["inter.broker.listener.name"]
            node.write_config()
            node.format("--initial-controllers", voters)
            self.controllers[i] = node.start(wait=False)
        for i in range(11, 11 + brokers):
            node = world.broker(kind=broker_kind, name=f"broker{i}", started=False)
            node.settings.update({
                "process.roles": "broker", "node.id": str(i),
                "listeners": f"PLAINTEXT://{node.server}",
                "advertised.listeners": f"PLAINTEXT://{node.server}",
                "controller.quorum.bootstrap.servers": ",".join(where.values())})
            if directories > 1:
                node.settings["log.dirs"] = ",".join(
                    f"{node.data}{n}" for n in range(directories))
            node.write_config()
            node.format(static=True)
            self.brokers[i] = node.start(wait=False)
        wait_for(lambda: len(self.listing()["brokers"]) == brokers, "the brokers", 60)

    @property
    def server(self):
        return ",".join(node.server for node in self.brokers.values() if node.alive())

    def listing(self):
        for node in self.brokers.values():
            found = node_listing(node)
            if found["brokers"]:
                return found
        return {"brokers": [], "topics": []}

    def partitions(self, topic):
        found = [t for t in self.listing()["topics"] if t["topic"] == topic]
        return sorted(found[0]["partitions"], key=lambda p: p["partition"]) if found else []

    def tool(self, name, *arguments, **options):
        return self.world.java(name, "--bootstrap-server", self.server, *arguments, **options)

    def produce(self, topic, lines):
        command(["kcat", "-P", "-b", self.server, "-t", topic, "-X", "acks=all"],
                stdin="\n".join(lines) + "\n")

    def consume(self, topic):
        return command(["kcat", "-b", self.server, "-C", "-t", topic, "-e", "-q"]).split()


def test_three_controllers_apart_from_two_brokers(world):
    cluster = Apart(world, controllers=3, brokers=2)
    cluster.tool("topics", "--create", "--topic", "birds", "--partitions", 2,
                 "--replication-factor", 2)
    lines = [f"v{i}" for i in range(500)]
    cluster.produce("birds", lines)
    out = cluster.tool("metadata-quorum", "describe", "--status")
    leader = int(re.search(r"^LeaderId:\s+(\d+)$", out, re.M).group(1))
    check_equal(sorted(re.findall(r'"id": (1[12])', out)), ["11", "12"], "observers")
    # The controllers' own listener answers tools too.
    by = cluster.controllers[leader % 3 + 1].controller_port
    out = world.java("metadata-quorum", "--bootstrap-controller", f"127.0.0.1:{by}", "describe",
                     "--status")
    check(re.search(rf"^LeaderId:\s+{leader}$", out, re.M), out)
    started = time.monotonic()
    cluster.controllers[leader].kill()
    cluster.tool("topics", "--create", "--topic", "later", "--replication-factor", 2)
    print(f"      controller kill -9 to the next CreateTopics: {time.monotonic() - started:.2f} s")
    check_equal(sorted(cluster.consume("birds")), sorted(lines), "records")
    cluster.controllers[leader].start(wait=False)
    # A broker that goes for good is unregistered, and only then.
    cluster.brokers[12].stop()
    wait_for(lambda: all(p["leader"] == 11 for p in cluster.partitions("birds")), "one leader")
    world.java("cluster", "unregister", "--bootstrap-server", cluster.server, "--id", 12)
    code, out, err = world.java("cluster", "unregister", "--bootstrap-server", cluster.server,
                                "--id", 12, code=None)
    check(code != 0 or "not" in out + err, out + err)
    cluster.brokers[12].start(wait=False)
    wait_for(lambda: len(cluster.listing()["brokers"]) == 2, "broker 12 to register anew")
    wait_for(lambda: all(len(p["isrs"]) == 2 for p in cluster.partitions("birds")), "its replicas")


def test_a_broker_is_unregistered_while_it_runs(world):
    """It says so, and stops at once when it is told to: nobody is left to hand over to."""
    world.only_millrace("it asks for five minutes")
    cluster = Apart(world, brokers=2)
    node = cluster.brokers[12]
    world.java("cluster", "unregister", "--bootstrap-server", cluster.brokers[11].server, "--id", 12)
    wait_for(lambda: "this broker was unregistered" in node.log.read_text(), "the line that says why")
    node.stop().start(wait=False)
    wait_for(lambda: len(cluster.listing()["brokers"]) == 2, "it to register anew")


def test_a_failed_directory_gives_its_leaders_away(world):
    cluster = Apart(world, brokers=3, directories=2)
    cluster.tool("topics", "--create", "--topic", "birds", "--partitions", 6,
                 "--replication-factor", 3, "--config", "min.insync.replicas=2",
                 "--config", "segment.bytes=1048576")
    lines = [f"{i}{'v' * 900}" for i in range(1000)]
    cluster.produce("birds", lines)
    victim = cluster.brokers[11]
    lost = [p.name for p in (victim.data.parent / "data1").iterdir() if p.name.startswith("birds-")]
    kept = [p.name for p in (victim.data.parent / "data0").iterdir() if p.name.startswith("birds-")]
    check(lost and kept, f"partitions in both directories: {lost} {kept}")
    # The directory vanishes under the broker: the next segment cannot be created there.
    shutil.rmtree(victim.data.parent / "data1")

    def moved():
        cluster.produce("birds", lines)
        of = {f"birds-{p['partition']}": p for p in cluster.partitions("birds")}
        return all(of[name]["leader"] not in (11, -1) and
                   11 not in [r["id"] for r in of[name]["isrs"]] for name in lost)
    wait_for(moved, "the leaders of the failed directory to move", 60)
    of = {f"birds-{p['partition']}": p for p in cluster.partitions("birds")}
    check(all(11 in [r["id"] for r in of[name]["isrs"]] for name in kept),
          "the other directory goes on")
    out = cluster.tool("log-dirs", "--describe", "--broker-list", "11")
    described = json.loads(out[out.index("{"):])["brokers"][0]["logDirs"]
    check_equal(sorted(bool(d.get("error")) for d in described), [False, True], "errors of log dirs")


def acked(cluster, topic):
    """One record, acks=all, to whichever broker takes it."""
    for node in cluster.brokers.values():
        if not node.alive():
            continue
        try:
            with wire.Connection(node.port, timeout=2) as connection:
                if connection.produce(topic, wire.batch([b"x"]), acks=-1)[0] == 0:
                    return True
        except (OSError, wire.Closed):
            pass
    return False


def wire_answers(node):
    """Its broker listener opens once it is registered and unfenced."""
    try:
        with wire.Connection(node.port, timeout=2) as connection:
            return bool(connection.metadata([])["brokers"])
    except (OSError, wire.Closed):
        return False


def test_a_killed_leader_is_missed_shortly(world):
    """The session of a process that is gone ends with its connections, not after nine seconds."""
    cluster = Apart(world, brokers=3)
    cluster.tool("topics", "--create", "--topic", "birds", "--replica-assignment", "11:12:13",
                 "--config", "min.insync.replicas=2")
    wait_for(lambda: all(any(len(p["isrs"]) == 3 for t in node_listing(node)["topics"]
                             if t["topic"] == "birds" for p in t["partitions"])
                         for node in cluster.brokers.values()), "all brokers to know the topic")
    wait_for(lambda: acked(cluster, "birds"), "the first record")
    if world.kind == "millrace":
        wait_for(lambda: "broker 11 is reachable at" in cluster.controllers[1].log.read_text(),
             "the controller to meet it")
    started = time.monotonic()
    cluster.brokers[11].kill()
    wait_for(lambda: acked(cluster, "birds"), "the next record", 30)
    gap = time.monotonic() - started
    print(f"      leader kill -9 to the next acked produce: {gap:.2f} s")
    # Kafka needs its whole session of 9 s for the first, and refuses a restart within it.
    if world.kind == "millrace":
        check(gap < 3, f"the gap was {gap:.2f} s")
    started = time.monotonic()
    cluster.brokers[11].start(wait=False)
    wait_for(lambda: len(cluster.partitions("birds")[0]["isrs"]) == 3, "it to be in sync", 30)
    print(f"      restart to in sync: {time.monotonic() - started:.2f} s")
    started = time.monotonic()
    cluster.brokers[12].kill()
    cluster.brokers[12].start(wait=False)
    wait_for(lambda: wire_answers(cluster.brokers[12]) and
             len(cluster.partitions("birds")[0]["isrs"]) == 3, "12 to be back", 30)
    gap = time.monotonic() - started
    print(f"      kill -9 and restart at once, to in sync: {gap:.2f} s")
    if world.kind == "millrace":
        check(gap < 8, f"a restart took {gap:.2f} s")


BEGIN_QUORUM_EPOCH = 53
FENCED_LEADER_EPOCH, INVALID_REQUEST, INCONSISTENT_CLUSTER_ID = 74, 42, 104


def begin_epoch(port, cluster, leader, epoch):
    """BeginQuorumEpoch v0 from nobody; returns (top-level error, the partition's error)."""
    body = (wire.nullable(cluster) + wire.array([
        wire.string("__cluster_metadata") + wire.array([struct.pack(">iii", 0, leader, epoch)])]))
    with wire.Connection(port) as connection:
        r = connection.ask(BEGIN_QUORUM_EPOCH, 0, body)
        error = r.take("h")
        inner = r.array(lambda: (r.string(), r.array(lambda: r.take("ihii")[1])))
        return error, inner[0][1][0] if inner else None


def test_an_unclean_election_is_said_loudly(world):
    """Two topics, the last in-sync replica of both is gone: one waits for it, the other one loses
    what only it had, and the log of the new leader says so."""
    cluster = Apart(world, brokers=2)
    stale, leader = cluster.brokers[11], cluster.brokers[12]
    for topic, unclean in (("patient", "false"), ("hasty", "true")):
        world.java("topics", "--bootstrap-server", cluster.server, "--create", "--topic", topic,
                   "--replica-assignment", "12:11", "--config",
                   f"unclean.leader.election.enable={unclean}")

    def produce(values):
        for topic in ("patient", "hasty"):
            command(["kcat", "-P", "-b", leader.server, "-t", topic], stdin="".join(values))

    def partition(topic):
        found = {t["topic"]: t["partitions"][0] for t in cluster.listing()["topics"]}
        return found[topic]

    def values(topic):
        return command(["kcat", "-C", "-e", "-q", "-b", cluster.server, "-t", topic]).split()

    produce(["first\n"])
    wait_for(lambda: len(partition("hasty")["isrs"]) == 2, "both replicas to be in sync")
    stale.stop()
    wait_for(lambda: len(partition("hasty")["isrs"]) == 1, "the ISR to shrink")
    produce(["second\n", "third\n"])
    leader.kill()
    stale.start()
    wait_for(lambda: partition("hasty")["leader"] == 11, "the unclean election", 60)
    check_equal(partition("patient")["leader"], -1, "leader where only clean elections are allowed")
    check_equal(values("hasty"), ["first"], "records after the unclean election")
    said = [line for line in stale.log.read_text().splitlines() if "unclean election" in line]
    check_equal(len(said), 1, "lines about it")
    check("hasty-0" in said[0] and "log end offset 1 are lost" in said[0], said[0])
    leader.start()
    wait_for(lambda: partition("patient")["leader"] == 12, "the patient leader", 60)
    wait_for(lambda: all(len(partition(topic)["isrs"]) == 2 for topic in ("patient", "hasty")),
             "both replicas to be in sync", 60)
    check_equal(values("patient"), ["first", "second", "third"], "records of the patient topic")
    check_equal(values("hasty"), ["first"], "records of the hasty topic")


def test_missing_controllers_are_named(world):
    """Brokers apart from the controllers serve on without them, and know nothing of it."""
    cluster = Apart(world, controllers=3, brokers=2)
    cluster.tool("topics", "--create", "--topic", "birds", "--replication-factor", 2)

    def say(*arguments):
        code, out, err = command([world.millrace, *arguments, "-b", cluster.server], code=None,
                                 timeout=10)
        return code, out + err

    wait_for(lambda: say("health") == (0, "HEALTHY\n"), "all to be well")
    out = cluster.tool("metadata-quorum", "describe", "--status")
    leader = int(re.search(r"^LeaderId:\s+(\d+)$", out, re.M).group(1))
    dead = leader % 3 + 1
    cluster.controllers[dead].kill()
    wait_for(lambda: say("health")[0] == 10, "the missing controller to be missed")
    for arguments, code in ((["health"], 10), (["cluster"], 0)):
        answer = say(*arguments)
        check(answer[0] == code and f"DEGRADED    controller {dead} is unreachable" in answer[1], answer)
    code, text = say("doctor")
    check(code == 10 and f"controller {dead} has not fetched the metadata log for" in text and
          f"Start controller {dead}" in text, text)
    check_equal(json.loads(say("cluster", "-o", "json")[1])["items"][0]["controllersAway"], [dead],
                "controllersAway")

    cluster.controllers[leader].kill()
    for arguments in ("health", "doctor", "cluster", "broker list", "quorum status"):
        code, text = say(*arguments.split())
        check(code == 10 and "no active controller" in text, f"{arguments}: exit {code}\n{text}")


def test_metadata_of_a_newer_version_is_refused(world):
    """A record that this version does not know ends the node with cause and cure; nothing is
    written, so that the version that knows it finds all as it was."""
    node = world.broker()
    node.stop()
    log = node.data / "__cluster_metadata-0" / "00000000000000000000.log"
    known, position = log.read_bytes(), 0
    while position < len(known):
        base, size, epoch = struct.unpack_from(">qii", known, position)
        (last_delta,) = struct.unpack_from(">i", known, position + 23)
        position += 12 + size

    def rewrite(batches):
        """Records of the last start are gone then. They were synced, and the node would say so."""
        log.write_bytes(batches)
        (log.parent / "synced-below.deleted").unlink()

    foo = b"foo.version"
    level = b"\x01\x0c\x00" + bytes([len(foo) + 1]) + foo + struct.pack(">h", 3) + b"\x00"
    for value, cause in ((b"\x01\x02\x63abc", "TopicRecord (type 2) has version 99"),
                         (b"\x01\xf4\x03\x00abc", "unknown type 500"),
                         (level, "feature foo.version is at level 3, and this release does not")):
        newer = wire.batch([value])
        newer = (struct.pack(">q", base + last_delta + 1) + newer[8:12] + struct.pack(">i", epoch) +
                 newer[16:])
        rewrite(known + newer)
        told = len(node.log.read_text())
        node.start(wait=False)
        wait_for(lambda: not node.alive(), "the node to end")
        check_equal(node.process.returncode, 1, "exit code")
        said = node.log.read_text()[told:]
        check("error: metadata records: " in said and f"offset {base + last_delta + 1}" in said
              and cause in said and "fix: Start the newer version that wrote this metadata" in said, said)
        check("is the active controller" not in said, f"it never leads: {said}")
        check(log.read_bytes().startswith(known + newer), "the log is as it was")
        node.kill()
    rewrite(known)
    node.start()


def test_strangers_on_the_controller_port(world):
    world.only_millrace("it stops at some of these")
    node = world.broker()
    port = node.controller_port
    for what in (b"GET / HTTP/1.1\r\n\r\n", b"SSH-2.0-x\r\n", b"\xff\xff\xff\xff",
                 struct.pack(">ihhi", 8, 999, 0, 1), struct.pack(">ihhi", 8, 52, 99, 1)):
        with wire.Connection(port) as connection:
            connection.send(what)
            check(connection.closed(), f"the connection after {what}")
    check_equal(begin_epoch(port, "another", 99, 1)[0], INCONSISTENT_CLUSTER_ID, "cluster")
    check_equal(begin_epoch(port, None, 99, 1), (0, INVALID_REQUEST), "another leader")
    check_equal(begin_epoch(port, None, 99, 0), (0, FENCED_LEADER_EPOCH), "an old epoch")
    check_equal(begin_epoch(port, None, 99, 2**31 - 1), (0, INVALID_REQUEST), "the last epoch")
    check(node.ready(), "the node serves")
    check("belongs to another cluster" in node.log.read_text(), "a line that says why")


def test_two_brokers_of_one_id_and_one_of_another_cluster(world):
    world.only_millrace("its own lines are others")
    cluster = Apart(world, brokers=2)
    twin = world.broker(name="twin", started=False)
    twin.settings.update({**cluster.brokers[11].settings, "log.dirs": str(twin.data),
                          "listeners": f"PLAINTEXT://{twin.server}",
                          "advertised.listeners": f"PLAINTEXT://{twin.server}"})
    twin.write_config()
    twin.format(static=True).start(wait=False)
    stranger = world.broker(name="stranger", started=False)
    stranger.settings.update({**cluster.brokers[11].settings, "log.dirs": str(stranger.data),
                              "node.id": "15", "listeners": f"PLAINTEXT://{stranger.server}",
                              "advertised.listeners": f"PLAINTEXT://{stranger.server}"})
    stranger.write_config()
    command([world.millrace, "storage", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c",
             stranger.config])
    stranger.start(wait=False)
    wait_for(lambda: "DUPLICATE_BROKER_REGISTRATION" in twin.log.read_text(), "the twin's line")
    wait_for(lambda: "the peer belongs to another cluster" in stranger.log.read_text(),
             "the stranger's line")
    wait_for(lambda: "belongs to another cluster" in cluster.controllers[1].log.read_text(),
             "the controller's line")
    check(all(wire_answers(node) for node in cluster.brokers.values()), "the others serve")
    check(not wire_answers(twin) and not wire_answers(stranger), "and they do not")


if __name__ == "__main__":
    main()
