"""The methods of ``Cluster`` that follow a PostgreSQL server."""

from __future__ import annotations

import logging
import os
import threading
import time
import weakref
from collections.abc import Callable
from contextlib import closing
from functools import partial

from aurora_engine import _engine
from aurora_engine._util.arguments import check_flag
from aurora_engine._util.progress import LateBar, is_shown
from aurora_engine.audit import changing_cluster
from aurora_engine.cluster.mysql_source import MySqlFollowing
from aurora_engine.exceptions import InvalidOption, ReplicationStopped
from aurora_engine.replication import state
from aurora_engine.replication.links import LinkError
from aurora_engine.replication.postgres import catalog, comparison, fencing, mirror, source
from aurora_engine.replication.postgres.comparison import TableComparison
from aurora_engine.replication.postgres.follower import Subscriptions
from aurora_engine.replication.postgres.schema import Digest
from aurora_engine.replication.postgres.subscription import Subscription, new_run
from aurora_engine.replication.state import SubscriptionStatus
from aurora_engine.replication.worker import RETRY_S

_POLL_S = 0.02
_RECONNECT_S = 30.0
"""How long a catch-up waits for the follower to connect. A busy source takes a while to free the slot for it."""
_QUIET_S = 1.0
"""A promotion watches the source for writes for at least this long."""
_NOT_PROMOTED = "so it was not promoted; to promote it as it is, pass catch_up=False (--no-catch-up)"
_log = logging.getLogger("aurora_engine")
_starting = threading.Lock()


def _call_if_alive(method: weakref.WeakMethod[Callable[[], None]]) -> None:
    if (call := method()) is not None:
        call()


class _Bar:
    """A progress bar that may be hidden."""

    def __init__(self, title: str, unit: str, *, shown: bool | None) -> None:
        self._bar = LateBar(title, 0.0, time.monotonic, unit) if is_shown(shown) else None

    def __call__(self, done: int, total: int) -> None:
        if self._bar is not None:
            self._bar(done, max(done, total))

    def close(self) -> None:
        if self._bar is not None:
            self._bar.close()


class PostgresFollowing(MySqlFollowing):
    """The subscriptions of ``Cluster``, and its life as a mirror of a PostgreSQL database."""

    _subscriptions: Subscriptions | None = None

    def _watch_subscriptions(self) -> None:
        """Follows the subscriptions that exist, and those that are created later."""
        follow = weakref.WeakMethod(self._follow_subscriptions)
        _engine.on_subscription(self, partial(_call_if_alive, follow))
        if state.subscription_oids(state.read(self)):
            self._subscriptions = Subscriptions(self)
        elif self._is_member:
            # Another process may add one, and then leave. A short-lived worker has ended before its first look.
            self._subscriptions = Subscriptions(self, delay_s=RETRY_S)

    def _follow_subscriptions(self) -> None:
        with _starting:
            if self._subscriptions is None or not self._subscriptions.is_in_this_process:
                self._subscriptions = Subscriptions(self)
            self._subscriptions.wake()

    def _follows_here(self) -> bool:
        return super()._follows_here() or (self._subscriptions is not None and self._mirror() is not None)

    def _stop_subscriptions(self) -> None:
        subscriptions, self._subscriptions = self._subscriptions, None
        if subscriptions is not None:
            subscriptions.stop()

    def subscriptions(self) -> list[SubscriptionStatus]:
        """Returns how each subscription of each database follows its source. ``status()`` has them too."""
        stored, running = state.read(self), self._subscriptions
        error_of = (lambda _: None) if running is None else running.error_of
        if not state.subscription_oids(stored):
            return []
        return [
            state.subscription_status(stored, one.oid, (one.database, one.name), error_of(one.oid))
            for one in Subscription.all(self)
        ]

    def _mirror(self) -> Subscription | None:
        oid = state.mirror_of(state.read(self))
        # A backtrack may have gone back to before the subscription.
        return None if oid is None else next((one for one in Subscription.all(self) if one.oid == oid), None)

    def follow_postgres(
        self,
        url: str,
        *,
        database: str | None = None,
        password_file: str | os.PathLike[str] | None = None,
        progress: bool | None = None,
    ) -> str:
        """Makes this cluster a read-only mirror of a PostgreSQL database, until ``promote``, and returns its name.

        It copies the schema and the rows, and then follows whenever a process has the cluster open. ``replication()``
        shows how. For a cluster that follows already, it only changes the login.

        Args:
            url: The database, as ``postgresql://user@host:5432/database``. The user needs the attribute
                ``REPLICATION``, and must own the tables. Except on loopback, ``sslmode`` defaults to ``verify-full``.
            database: The name of a new or empty database here. By default it is the source's.
            password_file: A file with the password. By default that is in the URL or in the environment variable
                ``PGPASSWORD``. The cluster stores it until ``promote``, and shows it only to superusers.
            progress: Whether to show a progress bar. By default a terminal gets one.

        Raises:
            ReplicationStopped: The source has something that cannot be followed or held, and nothing was changed. The
                message lists all of it. Or the copy has failed, and was undone on both sides.
            InvalidOption: The cluster follows something else, or the database is not empty.
        """
        login = mirror.login_of(url, password_file)
        return self._follow_postgres(login, database, None, progress=progress)

    def _follow_postgres(
        self, login: mirror.Login, database: str | None, found: mirror.Survey | None, *, progress: bool | None
    ) -> str:
        if (subscription := self._mirror()) is not None:
            if subscription.read().get(state.PHASE) not in (state.STARTING, state.STARTING_IN_NEW):
                return self._change_login(subscription, login)
            with mirror.reporting("an earlier start cannot be undone"):
                mirror.abandon(subscription)
        if self.replication() is not None or Subscription.all(self):
            message = "the cluster follows another source already; use a new cluster"
            raise InvalidOption(
                message, option="cluster", expected="a cluster without a source", got="one with a source"
            )
        found = found or mirror.survey(login, database)
        self._check_database(found.database, found.locale_options)
        with closing(_Bar("copy", " rows", shown=progress)) as bar, changing_cluster(self, "failover", "follow source"):
            mirror.start(self, found, bar)
        return found.database

    def _check_database(self, database: str, locale_options: str) -> None:
        if not mirror.has_database(self, database):
            return
        text = f"""SELECT relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE {catalog.IS_OWN}
            UNION ALL SELECT proname FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace WHERE {catalog.IS_OWN}
            UNION ALL SELECT typname FROM pg_type t JOIN pg_namespace n ON n.oid = typnamespace WHERE {catalog.IS_OWN}
            UNION ALL SELECT nspname FROM pg_namespace n WHERE {catalog.IS_OWN} AND nspname <> 'public' LIMIT 1"""
        with self.sql_session(database=database) as session:
            for (name,) in session.sql(text).to_list():
                message = (
                    f"the database {database!r} is not empty (it has {name!r}); name another, or use a new cluster"
                )
                raise InvalidOption(message, option="database", expected="a new or empty database", got=database)
            if catalog.locale_options(*session.sql(catalog.LOCALE).to_list()[0]) != locale_options:
                message = f"the database {database!r} would sort text differently from the source's; name a new one"
                raise InvalidOption(message, option="database", expected="a new database", got=database)

    def _change_login(self, subscription: Subscription, login: mirror.Login) -> str:
        self._running(subscription)
        with mirror.reporting("the source cannot be reached"), source.connection(login.connect) as link:
            if not source.has_slot(link, subscription.slot or ""):
                message = f"the cluster follows already, and {login.shown} lacks its slot; use a new cluster"
                raise InvalidOption(message, option="url", expected="the cluster's source", got=login.shown)
        with subscription.batch() as batch:
            batch.query(f"ALTER SUBSCRIPTION {mirror.NAME} CONNECTION {source.literal(login.connection)}")
            batch.commit([], [(state.POSTGRES, f"{subscription.oid} {subscription.slot} {login.shown}")])
        return subscription.database

    def _running(self, subscription: Subscription | None) -> Subscription:
        """Refuses a cluster that does not follow, and makes sure that some process does."""
        if subscription is None:
            message = "the cluster does not follow a PostgreSQL server; call follow_postgres() first"
            raise InvalidOption(message, option="cluster", expected="a mirror of PostgreSQL", got="another cluster")
        if state.RUN not in subscription.read():
            raise ReplicationStopped(f"the cluster does not follow ({self.replication()})", position=None)
        self._follow_subscriptions()
        return subscription

    def compare_with_postgres(self, *, progress: bool | None = None) -> list[TableComparison]:
        """Compares all rows of each table with the source's, at one position of its log. The source can take writes.

        Raises:
            ReplicationStopped: The source cannot be reached, or one of its transactions cannot be applied.
        """
        subscription = self._running(self._mirror())
        with (
            mirror.reporting("the source cannot be reached"),
            closing(_Bar("compare", " tables", shown=progress)) as bar,
        ):
            self._catch_up(subscription)
            return comparison.compare(subscription, bar)

    def _catch_up(self, subscription: Subscription, wait_max: str | None = None) -> list[str]:
        """Waits until the follower has the source's present rows and schema. Returns what it cannot hold."""
        # A new follower begins with a look at the schema, and forgets the pause after an error.
        errors = dict.fromkeys((state.APPLY_ERROR, state.LINK_ERROR))
        subscription.update({state.RUN: new_run(), **errors}, {state.RUN: subscription.read().get(state.RUN, "")})
        while True:
            with source.snapshot(subscription.connect, wait_max) as taken, taken.link() as link:
                wanted, faults = mirror.wanted_schema(link)
            heard_at = time.monotonic()
            while state.parse_lsn((entries := self._running(subscription).read())[state.POSITION]) < taken.lsn or (
                "=i" in entries.get(state.TABLES, "")
            ):
                if state.LINK_ERROR not in entries:
                    heard_at = time.monotonic()
                if state.APPLY_ERROR in entries or time.monotonic() - heard_at > _RECONNECT_S:
                    raise LinkError(entries.get(state.APPLY_ERROR) or entries.get(state.LINK_ERROR))
                time.sleep(_POLL_S)
            for _ in range(50):
                digest = Digest.parse(Subscription.of(self, subscription.oid).digest or "")
                if digest.is_of(wanted):
                    return [*faults, *digest.faults()]
                time.sleep(_POLL_S)

    def _await_quiet(self, subscription: Subscription) -> mirror.Sequences | None:
        """Catches up once more. Returns the source's sequences, or ``None`` if anything is still written there."""

        def look() -> tuple[mirror.Sequences, list[str | None]]:
            with source.connection(subscription.connect) as link:
                sequences = mirror.read_sequences(link)
            return sequences, [subscription.read().get(state.TIME), Subscription.of(self, subscription.oid).digest]

        before = look()
        time.sleep(_QUIET_S)
        # The snapshot of a catch-up need not wait for open transactions. One that ends before it is applied.
        with source.connection(subscription.connect) as link:
            if mirror.has_writers(link):
                return None
        self._catch_up(subscription)
        return before[0] if look() == before else None

    def _catch_up_whole(self, subscription: Subscription, wait_max: str | None = None) -> None:
        if faults := self._catch_up(subscription, wait_max):
            lines = "".join(f"\n- {fault}" for fault in faults)
            raise ReplicationStopped(f"the cluster lacks parts of its source, {_NOT_PROMOTED}:{lines}", position=None)

    def _apply_rest(self, subscription: Subscription, *, fence_source: bool) -> mirror.Sequences:
        """Applies the source's last commits, and returns its sequences."""
        # The backlog is applied while the source still takes writes.
        self._catch_up_whole(subscription)
        if fence_source:
            with fencing.fence(subscription):
                fencing.close_tables(subscription)
                self._catch_up_whole(subscription, fencing.WRITERS_WAIT)
                # A table may have been created meanwhile.
                while fencing.close_tables(subscription):
                    self._catch_up_whole(subscription, fencing.WRITERS_WAIT)
                with source.connection(subscription.connect) as link:
                    return mirror.read_sequences(link)
        if (sequences := self._await_quiet(subscription)) is None:
            message = f"the source still takes writes, which the cluster would lose, {_NOT_PROMOTED}"
            remedy = "or else stop those writes, or pass fence_source=True (--fence-source), which refuses them"
            raise ReplicationStopped(f"{message}; {remedy}", position=None)
        return sequences

    def promote(  # noqa: D102
        self,
        *,
        at: int | None = None,
        allow_inexact_keys: bool = False,
        catch_up: bool = True,
        fence_source: bool = False,
    ) -> int | None:
        if (subscription := self._mirror()) is None:
            undone = state.read(self).get(state.POSTGRES)
            position = super().promote(
                at=at, allow_inexact_keys=allow_inexact_keys, catch_up=catch_up, fence_source=fence_source
            )
            if undone is not None:
                oid, slot, url = undone.split(" ")
                state.update(self, dict.fromkeys(state.subscription_names(state.read(self), int(oid))))
                _log.warning(
                    "the replication slot was not dropped, because a backtrack has undone the login to %s; unless "
                    "another cluster still follows by it, %s",
                    url,
                    mirror.slot_remedy(slot),
                )
            return position
        check_flag("catch_up", catch_up)
        check_flag("fence_source", fence_source)
        entries, sequences = subscription.read(), {}
        if at is not None:
            raise InvalidOption("a mirror of PostgreSQL takes no position", option="at", expected="None", got=at)
        if entries.get(state.PHASE) in (state.STARTING, state.STARTING_IN_NEW):
            raise ReplicationStopped(f"the cluster cannot be promoted ({self.replication()})", position=None)
        if catch_up and state.RUN in entries:
            with mirror.reporting(f"the cluster cannot catch up with its source, {_NOT_PROMOTED}"):
                sequences = self._apply_rest(subscription, fence_source=fence_source)
            if not fence_source:
                _log.warning("the source still accepts writes, and they no longer arrive here; keep its clients away")
        elif fence_source and entries.get(state.PHASE) != state.ENDING:
            message = "only a mirror that catches up can fence its source; leave out fence_source (--fence-source)"
            raise InvalidOption(message, option="fence_source", expected="False", got=True)
        try:
            with changing_cluster(self, "failover", "promote cluster"):
                return self._end_mirror(subscription, sequences)
        except BaseException as error:
            if fence_source:
                error.add_note("The source is still fenced. Promote again to finish.")
            raise

    promote.__doc__ = MySqlFollowing.promote.__doc__

    def _end_mirror(self, subscription: Subscription, sequences: mirror.Sequences) -> int:
        # The slot goes first, so that a crash cannot leave it behind. A second call then finishes the promotion.
        with subscription.batch() as batch:
            mirror.set_sequences(batch, sequences)
            batch.commit([], subscription.named({state.RUN: None, state.PHASE: state.ENDING}))
        try:
            mirror.leave_source(subscription)
        except LinkError as error:
            _log.warning("the replication slot was not dropped: %s", error)
        position = state.parse_lsn(subscription.read()[state.POSITION])
        with subscription.batch() as batch:
            if not sequences:
                mirror.pass_stored_numbers(batch)
            mirror.refresh_views(batch)
            mirror.end(subscription, batch)
        return position
