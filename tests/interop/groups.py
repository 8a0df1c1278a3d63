# tests/interop/groups.py: share and streams groups on a test cluster.
import contextlib
import threading

from cluster import LATEST, QUICK, Cluster, coordinator_partitions, wait_for_value
from group_requests import GROUP_KEY, SECONDS, Link, Session, errors_in
from harness import check, wait_for
from record_fixtures import Record, batch_of

import wire


def start(world, brokers=3, **options):
    """A Cluster in which every broker is a coordinator. The topics that Kafka Streams creates are replicated."""
    world.only_millrace()
    count = min(brokers, 3)
    return Cluster(
        world, brokers, **QUICK | coordinator_partitions(count) | {"default.replication.factor": count} | options
    )


def connect(cluster, number=None):
    return Link(cluster.world, cluster.nodes[number or min(cluster.living())].port)


def topic_id(cluster, topic):
    with connect(cluster) as link:
        return link.topic_id(topic)


def coordinator(cluster, key, kind=GROUP_KEY):
    def living():
        with connect(cluster) as link:
            number = link.coordinator(key, kind)
        return number in cluster.living() and number

    return wait_for(living, f"the coordinator of {key}", SECONDS)


def ask_coordinator(cluster, group, api, **request):
    """Repeats the request until it succeeds."""
    answer = {}

    def errors():
        with connect(cluster, coordinator(cluster, group)) as link:
            answer.update(link.call(api, **request))
        return errors_in(answer)

    wait_for_value(errors, set(), f"the errors of {api} for {group}")
    return answer


def configure(cluster, group, **configs):
    for number in cluster.living():
        with connect(cluster, number) as link:
            link.configure_group(group, **configs)


def start_at_zero(cluster, group, topic):
    """Creates a share group without members."""
    rows = [{"partition_index": index} for index in cluster.partitions(topic)]
    topics = [{"topic_name": topic, "partitions": rows}]
    ask_coordinator(cluster, group, "AlterShareGroupOffsets", group_id=group, topics=topics)


def lags(cluster, group):
    """Of a share group's partitions."""
    answer = ask_coordinator(cluster, group, "DescribeShareGroupOffsets", groups=[{"group_id": group, "topics": None}])
    return [partition["lag"] for topic in answer["groups"][0]["topics"] for partition in topic["partitions"]]


def wait_for_no_lag(cluster, group):
    wait_for_value(lambda: set(lags(cluster, group)), {0}, f"the lag of {group}")


def open_session(cluster, group, member, topic, partitions=(0,)):
    """On a new connection to the leader of the first partition."""
    cluster.offset(topic, LATEST, partitions[0])
    link = connect(cluster, cluster.leader(topic, partitions[0]))
    session = Session(link.call, group, member, link.topic_id(topic), partitions)
    session.link = link
    return session


@contextlib.contextmanager
def feeding(cluster, topic):
    """Writes to every partition meanwhile. A failed write is not repeated: the log says what was written."""
    ended = threading.Event()

    def feed():
        count = 0
        while not ended.wait(0.05):  # the pace of a producer
            for number, node in cluster.nodes.items():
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
