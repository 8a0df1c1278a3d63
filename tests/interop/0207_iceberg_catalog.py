#!/usr/bin/env python3
# tests/interop/0207_iceberg_catalog.py: pyiceberg and DuckDB find and read tables through the REST catalog.
"""Without logins, with logins and ACLs, and with a store that fails. 0137 does the same with Spark."""

import concurrent.futures
import json
import statistics
import time

import object_stores
from cluster import PASSWORD, QUICK, Cluster, wait_for_value
from harness import Failure, check, check_equal, check_in, long_only, main
from http_api import Api
from record_fixtures import Record
from store_proxy import StoreProxy
from table_catalog import CLIENTS, TABLES, Catalog
from table_readers import Table, compare

ROWS = [{"n": n, "item": f"item-{n}"} for n in range(3)]


def start(world, brokers, store, url=None, **options):
    world.only_millrace()
    return Cluster(world, brokers, store=store, table_url=url or store.url("kafka"), **QUICK | options)


def fill(cluster, topic, *more, **configs):
    cluster.create(topic, table_enable="true", table_format="json", table_commit_interval_ms=100, **configs)
    cluster.append(topic, [Record(None, value) for value in (*(json.dumps(row).encode() for row in ROWS), *more)])


def check_error(catalog, method, path, status, kind, **headers):
    found, body = catalog.ask(method, path, "{}" if method == "POST" else None, **headers)
    error = (body or {}).get("error", {})
    check_equal((found, error.get("code"), error.get("type")), (status, status, f"{kind}Exception"), f"{method} {path}")
    return error["message"]


def failure_of(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except Failure as failure:
        return str(failure)
    return check(False, f"{arguments} succeeded")


def load_times(catalog, table, count):
    """The median milliseconds of a load that reads the store, and of one from the cache."""
    times = [[], []]
    for _ in range(count):
        time.sleep(1.05)
        for kind in times:
            began = time.perf_counter()
            check_equal(catalog.ask("GET", f"{TABLES}/{table}")[0], 200, "the status of a load")
            kind.append(1000 * (time.perf_counter() - began))
    return "{:.1f} ms, and {:.1f} ms from the cache".format(*map(statistics.median, times))


def test_one_node_without_logins(world):
    store = object_stores.directory(world)
    cluster = start(world, 1, store)
    catalog = Catalog(cluster.admin_ports[1])
    check_equal(catalog.ask("GET", TABLES), (200, {"identifiers": []}), "no tables")
    fill(cluster, "orders", b"not JSON")
    fill(cluster, "shop.eu.stock")
    fill(cluster, "source", table_name="renamed")
    cluster.create("plain")
    counts = {"orders": 3, "orders__errors": 1, "renamed": 3, "shop.eu.stock": 3}
    for table, count in counts.items():
        catalog.wait_for_rows(table, count)
    for client in CLIENTS:
        check_equal(catalog.tables(client), list(counts), f"the tables of {client}")
        for table in ("orders", "renamed", "shop.eu.stock"):
            compare(catalog.rows(client, table), ROWS, f"{client}, {table}")
        compare(catalog.rows(client, "orders__errors"), [{"kafka_offset": 3}], f"{client}, rejected records")
    check_equal(catalog.query("select max(n) top from lake.kafka.orders"), [{"top": 2}], "a query")

    loaded = catalog.ask("GET", f"{TABLES}/orders?snapshots=refs")[1]
    key = loaded["metadata-location"].removeprefix(store.location() + "/")
    check_equal(loaded["metadata"], json.loads(store.get(key.replace("/_iceberg", ""))), "the metadata")
    cluster.append("orders", [Record(None, b'{"n": 3}')])
    catalog.wait_for_rows("orders", 4)
    print(f"a load from a directory: {load_times(catalog, 'orders', 1)}")

    # These folders hold a table, but no topic names them.
    for folder in ("kafka/plain", "kafka/source", "kafka/orders__changes", "outside"):
        store.put(f"{folder}/_iceberg/metadata/v1.metadata.json", b"{}")
        store.put(f"{folder}/_iceberg/metadata/version-hint.text", b"1")
    for name in ("plain", "source", "orders__changes", "..%2Foutside", "..", "orders%00", "Orders", "%ff", "x" * 9000):
        check_error(catalog, "GET", f"{TABLES}/{name}", 404, "NoSuchTable")
    check_error(catalog, "GET", "/v1/namespaces/kafka%1Forders/tables/snapshots", 404, "NoSuchTable")
    check_error(catalog, "GET", "/v1/namespaces/other/tables", 404, "NoSuchNamespace")
    for path in ("", "/", "/v2/config", f"{TABLES}/../../outside", "/v1/namespaces/kafka/views"):
        check_error(catalog, "GET", path, 404, "NotFound")
    check_error(catalog, "GET", "/v1/config", 403, "Forbidden", Host="other.example")
    for method, path, status in (
        ("HEAD", "/v1/namespaces/kafka", 204),
        ("HEAD", f"{TABLES}/orders", 204),
        ("HEAD", f"{TABLES}/renamed__errors", 404),
        ("POST", f"{TABLES}/orders/metrics", 204),
    ):
        check_equal(catalog.ask(method, path), (status, None), f"{method} {path}")
    cluster.run("config", "set", "topic", "source", "table.enable=false")
    wait_for_value(lambda: catalog.ask("GET", f"{TABLES}/renamed")[0], 404, "a table that was turned off")


def test_three_nodes_with_logins_and_acls(world):
    store = object_stores.directory(world)
    cluster = start(world, 3, store, acls=True)
    fill(cluster, "orders", table_name="sales.eu")
    fill(cluster, "listed")
    fill(cluster, "hidden")
    cluster.run("acl", "add", "alice", "read", "topic:orders")
    cluster.run("acl", "add", "alice", "describe", "topic:listed")
    cluster.run("acl", "add", "bob", "read", "topic:sales.eu")  # the table's name gives no permission
    cluster.wait_for_acls(3)
    for table in ("sales.eu", "listed", "hidden"):
        Table(store, f"kafka/{table}").wait_for_rows(len(ROWS))
    for port in cluster.admin_ports.values():
        alice, bob = (Catalog(port, user, PASSWORD) for user in ("alice", "bob"))
        for client in CLIENTS:
            check_equal(alice.tables(client), ["listed", "sales.eu"], f"alice's tables in {client}")
            compare(alice.rows(client, "sales.eu"), ROWS, client)
            check_equal(bob.tables(client), [], f"bob's tables in {client}")
        check_error(bob, "GET", f"{TABLES}/sales.eu", 404, "NoSuchTable")  # while it is in the cache
    check_error(alice, "GET", f"{TABLES}/listed", 403, "Forbidden")
    check_error(alice, "GET", f"{TABLES}/hidden", 404, "NoSuchTable")
    check_equal([alice.ask("HEAD", f"{TABLES}/{name}")[0] for name in ("listed", "hidden")], [204, 404], "HEAD")
    check_in("ForbiddenError", failure_of(alice.rows, "pyiceberg", "listed"))
    check_in("NoSuchTableError", failure_of(alice.rows, "pyiceberg", "hidden"))
    check_in("403", failure_of(alice.rows, "duckdb", "listed"))
    check_in("does not exist", failure_of(alice.rows, "duckdb", "hidden"))

    for stranger in (Catalog(port), Catalog(port, "alice", "wrong"), Catalog(port, "nobody", PASSWORD)):
        for path in ("/v1/config", f"{TABLES}/sales.eu"):
            check_error(stranger, "GET", path, 401, "NotAuthorized")
    check_in("UnauthorizedError", failure_of(Catalog(port).tables, "pyiceberg"))
    check_equal(alice.ask("GET", TABLES, Authorization=f"Basic {alice.token}")[0], 200, "HTTP Basic")
    check_equal(Api(port).ask("GET", "/topics", Authorization=f"Bearer {alice.token}")[0], 401, "the token elsewhere")

    for method, path in (("POST", TABLES), ("POST", f"{TABLES}/sales.eu"), ("DELETE", f"{TABLES}/sales.eu")):
        check_error(alice, method, path, 403, "Forbidden")
    check_in("403", failure_of(alice.query, 'insert into lake.kafka."sales.eu" select * from lake.kafka."sales.eu"'))
    compare(alice.rows("duckdb", "sales.eu"), ROWS, "after the refused writes")
    cluster.run("acl", "add", "alice", "read", "topic:orders", "--deny")
    cluster.wait_for_acls(4)
    check_error(alice, "GET", f"{TABLES}/sales.eu", 403, "Forbidden")
    log = cluster.nodes[3].log.read_text()
    check_in("User:alice at 127.0.0.1 is denied Read on Topic listed", log)
    check(alice.token not in log and PASSWORD not in log, "the log has a secret")


def test_a_failing_store_and_none(world):
    store = object_stores.directory(world)
    cluster = start(world, 1, store)
    catalog, node = Catalog(cluster.admin_ports[1]), cluster.nodes[1]
    fill(cluster, "orders")
    catalog.wait_for_rows("orders", len(ROWS))
    (store.path / "kafka").rename(store.path / "away")
    wait_for_value(lambda: catalog.ask("GET", f"{TABLES}/orders")[0], 503, "the status without a store")
    for path in (TABLES, f"{TABLES}/orders"):
        check(str(store.path) not in check_error(catalog, "GET", path, 503, "ServiceUnavailable"), "the store is named")
    check_equal(catalog.ask("GET", "/v1/config")[0], 200, "a route that needs no store")
    check_equal(node.log.read_text().count("cannot read the store of the tables"), 1, "warnings")
    (store.path / "away").rename(store.path / "kafka")
    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        statuses = set(pool.map(lambda path: catalog.ask("GET", path)[0], [TABLES, f"{TABLES}/orders"] * 200))
    check_equal(statuses, {200}, "the statuses when the store is back")

    del cluster.settings["table.url"]
    cluster.write_config(1)
    cluster.restart(1)
    check_in("table.url", check_error(catalog, "GET", "/v1/config", 404, "NotFound"))


@long_only
def test_minio(world):
    store = object_stores.minio(world)
    proxy = StoreProxy(world, store)
    cluster = start(world, 1, store, proxy.url("kafka"))
    catalog = Catalog(cluster.admin_ports[1], store=store)
    fill(cluster, "orders")
    catalog.wait_for_rows("orders", len(ROWS))
    for client in CLIENTS:
        check_equal(catalog.tables(client), ["orders"], f"the tables of {client}")
        compare(catalog.rows(client, "orders"), ROWS, client)
    print(f"a load from MinIO: {load_times(catalog, 'orders', 5)}")
    with proxy.away():
        time.sleep(1.05)
        said = check_error(catalog, "GET", f"{TABLES}/orders", 503, "ServiceUnavailable")
    check(store.SECRET not in said + cluster.nodes[1].log.read_text(), "a secret is shown")
    with proxy.hung(), concurrent.futures.ThreadPoolExecutor(1) as pool:
        listing = pool.submit(catalog.ask, "GET", TABLES)
        time.sleep(0.5)
        cluster.append("orders", [Record(None, b"{}")])
        check(not listing.done(), "the listing has not waited for the store")
        cluster.nodes[1].stop()
        check_equal(listing.result()[0], 503, "a request while the node stops")


if __name__ == "__main__":
    main()
