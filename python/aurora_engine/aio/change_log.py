"""The change stream for ``asyncio``."""

# ruff: noqa: SLF001 - it drives the blocking stream
from __future__ import annotations

import itertools
from collections.abc import AsyncIterator, Iterator
from typing import Any, Self, TypeVar

from aurora_engine.aio._loop import sleep, to_thread
from aurora_engine.change_log import ChangeBatch, ChangeStream, LoggedCommit, RowChange, TableChange

T = TypeVar("T")

_PAUSE_MIN_S, _PAUSE_MAX_S = 0.001, 0.016
_CHANGES_AT_A_TIME = 4096


class AsyncChangeStream:
    """An asynchronous iterator over the commits after a position. Cancelling a wait for a commit loses none."""

    def __init__(self, stream: ChangeStream) -> None:
        self._stream = stream
        self._fetching: Any = None

    @property
    def position(self) -> int:
        """The position of the last commit that it has returned or skipped."""
        return self._stream.position

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> LoggedCommit:
        while self._stream._commits or await self._wait():
            if (commit := self._stream._take()) is not None:
                return commit
        raise StopAsyncIteration

    async def _wait(self) -> bool:
        """Waits for commits. It pauses in the loop, so an idle stream holds no thread."""
        import asyncio  # noqa: PLC0415 - importing the package does not import asyncio

        loop, pause_s = asyncio.get_running_loop(), _PAUSE_MIN_S
        deadline = loop.time() + self._stream._timeout_s
        while True:
            # The fetch of a cancelled wait is finished first, so that two never overtake each other.
            self._fetching = self._fetching or loop.run_in_executor(None, self._stream._fetch, 0)
            await asyncio.wait([self._fetching])
            fetched, self._fetching = self._fetching, None
            # After a cancelled wait, another one may have taken what that fetched.
            if fetched.result() and self._stream._commits:
                return True
            if loop.time() >= deadline:
                return False
            await sleep(min(pause_s, deadline - loop.time()))
            pause_s = min(2 * pause_s, _PAUSE_MAX_S)

    async def changes(self, commit: LoggedCommit) -> AsyncIterator[RowChange | TableChange]:
        """Yields a commit's changes. Unlike a plain loop over the commit, it fetches a load's rows in a thread."""
        changes = iter(commit)
        while some := await _take(changes, _CHANGES_AT_A_TIME) if commit.is_load else list(changes):
            for change in some:
                yield change

    async def to_arrow(self, table: str, **place: str) -> AsyncIterator[ChangeBatch]:
        """Yields the batches of ``ChangeStream.to_arrow``."""
        ahead = AsyncChangeStream(await to_thread(lambda: self._stream._copy_for(table, **place)))
        while ahead._stream._commits or await ahead._wait():
            batches = ahead._stream._batches(table, **place)
            while some := await _take(batches, 1):
                self._stream._move_to(some[0].position)
                yield some[0]
            self._stream._move_to(ahead.position)


async def _take(items: Iterator[T], count: int) -> list[T]:
    return await to_thread(lambda: list(itertools.islice(items, count)))
