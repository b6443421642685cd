"""The methods of ``Cluster`` that follow a MySQL or MariaDB server."""

from __future__ import annotations

import datetime as dt
import logging
import os
import time
from pathlib import Path

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option, path_of, seconds_of
from aurora_engine.cluster.regions import BATCH, Regions
from aurora_engine.exceptions import AuroraError, InvalidOption, ReplicaLag, ReplicationStopped, Retryable, UsageError
from aurora_engine.replication import mysql_dump, mysql_floats, state
from aurora_engine.replication.links import LinkError
from aurora_engine.replication.mysql_source import MySqlApplier, check_login, source_of

_FOLLOWS_MYSQL = "it follows a MySQL server; write to that server, or promote() the cluster"
_log = logging.getLogger("aurora_engine")


class MySqlFollowing(Regions):
    """The life of ``Cluster`` as a replica of MySQL or MariaDB."""

    def follow_mysql(
        self,
        url: str,
        *,
        dump: str | os.PathLike[str] | None = None,
        after: str | None = None,
        password_file: str | os.PathLike[str] | None = None,
        tls: bool | str | os.PathLike[str] | None = None,
    ) -> None:
        """Makes this cluster a read-only replica of all databases of a MySQL or MariaDB server, until ``promote``.

        It follows whenever a process has it open, and ``replication()`` shows how. With neither ``dump`` nor ``after``,
        a cluster that already follows keeps its position. Users and passwords cannot change until ``promote``.

        Args:
            url: The server, as ``mysql://user@host:3306``. The user needs the privilege ``REPLICATION SLAVE``, and
                ``SELECT`` on the dump's tables with ``FLOAT`` columns.
            dump: A file from ``mysqldump --single-transaction --source-data``, to restore first and to continue from.
            after: Without a dump, the source's position at which its data was equal to this cluster's: a GTID set, or
                a file and an offset such as ``"binlog.000003:157"``.
            password_file: A file with the password, which is read for each connection. By default the password is the
                environment variable ``MYSQL_PWD``. The cluster never stores it.
            tls: A PEM file with the authority that has signed the server's certificate, ``True`` for the system's
                authorities, or ``False`` for no encryption. By default only a loopback address has none.

        Raises:
            InvalidOption: The dump cannot be followed from, or one of its databases has tables here.
            ReplicationStopped: With a dump, the login has failed or the server's version is unknown, and nothing was
                restored. Or the exact values of a ``FLOAT`` column cannot be read, and the cluster does not follow.
        """
        changes: dict[str, str | None] = dict.fromkeys((state.LINK_ERROR, state.APPLY_ERROR))
        source, stored, found = source_of(url, password_file, tls=tls), state.read(self), None
        changes |= {state.READ_ONLY: _FOLLOWS_MYSQL, state.SOURCE: source}
        if state.BINLOG_POSITION in stored and dump is not None:
            message = "the cluster follows already; leave the dump out to change the login, or use a new cluster"
            raise InvalidOption(message, option="cluster", expected="a writable cluster", got="a replica")
        if state.READ_ONLY in stored and state.BINLOG_POSITION not in stored:
            message = "the cluster is a read-only replica; promote() it first"
            raise InvalidOption(message, option="cluster", expected="a writable cluster", got="a replica")
        if dump is not None:
            if after is not None:
                message = "the dump has its own position; pass either dump or after, not both"
                raise InvalidOption(
                    message, option="after", expected="none, because the dump has a position", got=repr(after)
                )
            if not (path := Path(path_of("dump", dump))).is_file():
                raise invalid_option("dump", "a file", repr(str(path)))
            found = mysql_dump.read(path)
            after = found.position
        if after is not None or state.BINLOG_POSITION not in stored:
            if not isinstance(after, str) or not _engine.is_binlog_position(after):
                raise invalid_option(
                    "after", "a GTID set without tags, or a position like binlog.000003:157", repr(after)
                )
            changes |= {state.BINLOG_POSITION: after, state.TIME: None, state.BEHIND_SINCE: None}
        if found is not None:
            check_login(self, source, found.position)
            triggers = mysql_dump.restore(self, found)
            mysql_floats.complete(self, source, found.databases)
            mysql_dump.create_triggers(self, triggers)
        if not state.update(self, changes, {state.READ_ONLY: stored.get(state.READ_ONLY)}):
            message = "the cluster was promoted or demoted during the call; check replication(), then retry"
            raise InvalidOption(
                message,
                option="cluster",
                expected="a cluster whose role stays the same",
                got="one that was promoted or demoted",
            )
        self._start_following()

    def catch_up_with_mysql(self, *, timeout: dt.timedelta | float | None = None) -> str:
        """Applies the source's log to its end, and returns the position. Stop the source's writers first.

        Raises:
            ReplicationStopped: The source cannot be reached, or one of its transactions cannot be applied.
            ReplicaLag: The end was not reached in time.
        """
        deadline = time.monotonic() + seconds_of("timeout", timeout)
        self._mysql_state()
        self._stop_following()
        try:
            while not self._apply_to_end(deadline):
                if time.monotonic() >= deadline:
                    status = self.replication()
                    message = f"timed out before the end of the log ({status}); retry with a longer timeout"
                    raise ReplicaLag(message, instance=self._region, expected=0, got=0)
        finally:
            self._start_following()
        return self._mysql_state()[state.BINLOG_POSITION]

    def _end_replication(self, at: int | None, *, allow_inexact_keys: bool) -> int | None:
        follows_mysql = state.BINLOG_POSITION in state.read(self)
        if follows_mysql and not allow_inexact_keys:
            try:
                with self.sql_session(dialect="mysql") as session:
                    fault = next(mysql_dump.inexact_references(session), None)
            except AuroraError as error:
                error.add_note("in the check of foreign keys; allow_inexact_keys=True promotes without it")
                raise
            if fault is not None:
                message = (
                    f"{fault}; make them equal at the source, or promote with allow_inexact_keys=True "
                    "(--allow-inexact-keys) and then make them equal here"
                )
                raise ReplicationStopped(message, position=None)
        position = super()._end_replication(at, allow_inexact_keys=allow_inexact_keys)
        # Another process of the cluster may have applied more rows since the first check.
        if follows_mysql:
            # The cluster is writable by now, so a failure of this check must not pass for one of the promotion.
            try:
                with self.sql_session(dialect="mysql") as session:
                    mysql_dump.warn_of_references(session)
            except AuroraError as error:
                _log.warning("the spellings of foreign keys were not checked after the promotion: %r", str(error))
        return position

    def _mysql_state(self) -> state.State:
        if not {state.SOURCE, state.BINLOG_POSITION} <= (stored := state.read(self)).keys():
            message = "the cluster does not follow a MySQL server; call follow_mysql() first"
            raise InvalidOption(
                message, option="cluster", expected="a cluster that follows a MySQL server", got="another"
            )
        return stored

    def _apply_to_end(self, deadline: float) -> bool:
        if state.BINLOG_POSITION not in (stored := state.read(self)):
            return super()._apply_to_end(deadline)
        try:
            applier = MySqlApplier(self, stored, waits=False)
            while applier.apply(BATCH) is not None:
                if time.monotonic() >= deadline:
                    return False
        except Retryable:
            # Another process of the cluster follows too, or its writer has changed.
            return False
        except (LinkError, UsageError) as error:
            raise ReplicationStopped(f"the replica cannot reach the end of the log: {error}", position=None) from error
        return True
