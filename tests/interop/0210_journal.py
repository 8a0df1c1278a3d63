#!/usr/bin/env python3
# tests/interop/0210_journal.py: topics with flush.messages=1: power cuts, the journal's guard, and its replay.
"""kill -9 keeps the page cache. For a power cut the nodes run on a loop-mounted image, which is copied after the kill,
before the kernel writes what it has cached. The nodes then start from the copy. That needs root.

MILLRACE_POWER_CUTS=N sets the cuts of one node. MILLRACE_RELEASED is the path of an earlier release's program."""

import contextlib
import json
import os
import random
import shutil
import signal
import struct
import threading

from cluster import APACHE_KAFKA, SECONDS, THIS_BUILD, Cluster, Program, batches_of, set_program
from harness import LONG, check, check_equal, check_in, command, long_only, main, skip, wait_for

import wire

TOPIC = "synced"
PARTITIONS = 8
GUARD = "run_millrace_journal_replay_first"
BLOCK_BYTES = 4096
SMALL_JOURNAL = {"log_journal_bytes": 1 << 20}


class Image:
    """An ext4 file system in a file."""

    def __init__(self, world):
        self.file, self.path = world.folder / "disk.img", world.folder / "disk"
        self.path.mkdir()
        mkfs = shutil.which("mkfs.ext4", path=os.environ["PATH"] + ":/usr/sbin") or skip("no disk image: no mkfs.ext4")
        command([mkfs, "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", "-N", 4096, self.file, "2G"])
        code, _, error = command(["mount", "-o", "loop", self.file, self.path], code=None)
        if code != 0:
            skip(f"no disk image: {error.strip()}")
        world.at_end(lambda: command(["umount", "--lazy", self.path], code=None))

    def cut_power(self):
        copy = self.file.with_suffix(".copy")

        def copied_at_rest():
            before = self.file.stat().st_mtime_ns
            command(["cp", "--sparse=always", self.file, copy])
            return self.file.stat().st_mtime_ns == before

        wait_for(copied_at_rest, "a copy during which the kernel wrote nothing")
        command(["umount", self.path])
        copy.replace(self.file)
        command(["mount", "-o", "loop", self.file, self.path])


class Writers:
    """One thread for each partition, which notes what is acknowledged."""

    def __init__(self, cluster):
        self.cluster, self.acknowledged = cluster, {index: {} for index in range(PARTITIONS)}
        self._rounds = 0

    def count(self):
        return sum(map(len, self.acknowledged.values()))

    def _write(self, index, port, ended):
        rng = random.Random(self._rounds * PARTITIONS + index)
        with contextlib.suppress(OSError, wire.Closed), wire.Connection(port) as connection:
            while not ended.is_set():
                value = rng.randbytes(40_000 if rng.random() < 0.005 else rng.randrange(8, 600))
                error, offset, *_ = connection.produce(TOPIC, wire.batch([value]), index, acks=-1)
                if error == 0:
                    self.acknowledged[index][offset] = value

    def write_until(self, condition, end):
        """Calls `end` while the threads write."""
        self._rounds += 1
        ended = threading.Event()
        ports = [self.cluster.nodes[self.cluster.leader(TOPIC, index)].port for index in range(PARTITIONS)]
        threads = [threading.Thread(target=self._write, args=(*pair, ended)) for pair in enumerate(ports)]
        for thread in threads:
            thread.start()
        try:
            wait_for(condition, "enough acknowledgements", SECONDS)
            end()
        finally:
            ended.set()
            for thread in threads:
                thread.join()

    def write_and_kill(self, commits):
        """Kills all nodes, once each has made so many writes to its journals."""

        def kill():
            for node in self.cluster.nodes.values():
                node.process.send_signal(signal.SIGKILL)
            for node in self.cluster.nodes.values():
                node.kill()

        def has_commits():
            return all(
                journal_metric(self.cluster, number, "commits_total") >= commits for number in self.cluster.nodes
            )

        self.write_until(has_commits, kill)

    def lost(self, starts=None):
        """`starts` has the first offset to check of each partition, and gets the log ends."""
        starts = {} if starts is None else starts
        lost = 0
        for index, values in self.acknowledged.items():
            first_checked = at = starts.get(index, 0)
            end = starts[index] = self.cluster.offset(TOPIC, -1, index)
            stored = {}
            while at < end:
                data = self.cluster.ask_leader(TOPIC, index, lambda c, i=index, at=at: c.fetch(TOPIC, at, i))[1]
                for first, last, batch in batches_of(data):
                    stored[first], at = batch, last + 1
            lost += sum(
                value not in stored.get(offset, b"") for offset, value in values.items() if offset >= first_checked
            )
        return lost


def journal_metric(cluster, number, name):
    return sum(value for key, value in cluster.metrics(number).items() if key.startswith(f"millrace_journal_{name}{{"))


def journal_files(node):
    return sorted(path.name for path in node.data.iterdir() if "journal" in path.name)


def start(world, brokers=1, image=None, **settings):
    world.only_millrace()
    cluster = Cluster(world, brokers, started=False, **settings)
    for number, node in cluster.nodes.items() if image else ():
        (image.path / str(number)).mkdir()
        node.data.symlink_to(image.path / str(number))
    cluster.format_and_start()
    cluster.create(TOPIC, PARTITIONS, flush_messages=1, segment_bytes=1 << 20, min_insync_replicas=2)
    return cluster, Writers(cluster)


def replay(node, *words, **options):
    return command([node.world.millrace, "journal", "replay", "-c", node.config, *words], **options)


def replayed_bytes(node):
    lines = [line for line in node.log.read_text().splitlines() if "from the journal" in line]
    return sum(int(line.partition(": replayed ")[2].split()[0]) for line in lines)


def cut_power(world, brokers, cuts, **settings):
    image, rng = Image(world), random.Random(cuts)
    cluster, writers = start(world, brokers, image, **settings)
    checked = {}
    for cut in range(cuts):
        writers.write_and_kill(rng.randrange(20, 600))
        image.cut_power()
        cluster.start(*cluster.nodes)
        cluster.wait_until_in_sync(TOPIC)
        check_equal(writers.lost(checked), 0, f"the lost records of {writers.count()} after cut {cut + 1}")
    check_equal(writers.lost(), 0, "the lost records after all cuts")
    for node in cluster.nodes.values():
        check(replayed_bytes(node) > 0, f"{node.name} replayed nothing")
        check("is damaged" not in node.log.read_text(), f"{node.name} took a power cut for damage")
    print(f"      {cuts} cuts, {writers.count()} acknowledged records")


def test_power_cuts_lose_no_acknowledged_record(world):
    cut_power(world, 1, int(os.environ.get("MILLRACE_POWER_CUTS", "100" if LONG else "3")))


def test_power_cuts_of_three_nodes_whose_journals_go_around(world):
    cut_power(world, 3, 20 if LONG else 1, **SMALL_JOURNAL)


def test_a_power_cut_loses_records_if_the_journal_is_discarded(world):
    """So the other cuts do drop the page cache."""
    image = Image(world)
    cluster, writers = start(world, 1, image, log_journal_bytes=16 << 20)
    writers.write_and_kill(300)
    image.cut_power()
    node = cluster.nodes[1]
    (node.data / GUARD).rmdir()
    check_in("--yes", replay(node, "--discard", code=None)[2])
    check_in("discarded", replay(node, "--discard", "--yes"))
    cluster.start(1)
    check(writers.lost() > 0, "the segments had every record")


def test_switching_syncs_on_flushes_idle_partitions(world):
    image = Image(world)
    cluster, _ = start(world, 1, image, log_flush_offset_checkpoint_interval_ms=100, log_initial_task_delay_ms=0)
    cluster.create("idle")
    cluster.produce("idle", wire.batch([b"x"]))
    cluster.configure(log_flush_interval_messages=1)
    checkpoint = cluster.nodes[1].data / "recovery-point-offset-checkpoint"
    wait_for(lambda: checkpoint.exists() and "idle 0 1" in checkpoint.read_text(), "a flush of the idle partition")
    cluster.nodes[1].kill()
    image.cut_power()
    cluster.start(1)
    check_equal(cluster.offset("idle", -1), 1, "the end of the idle partition")


def test_only_syncs_create_a_journal_and_a_clean_stop_removes_it(world):
    cluster, writers = start(world)
    node = cluster.nodes[1]
    cluster.create("plain")
    for _ in range(20):
        cluster.produce("plain", wire.batch([b"x"]))
    cluster.kcat("-G", "readers", "-X", "auto.offset.reset=earliest", "-c", 20, "-q", "plain")
    check_equal(journal_files(node), [], "the files of a node without syncs")
    writers.write_until(lambda: journal_metric(cluster, 1, "commits_total") > 100, lambda: None)
    check_in(GUARD, journal_files(node))
    for name in ("bytes_total", "bypasses_total", "used_bytes", "commit_seconds", "commit_seconds_count"):
        check(journal_metric(cluster, 1, name) > 0, f"millrace_journal_{name} is 0")
    code, _, error = replay(node, code=None)
    check(code == 1 and "fix: Stop the broker" in error, error)
    node.stop()
    check_equal(journal_files(node), [], "the files after a clean stop")
    check_in("no journal", replay(node))


def hand_over_after_a_crash(world, program):
    cluster, writers = start(world, **SMALL_JOURNAL)
    writers.write_and_kill(50)
    node = set_program(cluster.nodes[1], program)
    node.start(wait=False)
    check(node.process.wait(SECONDS) != 0, "it started beside a journal")
    node.kill()
    check_in(GUARD, node.log.read_text())
    check(json.loads(replay(node, "-o", "json"))["items"][0]["journals"] > 0, "no journal was replayed")
    check_equal(journal_files(node), [], "the files after the replay")
    for runs in (program, THIS_BUILD):
        set_program(node, runs)
        cluster.start(1)
        check_equal(writers.lost(), 0, "the lost records")
        node.stop()


def test_kafka_opens_a_crashed_directory_only_after_the_replay(world):
    hand_over_after_a_crash(world, APACHE_KAFKA)


@long_only
def test_the_last_release_opens_it_only_after_the_replay(world):
    path = os.environ.get("MILLRACE_RELEASED") or skip("MILLRACE_RELEASED names no earlier release")
    hand_over_after_a_crash(world, Program(path=path))


def test_a_journal_without_its_guard_stops_the_start(world):
    cluster, writers = start(world, **SMALL_JOURNAL)
    writers.write_and_kill(50)
    node = cluster.nodes[1]
    (node.data / GUARD).rmdir()
    for words in (["start"], ["config", "check"], ["journal", "replay", "-c"]):
        code, out, error = command([world.millrace, *words, node.config], code=None)
        check(code != 0 and f"journal replay -c {node.config} --discard" in out + error, f"{words}: {out}{error}")
    (node.data / GUARD).mkdir()
    cluster.settings |= {"log.journal.enable": "false", "shards": 3}
    cluster.write_config(1)
    cluster.start(1)
    check_equal(writers.lost(), 0, "the lost records")
    count = writers.count()
    writers.write_until(lambda: writers.count() > count + 100, lambda: None)
    check_equal(journal_files(node), [], "the files of a node whose journal is off")


def test_a_damaged_journal_is_made_up_for_by_the_other_replicas(world):
    image = Image(world)
    cluster, writers = start(world, 3, image, log_journal_bytes=16 << 20)
    writers.write_and_kill(400)
    image.cut_power()
    for path in cluster.nodes[1].data.glob("*.wal"):
        with path.open("r+b") as file:
            check_equal(struct.unpack(">4sh", file.read(6)), (b"MRJH", 1), "the head of a journal")
            os.pwrite(file.fileno(), bytes(10 * BLOCK_BYTES), 20 * BLOCK_BYTES)
    cluster.start(*cluster.nodes)
    check_in("groups before position", cluster.nodes[1].log.read_text())
    check(journal_metric(cluster, 1, "damaged_total") > 0, "the metrics show no damage")
    cluster.wait_until_in_sync(TOPIC)
    check_equal(writers.lost(), 0, "the lost records")

    def stored(number, index):
        segments = sorted((cluster.nodes[number].data / f"{TOPIC}-{index}").glob("*.log"))
        return b"".join(path.read_bytes() for path in segments)

    wait_for(
        lambda: all(stored(1, index) == stored(2, index) for index in range(PARTITIONS)), "equal replicas", SECONDS
    )


if __name__ == "__main__":
    main(seconds=1500 if LONG else 240)
