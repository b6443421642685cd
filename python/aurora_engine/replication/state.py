"""What a cluster stores about replication. The state is a table, so it changes atomically with the applied commits."""

from __future__ import annotations

import datetime as dt
import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from aurora_engine import _engine
from aurora_engine.change_log import time_of

READ_ONLY = "read only"
"""Its text ends the error of a write. The engine reads this name."""
SOURCE = "source"
"""The directory or URL that the cluster follows."""
POSITION, TIME, BEHIND_SINCE = "position", "time", "behind since"
"""The last applied commit, its time, and about the time of the oldest one that waits. The applier writes these."""
LINK_ERROR, APPLY_ERROR = "link error", "apply error"
REPLICAS = "replicas"
"""A JSON object with the region of each of the cluster's own region replicas, by directory."""
FOLLOWING = (SOURCE, POSITION, TIME, BEHIND_SINCE, LINK_ERROR, APPLY_ERROR)
"""The names that a promotion removes, besides ``READ_ONLY``."""

State = Mapping[str, str]


def read(cluster: _engine.Cluster) -> State:
    """Returns the state. It reads no page of a cluster that never had any."""
    return _engine.replication_state(cluster)


def update(
    cluster: _engine.Cluster, changes: Mapping[str, str | None], expected: Mapping[str, str | None] | None = None
) -> bool:
    """Stores the changes if the state is as expected, and returns whether it was. ``None`` stands for no value."""
    return _engine.update_replication_state(cluster, list((expected or {}).items()), list(changes.items()))


def replicas_of(state: State) -> dict[str, str]:
    """The regions of the registered region replicas, by directory."""
    found: dict[str, str] = json.loads(state.get(REPLICAS, "{}"))
    return found


@dataclass(frozen=True, slots=True)
class ReplicationStatus:
    """How a read-only cluster follows its source."""

    state: Literal["following", "disconnected", "stopped", "idle"]
    """``disconnected`` while the source cannot be reached, and ``stopped`` at a commit that cannot be applied. Both are
    retried. An ``idle`` cluster has no source, or no process has it open for writing."""
    source: str | None
    """The source's directory or URL."""
    position: int | None
    """The position of the last applied commit in the source's change log."""
    time: dt.datetime | None
    """When the source made that commit."""
    lag: dt.timedelta | None
    """The age of the oldest commit that may be missing, or ``None`` while the cluster is idle."""
    error: str | None
    """Why it is disconnected or stopped."""

    def __str__(self) -> str:
        if self.source is None:
            return "read-only, with no source"
        lag = "" if self.lag is None else f", {self.lag.total_seconds():.3f} s behind"
        error = "" if self.error is None else f": {self.error}"
        return f"of {self.source}, {self.state} at position {self.position}{lag}{error}"


def status_of(state: State, *, is_running: bool) -> ReplicationStatus | None:
    """Returns the status, or ``None`` for a writable cluster."""
    if READ_ONLY not in state:
        return None
    kind: Literal["following", "disconnected", "stopped", "idle"] = "idle"
    lag = None
    if SOURCE in state and is_running:
        kind = "stopped" if APPLY_ERROR in state else "disconnected" if LINK_ERROR in state else "following"
        lag = dt.timedelta()
        if BEHIND_SINCE in state:
            lag = max(lag, dt.datetime.now(dt.UTC) - time_of(int(state[BEHIND_SINCE])))
    return ReplicationStatus(
        kind,
        state.get(SOURCE),
        int(state[POSITION]) if POSITION in state else None,
        time_of(int(state[TIME])) if TIME in state else None,
        lag,
        state.get(APPLY_ERROR) or state.get(LINK_ERROR),
    )
