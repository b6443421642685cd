"""Chooses where to cut a trace, and builds what each cut leaves on the disks."""

import itertools
import random
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Literal, NamedTuple

from tests.power.image import BLOCK_BYTES, Image
from tests.power.task import PHASE, SHARES_FLUSH, Facts
from tests.power.trace import Event, Flush, Report, Write

SECTOR_BYTES = 512
Survivors = Literal["none", "some writes", "some sectors", "all"]
_MIX: tuple[Survivors, ...] = ("none", "some writes", "some writes", "some sectors", "some sectors", "all")


class Cut(NamedTuple):
    position: int
    """How many events of the trace have happened."""
    survivors: Survivors
    """Which of the writes since their disk's last flush are kept."""


class State(NamedTuple):
    images: list[Image]
    facts: Facts


def choose_cuts(trace: Sequence[Event], count: int, chance: random.Random) -> list[Cut]:
    """Returns a cut after each rare promise, and up to ``count`` random ones, in order.

    A promise is at most risk just after it is made, if the cache is lost whole. A structure is at most risk just before
    a flush, when the cache is fullest. Nearly all flushes belong to commits, so we also draw from classes of flushes.
    """
    cuts, commits, flushes = set[Cut](), list[int](), list[int]()
    by_phase, by_sizes = defaultdict[str, list[int]](list), defaultdict[frozenset[int], list[int]](list)
    phase, sizes = "", defaultdict[int, set[int]](set)
    for position, event in enumerate(trace):
        if isinstance(event, Write):
            sizes[event.disk].add(len(event.data).bit_length())
        elif isinstance(event, Flush):
            flushes.append(position)
            by_phase[phase].append(position)
            by_sizes[frozenset(sizes.pop(event.disk, ()))].append(position)
        elif event.is_commit:
            commits.append(position + 1)
        elif event.name == PHASE:
            phase = event.value
        elif event.name != SHARES_FLUSH:
            cuts.add(Cut(position + 1, "none"))
    draws: list[tuple[list[list[int]], Sequence[Survivors]]] = [
        ([commits], ["none"]),
        (list(by_phase.values()), _MIX),
        (list(by_sizes.values()), _MIX),
        ([flushes], _MIX),
    ]
    possible = [(classes, survivors) for classes, survivors in draws if any(classes)]
    for classes, survivors in itertools.islice(itertools.cycle(possible), count):
        cuts.add(Cut(chance.choice(chance.choice(classes)), chance.choice(survivors)))
    return sorted(cuts)


def states_after(
    start: State, trace: Sequence[Event], cuts: Iterable[Cut], superblock: int, chance: random.Random
) -> Iterator[State]:
    """Yields the disks and the facts after each cut. The cuts must be in order."""
    durable, facts = [image.copy() for image in start.images], dict(start.facts)
    cached: list[list[Write]] = [[] for _ in durable]
    replayed = 0
    for cut in cuts:
        for event in trace[replayed : cut.position]:
            if isinstance(event, Report):
                facts[event.name] = event.value
            elif isinstance(event, Write):
                cached[event.disk].append(event)
            else:
                _apply(cached[event.disk], durable)
                cached[event.disk].clear()
        replayed = cut.position
        images = [image.copy() for image in durable]
        _apply(_surviving(itertools.chain(*cached), cut.survivors, superblock, chance), images)
        yield State(images, dict(facts))


def _apply(writes: Iterable[Write], images: Sequence[Image]) -> None:
    for disk, offset, data in writes:
        images[disk].write(offset, data)


def _surviving(writes: Iterable[Write], survivors: Survivors, superblock: int, chance: random.Random) -> list[Write]:
    share = {"none": 0, "all": 1}.get(survivors, chance.choice([0.2, 0.5, 0.9]))
    if survivors == "some sectors":
        writes = (piece for write in writes for piece in _torn(write, superblock))
    return [write for write in writes if chance.random() < share]


def _torn(write: Write, superblock: int) -> list[Write]:
    disk, offset, data = write
    if offset // BLOCK_BYTES <= superblock // BLOCK_BYTES <= (offset + len(data) - 1) // BLOCK_BYTES:
        return [write]
    return [Write(disk, offset + at, data[at : at + SECTOR_BYTES]) for at in range(0, len(data), SECTOR_BYTES)]
