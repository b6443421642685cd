"""The planner chooses the indexes of ranges, networks and long values by itself."""

import pytest

import aurora_engine as au
from tests.sql.statements import run

LONG = "repeat('x', 20000)"


@pytest.fixture(scope="module")
def db():
    with au.open(memory=True) as db:
        run(
            db,
            "CREATE TABLE t (id int PRIMARY KEY, span int4range, net inet, body text)",
            "INSERT INTO t SELECT g, int4range(g, g + 1), '10.0.0.0'::inet + 2 * g, g FROM generate_series(1, 1200) g",
            f"UPDATE t SET body = {LONG} WHERE id = 7",
        )
        yield db


@pytest.mark.parametrize(
    ("index", "condition"),
    [
        ("CREATE INDEX chosen ON t USING gist (span)", "span && '[7,8)'"),
        ("CREATE INDEX chosen ON t USING brin (span)", "span @> 7"),
        ("CREATE INDEX chosen ON t USING gist (net inet_ops)", "net << '10.0.0.14/31'"),
        ("CREATE INDEX chosen ON t USING spgist (body)", "body LIKE 'x%'"),
        ("CREATE INDEX chosen ON t USING hash (body)", f"body = {LONG}"),
        ("ALTER TABLE t ADD CONSTRAINT chosen EXCLUDE USING gist (span WITH &&)", "span <@ '[7,8)'"),
        ("ALTER TABLE t ADD CONSTRAINT chosen EXCLUDE USING hash (body WITH =)", f"body = {LONG}"),
    ],
)
def test_the_index_is_chosen(db, index, condition):
    query = f"SELECT id FROM t WHERE {condition}"
    with db.sql_session() as session:
        assert "chosen" in str(run(session, "BEGIN", index, f"EXPLAIN {query}"))
        assert run(session, query) == [(7,)]
        run(session, "ROLLBACK")
