#!/usr/bin/env python3
# tests/interop/0099_linear_cost.py: the instructions of a request grow in proportion to its items.
"""Every list of every advertised API is sent with 1, FEW and MANY items to a node under callgrind: with names that
exist, with names that do not, and with one item repeated; by a user whom ACLs allow everything, and by one whom they
allow nothing. The lists are taken from the schemas, so new APIs are covered. Instruction counts do not depend on
the load of the machine.

MILLRACE_APIS=Metadata,Fetch in the environment limits the test to these APIs and prints what was counted."""

import itertools
import math
import os
import pathlib
import re
import shutil
import subprocess

from by_schema import REQUESTS, Client, encode_request, fields_of
from harness import LONG, check, command, die_with_parent, main, skip, wait_for
from sample_requests import TOPIC, WIDE, Node, Sample

FEW, MANY = 100, 1000 if LONG else 500
# An item among many may cost so much more than one among few: sorting and look-ups in trees take a logarithm.
# A search through the earlier items costs several thousand instructions more.
GROWTH_MAX, INSTRUCTIONS_FREE = 1.5, 1200
# An item that costs more than so many unknown topic ids of a Metadata request walks through the node's groups, ACLs or
# the like, or has a large answer each time it is repeated.
YARDSTICKS_MAX = 150
COSTLY = {
    ("AlterConfigs", "known"): "each topic's settings are made again",
    ("IncrementalAlterConfigs", "known"): "each topic's settings are made again",
    ("AddPartitionsToTxn", "repeated"): "each entry, from a broker, is a command on a large transaction",
}
# The node's own timers add to a count at times, and never take from it.
TRIES = 3
ONLY = [name for name in os.environ.get("MILLRACE_APIS", "").split(",") if name]
# Of the many lists of share and streams groups, CI counts only the last variant.
VARIANTS = (("denied", "known"), ("allowed", "unknown"), ("allowed", "repeated"), ("allowed", "known"))
# Nothing happens by itself for an hour.
QUIET = dict.fromkeys(
    (
        "broker_heartbeat_interval_ms",
        "log_flush_offset_checkpoint_interval_ms",
        "log_initial_task_delay_ms",
        "log_flush_start_offset_checkpoint_interval_ms",
        "replica_high_watermark_checkpoint_interval_ms",
        "log_cleaner_backoff_ms",
        "log_segment_delete_delay_ms",
        "metadata_max_idle_interval_ms",
        "replica_lag_time_max_ms",
        "share_coordinator_cold_partition_snapshot_interval_ms",
        "share_coordinator_state_topic_prune_interval_ms",
        *(f"group_{kind}_{bound}session_timeout_ms" for kind in ("share", "streams") for bound in ("", "max_")),
    ),
    3_600_000,
)

# After a write that slept, a node passes writes to another thread for some seconds, which costs instructions. Under
# callgrind on a busy machine any write may look so. With this function the node's threads never appear to sleep.
NO_STALLS = """#include <string.h>
#include <sys/resource.h>
int getrusage(__rusage_who_t who, struct rusage *usage) { memset(usage, 0, sizeof *usage); return 0; }
"""


class Counter:
    """Runs the node under callgrind, which writes a count whenever a connection is accepted: the node calls
    getsockname once for each. A function of the C library has its name in a stripped program too."""

    def __init__(self, node):
        self.broker, self.read = node.broker, 0
        self.deletes = False  # the requests delete the topics that they name
        self.output = self.broker.directory / "callgrind"
        self.broker.stop()
        preload = self.broker.directory / "no_stalls.so"
        command(["cc", "-shared", "-fPIC", "-x", "c", "-o", preload, "-"], stdin=NO_STALLS)
        with self.broker.log.open("ab") as log:
            self.broker.process = subprocess.Popen(
                [
                    "valgrind",
                    "--tool=callgrind",
                    "--dump-before=getsockname",
                    "--dump-line=no",
                    "--vgdb=no",
                    f"--callgrind-out-file={self.output}",
                    self.broker.world.millrace,
                    "start",
                    self.broker.config,
                ],
                env={**os.environ, "LD_PRELOAD": str(preload)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )
        wait_for(self.broker.ready, "the node to be ready under callgrind", 300)
        with Client(self.broker.port, timeout=300) as admin:
            node.wait_until_served(admin)

    @staticmethod
    def summary_in(path):
        """None while callgrind is still writing the start of the file."""
        with path.open() as file:
            return re.search(r"summary: (\d+)\n", file.read(4096))

    def since_last(self):
        with Client(self.broker.port, timeout=300) as client:
            client.exchange(encode_request("SaslHandshake", 1, {}))
        total = 0
        while (path := self.output.with_suffix(f".{self.read + 1}")).exists():
            total += int(wait_for(lambda: self.summary_in(path), "callgrind to write its count")[1])
            path.unlink()
            self.read += 1
        check(total > 0, "callgrind wrote no count for a new connection")
        return total

    def counts(self, client, request_of):
        """Instructions for one, few and many items. The requests name different things."""
        one = range(FEW + MANY, FEW + MANY + 1)
        self.exchange(client, request_of, one)  # it may replace what a large request left
        self.since_last()
        counts = []
        for numbers in (one, range(MANY, MANY + FEW), range(MANY)):
            self.exchange(client, request_of, numbers)
            counts.append(self.since_last())
        return counts

    def exchange(self, client, request_of, numbers):
        """The logs of deleted topics are removed after the response. That must not add to the next count."""
        client.exchange(request_of(numbers))
        if self.deletes:
            logs = {f"topic-{number:05}-0" for number in numbers}
            wait_for(lambda: logs.isdisjoint(os.listdir(self.broker.data)), "the logs to be removed", 300)

    def per_item(self, client, request_of, most=math.inf):
        """Instructions for each item among few and among many, and whether they are as they should be."""
        least = [math.inf] * 3
        for _ in range(TRIES):
            least = list(map(min, least, self.counts(client, request_of)))
            few, many = (least[1] - least[0]) // (FEW - 1), (least[2] - least[0]) // (MANY - 1)
            is_good = many <= min(max(few, 0) * GROWTH_MAX + INSTRUCTIONS_FREE, most)
            is_disturbed = few < -INSTRUCTIONS_FREE or few > 10 * (many + INSTRUCTIONS_FREE)
            if is_good and not is_disturbed:
                break
        return few, many, is_good

    def fault(self, what, client, request_of, most=math.inf):
        few, many, is_good = self.per_item(client, request_of, most)
        line = f"{what}: {few} instructions for each of {FEW} items, {many} for each of {MANY}"
        if ONLY:
            print(f"      {line}", flush=True)
        return [] if is_good else [line]


def list_groups(layout, version, path=()):
    """The path of each list alone, and those of the lists that stand side by side together."""
    fields = fields_of(layout, version)
    own = [(*path, field.name) for field in fields if field.array]
    yield from ((one,) for one in own)
    if len(own) > 1:
        yield tuple(own)
    for field in (f for f in fields if f.is_struct):
        yield from list_groups(field.struct, version, (*path, field.name))


def last_versions(layout):
    """Where a list or a name is last used: newer versions have another list, or topic ids."""
    for field in layout.fields:
        if field.array or field.type == "string":
            yield field.versions[1]
        if field.name == "topic_id":
            yield field.versions[0] - 1
        if field.is_struct:
            yield from last_versions(field.struct)


def cases(node):
    """(listener, API, version, paths of lists). What deletes comes last."""
    served = {}
    for listener in ("controller", "broker"):
        with node.connect(listener, "allowed") as client:
            served.update({api: (listener, versions) for api, versions in client.advertised().items()})
    for api in sorted(served, key=lambda name: (name == "DeleteTopics", name.startswith("Delete"))):
        listener, versions = served[api]
        layout = REQUESTS[api].root
        for version in sorted({versions[-1], *(v for v in last_versions(layout) if v in versions)}):
            yield from ((listener, api, version, paths) for paths in list_groups(layout, version))


def requests_of(node, api, version, paths, items):
    def request_of(numbers):
        # At least two: where a repetition is refused, a single item would take another path than the others.
        listed = [0] * (len(numbers) + 1) if items == "repeated" else numbers
        return Sample(node, api, version, dict.fromkeys(paths, listed), known=items != "unknown").encoded()

    return request_of


def with_list_value(operation):
    """A list that is inside a string."""

    def request_of(numbers):
        config = {
            "name": "leader.replication.throttled.replicas",
            "config_operation": operation,
            "value": ",".join(f"{number}:1" for number in numbers),
        }
        return encode_request(
            "IncrementalAlterConfigs",
            1,
            {
                "validate_only": True,
                "resources": [{"resource_type": TOPIC, "resource_name": WIDE, "configs": [config]}],
            },
        )

    return request_of


def test_every_list(world):
    world.only_millrace()
    if not shutil.which("valgrind"):
        skip("valgrind is not installed")
    if re.search(rb"__[at]san_init", pathlib.Path(world.millrace).read_bytes()):
        skip("valgrind cannot run a program with a sanitizer")
    settings = {**QUIET, "broker_session_timeout_ms": 7_200_000, "group_streams_initial_rebalance_delay_ms": 0}
    node = Node(world, FEW + MANY + 1, shards=1, admin_listeners="none", **settings)
    counter, faults = Counter(node), []
    clients = {who: node.connect(*who, timeout=300) for who in itertools.product(node.ports, ("allowed", "denied"))}
    _, yardstick, _ = counter.per_item(
        clients["broker", "allowed"], requests_of(node, "Metadata", 12, [("topics",)], "unknown")
    )
    for operation in (0, 2, 3):
        faults += counter.fault(
            f"a config value with commas, operation {operation}",
            clients["broker", "allowed"],
            with_list_value(operation),
        )
    for listener, api, version, paths in cases(node):
        if ONLY and api not in ONLY:
            continue
        is_brief = not (LONG or ONLY) and re.search("Share|Streams", api)
        for user, items in VARIANTS[-1:] if is_brief else VARIANTS:
            what = f"{api} v{version}, {' and '.join('.'.join(path) for path in paths)}, {items}, {user}"
            counter.deletes = (api, user, items) == ("DeleteTopics", "allowed", "known")
            faults += counter.fault(
                what,
                clients[listener, user],
                requests_of(node, api, version, paths, items),
                math.inf if (api, items) in COSTLY else YARDSTICKS_MAX * yardstick,
            )
        if api == "DeleteTopics":
            node.create_topics_again()
    check(not faults, "the cost is not linear:\n" + "\n".join(faults))


if __name__ == "__main__":
    main(seconds=1500)  # its one test runs for about six minutes under callgrind
