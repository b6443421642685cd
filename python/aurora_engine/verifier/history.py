"""Timelines: the LSN intervals whose records are valid. Each interval has an origin, the volume that wrote it.

A record is valid if an interval contains its (origin, LSN). Crash recovery, backtrack, clone and restore all truncate
the timeline at some LSN, and continue above every LSN that may have been assigned.

::

    a new volume                          a[1..)
    after a crash at 104                  a[1..104] a[205..)          105..204 may have been assigned: never reused
    backtrack to 600                      a[1..104] a[205..600] a[1001..)
    a clone of it at 550, as volume b     a[1..104] a[205..550] b[651..)

    encoding, in varints   count | per interval: origin, first LSN minus the previous interval's end, length (0: open)
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from aurora_engine.verifier.damage import check
from aurora_engine.verifier.encoding.cursor import U64_MAX, Cursor


@dataclass(frozen=True, slots=True)
class Interval:
    """LSNs ``first`` to ``last`` of one origin; ``last`` is 2^64 - 1 while it is open."""

    origin: int
    first: int
    last: int


@dataclass(frozen=True, slots=True)
class History:
    """A timeline: ascending intervals that do not overlap."""

    intervals: tuple[Interval, ...]

    @classmethod
    def of(cls, intervals: Sequence[Interval]) -> History:
        """Builds a timeline, checking that the intervals ascend."""
        above = 0
        for interval in intervals:
            check(above < interval.first <= interval.last, f"an interval above {above}", interval)
            above = interval.last
        return cls(tuple(intervals))

    @classmethod
    def decode(cls, data: bytes) -> History:
        """Decodes a timeline from its varint encoding."""
        cursor, above, intervals = Cursor(data, "a timeline"), 0, []
        for _ in range(cursor.varint()):
            origin, first, length = cursor.varint(), above + cursor.varint(), cursor.varint()
            above = first + length - 1 if length else U64_MAX
            intervals.append(Interval(origin, first, above))
        cursor.end()
        return cls.of(intervals)

    @classmethod
    def from_json(cls, value: Any) -> History:
        """Reads ``[[origin, first, last or null], …]``."""
        rows = value if isinstance(value, list) else [value]
        for row in rows:
            known = isinstance(row, list) and len(row) == 3 and all(isinstance(n, int) for n in row[:2])
            check(known and isinstance(row[2], int | None), "[origin, first LSN, last LSN]", row)
        return cls.of([Interval(origin, first, U64_MAX if last is None else last) for origin, first, last in rows])

    def contains(self, origin: int, lsn: int) -> bool:
        """Whether a record is on this timeline."""
        return self._covers(origin, lsn, lsn)

    def _covers(self, origin: int, first: int, last: int) -> bool:
        at = bisect_right(self.intervals, first, key=lambda i: i.first) - 1
        return at >= 0 and self.intervals[at].origin == origin and last <= self.intervals[at].last

    def clip(self, upto: int) -> History:
        """The timeline up to and including ``upto``."""
        kept = (i for i in self.intervals if i.first <= upto)
        return History(tuple(Interval(i.origin, i.first, min(i.last, upto)) for i in kept))

    def floor(self, lsn: int) -> int:
        """The timeline's highest LSN at or below ``lsn``, or 0 if there is none."""
        return max((min(i.last, lsn) for i in self.intervals if i.first <= lsn), default=0)

    def next_after(self, lsn: int) -> int | None:
        """The timeline's lowest LSN above ``lsn``."""
        return min((max(i.first, lsn + 1) for i in self.intervals if i.last > lsn), default=None)

    @property
    def end(self) -> int:
        """The timeline's last LSN, or 2^64 - 1 while it is open."""
        return self.intervals[-1].last if self.intervals else 0

    @property
    def is_open(self) -> bool:
        """Whether the last interval has no end, as on the current timeline."""
        return self.end == U64_MAX

    def includes(self, other: History) -> bool:
        """Whether every record of ``other`` is on this timeline too."""
        return all(self._covers(o.origin, o.first, o.last) for o in other.intervals)

    def __str__(self) -> str:
        ends = (f"{i.last}]" if i.last != U64_MAX else ")" for i in self.intervals)
        return " ".join(f"{i.origin:x}[{i.first}..{end}" for i, end in zip(self.intervals, ends, strict=True))
