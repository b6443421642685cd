"""Turns a Python function into one that SQL can call."""

from __future__ import annotations

import datetime as dt
import decimal
import inspect
import json
import types
import typing
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from aurora_engine._query.sql_results import arrow_types
from aurora_engine._util.arguments import invalid_option

Call: TypeAlias = Callable[[list[tuple[Any, ...]]], list[Any]]

_ARGUMENTS_MAX = 32
"""The number of arguments that ``*args`` can take."""

_SQL_TYPES: dict[Any, str] = {
    bool: "boolean",
    int: "bigint",
    float: "double precision",
    decimal.Decimal: "numeric",
    str: "text",
    bytes: "bytea",
    dt.date: "date",
    dt.time: "time without time zone",
    dt.datetime: "timestamp with time zone",
    dt.timedelta: "interval",
    uuid.UUID: "uuid",
    dict: "jsonb",
    inspect.Parameter.empty: "any",
    Any: "any",
    object: "any",
}

_ARROW_CLASSES: dict[str, Any] = {
    "BooleanArray": bool,
    "Int16Array": "smallint",
    "Int32Array": "integer",
    "Int64Array": int,
    "FloatArray": "real",
    "DoubleArray": float,
    "StringArray": str,
    "BinaryArray": bytes,
    "Date32Array": dt.date,
    "TimestampArray": dt.datetime,
    "Array": Any,
    "ChunkedArray": Any,
}


@dataclass(frozen=True)
class Definition:
    """What the compiled module needs to know about a function."""

    parameters: list[tuple[str, str]]
    required: int
    result: str
    deterministic: bool
    batch: bool
    call: Call


def _is_arrow_class(annotation: Any) -> bool:
    return isinstance(annotation, type) and annotation.__module__.startswith("pyarrow")


def _alternatives(annotation: Any) -> tuple[Any, ...]:
    is_union = typing.get_origin(annotation) in (typing.Union, types.UnionType)
    return typing.get_args(annotation) if is_union else (annotation,)


def _sql_type(annotation: Any, option: str) -> str:
    """The SQL type for a Python type, an Arrow array class or a SQL name."""
    match [one for one in _alternatives(annotation) if one is not types.NoneType]:
        case [str(name)]:
            return name.lower()
        case [one] if _is_arrow_class(one) and one.__name__ in _ARROW_CLASSES:
            return _sql_type(_ARROW_CLASSES[one.__name__], option)
        case [one] if typing.get_origin(one) is list:
            return _sql_type(typing.get_args(one)[0], option).removesuffix("[]") + "[]"
        case [one] if (typing.get_origin(one) or one) in _SQL_TYPES:
            return _SQL_TYPES[typing.get_origin(one) or one]
    raise invalid_option(option, "a type such as int, str or list[float], or a SQL type's name", repr(annotation))


def _declared(function: Callable[..., Any]) -> tuple[list[tuple[str, Any]], int, Any]:
    """The names and annotations of the parameters, the number of required ones, and the result's annotation."""
    try:
        signature = inspect.signature(function, eval_str=True)
    except (ValueError, NameError) as error:
        expected = "a function whose annotations can be read, or both parameters= and returns="
        raise invalid_option("function", expected, repr(function)) from error
    declared: list[tuple[str, Any]] = []
    required = 0
    for parameter in signature.parameters.values():
        if parameter.kind is parameter.VAR_POSITIONAL:
            declared += [("", parameter.annotation)] * _ARGUMENTS_MAX
        elif parameter.kind in (parameter.POSITIONAL_ONLY, parameter.POSITIONAL_OR_KEYWORD):
            declared.append((parameter.name, parameter.annotation))
            required += parameter.default is parameter.empty
    return declared, required, signature.return_annotation


def _by_row(function: Callable[..., Any], annotations: list[Any]) -> Call:
    takes_none = [types.NoneType in _alternatives(annotation) for annotation in annotations]

    def result(row: tuple[Any, ...]) -> Any:
        if None in row and any(value is None and not takes for value, takes in zip(row, takes_none, strict=False)):
            return None
        return function(*row)

    return lambda rows: [result(row) for row in rows]


def _by_batch(function: Callable[..., Any], sql_types: list[str]) -> Call:
    import pyarrow as pa  # noqa: PLC0415 - an optional dependency

    kinds = [arrow_types(pa).get(name) for name in sql_types]

    def call(rows: list[tuple[Any, ...]]) -> list[Any]:
        columns = zip(zip(*rows, strict=True), kinds, strict=False)
        results: list[Any] = pa.array(function(*(pa.array(values, kind) for values, kind in columns))).to_pylist()
        if len(results) != len(rows):
            raise ValueError(f"it returned {len(results)} values for {len(rows)} rows; return one for each row")
        return results

    return call


def _as_json(call: Call) -> Call:
    return lambda rows: [None if value is None else json.dumps(value) for value in call(rows)]


def define(
    function: Callable[..., Any],
    parameters: Sequence[Any] | None,
    returns: Any,
    *,
    batch: bool | None,
    deterministic: bool,
) -> Definition:
    """See ``Cluster.create_function``."""
    if not callable(function) or inspect.iscoroutinefunction(function):
        raise invalid_option("function", "a callable that is not async", repr(function))
    declared, required, result = _declared(function) if parameters is None or returns is None else ([], 0, None)
    if batch is None:
        batch = any(map(_is_arrow_class, [*(annotation for _, annotation in declared), *(parameters or ())]))
    if parameters is not None:
        declared, required = [("", given) for given in parameters], len(parameters)
    result_type = _sql_type(result if returns is None else returns, "returns")
    if result_type == "any":
        raise invalid_option("returns", "the type of the result, because no annotation gives it", repr(returns))
    if batch and not declared:
        raise invalid_option("batch", "False for a function without parameters", repr(batch))
    typed = [(name, _sql_type(annotation, "parameters")) for name, annotation in declared]
    if batch:
        call = _by_batch(function, [name for _, name in typed])
    else:
        call = _by_row(function, [annotation for _, annotation in declared])
    if result_type in ("json", "jsonb"):
        call = _as_json(call)
    return Definition(typed, required, result_type, deterministic, batch, call)
