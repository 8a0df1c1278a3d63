# tests/interop/manual.py: runs the commands of the manual's pages on machines that are directories.
"""Commands run as the page has them, with these exceptions: host names and ports become free loopback ports, absolute
paths move into the machine's directory, `sudo` is dropped, and `systemctl` starts and stops a child process."""

import os
import re
import shlex
import socket
import subprocess
import textwrap
from concurrent.futures import Future, ThreadPoolExecutor

from containers import ENDS_WITH_TEST
from harness import READY_SECONDS, ROOT, Broker, World, check, check_equal, check_in, command

BLOCK = re.compile(r"^ *```sh\n(.*?)^ *```$", re.M | re.S)
COMMAND = re.compile(r"[^\n]*<<EOF\n.*?\nEOF\n|(?:[^\n]*\\\n)*[^\n]+\n", re.S)
COMMAND_SECONDS = 120


def section(page: str, title: str) -> str:
    """The text under a heading, up to the next heading."""
    text = (ROOT / page).read_text()
    return re.split(r"\n#+ ", text.split(f"# {title}\n")[1])[0]


def blocks(text: str) -> list[str]:
    """Fenced code blocks, or else indented ones."""
    found = re.findall(r"```\w+\n(.*?)\n *```", text, flags=re.S) or re.findall(r"\n\n((?:    .*\n)+)", "\n" + text)
    check(found, f"no example in:\n{text}")
    return [textwrap.dedent(block) for block in found]


def sections(page: str) -> dict[str, list[str]]:
    """The shell blocks of a page, by heading."""
    parts = (ROOT / page).read_text().split("\n## ")
    return {part.split("\n")[0]: [textwrap.dedent(block) for block in BLOCK.findall(part)] for part in parts}


def steps(page: str, title: str) -> list[list[str]]:
    """The inline code of each numbered step under a heading."""
    text = re.sub(r"```.*?```", "", section(page, title), flags=re.S)
    return [re.findall(r"`([^`]+)`", step) for step in re.findall(r"^\d+\. .*\n(?:   .*\n)*", text + "\n", flags=re.M)]


def swapped(text: str, values: dict[str, str]) -> str:
    """Replaces example values, each of which must occur."""
    for example, value in values.items():
        check_in(example, text, "the example")
        text = text.replace(example, value)
    return text


def properties(block: str) -> dict[str, str]:
    """The keys and values of a properties block."""
    return dict(line.split("=", 1) for line in re.sub(r"\\\n *", "", block).splitlines())


def run_on(node: Broker, line: str) -> str:
    """Runs a `millrace` command in the node's directory. `millrace start` becomes the node's process."""
    program, *words = shlex.split(line)
    check_equal(program, "millrace", "the program")
    arguments = [node.world.millrace, *words]
    if words[0] != "start":
        variables = {**os.environ, "MILLRACE_BOOTSTRAP": node.server}
        return str(command(arguments, cwd=node.directory, env=variables, timeout=COMMAND_SECONDS))
    check(node.process is None, f"{node.name} runs already")
    with node.log.open("ab") as log:
        node.process = subprocess.Popen(
            [*ENDS_WITH_TEST, *arguments], cwd=node.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log
        )
    return ""


class Site:
    """The machines node1 to node4, and the shell variables of their operator."""

    def __init__(self, world: World) -> None:
        world.only_millrace()
        self.world = world
        self.nodes: dict[int, Broker] = {n: world.broker(name=f"node{n}", started=False) for n in (1, 2, 3, 4)}
        for node in self.nodes.values():
            node.config = node.directory / "millrace.yaml"
        programs = world.folder / "bin"
        programs.mkdir()
        (programs / "millrace").symlink_to(world.millrace)
        self.variables = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}"}
        self.seen: set[tuple[str, str, int]] = set()
        self.background = ThreadPoolExecutor(1)
        world.at_end(lambda: self.background.shutdown(wait=False))

    def run(self, page: str, heading: str, *blocks: int, on: int = 1, swap: tuple[str, str] | None = None) -> str:
        """Runs some blocks of a section, or all, on one machine. `swap` replaces an example value."""
        found = sections(page)[heading]
        output = ""
        for index in blocks or range(len(found)):
            self.seen.add((page, heading, index))
            text = found[index]
            if swap:
                check(swap[0] in text, f"{page}, {heading}: no {swap[0]} in block {index}")
                text = text.replace(*swap)
            output += "".join(self.shell(line, on) for line in COMMAND.findall(text))
        return output

    def begin(self, page: str, heading: str, block: int, swap: tuple[str, str]) -> "Future[str]":
        """The same in another terminal."""
        return self.background.submit(self.run, page, heading, block, swap=swap)

    def check_all_were_run(self, page: str) -> None:
        blocks = {(page, heading, i) for heading, found in sections(page).items() for i in range(len(found))}
        check_equal(sorted(blocks - self.seen), [], "blocks that no test runs")

    def shell(self, line: str, on: int = 1) -> str:
        node = self.nodes[on]
        line = re.sub(r"^sudo (-u millrace )?", "", line)
        if line.startswith("systemctl "):
            self.systemctl(line.split()[1], node)
            return ""
        line = line.replace("/etc/millrace", str(node.directory)).replace("/var/lib/millrace", str(node.data))
        line = self.on_loopback(line.replace("node$N:", f"node{on}:").replace("://:", f"://node{on}:"))
        assignment = re.match(r"(?:export )?([A-Z_]+)=", line)
        if assignment:
            line += f'printf %s "${assignment[1]}"'
        output = command(
            ["bash", "-eo", "pipefail", "-c", line],
            cwd=self.world.folder,
            env={**self.variables, "N": str(on)},
            timeout=COMMAND_SECONDS,
        )
        if assignment:
            self.variables[assignment[1]] = self.on_loopback(output)
        return str(output)

    def on_loopback(self, text: str) -> str:
        for n, node in self.nodes.items():
            text = text.replace(f"node{n}:9092", node.server)
            text = text.replace(f"node{n}:9093", f"127.0.0.1:{node.controller_port}")
        return text

    def systemctl(self, verb: str, node: Broker) -> None:
        """Like the unit, a start returns when the node reports READY=1, which may be before it serves clients."""
        check(verb in ("start", "stop", "restart", "enable", "disable"), f"systemctl {verb}")
        if verb in ("stop", "restart", "disable"):
            node.stop()
        if verb in ("stop", "disable"):
            return
        address = f"millrace-manual-{node.port}"
        # Nodes on one machine cannot share the default port.
        overrides = [] if "admin.listeners" in node.config.read_text() else ["--override", "admin.listeners=none"]
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, node.log.open("ab") as log:
            manager.bind(f"\0{address}")
            manager.settimeout(READY_SECONDS)
            node.process = subprocess.Popen(
                [*ENDS_WITH_TEST, self.world.millrace, "start", node.config, *overrides],
                env={**os.environ, "NOTIFY_SOCKET": f"@{address}"},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
            while b"READY=1" not in manager.recv(4096):
                pass


def deployed(world: World) -> Site:
    """The cluster of docs/deploy.md."""
    site = Site(world)
    section = ("docs/deploy.md", "Three nodes with racks")
    site.run(*section, 0)
    for n in (1, 2, 3):
        site.run(*section, 1, 2, on=n)
    site.run(*section, 3)
    return site
