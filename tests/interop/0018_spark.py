#!/usr/bin/env python3
# tests/interop/0018_spark.py: Spark Structured Streaming reads and writes, killed and restarted.
"""Spark Structured Streaming with a checkpoint, from topic to topic, through kills of job and broker; logged in by
a delegation token that Spark makes; exactly once into a topic with dedup.header."""
import collections
import importlib

from harness import HERE, check, check_equal, command, main, wait_for
from spark import Job, fetched

import wire

security = importlib.import_module("0070_security")
kerberos = importlib.import_module("0075_kerberos")
dedup = importlib.import_module("0134_dedup")

RECORDS_A_ROUND = 500


def kcat(broker, *arguments, stdin=None):
    return command(["kcat", "-b", broker.server, "-m", "20", *arguments], stdin=stdin)


def copy_job(world, server, script="spark_job.py", **settings):
    return Job(world, HERE / script, server, world.folder / "checkpoint", **settings)


def results(broker):
    return collections.Counter(
        kcat(broker, "-C", "-t", "out", "-o", "beginning", "-e", "-q").splitlines())


def test_from_topic_to_topic_through_kills(world):
    broker = world.broker()
    for topic in ("in", "out"):
        command([world.millrace, "topic", "create", topic, "-p", "3", "-b", broker.server])
    fetched()
    sent, kills = 0, 0
    job = copy_job(world, broker.server)
    for blow in (job.kill, broker.kill, None):
        lines = [f"row {sent + i}" for i in range(RECORDS_A_ROUND)]
        kcat(broker, "-P", "-t", "in", stdin="\n".join(lines) + "\n")
        sent += RECORDS_A_ROUND
        wait_for(lambda: len(results(broker)) > sent - RECORDS_A_ROUND, "rows of this round", 120)
        if blow is None:
            break
        blow()
        kills += 1
        if not broker.process:
            broker.start()
        elif job.process.poll() is not None:
            job = copy_job(world, broker.server)
    wait_for(lambda: len(results(broker)) == sent, "every row", 120)
    got = results(broker)
    check_equal(set(got), {f"seen row {i}" for i in range(sent)}, "rows")
    # Spark's Kafka sink writes a batch again that was cut short.
    check(max(got.values()) <= 1 + kills, f"a row came {max(got.values())} times")


def test_each_row_once_through_kills_of_driver_and_leader(world):
    fetched()
    cluster = dedup.start(world)
    cluster.run("topic", "create", "in", "-p", 2, "-r", 3)
    cluster.create("out", 3, dedup_header=dedup.HEADER)
    servers = ",".join(node.server for node in cluster.nodes.values())
    rows = [f"row{i}" for i in range(4 * RECORDS_A_ROUND)]
    cluster.kcat("-P", "-t", "in", "-K", ":", "-X", "enable.idempotence=true",
                 stdin="".join(f"{row}:{row}\n" for row in rows))
    committed = world.folder / "checkpoint/commits/0"
    written = 0
    for _ in range(2):
        job = copy_job(world, servers, "spark_dedup_job.py")
        wait_for(lambda: dedup.figure(cluster, "ids", topic="out") > written + 100, "new rows of the micro-batch", 300)
        leader = cluster.leader("out")
        cluster.nodes[leader].kill()
        job.kill()
        check(not committed.exists(), "the micro-batch ended before the kill")
        cluster.start(leader)
        wait_for(lambda: cluster.is_in_sync("out"), "the killed broker to catch up", 120)
        written = len(cluster.consume("out"))
    copy_job(world, servers, "spark_dedup_job.py")
    wait_for(committed.exists, "the micro-batch to be committed", 300)
    check_equal(sorted(cluster.consume("out")), sorted(rows), "rows")
    check(dedup.figure(cluster, "duplicates_total", topic="out") >= written, f"Spark did not repeat {written} rows")


def test_with_a_delegation_token(world):
    """Kerberos for the token, the token for all else: Spark's own way, as it is on YARN and Kubernetes."""
    realm = kerberos.Realm(world)
    service, keytab = realm.keytab("node", "kafka/localhost"), realm.keytab("alice", "alice")
    broker, port = security.node_with_sasl(world, **{
        "sasl.enabled.mechanisms": "GSSAPI,SCRAM-SHA-512", "sasl.kerberos.service.name": "kafka",
        "listener.name.sasl.gssapi.sasl.jaas.config":
            f'{kerberos.LOGIN} required useKeyTab=true storeKey=true keyTab="{service}" '
            f'principal="kafka/localhost@{kerberos.REALM}";',
        "delegation.token.secret.key": "s3cret", **security.AUTHORIZER})
    with wire.Connection(broker.port) as connection:
        for topic in ("in", "out"):
            connection.create_topic(topic)
    world.java("acls", "--bootstrap-server", broker.server, "--add", "--allow-principal", "User:alice",
               "--operation", "All", "--topic", "*", "--group", "*")
    kcat(broker, "-P", "-t", "in", stdin="one\ntwo\n")
    job = copy_job(world, f"127.0.0.1:{port}", **{
        "kerberos.keytab": keytab, "kerberos.principal": f"alice@{kerberos.REALM}",
        "hadoop.hadoop.security.authentication": "kerberos",
        "kafka.clusters.test.auth.bootstrap.servers": f"127.0.0.1:{port}",
        "kafka.clusters.test.security.protocol": "SASL_PLAINTEXT",
        "kafka.clusters.test.sasl.token.mechanism": "SCRAM-SHA-512"})
    wait_for(lambda: set(results(broker)) == {"seen one", "seen two"} or job.process.poll() is not None,
             "the rows", 500)
    check(job.process.poll() is None, "the job ended")
    tokens = world.java("org.apache.kafka.tools.DelegationTokenCommand", "--bootstrap-server", f"127.0.0.1:{port}",
                        "--command-config", alice_properties(world), "--describe", "--owner-principal", "User:alice")
    check("User:alice" in tokens, tokens)


def alice_properties(world):
    path = world.folder / "alice.properties"
    path.write_text("".join(f"{k}={v}\n" for k, v in security.client_options("alice", "SCRAM-SHA-512").items()))
    return path


if __name__ == "__main__":
    main()
