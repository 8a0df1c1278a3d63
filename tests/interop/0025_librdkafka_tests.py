#!/usr/bin/env python3
# tests/interop/0025_librdkafka_tests.py: librdkafka's own tests of groups and transactions.
"""The test program of the librdkafka that is installed, from Debian's source of it, against three nodes; and the
newest librdkafka, which knows the new group protocol, in Python."""
import contextlib
import fcntl
import hashlib
import importlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

from harness import HERE, Failure, check, check_in, check_equal, command, die_with_parent, main

clusters = importlib.import_module("0012_cluster")

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "millrace/librdkafka"
# What its ./configure would find out, as far as the tests ask.
CONFIG = {"WITH_SOCKEM": 1, "HAVE_STRNDUP": 1, "HAVE_STRCASESTR": 1, "HAVE_GETRUSAGE": 1,
          "HAVE_PTHREAD_SETNAME_GNU": 1}
# Those of groups and transactions, by number; in the second, parts of their names.
WHOLE = ("0018", "0019", "0022", "0029", "0030", "0045", "0050", "0051", "0056", "0061", "0083", "0084",
         "0089", "0093", "0099", "0112", "0118", "0122", "0130", "0132")
PARTS = {
    "0081": ("DeleteGroups with main", "ListConsumerGroups with main", "DescribeConsumerGroups with main",
             "DeleteConsumerGroupOffsets with main", "AlterConsumerGroupOffsets with main",
             "ListConsumerGroupOffsets with main"),
    "0102": ("do_test_fenced_member",),
    "0103": ("do_test_basic_producer_txn", "do_test_consumer_producer_txn", "do_test_fenced_txn",
             "do_test_fatal_idempo_error", "do_test_empty_txn", "do_test_wmark"),
    "0113": ("a_assign_tests", "b_subscribe", "c_subscribe", "d_change", "e_change", "f_assign", "g_incremental",
             "k_add_partition", "l_unsubscribe", "m_unsubscribe", "s_subscribe", "t_max_poll", "v_commit", "x_incremental"),
    "0137": ("do_test_consume_batch_with_seek",),  # apart: it fails twice over, which ends all beside it
}
CLOSE_HANGS = "deletes a topic: up to librdkafka 2.1.0 closing the consumer may then hang"
NOT_RUN = {
    "0026, 0033, 0091": "take a minute each",
    "0045 (noautocreate)": "needs Kafka's scripts",
    "0098": "starts 16 JVMs; 0010 has Java's producers",
    "0101, 0104": "fetching from followers is 0015's",
    "0102 (rebalance)": "sleeps exactly until a session ends, and wants to be first then",
    "0103 (misuse)": "wants an answer from its own thread within a millisecond",
    "0105, 0106, 0116, 0117, 0120": "librdkafka against its own fake broker",
    "0107": CLOSE_HANGS,
    "0113 h, i, j, n": CLOSE_HANGS,
    "0113 o": "needs Kafka's scripts",
    "0113 u": "takes minutes",
    "0129": "makes segments of 20 kB, which Kafka 4 refuses too",
}
# Tests that now and then lose a race with themselves, by what their source says. They get one more run, alone.
RACES = {
    "DescribeConsumerGroups with main": "waits for the end of a session exactly as long as the session lasts",
    "0061": "statistics from before a message may be handed out after it",
    "b_subscribe": "counts how often members are assigned; when a heartbeat is late it is once more, and it waits for ever",
    "x_incremental": "asks one broker for a topic that another made 15 ms ago",
    "do_test_consume_batch_with_seek": "seeks in one thread while another reads, and wants the seek to be first",
}
SECONDS = 150
NEWEST = "2.16.2"  # of confluent-kafka, which brings its librdkafka along


@contextlib.contextmanager
def locked(folder):
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def where(version):
    """The address and suite from which apt has that version."""
    for update in (False, True):  # a machine may have packages but no lists of them
        if update:
            command(["apt-get", "-q", "update"], timeout=400)
        for line in command(["apt-cache", "madison", "librdkafka-dev"]).splitlines():
            _, found, origin = line.split("|")
            if found.strip() == version:
                return origin.split()[:2]
    raise Failure(f"apt does not know where librdkafka {version} came from")


def source():
    """The source of the installed library; apt checks its signature. Nothing of apt's own is changed."""
    version = command(["dpkg-query", "-W", "-f", "${source:Version}", "librdkafka-dev"])
    folder = CACHE / version
    with locked(folder):
        if not (folder / "ready").exists():
            place, suite = where(version)
            for name in ("lists/partial", "cache/archives/partial"):
                (folder / name).mkdir(parents=True, exist_ok=True)
            (folder / "sources.list").write_text(f"deb-src {place} {' '.join(suite.split('/'))}\n")
            apt = ["apt-get", "-q", "-o", f"Dir::Etc::sourcelist={folder}/sources.list",
                   "-o", "Dir::Etc::sourceparts=/dev/null", "-o", f"Dir::State::lists={folder}/lists",
                   "-o", f"Dir::Cache={folder}/cache"]
            command([*apt, "update"], timeout=400)
            command([*apt, "source", "--download-only", f"librdkafka={version}"], timeout=120, cwd=folder)
            command(["tar", "-x", "--strip-components=1", "-f", *folder.glob("*.orig.tar.*")], cwd=folder)
            shutil.rmtree(folder / "lists")
            (folder / "ready").touch()
    return folder


def runner(numbers):
    """Its test program with the tests of these numbers; the others are only named there."""
    folder = source()
    files = sorted(path for path in (folder / "tests").iterdir()
                   if re.match(rf"({'|'.join(numbers)})-.*\.c(pp)?$", path.name))
    common = ["test.c", "rusage.c", "testcpp.cpp", "sockem.c", "sockem_ctrl.c",
              "../src/tinycthread.c", "../src/tinycthread_extra.c", "../src/rdlist.c"]
    flags = ["-O0", "-w", "-pthread", *(f"-D{name}={value}" for name, value in CONFIG.items()), "-I../src", "-I../src-cpp"]
    program = CACHE / f"runner-{hashlib.sha256(repr((folder, files, flags)).encode()).hexdigest()[:16]}"
    with locked(CACHE):
        if program.exists():
            return program
        (folder / "config.h").touch()
        named = re.findall(r"^_TEST_DECL\((\w+)\);", (folder / "tests/test.c").read_text(), re.M)
        rest = folder / "tests/rest.c"
        rest.write_text("".join(f"__attribute__((weak)) int main_{name}(int c, char** v) {{ return 1; }}\n"
                                for name in named))
        sources = [folder / "tests" / name for name in common] + files + [rest]
        objects = folder / "objects"
        shutil.rmtree(objects, ignore_errors=True)
        objects.mkdir()
        for compiler, ending in (("gcc", ".c"), ("g++", ".cpp")):
            command([compiler, *flags, *(f"-I{folder}/{part}" for part in ("src", "src-cpp", "tests")), "-c",
                     *(path.resolve() for path in sources if path.suffix == ending)], cwd=objects, timeout=200)
        command(["g++", "-rdynamic", "-pthread", "-o", program.with_suffix(".new"), *sorted(objects.iterdir()),
                 "-lrdkafka++", "-lrdkafka", "-ldl"], timeout=60)
        shutil.rmtree(objects)
        program.with_suffix(".new").rename(program)
    return program


class Run:
    """One process of the program: some tests, or one part of one."""

    def __init__(self, world, program, numbers, part=None, last=False):
        self.world, self.program, self.numbers, self.part, self.last = world, program, numbers, part, last
        self.name = f"{part or 'whole'}{' again' if last else ''}"
        self.report, self.output = world.folder / f"{self.name}.json", world.folder / f"{self.name}.out"
        environment = {**os.environ, "TESTS": ",".join(numbers), "TEST_REPORT": str(self.report),
                       **({"SUBTESTS": part} if part else {})}
        # -L, -K: without tests that need no broker or are known to fail; -p: all of them at once.
        with self.output.open("wb") as output:
            self.process = subprocess.Popen([program, "-V", "4.3.1", "-L", "-K", f"-p{len(WHOLE)}"], cwd=world.folder,
                                            env=environment, stdin=subprocess.DEVNULL, stdout=output,
                                            stderr=subprocess.STDOUT, preexec_fn=die_with_parent)
        world.at_end(self.process.kill)

    def results(self):
        """The numbers of the tests that ran, all of which passed."""
        try:
            self.process.wait(SECONDS)
        except subprocess.TimeoutExpired:
            self.process.kill()
            if self.part in RACES and not self.last:
                return self.again([self.part], self.numbers)
            raise Failure(f"{self.name} does not end:\n{self.output.read_text(errors='replace')[-3000:]}") from None
        text = self.output.read_text(errors="replace")
        check(self.report.exists(), f"{self.name}: no report:\n{text[-3000:]}")
        states = {name: test["state"] for name, test in json.loads(self.report.read_text())["tests"].items()
                  if name != "<MAIN>" and test["state"] not in ("SKIPPED", "DNS")}
        ran = {name[:4] for name in states}
        failed = sorted({name[:4] for name, state in states.items() if state != "PASSED"})
        lost = [self.part] if failed and self.part else failed
        if failed and not self.last and set(lost) <= set(RACES):
            self.again(lost, failed)
            return ran
        failures = re.findall(r"^.*### Test .*$(?:\n.*$){3}", text, re.M)
        check(not failed, f"{self.name}: {states}\n{''.join(failures)[:3000]}")
        check(ran and (self.part is None or "PASS (" in text), f"{self.name} did not run")
        return ran

    def again(self, lost, numbers):
        for name in lost:
            print(f"again, by itself: {name}: {RACES[name]}")
        return Run(self.world, self.program, numbers, self.part, last=True).results()


def newest_python():
    """A Python with the newest librdkafka."""
    folder = CACHE / f"python-{NEWEST}"
    with locked(folder):
        if not (folder / "ready").exists():
            command([sys.executable, "-m", "venv", "--clear", folder / "venv"], timeout=400)
            command([folder / "venv/bin/pip", "install", "-q", f"confluent-kafka=={NEWEST}"], timeout=200)
            (folder / "ready").touch()
    return folder / "venv/bin/python3"


def newest(server):
    """Starts librdkafka/members.py, which ends with "done"."""
    return subprocess.Popen([newest_python(), HERE / "librdkafka/members.py", server],
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            preexec_fn=die_with_parent)


def test_groups_and_transactions(world):
    program = runner([*WHOLE, *PARTS])
    # Several tests rely on the delay that Kafka has unless told otherwise.
    cluster = clusters.Cluster(world, group_initial_rebalance_delay_ms=3000, num_partitions=4, default_replication_factor=3, offsets_topic_num_partitions=3,
                               offsets_topic_replication_factor=3, transaction_state_log_num_partitions=3,
                               transaction_state_log_replication_factor=3, transaction_state_log_min_isr=2,
                               group_consumer_heartbeat_interval_ms=500, group_consumer_min_heartbeat_interval_ms=500)
    python = newest(cluster.server)
    world.at_end(python.kill)
    # Unless told not to, librdkafka seeds the random numbers of topic and group names with the millisecond of its start:
    # of so many processes two would share a group.
    (world.folder / "test.conf").write_text(f"bootstrap.servers={cluster.server}\nenable.random.seed=false\n")
    runs = [Run(world, program, WHOLE)]
    runs += [Run(world, program, [number], part) for number, parts in PARTS.items() for part in parts]
    passed = [run.results() for run in runs]
    check_in("done", python.communicate(timeout=SECONDS)[0], "what the newest librdkafka says")
    for name, why in NOT_RUN.items():
        print(f"not run: {name}: {why}")
    check_equal(passed[0], set(WHOLE), "tests that ran")
    print(f"librdkafka's own tests: {len(passed[0])} passed, and {len(passed) - 1} parts of {len(PARTS)} more")


if __name__ == "__main__":
    main()
