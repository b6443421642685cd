"""psycopg 2, which writes parameters into the statement, and pandas on top of it."""

import contextlib
import datetime as dt
import io
import uuid
from decimal import Decimal

import pandas as pd
import psycopg2
import psycopg2.errors
import psycopg2.extras
import pytest
import sqlalchemy as sa


@pytest.fixture
def cursor(served_module):
    """Its transaction is rolled back."""
    with contextlib.closing(psycopg2.connect(**served_module.address())) as connection:
        yield connection.cursor()


def test_values_come_back_as_they_went(cursor):
    psycopg2.extras.register_uuid(conn_or_curs=cursor)
    values = (
        None, True, -7, 2**40, -1.5, float("inf"), Decimal("-12.50"), "it's \\ é", uuid.uuid4(), dt.date(2024, 2, 29),
        dt.time(1, 2, 3, 4), dt.datetime(2024, 1, 2, 3, 4, 5, 6), dt.datetime(2024, 1, 2, tzinfo=dt.UTC),
        dt.timedelta(days=-3, seconds=4, microseconds=5), [1, None], [["a"], ["b,c"]], [dt.date(2020, 1, 1)],
    )  # fmt: skip
    cursor.execute("SELECT " + ", ".join(["%s"] * len(values)), values)
    row = cursor.fetchone()
    assert row == values
    cursor.execute("SELECT %s, %s::jsonb, 2 IN %s", (b"\0\xff'", psycopg2.extras.Json({"a": [1]}), (1, 2)))
    data, document, is_in = cursor.fetchone()
    assert (bytes(data), document, is_in) == (b"\0\xff'", {"a": [1]}, True)


def test_batches_copy_and_a_named_cursor(cursor):
    cursor.execute("CREATE TABLE t (id serial PRIMARY KEY, name varchar(9), price numeric(6, 2))")
    insert = "INSERT INTO t (name) VALUES %s RETURNING id"
    assert psycopg2.extras.execute_values(cursor, insert, [("a",), ("b",)], fetch=True) == [(1,), (2,)]
    psycopg2.extras.execute_batch(cursor, "UPDATE t SET price = %s WHERE id = %s", [(1, 1), (2, 2)])
    cursor.copy_from(io.StringIO("c\t3\n\\N\t4\n"), "t", columns=("name", "price"))
    out = io.StringIO()
    cursor.copy_expert("COPY (SELECT * FROM t WHERE id > 2 ORDER BY id) TO STDOUT WITH CSV HEADER", out)
    assert out.getvalue() == "id,name,price\n3,c,3.00\n4,,4.00\n"
    with cursor.connection.cursor("named") as named:
        named.itersize = 3
        named.execute("SELECT name, price FROM t ORDER BY id")
        assert [name for name, _ in named] == ["a", "b", "c", None]
        assert [(column.internal_size, column.scale) for column in named.description] == [(9, None), (6, 2)]


def test_errors_name_their_constraint_and_sessions_take_options(cursor):
    cursor.execute("CREATE TABLE t (id int UNIQUE)")
    with pytest.raises(psycopg2.errors.UniqueViolation) as caught:
        cursor.execute("INSERT INTO t VALUES (1), (1)")
    assert caught.value.diag.constraint_name == "t_id_key"
    with pytest.raises(psycopg2.errors.InFailedSqlTransaction):
        cursor.execute("SELECT 1")
    cursor.connection.reset()
    cursor.connection.set_session(isolation_level="SERIALIZABLE", readonly=True)
    cursor.execute("SELECT current_setting('transaction_isolation'), current_setting('transaction_read_only')")
    assert cursor.fetchone() == ("serializable", "on")


@pytest.mark.parametrize("driver", ["psycopg2", "psycopg"])
def test_pandas_writes_and_reads_a_frame(served_module, driver):
    times = pd.to_datetime(["2024-01-01 12:00", None], utc=True).as_unit("us")
    frame = pd.DataFrame({"id": [1, 2], "name": ["a", None], "ratio": [0.5, None], "at": times, "ok": [True, False]})
    engine = sa.create_engine(served_module.url(scheme=f"postgresql+{driver}"), poolclass=sa.NullPool)
    frame.to_sql("frame", engine, index=False, if_exists="replace")
    pd.testing.assert_frame_equal(pd.read_sql("frame", engine), frame)
    query = sa.text("SELECT * FROM frame WHERE id > :low ORDER BY id")
    chunks = list(pd.read_sql(query, engine, params={"low": 0}, chunksize=1))
    assert [chunk["id"].tolist() for chunk in chunks] == [[1], [2]]
