# tools/dev/long_suite.py: `dev long`, the tests that take too long for CI.
"""Every part runs although an earlier one failed; the last lines say how each ended."""

import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import time
from collections.abc import Callable, Sequence

import releases
import resources

ROOT = pathlib.Path(__file__).resolve().parents[2]
DEV = str(ROOT / "tools/dev/dev")
PARTS = (
    "lint",
    "pins",
    "races",
    "asan",
    "spark",
    "chaos",
    "sweep",
    "ordinary",
    "variants",
    "releases",
    "installed",
    "seeds",
    "debian13",
    "arm64",
)
SEEDS = 2000
# The simulator's settings, and the share of the seeds that each gets.
SEED_KINDS = (
    ((), 0.35),
    (("--nodes", "3", "--shards", "any"), 0.35),
    (("--dedup", "--shards", "any"), 0.1),
    (("--nodes", "4", "--shards", "any"), 0.1),  # plans need a spare broker
    (("--nodes", "5"), 0.05),
    (("--secure",), 0.05),
)
SEEDS_A_PROCESS = 25
# From 500 seeds on, a run of --balancer, --repair, --tiered or --share fails unless it has exercised every episode.
BALANCER_SEEDS_A_PROCESS = 500
STEADY_HOURS = 24
# Under AddressSanitizer: every unit test, the fuzz harnesses, the simulator, and real nodes that get bad input.
ASAN_TESTS = "^(unit_|seeded_|sim_smoke|sim_cluster$|interop_0007|interop_0021|interop_0096)"
INSTALLED = "0195_installed"


def succeeds(*command: str) -> bool:
    return subprocess.run(command, cwd=ROOT, check=False).returncode == 0


def files_that_match(pattern: str) -> list[str]:
    scripts = sorted((ROOT / "tests/interop").glob("[0-9]*.py"))
    return [path.stem for path in scripts if re.search(pattern, path.read_text(), re.M)]


def files_with_variants() -> list[str]:
    """The interop files that run more with MILLRACE_LONG=1."""
    return files_that_match(r"\bif LONG\b|^@long_only$")


def variants_pass() -> bool:
    """The files, cases, repetitions and sizes that `dev test` leaves out."""
    files = files_with_variants() + re.findall(r"^\w+", (ROOT / "tests/interop/long_files.txt").read_text(), re.M)
    numbers = "|".join(sorted({name[:4] for name in files if name != INSTALLED}))
    commands = (
        ("env", "MILLRACE_LONG=1", DEV, "test", "--strict-skips", "--only", f"^interop_({numbers})_|_long$|^demo$"),
        (sys.executable, "tests/placement/brute_check.py", "--millrace", str(ROOT / "build/release/millrace")),
        (DEV, "fuzz", "60", "batch_decode_fuzz", "segment_recovery_fuzz"),
    )
    results = [succeeds(*command) for command in commands]
    return all(results)


def mixed_clusters_pass() -> bool:
    """With earlier releases. Those that their variables do not name are built."""
    programs = {name: os.environ.get(name) or releases.program(commit) for name, commit in releases.COMMITS.items()}
    variables = [f"{name}={path}" for name, path in programs.items()]
    numbers = "|".join(name[:4] for name in files_that_match(f'"({"|".join(programs)}) names '))
    tests = (DEV, "test", "--strict-skips", "--only", f"^interop_({numbers})_")
    return all(programs.values()) and succeeds("env", "MILLRACE_LONG=1", *variables, *tests)


def installed_passes() -> bool:
    """The package and the tarball under the unit's settings, and their upgrade from an earlier release."""
    name = "MILLRACE_RELEASED_PACKAGES"
    folder = os.environ.get(name) or releases.packages(releases.COMMITS["MILLRACE_RELEASED"])
    return bool(folder) and succeeds("env", f"{name}={folder}", DEV, "test", "--strict-skips", "--only", INSTALLED)


def seed_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """Arguments of the simulator that run each of `count` seeds from `first` on once."""
    runs: list[tuple[str, ...]] = []
    begin, share_so_far = first, 0.0
    for settings, share in SEED_KINDS:
        share_so_far += share
        end = first + round(count * share_so_far)
        runs += [
            (*settings, "--seeds", str(at), str(min(SEEDS_A_PROCESS, end - at)), "--quiet")
            for at in range(begin, end, SEEDS_A_PROCESS)
        ]
        begin = end
    return runs


def balancer_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """The same seeds with --balancer."""
    end, step = first + count, BALANCER_SEEDS_A_PROCESS
    return [("--balancer", "--seeds", str(at), str(min(step, end - at)), "--quiet") for at in range(first, end, step)]


def tiered_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """The same seeds with --tiered."""
    return [("--tiered", "--shards", "any", *run[1:]) for run in balancer_runs(first, count)]


def share_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """The same seeds with --share."""
    return [("--share", *run[1:]) for run in tiered_runs(first, count)]


def damage_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """The same seeds with --damage."""
    return [("--damage", *run[1:]) for run in tiered_runs(first, count)]


def recovery_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """The same seeds with --recovery."""
    return [("--recovery", *run[1:]) for run in tiered_runs(first, count)]


def mirror_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """The same seeds with --mirror."""
    return [("--mirror", *run[1:]) for run in tiered_runs(first, count)]


def repair_runs(first: int, count: int) -> list[tuple[str, ...]]:
    """The same seeds with --repair."""
    return [("--repair", *run[1:]) for run in balancer_runs(first, count)]


def seeds_pass(simulator: pathlib.Path, first: int, count: int) -> bool:
    print(f"seeds {first} to {first + count - 1}", flush=True)
    steady = ("--steady", str(STEADY_HOURS), "--seed", str(first))
    tables = ("--tables", "--seeds", str(first), str(count), "--quiet")
    runs: list[tuple[str, ...]] = [steady, tables, *recovery_runs(first, count)]
    for make_runs in (balancer_runs, repair_runs, tiered_runs, share_runs, damage_runs, mirror_runs, seed_runs):
        runs += make_runs(first, count)
    with concurrent.futures.ThreadPoolExecutor(resources.machine().jobs(resources.TEST_BYTES)) as pool:
        return all(list(pool.map(lambda run: succeeds(str(simulator), *run), runs)))


def run(parts: Sequence[str], seeds: Callable[[], bool]) -> bool:
    """Whether all of `parts` passed; `seeds` runs the part of that name."""
    steps: dict[str, Callable[[], bool]] = {
        "lint": lambda: succeeds(DEV, "lint"),
        "pins": lambda: succeeds(sys.executable, "tools/dev/pinned_arrow.py", "--check"),
        "races": lambda: succeeds(DEV, "races"),
        "asan": lambda: succeeds("env", "MILLRACE_LONG=1", DEV, "test", "--preset", "asan", "--only", ASAN_TESTS),
        "spark": lambda: all(
            [succeeds(DEV, "interop", "spark"), *(succeeds(DEV, "demo", name) for name in ("pipeline", "migrate"))]
        ),
        "chaos": lambda: all([succeeds(DEV, "chaos"), succeeds(DEV, "chaos", "--damage", "100")]),
        "sweep": lambda: succeeds(DEV, "sweep"),
        "ordinary": lambda: (
            succeeds(DEV, "build") and succeeds(sys.executable, "tests/chaos/ordinary.py", "--seconds", "4500")
        ),
        "variants": variants_pass,
        "releases": mixed_clusters_pass,
        "installed": installed_passes,
        "seeds": seeds,
        "debian13": lambda: succeeds(sys.executable, "tools/dev/long_debian13.py"),
        "arm64": lambda: succeeds(sys.executable, "tools/dev/long_arm64.py"),
    }
    lines, failed = [], 0
    for part in parts:
        began = time.monotonic()
        passed = steps[part]()
        failed += not passed
        lines.append(f"{'ok   ' if passed else 'FAIL '} {part} ({(time.monotonic() - began) / 60:.0f} min)")
    print(*lines, f"{len(parts) - failed} passed, {failed} failed", sep="\n")
    return failed == 0
