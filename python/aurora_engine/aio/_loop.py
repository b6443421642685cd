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
def _future_classes() -> tuple[Callable[..., Any], Callable[..., Any]]:
    from aurora_engine.aio._future import CancelableFuture, OperationFuture  # noqa: PLC0415 - see the module

    return CancelableFuture, OperationFuture


def cancelable_future(loop: Any) -> Any:
    """Returns a new `CancelableFuture`, which is cheaper to await than an `OperationFuture`."""
    cancelable, _ = _future_classes()
    return cancelable(loop=loop)


def operation_future(loop: Any, unseen: Any) -> Any:
    """Returns a new `OperationFuture`."""
    _, operation = _future_classes()
    return operation(loop, unseen)
