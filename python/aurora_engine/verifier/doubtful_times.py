"""The periods in which a time does not identify a commit, because the cluster's clock was ahead."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from aurora_engine.exceptions import OutsideWindow
from aurora_engine.verifier.storage.records import Commit

_TOLERANCE_US: Final = 1_000_000


@dataclass(frozen=True, slots=True)
class DoubtfulTimes:
    """A period of unreliable timestamps, from ``from_us`` to ``until_us``, both excluded.

    ``after`` is the LSN of the last commit with a reliable timestamp, and ``from_us`` is that timestamp.
    """

    after: int
    from_us: int
    until_us: int


def read_doubtful_times(settings: dict[str, str]) -> list[DoubtfulTimes]:
    """Parses the periods of unreliable timestamps from a manifest's settings."""
    return [DoubtfulTimes(*map(int, period.split(":"))) for period in settings.get("doubtful_times", "").split()]


def check_reliable(
    time_us: int, what: str, recorded: list[DoubtfulTimes], latest_us: int, newest: Callable[[int], Commit | None]
) -> None:
    """Raises if a time is in an unreliable period. ``newest`` finds the newest commit at or before a time."""
    periods, now_us = list(recorded), time.time_ns() // 1000
    # If the latest timestamp is in the future, add an unreliable period that ends there. The manifest may not list it,
    # because the cluster may have stopped before its clock was corrected.
    if latest_us > now_us + _TOLERANCE_US:
        reliable = newest(now_us)
        periods.append(DoubtfulTimes(reliable.lsn if reliable else 0, reliable.time_us if reliable else 0, latest_us))
    for period in periods:
        if period.from_us < time_us < period.until_us:
            last = newest(period.until_us)
            expected = f"an LSN from {period.after} to {last.lsn if last else period.after}, a commit or a snapshot"
            message = f"{what} is unreliable because the clock was ahead; use {expected}"
            raise OutsideWindow(message, what=what, expected=expected, got=what)
