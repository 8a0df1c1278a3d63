#!/usr/bin/env python3
# tests/interop/0206_mirror_logins.py: a mirror's logins at its source, its ACLs, and who may change it.
"""The command reads the files of a login. Each test removes them, and restarts the target, before it copies again."""

import base64
import importlib

from certificates import Certificate
from cluster import SECONDS, wait_for_value
from harness import check, check_equal, check_in, free_ports, main, wait_for
from mirrors import Mirror, own_configs, source_cluster, target_cluster
from record_fixtures import Record

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
SECRET = "s3cret-of-the-mirror"


def login_file(world, properties):
    path = world.folder / "source.properties"
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    return path


def with_listener(world, protocol, settings, host="127.0.0.1"):
    """A source with the topic t, and the address of its further listener."""
    world.only_millrace()
    source, (port,) = source_cluster(world, started=False), free_ports(1)
    node = source.nodes[1]
    for key in ("listeners", "advertised.listeners"):
        node.settings[key] += f",LOGIN://{host}:{port}"
    node.settings["listener.security.protocol.map"] = f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:{protocol}"
    node.settings |= {"inter.broker.listener.name": "PLAINTEXT", **settings}
    node.write_config()
    source.format_and_start()
    source.create("t")
    return source, f"{host}:{port}"


def copies_without(mirror, *files):
    for path in files:
        path.unlink()
    mirror.target.restart(1)
    mirror.source.append("t", [Record(b"k", b"v")])
    mirror.check_same("t")


def test_scram_with_client_certificates(world):
    authority = Certificate(world, "authority")
    own, client = (Certificate(world, name, authority) for name in ("broker", "mirror"))
    stores = {"ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.crt}
    settings = {"listener.name.login.ssl.client.auth": "required", "sasl.enabled.mechanisms": "SCRAM-SHA-512"}
    source, servers = with_listener(world, "SASL_SSL", {**stores, **settings, "ssl.keystore.location": own.pem})
    source.run("user", "add", "copier", "--password-file", "-", stdin=SECRET)
    target = target_cluster(world)
    mirror, secrets = Mirror(source, target), world.folder / "secrets"
    secrets.write_text(f"password={SECRET}\n")
    good = {
        **stores,
        "ssl.keystore.location": client.pem,
        "security.protocol": "SASL_SSL",
        "sasl.mechanism": "SCRAM-SHA-512",
        "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        "sasl.jaas.config": f'{SCRAM} required username="copier" password="${{file:{secrets}:password}}";',
    }
    for wrong in (
        {"sasl.jaas.config": f'{SCRAM} required username="copier" password="other";'},
        {"ssl.truststore.location": Certificate(world, "stranger").crt},
        {"security.protocol": "SSL"},
    ):
        config = login_file(world, good | wrong)
        mirror.refuses("create", "--source", servers, "--source-config", config, code=1, text="cannot authenticate")
    check_equal(target.items("mirror", "list"), [], "the mirrors")
    said = mirror.create("--source-config", login_file(world, good), servers=servers)
    mirror.refuses("alter", "--source", source.servers, code=2, text="not sent to a new --source")
    copies_without(mirror, secrets, client.pem)

    said += target.tool("configs", "--describe", "--entity-type", "brokers", "--entity-default", "--all")
    for words in (
        ("mirror", "list"),
        ("mirror", "status", "m"),
        ("config", "get", "broker", "1", "--all"),
        ("doctor",),
    ):
        said += "".join(target.run(*words, "-o", "json", code=None)[1:])
    said += target.nodes[1].log.read_text() + str(target.metrics(1))
    for secret in (SECRET, base64.b64encode(SECRET.encode()).decode(), "PRIVATE KEY"):
        check(secret not in said, "a secret is shown")


def test_oauth(world):
    logins = importlib.import_module("0084_token_logins")
    endpoint = logins.Endpoint(world)
    settings = {f"listener.name.login.{key}": value for key, value in endpoint.listener().items()}
    source, servers = with_listener(world, "SASL_PLAINTEXT", {"sasl.enabled.mechanisms": "OAUTHBEARER", **settings})
    mirror = Mirror(source, target_cluster(world))
    for number, way in enumerate(endpoint.ways().values()):
        config = login_file(world, {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", **way})
        mirror.create("--source-config", config, servers=servers, action="alter" if number else "create")
        source.append("t", [Record(b"k", b"v")])
        mirror.check_same("t")
    copies_without(mirror, endpoint.client_key)


def test_kerberos(world):
    kerberos = importlib.import_module("0075_kerberos")
    realm = kerberos.Realm(world)
    service, keytab = realm.keytab("node", "kafka/localhost"), realm.keytab("copier", "copier")
    entry = kerberos.LOGIN + ' required useKeyTab=true storeKey=true keyTab="{}" principal="{}@' + kerberos.REALM + '";'
    settings = {"listener.name.login.gssapi.sasl.jaas.config": entry.format(service, "kafka/localhost")}
    source, servers = with_listener(
        world, "SASL_PLAINTEXT", {"sasl.enabled.mechanisms": "GSSAPI", **settings}, "localhost"
    )
    mirror = Mirror(source, target_cluster(world))
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka"}
    config = login_file(world, {**login, "sasl.jaas.config": f"{kerberos.LOGIN} required useTicketCache=true;"})
    mirror.refuses("create", "--source", servers, "--source-config", config, code=2, text="needs keyTab")
    config = login_file(world, {**login, "sasl.jaas.config": entry.format(keytab, "copier")})
    mirror.create("--source-config", config, servers=servers)
    copies_without(mirror, keytab)


def test_acls(world):
    world.only_millrace()
    source, target = source_cluster(world, acls=True), target_cluster(world, 3, acls=True)
    mirror, (_, servers, _, config) = Mirror(source, target), source.alice()
    for name in ("app-a", "other"):
        source.create(name)
        source.append(name, [Record(b"k", b"v")])
    for rule in (
        "alice describe cluster",
        "alice describe topic:app-*",
        "bob write topic:app-a",
        "bob read topic:other",
    ):
        source.run("acl", "add", *rule.split())
    source.run("acl", "add", "bob", "read", "topic:app-*", "--deny")
    target.run("acl", "add", "bob", "write", "topic:app-a")
    source.wait_for_acls(5)

    code, _, error = target.as_alice("mirror", "create", "m", "--source", servers)
    check_equal(code, 4, f"the exit code without Alter: {error}")
    check_in("User:bob", mirror.create("--source-config", config, servers=servers, acls="true"))
    check_equal(target.as_alice("mirror", "status", "m")[0], 4, "the exit code without Describe")
    wait_for(lambda: "denies access" in (mirror.topic("app-a")["cause"] or ""), "the denial to be shown")
    check_equal(own_configs(target, "app-a")["retention.ms"], "-1", "the retention without DescribeConfigs")
    target.wait_for_acls(3)

    source.run("acl", "add", "alice", "read,describe-configs", "topic:app-*")
    mirror.check_same("app-a")
    wait_for_value(lambda: own_configs(target, "app-a")["retention.ms"], "604800000", "the retention")
    target.wait_for_acls(5)
    source.run("acl", "remove", "bob", "write", "topic:app-a", "--yes")
    source.run("acl", "remove", "bob", "read", "topic:app-*", "--deny", "--yes")
    target.wait_for_acls(4)  # the target's own binding stays

    source.run("acl", "remove", "alice", "describe", "cluster", "--yes")
    source.run("acl", "add", "alice", "all", "topic:app-a", "--deny")
    wait_for(lambda: any("cannot copy ACLs" in line for line in mirror.status()["warnings"]), "the warning", SECONDS)
    wait_for(lambda: "denies access" in (mirror.topic("app-a")["cause"] or ""), "the denial to be shown")
    check_equal(
        (mirror.topic("app-a")["state"], len(target.items("acl", "list"))), ("mirroring", 4), "the state and the ACLs"
    )


if __name__ == "__main__":
    main()
