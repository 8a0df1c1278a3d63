#!/usr/bin/env python3
# tests/interop/0202_tables_with_other_programs.py: filters of the readers, and deltalake's operations beside capture.
"""0137 runs Spark's operations."""

import os

from cluster import THIS_BUILD, Program
from harness import check, check_equal, long_only, main, skip, wait_for
from table_readers import SECONDS
from table_sharing import SharedTable


def test_deltalake_beside_capture(world):
    shared = SharedTable(world)
    table = shared.table
    shared.send(3)
    shared.check_filters()

    def run(operation, change=lambda: None, **arguments):
        table.ask("change", operation=operation, **arguments)
        change()
        shared.send()
        shared.judge(f"after {operation}")

    run("delete", lambda: shared.rows.pop(1), predicate="n = 1")
    check_equal(table.merges(), 0, "rewrites, to which deltalake's next DELETE would lose")
    run("update", lambda: shared.rows[1].update(s="new"), predicate="n = 2", new_values={"s": "new"})
    run("merge", lambda: shared.rows[2].update(x=0.5), n=[3], x=[0.5])
    version, count = table.version(), len(shared.rows)
    shared.send()
    run("restore", lambda: shared.rows.__delitem__(slice(count, None)), target=version)
    table.ask("add_column", name="remark")
    shared.rows[:] = [row | {"remark": None} for row in shared.rows]
    shared.send(remark="written")
    run("set_table_properties", properties={"delta.enableChangeDataFeed": "true"})

    table.ask("change", operation="add_constraint", constraints={"positive": "n >= 0"})
    shared.produce()
    shared.wait_for_state("paused")
    run("drop_constraint", name="positive")
    merges = table.merges()
    shared.send(16)
    wait_for(lambda: table.merges() > merges, "a merge of deltalake's files", SECONDS)
    shared.judge("after a merge")
    shared.check_filters()
    shared.check_snapshots()


def after_a_merge(world):
    """Returns the table and the version before its merge. The keeper does not look until produce_again()."""
    shared = SharedTable(world)
    shared.send(15)
    version = shared.table.version()
    shared.send()
    wait_for(shared.table.merges, "a merge", SECONDS)
    shared.table.wait_for_iceberg()
    shared.cluster.run("topic", "alter", "t", "-c", "table.commit.interval.ms=3600000")
    return shared, version


def produce_again(shared):
    shared.cluster.run("topic", "alter", "t", "-c", "table.commit.interval.ms=100")
    shared.send()
    wait_for(lambda: shared.table.count() == len(shared.rows), "the repair", SECONDS)
    shared.judge("after the repair")


def test_rows_that_a_stale_optimize_has_doubled_go_also_after_a_delete(world):
    shared, version = after_a_merge(world)
    check(shared.table.ask("optimize", version=version), "deltalake has noticed the conflict")
    shared.table.ask("change", operation="delete", predicate="n = 0")
    shared.rows.pop(0)
    produce_again(shared)


def test_doubled_rows_that_cannot_be_repaired_stay_named(world):
    shared, version = after_a_merge(world)
    cluster = shared.cluster
    cluster.run("topic", "alter", "t", "-c", "table.enable=false")
    shared.table.ask("optimize", version=version)
    shared.table.ask("change", operation="delete", predicate="n = 0")
    cluster.restart(1)  # which forgets the merge
    cluster.run("topic", "alter", "t", "-c", "table.enable=true")

    def is_named():
        tables = cluster.items("table", "status")
        return [one["kind"] for table in tables for one in table["differences"] or []] == ["doubled"]

    wait_for(is_named, "the difference", SECONDS)
    cluster.restart(1)
    wait_for(is_named, "the difference after a restart", SECONDS)


def test_a_stale_delete_of_all_rows_takes_effect(world):
    shared, version = after_a_merge(world)
    shared.table.ask("change", operation="delete", version=version)
    del shared.rows[:30]
    produce_again(shared)


@long_only
def test_a_table_of_the_last_release_is_continued(world):
    released = Program(path=os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release"))
    shared = SharedTable(world, 3, program=released)
    shared.send(3)
    for number in shared.cluster.nodes:
        shared.cluster.restart(number, THIS_BUILD)
        shared.send()
    shared.judge("after the upgrade")
    shared.check_filters()
    shared.send(16)
    check(wait_for(shared.table.merges, "a merge", SECONDS), "no merge")
    shared.check_filters()
    for number in shared.cluster.nodes:
        shared.cluster.restart(number, released)
    shared.send(2)
    shared.judge("after the rollback")


if __name__ == "__main__":
    main()
