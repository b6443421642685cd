"""psycopg 3: values in both formats, transactions, pipelines, cursors and COPY."""

import datetime as dt
import uuid
from decimal import Decimal

import psycopg
import pytest
from psycopg import errors
from psycopg.types.json import Jsonb

VALUES = [
    ("boolean", [True, False]),
    ("smallint", [-32768, 7]),
    ("integer", [2**31 - 1, -1]),
    ("bigint", [-(2**63), 2**40]),
    ("real", [1.5, float("inf")]),
    ("double precision", [0.1, -1e300]),
    ("numeric", [Decimal(text) for text in "0 0.000 -1.50 10000 0.00001234 123456789.000100 1E+30 Infinity".split()]),
    ("text", ["", "żółć\t'\\\n"]),
    ("varchar(5)", ["abc"]),
    ("bytea", [b"", b"\0\xff"]),
    ("date", [dt.date(1, 1, 1), dt.date(2024, 2, 29)]),
    ("time", [dt.time(23, 59, 59, 999999)]),
    ("timestamp", [dt.datetime(1999, 12, 31, 23, 59, 59, 1)]),
    ("timestamptz", [dt.datetime(2030, 6, 1, 12, tzinfo=dt.UTC)]),
    ("interval", [dt.timedelta(days=-3, seconds=5, microseconds=6)]),
    ("uuid", [uuid.UUID(int=2**127 + 5)]),
    ("integer[]", [[], [1, None, 3], [[1, 2], [3, 4]]]),
    ("text[]", [["a,b", None, '"']]),
]


def column(connection, query, *parameters):
    return [row[0] for row in connection.execute(query, parameters or None)]


@pytest.mark.parametrize("binary", [False, True], ids=["text", "binary"])
def test_values_go_there_and_back(connection, binary):
    connection.prepare_threshold = None
    for name, values in VALUES:
        connection.execute(f"create table t (id serial primary key, v {name})")
        for value in [*values, None]:
            connection.execute(f"insert into t (v) values ({'%b' if binary and value != [] else '%t'})", [value])
        for result_is_binary in (False, True):
            rows = connection.execute("select v from t order by id", binary=result_is_binary).fetchall()
            assert rows == [(value,) for value in [*values, None]], name
        connection.execute("drop table t")
    cursor = connection.execute("select %b, row(1, 'a')", [Jsonb({"a": [1]})], binary=binary)
    assert cursor.fetchone() == ({"a": [1]}, (1, "a") if binary else ("1", "a"))


def test_a_binary_number_keeps_its_scale(connection):
    for text in ("1.50", "0.000", "-0.00010", "100000000", "NaN"):
        cursor = connection.execute("select %b::text, %s::numeric", [Decimal(text), text], binary=True)
        assert [str(value) for value in cursor.fetchone()] == [text, text]


def test_a_binary_parameter_of_a_domain_keeps_its_digits(connection):
    connection.execute("CREATE DOMAIN ratio AS float8")
    connection.execute("SET extra_float_digits = -5")
    (oid,) = connection.execute("SELECT 'ratio'::regtype::oid").fetchone()
    third = bytes.fromhex("3fd5555555555555")
    result = connection.pgconn.exec_params(b"SELECT $1::float8", [third], [oid], [1], 1)
    assert result.get_value(0, 0) == third


def test_columns_are_described(connection):
    connection.execute("create table t (a int, b varchar(7), c numeric(5, 2))")
    description = connection.execute("select * from t").description
    assert [(of.name, of.type_display) for of in description] == [
        ("a", "int4"),
        ("b", "varchar(7)"),
        ("c", "numeric(5,2)"),
    ]


def test_an_error_has_its_code_position_and_constraint(connection):
    with pytest.raises(errors.UndefinedColumn) as raised:
        connection.execute("select 'é'; select nope")
    assert raised.value.diag.statement_position == "20"
    connection.execute("create table t (a int constraint positive check (a > 0))")
    with pytest.raises(errors.CheckViolation) as raised:
        connection.execute("insert into t values (0)")
    assert raised.value.diag.constraint_name == "positive"


@pytest.mark.parametrize(("key", "name"), [("primary key", "t_pkey"), ("constraint own primary key", "own")])
def test_a_duplicate_key_names_the_primary_key(connection, key, name):
    def copy():
        with connection.cursor().copy("copy t from stdin") as rows:
            rows.write("1\n1\n")

    create, insert = f"create table t (a int {key})", "insert into t values (1), (1)"
    for write in (lambda: connection.execute(f"{create}; {insert}"), lambda: connection.execute(insert), copy):
        with pytest.raises(errors.UniqueViolation) as raised:
            write()
        assert raised.value.diag.constraint_name == name
        connection.execute(create.replace("table", "table if not exists"))


def test_the_statements_of_one_message_are_one_transaction(connection):
    connection.execute("create table t (a int primary key)")
    with pytest.raises(errors.UniqueViolation):
        connection.execute("insert into t values (1); insert into t values (1)")
    with pytest.raises(errors.DivisionByZero):
        connection.execute("insert into t values (2); commit; insert into t values (3); select 1 / 0")
    connection.execute("insert into t values (4); begin; insert into t values (5); -- the end")
    assert connection.info.transaction_status == psycopg.pq.TransactionStatus.INTRANS
    connection.execute("rollback")
    assert column(connection, "select a from t") == [2]


def test_a_failed_commit_of_a_message_is_reported(connection):
    connection.execute("create table t (a int, constraint u unique (a) deferrable initially deferred)")
    with pytest.raises(errors.UniqueViolation):
        connection.execute("insert into t values (1); insert into t values (1)")
    assert column(connection, "select count(*) from t") == [0]


def test_a_pipeline_is_one_transaction_up_to_its_sync(connection):
    connection.execute("create table t (a int primary key)")

    def send(*values):
        with connection.pipeline():
            for value in values:
                connection.execute("insert into t values (%s)", [value])

    send(1, 2)
    with pytest.raises(errors.UniqueViolation):
        send(3, 1, 4)
    assert column(connection, "select a from t order by a") == [1, 2]


def test_savepoints_and_a_failed_block(served):
    with served.connect(autocommit=False) as connection:
        connection.execute("create table t (a int primary key)")
        connection.execute("insert into t values (1)")
        with pytest.raises(errors.UniqueViolation), connection.transaction():
            connection.execute("insert into t values (%s)", [1])
        connection.commit()
        with pytest.raises(errors.InvalidTextRepresentation):
            connection.execute("select a from t where a = %s", ["x"])
        with pytest.raises(errors.InFailedSqlTransaction):
            connection.execute("select 1")
        connection.rollback()
        assert column(connection, "select a from t") == [1]


def test_a_prepared_statement_follows_the_schema(served, connection):
    connection.execute("create type mood as enum ('sad'); create table t (a int, m mood)")
    insert = "insert into t values (%s, %s) returning *"
    connection.execute(insert, [1, "sad"], prepare=True)
    served.db.sql("alter type mood add value 'glad'")
    assert connection.execute(insert, [2, "glad"], prepare=True).fetchall() == [(2, "glad")]
    served.db.sql("alter table t add column b int")
    with pytest.raises(errors.FeatureNotSupported, match="cached plan must not change result type"):
        connection.execute(insert, [3, "sad"], prepare=True)
    assert column(connection, "select a from t order by a") == [1, 2]


def test_results_stream_also_in_a_transaction(served):
    with served.connect(autocommit=False) as connection:
        connection.execute("set aurora_query_memory = '64kB'")
        assert connection.execute("select generate_series(1, 20000)").rowcount == 20000
        with connection.cursor("numbers") as cursor:
            cursor.execute("select generate_series(1, %s)", [10**12])
            assert cursor.fetchmany(2) == [(1,), (2,)]
            assert column(connection, "select 1") == [1]
            cursor.scroll(3000)
            assert cursor.fetchone() == (3003,)


@pytest.mark.parametrize("level", ["read committed", "repeatable read"])
@pytest.mark.parametrize("has_written", [False, True])
def test_a_cursor_does_not_see_later_changes(connection, level, has_written):
    connection.execute("create table t (a int primary key); insert into t select generate_series(1, 3000)")
    connection.execute(f"begin isolation level {level}")
    if has_written:
        connection.execute("insert into t values (0)")
    connection.execute("declare c cursor with hold for select a from t order by a")
    connection.execute("delete from t where a > 2500; commit")
    assert column(connection, "fetch all c") == list(range(not has_written, 3001))


def test_copy_goes_there_and_back_in_each_format(connection):
    connection.execute("create table t (id int primary key, v text, n numeric)")
    rows = [(index, None if index % 7 else 'a\t"b",\n\\', Decimal(index) / 4) for index in range(500)]
    for options in ("", "(format binary)"):
        connection.execute("truncate t")
        with connection.cursor() as cursor:
            with cursor.copy(f"copy t from stdin {options};") as copy:
                copy.set_types(["int4", "text", "numeric"])
                for row in rows:
                    copy.write_row(row)
            assert cursor.rowcount == len(rows)
            with cursor.copy(f"copy (select * from t order by id) to stdout {options}") as copy:
                copy.set_types(["int4", "text", "numeric"])
                assert list(copy.rows()) == rows
    with connection.cursor() as cursor:
        with cursor.copy("copy t to stdout (format 'csv', header on)") as copy:
            data = b"".join(copy)
        connection.execute("truncate t")
        with cursor.copy("copy t from stdin with csv header") as copy:
            for start in range(0, len(data), 101):
                copy.write(data[start : start + 101])
    assert connection.execute("select * from t order by id").fetchall() == rows


@pytest.mark.parametrize(
    ("options", "data", "error"),
    [
        ("", b"1\nx\n3\n", errors.InvalidTextRepresentation),
        ("", b"1\n1\n", errors.UniqueViolation),
        ("", b"1\n\xff\n", errors.CharacterNotInRepertoire),
        ("(format binary)", b"1\n" * 20, errors.BadCopyFileFormat),
        ("(format binary)", b"PGCOPY\n\xff\r\n\0" + bytes(8) + b"\0\1\0\0\0\4\0", errors.BadCopyFileFormat),
        ("(format binary)", b"PGCOPY\n\xff\r\n\0" + bytes(8) + b"\0\1\0\0\0\1\0", errors.InvalidBinaryRepresentation),
    ],
)
def test_bad_copy_data_changes_nothing(connection, options, data, error):
    connection.execute("create table t (a int primary key)")
    with pytest.raises(error), connection.cursor().copy(f"copy t from stdin {options}") as copy:
        copy.write(data)
    assert column(connection, "select count(*) from t") == [0]


def test_a_copy_that_the_client_gives_up_changes_nothing(connection):
    connection.execute("create table t (a int primary key)")

    def give_up():
        with connection.cursor().copy("copy t from stdin") as copy:
            copy.write(b"1\n\\.\n")
            raise KeyError

    with pytest.raises((KeyError, errors.QueryCanceled)):
        give_up()
    assert column(connection, "select count(*) from t") == [0]


def test_settings_are_reported_and_reset_to_those_of_the_connection(served):
    with served.connect(options=r"-c timezone=Asia/Tokyo -c app.tenant=a\ b", application_name="shop") as connection:
        status = connection.info.parameter_status
        assert (status("TimeZone"), status("application_name")) == ("Asia/Tokyo", "shop")
        connection.execute("begin; set timezone = 'UTC'")
        assert status("TimeZone") == "UTC"
        connection.execute("rollback")
        assert status("TimeZone") == "Asia/Tokyo"
        connection.execute("set app.tenant = 'c'; set timezone = 'UTC'; reset timezone")
        assert status("TimeZone") == "Asia/Tokyo"
        connection.execute("discard all")
        assert column(connection, "show app.tenant") == ["a b"]
    with pytest.raises(psycopg.OperationalError, match="unrecognized configuration parameter"):
        served.connect(options="-c nope=1")


def test_notices_arrive_unless_the_client_wants_none(connection):
    notices = []
    connection.add_notice_handler(lambda notice: notices.append((notice.severity, notice.sqlstate)))
    connection.execute("commit")
    connection.execute("set client_min_messages = error")
    connection.execute("commit")
    assert notices == [("WARNING", "25P01")]


@pytest.mark.parametrize("is_binary", [False, True])
def test_a_parameter_with_the_oid_of_an_enum_is_one_of_its_labels(connection, is_binary):
    connection.execute("CREATE TYPE tide AS ENUM ('low', 'high')")
    (oid,) = connection.execute("SELECT 'tide'::regtype::oid").fetchone()
    connection.pgconn.prepare(b"echo", b"SELECT $1, $1 < 'high'", [oid])

    def echo(label):
        return connection.pgconn.exec_prepared(b"echo", [label], [int(is_binary)])

    low = echo(b"low")
    assert (low.ftype(0), low.get_value(0, 0), low.get_value(0, 1)) == (oid, b"low", b"t")
    assert echo(b"neap").error_field(psycopg.pq.DiagnosticField.SQLSTATE) == b"22P02"
    connection.execute("ALTER TYPE tide ADD VALUE 'neap'")
    assert echo(b"neap").get_value(0, 1) == b"f"
