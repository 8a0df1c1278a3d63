#!/usr/bin/env python3
# tests/interop/0125_plan_executor.py: the advised throttle, directory moves, elections and skipped partitions.
"""The executor's decisions are tested in tests/unit/plans. Here real brokers carry them out."""

import json
import re
import threading
import time

from balanced_cluster import PLAN_TOPIC, SECONDS
from harness import check, check_equal, check_in, main, wait_for
from planned_cluster import PLAN, TOPIC, PlannedCluster, ended

import wire


def apply(cluster, rows, *options):
    """The words of a command. A row has a topic, a partition, replicas and perhaps log directories."""
    entries = [dict(zip(("topic", "partition", "replicas", "log_dirs"), row, strict=False)) for row in rows]
    path = cluster.world.folder / "moves.json"
    path.write_text(json.dumps({"version": 1, "partitions": entries}))
    return [PLAN, "apply", path, "--yes", "--max-moves-per-broker", 1, *options]


def wait_for_partition(cluster, index, leader, replicas):
    wanted = (leader, replicas)
    wait_for(lambda: tuple(cluster.partitions(TOPIC)[index][:2]) == wanted, f"{TOPIC}-{index}: {wanted}", SECONDS)


class Producer(threading.Thread):
    """Writes to partitions 0 and 1 on broker 1, at a steady rate. It makes up for the time of slow responses."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.port = cluster.brokers[1].port
        self.stopping = threading.Event()
        cluster.world.at_end(self.stopping.set)
        self.start()

    def run(self):
        batch = wire.batch([b"x" * 16000])
        with wire.Connection(self.port) as connection:
            due = time.monotonic()
            while not self.stopping.wait(max(0, due - time.monotonic())):
                due += 0.05
                for index in (0, 1):
                    connection.produce(TOPIC, batch, index, acks=1)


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
    plan = cluster.newest()
    check_equal((plan["state"], plan["throttle"]), ("done", int(advice.group(1))), "the plan")
    wait_for_partition(cluster, 1, 1, [1, 3])


def check_a_directory_move_and_an_election(cluster):
    homes = cluster.brokers[1].settings["log.dirs"].split(",")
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
    cluster.brokers[4].stop()
    wait_for(lambda: 4 not in cluster.unfenced(), "broker 4 to be fenced", SECONDS)
    error = ended(cluster.begin(*apply(cluster, [("lone", 0, [2]), (TOPIC, 0, [1, 2])])), 1)
    check_in("cannot reassign lone-0: no replica is online", error)
    wait_for_partition(cluster, 0, 1, [1, 2])
    status = json.loads(cluster.run(PLAN, "status", "-o", "json"))
    skipped = [{"topic": "lone", "partition": 0, "reason": "no replica is online"}]
    check_equal((status["state"], status["skipped"]["partitions"]), ("paused", skipped), "the plan")
    cluster.start(4)
    cluster.run(PLAN, "resume")
    wait_for(lambda: cluster.assignment("lone") == {0: [2]}, "the skipped partition to move", SECONDS)


class TwoDirectories(PlannedCluster):
    def add(self, racks):
        for number, rack in racks.items():
            self.settings["log.dirs"] = ",".join(str(self.world.folder / f"{name}{number}") for name in "ab")
            super().add({number: rack})


def test_brokers_carry_out_the_executors_decisions(world):
    cluster = TwoDirectories(world)
    cluster.add({number: f"FD{number}UD{number}" for number in (1, 2, 3, 4)})
    cluster.kafka_topics("--create", "--topic", TOPIC, "--replica-assignment", "1:2,1:2")
    cluster.kafka_topics("--create", "--topic", "lone", "--replica-assignment", "4")
    check_cordoned_brokers_do_not_block_the_first_plan(cluster)
    check_the_advised_throttle_is_enough(cluster)
    check_a_directory_move_and_an_election(cluster)
    check_an_offline_partition_is_skipped(cluster)
    cluster.wait_until_clean()


if __name__ == "__main__":
    main()
