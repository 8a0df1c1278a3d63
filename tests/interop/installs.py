# tests/interop/installs.py: a minimal Debian in a chroot, in which the commands of the installation page run.
import hashlib
import os
import pathlib
import platform
import re
import resource
import shutil
import subprocess
from typing import Any

from containers import ENDS_WITH_TEST, SUITE, clean_debian, make_package, mounted
from harness import World, check, check_equal, check_in, command, wait_for
from manual import sections

PAGE = "docs/install.md"
# The heading of each format on that page. Its first block installs or upgrades, its second one removes.
HEADINGS = {"DEB": "Debian and Ubuntu", "RPM": "RHEL and other RPM systems", "TGZ": "Tarball"}
NEXT_VERSION = "99.0.0"
STAND_INS = {
    "usr/bin/systemctl": '#!/bin/sh\necho "$@" >>/run/systemctl.log\n',  # there is no systemd in a chroot
    "usr/bin/sudo": '#!/bin/sh\nexec "$@"\n',
}
APT_SETTINGS = 'APT::Get::Assume-Yes "true";\nAPT::Install-Recommends "false";\n'
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin"


def for_this_processor(text: str) -> str:
    debian = command(["dpkg", "--print-architecture"]).strip()
    return text.replace("amd64", debian).replace("x86_64", platform.machine())


def version_of(world: World) -> str:
    return str(command([world.millrace, "version"]).split()[1])


class Machine:
    """A clean Debian with a network of its own: loopback only, all ports free."""

    def __init__(self, world: World, suite: str = SUITE) -> None:
        world.only_millrace()
        self.world = world
        self.root, _ = mounted(world, clean_debian(suite))
        for name, script in STAND_INS.items():
            (self.root / name).write_text(script)
            (self.root / name).chmod(0o755)
        (self.root / "etc/apt/apt.conf.d/unattended").write_text(APT_SETTINGS)
        (self.root / "run/systemd/system").mkdir(parents=True)
        self.namespace = f"mr{os.getpid()}-install"
        command(["ip", "netns", "add", self.namespace])
        world.at_end(lambda: command(["ip", "netns", "del", self.namespace]))
        command(["ip", "-n", self.namespace, "link", "set", "lo", "up"])

    def __call__(self, *words: Any, stdin: str = "", code: int | None = 0) -> Any:
        inside = ["ip", "netns", "exec", self.namespace, "chroot", self.root, "env", PATH]
        return command([*inside, *words], stdin=stdin, code=code)

    def as_root(self, *words: str) -> list[str]:
        """The command for a server that is not the service."""
        return ["ip", "netns", "exec", self.namespace, "chroot", str(self.root), *ENDS_WITH_TEST, "env", PATH, *words]

    def shell(self, script: str) -> str:
        """With the network of this machine, for apt. The working directory is /tmp."""
        words = ["chroot", self.root, "env", PATH, "sh", "-ec", f"exec 2>&1; cd /tmp; {script}"]
        return str(command(words, timeout=300))

    def install(self, generator: str, package: pathlib.Path, version: str = "") -> str:
        shutil.copy(package, self.root / "tmp")
        script = for_this_processor(sections(PAGE)[HEADINGS[generator]][0])
        return self.shell(script.replace(version_of(self.world), version) if version else script)

    def remove(self, generator: str) -> str:
        return self.shell(for_this_processor(sections(PAGE)[HEADINGS[generator]][1]))

    def systemctl(self) -> str:
        log = self.root / "run/systemctl.log"
        return log.read_text() if log.exists() else ""

    def unit(self) -> dict[str, str]:
        (path,) = self.root.glob("usr/**/systemd/system/millrace.service")
        texts = [one.read_text() for one in (path, *self.root.glob("etc/systemd/system/millrace.service.d/*.conf"))]
        return dict(re.findall(r"^(\w+)=(.*)$", "\n".join(texts), re.M))

    def as_service(self, line: str) -> list[str]:
        """The command that runs a line of the unit as systemd would: with the unit's user, umask, variables, limit of
        files and writable paths. The filter of system calls is not applied."""
        unit, root = self.unit(), self.root
        check_equal((unit["ProtectSystem"], unit["PrivateTmp"]), ("strict", "yes"), "the settings that this follows")
        writable = [f"/var/lib/{unit['StateDirectory']}", *unit["ReadWritePaths"].replace("-/", "/").split()]
        variables = root / unit.get("EnvironmentFile", "none").lstrip("-/")
        files = min(int(unit["LimitNOFILE"]), resource.getrlimit(resource.RLIMIT_NOFILE)[1])
        steps = [
            f"mount --bind {root} {root}",
            *(f"mount --bind {root}{path} {root}{path}" for path in writable if (root / path[1:]).exists()),
            f"mount --rbind /proc {root}/proc && mount --rbind /dev {root}/dev && mount -t tmpfs tmp {root}/tmp",
            f"mount -o remount,bind,ro {root}",
            f"umask {unit['UMask']} && ulimit -n {files}",
            f'exec chroot --userspec={unit["User"]} {root} "$@"',
        ]
        outside = ["ip", "netns", "exec", self.namespace, "unshare", "--mount", "sh", "-c", " && ".join(steps), "sh"]
        environment = variables.read_text().split() if variables.exists() else []
        return [*outside, *ENDS_WITH_TEST, "--no-new-privs", "env", "-i", PATH, *environment, *line.split()]

    def start_process(self, name: str, words: list[str]) -> "subprocess.Popen[bytes]":
        with (self.world.folder / f"{name}.log").open("wb") as stream:
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stderr=stream)
        self.world.at_end(process.wait)
        self.world.at_end(process.kill)
        return process

    def start_node(self) -> "subprocess.Popen[bytes]":
        command(self.as_service(self.unit()["ExecStartPre"]))
        node = self.start_process("node", self.as_service(self.unit()["ExecStart"]))
        log = self.world.folder / "node.log"

        def healthy() -> bool:
            check(node.poll() is None, f"the node ended:\n{log.read_text()}")
            return bool(self("millrace", "health", "--local", "-q", code=None)[0] == 0)

        wait_for(healthy, "the node")
        return node

    def log_digests(self) -> dict[str, str]:
        """Of the topic's logs; the metadata log grows while a node runs."""
        logs = sorted(self.root.glob("var/lib/millrace/kept-*/*.log"))
        return {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for path in logs}


def check_installation(machine: Machine, generator: str, package: pathlib.Path) -> "subprocess.Popen[bytes]":
    """Installs the package and makes a round trip through its node, which keeps running."""
    check_in("sudo systemctl enable --now millrace", machine.install(generator, package))
    check_equal(machine.systemctl(), "daemon-reload\n", "an installation")
    node = machine.start_node()
    machine("millrace", "produce", "kept", stdin="first\nsecond\n")
    check_equal(machine("millrace", "consume", "kept", "-n", "2", "-f", "%s\n"), "first\nsecond\n", "the records")
    check_equal(machine("kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list"), "kept\n", "the topics")
    check_equal(machine("stat", "-c", "%a %U:%G", "/etc/millrace/millrace.yaml"), "640 root:millrace\n", "the config")
    scripts = {"rebalance_rackaware.py", "kafka-acls.sh", "kafka-configs.sh", *machine("millrace", "shim").split()}
    machine("sh", "-ec", 'for name; do command -v "$name"; done', "sh", *scripts)
    return node


def check_upgrade_and_removal(machine: Machine, generator: str, node: "subprocess.Popen[bytes]") -> None:
    # An upgrade: the node goes on as it is, its data and its config are as they were.
    config = machine.root / "etc/millrace/millrace.yaml"
    config.write_text(config.read_text() + "num.partitions: 2\n")
    edited, data = config.read_text(), machine.log_digests()
    check(data, "the node keeps its data in /var/lib/millrace")
    if generator == "DEB":  # dpkg then takes the new package's sample for a changed one
        machine("sed", "-Ei", f"s,^( /etc/millrace/millrace.yaml) .*,\\1 {'0' * 32},", "/var/lib/dpkg/status")
    newer = make_package(machine.world, NEXT_VERSION, generator)
    check_in("keeps its old version", machine.install(generator, newer, NEXT_VERSION))
    check(node.poll() is None, "the upgrade ended the node")
    check_equal(machine.systemctl(), "daemon-reload\n" * 2, "an upgrade")
    check_equal(config.read_text(), edited, "the config after an upgrade")
    check_equal(machine.log_digests(), data, "the data after an upgrade")
    check_in("second", machine("millrace", "consume", "kept", "-n", "2"))

    # The new version on the old data; then the package goes, and the data stays.
    node.terminate()
    check_equal(node.wait(60), 0, "the exit code of the node")
    machine.start_node()
    check_in("second", machine("millrace", "consume", "kept", "-n", "2"))
    check_in("the data is still in", machine.remove(generator))
    check_in("disable --now millrace.service", machine.systemctl())
    check((machine.root / "var/lib/millrace/kept-0").is_dir(), "the removal deleted the data")
    left = machine("find", "/usr", "-name", "*millrace*", "-o", "-name", "kafka-*", "-o", "-name", "rebalance_*")
    check_equal(left, "", "files after the removal")
