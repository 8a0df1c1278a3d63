#!/usr/bin/env python3
# tests/interop/0108_manual.py: the procedures of the manual, with the commands taken from its pages.
"""Every shell block of the pages on deployment, topics, operations and placement has the effect described."""

import contextlib
import json
import shutil
import subprocess
from concurrent.futures import Future

from containers import ENDS_WITH_TEST
from harness import ROOT, Failure, World, check, check_equal, check_in, long_only, main, wait_for
from manual import Site, deployed

import wire

RECORDS = 2400
PLANS = "Review a plan before it runs"
CONTROL = "Control a running plan"


def fill(site: Site) -> None:
    """Twelve partitions of 200 kB, so that a low throttle holds a reassignment up."""
    site.shell("millrace topic create orders -p 12 -r 3")
    for partition in range(12):
        site.shell(f"seq -f %01000g {RECORDS // 12} | millrace produce orders -q -p {partition}")


def check_records(site: Site) -> None:
    check_equal(len(site.shell("millrace consume orders --from earliest -e -f '%v\\n'").split()), RECORDS, "records")


def replicas(site: Site) -> dict[str, list[int]]:
    """The brokers of each partition of `orders`."""
    snapshot = json.loads(site.shell("millrace cluster snapshot"))
    topic = next(topic for topic in snapshot["topics"] if topic["name"] == "orders")
    return {str(p["partition"]): sorted(p["replicas"]) for p in topic["partitions"]}


def held_by(site: Site, broker: int) -> int:
    return sum(broker in brokers for brokers in replicas(site).values())


def violations(site: Site) -> int:
    """Brokers 1 and 4 share their domains."""
    return sum({1, 4} <= set(brokers) for brokers in replicas(site).values())


def stored_on(site: Site, broker: int) -> int:
    """Bytes of `orders`, without directories that are about to be deleted."""
    logs = site.nodes[broker].data.glob("*/orders-*/*.log")
    return sum(path.stat().st_size for path in logs if not path.parent.name.endswith("-delete"))


def kill_broker_4(site: Site) -> None:
    def fenced(port: int) -> bool:
        with wire.Connection(port) as connection:
            return len(connection.metadata([])["brokers"]) == 3

    site.nodes[4].kill()
    wait_for(lambda: all(fenced(site.nodes[n].port) for n in (1, 2, 3)), "broker 4 to be fenced")


def test_deploy(world: World) -> None:
    site = deployed(world)
    fill(site)
    check_in("FD3UD3", site.shell("millrace rack list"))
    check_in("losing any one fault domain takes no partition offline", site.shell("millrace cluster"))
    site.nodes[1].stop()
    check_records(site)
    site.check_all_were_run("docs/deploy.md")


def open_transaction(site: Site, name: str) -> int:
    """Leaves a transaction open in partition 0 of `orders`; returns its first offset."""

    def offsets() -> list[str]:
        return site.shell("millrace consume orders -p 0 --from earliest -e -f '%o\\n'").split()

    before = len(offsets())
    words = ["kcat", "-P", "-b", site.nodes[1].server, "-t", "orders", "-p", "0", "-X", f"transactional.id={name}"]
    with subprocess.Popen([*ENDS_WITH_TEST, *words], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as kcat:
        try:
            assert kcat.stdin
            kcat.stdin.write((b"aborted" * 100 + b"\n") * 20)  # kcat reads in blocks
            kcat.stdin.flush()
            return int(wait_for(lambda: offsets()[before:], "records of the transaction")[0])
        finally:
            kcat.kill()


def check_aborted(site: Site, marker: str) -> None:
    site.shell(f"echo {marker} | millrace produce orders -p 0")
    read = "millrace consume orders -p 0 --from earliest -e --committed"
    wait_for(lambda: marker in site.shell(read), "a read_committed consumer to pass the transaction")
    check("aborted" not in site.shell(read), "aborted records were read")


def test_topics(world: World) -> None:
    site, page = deployed(world), "docs/topics.md"
    site.run(page, "Create a topic")
    check_in('user1 {"total":42}', site.run(page, "Produce and consume"))

    site.run(page, "Change retention", 0)
    wait_for(lambda: "retention.ms" in site.run(page, "Change retention", 1), "the topic's own retention")
    site.run(page, "Change retention", 2)
    wait_for(lambda: "retention.ms" not in site.shell("millrace topic describe orders"), "the default retention")

    def unread() -> int:
        saved = site.shell("millrace group reset billing --all-topics --to-current --export")
        return 2 - sum(int(line.split(",")[-1]) for line in saved.split())

    check_in("billing", site.run(page, "Check consumer lag"))
    for block, wanted in enumerate((0, 2, 0)):
        site.run(page, "Reset offsets", block)
        check_equal(unread(), wanted, f"unread records after block {block}")

    open_transaction(site, "billing-0")
    site.run(page, "Abort a transaction", 0)
    check_aborted(site, "first")
    start = open_transaction(site, "billing-1")
    site.run(page, "Abort a transaction", 1)
    site.run(page, "Abort a transaction", 2, swap=("4711", str(start)))
    check_aborted(site, "second")

    site.run(page, "Delete records, groups and topics")
    wait_for(lambda: "orders" not in site.shell("millrace topic list"), "the topic to be deleted")
    check_in("profile prod (current)", site.run(page, "Save a cluster as a profile"))
    site.check_all_were_run(page)


def test_queues(world: World) -> None:
    site, page = deployed(world), "docs/queues.md"
    check_in("encode", site.run(page, "Consume a topic as a queue"))
    site.run(page, "Keep discarded records")
    check_in("broken", site.shell("millrace consume dlq.jobs -n 1"))
    site.check_all_were_run(page)


@long_only
def test_operations(world: World) -> None:
    site, page = deployed(world), "docs/operations.md"
    fill(site)
    site.run(page, "Check the cluster")
    site.run(page, "Add a broker", 0, 1, on=4)
    site.shell("millrace config set broker all balancer.delay.ms=1s")
    wait_for(lambda: "balanced" in site.run(page, "Add a broker", 2) and held_by(site, 4), "the balancer", 120)
    site.shell("millrace config unset broker all balancer.delay.ms")
    check_equal(held_by(site, 4), 9, "replicas on the new broker")

    for disk in ("disk2", "disk1"):  # the first also holds the broker's copy of the metadata log
        size = stored_on(site, 4)
        site.run(page, "Replace a disk", 0, on=4)
        shutil.rmtree(site.nodes[4].data / disk)
        site.run(page, "Replace a disk", 1, 2, on=4)
        check_equal(stored_on(site, 4), size, f"bytes after {disk} was replaced")

    # A disk is added to a voter.
    node = site.nodes[2]
    site.run(page, "Replace a disk", 0, on=2)
    node.config.write_text(node.config.read_text().replace(f"{node.data}/data", f"[{node.data}/data, {node.data}/new]"))
    site.run(page, "Replace a disk", 1, 2, on=2)

    size = stored_on(site, 3)
    site.run(page, "Replace a controller", 0, 1, on=3)
    shutil.rmtree(site.nodes[3].data)
    site.run(page, "Replace a controller", 2, 3, on=3)
    check_equal(stored_on(site, 3), size, "bytes on the new controller")

    # Each restart needs the vote of the new controller, or is its own.
    for n in site.nodes:
        site.run(page, "Restart or upgrade", 0, 5, on=n)
    site.run(page, "Restart or upgrade", 6, 1, 2, 3, 4)  # 0130_maintenance.py does all domains, under load
    check_in("maintenance", site.run(page, "Maintenance", on=4))
    site.run(page, "Recover from a full disk")  # 0061_full_disk.py fills a disk

    site.run(page, "Remove a broker", 0, 1, on=4)
    check_equal(held_by(site, 4), 0, "replicas on the removed broker")
    shutil.rmtree(site.nodes[4].data)
    site.run(page, "Add a broker", 0, 1, on=4)
    site.run(page, "Remove a broker", 2, on=4)
    wait_for(lambda: site.run(page, "Add a broker", 3) and held_by(site, 4), "replicas on the uncordoned broker", 60)
    kill_broker_4(site)
    site.run(page, "Replace a lost broker", on=4)
    check_equal(held_by(site, 4), 0, "replicas on the dead broker")
    site.shell("millrace health --wait 1m")
    check_records(site)
    site.check_all_were_run(page)


def slow_plan(site: Site) -> "Future[str]":
    site.run("docs/placement.md", PLANS, 0)
    running = site.begin("docs/placement.md", PLANS, 1, swap=("50MB/s", "1000"))
    wait_for(lambda: running.done() or any(len(r) > 3 for r in replicas(site).values()), "a reassignment")
    check(not running.done(), f"the plan ended early: {running.done() and running.result()}")
    return running


def wait_until_stopped(running: "Future[str]") -> None:
    """A command whose plan is stopped by another may report that with its exit code."""
    with contextlib.suppress(Failure):
        running.result()


@long_only
def test_placement(world: World) -> None:
    site, page = deployed(world), "docs/placement.md"
    site.run("docs/operations.md", "Add a broker", 0, 1, on=4)
    fill(site)
    site.run(page, "Set domains", on=4)
    before = replicas(site)
    check(violations(site) > 2, "too few violations for two waves")
    site.run(page, "Rebalance")
    check_equal(violations(site), 0, "violations after the rebalance")
    site.run(page, "Undo")
    check_equal(replicas(site), before, "replicas after the rollback")

    running = slow_plan(site)
    site.run(page, CONTROL, 2)
    wait_until_stopped(running)
    wait_for(lambda: all(len(r) == 3 for r in replicas(site).values()), "the reassignments to be cancelled")
    check(violations(site) > 0, "the cancelled plan was completed")

    running = slow_plan(site)
    site.run(page, CONTROL, 0)
    wait_until_stopped(running)
    check(violations(site) > 0, "the paused plan was completed")
    site.run(page, CONTROL, 1)
    site.run(page, PLANS, 2)
    check_equal(violations(site), 0, "violations after the resumed plan")

    (world.folder / "bin/rebalance_rackaware.py").symlink_to(ROOT / "tools/rebalance_rackaware.py")
    site.variables["MILLRACE"] = str(world.millrace)
    site.run(page, "HDInsight's script")
    site.check_all_were_run(page)

    page = "docs/balancer.md"
    check_in("advise", site.run(page, "Turn it on"))
    check_in("continuous, paused", site.run(page, "Pause the balancer"))
    check(held_by(site, 4) > 0, "nothing to repair")
    site.run(page, "Automatic repair")
    site.run(page, "Automatic repair", swap=("30m", "10s"))
    kill_broker_4(site)
    wait_for(lambda: held_by(site, 4) == 0, "the repair", 90)
    check_records(site)
    site.check_all_were_run(page)


if __name__ == "__main__":
    main()
