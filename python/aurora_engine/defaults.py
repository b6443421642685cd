"""The defaults of a row class or a model. Values are kept with the table; functions stay with the class."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable
from typing import Any

from aurora_engine.rows import is_model
from aurora_engine.rules import Default


def values(cls: Any) -> dict[str, Any]:
    """The defaults that are the same for every row, ``None`` too, by column."""
    if is_model(cls):
        fields = cls.__pydantic_fields__.items()
        return {name: of.default for name, of in fields if not of.is_required() and of.default_factory is None}
    return {name: of for name, of in getattr(cls, "__defaults__", {}).items() if not isinstance(of, Default)}


def makers(cls: Any) -> dict[str, Callable[[], Any] | None]:
    """What makes the default of each column that has one; ``None`` where that is ``None``."""
    same = {name: None if of is None else itertools.repeat(of).__next__ for name, of in values(cls).items()}
    return {**same, **_functions(cls)}


def _functions(cls: Any) -> dict[str, Callable[[], Any]]:
    if is_model(cls):
        return {
            name: functools.partial(field.get_default, call_default_factory=True)
            for name, field in cls.__pydantic_fields__.items()
            if field.default_factory is not None
        }
    return {name: of.make for name, of in getattr(cls, "__defaults__", {}).items() if isinstance(of, Default)}
