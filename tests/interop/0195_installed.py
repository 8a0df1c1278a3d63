#!/usr/bin/env python3
# tests/interop/0195_installed.py: the package and the tarball at work, as the service's user under the unit's settings.
"""`dev long installed` runs it. MILLRACE_RELEASED_PACKAGES is a folder with the .deb files of release 6c73c76."""

import json
import os
import pathlib
import re
import shutil

import object_stores
import table_readers
from containers import make_package
from harness import check, check_equal, check_in, main, skip, wait_for
from installs import Machine
from manual import sections

CONFIG = "etc/millrace/millrace.yaml"
SETTINGS = """
table.url: file:///srv/millrace/lake
remote.log.storage.system.enable: true
remote.log.storage.url: file:///srv/millrace/tier
rlmm.config.remote.log.metadata.topic.replication.factor: 1
schema.registry.enable: true
remote.log.manager.task.interval.ms: 300
log.retention.check.interval.ms: 300
log.initial.task.delay.ms: 100
"""
TOPIC = "-c remote.storage.enable=true -c segment.bytes=1MiB -c local.retention.bytes=1"
TABLE = "-c table.enable=true -c table.format=json -c table.commit.interval.ms=300"
RECORDS = 3000
SOURCE = ("-b", "localhost:19092")


def install_debs(machine, packages):
    machine.shell("rm -f *.deb")
    for package in packages:
        shutil.copy(package, machine.root / "tmp")
    machine.shell("apt-get update; apt-get install -o Dpkg::Options::=--force-confold ./*.deb")


def install(machine, generator):
    if generator == "DEB":
        install_debs(machine, [make_package(machine.world), make_package(machine.world, table=True)])
    else:
        machine.install(generator, make_package(machine.world, generator=generator))


def prepare(machine):
    """The directories of the manual, and a user in the group that may read the tables."""
    machine.shell("groupadd analysts; useradd -G analysts alice; useradd bob")
    machine.shell(sections("docs/object-stores.md")["A directory"][0])
    with (machine.root / CONFIG).open("a") as config:
        config.write(SETTINGS)


def items(machine, *words):
    return json.loads(machine("millrace", *words, "-o", "json", code=None)[1] or "{}").get("items") or [{}]


def produce_and_tier(machine, first):
    values = "".join(json.dumps({"id": n, "text": "x" * 1000}) + "\n" for n in range(first, first + RECORDS))
    before = items(machine, "tier", "status", "orders")[0].get("remoteBytes", 0)
    machine("millrace", "produce", "orders", stdin=values)

    def is_tiered():
        (status,) = items(machine, "tier", "status", "orders")
        return status.get("remoteBytes", 0) > before and status["localBytes"] < 2 << 20

    wait_for(is_tiered, "the topic to be tiered", 120)


def check_records(machine, count):
    lines = machine("millrace", "consume", "orders", "--from", "earliest", "-n", count, "-f", "%s\n").splitlines()
    check_equal([json.loads(line)["id"] for line in lines], list(range(count)), "the records")


def register(machine, subject):
    schema = json.dumps({"type": "fixed", "name": subject, "size": 1})
    machine("millrace", "schema", "register", subject, "-", "--type", "avro", stdin=schema)
    return items(machine, "schema", "show", subject)[0]["id"]


def wait_for_rows(machine, count):
    wait_for(lambda: items(machine, "table", "status", "orders")[0].get("rows") == count, "the rows", 120)


def check_table(machine, count):
    """What alice can copy is the whole table. bob is not in the directory's group."""
    wait_for_rows(machine, count)
    copy = ["cp", "-r", "/srv/millrace/lake/orders", "/tmp/orders"]
    check(machine("runuser", "-u", "bob", "--", *copy, code=None)[0] != 0, "every user can read the table")
    machine("rm", "-rf", "/tmp/orders")
    machine("runuser", "-u", "alice", "--", *copy)
    store = object_stores.directory(machine.world)
    shutil.copytree(machine.root / "tmp/orders", store.path / "orders")
    rows = table_readers.Table(store, "orders").rows("deltalake")
    check_equal([row["id"] for row in rows], list(range(count)), "the rows that alice reads")


def check_keyed_table(machine):
    """It begins after a record was deleted. Its rewrite sorts in the log directory, as the service's user."""

    def status():
        return items(machine, "table", "status", "stock")[0]

    machine("millrace", "topic", "create", "stock")
    machine("millrace", "produce", "stock", "-k", ":", stdin='lost:{"n": 1}\na:{"n": 21}\na:{"n": 21.5}\n')
    machine("millrace", "topic", "trim", "stock", "--before", 1, "--yes")
    machine("millrace", "topic", "alter", "stock", *TABLE.split(), "-c", "table.mode=upsert")
    wait_for(lambda: (status().get("current") or {}).get("rows") == 1, "the current row", 120)
    (difference,) = wait_for(lambda: status()["differences"], "a difference", 120)
    check_equal(difference["kind"], "begun-late", "the difference")
    machine("millrace", "table", "accept", "stock", difference["id"])
    wait_for(lambda: status()["state"] == "ok", "the difference to be accepted", 120)


def use(world, generator):
    machine = Machine(world, "trixie")
    install(machine, generator)
    prepare(machine)
    machine.start_node()
    machine("millrace", "topic", "create", "orders", *TOPIC.split(), *TABLE.split())
    produce_and_tier(machine, 0)
    check_records(machine, RECORDS)
    check_table(machine, RECORDS)
    check_keyed_table(machine)
    check_equal(register(machine, "a"), 1, "the first schema id")
    machine("millrace", "tier", "verify")
    check("[error]" not in (world.folder / "node.log").read_text(), "the log has an error")
    return machine


def test_the_package(world):
    machine = use(world, "DEB")
    machine.shell("apt-get update; apt-get install python3")
    check_in("--rebalancePlanDir", machine("rebalance_rackaware.py", "--help"))


def test_the_package_recovers_its_quorum(world):
    machine = Machine(world, "trixie")
    install_debs(machine, [make_package(world)])
    node = machine.start_node()
    machine("millrace", "topic", "create", "orders")
    machine("millrace", "produce", "orders", stdin='{"id": 0}\n')
    node.terminate()
    node.wait(60)
    for block in sections("docs/domain-loss.md")["Recover the quorum"][:4]:
        script = re.sub(r"sudo systemctl .*", "", block).replace("sudo -u millrace", "runuser -u millrace --")
        machine.shell("SURVIVORS=1\n" + script)
    check(any(machine.root.glob("var/lib/millrace/__cluster_metadata-0/before-recovery-*")), "no copy of the log")
    machine.start_node()
    machine("millrace", "produce", "orders", stdin='{"id": 1}\n')
    check_records(machine, 2)


def start_source(machine):
    """A second cluster, at port 19092."""
    config = (machine.root / CONFIG).read_text().replace(":909", ":1909").replace("/var/lib/millrace", "/tmp/source")
    (machine.root / "tmp/source.yaml").write_text(config + "admin.listeners: none\n")
    machine.start_process("source", machine.as_root("millrace", "start", "/tmp/source.yaml"))
    wait_for(lambda: machine("millrace", "health", "-q", *SOURCE, code=None)[0] == 0, "the source")


def test_the_package_mirrors_a_cluster(world):
    machine = Machine(world, "trixie")
    install_debs(machine, [make_package(world)])
    node = machine.start_node()
    start_source(machine)
    machine("millrace", "topic", "create", "orders", *SOURCE)
    machine("millrace", "produce", "orders", *SOURCE, stdin='{"id": 0}\n{"id": 1}\n')
    machine("millrace", "consume", "orders", "-g", "readers", "--from", "earliest", "-n", 1, *SOURCE)
    machine("millrace", "mirror", "create", "dr", "--source", SOURCE[1], "--set", "topics=orders")
    node.terminate()
    node.wait(60)
    machine("millrace", "produce", "orders", *SOURCE, stdin='{"id": 2}\n')
    machine.start_node()
    verify = ["runuser", "-u", "nobody", "--", "env", "HOME=/tmp", "millrace", "mirror", "verify", "dr", "--full"]
    wait_for(lambda: machine(*verify, code=None)[0] == 0, "an equal copy", 120)
    machine("millrace", "mirror", "promote", "dr", "--yes")
    machine("millrace", "produce", "orders", stdin='{"id": 3}\n')
    check_records(machine, 4)
    check_in('"id": 1}', machine("millrace", "consume", "orders", "-g", "readers", "-n", 1))
    check("[error]" not in (world.folder / "node.log").read_text(), "the log has an error")


def test_the_tarball(world):
    use(world, "TGZ")


def test_the_checks_read_the_variables_of_the_service(world):
    machine = Machine(world, "trixie")
    install(machine, "TGZ")
    machine.shell("apt-get update; apt-get install libcurl4")
    machine.shell(sections("docs/object-stores.md")["Credentials"][0])
    (machine.root / "etc/millrace/millrace.env").write_text("AWS_ACCESS_KEY_ID=a\n")
    url = "s3://lake?endpoint=http://127.0.0.1:1"
    errors = machine("runuser", "-u", "millrace", "--", "millrace", "store", "check", url, code=None)[2]
    check_in("AWS_SECRET_ACCESS_KEY is not set", errors)
    check_in("AWS_ACCESS_KEY_ID=a", machine.as_service("true"), "the service's command")


def test_an_upgrade_from_the_last_release(world):
    released = os.environ.get("MILLRACE_RELEASED_PACKAGES") or skip("MILLRACE_RELEASED_PACKAGES names no folder")
    machine = Machine(world, "trixie")
    install_debs(machine, pathlib.Path(released).glob("millrace*.deb"))
    prepare(machine)
    # That release's unit needs this for a directory store.
    addition = machine.root / "etc/systemd/system/millrace.service.d/stores.conf"
    addition.parent.mkdir(parents=True)
    addition.write_text("[Service]\nReadWritePaths=/srv/millrace\n")
    node = machine.start_node()
    check_in("0.1.0", machine("millrace", "--version"))
    machine("millrace", "topic", "create", "orders", *TOPIC.split(), *TABLE.split())
    produce_and_tier(machine, 0)
    wait_for_rows(machine, RECORDS)
    machine("millrace", "consume", "orders", "-g", "readers", "--from", "earliest", "-n", 10)
    check_equal(register(machine, "a"), 1, "the first schema id")

    install(machine, "DEB")
    addition.unlink()
    check(node.poll() is None, "the upgrade ended the node")
    check_equal(items(machine, "broker", "list")[0]["version"], None, "the version of the running release")
    node.terminate()
    check_equal(node.wait(60), 0, "the exit code of the last release")
    machine.start_node()
    check_in(items(machine, "broker", "list")[0]["version"].split("+")[0], machine("millrace", "--version"))
    machine.shell("chmod -R g+rX /srv/millrace/lake")  # as the changelog says
    produce_and_tier(machine, RECORDS)
    check_records(machine, 2 * RECORDS)
    check_table(machine, 2 * RECORDS)
    check_equal([register(machine, subject) for subject in "ab"], [1, 2], "the schema ids")
    check_in('"id": 10,', machine("millrace", "consume", "orders", "-g", "readers", "-n", 1))


if __name__ == "__main__":
    main(seconds=900)
