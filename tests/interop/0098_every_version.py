#!/usr/bin/env python3
# tests/interop/0098_every_version.py: every API in every advertised version gets an answer.
"""The requests are made from the schemas and the node's ApiVersions, so new APIs and versions are covered. Each is
sent with names that exist, with names that do not, with empty lists, with nulls and with the longest strings.
Then single requests whose answer depends on the listener or the metadata.version."""

import socket
import struct

from by_schema import REQUESTS, Client, decode_response, encode_request, error_codes, within
from harness import check, check_equal, free_ports, long_only, main, wait_for
from sample_requests import OTHER_BROKER, USERS, Node, Sample, lists_of

import wire

AUTHORIZATION_ERRORS = {29, 30, 31, 53, 65}
INVALID_CONFIG, POLICY_VIOLATION = 40, 44
BROKER, GROUP = 4, 32
STRING_BYTES_MAX = 32_767
# A denied user gets an answer without an error from these: they need no permission, or leave out what is hidden.
OPEN_TO_ALL = {
    "ApiVersions",
    "DescribeCluster",
    "DescribeDelegationToken",
    "ExpireDelegationToken",
    "GetTelemetrySubscriptions",
    "ListGroups",
    "ListTransactions",
    "PushTelemetry",
    "RenewDelegationToken",
}
# On a listener with SASL these two start another authentication.
OF_SASL = ("SaslHandshake", "SaslAuthenticate")


class Unknown(Sample):
    def name(self, kind, number):
        return f"none-{self.serial}"


class Empty(Sample):
    def field(self, field, path, number):
        return [] if field.array else super().field(field, path, number)


class Nulls(Sample):
    """Null wherever the version allows it, except in filters, where that would delete every ACL."""

    of_lists = False

    def field(self, field, path, number):
        if within(self.version, field.null) and field.array == self.of_lists and self.api != "DeleteAcls":
            return None
        return super().field(field, path, number)


class NullLists(Nulls):
    of_lists = True


class Longest(Sample):
    def string(self, path, number):
        return super().string(path, number) if path[-1] in ("host", "cluster_id") else "x" * STRING_BYTES_MAX


class LongestClientId(Sample):
    client = b"\xff" * STRING_BYTES_MAX  # not UTF-8: each byte is replaced by three


class LongestNames(Sample):
    def name(self, kind, number):
        return "x" * STRING_BYTES_MAX


class LongestGroup(Sample):
    def name(self, kind, number):
        return self.api.ljust(STRING_BYTES_MAX, "x") if kind == "group" else super().name(kind, number)


def requests(node, client):
    """(API, version, what it is, the request). What deletes comes last."""
    for api, versions in sorted(client.advertised().items(), key=lambda row: row[0].startswith("Delete")):
        # Produce is advertised from v0 for librdkafka, as in Kafka; versions below 3 close the connection.
        for version in (v for v in versions if api != "Produce" or v >= 3):
            for kind in (
                Sample,
                Unknown,
                Empty,
                Nulls,
                NullLists,
                Longest,
                LongestNames,
                LongestGroup,
                LongestClientId,
            ):
                yield api, version, kind.__name__, kind(node, api, version).encoded()
            twice = {path: [0, 0] for path in lists_of(REQUESTS[api].root, version)}
            yield api, version, "Twice", Sample(node, api, version, twice).encoded()


def in_envelope(client, user, request):
    """The inner response; None where the controller refuses the Envelope."""
    principal = b"\0\0\x05User" + bytes([len(user) + 1]) + user.encode() + b"\0\0"
    answer = client.call(
        "Envelope",
        0,
        request_data=request,
        request_principal=principal,
        client_host_address=socket.inet_aton("127.0.0.1"),
    )
    return answer["response_data"] if answer["error_code"] == 0 else None


def ask_everything(node, listener, user, enveloped=False):
    """What got no answer, and the APIs that answered with an authorization error."""

    def connect():
        return node.connect(listener, "allowed" if enveloped else user, timeout=20)

    client, faults, refusing = connect(), [], set()
    plain_port = node.broker.port if listener == "broker" else node.broker.controller_port
    for api, version, kind, request in requests(node, client):
        try:
            if api in OF_SASL:
                with Client(plain_port) as other:
                    frame = other.exchange(request)
            else:
                frame = in_envelope(client, user, request) if enveloped else client.exchange(request)
            if frame is not None and error_codes(decode_response(api, version, frame)) & AUTHORIZATION_ERRORS:
                refusing.add(api)
        except (wire.Closed, OSError, struct.error) as error:
            faults.append(
                f"{api} v{version} ({kind}) of {user} on the {listener} listener"
                f"{' in an Envelope' if enveloped else ''}: {type(error).__name__}"
            )
            check(node.broker.alive(), f"the node ended: {faults[-1]}")
            client.socket.close()
            client = connect()
    served = set(client.advertised())
    client.socket.close()
    return faults, refusing, served


def check_answered(faults):
    check(not faults, f"{len(faults)} requests got no answer:\n" + "\n".join(faults))


def test_allowed_and_denied(world):
    world.only_millrace()
    node, faults = Node(world, 2), []
    for user in reversed(USERS):
        for listener, enveloped in (("controller", True), ("controller", False), ("broker", False)):
            unanswered, refusing, served = ask_everything(node, listener, user, enveloped)
            faults += unanswered
            if user == "denied" and not enveloped:
                missing = served - refusing - OPEN_TO_ALL - set(OF_SASL)
                faults += [f"{api} on the {listener} listener is never refused" for api in sorted(missing)]
    check_answered(faults)
    node.broker.stop().start()  # all that was stored can be read
    with Client(node.broker.port) as admin:
        wait_for(lambda: node.coordinators_serve(admin), "the coordinators to load their logs")


@long_only
def test_without_an_authorizer(world):
    world.only_millrace()
    node = Node(world, 2, authorizer=False)
    check_answered(
        [fault for listener in ("broker", "controller") for fault in ask_everything(node, listener, "allowed")[0]]
    )


def test_records_that_cannot_be_stored_are_refused(world):
    world.only_millrace()
    node = Node(world, 1)
    with node.connect("broker", "denied") as client, Client(node.broker.port) as admin:

        def create_token(renewers):
            longest = {"principal_type": "User", "principal_name": "x" * (STRING_BYTES_MAX - len("User:"))}
            return client.call("CreateDelegationToken", 3, renewers=[longest] * renewers)["error_code"]

        def epoch():
            quorum = admin.call("DescribeQuorum", 0, topics=[{"topic_name": "__cluster_metadata", "partitions": [{}]}])
            return quorum["topics"][0]["partitions"][0]["leader_epoch"]

        before = epoch()
        check_equal(create_token(1), 0, "a token with the longest renewer")
        check_equal(create_token(300), POLICY_VIOLATION, "a token that is larger than a batch of the metadata log")
        check_equal(epoch(), before, "the controller's epoch")
    node.broker.stop().start()


def group_configs(count):
    return [{"resource_type": GROUP, "resource_name": f"g{i}", "configuration_keys": None} for i in range(count)]


def test_small_requests_get_no_huge_answers(world):
    world.only_millrace()
    broker = world.broker(
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", super_users="User:ANONYMOUS"
    )
    with Client(broker.port) as client:
        results = client.call("DescribeConfigs", 4, resources=group_configs(20_000))["results"]
        check_equal([results[i]["error_code"] for i in (0, 999, -1)], [0, 0, POLICY_VIOLATION], "configs of groups")
        acl = {"resource_type": 2, "resource_pattern_type": 3, "principal": "User:a", "host": "*"}
        acl |= {"operation": 3, "permission_type": 3}
        client.call("CreateAcls", 3, creations=[{**acl, "resource_name": f"t{i}"} for i in range(400)])
        every = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1, "permission_type": 1}
        every |= dict.fromkeys(("resource_name_filter", "principal_filter", "host_filter"))
        refused = client.call("DeleteAcls", 3, filters=[every] * 400)["filter_results"]
        check_equal({one["error_code"] for one in refused}, {POLICY_VIOLATION}, "400 filters for 400 ACLs")
        deleted = client.call("DeleteAcls", 3, filters=[every])["filter_results"]
        check_equal(len(deleted[0]["matching_acls"]), 400, "ACLs that the refused request left")


def test_a_brokers_client_id_evades_no_quota_on_a_client_listener(world):
    world.only_millrace()
    broker, port = world.broker(started=False), free_ports(1)[0]
    for key in ("listeners", "advertised.listeners"):
        broker.settings[key] += f",CLIENTS://127.0.0.1:{port}"
    broker.settings["listener.security.protocol.map"] += ",CLIENTS:PLAINTEXT"
    broker.write_config()
    broker.format().start()
    with Client(broker.port) as admin:
        limit = {"key": "request_percentage", "value": 0.01, "remove": False}
        entity = {"entity_type": "user", "entity_name": None}
        admin.call("AlterClientQuotas", 1, entries=[{"entity": [entity], "ops": [limit]}])
    request = encode_request("DescribeConfigs", 4, {"resources": group_configs(500)}, client=b"broker-1-app")

    def throttle_on(listener_port):
        with Client(listener_port) as client:
            return decode_response("DescribeConfigs", 4, client.exchange(request))["throttle_time_ms"]

    wait_for(lambda: throttle_on(port) > 0, "a throttle on the client listener")
    check_equal(throttle_on(broker.port), 0, "the throttle on the inter-broker listener")


def cordon(port, broker_id, value):
    with Client(port) as client:
        return client.call(
            "IncrementalAlterConfigs",
            1,
            resources=[
                {
                    "resource_type": BROKER,
                    "resource_name": str(broker_id),
                    "configs": [{"name": "cordoned.log.dirs", "value": value}],
                }
            ],
        )["responses"][0]["error_code"]


def test_a_controller_does_not_widen_the_cordon_of_another_broker(world):
    world.only_millrace()
    broker = Node(world, 1, authorizer=False).broker
    check_equal(cordon(broker.controller_port, OTHER_BROKER, "/typo"), INVALID_CONFIG, "a path that it cannot check")
    check_equal(cordon(broker.controller_port, OTHER_BROKER, ""), 0, "an empty list")
    check_equal(cordon(broker.port, 1, str(broker.data)), 0, "a path of the broker that is asked")


def test_cordons_apply_from_their_metadata_version(world):
    broker = world.broker(started=False, cordoned_log_dirs="*")
    broker.format("--standalone", "--release-version", "4.2-IV1").start()
    with Client(broker.port) as client:

        def is_cordoned():
            return client.call("DescribeLogDirs", 5, topics=[])["results"][0]["is_cordoned"]

        check(not is_cordoned(), "a directory is cordoned at 4.2-IV1")
        answer = client.call(
            "UpdateFeatures", 2, feature_updates=[{"feature": "metadata.version", "max_version_level": 30}]
        )
        check_equal(answer["error_code"], 0, "the upgrade to 4.3-IV0")
        wait_for(is_cordoned, "the directory to be cordoned at 4.3-IV0")


if __name__ == "__main__":
    main()
