#!/usr/bin/env python3
# tests/interop/0201_http_records.py: produce and streams over HTTP, which the node serves itself, and the registry.
"""A topic name with a percent sign goes to the command, which serves as the reference."""

import concurrent.futures
import json
import pathlib
import resource
import select
import urllib.error
import urllib.request

import scale_loads
from cluster import PASSWORD, QUICK, SECONDS, Cluster, wait_for_value
from harness import check, check_equal, free_ports, main, skip, wait_for
from http_api import Api, Stream
from scale_loads import Crowd, http_request

import wire

SPREAD = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]


def start(world, brokers=3, **settings):
    world.only_millrace()
    cluster = Cluster(world, brokers, **QUICK | settings)
    cluster.create("t", replicas=SPREAD if brokers == 3 else [[1]] * 3)
    return cluster, Api(cluster.admin_ports[1])


def by_command(cluster):
    return cluster.metrics(1)['millrace_http_record_requests_total{served_by="command"}']


def post(api, records, query="", topic="t"):
    status, answer, _ = api.ask("POST", f"/topics/{topic}/records{query}", records)
    check_equal(status, 200, f"the status of a write: {answer}")
    return answer


def events_of(api, path):
    stream, events = Stream(api, path), []
    while (event := stream.event())[0]:
        events.append(event)
    stream.close()
    return events


def logs_of(cluster, number, topic):
    return pathlib.Path(cluster.log_dirs(number)[0]).glob(f"{topic}-0/*.log")


def require_files(count):
    if scale_loads.allow_many_files() < count:
        skip(f"the open file limit is below {count}")


def test_the_node_answers_as_the_command_does(world):
    cluster, api = start(world)
    cluster.create("u", replicas=SPREAD)
    usual = {"timestamp": 1_700_000_000_000, "headers": [{"key": "h", "value": "ü"}]}
    bodies = [
        ({"key": "a", "value": {"n": 1.50, "text": 'Zoë "\n😀'}, **usual}, ""),
        ([{"key": f"k{n}", "value": {"n": n}, **usual} for n in range(300)], "?compression=zstd"),
        ({"key": "a", "value": None, **usual}, "?partition=2&acks=1"),
        ({"key": "large", "value": "x" * 900_000, **usual}, ""),
    ]
    answers = [post(api, *body) for body in bodies]
    queries = ["", "&from=-2", "&where=value.n%3E=250", "&contains=Zo", "&count=3", "&committed=true", "&from=5&to=9"]
    paths = [f"/stream?exit=true&partition={partition}{query}" for partition in range(3) for query in queries]
    cluster.wait_until_all_in_sync()
    wait_for_value(lambda: len(cluster.consume("t")), 303, "committed records")
    streams = [events_of(api, f"/topics/t{path}") for path in paths]
    check_equal(by_command(cluster), 0, "requests that went to the command")
    for answer, body in zip(answers, bodies, strict=True):
        check_equal(json.dumps(answer).replace('"t"', '"u"'), json.dumps(post(api, *body, topic="%75")), "an answer")
    wait_for_value(lambda: len(cluster.consume("u")), 303, "committed records")
    for events, path in zip(streams, paths, strict=True):
        expected = json.dumps(events_of(api, f"/topics/%75{path}"))
        check(json.dumps(events).replace('"topic": "t"', '"topic": "u"') == expected, f"the events of {path} differ")


def test_a_thousand_writers_at_once(world):
    require_files(8192)
    cluster, _ = start(world)
    requests = [http_request("POST", "/api/v1/topics/t/records", {"key": str(n), "value": n}) for n in range(3000)]
    with Crowd(cluster.admin_ports[1], 1000) as crowd:
        check_equal(crowd.ask(requests), {200: 3000}, "statuses")
    check_equal(sorted(map(int, cluster.consume("t"))), list(range(3000)), "the records")
    check_equal(by_command(cluster), 0, "requests that went to the command")


def test_large_writes_wait_for_memory(world):
    cluster, _ = start(world, 1, admin_queued_max_request_bytes=1 << 20)
    request = http_request("POST", "/api/v1/topics/t/records", {"value": "x" * 60_000})
    with Crowd(cluster.admin_ports[1], 100) as crowd:
        check_equal(crowd.ask([request] * 300), {200: 300}, "statuses")
    check_equal(len(cluster.consume("t")), 300, "records")


def test_slow_streams_hold_little_memory_and_delay_no_other(world):
    require_files(8192)
    cluster, api = start(world)
    slow = [Stream(api, "/topics/t/stream") for _ in range(20)]
    before = cluster.nodes[1].resident_kib()
    for number in range(60):
        post(api, [{"value": f"{number}".ljust(50_000)}] * 10, f"?partition={number % 3}")
    with Crowd(cluster.admin_ports[1], 1000) as crowd:
        crowd.open_streams("/api/v1/topics/t/stream?from=now")
        for partition in range(3):
            cluster.produce("t", wire.batch([b"news-%d" % partition]), partition)
            crowd.await_text(b"news-%d" % partition)
        check_equal(cluster.metrics(1)["millrace_http_streams"], 1020, "open streams")
        grown = cluster.nodes[1].resident_kib() - before
    check(grown < 150_000, f"the node grew by {grown} KiB for 600 MB that nobody read")
    check_equal(len(slow[0].values(603)), 603, "records of a slow stream")
    for stream in slow:
        stream.close()
    wait_for_value(lambda: cluster.metrics(1)["millrace_http_streams"], 0, "open streams")


def test_writes_and_streams_follow_a_new_leader(world):
    cluster, api = start(world)
    cluster.create("alone", replicas=[[1], [2]])
    stream, partial = Stream(api, "/topics/t/stream?partition=1"), Stream(api, "/topics/alone/stream?skipOffline=true")
    for number in range(20):
        if number == 10:
            cluster.nodes[2].kill()
            cluster.leader("t", 1)
        post(api, {"value": str(number)}, "?partition=1")
    check_equal(stream.values(20), [str(number) for number in range(20)], "records")
    check_equal(partial.event()[0], "missing", "the event for a partition without a leader")
    cluster.start(2)
    cluster.wait_until_known("alone")
    post(api, {"value": "back"}, "?partition=1", "alone")
    while (event := partial.event())[0] == "missing":
        pass
    check_equal(event[1]["value"], "back", "the record after the outage")
    api.ask("DELETE", "/topics/t")
    check_equal(stream.event()[0], "failure", "the event for a deleted topic")


def test_a_hung_broker_delays_only_its_own_partitions(world):
    """The broker is not fenced meanwhile, so what waits for it ends with an error or after its return."""
    cluster, api = start(world, controllers=[1], shards=1, broker_session_timeout_ms=120_000)
    for topic, replicas in (("stuck", [[2, 3]]), ("free", [[2]]), ("far", [[3]] * 12), ("near", [[1]])):
        cluster.create(topic, replicas=replicas)
        post(api, [{"key": str(n), "value": "x" * 9000} for n in range(100)], topic=topic)
    for _ in range(10):
        post(api, [{"key": str(n), "value": "x" * 9000} for n in range(100)], topic="far")
    behind = Stream(api, "/topics/far/stream")
    with Crowd(api.port, 3) as crowd, concurrent.futures.ThreadPoolExecutor() as pool:
        with cluster.paused(3):
            rest = pool.submit(behind.values, 1100)
            for one in crowd.sockets:
                one.sendall(http_request("POST", "/api/v1/topics/stuck/records", {"value": "waits"}))
            wait_for(
                lambda: b"waits" in b"".join(map(pathlib.Path.read_bytes, logs_of(cluster, 2, "stuck"))), "a write"
            )
            post(api, {"value": "passes"}, topic="free")
            check_equal(len(Stream(api, "/topics/near/stream").values(100)), 100, "records of a local topic")
            check_equal(list(crowd.receive(0)), [], "responses to the writes that wait")
        crowd.await_text(b'"Produced"')
        rest.result()


def test_stalled_uploads_do_not_hold_the_memory_of_others(world):
    cluster, api = start(world, 1)
    request = http_request("POST", "/api/v1/topics/t/records", {"value": "x" * 1_000_000})
    with Crowd(api.port, 150) as crowd:
        for one in crowd.sockets:
            one.sendall(request[:40_000])
        post(api, {"value": "x" * 100_000})
        check_equal(list(crowd.receive(0)), [], "connections that were closed for that write")
        check_equal(cluster.metrics(1)["millrace_http_connections"] > 150, True, "all are still open")


def test_kafkas_clients_get_the_open_files_that_http_clients_give_back(world):
    world.only_millrace()
    require_files(8192)
    (port,) = free_ports(1)
    node = world.broker(started=False, admin_listeners=f"http://127.0.0.1:{port}", shards="1").format()
    node.start(limits=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048)))
    with Crowd(port, 400) as crowd:
        check_equal(crowd.ask([http_request("GET", "/health/live")] * 400), {200: 400}, "statuses")
        clients = []
        for number in range(910):  # 1,336 open files are for clients; 875 are left without those for other nodes
            clients.append(wire.Connection(node.port))
            if number < 800:
                clients[-1].metadata([])
        clients[-1].request(wire.METADATA, 1, wire.array([]))
        clients[0].metadata([])
        waiting = select.poll()
        waiting.register(clients[-1].socket, select.POLLIN)
        check_equal(waiting.poll(0), [], "a response beyond the open files")
    clients[-1].response()
    for client in clients:
        client.socket.close()


def test_acls_and_quotas_apply_at_every_leader(world):
    cluster, _ = start(world, acls=True)
    alice, bob = (Api(cluster.admin_ports[1], user, PASSWORD) for user in ("alice", "bob"))
    cluster.run("acl", "add", "alice", "read,write", "topic:t")
    cluster.wait_for_acls(2)
    stream = Stream(alice, "/topics/t/stream?partition=2")
    post(alice, {"value": "first"}, "?partition=2")
    check_equal((stream.values(1), by_command(cluster)), (["first"], 0), "the record, and requests to the command")
    for user, status in ((bob, 403), (Api(alice.port, "alice", "wrong"), 401), (Api(alice.port), 401)):
        check_equal(user.ask("POST", "/topics/t/records", {"value": "no"})[0], status, "the status of a write")
        check_equal(Stream(user, "/topics/t/stream").status, status, "the status of a stream")

    cluster.run("quota", "set", "--user", "alice", "producer_byte_rate=100")
    cluster.run("acl", "add", "alice", "read", "topic:t", "--deny")
    cluster.wait_for_acls(3)
    check_equal(stream.event()[0], "failure", "the event after a DENY")
    post(alice, {"value": "x" * 360_000}, "?partition=2")  # an hour's worth of the quota
    wait_for(lambda: alice.ask("POST", "/topics/t/records?partition=2", {"value": "y"})[0] == 503, "a refusal", SECONDS)
    written = len(cluster.consume("t"))
    status, answer, _ = alice.ask("POST", "/topics/t/records", [{"key": str(n), "value": n} for n in range(30)])
    check_equal((status, answer["kafkaError"]), (503, "THROTTLING_QUOTA_EXCEEDED"), "a write to all leaders")
    check_equal(len(cluster.consume("t")), written, "records after a refused write")


def test_the_registrys_listener_serves_many_clients_and_nothing_else(world):
    require_files(12_000)  # two listeners divide HTTP's part of them
    (port,) = free_ports(1)
    start(world, 1, schema_registry_enable="true", schema_registry_listeners=f"http://127.0.0.1:{port}")

    def registration(number):
        return http_request("POST", f"/subjects/s{number}/versions", {"schema": scale_loads.schema_text(number)})

    with Crowd(port, 1000) as crowd:
        wait_for(lambda: crowd.ask([registration(0)]) == {200: 1}, "the registry", SECONDS)
        check_equal(crowd.ask(map(registration, range(200))), {200: 200}, "registrations")
        lookups = (http_request("GET", f"/schemas/ids/{1 + number % 200}") for number in range(2000))
        check_equal(crowd.ask(lookups), {200: 2000}, "look-ups")
    for path in ("/api/v1/topics", "/api/v1/topics/t/stream", "/metrics", "/", "/health/ready"):
        try:
            urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=SECONDS).close()
            check(path == "/", f"the registry's listener serves {path}")
        except urllib.error.HTTPError as refusal:
            check_equal(refusal.code, 404, f"the status of {path}")


if __name__ == "__main__":
    main()
