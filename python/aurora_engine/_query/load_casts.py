"""Converts the columns of Arrow data whose values fit a column of another type.

Those are numbers for a ``numeric`` that is stored as text, and timestamps at midnight, as pandas has them, for a date.
The text of a ``tsvector`` gets the form on which searches rely.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from aurora_engine._files.libraries import library
from aurora_engine._schema.native import Convert, NumberEncoder, SearchEncoder
from aurora_engine.exceptions import StreamFailed


class Casts:
    """The conversions for one table. ``dates`` names its date columns."""

    def __init__(self, encoders: Mapping[str, Convert], dates: Collection[str]) -> None:
        self._numbers = {name for name, encode in encoders.items() if isinstance(encode, NumberEncoder)}
        self._searched = {name for name, encode in encoders.items() if isinstance(encode, SearchEncoder)}
        self._encoders, self._dates = encoders, dates

    def changes(self, field: Any) -> bool:
        """Whether a pyarrow field is converted."""
        if field.name not in self._dates and field.name not in self._numbers:
            return field.name in self._searched
        types = library("pyarrow").types
        kind = field.type.value_type if types.is_dictionary(field.type) else field.type
        if field.name in self._dates:
            return types.is_timestamp(kind) and kind.tz is None
        return bool(types.is_integer(kind) or types.is_floating(kind) or types.is_decimal(kind))

    def arrow(self, data: Any) -> Any:
        """Converts a pyarrow table."""
        arrow = library("pyarrow")
        for index, field in enumerate(data.schema):
            if not self.changes(field):
                continue
            values = data.column(index)
            if field.name in self._dates:
                new = values.cast(arrow.date32())
                if len(timed := values.filter(library("pyarrow.compute").not_equal(values, new))):
                    raise _not_midnight(field.name, timed[:1].cast(arrow.string())[0].as_py())
            else:
                texts = self._stored(field.name, values.cast(arrow.string()).to_pylist())
                new = arrow.array(texts, arrow.large_string())
            data = data.set_column(index, field.name, new)
        return data

    def polars(self, frame: Any) -> Any:
        """Converts a Polars frame."""
        polars = library("polars")
        for values in frame.get_columns():
            if values.name in self._dates and values.dtype == polars.Datetime and values.dtype.time_zone is None:
                if len(timed := values.filter(values != values.dt.truncate("1d"))):
                    raise _not_midnight(values.name, timed[:1].cast(polars.String)[0])
                frame = frame.with_columns(values.dt.date())
            elif values.name in self._searched or (values.name in self._numbers and values.dtype.is_numeric()):
                texts = self._stored(values.name, values.cast(polars.String).to_list())
                frame = frame.with_columns(polars.Series(values.name, texts, polars.String))
        return frame

    def _stored(self, column: str, texts: list[str | None]) -> list[str | None]:
        return [None if text is None else self._encoders[column](text) for text in texts]


def _not_midnight(column: str, got: str) -> StreamFailed:
    expected = "a date or a timestamp at midnight"
    message = f'column "{column}": expected {expected}, got {got}; drop the time of day first; nothing was loaded'
    return StreamFailed(message, column=column, expected=expected, got=got)
