"""The thread that applies a source's commits to a read-only cluster.

It keeps nothing that matters. Each attempt starts from the stored position, and each transaction checks that position,
so a crash, a broken link or a second follower cannot repeat or skip a commit.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
import weakref
from collections.abc import Callable, Iterator

from aurora_engine import _engine
from aurora_engine.exceptions import (
    AuroraError,
    ClusterClosed,
    CommitUnknown,
    DuplicateKey,
    LockTimeout,
    Retryable,
    WriteConflict,
)
from aurora_engine.replication import state
from aurora_engine.replication.links import Link, LinkError
from aurora_engine.replication.mysql_source import SCHEME, MySqlApplier

_Apply = Callable[[int, float], int]
"""Applies up to so many commits, and waits up to so many seconds for the first. Returns their number."""

_BATCH_MAX = 16_384
"""The most source commits in one transaction."""
_IDLE_S = 0.25
"""How long it waits for a commit before it looks at the state again."""
_RECONNECT_MIN_S, _RETRY_S = 0.05, 1.0
_STOP_S = 15.0


class Follower:
    """Follows the stored source whenever there is one, until it is stopped or the cluster has gone."""

    def __init__(self, cluster: _engine.Cluster, *, only_as_owner: bool) -> None:
        self._only_as_owner, self._pid = only_as_owner, os.getpid()
        self.unstored_error: str | None = None
        """Why it has stopped, if the cluster cannot even store that."""
        self._cluster = weakref.ref(cluster)
        self._batch = _BATCH_MAX
        self._pause_s = _RECONNECT_MIN_S
        self._contact_us: int | None = None
        self._stopping = threading.Event()
        self._call = _engine.Cancellable(self._run)
        self._thread = threading.Thread(target=self._run_until_cancelled, name="aurora-follower", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Ends the thread. A transaction that it has not committed is rolled back."""
        if os.getpid() != self._pid:
            return
        self._stopping.set()
        self._call.cancel()
        if self._thread is not threading.current_thread():
            self._thread.join(_STOP_S)

    def _run_until_cancelled(self) -> None:
        try:
            self._call.run()
        except BaseException:
            if not self._stopping.is_set():
                raise

    def _db(self) -> _engine.Cluster:
        cluster = self._cluster()
        if cluster is None or cluster.closed or self._stopping.is_set():
            raise ClusterClosed("the cluster is closed")
        return cluster

    def _run(self) -> None:
        while True:
            try:
                pause_s = self._attempt()
            except ClusterClosed:
                return
            except Exception as error:  # noqa: BLE001 - the status must show why it does not follow
                pause_s = _RETRY_S
                if not isinstance(error, Retryable):
                    self.unstored_error = f"{type(error).__name__}: {error}"
            self._stopping.wait(pause_s)

    def _attempt(self) -> float:
        """Follows until something goes wrong or changes. Returns the pause before the next attempt."""
        if not self._has_turn():
            return _RETRY_S
        stored = state.read(self._db())
        if state.SOURCE not in stored:
            return _RETRY_S
        try:
            with self._applier(stored) as apply:
                self._follow(apply, stored)
        except ClusterClosed:
            raise
        except (LinkError, AuroraError) as error:
            return self._recover(error, stored)
        return 0

    def _recover(self, error: LinkError | AuroraError, stored: state.State) -> float:
        """Returns the pause before the next attempt."""
        if isinstance(error, LinkError):
            self._report(stored, {state.LINK_ERROR: str(error), state.APPLY_ERROR: None})
            self._pause_s = min(2 * self._pause_s, _RETRY_S)
            return self._pause_s
        # Nobody else writes here, so a conflict means that the data is not the source's.
        if isinstance(error, Retryable | CommitUnknown) and not isinstance(error, WriteConflict):
            if isinstance(error, LockTimeout):
                self._report(stored, {})
            return _RECONNECT_MIN_S
        # Smaller batches apply every commit before the one that fails.
        if self._batch > 1:
            self._batch = max(1, self._batch // 16)
            return 0
        cause = f"{type(error).__name__}: {error}"
        if isinstance(error, WriteConflict) or (isinstance(error, DuplicateKey) and error.index is None):
            cause = f"row {error.key} of table {error.table!r} differs from the source's; create the replica again"
        self._report(stored, {state.APPLY_ERROR: cause, state.LINK_ERROR: None})
        return _RETRY_S

    def _has_turn(self) -> bool:
        """Of the processes of a shared cluster, the owner follows, and any that was told to."""
        return not self._only_as_owner or not self._db()._is_member or self._db()._own_instance()[2]  # noqa: SLF001

    @contextlib.contextmanager
    def _applier(self, stored: state.State) -> Iterator[_Apply]:
        source = stored[state.SOURCE]
        if source.startswith(SCHEME):
            applier = MySqlApplier(self._db(), stored)
            # The source's heartbeats end each wait.
            yield lambda most, _: applier.apply(most) or 0
            return
        with contextlib.closing(Link(source)) as link:
            yield _engine.Applier(self._db(), link.fetch, int(stored[state.POSITION]), [(state.SOURCE, source)]).apply

    def _follow(self, apply: _Apply, stored: state.State) -> None:
        source = {state.SOURCE: stored[state.SOURCE]}
        has_error = any(name in stored for name in (state.LINK_ERROR, state.APPLY_ERROR, state.BEHIND_SINCE))
        while self._has_turn():
            count = apply(self._batch, 0 if has_error else _IDLE_S)
            self._contact_us, self._pause_s = time.time_ns() // 1000, _RECONNECT_MIN_S
            self.unstored_error = None
            if has_error:
                names = (state.LINK_ERROR, state.APPLY_ERROR, *(() if count else (state.BEHIND_SINCE,)))
                has_error = not state.update(self._db(), dict.fromkeys(names), source)
            if count:
                self._batch = min(2 * self._batch, _BATCH_MAX)
            elif state.read(self._db()).get(state.SOURCE) != stored[state.SOURCE]:
                return

    def _report(self, stored: state.State, errors: dict[str, str | None]) -> None:
        now = state.read(self._db())
        # Any commit since the last contact may be missing.
        since = now.get(state.BEHIND_SINCE) or self._contact_us or now.get(state.TIME)
        changes = {**errors, state.BEHIND_SINCE: None if since is None else str(since)}
        if any(now.get(name) != text for name, text in changes.items()):
            state.update(self._db(), changes, {state.SOURCE: stored[state.SOURCE]})
