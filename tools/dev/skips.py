# tools/dev/skips.py: the tests that a run of ctest skipped, and whether each skip is expected.
"""A skip is a ctest that did not run, a `skipped NAME: REASON` line of the interop harness, or a skipped GoogleTest."""

import dataclasses
import fnmatch
import pathlib
import re
import xml.etree.ElementTree

EXPECTED = pathlib.Path(__file__).resolve().parents[2] / "tests/expected_skips.txt"
OF_HARNESS = re.compile(r"^skipped (\w+): (.*)$", re.M)
OF_GOOGLE_TEST = re.compile(r"([\w.]+):\d+: Skipped\n(.*)$", re.M)


@dataclasses.dataclass(frozen=True)
class Skip:
    test: str
    reason: str

    def __str__(self) -> str:
        return f"{self.test}: {self.reason}"


def skips_in(report: str) -> list[Skip]:
    """The skips in ctest's JUnit report, which must hold the whole output of tests that passed."""
    skips = []
    for test in xml.etree.ElementTree.fromstring(report).iterfind("testcase"):
        name, output = test.get("name", ""), test.findtext("system-out", "")
        if test.get("status") in ("notrun", "disabled"):
            skips.append(Skip(name, (output.strip().splitlines() or ["no reason given"])[-1]))
            continue
        found = OF_HARNESS.findall(output) + OF_GOOGLE_TEST.findall(output)
        skips += [Skip(f"{name} {case}", reason) for case, reason in found]
    return skips


def unexpected(skips: list[Skip], expected: str) -> list[Skip]:
    """Those that no line of `expected` matches. A line is a shell pattern for `TEST: REASON`."""
    patterns = [line for line in expected.splitlines() if line and not line.startswith("#")]
    return [skip for skip in skips if not any(fnmatch.fnmatchcase(str(skip), pattern) for pattern in patterns)]
