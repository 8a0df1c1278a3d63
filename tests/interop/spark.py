# tests/interop/spark.py: installs Apache Spark once a machine, and runs jobs with it.
import fcntl
import os
import pathlib
import subprocess
import sys

from harness import command, die_with_parent

SPARK, SCALA = "3.5.3", "2.12"


def fetched():
    """pyspark from PyPI (300 MB) and its Kafka connector from Maven Central, once a machine."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")).expanduser()
    folder = cache / f"millrace/spark-{SPARK}"
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (folder / "ready").exists():
            return folder
        command([sys.executable, "-m", "venv", folder / "venv"], timeout=120)
        command([folder / "venv/bin/pip", "install", "-q", f"pyspark=={SPARK}"], timeout=900)
        (folder / "pom.xml").write_text(
            '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
            "<groupId>millrace</groupId><artifactId>spark</artifactId><version>1</version>"
            "<dependencies><dependency><groupId>org.apache.spark</groupId>"
            f"<artifactId>spark-sql-kafka-0-10_{SCALA}</artifactId><version>{SPARK}</version>"
            "</dependency></dependencies></project>",
            encoding="utf-8",
        )
        command(
            [
                "mvn",
                "-q",
                "-B",
                "dependency:copy-dependencies",
                "-DoutputDirectory=libs",
                "-DincludeScope=runtime",
                "-DexcludeGroupIds=org.scala-lang,org.apache.hadoop",
            ],
            timeout=600,
            cwd=folder,
        )
        (folder / "ready").touch()
    return folder


class Job:
    """Runs `script` with spark-submit until it ends or is killed. Its output is in spark.log."""

    def __init__(self, world, script, *arguments, jars=(), **settings):
        folder = fetched()
        jars = ",".join(map(str, [*sorted((folder / "libs").glob("*.jar")), *jars]))
        self.log = (world.folder / "spark.log").open("ab")
        self.process = subprocess.Popen(
            [
                folder / "venv/bin/spark-submit",
                "--master",
                "local[2]",
                "--driver-memory",
                "512m",
                "--jars",
                jars,
                "--conf",
                "spark.ui.enabled=false",
                "--conf",
                "spark.sql.shuffle.partitions=1",
                *(word for key, value in settings.items() for word in ("--conf", f"spark.{key}={value}")),
                script,
                *map(str, arguments),
            ],
            stdout=self.log,
            stderr=self.log,
            start_new_session=True,
            preexec_fn=die_with_parent,  # noqa: PLW1509
            env={**os.environ, "SPARK_LOCAL_IP": "127.0.0.1", "PYSPARK_PYTHON": str(folder / "venv/bin/python3")},
        )
        world.at_end(self.kill)

    def kill(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, 9)
        self.process.wait()
        self.log.close()
