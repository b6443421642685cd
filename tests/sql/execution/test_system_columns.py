"""What the recorded cases cannot show about ``ctid`` and ``xmax``."""

import itertools

import pytest

import aurora_engine as au


def test_a_users_column_hides_the_system_column_of_its_name():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE boxes (xmax int, ctid text)")
        db.sql("CREATE TABLE other AS SELECT 3 AS n")
        assert db.sql("INSERT INTO boxes VALUES (3, 'a') RETURNING xmax, ctid").to_list() == [(3, "a")]
        assert db.sql("SELECT (SELECT ctid FROM other WHERE n = xmax) FROM boxes").to_list() == [("a",)]


def rows_read(db, statement):
    def most(plan):
        own = (plan["Actual Rows"] + plan.get("Rows Removed by Filter", 0)) * plan["Actual Loops"]
        return max([own, *map(most, plan.get("Plans", []))])

    [([explained],)] = db.sql(f"EXPLAIN (ANALYZE, FORMAT JSON) {statement}").to_list()
    return most(explained["Plan"])


@pytest.mark.parametrize(
    ("key", "test"),
    [
        ("", "IN ({})"),
        ("", "= ANY (ARRAY({}))"),
        ("", "= ANY (ARRAY({} FOR UPDATE SKIP LOCKED))"),
        (", PRIMARY KEY (b)", "IN ({})"),
        (", PRIMARY KEY (a, b)", "IN ({})"),
    ],
)
def test_a_batch_is_deleted_without_reading_the_table(key, test):
    with au.open(memory=True) as db:
        db.sql(f"CREATE TABLE t (a int, b text{key})")
        db.sql("INSERT INTO t SELECT n, n FROM generate_series(1, 3000) n")
        delete = "DELETE FROM t WHERE ctid " + test.format("SELECT ctid FROM t LIMIT 5")
        assert rows_read(db, delete) == 5


@pytest.mark.parametrize("key", ["", ", PRIMARY KEY (a)", ", PRIMARY KEY (b)", ", PRIMARY KEY (a, b)"])
@pytest.mark.parametrize("bounds", ["'({},0)' AND '({},0)'", "format('(%s,0)', {})::tid AND format('(%s,0)', {})::tid"])
def test_ranges_of_ctid_read_each_row_once(db, key, bounds):
    db.sql(f"CREATE TABLE t (a int, b text{key})")
    db.sql("INSERT INTO t SELECT n, n FROM generate_series(1, 3000) n")
    db.sql("ANALYZE t")
    [(pages,)] = db.sql("SELECT relpages FROM pg_class WHERE relname = 't'").to_list()

    found, read = [], 0
    for ends in itertools.pairwise([*range(0, pages, 5), 2**32 - 1]):
        query = "SELECT a FROM t WHERE ctid BETWEEN " + bounds.format(*ends)
        found += db.sql(query).to_list()
        read += rows_read(db, query)
    assert sorted(found) == [(n,) for n in range(1, 3001)]
    assert read < 3100


def test_the_offset_of_a_ctid_is_a_positive_smallint(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, n int)")
    db.sql("INSERT INTO t SELECT n, n / 7 FROM generate_series(0, 5000) n")
    offsets = [int(ctid.split(",")[1][:-1]) for (ctid,) in db.sql("SELECT ctid::text FROM t").to_list()]
    assert 0 < min(offsets) <= max(offsets) < 2**15


def test_a_ctid_changes_with_each_step_of_a_counter(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, n int, note text)")
    seen = db.sql("INSERT INTO t VALUES (1000, 0, 'a') RETURNING ctid").to_list()
    for _ in range(100):
        seen += db.sql("UPDATE t SET n = n + 1 WHERE ctid = $1::tid RETURNING ctid", seen[-1]).to_list()
    assert len(set(seen)) == 101
    assert (
        db.sql("DELETE FROM t WHERE ctid = ANY ($1::tid[]) RETURNING n", [[old for (old,) in seen[:-1]]]).to_list()
        == []
    )


@pytest.mark.parametrize(
    ("query", "is_shown"),
    [
        ("SELECT ctid AS c, n FROM t", True),
        ("SELECT c, n FROM (SELECT ctid::text AS c, n FROM t) s", True),
        ("SELECT min(ctid) AS c, n FROM t GROUP BY n", True),
        ("SELECT n FROM t WHERE ctid IN (SELECT min(ctid) FROM t GROUP BY n)", False),
    ],
)
def test_a_view_shows_a_ctid_only_to_those_who_may_read_the_table(db, query, is_shown):
    session = db.sql_session()
    session.sql("CREATE TABLE t (email text PRIMARY KEY, salary int, n int)")
    session.sql("INSERT INTO t VALUES ('ann@example.com', 100, 1)")
    for statement in (f"CREATE VIEW v AS {query}", "CREATE ROLE bob", "GRANT SELECT ON v TO bob", "SET ROLE bob"):
        session.sql(statement)
    if is_shown:
        with pytest.raises(au.AuroraError, match="permission denied for table t"):
            session.sql("TABLE v")
        for statement in ("RESET ROLE", "GRANT SELECT ON t TO bob", "SET ROLE bob"):
            session.sql(statement)
    assert session.sql("SELECT n FROM v").to_list() == [(1,)]
