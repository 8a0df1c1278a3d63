#!/usr/bin/env python3
# tests/interop/0181_moves_unnoticed.py: producers do not notice a change of leader, epoch or replicas.
"""A gate between the brokers and the controller decides which broker learns of a change last. Long polls and back-offs
last longer here than a produce request may, so a request that waits for one fails with REQUEST_TIMED_OUT.

MILLRACE_RELEASED is the path of an earlier release's program."""

import concurrent.futures
import contextlib
import os
import re
import socket
import struct
import threading

from cluster import APACHE_KAFKA, CONTROLLER_ID, DEDICATED, QUICK, SECONDS, THIS_BUILD, Cluster, Program
from harness import check, check_equal, long_only, main, skip, wait_for

import wire

ALTER_PARTITION_REASSIGNMENTS, BROKER_HEARTBEAT = 45, 63
KEPT_REPLICA = re.compile(rb"\x82\x9b\x01\x19\x01(.{16})", re.S)  # tag 19842 with one topic id
LONG_MS = 100_000
SETTINGS = {
    **QUICK,
    "shards": 1,  # so that one long poll of each follower is open at each leader
    "replica.fetch.wait.max.ms": LONG_MS,
    "replica.fetch.backoff.ms": LONG_MS,
    "replica.lag.time.max.ms": 2 * LONG_MS,
    "replica.socket.timeout.ms": 2 * LONG_MS,
    "broker.session.timeout.ms": LONG_MS,  # a paused follower stays in the ISR
}
RECORD = wire.batch([b"value"])


class Gate:
    """Forwards connections to the controller, and can hold back the metadata of one broker."""

    def __init__(self, port):
        self._server = socket.create_server(("127.0.0.1", 0))
        self.port, self._target = self._server.getsockname()[1], port
        self._held, self._changed = None, threading.Condition()
        self._confirming, self.confirmed = None, set()
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            near, requests = self._server.accept()[0], bytearray()
            try:
                far = socket.create_connection(("127.0.0.1", self._target))
            except OSError:
                near.close()
                continue
            for ends in ((near, far, requests, False), (far, near, requests, True)):
                threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source, target, requests, of_responses):
        with contextlib.suppress(OSError), target:
            while data := source.recv(1 << 20):
                if of_responses:
                    with self._changed:
                        self._changed.wait_for(lambda seen=requests: self._held is None or self._held not in seen)
                elif len(requests) < 1000:
                    requests += data
                if not of_responses:
                    self._note_confirmation(data)
                target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def _note_confirmation(self, request):
        if request[4:6] != struct.pack(">h", BROKER_HEARTBEAT) or not (kept := KEPT_REPLICA.search(request)):
            return
        (broker,) = struct.unpack_from(">i", request, 15 + struct.unpack_from(">h", request, 12)[0])
        if broker == self._confirming and (broker, kept[1]) not in self.confirmed:
            self._held = f"raft-client-{broker}".encode()
        self.confirmed.add((broker, kept[1]))

    @contextlib.contextmanager
    def holding(self, broker, after_confirmation=False):
        """A replica that stays must hear of a lower replication factor, and confirm it, before the move can end."""
        if after_confirmation:
            self._confirming = broker
        else:
            self._held = f"raft-client-{broker}".encode()
        try:
            yield
        finally:
            with self._changed:
                self._held = self._confirming = None
                self._changed.notify_all()


class Moves:
    """Broker 1 leads each new topic and loses it or a follower. Broker 3 has long polls open at brokers 1 and 2."""

    def __init__(self, world, programs=None):
        world.only_millrace()
        self.cluster = cluster = Cluster(
            world, controllers=DEDICATED, static_quorum=True, program=programs, started=False, **SETTINGS
        )
        self.gate = Gate(cluster.node(CONTROLLER_ID).controller_port)
        address = f"127.0.0.1:{self.gate.port}"
        cluster.settings["controller.quorum.voters"] = f"{CONTROLLER_ID}@{address}"
        cluster.by_node[CONTROLLER_ID] = {"advertised.listeners": f"CONTROLLER://{address}"}
        for number in (n for n, program in (programs or {}).items() if program == APACHE_KAFKA):
            # Kafka backs off when a topic is new, and nothing ends a long poll between two of its brokers.
            cluster.by_node[number] = {"replica.fetch.backoff.ms": None}
            cluster.by_node[number] |= {} if number == 3 else {"replica.fetch.wait.max.ms": None}
        for number in cluster.voters | cluster.nodes:
            cluster.write_config(number)
        cluster.format_and_start()
        self.pool, self.count = concurrent.futures.ThreadPoolExecutor(), 0
        self.programs = programs or {}

    def holding_the_end(self, broker):
        return self.gate.holding(broker, after_confirmation=self.programs.get(broker, THIS_BUILD) == THIS_BUILD)

    def idle(self, *replicas):
        """A new topic with these replicas for its partitions, and a committed record in each."""
        self.count += 1
        topic = f"t{self.count}"
        self.cluster.create(topic, replicas=list(replicas), min_insync_replicas=2)
        for partition in range(len(replicas)):
            self.cluster.produce(topic, RECORD, partition)
        return topic

    def reassign(self, topic, replicas, known_to):
        """The request goes to one broker, because commands also ask those that are paused or held back."""
        partition = struct.pack(f">bib{len(replicas)}ib", 2, 0, len(replicas) + 1, *replicas, 0)
        body = struct.pack(">ibb", 30_000, 2, len(topic) + 1) + topic.encode() + partition + bytes(2)
        with wire.Connection(self.cluster.nodes[min(known_to, default=1)].port, SECONDS) as connection:
            connection.ask(ALTER_PARTITION_REASSIGNMENTS, 0, body, header=2)
        for number in known_to:
            wait_for(lambda n=number: self.cluster.partitions(topic, n)[0][1] == replicas, "the move", SECONDS)

    def produce(self, topic, number):
        with wire.Connection(self.cluster.nodes[number].port, SECONDS) as connection:
            return connection.produce(topic, RECORD, acks=-1)[:2]

    def waiting_produce(self, topic, number):
        """Returns the future of (error, offset) when the broker has the record."""
        with wire.Connection(self.cluster.nodes[number].port) as connection:
            wait_for(lambda: connection.list_offset(topic)[0] in (0, 5), f"broker {number} to lead", SECONDS)
        segment = self.cluster.nodes[number].data / f"{topic}-0" / f"{0:020}.log"
        size = segment.stat().st_size
        result = self.pool.submit(self.produce, topic, number)
        wait_for(lambda: result.done() or segment.stat().st_size > size, "the append", SECONDS)
        return result

    def follower_hears_last(self, replicas):
        topic = self.idle([1, 2, 3])
        with self.holding_the_end(3):
            self.reassign(topic, replicas, known_to=(1, 2))
            result = self.waiting_produce(topic, replicas[0])
        check_equal(result.result(), (0, 1), f"the first request after the move to {replicas}")

    def leader_hears_last(self, replicas):
        leader = replicas[0]
        topic = self.idle([1, 2, 3])
        with self.holding_the_end(leader):
            self.reassign(topic, replicas, known_to={1, 2, 3} - {leader})
        wait_for(lambda: self.cluster.partitions(topic, leader)[0][1] == replicas, "the leader to know", SECONDS)
        check_equal(self.waiting_produce(topic, leader).result(), (0, 1), f"the first request on {replicas}")

    def in_every_order(self):
        self.idle([1, 3], [2, 3])
        for replicas in ([1, 3], [2, 3]):
            self.follower_hears_last(replicas)
            self.leader_hears_last(replicas)


def test_every_order(world):
    Moves(world).in_every_order()


def test_a_leader_that_stays_answers_its_waiting_request(world):
    moves = Moves(world)
    topic = moves.idle([1, 2, 3])
    with moves.cluster.paused(3):
        result = moves.waiting_produce(topic, 1)
        moves.reassign(topic, [1, 2], known_to=(1, 2))
        check_equal(result.result(), (0, 1), "the request that waited for the removed follower")
    check_equal(len(moves.cluster.read(topic)), 2, "the number of records")

    topic = moves.idle([1, 2, 3])
    with contextlib.ExitStack() as stack:
        with moves.gate.holding(2):
            moves.reassign(topic, [2, 3], known_to=())
            wait_for(lambda: 3 in dict(moves.gate.confirmed), "broker 3 to confirm", SECONDS)
            stack.enter_context(moves.cluster.paused(3))
            result = moves.waiting_produce(topic, 1)
        check_equal(result.result()[0], 6, "NOT_LEADER_OR_FOLLOWER from the broker that lost the replica")


def test_a_new_leader_keeps_a_request_until_it_knows(world):
    """It does so for a second after the old leader told it, which a busy machine can miss."""
    moves = Moves(world)

    def attempt():
        topic = moves.idle([1, 2, 3])
        with moves.holding_the_end(2):
            moves.reassign(topic, [2, 3], known_to=(1, 3))
            result = moves.pool.submit(moves.produce, topic, 2)
            refused_at_once = concurrent.futures.wait([result], timeout=0.1).done
        return not refused_at_once and result.result() == (0, 1)

    check(any(attempt() for _ in range(10)), "a request that came before the metadata succeeded")


def mixed(world, other, numbers):
    Moves(world, {number: other if number in numbers else THIS_BUILD for number in (1, 2, 3)}).in_every_order()


def released():
    return Program(path=os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release"))


@long_only
def test_kafka_follows(world):
    mixed(world, APACHE_KAFKA, (3,))


@long_only
def test_kafka_leads(world):
    mixed(world, APACHE_KAFKA, (1, 2))


@long_only
def test_an_earlier_release_follows(world):
    mixed(world, released(), (3,))


@long_only
def test_an_earlier_release_leads(world):
    mixed(world, released(), (1, 2))


if __name__ == "__main__":
    main()
