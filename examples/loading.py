"""Bulk loads from Arrow and Polars data, from Parquet and CSV files, and from plain rows.

Pass a directory to keep the data on disk. Without one, the cluster is in memory. Needs polars and pyarrow.
"""

from __future__ import annotations

import datetime as dt
import sys
import tempfile
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any

import polars as pl
import pyarrow as pa

import aurora_engine as au
from aurora_engine import col


class Trade(au.Row, key=("symbol", "number")):
    """A trade. Rows are stored in key order, whatever order they are loaded in."""

    symbol: str
    number: int
    day: dt.date
    price: Annotated[Decimal, au.precision(12, 2)]
    note: str | None = None


def trades(first: int, count: int) -> pl.DataFrame:
    """Return an unsorted data frame of trades."""
    numbers = pl.int_range(first, first + count, eager=True)
    return pl.DataFrame(
        {
            "symbol": (numbers % 7).replace_strict(
                dict(enumerate(["AMD", "ARM", "IBM", "INTC", "NVDA", "SAP", "TSM"]))
            ),
            "number": numbers,
            "day": pl.Series([dt.date(2024, 1, 1)]).repeat_by(count).explode().dt.offset_by("3d"),
            "price": (numbers * 37 % 10_000).cast(pl.Decimal(12, 2)),
        }
    )


def from_elsewhere(first: int, count: int) -> Iterator[dict[str, Any]]:
    """Yield rows as dicts, as another program might produce them."""
    for number in range(first, first + count):
        yield {"symbol": "SAP", "number": number, "day": dt.date(2024, 2, 1), "price": Decimal(number % 100)}


def main(path: str | None = None) -> None:
    """Load one table from each kind of source in turn."""
    with au.open(path, memory=path is None) as db, tempfile.TemporaryDirectory() as folder:
        table = db.create_table("trades", Trade)

        # A data frame from Polars or any other Arrow library. The load sorts it.
        print("from polars:", db.load(table, trades(0, 50_000)))

        # Files, by path, folder or pattern. Columns are matched by name; CSV fields are parsed as the column types.
        trades(50_000, 10_000).write_parquet(Path(folder) / "part-1.parquet")
        trades(60_000, 10_000).write_parquet(Path(folder) / "part-2.parquet")
        trades(70_000, 5_000).write_csv(Path(folder) / "late.csv")
        print("from Parquet:", db.load(table, Path(folder) / "*.parquet"))
        print("from CSV:", db.load(table, Path(folder) / "late.csv"))

        # Any iterable of rows: typed rows, dicts, tuples.
        print("from dicts:", db.load(table, from_elsewhere(100_000, 1_000)))

        # A load is atomic: one duplicate key fails all of it, unless you pass on_conflict.
        again = pl.concat([trades(74_000, 1_000), trades(200_000, 1_000)])
        try:
            db.load(table, again)
        except au.exceptions.DuplicateKey as error:
            print("rejected:", error)
        print("new rows only:", db.load(table, again, on_conflict="skip"))

        # Read the data back as Arrow, without creating Python objects, or row by row.
        frame = pl.DataFrame(db.scan(table))
        print(frame.group_by("symbol").agg(pl.len(), pl.col("price").max()).sort("symbol"))
        print("as pyarrow:", pa.table(db.scan(table, "IBM", "INTC")).num_rows, "rows")
        with db.view() as view:
            costly = view.range(table, prefix="SAP", where=col("price") > Decimal(9_990), columns=["number", "price"])
            print("costly:", [(row.number, row.price) for row in costly][:3])


if __name__ == "__main__":
    main(*sys.argv[1:2])
