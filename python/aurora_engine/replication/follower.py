"""The thread that applies a source's commits to a read-only cluster.

It keeps nothing that matters. Each attempt starts from the stored position, and each transaction checks that position,
so a crash, a broken link or a second follower cannot repeat or skip a commit.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator, Mapping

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
from aurora_engine.replication.worker import RETRY_S, Worker

Apply = Callable[[int, float], int]
"""Applies up to so many commits, and waits up to so many seconds for the first. Returns their number."""

_BATCH_MAX = 16_384
"""The most source commits in one transaction."""
_IDLE_S = 0.25
"""How long it waits for a commit before it looks at the state again."""
_RECONNECT_MIN_S = 0.05


class Follower(Worker):
    """Follows the stored source whenever there is one, until it is stopped or the cluster has gone."""

    def __init__(self, cluster: _engine.Cluster, *, only_as_owner: bool) -> None:
        self._batch = _BATCH_MAX
        self._pause_s = _RECONNECT_MIN_S
        self._contact_us: int | None = None
        super().__init__(cluster, "aurora-follower", only_as_owner=only_as_owner)

    def _read(self) -> state.State:
        return state.read(self._db())

    def _update(self, changes: Mapping[str, str | None], expected: Mapping[str, str | None]) -> bool:
        return state.update(self._db(), changes, expected)

    def _fence(self, stored: state.State) -> dict[str, str | None] | None:
        """The part of the state whose change ends an attempt, or ``None`` if there is nothing to follow."""
        return {state.SOURCE: stored[state.SOURCE]} if state.SOURCE in stored else None

    def _attempt(self) -> float:
        """Follows until something goes wrong or changes. Returns the pause before the next attempt."""
        if not self._has_turn():
            return RETRY_S
        stored = self._read()
        if self._fence(stored) is None:
            return RETRY_S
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
            self._pause_s = min(2 * self._pause_s, RETRY_S)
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
        return self._stop_at(error, stored)

    def _stop_at(self, error: AuroraError, stored: state.State) -> float:
        """Stores why a commit cannot be applied. Returns the pause before the next attempt."""
        cause = f"{type(error).__name__}: {error}"
        if isinstance(error, WriteConflict) or (isinstance(error, DuplicateKey) and error.index is None):
            cause = f"row {error.key} of table {error.table!r} differs from the source's; create the replica again"
        self._report(stored, {state.APPLY_ERROR: cause, state.LINK_ERROR: None})
        return RETRY_S

    @contextlib.contextmanager
    def _applier(self, stored: state.State) -> Iterator[Apply]:
        source = stored[state.SOURCE]
        if source.startswith(SCHEME):
            applier = MySqlApplier(self._db(), stored)
            # The source's heartbeats end each wait.
            yield lambda most, _: applier.apply(most) or 0
            return
        with contextlib.closing(Link(source)) as link:
            yield _engine.Applier(self._db(), link.fetch, int(stored[state.POSITION]), [(state.SOURCE, source)]).apply

    def _follow(self, apply: Apply, stored: state.State) -> None:
        fence = self._fence(stored) or {}
        has_error = any(name in stored for name in (state.LINK_ERROR, state.APPLY_ERROR, state.BEHIND_SINCE))
        while self._has_turn():
            count = apply(self._batch, 0 if has_error else _IDLE_S)
            self._contact_us, self._pause_s = time.time_ns() // 1000, _RECONNECT_MIN_S
            self.unstored_error = None
            if has_error:
                names = (state.LINK_ERROR, state.APPLY_ERROR, *(() if count else (state.BEHIND_SINCE,)))
                has_error = not self._update(dict.fromkeys(names), fence)
            if count:
                self._batch = min(2 * self._batch, _BATCH_MAX)
            elif self._fence(self._read()) != fence:
                return

    def _report(self, stored: state.State, errors: dict[str, str | None]) -> None:
        now = self._read()
        # Any commit since the last contact may be missing.
        since = now.get(state.BEHIND_SINCE) or self._contact_us or now.get(state.TIME)
        changes = {**errors, state.BEHIND_SINCE: None if since is None else str(since)}
        if any(now.get(name) != text for name, text in changes.items()):
            self._update(changes, self._fence(stored) or {})
