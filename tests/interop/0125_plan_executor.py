#!/usr/bin/env python3
# tests/interop/0125_plan_executor.py: the advised throttle, directory moves, elections and skipped partitions.
"""The executor's decisions are tested in tests/unit/plans. Here real brokers carry them out."""

import json
import re
import threading
import time

from cluster import SECONDS
from harness import check, check_equal, check_in, main, wait_for

import plans
import wire
from plans import PLAN, PLAN_TOPIC, TOPIC, ended


def apply(cluster, rows, *options):
    """The words of a command. A row has a topic, a partition, replicas and perhaps log directories."""
    entries = [dict(zip(("topic", "partition", "replicas", "log_dirs"), row, strict=False)) for row in rows]
    path = cluster.world.folder / "moves.json"
    path.write_text(json.dumps({"version": 1, "partitions": entries}))
    return [PLAN, "apply", path, "--yes", "--max-moves-per-broker", 1, *options]


def wait_for_partition(cluster, index, leader, replicas):
    """Only an early failover of that leader excuses another one."""

    def reached():
        found, assigned, _ = cluster.partitions(TOPIC)[index]
        return assigned == replicas and (found == leader or leader in cluster.silent_brokers())

    wait_for(reached, f"{TOPIC}-{index} on {replicas}, led by {leader}", SECONDS)


class Producer(threading.Thread):
    """Writes to partitions 0 and 1 at a steady rate. It makes up for the time of slow responses."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.stopping = threading.Event()
        cluster.world.at_end(self.stopping.set)
        self.start()

    def run(self):
        batch = wire.batch([b"x" * 16000])
        due = time.monotonic()
        while not self.stopping.wait(max(0, due - time.monotonic())):
            due += 0.05
            for index in (0, 1):
                self.cluster.ask_leader(TOPIC, index, lambda c, i=index: c.produce(TOPIC, batch, i, acks=1))


def check_cordoned_brokers_do_not_block_the_first_plan(cluster):
    for number in (2, 4):
        cluster.run("config", "set", "broker", number, "cordoned.log.dirs=*")
    probe = ("topic", "create", "probe", "-r", 3, "--dry-run")
    wait_for(lambda: cluster.run(*probe, code=None)[0] != 0, "the controller to know the cordons", SECONDS)
    for replicas in ([2, 1], [1, 2]):
        cluster.run(*apply(cluster, [(TOPIC, 0, replicas)]))
        wait_for_partition(cluster, 0, replicas[0], replicas)
    check_equal(cluster.assignment(PLAN_TOPIC), {0: [1, 3]}, "the replicas of the plan topic")
    for number in (2, 4):
        cluster.run("config", "unset", "broker", number, "cordoned.log.dirs")


def check_the_advised_throttle_is_enough(cluster):
    producer = Producer(cluster)
    rows = [(TOPIC, 0, [1, 3]), (TOPIC, 1, [1, 3])]
    code, _, error = cluster.run(*apply(cluster, rows, "--throttle", "1000"), code=None)
    check_equal(code, 2, f"exit code of a throttle below the write rate\n{error}")
    advice = re.search(r"such as --throttle (\d+)", error)
    check(advice, f"no advice in\n{error}")
    cluster.run(*apply(cluster, rows, "--throttle", advice.group(1)))
    check(producer.is_alive(), "the producer has ended early")
    producer.stopping.set()
    producer.join()
    plan = plans.newest(cluster)
    check_equal((plan["state"], plan["throttle"]), ("done", int(advice.group(1))), "the plan")
    wait_for_partition(cluster, 1, 1, [1, 3])


def check_a_directory_move_and_an_election(cluster):
    homes = cluster.nodes[1].settings["log.dirs"].split(",")
    where = lambda: [home for home in homes if (cluster.world.folder / home / f"{TOPIC}-0").exists()]  # noqa: E731
    before = where()
    after = [home for home in homes if home not in before]
    cluster.run(*apply(cluster, [(TOPIC, 0, [1, 3], [after[0], "any"]), (TOPIC, 1, [3, 1])]))
    check_equal(where(), after, "the directory when the command has ended")
    wait_for_partition(cluster, 1, 3, [3, 1])
    cluster.run(PLAN, "rollback", "--yes")
    check_equal(where(), before, "the directory after the rollback")
    wait_for_partition(cluster, 1, 1, [1, 3])


def check_an_offline_partition_is_skipped(cluster):
    cluster.nodes[4].stop()
    wait_for(lambda: 4 not in cluster.unfenced(), "broker 4 to be fenced", SECONDS)
    error = ended(plans.begin(cluster, *apply(cluster, [("lone", 0, [2]), (TOPIC, 0, [1, 2])])), 1)
    check_in("cannot reassign lone-0: no replica is online", error)
    wait_for_partition(cluster, 0, 1, [1, 2])
    status = json.loads(cluster.run(PLAN, "status", "-o", "json"))
    skipped = [{"topic": "lone", "partition": 0, "reason": "no replica is online"}]
    check_equal((status["state"], status["skipped"]["partitions"]), ("paused", skipped), "the plan")
    cluster.start(4)
    cluster.run(PLAN, "resume")
    wait_for(lambda: cluster.assignment("lone") == {0: [2]}, "the skipped partition to move", SECONDS)


def test_brokers_carry_out_the_executors_decisions(world):
    cluster = plans.start(world, 4, {number: f"FD{number}UD{number}" for number in (1, 2, 3, 4)}, log_dirs=2)
    cluster.create(TOPIC, replicas=[[1, 2], [1, 2]])
    cluster.create("lone", replicas=[[4]])
    check_cordoned_brokers_do_not_block_the_first_plan(cluster)
    check_the_advised_throttle_is_enough(cluster)
    check_a_directory_move_and_an_election(cluster)
    check_an_offline_partition_is_skipped(cluster)
    plans.wait_until_clean(cluster)


if __name__ == "__main__":
    main()
