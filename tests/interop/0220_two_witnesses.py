#!/usr/bin/env python3
# tests/interop/0220_two_witnesses.py: one node's word deletes no committed record.
"""A leader's log start, records that come back after they were set aside, and a lower replication factor."""

import shutil

from cluster import (
    APACHE_KAFKA,
    DEDICATED,
    EARLIEST,
    QUICK,
    SECONDS,
    THIS_BUILD,
    Cluster,
    list_offset,
    set_program,
    wait_for_value,
)
from harness import check, check_equal, check_in, long_only, main, wait_for
from record_fixtures import Record

UNHEALTHY, STORAGE_ERROR = 10, 56
VALUES = [f"value {n}" for n in range(50)]


def filled(world, replicas=(1, 2, 3), **options):
    """Topic t has VALUES in five segments."""
    world.only_millrace()
    retention = {"log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0}
    cluster = Cluster(world, 3, controllers=DEDICATED, **QUICK | retention | options)
    cluster.create("t", replicas=[list(replicas)], segment_ms=60_000, flush_messages=1, retention_ms=-1)
    write(cluster, VALUES)
    return cluster


def write(cluster, values, period=0):
    for n, value in enumerate(values):
        cluster.append("t", [Record(None, value.encode())], timestamp=1 + (period + n // 10) * 120_000)


def set_aside(cluster, number):
    return [int(path.name[:20]) for path in sorted(cluster.nodes[number].data.glob("*.aside.log"))]


def remove_start(node):
    """The segments below offset 30, and each file that could tell of them."""
    for path in list((node.data / "t-0").iterdir()):
        if path.name != "partition.metadata" and not (path.name[:20].isdigit() and int(path.name[:20]) >= 30):
            path.unlink()
    (node.data / "log-start-offset-checkpoint").unlink(missing_ok=True)


def elect_uncleanly(cluster):
    def leads():
        cluster.run("leader", "elect", "--unclean", "--topic", "t", "--partition", 0, "--yes", code=None)
        return cluster.partitions("t")[0][0] == 1

    wait_for(leads, "broker 1 to lead", SECONDS)


def lose_start(cluster, epochs=None):
    if cluster.nodes[1].alive():
        cluster.nodes[1].stop()
    remove_start(cluster.nodes[1])
    if epochs:
        (cluster.nodes[1].data / "t-0" / "leader-epoch-checkpoint").write_text(epochs)
    cluster.start(*sorted(set(cluster.nodes) - set(cluster.living())))
    cluster.wait_until_in_sync("t")


def lead_again(cluster):
    def leads():
        cluster.run("leader", "elect", "--topic", "t", code=None)
        return cluster.leader("t") == 1

    wait_for(leads, "broker 1 to lead", SECONDS)


def test_a_start_that_no_file_confirms_is_repaired(world):
    cluster = filled(world)
    lose_start(cluster)
    lead_again(cluster)
    check_equal(cluster.consume("t"), VALUES, "the records")


def test_a_lost_start_does_not_fall(world):
    cluster = filled(world)
    cluster.run("topic", "trim", "t", "--before", 30, "--yes")
    for number in (3, 2, 1):
        cluster.nodes[number].stop()
    lose_start(cluster)
    check_equal(cluster.offset("t", EARLIEST), 30, "the log start offset")
    lead_again(cluster)
    check_equal(cluster.offset("t", EARLIEST), 30, "that of broker 1")
    wait_for(lambda: cluster.run("health", code=None)[0] == 0, "a healthy cluster", SECONDS)


def test_a_leader_gives_no_start_that_it_only_presumes(world):
    cluster = filled(world, replicas=(1, 2))
    cluster.run("topic", "trim", "t", "--before", 30, "--yes")
    for number in (2, 1):
        remove_start(cluster.nodes[number].stop())
    cluster.start(1)
    elect_uncleanly(cluster)
    cluster.ask_leader("t", 0, lambda connection: list_offset(connection, "t", 0, EARLIEST), STORAGE_ERROR)
    cluster.start(2)
    cluster.wait_until_in_sync("t")
    wait_for(lambda: not any(cluster.nodes[1].data.glob("t-0/damaged-offsets")), "the end of the search", SECONDS)
    check_equal((cluster.offset("t", EARLIEST), cluster.consume("t")), (30, VALUES[30:]), "the log")
    wait_for(lambda: "skips offsets 0-29" in cluster.run("log", "status", code=None)[1], "the report", SECONDS)


def test_a_follower_with_an_old_high_watermark_keeps_what_it_cuts(world):
    cluster = filled(world, replicas=(1, 2))
    (cluster.nodes[2].stop().data / "replication-offset-checkpoint").unlink()
    data = cluster.nodes[1].stop().data
    shutil.rmtree(data / "t-0")
    for path in data.glob("*-checkpoint"):
        path.unlink()
    cluster.start(1)
    elect_uncleanly(cluster)
    cluster.start(2)
    wait_for_value(lambda: set_aside(cluster, 2), [0, 10, 20, 30, 40], "the kept segments")


def restore_older_folder(cluster, change):
    """All brokers stop, and broker 1 gets its folder from before the change, without checkpoints."""
    data = cluster.nodes[1].stop().data
    copy = shutil.copytree(data / "t-0", data.with_name("copy"))
    cluster.start(1)
    cluster.wait_until_in_sync("t")
    change()
    for number in (3, 2, 1):
        cluster.nodes[number].stop()
    shutil.rmtree(data / "t-0")
    copy.rename(data / "t-0")
    for path in data.glob("*-checkpoint"):
        path.unlink()
    cluster.start(1)


def test_a_follower_reports_committed_records_that_its_leader_lacks(world):
    cluster = filled(world, replicas=(1, 2))
    restore_older_folder(cluster, lambda: write(cluster, VALUES[:5], 5))
    wait_for_value(lambda: cluster.leader("t"), 1, "the leader")
    cluster.start(2, 3)
    report = "may lack records within offsets 50-54"
    wait_for(lambda: report in cluster.run("log", "status", code=None)[1], "the report", SECONDS)
    check_in("unconfirmed offsets", cluster.run("health", code=UNHEALTHY))


def check_fallen_start(world, followers, start):
    cluster = filled(world, replicas=(1, *followers))
    restore_older_folder(cluster, lambda: cluster.run("topic", "trim", "t", "--before", start, "--yes"))
    elect_uncleanly(cluster)
    cluster.start(2, 3)
    cluster.wait_until_in_sync("t")
    (found,) = cluster.items("log", "verify", "--replicas", "t", code=UNHEALTHY)
    check_equal((found["differing"], found["first"], found["last"]), (followers, 0, start - 1), "the difference")


def test_a_leader_whose_start_has_fallen_differs(world):
    check_fallen_start(world, [2, 3], 35)


def test_also_from_one_follower_that_starts_with_a_segment(world):
    check_fallen_start(world, [2], 30)


def test_followers_keep_what_a_new_leader_lacks(world):
    cluster = filled(world)
    lose_start(cluster, epochs="0\n1\n0 30\n")
    (found,) = cluster.items("log", "verify", "--replicas", "t", code=UNHEALTHY)
    check_equal((found["differing"], found["first"], found["last"]), ([1], 0, 29), "the difference")
    lead_again(cluster)
    wait_for_value(lambda: [set_aside(cluster, 2), set_aside(cluster, 3)], [[0, 10, 20]] * 2, "the kept segments")
    wait_for(lambda: "skips offsets 0-29" in cluster.run("log", "status", code=None)[1], "the report", SECONDS)


@long_only
def test_followers_keep_what_a_leader_on_apache_kafka_lacks(world):
    cluster = filled(world, program=dict.fromkeys([2, 3, *DEDICATED], THIS_BUILD) | {1: APACHE_KAFKA})
    lose_start(cluster)
    lead_again(cluster)
    wait_for_value(lambda: [set_aside(cluster, 2), set_aside(cluster, 3)], [[0, 10, 20]] * 2, "the kept segments")


def test_a_follower_that_was_down_frees_deleted_records(world):
    cluster = filled(world)
    # The second log start lies beyond the follower's end.
    for period, start in ((5, 30), (7, 80)):
        cluster.nodes[3].stop()
        write(cluster, VALUES[:20], period)
        cluster.run("topic", "trim", "t", "--before", start, "--yes")
        for number in (1, 2):
            cluster.restart(number)
        cluster.start(3)
        cluster.wait_until_in_sync("t")
        wait_for_value(lambda: cluster.local_segments(3, "t")[:1], [start], "the first segment")
    check_equal([set_aside(cluster, number) for number in (1, 2, 3)], [[]] * 3, "what is set aside")
    check_in("1 the same", cluster.run("log", "verify", "--replicas", "t"))


def test_a_stray_directory_gives_back_the_last_copy(world):
    cluster = filled(world, replicas=(1, 2))
    data = cluster.nodes[2].stop().data
    cluster.move("t", [1])
    cluster.start(2)
    check(any(data.glob("t-0.*-stray")), "broker 2 has not kept its directory")
    (cluster.nodes[1].stop().data / "t-0" / f"{20:020}.log").write_bytes(b"\xff" * 700)
    cluster.start(1)
    wait_for(lambda: cluster.metrics(1)["millrace_log_repairs_total"] > 0, "the repair", SECONDS)
    check_equal(cluster.consume("t"), VALUES, "the records")


def test_a_future_log_stays_if_its_original_is_lost(world):
    cluster = filled(world, replicas=(1,))
    data = cluster.nodes[1].stop().data
    (data / "t-0").rename(data / f"t-0.{'a' * 32}-future")
    cluster.start(1)
    wait_for(lambda: not any(data.glob("*-future")), "the end of the move", SECONDS)
    check(any(b"value 13" in path.read_bytes() for path in data.glob("t-0*/*.log")), "the last copy is deleted")


def test_a_lower_replication_factor_reads_the_replica_that_stays(world):
    cluster = filled(world, log_scrub_bytes_per_second=0)
    path = cluster.nodes[1].data / "t-0" / f"{10:020}.log"
    intact = shutil.copy(path, world.folder / "intact")
    with path.open("r+b") as file:
        file.seek(file.read().index(b"value 13"))
        file.write(b"V")
    cluster.move("t", [1])
    check_equal(path.read_bytes(), intact.read_bytes(), "the segment")
    check_equal((cluster.offset("t", EARLIEST), cluster.consume("t")), (0, VALUES), "the records")


def test_a_leader_with_wrong_epochs_does_not_fill_the_disk_of_a_follower(world):
    cluster = filled(world, (1, 2))
    for number in (2, 1):
        cluster.nodes[number].stop()
    (cluster.nodes[1].data / "t-0/leader-epoch-checkpoint").write_text("0\n2\n0 0\n1 45\n")
    set_program(cluster.nodes[1], APACHE_KAFKA)
    cluster.start(1, 2)
    log = cluster.nodes[2].log
    wait_for(lambda: "keeps reporting a divergence" in log.read_text(), "the error", SECONDS)
    cluster.nodes[1].stop()
    check_equal(log.read_text().count("truncating from 50 to 45"), 3, "the truncations")
    set_program(cluster.nodes[1], THIS_BUILD)
    cluster.start(1)
    cluster.wait_until_in_sync("t")
    check_equal(cluster.consume("t"), VALUES, "the records")


if __name__ == "__main__":
    main()
