"""What a cluster stores about replication. The state is a table, so it changes atomically with the applied commits."""

from __future__ import annotations

import datetime as dt
import json
from collections.abc import Callable, Mapping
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
BINLOG_POSITION = "binlog position"
"""In place of ``POSITION`` if the source is a MySQL or MariaDB server."""
LINK_ERROR, APPLY_ERROR = "link error", "apply error"
REPLICAS = "replicas"
"""A JSON object with the region and the place of each of the cluster's own region replicas, by its id."""
PROMOTED = "promoted"
"""The source's position at the last promotion, and the position of the cluster's own log then."""
BINLOG_RESUMED = "binlog resumed"
"""Up to this position, the cluster's own binary log has substitutes for values that MySQL lacks."""
IDENTITY = "identity"
"""The cluster's id and its timeline. It is not stored."""
_OWNERS = {SOURCE: "source of", REPLICAS: "replicas of"}
"""A clone, a restore and a backtrack bring old rows back. These names say for which identity two of them were meant."""
FOLLOWING = (SOURCE, POSITION, BINLOG_POSITION, TIME, BEHIND_SINCE, LINK_ERROR, APPLY_ERROR)
"""The names that a promotion removes, besides ``READ_ONLY``."""

LAG_MAX = dt.timedelta(minutes=1)
"""How far a healthy replica may be behind its source."""

State = Mapping[str, str]


def _owner(name: str, identity: str) -> str:
    return identity if name == SOURCE else identity.partition(" ")[0]


def read(cluster: _engine.Cluster) -> State:
    """Returns the state. It reads no page of a cluster that never had any.

    A copy of a replica has no source, or it would apply again the very commits that it was made to escape.
    """
    state = _engine.replication_state(cluster)
    for name, owner in _OWNERS.items():
        if name in state and state.get(owner) != _owner(name, state[IDENTITY]):
            state[f"former {name}"] = state.pop(name)
    return state


def update(
    cluster: _engine.Cluster, changes: Mapping[str, str | None], expected: Mapping[str, str | None] | None = None
) -> bool:
    """Stores the changes if the state is as expected, and returns whether it was. ``None`` stands for no value."""
    stored = dict(changes)
    for name, owner in _OWNERS.items():
        if name in changes:
            if IDENTITY not in (state := read(cluster)):
                # The first change gives the cluster an identity.
                _engine.update_replication_state(cluster, [], [])
                state = read(cluster)
            stored[owner] = None if changes[name] is None else _owner(name, state[IDENTITY])
    return _engine.update_replication_state(cluster, list((expected or {}).items()), list(stored.items()))


@dataclass(frozen=True, slots=True)
class RegionReplica:
    """A region replica as its source knows it."""

    cluster: str
    """Its id, as in its own ``status()``."""
    region: str
    """Its region."""
    place: str
    """The directory in which it was created."""


def replicas_of(state: State) -> list[RegionReplica]:
    """The registered region replicas."""
    return [RegionReplica(cluster, *rest) for cluster, rest in json.loads(state.get(REPLICAS, "{}")).items()]


def update_replicas(cluster: _engine.Cluster, change: Callable[[list[RegionReplica]], list[RegionReplica]]) -> None:
    """Replaces the registered region replicas atomically."""
    while True:
        state = read(cluster)
        text = json.dumps({one.cluster: [one.region, one.place] for one in change(replicas_of(state))})
        if update(cluster, {REPLICAS: text}, {REPLICAS: state.get(REPLICAS, state.get(f"former {REPLICAS}"))}):
            return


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
    """Why it does not follow."""
    binlog_position: str | None = None
    """In place of ``position`` for a MySQL or MariaDB source: the applied GTID set, or a file and an offset."""

    @property
    def problem(self) -> str | None:
        """Why the replica needs attention: it has stopped following, or is more than a minute behind."""
        if self.error is not None and self.state in ("stopped", "idle"):
            return "the replica does not follow its source"
        if self.lag is not None and self.lag > LAG_MAX:
            return f"the replica lacks its source's commits of the last {self.lag.total_seconds():,.0f} s"
        return None

    def __str__(self) -> str:
        if self.source is None:
            return f"read-only, with no source{'' if self.error is None else f': {self.error}'}"
        lag = "" if self.lag is None else f", {self.lag.total_seconds():.3f} s behind"
        error = "" if self.error is None else f": {self.error}"
        position = self.position if self.binlog_position is None else self.binlog_position
        return f"replica of {self.source}, {self.state} at position {position}{lag}{error}"


def status_of(state: State, *, is_running: bool) -> ReplicationStatus | None:
    """Returns the status, or ``None`` for a writable cluster."""
    if READ_ONLY not in state:
        return None
    kind: Literal["following", "disconnected", "stopped", "idle"] = "idle"
    lag, error = None, state.get(APPLY_ERROR) or state.get(LINK_ERROR)
    if former := state.get(f"former {SOURCE}"):
        error = f"it was copied or backtracked while it followed {former}; call follow() or promote()"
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
        error,
        state.get(BINLOG_POSITION),
    )
