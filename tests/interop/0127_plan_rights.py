#!/usr/bin/env python3
# tests/interop/0127_plan_rights.py: who may make the cluster run a plan, and when the command runs it.
"""MILLRACE_BEFORE_PLANS names a release whose brokers run no plans, such as 449113b, for a mixed cluster."""

import json
import os
import signal

from cluster import CONTROLLER_ID, SECONDS, Program
from harness import check, check_equal, check_in, command, long_only, main, skip, wait_for

import plans
from plans import FAST, PLAN, PLAN_TOPIC, SLOW, TOPIC, ended

RACKS = {1: "a", 2: "b"}
REFUSAL = "cannot be altered by clients"
BY_COMMAND = "this command runs it"


def allow(cluster, user, operations, resource, *options):
    cluster.run("acl", "add", user, operations, resource, *options)
    # Brokers apply metadata records in order.
    cluster.acls_added = getattr(cluster, "acls_added", 0) + 1
    cluster.configure(balancer_delay_ms=1000 + cluster.acls_added)


def store_plan_as_alice(cluster, to):
    """Writes the records of a running plan to the topic, and submits nothing."""
    name = "r-20000101-000000-0000000"
    moves = [{"topic": TOPIC, "partition": 1, "from": [1], "to": to, "bytes": 0, "wave": 0}]
    state = {
        "version": 1,
        "id": name,
        "state": "running",
        "by": "alice",
        "driver": f"broker {cluster.leader(PLAN_TOPIC)}",
    }
    state |= dict.fromkeys(("created_ms", "beat_ms", "wave_started_ms", "throttle", "throttle_set", "wave"), 0)
    state |= {"undo_of": "", "note": "", "revision": 1, "writer": "alice"}
    path = cluster.world.folder / "records"
    path.write_text(f"{name}/moves/0|{json.dumps(moves)}\n{name}|{json.dumps(state)}\n")
    code, _, error = cluster.as_alice("produce", PLAN_TOPIC, "-k", "|", "--file", path)
    check_equal(code, 0, f"writing to the plan topic\n{error}")
    return name


def test_acls(world):
    """Nodes and commands are ANONYMOUS. Everybody may use topics, which have no ACLs."""
    cluster = plans.start(world, 2, RACKS, acls=True, super_users=None, allow_everyone_if_no_acl_found="true")
    plans.fill(cluster, [[1], [1]])
    allow(cluster, "ANONYMOUS", "all", "cluster")
    allow(cluster, "alice", "describe,describe-configs,alter-configs", "cluster")
    cluster.run(*plans.apply(cluster, [[2]]))

    name = store_plan_as_alice(cluster, [2])
    check_equal(plans.by_id(cluster)[name]["driven"], False, "whether anybody runs the plan")
    code, _, error = cluster.as_alice("config", "set", "broker", "all", "plan.authorization={}")
    check(code != 0 and REFUSAL in error, f"a client wrote the grant\n{error}")
    code, _, error = cluster.as_alice(PLAN, "resume", name)
    check_equal(code, 1, f"the exit code of resume without Alter\n{error}")
    check_in("User:alice lacks ALTER on the cluster", error)
    check_equal(cluster.assignment(TOPIC), {0: [2], 1: [1]}, "the assignment after an unauthorized plan")

    # Only the first plan needs Create on the plan topic.
    allow(cluster, "alice", "alter", "cluster")
    cluster.run("acl", "add", "ANONYMOUS", "all", f"topic:{PLAN_TOPIC}")
    allow(cluster, "alice", "read,write", f"topic:{PLAN_TOPIC}")
    code, _, error = cluster.as_alice(*plans.apply(cluster, [[1]], "--detach"))
    check(code == 0 and BY_COMMAND not in error, f"the cluster did not take alice's plan\n{error}")
    plan = plans.wait_for_state(cluster, plans.newest(cluster)["id"], "done")
    check_equal((plan["by"], plan["principal"]), ("User:alice", "User:alice"), "who started the plan")
    plans.wait_until_clean(cluster)

    # The nodes may not reassign, so the command drives the plan, and SIGTERM pauses it.
    allow(cluster, "ANONYMOUS", "alter", "cluster", "--deny")
    as_alice = ("--command-config", world.folder / "alice.properties")
    servers = ",".join(f"127.0.0.1:{cluster.user_ports[number]}" for number in cluster.nodes)
    process = plans.begin(
        cluster, *plans.apply(cluster, [[2]], "--throttle", SLOW, "--detach", *as_alice), servers=servers
    )
    plans.wait_until_moving(cluster, process)
    check("plan.authorization" not in plans.leftovers(cluster), "a grant for a plan that the command runs")
    process.send_signal(signal.SIGTERM)
    check_in(BY_COMMAND, ended(process, 130))
    check_equal(plans.newest(cluster)["state"], "paused", "the plan after SIGTERM")
    plans.wait_for_assignment(cluster, [[1], [1]])

    # A killed command leaves its throttles. Any command changes them, and resume completes the plan.
    process = plans.begin(cluster, PLAN, "resume", *as_alice, servers=servers)
    plans.wait_until_moving(cluster, process)
    process.kill()
    process.wait()
    check_equal(cluster.as_alice(PLAN, "throttle", FAST)[0], 0, "the exit code of throttle")
    plans.wait_for_assignment(cluster, [[2], [1]])
    check_equal(plans.newest(cluster)["state"], "running", "the plan of a killed command")
    plans.wait_until_clean(cluster)  # by the leader of the plan topic
    check_equal(cluster.as_alice(PLAN, "resume")[0], 0, "the exit code of resume")
    check_equal(plans.newest(cluster)["state"], "done", "the resumed plan")
    plans.wait_until_clean(cluster)


def restart_as(cluster, number, path):
    cluster.restart(number, Program(path=path))
    cluster.run("health", "--wait", "60s", "--brokers", 2)


@long_only
def test_an_earlier_release(world):
    released = os.environ.get("MILLRACE_BEFORE_PLANS") or skip("MILLRACE_BEFORE_PLANS names no earlier release")
    cluster = plans.start(world, 2, RACKS)
    here, there = [[1], [1]], [[2], [2]]
    plans.fill(cluster, here)

    def old(*words):
        return command([released, PLAN, *words, "-b", cluster.nodes[1].server], timeout=SECONDS)

    # The earlier command controls a plan that the cluster runs, and runs plans itself.
    cluster.run(*plans.apply(cluster, there, "--throttle", SLOW, "--detach"))
    plan = plans.newest(cluster)["id"]
    plans.wait_until_moving(cluster)
    check_in("running", old("list"))
    check_in("pauses when wave 1", old("pause"))
    old("throttle", FAST)
    plans.wait_for_state(cluster, plan, "paused")
    old("resume")
    plans.wait_for_assignment(cluster, there)
    cluster.run(*plans.apply(cluster, here, "--throttle", SLOW, "--detach"))
    plans.wait_until_moving(cluster)
    check_in("is cancelled", old("cancel"))
    plans.wait_for_assignment(cluster, there)
    plans.wait_until_clean(cluster)

    # An earlier controller does not protect the grant.
    restart_as(cluster, CONTROLLER_ID, released)
    check_in("the active controller is", ended(plans.begin(cluster, *plans.apply(cluster, here)), 0))
    plans.wait_for_assignment(cluster, here)
    restart_as(cluster, CONTROLLER_ID, world.millrace)

    # Earlier brokers lead the plan topic in the middle of a plan: the following command takes it.
    process = plans.begin(cluster, *plans.apply(cluster, there, "--throttle", SLOW))
    plans.wait_until_moving(cluster, process)
    for number in cluster.nodes:
        restart_as(cluster, number, released)
    # It keeps its own moves, although somebody has replaced the stored ones.
    moves = [{"topic": TOPIC, "partition": 0, "from": [1], "to": [1, 2], "bytes": 0, "wave": 0}]
    cluster.run("produce", PLAN_TOPIC, "-k", "|", stdin=f"{plans.newest(cluster)['id']}/moves/0|{json.dumps(moves)}\n")
    cluster.run(PLAN, "throttle", FAST)
    check_in("no broker has continued the plan", ended(process, 0))
    plans.wait_for_assignment(cluster, there)

    # They forward a client's grant, which the controller refuses.
    script = [world.millrace, "shim", "kafka-configs.sh", "--bootstrap-server", cluster.nodes[1].server]
    change = ["--alter", "--broker-defaults", "--add-config", "plan.authorization=x"]
    code, _, error = command([*script, *change], code=None)
    check(code != 0 and REFUSAL in error, f"a forwarded request wrote the grant\n{error}")
    check_in(BY_COMMAND, ended(plans.begin(cluster, *plans.apply(cluster, here, "--detach")), 0))
    wait_for(lambda: plans.newest(cluster)["state"] == "done", "the plan that the command ran", SECONDS)


if __name__ == "__main__":
    main()
