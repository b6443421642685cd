"""Helpers that tests of several topics share."""

import contextlib
import itertools
import os
import random
import shutil
import signal
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

# Long enough for a slow, busy machine. Only a test that fails waits this long.
PATIENCE_S = 180
# `make test` runs the tier "quick". Everything else runs the full counts.
QUICK = os.environ.get("AURORA_TEST_TIER") == "quick"


def count(*, quick: float, full: float) -> float:
    """How many cases, rounds or seconds a random test runs in this tier."""
    return quick if QUICK else full


def size(*, quick: int, full: int) -> int:
    """How much data a test takes in this tier. The quick size must still reach the code that the test is about."""
    return quick if QUICK else full


def eventually(holds: Callable[[], bool], *, every_s: float = 0.005) -> bool:
    """Polls a condition, which should be done less often if it is costly. Fails unless it becomes true in time.

    It returns true, so that it can stand in an ``assert`` beside other conditions.
    """
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() <= deadline, f"the condition did not hold within {PATIENCE_S} s"
        time.sleep(every_s)
    return True


def is_still(pid: int) -> bool:
    """Whether each thread of a process has stopped or ended."""
    try:
        stats = [path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/stat")]
    except OSError:
        # A thread has just ended.
        return False
    return all(stat.rpartition(")")[2].split()[0] in "TZ" for stat in stats)


def suspend(pid: int) -> None:
    """Sends SIGSTOP, and waits for its effect. The other threads run on until one of them has taken the signal."""
    os.kill(pid, signal.SIGSTOP)
    assert eventually(lambda: is_still(pid))


def remove(path: Path) -> None:
    """Removes a directory, also one in which files come and go meanwhile."""
    while path.exists():
        shutil.rmtree(path, ignore_errors=True)


@contextlib.contextmanager
def not_rebuilt(cluster: Path, nodes: Iterable[str]) -> Iterator[None]:
    """Keeps these nodes from being rebuilt within the block, which would otherwise start a second after their loss.

    An open cluster does not rebuild a node that has been set aside three times.
    """
    places = (cluster / f"{node}.damaged-{number}" for node, number in itertools.product(nodes, (1, 2, 3)))
    added = [place for place in places if not place.exists()]
    for place in added:
        place.mkdir()
    try:
        yield
    finally:
        for place in added:
            place.rmdir()


def damaged(data: bytes, chance: random.Random) -> bytes:
    """A message with a few random edits."""
    changed = bytearray(data)
    for _ in range(chance.choice([1, 1, 2, 5])):
        at = chance.randrange(len(changed) + 1)
        new = chance.choice([b"", b"\0", b"\xff" * 4, b"\x7f\xff\xff\xff", b"\x80\0", chance.randbytes(2)])
        changed[at : at + chance.choice([0, 1, len(new)])] = new
    return bytes(changed)
