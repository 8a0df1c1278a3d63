#!/usr/bin/env python3
# tests/interop/0114_helm_chart.py: the Helm chart against helm and kube-apiserver, without running pods.
"""The API server accepts what the chart renders, and the chart rejects values that would break a cluster."""

import functools
import json
import re
from typing import Any

import yaml
from containers import Kept
from control_plane import CHART, ControlPlane, Namespace
from harness import ROOT, World, check, check_equal, check_in, command, main, wait_for

SECURE = {"tls": {"secret": "tls"}, "auth": {"secret": "users"}}
EVERYTHING = SECURE | {
    "image": {"repository": "registry.example.com/millrace", "tag": "1.2.3", "pullSecrets": ["registry"]},
    "fullnameOverride": "a" * 41,
    "clusterId": "4L6g3nShT-eMCtK--X86sw",
    "brokers": {
        "replicas": 5,
        "storage": {"size": "1Ti", "class": "fast"},
        "nodeSelector": {"pool": "kafka"},
        "tolerations": [{"key": "kafka", "operator": "Exists"}],
        "resources": {"limits": {"cpu": 4, "memory": "8Gi"}},
    },
    "controllers": {"separate": True, "count": 5, "affinity": {"podAntiAffinity": {}}},
    "faultDomain": {"source": "pod", "whenUnsatisfiable": "DoNotSchedule"},
    "external": {
        "type": "LoadBalancer",
        "host": "kafka-{id}.example.com",
        "annotations": {"external-dns.alpha.kubernetes.io/hostname": "kafka-{id}.example.com"},
        "sourceRanges": ["192.0.2.0/24"],
    },
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
    "podLabels": {"team": "data"},
    "podAnnotations": {"example.com/note": "true"},
    "priorityClassName": "high",
    "extraEnv": [{"name": "MILLRACE_SSL_KEY_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}],
    "extraVolumes": [{"name": "keytab", "secret": {"secretName": "keytab"}}],
    "extraVolumeMounts": [{"name": "keytab", "mountPath": "/etc/keytab"}],
}
RESTORE = {"restore": {"from": "s3://tier/prod?region=eu-west-1", "oldClusterIsGone": True}}
# Only the name of the Prometheus Operator's resource, not its schema.
SERVICE_MONITORS = {
    "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
    "spec": {
        "group": "monitoring.coreos.com",
        "scope": "Namespaced",
        "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
            }
        ],
    },
}


@functools.cache
def control_plane(millrace: str) -> ControlPlane:
    return ControlPlane(Kept(millrace))


def namespace(world: World, name: str) -> Namespace:
    world.only_millrace()
    return Namespace(control_plane(world.millrace), name)


def render(space: Namespace, values: Any = None, release: str = "millrace") -> list[Any]:
    return [one for one in yaml.safe_load_all(space.helm("template", release, CHART, values=values)) if one]


def of_kind(objects: list[Any], kind: str) -> list[Any]:
    return [one for one in objects if one["kind"] == kind]


def selects(selector: dict[str, str], labels: dict[str, str]) -> bool:
    return selector.items() <= labels.items()


def refusal(space: Namespace, verb: str, values: Any) -> str:
    code, _, error = space.helm(verb, "millrace", CHART, values=values, code=None)
    check(code != 0, f"helm {verb} accepts {values}")
    return str(error)


def test_the_api_server_accepts_every_variant(world: World) -> None:
    space = namespace(world, "variants")
    space.plane.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", SERVICE_MONITORS)
    wait_for(lambda: space.plane.request("GET", "/apis/monitoring.coreos.com/v1")[0] == 200, "the new resource")
    single = {"brokers": {"replicas": 1}, "controllers": {"count": 1}, "faultDomain": {"source": "none"}}
    node_ports = {"external": {"type": "NodePort", "allowUnauthenticated": True}, "serviceMonitor": {"enabled": True}}
    for values in ({}, single, node_ports, EVERYTHING, EVERYTHING | RESTORE):
        space.helm("lint", "--strict", CHART, values=values)
        # A violation of the namespace's Pod Security Standard is a warning for a StatefulSet or a Job.
        options = ("--dry-run=server", "--validate=strict", "--warnings-as-errors")
        space.kubectl("create", *options, "-f", "-", stdin=yaml.safe_dump_all(render(space, values)))


def test_the_chart_names_this_version(world: World) -> None:
    world.only_millrace()
    version = json.loads(command([world.millrace, "version", "-o", "json"]))["items"][0]["version"]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    check_equal((chart["version"], chart["appVersion"]), (version, version), "the versions that `dev fmt` copies")


def test_no_password_reaches_the_config_map(world: World) -> None:
    space = namespace(world, "passwords")
    keys = re.findall(r"^\| `(\S+)` \| \w+ \| PASSWORD ", (ROOT / "docs/configuration.md").read_text(), re.M)
    check_in("schema.registry.basic.auth.user.info", keys)
    urls = ("https://user:hunter2@registry.example.com", "az://tier/prod?sv=1&sig=hunter2")
    for key, value in [(key, "hunter2") for key in keys] + [("table.url", url) for url in urls]:
        error = refusal(space, "template", {"config": {key: value}})
        check("readable in a ConfigMap" in error and "hunter2" not in error, f"{key}: {error}")
    render(space, {"config": {"table.url": "abfss://lake@account.dfs.core.windows.net/?auth=token&credentials=/a"}})


def test_the_pods_always_have_a_service_account(world: World) -> None:
    space = namespace(world, "account")
    for values, created, used in (
        ({"faultDomain": {"source": "pod"}}, ["millrace"], "millrace"),
        ({"serviceAccountName": "kafka"}, [], "kafka"),
    ):
        objects = render(space, values)
        check_equal([one["metadata"]["name"] for one in of_kind(objects, "ServiceAccount")], created, "accounts")
        check_equal(of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["serviceAccountName"], used, "used")
    check_equal(of_kind(objects, "ClusterRoleBinding")[0]["subjects"][0]["name"], "kafka", "the role's subject")


def test_selectors_and_external_services(world: World) -> None:
    objects = render(namespace(world, "selectors"), EVERYTHING)
    name = EVERYTHING["fullnameOverride"]
    workloads = of_kind(objects, "StatefulSet") + of_kind(objects, "Job")
    pods = {one["metadata"]["name"]: one["spec"]["template"]["metadata"]["labels"] for one in workloads}
    services = {one["metadata"]["name"]: one for one in of_kind(objects, "Service")}

    def selected(selector: dict[str, str]) -> list[str]:
        return [workload for workload, labels in pods.items() if selects(selector, labels)]

    check_equal(selected(services[name]["spec"]["selector"]), [name], "pods of the client Service")
    check_equal(selected(services[f"{name}-nodes"]["spec"]["selector"]), [name, f"{name}-controller"], "nodes")
    budgets = [selected(one["spec"]["selector"]["matchLabels"]) for one in of_kind(objects, "PodDisruptionBudget")]
    check_equal(budgets, [[name], [f"{name}-controller"]], "pods of the disruption budgets")

    (monitor,) = of_kind(objects, "ServiceMonitor")
    selector = monitor["spec"]["selector"]["matchLabels"]
    scraped = [key for key, one in services.items() if selects(selector, one["metadata"]["labels"])]
    check_equal(scraped, [f"{name}-nodes"], "Services of the ServiceMonitor")
    (endpoint,) = monitor["spec"]["endpoints"]
    check_in({"name": endpoint["port"], "port": 9644}, services[scraped[0]]["spec"]["ports"], "ports")
    check_equal(endpoint["scheme"], "https", "the scheme with TLS")

    annotations = services[f"{name}-4-external"]["metadata"]["annotations"]
    check_equal(list(annotations.values()), ["kafka-4.example.com"], "annotations of the last broker")
    check_equal(of_kind(objects, "ClusterRole"), [], "permissions with faultDomain.source=pod")


def test_config_values_stay_exact(world: World) -> None:
    config = {
        "log.retention.bytes": 1 << 40,
        "log.cleaner.min.cleanable.ratio": 0.25,
        "log.cleanup.policy": ["compact", "delete"],
        "auto.create.topics.enable": False,
        "min.insync.replicas": 1,
        "ssl.principal.mapping.rules": "RULE:^CN=(\\w+)$/$1/,\nDEFAULT",
    }
    space = namespace(world, "config")
    (files,) = of_kind(render(space, {"config": config}), "ConfigMap")
    written = yaml.safe_load(files["data"]["millrace.yaml"])
    check_equal(repr({key: written[key] for key in config}), repr(config), "millrace.yaml")
    check_equal(written["balancer.mode"], "continuous", "the chart's balancer.mode")
    (files,) = of_kind(render(space, {"config": {"balancer.mode": False}}), "ConfigMap")
    check_equal(yaml.safe_load(files["data"]["millrace.yaml"])["balancer.mode"], "off", "an unquoted off")


def test_bad_values_are_rejected(world: World) -> None:
    space = namespace(world, "bad")
    for values, message in (
        ({"replicas": 4}, "replicas"),
        ({"brokers": {"replicas": "many"}}, "replicas"),
        ({"brokers": {"storage": {"size": "100"}}}, "size"),
        ({"controllers": {"count": 2}}, "count"),
        ({"clusterId": "production"}, "clusterId"),
        ({"config": {"log": {"retention": {"ms": 1}}}}, "config"),
        ({"auth": {"superUsers": ["a;User:b"]}}, "superUsers"),
        ({"external": {"host": "kafka/{id}"}}, "host"),
        ({"brokers": {"replicas": 2}}, "error: brokers.replicas is 2, but the first 3 brokers are the controllers"),
        ({"fullnameOverride": "a" * 42}, "fix: Set fullnameOverride to at most 41"),
        ({"config": {"log.dirs": "/data"}}, "error: config sets log.dirs, which the chart manages"),
        ({"config": {"delegation.token.secret.key": "hunter2"}}, "as MILLRACE_DELEGATION_TOKEN_SECRET_KEY"),
        ({"config": {"broker.domain.source": "aws"}}, "fix: Set faultDomain.source to none."),
        (RESTORE, "fix: Set clusterId"),
        (EVERYTHING | {"restore": {"from": "s3://tier"}}, "restore.oldClusterIsGone=true"),
        (EVERYTHING | {"restore": {"from": "s3://a:hunter2@tier"}}, "restore.from contains a credential"),
        ({"external": {"type": "NodePort"}}, "fix: Set auth.secret."),
        (SECURE | {"external": {"type": "LoadBalancer", "host": "kafka.example.com"}}, "contains {id}"),
    ):
        error = refusal(space, "template", values)
        check_in(message, error, f"the error for {values}")
        check("hunter2" not in error, "an error quotes a secret")


def test_an_upgrade_keeps_what_the_nodes_agree_on(world: World) -> None:
    space = namespace(world, "upgrade")

    def template() -> Any:
        return space.get("statefulsets/millrace", "apis/apps/v1")["spec"]["template"]

    def cluster_id(objects: list[Any]) -> str:
        (main_container,) = of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["containers"]
        return str(next(one["value"] for one in main_container["env"] if one["name"] == "CLUSTER_ID"))

    space.helm("install", "millrace", CHART)
    installed = template()
    check_in(cluster_id(render(space)), json.dumps(installed), "the installed pods")
    check(cluster_id(render(space)) != cluster_id(render(space, release="other")), "two releases share a cluster id")
    space.helm("upgrade", "millrace", CHART, values={"brokers": {"replicas": 7}})
    check_equal(template(), installed, "the pod template after scaling")
    for values, message in (
        ({"clusterId": "4L6g3nShT-eMCtK--X86sw"}, "error: clusterId cannot change from"),
        ({"controllers": {"count": 1}}, "error: controllers.count cannot change from '3' to '1'"),
        ({"controllers": {"separate": True}}, "error: controllers.separate cannot change"),
        (RESTORE, "error: restore.from cannot change from 'not set' to 'set'"),
        ({"tls": {"secret": "tls"}}, "fix: Run helm uninstall"),
        ({"auth": {"secret": "users"}}, "error: auth.secret cannot change from 'not set' to 'set'"),
        ({"fullnameOverride": "kafka"}, "fix: Set fullnameOverride=millrace"),
        ({"brokers": {"replicas": 5}}, "error: brokers.replicas cannot fall from 7 to 5"),
    ):
        check_in(message, refusal(space, "upgrade", values), f"the error for {values}")


if __name__ == "__main__":
    main()
