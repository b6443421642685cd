"""Other moments of a cluster: backtrack, snapshots, clones, backups, and what has changed between two."""

from __future__ import annotations

import contextlib
import datetime as dt
import os
from typing import TYPE_CHECKING, Any, Self, cast

from aurora_engine import _engine
from aurora_engine.backup import Backup, RestorePlan, key_of, plan_of
from aurora_engine.backup import Key as BackupKey
from aurora_engine.definitions import Definitions
from aurora_engine.digest import digests
from aurora_engine.history import (
    Backtrack,
    BacktrackWindow,
    Changes,
    Snapshot,
    backtrack_of,
    changes_between,
    plain,
    window_of,
)
from aurora_engine.options import MIB, refused
from aurora_engine.progress import byte_progress

if TYPE_CHECKING:
    from aurora_engine.cluster import Cluster


class Moments(Definitions):
    """The part of a cluster that keeps its past, and goes there."""

    def backtrack(
        self, to: _engine.Commit | int | dt.datetime | Snapshot | str | None = None, *, use_earliest: bool = False
    ) -> Backtrack:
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
                raise refused("to", "a moment, or use_earliest=True", "neither")
            to = 0
        return backtrack_of(cast("Cluster", self).status().cluster, self._backtrack(plain(to), use_earliest))

    @property
    def backtrack_window(self) -> BacktrackWindow:
        """How far back the cluster can go now, and how far it should."""
        return window_of(self._window())

    def set_backtrack_window(self, window: dt.timedelta) -> None:
        """Sets how far back the cluster shall reach from now on: 0 to 72 hours. Kept with the cluster."""
        if not isinstance(window, dt.timedelta):
            raise refused("window", "a datetime.timedelta", window)
        self._set_window(window.total_seconds())

    @property
    def backup(self) -> Backup:
        """The backup of a cluster that was opened with ``backup=``: how it is doing, and waiting for it."""
        return Backup(cast("Cluster", self))

    def backup_now(self, *, timeout: float = 60.0) -> int:
        """Waits until every commit that is durable now can be restored; gives the LSN of the last one.

        Snapshots that there are now are then in the backup too, with what was counted of them (``proof=True``).

        Raises:
            BackupFailed: it takes longer than ``timeout`` seconds, or can never be; with what went wrong last.
        """
        return self.backup.wait(timeout=timeout)

    def wait_restored(self, timeout: float | None = None, *, progress: bool | None = None) -> None:
        """Waits until everything of a restore has come, and the backup it comes from is not needed any more.

        Args:
            timeout: Seconds to wait at most.
            progress: Whether to show a bar; by default after a second where standard error is a terminal.

        Raises:
            RestoreIncomplete: something is wrong, such as a missing object, which is named, or it takes longer than
                ``timeout`` seconds. The rest is still tried for.
        """
        with byte_progress("restore", shown=progress) as report:
            self._restore_wait(timeout, report)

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
            self.backup.status()
        made = Snapshot(**self._snapshot(name))
        if proof:
            counted = digests(cast("Cluster", self), made.lsn)
            self._record_tables(name, [(table.name, table.rows, table.digest) for table in counted])
        return made

    def copy_snapshot(
        self,
        name: str,
        to: str | os.PathLike[str],
        *,
        key: BackupKey | None = None,
        timeout: float = 60.0,
        progress: bool | None = None,
    ) -> RestorePlan:
        """Copies a snapshot to another place: a backup of its own that holds that moment; see ``copy_snapshot``.

        Args:
            name: The snapshot.
            to: Where it is copied to: a directory or ``s3://bucket/prefix`` without a backup.
            key: The key with which the copy is encrypted; without one it is not.
            timeout: How long to wait for the snapshot to be in the backup of the cluster.
            progress: Whether to show a bar; by default after a second where standard error is a terminal.

        Raises:
            UnknownSnapshot: there is none of this name. InvalidOption: the cluster has no backup.
            BackupFailed: the snapshot is not in the backup in time, that cannot be read, or there is one at ``to``.
        """
        target = os.fsdecode(to)
        with byte_progress("copy", shown=progress) as report:
            copied = self._copy_snapshot(name, (target, key_of(key)), timeout, report)
        return plan_of(self.backup.status().url, copied)

    def clone(
        self,
        path: str | os.PathLike[str] | None = None,
        *,
        memory: bool = False,
        at: _engine.Commit | int | dt.datetime | Snapshot | str | None = None,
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
            raise refused("path", "a path or memory=True", "both" if memory else "neither")
        return type(self)(
            None if path is None else os.fsdecode(path),
            cache_bytes=cache_bytes,
            clone_of=self,
            clone_at=None if at is None else plain(at),
        )

    def changes(
        self,
        table: _engine.Table[Any] | str,
        since: _engine.Commit | int | dt.datetime | Snapshot | str,
        until: _engine.Commit | int | dt.datetime | Snapshot | str | None = None,
    ) -> Changes:
        """What became of the rows of a table between two moments; ``until`` is now by default.

        Raises:
            OutsideWindow, UnknownSnapshot: there is no such moment. UnknownTable: the table is there at neither.
        """
        return changes_between(cast("Cluster", self), self._name_of(table), since, until)

    def preview_backtrack(self, to: _engine.Commit | int | dt.datetime | Snapshot | str) -> dict[str, Changes]:
        """What a backtrack would do, by table: rows that would come back, change and go.

        Tables of which no row would change are left out.

        Raises:
            OutsideWindow, UnknownSnapshot: as ``backtrack``.
        """
        with contextlib.closing(self.clone(memory=True, at=to)) as then:
            names = sorted({*self.tables(), *then.tables()})
        now = self.vdl
        found = {name: changes_between(cast("Cluster", self), name, now, to) for name in names}
        return {name: changes for name, changes in found.items() if len(changes)}

    def snapshots(self) -> list[Snapshot]:
        """The snapshots, oldest first."""
        return [Snapshot(**raw) for raw in self._snapshots()]
