#!/usr/bin/env python3
# tests/interop/0128_balancer.py: a cluster that fills new brokers, replaces lost ones and relieves full disks.
"""No command in this file moves a replica. 0129 covers what users do to the balancer and its plans."""

import os

from cluster import CONTROLLER_ID, SECONDS
from harness import check, check_equal, check_in, command, main, skip, wait_for

import balancer
import plans
import wire
from balancer import Load
from plans import PLAN_TOPIC

TOPIC, PARTITIONS = "orders", 12
RACKS = {1: "a", 2: "b", 3: "c", 4: "d", 5: "c"}
SLOW, FAST, LONG = 1024, 100_000_000, 3_600_000


def check_separated(cluster):
    for index, replicas in cluster.assignment(TOPIC).items():
        check_equal(len({RACKS[number] for number in replicas}), 3, f"racks of partition {index} on {replicas}")


def check_nothing_to_do(cluster):
    balancer.wait_for_state(cluster, "balanced", broker=1, mode="continuous")
    # That decision may be older than the topic. The next ones wait until its traffic is measured.
    wait_for(lambda: balancer.metrics(cluster, 1)['state{state="balanced"}'] == 1, "the state in the metrics", SECONDS)
    check(PLAN_TOPIC not in cluster.topics(), "a cluster with nothing to do has a plan topic")
    check_equal(balancer.metrics(cluster, 2), {'responsible{mode="continuous"}': 0}, "the metrics of another broker")


def check_advice(cluster):
    before = cluster.assignment(TOPIC)
    cluster.configure(balancer_mode="advise")
    cluster.add(4, 5)
    wait_for(lambda: balancer.status(cluster)["stableForMs"] > 1000, "twice the balancer's delay", SECONDS)
    advice = balancer.wait_for_state(cluster, "advice", goal="replicas")["advice"]
    check_equal({4, 5} - {number for move in advice["moves"] for number in move["to"]}, set(), "brokers left empty")
    check(all(move["bytes"] >= 128_000 for move in advice["moves"]), f"the sizes are missing: {advice}")

    def text_and_json_agree():
        """The advice is computed anew every second, from sizes that the producer changes."""
        count = balancer.wait_for_state(cluster, "advice", goal="replicas")["advice"]["count"]
        return f"The plan would change {count} partitions" in cluster.run("balancer", "status")

    wait_for(text_and_json_agree, "the text of the status to have the advice's count", SECONDS)
    check_equal(cluster.assignment(TOPIC), before, "the assignment in the mode advise")
    check_equal(plans.by_id(cluster), {}, "plans in the mode advise")


def check_filling(cluster, load):
    """The responsible broker restarts while the throttle holds the plan back."""
    cluster.configure(balancer_mode="continuous", balancer_throttle_max_rate=SLOW)
    status = balancer.wait_for_state(cluster, "moving", goal="replicas")
    plan, responsible = status["plan"]["id"], status["broker"]
    check_equal(status["plan"]["throttle"], SLOW, "the throttle")
    wait_for(lambda: balancer.counts(cluster, TOPIC)[4] > 0, "the first reassignments", SECONDS)
    check_in(status["reason"], cluster.run("reassign-partitions", "list"), "the list of plans")
    series = f'plan_bytes{{plan="{plan}",goal="replicas",state="running",reason="{status["reason"]}"}}'
    check_equal(balancer.metrics(cluster, responsible).get(series), status["plan"]["bytes"], series)
    load.check_isrs()

    cluster.nodes[responsible].stop()
    successor = balancer.wait_for_state(cluster, "moving")
    check(successor["broker"] != responsible, f"a stopped broker is responsible: {successor}")
    check_equal(successor["plan"]["id"], plan, "the plan of the next responsible broker")
    cluster.start(responsible)
    cluster.configure(balancer_throttle_max_rate=FAST)
    wait_for(lambda: plans.by_id(cluster)[plan]["state"] != "running", "the plan to end", SECONDS)
    balancer.wait_for_state(cluster, "balanced")
    check_equal(balancer.counts(cluster, TOPIC), {1: 8, 2: 8, 3: 6, 4: 8, 5: 6}, "replicas by broker")
    check_separated(cluster)


def check_rolling_restart(cluster):
    before = cluster.assignment(TOPIC), set(plans.by_id(cluster))
    for number in (2, 1):
        cluster.nodes[number].stop()
        balancer.wait_for_state(cluster, "waiting", f"broker {number} is down and may return")
        cluster.start(number)
        cluster.wait_until_in_sync(TOPIC)
    balancer.wait_for_state(cluster, "balanced")
    check_equal(
        (cluster.assignment(TOPIC), set(plans.by_id(cluster))), before, "assignment and plans after the restarts"
    )


def check_lost_domain(cluster):
    """Leaves brokers 3 and 5 down."""
    before = cluster.assignment(TOPIC), set(plans.by_id(cluster))
    for number in (3, 5):
        cluster.nodes[number].kill()
    wait_for(lambda: cluster.unfenced() == {1, 2, 4}, "the brokers to be fenced", SECONDS)
    cluster.configure(dead_broker_repair_delay_ms=3000)  # a domain is given up after six times that
    wait_for(lambda: balancer.status(cluster)["stableForMs"] > 4000, "more than the repair delay", SECONDS)
    balancer.wait_for_state(cluster, "waiting", "a whole domain is down (brokers 3, 5)")
    check_equal(
        (cluster.assignment(TOPIC), set(plans.by_id(cluster))), before, "assignment and plans without the domain"
    )


def check_lost_broker(cluster):
    """dead.broker.repair.delay.ms needs no mode."""
    before = set(plans.by_id(cluster))
    cluster.configure(balancer_mode="off", dead_broker_repair_delay_ms=LONG)
    cluster.start(5)
    wait_for(lambda: all(5 in isr for _, on, isr in cluster.partitions(TOPIC).values() if 5 in on), "broker 5", SECONDS)
    cluster.configure(dead_broker_repair_delay_ms=500)
    wait_for(
        lambda: balancer.counts(cluster, TOPIC)[3] == 0 and cluster.is_in_sync(TOPIC),
        "broker 3 to be replaced",
        SECONDS,
    )
    balancer.wait_for_state(cluster, "off")
    check_separated(cluster)
    repairs = [plan for key, plan in plans.by_id(cluster).items() if key not in before]
    check(repairs, "the repair was no plan")
    # With this short delay, a broker that an early failover has fenced counts as lost too.
    reason = "repair: broker" if cluster.silent_brokers() - {3} else "repair: broker 3 is lost"
    for plan in repairs:
        check_in(reason, plan["reason"], "the reason")
        check(plan["origin"] == "balancer" and plan["throttle"] > 0, f"not a throttled plan of the balancer: {plan}")
    check(
        "without a throttle" not in cluster.node(CONTROLLER_ID).log.read_text(), "the controller has repaired by itself"
    )


def test_brokers_join_restart_and_fail(world):
    # Two brokers of five may be down, so it is the rule for domains that stops a repair.
    settings = {"balancer.max.offline.percent": 50, "dead.broker.repair.delay.ms": LONG}
    cluster = balancer.start(world, 3, RACKS, **settings)
    balancer.create(cluster, TOPIC, PARTITIONS, 128)
    load = Load(cluster, TOPIC)
    check_nothing_to_do(cluster)
    check_advice(cluster)
    check_filling(cluster, load)
    check_rolling_restart(cluster)
    check_lost_domain(cluster)
    check_lost_broker(cluster)
    load.check_records()


def test_directories_of_a_single_node(world):
    world.only_millrace()
    disks = [world.folder / name for name in ("first", "second")]
    for disk in disks:
        disk.mkdir()
        code, _, error = command(["mount", "-t", "tmpfs", "-o", "size=64m", "none", disk], code=None)
        if code != 0:
            skip(f"a file system cannot be mounted here: {error.strip()}")
        world.at_end(lambda disk=disk: command(["umount", "--lazy", disk]))
    node = world.broker(
        log_dirs=",".join(map(str, disks)),
        metadata_log_dir=world.folder / "metadata",
        admin_listeners="none",
        balancer_mode="continuous",
        balancer_delay_ms=200,
        balancer_disk_high_water_percent=50,
    )

    def run(*words):
        return command([world.millrace, *words, "-b", node.server])

    def logs_in(disk):
        return {path.name for path in disk.glob(f"{TOPIC}-?")}

    batch = wire.batch([b"x" * 100_000])
    with wire.Connection(node.port) as connection:
        connection.create_topic(TOPIC, 8)
        for index in list(range(8)) * 20:
            check_equal(connection.produce(TOPIC, batch, index)[0], 0, "the error of a produce request")
        wait_for(lambda: run("balancer", "status", "-o", "name") == "balanced\n", "a first decision", SECONDS)
        check_equal(set(connection.metadata(None)["topics"]), {TOPIC}, "topics of a node with nothing to do")
        check("[balancer]" not in node.log.read_text(), "a balancer with nothing to do writes to the log")
        before = logs_in(disks[0])

        with (disks[0] / "other-files").open("wb") as other:
            os.posix_fallocate(other.fileno(), 0, 26 << 20)
        wait_for(lambda: logs_in(disks[0]) < before, "a log to leave the full directory", SECONDS)
        wait_for(lambda: " done " in run("reassign-partitions", "list"), "the plan to end", SECONDS)
        check_in(f"disk: {disks[0]} on broker 1 is more than 50% full", run("reassign-partitions", "list"))
        check_equal(len(logs_in(disks[0]) | logs_in(disks[1])), 8, "logs in both directories")
        check_equal({connection.list_offset(TOPIC, index)[2] for index in range(8)}, {20}, "the ends of the logs")


if __name__ == "__main__":
    main()
