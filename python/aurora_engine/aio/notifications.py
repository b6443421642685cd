"""Notifications for ``asyncio``."""

# ruff: noqa: SLF001 - it drives the blocking listener
from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Generator
from typing import Any, Self

from aurora_engine.aio._loop import to_thread
from aurora_engine.notifications import Listener, Notification


class AsyncListener:
    """A ``Listener`` for ``async for``. It starts to listen when it is awaited, entered or first iterated.

    Its waits take no thread, and canceling one loses no notification.
    """

    def __init__(self, start: Callable[[], Listener]) -> None:
        self._start = start
        self._listener: Listener | None = None

    async def _started(self) -> Listener:
        if self._listener is None:
            self._listener = await to_thread(self._start)
        return self._listener

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Notification:
        import asyncio  # noqa: PLC0415 - importing the package must not import asyncio

        listener, loop = await self._started(), asyncio.get_running_loop()
        deadline = time.monotonic() + listener._timeout_s
        while signal := listener._signal(deadline):
            readable = asyncio.Event()
            with signal, contextlib.suppress(TimeoutError):
                loop.add_reader(signal, readable.set)
                try:
                    await asyncio.wait_for(readable.wait(), listener._wait_s(deadline))
                finally:
                    loop.remove_reader(signal)
        if not listener._waiting:
            raise StopAsyncIteration
        return listener._waiting.popleft()

    def close(self) -> None:
        """Stops listening, and ends the iteration."""
        if self._listener is not None:
            self._listener.close()

    async def __aenter__(self) -> Self:
        await self._started()
        return self

    async def __aexit__(self, *_exc: object) -> None:
        self.close()
