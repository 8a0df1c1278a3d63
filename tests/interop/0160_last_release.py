#!/usr/bin/env python3
# tests/interop/0160_last_release.py: three nodes are upgraded from the last release one by one, and rolled back.
"""MILLRACE_RELEASED is the path of that release's program. kcat writes to a tiered topic all the time. After each step,
every feature must have its earlier state and accept more."""

import json
import os

import groups
import tiered
from cluster import SECONDS, THIS_BUILD, Program, coordinator_partitions, set_program, wait_for_value
from group_requests import ACCEPT, acquired
from harness import Broker, check, check_equal, command, long_only, main, skip, wait_for
from record_fixtures import Record
from tiered_clients import Stream, Transactions

import plans

NODES = (1, 2, 3)


def use_tiered_topics(cluster):
    """Each node uploads a segment, and reads those that it uploaded as the other release."""
    for topic in (f"led-by-{number}" for number in NODES):
        tiered.write(cluster, topic, 1)
        tiered.wait_until_tiered(cluster, topic)
        tiered.check_records(cluster, topic)


def use_message_ids(cluster, step):
    """All earlier ids are sent again, with one new id."""
    values = [str(number) for number in range(step + 1)]
    cluster.append("once", [Record(b"key", value.encode(), ((b"id", value.encode()),)) for value in values])
    check_equal(cluster.consume("once"), values, "the de-duplicated records")


def use_groups(cluster, step):
    """Consumer groups with different coordinators, and a share group, get only the new record."""
    cluster.append("jobs", [Record(None, b"job %d" % step)])
    for group in (f"readers-{number}" for number in NODES):
        read = cluster.kcat("-G", group, "-X", "auto.offset.reset=earliest", "-c", 1, "-q", "jobs")
        check_equal(read, f"job {step}\n", f"the next record of {group}")

    def accepted():
        """A leader change ends the session, and the record is delivered again."""
        session = groups.open_session(cluster, "workers", "m1", "jobs")
        with session.link:
            ranges = [found[:2] for found in acquired(session.fetch(max_wait_ms=1000))]
            if ranges:
                check_equal(ranges, [(step, step)], "the offsets that the share group gets")
                session.close((step, step, ACCEPT))
        return groups.lags(cluster, "workers") == [0]

    wait_for_value(lambda: groups.lags(cluster, "workers"), [1], "the lag of the share group")
    wait_for(accepted, "the share group to accept the record", SECONDS)


def use_schemas_and_acls(cluster, step):
    def ids():
        return {item["subject"]: item["id"] for item in cluster.items("schema", "list")}

    schema = {"type": "fixed", "name": "f", "size": step + 1}
    cluster.run("schema", "register", f"s{step}", "-", "--type", "avro", stdin=json.dumps(schema))
    wait_for_value(ids, {f"s{number}": number + 1 for number in range(step + 1)}, "the schema ids")
    cluster.run("acl", "add", "alice", "describe", f"topic:t{step}")
    cluster.wait_for_acls(step + 1)


def use_a_plan(cluster, step):
    """The commands of both releases take turns."""
    assignment = [[NODES[(step + 1) % 3]]]
    program = cluster.world.millrace if step % 2 else os.environ["MILLRACE_RELEASED"]
    command([program, *plans.apply(cluster, assignment), "-b", cluster.servers], timeout=SECONDS)
    plans.wait_for_assignment(cluster, assignment)
    check_equal([plan["state"] for plan in plans.by_id(cluster).values()], ["done"] * (step + 1), "the plans")
    tiered.check_records(cluster, plans.TOPIC)


def upgrade_and_roll_back(world, end_node):
    released = Program(path=os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release"))
    settings = {"schema.registry.enable": "true", "min.insync.replicas": 2, **coordinator_partitions(3)}
    cluster = tiered.start(world, brokers=3, program=released, acls=True, **settings)
    for number in NODES:
        tiered.create(cluster, f"led-by-{number}", replicas=[[number, number % 3 + 1, (number + 1) % 3 + 1]])
    tiered.create(cluster, plans.TOPIC, replicas=[[1]])
    tiered.write(cluster, plans.TOPIC, 2)
    cluster.create("once", dedup_header="id", dedup_window_ms=3_600_000)
    cluster.create("jobs")
    groups.start_at_zero(cluster, "workers", "jobs")
    transactions, stream = Transactions(cluster, "transactions"), Stream(cluster, records_per_second=200)

    def use_everything(step):
        stream.wait_for_uploads()
        use_tiered_topics(cluster)
        transactions.write()
        transactions.check_with_kcat()
        for use in (use_message_ids, use_groups, use_schemas_and_acls, use_a_plan):
            use(cluster, step)

    use_everything(0)
    for step, (program, number) in enumerate(((p, n) for p in (THIS_BUILD, released) for n in NODES), 1):
        cluster.wait_until_all_in_sync()
        node = set_program(end_node(cluster.nodes[number]), program)
        cluster.start(number)
        check(os.path.samefile(f"/proc/{node.process.pid}/exe", program.path or world.millrace), "another program runs")
        cluster.wait_until_all_in_sync()
        cluster.run("leader", "elect")  # so that leaders and coordinators of both releases work together
        use_everything(step)
    transactions.check_with_java()
    stream.stop_and_check()


@long_only
def test_with_clean_stops(world):
    upgrade_and_roll_back(world, Broker.stop)


@long_only
def test_with_kills(world):
    """Each release recovers the logs of the other."""
    upgrade_and_roll_back(world, Broker.kill)


if __name__ == "__main__":
    main()
