# tests/interop/pods.py: runs the pods of a real control plane with the containers of containers.py.
"""Takes the place of the kubelets, the cluster's DNS and kube-proxy. It is not a kubelet: it implements only the pod
fields that the chart uses, probes more often than a pod asks, and enforces no resource limits or seccomp profile.
A container that fails is not restarted; it fails the test.
Kubernetes' own controllers decide which pods exist, where they run and when they are replaced."""

import base64
import contextlib
import ctypes
import dataclasses
import http.client
import itertools
import os
import pathlib
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from containers import ENDS_WITH_TEST, NETWORK, Container, DockerHost, Image, Place
from control_plane import SERVICE_ADDRESS, ControlPlane
from harness import check, command

ZONE = "topology.kubernetes.io/zone"
# The scheduler would use both nodes of the first zone if the chart did not spread its pods over the zones.
NODES = {"node-1": "zone-a", "node-2": "zone-a", "node-3": "zone-b", "node-4": "zone-c"}
VOLUMES_PER_ZONE = 8
SYNC_SECONDS = 0.25
REFRESH_SECONDS = 2
HOSTS_BYTES = 8192
CLONE_NEWNET = 0x40000000


def enter_network(name: str) -> None:
    """Moves this thread, and the threads and processes that it starts later, into a network namespace."""
    with open(f"/run/netns/{name}", "rb") as namespace:
        check(ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0, f"cannot enter the namespace {name}")


def in_background(function: Callable[..., None], *arguments: Any) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def forward(port: int, target: Callable[[], tuple[str, int]]) -> None:
    """Forwards a port of the nodes' address to the current `target()`."""

    def copy(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def serve(client: socket.socket) -> None:
        with client, contextlib.suppress(OSError, LookupError), socket.create_connection(target()) as server:
            in_background(copy, client, server)
            copy(server, client)

    def accept(listener: socket.socket) -> None:
        while True:
            in_background(serve, listener.accept()[0])

    in_background(accept, socket.create_server((SERVICE_ADDRESS, port)))


def project(folder: pathlib.Path, files: dict[str, bytes], mode: int, group: int) -> None:
    """Writes a Secret or ConfigMap volume in the kubelet's layout: links into `..data`, which is swapped at once."""
    current = folder / "..data"
    if current.exists() and {path.name: path.read_bytes() for path in current.iterdir()} == files:
        return
    version = folder / f"..{time.time_ns()}"
    version.mkdir(parents=True)
    for name, content in files.items():
        (version / name).write_bytes(content)
        os.chown(version / name, 0, group)
        (version / name).chmod(mode)
    (folder / "..new").symlink_to(version.name)
    (folder / "..new").rename(current)
    for name in files:
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")


@dataclasses.dataclass
class Stop:
    """How a deleted pod ended."""

    hook_code: int
    hook_output: str
    exit_code: int


class Pod:
    """One pod object, from its binding to its deletion. A replacement has another Pod and another address."""

    def __init__(self, nodes: "Nodes", manifest: Any, number: int) -> None:
        self.nodes, self.plane, self.manifest, self.number = nodes, nodes.plane, manifest, number
        self.name, self.namespace = manifest["metadata"]["name"], manifest["metadata"]["namespace"]
        self.spec, self.uid = manifest["spec"], manifest["metadata"]["uid"]
        self.path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        self.address, self.sandbox = f"{NETWORK}.{number}", f"pod{number}"
        self.folder = nodes.place.folder / self.sandbox
        self.group = self.spec["securityContext"]["fsGroup"]
        self.container: Container | None = None
        self.ready, self.in_hook = False, False
        self.stop: Stop | None = None
        self.deleted = threading.Event()
        self.thread = in_background(nodes.guarded, self.run)

    def run(self) -> None:
        host = self.nodes.host
        host.connect(self.sandbox, self.number)
        self.report("Pending")
        volumes = {volume["name"]: self.make_volume(volume) for volume in self.spec["volumes"]}
        for init in self.spec.get("initContainers", []):
            check(self.start(init, volumes).wait() == 0, f"the init container of {self.name} failed")
        self.report(self.supervise(volumes))
        host.ip("link", "del", f"veth{self.number}")
        self.deleted.wait()
        self.plane.request("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def supervise(self, volumes: dict[str, pathlib.Path]) -> str:
        """Runs the main container, and returns the pod's last phase."""
        (main,) = self.spec["containers"]
        process = self.start(main, volumes)
        self.report("Running")
        refreshed = time.monotonic()
        while process.poll() is None:
            if self.deleted.wait(SYNC_SECONDS):
                self.terminate(main, process)
            elif self.ready != self.probe("readinessProbe"):
                self.report("Running", ready=not self.ready)
            elif time.monotonic() > refreshed + REFRESH_SECONDS:
                refreshed = time.monotonic()
                for volume in self.spec["volumes"]:
                    if "secret" in volume:
                        self.make_volume(volume)
        is_complete = process.returncode == 0 and self.spec["restartPolicy"] == "Never"
        check(is_complete or self.deleted.is_set(), f"{self.name} exited with code {process.returncode}")
        return "Succeeded" if process.returncode == 0 else "Failed"

    def terminate(self, main: Any, process: "subprocess.Popen[bytes]") -> None:
        code, output = 0, ""
        if "lifecycle" in main and self.container is not None:
            self.in_hook = True
            hook = self.container.inside([*ENDS_WITH_TEST, *main["lifecycle"]["preStop"]["exec"]["command"]])
            code, out, err = command(hook, code=None, timeout=self.spec["terminationGracePeriodSeconds"])
            output, self.in_hook = out + err, False
        process.terminate()
        self.stop = Stop(code, output, process.wait())

    def start(self, spec: Any, volumes: dict[str, pathlib.Path]) -> "subprocess.Popen[bytes]":
        security = self.spec["securityContext"]
        service = {
            "hostname": self.name,
            "user": f"{security['runAsUser']}:{security['runAsGroup']}",
            "environment": self.variables(spec),
            "volumes": [f"{volumes[mount['name']]}:{mount['mountPath']}" for mount in spec["volumeMounts"]],
        }
        container = Container(self.nodes.host, self.sandbox, service)
        container.words = ["env", "--chdir", spec.get("workingDir", "/"), *spec["command"], *spec.get("args", [])]
        with self.nodes.lock:  # containers share the image's mount points
            self.container = container.start()
        entry = self.nodes.entries / self.namespace / self.name
        entry.parent.mkdir(parents=True, exist_ok=True)
        entry.write_text(f'exec {shlex.join(container.inside([]))} "$@"\n')
        assert container.process is not None
        return container.process

    def variables(self, spec: Any) -> dict[str, str]:
        fields = {"metadata.name": self.name, "spec.nodeName": self.spec["nodeName"], "status.hostIP": SERVICE_ADDRESS}
        fields |= {f"metadata.labels['{key}']": value for key, value in self.manifest["metadata"]["labels"].items()}
        found = {"KUBERNETES_SERVICE_HOST": SERVICE_ADDRESS, "KUBERNETES_SERVICE_PORT": "443"}
        for variable in spec.get("env", []):
            if "valueFrom" in variable:
                value = fields.get(variable["valueFrom"]["fieldRef"]["fieldPath"], "")
            else:
                value = re.sub(r"\$\((\w+)\)", lambda name: found.get(name[1], name[0]), variable.get("value", ""))
            found[variable["name"]] = value
        return found

    def make_volume(self, volume: Any) -> pathlib.Path:
        if "nfs" in volume:
            return pathlib.Path(volume["nfs"]["path"])
        folder = self.folder / volume["name"]
        if "persistentVolumeClaim" in volume:
            claim = self.read(f"persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")
            folder = self.nodes.place.folder / claim["spec"]["volumeName"]
            (folder / "lost+found").mkdir(mode=0o700, parents=True, exist_ok=True)
        if "persistentVolumeClaim" in volume or "emptyDir" in volume:
            folder.mkdir(parents=True, exist_ok=True)
            os.chown(folder, 0, self.group)
            folder.chmod(0o2775)
            return folder
        (settings,) = (value for key, value in volume.items() if key != "name")
        files: dict[str, bytes] = {}
        for source in settings.get("sources", [volume]):
            files |= self.files_of(source)
        project(folder, files, settings["defaultMode"], self.group)
        return folder

    def files_of(self, source: Any) -> dict[str, bytes]:
        if token := source.get("serviceAccountToken"):
            bound = {"kind": "Pod", "apiVersion": "v1", "name": self.name, "uid": self.uid}
            request = {"spec": {"expirationSeconds": token["expirationSeconds"], "boundObjectRef": bound}}
            path = f"/api/v1/namespaces/{self.namespace}/serviceaccounts/{self.spec['serviceAccountName']}/token"
            return {token["path"]: self.plane.call("POST", path, request)["status"]["token"].encode()}
        if settings := source.get("secret"):
            encoded = self.read(f"secrets/{settings['secretName']}")["data"]
            data = {key: base64.b64decode(value) for key, value in encoded.items()}
        else:
            settings = source["configMap"]
            data = {key: value.encode() for key, value in self.read(f"configmaps/{settings['name']}")["data"].items()}
        return {item["path"]: data[item["key"]] for item in settings["items"]} if "items" in settings else data

    def read(self, path: str) -> Any:
        return self.plane.call("GET", f"/api/v1/namespaces/{self.namespace}/{path}")

    def probe(self, kind: str) -> bool:
        (main,) = self.spec["containers"]
        if kind not in main:
            return True
        if "exec" in main[kind]:
            return bool(command(self.container.inside(main[kind]["exec"]["command"]), code=None)[0] == 0)
        request, timeout = main[kind]["httpGet"], main[kind]["timeoutSeconds"]
        (port,) = (one["containerPort"] for one in main["ports"] if one["name"] == request["port"])
        if request["scheme"] == "HTTPS":
            connection = http.client.HTTPSConnection(self.address, port, timeout=timeout, context=self.nodes.unverified)
        else:
            connection = http.client.HTTPConnection(self.address, port, timeout=timeout)
        try:
            connection.request("GET", request["path"], headers={"User-Agent": "kube-probe"})
            return connection.getresponse().status == http.client.OK
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def report(self, phase: str, ready: bool = False) -> None:
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        status = {
            "phase": phase,
            "hostIP": SERVICE_ADDRESS,
            "podIP": self.address,
            "podIPs": [{"ip": self.address}],
            "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}],
        }
        self.plane.call("PATCH", f"{self.path}/status", {"metadata": {"uid": self.uid}, "status": status})
        self.ready = ready

    def log(self) -> str:
        return self.container.log.read_text(errors="replace") if self.container else ""


class Nodes:
    """A control plane and four nodes in three zones, all in new network namespaces. The calling thread stays in the
    nodes' namespace. Pods whose names are in `held` do not start, as if their image were still being pulled."""

    def __init__(self, place: Place, image: Image) -> None:
        self.place = place
        self.host = DockerHost(place, image, {})
        enter_network(self.host.namespace)
        self.plane = ControlPlane(place)
        self.plane.start_controllers()
        forward(443, lambda: ("127.0.0.1", self.plane.port))
        self.unverified = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.unverified.check_hostname, self.unverified.verify_mode = False, ssl.CERT_NONE
        self.entries = place.folder / "exec"
        self.pods: list[Pod] = []
        self.held: set[str] = set()
        self.outside_names: list[str] = []  # resolve to the nodes' address
        self.node_ports: dict[int, list[tuple[str, int]]] = {}
        self.errors: list[str] = []
        self.lock, self.closed = threading.Lock(), threading.Event()
        self.numbers = itertools.count(2)
        self.register()
        self.thread = in_background(self.guarded, self.follow)
        place.at_end(self.close)

    def register(self) -> None:
        storage = {
            "metadata": {"name": "zonal", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
        }
        self.plane.call("POST", "/apis/storage.k8s.io/v1/storageclasses", storage)
        for name, zone in NODES.items():
            size = {"cpu": "64" if zone == "zone-a" else "16", "memory": "64Gi", "pods": "100"}
            node = {
                "metadata": {"name": name, "labels": {ZONE: zone, "kubernetes.io/hostname": name}},
                "status": {"capacity": size, "conditions": [{"type": "Ready", "status": "True"}]},
            }
            self.plane.call("POST", "/api/v1/nodes", node)
        for zone, number in itertools.product(sorted(set(NODES.values())), range(VOLUMES_PER_ZONE)):
            in_zone = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
            spec = {
                "storageClassName": "zonal",
                "capacity": {"storage": "100Gi"},
                "accessModes": ["ReadWriteOnce"],
                "local": {"path": str(self.place.folder / f"{zone}-{number}")},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [in_zone]}},
            }
            self.plane.call(
                "POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"{zone}-{number}"}, "spec": spec}
            )

    def guarded(self, function: Callable[[], None]) -> None:
        try:
            function()
        except Exception:
            if not self.closed.is_set():
                self.errors.append(traceback.format_exc())

    def follow(self) -> None:
        while not self.closed.wait(SYNC_SECONDS):
            known = {pod.uid: pod for pod in self.pods}
            for manifest in self.plane.call("GET", "/api/v1/pods")["items"]:
                metadata = manifest["metadata"]
                pod = known.get(metadata["uid"])
                if pod is None and manifest["spec"].get("nodeName") and metadata["name"] not in self.held:
                    self.pods.append(Pod(self, manifest, next(self.numbers)))
                elif pod is not None and "deletionTimestamp" in metadata:
                    pod.deleted.set()
            self.publish_endpoints()

    def publish_endpoints(self) -> None:
        """DNS names and node ports follow the EndpointSlices, so they include only the endpoints that are ready."""
        listed = self.plane.call("GET", "/api/v1/services")["items"]
        services = {(one["metadata"]["namespace"], one["metadata"]["name"]): one["spec"] for one in listed}
        lines = ["127.0.0.1 localhost", f"{SERVICE_ADDRESS} kubernetes.default.svc.cluster.local"]
        lines += [f"{SERVICE_ADDRESS} {name}" for name in self.outside_names]
        for part in self.plane.call("GET", "/apis/discovery.k8s.io/v1/endpointslices")["items"]:
            namespace, name = part["metadata"]["namespace"], part["metadata"]["labels"]["kubernetes.io/service-name"]
            if (service := services.get((namespace, name))) is None:
                continue
            domain = f"{name}.{namespace}.svc.cluster.local"
            endpoints = [one for one in part.get("endpoints") or [] if one["conditions"]["ready"]]
            for endpoint in endpoints:
                lines.append(f"{endpoint['addresses'][0]} {domain}")
                if "hostname" in endpoint:
                    lines.append(f"{endpoint['addresses'][0]} {endpoint['hostname']}.{domain}")
            for port in (one["nodePort"] for one in service["ports"] if "nodePort" in one):
                is_new = port not in self.node_ports
                self.node_ports[port] = [(one["addresses"][0], part["ports"][0]["port"]) for one in endpoints]
                if is_new:
                    forward(port, lambda port=port: self.node_ports[port][0])
        # One write without truncation: the containers have this very file mounted.
        with self.host.hosts.open("r+b", buffering=0) as hosts:
            hosts.write(("\n".join(lines) + "\n").encode().ljust(HOSTS_BYTES, b"\n"))

    def history(self, namespace: str, name: str) -> list[Pod]:
        """The pods that have had this name, the oldest first."""
        return [pod for pod in self.pods if (pod.namespace, pod.name) == (namespace, name)]

    def close(self) -> None:
        self.closed.set()
        self.thread.join()
        for pod in self.pods:
            pod.deleted.set()
            if pod.container is not None:
                pod.container.end()
        shutil.rmtree(self.entries, ignore_errors=True)
