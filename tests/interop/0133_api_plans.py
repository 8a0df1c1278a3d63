#!/usr/bin/env python3
# tests/interop/0133_api_plans.py: plans, the balancer and maintenance through /api/v1 and the console.
"""Three nodes with ACLs. Alice may do everything, and Bob may only look."""

import re
import typing

from cluster import PASSWORD, QUICK, Cluster
from console_browser import PICTURES, WIDE, Console, browser
from harness import World, check, check_equal, check_in, command, long_only, main, wait_for
from http_api import Api, children

SETTINGS = {
    "super.users": "User:ANONYMOUS;User:alice",
    "replica.fetch.max.bytes": 20000,  # no throttle holds back the first fetch after a start
    "balancer.disk.high.water.percent": 100,  # the disk of this machine may be nearly full
}
PARTITIONS = 3
SKEWED_PARTITIONS = 6
OK, BEGUN, FORBIDDEN, NOT_FOUND, CONFLICT = 200, 202, 403, 404, 409


def start(world: World) -> Cluster:
    """The commands of the test use the listener without authentication."""
    world.only_millrace()
    cluster = Cluster(world, racks={1: "FD0UD0", 2: "FD1UD1", 3: "FD2UD2"}, acls=True, **QUICK, **SETTINGS)
    for resource in ("cluster", "topic:*"):
        cluster.run("acl", "add", "bob", "describe,describe_configs", resource)
    return cluster


def api_at(cluster: Cluster, number: int, user: str = "alice") -> Api:
    return Api(cluster.admin_ports[number], user, PASSWORD)


def post(api: Api, path: str, body: typing.Any = None, status: int = OK) -> typing.Any:
    found, content, _ = api.ask("POST", path, body or {})
    check_equal(found, status, f"status of POST {path} ({content})")
    return content


def eventually(api: Api, path: str, condition: typing.Callable[[typing.Any], typing.Any], what: str) -> typing.Any:
    """The first response that meets the condition. While leaders change, the status can be 503."""

    def look() -> typing.Any:
        status, content, _ = api.ask("GET", path)
        return content if status == OK and condition(content) else None

    return wait_for(look, what, 90)


def all_in_sync(topic: typing.Any) -> bool:
    """Apart from the replicas that a plan is adding."""
    partitions = topic["items"][0]["partitions"]
    return all(set(one["replicas"]) - set(one.get("addingReplicas", [])) <= set(one["isr"]) for one in partitions)


def create_topic(cluster: Cluster, name: str, partitions: int, replicas: int) -> None:
    post(api_at(cluster, 1), "/topics", {"name": name, "partitions": partitions, "replicationFactor": replicas})
    for number in (1, 2, 3):
        eventually(api_at(cluster, number), f"/topics/{name}", all_in_sync, f"node {number} to know {name}")


def fill(cluster: Cluster, topic: str, partitions: int, kilobytes: int) -> None:
    for partition in range(partitions):
        kcat = ["kcat", "-P", "-b", cluster.nodes[1].server, "-t", topic, "-p", partition, "-X", "batch.size=16000"]
        command(kcat, stdin=("x" * 999 + "\n") * kilobytes)


def check_plan_outlives_every_node(cluster: Cluster) -> str:
    api = api_at(cluster, 1)
    create_topic(cluster, "orders", PARTITIONS, 2)
    fill(cluster, "orders", PARTITIONS, 4000)
    plan = post(api, "/reassignments/plan", {"topics": "orders", "replicationFactor": 3})
    post(api_at(cluster, 1, "bob"), "/reassignments", {"plan": plan}, FORBIDDEN)
    begun = post(api, "/reassignments", {"plan": plan, "throttle": "2kB/s"}, BEGUN)
    path = f"/reassignments/{begun['id']}"
    wait_for(lambda: not children(cluster.nodes[1]), "the command to leave the plan to the cluster")

    for number in cluster.nodes:
        cluster.restart(number)
        for topic in ("orders", "__millrace_plans"):
            eventually(
                api_at(cluster, number), f"/topics/{topic}", all_in_sync, f"node {number} to be in sync with {topic}"
            )
        state = eventually(api_at(cluster, number), path, lambda one: one["driven"], "a node to run the plan")
        check_equal(state["state"], "running", f"the plan after the restart of node {number}")

    post(api_at(cluster, 2), f"{path}/throttle", {"rate": "1GB/s"})
    state = eventually(api_at(cluster, 3), path, lambda one: one["state"] != "running", "the plan to end")
    check_equal(
        (state["state"], state["origin"], state["principal"], state["skipped"]["count"]),
        ("done", "user", "User:alice", 0),
        "the finished plan",
    )
    eventually(
        api,
        "/topics/orders",
        lambda topic: [len(one["isr"]) for one in topic["items"][0]["partitions"]] == [3] * PARTITIONS,
        "three in-sync replicas",
    )
    # A node that shows a later change has applied all changes of the plan.
    cluster.run("config", "set", "topic", "orders", "retention.ms=123456789")
    wait_for(lambda: "123456789" in cluster.run("config", "get", "topic", "orders", "-o", "json"), "the later change")
    check("throttled" not in cluster.run("config", "get", "topic", "orders"), "the throttle is left behind")
    return str(begun["id"])


def check_balancer_routes(cluster: Cluster) -> None:
    alice, bob = api_at(cluster, 1), api_at(cluster, 2, "bob")
    eventually(bob, "/balancer", lambda one: one["items"][0]["state"] == "off", "the balancer to be off")
    cluster.run("config", "set", "broker", "all", "balancer.mode=advise")
    post(bob, "/balancer/pause", status=FORBIDDEN)
    check(post(alice, "/balancer/pause")["items"][0]["paused"], "the response says paused")
    eventually(bob, "/balancer", lambda one: one["items"][0]["state"] == "paused", "Bob to see the pause")
    check(not post(alice, "/balancer/resume", {"forget": True})["items"][0]["paused"], "the response says resumed")

    def has_balancer_metrics(port: int) -> bool:
        return "\nmillrace_balancer_" in command(["curl", "-s", f"http://127.0.0.1:{port}/metrics"])

    wait_for(lambda: any(map(has_balancer_metrics, cluster.admin_ports.values())), "the metrics of the services")


def check_maintenance_routes(cluster: Cluster) -> None:
    alice, bob = api_at(cluster, 1), api_at(cluster, 2, "bob")
    check_equal(bob.get("/maintenance")["items"], [], "brokers in maintenance")
    post(bob, "/maintenance/begin", {"target": "UD2"}, FORBIDDEN)
    post(alice, "/maintenance/begin", {"target": "UD9"}, NOT_FOUND)
    check_in("fix", post(alice, "/maintenance/begin", {"target": [2, 3]}, CONFLICT))
    cluster.wait_until_all_in_sync()  # or maintenance is refused
    (broker,) = post(alice, "/maintenance/begin", {"target": "UD2"})["items"]
    check_equal((broker["broker"], broker["phase"], broker["leaders"]), (3, "maintenance", 0), "the broker")
    eventually(bob, "/maintenance", lambda one: [item["broker"] for item in one["items"]] == [3], "Bob to see it")
    post(alice, "/maintenance/end", {"target": 3})
    eventually(bob, "/maintenance", lambda one: not one["items"], "the leaders to return")


def skew(cluster: Cluster) -> None:
    """Puts a topic on one broker, and makes the balancer quick to decide and slow to copy."""
    api = api_at(cluster, 1)
    create_topic(cluster, "skewed", SKEWED_PARTITIONS, 1)
    moves = [{"topic": "skewed", "partition": index, "replicas": [1]} for index in range(SKEWED_PARTITIONS)]
    begun = post(api, "/reassignments", {"plan": {"version": 1, "partitions": moves}}, BEGUN)
    eventually(api, f"/reassignments/{begun['id']}", lambda one: one["state"] == "done", "the topic to be on broker 1")
    fill(cluster, "skewed", SKEWED_PARTITIONS, 1000)
    cluster.run("config", "set", "broker", "all", "balancer.delay.ms=1000", "balancer.throttle.max.rate=1024")


def check_balancer_in_console(cluster: Cluster, console: Console) -> None:
    page = console.page

    def keep_picture(name: str) -> None:
        page.screenshot(path=PICTURES / f"balancer-{name}.png", full_page=True)

    skew(cluster)
    console.open("/balancer")
    console.shows(r"Advice: [^$]*skewed-\d", seconds=90)
    keep_picture("advice")

    cluster.run("config", "set", "broker", "all", "balancer.mode=continuous")
    # A plan that only changes leaders may come first.
    status = eventually(
        api_at(cluster, 1), "/balancer", lambda one: (one["items"][0]["plan"] or {}).get("bytes"), "a plan that copies"
    )
    plan = status["items"][0]["plan"]
    check(plan["reason"], "the plan has a reason")
    reason = re.escape(plan["reason"])
    console.shows(rf"Current plan\s+{reason}")
    keep_picture("moving")
    console.open("/")
    console.shows(f"Balancer: .*{reason}")
    keep_picture("overview")
    page.get_by_role("link", name="Balancer: ").click()
    console.shows(f"by the balancer · {reason}", "[data-testid=progress]")
    keep_picture("plan")

    console.open("/balancer")
    page.get_by_role("button", name="Pause", exact=True).click()
    page.get_by_role("button", name="Yes, pause").click()
    page.locator("[data-testid=balancer][data-state=paused]").wait_for()
    page.get_by_role("link", name="Earlier plans").click()
    console.shows(rf"cancelled\s+{plan['moves']}\s+the balancer\s+{reason}")
    keep_picture("history")
    console.open("/balancer")
    page.get_by_role("button", name="Resume", exact=True).click()
    page.get_by_role("button", name="Pause", exact=True).wait_for()


def check_console(cluster: Cluster, plan: str) -> None:
    with browser() as chromium:
        console = Console(chromium, f"http://127.0.0.1:{cluster.admin_ports[1]}", WIDE)
        page = console.page
        console.open(f"/reassign?id={plan}")
        page.get_by_label("User name").fill("alice")
        page.get_by_label("Password").fill(PASSWORD)
        page.get_by_role("button", name="Log in").click()
        page.get_by_test_id("progress").wait_for()
        console.shows("by User:alice", "[data-testid=progress]")

        console.open("/maintenance")
        page.get_by_label("Broker or domain").select_option("ud=1")
        page.get_by_role("button", name="Begin maintenance").click()
        page.get_by_role("button", name="Yes, begin maintenance").click()
        console.shows(r"2\s+FD1UD1\s+up\s+in maintenance", "[data-testid=maintenance]")
        console.open("/topology")
        console.shows("maintenance", "[data-broker='2']")
        console.open("/maintenance")
        page.get_by_role("button", name="End", exact=True).click()
        console.shows("No broker is in maintenance")

        check_balancer_in_console(cluster, console)
        console.end()


def test_operations_through_the_api(world: World) -> None:
    cluster = start(world)
    check_plan_outlives_every_node(cluster)
    check_balancer_routes(cluster)
    check_maintenance_routes(cluster)


@long_only
def test_operations_in_the_console(world: World) -> None:
    cluster = start(world)
    plan = check_plan_outlives_every_node(cluster)
    cluster.configure(balancer_mode="advise")
    cluster.wait_until_all_in_sync()
    check_console(cluster, plan)


if __name__ == "__main__":
    main()
