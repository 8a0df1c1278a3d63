# tests/interop/clients/with_table_readers.py: reads and changes tables for table_readers.py, and loads their topics.
"""Each line of standard input is [number, action, arguments]. An action is a function of this file."""

import datetime
import functools
import importlib
import json
import os
import pathlib
import sys
import threading
import traceback


def plain(value):
    """What every reader's form of a value has in common."""
    if isinstance(value, dict):
        return {name: plain(member) for name, member in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    if isinstance(value, (bytes, bytearray)):
        return value.decode("latin-1")
    if isinstance(value, datetime.datetime):
        return value.astimezone(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    return value if value is None or isinstance(value, (bool, int, float, str)) else str(value)


def ordered(rows):
    return sorted(plain(rows), key=lambda row: (row["kafka_partition"], row["kafka_offset"]))


def delta_table(place, version=None):
    import deltalake

    location = place["location"]
    if location.startswith("abfss://"):
        container, rest = location.removeprefix("abfss://").split("@")
        location = f"az://{container}/{rest.split('/', 1)[1]}"
    return deltalake.DeltaTable(location, version=version, storage_options=place["delta"])


def iceberg_table(place):
    from pyiceberg.table import StaticTable

    return StaticTable.from_metadata(f"{place['location']}/_iceberg", place["iceberg"])


@functools.cache
def database():
    import duckdb

    off = dict.fromkeys(("autoinstall_known_extensions", "autoload_known_extensions"), "false")
    connection = duckdb.connect(config={**off, "threads": "2"})
    for name in ("httpfs", "avro", "iceberg", "delta"):
        package = pathlib.Path(importlib.import_module(f"duckdb_extension_{name}").__file__).parent
        connection.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    return connection


def give_duckdb_credentials(options):
    if "AWS_ACCESS_KEY_ID" in options:
        database().execute(
            f"create or replace secret store (type s3, key_id '{options['AWS_ACCESS_KEY_ID']}', "
            f"secret '{options['AWS_SECRET_ACCESS_KEY']}', region '{options['AWS_REGION']}', "
            f"endpoint '{options['AWS_ENDPOINT_URL'].removeprefix('http://')}', url_style 'path', use_ssl false)"
        )


def with_duckdb(place, kind, where):
    location = place["location"].removeprefix("file://")
    give_duckdb_credentials(place["delta"])
    source = f"delta_scan('{location}')" if kind == "delta" else f"iceberg_scan('{location}/_iceberg')"
    return database().execute(f"select * from {source} where {where or 'true'}").to_arrow_table()


def read(place, reader, where=None):
    """`where` is [column, operator, value]. A value that is text stands for a time."""
    text = where and f"{where[0]} {where[1]} {where[2]!r}"
    if reader == "deltalake":
        if where and isinstance(where[2], str):
            where[2] = datetime.datetime.fromisoformat(where[2])
        found = delta_table(place).to_pyarrow_table(filters=where and [tuple(where)])
    elif reader == "pyiceberg":
        found = iceberg_table(place).scan(row_filter=text or "true").to_arrow()
    else:
        found = with_duckdb(place, reader.removeprefix("duckdb_"), text)
    return ordered(found.to_pylist(maps_as_pydicts="strict"))


def rest_catalog(catalog):
    from pyiceberg.catalog import load_catalog

    login = {"token": catalog["token"]} if catalog["token"] else {}
    return load_catalog("lake", type="rest", uri=catalog["uri"], **login, **catalog["iceberg"])


def catalog_query(catalog, sql):
    give_duckdb_credentials(catalog["delta"])
    login = f"token '{catalog['token']}'" if catalog["token"] else "authorization_type 'none'"
    database().execute(f"attach '' as lake (type iceberg, endpoint '{catalog['uri']}', {login})")
    try:
        return plain(database().execute(sql).to_arrow_table().to_pylist(maps_as_pydicts="strict"))
    finally:
        database().execute("detach lake")


def catalog_tables(catalog, client):
    if client == "duckdb":
        return sorted(row["name"] for row in catalog_query(catalog, "show all tables") if row["database"] == "lake")
    rest = rest_catalog(catalog)
    return [name for space in rest.list_namespaces() for _, name in rest.list_tables(space)]


def catalog_rows(catalog, client, table):
    if client == "duckdb":
        return ordered(catalog_query(catalog, f'select * from lake.kafka."{table}"'))
    found = rest_catalog(catalog).load_table(("kafka", table)).scan().to_arrow()
    return ordered(found.to_pylist(maps_as_pydicts="strict"))


def count_at(place, version):
    """The rows of an earlier version, by deltalake and by pyiceberg."""
    return [
        delta_table(place, version).to_pyarrow_table().num_rows,
        iceberg_table(place).scan(snapshot_id=version + 1).to_arrow().num_rows,
    ]


def planned_files(place, where):
    """How many files pyiceberg would read."""
    return len(list(iceberg_table(place).scan(row_filter=where).plan_files()))


def opened_bytes(place, column, lowest, highest):
    """The part of the table's bytes in the files that deltalake and pyiceberg open for a range of text or time."""
    import pyarrow.dataset

    sizes = {
        task.file.file_path.rpartition("/")[2]: task.file.file_size_in_bytes
        for task in iceberg_table(place).scan().plan_files()
    }
    tasks = iceberg_table(place).scan(row_filter=f"{column} >= '{lowest}' and {column} <= '{highest}'").plan_files()
    dataset = delta_table(place).to_pyarrow_dataset()
    low, high = (pyarrow.scalar(one).cast(dataset.schema.field(column).type) for one in (lowest, highest))
    fragments = dataset.get_fragments((pyarrow.dataset.field(column) >= low) & (pyarrow.dataset.field(column) <= high))
    paths = {"deltalake": [one.path for one in fragments], "pyiceberg": [task.file.file_path for task in tasks]}
    return {
        name: sum(sizes[one.rpartition("/")[2]] for one in found) / sum(sizes.values()) for name, found in paths.items()
    }


def optimize(place, version=None):
    """False if it lost to a merge of the same files, or found nothing to do."""
    from deltalake.exceptions import CommitFailedError

    try:
        return delta_table(place, version).optimize.compact()["numFilesAdded"] > 0
    except CommitFailedError:
        return False


def vacuum(place, full):
    table = delta_table(place)
    return table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False, full=full)


def checkpoint(place):
    table = delta_table(place)
    table.create_checkpoint()
    return table.version()


def add_column(place, name):
    from deltalake import Field

    delta_table(place).alter.add_columns([Field(name, "string")])


def change(place, operation, version=None, **arguments):
    """One of deltalake's operations. It is repeated if it loses to a commit of the broker."""
    import pyarrow
    from deltalake.exceptions import CommitFailedError

    for attempts_left in range(20, -1, -1):
        table = delta_table(place, version)
        try:
            if operation == "merge":
                merging = table.merge(pyarrow.table(arguments), "s.n = t.n", "s", "t")
                merging.when_matched_update({name: f"s.{name}" for name in arguments}).execute()
            else:
                getattr(table if hasattr(table, operation) else table.alter, operation)(**arguments)
            return
        except CommitFailedError:
            if not attempts_left:
                raise


def filtered_counts(place, column):
    """For each value of the column and each operator: the rows of a full scan, and those that each reader finds."""
    import operator

    from pyiceberg import expressions

    tests = {"=": operator.eq, "<": operator.lt, ">=": operator.ge}
    kinds = {"=": expressions.EqualTo, "<": expressions.LessThan, ">=": expressions.GreaterThanOrEqual}
    delta, iceberg, location = delta_table(place), iceberg_table(place), place["location"].removeprefix("file://")
    values = [value for value in delta.to_pyarrow_table()[column].to_pylist() if value is not None]
    scans = (f"delta_scan('{location}')", f"iceberg_scan('{location}/_iceberg')")
    counts = {}
    for value in {min(values), max(values), values[len(values) // 2]}:
        for sign in ["="] if isinstance(value, bool) else tests:
            literal = value.isoformat() if isinstance(value, datetime.date) else value
            counts[f"{column} {sign} {value!r}"] = [
                sum(tests[sign](other, value) for other in values),
                delta.to_pyarrow_table(filters=[(column, sign, value)]).num_rows,
                iceberg.scan(row_filter=kinds[sign](column, literal)).to_arrow().num_rows,
                *(
                    database().execute(f'select count(*) from {scan} where "{column}" {sign} ?', [value]).fetchone()[0]
                    for scan in scans
                ),
            ]
    wanted = plain([len(values), min(values), max(values)])
    for scan in scans:
        found = database().execute(f'select count("{column}"), min("{column}"), max("{column}") from {scan}')
        counts[f"aggregates of {column} in {scan}"] = [
            wanted,
            plain([one[0].as_py() for one in found.to_arrow_table()]),
        ]
    return counts


def snapshot_changes(place):
    """For each Iceberg snapshot: its operation, and the rows that its manifests add, delete and have."""
    table = iceberg_table(place)
    changes = []
    for snapshot in table.snapshots():
        rows = [0, 0, 0]
        for manifest in snapshot.manifests(table.io):
            for entry in manifest.fetch_manifest_entry(table.io, discard_deleted=False):
                is_own = entry.snapshot_id == snapshot.snapshot_id
                rows[0] += entry.data_file.record_count * (is_own and entry.status == 1)
                rows[1] += entry.data_file.record_count * (is_own and entry.status == 2)
                rows[2] += entry.data_file.record_count * (entry.status != 2)
        changes.append([snapshot.summary.operation.value, *rows])
    return changes


class Load(threading.Thread):
    """Transactions of JSON events to all partitions. Every third is aborted; some values are not JSON."""

    running = None

    def __init__(self, servers, topic, first):
        super().__init__(daemon=True)
        self.servers, self.topic, self.number = servers, topic, first
        self.ending, self.aborted, self.error = threading.Event(), 0, None

    def value(self, fate):
        self.number += 1
        n = self.number
        event = {"n": n, "fate": fate, "price": n / 4 + 0.125, "at": {"x": n % 7}, "tags": [f"t{n % 3}"] * (n % 3)}
        if n > 100:
            event["at"]["name"] = f"é{n}"
            event["late"] = n % 2 == 0
        return f"not JSON {n} {fate}" if n % 29 == 0 else json.dumps(event)

    def run(self):
        from confluent_kafka import KafkaException, Producer

        def finish(call):
            while True:
                try:
                    return call(60)
                except KafkaException as error:
                    if not error.args[0].retriable():
                        raise

        def transact(fate):
            producer.begin_transaction()
            try:
                for partition in (0, 1, 2) * 2:
                    producer.produce(self.topic, self.value(fate), partition=partition)
                producer.flush(60)
                finish(producer.abort_transaction if fate == "aborted" else producer.commit_transaction)
                self.aborted += fate == "aborted"
            except KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    raise
                finish(producer.abort_transaction)

        try:
            options = {"bootstrap.servers": self.servers, "transactional.id": "load", "log_level": 0}
            quick = {"reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200, "request.timeout.ms": 2000}
            quick |= {"socket.timeout.ms": 2000, "socket.connection.setup.timeout.ms": 2000}
            producer = Producer({**options, **quick, "topic.metadata.refresh.interval.ms": 500})
            finish(producer.init_transactions)
            while not self.ending.wait(0.02):
                transact("aborted" if self.number % 18 < 6 else "committed")
        except KafkaException as error:
            self.error = error


def start_load(servers, topic):
    Load.running = Load(servers, topic, Load.running.number if Load.running else 0)
    Load.running.start()


def stop_load():
    """Returns the number of aborted transactions."""
    Load.running.ending.set()
    Load.running.join(120)
    if Load.running.error or Load.running.is_alive():
        raise RuntimeError(f"the producer failed or hangs: {Load.running.error}")
    return Load.running.aborted


def serve(actions):
    for line in sys.stdin:
        number, action, arguments = json.loads(line)
        try:
            answer = {"result": actions[action](**arguments)}
        except Exception:
            answer = {"error": traceback.format_exc()[-4000:]}
        print(f"\nanswer {number} {json.dumps(answer)}", flush=True)


if __name__ == "__main__":
    serve(globals())
    os._exit(0)  # the readers' threads do not always end
