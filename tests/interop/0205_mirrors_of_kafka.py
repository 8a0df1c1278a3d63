#!/usr/bin/env python3
# tests/interop/0205_mirrors_of_kafka.py: mirrors whose source is Apache Kafka, with ZooKeeper and without.
"""Kafka 2.4.1 runs in CI, with the commands of docs/hdinsight.md."""

from cluster import APACHE_KAFKA, PASSWORD, PLAIN, SECONDS, wait_for_value
from harness import check, check_equal, check_in, command, free_ports, jvm, long_only, main, wait_for
from mirrors import Mirror, commit, committed, manual_commands, own_configs, shown, source_cluster, target_cluster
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
    mirror.refuses("promote", "again", "--yes", "--timeout", "2s", code=3 if has_topic_ids else 6, text="again-0")
    check(own_configs(target, "again")["retention.ms"] != "3600000", "the copy has the new topic's retention")
    mirror.run("resume", code=None)
    mirror.wait_for_state("again", "failed", "recreated" if has_topic_ids else "diverged")
    mirror.run("resync", "again", "--yes")
    mirror.check_same("again")

    commit(source, "billing", "orders", 22)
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


if __name__ == "__main__":
    main(seconds=400)
