#!/usr/bin/env python3
# tests/interop/0139_table_worker.py: the life of millrace-table beside its node.
"""Its start and end, ACLs and quotas, the retention hold, its memory, and `millrace dev`. 0136 judges the rows."""

import gzip
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import urllib.request

import object_stores
from cluster import Cluster
from harness import (
    LONG,
    check,
    check_equal,
    check_in,
    command,
    die_with_parent,
    free_ports,
    long_only,
    main,
    skip,
    wait_for,
)
from table_faults import with_children
from table_readers import SECONDS, Table

import wire

TABLE = (("table.enable", "true"), ("table.commit.interval.ms", "100"))
MIB = 1024  # in KiB


def node_with_tables(world, **settings):
    world.only_millrace()
    store = object_stores.directory(world)
    admin = f"http://127.0.0.1:{free_ports(1)[0]}"
    return world.broker(table_url=f"file://{store.path}", admin_listeners=admin, **settings), store


def run(world, node, *words, **options):
    return command([world.millrace, *words, "-b", node.server], **options)


def create(world, node, topic, *configs, more=()):
    pairs = [*(f"{key}={value}" for key, value in TABLE), *configs]
    run(world, node, "topic", "create", topic, *more, *(word for pair in pairs for word in ("-c", pair)))


def produce(node, topic, count, size=10):
    with wire.Connection(node.port) as connection:
        wait_for(lambda: connection.list_offset(topic)[0] == 0, f"a leader of {topic}", SECONDS)
        check_equal(connection.produce(topic, wire.batch([b"x" * size] * count), acks=-1)[0], 0, "produce")


def metric(node, name, topic=None):
    with urllib.request.urlopen(f"{node.settings['admin.listeners']}/metrics") as page:
        labels = f'{{topic="{topic}"}}' if topic else ""
        found = re.search(rf"^millrace_table_{name}{re.escape(labels)} (\S+)$", page.read().decode(), re.M)
    return found and float(found[1])


def workers(node):
    return with_children(node.process.pid)[1:]


def worker(node):
    return wait_for(lambda: workers(node), "the worker", SECONDS)[0]


def process_field(pid, name):
    """None if the process is gone."""
    try:
        return re.search(rf"^{name}:\s*(\S+)", pathlib.Path(f"/proc/{pid}/status").read_text(), re.M)[1]
    except OSError:
        return None


def wait_for_rows(table, count):
    wait_for(lambda: table.count() >= count, f"{count} rows in {table.folder}", SECONDS)
    check_equal(table.count(), count, f"rows in {table.folder}")


def test_the_worker_runs_only_while_there_are_tables(world):
    node, store = node_with_tables(world, shards=3)
    table = Table(store, "t")
    check_equal(workers(node), [], "workers without a table")
    create(world, node, "t")
    produce(node, "t", 5)
    wait_for_rows(table, 5)
    first = worker(node)
    check(os.getpriority(os.PRIO_PROCESS, first) >= 10, "the worker has the broker's priority")

    os.kill(first, signal.SIGKILL)
    produce(node, "t", 5)
    wait_for_rows(table, 10)
    check_equal(metric(node, "worker_exits_total"), 1, "exits")
    check_in("killed by signal 9", node.log.read_text(), "the log")

    run(world, node, "topic", "alter", "t", "-c", "table.enable=false")
    wait_for(lambda: not workers(node), "the worker's end", SECONDS)
    produce(node, "t", 5)
    run(world, node, "topic", "alter", "t", "-c", "table.enable=true", "-c", "table.format=json")
    wait_for(lambda: metric(node, "paused", "t"), "a pause for the other format", SECONDS)
    run(world, node, "topic", "alter", "t", "-c", "table.enable=false")
    run(world, node, "topic", "alter", "t", "-c", "table.enable=true", "-c", "table.format=raw")
    wait_for_rows(table, 15)
    run(world, node, "topic", "alter", "t", "-c", "table.name=again")
    wait_for_rows(Table(store, "again"), 15)

    # A worker that cannot notice anything ends with its node too.
    for end in (node.kill, node.stop):
        last = worker(node)
        wait_for(lambda: metric(node, "rows", "t") == 15, "the worker's report", SECONDS)
        os.kill(last, signal.SIGSTOP)
        end()
        wait_for(lambda pid=last: process_field(pid, "State") in (None, "Z"), "the worker's end", SECONDS)
        node.start()

    run(world, node, "topic", "delete", "t", "--yes")
    wait_for(lambda: not workers(node), "the worker's end", SECONDS)
    create(world, node, "t")
    produce(node, "t", 2)
    wait_for_rows(table, 17)


def test_acls_and_quotas_do_not_apply_to_the_worker(world):
    node, store = node_with_tables(
        world,
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:ANONYMOUS",
    )
    run(world, node, "quota", "set", "--default-client-id", "consumer_byte_rate=1")
    create(world, node, "t")
    table = Table(store, "t")
    for rounds in (1, 2):  # a throttled connection would not be read for the second
        produce(node, "t", 10, size=1000)
        wait_for_rows(table, 10 * rounds)
    check("Denied" not in node.log.read_text(), "the authorizer denied a request")


def test_no_replica_deletes_records_before_their_capture(world):
    world.only_millrace()
    store = object_stores.directory(world)
    settings = {
        "table.url": f"file://{store.path}",
        "shards": 1,
        "log.retention.check.interval.ms": 100,
        "log.initial.task.delay.ms": 0,
    }
    cluster = Cluster(world, **settings)
    first = cluster.node(1)
    short = ("retention.ms=1", "segment.ms=1", "file.delete.delay.ms=0")
    (store.path / "held").write_text("a file where the table's folder belongs")
    for topic in ("held", "free"):
        create(world, first, topic, *short, more=("-p", 1, "-r", 3))
        cluster.wait_until_known(topic)

    def keeps_offset_zero(topic):
        return [(node.data / f"{topic}-0/{0:020}.log").exists() for node in cluster.nodes.values()]

    # Retention of the later topic shows that it has run on every replica since these records expired.
    for topic in ("held", "free", "held"):
        run(world, first, "produce", topic, stdin="a\nb\nc\n")
    wait_for(lambda: not any(keeps_offset_zero("free")), "retention on all replicas", SECONDS)
    wait_for_rows(Table(store, "free"), 3)
    check_equal(keeps_offset_zero("held"), [True] * 3, "replicas that keep the records of the paused table")

    (store.path / "held").unlink()
    wait_for(lambda: not any(keeps_offset_zero("held")), "retention after the capture", SECONDS)
    check_equal(Table(store, "held").count(), 6, "rows")


def test_memory_does_not_grow_with_tables_or_their_backlog(world):
    node, store = node_with_tables(world)
    tables, records = (100, 400_000) if LONG else (20, 30_000)
    run(world, node, "topic", "create", "large", "-p", 4)
    lines = "".join(f"{random.randbytes(500).hex()}\n" for _ in range(10_000))
    for _ in range(records // 10_000):
        run(world, node, "produce", "large", stdin=lines)
    with wire.Connection(node.port) as connection:
        for index in range(tables):
            connection.create_topic(f"t{index}", configs=TABLE)
    for index in range(tables):
        produce(node, f"t{index}", 3)
    run(world, node, "topic", "alter", "large", "-c", "table.enable=true", "-c", "table.commit.interval.ms=100")
    for index in range(tables):
        wait_for_rows(Table(store, f"t{index}"), 3)
    wait_for_rows(Table(store, "large"), records)
    pid = worker(node)
    peak = int(process_field(pid, "VmHWM"))
    check(peak < 256 * MIB, f"the worker had {peak} KiB")
    wait_for(lambda: int(process_field(pid, "RssAnon")) < 16 * MIB, "the worker to return its memory", SECONDS)
    print(f"      peak {peak // MIB} MiB, idle {int(process_field(pid, 'VmRSS')) // MIB} MiB")
    check_equal(metric(node, "worker_exits_total"), 0, "exits")


@long_only
def test_a_record_that_is_too_large_pauses_the_table_until_it_is_deleted(world):
    node, store = node_with_tables(world)
    create(world, node, "t")
    produce(node, "t", 1)
    table = Table(store, "t")
    wait_for_rows(table, 1)
    payload = gzip.compress(wire.record(0, bytes(200 << 20)))
    with wire.Connection(node.port) as connection:
        check_equal(connection.produce("t", wire.batch([b""], attributes=1, payload=payload), acks=-1)[0], 0, "produce")

    def status():
        return "".join(run(world, node, "table", "status", "-o", "json", code=None)[1:])

    wait_for(lambda: "128 MiB" in status(), "the pause", SECONDS)
    check(int(process_field(worker(node), "VmHWM")) < 150 * MIB, "the worker has decompressed the record")
    run(world, node, "topic", "trim", "t", "--before", "latest", "--yes")
    wait_for(lambda: "128 MiB" not in status(), "the end of the pause", SECONDS)
    produce(node, "t", 1)
    wait_for_rows(table, 2)


def test_a_node_without_the_program_refuses_table_url(world):
    world.only_millrace()
    if os.path.exists("/usr/lib/millrace/millrace-table"):
        skip("the package millrace-table is installed")
    alone = shutil.copy(world.millrace, world.folder)
    node = world.broker(started=False, table_url=f"file://{world.folder}").format()
    code, _, errors = command([alone, "start", node.config], code=None)
    check_equal(code, 1, "exit code")
    check_in("fix: Install the package millrace-table", errors)


def test_dev_needs_one_topic_config(world):
    world.only_millrace()
    store, port, output = object_stores.directory(world), free_ports(1)[0], world.folder / "output"
    words = [world.millrace, "dev", "--data", world.folder / "dev", "--port", str(port)]
    words += ["--override", "admin.listeners=none"]  # other tests compete for the default port
    server = ["-b", f"localhost:{port}"]
    for rows in (1, 2):  # the folder of tables must not keep the node from its second start
        with output.open("w") as file:
            process = subprocess.Popen(words, stdout=file, preexec_fn=die_with_parent)  # noqa: PLW1509
        world.at_end(process.kill)
        store.path = pathlib.Path(wait_for(lambda: re.search(r"Tables +(\S+)\n", output.read_text()), "dev")[1])
        if rows == 1:
            command([world.millrace, "topic", "create", "t", *server])
        command([world.millrace, "produce", "t", *server], stdin="a\n")
        configs = ["-c", "table.enable=true", *(["-c", "table.commit.interval.ms=100"] if rows == 2 else [])]
        command([world.millrace, "topic", "alter", "t", *configs, *server])
        wait_for_rows(Table(store, "t"), rows)
        process.terminate()
        check_equal(process.wait(SECONDS), 0, "exit code")


if __name__ == "__main__":
    main()
