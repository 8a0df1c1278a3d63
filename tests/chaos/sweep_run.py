# tests/chaos/sweep_run.py: one start of a saved cluster with damaged files, and all that a client then sees.
"""A run has a process of its own, and so may change the saved truth and the environment."""

import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import subprocess

from harness import Failure, check, command
from sweep_client import METADATA, UNAVAILABLE, Client, Problem
from sweep_faults import FAULTS, Target, preloaded
from sweep_files import part_of, restore
from sweep_fixture import CLEANED_FIRST, CLEANER_ON, COMPACTED, LONG_WRITER, PLAIN, TIERED, TOPICS, WRITER, new_cluster
from sweep_plan import STORE

ROUTINE_LINE = re.compile(r"\[[^]]*\] (I|INFO) ")
SECOND_LOOK_SECONDS = 2


@dataclasses.dataclass
class End:
    """Of a node that ended by itself, or badly when it was stopped."""

    node: int
    code: int
    complaints: list[str]  # its log without the routine lines

    @property
    def is_crash(self):
        return self.code < 0 or self.code > 128

    def names(self, trial):
        """The last complaint that names the trial's file, or None."""
        folder, _, file = trial.path.rpartition("/")
        # The folder t-1 is not named by a line about t-15.
        parts = [re.compile(rf"{re.escape(part)}(?!\d)") for part in (folder, file or f"node{self.node}/data")]
        return next((line for line in reversed(self.complaints) if all(part.search(line) for part in parts)), None)


@dataclasses.dataclass
class Observed:
    damage: dict[str, str]  # by the trial's name
    problems: list[Problem]
    ends: list[End]
    healthy: bool | None  # before the damaged node was stopped; None for Apache Kafka
    kept: str = ""
    noticed: dict | None = None  # with --blind: what the other replicas have shown, by partition


class NodeHasEnded(Exception):
    """A shared start is not worth waiting for: its trials are repeated."""


def share_the_niceness():
    """Runs in a node's process. It has its own session, and Linux may share the CPU equally among sessions."""
    with contextlib.suppress(OSError):
        pathlib.Path("/proc/self/autogroup").write_text(str(os.nice(0)))


class Run:
    def __init__(self, world, saved, number, patience):
        self.world, self.saved, self.number = world, saved, number
        self.cluster = new_cluster(world)
        self.client = Client(self.cluster, saved.truth, patience)
        self.client.health = self._is_healthy

    def _is_healthy(self):
        if self.world.kind == "kafka":
            return None
        try:
            return command([self.world.millrace, "health", "-q", "-b", self.cluster.servers], code=None)[0] == 0
        except subprocess.TimeoutExpired:
            return False

    def _start(self, trials, seed):
        """Returns what was done to the files."""
        cluster, saved, damage, blocks = self.cluster, self.saved, {}, []
        for number, node in cluster.nodes.items():
            restore(saved.nodes[number], node.data)
        if cluster.store:
            restore(saved.store, cluster.store.path)
        for trial in trials:
            in_store = trial.role == STORE
            root = cluster.store.path if in_store else cluster.nodes[trial.node].data
            file = (saved.store if in_store else saved.nodes[trial.node])[trial.path]
            older = {} if trial.older is None else part_of(saved.older[trial.older][trial.node], trial.path)
            target = Target(root, trial.path, file, older, random.Random(f"{seed} {trial.name}"), blocks)
            damage[trial.name] = f"{trial.path or 'the log directory'}: {FAULTS[trial.fault](target)}"
        # The library knows files by their inodes, so it changes nothing for a node that does not read them.
        with preloaded(blocks):
            for node in cluster.nodes.values():
                node.start(wait=False, limits=share_the_niceness)
        return damage

    def _check_with_the_node(self):
        client, truth = self.client, self.saved.truth
        cleaned_first, compacted = truth.partitions(CLEANED_FIRST), truth.partitions(COMPACTED, CLEANED_FIRST)
        written = truth.partitions(*TOPICS)
        client.stage = "after the start: "
        client.until_done([*truth.logs], lambda *_: {})
        if len(client.failed) == len(truth.logs):
            return
        client.check_records([p for p in truth.logs if p not in cleaned_first])

        client.stage, client.leader = "as the leader: ", self.number
        self._let_the_cleaner_run(CLEANED_FIRST)
        client.compact(cleaned_first)
        client.check_records(truth.logs, thorough=True)
        client.check_services()
        client.repeat_last_batches()

        client.stage = "after new writes: "
        client.end_transaction(LONG_WRITER, commit=False)
        client.init_producer(WRITER)
        client.write([p for p in written if p[0] != PLAIN], [(b"replaced", b"aborted")], WRITER)
        client.end_transaction(WRITER, commit=False)
        client.commit_offsets("after-the-damage", {(PLAIN, 0): 1})
        client.roll()
        client.write(written, [(b"new", b"value")])
        self._let_the_cleaner_run(COMPACTED)
        for _ in range(2):  # the second pass removes tombstones and markers
            client.compact(compacted)
        client.wait_until_tiered(truth.partitions(TIERED))
        client.check_records(truth.logs)
        client.wait_until_in_sync()

    def _let_the_cleaner_run(self, topic):
        for partition in self.saved.truth.partitions(topic):
            self.saved.truth.logs[partition].cleaner_runs = True
        self.client.configure(topic, CLEANER_ON)

    def _check_without_the_node(self, healthy):
        client, logs = self.client, self.saved.truth.logs
        client.stage, client.leader = "without the node: ", None
        client.health = lambda: healthy  # the node that the sweep has stopped must not excuse anything
        unavailable = {p.partition for p in client.problems if p.verdict == UNAVAILABLE} & client.failed
        if len(client.failed) < len(logs):
            client.check_records(logs)
            client.check_services()
        # That a partition was unavailable must not hide wrong records on the other replicas.
        known = len(client.problems)
        client.failed -= unavailable
        client.patience = SECOND_LOOK_SECONDS
        client.check_records(unavailable - {METADATA})
        client.problems[known:] = [p for p in client.problems[known:] if not p.is_timeout]

    def _end_of(self, number, code):
        lines = self.cluster.nodes[number].log.read_text(errors="replace").splitlines()
        return End(number, code, [line for line in lines if not ROUTINE_LINE.match(line)])

    def _check_that_nodes_run(self):
        if len(self.cluster.living()) < len(self.cluster.nodes):
            raise NodeHasEnded

    def _ends(self):
        nodes = self.cluster.nodes.items()
        return [self._end_of(n, node.process.returncode) for n, node in nodes if node.process and not node.alive()]

    def observe(self, trials, seed):
        damage = self._start(trials, seed)
        if len(trials) > 1:
            self.client.before_retry = self._check_that_nodes_run
        try:
            self._check_with_the_node()
        except NodeHasEnded:
            return Observed(damage, self.client.problems, self._ends(), False)
        self.client.before_retry = lambda: None
        healthy, node, ends = self._is_healthy(), self.cluster.nodes[self.number], []
        process, was_alive = node.process, node.alive()
        try:
            node.stop()
        except Failure:
            was_alive = False
        if not was_alive:
            ends.append(self._end_of(self.number, process.returncode))
        self._check_without_the_node(healthy)
        self.client.close()
        return Observed(damage, self.client.problems, ends + self._ends(), healthy)


class BlindRun(Run):
    """Of a program that checks no single file. It compares replicas before each cleaning, and after a wrong answer."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.noticed = {}

    def _items(self, *words):
        with contextlib.suppress(ValueError, KeyError, subprocess.TimeoutExpired):
            return json.loads(self.cluster.run(*words, "-o", "json", code=None)[1])["items"]
        return []

    def _compare(self):
        for item in self._items("log", "verify", "--replicas"):
            partition = item["topic"], item["partition"]
            if item["result"] == "different":
                self.noticed[partition] = "the digests differ"
            elif item.get("warnings"):
                self.noticed.setdefault(partition, "the comparison warns")
            elif any(one["broker"] == self.number and "damaged" in one["reason"] for one in item["leftOut"]):
                self.noticed.setdefault(partition, "the replica gives no digest")
        # A follower that has taken a wrong leader's start or end no longer differs from it.
        for status in self._items("log", "status"):
            for item in status["unconfirmed"]:
                self.noticed.setdefault((item["topic"], item["partition"]), "a replica reports it")
        for node in self.cluster.nodes.values():
            for path in node.data.glob("*.aside.log"):
                topic, _, index = path.name.split(".")[-3].rpartition("-")
                self.noticed.setdefault((topic, int(index)), "a follower sets records aside")

    def _is_healthy(self):
        if any(problem.verdict != UNAVAILABLE for problem in self.client.problems):
            self._compare()
        return False

    def _let_the_cleaner_run(self, topic):
        self._compare()
        super()._let_the_cleaner_run(topic)

    def observe(self, trials, seed):
        observed = dataclasses.replace(super().observe(trials, seed), noticed=self.noticed)
        check(trials or not self.noticed, f"a false alarm: {self.noticed}")
        return observed
