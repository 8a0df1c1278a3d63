#!/usr/bin/env python3
# tests/interop/0070_security.py: listeners that ask who a client is, and clients of all kinds that tell it.
"""SASL with PLAIN and SCRAM: raw exchanges beside Kafka's, librdkafka, Java's tools, links between nodes."""
import importlib
import json
import pathlib
import re
import struct
import time
import typing

from golang import go, toolchain
from harness import (
    CACHE,
    LONG,
    Broker,
    World,
    check,
    check_equal,
    check_in,
    command,
    free_ports,
    long_only,
    main,
    wait_for,
)

import wire

clusters = importlib.import_module("0012_cluster")

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
USERS = {"node": "n0de", "alice": "alice-secret", "bob": "b'o$b"}
MECHANISMS = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
HANDSHAKE, AUTHENTICATE = 17, 36
PARTITIONS = 6


def jaas(module: str, user: str = "", users: dict[str, str] | None = None) -> str:
    login = f' username="{user}" password="{USERS[user]}"' if user else ""
    known = "".join(f' user_{name}="{password}"' for name, password in (users or {}).items())
    return f"{module} required{login}{known};"


def sasl_settings(listener: str) -> dict[str, str]:
    prefix = f"listener.name.{listener}"
    return {"sasl.enabled.mechanisms": MECHANISMS,
            f"{prefix}.plain.sasl.jaas.config": jaas(PLAIN, "node", USERS),
            f"{prefix}.scram-sha-256.sasl.jaas.config": jaas(SCRAM, "node"),
            f"{prefix}.scram-sha-512.sasl.jaas.config": jaas(SCRAM, "node")}


def node_with_sasl(world: World, kind: str | None = None, **settings: str) -> tuple[Broker, int]:
    """A node with a listener for everybody, and one more on the port that comes back."""
    node = world.broker(kind, started=False)
    port = free_ports(1)[0]
    for key in ("listeners", "advertised.listeners"):
        node.settings[key] += f",SASL://127.0.0.1:{port}"
    node.settings["listener.security.protocol.map"] += ",SASL:SASL_PLAINTEXT"
    node.settings.update(sasl_settings("sasl"))
    node.settings.update({key.replace("_", "."): value for key, value in settings.items()})
    node.write_config()
    node.format("--standalone", *scram_users()).start(wait=False)
    wait_for(node.ready, f"{node.kind} to be ready", 150)
    return node, port


def scram_users() -> list[str]:
    """What makes them known from the first start on."""
    return [part for user, password in USERS.items() for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512")
            for part in ("--add-scram", f"{mechanism}=[name={user},password={password}]")]


def client_options(user: str, mechanism: str, password: str = "") -> dict[str, str]:
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism,
            "sasl.jaas.config": f'{PLAIN if mechanism == "PLAIN" else SCRAM} required username="{user}" '
                                f'password="{password or USERS[user]}";'}


def kcat(port: int, user: str, mechanism: str, *arguments: str, password: str = "",
         **options: object) -> typing.Any:
    return command(["kcat", "-b", f"127.0.0.1:{port}", "-X", "security.protocol=SASL_PLAINTEXT",
                    "-X", f"sasl.mechanisms={mechanism}", "-X", f"sasl.username={user}",
                    "-X", f"sasl.password={password or USERS[user]}", *arguments], **options)


# --- raw exchanges

def framed(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def request(api: int, version: int, body: bytes = b"", flexible: bool = False) -> bytes:
    return framed(struct.pack(">hhi", api, version, 7) + wire.string("c") + (b"\0" if flexible else b"") + body)


def handshake(mechanism: str, version: int = 1) -> bytes:
    return request(HANDSHAKE, version, wire.string(mechanism))


def token(text: str, version: int = 1) -> bytes:
    data = text.encode()
    if version == 2:  # the first flexible one
        return request(AUTHENTICATE, 2, bytes([len(data) + 1]) + data + b"\0", flexible=True)
    return request(AUTHENTICATE, version, framed(data))


GOOD = "\0alice\0alice-secret"
VERSIONS = request(wire.API_VERSIONS, 0)
# What a peer sends, and whether the connection ends then.
EXCHANGES: dict[str, tuple[list[bytes], bool]] = {
    "plain, v0": ([VERSIONS, handshake("PLAIN"), token(GOOD, 0)], False),
    "plain, v1": ([handshake("PLAIN"), token(GOOD)], False),
    "plain, v2": ([handshake("PLAIN"), token(GOOD, 2)], False),
    "with an authorization id": ([handshake("PLAIN"), token("alice" + GOOD)], False),
    "versions of an unknown version first": (
        [request(wire.API_VERSIONS, 99, flexible=True), VERSIONS, handshake("PLAIN")], False),
    "versions twice": ([VERSIONS, VERSIONS], True),
    "a request before the login": ([request(wire.METADATA, 1, struct.pack(">i", 0))], True),
    "a token before the handshake": ([token(GOOD)], True),
    "a bare token": ([framed(GOOD.encode())], True),
    "a scan": ([b"GET / HTTP/1.1\r\n\r\n"], True),
    "a frame that is too large": ([struct.pack(">i", 524_289)], True),
    "wrong password": ([handshake("PLAIN"), token("\0alice\0x")], True),
    "wrong password, v2": ([handshake("PLAIN"), token("\0alice\0x", 2)], True),
    "unknown user": ([handshake("PLAIN"), token("\0carol\0x")], True),
    "no user": ([handshake("PLAIN"), token("\0\0x")], True),
    "no password": ([handshake("PLAIN"), token("\0alice\0")], True),
    "two parts": ([handshake("PLAIN"), token("alice\0alice-secret")], True),
    "five parts": ([handshake("PLAIN"), token("\0a\0b\0c\0d")], True),
    "somebody else's id": ([handshake("PLAIN"), token("bob" + GOOD)], True),
    "unknown mechanism": ([handshake("FOO")], True),
    "mechanism in small letters": ([handshake("plain")], True),
    "versions in place of a token": ([handshake("PLAIN"), VERSIONS], True),
    "a handshake in place of a token": ([handshake("PLAIN"), handshake("PLAIN")], True),
    "raw token": ([handshake("PLAIN", 0), framed(GOOD.encode())], False),
    "wrong raw token": ([handshake("PLAIN", 0), framed(b"\0alice\0x")], True),
    "a handshake after the login": ([handshake("PLAIN"), token(GOOD), handshake("PLAIN")], False),
    "a token after the login": ([handshake("PLAIN"), token(GOOD), token(GOOD)], False),
    "SCRAM that does not parse": ([handshake("SCRAM-SHA-256"), token("n,,r=x")], True),
    "SCRAM with another's id": ([handshake("SCRAM-SHA-512"), token("n,a=bob,n=alice,r=x")], True),
}


def answers(port: int, sent: list[bytes], ends: bool) -> list[str]:
    """Hex of each answer; "closed" where there is none. Lists of APIs are only counted as answered."""
    heard: list[str] = []
    with wire.Connection(port) as connection:
        for frame in sent:
            try:
                connection.send(frame)
                size = struct.unpack(">i", connection.exactly(4))[0]
                data = connection.exactly(size) if size else b""
            except (wire.Closed, OSError):
                heard.append("closed")
                break
            is_versions = frame[4:6] == struct.pack(">h", wire.API_VERSIONS)
            heard.append(data[4:6].hex() if is_versions else data.hex())
        else:
            if ends:
                check(connection.closed(5), f"the connection stays open after {heard}")
                heard.append("closed")
    # Kafka lists its mechanisms in the order of a hash map.
    return [",".join(sorted(re.findall("504c41494e|534352414d2d5348412d(?:323536|353132)", text)) or [text])
            + text[:12] for text in heard]


@long_only
def test_the_same_words_as_kafka(world: World) -> None:
    delay = {"connection_failed_authentication_delay_ms": "300"}
    _, ours = node_with_sasl(world, "millrace", **delay)
    _, theirs = node_with_sasl(world, "kafka", **delay)
    heard = {name: [answers(port, sent, ends) for port in (ours, theirs)]
             for name, (sent, ends) in EXCHANGES.items()}
    different = [f"{name}: ours {one}, Kafka's {other}" for name, (one, other) in heard.items() if one != other]
    check_equal("\n".join(different), "", "differences")
    started = time.monotonic()
    answers(ours, *EXCHANGES["wrong password"])
    check(time.monotonic() - started >= 0.3, "who guesses passwords does not wait")  # the delay


# --- clients

def test_librdkafka(world: World) -> None:
    node, port = node_with_sasl(world)
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")
    # Every librdkafka before 2.6.1 sends its nonce twice, which Kafka 4 does not take.
    mechanisms = ["PLAIN"] if world.kind == "kafka" else MECHANISMS.split(",")
    for mechanism in mechanisms:
        for user in ("alice", "bob"):
            kcat(port, user, mechanism, "-P", "-t", "t", stdin=f"{mechanism} {user}\n")
    read = kcat(port, "alice", "PLAIN", "-C", "-t", "t", "-e", "-q")
    check_equal(str(read).split("\n")[:-1], [f"{m} {u}" for m in mechanisms for u in ("alice", "bob")], "records")
    for mechanism in mechanisms:
        result = kcat(port, "alice", mechanism, "-L", "-m", "3", password="wrong", code=None)
        check_in("Authentication failed", str(result), f"what librdkafka says of a wrong password with {mechanism}")


@long_only
def test_franz_go(world: World) -> None:
    node, port = node_with_sasl(world)
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")
    program, file = CACHE / "franz_go/login", world.folder / "logins.json"
    go("build", f"-modfile={'go.mod' if toolchain() else 'debian12.mod'}", "-o", program, "./login")

    def logins(**more: str) -> pathlib.Path:
        file.write_text(json.dumps([
            {"name": f"{mechanism} {user}", "servers": f"127.0.0.1:{port}", "topic": "t", "records": 1,
             "mechanism": mechanism, "user": user, "password": USERS[user], **more}
            for mechanism in MECHANISMS.split(",") for user in ("alice", "bob")]))
        return file
    check_equal(command([program, logins()]).count("ok "), 6, "logins")
    for mechanism in MECHANISMS.split(","):
        code, out, err = command([program, logins(mechanism=mechanism, password="wrong")], code=None)
        check_equal(code, 1, "exit code with a wrong password")
        check_in("SASL_AUTHENTICATION_FAILED", out + err)


def test_our_command_line(world: World) -> None:
    world.only_millrace()
    node, port = node_with_sasl(world)
    config = world.folder / "client.properties"
    for mechanism in MECHANISMS.split(","):
        config.write_text("".join(f"{k}={v}\n" for k, v in client_options("alice", mechanism).items()))
        command([world.millrace, "topic", "create", mechanism, "--command-config", config, "-b", f"127.0.0.1:{port}"])
        config.write_text("".join(f"{k}={v}\n" for k, v in client_options("alice", mechanism, "no").items()))
        code, out, err = command([world.millrace, "topic", "list", "--command-config", config,
                                  "-b", f"127.0.0.1:{port}"], code=None)
        check(code != 0 and re.search(r"authentication with \S+ failed", out + err), f"exit {code}\n{out}{err}")


def test_java_tools(world: World) -> None:
    node, port = node_with_sasl(world)
    server = f"127.0.0.1:{port}"
    for mechanism in MECHANISMS.split(","):
        config = world.folder / f"{mechanism}.properties"
        config.write_text("".join(f"{k}={v}\n" for k, v in client_options("alice", mechanism).items()))
        topic = mechanism.lower()
        world.java("topics", "--bootstrap-server", server, "--command-config", config, "--create", "--topic", topic)
        world.java("console-producer", "--bootstrap-server", server, "--command-config", config,
                   "--topic", topic, stdin="one\ntwo\n")
        out = world.java("console-consumer", "--bootstrap-server", server, "--command-config", config,
                         "--topic", topic, "--from-beginning", "--max-messages", 2, "--group", topic)
        check_equal(out.split(), ["one", "two"], f"records by {mechanism}")
        config.write_text("".join(f"{k}={v}\n" for k, v in client_options("alice", mechanism, "no").items()))
        code, out, err = world.java("topics", "--bootstrap-server", server, "--command-config", config, "--list",
                                    code=None)
        check_equal(code, 1, "exit code with a wrong password")
        check_in("Authentication failed", out + err)


def test_a_login_ends_and_is_made_again(world: World) -> None:
    """Java's clients log in anew in time, under load; a connection that does not is closed."""
    # Java does it at 85 to 95 % of the time; the rest has to outlast a stall of the machine.
    node, port = node_with_sasl(world, connections_max_reauth_ms="15000")
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")
    config = world.folder / "alice.properties"
    config.write_text("".join(f"{k}={v}\n" for k, v in client_options("alice", "PLAIN").items()))
    with wire.Connection(port) as connection:
        for frame in (handshake("PLAIN"), token(GOOD)):
            connection.send(frame)
            connection.exactly(struct.unpack(">i", connection.exactly(4))[0])
        # This login ends while the producer runs, which outlasts one or two of its own.
        code, out, err = world.java(
            "producer-perf-test", "--topic", "t", "--num-records", 64000 if LONG else 34000, "--record-size", 100,
            "--throughput", 2000, "--bootstrap-server", f"127.0.0.1:{port}", "--command-config", config,
            "--command-property", "retries=0", "--command-property", "acks=1", code=None, seconds=120)
        check_equal((code, re.findall(r"\w+Exception", out + err)), (0, []), f"the producer's end\n{out}{err}")

        def served() -> bool:
            """Until the login is over."""
            try:
                connection.send(VERSIONS)
                connection.exactly(struct.unpack(">i", connection.exactly(4))[0])
            except (wire.Closed, OSError):
                return False
            return True
        wait_for(lambda: not served(), "the end of a connection whose login is over", 40)


# --- nodes

def test_three_nodes_know_each_other(world: World) -> None:
    """No listener without a login: replicas, forwarded requests, groups; a node is killed."""
    cluster = locked_cluster(world)

    def in_sync() -> bool:
        node = next(node for node in cluster if node.alive())
        code, listing, _ = kcat(node.port, "alice", "PLAIN", "-L", "-J", "-t", "t", code=None)
        partitions = json.loads(listing)["topics"][0]["partitions"] if code == 0 else []  # it may not listen yet
        return len(partitions) == PARTITIONS and all(len(p["isrs"]) == len(cluster) for p in partitions)

    produce(cluster[0].port, 0, 500)
    wait_for(in_sync, "replicas in sync", 60)
    cluster[0].kill()
    produce(cluster[1].port, 500, 1000)
    cluster[0].start(wait=False)
    wait_for(in_sync, "its return", 60)
    read = str(kcat(cluster[2].port, "alice", "SCRAM-SHA-512", "-C", "-t", "t", "-e", "-q"))
    check_equal(sorted(map(int, read.split())), list(range(1000)), "records")
    grouped = str(kcat(cluster[2].port, "bob", "PLAIN", "-G", "g", "-X", "auto.offset.reset=earliest", "-e", "-q", "t",
                       timeout=90))
    check_equal(len(grouped.split()), 1000, "records of a group")


def produce(port: int, begin: int, end: int) -> None:
    kcat(port, "alice", "PLAIN", "-P", "-t", "t", "-X", "acks=all", "-X", "message.timeout.ms=60000",
         stdin="".join(f"{i}\n" for i in range(begin, end)), timeout=90)


def locked_cluster(world: World, **settings: str) -> list[Broker]:
    """Three nodes; brokers and controllers alike ask for a login, whose length is a few seconds."""
    nodes = [world.broker(name=f"node{i}", started=False) for i in (1, 2, 3)]
    where = [f"127.0.0.1:{node.controller_port}" for node in nodes]
    voters = ",".join(f"{n}@{place}:{uuid}"
                      for n, (place, uuid) in enumerate(zip(where, clusters.DIRECTORY_IDS, strict=True), 1))
    for number, node in enumerate(nodes, 1):
        node.settings.update({
            "node.id": str(number), "controller.quorum.bootstrap.servers": ",".join(where),
            "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512", "sasl.mechanism.controller.protocol": "PLAIN",
            "connections.max.reauth.ms": "8000", "offsets.topic.replication.factor": "3",
            "num.partitions": str(PARTITIONS), "default.replication.factor": "3",
            **sasl_settings("plaintext"), **sasl_settings("controller"), **settings})
        node.write_config()
        node.format("--initial-controllers", voters, *scram_users())
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        wait_for(lambda node=node: kcat(node.port, "alice", "PLAIN", "-L", "-m", "2", code=None)[0] == 0,
                 f"{node.name} to be ready", 90)
    return nodes


# --- rights

AUTHORIZER = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super_users": "User:node;User:ANONYMOUS"}


def test_acls_by_kafkas_tool(world: World) -> None:
    """kafka-acls gives and takes rights; a consumer and a producer feel it."""
    node, port = node_with_sasl(world, **AUTHORIZER)
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")
        connection.create_topic("secret")

    def acls(*arguments: object) -> str:
        return str(world.java("acls", "--bootstrap-server", node.server, *arguments))

    def produce_as(user: str) -> tuple[int, str]:
        code, out, err = kcat(port, user, "PLAIN", "-P", "-t", "t", "-X", "message.timeout.ms=5000",
                              stdin="x\n", code=None)
        return code, out + err

    check(produce_as("alice")[0] != 0, "alice may write without an ACL")
    acls("--add", "--allow-principal", "User:alice", "--producer", "--topic", "t")
    acls("--add", "--allow-principal", "User:bob", "--operation", "Describe", "--topic", "t",
         "--resource-pattern-type", "prefixed")
    wait_for(lambda: produce_as("alice")[0] == 0, "alice's right to write")
    check(produce_as("bob")[0] != 0, "bob may write with a right to describe")
    listed = acls("--list", "--topic", "t")
    check_in("User:alice, host=*, operation=WRITE, permissionType=ALLOW", listed.replace("principal=", ""))
    seen = str(kcat(port, "bob", "PLAIN", "-L"))
    check('"t"' in seen and "secret" not in seen, f"what bob sees: {seen}")
    acls("--add", "--deny-principal", "User:bob", "--operation", "Write", "--topic", "t")
    rule = ("based on rule MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=t, patternType=LITERAL, "
            "principal=User:bob, host=*, operation=WRITE, permissionType=DENY])")
    if world.kind != "kafka":  # whose authorizer has a log of its own
        wait_for(lambda: produce_as("bob")[0] != 0 and rule in node.log.read_text(), "a denial by a rule in the log")
    acls("--remove", "--force", "--allow-principal", "User:alice", "--operation", "Write", "--topic", "t")
    wait_for(lambda: produce_as("alice")[0] != 0, "the end of alice's right")
    if world.kind != "kafka":
        check_in("Principal = User:bob is Denied operation = WRITE from host = 127.0.0.1 on resource = "
                 "Topic:LITERAL:t for request = ", node.log.read_text(), "the log")


def test_a_node_without_rights_waits(world: World) -> None:
    """Its log says what is missing, that of the controller who it is, each once; with the right it comes in."""
    world.only_millrace()
    first = world.broker(started=False)
    settings = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                "sasl.mechanism.controller.protocol": "PLAIN", **sasl_settings("controller"),
                **{key.replace("_", "."): value for key, value in AUTHORIZER.items()}}
    first.settings.update(settings)
    first.write_config()
    first.format().start()
    second = world.broker(name="second", started=False)
    place = f"PLAINTEXT://127.0.0.1:{second.port}"
    second.settings.update({
        **settings, "process.roles": "broker", "node.id": "2", "listeners": place, "advertised.listeners": place,
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{first.controller_port}",
        "listener.name.controller.plain.sasl.jaas.config": jaas(PLAIN, "bob", USERS)})
    second.write_config()
    second.format(static=True).start(wait=False)
    cure = "principal is not authorized on the peer"
    wait_for(lambda: cure in second.log.read_text(), cure)
    world.java("acls", "--bootstrap-server", first.server, "--add", "--allow-principal", "User:bob", "--operation",
               "ClusterAction", "--cluster")
    wait_for(second.ready, "a node that has the right now", 60)
    denied = re.findall(r"User:bob is Denied operation = CLUSTER_ACTION .*request = (\w+)", first.log.read_text())
    check_equal(denied, sorted(set(denied)), "refusals in the controller's log")
    check_equal(second.log.read_text().count(cure), 1, "times that the node's log says so")


def test_configs_that_would_lock_nobody_out(world: World) -> None:
    """What a listener asks for and is not served is refused at the start, with the key's name."""
    world.only_millrace()
    node = world.broker(started=False)
    node.settings["listener.security.protocol.map"] = "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
    node.settings.update(sasl_settings("plaintext"), **{"sasl.mechanism.inter.broker.protocol": "PLAIN"})
    plain = "listener.name.plaintext.plain.sasl.jaas.config"
    good = dict(node.settings)
    wrong = {
        "'sasl.enabled.mechanisms' names the unsupported SASL mechanism NTLM": {
            "sasl.enabled.mechanisms": "PLAIN,NTLM"},
        "offers GSSAPI and has no keytab": {"sasl.enabled.mechanisms": "PLAIN,GSSAPI"},
        "any client could claim any principal": {"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER"},
        "needs username=": {plain: jaas(PLAIN, users=USERS)},
        "has no semicolon|no semicolon at the end": {plain: jaas(PLAIN, "node", USERS).rstrip(";")},
        "must begin with org.apache.kafka.common.security.plain": {plain: jaas(SCRAM, "node")},
        "cannot be com.example.Ldap": {
            "listener.name.plaintext.plain.sasl.server.callback.handler.class": "com.example.Ldap"},
        "uses SSL|uses SASL_SSL": {"listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT"},
    }
    for words, change in wrong.items():
        node.settings = {**good, **change}
        node.write_config()
        code, out, err = command([world.millrace, "config", "check", node.config], code=None)
        check(code != 0 and re.search(words, out + err), f"{change}: exit {code}\n{out}{err}")
        check(USERS["node"] not in out + err, f"a password is shown:\n{out}{err}")
    node.settings = good
    node.write_config()
    out = command([world.millrace, "config", "check", node.config])
    check("GSSAPI" not in out, out)


if __name__ == "__main__":
    main()
