"""All errors of aurora-engine, grouped by what the caller should do next.

| Group | What to do |
|---|---|
| ``Retryable`` | Run the whole transaction again. ``Cluster.run`` does so for all but ``LockTimeout``. |
| ``OutcomeUnknown`` | The commit may or may not have happened. Look up its token, then decide. |
| ``UsageError`` | Fix the program or its input. A retry fails the same way. |
| ``EnvironmentFault`` | Check the machine: disks, directories, other processes and configuration. |

Every error carries the facts of its message as attributes, so callers never need to parse text.
"""

# ruff: noqa: N818 - an error is named after what happened
from __future__ import annotations

import datetime as dt
import inspect
import re
from typing import Any

_MESSAGE_CHARS_MAX = 4000
_LONG_WORD = re.compile(r"\S{300,}")


class AuroraError(Exception):
    """The base class of all errors. ``details`` maps attribute names to their values."""

    details: dict[str, Any]
    sqlstate: str | None
    """PostgreSQL's five-character error code, if the error came from a SQL statement."""
    diagnostics: dict[str, str] | None
    """PostgreSQL's error fields for a statement of a SQL session, such as ``constraint_name``."""

    def __init__(self, message: str, **details: Any) -> None:
        super().__init__(_shortened(message))
        self.details = details
        for name in _attributes(type(self)):
            setattr(self, name, details.get(name))

    @property
    def message(self) -> str:
        """The error message."""
        return str(self.args[0])

    def __reduce__(self) -> tuple[Any, ...]:
        return _rebuild, (type(self), self.message, self.details)


def _shortened(message: str) -> str:
    """Shortens a message that quotes a huge name or value. The error's attributes stay complete."""
    if not isinstance(message, str) or len(message) <= _MESSAGE_CHARS_MAX:
        return message
    message = _LONG_WORD.sub(lambda word: _ends(word[0], 60), message)
    return message if len(message) <= _MESSAGE_CHARS_MAX else _ends(message, _MESSAGE_CHARS_MAX // 4)


def _ends(text: str, chars: int) -> str:
    return f"{text[:chars]}[{len(text) - 2 * chars} more characters]{text[-chars:]}"


def _attributes(cls: type) -> list[str]:
    """The names of the attributes that a class and its bases declare."""
    names: list[str] = []
    for base in cls.__mro__:
        names += [name for name in inspect.get_annotations(base) if name != "details"]
    return names


def _rebuild(cls: type[AuroraError], message: str, details: dict[str, Any]) -> AuroraError:
    return cls(message, **details)


# ------------------------------------------------------------------------------------------- retry


class Retryable(AuroraError):
    """The operation changed nothing. The transaction may succeed if you run it again from the start."""


class WriteConflict(Retryable):
    """Another transaction committed a change to the row after this transaction took its snapshot."""

    table: str
    key: str
    snapshot: int
    by: int
    writer: str | None
    """The instance that made the other change, in a shared cluster."""


class HistoryChanged(Retryable):
    """A backtrack or a change of the writer invalidated the snapshot of this transaction or view. Start again."""

    lsn: int | None


class SerializationFailure(Retryable):
    """Another transaction committed a change to data that this serializable transaction had read.

    ``what`` is the key or the range that was read.
    """

    table: str
    what: str
    snapshot: int
    by: int


class Deadlock(Retryable):
    """Transactions are waiting for each other's locks, and this transaction completed the cycle.

    ``cycle`` has one ``(waiter, table, key, holder)`` entry per transaction. If you catch the error, the transaction
    stays open and keeps its locks.
    """

    cycle: list[tuple[int, str, str, int]]


class LockNotAvailable(Retryable):
    """The row is locked by another transaction, and the call had ``nowait=True``."""

    table: str
    key: str
    holder: int


class LockTimeout(Retryable):
    """The row lock was not granted within ``lock_timeout``. ``holder`` is the transaction that holds it.

    ``Cluster.run`` does not retry this error, because the caller's time limit has already passed.
    """

    table: str
    key: str
    holder: int
    waited_s: float


class SnapshotTooOld(Retryable):
    """Data that this snapshot needs was garbage collected. Start a new transaction or view."""

    snapshot: int
    floor: int


class LoadConflict(Retryable):
    """Concurrent changes to the table conflict with the bulk load."""

    table: str


class SchemaChanged(Retryable):
    """A table was altered or truncated while the transaction was using it. A retry sees the new table."""

    table: str
    since: int
    by: int


class WriterMoved(Retryable):
    """This instance is no longer the writer: another instance has taken over, or is about to."""

    writer: str | None


class OwnerUnavailable(Retryable):
    """The process that owns a shared cluster is stopped, or has gone and no other could take over."""

    owner: str


class ReplicationChanged(Retryable):
    """Another process has advanced or promoted a replica while this one applied commits to it."""


class ReplicaLag(Retryable):
    """A replica did not reach a commit within the timeout of ``view(after=...)``."""

    instance: str
    expected: int
    got: int


class InstanceGone(Retryable):
    """The instance was removed or has crashed. Use another instance, or try the same endpoint again."""

    instance: str


class BackPressure(Retryable):
    """The volume accepts no more changes until the storage nodes catch up."""


# ----------------------------------------------------------------------------------------- unknown


class OutcomeUnknown(AuroraError):
    """The operation may or may not have taken effect. Read the data back, or look up the commit's token."""


class CommitUnknown(OutcomeUnknown):
    """The commit's outcome is unknown: it was assigned an LSN, but was not confirmed as durable.

    ``Cluster.run(fn, token=...)`` resolves the outcome by the token as soon as the cluster can answer.
    """

    lsn: int
    token: str | None


# ------------------------------------------------------------------------------------------- usage


class UsageError(AuroraError):
    """The call or its data is invalid. Fix it before you try again."""


class InvalidOption(UsageError, ValueError):
    """An argument has an invalid value."""

    option: str
    expected: str
    got: Any


class SqlError(UsageError):
    """A SQL statement is invalid or not supported, or it failed on a value. ``sqlstate`` tells which.

    A failure that the row API can also report, such as ``DuplicateKey``, keeps its own class and gets a ``sqlstate``.
    """

    position: int | None
    """Where the fault is in the statement, counted in characters from 1."""


class SchemaError(UsageError):
    """A row class, an Arrow schema or a schema change does not describe a valid table."""

    column: str | None
    expected: str | None
    got: str | None


class SchemaMismatch(SchemaError):
    """The table exists, but its schema differs from the requested one."""

    table: str


class UnknownColumn(SchemaError, LookupError):
    """The table has no column with this name."""

    table: str | None


class UnknownTable(UsageError, LookupError):
    """The table does not exist in the snapshot that is being read."""

    table: str


class TableDropped(UnknownTable):
    """The table was dropped, so its handle is invalid. ``dropped`` is the LSN of the drop."""

    dropped: int


class TableExists(UsageError):
    """A table with this name already exists. Pass ``exist_ok=True`` to open it."""

    table: str


class UnknownIndex(UsageError, LookupError):
    """The index does not exist, or is still being built, in the snapshot that is being read."""

    table: str
    index: str


class UnknownConstraint(UsageError, LookupError):
    """The table has no check or foreign key with this name."""

    table: str
    constraint: str


class IndexExists(UsageError):
    """The table already has an index with this name. Pass ``exist_ok=True`` to use it."""

    table: str
    index: str


class QueryTooLarge(UsageError):
    """A single group of a query, or the keys of a join, exceed the query's memory budget.

    Many groups and large sorts spill to disk instead. Raise the scan's ``memory_bytes``, or add a filter.
    """

    limit: int
    got: int


class ParallelQueryRefused(UsageError):
    """The instance class does not support parallel query."""

    instance_class: str


class InvalidValue(UsageError):
    """A value cannot be stored in its column.

    If several rows were given, ``row`` is the zero-based position of the bad one. ``key`` is the row's key, if it is
    known. ``set_not_null`` also reports that key as ``row_key``.
    """

    table: str | None
    key: str | None
    row: int | None
    row_key: str | None
    column: str | None
    expected: str | None
    got: str | None


class TypeMismatch(InvalidValue, TypeError):
    """A value's type does not match the column's type."""


class ValueOutOfRange(InvalidValue, ValueError):
    """A value exceeds the column's range or precision, or an expression cannot be evaluated for a row.

    If the expression belongs to an index, ``index`` is the name of that index.
    """

    index: str | None


class NullViolation(InvalidValue, ValueError):
    """``None`` was given for a column that is not nullable."""


class KeyTooLong(InvalidValue, ValueError):
    """The encoded key exceeds the size limit."""

    limit: int


class RowTooLarge(InvalidValue, ValueError):
    """A row, or one of its values, exceeds the size limit."""

    limit: int


class DuplicateKey(UsageError):
    """A row with the same primary key, or with the same values in a unique index, already exists.

    ``index`` is the index's name, or ``None`` for the primary key. ``seen`` is the LSN at which the existing row was
    found. If several rows were given, ``row`` is the position of the duplicate. ``row_key`` is the duplicate's primary
    key when ``key`` is an index key.
    """

    table: str
    index: str | None
    key: str
    seen: int | None
    row: int | None
    row_key: str | None


class ConstraintViolation(UsageError):
    """A row violates a constraint of its table. The change is not applied, and the transaction stays open.

    ``row_key`` is the row's key when a new constraint is validated against existing rows, or when several rows are
    written together. ``row`` is its position among the rows that were written.
    """

    table: str
    constraint: str
    key: str
    expected: str
    got: str
    row_key: str | None
    row: int | None


class CheckViolation(ConstraintViolation, ValueError):
    """A row violates a check. ``expected`` is the condition, and ``got`` has the values that the condition reads."""


class ExclusionViolation(ConstraintViolation):
    """A row violates an exclusion constraint. ``key`` has its values, and ``got`` those of the row in its way."""


class ForeignKeyViolation(ConstraintViolation):
    """A row refers to a missing parent, or a parent cannot be deleted because rows refer to it.

    ``table`` is the referencing table, ``parent`` is the referenced table, and ``key`` is the parent's key.
    """

    parent: str


class TableReferenced(UsageError):
    """The table cannot be dropped, truncated or renamed, because a foreign key links it to the table ``by``."""

    table: str
    by: str


class RowNotFound(UsageError, LookupError):
    """No row has this key."""

    table: str
    key: Any


class ReadOnlyTransaction(UsageError):
    """A write was attempted in a read-only transaction or a view."""


class ReadOnlyInstance(ReadOnlyTransaction):
    """A write or a read-write transaction was attempted on a replica. Use the instance named by ``writer``."""

    writer: str


class UnknownInstance(UsageError, LookupError):
    """No instance has this name. ``available`` lists the instances that exist."""

    instance: str
    available: list[str]


class UnknownEndpoint(UsageError, KeyError):
    """No custom endpoint has this name."""

    endpoint: str

    # KeyError.__str__ would put the message in quotes.
    __str__ = LookupError.__str__


class KeyUpdate(UsageError):
    """An update tried to change a primary key column. Delete the row and insert a new one instead."""

    table: str
    column: str


class TransactionTooLarge(UsageError):
    """The transaction exceeds a size limit or the memory budget. Use smaller transactions, or ``Cluster.load``."""

    what: str
    limit: int
    got: int


class TokenUsed(UsageError):
    """A transaction with this token has already committed, so its work is done.

    ``Cluster.run`` treats this as success.
    """

    token: str
    time: dt.datetime


class TransactionClosed(UsageError):
    """The transaction or view has ended, or its ``with`` block has not been entered."""


class UnknownSavepoint(UsageError, LookupError):
    """The savepoint does not exist. It may have been released, or discarded by a rollback to an earlier one."""

    name: str


class TableNotEmpty(UsageError):
    """A bulk load that writes sealed pages directly needs an empty table."""

    table: str


class LoadOrder(UsageError, ValueError):
    """The rows of a bulk load are not in ascending key order. Pass ``sort=True`` to sort them.

    This happens with ``sort=False``, or when a stream or an iterator starts in key order and later breaks it.
    """

    table: str
    row: int
    last: str
    got: str


class ChangeLogOff(UsageError):
    """The cluster has no change log. Switch it on with ``enable_change_log``."""


class MissingExtra(UsageError, ImportError):
    """An optional library is not installed. The message names the package to install."""

    expected: str


class StreamFailed(UsageError):
    """The Arrow stream or file could not be read to its end, or contains an invalid value. Nothing was loaded.

    For a file, ``path`` is its name, and ``line`` and ``column`` locate the bad field. ``line`` counts from 1, as in an
    editor. ``row`` counts from 0 across all files of the load. ``option`` names the option of ``load`` that may help.
    """

    path: str | None
    line: int | None
    option: str | None
    row: int | None
    column: str | None
    expected: str | None
    got: str | None


class AsyncMisuse(UsageError, RuntimeError):
    """A transaction was used in a way that would block an event loop, or from a different event loop."""


class UnknownSnapshot(UsageError, LookupError):
    """No snapshot has this name."""

    name: str


class SnapshotExists(UsageError):
    """A snapshot with this name already exists."""

    name: str


class OutsideWindow(UsageError, LookupError):
    """The requested LSN or time is older than the retention window or in the future, or the clock was wrong then."""

    what: str
    expected: str
    got: str


# ------------------------------------------------------------------------------------- environment


class EnvironmentFault(AuroraError):
    """The problem is in the environment, not in the program. An operator needs to act."""


class AlreadyOpen(EnvironmentFault):
    """The cluster's directory is already open.

    Pass ``shared=True`` in every process, wait with ``timeout=``, or terminate the owner with ``takeover=True``.
    """

    path: str
    pid: int | None


class ClusterUnreachable(EnvironmentFault):
    """The etcd or the storage nodes of a distributed cluster do not answer, or are too few to create it.

    Start them, and check the URL and the certificates.
    """


class NotACluster(EnvironmentFault):
    """The directory does not contain a cluster, or a node directory belongs to a different cluster."""

    path: str
    expected: str | None
    got: str | None


class NewerFormat(EnvironmentFault):
    """The data was written by a newer version of aurora-engine. Upgrade to read it."""

    path: str | None
    expected: int
    got: int


class RegionMismatch(EnvironmentFault):
    """An instance is not in its cluster's region, or a region replica would be in its source's."""

    expected: str
    got: str


class ChangeLogGap(EnvironmentFault):
    """The change log does not continue at a consumer's position. Copy the data again, and start from a new one."""

    position: int


class ChangeLogPurged(ChangeLogGap):
    """Commits after the position were purged, or were made while the change log was off."""

    earliest: int


class ChangeLogRewound(ChangeLogGap):
    """A backtrack or a restore has undone the commit at the position. ``to`` is the last one before it that remains."""

    to: int


class ReplicationStopped(EnvironmentFault):
    """A replica cannot apply the commit after ``position``. The message says why."""

    position: int | None
    """``None`` if the source is a MySQL server."""


class ReadOnlyCluster(EnvironmentFault):
    """The cluster was opened read-only, or has become read-only. ``reason`` says why."""

    reason: str


class QuorumLost(EnvironmentFault):
    """Too few copies are available to write, or no available copy has the requested data.

    Reads continue to work as long as a copy has their data.
    """

    have: int
    of: int
    need: int
    missing: list[str]
    hint: str


class DiskFull(EnvironmentFault):
    """Disk space or file descriptors ran out. The message says which."""

    path: str | None


class VolumeFull(EnvironmentFault):
    """The volume has reached its maximum size and is fully used. Delete data, or raise ``volume_bytes_max``."""

    bytes_max: int
    segment_bytes: int


class DiskFailed(EnvironmentFault):
    """A file operation failed in the operating system. Check the disk and the permissions."""

    path: str | None


class BackupFailed(EnvironmentFault):
    """A backup cannot be written, read or used. The message names the object and the problem."""

    url: str


class RestoreIncomplete(BackupFailed):
    """The operation needs data that has not been restored yet, or needs the restore to be complete.

    Nothing was lost or changed, so you can try again. ``Cluster.wait_restored()`` waits for the restore to finish, and
    ``status().restore`` shows its progress and its last error.
    """


class LogFailed(EnvironmentFault):
    """A write to the write-ahead log (WAL) failed and will not be retried. Reopen the cluster to continue."""


class Corrupt(EnvironmentFault):
    """Stored data is corrupt on every copy that could be read. Restore from a backup."""


class Damaged(Corrupt):
    """An object in a backup or in a cluster's directory is missing or corrupt.

    ``offset`` is the byte position in the stored object, or ``None`` if the problem has no single position.
    """

    object: str | None
    offset: int | None
    expected: str
    got: str


class Fenced(EnvironmentFault):
    """Another owner has taken over the volume with a newer epoch, so this owner can no longer write."""

    by: int


class ClusterClosed(EnvironmentFault):
    """The cluster has been closed."""


class ForkedProcess(EnvironmentFault):
    """The cluster was opened before a fork, and cannot be used in the child process.

    Its threads, locks and files are not inherited. Pass ``shared=True``, open the cluster in the child, or start
    workers with ``multiprocessing.set_start_method("spawn")``.
    """

    opened_by: int
    pid: int


class InternalError(EnvironmentFault):
    """A bug in aurora-engine. Please report it, and include the message."""


# ---------------------------------------------------------------------------------------- warnings


class BackupWarning(RuntimeWarning):
    """A backup is failing, refused, paused or incomplete, or a restore may lack commits that were wanted."""
