"""Declarations of indexes, checks, foreign keys, computed defaults and auto-increment columns.

```python
class Account(
    au.Row,
    key="id",
    indexes=[au.index("by_owner", "owner", au.desc("opened")), au.index("by_email", "email", unique=True)],
    constraints=[
        au.check("solvent", col("balance") >= 0),
        au.foreign_key("owner", parent="owners", on_delete="cascade"),
    ],
):
    owner: int
    email: str | None
    id: int = au.auto()
    opened: au.Instant = au.default(au.now)
    balance: Annotated[Decimal, au.precision(18, 2)] = Decimal(0)
```
"""

from __future__ import annotations

import datetime as dt
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, cast

from aurora_engine._engine import Expr, Table
from aurora_engine._schema.keys import IndexColumn, index_parts
from aurora_engine._util.arguments import describe
from aurora_engine.exceptions import SchemaError

OnDelete = Literal["restrict", "cascade", "set null", "no action", "set default"]
"""What happens to the rows that refer to a row which is deleted, or whose key changes. See ``foreign_key``."""
Timing = Literal["immediate", "deferrable", "deferred"]
"""When a constraint is checked: with each write, at the commit if ``tx.set_constraints`` says so, or at the commit."""


@dataclass(frozen=True, slots=True)
class Default:
    """A default that is computed for each row. Create it with ``default`` or ``auto``."""

    make: Callable[[], Any]
    is_auto: bool = False


def default(make: Callable[[], Any]) -> Any:
    """Declares a default that is computed for each row: ``opened: au.Instant = au.default(au.now)``.

    ``make`` is called when the row object is created, before the insert. Examples are ``uuid.uuid4``, ``au.now``, and
    ``list`` for a ``Json`` column.
    """
    if not callable(cast("object", make)):
        raise _wrong("default", "make", "a function, such as au.now without ()", make)
    return Default(make)


def auto() -> Any:
    """Declares an auto-increment column: ``id: int = au.auto()``.

    A row that omits the column has ``None`` in it, and ``tx.insert`` returns the row with the assigned value. Values
    increase, may have gaps, and are never reused, except that ``truncate`` restarts the sequence. Inserting an explicit
    value advances the sequence past it.
    """
    return Default(lambda: None, is_auto=True)


def now() -> dt.datetime:
    """Returns the current time in UTC. Use ``au.default(au.now)`` for an ``Instant`` column."""
    return dt.datetime.now(dt.UTC)


@dataclass(frozen=True, slots=True)
class IndexOn:
    """The declaration of an index. Create it with ``index``."""

    name: str
    columns: tuple[IndexColumn, ...]
    unique: bool = False
    where: Expr | None = None
    timing: Timing = "immediate"


def index(
    name: str, *columns: IndexColumn, unique: bool = False, where: Expr | None = None, timing: Timing = "immediate"
) -> IndexOn:
    """Declares an index. Wrap a column in ``desc`` for descending order.

    A column can be an expression: ``au.index("by_owner", col("owner").str.to_lowercase(), "opened")``. The expression
    is evaluated when a row is written, and lookups use its result as the key.

    A unique index rejects two rows with the same values, unless one of the values is ``None``. With
    ``timing="deferred"`` it does so only at the commit. With ``where``, the index has only the rows that meet a
    condition.
    """
    if not isinstance(cast("object", where), Expr | None):
        raise _wrong(f"index {name}", "where", 'an expression, such as col("open")', where)
    if timing != "immediate" and not unique:
        raise _wrong(f"index {name}", "timing", '"immediate" for an index that is not unique', timing)
    return IndexOn(name, columns, unique, where, timing)


IndexArguments = tuple[str, Sequence[tuple[str | Expr, bool]], bool, Expr | None, Timing]


def index_arguments(declared: IndexOn) -> IndexArguments:
    """Converts the declaration of an index for the binding."""
    parts = index_parts(declared.columns, f"index {declared.name}")
    _check_unicode("index", declared.name, *(part for part, _ in parts))
    return declared.name, parts, declared.unique, declared.where, declared.timing


@dataclass(frozen=True, slots=True)
class Check:
    """A check constraint. Create it with ``check``."""

    name: str
    condition: Expr


def check(name: str, condition: Expr) -> Check:
    """Declares a condition that must not be false for any row: ``au.check("solvent", col("balance") >= 0)``.

    As in SQL, a row passes if the condition is unknown because a value is ``None``.
    """
    if not isinstance(cast("object", condition), Expr):
        raise _wrong(f"check {name}", "condition", 'an expression, such as col("balance") >= 0', condition)
    return Check(name, condition)


@dataclass(frozen=True, slots=True)
class ForeignKey:
    """A foreign key constraint. Create it with ``foreign_key``."""

    name: str
    columns: tuple[str, ...]
    parent: str
    on_delete: OnDelete
    on_update: OnDelete = "no action"
    parent_index: str | None = None
    timing: Timing = "immediate"


def foreign_key(
    *columns: str,
    parent: Table[Any] | str,
    on_delete: OnDelete = "restrict",
    name: str | None = None,
    on_update: OnDelete = "no action",
    parent_index: str | None = None,
    timing: Timing = "immediate",
) -> ForeignKey:
    """Declares that columns contain the key of a row in ``parent``, or ``None``.

    Args:
        columns: The referencing columns, in the order of the parent's key.
        parent: The referenced table or its name. A table can refer to itself.
        on_delete: The action when a parent row is deleted. ``"restrict"`` rejects the delete at once, and
            ``"no action"`` when the constraint is checked. ``"cascade"`` deletes the referencing rows. ``"set null"``
            and ``"set default"`` change their columns.
        name: The name of the constraint and of the index that is created for it. Defaults to the columns joined by
            ``_``, plus ``_fk``.
        on_update: The action when a parent row's key changes. ``"cascade"`` gives the referencing rows the new key.
        parent_index: The name of a unique index of the parent, to refer to instead of its primary key.
        timing: ``"deferred"`` checks the constraint at the commit. ``"deferrable"`` does so after
            ``tx.set_constraints(deferred=True)``.
    """
    name, parent = name or "_".join(columns) + "_fk", parent if isinstance(parent, str) else parent.name
    return ForeignKey(name, columns, parent, on_delete, on_update, parent_index, timing)


Constraint = Check | ForeignKey


def extras(
    of: str,
    indexes: Sequence[IndexOn],
    constraints: Sequence[Constraint],
    auto: str | None,
    defaults: Mapping[str, Any],
) -> dict[str, Any]:
    """Validates a table's declarations and converts them to plain lists for the binding."""
    for declared in indexes:
        if not isinstance(declared, IndexOn):
            raise _wrong(of, "indexes", "a result of au.index()", declared)
    for rule in constraints:
        if not isinstance(rule, Constraint):
            raise _wrong(of, "constraints", "a result of au.check() or au.foreign_key()", rule)
        others = (*rule.columns, rule.parent, rule.parent_index) if isinstance(rule, ForeignKey) else ()
        _check_unicode("constraint", rule.name, *others)
    return {
        "indexes": [index_arguments(one) for one in indexes],
        "checks": [(one.name, one.condition) for one in constraints if isinstance(one, Check)],
        "references": [one for one in constraints if isinstance(one, ForeignKey)],
        "auto": auto,
        "defaults": list(defaults.items()),
    }


def _check_unicode(of: str, *names: object) -> None:
    """Rejects a lone surrogate, as ``os.fsdecode`` makes of a bad byte. The binding's error would not say that."""
    for name in names:
        if isinstance(name, str) and any("\ud800" <= char <= "\udfff" for char in name):
            message = f"{of}: the name {name!a} has a lone surrogate; use valid Unicode"
            raise SchemaError(message, expected="valid Unicode", got=ascii(name))


def _wrong(of: str, option: str, expected: str, got: object) -> SchemaError:
    shown = describe(got)
    return SchemaError(f"{of}: argument {option}: expected {expected}, got {shown}", expected=expected, got=shown)
