"""A thread that works for a cluster until it is stopped or the cluster has gone."""

from __future__ import annotations

import os
import threading
import weakref

from aurora_engine import _engine
from aurora_engine.exceptions import ClusterClosed, Retryable

RETRY_S = 1.0
_STOP_S = 15.0


class Worker:
    """Repeats ``_attempt``. A subclass sets its own attributes before it calls this constructor."""

    def __init__(self, cluster: _engine.Cluster, name: str, *, only_as_owner: bool, delay_s: float = 0) -> None:
        self._only_as_owner, self._delay_s, self._pid = only_as_owner, delay_s, os.getpid()
        self.unstored_error: str | None = None
        """Why it has stopped, if the cluster cannot even store that."""
        self._cluster = weakref.ref(cluster)
        self._stopping, self._woken = threading.Event(), threading.Event()
        self._call = _engine.Cancellable(self._run)
        self._thread = threading.Thread(target=self._run_until_cancelled, name=name, daemon=True)
        self._thread.start()

    @property
    def is_in_this_process(self) -> bool:
        """False after a fork, which leaves the thread behind."""
        return os.getpid() == self._pid

    def stop(self) -> None:
        """Ends the thread. A transaction that it has not committed is rolled back."""
        if not self.is_in_this_process:
            return
        self._stopping.set()
        self._woken.set()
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
        pause_s = self._delay_s
        while True:
            self._woken.wait(pause_s)
            # The attempt sees whatever has woken it so far.
            self._woken.clear()
            if self._stopping.is_set():
                return
            try:
                pause_s = self._attempt()
            except ClusterClosed:
                return
            except Exception as error:  # noqa: BLE001 - the status must show why it does not follow
                pause_s = RETRY_S
                if not isinstance(error, Retryable):
                    self.unstored_error = f"{type(error).__name__}: {error}"

    def _attempt(self) -> float:
        """Works until something goes wrong or changes. Returns the pause before the next attempt."""
        raise NotImplementedError

    def _has_turn(self) -> bool:
        """Of the processes of a shared cluster, the owner works, and any that was told to."""
        return not self._only_as_owner or not self._db()._is_member or self._db()._own_instance()[2]  # noqa: SLF001
