"""Time travel: backtrack, snapshots, clones, and row changes between two points in time."""

from __future__ import annotations

import contextlib
import datetime as dt
import os
from typing import TYPE_CHECKING, Any, Self

from aurora_engine import _engine
from aurora_engine._util.arguments import MIB, check_flag, check_path_or_memory, cluster_place, invalid_option
from aurora_engine._util.urls import is_url
from aurora_engine.backup import Key, key_of, status_of
from aurora_engine.backup.digest import digests
from aurora_engine.cluster.tables import table_name
from aurora_engine.cluster.upgrade import upgrade_catalog
from aurora_engine.exceptions import InvalidOption
from aurora_engine.history import (
    Backtrack,
    BacktrackWindow,
    Changes,
    Moment,
    Snapshot,
    backtrack_of,
    changes_between,
    plain,
    window_of,
)


class TimeTravel(_engine.Cluster):
    """The methods of ``Cluster`` that keep past states and return to them."""

    if TYPE_CHECKING:

        def _watch_subscriptions(self) -> None: ...

    def backtrack(self, to: Moment | None = None, *, use_earliest: bool = False) -> Backtrack:
        """Rewinds the whole cluster in place to a point in time. The time taken does not depend on how much is undone.

        The abandoned timeline is kept for the backtrack window, so you can go forward again by backtracking to a point
        on it. A datetime refers to the timeline that was active at that time. Commits in flight become durable first.
        Open transactions raise ``HistoryChanged``, which ``run`` retries.

        Roles and their passwords stay as they are, and so does whether the cluster is a replica. Grants are rewound.

        Args:
            to: A commit, an LSN, a timezone-aware datetime, a snapshot or a snapshot name. The target is the newest
                commit at or before it.
            use_earliest: Go to the earliest available point if ``to`` is older than that, or is omitted.

        Raises:
            OutsideWindow: The target is in the future or before the window. The message gives the limits.
            UnknownSnapshot: No snapshot has this name.
            QuorumLost: The target is on an abandoned timeline, and in some protection group every full copy that had it
                is unreachable, or was lost before a repair had copied it.
        """
        if to is None:
            if not use_earliest:
                expected = "a point in time, or use_earliest=True"
                message = f"backtrack: no target was given; pass {expected}"
                raise InvalidOption(message, option="to", expected=expected, got="neither")
            to = 0
        done = backtrack_of(self._status()["cluster"], self._backtrack(plain(to), use_earliest))
        upgrade_catalog(self)
        return done

    @property
    def backtrack_window(self) -> BacktrackWindow:
        """The target and the actual reach of ``backtrack``."""
        return window_of(self._window())

    def set_backtrack_window(self, window: dt.timedelta) -> None:
        """Sets the target backtrack window, from 0 to 72 hours. The setting is stored with the cluster."""
        if not isinstance(window, dt.timedelta):
            raise invalid_option("window", "a datetime.timedelta", window)
        self._set_window(window.total_seconds())

    def snapshot(self, name: str, *, proof: bool = False) -> Snapshot:
        """Keeps the current state under a name until it is deleted. This is immediate and copies no data.

        If the cluster has a backup, the snapshot is also kept there and can be restored by name until it is deleted.

        Args:
            name: The snapshot's name.
            proof: Read every table, and store its row count and digest in the backup for a restore to compare against.
                They are in the backup once ``backup_now`` or ``close`` returns.

        Raises:
            SnapshotExists: A snapshot with this name already exists.
            InvalidOption: ``proof`` is true, but the cluster has no backup.
        """
        if proof:
            status_of(self._backup_status())  # Raises if there is no backup.
        made = Snapshot(**self._snapshot(name))
        if proof:
            counted = digests(self, made.lsn)
            self._record_tables(name, [(table.name, table.rows, table.digest) for table in counted])
        return made

    def clone(
        self,
        path: str | os.PathLike[str] | None = None,
        *,
        memory: bool = False,
        at: Moment | None = None,
        cache_bytes: int = 64 * MIB,
        private: bool = True,
        tls: str | os.PathLike[str] | None = None,
        encryption_key: Key | None = None,
    ) -> Self:
        """Creates an independent copy-on-write clone of the cluster, as it is now or as it was at ``at``.

        A clone on disk hard-links the source's files, and a clone in memory reads them. Only files on another file
        system are copied. You can change, clone or delete the source and the clone in any order. A clone from or to
        a distributed cluster is a full copy.

        A clone in memory that outlives its source keeps files in a nearby ``.aurora-clone-*`` directory until it
        closes.

        Args:
            path: A new or empty directory, or the ``aurora://`` URL of a cluster that has only empty nodes so far.
            memory: Create the clone in memory instead. The source may be on disk.
            at: A commit, an LSN, a timezone-aware datetime, a snapshot or a snapshot name. It may be on a timeline that
                a backtrack abandoned.
            cache_bytes: The size of the clone's buffer pool.
            private: Let only this user read the clone. If false, the umask decides. The hard-linked files keep the
                source's modes.
            tls: For a URL, the directory with its certificates. Defaults to the source's, or else to ``AURORA_TLS``.
            encryption_key: The clone's 32-byte key, or a function that returns it. Defaults to the source's, if it has
                one. With another key, the clone is a full copy, which is how a plain cluster is encrypted.

        Raises:
            OutsideWindow, UnknownSnapshot: The point in time is not available.
            NotACluster: The directory is not empty.
            QuorumLost: In some protection group, no reachable copy has all the data for that point in time.
        """
        check_path_or_memory("clone", path, memory=memory)
        check_flag("private", private)
        where, remote = cluster_place(path, self._tls if tls is None and is_url(path) else tls)
        clone = type(self)(
            where,
            remote=remote,
            cache_bytes=cache_bytes,
            private=private,
            encryption_key=key_of(encryption_key, "encryption_key"),
            clone_of=self,
            clone_at=None if at is None else plain(at),
        )
        upgrade_catalog(clone)
        clone._watch_subscriptions()  # noqa: SLF001
        return clone

    def changes(
        self,
        table: _engine.Table[Any] | str,
        since: Moment,
        until: Moment | None = None,
    ) -> Changes:
        """Returns the row changes of a table between two points in time. ``until`` defaults to now.

        Like ``preview_backtrack``, it compares whole tables, matched by name, and holds the changed rows in memory. An
        added or dropped column makes every row count as changed only if the table was recreated, a backtrack separates
        the two points, or only a snapshot keeps one of them.

        Raises:
            OutsideWindow, UnknownSnapshot: A point in time is not available.
            UnknownTable: The table exists at neither point.
        """
        return changes_between(self, table_name(self, table), since, until)

    def preview_backtrack(self, to: Moment) -> dict[str, Changes]:
        """Returns the rows that a backtrack would insert, update and delete, by table. Omits unchanged tables.

        Raises:
            OutsideWindow, UnknownSnapshot: The point in time is not available.
        """
        with contextlib.closing(self.clone(memory=True, at=to)) as then:
            names = sorted({*self.tables(), *then.tables()})
        now = self.vdl
        found = {name: changes_between(self, name, now, to) for name in names}
        return {name: changes for name, changes in found.items() if len(changes)}

    def snapshots(self) -> list[Snapshot]:
        """Returns the snapshots, oldest first."""
        return [Snapshot(**raw) for raw in self._snapshots()]
