# tests/interop/mirrors.py: a mirror between two test clusters, and checks of its copies.
import json
import re
import struct

from cluster import EARLIEST, LATEST, QUICK, SECONDS, Cluster, batches_of, wait_for_value
from harness import check, check_equal, command, wait_for
from manual import section, swapped

import wire

SOURCE_ID, OTHER_ID = "c291cmNlLWNsdXN0ZXItMQ", "b3RoZXItY2x1c3Rlci0wMQ"
OFTEN = {"refresh.interval.ms": 300, "groups.interval.ms": 200}
POLICY_VIOLATION = 44
OFFSET_COMMIT, OFFSET_FETCH = 8, 9


def source_cluster(world, brokers=1, cluster_id=SOURCE_ID, name="source", **settings):
    return Cluster(world, brokers, name=name, cluster_id=cluster_id, **QUICK | settings)


def target_cluster(world, brokers=1, **settings):
    return Cluster(world, brokers, name="target", **QUICK | {"default.replication.factor": brokers} | settings)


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

    def status(self):
        code, output, error = self.run("status", "-o", "json", code=None)
        check(code in (0, 10), f"status gave {code}: {error}")
        (item,) = json.loads(output)["items"]
        unhealthy = not item["connected"] or any(topic["state"] == "failed" for topic in item["topics"])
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
