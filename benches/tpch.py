"""TPC-H's lineitem and orders, and the queries over them: each as SQL for DuckDB and as a scan."""

from __future__ import annotations

import datetime as dt
import subprocess
import sys
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any

import polars as pl

import aurora_engine as au
from aurora_engine import col

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

KEYS = {"lineitem": ("l_orderkey", "l_linenumber"), "orders": ("o_orderkey",)}


def generate_files(tables: Collection[str], folder: Path, scale: float) -> dict[str, Path]:
    """Write tables to Parquet files. The generator takes seconds to start, so one call is faster than many."""
    tool = Path(sys.executable).with_name("tpchgen-cli")
    command = [str(tool), "parquet", "-s", str(scale), "--tables", ",".join(tables), "--output-dir", str(folder)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    return {table: folder / f"{table}.parquet" for table in tables}


def generate_file(table: str, folder: Path, scale: float) -> Path:
    """Write a table to a Parquet file."""
    return generate_files([table], folder, scale)[table]


def generate(table: str, folder: Path, scale: float) -> pl.DataFrame:
    """Make a table, in the order of its key. TPC-H has no nulls: orders gets two columns that are mostly so."""
    rows = pl.read_parquet(generate_file(table, folder, scale)).sort(KEYS[table])
    if table != "orders":
        return rows
    return rows.with_columns(
        o_refund=pl.when(pl.col("o_custkey") % 10 == 0).then("o_totalprice"),
        o_cancelled=pl.when(pl.col("o_custkey") % 7 == 0).then("o_orderdate"),
    )


@dataclass(frozen=True)
class Query:
    """One question, and the share of DuckDB's time that it may take."""

    name: str
    sql: str
    build: Callable[[Callable[[str], Any]], Any]
    """Makes the query of what gives the scan of a table by its name."""
    budget: float = 1.0

    def on(self, db: au.Cluster) -> Any:
        """Return the query, not run yet."""
        return self.build(lambda table: db.scan(db.table(table)))


def revenue(scan: Any) -> Any:
    """TPC-H Q6 over a scan of lineitem."""
    return scan.filter(
        (col("l_shipdate") >= dt.date(1994, 1, 1)) & (col("l_shipdate") < dt.date(1995, 1, 1)),
        col("l_discount").is_between(Decimal("0.05"), Decimal("0.07")),
        col("l_quantity") < 24,
    ).agg(revenue=(col("l_extendedprice") * col("l_discount")).sum())


def pricing(scan: Any) -> Any:
    """TPC-H Q1 over a scan of lineitem."""
    net = col("l_extendedprice") * (1 - col("l_discount"))
    rows = scan.filter(col("l_shipdate") <= dt.date(1998, 9, 2)).group_by("l_returnflag", "l_linestatus")
    return rows.agg(
        qty=col("l_quantity").sum(),
        base=col("l_extendedprice").sum(),
        net=net.sum(),
        charge=(net * (1 + col("l_tax"))).sum(),
        avg_qty=col("l_quantity").mean(),
        avg_price=col("l_extendedprice").mean(),
        avg_disc=col("l_discount").mean(),
        n=au.count(),
    ).sort("l_returnflag", "l_linestatus")


Q6 = Query(
    "Q6",
    "select sum(l_extendedprice * l_discount) from lineitem where l_shipdate >= date '1994-01-01' and l_shipdate < "
    "date '1995-01-01' and l_discount between 0.05 and 0.07 and l_quantity < 24",
    lambda scan: revenue(scan("lineitem")),
    budget=0.4,
)
Q1 = Query(
    "Q1",
    "select l_returnflag, l_linestatus, sum(l_quantity), sum(l_extendedprice), sum(l_extendedprice * (1 - "
    "l_discount)), sum(l_extendedprice * (1 - l_discount) * (1 + l_tax)), avg(l_quantity), avg(l_extendedprice), "
    "avg(l_discount), count(*) from lineitem where l_shipdate <= date '1998-09-02' group by all order by all",
    lambda scan: pricing(scan("lineitem")),
    budget=0.5,
)
FURTHER = (
    Query(
        "selective string filter",
        "select count(*) from lineitem where l_shipmode = 'RAIL' and l_shipinstruct = 'NONE'",
        lambda scan: scan("lineitem").filter(col("l_shipmode") == "RAIL", col("l_shipinstruct") == "NONE")
        .agg(n=au.count()),
    ),
    Query(
        "LIKE",
        "select count(*) from lineitem where l_comment like '%special%requests%'",
        lambda scan: scan("lineitem").filter(col("l_comment").str.like("%special%requests%")).agg(n=au.count()),
    ),
    Query(
        "group by 10,000 suppliers",
        "select l_suppkey, sum(l_quantity) from lineitem group by l_suppkey",
        lambda scan: scan("lineitem").group_by("l_suppkey").agg(q=col("l_quantity").sum()),
    ),
    Query(
        "group by all orders",
        "select l_orderkey, count(*) from lineitem group by l_orderkey having count(*) > 6",
        lambda scan: scan("lineitem").group_by("l_orderkey").agg(n=au.count()).filter(col("n") > 6),
    ),
    Query(
        "count distinct",
        "select count(distinct l_partkey) from lineitem",
        lambda scan: scan("lineitem").agg(n=col("l_partkey").n_unique()),
    ),
    Query(
        "top 100 orders",
        "select o_orderkey, o_totalprice from orders order by o_totalprice desc, o_orderkey desc limit 100",
        lambda scan: scan("orders").select("o_orderkey", "o_totalprice")
        .sort("o_totalprice", "o_orderkey", descending=True).limit(100),
    ),
    Query(
        "wide projection",
        "select * from lineitem where l_quantity = 50",
        lambda scan: scan("lineitem").filter(col("l_quantity") == 50),
    ),
    Query(
        "semi-join with orders",
        "select count(*), sum(l_quantity) from lineitem where l_orderkey in "
        "(select o_orderkey from orders where o_orderdate between date '1993-07-01' and date '1993-09-30')",
        lambda scan: scan("lineitem").join(
            scan("orders").filter(col("o_orderdate").is_between(dt.date(1993, 7, 1), dt.date(1993, 9, 30))),
            left_on="l_orderkey", right_on="o_orderkey", how="semi",
        ).agg(n=au.count(), q=col("l_quantity").sum()),
    ),
    Query(
        "columns of mostly nulls",
        "select o_orderstatus, count(o_refund), sum(o_refund) from orders where o_cancelled is null group by all",
        lambda scan: scan("orders").filter(col("o_cancelled").is_null()).group_by("o_orderstatus")
        .agg(n=col("o_refund").count(), refunds=col("o_refund").sum()),
    ),
    Query(
        "date arithmetic",
        "select year(l_shipdate) as y, count(*) from lineitem where l_receiptdate - l_commitdate > 30 group by y",
        lambda scan: scan("lineitem").filter(col("l_receiptdate") - col("l_commitdate") > 30)
        .group_by(y=col("l_shipdate").dt.year()).agg(n=au.count()),
    ),
    Query(
        "range of the key",
        "select count(*), sum(l_quantity) from lineitem where l_orderkey between 1000 and 2000",
        lambda scan: scan("lineitem").filter(col("l_orderkey").is_between(1000, 2000))
        .agg(n=au.count(), q=col("l_quantity").sum()),
    ),
)  # fmt: skip
