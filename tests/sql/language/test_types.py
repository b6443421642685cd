"""The less common SQL types where recorded cases do not reach: Python's values, the row API, storage and push-down."""

import datetime as dt
from ipaddress import ip_address, ip_interface, ip_network

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from tests.sql.schema.test_schema import level

DOMAINS = [
    "CREATE DOMAIN code AS text DEFAULT 'new' NOT NULL CHECK (VALUE ~ '^[a-z]+$')",
    "CREATE TYPE pair AS (a code, b int)",
    "CREATE TABLE t (id int PRIMARY KEY, code code, pairs pair[])",
]


def run(db: au.Cluster, statements: list[str]) -> None:
    for statement in statements:
        db.sql(statement)


def failure(db: au.Cluster, statement: str) -> str | None:
    with pytest.raises(au.AuroraError) as caught:
        db.sql(statement).to_text()
    return getattr(caught.value, "sqlstate", None)


def test_addresses_and_aware_times_are_parameters_and_results(db):
    noon = dt.time(12, 0, 0, 500, tzinfo=dt.timezone(dt.timedelta(hours=-3)))
    values = (ip_address("::1"), ip_interface("10.1.2.3/8"), [ip_network("10.0.0.0/8")], noon)
    result = db.sql("SELECT $1, $2, $3, $4", values)
    assert result.types == ["inet", "inet", "cidr[]", "time with time zone"]
    assert result.to_list() == [values]


def test_arrow_gets_the_text_of_the_types_that_it_lacks(db):
    run(db, DOMAINS)
    result = db.sql("SELECT inet '::1' AS a, int4range(1, 2) AS b, '(a,1)'::pair AS c, timetz '1:00+02' AS d")
    assert result.to_arrow().to_pylist() == [{"a": "::1", "b": "[1,2)", "c": "(a,1)", "d": "01:00:00+02"}]


def test_the_row_api_follows_a_domain_after_a_restart(tmp_path):
    with au.open(tmp_path / "db") as db:
        run(db, DOMAINS)
    with au.open(tmp_path / "db") as db:
        db.insert_many("t", [{"id": 1, "pairs": '{"(a,1)"}'}])
        for bad in ({"code": "A"}, {"code": None}, {"pairs": '{"(A,1)"}'}):
            with pytest.raises(au.AuroraError, match="domain"):
                db.insert_many("t", [{"id": 2, **bad}])
        db.sql("ALTER DOMAIN code DROP CONSTRAINT code_check")
        db.insert_many("t", [{"id": 2, "code": "A"}])
        assert db.sql("SELECT code, pairs FROM t ORDER BY id").to_list() == [("new", [("a", 1)]), ("A", None)]


def test_another_process_sees_a_changed_domain(members):
    one, other = members
    run(one, [*DOMAINS, "INSERT INTO t VALUES (1, 'b')", "DELETE FROM t"])
    other.sql("ALTER DOMAIN code ADD CHECK (VALUE <> 'b') NOT VALID")
    assert failure(one, "INSERT INTO t VALUES (1, 'b')") == "23514"


def test_copy_follows_a_domain(db, tmp_path):
    run(db, [*DOMAINS, "ALTER DOMAIN code ADD CHECK (VALUE <> 'b') NOT VALID"])
    file = tmp_path / "rows"
    for line, sqlstate in [("1\tb", "23514"), ("1\t\\N", "23502")]:
        file.write_text(f"{line}\n")
        assert failure(db, f"COPY t (id, code) FROM '{file}'") == sqlstate
    file.write_text("1\n")
    db.sql(f"COPY t (id) FROM '{file}'")
    assert db.sql("SELECT code FROM t").to_list() == [("new",)]


def test_the_python_api_and_a_copied_database_follow_a_domain_in_a_check(db):
    db.sql("CREATE DATABASE a")
    with db.sql_session(database="a") as session:
        run(session, ["CREATE DOMAIN small AS int", "CREATE TABLE u (n int PRIMARY KEY CHECK (n::small > 0))"])
    db.sql("CREATE DATABASE b TEMPLATE a")
    with db.sql_session(database="b") as session:
        session.sql("ALTER DOMAIN small ADD CHECK (VALUE < 10)")
    db.insert_many(db.table("u", database="a"), [(10,)])
    with pytest.raises(au.AuroraError, match="domain small"):
        db.insert_many(db.table("u", database="b"), [(10,)])


def test_a_change_that_an_expression_could_not_follow_is_refused(db):
    run(db, [*DOMAINS, "CREATE TABLE u (a text CHECK (ROW(a, 1)::pair IS NOT NULL))"])
    assert failure(db, "ALTER TYPE pair DROP ATTRIBUTE b") == "0A000"
    run(db, ["CREATE INDEX ON u ((a::code))", "INSERT INTO u VALUES ('ab')"])
    assert failure(db, "ALTER DOMAIN code ADD CHECK (VALUE <> 'ab')") == "23514"


def test_a_computed_default_constructs_only_the_range_type_of_its_column_or_domain(db):
    db.sql("CREATE TYPE span AS RANGE (subtype = float8)")
    assert failure(db, "CREATE TABLE u (r text DEFAULT span(-1, random())::text)") == "0A000"
    run(db, ["CREATE DOMAIN chance AS span DEFAULT span(-1, random())", "CREATE TABLE u (r chance)"])
    assert db.sql("INSERT INTO u DEFAULT VALUES RETURNING lower(r)").to_list() == [(-1.0,)]


def test_a_generated_column_follows_a_renamed_label(db):
    db.sql("CREATE TYPE tone AS ENUM ('low')")
    db.sql("CREATE TABLE g (n int, b bool GENERATED ALWAYS AS (CASE WHEN n > 0 THEN 'low'::tone END IS NULL) STORED)")
    db.sql("ALTER TYPE tone RENAME VALUE 'low' TO 'deep'")
    assert db.sql("INSERT INTO g VALUES (1) RETURNING b").to_list() == [(False,)]


def test_types_nest_only_so_deeply(db):
    run(db, ["CREATE DOMAIN d0 AS int", *(f"CREATE TYPE d{n + 1} AS (a d{n})" for n in range(11))])
    db.sql("CREATE TABLE t (a d11)")
    assert failure(db, "CREATE DOMAIN deep AS d11") == "54000"


def test_a_field_that_stored_text_may_name_cannot_change(db):
    run(db, [*DOMAINS, "CREATE VIEW v AS SELECT pairs[1].b FROM t"])
    assert failure(db, "ALTER TYPE pair RENAME ATTRIBUTE b TO c") == "0A000"
    run(db, ["DROP VIEW v", "CREATE INDEX ON t ((pairs[1].b))"])
    assert failure(db, "ALTER TYPE pair DROP ATTRIBUTE a") == "0A000"


@pytest.fixture(scope="module")
def periods():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, day date, at timestamp)")
        days = "CASE n WHEN 2000 THEN 'infinity' WHEN 2001 THEN '-infinity' ELSE date '2020-01-01' + n END"
        db.sql(f"CREATE TABLE s AS SELECT n id, {days} AS day, {days}::timestamp at FROM generate_series(1, 3000) n")
        # A load writes column pages.
        db.load("t", db.scan("s").select("id", "day", "at").to_arrow())
        yield db


@pytest.mark.parametrize(
    "query",
    [
        "SELECT min(day), max(at), count(DISTINCT at) FROM t",
        "SELECT day, at FROM t WHERE at::date = day AND day = at AND id % 2000 < 2",
        "SELECT extract(year FROM day), count(*) FROM t GROUP BY 1",
        "SELECT extract(month FROM at), count(*) FROM t GROUP BY 1",
        "SELECT count(*) FROM t WHERE extract(year FROM at) > 2026 OR extract(year FROM day) = 2021",
        "SELECT id FROM t WHERE extract(year FROM day) - 1 < 0 OR extract(day FROM at) IS NULL",
        "SELECT b.id FROM t a JOIN t b USING (at) WHERE a.id > 1998 AND a.id < 2002",
    ],
)
def test_push_down_keeps_infinity(periods, query):
    answers = []
    with periods.sql_session() as session:
        for mode in ("off", "force"):
            session.sql(f"SET aurora_parallel_query = {mode}")
            answers.append(sorted(session.sql(query).to_text(), key=str))
    assert answers[0] == answers[1] != []


def test_a_cast_to_date_keeps_infinity(periods):
    same = periods.scan("t").filter(col("at").cast(dt.date) == col("day"))
    assert len(same.select("id").to_dicts()) == 3000


def test_python_never_takes_infinity_for_a_date(periods):
    beyond = periods.scan("t").filter(col("day") > dt.date.max)
    assert beyond.select("id", month=col("at").dt.month()).to_dicts() == [{"id": 2000, "month": None}]
    for computed in (col("day").dt.year(), col("day") - dt.date.min, col("at") - dt.timedelta(days=1)):
        with pytest.raises(au.AuroraError, match="infinity"):
            beyond.select(x=computed).to_dicts()
    with pytest.raises(ValueError, match="infinity"):
        periods.get("t", 2000)


def frame(is_infinite: bool) -> pa.Table:
    return pa.table({"id": [1 + is_infinite], "day": pa.array([2**31 - 1 if is_infinite else 0], pa.date32())})


@pytest.mark.parametrize(
    "write",
    [
        "INSERT INTO t VALUES ({n} + 1, '{day}')",
        "UPDATE t SET day = '{day}'",
        "INSERT INTO t SELECT 10 * {n} + n, '{day}' FROM generate_series(1, 3) n",
        "CREATE TABLE u{n} AS SELECT timestamp '{day}' FROM generate_series(1, 1 + 5000 * {n})",
        "ALTER TABLE t ADD c{n} timestamptz DEFAULT '{day}'",
        "insert_many",
        "load",
    ],
)
def test_the_first_infinity_raises_the_feature_level(tmp_path, write):
    with au.open(tmp_path / "db", shared=True) as db:
        run(db, ["CREATE TABLE t (id int PRIMARY KEY, day date)", "INSERT INTO t VALUES (0)"])
        for n, day in enumerate(["2024-01-01", "-infinity"]):
            if write.isidentifier():
                getattr(db, write)("t", frame(bool(n)))
            else:
                db.sql(write.format(n=n, day=day))
            assert level(tmp_path / "db") == (7, 10)[n]


def test_transaction_ids_ascend_across_members_and_restarts(tmp_path):
    ids = []
    for _ in range(2):
        with au.open(tmp_path / "db", shared=True) as one, au.open(tmp_path / "db", shared=True) as other:
            ids += [db.sql("SELECT txid_current()").to_list() for db in (other, one, other)]
            assert one.tables() == []
    assert ids == sorted(ids)
    assert len(set(map(str, ids))) == len(ids)
    with au.open(tmp_path / "db", read_only=True) as db:
        assert failure(db, "SELECT txid_current()") == "25006"


def test_only_sql_alters_a_table_whose_row_type_is_stored(db):
    run(db, ["CREATE TABLE t (id int PRIMARY KEY, a int)", "CREATE TABLE u (old t)"])
    with db.sql_session(dialect="mysql") as mysql:
        for change in (
            lambda: db.drop_column("t", "a"),
            lambda: db.rename_table("t", "v"),
            lambda: mysql.sql("ALTER TABLE t ADD b int"),
        ):
            with pytest.raises(au.AuroraError, match="row type is in use"):
                change()
    db.sql("DROP TABLE u")
    db.drop_column("t", "a")


@pytest.mark.parametrize("form", ["text", "binary"])
def test_copy_moves_names_of_objects_rows_and_ranges(db, tmp_path, form):
    run(db, ["CREATE TYPE span AS RANGE (subtype = time)", "CREATE TABLE r (s span_multirange)"])
    db.sql("CREATE TABLE t (a regclass, b regtype[], c r)")
    db.sql("INSERT INTO t VALUES ('r', '{int,span}', ROW('{[1:00,)}'))")
    run(db, [f"COPY t {way} '{tmp_path / 'rows'}' (FORMAT {form})" for way in ("TO", "FROM")])
    assert db.sql("TABLE t").to_list() == [("r", ["integer", "span"], ("{[01:00:00,)}",))] * 2
