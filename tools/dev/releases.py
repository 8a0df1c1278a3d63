# tools/dev/releases.py: builds earlier releases from this clone's history, for the tests of mixed clusters.
import pathlib
import subprocess

import build_progress
import resources

ROOT = pathlib.Path(__file__).resolve().parents[2]
# The variables in which the interop tests expect the programs.
COMMITS = {"MILLRACE_RELEASED": "6c73c76", "MILLRACE_BEFORE_PLANS": "449113b", "MILLRACE_1_0_0": "1100b57"}


def program(commit: str) -> pathlib.Path | None:
    """build/releases/COMMIT/millrace, which is built unless it is there. None if that fails."""
    folder = ROOT / "build/releases" / commit
    binary, source = folder / "millrace", folder / "source"
    if binary.exists():
        return binary
    source.mkdir(parents=True, exist_ok=True)
    archive = str(folder / "source.tar")
    for command in (
        ["git", "-C", str(ROOT), "archive", "--output", archive, commit],
        ["tar", "--extract", "--file", archive],
        ["tools/dev/dev", "setup", "--minimal"],
        ["cmake", "--preset", "release", "-Wno-dev", "--log-level=WARNING"],
    ):
        if subprocess.run(command, cwd=source, check=False).returncode != 0:
            return None
    build = source / "build/release"
    target = "programs" if (source / "src/worker").is_dir() else "millrace"  # schemas need the worker
    if build_progress.build(build, [target], resources.compilers(build)) != 0:
        return None
    binary.symlink_to(build / "millrace")
    return binary


def packages(commit: str) -> pathlib.Path | None:
    """The folder with that release's Debian packages, which are built unless they are there. None if that fails."""
    source = ROOT / "build/releases" / commit / "source"
    folder = source / "build/release"
    if not any(folder.glob("millrace-table_*.deb")):
        command = ["tools/dev/dev", "package", "deb"]
        if not program(commit) or subprocess.run(command, cwd=source, check=False).returncode != 0:
            return None
    return folder
