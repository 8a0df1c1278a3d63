#!/usr/bin/env python3
# tests/interop/0130_maintenance.py: `millrace maintenance`, and the rolling upgrade of docs/operations.md.
"""The cluster is that of docs/deploy.md with a fourth broker, which shares the update domain UD1 with the first."""

import importlib
import json
import threading
import types
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import World, check, check_equal, check_in, command, long_only, main, wait_for
from manual import Site, deployed

clusters = importlib.import_module("0012_cluster")
logins = importlib.import_module("0070_security")

PAGE, UPGRADE = "docs/operations.md", "Restart or upgrade"
DOMAINS = {"UD1": (1, 4), "UD2": (2,), "UD3": (3,)}


def run(site: Site, words: str) -> tuple[int, str]:
    """The exit code and all output."""
    code, out, error = command([site.world.millrace, *words.split()], code=None, env=site.variables, timeout=150)
    return code, out + error


def refused(site: Site, words: str, code: int, text: str) -> None:
    got, output = run(site, words)
    check_equal(got, code, f"the exit code of {words}, which said {output}")
    for part in ("error: ", text, "fix: "):
        check_in(part, output, words)


def items(site: Site, words: str) -> Any:
    return json.loads(site.shell(f"millrace {words} -o json"))["items"]


def wait_for_phases(site: Site, wanted: dict[int, str]) -> None:
    def phases() -> dict[int, str]:
        return {one["broker"]: one["phase"] for one in items(site, "maintenance status")}

    wait_for(lambda: phases() == wanted, f"the phases {wanted}", 60)


def partitions(site: Site) -> Any:
    (topic,) = (one for one in json.loads(site.shell("millrace cluster snapshot"))["topics"] if one["name"] == "orders")
    return topic["partitions"]


def leaders(site: Site) -> list[int]:
    return [one["leader"] for one in partitions(site)]


def rolling_upgrade(site: Site) -> None:
    preferred = [one["replicas"][0] for one in partitions(site)]
    check_equal(set(preferred), {1, 2, 3, 4}, "preferred leaders")
    cluster = types.SimpleNamespace(server=",".join(node.server for node in site.nodes.values()))
    producer = clusters.Producer(cluster, "orders")
    site.world.at_end(producer.process.kill)
    done = threading.Event()

    def feed() -> None:
        while not done.is_set():
            producer.feed(until=done.is_set)

    load = site.background.submit(feed)
    try:
        for n in site.nodes:
            site.run(PAGE, UPGRADE, 0, on=n)
        for domain, members in DOMAINS.items():
            sent = producer.sent
            check_in("can be stopped", site.run(PAGE, UPGRADE, 1, swap=("UD1", domain)))
            check(not set(leaders(site)) & set(members), f"{domain} leads after begin")
            for n in members[1:]:  # all are down at the same time
                site.systemctl("stop", site.nodes[n])
            site.run(PAGE, UPGRADE, 2, on=members[0])
            for n in members[1:]:
                site.systemctl("start", site.nodes[n])
            site.run(PAGE, UPGRADE, 3, swap=("UD1", domain))
            wait_for(lambda: leaders(site) == preferred, f"the leaders to be back in {domain}")
            check(producer.sent > sent, "no load")
        site.run(PAGE, UPGRADE, 4)
    finally:
        done.set()
    load.result()
    sent = producer.stop()
    read = site.shell("millrace consume orders --from earliest -e -f '%v\\n'").split()
    check_equal((len(read), set(read) == sent), (len(sent), True), "records, and whether they are those sent")
    check_equal([one["replicas"][0] for one in partitions(site)], preferred, "preferred leaders afterwards")


def refusals(site: Site) -> None:
    refused(site, "maintenance begin UD7", 5, "no broker is in the domain 'UD7'")
    refused(site, "maintenance begin 2 3", 6, "the quorum needs 2")
    check_in("nothing was changed", site.shell("millrace maintenance begin UD1 --dry-run --wait 1m"))
    site.shell(
        "millrace kafka-topics --bootstrap-server $MILLRACE_BOOTSTRAP --create --topic one --replica-assignment 4"
    )
    wait_for(lambda: "offline (one-0)" in run(site, "maintenance begin 4 --dry-run")[1], "the topic with one replica")
    refused(site, "maintenance begin 4", 6, "1 partition would be offline (one-0)")
    check_in("no broker is in maintenance", site.shell("millrace maintenance status"))
    code, output = run(site, "maintenance begin 4 --force")
    check_equal((code, "a stop takes it offline" in output), (0, True), f"--force, which said {output}")
    check_in("millrace maintenance end 4", run(site, "doctor")[1])
    site.shell("millrace maintenance end 4")
    site.shell("millrace topic delete one --yes")
    wait_for(lambda: site.shell("millrace __complete -- maintenance begin U").split() == list(DOMAINS), "completion")


def two_operators(site: Site) -> None:
    for _ in range(3):
        site.shell("millrace health --wait 1m")
        with ThreadPoolExecutor(2) as pool:
            ends = dict(zip((2, 3), pool.map(lambda n: run(site, f"maintenance begin {n}"), (2, 3)), strict=True))
        check_equal(sorted(code for code, _ in ends.values()), [0, 6], f"exit codes of {ends}")
        (winner,) = (n for n, (code, _) in ends.items() if code == 0)
        wait_for_phases(site, {winner: "maintenance"})
        site.shell(f"millrace maintenance end {winner}")
        wait_for_phases(site, {})


def a_lost_controller(site: Site) -> None:
    """The active controller is killed in maintenance. Its replicas stay, although repair is due at once."""
    n = items(site, "quorum status")[0]["leader"]
    before = partitions(site)
    (entered,) = items(site, f"maintenance begin {n} --wait 1m")
    check_equal((entered["phase"], entered["leaders"], entered["updateDomain"]), ("maintenance", 0, f"UD{n}"), "begin")
    site.shell("millrace config set broker all dead.broker.repair.delay.ms=0")
    site.nodes[n].kill()
    wait_for(lambda: '"down"' in run(site, "maintenance status -o json")[1], "the broker to be fenced", 60)
    wait_for(lambda: f"broker {n} is in maintenance" in run(site, "balancer status")[1], "the balancer to wait", 60)
    refused(site, f"maintenance end {n} --wait 0", 6, f"broker {n} is down")
    refused(site, f"maintenance begin {n % 3 + 1}", 6, "of another update domain is in maintenance")
    check_equal([one["replicas"] for one in partitions(site)], [one["replicas"] for one in before], "replicas")
    site.shell("millrace config unset broker all dead.broker.repair.delay.ms")

    site.shell(f"millrace maintenance end {n} --force")
    wait_for_phases(site, {n: "returning"})
    site.systemctl("start", site.nodes[n])
    wait_for(lambda: leaders(site) == [one["replicas"][0] for one in before], "leaders to return by themselves", 60)
    wait_for_phases(site, {})


def a_running_plan(site: Site) -> None:
    # A throttle lets one fetch of 1 MiB through in each quota window of 11 s.
    site.shell("seq -f %01000g 12000 | millrace produce orders -q -p 0")
    replicas = partitions(site)[0]["replicas"]
    moved = [{1: 4, 4: 1}.get(n, n) for n in replicas]
    plan = {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": moved}]}
    (site.world.folder / "plan.json").write_text(json.dumps(plan))
    site.shell("millrace reassign-partitions apply plan.json --throttle 1000 --yes --detach")
    refused(site, "maintenance begin UD2", 6, "the reassignment plan r-")
    waiting = site.background.submit(run, site, "maintenance begin UD2 --wait 2m")
    site.shell("millrace reassign-partitions throttle 0")
    check_equal(waiting.result()[0], 0, f"begin after the plan, which said {waiting.result()[1]}")
    check_equal(sorted(partitions(site)[0]["replicas"]), sorted(moved), "replicas when the maintenance began")


def test_maintenance_and_the_rolling_upgrade(world: World) -> None:
    site = deployed(world)
    site.run(PAGE, "Add a broker", 0, on=4, swap=("FD${N}UD${N}", "FD4UD1"))
    site.run(PAGE, "Add a broker", 1, on=4)
    site.shell("millrace topic create orders -p 12 -r 3")
    wait_for(lambda: run(site, "topic describe orders")[0] == 0, "the first broker to know the topic")
    site.shell("millrace health --wait 1m")
    rolling_upgrade(site)
    refusals(site)
    two_operators(site)
    a_lost_controller(site)
    a_running_plan(site)


def test_each_missing_acl_is_named(world: World) -> None:
    world.only_millrace()
    node, port = logins.node_with_sasl(
        world,
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:ANONYMOUS",
    )
    login = world.folder / "alice.properties"
    login.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        f"sasl.jaas.config={logins.jaas(logins.PLAIN, 'alice')}\n"
    )
    command([world.millrace, "topic", "create", "orders", "-b", node.server])

    def as_alice(*words: str) -> Any:
        where = ["-b", f"127.0.0.1:{port}", "--command-config", login]
        return command([world.millrace, "maintenance", *words, *where], code=None)

    for words, grant in (
        (["status"], "describe-configs cluster"),
        (["end", "1"], "alter-configs cluster"),
        (["begin", "1"], "describe cluster"),
        (["begin", "1"], "describe 'topic:*'"),
        (["begin", "1"], "describe-configs 'topic:*'"),
    ):
        code, _, error = as_alice(*words)
        check_equal((code, grant in error), (4, True), f"{words}, which said {error}")
        command([world.millrace, "acl", "add", "alice", *grant.replace("'", "").split(), "-b", node.server])
        wait_for(lambda words=words, grant=grant: grant not in as_alice(*words)[2], f"the ACL {grant}")
    check_in("the quorum needs 1", as_alice("begin", "1")[2])
    check_equal([as_alice(*words)[0] for words in (["begin", "1", "--force"], ["end", "1"])], [0, 0], "exit codes")


@long_only
def test_apache_kafka_does_not_support_it(world: World) -> None:
    world.only_millrace()
    kafka = world.broker(kind="kafka")

    def maintenance(*words: str) -> Any:
        return command([world.millrace, "maintenance", *words, "-b", kafka.server], code=None)

    for words in (["status"], ["begin", "1"], ["end", "1"]):
        code, _, error = maintenance(*words)
        check_equal((code, "its brokers are Apache Kafka" in error), (1, True), f"{words}, which said {error}")
    clusters.broker_of_the_manual(world, 2, [kafka])
    wait_for(lambda: maintenance("status")[0] == 0, "the Millrace broker", 60)
    code, _, error = maintenance("begin", "2", "--force")
    check_equal((code, "the active controller does not support" in error), (1, True), f"begin, which said {error}")
    check_in("no broker is in maintenance", maintenance("status")[1])


if __name__ == "__main__":
    main()
