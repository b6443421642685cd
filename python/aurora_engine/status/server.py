"""Serves the status of an open cluster to other processes, for ``aurora-engine status DIR``.

A cluster's directory has one owner, and a status request must not take a lock or a file from it. So a thread of the
owner listens on ``<cluster>/status.sock``, which only the owner's user can open. A client connects, sends nothing, and
reads one JSON document with the status and the latest events.

A socket left by a killed process refuses connections, and the next owner replaces it. The server does no work while no
client is connected. It cannot answer while the owner never releases the GIL.

A shared cluster has no such server, because its owner changes. A client attaches to it as a reader instead.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import socket
import struct
import weakref
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from aurora_engine._util.unix_server import UnixServer, short_address
from aurora_engine.exceptions import AlreadyOpen, AuroraError, OwnerUnavailable
from aurora_engine.status import Monitored, Status, problem_of

SOCKET = "status.sock"
"""The name of the socket in the cluster's directory."""
EVENTS = 100
"""The number of recent events in a response."""
_OWNER_SOCKET = "owner.sock"
_CREDENTIALS = struct.Struct("iII")
_PATIENCE_S = 5.0
_PIECE_BYTES = 1 << 16


def problems_of(fault: str | None, discarded: Iterable[str]) -> list[str]:
    """Returns what fails ``status --check``: a fault that keeps commits out, and the alarm of each discarded folder."""
    return [*filter(None, [fault]), *(f"possible data loss: see {folder}" for folder in discarded)]


def background_problems(status: Status) -> list[str]:
    """Returns what is wrong with the backup, its drill, a restore or the replication, each with its cause."""
    backup, restore, replication = status.backup, status.restore, status.replication
    found = []
    if backup is not None and backup.problem is not None:
        found.append(f"{backup.problem}: {backup.last_error or f'check {backup.url} and the network'}")
    if backup is not None and backup.drill is not None and not backup.drill.ok:
        found.append(str(backup.drill))
    if restore is not None and not restore.complete and restore.last_error is not None:
        found.append(f"the restore is incomplete: {restore.last_error}")
    if replication is not None and replication.problem is not None:
        found.append(f"{replication.problem}: {replication.error or 'check its load and the network'}")
    failing = (one for one in status.subscriptions if one.problem is not None)
    found += [f"{one.problem}: {one.error or 'check its load and the network'}" for one in failing]
    return found


def view_of(cluster: Monitored) -> dict[str, Any]:
    """Returns the response to a status request, as plain data."""
    status = cluster.status()
    # A process that has attached only to ask does not list itself.
    others = [one for one in status.instances if (one.role, one.name) != ("reader", f"reader-{os.getpid()}")]
    status = dataclasses.replace(status, instances=tuple(others))
    return {
        **dataclasses.asdict(status),
        "text": repr(status),
        "problems": problems_of(problem_of(cluster, status), status.discarded) + background_problems(status),
        "pid": os.getpid(),
        "events": [dataclasses.asdict(event) for event in cluster.events()[-EVENTS:]],
    }


def live_status(directory: str | os.PathLike[str], open_cluster: Callable[..., Any]) -> dict[str, Any] | None:
    """Returns the status of an exclusive or shared cluster, or ``None`` if it has no owner at the moment.

    ``open_cluster`` is ``au.open``. It is called only if an owner listens: a read-only open of a closed cluster would
    keep writers out.

    Raises:
        AuroraError: The owner does not respond.
    """
    view = fetch_status(directory)
    if view is not None or (pid := owner_pid(Path(directory))) is None:
        return view
    # The owner may close the cluster at any time.
    with contextlib.suppress(AlreadyOpen, OwnerUnavailable), open_cluster(directory, read_only=True) as db:
        if db._is_member:  # noqa: SLF001
            return {**json.loads(json.dumps(view_of(db), default=str)), "pid": pid}
    return None


@contextlib.contextmanager
def _connected(path: Path) -> Iterator[socket.socket]:
    with short_address(path) as address, socket.socket(socket.AF_UNIX) as caller:
        caller.settimeout(_PATIENCE_S)
        caller.connect(address)
        yield caller


def owner_pid(directory: Path) -> int | None:
    """Returns the process to which a reader would attach, if there is one."""
    try:
        with _connected(directory / _OWNER_SOCKET) as caller:
            credentials = caller.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
    except (FileNotFoundError, NotADirectoryError, ConnectionError):
        return None
    return int(_CREDENTIALS.unpack(credentials)[0])


def fetch_status(directory: str | os.PathLike[str]) -> dict[str, Any] | None:
    """Returns the status from the directory's owner, or ``None`` if no process has it open exclusively.

    Raises:
        AuroraError: The owner did not respond within five seconds.
    """
    answer = bytearray()
    try:
        with _connected(Path(directory, SOCKET)) as caller:
            while piece := caller.recv(_PIECE_BYTES):
                answer += piece
    except (FileNotFoundError, NotADirectoryError, ConnectionError):
        return None
    except TimeoutError as error:
        raise AuroraError(f"{directory}: the owning process did not respond within {_PATIENCE_S} s") from error
    # An owner that closes has nothing to tell any more.
    return dict(json.loads(answer)) if answer else None


class StatusServer:
    """Answers status requests until it is closed or its cluster is garbage collected."""

    def __init__(self, cluster: Monitored, directory: Path) -> None:
        self._cluster = weakref.ref(cluster)
        self._end = weakref.finalize(cluster, UnixServer(directory / SOCKET, self._answer).close)

    def close(self) -> None:
        """Stops the server."""
        self._end()

    def _answer(self, caller: socket.socket) -> None:
        caller.settimeout(_PATIENCE_S)
        with contextlib.suppress(AuroraError):
            caller.sendall(self._response())

    def _response(self) -> bytes:
        # The reference ends before the response is sent, so a slow client keeps no cluster open.
        cluster = self._cluster()
        return b"" if cluster is None else json.dumps(view_of(cluster), default=str).encode()
