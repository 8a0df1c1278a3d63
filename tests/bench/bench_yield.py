# tests/bench/bench_yield.py: the row of `dev bench` in which tiered storage has no rate limits.
"""The set-up is that of bench_tiered.py."""

from collections.abc import Callable

import bench_tiered
from bench_node import Measured

ROWS = {"tier-busy": "end to end at 1,000 records/s, while 1 GiB is uploaded and 1 GiB is read, without rate limits"}


class Rows(bench_tiered.Rows):
    def measures(self) -> dict[str, Callable[[], Measured]]:
        return {"tier-busy": lambda: self.beside(bench_tiered.SEGMENTS, float("inf"), 10)}
