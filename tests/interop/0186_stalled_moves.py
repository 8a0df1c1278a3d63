#!/usr/bin/env python3
# tests/interop/0186_stalled_moves.py: a move without progress leaves its wave, and the commands name the cause.
"""The executor's decisions are tested in tests/unit/plans. Here real brokers report the causes."""

import json
import re

import object_stores
import tiered
from cluster import SECONDS, wait_for_value
from harness import check, check_in, long_only, main, wait_for
from store_proxy import StoreProxy

import plans
from plans import PLAN, SLOW, TOPIC


def moves_file(cluster, *targets):
    rows = [{"topic": topic, "partition": 0, "replicas": ids} for topic, ids in targets]
    path = cluster.world.folder / "moves.json"
    path.write_text(json.dumps({"version": 1, "partitions": rows}))
    return path


def wait_for_finding(cluster, text):
    def found():
        items = json.loads(cluster.run("doctor", "-o", "json", code=None)[1])["items"]
        return [item for item in items if item["check"] == "moves" and text in item["found"]]

    return wait_for(found, f"doctor to report {text!r}", SECONDS)[0]


def check_the_next_wave_runs_beside(cluster, topic, cause):
    """Both topics are on broker 1."""
    cluster.create("next", replicas=[[1]])
    path = moves_file(cluster, (topic, [2]), ("next", [2]))
    cluster.run(PLAN, "apply", path, "--yes", "--max-moves-per-broker", 1, "--detach")
    wait_for_value(lambda: cluster.assignment("next"), {0: [2]}, "the second wave")
    wait_for_finding(cluster, f"{topic}-0: {cause}")
    for command in ("status", "list"):
        check_in(f"{topic}-0: {cause}", " ".join(cluster.run(PLAN, command).split()))


def test_a_damaged_log_and_the_throttle_of_another_tool(world):
    cluster = plans.start(world, 3, None)
    cluster.create("damaged", replicas=[[1]], internal_segment_bytes=20_000)
    for _ in range(4):
        cluster.run("produce", "damaged", "-q", stdin="x" * 15_000 + "\n")
    plans.fill(cluster, [[1]])
    with sorted((cluster.nodes[1].data / "damaged-0").glob("*.log"))[1].open("r+b") as segment:
        segment.seek(5_000)
        segment.write(b"\1")
    check_the_next_wave_runs_beside(
        cluster, "damaged", "broker 1 has a damaged log, and no running replica has offsets 1 to 1"
    )
    cluster.run("log", "give-up", "damaged", "--partition", 0, "--first", 1, "--last", 1, "--yes")
    plans.wait_for_state(cluster, plans.newest(cluster)["id"], "done")

    path = moves_file(cluster, (TOPIC, [3]))
    cluster.script("reassign-partitions", "--execute", "--reassignment-json-file", path, "--throttle", SLOW)
    for _ in ("leader", "follower"):
        finding = wait_for_finding(cluster, f".replication.throttled.rate={SLOW} on broker")
        advice = re.search(r"millrace (config set broker \d \S+=\d+)", finding["do"])
        check(advice, finding["do"])
        cluster.run(*advice[1].split())
    plans.wait_for_assignment(cluster, [[3]])


@long_only
def test_an_object_store_that_hangs(world):
    store = object_stores.minio(world)
    proxy = StoreProxy(world, store)
    cluster = tiered.start(world, store, 2, url=proxy.url(tiered.PREFIX))
    tiered.create(cluster, TOPIC, replicas=[[1]])
    tiered.write(cluster, TOPIC, 3)
    tiered.wait_until_tiered(cluster, TOPIC)
    with proxy.hung():
        check_the_next_wave_runs_beside(cluster, TOPIC, "broker 2 waits for the object store")
    plans.wait_for_assignment(cluster, [[2]])


if __name__ == "__main__":
    main()
