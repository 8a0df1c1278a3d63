# tests/interop/sample_requests.py: a node with things in it, and a request of any API that names them.
"""Requests are filled from their schemas, by the names of the fields, so a new API needs no code here to be sent.
Add to STRINGS, NUMBERS or OF_API where it needs particular values to get past its first checks."""

import functools
import itertools
import struct

from by_schema import REQUESTS, Client, encode_request, error_codes, fields_of, within
from harness import CLUSTER_ID, check, free_ports, wait_for

import wire

USERS = ("allowed", "denied")
PASSWORD = "secret"
WIDE = "wide"  # a topic with as many partitions as there are other topics
OTHER_BROKER, OTHER_NODE = 77, 78  # the first is registered; nothing listens for either
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER = range(2, 8)
LITERAL, ALL, READ, ALLOW = 3, 2, 3, 3
UNKNOWN_TOPIC_OR_PARTITION = 3
BATCH = wire.batch([b"value"])

# By the name of the field, or of its list and the field: what a string names, or its value.
TOPIC_LISTS = ("topics", "topic_data", "v3_and_below_topics")
KINDS = {
    **dict.fromkeys(
        (
            "topic",
            "topic_name",
            "topic_names",
            "subscribed_topic_names",
            "resource_name",
            *(f"{name}.name" for name in TOPIC_LISTS),
        ),
        "topic",
    ),
    **dict.fromkeys(("group_id", "groups", "group_ids", "groups_names", "key", "coordinator_keys"), "group"),
    **dict.fromkeys(("transactional_id", "transactional_ids", "v3_and_below_transactional_id"), "txn"),
}
STRINGS = {
    "cluster_id": CLUSTER_ID,
    "host": "127.0.0.1",
    "creations.host": "*",
    "host_filter": "*",
    "principal": "User:other",
    "principal_filter": "User:other",
    "principal_type": "User",
    "owner_principal_type": "User",
    "protocol_type": "consumer",
    "configs.name": "retention.ms",
    "configuration_keys": "retention.ms",
    "configs.value": "86400000",
    "ops.key": "producer_byte_rate",
    "entity_type": "user",
    "states_filter": "Empty",
    "types_filter": "classic",
    "state_filters": "Empty",
    "server_assignor": "uniform",
    "subscribed_topic_regex": "none.*",
    "transactional_id_pattern": ".*",
    "feature": "group.version",
    "client_software_name": "test",
    "client_software_version": "1",
    "listeners.name": "CONTROLLER",
    "mechanism": "PLAIN",
}
# The same in each item of a list. A host is always this machine.
CONSTANT_STRINGS = ("host", "principal_type", "entity_type", "value")
NUMBERS = {
    "acks": 1,
    "timeout_ms": 500,
    "session_timeout_ms": 1_800_000,
    "rebalance_timeout_ms": 500,
    "transaction_timeout_ms": 900_000,
    "replica_id": -1,
    "timestamp": -1,
    "partition_max_bytes": 100,
    "max_records": 500,
    "batch_size": 500,
    "share_session_epoch": 1,
    "state_epoch": 1,
    "num_partitions": -1,
    "replication_factor": -1,
    "resource_type": TOPIC,
    "resource_type_filter": TOPIC,
    "resource_types": TOPIC,
    "operation": READ,
    "permission_type": ALLOW,
    "mechanism": 1,
    "iterations": 4096,
    "value": 1e9,
    "count": 5000,
    "broker_id": OTHER_BROKER,
    "controller_id": OTHER_NODE,
    "voter_id": OTHER_NODE,
    "leader_id": OTHER_NODE,
    "broker_ids": 1,
    "replicas": 1,
    "new_isr": 1,
    "max_lifetime_ms": -1,
    "max_version_level": 1,
    "max_supported_version": 100,
    "want_fence": True,
    "transaction_result": True,
    "allow_auto_topic_creation": False,
    "include_authorized_operations": True,
    "include_topic_authorized_operations": True,
    "include_cluster_authorized_operations": True,
}
PARTITION_FIELDS = ("index", "partition", "partition_index", "partitions", "partition_indexes")
# Values that go before all others. A string with {} is another one in each request.
OF_API = {
    "CreateTopics": {"validate_only": True},
    "CreatePartitions": {"validate_only": True},
    "UpdateFeatures": {"validate_only": True},
    "AddRaftVoter": {"timeout_ms": 10},  # the voter never answers
    "UnregisterBroker": {"broker_id": OTHER_NODE},
    "BrokerRegistration": {"broker_id": OTHER_NODE},
    "InitProducerId": {"transactional_id": "new{}", "producer_id": -1, "producer_epoch": -1},
    "Produce": {"transactional_id": None},
    "JoinGroup": {"group_id": "new{}", "member_id": ""},
    "ConsumerGroupHeartbeat": {"group_id": "new{}"},
    "OffsetCommit": {"member_id": "", "group_instance_id": None},
    "TxnOffsetCommit": {"member_id": "", "group_instance_id": None},
    "OffsetFetch": {"member_id": None},
    "DescribeTopicPartitions": {"cursor": None},
    "ReadShareGroupState": {"leader_epoch": 100},
    "WriteShareGroupState": {"leader_epoch": 100},
    "StreamsGroupHeartbeat": {"replication_factor": 3},  # so its internal topics are not created
}
# The group that a request names where a classic group would be refused.
SHARE_GROUP = "share"
GROUP_OF_API = {
    **dict.fromkeys(("ShareGroupHeartbeat", "StreamsGroupHeartbeat"), "new{}"),
    **{api: SHARE_GROUP for api in REQUESTS if "Share" in api and api != "ShareGroupHeartbeat"},
}
# Lists that are empty unless they are the one that is tested.
EMPTY_LISTS = {
    "CreateTopics": ("assignments",),
    "CreatePartitions": ("assignments",),
    "ConsumerGroupHeartbeat": ("topic_partitions",),
    "Fetch": ("forgotten_topics_data",),
    "ShareFetch": ("forgotten_topics_data",),
    "StreamsGroupHeartbeat": (
        "active_tasks",
        "standby_tasks",
        "warmup_tasks",
        "source_topic_regex",
        "state_changelog_topics",
        "repartition_source_topics",
    ),
    "BrokerHeartbeat": ("offline_log_dirs",),
}


class Node:
    """A combined node with SASL on a listener of each kind, and `count` topics, groups and transactional ids."""

    def __init__(self, world, count, authorizer=True, **settings):
        self.count, self.serial, self.topic_ids = count, itertools.count(), {}
        self.broker = broker = world.broker(started=False, delegation_token_secret_key="k" * 20, **settings)
        # The last port is reserved for this test and nothing listens on it.
        broker_port, controller_port, self.unused_port = free_ports(3)
        self.ports = {"broker": broker_port, "controller": controller_port}
        more = f",CLIENTS://127.0.0.1:{broker_port},TOOLS://127.0.0.1:{controller_port}"
        users = " ".join(f'user_{user}="{PASSWORD}"' for user in USERS)
        broker.settings["listeners"] += more
        broker.settings["advertised.listeners"] += more
        broker.settings["listener.security.protocol.map"] += ",CLIENTS:SASL_PLAINTEXT,TOOLS:SASL_PLAINTEXT"
        broker.settings.update({"controller.listener.names": "CONTROLLER,TOOLS", "sasl.enabled.mechanisms": "PLAIN"})
        for name in ("clients", "tools"):
            broker.settings[f"listener.name.{name}.plain.sasl.jaas.config"] = (
                f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};"
            )
        if authorizer:
            broker.settings.update(
                {
                    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                    "super.users": "User:ANONYMOUS",
                }
            )
        broker.write_config()
        broker.format().start()
        with Client(broker.port, timeout=300) as admin:
            if authorizer:
                self.allow(admin)
            self.fill(admin)
        self.register_other_broker()

    def connect(self, listener, user, timeout=60):
        return Client(self.ports[listener], timeout=timeout).log_in(user, PASSWORD)

    @functools.cached_property
    def session_owner(self):
        """A share session ends with the connection that opened it."""
        return Client(self.broker.port, timeout=300)

    @staticmethod
    def allow(admin):
        acls = [
            {
                "resource_type": kind,
                "resource_name": "kafka-cluster" if kind == CLUSTER else "*",
                "principal": "User:allowed",
                "host": "*",
                "operation": ALL,
                "permission_type": ALLOW,
            }
            for kind in range(TOPIC, USER + 1)
        ]
        check(error_codes(admin.call("CreateAcls", 3, creations=acls)) == {0}, "the ACLs are refused")

    def create_topics(self, admin, **more):
        sizes = {**more, **{f"topic-{i:05}": 1 for i in range(self.count)}}
        made = admin.call(
            "CreateTopics",
            7,
            topics=[{"name": name, "num_partitions": size, "replication_factor": 1} for name, size in sizes.items()],
        )
        check(error_codes(made) == {0}, "the topics are refused")
        self.topic_ids.update({topic["name"]: topic["topic_id"] for topic in made["topics"]})
        self.wait_until_served(admin)

    def create_topics_again(self):
        with Client(self.broker.port, timeout=300) as admin:
            self.create_topics(admin)

    def fill(self, admin):
        self.create_topics(admin, **{WIDE: self.count})
        starts = [{"topic_name": WIDE, "partitions": [{"partition_index": i} for i in range(self.count)]}]
        starts += [{"topic_name": name, "partitions": [{}]} for name in self.topic_ids if name != WIDE]
        answer = admin.call("AlterShareGroupOffsets", 0, group_id=SHARE_GROUP, topics=starts)
        check(error_codes(answer) == {0}, "the share group is refused")
        self.producers = {}
        for i in range(self.count):
            admin.call("OffsetCommit", 8, group_id=f"group-{i:05}", topics=[{"name": WIDE, "partitions": [{}]}])
            self.producers[f"txn-{i:05}"] = admin.call(
                "InitProducerId",
                0,
                transactional_id=f"txn-{i:05}",
                transaction_timeout_ms=NUMBERS["transaction_timeout_ms"],
            )

    def wait_until_served(self, admin):
        topics = [
            {
                "name": name,
                "partitions": [
                    {"partition_index": i, "timestamp": -1} for i in range(self.count if name == WIDE else 1)
                ],
            }
            for name in self.topic_ids
        ]
        wait_for(lambda: self.coordinators_serve(admin), "the coordinators", 300)
        wait_for(
            lambda: error_codes(admin.call("ListOffsets", 1, replica_id=-1, topics=topics)) == {0},
            "all partitions",
            300,
        )

    @staticmethod
    def coordinators_serve(admin):
        answers = [admin.call("FindCoordinator", 1, key="any", key_type=kind) for kind in (0, 1)]
        answers += [
            admin.call("OffsetFetch", 7, group_id="any"),
            admin.call("InitProducerId", 0, transactional_id="any", transaction_timeout_ms=1000),
        ]
        answers.append(admin.call("FindCoordinator", 6, coordinator_keys=[f"any:{CLUSTER_ID}:0"], key_type=2))
        state = admin.call(
            "ReadShareGroupStateSummary", 0, group_id="any", topics=[{"topic_id": b"x" * 16, "partitions": [{}]}]
        )
        return error_codes(answers) == {0} and error_codes(state) == {UNKNOWN_TOPIC_OR_PARTITION}

    def register_other_broker(self):
        features = [
            {"name": f"{name}.version", "max_supported_version": 100}
            for name in ("metadata", "kraft", "group", "transaction", "eligible.leader.replicas", "share", "streams")
        ]
        self.features = features
        with Client(self.broker.controller_port) as client:
            answer = client.call(
                "BrokerRegistration",
                4,
                broker_id=OTHER_BROKER,
                cluster_id=CLUSTER_ID,
                incarnation_id=b"i" * 16,
                features=features,
                log_dirs=[b"d" * 16],
                listeners=[{"name": "PLAINTEXT", "host": "127.0.0.1", "port": self.unused_port}],
            )
        check(answer["error_code"] == 0, f"broker {OTHER_BROKER} cannot register: {answer}")
        self.other_epoch = answer["broker_epoch"]


class Sample:
    """One request. `items` gives lists, by their paths, the numbers of their items; other lists have one.
    Items with the same number are equal. `known`: the names are those of the node's topics, groups and so on."""

    client = b"interop"

    def __init__(self, node, api, version, items=None, known=True):
        self.node, self.api, self.version, self.items, self.known = node, api, version, items or {}, known
        self.serial = next(node.serial)

    def encoded(self):
        values = self.struct(REQUESTS[self.api].root, (), None)
        if "share_session_epoch" in values:
            self.node.session_owner.call("ShareFetch", 2, group_id=values["group_id"], member_id=values["member_id"])
        return encode_request(self.api, self.version, values, self.client)

    def struct(self, layout, path, number):
        values = {}
        for field in fields_of(layout, self.version):
            value = self.field(field, (*path, field.name), number)
            if value is not NotImplemented:
                values[field.name] = value
        if self.api == "DeleteTopics" and values.get("topic_id"):
            values["name"] = None  # one of the two
        return values

    def field(self, field, path, number):
        special = OF_API.get(self.api, {}).get(field.name, NotImplemented)
        if special is not NotImplemented and (special is not None or within(self.version, field.null)):
            return special.format(self.serial) if isinstance(special, str) else special
        if not field.array:
            return self.one(field, path, number)
        if path in self.items:
            listed = [self.one(field, path, each) for each in self.items[path]]
        elif field.name in EMPTY_LISTS.get(self.api, ()) and not any(p[: len(path)] == path for p in self.items):
            listed = []
        else:
            listed = [self.one(field, path, None)]
        return self.node.features + listed if field.name == "features" else listed

    def name(self, kind, number):
        if number is not None and not self.known:
            return f"none-{self.serial:05}-{number:05}"
        if kind == "group" and not number and self.api in GROUP_OF_API:
            return GROUP_OF_API[self.api].format(self.serial)
        return WIDE if kind == "topic" and number is None else f"{kind}-{number or 0:05}"

    def one(self, field, path, number):
        """`number` is that of the item whose own field this is; None in a list that is not tested."""
        if field.is_struct:
            return self.struct(field.struct, path, number if field.array else None)
        if field.type == "string":
            return self.string(path, number)
        if field.type == "uuid":
            known = self.node.topic_ids.get(self.name("topic", number)) if field.name == "topic_id" else None
            return known or struct.pack(">qq", 1, 1000 + (number or 0))
        if field.type in ("bytes", "records"):
            return BATCH if field.type == "records" else b"" if field.name == "metadata" else b"x" * 32
        return self.number(field, number)

    def string(self, path, number):
        name, in_list = path[-1], ".".join(path[-2:])
        if name == "path":
            return str(self.node.broker.data) if self.known else self.name("dir", number)
        if name == "source_topics":  # not WIDE, which would give each subtopology hundreds of tasks
            return self.name("topic", number or 0)
        value = STRINGS.get(in_list, STRINGS.get(name))
        if value is not None and (self.known or number is None or name in CONSTANT_STRINGS):
            return value
        if name in ("principal", "principal_filter"):
            return "User:" + self.name("user", number)
        return self.name(KINDS.get(in_list, KINDS.get(name, "name")), number)

    def number(self, field, number):
        name = field.name.removeprefix("v3_and_below_")
        if name == "partitions" and not field.array:  # a count
            return 0
        if name in ("first_offset", "last_offset"):  # ranges that cannot be joined
            return 2 * (number or 0)
        if name in PARTITION_FIELDS and number is not None:
            return number if self.known else 1_000_000 + number
        if field.array and number and field.type != "int8":
            return 1000 + number
        if name in ("producer_id", "producer_epoch"):
            return self.node.producers[f"txn-{number or 0:05}"][name]
        own = {"port": self.node.unused_port, "broker_epoch": self.node.other_epoch}
        return own.get(name, NUMBERS.get(name, 0 if field.array else NotImplemented))


def lists_of(layout, version, path=()):
    """The path of every list in a request."""
    for field in fields_of(layout, version):
        if field.array:
            yield (*path, field.name)
        if field.is_struct:
            yield from lists_of(field.struct, version, (*path, field.name))
