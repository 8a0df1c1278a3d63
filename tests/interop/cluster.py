# tests/interop/cluster.py: the test cluster, at the product's defaults.
"""cluster = Cluster(world, brokers=3, **QUICK)
    cluster.create("t", min_insync_replicas=2)
    cluster.append("t", [Record(b"key", b"value")])
    cluster.nodes[cluster.leader("t")].kill()
    check_equal(cluster.read("t"), {0: b"value"}, "the records")

A node's config has its id, addresses and directories, and what the test asks for. Early failover is therefore on, and
a broker that a busy machine stalls loses its leaderships. Requests here follow the leader, and append() is idempotent.
leader_epoch() and silent_brokers() show whether such a failover has happened.

tiered.py, tiered_kafka.py, groups.py, balancer.py and plans.py have functions for single features."""

import base64
import contextlib
import dataclasses
import itertools
import json
import os
import re
import signal
import struct
import urllib.request

from coordinators import Client
from harness import CLUSTER_ID, Failure, check, command, free_ports, wait_for
from record_fixtures import BATCH_HEADER_BYTES, batch_of, records_of

import wire

SECONDS = 120
CONTROLLER_ID = 100
DEDICATED = (CONTROLLER_ID,)  # as `controllers`, it lets a test stop every broker
PASSWORD = "secret"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
LATEST, EARLIEST, MAX_TIMESTAMP, LOCAL_START, TIERED_END, PENDING_UPLOAD = range(-1, -7, -1)
LEADER_CHANGE_ERRORS = (3, 5, 6, 7, 9, 19, 20, 74, 75, 78)  # also those of a timeout and of a small ISR
FIRST_PRODUCER_ID = 1 << 40  # above the ids that a controller assigns
COORDINATOR_TOPICS = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")


def coordinator_partitions(count):
    return {f"{topic}.num.partitions": count for topic in COORDINATOR_TOPICS}


# Fewer threads and partitions, and shorter waits. It switches nothing off.
QUICK = {
    "shards": 2,
    "broker.heartbeat.interval.ms": 500,
    "group.initial.rebalance.delay.ms": 0,
    **coordinator_partitions(1),
}


@dataclasses.dataclass(frozen=True)
class Program:
    """What a node runs: Program(path=...) is another Millrace, and Program("kafka", "4.0.0") a release of Kafka."""

    kind: str = "millrace"
    release: str | None = None
    path: str | None = None


THIS_BUILD, APACHE_KAFKA = Program(), Program("kafka")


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
    except Failure as failure:
        raise Failure(f"{failure}; wanted {wanted!r}, last got {seen}") from None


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


def set_program(node, program):
    """For the node's next start."""
    node.kind, node.release, node.millrace = (
        program.kind,
        program.release,
        program.path and os.path.abspath(program.path),
    )
    return node


class Cluster:
    """`nodes` has the brokers by id, and `voters` the controllers. Their values are of the class harness.Broker.

    brokers         their number; ids start at 1
    controllers     their ids, by default those of the first three brokers; another id is a dedicated controller
    static_quorum   controller.quorum.voters instead of --initial-controllers
    racks           id to rack
    acls            adds an authorizer. Nodes and run() are super users. alice and bob log in at `user_ports`.
    store           one of object_stores.py; nodes and commands get its credentials
    log_dirs        the number of each broker's log directories
    program         a Program, or a dict from id to Program; by default what --broker selects
    format_options  more options of `storage format`
    by_node         id to settings of that node
    cluster_id      for a test with several clusters
    started         False leaves the nodes with configs, and not formatted
    settings        of all nodes, with _ for a dot; None leaves a key unset
    """

    def __init__(
        self,
        world,
        brokers=3,
        *,
        controllers=None,
        static_quorum=False,
        racks=None,
        acls=False,
        store=None,
        log_dirs=1,
        program=None,
        format_options=(),
        by_node=None,
        name="node",
        cluster_id=CLUSTER_ID,
        started=True,
        **settings,
    ):
        self.cluster_id = cluster_id
        self.world, self.name, self.acls, self.racks = world, name, acls, racks or {}
        self.store = store and store.export()
        self.settings, self.by_node = dotted(settings), by_node or {}
        self._static_quorum, self._format_options = static_quorum, format_options
        self._program, self._log_dirs, self._first_size = program, log_dirs, brokers
        self._paused, self._producer_ids = set(), itertools.count(FIRST_PRODUCER_ID)
        self.admin_ports, self.user_ports = {}, {}
        self.nodes = {number: self._new_node(number) for number in range(1, brokers + 1)}
        self.voters = {n: self.nodes.get(n) or self._new_node(n) for n in controllers or list(self.nodes)[:3]}
        for number in self.voters | self.nodes:
            self.write_config(number)
        if started:
            self.format_and_start()

    # ---- nodes ----

    def _new_node(self, number):
        self.admin_ports[number], self.user_ports[number] = free_ports(2)
        node = self.world.broker(name=f"{self.name}{number}", started=False)
        node.cluster_id = self.cluster_id
        program = self._program.get(number) if isinstance(self._program, dict) else self._program
        return set_program(node, program) if program else node

    def node(self, number):
        """A broker or a controller."""
        return self.nodes.get(number) or self.voters[number]

    def log_dirs(self, number):
        """The first is the node's `data`."""
        first, count = self.node(number).data, self._log_dirs if number in self.nodes else 1
        return [first, *(first.with_name(f"data{index}") for index in range(2, count + 1))]

    def _identity(self, number):
        node, roles, ports = self.node(number), [], {}
        if number in self.nodes:
            roles += ["broker"]
            ports |= {"PLAINTEXT": node.port} | ({"USERS": self.user_ports[number]} if self.acls else {})
        advertised = dict(ports)
        if number in self.voters:
            roles += ["controller"]
            ports["CONTROLLER"] = node.controller_port
        places = {n: f"127.0.0.1:{voter.controller_port}" for n, voter in self.voters.items()}
        if self._static_quorum:
            quorum = {"controller.quorum.voters": ",".join(f"{n}@{place}" for n, place in places.items())}
        else:
            quorum, advertised = {"controller.quorum.bootstrap.servers": ",".join(places.values())}, ports

        def listeners(chosen):
            return ",".join(f"{name}://127.0.0.1:{port}" for name, port in chosen.items()) or None

        return {
            "node.id": number,
            "process.roles": ",".join(roles),
            "broker.rack": self.racks.get(number),
            "log.dirs": ",".join(map(str, self.log_dirs(number))),
            "listeners": listeners(ports),
            "advertised.listeners": listeners(advertised),
            "controller.listener.names": "CONTROLLER",
            "admin.listeners": f"http://127.0.0.1:{self.admin_ports[number]}",
            **quorum,
        }

    def _security(self, number):
        settings = {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
        }
        if number in self.nodes:
            users = f'user_alice="{PASSWORD}" user_bob="{PASSWORD}"'
            settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT"
            settings["listener.name.users.sasl.enabled.mechanisms"] = "PLAIN"
            settings["listener.name.users.plain.sasl.jaas.config"] = f"{PLAIN} required {users};"
        return settings

    def write_config(self, number):
        """From `settings` and `by_node`, for the node's next start. It replaces the presets of harness.Broker."""
        settings = self._identity(number) | (self._security(number) if self.acls else {})
        if self._first_size < 3:
            settings |= {f"{topic}.replication.factor": self._first_size for topic in COORDINATOR_TOPICS}
        if self._first_size == 1:
            settings |= {"transaction.state.log.min.isr": 1, "share.coordinator.state.topic.min.isr": 1}
        settings |= self.settings | self.by_node.get(number, {})
        self.node(number).settings = {key: value for key, value in settings.items() if value is not None}
        self.node(number).write_config()

    def format(self, number, founding=False):
        """Unless it is `founding` the cluster, the node gets new directory ids, as after the loss of its disks."""
        if self._static_quorum:
            quorum = []
        elif founding and number in self.voters:
            ids = {n: base64.urlsafe_b64encode(b"directory%7d" % n).decode().rstrip("=") for n in self.voters}
            voters = (f"{n}@127.0.0.1:{voter.controller_port}:{ids[n]}" for n, voter in self.voters.items())
            quorum = ["--initial-controllers", ",".join(voters)]
        else:
            quorum = ["--no-initial-controllers"]
        self.node(number).format(*quorum, *self._format_options, static=self._static_quorum)

    def format_and_start(self):
        for number in self.voters | self.nodes:
            self.format(number, founding=True)
        self.start(*self.voters | self.nodes)

    def add(self, *numbers):
        """Starts new brokers. The arguments `racks`, `program` and `by_node` apply to them too."""
        for number in numbers:
            self.nodes[number] = self._new_node(number)
            self.write_config(number)
            self.format(number)
        self.start(*numbers)

    def start(self, *numbers):
        """Returns when the living brokers list each other."""
        for number in numbers:
            self.node(number).start(wait=False)
        wanted = {*self.living(), *(number for number in numbers if number in self.nodes)}

        def lists_all(number):
            return self.nodes[number].ready() and wanted <= {row[0] for row in self.metadata(number, [])["brokers"]}

        wait_for(lambda: all(map(lists_all, wanted)), f"brokers {wanted} to list each other", SECONDS)

    def restart(self, number, program=None):
        """After a clean stop, and with another program if one is given."""
        node = self.node(number).stop()
        if program:
            set_program(node, program)
        self.start(number)

    def pause(self, number):
        """Returns when all its threads have stopped. On a busy machine some run on after the signal is sent."""
        process = self.node(number).process
        self._paused.add(process)
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED)

    def resume(self, number):
        self.node(number).process.send_signal(signal.SIGCONT)
        self._paused.discard(self.node(number).process)

    @contextlib.contextmanager
    def paused(self, *numbers):
        for number in numbers:
            self.pause(number)
        try:
            yield
        finally:
            for number in numbers:
                self.resume(number)

    def living(self):
        """The brokers that run and are not paused."""
        return {n: node for n, node in list(self.nodes.items()) if node.alive() and node.process not in self._paused}

    def silent_brokers(self):
        """The brokers that an early failover has ever replaced."""
        logs = "".join(node.log.read_text(errors="replace") for node in self.voters.values())
        return set(map(int, re.findall(r"broker (\d+) \(epoch \d+\) is silent", logs)))

    def metrics(self, number):
        """Series, with their labels, to values."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_ports[number]}/metrics", timeout=60) as page:
            return {name: float(value) for name, value in re.findall(r"^([^#].*) (\S+)$", page.read().decode(), re.M)}

    # ---- commands ----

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

    def items(self, *words, **options):
        return self.json(*words, **options)["items"]

    def tool(self, name, *words, **options):
        """One of Kafka's tools."""
        return self.world.java(name, "--bootstrap-server", self.servers, *words, **options)

    def script(self, name, *words, **options):
        """Millrace's version of one of Kafka's tools. It needs no JVM."""
        program = [self.world.millrace, "shim", f"kafka-{name}.sh", "--bootstrap-server", self.servers]
        return command([*program, *words], timeout=SECONDS, **options)

    def kcat(self, *words, **options):
        usual = ["-b", self.servers, "-m", 30, *(["-X", "fetch.wait.max.ms=50"] if "-C" in words else [])]
        return command(["kcat", *usual, *words], timeout=SECONDS, **options)

    def alice(self):
        """The options with which a command or one of Kafka's tools logs in as alice."""
        path = self.world.folder / "alice.properties"
        path.write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
            f'sasl.jaas.config={PLAIN} required username="alice" password="{PASSWORD}";\n'
        )
        return ["--bootstrap-server", f"127.0.0.1:{self.user_ports[max(self.living())]}", "--command-config", path]

    def as_alice(self, *words, **options):
        """Returns the command's exit code, standard output and standard error."""
        return command([self.world.millrace, *words, *self.alice()], code=None, timeout=SECONDS, **options)

    def wait_for_acls(self, count):
        """Until every node has so many ACLs. It then also has all earlier metadata."""
        for node in self.living().values():
            words = [self.world.millrace, "acl", "list", "-o", "json", "-b", node.server, "--timeout", "60s"]
            wait_for_value(lambda w=words: len(json.loads(command(w))["items"]), count, f"the ACLs of {node.name}")

    def configure(self, **configs):
        """Returns when every living broker has the cluster-wide configs."""
        pairs = {key: str(value) for key, value in dotted(configs).items()}
        self.run("config", "set", "broker", "all", *(f"{key}={value}" for key, value in pairs.items()))

        def has_them(number):
            found = self.items("config", "get", "broker", number)
            return pairs.items() <= {(item["key"], item["value"]) for item in found}

        for number in self.living():
            wait_for(lambda number=number: has_them(number), f"the configs at broker {number}", SECONDS)

    # ---- metadata ----

    def _agreed(self, view):
        """view(id), once it is equal on all living brokers. The result is then no older than what any of them has
        shown before, and the next command finds it on every broker."""

        def agreed():
            views = [view(number) for number in self.living()]
            return all(one == views[0] for one in views) and views

        return wait_for(agreed, "the brokers to have the same metadata", SECONDS)[0]

    def metadata(self, number, topics=None):
        with wire.Connection(self.nodes[number].port, SECONDS) as connection:
            return connection.metadata(topics)

    def active_controller(self):
        def elected():
            with Client(self.world, self.nodes[max(self.living())]) as client:
                number = client.active_controller()
            return number in self.voters and number

        return wait_for(elected, "an active controller", SECONDS)

    def unfenced(self):
        return self._agreed(lambda number: {row[0] for row in self.metadata(number, [])["brokers"]})

    def topics(self):
        return self._agreed(lambda number: set(self.metadata(number)["topics"]))

    def partitions(self, topic, number=None):
        """Partition to (leader, replicas, in-sync replicas), on one broker or on all; empty without the topic."""
        if number is None:
            return self._agreed(lambda each: self.partitions(topic, each))
        return {part[1]: part[2:] for part in self.metadata(number, [topic])["topics"][topic][1]}

    def assignment(self, topic):
        return {index: sorted(replicas) for index, (_, replicas, _) in self.partitions(topic).items()}

    def leader(self, topic, partition=0, number=None):
        """The id of its leader, once that is a living broker."""

        def living_leader():
            found = self.partitions(topic, number).get(partition, (None,))[0]
            return found in self.living() and found

        return wait_for(living_leader, f"a leader of {topic}-{partition}", SECONDS)

    def leader_epoch(self, topic, partition=0):
        """0 while the partition has had only one leader."""
        return self.ask_leader(topic, partition, lambda c: list_offset(c, topic, partition, LATEST))[2]

    def is_in_sync(self, topic, replicas=None):
        """Whether all replicas, or exactly these, are in sync in every partition."""
        found = self.partitions(topic).values()
        return bool(found) and all(sorted(isr) == sorted(replicas or assigned) for _, assigned, isr in found)

    def wait_until_in_sync(self, topic, replicas=None):
        wait_for(lambda: self.is_in_sync(topic, replicas), f"the replicas of {topic} to be in sync", SECONDS)

    def wait_until_all_in_sync(self):
        wait_for(lambda: all(map(self.is_in_sync, self.topics())), "all replicas to be in sync", SECONDS)

    # ---- topics and records ----

    def create(self, topic, partitions=1, replicas=None, **configs):
        """`replicas` is a count, by default up to 3, or a list of ids for each partition. None omits a config."""
        words = ["--create", "--topic", topic]
        if isinstance(replicas, list):
            words += ["--replica-assignment", ",".join(":".join(map(str, ids)) for ids in replicas)]
        else:
            words += ["--partitions", partitions, "--replication-factor", replicas or min(len(self.nodes), 3)]
        for key, value in dotted(configs).items():
            words += [] if value is None else ["--config", f"{key}={value}"]
        self.script("topics", *words)
        self.wait_until_known(topic)

    def wait_until_known(self, topic):
        """Until every living node knows a leader of each partition."""
        for node in self.living().values():
            with wire.Connection(node.port) as connection:
                wait_for(lambda c=connection: c.led(topic), f"{node.name} to know {topic}", SECONDS)

    def move(self, topic, replicas, partition=0):
        """Reassigns a partition and waits for the end."""
        path = self.world.folder / "move.json"
        rows = [{"topic": topic, "partition": partition, "replicas": replicas}]
        path.write_text(json.dumps({"version": 1, "partitions": rows}))
        self.script("reassign-partitions", "--execute", "--reassignment-json-file", path)
        self.wait_until_on(topic, replicas, partition)

    def wait_until_on(self, topic, replicas, partition=0):
        """Until all living nodes know the end of the reassignment, and the old replicas are gone."""

        def moved(number):
            _, assigned, isr = self.partitions(topic, number)[partition]
            folders = (home / f"{topic}-{partition}" for home in self.log_dirs(number))
            left_over = number not in replicas and any(folder.exists() for folder in folders)
            return assigned == replicas and sorted(isr) == sorted(replicas) and not left_over

        wait_for(lambda: all(map(moved, self.living())), f"{topic}-{partition} to be on {replicas}", SECONDS)

    def ask_leader(self, topic, partition, ask, error=0):
        """Repeats ask(connection) until the first item of its result is this error code; returns the other items."""
        seen = []

        def answered():
            leader = self.leader(topic, partition, min(self.living()))
            with wire.Connection(self.nodes[leader].port, SECONDS) as connection:
                seen[:] = ask(connection)
            check(seen[0] in (error, *LEADER_CHANGE_ERRORS), f"{topic}-{partition}: error {seen[0]}")
            return seen[0] == error

        try:
            wait_for(answered, f"an answer about {topic}-{partition}", SECONDS)
        except Failure as failure:
            raise Failure(f"{failure}; the last answer: {seen}") from None
        return seen[1:]

    def offset(self, topic, timestamp, partition=0):
        """ListOffsets, for a time or for one of LATEST to PENDING_UPLOAD."""
        return self.ask_leader(topic, partition, lambda c: list_offset(c, topic, partition, timestamp))[1]

    def produce(self, topic, batch, partition=0):
        """With acks=all; returns the base offset. After a failover, a batch without a producer may be stored twice."""
        return self.ask_leader(topic, partition, lambda c: c.produce(topic, batch, partition, acks=-1))[0]

    def append(self, topic, records, partition=0, **options):
        """Stores the records once, as the first batch of a new producer; returns the base offset."""
        return self.produce(topic, batch_of(records, producer=(next(self._producer_ids), 0, 0), **options), partition)

    def records(self, topic, partition=0, start=None):
        """Offset to record, from `start` or the log start to the high watermark. For uncompressed batches; within a
        batch that has holes, the offsets are counted without them."""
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
                    found.update({o: record for o, record in enumerate(records_of(batch), first) if at <= o < end})
                    at = last + 1
            return True

        wait_for(fetched, f"the records of {topic}-{partition}", SECONDS)
        return found

    def read(self, topic, partition=0, start=None):
        """Offset to value."""
        return {offset: record.value for offset, record in self.records(topic, partition, start).items()}

    def consume(self, topic):
        """The values of all partitions, as kcat reads them."""
        return self.kcat("-C", "-t", topic, "-o", "beginning", "-e", "-q").splitlines()

    def local_segments(self, number, topic, partition=0):
        """The base offsets of a broker's segment files."""
        files = (path for folder in self.log_dirs(number) for path in (folder / f"{topic}-{partition}").glob("*.log"))
        return sorted(int(path.stem) for path in files)
