#!/usr/bin/env python3
# tools/dev/tidy.py: fails on the order of the floors, on the determinism bans, on citations of Kafka's
# rules that lead nowhere, on names of internal topics outside their table, and on a second
# implementation of a shared part; nothing else.
"""The report of size_report.py is printed too, worst first: it is for a reviewer to act on
and never fails. `tidy.py --quiet` prints only failures and the last line."""
import os
import re
import subprocess
import sys

import lint
import size_report
from floors import (DETERMINISTIC, FLOORS, ROOMS_OPEN, ROOT, SEEN_THROUGH, THIRD_PARTY, TREE_USERS, TREES, UNSEEN,
                    blank, floor_of, read, source_files)
from shared_parts import second_implementations

TYPE = re.compile(r"(?<![\w:])(?:::)?(?:millrace::)?(\w+)::\w+")
INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*(["<])([^">]+)[">]', re.M)

# Headers whose very inclusion lets the outside world in.
BANNED_HEADERS = {
    "thread": "threads", "mutex": "threads", "shared_mutex": "threads", "atomic": "threads",
    "condition_variable": "threads", "future": "threads", "semaphore": "threads",
    "latch": "threads", "barrier": "threads", "stop_token": "threads", "pthread.h": "threads",
    "random": "randomness other than base/rng", "chrono": "clocks", "ctime": "clocks",
    "time.h": "clocks", "sys/time.h": "clocks", "fstream": "files", "filesystem": "files",
    "fcntl.h": "files", "unistd.h": "the operating system", "sys/mman.h": "files",
    "sys/stat.h": "files", "sys/uio.h": "files", "dirent.h": "files", "iostream": "files",
    "sys/socket.h": "sockets", "netinet/in.h": "sockets", "netdb.h": "sockets",
    "arpa/inet.h": "sockets", "poll.h": "sockets", "sys/epoll.h": "sockets",
    "coroutine": "coroutines",
}
BANNED_TOKENS = (
    (re.compile(r"::now\s*\("), "reads a clock; take the time as an argument"),
    (re.compile(r"\b(?:clock_gettime|gettimeofday|time\s*\(\s*(?:0|NULL|nullptr)\s*\))"),
     "reads a clock; take the time as an argument"),
    (re.compile(r"\bstd::(?:thread|jthread|mutex|recursive_mutex|shared_mutex|atomic\w*|async|"
                r"condition_variable\w*|this_thread)\b"), "threads live above api"),
    (re.compile(r"\b(?:thread_local|pthread_\w+)\b"), "threads live above api"),
    (re.compile(r"\bstd::random_device\b|\bstd::mt19937|\bs?rand\s*\(|\bgetrandom\s*\("),
     "randomness comes from base/rng.h, seeded by the owner"),
    (re.compile(r"\b(?:secure_)?getenv\s*\("), "the environment is read in app only"),
    (re.compile(r"\b(?:fopen|std::[io]?fstream|std::filesystem|pread|pwrite|sendfile)\b"),
     "files are touched through env/disk.h"),
    (re.compile(r"(?<![\w:])::?(?:socket|connect|accept|listen|send|recv|open|close|fsync)\s*\("),
     "sockets and files are touched through env"),
    (re.compile(r"\basio\b"), "Asio lives in net"),
    (re.compile(r"\bthrow\b"), "no exceptions from base to api"),
    (re.compile(r"\bco_(?:await|yield|return)\b"), "no coroutines from base to api"),
)
# The only exceptions, by file, with the reason. May only shrink.
EXCEPTIONS = {
    "include/millrace/base/buffer_block.h": ("atomic", "Buffers are shared between shards"),
    "include/millrace/base/bytes.h": ("atomic", "Buffers are shared between shards"),
    "src/base/bytes.cc": ("atomic", "Buffers are shared between shards"),
    "src/base/buffer_pool.cc": ("atomic", "blocks come back from other threads"),
    "src/base/log.cc": ("atomic", "the sink is set once and read by every thread"),
    "include/millrace/base/log.h": ("atomic", "the level is read by every thread"),
    "src/replication/fetch_session.cc": ("sessions", "the minimum it looks for is unique"),
    "include/millrace/base/metrics.h": ("atomic", "counters are read by the metrics page"),
    "src/base/metrics.cc": ("atomic", "counters are read by the metrics page"),
}

UNORDERED = re.compile(r"\bunordered_(?:flat_|node_)?(?:map|set|multimap|multiset)\b")
UNORDERED_NAME = re.compile(
    r"\bunordered_(?:flat_|node_)?(?:map|set|multimap|multiset)\s*<[^;{}]*?>\s*&?\s*(\w+)\s*[;={(,)]")


def line_of(text, position):
    return text.count("\n", 0, position) + 1


def third_party_users(header):
    for prefix, users in THIRD_PARTY:
        if header.startswith(prefix):
            return users
    return ()


def check_includes(path, text, failures):
    floor = floor_of(path)
    is_test = path.startswith("tests/")
    allowed = doors_of(floor) if floor else None
    for match in INCLUDE.finditer(text):
        quote, header = match.groups()
        where = f"{path}:{line_of(text, match.start())}"
        parts = header.split("/")
        if parts[0] == "millrace" and len(parts) > 2:
            target = parts[1]
            if target not in FLOORS:
                failures.append(f"{where}: <{header}> names no library")
            elif floor and target != floor and target not in allowed and not is_test:
                failures.append(f"{where}: {floor} may not include {target} (it may include: "
                                f"{', '.join(allowed) or 'none'})")
        elif parts[0] in FLOORS and len(parts) > 1:
            is_open = any(path.startswith(tree) and parts[0] == room for tree, room in ROOMS_OPEN.items())
            if parts[0] != floor and not is_open:
                failures.append(f"{where}: \"{header}\" is a private header of {parts[0]}; "
                                "use its public headers")
        elif parts[0] in TREE_USERS and floor and not is_test:
            if floor not in TREE_USERS[parts[0]]:
                failures.append(f"{where}: \"{header}\" is for {', '.join(TREE_USERS[parts[0]])} only")
        elif ("/" in header or header.endswith(".h")) and not is_test and floor:
            users = third_party_users(header)
            known = any(header.startswith(p) for p, _ in THIRD_PARTY)
            if known and floor not in users and path not in users:
                failures.append(f"{where}: <{header}> is for {', '.join(users)} only")
            elif header.startswith("boost/") and not known and floor != "base":
                failures.append(f"{where}: <{header}>: tools/dev/floors.py does not list this dependency")


def doors_of(floor):
    return TREES[floor] if floor in TREES else FLOORS[floor][2]


def check_types(path, code, failures):
    """A floor that is not listed must not come in through the headers of one that is."""
    floor = floor_of(path)
    if floor is None or path.startswith("tests/"):
        return
    known = {floor, *doors_of(floor)}
    for match in TYPE.finditer(code):
        if match.group(1) in FLOORS and match.group(1) not in known:
            if "::".join(match.group(0).split("::")[-2:]) in SEEN_THROUGH.get(floor, ()):
                continue
            failures.append(f"{path}:{line_of(code, match.start())}: '{match.group(0)}': {floor} may not use "
                            f"{match.group(1)} (floors it may use: {', '.join(doors_of(floor)) or 'none'})")


def check_unseen(path, texts, failures):
    """Follows the includes of a file to their end."""
    banned = [header for begin, headers in UNSEEN.items() if path.startswith(begin) for header in headers]
    ways = {path: path}  # how each file is reached
    waiting = [path] if banned else []
    while waiting:
        file = waiting.pop()
        for _, header in INCLUDE.findall(texts[file]):
            if header in banned:
                failures.append(f"{ways[file]} -> {header}: this header must not be included from there, even indirectly")
            for found in (f"include/{header}", f"src/{header}"):
                if found in texts and found not in ways and header not in banned:
                    ways[found] = f"{ways[file]} -> {header}"
                    waiting.append(found)


def check_determinism(path, text, code, failures, companion):
    excused = EXCEPTIONS.get(path, ("", ""))[0]
    for match in INCLUDE.finditer(text):
        header = match.group(2)
        if header in BANNED_HEADERS and header != excused:
            failures.append(f"{path}:{line_of(text, match.start())}: <{header}> brings in "
                            f"{BANNED_HEADERS[header]}; from base to api the world enters through env")
    for pattern, why in BANNED_TOKENS:
        for match in pattern.finditer(code):
            if excused and excused in match.group(0):
                continue
            failures.append(f"{path}:{line_of(code, match.start())}: '{match.group(0).strip()}': {why}")
    if not UNORDERED.search(code) and not UNORDERED.search(companion):
        return
    for name in sorted(set(UNORDERED_NAME.findall(code) + UNORDERED_NAME.findall(companion))):
        walk = re.compile(rf"\bfor\s*\([^;)]*:\s*(?:\w+(?:\.|->))*{name}\s*\)|\b{name}\.c?begin\s*\(")
        for match in walk.finditer(code):
            if name == excused:
                continue
            failures.append(f"{path}:{line_of(code, match.start())}: walks the unordered container "
                            f"'{name}': its order differs between machines; use flat_map or sort first")


# "KAFKA.md F.9", "raft/KAFKA.md 1.5 and 1.8", "api/KAFKA.md B.1-8": the page of a floor, and sections of it.
CITATION = re.compile(r"(?:(\w+)/)?KAFKA\.md((?:(?:,| and)? (?:[A-I]\.\d+|\d+(?:\.\d+)?)(?:-[\d.]+)?(?![\w/]))*)")
SECTION = re.compile(r"(?:^|(?<=[ ,]))(?:[A-I]\.\d+|\d+(?:\.\d+)?)")
HEADING = re.compile(r"^#+ ([A-I]\.\d+|[A-I]|\d+(?:\.\d+)*)[. ]", re.M)


def check_citations(path, text, pages, failures):
    """`pages`: the numbers of the sections in each floor's KAFKA.md."""
    for match in CITATION.finditer(text):
        page = match.group(1) or floor_of(path)
        for section in SECTION.findall(match.group(2)):
            if section not in pages.get(page, ()):
                failures.append(f"{path}:{line_of(text, match.start())}: src/{page}/KAFKA.md has no {section}")


INTERNAL_TOPICS = "include/millrace/base/internal_topics.h"
# Files that are older than that table and spell a name themselves. May only shrink.
OWN_TOPIC_NAMES = {
    "include/millrace/broker/coordinator_host.h", "include/millrace/placement/throttle_note.h", "src/api/quorum.cc",
    "src/quorum/quorum_log.cc", "src/quorum/quorum_wire.cc", "tools/cli/cluster/quorum_state.cc",
}


def check_topic_names(path, text, table, failures):
    if path.startswith("tests/") or path == INTERNAL_TOPICS or path in OWN_TOPIC_NAMES:
        return
    for constant, literal in re.findall(r'(k\w+) = ("_\w+");', table):
        if literal in text:
            failures.append(f"{path}:{line_of(text, text.index(literal))}: {literal}: use internal_topics::{constant}")


def newer_files():
    try:
        return {os.path.relpath(path, lint.ROOT) for path in lint.new_files()}
    except (OSError, subprocess.CalledProcessError):
        print(f"tidy: skipped the rules for newer files: this clone's history lacks {lint.FIRST_RELEASE}")
        return set()


def main():
    failures = []
    newer = newer_files()
    files = source_files("include", "src", "tools/cli", "tests/unit", "tests/sim", "tests/support")
    pages = {floor: set(HEADING.findall(read(f"src/{floor}/KAFKA.md"))) for floor in FLOORS
             if os.path.exists(os.path.join(ROOT, f"src/{floor}/KAFKA.md"))}
    texts = {path: read(path) for path in files}
    for path, text in texts.items():
        check_includes(path, text, failures)
        check_citations(path, text, pages, failures)
        check_topic_names(path, text, texts[INTERNAL_TOPICS], failures)
        failures += second_implementations(path, text, path in newer)
        code = blank(text)
        check_types(path, code, failures)
        check_unseen(path, texts, failures)
        if floor_of(path) in DETERMINISTIC and not path.startswith("tests/"):
            door = path.replace("src/", "include/millrace/", 1).replace(".cc", ".h")
            room = path.replace(".cc", ".h")
            companion = "".join(blank(texts[p]) for p in (door, room) if p in texts and p != path)
            check_determinism(path, text, code, failures, companion)
    if "--quiet" not in sys.argv:
        size_report.print_report(texts)
    for failure in failures:
        print(failure)
    print(f"tidy: {len(files)} files, " + (f"{len(failures)} failures" if failures else
          "layering, determinism, shared parts and citations are correct"))
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
