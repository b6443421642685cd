"""Times the same query on a cluster and on DuckDB."""

from __future__ import annotations

import os
import random
import time
from functools import partial
from typing import TYPE_CHECKING, Any

import polars as pl
from polars.testing import assert_frame_equal

from aurora_engine import col
from benches.measure import interleave, median, paired_ratio

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    import pyarrow as pa

    import aurora_engine as au
    from benches.tpch import Query

WARM_UPS = 2
"""The first scan reads pages, the second packs their columns."""


def timed(work: Callable[[], Any]) -> float:
    """Return the seconds that a call takes."""
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def timed_pairs(ours: Callable[[], Any], theirs: Callable[[], Any], rounds: int) -> tuple[float, float, float]:
    """Return our median, theirs, and the median of the ratios of runs that followed each other."""
    for _ in range(WARM_UPS):
        ours()
        theirs()
    a, b = interleave({"ours": partial(timed, ours), "peer": partial(timed, theirs)}, rounds, warm_up=False).values()
    return median(a), median(b), paired_ratio(a, b)


def change_rows(db: au.Cluster, table: au.Table[Any], keys: pa.Table, share: float) -> None:
    """Change the quantity of some rows, anywhere."""
    count = int(keys.num_rows * share)
    picked = keys.take(random.Random(7).sample(range(keys.num_rows), count)).to_pylist()
    for first in range(0, count, 2_000):
        with db.transaction() as tx:
            for row in picked[first : first + 2_000]:
                tx.update(table, (row["l_orderkey"], row["l_linenumber"]), l_quantity=col("l_quantity") + 1)


def both(query: Query, db: au.Cluster, duck: Any) -> tuple[Callable[[], Any], Callable[[], Any]]:
    """Return what runs the query on our cluster, and on DuckDB."""
    return lambda: query.on(db).to_arrow(), lambda: duck.sql(query.sql).to_arrow_table()


def check_same(ours: pa.Table, theirs: pa.Table) -> None:
    """A wrong answer has no speed."""
    got, expected = pl.DataFrame(ours), pl.DataFrame(theirs.rename_columns(ours.column_names))
    assert_frame_equal(got, expected.cast(got.schema), check_row_order=False)


def evict(folder: Path) -> None:
    """Have the system forget the files that it keeps in memory."""
    os.sync()
    for path in filter(lambda path: path.is_file(), folder.rglob("*")):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
