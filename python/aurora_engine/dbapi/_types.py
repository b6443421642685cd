"""The type objects and constructors of PEP 249."""

# ruff: noqa: N802 - PEP 249 names the constructors, and they return local time
from __future__ import annotations

import datetime as dt


class _TypeGroup:
    """Equal to the type code of each type in the group. The codes are PostgreSQL's type OIDs."""

    def __init__(self, *codes: int) -> None:
        self._codes = codes

    def __eq__(self, other: object) -> bool:
        return other is self or other in self._codes

    def __hash__(self) -> int:
        return hash(self._codes)


STRING = _TypeGroup(18, 19, 25, 1042, 1043)
BINARY = _TypeGroup(17)
NUMBER = _TypeGroup(20, 21, 23, 700, 701, 1700)
DATETIME = _TypeGroup(1082, 1083, 1114, 1184, 1186)
ROWID = _TypeGroup(26)

Binary = bytes
Date = dt.date
Time = dt.time
Timestamp = dt.datetime


def DateFromTicks(ticks: float) -> dt.date:
    """The local date at a Unix time."""
    return TimestampFromTicks(ticks).date()


def TimeFromTicks(ticks: float) -> dt.time:
    """The local time of day at a Unix time."""
    return TimestampFromTicks(ticks).time()


def TimestampFromTicks(ticks: float) -> dt.datetime:
    """The local date and time at a Unix time."""
    return dt.datetime.fromtimestamp(ticks)
