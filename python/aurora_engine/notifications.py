"""Receives what SQL's ``NOTIFY`` and ``pg_notify`` send."""

from __future__ import annotations

import datetime as dt
import os
import select
import socket
import time
from collections import deque
from typing import NamedTuple, Self

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option, seconds_of
from aurora_engine.exceptions import SqlError

_CHANNEL_BYTES_MAX = 63
_WAIT_MAX_S = 1.0


class Notification(NamedTuple):
    """A message on a channel."""

    channel: str
    payload: str
    pid: int
    """The ``pg_backend_pid()`` of the sender."""


class Listener:
    """An iterator over notifications in commit order: ``with db.listen("jobs") as listener``.

    Use it from one thread at a time. Any thread may close it.
    """

    def __init__(
        self,
        cluster: _engine.Cluster,
        channels: tuple[str, ...],
        database: str | None,
        timeout: dt.timedelta | float | None,
    ) -> None:
        if not channels or not all(
            isinstance(name, str) and 0 < len(name.encode()) <= _CHANNEL_BYTES_MAX for name in channels
        ):
            raise invalid_option("channels", f"one or more names of 1 to {_CHANNEL_BYTES_MAX} bytes", repr(channels))
        self._timeout_s = seconds_of("timeout", timeout)
        self._waiting: deque[Notification] = deque()
        self._is_closed = False
        self._session = cluster.sql_session(database=database)
        for name in channels:
            self._session.sql('LISTEN "{}"'.format(name.replace('"', '""')))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Notification:
        deadline = time.monotonic() + self._timeout_s
        while signal := self._signal(deadline):
            with signal:
                poller = select.poll()
                poller.register(signal, select.POLLIN)
                poller.poll(1000 * self._wait_s(deadline))
        if not self._waiting:
            raise StopIteration
        return self._waiting.popleft()

    def _signal(self, deadline: float) -> socket.socket | None:
        """Takes what has arrived. If the caller must wait for more, returns a socket that becomes readable then."""
        try:
            if not self._waiting:
                self._waiting.extend(map(Notification._make, self._session._arrived()))  # noqa: SLF001 - made for this
            if not self._waiting and time.monotonic() < deadline:
                # It is a copy, because another thread may close the session during the wait.
                return socket.socket(fileno=os.dup(self._session._descriptor()))  # noqa: SLF001 - made for this
        except (SqlError, OSError):
            if not self._is_closed:
                raise
        return None

    @staticmethod
    def _wait_s(deadline: float) -> float:
        """A wait is short, because closing the session does not end it if a fork has inherited the descriptors."""
        return min(max(deadline - time.monotonic(), 0), _WAIT_MAX_S)

    def close(self) -> None:
        """Stops listening, and ends the iteration."""
        self._is_closed = True
        self._session.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.close()
