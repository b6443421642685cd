"""A client of the binary protocol reads a `ctid` and finds its row again, whatever the table's key."""

import struct

import psycopg
import pytest

KEYS = ["", ", PRIMARY KEY (a)", ", PRIMARY KEY (b)", ", PRIMARY KEY (b, a)"]


def fill(connection, key, rows=300):
    connection.execute(f"CREATE TABLE t (a bigint, b text, n int{key})")
    connection.execute(f"INSERT INTO t SELECT -n, 'row ' || n, n FROM generate_series(1, {rows}) n")


def read(connection, condition="true"):
    """Returns the texts that a client makes of the binary values."""
    result = connection.execute(f"SELECT ctid FROM t WHERE {condition} ORDER BY n", binary=True).pgresult
    return ["({},{})".format(*struct.unpack(">ih", result.get_value(row, 0))) for row in range(result.ntuples)]


def found(connection, condition, *parameters):
    return [n for (n,) in connection.execute(f"SELECT n FROM t WHERE {condition} ORDER BY n", parameters or None)]


@pytest.mark.parametrize("key", KEYS)
def test_each_form_of_a_search_finds_the_row(connection, key):
    fill(connection, key)
    first, second = read(connection, "n IN (7, 9)")
    assert read(connection, "n = 7") == [first]
    assert found(connection, f"ctid = '{first}'") == [7]
    assert found(connection, "ctid = %s::text::tid", second) == [9]
    assert found(connection, f"ctid IN ('{first}', '{second}')") == [7, 9]
    assert found(connection, f"""ctid = ANY ('{{"{first}","{second}"}}')""") == [7, 9]
    assert found(connection, f"ctid <> '{first}' AND n BETWEEN 6 AND 8") == [6, 8]

    binary = struct.pack(">ih", *map(int, first.strip("()").split(",")))
    result = connection.pgconn.exec_params(b"UPDATE t SET n = 0 WHERE ctid = $1", [binary], [27], [1])
    assert result.command_tuples == 1
    assert found(connection, f"ctid = '{first}'") == []


@pytest.mark.parametrize("key", KEYS)
def test_a_list_of_them_is_deleted_without_reading_the_table(connection, key):
    fill(connection, key)
    listed = ", ".join(f"'{ctid}'" for ctid in read(connection, "n <= 3"))
    plan = str(connection.execute(f"EXPLAIN (ANALYZE) DELETE FROM t WHERE ctid IN ({listed})").fetchall())
    assert "Seq Scan" not in plan
    assert found(connection, "n <= 4") == [4]


def test_an_alias_that_the_session_does_not_have_is_an_error(served, connection):
    fill(connection, ", PRIMARY KEY (b)", rows=21_000)
    with connection.transaction(), served.connect() as other:
        first, *_ = read(connection)
        assert found(connection, f"ctid = '{first}'") == [1]
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="another session"):
            found(other, f"ctid = '{first}'")
    with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="ctid::text"):
        found(connection, "ctid = %s::text::tid", first)
