# tests/interop/balanced_cluster.py: a cluster for the balancer's tests, and a producer that loads it.
"""One dedicated controller and any number of brokers, so that a test may stop every broker."""

import collections
import json
import re
import threading
import urllib.request

from harness import check, check_equal, command, free_ports, wait_for

import wire

CONTROLLER_ID = 100
PLAN_TOPIC = "__millrace_plans"
SECONDS = 120
PASSWORD = "secret"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SETTINGS = {
    "shards": 2,
    "admin.listeners": "none",
    "broker.heartbeat.interval.ms": 500,
    "balancer.mode": "continuous",
    "balancer.delay.ms": 500,
    "balancer.disk.high.water.percent": 100,  # the disk of this machine may be nearly full
    "balancer.imbalance.percent": 1000,  # no plans for leaders or bytes between the plans that a test expects
    "replica.fetch.max.bytes": 16384,  # a throttle takes effect after the first fetch
}
# A broker that a busy machine stalls for some seconds keeps its leaderships and stays in the ISR.
PATIENT = {"leader.silence.timeout.ms": -1}


def metadata_at(node):
    """The brokers and topics that one broker knows."""
    with wire.Connection(node.port) as connection:
        found = connection.metadata(None)
    topics = {name: (error, sorted(parts)) for name, (error, parts) in found["topics"].items()}
    return {"brokers": sorted(found["brokers"]), "topics": topics}


def partitions_in(metadata, topic):
    """Partition to (leader, replicas, in-sync replicas)."""
    return {part[1]: part[2:] for part in metadata["topics"][topic][1]}


class BalancedCluster:
    """With `acls`, nodes and commands are super users, and the user alice has no ACL."""

    def __init__(self, world, acls=False, **settings):
        world.only_millrace()
        self.world, self.acls = world, acls
        self.settings = {**SETTINGS, **settings}
        if acls:
            self.settings["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
            self.settings["super.users"] = "User:ANONYMOUS"
        self.brokers, self.admin_ports, self.sasl_ports = {}, {}, {}
        self.controller = world.broker(name="controller", started=False)
        listener = f"CONTROLLER://127.0.0.1:{self.controller.controller_port}"
        self.controller.settings.update(self.settings, listeners=listener)
        self.controller.settings.update(
            {"node.id": CONTROLLER_ID, "process.roles": "controller", "advertised.listeners": listener}
        )
        self.controller.write_config()
        self.controller.format().start(wait=False)

    def add(self, racks):
        """Starts a new broker for each id and rack."""
        for number, rack in racks.items():
            node = self.brokers[number] = self.world.broker(name=f"broker{number}", started=False)
            self.admin_ports[number], self.sasl_ports[number] = free_ports(2)
            listeners = f"PLAINTEXT://{node.server},USERS://127.0.0.1:{self.sasl_ports[number]}"
            node.settings.update(self.settings, listeners=listeners)
            node.settings.update(
                {
                    "node.id": number,
                    "process.roles": "broker",
                    "broker.rack": rack,
                    "advertised.listeners": listeners,
                    "controller.quorum.bootstrap.servers": f"127.0.0.1:{self.controller.controller_port}",
                    "admin.listeners": f"http://127.0.0.1:{self.admin_ports[number]}",
                    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
                    "listener.name.users.sasl.enabled.mechanisms": "PLAIN",
                    "listener.name.users.plain.sasl.jaas.config": f'{PLAIN} required user_alice="{PASSWORD}";',
                }
            )
            node.write_config()
            node.format("--no-initial-controllers")
        self.start(*racks)

    def start(self, *numbers):
        for number in numbers:
            self.brokers[number].start(wait=False)
        for number in numbers:
            wait_for(self.brokers[number].ready, f"broker {number}", SECONDS)
        wait_for(lambda: self.unfenced() >= set(numbers), f"brokers {numbers} to be unfenced", SECONDS)

    def living(self):
        return {number: node for number, node in list(self.brokers.items()) if node.alive()}

    def run(self, *words, **options):
        servers = ",".join(node.server for node in self.living().values())
        return command([self.world.millrace, *words, "-b", servers, "--timeout", "60s"], timeout=SECONDS, **options)

    def as_alice(self, *words):
        """Returns the exit code, standard output and standard error."""
        path = self.world.folder / "alice.properties"
        path.write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
            f'sasl.jaas.config={PLAIN} required username="alice" password="{PASSWORD}";\n'
        )
        server = f"127.0.0.1:{self.sasl_ports[max(self.living())]}"
        return command([self.world.millrace, *words, "-b", server, "--command-config", path], code=None)

    def items(self, *words, **options):
        return json.loads(self.run(*words, "-o", "json", **options))["items"]

    def configure(self, **configs):
        """Returns when every living broker has the cluster-wide configs."""
        pairs = {key.replace("_", "."): str(value) for key, value in configs.items()}
        self.run("config", "set", "broker", "all", *(f"{key}={value}" for key, value in pairs.items()))

        def has_them(number):
            found = self.items("config", "get", "broker", number)
            return pairs.items() <= {(item["key"], item["value"]) for item in found}

        for number in self.living():
            wait_for(lambda number=number: has_them(number), f"the configs at broker {number}", SECONDS)

    def metadata(self):
        """Returns once all living brokers agree. The result is then no older than what any of them has shown before,
        and the next command finds it on every broker."""

        def agreed():
            first, *others = map(metadata_at, self.living().values())
            return all(other == first for other in others) and first

        return wait_for(agreed, "the brokers to have the same metadata", SECONDS)

    def unfenced(self):
        return {number for number, *_ in self.metadata()["brokers"]}

    def partitions(self, topic):
        return partitions_in(self.metadata(), topic)

    def assignment(self, topic):
        return {index: sorted(replicas) for index, (_, replicas, _) in self.partitions(topic).items()}

    def counts(self, topic):
        return collections.Counter(number for replicas in self.assignment(topic).values() for number in replicas)

    def is_in_sync(self, topic):
        return all(sorted(replicas) == sorted(isr) for _, replicas, isr in self.partitions(topic).values())

    def create(self, topic, partitions, kibibytes):
        """With three replicas, and so much data in each partition."""
        self.run("topic", "create", topic, "-p", partitions, "-r", 3, "-c", "min.insync.replicas=1")
        wait_for(lambda: topic in self.metadata()["topics"], f"topic {topic}", SECONDS)
        batch = wire.batch([b"x" * 16000])
        for index, (leader, _, _) in self.partitions(topic).items():
            with wire.Connection(self.brokers[leader].port) as connection:
                for _ in range(kibibytes // 16):
                    stored = lambda c=connection, i=index: c.produce(topic, batch, i, acks=-1)[0] == 0  # noqa: E731
                    wait_for(stored, f"{topic}-{index} to take a record", SECONDS)

    def status(self):
        return self.items("balancer", "status")[0]

    def wait_for_state(self, state, reason="", **fields):
        """Returns the status once it has this state and these fields, and its reason contains the text."""
        seen = []

        def reached():
            seen[:] = [self.status()]
            wanted = {"state": state, **fields}
            return wanted.items() <= seen[0].items() and reason in seen[0]["reason"]

        try:
            wait_for(reached, f"the balancer to be {state} ({reason!r}, {fields})", SECONDS)
        except AssertionError as failure:
            check(False, f"{failure}; it is {seen}")
        return seen[0]

    def plans(self):
        """By id."""
        if PLAN_TOPIC not in self.metadata()["topics"]:
            return {}
        return {plan["id"]: plan for plan in self.items("reassign-partitions", "list")}

    def wait_for_plan(self, plan, state):
        wait_for(lambda: self.plans()[plan]["state"] == state, f"plan {plan} to be {state}", SECONDS)
        return self.plans()[plan]

    def metrics(self, number):
        """The balancer's series, with their labels, to their values."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_ports[number]}/metrics", timeout=60) as page:
            found = re.findall(r"^millrace_balancer_(.*) (\S+)$", page.read().decode(), re.M)
        return {series: float(value) for series, value in found}


class Load:
    """Writes numbered records with acks=all to every partition in turn, until check_records()."""

    def __init__(self, cluster, topic):
        self.cluster, self.topic = cluster, topic
        self.acknowledged = 0
        self.fewest_in_sync = 3
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        cluster.world.at_end(self.stopping.set)

    def run(self):
        while not self.stopping.wait(0.02):
            try:
                partitions = partitions_in(metadata_at(next(iter(self.cluster.living().values()))), self.topic)
                self.fewest_in_sync = min(self.fewest_in_sync, *(len(isr) for _, _, isr in partitions.values()))
                index = self.acknowledged % len(partitions)
                batch = wire.batch([f"record {self.acknowledged} ".encode().ljust(200, b"x")])
                with wire.Connection(self.cluster.brokers[partitions[index][0]].port) as connection:
                    self.acknowledged += connection.produce(self.topic, batch, index, acks=-1)[0] == 0
            except (OSError, wire.Closed, KeyError, AttributeError):
                continue  # a broker is down, or is being stopped

    def check_records(self):
        check(self.thread.is_alive(), "the producer has ended early")
        self.stopping.set()
        self.thread.join()
        check(self.acknowledged > 0, "no record was acknowledged")
        lines = self.cluster.run("consume", self.topic, "--from", "earliest", "--exit", "--contains", "record ")
        stored = {int(number) for number in re.findall(r"record (\d+) ", lines)}
        check_equal(set(range(self.acknowledged)) - stored, set(), "acknowledged records that are lost")
