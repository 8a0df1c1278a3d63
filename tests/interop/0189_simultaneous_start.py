#!/usr/bin/env python3
# tests/interop/0189_simultaneous_start.py: all nodes of a cluster start at the same moment.
"""Clusters of 3 and of 30 nodes start all at once: with empty disks, after a crash of all, and on disks whose
syncs are slow (slow_syncs.c). Every start must form the cluster. The test prints how long the starts took.

MILLRACE_STARTS=N sets the number of starts of each case; those on slow disks make a tenth.
MILLRACE_START_LOGS=FOLDER keeps the nodes' logs of each start there, merged in the order of time."""

import os
import pathlib
import shutil
import signal
import statistics
import time
import unittest.mock

from cluster import DEDICATED, SECONDS, Cluster
from harness import check, command, main, wait_for

STARTS = int(os.environ.get("MILLRACE_STARTS", "50"))
STARTS_ON_SLOW_DISKS = max(1, STARTS // 10)
KEPT_LOGS = os.environ.get("MILLRACE_START_LOGS")
SERVING = b"and serves clients"


def all_nodes(cluster):
    return cluster.voters | cluster.nodes


def format_all(cluster):
    for number, node in all_nodes(cluster).items():
        cluster.format(number, founding=True)
        shutil.copytree(node.data, node.directory / "formatted")


def erase(cluster):
    crash(cluster)
    for node in all_nodes(cluster).values():
        shutil.rmtree(node.data)
        shutil.copytree(node.directory / "formatted", node.data)


def crash(cluster):
    for node in all_nodes(cluster).values():
        node.process.kill()
    for node in all_nodes(cluster).values():
        node.kill()


def slow_syncs(world, milliseconds):
    """The environment of nodes whose syncs take so long."""
    library, source = world.folder / "slow_syncs.so", pathlib.Path(__file__).with_name("slow_syncs.c")
    command(["cc", "-shared", "-fPIC", "-Wall", "-Werror", f"-DSYNC_MS={milliseconds}", "-o", library, source])
    return {"LD_PRELOAD": str(library), "ASAN_OPTIONS": "verify_asan_link_order=0"}


def keep_logs(cluster, name):
    lines = [
        (line.partition("]"), number)
        for number, node in all_nodes(cluster).items()
        for line in node.log.read_text(errors="replace").splitlines()
    ]
    lines.sort(key=lambda line: line[0][0])
    folder = pathlib.Path(KEPT_LOGS)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{name}.log").write_text("".join(f"{at}] node {number}:{text}\n" for (at, _, text), number in lines))


def start_at_once(cluster):
    """Returns the seconds until every broker lists all brokers."""
    nodes = all_nodes(cluster)
    for node in nodes.values():
        node.log.write_bytes(b"")
        node.start(wait=False).process.send_signal(signal.SIGSTOP)  # a busy machine takes seconds to start them all
    started = time.monotonic()
    for node in nodes.values():
        node.process.send_signal(signal.SIGCONT)

    def serves(node):
        ended = [number for number, each in nodes.items() if not each.alive()]
        check(not ended, f"nodes {ended} ended during the start")
        return SERVING in node.log.read_bytes() and node.listed_brokers() == len(cluster.nodes)

    for node in cluster.nodes.values():
        wait_for(lambda node=node: serves(node), f"{node.name} to list all brokers", SECONDS)
    return time.monotonic() - started


def repeat_start(world, name, between, sync_ms=0, **shape):
    world.only_millrace("30 JVMs do not fit")
    cluster = Cluster(world, started=False, shards=1, **shape)
    format_all(cluster)
    environment = slow_syncs(world, sync_ms) if sync_ms else {}
    taken = []
    for number in range(STARTS_ON_SLOW_DISKS if sync_ms else STARTS):
        try:
            with unittest.mock.patch.dict(os.environ, environment):
                taken.append(start_at_once(cluster))
        finally:
            if KEPT_LOGS:
                keep_logs(cluster, f"{name}-{number}")
        between(cluster)
    print(f"{name}: median {statistics.median(taken):.1f} s, most {max(taken):.1f} s; each:", end=" ")
    print(*(f"{seconds:.1f}" for seconds in taken), flush=True)


def test_three_new_voters(world):
    repeat_start(world, "three", erase, brokers=3)


def test_thirty_new_nodes(world):
    repeat_start(world, "thirty", erase, brokers=30)


def test_thirty_new_brokers_and_one_controller(world):
    repeat_start(world, "dedicated", erase, brokers=30, controllers=DEDICATED, static_quorum=True)


def test_thirty_nodes_after_a_crash(world):
    repeat_start(world, "crashed", crash, brokers=30)


def test_three_new_voters_on_slow_disks(world):
    """The syncs of one election take longer than the election timeout."""
    repeat_start(world, "three-slow", erase, sync_ms=1000, brokers=3)


def test_thirty_new_nodes_on_slow_disks(world):
    repeat_start(world, "thirty-slow", erase, sync_ms=700, brokers=30)


if __name__ == "__main__":
    main(seconds=1800)
