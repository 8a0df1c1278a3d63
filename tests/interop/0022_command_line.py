#!/usr/bin/env python3
# tests/interop/0022_command_line.py: every command of ours: JSON, error and fix lines, exit codes.
"""The command line: -o json parses on every command, and every failure says what to do."""
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import threading
import urllib.request

from harness import CLUSTER_ID, check, check_equal, check_in, command, die_with_parent, free_ports, main, wait_for

NOBODY = "127.0.0.1:1"
# Commands without output of their own form, and those that are not for people.
WITHOUT = {"shim", "__complete"}
STREAMS = {("produce",), ("consume",)}  # a line of JSON for each record, or batch
B, TOPIC, GROUP = "{broker}", "birds", "nobody"


def run(world, *words, code=None, stdin=""):
    return command([world.millrace, *words], code=code, stdin=stdin)


def leaves(world, path=()):
    """Every command that can be run, by asking the completion for the names below."""
    names = [n for n in run(world, "__complete", "--", *path, "", code=0).split()
             if not n.startswith("-")]
    found = []
    for name in names:
        if not path and name in WITHOUT:
            continue
        below = (*path, name)
        helped = run(world, *below, "--help", code=0)
        if "Subcommands:" in helped:
            found += leaves(world, below)
        if "Subcommands:" not in helped or name in ("dev", "cluster"):
            found.append(below)
    return found


# What each command needs to do something: words, and its exit code.
WORKS = {
    ("topic", "list"): ([], 0),
    ("topic", "create"): (["new"], 0),
    ("topic", "describe"): ([TOPIC], 0),
    ("topic", "alter"): ([TOPIC, "-c", "retention.ms=60000"], 0),
    ("topic", "add-partitions"): ([TOPIC, "-p", "3"], 0),
    ("topic", "search"): ([TOPIC, "--contains", "one"], 0),
    ("topic", "resend"): ([TOPIC, "-p", "0", "--offset", "0"], 0),
    ("topic", "trim"): ([TOPIC, "--before", "latest", "--yes"], 0),
    ("topic", "delete"): (["new", "--yes"], 0),
    ("produce",): ([TOPIC], 0),
    ("consume",): ([TOPIC, "--from", "earliest", "-n", "1"], 0),
    ("group", "list"): ([], 0),
    ("group", "describe"): (["g"], 0),
    ("group", "lag"): (["g"], 0),
    ("group", "reset"): (["g", "--to-earliest", "--all-topics"], 0),
    ("group", "delete"): (["g", "--yes"], 0),
    ("txn", "list"): ([], 0),
    ("txn", "find-hanging"): ([], 0),
    ("cluster",): ([], 0),
    ("cluster", "heat"): (["--by", "lag"], 0),
    ("cluster", "snapshot"): ([], 0),
    ("config", "list"): (["client-metrics"], 0),
    ("config", "get"): (["topic", TOPIC], 0),
    ("config", "set"): (["topic", TOPIC, "retention.ms=7"], 0),
    ("config", "unset"): (["topic", TOPIC, "retention.ms"], 0),
    ("health",): ([], 0),
    ("doctor",): ([], 0),
    ("top",): (["-n", "1"], 0),
    ("broker", "list"): ([], 0),
    ("broker", "describe"): (["1"], 0),
    ("rack", "list"): ([], 0),
    ("leader", "elect"): (["--yes"], 0),
    ("quorum", "status"): ([], 0),
    ("feature", "list"): ([], 0),
    ("feature", "upgrade"): ([], 0),
    ("table", "status"): ([], 0),
    ("tier", "status"): ([], 0),
    ("log", "status"): ([], 0),
    ("balancer", "status"): ([], 0),
    ("balancer", "pause"): ([], 0),
    ("balancer", "resume"): ([], 0),
    ("maintenance", "status"): ([], 0),
    ("maintenance", "end"): (["1"], 0),
}
# The same for those that ask no broker.
OFFLINE = {
    ("version",): ([], 0),
    ("completion",): (["zsh"], 0),
    ("config", "reference"): ([], 0),
    ("config", "check"): (["{config}"], 0),
    ("log", "dump"): (["{log}"], 0),
    ("log", "verify"): (["{log}"], 0),
    ("store", "check"): (["file://{folder}"], 0),
    ("tier", "check"): (["file://{folder}"], 0),
    ("storage", "info"): (["-c", "{config}"], 0),
    ("storage", "random-uuid"): ([], 0),
    ("storage", "version-mapping"): ([], 0),
    ("storage", "feature-dependencies"): (["-f", "metadata.version=25"], 0),
}
# Ways to fail: words, the exit code.
FAILS = [
    (["topik", "list"], 2), (["topic"], 2), (["topic", "creat", "x"], 2), ([], 2),
    (["topic", "create"], 2), (["topic", "list", "--bootsrap-server", "x"], 2),
    (["topic", "list", "-o", "jsn"], 2), (["topic", "create", "a/b", "-b", B], 1),
    (["topic", "create", "x", "-r", "3", "-b", B], 1),
    (["topic", "create", "x", "-p", "200000", "-b", B], 1),
    (["topic", "create", TOPIC, "-b", B], 6), (["topic", "describe", "bird", "-b", B], 5),
    (["topic", "create", "x", "-c", "nosuch=1", "-b", B], 1),
    (["topic", "create", "x", "-c", "nosuch", "-b", B], 2),
    (["topic", "alter", TOPIC, "-c", "retention.ms=x", "-b", B], 1),
    (["topic", "add-partitions", TOPIC, "-p", "1", "-b", B], 1),
    (["topic", "delete", "nosuch", "--yes", "-b", B], 5), (["topic", "delete", TOPIC, "-b", B], 2),
    (["topic", "trim", TOPIC, "--before", "x", "-b", B], 2),
    (["consume", "nosuch", "-b", B], 5), (["produce", "no/such", "-b", B], 1),
    (["consume", TOPIC, "-g", "", "-b", B], 2), (["consume", TOPIC, "--instance", "i", "-b", B], 2),
    (["consume", TOPIC, "--no-commit", "-b", B], 2), (["group", "describe", 40000 * "g", "-b", B], 2),
    (["group", "describe", GROUP, "-b", B], 5), (["group", "reset", GROUP, "-b", B], 2),
    (["group", "delete", GROUP, "--yes", "-b", B], 5), (["group", "list", "--state", "x", "-b", B], 2),
    (["txn", "describe", GROUP, "-b", B], 5), (["txn", "abort", "-b", B], 2),
    (["config", "get", "topic", "nosuch", "-b", B], 5),
    (["config", "set", "topic", TOPIC, "retention.ms=x", "-b", B], 1),
    (["config", "get", "planet", "mars", "-b", B], 2),
    (["broker", "describe", "9", "-b", B], 5), (["broker", "decommission", "9", "--yes", "-b", B], 5),
    (["broker", "drain", "9", "--yes", "-b", B], 5), (["quorum", "remove-voter", "9", "--yes", "-b", B], 5),
    (["rack", "set", "a b", "-c", "{config}"], 2), (["rack", "import", "/nope", "-c", "{config}"], 5),
    (["leader", "elect", "--topic", "nosuch", "--yes", "-b", B], 5),
    (["config", "check", "/nope"], 5), (["start", "/nope"], 5), (["config", "check", "{bad}"], 2),
    (["start", "{bad}"], 2), (["start", "{config}", "--override", "x"], 2),
    (["dev", "--port", "99999"], 2), (["dev", "--data", "/proc/x"], 1), (["dev", "kill", "1", "--data", "/nope"], 5),
    (["dev", "--port", "65535", "--brokers", "3"], 2), (["dev", "--racks", "9x9"], 2),
    (["log", "dump", "/nope"], 5), (["log", "dump", "/nope.log"], 5), (["log", "verify", "/nope"], 5),
    (["log", "verify", "{config}"], 2), (["completion", "tcsh"], 2),
    (["store", "check", "/lake"], 2), (["store", "check", "s3://key:secret@lake"], 2),
    (["tier", "check"], 2), (["tier", "check", "-c", "/nope"], 5), (["tier", "status", TOPIC, "-b", B], 5),
    (["tier", "mount", "file:///", TOPIC, "-b", B], 1), (["tier", "mount", "file:///", TOPIC, "-p", "0"], 2),
    (["tier", "restore", "/lake"], 2), (["tier", "restore", "file://{folder}"], 5), (["tier", "verify", "-b", B], 5),
    (["storage"], 2), (["storage", "formt"], 2), (["storage", "info"], 2),
    (["storage", "info", "-c", "/nope"], 2), (["storage", "format", "-t", "x", "-c", "{bad}"], 2),
    (["storage", "format", "-t", CLUSTER_ID, "--standalone", "-c", "{config}"], 1),
    (["storage", "version-mapping", "-r", "9.9"], 1),
    (["storage", "feature-dependencies", "-f", "nosuch=1"], 1),
    *[([*path, *words, "-b", NOBODY, "--timeout", "2s"], 3) for path, (words, _) in WORKS.items()],
]


def filled(words, broker, bad):
    log = next((broker.data / "birds-0").glob("*.log"))
    return [w.format(broker=broker.server, config=broker.config, log=log, bad=bad, folder=broker.directory)
            for w in words]


def prepared(world):
    broker = world.broker()
    run(world, "topic", "create", TOPIC, "-p", 2, "-b", broker.server, code=0)
    run(world, "produce", TOPIC, "-b", broker.server, stdin="one\n", code=0)
    run(world, "consume", TOPIC, "-g", "g", "--from", "earliest", "-n", "1", "-b", broker.server, code=0)
    bad = world.folder / "bad.properties"
    bad.write_text("process.roles=broker\nnode.id=x\n")
    return broker, bad


def test_every_command_speaks_json(world):
    broker, bad = prepared(world)
    known = {*WORKS, *OFFLINE}
    for path, (words, code) in {**WORKS, **OFFLINE}.items():
        more = ["-b", broker.server] if path in WORKS else []
        got, out, err = run(world, *path, *filled(words, broker, bad), *more, "-o", "json", stdin="x\n")
        check_equal(got, code, f"{path}: exit code; {err}")
        if path in STREAMS:
            parsed = [json.loads(line) for line in out.splitlines()]
            check_equal([line["topic"] for line in parsed], [TOPIC], f"{path}: lines")
        else:
            parsed = json.loads(out)
            check(parsed.get("apiVersion") == "v1" and parsed.get("kind") or path[-1] == "snapshot",
                  f"{path}: {out[:200]}")
    elsewhere = {("log", "give-up"), ("log", "choose"), ("table", "accept"),
                 ("txn", "describe"), ("txn", "abort"), ("start",), ("storage", "format"), ("dev",),
                 *(("dev", verb) for verb in ("kill", "kill-rack", "pause", "resume", "start")),
                 *(("broker", verb) for verb in ("drain", "undrain", "decommission")),
                 ("rack", "set"), ("rack", "import"), ("quorum", "add-voter"),
                 ("quorum", "remove-voter"), ("maintenance", "begin"), ("tier", "restore"), ("tier", "verify"), ("tier", "mount"),
                 ("journal", "replay"), ("quorum", "recover")}
    missing = {p for p in leaves(world) if p not in known | elsewhere and p[0] not in OTHERS}
    check_equal(missing, set(), "commands that no table names")


# Commands with test files of their own.
OTHERS = {"mirror", "schema", "rebalance-rackaware", "reassign-partitions", "acl", "user", "quota", "token", "profile"}


def test_features_are_raised_after_an_upgrade(world):
    broker = world.broker(started=False).format("--standalone", "--release-version", "4.2").start()
    server = ["-b", broker.server]

    def level():
        listed = json.loads(run(world, "feature", "list", *server, "-o", "json", code=0))["items"]
        return next(item["level"] for item in listed if item["name"] == "metadata.version")
    check_equal(level(), 29, "the level of a cluster of 4.2")
    check_in("would upgrade metadata.version to 30 (4.3",
             run(world, "feature", "upgrade", "-r", "4.3", "--dry-run", *server, code=0))
    for words, code in ((["-r", "9.9"], 2), (["-f", "metadata.version=999", "--yes"], 1), (["-f", "x"], 2), ([], 2)):
        check_equal(run(world, "feature", "upgrade", *words, *server)[0], code, f"exit code of {words}")
    check_equal(level(), 29, "the level after a dry run and refusals")
    run(world, "feature", "upgrade", "--yes", *server, code=0)
    wait_for(lambda: level() == 33, "the newest level")
    check_in("nothing to upgrade", run(world, "feature", "upgrade", *server, code=0))


def test_ids_of_strangers_spoil_no_listing(world):
    """JSON has them whole; what a person reads moves no cursor and stays narrow."""
    broker = world.broker()
    run(world, "topic", "create", TOPIC, "-b", broker.server, code=0)
    run(world, "produce", TOPIC, "-b", broker.server, code=0, stdin="one\n")
    binary, long = os.fsdecode(b"b\x1b[2J\n\xff\xfe"), 3000 * "long" + "tail"  # the first is no UTF-8
    for group in (binary, long):
        run(world, "consume", TOPIC, "-g", group, "--from", "earliest", "-n", "1", "-b", broker.server, code=0)
    for words in (("list",), ("lag",), ("describe", binary, long, "--members"), ("delete", binary, long, "--yes")):
        if words[0] != "delete":
            text = run(world, "group", *words, "-b", broker.server, code=0)
            check_in("b\\x1b[2J\\x0a\ufffd\ufffd", text)
            check_in("tail", text)
            check("\x1b" not in text and max(map(len, text.splitlines())) < 300, f"{words}: {text[:2000]}")
        items = json.loads(run(world, "group", *words, "-o", "json", "-b", broker.server, code=0))["items"]
        check_equal({item["group"] for item in items}, {"b\x1b[2J\n\ufffd\ufffd", long}, f"{words}: groups")


def test_dry_runs_speak_json_and_change_nothing(world):
    broker, _ = prepared(world)
    for words in (["topic", "delete", TOPIC], ["topic", "trim", TOPIC, "--before", "latest"],
                  ["topic", "alter", TOPIC, "-c", "retention.ms=7"], ["group", "delete", "g"],
                  ["topic", "add-partitions", TOPIC, "-p", "9"],
                  ["config", "set", "topic", TOPIC, "retention.ms=7"],
                  ["group", "reset", "g", "--to-earliest", "--all-topics"]):
        before = run(world, "topic", "describe", TOPIC, "-b", broker.server, "-o", "json", code=0)
        out = run(world, *words, "--dry-run", "-b", broker.server, "-o", "json", code=0)
        check(json.loads(out)["items"], f"{words}: {out}")
        after = run(world, "topic", "describe", TOPIC, "-b", broker.server, "-o", "json", code=0)
        check_equal(after, before, f"{words}: the topic")
    check_in('"g"', run(world, "group", "list", "-b", broker.server, "-o", "json", code=0))


def test_every_failure_says_what_to_do(world):
    broker, bad = prepared(world)
    wrong = []
    for words, code in FAILS:
        words = filled(words, broker, bad)
        got, out, err = run(world, *words)
        line = " ".join(words)
        errors = [l for l in err.splitlines() if l.startswith("error: ")]
        fixes = [l for l in err.splitlines() if l.startswith("  fix: ") and len(l) > 9]
        if words and (got, len(errors), len(fixes)) != (code, 1, 1):
            wrong.append(f"{line}: exit {got}, wanted {code}: {err}")
        if not words:
            continue
        got, out, err = run(world, *words, "-o", "json")
        try:
            form = json.loads(err.splitlines()[-1])
            if (got, form["exitCode"]) != (code, code) or not form["error"] or not form["fix"]:
                wrong.append(f"{line} -o json: exit {got}: {err}")
        except (ValueError, KeyError, IndexError):
            if not (words[:2] == ["config", "check"] and json.loads(out)["items"]):
                wrong.append(f"{line} -o json: exit {got}, no JSON: {err}")
    check(not wrong, "\n".join(wrong))


def test_fixes_name_the_cure(world):
    broker, _ = prepared(world)
    run(world, "topic", "create", "kept", "-c", "cleanup.policy=compact", "-b", broker.server, code=0)
    run(world, "topic", "create", "a.b", "-b", broker.server, code=0)
    server = ["-b", broker.server]
    wrong = []
    for words, fix in (
            (["config", "get", "topic", TOPIC, "retention.ms", "retentoin.ms", *server],
             "Did you mean 'retention.ms'?"),
            (["config", "get", "broker", "1", "log.cleaner.thread", *server], "Did you mean 'log.cleaner.threads'?"),
            (["config", "set", "topic", TOPIC, "cleanup.policy=compcat", *server], "Did you mean 'compact'?"),
            (["topic", "alter", TOPIC, "-c", "retentoin.ms=5", *server], "Did you mean 'retention.ms'?"),
            (["topic", "create", "x", "-c", "retentoin.ms=5", *server], "Did you mean 'retention.ms'?"),
            (["topic", "create", "x", "-c", "preallocate=treu", *server], "Did you mean 'true'?"),
            (["config", "unset", "topic", TOPIC, "retention.msx", *server], "Did you mean 'retention.ms'?"),
            (["config", "unset", "broker", "all", "log.retention.m", *server], "Did you mean 'log.retention.ms'?"),
            (["topic", "alter", TOPIC, "--unset", "cleanup.polcy", *server], "Did you mean 'cleanup.policy'?"),
            (["config", "set", "broker", "1", "num.partitions=2", *server], "the config file of every node"),
            (["produce", "kept", *server], "Give every record a key"),
            (["dev", "--prot", "9"], "Did you mean '--port'?"),
            (["topic", "create", "a_b", *server], "in more than dots and underscores"),
            (["topic", "trim", "kept", "--before", "latest", "--yes", *server], "cleanup.policy=compact,delete"),
            (["dev", "--port", broker.port, "--override", "admin.listeners=none"], "choose another with --port"),
            (["dev", "--port", broker.port, "--brokers", "3"], "with --port"),
            (["dev", "--port", "0", "--override", "log.dirs=/proc/x"], "where directories can be created"),
            (["dev", "--port", "0", "--brokers", "3", "--override", "log.dirs=/x"], "Remove --override")):
        code, _, err = run(world, *words, stdin="no key\n")
        fixes = [line for line in err.splitlines() if line.startswith("  fix: ")]
        if not code or len(fixes) != 1 or fix not in fixes[0]:
            wrong.append(f"{words}: exit {code}, wanted '{fix}': {err}")
    check(not wrong, "\n".join(wrong))


def test_a_change_done_in_part_says_what_it_did(world):
    broker = world.broker()
    server = ["-b", broker.server]
    run(world, "topic", "create", "t", "-p", 4, *server, code=0)
    for partition, count in enumerate((3, 3, 1, 3)):
        run(world, "produce", "t", "-p", partition, *server, stdin=count * "x\n", code=0)
    code, out, err = run(world, "topic", "trim", "t", "--before", 2, "-y", *server, "-o", "json")
    check_equal(code, 1, f"exit code: {err}")
    check_equal({i["partition"]: i.get("startOffset") for i in json.loads(out)["items"]},
                {0: 2, 1: 2, 2: None, 3: 2}, "where partitions start")
    check_in("t-2: ", json.loads(err)["error"])
    code, out, err = run(world, "topic", "create", "n1", "t", "n2", *server)
    check_equal((code, out.count("created topic n")), (1, 2), f"topics created: {out}{err}")
    check_in("--if-not-exists", err)
    code, out, err = run(world, "topic", "create", "n3", "t", *server, "-o", "json")
    check_equal([(i["name"], "error" in i) for i in json.loads(out)["items"]], [("n3", False), ("t", True)], err)


def test_completion_asks_the_cluster(world):
    broker, _ = prepared(world)

    def complete(*words):
        return run(world, "__complete", "--", *words, code=0).split()
    server = ["-b", broker.server]
    check_equal(complete("config", "set", *server, "topic", TOPIC, "retention.m"), ["retention.ms="], "keys to set")
    check_equal(complete("config", "unset", *server, "topic", "bi"), [TOPIC], "names of topics")
    check_equal(complete("topic", "alter", *server, TOPIC, "--unset", "cleanup"), ["cleanup.policy"], "keys to unset")
    check_equal(complete("broker", "describe", *server, ""), ["1"], "ids of brokers")
    check_equal(complete("consume", *server, TOPIC, "-g", ""), ["g"], "names of groups")
    check_equal(complete("storage", "format", "--ign"), ["--ignore-formatted"], "flags of storage format")
    check_equal(complete("start", ""), [], "files are the shell's")


def test_records_find_room_in_batches(world):
    """Small ones, whose own overhead is most of the batch; and a topic that takes small batches only."""
    broker = world.broker()
    server = ["-b", broker.server]
    many = "".join(f"{i}\n" for i in range(200_000))
    topics = {"many": [], "packed": ["-c", "max.message.bytes=20000"], "small": ["-c", "max.message.bytes=20000"],
              "played": []}
    for topic, configs in topics.items():
        run(world, "topic", "create", topic, *configs, *server, code=0)
    run(world, "produce", "many", "-q", *server, stdin=many, code=0)
    run(world, "produce", "packed", "-q", "--compression", "zstd", *server, stdin=many, code=0)
    run(world, "produce", "small", "-q", "-H", "origin=here", *server, stdin=many, code=0)
    run(world, "shim", "kafka-console-producer.sh", "--bootstrap-server", broker.server, "--topic", "played",
        stdin=many, code=0)
    for topic in topics:
        check(run(world, "consume", topic, "-e", "-f", "%s\\n", *server, code=0) == many, f"{topic}: other records")
    # One that fits alone is not held back by those before it.
    large = "".join(size * "x" + "\n" for size in (400_000, 900_000, 5, 900_000))
    run(world, "topic", "create", "large", *server, code=0)
    run(world, "produce", "large", "-q", "--acks", "0", *server, stdin=large, code=0)
    check(run(world, "consume", "large", "-n", "4", "-f", "%s\\n", *server, code=0) == large, "large: other records")
    code, _, err = run(world, "produce", "small", "-q", *server, stdin=30_000 * "x")
    check_equal(code, 1, f"exit code for a record that is too large: {err}")
    check_in("max.message.bytes", err)


def test_start_and_dev_tell_where_they_listen(world):
    broker = world.broker(started=False)
    for words, kind in ((["dev", "--port", "0", "--data", world.folder / "dev"], "DevReady"),
                        (["start", broker.config], "NodeReady")):
        with subprocess.Popen([world.millrace, *map(str, words), "-o", "json"],
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                              preexec_fn=die_with_parent) as process:
            world.at_end(process.kill)
            text = ""

            def told():
                nonlocal text
                text += process.stdout.readline().decode()
                return text.rstrip().endswith("}") and "\n}" in text
            wait_for(told, "the lines of a node that is ready")
            form = json.loads(text[text.index("{"):])
            check_equal(form["kind"], kind, "kind")
            port = form["items"][0]["listeners"][0]["port"]
            run(world, "topic", "list", "-b", f"127.0.0.1:{port}", code=0)
            process.terminate()
            check_equal(process.wait(20), 0, "exit code")


def consumed_to(world, server, group):
    """What the group has committed of a topic with one partition; 0 for nothing."""
    code, out, _ = run(world, "group", "describe", group, *server, "-o", "json")
    items = json.loads(out)["items"] if code == 0 else []  # a group without commits may be none
    return max((p.get("committed") or 0 for item in items for p in item["partitions"]), default=0)


def test_what_is_not_written_is_not_committed(world):
    broker = world.broker()
    server = ["-b", broker.server]
    lines = [f"record {i} {60 * 'x'}" for i in range(5005)]
    run(world, "produce", TOPIC, "-q", *server, stdin="\n".join(lines) + "\n", code=0)
    consume = [world.millrace, "consume", TOPIC, "-f", "%v\\n", *server]
    for more in ([], ["-g", "full"]):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([*consume, "-e", *more], stdout=full, stderr=subprocess.PIPE, timeout=60, check=False)
        check_equal(done.returncode, 1, "exit code on a full disk")
        check_in("No space left on device", done.stderr.decode())
    check_equal(consumed_to(world, server, "full"), 0, "committed without being written")
    for group in ([], ["-g", "head"]):  # without -e it would go on for ever
        with subprocess.Popen([*consume, *group], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              preexec_fn=die_with_parent) as process:
            check_equal(process.stdout.readline().decode().rstrip(), lines[0], "first line")
            process.stdout.close()
            check_equal((process.wait(60), b"error" in process.stderr.read()), (141, False), "a closed pipe")
    committed = consumed_to(world, server, "head")
    check(committed < len(lines), f"committed {committed} of {len(lines)} behind a closed pipe")
    rest = run(world, "consume", TOPIC, "-g", "head", "-e", "-f", "%v\\n", *server, code=0).splitlines()
    check_equal(rest, lines[committed:], "what the next member of the group reads")


def test_an_offset_in_partitions_of_different_lengths(world):
    server = ["-b", world.broker().server]
    run(world, "topic", "create", TOPIC, "-p", "3", *server, code=0)
    run(world, "produce", TOPIC, "-p", "0", *server, stdin="a\nb\nc\nd\n", code=0)
    run(world, "produce", TOPIC, "-p", "1", *server, stdin="e\n", code=0)
    consume = ["consume", TOPIC, "-f", "%v\\n", *server]
    check_equal(sorted(run(world, *consume, "--to", "2", code=0).split()), ["a", "b", "e"], "--to 2")
    check_equal(run(world, *consume, "--from", "2", "-e", code=0).split(), ["c", "d"], "--from 2")


def test_pipes_that_close_early(world):
    """All records fit the pipe, and nobody knows which of them were read."""
    server = ["-b", world.broker().server]
    run(world, "produce", TOPIC, *server, stdin="a\nb\nc\n", code=0)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([world.millrace, "consume", TOPIC, "-g", "head", *server], **pipes,
                          preexec_fn=die_with_parent) as process:
        process.stdout.readline()
        process.stdout.close()
        check_equal(process.wait(60), 141, "exit code of consume")
    check_equal(consumed_to(world, server, "head"), 0, "committed behind a closed pipe")
    with subprocess.Popen([world.millrace, "produce", TOPIC, *server], **pipes, preexec_fn=die_with_parent) as process:
        process.stdout.close()
        process.stdin.write(b"x\n")
        process.stdin.close()
        check_in("stopped after at least 1 record", process.stderr.read().decode())


def test_produce_goes_on_after_a_restart(world):
    broker = world.broker()
    with subprocess.Popen([world.millrace, "produce", TOPIC, "-b", broker.server], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, preexec_fn=die_with_parent) as process:
        for offset, restarts in ((0, True), (1, False)):
            process.stdin.write(b"x\n")
            process.stdin.flush()
            check_equal(process.stdout.readline().decode(), f"{TOPIC}-0 @ {offset}\n", "a record")
            if restarts:
                broker.stop()
                broker.start()
        process.stdin.close()
        check_equal(process.wait(30), 0, "exit code")


def test_produce_waits_for_a_partition_that_takes_nothing(world):
    """A full disk is over one day, or another replica leads: Java's producer waits for that, too."""
    port = free_ports(1)[0]
    broker = world.broker(**{"admin.listeners": f"http://127.0.0.1:{port}"})
    server = ["-b", broker.server]

    def restart(least_free):
        broker.stop()
        broker.settings["log.dir.min.free.bytes"] = least_free
        broker.write_config()
        broker.start()

    run(world, "topic", "create", TOPIC, *server, code=0)
    restart(1 << 60)
    code, _, err = run(world, "produce", TOPIC, "--timeout", "2s", *server, stdin="x\n")
    check_equal((code, "The leader's disk is full" in err), (1, True), err)

    def refused():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as page:
            found = re.search(rf'failedproducerequests_total{{topic="{TOPIC}"}} (\d+)', page.read().decode())
        return int(found[1]) if found else 0

    before = refused()
    with subprocess.Popen([world.millrace, "produce", TOPIC, "--timeout", "60s", *server], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, preexec_fn=die_with_parent) as process:
        process.stdin.write(b"y\n")
        process.stdin.close()
        wait_for(lambda: refused() > before, "a refused attempt")
        # A retry that reaches the broker as it stops has an unknown outcome, which ends the command.
        process.send_signal(signal.SIGSTOP)
        try:
            restart(0)
        finally:
            process.send_signal(signal.SIGCONT)
        check_equal((process.stdout.read().decode(), process.wait(60)), (f"{TOPIC}-0 @ 0\n", 0), "the record")


def answers_once(broker):
    """A broker that stops while it is asked: the first request (ApiVersions) of a connection is answered."""
    listener = socket.create_server(("127.0.0.1", 0))

    def frame(peer):
        head = peer.recv(4, socket.MSG_WAITALL)
        return head + peer.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL)

    def serve():
        while True:
            client, _ = listener.accept()
            with client, socket.create_connection(("127.0.0.1", broker.port)) as real:
                real.sendall(frame(client))
                client.sendall(frame(real))
                frame(client)

    threading.Thread(target=serve, daemon=True).start()
    return f"127.0.0.1:{listener.getsockname()[1]}"


def test_a_broker_that_stops_is_not_the_cluster(world):
    broker = world.broker()
    stopping = answers_once(broker)
    # Any bootstrap server may be the one that restarts.
    run(world, "topic", "list", "-b", f"{stopping},{broker.server}", code=0)
    code, _, err = run(world, "topic", "create", TOPIC, "-b", stopping)
    check_equal((code, "before it responded" in err, "TLS" in err), (3, True, False), err)


def test_records_as_people_type_them(world):
    broker = world.broker()
    server = ["-b", broker.server]
    file = world.folder / "lines.txt"
    file.write_bytes(b"\xef\xbb\xbfa\t1\r\nb\t2\r\n")  # as Windows' editors save text
    run(world, "produce", TOPIC, "-k", "\\t", "--file", file, *server, code=0)
    run(world, "produce", TOPIC, "--key", "c", "-H", "h=x", *server, stdin="3\n", code=0)
    shown = ["consume", TOPIC, "-e", "-f", "%k=%v %h\\n", *server]
    check_equal(run(world, *shown, code=0), "a=1 \nb=2 \nc=3 h=x\n", "records")
    check_equal(run(world, *shown, "--from", "-2", "--to", "2", code=0), "b=2 \n", "--from -2 --to 2")
    check_equal(run(world, *shown, "--from", "10m", code=0).count("\n"), 3, "records of ten minutes")
    check_equal(run(world, *shown, "--from", "2020-01-01", "--to", "2020-01-02", code=0), "", "records of 2020")
    for more in ([], ["-g", "patient"]):  # neither has an end by itself
        run(world, "consume", TOPIC, "--timeout", "200ms", *more, *server, code=0)
        code, _, err = run(world, "consume", TOPIC, "--timeout", "1s", "-n", "9", *more, *server)
        check_equal((code, "records of 9, then none" in err), (1, True), err)
    code, _, err = run(world, *shown, "--from", "10:00")  # meant for a time, it read all there is
    check_equal((code, "offset 0 of partition 10, which is not being consumed" in err), (2, True), err)
    copied = run(world, "consume", TOPIC, "-e", "-o", "json", *server, code=0)
    run(world, "produce", "copy", "--json", *server, stdin=copied, code=0)
    again = run(world, "consume", "copy", "-e", "-o", "json", *server, code=0)
    check_equal(again.replace('"copy"', f'"{TOPIC}"'), copied, "records that went through JSON")
    code, _, err = run(world, "produce", "copy", "--json", *server, stdin='{"value":"v"}\nv\n')
    check_equal((code, "line 2 is not a valid record" in err), (2, True), err)
    _, _, err = run(world, "produce", "copy", "--json", *server, stdin='[{"value":"v"},\n{"value":"w"}]\n')
    check_in("jq -c '.[]'", err)
    run(world, "topic", "alter", TOPIC, "-c", "retention.ms=7d", *server, code=0)
    run(world, "topic", "create", "units", "-c", "segment.bytes=64MiB", *server, code=0)
    run(world, "config", "set", "topic", "units", "retention.bytes=1GiB", *server, code=0)
    values = run(world, "config", "get", "topic", "units", *server, code=0)
    check("67108864" in values and "1073741824" in values, values)
    check_in("604800000", run(world, "config", "get", "topic", TOPIC, *server, code=0))


def test_every_help_fits_and_has_examples(world):
    for path in [(), *leaves(world)]:
        text = run(world, *path, "--help", code=0)
        check(max(map(len, text.splitlines())) <= 80, f"{path}: a line is wider than 80 columns\n{text}")
        check_in("\nExamples:\n  ", text, f"help of {path}")


def dev_cluster(world, folder, *more):
    """A cluster whose temporary files are in `folder`; returns the process and its directory."""
    folder.mkdir(exist_ok=True)
    process = subprocess.Popen([world.millrace, "dev", "--brokers", "2", "--port", "0", "-o", "json", *more],
                               stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True,
                               env={**os.environ, "TMPDIR": str(folder)}, preexec_fn=die_with_parent)
    world.at_end(process.kill)
    text = ""
    while not text.rstrip().endswith("]\n}"):
        line = process.stdout.readline().decode()
        check(line, f"the cluster ended: {text}")
        text += line
    return process, json.loads(text)["items"]


def test_dev_commands_reach_the_cluster_that_is_meant(world):
    folder = world.folder / "tmp"
    here = {"env": {**os.environ, "TMPDIR": str(folder)}}
    kill = [world.millrace, "dev", "pause", "1002"]
    folder.mkdir()
    with subprocess.Popen([world.millrace, "dev", "--brokers", "2", "--port", "0"], stdout=subprocess.PIPE,
                          preexec_fn=die_with_parent, **here) as process:  # as a person starts it
        hint = next(line for line in process.stdout if b"dev kill" in line).decode().split()
        command([world.millrace, *hint[1:]], **here)
        process.terminate()
    first, nodes = dev_cluster(world, folder)
    command(kill, **here)
    command([world.millrace, "dev", "resume", "1002"], **here)
    second, others = dev_cluster(world, folder)
    code, _, err = command(kill, code=None, **here)
    check_equal(code, 2, f"exit code with two clusters: {err}")
    for items in (nodes, others):
        directory = str(pathlib.Path(items[0]["data"]).parent)
        check_in(f"--data {directory}", err)
        command([*kill, "--data", directory], **here)
    # A closed terminal ends the nodes, a paused one too, and takes the temporary data along.
    for process, items in ((first, nodes), (second, others)):
        process.send_signal(signal.SIGHUP)
        check_equal(process.wait(60), 0, "exit code after SIGHUP")
        check(not pathlib.Path(items[0]["data"]).exists(), "temporary data is left")
    code, _, err = command(kill, code=None, **here)
    check_equal((code, "no dev cluster is running" in err), (5, True), err)


if __name__ == "__main__":
    main()
