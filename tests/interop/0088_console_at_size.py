#!/usr/bin/env python3
# tests/interop/0088_console_at_size.py: the web console on a cluster of very many partitions and groups.
"""What a page asks for and draws has a bound, however large the cluster is. MILLRACE_PARTITIONS=100000 and
MILLRACE_GROUPS=15000 make one of that size; how long each page takes to show what it has is printed."""
import importlib
import os
import struct
from typing import Any

from harness import Broker, World, check, check_equal, main, wait_for

import wire

admin = importlib.import_module("0080_admin")
api = importlib.import_module("0081_api")
console = importlib.import_module("0082_console")

PARTITIONS = int(os.environ.get("MILLRACE_PARTITIONS", "4000"))
GROUPS = int(os.environ.get("MILLRACE_GROUPS", "1500"))
IS_LARGE = PARTITIONS >= 100_000  # noqa: PLR2004
PARTITIONS_PER_TOPIC = 20
TOPICS_PER_REQUEST = 400  # Kafka takes at most 10,000 records at once
TRIES = 5  # of which the median and the slowest are printed
ANSWER_BYTES_MAX = 250_000
ELEMENTS_MAX = 4_000
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR, DELETE_RECORDS = 8, 9, 10, 21
COMMITS_IN_FLIGHT = 200
DELETED = 1_000_000 if IS_LARGE else 20_000
BATCH = 10_000

PAGES = ("/topology", "/topology?topic=topic-00008&partition=3", "/heat-map", "/topics", "/topics/topic-00007",
         "/topics/topic-00007/messages", "/topics/topic-00007/configs", "/topics/emptied/messages?from=earliest",
         "/groups", "/groups/group-00007", "/reassign", "/quorum", "/configs", "/security")

# Goes there as a link does, and tells when nothing is awaited any more, and what that took.
OPEN = """async (path) => {
    const before = performance.getEntriesByType("resource").length;
    const start = performance.now();
    const link = document.createElement("a");
    link.href = path;
    document.body.append(link);
    link.click();
    link.remove();
    const reads = () => /(reading|planning) …/.test(document.querySelector("main").innerText);
    do await new Promise(requestAnimationFrame); while (reads() || !document.querySelector("main h1"));
    const ms = performance.now() - start;
    const asked = performance.getEntriesByType("resource").slice(before);
    return { ms, elements: document.querySelectorAll("main *").length,
             asked: asked.map((one) => [one.name.replace(location.origin, ""), one.decodedBodySize, one.duration]) };
}"""

# In a browser that comes from elsewhere, and notes when it first shows each of these.
FIRST = """
const when = async (shown) => {
    do await new Promise(requestAnimationFrame); while (!shown(document.querySelector("main")?.textContent ?? ""));
    return { ms: performance.now(), elements: document.querySelectorAll("main *").length,
             asked: performance.getEntriesByType("resource").map((one) => [one.name, one.decodedBodySize, 0]) };
};
window.first = Promise.all([when(() => document.querySelector("[data-testid=health]")),
                            when((text) => text.includes("1 of 1") && !text.includes("reading …"))]);
"""


def create_topics(connection: Any, names: list[str]) -> None:
    items = [wire.string(name) + struct.pack(">ih", PARTITIONS_PER_TOPIC, 1) + wire.array([]) * 2 for name in names]
    answer = connection.ask(wire.CREATE_TOPICS, 4, wire.array(items) + struct.pack(">ib", 60_000, 0))
    answer.take("i")
    errors = {error for _, error, _ in answer.array(lambda: (answer.string(), answer.take("h"), answer.string()))}
    check_equal(errors, {0}, "errors of new topics")


def commit_offsets(connection: Any, topics: list[str]) -> None:
    """Each group reads one topic, and is nowhere near its end."""
    question = wire.string("group") + b"\0"
    wait_for(lambda: connection.ask(FIND_COORDINATOR, 1, question).take("ih")[1] == 0, "a coordinator")
    asked = wire.string("group") + wire.array([wire.string(topics[0]) + wire.array([struct.pack(">i", 0)])])
    wait_for(lambda: connection.ask(OFFSET_FETCH, 2, asked).data[-2:] == b"\0\0", "it to have read its log")
    places = wire.array([struct.pack(">iq", place, 0) + wire.nullable("") for place in range(PARTITIONS_PER_TOPIC)])

    def take() -> None:
        _, answer = connection.response()
        errors = answer.array(lambda: (answer.string(), answer.array(lambda: answer.take("ih")[1])))[0][1]
        check_equal(set(errors), {0}, "errors of commits")
    for number in range(GROUPS):
        topic = wire.string(topics[number % len(topics)])
        connection.request(OFFSET_COMMIT, 2, wire.string(f"group-{number:05}") + struct.pack(">i", -1) + wire.string("")
                           + struct.pack(">q", -1) + wire.array([topic + places]))
        if number >= COMMITS_IN_FLIGHT:
            take()
    for _ in range(min(GROUPS, COMMITS_IN_FLIGHT)):
        take()


def delete_records(connection: Any, topic: str) -> None:
    records = wire.batch([b"x"] * BATCH)
    for _ in range(DELETED // BATCH):
        check_equal(connection.produce(topic, records)[0], 0, "error of a record that will be deleted")
    body = wire.array([wire.string(topic) + wire.array([struct.pack(">iq", 0, -1)])]) + struct.pack(">i", 30_000)
    connection.ask(DELETE_RECORDS, 1, body)
    check_equal(connection.list_offset(topic, timestamp=-2)[2], DELETED, "start of a log whose records are deleted")


def large_cluster(world: World) -> tuple[Broker, str]:
    """One node, and where its console is."""
    node = world.broker(started=False, offsets_topic_num_partitions="50")
    port = admin.with_admin(node)
    node.format().start()
    topics = [f"topic-{number:05}" for number in range(PARTITIONS // PARTITIONS_PER_TOPIC)]
    with wire.Connection(node.port, timeout=120) as connection:
        for first in range(0, len(topics), TOPICS_PER_REQUEST):
            create_topics(connection, topics[first:first + TOPICS_PER_REQUEST])
        connection.create_topic("emptied")
        wait_for(lambda: len(os.listdir(node.data)) > PARTITIONS, "the partitions' folders", 300)
        connection.produce(topics[7], wire.batch([b"a record"] * 50), partition=3)
        commit_offsets(connection, topics)
        delete_records(connection, "emptied")
    return node, f"http://127.0.0.1:{port}"


def look_at_pages(chromium: Any, node: Broker, address: str) -> dict[str, dict[str, Any]]:
    """One after the other, as a user who waits for each would."""
    def is_quiet() -> bool:
        return all("top --at-once" in line or "defunct" in line for line in api.children(node))
    view = console.Console(chromium, address, console.WIDE)
    view.page.add_init_script(FIRST)
    view.page.goto(address)
    looks = dict(zip(("whether all is well", "/"), view.page.evaluate("window.first"), strict=True))
    for path in PAGES:
        wait_for(is_quiet, "the node to have answered what the page before asked for")
        looks[path] = view.page.evaluate(OPEN, path)
    wait_for(lambda: not any("top --at-once" in line for line in api.children(node)), "the stream of samples to end")
    # A list of thousands has its first rows, and finds the others.
    view.page.evaluate(OPEN, "/topics")
    view.page.get_by_label("find in topics").fill("-00012")
    wait_for(lambda: view.page.locator("main tbody tr").count() == 1, "the topic that was looked for")
    view.end()
    return looks


def test_pages_have_a_bound(world: World) -> None:
    world.only_millrace()
    node, address = large_cluster(world)
    with console.browser() as chromium:
        looks = [look_at_pages(chromium, node, address) for _ in range(TRIES if IS_LARGE else 1)]
    faults = []
    for path in looks[0]:
        tries = sorted((look[path] for look in looks), key=lambda one: float(one["ms"]))
        shown = tries[len(tries) // 2]
        name, size, _ = max(shown["asked"], key=lambda one: int(one[1]), default=("nothing", 0, 0))
        print(f"      {path:42} {shown['ms']:5.0f} ms ({tries[-1]['ms']:4.0f}), "
              f"{shown['elements']:4} elements, {size:6} bytes of {name}")
        if shown["elements"] > ELEMENTS_MAX or size > ANSWER_BYTES_MAX:
            faults.append(f"{path} draws {shown['elements']} elements, asks for {size} bytes of {name}")
    check_equal(faults, [], "pages that grow with the cluster")
    found = admin.series(int(address.rsplit(":", 1)[1]))
    for name in ("kafka_server_replicamanager_underreplicatedpartitions", 'kafka_topic_partitions{topic="emptied"}'):
        check(name in found, f"{name} is among the {found['millrace_metrics_dropped_series']} series without room")


if __name__ == "__main__":
    main()
