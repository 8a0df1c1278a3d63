#!/usr/bin/env python3
# tests/interop/0081_api.py: /api/v1 of the admin listener beside the commands whose answers it gives.
"""Every route must say what its command says; then bad requests, pages of strangers, and many at once."""
import concurrent.futures
import importlib
import json
import os
import re
import typing
import urllib.request

from harness import ROOT, Broker, World, check, check_equal, check_in, command, free_ports, long_only, main, wait_for
from http_api import Api, Stream, children

import wire

admin = importlib.import_module("0080_admin")
clusters = importlib.import_module("0012_cluster")
logins = importlib.import_module("0070_security")
OK, BEGUN, NO_CONTENT, BAD_REQUEST, UNAUTHORIZED = 200, 202, 204, 400, 401
FORBIDDEN, NOT_FOUND, NOT_ALLOWED, CONFLICT, TOO_LARGE, UNAVAILABLE = 403, 404, 405, 409, 413, 503
STREAMS_MAX = 16
# Times, ages and rates differ between two looks.
VOLATILE = re.compile(
    r"(metadata_offset|_ms|Ms|seconds|Seconds|At|age|Age|Bytes|bytes|time|Time|uptime|Fetch|free|used|usage)$")


def steady(value: typing.Any) -> typing.Any:
    """The value without what differs between two looks."""
    if isinstance(value, dict):
        return {k: steady(v) for k, v in value.items() if not VOLATILE.search(k)}
    return [steady(one) for one in value] if isinstance(value, list) else value


def node_with_api(world: World, **settings: str) -> tuple[Broker, Api]:
    node = world.broker(started=False, **settings)
    port = admin.with_admin(node)
    node.format().start()
    return node, Api(port)


def test_every_read_says_what_its_command_says(world: World) -> None:
    world.only_millrace()
    node, api = node_with_api(world, metadata_max_idle_interval_ms="0")  # the quorum's offsets stand still
    with wire.Connection(node.port) as connection:
        connection.create_topic("orders", 3)
    command(["kcat", "-b", node.server, "-P", "-t", "orders", "-p", "1"], stdin="x\n" * 41)
    command([world.millrace, "consume", "orders", "-g", "readers", "-n", "7", "-b", node.server])
    pairs = {
        "/cluster": ["cluster"], "/cluster/snapshot": ["cluster", "snapshot"], "/health": ["health"],
        "/doctor": ["doctor"], "/quorum": ["quorum", "status"], "/brokers": ["broker", "list"],
        "/brokers/1": ["broker", "describe", "1"], "/racks": ["rack", "list"], "/topics": ["topic", "list"],
        "/topics/orders": ["topic", "describe", "orders"], "/groups": ["group", "list"],
        "/groups?state=Empty": ["group", "list", "--state", "Empty"],
        "/groups/readers?members=true": ["group", "describe", "readers", "--members"], "/lag": ["group", "lag"],
        "/configs/brokers/1": ["config", "get", "broker", "1"],
        "/configs/topics/orders?all=true": ["config", "get", "topic", "orders", "--all"], "/acls": ["acl", "list"],
        "/users": ["user", "list"], "/cluster/heat?columns=7": ["cluster", "heat", "--columns", "7"],
        "/topics?limit=1&sort=-name": ["topic", "list", "--limit", "1", "--sort=-name"],
        "/groups?lag=true": ["group", "list", "--lag"], "/quotas": ["quota", "list"],
        "/reassignments": ["reassign-partitions", "list"],
    }
    for path, words in pairs.items():
        code, printed, errors = command([world.millrace, *words, "-o", "json", "-b", node.server], code=None)
        if code in (0, 10, 11):
            check_equal(steady(api.get(path)), steady(json.loads(printed)), path)
        else:
            _, answer, _ = api.ask("GET", path)
            check_equal(answer, json.loads(errors), path)
    node.stop()


def test_refusals(world: World) -> None:
    world.only_millrace()
    node, api = node_with_api(world)
    check_equal(api.get("/topics/nothing", NOT_FOUND)["kind"], "Error", "kind of a failure")
    check_in("this route has no parameters", api.get("/health?commandConfig=x", BAD_REQUEST)["error"])
    check_in("openapi", api.get("/nothing", NOT_FOUND)["fix"])
    api.get("/brokers/x", BAD_REQUEST)
    status, _, headers = api.ask("PUT", "/health")
    check_equal((status, headers["allow"]), (NOT_ALLOWED, "GET"), "another method")
    check_in("host name 'evil.example' is not allowed",
             api.get("/topics", FORBIDDEN, Host="evil.example:9644")["error"])
    check_in("origin", api.get("/topics", FORBIDDEN, Origin="https://evil.example")["fix"])
    api.get("/topics", FORBIDDEN, Sec_Fetch_Site="cross-site", Sec_Fetch_Mode="no-cors")
    api.get("/topics", OK, Host="localhost:1", Origin="http://localhost:1")
    node.stop()


def test_many_at_once(world: World) -> None:
    """Some wait, some are sent away, all hear something, and the node goes on."""
    world.only_millrace()
    node, api = node_with_api(world)
    with concurrent.futures.ThreadPoolExecutor(60) as pool:
        answers = list(pool.map(lambda _: api.ask("GET", "/topics"), range(60)))
    statuses = {status for status, _, _ in answers}
    check(OK in statuses and statuses <= {OK, UNAVAILABLE}, f"statuses {statuses}")
    for status, _, headers in answers:
        check(status == OK or headers["retry-after"] == "1", "a refusal says when to come back")
    wait_for(lambda: api.ask("GET", "/topics")[0] == OK, "the next one to be answered")
    node.stop()


def test_streams(world: World) -> None:
    """From a place, filtered, limited; after a break from where it was; nothing stays when readers leave."""
    world.only_millrace()
    node, api = node_with_api(world, admin_max_streams=str(STREAMS_MAX))
    api.ask("POST", "/topics", {"name": "t", "partitions": 2})

    def write(*values: int) -> None:
        records = [{"key": f"k{v % 3}", "value": json.dumps({"n": v}), "headers": [{"key": "h", "value": str(v)}]}
                   for v in values]
        status, answer, _ = api.ask("POST", f"/topics/t/records?partition={values[0] % 2}", records)
        check_equal((status, sum(item["records"] for item in answer["items"])), (OK, len(values)), "records written")

    def numbers(stream: Stream, count: int) -> list[int]:
        return [json.loads(value)["n"] for value in stream.values(count)]

    write(*range(0, 100, 2))
    write(*range(1, 100, 2))
    stream = Stream(api, "/topics/t/stream")
    check_equal((stream.status, stream.answer.getheader("content-type")), (OK, "text/event-stream"), "head")
    check_equal(sorted(numbers(stream, 100)), list(range(100)), "all records")
    write(1000)
    check_equal(numbers(stream, 1), [1000], "one that came later")
    stream.close()
    write(1001, 1003)
    again = Stream(api, "/topics/t/stream?from=earliest", Last_Event_ID=stream.last_id)
    check_equal(numbers(again, 2), [1001, 1003], "after a break")
    again.close()

    for where, wanted in (("headers.h=42", [42]), ("value.n%3E=97", [97, 98, 99]), ("$.n=5&where=key=k2", [5]),
                          ("$.n=5&where=key=k1", []), ("key=k1&count=3", None)):
        found = Stream(api, f"/topics/t/stream?exit=true&to=50&where={where}")
        events = []
        while (event := found.event())[0] == "record":
            events.append(json.loads(event[1]["value"])["n"])
        check_equal(event[0], "end", where)
        check(sorted(events) == wanted or wanted is None and [n % 3 for n in events] == [1, 1, 1], f"{where}: {events}")
        check_equal(Stream(api, "/topics/t/stream", Last_Event_ID=found.last_id).status, NO_CONTENT, "after the end")
    for path, status in (("/topics/none/stream", NOT_FOUND), ("/topics/t/stream?where=x", BAD_REQUEST),
                         ("/topics/t/stream?from=soon", BAD_REQUEST)):
        check_equal(Stream(api, path).status, status, path)

    def has_no_stream() -> bool:
        with urllib.request.urlopen(f"http://127.0.0.1:{api.port}/metrics") as page:
            return b"\nmillrace_http_streams 0\n" in page.read()

    wait_for(has_no_stream, "the streams so far to end")
    streams = [Stream(api, "/topics/t/stream?from=now") for _ in range(STREAMS_MAX)]
    check_equal({one.status for one in streams}, {OK}, "streams at once")
    check_equal(Stream(api, "/topics/t/stream").status, UNAVAILABLE, "one more")
    check_equal(api.ask("GET", "/topics")[0], OK, "other questions meanwhile")
    for one in streams:
        one.close()
    wait_for(lambda: has_no_stream() and not children(node), "streams to end with their readers")
    node.stop()


@long_only
def test_a_slow_reader_holds_back_his_own_stream(world: World) -> None:
    world.only_millrace()
    node, api = node_with_api(world)
    line = "x" * 1000 + "\n"
    command([world.millrace, "produce", "big", "-q", "-b", node.server], stdin=line * 50_000)
    before = node.resident_kib()
    slow = Stream(api, "/topics/big/stream")
    slow.values(1)
    quick = Stream(api, "/topics/big/stream?exit=true")
    while quick.event()[0] == "record":
        pass
    check(node.resident_kib() - before < 40_000, "what nobody reads is not kept")  # noqa: PLR2004
    check_equal(len(slow.values(49_999)), 49_999, "all records in the end")
    slow.close()
    slow = Stream(api, "/topics/big/stream")
    node.stop()
    wait_for(lambda: not command(["pgrep", "-f", f"consume.*{node.port}"], code=None)[1], "its process to end")


def test_actions(world: World) -> None:
    world.only_millrace()
    node, api = node_with_api(world)

    def do(method: str, path: str, body: typing.Any = None, status: int = OK) -> typing.Any:
        got, answer, _ = api.ask(method, path, body)
        check_equal(got, status, f"{method} {path}: {answer}")
        return answer

    new = {"name": "t", "partitions": 3, "replicationFactor": 1, "config": {"retention.ms": "7d"}}
    do("POST", "/topics", {**new, "dryRun": True})
    do("GET", "/topics/t", status=NOT_FOUND)
    do("POST", "/topics", new)
    do("POST", "/topics", new, CONFLICT)
    do("POST", "/topics", {**new, "ifNotExists": True})
    do("POST", "/topics", {"partitions": 3}, BAD_REQUEST)
    do("POST", "/topics", "not json", BAD_REQUEST)
    do("POST", "/topics", {"name": "x", "commandConfig": "/etc/passwd"}, BAD_REQUEST)
    do("PATCH", "/topics/t", {"config": {"segment.bytes": "64MiB"}, "unset": ["retention.ms"]})
    check_in("segment.bytes", json.dumps(do("GET", "/configs/topics/t")))
    check("retention.ms" not in json.dumps(do("GET", "/configs/topics/t")), "an unset key is gone")
    do("PATCH", "/configs/topics/t", {"change": {"retention.ms": 5000}})
    check_in("5000", json.dumps(do("GET", "/configs/topics/t")))
    do("DELETE", "/configs/topics/t?key=retention.ms")
    do("PATCH", "/configs/brokers/1", {"change": {"log.cleaner.threads": 2}})
    do("POST", "/topics/t/partitions", {"to": 5})
    check_equal(len(do("GET", "/topics/t")["items"][0]["partitions"]), 5, "partitions")
    do("POST", "/topics/t/records", {"key": "k", "value": "v"})
    do("POST", "/topics/t/records", '{"value":"a"}\n{"value":"b"}\n')
    do("POST", "/topics/t/records", {"key": "k"}, BAD_REQUEST)
    do("POST", "/topics/t/records", {"value": "v", "headers": {"a": "b"}}, BAD_REQUEST)
    do("POST", "/topics/t/records", "x" * (1 << 20) + "x", TOO_LARGE)
    command([world.millrace, "consume", "t", "-g", "g", "-n", "3", "-b", node.server])
    plan = do("POST", "/groups/g/reset", {"allTopics": True, "toEarliest": True})
    check_in("t", json.dumps(plan))
    do("POST", "/groups/g/reset", {"topic": ["t"], "toEarliest": True, "execute": True})
    check_equal(do("GET", "/lag")["items"][0]["lag"], 3, "lag after the reset")
    do("DELETE", "/groups/g")
    do("DELETE", "/groups/g", status=NOT_FOUND)
    do("DELETE", "/topics/t")
    do("DELETE", "/topics/t", status=NOT_FOUND)
    status, _, _ = api.ask("DELETE", "/topics/t", Origin="https://evil.example")
    check_equal(status, FORBIDDEN, "a page of a stranger")
    node.stop()


def test_users_and_rights(world: World) -> None:
    """Whoever logs in may do what the ACLs say; where Kafka's clients have to, so have these."""
    world.only_millrace()
    port = free_ports(1)[0]
    node, _ = logins.node_with_sasl(world, admin_listeners=f"http://127.0.0.1:{port}", **logins.AUTHORIZER)
    status, _, headers = Api(port).ask("GET", "/topics")
    check_equal((status, headers["www-authenticate"][:5]), (UNAUTHORIZED, "Basic"), "nobody")
    check_equal(Api(port, "alice", "wrong").ask("GET", "/topics")[0], UNAUTHORIZED, "a wrong password")
    check_equal(Api(port, "nobody", "x").ask("GET", "/topics")[0], UNAUTHORIZED, "an unknown user")
    super_user, bob = Api(port, "node", logins.USERS["node"]), Api(port, "bob", logins.USERS["bob"])
    check_equal(super_user.ask("POST", "/topics", {"name": "t"})[0], OK, "a super user")
    check_equal(bob.get("/topics")["items"], [], "what bob sees")
    check_equal(bob.ask("DELETE", "/topics/t")[0] in (FORBIDDEN, NOT_FOUND), True, "bob deletes")
    check_equal(bob.ask("PATCH", "/configs/brokers/1", {"change": {"log.cleaner.threads": 2}})[0], FORBIDDEN, "bob")
    admin_words = [world.millrace, "acl", "add", "bob", "read,describe", "topic:t", "-b", node.server]
    command(admin_words)
    wait_for(lambda: bob.get("/topics")["items"], "bob's new right")
    super_user.ask("POST", "/topics/t/records", {"value": "x"})
    stream = Stream(bob, "/topics/t/stream")
    check_equal(stream.values(1), ["x"], "bob reads")
    for line in children(node):
        check("command-config" in line and logins.USERS["bob"] not in line and "jaas" not in line, line)
    stream.close()
    node.stop()


def test_what_the_node_remembers_obeys_acls(world: World) -> None:
    world.only_millrace()
    port = free_ports(1)[0]
    node, _ = logins.node_with_sasl(world, admin_listeners=f"http://127.0.0.1:{port}", **logins.AUTHORIZER)
    super_user, bob = Api(port, "node", logins.USERS["node"]), Api(port, "bob", logins.USERS["bob"])

    def run(*words: str) -> None:
        command([world.millrace, *words, "-b", node.server], stdin="x\n")

    def groups(api: Api, path: str, field: str = "groups") -> list[str]:
        return sorted(one["group"] for one in api.get(path)[field])
    for topic in ("orders", "salaries"):
        run("topic", "create", topic)
        run("produce", topic)
    for group, topic in (("bobs", "orders"), ("bobs-other", "salaries"), ("secret", "orders")):
        run("consume", topic, "-g", group, "-n", "1")
    for path in ("/history", "/quorum/elections", "/readers?topic=orders"):
        bob.get(path, FORBIDDEN)
        Api(port, "node", "wrong").get(path, UNAUTHORIZED)
    for resource in ("topic:orders", "group:bobs*", "cluster"):
        run("acl", "add", "bob", "describe", resource)
    wait_for(lambda: bob.ask("GET", "/history")[0] == OK, "bob's rights")
    wait_for(lambda: groups(super_user, "/history") == ["bobs", "bobs-other", "secret"], "a sample of all", 90)
    check_equal(groups(bob, "/history"), ["bobs"], "the user's groups on the user's topics")
    check_equal(groups(bob, "/history?group=secret"), [], "another, by its name")
    check_equal(groups(bob, "/readers?topic=orders", "items"), ["bobs"], "readers")
    bob.get("/readers?topic=salaries", FORBIDDEN)
    run("acl", "add", "bob", "describe", "group:bobs", "--deny", "--host", "127.0.0.1")
    wait_for(lambda: not groups(bob, "/history"), "a rule for the client's address")
    node.stop()


def test_three_nodes(world: World) -> None:
    """Each has its own API, which tells of the whole cluster; a move is planned, begun and watched there."""
    world.only_millrace()
    ports: list[int] = []
    original = world.broker

    def broker(*arguments: object, **settings: str) -> Broker:
        node = original(*arguments, **settings)
        ports.append(admin.with_admin(node))
        return node
    world.broker = broker  # type: ignore[method-assign]
    cluster = clusters.Cluster(world, racks=("FD0UD0", "FD1UD1", "FD2UD2"))
    cluster.create("t", partitions=6)
    cluster.wait_for_isr("t", 3)
    apis = [Api(port) for port in ports]
    check_equal([len(api.get("/brokers")["items"]) for api in apis], [3, 3, 3], "brokers that each names")
    api = apis[0]
    plan = api.ask("POST", "/reassignments/plan", {"topics": "t", "replicationFactor": 2})[1]
    check_equal(len(plan["partitions"]), 6, "partitions of the plan")
    status, begun, _ = api.ask("POST", "/reassignments", {"plan": plan, "allowFewerCopies": True})
    check_equal((status, begun["kind"]), (BEGUN, "ReassignmentBegun"), f"begun: {begun}")
    wait_for(lambda: apis[1].get(f"/reassignments/{begun['id']}")["state"] == "done", "the plan to be done")
    status, back, _ = apis[2].ask("POST", f"/reassignments/{begun['id']}/rollback", {})
    check_equal(status, BEGUN, f"rollback: {back}")
    wait_for(lambda: api.get(f"/reassignments/{back['id']}")["state"] == "done", "the rollback")
    cluster.wait_for_isr("t", 3)
    cluster.node(3).kill()
    wait_for(lambda: not api.get("/health")["items"][0]["healthy"], "the others to tell of it")


def test_a_page_of_ones_own(world: World) -> None:
    """tools/stream-page, opened as a file in Chromium, shows a topic once the node lets files read. With
    MILLRACE_PICTURES=1 it renews the manual's picture of it."""
    world.only_millrace()
    node, api = node_with_api(world, admin_cors_origins="null")
    api.ask("POST", "/topics/t/records", [{"key": "k", "value": "<b>first</b>"}, {"value": '{"n":1}'}])
    page = ROOT / "tools/stream-page/index.html"
    address = f"file://{page}?topic=t&node=http://127.0.0.1:{api.port}"
    browser = ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-sync",
               "--disable-background-networking", "--disable-component-update", "--virtual-time-budget=3000",
               f"--user-data-dir={world.folder}/browser"]

    def page_with_records() -> str | None:
        shown = str(command([*browser, "--dump-dom", address]))
        return shown if "&lt;b&gt;first&lt;/b&gt;" in shown else None
    check_in("<td>k</td>", wait_for(page_with_records, "records on the page", 60), "page")
    if os.environ.get("MILLRACE_PICTURES"):
        orders = [{"order": 4710 + number, "item": item, "total": total} for number, (item, total) in
                  enumerate((("lamp", 39.9), ("desk", 249), ("chair", 119.5), ("shelf", 79), ("rug", 64.2)))]
        api.ask("POST", "/topics/orders/records", [
            {"key": f"customer-{one['order'] % 3}", "value": json.dumps(one)} for one in orders])
        command([*browser, f"--screenshot={page.with_name('picture.png')}", "--window-size=1000,290",
                 "--hide-scrollbars", address.replace("topic=t", "topic=orders")])
    status, _, headers = api.ask("OPTIONS", "/topics/t", Origin="null")
    check_equal((status, headers["access-control-allow-methods"]), (NO_CONTENT, "GET"), "what pages elsewhere may do")
    check_equal(api.ask("DELETE", "/topics/t", Origin="null")[0], FORBIDDEN, "a file that deletes")
    check_in("the origin https://other.example is not allowed",
             api.get("/topics", FORBIDDEN, Origin="https://other.example")["error"])
    node.stop()


def test_the_list_is_what_is_served(world: World) -> None:
    """openapi.json names what the server knows: every path answers, with its methods and no others."""
    world.only_millrace()
    node, api = node_with_api(world)
    paths = api.get("/openapi.json")["paths"]
    check(len(paths) > 30, f"{len(paths)} paths")  # noqa: PLR2004
    for path, operations in paths.items():
        real = re.sub(r"{\w+}", "1", path)
        _, _, headers = api.ask("LINK", real)
        check_equal(set(headers["allow"].lower().split(", ")), set(operations), f"methods of {path}")
        for method, operation in operations.items():
            if method == "get" and not path.endswith(("/stream", "/live")):
                check(api.ask("GET", real)[0] != NOT_ALLOWED, path)
            names = [one["name"] for one in operation.get("parameters", []) if one["in"] == "query"]
            words = re.search("millrace ([a-z -]+?)( --|`)", operation.get("description", ""))
            if not words:
                continue
            shown = command([world.millrace, *words[1].split(), "--help"])
            body = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
            for name in [*names, *body.get("properties", {})]:
                option = "--" + re.sub("([A-Z])", lambda letter: "-" + letter[1].lower(), name)
                operand = name.upper() in shown or name in ("plan", "schema")  # these are files
                check(option in shown or operand, f"{words[0]} has no {option}")
    node.stop()


if __name__ == "__main__":
    main()
