#!/usr/bin/env python3
# tests/interop/0076_tls.py: listeners and links with TLS: stores of all kinds, certificates as names, renewal.
"""librdkafka, Java's tools and our commands over TLS; clusters whose links are all encrypted; broken stores."""
import importlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import typing

from harness import (
    Broker,
    World,
    check,
    check_equal,
    check_in,
    command,
    die_with_parent,
    free_ports,
    long_only,
    main,
    take_port,
    wait_for,
)
from manual import blocks, section

import wire

clusters = importlib.import_module("0012_cluster")
security = importlib.import_module("0070_security")

SECRET = "store-secret"


class Authority:
    """Signs certificates, and puts them into stores of every kind."""

    def __init__(self, folder: pathlib.Path, name: str = "ca") -> None:
        self.folder = folder / name
        self.folder.mkdir()
        self.certificate, self.key = self.folder / "ca.pem", self.folder / "ca.key"
        command(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                 "-addext", "keyUsage=critical,digitalSignature,keyCertSign,cRLSign",  # Python 3.13 requires it
                 "-days", "30", "-subj", f"/CN={name}", "-keyout", self.key, "-out", self.certificate])
        self.trust = self.folder / "trust.jks"
        command(["keytool", "-importcert", "-noprompt", "-alias", "ca", "-file", self.certificate, "-storetype", "JKS",
                 "-storepass", SECRET, "-keystore", self.trust])

    def sign(self, name: str, file: str = "", names: str = "DNS:localhost,IP:127.0.0.1") -> pathlib.Path:
        """A PEM file with the key and its certificate."""
        base = self.folder / (file or name)
        key, request, signed = (base.with_suffix(end) for end in (".key", ".csr", ".crt"))
        command(["openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                 "-subj", f"/C=DE/O=Ex/CN={name}", "-keyout", key, "-out", request])
        extensions = base.with_suffix(".ext")
        extensions.write_text(f"subjectAltName={names}\nextendedKeyUsage=serverAuth,clientAuth\n")
        command(["openssl", "x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key,
                 "-CAcreateserial", "-days", "30", "-extfile", extensions, "-out", signed])
        pem = base.with_suffix(".pem")
        pem.write_text(key.read_text() + signed.read_text())
        return pem

    def store(self, name: str, kind: str, **options: str) -> pathlib.Path:
        """The same in a PKCS#12 file, or in a JKS one."""
        pem = self.sign(name, f"{name}-{kind}{'-named' if options else ''}", **options)
        packed, store = pem.with_suffix(".p12"), pem.with_suffix(".jks")
        command(["openssl", "pkcs12", "-export", "-in", pem, "-name", "node", "-passout", f"pass:{SECRET}",
                 "-out", packed])
        if kind == "p12":
            return packed
        command(["keytool", "-importkeystore", "-srckeystore", packed, "-srcstorepass", SECRET, "-destkeystore", store,
                 "-deststoretype", "JKS", "-deststorepass", SECRET])
        return store


def keys(store: pathlib.Path, authority: Authority, prefix: str = "") -> dict[str, str]:
    """Type JKS for PKCS#12, too: it is what most configs say."""
    found = {"ssl.keystore.location": str(store), "ssl.truststore.location": str(authority.trust),
             "ssl.truststore.password": SECRET}
    if store.suffix == ".pem":
        found["ssl.keystore.type"] = "PEM"
    else:
        found["ssl.keystore.password"] = found["ssl.key.password"] = SECRET
    return {prefix + key: value for key, value in found.items()}


def node_with_tls(world: World, store: pathlib.Path, authority: Authority, **settings: str) -> tuple[Broker, int]:
    """A node with a listener in the clear, and one with TLS on the port that comes back."""
    node = world.broker(started=False)
    port = free_ports(1)[0]
    for key in ("listeners", "advertised.listeners"):
        node.settings[key] += f",TLS://127.0.0.1:{port}"
    node.settings["listener.security.protocol.map"] += ",TLS:SSL"
    node.settings.update(keys(store, authority))
    node.settings.update({key.replace("_", "."): value for key, value in settings.items()})
    node.write_config()
    node.format().start()
    return node, port


def kcat(port: int, authority: Authority, *arguments: str, pem: pathlib.Path | None = None, **options: object) -> str:
    own = ["-X", f"ssl.certificate.location={pem}", "-X", f"ssl.key.location={pem}"] if pem else []
    return str(command(["kcat", "-b", f"localhost:{port}", "-X", "security.protocol=ssl", "-X",
                        f"ssl.ca.location={authority.certificate}", *own, *arguments], **options))


def properties(world: World, name: str, settings: dict[str, str]) -> pathlib.Path:
    path = world.folder / f"{name}.properties"
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return path


def test_clients_of_all_kinds(world: World) -> None:
    """Each kind of store at the broker; megabytes both ways."""
    authority = Authority(world.folder)
    lines = "".join(f"{i} {'x' * 1000}\n" for i in range(6000))
    client = properties(world, "client", {"security.protocol": "SSL", "ssl.truststore.location": str(authority.trust),
                                          "ssl.truststore.password": SECRET})
    for store in (authority.sign("node"), authority.store("node", "p12"), authority.store("node", "jks")):
        node, port = node_with_tls(world, store, authority)
        server = f"localhost:{port}"
        with wire.Connection(node.port) as connection:
            connection.create_topic("t")
        kcat(port, authority, "-P", "-t", "t", stdin=lines)
        check(kcat(port, authority, "-C", "-t", "t", "-e", "-q") == lines, "librdkafka read something else")
        out = world.java("console-consumer", "--bootstrap-server", server, "--command-config", client, "--topic", "t",
                         "--from-beginning", "--max-messages", 6000)
        check(out == lines, "Java read something else")
        if world.kind != "kafka":
            ours = [world.millrace, "consume", "t", "-n", "6000", "--command-config", client, "-b", server]
            read = re.sub(r"^t-0 @ \d+ +\S+ \S+ +", "", str(command(ours)), flags=re.M)
            check(read == lines, "our command read something else")
            code, out, err = command([world.millrace, "topic", "list", "-b", server, "--timeout", "3s"], code=None)
            check(code != 0 and "security.protocol" in err, f"without TLS: exit {code}\n{out}{err}")
            check_in("the peer does not speak TLS", node.log.read_text(), "the log")
        node.stop()


def test_certificates_are_names(world: World) -> None:
    """Who shows one is somebody; who shows none does not come in."""
    authority = Authority(world.folder)
    stranger = Authority(world.folder, "stranger")
    node, port = node_with_tls(
        world, authority.store("node", "p12"), authority, **{"listener.name.tls.ssl.client.auth": "required"},
        ssl_principal_mapping_rules="RULE:^CN=(.*?),.*$/$1/L,DEFAULT",
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:ANONYMOUS")
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")
    world.java("acls", "--bootstrap-server", node.server, "--add", "--allow-principal", "User:alice", "--producer",
               "--consumer", "--group", "*", "--topic", "t")
    alice, bob = authority.sign("Alice"), authority.sign("Bob")
    write = ("-P", "-t", "t", "-X", "message.timeout.ms=5000")
    wait_for(lambda: "'t'" not in str(kcat(port, authority, *write, pem=alice, stdin="x\n", code=None))
             and kcat(port, authority, "-C", "-t", "t", "-e", "-q", pem=alice, code=None).count("x"), "alice's right")
    for who, pem in (("bob", bob), ("nobody", None), ("a stranger", stranger.sign("Alice"))):
        result = kcat(port, authority, *write, pem=pem, stdin="y\n", code=None)
        check(not result.startswith("(0,"), f"{who} may write")
    # Java's clients come again with their session, certificate included.
    own = keys(authority.store("Alice", "jks"), authority)
    config = properties(world, "alice", {"security.protocol": "SSL", **own})
    out = world.java("console-consumer", "--bootstrap-server", f"localhost:{port}", "--command-config", config,
                     "--topic", "t", "--from-beginning", "--max-messages", 1, "--group", "g")
    check_equal(out, "x\n", "records")


def link_settings(authority: Authority) -> dict[str, str]:
    users = security.sasl_settings("links")
    return {
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL,LINKS:SASL_SSL",
        "inter.broker.listener.name": "LINKS", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
        "listener.name.controller.ssl.client.auth": "required", "offsets.topic.replication.factor": "3",
        **users, **keys(authority.store("node", "p12"), authority)}


def encrypted_cluster(world: World, settings: dict[str, str]) -> typing.Any:
    """Controllers know each other by certificates, brokers by passwords; one listener is for kcat."""
    ports, original = free_ports(3), world.broker

    def broker(kind: str | None = None, name: str | None = None, started: bool = True, **more: str) -> Broker:
        node = original(kind, name, started=False, **{**settings, **more})
        port = ports.pop()
        for key in ("listeners", "advertised.listeners"):
            node.settings[key] += f",LINKS://localhost:{port}"
        return node
    world.broker = broker  # type: ignore[method-assign]
    try:
        return clusters.Cluster(world, release=security.scram_users())
    finally:
        world.broker = original  # type: ignore[method-assign]


def test_all_links_of_three_nodes(world: World) -> None:
    """A node is killed; another one gets a new certificate while it runs."""
    world.only_millrace()
    authority = Authority(world.folder)
    cluster = encrypted_cluster(world, link_settings(authority))
    cluster.create("t", partitions=6)
    producer = clusters.Producer(cluster, "t")
    producer.feed(1)
    cluster.node(1).kill()
    producer.feed(1)
    cluster.node(1).start(wait=False)
    cluster.wait_for_isr("t", 3)
    world.java("configs", "--bootstrap-server", cluster.server, "--entity-type", "brokers", "--entity-name", "2",
               "--alter", "--add-config", f"listener.name.links.ssl.keystore.location={authority.store('node', 'jks')}")
    wait_for(lambda: "has new keys" in cluster.node(2).log.read_text(), "the new keys", 30)
    producer.feed(1)
    cluster.node(3).kill()
    cluster.node(3).start(wait=False)
    cluster.wait_for_isr("t", 3)
    clusters.check_all_there(cluster, "t", producer.stop())
    said = [line for node in cluster.nodes for line in node.log.read_text().splitlines() if "certificate" in line]
    check(all("listener links" in line.lower() for line in said), "\n".join(said))


def test_the_cluster_of_the_manual(world: World) -> None:
    """As it stands there, but for the ports. New voters ask each other by TLS too."""
    world.only_millrace()
    taken = next(middle for middle in range(100)
                 if all(take_port(int(f"2{node}{middle:02}{last}")) for node in (1, 2, 3) for last in range(10)))

    def moved(text: str) -> str:
        return re.sub(r"localhost:([123]|\$\{n\})909", rf"localhost:2\g<1>{taken:02}", text)
    cluster, nodes, client, topic = map(moved, blocks(section("docs/security.md", "Three nodes with mutual TLS")))
    (world.folder / "cluster.properties").write_text(cluster)
    (world.folder / "node.client").write_text(client)
    environment = {**os.environ, "PATH": f"{pathlib.Path(world.millrace).parent}:{os.environ['PATH']}"}
    with (world.folder / "log").open("w") as log:
        shell = subprocess.Popen(["sh", "-ec", nodes + "\nwait"], cwd=world.folder, env=environment, stdout=log,
                                 stderr=log, start_new_session=True,
                                 preexec_fn=die_with_parent)  # noqa: PLW1509

        def stop() -> None:
            os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
        world.at_end(stop)

        def is_made() -> bool:
            words = topic.replace("millrace", str(world.millrace), 1).split()
            return bool(command(words, cwd=world.folder, code=None)[0] == 0)
        wait_for(is_made, "a topic with three replicas", 60)
    check("does not speak TLS" not in (world.folder / "log").read_text(), "a node spoke in the clear")
    # A node that lost its disk learns, through TLS, that the cluster already exists.
    ports = free_ports(2)
    code, _, said = command([world.millrace, "start", "cluster.properties", "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg",
                             "--override", "node.id=3", "--override", "log.dirs=lost", "--override",
                             f"listeners=CLIENTS://localhost:{ports[0]},CONTROLLER://localhost:{ports[1]}"],
                            cwd=world.folder, code=None)
    check(code != 0 and "is already running" in said, f"a voter without its disk: {said}")


def test_stores_that_cannot_take_over_are_refused(world: World) -> None:
    """In the answer to who asks, in Kafka's words: for links between nodes, and for clients alone."""
    authority, stranger = Authority(world.folder), Authority(world.folder, "stranger")
    junk = world.folder / "junk.p12"
    junk.write_text("junk")
    prefix = "listener.name.tls.ssl."
    failed = "Invalid value org.apache.kafka.common.config.ConfigException: Validation of dynamic config update of " \
             "SSLFactory failed: "
    unread = "org.apache.kafka.common.KafkaException: Failed to load SSL keystore "
    store = authority.store("node", "p12")
    cases = {
        f"keystore.location={junk}": f"{unread}{junk} of type JKS for configuration Invalid dynamic configuration",
        "keystore.location=/no/such": f"{unread}/no/such of type JKS for configuration Invalid dynamic configuration",
        "truststore.location=/no/such": f"{unread}/no/such of type JKS for configuration Invalid dynamic configuration",
        "keystore.password=another": f"{unread}{store} of type JKS for configuration Invalid dynamic configuration",
        f"keystore.location={authority.store('other', 'p12')}":
            "org.apache.kafka.common.config.ConfigException: Keystore DistinguishedName does not match:  existing={"
            "alias=node, DN=CN=node, O=Ex, C=DE}, new={alias=node, DN=CN=other, O=Ex, C=DE} for configuration Invalid "
            "dynamic configuration",
        f"keystore.location={authority.store('node', 'p12', names='DNS:localhost')}":
            "org.apache.kafka.common.config.ConfigException: Keystore SubjectAltNames do not match:  existing={"
            "alias=node, SAN=[[",
        f"keystore.location={stranger.store('node', 'p12')}": "javax.net.ssl.SSLHandshakeException: ",
    }
    good = authority.store("node", "jks")
    for links in (True, False):
        more = {"inter.broker.listener.name": "TLS"} if links else {}
        node, port = node_with_tls(world, store, authority, **more)

        def alter(change: str, node: Broker = node) -> tuple[int, str]:
            code, out, err = world.java("configs", "--bootstrap-server", node.server, "--entity-type", "brokers",
                                        "--entity-name", "1", "--alter", "--add-config", prefix + change, code=None)
            return code, out + err
        for change, words in cases.items():
            if "SSLHandshake" in words and not links:
                continue  # who connects there must trust it, and nobody else
            code, said = alter(change)
            check(code == 1 and f"InvalidRequestException: {failed}{words}" in said, f"{change}: exit {code}\n{said}")
        check_equal(alter(f"keystore.location={good}")[0], 0, "a store that is good")
        kcat(port, authority, "-L", "-m", "5")


def mixed_cluster(world: World, authority: Authority) -> tuple[typing.Any, Broker]:
    """Three of ours and a Java broker, the fourth; topic `t` is led by both kinds."""
    settings = link_settings(authority)
    cluster = encrypted_cluster(world, settings)
    java = world.broker("kafka", "java", started=False, **settings)
    places = f"PLAINTEXT://{java.server},LINKS://localhost:{free_ports(1)[0]}"
    java.settings.update({
        "process.roles": "broker", "node.id": "4", "listeners": places, "advertised.listeners": places,
        "controller.quorum.bootstrap.servers": ",".join(f"127.0.0.1:{node.controller_port}" for node in cluster.nodes)})
    java.write_config()
    java.format(static=True).start(wait=False)
    cluster.wait_for_brokers(4, 150)
    cluster.assign("t", "4:1:2,1:4:2,3:4:1")
    return cluster, java


def is_shown(node: Broker, authority: Authority) -> bool:
    """Whether the certificate of its links is one that this authority signed."""
    port = int(re.findall(r"LINKS://localhost:(\d+)", node.settings["listeners"])[0])
    context = ssl.create_default_context(cafile=str(authority.certificate))
    with socket.create_connection(("127.0.0.1", port), 10) as bare:
        try:
            context.wrap_socket(bare, server_hostname="localhost").close()
        except ssl.SSLCertVerificationError:
            return False
    return True


@long_only
def test_an_authority_gives_way_in_a_mixed_cluster(world: World) -> None:
    """All trust both, then all have new certificates, then the old authority counts for nothing; one node after the
    other, ours while they run, Java's by a kill. One of ours is killed in each step. Nothing acknowledged is lost."""
    world.only_millrace()
    old, new = Authority(world.folder), Authority(world.folder, "next")
    both = world.folder / "both.jks"
    shutil.copy(old.trust, both)
    command(["keytool", "-importcert", "-noprompt", "-alias", "next", "-file", new.certificate, "-storepass", SECRET,
             "-keystore", both])
    cluster, java = mixed_cluster(world, old)
    producer = clusters.Producer(cluster, "t")
    producer.feed(1)
    renewed = str(new.store("node", "p12"))
    steps = ({"ssl.truststore.location": str(both)}, {"ssl.keystore.location": renewed},
             {"ssl.truststore.location": str(new.trust)})
    for victim, change in zip(cluster.nodes, steps, strict=True):
        for number, node in enumerate(cluster.nodes, 1):
            node.settings.update(change)  # for its next start
            node.write_config()
            seen = node.log.read_text().count("has new keys")
            cluster.tool("configs", "--entity-type", "brokers", "--entity-name", number, "--alter", "--add-config",
                         ",".join(f"listener.name.{listener}.{key}={value}" for listener in ("links", "controller")
                                  for key, value in change.items()))
            wait_for(lambda node=node, seen=seen: node.log.read_text().count("has new keys") >= seen + 2,
                     f"{node.name} to take {change}")
            producer.feed(0.2)
        for node in (java, victim):
            node.settings.update(change)
            node.write_config()
            node.kill()
            producer.feed(0.5)
            node.start(wait=False)
            wait_for(node.ready, f"{node.name} to be back", 150)
            cluster.wait_for_isr("t", 3, 150)
    for node in (*cluster.nodes, java):
        check(is_shown(node, new) and not is_shown(node, old), f"{node.name} still has its old certificate")
    clusters.check_all_there(cluster, "t", producer.stop())


def test_a_secure_cluster_to_try_things(world: World) -> None:
    """`dev --secure`: the files that it writes are all that a client needs."""
    world.only_millrace()
    data = world.folder / "dev"
    for more in ((), ("--brokers", "3")):
        folder = data / str(len(more))
        process = subprocess.Popen(  # noqa: S603
            [str(world.millrace), "dev", "--secure", "--port", "0", "--data", str(folder), "-o", "json", *more],
            stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)  # noqa: PLW1509
        try:
            assert process.stdout is not None
            text = ""
            while not text.endswith("\n}\n"):  # its last line
                line = process.stdout.readline()
                check(line, f"no cluster: {text}")
                text += line
            ready = json.loads(text)
            first = ready["items"][0]
            port = first["port"] if more else first["listeners"][0]["port"]
            as_admin = ["--command-config", folder / "admin.properties", "-b", f"localhost:{port}"]
            as_user = ["--command-config", folder / "alice.properties", "-b", f"localhost:{port}"]
            command([world.millrace, "topic", "create", "t", *as_admin])
            command([world.millrace, "produce", "t", *as_admin], stdin="hello\n")
            check_in("hello", command([world.millrace, "consume", "t", "-n", "1", *as_admin]))
            code, out, err = command([world.millrace, "consume", "t", "-n", "1", *as_user], code=None)
            check(code != 0, f"alice may read: {out}{err}")
            listed = world.java("topics", "--bootstrap-server", f"localhost:{port}", "--command-config",
                                folder / "admin.properties", "--list")
            check_in("t", listed.split())
        finally:
            process.terminate()
            process.wait(30)


def test_configs_as_people_write_them(world: World) -> None:
    """A store is what its bytes are; what will not work is said before the start."""
    world.only_millrace()
    authority = Authority(world.folder)
    node = world.broker(started=False)
    good = {**node.settings, **keys(authority.store("node", "p12"), authority),
            "listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:SSL"}
    cases: list[tuple[dict[str, str], str]] = [
        ({"ssl.keystore.type": "pkcs12"}, ""),
        ({"ssl.keystore.type": "PEM"}, ""),
        ({"ssl.keystore.type": "jks", "ssl.keystore.location": str(authority.sign("node", "plain")),
          "ssl.keystore.password": ""}, ""),
        ({"sasl.oauthbearer.jwks.endpoint.url": "file:/no/such"}, "all tokens are rejected"),
        ({"group.consumer.assignors": "com.example.Mine"}, "not built in"),
        ({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
          "super.users": "User:CN=node", "controller.quorum.bootstrap.servers": "127.0.0.1:1,127.0.0.1:2"},
         "set ssl.client.auth=required to authenticate nodes"),
    ]
    for change, warning in cases:
        node.settings = {key: value for key, value in {**good, **change}.items() if value}
        node.write_config()
        code, out, err = command([world.millrace, "config", "check", node.config], code=None)
        check(code == 0 and warning in " ".join((out + err).split()), f"{change}: {out}{err}")


def test_broken_stores(world: World) -> None:
    """What is wrong is said before and at the start; passwords are not."""
    world.only_millrace()
    authority = Authority(world.folder)
    node = world.broker(started=False)
    node.settings["listener.security.protocol.map"] = "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"
    node.settings.update(keys(authority.store("node", "p12"), authority))
    good = dict(node.settings)
    empty = world.folder / "empty.p12"
    empty.write_bytes(b"")
    wrong: dict[str, dict[str, str]] = {
        "the store password is incorrect": {"ssl.keystore.password": "another-secret"},
        "it is empty": {"ssl.keystore.location": str(empty)},
        "/no/such/file: No such file": {"ssl.keystore.location": "/no/such/file"},
        "store password is not specified": {"ssl.keystore.password": ""},
        "cannot be x.Spiffe.": {"listener.name.plaintext.principal.builder.class": "x.Spiffe"},
        "ssl.cipher.suites: TLS_X": {"ssl.cipher.suites": "TLS_X"},
        "has no key": {"ssl.keystore.location": "", "ssl.keystore.password": ""},
        "ssl.principal.mapping.rules": {"ssl.principal.mapping.rules": "CN"},
    }
    for words, change in wrong.items():
        node.settings = {key: value for key, value in {**good, **change}.items() if value}
        node.write_config()
        for arguments in (["config", "check"], ["start"]):
            code, out, err = command([world.millrace, *arguments, node.config], code=None)
            check(code != 0 and re.search(words, out + err), f"{arguments} with {change}: exit {code}\n{out}{err}")
            check("secret" not in (out + err).replace("store-secret.p12", ""), f"a password is shown:\n{out}{err}")


if __name__ == "__main__":
    main()
