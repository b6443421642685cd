"""Reports a backup that does not work: a warning at open and close, and log records in between."""

from __future__ import annotations

import inspect
import logging
import os
import threading
import warnings
import weakref
from typing import Any, Protocol

from aurora_engine._util.text import printable
from aurora_engine.backup import BackupStatus
from aurora_engine.exceptions import AuroraError, BackupWarning, ClusterClosed, OwnerUnavailable

_LOG = logging.getLogger("aurora_engine.backup")
_POLL_S = 0.5
_FAULTY_STATES = ("failing", "refused", "paused")


class _BackedUp(Protocol):
    def _backup_status(self) -> dict[str, Any] | None: ...


class Alerts:
    """Watches the backup of a cluster from its open to its close."""

    def __init__(self, cluster: _BackedUp) -> None:
        self._cluster = weakref.ref(cluster)
        self._stop = threading.Event()
        self._pid = os.getpid()

    def start(self, *, answered: bool) -> None:
        """Warns if the backup has not started well, and logs every later change of its health."""
        status = self._status()
        if status is None:
            return
        fault = _fault(status)
        if fault is None and not answered:
            fault = f"the backup at {status.url} has not answered yet; check the location and the network"
        if fault is not None:
            warn(fault)
        threading.Thread(target=self._watch, args=(status.state,), name="aurora-backup-log", daemon=True).start()

    def stop(self) -> None:
        """Ends the logging."""
        if os.getpid() == self._pid:
            self._stop.set()

    def warn_after_close(self) -> None:
        """Warns if the backup of the closed cluster is faulty or lacks commits."""
        # A forked child has closed nothing.
        try:
            status = self._status() if os.getpid() == self._pid else None
        except ClusterClosed:
            # The backup of a shared cluster continues with its next owner.
            return
        if status is None:
            return
        fault = _fault(status)
        if fault is None and status.lag_s > 0:
            fault = (
                f"the cluster closed before its latest commits reached the backup at {status.url};"
                " reopen it and call backup_now()"
            )
        if fault is not None:
            warn(fault)

    def _status(self) -> BackupStatus | None:
        cluster = self._cluster()
        raw = None if cluster is None else cluster._backup_status()  # noqa: SLF001 - made for this
        return None if raw is None else BackupStatus(**raw)

    def _watch(self, state: str) -> None:
        while not self._stop.wait(_POLL_S):
            try:
                status = self._status()
            except OwnerUnavailable:
                continue
            except AuroraError:
                return
            if status is None:
                return
            if status.state != state and (fault := _fault(status)) is not None:
                _LOG.warning(printable(fault))
            elif status.state == "running" and state in _FAULTY_STATES:
                _LOG.info("the backup at %s has resumed", printable(status.url))
            state = status.state


def warn(message: str) -> None:
    """Logs a message, and issues it as a ``BackupWarning`` at the caller's line."""
    message = printable(message)
    _LOG.warning(message)
    level, frame = 1, inspect.currentframe()
    while frame is not None and frame.f_globals.get("__name__", "").startswith("aurora_engine."):
        level, frame = level + 1, frame.f_back
    warnings.warn(message, BackupWarning, stacklevel=level)


def _fault(status: BackupStatus) -> str | None:
    if status.state not in _FAULTY_STATES:
        return None
    return f"the backup at {status.url} is {status.state}: {status.last_error}"
