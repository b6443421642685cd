"""Describes row classes to the libraries that serialize objects: pickle, ``dataclasses`` and pydantic.

FastAPI uses pydantic for annotated parameters and results, and ``dataclasses.asdict`` for other results.
"""

from __future__ import annotations

import copy
import dataclasses
import typing
from collections.abc import Callable, Mapping
from typing import Any

from aurora_engine._schema.constraints import Default


class Deferred:
    """Pickles as the result of a call. It stands for a class that pickle cannot import by name."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._call = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self._call


@dataclasses.dataclass(frozen=True, repr=False)
class _Template:
    column: Any


def dataclass_attributes(kinds: Mapping[str, Any], defaults: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the class attributes that make ``dataclasses`` treat a class with these columns as a frozen dataclass."""
    fields = {}
    for name, kind in kinds.items():
        # The decorator would reject names that are not identifiers, and `Field` has no public constructor.
        field = fields[name] = copy.copy(dataclasses.fields(_Template)[0])
        field.name, field.type = name, kind
        default = defaults.get(name, dataclasses.MISSING)
        if isinstance(default, Default):
            field.default_factory = default.make
        else:
            field.default = default
    return {"__dataclass_fields__": fields, "__dataclass_params__": vars(_Template)["__dataclass_params__"]}


def pydantic_schema(cls: Any, handler: Any, base: type, asdict: Callable[[Any], dict[str, Any]]) -> Any:
    """Returns the pydantic schema of a row class, whose rows are objects with one property per column.

    A row of another subclass of ``base``, such as a generated one, is validated by its values.
    """
    from pydantic_core import core_schema  # noqa: PLC0415 - only pydantic calls this

    hints = typing.get_type_hints(cls, include_extras=True)
    fields = {
        name: core_schema.typed_dict_field(handler.generate_schema(hints[name]), required=name not in cls.__defaults__)
        for name in cls.__columns__
    }

    def validate(value: Any, validate_columns: Callable[[Any], dict[str, Any]]) -> Any:
        if isinstance(value, cls):
            return value
        return cls(**validate_columns(asdict(value) if isinstance(value, base) else value))

    def serialize(value: Any, serialize_columns: Callable[[Any], Any]) -> Any:
        if isinstance(value, cls):
            value = {name: value[name] for name in fields}
        return serialize_columns(value)

    columns = core_schema.typed_dict_schema(fields)
    return core_schema.no_info_wrap_validator_function(
        validate,
        columns,
        ref=f"{cls.__module__}.{cls.__qualname__}:{id(cls)}",
        serialization=core_schema.wrap_serializer_function_ser_schema(serialize, schema=columns),
    )
