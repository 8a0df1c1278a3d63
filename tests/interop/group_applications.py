# tests/interop/group_applications.py: share consumers and a Kafka Streams application, and checks of their output.
"""All read the topic INPUT of a cluster from groups.start."""

import collections
import subprocess

import golang
import groups
import table_readers
from group_requests import SECONDS
from harness import CACHE, HERE, KAFKA, Failure, check, check_equal, command, die_with_parent, jvm, wait_for

INPUT, OUTPUT, PARTITIONS = "in", "out", 3
# Killed nodes and members are noticed soon.
BRISK = {
    "broker.session.timeout.ms": 4000,
    "group.share.min.record.lock.duration.ms": 5000,
    "group.share.record.lock.duration.ms": 5000,
    "group.streams.initial.rebalance.delay.ms": 0,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    **{
        f"group.{kind}.{bound}{key}.ms": value
        for kind in ("share", "streams")
        for bound in ("", "min.")
        for key, value in (("session.timeout", 6000), ("heartbeat.interval", 300))
    },
}


def java_consumer():
    return jvm("ShareReader", source=True)


def librdkafka_consumer():
    return [table_readers.python(), HERE / "clients/share_reader.py"]


def franz_go_consumer():
    program = CACHE / "franz_go/share"
    golang.go("build", "-o", program, "./share")
    return [program]


class Application:
    """The processes of one group. They append to the same two files."""

    def __init__(self, cluster, group):
        self.cluster, self.group, self.processes = cluster, group, []
        self.output, self.log = (cluster.world.folder / f"{group}.{suffix}" for suffix in ("out", "log"))
        self.servers = cluster.servers
        cluster.world.at_end(self.kill_all)

    def spawn(self, words):
        with self.output.open("ab") as output, self.log.open("ab") as log:
            self.processes.append(subprocess.Popen(words, stdout=output, stderr=log, preexec_fn=die_with_parent))  # noqa: PLW1509

    def kill_oldest(self):
        process = self.processes.pop(0)
        process.kill()
        process.wait()

    def kill_all(self):
        while self.processes:
            self.kill_oldest()

    def wait_for(self, condition, what):
        def holds():
            check(all(process.poll() is None for process in self.processes), "a process has ended")
            return condition()

        try:
            return wait_for(holds, what, SECONDS)
        except Failure as failure:
            raise Failure(f"{self.group}: {failure}\n{self.log.read_text()[-3000:]}") from None


class ShareApplication(Application):
    """A consumer prints "partition offset value" for each record before it accepts it."""

    def __init__(self, cluster, group, program, members=1):
        super().__init__(cluster, group)
        self.program = program
        self.accepted = set()  # at the last check
        self.final = []  # (number of a line, records that must not come after it)
        groups.configure(cluster, group, share_auto_offset_reset="earliest")
        for _ in range(members):
            self.add_member()

    def add_member(self):
        self.spawn([*self.program, self.servers, self.group, INPUT])

    def deliveries(self):
        return self.output.read_text().split("\n")[:-1]

    def wait_for_progress(self):
        """Until every partition has delivered a new record. What a client had buffered before is then out."""
        known = set(self.deliveries())

        def partitions():
            return {line.split()[0] for line in set(self.deliveries()) - known}

        self.wait_for(lambda: len(partitions()) == PARTITIONS, "new records of every partition")
        self.final.append((len(self.deliveries()), self.accepted))

    def check_output(self):
        written = set()

        def complete():
            for index in range(PARTITIONS):
                values = self.cluster.read(INPUT, index).items()
                written.update(f"{index} {offset} {value.decode()}" for offset, value in values)
            return written == set(self.deliveries())

        self.wait_for(complete, "exactly the records of the log")
        groups.wait_for_no_lag(self.cluster, self.group)
        for line, accepted in self.final:
            check_equal(accepted.intersection(self.deliveries()[line:]), set(), f"records that {self.group} got again")
        self.accepted = written


class StreamsApplication(Application):
    """java/StreamsCount.java with group.protocol=streams and one standby replica."""

    def __init__(self, cluster, members=1):
        super().__init__(cluster, "counter")
        self.started = 0
        cluster.create(OUTPUT, PARTITIONS)
        groups.configure(cluster, self.group, streams_num_standby_replicas=1)
        for _ in range(members):
            self.add_member()

    def add_member(self):
        self.started += 1
        libs = command([KAFKA, "streams-libs"], timeout=300).strip()
        state = self.cluster.world.folder / f"state-{self.started}"
        self.spawn(jvm("StreamsCount", self.servers, self.group, state, "streams", source=True, more=[f"{libs}/*"]))

    def counts(self):
        """Committed counts by key, in the order of the log."""
        words = ["kcat", "-b", self.cluster.servers, "-m", "20", "-C", "-t", OUTPUT, "-e", "-q", "-K:"]
        found = collections.defaultdict(list)
        for row in command([*words, "-X", "isolation.level=read_committed", "-X", "fetch.wait.max.ms=20"]).split():
            key, count = row.split(":")
            found[key].append(int(count))
        return found

    def total(self):
        return sum(map(len, self.counts().values()))

    def wait_for_progress(self):
        before = self.total()
        self.wait_for(lambda: self.total() > before, "new counts")

    def wait_until_stable(self):
        """Until each process is a member, every task is active once, and has its standby if there are two."""

        def stable():
            answer = groups.ask_coordinator(self.cluster, self.group, "StreamsGroupDescribe", group_ids=[self.group])
            group = answer["groups"][0]
            return group["group_state"] == "Stable" and len(group["members"]) == len(self.processes) and group

        members = self.wait_for(stable, "a stable group")["members"]
        for role, subtopologies in (("active", "01"), ("standby", "1" if len(members) > 1 else "")):
            rows = [row for member in members for row in member["assignment"][f"{role}_tasks"]]
            tasks = sorted((row["subtopology_id"], index) for row in rows for index in row["partitions"])
            check_equal(tasks, [(name, i) for name in subtopologies for i in range(PARTITIONS)], f"{role} tasks")

    def check_output(self):
        def caught_up():
            counts = self.counts()
            records = (record for index in range(PARTITIONS) for record in self.cluster.records(INPUT, index).values())
            written = collections.Counter(record.key.decode() for record in records)
            return all(len(counts[key]) >= count for key, count in written.items()) and (counts, written)

        counts, written = self.wait_for(caught_up, "a count for every record")
        for key, count in written.items():
            check_equal(counts[key], list(range(1, count + 1)), f"the counts of {key}")


def work_through(cluster, applications, disturb):
    """Calls `disturb` while records flow; then checks all output so far."""
    with groups.feeding(cluster, INPUT):
        for application in applications:
            application.wait_for_progress()
        disturb()
        for application in applications:
            application.wait_for_progress()
    for application in applications:
        application.check_output()


def work_without_node(cluster, applications, number):
    work_through(cluster, applications, cluster.nodes[number].kill)
    cluster.start(number)
    cluster.wait_until_all_in_sync()
