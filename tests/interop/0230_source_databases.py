#!/usr/bin/env python3
# tests/interop/0230_source_databases.py: a keyed table equals its PostgreSQL or MariaDB table, or names the difference.
"""Debezium copies seeded random histories in four forms. No table may differ in silence, and a table whose
records show every change must be equal. Then the test does what `table status` says, and nine in ten of all must be
equal. MILLRACE_HISTORIES is their number for each form and database. MILLRACE_RECORD=1 renews the events of 0231."""

import collections
import os

from cluster import LATEST
from debezium import Connect, MariaDb, PostgreSql
from harness import check, main, wait_for
from recorded_histories import Recorder
from schema_registries import Rest
from source_histories import History, difference
from source_tables import SECONDS, SourceTables

HISTORIES = int(os.environ.get("MILLRACE_HISTORIES", "25"))
FIRST_SEED = int(os.environ.get("MILLRACE_FIRST_HISTORY", "0"))
IS_RECORDING = bool(os.environ.get("MILLRACE_RECORD"))
FENCE = "zz_fence"  # the last table of a snapshot
PARTS = ("key", "value")
# The settings of docs/dashboards.md.
USUAL = {
    "skipped.operations": "none",
    "bigint.unsigned.handling.mode": "precise",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.replace.null.with.default": "false",
}
FORMS = {
    "typed": {},
    "bare": {
        "key.converter": USUAL["value.converter"],
        "decimal.handling.mode": "string",
        **{f"{part}.converter.schemas.enable": "false" for part in PARTS},
    },
    "avro": {f"{part}.converter": "AvroConverter" for part in PARTS},
    "flat": {
        "transforms": "unwrap",
        "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState",
        "transforms.unwrap.add.fields": "op,source.snapshot",
        "transforms.unwrap.replace.null.with.default": "false",
    },
}


class Pipeline(SourceTables):
    def __init__(self, world, server):
        super().__init__(world)
        self.database = server(world)
        self.recorder = Recorder(self.cluster, Rest(self.cluster.admin_ports[1])) if IS_RECORDING else None
        seeds = iter(range(FIRST_SEED, FIRST_SEED + len(FORMS) * HISTORIES))
        self.histories = [History(next(seeds), self.database, form) for _ in range(HISTORIES) for form in FORMS]
        self.fences = 0
        self.settings = {history: self.configs(history) for history in self.histories}
        for history, configs in self.settings.items():
            self.cluster.create(self.topic(history.form, history.name), history.partitions, **configs)
        for form in FORMS:
            self.cluster.create(self.topic(form, FENCE))
        self.run(statement for history in self.histories for statement in history.beginning())
        self.run([f"create table {FENCE} (id integer primary key)", f"insert into {FENCE} values (0)"])
        self.connect = Connect(world, self.cluster)
        self.take_snapshot("initial")

    def topic(self, form, table):
        return f"{form}.{self.database.schema}.{table}"

    @staticmethod
    def configs(history):
        return {
            "table_enable": "true",
            "table_name": history.name,
            "table_format": "registry" if history.form == "avro" else "json",
            "table_mode": "upsert" if history.form == "flat" else "debezium",
            "table_schema": history.declared() if history.form == "bare" else None,
            "table_commit_interval_ms": 2000,
        } | ({"retention_ms": -1} if history.truncates else {"cleanup_policy": "compact"})

    def run(self, statements):
        self.database.run("".join(f"{statement};\n" for statement in statements))

    def fence_ends(self):
        return [self.cluster.offset(self.topic(form, FENCE), LATEST) for form in FORMS]

    def wait_for_fences(self, ends):
        def has_them():
            for form in FORMS:
                self.connect.check_task(form)
            return all(found >= wanted for found, wanted in zip(self.fence_ends(), ends, strict=True))

        wait_for(has_them, "the connectors", SECONDS)

    def take_snapshot(self, mode):
        ends = [end + self.fences + 1 for end in self.fence_ends()]
        registry = f"http://127.0.0.1:{self.cluster.admin_ports[1]}"
        for number, (form, settings) in enumerate(FORMS.items()):
            own = {"snapshot.mode": mode, "table.include.list": rf".*\.({form}_\d+|{FENCE})"}
            own |= {f"{part}.converter.schema.registry.url": registry for part in PARTS}
            self.connect.start(form, self.database.connector(form, number, self.cluster) | USUAL | settings | own)
        self.wait_for_fences(ends)

    def catch_up(self):
        ends = [end + 1 for end in self.fence_ends()]
        self.fences += 1
        self.run([f"insert into {FENCE} values ({self.fences})"])
        self.wait_for_fences(ends)

    def judge(self, stage):
        """Returns the status of each history, and a line for each that differs."""
        self.catch_up()
        statuses, silent, unequal, needless, kinds = {}, [], [], [], collections.Counter()
        for history in self.histories:
            topic = self.topic(history.form, history.name)
            status = statuses[history] = self.current_status(topic, history.name, history.partitions)
            source = {"kinds": history.kinds(), "rows": history.select_all()}
            found = difference(*source.values(), self.table(history.name).rows("deltalake"), status)
            if self.recorder:
                self.recorder.add(history, topic, configs=self.settings[history], is_equal=not found, **source)
            named = [one["kind"] for one in status["differences"]]
            kinds.update(named)
            if found:
                line = f"{history.name} {history.migrations} {named}: {found}"
                (unequal if named else silent).append(line)
                needless += [line] if history.is_shown_by_records() else []
        equal = len(self.histories) - len(silent) - len(unequal)
        print(f"{stage}: {equal} of {len(self.histories)} are equal; named: {dict(kinds)}", flush=True)
        check(not silent, f"{stage}, these differ in silence:\n" + "\n".join(silent))
        shown = sum(history.is_shown_by_records() for history in self.histories)
        print(f"{stage}: {shown - len(needless)} of the {shown} whose records show every change are equal", flush=True)
        check(not needless, f"{stage}, these differ although their records show all:\n" + "\n".join(needless))
        return statuses, unequal

    def apply_fixes(self, statuses):
        """The fixes that `table status` names: the source's types in table.schema, a snapshot, and a DELETE."""
        for history, status in statuses.items():
            if history.form == "bare" and status["differences"]:
                self.settings[history] = self.configs(history)
                self.cluster.run("topic", "alter", status["topic"], "-c", f"table.schema={history.declared()}")
        self.take_snapshot("always")
        for history, status in self.judge("after a snapshot")[0].items():
            self.delete_as_advised(history.name, status)


def check_histories(world, server):
    pipeline = Pipeline(world, server)
    for parts in zip(*(history.changes() for history in pipeline.histories), strict=True):
        # Debezium asks PostgreSQL for a table's present columns, so it fails on events from before a migration.
        pipeline.catch_up()
        pipeline.run(statement for part in parts for statement in part)
    pipeline.apply_fixes(pipeline.judge("without an operator")[0])
    _, unequal = pipeline.judge("after the fixes")
    print(*unequal, sep="\n")
    check(len(unequal) * 10 <= len(pipeline.histories), "fewer than nine in ten are equal")
    if pipeline.recorder:
        pipeline.recorder.save(server.__name__.lower())


def test_postgresql(world):
    check_histories(world, PostgreSql)


def test_mariadb(world):
    check_histories(world, MariaDb)


if __name__ == "__main__":
    main(seconds=3000)
