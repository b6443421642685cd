"""Writes the rows of a table to a Parquet file, with every value unchanged."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from aurora_engine._engine import SqlResult, View
from aurora_engine._export.tables import Relation
from aurora_engine._files.libraries import library
from aurora_engine._query.sql_results import arrow_types, decimal_type

_GROUP_ROWS, _GROUP_BYTES = 1 << 17, 16 << 20
"""A row group is kept in memory until it reaches either size."""


class Written(NamedTuple):
    """What a file holds."""

    rows: int
    text_columns: list[str]
    """The columns that are text only because their usual type cannot hold one of their values."""


def write(view: View, relation: Relation, path: Path, on_rows: Callable[[int], None]) -> Written | None:
    """Writes the file, unless the table has no columns. ``on_rows`` receives the number of rows so far."""
    arrow = library("pyarrow", "export")
    as_text: list[int] = []
    while True:
        result = view._stream_sql(relation.database, relation.select("*"))  # noqa: SLF001 - made for this
        if not result.columns:
            return None
        schema = _schema(arrow, result, as_text).with_metadata(
            {"aurora.table": str(relation), "aurora.lsn": str(view.lsn)}
        )
        rows, unfit = _write_rows(arrow, result, schema, path, on_rows)
        if unfit is None:
            return Written(rows, [schema.names[position] for position in sorted(as_text)])
        # Such values are rare, so starting again is cheaper than searching every table for them first.
        as_text.append(unfit)


def _write_rows(
    arrow: Any, result: SqlResult, schema: Any, path: Path, on_rows: Callable[[int], None]
) -> tuple[int, int | None]:
    """Returns the number of rows, and the position of the column that has stopped it, if one has."""
    rows, group, group_rows, group_bytes = 0, [], 0, 0
    with (
        path.open("wb") as file,
        library("pyarrow.parquet", "export").ParquetWriter(file, schema, compression="zstd") as writer,
    ):
        while (batch := result._next_batch(schema, rows)) is not None:  # noqa: SLF001 - made for this
            if isinstance(batch, int):
                return rows, batch
            group.append(part := arrow.table(batch))
            rows, group_rows, group_bytes = rows + len(part), group_rows + len(part), group_bytes + part.nbytes
            if group_rows >= _GROUP_ROWS or group_bytes >= _GROUP_BYTES:
                writer.write_table(arrow.concat_tables(group))
                group, group_rows, group_bytes = [], 0, 0
            on_rows(rows)
        if group:
            writer.write_table(arrow.concat_tables(group))
    return rows, None


def _schema(arrow: Any, result: SqlResult, as_text: list[int]) -> Any:
    described = zip(result.types, result._description or (), strict=True)  # noqa: SLF001 - made for this
    return arrow.schema(
        arrow.field(
            name,
            arrow.string() if position in as_text else _type(arrow, kind, precision, scale),
            metadata={"aurora.type": kind},
        )
        for position, (kind, (name, _, _, precision, scale)) in enumerate(described)
    )


def _type(arrow: Any, kind: str, precision: int | None, scale: int | None) -> Any:
    if kind.endswith("[]"):
        return arrow.list_(_type(arrow, kind.removesuffix("[]"), precision, scale))
    if kind in ("vector", "halfvec"):
        return arrow.list_(arrow.float32())
    if kind == "numeric":
        return decimal_type(arrow, precision, scale) or arrow.string()
    # An interval has months, which a duration lacks.
    return arrow.string() if kind == "interval" else arrow_types(arrow).get(kind, arrow.string())
