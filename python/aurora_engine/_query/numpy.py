"""Converts query results to NumPy arrays."""

from __future__ import annotations

from typing import Any


def to_numpy(table: Any) -> dict[str, Any]:
    """Returns the columns of a ``pyarrow.Table`` as NumPy arrays, by name.

    Contiguous number, date and timestamp columns without nulls are not copied. A column with nulls becomes a masked
    array. Strings, bytes, decimals and times of day become object arrays. Vectors become a matrix with one row each.
    """
    return {name: _column(column) for name, column in zip(table.column_names, table.columns, strict=True)}


def _column(column: Any) -> Any:
    import numpy as np  # noqa: PLC0415 - only those who ask for arrays need it
    import pyarrow as pa  # noqa: PLC0415

    array = column.chunk(0) if column.num_chunks == 1 else column.combine_chunks()
    if isinstance(array, pa.ChunkedArray):
        # None at all, or more than one array of its type can hold.
        array = pa.concat_arrays(array.chunks) if array.num_chunks else pa.array([], column.type)
    if isinstance(array, pa.ExtensionArray):
        array = array.storage
    if pa.types.is_fixed_size_list(array.type):
        size = array.type.list_size
        matrix = array.values.slice(array.offset * size, len(array) * size).to_numpy().reshape(-1, size)
        nulls = array.is_null().to_numpy(zero_copy_only=False)
        return np.ma.MaskedArray(matrix, mask=np.repeat(nulls, size)) if array.null_count else matrix
    if array.null_count == 0:
        return array.to_numpy(zero_copy_only=False)
    mask = array.is_null().to_numpy(zero_copy_only=False)
    flat = pa.types.is_primitive(array.type) and not pa.types.is_time(array.type)
    if flat and not pa.types.is_boolean(array.type):
        # The same values without the bits that say which are null.
        values = pa.Array.from_buffers(array.type, len(array), [None, array.buffers()[1]], offset=array.offset)
        return np.ma.MaskedArray(values.to_numpy(zero_copy_only=False), mask=mask)
    values = array.fill_null(False) if pa.types.is_boolean(array.type) else array
    return np.ma.MaskedArray(values.to_numpy(zero_copy_only=False), mask=mask)
