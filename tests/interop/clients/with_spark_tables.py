# tests/interop/clients/with_spark_tables.py: Spark reads and changes tables for 0137_spark_tables.py.
"""The protocol is that of with_table_readers.py."""

import tempfile

from pyspark.sql import SparkSession
from with_table_readers import ordered, serve

session = SparkSession.builder.getOrCreate()
session.sparkContext.setLogLevel("ERROR")


def read(location, kind):
    frame = session.read.format(kind).load(location if kind == "delta" else f"{location}/_iceberg")
    return ordered([row.asDict(recursive=True) for row in frame.collect()])


def stream(location):
    """Follows the log from its first version."""
    source = session.readStream.format("delta").option("startingVersion", 0).load(location)
    with tempfile.TemporaryDirectory() as folder:
        sink = source.writeStream.format("memory").queryName("streamed").option("checkpointLocation", folder)
        sink.trigger(availableNow=True).start().awaitTermination()
    return ordered([row.asDict(recursive=True) for row in session.table("streamed").collect()])


def sql(text):
    session.sql(text).collect()


def checkpoint(location):
    log = session._jvm.org.apache.spark.sql.delta.DeltaLog.forTable(session._jsparkSession, location)
    log.checkpoint()


if __name__ == "__main__":
    serve(globals())
    session.stop()
