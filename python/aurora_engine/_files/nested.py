"""Replaces the lists, structs, maps and durations of Arrow data with the text that their columns store."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from aurora_engine._files.libraries import library
from aurora_engine._schema.native import Convert
from aurora_engine._schema.vectors import VectorEncoder
from aurora_engine._util.json_text import Pairs, json_text
from aurora_engine.exceptions import StreamFailed


def flat_arrow(data: Any, encoders: Mapping[str, Convert]) -> Any:
    """Returns a pyarrow table in which those columns are text. It is JSON unless the column has an encoder."""
    arrow = library("pyarrow")
    for index, field in enumerate(data.schema):
        values = data.column(index)
        if isinstance(field.type, arrow.BaseExtensionType):
            values = arrow.chunked_array([chunk.storage for chunk in values.chunks], field.type.storage_type)
        if isinstance(vectors := encoders.get(field.name), VectorEncoder):
            data = data.set_column(index, field.name, vectors.arrow(arrow, values))
        elif arrow.types.is_nested(values.type) or (arrow.types.is_duration(values.type) and field.name in encoders):
            if any(_arrow_loses_digits(arrow, chunk) for chunk in values.chunks):
                raise _nanoseconds(field.name)
            plain, encode = _marking_maps(arrow, values.type), _encoder(encoders, field.name)
            texts = [None if value is None else encode(plain(value)) for value in values.to_pylist()]
            data = data.set_column(index, field.name, arrow.array(texts, arrow.large_string()))
    return data


def flat_polars(frame: Any, encoders: Mapping[str, Convert]) -> Any:
    """Does the same for a Polars frame."""
    polars = library("polars")
    for values in frame.get_columns():
        if isinstance(vectors := encoders.get(values.name), VectorEncoder):
            arrow = library("pyarrow")
            stored = vectors.arrow(arrow, arrow.chunked_array([values.to_arrow()]))
            frame = frame.with_columns(polars.Series(values.name, stored))
        elif values.dtype.is_nested() or (values.dtype == polars.Duration and values.name in encoders):
            if _polars_loses_digits(polars, values):
                raise _nanoseconds(values.name)
            encode = _encoder(encoders, values.name)
            texts = [None if value is None else encode(value) for value in values.to_list()]
            frame = frame.with_columns(polars.Series(values.name, texts, polars.String))
    return typed_nulls(frame)


def typed_nulls(frame: Any) -> Any:
    """Makes text of the Polars columns that have no type. Polars exports them with a buffer, which Arrow refuses."""
    polars = library("polars")
    return frame.with_columns(polars.col(polars.Null).cast(polars.String))


def _encoder(encoders: Mapping[str, Convert], column: str) -> Convert:
    return encoders.get(column) or json_text


def _arrow_loses_digits(arrow: Any, values: Any) -> bool:
    """Whether the array has a time of day with nanoseconds, which ``datetime.time`` cannot hold."""
    kind = values.type
    if kind == arrow.time64("ns"):
        return any(nanos % 1000 for nanos in values.drop_null().cast("int64").to_pylist())
    if arrow.types.is_map(kind):
        parts = [values.keys, values.items]
    elif arrow.types.is_struct(kind):
        parts = values.flatten()
    elif arrow.types.is_dictionary(kind):
        parts = [values.dictionary]
    else:
        parts = [values.flatten()] if hasattr(values, "flatten") else []
    return any(_arrow_loses_digits(arrow, part) for part in parts)


def _polars_loses_digits(polars: Any, values: Any) -> bool:
    """Whether the series has nanoseconds, which Polars drops from Python objects."""
    kind = values.dtype
    if kind == polars.Struct:
        return any(_polars_loses_digits(polars, values.struct.field(field.name)) for field in kind.fields)
    if kind in (polars.List, polars.Array):
        return _polars_loses_digits(polars, values.explode())
    if kind.is_nested():  # a map
        entries = polars.List(polars.Struct({"key": kind.key, "value": kind.value}))
        return _polars_loses_digits(polars, values.cast(entries))
    in_nanoseconds = kind == polars.Time or getattr(kind, "time_unit", None) == "ns"
    return in_nanoseconds and bool((values.to_physical() % 1000 != 0).any())


def _nanoseconds(column: str) -> StreamFailed:
    fault = "a time value has digits beyond microseconds, and a load never rounds; round it or cast it to text first"
    return StreamFailed(f'column "{column}": {fault}; nothing was loaded', column=column)


def _marking_maps(arrow: Any, kind: Any) -> Callable[[Any], Any]:
    """Returns a function that marks the maps in a value of this type. pyarrow gives them as lists of pairs."""
    if not arrow.types.is_nested(kind) or arrow.types.is_union(kind):
        return lambda value: value
    if arrow.types.is_map(kind):
        item = _marking_maps(arrow, kind.item_type)
        return lambda pairs: None if pairs is None else Pairs((key, item(value)) for key, value in pairs)
    if arrow.types.is_struct(kind):
        fields = {field.name: _marking_maps(arrow, field.type) for field in kind}
        return lambda struct: struct and {name: fields[name](value) for name, value in struct.items()}
    item = _marking_maps(arrow, kind.value_type)
    return lambda items: items and [item(value) for value in items]
