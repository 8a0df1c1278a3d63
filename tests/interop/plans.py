# tests/interop/plans.py: reassignment plans on a test cluster.
"""A throttle of SLOW holds a plan up until the test raises it."""

import json
import subprocess

from cluster import DEDICATED, QUICK, SECONDS, Cluster
from harness import check, die_with_parent, wait_for

SLOW, FAST = "1000", "100MB/s"
TOPIC = "t"
PLAN_TOPIC = "__millrace_plans"
PLAN = "reassign-partitions"


def start(world, brokers, racks, **options):
    """A Cluster with a dedicated controller. A throttle takes effect after the first fetch, so fetches are small."""
    world.only_millrace()
    return Cluster(world, brokers, controllers=DEDICATED, racks=racks, replica_fetch_max_bytes=16384, **QUICK | options)


def by_id(cluster):
    if PLAN_TOPIC not in cluster.topics():
        return {}
    return {plan["id"]: plan for plan in cluster.items("reassign-partitions", "list")}


def wait_for_state(cluster, plan, state):
    wait_for(lambda: by_id(cluster)[plan]["state"] == state, f"plan {plan} to be {state}", SECONDS)
    return by_id(cluster)[plan]


def fill(cluster, assignment):
    """Creates the topic with these replicas and 1 MB in each partition."""
    cluster.create(TOPIC, replicas=assignment)
    for partition in range(len(assignment)):
        for _ in range(4):
            cluster.run("produce", TOPIC, "-q", "-p", partition, stdin=("x" * 999 + "\n") * 250)


def apply(cluster, assignment, *options):
    """The words of a command that gives the topic these replicas, in waves of one partition."""
    rows = [{"topic": TOPIC, "partition": index, "replicas": ids} for index, ids in enumerate(assignment)]
    path = cluster.world.folder / "moves.json"
    path.write_text(json.dumps({"version": 1, "partitions": rows}))
    return [PLAN, "apply", path, "--yes", "--max-moves-per-broker", 1, *options]


def begin(cluster, *words, servers=None):
    servers = servers or ",".join(node.server for node in cluster.living().values())
    process = subprocess.Popen(
        [str(word) for word in (cluster.world.millrace, *words, "-b", servers, "--timeout", "60s")],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=die_with_parent,  # noqa: PLW1509
    )
    cluster.world.at_end(process.kill)
    return process


def wait_until_moving(cluster, process=None):
    def is_moving():
        if process and process.poll() is not None:
            check(False, f"the command ended early: {process.communicate()}")
        # A failover also leaves a replica out of sync.
        return not cluster.is_in_sync(TOPIC) and f"{TOPIC}-" in cluster.script("reassign-partitions", "--list")

    wait_for(is_moving, "a reassignment", SECONDS)


def wait_for_assignment(cluster, assignment):
    wanted = dict(enumerate(map(sorted, assignment)))
    wait_for(lambda: cluster.assignment(TOPIC) == wanted, f"the assignment {wanted}", SECONDS)


def newest(cluster):
    return max(by_id(cluster).items())[1]


def leftovers(cluster):
    """The grant, and the throttles of the topic and of living brokers."""
    resources = [("topic", TOPIC), *(("broker", number) for number in cluster.living())]
    found = [item["key"] for resource in resources for item in cluster.items("config", "get", *resource)]
    return {name for name in found if "throttled" in name or name == "plan.authorization"}


def wait_until_clean(cluster):
    wait_for(lambda: not leftovers(cluster), "the throttles and the grant to be removed", SECONDS)


def ended(process, code):
    """Returns standard error."""
    out, error = process.communicate(timeout=SECONDS)
    check(process.returncode == code, f"exit code {process.returncode}, wanted {code}\n{out}{error}")
    return error
