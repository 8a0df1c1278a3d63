#!/usr/bin/env python3
# tests/interop/0074_tokens_and_oauth.py: delegation tokens, bearer tokens, and connection strings.
"""Apache's kafka-delegation-tokens and Java's clients, kcat, and raw requests beside Kafka's answers."""
import base64
import contextlib
import functools
import hashlib
import hmac
import http.server
import importlib
import json
import os
import pathlib
import re
import ssl
import struct
import subprocess
import threading
import time
import typing

from harness import (
    Broker,
    JavaTools,
    World,
    check,
    check_equal,
    check_in,
    command,
    die_with_parent,
    jvm,
    long_only,
    main,
    wait_for,
)
from manual import blocks, properties, section, swapped

import wire

security = importlib.import_module("0070_security")

Json = dict[str, typing.Any]
TOKEN_TOOL = "org.apache.kafka.tools.DelegationTokenCommand"
OAUTH = "org.apache.kafka.common.security.oauthbearer"
SECRET = {"delegation_token_secret_key": "s3cret of the cluster"}
SCRAMS = ("SCRAM-SHA-256", "SCRAM-SHA-512")


def write_config(world: World, name: str, options: dict[str, str]) -> pathlib.Path:
    path = world.folder / f"{name}.properties"
    path.write_text("".join(f"{k}={v}\n" for k, v in options.items()))
    return path


class Tokens:
    """kafka-delegation-tokens, by one user."""

    def __init__(self, world: World, port: int, user: str) -> None:
        self.tool, self.server = world.java, f"127.0.0.1:{port}"
        self.config = write_config(world, f"{user}-{port}", security.client_options(user, "SCRAM-SHA-512"))

    def run(self, *arguments: object, code: int | None = 0) -> typing.Any:
        return self.tool(TOKEN_TOOL, "--bootstrap-server", self.server, "--command-config", self.config, *arguments,
                         code=code)

    def describe(self) -> str:
        """Without a name the tool asks for nobody's, and says that there are none."""
        out = self.run("--describe", "--owner-principal", "User:alice")
        check_in("HMAC", out)
        return str(out)

    def create(self, *arguments: object, life_ms: int = -1) -> tuple[str, str]:
        """Its id and its HMAC."""
        out = self.run("--create", "--max-life-time-period", life_ms, *arguments)
        row = re.search(r"^(\S{22})\s+(\S{88})\s", out, re.M)
        check(row, f"no token in:\n{out}")
        assert row
        return row[1], row[2]


def token_options(token: tuple[str, str], mechanism: str) -> dict[str, str]:
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism,
            "sasl.jaas.config": f'{security.SCRAM} required tokenauth=true username="{token[0]}" '
                                f'password="{token[1]}";'}


def round_trip(world: World, port: int, name: str, options: dict[str, str]) -> None:
    """A record of that name there and back, by Java's clients."""
    config = write_config(world, name, options)
    at = ("--bootstrap-server", f"127.0.0.1:{port}", "--command-config", config, "--topic", "t")
    world.java("console-producer", *at, stdin=f"{name}\n")
    out = world.java("console-consumer", *at, "--from-beginning", "--max-messages", 1, "--group", name)
    check(out.strip(), f"nothing read by {name}")


def make_topic(node: Broker) -> None:
    with wire.Connection(node.port) as connection:
        connection.create_topic("t")


# --- delegation tokens

def test_a_token_from_its_creation_to_its_end(world: World) -> None:
    node, port = security.node_with_sasl(world, **SECRET)
    make_topic(node)
    alice, bob = (Tokens(world, port, user) for user in ("alice", "bob"))
    token = alice.create("--renewer-principal", "User:bob")
    for mechanism in SCRAMS:  # as Spark's executors do
        round_trip(world, port, f"by token {mechanism}", token_options(token, mechanism))
        if world.kind != "kafka":  # librdkafka cannot say tokenauth=true, which only ours forgives
            read = security.kcat(port, token[0], mechanism, "-C", "-t", "t", "-e", "-q", password=token[1])
            check_in("by token", str(read))
    wrong = write_config(world, "wrong", token_options((token[0], base64.b64encode(bytes(64)).decode()), SCRAMS[0]))
    code, out, err = world.java("topics", "--bootstrap-server", alice.server, "--command-config", wrong, "--list",
                                code=None)
    check(code != 0 and "Authentication failed" in out + err, f"a wrong HMAC: exit {code}\n{out}{err}")

    for user in (alice, bob):
        check_in(token[0], user.describe(), "what owner and renewer see")
    bob.run("--renew", "--hmac", token[1], "--renew-time-period", 3_600_000)
    by_token = Tokens(world, port, "alice")
    by_token.config = write_config(world, "by-token", token_options(token, SCRAMS[1]))
    code, out, err = by_token.run("--create", "--max-life-time-period", -1, code=None)
    check(code != 0 and "Delegation Token requests are not allowed" in out + err, f"a token made a token\n{out}{err}")
    bob.run("--expire", "--hmac", token[1], "--expiry-time-period", -1)

    def refused() -> bool:
        return bool(world.java("topics", "--bootstrap-server", alice.server, "--command-config", by_token.config,
                               "--list", code=None)[0])
    wait_for(refused, "the end of the token")
    check(token[0] not in alice.describe(), "it is still listed")
    if world.kind != "kafka":
        text = node.log.read_text()
        check(token[1] not in text and "s3cret" not in text, "a secret stands in the log")


class RawRequests:
    """Requests built by Apache's classes to nodes of either kind, by users that log in first."""

    def __init__(self, world: World, ports: tuple[int, int]) -> None:
        self.ports = ports
        self.client: typing.Any = subprocess.Popen(jvm("RawRequest", source=True), stdin=subprocess.PIPE,
                                                   stdout=subprocess.PIPE, preexec_fn=die_with_parent)  # noqa: PLW1509
        world.at_end(self.client.kill)

    def call(self, wanted: Json) -> typing.Any:
        self.client.stdin.write(json.dumps(wanted).encode() + b"\n")
        self.client.stdin.flush()
        return json.loads(self.client.stdout.readline())

    def ask(self, which: int, user: str, api: str, request: Json, version: int | None = None) -> typing.Any:
        self.call({"port": self.ports[which], "later": user, "api": api, "version": version, "request": request})
        return self.call({"later": user})

    def log_in(self, user: str) -> None:
        for which in (0, 1):
            self.ask(which, user, "SaslHandshake", {"mechanism": "PLAIN"}, 1)
            secret = f"\0{user}\0{security.USERS[user]}"
            answer = self.ask(which, user, "SaslAuthenticate", {"authBytes": secret}, 1)
            check_equal(answer["errorCode"], 0, f"{user}'s login")


def renewer(name: str, kind: str = "User") -> Json:
    return {"principalType": kind, "principalName": name}


def owned_by(name: str, **more: object) -> Json:
    return {"ownerPrincipalType": "User", "ownerPrincipalName": name, **more}


# In this order, on one cluster: who asks, for what.
TOKEN_REQUESTS: list[tuple[str, str, Json]] = [
    ("alice", "CreateDelegationToken", {}),
    ("alice", "CreateDelegationToken", {"maxLifetimeMs": 5000, "renewers": [renewer("bob")]}),
    ("alice", "CreateDelegationToken", {"renewers": [renewer("bob", "Group")]}),
    ("alice", "CreateDelegationToken", owned_by("alice")),
    ("alice", "CreateDelegationToken", owned_by("bob")),
    ("alice", "CreateDelegationToken", owned_by("bob", renewers=[renewer("bob", "Group")])),
    ("bob", "CreateDelegationToken", owned_by("alice")),  # bob has the right
    ("bob", "CreateDelegationToken", owned_by("alice", renewers=[renewer("bob", "Group")])),
    ("bob", "RenewDelegationToken", {"hmac": "HMAC 0", "renewPeriodMs": -1}),
    ("bob", "RenewDelegationToken", {"hmac": "HMAC 1", "renewPeriodMs": 1000}),
    ("alice", "RenewDelegationToken", {"hmac": "unknown", "renewPeriodMs": -1}),
    ("bob", "ExpireDelegationToken", {"hmac": "HMAC 0", "expiryTimePeriodMs": -1}),
    ("alice", "DescribeDelegationToken", {"owners": None}),
    ("alice", "DescribeDelegationToken", {"owners": []}),
    ("bob", "DescribeDelegationToken", {"owners": None}),
    ("bob", "DescribeDelegationToken", {"owners": [renewer("alice")]}),
    ("node", "DescribeDelegationToken", {"owners": [renewer("bob")]}),
    ("alice", "ExpireDelegationToken", {"hmac": "HMAC 0", "expiryTimePeriodMs": -1}),
    ("alice", "RenewDelegationToken", {"hmac": "HMAC 0", "renewPeriodMs": -1}),
    ("nobody", "CreateDelegationToken", {}),  # on a listener without logins
    ("nobody", "DescribeDelegationToken", {"owners": None}),
]


def bones(answer: Json) -> typing.Any:
    """Codes, names, and how long it lasts."""
    if "tokens" in answer:
        return [answer["errorCode"], sorted(json.dumps([bones(one), one["renewers"]]) for one in answer["tokens"])]
    issued = answer.get("issueTimestampMs", answer.get("issueTimestamp", 0))
    names = {k: v for k, v in answer.items() if k == "errorCode" or "rincipal" in k}
    times = [answer[k] - issued for k in ("maxTimestampMs", "maxTimestamp") if k in answer]
    return [names, times, len(answer.get("hmac", ""))]


@long_only
def test_the_same_answers_about_tokens(world: World) -> None:
    settings = {**SECRET, **security.AUTHORIZER}
    nodes = [security.node_with_sasl(world, kind, **settings) for kind in ("kafka", "millrace")]
    for node, _ in nodes:
        world.java("acls", "--bootstrap-server", node.server, "--add", "--allow-principal", "User:bob", "--operation",
                   "CreateTokens", "--user-principal", "User:alice")
    requests = RawRequests(world, (nodes[0][1], nodes[1][1]))
    for user in ("alice", "bob", "node"):
        requests.log_in(user)
    different = []
    hmacs: tuple[list[str], list[str]] = ([], [])
    removed = 0

    def published(which: int) -> bool:
        """Kafka's controller finds a token only once its brokers know it."""
        seen = requests.ask(which, "node", "DescribeDelegationToken", {"owners": None})
        return len(seen["tokens"]) == len(hmacs[which]) - removed

    for user, api, request in TOKEN_REQUESTS:
        if user != "nobody":
            for which in (0, 1):
                wait_for(lambda which=which: published(which), "the tokens on the broker")
        answers = []
        for which in (0, 1):
            if user == "nobody":
                requests.ports = (nodes[0][0].port, nodes[1][0].port)
            found = dict(request)
            if str(found.get("hmac", "")).startswith("HMAC"):
                found["hmac"] = base64.b64decode(hmacs[which][int(found["hmac"][5:])]).decode("latin-1")
            answer = requests.ask(which, user, api, found)
            if api == "CreateDelegationToken" and answer["errorCode"] == 0:
                hmacs[which].append(answer["hmac"])
            answers.append(bones(answer))
        removed += api == "ExpireDelegationToken" and answer["errorCode"] == 0
        if answers[0] != answers[1]:
            different.append(f"{user} {api} {json.dumps(request)}\n  Kafka {answers[0]}\n  ours  {answers[1]}")
    check(not different, "\n".join(different))


class ScramLogin:
    """By hand, to see how long the server lets a login last."""

    def __init__(self, port: int, user: str, password: str) -> None:
        self.connection = wire.Connection(port)
        self.exchange(security.handshake("SCRAM-SHA-512"))
        bare = f"n={user},r=abc,tokenauth=true"
        first = self.step("n,," + bare)[0]
        fields = dict(part.split("=", 1) for part in first.split(","))
        salted = hashlib.pbkdf2_hmac("sha512", password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
        key = hmac.digest(salted, b"Client Key", "sha512")
        said = f"{bare},{first},c=biws,r={fields['r']}"
        signature = hmac.digest(hashlib.sha512(key).digest(), said.encode(), "sha512")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
        self.lifetime_ms = self.step(f"c=biws,r={fields['r']},p={proof}")[1]

    def exchange(self, frame: bytes) -> bytes:
        self.connection.send(frame)
        return bytes(self.connection.exactly(struct.unpack(">i", self.connection.exactly(4))[0]))

    def step(self, text: str) -> tuple[str, int]:
        reader = wire.Reader(self.exchange(security.token(text)))
        _, error, message = reader.take("i"), reader.take("h"), reader.string()
        check_equal(error, 0, f"the login's answer ({message})")
        size = reader.take("i")
        token = reader.data[reader.at:reader.at + size].decode()
        reader.at += size
        return token, reader.take("q")

    def served(self) -> bool:
        try:
            self.exchange(security.VERSIONS)
        except (wire.Closed, OSError):
            return False
        return True


def test_a_login_ends_with_its_token(world: World) -> None:
    _, port = security.node_with_sasl(world, **SECRET, delegation_token_expiry_check_interval_ms="1000")
    alice = Tokens(world, port, "alice")
    token = alice.create(life_ms=6000)
    wait_for(lambda: token[0] in alice.describe(), "the token on the broker")
    login = ScramLogin(port, *token)
    check(0 < login.lifetime_ms <= 6000, f"it may last {login.lifetime_ms} ms")
    check(login.served(), "it ends at once")
    wait_for(lambda: not login.served(), "the end of the login", 20)
    wait_for(lambda: token[0] not in alice.describe(), "the sweep")


def test_three_nodes_know_the_token(world: World) -> None:
    """Made on each node, so that two of the requests are forwarded; good on all."""
    world.only_millrace()
    settings = {key.replace("_", "."): value for key, value in SECRET.items()}
    cluster = security.locked_cluster(world, **settings)
    security.produce(cluster[0].port, 0, 10)
    for maker in cluster:
        token = Tokens(world, maker.port, "alice").create()
        for node in cluster:
            def read(node: Broker = node, token: tuple[str, str] = token) -> bool:
                code, out, _ = security.kcat(node.port, token[0], "SCRAM-SHA-256", "-C", "-t", "t", "-e", "-q",
                                             password=token[1], code=None)
                return bool(code == 0 and len(out.split()) == 10)
            wait_for(read, f"{node.name} to know the token of {maker.name}")
    by_token = Tokens(world, cluster[1].port, "alice")
    by_token.config = write_config(world, "by-token", token_options(token, SCRAMS[1]))
    for node in cluster:
        by_token.server = node.server
        code, out, err = by_token.run("--renew", "--hmac", token[1], "--renew-time-period", -1, code=None)
        check(code != 0 and "not allowed" in out + err, f"a token renews itself at {node.name}\n{out}{err}")


# --- OAUTHBEARER

def url64(data: bytes | str) -> str:
    return base64.urlsafe_b64encode(data.encode() if isinstance(data, str) else data).decode().rstrip("=")


class Issuer:
    """Signs tokens by openssl's command, and shows its keys in a file and by https on loopback."""

    def __init__(self, world: World) -> None:
        self.folder, self.number = world.folder, 0
        self.document = world.folder / "keys.json"
        self.token_file = world.folder / "token"
        self.rotate()

    def rotate(self) -> None:
        self.number += 1
        self.key = self.folder / f"issuer{self.number}.pem"
        command(["openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", self.key])
        modulus = command(["openssl", "rsa", "-in", self.key, "-noout", "-modulus"]).strip().split("=")[1]
        keys = [{"kty": "RSA", "use": "sig", "alg": "RS256", "kid": f"key{self.number}", "e": "AQAB",
                 "n": url64(bytes.fromhex(modulus))}]
        new = self.folder / "keys.new"
        new.write_text(json.dumps({"keys": keys}))
        new.rename(self.document)

    def token(self, seconds: int = 3600, **claims: object) -> str:
        now = int(time.time())
        header = {"alg": "RS256", "kid": f"key{self.number}"}
        said = {"iss": "https://issuer.test", "aud": "kafka", "sub": "alice", "iat": now, "exp": now + seconds,
                **claims}
        text = f"{url64(json.dumps(header))}.{url64(json.dumps(said))}"
        done = subprocess.run(["openssl", "dgst", "-sha256", "-sign", str(self.key)], input=text.encode(),
                              capture_output=True, check=True)
        return f"{text}.{url64(done.stdout)}"

    def serve(self, world: World) -> tuple[str, pathlib.Path]:
        """Its address, and the certificate to believe."""
        key, certificate = self.folder / "https.key", self.folder / "https.pem"
        command(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate,
                 "-days", "2", "-subj", "/CN=127.0.0.1", "-addext", "subjectAltName=IP:127.0.0.1"])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)

        class Quiet(http.server.SimpleHTTPRequestHandler):
            def log_message(self, format: str, *arguments: object) -> None:
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Quiet, directory=str(self.folder)))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        world.at_end(server.shutdown)
        return f"https://127.0.0.1:{server.server_port}/keys.json", certificate


HANDLER = "listener.name.sasl.oauthbearer.sasl.server.callback.handler.class"
LISTENER_JAAS = "listener.name.sasl.oauthbearer.sasl.jaas.config"


def oauth_node(world: World, settings: dict[str, str]) -> tuple[Broker, int]:
    return typing.cast(tuple[Broker, int], security.node_with_sasl(
        world, **{"sasl.enabled.mechanisms": "OAUTHBEARER", LISTENER_JAAS: f"{OAUTH}.OAuthBearerLoginModule required;",
                  **settings}))


def bearer_answers(port: int, token: str, extensions: str = "") -> list[bytes]:
    """Raw: what comes back to the token, and to the byte that acknowledges a refusal."""
    first = f"n,,\x01auth=Bearer {token}\x01{extensions}\x01"
    heard = []
    with contextlib.suppress(wire.Closed, OSError), wire.Connection(port) as connection:
        for frame in (security.handshake("OAUTHBEARER"), security.token(first), security.token("\x01")):
            connection.send(frame)
            heard.append(connection.exactly(struct.unpack(">i", connection.exactly(4))[0])[4:])
    return heard[1:]


def is_let_in(port: int, token: str) -> bool:
    heard = bearer_answers(port, token)
    return bool(heard) and heard[0][:2] == b"\0\0" and b"invalid_token" not in heard[0]


def test_unsigned_tokens_where_they_are_asked_for(world: World) -> None:
    node, port = oauth_node(world, {"sasl.oauthbearer.allow.unsecured": "true"})
    make_topic(node)
    command(["kcat", "-b", f"127.0.0.1:{port}", "-X", "security.protocol=SASL_PLAINTEXT", "-X",
             "sasl.mechanisms=OAUTHBEARER", "-X", "enable.sasl.oauthbearer.unsecure.jwt=true", "-X",
             "sasl.oauthbearer.config=principal=alice", "-P", "-t", "t"], stdin="x\n")
    round_trip(world, port, "unsigned", {
        "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
        "sasl.jaas.config": f'{OAUTH}.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="alice" '
                            'unsecuredLoginExtension_logicalCluster="lkc";'})
    if world.kind == "kafka":
        return
    node.stop()
    node.settings["sasl.oauthbearer.allow.unsecured"] = "false"
    node.write_config()
    code, out, err = command([world.millrace, "config", "check", node.config], code=None)
    check(code != 0 and "any client could claim any principal" in out + err, f"exit {code}\n{out}{err}")


def test_signed_tokens(world: World) -> None:
    """The example of docs/security.md, with keys from a file, then by https; a Java client, raw exchanges, a new key,
    and an issuer that is gone."""
    (example,) = blocks(section("docs/security.md", "OAUTHBEARER"))
    issuer = Issuer(world)
    url, certificate = issuer.serve(world)
    login = f"{OAUTH}.OAuthBearerLoginModule required"
    places = {f"file:{issuer.document}": f"{login};",
              # Kafka's node also makes a token for itself where there are options.
             url: f'{login} ssl.truststore.location="{certificate}" ssl.truststore.type="PEM" '
                  'unsecuredLoginStringClaim_sub="node";'}
    issuer.token_file.write_text(issuer.token())
    allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:{issuer.token_file},{','.join(places)}"
    os.environ["JAVA_TOOL_OPTIONS"] = (f"{allowed} -Dorg.apache.kafka.sasl.oauthbearer.allowed.files="
                                       f"{issuer.token_file},{issuer.document}")
    world.at_end(lambda: os.environ.pop("JAVA_TOOL_OPTIONS"))
    JavaTools.drop()
    for place, jaas in places.items():
        settings = properties(swapped(example, {".clients.": ".sasl.", "https://login.example.com/keys": place,
                                                "https://login.example.com/": "https://issuer.test",
                                                "audience=": "audience=other,"}))
        if place == url or world.kind == "kafka":  # Millrace needs a JAAS entry only for the private CA
            settings[LISTENER_JAAS] = jaas
        node, port = security.node_with_sasl(world, **settings)
        make_topic(node)
        issuer.token_file.write_text(issuer.token())
        round_trip(world, port, f"signed-{len(place)}", {
            "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": f"{login};",
            "sasl.login.callback.handler.class": f"{OAUTH}.OAuthBearerLoginCallbackHandler",
            "sasl.oauthbearer.token.endpoint.url": f"file:{issuer.token_file}"})
        heard = bearer_answers(port, issuer.token(100), "logicalCluster=lkc-1\x01")
        lifetime = struct.unpack(">q", heard[0][-8:])[0]
        check(90_000 < lifetime <= 100_000, f"a token of 100 s gives {lifetime} ms")
        good = issuer.token()
        wrong = {"changed": good[:-20] + ("A" if good[-20] != "A" else "B") + good[-19:], "over": issuer.token(-3600),
                 "for others": issuer.token(aud="x"), "of others": issuer.token(iss="x"),
                 "unsigned": f"{url64(json.dumps({'alg': 'none'}))}.{good.split('.')[1]}."}
        for what, token in wrong.items():
            heard = bearer_answers(port, token)
            check(b'{"status":"invalid_token"}' in heard[0] and heard[0][:2] == b"\0\0", f"{what}: {heard}")
            check_equal(heard[1][:2], struct.pack(">h", 58), f"the second answer, {what}")
        if world.kind == "kafka":
            continue
        issuer.rotate()  # the first login with it has the document read again
        check(is_let_in(port, issuer.token()), "a new key is not known at once")
        check(not is_let_in(port, good), "a key that is gone still counts")
        issuer.document.write_text("broken")
        check(is_let_in(port, issuer.token()), "the last good keys are lost")
        text = node.log.read_text()
        check(good not in text and "the token is for another audience" in text, "the log of refusals")
        issuer.rotate()


# --- clients of Azure Event Hubs

def test_connection_strings(world: World) -> None:
    whole = "Endpoint=sb://acme.servicebus.windows.net/;SharedAccessKeyName=Root;SharedAccessKey=a/b+c="
    users = f'user_$ConnectionString="{whole}" user_Root="a/b+c=" user_node="n0de"'
    plain = "listener.name.sasl.plain.sasl.jaas.config"
    for apart in ("false", "true"):
        if world.kind == "kafka" and apart == "true":
            return
        node, port = security.node_with_sasl(world, **{
            plain: f"{security.PLAIN} required {users};", "sasl.plain.connection.strings": apart,
            **security.AUTHORIZER})
        make_topic(node)
        name = "User:Root" if apart == "true" else "User:$ConnectionString"
        world.java("acls", "--bootstrap-server", node.server, "--add", "--allow-principal", name, "--producer",
                   "--topic", "t")

        def produce(password: str, port: int = port) -> int:
            return int(security.kcat(port, "$ConnectionString", "PLAIN", "-P", "-t", "t", "-X",
                                     "message.timeout.ms=5000", password=password, stdin="x\n", code=None)[0])
        wait_for(lambda: produce(whole) == 0, f"a record by {name}")
        check(produce(whole + ";EntityPath=t") != 0, "EntityPath is passed over")


if __name__ == "__main__":
    main()
