#!/usr/bin/env python3
# tests/unit/dev/build_test.py: job counts, the remaining time of a build, and packages with services.
import contextlib
import io
import pathlib
import shutil
import sys
import tempfile
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools/dev"))
import build_progress
import packages
import resources

GB = 10**9
NINJA = """rule CUSTOM_COMMAND
  command = cat $in >$out
rule compile
  command = ! grep wrong $in && cp $in $out
  description = Building CXX object $out
build a_0.cc | alias: CUSTOM_COMMAND {0}/long.cc
build b_0.cc | other: CUSTOM_COMMAND {0}/short.cc
build a_0.cc.o: compile a_0.cc
build b_0.cc.o: compile b_0.cc
"""


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(str(text))


class Resources(InFolder):
    def machine(self, files):
        self.write({"proc/meminfo": "MemTotal: 70000000 kB\nMemAvailable:   62500000 kB\n", **files})
        with mock.patch("os.sched_getaffinity", return_value=set(range(16))):
            return resources.machine(self.folder)

    def test_without_cgroups(self):
        self.assertEqual(self.machine({}), resources.Machine(16, 64 * GB))

    def test_the_limits_of_an_ancestor_in_version_2(self):
        files = {
            "proc/self/cgroup": "0::/pod/job\n",
            "sys/fs/cgroup/pod/job/cpu.max": "max 100000",
            "sys/fs/cgroup/pod/job/memory.max": "max",
            "sys/fs/cgroup/pod/cpu.max": "250000 100000",
            "sys/fs/cgroup/pod/memory.max": 8 * GB,
            "sys/fs/cgroup/pod/memory.stat": f"anon {GB}\nfile {5 * GB}\nanon_thp {GB}\n",
        }
        self.assertEqual(self.machine(files), resources.Machine(3, 7 * GB))

    def test_a_container_in_version_1_has_its_cgroup_at_the_top(self):
        files = {
            "proc/self/cgroup": "4:memory:/docker/1\n2:cpu,cpuacct:/docker/1\n",
            "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": 200000,
            "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": 100000,
            "sys/fs/cgroup/memory/memory.limit_in_bytes": 4 * GB,
        }
        self.assertEqual(self.machine(files), resources.Machine(2, 4 * GB))

    def test_compilers_fit_into_memory(self):
        for cores, free, jobs in ((2, 3.7, 2), (2, 3, 1), (16, 7.5, 4), (2, 20, 2), (4, 1, 1)):
            self.assertEqual(resources.Machine(cores, int(free * GB)).jobs(resources.COMPILER_BYTES), jobs)


class Progress(InFolder):
    def test_the_remaining_time_follows_the_speed_so_far(self):
        work = {"tiny": 10, "small": 990, "large": 9000}
        self.assertIsNone(build_progress.seconds_left(work, {"tiny": 1}, 2, 1))
        self.assertEqual(build_progress.seconds_left(work, {"tiny": 1, "small": 9}, 2, 9), 41)
        self.assertEqual(build_progress.seconds_left(work, {"tiny": 2, "small": 18}, 2, 18), 82)

    @unittest.skipUnless(shutil.which("ninja"), "Ninja is not installed")
    def test_objects_count_by_their_lines_and_errors_are_shown(self):
        self.write({"build.ninja": NINJA.format(self.folder), "long.cc": "\n" * 2000, "short.cc": "wrong\n"})
        self.assertEqual(build_progress.pending_work(self.folder, []), {"a_0.cc.o": 2500, "b_0.cc.o": 501})
        with contextlib.redirect_stdout(io.StringIO()) as output:
            codes = [build_progress.build(self.folder, [target], 1) for target in ("a_0.cc.o", "b_0.cc.o")]
        self.assertEqual(codes, [0, 1])
        self.assertRegex(output.getvalue(), r"(?s)\[100 %\] .* a_0.cc\n.*FAILED.*\nwrong\n")


class Packages(unittest.TestCase):
    def test_a_service_is_never_installed(self):
        with (
            mock.patch("shutil.which", return_value="apt-get"),
            mock.patch("packages.missing", return_value=["kcat", "krb5-kdc", "prometheus"]),
            mock.patch("packages.unpack", side_effect=[False, False, True, True]) as unpack,
            mock.patch("packages.install") as install,
        ):
            packages.ensure("test", say=lambda _: None)
        self.assertEqual(install.call_args.args[0], ["kcat"])
        self.assertEqual(unpack.call_count, 4)


if __name__ == "__main__":
    unittest.main()
