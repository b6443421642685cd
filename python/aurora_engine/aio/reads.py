"""Views and queries for ``asyncio``. Calls that may wait for storage run in a thread, so the event loop never blocks.

A cancelled task stops waiting immediately. Its call in the thread stops at the next point where Ctrl-C would stop it.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, Generic, Literal, TypeVar, overload

from aurora_engine._engine import Cancellable
from aurora_engine._query.sql_results import SqlDialect, SqlParameters
from aurora_engine._schema.rows import AnyRow
from aurora_engine.aio._loop import to_thread

if TYPE_CHECKING:
    from aurora_engine._engine import AsyncTransaction, Cluster, Expr, GroupBy, Index, Scan, SqlResult, Table, View

R = TypeVar("R", bound=AnyRow)
T = TypeVar("T")

ROWS_AT_ONCE = 256
"""The number of rows fetched per switch to a worker thread."""


async def in_thread(call: Callable[[], T], tx: AsyncTransaction | None = None) -> T:
    """Runs a call in the loop's thread pool. With ``tx``, it runs in order with that transaction's operations."""
    cancellable = Cancellable(call)
    try:
        return await (to_thread(cancellable.run) if tx is None else tx._in_thread(cancellable.run))  # noqa: SLF001 - made for this
    finally:
        cancellable.cancel()


async def sql_in(source: Cluster | View, text: str, params: SqlParameters, dialect: SqlDialect) -> SqlResult:
    """Runs a statement in a thread and fetches all its rows there, so that reading the result never blocks."""

    def run() -> SqlResult:
        result = source.sql(text, params, dialect=dialect)
        _ = result.rowcount
        return result

    return await in_thread(run)


async def sql_in_transaction(tx: AsyncTransaction, text: str, params: SqlParameters, dialect: SqlDialect) -> SqlResult:
    """Implements ``AsyncTransaction.sql``."""
    return await in_thread(lambda: tx._blocking().sql(text, params, dialect=dialect), tx)  # noqa: SLF001 - made for this


async def change_schema_in(tx: AsyncTransaction, change: Callable[[Any], T]) -> T:
    """Implements ``AsyncTransaction.change_schema``."""
    return await in_thread(lambda: change(tx._blocking().schema), tx)  # noqa: SLF001 - made for this


def scan_in(tx: AsyncTransaction, *args: Any, **options: Any) -> AsyncScan[Any]:
    """Implements ``AsyncTransaction.scan``."""
    return AsyncScan(tx._blocking().scan(*args, **options), tx)  # noqa: SLF001 - made for this


async def restore_in(tx: AsyncTransaction, *args: Any) -> dict[str, int]:
    """Implements ``AsyncTransaction.restore_rows``. A thread reads; the task writes, because writes wait for locks."""
    restoration = await in_thread(lambda: tx._blocking()._restoration(*args), tx)  # noqa: SLF001 - made for this
    return await restoration.apply_async(tx)


async def _iterate(
    begin: Callable[[], Iterable[T]], at_once: int, tx: AsyncTransaction | None = None
) -> AsyncIterator[T]:
    items = await in_thread(lambda: iter(begin()), tx)
    while some := await in_thread(lambda: list(islice(items, at_once)), tx):
        for item in some:
            yield item


class AsyncScan(Generic[R]):
    """A query with the same steps as ``Scan``. Await its result, or read it with ``async for``."""

    def __init__(self, scan: Scan[R], tx: AsyncTransaction | None = None) -> None:
        self._scan, self._tx = scan, tx

    def filter(self, *conditions: Expr) -> AsyncScan[R]:
        """Like ``Scan.filter``."""
        return AsyncScan(self._scan.filter(*conditions), self._tx)

    def join(self, other: Any, *args: Any, **options: Any) -> AsyncScan[R]:
        """Like ``Scan.join``."""
        other = other._scan if isinstance(other, AsyncScan) else other  # noqa: SLF001 - one of its own kind
        return AsyncScan(self._scan.join(other, *args, **options), self._tx)

    def select(self, *columns: Expr | str, **named: Any) -> AsyncScan[Any]:
        """Like ``Scan.select``."""
        return AsyncScan(self._scan.select(*columns, **named), self._tx)

    def with_columns(self, **named: Any) -> AsyncScan[Any]:
        """Like ``Scan.with_columns``."""
        return AsyncScan(self._scan.with_columns(**named), self._tx)

    def group_by(self, *columns: Expr | str, **named: Any) -> AsyncGroupBy:
        """Like ``Scan.group_by``."""
        return AsyncGroupBy(self._scan.group_by(*columns, **named), self._tx)

    def agg(self, **aggregates: Any) -> AsyncScan[Any]:
        """Like ``Scan.agg``."""
        return AsyncScan(self._scan.agg(**aggregates), self._tx)

    def sort(self, *columns: Any, descending: bool | Sequence[bool] = False) -> AsyncScan[R]:
        """Like ``Scan.sort``."""
        return AsyncScan(self._scan.sort(*columns, descending=descending), self._tx)

    def limit(self, rows: int) -> AsyncScan[R]:
        """Like ``Scan.limit``."""
        return AsyncScan(self._scan.limit(rows), self._tx)

    async def count(self) -> int:
        """Like ``Scan.count``."""
        return await in_thread(self._scan.count, self._tx)

    async def to_arrow(self) -> Any:
        """Like ``Scan.to_arrow``."""
        return await in_thread(self._scan.to_arrow, self._tx)

    async def to_polars(self) -> Any:
        """Like ``Scan.to_polars``."""
        return await in_thread(self._scan.to_polars, self._tx)

    async def to_pandas(self) -> Any:
        """Like ``Scan.to_pandas``."""
        return await in_thread(self._scan.to_pandas, self._tx)

    async def to_numpy(self) -> dict[str, Any]:
        """Like ``Scan.to_numpy``."""
        return await in_thread(self._scan.to_numpy, self._tx)

    async def to_dicts(self) -> list[dict[str, Any]]:
        """Like ``Scan.to_dicts``."""
        return await in_thread(self._scan.to_dicts, self._tx)

    async def explain(self, *, analyze: bool = False) -> str:
        """Like ``Scan.explain``."""
        return await in_thread(lambda: self._scan.explain(analyze=analyze), self._tx)

    def batches(self) -> AsyncIterator[Any]:
        """Like ``Scan.batches``."""
        return _iterate(self._scan.batches, 1, self._tx)

    def __aiter__(self) -> AsyncIterator[R]:
        return _iterate(lambda: self._scan, ROWS_AT_ONCE, self._tx)

    def _repr_html_(self) -> str:
        return self._scan._repr_html_()

    def __repr__(self) -> str:
        return f"<Async{repr(self._scan)[1:]}"


class AsyncGroupBy:
    """Grouped rows. Call ``agg`` to compute values for each group."""

    def __init__(self, groups: GroupBy, tx: AsyncTransaction | None) -> None:
        self._groups, self._tx = groups, tx

    def agg(self, **aggregates: Any) -> AsyncScan[Any]:
        """Like ``GroupBy.agg``."""
        return AsyncScan(self._groups.agg(**aggregates), self._tx)


class AsyncView:
    """A consistent snapshot at one LSN: ``async with db.aio.view(at=...) as view``."""

    def __init__(self, view: View) -> None:
        self._view = view

    @property
    def lsn(self) -> int:
        """The LSN of the snapshot. The view sees all commits up to it."""
        return self._view.lsn

    def set_parallel_query(self, mode: Literal["off", "auto", "force"] | None) -> None:
        """Like ``View.set_parallel_query``."""
        self._view.set_parallel_query(mode)

    async def table(self, name: str) -> Table[Any]:
        """Like ``View.table``."""
        return await to_thread(self._view.table, name)

    @overload
    async def get(self, table: Table[R] | Index[R] | str, key: Any) -> R | None: ...
    @overload
    async def get(self, table: Table[Any] | Index[Any] | str, key: Any, *, columns: Sequence[str]) -> Any: ...
    async def get(self, table: Any, key: Any, *, columns: Any = None) -> Any:
        """Like ``View.get``."""
        return await to_thread(self._view.get, table, key, columns=columns)

    @overload
    async def get_many(self, table: Table[R] | str, keys: Iterable[Any]) -> list[R | None]: ...
    @overload
    async def get_many(self, table: Table[Any] | str, keys: Iterable[Any], *, columns: Sequence[str]) -> list[Any]: ...
    async def get_many(self, table: Any, keys: Iterable[Any], *, columns: Any = None) -> list[Any]:
        """Like ``View.get_many``."""
        return await to_thread(self._view.get_many, table, keys, columns=columns)

    def range(
        self, table: Table[R] | Index[R] | str, lo: Any = None, hi: Any = None, **options: Any
    ) -> AsyncIterator[R]:
        """Like ``View.range``, for use with ``async for``."""
        return _iterate(lambda: self._view.range(table, lo, hi, **options), ROWS_AT_ONCE)

    def scan(self, table: Table[R] | Index[R] | str, lo: Any = None, hi: Any = None, **options: Any) -> AsyncScan[R]:
        """Like ``View.scan``."""
        return AsyncScan(self._view.scan(table, lo, hi, **options))

    async def sql(self, text: str, params: SqlParameters = None, *, dialect: SqlDialect = None) -> SqlResult:
        """Like ``View.sql``."""
        return await sql_in(self._view, text, params, dialect)

    def __repr__(self) -> str:
        return f"<Async{repr(self._view)[1:]}"
