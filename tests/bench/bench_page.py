# tests/bench/bench_page.py: the tables of docs/performance.md and README.md, made from tests/bench/results.json.
"""`dev bench --save` stores a run and rewrites the text between `<!-- bench:NAME -->` and `<!-- /bench -->`."""

import json
import pathlib
import re
from typing import Any

import bench_report

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = ROOT / "tests/bench/results.json"
# Sections that are published as runs of their own. The other sections share RESULTS.
OWN_SECTIONS = ("balancer", "tables", "tiered", "yield", "share", "groups", "disk")
OWN_RESULTS = {name: ROOT / f"tests/bench/results_{name}.json" for name in OWN_SECTIONS}
PAGES = (ROOT / "README.md", ROOT / "docs/performance.md")
BLOCK = re.compile(r"(<!-- bench:(\w+) -->\n).*?(<!-- /bench -->)", re.S)
# README's text, the row, and the places of its figures.
HEADLINES = (
    ("Produce, 16 KiB batches, 2 GiB burst", "16k", (0, 1)),
    ("The same, 20 GiB sustained", "sustained", (0, 1)),
    ("Replication factor 3, `acks=all`", "rf3", (0, 1)),
    ("4,000 partitions, 500 producers, 20 groups, lz4, TLS", "production", (0,)),
    ("The same at half of Kafka's highest rate", "production-paced", (0, 1)),
    ("End to end at 1,000 records/s", "latency", (1,)),
    ("Leader failover", "leader-kill", (0, 1)),
    ("Resident memory", "memory", (0,)),
)
Run = dict[str, Any]


def table(head: list[str], lines: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(cells)} |\n" for cells in (head, ["---"] * len(head), *lines))


def section_table(run: Run, section: str) -> str:
    lines = [
        [
            f"`{row['name']}`: {row['text']}" + (" \\*" if row["disturbed"] else ""),
            bench_report.cell(row, "kafka"),
            bench_report.cell(row, "millrace"),
            bench_report.ratio_cell(row, "kafka").partition(",")[0],
            str(len(row["figures"][0]["values"]["millrace"])),
        ]
        for row in run["rows"]
        if row["section"] == section
    ]
    if section in ("tables", "scale"):  # Kafka has no such rows, and one of them measures Spark
        return table(["Workload", "Result", "Rounds"], [line[::2] for line in lines])
    return table(["Workload", "Kafka", "Millrace", "Ratio", "Rounds"], lines) if lines else ""


def headline_table(run: Run) -> str:
    figures = {row["name"]: row["figures"] for row in run["rows"]}

    def cell(name: str, places: tuple[int, ...], kind: str) -> str:
        return ", ".join(bench_report.median_text(figures[name][place], kind) for place in places)

    lines = [
        [text, cell(name, places, "kafka"), cell(name, places, "millrace")]
        for text, name, places in HEADLINES
        if name in figures
    ]
    return table(["Workload", f"Kafka {run['setup']['kafka']}", "Millrace"], lines)


def block(run: Run, name: str) -> str:
    if name == "headline":
        return headline_table(run)
    if name == "setup":
        return "Hardware: {hardware}. System: {system}. Apache Kafka {kafka} on {java}.\n".format(**run["setup"])
    return section_table(run, name)


def saved(section: str) -> Run:
    return json.loads(OWN_RESULTS.get(section, RESULTS).read_text(encoding="utf-8"))


def filled(page: str) -> str:
    return BLOCK.sub(lambda found: found[1] + block(saved(found[2]), found[2]) + found[3], page)


def merged(kept: Run, run: Run, order: list[str]) -> Run:
    """Earlier rows stay only if they are of the same build, machine, day and scale."""
    rows = {row["name"]: row for row in (kept["rows"] if kept.get("setup") == run["setup"] else []) + run["rows"]}
    return {"setup": run["setup"], "rows": [rows[name] for name in order if name in rows]}


def save(run: Run, order: list[str], other_kafkas: dict[str, str]) -> None:
    """`other_kafkas` has the Kafka release of each section that does not use the run's."""
    for section in dict.fromkeys(row["section"] for row in run["rows"]):
        setup = {**run["setup"], "kafka": other_kafkas.get(section, run["setup"]["kafka"])}
        measured = {"setup": setup, "rows": [row for row in run["rows"] if row["section"] == section]}
        rows = ",\n".join(
            json.dumps(row, ensure_ascii=False) for row in merged(saved(section), measured, order)["rows"]
        )
        text = f'{{"setup": {json.dumps(setup)},\n"rows": [\n{rows}\n]}}\n'
        OWN_RESULTS.get(section, RESULTS).write_text(text, encoding="utf-8")
    for page in PAGES:
        page.write_text(filled(page.read_text(encoding="utf-8")), encoding="utf-8")
