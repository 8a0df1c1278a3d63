# tests/interop/planned_cluster.py: a cluster for tests of plans that users start.
"""The balancer is off. A throttle of SLOW holds a plan up until the test raises it."""

import json
import subprocess

from balanced_cluster import PATIENT, PLAN_TOPIC, SECONDS, BalancedCluster
from harness import check, die_with_parent, wait_for

SLOW, FAST = "1000", "100MB/s"
TOPIC = "t"
PLAN = "reassign-partitions"


class PlannedCluster(BalancedCluster):
    def __init__(self, world, **settings):
        super().__init__(world, **{"balancer.mode": "off", "admin.listeners": "none", **PATIENT, **settings})

    def fill(self, assignment):
        """Creates the topic with these replicas and 1 MB in each partition."""
        text = ",".join(":".join(map(str, replicas)) for replicas in assignment)
        self.kafka_topics("--create", "--topic", TOPIC, "--replica-assignment", text)
        for partition in range(len(assignment)):
            for _ in range(4):
                self.run("produce", TOPIC, "-q", "-p", partition, stdin=("x" * 999 + "\n") * 250)

    def kafka_topics(self, *words):
        server = next(iter(self.living().values())).server
        arguments = [self.world.millrace, "shim", "kafka-topics.sh", "--bootstrap-server", server, *words]
        subprocess.run(arguments, check=True, stdout=subprocess.DEVNULL, timeout=SECONDS)
        wait_for(lambda: TOPIC in self.metadata()["topics"], "the topic", SECONDS)

    def apply(self, assignment, *options):
        """The words of a command that gives the topic these replicas, in waves of one partition."""
        rows = [{"topic": TOPIC, "partition": index, "replicas": ids} for index, ids in enumerate(assignment)]
        path = self.world.folder / "moves.json"
        path.write_text(json.dumps({"version": 1, "partitions": rows}))
        return [PLAN, "apply", path, "--yes", "--max-moves-per-broker", 1, *options]

    def begin(self, *words, servers=None):
        servers = servers or ",".join(node.server for node in self.living().values())
        process = subprocess.Popen(
            [str(word) for word in (self.world.millrace, *words, "-b", servers, "--timeout", "60s")],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            preexec_fn=die_with_parent,  # noqa: PLW1509
        )
        self.world.at_end(process.kill)
        return process

    def wait_until_moving(self, process=None):
        def is_moving():
            if process and process.poll() is not None:
                check(False, f"the command ended early: {process.communicate()}")
            return not self.is_in_sync(TOPIC)

        wait_for(is_moving, "a reassignment", SECONDS)

    def wait_for_assignment(self, assignment):
        wanted = dict(enumerate(map(sorted, assignment)))
        wait_for(lambda: self.assignment(TOPIC) == wanted, f"the assignment {wanted}", SECONDS)

    def newest(self):
        return max(self.plans().items())[1]

    def plan_leader(self):
        return self.partitions(PLAN_TOPIC)[0][0]

    def leftovers(self):
        """The grant, and the throttles of the topic and of living brokers."""
        resources = [("topic", TOPIC), *(("broker", number) for number in self.living())]
        found = [item["key"] for resource in resources for item in self.items("config", "get", *resource)]
        return {name for name in found if "throttled" in name or name == "plan.authorization"}

    def wait_until_clean(self):
        wait_for(lambda: not self.leftovers(), "the throttles and the grant to be removed", SECONDS)


def ended(process, code):
    """Returns standard error."""
    out, error = process.communicate(timeout=SECONDS)
    check(process.returncode == code, f"exit code {process.returncode}, wanted {code}\n{out}{error}")
    return error
