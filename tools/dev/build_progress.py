# tools/dev/build_progress.py: runs a build, and shows its progress and the remaining time.
"""Ninja counts steps, but a step takes between 0.1 and 100 seconds. Here each object counts by its source lines, and
the objects that are finished give the time that a line takes on this machine."""

import os
import pathlib
import re
import subprocess
import time

HEADER_LINES = 500  # reading the headers takes as long as so many lines of source
UNGROUPED_LINES = 1000  # mostly generated code, which does not exist before the build
SAMPLE_SHARE_MIN = 0.03  # an estimate from less of the build would mislead
STATUS = "[step] "
COMPILED = re.compile(r"Building CXX object (\S+)$", re.M)


def pending_work(folder: pathlib.Path, targets: list[str]) -> dict[str, int]:
    """The objects that are out of date, with their size in lines."""
    if not (folder / "build.ninja").exists():
        return {}
    # A dry run of build.ninja itself ends after the step that may regenerate that file.
    (folder / "dry_run.ninja").write_text("include build.ninja\n")
    command = ["ninja", "-n", "-f", "dry_run.ninja", *targets]
    steps = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False).stdout
    rule = r"^build \S*?(\w+\.cc) .*: CUSTOM_COMMAND (.*)$"
    groups = dict(re.findall(rule, (folder / "build.ninja").read_text(), re.M))

    def lines(output: str) -> int:
        sources = map(pathlib.Path, groups.get(pathlib.PurePath(output).stem, "").split())
        grouped = sum(path.read_bytes().count(b"\n") for path in sources if path.suffix == ".cc" and path.exists())
        return HEADER_LINES + (grouped or UNGROUPED_LINES)

    return {output: lines(output) for output in COMPILED.findall(steps)}


def step_seconds(folder: pathlib.Path) -> dict[str, float]:
    """How long each output took when it was last built."""
    rows = re.findall(r"^(\d+)\t(\d+)\t\d+\t(.*)\t", (folder / ".ninja_log").read_text(), re.M)
    return {output: (int(end) - int(start)) / 1000 for start, end, output in rows}


def seconds_left(work: dict[str, int], finished: dict[str, float], jobs: int, elapsed: float) -> float | None:
    total, done = sum(work.values()), sum(work[output] for output in finished)
    if done <= SAMPLE_SHARE_MIN * total:
        return None
    return max(0.0, sum(finished.values()) * total / done / jobs - elapsed)


def duration(seconds: float) -> str:
    return f"{seconds / 60:.0f} min" if seconds >= 90 else f"{seconds:.0f} s"


def progress_line(folder: pathlib.Path, work: dict[str, int], compiled: list[str], jobs: int, elapsed: float) -> str:
    # Ninja logs a step after it has printed it, so the newest one has no time yet.
    *earlier, newest = compiled
    seconds = step_seconds(folder) if earlier else {}
    left = seconds_left(work, {output: seconds[output] for output in earlier if output in seconds}, jobs, elapsed)
    percent = 100 * sum(work[output] for output in compiled) // sum(work.values())
    estimate = f", about {duration(left)} left" if left and percent < 100 else ""
    return f"[{percent:3} %] {duration(elapsed)}{estimate}: {pathlib.PurePath(newest).stem}"


def build(folder: pathlib.Path, targets: list[str], jobs: int) -> int:
    """Returns the exit code. The messages of compilers pass unchanged."""
    work, began = pending_work(folder, targets), time.monotonic()
    compiled: list[str] = []
    command = ["ninja", "-C", str(folder), "-j", str(jobs), *targets]
    variables = {**os.environ, "NINJA_STATUS": STATUS}
    if work:
        print(f"[  0 %] compiling {len(work)} objects, {jobs} at a time", flush=True)
    with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, text=True, errors="replace") as process:
        try:
            for line in process.stdout or ():
                if not line.startswith(STATUS):
                    print(line, end="", flush=True)
                elif (found := COMPILED.search(line)) and found[1] in work:
                    compiled.append(found[1])
                    print(progress_line(folder, work, compiled, jobs, time.monotonic() - began), flush=True)
            return process.wait()
        finally:
            process.terminate()  # after a signal; Ninja ends its compilers
