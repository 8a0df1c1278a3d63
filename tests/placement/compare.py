#!/usr/bin/env python3
# tests/placement/compare.py: four placements of the same partitions, side by side.
"""`compare.py --millrace BINARY [--seeds N] [--update]`. Clusters of several shapes start from random
replicas (60 equal partitions, replication factor 3); one is a full grid that was balanced before it grew.
Compares Kafka's --generate, the window algorithm of rebalance_rackaware.py, and Millrace's plan with and
without --balance. Fails if Millrace leaves a violation, or moves more than another method that leaves none.
Also fails if the plan for a grown grid (36 to 240 partitions of mixed sizes) is uneven in replicas or bytes, or
if the gap of the plan for counts alone exceeds a tenth of the bytes moved. --update rewrites the table in src/placement/COMPARISON.md."""
import argparse
import collections
import itertools
import json
import pathlib
import random
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "src/placement/COMPARISON.md"
COPIES, PARTITIONS = 3, 60
GAP = 0.1  # of the bytes that move
SMALL_BYTES = 5000

SHAPES = [("3 x 3 grid, full", [(i % 3, i // 3) for i in range(9)])]
SHAPES += [(f"{n} VMs, FD i%3 UD i%5", [(i % 3, i % 5) for i in range(n)])
           for n in (4, 6, 8, 10, 12, 15)]
SHAPES += [("20 VMs, FD i%3, 20 UDs", [(i % 3, i) for i in range(20)]),
           ("sparse 3 x 3 grid", [(0, 0), (0, 1), (1, 0), (1, 2), (2, 1), (2, 2)])]

GROWN = "3 x 3 grid, grown by its diagonal"
GRID = [(i, j) for i in range(3) for j in range(3)]
SHAPES += [(GROWN, GRID + [(0, 0), (1, 1), (2, 2)])]


def even_start(partitions, rng):
    """Every partition in all domains of the grid, its nine brokers as even as can be."""
    ways = list(itertools.permutations(range(3)))
    rows = []
    for _ in range(-(-partitions // len(ways))):
        rng.shuffle(ways)
        rows += [[3 * fd + ud for fd, ud in enumerate(way)] for way in ways]
    return rows[:partitions]


def check_growth(seeds):
    """No swap of one copy helps here: a partition gives up two or three of its domains at once."""
    wrong = []
    for partitions in (36, 60, 84, 100, 120, 180, 240):
        for seed in range(seeds):
            rng = random.Random(f"{partitions} {seed}")
            rows = [{"partition": p, "replicas": r, "size_bytes": int(rng.paretovariate(1.1) * 1e9)}
                    for p, r in enumerate(even_start(partitions, rng))]
            cluster = {"version": 1, "topics": [{"name": "t", "partitions": rows}],
                       "brokers": [{"id": b, "rack": "FD%dUD%d" % d}
                                   for b, d in enumerate(dict(SHAPES)[GROWN])]}
            plan = plan_of(cluster, "--balance")
            summary = plan["summary"]
            least = 0 if 3 * partitions % 12 == 0 else 1
            if summary["replica_spread_after"] != least:
                wrong.append(f"{partitions} partitions, seed {seed}: replicas differ by "
                             f"{summary['replica_spread_after']}")
            even = sum(row["bytes_after"] for row in plan["brokers"]) / len(plan["brokers"])
            furthest = max(abs(row["bytes_after"] - even) for row in plan["brokers"])
            if furthest > max(even / 10, *(row["size_bytes"] for row in rows)):
                wrong.append(f"{partitions} partitions, seed {seed}: a broker is {furthest:,.0f} bytes from even")
            # The bound is tight only for the counts, so the sizes become too small to be evened.
            largest = max(row["size_bytes"] for row in rows)
            for row in rows:
                row["size_bytes"] = 1 + row["size_bytes"] * SMALL_BYTES // largest
            summary = plan_of(cluster, "--balance")["summary"]
            if summary["gap_bytes"] > GAP * summary["bytes_moved"]:
                wrong.append(f"{partitions} partitions, seed {seed}: {summary['bytes_moved']:,} bytes "
                             f"move, up to {summary['gap_bytes']:,} too many")
    return wrong


def losses(domains, brokers, copies):
    """Copies above an even share of the values, added over both axes."""
    lost = 0
    for axis in (0, 1):
        values = len({d[axis] for d in domains})
        cap = -(-copies // values)
        lost += sum(max(0, n - cap) for n in
                    collections.Counter(domains[b][axis] for b in brokers).values())
    return lost


def kafka_generate(domains, _, rng):
    """AdminUtils.assignReplicasToBrokersRackAware; a rack is the pair."""
    racks = collections.defaultdict(list)
    for broker, domain in enumerate(domains):
        racks["FD%dUD%d" % domain].append(broker)
    rows = [racks[name] for name in sorted(racks)]
    arranged = [b for row in itertools.zip_longest(*rows) for b in row if b is not None]
    n, rack_of = len(arranged), {b: name for name, bs in racks.items() for b in bs}
    start, shift = rng.randrange(n), rng.randrange(n)
    plan = []
    for p in range(PARTITIONS):
        if p > 0 and p % n == 0:
            shift += 1
        first = (p + start) % n
        chosen, k = [arranged[first]], 0
        while len(chosen) < COPIES:
            broker = arranged[(first + 1 + (shift * len(racks) + k) % (n - 1)) % n]
            k += 1
            used = {rack_of[b] for b in chosen}
            if broker not in chosen and (rack_of[broker] not in used or len(used) == len(racks)):
                chosen.append(broker)
        plan.append(chosen)
    return plan


def window(domains, now, rng):
    """The founding tool: windows of racks on the diagonals of the matrix; what is balanced stays."""
    fds, uds = sorted({d[0] for d in domains}), sorted({d[1] for d in domains})
    order, seen = [], set()
    for diagonal in range(len(fds) * len(uds)):
        cell = (fds[diagonal % len(fds)],
                uds[(diagonal + diagonal // (len(fds) * len(uds) // _gcd(len(fds), len(uds))))
                    % len(uds)])
        if cell in domains and cell not in seen:
            order.append(cell)
        seen.add(cell)
    members = {cell: [b for b, d in enumerate(domains) if d == cell] for cell in order}
    leaders, followers = collections.Counter(), collections.Counter()
    step, plan = min(len(uds), COPIES), []
    at = rng.randrange(len(order))
    if len(order) == len(fds) * len(uds):
        at -= at % step  # on full grids the original leaves no violation
    for replicas in now:
        balanced = all(len({domains[b][axis] for b in replicas}) ==
                       min(COPIES, len(values)) for axis, values in ((0, fds), (1, uds)))
        if not balanced:
            racks = [order[(at + i) % len(order)] for i in range(min(COPIES, len(order)))]
            at += step
            lead = min(racks, key=lambda r: sum(leaders[b] for b in members[r]) / len(members[r]))
            rest = [r for r in racks if r != lead]
            replicas = [min(members[lead], key=lambda b: leaders[b])]
            for i in range(COPIES - 1):
                choice = [b for b in members[rest[i % len(rest)]] if b not in replicas]
                replicas.append(min(choice, key=lambda b: followers[b]))
        leaders[replicas[0]] += 1
        followers.update(replicas[1:])
        plan.append(replicas)
    return plan


def _gcd(a, b):
    return a if b == 0 else _gcd(b, a % b)


def plan_of(snapshot, *flags):
    done = subprocess.run([MILLRACE, "rebalance-rackaware", "plan", "--cluster", "-", "-o", "json",
                           *flags], input=json.dumps(snapshot), text=True, capture_output=True,
                          check=True)
    return json.loads(done.stdout)


def ours(*flags):
    def plan(domains, now, _):
        snapshot = {"version": 1,
                    "brokers": [{"id": b, "rack": "FD%dUD%d" % d} for b, d in enumerate(domains)],
                    "topics": [{"name": "t", "partitions": [
                        {"partition": p, "replicas": r, "size_bytes": 1 << 30}
                        for p, r in enumerate(now)]}]}
        changed = {row["partition"]: row["replicas"]
                   for row in plan_of(snapshot, *flags)["partitions"]}
        return [changed.get(p, r) for p, r in enumerate(now)]
    return plan


WAYS = [("start", lambda d, now, r: now), ("kafka --generate", kafka_generate),
        ("window algorithm", window), ("Millrace", ours()),
        ("Millrace --balance --leaders all", ours("--balance", "--leaders", "all"))]


def measure(domains, before, after, best):
    load = collections.Counter({b: 0 for b in range(len(domains))})
    lead = collections.Counter({b: 0 for b in range(len(domains))})
    for replicas in after:
        load.update(replicas)
        lead[replicas[0]] += 1
    return (sum(losses(domains, r, COPIES) > best for r in after),
            sum(len(set(b) - set(a)) for a, b in zip(before, after)),
            max(load.values()) - min(load.values()), max(lead.values()) - min(lead.values()))


def compare(shape, domains, seeds):
    """Averages over the seeds, one row a way; complaints about ours."""
    best = min(losses(domains, c, COPIES) for c in itertools.combinations(range(len(domains)), COPIES))
    sums = {name: [0, 0, 0, 0] for name, _ in WAYS}
    wrong = []
    for seed in range(seeds):
        rng = random.Random(f"{shape} {seed}")
        before = (even_start(PARTITIONS, rng) if shape == GROWN else
                  [rng.sample(range(len(domains)), COPIES) for _ in range(PARTITIONS)])
        found = {name: measure(domains, before, way(domains, before, random.Random(seed)), best)
                 for name, way in WAYS}
        for name, result in found.items():
            sums[name] = [a + b for a, b in zip(sums[name], result)]
            if name.startswith("Millrace") and result[0] > 0:
                wrong.append(f"{shape}, seed {seed}: {name} leaves {result[0]} violations")
            if result[0] == 0 and result[1] < found["Millrace"][1]:
                wrong.append(f"{shape}, seed {seed}: {name} moves less")
    return {name: [s / seeds for s in row] for name, row in sums.items()}, wrong


def table(seeds):
    lines = ["| cluster | method | violations | replicas moved | replica spread | leader spread |",
             "|---|---|---:|---:|---:|---:|"]
    wrong = []
    for shape, domains in SHAPES:
        rows, complaints = compare(shape, domains, seeds)
        wrong += complaints
        for i, (name, (bad, moves, spread, leads)) in enumerate(rows.items()):
            lines.append(f"| {shape if i == 0 else ''} | {name} | {100 * bad / PARTITIONS:.0f} % | "
                         f"{moves:.0f} | {spread:.1f} | {leads:.1f} |")
    return "\n".join(lines) + "\n", wrong


def main():
    global MILLRACE
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--millrace", default=str(ROOT / "build/release/millrace"))
    parser.add_argument("--seeds", type=int, default=20)
    parser.add_argument("--update", action="store_true")
    options = parser.parse_args()
    MILLRACE = options.millrace
    text, wrong = table(options.seeds)
    wrong += check_growth(min(options.seeds, 5))
    print(text)
    if options.update:
        page = PAGE.read_text()
        head = page[:page.index("| cluster ")]
        PAGE.write_text(head + text)
    for line in wrong:
        print(line)
    sys.exit(1 if wrong else 0)


if __name__ == "__main__":
    main()
