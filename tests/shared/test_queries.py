"""Queries of every kind of member run on the storage nodes in the owner's process, and outlast a change of owner."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.cli.serving import connect, serving
from tests.interrupts import ctrl_c
from tests.shared.processes import Processes
from tests.support import PATIENCE_S, eventually

ROWS = 200_000
ITEMS = pa.table({"id": range(ROWS), "kind": [key % 7 for key in range(ROWS)]})
TOTAL = sum(key % 7 for key in range(ROWS))
SHARED: dict[str, Any] = {"shared": True, "lease": PATIENCE_S}
MEMBERS: dict[str, dict[str, Any]] = {
    "worker": SHARED,
    "replica": {**SHARED, "role": "replica"},
    "reader": {"read_only": True},
}
MIB = 1 << 20
STALL_MS = 500


@contextlib.contextmanager
def opened(path: Path, kind: str) -> Iterator[tuple[au.Cluster, au.Cluster]]:
    """The owner of a cluster with the table ``items``, and a member of this kind."""
    with au.open(path, **SHARED) as owner:
        owner.load(owner.create_table("items", ITEMS, key="id"), ITEMS)
        with contextlib.nullcontext(owner) if kind == "owner" else au.open(path, **MEMBERS[kind]) as member:
            yield owner, member


@pytest.fixture(scope="module", params=["owner", *MEMBERS])
def db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[au.Cluster]:
    with opened(tmp_path_factory.mktemp("queries") / "cluster", request.param) as (_, member):
        yield member


def items(db: Any, **options: Any) -> au.Scan[Any]:
    return db.scan(db.table("items"), **options)


def total(db: au.Cluster) -> int:
    return items(db).agg(total=col("kind").sum()).to_dicts()[0]["total"]


def counter(db: au.Cluster, name: str) -> int:
    return db.parallel_query_counters()[f"Aurora_pq_{name}"]


def some_groups(scan: au.Scan[Any]) -> au.Scan[Any]:
    """A few of 50,000 groups, each of which has rows all over the table."""
    groups = scan.group_by(key=col("id") % 50_000).agg(n=col("kind").sum())
    return groups.filter(col("n") > 15, col("key") < 100)


QUERIES = {
    "groups": lambda scan: scan.group_by("kind").agg(n=au.count(), ids=col("id").sum()).sort("kind"),
    "groups of a key range": lambda scan: scan.filter(col("id").is_between(999, 150_000)).agg(n=col("kind").sum()),
    "many groups": lambda scan: scan.group_by(key=col("id") * 3 - 1_000).agg(n=col("kind").sum()).sort("key"),
    "some groups": lambda scan: some_groups(scan).sort("key"),
    "no group passes": lambda scan: some_groups(scan).filter(col("n") < 0),
    "the only group fails": lambda scan: scan.agg(n=col("kind").sum()).filter(col("n").is_null()),
    "no row passes": lambda scan: scan.filter(col("kind") > 7).agg(n=au.count()),
    "best rows": lambda scan: scan.sort("kind", "id", descending=True).limit(10),
    "all rows": lambda scan: scan,
    "filtered rows": lambda scan: scan.filter(col("kind") != 3).select(twice=col("id") * 2),
    "rows of a key range": lambda scan: scan.filter(col("id").is_between(999, 150_000), col("kind") == 1),
    "first filtered rows": lambda scan: scan.filter(col("kind") == 1).limit(20_000),
}


@pytest.mark.parametrize("name", QUERIES)
def test_the_nodes_give_what_the_member_would(db: au.Cluster, name: str) -> None:
    expected = QUERIES[name](items(db, parallel_query="off")).to_arrow()
    executed, pages = counter(db, "request_executed"), counter(db, "pages_pushed_down")
    assert QUERIES[name](items(db, parallel_query="force")).to_arrow() == expected
    assert counter(db, "request_executed") == executed + 1
    assert counter(db, "pages_pushed_down") > pages
    assert counter(db, "request_in_progress") == 0


def test_a_large_query_goes_to_the_nodes_by_itself_and_names_them(db: au.Cluster) -> None:
    plan = items(db).agg(total=col("kind").sum()).explain(analyze=True)
    assert "Using parallel query" in plan
    assert "az1/node1" in plan


def test_the_keys_of_a_join_go_to_the_nodes(db: au.Cluster) -> None:
    wanted = items(db).filter(col("id") < 50_000, col("kind") == 2).select(key=col("id"))
    joined = items(db, parallel_query="force").join(wanted, left_on="id", right_on="key", how="semi")
    assert joined.to_arrow()["id"].to_pylist() == list(range(2, 50_000, 7))
    assert joined.agg(n=au.count()).to_dicts() == [{"n": len(range(2, 50_000, 7))}]


def test_groups_that_exceed_the_memory_stay_on_the_nodes(db: au.Cluster) -> None:
    scan = items(db, memory_bytes=MIB).group_by(key=col("id") % 50_000).agg(n=au.count())
    plan = scan.explain(analyze=True)
    assert "Using parallel query" in plan
    assert "merged through files" in plan
    assert scan.sort("key").to_arrow().to_pydict() == {"key": list(range(50_000)), "n": [4] * 50_000}


@pytest.mark.parametrize("is_grouped", [False, True])
@pytest.mark.parametrize("value", [100 // (col("id") - 150_000), col("id") * (1 << 46)], ids=["zero", "overflow"])
def test_a_row_without_a_value_gives_the_same_error(db: au.Cluster, value: Any, is_grouped: bool) -> None:
    def error_of(mode: str) -> type:
        scan = items(db, parallel_query=mode)
        with pytest.raises(ex.AuroraError) as caught:
            (scan.agg(most=value.max()) if is_grouped else scan.select(value=value)).to_arrow()
        return caught.type

    assert error_of("force") is error_of("off")


def test_the_owner_sends_only_the_groups_that_pass_if_it_has_all_of_their_rows(cluster_dir: Path) -> None:
    with opened(cluster_dir, "replica") as (owner, replica):
        rows = some_groups(items(replica)).sort("key").to_dicts()
        assert 0 < counter(owner, "bytes_returned") < 100 * len(rows)
        assert some_groups(items(replica, memory_bytes=MIB)).sort("key").to_dicts() == rows


def test_a_stream_that_is_dropped_ends_at_the_owner(db: au.Cluster) -> None:
    batches = iter(items(db, parallel_query="force").batches())
    next(batches)
    assert counter(db, "request_in_progress") == 1
    del batches
    assert eventually(lambda: counter(db, "request_in_progress") == 0)


@pytest.mark.parametrize("kind", ["owner", "worker"])
def test_a_view_keeps_its_rows_and_a_backtrack_ends_it(cluster_dir: Path, kind: str) -> None:
    with opened(cluster_dir, kind) as (owner, member), member.view() as before:
        table, loaded = member.table("items"), before.lsn
        owner.run(lambda tx: tx.update(owner.table("items"), 0, kind=1_000))
        summed = col("kind").sum()
        assert total(member) == TOTAL + 1_000
        assert before.scan(table).agg(total=summed).to_dicts() == [{"total": TOTAL}]
        with member.view() as after:
            owner.backtrack(loaded)
            assert total(member) == TOTAL
            for scan in (after.scan(table).agg(total=summed), after.scan(table).filter(col("kind") > 7)):
                with pytest.raises(ex.AuroraError, match="timeline has changed"):
                    scan.to_arrow()


@pytest.mark.parametrize("kind", ["owner", "worker"])
def test_a_stream_continues_across_a_hand_over(cluster_dir: Path, kind: str) -> None:
    more = pa.table({"id": range(ROWS, 5 * ROWS), "kind": [0] * (4 * ROWS)})
    with opened(cluster_dir, kind) as (owner, member), au.open(cluster_dir, **SHARED, name="heir"):
        owner.load(owner.table("items"), more)
        batches = iter(items(member, parallel_query="force").batches())
        first = next(batches)
        owner.failover("heir")
        assert pa.Table.from_batches([first, *batches])["id"].to_pylist() == list(range(5 * ROWS))


@pytest.mark.parametrize("kind", ["owner", "worker"])
def test_the_next_owner_finishes_a_query_that_a_hand_over_has_cut_off(cluster_dir: Path, kind: str) -> None:
    with opened(cluster_dir, kind) as (owner, member), au.open(cluster_dir, **SHARED, name="heir"):
        owner.faults.disk_congestion(STALL_MS, STALL_MS)
        with ThreadPoolExecutor() as pool:
            summed = pool.submit(total, member)
            assert eventually(lambda: counter(owner, "request_attempted") > 0)
            owner.failover("heir")
            assert summed.result(PATIENCE_S) == TOTAL


def test_ctrl_c_ends_a_query_at_the_owner(cluster_dir: Path) -> None:
    with opened(cluster_dir, "worker") as (owner, member):
        with owner.faults.disk_congestion(STALL_MS, STALL_MS):
            with ctrl_c(lambda: counter(owner, "request_in_progress") == 1):
                while True:
                    total(member)
            assert eventually(lambda: counter(owner, "request_in_progress") == 0)
        assert total(member) == TOTAL


@pytest.mark.crash
def test_a_stream_continues_after_the_owner_is_killed(processes: Processes) -> None:
    owner = processes.open()
    owner.run("db.load(accounts, [(key, key % 7) for key in range(600_000)])")
    member = processes.open()
    member.run("batches = iter(db.scan(accounts, parallel_query='force').batches()); rows = len(next(batches))")
    owner.kill()
    assert member.run("rows + sum(map(len, batches))") == 600_000


def test_a_reader_of_an_exclusive_owner_uses_its_nodes(cluster_dir: Path) -> None:
    with au.open(cluster_dir) as owner:
        owner.load(owner.create_table("items", ITEMS, key="id"), ITEMS)
        with au.open(cluster_dir, read_only=True) as reader:
            assert total(reader) == TOTAL
        assert counter(owner, "request_executed") == 1


@pytest.mark.parametrize("kind", ["owner", "replica"])
def test_a_query_has_inserted_rows_repacked(cluster_dir: Path, kind: str) -> None:
    count, rng = 6_000, random.Random(1)
    rows = [(key, key % 7, rng.randbytes(800)) for key in range(count)]
    with au.open(cluster_dir, **SHARED, page_bytes=16384) as owner:
        table = owner.create_table("items", pa.table({"id": [0], "kind": [0], "note": [b""]}), key="id")
        for part in range(4):
            owner.insert_many(table, rows[part::4])
        with contextlib.nullcontext(owner) if kind == "owner" else au.open(cluster_dir, **MEMBERS[kind]) as member:

            def is_read_by_column() -> bool:
                assert total(member) == sum(row[1] for row in rows)
                return counter(member, "scan_cache_bytes") < 50 * count

            assert not is_read_by_column()
            assert eventually(is_read_by_column, every_s=1)
            assert [tuple(row.values()) for row in items(member, parallel_query="off").to_dicts()] == rows


def test_the_owner_has_the_cache_of_an_exclusive_open_and_other_processes_a_small_one(tmp_path: Path) -> None:
    with au.open(tmp_path / "exclusive") as exclusive:
        large = exclusive.status().cache.bytes_max
    small = min(large, 256 * MIB)
    # The available memory changes between two opens.
    expected = pytest.approx([large, large, small], rel=0.3)

    def sizes(db: au.Cluster) -> list[int]:
        status = db.status()
        return [status.cache.bytes_max, *(instance.cache.bytes_max for instance in status.instances)]

    with au.open(tmp_path / "shared", **SHARED) as owner, au.open(tmp_path / "shared", **SHARED, name="heir") as heir:
        assert eventually(lambda: sizes(owner) == expected)
        owner.failover("heir")
        assert eventually(lambda: sizes(heir) == expected)


def test_serve_runs_sql_on_the_nodes(cluster_dir: Path) -> None:
    with serving(cluster_dir, "--trust") as served, connect(served.url) as connection:
        connection.execute("CREATE TABLE items (id int PRIMARY KEY, kind int NOT NULL)")
        with connection.cursor().copy("COPY items FROM STDIN") as copy:
            copy.write("".join(f"{key}\t{key % 7}\n" for key in range(ROWS)))
        assert connection.execute("SELECT sum(kind) FROM items").fetchone() == (TOTAL,)
        with au.open(cluster_dir, read_only=True) as db:
            assert counter(db, "request_executed") == 1
