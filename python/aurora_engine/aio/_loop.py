"""What the package needs of ``asyncio``. Importing that takes several MB, so a blocking worker never does."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")


async def to_thread(function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Runs ``asyncio.to_thread``."""
    import asyncio  # noqa: PLC0415 - see the module

    return await asyncio.to_thread(function, *args, **kwargs)


async def sleep(seconds: float) -> None:
    """Runs ``asyncio.sleep``."""
    import asyncio  # noqa: PLC0415 - see the module

    await asyncio.sleep(seconds)


@cache
def _future_class() -> Callable[[Any, Any], Any]:
    from aurora_engine.aio._future import OperationFuture  # noqa: PLC0415 - see the module

    return OperationFuture


def operation_future(loop: Any, unseen: Any) -> Any:
    """Returns a new `OperationFuture`."""
    return _future_class()(loop, unseen)
