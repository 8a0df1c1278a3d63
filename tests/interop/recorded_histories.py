# tests/interop/recorded_histories.py: Debezium's events of some histories, with the source's rows, as files.
"""0230 writes them with MILLRACE_RECORD=1, and 0231 replays them. A file is JSON in xz, and has bytes as Latin-1."""

import json
import lzma
import pathlib

from cluster import LATEST, batches_of
from record_fixtures import records_of

FOLDER = pathlib.Path(__file__).with_name("recorded")


def load(name):
    return json.loads(lzma.decompress((FOLDER / f"{name}.json.xz").read_bytes()))


def packed(value):
    return lzma.compress(json.dumps(value, default=str).encode(), preset=9)


class Recorder:
    def __init__(self, cluster, registry):
        self.cluster, self.registry, self.ends, self.stages = cluster, registry, {}, {}

    def _new_batches(self, topic, partition):
        at, end = self.ends.get((topic, partition), 0), self.cluster.offset(topic, LATEST, partition)
        while at < end:
            _, data = self.cluster.ask_leader(topic, partition, lambda c, o=at: c.fetch(topic, o, partition))
            for _, last, batch in batches_of(data):
                at = self.ends[topic, partition] = last + 1
                yield [partition, batch.decode("latin-1")]

    def add(self, history, topic, **stage):
        """A stage has the batches since the last one."""
        batches = [batch for partition in range(history.partitions) for batch in self._new_batches(topic, partition)]
        self.stages.setdefault(history, []).append(stage | {"batches": batches})

    def _schemas_of(self, history):
        batches = (batch for stage in self.stages[history] for _, batch in stage["batches"])
        parts = (part for batch in batches for r in records_of(batch.encode("latin-1")) for part in (r.key, r.value))
        ids = {int.from_bytes(part[1:5], "big") for part in parts if part and history.form == "avro"}
        return {number: self.registry.get(f"/schemas/ids/{number}")["schema"] for number in ids}

    def save(self, name):
        """Few small histories that end equal, and have each form, column type and kind of change between them."""
        sizes = {one: len(packed(stages)) for one, stages in self.stages.items() if stages[-1]["is_equal"]}
        missing, chosen = set().union(*(history.traits() for history in sizes)), []
        while missing:
            chosen.append(max(sizes, key=lambda history: len(history.traits() & missing) / sizes[history]))
            missing -= chosen[-1].traits()
        histories = [
            {
                "name": one.name,
                "partitions": one.partitions,
                "schemas": self._schemas_of(one),
                "stages": self.stages[one],
            }
            for one in chosen
        ]
        FOLDER.mkdir(exist_ok=True)
        (FOLDER / f"{name}.json.xz").write_bytes(packed(histories))
