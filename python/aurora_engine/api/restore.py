"""Restores a backup as a new cluster, and checks the result against the source's digests."""

from __future__ import annotations

import datetime as dt
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory, gettempdir

from aurora_engine import audit
from aurora_engine._engine import Commit
from aurora_engine._util.arguments import MIB, Remote, check_flag, check_path_or_memory, cluster_place, path_of
from aurora_engine._util.progress import byte_progress
from aurora_engine.api import Cluster
from aurora_engine.backup import (
    BYTES_PER_S,
    KEY_BYTES,
    RETENTION_DAYS,
    Key,
    Place,
    RestorePlan,
    TableProof,
    explain_restore,
    key_of,
    key_of_backup,
    place_of,
    plan_of,
)
from aurora_engine.backup.digest import digests
from aurora_engine.cluster.upgrade import upgrade_catalog
from aurora_engine.exceptions import InvalidOption, OutsideWindow
from aurora_engine.history import Moment, plain

_Source = tuple[str, bytes | None, str | None]


@dataclass(frozen=True, slots=True)
class RestoreProof:
    """The evidence that a restored cluster matches its source."""

    plan: RestorePlan
    """The restored commit, its log ranges, and every object with its verified checksum."""
    tables: tuple[TableProof, ...] | None
    """The comparison of each table, or ``None`` if the source recorded no digests at this commit."""

    @property
    def holds(self) -> bool | None:
        """Whether every table matches the source's digest, or ``None`` if the source recorded no digests."""
        return None if self.tables is None else all(table.holds for table in self.tables)


class RestoredCluster(Cluster):
    """A cluster that was restored from a backup."""

    plan: RestorePlan
    """The restored commit and the objects that it was restored from."""
    _proof: RestoreProof | None = None

    def wait(self, timeout: float | None = None, *, progress: bool | None = None) -> None:
        """Waits until the restore is complete. See ``Cluster.wait_restored``."""
        self.wait_restored(timeout, progress=progress)

    @property
    def proof(self) -> RestoreProof:
        """The restore plan, and a comparison of the tables at the restored commit with the source's digests.

        The first access waits until the restore is complete. It then reads every row, if the source recorded digests.

        Raises:
            RestoreIncomplete: Some data cannot be fetched from the backup.
        """
        if self._proof is None:
            self.wait()
            self._proof = RestoreProof(self.plan, _compare(self, self.plan))
        return self._proof


def restore(
    url: str | os.PathLike[str],
    path: str | os.PathLike[str] | None = None,
    *,
    memory: bool = False,
    at: Moment | None = None,
    token: str | None = None,
    key: Key | None = None,
    cluster: str | None = None,
    cache_bytes: int = 256 * MIB,
    backup: str | os.PathLike[str] | None = None,
    backup_key: Key | None = None,
    wait: bool = False,
    bytes_per_s: int | None = None,
    progress: bool | None = None,
    private: bool = True,
    tls: str | os.PathLike[str] | None = None,
    encryption_key: Key | None = None,
    audit_log: str | os.PathLike[str] | None = None,
) -> RestoredCluster:
    """Creates a new cluster from a backup, as of a point in time. The source cluster is not needed.

    The cluster opens immediately, whatever its size. Reads fetch the data that they need, and the rest is downloaded in
    the background, which resumes after a crash and a reopen. The backup must stay available until the download
    finishes: a read of data that cannot be fetched raises ``RestoreIncomplete``. Writes are durable as usual. Clones,
    backtracks, repairs and the new cluster's own backup need a complete restore. ``wait()`` waits for it, and
    ``status().restore`` shows the progress. A cluster in memory or at a URL is restored completely first.

    Ctrl-C cancels the restore at any time before the cluster opens. A cancelled or failed restore leaves nothing at
    ``path``, so you can repeat it.

    Args:
        url: The backup's location: a directory or ``s3://bucket/prefix``.
        path: A new or empty directory, or the ``aurora://`` URL of a cluster that has only empty nodes so far.
        memory: Restore into memory instead.
        at: A commit, an LSN, a timezone-aware datetime, a snapshot or a snapshot name. Defaults to the latest commit.
        token: Instead of ``at``, the token of a commit from the last 24 hours. To find that commit, the latest state is
            first restored temporarily, next to ``path`` or in memory.
        key: The backup's encryption key, or a function that returns it.
        cluster: The ID of the cluster whose history to restore, if restored clusters have also backed up to ``url``.
            ``backups(url).clusters`` lists them. It is required if the restore could mean more than one.
        cache_bytes: The size of the buffer pool.
        backup: The backup destination of the new cluster, which inherits none. If it is ``url``, nothing is uploaded
            until ``backup.confirm()``.
        backup_key: The encryption key of that new backup. Defaults to ``key``, unless the new cluster is encrypted.
        wait: Download and verify every object before opening. If one is missing or corrupt, leave nothing behind.
        bytes_per_s: The background download rate limit. Unlimited by default. Fetches for reads are never limited.
        progress: Whether to show a progress bar. By default it appears after a second if stderr is a terminal.
        private: Let only this user read the new cluster and a new backup directory. If false, the umask decides.
        tls: For a URL, the directory with the cluster's certificates. Defaults to the variable ``AURORA_TLS``.
        encryption_key: The new cluster's 32-byte key, or a function that returns it. It is required if the source was
            encrypted. It must be the source's key unless the backup is plain or has a ``key`` of its own.
        audit_log: A file that gets a record of the restore, and is then the new handle's audit log.

    Raises:
        BackupFailed: There is no backup, it needs a newer release, several histories could be meant, or an object is
            missing or corrupt. The message names the histories or the object.
        OutsideWindow, UnknownSnapshot: The point in time is not in the backup, or is a time over two minutes after the
            backup was last up to date.
        NotACluster: The directory is not empty, or the URL has a cluster already.
    """
    check_path_or_memory("restore", path, memory=memory)
    check_flag("private", private)
    if at is not None and token is not None:
        message = "restore: at and token cannot be combined; pass only one"
        raise InvalidOption(message, option="token", expected="at or token", got="both")
    place, secret = path_of("url", url), key_of(key)
    cluster_key = key_of(encryption_key, "encryption_key")
    if backup is not None and backup_key is None and cluster_key is None:
        backup_key = secret
    directory, remote = cluster_place(path, tls)
    ends = {"backup": audit.without_secrets(place), "to": directory and audit.without_secrets(directory)}
    with audit.restoring(audit_log, directory, **ends), byte_progress("restore", shown=progress) as report:
        if isinstance(at, dt.datetime):
            _check_reached(explain_restore(place, at, key=secret, cluster=cluster, encryption_key=cluster_key), at)
        if token is not None:
            source = (place, key_of_backup(place, secret, cluster_key), cluster)
            at = _time_of(token, source, str(Path(gettempdir(), "restored")) if remote else directory, report)
        restored = restore_watched(
            place,
            directory,
            at,
            secret,
            report,
            cache_bytes=cache_bytes,
            backup=place_of(backup, RETENTION_DAYS, backup_key, BYTES_PER_S),
            at_once=not wait,
            bytes_per_s=bytes_per_s,
            private=private,
            source_cluster=cluster,
            remote=remote,
            encryption_key=cluster_key,
        )
    try:
        if audit_log is not None:
            audit.attach(restored, audit_log)
            plan = restored.plan
            audit.record(restored, "restore", "succeeded", **ends, to_lsn=plan.lsn, to_time=plan.time.isoformat())
        restored._watch_backup()  # noqa: SLF001
        restored._watch_subscriptions()  # noqa: SLF001
    except BaseException:
        # The warning may have been turned into an error.
        restored.close()
        raise
    return restored


def _check_reached(plan: RestorePlan, at: dt.datetime) -> None:
    """Refuses to pass an older state off as that of a time which the backup knows nothing about."""
    if plan.stale_since is not None:
        known = plan.stale_since.isoformat()
        message = (
            f"the backup was last up to date at {known}, so it may lack commits from before {at.isoformat()}; "
            "name an earlier time, or none to restore its latest commit"
        )
        raise OutsideWindow(message, what="time", expected=f"a time up to {known}", got=at.isoformat())


def restore_watched(
    url: str,
    path: str | None,
    at: Moment | None,
    key: bytes | None,
    report: Callable[[int, int], None],
    *,
    cache_bytes: int = 64 * MIB,
    backup: Place | None = None,
    at_once: bool = False,
    bytes_per_s: int | None = None,
    private: bool = True,
    source_cluster: str | None = None,
    remote: Remote | None = None,
    encryption_key: bytes | None = None,
) -> RestoredCluster:
    """Restores a cluster and calls ``report`` with the progress. An exception from ``report`` cancels the restore."""
    cluster = RestoredCluster(
        path,
        cache_bytes=cache_bytes,
        restore_from=(url, key, source_cluster),
        restore_at=None if at is None else plain(at),
        restore_report=report,
        restore_at_once=at_once,
        restore_bytes_per_s=bytes_per_s,
        backup=backup,
        private=private,
        remote=remote,
        encryption_key=encryption_key,
    )
    raw = cluster._restored()  # noqa: SLF001 - made for this
    if raw is None:
        raise AssertionError("a restored cluster knows what it was restored from")
    cluster.plan = plan_of(url, raw)
    upgrade_catalog(cluster)
    return cluster


def scratch_key(backup_key: bytes | None) -> bytes | None:
    """Returns a key for a temporary restore, so that an encrypted backup never reaches a disk in plain form."""
    return None if backup_key is None else os.urandom(KEY_BYTES)


def _time_of(token: str, source: _Source, path: str | None, report: Callable[[int, int], None]) -> dt.datetime:
    """The time of the commit with this token, which no other commit has.

    Tokens are rows: they are read in a restore of the latest state that is thrown away.
    """
    beside = None if path is None else Path(path).absolute().parent
    if beside is None or not beside.is_dir():
        found = _committed(token, source, None, report)
    else:
        with TemporaryDirectory(prefix="aurora-token-", dir=beside) as scratch:
            found = _committed(token, source, scratch, report)
    if found is None:
        expected = "the token of a backed-up commit from the last 24 hours"
        message = f"the backup has no commit with token {token!r} from the last 24 hours"
        raise OutsideWindow(message, what="token", expected=expected, got=repr(token))
    return found.time


def _committed(token: str, source: _Source, path: str | None, report: Callable[[int, int], None]) -> Commit | None:
    with Cluster(path, restore_from=source, restore_report=report, encryption_key=scratch_key(source[1])) as latest:
        return latest.committed(token)


def _compare(cluster: Cluster, plan: RestorePlan) -> tuple[TableProof, ...] | None:
    if plan.tables is None:
        return None
    recorded = {table.name: table for table in plan.tables}
    restored = {table.name: table for table in digests(cluster, plan.lsn)}
    return tuple(TableProof(name, recorded.get(name), restored.get(name)) for name in sorted({*recorded, *restored}))
