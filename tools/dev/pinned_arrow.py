#!/usr/bin/env python3
# tools/dev/pinned_arrow.py: downloads Apache's build of the Arrow and Parquet C++ libraries.
"""Prints the folder that has include/, the two libraries and their licences. CMake runs it.

Apache publishes this build inside its pyarrow wheel. The libraries need no Python. They contain their own OpenSSL and
curl, which the system does not update, so every release of Millrace should pin the newest version."""

import fcntl
import hashlib
import os
import pathlib
import subprocess
import sys
import tempfile
import zipfile

VERSION = "26.0.1"
LIBRARIES = ("libarrow.so.2600", "libparquet.so.2600")
LICENCES = ("LICENSE.txt", "NOTICE.txt")
SHA256 = {
    "x86_64": "39cb0f2418282c24bea6ceda77b03e5a8f0a5766b63a8bf194d4e2a2c423548c",
    "aarch64": "22a96a225de107eb9acd1ad9a818198ca832df2a4c0952412f754a7ed2105a98",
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
                (work / "unpacked").rename(folder)
    print(folder)


if __name__ == "__main__":
    main(sys.argv[1])
