"""SQL from Python: parameters, results, errors, transactions, sessions and the plan cache."""

import asyncio
import datetime as dt
import pickle
import threading
import uuid
from decimal import Decimal

import numpy as np
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.interrupts import ctrl_c, is_running
from tests.support import PATIENCE_S, eventually

ENDLESS = "SELECT count(*) FROM generate_series(1, 1000000) a, generate_series(1, 1000000) b WHERE a + b < 0"
LOOKUP = "SELECT * FROM t WHERE id = $1"


@pytest.fixture
def db(module_db):
    module_db.sql("CREATE TABLE t (id int PRIMARY KEY, name varchar(10))")
    module_db.sql("INSERT INTO t VALUES (1, 'a'), (2, 'b')")
    yield module_db
    module_db.sql("DROP TABLE t")


def value(source, text, *params):
    ((found,),) = source.sql(text, params)
    return found


def sqlstate(source, text, params=None):
    with pytest.raises(au.AuroraError) as caught:
        source.sql(text, params).to_list()
    return caught.value.sqlstate


@pytest.mark.parametrize(
    ("given", "kind"),
    [
        (None, "text"),
        (True, "boolean"),
        (-(2**31), "integer"),
        (2**31, "bigint"),
        (2**70, "numeric"),
        (1.5, "double precision"),
        (Decimal("1.50"), "numeric"),
        ("'; DROP TABLE t; --", "text"),
        (b"\0\xff", "bytea"),
        (dt.date(1969, 12, 31), "date"),
        (dt.time(1, 2, 3, 4), "time without time zone"),
        (dt.datetime(2020, 1, 2, 3, 4, 5, 6), "timestamp without time zone"),
        (dt.datetime(2020, 1, 2, tzinfo=dt.timezone(dt.timedelta(hours=2))), "timestamp with time zone"),
        (dt.timedelta(days=-1, microseconds=7), "interval"),
        (uuid.UUID(int=7), "uuid"),
        ({"a": [1, None]}, "jsonb"),
        ([1, None, 2**40], "bigint[]"),
        ([["a", "b"], ["c", None]], "text[]"),
        (np.int64(5), "integer"),
    ],
    ids=repr,
)
def test_a_parameter_comes_back_unchanged(module_db, given, kind):
    result = module_db.sql("SELECT $1", [given])
    assert (result.types, result.to_list()) == ([kind], [(given,)])


def test_the_statement_determines_the_type_of_text_and_of_an_empty_list(db):
    assert db.sql(LOOKUP, ["2"]).to_list() == [(2, "b")]
    assert db.sql("SELECT id FROM t WHERE id = ANY($1)", [[]]).to_list() == []
    assert sqlstate(db, LOOKUP, ["two"]) == "22P02"
    assert sqlstate(db, "SELECT $1::jsonb", [[]]) == "42804"


@pytest.mark.parametrize("form", ["to_dicts", "to_numpy"])
def test_columns_of_one_name_are_not_merged(module_db, form):
    with pytest.raises(au.SqlError, match='several columns named "id"'):
        getattr(module_db.sql("SELECT 1 AS id, 2 AS id"), form)()


def test_bad_parameters_are_refused(db):
    endless = []
    endless.append(endless)
    for params, expected in [
        (None, "42601"),
        ([1, 2], "42601"),
        ([object()], "22023"),
        ([{"a": object()}], "22023"),
        (["\0"], "22021"),
        (["\ud800"], "22021"),
        ([endless], "54000"),
        ([[1, [2]]], "2202E"),
    ]:
        assert sqlstate(db, LOOKUP, params) == expected
    with pytest.raises(ex.InvalidOption, match="list or tuple"):
        db.sql(LOOKUP, "1")


def test_a_value_that_python_cannot_hold_is_an_error_but_has_text(module_db):
    assert sqlstate(module_db, "SELECT 'infinity'::date") == "22008"
    assert module_db.sql("SELECT 'infinity'::date, NULL").to_text() == [("infinity", None)]


def test_a_result_has_many_forms(db):
    result = db.sql("SELECT * FROM t ORDER BY id")
    assert (result.columns, result.types) == (["id", "name"], ["integer", "character varying"])
    assert (result.status, result.rowcount) == ("SELECT 2", 2)
    assert list(result) == result.to_list() == [(1, "a"), (2, "b")]
    assert result.to_dicts() == pa.table(result).to_pylist() == [{"id": 1, "name": "a"}, {"id": 2, "name": "b"}]
    assert result.to_numpy()["id"].dtype == np.int32
    assert repr(result) == " id | name\n----+------\n  1 | a\n  2 | b\n(2 rows)"
    changed = db.sql("DELETE FROM t")
    assert (changed.columns, changed.rowcount, repr(changed)) == ([], 2, "<SqlResult DELETE 2>")


def test_arrow_gets_text_where_it_has_no_type(db):
    table = db.sql("SELECT id::numeric(5, 2), 'NaN'::numeric, '[1]'::jsonb, ARRAY[1], NULL::date FROM t").to_arrow()
    assert table.schema.types == [pa.decimal128(5, 2), pa.string(), pa.string(), pa.list_(pa.int32()), pa.date32()]


def test_a_large_result_is_streamed_from_its_snapshot(db):
    query = "SELECT n FROM generate_series(1, 2500) n JOIN t ON id = n % 2 + 1"
    streamed, kept = db.sql(query), db.sql(query)
    db.sql("DELETE FROM t")
    assert repr(streamed).endswith("(at least 1,000 rows, 20 shown)")
    assert sorted(streamed) == sorted(kept.to_list()) == sorted(kept) == [(n,) for n in range(1, 2501)]
    with pytest.raises(au.SqlError, match="no longer available"):
        streamed.to_list()


def test_a_stream_that_fails_never_looks_complete(module_db):
    result = module_db.sql("SELECT 1 / (1500 - n) FROM generate_series(1, 2000) n")
    for expected in ("division by zero", "has failed"):
        with pytest.raises(au.SqlError, match=expected):
            result.to_list()


def test_errors_have_a_code_and_keep_the_class_of_the_engine(db):
    with pytest.raises(au.SqlError) as invalid:
        db.sql("SELECT missing FROM t")
    assert (invalid.value.sqlstate, invalid.value.position) == ("42703", 8)
    with pytest.raises(ex.DuplicateKey) as duplicate:
        db.sql("INSERT INTO t VALUES (1)")
    assert pickle.loads(pickle.dumps(duplicate.value)).sqlstate == "23505"
    with pytest.raises(au.SqlError, match="CREATE RULE is not supported"):
        db.sql("CREATE RULE quiet AS ON DELETE TO t DO NOTHING")
    assert sqlstate(db, "BEGIN") == sqlstate(db, "SET timezone = 'UTC'") == "0A000"


def test_a_failed_statement_leaves_the_transaction_as_it_was(db):
    with db.transaction() as tx:
        tx.insert("t", (3, "c"))
        assert sqlstate(tx, "INSERT INTO t VALUES (4), (3)") == "23505"
        assert sqlstate(tx, "ALTER TABLE t DROP name, ADD CHECK (id < 3)") == "23514"
        assert sqlstate(tx, "COMMIT") == "0A000"
        assert tx.sql("UPDATE t SET name = 'd' WHERE id > 2 RETURNING id").to_list() == [(3,)]
        assert tx.get("t", 3).name == "d"
        assert value(tx, "SELECT now()") == value(tx, "SELECT now()")
    assert value(db, "SELECT count(*) FROM t") == 3
    with pytest.raises(ex.TransactionClosed):
        tx.sql("SELECT 1")


def test_run_retries_a_conflict_of_a_statement(db):
    seen = []

    def append(tx):
        seen.append(value(tx, "SELECT name FROM t WHERE id = 1"))
        if len(seen) == 1:
            db.sql("UPDATE t SET name = 'x' WHERE id = 1")
        tx.sql("UPDATE t SET name = name || '!' WHERE id = 1")

    db.run(append)
    assert (seen, db.get("t", 1).name) == (["a", "x"], "x!")


def test_a_view_reads_the_rows_and_columns_of_its_time(db):
    before = db.vdl
    db.sql("ALTER TABLE t DROP COLUMN name")
    with db.view(at=before) as view:
        for source, expected in [(db, (1,)), (view, (1, "a")), (db, (1,))]:
            assert source.sql(LOOKUP, [1]).to_list() == [expected]
        assert sqlstate(view, "DELETE FROM t") == "25006"


def test_rows_inserted_without_sql_get_computed_defaults(db):
    db.sql("CREATE TABLE d (id int PRIMARY KEY, token uuid NOT NULL DEFAULT gen_random_uuid())")
    db.insert_many("d", [{"id": 1}, {"id": 2}])
    assert value(db, "SELECT count(DISTINCT token) FROM d") == 2
    db.sql("DROP TABLE d")


def test_a_cached_plan_follows_schema_changes(db):
    query = "SELECT * FROM t WHERE name = $1"
    for change, expected in [
        ("CREATE INDEX by_name ON t (name)", [(1, "a")]),
        ("DROP INDEX by_name", [(1, "a")]),
        ("ALTER TABLE t ADD COLUMN n int DEFAULT 7", [(1, "a", 7)]),
        ("TRUNCATE t", []),
    ]:
        db.sql(change)
        assert db.sql(query, ["a"]).to_list() == expected
    db.rename_table("t", "renamed")
    assert sqlstate(db, query, ["a"]) == "42P01"
    db.sql("CREATE TABLE t AS SELECT 'a'::text AS name")
    assert db.sql(query, ["a"]).to_list() == [("a",)]
    db.sql("DROP TABLE renamed")


def test_a_cached_plan_follows_a_backtrack_and_a_failover():
    with au.open(memory=True, replicas=1) as db:
        db.sql("CREATE TABLE t AS SELECT 1 AS id")
        before = db.vdl
        db.sql("ALTER TABLE t ADD COLUMN a int DEFAULT 7")
        assert db.sql(LOOKUP, [1]).to_list() == [(1, 7)]
        db.backtrack(before)
        # This definition has the same version as the abandoned one.
        db.sql("ALTER TABLE t ADD COLUMN b text DEFAULT 'x'")
        assert db.sql(LOOKUP, [1]).to_list() == [(1, "x")]
        with db.reader.view(after=db.vdl) as view:
            assert view.sql(LOOKUP, [1]).to_list() == [(1, "x")]
        db.failover()
        assert db.sql(LOOKUP, [1]).to_list() == [(1, "x")]


def test_a_session_is_read_committed_unless_told_otherwise(db):
    with db.sql_session() as session:
        for begin, sees_it in [("BEGIN", True), ("BEGIN ISOLATION LEVEL REPEATABLE READ", False)]:
            session.sql(begin)
            last = value(session, "SELECT max(id) FROM t")
            db.sql("INSERT INTO t VALUES ($1)", [last + 1])
            assert value(session, "SELECT max(id) FROM t") == last + sees_it
            assert sqlstate(session, "SELECT 1 / 0") == "22012"
            assert session.transaction_status == "failed"
            assert session.sql("COMMIT").status == "ROLLBACK"
    assert sqlstate(session, "SELECT 1") == "08003"


def test_time_limits_end_waits_and_closing_releases_locks(db):
    with db.sql_session(autocommit=False) as holder, db.sql_session() as waiter:
        holder.sql("DELETE FROM t")
        for setting, expected in [("lock_timeout", "55P03"), ("statement_timeout", "57014")]:
            waiter.sql(f"SET {setting} = 20")
            assert sqlstate(waiter, "DELETE FROM t") == expected
            waiter.sql("RESET ALL")
        holder.close()
        assert waiter.sql("DELETE FROM t").rowcount == 2


def test_settings_are_checked_and_applied(module_db):
    with module_db.sql_session() as session:
        session.sql("SET client_encoding = 'utf8'")
        assert sqlstate(session, "SET client_encoding = 'johab'") == "0A000"
        assert sqlstate(session, "SET server_version = '9'") == "55P02"
        session.sql("SET aurora_query_memory = '1MB'")
        assert dict(session.sql("SHOW ALL").to_list())["aurora_query_memory"] == "1MB"
        assert sqlstate(session, "SELECT generate_series(1, 1000000000)") == "53200"
        session.sql("SET statement_timeout = '20ms'")
        session.sql("RESET aurora_query_memory")
        assert sqlstate(session, ENDLESS) == "57014"
        session.sql("SET default_transaction_read_only = on")
        assert sqlstate(session, "CREATE TABLE u (a int)") == "25006"


def test_explain_runs_a_statement_only_with_analyze(db):
    for explain, left in [("EXPLAIN", 2), ("EXPLAIN ANALYZE", 1)]:
        assert db.sql(f"{explain} DELETE FROM t WHERE id = $1", [1]).columns == ["QUERY PLAN"]
        assert value(db, "SELECT count(*) FROM t") == left
    assert sqlstate(db, "EXPLAIN CREATE VIEW copied AS SELECT 1") == "0A000"


def test_ctrl_c_ends_a_query_that_lets_other_threads_run(module_db):
    # Another thread presses the key, and only once the query runs.
    with ctrl_c(lambda: is_running("value")):
        value(module_db, ENDLESS)


def test_concurrent_updates_are_not_lost(db):
    def append():
        for _ in range(3):
            db.sql("UPDATE t SET name = name || 'x' WHERE id = 1")

    threads = [threading.Thread(target=append) for _ in range(3)]
    for thread in threads:
        thread.start()
    assert eventually(lambda: not any(thread.is_alive() for thread in threads))
    assert db.get("t", 1).name == "a" + "x" * 9


def test_asyncio_runs_and_cancels_statements(db):
    async def main():
        assert (await db.aio.sql(LOOKUP, [1])).to_list() == [(1, "a")]
        async with db.aio.view() as view:
            assert (await view.sql(LOOKUP, [2])).to_list() == [(2, "b")]
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(db.aio.sql(ENDLESS), 0.05)
        # This waits for the worker thread.
        await asyncio.wait_for(asyncio.get_running_loop().shutdown_default_executor(), PATIENCE_S)

    asyncio.run(main())


async def test_an_async_transaction_runs_sql_beside_its_other_operations(db):
    async with db.aio.transaction() as tx:
        await tx.delete("t", 1)
        assert (await tx.sql("UPDATE t SET name = $1 RETURNING id", ["c"])).to_list() == [(2,)]
        assert (await tx.get("t", 2)).name == "c"
    assert (await db.aio.sql("SELECT * FROM t")).to_list() == [(2, "c")]
