"""Other moments of a cluster: backtrack, snapshots, clones, backups, and what has changed between two."""

from __future__ import annotations

import contextlib
import datetime as dt
import os
from typing import Any, Self

from aurora_engine import _engine
from aurora_engine._util.arguments import MIB, invalid_option
from aurora_engine.backup import status_of
from aurora_engine.backup.digest import digests
from aurora_engine.cluster.tables import table_name
from aurora_engine.history import (
    Backtrack,
    BacktrackWindow,
    Changes,
    Moment,
    Snapshot,
    backtrack_of,
    changes_between,
    plain,
    window_of,
)


class TimeTravel(_engine.Cluster):
    """The part of a cluster that keeps its past, and goes there."""

    def backtrack(self, to: Moment | None = None, *, use_earliest: bool = False) -> Backtrack:
        """Takes the whole cluster back to a moment, in place, in a time that does not depend on how much that undoes.

        What is left is kept for the window: going to one of its moments is going forward again. A time means the
        history that was active then. Commits in flight become durable first; transactions that are open raise
        ``HistoryChanged``, which ``run`` takes as a reason to begin again.

        Args:
            to: A commit, an LSN, an aware time, a snapshot or its name: the newest commit at or before it.
            use_earliest: Take the earliest moment there is where ``to`` lies before it, or is not given.

        Raises:
            OutsideWindow: a time in the future, or before the window; the message names the limits.
            UnknownSnapshot: there is none of this name.
            QuorumLost: the way is forward, and of some group each full copy that had it is away or was made anew since.
        """
        if to is None:
            if not use_earliest:
                raise invalid_option("to", "a moment, or use_earliest=True", "neither")
            to = 0
        return backtrack_of(self._status()["cluster"], self._backtrack(plain(to), use_earliest))

    @property
    def backtrack_window(self) -> BacktrackWindow:
        """How far back the cluster can go now, and how far it should."""
        return window_of(self._window())

    def set_backtrack_window(self, window: dt.timedelta) -> None:
        """Sets how far back the cluster shall reach from now on: 0 to 72 hours. Kept with the cluster."""
        if not isinstance(window, dt.timedelta):
            raise invalid_option("window", "a datetime.timedelta", window)
        self._set_window(window.total_seconds())

    def snapshot(self, name: str, *, proof: bool = False) -> Snapshot:
        """Keeps the present moment under a name, until it is deleted: at once, and without copying anything.

        With a backup it is then also there, and can be restored by its name, for as long as it is not deleted.

        Args:
            name: Its name.
            proof: Count the rows of every table and take their digest, into the backup: a restore compares them. That
                reads every row. It is there when ``backup_now`` or ``close`` has returned.

        Raises:
            SnapshotExists: there is one of this name.
            InvalidOption: there is no backup that could keep the proof.
        """
        if proof:
            status_of(self._backup_status())  # Raises if there is no backup.
        made = Snapshot(**self._snapshot(name))
        if proof:
            counted = digests(self, made.lsn)
            self._record_tables(name, [(table.name, table.rows, table.digest) for table in counted])
        return made

    def clone(
        self,
        path: str | os.PathLike[str] | None = None,
        *,
        memory: bool = False,
        at: Moment | None = None,
        cache_bytes: int = 64 * MIB,
    ) -> Self:
        """A cluster of its own that begins as this one is, or was at a moment; copy-on-write.

        Nothing is copied: a clone on disk has second names (hard links) of the same files, one in memory reads the same
        files. Either may be changed, cloned again, or deleted first.

        Args:
            path: A new directory on the same file system.
            memory: In memory instead; also of a cluster on disk.
            at: A commit, an LSN, an aware time, a snapshot or its name, also of a history that a backtrack has left.
            cache_bytes: Budget of the clone's buffer pool.

        Raises:
            OutsideWindow, UnknownSnapshot: there is no such moment.
            NotACluster: the directory holds something. DiskFailed: it is on another file system.
            QuorumLost: of some group no copy answers that has all of that moment.
        """
        if memory == (path is not None):
            raise invalid_option("path", "a path or memory=True", "both" if memory else "neither")
        return type(self)(
            None if path is None else os.fsdecode(path),
            cache_bytes=cache_bytes,
            clone_of=self,
            clone_at=None if at is None else plain(at),
        )

    def changes(
        self,
        table: _engine.Table[Any] | str,
        since: Moment,
        until: Moment | None = None,
    ) -> Changes:
        """What became of the rows of a table between two moments; ``until`` is now by default.

        Raises:
            OutsideWindow, UnknownSnapshot: there is no such moment. UnknownTable: the table is there at neither.
        """
        return changes_between(self, table_name(self, table), since, until)

    def preview_backtrack(self, to: Moment) -> dict[str, Changes]:
        """What a backtrack would do, by table: rows that would come back, change and go.

        Tables of which no row would change are left out.

        Raises:
            OutsideWindow, UnknownSnapshot: as ``backtrack``.
        """
        with contextlib.closing(self.clone(memory=True, at=to)) as then:
            names = sorted({*self.tables(), *then.tables()})
        now = self.vdl
        found = {name: changes_between(self, name, now, to) for name in names}
        return {name: changes for name, changes in found.items() if len(changes)}

    def snapshots(self) -> list[Snapshot]:
        """The snapshots, oldest first."""
        return [Snapshot(**raw) for raw in self._snapshots()]
