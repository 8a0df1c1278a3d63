# tests/interop/table_readers.py: programs of others that read Delta and Iceberg tables.
"""deltalake, pyiceberg and DuckDB run in one helper process, clients/with_table_readers.py. A table is named by a
store of object_stores.py and its folder in the bucket."""

import atexit
import functools
import json
import os
import platform
import shutil
import subprocess
import sys
import tempfile

import object_stores
from harness import HERE, check, command, die_with_parent, shorten, skip, wait_for

PACKAGES = (
    "deltalake==1.6.6",
    "pyiceberg==0.12.0",
    "pyarrow==26.0.1",
    "adlfs==2026.8.0",
    "confluent-kafka==2.16.2",
    "duckdb==1.5.5",
    *(f"duckdb-extension-{name}==1.5.5" for name in ("delta", "avro", "iceberg", "httpfs")),
)
HYPER = "tableauhyperapi==0.0.26963"
READERS = ("deltalake", "pyiceberg", "duckdb_delta", "duckdb_iceberg")
SPARK_JARS = (
    "io.delta:delta-spark_2.12:3.3.2",
    "io.delta:delta-storage:3.3.2",
    "org.apache.iceberg:iceberg-spark-runtime-3.5_2.12:1.10.1",
    "org.apache.hadoop:hadoop-aws:3.3.4",
    *(f"com.amazonaws:aws-java-sdk-{part}:1.12.262" for part in ("core", "s3", "dynamodb")),
)
SECONDS = 120


def python():
    """A Python that has the readers."""

    def install(folder):
        command([sys.executable, "-m", "venv", "--clear", folder / "venv"], timeout=400)
        command([folder / "venv/bin/pip", "install", "-q", "--no-compile", *PACKAGES], timeout=900)

    return object_stores.installed("table-readers-1", install) / "venv/bin/python3"


def ask_hyper(query):
    """One value as text, from Tableau's engine. Its telemetry is off."""

    def install(folder):
        command([sys.executable, "-m", "venv", "--clear", folder / "venv"], timeout=400)
        command([folder / "venv/bin/pip", "install", "-q", "--no-compile", HYPER], timeout=900)

    if platform.machine() != "x86_64":
        skip("Hyper needs x86-64")
    program = object_stores.installed("hyper-1", install) / "venv/bin/python3"
    return command([program, HERE / "clients/with_hyper.py", query], timeout=SECONDS).strip()


def spark_jars():
    """What Spark needs for Delta, Iceberg and S3."""

    def install(folder):
        for name in SPARK_JARS:
            copy = ["mvn", "-q", "-B", "dependency:copy", f"-Dartifact={name}", "-DoutputDirectory=."]
            command(copy, timeout=600, cwd=folder)

    return sorted(object_stores.installed("spark-table-jars-1", install).glob("*.jar"))


class Helper:
    """A process that answers each line of JSON with a line that begins with "answer "."""

    def __init__(self, arguments, **variables):
        self.errors = tempfile.TemporaryFile()  # noqa: SIM115
        self.process = subprocess.Popen(
            [str(word) for word in arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self.errors,
            preexec_fn=die_with_parent,  # noqa: PLW1509
            env={**os.environ, "AWS_EC2_METADATA_DISABLED": "true", "TZ": "UTC", **variables},
        )
        self.asked = 0

    def __call__(self, action, **arguments):
        self.asked += 1
        self.process.stdin.write(json.dumps([self.asked, action, arguments]).encode() + b"\n")
        self.process.stdin.flush()
        for line in self.process.stdout:
            # A test that ran out of time has left its answer unread.
            if line.startswith(b"answer %d " % self.asked):
                answer = json.loads(line.split(b" ", 2)[2])
                check("error" not in answer, f"{action}: {answer.get('error')}")
                return answer["result"]
        self.errors.seek(0)
        return check(False, f"{action}: the helper ended:\n{self.errors.read().decode(errors='replace')[-3000:]}")

    def close(self):
        self.process.stdin.close()
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


@functools.cache
def helper():
    """Shared by the tests of a file: importing the readers takes seconds."""
    started = Helper([python(), HERE / "clients/with_table_readers.py"])
    atexit.register(started.close)
    return started


class Table:
    def __init__(self, store, folder):
        self.store, self.folder = store, folder
        self.entries = []  # for each version, its actions

    def place(self):
        store = self.store
        location = store.location(self.folder)
        return {"location": location, "delta": store.delta_options, "iceberg": store.iceberg_options}

    def copied(self):
        """The table as a local folder, for readers that need Azure's Data Lake endpoint, which Azurite lacks."""
        copy = self.store.world.folder / "copies" / self.folder
        shutil.rmtree(copy, ignore_errors=True)
        pointer = f"{self.folder}/_delta_log/_last_checkpoint"
        early = {pointer: self.store.get(pointer)}  # later it could name a checkpoint that the listing lacks
        for key in self.store.keys(f"{self.folder}/"):
            content = None if "/_iceberg/" in key else early[key] if key in early else self.store.get(key)
            if content is not None:
                path = copy / key.removeprefix(f"{self.folder}/")
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(content)
        return {"location": f"file://{copy}", "delta": {}, "iceberg": {}}

    def ask(self, action, **arguments):
        return helper()(action, place=self.place(), **arguments)

    def rows(self, reader, where=None):
        """Ordered by partition and offset. Bytes are Latin-1 text; times, dates and decimals are text too."""
        copy = self.store.kind == "azurite" and reader.startswith("duckdb")
        return helper()("read", place=self.copied() if copy else self.place(), reader=reader, where=where)

    def readers(self):
        return [reader for reader in READERS if (self.store.kind, reader) != ("azurite", "duckdb_iceberg")]

    def version(self):
        """Reads the new entries of the log."""
        while entry := self.store.get(f"{self.folder}/_delta_log/{len(self.entries):020}.json"):
            self.entries.append([json.loads(line) for line in entry.splitlines()])
        return len(self.entries) - 1

    def actions(self, kind, since=0):
        self.version()
        return [action[kind] for entry in self.entries[since:] for action in entry if kind in action]

    def files(self):
        self.version()
        live = {}
        for action in (action for entry in self.entries for action in entry):
            if "add" in action:
                live[action["add"]["path"]] = action["add"]
            if "remove" in action:
                live.pop(action["remove"]["path"], None)
        return live

    def count(self):
        return sum(json.loads(add["stats"])["numRecords"] for add in self.files().values())

    def appended(self):
        """All rows that were ever committed."""
        return sum(json.loads(add["stats"])["numRecords"] for add in self.actions("add") if add["dataChange"])

    def merges(self, since=0):
        """Those of Millrace."""
        infos = self.actions("commitInfo", since)
        return sum(info["operation"] == "OPTIMIZE" and "Millrace" in info.get("engineInfo", "") for info in infos)

    def iceberg(self):
        """The metadata that the hint names, or None."""
        hint = self.store.get(f"{self.folder}/_iceberg/metadata/version-hint.text")
        return hint and json.loads(self.store.get(f"{self.folder}/_iceberg/metadata/v{int(hint)}.metadata.json"))

    def wait_for_rows(self, count):
        """Until both formats have at least so many."""
        wait_for(lambda: self.count() >= count, f"{count} rows in {self.folder}", SECONDS)
        self.wait_for_iceberg()

    def wait_for_iceberg(self):
        def is_level():
            return (self.iceberg() or {}).get("current-snapshot-id") == self.version() + 1

        wait_for(is_level, f"Iceberg's view of {self.folder}", SECONDS)

    def judge(self, expected, what):
        """Every reader must find these rows. Only the columns that they name are compared."""
        self.wait_for_rows(len(expected))
        for reader in self.readers():
            compare(self.rows(reader), expected, f"{what}, {self.folder} in {self.store.kind}, {reader}")


def compare(rows, expected, what):
    for index, (row, wanted) in enumerate(zip(rows, expected, strict=False)):
        got = {name: row.get(name, "no such column") for name in wanted}
        check(got == wanted, f"{what}: row {index} is {shorten(got, 1500)}, not {shorten(wanted, 1500)}")
    check(len(rows) == len(expected), f"{what}: {len(rows)} rows, not {len(expected)}")
