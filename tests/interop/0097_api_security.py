#!/usr/bin/env python3
# tests/interop/0097_api_security.py: the API gives a user nothing that the Kafka listeners withhold.
"""ACLs for hosts, quotas, removed users, secrets in process arguments, and TLS files. 127.0.0.2 is another host."""

from harness import Broker, World, check, check_equal, check_in, command, free_ports, main, wait_for
from http_api import Api, Stream, children

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
JAAS = f'{PLAIN} username="admin" password="admin-pw" user_admin="admin-pw" user_alice="alice-pw";'


def secure_node(world: World, protocol: str = "SASL_PLAINTEXT", **settings: str) -> tuple[Broker, Api]:
    """A node, not yet started, whose one broker listener requires SASL, and the API as its super user."""
    world.only_millrace()
    port = free_ports(1)[0]
    node = world.broker(started=False, admin_listeners=f"http://127.0.0.1:{port}", **settings)
    node.settings.update(
        {
            "listener.security.protocol.map": f"PLAINTEXT:{protocol},CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.name.plaintext.plain.sasl.jaas.config": JAAS,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:admin;User:ANONYMOUS",
        }
    )
    node.write_config()
    return node, Api(port, "admin", "admin-pw")


def change(api: Api, method: str, path: str, body: object = None) -> None:
    status, answer, _ = api.ask(method, path, body)
    check_equal(status, 200, f"{method} {path}: {answer}")


def start_with_topic(node: Broker, admin: Api) -> None:
    node.format().start(wait=False)

    def is_up() -> bool:
        try:
            return admin.ask("GET", "/topics")[0] == 200
        except OSError:
            return False

    wait_for(is_up, "the API", 60)
    change(admin, "POST", "/topics", {"name": "t"})
    change(admin, "POST", "/topics/t/records", {"value": "x"})


def allow(admin: Api, user: str, operation: str, resource: str, **more: object) -> None:
    change(admin, "POST", "/acls", {"user": user, "operations": operation, "resource": resource, **more})


def failure_of(stream: Stream) -> str:
    """Reads to the end of the stream."""
    for _ in range(60):
        name, data = stream.event()
        if name == "failure":
            check_equal(stream.event()[0], "", "after the failure")
            return str(data["error"])
    return "the stream goes on"


def test_acls_apply_to_the_clients_address(world: World) -> None:
    node, admin = secure_node(world)
    start_with_topic(node, admin)
    near, far = Api(admin.port, "alice", "alice-pw"), Api(admin.port, "alice", "alice-pw", "127.0.0.2")
    allow(admin, "alice", "read", "topic:t", host="127.0.0.1")
    wait_for(lambda: near.ask("GET", "/topics/t/stream?count=1")[0] == 200, "the ACL")
    check_in("127.0.0.2", far.get("/topics/t/stream?count=1", 403, X_Forwarded_For="127.0.0.1")["error"])
    far.get("/readers?topic=t", 403)
    Api(admin.port, "alice", "wrong", "127.0.0.2").get("/topics/t/stream", 401)
    allow(admin, "alice", "read", "topic:t", host="127.0.0.2")
    wait_for(lambda: far.ask("GET", "/topics/t/stream?count=1")[0] == 200, "the same ACL for the other host")
    stream = Stream(far, "/topics/t/stream")
    check_equal(stream.values(1), ["x"], "records")
    allow(admin, "alice", "all", "topic:t", host="127.0.0.2", deny=True)
    check_in("127.0.0.2", failure_of(stream))
    far.get("/topics/t/stream", 403)
    near.get("/topics/t/stream?count=1")
    node.stop()


def test_short_writes_do_not_evade_a_quota(world: World) -> None:
    """The first record is an hour's worth of the quota."""
    node, admin = secure_node(world)
    start_with_topic(node, admin)
    change(admin, "PATCH", "/quotas", {"user": "alice", "limit": "producer_byte_rate=100"})
    allow(admin, "alice", "write", "topic:t")
    alice = Api(admin.port, "alice", "alice-pw")
    wait_for(lambda: alice.get("/topics")["items"], "the ACL, and the quota before it")
    change(alice, "POST", "/topics/t/records", {"value": "x" * 360_000})
    written = 2

    def is_refused() -> bool:  # shards tell each other of usage a moment later
        nonlocal written
        status, answer, _ = alice.ask("POST", "/topics/t/records", {"value": "y"})
        written += status == 200
        return status == 503 and answer["kafkaError"] == "THROTTLING_QUOTA_EXCEEDED"

    wait_for(is_refused, "a refusal")
    change(admin, "POST", "/topics/t/records", {"value": "last"})
    check_equal(Stream(admin, "/topics/t/stream?exit=true").values(written + 1)[-1], "last", "the record after")


def test_a_null_password_is_no_password(world: World) -> None:
    node, admin = secure_node(world)
    start_with_topic(node, admin)
    check_equal(admin.ask("POST", "/users", {"name": "carl", "password": None})[0], 400, "status")


def test_a_users_quota_applies(world: World) -> None:
    """The command uses the inter-broker one of two listeners. The records are an hour's worth of the quota."""
    node, admin = secure_node(world)
    clients = f",CLIENTS://127.0.0.1:{free_ports(1)[0]}"
    node.settings["listeners"] += clients
    node.settings["advertised.listeners"] += clients
    node.settings["listener.security.protocol.map"] += ",CLIENTS:PLAINTEXT"
    node.write_config()
    start_with_topic(node, admin)
    change(admin, "PATCH", "/quotas", {"user": "alice", "limit": "consumer_byte_rate=100"})
    allow(admin, "alice", "read", "topic:t")
    change(admin, "POST", "/topics/t/records", [{"value": "x" * 20_000}] * 18)
    alice = Api(admin.port, "alice", "alice-pw")
    wait_for(lambda: alice.get("/topics")["items"], "the ACL, and the quota before it")
    throttled = Stream(alice, "/topics/t/stream")
    for _ in range(3):
        check_equal(len(Stream(admin, "/topics/t/stream?exit=true").values(19)), 19, "records without a quota")
    change(
        admin,
        "PATCH",
        "/configs/brokers/1",
        {"change": {"listener.name.plaintext.plain.sasl.jaas.config": JAAS.replace(' user_alice="alice-pw"', "")}},
    )
    records = 0
    while records < 19 and throttled.event()[0] == "record":
        records += 1
    check(records < 19, f"alice read all {records} records before her removal ended the stream")
    node.stop()


def test_streams_end_when_their_user_is_removed(world: World) -> None:
    node, admin = secure_node(world)
    start_with_topic(node, admin)
    change(admin, "POST", "/users", {"name": "carol", "password": "carol-pw"})
    allow(admin, "carol", "read", "topic:t")
    carol = Api(admin.port, "carol", "carol-pw")
    wait_for(lambda: carol.ask("GET", "/topics/t/stream?count=1")[0] == 200, "the user and the ACL")
    streams = [Stream(carol, "/live"), Stream(carol, "/topics/t/stream?from=now")]
    other = Stream(admin, "/topics/t/stream?from=now")
    change(admin, "DELETE", "/users/carol")
    for stream in streams:
        check_in("removed", failure_of(stream))
    wait_for(lambda: not children(node), "the process of carol's /live to end")
    change(admin, "POST", "/topics/t/records", {"value": "later"})
    check_equal(other.values(1), ["later"], "the stream of another user")
    node.stop()


def test_no_parameter_is_in_the_arguments_of_a_process(world: World) -> None:
    node, admin = secure_node(world)
    start_with_topic(node, admin)
    stream = Stream(admin, "/topics/%74/stream?where=key=canary")  # this spelling of t goes to the command
    check_equal((stream.status, len(children(node))), (200, 1), "a stream and its process")
    check("canary" not in children(node)[0], children(node)[0])
    stream.close()
    node.stop()


def test_stores_with_relative_paths(world: World) -> None:
    node, admin = secure_node(
        world,
        "SASL_SSL",
        ssl_keystore_type="PEM",
        ssl_keystore_location="node.pem",
        ssl_truststore_type="PEM",
        ssl_truststore_location="node.crt",
    )
    key, certificate = node.directory / "node.key", node.directory / "node.crt"
    command(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "2",
            "-subj",
            "/CN=node",
            "-addext",
            "subjectAltName=IP:127.0.0.1",
            "-keyout",
            key,
            "-out",
            certificate,
        ]
    )
    (node.directory / "node.pem").write_text(key.read_text() + certificate.read_text())
    start_with_topic(node, admin)
    node.stop()


if __name__ == "__main__":
    main()
