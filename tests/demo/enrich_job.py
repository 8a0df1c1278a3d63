# tests/demo/enrich_job.py: the demo's Spark job, from the topic fleet-events to the topic trips.
"""Usage: enrich_job.py BOOTSTRAP CHECKPOINT_DIR. Apart from the header message-id, it is an ordinary job."""

import sys

from pyspark.sql import SparkSession

servers, checkpoint = sys.argv[1:]
spark = SparkSession.builder.getOrCreate()
spark.sparkContext.setLogLevel("WARN")
events = (
    spark.readStream.format("kafka")
    .option("kafka.bootstrap.servers", servers)
    .option("subscribe", "fleet-events")
    .option("startingOffsets", "earliest")
    .option("maxOffsetsPerTrigger", 20_000)
    .load()
)
trips = events.selectExpr(
    "*",
    "from_json(cast(value as string),"
    " 'event long, vehicle string, depot string, time_ms long, metres long, speed_kmh double') as e",
).selectExpr(
    "key",
    "to_json(named_struct('event', e.event, 'vehicle', e.vehicle, 'depot', e.depot, 'at', e.time_ms,"
    " 'metres', e.metres, 'speeding', e.speed_kmh > 90)) as value",
    # A repeated task computes the same id.
    "array(named_struct('key', 'message-id', 'value',"
    " cast(concat_ws(':', 'enrich', topic, partition, offset) as binary))) as headers",
)
(
    trips.writeStream.format("kafka")
    .option("kafka.bootstrap.servers", servers)
    .option("topic", "trips")
    .option("checkpointLocation", checkpoint)
    .start()
    .awaitTermination()
)
