#!/usr/bin/env python3
# tests/interop/0204_mirrors.py: mirrors between Millrace clusters: copying, stopping, and sources that change.
"""Sources of Apache Kafka are in 0205, logins in 0206, and verification and its uses in 0224 to 0227."""

import os
import shutil
import struct
import subprocess

import object_stores
import tiered
from cluster import EARLIEST, LATEST, SECONDS, Program, wait_for_value
from console_browser import WIDE, Console, browser
from coordinators import Client
from harness import check, check_equal, check_in, long_only, main, skip, wait_for
from mirrors import (
    COMPACTED,
    FAST_CLEANER,
    OTHER_ID,
    POLICY_VIOLATION,
    Mirror,
    batches,
    begin_transaction,
    commit,
    committed,
    compact_until,
    delete_records,
    own_configs,
    pair,
    records,
    shown,
    source_cluster,
    target_cluster,
)
from record_fixtures import Node, Record, batch_of, press
from schema_registries import Rest


def test_copy_and_promote_on_three_nodes(world):
    source, target, mirror = pair(world, 3)
    source.create("t", 3, retention_ms=123_456_789, min_insync_replicas=1, flush_ms=5000)
    source.create("_hidden")
    for codec in ("none", "gzip", "lz4", "zstd"):
        source.kcat("-P", "-t", "t", "-z", codec, "-X", "enable.idempotence=true", stdin="some text\n" * 500)
    source.append("t", records(*range(10)))
    commit(source, "g", "t", 7, "note")
    check_in("would create", mirror.create("--dry-run"))
    check_equal(target.items("mirror", "list"), [], "the mirrors after a dry run")
    check_in("matches topics.exclude", mirror.create())
    mirror.create()
    mirror.check_same("t")
    (first, *_) = mirror.topic("t")["partitions"]
    end = source.offset("t", LATEST)
    check_equal(
        first, {"partition": 0, "sourceEndOffset": end, "endOffset": end, "lag": 0, "lagMs": 0, "skipped": 0}, "t-0"
    )
    check(all(struct.unpack_from(">q", batch, 43)[0] >= 1 << 62 for _, batch in batches(target, "t")), "producer ids")
    configs = own_configs(target, "t")
    check_equal([configs.get(key) for key in ("retention.ms", "flush.ms")], ["123456789", None], "the configs")
    wait_for_value(lambda: committed(target, "g", "t"), (7, -1, "note"), "the group's offset")

    said = target.ask_leader("t", 0, lambda c: c.produce("t", batch_of(records("no"))), POLICY_VIOLATION)
    check_in("the mirror m", said[2])
    check_in("PolicyViolation", delete_records(target, "t", 1))
    check_in("read-only", target.script("topics", "--alter", "--topic", "t", "--partitions", 9, code=None)[1])
    check_in("cannot be altered", target.run("topic", "alter", "t", "-c", "mirror.state=stopped", code=None)[2])
    check(
        target.run("topic", "create", "x", "-c", "mirror.link=m", code=None)[0] != 0, "a client created a mirror topic"
    )
    mirror.refuses("delete", "--yes", code=6, text="still read-only")

    source.script("topics", "--alter", "--topic", "t", "--partitions", 4)
    source.run("topic", "alter", "t", "-c", "retention.ms=987654321")
    source.create("later")
    target.nodes[1].kill()  # it does the periodic work
    source.append("t", records("new"), 3)
    source.append("later", records("a", "b"))
    mirror.check_same("t", "later")
    wait_for_value(lambda: own_configs(target, "t")["retention.ms"], "987654321", "the changed config")
    target.start(1)

    commit(target, "g", "t", 9)
    commit(source, "g", "later", 1)
    wait_for_value(lambda: committed(target, "g", "later")[0], 1, "the next copy of the offsets")
    check_equal(committed(target, "g", "t")[0], 9, "the offset of a consumer that has moved")
    commit(source, "g", "t", 2)
    wait_for_value(lambda: committed(target, "g", "t")[0], 2, "an offset that the source has lowered")

    mirror.run("pause", "later")
    source.append("later", records("c"))
    check_equal(mirror.topic("later")["partitions"][0]["lag"], 1, "the lag of a paused topic")
    mirror.refuses("promote", "--yes", "--timeout", "2s", code=6, text="later-0 ends at offset 2")
    mirror.run("resume")
    producer = begin_transaction(world, source, "open", "later")
    mirror.wait_until_copied("later")
    mirror.refuses("promote", "--yes", "--timeout", "2s", code=6, text="a transaction is open")
    with Client(world, source.nodes[1]) as client:
        client.commit("open", producer)
    mirror.run("alter", "--set", "groups.interval.ms=3600000")
    check_in("would promote 2 topics", mirror.run("promote", "--dry-run"))
    commit(source, "g", "t", 5)
    mirror.run("promote", "--yes")
    mirror.run("promote", "--yes")
    check_equal(committed(target, "g", "t")[0], 5, "the last offset")
    mirror.check_same("t", "later")
    check_equal(target.append("t", records("ours")), end, "the next offset, for a producer id that the source had")
    source.append("t", records("late"))
    check_equal(mirror.run("promote", "--yes", code=None)[0], 10, "the exit code after a late write")
    mirror.run("delete", "--yes")
    wait_for(lambda: not any(key.startswith("mirror.") for key in own_configs(target, "t")), "the configs to go")
    check_equal(target.read("t", start=end), {end: b"ours"}, "the records")


def test_failover_and_failback(world):
    world.only_millrace()
    first, second = source_cluster(world, 3), target_cluster(world, 3)
    mirror, back = Mirror(first, second), Mirror(second, first, "back")
    first.create("t", 1, [[1, 2, 3]])
    first.append("t", records("a", "b"))
    first.kcat("-P", "-t", "t", "-X", "transactional.id=done", stdin="c\n")
    with Client(world, first.nodes[1]) as leader, Client(world, first.nodes[leader.coordinator("open", 1)]) as client:
        client.begin_and_write("open", wait_for(lambda: client.init_producer("open"), "a producer id"), "t", leader)
    mirror.create()
    mirror.check_same("t")
    mirror.run("pause")
    stop = first.append("t", records("lost"))
    commit(first, "g", "t", stop + 1)
    back.refuses("failback", "--source", second.servers, "--yes", code=6, text="not stopped")
    mirror.status()
    for node in first.nodes.values():
        node.kill()
    check_equal(mirror.status()["connected"], False, "connected")
    mirror.refuses("promote", "--yes", "--timeout", "2s", code=3, text="cannot reach the source")
    check_in("would abort the transaction in t-0", mirror.run("failover", "--dry-run"))
    said = mirror.run("failover", "--offset-gap", 100, "--yes")
    check_in("last known lag: 1 record", said)
    check_in("aborted the transaction in t-0", said)
    mirror.run("failover", "--offset-gap", 100, "--yes")
    mirror.refuses("failover", "--offset-gap", 500, "--yes", code=6, text="offset gap of 100")
    check_equal(second.append("t", records("d")), stop + 100, "the first offset after the gap")
    wanted = shown(second, "t", "read_committed")
    check_equal([line.split()[-1] for line in wanted], list("abdc"), "the committed records, sorted as text")

    first.start(*first.nodes)
    first.wait_until_all_in_sync()  # or node 3 may be the only in-sync replica of the group's offsets
    first.nodes[3].stop()
    check_in("t loses 1 offset", back.create("--dry-run", action="failback"))
    back.create("--yes", action="failback")
    check(committed(first, "g", "t")[0] <= stop, "the group's offset is beyond the cut")
    first.start(3)
    back.check_same("t")
    back.run("promote", "--yes")
    first.append("t", records("e"))
    back.create("--yes", action="failback")
    first.wait_until_in_sync("t")
    first.move("t", [3])
    returned = shown(first, "t", "read_committed")
    check_equal(
        [line.split()[-1] for line in returned if line not in wanted], ["e"], "the records of the first cluster"
    )
    check_equal(len(returned), len(wanted) + 1, "the number of records")
    check(
        all(struct.unpack_from(">q", batch, 43)[0] < 1 << 41 for at, batch in batches(first, "t") if at <= stop), "ids"
    )


def test_a_source_that_changes(world):
    source, target, mirror = pair(world, **FAST_CLEANER)
    for name in ("cut", "again", "gone", "taken", "fine"):
        source.create(name, 2)
        source.append(name, records(1, 2))
    source.create("keys", delete_retention_ms=1, **COMPACTED)
    source.append("keys", [Record(b"old", b"1")])
    target.create("taken")
    mirror.create()
    mirror.check_same("cut", "again", "gone", "keys")
    mirror.wait_for_state("taken", "failed", "exists")
    target.append("taken", records("ours"))

    node = source.nodes[1].stop()
    shutil.copytree(node.data, world.folder / "backup")
    source.start(1)
    source.append("cut", records("first history"))
    source.append("cut", records("kept"), 1)
    mirror.check_same("cut")
    mirror.run("pause", "cut", "keys")
    node.stop()
    shutil.rmtree(node.data)
    shutil.move(world.folder / "backup", node.data)
    source.start(1)
    for partition in (0, 1):
        source.append("cut", records("second history", "more"), partition)
    deleted = source.append("keys", [Record(b"old", None)])
    compact_until(source, "keys", deleted)
    source.run("topic", "delete", "again", "gone", "--yes")
    source.create("again", 3)
    source.append("again", records("other", "records", "here"))
    mirror.run("resume")
    for name, reason in (("cut", "diverged"), ("again", "recreated"), ("gone", "deleted"), ("keys", "stale")):
        mirror.wait_for_state(name, "failed", reason)
    check_equal(target.read("cut"), {0: b"1", 1: b"2", 2: b"first history"}, "the records of a failed topic")
    check_equal(target.read("again"), {0: b"1", 1: b"2"}, "the records of a failed topic")
    source.append("fine", records(3))
    mirror.check_same("fine")
    check_in("cut of m has failed", " ".join(target.run("doctor", code=10).split()))
    wait_for(lambda: target.metrics(1).get('millrace_mirror_topics{mirror="m",state="failed"}') == 5, "the metric")

    mirror.refuses("resync", "gone", "--yes", code=6, text="may be the last one")
    mirror.refuses("promote", "--yes", code=6, text="has failed")
    wait_for(lambda: own_configs(target, "cut")["mirror.failure.partitions.0"] in ("0,1", "1,0"), "both partitions")
    mirror.run("resync", "cut", "again", "keys", "--yes")
    mirror.check_same("cut", "again")
    mirror.wait_until_copied("keys")
    check(b"old" not in {record.key for record in target.records("keys").values()}, "the deleted key is still there")
    mirror.run("failover", "gone", "--yes")
    check_equal(target.append("gone", records(3)), 2, "the next offset")

    node.stop()
    shutil.rmtree(node.data)
    node.cluster_id = OTHER_ID
    source.format_and_start()
    source.create("fine", 2)
    source.append("fine", records(*range(9)))
    wait_for(lambda: "belongs to the cluster" in (mirror.status()["problem"] or ""), "the other cluster id")
    check_equal((mirror.topic("fine")["state"], len(target.read("fine"))), ("mirroring", 3), "the copy")


def test_log_starts_and_gaps(world):
    source, target, mirror = pair(world, 3, **FAST_CLEANER)
    for name in ("inside", "empty", "overtaken"):
        source.create(name)
        source.append(name, records(*range(10)))
    delete_records(source, "inside", 4)
    delete_records(source, "empty", 10)
    for name in ("keys", "formerly"):
        source.create(name, **COMPACTED)
        for value in range(20):
            source.append(name, [Record(b"%d" % (value % 7 and value), b"v")], timestamp=1_000_000 + value * 10)
        compact_until(source, name, 7)
    source.run("topic", "alter", "formerly", "-c", "cleanup.policy=delete", "-c", "retention.ms=-1")
    begin_transaction(world, source, "open", "overtaken")
    mirror.create(throttle_bytes=2000)
    mirror.check_same("inside", "empty", "formerly", "overtaken")
    mirror.wait_until_copied("keys")
    check_equal(target.read("keys").keys() >= {1, 8, 14, 19}, True, "the last record of each key")
    check_equal(mirror.topic("inside")["partitions"][0]["skipped"], 0, "offsets that were deleted before")

    mirror.run("pause", "overtaken")
    with Client(world, source.nodes[1]) as client:
        wait_for(lambda: client.init_producer("open"), "the transaction to be aborted")
    last = source.append("overtaken", records("x", "y")) + 1
    delete_records(source, "overtaken", last)
    copied = target.offset("overtaken", LATEST)
    mirror.run("resume")
    mirror.check_same("overtaken")
    check_equal(mirror.topic("overtaken")["partitions"][0]["skipped"], last - copied, "the skipped offsets")
    check_equal(shown(target, "overtaken", "read_committed"), shown(source, "overtaken"), "the readable records")

    for number in target.nodes:
        target.nodes[number].kill()
        target.start(number)
        target.wait_until_all_in_sync()
    for name in ("inside", "empty", "formerly"):
        source.append(name, records("after"))
    mirror.check_same("inside", "empty", "formerly")
    for node in target.nodes.values():
        check(
            not any(word in node.log.read_text() for word in ("emptying the log", "damaged")),
            f"{node.name} repaired a log",
        )


def test_refusals(world):
    world.only_millrace()
    source, target = source_cluster(world), target_cluster(world, mirror_allowed_hosts="127.0.0.1")
    mirror, port = Mirror(source, target), source.nodes[1].port
    mirror.refuses("create", "--source", target.servers, code=6, text="this cluster")
    mirror.refuses("create", "--source", f"localhost:{port}", code=1, text="mirror.allowed.hosts does not allow")
    mirror.refuses("create", "--source", "no port", code=2, text="HOST:PORT")
    for setting in ("topic=a", "topics=(", "refresh.interval.ms=99", "acls=perhaps", "throttle.bytes=0"):
        mirror.refuses("create", "--source", source.servers, "--set", setting, code=2, text=setting.split("=")[0])
    mirror.refuses("status", code=5, text="does not exist")
    Mirror(source, target, "a.b").refuses("create", "--source", source.servers, code=2, text="a mirror's name")
    servers = source.servers
    source.nodes[1].stop()
    mirror.refuses("create", "--source", servers, code=3, text="cannot reach the source")
    check_equal(target.items("mirror", "list"), [], "the mirrors")
    source.start(1)
    mirror.create(topics="a{1,2}, b")
    mirror.refuses("create", "--source", servers, code=6, text="other settings")
    mirror.refuses("pause", "unknown", code=5, text="has no topic")
    for name in ("aa", "b", "c"):
        source.create(name)
    wait_for_value(lambda: [topic["topic"] for topic in mirror.status()["topics"]], ["aa", "b"], "the topics")


def test_schemas_tables_and_tiers(world):
    world.only_millrace()
    source, store = source_cluster(world, schema_registry_enable="true"), object_stores.directory(world)
    target = tiered.start(world, store, schema_registry_enable="true", table_url=store.url("tables"))
    mirror, theirs, ours = Mirror(source, target), Rest(source.admin_ports[1]), Rest(target.admin_ports[1])
    ids = [theirs.register(f"s{n}-value", kind) for n, kind in enumerate(('"string"', '"long"'))]
    check_equal(ours.ask("GET", "/subjects")[1], [], "the target's subjects")
    source.create("t", segment_ms=1)
    mirror.create(schemas="true")
    wait_for_value(lambda: ours.ask("GET", "/subjects")[1], ["s0-value", "s1-value"], "the copied subjects")
    check_in("read-only", str(ours.ask("POST", "/subjects/new/versions", {"schema": '"int"'})))
    configs = (
        "remote.storage.enable=true",
        "local.retention.bytes=1",
        "table.enable=true",
        "table.commit.interval.ms=100",
    )
    target.run("topic", "alter", "t", *(word for config in configs for word in ("-c", config)))
    for value in range(5):
        source.append("t", records(value), timestamp=tiered.time_at(0) + 299 * 86_400_000 + value * 10)
    wait_for(lambda: target.items("table", "status")[0]["rows"] == 5, "the table's rows", SECONDS)
    wait_for(lambda: target.local_segments(1, "t")[0] > 0, "a segment to be only in the store", SECONDS)
    target.restart(1)
    source.append("t", records("more"))
    mirror.check_same("t")
    check_equal(target.offset("t", EARLIEST), 0, "the log start")
    mirror.run("pause", "t")
    delete_records(source, "t", 2)
    mirror.is_held_by("start", "offsets 0-1 of t-0 were deleted in the source", "--accept", "unread")
    mirror.run("resume", "t")
    mirror.run("promote", "--yes")
    check_equal(target.offset("t", EARLIEST), 2, "the log start after the promotion")
    check_equal(ours.register("new", '"int"'), max(ids) + 1, "the next id")


def test_console(world):
    world.only_millrace()
    source, node = source_cluster(world), Node(world).start()
    source.create("orders")
    source.append("orders", records(1))
    node.run("mirror", "create", "old", "--source", source.servers)
    with browser() as chromium:
        console = Console(chromium, node.address, WIDE)
        console.open("/mirrors")
        console.shows(r"(?s)old.*1 mirroring")
        console.open("/mirrors/old")
        press(console, "Pause")
        console.shows(r"(?s)orders\s+paused")
        source.append("orders", records(2, 3))
        console.shows(r"2 records")
        press(console, "Verify")
        console.shows(r"(?s)The copy is behind the source.*offsets 1-2 of orders-0 are not copied")
        console.end()


def test_groups_with_members_and_colliding_names(world):
    world.only_millrace()
    first, second = source_cluster(world), target_cluster(world)
    mirror, back = Mirror(first, second), Mirror(second, first, "back")
    second.create("a_b")
    for name in ("t", "a.b"):
        first.create(name)
    first.append("t", records(1, 2))
    commit(first, "g", "t", 1)
    mirror.create()
    mirror.wait_for_state("a.b", "failed", "exists")
    wait_for_value(lambda: committed(second, "g", "t")[0], 1, "the copied offset")

    def join(cluster, topic):
        member = subprocess.Popen(["kcat", "-b", cluster.servers, "-G", "g", topic, "-q"], stderr=subprocess.DEVNULL)
        world.at_end(lambda: (member.kill(), member.wait()))
        wait_for(lambda: "Stable" in cluster.run("group", "list"), "a member", SECONDS)
        return member

    member = join(second, "a_b")
    commit(first, "g", "t", 2)
    check_in("the group g keeps other offsets for t", mirror.run("promote", "t", "--yes", code=None)[2])
    member.terminate()

    first.append("t", records("lost"))
    commit(first, "g", "t", 3)
    member = join(first, "a.b")
    words = ["--source", second.servers, "--set", "topics=t", "--yes", "--timeout", "2s"]
    back.refuses("failback", *words, code=3, text="until its members stop")
    member.terminate()
    back.wait_for_state("t", "mirroring")
    check(committed(first, "g", "t")[0] <= 2, "the group is beyond the cut")


@long_only
def test_a_node_of_the_last_release(world):
    world.only_millrace()
    released = os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release")
    source = source_cluster(world)
    # As the active controller, the earlier release would refuse with other words.
    target = target_cluster(world, 3, controllers=[1], program={3: Program(path=released)})
    mirror = Mirror(source, target)
    source.create("t")
    source.append("t", records(1))
    mirror.refuses("create", "--source", source.servers, code=6, text="upgrade or unregister node 3")
    target.restart(3, Program())
    mirror.create()
    mirror.run("promote", "--yes")
    mirror.run("delete", "--yes")
    for number in target.nodes:
        target.restart(number, Program(path=released))
    check_equal(target.append("t", records(2)), 1, "the next offset")


@long_only
def test_a_controller_of_the_last_release(world):
    world.only_millrace()
    released = os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release")
    source = source_cluster(world)
    target = target_cluster(world, 2, controllers=[2], program={2: Program(path=released)})
    Mirror(source, target).refuses("create", "--source", source.servers, code=6, text="upgrade")


if __name__ == "__main__":
    main()
