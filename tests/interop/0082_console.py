#!/usr/bin/env python3
# tests/interop/0082_console.py: the web console in Chromium, on nine nodes in 3x3 racks.
"""What an operator does there, and what must never happen: an error of a page, a request to another host, a record
that becomes more than text. Leaves a picture of every page in build/console; with MILLRACE_PICTURES=1 it renews the
manual's."""
import importlib
import json
import os
import re
from typing import Any

from console_browser import NARROW, PICTURES, WIDE, Console, browser
from harness import LONG, World, check, check_equal, check_in, long_only, main, wait_for

import wire

moves = importlib.import_module("0017_rebalance")

# Two fault domains hold every copy of three partitions each, the last is spread well.
BAD = [[1001, 1004, 1007], [1002, 1005, 1008], [1004, 1007, 1001], [1005, 1008, 1002], [1001, 1002, 1003]]
PAGES = {"overview": "/", "topology": "/topology?topic=orders&partition=0", "heat-map": "/heat-map",
         "brokers": "/brokers", "topics": "/topics", "topic": "/topics/orders", "messages": "/topics/orders/messages",
         "groups": "/groups", "group": "/groups/readers", "tables": "/tables", "tiers": "/tiers",
         "reassign": "/reassign?plan=1", "balancer": "/balancer", "maintenance": "/maintenance",
         "quorum": "/quorum", "configs": "/configs", "security": "/security"}
EVIL = "<img src=x onerror=\"document.title='broken into'\"><script>document.title='broken into'</script>"


def cluster_with_moves_to_make(world: World) -> tuple[Any, str]:
    """Nine nodes, a topic placed badly, a group that is behind; and where the console is."""
    dev = moves.Dev(world, 9, "3x3")
    dev.create("orders", BAD, records=3000)
    dev.run("consume", "orders", "-g", "readers", "-n", "100", "-o", "json")
    found = re.search(r"Console\s+(http://[^\s/]+)", dev.log.read_text())
    check(found, "the address is printed")
    return dev, found[1] if found else ""


def test_an_evening_of_an_operator(world: World) -> None:
    world.only_millrace()
    dev, address = cluster_with_moves_to_make(world)
    with browser() as chromium:
        console = Console(chromium, address, WIDE)
        page = console.page

        console.open("/topology")
        console.shows("not rack-safe|share a domain")
        domain = page.get_by_role("button", name=re.compile("^FD0")).first
        wait_for(lambda: re.search(r"if lost:\s*2 offline", domain.inner_text()), "the labelled what-if figure")
        domain.click()
        console.shows("2 partitions offline", "[data-testid=loss]")
        check_in("lost", console.broker(1001).get_attribute("class"), "the card of a lost broker")
        check("lost" not in console.broker(1002).get_attribute("class"), "others stay")

        page.get_by_label("Simulate loss of").select_option("")
        page.get_by_role("link", name="Plan a rack-safe reassignment").click()
        console.shows(r"4 → 0\s+not rack-safe")
        check_equal(dev.replicas("orders"), BAD, "a plan changes nothing")
        page.get_by_label("Throttle per broker").fill("100kB/s")
        page.get_by_role("button", name="Start", exact=True).click()
        page.get_by_role("button", name="Yes, start").click()
        progress = page.get_by_test_id("progress")
        progress.wait_for()
        page.get_by_label("New throttle", exact=True).fill("100MB/s")
        page.get_by_role("button", name="Change throttle").click()
        wait_for(lambda: progress.get_attribute("data-state") == "done", "the moves to be done", 90)
        console.open("/topology")
        console.shows("Nothing goes offline")

        dev.dev("kill", "1009")
        wait_for(lambda: console.is_down(1009), "the map to show the loss")
        console.shows("8 of 9|1 of 9 brokers down", "header")
        dev.dev("start", "1009")
        wait_for(lambda: not console.is_down(1009), "the map to show it back", 60)

        console.open("/reassign")
        page.get_by_role("link", name=re.compile(r"\d\d:\d\d:\d\d [A-Z]{3}")).first.click()
        page.get_by_role("button", name="Undo").click()
        page.get_by_role("button", name="Yes, undo").click()
        wait_for(lambda: dev.replicas("orders") == BAD, "everything to be back", 90)
        console.end()


@long_only
def test_a_domain_is_killed_and_repaired(world: World) -> None:
    """The domain of the first address that is printed; at last a second one, and the quorum with it."""
    world.only_millrace()
    dev = moves.Dev(world, 9, "3x3")
    # More than one wave, and more in each partition than the first fetch, which no throttle holds back.
    dev.create("orders", [[1001, 1002, 1003]] * 12)
    for partition in range(12):
        dev.run("produce", "orders", "-q", "--partition", partition, stdin=("x" * 1000 + "\n") * 3000)
    address = re.findall(r"(http://[^\s/]+)/\s", dev.log.read_text())[1]
    with browser() as chromium:
        console = Console(chromium, address, WIDE)
        page = console.page
        console.open("/topology")
        console.shows("Nothing goes offline")
        dev.dev("kill-rack", "FD0")
        wait_for(lambda: "3 of 9 brokers down" in dev.run("health", code=None)[1], "the domain to be missed", 60)
        console.shows("FD0 is down[^$]*Plan the repair", "[data-testid=repair]", 60)
        page.get_by_label("Simulate loss of").select_option("FD2")
        console.shows("controllers lose their majority", "[data-testid=loss]")
        console.picture("domain-down")

        console.open("/reassign?plan=1")
        console.shows("problems remain")
        page.get_by_role("link", name="Plan the repair").click()
        console.shows(r"12\s+new replicas")
        wait_for(lambda: page.get_by_role("button", pressed=True).all_inner_texts()
                 == ["1001 down", "1004 down", "1007 down"], "the whole domain to be chosen")
        page.get_by_label("Throttle per broker").fill("10kB/s")
        page.get_by_role("button", name="Start", exact=True).click()
        page.get_by_role("button", name="Yes, start").click()
        progress = page.get_by_test_id("progress")

        def reaches(state: str) -> None:
            wait_for(lambda: progress.get_attribute("data-state") == state, f"the repair to be {state}", 90)
        console.shows("moving", "[data-testid=progress] tbody tr")
        console.shows("left, done at", "[data-testid=progress]")
        console.picture("repair")
        progress.get_by_role("button", name="Pause").click()
        reaches("pausing")
        page.get_by_label("New throttle", exact=True).fill("100MB/s")
        page.get_by_role("button", name="Change throttle").click()
        reaches("paused")
        console.shows("pending", "[data-testid=progress] tbody tr")  # before those that are done
        progress.get_by_role("button", name="Resume").click()
        reaches("done")
        wait_for(lambda: not any(1001 in replicas for replicas in dev.replicas("orders")), "all copies to be elsewhere")

        dev.dev("kill-rack", "FD2")
        console.open("/")
        console.shows("no active controller", "header", 60)
        console.shows("Replicas cannot be reassigned", seconds=60)
        console.end()


def test_records_stay_text(world: World) -> None:
    world.only_millrace()
    dev, address = cluster_with_moves_to_make(world)
    with browser() as chromium:
        console = Console(chromium, address, WIDE)
        page = console.page
        console.open("/topics/orders/messages?from=now")
        records = page.get_by_test_id("records")

        def listens() -> bool:
            dev.run("produce", "orders", "-q", stdin="anybody there\n")
            return "anybody there" in records.inner_text()
        wait_for(listens, "the stream to have begun")
        page.get_by_label("Key", exact=True).fill("<b>key</b>")
        page.get_by_label("Value", exact=True).fill(EVIL)
        page.get_by_role("button", name="Produce").click()
        wait_for(lambda: EVIL in records.inner_text() and "<b>key</b>" in records.inner_text(), "the record, as text")
        records.get_by_role("button").filter(has_text="<b>key</b>").click()
        check_equal(records.locator("pre").inner_text(), EVIL, "the record, opened")
        check_equal(records.locator("img, script, td b").count(), 0, "elements made of a record")
        console.end()


@long_only
def test_records_of_many_partitions_and_a_tab_behind(world: World) -> None:
    world.only_millrace()
    node = world.broker(started=False)
    port = importlib.import_module("0080_admin").with_admin(node)
    node.format().start()
    with wire.Connection(node.port) as connection:
        connection.create_topic("wide", 100)
        batch = wire.batch([b"x"] * 30)
        for partition in range(100):
            wait_for(lambda at=partition: connection.produce("wide", batch, partition=at)[0] == 0, "a leader")
    with browser() as chromium:
        console = Console(chromium, f"http://127.0.0.1:{port}", WIDE)
        page = console.page
        console.open("/topics/wide/messages")
        console.shows("100 records, newest first · page 1 · searched 100 of 3,000 offsets")
        for place, shown in (("29", "100 records, oldest first · page 1 · searched to the end"),
                             ("1971-01-01 09:14", "100 records, oldest first · page 1 · searched 100 of 3,000 offsets"),
                             ("soon", "is not a valid offset or time")):
            page.get_by_label("Offset, or time").fill(place)
            page.get_by_role("button", name="Read", exact=True).click()
            console.shows(shown)

        # Without a screen no tab is hidden.
        page.add_init_script("window.behind = true; Object.defineProperty(document, 'hidden', { get: () => behind })")
        page.goto(console.address + "/topology")
        console.shows("reading …")
        page.evaluate("behind = false; document.dispatchEvent(new Event('visibilitychange'))")
        console.broker(1).wait_for()
        page.get_by_role("link", name="Topics").click()
        console.node_is_gone = True
        node.kill()
        console.shows("is not responding", "header")
        console.end()


def avro_file(schema: str, value: bytes) -> bytes:
    """One value with its schema in front."""
    def text(word: str) -> bytes:
        return wire.varint(len(word)) + word.encode()
    sync = bytes(range(16))
    head = b"Obj\1" + wire.varint(1) + text("avro.schema") + text(schema) + wire.varint(0)
    return head + sync + wire.varint(1) + wire.varint(len(value)) + value + sync


@long_only
def test_a_record_in_avro_is_shown_decoded(world: World) -> None:
    """By a schema that is pasted in, also behind the number of a registry, or by the one that it brings."""
    world.only_millrace()
    dev, address = cluster_with_moves_to_make(world)
    schema = json.dumps({"type": "record", "name": "Order", "fields": [
        {"name": "id", "type": "long"}, {"name": "customer", "type": ["null", "string"]},
        {"name": "lines", "type": {"type": "array", "items": "string"}}]})
    value = wire.varint(4711) + b"\2\6Ann" + b"\2\6tea\0"
    dev.create("avro", [[1001]])
    with wire.Connection(int(dev.servers[0].rsplit(":", 1)[1])) as connection:
        wait_for(lambda: connection.led("avro"), "a leader")
        for record in (value, b"\0\0\0\0\7" + value, avro_file(schema, value), b"\xff"):
            check_equal(connection.produce("avro", wire.batch([record]))[0], 0, "error of a record")
    with browser() as chromium:
        console = Console(chromium, address, WIDE)
        page = console.page
        console.open("/topics/avro/messages")
        page.get_by_label("Show as").select_option("avro")
        records = page.get_by_test_id("records")
        shown = '{"id":4711,"customer":"Ann","lines":["tea"]}'
        wait_for(lambda: f"[{shown}]" in records.inner_text(), "the one that brings its schema")
        check_equal(records.inner_text().count(shown), 1, "others have none yet")
        page.get_by_label("Avro schema").fill(schema)
        wait_for(lambda: records.inner_text().count(shown) == 3, "all that are Avro")  # noqa: PLR2004
        check_in("cannot decode as Avro", records.inner_text(), "what is none")
        records.get_by_role("button").last.click()
        check_equal(json.loads(records.locator("pre").inner_text()), json.loads(shown), "a record, opened")
        console.end()


def behind(console: Console) -> int:
    """Records of lag that the plot of a group ends with."""
    label = console.page.get_by_role("img", name=re.compile("^Lag, in records")).get_attribute("aria-label")
    found = re.search(r"lag ([\d.]+)(k?)$", label or "")
    return round(float(found[1]) * (1000 if found[2] else 1)) if found else -1


@long_only
def test_a_cancelled_move_a_stream_and_a_plot(world: World) -> None:
    """One cluster for what takes a while by itself: the plots have a point every ten seconds."""
    world.only_millrace()
    dev, address = cluster_with_moves_to_make(world)
    with browser() as chromium:
        console = Console(chromium, address, WIDE)
        page = console.page

        # A page that is loaded again in the middle of a stream goes on with it.
        console.open("/topics/orders/messages?from=now")
        records = page.get_by_test_id("records")

        def arrives(text: str) -> bool:
            dev.run("produce", "orders", "-q", stdin=text + "\n")  # again, until somebody listens
            return text in records.inner_text()
        wait_for(lambda: arrives("before"), "a record")
        page.reload()
        wait_for(lambda: arrives("after"), "a record of the page that was loaded again")

        # Cancelled half way, everything is where it was.
        console.open("/reassign?plan=1")
        page.get_by_label("Throttle per broker").fill("20kB/s")
        page.get_by_role("button", name="Start", exact=True).click()
        page.get_by_role("button", name="Yes, start").click()
        progress = page.get_by_test_id("progress")
        progress.wait_for()
        wait_for(lambda: re.search(r"[1-9][\d.]* [KM]iB of", progress.inner_text()), "some of it to be copied", 60)
        progress.get_by_role("button", name="Cancel").click()
        progress.get_by_role("button", name="Yes, cancel").click()
        wait_for(lambda: progress.get_attribute("data-state") == "cancelled", "the move to be cancelled", 60)
        wait_for(lambda: dev.replicas("orders") == BAD, "everything to be where it was")
        wait_for(lambda: not dev.throttles(), "no throttle to be left")

        # Nobody reads: the lag rises, and the plot shows it.
        console.open("/groups/readers")
        wait_for(lambda: page.get_by_role("img", name=re.compile("^Lag, in records")).count(), "the plot", 60)
        before = behind(console)
        dev.run("produce", "orders", "-q", stdin="x\n" * 5000)
        wait_for(lambda: behind(console) >= before + 4000, f"more than {before} records of lag", 60)
        console.end()


def look_at(console: Console, name: str, scheme: str) -> list[str]:
    """Opens a page, keeps a picture, returns what is wrong with it."""
    from axe_playwright_python.sync_playwright import Axe
    page = console.page
    console.open(PAGES[name])
    page.wait_for_function(
        "!document.querySelector('main').innerText.match(/(reading|planning|measuring|calculating) …/)")
    width = page.viewport_size["width"]
    page.screenshot(path=PICTURES / f"{name}-{width}-{scheme}.png", full_page=True)
    faults = []
    if page.evaluate("document.documentElement.scrollWidth > innerWidth"):
        faults.append(f"{name} is wider than {width} pixels")
    # Colours are all that differs between the schemes; each size is judged in one of them.
    found = Axe().run(page).response["violations"] if (width == WIDE["width"]) == (scheme == "light") else []
    return faults + [f"{name}, {width}, {scheme}: {one['id']}: {one['nodes'][0]['html'][:200]}"
                     for one in found if one["impact"] in ("serious", "critical")]


@long_only
def test_every_page_in_every_size_and_scheme(world: World) -> None:
    world.only_millrace()
    _, address = cluster_with_moves_to_make(world)
    PICTURES.mkdir(parents=True, exist_ok=True)
    faults: list[str] = []
    with browser() as chromium:
        crossed = ((WIDE, "dark"), (NARROW, "light")) if LONG else ()
        for size, scheme in ((NARROW, "dark"), *crossed, (WIDE, "light")):
            console = Console(chromium, address, size, scheme)
            for name in PAGES:
                faults += look_at(console, name, scheme)
                if (size, scheme) == (WIDE, "light"):
                    if os.environ.get("MILLRACE_PICTURES"):  # the manual's plots have lines
                        wait_for(lambda view=console: not re.search("No samples yet|No lag history", view.text()),
                                 "the first samples", 90)
                    console.picture(name)
            # By keyboard: the first stop leads past the links of the frame.
            console.page.keyboard.press("Tab")
            check_equal(console.page.evaluate("document.activeElement.innerText"), "Skip to the page", "first stop")
            console.end()
    check_equal(faults, [], "faults")


if __name__ == "__main__":
    main()
