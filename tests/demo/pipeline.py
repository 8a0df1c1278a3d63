#!/usr/bin/env python3
# tests/demo/pipeline.py: `dev demo pipeline`.
"""Generated fleet events go through three brokers and a Spark job into a de-duplicated topic, which the brokers
write as a table into Azurite. A broker and the Spark driver are killed on the way. A query of the table must give
exactly the totals of the generated events. A second table keeps the last event of each vehicle, and is queried
through the brokers' Iceberg catalog. The first run downloads Spark, Azurite and the table readers."""

import argparse
import collections
import json
import pathlib
import shlex
import signal
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "interop"))
import fleet  # noqa: E402
import harness  # noqa: E402
import http_api  # noqa: E402
import object_stores  # noqa: E402
import spark  # noqa: E402
import table_readers  # noqa: E402
from cluster import Cluster, wait_for_value
from table_catalog import Catalog

ROUNDS = 4
STEP_SECONDS = 180
PARTITIONS = 6
SHOWN_VEHICLES = 5
QUERY = (
    "select depot, count(*), count(distinct event), sum(metres), count_if(speeding)\n"
    "from trips group by depot order by depot"
)


class Pipeline:
    def __init__(self, world, events):
        self.world, self.round_events, self.sent = world, events // ROUNDS, 0
        self.totals = collections.defaultdict(lambda: [0, 0, 0, 0])
        self.last_events = {}
        self.checkpoint = world.folder / "checkpoint"
        self.started = time.monotonic()
        self.store = self.cluster = self.job = None

    def title(self, text):
        print(
            f"\n──── {text} " + "─" * max(0, 80 - len(text)) + f" {time.monotonic() - self.started:.0f} s", flush=True
        )

    def ask(self, *words, **options):
        return harness.command(
            [self.world.millrace, *words, "-b", self.cluster.servers], timeout=STEP_SECONDS, **options
        )

    def show(self, *words):
        print(f"\n$ millrace {shlex.join(map(str, words))}\n{self.ask(*words).rstrip()}", flush=True)

    def table(self):
        return json.loads(self.ask("table", "status", "trips", "-o", "json"))["items"][0]

    def start(self):
        self.store = object_stores.azurite(self.world)
        self.cluster = Cluster(
            self.world,
            store=self.store,
            table_url=self.store.url("kafka"),
            admin_cors_origins="null",
            default_replication_factor=3,
            min_insync_replicas=2,
        )
        print(f"table.url={self.store.url('kafka')}")
        self.create("fleet-events", "table.name=vehicles", "table.mode=upsert")
        self.create("trips", "dedup.header=message-id", "table.schema=at timestamp")

    def create(self, topic, *own):
        configs = ("table.enable=true", "table.format=json", "table.commit.interval.ms=1000", *own)
        self.show("topic", "create", topic, "-p", PARTITIONS, *(w for config in configs for w in ("-c", config)))

    def start_job(self):
        self.job = spark.Job(self.world, HERE / "enrich_job.py", self.cluster.servers, self.checkpoint)

    def send(self):
        events = list(fleet.events(self.sent, self.round_events))
        self.ask("produce", "fleet-events", "-q", "-k", "\\t", stdin=fleet.lines(events))
        self.sent += len(events)
        for event in events:
            self.last_events[event["vehicle"]] = event
            for place, amount in enumerate((1, 1, event["metres"], event["speed_kmh"] > 90)):
                self.totals[event["depot"]][place] += amount
        print(f"{self.sent:,} events are produced.", flush=True)

    def wait_for_rows(self, count):
        def arrived():
            if self.job.process.poll() is not None:
                harness.check(False, f"Spark ended:\n{(self.world.folder / 'spark.log').read_text()[-3000:]}")
            table = self.table()
            return table["rows"] >= count and table["state"] == "ok" and table["lagRecords"] == 0

        harness.wait_for(arrived, f"{count} rows in the table", STEP_SECONDS)

    def kill_leader(self):
        leader = self.cluster.leader("trips")
        self.cluster.node(leader).kill()
        print(f"Broker {leader}, the leader of trips-0, is killed.")
        return self.cluster.node(leader)

    def kill_driver(self):
        """At the worst moment: the last micro-batch is in the topic, and the checkpoint does not say so."""
        self.job.kill()
        last = max(int(path.name) for path in (self.checkpoint / "offsets").glob("[0-9]*"))
        for name in (str(last), f".{last}.crc"):
            (self.checkpoint / "commits" / name).unlink(missing_ok=True)
        print(f"The driver is killed, and its commit of micro-batch {last} is removed. Spark will write it again.")

    def show_live_page(self):
        page = harness.ROOT / "tools/stream-page/index.html"
        print(f"Live page: {page.as_uri()}?topic=trips&node=http://127.0.0.1:{self.cluster.admin_ports[1]}")
        print(f"Console:   http://127.0.0.1:{self.cluster.admin_ports[1]}/tables")
        print("The page's event stream begins with:")
        stream = http_api.Stream(http_api.Api(self.cluster.admin_ports[1]), "/topics/trips/stream?from=-10")
        print(*(f"  {value}" for value in stream.values(3)), sep="\n", flush=True)
        stream.close()

    def captured(self):
        """None while a new leader has not loaded the table yet."""
        offsets = [partition["capturedOffset"] for partition in self.table()["partitions"]]
        return None if None in offsets else sum(offsets)

    def check_totals(self):
        url, options = f"az://{object_stores.BUCKET}/kafka/trips", json.dumps(self.store.delta_options)
        query = [table_readers.python(), HERE / "totals_query.py", url, options, QUERY]
        rows = json.loads(harness.command(query, timeout=STEP_SECONDS))
        print(f"{QUERY}\n\n{'depot':10}{'rows':>10}{'events':>10}{'metres':>14}{'speeding':>10}")
        for depot, count, events, metres, speeding in rows:
            print(f"{depot:10}{count:10,}{events:10,}{metres:14,}{speeding:10,}")
        harness.check_equal({depot: rest for depot, *rest in rows}, dict(self.totals), "the totals")
        written = harness.wait_for(self.captured, "the captured offsets", STEP_SECONDS)
        harness.check(written > self.sent, "Spark repeated nothing")
        print(f"\nSpark wrote {written:,} records, and the brokers dropped {written - self.sent:,} duplicates.")
        print(f"The totals are exactly those of the {self.sent:,} generated events.", flush=True)

    def check_vehicles(self):
        """With pyiceberg: DuckDB needs Azure's Data Lake endpoint, which Azurite lacks."""
        catalog = Catalog(self.cluster.admin_ports[1], store=self.store)
        wanted = [event for _, event in sorted(self.last_events.items())]

        def current_rows():
            rows = sorted(catalog.rows("pyiceberg", "vehicles"), key=lambda row: row["vehicle"])
            return [{name: row[name] for name in wanted[0]} for row in rows]

        catalog.wait_for_rows("vehicles", len(wanted))
        wait_for_value(current_rows, wanted, "the last event of each vehicle")
        print(f"The catalog {catalog.uri} has the tables {', '.join(catalog.tables('pyiceberg'))}.\n")
        print(f'load_catalog(type="rest", uri="{catalog.uri}").load_table("kafka.vehicles").scan()\n')
        line = "{vehicle:12}{depot:10}{event:>8}{latitude:>12}{longitude:>12}{fuel_percent:>14}"
        for row in ({name: name for name in wanted[0]}, *current_rows()[:SHOWN_VEHICLES]):
            print(line.format(**row))
        print(f"\nThe table has {len(wanted):,} rows: exactly the last event of each vehicle.", flush=True)

    def play(self):
        self.title("Three brokers, Azurite and two topics")
        self.start()
        self.title("Events flow through Spark into the table")
        self.start_job()
        self.send()
        self.wait_for_rows(self.sent)
        self.show("table", "status", "trips")
        self.show_live_page()
        self.title("A broker is killed while Spark writes")
        self.send()
        killed = self.kill_leader()
        self.wait_for_rows(self.sent)
        self.title("The Spark driver is killed")
        self.kill_driver()
        self.send()
        self.start_job()
        self.wait_for_rows(self.sent)
        self.title("The broker returns")
        killed.start()
        self.cluster.wait_until_in_sync("trips")
        self.send()
        self.wait_for_rows(self.sent)
        self.show("table", "status")
        self.title("A query of the table in Azurite")
        self.check_totals()
        self.title("The last position of each vehicle, through the catalog")
        self.check_vehicles()

    def stay(self):
        self.title("Events keep coming; press Ctrl-C to stop")
        self.show_live_page()
        self.round_events = 20
        while True:
            self.send()
            time.sleep(2)


def main():
    parser = argparse.ArgumentParser(prog="dev demo pipeline", description=__doc__)
    parser.add_argument("--millrace", default=str(harness.ROOT / "build/release/millrace"))
    parser.add_argument("--events", type=int, default=200_000, help="Number of generated events")
    parser.add_argument("--stay", action="store_true", help="Keep producing afterwards, to watch the live page")
    options = parser.parse_args(namespace=argparse.Namespace(broker="millrace"))
    if options.events < 100:
        parser.error("--events must be at least 100")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    world = harness.World(options)
    harness.hide_profiles(world)
    try:
        print("Installing Spark, Azurite and the table readers, if they are missing.", flush=True)
        spark.fetched()
        table_readers.python()
        pipeline = Pipeline(world, options.events)
        pipeline.play()
        if options.stay:
            pipeline.stay()
    except (harness.Failure, harness.Skipped) as failure:
        sys.exit(f"demo: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
    finally:
        world.close()


if __name__ == "__main__":
    main()
