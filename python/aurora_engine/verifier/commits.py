"""Resolves a point in time (a timestamp, LSN or snapshot) to a commit and its timeline.

A timestamp selects the timeline that was current then (its *era*), and the newest commit on it at or before that time.
Within a timeline, commit times increase with LSNs.
"""

from __future__ import annotations

import contextlib
import datetime as dt
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final, Protocol

from aurora_engine.exceptions import InvalidOption, OutsideWindow, UnknownSnapshot
from aurora_engine.verifier.cluster.manifest import Era, Snapshot
from aurora_engine.verifier.doubtful_times import DoubtfulTimes, check_reliable
from aurora_engine.verifier.encoding.cursor import U64_MAX
from aurora_engine.verifier.history import History
from aurora_engine.verifier.storage.layer import Layer
from aurora_engine.verifier.storage.records import Commit, Record

_EPOCH: Final = dt.datetime(1970, 1, 1, tzinfo=dt.UTC)
_FOREVER_US: Final = (1 << 63) - 1

Newest = Callable[[History, int, int], Commit | None]
"""Finds the newest known commit on a timeline, at or below an LSN and at or before a time."""


@dataclass(frozen=True, slots=True)
class Moment:
    """A commit to read at, and the timeline truncated at that commit."""

    lsn: int
    time_us: int | None
    history: History

    @property
    def time(self) -> dt.datetime | None:
        """The commit time."""
        return None if self.time_us is None else _EPOCH + dt.timedelta(microseconds=self.time_us)


def newest_commit(
    layers: Iterable[Layer], others: Iterable[Commit | None], history: History, upto: int, upto_us: int
) -> Commit | None:
    """The newest commit on ``history`` within the LSN and time bounds, from ``layers`` or ``others``."""

    def wanted(commit: Commit) -> bool:
        in_time = commit.lsn <= upto and commit.time_us <= upto_us
        return in_time and history.contains(commit.origin, commit.lsn)

    newest = max((commit for commit in others if commit and wanted(commit)), default=None)
    for layer in layers:
        for block in reversed(layer.meta.commits):
            if block.last_lsn > _lsn(newest) and block.first_lsn <= upto and block.first_us <= upto_us:
                newest = max(
                    (newest, *filter(wanted, layer.commits(block))), key=lambda commit: commit.lsn if commit else 0
                )
    return newest


def next_commit(
    layers: Iterable[Layer], others: Iterable[Commit | None], history: History, above: int
) -> Commit | None:
    """The oldest commit on ``history`` after the LSN ``above``, from ``layers`` or ``others``."""

    def wanted(commit: Commit) -> bool:
        return commit.lsn > above and history.contains(commit.origin, commit.lsn)

    found = [commit for commit in others if commit and wanted(commit)]
    for layer in layers:
        for block in layer.meta.commits:
            if block.last_lsn > above and block.first_lsn < min((commit.lsn for commit in found), default=U64_MAX):
                found += filter(wanted, layer.commits(block))
    return min(found, key=lambda commit: commit.lsn, default=None)


def _lsn(commit: Commit | None) -> int:
    return commit.lsn if commit else 0


def commits_of(records: Iterable[Record]) -> list[Commit]:
    """Returns a ``Commit`` for each record that is the last record of a commit."""
    return [Commit(record.lsn, record.origin, record.time_us) for record in records if record.time_us is not None]


class Timelines(Protocol):
    """The part of a cluster's or a backup's manifest that resolves a point in time."""

    @property
    def eras(self) -> Sequence[Era]: ...  # noqa: D102
    @property
    def snapshots(self) -> Sequence[Snapshot]: ...  # noqa: D102
    @property
    def doubtful_times(self) -> list[DoubtfulTimes]: ...  # noqa: D102


def microseconds(at: dt.datetime) -> int:
    """Converts an aware time to microseconds since 1970."""
    return (at - _EPOCH) // dt.timedelta(microseconds=1)


def resolve_commit(at: Any, manifest: Timelines, newest: Newest, upto: int) -> Moment:
    """Resolves ``at`` to a commit.

    Args:
        at: ``None`` for the latest commit, an LSN, an aware time, a commit, a snapshot or its name.
        manifest: The timelines and named snapshots.
        newest: Finds commits.
        upto: The latest LSN that can be read.
    """
    eras, snapshots = manifest.eras, manifest.snapshots
    if at is None:
        present = eras[-1].history
        return _at(present, newest(present, upto, _FOREVER_US), "the latest commit")
    if isinstance(at, dt.datetime):
        return _at_time(at, manifest, newest, upto)
    if isinstance(at, str):
        for snapshot in snapshots:
            if snapshot.name == at:
                return _at(snapshot.history, newest(snapshot.history, snapshot.lsn, _FOREVER_US), f"snapshot {at!r}")
        known = [snapshot.name for snapshot in snapshots]
        raise UnknownSnapshot(f"snapshot {at!r} does not exist; available snapshots: {known}", name=at)
    lsn = at if isinstance(at, int) else getattr(at, "lsn", None)
    if not isinstance(lsn, int) or isinstance(at, bool) or not 0 < lsn < U64_MAX:
        expected = "an LSN, an aware datetime, a commit, a snapshot or its name"
        raise InvalidOption(f"option at: expected {expected}, got {at!r}", option="at", expected=expected, got=at)
    for era in reversed(eras):
        if era.history.floor(lsn) == lsn and lsn <= upto:
            return _at(era.history, newest(era.history, lsn, _FOREVER_US), f"LSN {lsn}")
    raise _outside(f"LSN {lsn}", f"an LSN of {' or '.join(str(era.history) for era in eras)}, at most {upto}")


def _at_time(at: dt.datetime, manifest: Timelines, newest: Newest, upto: int) -> Moment:
    if at.utcoffset() is None:
        expected = "an aware datetime (with tzinfo)"
        raise InvalidOption(f"option at: expected {expected}, got {at!r}", option="at", expected=expected, got=at)
    time_us, eras = microseconds(at), manifest.eras
    era = next((era for era in reversed(eras) if era.since_us <= time_us), eras[0])
    found = newest(era.history, upto, time_us)

    def newest_or_none(history: History, lsn: int, upto_us: int) -> Commit | None:
        # Ignore gaps in the log here: these lookups are for other times than the one that the caller requested.
        with contextlib.suppress(OutsideWindow):
            return newest(history, lsn, upto_us)
        return None

    last = newest_or_none(eras[-1].history, upto, _FOREVER_US)
    latest_us = max(eras[-1].since_us, last.time_us if last else 0)
    # Skip the clock check if the time is exactly a commit's timestamp, which identifies that commit even if the clock
    # was wrong.
    if found is None or found.time_us != time_us:
        check_reliable(
            time_us, str(at), manifest.doubtful_times, latest_us, lambda us: newest_or_none(era.history, upto, us)
        )
    return _at(era.history, found, str(at))


def _at(history: History, commit: Commit | None, what: str) -> Moment:
    if commit is None:
        raise _outside(what, "a time at or after the earliest available commit")
    return Moment(commit.lsn, commit.time_us, history.clip(commit.lsn))


def _outside(what: str, expected: str) -> OutsideWindow:
    return OutsideWindow(f"{what} is not available; use {expected}", what=what, expected=expected, got=what)
