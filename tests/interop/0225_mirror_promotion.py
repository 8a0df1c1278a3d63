#!/usr/bin/env python3
# tests/interop/0225_mirror_promotion.py: the obstacles of `mirror promote`, and what `--accept` gives up.
"""The obstacle `records` is in 0224, and those of a source with ACLs are in 0227."""

import contextlib
import os
import pathlib
import socket
import threading

import groups
from cluster import DEDICATED, EARLIEST, LATEST, SECONDS, wait_for_value
from coordinators import Client
from harness import check, check_equal, check_in, command, free_ports, long_only, main, wait_for
from mirrors import (
    DAY_MS,
    FAST_RETENTION,
    HOUR_MS,
    Mirror,
    ago,
    begin_transaction,
    commit,
    committed,
    doctor_says,
    pair,
    records,
    shown,
    source_cluster,
    stopped,
    target_cluster,
)
from record_fixtures import batch_of


def is_from(pid, connection):
    """Whether that process has the other end of a loopback connection."""
    with contextlib.suppress(OSError):
        ports = [f"{address[1]:04X}" for address in (connection.getpeername(), connection.getsockname())]
        rows = (line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:])
        names = {f"socket:[{row[9]}]" for row in rows if [row[1][-4:], row[2][-4:]] == ports}
        for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if os.readlink(link) in names:
                    return True
    return False


class Relay:
    """A loopback port that forwards to another. One process can be cut off."""

    def __init__(self, world, port):
        (self.port,) = free_ports(1)
        self.sockets, self.cut_pid = [socket.create_server(("127.0.0.1", self.port))], None
        threading.Thread(target=self.accept, args=(port,), daemon=True).start()
        world.at_end(lambda: self.shut(self.sockets))

    def accept(self, port):
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.sockets[0].accept()
                if self.cut_pid and is_from(self.cut_pid, near):
                    near.close()
                    continue
                try:
                    far = socket.create_connection(("127.0.0.1", port))
                except OSError:
                    near.close()
                    continue
                self.sockets += [near, far]
                for ends in ((near, far), (far, near)):
                    threading.Thread(target=self.forward, args=ends, daemon=True).start()

    def forward(self, one, other):
        with contextlib.suppress(OSError):
            while data := one.recv(1 << 16):
                other.sendall(data)
        self.shut([one, other])

    @staticmethod
    def shut(sockets):
        for one in sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)

    def cut(self, pid):
        self.cut_pid = pid
        self.shut([one for one in self.sockets[1:] if is_from(pid, one)])


def add_offset(cluster, name, producer, group, topic, offset):
    """To the producer's transaction."""
    ids = {"transactional_id": name, "producer_id": producer[0], "producer_epoch": producer[1], "group_id": group}
    topics = [{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
    with groups.connect(cluster) as link:
        link.succeed("AddOffsetsToTxn", 1, **ids)
        link.succeed("TxnOffsetCommit", 2, topics=topics, **ids)


def commit_transaction(cluster, name, producer):
    with Client(cluster.world, cluster.nodes[1]) as client:
        check_equal(client.commit(name, producer), 0, "the commit")


def test_obstacles_of_single_topics(world):
    source, target, mirror = pair(world, **FAST_RETENTION)
    for name in ("empty", "behind", "open", "short", "again", "taken"):
        source.create(name, retention_ms=-1)
    for name in ("behind", "short", "again"):
        source.append(name, records(1, 2), timestamp=ago(DAY_MS))
    begin_transaction(world, source, "open", "open")
    target.create("taken")
    mirror.create(configs_exclude=r"retention\.ms")
    mirror.check_same("empty", "behind", "open", "short", "again")
    mirror.refuses("promote", "--accept", "everything", "--yes", code=2, text="everything")

    mirror.run("pause", "empty")  # a fetch session has no news of it afterwards
    mirror.run("resume")
    check_in("would promote 1 topic without loss", mirror.run("promote", "empty", "--dry-run"))

    mirror.is_held_by("transactions", "a transaction is open in open-0", "open")
    check_in("since offset 0, so offsets 0-0 are not compared", mirror.give_up("transactions", "open"))
    target.append("open", records("ours"))
    check_equal([line.split()[-1] for line in shown(target, "open", "read_committed")], ["ours"], "the records")

    target.run("topic", "alter", "short", "-c", "retention.ms=1000")
    wait_for_value(lambda: target.offset("short", EARLIEST), 2, "the copy's own retention")
    mirror.is_held_by("start", "offsets 0-1 of short-0 were deleted here", "short")
    check_in("offsets 0-1 of short-0", mirror.give_up("start", "short"))

    source.run("topic", "delete", "again", "--yes")
    source.create("again")
    mirror.wait_for_state("again", "failed", "recreated")
    mirror.is_held_by("topics", "the topic again has failed", "again")
    check_in("another id", mirror.give_up("topics", "again"))
    check_equal(target.read("again"), {0: b"1", 1: b"2"}, "the records of the former topic")

    mirror.run("pause", "behind")
    source.append("behind", records(3, 4, 5))
    mirror.is_held_by("lag", "behind-0 ends at offset 2 here, and at 5", "behind")
    mirror.is_held_by("unread", "behind-0 is not compared", "behind", "--accept", "lag")
    said = mirror.run("promote", "behind", "--accept", "lag", "--accept", "unread", "--dry-run")
    check_in("given up (lag): offsets 2-4 of behind-0 are not copied", said)
    check("without loss" not in said, f"the dry run said {said}")
    check_equal(mirror.topic("behind")["state"], "paused", "the state after a dry run")
    mirror.give_up("lag,unread", "behind")
    check_equal(target.append("behind", records("ours")), 5, "the first offset that the source has not used")

    mirror.is_held_by("topics", "the topic taken has failed")
    said = mirror.give_up("topics,lag")  # it also looks at the topics that were stopped before
    check_in("taken", said)
    check_in("offsets 2-4 of behind-0", said)
    check_equal(target.append("empty", records("ours")), 0, "the next offset")


def test_after_a_promotion(world):
    source, target, mirror = pair(world)
    for name in ("t", "reset"):
        source.create(name)
        source.append(name, records(1))

    def producer_id(cluster, name):
        with Client(world, cluster.nodes[1]) as client:
            client.coordinator(name, 1)
            return wait_for(lambda: client.init_producer(name), "a producer id")[0]

    producer_id(target, "early")
    theirs = [producer_id(source, f"moves {number}") for number in range(3)]
    mirror.create()
    mirror.check_same("t", "reset")
    check(producer_id(target, "new") > max(theirs), "a new producer may get the id of one that moves")

    for words in (
        ("topic", "trim", "t", "--before", "latest", "--yes"),
        ("produce", "t"),
        ("topic", "add-partitions", "t", "--to", 2),
    ):
        code, output, error = target.run(*words, stdin="x\n", code=None)
        said = output + error
        check(code != 0 and "the mirror m" in said, f"{words} gave {code}: {said}")
        check_in("mirror", said.rpartition("fix:")[2], f"the advice of {words}")
        check("fix:" in said and "compact" not in said and "metadata records" not in said, f"{words} said {said}")

    mirror.run("promote", "reset", "--yes")
    target.run("topic", "delete", "reset", "--yes")
    source.create("later")
    mirror.wait_for_state("later", "mirroring")
    check("reset" not in target.topics(), "a deleted topic has returned")
    target.create("reset")
    check_equal(target.append("reset", records("ours")), 0, "the first offset of the new topic")

    mirror.run("promote", "--yes")
    check_equal(mirror.status()["lateOffsets"], 0, "the offsets after the stop")
    source.append("t", records("late", "too"))
    check_in("2 offsets of stopped topics", mirror.run("status", code=10))
    check_in("the source of m has 2 offsets that its stopped topics lack", doctor_says(target))
    mirror.verify("t", result="different", obstacles=["lag"])
    code, _, error = mirror.run("delete", "--yes", code=None)
    check_equal(code, 0, "the exit code of delete")
    check_in("warning: t: the source has 2 offsets after the end of the copy", error)


def test_offsets_in_transactions(world):
    source, target, mirror = pair(world)
    for name in ("in", "next", "out"):
        source.create(name)
    for name in ("in", "next"):
        source.append(name, records(*range(10)))
        commit(source, "job", name, 2)
    producer = begin_transaction(world, source, "job", "out")
    add_offset(source, "job", producer, "job", "in", 10)
    mirror.create()
    mirror.is_held_by("groups", "the group job has offsets for in in an open transaction", "in")
    commit_transaction(source, "job", producer)
    mirror.run("promote", "in", "--yes")
    check_equal(committed(target, "job", "in")[0], 10, "the transaction's offset")

    # The input's offset must not arrive before the output, which a failover would lose.
    mirror.wait_until_copied("out")
    mirror.run("pause", "out")
    producer = begin_transaction(world, source, "job", "out")
    add_offset(source, "job", producer, "job", "next", 10)
    commit_transaction(source, "job", producer)
    wait_for_value(lambda: committed(source, "job", "next")[0], 10, "the source's offset")
    mirror.wait_for_warning("group offsets wait until the transactions of out-0 are copied")
    mirror.run("failover", "--yes")
    check_equal(committed(target, "job", "next")[0], 2, "the offset of input whose output is lost")


def test_offsets_wait_for_the_first_transaction(world):
    source, target, mirror = pair(world)
    for name in ("in", "out", "plain", "alone"):
        source.create(name)
        source.append(name, records(*range(10)))
    mirror.create()
    mirror.check_same("in", "out", "plain")
    mirror.run("pause", "out", "plain")
    source.append("plain", records("behind"))
    commit(source, "job", "in", 2)
    wait_for_value(lambda: committed(target, "job", "in")[0], 2, "an offset beside a topic without transactions")
    producer = begin_transaction(world, source, "job", "out")
    add_offset(source, "job", producer, "job", "in", 10)
    commit_transaction(source, "job", producer)
    wait_for_value(lambda: committed(source, "job", "in")[0], 10, "the source's offset")
    mirror.wait_for_warning("group offsets wait until the transactions of out-0 are copied")
    check_equal(committed(target, "job", "in")[0], 2, "the offset of input whose output is not copied")
    commit(source, "other", "alone", 5)
    mirror.run("promote", "alone", "--yes")
    offsets = committed(target, "other", "alone")[0], committed(target, "job", "in")[0]
    check_equal(offsets, (5, 2), "the offsets for a promoted topic, and for another")
    mirror.run("resume")
    wait_for_value(lambda: committed(target, "job", "in")[0], 10, "the offset after its output")


def test_a_hole_is_filled_from_the_source(world):
    source, target, mirror = pair(world, log_scrub_interval_ms=500)
    source.create("t", segment_ms=HOUR_MS)
    mirror.create()
    for part in range(4):
        source.append("t", records(*range(part * 20, part * 20 + 20)), timestamp=ago(DAY_MS - part * 2 * HOUR_MS))
        mirror.wait_until_copied("t")
    mirror.run("pause")
    with stopped(target) as data:
        os.truncate(data / f"t-0/{20:020}.log", 0)
    wait_for(lambda: target.run("log", "status", code=None)[0] == 10, "the hole to be known", SECONDS)
    check_in("t-0 is damaged here from offset 20", mirror.run("verify", code=10))
    mirror.is_held_by("records", "t-0 is damaged", "--accept", "unread")
    mirror.run("resume")
    mirror.run("promote", "--yes")
    mirror.check_same("t")
    target.run("log", "status")


@long_only
def test_a_broker_of_the_source_is_away(world):
    world.only_millrace()
    source = source_cluster(world, 2, controllers=DEDICATED, **{"offsets.topic.replication.factor": 1})
    target = target_cluster(world)
    mirror, away = Mirror(source, target), groups.coordinator(source, "moved")
    stays = 3 - away
    source.create("t", 1, [[stays]])
    source.create("leaderless", 1, [[away]])
    source.append("t", records(*range(100)))
    for name in ("waits", "given"):
        source.create(name, 1, [[stays, away]], min_insync_replicas=2)
        source.append(name, records(1, 2))
    commit(source, "moved", "t", 10)
    mirror.create()
    wait_for_value(lambda: committed(target, "moved", "t")[0], 10, "the copied offset")
    mirror.run("promote", "--dry-run")
    commit(target, "moved", "t", 90)

    with stopped(source, away):
        for name in ("waits", "given"):
            source.wait_until_in_sync(name, [stays])
            source.ask_leader(name, 0, lambda c, n=name: c.produce(n, batch_of(records(3, 4, 5)), acks=1))
            check_equal(source.offset(name, LATEST), 2, "the source's high watermark")
        mirror.is_held_by("groups", "a group coordinator of the source is away", "t")
        mirror.is_held_by("ends", "does not report the end of leaderless-0", "leaderless", code=3)
        mirror.is_held_by("ends", "no second broker of the source confirms the leader of waits-0", "waits")
        mirror.is_held_by("uncommitted", "offsets 2-4 of waits-0 above its high watermark", "waits", "--accept", "ends")
        check_in("offsets 2-4 of given-0", mirror.give_up("ends,uncommitted,groups", "given"))
        check_equal(target.append("given", records("ours")), 5, "the first offset that the source has not used")

    commit(source, "other", "t", 1)
    wait_for_value(lambda: committed(target, "other", "t")[0], 1, "the next copy of the offsets")
    check_in("the group moved keeps other offsets", mirror.run("promote", "t", "waits", "--yes", code=None)[2])
    check_equal(committed(target, "moved", "t")[0], 90, "the offset of the group that has moved")
    check_equal(mirror.topic("waits")["state"], "stopped", "the state")
    check_equal(len(target.read("waits")), 5, "the number of acknowledged records")


def test_a_deposed_leader(world):
    """It has lost its way to the controller, and answers clients with its old metadata and its old log end."""
    world.only_millrace()
    settings = {"controllers": DEDICATED, "static_quorum": True, "broker.session.timeout.ms": 3000}
    source = source_cluster(world, 2, started=False, **settings)
    relay = Relay(world, source.voters[DEDICATED[0]].controller_port)
    voters = {"controller.quorum.voters": f"{DEDICATED[0]}@127.0.0.1:{relay.port}"}
    advertised = {"advertised.listeners": f"CONTROLLER://127.0.0.1:{relay.port}"}
    for number, own in {1: voters, 2: voters, DEDICATED[0]: voters | advertised}.items():
        source.by_node[number] = own
        source.write_config(number)
    source.format_and_start()
    source.create("t", 1, [[2, 1]])
    source.append("t", records(*range(10)))
    target = target_cluster(world)
    mirror = Mirror(source, target)
    mirror.create(servers=source.nodes[2].server)
    mirror.check_same("t")

    relay.cut(source.nodes[2].process.pid)
    wait_for_value(lambda: source.partitions("t", 1)[0][0], 1, "the new leader")
    source.append("t", records(*range(50)))
    check_equal(source.partitions("t", 2)[0][0], 2, "the leader that the deposed one names")
    words = ["mirror", "promote", "m", "--dry-run", "--timeout", "5s", "-b", target.servers]
    code = command([world.millrace, *words], code=None)[0]
    check(code != 0 or target.offset("t", LATEST) == 60, "the deposed leader's end was taken for the source's")
    wait_for_value(lambda: target.offset("t", LATEST), 60, "the new leader's records")


if __name__ == "__main__":
    main()
