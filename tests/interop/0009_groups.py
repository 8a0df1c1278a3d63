#!/usr/bin/env python3
# tests/interop/0009_groups.py: consumer groups of both protocols, offsets, and the tools for them.
"""Groups: kcat, librdkafka, Apache's console consumer and group tools, restarts, migration."""
import json
import re
import struct
import subprocess
import time

import wire
from harness import (CACHE, HERE, check, check_equal, check_in, command, compiled, die_with_parent,
                     jvm, long_only, main, wait_for)


def create(world, broker, name, partitions):
    command([world.millrace, "topic", "create", name, "-p", partitions, "-b", broker.server])


def produce(broker, topic, first, count, partitions=1):
    """The records are the numbers from `first` on, spread evenly."""
    for partition in range(partitions):
        lines = [str(n) for n in range(first + partition, first + count, partitions)]
        command(["kcat", "-b", broker.server, "-P", "-t", topic, "-p", partition],
                stdin="\n".join(lines) + "\n")


class Member:
    """A running kcat -G; its assignment is read from what it says on standard error."""

    def __init__(self, world, broker, group, topic, *settings):
        self.log = world.folder / f"kcat-{group}-{len(list(world.folder.iterdir()))}"
        arguments = ["kcat", "-b", broker.server, "-u", "-X", "session.timeout.ms=6000",
                     "-X", "heartbeat.interval.ms=200", "-X", "auto.offset.reset=earliest",
                     "-X", "auto.commit.interval.ms=200"]
        for setting in settings:
            arguments += ["-X", setting]
        self.out = open(f"{self.log}.out", "wb")
        self.err = open(f"{self.log}.err", "wb")
        self.process = subprocess.Popen([*arguments, "-G", group, topic], stdout=self.out,
                                        stderr=self.err, stdin=subprocess.DEVNULL,
                                        preexec_fn=die_with_parent)
        world.at_end(self.end)

    def assigned(self):
        """Partitions of the last rebalance, or None before the first."""
        with open(f"{self.log}.err", encoding="utf-8", errors="replace") as file:
            found = re.findall(r"rebalanced \(memberid [^)]*\): assigned: (.*)", file.read())
        return len(re.findall(r"\[\d+\]", found[-1])) if found else None

    def lines(self):
        with open(f"{self.log}.out", encoding="utf-8") as file:
            return file.read().split()

    def end(self, signal=15):
        if self.process.poll() is None:
            self.process.send_signal(signal)
            self.process.wait(20)
        self.out.close()
        self.err.close()


def described(world, broker, group):
    """Rows of kafka-consumer-groups --describe: partition -> (current, end, lag, consumer)."""
    out = world.java("consumer-groups", "--bootstrap-server", broker.server, "--describe",
                     "--group", group)
    rows = {}
    for line in out.splitlines():
        cells = line.split()
        if len(cells) >= 7 and cells[0] == group:
            rows[int(cells[2])] = (cells[3], cells[4], cells[5], cells[6])
    return rows


def state(world, broker, group):
    """(assignment strategy, state, members) of kafka-consumer-groups --describe --state."""
    out = world.java("consumer-groups", "--bootstrap-server", broker.server, "--describe",
                     "--group", group, "--state")
    cells = [line for line in out.splitlines() if line.startswith(group)][0].split()
    return cells[-3], cells[-2], cells[-1]


def listed(world, broker):
    """group -> (type, protocol) of kafka-groups --list."""
    out = world.java("groups", "--bootstrap-server", broker.server, "--list")
    return {c[0]: (c[1], c[2]) for c in (line.split() for line in out.splitlines()[1:]) if c}


def test_kcat_members_come_and_go(world):
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 6)
    produce(broker, "birds", 0, 300, 6)
    one = Member(world, broker, "g", "birds")
    wait_for(lambda: len(one.lines()) == 300, "the first member to read everything")
    check_equal(one.assigned(), 6, "partitions of a lone member")
    two = Member(world, broker, "g", "birds")
    wait_for(lambda: (one.assigned(), two.assigned()) == (3, 3), "an even assignment")
    produce(broker, "birds", 300, 300, 6)
    wait_for(lambda: len(one.lines()) + len(two.lines()) == 600, "both to read the rest")
    check_equal(sorted(map(int, one.lines() + two.lines())), list(range(600)), "each record once")
    def lags():
        return [row[2] for row in described(world, broker, "g").values()]

    wait_for(lambda: lags() == ["0"] * 6, "the commits")
    # A member that is killed does not say good-bye: its session must end first.
    two.end(9)
    wait_for(lambda: one.assigned() == 6, "the partitions of the dead member", 40)
    one.end()
    check_equal(lags(), ["0"] * 6, "lag")
    check_equal(sorted(map(int, one.lines() + two.lines())), list(range(600)), "nothing twice")


def c_program():
    source = HERE / "librdkafka/groups.c"
    program = CACHE / "librdkafka/groups"
    return compiled(program, source,
                    ["gcc", "-O1", "-Wall", "-Wextra", "-o", program, source, "-lrdkafka"])


def test_librdkafka(world):
    program = c_program()
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 6)
    produce(broker, "birds", 0, 600, 6)
    for assignor in ("range", "cooperative-sticky"):
        out = command([program, broker.server, "birds", assignor], timeout=120)
        check_equal(out.splitlines(),
                    ["two members with three partitions each", "all records read and committed",
                     "one member with all partitions", "deleted"], assignor)


def console(world, broker, group, protocol, count, *arguments):
    out = world.java("console-consumer", "--bootstrap-server", broker.server, "--topic", "birds",
                     "--group", group, "--from-beginning", "--max-messages", count,
                     "--timeout-ms", 20000, "--command-property", f"group.protocol={protocol}",
                     *arguments)
    return [int(line) for line in out.split()]


def test_console_consumer_in_both_protocols_over_kill_9(world):
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 3)
    produce(broker, "birds", 0, 30, 3)
    for protocol in ("classic", "consumer"):
        check_equal(sorted(console(world, broker, protocol, protocol, 30)), list(range(30)),
                    f"{protocol}: everything")
    broker.kill()
    broker.start()
    produce(broker, "birds", 30, 3, 3)
    for protocol in ("classic", "consumer"):
        check_equal(sorted(console(world, broker, protocol, protocol, 3)), [30, 31, 32],
                    f"{protocol}: only what is new")
        check_equal({p: r[:3] for p, r in described(world, broker, protocol).items()},
                    {p: ("11", "11", "0") for p in range(3)}, protocol)
    check_equal(listed(world, broker), {"classic": ("Classic", "consumer"),
                                        "consumer": ("Consumer", "consumer")}, "kafka-groups")
    segments = sorted(broker.data.glob("__consumer_offsets-*/*.log"))
    out = "".join(world.decoded("offsets", s) for s in segments if s.stat().st_size > 0)
    check_in('"type":"2","data":{"group":"classic"}', out)
    check_in('"type":"8","data":{"groupId":"consumer"', out)
    check("isvalid: false" not in out, "an invalid batch")


def test_group_tools(world):
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 2)
    produce(broker, "birds", 0, 20, 2)

    def tool(*arguments, code=0):
        return world.java("consumer-groups", "--bootstrap-server", broker.server, *arguments,
                          code=code)

    member = Member(world, broker, "g", "birds")
    wait_for(lambda: len(member.lines()) == 20, "everything to be read")
    wait_for(lambda: {r[2] for r in described(world, broker, "g").values()} == {"0"}, "the commits")
    check(all(r[3].startswith("rdkafka-") for r in described(world, broker, "g").values()),
          "consumer ids")
    check_equal(state(world, broker, "g"), ("range", "Stable", "1"), "state")
    check_in("GroupNotEmptyException", tool("--delete", "--group", "g", code=None)[1])
    _, out, _ = tool("--reset-offsets", "--group", "g", "--to-earliest", "--topic", "birds",
                     "--execute", code=None)
    check_in("inactive", out)
    member.end()
    wait_for(lambda: state(world, broker, "g")[1] == "Empty", "the member to be gone")

    tool("--reset-offsets", "--group", "g", "--to-offset", 4, "--topic", "birds:0", "--execute")
    tool("--reset-offsets", "--group", "g", "--shift-by", -3, "--topic", "birds:1", "--execute")
    check_equal({p: r[:3] for p, r in described(world, broker, "g").items()},
                {0: ("4", "10", "6"), 1: ("7", "10", "3")}, "after the reset")
    tool("--delete-offsets", "--group", "g", "--topic", "birds:1")
    check_equal(set(described(world, broker, "g")), {0}, "offsets that are left")
    check_equal(tool("--list").split(), ["g"], "list")
    check_in("g", tool("--list", "--state", "empty"))
    check_equal(tool("--list", "--state", "stable").splitlines()[1:], [], "stable groups")
    tool("--delete", "--group", "g")
    check_equal(tool("--list").split(), [], "after the deletion")
    check_in("GroupIdNotFoundException", tool("--delete", "--group", "g", code=None)[1])


def test_our_group_commands(world):
    """What kafka-consumer-groups shows, millrace group shows; what one changes, the other sees."""
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 2)
    produce(broker, "birds", 0, 20, 2)

    def group(*arguments, code=0):
        done = command([world.millrace, "group", *arguments, "-b", broker.server, "-o", "json"],
                       code=None)
        check_equal(done[0], code, f"exit code of group {arguments}: {done[2]}")
        return json.loads(done[1] if code == 0 else done[2])

    member = Member(world, broker, "g", "birds")
    wait_for(lambda: len(member.lines()) == 20, "everything to be read")
    wait_for(lambda: {r[2] for r in described(world, broker, "g").values()} == {"0"}, "the commits")
    listing = group("list")["items"][0]
    check_equal((listing["group"], listing["type"].lower(), listing["state"]),
                ("g", "classic", "Stable"), "list")
    shown = group("describe", "g")["items"][0]
    check_equal([(p["partition"], p["committed"], p["end"], p["lag"]) for p in shown["partitions"]],
                [(0, 10, 10, 0), (1, 10, 10, 0)], "describe")
    check_equal({p["memberId"] for p in shown["partitions"]},
                {m["memberId"] for m in shown["members"]}, "members")
    check_in("NON_EMPTY_GROUP", group("delete", "g", "--yes", code=6)["error"])
    check_in("Stop the group's consumers first", group("reset", "g", "--to-earliest", "--all-topics", code=6)["fix"])
    member.end()
    wait_for(lambda: group("list", "--state", "empty")["items"], "the member to be gone")

    plan = group("reset", "g", "--to-offset", 4, "--topic", "birds:0", "--dry-run")
    check_equal((plan["executed"], [i["offset"] for i in plan["items"]]), (False, [4]), "dry run")
    check_equal({r[0] for r in described(world, broker, "g").values()}, {"10"}, "nothing moved")
    group("reset", "g", "--to-offset", 4, "--topic", "birds:0", "--yes")
    group("reset", "g", "--shift-by", -3, "--topic", "birds:1", "--yes")
    check_equal({p: r[:3] for p, r in described(world, broker, "g").items()},
                {0: ("4", "10", "6"), 1: ("7", "10", "3")}, "after the reset")
    lag = group("lag", "g")["items"][0]
    check_equal((lag["group"], lag["lag"]), ("g", 9), "lag")
    check_equal(group("describe", "h", code=5)["error"], f"group 'h' does not exist on {broker.server}", "describe")
    for how, deleted, left in (("--dry-run", False, {0, 1}), ("--yes", True, {0})):
        check_equal(group("delete", "g", "--topic", "birds:1", how)["items"],
                    [{"group": "g", "topic": "birds", "partition": 1, "deleted": deleted}], how)
        check_equal(set(described(world, broker, "g")), left, f"offsets after {how}")
    check_equal(group("delete", "g", "--dry-run")["items"][0]["group"], "g", "dry run of a deletion")
    group("delete", "g", "--yes")
    check_equal(listed(world, broker), {}, "after the deletion")


OFFSET_COMMIT, FIND_COORDINATOR, CONSUMER_HEARTBEAT = 8, 10, 68


def heartbeat_interval(broker, group):
    """Joins by ConsumerGroupHeartbeat v0; what a member of the group is told, or the error code."""
    def short(text):
        return bytes([len(text) + 1]) + text.encode()
    body = (short(group) + short("") + struct.pack(">i", 0) + b"\0\0" + struct.pack(">i", 60000)
            + b"\2" + short("birds") + b"\0\1\0")
    with wire.Connection(broker.port) as connection:
        r = connection.ask(CONSUMER_HEARTBEAT, 0, body, header=2)
    error = r.take("bih")[2]
    if error != 0:
        return -error
    r.take("b")  # no message
    member_id = r.take("B") - 1
    r.at += member_id
    return r.take("ii")[1]


def commit_for(broker, group, retention_ms):
    """OffsetCommit v2, the last that says how long an offset is to be kept; returns the error code."""
    part = struct.pack(">iq", 0, 7) + wire.nullable("")
    body = (wire.string(group) + struct.pack(">i", -1) + wire.string("")
            + struct.pack(">q", retention_ms) + wire.array([wire.string("birds") + wire.array([part])]))
    with wire.Connection(broker.port) as connection:
        r = connection.ask(OFFSET_COMMIT, 2, body)
    return r.array(lambda: (r.string(), r.array(lambda: r.take("ih")[1])))[0][1][0]


def test_how_late_a_group_is(world):
    """What nobody reads gets older, whether or not something newer comes."""
    world.only_millrace()
    broker = world.broker(group_consumer_assignment_interval_ms=0)
    create(world, broker, "birds", 1)
    hour_ms = 3_600_000
    old = wire.batch([b"x"] * 99, timestamp=int(time.time() * 1000) - hour_ms)
    with wire.Connection(broker.port) as connection:
        check_equal(connection.produce("birds", old)[0], 0, "records of an hour ago")
    with wire.Connection(broker.port) as connection:  # whoever asks for a coordinator has its topic made
        connection.ask(FIND_COORDINATOR, 1, wire.string("dead") + b"\0")
    wait_for(lambda: commit_for(broker, "dead", -1) == 0, "a coordinator")

    def group(*arguments, code=0):
        answer = command([world.millrace, "group", *arguments, "-b", broker.server, "-o", "json"], code=None)
        check_equal(answer[0], code, f"exit code of {arguments}: {answer[2]}")
        return json.loads(answer[1])["items"][0]

    late = group("lag", "dead", "--max-behind", "5s", code=10)
    check_equal((late["lag"], late["behindMs"] >= hour_ms), (92, True), f"the lag of a dead consumer: {late}")
    group("lag", "dead", "--max-behind", "2h")
    group("lag", "dead", "--max", "91", code=10)
    wait_for(lambda: heartbeat_interval(broker, "mute") > 0, "a member that never commits")
    mute = group("describe", "mute")
    check_equal((mute["lag"], mute["behindMs"], mute["partitions"][0]["lag"]), (None, None, None),
                "nobody knows the lag of a group without commits")


def test_configs_size_and_retention_of_groups(world):
    broker = world.broker(group_initial_rebalance_delay_ms=100, group_max_size=1,
                          group_consumer_max_size=1, offsets_retention_check_interval_ms=300)
    create(world, broker, "birds", 2)
    produce(broker, "birds", 0, 20, 2)

    def configs(*arguments, code=0):
        return world.java("configs", "--bootstrap-server", broker.server, "--entity-type", "groups",
                          "--entity-name", "g", *arguments, code=code)

    def told(group):
        return wait_for(lambda: max(heartbeat_interval(broker, group), 0), f"the coordinator of {group}")

    # A client that asks for its coordinator makes the topic behind all groups.
    command([world.millrace, "consume", "birds", "-g", "first", "-e", "-b", broker.server])
    check_equal(told("one"), 5000, "the broker's heartbeat interval")
    configs("--alter", "--add-config",
            "consumer.heartbeat.interval.ms=7000,consumer.session.timeout.ms=50000")
    shown = configs("--describe")
    check_in("consumer.heartbeat.interval.ms=7000", shown)
    check_in("consumer.session.timeout.ms=50000", shown)
    check_equal(told("g"), 7000, "the group's own interval")
    for wrong in ("consumer.session.timeout.ms=1000", "consumer.heartbeat.interval.ms=60000"):
        check_in("InvalidConfigurationException", configs("--alter", "--add-config", wrong, code=None)[2])
    configs("--alter", "--delete-config", "consumer.heartbeat.interval.ms")
    check("heartbeat" not in configs("--describe"), "a config that was deleted")

    # One member is all that these groups take.
    check_equal(heartbeat_interval(broker, "g"), -81, "a second member of the consumer protocol")
    member = Member(world, broker, "classic", "birds")
    wait_for(lambda: len(member.lines()) == 20, "the first member to read everything")
    code, _, err = command([world.millrace, "consume", "birds", "-g", "classic", "-b", broker.server],
                           code=None)
    check_in("GROUP_MAX_SIZE_REACHED", err)
    check(code != 0 and "fix: " in err, f"a second classic member: {code}, {err}")

    wait_for(lambda: commit_for(broker, "kept", 86_400_000) == 0, "a commit")
    check_equal(commit_for(broker, "short", 1), 0, "a commit for a millisecond")
    def names():
        return world.java("consumer-groups", "--bootstrap-server", broker.server, "--list").split()

    wait_for(lambda: "short" not in names(), "the offset to expire, and its group")
    check_in("kept", names())


def verifiable(broker, tool, *arguments):
    """Runs one of Kafka's system test clients, which end in a shutdown hook: in a JVM of its own."""
    out = command(jvm(f"org.apache.kafka.tools.Verifiable{tool}", "--bootstrap-server", broker.server,
                      "--topic", "birds", "--max-messages", 2000, *arguments))
    return [json.loads(line) for line in out.splitlines()]


@long_only
def test_perf_and_verifiable_tools(world):
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 3)
    events = verifiable(broker, "Producer", "--acks", -1)
    check_equal(sum(e["name"] == "producer_send_success" for e in events), 2000, "records sent")
    check_equal(events[-1]["acked"], 2000, "VerifiableProducer's own count")
    for protocol in ("classic", "consumer"):
        out = world.java("consumer-perf-test", "--bootstrap-server", broker.server, "--topic",
                         "birds", "--group", f"perf-{protocol}", "--num-records", 2000, "--timeout",
                         20000, "--command-property", f"group.protocol={protocol}", "--hide-header")
        check_equal(int(out.splitlines()[-1].split(", ")[4]), 2000, f"records of {protocol}")
        group = f"verified-{protocol}"
        events = verifiable(broker, "Consumer", "--group-id", group, "--group-protocol", protocol,
                            "--reset-policy", "earliest")
        read = sum(e["count"] for e in events if e["name"] == "records_consumed")
        check_equal(read, 2000, f"VerifiableConsumer, {protocol}")
        commits = [e for e in events if e["name"] == "offsets_committed"]
        check(commits and all(e["success"] for e in commits), "a commit failed")
        check_equal(sum(int(r[0]) for r in described(world, broker, group).values()), 2000,
                    "committed")


def test_a_classic_group_becomes_a_consumer_group_and_back(world):
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 4)
    produce(broker, "birds", 0, 40, 4)
    member = Member(world, broker, "g", "birds", "partition.assignment.strategy=cooperative-sticky")
    wait_for(lambda: len(member.lines()) == 40, "the classic member to read everything")
    check_equal(listed(world, broker), {"g": ("Classic", "consumer")}, "before")
    # The console consumer gets partitions only when the classic member has given them up.
    produced = []
    world.java("console-consumer", "--bootstrap-server", broker.server, "--topic", "birds",
               "--group", "g", "--timeout-ms", 8000, "--command-property",
               "group.protocol=consumer", code=None)
    produce(broker, "birds", 40, 40, 4)
    wait_for(lambda: len(member.lines()) + len(produced) == 80, "the rest")
    check_equal(sorted(map(int, member.lines())), list(range(80)), "each record once")
    wait_for(lambda: listed(world, broker) == {"g": ("Classic", "consumer")}, "the way back")
    check_equal(state(world, broker, "g")[1:], ("Stable", "1"), "after")


def test_a_member_stays_over_kill_9(world):
    # kcat gives up when no broker is left, so a program of our own.
    broker = world.broker(group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 2)
    produce(broker, "birds", 0, 20, 2)
    output = world.folder / "stay.out"
    with open(output, "wb") as out:
        member = subprocess.Popen([c_program(), broker.server, "birds", "stay"], stdout=out,
                                  stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
    world.at_end(lambda: (member.kill(), member.wait()))

    def read():
        return sorted(map(int, output.read_text().split()))

    wait_for(lambda: len(read()) == 20, "everything to be read")
    wait_for(lambda: {r[2] for r in described(world, broker, "stay").values()} == {"0"}, "commits")
    broker.kill()
    broker.start()
    produce(broker, "birds", 20, 20, 2)
    wait_for(lambda: len(read()) >= 40, "the rest to be read", 40)
    check_equal(read(), list(range(40)), "each record once")
    check_equal(state(world, broker, "stay")[1:], ("Stable", "1"), "state")


@long_only
def test_kafka_goes_on_with_our_groups_and_we_with_its(world):
    broker = world.broker("millrace", group_initial_rebalance_delay_ms=100)
    create(world, broker, "birds", 3)
    produce(broker, "birds", 0, 30, 3)
    for turn, kind in enumerate(("millrace", "kafka", "millrace")):
        if turn > 0:
            broker.stop()
            broker.kind = kind
            broker.start()
            produce(broker, "birds", 30 * turn, 30, 3)
        for protocol in ("classic", "consumer"):
            check_equal(sorted(console(world, broker, protocol, protocol, 30)),
                        list(range(30 * turn, 30 * turn + 30)), f"{kind}, {protocol}: what is new")
            wanted = str(10 * turn + 10)
            check_equal({p: r[:3] for p, r in described(world, broker, protocol).items()},
                        {p: (wanted, wanted, "0") for p in range(3)}, f"{kind}, {protocol}")
        check_equal(listed(world, broker), {"classic": ("Classic", "consumer"),
                                            "consumer": ("Consumer", "consumer")}, f"{kind}: list")


if __name__ == "__main__":
    main()
