#!/usr/bin/env python3
# tests/interop/0187_commands_agree.py: dry runs, lists of brokers, verdicts and advice agree with each other.
"""Advised commands are pasted into a shell. They must bring their own connection options."""

import json
import os
import pathlib
import random
import re
import struct

from cluster import PASSWORD, SECONDS
from harness import check, check_equal, check_in, command, long_only, main, wait_for
from http_api import Api

import plans
import wire
from plans import PLAN, PLAN_TOPIC, SLOW, TOPIC

RACKS = {1: "FD0UD0", 2: "FD1UD1", 3: "FD2UD2", 4: "FD0UD1", 5: "FD1UD2"}
FAILED, DENIED, CONFLICT, PENDING = 1, 4, 6, 11
UNREGISTER_BROKER = 64
# The disk of the machine may be nearly full.
ANY_DISK = ("--disk-high-water", "1")


def run(cluster, *words):
    """Returns the exit code and all output."""
    code, out, error = cluster.run(*words, code=None, cwd=cluster.world.folder)
    return code, out + error


def paste(cluster, text, start, *more):
    """Runs the command in `text` that begins with `start`. Returns its output."""
    found = re.search(rf"millrace {start}.*?(?=$|; |`|  )", text, re.MULTILINE)
    check(found and " -b 127.0.0.1:" in found[0], f"no command {start} with the address in:\n{text}")
    path = f"{pathlib.Path(cluster.world.millrace).parent}:{os.environ['PATH']}"
    line = " ".join([found[0], "--timeout 60s", *more])
    return command(["sh", "-c", line], timeout=SECONDS, cwd=cluster.world.folder, env=os.environ | {"PATH": path})


def violations(cluster):
    """What `rebalance-rackaware --check` finds."""
    cluster.wait_until_all_in_sync()
    words = ("rebalance-rackaware", "--check", *ANY_DISK, "-o", "json")
    code, out, error = cluster.run(*words, code=None, cwd=cluster.world.folder)
    check(code in (0, PENDING), f"--check: exit {code}\n{error}")
    return json.loads(out)["summary"]["violations_before"]


def check_counts(cluster, *words):
    """The dry run of a command says what --check says before and after the real run."""
    dry = cluster.json(*words, "--dry-run")
    said = dry["items"][0]["plan"]["summary"] if dry["kind"] == "Drain" else dry
    before = violations(cluster)
    cluster.run(*words, "--yes")
    check_equal((said["violations_before"], said["violations_after"]), (before, violations(cluster)), str(words))
    return said


def check_same_refusal(cluster, code, part, *words):
    """Returns the real run's output."""
    for option in ("--dry-run", "--yes"):
        found, text = run(cluster, *words, option)
        check_equal(found, code, f"the exit code of {words} {option}\n{text}")
        check_in(part, text)
    return text


def apply(cluster, assignment, *options):
    return [word for word in plans.apply(cluster, assignment, *options) if word != "--yes"]


def kill(cluster, number):
    cluster.nodes[number].kill()
    wait_for(lambda: number not in cluster.unfenced(), "the broker to be fenced", SECONDS)


def test_dry_runs(world):
    cluster = plans.start(world, 4, RACKS)
    plans.fill(cluster, [[1, 2], [2, 3]])
    said = check_counts(cluster, *apply(cluster, [[1, 4], [2, 3]]))
    check_equal(said["loses_separation"], [{"topic": TOPIC, "partition": 0}], "partitions in one fault domain")
    draw = random.Random(1)
    for _ in range(2):
        check_counts(cluster, *apply(cluster, [draw.sample(range(1, 5), 2) for _ in range(2)]))
    check_counts(cluster, PLAN, "rollback")
    cluster.run(*plans.apply(cluster, [[1, 3], [2, 4]]))
    check_counts(cluster, "broker", "drain", 3, *ANY_DISK)
    drain = plans.newest(cluster)["id"]

    onto_drained = apply(cluster, [[3, 1]])
    code, text = run(cluster, *onto_drained, "--dry-run")
    check(code == FAILED and "broker 3 is cordoned" in text, text)
    check_counts(cluster, PLAN, "rollback", drain)

    # Another plan is in the way. A refused command changes nothing.
    cluster.run("broker", "drain", 4, "--yes", *ANY_DISK)
    drain = plans.newest(cluster)["id"]
    cluster.run(*plans.apply(cluster, [[1, 2]], "--throttle", SLOW, "--detach"))
    plans.wait_until_moving(cluster)
    check_same_refusal(cluster, CONFLICT, "is already being run", *apply(cluster, [[2, 3]]))
    check_same_refusal(cluster, CONFLICT, "is already being run", "broker", "drain", 1, *ANY_DISK)
    text = check_same_refusal(cluster, CONFLICT, "is already being run", PLAN, "rollback", drain)
    check_equal(cluster.items("broker", "describe", 4)[0]["drain"], "drained", "after a refused rollback")
    check_in("cannot start now", run(cluster, "rebalance-rackaware", "--away-from", 1, *ANY_DISK)[1])
    status, answer, _ = Api(cluster.admin_ports[1]).ask("POST", "/brokers/1/drain", {"dryRun": True})
    check(status == 409 and " -b " not in answer["fix"], f"the dry run of the HTTP API: {status} {answer}")
    paste(cluster, text, f"{PLAN} cancel")
    cluster.run("broker", "drain", 1, "--dry-run", *ANY_DISK)


def check_listed(cluster, number, word, fields):
    """Every list of brokers shows the word, and has the fields in its JSON."""

    def of_broker(rows):
        (row,) = (row for row in rows if row.get("id", row.get("broker")) == number)
        return {key: row[key] for key in fields}

    wait_for(lambda: of_broker(cluster.items("broker", "list")) == fields, f"broker {number} as {word}", SECONDS)
    for words in ("broker list", f"broker describe {number}", "rack list", "cluster", "cluster heat", "health"):
        check_in(word, run(cluster, *words.split())[1].lower(), words)
    check_equal(of_broker(cluster.items("rack", "list")), fields, "rack list")
    check_equal(of_broker(cluster.items("cluster")[0]["brokers"]), fields, "cluster")
    sample = json.loads(cluster.run("top", "-n", 1, "-o", "json").splitlines()[0])
    check_equal(of_broker(sample["brokers"]), fields, "top")
    api = Api(cluster.admin_ports[1], "alice", PASSWORD)
    check_equal(of_broker(api.ask("GET", "/brokers")[1]["items"]), fields, "the HTTP API")


def test_advice_on_a_damaged_cluster(world):
    cluster = plans.start(world, 5, RACKS, acls=True, super_users="User:ANONYMOUS;User:alice")
    plans.fill(cluster, [[4, 3], [5, 1], [3, 2]])

    def advice(*words):
        _, out, error = cluster.as_alice(*words, "--timeout", "60s", cwd=world.folder)
        return out + error

    cluster.run("maintenance", "begin", 4)
    check_listed(cluster, 4, "maintenance", {"maintenance": True, "drain": None})
    check_equal(cluster.items("health")[0]["brokersInMaintenance"], [4], "health")
    check("leader elect" not in advice("doctor"), advice("doctor"))
    text = advice("maintenance", "begin", 3, "--dry-run")
    check_in("add --force", text)
    cluster.run("maintenance", "begin", 3, "--dry-run", "--force")
    cluster.nodes[4].stop()
    wait_for(lambda: 4 not in cluster.unfenced(), "the broker to be fenced", SECONDS)
    for words in (("doctor",), ("broker", "drain", 4), ("rebalance-rackaware",)):
        check("--dead" not in advice(*words), advice(*words))
    cluster.start(4)
    paste(cluster, text, "maintenance end")

    # The drain of one broker speaks of another that is down.
    kill(cluster, 5)
    text = advice("broker", "drain", 2, "--dry-run", *ANY_DISK)
    for words in (("doctor",), ("broker", "drain", 5), ("broker", "decommission", 5), ("rebalance-rackaware",)):
        paste(cluster, advice(*words), "broker drain 5", "--dry-run", *ANY_DISK)
    text = paste(cluster, text, "broker drain 5", "--yes", *ANY_DISK)
    check("--dead" not in text, text)
    paste(cluster, text, "broker decommission", "--yes")
    cluster.wait_until_all_in_sync()

    text = advice("rebalance-rackaware", "--away-from", 2, *ANY_DISK)
    paste(cluster, text, "broker drain 2", "--yes", "--detach", "--throttle", SLOW, *ANY_DISK)
    check_listed(cluster, 2, "draining", {"maintenance": False, "drain": "draining"})
    paste(cluster, advice("broker", "decommission", 2), f"{PLAN} status")
    paste(cluster, advice(PLAN, "status"), f"{PLAN} throttle")
    check_listed(cluster, 2, "drained", {"maintenance": False, "drain": "drained"})
    plans.wait_for_state(cluster, plans.newest(cluster)["id"], "done")
    text = paste(cluster, advice("doctor"), "broker undrain")
    paste(cluster, paste(cluster, text, "rebalance-rackaware --balance", *ANY_DISK), "rebalance-rackaware --execute")
    cluster.wait_until_all_in_sync()
    text = advice("rebalance-rackaware", "--topics", TOPIC, "--replication-factor", 1, *ANY_DISK)
    paste(cluster, text, f"{PLAN} apply", "--yes")


@long_only
def test_advice_on_unregistered_brokers(world):
    cluster = plans.start(world, 4, RACKS)
    cluster.create(TOPIC, replicas=[[1, 3], [2, 4]])
    for number in (3, 4):
        kill(cluster, number)
        with wire.Connection(cluster.nodes[1].port, SECONDS) as connection:
            connection.ask(UNREGISTER_BROKER, 0, struct.pack(">ib", number, 0), header=2)
    wait_for(lambda: [row["id"] for row in cluster.items("broker", "list")] == [1, 2], "two brokers", SECONDS)
    text = paste(cluster, run(cluster, "doctor")[1], "rebalance-rackaware --dead", *ANY_DISK)
    cluster.run("broker", "drain", 3, "--dead", "--dry-run", *ANY_DISK)
    paste(cluster, text, "rebalance-rackaware --execute")
    plans.wait_for_assignment(cluster, [[1, 2], [1, 2]])


def test_a_user_who_sees_one_prefix(world):
    cluster = plans.start(world, 3, RACKS, acls=True)
    cluster.create("mine-a", replicas=[[1, 2]])
    cluster.create("theirs", replicas=[[3]])
    acls = []

    def grant(*words):
        cluster.run("acl", "add", *words)
        acls.append(words)
        cluster.wait_for_acls(len(acls))

    def alice(*words):
        code, out, error = cluster.as_alice(*words, "--timeout", "60s", cwd=world.folder)
        return code, out + error

    grant("alice", "all", "topic:mine-*")
    grant("alice", "describe", "cluster")
    check(None is json.loads(alice("broker", "list", "-o", "json")[1])["items"][0]["maintenance"], "maintenance")
    for words in ("cluster", "health", "doctor", "rebalance-rackaware --check", "broker list"):
        check_in("topics on which the user lacks DESCRIBE", alice(*words.split())[1], words)
    check_equal(json.loads(alice("rebalance-rackaware", "-o", "json")[1])["unknown"], ["topics"], "the plan")
    rows = json.loads(alice("doctor", "-o", "json")[1])["items"]
    check("ok" not in [row["state"] for row in rows if row["check"] == "loss of a domain"], str(rows))

    # The dry run names each ACL that the real run needs.
    for _ in range(8):
        code, text = alice("broker", "drain", 3, "--dry-run", *ANY_DISK)
        if code != DENIED:
            break
        check_equal(alice("broker", "drain", 3, "--yes", *ANY_DISK)[0], DENIED, "the real run")
        grant(*re.search(r"millrace acl add (.*)", text)[1].split())
    check(code == 0 and any(PLAN_TOPIC in words[-1] for words in acls), f"{acls}\n{text}")
    code, text = alice("broker", "drain", 3, "--yes", *ANY_DISK)
    check(code == 0 and "may not be empty" in text and "decommission" not in text, text)
    code, text = alice("maintenance", "begin", 3, "--dry-run")
    check(code == DENIED and "acl add User:alice describe 'topic:*'" in text, text)

    grant("alice", "describe", "topic:*")
    check("lacks DESCRIBE\n" not in alice("rebalance-rackaware", "--check")[1], "a user who sees all topics")
    grant("alice", "describe", "topic:the*", "--deny")
    check_in("topics", json.loads(alice("health", "-o", "json")[1])["items"][0]["unknown"], "with a DENY rule")


if __name__ == "__main__":
    main()
