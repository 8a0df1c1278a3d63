#!/usr/bin/env python3
# tests/interop/0121_console_access.py: log-in, client certificates, read-only mode, path prefix and labels.
"""The console runs in Chromium. 127.0.0.2 is another host."""

import base64
import http.client
import re
import socket
import ssl
import struct
import typing
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from certificates import Certificate
from console_browser import WIDE, Console, browser
from harness import Broker, World, check, check_equal, check_in, command, free_ports, long_only, main, wait_for
from http_api import Api, Stream
from reverse_proxy import ReverseProxy

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
PASSWORDS = {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule "
    'required username="admin" password="admin-pw" user_admin="admin-pw";',
    "authorizer.class.name": AUTHORIZER,
    "super.users": "User:admin;User:ANONYMOUS",
}


def status_of(api: Api, path: str, **headers: str) -> int:
    try:
        return api.ask("GET", path, **headers)[0]
    except OSError:
        return 0


def change(api: Api, method: str, path: str, body: object = None) -> None:
    status, response, _ = api.ask(method, path, body)
    check_equal(status, 200, f"{method} {path}: {response}")


def start_node(world: World, **settings: str) -> tuple[Broker, Api]:
    """A node and its API, as the super user if there are passwords."""
    world.only_millrace()
    (port,) = free_ports(1)
    node = world.broker(started=False, admin_listeners=f"http://127.0.0.1:{port}", **settings)
    node.format().start(wait=False)
    admin = Api(port, "admin", "admin-pw")
    wait_for(lambda: status_of(admin, "/topics") == 200, "the API", 60)
    return node, admin


def add_topic(api: Api, name: str, **fields: object) -> None:
    change(api, "POST", "/topics", {"name": name, **fields})
    change(api, "POST", f"/topics/{name}/records", {"value": f"a record of {name}"})


def log_in(view: Console, user: str, password: str) -> None:
    view.page.get_by_label("User name").fill(user)
    view.page.get_by_label("Password").fill(password)
    view.page.get_by_role("button", name="Log in").click()


def failure_of(stream: Stream) -> str:
    for _ in range(60):
        name, data = stream.event()
        if name == "failure":
            return str(data["error"])
    return "the stream continues"


def test_log_in_and_log_out(world: World) -> None:
    _, admin = start_node(world, **PASSWORDS)
    add_topic(admin, "orders")
    add_topic(admin, "salaries")
    change(admin, "POST", "/users", {"name": "alice", "password": "alice-pw"})
    change(admin, "POST", "/acls", {"user": "alice", "operations": "read", "resource": "topic:orders"})
    anonymous = Api(admin.port)
    with browser() as chromium:
        view = Console(chromium, f"http://127.0.0.1:{admin.port}", WIDE)
        page = view.page
        challenges = []
        page.on("response", lambda response: challenges.append(response.headers.get("www-authenticate", "")))
        view.open("/topics")
        log_in(view, "admin", "wrong")
        view.shows("the user name or the password is incorrect")
        log_in(view, "admin", "admin-pw")
        page.get_by_role("link", name="salaries").wait_for()
        check_equal(view.text("[data-testid=user]"), "admin", "the user in the header")
        (cookie,) = view.context.cookies()
        check(cookie["httpOnly"] and cookie["sameSite"] == "Strict", f"attributes of {cookie['name']}")
        header = f"{cookie['name']}={cookie['value']}"
        stream = Stream(anonymous, "/topics/salaries/stream", Cookie=header)
        check_equal(stream.values(1), ["a record of salaries"], "a stream of the session")

        page.get_by_role("button", name="Log out").click()
        page.get_by_role("button", name="Log in").wait_for()
        check_equal(view.context.cookies(), [], "cookies after the log-out")
        check_equal(page.evaluate("localStorage.length + sessionStorage.length"), 0, "stored items")
        check_equal(page.evaluate("fetch('/api/v1/topics').then((response) => response.status)"), 401, "the browser")
        check("salaries" not in page.content(), "the page still has data of the previous user")
        anonymous.get("/topics", 401, Cookie=header)
        check_in("the session has ended", failure_of(stream))

        log_in(view, "alice", "alice-pw")
        page.get_by_role("link", name="orders").wait_for()
        check_equal(view.text("[data-testid=user]"), "alice", "the next user")
        check("salaries" not in view.text(), "alice sees a topic without an ACL")
        change(admin, "PATCH", "/users/alice", {"password": "another"})
        page.get_by_role("link", name="Overview").click()
        page.get_by_role("button", name="Log in").wait_for()
        check(not any("Basic" in one for one in challenges), "a browser keeps a password that it prompts for")
        view.end()
    check_in("Basic", anonymous.ask("GET", "/topics")[2]["www-authenticate"], "the challenge for scripts")
    check_equal(admin.get("/session")["principal"], "User:admin", "the user of a script")
    Api(admin.port, "admin", "wrong").get("/session", 401)
    body = {"user": "admin", "password": "admin-pw"}
    check_equal(anonymous.ask("POST", "/session", body, Origin="https://other.example")[0], 403, "a foreign log-in")


def test_read_only_mode(world: World) -> None:
    node, api = start_node(
        world, admin_read_only="true", authorizer_class_name=AUTHORIZER, super_users="User:ANONYMOUS"
    )
    for line in (
        "topic create orders",
        "produce orders",
        "acl add alice read topic:orders",
        "group reset readers --topic orders --to-earliest --execute --yes",
    ):
        command([world.millrace, *line.split(), "-b", node.server], stdin="a record\n")
    allowed = set()
    for path, operations in api.get("/openapi.json")["paths"].items():
        for method in set(operations) - {"get"}:
            status, response, _ = api.ask(method.upper(), re.sub(r"{\w+}", "orders", path))
            if status != 403 or "read-only" not in response["error"]:
                allowed.add(path)
    only_read = {"/session", "/reassignments/plan", "/schemas/{subject}/check", "/topics/{topic}/search"}
    check_equal(allowed, only_read, "routes that are not rejected")
    api.get("/topics/missing/stream?count=1", 404)
    check_equal([one["name"] for one in api.get("/topics?excludeInternal=true")["items"]], ["orders"], "topics")

    changes = re.compile("Create|Produce|Resend|Delete|Empty|Reset|Preview|Remove|Allow|Save|Set quota|Start|✎")
    with browser() as chromium:
        view = Console(chromium, f"http://127.0.0.1:{api.port}", WIDE)
        for path, loaded in (
            ("/topics", "orders"),
            ("/topics/orders", "readers"),
            ("/topics/orders/messages", "a record"),
            ("/groups/readers", "orders-0"),
            ("/configs", "admin.read.only"),
            ("/security", "alice[^$]*No SCRAM users[^$]*No quotas"),
        ):
            view.open(path)
            view.shows(loaded)
            check_equal(view.text("[data-testid=mode]"), "read-only", "the header")
            controls = view.page.locator("main").locator("button, summary").filter(has_text=changes)
            check_equal(controls.all_inner_texts(), [], f"controls on {path}")
        check_equal(view.page.locator("main .form").count(), 0, "forms on /security")
        view.end()


def test_path_prefix(world: World) -> None:
    prefix = "/tools/kafka"
    node, admin = start_node(world, admin_path_prefix=prefix + "/", **PASSWORDS)
    add_topic(admin, "orders")
    direct = f"http://127.0.0.1:{admin.port}"
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for path in ("/metrics", "/health/ready", "/health/live"):
        check_equal([opener.open(direct + start + path).status for start in ("", prefix)], [200, 200], path)
    check_equal(admin.get("/openapi.json")["servers"], [{"url": prefix + "/api/v1"}], "servers in openapi.json")
    with browser() as chromium:
        for strips in (True, False):
            proxy = ReverseProxy(world, admin.port, prefix, strips)
            view = Console(chromium, proxy.address, WIDE)
            page = view.page
            view.open("")
            log_in(view, "admin", "admin-pw")
            page.get_by_role("button", name="Log out").wait_for()
            view.shows(r"1 of 1\s+brokers up")  # from the stream of samples
            page.get_by_role("link", name="Topics", exact=True).click()
            page.get_by_role("link", name="orders", exact=True).click()
            check_equal(page.url, proxy.address + "/topics/orders", "the address")
            links = page.eval_on_selector_all("a[href]", "(links) => links.map((link) => link.href)")
            check_equal([link for link in links if not link.startswith(proxy.address)], [], "links without the prefix")
            view.open("/topics/orders/messages")
            view.shows("a record of orders")
            page.get_by_role("button", name="Log out").click()
            page.get_by_role("button", name="Log in").wait_for()
            check_equal(view.context.cookies(), [], "cookies after the log-out")
            check_equal(proxy.outside_prefix, [], "requests without the prefix")
            view.end()
        page = chromium.new_page()
        page.goto(direct + "/topics")
        page.get_by_role("button", name="Log in").wait_for()
        check_equal(page.url, direct + prefix + "/topics", "the address without a proxy")

    for value in ("kafka", "/a b", '/a"b', "/a//b", "/a/../b", "/api", "/health/x", "/" + "a" * 200):
        node.settings["admin.path.prefix"] = value
        node.write_config()
        code, out, err = command([world.millrace, "config", "check", node.config], code=None)
        check(code == 2 and "admin.path.prefix" in out + err, f"config check with {value}: {out}{err}")


class TlsApi(Api):
    def __init__(self, port: int, authority: Certificate, own: Certificate | None, source: str = "127.0.0.1") -> None:
        super().__init__(port, source=source)
        self.context = ssl.create_default_context(cafile=authority.crt)
        self.context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if own:
            self.context.load_cert_chain(own.pem)

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPSConnection(
            "127.0.0.1", self.port, timeout=60, source_address=(self.source, 0), context=self.context
        )


def mutual_tls_cluster(world: World, authority: Certificate, own: Certificate) -> tuple[list[Broker], list[int]]:
    """Three nodes and their admin ports. That of the last node has no TLS."""
    world.only_millrace()
    nodes, ports = [world.broker(started=False) for _ in range(3)], free_ports(3)
    for number, (node, port) in enumerate(zip(nodes, ports, strict=True), 1):
        del node.settings["controller.quorum.bootstrap.servers"]
        node.settings |= {
            "node.id": str(number),
            "controller.quorum.voters": ",".join(f"{i}@127.0.0.1:{n.controller_port}" for i, n in enumerate(nodes, 1)),
            "listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:SSL",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(own.pem),
            "ssl.truststore.location": str(authority.crt),
            "ssl.client.auth": "required",
            "ssl.principal.mapping.rules": "RULE:^CN=([a-z]+)$/$1/",
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:node;User:admin",
            "admin.listeners": f"{'http' if node is nodes[-1] else 'https'}://127.0.0.1:{port}",
            "listener.name.admin.ssl.client.auth": "requested",
            "admin.cors.origins": "*",
        }
        node.write_config()
        node.format(static=True).start(wait=False)
    return nodes, ports


def assuming(world: World, principal: str, properties: str = "") -> list[typing.Any]:
    """`topic list` with the property that the API gives its commands."""
    path = world.folder / "assuming.properties"
    path.write_text(f"{properties}millrace.assumed.principal={base64.b64encode(principal.encode()).decode()}\n")
    return [world.millrace, "topic", "list", "--command-config", path]


def test_mutual_tls_only(world: World) -> None:
    authority = Certificate(world, "ca")
    own = {name: Certificate(world, name, authority) for name in ("node", "admin", "alice", "UNMAPPED")}
    nodes, (port, _, plain_port) = mutual_tls_cluster(world, authority, own["node"])
    admin, alice = TlsApi(port, authority, own["admin"]), TlsApi(port, authority, own["alice"])
    wait_for(lambda: status_of(admin, "/racks") == 200, "the API", 60)
    wait_for(lambda: [one["state"] for one in admin.get("/racks")["items"]] == ["up"] * 3, "three brokers", 60)
    for topic in ("orders", "salaries"):
        add_topic(admin, topic, partitions=3)
    change(admin, "POST", "/acls", {"user": "alice", "operations": "read,write", "resource": "topic:orders"})
    wait_for(lambda: alice.get("/topics")["items"], "the ACL")

    check_equal([one["name"] for one in alice.get("/topics")["items"]], ["orders"], "alice's topics")
    check_equal(alice.get("/session")["principal"], "User:alice", "the mapped principal")
    alice.get("/topics/salaries/stream", 403)
    alice.get("/history", 403)
    alice.get("/readers?topic=orders")
    status, response, _ = alice.ask("POST", "/topics", {"name": "other"})
    check(status == 403 and "User:alice" in str(response), f"a request for the controller: {status} {response}")

    # Each broker leads one partition. All of them must apply alice's ACLs, here to connections that are open.
    check_equal({one["leader"] for one in admin.get("/topics/orders")["items"][0]["partitions"]}, {1, 2, 3}, "leaders")
    streams = []
    for partition in range(3):
        path = f"/topics/orders/records?partition={partition}"
        wait_for(lambda path=path: alice.ask("POST", path, {"value": "x"})[0] == 200, "the ACL on the leader")
        streams.append(Stream(alice, f"/topics/orders/stream?partition={partition}"))
        streams[-1].values(1)
    denial = {"user": "alice", "operations": "read", "resource": "topic:orders", "deny": True}
    change(admin, "POST", "/acls", {**denial, "host": "127.0.0.2"})
    far = TlsApi(port, authority, own["alice"], "127.0.0.2")
    wait_for(lambda: status_of(far, "/topics/orders/stream?count=1") == 403, "the ACL for another host")
    alice.get("/topics/orders/stream?count=1")

    check_in("client certificate is required", TlsApi(port, authority, None).get("/topics", 403)["error"])
    check_in("mapping.rules", TlsApi(port, authority, own["UNMAPPED"]).get("/topics", 403)["error"])
    check_equal(status_of(TlsApi(port, authority, Certificate(world, "admin")), "/topics"), 0, "an untrusted issuer")
    admin.get("/topics", 403, Origin="https://other.example")
    admin.get("/topics", 403, Sec_Fetch_Site="cross-site", Sec_Fetch_Mode="no-cors")
    check_equal(admin.ask("POST", "/topics", {"name": "x"}, Origin="https://other.example")[0], 403, "a foreign form")
    tls = "security.protocol=SSL\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n"
    tls += f"ssl.keystore.location={own['alice'].pem}\nssl.truststore.location={authority.crt}\n"
    code, _, err = command([*assuming(world, "User:admin", tls), "-b", nodes[1].server], code=None)
    check(code == 4 and "does not allow User:alice to act as User:admin" in err, f"exit {code}: {err}")

    with browser() as chromium:
        address = f"https://127.0.0.1:{port}"
        certificate = {"origin": address, "certPath": own["alice"].crt, "keyPath": own["alice"].key}
        view = Console(chromium, address, WIDE, ignore_https_errors=True, client_certificates=[certificate])
        view.open("/topics/orders/messages")
        view.shows("a record of orders")
        check_equal(view.text("[data-testid=user]"), "alice", "the user in the header")
        view.end()
        view = Console(chromium, f"http://127.0.0.1:{plain_port}", WIDE)
        view.open("/")
        view.shows("this node has only mutual TLS[^$]*listener.name.admin.ssl.client.auth=requested")
        view.end()

    change(admin, "PATCH", "/quotas", {"user": "alice", "limit": "producer_byte_rate=100"})
    change(admin, "POST", "/acls", denial)
    for stream in streams:
        check_in("authoriz", failure_of(stream).lower())
    path = "/topics/orders/records?partition=0"
    change(alice, "POST", path, {"value": "x" * 360_000})  # an hour's worth of the quota
    wait_for(lambda: "THROTTLING_QUOTA_EXCEEDED" in str(alice.ask("POST", path, {"value": "y"})[1]), "alice's quota")
    change(admin, "POST", path, {"value": "z"})


def test_a_broker_that_ignores_the_principal_gets_no_request(world: World) -> None:
    """The mock serves only ApiVersions v0, which has no tagged fields."""
    world.only_millrace()
    api_versions, unsupported_version = 18, 35

    def serve(listener: socket.socket) -> list[int]:
        keys = []
        with listener.accept()[0] as client, client.makefile("rb") as requests:
            while size := requests.read(4):
                key, version, correlation = struct.unpack_from(">hhi", requests.read(int.from_bytes(size, "big")))
                keys.append(key)
                body = struct.pack(">ihihhh", correlation, unsupported_version if version else 0, 1, 3, 0, 12)
                client.sendall(len(body).to_bytes(4, "big") + body)
        return keys

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(30)
        served = pool.submit(serve, listener)
        _, _, err = command([*assuming(world, "User:alice"), "-b", f"127.0.0.1:{listener.getsockname()[1]}"], code=None)
        check_in("does not support requests on behalf of User:alice", err)
        check_equal(served.result(), [api_versions] * 2, "requests")


@long_only
def test_time_zones_and_what_if_figures_are_labelled(world: World) -> None:
    _, api = start_node(world, broker_rack="FD0UD0")
    change(api, "POST", "/topics", {"name": "orders", "config": "retention.ms=-1"})
    change(api, "POST", "/topics/orders/records", {"value": "x", "timestamp": "2026-01-15T09:14:02.118Z"})
    with browser() as chromium:
        for zone, label, shown in (("UTC", "UTC", "09:14:02"), ("Asia/Tokyo", "GMT+9", "18:14:02")):
            view = Console(chromium, f"http://127.0.0.1:{api.port}", WIDE, timezone_id=zone)
            view.open("/topics/orders/messages")
            view.shows(re.escape(f"2026-01-15 {shown} {label}"))
            check_equal(view.page.locator("time").first.get_attribute("title"), "2026-01-15T09:14:02.118 UTC", "title")
            view.open("/quorum")
            view.shows(rf"\d\d:\d\d:\d\d {re.escape(label)}")
            view.end()

        view = Console(chromium, f"http://127.0.0.1:{api.port}", WIDE)
        view.open("/topology")
        red = view.page.locator("button.domain.bad")
        wait_for(lambda: red.count() == 2, "what-if figures for the fault domain and the update domain")
        for text in red.all_inner_texts():
            check(re.fullmatch(r"[FU]D0\s+if lost:\s+no quorum", text), f"a healthy domain shows {text!r}")
        view.end()


if __name__ == "__main__":
    main()
