"""Applies the writes of ``restore_rows`` in an order that the table's constraints allow."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from operator import methodcaller
from typing import TYPE_CHECKING, Any

from aurora_engine._engine import lit
from aurora_engine._schema.constraints import ForeignKey
from aurora_engine.exceptions import DuplicateKey, ForeignKeyViolation, UsageError

if TYPE_CHECKING:
    from aurora_engine._engine import AsyncTransaction, Table, Transaction


@dataclass(frozen=True, slots=True)
class Restoration:
    """The writes that return a table's rows to an earlier state."""

    table: Table[Any]
    back: list[Any]
    """The earlier versions of the rows to write."""
    changed: list[Any]
    """The keys of those rows that still exist with different values."""
    gone: list[Any]
    """The keys of rows to delete, because they did not exist then."""
    nulled: Sequence[tuple[Any, str]] = ()
    """The keys and columns that have JSON's null and had SQL's. An upsert would keep the former."""

    def apply(self, tx: Transaction) -> dict[str, int]:
        """Applies the writes atomically, and returns the numbers of inserts, updates and deletes."""
        refusals: list[UsageError] = []
        for writes in self._orders(refusals):
            try:
                with tx.savepoint():
                    for write in writes:
                        write(tx)
                return self._counts()
            except UsageError as refused:
                refusals.append(refused)
        raise refusals[0]

    async def apply_async(self, tx: AsyncTransaction) -> dict[str, int]:
        """The awaitable form of ``apply``."""
        refusals: list[UsageError] = []
        for writes in self._orders(refusals):
            try:
                async with tx.savepoint():
                    for write in writes:
                        await write(tx)
                return self._counts()
            except UsageError as refused:
                refusals.append(refused)
        raise refusals[0]

    def _counts(self) -> dict[str, int]:
        return {"insert": len(self.back) - len(self.changed), "update": len(self.changed), "delete": len(self.gone)}

    def _orders(self, refusals: list[UsageError]) -> Iterator[list[methodcaller]]:
        """The writes in each order that is worth a try after those that were refused."""
        # All at once, for they may refer to each other.
        upsert = methodcaller("upsert_many", self.table, self.back)
        deletes = [methodcaller("delete", self.table, key) for key in self.gone]
        nulls = [methodcaller("update", self.table, key, **{name: lit(None)}) for key, name in self.nulled]
        yield [upsert, *nulls, *deletes]
        # A row that goes has a unique value of one that comes back, or another one that goes refers to it.
        if isinstance(refusals[0], (DuplicateKey, ForeignKeyViolation)) and (unlinks := self._unlinks()) is not None:
            yield [*unlinks, *deletes, upsert, *nulls]

    def _unlinks(self) -> list[methodcaller] | None:
        """What has the rows refer to none of their own table; ``None`` where a delete would take others along."""
        table = self.table
        in_key = {name for name, _ in table.schema.key}
        may_lack = [name for name, _, nullable in table.schema.columns if nullable and name not in in_key]
        nothing: dict[str, None] = {}
        for rule in table.constraints:
            if not isinstance(rule, ForeignKey) or rule.parent != table.name:
                continue
            column = next((column for column in rule.columns if column in may_lack), None)
            if column is not None:
                nothing[column] = None
            elif rule.on_delete == "cascade":
                return None
        return [methodcaller("update", table, key, **nothing) for key in (*self.changed, *self.gone) if nothing]
