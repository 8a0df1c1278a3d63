#!/usr/bin/env python3
# tests/interop/0147_tier_commands.py: the configs of tiered storage, and the commands that show and check it.
"""`config check`, the plugin's keys, topic configs in Kafka's words, `tier check`, `tier status`, `doctor`, the HTTP
API, the console and `dev --tiered`."""

import json
import os
import re
import subprocess

import object_stores
import tiered
from cluster import PASSWORD, SECONDS, wait_for_value
from harness import ROOT, check, check_equal, check_in, command, die_with_parent, free_ports, long_only, main, wait_for
from http_api import Api

import wire

PLUGIN = {"remote.log.storage.manager.class.name": "io.aiven.kafka.tieredstorage.RemoteStorageManager"}
BACKEND = "rsm.config.storage.backend.class"
MANUAL = (ROOT / "docs/tiered-configs.md").read_text()
KAFKAS_ANSWERS = (ROOT / "tests/golden/tiered/answers.txt").read_text()


def config_file(world, keys):
    path = world.folder / "checked.properties"
    node = {
        "process.roles": "broker",
        "node.id": 2,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": "1@127.0.0.1:1",
        "remote.log.storage.system.enable": "true",
    }
    path.write_text("".join(f"{key}={value}\n" for key, value in {**node, **keys}.items()))
    return path


def run(world, *words, code):
    """Both outputs, which never show a secret."""
    variables = {name: value for name, value in os.environ.items() if not name.endswith("_CA_BUNDLE")}  # they warn
    found, out, err = command([world.millrace, *words], code=None, env=variables)
    check_equal(found, code, f"the exit code of {words}: {out}{err}")
    check("HUSH" not in out + err, f"{words} shows a secret: {out}{err}")
    check(code == 0 or ("error:" in err and "fix:" in err), f"{words} names no error and fix: {err}")
    return out + err


def encryption_of_the_manual(world):
    """Makes a key pair with the manual's commands, and returns the manual's keys."""
    section = MANUAL.partition("## Encryption")[2]
    command(["sh", "-ec", "\n".join(re.findall(r"^ +(openssl .*)$", section, re.M))], cwd=world.folder, timeout=120)
    keys = re.findall(r"^ +(rsm\.config\.\S+)=(\S+)$", section, re.M)
    return {key: value.replace("/etc/millrace", str(world.folder)) for key, value in keys}


def test_config_check(world):
    world.only_millrace()
    url = {"remote.log.storage.url": f"file://{world.folder}"}
    pair = "rsm.config.encryption.key.pairs"
    for keys, words in (
        ({}, "needs remote.log.storage.url"),
        ({"remote.log.storage.url": "s3://id:HUSH@bucket"}, "must not hold credentials"),
        ({**url, "remote.log.storage.manager.class.name": "org.example.Store"}, "org.example.Store"),
        ({**url, "remote.log.metadata.manager.class.name": "org.example.Manager"}, "org.example.Manager"),
        ({**url, "rlmm.config.remote.log.metadata.topic.num.partitions": "0"}, "num.partitions"),
        ({**PLUGIN, BACKEND: "org.example.TapeStorage"}, "TapeStorage"),
        ({**url, "rsm.config.segment.format": "iceberg"}, "segment.format"),
        ({**url, "rsm.config.encryption.enabled": "true"}, "encryption.key.pair.id"),
        ({**url, pair: "a", f"{pair}.a.public.key.file": "/nope", f"{pair}.a.private.key.file": "/nope"}, "/nope"),
    ):
        check_in(words, run(world, "config", "check", config_file(world, keys), code=2))
    azure = {
        **PLUGIN,
        BACKEND: "io.aiven.kafka.tieredstorage.storage.azure.AzureBlobStorage",
        "rsm.config.storage.azure.container.name": "tier",
        "rsm.config.storage.azure.connection.string": "AccountName=a;AccountKey=HUSH #",
        "rsm.config.chunk.size": 512,
        "rlmm.config.remote.log.metadata.common.client.sasl.jaas.config": "HUSH",
    }
    said = run(world, "config", "check", "--strict", config_file(world, azure), code=0)
    check_in("'rsm.config.chunk.size' has no effect", said)
    of_machine = said.count("supported file system")
    check_in(f"0 errors, {1 + of_machine} warning", said)
    controller = {"process.roles": "controller", "node.id": 1, "listeners": "CONTROLLER://127.0.0.1:1"}
    run(world, "config", "check", config_file(world, controller), code=0)


def test_tier_check(world):
    world.only_millrace()
    store = object_stores.directory(world)
    steps = json.loads(run(world, "tier", "check", store.url("a"), "-o", "json", code=0))["items"]
    check_equal({step["result"] for step in steps}, {"ok"}, "results")
    check("create only if absent" not in [step["step"] for step in steps], "tiered storage needs no conditions")
    check_equal(store.keys(), [], "what the check left")
    absent = config_file(world, {"remote.log.storage.url": store.location("b")})
    check_in("there is no directory", run(world, "tier", "check", "-c", absent, code=5))


def test_plugin_keys_with_s3_and_encryption(world):
    """The environment has no credentials, and the prefix ends within a name."""
    store = object_stores.minio(world)
    secret = store.environment["AWS_SECRET_ACCESS_KEY"]
    keys = {
        **PLUGIN,
        **encryption_of_the_manual(world),
        BACKEND: "io.aiven.kafka.tieredstorage.storage.s3.S3Storage",
        "rsm.config.key.prefix": "some/prefix-",
        "rsm.config.storage.s3.bucket.name": object_stores.BUCKET,
        "rsm.config.storage.s3.endpoint.url": re.search(r"endpoint=([^&]+)", store.url())[1],
        "rsm.config.storage.aws.access.key.id": store.environment["AWS_ACCESS_KEY_ID"],
        "rsm.config.storage.aws.secret.access.key": secret,
    }
    # If the keys were ignored, the client would look for a metadata service. It must stay on this machine.
    store.environment = {"AWS_EC2_METADATA_SERVICE_ENDPOINT": f"http://127.0.0.1:{free_ports(1)[0]}"}
    store.export()
    run(world, "tier", "check", "-c", config_file(world, keys), code=0)
    wrong = config_file(world, {**keys, "rsm.config.storage.aws.secret.access.key": "HUSH"})
    check_in("HTTP 403", run(world, "tier", "check", "-c", wrong, code=4))

    cluster = tiered.start(world, remote_log_storage_url=None, **keys)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", segments=2)
    tiered.wait_until_tiered(cluster, "t")
    tiered.check_records(cluster, "t")
    logs = [key for key in store.keys("some/prefix-t-") if key.endswith(".log")]
    check_equal(len(logs), 2, "uploaded segments")
    check(all(b"record " not in store.get(key) for key in logs), "a segment was uploaded in the clear")
    check(secret not in cluster.run("config", "get", "broker", "1", "--all"), "the broker's configs show the secret")


def check_topic_configs(cluster):
    cases = re.findall(r"^  ((?:\S+=\S* ?)+)\n    (\d+) ?(.*)$", KAFKAS_ANSWERS, re.M)
    check_equal(len(cases), 9, "Kafka's answers")
    with wire.Connection(cluster.nodes[1].port) as connection:
        for number, (configs, code, message) in enumerate(cases):
            pairs = [tuple(pair.split("=")) for pair in configs.split()]
            error, text = connection.create_topic(f"case{number}", configs=pairs)
            check_equal((error, text or ""), (int(code), message), configs)
            if error == 0:
                cluster.wait_until_known(f"case{number}")
                cluster.run("topic", "delete", f"case{number}", "--yes")
    wait_for(lambda: tiered.status_output(cluster, "-o", "name").split() == ["t"], "the deletions", SECONDS)
    refusal = re.search(r"40 (It is invalid to disable.*)", KAFKAS_ANSWERS)[1]
    for change in (["-c", "remote.storage.enable=false"], ["--unset", "remote.storage.enable"]):
        check_in(refusal, " ".join(cluster.run("topic", "alter", "t", *change, code=None)[2].split()))
    lag = cluster.run("topic", "alter", "t", "-c", "remote.copy.lag.bytes=2", code=None)[2]
    check_in("must not exceed local.retention.bytes", lag)


def doctor(cluster):
    rows = json.loads(cluster.run("doctor", "-o", "json", code=None)[1])["items"]
    return [row for row in rows if row["check"] == "tiered storage"]


def check_figures(cluster):
    if cluster.leader_epoch("t") > 0:  # two leaders may have uploaded the same segment
        wait_for(lambda: len(tiered.segments(cluster, "t")) == 3, "duplicates to be deleted", SECONDS)
        tiered.wait_until_store_matches(cluster, "t")

    def agrees():
        one = tiered.status(cluster, "t")
        return one["state"] == "ok" and one["replicaBytes"] == 3 * one["localBytes"] and one

    found = wait_for(agrees, "the replicas to agree", SECONDS)
    logs = [key for key in tiered.objects(cluster, "t") if key.endswith(".log")]
    remote = sum(len(cluster.store.get(f"{tiered.PREFIX}/{key}")) for key in logs)
    check_equal((found["remoteBytes"], found["remoteSegments"], found["copyLagBytes"]), (remote, 3, 0), "figures")
    names = ("logStartOffset", "localStartOffset", "lastTieredOffset", "logEndOffset")
    check_equal([found["partitions"][0][name] for name in names], [0, 60, 59, 65], "offsets")
    check_equal([found["partitions"][1][name] for name in names], [0, 0, None, 0], "offsets of an empty partition")
    row = re.compile(r"^t +ok +2 .* 3 +0 B$", re.M)
    wait_for(lambda: row.search(tiered.status_output(cluster)), "the table of topics", SECONDS)
    check_in("LAST TIERED", tiered.status_output(cluster, "t"))
    wait_for_value(lambda: [row["state"] for row in doctor(cluster)], ["ok"], "doctor")
    tiered.status_output(cluster, tiered.METADATA_TOPIC, code=5)  # not tiered


def check_permissions(cluster):
    def seen():
        return tiered.status_output(cluster, "-o", "name", as_alice=True).split()

    api = Api(cluster.admin_ports[3], "alice", PASSWORD)
    check_equal(seen(), [], "topics of a user without ACLs")
    api.get("/tiers/t", 403)
    words = ["--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "t"]
    cluster.script("acls", *words)
    cluster.wait_for_acls(1)
    wait_for_value(seen, ["t"], "topics of a user with DESCRIBE")
    wait_for(lambda: [one["remoteSegments"] for one in api.get("/tiers")["items"]] == [3], "the API", SECONDS)
    check_equal(len(api.get("/tiers/t")["items"][0]["partitions"]), 2, "partitions in the API")


def test_status_and_doctor(world):
    cluster = tiered.start(world, brokers=3, acls=True, admin_allow_plaintext="true")
    check_in("No topic is tiered", tiered.status_output(cluster))
    check_equal(doctor(cluster), [], "doctor without tiered topics")
    tiered.create(cluster, "t", partitions=2)
    check_topic_configs(cluster)
    tiered.write(cluster, "t", segments=3)
    tiered.wait_until_tiered(cluster, "t")
    check_figures(cluster)
    check_permissions(cluster)

    cluster.store.stop()
    tiered.write(cluster, "t", segments=1)
    wait_for(lambda: tiered.status(cluster, "t")["state"] == "failing", "a failed upload", SECONDS)
    tiered.wait_for_status_text(cluster, "fix: Create or mount the directory")
    (row,) = wait_for(lambda: [r for r in doctor(cluster) if r["state"] == "problem"], "a problem", SECONDS)
    check_in("t-0: there is no directory", row["found"])
    cluster.nodes[cluster.leader("t")].stop()  # first, or both leaders could upload the segment
    cluster.store.start()
    wait_for(lambda: tiered.status(cluster, "t")["remoteSegments"] == 4, "the next leader's upload", SECONDS)
    wait_for(lambda: tiered.status(cluster, "t")["state"] == "ok", "the failure to be cleared", SECONDS)


def test_a_killed_upload_leaves_no_file(world):
    cluster = tiered.start(world, remote_log_manager_copy_max_bytes_per_second=1)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", segments=1)
    unfinished = wait_for(
        lambda: [key for key in cluster.store.keys("") if "/0/.millrace-put-" in key and key.endswith(".log")],
        "the upload to begin",
        SECONDS,
    )
    cluster.nodes[1].kill()
    del cluster.settings["remote.log.manager.copy.max.bytes.per.second"]
    cluster.settings["remote.log.manager.task.interval.ms"] = 20  # an unfinished upload stays for 120 intervals
    cluster.write_config(1)
    cluster.start(1)
    tiered.wait_until_tiered(cluster, "t")
    wait_for(lambda: not set(unfinished) & set(cluster.store.keys()), "the unfinished file to go", SECONDS)
    tiered.check_records(cluster, "t")


def test_dev(world):
    """A node that was started with --tiered keeps tiered storage without the flag."""
    world.only_millrace()
    data = world.folder / "dev data%"
    for flags in (["--tiered"], []):
        out = world.folder / f"dev{len(flags)}.json"
        words = ["dev", "--port", "0", "--data", data, "--override", "admin.listeners=none", "-o", "json", *flags]
        with out.open("w") as file:
            node = subprocess.Popen([world.millrace, *words], stdout=file, preexec_fn=die_with_parent)  # noqa: PLW1509
        try:
            wait_for(lambda out=out: out.read_text().rstrip().endswith("}"), "the node", SECONDS)
            server = ["-b", f"localhost:{json.loads(out.read_text())['items'][0]['listeners'][0]['port']}"]
            if flags:
                configs = ["-c", "remote.storage.enable=true", "-c", "segment.ms=1"]
                command([world.millrace, "topic", "create", "t", *configs, *server])
            before = set((data / ".tiered").glob("t-*/0/0*.rsm-manifest"))

            def uploads(server=server, before=before):
                command([world.millrace, "produce", "t", *server], stdin="one\n")
                return set((data / ".tiered").glob("t-*/0/0*.rsm-manifest")) - before

            wait_for(uploads, "an upload", SECONDS)
        finally:
            node.terminate()
            check_equal(node.wait(SECONDS), 0, "the node's exit code")


@long_only
def test_console(world):
    from console_browser import WIDE, Console, browser

    cluster = tiered.start(world)
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", segments=3)
    tiered.wait_until_tiered(cluster, "t")
    with browser() as chromium:
        console = Console(chromium, f"http://127.0.0.1:{cluster.admin_ports[1]}", WIDE)
        console.open("/tiers")
        console.shows(r"t\s+ok\s+\d+ B\s+[\d.]+ KiB\s+3\s+0 B")
        console.picture("tiers")
        console.open("/topics/t")
        console.shows(r"0\s+ok\s+\d+ B\s+[\d.]+ KiB\s+0 B\s+60\s+59")
        cluster.store.stop()
        tiered.write(cluster, "t", segments=1)
        console.shows("there is no directory")
        console.end()


if __name__ == "__main__":
    main()
