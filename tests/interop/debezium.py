# tests/interop/debezium.py: PostgreSQL and MariaDB, and Debezium's connectors for them on Kafka Connect.
"""All listen on loopback, and end with the test."""

import json
import os
import pathlib
import pwd
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.error
import urllib.request

import source_columns
from harness import check, command, die_with_parent, free_ports, jvm, skip, wait_for
from object_stores import START_SECONDS, installed
from zookeeper_kafka import fetch_jars

POSTGRESQL = "18.6"
DEBEZIUM = "3.7.1.Final"
APICURIO = "3.2.5"
AVRO = "1.12.1"
CONNECTOR = "shop"  # also the start of its topics' names


def connector_jars():
    def install(folder):
        connectors = [f"io.debezium:debezium-connector-{name}:{DEBEZIUM}" for name in ("postgres", "mariadb")]
        # The tests use one class of the converter, which needs only Avro.
        converter = f"io.apicurio:apicurio-registry-utils-converter:{APICURIO}"
        fetch_jars(folder, [*connectors, f"org.apache.avro:avro:{AVRO}"], alone=[converter])

    return installed(f"debezium-{DEBEZIUM}-with-avro", install) / "libs"


def launch(world, words, log, stop_signal, **options):
    with log.open("ab") as output:
        process = subprocess.Popen(
            [str(word) for word in words],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            preexec_fn=die_with_parent,  # noqa: PLW1509
            **options,
        )

    def stop():
        process.send_signal(stop_signal)
        process.wait(START_SECONDS)

    world.at_end(stop)
    return process


def check_runs(process, log):
    if process.poll() is not None:
        check(False, f"{log.stem} ended:\n{log.read_text(errors='replace')[-3000:]}")


class PostgreSql:
    """The server refuses root, so root starts it as nobody, who cannot enter root's home. It cannot be moved either.
    So each test installs it, from micromamba's cache."""

    schema, types = "public", source_columns.POSTGRESQL
    sends_every_value = False  # unless a table has REPLICA IDENTITY FULL

    def __init__(self, world):
        if not shutil.which("micromamba"):
            skip("PostgreSQL needs micromamba")
        folder = pathlib.Path(tempfile.mkdtemp(prefix="millrace-postgresql-"))
        world.at_end(lambda: shutil.rmtree(folder))
        folder.chmod(0o755)
        self.home, data, log = (folder / "env", folder / "data", world.folder / "postgresql.log")
        create = ["micromamba", "create", "-q", "-y", "-p", self.home, "-c", "conda-forge", f"postgresql={POSTGRESQL}"]
        command(create, timeout=500, umask=0o022)
        data.mkdir()
        options = {"cwd": folder}
        if os.geteuid() == 0:
            nobody = pwd.getpwnam("nobody")
            os.chown(data, nobody.pw_uid, nobody.pw_gid)
            options |= {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
        (self.port,) = free_ports(1)
        initdb = [self.home / "bin/initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"]
        command([*initdb, data], timeout=START_SECONDS, **options)
        settings = ("listen_addresses=127.0.0.1", "unix_socket_directories=", "wal_level=logical", "timezone=GMT")
        words = [self.home / "bin/postgres", "-D", data, "-p", self.port, *(f"--{one}" for one in settings)]
        process = launch(world, words, log, signal.SIGQUIT, **options)

        def is_ready():
            check_runs(process, log)
            return command([self.home / "bin/pg_isready", *self.address()], code=None)[0] == 0

        wait_for(is_ready, "PostgreSQL", START_SECONDS)
        self.run("create extension hstore; create type mood as enum ('sad', 'fine');")

    def address(self):
        return ["-h", "127.0.0.1", "-p", self.port, "-U", "postgres", "-d", "postgres"]

    def run(self, sql):
        """Each statement is a transaction, unless the text says otherwise."""
        return command([self.home / "bin/psql", *self.address(), "-XqAt", "-v", "ON_ERROR_STOP=1"], stdin=sql)

    def rows(self, query):
        """Each is a dict. Numbers with a fraction stay text, so no digit is lost."""
        lines = self.run(f"select row_to_json(found) from ({query}) found").splitlines()
        return [json.loads(line, parse_float=str) for line in lines]

    def select(self, table, expressions):
        return self.rows(f"select {', '.join(f'{text} as {name}' for name, text in expressions.items())} from {table}")

    @staticmethod
    def after_create(table, columns, has_full_identity):
        """Without compression, every large value is stored out of line."""
        changes = [f"alter {name} set storage external" for name, column in columns.items() if column.large]
        return [f"alter table {table} {change}" for change in changes + ["replica identity full"] * has_full_identity]

    @staticmethod
    def retype(column, sql):
        return f"alter column {column} type {sql}"

    @staticmethod
    def drop_key(table):
        return f"drop constraint {table}_pkey"

    def connector(self, name, number, _cluster):
        return {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "plugin.name": "pgoutput",
            "topic.prefix": name,
            "slot.name": f"slot{number}",
            "publication.name": f"publication{number}",
            "database.hostname": "127.0.0.1",
            "database.port": self.port,
            "database.user": "postgres",
            "database.dbname": "postgres",
            "skipped.operations": "none",  # the default leaves TRUNCATE out
        }


def unpacked_mariadb():
    """Debian's packages and the libraries that this machine lacks. No script of theirs runs."""

    def install(folder):
        wanted = ["mariadb-server-core", "mariadb-client-core"]
        plan = command(["apt-get", "--simulate", "--no-install-recommends", "install", *wanted])
        command(["apt-get", "download", *{*wanted, *re.findall(r"^Inst (\S+)", plan, re.M)}], cwd=folder, timeout=500)
        for package in folder.glob("*.deb"):
            command(["dpkg-deb", "--extract", package, folder], timeout=120)

    if not shutil.which("apt-get"):
        skip("MariaDB comes from Debian's packages")
    return installed("mariadb", install) / "usr"


class MariaDb:
    schema, types = "shop", source_columns.MARIADB
    sends_every_value = True

    def __init__(self, world):
        self.home, data, log = unpacked_mariadb(), world.folder / "mariadb", world.folder / "mariadb.log"
        libraries = ":".join(str(folder) for folder in self.home.parent.glob("**/lib/*-linux-gnu"))
        self.variables = ["env", f"LD_LIBRARY_PATH={libraries}"]
        (self.port,) = free_ports(1)
        usual = ["--no-defaults", f"--basedir={self.home}", f"--datadir={data}"]
        usual += ["--user=root"] if os.geteuid() == 0 else []
        install = [self.home / "bin/mariadb-install-db", *usual, "--force", "--auth-root-authentication-method=normal"]
        command([*self.variables, *install], timeout=START_SECONDS)
        settings = [f"port={self.port}", "bind-address=127.0.0.1", f"socket={data}/socket", "server-id=1", "log-bin"]
        settings += ["binlog-format=ROW", "character-set-server=utf8mb4", "default-time-zone=+00:00"]
        settings += ["innodb-flush-log-at-trx-commit=0"]
        words = [*self.variables, self.home / "sbin/mariadbd", *usual, *(f"--{one}" for one in settings)]
        process = launch(world, words, log, signal.SIGKILL)

        def is_ready():
            check_runs(process, log)
            return command(self.client(), stdin=f"create database {self.schema}", code=None)[0] == 0

        wait_for(is_ready, "MariaDB", START_SECONDS)

    def client(self):
        address = ["-h", "127.0.0.1", "-P", self.port, "-u", "root", "--default-character-set=utf8mb4"]
        return [*self.variables, self.home / "bin/mariadb", "--no-defaults", *address, "-NBr"]

    def run(self, sql):
        return command([*self.client(), self.schema], stdin=sql, timeout=START_SECONDS)

    def select(self, table, expressions):
        members = ", ".join(f"'{name}', {text}" for name, text in expressions.items())
        lines = self.run(f"select json_object({members}) from {table}").splitlines()
        return [json.loads(line, parse_float=str) for line in lines]

    @staticmethod
    def after_create(_table, _columns, _has_full_identity):
        return []

    @staticmethod
    def retype(column, sql):
        return f"modify column {column} {sql} null"

    @staticmethod
    def drop_key(_table):
        return "drop primary key"

    def connector(self, name, number, cluster):
        return {
            "connector.class": "io.debezium.connector.mariadb.MariaDbConnector",
            "topic.prefix": name,
            "database.hostname": "127.0.0.1",
            "database.port": self.port,
            "database.user": "root",
            "database.ssl.mode": "disable",
            "database.server.id": 100 + number,
            "database.include.list": self.schema,
            "include.schema.changes": "false",
            "schema.history.internal.kafka.bootstrap.servers": cluster.servers,
            "schema.history.internal.kafka.topic": f"history-{name}",
        }


class Connect:
    """A distributed worker with the connectors. It keeps its configs and offsets in the cluster."""

    def __init__(self, world, cluster):
        (port,) = free_ports(1)
        self.url, self.log = f"http://127.0.0.1:{port}", world.folder / "connect.log"
        settings = {
            "bootstrap.servers": cluster.servers,
            "group.id": "connect",
            "listeners": self.url,
            "plugin.discovery": "service_load",
            "offset.flush.interval.ms": 1000,
            **{f"{part}.converter": "org.apache.kafka.connect.json.JsonConverter" for part in ("key", "value")},
            **{f"{part}.storage.topic": f"connect-{part}" for part in ("config", "offset", "status")},
            **{f"{part}.storage.replication.factor": len(cluster.nodes) for part in ("config", "offset", "status")},
            **{f"{part}.storage.partitions": 1 for part in ("offset", "status")},
        }
        config = world.folder / "connect.properties"
        config.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        manifest = world.folder / "plugins/META-INF/services/org.apache.kafka.connect.storage.Converter"
        manifest.parent.mkdir(parents=True)
        manifest.write_text("AvroConverter\n")
        jars = [f"{connector_jars()}/*", str(world.folder / "plugins")]
        jvm("AvroConverter", source=True, more=jars)  # compiles it
        words = jvm("org.apache.kafka.connect.cli.ConnectDistributed", config, more=jars)
        words[words.index("-Xmx256m")] = "-Xmx1g"
        self.process = launch(world, words, self.log, signal.SIGKILL)
        wait_for(lambda: self.ask("GET", "/health"), "Kafka Connect", START_SECONDS)

    def start(self, name, config):
        """Also restarts a connector with another config."""
        wait_for(lambda: self.ask("PUT", f"/connectors/{name}/config", config), "the connector", START_SECONDS)

    def ask(self, method, path, body=None):
        """None while the worker starts or rebalances."""
        check_runs(self.process, self.log)
        content = body and json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, content, {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=START_SECONDS) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            check(error.code != 400, f"{method} {path}: {error.read().decode()}")
        except OSError:
            pass
        return None

    def check_task(self, name=CONNECTOR):
        for task in (self.ask("GET", f"/connectors/{name}/status") or {}).get("tasks", []):
            check(task["state"] != "FAILED", f"Debezium failed: {task.get('trace')}")
