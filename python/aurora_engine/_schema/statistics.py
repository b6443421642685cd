"""Table and column statistics."""

from __future__ import annotations

import datetime as dt
from dataclasses import dataclass
from typing import Any

from aurora_engine import _engine


@dataclass(frozen=True, slots=True)
class ColumnStatistics:
    """The statistics of one column, as of the last ``analyze``."""

    nulls: int
    """The number of rows in which the column is ``None``."""
    distinct: int
    """The number of distinct values, within about 2%. Values in overflow pages all count as distinct."""
    least: Any
    """The smallest value, ignoring JSON, and strings and bytes longer than 64 bytes."""
    greatest: Any
    """The largest value, ignoring JSON, and strings and bytes longer than 64 bytes."""


@dataclass(frozen=True, slots=True)
class TableStatistics:
    """A table's current size, and its column statistics as of the last ``analyze``."""

    rows: int
    """The exact number of rows, including those of commits that are not yet durable."""
    bytes: int
    """The size of the extents allocated to the table."""
    index_bytes: int
    """The size of the extents allocated to all of its indexes."""
    bytes_by_index: dict[str, int]
    """The allocated size of each index, by name."""
    analyzed_lsn: int | None
    """The LSN of the snapshot that the last ``analyze`` read."""
    analyzed: dt.datetime | None
    """The time of the last ``analyze``."""
    columns: dict[str, ColumnStatistics]
    """The statistics by column name, in column order. Empty before the first ``analyze``."""


def statistics_of(cluster: _engine.Cluster, name: str) -> TableStatistics:
    """Returns the statistics of a table."""
    rows, size, indexes, analyzed = _engine.statistics(cluster, name)
    lsn, time, columns = analyzed if analyzed is not None else (None, None, [])
    by_index, by_column = dict(indexes), {name: ColumnStatistics(*figures) for name, *figures in columns}
    return TableStatistics(rows, size, sum(by_index.values()), by_index, lsn, time, by_column)
