# tests/chaos/sweep_files.py: copies of directories in memory, and the kinds of files in them.
"""A copy maps relative paths to Files. A folder maps to None, and comes before its contents."""

import collections
import dataclasses
import os
import re

BLOCK_BYTES = 4096
ZEROS = bytes(BLOCK_BYTES)
STORED_ID = re.compile(r"(?<=\d{20})-[\w-]{22}(?=\.)|-[\w-]{22}(?=/)|(?<=/)[\w-]{22}(?=/)")
NUMBER = re.compile(r"(?<![^./-])(?:\d+|[0-9a-f]{8,})(?![^./-])")


@dataclasses.dataclass(frozen=True)
class File:
    size: int
    blocks: tuple[tuple[int, bytes], ...]  # by position, without those of zeros: journals and indexes are preallocated
    modified_ns: int = dataclasses.field(compare=False)


def copy_of(root):
    copy = {"": None}
    for path in sorted(root.rglob("*")):
        name = str(path.relative_to(root))
        if path.is_dir():
            copy[name] = None
            continue
        data = path.read_bytes()
        blocks = ((at, data[at : at + BLOCK_BYTES]) for at in range(0, len(data), BLOCK_BYTES))
        used = tuple((at, block) for at, block in blocks if not ZEROS.startswith(block))
        copy[name] = File(len(data), used, path.stat().st_mtime_ns)
    return copy


def part_of(copy, name):
    """A file, or a folder with its contents."""
    return {path: file for path, file in copy.items() if not name or path == name or path.startswith(f"{name}/")}


def restore(copy, root):
    for name, file in copy.items():
        if file is None:
            os.makedirs(f"{root}/{name}", exist_ok=True)
            continue
        descriptor = os.open(f"{root}/{name}", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
        for at, block in file.blocks:
            os.pwrite(descriptor, block, at)
        os.ftruncate(descriptor, file.size)
        os.utime(descriptor, ns=(file.modified_ns, file.modified_ns))
        os.close(descriptor)


def kinds(names):
    """Kind to name. Names that differ only in numbers and ids give up to three kinds: first, middle and last."""
    alike = collections.defaultdict(list)
    for name in sorted(names):
        alike[NUMBER.sub("N", STORED_ID.sub("", name)).replace("//", "/")].append(name)
    found = {}
    for pattern, same in alike.items():
        places = {(len(same) - 1) // 2: ":middle", len(same) - 1: ":last", 0: ":first" if len(same) > 1 else ""}
        found |= {pattern + place: same[index] for index, place in sorted(places.items())}
    return found
