"""Converts query results to pandas data frames."""

from __future__ import annotations

import sys
from typing import Any


def to_pandas(table: Any) -> Any:
    """Returns a ``pyarrow.Table`` as a data frame.

    An integer column with nulls gets a nullable dtype such as ``Int64``. pyarrow would make it ``float64``, which
    rounds integers above 2**53.
    """
    import pandas as pd  # noqa: PLC0415 - optional dependencies
    import pyarrow as pa  # noqa: PLC0415

    # The names of a SQL result may repeat, and pyarrow would choose the types by name.
    frame = table.rename_columns([str(position) for position in range(table.num_columns)]).to_pandas()
    for name, column in zip(frame.columns, table.columns, strict=True):
        if column.null_count and pa.types.is_integer(column.type):
            dtype = pd.api.types.pandas_dtype(f"Int{column.type.bit_width}")
            frame[name] = dtype.__from_arrow__(column)
    frame.columns = table.column_names
    return frame


class _NamedRow(tuple[Any, ...]):
    _fields: list[str]


def named_row(row: tuple[Any, ...], result: Any) -> tuple[Any, ...]:
    """Gives the first row of a SQL result the attribute from which ``pd.DataFrame(result)`` takes the column names."""
    # Other readers must get a plain tuple: YAML's safe dumper, for one, refuses a subclass.
    if _calling_method() is None:
        return row
    named = _NamedRow(row)
    named._fields = result.columns
    return named


def apparent_class(result: Any) -> Any:
    """Implements ``SqlResult.__class__``: to ``pd.DataFrame(result)``, a result without rows is an empty frame.

    It has no first row to carry the names, and pandas asks no other iterable for its columns.
    """
    if _calling_method() == "__init__" and next(iter(result), None) is None:
        frame = sys.modules["pandas"].DataFrame
        if hasattr(frame(), "_mgr"):
            return frame
    return type(result)


def empty_manager(result: Any) -> Any:
    """Implements ``SqlResult._mgr``, which is all that pandas reads of a frame that it copies."""
    if _calling_method() is None:
        raise AttributeError("_mgr")
    return sys.modules["pandas"].DataFrame(columns=result.columns)._mgr  # noqa: SLF001


def _calling_method() -> str | None:
    """The method of ``pd.DataFrame`` that has caused the call of a hook, if one has."""
    reader = sys._getframe(1).f_back  # noqa: SLF001 - a documented function
    return reader.f_code.co_name if reader and reader.f_globals.get("__name__") == "pandas.core.frame" else None
