"""Converts NumPy structured arrays and dicts of arrays to Arrow tables."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from aurora_engine._files.libraries import library, library_of
from aurora_engine._query.load_objects import plain_values
from aurora_engine._query.load_times import check_times
from aurora_engine._util.text import plural
from aurora_engine.exceptions import StreamFailed


def is_arrays(data: Any) -> bool:
    """Returns whether the data is a structured array, or a mapping from names to arrays or lists."""
    if isinstance(data, Mapping):
        return bool(data) and all(isinstance(name, str) and _is_column(values) for name, values in data.items())
    return library_of(data) == "numpy" and bool(getattr(getattr(data, "dtype", None), "names", None))


def _is_column(values: Any) -> bool:
    return hasattr(values, "__len__") and not isinstance(values, str | bytes | Mapping)


def arrow_table(data: Any) -> Any:
    """Returns the arrays as a pyarrow table. Masked values and ``NaT`` are null, and ``NaN`` stays a float."""
    arrow, columns = library("pyarrow"), {}
    for name in data if isinstance(data, Mapping) else data.dtype.names:
        try:
            columns[name] = _array(arrow, plain_values(data[name]))
        except (arrow.ArrowException, ValueError, TypeError, OverflowError) as error:
            message = f'column "{name}": the array could not be read: {error}; nothing was loaded'
            raise StreamFailed(message, column=name) from error
        if library_of(data[name]) not in ("pyarrow", "polars"):
            check_times(name, data[name], columns[name].type)
        first = next(iter(columns))
        if len(columns[name]) != len(columns[first]):
            expected, got = f'{plural(len(columns[first]), "value")} as in "{first}"', str(len(columns[name]))
            message = f'column "{name}": expected {expected}, got {got}; nothing was loaded'
            raise StreamFailed(message, column=name, expected=expected, got=got)
    return arrow.table(columns)


def _array(arrow: Any, values: Any) -> Any:
    if library_of(values) == "polars":
        return values.to_arrow()  # as Python objects, its times would lose their nanoseconds
    if library_of(values) != "numpy":
        return values if isinstance(values, arrow.Array | arrow.ChunkedArray) else arrow.array(values)
    if values.ndim == 2 and values.size and values.dtype.name in ("float16", "float32", "float64"):
        numbers = values.ravel()
        numbers = numbers.astype("float32") if values.dtype.name == "float16" else numbers
        return arrow.FixedSizeListArray.from_arrays(_array(arrow, numbers), values.shape[1])
    # Arrow would end a fixed-width string at its first zero, and has no arrays of several dimensions.
    if values.ndim > 1 or values.dtype.kind in "SUT":
        empty = {"S": arrow.large_binary(), "U": arrow.large_string()}.get(values.dtype.kind)
        return arrow.array(values.tolist(), empty if values.ndim == 1 else None)
    if values.dtype.names:
        return arrow_table(values).to_struct_array()
    if values.dtype.kind == "M" and values.dtype.name.endswith(("[h]", "[m]")):
        values = values.astype("datetime64[s]")
    elif values.dtype.kind == "M" and values.dtype.name.endswith(("[W]", "[M]", "[Y]")):
        values = values.astype("datetime64[D]")
    return arrow.array(values.astype(values.dtype.newbyteorder("="), order="C", copy=False))
