"""The future of an operation or a commit that has to wait."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Generator
from typing import Any


class CancelableFuture(asyncio.Future[Any]):
    """A future that calls ``on_cancel`` at the moment when it is canceled."""

    on_cancel: Callable[[], None] | None = None

    def cancel(self, msg: Any = None) -> bool:
        # A done callback would be too late: other code could first release the lock that holds a commit back.
        if self.on_cancel is not None and not self.done():
            self.on_cancel()
        return super().cancel(msg)


class OperationFuture(CancelableFuture):
    """A future that removes itself from its transaction's ``unseen`` when its outcome is retrieved."""

    def __init__(self, loop: asyncio.AbstractEventLoop, unseen: dict[OperationFuture, BaseException | None]) -> None:
        super().__init__(loop=loop)
        self._unseen = unseen

    def result(self) -> Any:
        self._mark_seen()
        return super().result()

    def exception(self) -> BaseException | None:
        self._mark_seen()
        return super().exception()

    def __await__(self) -> Generator[Any, None, Any]:
        # Awaiting a finished future bypasses `result`. A task that has to wait calls it when it wakes.
        self._mark_seen()
        return super().__await__()

    __iter__ = __await__

    def _mark_seen(self) -> None:
        if self.done():
            self._unseen.pop(self, None)
