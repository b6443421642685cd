"""Views and queries for ``asyncio``: whatever may wait for storage does so in a thread, and the loop goes on.

A task that is cancelled waits no longer; the call that its thread is in goes on to its end.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, Generic, Literal, TypeVar, overload

from aurora_engine.rows import AnyRow

if TYPE_CHECKING:
    from aurora_engine._engine import Expr, GroupBy, Index, Scan, Table, View

R = TypeVar("R", bound=AnyRow)
T = TypeVar("T")

ROWS_AT_ONCE = 256
"""Rows that share the cost of a change of threads."""


async def _iterate(begin: Callable[[], Iterable[T]], at_once: int) -> AsyncIterator[T]:
    items = await asyncio.to_thread(lambda: iter(begin()))
    while some := await asyncio.to_thread(lambda: list(islice(items, at_once))):
        for item in some:
            yield item


class AsyncScan(Generic[R]):
    """A ``Scan`` whose steps are the same, and whose result is awaited or read by ``async for``."""

    def __init__(self, scan: Scan[R]) -> None:
        self._scan = scan

    def filter(self, *conditions: Expr) -> AsyncScan[R]:
        """As ``Scan.filter``."""
        return AsyncScan(self._scan.filter(*conditions))

    def join(self, other: Any, *args: Any, **options: Any) -> AsyncScan[R]:
        """As ``Scan.join``."""
        other = other._scan if isinstance(other, AsyncScan) else other  # noqa: SLF001 - one of its own kind
        return AsyncScan(self._scan.join(other, *args, **options))

    def select(self, *columns: Expr | str, **named: Any) -> AsyncScan[Any]:
        """As ``Scan.select``."""
        return AsyncScan(self._scan.select(*columns, **named))

    def with_columns(self, **named: Any) -> AsyncScan[Any]:
        """As ``Scan.with_columns``."""
        return AsyncScan(self._scan.with_columns(**named))

    def group_by(self, *columns: Expr | str, **named: Any) -> AsyncGroupBy:
        """As ``Scan.group_by``."""
        return AsyncGroupBy(self._scan.group_by(*columns, **named))

    def agg(self, **aggregates: Any) -> AsyncScan[Any]:
        """As ``Scan.agg``."""
        return AsyncScan(self._scan.agg(**aggregates))

    def sort(self, *columns: Any, descending: bool | Sequence[bool] = False) -> AsyncScan[R]:
        """As ``Scan.sort``."""
        return AsyncScan(self._scan.sort(*columns, descending=descending))

    def limit(self, rows: int) -> AsyncScan[R]:
        """As ``Scan.limit``."""
        return AsyncScan(self._scan.limit(rows))

    async def count(self) -> int:
        """As ``Scan.count``."""
        return await asyncio.to_thread(self._scan.count)

    async def to_arrow(self) -> Any:
        """As ``Scan.to_arrow``."""
        return await asyncio.to_thread(self._scan.to_arrow)

    async def to_polars(self) -> Any:
        """As ``Scan.to_polars``."""
        return await asyncio.to_thread(self._scan.to_polars)

    async def to_pandas(self) -> Any:
        """As ``Scan.to_pandas``."""
        return await asyncio.to_thread(self._scan.to_pandas)

    async def to_numpy(self) -> dict[str, Any]:
        """As ``Scan.to_numpy``."""
        return await asyncio.to_thread(self._scan.to_numpy)

    async def to_dicts(self) -> list[dict[str, Any]]:
        """As ``Scan.to_dicts``."""
        return await asyncio.to_thread(self._scan.to_dicts)

    async def explain(self, *, analyze: bool = False) -> str:
        """As ``Scan.explain``."""
        return await asyncio.to_thread(self._scan.explain, analyze=analyze)

    def batches(self) -> AsyncIterator[Any]:
        """As ``Scan.batches``."""
        return _iterate(self._scan.batches, 1)

    def __aiter__(self) -> AsyncIterator[R]:
        return _iterate(lambda: self._scan, ROWS_AT_ONCE)

    def __repr__(self) -> str:
        return f"<Async{repr(self._scan)[1:]}"


class AsyncGroupBy:
    """Rows in groups; ``agg`` says what is wanted of each."""

    def __init__(self, groups: GroupBy) -> None:
        self._groups = groups

    def agg(self, **aggregates: Any) -> AsyncScan[Any]:
        """As ``GroupBy.agg``."""
        return AsyncScan(self._groups.agg(**aggregates))


class AsyncView:
    """Everything as it was at one LSN: ``async with db.aio.view(at=...) as view``."""

    def __init__(self, view: View) -> None:
        self._view = view

    @property
    def lsn(self) -> int:
        """What the view sees: everything up to this LSN."""
        return self._view.lsn

    def set_parallel_query(self, mode: Literal["off", "auto", "force"] | None) -> None:
        """As ``View.set_parallel_query``."""
        self._view.set_parallel_query(mode)

    async def table(self, name: str) -> Table[Any]:
        """As ``View.table``."""
        return await asyncio.to_thread(self._view.table, name)

    @overload
    async def get(self, table: Table[R] | Index[R], key: Any) -> R | None: ...
    @overload
    async def get(self, table: Table[Any] | Index[Any], key: Any, *, columns: Sequence[str]) -> Any: ...
    async def get(self, table: Any, key: Any, *, columns: Any = None) -> Any:
        """As ``View.get``."""
        return await asyncio.to_thread(self._view.get, table, key, columns=columns)

    @overload
    async def get_many(self, table: Table[R], keys: Iterable[Any]) -> list[R | None]: ...
    @overload
    async def get_many(self, table: Table[Any], keys: Iterable[Any], *, columns: Sequence[str]) -> list[Any]: ...
    async def get_many(self, table: Any, keys: Iterable[Any], *, columns: Any = None) -> list[Any]:
        """As ``View.get_many``."""
        return await asyncio.to_thread(self._view.get_many, table, keys, columns=columns)

    def range(self, table: Table[R] | Index[R], lo: Any = None, hi: Any = None, **options: Any) -> AsyncIterator[R]:
        """As ``View.range``, with its options, for ``async for``."""
        return _iterate(lambda: self._view.range(table, lo, hi, **options), ROWS_AT_ONCE)

    def scan(self, table: Table[R] | Index[R], lo: Any = None, hi: Any = None, **options: Any) -> AsyncScan[R]:
        """As ``View.scan``, with its options."""
        return AsyncScan(self._view.scan(table, lo, hi, **options))

    def __repr__(self) -> str:
        return f"<Async{repr(self._view)[1:]}"
