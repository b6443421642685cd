"""The methods of ``Cluster`` that control its continuous backup and a restore in progress."""

from __future__ import annotations

import os
from typing import Protocol

from aurora_engine import _engine
from aurora_engine._util.arguments import path_of
from aurora_engine._util.progress import byte_progress
from aurora_engine.audit import changing_cluster, without_secrets
from aurora_engine.backup import Backup, DrillReport, RestorePlan, key_of, plan_of
from aurora_engine.backup import Key as BackupKey
from aurora_engine.backup.alerts import Alerts


class _DrillSchedule(Protocol):
    """The background restore drills that ``open`` starts."""

    last: DrillReport | None

    def stop(self) -> None: ...


class BackupControl(_engine.Cluster):
    """The backup methods of ``Cluster``."""

    _drills: _DrillSchedule | None = None
    _backup_alerts: Alerts | None = None

    def _watch_backup(self) -> None:
        """Warns if the backup of the cluster that has just opened does not work, and keeps watching it."""
        status = self._backup_status()
        if status is not None and status["state"] != "stopped":
            alerts = Alerts(self)
            alerts.start(answered=self._backup_await_start())
            self._backup_alerts = alerts

    @property
    def last_drill(self) -> DrillReport | None:
        """The report of the latest scheduled restore drill (``backup_drill=``), or ``None`` before the first."""
        return None if self._drills is None else self._drills.last

    @property
    def backup(self) -> Backup:
        """The continuous backup of a cluster that has one."""
        return Backup(self)

    def backup_now(self, *, timeout: float = 60.0) -> int:
        """Waits until every durable commit can be restored from the backup, and returns the LSN of the last one.

        When it returns, the backup also contains all existing snapshots, with their digests if they have
        ``proof=True``.

        Raises:
            BackupFailed: The backup failed permanently, or took more than ``timeout`` seconds. The message includes the
                last error.
        """
        return self.backup.wait(timeout=timeout)

    def wait_restored(self, timeout: float | None = None, *, progress: bool | None = None) -> None:
        """Waits until the restore is complete and the source backup is no longer needed.

        Args:
            timeout: The maximum wait in seconds.
            progress: Whether to show a progress bar. By default it appears after a second if stderr is a terminal.

        Raises:
            RestoreIncomplete: The wait timed out, or the restore hit an error such as a missing object, which the
                message names. The restore keeps trying in the background.
        """
        with byte_progress("restore", shown=progress) as report:
            self._restore_wait(timeout, report)

    def copy_snapshot(
        self,
        name: str,
        to: str | os.PathLike[str],
        *,
        key: BackupKey | None = None,
        private: bool = True,
        timeout: float = 60.0,
        progress: bool | None = None,
    ) -> RestorePlan:
        """Copies a snapshot into a new, independent backup. See ``aurora_engine.copy_snapshot``.

        Args:
            name: The snapshot's name.
            to: A directory or ``s3://bucket/prefix`` that does not contain a backup yet.
            key: The encryption key for the copy. Defaults to the backup's, if it has one.
            private: Let only this user read a new directory ``to``. If false, the umask decides.
            timeout: Seconds to wait for the snapshot to reach the cluster's own backup.
            progress: Whether to show a progress bar. By default it appears after a second if stderr is a terminal.

        Raises:
            UnknownSnapshot: No snapshot has this name.
            InvalidOption: The cluster has no backup.
            BackupFailed: The snapshot did not reach the backup in time, the backup cannot be read, or ``to`` already
                contains a backup.
        """
        target = path_of("to", to)
        with byte_progress("copy", shown=progress) as report, changing_cluster(self, "snapshot", "copy") as fields:
            copied = self._copy_snapshot(name, (target, key_of(key), private), timeout, report)
            fields.update(snapshot=name, to=without_secrets(target))
        return plan_of(self.backup.status().url, copied)
