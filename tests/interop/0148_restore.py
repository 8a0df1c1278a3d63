#!/usr/bin/env python3
# tests/interop/0148_restore.py: a cluster comes back from its store; `tier verify` finds and repairs.
"""The commands of docs/restore.md run as the page has them, with the test's store and node."""

import json
import os
import shutil
import struct

import manual
import object_stores
import tiered
from cluster import EARLIEST, LATEST, SECONDS, wait_for_value
from harness import CLUSTER_ID, ROOT, check, check_equal, check_in, command, long_only, main, wait_for
from tiered import BATCH_RECORDS, METADATA_TOPIC, PREFIX

import wire

PAGE = "docs/restore.md"
NEW_ID = "cmVzdG9yZWQtY2x1c3Rlcg"
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 8, 9, 10
KAFKA_STORE = ROOT / "tests/golden/tiered/store"


def run_block(cluster, heading, index, number=1, then="", code=0, **variables):
    node = cluster.nodes[number]
    script = manual.sections(PAGE)[heading][index].replace("s3://kafka-tier/prod", f"'{tiered.url_of(cluster)}'")
    script = script.replace("1,2,3", ",".join(map(str, cluster.nodes)))
    script = f'millrace() {{ "$PROGRAM" "$@"; }}\n{script}{then}'
    variables = {**os.environ, "PROGRAM": str(cluster.world.millrace), "MILLRACE_BOOTSTRAP": node.server, **variables}
    return command(["bash", "-e", "-c", script], cwd=node.directory, env=variables, code=code, timeout=SECONDS)


def follow_procedure(cluster):
    """Returns what `tier restore` printed."""
    preview = run_block(cluster, "Procedure", 0)
    cluster_id = run_block(cluster, "Procedure", 1, then='printf %s "$CLUSTER_ID"')
    for number in cluster.nodes:
        check_in("Restored.", run_block(cluster, "Procedure", 2, number, CLUSTER_ID=cluster_id))
    cluster.start(*cluster.nodes)
    cluster.wait_until_known(METADATA_TOPIC)
    return preview


def lose(cluster):
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        shutil.rmtree(node.data)


def ask_coordinator(cluster, group, ask):
    """Repeats ask(connection) until it returns something."""

    def answered():
        with wire.Connection(next(iter(cluster.living().values())).port) as connection:
            error, number = connection.ask(FIND_COORDINATOR, 0, wire.string(group)).take("hi")
        if error:
            return None
        with wire.Connection(cluster.nodes[number].port) as connection:
            return ask(connection)

    return wait_for(answered, f"the coordinator of {group}", SECONDS)


def commit(cluster, group, topic, offset):
    partition = struct.pack(">iq", 0, offset) + wire.string("note")
    body = wire.string(group) + struct.pack(">i", -1) + wire.string("") + struct.pack(">q", -1)
    body += wire.array([wire.string(topic) + wire.array([partition])])
    ask_coordinator(cluster, group, lambda c: c.ask(OFFSET_COMMIT, 2, body).data[-2:] == b"\0\0")


def committed(cluster, group, topic):
    body = wire.string(group) + wire.array([wire.string(topic) + wire.array([struct.pack(">i", 0)])])

    def fetch(connection):
        answer = connection.ask(OFFSET_FETCH, 1, body)
        answer.take("i"), answer.string(), answer.take("ii")
        found = answer.take("q"), answer.string()
        return answer.take("h") == 0 and found

    return ask_coordinator(cluster, group, fetch)


def wait_for_preview(cluster, pick, wanted):
    """The cluster runs, so it may delete a backup that the command has just listed."""

    def picked():
        code, out, err = command(
            [cluster.world.millrace, "tier", "restore", tiered.url_of(cluster), "-o", "json"], code=None
        )
        return pick(json.loads(out)["items"][0]) if code == 0 else err

    wait_for_value(picked, wanted, "the backups")


def findings(cluster, *words, code=10):
    items = cluster.json("tier", "verify", *words, code=code)["items"]
    return sorted((item["finding"], item["firstOffset"], item["action"]) for item in items)


def restores_three_nodes(world, store):
    old = tiered.start(world, store, brokers=3, acls=True, offsets_topic_num_partitions=3, static_quorum=True)
    tiered.create(old, "orders", partitions=2, max_message_bytes=777_777)
    tiered.create(old, "plain", remote_storage_enable=None, local_retention_bytes=None)
    tiered.write(old, "plain", 0)
    tiered.write(old, "orders", 2)
    tiered.wait_until_tiered(old, "orders")
    first_leader = old.leader("orders")
    old.restart(first_leader)
    old.wait_until_in_sync("orders")
    lost_end = tiered.write(old, "orders", 2)
    end = tiered.wait_until_tiered(old, "orders")
    for group, topic, offset in (("behind", "orders", 7), ("ahead", "orders", lost_end), ("other", "plain", 3)):
        commit(old, group, topic, offset)
    old.run("config", "set", "broker", "all", "min.insync.replicas=2")
    old.run("user", "add", "scram-user", stdin="a-password\n")
    old.run("quota", "set", "--user", "alice", "producer_byte_rate=1000000")
    old.run("acl", "add", "alice", "consumer", "topic:orders", "group:behind")
    old.wait_for_acls(3)
    acls, quotas = old.json("acl", "list")["items"], old.json("quota", "list")["items"]
    wait_for_preview(old, lambda found: (found["groups"], found["acls"]), (3, len(acls)))
    topic_id = tiered.segments(old, "orders")[0].topic_id
    lose(old)

    backups = [key for key in store.keys(f"{PREFIX}/_millrace/{CLUSTER_ID}/")]
    check(1 <= sum("/metadata-" in key for key in backups) <= 3, f"old backups are deleted: {backups}")
    check(not any(b"scram-user" in store.get(key) for key in backups), "no SCRAM user is in the store")

    new = old
    preview = follow_procedure(new)
    check_in(f"goes back from {lost_end} to {end}", preview)
    check_in("plain was not tiered", preview)
    new.wait_until_in_sync("orders")
    check_equal([new.offset("orders", LATEST, p) for p in (0, 1)], [end, 0], "the log ends")
    tiered.check_records(new, "orders")
    check_equal(new.offset("plain", LATEST), 0, "the end of a topic that was not tiered")
    check_equal({segment.topic_id for segment in tiered.segments(new, "orders")}, {topic_id}, "the topic id")
    check_equal(committed(new, "behind", "orders"), (7, "note"), "an offset within the log")
    check_equal(committed(new, "ahead", "orders"), (end, "note"), "an offset in the lost tail")
    check_equal(committed(new, "other", "plain"), (0, "note"), "an offset of an empty topic")
    check_equal((new.json("acl", "list")["items"], new.json("quota", "list")["items"]), (acls, quotas), "rules")
    check_in("777777", new.run("config", "get", "topic", "orders", "max.message.bytes"))
    check_in(" 2 ", new.run("config", "get", "broker", "all", "min.insync.replicas"))
    consume = [world.millrace, "consume", "orders", "-g", "behind", "-n", "1", *new.alice()]
    check_in("record 7 ", command(consume, timeout=SECONDS))
    check_in(" 0 findings", run_block(new, "Procedure", 3))

    # The new cluster goes on uploading, survives a restart, and can be restored in its turn.
    tiered.write(new, "orders", 2)
    later_end = tiered.wait_until_tiered(new, "orders")
    leader = new.leader("orders")
    new.nodes[leader].kill()
    new.start(leader)
    tiered.check_records(new, "orders")
    wait_for_preview(
        new,
        lambda found: (found["sourceCluster"] != CLUSTER_ID, found["partitions"][0]["endOffset"], found["groups"]),
        (True, later_end, 3),
    )


def test_three_nodes_come_back_as_the_manual_says(world):
    restores_three_nodes(world, object_stores.directory(world))


@long_only
def test_three_nodes_come_back_from_minio(world):
    restores_three_nodes(world, object_stores.minio(world))


@long_only
def test_three_nodes_come_back_from_azurite(world):
    restores_three_nodes(world, object_stores.azurite(world))


def restores_schemas(world, from_file):
    cluster = tiered.start(world, brokers=3, schema_registry_enable="true", static_quorum=True)

    def register(kind):
        path = world.folder / f"{kind}.avsc"
        path.write_text(json.dumps(kind))
        cluster.run("schema", "register", kind, path)

    def ids():
        return {item["subject"]: item["id"] for item in cluster.json("schema", "list")["items"]}

    register("long")
    tiered.create(cluster, "orders")
    tiered.write(cluster, "orders", 1)
    tiered.wait_until_tiered(cluster, "orders")
    wait_for_preview(cluster, lambda found: found["schemaRecords"] > 0, True)
    run_block(cluster, "Schemas", 0)
    lose(cluster)
    if from_file:
        for path in world.folder.rglob("_millrace/*/schemas-*"):
            path.unlink()
    check_in("Load a copy of _schemas" if from_file else ", the schemas", follow_procedure(cluster))
    cluster.wait_until_in_sync("_schemas")
    if from_file:
        check_equal(ids(), {}, "the schemas after the restore")
        run_block(cluster, "Schemas", 1)
    register("string")
    wait_for_value(ids, {"long": 1, "string": 2}, "the schema ids")


def test_schemas_keep_their_ids(world):
    restores_schemas(world, from_file=False)


@long_only
def test_schemas_without_a_backup_are_loaded_from_a_file(world):
    restores_schemas(world, from_file=True)


def store_of_kafka(world, below):
    """The segments of Apache Kafka's topic `plain` that start below an offset."""
    cluster = tiered.start(world, started=False, static_quorum=True)
    for path in KAFKA_STORE.glob("*/0/*"):
        if int(path.name[:20]) < below:
            cluster.store.put(f"{PREFIX}/{path.relative_to(KAFKA_STORE)}", path.read_bytes())
    return cluster


def format_node(cluster, *words, cluster_id=NEW_ID, code=0):
    words = ["storage", "format", "-t", cluster_id, "-c", cluster.nodes[1].config, *words]
    found, out, err = command([cluster.world.millrace, *words], code=None)
    check_equal(found, code, f"the exit code of {words}: {err}")
    return out + err


def offsets_read(cluster, *words):
    out = cluster.run("consume", "plain", "--from", "earliest", "--exit", *words, "-o", "json")
    return [json.loads(line)["offset"] for line in out.splitlines()]


def test_a_store_that_only_kafka_wrote(world):
    cluster = store_of_kafka(world, below=100)
    check_in("is in no backup", follow_procedure(cluster))
    check_equal([cluster.offset("plain", time) for time in (EARLIEST, LATEST)], [0, 31], "the restored log")
    everything = offsets_read(cluster)
    check_equal((everything[:12], everything[-1]), (list(range(12)), 30), "the offsets of Kafka's segments")
    check(9 not in offsets_read(cluster, "--committed"), "Kafka aborted the transaction at offset 9")
    check_equal(findings(cluster, code=0), [], "findings")


def test_an_open_transaction_is_aborted_and_mistakes_are_refused(world):
    cluster = store_of_kafka(world, below=12)
    node = cluster.nodes[1]
    options = ["--restore-from", tiered.url_of(cluster), "--brokers", "1", "--old-cluster-is-gone"]
    check_in("--old-cluster-is-gone", format_node(cluster, *options[:-1], code=2))
    check_in("needs --brokers", format_node(cluster, *options[:2], options[-1], code=2))
    check_in("need --restore-from", format_node(cluster, *options[2:], code=2))
    check_in("the config names", format_node(cluster, options[0], cluster.store.url("other"), *options[2:], code=2))
    check_in("no backup of the cluster", format_node(cluster, *options, "--source-cluster", "x", code=2))
    (node.data / "plain-0").mkdir(parents=True)
    check_in("needs empty directories", format_node(cluster, *options, code=1))
    shutil.rmtree(node.data)
    check_equal(cluster.store.keys(f"{PREFIX}/_millrace/"), [], "what refused attempts wrote")

    format_node(cluster, *options)
    shutil.rmtree(node.data)
    check_in("have changed", format_node(cluster, *options, "--brokers", "2", code=6))
    check_in("from offset 9, is aborted", format_node(cluster, *options))
    cluster.store.stop()
    check_in("already formatted", format_node(cluster, *options, "--ignore-formatted"))
    cluster.store.start()
    cluster.start(1)
    check_equal(cluster.offset("plain", LATEST), 13, "the end, behind the marker")
    cluster.run("produce", "plain", stdin="new\n")
    check_equal(offsets_read(cluster), [*range(12), 13], "all records")
    check_equal(offsets_read(cluster, "--committed"), [*range(9), 13], "committed records")


def test_verify_finds_and_repairs(world):
    cluster = tiered.start(world)
    store = cluster.store
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", 3)
    tiered.wait_until_tiered(cluster, "t")
    segments = tiered.segments(cluster, "t")
    check_equal(findings(cluster, code=0), [], "findings of a healthy cluster")

    damaged = f"{PREFIX}/{segments[1].key('log')}"
    whole = store.get(damaged)
    store.put(damaged, whole[:-BATCH_RECORDS])
    orphan = f"{PREFIX}/gone-{segments[0].id}/0/{0:020}-{segments[1].id}.log"
    store.put(orphan, b"left behind")
    check_equal(findings(cluster), [("damaged", segments[1].start, None), ("orphan", 0, None)], "findings")
    store.put(damaged, whole)
    check_in("younger than", run_block(cluster, "Verify a running cluster", 1, code=10))
    cluster.run("tier", "verify", "--delete", "--older-than", "0", code=2)
    check_equal(findings(cluster, "--delete", "--yes", "--older-than", "0", code=0), [("orphan", 0, "deleted")], "")
    tiered.wait_until_store_matches(cluster)
    foreign = orphan.replace(PREFIX, "other", 1)
    store.put(foreign, b"of another cluster")
    cluster.run("tier", "verify", "--url", store.url("other"), "--delete", "--yes", "--older-than", "0", code=6)
    check_equal(store.keys("other/"), [foreign], "a store that is not the cluster's")

    # The leader would record them itself, but it pauses after a search that has found nothing.
    manifests = {key: store.get(key) for key in (f"{PREFIX}/{one.key('rsm-manifest')}" for one in segments)}
    cluster.run("topic", "delete", METADATA_TOPIC, "--yes", "--internal")
    for key in manifests:
        store.put(key, b"")
    wait_for(lambda: "the store has no segment for" in cluster.nodes[1].log.read_text(), "its search", SECONDS)
    for key, manifest in manifests.items():
        store.put(key, manifest)
    lost = [("unrecorded", segment.start, None) for segment in segments]
    cluster.run("tier", "verify", "--delete", "--yes", "--older-than", "0", code=10)
    check_equal(findings(cluster), lost, "after the loss of the metadata topic, --delete keeps what the log needs")
    check_in("repaired", run_block(cluster, "Verify a running cluster", 0))
    wait_for(lambda: tiered.status(cluster, "t")["remoteSegments"] == 3, "the catalog", SECONDS)
    tiered.check_records(cluster, "t")
    check_equal(findings(cluster, code=0), [], "findings after the repair")


if __name__ == "__main__":
    main()
