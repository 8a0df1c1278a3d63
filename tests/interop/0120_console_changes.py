#!/usr/bin/env python3
# tests/interop/0120_console_changes.py: produce, resend, empty a topic, reset offsets and delete a group.
"""The console runs in Chromium. What it changed is read back with the wire protocol or the command line."""

import random
from typing import Any

import coordinators
from console_browser import NARROW, PICTURES, WIDE, Console, browser
from harness import World, check, check_equal, check_in, long_only, main, wait_for
from http_api import Api
from record_fixtures import AWKWARD, STATUS, Node, Record, confirm, press

WITH_ACLS = {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule "
    'required username="admin" password="admin-pw" user_admin="admin-pw" user_alice="alice-pw";',
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:ANONYMOUS",
}


def keep_picture(console: Console, name: str) -> None:
    PICTURES.mkdir(parents=True, exist_ok=True)
    console.page.screenshot(path=PICTURES / f"{name}.png", full_page=True)


def open_record(console: Console, place: str) -> None:
    console.page.get_by_test_id("records").get_by_role("button").filter(has_text=f"{place} ").first.click()


def test_produce_with_headers(world: World) -> None:
    node = Node(world).start()
    node.create("orders", 2)
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        page = console.page
        console.open("/topics/orders/messages")

        def fill(label: str, text: str, form: str = "") -> None:
            page.get_by_label(label, exact=True).fill(text)
            if form:
                page.get_by_label(label.removesuffix(" value") + " format").select_option(form)

        fill("Key", "ff 00", "hex")
        fill("Value", '{ "id": 12345678901234567890 }')
        fill("To partition", "1")
        for number, (name, text, form) in enumerate(
            [("gone", "x", "text"), ("trace", "ü", "text"), ("trace", "gAE=", "base64"), ("none", "", "null")], 1
        ):
            press(console, "Add header")
            fill(f"Header {number} name", name)
            fill(f"Header {number} value", text, form)
        press(console, "Remove header 1")
        press(console, "Produce")
        console.shows("Record produced to orders-1 at offset 0", "[data-testid=produce]")
        console.shows("^1 record", STATUS)
        open_record(console, "1-0")
        keep_picture(console, "produce")

        fill("Key", "f", "hex")
        press(console, "Produce")
        console.shows("the key is not valid hex", "[role=alert]")
        fill("Key", "", "text")
        page.get_by_label("Value format").select_option("null")
        press(console, "Produce")
        console.shows("^2 records", STATUS)
        headers = ((b"trace", "ü".encode()), (b"trace", b"\x80\x01"), (b"none", None))
        wanted = [Record(b"\xff\0", b'{ "id": 12345678901234567890 }', headers), Record(None, None, headers)]
        check_equal(node.read("orders", 1), wanted, "records")

        page.set_viewport_size(NARROW)
        open_record(console, "1-0")
        keep_picture(console, "produce-narrow")
        check(not page.evaluate("document.documentElement.scrollWidth > innerWidth"), "the page is too wide")
        console.end()


@long_only
def test_resend_keeps_every_byte(world: World) -> None:
    node = Node(world).start()
    node.create("failed", 2)
    node.create("orders")
    # The last one is too large for a request body as Base64, and its header name is not UTF-8.
    records = [*AWKWARD, Record(b"large", random.Random(1).randbytes(900_000), ((b"\xff", b"v"),))]
    node.write("failed", records, 1)
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        target = console.page.get_by_label("Resend to topic")
        console.open("/topics/failed/messages")
        for offset in range(len(AWKWARD)):
            open_record(console, f"1-{offset}")
            target.fill("orders")
            confirm(console, "Resend")
            console.shows(f"Resent to orders-0 at offset {offset}", ".resend")
        large = {"partition": 1, "offset": len(AWKWARD), "toTopic": "orders"}
        check_equal(node.api.ask("POST", "/topics/failed/resend", large)[0], 200, "status of the large record")
        check_equal(node.read("orders"), records, "records in the other topic")

        open_record(console, "1-1")
        target.fill("ordres")
        confirm(console, "Resend")
        console.shows("no topic 'ordres'", "[role=alert]")
        target.fill("")
        confirm(console, "Resend")
        console.shows(f"Resent to failed-1 at offset {len(records)}", ".resend")
        check_equal(node.read("failed", 1), [*records, records[1]], "records in the same partition")
        console.end()
    check_equal([topic["name"] for topic in node.json("topic", "list")["items"]], ["failed", "orders"], "topics")
    node.run("topic", "trim", "failed", "-p", 1, "--before", 2, "--yes")
    for offset in (0, 1000):
        status, answer, _ = node.api.ask("POST", "/topics/failed/resend", {"partition": 1, "offset": offset})
        check_equal((status, answer["error"]), (404, f"failed-1 has no record at offset {offset}"), "a missing record")


def test_sizes_and_emptying_a_topic(world: World) -> None:
    node = Node(world).start()
    node.create("orders", 2)
    node.create("latest", 1, (("cleanup.policy", "compact"),))
    node.create("unused")
    for partition in range(2):
        node.write("orders", [Record(None, b"x" * 10_240)] * 5, partition)
    node.write("latest", [Record(b"k", b"v")])
    on_disk = sum(path.stat().st_size for path in node.broker.data.glob("orders-*/*.log"))
    check_equal(node.json("topic", "list", "--sort=-size", "--limit", 1)["items"][0]["sizeBytes"], on_disk, "size")
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        console.open("/topics")
        press(console, "size without replication")
        console.shows(r"orders\s+2\s+1\s+100 KiB\s+read\s+latest\s+1\s+1\s+70 B\s+read\s+unused\s+1\s+1\s+0 B")
        keep_picture(console, "topic-sizes")

        console.open("/topics/orders")
        press(console, "Empty topic")
        press(console, "No")
        check_equal(len(node.read("orders")), 5, "records after No")
        confirm(console, "Empty topic")
        console.shows(r"\b0\s+records")
        starts = [one["startOffset"] for one in node.json("topic", "describe", "orders")["items"][0]["partitions"]]
        check_equal(starts, [5, 5], "start offsets")

        console.open("/topics/latest")
        confirm(console, "Empty topic")
        console.shows("(?s)cannot be deleted from a compacted topic.*cleanup.policy=compact,delete", "[role=alert]")
        keep_picture(console, "empty-compacted")
        check_equal(len(node.read("latest")), 1, "records of the compacted topic")
        console.end()


def test_offset_resets_and_deleting_a_group(world: World) -> None:
    node = Node(world).start()
    for topic, partitions in (("orders", 3), ("refunds", 1)):
        node.create(topic, partitions)
        for partition in range(partitions):
            node.write(topic, [Record(None, b"x")] * 10, partition)
    node.run("group", "reset", "billing", "-t", "orders", "-t", "refunds", "--to-latest", "--yes")

    def committed() -> list[int]:
        rows = node.json("group", "describe", "billing")["items"][0]["partitions"]
        return [row["committed"] for row in sorted(rows, key=lambda row: (row["topic"], row["partition"]))]

    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        form = console.page.get_by_test_id("reset")

        def reset(offsets: int, wanted: list[int]) -> None:
            before = committed()
            press(console, "Preview")
            wait_for(lambda: form.locator("tbody tr").count() == offsets, f"a preview of {offsets} offsets")
            check_equal(committed(), before, "offsets after a preview")
            keep_picture(console, "offset-reset")
            confirm(console, "Reset")
            console.shows(f"{offsets} offsets? reset", "[data-testid=reset]")
            check_equal(committed(), wanted, "offsets after the reset")

        console.open("/groups/billing")
        form.get_by_label("Topic").select_option("refunds")
        reset(1, [10, 10, 10, 0])
        form.get_by_label("Reset to").select_option("toOffset")
        form.get_by_label("Offset", exact=True).fill("4")
        form.get_by_label("Topic").select_option("orders")
        form.get_by_label("Partitions").fill("7")
        press(console, "Preview")
        console.shows("no such partition: orders-7", "[role=alert]")
        form.get_by_label("Partitions").fill("0, 2")
        reset(2, [4, 10, 4, 0])
        form.get_by_label("Topic").select_option("")
        form.get_by_label("Reset to").select_option("shiftBy")
        form.get_by_label("Shift by").fill("-1")
        reset(4, [3, 9, 3, 0])

        coordinators.Client(world, node.broker).become_member("busy")
        confirm(console, "Delete group")
        console.shows("(?s)Groups.*type.*busy")
        check_equal([group["group"] for group in node.json("group", "list")["items"]], ["busy"], "groups")
        console.open("/groups/busy")
        console.shows("Only a group without members can be deleted")
        check(console.page.get_by_role("button", name="Delete group").is_disabled(), "deleting a group with a member")
        console.end()


@long_only
def test_permissions_and_read_only_mode(world: World) -> None:
    node = Node(world, **WITH_ACLS)
    admin, alice = Api(node.api.port, "admin", "admin-pw"), Api(node.api.port, "alice", "alice-pw")

    def start() -> None:
        def is_up() -> bool:
            try:
                return admin.ask("GET", "/topics")[0] == 200
            except OSError:
                return False

        node.broker.start(wait=False)
        wait_for(is_up, "the API", 60)

    def change(path: str, body: Any) -> None:
        status, answer, _ = admin.ask("POST", path, body)
        check_equal(status, 200, f"{path}: {answer}")

    def allow(operations: str, resource: str) -> None:
        change("/acls", {"user": "alice", "operations": operations, "resource": resource})
        wanted = set(operations.upper().split(","))
        rights = "/rights?" + resource.replace(":", "=")
        wait_for(lambda: wanted <= set(alice.get(rights)["items"][-1]["operations"]), "the ACL")

    def check_buttons(console: Console, path: str, loaded: str, wanted: set[str]) -> None:
        """The enabled buttons that change something, once all requests have been answered."""
        console.open(path)
        console.shows(loaded)
        if path.endswith("messages"):
            open_record(console, "0-0")
        wait_for(lambda: console.page.wait_for_timeout(50) or not asked_rights, "the permissions")
        names = {"Create", "Produce", "Resend", "Empty topic", "Delete topic", "Preview", "Delete group"}
        enabled = console.page.locator("main button:enabled")
        # A button appears a moment after the response that permits it.
        wait_for(lambda: wanted <= set(enabled.all_inner_texts()), f"the buttons {wanted} on {path}")
        check_equal(names & set(enabled.all_inner_texts()), wanted, f"the buttons on {path}")

    asked_rights: set[Any] = set()

    def console_of(chromium: Any, api: Api) -> Console:
        console = Console(chromium, node.address, WIDE, extra_http_headers=api.headers)
        console.page.on("request", lambda request: asked_rights.add(request) if "/rights" in request.url else None)
        console.page.on("requestfinished", lambda request: asked_rights.discard(request))
        console.page.on("framenavigated", lambda _: asked_rights.clear())
        return console

    node.broker.format()
    start()
    for topic in ("orders", "salaries"):
        change(f"/topics/{topic}/records", {"value": f"a record of {topic}"})
    change("/groups/billing/reset", {"topic": "orders", "toLatest": True, "execute": True})
    allow("read", "topic:orders")
    allow("describe", "topic:salaries")
    allow("describe", "group:billing")
    record = {"partition": 0, "offset": 0}
    for path, body in (
        ("/topics/salaries/search", {}),
        ("/topics/salaries/resend", {**record, "toTopic": "orders"}),
        ("/topics/orders/resend", record),
        ("/topics/orders/trim", {"before": "latest"}),
    ):
        status, answer, _ = alice.ask("POST", path, body)
        check_equal(status, 403, f"{path}: {answer}")
        check_in("millrace acl add", answer["fix"], path)

    with browser() as chromium:
        console = console_of(chromium, alice)
        console.open("/topics")
        console.shows(r"orders\s+1\s+1\s+–")  # sizes need DESCRIBE on the cluster
        check_buttons(console, "/topics/orders", "Delete topic", set())
        check_equal(console.page.get_by_role("button", name="Empty topic").count(), 0, "buttons to empty the topic")
        check_buttons(console, "/groups/billing", "orders-0", set())
        allow("delete", "topic:orders")
        allow("read", "group:billing")
        check_buttons(console, "/topics/orders", "Empty topic", {"Empty topic", "Delete topic"})
        check_buttons(console, "/groups/billing", "Reset offsets", {"Preview"})
        allow("delete", "group:billing")
        check_buttons(console, "/groups/billing", "Delete group", {"Preview", "Delete group"})
        console.end()

        node.broker.stop().settings["admin.read.only"] = "true"
        node.broker.write_config()
        start()
        console = console_of(chromium, admin)
        for path, loaded in (
            ("/topics", "salaries"),
            ("/topics/orders", "end offset"),
            ("/groups/billing", "orders-0"),
            ("/topics/orders/messages", "a record of orders"),
        ):
            check_buttons(console, path, loaded, set())
        with console.page.expect_download():
            press(console, "Export as CSV")
        check_equal(admin.ask("POST", "/topics/orders/resend", record)[0], 403, "resend in read-only mode")
        console.end()


if __name__ == "__main__":
    main()
