# tests/interop/source_tables.py: a broker with the keyed tables of a source database.
"""0230 fills them from Debezium, and 0231 from recorded events."""

import re

import object_stores
from cluster import LATEST, Cluster
from harness import check, wait_for
from table_readers import Table

SECONDS = 900


class SourceTables:
    def __init__(self, world):
        world.only_millrace()
        self.store = object_stores.directory(world)
        self.cluster = Cluster(world, 1, table_url=self.store.url("kafka"), schema_registry_enable="true")

    def table(self, name):
        return Table(self.store, f"kafka/{name}")

    def _has_all_records(self, topic, name, partitions):
        changes = self.table(f"{name}__changes")
        captured = {txn["appId"]: txn["version"] for txn in changes.actions("txn")}
        offsets = sum(version for app, version in captured.items() if re.fullmatch(r"millrace:\S{22}:\d+", app))
        ends = sum(self.cluster.offset(topic, LATEST, partition) for partition in range(partitions))
        applied = [txn["version"] for txn in self.table(name).actions("txn") if ":fold:" in txn["appId"]]
        return offsets == ends and applied[-1:] == [changes.version()]

    def current_status(self, topic, name, partitions):
        """Once it is that of the table's last version."""

        def latest():
            (status,) = self.cluster.items("table", "status", topic)
            check(not status["pause"], f"{name} is paused: {status['pause']}")
            if not self._has_all_records(topic, name, partitions):
                return False
            is_current = (status["current"] or {}).get("version") == self.table(name).version()
            return is_current and all(one["kind"] != "rewriting" for one in status["differences"]) and status

        return wait_for(latest, f"the rows of {name}", SECONDS)

    def delete_as_advised(self, name, status):
        fixes = " ".join(one["fix"] for one in status["differences"])
        for predicate in re.findall(r"WHERE (kafka_timestamp <= '.*?')", fixes):
            self.table(name).ask("change", operation="delete", predicate=predicate)
