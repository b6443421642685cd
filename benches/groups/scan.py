"""Queries over TPC-H on the storage nodes, beside DuckDB on the same rows in the same run: warm, cold, and updated."""

from __future__ import annotations

import os
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import duckdb
import polars as pl
import pyarrow as pa
from polars.testing import assert_frame_equal

import aurora_engine as au
from aurora_engine import col
from benches.measure import interleave, median, paired_ratio
from benches.report import Budget, Row
from benches.tpch import FURTHER, KEYS, Q1, Q6, Query, generate

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

CACHE_BYTES = 2 << 30
LARGE = "2 GiB caches"
WARM_UPS = 2
"""The first scan reads pages, the second packs their columns."""
SETTLED_S_MAX = 180.0
"""Longer is not waited until queries are as fast as they were."""


def _timed(work: Callable[[], Any]) -> float:
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def _pairs(ours: Callable[[], Any], theirs: Callable[[], Any], rounds: int) -> tuple[float, float, float]:
    """Return our median, theirs, and the median of the ratios of runs that followed each other."""
    for _ in range(WARM_UPS):
        ours()
        theirs()
    times = [(_timed(ours), _timed(theirs)) for _ in range(rounds)]
    a, b = [t for t, _ in times], [t for _, t in times]
    return median(a), median(b), median([x / y for x, y in times])


def _changed(db: au.Cluster, table: au.Table[Any], keys: pa.Table, share: float) -> None:
    """Change the quantity of some rows, anywhere."""
    count = int(keys.num_rows * share)
    picked = keys.take(random.Random(7).sample(range(keys.num_rows), count)).to_pylist()
    for first in range(0, count, 2_000):
        with db.transaction() as tx:
            for row in picked[first : first + 2_000]:
                tx.update(table, (row["l_orderkey"], row["l_linenumber"]), l_quantity=col("l_quantity") + 1)


@contextmanager
def _cores(count: int) -> Iterator[None]:
    """Have the calling thread, and so the scans that it starts, use so many cores."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, sorted(before)[:count])
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def _side_by_side(work: Callable[[], Any], pool: ThreadPoolExecutor) -> float:
    """Return what a call takes while another core makes the same one: what the machine loses, not the query."""

    def alone(core: int) -> float:
        os.sched_setaffinity(0, {core})
        return _timed(work)

    return median(list(pool.map(alone, sorted(os.sched_getaffinity(0))[:2])))


def _until_as_before(works: list[tuple[Callable[[], Any], Callable[[], Any], float]]) -> float:
    """Return after how many seconds no query does worse beside its peer than before; NaN if one always does."""
    began = time.perf_counter()
    for ours, theirs, before in works:
        while _pairs(ours, theirs, 5)[2] > before * 1.1:
            if time.perf_counter() - began > SETTLED_S_MAX:
                return float("nan")
            time.sleep(1)
    return time.perf_counter() - began


def _both(query: Query, db: au.Cluster, duck: Any) -> tuple[Callable[[], Any], Callable[[], Any]]:
    return lambda: query.on(db).to_arrow(), lambda: duck.sql(query.sql).to_arrow_table()


def _check_same(ours: pa.Table, theirs: pa.Table) -> None:
    """A wrong answer has no speed."""
    got, expected = pl.DataFrame(ours), pl.DataFrame(theirs.rename_columns(ours.column_names))
    assert_frame_equal(got, expected.cast(got.schema), check_row_order=False)


def _load(context: Context, duck: Any) -> Iterator[Row]:
    """Put the tables into a cluster, into DuckDB's memory, and into a file of DuckDB's for cold starts."""
    with au.open(context.folder / "cluster") as db:
        for name, key in KEYS.items():
            rows = generate(name, context.folder, context.scale)
            db.load(db.create_table(name, rows, key=key), rows, show_progress=False)
            duck.from_arrow(rows.to_arrow()).create(name)
            if name == "lineitem":
                per_row = median([node.bytes for node in db.status().nodes]) / rows.height
                yield Row("scan", "size of lineitem per row and copy", per_row, "B", budget=Budget("<=", 60, "ours"))
    duck.execute(f"attach '{context.folder / 'duck.db'}' as cold; copy from database memory to cold; detach cold")


def _evict(folder: Path) -> None:
    """Have the system forget the files that it keeps in memory."""
    os.sync()
    for path in filter(lambda path: path.is_file(), folder.rglob("*")):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def _cold(folder: Path) -> Iterator[Row]:
    """Each query as the first one after an opening, with nothing in the system's cache either; once."""
    for query in (Q6, Q1, *FURTHER):
        _evict(folder)
        with (
            duckdb.connect(folder / "duck.db", config={"threads": 2}) as duck,
            au.open(folder / "cluster", cache_bytes=CACHE_BYTES, scan_cache_bytes=CACHE_BYTES) as db,
        ):
            ours, theirs = map(_timed, _both(query, db, duck))
        yield Row("scan", f"{query.name}, cold, {LARGE}", ours * 1e3, "ms", "DuckDB", theirs * 1e3, ours / theirs)


def _with_default_caches(context: Context, duck: Any) -> Iterator[Row]:
    """Repeat Q6 and Q1 on a cluster that is opened without options. At scale 1, lineitem exceeds its cache."""
    with au.open(context.folder / "cluster") as db:
        for query in (Q6, Q1):
            pair = _both(query, db, duck)
            _check_same(*(ask() for ask in pair))
            ours, theirs, ratio = _pairs(*pair, 3 * context.rounds)
            what = f"TPC-H {query.name} at scale {context.scale:g}, repeated, default caches"
            yield Row("scan", what, ours * 1e3, "ms", "DuckDB", theirs * 1e3, ratio, headline=True)


def _warm(db: au.Cluster, duck: Any, rounds: int) -> Iterator[Row]:
    for query in (Q6, Q1, *FURTHER):
        pair = _both(query, db, duck)
        _check_same(*(ask() for ask in pair))
        ours, theirs, ratio = _pairs(*pair, rounds)
        budget = Budget("<=", query.budget)
        yield Row("scan", f"{query.name}, warm, {LARGE}", ours * 1e3, "ms", "DuckDB", theirs * 1e3, ratio, budget)
    (returned,) = re.findall(r"(\d+) bytes returned", Q6.on(db).explain(analyze=True))
    yield Row("scan", "data that the nodes return for Q6", int(returned), "B", budget=Budget("<=", 10_000, "ours"))


def _on_two_cores(query: Query, db: au.Cluster, rounds: int) -> Row:
    def work() -> None:
        query.on(db).to_arrow()

    def on(cores: int) -> float:
        with _cores(cores):
            return _timed(work)

    with ThreadPoolExecutor(2) as pool:
        slots = {"one": lambda: on(1), "two": lambda: on(2), "beside": lambda: _side_by_side(work, pool)}
        one, two, beside = interleave(slots, rounds).values()
    note = f"two independent queries, one on each core: {2 * paired_ratio(one, beside):.2f} x"
    what, ratio = f"runs of {query.name} on two cores, {LARGE}", paired_ratio(one, two)
    return Row("scan", what, 1 / median(two), "/s", "one core", 1 / median(one), ratio, Budget(">=", 1.8), note)


def _ordered(db: au.Cluster) -> Iterator[Row]:
    began, began_busy = time.perf_counter(), time.process_time()
    batches = pa.RecordBatchReader.from_stream(db.scan(db.table("lineitem")))
    size = sum(batch.nbytes for batch in batches) / 1e6
    took, busy = time.perf_counter() - began, time.process_time() - began_busy
    yield Row("scan", "ordered scan to Arrow, all cores", size / took, "MB/s")
    what = "ordered scan to Arrow, per CPU second"
    yield Row("scan", what, size / busy, "MB/s", budget=Budget(">=", 1000, "ours"))


def _updated(db: au.Cluster, duck: Any, rounds: int) -> Iterator[Row]:
    lines, pairs = db.table("lineitem"), {query.name: _both(query, db, duck) for query in (Q6, Q1)}
    before = [(*pair, _pairs(*pair, rounds)[2]) for pair in pairs.values()]
    keys = db.scan(lines).select(*KEYS["lineitem"]).to_arrow()
    for share in (0.01, 0.1):
        _changed(db, lines, keys, share)
        after = f"after updating {share:.0%} of the rows"
        yield Row("scan", f"first Q6 {after}", _timed(pairs["Q6"][0]) * 1e3, "ms")
        for name, pair in pairs.items():
            ours, theirs, ratio = _pairs(*pair, rounds)
            yield Row("scan", f"{name} {after}, warm", ours * 1e3, "ms", "DuckDB", theirs * 1e3, ratio, Budget("<=", 1))
    what = "time until Q6 and Q1 regain their speed after the updates"
    yield Row("scan", what, _until_as_before(before), "s", budget=Budget("<=", 60, "ours"))


def run(context: Context) -> Iterator[Row]:
    """Load once; ask both; change rows and ask again."""
    duck = duckdb.connect(config={"threads": 2})
    yield from _load(context, duck)
    yield from _with_default_caches(context, duck)
    yield from _cold(context.folder)
    with au.open(context.folder / "cluster", cache_bytes=CACHE_BYTES, scan_cache_bytes=CACHE_BYTES) as db:
        yield from _warm(db, duck, 3 * context.rounds)
        yield from (_on_two_cores(query, db, 10 * context.rounds) for query in (Q6, Q1))
        yield from _ordered(db)
        yield from _updated(db, duck, 3 * context.rounds)
