#!/usr/bin/env python3
# tests/interop/0062_install.py: the installed program, where there is no checkout.
"""The Debian package in a clean Debian: installed, used, upgraded under a running node, removed."""
import hashlib
import os
import pathlib
import shutil
import subprocess
from typing import Any

from containers import ENDS_WITH_TEST, clean_debian, make_package, mounted
from harness import ROOT, World, check, check_equal, check_in, command, main, wait_for

# Notes what it is told; there is no systemd in a chroot.
SYSTEMCTL = '#!/bin/sh\necho "$@" >>/run/systemctl.log\n'
EXPOSURE_MAX = 25  # tenths, as systemd-analyze takes its threshold


class Machine:
    """A clean Debian with a network of its own: loopback only, all ports free."""

    def __init__(self, world: World) -> None:
        self.root, _ = mounted(world, clean_debian())
        stub = self.root / "usr/bin/systemctl"
        stub.write_text(SYSTEMCTL)
        stub.chmod(0o755)
        (self.root / "run/systemd/system").mkdir(parents=True)
        self.namespace = f"mr{os.getpid()}-install"
        command(["ip", "netns", "add", self.namespace])
        world.at_end(lambda: command(["ip", "netns", "del", self.namespace]))
        command(["ip", "-n", self.namespace, "link", "set", "lo", "up"])

    def inside(self, *words: Any) -> list[str]:
        return ["ip", "netns", "exec", self.namespace, "chroot", str(self.root), *map(str, words)]

    def __call__(self, *words: Any, stdin: str = "", code: int | None = 0) -> Any:
        return command(self.inside(*words), stdin=stdin, code=code)

    def install(self, package: pathlib.Path) -> str:
        """With the network of this machine: apt fetches the libraries that the package names."""
        target = self.root / "tmp" / package.name
        shutil.copy(package, target)
        apt = "apt-get -q -o Dpkg::Options::=--force-unsafe-io"
        script = f"{apt} update && {apt} install -y --no-install-recommends /tmp/{package.name}"
        return str(command(["chroot", self.root, "sh", "-c", script], timeout=200))

    def systemctl(self) -> str:
        log = self.root / "run/systemctl.log"
        return log.read_text() if log.exists() else ""


def digests(folder: pathlib.Path) -> dict[str, str]:
    """Of the topics' logs; the metadata log grows while a node runs."""
    return {str(path.relative_to(folder)): hashlib.sha256(path.read_bytes()).hexdigest()
            for path in sorted(folder.glob("kept-*/*.log"))}


def start_node(world: World, machine: Machine) -> "subprocess.Popen[bytes]":
    """What the unit says, without systemd: its user, its command."""
    unit = (machine.root / "usr/lib/systemd/system/millrace.service").read_text()
    words = next(line for line in unit.splitlines() if line.startswith("ExecStart=")).split("=", 1)[1]
    log = world.folder / "node.log"
    with log.open("wb") as stream:
        node = subprocess.Popen(["ip", "netns", "exec", machine.namespace, "chroot",
                                 "--userspec=millrace:millrace", str(machine.root), *ENDS_WITH_TEST,
                                 *words.split()], stdin=subprocess.DEVNULL, stderr=stream)

    def end() -> None:
        node.kill()
        node.wait()
    world.at_end(end)

    def healthy() -> bool:
        check(node.poll() is None, f"the node ended:\n{log.read_text()}")
        return bool(machine("millrace", "health", "--local", "-q", code=None)[0] == 0)
    wait_for(healthy, "the node")
    return node


def test_the_package(world: World) -> None:
    world.only_millrace()
    machine = Machine(world)
    package = make_package(world)
    for page in ("millrace", "millrace-topic", "kafka-topics.sh"):
        check_in(f"/usr/share/man/man1/{page}.1.gz\n", command(["dpkg-deb", "-c", package]))
    contents = command(["dpkg-deb", "-c", package])
    for name in (path.name for path in (ROOT / "docs").glob("*.md")):
        check_in(f"/usr/share/doc/millrace/{name}\n", contents)
    announced = int(str(command(["dpkg-deb", "--field", package, "Installed-Size"])))  # KiB
    binary = int(str(command(["dpkg-deb", "-c", package])).split(" ./usr/bin/millrace\n")[0].split()[-3])
    check(announced * 1024 < 2 * binary, f"apt announces {announced} KiB, the binary has {binary // 1024}")
    check_in("systemctl enable --now millrace starts it", machine.install(package))
    check_equal(machine.systemctl(), "daemon-reload\n", "an installation")
    check_in("millrace ", machine("millrace", "version"))

    node = start_node(world, machine)
    machine("millrace", "produce", "kept", stdin="first\nsecond\n")
    check_equal(machine("kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list"), "kept\n",
                "the topics that the shim lists")

    # An upgrade: the node goes on as it is, its data and its config are as they were.
    config = machine.root / "etc/millrace/millrace.yaml"
    config.write_text(config.read_text() + "num.partitions: 2\n")
    edited, data = config.read_text(), digests(machine.root / "var/lib/millrace")
    check(data, "the node keeps its data in /var/lib/millrace")
    check_in("go on as version", machine.install(make_package(world, "99.0.0")))
    check(node.poll() is None, "the upgrade ended the node")
    check_equal(machine.systemctl(), "daemon-reload\n" * 2, "an upgrade")
    check_equal(config.read_text(), edited, "the config after an upgrade")
    check_equal(digests(machine.root / "var/lib/millrace"), data, "the data after an upgrade")
    check_in("second", machine("millrace", "consume", "kept", "-n", "2"))

    # The new version on the old data; then the package goes, and the data stays.
    node.terminate()
    check_equal(node.wait(60), 0, "the exit code of the node")
    start_node(world, machine)
    check_in("second", machine("millrace", "consume", "kept", "-n", "2"))
    check_in("the data is still in", machine("dpkg", "--purge", "millrace"))
    check_in("disable --now millrace.service", machine.systemctl())
    check((machine.root / "var/lib/millrace/kept-0").is_dir(), "a purge removed the data")
    check(not (machine.root / "usr/bin/millrace").exists(), "a purge left the program")


def test_a_clone_below_a_prefix(world: World) -> None:
    """Everything that is installed stands in the repository, or is made from it. The binary is the one
    that is there: compiling it a second time would take minutes."""
    world.only_millrace()
    clone, prefix = world.folder / "clone", world.folder / "prefix"
    command(["git", "clone", "-q", "--depth=1", f"file://{ROOT}", clone])
    command(["cmake", "--preset", "release", "-Wno-dev", "--log-level=WARNING"], cwd=clone, timeout=200)
    build = clone / "build/release"
    shutil.copy(world.millrace, build / "millrace")
    command(["cmake", "--install", build, "--strip", "--prefix", prefix])
    unit = (prefix / "lib/systemd/system/millrace.service").read_text()
    check_in(f"ExecStart={prefix}/bin/millrace start {prefix}/etc/millrace/millrace.yaml", unit)
    config = prefix / "etc/millrace/millrace.yaml"
    config.write_text("# mine\n")
    command(["cmake", "--install", build, "--prefix", prefix])
    check_equal(config.read_text(), "# mine\n", "an edited config after a second installation")
    check_in("kafka-topics.sh", command([prefix / "bin/millrace", "shim"]))


def test_the_unit_may_do_little(world: World) -> None:
    world.only_millrace()
    # Its verdict is the exit code; it looks for the files that the unit starts nowhere.
    command(["systemd-analyze", "security", "--offline=yes", "--no-pager", f"--threshold={EXPOSURE_MAX}",
             ROOT / "config/systemd/millrace.service"])


def test_man_pages_are_whole(world: World) -> None:
    world.only_millrace()
    pages = world.folder / "man"
    pages.mkdir()
    command([world.millrace, "__man", pages])
    code, out, err = command(["mandoc", "-Tlint", "-Wwarning", *sorted(pages.iterdir())], code=None)
    check_equal((code, [line for line in out.splitlines() if "missing date" not in line], err),
                (code, [], ""), "what mandoc finds")
    commands = command([world.millrace, "__complete", "--", ""]).split()
    check_equal({f"millrace-{name}.1" for name in commands} - {p.name for p in pages.iterdir()}, set(),
                "commands without a page")
    check_in("\\fB\\-\\-partitions\\fR", (pages / "millrace-topic.1").read_text())


if __name__ == "__main__":
    main()
