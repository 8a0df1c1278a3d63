#!/usr/bin/env python3
# tests/interop/0146_tiered_replicas.py: replicas of tiered topics that move, fall behind or are repaired.
"""A new replica starts at the end of a remote segment, with its leader epochs and producer state."""

import json
import shutil
import time

import tiered
from cluster import DEDICATED, EARLIEST, LATEST, LOCAL_START, SECONDS, TIERED_END
from harness import check, check_equal, check_in, long_only, main, wait_for
from record_fixtures import Record, batch_of
from tiered import value_at

SEGMENT_MS = 1000
PRODUCER = 4711
FIRST_TIME = (int(time.time()) - 600) * 1000  # recent, or the producer would expire


def single(offset, producer=(-1, -1, -1), message_id=None):
    """A batch of one record, which gets a segment of its own."""
    headers = () if message_id is None else ((b"id", message_id),)
    record = Record(b"key", value_at(offset), headers)
    return batch_of([record], producer=producer, timestamp=FIRST_TIME + offset * 2 * SEGMENT_MS)


def wait_for_tiered_end(cluster, topic, last):
    wait_for(lambda: cluster.offset(topic, TIERED_END) == last, f"{topic} to be uploaded through {last}", SECONDS)


def check_a_move_copies_the_tail(cluster):
    """Local retention keeps everything, so the leader could send the whole log."""
    tiered.create(cluster, "moved", replicas=[[1]], local_retention_bytes=None, segment_ms=SEGMENT_MS)
    batches = [single(offset, (PRODUCER, 0, offset)) for offset in range(3)] + [single(3), single(4)]
    for batch in batches:
        cluster.produce("moved", batch)
    wait_for_tiered_end(cluster, "moved", 3)
    check_equal(cluster.local_segments(1, "moved"), list(range(5)), "the segments before the move")
    cluster.move("moved", [2])
    check_equal(cluster.local_segments(2, "moved"), [4], "the segments after the move")
    topics = json.loads(cluster.run("cluster", "snapshot"))["topics"]
    (planned,) = next(topic for topic in topics if topic["name"] == "moved")["partitions"]
    check_equal(planned["size_bytes"], len(batches[4]), "the size that plans count")
    check_resent(cluster, batches[2])
    return batches[2]


def check_resent(cluster, batch):
    check_equal(cluster.produce("moved", batch), 2, "the offset of a resent batch")
    check_equal(cluster.offset("moved", LATEST), 5, "the log end after a resent batch")
    tiered.check_records(cluster, "moved")


def check_message_ids_survive_a_move(cluster):
    tiered.create(cluster, "once", replicas=[[1]], segment_ms=SEGMENT_MS, dedup_header="id", dedup_window_ms=3_600_000)
    for offset in range(4):
        cluster.produce("once", single(offset, message_id=b"%d" % offset))
    wait_for_tiered_end(cluster, "once", 2)
    cluster.move("once", [3])
    check_equal(cluster.offset("once", LOCAL_START), 0, "the local start of a topic with dedup.header")
    cluster.produce("once", single(4, message_id=b"0"))
    cluster.produce("once", single(5, message_id=b"new"))
    check_equal(list(cluster.read("once").values()), [value_at(o) for o in (0, 1, 2, 3, 5)], "the records")


def check_refused_without_the_switch(cluster, number):
    node = cluster.nodes[number]
    logged = node.log.stat().st_size
    node.settings["remote.log.storage.system.enable"] = "false"
    del node.settings["remote.log.storage.url"]
    node.write_config()
    node.start(wait=False)
    wait_for(lambda: not node.alive(), "the start to fail", SECONDS)
    node.kill()
    said = node.log.read_bytes()[logged:].decode()
    for words in ("error:", "holds replicas of tiered topics", "fix: Set remote.log.storage.system.enable=true"):
        check_in(words, said, "the log of the refused start")
    cluster.write_config(number)


def test_moved_lagging_and_repaired_replicas(world):
    cluster = tiered.start(world, brokers=3, acls=True)
    resent = check_a_move_copies_the_tail(cluster)
    check_message_ids_survive_a_move(cluster)

    tiered.create(cluster, "behind", replicas=[[1, 2]])
    tiered.create(cluster, "repaired", replicas=[[1, 2]], local_retention_bytes=None)
    for topic in ("behind", "repaired"):
        tiered.write(cluster, topic, 1)
    cluster.nodes[2].stop()
    check_refused_without_the_switch(cluster, 2)
    shutil.rmtree(cluster.nodes[2].data / "repaired-0")
    for topic in ("behind", "repaired"):
        tiered.write(cluster, topic, 2)
    start = tiered.wait_until_tiered(cluster, "behind")
    wait_for_tiered_end(cluster, "repaired", start - 1)

    cluster.start(2)
    check_resent(cluster, resent)
    for topic in ("behind", "repaired"):
        cluster.wait_until_in_sync(topic)
        check_equal(cluster.local_segments(2, topic), [start], f"the segments of {topic} on the follower")
        cluster.move(topic, [2])
        tiered.write(cluster, topic, 1)
        tiered.check_records(cluster, topic)


def test_a_throttled_plan_counts_and_copies_only_local_bytes(world):
    """A throttle takes effect after the first fetch, so fetches are small."""
    rate = 400
    cluster = tiered.start(world, brokers=2, replica_fetch_max_bytes=1024)
    tiered.create(cluster, "t", replicas=[[1]])
    tiered.write(cluster, "t", 30)
    start = tiered.wait_until_tiered(cluster, "t")
    local = (cluster.nodes[1].data / "t-0" / f"{start:020}.log").stat().st_size
    check(tiered.status(cluster, "t")["remoteBytes"] > rate * SECONDS, "a copy of the remote bytes would end in time")

    path, throttle = world.folder / "plan.json", ["--throttle", rate]
    planning = ["reassign-partitions", "plan", "--topics", "t", "--away-from", 1, "--out", path, *throttle]
    check_in("about 2s at 400 B/s", cluster.run(*planning), "the estimate")
    check_equal([(m["to"], m["bytes"]) for m in json.loads(path.read_text())["moves"]], [([2], local)], "the moves")
    plan = cluster.json("reassign-partitions", "apply", path, "--yes", *throttle)
    figures = [plan[name] for name in ("state", "throttle", "bytes_done", "bytes_total")]
    check_equal(figures, ["done", rate, local, local], "the plan")
    cluster.wait_until_on("t", [2])
    check_equal(cluster.local_segments(2, "t"), [start], "the segments after the move")
    tiered.check_records(cluster, "t")


@long_only
def test_a_replica_returns_after_an_unclean_election_below_its_local_start(world):
    cluster = tiered.start(world, brokers=3, controllers=DEDICATED, unclean_leader_election_interval_ms=500)
    tiered.create(cluster, "t", replicas=[[1, 2]], unclean_leader_election_enable="true")
    tiered.write(cluster, "t", 1)
    tiered.wait_until_tiered(cluster, "t")
    cluster.nodes[2].stop()
    tiered.write(cluster, "t", 4)
    tiered.wait_until_tiered(cluster, "t")
    cluster.nodes[1].stop()
    cluster.start(2)
    end = tiered.write(cluster, "t", 2)
    tiered.wait_until_tiered(cluster, "t")
    cluster.start(1)
    cluster.wait_until_in_sync("t")
    cluster.move("t", [1])
    check(cluster.offset("t", LOCAL_START) > 0, "the replica has copied the remote records")
    check_equal((cluster.offset("t", EARLIEST), cluster.offset("t", LATEST)), (0, end), "the offsets")
    tiered.check_records(cluster, "t")


if __name__ == "__main__":
    main()
