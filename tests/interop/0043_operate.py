#!/usr/bin/env python3
# tests/interop/0043_operate.py: the commands of who runs a cluster, on nine nodes in 3x3 racks.
"""cluster, doctor, health, broker, rack, leader and quorum commands; dev kill-rack and start."""
import json
import pathlib
import re
import subprocess
import time

from harness import check, check_equal, check_in, command, die_with_parent, main, wait_for

LOST = "FD2"
FULL_DISK = "(warning threshold 85 %)"  # of the machine that runs the test


class Nine:
    def __init__(self, world, brokers=9):
        self.world, self.data = world, world.folder / "dev"
        output = (world.folder / "dev.out").open("w+")
        self.process = subprocess.Popen(
            [world.millrace, "dev", "--brokers", str(brokers), "--racks", f"3x{brokers // 3}",
             "--data", str(self.data), "--port", "0", "--override", "broker.session.timeout.ms=3000", "--override",
             "broker.heartbeat.interval.ms=500"],
            preexec_fn=die_with_parent, stdout=output, stderr=subprocess.STDOUT)
        world.at_end(self.stop)

        def ready():
            output.seek(0)
            text = output.read()
            check(self.process.poll() is None, text)
            return "Ctrl-C stops" in text and text
        text = wait_for(ready, "the nodes", 60)
        print(f"      {brokers} brokers {re.search(r'ready in [0-9.]+ s', text)[0]}")
        places = dict(re.findall(r"(100\d)  (localhost:\d+)", text))
        # Of the two domains that are never lost here.
        self.server = ",".join(places[node] for node in ("1001", "1002", "1004", "1005")
                               if node in places)
        self.run("health", "--wait", "60s", "--brokers", brokers)

    def stop(self):
        self.process.terminate()
        self.process.wait(60)

    def run(self, *arguments, code=0):
        return command([self.world.millrace, *arguments, "-b", self.server], code=code)

    def dev(self, *arguments):
        command([self.world.millrace, "dev", *arguments, "--data", self.data])

    def items(self, *arguments, code=0):
        out = self.run(*arguments, "-o", "json", code=None)
        check_equal(out[0], code, f"exit of {arguments}: {out[2]}")
        return json.loads(out[1])["items"]

    def replicas_on(self, broker):
        topics = json.loads(self.run("cluster", "snapshot", "-o", "json"))["topics"]
        return {(t["name"], p["partition"]) for t in topics for p in t["partitions"]
                if broker in p["replicas"]}

    def partitions(self, topic, count):
        """As described, once the broker that passed the change on has learnt of it."""
        def known():
            code, out, err = self.run("topic", "describe", topic, "-o", "json", code=None)
            check(code == 0 or "no topic" in err, err)
            found = json.loads(out)["items"][0]["partitions"] if code == 0 else []
            return len(found) == count and found
        return wait_for(known, f"{count} partitions of {topic}")

    def cordoned(self, broker):
        values = {c["key"]: c["value"] for c in self.items("config", "get", "broker", broker)}
        return values.get("cordoned.log.dirs")

    def states(self, code=0):
        return {b["id"]: b["state"] for b in self.items("broker", "list", code=code)}


def check_placement(nine):
    planned = nine.items("topic", "create", "t", "-p", "9", "-r", "3", "--dry-run")[0]["placement"]
    nine.run("topic", "create", "t", "-p", "9", "-r", "3", "-c", "min.insync.replicas=2")
    made = nine.partitions("t", 9)
    check_equal([p["replicas"] for p in made], [p["replicas"] for p in planned],
                "replicas, planned and made")
    for row in planned:
        for axis in (r"FD\d", r"UD\d"):
            check_equal(len({re.search(axis, rack)[0] for rack in row["racks"]}), 3,
                        f"{axis} of partition {row['partition']}")
    more = nine.items("topic", "add-partitions", "t", "-p", "12", "--dry-run")[0]["placement"]
    nine.run("topic", "add-partitions", "t", "-p", "12")
    made = nine.partitions("t", 12)
    check_equal([p["replicas"] for p in made[9:]], [p["replicas"] for p in more], "added ones")


def check_healthy(nine):
    state = nine.items("cluster")[0]
    check_equal((state["healthy"], state["notRackSafePartitions"], len(state["domains"])),
                (True, 0, 6), "the cluster")
    for domain in state["domains"]:
        check_equal(domain["ifLost"], {"offline": [], "underMinIsr": [], "offlinePartitions": 0,
                                       "offlinePartitionsAtLeast": 0, "stalledPartitions": 0,
                                       "underMinIsrPartitions": 0, "quorumLost": False}, domain["name"])
        check_equal(domain["replicas"], 12, f"replicas in {domain['name']}")
    check_equal(nine.run("cluster", "-o", "name"), state["id"] + "\n", "the cluster's name")
    text = nine.run("cluster")
    check_in("losing any one fault domain takes no partition offline", text)
    check_in("UD2", text)
    check_equal({f["state"] for f in nine.items("doctor") if FULL_DISK not in f["found"]}, {"ok"}, "the doctor's findings")


def check_lost_domain(nine):
    nine.dev("kill-rack", LOST)
    # Also while the controller has not missed them yet.
    state = nine.items("cluster")[0]
    check_equal([(d["name"], d["brokersUp"], len(d["ifLost"]["offline"] + d["ifLost"]["underMinIsr"]))
                 for d in state["domains"] if d["axis"] == "fd"],
                [("FD0", 3, 12), ("FD1", 3, 12), (LOST, 0, 0)], "domains right after the loss")
    wait_for(lambda: list(nine.states().values()).count("down") == 3, f"{LOST} is fenced", 30)
    state = nine.items("cluster")[0]
    check_equal((state["healthy"], state["offlinePartitions"], state["underMinIsrPartitions"]),
                (False, 0, 0), "without one domain")
    led, cost = state["domains"][0]["leaders"], state["domains"][0]["ifLost"]
    check_equal((cost["quorumLost"], len(cost["offline"]), len(cost["underMinIsr"])), (True, led, 12 - led),
                "loss of a second one")
    problems = [f for f in nine.items("doctor", code=10) if f["state"] == "problem"]
    check(len(problems) >= 4, f"three brokers and replication: {problems}")
    check_equal({f["do"] for f in nine.items("doctor", code=10) if f["check"] == "loss of a domain"},
                {"Start the brokers that are down."}, "the cure for what a loss would take")
    nine.run("health", code=10)
    nine.dev("start", LOST)
    nine.run("health", "--wait", "60s", "--brokers", "9")
    nine.run("leader", "elect")
    wait_for(lambda: all(p["leader"] == p["replicas"][0] for p in nine.partitions("t", 12)), "the preferred leaders")
    check_equal(sum(b["leaders"] for b in nine.items("broker", "list")), 12, "leaders")
    check_equal({f["state"] for f in nine.items("doctor") if FULL_DISK not in f["found"]}, {"ok"}, "the doctor's findings")


def check_repair(nine):
    nine.run("config", "set", "broker", "all", "dead.broker.repair.delay.ms=4000")
    nine.dev("kill", "1006")
    wait_for(lambda: nine.items("broker", "describe", "1006")[0]["replicas"] == 0,
             "replicas of a dead broker are made anew", 40)
    nine.run("config", "unset", "broker", "all", "dead.broker.repair.delay.ms")
    nine.dev("start", "1006")
    nine.run("health", "--wait", "60s", "--brokers", "9")
    check_equal(nine.items("cluster")[0]["notRackSafePartitions"], 0, "violations after a repair")


def check_pause(nine):
    """A paused node is a hung machine: its process lives, the cluster goes on without it."""
    pid = int((nine.data / "1006/pid").read_text())
    nine.dev("pause", "1006")
    wait_for(lambda: nine.states()[1006] == "down", "a paused node is fenced", 30)
    state = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
    check_equal(state, "T", "state of its process")
    nine.dev("resume", "1006")
    nine.run("health", "--wait", "60s", "--brokers", "9")
    check_equal(int((nine.data / "1006/pid").read_text()), pid, "its process")


def check_drain(nine):
    out = nine.run("broker", "decommission", "1009", "--yes", code=None)
    check_equal(out[0], 6, "a broker that has replicas stays")
    plan = nine.items("broker", "drain", "1009", "--dry-run")[0]["plan"]
    check_equal(nine.states()[1009], "up", "after a dry run")
    check_equal({1009} & {r for p in plan["partitions"] for r in p["replicas"]}, set(), "the plan")
    before = nine.replicas_on(1009)
    drained = nine.items("broker", "drain", "1009", "--yes", "--throttle", "50MB/s")[0]
    check_equal((drained["replicas"], drained["state"]), (0, "done"), "the drain")
    check_equal(nine.states()[1009], "cordoned", "state")
    shown = json.loads(nine.run("reassign-partitions", "status", "-o", "json"))
    check_equal((shown["id"], shown["done"]), (drained["id"], len(before)), "a plan like others")
    check(places_nothing(nine, 1009), "a new replica on a drained broker")
    nine.run("broker", "undrain", "1009")
    check_equal(nine.states()[1009], "up", "state after undrain")
    check(not places_nothing(nine, 1009), "no new replicas after undrain")
    # An operator's own list comes back with undrain, and with the rollback of a drain.
    own = nine.items("broker", "describe", "1009")[0]["logDirs"][0]["path"]
    nine.run("reassign-partitions", "rollback", "--yes")
    wait_for(lambda: nine.replicas_on(1009) == before, f"{before} on 1009 again", 10)
    nine.run("config", "set", "broker", "1009", f"cordoned.log.dirs={own}")
    nine.run("broker", "drain", "1009", "--yes")
    check_equal(nine.cordoned(1009), "*", "while drained")
    nine.run("broker", "undrain", "1009")
    check_equal(nine.cordoned(1009), own, "after undrain")
    nine.run("config", "unset", "broker", "1009", "cordoned.log.dirs")
    nine.run("reassign-partitions", "rollback", "--yes")
    nine.run("config", "set", "broker", "1009", f"cordoned.log.dirs={own}")
    first = nine.items("broker", "drain", "1009", "--yes")[0]["id"]
    nine.run("broker", "drain", "1009", "--yes")  # nothing is left there; it is drained all the same
    nine.run("reassign-partitions", "rollback", "--yes")
    check_equal(nine.cordoned(1009), own, "after the rollback of a second drain")
    # Its own cordon covers all it has, so nothing could come back to it.
    nine.run("config", "unset", "broker", "1009", "cordoned.log.dirs")
    nine.run("reassign-partitions", "rollback", first, "--yes")

    nine.dev("kill", "1009")
    wait_for(lambda: nine.states()[1009] == "down", "the end of 1009", 30)
    code, _, err = nine.run("broker", "drain", "1009", "--yes", code=None)
    check_equal(code, 6, "a broker that is down may come back")
    check_in("--dead", err)
    nine.run("broker", "drain", "1009", "--dead", "--yes")
    check_equal(nine.replicas_on(1009), set(), "replicas of a dead broker")
    nine.dev("start", "1009")
    wait_for(lambda: nine.states()[1009] == "up", "1009 is back", 30)

    # One that is forgotten leaves no cordon to the next broker of its id.
    nine.run("broker", "drain", "1009", "--yes")
    nine.dev("kill", "1009")
    wait_for(lambda: nine.states()[1009] == "down", "the end of 1009", 30)
    nine.run("broker", "decommission", "1009", "--yes")
    wait_for(lambda: 1009 not in nine.states(), "1009 to be forgotten")
    nine.dev("start", "1009")
    wait_for(lambda: nine.states().get(1009) == "up", "a new 1009 takes replicas", 40)
    check_equal(nine.items("cluster")[0]["notRackSafePartitions"], 0, "violations at the end")


def places_nothing(nine, broker):
    name = f"probe-{time.monotonic_ns()}"
    nine.run("topic", "create", name, "-p", "9", "-r", "3")
    rows = nine.partitions(name, 9)
    nine.run("topic", "delete", name, "--yes")
    return all(broker not in row["replicas"] for row in rows)


def test_a_day_of_an_operator(world):
    world.only_millrace()
    nine = Nine(world)
    check_placement(nine)
    check_healthy(nine)
    quorum = nine.items("quorum", "status")[0]
    roles = sorted(r["role"] for r in quorum["replicas"])
    check_equal(roles, ["leader"] + ["observer"] * 6 + ["voter"] * 2, "the quorum")
    check_equal(sorted(nine.run("quorum", "status", "-o", "name").split()),
                [str(id) for id in range(1001, 1010)], "names of its nodes")
    racks = {r["broker"]: r["labels"] for r in nine.items("rack", "list")}
    check_equal(racks[1006], {"fd": "2", "ud": "0"}, "labels")
    check_lost_domain(nine)
    check_repair(nine)
    check_pause(nine)
    check_drain(nine)


def test_a_lost_quorum_is_said_first(world):
    """Survivors know partitions as the last controller left them: all well, as it seems."""
    world.only_millrace()
    three = Nine(world, brokers=3)
    three.run("topic", "create", "t", "-p", "3", "-r", "3")
    three.dev("kill", "1001", "1003")
    missing = ("no active controller: controllers 1001 and 1003 do not respond, and 2 of 3 "
               "controllers must be running")
    # A survivor that led believes so until its followers have been silent for a while.
    wait_for(lambda: missing in three.run("health", code=None)[2], 30)
    for arguments in (["health"], ["cluster"], ["broker", "list"], ["quorum", "status"]):
        began = time.monotonic()
        code, out, err = three.run(*arguments, code=None)
        check_equal((code, err.splitlines()),
                    (10, [f"error: {missing}",
                          "  fix: Start controllers 1001 and 1003. "
                          "If most controllers have lost their disks, do not format them; "
                          "see: millrace quorum recover --help"]),
                    arguments)
        check(out and time.monotonic() - began < 8, f"{arguments}: {out}")
        code, out, err = three.run(*arguments, "-o", "json", code=None)
        check_equal((code, json.loads(err)["error"]), (10, missing), arguments)
        check(json.loads(out)["items"], out)
    check_equal(three.states(code=10), {1001: "up", 1002: "up", 1003: "up"}, "the last word")
    first = three.items("doctor", code=10)[0]
    check_equal((first["check"], first["state"], first["found"]), ("quorum", "problem", missing),
                "the doctor's first finding")
    check_equal(three.run("health", "--local"), "HEALTHY\n", "the node itself")
    three.dev("start", "1001", "1003")
    three.run("health", "--wait", "60s", "--brokers", "3")


def test_dev_signals_reach_nodes_that_run(world):
    """Ids that were left over belong to others; the dead and the paused are told apart."""
    world.only_millrace()
    three = Nine(world, brokers=3)

    def refused(*words, code=1):
        got, _, err = command([world.millrace, "dev", *words, "--data", three.data], code=None)
        check_equal(got, code, f"exit code of {words}: {err}")
        check_in("  fix: ", err)
        return err
    check_in("has no node 77", refused("kill", "77", code=5))
    refused("kill", "1003", "77", code=5)
    three.dev("pause", "1003")  # which a word that is wrong has left alive
    three.dev("start", "1003")
    three.run("health", "--wait", "60s", "--brokers", "3")
    three.dev("kill", "1003")
    for verb in ("kill", "pause", "resume"):
        check_in("already stopped: 1003", refused(verb, "1003"))
    check_in("dev start 1003", refused("kill", "1002", "1003"))
    three.dev("start", "1002", "1003")
    three.dev("kill", "1003")
    three.dev("kill-rack", "UD0")  # what is left of it
    three.stop()
    check_equal([*three.data.glob("pid"), *three.data.glob("*/pid")], [], "pid files after the end")

    with subprocess.Popen(["sleep", "600"], preexec_fn=die_with_parent) as stranger:
        world.at_end(stranger.kill)
        for path in ("pid", "1001/pid", "1002/pid"):
            (three.data / path).write_text(f"{stranger.pid}\n")
        for verb, word in (("kill", "1001"), ("kill-rack", "FD0"), ("pause", "1002"), ("start", "1001")):
            check_in("has no running dev cluster", refused(verb, word))
        check_equal(stranger.poll(), None, "a process that got the id of a node")
        stranger.kill()


def test_a_dev_cluster_stays_what_it_is(world):
    world.only_millrace()
    data = world.folder / "dev"

    def refused(*words):
        code, _, err = command([world.millrace, "dev", "--data", data, *words], code=None)
        check_equal(code, 2, f"exit code of {words}: {err}")
        return err
    check_in("num.io.threads", refused("--racks", "2x2", "--port", "0", "--override", "num.io.threads=x"))
    check_equal([path.name for path in data.iterdir()], [".lock"], "what a refused one leaves behind")

    def start(*words):
        process = subprocess.Popen([world.millrace, "dev", "--data", data, *words, "-o", "json"],
                                   stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                                   preexec_fn=die_with_parent)
        world.at_end(process.kill)
        text = ""
        for line in process.stdout:
            text += line.decode()
            if line == b"}\n":
                break
        return process, json.loads(text)["items"]

    def stop(process):
        process.terminate()
        check_equal(process.wait(60), 0, "exit code")
    process, made = start("--racks", "2x2", "--port", "0", "--override", "num.partitions=5")
    check_equal([node["rack"] for node in made], ["FD0UD0", "FD1UD1", "FD0UD1", "FD1UD0"], "racks")
    stop(process)
    for words in (["--brokers", "1"], ["--racks", "4x1"], ["--port", "1"], ["--override", "num.partitions=6"]):
        check_in("contains a cluster", refused(*words))
    process, again = start()
    check_equal(again, made, "nodes after a start without options")
    stop(process)


def test_a_vote_is_given_and_taken(world):
    world.only_millrace()
    first = world.broker(name="first", started=False)
    second = world.broker(name="second", started=False)
    second.settings["node.id"] = "2"
    second.settings["controller.quorum.bootstrap.servers"] = f"127.0.0.1:{first.controller_port}"
    second.write_config()
    first.format()
    second.format("--no-initial-controllers")
    for node in (first, second):
        node.start(wait=False)

    def run(*arguments):
        return command([world.millrace, *arguments, "-b", first.server])
    run("health", "--wait", "60s", "--brokers", "2")

    def roles():
        rows = json.loads(run("quorum", "status", "-o", "json"))["items"][0]["replicas"]
        return {row["id"]: row["role"] for row in rows}
    wait_for(lambda: roles().get(2) == "observer", "the second controller as observer", 30)
    run("quorum", "add-voter", "2", "--endpoint",
        f"CONTROLLER://127.0.0.1:{second.controller_port}")
    check_equal(roles(), {1: "leader", 2: "voter"}, "after add-voter")
    run("quorum", "remove-voter", "2", "--yes")
    check(roles().get(2) != "voter", "2 votes no more")
    text = command([world.millrace, "quorum", "add-voter", "7", "--endpoint", "CONTROLLER://h:1",
                    "--timeout", "3s", "-b", first.server], code=None)
    check_equal(text[0], 5, "a controller that nobody knows")


def test_racks_in_files(world):
    world.only_millrace()
    config = world.folder / "broker.properties"
    config.write_text("node.id=1\n# rack\nbroker.rack=x\n")
    command([world.millrace, "rack", "set", "FD0UD1", "-c", config])
    check_equal(config.read_text(), "node.id=1\n# rack\nbroker.rack=FD0UD1\n", "the file")
    topology = world.folder / "clusterTopology.json"
    topology.write_text(json.dumps({"hostGroups": {"workernode": [
        {"vmId": 0, "fqdn": "wn0.example.com", "faultDomain": 0, "updateDomain": 4},
        {"vmId": 1, "fqdn": "wn1.example.com", "faultDomain": 1, "updateDomain": 0}]}}))
    rows = json.loads(command([world.millrace, "rack", "import", topology, "-o", "json"]))["items"]
    check_equal(rows[0], {"host": "wn0.example.com", "rack": "FD0UD4"}, "the topology")
    command([world.millrace, "rack", "import", topology, "-c", config, "--host", "wn1"])
    check_in("broker.rack=FD1UD0", config.read_text(), "the file")
    check_equal(command([world.millrace, "rack", "import", topology, "-c", config, "--host", "wn7"],
                        code=None)[0], 5, "a host that is not there")


if __name__ == "__main__":
    main()
