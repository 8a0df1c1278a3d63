# tests/interop/debezium.py: PostgreSQL, and Debezium's connector for it on Kafka Connect.
"""Both listen on loopback, and end with the test."""

import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile
import urllib.error
import urllib.request

from harness import check, command, die_with_parent, free_ports, jvm, skip, wait_for
from object_stores import START_SECONDS, installed
from zookeeper_kafka import fetch_jars

POSTGRESQL = "18.6"
DEBEZIUM = "3.7.1.Final"
CONNECTOR = "shop"  # also the start of its topics' names


def connector_jars():
    def install(folder):
        fetch_jars(folder, [f"io.debezium:debezium-connector-postgres:{DEBEZIUM}"])

    return installed(f"debezium-{DEBEZIUM}", install) / "libs"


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

    def address(self):
        return ["-h", "127.0.0.1", "-p", self.port, "-U", "postgres", "-d", "postgres"]

    def run(self, sql):
        """Each statement is a transaction, unless the text says otherwise."""
        return command([self.home / "bin/psql", *self.address(), "-XqAt", "-v", "ON_ERROR_STOP=1"], stdin=sql)

    def rows(self, query):
        """Each is a dict. Numbers with a fraction stay text, so no digit is lost."""
        lines = self.run(f"select row_to_json(found) from ({query}) found").splitlines()
        return [json.loads(line, parse_float=str) for line in lines]


class Connect:
    """A distributed worker with the connector. It keeps its configs and offsets in the cluster."""

    def __init__(self, world, cluster, database):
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
            **{f"{part}.storage.partitions": 1 for part in ("offset", "status")},
        }
        config = world.folder / "connect.properties"
        config.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        words = jvm("org.apache.kafka.connect.cli.ConnectDistributed", config, more=[f"{connector_jars()}/*"])
        self.process = launch(world, words, self.log, signal.SIGKILL)
        connector = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "plugin.name": "pgoutput",
            "topic.prefix": CONNECTOR,
            "database.hostname": "127.0.0.1",
            "database.port": database.port,
            "database.user": "postgres",
            "database.dbname": "postgres",
            "skipped.operations": "none",  # the default leaves TRUNCATE out
        }
        wait_for(lambda: self.ask("GET", "/health"), "Kafka Connect", START_SECONDS)
        wait_for(lambda: self.ask("PUT", f"/connectors/{CONNECTOR}/config", connector), "the connector", START_SECONDS)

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

    def check_task(self):
        for task in (self.ask("GET", f"/connectors/{CONNECTOR}/status") or {}).get("tasks", []):
            check(task["state"] != "FAILED", f"Debezium failed: {task.get('trace')}")
