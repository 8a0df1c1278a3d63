#!/usr/bin/env python3
# tests/interop/0209_debezium.py: table.mode=debezium copies tables of a real PostgreSQL, while brokers are killed.
"""Debezium runs on Kafka Connect with the JSON converter. 0230 has the other forms, and migrations."""

import datetime
import decimal
import json
import random

import object_stores
from cluster import Cluster, wait_for_value
from debezium import CONNECTOR, Connect, PostgreSql
from harness import Failure, check, check_equal, long_only, main, wait_for
from record_fixtures import Record
from table_readers import SECONDS, Table

UNAVAILABLE = "__debezium_unavailable_value"
SNAPSHOT_ROWS = 500
STATEMENTS = 150  # in each call of change()
# With EXTERNAL, a large body is stored out of line. An update that leaves it alone does not send it.
SCHEMA = """
create table items (
    id integer primary key, name text, stock bigint, price numeric(12, 2), ratio numeric, day date,
    seen timestamp, sold timestamptz, picture bytea, active boolean, body text, scan bytea);
alter table items alter body set storage external, alter scan set storage external;
create table lines (cart text, line smallint, amount integer, primary key (cart, line));
"""
TYPES = {
    "id": "integer",
    "name": "string",
    "stock": "long",
    "price": "decimal(12,2)",
    "ratio": "string",
    "day": "date",
    "seen": "timestamp",
    "sold": "timestamp",
    "picture": "binary",
    "active": "boolean",
    "body": "string",
    "scan": "binary",
    "remark": "string",
}
VALUES = "name, stock, price, ratio, day, seen, sold, picture, active"
LARGE = "repeat(md5(id::text), 300)"


def instant(text):
    time = datetime.datetime.strptime(text.removesuffix("+00:00"), "%Y-%m-%dT%H:%M:%S" + ".%f" * ("." in text))
    return time.isoformat(timespec="microseconds") + "Z"


def octets(text):
    return bytes.fromhex(text.removeprefix("\\x")).decode("latin-1")


# From PostgreSQL's JSON to the form of Table.rows().
FORMS = {"seen": instant, "sold": instant, "picture": octets, "scan": octets}


class Shop:
    def __init__(self, world):
        world.only_millrace()
        self.draw, self.last_id = random.Random(1), 0
        self.database = PostgreSql(world)
        self.store = object_stores.directory(world)
        self.cluster = Cluster(world, 3, table_url=self.store.url("kafka"), min_insync_replicas=2)
        configs = {"table_enable": "true", "table_format": "json", "table_mode": "debezium"}
        for name, partitions in (("items", 3), ("lines", 1)):
            self.cluster.create(self.topic(name), partitions, table_name=name, table_commit_interval_ms=200, **configs)
        self.database.run(SCHEMA + "".join(self.insert() for _ in range(SNAPSHOT_ROWS)))
        # The rows with large values have negative ids, which the random statements spare.
        self.database.run(f"insert into items (id, body, scan) select id, {LARGE}, {LARGE}::bytea {self.ids(-9, -1)}")
        self.database.run(f"insert into lines select 'first', id, id {self.ids(1, 20)}")
        self.connect = Connect(world, self.cluster)
        self.connect.start(CONNECTOR, self.database.connector(CONNECTOR, 0, self.cluster))

    @staticmethod
    def topic(name):
        return f"{CONNECTOR}.public.{name}"

    @staticmethod
    def ids(first, last):
        return f"from generate_series({first}, {last}) id;"

    def new_id(self):
        self.last_id += 1
        return self.last_id

    def values(self):
        def number(limit):
            return self.draw.randrange(-limit, limit)

        time = datetime.datetime(1970, 1, 1) + datetime.timedelta(microseconds=number(3 * 10**15))
        values = (
            f"'größe \"{number(1000)}\" 🚚'",
            number(2**63),
            f"{number(10**12)}e-2",
            f"{number(10**45)}e-{self.draw.randrange(1, 20)}",
            f"'{time.date()}'",
            f"'{time}'",
            f"'{time}+05:30'",
            f"'\\x{self.draw.randbytes(self.draw.randrange(9)).hex()}'",
            self.draw.choice(("true", "false")),
        )
        return ", ".join("null" if self.draw.random() < 0.1 else str(value) for value in values)

    def insert(self):
        return f"insert into items (id, {VALUES}) values ({self.new_id()}, {self.values()});"

    def statement(self):
        row = f"where id = {self.draw.randint(1, self.last_id)};"
        return self.draw.choice(
            (
                self.insert,
                lambda: f"update items set ({VALUES}) = ({self.values()}) {row}",
                lambda: f"update items set id = {self.new_id()} {row}",
                lambda: f"delete from items {row}",
                lambda: f"begin; delete from items {row} rollback;",
            )
        )()

    def change(self):
        self.database.run("".join(self.statement() for _ in range(STATEMENTS)))
        self.database.run("update items set stock = coalesce(stock, 0) + 1 where id < 0;")
        self.database.run(f"insert into lines select 'cart {self.last_id}', id, id {self.ids(1, 5)}")
        self.database.run("update lines set amount = amount + 1; delete from lines where amount % 7 = 0;")

    def history(self):
        return Table(self.store, "kafka/items__changes")

    def change_and_kill(self, victim):
        """The kill follows a commit of changes, so a fold is due."""
        before = self.history().count()
        self.change()
        wait_for(lambda: self.history().count() > before, "captured changes", SECONDS)
        self.change()
        self.cluster.nodes[victim].kill()
        self.change()
        self.cluster.start(victim)
        self.cluster.wait_until_all_in_sync()

    def difference(self, name, reader):
        """The first few rows that only one side has."""

        def comparable(row):
            if row.get("ratio") is not None:  # Debezium drops the trailing zeros of a numeric without a scale
                row["ratio"] = decimal.Decimal(row["ratio"])
            return tuple(sorted(one for one in row.items() if not one[0].startswith("kafka_")))

        wanted = [
            comparable({column: value and FORMS.get(column, lambda same: same)(value) for column, value in row.items()})
            for row in self.database.rows(f"select * from {name}")
        ]
        found = [comparable(row) for row in Table(self.store, f"kafka/{name}").rows(reader)]
        missing, extra = (sorted({*one} - {*other}, key=str) for one, other in ((wanted, found), (found, wanted)))
        if missing or extra or len(found) != len(wanted):
            return f"{name} in {reader}: {len(found)} of {len(wanted)} rows, lacks {missing!s:.900}, has {extra!s:.900}"
        return None

    def judge(self, name):
        table = Table(self.store, f"kafka/{name}")

        def is_equal():
            self.connect.check_task()
            return table.count() > 0 and not self.difference(name, "deltalake")

        try:
            wait_for(is_equal, f"the rows of {name}", SECONDS)
        except Failure as failure:
            raise Failure(f"{failure}; {table.count() and self.difference(name, 'deltalake')}") from None
        table.wait_for_iceberg()
        for reader in table.readers():
            check(not (difference := self.difference(name, reader)), difference)

    def status(self, name):
        return self.cluster.items("table", "status", self.topic(name))[0]


def test_events_that_connect_sends_again(world):
    """After a failure, Connect repeats the events since its last stored offset."""
    world.only_millrace()
    store = object_stores.directory(world)
    cluster, table = (Cluster(world, 1, table_url=store.url("kafka")), Table(store, "kafka/t"))
    cluster.create("t", table_enable="true", table_format="json", table_mode="debezium", table_commit_interval_ms=100)

    def event(op, number, body=None):
        value = {"op": op, "after": body and {"id": number, "body": body}}
        return Record(json.dumps({"id": number}).encode(), json.dumps(value).encode())

    def bodies():
        return table.count() and {row["id"]: row["body"] for row in table.rows("deltalake")}

    repeated = [event("u", 1, UNAVAILABLE), event("c", 2, "moves"), event("d", 2), event("c", 3, "moves")]
    cluster.append("t", [event("r", 1, "large"), *repeated])
    wait_for_value(bodies, {1: "large", 3: "moves"}, "the rows")
    cluster.append("t", [*repeated, event("c", 4, "new")])
    wait_for_value(bodies, {1: "large", 3: "moves", 4: "new"}, "the rows after the repetition")


@long_only
def test_the_tables_equal_those_of_postgresql(world):
    shop = Shop(world)
    shop.judge("items")
    shop.judge("lines")
    shop.change_and_kill(1)
    shop.database.run("alter table items add remark text; update items set remark = 'no. ' || id where id % 3 = 0;")
    shop.change_and_kill(2)
    shop.database.run("truncate lines; update items set body = 'short', scan = null where id = -1;")
    shop.change_and_kill(3)
    for name in ("items", "lines"):
        shop.judge(name)
        check_equal(shop.status(name)["deadLetters"], 0, f"the dead letters of {name}")
    types = {column["name"]: column["type"] for column in shop.status("items")["columns"]}
    check_equal({name: types.get(name) for name in TYPES}, TYPES, "the types")
    bodies = {row["body"] for row in shop.history().rows("deltalake")}
    check(UNAVAILABLE in bodies, "PostgreSQL sent every unchanged large value")


if __name__ == "__main__":
    main(seconds=900)
