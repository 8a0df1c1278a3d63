# tests/interop/console_browser.py: Chromium for the tests of the web console, driven by Playwright.
import contextlib
import fcntl
import os
import re
import shutil
import site
import sys
from collections.abc import Iterator
from typing import Any

from harness import CACHE, ROOT, check, check_equal, command, wait_for

PACKAGES = ("playwright==1.66.1", "axe-playwright-python==0.1.8")
# Without them Chromium looks for its maker's hosts.
FLAGS = [
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]
PICTURES = ROOT / "build/console"
MANUAL = ROOT / "tools/console/pictures"
WIDE, NARROW = {"width": 1280, "height": 800}, {"width": 390, "height": 844}


def python_packages() -> None:
    """Playwright and axe-core, installed beside the system's Python at their first use."""
    folder = CACHE / "console-python"
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "ready").exists():
            command([sys.executable, "-m", "venv", "--clear", folder / "venv"], timeout=400)
            command([folder / "venv/bin/pip", "install", "-q", *PACKAGES], timeout=400)
            (folder / "ready").touch()
    site.addsitedir(str(next((folder / "venv/lib").glob("python3*/site-packages"))))


class Console:
    """A browser that notices what must not happen."""

    def __init__(self, browser: Any, address: str, size: dict[str, int], scheme: str = "light", **more: Any) -> None:
        self.address = address
        self.faults: list[str] = []
        self.node_is_gone = False
        # axe-core is put into the page, which its own rules for scripts would refuse.
        self.context = browser.new_context(
            viewport=size, color_scheme=scheme, bypass_csp=True, reduced_motion="reduce", **more
        )
        self.page = self.context.new_page()
        self.page.on("pageerror", lambda error: self.faults.append(f"{self.page.url}: {error}"))
        self.page.on("request", self.on_request)
        self.page.on("console", self.on_message)

    def on_message(self, message: Any) -> None:
        """Chromium also logs each refusal of the API, which pages show in words; 500 is no refusal."""
        is_refusal = (
            message.text.startswith("Failed to load resource")
            and "status of 500" not in message.text
            and message.location["url"].startswith((self.address + "/api/", self.address + "/health/"))
        )
        # Whatever is on its way then fails, also the icon, for which Chromium asks again at each new address.
        is_unanswered = self.node_is_gone and message.text.startswith("Failed to load resource: net::ERR_")
        if message.type == "error" and not is_refusal and not is_unanswered:
            self.faults.append(f"{self.page.url}: {message.text} ({message.location['url']})")

    def on_request(self, request: Any) -> None:
        if not request.url.startswith((self.address, "blob:", "data:")):
            self.faults.append(f"asks another host: {request.url}")

    def open(self, path: str) -> None:
        self.page.goto(self.address + path)
        self.page.get_by_test_id("health").wait_for()

    def text(self, selector: str = "main") -> str:
        return str(self.page.locator(selector).first.inner_text())

    def shows(self, pattern: str, selector: str = "main", seconds: int = 30) -> None:
        wait_for(lambda: re.search(pattern, self.text(selector)), f"{selector} to show {pattern}", seconds)

    def picture(self, name: str) -> None:
        """What a window shows, for the manual."""
        self.page.screenshot(
            path=(MANUAL if os.environ.get("MILLRACE_PICTURES") else PICTURES) / f"{name}.png", animations="disabled"
        )

    def broker(self, node: int) -> Any:
        return self.page.locator(f"[data-broker='{node}']")

    def is_down(self, node: int) -> bool:
        return "down" in self.broker(node).get_attribute("class").split()

    def end(self) -> None:
        self.context.close()
        check_equal(self.faults, [], "faults of the pages")


@contextlib.contextmanager
def browser() -> Iterator[Any]:
    python_packages()
    from playwright.sync_api import sync_playwright

    program = shutil.which("chromium")
    check(program, "no chromium on the PATH")
    with sync_playwright() as playwright:
        # As root Chromium does not start with its sandbox.
        chromium = playwright.chromium.launch(executable_path=program, args=FLAGS, chromium_sandbox=os.geteuid() != 0)
        try:
            yield chromium
        finally:
            chromium.close()
