"""``register``: frames, datasets and Arrow streams as tables of one handle."""

import asyncio
import datetime as dt
import gc
import itertools
import threading
import uuid
import weakref
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pandas as pd
import polars as pl
import psycopg
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq
import pytest

import aurora_engine as au
from aurora_engine.exceptions import InvalidOption, SchemaError
from tests.interrupts import ctrl_c
from tests.sql.statements import run, state
from tests.support import PATIENCE_S

ROWS = 10_000
PRICES = pa.table({"id": range(ROWS), "name": [None if n % 7 == 0 else f"item {n % 10}" for n in range(ROWS)]})
ONE = pa.table({"id": [1]})
NUMBERS = pa.schema({"n": pa.int64()})


class Stream:
    """A stream of an unknown library, which can be read once."""

    def __init__(self, table):
        self.__arrow_c_stream__ = table.to_reader(700).__arrow_c_stream__


def dataset(path):
    for first in range(0, ROWS, ROWS // 2):
        pq.write_table(PRICES.slice(first, ROWS // 2), path / f"{first}.parquet", row_group_size=900)
    return ds.dataset(path)


SOURCES = {
    "table": lambda _: PRICES,
    "batch": lambda _: PRICES.to_batches()[0],
    "reader": lambda _: PRICES.to_reader(700),
    "stream": lambda _: Stream(PRICES),
    "pandas": lambda _: PRICES.to_pandas().set_index("id"),
    "polars": lambda _: pl.from_arrow(PRICES),
    "lazy": lambda _: pl.from_arrow(PRICES).lazy(),
    "arrays": lambda _: PRICES.to_pydict(),
    "dataset": dataset,
    "scanner": lambda path: dataset(path).scanner(),
}
QUERIES = [
    "SELECT * FROM {t} WHERE id = 8 LIMIT 1",
    "SELECT count(*) FROM {t}",
    "SELECT name, count(*), sum(id) FROM {t} GROUP BY name ORDER BY name",
    "SELECT count(*), max(b.name) FROM {t} a JOIN {t} b ON a.id = b.id + 10 AND a.name = b.name",
    "SELECT s.id, t.name FROM stored s LEFT JOIN {t} t ON t.id = s.id * 2 WHERE s.id % 999 = 0 ORDER BY 1",
    "SELECT id, (SELECT count(*) FROM {t} t WHERE t.id < s.id) FROM stored s WHERE id < 4 ORDER BY 1",
    "SELECT count(*) FROM stored s WHERE NOT EXISTS (SELECT FROM {t} t WHERE t.id = s.id + 5)",
    "SELECT name FROM {t} UNION SELECT name FROM {t} ORDER BY 1",
    "WITH RECURSIVE r(n) AS (SELECT 1::bigint UNION SELECT id * 3 FROM r JOIN {t} ON id = n) SELECT max(n) FROM r",
    "SELECT to_json(t), row_number() OVER (ORDER BY id DESC) FROM {t} t ORDER BY id LIMIT 2",
]


def numbers(batches):
    return pa.RecordBatchReader.from_batches(NUMBERS, (pa.record_batch([list(rows)], NUMBERS) for rows in batches))


@pytest.mark.parametrize("kind", SOURCES)
def test_queries_give_what_they_give_on_a_stored_table(db, tmp_path, kind):
    db.load("stored", PRICES, key="id")
    db.register("prices", SOURCES[kind](tmp_path))
    for query in QUERIES * 2:
        assert run(db, query.format(t="prices")) == run(db, query.format(t="stored")), query
    assert db.sql("CREATE TABLE made AS TABLE prices").rowcount == ROWS
    assert db.sql("INSERT INTO made SELECT * FROM prices WHERE id < $1", [10]).rowcount == 10
    assert run(db, "SELECT count(*), count(name) FROM made") == [(ROWS + 10, ROWS - PRICES["name"].null_count + 8)]


def test_it_is_a_source_of_every_change_in_both_dialects(db):
    db.register("new", {"id": [1, 2, 3], "note": ["a", "b", "c"]})
    run(db, "CREATE TABLE t (id int PRIMARY KEY, note text)", "INSERT INTO t VALUES (1, ''), (2, ''), (9, '')")
    with db.transaction() as tx:
        tx.sql("UPDATE t SET note = n.note FROM new n WHERE n.id = t.id AND t.id = 1")
        tx.sql("DELETE FROM t USING new n WHERE n.id = t.id AND n.note = 'b'")
        tx.sql(
            "MERGE INTO t USING new n ON n.id = t.id WHEN NOT MATCHED AND n.id = 3 THEN INSERT VALUES (n.id, n.note)"
        )
        assert run(tx, "SELECT t.id FROM t JOIN new USING (id) ORDER BY 1 FOR UPDATE") == [(1,), (3,)]
    assert run(db, "TABLE t ORDER BY id") == [(1, "a"), (3, "c"), (9, "")]
    with db.sql_session(dialect="mysql") as session:
        run(session, "CREATE TABLE m SELECT * FROM new", "UPDATE m JOIN new n USING (id) SET m.note = upper(n.note)")
        assert run(session, "SELECT m.note, new.note FROM m JOIN new USING (id) WHERE id = 2") == [("B", "b")]


def test_registering_again_replaces_it_in_cached_and_prepared_statements(db):
    run(db, "CREATE TABLE t AS SELECT 0 AS id")
    with db.sql_session() as session:
        run(session, "PREPARE ids AS SELECT id FROM t WHERE id >= $1")
        for data, expected in ((None, 0), (ONE, 1), ({"other": ["x"], "id": [2]}, 2), (None, 0)):
            db.unregister("t") if data is None else db.register("t", data)
            for _ in range(3):
                assert run(db, "SELECT id FROM t") == run(session, "EXECUTE ids(0)") == [(expected,)]
    assert db.unregister("t") is False


def test_a_running_statement_keeps_its_rows_and_then_the_data_is_freed(db):
    data = pa.table({"id": range(5_000)})
    alive = weakref.ref(data)
    db.register("t", data)
    rows = iter(db.sql("SELECT id FROM t UNION ALL SELECT id FROM t"))
    del data
    assert db.unregister("t") is True
    assert state(db, "TABLE t") == "42P01"
    assert sum(1 for _ in rows) == 10_000
    del rows
    gc.collect()
    assert alive() is None


def test_names_are_folded_as_sql_folds_them(db):
    db.register("Prices", {"Net Price": [1]})
    assert run(db, 'SELECT PRICES."Net Price" FROM Prices') == run(db, 'TABLE "Prices"') == [(1,)]
    db.register("my prices", ONE)
    assert run(db, 'WITH prices AS (SELECT 7) TABLE prices UNION ALL TABLE "my prices"') == [(7,), (1,)]
    assert run(db, "EXPLAIN (COSTS OFF) SELECT * FROM prices p") == [("Arrow Scan on Prices p",)]
    for name in ("", "x" * 64, "a\0", 1):
        with pytest.raises(InvalidOption, match="a table name"):
            db.register(name, ONE)
    for data in ([(1,)], "prices.parquet", None):
        with pytest.raises(InvalidOption, match="a data frame"):
            db.register("t", data)


def test_columns_get_the_types_and_values_of_a_load(db):
    when = dt.datetime(2024, 2, 29, 1, 2, 3, 4_000)
    columns = {
        "flag": pa.array([True, None]),
        **{str(kind): pa.array([100, None], kind) for kind in (pa.int8(), pa.uint8(), pa.int32(), pa.uint32())},
        "large": pa.array([2**64 - 1, None], pa.uint64()),
        "single": pa.array([1.5, None], pa.float32()),
        "price": pa.array([Decimal("1.25"), None], pa.decimal128(30, 2)),
        "thousands": pa.array([Decimal("12E3"), None], pa.decimal128(5, -3)),
        "day": pa.array([when.date(), None], pa.date64()),
        "time": pa.array([when.time(), None], pa.time32("ms")),
        **{f"in_{unit}": pa.array([when, None], pa.timestamp(unit)) for unit in ("ms", "us", "ns")},
        "zoned": pa.array([when, None], pa.timestamp("us", "Asia/Tokyo")),
        "span": pa.array([dt.timedelta(days=1, hours=2), None]),
        "long": pa.array(["é" * 2_000, None], pa.large_string()),
        "view": pa.array(["a string of more than twelve bytes", None], pa.string_view()),
        "category": pa.DictionaryArray.from_arrays([0, 1], ["a", None]),
        "bytes": pa.array([b"\0\xff", None]),
        "uuid": pa.array([uuid.uuid4().bytes, None], pa.uuid()),
        "json": pa.array(['{"a": 1}', None], pa.json_()),
        "list": pa.array([[1, None], None]),
        "struct": pa.array([{"a": "b"}, None]),
        "nothing": pa.nulls(2),
    }
    table = pa.table({"id": [1, 2], **columns})
    frame = pl.from_arrow(table.drop_columns(["thousands", "uuid", "json"]))
    for name, data in (("arrow", table), ("polars", frame), ("lazy", frame.lazy())):
        db.load(f"{name}_loaded", data, key="id")
        db.register(name, data)
        registered, loaded = db.sql(f"TABLE {name}"), db.sql(f"TABLE {name}_loaded ORDER BY id")
        assert (registered.columns, registered.types) == (loaded.columns, loaded.types)
        assert registered.to_text() == loaded.to_text()


@pytest.mark.parametrize(
    "data",
    [
        pa.table({"odd": pa.array([1], pa.decimal256(50, 0))}),
        pa.table({"odd": pa.array([(1, 2, 3)], pa.month_day_nano_interval())}).to_reader(),
        pa.table([[1], [2]], names=["odd", "odd"]),
        pd.DataFrame({"odd": pd.period_range("2024", periods=1)}),
        pl.DataFrame({"odd": [object()]}),
        pl.LazyFrame({"odd": [1]}, schema={"odd": pl.Int128}),
    ],
)
def test_a_column_without_a_type_is_named_and_replaces_nothing(db, data):
    db.register("t", ONE)
    with pytest.raises(SchemaError, match='column "odd"'):
        db.register("t", data)
    assert run(db, "TABLE t") == [(1,)]


@pytest.mark.parametrize(
    "values",
    [
        pa.array([1], pa.timestamp("ns")),
        pa.array([2**62], pa.timestamp("us")),
        pa.array([2**30], pa.date32()),
        pa.array([-1], pa.time64("us")),
        pa.array(["{"], pa.json_()),
    ],
)
def test_an_invalid_value_fails_only_the_statements_that_read_it(db, values):
    db.register("t", pa.table({"id": [1], "odd": values}))
    assert run(db, "SELECT id FROM t") == [(1,)]
    with pytest.raises(au.AuroraError, match='table "t", column "odd"') as caught:
        run(db, "TABLE t")
    assert caught.value.sqlstate.startswith("22")


def test_it_hides_a_stored_table_and_no_change_reaches_that(db):
    run(db, "CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (0)", "CREATE TABLE other (id int)")
    run(db, "CREATE VIEW earlier AS TABLE t", "CREATE FUNCTION first() RETURNS int LANGUAGE sql STABLE AS 'TABLE t'")
    db.sql("CREATE VIEW of_mysql AS SELECT id FROM t", dialect="mysql")
    db.register("t", ONE)
    assert run(db, "SELECT *, first() FROM t, public.t stored, earlier, of_mysql") == [(1, 0, 0, 0, 0)]
    for statement in (
        "INSERT INTO t VALUES (2)",
        "UPDATE t SET id = 2",
        "DELETE FROM t",
        "WITH gone AS (DELETE FROM t RETURNING id) TABLE gone",
        "MERGE INTO t USING other ON true WHEN MATCHED THEN DELETE",
        "TRUNCATE t",
        "DROP TABLE t CASCADE",
        "DROP TABLE IF EXISTS t CASCADE",
        "ALTER TABLE t ADD note text",
        "ALTER TABLE IF EXISTS t RENAME TO u",
        "ALTER TABLE other ADD FOREIGN KEY (id) REFERENCES t",
        "CREATE INDEX ON t (id)",
        "CREATE TABLE u (LIKE t)",
        "GRANT SELECT ON t TO PUBLIC",
        "COPY t TO '/dev/null'",
    ):
        assert state(db, statement) == "42809", statement
    for statement in (
        "CREATE VIEW v AS TABLE t",
        "CREATE MATERIALIZED VIEW v AS TABLE t",
        "CREATE POLICY p ON other USING (id IN (TABLE t))",
        "CREATE FUNCTION f() RETURNS bigint RETURN (SELECT count(*) FROM t)",
    ):
        assert state(db, statement) == "0A000", statement
    with db.sql_session(dialect="mysql") as session:
        for statement in (
            "INSERT INTO t VALUES (2)",
            "REPLACE INTO t VALUES (2)",
            "UPDATE t SET id = 2",
            "UPDATE t, earlier SET t.id = 2",
            "DELETE FROM t",
            "DELETE t FROM t JOIN earlier",
            "TRUNCATE t",
            "DROP TABLE t",
            "ALTER TABLE t ADD note text",
            "RENAME TABLE t TO u",
            "CREATE VIEW v AS SELECT * FROM t",
        ):
            state(session, statement)
        run(session, "INSERT INTO of_mysql VALUES (10)")
    run(
        db,
        "INSERT INTO public.t TABLE t",
        "UPDATE earlier SET id = 5 WHERE id = 0",
        "DO $$BEGIN DELETE FROM t WHERE id = 10; END$$",
    )
    assert run(db, "TABLE public.t ORDER BY id") == [(1,), (5,)]


def test_clients_of_a_server_do_not_see_it(db):
    run(db, "CREATE TABLE hidden AS SELECT 0 AS id")
    with db.serve(port=0, trust=True) as server, psycopg.connect(server.url, autocommit=True) as client:
        for name in ("hidden", "own"):
            db.register(name, ONE)
        for _ in range(3):
            assert client.execute("SELECT id FROM hidden").fetchall() == [(0,)]
            assert run(db, "SELECT id FROM hidden") == run(db, "SELECT id FROM own") == [(1,)]
            for statement in ("SELECT id FROM own", "CREATE TABLE leak AS TABLE own", "PREPARE p AS TABLE own"):
                with pytest.raises(psycopg.errors.UndefinedTable):
                    client.execute(statement)
            client.execute("DISCARD ALL")
        client.execute("CREATE VIEW v AS TABLE hidden; TRUNCATE hidden")
    assert run(db, "TABLE v") == []


def test_each_handle_has_its_own_and_none_is_stored(cluster_dir):
    joined = "SELECT t.id FROM t JOIN frame USING (id)"
    with au.open(cluster_dir, shared=True) as owner:
        run(owner, "CREATE TABLE t AS SELECT generate_series(1, 5) AS id")
        before = owner.vdl
        owner.register("frame", ONE)
        for number, options in enumerate(
            [{"shared": True}, {"shared": True, "role": "replica"}, {"read_only": True}], 2
        ):
            with au.open(cluster_dir, **options) as other:
                assert state(other, joined) == "42P01"
                other.register("frame", pa.table({"id": [number]}).to_reader())
                assert run(other, joined) == run(other, joined) == [(number,)]
        with owner.view(at=before) as view, owner.sql_session() as session:
            assert run(view, joined) == run(session, f"SET aurora_read_at = {before}", joined) == [(1,)]
        assert owner.tables() == ["t"]
    with au.open(cluster_dir, replicas=1) as db:
        assert state(db, joined) == "42P01"
        db.register("frame", ONE)
        with db.reader.view() as view:
            assert run(view, joined) == [(1,)]


def test_a_stream_is_read_only_as_far_as_needed(db):
    read = []
    db.register("endless", numbers(read.append(n) or [n] for n in itertools.count()))
    assert read == []
    assert run(db, "TABLE endless LIMIT 2") == [(0,), (1,)]
    assert run(db, "TABLE endless LIMIT 3") == [(0,), (1,), (2,)]
    assert read == [0, 1, 2]


def test_threads_share_a_stream(db):
    db.register("t", numbers([n] * 50 for n in range(200)))
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda _: run(db, "SELECT sum(n) FROM t"), range(8))) == [[(50 * 19_900,)]] * 8


def test_a_stream_that_has_failed_never_looks_complete(db):
    def batches():
        yield [1]
        raise OSError("the disk is gone")

    db.register("t", numbers(batches()))
    with pytest.raises(au.AuroraError, match=r'"t" could not be read.*the disk is gone'):
        run(db, "CREATE TABLE made AS TABLE t")
    with pytest.raises(au.AuroraError, match="an earlier read"):
        run(db, "SELECT count(*) FROM t")
    assert db.tables() == []


def test_a_reader_serves_one_registration(db):
    reader = ONE.to_reader()
    for name in ("a", "a", "b"):
        db.register(name, reader)
    assert run(db, "TABLE a") == [(1,)]
    for again in (lambda: run(db, "TABLE b"), lambda: db.register("a", reader)):
        with pytest.raises(au.AuroraError, match="earlier registration"):
            again()


def test_a_dataset_keeps_its_filter_and_is_read_only_in_the_needed_columns(db, tmp_path):
    ds.write_dataset(
        pa.table({"n": [1, 2], "year": [2023, 2024]}),
        tmp_path,
        format="parquet",
        partitioning=["year"],
        partitioning_flavor="hive",
    )
    data = ds.dataset(tmp_path, partitioning="hive")
    db.register("t", data.filter(ds.field("n") > 1))
    assert run(db, "SELECT year, n FROM t") == [(2024, 2)]
    pq.write_table(pa.table({"n": ["text"]}), data.files[1])
    db.register("t", ds.dataset(tmp_path, partitioning="hive"))
    with pytest.raises(au.AuroraError, match='"t" could not be read'):
        run(db, "SELECT n FROM t")
    assert run(db, "SELECT sum(year) FROM t") == [(4047,)]


def test_a_stream_may_be_larger_than_the_memory_of_its_statement(db):
    batch = pa.record_batch({"n": range(1_000), "wide": ["x" * 1_000] * 1_000})
    held = []

    def batches():
        for _ in range(40):
            held.append(pa.total_allocated_bytes())
            yield batch.take(list(range(1_000)))

    db.register("t", pa.RecordBatchReader.from_batches(batch.schema, batches()))
    with db.sql_session() as session:
        run(session, "SET aurora_query_memory = '8MB'")
        query = "SELECT count(*), sum(length(wide)) FROM (SELECT wide FROM t ORDER BY n OFFSET 0) sorted"
        assert run(session, query) == run(session, query) == [(40_000, 40_000_000)]
    assert max(held) - held[0] < 8 << 20


def test_ctrl_c_and_a_timeout_stop_a_scan(db):
    began = threading.Event()
    db.register("endless", numbers(began.set() or [1] for _ in itertools.count()))
    with ctrl_c(began.is_set):
        run(db, "SELECT count(*) FROM endless")
    db.register("endless", numbers(itertools.repeat([], 1_000_000)))
    with db.sql_session() as session:
        run(session, "SET statement_timeout = 20")
        assert state(session, "SELECT count(*) FROM endless") == "57014"


async def test_asyncio_registers_and_cancels(db):
    await db.aio.register("t", pl.DataFrame({"id": [1, 2]}))
    assert (await db.aio.sql("SELECT sum(id) FROM t")).to_list() == [(3,)]
    began = threading.Event()
    await db.aio.register("t", numbers(began.set() or [1] for _ in itertools.count()))
    task = asyncio.create_task(db.aio.sql("SELECT count(*) FROM t"))
    assert await asyncio.to_thread(began.wait, PATIENCE_S)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert await db.aio.unregister("t") is True
