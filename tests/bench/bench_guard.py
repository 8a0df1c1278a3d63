# tests/bench/bench_guard.py: `dev bench guard BINARY`, which fails when this build is slower than that binary.
"""The machine's speed varies, so a row that looks worse is measured a second time and judged on all its rounds."""

from typing import Any

import bench_report

ROWS = ("16k", "1m", "small", "rf3", "production")
SPEED_RATIO_MIN = 0.95
P99_RATIO_MAX = 1.2


def losses(rows: list[dict[str, Any]]) -> list[str]:
    """What got worse, over all measurements `rows` of one workload."""

    def ratio(place: int) -> float:
        ours, theirs = (
            [value for row in rows for value in row["figures"][place]["values"][kind]]
            for kind in ("millrace", "earlier")
        )
        return float(bench_report.median_ratio(ours, theirs))

    speed, p99, name = ratio(0), ratio(1), rows[0]["name"]
    found = [f"{name}: {speed:.2f} times the throughput"] if speed < SPEED_RATIO_MIN else []
    return found + ([f"{name}: {p99:.2f} times the p99 latency"] if p99 > P99_RATIO_MAX else [])


def run(bench: Any) -> list[str]:
    found = []
    for name in ROWS:
        rows = [bench.measure(name)]
        if losses(rows):
            rows.append(bench.measure(name))
        found += losses(rows)
    return found
