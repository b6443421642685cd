"""The writer of a distributed cluster, which waits as a standby while another process has that role."""

from __future__ import annotations

import logging
import time

from aurora_engine.cluster import Cluster
from aurora_engine.cluster.open import open as open_cluster
from aurora_engine.exceptions import AlreadyOpen, ClusterUnreachable, Fenced, QuorumLost
from aurora_engine.status import Event

_log = logging.getLogger("aurora_engine.server")
_RETRY_S = 0.2
_WATCH_S = 0.2


def become_writer(url: str, *, tls: str, lease_s: float | None, cache_bytes: int | None) -> Cluster:
    """Opens the cluster as soon as it has no other writer, and etcd and enough nodes answer."""
    logged = None
    while True:
        try:
            return open_cluster(url, tls=tls, lease=lease_s, cache_bytes=cache_bytes)
        except (AlreadyOpen, ClusterUnreachable, Fenced, QuorumLost) as error:
            if str(error) != logged:
                _log.warning("waiting as a standby: %s", logged := str(error))
        time.sleep(_RETRY_S)


class _EventLog:
    """Writes the cluster's events to the log, because no other process can open the cluster to read them."""

    def __init__(self, db: Cluster) -> None:
        self._db = db
        self._written: set[Event] = set()
        self._goals: dict[str, int] = {}
        """For each node that has missed commits, the LSN that it must reach."""

    def write(self) -> None:
        events = self._db.events()
        for event in events:
            if event not in self._written:
                _log.warning("%s: %s%s", event.kind, event.who, f" ({event.detail})" if event.detail else "")
                if event.what in ("node is back", "node replaced"):
                    self._goals[event.who] = self._db.vdl
        self._written = set(events)
        for node in self._db.status().nodes if self._goals else ():
            if node.path in self._goals and node.state == "healthy" and node.complete_to >= self._goals[node.path]:
                del self._goals[node.path]
                _log.warning("node caught up: %s", node.path)


def wait_until_replaced(db: Cluster) -> None:
    """Returns when this process can never commit again, as after another one has taken over."""
    events = _EventLog(db)
    while (state := db._status()["state"]) == "open":  # noqa: SLF001 - it is not converted to a Status
        events.write()
        time.sleep(_WATCH_S)
    _log.warning("no longer the writer: %s", state.removeprefix("failed: "))
