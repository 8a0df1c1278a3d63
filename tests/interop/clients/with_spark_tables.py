# tests/interop/clients/with_spark_tables.py: Spark reads and changes tables for 0137_spark_tables.py.
"""The protocol is that of with_table_readers.py."""

import operator
import tempfile

from pyspark.sql import SparkSession
from with_table_readers import ordered, plain, serve

session = SparkSession.builder.getOrCreate()
session.sparkContext.setLogLevel("ERROR")


def read(location, kind):
    frame = session.read.format(kind).load(location if kind == "delta" else f"{location}/_iceberg")
    return ordered([row.asDict(recursive=True) for row in frame.collect()])


def filtered_counts(location, column):
    """As in with_table_readers.py."""
    frames = [session.read.format("delta").load(location), session.read.format("iceberg").load(f"{location}/_iceberg")]
    values = sorted(row[column] for row in frames[0].collect())
    middle = values[len(values) // 2]
    counts = {
        f"{column} {test.__name__} {middle}": [
            sum(test(value, middle) for value in values),
            *(frame.where(test(frame[column], middle)).count() for frame in frames),
        ]
        for test in (operator.eq, operator.gt)
    }
    found = [frame.selectExpr(f"min(`{column}`)", f"max(`{column}`)").first() for frame in frames]
    return counts | {f"aggregates of {column}": plain([[values[0], values[-1]], *found])}


def stream(location):
    """Follows the log from its first version."""
    source = session.readStream.format("delta").option("startingVersion", 0).load(location)
    with tempfile.TemporaryDirectory() as folder:
        sink = source.writeStream.format("memory").queryName("streamed").option("checkpointLocation", folder)
        sink.trigger(availableNow=True).start().awaitTermination()
    return ordered([row.asDict(recursive=True) for row in session.table("streamed").collect()])


def sql(text):
    session.sql(text).collect()


def query(text):
    return plain([row.asDict(recursive=True) for row in session.sql(text).collect()])


def failure_of(text):
    """The start of the error, or nothing if the statement succeeds."""
    try:
        sql(text)
    except Exception as error:
        return str(error)[:2000]
    return ""


def checkpoint(location):
    log = session._jvm.org.apache.spark.sql.delta.DeltaLog.forTable(session._jsparkSession, location)
    log.checkpoint()


if __name__ == "__main__":
    serve(globals())
    session.stop()
