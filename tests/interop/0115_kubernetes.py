#!/usr/bin/env python3
# tests/interop/0115_kubernetes.py: the pods of the Helm chart, and the commands of docs/kubernetes.md.
"""helm installs the chart into a real control plane, and pods.py runs its pods from the image of docker/Dockerfile.
The page's commands run as written, except that `kubectl exec` enters the container directly."""

import contextlib
import functools
import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

from certificates import Certificate
from containers import Kept, OwnImage
from control_plane import CHART, PROGRAMS, SERVICE_ADDRESS, Namespace, install_programs
from harness import World, check, check_equal, check_in, command, main, wait_for
from manual import sections
from pods import NODES, Nodes, Pod

PAGE = "docs/kubernetes.md"
SECURITY = "TLS, users and external access"
RESTORE = "Restore a lost cluster"
RECOVER = "Recover the quorum"
SECONDS = 180
KUBECTL = """kubectl() {{
    [ "$1 $2 $4" = "exec -i --" ] || {{ {programs}/kubectl "$@"; return; }}
    sh {entries}/"$3" "${{@:5}}"
}}
"""


@functools.cache
def shared_nodes(millrace: str) -> Nodes:
    install_programs()  # this and the image need the machine's network, which Nodes leaves
    place = Kept(millrace)
    return Nodes(place, OwnImage(place))


class Operator:
    """The user of one namespace, in a directory that has the chart at docker/helm."""

    def __init__(self, world: World, name: str) -> None:
        world.only_millrace()
        self.world, self.nodes = world, shared_nodes(world.millrace)
        self.space = Namespace(self.nodes.plane, name)
        self.blocks = sections(PAGE)
        self.unused = {(heading, index) for heading, found in self.blocks.items() for index in range(len(found))}
        self.functions = KUBECTL.format(programs=PROGRAMS, entries=self.nodes.entries / name)
        self.functions += self.blocks["Install"][1].splitlines()[0] + "\n"
        self.numbers = itertools.count()
        self.nodes.errors.clear()
        self.nodes.held.clear()
        shutil.copytree(CHART, world.folder / "docker/helm")

    def begin(self, script: str) -> Callable[[], str]:
        """Starts a script. The returned function waits for its success and returns its output."""
        base = self.world.folder / f"script-{next(self.numbers)}"
        out, err = base.with_suffix(".out"), base.with_suffix(".err")
        with out.open("wb") as stdout, err.open("wb") as stderr:
            process = subprocess.Popen(
                ["bash", "-eo", "pipefail", "-c", self.functions + script],
                cwd=self.world.folder,
                env=self.space.environment,
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
                start_new_session=True,
            )
        self.world.at_end(lambda: process.poll() is None and os.killpg(process.pid, signal.SIGKILL))

        def result() -> str:
            self.wait(lambda: process.poll() is not None, script)
            check(process.returncode == 0, f"{script}: exit {process.returncode}\n{out.read_text()}{err.read_text()}")
            return out.read_text()

        return result

    def shell(self, script: str) -> str:
        return self.begin(script)()

    def section(self, heading: str, *indexes: int) -> str:
        """Some blocks of a section of the page, or all."""
        indexes = indexes or tuple(range(len(self.blocks[heading])))
        self.unused -= {(heading, index) for index in indexes}
        return "".join(self.blocks[heading][index] for index in indexes)

    def follow(self, heading: str, *indexes: int) -> None:
        self.shell(self.section(heading, *indexes))

    def items(self, words: str) -> Any:
        return json.loads(self.shell(f"mr {words} -o json"))["items"]

    def pod(self, name: str) -> Pod:
        return self.wait(lambda: self.nodes.history(self.space.name, name), f"the pod {name}")[-1]

    def pods(self, count: int = 3) -> list[Pod]:
        return [self.pod(f"millrace-{ordinal}") for ordinal in range(count)]

    def wait(self, condition: Any, what: str) -> Any:
        def holds() -> Any:
            check(not self.nodes.errors, "".join(self.nodes.errors))
            return condition()

        return wait_for(holds, what, SECONDS)

    def evict(self, name: str) -> int:
        """The status of an eviction that is only tried."""
        body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return self.nodes.plane.request("POST", f"{self.pod(name).path}/eviction?dryRun=All", body)[0]

    def as_client(self, *words: Any, stdin: str = "", code: int | None = 0) -> Any:
        """A `millrace` command outside the pods, with the cluster's DNS names."""
        script = f'mount --bind {self.nodes.host.hosts} /etc/hosts && exec "$@"'
        arguments = ["unshare", "--mount", "sh", "-c", script, "sh", self.world.millrace, *words]
        return command(arguments, stdin=stdin, code=code, env={"PATH": "/usr/bin:/bin", "HOME": self.world.folder})


@contextlib.contextmanager
def operator(world: World, name: str) -> Iterator[Operator]:
    user = Operator(world, name)
    try:
        yield user
        check(not user.nodes.errors, "".join(user.nodes.errors))
    except Exception:
        print(*user.nodes.errors, user.space.kubectl("get", "pods,pvc", "-o", "wide"))
        for pod in user.nodes.pods:
            if pod.namespace == name:
                print(f"---- {pod.name} at {pod.address}: {pod.stop}", *pod.log().splitlines()[-10:], sep="\n")
        raise


def first_start(user: Operator) -> None:
    """Controllers that wait for a late pod are alive, but not ready."""
    user.nodes.held.add("millrace-2")
    install = user.begin(user.section("Install", 0))
    for pod in user.pods(2):
        user.wait(lambda pod=pod: "waiting for" in pod.log(), f"{pod.name} to wait for the other voters")
        probes = [pod.probe(kind) for kind in ("startupProbe", "livenessProbe", "readinessProbe")]
        check_equal(probes, [True, True, False], f"the probes of {pod.name}")
    user.nodes.held.clear()
    install()
    user.follow("Install", 1)
    zones = {ordinal: NODES[pod.spec["nodeName"]] for ordinal, pod in enumerate(user.pods())}
    check_equal(sorted(zones.values()), ["zone-a", "zone-b", "zone-c"], "zones of the pods")
    check_equal({one["id"]: one["rack"] for one in user.items("broker list")}, zones, "racks")


def check_privileges(user: Operator) -> None:
    pod = user.pod("millrace-0")
    check_equal(pod.container.execute("id", "-u").strip(), "1000", "the user of the broker")
    check(pod.container.execute("test", "-e", "/opt/millrace/kubernetes/token", code=None)[0], "the broker has a token")
    token = (pod.folder / "kubernetes/token").read_text()
    paths = ("nodes/node-1", "nodes", f"namespaces/{user.space.name}/secrets", f"namespaces/{user.space.name}/pods")
    statuses = [user.nodes.plane.request("GET", f"/api/v1/{path}", token=token)[0] for path in paths]
    check_equal(statuses, [200, 403, 403, 403], "what the init container's token may read")
    # `kubectl port-forward` connects from inside the pod.
    check_in("orders", pod.container.execute("curl", "-sf", "http://localhost:9644/api/v1/topics"))


def rolling_update(user: Operator) -> None:
    """The first pod of the update does not stop while another broker hangs."""
    before = user.pods()
    hung = before[1].container.process
    user.wait(lambda: user.evict("millrace-0") == 201, "the budget to allow an eviction")
    hung.send_signal(signal.SIGSTOP)
    try:
        user.wait(lambda: not before[1].ready and user.evict("millrace-0") == 429, "the budget to refuse an eviction")
        update = user.begin(user.section("Change settings or upgrade"))
        user.wait(lambda: before[2].in_hook or before[2].stop, "the preStop hook")
        user.wait(lambda: under_replicated(before[2]), "the ISRs to shrink")
        check(before[2].in_hook, f"the pod stopped although that was not safe: {before[2].stop}")
        user.shell("echo during | mr produce orders")
    finally:
        hung.send_signal(signal.SIGCONT)
    update()
    for old, new in zip(before, user.pods(), strict=True):
        check_equal((old.stop.hook_code, old.stop.exit_code), (0, 0), f"the end of {old.name}: {old.stop}")
        check(new.address != old.address and new.ready, f"{old.name} was not replaced")
    user.shell("mr health --wait 2m --brokers 3")
    check_in("259200000", user.shell("mr config get topic orders retention.ms -o json"))


def under_replicated(pod: Pod) -> int:
    return int(json.loads(pod.container.execute("curl", "-s", "localhost:9644/health/cluster"))["underReplicated"])


def voters(user: Operator) -> dict[int, str]:
    (status,) = user.items("quorum status")
    return {one["id"]: one["directoryId"] for one in status["replicas"] if one["role"] != "observer"}


def scaling(user: Operator) -> None:
    before, quorum = user.pods(), voters(user)
    user.follow("Add a broker")
    check_equal(user.pods(), before, "the first pods after scaling")
    check_equal(voters(user), quorum, "the voters after scaling")
    (topic,) = user.items("topic describe orders")
    check(any(3 in one["replicas"] for one in topic["partitions"]), "the new broker has no replicas")
    user.follow("Remove a broker")
    check_equal([one["id"] for one in user.items("broker list")], [0, 1, 2], "brokers")


def lost_volume(user: Operator) -> None:
    before = voters(user)
    user.follow("Replace a volume")
    user.wait(lambda: voters(user).get(1) not in (None, before[1]), "the new voter")
    check_in("joining the quorum as a new voter", user.pod("millrace-1").log())


def secure_reinstall(user: Operator) -> None:
    """All pods return with new addresses, TLS and SASL."""
    folder, domain = user.world.folder, f"{user.space.name}.svc.cluster.local"
    user.nodes.outside_names = [f"kafka-{number}.example.com" for number in range(3)]
    names = f"subjectAltName=DNS:millrace.{domain},DNS:*.millrace-nodes.{domain},DNS:*.example.com\n"
    authority = Certificate(user.world, "ca")

    def issue() -> Certificate:
        certificate = Certificate(user.world, "millrace", authority, extensions=names + "extendedKeyUsage=serverAuth\n")
        for name, source in (("tls.crt", certificate.crt), ("tls.key", certificate.key), ("ca.crt", authority.crt)):
            shutil.copy(source, folder / name)
        return certificate

    def login(name: str) -> pathlib.Path:
        password = (folder / "users" / name).read_text().strip().replace("\\", "\\" * 4).replace('"', '\\\\"')
        (folder / f"{name}.properties").write_text(
            f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={authority.crt}\n"
            "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule "
            f'required username="{name}" password="{password}";\n'
        )
        return folder / f"{name}.properties"

    def produce(name: str, topic: str) -> int:
        words = ("produce", topic, "-b", "kafka-0.example.com:30092", "--command-config", login(name))
        return int(user.as_client(*words, stdin="outside\n", code=None)[0])

    issue()
    user.follow(SECURITY)
    user.shell("mr health --wait 2m --brokers 3")
    user.wait(lambda: produce("alice", "orders") == 0, "alice to produce from outside")
    check_equal(produce("alice", "payments"), 4, "the exit code without an ACL")
    inside = ("-b", f"millrace.{domain}:9092", "--command-config", login("admin"))
    lines = user.as_client("consume", "orders", "-n", "3", "-o", "json", *inside).splitlines()
    records = [json.loads(line)["value"] for line in lines]
    check_equal(sorted(records), ["during", "hello", "outside"], "the records of all steps")
    check_no_password_is_visible(user)

    # A renewed certificate, a new user and a changed password restart no pod.
    before, renewed = user.pods(), issue()
    (folder / "users/alice").write_text('a "new", pa$$\\word\n')
    (folder / "users/bob").write_text("bob's")
    for block in user.blocks[SECURITY][:2]:
        user.shell(block.splitlines()[-1] + " --dry-run=client -o yaml | kubectl replace -f -")
    user.shell("helm upgrade millrace docker/helm --reset-then-reuse-values")
    user.wait(lambda: produce("alice", "orders") == 0, "the new password")
    check_equal([one["name"] for one in user.items("user list")], ["admin", "alice", "bob"], "SCRAM users")

    def served_certificate() -> Any:
        with socket.create_connection((SERVICE_ADDRESS, 30093)) as raw, user.nodes.unverified.wrap_socket(raw) as tls:
            return tls.getpeercert(binary_form=True)

    user.wait(lambda: served_certificate() == renewed.der, "the renewed certificate")
    check_equal(user.pods(), before, "the pods after the upgrade")

    console = [
        "curl",
        "-s",
        "--noproxy",
        "*",
        "--cacert",
        authority.crt,
        f"https://millrace.{domain}:9644/api/v1/topics",
    ]
    console += ["--resolve", f"millrace.{domain}:9644:{before[0].address}"]
    check_in("authentication is required", command(console))
    admin = f'user = "admin:{(folder / "users/admin").read_text().strip()}"'
    check_in("orders", command([*console, "--config", "-"], stdin=admin))


def check_no_password_is_visible(user: Operator) -> None:
    seen = user.space.kubectl("get", "statefulsets,pods,configmaps,services,events", "-o", "yaml")
    seen += user.space.helm("get", "all", "millrace") + "".join(pod.log() for pod in user.nodes.pods)
    for pod in user.pods():
        for part in ("cmdline", "environ"):
            seen += pathlib.Path(f"/proc/{pod.container.process.pid}/{part}").read_text()
    for path in (user.world.folder / "users").iterdir():
        check(path.read_text().strip() not in seen, f"the password of {path.name} is visible")


def test_the_manual(world: World) -> None:
    with operator(world, "kafka") as user:
        first_start(user)
        check_privileges(user)
        rolling_update(user)
        scaling(user)
        lost_volume(user)
        last = user.pods()
        user.follow("Uninstall")
        for pod in last:
            user.wait(lambda pod=pod: pod.stop, f"{pod.name} to stop")
            check_equal(pod.stop.exit_code, 0, f"the exit code of {pod.name}")
        secure_reinstall(user)
        user.section(RESTORE)  # test_a_restore runs it
        user.section(RECOVER)  # and test_a_lost_quorum this
        check_equal(sorted(user.unused), [], "blocks of the page that were not run")


def test_a_restore(world: World) -> None:
    """All volumes are lost. The store is a directory that every pod mounts."""
    with operator(world, "restore") as user:
        store = user.nodes.place.folder / "tier"
        store.mkdir()
        store.chmod(0o777)
        config = {"remote.log.storage.system.enable": True, "remote.log.storage.url": "file:///tier"}
        values = {
            "config": config | {"remote.log.manager.task.interval.ms": 300},
            "faultDomain": {"nodeIsUpdateDomain": True},
            "extraVolumes": [{"name": "tier", "nfs": {"server": "localhost", "path": str(store)}}],
            "extraVolumeMounts": [{"name": "tier", "mountPath": "/tier"}],
        }
        (world.folder / "values.yaml").write_text(json.dumps(values))
        user.space.kubectl(
            "label", "namespace", "restore", "pod-security.kubernetes.io/enforce=baseline", "--overwrite"
        )
        user.shell("helm install millrace docker/helm -f values.yaml --wait; mr health --wait 2m --brokers 3")
        racks = [f"/{NODES[pod.spec['nodeName']]}/{pod.spec['nodeName']}" for pod in user.pods()]
        check_equal([one["rack"] for one in user.items("broker list")], racks, "racks with two axes")
        user.shell("mr topic create orders -p 1 -c remote.storage.enable=true -c segment.bytes=1MiB")
        user.shell("seq -f %01000.0f 0 2999 | mr produce orders")
        user.wait(lambda: list(store.glob("orders-*/0/*.rsm-manifest")), "an upload")
        user.shell(user.section("Uninstall") + "kubectl delete pvc --all")
        user.shell(user.section(RESTORE).replace("s3://kafka-tier/prod", "file:///tier"))
        check_equal(user.shell("mr consume orders --from earliest -n 1 -f %s"), "0" * 1000, "the first record")


def test_a_lost_quorum(world: World) -> None:
    with operator(world, "quorum") as user:
        (world.folder / "values.yaml").write_text("{}")
        user.shell("helm install millrace docker/helm --wait; mr health --wait 2m --brokers 3")
        user.shell("mr topic create orders -p 3; seq 30 | mr produce orders")
        user.shell('LOST="data-millrace-0 data-millrace-2"\n' + user.section(RECOVER))
        check_equal(len(user.shell("mr consume orders --from earliest -e -f '%s\\n'").split()), 30, "the records")
        check_equal(sorted(voters(user)), [0, 1, 2], "voters")


def test_separate_controllers(world: World) -> None:
    """Also: the zone from the pod's label, node ports without a host name, and both early ends of the preStop hook."""
    with operator(world, "separate") as user:
        values = {
            "brokers": {"replicas": 2},
            "controllers": {"separate": True},
            "faultDomain": {"source": "pod"},
            "external": {"type": "NodePort", "firstNodePort": 31000, "allowUnauthenticated": True},
            "shutdown": {"waitSeconds": 2},
        }
        user.space.helm("install", "millrace", CHART, "--wait", values=values)
        user.shell("mr health --wait 2m --brokers 2")
        check_equal(sorted(voters(user)), [9000, 9001, 9002], "voters")
        zones = {ordinal: NODES[pod.spec["nodeName"]] for ordinal, pod in enumerate(user.pods(2))}
        check_equal({one["id"]: one["rack"] for one in user.items("broker list")}, zones, "racks")
        user.shell("mr topic create single -p 2 -r 1")
        user.as_client("produce", "single", "-p", "1", "-b", f"{SERVICE_ADDRESS}:31000", stdin="hello\n")

        def delete(name: str) -> Any:
            pod = user.pod(name)
            user.space.kubectl("delete", "pod", name)
            check_equal(pod.stop.exit_code, 0, f"the exit code of {name}")
            return pod.stop

        check_in("waiting cannot help", delete("millrace-1").hook_output)
        user.nodes.held.add("millrace-controller-0")
        check_equal(delete("millrace-controller-0").hook_code, 0, "the hook of the first controller")
        check_in("not safe after 2 s", delete("millrace-controller-1").hook_output)
        user.nodes.held.clear()
        user.shell("mr health --wait 2m --brokers 2")
        check_in("hello", user.shell("mr consume single -n 1"))


def test_a_single_node_without_a_zone(world: World) -> None:
    with operator(world, "single") as user:
        values = {"brokers": {"replicas": 1}, "controllers": {"count": 1}, "faultDomain": {"label": "example.com/rack"}}
        user.space.helm("install", "millrace", CHART, values=values)
        pod = user.pod("millrace-0")
        user.wait(lambda: pod.ready, "the pod to be ready")
        check_in("has no label example.com/rack", pod.log())
        check_equal([one["rack"] for one in user.items("broker list")], [pod.spec["nodeName"]], "racks")
        check_in("hello", user.shell("echo hello | mr produce orders; mr consume orders -g readers -n 1"))


if __name__ == "__main__":
    main()
