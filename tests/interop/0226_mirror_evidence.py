#!/usr/bin/env python3
# tests/interop/0226_mirror_evidence.py: what a mirror knows outlives its replicas, and when a topic fails.
"""Also what `mirror resync` removes, and the source's defaults that a copy gets."""

import json

import tiered
from cluster import EARLIEST, LATEST, LOCAL_START, SECONDS, wait_for_value
from harness import check, check_equal, check_in, long_only, main, wait_for
from mirrors import (
    COMPACTED,
    DAY_MS,
    FAST_CLEANER,
    HOUR_MS,
    Mirror,
    ago,
    back_up,
    change_value,
    commit,
    committed,
    compact_until,
    delete_records,
    doctor_says,
    note,
    own_configs,
    pair,
    records,
    set_aside,
    source_cluster,
    stopped,
    target_cluster,
)
from record_fixtures import Record


def test_copies_without_local_records(world):
    world.only_millrace()
    source, target = source_cluster(world), tiered.start(world)
    mirror, names = Mirror(source, target), ("tiered", "expired", "tiered-same", "expired-same")
    for name in names:
        source.create(name)
        source.append(name, records(*range(20)), timestamp=ago(3 * HOUR_MS))
    restore = back_up(source)
    for name in ("tiered", "expired"):
        source.append(name, records("lost", "too"), timestamp=ago(2 * HOUR_MS))
    mirror.create(configs_exclude=r"retention\.ms")
    mirror.check_same(*names)
    for name in names:
        is_tiered, end = name.startswith("tiered"), source.offset(name, LATEST)
        configs = ("remote.storage.enable=true", "local.retention.ms=1000") if is_tiered else ("retention.ms=1000",)
        target.run("config", "set", "topic", name, *configs)
        start = LOCAL_START if is_tiered else EARLIEST
        wait_for_value(lambda n=name, s=start: target.offset(n, s), end, f"{name} to have no local records")
    check_equal(mirror.verify("tiered", "--full")["records"], 22, "the records that were compared from the store")
    wait_for(lambda: mirror.status() and note(target, "expired", "last.ends"), "the note of the last batch", SECONDS)

    with stopped(target):
        restore()
        for name in names:
            source.append(name, records("other", "records", "here"))
    for name in ("tiered", "expired"):
        mirror.wait_for_state(name, "failed", "diverged")
        check_equal(target.offset(name, LATEST), 22, f"the end of {name}")
    mirror.wait_until_copied("tiered-same", "expired-same")
    check_equal(mirror.verify("tiered-same", "--full")["records"], 23, "the records of the store and the disk")


def test_false_failures_and_resync(world):
    source, target, mirror = pair(world)
    for name in ("t", "again"):
        source.create(name, 2)
        source.append(name, records(f"{name} 0", f"{name} 1"))
        source.append(name, records(f"{name} other"), 1)
    mirror.create()
    mirror.check_same("t", "again")
    change_value(source, "t", b"t 1", b"T 1")
    mirror.wait_for_state("t", "failed", "diverged")
    change_value(source, "t", b"T 1", b"t 1")
    source.append("t", records("t 2"))
    mirror.wait_for_state("t", "mirroring")
    mirror.check_same("t")
    check_equal(set_aside(target), [], "what a false failure has set aside")

    change_value(source, "t", b"t 2", b"T 2")
    source.run("topic", "delete", "again", "--yes")
    source.create("again")
    source.append("again", records("new"))
    mirror.wait_for_state("t", "failed", "diverged")
    mirror.wait_for_state("again", "failed", "recreated")
    check_in("offsets 0-2 of t-0 are removed, and set aside", mirror.run("resync", "t", "--dry-run"))
    (item,) = json.loads(mirror.run("resync", "t", "again", "--dry-run", "-o", "json"))["items"]
    listed = sorted((one["topic"], one["partition"], one["firstOffset"], one["lastOffset"]) for one in item["removed"])
    check_equal(listed, [("again", 0, 0, 1), ("again", 1, 0, 0), ("t", 0, 0, 2)], "the offsets of the dry run")
    check_equal((mirror.topic("t")["state"], len(target.read("t"))), ("failed", 3), "the copy after a dry run")
    mirror.run("resync", "t", "again", "--yes")
    mirror.check_same("t", "again")
    removed = ["again 0", "again 1", "again other", "t 0", "t 1", "t 2"]
    wait_for_value(lambda: set_aside(target), removed, "the records that were set aside")


def test_defaults_offsets_and_losses_across_a_restart(world):
    world.only_millrace()
    defaults = {"log.cleaner.min.compaction.lag.ms": 30 * DAY_MS, "log.message.timestamp.after.max.ms": 3 * HOUR_MS}
    source = source_cluster(world, **defaults, **{"log.message.timestamp.before.max.ms": 9 * DAY_MS})
    target = target_cluster(world)
    mirror = Mirror(source, target)
    source.create("prices", cleanup_policy="compact")
    for name in ("t", "overtaken"):
        source.create(name)
        source.append(name, records(*range(10)))
    for group in ("copied", "moved"):
        commit(source, group, "t", 7)
    mirror.create()
    mirror.check_same("prices", "t", "overtaken")
    wanted = {
        "min.compaction.lag.ms": str(30 * DAY_MS),
        "message.timestamp.after.max.ms": str(3 * HOUR_MS),
        "message.timestamp.before.max.ms": str(9 * DAY_MS),
    }
    configs = own_configs(target, "prices")
    check_equal({key: configs.get(key) for key in wanted}, wanted, "the defaults of the source's brokers")
    mirror.verify()
    commit(target, "moved", "t", 9)

    mirror.run("pause", "overtaken")
    source.append("overtaken", records(*range(5)))
    delete_records(source, "overtaken", 14)
    mirror.run("resume")
    mirror.check_same("overtaken")
    wait_for(lambda: note(target, "overtaken", "skipped"), "the note of the loss", SECONDS)

    with stopped(target):
        commit(source, "copied", "t", 3)
    wait_for_value(lambda: committed(target, "copied", "t")[0], 3, "an offset that the source has lowered")
    mirror.verify()
    check_equal(committed(target, "moved", "t")[0], 9, "the offset of a group that has moved")
    check_equal(mirror.topic("overtaken")["partitions"][0]["skipped"], 4, "the skipped offsets")
    check_in("the source of m deleted 4 offsets before they were copied", doctor_says(target))

    mirror.run("promote", "--yes")
    check_equal(target.append("t", records("early"), timestamp=ago(-2 * HOUR_MS)), 10, "a record two hours ahead")


@long_only
def test_a_stale_copy_that_has_moved(world):
    """The new replica's files are younger than delete.retention.ms."""
    world.only_millrace()
    source, target = (
        source_cluster(world, **FAST_CLEANER),
        target_cluster(world, 2, **{"default.replication.factor": 1}),
    )
    mirror = Mirror(source, target)
    source.create("users", delete_retention_ms=15_000, **COMPACTED)
    source.append("users", [Record(b"deleted", b"v"), Record(b"kept", b"v")])
    mirror.create()
    mirror.check_same("users")
    mirror.run("pause")
    compact_until(source, "users", source.append("users", [Record(b"deleted", None)]))
    target.move("users", [3 - target.leader("users")])
    mirror.run("resume")
    mirror.wait_for_state("users", "failed", "stale")
    mirror.is_held_by("topics", "longer than delete.retention.ms")
    mirror.run("resync", "users", "--yes")
    mirror.wait_until_copied("users")
    check(b"deleted" not in {record.key for record in target.records("users").values()}, "the deleted key lives on")
    mirror.verify("--full")


if __name__ == "__main__":
    main()
