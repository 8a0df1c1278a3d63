#!/usr/bin/env python3
# tests/interop/0224_mirror_verify.py: what `mirror verify` compares, finds and remembers.
"""Tiered copies are in 0226, and sources of Apache Kafka in 0205."""

import subprocess
import time

from cluster import LATEST, SECONDS
from coordinators import Client
from harness import check, check_equal, check_in, die_with_parent, main, wait_for
from http_api import Api
from mirrors import (
    COMPACTED,
    FAST_CLEANER,
    begin_transaction,
    change_value,
    commit,
    doctor_says,
    note,
    pair,
    records,
)
from record_fixtures import Record
from schema_registries import Rest

REREAD_MAX = 8  # a comparison that continues reads the last offsets again


def test_results_on_three_nodes(world):
    source, target, mirror = pair(world, 3, schema_registry_enable="true")
    source.create("t", 3)
    for partition in range(3):
        for value in ("first", f"middle {partition}", "last"):
            source.append("t", records(value), partition)
    source.create("paid")
    begin_transaction(world, source, "payer", "paid")
    producer = begin_transaction(world, source, "payer", "paid")  # it aborts the first
    commit(source, "g", "t", 2)
    Rest(source.admin_ports[1]).register("t-value", '"string"')
    mirror.create(schemas="true")
    mirror.wait_until_copied("t", "paid", "_schemas")
    mirror.verify(result="behind", obstacles=["transactions"])
    with Client(world, source.nodes[1]) as client:
        check_equal(client.commit("payer", producer), 0, "the commit")
        wait_for(lambda: client.stable_offset("paid") == 4, "the marker")
    mirror.wait_until_copied("paid")

    report = mirror.verify("t", "--seed", 7)
    wanted = {"name": "m", "seed": 7, "full": False, "topics": 1, "partitions": 3, "wholePartitions": 3, "records": 9}
    wanted |= {"configuredTopics": 1, "groupOffsets": 1, "acls": None, "schemaRecords": None, "findings": []}
    check_equal({key: report[key] for key in wanted}, wanted, "the report")
    check(mirror.verify("--full")["schemaRecords"] > 0, "no schema was compared")
    said = mirror.run("verify")
    for text in ("5 of 5 compared whole", "ACLs, because the mirror has acls=false", "The copy equals the source."):
        check_in(text, said)
    check_equal(mirror.status()["verification"]["result"], "equal", "the last verification in the status")
    api = Api(target.admin_ports[3])
    status, body, _ = api.ask("POST", "/mirrors/m/verify", {}, Content_Type="application/json")
    check_equal((status, body["kind"], body["items"][0]["result"]), (200, "MirrorVerification", "equal"), "the route")
    check_equal(api.ask("POST", "/mirrors/other/verify", {}, Content_Type="application/json")[0], 404, "the status")
    mirror.refuses("verify", "unknown", code=5, text="has no topic")
    mirror.refuses("verify", "--restart", code=2, text="needs --full")
    mirror.refuses("verify", "--throttle", "fast", code=2, text="is not a rate")

    mirror.run("pause", "t")
    source.append("t", records("a", "b"), 2)
    (finding,) = mirror.verify(result="behind", obstacles=["lag"])["findings"]
    check_equal((finding["topic"], finding["text"]), ("t", "offsets 3-4 of t-2 are not copied"), "the finding")
    check_in("mirror resume m", finding["fix"])
    mirror.run("resume")
    mirror.wait_until_copied("t")

    change_value(source, "t", b"middle 1", b"MIDDLE 1")
    wait_for(lambda: list(mirror.report()["obstacles"]) == ["records"], "the difference alone", SECONDS)
    check_in("t-1: the source has another record at offset 1", mirror.run("verify", code=10))
    check_in("the last verification of m found a difference", doctor_says(target))
    status, body, _ = api.ask("POST", "/mirrors/m/verify", {}, Content_Type="application/json")
    check_equal((status, body["items"][0]["result"]), (200, "different"), "the route")
    mirror.verify("paid")
    mirror.is_held_by("records", "t-1: the source has another record at offset 1")
    check_in("at offset 1", mirror.give_up("records", "--dry-run"))

    source.nodes[1].kill()
    check_equal(mirror.verify(result="unknown", obstacles=["ends"])["connected"], False, "connected")


def test_full_continues_and_restarts(world):
    source, target, mirror = pair(world)
    count = 4000
    source.create("t")
    lines = "".join(f"record {n:05}".ljust(500, "x") + "\n" for n in range(count))
    source.kcat("-P", "-t", "t", "-X", "batch.num.messages=10", stdin=lines)
    mirror.create()
    mirror.wait_until_copied("t")
    samples = mirror.verify("--seed", 1)
    check(0 < samples["records"] < count / 4 and samples["wholePartitions"] == 0, f"the samples: {samples}")
    check_equal(mirror.verify("--seed", 1)["records"], samples["records"], "the samples of the same seed")
    check_in("Add --full", mirror.run("verify"))

    words = [world.millrace, "mirror", "verify", "m", "--full", "--throttle", "20KB", "-b", target.servers]
    slow = subprocess.Popen(words, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)  # noqa: PLW1509
    world.at_end(lambda: (slow.kill(), slow.wait()))
    wait_for(lambda: int(note(target, "t", "verified") or 0) > 0, "stored progress", SECONDS)
    check(slow.poll() is None, "the throttled comparison has ended")
    slow.kill()
    target.restart(1)
    mirror.wait_until_copied("t")
    done = int(note(target, "t", "verified"))
    rest = mirror.verify("--full")
    check_equal((rest["records"], rest["wholePartitions"]), (count - done, 1), "the rest of the comparison")

    source.append("t", records(*range(100)))
    mirror.wait_until_copied("t")
    check_equal(mirror.verify("--full")["records"], 100, "the records of the next comparison")
    check(mirror.verify("--full")["records"] <= REREAD_MAX, "an unchanged log was read again")
    started = time.monotonic()
    check_equal(mirror.verify("--full", "--restart", "--throttle", "1MB")["records"], count + 100, "the records")
    check(time.monotonic() - started > 1, "2 MB were read within a second")

    change_value(source, "t", b"record 02345", b"RECORD 02345")
    wait_for(lambda: mirror.report()["result"] != "unknown", "the source", SECONDS)
    for words in (("--full", "--restart"), ("--full",), ()):
        (finding,) = mirror.verify(*words, result="different", obstacles=["records"])["findings"]
        check_in("another record at offset 2345", finding["text"])


def test_logs_cleaned_to_different_points(world):
    source, target, mirror = pair(world, **FAST_CLEANER)
    for name in ("there", "here"):
        source.create(name, **COMPACTED | {"segment_ms": None})
        for number in range(12):
            source.append(name, [Record(b"%d" % (number % 4), b"value %02d" % number)])
        source.append(name, [Record(b"0", None)])
    mirror.create(configs_exclude=r"segment\.ms")
    mirror.check_same("there", "here")
    for name, cleaned, other in (("there", source, target), ("here", target, source)):
        cleaned.run("topic", "alter", name, "-c", "segment.ms=1")

        def is_cleaned(name=name, cleaned=cleaned):
            source.append(name, [Record(b"filler", b"x")])
            return b"value 01" not in cleaned.read(name).values()

        wait_for(is_cleaned, f"the cleaner of {name}", SECONDS)
        mirror.wait_until_copied(name)
        check_equal(len(other.read(name)), other.offset(name, LATEST), "the records of the other side")
    report = mirror.verify("--full")
    check_equal((report["wholePartitions"], report["undecidedRecords"]), (2, 0), "what was decided")

    change_value(source, "here", b"value 11", b"VALUE 11")
    wait_for(lambda: mirror.report("there")["result"] == "equal", "the source", SECONDS)
    check_equal(mirror.report("here", "--full", "--restart")["result"], "different", "a key's other last value")


if __name__ == "__main__":
    main()
