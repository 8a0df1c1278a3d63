# tests/bench/bench_recovery.py: `dev bench recovery`; how long `quorum recover` takes, and what it loses.
"""Four brokers in two fault domains have 1,000 partitions of four replicas. The domain with the quorum is destroyed."""

import time

import domain_loss
from bench_damage import show
from cluster import SECONDS, Cluster
from harness import wait_for

import balancer

PARTS = ()
PARTITIONS = 1000
SURVIVORS = (2, 4)


def run(bench, _parts):
    bench.measuring = "recovery"
    options = bench.cluster_options("millrace") | domain_loss.settings()
    cluster = Cluster(bench.worlds["millrace"], 4, racks=domain_loss.RACKS, **options)
    cluster.create("t", PARTITIONS, 4)
    load = balancer.Load(cluster, "t")
    wait_for(lambda: load.acknowledged > 300, "the load", SECONDS)
    domain_loss.destroy(cluster, (1, 3))
    for number in SURVIVORS:
        cluster.nodes[number].stop()
    before, began = load.acknowledged, time.monotonic()
    domain_loss.recover(cluster, SURVIVORS)
    wait_for(lambda: all(cluster.nodes[number].ready() for number in SURVIVORS), "the brokers", SECONDS)
    cluster.configure(min_insync_replicas=2)
    wait_for(lambda: load.acknowledged > before, "an acknowledgement", SECONDS)
    show("seconds from the first export to an acknowledgement", {"millrace": [time.monotonic() - began]})
    load.check_records()
    print(f"all {load.acknowledged} acknowledged records were read")
