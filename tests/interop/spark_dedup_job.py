# tests/interop/spark_dedup_job.py: copies topic `in` to topic `out` with message ids, until killed.
"""Usage: spark_dedup_job.py BOOTSTRAP CHECKPOINT_DIR. The ids are those of docs/spark.md."""

import sys

from pyspark.sql import SparkSession

session = SparkSession.builder.getOrCreate()
session.sparkContext.setLogLevel("WARN")
(
    session.readStream.format("kafka")
    .option("kafka.bootstrap.servers", sys.argv[1])
    .option("subscribe", "in")
    .option("startingOffsets", "earliest")
    .load()
    # Each row takes a moment, so that the test can kill the job inside a micro-batch.
    .where("reflect('java.lang.Thread', 'sleep', 10 + offset % 2) is not null")
    .selectExpr(
        "key",
        "value",
        "array(named_struct('key', 'message-id', 'value',"
        " cast(concat_ws(':', 'enrich', topic, partition, offset) as binary))) as headers",
    )
    .writeStream.format("kafka")
    .option("kafka.bootstrap.servers", sys.argv[1])
    .option("topic", "out")
    .option("checkpointLocation", sys.argv[2])
    .start()
    .awaitTermination()
)
