#!/usr/bin/env python3
# tests/interop/0221_domain_loss.py: the loss of each fault domain, and the procedures of docs/domain-loss.md.
"""A domain is destroyed under load. Afterwards the cluster has its records, groups, ACLs, tiers and tables."""

import concurrent.futures
import json
import re
import shutil
import time

import domain_loss
import groups
import object_stores
import tiered
from cluster import APACHE_KAFKA, DEDICATED, QUICK, SECONDS, THIS_BUILD, Cluster, set_program, wait_for_value
from coordinators import Client
from domain_loss import RACKS, RECOVER, destroy, follow, recover
from harness import check, check_equal, check_in, command, long_only, main, wait_for
from record_fixtures import Record
from table_readers import Table

import balancer

SEPARATE = (101, 102, 103)
CONFLICT = 6
LONG_ABSENCE_SECONDS = 30


def write(cluster, topic, *values):
    cluster.append(topic, [Record(None, value) for value in values])


def wait_until_ready(cluster):
    wait_for(lambda: all(node.ready() for node in cluster.living().values()), "the brokers", SECONDS)


def wait_for_output(cluster, text, *words):
    wait_for(lambda: text in "".join(cluster.run(*words, code=None)[1:]), text, SECONDS)


def lose(world, domains, controllers, domain, **options):
    brokers = 4 if domains == 2 else 3
    racks = {number: f"FD{(number - 1) % domains}UD{number}" for number in range(1, 9)}
    store = object_stores.directory(world)
    options |= domain_loss.settings() if domains == 2 else {"min.insync.replicas": 2}
    options |= {"table_url": store.url("tables"), "acls": True, "controllers": controllers, "racks": racks}
    cluster = tiered.start(world, store, brokers, **options)
    cluster.create("load", 4, brokers)
    cluster.create("table", 1, brokers, table_enable="true", table_commit_interval_ms=1000)
    tiered.create(cluster, "tiered", replicas=brokers)
    tiered.write(cluster, "tiered", 2)
    tiered.wait_until_tiered(cluster, "tiered")
    write(cluster, "table", b"before")
    cluster.run("consume", "table", "--group", "g", "--from", "earliest", "--exit")
    cluster.run("acl", "add", "alice", "describe", "topic:load")
    cluster.wait_for_acls(1)
    load = balancer.Load(cluster, "load")
    wait_for(lambda: load.acknowledged > 20, "the load", SECONDS)

    lost = [number for number in cluster.nodes | cluster.voters if (number % 100 - 1) % domains == domain]
    destroy(cluster, lost)
    lost_brokers = [number for number in lost if number in cluster.nodes]
    if len(set(lost) & set(cluster.voters)) > 1:
        wait_for_output(cluster, "quorum recover", "doctor")
        recover(cluster, sorted(set(cluster.nodes | cluster.voters) - set(lost)))
        wait_until_ready(cluster)
    cluster.add(*(number + brokers for number in lost_brokers))
    wait_for_value(cluster.unfenced, set(cluster.living()), "the brokers")
    for number in lost_brokers:
        follow(cluster, "Restore the replicas", 0, number)
    cluster.wait_until_all_in_sync()

    before = load.acknowledged
    wait_for(lambda: load.acknowledged > before + 4, "further writes", SECONDS)
    load.check_records()
    write(cluster, "table", b"after")
    with Client(world, cluster.nodes[groups.coordinator(cluster, "g")]) as client:
        wait_for_value(lambda: client.committed("g", "table"), (0, 1), "the group's offset")
    check_equal(len(cluster.items("acl", "list")), 1, "the ACLs")
    tiered.write(cluster, "tiered", 1)
    tiered.wait_until_tiered(cluster, "tiered")
    tiered.check_records(cluster, "tiered")
    Table(store, "tables/table").wait_for_rows(2)
    cluster.run("log", "status")
    cluster.run("topic", "delete", "tiered", "--yes")
    if len(set(lost) & set(cluster.voters)) > 1:
        follow(cluster, RECOVER, 4, min(cluster.living()))
    wait_for(lambda: not tiered.objects(cluster, "tiered"), "the deletion", SECONDS)


def test_two_domains_lose_the_quorum_of_combined_nodes(world):
    lose(world, 2, None, 0)


@long_only
def test_two_domains_lose_a_static_quorum_of_separate_controllers(world):
    lose(world, 2, SEPARATE, 0, static_quorum=True)


@long_only
def test_two_domains_with_combined_controllers_lose_the_second(world):
    lose(world, 2, None, 1)


@long_only
def test_two_domains_with_separate_controllers_lose_the_second(world):
    lose(world, 2, SEPARATE, 1)


@long_only
def test_three_domains_with_combined_controllers_lose_the_first(world):
    lose(world, 3, None, 0)


@long_only
def test_three_domains_with_separate_controllers_lose_the_first(world):
    lose(world, 3, SEPARATE, 0)


@long_only
def test_three_domains_with_combined_controllers_lose_the_second(world):
    lose(world, 3, None, 1)


@long_only
def test_three_domains_with_separate_controllers_lose_the_second(world):
    lose(world, 3, SEPARATE, 1)


@long_only
def test_three_domains_with_combined_controllers_lose_the_third(world):
    lose(world, 3, None, 2)


@long_only
def test_three_domains_with_separate_controllers_lose_the_third(world):
    lose(world, 3, SEPARATE, 2)


def small(world, **options):
    world.only_millrace()
    cluster = Cluster(world, 4, racks=RACKS, **QUICK | options)
    cluster.create("t", replicas=[[1, 2, 3, 4]])
    write(cluster, "t", b"first")
    return cluster


def test_lost_nodes_that_return_stop_and_can_rejoin(world):
    cluster = small(world)
    cluster.create("gone", replicas=[[1, 3]])
    write(cluster, "gone", b"kept")
    for number in (2, 4):
        follow(cluster, RECOVER, 0, number)
    code, _, error = follow(cluster, RECOVER, 2, 2, code=None, SURVIVORS="2,4")
    check_equal((code, "accept connections: 1, 3" in error), (CONFLICT, True), "the refusal")
    cluster.create("late", replicas=[[1]])
    write(cluster, "late", b"unknown")
    destroy(cluster, (1, 3), keep_disks=True)
    check_in("1 (gone-0); their records are lost", recover(cluster, (2, 4)))
    wait_until_ready(cluster)
    write(cluster, "t", b"second")
    for reason in ("recovered without this node", "start-refused-v1"):
        for node in [cluster.nodes[number].start(wait=False) for number in (1, 3)]:
            node.process.wait(SECONDS)
            check_in(reason, node.kill().log.read_text())
    for number in (1, 3):
        follow(cluster, "A lost node returns", 0, number)
    wait_until_ready(cluster)
    cluster.wait_until_all_in_sync()
    check_equal((cluster.consume("t"), cluster.consume("gone")), (["first", "second"], ["kept"]), "the records")
    check(any(cluster.nodes[1].data.glob("late-0.*-stray/*.log")), "the folder of the lost topic is deleted")
    cluster.run("quorum", "add-voter", 1, "--endpoint", f"CONTROLLER://127.0.0.1:{cluster.nodes[1].controller_port}")


def test_brokers_are_the_source_and_repair_follows(world):
    cluster = small(world, controllers=DEDICATED, balancer_mode="continuous", balancer_delay_ms=1000)
    destroy(cluster, (1, 3, *DEDICATED))
    cluster.format(*DEDICATED)
    recover(cluster, (2, 4, *DEDICATED))
    cluster.add(5, 6)
    cluster.wait_until_in_sync("t", [2, 4, 5, 6])
    check_equal(cluster.consume("t"), ["first"], "the records")


def test_an_empty_survivor_wins_no_unclean_election(world):
    cluster = small(world, unclean_leader_election_enable="true")
    destroy(cluster, (1, 2, 3))
    cluster.format(1)
    for index in (0, 2):
        for number in (1, 4):
            follow(cluster, RECOVER, index, number, SURVIVORS="1,4")
    again = ["-c", cluster.nodes[1].config, "--from", world.folder / ".exports", "--survivors", "1,4", "-y"]
    (plan,) = json.loads(command([world.millrace, "quorum", "recover", *again, "-o", "json"]))["items"]
    check_equal((plan["source"], plan["voters"], plan["lostBrokers"]), (4, [1], [2, 3]), "the plan")
    cluster.start(1)
    cluster.start(4)
    cluster.wait_until_in_sync("t", [1, 4])
    check_equal(cluster.consume("t"), ["first"], "the records")


def test_survivors_refuse_the_leader_of_empty_voters(world):
    cluster = small(world, static_quorum=True)
    with cluster.paused(2, 4):
        destroy(cluster, (1, 3))
        for number in (1, 3):
            cluster.format(number)
        cluster.start(1, 3)
        cluster.create("longer", 200, 1)
    for number in (2, 4):
        wait_for(lambda n=number: "another history" in cluster.nodes[n].log.read_text(), "the refusal", SECONDS)
        check_equal(set(cluster.metadata(number)["topics"]), {"t"}, "the topics")
    destroy(cluster, (1, 3), keep_disks=True)
    for number in (1, 2, 4):
        follow(cluster, RECOVER, 0, number)
    check_in("different histories", follow(cluster, RECOVER, 1, 2, code=None, SURVIVORS="1,2,4")[2])
    recover(cluster, (2, 4))
    wait_until_ready(cluster)
    check_equal(cluster.consume("t"), ["first"], "the records")


def offer_snapshot(cluster):
    """A leader does so if its first snapshot has a later epoch than the follower's log."""
    cluster.settings["metadata.log.max.snapshot.interval.ms"] = 5000
    cluster.write_config(*DEDICATED)
    cluster.node(*DEDICATED).stop()
    data = cluster.node(*DEDICATED).data
    next(data.glob(f"__cluster*/{0:020}-*.checkpoint")).unlink()
    cluster.start(*DEDICATED)
    wait_for(lambda: any(data.glob("__cluster*/*[1-9].checkpoint")), "a snapshot", SECONDS)


def with_older_copies(world):
    """Only broker 1 knows the topic `late`. Its controller is down, and has an older copy of its disk."""
    world.only_millrace()
    cluster = Cluster(world, 2, controllers=DEDICATED, static_quorum=True, **QUICK)
    cluster.nodes[2].stop()
    data, older = cluster.node(*DEDICATED).data, world.folder / "older"
    (progress,) = cluster.nodes[1].data.glob("__cluster*/committed-v1.deleted")
    shutil.copy(progress, world.folder)
    with cluster.paused(*DEDICATED):
        shutil.copytree(data, older)
    cluster.create("late", replicas=[[1]])
    write(cluster, "late", b"kept")
    destroy(cluster, DEDICATED)
    older.rename(data)
    return cluster, progress


def restore_replaced(cluster, reason):
    broker = cluster.nodes[1]
    wait_for(lambda: any(broker.data.glob("late-0.*-stray")), "the kept replica", SECONDS)
    (copy,) = re.findall(f"{reason}. This node's metadata is kept in (.*)", broker.log.read_text())
    destroy(cluster, (1, 2, *DEDICATED), keep_disks=True)
    follow(cluster, "Restore metadata that a leader has replaced", 0, 1, COPY=copy)
    for number in (2, *DEDICATED):
        command([cluster.world.millrace, "quorum", "recover", "-c", cluster.node(number).config, "--rejoin", "--yes"])
        set_program(cluster.node(number), THIS_BUILD)
    next(broker.data.glob("late-0.*-stray")).rename(broker.data / "late-0")
    recover(cluster, (1, 2, *DEDICATED))
    wait_until_ready(cluster)
    write(cluster, "late", b"next")
    check_equal(cluster.consume("late"), ["kept", "next"], "the records")


def test_commits_that_a_power_failure_hid_can_be_restored(world):
    cluster, progress = with_older_copies(world)
    cluster.nodes[1].kill()
    shutil.copy(world.folder / progress.name, progress)
    cluster.start(*DEDICATED, 1, 2)
    restore_replaced(cluster, "had before its start")


def test_a_broker_that_never_knew_a_topic_keeps_its_remote_segments(world):
    cluster = tiered.start(world, brokers=1, controllers=DEDICATED, static_quorum=True)
    tiered.create(cluster, "early")
    tiered.write(cluster, "early", 1)
    tiered.wait_until_tiered(cluster, "early")
    logs = {number: cluster.node(number).data / "__cluster_metadata-0" for number in (1, *DEDICATED)}
    for number, log in logs.items():
        with cluster.paused(number):
            shutil.copytree(log, world.folder / f"older{number}")
    tiered.create(cluster, "late")
    tiered.write(cluster, "late", 2)
    tiered.wait_until_tiered(cluster, "late")
    stored = tiered.objects(cluster, "late")
    for number, log in logs.items():
        cluster.node(number).stop()
        shutil.rmtree(log)
        (world.folder / f"older{number}").rename(log)
    cluster.start(*DEDICATED, 1)
    wait_for_output(cluster, "lacks the topic late", "tier", "status")
    check_in("has seen no deletion", cluster.nodes[1].log.read_text())
    cluster.run("topic", "delete", "early", "--yes")
    wait_for(lambda: not tiered.objects(cluster, "early"), "the deletion", SECONDS)
    check_equal(tiered.objects(cluster, "late"), stored, "the objects of the lost topic")
    cluster.run("config", "set", "broker", "all", "remote.log.keep.deleted.topics=false")
    wait_for(lambda: not tiered.objects(cluster, "late"), "the ordered deletion", SECONDS)


def test_a_broker_refuses_the_snapshot_of_an_older_controller(world):
    cluster, _ = with_older_copies(world)
    with cluster.paused(1):
        cluster.start(*DEDICATED, 2)
        cluster.create("longer", replicas=[[2]] * 200)
        offer_snapshot(cluster)
    broker = cluster.nodes[1]
    broker.process.wait(SECONDS)
    check_in("another history", broker.kill().log.read_text())
    check((broker.data / "late-0").exists(), "the replica is gone")


def test_a_snapshot_deletes_no_replica(world):
    world.only_millrace()
    cluster = Cluster(world, 2, controllers=DEDICATED, static_quorum=True, **QUICK)
    cluster.create("orders", replicas=[[2]])
    write(cluster, "orders", b"kept")
    with cluster.paused(2):
        offer_snapshot(cluster)
        wait_for_value(cluster.unfenced, {1}, "the brokers")
        cluster.run("topic", "delete", "orders", "--yes")
        data = cluster.node(*DEDICATED).data
        wait_for(lambda: b"orders" not in max(data.glob("__cluster*/*.checkpoint")).read_bytes(), "a snapshot", SECONDS)
    data = cluster.nodes[2].data
    wait_for(lambda: any(data.glob("orders-0.*-stray/*.log")), "the kept replica", SECONDS)
    check(any(data.glob("__cluster*/before-leader-1-*/*.log")), "no copy of the metadata")


@long_only
def test_a_controller_of_apache_kafka_without_a_shared_batch_destroys_nothing(world):
    cluster, _ = with_older_copies(world)
    cluster.nodes[1].kill()
    controller = set_program(cluster.node(*DEDICATED), APACHE_KAFKA)
    cluster.start(*DEDICATED, 2)
    cluster.create("longer", replicas=[[2]] * 200)
    cluster.settings |= {"metadata.max.retention.ms": 1, "metadata.log.segment.ms": 1000}
    offer_snapshot(cluster)
    wait_for(lambda: not any(controller.data.glob(f"__cluster*/{0:020}.log")), "the retention", 2 * SECONDS)
    cluster.start(1)
    restore_replaced(cluster, "without a check of its history")


def refuse_apache_kafka(world, offers_snapshot):
    cluster = small(world, controllers=DEDICATED, static_quorum=True)
    controller, broker = cluster.node(*DEDICATED), cluster.nodes[1]
    destroy(cluster, (1,), keep_disks=True)
    (log,) = broker.data.glob("__cluster*/*.log")
    before = log.read_bytes()
    destroy(cluster, (*DEDICATED, 2, 3, 4))
    set_program(controller, APACHE_KAFKA)
    for number in (*DEDICATED, 2):
        cluster.format(number)
    cluster.start(*DEDICATED, 2)
    cluster.create("longer", 200, 1)
    if offers_snapshot:
        offer_snapshot(cluster)
    broker.start(wait=False)
    wait_for(lambda: "another history" in broker.log.read_text(), "the refusal", SECONDS)
    check_equal("offers a snapshot" in broker.kill().log.read_text(), offers_snapshot, "the offer")
    check(log.read_bytes() == before, "the metadata log has changed")


def test_a_broker_refuses_an_empty_controller_of_apache_kafka(world):
    refuse_apache_kafka(world, offers_snapshot=False)


@long_only
def test_a_broker_refuses_the_snapshot_of_an_empty_controller_of_apache_kafka(world):
    refuse_apache_kafka(world, offers_snapshot=True)


@long_only
def test_a_lost_sole_controller_that_returns_does_not_lead(world):
    cluster = small(world, controllers=DEDICATED)
    lost = cluster.node(*DEDICATED).kill()
    absent_until = time.monotonic() + LONG_ABSENCE_SECONDS
    cluster.voters = {2: cluster.nodes[2]}
    for number in cluster.nodes:
        cluster.nodes[number].kill()
        cluster.write_config(number)
    recover(cluster, (1, 2, 3, 4))
    wait_until_ready(cluster)
    wait_for(lambda: time.monotonic() > absent_until, "a long absence", SECONDS)
    (log,) = lost.data.glob("__cluster*/*.log")
    before = log.read_bytes()
    lost.start(wait=False).process.wait(SECONDS)
    check_in("recovered without this node", lost.kill().log.read_text())
    check(log.read_bytes() == before, "the lost controller has led")


@long_only
def test_a_running_cluster_is_converted_and_java_clients_outlast_the_recovery(world):
    cluster = small(world, schema_registry_enable="true")
    cluster.create("orders", 4, 3)
    cluster.run("consume", "t", "--group", "g", "--from", "earliest", "--exit")
    cluster.run("schema", "register", "s", "-", "--type", "avro", stdin='"int"')
    for index in (0, 0, 1):
        follow(cluster, "Convert a running cluster", index, 1)
    sizes = {topic: {len(replicas) for replicas in cluster.assignment(topic).values()} for topic in cluster.topics()}
    check_equal(sizes, dict.fromkeys(sizes, {4}), "the replication factors")
    count = 3000
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = f"--topic orders --num-records {count} --throughput 100 --payload-monotonic".split()
        producer = pool.submit(cluster.tool, "producer-perf-test", *load, seconds=2 * SECONDS)
        read = f"--topic orders --group java --from-beginning --max-messages {count}".split()
        consumer = pool.submit(cluster.tool, "console-consumer", *read, seconds=2 * SECONDS)
        wait_for(lambda: len(cluster.consume("orders")) > count // 4, "the load", SECONDS)
        destroy(cluster, (1, 3))
        recover(cluster, (2, 4))
        wait_until_ready(cluster)
        cluster.add(5, 6)
        for number in (1, 3):
            follow(cluster, "Restore the replicas", 0, number)
        producer.result()
        check_equal(sorted(map(int, consumer.result().split())), list(range(count)), "the consumer's records")
    check_equal(sorted(map(int, cluster.consume("orders"))), list(range(count)), "the records")
    check_equal(cluster.items("schema", "show", "s")[0]["id"], 1, "the schema's id")


def test_a_recovery_from_nodes_that_were_left_out_uses_higher_epochs(world):
    cluster = small(world)
    destroy(cluster, (1, 3), keep_disks=True)
    recover(cluster, (2, 4))
    wait_until_ready(cluster)
    cluster.wait_until_in_sync("t", [2, 4])
    cluster.nodes[1].start(wait=False).process.wait(SECONDS)
    # Node 1 has heard of the first recovery, and node 3 of neither.
    for number, flags in ((1, []), (3, ["--earlier-recoveries", "2"])):
        before = cluster.leader_epoch("t")
        destroy(cluster, list(cluster.living()))
        common = [world.millrace, "quorum", "recover", "-c", cluster.nodes[number].kill().config]
        command([*common, "--export", world.folder])
        command([*common, "--from", world.folder, "--survivors", str(number), "--yes", *flags])
        cluster.start(number)
        check_equal(cluster.consume("t"), ["first"], "the records")
        check(cluster.leader_epoch("t") > before + 1_000_000, "leader epochs may be used twice")


def test_a_broker_refuses_an_older_copy_of_the_controller_also_after_a_restart(world):
    cluster = small(world, controllers=DEDICATED)
    controller, broker = cluster.node(*DEDICATED), cluster.nodes[1]
    copy = shutil.copytree(controller.stop().data, world.folder / "copy")
    cluster.start(*DEDICATED)
    cluster.create("later", replicas=[[1]])
    broker.kill()
    shutil.rmtree(controller.stop().data)
    copy.rename(controller.data)
    controller.start(wait=False)
    broker.start(wait=False)
    wait_for(lambda: "quorum recover" in broker.log.read_text(), "the refusal", SECONDS)
    check(any(b"later" in path.read_bytes() for path in broker.data.glob("__cluster*/*.log")), "metadata was cut")


@long_only
def test_apache_kafka_runs_on_recovered_directories(world):
    cluster = small(world)
    destroy(cluster, (1, 3))
    recover(cluster, (2, 4))
    wait_until_ready(cluster)
    cluster.wait_until_in_sync("t", [2, 4])
    for number in (4, 2):
        cluster.restart(number, APACHE_KAFKA)
    write(cluster, "t", b"second")
    check_equal(cluster.consume("t"), ["first", "second"], "the records")


def test_after_a_crash_of_all_nodes_only_unsynced_topics_wait_for_a_lost_broker(world):
    cluster = small(world, controllers=DEDICATED, min_insync_replicas=2)
    orders = [[1, 2, 3], [3, 1, 2]]
    cluster.create("synced", replicas=orders, flush_messages=1)
    cluster.create("altered", replicas=orders)
    cluster.run("topic", "alter", "altered", "-c", "flush.messages=1")
    wait_for(lambda: len(list(world.folder.glob("*/data/altered-?/synced-acks*"))) == 6, "the syncs", SECONDS)
    write(cluster, "synced", b"first")
    destroy(cluster, (*DEDICATED, 1, 2, 3, 4), keep_disks=True)
    cluster.start(*DEDICATED, 1, 2, 4)
    cluster.run("topic", "alter", "t", "-c", "flush.messages=1")
    for topic in ("synced", "altered"):
        cluster.wait_until_in_sync(topic, [1, 2])
    check_equal((cluster.consume("synced"), cluster.partitions("t")[0][0]), (["first"], -1), "records and leader")
    cluster.run("leader", "elect", "--unclean", "--yes")
    cluster.add(5)
    cluster.run("broker", "drain", 3, "--dead", "--yes")
    cluster.run("broker", "decommission", 3, "--yes")
    cluster.run("health", "--wait", "1m")


if __name__ == "__main__":
    main()
