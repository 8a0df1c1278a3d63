#!/usr/bin/env python3
# tests/interop/0231_recorded_events.py: tables of events that Debezium 3.7 wrote for PostgreSQL and MariaDB.
"""Each history has three stages: its changes, a snapshot, and the DELETE that `table status` names. The table must
equal the source's recorded rows at the end, and before that wherever it did or names no difference."""

import recorded_histories
from harness import check, main
from schema_registries import Rest
from source_histories import difference
from source_tables import SourceTables


def replay(world, name):
    tables, histories = SourceTables(world), recorded_histories.load(name)
    cluster, registry = tables.cluster, Rest(tables.cluster.admin_ports[1])
    registry.ok("PUT", "/mode", {"mode": "IMPORT"})
    for number, schema in {k: v for history in histories for k, v in history["schemas"].items()}.items():
        registry.register(f"s{number}", schema, id=int(number), version=1)
    for history in histories:
        # This machine's clock may be behind the recording.
        own = {"table_commit_interval_ms": 100, "message_timestamp_after_max_ms": 1 << 50}
        cluster.create(history["name"], history["partitions"], **history["stages"][0]["configs"] | own)
    for stages in zip(*(history["stages"] for history in histories), strict=True):
        for history, stage in zip(histories, stages, strict=True):
            if declared := stage["configs"]["table_schema"]:
                cluster.run("topic", "alter", history["name"], "-c", f"table.schema={declared}")
        for history, stage in zip(histories, stages, strict=True):
            for partition, batch in stage["batches"]:
                # A producer sends the base offset 0.
                cluster.produce(history["name"], bytes(8) + batch.encode("latin-1")[8:], partition)
        for history, stage in zip(histories, stages, strict=True):
            topic = history["name"]
            status = tables.current_status(topic, topic, history["partitions"])
            found = difference(stage["kinds"], stage["rows"], tables.table(topic).rows("deltalake"), status)
            check(not found or (status["differences"] and not stage["is_equal"]), f"{topic}: {found}")
            tables.delete_as_advised(topic, status)


def test_postgresql(world):
    replay(world, "postgresql")


def test_mariadb(world):
    replay(world, "mariadb")


if __name__ == "__main__":
    main()
