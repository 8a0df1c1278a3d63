# tests/bench/bench_repair.py: the row `damaged-repair` of `dev bench`.
"""A broker is lost while a disk is full and a user's plan is stalled. The times come from Metadata responses. The full
disk is a tmpfs, so the row needs the right to mount."""

import contextlib
import json
import time

from bench_report import Figure
from cluster import DEDICATED, SECONDS, Cluster
from harness import check, command, wait_for

import wire

DELAY_SECONDS = 5
TEXT = f"a broker is killed while a disk is full and a plan is stalled; repair delay {DELAY_SECONDS} s"
BROKERS, FULL, LOST = 6, 1, 6
DISK_MEBIBYTES = 64
# Some partitions of the lost broker also have a replica on the full disk.
EVENTS = [[2, 3, LOST], [LOST, 4, 5], [3, FULL, LOST], [4, 5, FULL]] * 3
BATCH = wire.batch([b"x" * 500_000])


@contextlib.contextmanager
def small_disk(path):
    path.mkdir()
    command(["mount", "-t", "tmpfs", "-o", f"size={DISK_MEBIBYTES}m", "none", path])
    try:
        yield path
    finally:
        command(["umount", "--lazy", path])


def write(cluster, topic, partitions):
    for partition in range(partitions):
        cluster.produce(topic, BATCH, partition)


def start_plan(cluster):
    """Its throttle holds both moves up for minutes. The first goes to the small disk, and can never end."""
    cluster.create("moved", replicas=[[2, 3]] * 2)
    for _ in range(20):
        write(cluster, "moved", 2)
    rows = [{"topic": "moved", "partition": index, "replicas": [2, target]} for index, target in enumerate((FULL, 4))]
    path = cluster.world.folder / "stalled.json"
    path.write_text(json.dumps({"version": 1, "partitions": rows}))
    cluster.run("reassign-partitions", "apply", path, "--throttle", "10000", "--yes", "--detach")
    wait_for(lambda: unfinished_moves(cluster) == {0, 1}, "the plan to start", SECONDS)


def unfinished_moves(cluster):
    return {index for index, (_, replicas, isr) in cluster.partitions("moved").items() if set(replicas) - set(isr)}


def fill_disk(cluster, disk):
    """Returns when the replicas there have left the ISRs."""
    with contextlib.suppress(OSError), (disk / "other").open("wb") as file:
        file.write(bytes(DISK_MEBIBYTES << 20))

    def have_left():
        write(cluster, "events", len(EVENTS))
        return all(FULL not in isr for _, _, isr in cluster.partitions("events").values())

    wait_for(have_left, "the replicas on the full disk to leave the ISRs", SECONDS)


def lose_broker(cluster):
    def replicas():
        return {index: set(state[1]) for index, state in cluster.partitions("events", 2).items()}

    def has_begun():
        """A new replica of a partition that is also on the full disk could be meant for that disk."""
        return any(ids - before[index] for index, ids in replicas().items() if FULL not in before[index])

    check(unfinished_moves(cluster) == {0, 1}, "the plan is not stalled")
    before, killed = replicas(), time.monotonic()
    cluster.nodes[LOST].kill()
    wait_for(has_begun, "a new replica", SECONDS)
    began = time.monotonic() - killed
    wait_for(lambda: all(LOST not in ids for ids in replicas().values()), "the lost broker to be replaced", SECONDS)
    ended = time.monotonic() - killed
    check(1 in unfinished_moves(cluster), "the plan ended before the repair")
    return {"began": began - DELAY_SECONDS, "ended": ended - DELAY_SECONDS}


def one_round(bench):
    bench.drop_all()
    cluster = Cluster(
        bench.worlds["millrace"],
        BROKERS,
        controllers=DEDICATED,
        started=False,
        shards=1,
        replica_lag_time_max_ms=3000,  # only shortens the preparation
        dead_broker_repair_delay_ms=DELAY_SECONDS * 1000,
        balancer_mode="repair",
        **bench.cluster_options("millrace"),
    )
    node = cluster.nodes[FULL]
    with small_disk(node.directory / "disk") as disk:
        cluster.by_node[FULL] = {"log.dirs": disk / "data", "metadata.log.dir": node.data}
        cluster.write_config(FULL)
        cluster.format_and_start()
        cluster.create("events", replicas=EVENTS)
        write(cluster, "events", len(EVENTS))
        start_plan(cluster)
        fill_disk(cluster, disk)
        return lose_broker(cluster)


def measure(bench):
    results = bench.alternate({"millrace": None}, lambda _: one_round(bench), 3)
    bench.drop_all()
    return results, (Figure("began", "begins", "s after the delay"), Figure("ended", "complete", "s after the delay"))
