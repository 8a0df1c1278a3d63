# tests/demo/migrate_job.py: the Spark job of `dev demo migrate`; it writes the topic `orders` to files, exactly once.
"""Usage: migrate_job.py BOOTSTRAP CHECKPOINT_DIR OUTPUT_DIR"""

import sys

from pyspark.sql import SparkSession
from pyspark.sql.functions import col

session = SparkSession.builder.getOrCreate()
session.sparkContext.setLogLevel("WARN")
(
    session.readStream.format("kafka")
    .option("kafka.bootstrap.servers", sys.argv[1])
    .option("subscribe", "orders")
    .option("startingOffsets", "earliest")
    .option("failOnDataLoss", "true")
    .load()
    .select(col("value").cast("string"))
    .writeStream.format("text")
    .option("checkpointLocation", sys.argv[2])
    .option("path", sys.argv[3])
    .start()
    .awaitTermination()
)
