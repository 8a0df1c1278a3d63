#!/usr/bin/env python3
# tests/chaos/sweep.py: `dev long sweep`: every kind of file of a node, damaged in every way.
"""Damages one file of a saved cluster, starts the cluster, and compares all that a client can read with what was
acknowledged. README.md describes the trials and the verdicts."""

import argparse
import collections
import fnmatch
import gc
import multiprocessing
import multiprocessing.connection
import os
import pathlib
import random
import shlex
import shutil
import signal
import sys
import tempfile
import time
import traceback

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "interop"))
import sweep_faults
import sweep_plan
import sweep_report
from harness import ROOT, Failure, World, check, die_with_parent
from sweep_client import WRONG
from sweep_fixture import TOPICS, Filler, has_registry
from sweep_report import RIGHT, judge
from sweep_run import BlindRun, Run

MEMORY_FOLDER, MEMORY_BYTES_MIN = "/dev/shm", 2 << 30
STOPS = ("clean", "kill")
PARTITIONS = 3  # enough to need no more starts than the internal topics, which have one partition each


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=random.randrange(1 << 30), help="chooses bits, blocks and the sample")
    add("--millrace", default=str(ROOT / "build/release/millrace"), metavar="PATH")
    add("--broker", choices=("millrace", "kafka"), default="millrace")
    add("--jobs", type=int, help="clusters at a time (default: 8 for each core, or 1 for Apache Kafka)")
    add("--sample", type=int, metavar="N", help="only N starts, each with as many trials as fit")
    add("--file", action="append", metavar="PATTERN", help="only these kinds of file, such as '*.txnindex*'")
    add("--fault", action="append", choices=sweep_faults.FAULTS)
    add("--stop", action="append", choices=STOPS)
    add("--role", action="append", choices=sweep_plan.ROLES)
    add("--trial", action="append", metavar="NAME", help="only this trial, as a result names it")
    add("--list", action="store_true", help="print the trials' names, and run none")
    add("--partitions", type=int, help="of each topic; more of them put more trials into a start")
    add("--patience", type=float, metavar="SECONDS", help="for each step (default: 20, or 90 for Apache Kafka)")
    add("--no-repeat", action="store_true", help="judge a trial that is not right in its shared start")
    add("--blind", action="store_true", help="switch the checks of files off; a comparison must find each wrong answer")
    add("--keep", action="store_true", help="keep the directories of the starts that were not right")
    add("--json", type=pathlib.Path, metavar="PATH", help="write all results there")
    options = parser.parse_args()
    if options.blind:
        options.millrace, options.no_repeat = str(pathlib.Path(options.millrace).with_name("millrace-blind")), True
    is_kafka = options.broker == "kafka"
    options.jobs = options.jobs or (1 if is_kafka else 8) * len(os.sched_getaffinity(0))
    options.patience = options.patience or (90 if is_kafka else 20)
    if not is_kafka and not os.access(options.millrace, os.X_OK):
        sys.exit(f"no broker at {options.millrace}; build it with tools/dev/dev build")
    return options


def is_selected(trial, options):
    # The store has no replicas, and an unreadable block ends such a node.
    if options.blind and (trial.role == sweep_plan.STORE or trial.fault == "unreadable"):
        return False
    filters = ((trial.fault, options.fault), (trial.stop, options.stop), (trial.role, options.role))
    return all(not wanted or value in wanted for value, wanted in (*filters, (trial.name, options.trial))) and any(
        fnmatch.fnmatchcase(trial.kind, pattern) for pattern in options.file or ["*"]
    )


def sample_of(groups, count, rng):
    """Half of the starts are shared ones, because most trials are in those."""
    shared, single = ([g for g in groups if (len(g) > 1) == wanted] for wanted in (True, False))
    shared.sort(key=len, reverse=True)
    chosen = shared[: max(count - len(single), (count + 1) // 2)]
    return chosen + rng.sample(single, min(count - len(chosen), len(single)))


class Sweep:
    def __init__(self, options, saved, scratch):
        self.options, self.saved, self.scratch = options, saved, scratch
        self.queue, self.starts = collections.deque(), 0
        self.results = {}  # by trial
        self.shared = []  # results of shared starts that were not right

    def command_of(self, result):
        options = self.options
        program = ["--broker", "kafka"] if options.broker == "kafka" else ["--millrace", options.millrace]
        program += ["--blind"] if options.blind else []
        trials = [word for trial in result.trials for word in ("--trial", trial.name)]
        words = [*program, "--seed", options.seed, "--partitions", result.trials[0].partitions, *trials]
        return shlex.join(map(str, ["tests/chaos/sweep.py", *words]))

    def _observe(self, cluster, trials, pipe):
        """In a process of its own, whose ports are free again when it ends."""
        die_with_parent()
        tempfile.tempdir = self.scratch
        world = World(self.options)
        try:
            kind = BlindRun if self.options.blind else Run
            run = kind(world, self.saved[cluster], trials[0].node if trials else 2, self.options.patience)
            observed = run.observe(trials, self.options.seed)
            if self.options.keep and (observed.problems or observed.ends):
                for node in world.brokers:
                    node.kill()
                observed.kept = tempfile.mkdtemp(prefix="millrace-sweep-kept-", dir=os.environ.get("TMPDIR", "/tmp"))
                shutil.copytree(world.folder, observed.kept, dirs_exist_ok=True)
        except Exception:
            observed = traceback.format_exc()
        finally:
            world.close()
        pipe.send(observed)

    def _record(self, result):
        self.results[result.trials[0]] = result
        if result.verdict != RIGHT:
            print(sweep_report.lines_of(result, self.command_of(result)), flush=True)

    @staticmethod
    def _own_result(trial, observed):
        problems = [problem for problem in observed.problems if problem.partition == trial.partition]
        return judge([trial], observed, problems, [end for end in observed.ends if end.names(trial)])

    def _judge_shared(self, cluster, trials, observed):
        """A trial counts as right only if nothing that it depends on has failed beside it."""
        affected = {problem.partition for problem in observed.problems}
        suspects = [t for t in trials if t.partition in affected or any(end.names(t) for end in observed.ends)]
        others = [trial for trial in trials if trial not in suspects]
        independent = {trial.partition for trial in trials if trial.partition[0] in TOPICS}
        if observed.ends or not affected <= independent:
            self.shared.append(judge(trials, observed, observed.problems, observed.ends))
            if self.options.no_repeat:
                # That a partition is unavailable may be the fault of any trial here.
                wrong = {problem.partition for problem in observed.problems if problem.verdict == WRONG}
                suspects = [t for t in trials if t.partition in wrong or any(end.names(t) for end in observed.ends)]
                others = [trial for trial in trials if trial not in suspects]
            if self.options.no_repeat and suspects:
                for trial in suspects:
                    self._record(self._own_result(trial, observed))
                again = [others] if others else []
            elif suspects and others:
                again = [*([trial] for trial in suspects), others]
            else:
                again = [trials[: len(trials) // 2], trials[len(trials) // 2 :]]
            self.queue.extendleft((cluster, group) for group in again)
            return
        for trial in trials:
            result = self._own_result(trial, observed)
            if trial in others or self.options.no_repeat:
                self._record(result)
            else:
                self.shared.append(result)
                self.queue.appendleft((cluster, [trial]))

    def _judge(self, cluster, trials, observed):
        check(not isinstance(observed, str), f"the sweep has failed in {[t.name for t in trials]}:\n{observed}")
        if len(trials) > 1:
            self._judge_shared(cluster, trials, observed)
            return
        result = judge(trials, observed, observed.problems, observed.ends)
        if trials:
            self._record(result)
        else:
            check(
                result.verdict == RIGHT,
                f"without any fault, after the stop '{cluster[1]}': {result.text} {result.kept}",
            )

    def run(self, groups):
        """A start without a fault comes first. If that is not right, no verdict means anything."""
        self.queue.extend((cluster, []) for cluster in sorted({group[0].cluster for group in groups}))
        self.queue.extend((group[0].cluster, group) for group in groups)
        context, running = multiprocessing.get_context("fork"), {}
        gc.freeze()  # a collection in a child would copy the saved clusters' pages
        try:
            while self.queue or running:
                while self.queue and len(running) < self.options.jobs:
                    job, (ours, theirs) = self.queue.popleft(), context.Pipe(duplex=False)
                    process = context.Process(target=self._observe, args=(*job, theirs))
                    process.start()
                    theirs.close()
                    running[ours], self.starts = (process, job), self.starts + 1
                for pipe in multiprocessing.connection.wait(running):
                    observed, (process, job) = pipe.recv(), running.pop(pipe)
                    process.join()
                    pipe.close()
                    self._judge(*job, observed)
        finally:
            for process, _ in running.values():
                process.terminate()
            for process, _ in running.values():
                process.join()

    def unexplained(self):
        """What a shared start has shown, and none of its trials alone. Races decide some trials, so a wrong answer or
        a crash counts although it was seen once. A wait may have been too short for a busy machine."""
        found = []
        for result in self.shared:
            alone = [self.results[trial] for trial in result.trials]
            is_grave = result.verdict == WRONG or "a node crashes" in result.failures
            if not any(one.failures if is_grave else one.verdict != RIGHT for one in alone):
                result.text += "; not so when repeated alone"
                result.failures = result.failures if is_grave else []
                found.append(result)
        return found


def saved_clusters(options, partitions):
    """They are made on a disk, because a node creates no journal in memory."""
    world = World(options)
    try:
        return {(partitions, stop): saved for stop, saved in Filler(world, partitions).fill().items()}
    except Failure:
        for node in world.brokers:
            print(f"---- end of the log of {node.name} ----\n{node.tail()}")
        raise
    finally:
        world.close()


def planned(options):
    """The saved clusters, and all their trials."""
    faults = sweep_faults.listed()
    saved = saved_clusters(options, options.partitions or PARTITIONS)
    trials = sweep_plan.all_trials(saved, faults)
    if options.partitions or options.sample or options.trial:
        return saved, trials
    # A trial that shares no start costs half as much in a cluster with fewer partitions.
    small = saved_clusters(options, 1)
    alone = [trial for trial in sweep_plan.all_trials(small, faults) if not trial.partition]
    return saved | small, [trial for trial in trials if trial.partition] + alone


def scratch_parent():
    """In memory, syncs cost nothing."""
    has_room = os.access(MEMORY_FOLDER, os.W_OK) and shutil.disk_usage(MEMORY_FOLDER).free >= MEMORY_BYTES_MIN
    return MEMORY_FOLDER if has_room else None


def sweep(options):
    """Returns whether it has passed."""
    began, rng = time.monotonic(), random.Random(options.seed)
    print(f"seed {options.seed}", flush=True)
    if options.broker == "millrace" and not has_registry(options.millrace):
        print(f"skipped schemas: there is no millrace-table beside {options.millrace}")
    saved, trials = planned(options)
    trials = [trial for trial in trials if is_selected(trial, options)]
    missing = set(options.trial or ()) - {trial.name for trial in trials}
    check(trials and not missing, f"the saved cluster has no such trial: {sorted(missing)}; see --list")
    if options.list:
        print(*(trial.name for trial in trials), sep="\n")
        return True
    rng.shuffle(trials)
    groups = sweep_plan.grouped(trials)
    groups = sample_of(groups, options.sample, rng) if options.sample else groups
    print(f"{sum(map(len, groups))} trials in {len(groups)} starts", flush=True)
    with tempfile.TemporaryDirectory(prefix="millrace-sweep-", dir=scratch_parent()) as scratch:
        sweep_faults.check_shim(pathlib.Path(scratch))
        os.environ["XDG_CONFIG_HOME"] = scratch  # `health` must not use the developer's profile
        os.environ.pop("MILLRACE_PROFILE", None)
        state = Sweep(options, saved, scratch)
        state.run(groups)

    alone, shared = sorted(state.results.values(), key=lambda result: result.trials[0].name), state.unexplained()
    for result in shared:
        print(sweep_report.lines_of(result, state.command_of(result)))
    seconds, cpu_seconds = round(time.monotonic() - began), round(sum(os.times()[:4]))
    facts = {"seed": options.seed, "starts": state.starts, "seconds": seconds, "cpu_seconds": cpu_seconds}
    if options.json:
        sweep_report.write_json(options.json, facts, alone + shared, state.command_of)
    failed = sum(bool(result.failures) for result in alone + shared)
    print(sweep_report.table(alone))
    print(f"seed {options.seed}: {state.starts} starts in {seconds} s, with {cpu_seconds} s of CPU time")
    print(f"{sum(not result.failures for result in alone)} passed, {failed} failed")
    return failed == 0


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        sys.exit(0 if sweep(parse_options()) else 1)
    except Failure as failure:
        sys.exit(f"FAIL  {failure}")


if __name__ == "__main__":
    main()
