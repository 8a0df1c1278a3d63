# tests/interop/tiered.py: clusters with tiered storage, and what is in their logs and their store.
"""cluster = TieredCluster(world, object_stores.minio(world), brokers=3)
    cluster.create("t")
    cluster.write("t", segments=5)
    cluster.wait_until_tiered("t")
    cluster.check_records("t")

Records follow from their offsets (`value_at`, `time_at`). Their timestamps make a segment roll every
SEGMENT_RECORDS records. Logs, metadata records and objects are read here without the product's code."""

import base64
import dataclasses
import json
import re
import struct
import time
import urllib.request

import object_stores
from harness import check, check_equal, command, free_ports, wait_for
from record_fixtures import BATCH_HEADER_BYTES, records_of

import wire

SECONDS = 120
CONTROLLER_ID = 100
METADATA_TOPIC = "__remote_log_metadata"
PREFIX = "tier"
PASSWORD = "secret"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
LATEST, EARLIEST, MAX_TIMESTAMP, LOCAL_START, TIERED_END, PENDING_UPLOAD = range(-1, -7, -1)
COPY_STARTED, COPY_FINISHED, DELETE_STARTED, DELETE_FINISHED = range(4)
NO_CONNECTION = 3  # an exit code
SUFFIXES = ("indexes", "log", "rsm-manifest")
BATCH_RECORDS, SEGMENT_RECORDS = 5, 20
SEGMENT_MS = 3_600_000
FIRST_TIME = (int(time.time()) - 300 * 86_400) * 1000
SETTINGS = {
    "remote.log.storage.system.enable": "true",
    "remote.log.manager.task.interval.ms": 300,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 3,
    "log.retention.check.interval.ms": 200,
    "log.initial.task.delay.ms": 100,
    "log.segment.delete.delay.ms": 100,
    "broker.heartbeat.interval.ms": 500,
    # Leaders change only when a test makes them. Otherwise a write or an upload could be done twice.
    "leader.silence.timeout.ms": -1,
    "auto.leader.rebalance.enable": "false",
}
TOPIC_CONFIGS = {
    "remote.storage.enable": "true",
    "retention.ms": -1,
    "local.retention.ms": -2,
    "local.retention.bytes": 1,  # only the active segment stays
    "segment.ms": SEGMENT_MS,
    "index.interval.bytes": 200,
}


def value_at(offset):
    return f"record {offset} ".encode().ljust(100, b"x")


def time_at(offset):
    """The records of a batch share their timestamp."""
    segment, within = divmod(offset, SEGMENT_RECORDS)
    return FIRST_TIME + segment * (SEGMENT_MS + 1000) + within // BATCH_RECORDS


def dotted(keywords):
    return {key.replace("_", "."): value for key, value in keywords.items()}


def wait_for_value(read, wanted, what):
    """Until read() returns `wanted`. A failure shows the last value."""
    seen = []

    def equal():
        seen[:] = [read()]
        return seen[0] == wanted

    try:
        wait_for(equal, what, SECONDS)
    except AssertionError as failure:
        check(False, f"{failure}; wanted {wanted!r}, last got {seen}")


def batches_of(data):
    """(first offset, last offset, bytes) of each whole batch."""
    at = 0
    while at + BATCH_HEADER_BYTES <= len(data):
        first, size, _, _, _, _, delta = struct.unpack_from(">qiibIhi", data, at)
        if at + 12 + size > len(data):
            return
        yield first, first + delta, data[at : at + 12 + size]
        at += 12 + size


def list_offset(connection, topic, partition, timestamp, timeout_ms=30_000):
    """ListOffsets v11; returns (error, timestamp, offset, leader epoch)."""
    name = bytes([len(topic) + 1]) + topic.encode()
    body = (
        struct.pack(">ibb", -1, 0, 2)
        + name
        + struct.pack(">biiqbbib", 2, partition, -1, timestamp, 0, 0, timeout_ms, 0)
    )
    answer = connection.ask(wire.LIST_OFFSETS, 11, body, header=2)
    answer.at += 1 + 4 + 1 + len(name) + 1 + 4
    return answer.take("hqqi")


@dataclasses.dataclass
class Segment:
    """A remote segment, as the metadata topic has it."""

    topic: str
    topic_id: str
    partition: int
    id: str
    start: int
    end: int
    broker: int
    max_timestamp: int
    epochs: dict[int, int]
    size: int
    state: int

    def key(self, suffix):
        return f"{self.topic}-{self.topic_id}/{self.partition}/{self.start:020}-{self.id}.{suffix}"


class MetadataRecord(wire.Reader):
    def unsigned(self):
        value = shift = 0
        while True:
            byte = self.take("B")
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    def compact(self):
        return self.take(f"{max(self.unsigned() - 1, 0)}s")

    def uuid(self):
        return base64.urlsafe_b64encode(self.take("16s")).decode().rstrip("=")

    def end_struct(self):
        for _ in range(self.unsigned()):
            self.unsigned()
            self.take(f"{self.unsigned()}s")

    def apply_to(self, segments):
        frame, kind, version = self.unsigned(), self.unsigned(), self.unsigned()
        check((frame, version) == (1, 0) and kind in (0, 1), f"a record that stops Kafka: {self.data.hex()}")
        partition = self.compact().decode(), self.uuid(), self.take("i")
        self.end_struct()
        segment_id = self.uuid()
        self.end_struct()
        if kind == 0:
            start, end, broker, max_timestamp, _ = self.take("qqiqq")
            epochs = dict(self.take("iqx") for _ in range(self.unsigned() - 1))
            fields = (start, end, broker, max_timestamp, epochs, self.take("i"), COPY_STARTED)
            segments.setdefault(segment_id, Segment(*partition, segment_id, *fields))
        elif segment_id in segments:
            self.take("iq")
            self.compact()
            segments[segment_id].state = max(segments[segment_id].state, self.take("b"))


class TieredCluster:
    """Nodes 1 to `brokers`; the first three are also controllers, unless there is a `dedicated` one.

    `store` is one of object_stores.py (default: a directory), and `url` replaces its URL. With `acls`, nodes and
    run() are super users, and alice, who logs in at `user_ports`, has no ACL. Settings are keywords, with _ for a dot;
    None removes one. With `started=False` the nodes have configs, and are not formatted."""

    def __init__(
        self,
        world,
        store=None,
        brokers=1,
        *,
        name="node",
        url=None,
        dedicated=False,
        acls=False,
        started=True,
        **settings,
    ):
        world.only_millrace()
        self.world, self.name, self.acls = world, name, acls
        self.store = (store or object_stores.directory(world)).export()
        self.url = url or self.store.url(PREFIX)
        self.settings = dict(SETTINGS)
        replicas = min(brokers, 3)
        for key in ("offsets.topic", "transaction.state.log", "rlmm.config.remote.log.metadata.topic"):
            self.settings[f"{key}.replication.factor"] = replicas
        self.settings["rlmm.config.remote.log.metadata.topic.min.isr"] = max(replicas - 1, 1)
        if acls:
            self.settings["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
            self.settings["super.users"] = "User:ANONYMOUS"
        self.settings.update(dotted(settings))
        self.nodes, self.admin_ports, self.user_ports = {}, {}, {}
        numbers = range(1, brokers + 1)
        self.voters = {number: self.new_node(number) for number in ([CONTROLLER_ID] if dedicated else numbers[:3])}
        self.controller = self.voters.get(CONTROLLER_ID)
        if dedicated:
            self.configure(CONTROLLER_ID)
        for number in numbers:
            self.nodes[number] = self.voters.get(number) or self.new_node(number)
            self.configure(number)
        if started:
            self.format_and_start()

    def new_node(self, number):
        self.admin_ports[number], self.user_ports[number] = free_ports(2)
        return self.world.broker(name=f"{self.name}{number}", started=False)

    def own_settings(self, number):
        """What tells the node its store, and what else depends on the kind of broker."""
        return {
            "remote.log.storage.url": None if number == CONTROLLER_ID else self.url,
            "admin.listeners": f"http://127.0.0.1:{self.admin_ports[number]}",
            "shards": 2,
            "balancer.mode": "off",
        }

    def configure(self, number):
        """Writes the node's config from `settings`, for its next start."""
        node = self.nodes.get(number) or self.voters[number]
        roles, listeners = [], []
        if number != CONTROLLER_ID:
            roles += ["broker"]
            listeners += [f"PLAINTEXT://{node.server}"]
            listeners += [f"USERS://127.0.0.1:{self.user_ports[number]}"] if self.acls else []
        if number in self.voters:
            roles += ["controller"]
            listeners += [f"CONTROLLER://127.0.0.1:{node.controller_port}"]
        settings = {
            **node.settings,
            "node.id": number,
            "process.roles": ",".join(roles),
            "listeners": ",".join(listeners),
            "advertised.listeners": ",".join(listeners),
            "controller.quorum.bootstrap.servers": None,
            "controller.quorum.voters": ",".join(f"{n}@127.0.0.1:{v.controller_port}" for n, v in self.voters.items()),
            **self.own_settings(number),
        }
        if self.acls and number != CONTROLLER_ID:
            settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT"
            settings["listener.name.users.sasl.enabled.mechanisms"] = "PLAIN"
            settings["listener.name.users.plain.sasl.jaas.config"] = f'{PLAIN} required user_alice="{PASSWORD}";'
        node.settings = {key: value for key, value in {**settings, **self.settings}.items() if value is not None}
        node.write_config()

    def format_and_start(self, *format_arguments):
        for node in {**self.voters, **self.nodes}.values():
            node.format(*format_arguments, static=True)
        if self.controller:
            self.controller.start(wait=False)
        self.start(*self.nodes)
        return self

    def add(self, number):
        """Starts another broker."""
        self.nodes[number] = self.new_node(number)
        self.configure(number)
        self.nodes[number].format(static=True)
        self.start(number)
        return self.nodes[number]

    def start(self, *numbers):
        for number in numbers:
            self.nodes[number].start(wait=False)
        count = len(self.living())
        for number, node in self.living().items():
            wait_for(
                lambda node=node: node.listed_brokers() >= count, f"node {number} to know {count} brokers", SECONDS
            )

    def living(self):
        return {number: node for number, node in self.nodes.items() if node.alive()}

    @property
    def servers(self):
        return ",".join(node.server for node in self.living().values())

    def run(self, *words, **options):
        """A command of millrace."""
        return command(
            [self.world.millrace, *words, "-b", self.servers, "--timeout", "60s"], timeout=SECONDS, **options
        )

    def json(self, *words, **options):
        return json.loads(self.run(*words, "-o", "json", **options))

    def status_output(self, *words, code=0, as_alice=False):
        """Of `tier status`. It leaves out a broker that takes two seconds to respond, and fails if all do."""

        def answered():
            if as_alice:
                result = command([self.world.millrace, "tier", "status", *words, *self.alice()], code=None)
            else:
                result = self.run("tier", "status", *words, code=None)
            return result[0] != NO_CONNECTION and result

        found, out, err = wait_for(answered, "a broker to report to tier status", SECONDS)
        check_equal(found, code, f"the exit code of tier status {words}, which said {out}{err}")
        return out

    def status(self, topic):
        """The topic's item of `tier status`, once all its leaders report."""

        def reported():
            items = json.loads(self.status_output(topic, "-o", "json"))["items"]
            return [item for item in items if item["state"] != "unknown"]

        return wait_for(reported, f"the leaders of {topic} to report", SECONDS)[0]

    def wait_for_status_text(self, text, *topic):
        wait_for(lambda: text in self.run("tier", "status", *topic, code=None)[1], f"{text!r} in tier status", SECONDS)

    def wait_for_acls(self, count):
        """Until every node has so many ACLs. It then also has all earlier metadata."""
        for node in self.living().values():
            words = [self.world.millrace, "acl", "list", "-o", "json", "-b", node.server, "--timeout", "60s"]
            wait_for_value(lambda w=words: len(json.loads(command(w))["items"]), count, f"the ACLs of {node.name}")

    def tool(self, name, *words, **options):
        """One of Kafka's tools."""
        return self.world.java(name, "--bootstrap-server", self.servers, *words, **options)

    def alice(self):
        """The options with which a command or one of Kafka's tools logs in as alice."""
        path = self.world.folder / "alice.properties"
        path.write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
            f'sasl.jaas.config={PLAIN} required username="alice" password="{PASSWORD}";\n'
        )
        return ["--bootstrap-server", f"127.0.0.1:{self.user_ports[max(self.living())]}", "--command-config", path]

    def metrics(self, number):
        """Series, with their labels, to values."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_ports[number]}/metrics", timeout=60) as page:
            return {name: float(value) for name, value in re.findall(r"^([^#].*) (\S+)$", page.read().decode(), re.M)}

    def create(self, topic, partitions=1, replicas=None, **configs):
        """A tiered topic. `replicas` is a count, or a list of node ids for each partition. None removes a config."""
        words = ["--create", "--topic", topic]
        if isinstance(replicas, list):
            words += ["--replica-assignment", ",".join(":".join(map(str, ids)) for ids in replicas)]
        else:
            words += ["--partitions", partitions, "--replication-factor", replicas or min(len(self.nodes), 3)]
        for key, value in {**TOPIC_CONFIGS, **dotted(configs)}.items():
            words += [] if value is None else ["--config", f"{key}={value}"]
        command([self.world.millrace, "shim", "kafka-topics.sh", "--bootstrap-server", self.servers, *words])
        self.wait_until_known(topic)

    def wait_until_known(self, topic):
        """Until every living node knows a leader of each partition."""
        for node in self.living().values():
            with wire.Connection(node.port) as connection:
                wait_for(lambda c=connection: c.led(topic), f"{node.name} to know {topic}", SECONDS)

    def partitions(self, topic, number=None):
        """Partition to (leader, replicas, in-sync replicas), as one node has them; empty without the topic."""
        with wire.Connection(self.nodes[number or next(iter(self.living()))].port) as connection:
            return {part[1]: part[2:] for part in connection.metadata([topic])["topics"][topic][1]}

    def leader(self, topic, partition=0):
        """The id of its leader, once that is a living node."""

        def living_leader():
            number = self.partitions(topic).get(partition, (None,))[0]
            return number in self.living() and number

        return wait_for(living_leader, f"a leader of {topic}-{partition}", SECONDS)

    def ask_leader(self, topic, partition, ask):
        """Repeats ask(connection) until the first item of its result, the error, is 0; returns the other items."""
        seen = []

        def answered():
            with wire.Connection(self.nodes[self.leader(topic, partition)].port, SECONDS) as connection:
                seen[:] = ask(connection)
            check(seen[0] in (0, 3, 5, 6, 9, 19, 74, 75, 78), f"{topic}-{partition}: error {seen[0]}")
            return seen[0] == 0

        try:
            wait_for(answered, f"an answer about {topic}-{partition}", SECONDS)
        except AssertionError as failure:
            check(False, f"{failure}; the last answer: {seen}")
        return seen[1:]

    def offset(self, topic, timestamp, partition=0):
        """ListOffsets, for a time or for one of LATEST to PENDING_UPLOAD."""
        return self.ask_leader(topic, partition, lambda c: list_offset(c, topic, partition, timestamp))[1]

    def wait_until_in_sync(self, topic, replicas=None):
        """Until all replicas, or exactly these, are in sync in every partition. All living nodes must say so:
        one that lags may still have the ISR from before a restart."""

        def in_sync(number):
            found = self.partitions(topic, number).values()
            return found and all(sorted(isr) == sorted(replicas or assigned) for _, assigned, isr in found)

        wait_for(lambda: all(map(in_sync, self.living())), f"the replicas of {topic} to be in sync", SECONDS)

    def move(self, topic, replicas, partition=0):
        """Reassigns a partition and waits for the end."""
        path = self.world.folder / "move.json"
        rows = [{"topic": topic, "partition": partition, "replicas": replicas}]
        path.write_text(json.dumps({"version": 1, "partitions": rows}))
        words = ["--bootstrap-server", self.servers, "--execute", "--reassignment-json-file", path]
        command([self.world.millrace, "shim", "kafka-reassign-partitions.sh", *words])
        self.wait_until_on(topic, replicas, partition)

    def wait_until_on(self, topic, replicas, partition=0):
        """Until all living nodes know the end of the reassignment, and the old replicas are gone."""

        def moved(number):
            _, assigned, isr = self.partitions(topic, number)[partition]
            left_over = number not in replicas and (self.nodes[number].data / f"{topic}-{partition}").exists()
            return assigned == replicas and sorted(isr) == sorted(replicas) and not left_over

        wait_for(lambda: all(map(moved, self.living())), f"{topic}-{partition} to be on {replicas}", SECONDS)

    def write(self, topic, segments, partition=0):
        """Closes this many more segments, and puts one batch into the active one. Returns the log end."""
        first = self.offset(topic, LATEST, partition)
        end = (first // SEGMENT_RECORDS + segments) * SEGMENT_RECORDS + BATCH_RECORDS
        while first < end:
            last = first - first % BATCH_RECORDS + BATCH_RECORDS
            batch = wire.batch([value_at(offset) for offset in range(first, last)], timestamp=time_at(first))
            got = self.ask_leader(topic, partition, lambda c, b=batch: c.produce(topic, b, partition, acks=-1))[0]
            check_equal(got, first, f"the offset of a batch in {topic}-{partition}")
            first = last
        return end

    def local_segments(self, number, topic, partition=0):
        """The base offsets of a node's segment files."""
        return sorted(int(path.stem) for path in (self.nodes[number].data / f"{topic}-{partition}").glob("*.log"))

    def wait_until_tiered(self, topic, partition=0):
        """Until the leader has only its active segment, and no living replica in sync has a whole segment below that.
        Returns the leader's local start. A follower that has truncated its log may roll at other offsets."""
        seen = {}

        def only_tails():
            leader, _, isr = self.partitions(topic)[partition]
            seen.clear()
            seen.update({n: self.local_segments(n, topic, partition) for n in isr if n in self.living()})
            if len(seen.get(leader, ())) != 1:
                return False
            (start,) = seen[leader]
            trimmed = all(bases and all(base > start for base in bases[1:]) for bases in seen.values())
            return trimmed and self.offset(topic, LOCAL_START, partition) >= start

        try:
            wait_for(only_tails, f"{topic}-{partition} to be tiered", SECONDS)
        except AssertionError as failure:
            check(False, f"{failure}; local segments by node: {seen}")
        return self.offset(topic, LOCAL_START, partition)

    def read(self, topic, partition=0, start=None):
        """Offset to value, from `start` or the log start to the high watermark. For uncompressed batches."""
        at = self.offset(topic, EARLIEST, partition) if start is None else start
        end, found = self.offset(topic, LATEST, partition), {}

        def fetched():
            nonlocal at
            while at < end:
                _, data = self.ask_leader(topic, partition, lambda c, o=at: c.fetch(topic, o, partition))
                batches = list(batches_of(data))
                if not batches:
                    return False
                for first, last, batch in batches:
                    found.update({o: r.value for o, r in enumerate(records_of(batch), first) if at <= o < end})
                    at = last + 1
            return True

        wait_for(fetched, f"the records of {topic}-{partition}", SECONDS)
        return found

    def check_records(self, topic, partition=0, start=0):
        """The log starts at `start`, and has what write() wrote."""
        check_equal(self.offset(topic, EARLIEST, partition), start, f"the log start of {topic}-{partition}")
        found = self.read(topic, partition)
        wrong = [o for o in range(start, self.offset(topic, LATEST, partition)) if found.get(o) != value_at(o)]
        check_equal(wrong, [], f"missing or wrong offsets of {topic}-{partition}")

    def segments(self, topic=None, partition=None, states=(COPY_FINISHED,)):
        """The segments of the metadata topic that are in these states, in the order of their offsets."""
        found = {}
        for index in self.partitions(METADATA_TOPIC):
            for value in self.read(METADATA_TOPIC, index).values():
                MetadataRecord(value).apply_to(found)
        chosen = [s for s in found.values() if topic in (None, s.topic) and partition in (None, s.partition)]
        return sorted((s for s in chosen if s.state in states), key=lambda s: (s.topic, s.partition, s.start, s.end))

    def objects(self, topic=None):
        """The keys of segments' objects, without PREFIX."""
        keys = (key.removeprefix(f"{PREFIX}/") for key in self.store.keys(f"{PREFIX}/"))
        name = ".*" if topic is None else re.escape(topic)
        return sorted(
            key for key in keys if re.match(rf"{name}-[\w-]{{22}}/\d+/", key) and not key.startswith("_millrace/")
        )

    def wait_until_store_matches(self, topic=None):
        """Until the store has exactly the objects of the finished segments."""
        seen = []

        def matches():
            wanted = {segment.key(suffix) for segment in self.segments(topic) for suffix in SUFFIXES}
            stored = set(self.objects(topic))
            seen[:] = [sorted(wanted - stored), sorted(stored - wanted)]
            return wanted == stored

        try:
            wait_for(matches, "the store to match the metadata topic", SECONDS)
        except AssertionError as failure:
            check(False, f"{failure}; missing and surplus objects: {seen}")
