# tests/interop/table_sharing.py: a table with a column of each type, which other programs query and change.
import json
from typing import Any

import object_stores
from cluster import Cluster, wait_for_value
from harness import World, check, check_equal, wait_for
from record_fixtures import Record
from table_readers import SECONDS, Table

DECLARED = "n long, s string, ok boolean, x double, f float, money decimal(9,2), day date, at timestamp"
COLUMNS = [column.split()[0] for column in DECLARED.split(", ")]


def event(n: int) -> dict[str, Any]:
    return {
        "n": n,
        "s": f"{'é' * 40 * (n % 2)}name-{n}",
        "ok": n % 3 == 0,
        "x": n / 3,
        "f": n + 0.5,
        "money": f"{n}.25",
        "day": f"2024-02-{n % 28 + 1:02}",
        "at": f"2024-02-01T00:00:{n % 60:02}.000{n:03}Z",
        "legs": [{"km": n}],
    }


class SharedTable:
    """`rows` has what the readers must find. Each call of send() becomes one file."""

    def __init__(self, world: World, brokers: int = 1, **options: Any) -> None:
        world.only_millrace()
        store = object_stores.directory(world)
        self.cluster = Cluster(world, brokers, table_url=store.url("kafka"), **options)
        self.cluster.create(
            "t", table_enable="true", table_format="json", table_schema=DECLARED, table_commit_interval_ms=100
        )
        self.table = Table(store, "kafka/t")
        self.rows: list[dict[str, Any]] = []
        self.sent = 0

    def produce(self, count: int = 2, **more: Any) -> None:
        events = [event(self.sent + n) | more for n in range(count)]
        self.cluster.append("t", [Record(None, json.dumps(one).encode()) for one in events])
        self.rows += events
        self.sent += count

    def captured(self) -> int:
        txns = [txn for txn in self.table.actions("txn") if txn["appId"].endswith(":0")]
        return int(txns[-1]["version"]) if txns else 0

    def send(self, files: int = 1, **more: Any) -> None:
        for _ in range(files):
            self.produce(**more)
            wait_for(lambda: self.captured() == self.sent, "the commit", SECONDS)

    def wait_for_state(self, state: str) -> None:
        wait_for_value(lambda: self.cluster.items("table", "status", "t")[0]["state"], state, "the table's state")

    def judge(self, what: str) -> None:
        wait_for(lambda: self.captured() == self.sent, f"the commit {what}", SECONDS)
        self.table.judge(self.rows, what)

    def check_filters(self) -> None:
        self.table.wait_for_iceberg()
        for column in COLUMNS:
            for what, found in self.table.ask("filtered_counts", column=column).items():
                check_equal(found, found[:1] * len(found), f"a full scan and the readers, for {what}")

    def check_snapshots(self) -> None:
        """What an incremental reader of Iceberg relies on."""
        total = 0
        for operation, added, deleted, rows in self.table.ask("snapshot_changes"):
            total += added - deleted
            check_equal(rows, total, f"the rows after a snapshot of {operation}")
            rules = {"append": deleted == 0, "replace": added == deleted, "delete": added == 0, "overwrite": True}
            check(rules[operation], f"a snapshot of {operation} adds {added} rows and deletes {deleted}")
        check_equal(total, len(self.rows), "the rows of the last snapshot")
