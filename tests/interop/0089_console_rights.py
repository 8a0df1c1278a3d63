#!/usr/bin/env python3
# tests/interop/0089_console_rights.py: the web console where people log in: rights given there, and few rights.
"""The page of rights, users and quotas beside what the commands say afterwards; and what somebody sees who may read
one topic and nothing else."""
import importlib
import json
import pathlib
import re
import signal
import subprocess
from typing import Any

from harness import World, check, check_equal, check_in, command, die_with_parent, main, wait_for

console = importlib.import_module("0082_console")
api = importlib.import_module("0081_api")


class Secured:
    """`millrace dev --secure`, whose configs have the passwords of admin and of alice."""

    def __init__(self, world: World) -> None:
        self.world, self.data, log = world, world.folder / "dev", world.folder / "dev.log"
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                [world.millrace, "dev", "--secure", "--port", "0", "--data", str(self.data)], stdin=subprocess.DEVNULL,
                stdout=output, stderr=subprocess.STDOUT, preexec_fn=die_with_parent)  # noqa: PLW1509
        world.at_end(self.end)
        wait_for(lambda: "Ctrl-C stops" in log.read_text() or self.process.poll() is not None, "the node", 60)
        check_in("Ctrl-C stops", log.read_text())
        found = re.search(r"Kafka API\s+(\S+)[\s\S]*Console\s+(http://[^\s/]+)", log.read_text())
        self.server, self.address = found.groups() if found else ("", "")

    def end(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(20)

    def run(self, *words: str, stdin: str = "") -> str:
        """As admin."""
        return str(command([self.world.millrace, *words, "-b", self.server, "--command-config",
                            self.data / "admin.properties"], stdin=stdin))

    def items(self, *words: str) -> list[dict[str, Any]]:
        return list(json.loads(self.run(*words, "-o", "json"))["items"])

    def login(self, user: str) -> dict[str, str]:
        found = re.search('password="([^"]+)"', pathlib.Path(self.data / f"{user}.properties").read_text())
        return {"username": user, "password": found[1] if found else ""}

    def api(self, password: str, user: str) -> Any:
        return api.Api(int(self.address.rsplit(":", 1)[1]), user, password)

    def console(self, chromium: Any, user: str) -> Any:
        view = console.Console(chromium, self.address, console.WIDE)
        view.page.goto(self.address)
        view.page.get_by_label("User name").fill(user)
        view.page.get_by_label("Password").fill(self.login(user)["password"])
        view.page.get_by_role("button", name="Log in").click()
        view.page.get_by_role("button", name="Log out").wait_for()
        return view


def test_rights_users_and_quotas_change_there(world: World) -> None:
    world.only_millrace()
    dev = Secured(world)
    with console.browser() as chromium:
        view = dev.console(chromium, "admin")
        page = view.page
        view.open("/security")

        def fill(button: str, **words: str) -> None:
            form = page.locator(".form").filter(has=page.get_by_role("button", name=button, exact=True)).last
            for label, text in words.items():
                form.get_by_label(label.replace("_", " "), exact=True).fill(text)
            form.get_by_role("button", name=button, exact=True).click()

        def remove(row: str) -> None:
            line = page.get_by_role("row").filter(has_text=row)
            line.get_by_role("button", name="Remove").click()
            line.get_by_role("button", name="Yes, remove").click()
            wait_for(lambda: line.count() == 0, f"{row} to go")

        fill("Allow", User="alice", Operations="read", Resource="topic:orders-*")
        view.shows(r"alice\s+READ\s+topic orders- \(prefixed\)")
        rules = [(one["principal"], one["operation"], one["resourceName"], one["patternType"])
                 for one in dev.items("acl", "list")]
        check_equal(rules, [("User:alice", "READ", "orders-", "PREFIXED")], "rules")
        fill("Allow", User="alice", Operations="fly", Resource="topic:orders-*")
        page.get_by_role("alert").filter(has_text="fly").wait_for()
        remove("orders-")
        check_equal(dev.items("acl", "list"), [], "rules that are left")

        fill("Save user", Name="bob", Password="first")
        view.shows(r"bob\s+SCRAM-SHA-")
        check_equal([user["name"] for user in dev.items("user", "list")], ["bob"], "users")
        bob = dev.api("first", "bob")
        wait_for(lambda: bob.ask("GET", "/topics")[0] == api.OK, "bob to log in with what was typed")
        fill("Save user", Name="bob", Password="second")
        wait_for(lambda: bob.ask("GET", "/topics")[0] == api.UNAUTHORIZED, "the first password to be gone")
        remove("bob")
        check_equal(dev.items("user", "list"), [], "users that are left")

        fill("Set quota", Name="alice", Limit="10MB/s")
        view.shows(r"user alice\s+producer_byte_rate 10(\.0)? MB/s")
        quotas = [one["limits"] for one in dev.items("quota", "list")]
        check_equal(quotas, [{"producer_byte_rate": 10_000_000}], "quotas")
        remove("user alice")
        check_equal(dev.items("quota", "list"), [], "quotas that are left")
        view.end()


def test_somebody_with_few_rights(world: World) -> None:
    """Who may read one topic sees it and its records, nothing of others, and no button that would be refused."""
    world.only_millrace()
    dev = Secured(world)
    for topic in ("orders", "salaries"):
        dev.run("topic", "create", topic)
        dev.run("produce", topic, "-q", stdin=f"a record of {topic}\n")
    dev.run("acl", "add", "alice", "read,describe", "topic:orders")
    with console.browser() as chromium:
        view = dev.console(chromium, "alice")
        page = view.page
        view.open("/topics")
        view.shows("orders")
        check("salaries" not in view.text(), "a topic that she may not see")
        view.shows("cluster health requires DESCRIBE", "header")

        view.open("/topics/orders")
        view.shows(r"1\s+partition\s+1\s+records\s+–\s+size without replication")  # needs cluster DESCRIBE
        delete = page.get_by_role("button", name="Delete topic")
        wait_for(delete.is_disabled, "a button that would be refused")
        check_in("DELETE", delete.get_attribute("title"), "why")
        view.open("/topics/orders/messages")
        view.shows("a record of orders")
        wait_for(page.get_by_role("button", name="Produce").is_disabled, "another one")
        alice = dev.api(dev.login("alice")["password"], "alice")
        check_equal(alice.ask("DELETE", "/topics/orders")[0], api.FORBIDDEN, "the API, asked all the same")

        dev.run("acl", "add", "alice", "write", "topic:orders")
        view.open("/topics/orders/messages")
        page.get_by_label("Value", exact=True).fill("of her own")
        page.get_by_role("button", name="Produce").click()
        view.shows("of her own")
        for path in ("/topics/salaries", "/security", "/configs", "/quorum"):
            view.open(path)
            view.shows("(?i)not authorized|authorization failed|no topic")
        view.end()


if __name__ == "__main__":
    main()
