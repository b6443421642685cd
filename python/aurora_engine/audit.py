"""The audit log: logins, refused statements, changes of roles, grants and schemas, and actions on the cluster.

The engine writes most records itself. This module gives a handle its file, says who acts in a thread, and records what
only Python knows.

A record is one line of JSON. A field that does not apply is left out. Any record can have these:

- ``time``: in UTC.
- ``event`` and ``outcome``: see below.
- ``interface``: ``postgresql``, ``mysql``, ``console``, ``python``, ``command``, ``replication``, or ``cluster`` for
  what the cluster does itself.
- ``user``: the role that logged in, or tried to. Programs and commands act as ``admin``.
- ``role``: the role whose privileges applied, if ``SET ROLE`` or ``SECURITY DEFINER`` made that another.
- ``address`` and ``connection``: a client's address, and its ``pid`` in ``pg_stat_activity``.
- ``os_user``: the operating system's user, for a program or a command.
- ``database``: the session's database.
- ``host`` and ``pid``: the machine and the process that made the record.

| Event | Outcome | Further fields |
|---|---|---|
| login | accepted, refused, abandoned | tls, reason, sqlstate |
| statement | refused | statement, reason, sqlstate, mysql_error |
| role, grant, schema | That of a change | action, statement; from the Python API: table, column, name |
| fault, by ``ALTER SYSTEM`` | That of a change | action, statement |
| fault, by the console | succeeded | action, target, seconds, fault |
| request | refused, succeeded | action, reason, target |
| snapshot | succeeded, failed, unknown | action (create, delete or copy), snapshot, lsn |
| backtrack | succeeded, failed, unknown | from_lsn, to_lsn, to_time, snapshot |
| failover | succeeded, failed, unknown | action, from, to, detail |
| restore | succeeded, failed | backup, to, to_lsn, to_time |
| gap | lost | records |

A change is recorded once, when its outcome is known: ``committed``, ``rolled back``, ``failed`` or ``unknown``. If it
failed, ``sqlstate`` or ``error`` says why. It is ``unknown`` if the wait for its commit was interrupted.

The new writer records every failover with the action ``promote``. Whoever asked for a planned one also records
``request``. A region replica or its source that changes its role records ``promote cluster`` or ``demote cluster``.

A statement is cut after 64 KiB. Its constants and comments are removed, and its names stay.
"""

from __future__ import annotations

import json
import logging
import os
import threading
import weakref
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option
from aurora_engine._util.paths import file_path
from aurora_engine._util.reload import on_reload
from aurora_engine.exceptions import InvalidOption, OutcomeUnknown

__all__ = ["acting_as", "attach", "record"]

Field = str | int | float | bool | None
_log = logging.getLogger("aurora_engine.audit")
_detachers: weakref.WeakKeyDictionary[_engine.Cluster, Callable[[], object]] = weakref.WeakKeyDictionary()


def attach(db: _engine.Cluster, path: str | os.PathLike[str]) -> None:
    """Gives an open cluster an audit log, as ``audit_log=`` does. It keeps that until it closes.

    Raises:
        InvalidOption: The file cannot be opened, or the handle has another log already.
    """
    path = absolute_path(path)
    log = _open(path)
    if (present := log.attach(db)) != path:
        message = f"this handle writes its audit log to {present} already; pass that file, or leave audit_log out"
        raise InvalidOption(message, option="audit_log", expected=str(present), got=str(path))
    if db not in _detachers:
        stack = ExitStack()
        stack.enter_context(_reporting_faults(log))
        stack.enter_context(on_reload("the audit log", log.reopen))
        _detachers[db] = weakref.finalize(db, stack.close)


@contextmanager
def acting_as(user: str | None, address: str | None, *, interface: str, counted: bool = True) -> Iterator[None]:
    """Names who causes what this thread does within the block. It checks no privilege.

    Args:
        user: The ``user`` of the records. A SQL session of a role still names that role.
        address: Their ``address``, such as ``"10.0.0.7:50312"``.
        interface: Their ``interface``: a name for your program.
        counted: If false, the thread's statements are left out of ``pg_stat_statements``.
    """
    previous = _engine.set_actor((interface, user, address), counted)
    try:
        yield
    finally:
        _engine.set_actor(*previous)


def record(db: _engine.Cluster, event: str, outcome: str, **fields: Field) -> None:
    """Writes a record of your own to the handle's audit log, if it has one. A field that is ``None`` is left out."""
    _engine.audit_event(db, event, outcome, _encoded(fields), is_change=False)


def detach(db: _engine.Cluster) -> None:
    """Reports the last faults of a closed cluster's log."""
    if (finish := _detachers.pop(db, None)) is not None:
        finish()


def absolute_path(path: str | os.PathLike[str]) -> Path:
    """The path of a log. Each record opens the file again, so it must not depend on the working directory."""
    if not isinstance(path, (str, os.PathLike)):
        raise invalid_option("audit_log", "the path of a file", repr(path))
    return file_path(path).absolute()


def check(path: str | os.PathLike[str] | None, directory: str | None) -> None:
    """Fails for a log that cannot be opened, before a cluster is created. A log within that cluster must wait."""
    if path is not None and not _is_within(absolute_path(path), directory):
        _open(absolute_path(path))


@contextmanager
def changing_schema(
    scope: _engine.Cluster | _engine.Transaction, action: str, table: _engine.Table[Any] | str, **names: Field
) -> Iterator[None]:
    """Records the schema change that the block makes."""
    name = table if isinstance(table, str) else getattr(table, "name", None)
    fields = {"action": action, "table": name, **names}
    try:
        yield
    except BaseException as error:
        _engine.audit_schema_change(scope, _outcome_of(error), _encoded({**fields, "error": type(error).__name__}))
        raise
    _engine.audit_schema_change(scope, "committed", _encoded(fields))


@contextmanager
def changing_cluster(db: _engine.Cluster, event: str, action: str) -> Iterator[dict[str, Field]]:
    """Records the action that the block takes. The block may add fields once it has succeeded."""
    fields: dict[str, Field] = {"action": action}
    try:
        yield fields
    except BaseException as error:
        fields["error"] = type(error).__name__
        _engine.audit_event(db, event, _outcome_of(error), _encoded(fields), is_change=True)
        raise
    _engine.audit_event(db, event, "succeeded", _encoded(fields), is_change=True)


@contextmanager
def restoring(path: str | os.PathLike[str] | None, directory: str | None, **fields: Field) -> Iterator[None]:
    """Records a restore into ``directory`` that fails. Nothing may remain there, so a log within it gets no record."""
    check(path, directory)
    try:
        yield
    except BaseException as error:
        if path is not None and not _is_within(absolute_path(path), directory):
            log = _open(absolute_path(path))
            with _reporting_faults(log):
                log.record("restore", "failed", _encoded({**fields, "error": type(error).__name__}))
        raise


def without_secrets(location: str) -> str:
    """A directory as an absolute path, or a URL without its credentials and options."""
    scheme, is_url, rest = location.partition("://")
    if not is_url:
        return str(Path(location).absolute())
    return f"{scheme}://{rest.rpartition('@')[2].partition('?')[0]}"


def _outcome_of(error: BaseException) -> str:
    return "failed" if isinstance(error, Exception) and not isinstance(error, OutcomeUnknown) else "unknown"


def _encoded(fields: dict[str, Field]) -> list[tuple[str, str]]:
    return [(name, json.dumps(value, allow_nan=False, default=lambda _: None)) for name, value in fields.items()]


def _is_within(path: Path, directory: str | None) -> bool:
    return directory is not None and path.resolve().is_relative_to(Path(directory).resolve())


def _open(path: Path) -> _engine.AuditLog:
    try:
        return _engine.AuditLog(path)
    except OSError as error:
        message = f"cannot open the audit log {path}: {error}; pass a file that this user can write to"
        raise InvalidOption(message, option="audit_log", expected="a writable file", got=str(path)) from None


@contextmanager
def _reporting_faults(log: _engine.AuditLog) -> Iterator[None]:
    """Logs an error whenever records are lost. The threads that write them never take the GIL."""

    def report() -> None:
        for message in iter(log.next_fault, None):
            _log.error("%s", message)

    thread = threading.Thread(target=report, name="aurora-audit", daemon=True)
    thread.start()
    try:
        yield
    finally:
        log.end_faults()
        # The garbage collector may end the log in any thread.
        if thread is not threading.current_thread():
            thread.join()
