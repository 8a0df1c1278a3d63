# tests/interop/tiered_kafka.py: Apache Kafka with Aiven's tiered storage plugin, alone or among Millrace nodes.
"""The plugin's jars come from Maven Central, once a machine. Central has only its directory backend."""

import object_stores
import tiered
from cluster import Program
from harness import command

OLDER_KAFKA = "4.3.1"  # the plugin needs a class that 4.4 has moved
PLUGIN_HOST = Program("kafka", OLDER_KAFKA)
PLUGIN_RELEASE = "1.0.0"
PLUGIN = "io.aiven.kafka.tieredstorage"
COMPRESSION = {"rsm.config.compression.enabled": "true"}
CUSTOM_METADATA = {"rsm.config.custom.metadata.fields.include": "REMOTE_SIZE,OBJECT_PREFIX,OBJECT_KEY"}


def plugin_jars():
    def install(folder):
        dependencies = "".join(
            f"<dependency><groupId>io.aiven</groupId><artifactId>tiered-storage-for-apache-kafka-{part}</artifactId>"
            f"<version>{PLUGIN_RELEASE}</version></dependency>"
            for part in ("core", "storage-filesystem")
        )
        (folder / "pom.xml").write_text(
            '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
            "<groupId>millrace</groupId><artifactId>plugin</artifactId><version>1</version>"
            f"<dependencies>{dependencies}</dependencies></project>"
        )
        copy = ["dependency:copy-dependencies", "-DoutputDirectory=libs", "-DexcludeGroupIds=org.slf4j"]
        command(["mvn", "-q", "-B", *copy], cwd=folder, timeout=500)

    return object_stores.installed(f"tiered-storage-plugin-{PLUGIN_RELEASE}", install) / "libs"


def encryption(world):
    """The plugin's settings for a new pair of keys."""
    private, public = world.folder / "private.pem", world.folder / "public.pem"
    command(["openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", private])
    command(["openssl", "pkey", "-in", private, "-pubout", "-out", public])
    return {
        "rsm.config.encryption.enabled": "true",
        "rsm.config.encryption.key.pair.id": "first",
        "rsm.config.encryption.key.pairs": "first",
        "rsm.config.encryption.key.pairs.first.public.key.file": public,
        "rsm.config.encryption.key.pairs.first.private.key.file": private,
    }


def start(world, program=PLUGIN_HOST, brokers=1, **options):
    """Millrace and Kafka nodes read the same config: that of Kafka with the plugin and a directory."""
    store, replicas = object_stores.directory(world), min(brokers, 3)
    plugin = {
        "remote.log.storage.url": None,
        "remote.log.storage.manager.class.name": f"{PLUGIN}.RemoteStorageManager",
        "remote.log.storage.manager.class.path": f"{plugin_jars()}/*",
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        "rlmm.config.remote.log.metadata.topic.replication.factor": replicas,
        "rlmm.config.remote.log.metadata.topic.min.isr": min(replicas, 2),
        "rsm.config.storage.backend.class": f"{PLUGIN}.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": store.path,
        "rsm.config.key.prefix": f"{tiered.PREFIX}/",
        "rsm.config.chunk.size": 4 << 20,
    }
    release = ("--release-version", OLDER_KAFKA.rsplit(".", 1)[0])
    return tiered.start(
        world, store, brokers, program=program, static_quorum=True, format_options=release, **plugin | options
    )
