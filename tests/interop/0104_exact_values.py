#!/usr/bin/env python3
# tests/interop/0104_exact_values.py: commands and the console change no value, and escape text on terminals.
"""Numbers keep their digits from produce to the browser; what one command prints another accepts; control characters
reach pipes unchanged and terminals escaped; the console says how far it searched and what it does not know."""

import contextlib
import json
import os
import pty
import struct
import subprocess
import urllib.request
from typing import Any

from console_browser import WIDE, Console, browser
from harness import World, check, check_equal, check_in, command, free_ports, main, wait_for

import wire

OFFSET_COMMIT = 8
USAGE = 2
NUMBERS = '{"9":19.90,"1":[1234567890.123456789012,170141183460469231731687303715884105727],"none":{}}'
DEEP = "[" * 100_000 + "]" * 100_000
CONTROLS = "a\x1b]0;title\x07\x9b2J\nforged"
ESCAPED = r"a\x1b]0;title\x07\x9b2J\x0aforged"


class Node:
    """One node with an admin listener, and the commands that talk to it."""

    def __init__(self, world: World) -> None:
        world.only_millrace()
        self.millrace = world.millrace
        self.address = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.broker = world.broker(admin_listeners=self.address)
        self.environment = {**os.environ, "MILLRACE_BOOTSTRAP": self.broker.server}

    def run(self, *words: Any, stdin: str = "", code: int | None = 0) -> Any:
        return command([self.millrace, *words], stdin=stdin, code=code, env=self.environment)

    def records(self, topic: str, *words: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.run("consume", topic, "-e", "-o", "json", *words).splitlines()]

    def on_terminal(self, *words: str) -> str:
        """What a terminal receives as standard output and standard error."""
        ours, theirs = pty.openpty()
        received = b""
        with subprocess.Popen(
            [self.millrace, *words], stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs, env=self.environment
        ):
            os.close(theirs)
            with contextlib.suppress(OSError):  # EIO when the command has ended
                while piece := os.read(ours, 65536):
                    received += piece
        os.close(ours)
        return received.decode().replace("\r\n", "\n")

    def commit(self, group: str, topic: str, offset: int) -> None:
        self.run("consume", topic, "-g", group, "-n", "1")  # the coordinator is ready afterwards
        partitions = wire.array([struct.pack(">iq", 0, offset) + wire.string("")])
        body = wire.string(group) + struct.pack(">i", -1) + wire.string("") + struct.pack(">q", -1)
        with wire.Connection(self.broker.port) as connection:
            connection.ask(OFFSET_COMMIT, 2, body + wire.array([wire.string(topic) + partitions]))


def test_numbers_keep_their_digits(world: World) -> None:
    node = Node(world)
    line = f'{{"value":{NUMBERS}}}'
    node.run("produce", "orders", "--json", stdin=line + "\n")
    post = urllib.request.Request(
        f"{node.address}/api/v1/topics/orders/records", f"[\n{line}\n]".encode(), {"Content-Type": "application/json"}
    )
    urllib.request.urlopen(post, timeout=30).close()
    check_equal([one["value"] for one in node.records("orders")], [NUMBERS] * 2, "values of the command and the API")
    for last_digit, count in (("7", 2), ("6", 0)):
        found = node.records("orders", "--where", f"$.1[1]=17014118346046923173168730371588410572{last_digit}")
        check_equal(len(found), count, f"records with an id that ends in {last_digit}")
    check_in("(10 partitions", node.run("topic", "create", "ten", "-p", "010"))


def test_a_deep_record_ends_nothing(world: World) -> None:
    node = Node(world)
    node.run("produce", "orders", stdin=f'{{"a":{DEEP}}}\n{{"a":1}}\n')
    check_equal([one["offset"] for one in node.records("orders", "--where", "$.a")], [1], "records that are JSON")
    check_equal(len(node.records("orders")), 2, "records")
    code, _, errors = node.run("produce", "orders", "--json", stdin=f'{{"value":{DEEP}}}\n', code=None)
    check_equal((code, "line 1 is not a valid record: it is nested deeper" in errors), (USAGE, True), errors)


def test_a_key_given_as_separator(world: World) -> None:
    node = Node(world)
    code, _, errors = node.run("produce", "orders", "-k", "user1", stdin="paid\n", code=None)
    check_equal((code, "--key user1" in errors), (USAGE, True), errors)
    for separator in (":", "SEP"):
        code, _, errors = node.run("produce", "orders", "-k", separator, stdin=f"v\nk{separator}v\n", code=None)
        check_equal((code, "warning: line 1: the key separator" in errors), (0, True), errors)
    check_equal([one["key"] for one in node.records("orders")], [None, "k"] * 2, "keys")
    check_in(
        "--key user1",
        node.run("produce", "orders", "-k", "user1", stdin="paid by user1\n", code=None)[2],
        "a value with the key",
    )
    node.run("produce", "orders", stdin="a\rb\r")
    node.run("produce", "orders", stdin="c\rd\ne\r\n")
    check_equal([one["value"] for one in node.records("orders")][-4:], ["a", "b", "c\rd", "e"], "lines that end in CR")


def test_terminals_get_escapes_and_pipes_bytes(world: World) -> None:
    node = Node(world)
    node.run("produce", "orders", "--json", stdin=json.dumps({"key": CONTROLS, "value": CONTROLS}) + "\n")
    check_equal(node.run("consume", "orders", "-g", CONTROLS, "-n", "1", "-f", "%v"), CONTROLS, "a piped value")
    check_equal(node.run("group", "list", "-o", "name"), CONTROLS + "\n", "a piped id")
    words: tuple[str, ...]
    for words in (
        ("consume", "orders", "-e"),
        ("group", "list"),
        ("group", "list", "-o", "name"),
        ("group", "describe", CONTROLS),
        ("group", "lag"),
        ("group", "describe", CONTROLS + "?"),
    ):
        shown = node.on_terminal(*words)
        check_in(ESCAPED.removesuffix(r"\x0aforged"), shown, " ".join(words))
        check(not any(raw in shown for raw in ("\x1b", "\x07", "\x9b", "\nforged")), f"{words}: {shown!r}")
    for words in (
        ("consume", "orders", "-e", "-f", "%v"),
        ("kafka-consumer-groups", "--bootstrap-server", node.broker.server, "--list"),
    ):
        check_in(ESCAPED.replace(r"\x0a", "\n"), node.on_terminal(*words), " ".join(words))
    shown = node.on_terminal("consume", "orders", "-e", "-o", "json")
    check_equal((json.loads(shown)["value"], "\x9b" in shown), (CONTROLS, False), "JSON on a terminal")


def test_bash_completes_a_group_as_one_word(world: World) -> None:
    node = Node(world)
    node.run("produce", "orders", stdin="v\n")
    node.commit("a b;$HOME*", "orders", 0)
    script = (
        'millrace() { "$0" "$@"; }; eval "$(millrace completion bash)"; COMP_WORDS=(millrace group describe a); '
        'COMP_CWORD=3; _millrace; eval "printf %s/ ${COMPREPLY[*]}"'
    )
    completed = wait_for(
        lambda: command(["bash", "-c", script, node.millrace], env=node.environment).rstrip("/"),
        "a candidate within the time that completion has",
    )
    check_equal(completed, "a b;$HOME*", "the word")


def test_what_is_printed_is_accepted(world: World) -> None:
    node = Node(world)
    lines = "".join(json.dumps({"value": "v", "timestamp": 1_700_000_000_000 + i}) + "\n" for i in range(1300))
    node.run("produce", "orders", "--json", stdin=lines)
    node.commit("[a,b]", "orders", 0)
    check_in("[a,b]", node.run("group", "describe", "[a,b]"), "a group whose id looks like a list")
    printed_time = node.run("consume", "orders", "--from", "1,296", "-n", "1").split("  ")[1]
    plan = world.folder / "plan.csv"
    plan.write_text("orders,0,1296\n")
    for words in (
        ("--to-datetime", printed_time),
        ("--to-offset", "1,296"),
        ("--shift-by", "+1,296"),
        ("--from-file", plan),
    ):
        exported = node.run("group", "reset", "[a,b]", "-t", "orders", "--export", *words)
        check_equal(exported, plan.read_text(), f"the plan of {words}")
    node.run("topic", "trim", "orders", "--before", "1,296", "--dry-run")
    node.run("produce", "copy", "--json", stdin=node.run("consume", "orders", "-e", "-o", "json"))
    check_equal([{**one, "topic": "orders"} for one in node.records("copy")], node.records("orders"), "a copy")


def open_record(console: Console, offset: int) -> str:
    records = console.page.get_by_test_id("records")
    records.get_by_role("button").filter(has_text=f"0-{offset} ").click()
    return str(records.locator("pre").inner_text())


def test_the_console_shows_every_digit(world: World) -> None:
    node = Node(world)
    node.run("produce", "orders", stdin=f"{NUMBERS}\n{DEEP}\n")
    fields = {
        "id": "long",
        "share": "float",
        "ratio": "double",
        "at": {"type": "long", "logicalType": "timestamp-micros"},
    }
    schema = {"type": "record", "name": "R", "fields": [{"name": name, "type": kind} for name, kind in fields.items()]}
    avro = wire.varint(2**62 + 1) + struct.pack("<fd", 0.1, float("nan")) + wire.varint(1_700_000_000_123_456)
    with wire.Connection(node.broker.port) as connection:
        check_equal(connection.produce("orders", wire.batch([avro]))[0], 0, "error of the Avro record")
    node.commit("readers", "orders", 2**63 - 1)
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        console.open("/topics/orders/messages")
        check_equal(
            open_record(console, 0),
            '{\n  "9": 19.90,\n  "1": [\n    1234567890.123456789012,\n'
            '    170141183460469231731687303715884105727\n  ],\n  "none": {}\n}',
            "an opened record",
        )
        check_equal(open_record(console, 1), DEEP, "a record that is too deep to indent")
        console.page.get_by_label("Show as").select_option("avro")
        console.page.get_by_label("Avro schema").fill(json.dumps(schema))
        check_equal(
            json.loads(open_record(console, 2)),
            {"id": 2**62 + 1, "share": 0.1, "ratio": "NaN", "at": "2023-11-14T22:13:20.123456Z"},
            "Avro",
        )
        console.open("/groups/readers")
        console.shows("9,223,372,036,854,775,807")
        console.end()


def test_the_console_says_what_it_knows(world: World) -> None:
    """How far a search looked; a planned reassignment; sizes and offsets that the user may not see."""
    node = Node(world)
    node.run("produce", "orders", "-k", ":", stdin="".join(f"k{i}:order {i}\n" for i in range(100)))
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        page = console.page

        def search(condition: str, status: str) -> None:
            page.get_by_label("Filter").fill(condition)
            page.get_by_role("button", name="Read", exact=True).click()
            console.shows(status)

        def describe_with(**changes: Any) -> None:
            """Answers the page's question for the topic with a changed partition."""
            topic = json.loads(node.run("topic", "describe", "orders", "-o", "json"))
            topic["items"][0]["partitions"][0].update(changes)
            page.route("**/api/v1/topics/orders", lambda route: route.fulfill(json=topic))

        console.open("/topics/orders/messages")
        console.shows("100 records")
        search("key=k17", "1 record, newest first · page 1 · searched all records")

        describe_with(replicas=[2, 1], addingReplicas=[2], removingReplicas=[1], sizeBytes=-1, endOffset=None)
        console.open("/topics/orders")
        console.shows(r"(?s)–\s+records\s+–\s+size without replication.*reassigning")
        describe_with(replicas=[2, 1, 3], addingReplicas=[2], removingReplicas=[])
        console.open("/topics/orders")
        console.shows("under-replicated")
        console.end()


if __name__ == "__main__":
    main()
