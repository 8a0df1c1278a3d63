#!/usr/bin/env python3
# tests/unit/dev/docs_test.py: links in pages, and pages that other files name, lead to tracked files.
"""A source names a page by its path from the root or from its own directory. A file of a library may name the
library's pages without a directory, and any file may write api/KAFKA.md for src/api/KAFKA.md."""

import pathlib
import posixpath
import re
import subprocess
import sys
import unittest
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools/dev"))
from floors import floor_of

NO_REPOSITORY = 77  # ctest counts it as skipped
THIS_FILE = "tests/unit/dev/docs_test.py"  # its examples name pages that do not exist
# These describe the form of a citation and mean no particular page.
NOT_PATHS = {("tools/dev/tidy.py", "KAFKA.md"), ("tests/unit/dev/tidy_test.py", "KAFKA.md")}
# The packages install docs/README.md under this name.
NOT_PATHS |= {("tools/packaging/manual.cmake", "index.md"), ("tests/interop/0110_packages.py", "index.md")}

FENCED_CODE = re.compile(r"^ *(`{3,}|~{3,}).*?^ *\1", re.M | re.S)
INDENTED_CODE = re.compile(r"(?<=\n\n)(?! *(?:[-*]|\d+\.) )(?: {4}.*\n)+")
INLINE_CODE = re.compile(r"(?<!`)(`+)(?!`)(?:[^\n]|\n(?!\n))+?(?<!`)\1(?!`)")
LINK = re.compile(r"""\]\(\s*<?([^\s)>]+)|^ {0,3}\[[^\]^]+\]: +<?([^\s>]+)|\b(?:href|src)=["']([^"']+)""", re.M)
URL = re.compile(r"\bhttps?://\S+")
PAGE = re.compile(r"(?<![\w${}./-])[\w${}./-]*[\w}]\.md\b")
ROOT_PREFIX = re.compile(r"^(?:\$\{(?:MILLRACE|CMAKE|PROJECT)_SOURCE_DIR\})?/")
PLACEHOLDER = re.compile(r"\$?\{\w+\}")


def line_of(text, position):
    return text.count("\n", 0, position) + 1


def broken_links(path, text, files):
    """(line, target) of each relative link of a page that leads to none of `files` or their directories."""
    for code in (FENCED_CODE, INDENTED_CODE, INLINE_CODE):
        text = code.sub(lambda found: "\n" * found[0].count("\n"), text)
    for link in LINK.finditer(text):
        written = link[link.lastindex]
        url = urllib.parse.urlsplit(written)
        if url.scheme or url.netloc or not url.path:
            continue
        target = posixpath.normpath(posixpath.join(posixpath.dirname(path), urllib.parse.unquote(url.path)))
        if target != "." and target not in files and not any(file.startswith(f"{target}/") for file in files):
            yield line_of(text, link.start()), written


def meanings(path, name):
    """The paths from the root that `name` can stand for in the file `path`."""
    if ROOT_PREFIX.match(name):
        return [ROOT_PREFIX.sub("", name)]
    beside = posixpath.normpath(posixpath.join(posixpath.dirname(path), name))
    if "/" in name:
        return [beside, name, *([f"src/{name}"] if name.endswith("/KAFKA.md") else [])]
    if library := floor_of(path):
        return [beside, f"{library}/{name}" if "/" in library else f"src/{library}/{name}"]
    return [beside, name]


def missing_pages(path, text, files):
    """(line, name) of each page that a source names and `files` lacks. A name with a {variable} must match one."""
    text = URL.sub("", text) if ".md" in text else ""
    for found in PAGE.finditer(text):
        patterns = ["[^/]+".join(map(re.escape, PLACEHOLDER.split(one))) for one in meanings(path, found[0])]
        if (path, found[0]) not in NOT_PATHS and not any(map(re.compile("|".join(patterns)).fullmatch, files)):
            yield line_of(text, found.start()), found[0]


class Rules(unittest.TestCase):
    FILES = frozenset({"README.md", "docs/a.md", "src/api/KAFKA.md", "src/api/README.md"})

    def test_links(self):
        for text, broken in (
            ("[a](a.md#x) [b](../src/api) [c](#x) [d](https://example.org/b.md)", []),
            ("[`a`](b.md) ![a\nb](b.png 'title') [c](docs/a.md)", ["b.md", "b.png", "docs/a.md"]),
            ('[a]: b.md\n<img src="b.png">', ["b.md", "b.png"]),
            ("`[a](b.md)`\n\n    [a](b.md)\n\n```\n[a](b.md)\n```\n[a](c.md)", ["c.md"]),
            ("- a\n\n    - [a](b.md)\n", ["b.md"]),
        ):
            self.assertEqual([target for _, target in broken_links("docs/a.md", text, self.FILES)], broken, text)

    def test_names(self):
        for path, text, missing in (
            ("include/millrace/api/a.h", "(KAFKA.md 1), README.md, docs/a.md.", []),
            ("src/net/a.cc", "api/KAFKA.md KAFKA.md README.md a.md", ["KAFKA.md", "README.md", "a.md"]),
            ("a.cmake", '"${MILLRACE_SOURCE_DIR}/docs/a.md" "*.md" "/docs/b.md"', ["/docs/b.md"]),
            ("tools/a.py", "README.md src/{x}/KAFKA.md src/{x}/B.md https://example.org/b.md", ["src/{x}/B.md"]),
        ):
            self.assertEqual([name for _, name in missing_pages(path, text, self.FILES)], missing, text)


class Repository(unittest.TestCase):
    def test_every_link_and_named_page_exists(self):
        listed = subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")
        files = {path for path in listed if (ROOT / path).is_file()}
        self.assertIn("README.md", files)
        faults = []
        for path in sorted(files - {THIS_FILE}):
            content = (ROOT / path).read_bytes()
            if b"\0" not in content:
                check = broken_links if path.endswith(".md") else missing_pages
                faults += [f"{path}:{at}: {name}" for at, name in check(path, content.decode(errors="replace"), files)]
        if faults:
            self.fail("these name no tracked file:\n" + "\n".join(faults))


if __name__ == "__main__":
    if not (ROOT / ".git").exists():
        print("docs_test: this is no git checkout, so the tracked files are not known")
        sys.exit(NO_REPOSITORY)
    unittest.main()
