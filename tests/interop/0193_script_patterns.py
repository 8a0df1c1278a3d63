#!/usr/bin/env python3
# tests/interop/0193_script_patterns.py: Millrace's scripts and Kafka's read a pattern in the same way.
"""Each pattern uses syntax in which java.util.regex, RE2/J and std::regex differ."""

from cluster import QUICK, Cluster
from harness import check_equal, main
from record_fixtures import Record

TOPICS = ["orders", "Orders-eu", "orders-dlq", "pay.in", "pay-in"]
SELECTED = {
    r"\Qpay.in\E": ["pay.in"],
    r"(?i)orders.*(?<!-dlq)": ["Orders-eu", "orders"],
    r"\p{Upper}.*+": ["Orders-eu"],
    r"(?<name>pay)\x2Din\z": ["pay-in"],
    r"[a-z&&[^p]]+": ["orders"],
    r"pay.in,orders": ["orders", "pay-in", "pay.in"],
}


def both(cluster, name, *words, **options):
    """The sorted lines that both scripts print."""
    theirs, ours = (run(name, *words, code=None, **options) for run in (cluster.tool, cluster.script))
    check_equal((ours[0], sorted(ours[1].splitlines())), (theirs[0], sorted(theirs[1].splitlines())), str(words))
    return sorted(ours[1].splitlines())


def test_topics_are_selected_as_in_kafka(world):
    world.only_millrace()
    cluster = Cluster(world, 1, **QUICK)
    for topic in TOPICS:
        cluster.create(topic)
        cluster.append(topic, [Record(None, topic.encode())])
    for pattern, topics in SELECTED.items():
        check_equal(both(cluster, "topics", "--list", "--topic", pattern), topics, pattern)
        check_equal(both(cluster, "get-offsets", "--topic", pattern), [f"{t}:0:1" for t in sorted(topics)], pattern)
    offsets = both(cluster, "get-offsets", "--topic-partitions", r"(?i)ORDERS-\w{2}:0")
    check_equal(offsets, ["Orders-eu:0:1"], "--topic-partitions")
    include = ["--include", "(?i)orders.*(?<!-dlq)", "--from-beginning", "--max-messages", 2]
    check_equal(both(cluster, "console-consumer", *include), ["Orders-eu", "orders"], "--include")

    cluster.script("topics", "--delete", "--topic", r"\Qpay.in\E")
    check_equal(both(cluster, "topics", "--list", "--topic", "pay.*"), ["pay-in"], "the topics after --delete")


def test_headers_are_split_as_in_kafka(world):
    world.only_millrace()
    cluster = Cluster(world, 1, **QUICK)
    cluster.create("t")
    properties = ["--reader-property", "parse.headers=true", "--reader-property", r"headers.separator=(?<!\\)\Q|\E"]
    both(cluster, "console-producer", "--topic", "t", *properties, stdin="a:1\\|2|b:3\tvalue\n")
    record = Record(None, b"value", ((b"a", b"1\\|2"), (b"b", b"3")))
    check_equal(cluster.records("t"), {0: record, 1: record}, "the records of both scripts")


def test_subscriptions_are_validated_as_in_kafka(world):
    world.only_millrace()
    cluster = Cluster(world, 1, **QUICK)
    for pattern, is_valid in {r"(?i)\Qa.b\E\pL": True, "(?P<name>a)": True, "a(?!b)": False, r"(a)\1": False}.items():
        for run in (cluster.tool, cluster.script):
            said = run("consumer-groups", "--validate-regex", pattern, code=None)[1]
            check_equal(("is valid" in said, "is invalid" in said), (is_valid, not is_valid), f"{pattern}: {said}")


if __name__ == "__main__":
    main()
