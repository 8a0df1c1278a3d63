# tools/dev/binary_needs.py: the shared libraries and symbol versions that a program needs beyond the baseline.
"""The baseline is RHEL 9.0: glibc 2.34, the libstdc++ of GCC 11 and OpenSSL 3.0."""

import os
import pathlib
import re
import subprocess

LIBRARIES = re.compile(
    r"(libc|libm|libdl|libpthread|librt|libgcc_s|libstdc\+\+|ld-linux-[\w-]+)\.so\.\d+|lib(ssl|crypto)\.so\.3"
)
NEWEST = {"GLIBC": (2, 34), "GLIBCXX": (3, 4, 29), "CXXABI": (1, 3, 13), "GCC": (7, 0, 0), "OPENSSL": (3, 0, 0)}


def is_in_baseline(version: str) -> bool:
    """`version` is a symbol version such as GLIBC_2.34."""
    found = re.fullmatch(r"([A-Z]+)_([\d.]+)", version)
    return found is not None and tuple(map(int, found[2].split("."))) <= NEWEST.get(found[1], ())


def needs(program: pathlib.Path) -> tuple[list[str], list[str]]:
    """The libraries and the symbol versions that the dynamic linker must find."""
    command = ["readelf", "--wide", "--dynamic", "--version-info", str(program)]
    text = subprocess.check_output(command, text=True, env={**os.environ, "LC_ALL": "C"})
    return re.findall(r"\(NEEDED\).*\[(.+)\]", text), re.findall(r"Name: (\S+) +Flags:", text)


def beyond_baseline(program: pathlib.Path) -> list[str]:
    libraries, versions = needs(program)
    others = [library for library in libraries if not LIBRARIES.fullmatch(library)]
    return others + sorted({version for version in versions if not is_in_baseline(version)})
