"""The DB-API module follows PEP 249 and psycopg."""

import gc
import os

import pytest

import aurora_engine as au
from aurora_engine import dbapi
from tests.support import PATIENCE_S


@pytest.fixture
def connection(module_db):
    with dbapi.connect(module_db) as connection:
        connection.execute("CREATE TABLE t (id int PRIMARY KEY, name varchar(10), price numeric(6, 2))")
        connection.execute("INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')")
        connection.commit()
        yield connection
    module_db.sql("DROP TABLE t")


def count(source):
    return source.execute("SELECT count(*) FROM t").fetchone()[0]


def test_a_cursor_fetches_each_row_once(connection):
    cursor = connection.execute("SELECT id FROM t ORDER BY id")
    assert (cursor.rowcount, cursor.statusmessage) == (3, "SELECT 3")
    assert [cursor.fetchone(), cursor.fetchmany(), cursor.fetchall()] == [(1,), [(2,)], [(3,)]]
    assert [cursor.fetchone(), cursor.fetchmany(5), list(cursor)] == [None, [], []]


def test_the_description_has_types_and_sizes(connection):
    key, name, price = connection.execute("SELECT * FROM t").description
    assert (key.name, key.type_code, name.type_code) == ("id", dbapi.NUMBER, dbapi.STRING)
    assert (name.display_size, price.precision, price.scale, len(price)) == (10, 6, 2, 7)
    cursor = connection.execute("DELETE FROM t")
    assert (cursor.description, cursor.rowcount) == (None, 3)
    with pytest.raises(dbapi.ProgrammingError, match="no rows"):
        cursor.fetchone()


@pytest.mark.parametrize(
    ("text", "parameters", "expected"),
    [
        ("SELECT %s, %s", (1, "%s"), (1, "%s")),
        ("SELECT %(b)s, %(a)s + %(b)s", {"a": 1, "b": 2, "unused": object()}, (2, 3)),
        ("SELECT 7 %% %s, '%%'", [4], (3, "%")),
        ("SELECT 7 % 4, '%s'", None, (3, "%s")),
    ],
)
def test_placeholders_become_parameters(connection, text, parameters, expected):
    assert connection.execute(text, parameters).fetchall() == [expected]


@pytest.mark.parametrize(
    ("text", "parameters", "kind", "sqlstate"),
    [
        ("SELECT %d", [1], dbapi.ProgrammingError, None),
        ("SELECT %s, %(a)s", {"a": 1}, dbapi.ProgrammingError, None),
        ("SELECT %(a)s", {}, dbapi.ProgrammingError, None),
        ("SELECT %(a)s", [1], dbapi.ProgrammingError, None),
        ("SELECT %s", "a", dbapi.ProgrammingError, None),
        ("SELECT %s", [], dbapi.ProgrammingError, "42601"),
        ("SELECT * FROM missing", None, dbapi.ProgrammingError, "42P01"),
        ("SELECT 1 / 0", None, dbapi.DataError, "22012"),
        ("INSERT INTO t VALUES (1)", None, dbapi.IntegrityError, "23505"),
        ("CREATE RULE quiet AS ON DELETE TO t DO NOTHING", None, dbapi.NotSupportedError, "0A000"),
    ],
)
def test_errors_have_the_standard_classes(connection, text, parameters, kind, sqlstate):
    cursor = connection.execute("SELECT 1")
    with pytest.raises(kind) as caught:
        cursor.execute(text, parameters)
    assert (caught.value.sqlstate, cursor.description) == (sqlstate, None)


def test_a_transaction_begins_implicitly(connection):
    with dbapi.connect(connection.cluster, autocommit=True) as other:
        cursor = connection.cursor()
        for end, expected in [(connection.rollback, 3), (connection.commit, 5)]:
            cursor.executemany("INSERT INTO t VALUES (%s)", [[4], [5]])
            assert (cursor.rowcount, count(connection), count(other)) == (2, 5, 3)
            end()
            assert count(other) == expected


def test_a_schema_change_is_a_part_of_the_transaction(connection):
    connection.execute("TRUNCATE t")
    with pytest.raises(dbapi.InternalError, match="commit or roll back"):
        connection.autocommit = True
    with pytest.raises(dbapi.ProgrammingError, match="already exists"):
        connection.execute("CREATE TABLE t (a int)")
    with pytest.raises(dbapi.InternalError, match="aborted"):
        count(connection)
    connection.rollback()
    assert count(connection) == 3


def test_an_exception_rolls_back_and_closes(connection):
    other = dbapi.connect(connection.cluster)
    cursor = other.execute("DELETE FROM t")
    with pytest.raises(KeyError), other:
        raise KeyError
    assert count(connection) == 3
    for use in (other.cursor, other.commit, other.rollback, lambda: count(cursor)):
        with pytest.raises(dbapi.InterfaceError):
            use()


def test_connections_to_a_path_share_its_cluster_until_the_last_one_ends(cluster_dir):
    first, second = dbapi.connect(cluster_dir), dbapi.connect(f"{cluster_dir}/.")
    cluster = first.cluster
    assert second.cluster is cluster
    with pytest.raises(dbapi.ProgrammingError, match="other options"):
        dbapi.connect(cluster_dir, read_only=True)
    first.close()
    first.close()
    second.execute("CREATE TABLE t AS SELECT 1 AS id")
    second.commit()
    del second
    gc.collect()
    assert cluster.closed
    with dbapi.connect(cluster_dir, read_only=True) as reader:
        assert count(reader) == 1
        with pytest.raises(dbapi.InternalError) as caught:
            reader.execute("DELETE FROM t")
        assert caught.value.sqlstate == "25006"


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_fork_opens_its_own_connection_to_a_shared_cluster(cluster_dir):
    with dbapi.connect(cluster_dir, autocommit=True, shared=True, lease=PATIENCE_S) as parent:
        parent.execute("CREATE TABLE t (id int)")
        if (child := os.fork()) == 0:
            try:
                with dbapi.connect(cluster_dir, shared=True) as own:
                    own.execute("INSERT INTO t VALUES (1)")
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        assert count(parent) == 1


def test_a_cluster_that_cannot_be_opened_is_an_operational_error(cluster_dir):
    with pytest.raises(dbapi.OperationalError) as caught:
        dbapi.connect(cluster_dir, create=False)
    assert isinstance(caught.value.__cause__, au.exceptions.NotACluster)


def test_the_name_that_sqlite_has_for_memory_is_refused(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(dbapi.ProgrammingError, match="memory=True"):
        dbapi.connect(":memory:")
    assert not list(tmp_path.iterdir())
