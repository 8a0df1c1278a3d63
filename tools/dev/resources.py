# tools/dev/resources.py: the cores and memory that this process may use, and the job counts that follow from them.
import dataclasses
import math
import os
import pathlib
import re
from collections.abc import Iterator

MB = 1_000_000
# The most memory that one job takes.
COMPILER_BYTES = 1800 * MB
SANITIZING_COMPILER_BYTES = 2 * COMPILER_BYTES
TEST_BYTES = 800 * MB
# Tests wait for elections and timeouts more than half of their time.
TESTS_PER_CORE = 3


@dataclasses.dataclass(frozen=True)
class Machine:
    cores: int
    free_bytes: int

    def jobs(self, bytes_each: int, per_core: int = 1) -> int:
        return max(1, min(self.cores * per_core, self.free_bytes // bytes_each))


def text_of(path: pathlib.Path) -> str:
    try:
        return path.read_text()
    except OSError:
        return ""


def numbers_in(folder: pathlib.Path, *names: str) -> list[int]:
    """Without "max" and -1, which stand for no limit."""
    return [int(word) for name in names for word in text_of(folder / name).split() if word.isdigit()]


def cgroups(root: pathlib.Path, controller: str) -> Iterator[pathlib.Path]:
    """The folders of the process's cgroup and of its ancestors, in versions 1 and 2."""
    for line in text_of(root / "proc/self/cgroup").splitlines():
        _, controllers, name = line.split(":", 2)
        if not controllers or controller in controllers.split(","):
            own = pathlib.PurePath(name.lstrip("/"))
            yield from (root / "sys/fs/cgroup" / controllers / path for path in (own, *own.parents))


def allowed_cores(root: pathlib.Path) -> int:
    limits = [len(os.sched_getaffinity(0))]
    for folder in cgroups(root, "cpu"):
        quota = numbers_in(folder, "cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us")
        if len(quota) == 2:
            limits.append(math.ceil(quota[0] / quota[1]))
    return min(limits)


def free_bytes(root: pathlib.Path) -> int:
    """The page cache counts as free."""
    limits = [int(kib) * 1024 for kib in re.findall(r"MemAvailable: +(\d+)", text_of(root / "proc/meminfo"))]
    for folder in cgroups(root, "memory"):
        used = re.findall(r"^(?:anon|shmem|total_rss) (\d+)", text_of(folder / "memory.stat"), re.M)
        for limit in numbers_in(folder, "memory.max", "memory.high", "memory.limit_in_bytes"):
            limits.append(limit - sum(map(int, used)))
    return min(limits, default=0)


def machine(root: pathlib.Path = pathlib.Path("/")) -> Machine:
    return Machine(allowed_cores(root), free_bytes(root))


def compilers(build: pathlib.Path) -> int:
    """For a configured build directory. CMAKE_BUILD_PARALLEL_LEVEL replaces the count."""
    chosen = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL", "")
    if chosen.isdigit() and int(chosen) > 0:
        return int(chosen)
    sanitizes = re.search(r"^MILLRACE_SANITIZE:\w+=\w", text_of(build / "CMakeCache.txt"), re.M)
    return machine().jobs(SANITIZING_COMPILER_BYTES if sanitizes else COMPILER_BYTES)


def tests_at_once() -> int:
    return machine().jobs(TEST_BYTES, TESTS_PER_CORE)
