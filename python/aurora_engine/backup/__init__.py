"""Backups in an object store: their status, contents and restore plans.

``alerts`` reports a faulty backup, and ``digest`` computes table digests. ``aurora_engine.restore``, ``drill`` and
``verify`` are in the package ``api``.
"""

from __future__ import annotations

import datetime as dt
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal, Protocol

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option, path_of, seconds_of
from aurora_engine._util.paths import StrPath, file_path
from aurora_engine._util.progress import byte_progress
from aurora_engine._util.text import plural
from aurora_engine.exceptions import InvalidOption
from aurora_engine.history import Moment, plain

Key = bytes | Callable[[], bytes]
"""A 32-byte encryption key, or a function that returns it."""

Place = tuple[str, int | None, bytes | None, int | None, float | None]
"""URL, retention days, key, upload rate and interval, as the binding takes them."""


class _Default(int):
    """A default that yields to the cluster's stored setting, unlike the same number from the caller."""


RETENTION_DAYS: int = _Default(7)
"""The default retention period."""
RETENTION_DAYS_MAX = 35
"""The longest retention period, as in Aurora."""
BYTES_PER_S: int = _Default(64 << 20)
"""The default upload rate limit for base backups."""
KEY_BYTES = 32
_TIMEOUT_S = 60.0
STALL_S = 60.0
"""How long after its upload was due a commit may still be missing from a healthy backup."""


@dataclass(frozen=True, slots=True)
class TableDigest:
    """The row count and digest of a table at one commit."""

    name: str
    """The table's name."""
    rows: int
    """The number of rows."""
    digest: str
    """The sum of the rows' hashes, in hexadecimal. It does not depend on the order of the rows."""


@dataclass(frozen=True, slots=True)
class TableProof:
    """Compares a restored table with the digest that the source recorded."""

    name: str
    """The table's name."""
    recorded: TableDigest | None
    """The source's digest, or ``None`` if the source had no such table."""
    restored: TableDigest | None
    """The restored table's digest, or ``None`` if the table is missing."""

    @property
    def holds(self) -> bool:
        """Whether the two digests are equal."""
        return self.recorded == self.restored


@dataclass(frozen=True, slots=True)
class DrillReport:
    """The result of a restore drill."""

    url: str
    """The backup's location."""
    began: dt.datetime
    """When the drill started."""
    seconds: float
    """The total time to restore and to read every row."""
    restore_seconds: float | None
    """The time to restore, or ``None`` if the restore failed."""
    lsn: int | None
    """The LSN of the restored commit."""
    time: dt.datetime | None
    """The time of that commit."""
    objects: int
    """The number of objects that were read and verified against their checksums."""
    bytes: int
    """The total size of those objects."""
    tables: tuple[TableDigest, ...]
    """The digest of every table, computed from all of its rows."""
    compared: tuple[TableProof, ...]
    """The comparisons for the tables whose digest at that commit is known from the source."""
    error: str | None
    """The error, if the drill failed."""

    @property
    def ok(self) -> bool:
        """Whether everything was restored and read, and all compared tables match the source."""
        return self.error is None and all(table.holds for table in self.compared)

    def __str__(self) -> str:
        if self.error is not None:
            return f"restore drill of {self.url}: failed after {self.seconds:.1f} s: {self.error}"
        wrong = [table.name for table in self.compared if not table.holds]
        differ = f"table {wrong[0]} differs" if len(wrong) == 1 else f"tables {', '.join(wrong)} differ"
        said = differ if wrong else f"{len(self.compared)} compared with the source"
        return (
            f"restore drill of {self.url}: LSN {self.lsn} at {self.time:%Y-%m-%d %H:%M:%S} in {self.seconds:.1f} s:"
            f" {plural(self.objects, 'object')}, {self.bytes:,} bytes, {plural(len(self.tables), 'table')}, {said}"
        )


@dataclass(frozen=True, slots=True)
class BackupStatus:
    """The state of a cluster's continuous backup."""

    url: str
    """The backup's location."""
    state: Literal["starting", "running", "failing", "refused", "paused", "stopped"]
    """``failing`` is retried. ``refused`` is permanent: the backup belongs to another cluster, or the key is wrong.

    ``paused`` lasts until the cluster is reopened with its key or credentials, or until ``Backup.confirm``. ``stopped``
    is the state in a read-only open, which shows the backup as of the last clean close.
    """
    last_error: str | None
    """The latest error, or ``None`` once the problem has cleared."""
    restorable_lsn: int | None
    """The LSN of the latest restorable commit."""
    latest_restorable_time: dt.datetime | None
    """The time of that commit."""
    earliest_restorable_time: dt.datetime | None
    """The time of the earliest restorable commit."""
    lag_s: float
    """The longest time that a commit has been waiting to become restorable, or 0 if all are restorable."""
    uploaded_bytes: int
    """The bytes written to the object store since the cluster was opened."""
    stored_bytes: int
    """The total size of the backup."""
    manifest: int
    """The number of the newest manifest."""
    retention_days: int
    """The number of days for which every commit can be restored."""
    base_in_progress: bool
    """Whether a base backup is being uploaded."""
    snapshots: list[str]
    """The names of the restorable snapshots. Snapshots that are still being copied are not listed."""
    drill: DrillReport | None = None
    """The report of the latest scheduled restore drill, or ``None`` before the first."""
    interval_s: float = 1.0
    """The pause between two uploads: ``backup_interval``."""

    @property
    def problem(self) -> str | None:
        """Why the backup needs attention: it is refused or paused, or has stalled for a minute beyond its interval."""
        if self.state in ("refused", "paused"):
            return f"the backup is {self.state}"
        if self.state == "stopped":
            return None if self.last_error is None else "the backup had a fault when the cluster was closed"
        # The first base backup of a large cluster takes as long as it takes.
        is_first_upload = self.latest_restorable_time is None and self.base_in_progress and self.last_error is None
        if is_first_upload or self.lag_s <= self.interval_s + STALL_S:
            return None
        return f"the backup has stalled, and lacks the commits of the last {self.lag_s:,.0f} s"

    def __str__(self) -> str:
        if self.last_error is not None:
            return f"{self.url}: {self.state}: {self.last_error}"
        if self.state == "stopped":
            latest = self.latest_restorable_time
            known = "" if latest is None else f", restorable up to {latest:%Y-%m-%d %H:%M:%S} at the last clean close"
            return f"{self.url}: stopped{known}"
        if self.latest_restorable_time is None:
            return f"{self.url}: {self.state}, uploading the first base backup"
        return (
            f"{self.url}: restorable up to {self.latest_restorable_time:%Y-%m-%d %H:%M:%S}, {self.lag_s:.1f} s behind"
        )


@dataclass(frozen=True, slots=True)
class RestoreStatus:
    """The progress of a restore that continues after the cluster has opened."""

    url: str
    """The source backup's location."""
    bytes: int
    """The bytes of layer and blob files restored so far."""
    bytes_in_all: int
    """The total bytes to restore."""
    complete: bool
    """Whether the restore is complete, so that the backup is no longer needed."""
    last_error: str | None
    """The latest error, or ``None`` once the problem has cleared."""

    def __str__(self) -> str:
        if self.complete:
            return f"from {self.url}: complete"
        done = self.bytes / self.bytes_in_all if self.bytes_in_all else 1.0
        wrong = "" if self.last_error is None else f", {self.last_error}"
        return f"from {self.url}: {done:.0%} of {self.bytes_in_all / 1e6:,.0f} MB{wrong}"


@dataclass(frozen=True, slots=True)
class BackupSnapshot:
    """A snapshot in a backup."""

    name: str
    """The snapshot's name."""
    lsn: int
    """The LSN of its last commit."""
    time: dt.datetime
    """The time of that commit."""
    created: dt.datetime
    """When the snapshot was taken."""
    state: Literal["available", "copying"]
    """``available`` once the backup has all of the snapshot's data, and ``copying`` until then."""


@dataclass(frozen=True, slots=True)
class Backups:
    """The restorable contents of a backup."""

    cluster: str
    """The ID of the source cluster."""
    earliest_lsn: int | None
    """The LSN of the earliest restorable commit."""
    earliest: dt.datetime | None
    """The time of the earliest restorable commit."""
    latest_lsn: int | None
    """The LSN of the latest restorable commit."""
    latest: dt.datetime | None
    """The time of the latest restorable commit."""
    snapshots: tuple[BackupSnapshot, ...]
    """Snapshots, oldest first."""
    stored_bytes: int
    """The total size of the backup."""
    manifest: int
    """The number of the newest manifest."""
    retention_days: int
    """The number of days for which every commit can be restored."""
    encrypted: bool
    """Whether the backup is encrypted, so that reading it needs a key."""
    clusters: tuple[str, ...] = ()
    """The IDs that ``cluster=`` accepts for this location, last changed first. Only ``cluster`` if one was chosen."""


@dataclass(frozen=True, slots=True)
class BackupObject:
    """An object that a restore reads."""

    name: str
    """The object's name."""
    bytes: int
    """Its size in the object store."""
    raw_bytes: int
    """The size of its unpacked content."""
    sha256: str
    """Its checksum, as recorded in the manifest."""


@dataclass(frozen=True, slots=True)
class RestorePlan:
    """The objects that a restore to one point in time reads."""

    url: str
    """The backup's location."""
    lsn: int
    """The LSN of the commit to restore."""
    time: dt.datetime
    """The time of that commit."""
    base_lsn: int
    """The LSN up to which the base backup is complete."""
    base_node: int
    """The storage node from which the base backup was taken."""
    log: tuple[tuple[int, int], ...]
    """The log ranges to apply on top of the base, as ``(exclusive start LSN, inclusive end LSN)``."""
    objects: tuple[BackupObject, ...]
    """All objects that the restore reads."""
    tables: tuple[TableDigest, ...] | None
    """The source's table digests at this commit. Only snapshots taken with ``proof=True`` have them."""
    cluster: str = ""
    """The ID of the cluster whose history is restored."""
    alternatives: tuple[str, ...] = ()
    """Other clusters whose history in the same location could be meant. A restore then needs ``cluster=``."""
    stale_since: dt.datetime | None = None
    """When the backup was last up to date, if the requested time is over two minutes later. A restore then fails."""

    @property
    def bytes(self) -> int:
        """The total bytes that the restore reads."""
        return sum(found.bytes for found in self.objects)

    def __str__(self) -> str:
        return (
            f"restore {self.url} to LSN {self.lsn} at {self.time:%Y-%m-%d %H:%M:%S}:"
            f" {plural(len(self.objects), 'object')}, {self.bytes:,} bytes; base"
            f" to LSN {self.base_lsn}, {plural(len(self.log), 'log range')}"
        )


class _BackedUp(Protocol):
    """The part of a cluster that ``Backup`` uses."""

    @property
    def last_drill(self) -> DrillReport | None: ...
    def _backup_status(self) -> dict[str, Any] | None: ...
    def _backup_wait(self, lsn: int | None, seconds: float) -> int: ...
    def _backup_base(self, seconds: float) -> int: ...
    def _backup_confirm(self) -> None: ...


class Backup:
    """The backup of an open cluster: ``db.backup``."""

    def __init__(self, cluster: _BackedUp) -> None:
        self._cluster = cluster

    def status(self) -> BackupStatus:
        """Returns the backup's current state."""
        return status_of(self._cluster._backup_status(), self._cluster.last_drill)  # noqa: SLF001 - made for this

    def wait(self, commit: _engine.Commit | int | None = None, *, timeout: float = _TIMEOUT_S) -> int:
        """Waits until a commit is restorable, and returns its LSN. By default waits for all commits and snapshots.

        Raises:
            BackupFailed: The backup failed permanently, or took more than ``timeout`` seconds. The message includes the
                last error.
        """
        lsn = commit.lsn if isinstance(commit, _engine.Commit) else commit
        return self._cluster._backup_wait(lsn, timeout)  # noqa: SLF001 - made for this

    def base(self, *, timeout: float = _TIMEOUT_S) -> int:
        """Takes a base backup, so that later restores read less log. Waits for the upload and returns the base's LSN.

        Raises:
            BackupFailed: The backup failed permanently, or took more than ``timeout`` seconds.
        """
        return self._cluster._backup_base(timeout)  # noqa: SLF001 - made for this

    def confirm(self) -> BackupStatus:
        """Confirms that this cluster writes to its backup location from now on, and returns the resulting status.

        A copied or moved directory, and a cluster that was restored from the location, upload nothing until then. Stop
        the original first: once a copy has uploaded, the location refuses the original.
        """
        self._cluster._backup_confirm()  # noqa: SLF001 - made for this
        return self.status()

    def __repr__(self) -> str:
        return f"<Backup {self.status()}>"


def status_of(raw: dict[str, Any] | None, drill: DrillReport | None = None) -> BackupStatus:
    """Converts the binding's dictionary to a ``BackupStatus``."""
    if raw is None:
        raise InvalidOption(
            "the cluster has no backup; open it with backup=...",
            option="backup", expected="a cluster opened with backup=...", got="a cluster without a backup",
        )  # fmt: skip
    return BackupStatus(**raw, drill=drill)


def place_of(
    url: str | os.PathLike[str] | None,
    retention_days: int,
    key: Key | None,
    bytes_per_s: int,
    interval: dt.timedelta | float | None = None,
) -> Place:
    """Validates the backup options and converts them for the binding. An empty URL means the stored location."""
    if not isinstance(retention_days, int) or not 1 <= retention_days <= RETENTION_DAYS_MAX:
        raise invalid_option("backup_retention_days", f"1 to {RETENTION_DAYS_MAX} days", repr(retention_days))
    location = "" if url is None else path_of("backup", url)
    if url is not None and not location:
        raise invalid_option("backup", "a directory, file:///directory, s3://bucket/prefix, or False", repr(url))
    return (
        location,
        None if isinstance(retention_days, _Default) else retention_days,
        key_of(key),
        None if isinstance(bytes_per_s, _Default) else bytes_per_s,
        None if interval is None else seconds_of("backup_interval", interval),
    )


def rest_of(url: str | os.PathLike[str] | None, key: Key | None) -> tuple[str, bytes | None] | None:
    """Converts the source of an unfinished restore for the binding. An empty URL means the original location."""
    if url is None and key is None:
        return None
    return "" if url is None else path_of("restore_url", url), key_of(key)


def key_of(key: Key | None, option: str = "backup_key") -> bytes | None:
    """Returns the validated bytes of a key."""
    found = key() if callable(key) else key
    if found is not None and (not isinstance(found, bytes) or len(found) != KEY_BYTES):
        got = f"{len(found)} bytes" if isinstance(found, bytes) else type(found).__name__
        raise InvalidOption(
            f"invalid encryption key: expected {KEY_BYTES} bytes, got {got}",
            option=option, expected=f"{KEY_BYTES} bytes", got=got,
        )  # fmt: skip
    return found


def read_encryption_key(path: StrPath | None) -> bytes | None:
    """Reads the key of an encrypted cluster from a file."""
    if path is None:
        return None
    with file_path(path).open("rb") as file:
        key = file.read(KEY_BYTES + 1)
    if len(key) != KEY_BYTES:
        got = f"{len(key)} bytes" if len(key) < KEY_BYTES else "more"
        message = (
            f"the key file {path} must have exactly {KEY_BYTES} bytes, but has {got}; "
            f"make a key with: head -c {KEY_BYTES} /dev/urandom"
        )
        raise InvalidOption(message, option="encryption_key", expected=f"{KEY_BYTES} bytes", got=got)
    return key


def key_of_backup(url: str, key: Key | None, encryption_key: Key | None) -> bytes | None:
    """Returns a backup's own key if one is given, or else the key that derives from its cluster's."""
    own, of_cluster = key_of(key), key_of(encryption_key, "encryption_key")
    return own if own is not None or of_cluster is None else _engine.unlock_backup(url, of_cluster)


def backups(
    url: str | os.PathLike[str],
    *,
    key: Key | None = None,
    cluster: str | None = None,
    encryption_key: Key | None = None,
) -> Backups:
    """Describes a backup: the period in which every commit is restorable, and its snapshots.

    ``key``, ``encryption_key`` and ``cluster`` are as in ``restore``.

    Raises:
        BackupFailed: The backup does not exist or cannot be read, or the key is wrong.
    """
    place = path_of("url", url)
    raw = _engine.backups(place, key_of_backup(place, key, encryption_key), cluster)
    snapshots = tuple(BackupSnapshot(**found) for found in raw["snapshots"])
    return Backups(**{**raw, "snapshots": snapshots, "clusters": tuple(raw["clusters"])})


def copy_snapshot(
    url: str | os.PathLike[str],
    name: str,
    to: str | os.PathLike[str],
    *,
    key: Key | None = None,
    to_key: Key | None = None,
    private: bool = True,
    cluster: str | None = None,
    progress: bool | None = None,
    encryption_key: Key | None = None,
) -> RestorePlan:
    """Copies a snapshot from a backup into a new, independent backup that never expires.

    ``restore(to)``, ``backups(to)`` and ``verify(to)`` work without the original backup. An interrupted copy is not a
    valid backup, and you can repeat it.

    Args:
        url: The source backup's location.
        name: The snapshot's name.
        to: A directory or ``s3://bucket/prefix`` that contains no backup and is not a cluster's directory.
        key: The source backup's encryption key.
        to_key: The encryption key for the copy. Defaults to the source's, if it has one.
        private: Let only this user read a new directory ``to``. If false, the umask decides.
        cluster: The ID of the cluster whose history has the snapshot, as in ``restore``.
        progress: Whether to show a progress bar. By default it appears after a second if stderr is a terminal.
        encryption_key: Instead of ``key``, the key of the encrypted cluster that made the backup.

    Returns:
        The commit and the objects that were copied.

    Raises:
        UnknownSnapshot: No snapshot has this name.
        BackupFailed: The source cannot be read, or ``to`` already contains a backup.
    """
    source, target = path_of("url", url), path_of("to", to)
    secret = key_of_backup(source, key, encryption_key)
    with byte_progress("copy", shown=progress) as report:
        copied = _engine.copy_snapshot((source, secret, cluster), name, (target, key_of(to_key), private), report)
    return plan_of(source, copied)


def explain_restore(
    url: str | os.PathLike[str],
    at: Moment | None = None,
    *,
    key: Key | None = None,
    cluster: str | None = None,
    encryption_key: Key | None = None,
) -> RestorePlan:
    """Returns the objects that a restore to ``at`` would read, without restoring anything.

    Raises:
        OutsideWindow, UnknownSnapshot: The point in time is not in the backup.
        BackupFailed: The backup cannot be read.
    """
    place = path_of("url", url)
    secret = key_of_backup(place, key, encryption_key)
    return plan_of(place, _engine.explain_restore(place, secret, None if at is None else plain(at), cluster))


def plan_of(url: str, raw: dict[str, Any]) -> RestorePlan:
    """Converts the binding's dictionary to a ``RestorePlan``."""
    objects = tuple(BackupObject(*found) for found in raw["objects"])
    tables = None if raw["tables"] is None else tuple(TableDigest(*found) for found in raw["tables"])
    converted = {"log": tuple(raw["log"]), "alternatives": tuple(raw["alternatives"]), "objects": objects}
    return RestorePlan(**{**raw, **converted, "url": url, "tables": tables})
