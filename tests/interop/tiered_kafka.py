# tests/interop/tiered_kafka.py: Apache Kafka with Aiven's tiered storage plugin, alone or among Millrace nodes.
"""The plugin's jars come from Maven Central, once a machine. Central has only its directory backend."""

from harness import command
from object_stores import installed
from tiered import PREFIX, TieredCluster

OLDER_KAFKA = "4.3.1"  # the plugin needs a class that 4.4 has moved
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

    return installed(f"tiered-storage-plugin-{PLUGIN_RELEASE}", install) / "libs"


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


class PluginCluster(TieredCluster):
    """Its nodes start as `kind`. Both kinds read the same config: that of Kafka with the plugin and a directory.
    `by_node` has more settings for single nodes."""

    def __init__(self, world, kind="kafka", by_node=None, **options):
        self.kind, self.by_node = kind, by_node or {}
        super().__init__(world, **options)

    def own_settings(self, number):
        return {
            "remote.log.storage.manager.class.name": f"{PLUGIN}.RemoteStorageManager",
            "remote.log.storage.manager.class.path": f"{plugin_jars()}/*",
            "remote.log.metadata.manager.listener.name": "PLAINTEXT",
            "rsm.config.storage.backend.class": f"{PLUGIN}.storage.filesystem.FileSystemStorage",
            "rsm.config.storage.root": self.store.path,
            "rsm.config.key.prefix": f"{PREFIX}/",
            "rsm.config.chunk.size": 4 << 20,
            "admin.listeners": f"http://127.0.0.1:{self.admin_ports[number]}",
            **self.by_node.get(number, {}),
        }

    def format_and_start(self):
        return super().format_and_start("--release-version", OLDER_KAFKA.rsplit(".", 1)[0])

    def become(self, number, kind):
        """For the node's next start."""
        node = self.nodes[number]
        node.kind, node.release = kind, OLDER_KAFKA if kind == "kafka" else None

    def start(self, *numbers):
        for number in numbers:
            if not self.nodes[number].log.exists():  # Millrace has formatted it, which saves a JVM
                self.become(number, self.kind)
        super().start(*numbers)

    def replace(self, number, kind):
        self.nodes[number].stop()
        self.become(number, kind)
        self.start(number)
