#!/usr/bin/env python3
# tests/interop/0171_store_owner.py: a cluster that is formatted again with the same id leaves the stores alone.
"""MILLRACE_RELEASED is the path of the last release's program, whose stores have no marker. Its tables are
checked if millrace-table is beside it."""

import os
import shutil

import object_stores
import tiered
from cluster import SECONDS, THIS_BUILD, Program, set_program, wait_for_value
from harness import check_equal, check_in, long_only, main, skip, wait_for

FOREIGN = "has the backups of another cluster"


def start(world, tables=True, **options):
    store = object_stores.directory(world)
    return tiered.start(world, store, table_url=store.url("lake") if tables else None, **options)


def has_tables(cluster):
    return cluster.settings["table.url"] is not None


def fill(cluster):
    tiered.create(cluster, "t", table_enable=has_tables(cluster), table_commit_interval_ms=100)
    return tiered.write(cluster, "t", 1)


def wait_until_stored(cluster, rows):
    tiered.wait_until_tiered(cluster, "t")
    if has_tables(cluster):
        wait_for_value(lambda: cluster.items("table", "status", "t")[0]["rows"], rows, "the rows of the table")
    wait_for(lambda: cluster.metrics(1)["millrace_tier_backups_total"] > 0, "a backup", SECONDS)


def check_a_successor_changes_nothing(cluster):
    def contents():
        return {key: cluster.store.get(key) for key in cluster.store.keys("")}

    shutil.rmtree(cluster.nodes[1].stop().data)
    before = contents()
    set_program(cluster.nodes[1], THIS_BUILD)
    cluster.format_and_start()
    tiered.wait_for_status_text(cluster, FOREIGN)
    check_in("millrace tier restore", cluster.run("doctor", code=10))
    fill(cluster)
    wait_for_value(lambda: tiered.status(cluster, "t")["partitions"][0]["wait"], "store", "a refused upload")
    if has_tables(cluster):
        wait_for(lambda: "marker" in cluster.run("table", "status", "t", code=None)[1], "the table to pause", SECONDS)
    check_in(FOREIGN, cluster.run("tier", "verify", "--delete", "--yes", "--older-than", "0", code=None)[2])
    check_equal(contents(), before, "the stores")


def test_the_marker_outlives_all_topics_but_not_the_disks(world):
    cluster = start(world)
    wait_until_stored(cluster, fill(cluster))
    check_in("cannot be altered", cluster.run("config", "set", "broker", "all", "cluster.marker=x", code=None)[2])
    cluster.run("topic", "delete", "t", tiered.METADATA_TOPIC, "--yes", "--internal")
    cluster.restart(1)
    wait_until_stored(cluster, 2 * fill(cluster))
    check_a_successor_changes_nothing(cluster)
    # In one step: the broker writes its next backup as soon as the old ones are gone.
    (cluster.store.path / tiered.PREFIX / "_millrace").rename(cluster.store.path.with_name("old-backups"))
    wait_for(lambda: tiered.segments(cluster, "t"), "uploads after the old backups are gone", SECONDS)


def start_released(world):
    if not os.environ.get("MILLRACE_RELEASED"):
        skip("MILLRACE_RELEASED names no program")
    path = os.path.realpath(os.environ["MILLRACE_RELEASED"])
    cluster = start(world, os.path.exists(f"{path}-table"), program=Program(path=path))
    wait_until_stored(cluster, fill(cluster))
    return cluster


@long_only
def test_the_stores_of_the_last_release_are_adopted(world):
    cluster = start_released(world)
    cluster.restart(1, THIS_BUILD)
    entries = cluster.store.path / "lake/t/_delta_log"
    if has_tables(cluster):
        wait_for(
            lambda: any("millrace:cluster:" in p.read_text() for p in entries.glob("*.json")), "the marker", SECONDS
        )
    cluster.run("topic", "delete", "t", "--yes")
    wait_until_stored(cluster, 2 * fill(cluster))


@long_only
def test_the_stores_of_a_lost_cluster_of_the_last_release_are_kept(world):
    check_a_successor_changes_nothing(start_released(world))


if __name__ == "__main__":
    main()
