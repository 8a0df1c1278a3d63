# tests/interop/table_faults.py: three nodes that capture a topic while leaders, the store and other writers interfere.
"""The expected rows are what a read_committed consumer finds in the topic."""

import contextlib
import json
import os
import pathlib
import signal
import struct

from cluster import LATEST, QUICK, Cluster
from harness import check, command, wait_for
from table_readers import SECONDS, Table, helper

import wire

TOPIC = "events"
SETTINGS = {
    **QUICK,
    "shards": 1,
    "broker.heartbeat.interval.ms": 300,
    "broker.session.timeout.ms": 2000,
    "replica.lag.time.max.ms": 3000,
}


def with_children(pid):
    found = [pid]
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            found += map(int, (thread / "children").read_text().split())
    return found


class Capture:
    def __init__(self, world, store):
        self.world, self.store = world, store
        self.cluster = Cluster(world, acls=True, store=store, table_url=store.url("kafka"), **SETTINGS)
        self.table, self.errors = Table(store, f"kafka/{TOPIC}"), Table(store, f"kafka/{TOPIC}__errors")
        table = {"table.format": "json", "table.commit.interval.ms": 100, "table.schema": "tags array<string>"}
        self.cluster.create(TOPIC, 3, table_enable="true", min_insync_replicas=2, **table)
        self.aborted = 0

    def start_load(self):
        helper()("start_load", servers=self.cluster.servers, topic=TOPIC)
        self.wait_for_progress()

    def stop_load(self):
        """The expected rows have the member `late`, which the load adds after its first events."""

        def has_late_column():
            return any('"late"' in action["schemaString"] for action in self.table.actions("metaData"))

        wait_for(has_late_column, "the added column", SECONDS)
        self.aborted += helper()("stop_load")

    def wait_for_progress(self):
        """Until each partition has been committed once more."""
        since = self.table.version() + 1

        def partitions():
            return {
                txn["appId"].split(":")[2] for txn in self.table.actions("txn", since) if txn["appId"].endswith("epoch")
            }

        wait_for(lambda: len(partitions()) == 3, "a commit of each partition", SECONDS)

    def keeper(self):
        """The id of the leader of partition 0."""
        self.cluster.wait_until_in_sync(TOPIC)
        return self.cluster.leader(TOPIC)

    def kill_keeper(self):
        number = self.keeper()
        self.cluster.nodes[number].kill()
        self.wait_for_progress()
        self.cluster.start(number)

    def pause_keeper(self):
        """The node and its worker stop wherever they are, and go on after others have taken over."""

        def keeper_with_worker():
            number = self.keeper()
            workers = with_children(self.cluster.nodes[number].process.pid)[1:]
            return workers and (number, workers[0])

        number, worker = wait_for(keeper_with_worker, "the keeper's worker", SECONDS)
        with self.cluster.paused(number):
            os.kill(worker, signal.SIGSTOP)
            try:
                for index in range(3):
                    self.cluster.leader(TOPIC, index)
                self.wait_for_progress()
            finally:
                os.kill(worker, signal.SIGCONT)
        self.wait_for_progress()

    def take_store_away(self):
        """Produce goes on meanwhile."""
        self.store.stop()
        end = self.cluster.offset(TOPIC, LATEST, 1)
        wait_for(lambda: self.cluster.offset(TOPIC, LATEST, 1) > end + 40, "records while the store is away", SECONDS)
        self.store.start()
        self.wait_for_progress()

    def wait_for_upkeep(self):
        pointer = f"{self.table.folder}/_delta_log/_last_checkpoint"
        wait_for(lambda: self.table.merges() and self.store.get(pointer), "a merge and a checkpoint", SECONDS)

    def optimize_and_vacuum(self):
        """By deltalake. REQUIRES: all rows are committed, because VACUUM spares no file that awaits its commit."""
        wait_for(lambda: len(self.table.files()) == 1 or self.table.ask("optimize"), "OPTIMIZE", SECONDS)
        check(self.table.ask("vacuum", full=True), "VACUUM deleted nothing")

    def restart_from(self, checkpoint):
        """Kills all nodes. They start with a log that begins at the version that `checkpoint` writes and returns."""
        for node in self.cluster.nodes.values():
            node.kill()
        self.table.version()
        log = f"{self.table.folder}/_delta_log/"
        for key in self.store.keys(log):
            if "checkpoint" in key:
                self.store.remove(key)
        for old in range(checkpoint()):
            self.store.remove(f"{log}{old:020}.json")
        self.cluster.start(*self.cluster.nodes)

    def consumed(self, isolation):
        read = ["kcat", "-C", "-b", self.cluster.servers, "-t", TOPIC, "-e", "-q", "-f", "%p %o %s\n"]
        lines = command([*read, "-X", f"isolation.level={isolation}", "-X", "fetch.wait.max.ms=10"]).splitlines()
        return sorted((int(p), int(o), value) for p, o, value in (line.split(" ", 2) for line in lines))

    def expected(self):
        """The rows and the dead letters. REQUIRES: no load."""

        def are_stable():
            # The markers of the last transaction are written after its response.
            for index in range(3):
                with wire.Connection(self.cluster.node(self.cluster.leader(TOPIC, index)).port) as connection:
                    ends = [stable_end(connection, index, level) for level in (1, 0)]
                if ends[0] != ends[1] or ends[0] < 0:
                    return False
            return True

        wait_for(are_stable, "the end of all transactions", SECONDS)
        rows, letters = [], []
        for partition, offset, value in self.consumed("read_committed"):
            check("aborted" not in value, f"the consumer got {value}")
            place = {"kafka_partition": partition, "kafka_offset": offset}
            if value.startswith("{"):
                event = {"late": None, **json.loads(value)}
                rows.append({**place, **event, "at": {"name": None, **event["at"]}, "kafka_extra": None})
            else:
                letters.append({**place, "value": value})
        check(self.aborted and rows and letters, "the load had no aborted transaction, row or dead letter")
        return rows, letters


def stable_end(connection, partition, isolation):
    part = struct.pack(">iq", partition, -1)
    body = struct.pack(">ib", -1, isolation) + wire.array([wire.string(TOPIC) + wire.array([part])])
    answer = connection.ask(wire.LIST_OFFSETS, 2, body)
    answer.take("i")
    return answer.array(lambda: (answer.string(), answer.array(lambda: answer.take("ihqq"))))[0][1][0][3]
