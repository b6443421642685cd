"""Replaces the enums and IP addresses in the columns of a frame, because Arrow has no types for them."""

from __future__ import annotations

import enum
import math
from collections.abc import Iterable
from typing import Any

from aurora_engine._files.libraries import library, library_of
from aurora_engine._schema.native import address_text
from aurora_engine._schema.types import ADDRESSES

_NATIVE = (enum.Enum, *ADDRESSES)


def plain_values(values: Any) -> Any:
    """Returns a column as a list of stored values if it has such objects, and otherwise unchanged."""
    return [_plain(value) for value in values] if isinstance(_sample(values), _NATIVE) else values


def plain_frame(frame: Any) -> Any:
    """Does the same for each column of a pandas or Polars frame."""
    for name, values in _columns(frame):
        if (plain := plain_values(values)) is values:
            continue
        if library_of(frame) == "polars":
            frame = frame.with_columns(library("polars").Series(name, plain))
        else:
            frame = frame.copy(deep=False)
            frame[name] = type(values)(plain, index=frame.index, dtype=object)
    return frame


def address_columns(data: Any) -> list[str]:
    """Returns the names of the columns of a frame, or of a dict of arrays, that have IP addresses."""
    return [str(name) for name, values in _columns(data) if type(_sample(values, nested=False)) in ADDRESSES]


def _columns(data: Any) -> Iterable[tuple[Any, Any]]:
    if library_of(data) == "polars" and hasattr(data, "height"):
        data = data.to_dict()
    return data.items() if hasattr(data, "items") else ()


def _sample(values: Any, *, nested: bool = True) -> Any:
    """The first object of a column that is not a null. With ``nested``, lists are searched too."""
    if not isinstance(values, list | tuple) and str(getattr(values, "dtype", "")).lower() != "object":
        return None
    for value in values:
        found = _sample(value) if nested and isinstance(value, list | tuple) else value
        if not _is_null(found):
            return found
    return None


def _is_null(value: Any) -> bool:
    return value is None or type(value).__name__ == "NAType" or (isinstance(value, float) and math.isnan(value))


def _plain(value: Any) -> Any:
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    if isinstance(value, enum.Enum):
        return value.value
    return address_text(value) if type(value) in ADDRESSES else value
