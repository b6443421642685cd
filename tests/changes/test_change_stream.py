"""The change stream: what it shows of a commit, and that a position never skips or repeats one."""

import asyncio
import contextlib
import datetime as dt
import decimal
import threading
import uuid

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.changes.workload import Model, Workload
from tests.support import PATIENCE_S, eventually, size


class Item(au.Row, key="id"):
    id: int
    body: str | None


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.create_table("items", Item)
        db.enable_change_log()
        yield db


def since(db, position):
    """The changes of each commit after a position."""
    return [list(commit) for commit in db.change_stream(position, timeout=0)]


def ids_since(db, position):
    return [change.after["id"] for commit in since(db, position) for change in commit]


def put(db, key, body="x"):
    db.upsert_many("items", [{"id": key, "body": body}])
    return db.change_log().position


def test_a_commit_has_the_net_change_of_each_row(db):
    start = put(db, 1, "a")
    with db.transaction(token="order-7") as tx:
        tx.sql("insert into items values (2, 'b'), (3, 'c')")
        tx.sql("update items set body = body || '!'")
        tx.sql("delete from items where id = 3")
    db.sql("update items set body = body")
    db.sql("update items set id = 9 where id = 1")
    with pytest.raises(ex.DuplicateKey):
        db.sql("insert into items values (4, 'd'), (2, 'b')")
    first, second = db.change_stream(start, timeout=0)
    assert list(first) == [
        au.RowChange("update", "items", {"id": 1, "body": "a"}, {"id": 1, "body": "a!"}),
        au.RowChange("insert", "items", None, {"id": 2, "body": "b!"}),
    ]
    assert (first.token, first.time, first.is_load) == ("order-7", tx.committed.time, False)
    assert [(change.kind, change.before, change.after) for change in second] == [
        ("delete", {"id": 1, "body": "a!"}, None),
        ("insert", None, {"id": 9, "body": "a!"}),
    ]
    assert start < first.position < second.position == db.change_log().position


def test_images_have_every_type_and_long_values(db):
    db.sql("create schema s")
    db.sql("create table s.t (id int primary key, n numeric(9, 2), at timestamptz, u uuid, j jsonb, b bytea, f float8)")
    start, key, long = db.change_log().position, uuid.uuid4(), bytes(range(256)) * 2000
    at = dt.datetime(2026, 1, 2, 3, 4, 5, 6, tzinfo=dt.UTC)
    db.sql("insert into s.t values (1, 1.25, $1, $2, '[1]', $3, 0.5)", [at, key, long])
    db.sql("update s.t set f = null")
    db.sql("delete from s.t")
    row = {"id": 1, "n": decimal.Decimal("1.25"), "at": at, "u": key, "j": [1], "b": long, "f": 0.5}
    assert since(db, start) == [
        [au.RowChange("insert", "t", None, row, "s")],
        [au.RowChange("update", "t", row, row | {"f": None}, "s")],
        [au.RowChange("delete", "t", row | {"f": None}, None, "s")],
    ]


def test_cascades_are_changes_of_their_own(db):
    db.sql("create table parts (id int primary key, item bigint references items on delete cascade)")
    put(db, 1)
    db.sql("insert into parts values (5, 1)")
    start = db.change_log().position
    db.sql("delete from items")
    assert [(change.kind, change.table) for change in since(db, start)[0]] == [("delete", "items"), ("delete", "parts")]


def test_schema_changes_of_both_interfaces(db):
    start = put(db, 1)
    db.add_column("items", "n", int, default=3)
    db.analyze("items")
    db.create_index("items", "by_n", "n")
    db.rename_table("items", "things")
    db.sql("alter table things alter n type text")
    db.truncate("things")
    db.sql("drop table things")
    commits = since(db, start)
    kinds = [[change.kind for change in commit] for commit in commits]
    assert kinds == [["alter"], ["alter"], ["alter"], ["alter", "truncate", "insert"], ["truncate"], ["drop"]]
    assert [len(side.columns) for side in (commits[0][0].before, commits[0][0].after)] == [2, 3]
    assert (commits[2][0].table, commits[2][0].renamed_from) == ("things", ("aurora", "public", "items"))
    assert commits[3][2].after == {"id": 1, "body": "x", "n": "3"}


def test_a_load_is_one_commit(db):
    start, ids = db.change_log().position, list(range(3000))
    db.load("items", pa.table({"id": ids, "body": ["a" * 700] * len(ids)}))
    commits = list(db.change_stream(start, timeout=0))
    assert [commit.is_load for commit in commits] == [True]
    assert [(change.kind, change.after["id"]) for change in commits[0]] == [("insert", key) for key in ids]
    batches = db.change_stream(start, timeout=0).to_arrow("items")
    assert [pa.table(batch)["id"].to_pylist() for batch in batches] == [ids]
    db.purge_change_log(put(db, 1))
    with pytest.raises(ex.ChangeLogPurged):
        list(commits[0])


def test_a_large_commit_is_logged_while_others_pass(db):
    start, done = db.change_log().position, threading.Event()

    def write():
        for key in range(-1, -(10**6), -1):
            put(db, key)
            if done.is_set():
                return

    writer = threading.Thread(target=write)
    writer.start()
    db.insert_many("items", [Item(key, "x") for key in range(4200)])
    done.set()
    writer.join()
    assert sorted(ids_since(db, start)) == [row[0] for row in db.sql("select id from items order by id")]


def test_a_position_survives_restarts_and_failovers(cluster_dir):
    with au.open(cluster_dir, replicas=1) as db:
        db.create_table("items", Item)
        positions = [db.enable_change_log().position, put(db, 0)]
        stream = db.change_stream(positions[0], timeout=0)
        db.failover()
        positions.append(put(db, 1))
        db.failover(force=True)
        positions.append(put(db, 2))
        db.faults.crash_writer()
        positions.append(put(db, 3))
        assert [commit.position for commit in stream] == positions[1:]
    with (
        au.open(cluster_dir, shared=True, lease=PATIENCE_S) as db,
        au.open(cluster_dir, shared=True, role="replica") as replica,
    ):
        positions.append(put(db, 4))
        for reader in (db, replica):
            for first, position in enumerate(positions):
                assert ids_since(reader, position) == list(range(first, 5))


def test_a_lagging_replica_waits_for_a_position_that_it_lacks():
    with au.open(memory=True, replicas=1) as db:
        db.create_table("items", Item)
        db.enable_change_log()
        for key in range(50):
            stream = db.reader.change_stream(put(db, -1, str(key)), timeout=PATIENCE_S)
            put(db, key)
            assert [change.after["id"] for change in next(stream)] == [key]


@pytest.mark.parametrize("later_commits", [0, 1, 5])
def test_a_backtrack_is_an_error_for_those_who_saw_what_it_undid(db, later_commits):
    kept = put(db, 1)
    db.snapshot("kept")
    undone = [put(db, 2), put(db, 3)]
    open_stream = db.change_stream(timeout=0)
    db.backtrack("kept")
    for key in range(10, 10 + later_commits):
        put(db, key)
    for position in undone:
        with pytest.raises(ex.ChangeLogRewound, match="backtrack") as error:
            db.change_stream(position)
        assert (error.value.position, error.value.to) == (position, kept)
    with pytest.raises(ex.ChangeLogRewound):
        next(open_stream)
    assert ids_since(db, kept) == list(range(10, 10 + later_commits))


def test_a_purge_is_an_error_for_those_who_need_what_it_deleted(db):
    positions = [put(db, key, "x" * 5000) for key in range(4)]
    db.purge_change_log(positions[2])
    assert db.change_log().earliest == positions[1]
    assert ids_since(db, positions[1]) == [2, 3]
    with pytest.raises(ex.ChangeLogPurged, match="purged") as error:
        db.change_stream(positions[0])
    assert error.value.earliest == positions[1]
    db.purge_change_log(2**63 - 1)
    assert ids_since(db, positions[2]) == [3]


def test_old_commits_are_purged_in_the_background(db):
    positions = [put(db, key) for key in range(3)]
    assert db.enable_change_log(dt.timedelta(milliseconds=1)).retention == dt.timedelta(milliseconds=1)
    assert eventually(lambda: db.change_log().earliest == positions[1], every_s=0.1)
    assert ids_since(db, positions[1]) == [2]


def test_switching_off_and_on_leaves_a_gap_that_shows(db):
    position = put(db, 1)
    db.disable_change_log()
    assert db.change_log() is None
    with pytest.raises(ex.ChangeLogOff):
        db.change_stream(position)
    with db.transaction() as open_meanwhile:
        open_meanwhile.insert("items", Item(2, "x"))
        db.upsert_many("items", [Item(3, "x")])
        start = db.enable_change_log()
    with pytest.raises(ex.ChangeLogPurged, match="was off"):
        db.change_stream(position)
    assert ids_since(db, start.earliest) == [2]
    assert db.tables() == ["items"]


def test_a_view_tells_where_its_stream_begins(db):
    put(db, 1)
    with db.view() as view:
        put(db, 2)
        assert [item.id for item in view.range("items")] == [1]
        assert ids_since(db, db.change_log(view).position) == [2]


def test_arrow_batches(db):
    start = put(db, 1, "a")
    updated = put(db, 1, "b")
    db.sql("create table other as select 1 as n")
    db.sql("delete from items")
    deleted = db.change_log().position
    db.add_column("items", "n", int, default=3)
    put(db, 2)
    db.truncate("items")
    batches = list(db.change_stream(start, timeout=0).to_arrow("items"))
    assert pa.table(batches[0]).to_pydict() == {
        "_position": [updated, updated, deleted],
        "_change": ["update_before", "update_after", "delete"],
        "id": [1, 1, 1],
        "body": ["a", "b", "b"],
    }
    assert pa.table(batches[1]).select(["id", "n"]).to_pylist() == [{"id": 2, "n": 3}]
    assert [(batch.is_emptied, pa.table(batch).num_rows) for batch in batches] == [(False, 3), (False, 1), (True, 0)]
    assert (batches[0].position, batches[2].position) == (deleted, db.change_log().position)


def test_arrow_loses_nothing_when_it_is_left_early(db):
    stream = db.change_stream(timeout=0)
    put(db, 1)
    db.truncate("items")
    assert not next(stream.to_arrow("items")).is_emptied
    assert [batch.is_emptied for batch in stream.to_arrow("items")] == [True]

    async def main():
        stream, seen = await db.aio.change_stream(), []
        for key in range(8):
            put(db, key)
            with contextlib.suppress(TimeoutError):
                seen += pa.table(await asyncio.wait_for(anext(stream.to_arrow("items")), key / 2000))["id"].to_pylist()
        put(db, 8)
        return seen + pa.table(await anext(stream.to_arrow("items")))["id"].to_pylist()

    assert asyncio.run(main()) == list(range(9))


def test_arrow_refuses_a_table_that_was_renamed_into_the_place(db):
    db.sql("create table staged as select 1 as id")
    stream = db.change_stream(timeout=0)
    with db.transaction() as tx:
        tx.sql("drop table items")
        tx.sql("alter table staged rename to items")
    with pytest.raises(ex.SchemaMismatch, match="renamed"):
        list(stream.to_arrow("items"))


def test_asyncio_loses_nothing_when_a_wait_is_cancelled(db):
    async def main():
        stream, seen = await db.aio.change_stream(), []
        for key in range(20):
            waiting = asyncio.ensure_future(anext(stream))
            await asyncio.sleep(0)
            waiting.cancel()
            put(db, key)
            seen += [change.after["id"] async for change in stream.changes(await anext(stream))]
        ended = await db.aio.change_stream(stream.position - 1, timeout=0)
        return seen, [pa.table(batch)["id"].to_pylist() async for batch in ended.to_arrow("items")]

    assert asyncio.run(main()) == (list(range(20)), [[19]])


@pytest.mark.parametrize("retention", [0, dt.timedelta(), dt.timedelta(days=91), "1 day"])
def test_a_bad_retention_is_refused(db, retention):
    with pytest.raises(ex.InvalidOption, match="retention"):
        db.enable_change_log(retention)


@pytest.mark.parametrize("seed", range(size(quick=1, full=12)))
def test_the_stream_of_a_random_workload_rebuilds_the_tables(seed):
    with au.open(memory=True, page_bytes=(32768, 16384)[seed % 2]) as db:
        db.enable_change_log()
        stream, model, workload = db.change_stream(timeout=0), Model(), Workload(seed)
        for _ in range(size(quick=60, full=300)):
            workload.step(db)
            for commit in stream:
                model.apply(commit)
        model.check(db)


@pytest.mark.parametrize("name", ["parted", "seen"])
def test_batches_are_refused_for_a_name_that_would_never_have_any(db, name):
    db.sql("create table parted (id int primary key) partition by range (id)")
    db.sql("create table part partition of parted default")
    db.sql("create view seen as table parted")
    position = db.enable_change_log().position
    db.sql("insert into parted values (1)")
    with pytest.raises(ex.InvalidOption, match="no changes of its own"):
        next(db.change_stream(position, timeout=0).to_arrow(name))
    assert len(list(db.change_stream(position, timeout=0).to_arrow("part"))) == 1
    assert list(db.change_stream(position, timeout=0).to_arrow(name, database="not_yet")) == []
