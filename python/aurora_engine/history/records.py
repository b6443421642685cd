"""Snapshots, backtrack results and the backtrack window."""

from __future__ import annotations

import datetime as dt
from dataclasses import dataclass
from typing import Any, Literal

from aurora_engine import _engine


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A named point in time that is kept until it is deleted."""

    name: str
    """The snapshot's name."""
    lsn: int
    """The LSN of its last commit."""
    time: dt.datetime
    """The time of that commit."""
    created: dt.datetime
    """When the snapshot was taken."""


@dataclass(frozen=True, slots=True)
class Backtrack:
    """The result of a backtrack, with Aurora's field names."""

    backtrack_identifier: str
    """Identifies the cluster and this backtrack."""
    backtrack_to: dt.datetime
    """The time of the newest commit after the backtrack."""
    backtracked_from: dt.datetime
    """The time of the newest commit before the backtrack. Pass it to ``backtrack`` to go forward again."""
    backtrack_request_creation_time: dt.datetime
    """When the backtrack was requested."""
    status: Literal["applying", "completed", "failed", "pending"]
    """The backtrack's state. It is always ``completed`` when ``Cluster.backtrack`` returns."""
    lsn: int
    """The LSN of the newest commit after the backtrack."""
    from_lsn: int
    """The LSN of the newest commit before the backtrack."""
    seconds: float
    """The duration, including the wait for commits in flight."""


@dataclass(frozen=True, slots=True)
class BacktrackWindow:
    """How far back a cluster can backtrack."""

    target: dt.timedelta
    """The configured window."""
    allowed: dt.timedelta
    """The window that the disk space permits. It is below the target only when space is short."""
    earliest: dt.datetime
    """The earliest available point in time."""
    abandoned: int
    """The number of timelines that backtracks have abandoned and that are still available."""

    @property
    def actual(self) -> dt.timedelta:
        """The time from the earliest available point until now."""
        return dt.datetime.now(dt.UTC) - self.earliest


Moment = _engine.Commit | int | dt.datetime | Snapshot | str
"""A point in time: a commit, an LSN, a timezone-aware datetime, a snapshot or a snapshot name."""


def plain(moment: Moment) -> _engine.Commit | int | dt.datetime | str:
    """Converts a point in time to the form that the binding accepts."""
    return moment.name if isinstance(moment, Snapshot) else moment


def backtrack_of(cluster: str, raw: dict[str, Any]) -> Backtrack:
    """Converts the binding's dictionary to a ``Backtrack``."""
    return Backtrack(
        backtrack_identifier=f"{cluster[:8]}-{raw['epoch']}",
        backtrack_to=raw["to"],
        backtracked_from=raw["from"],
        backtrack_request_creation_time=raw["requested"],
        status="completed",
        lsn=raw["to_lsn"],
        from_lsn=raw["from_lsn"],
        seconds=raw["took_s"],
    )


def window_of(raw: dict[str, Any]) -> BacktrackWindow:
    """Converts the binding's dictionary to a ``BacktrackWindow``."""
    return BacktrackWindow(
        target=dt.timedelta(seconds=raw["target_s"]),
        allowed=dt.timedelta(seconds=raw["allowed_s"]),
        earliest=raw["earliest"],
        abandoned=raw["abandoned"],
    )
