# tests/bench/delta_job.py: Spark does the work of a JSON table, for the row table-spark of `dev bench`.
"""Usage: delta_job.py BOOTSTRAP TOPIC FOLDER RUNS. Each run streams the whole topic into a new Delta table. Writes
the JVM's CPU seconds for each run and its peak memory to FOLDER/result.json."""

import json
import os
import pathlib
import sys

from pyspark.sql import SparkSession

FIELDS = (
    "event long, vehicle string, depot string, time_ms long, metres long, speed_kmh double, latitude double, "
    "longitude double, fuel_percent long, door_open boolean"
)
servers, topic, folder, runs = sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3]), int(sys.argv[4])
spark = SparkSession.builder.getOrCreate()
spark.sparkContext.setLogLevel("WARN")
jvm = pathlib.Path(f"/proc/{spark.sparkContext._jvm.java.lang.ProcessHandle.current().pid()}")


def cpu_seconds():
    fields = (jvm / "stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


seconds = []
for run in range(runs):
    before = cpu_seconds()
    source = spark.readStream.format("kafka").option("kafka.bootstrap.servers", servers).option("subscribe", topic)
    rows = (
        source.option("startingOffsets", "earliest")
        .load()
        .selectExpr("*", f"from_json(cast(value as string), '{FIELDS}') as e")
        .selectExpr("partition", "offset", "timestamp", "cast(key as string)", "e.*")
    )
    sink = rows.writeStream.format("delta").option("checkpointLocation", str(folder / f"checkpoint-{run}"))
    sink.trigger(availableNow=True).start(str(folder / f"table-{run}")).awaitTermination()
    seconds.append(cpu_seconds() - before)
peak_kib = int((jvm / "status").read_text().split("VmHWM:")[1].split()[0])
rows = spark.read.format("delta").load(str(folder / "table-0")).count()
(folder / "result.json").write_text(json.dumps({"cpu_s": seconds, "peak_kib": peak_kib, "rows": rows}))
