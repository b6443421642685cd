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
POSTGRES = "postgres"
"""In place of ``SOURCE`` if the cluster mirrors a PostgreSQL database: the subscription's OID and slot, and the URL."""
IDENTITY = "identity"
"""The cluster's id and its timeline. It is not stored."""
_OWNERS = {SOURCE: "source of", REPLICAS: "replicas of"}
"""A clone, a restore and a backtrack bring old rows back. These names say for which identity two of them were meant."""
FOLLOWING = (SOURCE, POSTGRES, POSITION, BINLOG_POSITION, TIME, BEHIND_SINCE, LINK_ERROR, APPLY_ERROR)
"""The names that a promotion removes, besides ``READ_ONLY``."""

# A subscription has entries of its own, with the names of the progress and the errors above, and with these.
RUN = "run"
"""Present while it is enabled. Each change of its definition gives it a new text."""
_HOME = "home"
"""The identity of the cluster that its slot belongs to."""
TABLES = "tables"
"""For each table its id, and the position of its copy or ``i`` if it waits for one."""
PROCESS, APPLY_ERRORS, COPY_ERRORS = "process", "apply errors", "copy errors"
RETAINED = "retained"
"""The bytes of log that a mirror's source keeps for it."""
HOLD, HOLD_END = "hold", "hold end"
"""The position at which a comparison holds a mirror, and until when."""
LACKS = "lacks"
"""What a mirror cannot hold of its source."""
PHASE, STARTING, STARTING_IN_NEW, ENDING = "phase", "starting", "starting in a new database", "ending"
"""Present while a mirror gets its first copy, and while it is promoted."""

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


def parse_lsn(text: str) -> int:
    """Reads a position of PostgreSQL's log, like ``16/B374D848``."""
    high, _, low = text.partition("/")
    return int(high, 16) << 32 | int(low, 16)


def lsn_text(lsn: int) -> str:
    """The reverse of ``parse_lsn``."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFF_FFFF:X}"


def subscription_name(oid: int, name: str) -> str:
    """The name in the state of an entry of a subscription."""
    return f"subscription {oid} {name}"


def subscription_names(state: State, oid: int) -> list[str]:
    """The names in the state of all entries that a subscription has."""
    return [name for name in state if name.startswith(subscription_name(oid, ""))]


def subscription_oids(state: State) -> set[int]:
    """The subscriptions that have entries."""
    return {int(name.split(" ")[1]) for name in state if name.startswith("subscription ")}


def of_subscription(state: State, oid: int) -> State:
    """The entries of a subscription. In a copy of its cluster it must not run, and consume the original's slot."""
    prefix = subscription_name(oid, "")
    entries = {name.removeprefix(prefix): text for name, text in state.items() if name.startswith(prefix)}
    if entries.get(_HOME) != state.get(IDENTITY):
        entries.pop(RUN, None)
        entries[APPLY_ERROR] = "the cluster was copied or backtracked, so the slot may have another reader"
    return entries


def owns_slot(state: State, oid: int) -> bool:
    """Whether the slot of a subscription is this cluster's, if perhaps from before a backtrack."""
    return _owner(REPLICAS, state.get(subscription_name(oid, _HOME), "")) == _owner(REPLICAS, state[IDENTITY])


def mirror_of(state: State) -> int | None:
    """The OID of the subscription by which the cluster mirrors a PostgreSQL database."""
    return int(state[POSTGRES].partition(" ")[0]) if POSTGRES in state else None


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
    wal_position: str | None = None
    """In place of ``position`` for a PostgreSQL source: the LSN before which every commit is applied."""
    retained_bytes: int | None = None
    """How much of its log a PostgreSQL source keeps for this cluster, as of the last contact."""

    @property
    def problem(self) -> str | None:
        """Why the replica needs attention: it has stopped following, or is more than a minute behind."""
        if self.error is not None and self.state in ("stopped", "idle"):
            return "the replica does not follow its source"
        if self.error is not None and self.state == "following":
            return "the replica lacks a part of its source"
        if self.lag is not None and self.lag > LAG_MAX:
            return f"the replica lacks its source's commits of the last {self.lag.total_seconds():,.0f} s"
        return None

    def __str__(self) -> str:
        if self.source is None:
            return f"read-only, with no source{'' if self.error is None else f': {self.error}'}"
        lag = "" if self.lag is None else f", {self.lag.total_seconds():.3f} s behind"
        error = "" if self.error is None else f": {self.error}"
        position = self.wal_position or (self.position if self.binlog_position is None else self.binlog_position)
        retained = "" if self.retained_bytes is None else f", {self.retained_bytes / 1e6:,.1f} MB of WAL retained there"
        return f"replica of {self.source}, {self.state} at position {position}{lag}{retained}{error}"


def _lag(entries: State) -> dt.timedelta:
    waited = (
        dt.datetime.now(dt.UTC) - time_of(int(entries[BEHIND_SINCE])) if BEHIND_SINCE in entries else dt.timedelta()
    )
    return max(dt.timedelta(), waited)


def _activity(entries: State) -> Literal["following", "disconnected", "stopped"]:
    return "stopped" if APPLY_ERROR in entries else "disconnected" if LINK_ERROR in entries else "following"


def status_of(state: State, *, is_running: bool) -> ReplicationStatus | None:
    """Returns the status, or ``None`` for a writable cluster."""
    if READ_ONLY not in state:
        return None
    if (oid := mirror_of(state)) is not None:
        return _status_of_mirror(state[POSTGRES].rpartition(" ")[2], of_subscription(state, oid), is_running=is_running)
    error, is_running = state.get(APPLY_ERROR) or state.get(LINK_ERROR), is_running and SOURCE in state
    if former := state.get(f"former {SOURCE}"):
        error = f"it was copied or backtracked while it followed {former}; call follow() or promote()"
    return ReplicationStatus(
        _activity(state) if is_running else "idle",
        state.get(SOURCE),
        int(state[POSITION]) if POSITION in state else None,
        time_of(int(state[TIME])) if TIME in state else None,
        _lag(state) if is_running else None,
        error,
        state.get(BINLOG_POSITION),
    )


def _status_of_mirror(source: str, entries: State, *, is_running: bool) -> ReplicationStatus:
    error, is_running = entries.get(APPLY_ERROR) or entries.get(LINK_ERROR), is_running and RUN in entries
    if entries.get(PHASE) == ENDING:
        error = "its promotion has not finished; call promote() again"
    elif PHASE in entries:
        error = "its first copy has not finished; if that was interrupted, call follow_postgres() again"
    return ReplicationStatus(
        _activity(entries) if is_running else "idle",
        source,
        None,
        time_of(int(entries[TIME])) if TIME in entries else None,
        _lag(entries) if is_running else None,
        error or entries.get(LACKS),
        wal_position=entries.get(POSITION),
        retained_bytes=int(entries[RETAINED]) if RETAINED in entries else None,
    )


@dataclass(frozen=True, slots=True)
class SubscriptionStatus:
    """How a subscription follows its source."""

    database: str
    """The database that it belongs to."""
    name: str
    """Its name."""
    state: Literal["copying", "following", "disconnected", "stopped", "disabled"]
    """``disconnected`` while the source cannot be reached, and ``stopped`` at a table or a commit that cannot be
    applied. Both are retried."""
    position: str | None
    """The source's LSN before which every commit is applied."""
    lag: dt.timedelta | None
    """The age of the oldest commit that may be missing, or ``None`` while it is disabled."""
    error: str | None
    """Why it does not follow."""

    @property
    def problem(self) -> str | None:
        """Why it needs attention: it has stopped, or is more than a minute behind."""
        if self.state == "stopped":
            return f"subscription {self.name} does not follow its source"
        if self.lag is not None and self.lag > LAG_MAX:
            return f"subscription {self.name} lacks its source's commits of the last {self.lag.total_seconds():,.0f} s"
        return None

    def __str__(self) -> str:
        error = "" if self.error is None else f": {self.error}"
        return f"{self.name} in {self.database}, {self.state} at position {self.position}{error}"


def subscription_status(
    state: State, oid: int, name: tuple[str, str], unstored_error: str | None
) -> SubscriptionStatus:
    """Returns the status of the subscription that has a database and a name."""
    entries = {**of_subscription(state, oid), **({APPLY_ERROR: unstored_error} if unstored_error else {})}
    error, position = entries.get(APPLY_ERROR) or entries.get(LINK_ERROR), entries.get(POSITION)
    if RUN not in entries:
        return SubscriptionStatus(*name, "disabled", position, None, error)
    # A table that was copied at a later position has rows that the others still lack.
    copied_at = [item.partition("=")[2] for item in entries.get(TABLES, "").split()]
    is_copying = error is None and any(at == "i" or parse_lsn(at) > parse_lsn(position or "0/0") for at in copied_at)
    return SubscriptionStatus(*name, "copying" if is_copying else _activity(entries), position, _lag(entries), error)
