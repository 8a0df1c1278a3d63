#!/usr/bin/env python3
# tools/dev/unity.py: several sources in one compiler run, so that headers are read once for all.
"""A clean build spends most of its time on headers that every source reads again. `plan` deals the
sources of a library out into groups; `write` makes the file that includes a group's sources.

What a source keeps in an anonymous namespace would meet its namesakes from the others there. Such a
name gets the source's name for an ending, by a macro around its #include; all headers of the group are
read before. A name that is also written behind `.`, `->` or `::` cannot be renamed that way (it may be
somebody else's member): sources that would clash over one are dealt into different groups. A function whose
namesakes a header declares is one of them and keeps its name."""
import functools
import os
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
GROUP_LINES = 6000  # what one compiler run takes at most: a minute, and a GB of memory
LARGE_GROUP_LINES = 15_000
FUZZ_ENTRY = "LLVMFuzzerTestOneInput"
MANY_CLASHES = 5
# Templates that every compiler run that reads them compiles again; their readers are put together.
DEAR_HEADERS = ("CLI/", "boost/", "yaml-cpp/", "regex", "nlohmann/")
HEADER_FOLDERS = ("include", "src", "tools", "tests")

_NOISE = re.compile(r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])+\'', re.S)
_NO_NAMES = {"static_assert", "TEST", "TEST_F", "TEST_P", "INSTANTIATE_TEST_SUITE_P", "namespace"}
_MARKS = re.compile(r"[(){};]")
_ANGLES = re.compile(r"<[^<>;{}()]*(?:\([^<>;{}()]*\)[^<>;{}()]*)*>")


def without_noise(text: str) -> str:
    """The text without comments and literals (a digit separator is no literal)."""
    return _NOISE.sub(" ", re.sub(r"(?<=\d)'(?=\d)", "", text))


def from_root(path: pathlib.Path) -> str:
    """Relative, so that all checkouts make the same file and the compiler cache serves them all."""
    return path.resolve().relative_to(ROOT).as_posix()


def leading_includes(path: pathlib.Path, text: str) -> list[str]:
    """The #include lines before the first other line; what comes later may need what is before it."""
    lines = []
    for line in text.splitlines():
        if line.startswith("#include "):
            beside = path.parent / line.split('"')[1] if '"' in line else None
            lines.append(f'#include "{from_root(beside)}"' if beside and beside.exists() else line)
        elif line.strip() and not line.startswith("//"):
            break
    return lines


@functools.cache
def find_header(beside: pathlib.Path, name: str) -> pathlib.Path | None:
    folders = (beside, *(ROOT / folder for folder in HEADER_FOLDERS))
    return next((folder / name for folder in folders if os.path.exists(f"{folder}/{name}")), None)


class Headers:
    """What a file includes: libraries, and headers of the checkout."""

    def __init__(self, path: pathlib.Path):
        included = re.findall(r'^#include ([<"])([^>"]+)', path.read_text(encoding="utf-8"), re.M)
        self.libraries = [name for kind, name in included if kind == "<"]
        self.own = [found for kind, name in included if kind != "<" and (found := find_header(path.parent, name))]


@functools.cache
def dear_headers(path: pathlib.Path) -> frozenset[str]:
    """Those of DEAR_HEADERS that a file reads, itself or through headers of the checkout."""
    headers = Headers(path)
    mine = {dear for dear in DEAR_HEADERS for name in headers.libraries if name.startswith(dear)}
    return frozenset(mine.union(*map(dear_headers, headers.own)))


@functools.cache
def declared_functions(header: pathlib.Path) -> frozenset[str]:
    """The functions that a header of the checkout declares in its namespace; what is deeper is indented."""
    return frozenset(re.findall(r"^[A-Za-z][^\n()=;]*\b(\w+)\(", header.read_text(encoding="utf-8"), re.M))


def declared_name(statement: str) -> str | None:
    """The name that a declaration gives; None for members defined outside of their class."""
    while (shorter := _ANGLES.sub(" ", statement)) != statement:
        statement = shorter
    head = re.split(r"[({=;\[]|(?<!:):(?!:)", re.sub(r"\[\[.*?\]\]|alignas\([^)]*\)", " ", statement), maxsplit=1)[0]
    found = re.search(r"(::\s*)?\b([A-Za-z_]\w*)\s*(?:\bfinal\s*)?$", head)
    if not found or found[1] or found[2] in _NO_NAMES or re.search(r"\boperator\b", head):
        return None
    return found[2]


def hidden_names(code: str) -> set[str]:
    """What the anonymous namespaces of a source declare at their top level."""
    names: set[str] = set()
    for start in re.finditer(r"\bnamespace\s*\{", code):
        depth, begin = 1, start.end()
        parens = 0
        for mark in _MARKS.finditer(code, begin):
            if not depth:
                break
            char, position = mark[0], mark.start()
            parens += (char == "(") - (char == ")")
            if char == "{":
                if depth == 1 and (name := declared_name(code[begin:position])):
                    names.add(name)
                depth += 1
            elif char == "}":
                depth -= 1
                if depth == 1 and parens == 0:
                    begin = position + 1
            elif char == ";" and depth == 1 and parens == 0:
                if name := declared_name(code[begin:position]):
                    names.add(name)
                begin = position + 1
    return names


class Source:
    """One source: what it hides, what it says, and which of its names a macro cannot touch."""

    def __init__(self, path: pathlib.Path):
        self.path = path
        self.dear = dear_headers(path)
        text = path.read_text(encoding="utf-8")
        self.lines = text.count("\n")
        self.includes = leading_includes(path, text)
        code = without_noise(re.sub(r"^#.*$", "", text, flags=re.M))
        overloads = frozenset().union(*map(declared_functions, Headers(path).own))
        hidden = hidden_names(code)
        self.names, self.overloads = hidden - overloads, hidden & overloads
        self.said = set(re.findall(r"(?<![.\w:>])\w+", code)) | set(re.findall(r"(?<!-)>\s*(\w+)", code))
        self.members = set(re.findall(r"(?:\.|->|::)\s*(\w+)", code))
        # A fuzz harness gets a namespace for its names and using-directives, unless it opens one of the product.
        self.is_harness = FUZZ_ENTRY in self.said and path.stem.endswith("_fuzz")
        self.is_nested = self.is_harness and "\nnamespace millrace" not in text
        if self.is_nested:
            self.names = self.overloads = set()
        self.fixed = self.names & self.members

    def clashes(self, other: "Source") -> bool:
        return bool(self.is_nested != other.is_nested
                    or self.overloads & other.overloads
                    or self.fixed & (other.said - (other.names - other.fixed))
                    or other.fixed & (self.said - (self.names - self.fixed)))


def plan(sources: list[Source], group_lines: int = GROUP_LINES) -> list[list[Source]]:
    """Groups of about equal length: the few sources that clash with many begin at the last one, the others fill
    up from the first, the readers of the dearest headers before all."""
    total = sum(source.lines for source in sources)
    count = max(1, -(-total // group_lines))
    groups: list[list[Source]] = [[] for _ in range(count)]

    def length(group: list[Source]) -> int:
        return sum(source.lines for source in group)

    difficult = [source for source in sources if sum(map(source.clashes, sources)) >= MANY_CLASHES]
    others = [source for source in sources if source not in difficult]
    others.sort(key=lambda source: [dear not in source.dear for dear in DEAR_HEADERS])
    for source in difficult + others:
        free = [group for group in groups if not any(source.clashes(other) for other in group)]
        if not free:
            groups.append([])
            free = [groups[-1]]
        with_room = [group for group in free if length(group) + source.lines <= total / count]
        best = with_room[-1 if source in difficult else 0] if with_room else min(free, key=length)
        best.append(source)
    return [group for group in groups if group]


def harness_lines(source: Source, include: str) -> list[str]:
    """Gives the entry point a name of its own, and registers it for tests/fuzz/seeded_main.cc."""
    name = source.path.stem
    lines = [include, f'const auto {name}_entry = millrace::fuzz::harnesses()["{name}"] = {FUZZ_ENTRY};  // NOLINT']
    if source.is_nested:
        lines = [f"namespace {name} {{", *lines, "}"]
    rename = f"#define {FUZZ_ENTRY} {FUZZ_ENTRY}_{name}"
    return ['#include "tests/fuzz/seeded_harness.h"', rename, *lines, f"#undef {FUZZ_ENTRY}"]


def unity_text(sources: list[Source]) -> str:
    lines = ["// Made by tools/dev/unity.py."]
    lines += dict.fromkeys(line for source in sources for line in source.includes)
    for source in sources:
        ending = "_in_" + re.sub(r"\W", "_", source.path.stem)
        others = set().union(*(other.said for other in sources if other is not source))
        renamed = sorted((source.names - source.fixed) & others)
        lines += [f"#define {name} {name}{ending}" for name in renamed]
        include = f'#include "{from_root(source.path)}"'
        lines += harness_lines(source, include) if source.is_harness else [include]
        lines += [f"#undef {name}" for name in renamed]
    return "\n".join(lines) + "\n"


def main(arguments: list[str]) -> int:
    if arguments[:1] in (["plan"], ["plan-large"]):  # plan SOURCE...: a line for each group, its sources between commas
        lines = GROUP_LINES if arguments[0] == "plan" else LARGE_GROUP_LINES
        for group in plan([Source(pathlib.Path(name)) for name in arguments[1:]], lines):
            print(",".join(str(source.path) for source in group))
    elif arguments[:1] == ["write"] and len(arguments) > 2:  # write OUTPUT SOURCE...
        output = pathlib.Path(arguments[1])
        text = unity_text([Source(pathlib.Path(name)) for name in arguments[2:]])
        if not output.exists() or output.read_text(encoding="utf-8") != text:
            output.parent.mkdir(parents=True, exist_ok=True)
            output.write_text(text, encoding="utf-8")
    else:
        print(__doc__, file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
