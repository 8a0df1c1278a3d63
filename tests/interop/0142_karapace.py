#!/usr/bin/env python3
# tests/interop/0142_karapace.py: Karapace takes over the topic _schemas, and hands it back.
"""MILLRACE_KARAPACE names a checkout of github.com/Aiven-Open/karapace at the tag 3.15.0."""

import json
import os
import subprocess

from harness import check, check_equal, check_in, command, die_with_parent, free_ports, main, skip, wait_for
from schema_registries import Rest, karapace_python, karapace_source, optional, record

# Karapace's build writes the module with its version.
START = """import sys, types, karapace
karapace.version = sys.modules["karapace.version"] = types.SimpleNamespace(__version__="3.15.0")
from karapace.karapace_all import main
sys.exit(main())"""
MONEY = 'syntax = "proto3"; package shop; message Money { int64 cents = 1; }'
BILL = """syntax = "proto3"; package shop; import "money.proto"; import "google/protobuf/timestamp.proto";
message Bill { Money sum = 1; google.protobuf.Timestamp at = 2; map<string, int32> tags = 3;
  optional string note = 6; %s oneof way { string card = 4; string cash = 5; } }"""
OF_MONEY = {"schemaType": "PROTOBUF", "references": [{"name": "money.proto", "subject": "money", "version": 1}]}
EVENT = {"type": "object", "properties": {"n": {"type": "integer"}}, "additionalProperties": False}


def start_karapace(world, source, broker):
    (port,) = free_ports(1)
    config = world.folder / "karapace.json"
    settings = {"bootstrap_uri": broker.server, "port": port, "advertised_hostname": "127.0.0.1"}
    config.write_text(json.dumps({**settings, "karapace_registry": True, "log_level": "WARNING"}))
    log = world.folder / "karapace.log"
    with log.open("w") as output:
        process = subprocess.Popen(
            [karapace_python(), "-B", "-c", START, config],
            stdout=output,
            stderr=output,
            cwd=world.folder,
            env={**os.environ, "PYTHONPATH": str(source)},
            preexec_fn=die_with_parent,  # noqa: PLW1509
        )
    world.at_end(process.kill)
    rest = Rest(port)

    def is_primary():
        check(process.poll() is None, f"Karapace ended:\n{log.read_text()}")
        try:
            health = rest.ask("GET", "/_health")[1]
        except OSError:
            return False
        return health.get("schema_registry_ready") and health.get("schema_registry_is_primary")

    wait_for(is_primary, "Karapace", 120)
    return rest, process, log


def restart(broker, **settings):
    broker.settings.update(settings)
    broker.stop().write_config()
    broker.start()


def contents(rest):
    """Both registries format schemas in their own way, so only JSON texts are compared."""
    found = {"level": rest.get("/config")["compatibilityLevel"], "own": rest.get("/config/money")}
    for subject in rest.get("/subjects"):
        for number in rest.get(f"/subjects/{subject}/versions"):
            one = rest.get(f"/subjects/{subject}/versions/{number}")
            text = None if one.get("schemaType") == "PROTOBUF" else json.loads(one["schema"])
            found[subject, number] = (one["id"], one.get("schemaType"), one.get("references") or None, text)
    return found


def known_ids(rest):
    return [
        rest.register("orders-value", record("a")),
        rest.register("events-value", EVENT, schemaType="JSON"),
        rest.register("money", MONEY, schemaType="PROTOBUF"),
    ]


def remove(rest, subject, schema, path, permanent):
    number = rest.register(subject, schema)
    rest.ok("DELETE", path)
    if permanent:
        rest.ok("DELETE", path + "?permanent=true")
    return number


def test_karapace_takes_over_and_hands_back(world):
    world.only_millrace()
    source = karapace_source() or skip("MILLRACE_KARAPACE names no source of Karapace")
    (port,) = free_ports(1)
    broker = world.broker(admin_listeners=f"http://127.0.0.1:{port}", schema_registry_enable="true")
    ours = Rest(port)
    ids = known_ids(ours)
    bill = ours.register("bills-value", BILL % "", **OF_MONEY)
    ours.ok("PUT", "/config", {"compatibility": "FULL"})
    ours.ok("PUT", "/config/money", {"compatibility": "NONE"})
    ours.ok("PUT", "/mode/money", {"mode": "READWRITE"})
    remove(ours, "hard", record("h"), "/subjects/hard", True)
    remove(ours, "orders-value", record("a", optional("x")), "/subjects/orders-value/versions/2", False)
    highest = remove(ours, "soft", record("s"), "/subjects/soft", False)
    before = contents(ours)

    restart(broker, **{"schema.registry.enable": "false"})
    theirs, process, log = start_karapace(world, source, broker)
    check_equal(contents(theirs), before, f"what Karapace has read\n{log.read_text()[-2000:]}")
    check_equal(known_ids(theirs), ids, "the ids of known schemas in Karapace")
    check_equal(theirs.register("orders-value", record("a", optional("b"))), highest + 1, "Karapace's first id")
    theirs.ok("PUT", "/config", {"compatibility": "BACKWARD"})
    longer_bill = theirs.register("bills-value", BILL % "string more = 7;", **OF_MONEY)
    theirs.register("copies-value", record("a"))
    remove(theirs, "hard2", record("h2"), "/subjects/hard2/versions/1", True)
    highest = remove(theirs, "soft2", record("s2"), "/subjects/soft2", False)

    # Karapace as an outside registry, for a broker and for the commands.
    restart(broker, **{"schema.registry.url": theirs.url})
    check_in("message Bill", command([world.millrace, "schema", "show", "--id", bill, "-b", broker.server]))
    by_http = ("--registry", theirs.url, "--type", "avro")
    code, _, error = command([world.millrace, "schema", "check", "orders-value", "-", *by_http], '"int"', code=None)
    check_equal(code, 10, f"the exit code of a check by Karapace: {error}")
    check_in("bills-value", command([world.millrace, "schema", "list", *by_http[:2]]))
    after = contents(theirs)
    process.kill()

    restart(broker, **{"schema.registry.url": "", "schema.registry.enable": "true"})
    check_equal(contents(ours), after, "what Millrace has read back")
    check_equal(known_ids(ours), ids, "the ids of known schemas")
    check_equal(ours.register("bills-value", BILL % "string more = 7;", **OF_MONEY), longer_bill, "Karapace's text")
    check_equal(ours.register("other-value", record("a", optional("b"))), after["orders-value", 3][0], "an equal one")
    check_equal(ours.register("new-value", record("n")), highest + 1, "the next id")
    check_equal(ours.ok("DELETE", "/subjects/soft2?permanent=true"), [1], "the removal of Karapace's record")


if __name__ == "__main__":
    main()
