"""The threads that follow the subscriptions: one for each that is enabled, and one that starts and stops those."""

from __future__ import annotations

import contextlib
import logging
import os
import time
from collections.abc import Iterator, Mapping

from aurora_engine import _engine
from aurora_engine.exceptions import AuroraError, CommitUnknown, ReplicationChanged, Retryable, SqlError
from aurora_engine.replication import state
from aurora_engine.replication.follower import Apply, Follower
from aurora_engine.replication.links import LinkError, as_link_error
from aurora_engine.replication.postgres import copying, mirror, source
from aurora_engine.replication.postgres.schema import Digest
from aurora_engine.replication.postgres.subscription import Subscription, fence
from aurora_engine.replication.worker import RETRY_S, Worker

_WATCH_S = 0.2
_EAGER_WATCH_S, _EAGER_S = 0.02, 0.5
"""How often it looks for the commit of a statement that has woken it, and for how long."""
_HELD_S = 0.05
_QUIET_LINK_S = 0.3
"""A slot stays in use for a moment after its last reader has gone. That is no failure yet."""
_PAUSE_MIN_S, _PAUSE_MAX_S = 1.0, 300.0
_STOPPED_WORK = 20
"""After a failure it pauses for this many times as long as it has worked, so that it does not load the source."""
_LOOK_MIN_S, _LOOK_WORK = 2.0, 30
"""The same for the looks at a mirror's source."""
_UNDEFINED_COLUMN = "42703"
_log = logging.getLogger("aurora_engine")


class SubscriptionFollower(Follower):
    """Copies the tables of a subscription that wait for it, and applies the source's commits."""

    def __init__(self, cluster: _engine.Cluster, oid: int) -> None:
        self._oid, self._is_copying, self._failing_since = oid, False, time.monotonic()
        self._sequences: mirror.Sequences = {}
        self._after_failure: int | None = None
        """The position at which the transaction that has just failed has passed."""
        self._stopped_before: int | None = None
        """The same for the one whose error is stored."""
        super().__init__(cluster, only_as_owner=False)

    def _subscription(self) -> Subscription:
        return Subscription.of(self._db(), self._oid)

    def _read(self) -> state.State:
        return state.of_subscription(state.read(self._db()), self._oid)

    def _update(self, changes: Mapping[str, str | None], expected: Mapping[str, str | None]) -> bool:
        return self._subscription().update(changes, expected)

    def _fence(self, stored: state.State) -> dict[str, str | None] | None:
        return {name: stored.get(name) for name in (state.RUN, state.HOLD)} if state.RUN in stored else None

    @contextlib.contextmanager
    def _applier(self, stored: state.State) -> Iterator[Apply]:
        self._failing_since, self._is_copying, self._after_failure = time.monotonic(), False, None
        hold = state.parse_lsn(stored[state.HOLD]) if state.HOLD in stored else None
        if hold is not None and state.parse_lsn(stored[state.POSITION]) >= hold:
            yield lambda *_: self._stand()
            return
        with as_link_error(), contextlib.ExitStack() as stack:
            subscription, link, names = self._subscription(), None, None
            if subscription.digest is None:
                self._copy(subscription, stored)
            else:
                link = stack.enter_context(source.connection(subscription.connect))
                if hold is None and self._look(link):
                    self._is_copying = True
                    mirror.update(self._subscription())
                    raise ReplicationChanged("the schema has changed")
                names = Digest.parse(self._subscription().digest or "").names()
            # Nothing may keep a cluster alive that its user has dropped.
            del subscription
            applier = _engine.PostgresApplier(self._db(), self._oid, dict(state.read(self._db())), hold, names)
            stack.callback(applier.close)
            yield self._applying(applier, None if hold is not None else link)

    def _copy(self, subscription: Subscription, stored: state.State) -> None:
        if subscription.uncopied_tables():
            if state.POSITION not in stored:
                # A slot that is created after the copy would lack the commits in between. An applier stores its start.
                _engine.PostgresApplier(self._db(), self._oid, dict(state.read(self._db())), None, None).close()
                raise ReplicationChanged("the subscription has got its position")
            self._is_copying = True
            subscription.update({state.PROCESS: str(os.getpid())}, fence(stored))
            copying.copy_uncopied(subscription, fence(stored), lambda *_: self._check_running())
            self._is_copying = False

    def _check_running(self) -> None:
        self._db()

    def _applying(self, applier: _engine.PostgresApplier, link: _engine.PostgresLink | None) -> Apply:
        """With a ``link``, it also looks at the schema of a mirror's source now and then."""
        next_look = time.monotonic() + _LOOK_MIN_S

        def apply(most: int, _: float) -> int:
            nonlocal next_look
            self._failing_since = began = time.monotonic()
            if link is not None and began >= next_look:
                if self._look(link):
                    raise ReplicationChanged("the source's schema has changed")
                next_look = time.monotonic() + max(_LOOK_MIN_S, _LOOK_WORK * (time.monotonic() - began))
            try:
                # The error stays until that transaction has passed. The source may take a while to send it again.
                while (count := applier.apply(most)) == 0 and self._stopped_before is not None:
                    if state.parse_lsn(self._read()[state.POSITION]) >= self._stopped_before:
                        break
                self._stopped_before = None
            except AuroraError as error:
                self._after_failure = applier.position_after_failure()
                if link is None or not isinstance(error, SqlError) or error.sqlstate != _UNDEFINED_COLUMN:
                    raise
                # Without a change that is still there, the column has come and gone between two looks.
                if not self._look(link):
                    mirror.copy_again(self._subscription(), applier.failed_table() or 0)
                raise ReplicationChanged("the source's schema has changed") from error
            return self._stand() if count is None else count

        return apply

    def _look(self, link: _engine.PostgresLink) -> bool:
        """Follows what the stream does not carry. Returns whether the schema needs an update."""
        subscription = self._subscription()
        entries, retained = subscription.read(), source.retained_bytes(link, subscription.slot or "")
        expected = {state.RUN: entries.get(state.RUN)}
        if retained is not None and str(retained) != entries.get(state.RETAINED):
            subscription.update({state.RETAINED: str(retained)}, expected)
        if mirror.follow_schema(subscription, link):
            # An update may create them again.
            self._sequences = {}
            return True
        sequences = mirror.read_sequences(link)
        if changed := {name: of for name, of in sequences.items() if self._sequences.get(name) != of}:
            with subscription.batch() as batch:
                mirror.set_sequences(batch, changed)
                batch.commit(subscription.named(expected), [])
        self._sequences = sequences
        return False

    def _stand(self) -> int:
        """Waits a moment at the position where a comparison holds it."""
        self._stopping.wait(_HELD_S)
        entries = self._read()
        if float(entries.get(state.HOLD_END, 0)) < time.time():
            self._update(dict.fromkeys((state.HOLD, state.HOLD_END)), {state.HOLD_END: entries.get(state.HOLD_END)})
        return 0

    def _recover(self, error: LinkError | AuroraError, stored: state.State) -> float:
        if isinstance(error, LinkError) and self._pause_s < _QUIET_LINK_S:
            self._pause_s *= 2
            return self._pause_s
        # Others write here too, so any conflict may pass.
        if isinstance(error, Retryable | CommitUnknown):
            return _HELD_S
        if self._is_copying:
            self._batch = 1
        return super()._recover(error, stored)

    def _stop_at(self, error: AuroraError, stored: state.State) -> float:
        subscription, counter = self._subscription(), state.COPY_ERRORS if self._is_copying else state.APPLY_ERRORS
        cause = ", ".join([str(error), *getattr(error, "__notes__", ())])
        changes: dict[str, str | None] = {state.APPLY_ERROR: cause, state.LINK_ERROR: None, state.PROCESS: None}
        changes[counter] = str(int(self._read().get(counter, 0)) + 1)
        self._stopped_before = self._after_failure
        if subscription.disable_on_error:
            changes[state.RUN] = None
        if cause != stored.get(state.APPLY_ERROR):
            _log.error("subscription %r has stopped: %r", subscription.name, cause)
        self._report(stored, changes)
        return min(_PAUSE_MAX_S, max(_PAUSE_MIN_S, _STOPPED_WORK * (time.monotonic() - self._failing_since)))


class Subscriptions(Worker):
    """Keeps a follower running for each subscription that is enabled, for as long as this process has the turn."""

    def __init__(self, cluster: _engine.Cluster, *, delay_s: float = 0) -> None:
        self._followers: dict[int, tuple[str, SubscriptionFollower]] = {}
        self._eager_until = 0.0
        super().__init__(cluster, "aurora-subscriptions", only_as_owner=True, delay_s=delay_s)

    def wake(self) -> None:
        """Tells it that a subscription is about to change."""
        self._eager_until = time.monotonic() + _EAGER_S
        self._woken.set()

    def error_of(self, oid: int) -> str | None:
        """Why a subscription has stopped, if the cluster cannot even store that."""
        _, follower = self._followers.get(oid, ("", self))
        return follower.unstored_error

    def _run(self) -> None:
        try:
            super()._run()
        finally:
            self._keep({})

    def _attempt(self) -> float:
        stored = state.read(self._db()) if self._has_turn() else {}
        oids = [one.oid for one in Subscription.all(self._db())] if state.subscription_oids(stored) else []
        self._keep({oid: run for oid in oids if (run := state.of_subscription(stored, oid).get(state.RUN))})
        self.unstored_error = None
        if time.monotonic() < self._eager_until:
            return _EAGER_WATCH_S
        return _WATCH_S if oids else RETRY_S

    def _keep(self, runs: dict[int, str]) -> None:
        """Ends a follower as soon as its subscription changes, even if it waits for a lock or copies a table."""
        for oid, (run, follower) in list(self._followers.items()):
            if runs.get(oid) != run:
                follower.stop()
                del self._followers[oid]
        for oid in runs.keys() - self._followers.keys():
            self._followers[oid] = runs[oid], SubscriptionFollower(self._db(), oid)
