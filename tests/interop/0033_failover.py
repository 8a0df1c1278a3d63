#!/usr/bin/env python3
# tests/interop/0033_failover.py: what must outlive a leader, who counts as gone, older controllers.
"""Deleted records stay deleted after a failover; advertised listeners for clients elsewhere mislead
no controller; a broker of ours joins a controller of an earlier Kafka."""
import importlib
import json
import re
import select
import signal
import struct
import subprocess
import time

import wire
from harness import check, check_equal, command, free_ports, long_only, main, skip, wait_for

clusters = importlib.import_module("0012_cluster")
OLDER_KAFKA = "4.2.1"
DELETE_RECORDS = 21


def test_deleted_records_stay_deleted(world):
    """A follower that lives has to delete too before the answer, or a failover brings them back."""
    # One that is fenced is not waited for.
    cluster = clusters.Cluster(world, broker_session_timeout_ms=15000)
    controller = cluster.controller()
    leader, follower = [i for i in (1, 2, 3) if i != controller]
    cluster.assign("birds", f"{leader}:{follower}")
    command(["kcat", "-P", "-b", cluster.server, "-t", "birds", "-X", "acks=all"],
            stdin="".join(f"{i}\n" for i in range(10)))
    cluster.wait_for_isr("birds", 2)
    connection = wire.Connection(cluster.node(leader).port, timeout=40)
    world.at_end(connection.socket.close)

    def ask_to_delete(offset):
        connection.request(DELETE_RECORDS, 1, wire.array([
            wire.string("birds") + wire.array([struct.pack(">iq", 0, offset)])]) +
            struct.pack(">i", 30000))

    def answer():
        """The low watermark and the error of the one partition."""
        _, reader = connection.response()
        reader.take("i")  # throttle time
        return reader.array(lambda: (reader.string(), reader.array(
            lambda: reader.take("iqh"))))[0][1][0][1:]

    def earliest(number):
        with wire.Connection(cluster.node(number).port) as other:
            return other.list_offset("birds", timestamp=-2)[2]

    started = time.monotonic()
    ask_to_delete(3)
    check_equal(answer(), (3, 0), "the answer")
    print(f"      deleted on both in {time.monotonic() - started:.2f} s")
    paused = cluster.node(follower).process
    paused.send_signal(signal.SIGSTOP)
    ask_to_delete(7)
    wait_for(lambda: earliest(leader) == 7, "the leader to have deleted")
    check(not select.select([connection.socket], [], [], 0)[0],
          "it was answered while a live follower has the records")
    paused.send_signal(signal.SIGCONT)
    check_equal(answer(), (7, 0), "the answer")
    cluster.node(leader).kill()
    wait_for(lambda: (cluster.partitions("birds") or [{"leader": -1}])[0]["leader"] == follower,
             "the follower to lead")
    wait_for(lambda: earliest(follower) >= 0, "the follower to know that it leads")
    check_equal(earliest(follower), 7, "the first record after the failover")


def misled(world, name, listener, kind=None):
    """A controller, and broker 2 that advertises `listener` first, for clients elsewhere."""
    controller = world.broker(name=f"{name}-controller")
    broker = world.broker(kind=kind, name=f"{name}-broker", started=False)
    (inner,) = free_ports(1)
    broker.settings.update({
        "process.roles": "broker", "node.id": "2",
        "listeners": f"EXTERNAL://127.0.0.1:{inner},PLAINTEXT://{broker.server}",
        "advertised.listeners": f"EXTERNAL://{listener(controller)},PLAINTEXT://{broker.server}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
                                          "EXTERNAL:PLAINTEXT",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller.controller_port}"})
    broker.write_config()
    broker.format(static=True).start(wait=False)
    wait_for(broker.ready, "the broker", 60)
    world.java("topics", "--bootstrap-server", controller.server, "--create", "--topic", "birds",
               "--replica-assignment", "2:1")

    def state():
        listing = json.loads(command(["kcat", "-b", controller.server, "-m", "3", "-L", "-J", "-t",
                                      "birds"]))
        partition = listing["topics"][0]["partitions"][0]
        return partition["leader"], len(partition["isrs"])
    wait_for(lambda: state() == (2, 2), "both to be in sync")
    return controller, broker, state


def nobody(_):
    return f"127.0.0.1:{free_ports(1)[0]}"


@long_only
def test_a_reset_connection_ends_no_session(world):
    for kind in ("millrace", "kafka"):
        controller, broker, state = misled(world, kind, nobody, kind)
        cut = subprocess.run(["ss", "-K", "-tn", "state", "established",
                              f"( sport = :{controller.controller_port} )"],
                             capture_output=True, text=True, check=False)
        if len(cut.stdout.splitlines()) < 2:
            skip("this kernel closes no connection for ss -K")
        # Longer than the grace, shorter than the session.
        end = time.monotonic() + 1.5
        while time.monotonic() < end:
            check_equal(state()[0], 2, "the leader")
        check("is down: its heartbeats stopped" not in controller.log.read_text(), controller.tail())
        broker.kill()
        controller.kill()


def test_a_dead_leader_is_missed_shortly_whoever_answers_elsewhere(world):
    world.only_millrace("it waits for its session timeout")
    for name, listener in (("nobody", nobody), ("another", lambda node: node.server)):
        controller, broker, state = misled(world, name, listener)
        # Of one that dies before that nothing can be told.
        wait_for(lambda: "broker 2 is reachable at" in controller.log.read_text(), "the controller to meet it")
        started = time.monotonic()
        broker.kill()
        wait_for(lambda: state()[0] == 1, "another leader")
        gap = time.monotonic() - started
        print(f"      missed after {gap:.2f} s")
        check(gap < 3, f"the leader was replaced after {gap:.2f} s")
        controller.kill()


@long_only
def test_a_broker_under_an_older_controller(world):
    java = world.broker(kind="kafka", name="older", started=False)
    java.release = OLDER_KAFKA
    java.format().start()
    ours = clusters.broker_only(world, "millrace", 2, [java])
    wait_for(ours.ready, "our broker", 60)
    world.java("topics", "--bootstrap-server", ours.server, "--create", "--topic", "birds",
               "--replica-assignment", "2:1")
    command(["kcat", "-P", "-b", ours.server, "-t", "birds", "-X", "acks=all"], stdin="a\nb\n")
    check_equal(command(["kcat", "-C", "-b", java.server, "-t", "birds", "-e", "-q"]).split(),
                ["a", "b"], "records")
    check(not re.search("unsupported version", java.log.read_text(), re.I), "its complaints")


if __name__ == "__main__":
    main()
