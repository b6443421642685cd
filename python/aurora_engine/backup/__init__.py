"""Backups in an object store: where they go, how they do, what they give back.

The format of a backup is in ``docs/design/backup.md``.
"""

from __future__ import annotations

import datetime as dt
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal, Protocol

from aurora_engine import _engine
from aurora_engine._util.progress import byte_progress
from aurora_engine.exceptions import InvalidOption
from aurora_engine.history import Moment, plain

Key = bytes | Callable[[], bytes]
"""32 bytes with which a backup is encrypted, or what gives them."""

RETENTION_DAYS = 7
"""Days that a backup reaches back unless it is told otherwise."""
RETENTION_DAYS_MAX = 35
"""The most days that a backup reaches back, as in Aurora."""
BYTES_PER_S = 64 << 20
"""What the upload of a base may use per second."""
KEY_BYTES = 32
_TIMEOUT_S = 60.0


@dataclass(frozen=True, slots=True)
class TableDigest:
    """The rows of a table at one commit."""

    name: str
    """Its name."""
    rows: int
    """How many there are."""
    digest: str
    """The sum of the digests of its rows, as ``docs/design/backup.md`` says."""


@dataclass(frozen=True, slots=True)
class TableProof:
    """A table as the source had counted it, and as it was restored."""

    name: str
    """Its name."""
    recorded: TableDigest | None
    """What the source had; ``None`` where it had no such table."""
    restored: TableDigest | None
    """What there is now; ``None`` where it is not there."""

    @property
    def holds(self) -> bool:
        """Whether they are the same."""
        return self.recorded == self.restored


@dataclass(frozen=True, slots=True)
class DrillReport:
    """A restore that was tried out."""

    url: str
    """The backup."""
    began: dt.datetime
    """When."""
    seconds: float
    """How long all of it took: restoring, and reading every row."""
    restore_seconds: float | None
    """How long it took to restore; ``None`` where that failed."""
    lsn: int | None
    """The commit that was restored."""
    time: dt.datetime | None
    """Its time."""
    objects: int
    """Objects that were read, each with its checksums."""
    bytes: int
    """Bytes of them."""
    tables: tuple[TableDigest, ...]
    """Every table: all of its rows were read."""
    compared: tuple[TableProof, ...]
    """Those of which the source has said what they were at that commit."""
    error: str | None
    """What went wrong, if anything did."""

    @property
    def ok(self) -> bool:
        """Whether everything could be restored and read, and is what the source had."""
        return self.error is None and all(table.holds for table in self.compared)

    def __str__(self) -> str:
        if self.error is not None:
            return f"restore drill of {self.url}: failed after {self.seconds:.1f} s: {self.error}"
        wrong = [table.name for table in self.compared if not table.holds]
        said = f"tables {', '.join(wrong)} differ" if wrong else f"{len(self.compared)} compared with the source"
        return (
            f"restore drill of {self.url}: LSN {self.lsn} of {self.time:%Y-%m-%d %H:%M:%S} in {self.seconds:.1f} s:"
            f" {self.objects} objects, {self.bytes:,} bytes, {len(self.tables)} tables, {said}"
        )


@dataclass(frozen=True, slots=True)
class BackupStatus:
    """How the backup of a cluster is doing."""

    url: str
    """Where it lies."""
    state: Literal["starting", "running", "failing", "refused"]
    """``failing`` is tried again; ``refused`` is not: what lies there is not this cluster's, or the key is wrong."""
    last_error: str | None
    """What went wrong last, as long as it does."""
    restorable_lsn: int | None
    """The latest commit that can be restored."""
    latest_restorable_time: dt.datetime | None
    """The time of that commit."""
    earliest_restorable_time: dt.datetime | None
    """The time of the first commit that can be restored."""
    lag_s: float
    """For how long the newest commits have been waiting to be restorable, at most; 0 when all are."""
    uploaded_bytes: int
    """Bytes written into the object store since the cluster was opened."""
    stored_bytes: int
    """Bytes of everything that the backup consists of."""
    manifest: int
    """The number of the newest manifest."""
    retention_days: int
    """Days for which every commit can be restored."""
    base_in_progress: bool
    """Whether a base is on its way."""
    snapshots: list[str]
    """Snapshots that can be restored; others are still being copied."""
    drill: DrillReport | None = None
    """The last scheduled restore drill; ``None`` before the first one."""

    def __str__(self) -> str:
        if self.state in ("failing", "refused"):
            return f"{self.url}: {self.state}: {self.last_error}"
        if self.latest_restorable_time is None:
            return f"{self.url}: {self.state}, the first base is on its way"
        return (
            f"{self.url}: restorable up to {self.latest_restorable_time:%Y-%m-%d %H:%M:%S}, {self.lag_s:.1f} s behind"
        )


@dataclass(frozen=True, slots=True)
class RestoreStatus:
    """How far a restore is whose cluster opened before everything had come."""

    url: str
    """Where it comes from."""
    bytes: int
    """Bytes of layers and blobs that are here."""
    bytes_in_all: int
    """Bytes of all of them."""
    complete: bool
    """Whether all are: the backup is not needed any more."""
    last_error: str | None
    """What went wrong last, if it still does."""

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
    """Its name."""
    lsn: int
    """The commit that it ends with."""
    time: dt.datetime
    """The time of that commit."""
    created: dt.datetime
    """When it was made."""
    state: Literal["available", "copying"]
    """Whether everything that it needs is there."""


@dataclass(frozen=True, slots=True)
class Backups:
    """What a backup can give back."""

    cluster: str
    """The cluster that it is of."""
    earliest_lsn: int | None
    """The first commit that can be restored."""
    earliest: dt.datetime | None
    """Its time."""
    latest_lsn: int | None
    """The latest commit that can be restored."""
    latest: dt.datetime | None
    """Its time."""
    snapshots: tuple[BackupSnapshot, ...]
    """Snapshots, oldest first."""
    stored_bytes: int
    """Bytes of everything that it consists of."""
    manifest: int
    """The number of its newest manifest."""
    retention_days: int
    """Days that it reaches back."""
    encrypted: bool
    """Whether a key is needed."""


@dataclass(frozen=True, slots=True)
class BackupObject:
    """An object that a restore reads."""

    name: str
    """Its name."""
    bytes: int
    """Its bytes in the store."""
    raw_bytes: int
    """Bytes of its content."""
    sha256: str
    """Its checksum, as the manifest has it."""


@dataclass(frozen=True, slots=True)
class RestorePlan:
    """What a restore to a moment reads."""

    url: str
    """From where."""
    lsn: int
    """The commit that the moment means."""
    time: dt.datetime
    """Its time."""
    base_lsn: int
    """Up to where the base has everything."""
    base_node: int
    """The node that the base was taken from."""
    log: tuple[tuple[int, int], ...]
    """Stretches of log on top of it, each above its first LSN and up to its second."""
    objects: tuple[BackupObject, ...]
    """Everything that is read."""
    tables: tuple[TableDigest, ...] | None
    """What the source has counted at this commit: of snapshots that were made with ``proof=True``."""

    @property
    def bytes(self) -> int:
        """Bytes that are read."""
        return sum(found.bytes for found in self.objects)

    def __str__(self) -> str:
        return (
            f"restore {self.url} to LSN {self.lsn} of {self.time:%Y-%m-%d %H:%M:%S}: {len(self.objects)} objects,"
            f" {self.bytes:,} bytes; base of node {self.base_node} up to {self.base_lsn}, {len(self.log)} log ranges"
        )


class _BackedUp(Protocol):
    """The part of a cluster that ``Backup`` uses."""

    @property
    def last_drill(self) -> DrillReport | None: ...
    def _backup_status(self) -> dict[str, Any] | None: ...
    def _backup_wait(self, lsn: int | None, seconds: float) -> int: ...
    def _backup_base(self, seconds: float) -> int: ...


class Backup:
    """The backup of an open cluster: ``db.backup``."""

    def __init__(self, cluster: _BackedUp) -> None:
        self._cluster = cluster

    def status(self) -> BackupStatus:
        """How it is doing."""
        return status_of(self._cluster._backup_status(), self._cluster.last_drill)  # noqa: SLF001 - made for this

    def wait(self, commit: _engine.Commit | int | None = None, *, timeout: float = _TIMEOUT_S) -> int:
        """Waits until a commit can be restored; without one, all that there is now, snapshots included. Gives its LSN.

        Raises:
            BackupFailed: it takes longer than ``timeout`` seconds, or can never be; with what went wrong last.
        """
        lsn = commit.lsn if isinstance(commit, _engine.Commit) else commit
        return self._cluster._backup_wait(lsn, timeout)  # noqa: SLF001 - made for this

    def base(self, *, timeout: float = _TIMEOUT_S) -> int:
        """Takes a base now, so that later restores read less log, and waits until it is there. Gives its LSN.

        Raises:
            BackupFailed: as ``wait``.
        """
        return self._cluster._backup_base(timeout)  # noqa: SLF001 - made for this

    def __repr__(self) -> str:
        return f"<Backup {self.status()}>"


def status_of(raw: dict[str, Any] | None, drill: DrillReport | None = None) -> BackupStatus:
    """The status that the engine reports."""
    if raw is None:
        raise InvalidOption(
            "backup: expected a cluster that was opened with backup=..., got one without",
            option="backup", expected="a cluster that was opened with backup=...", got="one without",
        )  # fmt: skip
    return BackupStatus(**raw, drill=drill)


def place_of(
    url: str | os.PathLike[str] | None, retention_days: int, key: Key | None, bytes_per_s: int
) -> tuple[str, int, bytes | None, int] | None:
    """Where backups go, as the engine takes it."""
    if not isinstance(retention_days, int) or not 1 <= retention_days <= RETENTION_DAYS_MAX:
        expected = f"1 to {RETENTION_DAYS_MAX} days"
        raise InvalidOption(
            f"backup_retention_days: expected {expected}, got {retention_days!r}",
            option="backup_retention_days", expected=expected, got=repr(retention_days),
        )  # fmt: skip
    if url is None:
        return None
    return os.fsdecode(url), retention_days, key_of(key), bytes_per_s


def rest_of(url: str | os.PathLike[str] | None, key: Key | None) -> tuple[str, bytes | None] | None:
    """Where the rest of a restore comes from, as the engine takes it; an empty address is that where it began."""
    if url is None and key is None:
        return None
    return "" if url is None else os.fsdecode(url), key_of(key)


def key_of(key: Key | None) -> bytes | None:
    """The bytes of a key."""
    found = key() if callable(key) else key
    if found is not None and (not isinstance(found, bytes) or len(found) != KEY_BYTES):
        got = f"{len(found)} bytes" if isinstance(found, bytes) else type(found).__name__
        raise InvalidOption(
            f"backup_key: expected {KEY_BYTES} bytes, got {got}",
            option="backup_key", expected=f"{KEY_BYTES} bytes", got=got,
        )  # fmt: skip
    return found


def backups(url: str | os.PathLike[str], *, key: Key | None = None) -> Backups:
    """What a backup can give back: the window in which every commit can be restored, and snapshots.

    Raises:
        BackupFailed: there is none, it cannot be read, or the key is wrong.
    """
    raw = _engine.backups(os.fsdecode(url), key_of(key))
    return Backups(**{**raw, "snapshots": tuple(BackupSnapshot(**found) for found in raw["snapshots"])})


def copy_snapshot(
    url: str | os.PathLike[str],
    name: str,
    to: str | os.PathLike[str],
    *,
    key: Key | None = None,
    to_key: Key | None = None,
    progress: bool | None = None,
) -> RestorePlan:
    """Copies a snapshot from a backup to another place: a backup of its own that holds that moment, for ever.

    ``restore(to)``, ``backups(to)`` and ``verify(to)`` read it, and nothing of the first backup is needed. A copy that
    was interrupted is no backup, and can be repeated. What was copied is returned.

    Args:
        url: The backup.
        name: The snapshot.
        to: Where it is copied to: a directory or ``s3://bucket/prefix`` without a backup, and not that of a cluster.
        key: The key of the backup.
        to_key: The key with which the copy is encrypted; without one it is not.
        progress: Whether to show a bar; by default after a second where standard error is a terminal.

    Raises:
        UnknownSnapshot: there is none of this name. BackupFailed: the backup cannot be read, or there is one at ``to``.
    """
    source, target = os.fsdecode(url), os.fsdecode(to)
    with byte_progress("copy", shown=progress) as report:
        return plan_of(source, _engine.copy_snapshot((source, key_of(key)), name, (target, key_of(to_key)), report))


def explain_restore(url: str | os.PathLike[str], at: Moment | None = None, *, key: Key | None = None) -> RestorePlan:
    """What a restore to a moment would read, and from where. Nothing is restored.

    Raises:
        OutsideWindow, UnknownSnapshot: there is no such moment. BackupFailed: the backup cannot be read.
    """
    place = os.fsdecode(url)
    return plan_of(place, _engine.explain_restore(place, key_of(key), None if at is None else plain(at)))


def plan_of(url: str, raw: dict[str, Any]) -> RestorePlan:
    """What the engine says that a restore reads."""
    objects = tuple(BackupObject(*found) for found in raw["objects"])
    tables = None if raw["tables"] is None else tuple(TableDigest(*found) for found in raw["tables"])
    return RestorePlan(**{**raw, "url": url, "log": tuple(raw["log"]), "objects": objects, "tables": tables})
