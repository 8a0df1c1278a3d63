#!/usr/bin/env python3
# tests/interop/0191_repair_under_faults.py: automatic repair while disks are bad and other plans or tools interfere.
"""Every fault stays in place until the test ends."""

import os
import struct

from cluster import SECONDS
from harness import check, check_equal, command, long_only, main, skip, wait_for

import balancer
import plans
import wire

REPAIR = {"balancer.mode": "repair"}
RATE = "leader.replication.throttled.rate"


def start(world, brokers, **options):
    return balancer.start(world, brokers, None, **REPAIR | options)


def create(cluster, topic, assignment, kibibytes, **configs):
    cluster.create(topic, replicas=assignment, **configs)
    write(cluster, topic, len(assignment), kibibytes)


def write(cluster, topic, partitions, kibibytes):
    for index in range(partitions):
        for _ in range(kibibytes // 16):
            cluster.produce(topic, wire.batch([b"x" * 16000]), index)


def wait_until_repaired(cluster, topic, without):
    def repaired():
        partitions = cluster.partitions(topic).values()
        return all(len(replicas) == len(isr) == 3 and without not in replicas for _, replicas, isr in partitions)

    wait_for(repaired, f"{topic} to have three in-sync replicas without broker {without}", SECONDS)


def reassign(cluster, replicas):
    """AlterPartitionReassignments v0 for t-0. Kafka's script would refuse a broker that is down."""
    ids = struct.pack(f">b{len(replicas)}i", len(replicas) + 1, *replicas)
    body = struct.pack(">ibb1sbi", 30_000, 2, 2, b"t", 2, 0) + ids + bytes(3)
    with wire.Connection(cluster.nodes[1].port) as connection:
        connection.ask(45, 0, body, header=2)
    wait_for(lambda: cluster.assignment("t") == {0: [1, 2, 3, 4]}, "the reassignment", SECONDS)


def own_plans(cluster):
    return [plan for _, plan in sorted(plans.by_id(cluster).items()) if plan["origin"] == "balancer"]


def rate_of(cluster, number):
    return {item["key"]: item["value"] for item in cluster.items("config", "get", "broker", number)}.get(RATE)


def fail_directory(path):
    """The next new segment there cannot be created. Returns where the files are now."""
    gone = path.with_name(f"{path.name}.gone")
    path.rename(gone)
    path.write_text("")
    return gone


def test_failed_directory(world):
    cluster = start(world, 4, log_dirs=2)
    create(cluster, "t", [[2, 3, 1]] * 4, 32, internal_segment_bytes=40_000)
    load = balancer.Load(cluster, "t")
    good, bad = cluster.log_dirs(1)
    kept = {int(path.name.removeprefix("t-")) for path in good.glob("t-*")}
    check_equal(len(kept), 2, "the replicas in the good directory")
    fail_directory(bad)
    write(cluster, "t", 4, 96)
    wanted = {index: [1, 2, 3] if index in kept else [2, 3, 4] for index in range(4)}
    wait_for(lambda: cluster.assignment("t") == wanted, f"the assignment {wanted}", SECONDS)
    cluster.wait_until_in_sync("t")
    check("a log directory of broker 1 has failed" in own_plans(cluster)[0]["reason"], "the plan's reason")
    load.check_records()


def test_failed_directory_without_a_spare_broker(world):
    """The replicas are rebuilt in the broker's other directories. The failed one comes back with its old logs."""
    cluster = start(world, 3, log_dirs=3)
    create(cluster, "t", [[2, 3, 1]] * 3, 32, internal_segment_bytes=40_000, min_insync_replicas=3)
    cluster.create("later", replicas=[[2]])
    bad = max(cluster.log_dirs(1)[1:], key=lambda path: len(list(path.glob("t-*"))))
    check(list(bad.glob("t-*")), "no replica in the directory")
    gone = fail_directory(bad)
    write(cluster, "t", 3, 96)  # it needs all three replicas
    cluster.wait_until_in_sync("t")
    wait_for(lambda: own_plans(cluster)[-1]["state"] == "done", "the end of the repair", SECONDS)
    cluster.move("later", [2, 1])

    # A restart may take longer than the tests' short delay. Broker 1 would then be replaced in "later".
    cluster.configure(balancer_delay_ms=3_600_000)
    records = [cluster.read("t", index) for index in range(3)]
    cluster.nodes[1].stop()
    bad.unlink()
    gone.rename(bad)
    cluster.start(1)
    cluster.wait_until_in_sync("t")
    check(all(path.name.endswith("-stray") for path in bad.glob("t-*")), "an old log is in use")
    for index in range(3):
        cluster.move("t", [1], index)
    check_equal([cluster.read("t", index) for index in range(3)], records, "the records of broker 1")


@long_only
def test_a_rebuild_is_throttled(world):
    slow = {"balancer.throttle.min.rate": 1024, "balancer.throttle.max.rate": 1024}
    cluster = start(world, 3, log_dirs=2, **slow)
    create(cluster, "t", [[2, 3, 1]] * 2, 1024, internal_segment_bytes=100_000)
    good, bad = cluster.log_dirs(1)
    check(list(bad.glob("t-*")), "no replica in the directory")
    fail_directory(bad)
    write(cluster, "t", 2, 128)
    wait_for(lambda: len(list(good.glob("t-*"))) == 2, "the new replica", SECONDS)
    wait_for(lambda: "throttle" in str(own_plans(cluster)[-1]["stalled"]), "the plan to wait", SECONDS)
    check(not cluster.is_in_sync("t"), "the replica has caught up")
    cluster.configure(**dict.fromkeys(slow, 100_000_000))
    plans.wait_for_state(cluster, own_plans(cluster)[-1]["id"], "done")
    cluster.wait_until_in_sync("t")


def test_beside_a_slow_plan_of_a_user(world):
    """The plan's rate is on the sources of the repair, and its lists name a partition that needs repair."""
    cluster = start(world, 6)
    plans.fill(cluster, [[1, 2, 3], [1, 2, 5]])
    create(cluster, "u", [[1, 2, 5]], 1024)
    cluster.run(*plans.apply(cluster, [[1, 2, 4], [1, 2, 4]], "--throttle", plans.SLOW, "--detach"))
    users = plans.newest(cluster)["id"]
    plans.wait_until_moving(cluster)
    cluster.nodes[5].kill()
    wait_until_repaired(cluster, "u", 5)
    wait_for(lambda: cluster.assignment("t")[1] == [1, 2, 4], "the repair to take the user's target", SECONDS)
    wait_for(lambda: own_plans(cluster)[-1]["state"] == "done", "the end of the repair", SECONDS)
    check_equal(plans.by_id(cluster)[users]["state"], "running", "the user's plan")
    check_equal(cluster.assignment("t")[0], [1, 2, 3, 4], "the user's move, which is still throttled")
    wait_for(lambda: rate_of(cluster, 4) == rate_of(cluster, 1) == plans.SLOW, "the user's rate", SECONDS)
    cluster.run(plans.PLAN, "throttle", plans.FAST)
    plans.wait_for_state(cluster, users, "done")
    plans.wait_until_clean(cluster)


def test_reassignment_that_cannot_end_and_a_leftover_rate(world):
    cluster = start(world, 6, **{"balancer.mode": "off"})
    create(cluster, "t", [[1, 2, 3]], 1024)
    cluster.run("config", "set", "broker", 1, f"{RATE}=100")
    cluster.nodes[4].kill()
    reassign(cluster, [1, 2, 4])
    cluster.nodes[2].kill()
    cluster.configure(**REPAIR)
    wait_until_repaired(cluster, "t", 4)
    check_equal(rate_of(cluster, 1), "100", "the other tool's rate")


def test_drain_of_a_lost_broker_that_a_reassignment_adds(world):
    cluster = start(world, 4, **{"balancer.mode": "off"})
    create(cluster, "t", [[1, 2, 3]], 16)
    cluster.nodes[4].kill()
    wait_for(lambda: 4 not in cluster.unfenced(), "broker 4 to be fenced", SECONDS)
    reassign(cluster, [4, 2, 3])
    cluster.run("broker", "drain", 4, "--dead", "--additional", "--yes")
    plans.wait_for_assignment(cluster, [[1, 2, 3]])


def test_a_slow_repair_goes_on_beside_a_new_plan_and_a_second_loss(world):
    slow = {"balancer.throttle.min.rate": 1024, "balancer.throttle.max.rate": 1024}
    cluster = start(world, 7, **slow)
    # The first fetch passes any throttle, and has up to 1 MiB.
    create(cluster, "u", [[1, 2, 7]], 4096)
    create(cluster, "v", [[3, 4, 6]], 4096)
    cluster.create(plans.TOPIC, replicas=[[1]])
    cluster.nodes[7].kill()
    first = balancer.wait_for_state(cluster, "moving", goal="repair")["plan"]["id"]
    wait_for(lambda: len(cluster.assignment("u")[0]) == 4, "the repair's reassignment", SECONDS)
    copying = cluster.assignment("u")

    cluster.run(*plans.apply(cluster, [[2]]))
    check_equal(plans.by_id(cluster)[first]["state"], "running", "the repair after a user's plan")

    cluster.nodes[6].kill()
    if 6 not in copying[0]:
        wait_for(lambda: len(cluster.assignment("v")[0]) == 4, "the second repair", SECONDS)
        check_equal(cluster.assignment("u"), copying, "the copy that the first repair began")
    cluster.configure(**{"balancer.throttle.max.rate": 100_000_000, "balancer.throttle.min.rate": 100_000_000})
    wait_until_repaired(cluster, "u", 7)
    wait_until_repaired(cluster, "v", 6)
    plans.wait_until_clean(cluster)


@long_only
def test_more_moves_than_a_list_of_throttled_replicas_holds(world):
    cluster = start(world, 4)
    cluster.create("t", 3000, 3)
    cluster.nodes[4].kill()
    wait_for(lambda: sum(4 in on for on in cluster.assignment("t").values()) < 2000, "the first waves", SECONDS)
    cluster.run("balancer", "pause")
    plans.wait_until_clean(cluster)


@long_only
def test_full_directory(world):
    cluster = start(world, 4, started=False, **{"log.dir.min.free.bytes": 4 << 20, "replica.lag.time.max.ms": 3000})
    disk = world.folder / "small"
    disk.mkdir()
    code, _, error = command(["mount", "-t", "tmpfs", "-o", "size=30m", "none", disk], code=None)
    if code != 0:
        skip(f"a file system cannot be mounted here: {error.strip()}")
    world.at_end(lambda: command(["umount", "--lazy", disk]))
    cluster.by_node[1] = {"log.dirs": disk / "logs", "metadata.log.dir": world.folder / "metadata"}
    cluster.write_config(1)
    cluster.format_and_start()
    create(cluster, "t", [[2, 3, 1]] * 4, 64, min_insync_replicas=2)
    space = os.statvfs(disk)
    (disk / "ballast").write_bytes(b"x" * (space.f_bavail * space.f_frsize - (1 << 19)))
    write(cluster, "t", 4, 512)
    wait_until_repaired(cluster, "t", 1)


if __name__ == "__main__":
    main()
