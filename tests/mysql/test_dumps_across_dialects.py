"""A dump carries an object with its behavior, or stops with the object's name and the tool that can carry it."""

import itertools
import re
import subprocess

import pytest
import sqlalchemy

from tests.mysql.servers import HOST, ask, needs_mysql, refusal
from tests.support import PATIENCE_S

pytestmark = needs_mysql

TRIGGER_FUNCTION = "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END'"
# Each makes something named `odd`.
ONLY_IN_POSTGRESQL = {
    "a table in a schema": "CREATE SCHEMA s ;; CREATE TABLE s.odd (n int)",
    "a view in a schema": "CREATE SCHEMA s ;; CREATE VIEW s.odd AS SELECT 1",
    "a sequence": "CREATE SEQUENCE odd",
    "a view": "CREATE VIEW odd AS SELECT 1",
    "a materialized view": "CREATE MATERIALIZED VIEW odd AS SELECT 1",
    "a function": "CREATE FUNCTION odd() RETURNS int LANGUAGE sql AS 'SELECT 1'",
    "a procedure": "CREATE PROCEDURE odd() LANGUAGE sql AS 'SELECT 1'",
    "a trigger": f"CREATE TABLE odd (n int) ;; {TRIGGER_FUNCTION} ;; "
    "CREATE TRIGGER g BEFORE INSERT ON odd FOR EACH ROW EXECUTE FUNCTION f()",
    "partitions": "CREATE TABLE odd (n int) PARTITION BY LIST (n) ;; CREATE TABLE odd1 PARTITION OF odd DEFAULT",
    "row security": "CREATE TABLE odd (n int) ;; ALTER TABLE odd ENABLE ROW LEVEL SECURITY",
    "a computed default": "CREATE TABLE odd (d date DEFAULT current_date + 30)",
    "a default that MySQL cannot hold": "CREATE TABLE odd (f float8 DEFAULT 'NaN')",
    "a serial outside a key": "CREATE TABLE odd (n serial)",
    "an identity that refuses values": "CREATE TABLE odd (n int GENERATED ALWAYS AS IDENTITY PRIMARY KEY)",
    "a generated column": "CREATE TABLE odd (n int, m int GENERATED ALWAYS AS (n * 2) STORED)",
    "a domain": "CREATE DOMAIN d AS int CHECK (VALUE > 0) ;; CREATE TABLE odd (n d)",
    "a collation": 'CREATE TABLE odd (s text COLLATE "en-x-icu")',
    "an interval": "CREATE TABLE odd (i interval)",
    "citext": "CREATE EXTENSION citext ;; CREATE TABLE odd (s citext)",
    "names that differ in case": 'CREATE TABLE odd (a int, "A" int)',
    "a unique expression": "CREATE TABLE odd (s text) ;; CREATE UNIQUE INDEX ON odd (lower(s))",
    "a unique key on JSON": "CREATE TABLE odd (j jsonb UNIQUE)",
    "a long key": "CREATE TABLE odd (a varchar(700), b varchar(700), PRIMARY KEY (a, b))",
    "equal nulls": "CREATE TABLE odd (n int UNIQUE NULLS NOT DISTINCT)",
    "a deferrable key": "CREATE TABLE odd (n int UNIQUE DEFERRABLE)",
    "an exclusion": "CREATE TABLE odd (a int, b int, EXCLUDE USING gist (int4range(a, b) WITH &&))",
    "a check": "CREATE TABLE odd (s text CHECK (s ~ 'a'))",
    "a check that is not valid": "CREATE TABLE odd (n int) ;; ALTER TABLE odd ADD CHECK (n > 0) NOT VALID",
    "a deferrable foreign key": "CREATE TABLE odd (id int PRIMARY KEY, up int REFERENCES odd DEFERRABLE)",
    "SET DEFAULT": "CREATE TABLE odd (id int PRIMARY KEY, up int REFERENCES odd ON DELETE SET DEFAULT)",
    "MATCH FULL": "CREATE TABLE odd (a int, b int, PRIMARY KEY (a, b), FOREIGN KEY (b, a) REFERENCES odd MATCH FULL)",
}
ONLY_IN_MYSQL = {
    "a collation that ignores case": "CREATE TABLE odd (s varchar(9))",
    "a collation that pads": "CREATE TABLE odd (s varchar(9) COLLATE utf8mb4_bin)",
    "AUTO_INCREMENT": "CREATE TABLE odd (id int AUTO_INCREMENT KEY)",
    "ON UPDATE": "CREATE TABLE odd (at datetime ON UPDATE CURRENT_TIMESTAMP)",
    "an invisible column": "CREATE TABLE odd (n int, m int INVISIBLE)",
    "a generated column": "CREATE TABLE odd (n int, m int AS (n + 1))",
    "an enum": "CREATE TABLE odd (e enum('b', 'a') COLLATE utf8mb4_0900_bin)",
    "rounding": "CREATE TABLE odd (f float(5, 2))",
    "a long time": "CREATE TABLE odd (t time) ;; INSERT INTO odd VALUES ('30:00:00')",
    "a range": "CREATE TABLE odd (n tinyint)",
    "a partial date": "SET sql_mode = '' ;; CREATE TABLE odd (d date) ;; INSERT INTO odd VALUES ('2020-05-00')",
    "a computed default": "CREATE TABLE odd (b varbinary(16) DEFAULT (uuid_to_bin(uuid())))",
    "a check": "CREATE TABLE odd (a int unsigned, b int, CHECK (a + b > 0))",
    "a check that is not enforced": "CREATE TABLE odd (n int CHECK (n > 0) NOT ENFORCED)",
    "a prefix": "CREATE TABLE odd (b blob, KEY (b(3)))",
    "partitions": "CREATE TABLE odd (n int) PARTITION BY RANGE (n) (PARTITION p VALUES LESS THAN (5))",
    "a missing parent": "SET foreign_key_checks = 0 ;; CREATE TABLE odd (n int, FOREIGN KEY (n) REFERENCES no (n))",
    "a parent in another database": "CREATE TABLE aurora.up (n int KEY) ;; "
    "CREATE TABLE odd (n int, FOREIGN KEY (n) REFERENCES aurora.up (n))",
    "a trigger": "CREATE TABLE odd (n int) ;; CREATE TRIGGER g BEFORE INSERT ON odd FOR EACH ROW SET NEW.n = 1",
    "a view": "CREATE VIEW odd AS SELECT 1",
    "a function": "CREATE FUNCTION odd() RETURNS int RETURN 1",
    "a procedure": "CREATE PROCEDURE odd() SELECT 1",
}
NUMBERS = itertools.count()


def database(server, dialect="postgresql", script="") -> str:
    name = f"d{next(NUMBERS)}"
    server.db.sql(f"CREATE DATABASE {name}")
    with server.db.sql_session(database=name, dialect=dialect) as session:
        for statement in filter(None, script.split(" ;; ")):
            session.sql(statement)
    return name


def on_postgres(server, program, name, *arguments, script=None) -> subprocess.CompletedProcess:
    command = [program, "--dbname", f"postgresql://admin@{HOST}:{server.server.port}/{name}", *arguments]
    return subprocess.run(command, input=script, capture_output=True, text=True, timeout=PATIENCE_S, check=False)


def succeeds(done) -> str:
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def check_stops(done, tool):
    assert done.returncode != 0
    assert re.search(f"odd.*dump it with {tool}", done.stderr), done.stderr


@pytest.mark.parametrize("kind", ONLY_IN_POSTGRESQL)
def test_mysqldump_stops_at(served_module, kind):
    name = database(served_module, script=ONLY_IN_POSTGRESQL[kind])
    for locking in ("--lock-tables", "--single-transaction"):
        check_stops(served_module.run("mysqldump", "--routines", locking, name), "pg_dump")
    assert "odd" in succeeds(on_postgres(served_module, "pg_dump", name))


@pytest.mark.parametrize("kind", ONLY_IN_MYSQL)
def test_pg_dump_stops_at(served_module, kind):
    name = database(served_module, "mysql", ONLY_IN_MYSQL[kind])
    check_stops(on_postgres(served_module, "pg_dump", name), "mysqldump")
    assert "odd" in succeeds(served_module.run("mysqldump", "--routines", name))


@pytest.mark.parametrize(
    ("query", "change", "stops"),
    [
        ("SELECT * FROM t", "ADD c int", True),
        ("SELECT t.* FROM t", "MODIFY b int FIRST", True),
        ("SELECT * FROM t", "MODIFY b bigint", False),
        ("SELECT count(*) AS n FROM t WHERE EXISTS (SELECT * FROM t)", "ADD c int", False),
    ],
)
def test_mysqldump_stops_at_a_star_whose_columns_have_changed(served_module, query, change, stops):
    script = f"CREATE TABLE t (a int, b int) ;; CREATE VIEW odd AS {query} ;; ALTER TABLE t {change}"
    done = served_module.run("mysqldump", database(served_module, "mysql", script))
    assert (done.returncode != 0, "odd cannot be dumped" in done.stderr) == (stops, stops)


def test_mysqldump_stops_at_a_view_whose_text_lacks_a_database(served_module):
    name = database(served_module)
    database(served_module, "mysql", f"CREATE TABLE t (a int) ;; CREATE VIEW {name}.odd AS SELECT a FROM t")
    done = served_module.run("mysqldump", name)
    assert (done.returncode != 0, "odd cannot be dumped" in done.stderr) == (True, True)


def test_a_dump_can_leave_the_object_out(served_module):
    script = "CREATE TABLE plain (n int) ;; CREATE SCHEMA s ;; CREATE TABLE s.odd (n int) ;; CREATE SEQUENCE odd"
    name = database(served_module, script=script)
    for arguments in ([name, "plain"], [f"--ignore-table={name}.s.odd", f"--ignore-table={name}.odd", name]):
        assert "`plain`" in succeeds(served_module.run("mysqldump", *arguments))
    name = database(served_module, "mysql", "CREATE TABLE plain (n int) ;; CREATE TABLE odd (s text)")
    for argument in ("--table=plain", "--exclude-table=odd"):
        assert "public.plain" in succeeds(on_postgres(served_module, "pg_dump", name, argument))


def test_a_dump_of_all_databases_stops_at_schemas_and_accounts(served):
    database(served, script=ONLY_IN_POSTGRESQL["a table in a schema"])
    check_stops(served.run("mysqldump", "--all-databases"), "pg_dump")
    served.db.sql("CREATE USER ann")
    done = served.run("mysqldump", "--databases", "mysql")
    assert done.returncode != 0
    assert "pg_dumpall --globals-only" in done.stderr
    succeeds(served.run("mysqldump", "--databases", "mysql", "--ignore-table=mysql.user"))


def test_pg_dump_carries_a_table_of_mysql_that_it_can_describe(served_module):
    script = """
        CREATE TABLE t (id int UNIQUE DEFAULT 2, n int unsigned CHECK (n <> 7), up int, j json, b varbinary(3),
            s varchar(3) COLLATE utf8mb4_0900_bin UNIQUE, at datetime DEFAULT CURRENT_TIMESTAMP,
            FOREIGN KEY (up) REFERENCES t (id)) ;; INSERT INTO t (id, n, s) VALUES (1, 1, 'a')"""
    source, target = database(served_module, "mysql", script), database(served_module)
    dump = succeeds(on_postgres(served_module, "pg_dump", source))
    succeeds(on_postgres(served_module, "psql", target, "--no-psqlrc", "--set=ON_ERROR_STOP=1", script=dump))
    refused = ["(n) VALUES (-1)", "(n) VALUES (7)", "(s) VALUES ('a')", "(up) VALUES (99)", "(b) VALUES ('long')"]
    for name in (source, target):
        with served_module.connect(name) as connection:
            ask(connection, "INSERT INTO t (s) VALUES ('A')")
            assert ask(connection, "SELECT id, at IS NULL FROM t WHERE s = 'A'") == [(2, 0)]
            ask(connection, "DELETE FROM t WHERE id = 2")
            assert all(refusal(connection, f"INSERT INTO t {values}") for values in refused)


def test_other_clients_still_read_the_catalog(served_module):
    kinds = ["a computed default", "a table in a schema"]
    name = database(served_module, script=" ;; ".join(ONLY_IN_POSTGRESQL[kind] for kind in kinds))
    other = database(served_module, "mysql", ONLY_IN_MYSQL["a collation that ignores case"])
    postgres = f"postgresql+psycopg://admin@{HOST}:{served_module.server.port}/{other}"
    for url in (served_module.url(name), postgres):
        engine, tables = sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool), sqlalchemy.MetaData()
        tables.reflect(engine)
        assert list(tables.tables) == ["odd"]
    succeeds(on_postgres(served_module, "psql", other, "--no-psqlrc", "-c", "BEGIN; LOCK odd IN ACCESS SHARE MODE"))
