"""SQL modes and older features, where ``cases/modes`` cannot show them: drivers, storage and other interfaces."""

import datetime as dt
import operator
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from pymysql.constants import CLIENT

import aurora_engine as au
from tests.mysql.servers import ask, needs_mysql, refusal, serving

COMPARISONS = {"<": operator.lt, "<=": operator.le, "=": operator.eq, ">=": operator.ge, ">": operator.gt}


@pytest.mark.parametrize("kind", ["date", "datetime"])
@pytest.mark.parametrize("has_partial", [False, True])
def test_dates_sort_as_their_text_on_every_access_path(served, kind, has_partial):
    time = " 00:00:00" * (kind == "datetime")
    every = [f"{y:04}-{m:02}-{d:02}{time}" for y in (0, 1, 2020) for m in (0, 1, 2, 12) for d in (0, 1, 28, 31)]
    valid = [day for day in every if not any(part in day for part in ("0000", "-00", "02-31"))]
    stored = every if has_partial else [every[0], *valid]
    with served.connect(conv={}) as connection:
        ask(connection, "SET sql_mode = 'ALLOW_INVALID_DATES'")
        ask(connection, f"CREATE TABLE t (d {kind} PRIMARY KEY)")
        ask(connection, "INSERT INTO t VALUES " + ", ".join(f"('{day}')" for day in reversed(stored)))
        for paths, parallel in [("force", "off"), ("off", "force")]:
            ask(connection, f"SET aurora_access_paths = '{paths}', aurora_parallel_query = '{parallel}'")
            assert ask(connection, "SELECT min(d), max(d) FROM t") == [(stored[0], stored[-1])]
            assert ask(connection, "SELECT d FROM t ORDER BY d DESC LIMIT 5") == [(day,) for day in stored[:-6:-1]]
            count = sum(day.startswith("0000-00") for day in stored)
            assert ask(connection, "SELECT count(*) FROM t WHERE year(d) = 0 AND month(d) = 0") == [(str(count),)]
            for bound in [every[0], *random.Random(paths).sample(every, 12)]:
                for symbol, holds in COMPARISONS.items():
                    found = ask(connection, f"SELECT d FROM t WHERE d {symbol} '{bound}' ORDER BY d")
                    assert found == [(day,) for day in stored if holds(day, bound)], (symbol, bound)


def test_the_values_are_durable_and_other_interfaces_see_them(tmp_path):
    with au.open(tmp_path, shared=True) as db, serving(db) as server, server.connect() as connection:
        ask(connection, "SET sql_mode = ''")
        ask(connection, "CREATE TABLE t (id int PRIMARY KEY, d date, m time, e enum('a'), s set('x', 'y'), KEY (m, d))")
        ask(connection, "BEGIN")
        ask(connection, "INSERT INTO t VALUES (1, 0, '10:00', 'a', 'y,x')")
        ask(connection, "INSERT INTO t VALUES (2, '2020-05-00', '-30:00', 'b', ''), (3, '2020-01-01', '99:00', 1, 2)")
        ask(connection, "COMMIT")
    with au.verify(tmp_path, progress=False) as report:
        assert report.ok, report
    with au.open(tmp_path) as db:
        assert db.sql("SELECT d::text, m::text, e, s FROM t ORDER BY t.d").to_list() == [
            ("-infinity", "10:00:00", "a", "x,y"),
            ("2020-01-01", "99:00:00", "a", "y"),
            ("2020-05-00", "-30:00:00", "", ""),
        ]
        assert db.get(db.table("t"), 3).m == dt.timedelta(hours=99)
        with db.sql_session() as session:
            session.sql("SET aurora_parallel_query = 'force'")
            assert session.sql("SELECT min(m)::text, max(d)::text FROM t").to_list() == [("-30:00:00", "2020-05-00")]
        for key in (1, 2):
            with pytest.raises(ValueError, match="out of range for Python"):
                db.get(db.table("t"), key)
        for members in ("y,x", "x,", "z"):
            with pytest.raises(au.exceptions.CheckViolation):
                db.sql("UPDATE t SET s = $1", [members])


def test_a_user_who_may_only_insert_can_extend_a_column(served):
    with served.connect() as admin:
        for statement in ("CREATE TABLE t (m time)", "CREATE USER ann IDENTIFIED BY 'x'", "GRANT INSERT ON t TO ann"):
            ask(admin, statement)
        with served.connect(user="ann", password="x") as ann:
            ask(ann, "INSERT INTO t VALUES ('30:00')")
            assert refusal(ann, "CHECKSUM TABLE t") == 1142
        assert ask(admin, "TABLE t") == [(dt.timedelta(hours=30),)]


def test_a_driver_escapes_for_no_backslash_escapes(served):
    with served.connect(client_flag=CLIENT.MULTI_STATEMENTS) as connection:
        ask(connection, r"SET sql_mode = 'NO_BACKSLASH_ESCAPES'; SET @a = '\'; SET @b = ';'")
        assert ask(connection, "SELECT @a, @b") == [("\\", ";")]
        values = ("it's \\'; \\n\\", b"\xff\\'\\")
        assert ask(connection, "SELECT %s, %s", values) == [values]


def test_myisam_is_replaced_with_a_warning(served):
    with served.connect() as connection:
        ask(connection, "CREATE TABLE t (a int) ENGINE=MyISAM")
        assert ask(connection, "SHOW WARNINGS") == [("Warning", 1266, "Using storage engine InnoDB for table 't'")]


def test_checksums_follow_the_rows_but_not_their_order(served):
    with served.connect() as connection:
        for name, values in {"a": "(1), (2)", "b": "(2), (1)", "c": "(1), (3)"}.items():
            ask(connection, f"CREATE TABLE {name} (v int)")
            ask(connection, f"INSERT INTO {name} VALUES {values}")
        a, b, c = (number for _, number in ask(connection, "CHECKSUM TABLE a, b, c"))
        assert a == b != c


@pytest.mark.parametrize(
    "statements",
    [
        ["CREATE PROCEDURE p() BEGIN INSERT INTO log VALUES (1); {insert}; END", "CALL p()"],
        ["CREATE TRIGGER g AFTER INSERT ON log FOR EACH ROW {insert}", "INSERT INTO log VALUES (1)"],
        ["CREATE FUNCTION f() RETURNS int BEGIN INSERT INTO log VALUES (1); {insert}; RETURN 1; END", "SELECT f()"],
        ["BEGIN", "TABLE t", "INSERT INTO log VALUES (1)", "{insert}", "TABLE t", "COMMIT"],
        ["SET autocommit = 0", "LOCK TABLES t WRITE, log WRITE", "{insert}", "INSERT INTO log VALUES (1)"],
        ["INSERT INTO log VALUES (1)", "LOAD DATA LOCAL INFILE '{file}' INTO TABLE t"],
    ],
    ids=["procedure", "trigger", "function", "transaction", "locked", "load"],
)
def test_extending_a_column_repeats_no_write(served, tmp_path, statements):
    file, insert = tmp_path / "rows", "INSERT INTO t VALUES (0, 0), ('2020-05-00', '30:00')"
    file.write_text("0000-00-00\t0\n2020-05-00\t30:00\n")
    setup = ["CREATE TABLE t (d date, m time)", "CREATE TABLE log (n int)", "SET sql_mode = ''"]
    with served.connect(conv={}, local_infile=True) as connection:
        for statement in setup + statements:
            ask(connection, statement.format(insert=insert, file=file))
        rows = ask(connection, "SELECT d, m FROM t, log ORDER BY d")
        assert rows == [("0000-00-00", "00:00:00"), ("2020-05-00", "30:00:00")]


@needs_mysql
def test_a_dump_restores_the_older_types(served):
    columns = "d datetime, s timestamp DEFAULT 0, m time, e enum('a'), v set('a', 'b'), f float(6,2) zerofill"
    with served.connect(conv={}) as connection:
        ask(connection, "SET sql_mode = ''")
        ask(connection, f"CREATE TABLE t ({columns})")
        ask(connection, "INSERT INTO t VALUES ('2020-00-00', 0, '-99:00', 'x', 3, 1.5)")
        before = ask(connection, "TABLE t"), ask(connection, "SHOW CREATE TABLE t")
        dump = served.run("mysqldump", "--set-gtid-purged=OFF", "--no-tablespaces", "aurora").stdout
        ask(connection, "DROP TABLE t")
        assert served.run("mysql", "aurora", input=dump).stderr == ""
        assert (ask(connection, "TABLE t"), ask(connection, "SHOW CREATE TABLE t")) == before


def test_sessions_extend_one_column_at_the_same_time(served):
    def insert(hours):
        with served.connect() as connection:
            ask(connection, f"INSERT INTO t VALUES ('{hours}:00')")

    with served.connect() as connection, ThreadPoolExecutor(4) as pool:
        ask(connection, "CREATE TABLE t (m time)")
        list(pool.map(insert, range(30, 34)))
        assert ask(connection, "SELECT count(*), count(DISTINCT m) FROM t") == [(4, 4)]


def test_extending_a_locked_table_never_commits_earlier_writes(served):
    with served.connect(autocommit=False) as connection:
        for statement in ("CREATE TABLE t (m time)", "LOCK TABLES t WRITE", "INSERT INTO t VALUES (0)"):
            ask(connection, statement)
        assert refusal(connection, "INSERT INTO t VALUES ('30:00')") == 1235
        connection.rollback()
        assert ask(connection, "TABLE t") == []
