# tests/interop/containers.py: images and compose files without a Docker engine.
"""A clean Debian, the image of docker/Dockerfile, and what an engine does with both.

The image is built by buildah and mounted. A container is a process in a network and a mount namespace
of its own, on the image's files, read-only; a `DockerHost` is one more network namespace, with a bridge
to the containers and a forwarder for each published port. All addresses live in those namespaces.
Needs root."""
from __future__ import annotations

import atexit
import fcntl
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable
from typing import Any, Protocol

import yaml
from harness import ROOT, check, command, skip

sys.path.insert(0, str(ROOT / "tools/dev"))
from packages import debian_suite

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "millrace"
SUITE = debian_suite()  # the program under test needs the C library of this machine, or a newer one
NETWORK = "10.77.0"
# In front of a program, after the last change of its user (which would forget it): whatever happens to
# this test, the program does not outlive it.
ENDS_WITH_TEST = ["setpriv", "--pdeathsig", "KILL"]
# Carries connections to a published port on to the container, as Docker's own proxy does.
FORWARDER = """
import asyncio, sys
async def pump(reader, writer):
    try:
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
    except OSError:
        pass
    writer.close()
async def forward(reader, writer, host, port):
    try:
        there = await asyncio.open_connection(host, port)
    except OSError:
        return writer.close()
    await asyncio.gather(pump(reader, there[1]), pump(there[0], writer))
async def main():
    for word in sys.argv[1:]:
        port, host, inside = word.split(":")
        await asyncio.start_server(
            lambda r, w, h=host, p=int(inside): forward(r, w, h, p), "127.0.0.1", int(port))
    print("ready", flush=True)
    await asyncio.Event().wait()
asyncio.run(main())
"""


class Place(Protocol):
    """What is needed of a World."""

    millrace: str
    folder: pathlib.Path

    def at_end(self, function: Callable[[], Any]) -> None: ...


class Kept:
    """A Place for what all tests of one file share. It is cleaned up when the process exits."""

    def __init__(self, millrace: str) -> None:
        self.millrace, self.folder = millrace, pathlib.Path(tempfile.mkdtemp(prefix="millrace-shared-"))
        atexit.register(shutil.rmtree, self.folder, ignore_errors=True)

    def at_end(self, function: Callable[[], Any]) -> None:
        atexit.register(function)


def buildah(*arguments: Any) -> str:
    """Its images are kept on this machine; only the clean Debian outlives a test."""
    return str(command(["buildah", "--root", CACHE / "images", "--runroot", "/run/millrace-images",
                        "--storage-driver", "overlay", *arguments], timeout=600)).strip()


def clean_debian(suite: str = SUITE) -> str:
    """The name of an image with a minimal Debian; made once on a machine, from the package sources
    that its apt has."""
    if os.geteuid() != 0:
        skip("chroots and network namespaces need root")
    name = f"docker.io/library/debian:{suite}-slim"  # as the Dockerfile names it
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / "images.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if name not in buildah("images", "--format", "{{.Name}}:{{.Tag}}").splitlines():
            made = CACHE / "debian.tar"
            command(["mmdebstrap", "--quiet", "--variant=minbase", "--dpkgopt=force-unsafe-io",
                     '--customize-hook=rm -rf "$1"/usr/share/doc/* "$1"/usr/share/locale/*', suite, made], timeout=600)
            container = buildah("from", "scratch")
            buildah("add", "-q", container, made, "/")
            buildah("commit", "-q", "--rm", container, name)
            made.unlink()
    return name


def mounted(place: Place, image: str) -> tuple[pathlib.Path, dict[str, Any]]:
    """The files of an image, to be written to until the test ends; and the image's settings."""
    container = buildah("from", "--pull-never", image)
    place.at_end(lambda: buildah("rm", container))
    place.at_end(lambda: buildah("umount", container))
    config = json.loads(buildah("inspect", container))["Docker"]["config"]
    root = pathlib.Path(buildah("mount", container))
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    return root, config


def make_package(world: Place, version: str = "", generator: str = "DEB", table: bool = False) -> pathlib.Path:
    """A package (DEB, RPM or TGZ) of the build folder in which the binary under test lies.
    With `table`, it is the package millrace-table."""
    build = pathlib.Path(world.millrace).parent
    folder = world.folder / f"package-{generator}{version}{'-table' if table else ''}"
    more = ["-D", f"CPACK_PACKAGE_VERSION={version}"] if version else []
    more += ["-D", "CPACK_MILLRACE_TABLE=ON"] if table else []
    command(["cpack", "-G", generator, "--config", build / "CPackConfig.cmake", "-B", folder, *more],
            timeout=400, cwd=build)
    return next(folder.glob("millrace*"))


class Image:
    """The files of an image and its settings."""

    def __init__(self, place: Place, name: str) -> None:
        self.root, self.config = mounted(place, name)

    def make_place(self, target: str, source: pathlib.Path) -> None:
        """Something to mount over; an engine makes it in the container, too."""
        place = self.root / target.lstrip("/")
        if not place.exists():
            place.parent.mkdir(parents=True, exist_ok=True)
            place.mkdir() if source.is_dir() else place.touch()


class OwnImage(Image):
    """docker/Dockerfile, built: its first stage, which compiles, is replaced by the package that is
    there already; the last one is built as it stands."""

    def __init__(self, place: Place) -> None:
        clean_debian()
        text = (ROOT / "docker/Dockerfile").read_text()
        context = place.folder / "context"
        context.mkdir()
        make_package(place).rename(context / "millrace.deb")
        make_package(place, table=True).rename(context / "millrace-table.deb")
        (context / "Dockerfile").write_text(
            "FROM scratch AS build\nCOPY millrace.deb millrace-table.deb /package/\n" +
            text[text.rindex("\nFROM "):].replace("debian:bookworm", f"debian:{SUITE}"))
        name = f"localhost/millrace:{os.getpid()}"
        buildah("bud", "-q", "--pull-never", "--isolation", "chroot", "--format", "docker", "-t", name,
                context)
        place.at_end(lambda: buildah("rmi", name))
        super().__init__(place, name)


class PrometheusImage(Image):
    """What prom/prometheus is to a compose file, with Debian's program: its user, entrypoint and folders."""

    def __init__(self, place: Place) -> None:
        super().__init__(place, clean_debian())
        command(["cp", shutil.which("prometheus"), self.root / "bin/prometheus"])
        (self.root / "prometheus").mkdir()
        os.chown(self.root / "prometheus", 65534, 65534)
        self.config |= {"Entrypoint": ["/bin/prometheus"], "User": "nobody", "StopSignal": "SIGTERM",
                        "Volumes": {"/prometheus": {}}, "Env": ["PATH=/bin"]}


class Container:
    """One service of a compose file, as `docker compose up` would run it."""

    def __init__(self, host: DockerHost, name: str, service: dict[str, Any]) -> None:
        self.host, self.name, self.service = host, name, service
        self.image = host.images.get(name, host.image)
        config = self.image.config
        given = service.get("environment") or {}
        if isinstance(given, list):
            given = dict(entry.split("=", 1) for entry in given)
        self.environment = dict(entry.split("=", 1) for entry in config["Env"])
        self.environment |= {key: "" if value is None else str(value) for key, value in given.items()}
        words = service.get("command", config["Cmd"])
        self.words = config["Entrypoint"] + (shlex.split(words) if isinstance(words, str) else words)
        self.log = host.world.folder / f"{name}.log"
        self.process: subprocess.Popen[bytes] | None = None

    def volumes(self) -> Iterable[tuple[pathlib.Path, str]]:
        """What is mounted where: named volumes, files of the host, and one without a name for every
        VOLUME of the image."""
        covered = set()
        for text in self.service.get("volumes", []):
            source, target = text.split(":")[:2]
            covered.add(target)
            if source[0] in "./":
                yield (ROOT / "docker" / source).resolve(), target
            else:
                yield self.host.volume(source, target, self.image), target
        for target in self.image.config.get("Volumes") or {}:
            if target not in covered:
                yield self.host.volume(f"{self.name}-own", target, self.image), target
        # The root is read-only; /tmp is each container's own.
        if "/tmp" not in covered:
            yield self.host.volume(f"{self.name}-tmp", "/tmp", self.image), "/tmp"

    def start(self) -> Container:
        root = self.image.root
        for source, target in self.volumes():
            self.image.make_place(target, source)
        mounts = [f"mount --bind {source} {root}{target}" for source, target in
                  sorted(self.volumes(), key=lambda pair: pair[1])]
        script = " && ".join([
            f"mount --bind {root} {root}", f"mount -o remount,bind,ro {root}",
            f"mount --rbind /proc {root}/proc", f"mount --rbind /dev {root}/dev",
            f"mount --bind {self.host.hosts} {root}/etc/hosts", *mounts,
            f'cd {root} && exec chroot --userspec={self.user()} . "$@"'])
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", f"{self.host.prefix}{self.name}", "unshare", "--mount", "--uts",
                 "sh", "-c", f"hostname {self.service.get('hostname', self.name)} && {script}", "sh",
                 *ENDS_WITH_TEST, *self.in_environment(self.words)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
        return self

    def user(self) -> str:
        """uid:gid; the image names its user."""
        name = str(self.service.get("user", self.image.config["User"]))
        for line in (self.image.root / "etc/passwd").read_text().splitlines():
            if line.startswith(f"{name}:"):
                return ":".join(line.split(":")[2:4])
        return name if ":" in name else f"{name}:0"

    def in_environment(self, words: list[str]) -> list[str]:
        return ["env", "-i", *[f"{key}={value}" for key, value in self.environment.items()], *words]

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def execute(self, *words: str, code: int | None = 0) -> Any:
        """`docker exec`"""
        return command(self.inside(list(words)), code=code, timeout=30)

    def inside(self, words: list[str]) -> list[str]:
        """The command line that runs `words` in the running container."""
        assert self.process is not None
        uid, gid = self.user().split(":")
        return ["nsenter", "-t", str(self.process.pid), "-m", "-n", "-r", "-w", "-S", uid, "-G", gid,
                *self.in_environment(words)]

    def healthy(self) -> bool:
        """The health check of the service, or the image's."""
        check(self.alive(), f"{self.name} ended:\n{self.tail()}")
        test = self.service.get("healthcheck", {}).get("test") or \
            self.image.config["Healthcheck"]["Test"]
        words = test[1:] if test[0] == "CMD" else ["sh", "-c", test[1]]
        return bool(self.execute(*words, code=None)[0] == 0)

    def stop(self) -> int:
        """`docker stop`; the exit code."""
        assert self.process is not None
        self.process.send_signal(getattr(signal, self.image.config["StopSignal"]))
        return self.process.wait(30)

    def end(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def tail(self) -> str:
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-15:])


class DockerHost:
    """A machine on which `docker compose up` is typed."""

    def __init__(self, world: Place, image: Image, services: dict[str, Any],
                 images: dict[str, Image] | None = None) -> None:
        """`images`: of services that are not ours."""
        self.world, self.image, self.images = world, image, images or {}
        self.prefix = f"mr{os.getpid()}-"
        self.hosts = world.folder / "hosts"
        self.namespace = f"{self.prefix}host"
        world.at_end(self.close)
        self.made: list[str] = []
        self.add_namespace(self.namespace)
        self.ip("link", "add", "docker0", "type", "bridge")
        self.ip("addr", "add", f"{NETWORK}.1/24", "dev", "docker0")
        self.ip("link", "set", "docker0", "up")
        self.containers = {}
        lines, published = ["127.0.0.1 localhost"], []
        for number, (name, service) in enumerate(services.items(), 2):
            self.containers[name] = Container(self, name, service)
            self.connect(name, number)
            lines.append(f"{NETWORK}.{number} {name} {service.get('hostname', '')}")
            for port in service.get("ports", []):
                outside, inside = re.split(":", str(port))[-2:]
                published.append(f"{outside}:{NETWORK}.{number}:{inside}")
        self.hosts.write_text("\n".join(lines) + "\n")
        self.forwarder = subprocess.Popen(
            [*ENDS_WITH_TEST, "ip", "netns", "exec", self.namespace, sys.executable, "-c", FORWARDER,
             *published], stdout=subprocess.PIPE)
        assert self.forwarder.stdout is not None
        check(self.forwarder.stdout.readline() == b"ready\n", "the published ports are not open")

    def ip(self, *words: str, namespace: str = "") -> None:
        command(["ip", "-n", namespace or self.namespace, *words])

    def add_namespace(self, name: str) -> None:
        command(["ip", "netns", "add", name])
        self.made.append(name)
        self.ip("link", "set", "lo", "up", namespace=name)

    def connect(self, name: str, number: int) -> None:
        inside = f"{self.prefix}{name}"
        self.add_namespace(inside)
        self.ip("link", "add", f"veth{number}", "type", "veth", "peer", "name", "eth0", "netns", inside)
        self.ip("link", "set", f"veth{number}", "master", "docker0", "up")
        self.ip("addr", "add", f"{NETWORK}.{number}/24", "dev", "eth0", namespace=inside)
        self.ip("link", "set", "eth0", "up", namespace=inside)

    def volume(self, name: str, target: str, image: Image) -> pathlib.Path:
        """A new volume begins as a copy of what the image has in its place, owners included."""
        path = pathlib.Path(self.world.folder / "volumes" / name)
        if not path.exists():
            path.parent.mkdir(exist_ok=True)
            there = image.root / target.lstrip("/")
            if there.is_dir():
                command(["cp", "-a", there, path])
            else:
                path.mkdir()
        return path

    def up(self) -> DockerHost:
        for container in self.containers.values():
            container.start()
        return self

    def command(self, *words: Any, stdin: str = "", code: int | None = 0) -> Any:
        """What somebody types on the host, outside of all containers."""
        return command(["ip", "netns", "exec", self.namespace, *words], stdin=stdin, code=code)

    def close(self) -> None:
        for container in getattr(self, "containers", {}).values():
            container.end()
        if hasattr(self, "forwarder"):
            self.forwarder.kill()
            self.forwarder.wait()
        for name in self.made:
            command(["ip", "netns", "del", name], code=None)


def services_of(path: pathlib.Path, profile: str = "") -> dict[str, Any]:
    """What `up` starts of a compose file, by itself or with a profile; anchors and merges are YAML's own."""
    services = yaml.safe_load(path.read_text())["services"]
    return {name: service for name, service in services.items() if profile in service.get("profiles", [profile])}
