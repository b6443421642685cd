"""The methods of ``Cluster`` that control its continuous backup and a restore in progress."""

from __future__ import annotations

import os
from typing import Protocol

from aurora_engine import _engine
from aurora_engine._util.progress import byte_progress
from aurora_engine.backup import Backup, DrillReport, RestorePlan, key_of, plan_of
from aurora_engine.backup import Key as BackupKey


class _DrillSchedule(Protocol):
    """The background restore drills that ``open`` starts."""

    last: DrillReport | None

    def stop(self) -> None: ...


class BackupControl(_engine.Cluster):
    """The backup methods of ``Cluster``."""

    _drills: _DrillSchedule | None = None

    @property
    def last_drill(self) -> DrillReport | None:
        """The last restore drill of ``backup_drill=``; ``None`` before the first one."""
        return None if self._drills is None else self._drills.last

    @property
    def backup(self) -> Backup:
        """The backup of a cluster that was opened with ``backup=``: how it is doing, and waiting for it."""
        return Backup(self)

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
