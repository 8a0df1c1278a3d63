#!/usr/bin/env python3
# tests/interop/0061_full_disk.py: brokers whose disk fills up, and clients that wait for space.
"""Full disks, each a small tmpfs: one node, one of three, one of two directories. Java's producer and
librdkafka's, at their defaults, go on by themselves, and nothing that was acknowledged is lost.

Without the right to mount (root) nothing is run here, and that is said."""
import importlib
import json
import os
import pathlib
import subprocess
import threading
from typing import Any

from harness import Failure, check, check_equal, check_in, command, main, skip, wait_for

clusters = importlib.import_module("0012_cluster")

MIB = 1 << 20
RECORD_BYTES = 1000
JUNK = "junk"


def small_disk(world: Any, path: pathlib.Path, mebibytes: int) -> None:
    """Mounts a file system of that size; skips the test where that is not allowed."""
    world.only_millrace("it ends when its disk is full")
    path.mkdir(parents=True, exist_ok=True)
    code, _, err = command(["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "none", path],
                           code=None)
    if code != 0:
        skip(f"a file system cannot be mounted here: {err.strip()}")
    world.at_end(lambda: command(["umount", "--lazy", path]))


def free_bytes(path: pathlib.Path) -> int:
    info = os.statvfs(path)
    return info.f_bavail * info.f_frsize


def take_all_but(path: pathlib.Path, left: int, name: str = JUNK) -> None:
    """What another process does: the space is gone at once."""
    with (path / name).open("wb") as junk:
        os.posix_fallocate(junk.fileno(), 0, max(free_bytes(path) - left, 1))


class JavaProducer:
    """kafka-producer-perf-test, which has a producer at its defaults, in a thread."""

    def __init__(self, world: Any, server: str, topic: str, records: int, rate: int,
                 *properties: str) -> None:
        self.result: tuple[int, str, str] | None = None
        java = world.java
        given = [word for line in properties for word in ("--command-property", line)]

        def run() -> None:
            self.result = java("producer-perf-test", "--topic", topic, "--num-records", records,
                               "--record-size", RECORD_BYTES, "--throughput", rate, "--bootstrap-server",
                               server, *given, code=None, seconds=100)
        self.thread = threading.Thread(target=run, daemon=True)
        self.thread.start()

    def finish(self) -> None:
        self.thread.join(100)
        check(self.result is not None, "Java's producer does not end")
        assert self.result is not None
        code, out, err = self.result
        check_equal(code, 0, f"exit code of Java's producer\n{out}{err}")
        check("TimeoutException" not in err, f"Java's producer lost records:\n{err[-2000:]}")


class Librdkafka:
    """kcat with a producer at its defaults; a line a record."""

    def __init__(self, server: str, topic: str, records: int) -> None:
        self.process = subprocess.Popen(["kcat", "-b", server, "-P", "-t", topic, "-p", "0"],
                                        stdin=subprocess.PIPE, stderr=subprocess.PIPE)

        def feed() -> None:
            assert self.process.stdin is not None
            for number in range(records):
                self.process.stdin.write(f"{number:0{RECORD_BYTES}}\n".encode())
            self.process.stdin.close()
        self.thread = threading.Thread(target=feed, daemon=True)
        self.thread.start()

    def finish(self) -> None:
        self.thread.join(100)
        code = self.process.wait(100)
        assert self.process.stderr is not None
        check_equal(code, 0, "exit code of kcat: " + self.process.stderr.read().decode()[-2000:])


def millrace(world: Any, server: str, *arguments: Any, code: int | None = 0) -> str:
    done = command([world.millrace, *arguments, "--bootstrap-server", server], code=None)
    check(code is None or done[0] == code, f"millrace {arguments}: exit {done[0]}\n{done[1]}{done[2]}")
    return str(done[1])


def end_of(world: Any, server: str, topic: str) -> int:
    out = world.java("get-offsets", "--bootstrap-server", server, "--topic", topic)
    return sum(int(line.rsplit(":", 1)[1]) for line in out.split())


def logged(node: Any, text: str) -> bool:
    return text in node.log.read_text(errors="replace")


def diagnosis(world: Any, server: str) -> dict[str, str]:
    """What doctor says of a full disk; empty: nothing."""
    found = json.loads(millrace(world, server, "doctor", "-o", "json", code=None))
    full = [item for item in found["items"] if "rejects produce requests" in item["found"]]
    return full[0] if full else {}


def test_one_node(world: Any) -> None:
    node = world.broker(started=False)
    small_disk(world, node.data, 96)
    node.format().start()
    server = node.server
    for topic in ("java", "c", "old"):
        millrace(world, server, "topic", "create", topic)
    command(["kcat", "-b", server, "-P", "-t", "old"], stdin=("x" * 900_000 + "\n") * 2)
    millrace(world, server, "consume", "old", "-g", "readers", "-n", "1")
    take_all_but(node.data, 20 * MIB)
    java = JavaProducer(world, server, "java", 15_000, -1)
    librdkafka = Librdkafka(server, "c", 15_000)
    wait_for(lambda: logged(node, "rejecting produce requests"), "the disk to be full", 60)
    # Reading goes on, and groups commit.
    check_equal(command(["kcat", "-b", server, "-C", "-t", "old", "-e", "-q", "-c", "1"]).strip(),
                "x" * 900_000, "a record of before")
    millrace(world, server, "consume", "old", "-g", "readers", "-n", "1")
    # The broker logs the state at once, and tells the controller with its next heartbeat.
    found = wait_for(lambda: diagnosis(world, server), "doctor to see the full disk")
    check_in("largest topics", found["found"])
    check_in("topic trim", found["do"])
    check_in("disk full", millrace(world, server, "health", code=10))
    # Somebody else takes what is left. (kcat would not outlive a restart: it ends without a broker.)
    take_all_but(node.data, 0, "more")
    wait_for(lambda: logged(node, "offset commits and transactions"), "the last byte to be gone")
    check_in("disk full", millrace(world, server, "health", code=10))
    (node.data / "more").unlink()
    (node.data / JUNK).unlink()
    java.finish()
    librdkafka.finish()
    check_equal(end_of(world, server, "java"), 15_000, "records of Java's producer")
    check(end_of(world, server, "c") >= 15_000, "records of librdkafka's producer are missing")
    wait_for(lambda: diagnosis(world, server) == {}, "doctor to see the free space")  # with the next heartbeat


def test_the_first_group_waits_for_space(world: Any) -> None:
    """Its offsets need a topic that cannot be made on a full disk."""
    node = world.broker(started=False)
    small_disk(world, node.data, 96)
    node.format().start()
    server = node.server
    millrace(world, server, "topic", "create", "old")
    command(["kcat", "-b", server, "-P", "-t", "old"], stdin="1\n2\n")
    take_all_but(node.data, 6 * MIB)
    wait_for(lambda: logged(node, "rejecting produce requests"), "the disk to be full")
    reader = subprocess.Popen(["kcat", "-b", server, "-G", "readers", "-q", "-e", "-X",
                               "auto.offset.reset=earliest", "old"], stdout=subprocess.PIPE)
    wait_for(lambda: logged(node, "cannot be created while log directories are full"), "the cause in the log")
    check(reader.poll() is None, "the reader gave up")
    (node.data / JUNK).unlink()
    check_equal(reader.communicate(timeout=60)[0].split(), [b"1", b"2"], "what the group reads")


def test_cured_by_its_own_commands(world: Any) -> None:
    node = world.broker(started=False)
    small_disk(world, node.data, 64)
    node.format().start()
    server = node.server
    for topic in ("a", "b", "c"):
        millrace(world, server, "topic", "create", topic)
        command(["kcat", "-b", server, "-P", "-t", topic], stdin=("y" * 900_000 + "\n") * 12)
    take_all_but(node.data, 0)
    wait_for(lambda: logged(node, "offset commits and transactions"), "the disk to be full")
    node.kill()
    node.start()
    cures = (["topic", "delete", "a", "-y"], ["topic", "trim", "b", "--before", "latest", "-y"],
             ["topic", "alter", "c", "-c", "retention.ms=1"])
    for number, cure in enumerate(cures):
        take_all_but(node.data, 0, f"{JUNK}{number}")
        wait_for(lambda: diagnosis(world, server), "the disk to be full again")
        millrace(world, server, *cure)
        wait_for(lambda: not diagnosis(world, server), f"space after {cure}")
    command(["kcat", "-b", server, "-P", "-t", "b"], stdin="new\n")
    check_equal(end_of(world, server, "b"), 13, "end of b")


def test_one_of_three(world: Any) -> None:
    class Small(clusters.Cluster):  # type: ignore[name-defined, misc]
        """Node 1 has a small disk."""
    folder = world.folder / "node1" / "data"
    broker = world.broker

    def with_small_disk(name: str, **options: Any) -> Any:
        node = broker(name=name, **options)
        if name == "node1":
            small_disk(world, folder, 96)
        return node
    world.broker = with_small_disk
    cluster = Small(world, min_insync_replicas=2, replica_lag_time_max_ms=90_000)
    cluster.create("t", partitions=3)
    cluster.wait_for_isr("t", 3)
    take_all_but(folder, 12 * MIB)
    # Long enough for the disk to fill, and nobody waits for space, or for the replica without it to
    # fall behind: others have it.
    java = JavaProducer(world, cluster.server, "t", 30_000, 3000, "acks=all",
                        "delivery.timeout.ms=45000")
    java.finish()
    check(logged(cluster.node(1), "rejecting produce requests"), "node 1 has a full disk")
    cluster.wait_for_isr("t", 2)
    check(all(part["leader"] != 1 for part in cluster.partitions("t")), "node 1 leads nothing")
    check(cluster.node(1).alive(), "node 1 ended")
    (folder / JUNK).unlink()
    cluster.wait_for_isr("t", 3)
    check_equal(end_of(world, cluster.server, "t"), 30_000, "records")
    cluster.wait_for_identical("t")


def test_one_of_two_directories(world: Any) -> None:
    node = world.broker(started=False)
    large, small = node.directory / "large", node.directory / "small"
    small_disk(world, small, 64)
    node.settings["log.dirs"] = f"{large},{small}"
    node.write_config()
    node.format().start()
    server = node.server
    millrace(world, server, "topic", "create", "t", "-p", "4")
    there = sorted(int(path.name[2:]) for path in small.glob("t-*"))
    check_equal(len(there), 2, "partitions in the small directory")
    elsewhere = next(number for number in range(4) if number not in there)
    take_all_but(small, 0)
    wait_for(lambda: logged(node, "offset commits and transactions"), "the small directory to be full")
    command(["kcat", "-b", server, "-P", "-t", "t", "-p", elsewhere], stdin="1\n")
    waits = subprocess.Popen(["kcat", "-b", server, "-P", "-t", "t", "-p", str(there[0])],
                             stdin=subprocess.PIPE)
    assert waits.stdin is not None
    waits.stdin.write(b"2\n")
    waits.stdin.close()
    try:
        waits.wait(2)
        raise Failure("a full directory took a record")
    except subprocess.TimeoutExpired:
        pass
    # A new topic goes where there is room.
    millrace(world, server, "topic", "create", "new", "-p", "2")
    wait_for(lambda: len(list(large.glob("new-*"))) == 2, "the new partitions")
    (small / JUNK).unlink()
    check_equal(waits.wait(60), 0, "exit code of the producer that waited")
    check_equal(end_of(world, server, "t"), 2, "records")


if __name__ == "__main__":
    main()
