# tests/interop/mirrors.py: a mirror between two test clusters, and checks of its copies.
import contextlib
import itertools
import json
import re
import shutil
import struct
import time

from cluster import EARLIEST, LATEST, QUICK, SECONDS, Cluster, batches_of, wait_for_value
from coordinators import Client
from harness import Failure, check, check_equal, command, wait_for
from manual import section, swapped
from record_fixtures import Record

import wire

SOURCE_ID, OTHER_ID = "c291cmNlLWNsdXN0ZXItMQ", "b3RoZXItY2x1c3Rlci0wMQ"
OFTEN = {"refresh.interval.ms": 300, "groups.interval.ms": 200}
POLICY_VIOLATION = 44
OFFSET_COMMIT, OFFSET_FETCH = 8, 9
HOUR_MS, DAY_MS = 3_600_000, 86_400_000
VERIFY_CODES = {"equal": 0, "behind": 11, "different": 10, "unknown": 10}
FAST_RETENTION = {"log_retention_check_interval_ms": 200, "log_initial_task_delay_ms": 100}
FAST_CLEANER = {"log_cleaner_backoff_ms": 100}
COMPACTED = {"cleanup_policy": "compact", "segment_ms": 1, "min_cleanable_dirty_ratio": 0.01}


def source_cluster(world, brokers=1, cluster_id=SOURCE_ID, name="source", **settings):
    return Cluster(world, brokers, name=name, cluster_id=cluster_id, **QUICK | settings)


def target_cluster(world, brokers=1, **settings):
    return Cluster(world, brokers, name="target", **QUICK | {"default.replication.factor": brokers} | settings)


def records(*values):
    return [Record(b"k", str(value).encode()) for value in values]


def pair(world, brokers=1, **settings):
    world.only_millrace()
    source, target = source_cluster(world, **settings), target_cluster(world, brokers, **settings)
    return source, target, Mirror(source, target)


def begin_transaction(world, cluster, name, topic):
    with Client(world, cluster.nodes[1]) as client:
        client.coordinator(name, 1)
        producer = wait_for(lambda: client.init_producer(name), "a producer id")
        client.begin_and_write(name, producer, topic, client)
    return producer


def delete_records(cluster, topic, offset):
    path = cluster.world.folder / "offsets.json"
    path.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": offset}]}))
    return cluster.tool("delete-records", "--offset-json-file", path)


def compact_until(cluster, topic, gone):
    def is_gone():
        cluster.append(topic, [Record(b"filler", b"x")])
        return gone not in cluster.read(topic)

    wait_for(is_gone, f"the cleaner to remove offset {gone}", SECONDS)


def ago(ms):
    return int(time.time() * 1000) - ms


@contextlib.contextmanager
def stopped(cluster, number=1):
    """Gives the node's log directory."""
    yield cluster.nodes[number].stop().data
    cluster.start(number)


def change_value(cluster, topic, old, new):
    """In the files of a single node. The batch gets a right checksum, so only a comparison can tell."""
    with stopped(cluster) as data:
        (path,) = (path for path in data.glob(f"{topic}-*/*.log") if old in path.read_bytes())
        whole = path.read_bytes()
        (batch,) = (batch for _, _, batch in batches_of(whole) if old in batch)
        checked = batch[21:].replace(old, new)
        path.write_bytes(whole.replace(batch, batch[:17] + struct.pack(">I", wire.crc32c(checked)) + checked))


def back_up(cluster):
    """Of a single node. The result is a function that restores the backup."""
    backup = cluster.world.folder / "backup"
    with stopped(cluster) as data:
        shutil.copytree(data, backup)

    def restore():
        with stopped(cluster) as data:
            shutil.rmtree(data)
            shutil.move(backup, data)

    return restore


def set_aside(cluster):
    """The values in the files that node 1 has set aside."""
    data = cluster.nodes[1].data
    paths = [*data.glob("*.aside.log"), *data.glob("*-stray/*.log")]
    dumped = command([cluster.world.millrace, "log", "dump", "--print-data-log", *paths]) if paths else ""
    return sorted(re.findall(r"payload: (.*)", dumped))


def doctor_says(cluster):
    return " ".join(cluster.run("doctor", code=None)[1].split())


def batches(cluster, topic, partition=0):
    """The batches that have records, from the log start on."""
    at, end = (cluster.offset(topic, which, partition) for which in (EARLIEST, LATEST))
    while at < end:
        _, data = cluster.ask_leader(topic, partition, lambda c, o=at: c.fetch(topic, o, partition))
        for first, last, batch in batches_of(data):
            at = last + 1
            if struct.unpack_from(">i", batch, 57)[0]:
                yield first, batch


def contents(cluster, topic, partition=0):
    """Each batch without its leader epoch, its checksum and its producer id."""
    return [(first, batch[21:43], batch[51:]) for first, batch in batches(cluster, topic, partition)]


def shown(cluster, topic, isolation="read_uncommitted"):
    """What librdkafka reads, with its checksums checked."""
    words = ["-C", "-t", topic, "-o", "beginning", "-e", "-q", "-Z", "-f", "%p %o %T %k %s\n"]
    return sorted(cluster.kcat(*words, "-X", "check.crcs=true", "-X", f"isolation.level={isolation}").splitlines())


def at_coordinator(cluster, api, version, body):
    """The first partition's fields after its index, from the broker that has no error."""

    def ask():
        for node in cluster.living().values():
            with wire.Connection(node.port) as connection:
                connection.ask(10, 0, wire.string("g"))  # FindCoordinator creates the topic
                answer = connection.ask(api, version, body)
                answer.at += 4 * (version >= 3)
                if not answer.take("i"):
                    continue
                answer.string()
                answer.take("ii")
                fields = (*answer.take("qi"), answer.string()) if api == OFFSET_FETCH else ()
                if answer.take("h") == 0:
                    return [fields]
        return None

    return wait_for(ask, "the group's coordinator", SECONDS)[0]


def commit(cluster, group, topic, offset, metadata=""):
    part = struct.pack(">iqi", 0, offset, 0) + wire.string(metadata)
    head = wire.string(group) + struct.pack(">i", -1) + wire.string("")
    at_coordinator(cluster, OFFSET_COMMIT, 6, head + wire.array([wire.string(topic) + wire.array([part])]))


def committed(cluster, group, topic):
    """(offset, leader epoch, metadata) of partition 0."""
    asked = wire.array([wire.string(topic) + wire.array([struct.pack(">i", 0)])])
    return at_coordinator(cluster, OFFSET_FETCH, 5, wire.string(group) + asked)


def own_configs(cluster, topic):
    return {item["key"]: item["value"] for item in cluster.items("config", "get", "topic", topic)}


def note(cluster, topic, name):
    """What the mirror has stored about the topic, or None."""
    return own_configs(cluster, topic).get(f"mirror.note.v1.{name}.0")


def manual_commands(title, values):
    """The words of each `millrace` command in a section of the page on HDInsight."""
    text = swapped(section("docs/hdinsight.md", title), values)
    return [line.split()[1:] for line in re.findall(r"^ *(millrace .*)$", text, flags=re.M)]


class Mirror:
    def __init__(self, source, target, name="m"):
        self.source, self.target, self.name = source, target, name

    def run(self, action, *words, **options):
        return self.target.run("mirror", action, self.name, *words, **options)

    def create(self, *words, servers=None, action="create", code=0, **settings):
        keys = OFTEN | {key.replace("_", "."): value for key, value in settings.items()}
        sets = [word for key, value in keys.items() for word in ("--set", f"{key}={value}")]
        return self.run(action, "--source", servers or self.source.servers, *sets, *words, code=code)

    def refuses(self, action, *words, code, text):
        words = ["mirror", action, self.name, *words, "-b", self.target.servers]
        got, _, error = command([self.target.world.millrace, *words], code=None, timeout=SECONDS)
        check_equal(got, code, f"the exit code of {words}, which said {error!r}")
        check(text in error and "fix:" in error, f"{words} said {error!r}")

    def report(self, *words):
        """Of `mirror verify`."""
        code, output, error = self.run("verify", *words, "-o", "json", code=None)
        check(output, f"verify gave {code}: {error}")
        (report,) = json.loads(output)["items"]
        check_equal(code, VERIFY_CODES[report["result"]], f"the exit code of verify, which said {output}")
        return report

    def verify(self, *words, result="equal", obstacles=()):
        report = self.report(*words)
        found = report["result"], sorted(report["obstacles"])
        check_equal(found, (result, sorted(obstacles)), f"verify {words}, which found {report['findings']}")
        return report

    def is_held_by(self, obstacle, text, *words, code=6):
        """No promotion succeeds. On a busy machine, its time may end before it has come to this obstacle."""
        words = ["mirror", "promote", self.name, *words, "--yes", "-b", self.target.servers]
        seen, seconds = [], itertools.count(2, 3)

        def names_it():
            timeout = ["--timeout", f"{next(seconds)}s"]
            seen[:] = command([self.target.world.millrace, *words, *timeout], code=None, timeout=SECONDS)
            check(seen[0] not in (0, 10), f"{words} has promoted")
            return seen[0] == code and all(part in seen[2] for part in (text, f"--accept {obstacle}."))

        try:
            wait_for(names_it, f"promote to name the obstacle {obstacle}", SECONDS)
        except Failure as failure:
            raise Failure(f"{failure}; the last result: {seen}") from None

    def give_up(self, obstacles, *words):
        """Promotes in spite of exactly these obstacles. Returns the text of what was given up."""
        (item,) = json.loads(self.run("promote", *words, "--accept", obstacles, "--yes", "-o", "json"))["items"]
        given_up = item["givenUp"]
        check_equal({one["obstacle"] for one in given_up}, set(obstacles.split(",")), f"the obstacles in {given_up}")
        return "\n".join(one["text"] for one in given_up)

    def wait_for_warning(self, text):
        wait_for(lambda: any(text in line for line in self.status()["warnings"]), f"the warning {text!r}", SECONDS)

    def status(self):
        code, output, error = self.run("status", "-o", "json", code=None)
        check(code in (0, 10), f"status gave {code}: {error}")
        (item,) = json.loads(output)["items"]
        unhealthy = not item["connected"] or any(topic["state"] == "failed" for topic in item["topics"])
        unhealthy = unhealthy or item["lateOffsets"] > 0
        check_equal(code, 10 * unhealthy, "the exit code of status")
        return item

    def topic(self, name):
        return next((topic for topic in self.status()["topics"] if topic["topic"] == name), {})

    def wait_for_state(self, name, state, reason=None):
        wait_for_value(lambda: [self.topic(name).get(key) for key in ("state", "reason")], [state, reason], name)

    def wait_until_copied(self, *names):
        for name in names:
            count = len(self.source.partitions(name))
            ends = [self.source.offset(name, LATEST, partition) for partition in range(count)]
            wait_for_value(
                lambda n=name: [one["endOffset"] for one in self.topic(n).get("partitions", [])],
                ends,
                f"the ends of {name}",
            )

    def check_same(self, *names):
        self.wait_until_copied(*names)
        for name in names:
            for partition in self.source.partitions(name):
                start = self.source.offset(name, EARLIEST, partition)
                wait_for_value(lambda n=name, p=partition: self.target.offset(n, EARLIEST, p), start, "the log start")
                ours, theirs = (contents(cluster, name, partition) for cluster in (self.target, self.source))
                check_equal(ours, theirs, f"the batches of {name}-{partition}")
