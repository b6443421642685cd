"""The defaults of a row class or a model. Constants are stored with the table, and functions stay in the class."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable
from typing import Any

from aurora_engine._schema.constraints import Default
from aurora_engine._schema.rows import is_model


def values(cls: Any) -> dict[str, Any]:
    """Returns the constant defaults other than ``None`` that can be stored as they are, by column."""
    if is_model(cls):
        validates = cls.model_config.get("validate_default", False)
        return {
            name: field.default
            for name, field in _with_default(cls).items()
            if field.default_factory is None and not (validates or field.validate_default)
        }
    return {name: default for name, default in _declared(cls).items() if not isinstance(default, Default)}


def makers(cls: Any) -> dict[str, Callable[[], Any]]:
    """Returns a function that produces the default, for each column whose default is not ``None``."""
    if is_model(cls):
        # One that is made of the other fields is for the model alone to make.
        fields = [(name, of) for name, of in _with_default(cls).items() if not of.default_factory_takes_validated_data]
        return {name: functools.partial(field.get_default, call_default_factory=True) for name, field in fields}
    return {
        name: default.make if isinstance(default, Default) else itertools.repeat(default).__next__
        for name, default in _declared(cls).items()
    }


def _with_default(model: Any) -> dict[str, Any]:
    fields = model.__pydantic_fields__.items()
    return {name: field for name, field in fields if not field.is_required() and field.default is not None}


def _declared(cls: Any) -> dict[str, Any]:
    return {name: default for name, default in getattr(cls, "__defaults__", {}).items() if default is not None}
