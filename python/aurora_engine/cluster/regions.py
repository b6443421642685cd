"""The methods of ``Cluster`` that create region replicas, follow a source, and switch between the two roles."""

from __future__ import annotations

import datetime as dt
import math
import os
import shutil
import time
import uuid
from contextlib import AbstractContextManager, closing, nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from typing import Self

from aurora_engine import _engine
from aurora_engine._util.arguments import check_flag, check_number, cluster_place, invalid_option, path_of, seconds_of
from aurora_engine._util.urls import is_url
from aurora_engine.audit import changing_cluster
from aurora_engine.change_log import POSITION_MAX
from aurora_engine.cluster.change_log import ChangeLogging
from aurora_engine.cluster.upgrade import upgrade_catalog
from aurora_engine.exceptions import (
    AlreadyOpen,
    AuroraError,
    ChangeLogOff,
    ChangeLogRewound,
    InvalidOption,
    RegionMismatch,
    ReplicaLag,
    ReplicationStopped,
    Retryable,
    WriteConflict,
)
from aurora_engine.replication import state
from aurora_engine.replication.follower import Follower
from aurora_engine.replication.links import Link, LinkError, source_of
from aurora_engine.replication.state import RegionReplica, ReplicationStatus
from aurora_engine.status.server import owner_pid

REGION_REPLICAS_MAX = 5
BATCH = 1024
"""The most source commits in one transaction of a catch-up."""
_IS_REPLICA = "it is a region replica; write to its source, or promote() it"
_IS_DEMOTED = "it was demoted; write to the cluster that replaced it, or promote() it"
_POLL_S = 0.005


class Regions(ChangeLogging):
    """The region replicas of ``Cluster``, and its own life as one."""

    _follower: Follower | None = None

    def _start_following(self, *, is_named: bool = False, only_as_owner: bool = False) -> None:
        self._stop_following()
        # A named instance is a server, whose cluster another process may turn into a replica at any time.
        stored = state.read(self)
        if state.SOURCE in stored or (self._is_member and (is_named or state.IDENTITY in stored)):
            self._follower = Follower(self, only_as_owner=only_as_owner)

    def _stop_following(self) -> None:
        follower, self._follower = self._follower, None
        if follower is not None:
            follower.stop()

    @property
    def _region(self) -> str:
        return str(self._status()["region"])

    @property
    def _id(self) -> str:
        return str(self._status()["cluster"])

    def _directory(self) -> str:
        if self.path is None:
            message = "a cluster in memory cannot have a region replica; open it in a directory"
            raise InvalidOption(message, option="memory", expected="a cluster in a directory", got="one in memory")
        if is_url(self.path):
            message = "a replica follows a distributed cluster at its server's postgresql:// URL; pass that as source"
            raise InvalidOption(message, option="source", expected="a postgresql:// URL", got=self.path)
        return source_of(self.path)

    def replication(self) -> ReplicationStatus | None:
        """Returns how this cluster follows its source, or ``None`` if it is writable. ``status()`` has it too."""
        stored, follower = dict(state.read(self)), self._follower
        if follower is not None and follower.unstored_error is not None:
            stored[state.APPLY_ERROR] = follower.unstored_error
        return state.status_of(stored, is_running=self._follows_here() or self._is_member)

    def _follows_here(self) -> bool:
        return self._follower is not None

    def region_replicas(self) -> list[RegionReplica]:
        """Returns the region replicas of this cluster."""
        return state.replicas_of(state.read(self))

    def _register(self, key: str, replica: RegionReplica | None) -> None:
        """Replaces the entry with an id."""

        def change(replicas: list[RegionReplica]) -> list[RegionReplica]:
            others = [one for one in replicas if one.cluster != key]
            if replica is not None and len(others) >= REGION_REPLICAS_MAX:
                message = f"the cluster has {REGION_REPLICAS_MAX} region replicas; free one with forget_region_replica"
                raise InvalidOption(message, option="place", expected="at most 5 region replicas", got="a sixth")
            return others if replica is None else [*others, replica]

        state.update_replicas(self, change)

    def create_region_replica(
        self,
        place: str | os.PathLike[str],
        *,
        region: str,
        source: str | None = None,
        private: bool = True,
        tls: str | os.PathLike[str] | None = None,
    ) -> Self:
        """Creates a read-only cluster in another region that follows this one, and returns it open.

        It switches the change log on, and copies a snapshot while this cluster takes writes. The replica follows
        whenever a process has it open. If it stays closed for longer than the log's retention, create it again.

        Args:
            place: A new or empty directory, or the ``aurora://`` URL of a cluster that has only empty nodes so far.
            region: The replica's region.
            source: The ``postgresql://`` URL at which the replica reaches this cluster's server. By default it reads
                through the process that has this cluster's directory open, which must be on the same machine. A
                distributed cluster has no default. Except on loopback, ``sslmode`` defaults to ``verify-full``.
            private: Let only this user read the replica. If false, the umask decides.
            tls: For a URL as ``place``, as in ``clone``.

        Raises:
            RegionMismatch: ``region`` is this cluster's own.
            InvalidOption: The cluster is in memory, or already has five region replicas.
            NotACluster: The directory is not empty.
        """
        link = self._directory() if source is None or self.path is None else source_of(source)
        where, remote = cluster_place(path_of("place", place), self._tls if tls is None and is_url(place) else tls)
        directory = Path(where or "").absolute()
        check_flag("private", private)
        if not isinstance(region, str) or not region.strip():
            raise invalid_option("region", "a name", repr(region))
        if region.strip().casefold() == self._region.strip().casefold():
            message = f"a region replica must be in another region than its source's, {self._region!r}"
            raise RegionMismatch(message, expected=f"a region other than {self._region}", got=region)
        # The entry holds a place among the five until the replica has its id.
        entry = RegionReplica(uuid.uuid4().hex, region, str(where if remote else directory))
        existed = directory.exists()
        self._register(entry.cluster, entry)
        replica = None
        try:
            self.enable_change_log()
            replica = type(self)(entry.place, remote=remote, private=private, region=region, clone_of=self)
            replica._become_replica(link)  # noqa: SLF001
            self._register(entry.cluster, replace(entry, cluster=replica._id))  # noqa: SLF001
        except BaseException as error:
            if replica is not None:
                replica.close()
            if replica is not None and remote is not None:
                error.add_note(
                    f"A copy remains at {entry.place}. Repeat the call with a new cluster name and empty nodes."
                )
            if replica is not None and remote is None:
                shutil.rmtree(directory, ignore_errors=True)
                if existed:
                    directory.mkdir(exist_ok=True)
            self._register(entry.cluster, None)
            raise
        return replica

    def _become_replica(self, source: str) -> None:
        """Turns a new clone into a replica. Its copy of the log ends with the last commit that it has."""
        log = self.change_log()
        if log is None:
            raise ChangeLogOff("the change log was switched off while the replica was created; create it again")
        changes = dict.fromkeys((*state.FOLLOWING, state.REPLICAS, state.PROMOTED)) | {
            state.READ_ONLY: _IS_REPLICA,
            state.SOURCE: source,
            state.POSITION: str(log.position),
            state.TIME: str(round(log.time.timestamp() * 1e6)),
        }
        state.update(self, changes)
        self.disable_change_log()
        self._start_following()

    def forget_region_replica(self, replica: RegionReplica | str) -> None:
        """Frees the place of a region replica that was promoted or deleted. It takes the replica's entry or its id."""
        key = replica.cluster if isinstance(replica, RegionReplica) else replica
        if key not in (known := [one.cluster for one in self.region_replicas()]):
            raise invalid_option("replica", f"one of the region replicas {known}", repr(key))
        self._register(key, None)

    def wait_for_replication(self, position: int, *, timeout: dt.timedelta | float | None = None) -> None:
        """Waits until this replica has applied the commit at a position of its source's change log.

        Raises:
            ReplicationStopped: It has stopped at an earlier commit.
            ReplicaLag: It did not get there in time.
        """
        check_number("position", position, 0, POSITION_MAX)
        deadline = time.monotonic() + seconds_of("timeout", timeout)
        while (applied := (status := self._replica_status()).position or 0) < position:
            if status.state in ("stopped", "idle"):
                raise ReplicationStopped(f"the replica cannot advance ({status})", position=applied)
            if time.monotonic() >= deadline:
                message = f"timed out before position {position} ({status}); retry with a longer timeout"
                raise ReplicaLag(message, instance=self._region, expected=position, got=applied)
            time.sleep(_POLL_S)
        # The positions of an abandoned timeline may be higher than the source's.
        if applied > position and status.state == "stopped" and ChangeLogRewound.__name__ in (status.error or ""):
            message = f"the replica has left its source's timeline ({status}); create the replica again"
            raise ReplicationStopped(message, position=applied)

    def _replica_status(self) -> ReplicationStatus:
        status = self.replication()
        if status is None:
            message = "the cluster is writable, and follows no source; call this on a region replica"
            raise InvalidOption(message, option="cluster", expected="a region replica", got="a writable cluster")
        return status

    def promote(
        self,
        *,
        at: int | None = None,
        allow_inexact_keys: bool = False,
        catch_up: bool = True,
        fence_source: bool = False,
    ) -> int | None:
        """Applies the rest of the source's log, and makes this read-only cluster writable. Returns the last position.

        By default it does not stop the source, whose later commits never arrive. To lose nothing, use ``switch_over``
        or ``fence_source``, or stop the source's writers. A mirror of PostgreSQL refuses while it sees writes there.

        Args:
            at: Promote it only if it has applied exactly this position. It then applies nothing more.
            allow_inexact_keys: Promote a replica of MySQL even if a row spells its foreign key differently from its
                parent, such as ``'a'`` for ``'A'``. A rewrite of its table fails until you correct it.
            catch_up: If false, it does not ask the source, and loses the commits that it has not applied.
            fence_source: For a mirror of PostgreSQL: first make the source's tables refuse all writes. They go on
                refusing them until you run the statement that their error names.

        Raises:
            ReplicationStopped: It cannot catch up, is at another position than ``at``, or has such a row.
        """
        check_flag("catch_up", catch_up)
        if fence_source:
            message = "only a mirror of PostgreSQL can fence its source; for a region replica, use switch_over"
            raise InvalidOption(message, option="fence_source", expected="False", got=fence_source)
        self._replica_status()
        # That rolls back a long transaction, whose lock the promotion would wait for.
        self._stop_following()
        try:
            if catch_up and at is None and state.SOURCE in state.read(self):
                self._catch_up_to_promote()
            with changing_cluster(self, "failover", "promote cluster"):
                position = self._end_replication(at, allow_inexact_keys=allow_inexact_keys)
            upgrade_catalog(self)
            return position
        finally:
            self._start_following(only_as_owner=True)

    def _catch_up_to_promote(self) -> None:
        try:
            with self._keeping_open(self._replica_status().source or ""):
                while not self._apply_to_end(math.inf):
                    time.sleep(_POLL_S)
        except (LinkError, AuroraError) as error:
            message = (
                f"the replica cannot catch up with its source, so it was not promoted: {error}; to promote it and lose "
                "the commits that it lacks, pass catch_up=False (--no-catch-up)"
            )
            raise ReplicationStopped(message, position=self._replica_status().position) from error

    def _apply_to_end(self, deadline: float) -> bool:
        """Applies the source's log. Returns false if the end was not reached, and another attempt may succeed."""
        stored = state.read(self)
        if (source := stored.get(state.SOURCE)) is None:
            return True
        try:
            with closing(Link(source)) as link:
                applier = _engine.Applier(self, link.fetch, int(stored[state.POSITION]), [(state.SOURCE, source)])
                while applier.apply(BATCH, 0) and state.BEHIND_SINCE in state.read(self):
                    if time.monotonic() >= deadline:
                        return False
        except Retryable as error:
            if isinstance(error, WriteConflict):
                raise
            # Another process of the cluster follows too, or its writer has changed.
            return False
        return True

    def _keeping_open(self, source: str) -> AbstractContextManager[object]:
        """Opens a source's directory that no process has open, because its log is read through such a process."""
        if "://" not in source and owner_pid(Path(source)) is None:
            with suppress(AlreadyOpen):
                return closing(type(self)(source, create=False))
        return nullcontext()

    def _end_replication(self, at: int | None, *, allow_inexact_keys: bool) -> int | None:  # noqa: ARG002 - for MySQL
        while True:
            position, log = state.read(self).get(state.POSITION), self.change_log()
            applied = None if position is None else int(position)
            if at not in (None, applied):
                message = f"the replica has applied position {applied}, not {at}, so it differs from its source"
                raise ReplicationStopped(message, position=applied)
            changes: dict[str, str | None] = dict.fromkeys((state.READ_ONLY, *state.FOLLOWING))
            changes[state.PROMOTED] = None if log is None else f"{applied} {log.position}"
            if state.update(self, changes, {state.POSITION: position}):
                return applied

    def demote(self) -> int:
        """Makes this cluster read-only, and returns the position of its last commit. ``promote`` undoes it.

        Transactions that are still open fail with ``ReadOnlyCluster`` when they commit.
        """
        self.enable_change_log()
        with changing_cluster(self, "failover", "demote cluster"):
            if not state.update(self, {state.READ_ONLY: _IS_DEMOTED}, {state.SOURCE: None}):
                message = f"the cluster is already read-only ({self.replication()})"
                raise InvalidOption(message, option="cluster", expected="a writable cluster", got="a region replica")
        return self.enable_change_log().position

    def follow(self, source: str | os.PathLike[str], *, after: int | None = None) -> None:
        """Sets the source of a read-only cluster: a directory on this machine, or a server's ``postgresql://`` URL.

        Args:
            source: Where the source is from now on.
            after: The source's position at which its data was equal to this cluster's. A replica that only reaches
                its source in another way keeps its position.
        """
        changes: dict[str, str | None] = dict.fromkeys((state.LINK_ERROR, state.APPLY_ERROR, state.BINLOG_POSITION))
        changes |= {state.READ_ONLY: _IS_REPLICA, state.SOURCE: source_of(source)}
        if after is not None:
            check_number("after", after, 0, POSITION_MAX)
            changes |= {state.POSITION: str(after), state.TIME: None, state.BEHIND_SINCE: None}
        while True:
            if self._replica_status().position is None and after is None:
                raise invalid_option("after", "the position in the source's change log to start from", "none")
            if state.update(self, changes, {state.READ_ONLY: state.read(self).get(state.READ_ONLY, "")}):
                break
        self._start_following()

    def switch_over(
        self, replica: Regions, *, timeout: dt.timedelta | float | None = 60, source: str | None = None
    ) -> None:
        """Exchanges the roles of this cluster and one of its region replicas, and loses no commit.

        Writes fail from when this cluster becomes read-only until the replica has caught up. If that takes longer than
        ``timeout``, this cluster becomes writable again. After a crash in the middle, call it again.

        ``source`` is the ``postgresql://`` URL of the replica's server, at which this cluster follows it afterwards.
        It defaults to the replica's directory, so a distributed replica needs it.
        """
        own = self.path if is_url(self.path) else self._directory()
        other, log = replica._directory() if source is None else source_of(source), self.change_log()
        if replica._id not in [one.cluster for one in self.region_replicas()]:
            is_reversed = self._id in [one.cluster for one in replica.region_replicas()]
            message = f"{replica.path} is not a region replica of this cluster"
            if is_reversed:
                message += ", but its source; the roles are exchanged already"
            raise InvalidOption(
                message, option="replica", expected="a region replica of this cluster", got=replica.path
            )
        if log is None:
            raise ChangeLogOff("the change log was switched off, so the replica cannot catch up; create it again")
        if replica.replication() is not None:
            # Its backlog is applied while this cluster still takes writes.
            replica.wait_for_replication(log.position, timeout=timeout)
            replica.enable_change_log(log.retention)
            last = self.demote()
            try:
                replica.wait_for_replication(last, timeout=timeout)
                replica.promote(at=last)
            except (ReplicaLag, ReplicationStopped):
                self.promote()
                raise
        source_position, _, start = state.read(replica).get(state.PROMOTED, "").partition(" ")
        if self.replication() is None or source_position != str(self.enable_change_log().position):
            message = f"{replica.path} was promoted separately; create the replica again"
            expected = "a region replica that was not promoted on its own"
            raise InvalidOption(message, option="replica", expected=expected, got=replica.path)
        self.follow(other, after=int(start))
        replica._register(self._id, RegionReplica(self._id, self._region, own))
        self._register(replica._id, None)
