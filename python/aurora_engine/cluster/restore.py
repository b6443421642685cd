"""A new cluster from a backup, and what proves that it is what was backed up."""

from __future__ import annotations

import datetime as dt
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from aurora_engine._engine import Commit
from aurora_engine._util.arguments import MIB
from aurora_engine._util.progress import byte_progress
from aurora_engine.backup import (
    BYTES_PER_S,
    RETENTION_DAYS,
    Key,
    RestorePlan,
    TableProof,
    key_of,
    place_of,
    plan_of,
)
from aurora_engine.backup.digest import digests
from aurora_engine.cluster import Cluster
from aurora_engine.exceptions import InvalidOption, OutsideWindow
from aurora_engine.history import Moment, plain


@dataclass(frozen=True, slots=True)
class RestoreProof:
    """What a restored cluster is made from."""

    plan: RestorePlan
    """The commit, the range of log that it covers, and every object with its checksum: all were checked."""
    tables: tuple[TableProof, ...] | None
    """The tables, compared; ``None`` where the source had not counted them at this commit."""

    @property
    def holds(self) -> bool | None:
        """Whether every table is what the source had counted; ``None`` where it had not counted."""
        return None if self.tables is None else all(table.holds for table in self.tables)


class RestoredCluster(Cluster):
    """A cluster that began as a backup says that another one was."""

    plan: RestorePlan
    """The commit, and what it was restored from."""
    _proof: RestoreProof | None = None

    def wait(self, timeout: float | None = None, *, progress: bool | None = None) -> None:
        """Waits until everything has come; see ``Cluster.wait_restored``."""
        self.wait_restored(timeout, progress=progress)

    @property
    def proof(self) -> RestoreProof:
        """What it is made from, and whether its tables are what the source had counted there.

        The tables are those of the moment that was restored. The first call waits until everything has come, and reads
        every row where the source had counted them.

        Raises:
            RestoreIncomplete: not everything can be had.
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
    cache_bytes: int = 256 * MIB,
    backup: str | os.PathLike[str] | None = None,
    backup_key: Key | None = None,
    wait: bool = False,
    bytes_per_s: int | None = None,
    progress: bool | None = None,
) -> RestoredCluster:
    """A new cluster as a backed-up one was at a moment. The source need not live.

    It opens at once, however large it is: what a read meets is fetched for it, and the rest comes in the background,
    also after the process died and the directory was opened again. Until then the backup is needed, and a read of what
    has not come and cannot be had raises ``RestoreIncomplete``; writes are durable in the new cluster as always.
    Clones, backtracks, repairs and the new cluster's own backup begin when everything is there: ``wait()`` waits for
    that, ``status().restore`` tells how far it is. A cluster in memory is restored as a whole.

    Ctrl-C ends it at any time before it opens. A restore that was ended, or that failed, leaves nothing at ``path``: it
    can be repeated.

    Args:
        url: Where the backup lies: a directory, or ``s3://bucket/prefix``.
        path: A new directory for the cluster.
        memory: In memory instead.
        at: A commit, an LSN, an aware time, a snapshot or its name; the latest commit by default.
        token: Instead of ``at``: the commit that was made with this token, one of the last 24 hours. To find it the
            latest state is restored first, beside ``path`` or in memory.
        key: The key of an encrypted backup, or a function that gives it.
        cache_bytes: Budget of the buffer pool.
        backup: Where the new cluster is backed up; never where it came from.
        backup_key: The key of that.
        wait: Open when everything has come and every object was checked, and leave nothing if one of them is missing or
            damaged.
        bytes_per_s: What the background may use; as much as there is by default. What reads wait for comes at once.
        progress: Whether to show a bar; by default after a second where standard error is a terminal.

    Raises:
        BackupFailed: there is no backup, or an object of it is missing or damaged: it is named.
        OutsideWindow, UnknownSnapshot: there is no such moment. NotACluster: the directory holds something.
    """
    if memory == (path is not None):
        got = "both" if memory else "neither"
        raise InvalidOption(
            f"restore: expected a path or memory=True, got {got}",
            option="path", expected="a path or memory=True", got=got,
        )  # fmt: skip
    if at is not None and token is not None:
        raise InvalidOption(
            "restore: expected at or token, got both", option="token", expected="at or token", got="both"
        )
    place, secret = os.fsdecode(url), key_of(key)
    directory = None if path is None else os.fsdecode(path)
    with byte_progress("restore", shown=progress) as report:
        if token is not None:
            at = _time_of(token, (place, secret), directory, report)
        return restore_watched(
            place,
            directory,
            at,
            secret,
            report,
            cache_bytes=cache_bytes,
            backup=place_of(backup, RETENTION_DAYS, backup_key, BYTES_PER_S),
            at_once=not wait,
            bytes_per_s=bytes_per_s,
        )


def restore_watched(
    url: str,
    path: str | None,
    at: Moment | None,
    key: bytes | None,
    report: Callable[[int, int], None],
    *,
    cache_bytes: int = 64 * MIB,
    backup: tuple[str, int, bytes | None, int] | None = None,
    at_once: bool = False,
    bytes_per_s: int | None = None,
) -> RestoredCluster:
    """A restore that tells how far it is: what ``report`` raises ends it."""
    cluster = RestoredCluster(
        path,
        cache_bytes=cache_bytes,
        restore_from=(url, key),
        restore_at=None if at is None else plain(at),
        restore_report=report,
        restore_at_once=at_once,
        restore_bytes_per_s=bytes_per_s,
        backup=backup,
    )
    raw = cluster._restored()  # noqa: SLF001 - made for this
    if raw is None:
        raise AssertionError("a restored cluster knows what it was restored from")
    cluster.plan = plan_of(url, raw)
    return cluster


def _time_of(
    token: str, source: tuple[str, bytes | None], path: str | None, report: Callable[[int, int], None]
) -> dt.datetime:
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
        expected = "that of a commit of the last 24 hours which the backup has"
        raise OutsideWindow(
            f"token: expected {expected}, got {token!r}", what="token", expected=expected, got=repr(token)
        )
    return found.time


def _committed(
    token: str, source: tuple[str, bytes | None], path: str | None, report: Callable[[int, int], None]
) -> Commit | None:
    with Cluster(path, restore_from=source, restore_report=report) as latest:
        return latest.committed(token)


def _compare(cluster: Cluster, plan: RestorePlan) -> tuple[TableProof, ...] | None:
    if plan.tables is None:
        return None
    recorded = {table.name: table for table in plan.tables}
    restored = {table.name: table for table in digests(cluster, plan.lsn)}
    return tuple(TableProof(name, recorded.get(name), restored.get(name)) for name in sorted({*recorded, *restored}))
