# tools/dev/bench_shards.py: rows of `dev bench`: a node with one shard, with two and with four, beside Kafka.
"""Brokers of ours that differ in `shards` alone take turns with Kafka, and with an earlier release where
`--earlier` names its binary. What two shards gain is said against one, round by round, and
beside what the machine has to give: the same work on two nodes of one shard, which share nothing."""
import argparse
import collections.abc
import concurrent.futures
import os
import statistics
import threading
from typing import Any

import bench_report
import harness

BATCHES = {"batch-bytes": 16384, "connections": 8, "depth": 5}
ONE_RECORD = {"batch-bytes": 1024, "record-bytes": 1024, "connections": 64, "depth": 1}
ONE, TWO, FOUR, EARLIER = "one shard", "two", "four", "earlier release"
APART = "two nodes of one"
# name: text, load arguments, MiB, least ratio of two shards to one
REPLAY: dict[str, tuple[str, dict[str, Any], int, float]] = {
    "shards-zstd": ("zstd batches of 16 KiB, contents checked, 16 partitions",
                    {**BATCHES, "codec": "zstd", "partitions": 16}, 768, 1.6),
    "shards-hot": ("the same with a single partition and 8 connections",
                   {**BATCHES, "codec": "zstd", "partitions": 1}, 768, 1.4),
    "shards-small": ("one 1 KiB record a request, 64 connections (client-bound)",
                     {**ONE_RECORD, "partitions": 16}, 250, 1),
}
BESIDE = "p99 end to end at 10,000 records/s while another connection replays into the next partition"
ROWS = {**{name: text for name, (text, *_) in REPLAY.items()}, "shards-p99": BESIDE}
RATE = 10_000
FOUR_MIN = 0.9  # of what two do, where there are only two cores
P99_MAX = 0.3  # of what it is with one shard
BESIDE_SECONDS = 2  # at full speed memory fills quickly
BESIDE_MEBIBYTES = 4096


class ShardRows:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.brokers: dict[str, Any] = {}

    def measures(self) -> dict[str, collections.abc.Callable[[], None]]:
        return {**{name: lambda name=name: self.replay(name) for name in REPLAY},  # type: ignore[misc]
                "shards-p99": self.beside_replay}

    def all(self) -> dict[str, Any]:
        if not self.brokers:
            self.brokers = {"kafka": self.bench.pair()["kafka"]}
            for kind, shards in ((ONE, 1), (TWO, 2), (FOUR, 4)):
                self.brokers[kind] = self.bench.start("millrace", shards=str(shards))
            if self.bench.options.earlier:
                options = argparse.Namespace(broker="millrace", millrace=str(self.bench.options.earlier))
                world = harness.World(options)
                self.bench.world.at_end(world.close)
                self.brokers[EARLIER] = world.broker(log_segment_bytes=1 << 30, log_segment_delete_delay_ms=1000)
        return self.brokers

    def replay(self, name: str) -> None:
        _, load, mebibytes, least = REPLAY[name]
        mebibytes = self.bench.mib(mebibytes)
        second, alone = self.bench.start("millrace", shards="1"), self.bench.produce_measure(load, mebibytes)

        def measure(broker: Any) -> Any:
            return self.apart([self.all()[ONE], second], load, mebibytes) if broker is second else alone(broker)
        results = self.bench.alternate(name, measure, {**self.all(), APART: second})
        self.bench.drop(second)
        speeds = {kind: bench_report.column(rounds, "mb_per_s") for kind, rounds in results.items()}
        # Where nothing is to be gained, nothing may be lost against the release that had one thread.
        base = EARLIER if least == 1 and EARLIER in speeds else ONE
        gain = bench_report.ratios(speeds[TWO], speeds[base])
        four = bench_report.ratios(speeds[FOUR], speeds[TWO])
        # The client needs a core, too: what the broker's own costs says more about machines with others.
        cells = {kind: f"{bench_report.spread(rates)} MB/s, "
                       f"{statistics.median(bench_report.column(results[kind], 'cpu_gib')):.2f} CPU-s/GiB"
                 for kind, rates in speeds.items()}
        ratio = f"{bench_report.spread(gain, '{:.2f}')}× {base}"
        ratio += f" (two nodes: {statistics.median(bench_report.ratios(speeds[APART], speeds[base])):.2f}×)"
        target = f"{least}× {base}"
        met = statistics.median(gain) >= least
        if (os.cpu_count() or 1) < 4:  # noqa: PLR2004
            ratio += f"; four: {statistics.median(four):.2f}× two"
            target += f"; four: {FOUR_MIN}× two"
            met = met and statistics.median(four) >= FOUR_MIN
        self.add(name, cells, ratio, target, met=met, rounds=results)

    def apart(self, nodes: list[Any], load: dict[str, Any], mebibytes: int) -> dict[str, float]:
        """Each has half of the connections and of the bytes."""
        topics = {node: self.bench.topic(node, max(1, load["partitions"] // 2)) for node in nodes}
        half = {**load, "connections": load["connections"] // 2, "partitions": max(1, load["partitions"] // 2)}
        self.bench.touch_memory(2 * mebibytes + 256)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            both = list(pool.map(lambda node: self.bench.measured(node, lambda: self.bench.load(
                "produce", node, topic=topics[node], acks=1, mebibytes=max(1, mebibytes // 2), **half)), nodes))
            list(pool.map(self.bench.delete, topics, topics.values()))
        return {"mb_per_s": 2 * min(bench_report.column(both, "mb_per_s")),
                "cpu_gib": statistics.mean(bench_report.column(both, "cpu_gib"))}

    def beside_replay(self) -> None:
        def measure(broker: Any) -> dict[str, float]:
            topic = self.bench.topic(broker, 2)  # neighbours have different owners
            self.bench.touch_memory(BESIDE_MEBIBYTES)
            ended = threading.Event()

            def replay() -> None:
                for _ in range(BESIDE_MEBIBYTES // 512):  # a broker that falls behind would fill the disk
                    if ended.is_set():
                        return
                    self.bench.load("produce", broker, topic=topic, partitions=1, mebibytes=512, connections=1,
                                    depth=4, **{"batch-bytes": 1 << 19, "first-partition": 1})
            with concurrent.futures.ThreadPoolExecutor() as pool:
                replayed = pool.submit(replay)
                try:
                    result = self.bench.load("latency", broker, topic=topic, partitions=1, rate=RATE,
                                             seconds=BESIDE_SECONDS, sleep=1)
                finally:
                    ended.set()
                replayed.result()
            self.bench.delete(broker, topic)
            return {"p99_ms": result["p99_us"] / 1000, "late_ms": result["sent_late_p99_us"] / 1000}
        results = self.bench.alternate("shards-p99", measure,
                                       {kind: broker for kind, broker in self.all().items() if kind != FOUR})
        p99 = {kind: bench_report.column(rounds, "p99_ms") for kind, rounds in results.items()}
        ratio = bench_report.ratios(p99[TWO], p99[ONE])
        cells = {kind: f"{bench_report.spread(times, '{:.1f}')} ms, "
                       f"sent late {statistics.median(bench_report.column(results[kind], 'late_ms')):.1f} ms"
                 for kind, times in p99.items()}
        self.add("shards-p99", cells, f"{bench_report.spread(ratio, '{:.2f}')}× one shard", f"{P99_MAX}× one shard",
                 met=statistics.median(ratio) <= P99_MAX, rounds=results)

    def add(self, name: str, cells: dict[str, str], ratio: str, target: str, *, met: bool, rounds: Any) -> None:
        """The page has one column for ours: what differs there is said in it."""
        ours = "; ".join(f"{kind}: {cell}" for kind, cell in cells.items() if kind != "kafka")
        self.bench.append({"name": name, "text": ROWS[name], "cells": {"kafka": cells["kafka"], "millrace": ours},
                           "ratio": ratio, "target": target, "met": met, "rounds": rounds, "disturbed": 0})
