# tests/interop/zookeeper_kafka.py: Apache Kafka 2 and 3 with ZooKeeper, from Maven Central.
"""source = ZooKeeperKafka(world, "2.4.1", brokers=2)

It has the methods of cluster.Cluster that need neither KRaft nor a command of Millrace."""

import fcntl
import struct
import subprocess

from cluster import SECONDS, Cluster
from harness import CACHE, FETCH_SECONDS, Broker, command, die_with_parent, free_ports, wait_for

import wire

LOG4J = """log4j.rootLogger=INFO,out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=[%d] %p %m (%c)%n
"""


def fetch_jars(folder, artifacts, alone=()):
    """Puts the artifacts and their dependencies into the folder's `libs`, and those of `alone` without any."""
    entry = "<dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>{}</dependency>"
    nothing = "<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>"
    (folder / "pom.xml").write_text(
        '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
        "<groupId>millrace</groupId><artifactId>source</artifactId><version>1</version><dependencies>"
        + "".join(entry.format(*artifact.split(":"), "") for artifact in artifacts)
        + "".join(entry.format(*artifact.split(":"), nothing) for artifact in alone)
        + "</dependencies></project>"
    )
    options = ["-DoutputDirectory=libs", "-DexcludeArtifactIds=slf4j-log4j12,log4j"]
    command(["mvn", "-q", "-B", "dependency:copy-dependencies", *options], timeout=FETCH_SECONDS, cwd=folder)


def fetched(version):
    folder = CACHE / f"kafka-zookeeper/{version}"
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (folder / "log4j.properties").exists():
            return folder
        artifacts = [f"org.apache.kafka:kafka_2.12:{version}", "org.slf4j:slf4j-reload4j:1.7.36"]
        if version < "2.4":  # its own ZooKeeper client resolves no address on Java 17
            artifacts.append("org.apache.zookeeper:zookeeper:3.5.9")
        fetch_jars(folder, artifacts)
        (folder / "log4j.properties").write_text(LOG4J)
    return folder


def launch(home, log, main_class, config):
    options = ["-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
    options += [f"-Dlog4j.configuration=file:{home}/log4j.properties", "-cp", f"{home}/libs/*"]
    with log.open("ab") as output:
        return subprocess.Popen(
            ["java", *options, main_class, config],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            preexec_fn=die_with_parent,  # noqa: PLW1509
        )


class OldBroker(Broker):
    def __init__(self, world, home, name, settings):
        super().__init__(world, "kafka", name, {})
        self.home, self.settings = home, {"log.dirs": self.data, **settings}
        self.settings["listeners"] = f"PLAINTEXT://{self.server}" + settings.get("listeners", "")
        self.write_config()
        world.brokers.append(self)

    def start(self, wait=False, limits=None):  # noqa: ARG002
        self.process = launch(self.home, self.log, "kafka.Kafka", self.config)
        return self


class ZooKeeperKafka(Cluster):
    def __init__(self, world, version, brokers=1, settings=None):
        super().__init__(world, 0, started=False)
        home, (port,) = fetched(version), free_ports(1)
        folder = world.folder / f"zookeeper{port}"
        folder.mkdir()
        (folder / "zoo.cfg").write_text(
            f"dataDir={folder}\nclientPort={port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n"
            "forceSync=no\n"
        )
        self.zookeeper = launch(
            home, folder / "log", "org.apache.zookeeper.server.ZooKeeperServerMain", folder / "zoo.cfg"
        )
        world.at_end(lambda: (self.zookeeper.kill(), self.zookeeper.wait()))
        shared = {
            "zookeeper.connect": f"127.0.0.1:{port}",
            "zookeeper.connection.timeout.ms": 60_000,
            "group.initial.rebalance.delay.ms": 0,
            "transaction.state.log.min.isr": 1,
        }
        for topic in ("offsets.topic", "transaction.state.log"):
            shared |= {f"{topic}.num.partitions": 2, f"{topic}.replication.factor": brokers}
        shared |= settings or {}
        for number in range(1, brokers + 1):
            self.nodes[number] = OldBroker(world, home, f"kafka{port}-{number}", {"broker.id": number, **shared})
        self.start(*self.nodes)

    def create(self, topic, partitions=1, replicas=None, **configs):
        """Kafka 4's tool refuses the old configs."""
        pairs = [wire.string(key.replace("_", ".")) + wire.string(str(value)) for key, value in configs.items()]
        item = wire.string(topic) + struct.pack(">ih", partitions, replicas or len(self.nodes))
        body = wire.array([item + wire.array([]) + wire.array(pairs)]) + struct.pack(">ib", 30_000, 0)

        def created_by(node):
            with wire.Connection(node.port, SECONDS) as connection:
                answer = connection.ask(wire.CREATE_TOPICS, 2, body)
                answer.take("ii")
                answer.string()
                return answer.take("h") == 0

        wait_for(lambda: any(map(created_by, self.living().values())), f"the controller to create {topic}", SECONDS)
        self.wait_until_known(topic)

    def offset(self, topic, timestamp, partition=0):
        return self.ask_leader(topic, partition, lambda c: c.list_offset(topic, partition, timestamp))[1]

    def produce(self, topic, batch, partition=0):
        def send(connection):
            part = struct.pack(">ii", partition, len(batch)) + batch
            head = wire.nullable(None) + struct.pack(">hi", -1, SECONDS * 1000)
            answer = connection.ask(wire.PRODUCE, 3, head + wire.array([wire.string(topic) + wire.array([part])]))
            return answer.array(lambda: (answer.string(), answer.array(lambda: answer.take("ihq"))))[0][1][0][1:]

        return self.ask_leader(topic, partition, send)[0]

    def kill_and_restart(self, number):
        """ZooKeeper refuses the broker until its old session has ended."""
        self.nodes[number].kill()
        wait_for(lambda: number not in self.unfenced(), f"the session of broker {number} to end", SECONDS)
        self.start(number)
