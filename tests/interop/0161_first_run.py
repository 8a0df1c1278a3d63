#!/usr/bin/env python3
# tests/interop/0161_first_run.py: `dev run` and `millrace dev` have tables, tiered storage and the schema registry.
"""No test here writes a config file."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import urllib.request

import object_stores
import table_readers
from harness import LONG, ROOT, check, check_equal, check_in, command, die_with_parent, free_ports, main, skip, wait_for
from manual import sections, swapped

SECONDS = 120
TABLE = ["-c", "table.enable=true", "-c", "table.commit.interval.ms=100"]
TIERED = ["-c", "remote.storage.enable=true", "-c", "segment.ms=1"]


class Dev:
    """A command that starts a node or a cluster, and prints a summary."""

    def __init__(self, world, *words, port=0, until="Ctrl-C stops"):
        self.world, log = world, world.folder / "output"
        with log.open("w") as file:
            self.process = subprocess.Popen(
                [*map(str, words), "--port", str(port)],
                stdout=file,
                stderr=file,
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )
        world.at_end(self.stop)
        wait_for(lambda: until in log.read_text() or self.process.poll() is not None, "the summary", SECONDS)
        self.summary = log.read_text()
        check_in(until, self.summary)

    def line(self, label):
        return re.search(rf"^  {label} +(.*)$", self.summary, re.M)[1]

    def run(self, *words, **options):
        server = re.search(r"localhost:\d+", self.summary)[0]
        return command([self.world.millrace, *words, "-b", server, "--timeout", "60s"], timeout=SECONDS, **options)

    def stop(self):
        self.process.terminate()
        self.process.wait(SECONDS)


def check_table(dev, topic):
    store = object_stores.directory(dev.world)
    store.path = pathlib.Path(dev.line("Tables"))
    table = table_readers.Table(store, topic)
    wait_for(table.count, "a row", SECONDS)
    check_equal([row["value"] for row in table.rows("deltalake")], ["one"], "the rows")


def check_registry(dev):
    schema = dev.world.folder / "price.avsc"
    schema.write_text('"double"')
    dev.run("schema", "register", "prices-value", schema)
    with urllib.request.urlopen(f"{dev.line('Registry')}/schemas/ids/1", timeout=SECONDS) as answer:
        check_equal(json.load(answer)["schema"], '"double"', "the registered schema")


def check_uploads(dev):
    dev.run("topic", "create", "old", *TIERED)

    def uploads():
        dev.run("produce", "old", stdin="one\n")
        return list(pathlib.Path(dev.line("Tier store")).glob("old-*/0/0*.rsm-manifest"))

    wait_for(uploads, "an upload", SECONDS)


def test_the_readme(world):
    world.only_millrace()
    if world.millrace != str(ROOT / "build/release/millrace"):
        skip("dev run starts only build/release")
    port, console_port = free_ports(2)
    dev = Dev(world, ROOT / "tools/dev/dev", "run", "--console-port", console_port, port=port, until="Press Ctrl-C")
    script = sections("README.md")["From Spark to the data lake"][0]
    script = swapped(script, {"9092": str(port), "build/python": str(world.folder / "python")})
    installed = swapped(script.split("\n", 1)[1], {"python3": str(table_readers.python())})
    variables = {**os.environ, "MILLRACE_BOOTSTRAP": f"localhost:{port}"}
    rows = command(["sh", "-ec", script if LONG else installed], cwd=ROOT, env=variables, timeout=3 * SECONDS)
    check_in("'id': 1, 'price': 9.5", rows)
    check_registry(dev)
    check_uploads(dev)
    dev.stop()
    check(not (ROOT / f"build/run-{port}").exists(), "dev run has left its data")


def test_three_nodes(world):
    world.only_millrace()
    dev = Dev(world, world.millrace, "dev", "--brokers", 3, "--data", world.folder / "my dätä")
    check("Missing" not in dev.summary, dev.summary)
    dev.run("topic", "create", "t", *TABLE)
    dev.run("produce", "t", stdin="one\n")
    check_table(dev, "t")
    check_registry(dev)
    check_uploads(dev)


def test_the_second_program_comes_later(world):
    world.only_millrace()
    if os.path.exists("/usr/lib/millrace/millrace-table"):
        skip("the package millrace-table is installed")
    dev = Dev(world, shutil.copy(world.millrace, world.folder), "dev", "--data", world.folder / "data")
    check_in("millrace-table", dev.line("Missing"))
    dev.run("topic", "create", "t", *TABLE)
    dev.run("produce", "t", stdin="one\n")
    wait_for(lambda: "millrace-table is not in" in dev.run("table", "status", "-o", "json", code=None)[1], "the cause")
    (world.folder / "millrace-table").symlink_to(f"{world.millrace}-table")
    check_table(dev, "t")
    check_registry(dev)


def check_server(world, store):
    urls = (f"table.url={store.export().url('lake')}", f"remote.log.storage.url={store.url('tier')}")
    dev = Dev(world, world.millrace, "dev", "--override", urls[0], "--override", urls[1])
    dev.run("topic", "create", "t", *TABLE, *TIERED)
    for value in ("one", "two"):
        dev.run("produce", "t", stdin=f"{value}\n")
    table = table_readers.Table(store, "lake/t")
    wait_for(lambda: table.count() >= 2, "the rows", SECONDS)
    check_equal([row["value"] for row in table.rows("deltalake")], ["one", "two"], "the rows")
    wait_for(lambda: any(key.endswith(".rsm-manifest") for key in store.keys("tier/t-")), "an upload", SECONDS)


def test_stores_in_minio(world):
    world.only_millrace()
    check_server(world, object_stores.minio(world))


def test_stores_in_azurite(world):
    world.only_millrace()
    check_server(world, object_stores.azurite(world))


def test_overrides_replace_the_features(world):
    world.only_millrace()
    outside = f"schema.registry.url=http://127.0.0.1:{free_ports(1)[0]}"
    settings = (outside, "remote.log.storage.system.enable=false", "table.url=")
    dev = Dev(world, world.millrace, "dev", *(word for setting in settings for word in ("--override", setting)))
    check_equal(re.findall("Registry|Tables|Tier store", dev.summary), [], "features in the summary")


if __name__ == "__main__":
    main()
