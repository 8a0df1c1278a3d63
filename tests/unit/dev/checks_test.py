#!/usr/bin/env python3
# tests/unit/dev/checks_test.py: the project's checks fail when they did not check.
import pathlib
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools/dev"))
import lint
import long_suite
import skips
import test_summary

IN_A_LIBRARY = "/usr/include/x.h:1:2: error: null [clang-analyzer-core.NullDereference,-warnings-as-errors]\n"

REPORT = """<testsuite>
<testcase name="lint" status="notrun"><skipped/><system-out>lint: no history
</system-out></testcase>
<testcase name="interop_1" status="run"><system-out>ok    test_a (0.1 s)
skipped test_b: nothing can be mounted
</system-out></testcase>
<testcase name="unit_net" status="run"><system-out>/src/pages_test.cc:49: Skipped
tmpfs
[  SKIPPED ] 1 test.
</system-out></testcase>
</testsuite>"""

TEST_FILE = """import sys
sys.path.insert(0, {folder!r})
from harness import main, skip
def test_runs(world): pass
def test_cannot_run(world): skip("no disk")
def test_only_millrace(world): world.only_millrace("no such command")
main()
"""


class Lint(unittest.TestCase):
    def test_a_clang_tidy_that_died_found_nothing_out(self):
        for code, output in ((-9, ""), (139, IN_A_LIBRARY), (1, ""), (127, "not found")):
            self.assertFalse(lint.tidy_passed(code, output), (code, output))

    def test_only_the_analyzer_in_another_library_is_excused(self):
        self.assertTrue(lint.tidy_passed(0, ""))
        self.assertTrue(lint.tidy_passed(1, IN_A_LIBRARY))
        self.assertFalse(lint.tidy_passed(1, IN_A_LIBRARY + "src/a.cc:1:2: error: slow [performance-x]\n"))
        self.assertFalse(lint.tidy_passed(1, "/usr/include/x.h:1:2: error: no type [clang-diagnostic-error]\n"))
        self.assertFalse(lint.tidy_passed(1, IN_A_LIBRARY + "error: unknown argument [clang-diagnostic-error]\n"))


class Skips(unittest.TestCase):
    def test_skips_of_all_three_kinds_are_found(self):
        found = [str(skip) for skip in skips.skips_in(REPORT)]
        self.assertEqual(
            found,
            ["lint: lint: no history", "interop_1 test_b: nothing can be mounted", "unit_net pages_test.cc: tmpfs"],
        )

    def test_a_skip_is_expected_by_its_test_and_its_reason(self):
        left = skips.unexpected(skips.skips_in(REPORT), "# lint*\n\ninterop_1 *: nothing *\nunit_net *: other")
        self.assertEqual([skip.test for skip in left], ["lint", "unit_net pages_test.cc"])

    def test_the_harness_counts_skips_apart(self):
        with tempfile.NamedTemporaryFile("w", suffix=".py") as script:
            script.write(TEST_FILE.format(folder=str(ROOT / "tests/interop")))
            script.flush()
            output = subprocess.check_output([sys.executable, script.name, "--broker", "kafka"], text=True)
        self.assertEqual(output.splitlines()[-1], "1 passed, 0 failed, 2 skipped")
        self.assertEqual(skips.OF_HARNESS.findall(output)[0], ("test_cannot_run", "no disk"))


class Summary(unittest.TestCase):
    def test_cases_are_counted_and_a_crash_is_a_failure(self):
        tests = (
            ("unit_a", "fail", 2, "[  FAILED  ] A.B (1 ms)\n[  PASSED  ] 7 tests.\n[  FAILED  ] A.B\n"),
            ("unit_b", "fail", 1, "Segmentation fault"),
            ("interop_1", "fail", 30, "skipped test_c: no disk\n3 passed, 2 failed, 1 skipped\n"),
            ("sim", "run", 9, ""),
        )
        row = '<testcase name="{}" status="{}" time="{}"><system-out>{}</system-out></testcase>'
        lines = test_summary.lines([f"<testsuite>{row.format(*test)}</testsuite>" for test in tests])
        self.assertEqual([line.split()[-1] for line in lines[1:5]], ["interop_1", "sim", "unit_a", "unit_b"])
        self.assertEqual(lines[-2:], ["failed: interop_1", "11 passed, 4 failed, 1 skipped"])


class LongSuite(unittest.TestCase):
    def test_every_seed_runs_once(self):
        modes = (
            long_suite.seed_runs,
            long_suite.balancer_runs,
            long_suite.tiered_runs,
            long_suite.share_runs,
            long_suite.repair_runs,
        )
        for count in (1, 7, 2000):
            for make_runs in modes:
                runs = [(int(run[-3]), int(run[-2])) for run in make_runs(500, count)]
                self.assertEqual([at + i for at, seeds in runs for i in range(seeds)], list(range(500, 500 + count)))


if __name__ == "__main__":
    unittest.main()
