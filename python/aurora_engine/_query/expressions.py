"""Expressions over the columns of a row, for updates, filters, constraints and aggregates.

```python
tx.update(accounts, 1, balance=col("balance") + 5)
db.scan(orders).filter((col("status") == "open") & (col("total") > Decimal("99.50")))
```

Integer and decimal arithmetic is exact, and rounds only with ``.round(scale)``. Decimals and floats cannot be mixed.
Logic is three-valued, as in SQL: a comparison with ``None`` is neither true nor false. An update evaluates its
expressions under the row lock, so no other transaction can change the row before the commit.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from aurora_engine._engine import Expr, _case, coalesce, col, lit

if TYPE_CHECKING:
    from aurora_engine._engine import _Operand

__all__ = ["Expr", "coalesce", "col", "lit", "when"]


class Then:
    """An incomplete conditional expression. ``.when(...)`` adds a branch, and ``.otherwise(...)`` completes it."""

    def __init__(self, branches: list[tuple[Expr, _Operand]]) -> None:
        """Use ``when(condition).then(value)``."""
        self._branches = branches

    def __repr__(self) -> str:
        """Names the missing call, because error messages show this text."""
        return "<when(...).then(...) that lacks .otherwise(value)>"

    def when(self, condition: Expr) -> When:
        """Adds a branch for rows in which no earlier condition is true."""
        return When(condition, self._branches)

    def otherwise(self, value: _Operand) -> Expr:
        """Sets the value for rows in which no condition is true, and returns the expression."""
        return _case(self._branches, value)


class When:
    """A condition that still needs its value from ``.then(...)``."""

    def __init__(self, condition: Expr, before: list[tuple[Expr, _Operand]]) -> None:
        """Use ``when(condition)``."""
        self._condition = condition
        self._before = before

    def then(self, value: _Operand) -> Then:
        """Sets the value for rows in which the condition is true."""
        return Then([*self._before, (self._condition, value)])


def when(condition: Expr) -> When:
    """Starts a conditional expression, like SQL's ``CASE``: ``when(col("n") > 0).then("some").otherwise("none")``."""
    return When(condition, [])
