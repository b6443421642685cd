"""Answers the console within an instance. The console has already checked that the user may ask."""

from __future__ import annotations

import datetime as dt
import logging
import socket
from collections.abc import Callable
from contextlib import AbstractContextManager, closing, nullcontext, suppress
from http import HTTPStatus
from typing import Any

from aurora_engine import audit
from aurora_engine.cluster import ClusterCore
from aurora_engine.console import overview
from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import READ_S, Address, receive, send
from aurora_engine.console.preview import may_differ, preview
from aurora_engine.console.roles import role_in
from aurora_engine.exceptions import (
    AuroraError,
    OutsideWindow,
    SnapshotExists,
    UnknownInstance,
    UnknownSnapshot,
    UsageError,
)

_INTERFACE = "console"
_CHECKS_MAX = 10
"""How often a backtrack compares the commits that have arrived during its last comparison."""
_STATUSES: dict[type[AuroraError], HTTPStatus] = {
    UnknownInstance: HTTPStatus.NOT_FOUND,
    UnknownSnapshot: HTTPStatus.NOT_FOUND,
    SnapshotExists: HTTPStatus.CONFLICT,
    UsageError: HTTPStatus.BAD_REQUEST,
    AuroraError: HTTPStatus.SERVICE_UNAVAILABLE,
}
_log = logging.getLogger("aurora_engine.server")


class Agent:
    """Each public method but ``answer`` is an operation of ``Instance.call``."""

    def __init__(
        self, db: ClusterCore, adopt: Callable[[int, Address], None], open_worker: Callable[[], ClusterCore] | None
    ) -> None:
        """``adopt`` hands a socket to the PostgreSQL server. ``open_worker`` opens a handle that may write."""
        self._db, self._adopt, self._open_worker = db, adopt, open_worker

    def answer(self, console: socket.socket) -> None:
        """Answers one request, and closes the socket."""
        with console, suppress(OSError):
            console.settimeout(READ_S)
            operation, arguments = receive(console)
            if operation == "connect":
                self._adopt(console.fileno(), tuple(arguments["client"]))
                return
            with audit.acting_as(None, None, interface=_INTERFACE, counted=False):
                send(console, self._outcome(operation, arguments))

    def _outcome(self, operation: str, arguments: dict[str, Any]) -> tuple[HTTPStatus, Any]:
        try:
            return HTTPStatus.OK, getattr(self, operation)(**arguments)
        except ApiError as error:
            return error.status, str(error)
        except AuroraError as error:
            return next(status for kind, status in _STATUSES.items() if isinstance(error, kind)), str(error)
        except Exception:  # noqa: BLE001 - the console needs an answer
            _log.exception("the console's operation %s has failed", operation)
            return HTTPStatus.INTERNAL_SERVER_ERROR, "internal error; see the server's log"

    def act(self, action: str, user: str | None, client: Address, arguments: dict[str, Any]) -> Any:
        """Runs another operation, and has the audit log name the user and the browser's address."""
        host, port = client
        address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        with audit.acting_as(user, address, interface=_INTERFACE, counted=False):
            return getattr(self, action)(**arguments)

    def audit(self, event: str, outcome: str, fields: dict[str, Any]) -> None:
        """Writes a record to the audit log."""
        audit.record(self._db, event, outcome, **fields)

    def _writable(self) -> AbstractContextManager[ClusterCore]:
        """After a failover to another server's instance, this one may be a replica. It then acts as a command does."""
        _, is_writable, _ = self._db._own_instance()  # noqa: SLF001 - made for the server
        return nullcontext(self._db) if is_writable or self._open_worker is None else closing(self._open_worker())

    def role(self, name: str) -> dict[str, Any] | None:
        """Returns a role that can log in."""
        return role_in(self._db, name)

    def overview(self, settled_lsn: int, own_faults: list[dict[str, Any]], *, details: bool) -> dict[str, Any]:
        """Returns the present state of the cluster."""
        return overview.overview(self._db, settled_lsn, own_faults, details=details)

    def history(self, *, details: bool) -> dict[str, Any]:
        """Returns the points in time to which the cluster can return."""
        return overview.history(self._db, details=details)

    def sample(self, seconds: int, events_s: float) -> dict[str, Any]:
        """Returns the figures of the last ``seconds``, and the events of the last ``events_s``."""
        return {**overview.sample(self._db, seconds), "events": self.events(events_s)}

    def events(self, seconds: float) -> list[dict[str, Any]]:
        """Returns the events of the last ``seconds``."""
        return overview.events(self._db, seconds)

    def failover(self, to: str | None, source: str | None) -> dict[str, Any]:
        """Promotes a replica. Without one, ``Cluster.failover`` would only restart the writer."""
        writer, *others = self._db.status().instances
        if source not in (None, writer.name):
            raise ApiError(
                HTTPStatus.CONFLICT, f"the writer is now {writer.name}, not {source}; look at the cluster again"
            )
        candidates = [other.name for other in others if other.role in ("writer", "replica")]
        if not candidates:
            raise ApiError(HTTPStatus.CONFLICT, f"{writer.name} is the only instance; start a replica first")
        if to is not None and to not in candidates:
            raise ApiError(HTTPStatus.BAD_REQUEST, f'"{to}" is not a replica; choose one of {", ".join(candidates)}')
        done = self._db.failover(to)
        return {"from": done.source, "to": done.target, "gap_s": done.gap_s}

    def snapshot(self, name: str) -> dict[str, Any]:
        """Takes a snapshot."""
        with self._writable() as db:
            made = db.snapshot(name)
        return {"name": made.name, "lsn": made.lsn, "time": made.time, "created": made.created}

    def delete_snapshot(self, name: str) -> dict[str, Any]:
        """Deletes a snapshot."""
        with self._writable() as db:
            db.delete_snapshot(name)
        return {"name": name}

    def preview(self, **target: Any) -> dict[str, Any]:
        """Returns what a backtrack would undo."""
        moment = _moment(self._db, target)
        lsn, time = self._db._find(moment)  # noqa: SLF001 - the backtrack must go to this very commit
        return {"lsn": lsn, "time": time, **preview(self._db, lsn, moment if isinstance(moment, str) else lsn)}

    def backtrack(self, seen_lsn: int | None, **target: Any) -> dict[str, Any]:
        """Rewinds the cluster. With ``seen_lsn``, only if nothing has changed since then."""
        with self._writable() as db:
            moment = _moment(db, target)
            checked = None if seen_lsn is None else _unchanged_up_to(db, seen_lsn)
            done = db.backtrack(moment)
        return {
            "lsn": done.lsn, "time": done.backtrack_to, "from_lsn": done.from_lsn, "from_time": done.backtracked_from,
            "requested": done.backtrack_request_creation_time, "unseen_commits": checked not in (None, done.from_lsn),
        }  # fmt: skip

    def take_down(self, target: str) -> dict[str, Any]:
        """Cuts off a node or a zone until ``end_fault``."""
        nodes = self._db.status().nodes
        target = self._db.faults._name_of(target)  # noqa: SLF001 - the aliases have no public map
        if target not in (known := (*self._db.faults.zones, *(node.path for node in nodes))):
            message = f'there is no zone or node "{target}"; choose one of {", ".join(known)}'
            raise ApiError(HTTPStatus.NOT_FOUND, message)
        with self._writable() as db:
            number, description = db.faults._raw.start("node_down", target)  # noqa: SLF001 - it has a number
        return {"id": number, "description": description, "target": target}

    def end_fault(self, number: int, description: str | None = None) -> dict[str, Any]:
        """Ends an injected fault. With ``description``, only if the number still means that fault."""
        raw = self._db.faults._raw  # noqa: SLF001 - another process may have started the fault
        active = dict(raw.active()).get(number)
        if description not in (None, active) or not raw.end(number):
            raise ApiError(HTTPStatus.NOT_FOUND, f"the fault {number} is not active; it may have ended already")
        return {"id": number, "description": active}


def _moment(db: ClusterCore, target: dict[str, Any]) -> int | str | dt.datetime:
    if "time" in target:
        return dt.datetime.fromisoformat(target["time"])
    if "snapshot" in target:
        return str(target["snapshot"])
    lsn = int(target["lsn"])
    try:
        db._find(lsn)  # noqa: SLF001 - only its failure matters
    except OutsideWindow:
        # A commit from before the window is found only by the name of its snapshot.
        return next((snapshot.name for snapshot in db.snapshots() if snapshot.lsn == lsn), lsn)
    return lsn


def _unchanged_up_to(db: ClusterCore, seen_lsn: int) -> int:
    """Returns the present LSN, or fails if a user's commit has arrived after ``seen_lsn``."""
    for _ in range(_CHECKS_MAX):
        if (present := db.vdl) == seen_lsn:
            return present
        if may_differ(db, seen_lsn, present):
            break
        seen_lsn = present
    raise ApiError(HTTPStatus.CONFLICT, "the cluster has changed since the preview, so nothing was undone; look again")
