"""The writer of a distributed cluster, which waits as a standby while another process has that role."""

from __future__ import annotations

import logging
import time

from aurora_engine.cluster import Cluster
from aurora_engine.cluster.open import open as open_cluster
from aurora_engine.exceptions import AlreadyOpen, ClusterUnreachable, Fenced, QuorumLost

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


def wait_until_replaced(db: Cluster) -> None:
    """Returns when this process can never commit again, as after another one has taken over."""
    while (state := db._status()["state"]) == "open":  # noqa: SLF001 - the full status is not needed
        time.sleep(_WATCH_S)
    _log.warning("no longer the writer: %s", state.removeprefix("failed: "))
