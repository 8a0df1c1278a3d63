#!/usr/bin/env python3
# tests/interop/0084_token_logins.py: who logs in with bearer tokens: our commands, and nodes among themselves.
"""An issuer of the test's own gives tokens by https; Kafka's client properties and broker keys say where."""
import base64
import http.server
import importlib
import json
import pathlib
import socket
import ssl
import subprocess
import threading
import typing
import urllib.parse

from harness import Broker, World, check, check_equal, check_in, command, long_only, main, wait_for

security = importlib.import_module("0070_security")
tokens = importlib.import_module("0074_tokens_and_oauth")

LOGIN = f"{tokens.OAUTH}.OAuthBearerLoginModule required"
HANDLER = f"{tokens.OAUTH}.OAuthBearerLoginCallbackHandler"
SECRETS = {"node": "n0de s3cret", "alice": "alice-s3cret"}
SHORT_SECONDS = 8  # of a token; the nodes get several in a test


class Endpoint:
    """Where clients ask for tokens: by a secret, or by a text that they signed (RFC 6749, 7523)."""

    def __init__(self, world: World, seconds: int = 3600, sealed: bool = True) -> None:
        self.issuer = tokens.Issuer(world)
        self.seconds, self.given = seconds, 0
        self.client_key = world.folder / "client.key"
        command(["openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out",
                 self.client_key])
        self.client_public = world.folder / "client.pub"
        command(["openssl", "pkey", "-in", self.client_key, "-pubout", "-out", self.client_public])
        key, self.certificate = world.folder / "endpoint.key", world.folder / "endpoint.pem"
        command(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", self.certificate,
                 "-days", "2", "-subj", "/CN=127.0.0.1", "-addext", "subjectAltName=IP:127.0.0.1"])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, key)
        endpoint = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def log_message(self, format: str, *arguments: object) -> None:
                pass

            def do_GET(self) -> None:
                self.answer(200, endpoint.issuer.document.read_bytes())

            def do_POST(self) -> None:
                form = self.rfile.read(int(self.headers["Content-Length"])).decode()
                who = endpoint.client_of(self.headers.get("Authorization", ""), urllib.parse.parse_qs(form))
                answer = {"access_token": endpoint.give(who)} if who else {
                    "error": "invalid_client", "error_description": "nobody of that name"}
                self.answer(200 if who else 401, json.dumps(answer).encode())

            def answer(self, code: int, body: bytes) -> None:
                self.send_response(code)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if sealed:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        world.at_end(server.shutdown)
        self.url = f"{'https' if sealed else 'http'}://127.0.0.1:{server.server_port}/token"

    def give(self, who: str) -> str:
        self.given += 1
        return str(self.issuer.token(self.seconds, sub=who))

    def client_of(self, authorization: str, form: dict[str, list[str]]) -> str:
        """Empty when it is nobody."""
        if authorization.startswith("Basic "):
            who, _, secret = base64.b64decode(authorization[6:]).decode().partition(":")
            return who if SECRETS.get(who) == secret and form["grant_type"] == ["client_credentials"] else ""
        signed = form.get("client_assertion", form.get("assertion", [""]))[0]
        text, _, signature = signed.rpartition(".")
        file = self.client_public.with_suffix(".signature")
        file.write_bytes(base64.urlsafe_b64decode(signature + "=="))
        proved = subprocess.run(["openssl", "dgst", "-sha256", "-verify", str(self.client_public), "-signature",
                                 str(file)], input=text.encode(), capture_output=True, check=False)
        claims = json.loads(base64.urlsafe_b64decode(text.split(".")[1] + "=="))
        return str(claims["sub"]) if proved.returncode == 0 and claims["exp"] > claims["iat"] else ""

    def listener(self) -> dict[str, str]:
        """What a node needs to take them."""
        return {"sasl.oauthbearer.jwks.endpoint.url": f"file:{self.issuer.document}",
                "sasl.oauthbearer.expected.audience": "kafka",
                "sasl.oauthbearer.expected.issuer": "https://issuer.test"}

    def trust(self) -> str:
        return f'ssl.truststore.location="{self.certificate}" ssl.truststore.type="PEM"'

    def ways(self) -> dict[str, dict[str, str]]:
        """All ways to a token, as Kafka's client properties have them."""
        self.issuer.token_file.write_text(self.issuer.token() + "\n")
        by_key = {"sasl.oauthbearer.assertion.private.key.file": str(self.client_key),
                  "sasl.oauthbearer.assertion.claim.iss": "alice", "sasl.oauthbearer.assertion.claim.sub": "alice",
                  "sasl.oauthbearer.assertion.claim.aud": self.url}
        asked = {"sasl.oauthbearer.token.endpoint.url": self.url, "sasl.login.callback.handler.class": HANDLER,
                 "sasl.jaas.config": f"{LOGIN} {self.trust()};"}
        return {
            "a file": {"sasl.oauthbearer.token.endpoint.url": f"file:{self.issuer.token_file}",
                       "sasl.login.callback.handler.class": HANDLER, "sasl.jaas.config": f"{LOGIN};"},
            "a secret": {**asked, "sasl.oauthbearer.client.credentials.client.id": "alice",
                         "sasl.oauthbearer.client.credentials.client.secret": SECRETS["alice"]},
            "a secret in the JAAS line": {
                **asked, "sasl.jaas.config":
                    f'{LOGIN} {self.trust()} clientId="alice" clientSecret="{SECRETS["alice"]}" scope="kafka";'},
            "a key": {**asked, **by_key},
            "a key, traded": {**asked, **by_key,
                              "sasl.oauthbearer.jwt.retriever.class": f"{tokens.OAUTH}.JwtBearerJwtRetriever"}}


def properties(world: World, options: dict[str, str]) -> pathlib.Path:
    return typing.cast(pathlib.Path, tokens.write_config(
        world, "client", {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", **options}))


def test_our_commands(world: World) -> None:
    """Each way to a token; what is wrong is named, and no secret is."""
    world.only_millrace()
    endpoint = Endpoint(world)
    node, port = tokens.oauth_node(world, {**endpoint.listener(), **{
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:alice"}})
    at = ["-b", f"127.0.0.1:{port}", "--command-config"]
    for number, (way, options) in enumerate(endpoint.ways().items()):
        config = properties(world, options)
        command([world.millrace, "topic", "create", f"t{number}", *at, config])
        command([world.millrace, "produce", f"t{number}", *at, config], stdin=f"by {way}\n")
        check_in(f"by {way}", command([world.millrace, "consume", f"t{number}", "-n", "1", *at, config]))

    ways = endpoint.ways()
    wrong = {
        "the issuer returned HTTP status 401, invalid_client: nobody of that name": {
            **ways["a secret"], "sasl.oauthbearer.client.credentials.client.secret": "s3cret-x"},
        "client.credentials.client.secret' must be set": {
            key: value for key, value in ways["a secret"].items() if not key.endswith("client.secret")},
        "/no/such/token: No such file": {
            **ways["a file"], "sasl.oauthbearer.token.endpoint.url": "file:/no/such/token"},
        "certificate": {**ways["a secret"], "sasl.jaas.config": f"{LOGIN};"},
        "no token source is configured": {"sasl.jaas.config": f"{LOGIN};"},
        "invalid_token": {"sasl.jaas.config": f'{LOGIN} unsecuredLoginStringClaim_sub="alice";'},
    }
    for words, options in wrong.items():
        code, out, err = command([world.millrace, "topic", "list", *at, properties(world, options)], code=None)
        check(code != 0 and words in out + err, f"{words}: exit {code}\n{out}{err}")
        check("s3cret" not in out + err, f"a secret is shown:\n{out}{err}")
    check("s3cret" not in node.log.read_text(), "a secret stands in the log")


def test_an_issuer_that_is_silent(world: World) -> None:
    """It takes connections and says nothing: a client with a timeout gives up while the other still waits."""
    world.only_millrace()
    endpoint = Endpoint(world)
    _, port = tokens.oauth_node(world, endpoint.listener())
    silent = socket.create_server(("127.0.0.1", 0))
    world.at_end(silent.close)
    url = f"https://127.0.0.1:{silent.getsockname()[1]}/token"
    waits = {**endpoint.ways()["a secret"], "sasl.oauthbearer.token.endpoint.url": url}
    patient = subprocess.Popen([world.millrace, "topic", "list", "-b", f"127.0.0.1:{port}", "--command-config",
                                properties(world, waits)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    world.at_end(patient.wait)
    taken, _ = silent.accept()  # it has read its config
    hasty = {**waits, "sasl.login.connect.timeout.ms": "100", "sasl.login.read.timeout.ms": "100"}
    code, out, err = command([world.millrace, "topic", "list", "-b", f"127.0.0.1:{port}", "--command-config",
                              properties(world, hasty)], code=None)
    is_waiting = patient.poll() is None
    taken.close()
    check(code != 0 and "Timeout was reached" in out + err, f"exit {code}\n{out}{err}")
    check(is_waiting, "the limit had no effect")


def test_our_commands_make_unsigned_tokens(world: World) -> None:
    world.only_millrace()
    _, port = tokens.oauth_node(world, {"sasl.oauthbearer.allow.unsecured": "true"})
    config = properties(world, {"sasl.jaas.config": f'{LOGIN} unsecuredLoginStringClaim_sub="alice" '
                                                    'unsecuredLoginExtension_cluster="lkc";'})
    command([world.millrace, "topic", "create", "t", "-b", f"127.0.0.1:{port}", "--command-config", config])


def test_an_issuer_in_the_clear(world: World) -> None:
    """Keys and tokens come by http from the addresses that are allowed, as they stand in the other key."""
    world.only_millrace()
    endpoint = Endpoint(world, sealed=False)
    keys, allowed = endpoint.url.replace("token", "keys"), "org.apache.kafka.sasl.oauthbearer.allowed.urls"
    options = {**endpoint.listener(), "sasl.oauthbearer.jwks.endpoint.url": keys}
    _, port = tokens.oauth_node(world, {**options, allowed: f"http://other/, {keys}"})
    client = endpoint.ways()["a secret"]
    at = ["-b", f"127.0.0.1:{port}", "--command-config"]
    code, out, err = command([world.millrace, "topic", "list", *at, properties(world, client)], code=None)
    check(code != 0 and "use https, or allow this URL" in out + err, f"exit {code}\n{out}{err}")
    command([world.millrace, "topic", "create", "t", *at, properties(world, {**client, allowed: endpoint.url})])


def settings_of_links(endpoint: Endpoint) -> dict[str, str]:
    """Brokers and controllers alike show tokens, as the one super user."""
    login = f"{LOGIN} {endpoint.trust()};"
    return {"sasl.mechanism.inter.broker.protocol": "OAUTHBEARER", "sasl.mechanism.controller.protocol": "OAUTHBEARER",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512,OAUTHBEARER", **endpoint.listener(),
            "sasl.oauthbearer.token.endpoint.url": endpoint.url,
            "sasl.oauthbearer.client.credentials.client.id": "node",
            "sasl.oauthbearer.client.credentials.client.secret": SECRETS["node"],
            "listener.name.plaintext.oauthbearer.sasl.jaas.config": login,
            "listener.name.controller.oauthbearer.sasl.jaas.config": login,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node;User:alice"}


@long_only
def test_three_nodes_among_themselves(world: World) -> None:
    """Tokens end all the time and are fetched anew; one node is killed and comes back; our commands by every way."""
    world.only_millrace()
    endpoint = Endpoint(world, SHORT_SECONDS)
    cluster = security.locked_cluster(world, **settings_of_links(endpoint))

    def count(node: Broker, group: str) -> int:
        """By a group: its topic is made by the node that is asked, as itself."""
        out = str(security.kcat(node.port, "alice", "PLAIN", "-G", group, "-X", "auto.offset.reset=earliest", "-e",
                                "-q", "t", timeout=90))
        return len(set(out.split()))

    security.produce(cluster[0].port, 0, 500)
    check_equal(count(cluster[1], "g1"), 500, "records")
    cluster[0].kill()
    security.produce(cluster[1].port, 500, 1000)
    cluster[0].start(wait=False)
    wait_for(lambda: security.kcat(cluster[0].port, "alice", "PLAIN", "-L", "-m", "2", code=None)[0] == 0,
             "its return", 60)
    given = endpoint.given
    wait_for(lambda: endpoint.given >= given + 2 * len(cluster), "two more tokens for each", 60)
    security.produce(cluster[2].port, 1000, 1500)
    check_equal(count(cluster[0], "g2"), 1500, "records")
    text = "".join(node.log.read_text() for node in cluster)
    check("n0de" not in text and "is Denied" not in text, "a secret, or a node without rights, in the log")

    for number, options in enumerate(endpoint.ways().values()):
        config = properties(world, options)
        for node in cluster:
            at = ["-b", node.server, "--command-config", config]
            if node is cluster[0]:
                command([world.millrace, "topic", "create", f"by{number}", "-p", "3", "-r", "3", *at])
            command([world.millrace, "produce", f"by{number}", *at], stdin=f"{node.name}\n")
        read = command([world.millrace, "consume", f"by{number}", "-n", "3", *at])
        check(all(node.name in read for node in cluster), read)


def test_what_is_missing_is_said_before_the_start(world: World) -> None:
    world.only_millrace()
    endpoint = Endpoint(world)
    node = world.broker(started=False)
    node.settings["listener.security.protocol.map"] = "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"
    node.settings.update(settings_of_links(endpoint), **security.sasl_settings("plaintext"))
    node.settings.update(security.sasl_settings("controller"), **{"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER"})
    good = dict(node.settings)
    url = "sasl.oauthbearer.token.endpoint.url"
    cases: dict[str, tuple[int, dict[str, str]]] = {
        "": (0, {}),
        "no token source is configured": (2, {url: ""}),
        f"'{url}' must be the URL of the token source": (2, {url: "issuer/token"}),
        "use https, or allow this URL": (2, {url: "http://issuer/token"}),
        "uses plain HTTP to another host": (0, {
            url: "http://issuer/token", "org.apache.kafka.sasl.oauthbearer.allowed.urls": "http://issuer/token"}),
        "client.credentials.client.id' must be set": (2, {"sasl.oauthbearer.client.credentials.client.id": ""}),
        "this node would fail to authenticate to other nodes: cannot get a token: /no/such/token": (
            0, {url: "file:/no/such/token"}),
    }
    for words, (code, change) in cases.items():
        node.settings = {**good, **change}
        node.write_config()
        found, out, err = command([world.millrace, "config", "check", node.config], code=None)
        check(found == code and words in out + err, f"{change}: exit {found}\n{out}{err}")
        check("n0de" not in out + err, f"a secret is shown:\n{out}{err}")


if __name__ == "__main__":
    main()
