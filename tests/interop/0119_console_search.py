#!/usr/bin/env python3
# tests/interop/0119_console_search.py: search through a whole topic, its pages, export, and offline partitions.
"""The pages of `topic search` are compared with what was written. The console runs in Chromium."""

import base64
import csv
import io
import json
import pathlib
import random
import signal
import struct
from typing import Any

import coordinators
from console_browser import PICTURES, WIDE, Console, browser
from harness import World, check, check_equal, check_in, command, long_only, main, wait_for
from record_fixtures import (
    AWKWARD,
    STATUS,
    Node,
    Record,
    an_hour_ago,
    batch_of,
    press,
    shown_records,
    start_three_nodes,
)

import wire

Place = tuple[int, int]  # partition and offset


def pages(node: Node, topic: str, *words: object, cursor: str = "") -> list[Any]:
    """Up to the end of the available partitions."""
    found: list[Any] = []
    while not found or found[-1]["more"]:
        found.append(node.json("topic", "search", topic, *words, "--cursor", "-", stdin=cursor))
        cursor = found[-1]["cursor"]
        check(len(found) < 2000, f"the search {words} does not end")
    return found


def places(found: list[Any]) -> list[Place]:
    return [(item["partition"], item["offset"]) for page in found for item in page["items"]]


def check_both_orders(node: Node, topic: str, oldest_first: list[Place], *words: object) -> None:
    check_equal(places(pages(node, topic, *words, "--order", "oldest")), oldest_first, f"oldest first, {words}")
    check_equal(places(pages(node, topic, *words)), oldest_first[::-1], f"newest first, {words}")


def test_pages_miss_and_repeat_nothing(world: World) -> None:
    node = Node(world).start()
    node.create("orders", 5)
    chance, began = random.Random(1), an_hour_ago()
    ends = [0] * 4  # the last partition stays empty
    written: list[tuple[Place, int]] = []
    for step in range(120):
        partition = chance.choice([0, 0, 0, 0, 1, 1, 2, 3])
        numbers = [chance.randrange(100) for _ in range(chance.choice([1, 2, 30]))]
        records = [Record(None, b'{"n":%d}' % n, ((b"trace", b"t%d." % n),)) for n in numbers]
        node.write("orders", records, partition, timestamp=began + step)
        written += [((partition, ends[partition] + i), n) for i, n in enumerate(numbers)]
        ends[partition] += len(numbers)
    everything = [place for place, _ in written]
    check_both_orders(node, "orders", everything, "-n", 97)
    check_both_orders(node, "orders", [place for place, n in written if n < 3], "-n", 4, "--where", "value.n<3")
    check_both_orders(node, "orders", [place for place, n in written if n == 7], "-n", 1, "--contains", "t7.")
    check_both_orders(node, "orders", [(0, offset) for offset in range(5, 40)], "-p", 0, "--from", 5, "--to", 40)
    hurried = pages(node, "orders", "--where", "value.n=7", "--scan-time", "1ms", "-n", 3)
    check_equal(places(hurried), [place for place, n in written if n == 7][::-1], "pages that the time limit ends")
    check_equal({page["totalOffsets"] for page in hurried}, {len(written)}, "total of the progress")
    check_equal((hurried[-1]["searchedOffsets"], hurried[-1]["cursor"]), (len(written), None), "the last page")

    # Between two pages, records arrive and others are deleted.
    first = node.json("topic", "search", "orders", "-n", 50)
    node.write("orders", [Record(None, b"later")], 1)
    node.run("topic", "trim", "orders", "-p", 0, "--before", 100, "--yes")
    kept = [(partition, offset) for partition, offset in everything[::-1] if partition != 0 or offset >= 100]
    check_equal(places([first, *pages(node, "orders", "-n", 300, cursor=first["cursor"])]), kept, "after a trim")

    node.create("other")
    for topic, fields, status, text in (
        ("orders", {"cursor": "v1.x.0.0:9-3"}, 400, "cursor is not valid"),
        ("other", {"cursor": first["cursor"]}, 409, "another topic"),
        ("orders", {"limit": 10_001}, 400, "10001"),
        ("orders", {"partition": 5}, 404, "no partition 5"),
        ("absent", {}, 404, "absent"),
    ):
        got, answer, _ = node.api.ask("POST", f"/topics/{topic}/search", fields)
        check_equal(got, status, f"status of {fields}")
        check_in(text, answer["error"])


def test_pages_of_compacted_and_transactional_topics(world: World) -> None:
    node = Node(world, log_cleaner_backoff_ms=100).start()
    compacted = (("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0.001"))
    node.create("latest", 1, compacted)
    keys = [b"once-%d" % i if i % 500 < 3 else b"again" for i in range(3000)]
    for first in range(0, len(keys), 100):
        node.write("latest", [Record(key, b"v") for key in keys[first : first + 100]], timestamp=an_hour_ago())
    node.write("latest", [Record(b"in the active segment", b"v")])
    kept = [(0, i) for i, key in enumerate(keys) if key != b"again"] + [(0, 2999), (0, 3000)]
    wait_for(lambda: len(node.run("consume", "latest", "-e").splitlines()) == len(kept), "the cleaner", 60)
    check_both_orders(node, "latest", kept, "-n", 2)

    node.create("ledger")
    client = coordinators.Client(world, node.broker)
    wait_for(lambda: client.coordinator("a", coordinators.TRANSACTION) == 1, "the transaction coordinator")
    producers = {name: wait_for(lambda name=name: client.init_producer(name), "a producer id") for name in "ab"}
    sequences = dict.fromkeys(producers, 0)

    def write(name: str, value: bytes) -> None:
        wait_for(lambda: client.add_partition(name, producers[name], "ledger") == 0, "a transaction")
        batch = batch_of([Record(None, value)] * 3, attributes=0x10, producer=(*producers[name], sequences[name]))
        topics = wire.array([wire.string("ledger") + wire.array([struct.pack(">ii", 0, len(batch)) + batch])])
        reader = client.ask(wire.PRODUCE, 8, wire.string(name) + struct.pack(">hi", -1, 30000) + topics)
        check_equal((reader.take("i"), reader.string(), reader.take("iih")[2]), (1, "ledger", 0), "a write")
        sequences[name] += 3

    for turn in range(4):
        outcomes = {"a": turn % 2 == 0, "b": turn % 2 == 1}
        for name in "abab":
            write(name, b"committed" if outcomes[name] else b"aborted")
        for name, commits in outcomes.items():
            ended = client.ask(26, 1, wire.string(name) + struct.pack(">qhb", *producers[name], commits))
            check_equal(ended.take("ih")[1], 0, "error of EndTxn")
    wait_for(lambda: client.stable_offset("ledger") == 4 * 14, "the markers")
    write("a", b"open")
    stored = [json.loads(line) for line in node.run("consume", "ledger", "-e", "-o", "json").splitlines()]
    check_equal(len(stored), 4 * 12 + 3, "records in the log")
    check_both_orders(node, "ledger", [(0, one["offset"]) for one in stored], "-n", 5)
    committed = [(0, one["offset"]) for one in stored if one["value"] == "committed"]
    check_both_orders(node, "ledger", committed, "-n", 2, "--committed")


@long_only
def test_a_quota_delays_pages_but_loses_nothing(world: World) -> None:
    node = Node(world, quota_window_num=2).start()
    node.create("orders", 2)
    for partition in (0, 1) * 10:
        node.write("orders", [Record(None, b"x" * 10_000)], partition)
    node.run("quota", "set", "consumer_byte_rate=100000", "--client-id", "millrace-cli")
    wait_for(lambda: node.json("topic", "search", "orders")["throttleMs"] > 0, "the quota")
    found = pages(node, "orders")
    check(any(page["throttleMs"] for page in found), "no page was throttled")
    check_equal(sorted(places(found)), [(p, offset) for p in (0, 1) for offset in range(10)], "records")


def test_search_with_progress_cancel_and_pages(world: World) -> None:
    node = Node(world).start()
    node.create("orders", 3)
    lines = "".join(f'k{i}:{{"order":{i},"rare":{str(i % 1000 == 0).lower()}}}\n' for i in range(250_000))
    node.run("produce", "orders", "-q", "-k", ":", stdin=lines)
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        page = console.page
        console.open("/topics/orders/messages")
        console.shows("100 records, newest first · page 1 · searched 100 of 250,000 offsets", STATUS)
        page.get_by_label("Filter").fill("key=k17")
        press(console, "Read")
        console.shows("^1 record, newest first · page 1 · searched all records", STATUS)
        check(page.get_by_role("button", name="Next page").is_disabled(), "a next page after the last")

        # The first request gets ten records, and the second waits.
        requests: list[Any] = []

        def slow_down(route: Any) -> None:
            requests.append(route)
            if len(requests) == 1:
                route.continue_(post_data=json.dumps({**route.request.post_data_json, "limit": 10}))
            elif len(requests) > 2:
                route.continue_()

        page.route("**/search", slow_down)
        page.get_by_label("Filter").fill("")
        page.get_by_label("Contains").fill('"rare":true')
        press(console, "Read")
        console.shows(r"reading … 10 records found · searched [\d,]+ of 250,000 offsets", STATUS)
        page.get_by_role("img", name="progress of the search").wait_for()
        PICTURES.mkdir(parents=True, exist_ok=True)
        page.screenshot(path=PICTURES / "search.png")
        press(console, "Cancel")
        console.shows("^10 records.*cancelled", STATUS)
        with page.expect_response("**/search"):
            requests[1].continue_()
        press(console, "Continue")
        found = []
        for number, size in ((1, 100), (2, 100), (3, 50)):
            if number > 1:
                press(console, "Next page")
            console.shows(f"^{size} records, newest first · page {number}", STATUS)
            found.append(page.locator("[data-testid=records] b").all_inner_texts())
        check_equal(sorted(sum(found, [])), sorted(f"k{i}" for i in range(0, 250_000, 1000)), "keys on all pages")
        press(console, "Previous page")
        console.shows("^100 records, newest first · page 2", STATUS)
        check_equal(page.locator("[data-testid=records] b").all_inner_texts(), found[1], "the previous page")

        page.get_by_label("Filter").fill("colour=red")
        press(console, "Read")
        console.shows("must start with key", "[role=alert]")
        console.end()


def export(console: Console, form: str) -> tuple[str, bytes]:
    with console.page.expect_download(timeout=120_000) as download:
        press(console, f"Export as {form}")
    return download.value.suggested_filename, pathlib.Path(download.value.path()).read_bytes()


def bytes_in(member: dict[str, Any], name: str) -> Any:
    if name + "Base64" in member:
        return base64.b64decode(member[name + "Base64"])
    return None if member[name] is None else member[name].encode()


def record_in(row: dict[str, str]) -> Record:
    """As the manual says: remove one leading apostrophe, then decode."""
    cells = {name: text.removeprefix("'") for name, text in row.items()}
    decoders: dict[str, Any] = {"text": str.encode, "base64": base64.b64decode, "null": lambda _: None}
    key, value = (decoders[cells[name + "_encoding"]](cells[name]) for name in ("key", "value"))
    return Record(key, value, tuple((bytes_in(h, "key"), bytes_in(h, "value")) for h in json.loads(cells["headers"])))


def test_exports_keep_every_byte(world: World) -> None:
    node = Node(world).start()
    node.create("-odd")
    guarded = ["=1+1", "+1", "-1", "@SUM(A1)", "\tx", "\rx", " =1", "'quoted", "12345678901234567890", "007", "1e5"]
    records = [Record(text.encode(), text.encode()) for text in guarded]
    records += [Record(b"42", b"plain, text"), Record(b"\xf8", None), *AWKWARD]
    records += [Record(None, b"%d" % i) for i in range(150)]
    node.write("-odd", records)
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        console.open("/topics/-odd/messages?from=earliest")
        console.shows("up to 64 MiB", "[data-testid=export]")

        name, lines = export(console, "JSON lines")
        check_equal(name, "-odd.jsonl", "file name")
        consumed = command([world.millrace, "consume", "-e", "-o", "json", "-b", node.broker.server, "--", "-odd"])
        check_equal(lines.decode(), consumed, "the export, beside consume")
        node.run("produce", "copy", "--json", "-q", stdin=lines.decode())
        check_equal(node.read("copy"), records, "the export, produced again")

        name, table = export(console, "CSV")
        rows = list(csv.DictReader(io.StringIO(table.decode("utf-8-sig"), newline="")))
        check_equal([record_in(row) for row in rows], records, "records in the CSV")
        wanted = [("'" + text, "'" + text) for text in guarded] + [("42", "plain, text"), ("'+A==", "")]
        check_equal([(row["key"], row["value"]) for row in rows[: len(wanted)]], wanted, "cells")
        check_equal(
            [cell for row in rows for cell in row.values() if cell.startswith(tuple("=+-@\t\r"))], [], "formulas"
        )
        console.shows(f"Exported {len(records)} records to -odd.csv", "[data-testid=export]")
        console.end()


@long_only
def test_large_records_stay_within_the_limits(world: World) -> None:
    node = Node(world).start()
    node.create("large", 40)
    node.run("produce", "large", "-q", "-k", ":", stdin="".join(f"k{i}:{'x' * 900_000}\n" for i in range(80)))
    found = pages(node, "large", "--order", "oldest")
    keys = sorted(item["key"] for page in found for item in page["items"])
    check_equal(keys, sorted(f"k{i}" for i in range(80)), "keys on all pages")
    check_equal(max(len(page["items"]) for page in found), 4, "records in 4 MiB")
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        console.open("/topics/large/messages")
        console.shows("^12 records, newest first · page 1 · searched 12 of 80", STATUS)
        name, lines = export(console, "JSON lines")
        keys = [json.loads(line)["key"] for line in lines.splitlines()]
        check_equal((name, len(keys), len(set(keys))), ("large-partial.jsonl", 74, 74), "file and records")
        console.shows("Exported 74 records.*stopped at its limit of 64 MiB", "[data-testid=export]")
        console.end()


@long_only
def test_an_offline_partition_does_not_block_the_others(world: World) -> None:
    nodes = start_three_nodes(world, broker_session_timeout_ms=15000, broker_heartbeat_interval_ms=500)
    first, lost = nodes[0], nodes[2]
    topics = [world.millrace, "shim", "kafka-topics.sh", "--bootstrap-server", first.broker.server]
    command([*topics, "--create", "--topic", "orders", "--replica-assignment", "3,1,2"])
    for partition, node in enumerate((lost, first, nodes[1])):
        node.write("orders", [Record(None, b"old")] * 2, partition)
    with browser() as chromium:
        console = Console(chromium, first.address, WIDE)
        live = Console(chromium, first.address, WIDE)
        page = console.page

        def arrives(partition: int, text: str) -> bool:
            first.run("produce", "orders", "-q", "-p", partition, stdin=text + "\n")
            return text in live.text("main")

        # A leader that hangs is still the leader for some seconds.
        lost.broker.process.send_signal(signal.SIGSTOP)
        found = first.json("topic", "search", "orders", "--timeout", "3s")
        check_equal(sorted(places([found])), [(1, 0), (1, 1), (2, 0), (2, 1)], "records beside a hung leader")
        check_equal([one["partition"] for one in found["missing"]], [0], "missing partitions")
        lost.broker.kill()
        wait_for(
            lambda: first.run("topic", "search", "orders", code=None)[2].count("offline"), "the broker to be fenced"
        )

        console.open("/topics/orders/messages")
        console.shows("^4 records.*searched only the available partitions", STATUS)
        console.shows("Cannot read partition 0: the partition is offline", "[data-testid=missing]")
        PICTURES.mkdir(parents=True, exist_ok=True)
        page.screenshot(path=PICTURES / "offline-partition.png", full_page=True)
        name, lines = export(console, "JSON lines")
        check_equal((name, len(lines.splitlines())), ("orders-partial.jsonl", 4), "the export")
        console.shows("lacks the records of unavailable partition 0", "[data-testid=export]")
        sizes = first.api.get("/topics?sizes=true")["items"][0]
        check(sizes["sizeBytes"] > 0 and sizes["unknownPartitions"] == 1, f"the size of the topic: {sizes}")
        check_in("orders-1 @", first.run("produce", "orders", stdin="without a key\n"))

        live.open("/topics/orders/messages?from=now")
        live.shows("Cannot read partition 0", "[data-testid=missing]")
        wait_for(lambda: arrives(2, "beside the outage"), "a live record")

        lost.broker.start()
        lost.write("orders", [Record(None, b"after the outage")])
        live.shows("after the outage")
        check_equal(
            [row for row in shown_records(live) if row.startswith("0-")], ["0-2"], "live records of partition 0"
        )
        check_equal(live.page.get_by_test_id("missing").count(), 0, "notices after the return")
        press(console, "Retry")
        console.shows("^7 records.*searched all records", STATUS)
        check_equal(
            sorted(shown_records(console)), ["0-0", "0-1", "0-2", "1-0", "1-1", "2-0", "2-1"], "after the retry"
        )

        lost.broker.kill()
        live.shows("Cannot read partition 0", "[data-testid=missing]")
        wait_for(lambda: arrives(1, "during the second outage"), "a live record")
        live.end()
        console.end()


if __name__ == "__main__":
    main()
