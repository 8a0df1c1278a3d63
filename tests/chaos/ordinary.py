#!/usr/bin/env python3
# tests/chaos/ordinary.py: ordinary operation gives no false alarm, and sets nothing aside.
"""Three brokers and one Apache Kafka broker compact, expire, trim, tier, move and restart, while their scrubbers
compare the replicas every few seconds. MILLRACE_MINUTES is the duration."""

import itertools
import json
import os
import pathlib
import random
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "interop"))

import tiered  # noqa: E402
from cluster import APACHE_KAFKA, DEDICATED, LATEST, THIS_BUILD  # noqa: E402
from harness import check, check_equal, main  # noqa: E402
from record_fixtures import Record  # noqa: E402

OWN, KAFKA = [1, 2, 3], 4
WRITE_PAUSE_SECONDS = 0.5
COMPACTED = {"cleanup_policy": "compact", "min_cleanable_dirty_ratio": 0.01, "delete_retention_ms": 120_000}
TOPICS = {
    "compacted": COMPACTED,
    "both": COMPACTED | {"cleanup_policy": "compact,delete", "retention_ms": 60_000},
    "expiring": {"retention_bytes": 100_000},
    "trimmed": {"retention_ms": -1},
}


def write(cluster, rng):
    for topic in [*TOPICS, "tiered"]:
        records = [Record(b"%d" % rng.randrange(500), rng.choice([None, *[rng.randbytes(50)] * 4])) for _ in range(20)]
        cluster.append(topic, records)


def items(cluster, *words):
    return json.loads(cluster.run(*words, "-o", "json", code=None)[1])["items"]


def check_quiet(cluster):
    for status in items(cluster, "log", "status"):
        found = {key: status[key] for key in ("unconfirmed", "setAside", "damaged") if status[key]}
        check_equal(found, {}, f"the findings of broker {status['broker']}")


def test_ordinary_operation(world):
    cluster = tiered.start(
        world,
        brokers=KAFKA,
        controllers=DEDICATED,
        program=dict.fromkeys([*OWN, *DEDICATED], THIS_BUILD) | {KAFKA: APACHE_KAFKA},
        by_node={KAFKA: {"remote.log.storage.system.enable": "false", "log.cleaner.dedupe.buffer.size": 4 << 20}},
        log_scrub_interval_ms=3000,
        log_cleaner_backoff_ms=1000,
    )
    for topic, configs in TOPICS.items():
        cluster.create(topic, replicas=[OWN], segment_ms=5000, **configs)
    tiered.create(cluster, "tiered", replicas=[OWN], segment_ms=5000, local_retention_ms=30_000, retention_ms=300_000)
    rng, same = random.Random(1), 0
    end = time.monotonic() + 60 * float(os.environ.get("MILLRACE_MINUTES", "60"))
    for turn in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(1)):
        for _ in range(30):
            write(cluster, rng)
            time.sleep(WRITE_PAUSE_SECONDS)
        cluster.run("topic", "trim", "trimmed", "--before", cluster.offset("trimmed", LATEST) - 205, "--yes")
        cluster.move(rng.choice(list(TOPICS)), rng.sample([*OWN, KAFKA], 3))
        cluster.move("tiered", rng.sample(OWN, 2))
        results = [item["result"] for item in items(cluster, "log", "verify", "--replicas")]
        check("different" not in results, "replicas differ")
        same += results.count("same")
        check_quiet(cluster)
        restarted = KAFKA if turn % 20 == 0 else OWN[turn % len(OWN)]
        cluster.nodes[restarted].stop()
        write(cluster, rng)
        cluster.start(restarted)
        cluster.wait_until_all_in_sync()
    check(same > 0, "nothing was compared")
    print(f"{turn} restarts; {same} comparisons by the command")


if __name__ == "__main__":
    main()
