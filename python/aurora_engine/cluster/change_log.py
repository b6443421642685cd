"""The methods of ``Cluster`` that control and read its change log, and that listen for notifications."""

from __future__ import annotations

import datetime as dt

from aurora_engine import _engine
from aurora_engine._util.arguments import check_number, invalid_option
from aurora_engine.change_log import POSITION_MAX, ChangeLog, ChangeStream, change_log_of
from aurora_engine.exceptions import ChangeLogOff, InvalidOption
from aurora_engine.notifications import Listener
from aurora_engine.replication import state

RETENTION = dt.timedelta(days=1)
RETENTION_MAX = dt.timedelta(days=90)


class ChangeLogging(_engine.Cluster):
    """The change log of ``Cluster``."""

    def enable_change_log(self, retention: dt.timedelta | None = None) -> ChangeLog:
        """Starts to log every commit's changes, or changes the retention. The setting is stored with the data.

        Args:
            retention: How long commits are kept, up to 90 days. By default a new log keeps them for one day, and an
                existing log keeps its retention.
        """
        if retention is not None and not (
            isinstance(retention, dt.timedelta) and dt.timedelta() < retention <= RETENTION_MAX
        ):
            raise invalid_option("retention", "a datetime.timedelta above 0 and up to 90 days", repr(retention))
        while (log := self.change_log()) is None or not log.retention or retention not in (None, log.retention):
            _engine.set_change_log(self, (retention or RETENTION) // dt.timedelta(microseconds=1))
        return log

    def disable_change_log(self) -> None:
        """Deletes the change log. Its consumers cannot resume afterwards.

        Raises:
            InvalidOption: The cluster has region replicas. Free their places first, with ``forget_region_replica``.
        """
        if ids := ", ".join(one.cluster for one in state.replicas_of(state.read(self))):
            message = (
                f"the region replicas {ids} could never follow again without the change log; "
                "to give them up, call forget_region_replica (region-replicas --forget) first"
            )
            raise InvalidOption(message, option="cluster", expected="a cluster without region replicas", got=ids)
        _engine.set_change_log(self, None)

    def change_log(self, view: _engine.View | None = None) -> ChangeLog | None:
        """Returns what the change log holds, or ``None`` while it is off.

        With a view, ``position`` is that of the last commit in the view. Copy tables from the view, and then stream the
        changes after that position.
        """
        return change_log_of(_engine.change_log(self) if view is None else _engine.change_log_at(view))

    def purge_change_log(self, before: int) -> None:
        """Deletes the commits before a position ahead of their retention. The newest commit always stays."""
        check_number("before", before, 0, POSITION_MAX)
        _engine.purge_change_log(self, before)

    def resume_binlog(self, position: int) -> None:
        """Lets the consumers of the binary log pass the values that MySQL lacks, in the commits up to a position.

        They get null for such a value. If its column takes no null, they get a zero, or the start of a long string.
        Correct the rows too, so that the consumers end up with the same data.

        Raises:
            ChangeLogOff: The change log is off.
        """
        if (log := self.change_log()) is None:
            raise ChangeLogOff(
                "the change log is off, so there is no binary log; switch it on with enable_change_log()"
            )
        check_number("position", position, 0, log.position)
        # A consumer that is further behind still needs what an earlier call has allowed.
        while int((stored := state.read(self).get(state.BINLOG_RESUMED)) or 0) < position:
            state.update(self, {state.BINLOG_RESUMED: str(position)}, {state.BINLOG_RESUMED: stored})

    def change_stream(self, after: int | None = None, *, timeout: dt.timedelta | float | None = None) -> ChangeStream:
        """Returns an iterator over the durable commits after a position, in commit order.

        Args:
            after: A position. It stays valid across restarts and failovers. By default the stream starts now.
            timeout: The iteration ends when no commit comes for this long, and you can start it again. By default it
                waits for ever.

        Raises:
            ChangeLogOff: The change log is off.
            ChangeLogPurged: Commits after the position are older than the retention.
            ChangeLogRewound: A backtrack has undone the commit at the position.
        """
        return ChangeStream(self, after, timeout)

    def listen(
        self, *channels: str, database: str | None = None, timeout: dt.timedelta | float | None = None
    ) -> Listener:
        """Returns an iterator over the notifications that any process of the cluster commits from now on.

        A payload has at most 7,999 bytes, and the notifications of a transaction at most 32 MiB. A listener fails with
        SQLSTATE 54000 if its unread notifications exceed 64 MiB or an eighth of the memory budget. It also fails if its
        process lags by a minute, or by 32,768 batches of 2 KiB or one transaction. It does not survive a fork.

        A cluster's first notification creates the queue, which is a schema change.

        Args:
            channels: Their exact names. SQL turns an unquoted name into lower case.
            database: The SQL database of the channels, if it is not the default one.
            timeout: The iteration ends when nothing has arrived for this long, and can be continued later. By default
                it waits until the listener is closed.
        """
        return Listener(self, channels, database, timeout)
