#!/usr/bin/env python3
# tests/interop/0227_mirror_protection.py: a copy is as protected as its original, and a failback destroys nothing.
"""The mirror logs in as alice where the source is to refuse it something."""

import base64
import json
import os
import re

from cluster import EARLIEST, LATEST, PASSWORD, SECONDS, wait_for_value
from harness import check, check_equal, check_in, command, long_only, main, skip, wait_for
from mirrors import (
    DAY_MS,
    FAST_RETENTION,
    Mirror,
    ago,
    commit,
    committed,
    doctor_says,
    own_configs,
    pair,
    records,
    set_aside,
    source_cluster,
    target_cluster,
)


def allow(cluster, *rules):
    for rule in rules:
        cluster.run("acl", "add", *rule.split())


def revoke(cluster, *rules):
    for rule in rules:
        cluster.run("acl", "remove", *rule.split(), "--yes")


def has_acl(cluster, user, name):
    return any({f"User:{user}", name} <= set(map(str, item.values())) for item in cluster.items("acl", "list"))


def create_as_alice(mirror, **settings):
    _, servers, _, config = mirror.source.alice()
    return mirror.create("--source-config", config, servers=servers, **settings)


def test_what_the_source_does_not_show(world):
    world.only_millrace()
    source, target = source_cluster(world, acls=True), target_cluster(world)
    mirror = Mirror(source, target)
    source.create("keys", cleanup_policy="compact")
    source.append("keys", records(1, 2))
    commit(source, "g", "keys", 1)
    allow(source, "alice describe cluster", "alice read topic:*")
    source.wait_for_acls(2)
    check_in("the copied ACLs are not enforced", create_as_alice(mirror, acls="true"))
    mirror.wait_for_warning("the copied ACLs are not enforced")
    mirror.check_same("keys")

    mirror.verify(result="different", obstacles=["configs", "acls", "groups"])
    mirror.is_held_by("configs", "does not show the configs of keys, such as cleanup.policy")
    mirror.is_held_by("acls", "not enforced", "--accept", "configs")
    mirror.is_held_by("groups", "the group g", "--accept", "configs,acls")
    check_in("the group g", mirror.give_up("configs,acls,groups", "--dry-run"))
    allow(source, "alice describe group:*", "alice describe-configs topic:*")
    mirror.give_up("acls")
    check_equal(own_configs(target, "keys")["cleanup.policy"], "compact", "the policy")
    check_equal(committed(target, "g", "keys")[0], 1, "the group's offset")

    mirror.run("delete", "--yes")
    (path,) = target.nodes[1].data.glob("__cluster_metadata-0/*.log")
    login = base64.b64encode(PASSWORD.encode()).decode()
    check(login.encode() in path.read_bytes(), "the metadata log does not have the login")
    for words in (["--print-data-log"], ["--print-data-log", "-o", "json"], ["--cluster-metadata-decoder"]):
        dumped = command([world.millrace, "log", "dump", *words, path])
        check(login not in dumped, f"log dump {words} shows the login")
        check_in("hidden", dumped, f"log dump {words}")


def test_a_named_topic_that_is_hidden(world):
    source, _, mirror = pair(world, acls=True)
    for name in ("orders", "payments"):
        source.create(name)
    allow(source, "alice read,describe-configs topic:orders", "alice describe topic:__consumer_offsets")
    allow(source, "alice describe group:*")
    source.wait_for_acls(4)
    create_as_alice(mirror, topics="orders,payments")
    mirror.is_held_by("topics", "the source's ACLs hide the topic payments")
    mirror.run("promote", "orders", "--yes")


def test_topics_wait_for_their_acls(world):
    source, target, mirror = pair(world, acls=True)
    for name in ("orders", "stays"):
        source.create(name)
    allow(source, "alice describe cluster", "alice read,describe-configs topic:*", "alice describe group:*")
    moving = ("carol read topic:orders", "carol read group:billing", "carol write transactional-id:biller")
    allow(source, "bob read topic:*", "dave read group:other", *moving)
    source.wait_for_acls(9)
    create_as_alice(mirror, acls="true")
    wait_for(lambda: has_acl(target, "bob", "*"), "the first ACLs", SECONDS)

    revoke(source, "alice describe cluster")
    mirror.wait_for_warning("cannot copy ACLs")
    allow(source, "bob read topic:salaries --deny")
    source.create("salaries")
    source.append("salaries", records("secret"))
    mirror.wait_for_warning("salaries is not copied until its ACLs are in force here")
    check("salaries" not in target.topics(), "the topic has arrived without its denial")
    check_in("cannot copy ACLs", doctor_says(target))
    mirror.is_held_by("acls", "cannot list the source's ACLs", "orders")
    source.append("stays", records("old"))  # an empty copy would continue with the new topic
    mirror.check_same("stays")
    source.run("topic", "delete", "stays", "--yes")
    source.create("stays")
    mirror.wait_for_state("stays", "failed", "recreated")
    mirror.refuses("resync", "stays", "--yes", code=6, text="ACLs are not in force")
    allow(source, "alice describe cluster")
    wait_for(lambda: "salaries" in target.topics(), "the topic", SECONDS)
    check(has_acl(target, "bob", "salaries"), "the topic has arrived without its denial")
    mirror.run("resync", "stays", "--yes")
    mirror.check_same("salaries", "stays")
    check_equal(mirror.verify()["acls"], 10, "the compared ACLs")

    mirror.run("promote", "orders", "--yes")
    revoke(source, *moving, "dave read group:other")
    wait_for(lambda: not has_acl(target, "dave", "other"), "the ACL of a user that has not moved to go", SECONDS)
    for name in ("orders", "billing", "biller"):
        check(has_acl(target, "carol", name), f"the application that has moved has lost its ACL on {name}")


def test_failback(world):
    first, second, mirror = pair(world, acls=True, **FAST_RETENTION)
    back = Mirror(second, first, "back")
    first.create("ledger", retention_ms=-1, segment_ms=DAY_MS)
    allow(first, "alice read topic:ledger", "bob read topic:ledger")
    mirror.create(configs_exclude=r"retention\.ms", topics="ledger", acls="true")
    for days in (400, 200, 0):
        first.append("ledger", records(*range(10)), timestamp=ago(days * DAY_MS))
        mirror.wait_until_copied("ledger")
    wait_for_value(lambda: second.offset("ledger", EARLIEST), 20, "the second cluster's retention")
    second.wait_for_acls(2)
    back.refuses("failback", "--source", second.servers, "--yes", code=6, text=f"failover m -b {second.servers}")
    mirror.run("failover", "--yes")
    first.append("ledger", records("lost", "too"))
    second.append("ledger", records("a", "b", "c"))
    second.run("topic", "alter", "ledger", "-c", "retention.bytes=1000000")
    second.create("local")
    revoke(second, "bob read topic:ledger")

    mistaken = Mirror(second, first, "mistaken")
    mistaken.create(topics="ledger")
    mistaken.wait_for_state("ledger", "failed", "exists")
    check_in("mirror failback", mistaken.topic("ledger")["fix"].split(". ")[0], "the first advice")
    mistaken.run("delete", "--yes")

    allow(second, "alice describe,describe-configs topic:*")
    second.wait_for_acls(3)
    _, servers, _, config = second.alice()
    words = ("--source", servers, "--source-config", config, "--yes")
    back.refuses("failback", *words, code=6, text="unknown whether ACLs must come back")
    revoke(second, "alice describe,describe-configs topic:*")

    said = back.create("--dry-run", action="failback")
    for text in ("offsets 30-31 of ledger-0 are removed", "keeps its older records", "keeps its own retention.bytes"):
        check_in(text, said)
    check_equal(re.findall(r"This ACL is removed.*(User:\w+)", said), ["User:bob"], "the revoked ACLs")
    (listed,) = json.loads(back.create("--dry-run", "-o", "json", action="failback"))["items"]
    (done,) = json.loads(back.create("--yes", "-o", "json", action="failback"))["items"]
    check_equal(done, listed | {"dryRun": False}, "the failback and its dry run")
    inherited = {"configs.exclude": r"retention\.ms", "topics": "ledger", "acls": "true"}
    check_equal({key: done["settings"].get(key) for key in inherited}, inherited, "the settings")
    back.wait_until_copied("ledger")
    wait_for_value(lambda: set_aside(first), ["lost", "too"], "the records that were set aside")
    check_equal(mirror.status()["lateOffsets"], 0, "the offsets that the first mirror lacks")

    back.verify("--full")
    back.run("promote", "--yes")
    check_equal((has_acl(first, "alice", "ledger"), has_acl(first, "bob", "ledger")), (True, False), "the ACLs")
    check("local" not in first.topics(), "a topic that the first mirror excluded was copied")
    values = first.read("ledger")
    check_equal((list(values), values[30]), (list(range(33)), b"a"), "the offsets, and the first new record")
    first.append("ledger", records("newer"))
    back.run("delete", "--yes")
    configs = own_configs(first, "ledger")
    check_equal((configs["retention.ms"], configs.get("retention.bytes", "-1")), ("-1", "-1"), "the retention")
    left = {key for key in configs if key.startswith("mirror.")}
    check(left and all(key.startswith("mirror.note.v1.reversed.") for key in left), f"the configs {left} are left")
    back.refuses("failback", "--source", second.servers, "--yes", code=6, text="has been failed back before")
    check_equal(first.offset("ledger", LATEST), 34, "the end after a repeated failback")
    mirror.refuses("failback", "--source", first.servers, "--yes", code=6, text="no stopped mirror topic")
    check_equal(mirror.status()["lateOffsets"], 0, "the offsets that came from the second cluster")


def test_failback_lists_a_compacted_partition_whole(world):
    first, second, mirror = pair(world)
    first.create("keys", cleanup_policy="compact")
    first.append("keys", records(1, 2, 3))
    mirror.create()
    mirror.check_same("keys")
    mirror.run("failover", "--yes")
    first.append("keys", records("lost"))
    back = Mirror(second, first, "back")
    check_in("offsets 0-3 of keys-0 are removed", back.create("--yes", action="failback"))
    back.check_same("keys")
    wait_for_value(lambda: set_aside(first), ["1", "2", "3", "lost"], "the records that were set aside")


def test_failback_cuts_at_a_damaged_batch(world):
    first, second, mirror = pair(world)
    first.create("t")
    first.append("t", records(1, 2, 3))
    mirror.create()
    mirror.check_same("t")
    mirror.run("failover", "--yes")
    second.append("t", records("new"))
    for value in ("damaged", "lost"):
        first.append("t", records(value))
    segment = first.nodes[1].data / f"t-0/{0:020}.log"
    with segment.open("r+b") as file:
        file.seek(segment.read_bytes().index(b"damaged"))
        file.write(b"D")
    back = Mirror(second, first, "back")
    back.create("--yes", action="failback")
    back.check_same("t")
    first.run("log", "status")


@long_only
def test_failback_waits_for_space_to_set_records_aside(world):
    world.only_millrace()
    settings = {"log.dir.min.free.bytes": 4 << 20, "metadata.log.dir": world.folder / "metadata"}
    first, second = source_cluster(world, started=False, **settings), target_cluster(world)
    disk = first.nodes[1].data
    disk.mkdir(parents=True, exist_ok=True)
    code, _, error = command(["mount", "-t", "tmpfs", "-o", "size=30m", "none", disk], code=None)
    if code != 0:
        skip(f"a file system cannot be mounted here: {error.strip()}")
    world.at_end(lambda: command(["umount", "--lazy", disk]))
    first.format_and_start()
    first.create("t")
    first.append("t", records(1, 2, 3))
    mirror = Mirror(first, second)
    mirror.create()
    mirror.check_same("t")
    mirror.run("failover", "--yes")
    first.append("t", records("lost"))
    space = os.statvfs(disk)
    (disk / "ballast").write_bytes(b"x" * (space.f_bavail * space.f_frsize - (1 << 16)))
    wait_for(lambda: "rejecting produce requests" in first.nodes[1].tail(), "the full disk", SECONDS)

    back = Mirror(second, first, "back")
    words = ["mirror", "failback", "back", "--source", second.servers, "-b", first.servers, "--yes"]
    _, _, error = command([world.millrace, *words, "--timeout", "5s"], code=None)
    check_in("waiting for disk space", error)
    check_equal(back.topic("t")["state"], "truncating", "the state without space")
    check(b"lost" in next(disk.glob("t-0/*.log")).read_bytes(), "the log keeps the record meanwhile")
    (disk / "ballast").unlink()
    back.wait_for_state("t", "mirroring")
    back.check_same("t")
    check_equal(set_aside(first), ["lost"], "the records that were set aside")


if __name__ == "__main__":
    main()
