#!/usr/bin/env python3
# tests/demo/migrate.py: `dev demo migrate`.
"""Apache Kafka 2.4.1 with ZooKeeper feeds a Spark job and a Java consumer group. A mirror copies it to three Millrace
brokers, while one broker of each cluster is killed. After the promotion, Spark continues from its checkpoint and the
group from its offsets, with only the address changed. Each must process every record once. The commands are those of
docs/hdinsight.md. The first run downloads Spark and the old Kafka."""

import argparse
import collections
import json
import pathlib
import signal
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "interop"))
import harness  # noqa: E402
import spark  # noqa: E402
import zookeeper_kafka  # noqa: E402
from cluster import Cluster  # noqa: E402
from mirrors import manual_commands  # noqa: E402

KAFKA = "2.4.1"
STEP_SECONDS = 240


class Migration:
    def __init__(self, world, records):
        self.world, self.step_records, self.sent = world, records // 5, 0
        self.started = time.monotonic()
        self.output, self.consumed = world.folder / "spark-output", world.folder / "consumed"
        self.job = self.consumer = None

    def title(self, text):
        print(
            f"\n──── {text} " + "─" * max(0, 80 - len(text)) + f" {time.monotonic() - self.started:.0f} s", flush=True
        )

    def produce(self, cluster):
        lines = "".join(f"order-{number}\n" for number in range(self.sent, self.sent + self.step_records))
        options = ["-X", "enable.idempotence=true", "-X", "sticky.partitioning.linger.ms=0"]
        cluster.kcat("-P", "-t", "orders", "-z", "lz4", *options, stdin=lines)
        self.sent += self.step_records
        print(f"{self.sent:,} records are produced", flush=True)

    def start_applications(self, cluster):
        self.job = spark.Job(
            self.world, HERE / "migrate_job.py", cluster.servers, self.world.folder / "checkpoint", self.output
        )
        words = [harness.KAFKA, "tool", "console-consumer", "--bootstrap-server", cluster.servers, "--topic", "orders"]
        with self.consumed.open("ab") as output, (self.world.folder / "consumer.log").open("ab") as log:
            self.consumer = subprocess.Popen(
                [*words, "--group", "billing", "--from-beginning"], stdout=output, stderr=log
            )
        self.world.at_end(self.consumer.kill)

    def stop_applications(self):
        self.job.kill()
        self.consumer.terminate()  # it commits its offsets
        self.consumer.wait(STEP_SECONDS)

    def spark_values(self):
        """Of the files that the sink has committed."""
        logs = (path for path in (self.output / "_spark_metadata").glob("[0-9]*") if not path.name.endswith(".tmp"))
        files = {json.loads(line)["path"] for path in logs for line in path.read_text().splitlines()[1:]}
        return [value for name in files for value in (self.output / name.rpartition("/")[2]).read_text().split()]

    def check_applications(self):
        wanted = collections.Counter(f"order-{number}" for number in range(self.sent))
        for name, read in (("Spark", self.spark_values), ("The group", lambda: self.consumed.read_text().split())):
            harness.wait_for(lambda r=read: len(set(r())) >= self.sent, f"{name} to catch up", STEP_SECONDS)
            got = collections.Counter(read())
            harness.check(got == wanted, f"{name} repeated {len(got - wanted)} records, and missed {len(wanted - got)}")
            print(f"{name} has processed each of {self.sent:,} records once", flush=True)

    @staticmethod
    def run(cluster, words):
        print("$ millrace " + " ".join(words), flush=True)
        print(cluster.run(*words), flush=True)

    def play(self):
        self.title(f"Apache Kafka {KAFKA} with ZooKeeper feeds Spark and a consumer group")
        old = zookeeper_kafka.ZooKeeperKafka(self.world, KAFKA, 2)
        old.create("orders", 4)
        self.produce(old)
        self.start_applications(old)
        self.check_applications()

        self.title("Three Millrace brokers mirror it")
        new = Cluster(self.world, 3, name="millrace", default_replication_factor=3, min_insync_replicas=2)
        (login := self.world.folder / "hdinsight.properties").touch()
        for words in manual_commands(
            "Start the mirror", {"wn0-kafka:9092": old.servers, "hdinsight.properties": str(login)}
        ):
            self.run(new, words)

        self.title("One broker of each cluster is killed")
        self.produce(old)
        old.wait_until_all_in_sync()
        new.nodes[1].kill()
        old.kill_and_restart(2)
        self.produce(old)
        new.start(1)
        self.check_applications()

        self.title("The applications stop with records left to read, and the mirror is promoted")
        self.stop_applications()
        self.produce(old)
        for words in manual_commands("Switch over", {}):
            self.run(new, words)
        for node in old.nodes.values():
            node.kill()

        self.title("The applications continue with Millrace's address")
        self.start_applications(new)
        self.produce(new)
        self.check_applications()
        self.stop_applications()


def main():
    parser = argparse.ArgumentParser(prog="dev demo migrate", description=__doc__)
    parser.add_argument("--millrace", default=str(harness.ROOT / "build/release/millrace"))
    parser.add_argument("--records", type=int, default=100_000, help="Number of records")
    options = parser.parse_args(namespace=argparse.Namespace(broker="millrace"))
    if options.records < 100:
        parser.error("--records must be at least 100")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    world = harness.World(options)
    harness.hide_profiles(world)
    try:
        print(f"Installing Spark and Apache Kafka {KAFKA}, if they are missing.", flush=True)
        spark.fetched()
        zookeeper_kafka.fetched(KAFKA)
        Migration(world, options.records).play()
    except (harness.Failure, harness.Skipped) as failure:
        sys.exit(f"demo: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
    finally:
        world.close()


if __name__ == "__main__":
    main()
