#!/usr/bin/env python3
# tests/interop/0111_source_build.py: a build with plain CMake, and dev for a user who cannot install packages.
"""The broker is not compiled again here. `dev long arm64` builds all of it with Make and GNU ld."""

import os
import pathlib
import shutil

from harness import ROOT, World, check, check_equal, check_in, command, long_only, main, skip
from installs import PAGE
from manual import sections

NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]


def path_without(world: World, *names: str) -> pathlib.Path:
    """A directory for PATH with all programs of /usr/bin except these."""
    folder = world.folder / "bin"
    folder.mkdir()
    for program in pathlib.Path("/usr/bin").iterdir():
        if program.name not in names:
            (folder / program.name).symlink_to(program)
    return folder


def clone(world: World) -> pathlib.Path:
    if not (ROOT / ".git").exists():
        skip("this is no git checkout")
    command(["git", "clone", "-q", "--depth=1", f"file://{ROOT}", world.folder / "clone"])
    return world.folder / "clone"


@long_only
def test_plain_cmake_needs_no_ninja_ccache_or_lld(world: World) -> None:
    world.only_millrace()
    source, staged = clone(world), world.folder / "staged"
    variables = {**os.environ, "PATH": str(path_without(world, "ninja", "ccache", "ld.lld")), "DESTDIR": str(staged)}
    setup, configure, build, install = sections(PAGE)["Build with CMake"][0].splitlines()
    command(["sh", "-c", setup], cwd=source)
    command(["sh", "-c", configure], cwd=source, env=variables, timeout=300)
    command(
        ["sh", "-c", f"{build} --target millrace_fmt millrace_wire_messages"], cwd=source, env=variables, timeout=300
    )
    check_in("CMAKE_BUILD_TYPE:STRING=Release\n", (source / "build/CMakeCache.txt").read_text())
    flags = (source / "build/src/api/CMakeFiles/millrace_api.dir/flags.make").read_text()
    check("-O2" in flags and "-Wall" in flags and "-Werror" not in flags, f"the flags of a user's build:\n{flags}")
    check(not (source / "build/gen").exists(), "a plain build wrote to the directory that the presets share")
    check(not (source / "build/tests").exists(), "a plain build includes the tests")

    shutil.copy(world.millrace, source / "build/millrace")
    shutil.copy(f"{world.millrace}-table", source / "build/millrace-table")
    command(["sh", "-c", install.removeprefix("sudo ")], cwd=source, env=variables)
    check_in("kafka-topics.sh", command([staged / "usr/local/bin/millrace", "shim"]))
    check_in("millrace-table", command([staged / "usr/local/lib/millrace/millrace-table", "--version"]))


def test_the_build_installs_below_a_prefix(world: World) -> None:
    world.only_millrace()
    build, prefix = pathlib.Path(world.millrace).parent, world.folder / "prefix"
    if not (build / "cmake_install.cmake").exists():
        skip("the program is not in a build directory")
    command(["cmake", "--install", build, "--prefix", prefix], timeout=300)
    world.millrace = str(prefix / "bin/millrace")
    node = world.broker(schema_registry_enable="true")  # it starts only if it finds millrace-table
    check_in("1 brokers", command(["kcat", "-b", node.server, "-L", "-m", 60]))
    check_in("millrace-table", command([prefix / "lib/millrace/millrace-table", "--version"]))


def test_dev_lists_the_packages_that_it_cannot_install(world: World) -> None:
    world.only_millrace()
    shutil.copytree(ROOT / "tools/dev", world.folder / "tools/dev")
    programs = path_without(world, "sudo", "dpkg-query")
    (programs / "dpkg-query").symlink_to("true")  # reports no package as installed
    command(["chmod", "-R", "a+rX", world.folder])

    def dev_run() -> str:
        user = NOBODY if os.geteuid() == 0 else []
        words = [*user, "env", f"PATH={programs}", world.folder / "tools/dev/dev", "run"]
        code, _, errors = command(words, code=None, cwd=world.folder)
        check_equal(code, 1, f"the exit code after {errors}")
        return str(errors.splitlines()[-1])

    check_in("apt-get install g++ libboost", dev_run())
    (programs / "sudo").symlink_to("false")  # the user may not use it
    check_in("apt-get install g++ libboost", dev_run())
    (programs / "python3").unlink()
    check_in("apt-get install python3", dev_run())


if __name__ == "__main__":
    main()
