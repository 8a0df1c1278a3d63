# tests/chaos/sweep_report.py: the verdict of a trial, and the summary of a sweep.
"""A verdict says what clients saw. Whether it fails the sweep also depends on what the operator was told."""

import collections
import dataclasses
import json
import re

from sweep_client import UNAVAILABLE, WRONG
from sweep_plan import Trial

RIGHT, STOPS = "RIGHT", "STOPS"
VERDICTS = (RIGHT, STOPS, UNAVAILABLE, WRONG)
SCRATCH = re.compile(r"/\S*/millrace-interop-\w+/")
# Nothing else knows which node this is, and whom it has voted for.
IDENTITY = re.compile(r"meta\.properties|quorum-state")
HEALTH = {True: "HEALTHY", False: "not HEALTHY", None: "no health check"}


@dataclasses.dataclass
class Result:
    trials: list[Trial]  # several for what only showed when they shared a start
    verdict: str = RIGHT
    text: str = ""
    healthy: bool | None = None
    failures: list[str] = dataclasses.field(default_factory=list)  # why it fails the sweep
    damage: str = ""
    kept: str = ""


def judge(trials, observed, problems, ends):
    """The result of these trials, if they have caused these problems and ends of nodes."""
    damage = "; ".join(observed.damage[trial.name] for trial in trials)
    result, texts = Result(trials, healthy=observed.healthy, damage=damage, kept=observed.kept), []
    for end in ends:
        result.verdict = STOPS
        said = next(filter(None, map(end.names, trials)), " ".join(end.complaints[-3:]))
        texts.append(f"node {end.node} ends with exit code {end.code}: {SCRATCH.sub('', said)[:400]}")
        if end.is_crash:
            result.failures.append("a node crashes")
        elif not any(end.node == trial.node for trial in trials):
            result.failures.append("a node without damage stops")
        elif not any(map(end.names, trials)):
            result.failures.append("the node does not name the file")
        elif all(trial.fault == "unreadable" and not IDENTITY.search(trial.kind) for trial in trials):
            result.failures.append("one unreadable block stops a node")
    if problems:
        own = {trial.partition for trial in trials}
        worst = max(problems, key=lambda p: (p.verdict == WRONG, bool(p.healthy), p.partition in own))
        # Just after a start, replicas are still catching up. What is wrong stays so when they have.
        result.verdict, result.healthy = worst.verdict, (worst.verdict == WRONG and observed.healthy) or worst.healthy
        others = len({problem.partition for problem in problems}) - 1
        texts.insert(0, "{}-{} ".format(*worst.partition) + worst.text + (f" (and {others} more)" if others else ""))
        if worst.verdict == WRONG:
            result.failures.append("wrong")
        elif worst.healthy:
            result.failures.append("unavailable and called healthy")
    if observed.noticed is not None:
        ways = {observed.noticed.get(problem.partition) for problem in problems if problem.verdict == WRONG}
        result.failures = ["the comparison misses it"] if None in ways else []
        texts += sorted(ways - {None})
    result.text = "; ".join(texts)
    return result


def lines_of(result, command):
    trials = result.trials
    title = trials[0].name if len(trials) == 1 else f"{len(trials)} trials in one start" if trials else "no fault"
    lines = [
        f"{'FAIL' if result.failures else 'note'}  {result.verdict} {title}: {result.text} [{HEALTH[result.healthy]}]",
        *(f"      fails: {failure}" for failure in result.failures if failure != "wrong"),
        *([f"      {result.damage}"] if len(trials) == 1 else []),
        *([f"      kept: {result.kept}"] if result.kept else []),
        f"      {command}",
    ]
    return "\n".join(lines)


def table(results):
    """Verdicts by stop and role, then by fault."""
    rows = collections.defaultdict(collections.Counter)
    for label in (lambda t: f"{t.stop}, {t.role}", lambda t: t.fault, lambda _: "all"):
        for result in sorted(results, key=lambda result: label(result.trials[0])):
            is_called_healthy = result.verdict in (WRONG, UNAVAILABLE) and bool(result.healthy)
            counts = {
                "trials": 1,
                result.verdict: 1,
                "called healthy": is_called_healthy,
                "fail": bool(result.failures),
            }
            rows[label(result.trials[0])].update({key: int(count) for key, count in counts.items()})
    columns = ("trials", *VERDICTS, "called healthy", "fail")
    lines = [" " * 16 + "".join(f"  {column:>6}" for column in columns)]
    for name, counts in rows.items():
        lines.append(f"{name:16}" + "".join(f"  {counts[column]:>{max(len(column), 6)}}" for column in columns))
    return "\n".join(lines)


def write_json(path, facts, results, command_of):
    items = [
        dataclasses.asdict(result) | {"trials": [trial.name for trial in result.trials], "repeat": command_of(result)}
        for result in results
    ]
    path.write_text(json.dumps(facts | {"results": items}, indent=1) + "\n")
