# tests/bench/merge_job.py: Spark's side of `dev bench keyed`.
"""Usage: merge_job.py stream BOOTSTRAP FOLDER SECONDS   keeps the current rows of the topic `rows` with MERGE
merge_job.py opened TABLE CONDITION RESULT       writes the part of the table's bytes that a query opens"""

import os
import pathlib
import sys

from pyspark.sql import SparkSession

FIELDS = "id long, lat double, lon double, speed long, state string, region string, at string"
session = SparkSession.builder.getOrCreate()
session.sparkContext.setLogLevel("WARN")


def size_of(rows):
    return sum(os.path.getsize(name.removeprefix("file:")) for name in rows.inputFiles())


def merge(changes, _):
    last = changes.selectExpr("cast(key as string) key", "offset", f"from_json(cast(value as string), '{FIELDS}') v")
    last = last.selectExpr("*", "row_number() over (partition by key order by offset desc) n").where("n = 1")
    last = last.select("key", "offset", "v.*")
    table = f"{sys.argv[3]}/rows"
    if not os.path.exists(table):
        last.write.format("delta").save(table)
        return
    last.createOrReplaceTempView("changes")
    last.sparkSession.sql(
        f"merge into delta.`{table}` t using changes c on t.key = c.key "
        "when matched then update set * when not matched then insert *"
    )


if sys.argv[1] == "opened":
    whole = session.read.format("delta").load(sys.argv[2])
    pathlib.Path(sys.argv[4]).write_text(str(size_of(whole.where(sys.argv[3])) / size_of(whole)))
else:
    source = (
        session.readStream.format("kafka").option("kafka.bootstrap.servers", sys.argv[2]).option("subscribe", "rows")
    )
    writer = source.option("startingOffsets", "earliest").load().writeStream.foreachBatch(merge)
    writer = writer.option("checkpointLocation", f"{sys.argv[3]}/checkpoint")
    writer.trigger(processingTime=f"{sys.argv[4]} seconds").start().awaitTermination()
