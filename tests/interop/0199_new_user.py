#!/usr/bin/env python3
# tests/interop/0199_new_user.py: the manual from a first cluster to a restore, with TLS, SCRAM and the registry.
"""Commands, settings and programs come from the pages. It continues where 0124_secure_cluster.py ends."""

import importlib
import json
import re
import shutil

import object_stores
import schema_registries
import table_readers
from harness import World, check_equal, check_in, command, free_ports, main, wait_for
from manual import Site, blocks, section, sections, swapped

secure = importlib.import_module("0124_secure_cluster")

PAGE = "docs/clients.md"


def open_registry_and_stores(site: Site, store: object_stores.Directory) -> dict[int, int]:
    """Returns the ports of the admin listeners."""
    (keys,) = blocks(section("docs/schemas.md", "The built-in registry"))
    stores = f"table.url: {store.url('lake')}\nremote.log.storage.url: {store.url('tier')}\n"
    ports = dict(zip((1, 2, 3), free_ports(3), strict=True))
    for n, port in ports.items():
        with site.nodes[n].config.open("a") as config:
            config.write(swapped(keys, {"0.0.0.0:9644": f"127.0.0.1:{port}"}))
            config.write(f"\nremote.log.storage.system.enable: true\n{stores}")
        site.systemctl("restart", site.nodes[n])
        site.shell("millrace health --wait 2m --brokers 3")
    return ports


def use_python(site: Site, port: int) -> None:
    (program,) = blocks(section(PAGE, "Python"))
    program = site.on_loopback(swapped(program, {"node1:9644": f"127.0.0.1:{port}"}))
    command([schema_registries.serializers_python(), "-c", program], cwd=site.world.folder, timeout=120)


def use_java(site: Site) -> None:
    folder = site.world.folder
    settings = swapped(blocks(section(PAGE, "Java"))[0], {"ca.pem": str(folder / "ca.pem")})
    (folder / "alice.properties").write_text(site.on_loopback(settings))
    options = ["--bootstrap-server", site.nodes[1].server, "--command-config", folder / "alice.properties"]
    reading = ["--topic", "orders", "--group", "billing", "--from-beginning", "--max-messages", 1]
    out = site.world.java("org.apache.kafka.tools.consumer.ConsoleConsumer", *options, *reading)
    check_in("\0\0\0\0\1\2", out, "the record with schema 1")


def change_the_log_level(site: Site) -> None:
    (lines,) = sections("docs/troubleshooting.md")["Change the log level"]
    for line in swapped(lines, {"localhost:9092": "node1:9092"}).splitlines():
        site.shell(f"millrace shim {line} --command-config admin.properties")
    check_in("the log level of authorizer is now", site.nodes[1].log.read_text())


def restore(site: Site, url: str) -> None:
    page, example = "docs/restore.md", "s3://kafka-tier/prod"
    for n in (1, 2, 3):
        site.nodes[n].kill()
    for n in (1, 2, 3):
        shutil.rmtree(site.nodes[n].data)
    site.run(page, "Procedure", 0, swap=(example, url))
    site.run(page, "Procedure", 1)
    users = "".join(
        f" --add-scram 'SCRAM-SHA-512=[name={name},password={secure.PASSWORD}]'" for name in ("node", "admin")
    )
    line = swapped(sections(page)["Procedure"][2], {example: url, "server.properties": "/etc/millrace/millrace.yaml"})
    for n in (1, 2, 3):
        site.shell(f'{line.strip()} --initial-controllers "$VOTERS"{users}', on=n)
    for n in (1, 2, 3):
        site.systemctl("start", site.nodes[n])
    site.shell("millrace health --wait 2m --brokers 3")
    site.run(page, "Procedure", 3)
    site.shell("echo secret | millrace user add alice")


def test_from_a_first_cluster_to_a_restore(world: World) -> None:
    site, store = secure.secured(world), object_stores.directory(world)
    site.shell("millrace topic delete orders --yes")
    ports = open_registry_and_stores(site, store)
    site.run(PAGE, "# Clients")
    configs = (
        "remote.storage.enable=true segment.ms=100 table.enable=true table.format=registry table.commit.interval.ms=300"
    )
    site.shell("millrace topic alter orders " + " ".join(f"-c {one}" for one in configs.split()))
    for port in ports.values():
        use_python(site, port)
    use_java(site)
    table = table_readers.Table(store, "lake/orders")
    table.wait_for_rows(3)
    check_equal([row["id"] for row in table.rows("deltalake")], [1, 1, 1], "the table")
    admin = re.sub(
        '"alice" password="secret"',
        f'"admin" password="{secure.PASSWORD}"',
        (world.folder / "alice.properties").read_text(),
    )
    (world.folder / "admin.properties").write_text(admin)
    change_the_log_level(site)

    def is_backed_up() -> bool:
        backups = b"".join(store.get(key) or b"" for key in store.keys("tier/_millrace/"))
        return (
            all(part in backups for part in (b"orders-value", b"User:alice")) and len(store.keys("tier/orders-")) >= 6
        )

    wait_for(is_backed_up, "the uploads and the backups", 120)
    restore(site, store.url("tier"))
    record = json.loads(site.shell("millrace consume orders --from earliest -n 1 -o json"))
    check_equal(json.loads(record["valueDecoded"]), {"id": 1}, "the restored record, with its restored schema")
    use_python(site, ports[2])


if __name__ == "__main__":
    main(seconds=600)
