#!/usr/bin/env python3
# tests/interop/0072_security_commands.py: acl, user, quota and token, read back by Kafka's own tools.
"""Our commands log in by SCRAM and change rights, users, quotas and tokens; Apache's tools say what is there."""
import importlib
import json
import os
import pty
import re
import select
import subprocess
import typing

from harness import Broker, World, check, check_equal, check_in, command, die_with_parent, long_only, main, wait_for

logins = importlib.import_module("0070_security")

Json = dict[str, typing.Any]
CONFLICT, NOT_FOUND, USAGE, DENIED = 6, 5, 2, 10
ACL_FIELDS = ("principal", "host", "operation", "permission", "resourceType", "resourceName", "patternType")


class Commands:
    """`millrace` as one user of a listener that asks who one is."""

    def __init__(self, world: World, port: int, user: str = "node", password: str = "",
                 mechanism: str = "SCRAM-SHA-512"):
        self.world, self.port = world, port
        self.config = world.folder / f"{user}-{mechanism}.properties"
        self.log_in(user, password, mechanism)

    def log_in(self, user: str, password: str, mechanism: str = "SCRAM-SHA-512") -> None:
        options = logins.client_options(user, mechanism, password)
        self.config.write_text("".join(f"{key}={value}\n" for key, value in options.items()))

    @property
    def connection(self) -> list[object]:
        return ["-b", f"127.0.0.1:{self.port}", "--command-config", self.config]

    def __call__(self, *words: object, stdin: str = "", code: int | None = 0) -> typing.Any:
        return command([self.world.millrace, *words, *self.connection], stdin=stdin, code=code)

    def items(self, *words: object, code: int = 0, stdin: str = "") -> list[Json]:
        got, out, err = self(*words, "-o", "json", code=None, stdin=stdin)
        check_equal(got, code, f"exit code of {words}: {err}")
        return list(json.loads(out)["items"])

    def acls(self, *words: object) -> set[tuple[str, ...]]:
        return {tuple(item[field] for field in ACL_FIELDS) for item in self.items("acl", "list", *words)}


def kafkas_acls(world: World, server: str, *arguments: object) -> set[tuple[str, ...]]:
    """What kafka-acls lists, in the order of ACL_FIELDS."""
    found: set[tuple[str, ...]] = set()
    pattern = ("", "", "")
    for line in str(world.java("acls", "--bootstrap-server", server, *arguments, "--list")).splitlines():
        if match := re.search(r"resourceType=(\w+), name=(.*), patternType=(\w+)\)`", line):
            pattern = (match[1], match[2], match[3])
        if match := re.search(r"\(principal=(.*), host=(.*), operation=(\w+), permissionType=(\w+)\)", line):
            found.add((match[1], match[2], match[3], match[4], *pattern))
    return found


def kafkas_configs(world: World, server: str, *arguments: object) -> str:
    return str(world.java("configs", "--bootstrap-server", server, "--describe", *arguments))


def locked_node(world: World, kind: str | None = None, **settings: str) -> tuple[Broker, Commands]:
    node, port = logins.node_with_sasl(world, kind, **logins.AUTHORIZER, **settings)
    return node, Commands(world, port)


def test_rights(world: World) -> None:
    node, admin = locked_node(world)
    admin("topic", "create", "orders")
    added = admin("acl", "add", "alice", "producer", "topic:orders", "transactional-id:pay-*", "--dry-run")
    check_in("would add: alice may write, create, describe topic:orders", added)
    check_equal(admin.acls(), set(), "rules after a dry run")
    admin("acl", "add", "alice", "producer", "topic:orders", "transactional-id:pay-*")
    admin("acl", "add", "bob", "consumer", "topic:ord*", "group:*")
    admin("acl", "add", "*", "read,describe-configs", "topic:orders", "--deny", "--host", "10.0.0.0/8",
          "--host", "192.168.7.7")
    admin("acl", "add", "carol", "idempotent-producer", "topic:birds")
    admin("acl", "add", "carol", "create-tokens", "user:alice")
    wait_for(lambda: len(admin.acls()) == 17, "all rules")  # noqa: PLR2004
    check_equal(admin.acls(), kafkas_acls(world, node.server), "rules, by our command and by kafka-acls")
    check_in("already exists: bob may read group:*", admin("acl", "add", "bob", "read", "group:*"))

    check_equal({rule[0] for rule in admin.acls("topic:orders")}, {"User:alice", "User:bob", "User:*"},
                "whose rules apply to a topic")
    check_equal({rule[5] for rule in admin.acls("bob", "--exact")}, {"ord", "*"}, "bob's patterns")
    check_equal(admin.acls("--deny"), admin.acls("*", "read", "topic:orders", "--deny") |
                admin.acls("*", "describe-configs", "topic:orders", "--deny"), "rules that deny")

    # What the command says of a right is what the broker does.
    alice = Commands(world, admin.port, "alice")
    check_equal(alice("produce", "orders", stdin="x\n", code=None)[0], 0, "exit code of alice's producer")
    told = json.loads(alice("acl", "mine", "orders", "-o", "json"))["items"]
    own = {one["resource"]: set(one["operations"]) for one in told}
    check({"WRITE", "DESCRIBE"} <= own["topic:orders"], f"alice's own rights: {own}")
    check("READ" not in own["topic:orders"], "alice may not read")
    check("ALTER" not in own["cluster"], "alice may change no rights")
    for words, allowed, rule in (
            (["alice", "write", "topic:orders"], True, "User:alice"),
            (["alice", "describe", "topic:orders"], True, "User:alice"),
            (["alice", "read", "topic:orders"], False, None),
            (["bob", "read", "topic:orders", "--host", "127.0.0.1"], True, "User:bob"),
            (["bob", "read", "topic:orders", "--host", "10.1.2.3"], False, "User:*")):
        [said] = admin.items("acl", "check", *words, code=0 if allowed else DENIED)
        check_equal((said["allowed"], (said["acl"] or {}).get("principal")), (allowed, rule), f"{words}: {said}")
    check_in("allowed: bob may read topic:orders", admin("acl", "check", "bob", "read", "topic:orders"))
    check_in("the result differs for some hosts: User:* may not",
             admin("acl", "check", "bob", "read", "topic:orders"))
    code, out, _ = admin("acl", "check", "node", "alter", "cluster", code=None)
    check_equal(code, DENIED, "exit code for a super user, whom the broker does not name")
    check_in("allowed if node is in super.users", out)
    check_in("node is in super.users", admin("acl", "check", "node", "alter", "cluster", "--config", node.config))

    removed = admin.items("acl", "remove", "alice", "write", "topic:orders", "--yes")
    check_equal([(item["operation"], item["removed"]) for item in removed], [("WRITE", True)], "what went")
    wait_for(lambda: len(admin.acls()) == 16, "one rule less")  # noqa: PLR2004
    wait_for(lambda: alice("produce", "orders", stdin="x\n", code=None)[0] != 0, "the end of alice's right")
    admin("acl", "remove", "topic:orders", "--yes")
    check_equal(admin("acl", "remove", "topic:orders", "--yes", code=None)[0], NOT_FOUND, "exit code, again")
    wait_for(lambda: len(kafkas_acls(world, node.server)) == 10, "rules of one topic to go")  # noqa: PLR2004


def typed_at_terminal(arguments: list[str], lines: list[str]) -> tuple[int, str]:
    """Runs a program at a terminal; each line is typed when it asks. Returns its exit code and the screen."""
    ours, theirs = pty.openpty()
    with subprocess.Popen(arguments, stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True,
                          preexec_fn=die_with_parent) as process:  # noqa: PLW1509
        os.close(theirs)
        screen = ""
        while select.select([ours], [], [], 30)[0]:
            try:
                screen += os.read(ours, 4096).decode()
            except OSError:  # the other end is closed
                break
            if screen.endswith(": ") and lines:
                os.write(ours, lines.pop(0).encode() + b"\n")
        os.close(ours)
        return process.wait(30), screen


def test_users(world: World) -> None:
    node, admin = locked_node(world)
    before = {item["name"] for item in admin.items("user", "list")}
    check_equal(before, set(logins.USERS), "users from the start")

    def described(user: str) -> str:
        return kafkas_configs(world, node.server, "--entity-type", "users", "--entity-name", user)

    def logs_in(user: str, password: str, mechanism: str) -> bool:
        return Commands(world, admin.port, user, password, mechanism)("topic", "list", code=None)[0] == 0

    admin("user", "add", "carol", "--dry-run")
    admin("user", "add", "carol", "--iterations", "8192", stdin="first one\n")
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        wait_for(lambda mechanism=mechanism: logs_in("carol", "first one", mechanism), f"carol's login by {mechanism}")
        check_in(f"{mechanism}=iterations=8192", described("carol"), "what kafka-configs says")
    code, _, err = admin("user", "add", "carol", stdin="x", code=None)
    check_equal(code, CONFLICT, f"exit code for a user that exists: {err}")
    check_in("set-password carol", err)

    file = world.folder / "password"
    file.write_text("second\n")
    admin("user", "set-password", "carol", "--password-file", file)
    wait_for(lambda: logs_in("carol", "second", "SCRAM-SHA-256"), "the new password")
    wait_for(lambda: not logs_in("carol", "first one", "SCRAM-SHA-512"), "the end of the old one")

    words = [str(word) for word in (world.millrace, "user", "set-password", "carol", *admin.connection)]
    code, screen = typed_at_terminal(words, ["third", "third"])
    check_equal(code, 0, f"exit code at a terminal: {screen}")
    check("third" not in screen, f"the terminal shows the password: {screen}")
    wait_for(lambda: logs_in("carol", "third", "SCRAM-SHA-512"), "the password that was typed")
    code, screen = typed_at_terminal(words, ["one", "other"])
    check(code == USAGE and "differ" in screen, f"two passwords: exit {code}: {screen}")

    admin("acl", "add", "carol", "read", "topic:t*")
    admin("quota", "set", "producer_byte_rate=1MB/s", "--user", "carol")
    for part in ("authenticates with SCRAM-SHA-256, SCRAM-SHA-512", "topic:t*", "1 MB/s"):
        wait_for(lambda part=part: part in admin("user", "describe", "carol"), f"{part} of carol")
    admin("user", "remove", "carol", "--yes")
    wait_for(lambda: not logs_in("carol", "third", "SCRAM-SHA-512"), "carol's end")
    check_equal(admin("user", "remove", "carol", "--yes", code=None)[0], NOT_FOUND, "exit code, again")


def test_quotas(world: World) -> None:
    node, admin = locked_node(world)
    admin("quota", "set", "producer_byte_rate=10MB/s", "request_percentage=150%", "--user", "alice")
    admin("quota", "set", "producer_byte_rate=1MiB/s", "--user", "alice", "--client-id", "spark")
    admin("quota", "set", "consumer_byte_rate=2000000", "--default-user", "--default-client-id")
    admin("quota", "set", "controller_mutation_rate=2.5", "--default-client-id")
    admin("quota", "set", "connection_creation_rate=10", "--ip", "127.0.0.1")
    admin("quota", "set", "producer_byte_rate=5", "--user", "bob", "--dry-run")
    wait_for(lambda: len(admin.items("quota", "list")) == 5, "all quotas")  # noqa: PLR2004

    def described(*entity: str) -> str:
        return kafkas_configs(world, node.server, *entity)
    check_in("producer_byte_rate=1.0E7", described("--entity-type", "users", "--entity-name", "alice"))
    check_in("producer_byte_rate=1048576.0", described(
        "--entity-type", "users", "--entity-name", "alice", "--entity-type", "clients", "--entity-name", "spark"))
    check_in("controller_mutation_rate=2.5", described("--entity-type", "clients", "--entity-default"))
    check_in("connection_creation_rate=10.0", described("--entity-type", "ips", "--entity-name", "127.0.0.1"))

    answers = {item["key"]: (item["value"], item["entity"])
               for item in admin.items("quota", "explain", "--user", "alice", "--client-id", "spark")}
    check_equal(answers, {
        "producer_byte_rate": (1048576.0, {"clientId": "spark", "user": "alice"}),
        "consumer_byte_rate": (2000000.0, {"clientId": None, "user": None}),
        "request_percentage": (150.0, {"user": "alice"}),
        "controller_mutation_rate": (2.5, {"clientId": None})}, "what limits alice's spark")
    admin("quota", "remove", "producer_byte_rate", "--user", "alice")
    admin("quota", "remove", "--default-client-id")
    wait_for(lambda: len(admin.items("quota", "list")) == 4, "a quota to go")  # noqa: PLR2004
    check("producer" not in described("--entity-type", "users", "--entity-name", "alice"), "alice's quota stays")
    check_equal(admin("quota", "remove", "--user", "bob", code=None)[0], NOT_FOUND, "exit code without a quota")


@long_only
def test_tokens(world: World) -> None:
    for kind in sorted({world.kind, "kafka"}):
        tokens_of(world, kind)


def tokens_of(world: World, kind: str) -> None:
    """The printed properties log a Java client in, until the token is expired."""
    node, admin = locked_node(world, kind, delegation_token_secret_key="between us")
    admin("topic", "create", "seen")
    properties = world.folder / f"{kind}-token.properties"
    properties.write_text(admin("token", "create", "--renewer", "bob", "--max-lifetime", "2d"))
    server = f"127.0.0.1:{admin.port}"

    def logs_in() -> bool:
        code, out, _ = world.java("topics", "--bootstrap-server", server, "--command-config", properties, "--list",
                                  code=None)
        return code == 0 and "seen" in out
    wait_for(logs_in, "a login by the token")
    [token] = admin.items("token", "list")
    check_equal((token["owner"], token["renewers"], "hmac" in token), ("User:node", ["User:bob"], False), "a token")
    [shown] = admin.items("token", "list", "--show-hmac", "--owner", "node")
    check_in(f'username="{token["id"]}" password="{shown["hmac"]}"', properties.read_text())
    check_in(token["id"], str(world.java("org.apache.kafka.tools.DelegationTokenCommand", "--describe",
                                         "--owner-principal", "User:node", "--bootstrap-server", server,
                                         "--command-config", admin.config)))
    [renewed] = Commands(world, admin.port, "bob").items("token", "renew", token["id"], "--for", "1h")
    check(renewed["expires"] < token["expires"], f"an hour is less than a day: {renewed}, {token}")
    code, _, err = admin("token", "expire", token["id"] + "x", "--yes", code=None)
    check_equal(code, NOT_FOUND, f"exit code for a slip: {err}")
    check_in(f"Did you mean '{token['id']}'?", err)
    admin("token", "expire", token["id"], "--yes")
    wait_for(lambda: admin.items("token", "list") == [], "the token's end")
    wait_for(lambda: not logs_in(), "the end of its logins")
    node.stop()


def test_three_nodes(world: World) -> None:
    """A change through one node is there on the others, and stays when the first one dies."""
    settings = {key.replace("_", "."): value for key, value in logins.AUTHORIZER.items()}
    nodes = logins.locked_cluster(world, **settings)
    first, last = Commands(world, nodes[0].port), Commands(world, nodes[2].port)
    first("user", "add", "carol", stdin="pass")
    first("acl", "add", "carol", "consumer", "topic:*", "group:*")
    first("quota", "set", "consumer_byte_rate=1GB/s", "--user", "carol")
    nodes[0].kill()

    def known() -> bool:
        [described] = last.items("user", "describe", "carol")
        return len(described["acls"]) == 3 and len(described["quotas"]) == 1  # noqa: PLR2004
    wait_for(lambda: last("user", "describe", "carol", code=None)[0] == 0 and known(), "carol on another node", 60)
    check_equal(kafkas_acls(world, nodes[2].server, "--command-config", last.config), last.acls(), "rules")


def test_failures_name_the_cure(world: World) -> None:
    node, port = logins.node_with_sasl(world)  # without an authorizer
    admin = Commands(world, port)
    wrong = []
    for words, code, fix in (
            (["acl", "list"], 1, "Set authorizer.class.name and super.users"),
            (["acl", "add", "alice", "read", "topic:t"], 1, "Set authorizer.class.name and super.users"),
            (["acl", "check", "alice", "read", "topic:t"], 1, "Set authorizer.class.name and super.users"),
            (["acl", "add", "alice", "raed", "topic:t"], USAGE, "Did you mean 'read'?"),
            (["acl", "add", "alice", "read", "topc:t"], USAGE, "Did you mean 'topic'?"),
            (["acl", "add", "alice", "read", "topic:t", "--host", "db.local"], USAGE, "names are not resolved"),
            (["acl", "remove"], USAGE, "millrace acl remove alice"),
            (["user", "add", "x"], USAGE, "--password-file FILE"),
            (["user", "add", "x", "--iterations", "100"], USAGE, "--help"),
            (["user", "set-password", "alicee"], NOT_FOUND, "Did you mean 'alice'?"),
            (["user", "remove", "alice"], USAGE, "--yes"),
            (["user", "describe", "nobody"], NOT_FOUND, "millrace user list"),
            (["quota", "set", "producer_byte_rte=5", "--user", "x"], USAGE, "Did you mean 'producer_byte_rate'?"),
            (["quota", "set", "producer_byte_rate=5"], USAGE, "--default-user"),
            (["quota", "set", "connection_creation_rate=5", "--user", "x"], USAGE, "--ip ADDRESS"),
            (["quota", "remove", "--user", "x"], NOT_FOUND, "millrace quota list"),
            (["token", "renew", "x"], 1, "delegation.token.secret.key" if world.kind == "kafka" else "")):
        got, _, err = admin(*words, code=None)
        fixes = [line for line in err.splitlines() if line.startswith("  fix: ")]
        if got != code or len(fixes) != 1 or fix not in fixes[0]:
            wrong.append(f"{words}: exit {got}, wanted {code} and '{fix}': {err}")
        got, _, err = admin(*words, "-o", "json", code=None)
        if got != code or json.loads(err.splitlines()[-1])["exitCode"] != code:
            wrong.append(f"{words} -o json: exit {got}: {err}")
    check(not wrong, "\n".join(wrong))
    check_in("the cluster has no authorizer", admin("user", "describe", "alice"))
    server = ["-b", node.server]

    def complete(*words: object) -> list[str]:
        return str(command([world.millrace, "__complete", "--", *words])).split()
    check_equal(complete("user", "describe", *server, "al"), ["alice"], "names of users")
    check_equal(complete("acl", "add", *server, "alice", "describe-"), ["describe-configs", "describe-tokens"],
                "operations")
    check_equal(complete("quota", "set", "producer"), ["producer_byte_rate="], "keys of quotas")


if __name__ == "__main__":
    main()
