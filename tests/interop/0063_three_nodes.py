#!/usr/bin/env python3
# tests/interop/0063_three_nodes.py: three nodes as people run them: Java's producers, stops, throttles.
"""Transactions of Java's producer with many requests in flight; topics and groups while one node of
three is stopped; all nodes stopped one after another and at the same time; a throttle and a change
of leader; a deposed leader whose successor has deleted its records."""
import json
import re
import signal

from cluster import QUICK, Cluster, coordinator_partitions
from harness import Broker, World, check, check_equal, command, main, wait_for

import wire

RECORDS = 4000


def start(world: World, **settings: int) -> Cluster:
    return Cluster(world, **QUICK | coordinator_partitions(3) | settings)


def produce(cluster: Cluster, topic: str, *lines: str) -> None:
    """Returns when every replica in sync has them."""
    cluster.kcat("-P", "-t", topic, "-X", "enable.idempotence=true", "-X", "message.timeout.ms=30000",
                 stdin="".join(f"{line}\n" for line in lines))


def test_java_sends_transactions_ahead(world: World) -> None:
    """Small batches, five requests in flight, a coordinator on another node: none may overtake the
    one before it, or the whole transaction is aborted."""
    cluster = start(world)
    cluster.create("birds", partitions=3)
    code, out, err = world.java(
        "producer-perf-test", "--topic", "birds", "--num-records", RECORDS, "--record-size", 100,
        "--throughput", 2000, "--transactional-id", "perf", "--transaction-duration-ms", 100,
        "--bootstrap-server", cluster.servers, code=None)
    check_equal(code, 0, f"exit code of the producer:\n{out[-2000:]}{err[-2000:]}")
    faults = re.findall(r"\w+Exception", out + err)
    check_equal(faults, [], "what went wrong for the producer")

    def committed() -> int:
        return len(command(["kcat", "-C", "-b", cluster.servers, "-t", "birds", "-e", "-q", "-f", "%o\n",
                            "-X", "isolation.level=read_committed"]).split())
    # A commit is answered before its markers are written.
    wait_for(lambda: committed() >= RECORDS, f"all records to be committed; the producer said {out[-600:]}")
    check_equal(committed(), RECORDS, "records in committed transactions")


def test_topics_and_groups_with_one_of_three_stopped(world: World) -> None:
    cluster = start(world)
    cluster.create("first", partitions=6)  # so that each node leads something when it stops
    controller = cluster.active_controller()
    stopped = next(i for i in (1, 2, 3) if i != controller)
    cluster.node(stopped).stop()
    cluster.create("birds", partitions=3)
    for leader, replicas, isr in cluster.partitions("birds").values():
        check_equal(len(replicas), 3, "replicas")
        check(leader not in (-1, stopped), f"led by {leader}")
        check(stopped not in isr, "a stopped node is in sync")
    produce(cluster, "birds", "a", "b", "c")
    out = cluster.tool("console-consumer", "--topic", "birds", "--group", "readers",
                       "--from-beginning", "--max-messages", 3)
    check_equal(sorted(out.split()), ["a", "b", "c"], "what the group read")
    cluster.node(stopped).start()
    for topic in ("birds", "__consumer_offsets"):
        cluster.wait_until_in_sync(topic)


def check_clean(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        check((node.data / ".kafka_cleanshutdown").exists(), f"{node.name} left no clean marker")


def test_a_new_topic_is_described_at_once(world: World) -> None:
    """Its leaders are named while they still make their logs."""
    world.only_millrace()
    cluster = start(world)
    where = ["-b", cluster.node(cluster.active_controller()).server, "--timeout", "60s"]
    command([world.millrace, "topic", "create", "wide", "-p", 300, "-r", 3, *where])
    described = json.loads(command([world.millrace, "topic", "describe", "wide", "-o", "json", *where]))
    check_equal([one["endOffset"] for one in described["items"][0]["partitions"]], [0] * 300, "ends")


def logs_of_birds(cluster: Cluster, number: int) -> list[bytes]:
    return [path.read_bytes() for path in sorted((cluster.node(number).data / "birds-0").glob("*.log"))]


def test_a_log_without_its_id_does_not_pass_for_a_namesake(world: World) -> None:
    """A loss of power takes the id of a young topic, which is deleted and made again meanwhile."""
    cluster = start(world)

    def make(word: str, count: int) -> None:
        cluster.create("birds", replicas=[[1, 3]])
        for _ in range(count):
            command(["kcat", "-P", "-b", cluster.node(1).server, "-t", "birds", "-X", "acks=all"], stdin=f"{word}\n")
    make("old", 1)
    wait_for(lambda: logs_of_birds(cluster, 3) == logs_of_birds(cluster, 1), "the first record on both")
    cluster.node(3).kill()
    (cluster.node(3).data / "birds-0/partition.metadata").unlink()
    cluster.wait_until_in_sync("birds", [1])
    cluster.tool("topics", "--delete", "--topic", "birds")
    wait_for(lambda: not (cluster.node(1).data / "birds-0").exists(), "the old log to go")
    make("new", 2)
    cluster.node(1).stop()  # it comes back to a partition without leader
    cluster.node(3).start()
    cluster.node(1).start()
    cluster.wait_until_in_sync("birds")
    wait_for(lambda: logs_of_birds(cluster, 3) == logs_of_birds(cluster, 1), "the same log on both")


def test_an_eligible_replica_keeps_a_log_without_its_id(world: World) -> None:
    world.only_millrace("it sets the log aside")
    cluster = start(world)
    cluster.create("birds", replicas=[[1, 3]], min_insync_replicas=2)
    command(["kcat", "-P", "-b", cluster.node(1).server, "-t", "birds", "-X", "acks=all"], stdin="a\nb\n")
    cluster.node(3).stop()
    cluster.wait_until_in_sync("birds", [1])
    (cluster.node(3).data / "birds-0/partition.metadata").unlink()
    cluster.node(1).kill()
    cluster.node(3).start()
    cluster.node(1).start()
    cluster.wait_until_in_sync("birds")
    check_equal(list(cluster.node(3).data.glob("*-stray")), [], "what was set aside")
    wait_for(lambda: cluster.consume("birds") == ["a", "b"], "the records")


def test_stops_with_nobody_left(world: World) -> None:
    """One after another, then all at the same time, as `docker compose down` does. stop() gives
    each a minute: a node that waited for a controller would take five."""
    cluster = start(world)
    cluster.create("birds", partitions=6)
    produce(cluster, "birds", "a", "b")
    for node in cluster.nodes.values():
        node.stop()
    check_clean(cluster)
    cluster.start(*cluster.nodes)
    cluster.wait_until_in_sync("birds")
    for node in cluster.nodes.values():
        node.process.send_signal(signal.SIGTERM)
    for node in cluster.nodes.values():
        check_equal(node.process.wait(60), 0, "exit code")
        node.process = None
    check_clean(cluster)
    cluster.start(*cluster.nodes)
    cluster.wait_until_in_sync("birds")
    check_equal(sorted(cluster.consume("birds")), ["a", "b"], "records")


def test_a_throttle_does_not_hold_a_new_leader(world: World) -> None:
    """Every replica is throttled to next to nothing, and a move has used up the quota. Those in
    sync go on: the new leader's high watermark waits for them, and so do readers and acks=all."""
    world.only_millrace("it holds them after the change")
    cluster = start(world, replication_quota_window_num=600)
    for topic, replicas in (("birds", [1, 2, 3]), ("moved", [1])):
        cluster.create(topic, replicas=[replicas])
        cluster.tool("configs", "--alter", "--entity-type", "topics", "--entity-name", topic,
                     "--add-config", "leader.replication.throttled.replicas=*,"
                                     "follower.replication.throttled.replicas=*")
    produce(cluster, "moved", "x" * 100_000)
    produce(cluster, "birds", "before")
    for broker in (1, 2, 3):
        cluster.tool("configs", "--alter", "--entity-type", "brokers", "--entity-name", broker,
                     "--add-config", "leader.replication.throttled.rate=1,"
                                     "follower.replication.throttled.rate=1")
    plan = world.folder / "plan.json"
    plan.write_text('{"version": 1, "partitions": '
                    '[{"topic": "moved", "partition": 0, "replicas": [1, 3]}]}')
    cluster.tool("reassign-partitions", "--execute", "--reassignment-json-file", plan)
    cluster.wait_until_in_sync("moved", [1, 3])
    cluster.node(1).stop()
    wait_for(lambda: cluster.leader("birds") != 1, "another leader")
    produce(cluster, "birds", "after")
    check_equal(cluster.consume("birds"), ["before", "after"], "records")


def offset_given_by(node: Broker, batch: bytes) -> int:
    with wire.Connection(node.port) as connection:
        wait_for(lambda: connection.list_offset("birds", timestamp=-2)[0] == 0, f"{node.name} to lead", 60)
        error, offset = connection.produce("birds", batch)[:2]
    check_equal(error, 0, "error of a Produce")
    return int(offset)


def hand_back_without_records(cluster: Cluster, deposed: Broker, successor: Broker) -> None:
    offsets = cluster.world.folder / "offsets.json"
    offsets.write_text('{"version": 1, "partitions": [{"topic": "birds", "partition": 0, "offset": 1}]}')
    cluster.tool("delete-records", "--offset-json-file", offsets)
    deposed.start()
    cluster.wait_until_in_sync("birds")
    successor.stop()


def test_a_deposed_leader_is_told_of_deleted_epochs(world: World) -> None:
    """Each writes one record at offset 0, and the successor deletes its own. The batch that was never
    committed must not pass for a duplicate when its producer sends it again."""
    world.only_millrace("it forgets epochs with their records")
    cluster = start(world)
    deposed, successor = cluster.node(1), cluster.node(2)
    cluster.create("birds", replicas=[[1, 2]], min_insync_replicas=2)
    cluster.wait_until_in_sync("birds")
    uncommitted = wire.batch([b"sent twice"], producer=(7, 0, 0))
    successor.stop()
    cluster.wait_until_in_sync("birds", [1])
    check_equal(offset_given_by(deposed, uncommitted), 0, "offset at the first leader")
    deposed.kill()
    successor.start()
    check_equal(offset_given_by(successor, wire.batch([b"deleted"])), 0, "offset at the second")
    cluster.tool("configs", "--alter", "--topic", "birds", "--add-config", "min.insync.replicas=1")
    wait_for(lambda: cluster.consume("birds") == ["deleted"], "the record to be committed")
    hand_back_without_records(cluster, deposed, successor)
    check_equal(offset_given_by(deposed, uncommitted), 1, "offset of the batch that is sent again")


def test_an_old_high_watermark_costs_no_producers(world: World) -> None:
    """The same without a divergence: the batch was committed, which its killed leader has not written down."""
    cluster = start(world, replica_high_watermark_checkpoint_interval_ms=3_600_000)
    deposed, successor = cluster.node(1), cluster.node(2)
    cluster.create("birds", replicas=[[1, 2]])
    cluster.wait_until_in_sync("birds")
    committed = wire.batch([b"sent twice"], producer=(7, 0, 0))
    check_equal(cluster.produce("birds", committed), 0, "offset at the first leader")
    deposed.kill()
    wait_for(lambda: cluster.leader("birds") == 2, "broker 2 to lead", 60)
    hand_back_without_records(cluster, deposed, successor)
    check_equal(offset_given_by(deposed, committed), 0, "offset of the duplicate")


if __name__ == "__main__":
    main()
