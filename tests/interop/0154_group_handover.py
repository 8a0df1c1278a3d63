#!/usr/bin/env python3
# tests/interop/0154_group_handover.py: share and streams applications keep running while their brokers are replaced.
"""Kafka's nodes become Millrace's and then Kafka's again. A cluster without the two features gets them by command."""

import groups
from cluster import APACHE_KAFKA, THIS_BUILD
from group_applications import (
    BRISK,
    INPUT,
    PARTITIONS,
    ShareApplication,
    StreamsApplication,
    java_consumer,
    librdkafka_consumer,
    work_through,
)
from group_requests import NO_TASKS, PATIENT, acquired, errors_in
from harness import check_equal, long_only, main
from record_fixtures import Record

UNSUPPORTED_VERSION = 35


def replace_and_return(world, brokers, **consumers):
    cluster = groups.start(world, brokers, program=APACHE_KAFKA, **BRISK)
    cluster.create(INPUT, PARTITIONS)
    streams = StreamsApplication(cluster, members=min(brokers, 2))
    applications = [streams, *(ShareApplication(cluster, name, program) for name, program in consumers.items())]
    streams.wait_until_stable()
    for program in (THIS_BUILD, APACHE_KAFKA):
        for number in cluster.nodes:

            def replace(number=number, program=program):
                cluster.restart(number, program)
                cluster.wait_until_all_in_sync()
                if brokers > 1:  # so that leaders and coordinators of both kinds work together
                    groups.connect(cluster).call("ElectLeaders", topic_partitions=None)

            work_through(cluster, applications, replace)
        streams.wait_until_stable()


def test_one_node(world):
    replace_and_return(world, 1, java=java_consumer())


@long_only
def test_three_nodes_one_by_one(world):
    replace_and_return(world, 3, java=java_consumer(), librdkafka=librdkafka_consumer())


def test_features_are_switched_on(world):
    cluster = groups.start(
        world, format_options=("--feature", "share.version=0", "--feature", "streams.version=0"), **PATIENT
    )
    cluster.create(INPUT)
    cluster.append(INPUT, [Record(None, b"value")])
    topology = {"subtopologies": [{"subtopology_id": "0", "source_topics": [INPUT]}]}
    member = {"member_id": "m1", "subscribed_topic_names": [INPUT], "rebalance_timeout_ms": 60_000}
    member |= {"topology": topology, "process_id": "p", **NO_TASKS}
    for group, level, api in (("share", 2, "ShareGroupHeartbeat"), ("streams", 1, "StreamsGroupHeartbeat")):
        refused = groups.connect(cluster).call(api, group_id=group, **member)
        check_equal(errors_in(refused), {UNSUPPORTED_VERSION}, f"{api} without its feature")
        cluster.run("feature", "upgrade", "--yes", "--feature", f"{group}.version={level}")
        joined = groups.ask_coordinator(cluster, group, api, group_id=group, **member)
    check_equal(joined["active_tasks"], [{"subtopology_id": "0", "partitions": [0]}], "the tasks")
    groups.configure(cluster, "queue", share_auto_offset_reset="earliest")  # all nodes then know the features too
    groups.start_at_zero(cluster, "queue", INPUT)
    check_equal(acquired(groups.open_session(cluster, "queue", "m1", INPUT).fetch()), [(0, 0, 1)], "the delivery")


if __name__ == "__main__":
    main(seconds=900)
