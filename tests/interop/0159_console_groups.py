#!/usr/bin/env python3
# tests/interop/0159_console_groups.py: the console's pages of share groups and streams groups.
"""The console runs in Chromium. Screenshots are saved in build/console."""

from console_browser import NARROW, PICTURES, WIDE, Console, browser
from group_fixtures import QUICK_GROUPS, describe, hold_records, start_queue, start_streams
from harness import World, check, check_equal, main
from record_fixtures import Node, confirm, press


def check_layout(console: Console, name: str) -> None:
    PICTURES.mkdir(parents=True, exist_ok=True)
    for size in (NARROW, WIDE):
        console.page.set_viewport_size(size)
        console.page.screenshot(path=PICTURES / f"{name}-{size['width']}.png", full_page=True)
        check(console.page.evaluate("document.documentElement.scrollWidth") <= size["width"], f"{name} is too wide")


def test_share_and_streams_groups(world: World) -> None:
    node = Node(world, **QUICK_GROUPS).start()
    with browser() as chromium:
        start_queue(node)
        start_streams(node)
        console = Console(chromium, node.address, WIDE)
        console.open("/groups")
        console.shows(r"workers\s+Empty\s+share\s+6")
        console.shows(r"app\s+Stable\s+streams\s+4")

        console.open("/groups/app")
        console.shows(r"(?s)0_\d\s+east\s+west.*clicks.*app-log", "[data-testid=tasks]")
        check_layout(console, "streams-group")
        console.open("/groups/stuck")
        console.shows("a topic of the topology is missing")

        with hold_records(node):
            console.open("/groups/workers")
            console.shows(r"6\s+in flight\s+6\s+locked.*\s+2\s+redelivered\s+1\s+dead letters")
            check_layout(console, "share-group")
        press(console, "Preview")
        confirm(console, "Reset")
        console.shows("1 offset reset")
        check_equal(describe(node)["lag"], 10, "lag after the reset")
        confirm(console, "Delete group")
        console.shows("^Groups$", "h1")
        check_equal(node.run("group", "list", "--type", "share", "-o", "name"), "", "share groups")
        console.end()


if __name__ == "__main__":
    main()
