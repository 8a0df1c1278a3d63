#!/usr/bin/env python3
# tools/dev/long_arm64.py: `dev long arm64`; cross-compiles, and runs unit tests and a round trip under qemu-user.
"""The arm64 libraries are unpacked into build/arm64/sysroot, so dpkg needs no foreign architecture. The build uses
Make and GNU ld without a preset, and therefore also checks what a plain `cmake -B build` uses."""

import pathlib
import shlex
import shutil
import sys

import packages
import resources
from floors import FLOORS
from long_suite import ROOT, succeeds

BUILD = ROOT / "build/arm64"
SYSROOT = BUILD / "sysroot"
WORKER_LIBRARIES = ("schema", "worker")  # a cross build has no millrace-table


def make_sysroot() -> bool:
    """Of this machine's release of Debian, whose cross compiler has the same C and C++ libraries."""
    wanted = ["libc6-dev", "libstdc++6", "libgssapi-krb5-2", "libcurl4-openssl-dev"]
    wanted += [name for name, _, _ in packages.rows("build") if name.endswith("-dev")]
    made = SYSROOT / "packages"
    if made.exists() and made.read_text().split() == wanted:
        return True
    unpacked = BUILD / "unpacked"
    for old in (SYSROOT, unpacked):
        shutil.rmtree(old, ignore_errors=True)
    SYSROOT.mkdir(parents=True)
    options = ["--variant=extract", "--architectures=arm64", f"--include={','.join(wanted)}"]
    if not succeeds("mmdebstrap", *options, packages.debian_suite(), str(unpacked)):
        return False
    # qemu looks up every absolute path here first, so /tmp, /etc and /dev must not exist.
    (unpacked / "usr").rename(SYSROOT / "usr")
    if (unpacked / "lib").is_dir():
        shutil.copytree(unpacked / "lib", SYSROOT / "usr/lib", symlinks=True, dirs_exist_ok=True)
    (SYSROOT / "lib").symlink_to("usr/lib")
    shutil.rmtree(unpacked)
    for link in [path for path in (SYSROOT / "usr").rglob("*") if path.is_symlink()]:
        if (target := link.readlink()).is_absolute():
            link.unlink()
            link.symlink_to(SYSROOT / target.relative_to("/"))
    made.write_text("\n".join(wanted) + "\n")
    return True


def build() -> bool:
    """-Og takes little longer to compile than -O0, and its code is fast enough under emulation."""
    settings = {
        "CMAKE_TOOLCHAIN_FILE": ROOT / "tools/dev/cmake/arm64.cmake",
        "CMAKE_BUILD_TYPE": "None",
        "CMAKE_CXX_FLAGS": "-Og -Wno-maybe-uninitialized",
        "MILLRACE_SYSROOT": SYSROOT,
        "MILLRACE_TESTS": "ON",
        "MILLRACE_UNITY": "ON",
    }
    definitions = [f"-D{name}={value}" for name, value in settings.items()]
    libraries = [name for name in (*FLOORS, "cli") if name not in WORKER_LIBRARIES]
    tests = [f"millrace_{name}_test" for name in libraries if any(ROOT.glob(f"tests/unit/{name}/*_test.cc"))]
    if not succeeds("cmake", "-B", str(BUILD), "-G", "Unix Makefiles", "-Wno-dev", *definitions):
        return False
    jobs = str(resources.compilers(BUILD))
    return succeeds(
        "cmake", "--build", str(BUILD), "--parallel", jobs, "--target", "millrace", *tests, "--", "--keep-going"
    )


def emulated_program() -> pathlib.Path:
    script = BUILD / "emulated/millrace"
    script.parent.mkdir(exist_ok=True)
    command = shlex.join(["qemu-aarch64", "-L", str(SYSROOT), str(BUILD / "millrace")])
    script.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    script.chmod(0o755)
    return script


def main() -> int:
    packages.ensure("build", "arm64")
    if not (make_sysroot() and build()):
        return 1
    jobs = str(resources.machine().jobs(resources.TEST_BYTES))
    units = succeeds(
        "ctest", "--test-dir", str(BUILD), "--output-on-failure", "--no-tests=error", "-L", "^unit$", "-j", jobs
    )
    # kcat computes its own checksums and uses every codec.
    round_trip = succeeds(sys.executable, "tests/interop/0001_kcat.py", "--millrace", str(emulated_program()))
    return 0 if units and round_trip else 1


if __name__ == "__main__":
    sys.exit(main())
