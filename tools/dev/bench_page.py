# tools/dev/bench_page.py: tests/bench/PERFORMANCE.md, made of the newest figure of each row.
"""`dev bench --save` hands its rows over; tests/bench/results.json keeps the last of each, with the
day and the call that gave it, and the page is printed from that."""
import datetime
import json
import os
import pathlib
from typing import Any

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "tests/bench"
RESULTS, PAGE, COUNTS = FOLDER / "results.json", FOLDER / "PERFORMANCE.md", FOLDER / "path_counts.json"

HEAD = """# Performance, beside Apache Kafka

Written by `tools/dev/dev bench --save [ROW…]`; each row names the call that measured it and the day.

Both brokers live on one machine of {cores} cores and take turns on the same work, so ratios count and
absolute numbers move with the machine. Figures are medians of the rounds, with the least and the greatest
where there were several. CPU is the broker's own. "Disturbed" says that something else used more than a
third of a core during a round. Losses stand here like wins: "missed" is a goal that was not reached.
`--scale` multiplies the bytes and seconds that a row names. Rows of different days are of different machines.
"""
SECTIONS = (("One broker", "one"), ("Three brokers, each also a controller", "cluster"),
            ("Groups and transactions", "groups"), ("TLS, logins, rights and quotas", "security"),
            ("While the device works", "disk"), ("Shards", "shards"))
BELOW = {"disk": """\
"Sent late" is the p99 of how late the client's own timer let a record leave: that much of the time is the machine's.
At full speed this one, a virtual one, stops both cores for 10 to 20 ms again and again.
Writes that may wait for the device run beside the shard; where the device is the limit, that costs about an eighth of
the throughput. What a shard still waits for stands in [src/storage/README.md](../../src/storage/README.md).
""", "shards": """\
"Two nodes of one" share nothing and have half of the work each: about what two cores give beside a client.
In `shards-p99` most of our medians is "sent late", which hides what a second shard may give; why single rounds take
hundreds of milliseconds is not known.
Beyond the goals, 1.1× the earlier release was aimed at for small requests, and 12× Kafka for `rf3`: neither is reached.
"""}

ONE_SHARD = """## Instructions on one shard

Of one request, by `tests/bench/path_counts.py build/release/tests/bench/millrace_path_bench`. The goal: no more than in
the first release, which had one thread. It is also the "earlier release" above (`dev bench --earlier BINARY`).

| request | first release | now | goal |
|---|---|---|---|
{rows}

While 10,000 requests wait for acks=all on one partition, one more append looks at none of them, and waiting costs it at
most four comparisons (`dev test replication`, `Leader.AnAppendDoesNotLookAtWhoWaits`).
"""
CORES = """## More cores

A node has a shard for each core that it may use, and what one does by itself takes nothing from others. The counts of
`tests/bench/path_counts.py` say what {machines} cores should do: a 1 KiB Produce takes {home:,.0f} instructions, and
{message:,.0f} more where its partition is another shard's. One of 16 KiB of zstd takes {zstd:,.0f}.

| cores | 1 KiB, every connection at home | 1 KiB, connections that ask for everything | 16 KiB of zstd, the same |
|---|---|---|---|
{rows}

Connections move to the shard that owns most of what they ask for. What is left to cross are requests of clients
who write to all partitions through one connection: with n owners all parts but one in n, as the table has it. A node
counts its own share: `curl -s HOST:PORT/metrics | grep millrace_partition_requests`. From 8 shards on the first one
is the controller's alone.

What would stop it: one partition, whose appends one shard puts in order (TLS, decoding and contents are the work
of all, so it matters least where batches are compressed); new connections, which one shard accepts, though TLS and
logins are done by all; changes of the metadata, which every shard takes over; fewer connections than cores; busy
partitions that happen to have one owner; more files being written than may be open, each synced when it is closed; the
memory's and the network's speed. A shard that sleeps is woken in 20 µs, which counts only while there is little to do.
None of it was measured on more than two cores, of which the client needs one: there a second shard costs small
requests more than it gives them, and `shards=1` is faster for a node that serves only those.
"""
MACHINES = (2, 16, 64)
CONTROL_ALONE_FROM = 8  # src/broker: kControlAloneFrom


def one_shard() -> str:
    counts = json.loads(COUNTS.read_text(encoding="utf-8"))
    now = counts["measured_together"]
    return ONE_SHARD.format(rows="\n".join(
        f"| {name} | {first:,} | {now[name]:,} | {'met' if now[name] <= first else 'missed'} |"
        for name, first in counts["first_release"].items()))


def cores() -> str:
    """How many times as much as one core."""
    counts = json.loads(COUNTS.read_text(encoding="utf-8"))["measured_together"]
    home, zstd = counts["produce1k"], counts["produce_zstd"]
    message = counts["produce1k_away"] - home
    rows = []
    for count in MACHINES:
        owners = count - 1 if count >= CONTROL_ALONE_FROM else count
        crossing = message * (owners - 1) / owners
        gains = (owners, owners * home / (home + crossing), owners * zstd / (zstd + crossing))
        rows.append(f"| {count} | " + " | ".join(f"{gain:.1f}×" for gain in gains) + " |")
    return CORES.format(machines=" and ".join(map(str, MACHINES[1:])), home=home, message=message, zstd=zstd,
                        rows="\n".join(rows))


def cell(text: str) -> str:
    return text.replace("|", "\\|") or "–"


def table(rows: list[dict[str, Any]]) -> list[str]:
    lines = ["| row | work | Kafka | Millrace | ratio | goal | measured |", "|---|---|---|---|---|---|---|"]
    for row in rows:
        goal = f"{row['target']}: {'met' if row['met'] else 'missed'}" if row["target"] else "–"
        how = f"{row['date']}, `{row['call']}`" + (", disturbed" if row["disturbed"] else "")
        parts = (row["name"], row["text"], row["kafka"], row["millrace"], row["ratio"], goal, how)
        lines.append("| " + " | ".join(cell(part) for part in parts) + " |")
    return lines


def write_page(kept: dict[str, dict[str, Any]]) -> None:
    lines = [HEAD.format(cores=os.cpu_count())]
    for title, section in SECTIONS:
        rows = [row for row in kept.values() if row["section"] == section]
        if rows:
            lines += [f"## {title}", "", *table(rows), ""]
            lines += [BELOW[section]] if section in BELOW else []
    lines += [one_shard(), cores()]
    PAGE.write_text("\n".join(lines).rstrip() + "\n", encoding="utf-8")


def save(rows: list[dict[str, Any]], section_of: dict[str, str], rounds: int, scale: float) -> None:
    """Keeps `rows` of a run in place of the older ones of their names, and writes the page.
    `measure` of a row is the name that `dev bench` takes for it."""
    kept = json.loads(RESULTS.read_text(encoding="utf-8")) if RESULTS.exists() else {}
    for row in rows:
        kept[row["name"]] = {
            "name": row["name"], "section": section_of.get(row["name"], "one"), "text": row["text"],
            "kafka": row["cells"].get("kafka", ""), "millrace": row["cells"]["millrace"], "ratio": row["ratio"],
            "target": row["target"], "met": bool(row["met"]), "disturbed": bool(row["disturbed"]),
            "date": datetime.date.today().isoformat(),
            "call": f"dev bench --rounds {rounds} --scale {scale:g} {row['measure']}"}
    RESULTS.write_text(json.dumps(kept, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
    write_page(kept)
