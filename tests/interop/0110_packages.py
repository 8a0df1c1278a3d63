#!/usr/bin/env python3
# tests/interop/0110_packages.py: one program in three packages, for Debian 12, Debian 13 and RHEL 9.
"""What the program needs of the system, what the packages contain, and their installation in Debian 13."""

import pathlib
import re
import shutil
import sys

from containers import SUITE, make_package
from harness import ROOT, World, check, check_equal, check_in, command, long_only, main, skip
from installs import PAGE, Machine, check_installation, check_upgrade_and_removal, for_this_processor
from manual import sections

sys.path.insert(0, str(ROOT / "tools/dev"))
import binary_needs

# Source packages of the code in the program.
LICENSED = (
    "cli11 fmtlib libunistring libzstd lz4 nlohmann-json3 node-preact pcre2 protobuf pugixml re2 snappy spdlog xxhash "
    "yaml-cpp zlib"
)
BASE_SYSTEM = """Name: base-system
Version: 9
Release: 0
Summary: Stands in for the packages of a base system
License: none
Provides: /bin/sh /usr/sbin/useradd rtld(GNU_HASH) {provides}
%description
%files
"""


def skip_unless_portable(world: World) -> None:
    world.only_millrace()
    if SUITE != "bookworm":
        skip("only a program built on Debian 12 runs on older systems")


def test_the_program_needs_no_more_than_rhel_9_has(world: World) -> None:
    skip_unless_portable(world)
    libraries, versions = binary_needs.needs(pathlib.Path(world.millrace))
    check({"libc.so.6", "libstdc++.so.6", "libssl.so.3"} <= set(libraries), f"readelf found only {libraries}")
    check({"GLIBC_2.34", "OPENSSL_3.0.0"} <= set(versions), f"readelf found only {versions}")
    check_equal(binary_needs.beyond_baseline(pathlib.Path(world.millrace)), [], "what RHEL 9 lacks")
    for version in ("GLIBC_2.35", "GLIBC_ABI_DT_RELR", "GLIBCXX_3.4.30", "OPENSSL_3.2.0", "ZLIB_1.2.9"):
        check(not binary_needs.is_in_baseline(version), f"{version} passes for the baseline")
    check_in("libcurl.so.4", binary_needs.beyond_baseline(pathlib.Path(shutil.which("curl"))))


def test_the_page_names_the_packages_that_dev_builds(world: World) -> None:
    world.only_millrace()
    if pathlib.Path(world.millrace) != ROOT / "build/release/millrace":
        skip("dev package packs only build/release")
    (block,) = sections(PAGE)["Build the packages"]
    built = re.findall(
        r"built build/release/(\S+)", command(["sh", "-c", f"exec 2>&1; {block}"], cwd=ROOT, timeout=500)
    )
    check_equal(len(built), 5, "packages")
    for name in built:
        check_in(name, for_this_processor((ROOT / PAGE).read_text()), PAGE)


@long_only
def test_the_deb_in_debian_13(world: World) -> None:
    machine = Machine(world, "trixie")
    check_installation(machine, "DEB", make_package(world))


def check_documents(folder: pathlib.Path) -> None:
    for name in ("index.md", *(page.name for page in ROOT.glob("docs/*.md"))):
        for link in re.findall(r"\]\(([\w./-]+)[#)]", (folder / name).read_text()):
            check(".." not in link and (folder / link).exists(), f"the installed {name} links to {link}")
    notice = (folder / "copyright").read_text()
    for name in (*LICENSED.split(), "Apache-2.0", "LGPL-3", "GPL-3"):
        check_in(f"licenses/{name}", notice, "copyright")
        check_in("copyright", (folder / "licenses" / name).read_text().lower(), f"licenses/{name}")


def check_table(machine: Machine, prefix: str) -> None:
    """The installed worker runs without the build's Arrow, which this system does not have."""
    folder = f"{prefix}/lib/millrace"
    # This system has no /proc, from which the loader would learn the program's $ORIGIN.
    check_in("millrace-table", machine("env", f"LD_ORIGIN_PATH={folder}", f"{folder}/millrace-table", "--version"))
    check_in("Apache Arrow", machine("cat", f"{prefix}/share/doc/millrace-table/arrow/NOTICE.txt"))


def test_the_tarball_in_debian_13(world: World) -> None:
    machine, package = Machine(world, "trixie"), make_package(world, generator="TGZ")
    node = check_installation(machine, "TGZ", package)
    check_documents(machine.root / "usr/local/share/doc/millrace")
    check_table(machine, "/usr/local")
    script = f"/tmp/{package.name.removesuffix('.tar.gz')}/install.sh"
    for words, problem in (
        (f"{script} --purge", "unknown arguments"),
        (f"setpriv --reuid=65534 {script}", "install.sh needs root"),
        (f"trap 'rm /usr/bin/millrace' EXIT; touch /usr/bin/millrace; {script}", "Millrace is already installed"),
        (f"trap 'mv /usr/local/etc/millrace /etc' EXIT; mv /etc/millrace /usr/local/etc; {script}", "an installation"),
    ):
        code, _, errors = machine("sh", "-c", words, code=None)
        check_equal(code, 2, f"the exit code of {words}")
        check_in(f"error: {problem}", errors)
    check_upgrade_and_removal(machine, "TGZ", node)


@long_only
def test_the_tarball_in_debian_12(world: World) -> None:
    skip_unless_portable(world)
    machine = Machine(world, "bookworm")
    machine.shell("apt-get update; apt-get install libssl3")
    check_installation(machine, "TGZ", make_package(world, generator="TGZ"))


def test_the_rpm_on_a_system_with_only_the_baseline(world: World) -> None:
    """Debian 13 with rpm, whose database provides only libraries and symbol versions that RHEL 9 has."""
    skip_unless_portable(world)
    machine, package = Machine(world, "trixie"), make_package(world, generator="RPM")
    worker = make_package(world, generator="RPM", table=True)
    listed = command(["rpm", "-qp", "--requires", package, worker])
    required = re.findall(r"^((\S+?)\((\S*)\)\(64bit\))$", listed, re.M)
    check_in("libssl.so.3", [library for _, library, _ in required], "the package's requirements")
    provides = [
        whole
        for whole, library, version in required
        if binary_needs.LIBRARIES.fullmatch(library) and (not version or binary_needs.is_in_baseline(version))
    ]
    (machine.root / "tmp/base.spec").write_text(BASE_SYSTEM.format(provides=" ".join(provides)))
    machine.shell("apt-get update; apt-get install rpm; rpmbuild -bb -D '_topdir /tmp/base' base.spec")
    machine.shell("rpm --install base/RPMS/*/*.rpm")
    node = check_installation(machine, "RPM", package)
    check_documents(machine.root / "usr/share/doc/millrace")
    shutil.copy(worker, machine.root / "tmp")
    machine.shell(f"rpm --install {worker.name}")
    check_table(machine, "/usr")
    machine.shell("rpm --erase millrace-table")
    check_upgrade_and_removal(machine, "RPM", node)


if __name__ == "__main__":
    main()
