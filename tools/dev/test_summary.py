# tools/dev/test_summary.py: the last lines of `dev test`, from ctest's JUnit reports.
"""A GoogleTest program and an interop file count by their cases. Any other ctest counts as one case."""

import re
from xml.etree import ElementTree

import skips

SLOWEST = 5
OF_HARNESS = re.compile(r"^(\d+) passed, (\d+) failed, \d+ skipped$", re.M)


def case_counts(test: ElementTree.Element) -> tuple[int, int]:
    """Passed and failed. A program that failed has a failed case, even if it crashed before it could say so."""
    output, status = test.findtext("system-out", ""), test.get("status")
    passed, failed = int(status == "run"), 0
    if counted := OF_HARNESS.findall(output):
        passed, failed = map(int, counted[-1])
    elif counted := re.findall(r"^\[  PASSED  \] (\d+) test", output, re.M):
        passed, failed = int(counted[-1]), len(set(re.findall(r"^\[  FAILED  \] (\S+\.\S+)", output, re.M)))
    return passed, max(failed, int(status == "fail"))


def lines(reports: list[str]) -> list[str]:
    tests = [test for report in reports for test in ElementTree.fromstring(report).iterfind("testcase")]
    slowest = sorted(((float(test.get("time", 0)), test.get("name")) for test in tests), reverse=True)[:SLOWEST]
    counts = [case_counts(test) for test in tests]
    passed, failed = (sum(count[column] for count in counts) for column in (0, 1))
    skipped = sum(len(skips.skips_in(report)) for report in reports)
    return [
        "slowest tests:",
        *(f"{seconds:6.0f} s  {name}" for seconds, name in slowest),
        *(f"failed: {test.get('name')}" for test in tests if test.get("status") == "fail"),
        f"{passed} passed, {failed} failed, {skipped} skipped",
    ]
