#!/usr/bin/env python3
# tests/interop/0162_consume_rebalances.py: `millrace consume --group` gives partitions up and takes them back.
"""glibc overwrites the members' freed memory, so that a use of it ends them."""

import os
import re
import signal
import subprocess

from cluster import QUICK, SECONDS, Cluster, wait_for_value
from harness import check_equal, die_with_parent, main

OVERWRITE_FREED = {"GLIBC_TUNABLES": "glibc.malloc.tcache_count=0:glibc.malloc.perturb=165"}


class Member:
    def __init__(self, cluster, protocol, name):
        self.log = cluster.world.folder / f"{protocol}-{name}"
        words = [cluster.world.millrace, "consume", "t", "-g", protocol, "--protocol", protocol]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [*words, "-b", cluster.servers, "--timeout", "60s"],
                stderr=log,
                env={**os.environ, **OVERWRITE_FREED},
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )
        cluster.world.at_end(self.process.kill)

    def wait_for_partitions(self, count):
        def assigned():
            check_equal(self.process.poll(), None, "the member's exit code")
            return re.findall(r"(\d+) partitions? assigned", self.log.read_text())[-1:]

        wait_for_value(assigned, [str(count)], "the member's partitions")

    def leave(self):
        self.process.send_signal(signal.SIGINT)
        check_equal(self.process.wait(SECONDS), 130, "the exit code after Ctrl-C")


def test_a_second_member_comes_and_goes(world):
    heartbeats = {"group.consumer.heartbeat.interval.ms": 200, "group.consumer.min.heartbeat.interval.ms": 200}
    cluster = Cluster(world, 1, **QUICK, **heartbeats)
    cluster.create("t", partitions=8)
    for protocol in ("classic", "consumer"):
        first = Member(cluster, protocol, "first")
        first.wait_for_partitions(8)
        second = Member(cluster, protocol, "second")
        first.wait_for_partitions(4)
        second.wait_for_partitions(4)
        second.leave()
        first.wait_for_partitions(8)
        first.leave()


if __name__ == "__main__":
    main()
