"""Refuses the Python dates and times that pyarrow changes when it converts a column of objects."""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterable
from typing import Any

from aurora_engine._files.libraries import library
from aurora_engine.exceptions import StreamFailed


def check_times(column: str, values: Any, kind: Any) -> None:
    """Raises if converting the values to the Arrow type ``kind``, which pyarrow inferred, changed one of them."""
    if getattr(getattr(values, "dtype", None), "kind", "O") == "O":
        _check(column, enumerate(values), kind)


def _check(column: str, rows: Iterable[tuple[int, Any]], kind: Any) -> None:
    # The generators are lazy, so a column without dates and times is never read.
    types = library("pyarrow").types
    present = ((row, value) for row, value in rows if not _is_null(value))
    if types.is_dictionary(kind):
        _check(column, present, kind.value_type)
    elif types.is_list(kind):
        _check(column, ((row, item) for row, items in present for item in items), kind.value_type)
    elif types.is_struct(kind):
        structs = [(row, value) for row, value in present if isinstance(value, dict)]
        for field in kind:
            _check(column, [(row, struct.get(field.name)) for row, struct in structs], field.type)
    elif types.is_temporal(kind):
        first = None
        for row, value in present:
            first = first or _described(value)
            if _described(value) != first:
                expected = f"{first}, like the values before it"
            elif isinstance(value, dt.time) and value.tzinfo is not None:
                expected = "a time without a zone"
            elif getattr(value, "nanosecond", 0) and kind.unit != "ns":
                expected = 'whole microseconds; round it first with .floor("us")'
            else:
                continue
            message = f'row {row}, column "{column}": got {value!r}, but expected {expected}; nothing was loaded'
            raise StreamFailed(message, row=row, column=column, expected=expected, got=repr(value))


def _is_null(value: Any) -> bool:
    return value is None or isinstance(value, float) or type(value).__name__ in ("NAType", "NaTType")


def _described(value: Any) -> str:
    if isinstance(value, dt.datetime):
        return "a datetime without a zone" if value.utcoffset() is None else "a datetime with a zone"
    bases = (base for base in (dt.date, dt.time, dt.timedelta) if isinstance(value, base))
    return f"a {next(bases, type(value)).__name__}"
