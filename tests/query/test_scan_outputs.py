"""What a scan becomes: NumPy arrays, parts for other processes, a progress bar; and what stops it."""

from __future__ import annotations

import datetime as dt
import multiprocessing
import pickle
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any

import numpy as np
import polars as pl
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from aurora_engine._query.numpy import to_numpy
from aurora_engine._util.progress import late_bar
from tests.interrupts import ctrl_c
from tests.support import PATIENCE_S

ROWS = 30_000


class Item(au.Row, key="id"):
    id: int
    price: float
    amount: Annotated[Decimal, au.precision(10, 2)] | None
    day: dt.date | None
    at: dt.datetime
    name: str | None
    flag: bool | None
    count: au.Int32 | None
    mark: uuid.UUID


def columns(rows: int) -> dict[str, list[Any]]:
    moment = dt.datetime(2026, 1, 1, tzinfo=dt.UTC)
    return {
        "id": list(range(rows)),
        "price": [n / 8 for n in range(rows)],
        "amount": [None if n % 4 == 1 else Decimal(n) / 100 for n in range(rows)],
        "day": [None if n % 3 == 1 else dt.date(2020, 1, 1) + dt.timedelta(n % 1000) for n in range(rows)],
        "at": [moment + dt.timedelta(seconds=n) for n in range(rows)],
        "name": [None if n % 5 == 1 else f"item {n % 100}" * 5 for n in range(rows)],
        "flag": [None if n % 7 == 1 else n % 2 == 0 for n in range(rows)],
        "count": [None if n % 6 == 1 else n for n in range(rows)],
        "mark": [uuid.UUID(int=n).bytes for n in range(rows)],
    }


@pytest.fixture(scope="module", params=["memory", "disk"])
def db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[au.Cluster]:
    path = tmp_path_factory.mktemp("outputs") / "cluster"
    with au.open(memory=True) if request.param == "memory" else au.open(path, cache_bytes=4 << 20) as cluster:
        items = cluster.create_table("items", Item)
        schema = pa.schema(cluster.scan(items))
        cluster.load(items, pa.table(columns(ROWS), schema=schema), show_progress=False)
        yield cluster


# ------------------------------------------------------------------------------------------- NumPy


def test_numpy(db: au.Cluster) -> None:
    found = db.scan(db.table("items")).to_numpy()
    expected = columns(ROWS)
    assert list(found) == list(expected)
    assert found["id"].dtype == np.int64
    assert found["price"].dtype == np.float64
    assert found["at"].dtype == "datetime64[us]"
    assert found["day"].dtype == "datetime64[D]"
    assert found["count"].dtype == np.int32
    assert found["flag"].dtype == bool
    for name in ("id", "price", "at", "mark"):
        assert not np.ma.isMaskedArray(found[name]), name
    for name in ("amount", "day", "name", "flag", "count"):
        assert np.ma.isMaskedArray(found[name]), name
        assert found[name].mask.tolist() == [value is None for value in expected[name]]
    for name in ("id", "price", "amount", "name", "flag", "count", "day"):
        assert found[name].tolist() == expected[name], name
    assert found["mark"][5] == expected["mark"][5]
    assert found["at"][7] == np.datetime64("2026-01-01T00:00:07")


def test_numpy_of_groups_of_one_piece_and_of_nothing(db: au.Cluster) -> None:
    items = db.table("items")
    groups = db.scan(items).group_by(k=col("id") % 3).agg(n=au.count(), s=col("price").sum()).sort("k").to_numpy()
    assert groups["k"].tolist() == [0, 1, 2]
    assert groups["n"].tolist() == [ROWS // 3] * 3
    table = db.scan(items).select("id", "count").limit(100).to_arrow()
    one = to_numpy(table)
    # No copy: the array lies where Arrow's does.
    buffer = table["id"].chunk(0).buffers()[1]
    assert one["id"].ctypes.data == buffer.address
    assert one["count"].data.ctypes.data == table["count"].chunk(0).buffers()[1].address
    none = db.scan(items).filter(col("id") < 0).to_numpy()
    assert all(len(array) == 0 for array in none.values())
    assert none["price"].dtype == np.float64


# ------------------------------------------------------------------------------------------- parts


def summed(part: Any) -> tuple[int, int, int]:
    """In another process: rows, sum and first key of a part."""
    table = part.to_arrow()
    ids = table["id"].to_pylist()
    return len(ids), sum(ids), ids[0]


@pytest.mark.parametrize("method", ["spawn", "fork"])
def test_other_processes_read_parts_of_one_moment(db: au.Cluster, method: str) -> None:
    items = db.table("items")
    scan = db.scan(items).filter(col("id") % 3 == 0).select("id", "name")
    with scan.partitions(6) as parts:
        assert 4 <= len(parts) <= 6
        with db.transaction() as tx:
            # The parts are of a moment before this.
            changed = tx.get(items, 0)
            assert changed is not None
            tx.delete(items, 0)
        with multiprocessing.get_context(method).Pool(3) as pool:
            found = pool.map(summed, parts)
        assert sum(rows for rows, _, _ in found) == ROWS // 3
        assert sum(total for _, total, _ in found) == sum(range(0, ROWS, 3))
        assert [first for _, _, first in found] == sorted(first for _, _, first in found)
        assert max(rows for rows, _, _ in found) < ROWS // 3
        # As often as one likes, as any Arrow stream, here too.
        again = pickle.loads(pickle.dumps(parts[0]))
        assert pl.DataFrame(again).height == again.to_polars().height == len(again.to_pandas()) == found[0][0]
        with db.transaction() as tx:
            tx.insert(items, changed)
    with pytest.raises(ex.ClusterClosed, match="partition 0 is unavailable"):
        parts[0].to_arrow()
    parts.close()


def test_a_part_needs_its_key(db: au.Cluster) -> None:
    with db.scan(db.table("items")).partitions(2) as parts:
        state = parts[0].__dict__
        forged = type(parts[0])(state["_address"], b"x" * 32, 0)
        with pytest.raises(ex.ClusterClosed):
            forged.to_arrow()
        beyond = type(parts[0])(state["_address"], state["_key"], 99)
        with pytest.raises(ex.AuroraError, match="partition 99 does not exist; the scan has 2"):
            beyond.to_arrow()
        assert parts[0].to_arrow().num_rows + parts[1].to_arrow().num_rows == ROWS
        assert (
            not Path(state["_address"]).stat().st_mode & 0o077
            or not Path(state["_address"]).parent.stat().st_mode & 0o077
        )


def test_what_fails_in_a_part_is_told_to_who_reads_it(db: au.Cluster) -> None:
    scan = db.scan(db.table("items")).select(one=1 // (col("id") - ROWS // 2))
    with scan.partitions(2) as parts, pytest.raises(ex.AuroraError, match=r"partition .*division by zero"):
        [part.to_arrow() for part in parts]


def test_partitions_are_closed_at_any_moment(db: au.Cluster) -> None:
    """The story: the thread that accepts saw the end before it was woken, and the call that woke it waited for ever."""
    scan = db.scan(db.table("items"), 0, 10)
    for _ in range(50):
        with scan.partitions(1) as parts:
            assert parts[0].to_arrow().num_rows == 10


def test_parts_of_ranges_and_of_little(db: au.Cluster) -> None:
    items = db.table("items")
    with db.scan(items, 100, 29_000).partitions(5) as parts:
        ids = [n for part in parts for n in part.to_arrow()["id"].to_pylist()]
        assert ids == list(range(100, 29_000))
    with db.scan(items, 5, 7).partitions(3) as parts:
        assert sum(part.to_arrow().num_rows for part in parts) == 2
    with db.scan(items, reverse=True).partitions(3) as parts:
        assert sorted(n for part in parts for n in part.to_arrow()["id"].to_pylist()) == list(range(ROWS))
    scan = db.scan(items)
    for refused in (scan.limit(5), scan.sort("id"), scan.agg(n=au.count())):
        with pytest.raises(ex.InvalidOption, match="cannot split a scan with groups, sort or limit"):
            refused.partitions(2)
    with pytest.raises(ex.InvalidOption, match="at least one part"):
        scan.partitions(0)
    with db.transaction() as tx:
        tx.update(items, 1, price=0.0)
        with pytest.raises(ex.InvalidOption, match="uncommitted changes"):
            tx.scan(items).partitions(2)
        tx.update(items, 1, price=1 / 8)


# ------------------------------------------------------------------------------------------- progress


def test_a_bar_comes_after_a_second(capsys: pytest.CaptureFixture[str]) -> None:
    now = [0.0]
    bar = late_bar("scan t", True, clock=lambda: now[0])
    assert bar is not None
    bar(1, 4)
    bar.close()
    assert "scan t:  25%" in capsys.readouterr().err
    bar = late_bar("scan t", None, clock=lambda: now[0])
    assert bar is None, "standard error is no terminal here"
    assert late_bar("scan t", False) is None


def test_a_terminal_has_a_bar_after_a_second(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    now = [0.0]
    bar = late_bar("scan t", None, clock=lambda: now[0])
    assert bar is not None
    bar(1, 4)
    assert capsys.readouterr().err == ""
    now[0] = 1.1
    bar(3, 4)
    bar.close()
    assert "scan t:  75%" in capsys.readouterr().err


def test_queries_draw_bars(db: au.Cluster, capfd: pytest.CaptureFixture[str]) -> None:
    items = db.table("items")
    for mode in ("off", "force"):
        db.scan(items, show_progress=True, parallel_query=mode).agg(n=au.count()).to_dicts()  # type: ignore[arg-type]
        assert "scan items" in capfd.readouterr().err
        db.scan(items, parallel_query=mode).agg(n=au.count()).to_dicts()  # type: ignore[arg-type]
        assert "scan items" not in capfd.readouterr().err


# ------------------------------------------------------------------------------------------- stopping


def test_ctrl_c_ends_queries_and_streams(db: au.Cluster) -> None:
    """Pushed down, at the head and streaming; the next query works."""
    items = db.table("items")

    def stopped(run: Any) -> None:
        finished = []
        with ctrl_c(once=lambda: bool(finished)):
            deadline = time.monotonic() + PATIENCE_S
            while time.monotonic() < deadline:
                run()
                finished.append(True)

    for mode in ("off", "force"):
        scan = db.scan(items, parallel_query=mode)  # type: ignore[arg-type]
        stopped(lambda scan=scan: scan.group_by("name").agg(s=col("amount").sum()).to_dicts())
        assert scan.count() == ROWS
    stopped(lambda: db.scan(items).filter(col("price") > 0).select("id", "name").to_arrow())
    assert db.parallel_query_counters()["Aurora_pq_request_in_progress"] == 0


def test_a_limit_stops_reading(db: au.Cluster) -> None:
    """The story: rows with a filter and a limit, as dictionaries, were all read before the first of them were taken."""
    items = db.table("items")
    for scan in (db.scan(items).filter(col("id") % 2 == 0).limit(3), db.scan(items).limit(3)):
        assert [row["id"] for row in scan.to_dicts()] == [row["id"] for row in scan.to_arrow().to_pylist()]
        plan = scan.explain(analyze=True)
        assert int(plan.split("  rows: ")[1].split(" scanned")[0]) < ROWS // 4, plan


def test_a_stream_that_pyarrow_reads_within_our_call_looks_for_signals(db: au.Cluster) -> None:
    """The story: pyarrow lets go of the interpreter and asks for the next batch.

    pyo3 still counted this thread as attached, because ``to_arrow`` is a method of ours, and the look for signals ended
    the process.
    """
    items = db.table("items")
    scan = db.scan(items, memory_bytes=64 << 10).group_by("id").agg(n=au.count())
    assert scan.to_arrow().num_rows == scan.to_polars().height == len(scan.to_pandas()) == ROWS


# ------------------------------------------------------------------------------------------- faults


def test_nodes_that_come_and_go_while_queries_run(db: au.Cluster) -> None:
    items = db.table("items")
    query = db.scan(items, parallel_query="force").group_by(k=col("id") % 11).agg(n=au.count(), s=col("id").sum())
    expected = query.sort("k").to_dicts()
    done = threading.Event()

    def faults() -> None:
        turn = 0
        while not done.is_set():
            node = ("az1", "az2-a", "az3", "az1-b")[turn % 4]
            with db.faults.node_down(node) if turn % 3 else db.faults.disk_congestion(5, 10, node=node):
                done.wait(0.02)
            turn += 1

    thread = threading.Thread(target=faults)
    thread.start()
    try:
        for _ in range(40):
            assert query.sort("k").to_dicts() == expected
    finally:
        done.set()
        thread.join()
    with db.faults.node_down("az2"):
        assert query.sort("k").to_dicts() == expected


def test_rows_that_came_in_any_order_are_given_in_that_of_the_key() -> None:
    """``to_dicts`` gave the rows of a page as they had come, and ``limit`` took the first of those. Found by a user."""
    with au.open(memory=True) as db:
        table = db.create_table("numbers", pa.schema([("id", pa.int64()), ("n", pa.int64())]), key="id")
        for n in (4, 2, 3, 9, 1):
            db.insert_many(table, [(n, n)])
        scan = db.scan(table).filter(col("n") > 0)
        assert [row["id"] for row in scan.to_dicts()] == [1, 2, 3, 4, 9]
        assert [row["id"] for row in scan.limit(2).to_dicts()] == [1, 2]
        assert [row.id for row in scan.filter(col("n") > 1).limit(2)] == [2, 3]


@pytest.mark.parametrize("read", ["to_dicts", "to_arrow", "to_polars", "to_pandas"])
def test_an_error_is_the_same_one_whatever_is_read(read: str) -> None:
    """Those that read Arrow raised what pyarrow or Polars made of it. Found by a user."""
    with au.open(memory=True) as db:
        table = db.create_table("numbers", pa.schema([("id", pa.int64()), ("n", pa.int64())]), key="id")
        db.insert_many(table, [(1, 0)])
        with pytest.raises(ex.ValueOutOfRange, match="division by zero"):
            getattr(db.scan(table).select(x=10 // col("n")), read)()


def test_partitions_that_are_left_open_end_quietly(tmp_path) -> None:
    code = "db = au.open(memory=True); db.sql('CREATE TABLE t AS SELECT 1 AS n'); db.scan('t').partitions(2)"
    command = [sys.executable, "-c", f"import aurora_engine as au; {code}"]
    assert subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True).stderr == ""
