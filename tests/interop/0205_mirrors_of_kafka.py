#!/usr/bin/env python3
# tests/interop/0205_mirrors_of_kafka.py: mirrors whose source is Apache Kafka, with ZooKeeper and without.
"""Kafka 2.4.1 runs in CI, with the commands of docs/hdinsight.md. MILLRACE_1_0_0 is the path of that release's
program, whose mirrors go on after an upgrade."""

import os

from cluster import APACHE_KAFKA, LATEST, PASSWORD, PLAIN, SECONDS, THIS_BUILD, Program, wait_for_value
from harness import check, check_equal, check_in, command, free_ports, jvm, long_only, main, skip, wait_for
from mirrors import (
    COMPACTED,
    OFTEN,
    Mirror,
    commit,
    committed,
    manual_commands,
    own_configs,
    records,
    shown,
    source_cluster,
    target_cluster,
)
from record_fixtures import Record
from zookeeper_kafka import ZooKeeperKafka

OLD_FORMATS = {"format0": "0.9.0", "format1": "0.10.2"}


def with_zookeeper(world, version):
    """Returns the cluster, and the address of its listener with SASL."""
    world.only_millrace()
    (port,) = free_ports(1)
    settings = {
        "listeners": f",SASL_PLAINTEXT://127.0.0.1:{port}",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{PLAIN} required user_alice="{PASSWORD}";',
    }
    (world.folder / "hdinsight.properties").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        f'sasl.jaas.config={PLAIN} required username="alice" password="{PASSWORD}";\n'
    )
    return ZooKeeperKafka(world, version, settings=settings), f"127.0.0.1:{port}"


def fill(source, old_formats):
    source.create("orders", 2, **{"message_downconversion_enable": "true"} if old_formats is not None else {})
    command(jvm("Transactions", source.servers, "life", "orders", source=True), timeout=SECONDS)
    commit(source, "billing", "orders", 11, "note")
    for name, version in (old_formats or {}).items():
        source.create(name, message_format_version=version)
        for codec in ("none", "gzip", "snappy", "lz4"):
            source.kcat(
                "-P", "-t", name, "-z", codec, "-K", ":", stdin="".join(f"k{n}:{codec * 50}\n" for n in range(50))
            )


def move(world, source, servers, old_formats, has_topic_ids):
    fill(source, old_formats)
    target = target_cluster(world)
    mirror = Mirror(source, target, "hdinsight")
    login = world.folder / "hdinsight.properties"
    login.touch()
    start = manual_commands("Start the mirror", {"wn0-kafka:9092": servers, "hdinsight.properties": str(login)})
    outputs = [target.run(*words) for words in start]
    if old_formats is not None:
        check_in("without the configs message.downconversion.enable", " ".join(outputs[0].split()))
    mirror.run("alter", "--set", "refresh.interval.ms=300")
    mirror.check_same("orders")
    check_equal(own_configs(target, "orders")["retention.ms"], "604800000", "the source's default")

    mirror.wait_until_copied(*old_formats or ())
    target.restart(1)
    for name in old_formats or ():
        source.kcat("-P", "-t", name, "-z", "gzip", stdin="after the overlap check\n")
        mirror.wait_until_copied(name)
        words = ["--topic", name, "--from-beginning", "--max-messages", 201, "--partition", 0]
        words += [
            word for part in ("offset", "timestamp", "key") for word in ("--formatter-property", f"print.{part}=true")
        ]
        ours, theirs = (cluster.tool("console-consumer", *words) for cluster in (target, source))
        check_equal(ours.replace("CreateTime:-1", "NO_TIMESTAMP"), theirs, f"the records of {name}")

    source.create("again")
    source.append("again", [Record(b"k", b"first")])
    mirror.check_same("again")
    mirror.run("pause", "again")
    mirror.run("alter", "--set", "refresh.interval.ms=3600000")
    source.tool("topics", "--delete", "--topic", "again")
    wait_for(lambda: "again" not in source.topics() and not list(source.nodes[1].data.glob("again-0")), "the deletion")
    source.create("again", retention_ms=3_600_000)
    source.append("again", [Record(b"k", b"second")])
    mirror.run("alter", "--set", "refresh.interval.ms=3600001")
    text = "another id" if has_topic_ids else "again-0"
    if has_topic_ids:
        mirror.wait_for_state("again", "failed", "recreated")
    mirror.refuses("promote", "again", "--yes", "--timeout", "2s", code=6, text=text)
    check(own_configs(target, "again")["retention.ms"] != "3600000", "the copy has the new topic's retention")
    mirror.run("resume", code=None)
    mirror.wait_for_state("again", "failed", "recreated" if has_topic_ids else "diverged")
    mirror.run("resync", "again", "--yes")
    mirror.check_same("again")
    wait_for_value(lambda: own_configs(target, "again")["retention.ms"], "3600000", "the retention after the resync")

    commit(source, "billing", "orders", 22)
    report = mirror.verify("--full")
    count = sum(len(shown(target, name)) for name in ("orders", "again", *(old_formats or ())))
    check(report["records"] >= count, f"fewer than {count} records were compared: {report}")
    check_equal(report["wholePartitions"], report["partitions"], "the partitions that were compared whole")
    for words in manual_commands("Switch over", {}):
        target.run(*words)
    check_equal(shown(target, "orders", "read_committed"), shown(source, "orders", "read_committed"), "the records")
    wait_for_value(lambda: committed(target, "billing", "orders"), (22, -1, ""), "the group's offset")
    command(jvm("Transactions", target.servers, "life", "orders", source=True), timeout=SECONDS)
    check_equal(
        len(shown(target, "orders", "read_committed")), 2 * len(shown(source, "orders", "read_committed")), "records"
    )


def test_kafka_2_4(world):
    move(world, *with_zookeeper(world, "2.4.1"), OLD_FORMATS, has_topic_ids=False)


@long_only
def test_kafka_2_1(world):
    move(world, *with_zookeeper(world, "2.1.1"), OLD_FORMATS, has_topic_ids=False)


@long_only
def test_kafka_3_2(world):
    move(world, *with_zookeeper(world, "3.2.0"), {}, has_topic_ids=True)


@long_only
def test_kafka_4(world):
    world.only_millrace()
    source = source_cluster(world, program=APACHE_KAFKA)
    move(world, source, source.servers, None, has_topic_ids=True)


@long_only
def test_quota_of_kafka_2_4(world):
    """It never serves a response that is larger than ten seconds of the quota."""
    world.only_millrace()
    source = ZooKeeperKafka(world, "2.4.1", settings={"quota.consumer.default": 300_000})
    source.create("t")
    source.kcat("-P", "-t", "t", "-X", "batch.num.messages=1", stdin=("x" * 20_000 + "\n") * 400)
    mirror = Mirror(source, target_cluster(world))
    mirror.create()
    wait_for_value(lambda: mirror.target.offset("t", LATEST), 400, "the end of the copy")
    words = ["mirror", "verify", "m", "--full", "-b", mirror.target.servers]
    check_in("400 equal", command([world.millrace, *words], timeout=2 * SECONDS))


def mirror_of_the_release(world):
    """That release runs the target's three nodes, and the command that creates the mirror."""
    world.only_millrace()
    released = os.environ.get("MILLRACE_1_0_0") or skip("MILLRACE_1_0_0 names no program of that release")
    source, target = source_cluster(world), target_cluster(world, 3, program=Program(path=released))
    source.create("t", 3)
    source.create("keys", **COMPACTED)
    sets = [word for key, value in OFTEN.items() for word in ("--set", f"{key}={value}")]
    command([released, "mirror", "create", "m", "--source", source.servers, *sets, "-b", target.servers])
    mirror = Mirror(source, target)
    goes_on(mirror, 1)
    return mirror


def goes_on(mirror, step):
    """It uses no command, whose output depends on the node that responds."""
    source, target = mirror.source, mirror.target
    for topic, partition in (("t", 0), ("t", 1), ("t", 2), ("keys", 0)):
        source.append(topic, [Record(b"%d" % step, b"v")], partition)
        wait_for_value(lambda t=topic, p=partition: target.offset(t, LATEST, p), step, f"the end of {topic}")
    commit(source, "g", "t", step)
    wait_for_value(lambda: committed(target, "g", "t")[0], step, "the group's offset")


def upgrade(mirror, number, step):
    mirror.target.restart(number, THIS_BUILD)
    mirror.target.wait_until_all_in_sync()
    goes_on(mirror, step)


@long_only
def test_upgrade_of_a_mirror(world):
    mirror = mirror_of_the_release(world)
    for step, number in enumerate((3, 2, 1), 2):
        upgrade(mirror, number, step)
    mirror.check_same("t", "keys")
    check_equal(mirror.verify("--full")["records"], 16, "the compared records")
    mirror.run("promote", "--yes")
    mirror.run("delete", "--yes")
    check_equal(mirror.target.append("t", records("ours")), 4, "the next offset")


@long_only
def test_one_node_of_the_release_is_left(world):
    mirror = mirror_of_the_release(world)
    target = mirror.target
    for step, number in enumerate((1, 2), 2):
        upgrade(mirror, number, step)
    target.move("keys", [3])
    goes_on(mirror, 4)
    mirror.verify("keys", result="unknown", obstacles=["unread"])
    mirror.is_held_by("unread", "keys-0 cannot compare records", "keys")
    check_in("keys-0", mirror.give_up("unread", "keys"))
    check_equal(target.append("keys", records("ours")), 4, "the next offset")
    target.restart(3, THIS_BUILD)
    target.wait_until_all_in_sync()
    mirror.run("promote", "--yes")
    mirror.check_same("t")


if __name__ == "__main__":
    main(seconds=400)
