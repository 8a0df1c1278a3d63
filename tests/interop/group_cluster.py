# tests/interop/group_cluster.py: a cluster for share and streams groups, whose nodes are Millrace or Kafka.
import contextlib
import threading

from group_requests import GROUP_KEY, SECONDS, Link, Session, errors_in
from harness import check, wait_for
from record_fixtures import Record, batch_of
from tiered import LATEST, TOPIC_CONFIGS, TieredCluster, dotted, wait_for_value

import wire

INTERNAL_TOPICS = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")


class GroupCluster(TieredCluster):
    """Tiered storage is off unless `tiered` is set. `features` are like "share.version=0"."""

    def __init__(
        self, world, brokers=3, *, kind="millrace", tiered=False, features=(), dedicated=False, acls=False, **settings
    ):
        self.kind, self.tiered, replicas = kind, tiered, min(brokers, 3)
        usual = {
            "remote.log.storage.system.enable": str(tiered).lower(),
            "auto.create.topics.enable": "false",
            "default.replication.factor": replicas,
            **{f"{topic}.num.partitions": replicas for topic in INTERNAL_TOPICS},
            **{f"{topic}.replication.factor": replicas for topic in INTERNAL_TOPICS},
        }
        settings = {**usual, **dotted(settings)}
        super().__init__(world, None, brokers, dedicated=dedicated, acls=acls, started=False, **settings)
        self.format_and_start(*(word for feature in features for word in ("--feature", feature)))

    def new_node(self, number):
        node = super().new_node(number)
        node.kind = self.kind
        return node

    def own_settings(self, number):
        return {**super().own_settings(number), **({} if self.tiered else {"remote.log.storage.url": None})}

    def create(self, topic, partitions=1, replicas=None, tiered=False, **configs):
        plain = {} if tiered else dict.fromkeys(TOPIC_CONFIGS)
        super().create(topic, partitions, replicas, **{**plain, **dotted(configs)})

    def link(self, number=None):
        return Link(self.world, self.nodes[number or min(self.living())].port)

    def topic_id(self, topic):
        with self.link() as link:
            return link.topic_id(topic)

    def coordinator(self, key, kind=GROUP_KEY):
        def living():
            with self.link() as link:
                number = link.coordinator(key, kind)
            return number in self.living() and number

        return wait_for(living, f"the coordinator of {key}", SECONDS)

    def ask_coordinator(self, group, api, **request):
        """Repeats the request until it succeeds."""
        answer = {}

        def errors():
            with self.link(self.coordinator(group)) as link:
                answer.update(link.call(api, **request))
            return errors_in(answer)

        wait_for_value(errors, set(), f"the errors of {api} for {group}")
        return answer

    def configure_group(self, group, **configs):
        for number in self.living():
            with self.link(number) as link:
                link.configure_group(group, **configs)

    def start_at_zero(self, group, topic):
        """Creates a share group without members."""
        rows = [{"partition_index": index} for index in self.partitions(topic)]
        topics = [{"topic_name": topic, "partitions": rows}]
        self.ask_coordinator(group, "AlterShareGroupOffsets", group_id=group, topics=topics)

    def lags(self, group):
        """Of a share group's partitions."""
        answer = self.ask_coordinator(group, "DescribeShareGroupOffsets", groups=[{"group_id": group, "topics": None}])
        return [partition["lag"] for topic in answer["groups"][0]["topics"] for partition in topic["partitions"]]

    def wait_for_no_lag(self, group):
        wait_for_value(lambda: set(self.lags(group)), {0}, f"the lag of {group}")

    def session(self, group, member, topic, partitions=(0,)):
        """On a new connection to the leader of the first partition."""
        self.offset(topic, LATEST, partitions[0])
        link = self.link(self.leader(topic, partitions[0]))
        session = Session(link.call, group, member, link.topic_id(topic), partitions)
        session.link = link
        return session

    def append(self, topic, records, partition=0, **options):
        batch = batch_of(records, **options)
        self.ask_leader(topic, partition, lambda link: link.produce(topic, batch, partition, acks=-1))

    def records(self, topic, partition=0):
        self.offset(topic, LATEST, partition)
        with self.link(self.leader(topic, partition)) as link:
            return link.records(topic, partition)

    def wait_until_all_in_sync(self):
        with self.link() as link:
            topics = link.metadata(None)["topics"]
        for topic in topics:
            self.wait_until_in_sync(topic)

    @contextlib.contextmanager
    def feeding(self, topic):
        """Writes to every partition meanwhile. A failed write is not repeated: the log says what was written."""
        ended = threading.Event()

        def feed():
            count = 0
            while not ended.wait(0.05):  # the pace of a producer
                for number, node in self.nodes.items():
                    with contextlib.suppress(OSError, wire.Closed), wire.Connection(node.port, 2) as link:
                        for _, index, leader, *_ in link.metadata([topic])["topics"][topic][1]:
                            count += 1
                            if leader == number:
                                records = [Record(b"key%d" % i, b"%d.%d" % (count, i)) for i in range(5)]
                                link.produce(topic, batch_of(records), index, acks=-1)

        thread = threading.Thread(target=feed, daemon=True)
        thread.start()
        try:
            yield
            check(thread.is_alive(), "the producer has ended")
        finally:
            ended.set()
            thread.join()
