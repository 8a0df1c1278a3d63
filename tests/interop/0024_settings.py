#!/usr/bin/env python3
# tests/interop/0024_settings.py: settings of a node and its topics do what they say, as in Kafka.
"""Listeners, directories, limits of connections, flushing, preallocation, retention, dynamic changes."""
import os
import re
import socket
import struct
import time

import wire
from harness import check, check_equal, check_in, command, free_ports, long_only, main, skip, wait_for

SEGMENT = 1 << 20


def batch(value):
    return wire.batch([value])


def produced(connection, topic, records, partition=0):
    """Produces as a client does: again while the partition has no leader yet."""
    def answer():
        error, offset, _, text = connection.produce(topic, records, partition)
        check(error in (0, 3, 5, 6), f"produce: {error} {text}")
        return error == 0 and (offset,)
    return wait_for(answer, f"{topic} to take records")[0]


def alter(world, broker, kind, name, *settings):
    world.java("configs", "--bootstrap-server", broker.server, "--alter", "--entity-type", kind,
               *(["--entity-name", name] if name else ["--entity-default"]), "--add-config", ",".join(settings))


def checkpoint(broker, file, topic, partition=0):
    """The offset that a checkpoint file of the log directory has for a partition."""
    path = broker.data / file
    rows = [line.split() for line in path.read_text().splitlines()[2:]] if path.exists() else []
    return next((int(row[2]) for row in rows if row[:2] == [topic, str(partition)]), None)


def test_topics_that_make_themselves(world):
    broker = world.broker(num_partitions=3)
    with wire.Connection(broker.port) as connection:
        check_equal(connection.metadata(["quiet"])["topics"]["quiet"][0], 3, "without being asked for")
        check(connection.metadata(["birds"], create=True)["topics"]["birds"][0] in (3, 5), "first answer")
        wait_for(lambda: len(connection.metadata(["birds"], create=True)["topics"]["birds"][1]) == 3, "three partitions")
        check_equal(connection.metadata(["a/b"], create=True)["topics"]["a/b"][0], 17, "a bad name")
        check_equal(sorted(connection.metadata(None)["topics"]), ["birds"], "topics")
    broker.stop()
    broker.settings["auto.create.topics.enable"] = "false"
    broker.write_config()
    broker.start()
    with wire.Connection(broker.port) as connection:
        check_equal(connection.metadata(["more"], create=True)["topics"]["more"][0], 3, "switched off")


def test_every_listener_tells_its_own_address(world):
    broker = world.broker(started=False)
    inner, outer = broker.port, free_ports(1)[0]
    broker.settings.update({
        "listeners": f"PLAINTEXT://127.0.0.1:{inner},OUTER://127.0.0.1:{outer},CONTROLLER://127.0.0.1:{broker.controller_port}",
        "advertised.listeners": f"PLAINTEXT://127.0.0.1:{inner},OUTER://broker.example:19092",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OUTER:PLAINTEXT,CONTROLLER:PLAINTEXT"})
    broker.write_config()
    broker.format().start()
    for port, told in ((inner, ("127.0.0.1", inner)), (outer, ("broker.example", 19092))):
        with wire.Connection(port) as connection:
            check_equal(connection.metadata([])["brokers"][0][1:3], told, f"the address told on {port}")


def test_listeners_without_a_host_are_told_with_the_machines_name(world):
    broker = world.broker(started=False)
    broker.settings["listeners"] = f"PLAINTEXT://:{broker.port},CONTROLLER://:{broker.controller_port}"
    del broker.settings["advertised.listeners"]
    broker.write_config()
    broker.format().start()
    with wire.Connection(broker.port) as connection:
        host, port = connection.metadata([])["brokers"][0][1:3]
    check(host not in ("", "0.0.0.0"), f"the host told to clients: {host!r}")
    check_equal(port, broker.port, "the port told to clients")
    socket.create_connection((host, port), 10).close()
    wait_for(lambda: f"CONTROLLER://{host}:{broker.controller_port}" in world.java(
        "metadata-quorum", "--bootstrap-server", broker.server, "describe", "--status"), "the voter's endpoint")


def test_topics_spread_over_directories(world):
    broker = world.broker(started=False)
    dirs = [broker.directory / name for name in ("one", "two", "three")]
    broker.settings["log.dirs"] = ",".join(map(str, dirs))
    broker.write_config()
    broker.format().start()

    def folders():
        return [sorted(f.name for f in d.glob("birds-*")) for d in dirs]
    with wire.Connection(broker.port) as connection:
        check_equal(connection.create_topic("birds", 6)[0], 0, "create")
        for partition in range(6):
            produced(connection, "birds", batch(b"v%d" % partition), partition)
    before = folders()
    check_equal([len(names) for names in before], [2, 2, 2], "partitions in each directory")
    broker.kill().start()
    check_equal(folders(), before, "directories after a restart")
    with wire.Connection(broker.port) as connection:
        for partition in range(6):
            check(b"v%d" % partition in connection.fetch("birds", 0, partition)[2], f"record of {partition}")


def test_any_number_of_shards_serves_the_same_data(world):
    """Which thread has a partition may change with every start; what is in it may not."""
    partitions = 7
    broker = world.broker(shards=3)
    written = [[] for _ in range(partitions)]
    with wire.Connection(broker.port) as connection:
        check_equal(connection.create_topic("birds", partitions)[0], 0, "create")
    for start, shards in enumerate((3, 1, 4, 2)):
        if start > 0:
            broker.settings["shards"] = str(shards)
            broker.write_config()
            broker.start()
        connections = [wire.Connection(broker.port) for _ in range(shards)]  # one to each
        for number, connection in enumerate(connections):
            for partition, values in enumerate(written):
                values.append(b"start %d, connection %d, partition %d." % (start, number, partition))
                produced(connection, "birds", batch(values[-1]), partition)
        for connection in connections:
            for partition, values in enumerate(written):
                found = connection.fetch("birds", 0, partition)[2]
                check_equal([value for value in values if value not in found], [], f"missing in {partition}")
            connection.socket.close()
        # Offsets of the group are where it left them, whoever coordinates it.
        read = command(["kcat", "-b", broker.server, "-m", "20", "-G", "readers", "-q", "-e",
                        "-X", "auto.offset.reset=earliest", "birds"])
        check_equal(len(read.splitlines()), shards * partitions, f"lines that start {start} adds")
        if start % 2 == 0:
            broker.kill()
        else:
            broker.stop()


def test_limits_of_connections(world):
    broker = world.broker(connections_max_idle_ms=1500, max_connections_per_ip=3)
    with wire.Connection(broker.port) as idle, wire.Connection(broker.port) as busy:
        idle.metadata([])
        end = time.monotonic() + 30
        idle.socket.settimeout(0.2)
        closed = False
        while not closed and time.monotonic() < end:
            check_equal(len(busy.metadata([])["brokers"]), 1, "the busy connection")
            try:
                closed = idle.socket.recv(1) == b""
            except TimeoutError:
                pass
        check(closed, "an idle connection stays open")

        def served():
            """The idle one is closed a moment before it counts no more."""
            other = wire.Connection(broker.port)
            try:
                other.metadata([])
            except (OSError, wire.Closed):
                other.socket.close()
                return None
            return other
        others = [wait_for(served, "a connection in place of the idle one") for _ in range(2)]
        with wire.Connection(broker.port) as one_more:
            check(one_more.closed(), "the fourth of an address is not closed")
        check_equal(len(busy.metadata([])["brokers"]), 1, "the busy connection")
        for other in others:
            other.socket.close()


def test_a_listeners_own_limit_changes_while_the_node_runs(world):
    broker = world.broker(started=False)
    second = free_ports(1)[0]
    for key in ("listeners", "advertised.listeners"):
        broker.settings[key] += f",SECOND://127.0.0.1:{second}"
    broker.settings["listener.security.protocol.map"] += ",SECOND:PLAINTEXT"
    broker.write_config()
    broker.format().start()

    def held_back():
        """Whether a second connection is not served while there is a first."""
        with wire.Connection(second) as one, wire.Connection(second) as two, wire.Connection(broker.port) as other:
            one.metadata([])
            two.request(18, 0, b"")
            for _ in range(20):
                other.metadata([])
            two.socket.setblocking(False)
            try:
                return not two.socket.recv(1)
            except BlockingIOError:
                return True
    wait_for(lambda: not held_back(), "two connections to be served before anybody set a limit")
    alter(world, broker, "brokers", "1", "listener.name.second.max.connections=1")
    wait_for(held_back, "the limit to hold")
    alter(world, broker, "brokers", "1", "listener.name.second.max.connections=5")
    wait_for(lambda: not held_back(), "the raised limit")
    code, out, err = world.java("configs", "--bootstrap-server", broker.server, "--alter", "--entity-type", "brokers", "--entity-name", "1",
                                "--add-config", "listener.name.second.max.connections=0", code=None)
    check(code != 0, "a limit of 0 is taken")
    check_in("Invalid max.connections 0", out + err)


def test_levels_of_loggers_change_while_the_node_runs(world):
    broker = world.broker()
    name = "net" if broker.kind == "millrace" else "kafka.server.KafkaApis"

    def levels():
        text = world.java("configs", "--bootstrap-server", broker.server, "--describe", "--entity-type", "broker-loggers", "--entity-name", "1")
        return dict(re.findall(r"^\s*(\S+?)=(\w+) ", text, re.M))

    def change(*arguments, code=0):
        return world.java("configs", "--bootstrap-server", broker.server, "--alter", "--entity-type", "broker-loggers",
                          "--entity-name", "1", *arguments, code=code)
    before = levels()
    check(len(before) > 5 and name in before, f"loggers: {before}")
    change("--add-config", f"root=ERROR,{name}=DEBUG")
    after = levels()
    check_equal([after["root"], after[name]], ["ERROR", "DEBUG"], "levels")
    change("--delete-config", name)
    check_equal(levels()[name], "ERROR", "the level of a logger without its own")
    for wrong in ("root=LOUD", "no.such.logger=INFO"):
        check(change("--add-config", wrong, code=None)[0] != 0, f"{wrong} is taken")


def test_requests_above_the_queued_bytes_are_served_one_by_one(world):
    broker = world.broker(queued_max_request_bytes=1_000_000, socket_request_max_bytes=1_000_000)
    with wire.Connection(broker.port) as first:
        check_equal(first.create_topic("birds", configs=[("max.message.bytes", "3000000")])[0], 0, "create")
        produced(first, "birds", batch(b"x"))
        clients = [wire.Connection(broker.port) for _ in range(6)]
        records = batch(bytes(800_000))
        part = struct.pack(">ii", 0, len(records)) + records
        body = wire.nullable(None) + struct.pack(">hi", 1, 30000) + wire.array([wire.string("birds") + wire.array([part])])
        for client in clients:
            client.request(wire.PRODUCE, 8, body)
        for client in clients:
            client.response()
            client.socket.close()
        check_equal(first.list_offset("birds")[2], 7, "the end")


def test_flushing_by_time_and_count(world):
    """What is flushed is below the recovery point, which both brokers write down."""
    broker = world.broker(log_initial_task_delay_ms=200, log_flush_offset_checkpoint_interval_ms=200, log_flush_scheduler_interval_ms=100,
                          log_flush_interval_ms=3_600_000)
    with wire.Connection(broker.port) as connection:
        for topic, config in (("never", None), ("timed", ("flush.ms", "300")), ("counted", ("flush.messages", "5"))):
            check_equal(connection.create_topic(topic, configs=[config] if config else [])[0], 0, "create")
        for topic in ("never", "timed", "counted"):
            for _ in range(7):
                produced(connection, topic, batch(b"x"))
        wait_for(lambda: checkpoint(broker, "recovery-point-offset-checkpoint", "timed") == 7, "flush.ms")
        wait_for(lambda: checkpoint(broker, "recovery-point-offset-checkpoint", "counted") in (5, 6), "flush.messages")
        check_equal(checkpoint(broker, "recovery-point-offset-checkpoint", "never"), 0, "neither")
        alter(world, broker, "topics", "never", "flush.ms=100")
        wait_for(lambda: checkpoint(broker, "recovery-point-offset-checkpoint", "never") == 7, "flush.ms set later")


def test_preallocated_segments(world):
    broker = world.broker()
    with wire.Connection(broker.port) as connection:
        check_equal(connection.create_topic("birds", configs=[("preallocate", "true"), ("segment.bytes", str(SEGMENT))])[0], 0, "create")
        for i in range(5):
            produced(connection, "birds", batch(b"before%d" % i + bytes(300_000)))
    files = sorted((broker.data / "birds-0").glob("*.log"))
    check_equal([f.stat().st_size > 900_000 for f in files], [True, True], "sizes of a sealed and the active segment")
    check_equal(files[-1].stat().st_size, SEGMENT, "size of the active segment")
    for leave in (broker.kill, broker.stop):
        leave()
        broker.start()
        with wire.Connection(broker.port) as connection:
            end = connection.list_offset("birds")[2]
            check_equal(produced(connection, "birds", batch(b"after")), end, "the next offset")
            check(b"before4" in connection.fetch("birds", 4)[2], "an old record")
            check(b"after" in connection.fetch("birds", end)[2], "a new record")
    check_equal(end, 6, "the end")


def test_retention_follows_its_settings(world):
    broker = world.broker(log_retention_check_interval_ms=200, log_initial_task_delay_ms=200,
                          log_segment_delete_delay_ms=100)
    with wire.Connection(broker.port) as connection:
        records = batch(bytes(400_000))
        for topic in ("sized", "timed", "kept"):
            check_equal(connection.create_topic(topic, configs=[("segment.bytes", str(SEGMENT))])[0], 0, "create")
            for _ in range(12):
                produced(connection, topic, records)
        check_equal([connection.list_offset(t, timestamp=-2)[2] for t in ("sized", "timed", "kept")], [0, 0, 0], "starts")
        alter(world, broker, "topics", "sized", "retention.bytes=2000000")
        wait_for(lambda: connection.list_offset("sized", timestamp=-2)[2] == 6, "retention.bytes")
        wait_for(lambda: len(list((broker.data / "sized-0").glob("*.log*"))) == 3, "files to be deleted")
        alter(world, broker, "topics", "timed", "retention.ms=1")
        wait_for(lambda: connection.list_offset("timed", timestamp=-2)[2] == 12, "retention.ms")
        check_equal(connection.list_offset("kept", timestamp=-2)[2], 0, "the start of the third")
        # The cluster's default moves those that have no value of their own.
        alter(world, broker, "brokers", "", "log.retention.ms=1")
        wait_for(lambda: connection.list_offset("kept", timestamp=-2)[2] == 12, "log.retention.ms")


@long_only
def test_the_page_cache_keeps_what_its_bound_allows(world):
    """What left it comes from the device again, also where no index is in memory."""
    bound, values = 8 << 20, [bytes([65 + i % 26]) * 1_000_000 for i in range(48)]
    broker = world.broker(log_cache_bytes=bound, log_segment_bytes=16 << 20)
    if command(["stat", "-f", "-c", "%T", broker.data]).strip() in ("tmpfs", "ramfs"):
        skip("the data directory is in memory, which has no page cache to bound")
    logs = broker.data / "birds-0"

    def cached():
        return sum(int(line) for line in command(["fincore", "-b", "-n", "-o", "RES", *logs.glob("*.log")]).split())

    with wire.Connection(broker.port) as connection:
        check_equal(connection.create_topic("birds")[0], 0, "create")
        for value in values:
            produced(connection, "birds", batch(value))
        filler = batch(b"x" * 1_000_000)  # its checksum takes Python long

        def few_pages():  # a stretch leaves when the device has it, and the next one comes
            values.append(b"x" * 1_000_000)
            produced(connection, "birds", filler)
            return cached() < 2 * bound
        wait_for(few_pages, "old pages to leave")
        for path in logs.iterdir():
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        for offset, value in enumerate(values):
            check(value in connection.fetch("birds", offset, max_bytes=1_100_000)[2], f"the record at {offset}")


def test_topics_change_while_they_are_written(world):
    broker = world.broker()
    with wire.Connection(broker.port) as connection:
        check_equal(connection.create_topic("birds")[0], 0, "create")

        def attributes():
            at = produced(connection, "birds", batch(b"x" * 200))
            records = connection.fetch("birds", at)[2]
            return struct.unpack_from(">h", records, 21)[0]
        check_equal(attributes(), 0, "as produced")
        alter(world, broker, "topics", "birds", "compression.type=zstd", "message.timestamp.type=LogAppendTime")
        wait_for(lambda: attributes() == 8 + 4, "zstd and the time of the append")
        alter(world, broker, "topics", "birds", "compression.type=uncompressed", "message.timestamp.type=CreateTime")
        wait_for(lambda: attributes() == 0, "neither")
        alter(world, broker, "topics", "birds", "max.message.bytes=150")
        wait_for(lambda: connection.produce("birds", batch(b"x" * 200))[0] == 10, "MESSAGE_TOO_LARGE")
        alter(world, broker, "topics", "birds", "max.message.bytes=1000", "message.timestamp.before.max.ms=1000")
        old = wire.batch([b"x"], timestamp=1000)
        wait_for(lambda: connection.produce("birds", old)[0] == 32, "INVALID_TIMESTAMP")
        alter(world, broker, "topics", "birds", "segment.ms=1", "message.timestamp.before.max.ms=9223372036854775807")
        produced(connection, "birds", batch(b"x"))

        def rolled():
            time.sleep(0.002)  # segment.ms counts in the time of records
            produced(connection, "birds", batch(b"x"))
            return len(list((broker.data / "birds-0").glob("*.log"))) > 1
        wait_for(rolled, "segment.ms")
        check_equal(command(["kcat", "-b", broker.server, "-C", "-t", "birds", "-e", "-q", "-c", "1"]), "x" * 200 + "\n", "the first")


if __name__ == "__main__":
    main()
