#!/usr/bin/env python3
# tools/dev/pinned_arrow.py: downloads Apache's build of the Arrow and Parquet C++ libraries.
"""Prints the folder that has include/, the two libraries and their licences. CMake runs it.

Apache publishes this build inside its pyarrow wheel. The libraries need no Python. They contain their own OpenSSL and
curl, which the system does not update, so every release of Millrace should pin the newest version.

`pinned_arrow.py --check` fails if PyPI has a newer one. `dev long pins` runs that."""

import fcntl
import hashlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import zipfile

VERSION = "27.0.0"
LIBRARIES = ("libarrow.so.2700", "libparquet.so.2700")
LICENCES = ("LICENSE.txt", "NOTICE.txt")
SHA256 = {
    "x86_64": "0502f77ea3847a587be5733d53be2e6ddc5ebebea47e75bd0803b62fc2c0df94",
    "aarch64": "f31c4913cc787c483612727d6464d8925271902d5d54f508f05f04cb30d0b4a4",
}


def download(machine: str, into: pathlib.Path) -> pathlib.Path:
    command = [sys.executable, "-m", "pip", "download", "--quiet", "--no-deps", "--only-binary", ":all:"]
    command += ["--python-version", "3.11", "--platform", f"manylinux_2_28_{machine}"]
    command += ["--dest", str(into), f"pyarrow=={VERSION}"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        last_line = done.stderr.strip().rpartition("\n")[2]
        sys.exit(f"pip could not download pyarrow {VERSION}: {last_line}")
    wheel = next(into.glob("*.whl"))
    if hashlib.sha256(wheel.read_bytes()).hexdigest() != SHA256[machine]:
        sys.exit(f"{wheel.name} does not have the pinned SHA-256")
    return wheel


def unpack(wheel: pathlib.Path, into: pathlib.Path) -> None:
    with zipfile.ZipFile(wheel) as archive:
        for name in archive.namelist():
            path = pathlib.PurePosixPath(name)
            if name.startswith("pyarrow/include/") and not name.endswith("/"):
                target = into / path.relative_to("pyarrow")
            elif path.name in LIBRARIES + LICENCES:
                target = into / path.name
            else:
                continue
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(archive.read(name))


def contents(folder: pathlib.Path) -> str:
    """The libraries inside Arrow's that get security updates elsewhere, for the packages' documents."""
    code = b"".join((folder / name).read_bytes() for name in LIBRARIES)
    lines = [f"Apache Arrow and Parquet {VERSION}"]
    for name, pattern in (("OpenSSL", rb"OpenSSL (\d+\.\d+\.\d+)"), ("curl", rb"libcurl[ /](\d+\.\d+\.\d+)")):
        lines += sorted({f"{name} {found.decode()}" for found in re.findall(pattern, code)})
    return "\n".join(lines) + "\n"


def check_pin() -> None:
    command = [sys.executable, "-m", "pip", "index", "versions", "pyarrow"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    newest = re.match(r"pyarrow \((\S+)\)", done.stdout)
    if not newest:
        sys.exit(f"error: pip cannot list the versions of pyarrow: {done.stderr.strip()}")
    if newest[1] != VERSION:
        sys.exit(f"error: Arrow {newest[1]} is out\n  fix: Pin it in {__file__}, with its libraries and checksums.")
    print(f"Arrow {VERSION} is the newest release")


def folder_for(machine: str) -> pathlib.Path:
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    return cache / f"millrace/arrow-{VERSION}-{machine}"


def main(machine: str) -> None:
    if machine not in SHA256:
        sys.exit(f"Apache has no build of Arrow for {machine}")
    folder = folder_for(machine)
    cache = folder.parent
    cache.mkdir(parents=True, exist_ok=True)
    with open(cache / "arrow.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            with tempfile.TemporaryDirectory(dir=cache) as name:
                work = pathlib.Path(name)
                unpack(download(machine, work), work / "unpacked")
                (work / "unpacked/CONTENTS.txt").write_text(contents(work / "unpacked"))
                (work / "unpacked").rename(folder)
    print(folder)


if __name__ == "__main__":
    if sys.argv[1] == "--check":
        check_pin()
    else:
        main(sys.argv[1])
