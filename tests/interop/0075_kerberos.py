#!/usr/bin/env python3
# tests/interop/0075_kerberos.py: logins by Kerberos, in a realm of the test's own on loopback.
"""MIT's KDC, kcat with Cyrus SASL, Java's clients, and nodes that log in at each other."""
import importlib
import os
import pathlib
import re
import shutil
import subprocess
import sys

from harness import (
    Broker,
    JavaTools,
    World,
    check,
    check_in,
    command,
    die_with_parent,
    free_ports,
    main,
    wait_for,
)
from manual import blocks, properties, section, swapped

import wire

security = importlib.import_module("0070_security")

REALM = "EX.TEST"
LOGIN = "com.sun.security.auth.module.Krb5LoginModule"
PATH = f"{os.environ['PATH']}:/usr/sbin"


class Realm:
    """A KDC with its database in the test's folder."""

    def __init__(self, world: World) -> None:
        self.folder = world.folder / "kdc"
        self.folder.mkdir()
        port = free_ports(1)[0]
        self.config = self.folder / "krb5.conf"
        self.config.write_text(
            f"[libdefaults]\n default_realm = {REALM}\n dns_lookup_kdc = false\n dns_lookup_realm = false\n"
            " dns_canonicalize_hostname = false\n rdns = false\n udp_preference_limit = 1\n"
            f"[realms]\n {REALM} = {{\n  kdc = 127.0.0.1:{port}\n }}\n")
        profile = self.folder / "kdc.conf"
        # The KDC's package may be only unpacked, with the database module beside its programs.
        prefix = pathlib.Path(shutil.which("krb5kdc", path=PATH)).resolve().parents[1]
        modules = "".join(f" db_module_dir = {folder}\n" for folder in prefix.glob("lib/*/krb5/plugins/kdb"))
        profile.write_text(
            f"[dbmodules]\n{modules}"
            f"[kdcdefaults]\n kdc_listen = 127.0.0.1:{port}\n kdc_tcp_listen = 127.0.0.1:{port}\n"
            f"[realms]\n {REALM} = {{\n"
            f"  database_name = {self.folder}/principal\n  key_stash_file = {self.folder}/stash\n"
            f"  acl_file = {self.folder}/acl\n }}\n[logging]\n kdc = FILE:{self.folder}/kdc.log\n")
        self.environment = {**os.environ, "PATH": PATH, "KRB5_CONFIG": str(self.config),
                            "KRB5_KDC_PROFILE": str(profile), "KRB5RCACHEDIR": str(self.folder),
                            "KRB5CCNAME": f"FILE:{self.folder}/tickets"}
        command(["kdb5_util", "create", "-s", "-r", REALM, "-P", "master"], env=self.environment)
        self.process = subprocess.Popen(["krb5kdc", "-n"], env=self.environment, stdin=subprocess.DEVNULL,
                                        stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)  # noqa: PLW1509
        world.at_end(self.process.kill)
        log = self.folder / "kdc.log"
        wait_for(lambda: log.exists() and "commencing operation" in log.read_text(), "the KDC")

        # For nodes, clients and the JVM of the tools alike.
        os.environ.update({"KRB5_CONFIG": str(self.config), "KRB5RCACHEDIR": str(self.folder), "PATH": PATH,
                           "KRB5CCNAME": self.environment["KRB5CCNAME"],
                           "JAVA_TOOL_OPTIONS": f"-Djava.security.krb5.conf={self.config}"})
        JavaTools.drop()

    def keytab(self, name: str, *principals: str) -> pathlib.Path:
        path = self.folder / f"{name}.keytab"
        for principal in principals:
            command(["kadmin.local", "-q", f"addprinc -randkey {principal}"], env=self.environment)
            command(["kadmin.local", "-q", f"ktadd -k {path} {principal}"], env=self.environment)
        return path


def node_with_kerberos(world: World, keytab: pathlib.Path, rules: str) -> tuple[Broker, int]:
    """With the example of docs/security.md."""
    (example,) = blocks(section("docs/security.md", "Kerberos"))
    node = world.broker(started=False)
    port = free_ports(1)[0]
    for key in ("listeners", "advertised.listeners"):
        node.settings[key] += f",SASL://localhost:{port}"
    node.settings.update({
        "listener.security.protocol.map": node.settings["listener.security.protocol.map"] + ",SASL:SASL_PLAINTEXT",
        "sasl.kerberos.principal.to.local.rules": rules,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:alice",
        **properties(swapped(example, {".clients.": ".sasl.", "/etc/millrace/node.keytab": str(keytab),
                                       "node1.example.com": "localhost", "EXAMPLE.COM": REALM}))})
    if world.kind == "kafka":
        node.settings["sasl.kerberos.service.name"] = "kafka"
    node.write_config()
    node.format().start(wait=False)
    wait_for(node.ready, f"{node.kind} to be ready", 150)
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")
    return node, port


def our_commands(world: World, servers: list[str], options: str, topic: str) -> None:
    """A topic, records and their reader, by a JAAS line with these options."""
    config = world.folder / "ours.properties"
    config.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"
                      f"sasl.jaas.config={LOGIN} required {options};\n")
    as_user = ["--command-config", config, "-b"]
    command([world.millrace, "topic", "create", topic, *as_user, servers[0]])
    for server in servers:
        command([world.millrace, "produce", topic, *as_user, server], stdin=f"by {server}\n")
    read = command([world.millrace, "consume", topic, "-n", len(servers), *as_user, servers[-1]])
    check(all(f"by {server}" in read for server in servers), read)


def test_clients_with_tickets(world: World) -> None:
    realm = Realm(world)
    services = realm.keytab("node", "kafka/localhost", "kafka/127.0.0.1")
    users = realm.keytab("users", "alice", "bob", "kafka/other")
    node, port = node_with_kerberos(world, services, "RULE:[1:$1](alice|bob),RULE:[2:$2](localhost)")

    def kcat(user: str, *arguments: str, stdin: str = "") -> tuple[int, str]:
        code, out, err = command(["kcat", "-b", f"localhost:{port}", "-X", "security.protocol=SASL_PLAINTEXT", "-X",
                                  "sasl.mechanisms=GSSAPI", "-X", "sasl.kerberos.service.name=kafka", "-X",
                                  f"sasl.kerberos.principal={user}", "-X", f"sasl.kerberos.keytab={users}", "-X",
                                  "message.timeout.ms=8000", *arguments], stdin=stdin, code=None)
        return code, out + err

    code, said = kcat("alice", "-P", "-t", "t", stdin="by kcat\n")
    check(code == 0, said)
    config = world.folder / "alice.properties"
    rows = re.findall(r"^\| `(.*?)` \| (?:`SASL_SSL` or )?`(.*?)`", section("docs/security.md", "Kerberos"), re.M)
    config.write_text(swapped("".join(f"{key}={value}\n" for key, value in rows),
                              {"/home/alice/alice.keytab": str(users), "EXAMPLE.COM": REALM}))
    at = ("--bootstrap-server", f"localhost:{port}", "--command-config", config, "--topic", "t")
    world.java("console-producer", *at, stdin="by Java\n")
    out = world.java("console-consumer", *at, "--from-beginning", "--max-messages", 2, "--group", "g")
    check_in("by kcat", out)
    check_in("by Java", out)

    code, said = kcat("bob", "-P", "-t", "t", stdin="x\n")  # logged in, and without a right
    check(code != 0 and re.search("authoriz", said, re.I), f"bob: exit {code}\n{said}")
    code, said = kcat("kafka/other", "-L", "-m", "3")
    check(code != 0, f"a principal that no rule names is let in\n{said}")
    if world.kind == "kafka":
        return
    check_in("no rule of sasl.kerberos.principal.to.local.rules applies", node.log.read_text(), "the log")
    server = f"localhost:{port}"
    check_in("by Java", command([world.millrace, "consume", "t", "-n", 2, "-b", server, "--command-config", config]))
    our_commands(world, [server], f'useKeyTab=true storeKey=true keyTab="{users}" principal="alice@{REALM}"', "ours")
    command(["kinit", "-k", "-t", users, "alice"], env=realm.environment)
    our_commands(world, [server], "useTicketCache=true", "ticket")
    command(["kdestroy"], env=realm.environment)
    code, out, err = command([world.millrace, "topic", "list", "-b", server, "--command-config",
                              world.folder / "ours.properties"], code=None)
    check(code != 0 and "Kerberos: " in err and "klist" in err, f"without a ticket: exit {code}\n{out}{err}")
    with wire.Connection(port) as connection:  # a token that is none
        connection.send(bytes.fromhex("00000013" "0011" "0001" "00000007" "000163" "0006" "475353415049"))
        connection.exactly(int.from_bytes(connection.exactly(4), "big"))
        connection.send(bytes.fromhex("00000013" "0024" "0001" "00000007" "000163" "00000004" "deadbeef"))
        answer = connection.exactly(int.from_bytes(connection.exactly(4), "big"))
        check_in(b"due to invalid credentials with SASL mechanism GSSAPI", answer)
        check(connection.closed(5), "the connection stays open")


def test_nodes_with_tickets(world: World) -> None:
    """Three nodes whose links to each other, controllers' too, log in by Kerberos; one is killed."""
    world.only_millrace()
    realm = Realm(world)
    keytab = realm.keytab("nodes", "kafka/127.0.0.1")
    login = f'{LOGIN} required useKeyTab=true storeKey=true keyTab="{keytab}" principal="kafka/127.0.0.1@{REALM}";'
    cluster = security.locked_cluster(world, **{
        "sasl.mechanism.inter.broker.protocol": "GSSAPI", "sasl.mechanism.controller.protocol": "GSSAPI",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512,GSSAPI", "sasl.kerberos.service.name": "kafka",
        "listener.name.plaintext.gssapi.sasl.jaas.config": login,
        "listener.name.controller.gssapi.sasl.jaas.config": login})
    security.produce(cluster[0].port, 0, 500)
    cluster[0].kill()
    security.produce(cluster[1].port, 500, 1000)
    read = str(security.kcat(cluster[2].port, "alice", "PLAIN", "-C", "-t", "t", "-e", "-q"))
    check(sorted(map(int, read.split())) == list(range(1000)), f"{len(read.split())} records")
    users = realm.keytab("users", "alice")
    cluster[0].start(wait=False)
    wait_for(lambda: security.kcat(cluster[0].port, "alice", "PLAIN", "-L", "-m", "2", code=None)[0] == 0,
             "its return", 60)
    our_commands(world, [node.server for node in cluster], f'keyTab="{users}" principal="alice@{REALM}"', "ours")


def test_what_is_missing_is_said_at_start(world: World) -> None:
    world.only_millrace()
    node = world.broker(started=False)
    node.settings["listener.security.protocol.map"] = "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
    node.write_config()
    code, out, err = command([world.millrace, "config", "check", node.config], code=None)
    check(code != 0 and "offers GSSAPI and has no keytab" in out + err, f"exit {code}\n{out}{err}")


if __name__ == "__main__":
    if not shutil.which("krb5kdc", path=PATH):
        sys.exit("no krb5kdc here; tools/dev/dev setup installs it")
    main()
