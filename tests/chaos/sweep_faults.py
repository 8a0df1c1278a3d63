# tests/chaos/sweep_faults.py: the faults of faults.txt.
"""Each fault takes a Target, changes the restored file, and returns what it did."""

import contextlib
import dataclasses
import os
import pathlib
import random
import shutil
import unittest.mock

import file_faults
from harness import CACHE, check, check_equal, command, compiled
from sweep_files import BLOCK_BYTES, File, restore

HERE = pathlib.Path(__file__).resolve().parent


@dataclasses.dataclass
class Target:
    root: pathlib.Path
    name: str  # below `root`
    file: File | None  # None for a folder
    older: dict  # an earlier copy of it
    rng: random.Random
    bad_blocks: list[str]  # for preloaded()

    @property
    def path(self):
        return self.root / self.name

    def some_block(self):
        """Its position and bytes. Blocks of zeros are mostly space that nothing reads."""
        return self.rng.choice(self.file.blocks or [(0, b"\0")])


def remove(target):
    if target.file:
        target.path.unlink()
    else:
        shutil.rmtree(target.path)
    return "removed"


def empty(target):
    return file_faults.empty(target.rng, target.path)


def half(target):
    os.truncate(target.path, target.file.size // 2)
    return f"cut from {target.file.size} to {target.file.size // 2} bytes"


def flip(target):
    at, block = target.some_block()
    return file_faults.flip(target.rng, target.path, at, at + max(len(block.rstrip(b"\0")), 1))


def zero(target):
    with target.path.open("r+b") as file:
        return f"{file.write(bytes(min(target.file.size, BLOCK_BYTES)))} of {target.file.size} bytes set to zero"


def older(target):
    remove(target)
    restore(target.older, target.root)
    return "replaced by an older copy"


def unreadable(target):
    at, _ = target.some_block()
    # It stays open until the trial's process ends, so that no new file gets the inode.
    status = os.fstat(os.open(target.path, os.O_RDONLY))
    target.bad_blocks.append(f"{status.st_dev} {status.st_ino} {at}")
    return f"the block at {at} of {target.file.size} bytes is unreadable"


FAULTS = {fault.__name__: fault for fault in (remove, empty, half, flip, zero, older, unreadable)}


def applies(fault, file):
    if fault in ("remove", "older"):
        return True
    if fault == "zero":
        return bool(file and file.blocks and file.blocks[0][0] == 0)
    return bool(file and file.size)


def listed():
    """The names in faults.txt."""
    lines = (HERE / "faults.txt").read_text().splitlines()
    names = [line.split()[0] for line in lines if line.strip() and not line.startswith("#")]
    check_equal(sorted(FAULTS), sorted(names), "the faults that the sweep implements, against faults.txt")
    return names


def shim():
    source, library = HERE / "unreadable_block.c", CACHE / "unreadable_block.so"
    return compiled(library, source, ["cc", "-O1", "-shared", "-fPIC", "-o", library, source, "-ldl"])


@contextlib.contextmanager
def preloaded(bad_blocks):
    """The programs that start meanwhile cannot read these blocks."""
    variables = {"LD_PRELOAD": str(shim()), "UNREADABLE_BLOCKS": " ".join(bad_blocks)} if bad_blocks else {}
    with unittest.mock.patch.dict(os.environ, variables):
        yield


def check_shim(folder):
    """A library that is not loaded would make every trial of `unreadable` right."""
    target = Target(folder, "probe", File(1, ((0, b"x"),), 0), {}, random.Random(0), [])
    target.path.write_bytes(b"x")
    unreadable(target)
    with preloaded(target.bad_blocks):
        code, _, _ = command(["dd", f"if={target.path}"], code=None)
    check(code != 0, f"{shim()} does not make a block unreadable")
