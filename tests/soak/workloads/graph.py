"""Which order of transactions explains what each of them saw? None, if what depends on what runs in a circle.

Lists that are only appended to tell their own order: a read of ``[3, 7, 4]`` shows that 3, 7 and 4 were written in this
order. From that come the edges: *ww* to the writer of the next value, *wr* from a writer to those who saw its value as
the last, *rw* from whoever saw a list to the writer of the next value, and *rt* from a transaction that had ended to
those that began later.

=============================  ===========  =============================================
circle of                      name         allowed
=============================  ===========  =============================================
ww                             G0           never
ww, wr                         G1c          never
ww, wr, rt and one rw          G-single     only if the rw is of one at READ COMMITTED
with several rw                G2           not if serializable
=============================  ===========  =============================================

The simulator asks the same of the histories of its worlds (``rust/testing/sim/src/workloads/graph.rs``).
"""

from __future__ import annotations

import enum
import itertools
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field


class Edge(enum.IntEnum):
    """Why one transaction comes before another; the strongest reason is the least."""

    WW = 0
    WR = 1
    RT = 2
    RW = 3


WORDS = {
    Edge.WW: "wrote before",
    Edge.WR: "was seen by",
    Edge.RT: "had ended before the beginning of",
    Edge.RW: "did not see what was written by",
}


@dataclass(slots=True)
class Seen:
    """A transaction that may have happened, as its client saw it."""

    began: int
    """Its place in the order of real time."""
    ended: int | None = None
    """Where it was told to have happened; ``None`` if nobody was told."""
    isolation: str = "snapshot"
    reads: list[tuple[int, list[int]]] = field(default_factory=list)
    """Lists, as they were before its own appends."""
    appends: list[tuple[int, int]] = field(default_factory=list)
    """Values, each unique, and the lists they went to."""


class Anomaly(Exception):  # noqa: N818 - what is found, in the words of the literature
    """No order explains a history."""


class History:
    """Transactions, and the lists as they are in the end."""

    def __init__(self, transactions: Iterable[Seen], lists: Mapping[int, Sequence[int]]) -> None:
        self.all = list(transactions)
        self.lists = lists
        self.writers = {value: place for place, seen in enumerate(self.all) for _, value in seen.appends}
        self.edges: list[dict[int, Edge]] = [{} for _ in self.all]

    def check(self) -> None:
        """Raises the first ``Anomaly`` that is found."""
        self._check_values()
        self._connect()
        self._check_circles()

    def _check_values(self) -> None:
        """Nobody saw what did not happen, nothing acknowledged is missing, all lists of a key are one list."""
        for key, values in self.lists.items():
            if len(set(values)) != len(values):
                raise Anomaly(f"duplicate: list {key} has a value twice: {values}")
            if unknown := [value for value in values if value not in self.writers]:
                raise Anomaly(f"G1a: list {key} has {unknown}, of transactions that did not happen")
        for place, seen in enumerate(self.all):
            if not self._happened(seen):
                continue
            for key, values in seen.reads:
                there = self.lists.get(key, ())
                if list(there[: len(values)]) != list(values):
                    raise Anomaly(f"G1a: T{place} saw list {key} as {values}, no beginning of what it became: {there}")
            for key, value in seen.appends:
                if value not in self.lists.get(key, ()):
                    raise Anomaly(f"lost: T{place} has appended {value} to list {key}, and it is not there")

    def _happened(self, seen: Seen) -> bool:
        return seen.ended is not None or any(value in self.lists.get(key, ()) for key, value in seen.appends)

    def _add(self, source: int, target: int, edge: Edge) -> None:
        if source != target:
            self.edges[source][target] = min(edge, self.edges[source].get(target, edge))

    def _connect(self) -> None:
        following: dict[tuple[int, int | None], int] = {}
        for key, values in self.lists.items():
            before = None
            for value in values:
                following[key, before] = self.writers[value]
                if before is not None:
                    self._add(self.writers[before], self.writers[value], Edge.WW)
                before = value
        for place, seen in enumerate(self.all):
            if not self._happened(seen):
                continue
            for key, values in seen.reads:
                last = values[-1] if values else None
                if last is not None:
                    self._add(self.writers[last], place, Edge.WR)
                if (key, last) in following:
                    self._add(place, following[key, last], Edge.RW)
        self._connect_in_real_time()

    def _connect_in_real_time(self) -> None:
        """From each that had ended to those that began later, less the edges that others imply."""
        told = [(place, seen, seen.ended) for place, seen in enumerate(self.all) if seen.ended is not None]
        events = [(seen.began, place, False) for place, seen, _ in told] + [
            (end, place, True) for place, _, end in told
        ]
        ended: list[tuple[int, int]] = []
        for time, place, end in sorted(events):
            if end:
                ended = [(earlier, at) for earlier, at in ended if at > self.all[place].began]
                ended.append((place, time))
            else:
                for earlier, _ in ended:
                    self._add(earlier, place, Edge.RT)

    def _check_circles(self) -> None:
        everybody = range(len(self.all))
        order = self._order(everybody, Edge.RT)
        if order is None:
            for limit, name in ((Edge.WW, "G0"), (Edge.WR, "G1c"), (Edge.RT, "G1c in real time")):
                self._find_circle(everybody, limit, name)
        assert order is not None, "where there is no order there is a circle"
        for place in everybody:
            for target, edge in self.edges[place].items():
                # What comes later in the order leads to nothing that is earlier.
                if edge is not Edge.RW or order[target] > order[place] or self.all[place].isolation == "read committed":
                    continue
                last = order[place]
                if path := self._path(target, place, Edge.RT, lambda at, last=last: order[at] <= last):  # type: ignore[misc]
                    raise Anomaly(f"G-single: {self._story([place, *path])}")
        serializable = [place for place in everybody if self.all[place].isolation == "serializable"]
        if self._order(serializable, Edge.RW) is None:
            self._find_circle(serializable, Edge.RW, "G2")

    def _find_circle(self, among: Iterable[int], limit: Edge, name: str) -> None:
        members = set(among)
        for place in sorted(members):
            if path := self._path(place, place, limit, members.__contains__):
                raise Anomaly(f"{name}: {self._story(path)}")

    def _path(self, source: int, target: int, limit: Edge, through: Callable[[int], bool]) -> list[int] | None:
        """A shortest way of at least one edge, by edges up to ``limit``."""
        came: dict[int, int] = {}
        todo = deque([source])
        while todo:
            at = todo.popleft()
            for following, edge in self.edges[at].items():
                if edge > limit or following in came or not through(following):
                    continue
                came[following] = at
                if following == target:
                    path = [target, at]
                    while path[-1] != source:
                        path.append(came[path[-1]])
                    return path[::-1]
                todo.append(following)
        return None

    def _order(self, among: Iterable[int], limit: Edge) -> dict[int, int] | None:
        """The place of each in an order that follows all edges up to ``limit``, if there is one."""
        members = set(among)
        targets = {at: [to for to, edge in self.edges[at].items() if edge <= limit and to in members] for at in members}
        waiting_for = dict.fromkeys(members, 0)
        for to in (to for at in members for to in targets[at]):
            waiting_for[to] += 1
        free = [at for at in members if waiting_for[at] == 0]
        order: dict[int, int] = {}
        while free:
            at = free.pop()
            order[at] = len(order)
            for to in targets[at]:
                waiting_for[to] -= 1
                if waiting_for[to] == 0:
                    free.append(to)
        return order if len(order) == len(members) else None

    def _story(self, path: list[int]) -> str:
        pairs = itertools.pairwise(path)
        steps = [f"T{source} {WORDS[self.edges[source][target]]} T{target}" for source, target in pairs]
        return "; ".join(steps + [f"T{place} is {self.all[place]}" for place in sorted(set(path))])
