"""The types that parameters get over the wire and in the Python API. ``cases/types/parameters.sql`` has the rules."""

import psycopg
import pytest
from psycopg import errors

import aurora_engine as au

TABLE = "CREATE TABLE t (id int PRIMARY KEY, name varchar(9), note text)"
# PostgreSQL cannot type their parameters.
UNTYPED = [
    ("SELECT count(*) FROM t WHERE $1 IS NULL OR id = $1", errors.AmbiguousParameter, 1),
    ("SELECT $1 FROM t WHERE id = $1", errors.AmbiguousParameter, 1),
    ("UPDATE t SET name = $1, note = $1 RETURNING note", errors.AmbiguousParameter, "1"),
    ("SELECT concat($1, 'x')", errors.IndeterminateDatatype, "1x"),
]


def test_describe_names_domains_and_object_types_whose_values_arrive_in_either_form(connection):
    connection.execute(f"{TABLE}; CREATE DOMAIN positive AS int CHECK (value > 0)")
    table, domain = connection.execute("SELECT 't'::regclass::oid, 'positive'::regtype::oid").fetchone()
    wire = connection.pgconn
    wire.prepare(b"p", b"SELECT $1::regclass, $2::positive FROM pg_class WHERE oid = $1")
    described = wire.describe_prepared(b"p")
    assert [described.param_type(at) for at in range(2)] == [psycopg.postgres.types["regclass"].oid, domain]
    for values, form in [([b"t", b"7"], 0), ([table.to_bytes(4, "big"), (7).to_bytes(4, "big")], 1)]:
        result = wire.exec_prepared(b"p", values, param_formats=[form] * 2)
        assert [result.get_value(0, column) for column in range(2)] == [b"t", b"7"]


@pytest.mark.parametrize(("statement", "error", "expected"), UNTYPED)
def test_only_the_python_api_runs_a_statement_whose_parameter_has_no_single_type(
    connection, statement, error, expected
):
    connection.execute(TABLE)
    with pytest.raises(error):
        psycopg.RawCursor(connection).execute(statement, ["1"])
    with au.open(memory=True) as db:
        db.sql(TABLE)
        db.sql("INSERT INTO t VALUES (1)")
        assert db.sql(statement, ["1"]).to_list() == [(expected,)]
