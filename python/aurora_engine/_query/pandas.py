"""Converts query results to pandas data frames."""

from __future__ import annotations

from typing import Any


def to_pandas(table: Any, nullable_integers: bool) -> Any:
    """Returns a ``pyarrow.Table`` as a data frame.

    With ``nullable_integers``, an integer column with nulls gets a nullable dtype such as ``Int64``. pyarrow makes it
    ``float64``, which rounds integers above 2**53.
    """
    import pandas as pd  # noqa: PLC0415 - optional dependencies
    import pyarrow as pa  # noqa: PLC0415

    frame = table.to_pandas()
    for name, column in zip(table.column_names, table.columns, strict=True):
        if nullable_integers and column.null_count and pa.types.is_integer(column.type):
            dtype = pd.api.types.pandas_dtype(f"Int{column.type.bit_width}")
            frame[name] = dtype.__from_arrow__(column)
    return frame
