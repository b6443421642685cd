"""Copies a cluster's events to the server's log."""

from __future__ import annotations

import datetime as dt
import logging
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from aurora_engine.api import Cluster
from aurora_engine.exceptions import AuroraError
from aurora_engine.status import Event

_log = logging.getLogger("aurora_engine.server")
_WATCH_S = 1.0
_ROUTINE = frozenset({
    "replica added", "replica removed", "node is back", "node responsive", "node repaired", "node moved", "node added",
    "node drain started", "node drain cancelled", "node drained", "node removed", "zone included", "etcd is back",
    "manifest is back", "copy moved", "copies returned", "group released", "group in use again", "WAL converted",
    "backup resumed", "restore drill", "fault started", "fault ended",
})  # fmt: skip
"""The events that an operator has asked for, or that end a fault. Any other is a warning, unless it was planned."""


def _level(event: Event) -> int:
    return logging.INFO if event.what in _ROUTINE or event.planned else logging.WARNING


class _EventLog:
    def __init__(self, db: Cluster, is_wanted: Callable[[Event], bool]) -> None:
        self._db = db
        self._is_wanted = is_wanted
        self._opened = dt.datetime.now(dt.UTC)
        self._written: set[Event] = set()
        self._goals: dict[str, int] = {}
        """For each node that has missed commits, the LSN that it must reach."""

    def write(self) -> None:
        events = list(filter(self._is_wanted, self._db.events()))
        for event in events:
            if event not in self._written:
                _log.log(_level(event), "%s: %s%s", event.kind, event.who, f" ({event.detail})" if event.detail else "")
                # A node that the open itself rebuilds has no event for its repair.
                is_rebuilt = event.what == "node lost" and event.time <= self._opened
                if is_rebuilt or event.what in ("node is back", "node replaced"):
                    self._goals[event.who] = self._db.vdl
        self._written = set(events)
        for node in self._db.status().nodes if self._goals else ():
            if node.path in self._goals and node.state == "healthy" and node.complete_to >= self._goals[node.path]:
                del self._goals[node.path]
                _log.info("node caught up: %s", node.path)


def log_events(db: Cluster, is_wanted: Callable[[Event], bool]) -> None:
    """Starts a thread that logs the events whenever this process owns the cluster, until that is closed."""

    def watch() -> None:
        events = _EventLog(db, is_wanted)
        while not db.closed:
            # During a failover there is nobody to ask.
            with suppress(AuroraError):
                if db._own_instance()[2]:  # noqa: SLF001 - made for the server
                    events.write()
            time.sleep(_WATCH_S)

    threading.Thread(target=watch, name="aurora-events", daemon=True).start()
