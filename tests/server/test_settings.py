"""Settings, encodings and limits as a connection meets them."""

import psycopg
import pytest

from tests.server.running import serving
from tests.support import eventually


def shown(connection, *names):
    return [connection.execute(f"SHOW {name}").fetchone()[0] for name in names]


def test_a_client_is_told_of_its_styles(served):
    with served.connect(options=r"-c DateStyle=German -c intervalstyle=iso_8601 --search-path=a,\ b") as connection:
        assert connection.info.parameter_status("DateStyle") == "German, DMY"
        connection.execute("SET IntervalStyle = sql_standard")
        assert connection.info.parameter_status("IntervalStyle") == "sql_standard"
        connection.execute("RESET ALL")
        assert shown(connection, "IntervalStyle", "search_path", "port") == ["iso_8601", "a, b", str(served.port)]


@pytest.mark.parametrize("setting", ["array_nulls = off", "transform_null_equals = on", "lc_time = 'de_DE'"])
def test_a_setting_that_would_change_results_is_refused(connection, setting):
    with pytest.raises(psycopg.errors.FeatureNotSupported):
        connection.execute(f"SET {setting}")


@pytest.mark.parametrize(
    ("encoding", "text"), [("LATIN1", "é"), ("WIN1251", "ж"), ("SJIS", "表"), ("BIG5", "功"), ("EUC_KR", "한")]
)
def test_all_text_has_the_clients_encoding(served, encoding, text):
    with served.connect(client_encoding=encoding) as connection:
        connection.execute(f'CREATE TABLE t ("{text}" text)')
        connection.execute(f"INSERT INTO t VALUES ('{text}'), (%t), (%b)", [text, text])
        connection.execute(f"PREPARE p (text) AS INSERT INTO t VALUES ($1); EXECUTE p ('{text}')")
        with connection.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write(text + "\n")
        assert served.db.sql(f'SELECT "{text}" FROM t').to_list() == [(text,)] * 5
        for binary in (False, True):
            cursor = connection.execute("SELECT * FROM t", binary=binary)
            assert (cursor.description[0].name, cursor.fetchone()) == (text, (text,))
        with connection.cursor().copy("COPY t TO STDOUT") as copy:
            assert b"".join(copy).decode(connection.info.encoding) == (text + "\n") * 5
        with pytest.raises(psycopg.errors.UndefinedTable, match=text):
            connection.execute(f'TABLE "{text}"')
        with pytest.raises(psycopg.errors.UntranslatableCharacter):
            connection.execute("SELECT chr(128512)")


def test_the_most_specific_stored_setting_wins(served, connection):
    names = [f"app.{letter}" for letter in "abcde"]
    connection.execute("CREATE USER ann")
    for rank, scope in enumerate(["ROLE ALL", "DATABASE aurora", "ROLE ann", "ROLE ann IN DATABASE aurora"]):
        for name in names[rank:]:
            connection.execute(f"ALTER {scope} SET {name} = {rank}")
    with served.connect(user="ann", options="-c app.e=4") as ann:
        ann.execute("SET app.a = 9")
        ann.execute("DISCARD ALL")
        assert shown(ann, *names) == list("01234")
    with served.db.sql_session() as session:
        assert session.sql("SHOW app.e").to_list() == [("1",)]


def test_a_stored_role_needs_membership(served, connection):
    connection.execute("CREATE USER ann; CREATE ROLE team; ALTER ROLE ann SET role = team")
    for expected in ("none", "team"):
        with served.connect(user="ann") as ann:
            assert shown(ann, "role") == [expected]
        connection.execute("GRANT team TO ann")


@pytest.mark.parametrize(("kind", "name"), [("role", "ann"), ("database", "shop")])
def test_connection_limits(served, connection, kind, name):
    for statement in ("CREATE USER ann", "CREATE DATABASE shop", f"ALTER {kind} {name} CONNECTION LIMIT 1"):
        connection.execute(statement)
    with served.connect("shop", "ann"):
        with pytest.raises(psycopg.OperationalError, match=f'too many connections for {kind} "{name}"'):
            served.connect("shop", "ann")
        served.connect("shop").close()
    assert eventually(lambda: connection.execute("SELECT count(*) FROM pg_stat_activity").fetchone() == (1,))
    served.connect("shop", "ann").close()


def test_a_database_can_refuse_connections(served, connection):
    connection.execute("CREATE DATABASE shop CONNECTION LIMIT = -1 ALLOW_CONNECTIONS false")
    with pytest.raises(psycopg.OperationalError, match="not currently accepting connections"):
        served.connect("shop")
    connection.execute("ALTER DATABASE shop WITH ALLOW_CONNECTIONS true")
    served.connect("shop").close()


def test_a_password_expires(served):
    served.db.sql("CREATE USER ann PASSWORD 'secret' VALID UNTIL '2001-01-01'")
    with serving(served.db, trust=False) as strict:
        with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
            strict.connect(user="ann", password="secret")
        served.db.sql("ALTER ROLE ann VALID UNTIL 'infinity'")
        strict.connect(user="ann", password="secret").close()


def test_an_idle_session_ends_even_if_it_listens(connection):
    connection.execute("LISTEN jobs; SET idle_session_timeout = 1")
    with pytest.raises(psycopg.OperationalError):
        next(connection.notifies())


def test_an_exported_snapshot_lasts_as_long_as_its_transaction(served, connection):
    connection.execute("CREATE TABLE t AS SELECT 1 AS n")
    connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
    (name,) = connection.execute("SELECT pg_export_snapshot()").fetchone()
    begin = f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{name}'"
    with served.connect() as other:
        other.execute("UPDATE t SET n = 2")
        other.execute(begin)
        connection.execute("COMMIT")
        assert other.execute("TABLE t").fetchall() == [(1,)]
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            other.execute("DELETE FROM t")
    with pytest.raises(psycopg.errors.InvalidParameterValue):
        connection.execute(begin)


@pytest.mark.parametrize(
    ("ty", "text", "binary"),
    [
        ("citext", "é", b"\xe9"),
        ("jsonpath", '$."é"', b'\x01$."\xe9"'),
        ("hstore", '"é"=>NULL', b"\0\0\0\x01\0\0\0\x01\xe9\xff\xff\xff\xff"),
    ],
)
def test_text_within_a_binary_value_has_the_clients_encoding(served, ty, text, binary):
    with served.connect(client_encoding="LATIN1") as connection:
        connection.execute("CREATE EXTENSION citext")
        connection.execute("CREATE EXTENSION hstore")
        query = f"SELECT $1::{ty}, $1::{ty}::text".encode()
        result = connection.pgconn.exec_params(query, [binary], param_formats=[1], result_format=1)
        assert [result.get_value(0, 0), result.get_value(0, 1)] == [binary, text.encode("latin1")]


@pytest.mark.parametrize(("locale", "price"), [("en_US.UTF-8", "$1,234.50"), ("C.UTF-8", " 1,234.50")])
def test_a_locale_decides_the_currency_symbol(served, locale, price):
    options = " ".join(f"-c lc_{part}={locale}" for part in ("monetary", "numeric", "time"))
    with served.connect(options=options) as connection:
        assert connection.execute("SELECT to_char(1234.5, 'FML9G999D00')").fetchone() == (price,)


def test_a_statement_reads_the_setting_that_it_has_made(connection):
    query = "WITH made AS (SELECT set_config('app.id', '5', true)) SELECT current_setting('app.id') FROM made"
    assert connection.execute(query).fetchone() == ("5",)
