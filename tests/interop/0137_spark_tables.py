#!/usr/bin/env python3
# tests/interop/0137_spark_tables.py: Spark judges the tables, and changes them.
"""Spark reads Delta and Iceberg after the faults of 0136, and runs its operations on a table. Hadoop needs Azure's
Data Lake endpoint, which Azurite lacks, so Spark reads a local copy of that Delta table."""

import importlib
import os
import shlex

import object_stores
import spark
from cluster import PASSWORD, THIS_BUILD, Program
from harness import HERE, check, check_equal, check_in, main, wait_for
from table_catalog import Catalog
from table_faults import Capture
from table_readers import SECONDS, Helper, compare, spark_jars
from table_sharing import COLUMNS, SharedTable


def start_spark(world, store, **catalogs):
    settings = {
        "ui.enabled": "false",
        "local.dir": world.folder / "spark",
        "sql.warehouse.dir": world.folder / "warehouse",
        "sql.shuffle.partitions": 1,
        "sql.codegen.wholeStage": "false",
        "sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
        "sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
        # Iceberg's default catalog would need Hive, although a table is opened by its path.
        "sql.catalog.default_iceberg": "org.apache.iceberg.spark.SparkCatalog",
        "sql.catalog.default_iceberg.type": "hadoop",
        "sql.catalog.default_iceberg.warehouse": world.folder / "warehouse",
        "sql.catalog.default_iceberg.cache-enabled": "false",
        "databricks.delta.snapshotPartitions": 1,
        "databricks.delta.checkpoint.partSize": 10,
        "databricks.delta.retentionDurationCheck.enabled": "false",
        "sql.sources.parallelPartitionDiscovery.parallelism": 1,
        "driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
    }
    for name, catalog in catalogs.items():
        own = {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "rest", ".uri": catalog.uri}
        own |= {".token": catalog.token} if catalog.token else {}
        settings |= {f"sql.catalog.{name}{key}": value for key, value in own.items()}
    if store.kind == "minio":
        settings |= {
            "hadoop.fs.s3.impl": "org.apache.hadoop.fs.s3a.S3AFileSystem",
            "hadoop.fs.s3a.aws.credentials.provider": "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider",
            "hadoop.fs.s3a.endpoint": store.endpoint,
            "hadoop.fs.s3a.endpoint.region": store.REGION,
            "hadoop.fs.s3a.path.style.access": "true",
            "hadoop.fs.s3a.access.key": store.KEY_ID,
            "hadoop.fs.s3a.secret.key": store.SECRET,
        }
    words = ["--master", "local[1]", "--driver-class-path", ":".join(map(str, spark_jars()))]
    words += [word for key, value in settings.items() for word in ("--conf", f"spark.{key}={value}")]
    python = spark.fetched() / "venv/bin/python3"
    started = Helper(
        [python, "-B", HERE / "clients/with_spark_tables.py"],
        PYSPARK_SUBMIT_ARGS=shlex.join([*words, "pyspark-shell"]),
        PYSPARK_PYTHON=str(python),
        SPARK_LOCAL_IP="127.0.0.1",
    )
    world.at_end(started.close)
    return started


def judge(ask, table, expected, what):
    table.wait_for_rows(len(expected))
    copy = table.store.kind == "azurite"
    location = (table.copied() if copy else table.place())["location"]
    for kind in ("delta",) if copy else ("delta", "iceberg"):
        compare(ask("read", location=location, kind=kind), expected, f"{what}, {table.folder}, Spark's {kind}")


def after_faults(world, store):
    world.only_millrace()
    capture = Capture(world, store(world))
    capture.start_load()
    capture.kill_keeper()
    capture.pause_keeper()
    capture.take_store_away()
    capture.wait_for_upkeep()
    capture.stop_load()
    rows, letters = capture.expected()
    ask = start_spark(world, capture.store)
    judge(ask, capture.table, rows, "after the faults")
    judge(ask, capture.errors, letters, "after the faults")
    return capture, ask, rows


def test_directory_and_spark_as_a_writer(world):
    capture, ask, rows = after_faults(world, object_stores.directory)
    table = capture.table
    location = table.place()["location"]
    compare(ask("stream", location=location), rows, "a stream passes over merges")

    deleted = rows[0]["n"]
    for text in (f"DELETE FROM {{}} WHERE n = {deleted}", "OPTIMIZE {}", "VACUUM {} RETAIN 0 HOURS"):
        ask("sql", text=text.format(f"delta.`{location}`"))
    table.wait_for_iceberg()
    table.judge(rows[1:], "in Spark's files")
    judge(ask, table, rows[1:], "in Spark's files")
    foreign = set(table.files())

    def checkpoint():
        ask("checkpoint", location=location)
        return table.version()

    capture.restart_from(checkpoint)
    log = table.store.keys(f"{table.folder}/_delta_log/")
    check(any(".checkpoint.0000000002." in key for key in log), f"no checkpoint in parts: {log}")
    capture.start_load()
    wait_for(lambda: not foreign & set(table.files()), "a merge of Spark's file", SECONDS)
    capture.stop_load()
    rows = [row for row in capture.expected()[0] if row["n"] != deleted]
    table.judge(rows, "after Spark's checkpoint")
    judge(ask, table, rows, "after Spark's checkpoint")


def test_sparks_operations_beside_capture(world):
    """The last release begins the table, if MILLRACE_RELEASED names it."""
    shared = SharedTable(world, program=Program(path=os.environ.get("MILLRACE_RELEASED")))
    shared.send(3)
    shared.cluster.restart(1, THIS_BUILD)
    table, rows = shared.table, shared.rows
    ask, location = start_spark(world, table.store), table.place()["location"]

    def sql(text):
        ask("sql", text=text.format(f"delta.`{location}`"))

    def run(text, change=lambda: None):
        sql(text)
        change()
        shared.send()
        shared.judge(f"after {text}")

    run("DELETE FROM {} WHERE n = 1", lambda: rows.pop(1))
    run("UPDATE {} SET s = 'new' WHERE n = 2", lambda: rows[1].update(s="new"))
    run("MERGE INTO {} t USING (SELECT 3 AS n) s ON s.n = t.n WHEN MATCHED THEN DELETE", lambda: rows.pop(2))
    version, count = table.version(), len(rows)
    shared.send()
    run(f"RESTORE TABLE {{}} TO VERSION AS OF {version}", lambda: rows.__delitem__(slice(count, None)))
    run("ALTER TABLE {} ADD COLUMNS (remark string)")
    run("ALTER TABLE {} ALTER COLUMN s COMMENT 'a name'")
    run("ALTER TABLE {} ALTER COLUMN s AFTER x")
    run("ALTER TABLE {} SET TBLPROPERTIES (delta.enableChangeDataFeed = true)")
    run("OPTIMIZE {} ZORDER BY (n)")
    sql("ALTER TABLE {} ADD CONSTRAINT positive CHECK (n >= 0)")
    shared.produce()
    shared.wait_for_state("paused")
    run("ALTER TABLE {} DROP CONSTRAINT positive")
    judge(ask, table, rows, "after Spark's operations")
    shared.check_filters()
    for column in COLUMNS:
        for what, found in ask("filtered_counts", location=location, column=column).items():
            check_equal(found, found[:1] * len(found), f"a full scan and Spark, for {what}")

    sql("ALTER TABLE {} SET TBLPROPERTIES (delta.enableDeletionVectors = true)")
    shared.send()
    sql("DELETE FROM {} WHERE n = 0")
    rows.pop(0)
    shared.produce()
    shared.wait_for_state("paused")
    sql("REORG TABLE {} APPLY (PURGE)")
    shared.send()
    judge(ask, table, rows, "after the deletion vectors have gone")


def test_the_catalog(world):
    catalogs = importlib.import_module("0207_iceberg_catalog")
    store, rows = object_stores.directory(world), catalogs.ROWS
    cluster = catalogs.start(world, 1, store, acls=True)
    for topic in ("orders", "shop.eu", "listed", "hidden"):
        catalogs.fill(cluster, topic)
    for operation, topic in (("read", "orders"), ("read", "shop.eu"), ("describe", "listed")):
        cluster.run("acl", "add", "alice", operation, f"topic:{topic}")
    trial = catalogs.start(world, 1, store, store.url("trial"), name="trial")
    catalogs.fill(trial, "orders")
    lake, without_login = Catalog(cluster.admin_ports[1], "alice", PASSWORD), Catalog(trial.admin_ports[1])
    ask = start_spark(world, store, lake=lake, trial=without_login)
    for catalog, table in ((lake, "orders"), (lake, "shop.eu"), (without_login, "orders")):
        catalog.wait_for_rows(table, len(rows))

    check_equal(ask("query", text="SHOW NAMESPACES IN lake"), [{"namespace": "kafka"}], "the namespaces")
    names = [row["tableName"] for row in ask("query", text="SHOW TABLES IN lake.kafka")]
    check_equal(names, ["listed", "orders", "shop.eu"], "the tables")
    check(ask("query", text="SELECT snapshot_id FROM lake.kafka.orders.snapshots"), "no snapshots")
    for text, error in (
        ("SELECT * FROM lake.kafka.listed", "ForbiddenException"),
        ("SELECT * FROM lake.kafka.hidden", "TABLE_OR_VIEW_NOT_FOUND"),
        ("INSERT INTO lake.kafka.orders SELECT * FROM lake.kafka.orders", "does not support endpoint"),
        ("DROP TABLE lake.kafka.orders", "does not support endpoint"),
    ):
        check_in(error, ask("failure_of", text=text), text)
    for table in ("lake.kafka.orders", "lake.kafka.`shop.eu`", "trial.kafka.orders"):
        compare(ask("query", text=f"SELECT * FROM {table} ORDER BY n"), rows, table)


def optimized_by_deltalake(world, store):
    capture, ask, rows = after_faults(world, store)
    capture.optimize_and_vacuum()
    judge(ask, capture.table, rows, "after OPTIMIZE and VACUUM")


def test_minio(world):
    optimized_by_deltalake(world, object_stores.minio)


def test_azurite(world):
    optimized_by_deltalake(world, object_stores.azurite)


if __name__ == "__main__":
    main()
