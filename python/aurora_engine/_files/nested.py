"""Replaces the lists, structs and maps of Arrow data with JSON text."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from aurora_engine._files.json_text import Pairs, json_text
from aurora_engine._files.libraries import library


def flat_arrow(data: Any) -> Any:
    """Returns a pyarrow table whose nested columns are JSON text."""
    arrow = library("pyarrow")
    for index, field in enumerate(data.schema):
        values = data.column(index)
        if isinstance(field.type, arrow.BaseExtensionType):
            values = arrow.chunked_array([chunk.storage for chunk in values.chunks], field.type.storage_type)
        if arrow.types.is_nested(values.type):
            plain = _marking_maps(arrow, values.type)
            texts = [None if value is None else json_text(plain(value)) for value in values.to_pylist()]
            data = data.set_column(index, field.name, arrow.array(texts, arrow.large_string()))
    return data


def flat_polars(frame: Any) -> Any:
    """Returns a Polars frame whose nested columns are JSON text."""
    polars = library("polars")
    return frame.with_columns(
        polars.Series(name, [None if it is None else json_text(it) for it in frame[name].to_list()], polars.String)
        for name, kind in frame.schema.items()
        if kind.is_nested()
    )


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
