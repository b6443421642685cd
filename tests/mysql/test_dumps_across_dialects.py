"""A dump carries an object with its behavior, or stops with the object's name and the tool that can carry it."""

import itertools
import re
import subprocess

import pytest
import sqlalchemy

from tests.mysql.servers import HOST, SEED, ask, needs_mysql, refusal, running_mysql
from tests.sql.postgres import programs_or_skip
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
    "an array": "CREATE TABLE odd (a int[])",
    "an enum of another schema": "CREATE SCHEMA s ;; CREATE TYPE s.e AS ENUM ('b', 'a') ;; CREATE TABLE odd (e s.e)",
    "arithmetic on unlimited digits": "CREATE TABLE odd (n numeric CHECK (n * n > 0))",
    "an index on JSON": "CREATE TABLE odd (j jsonb) ;; CREATE INDEX ON odd USING gin (j)",
    "an index on an expression": "CREATE TABLE odd (s text) ;; CREATE INDEX ON odd (md5(s))",
    "an index of trigrams": "CREATE EXTENSION pg_trgm ;; CREATE TABLE odd (s text) ;; "
    "CREATE INDEX ON odd USING gin (s gin_trgm_ops)",
    "a long fraction": "CREATE TABLE odd (n numeric) ;; INSERT INTO odd VALUES (1e-31)",
    "a large number": "CREATE TABLE odd (n numeric) ;; INSERT INTO odd VALUES (1e35)",
    "a numeric NaN": "CREATE TABLE odd (n numeric) ;; INSERT INTO odd VALUES ('NaN')",
    "a float NaN": "CREATE TABLE odd (f real) ;; INSERT INTO odd VALUES ('NaN')",
    "an infinite float": "CREATE TABLE odd (f float8) ;; INSERT INTO odd VALUES ('-infinity')",
    "an infinite date": "CREATE TABLE odd (d date) ;; INSERT INTO odd VALUES ('infinity')",
    "an infinite instant": "CREATE TABLE odd (at timestamptz) ;; INSERT INTO odd VALUES ('infinity')",
    "a long number in JSON": "CREATE TABLE odd (j jsonb) ;; INSERT INTO odd VALUES ('[0.12345678901234567890123]')",
    "a long text in a key": "CREATE TABLE odd (s text PRIMARY KEY) ;; INSERT INTO odd VALUES (repeat('a', 769))",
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
    url = f"postgresql://admin@{HOST}:{server.server.port}/{name}"
    command = [programs_or_skip() / program, "--dbname", url, *arguments]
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


def test_mysqldump_carries_the_values_that_the_nearest_types_hold(served_module):
    script = """
        CREATE TABLE t (n numeric, f real, d date, j jsonb) ;;
        INSERT INTO t VALUES (1e34 + 1e-30, 1.2345678, '-infinity', '[0.1, 18446744073709551615]'),
            (2, 3.4028235e38, NULL, NULL)"""
    source, target = database(served_module, script=script.replace(";;\n", ";; ")), database(served_module)
    succeeds(served_module.run("mysql", target, input=succeeds(served_module.run("mysqldump", source))))
    query = "--command=SELECT n, f, d, j FROM t ORDER BY n"
    assert len({succeeds(on_postgres(served_module, "psql", name, query)) for name in (source, target)}) == 1


TYPED = """
    CREATE TABLE up (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), name text UNIQUE, code bytea UNIQUE) ;;
    CREATE TABLE t (n numeric PRIMARY KEY DEFAULT 1.50, ok bool NOT NULL DEFAULT true, up uuid REFERENCES up,
        at timestamptz DEFAULT now(), since timestamptz(0) DEFAULT '2020-01-01 00:00+00', j json, o oid, v varchar,
        c char(300), wide numeric(80, 40), hundreds numeric(5, -2), CHECK (n > 0)) ;;
    INSERT INTO up VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'é', '\\x00ff') ;;
    INSERT INTO t SELECT 2.500, false, id, '2021-06-01 12:00+02', NULL, '{"b":  1.0, "a": 2, "a": 3}', 7, 'v ',
        'c', 1.5, 1234 FROM up""".replace(";;\n", ";; ")


def test_mysqldump_carries_the_types_that_mysql_lacks(served_module):
    source, target = database(served_module, script=TYPED), database(served_module)
    dump = succeeds(served_module.run("mysqldump", "--hex-blob", source))
    succeeds(served_module.run("mysql", target, input=dump))
    columns = """SELECT attrelid::regclass::text, attname, format_type(atttypid, atttypmod), attnotnull,
            pg_get_expr(adbin, adrelid)
        FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
        WHERE attrelid IN ('t'::regclass, 'up'::regclass) AND attnum > 0 ORDER BY 1, attnum"""
    commands = [f"--command={query}" for query in (columns, "TABLE t", "TABLE up")]
    before, after = (succeeds(on_postgres(served_module, "psql", name, *commands)) for name in (source, target))
    assert after == before
    with served_module.connect(target) as connection:
        for values in ("(ok) VALUES (2)", "(up) VALUES ('no uuid')", "(up) VALUES (uuid())", "(n) VALUES (2.5)"):
            assert refusal(connection, f"INSERT INTO t {values}")


def test_mysql_restores_those_as_the_nearest_types(served_module):
    dump = succeeds(served_module.run("mysqldump", "--hex-blob", database(served_module, script=TYPED)))
    with running_mysql() as mysql:
        succeeds(mysql.run("mysql", input=f"CREATE DATABASE d; USE d; {dump}"))
        with mysql.connect("d") as connection:
            assert ask(connection, "SELECT ok, up FROM t") == [(0, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11")]


def test_mysqldump_carries_an_enum(served_module):
    script = """CREATE TYPE "a*/b" AS ENUM ('sad', 'Sad', 'happy') ;; CREATE TABLE u (m "a*/b" PRIMARY KEY) ;;
        CREATE TABLE t (m "a*/b" NOT NULL DEFAULT 'Sad') ;; CREATE INDEX ON t (m) ;;
        INSERT INTO t VALUES ('happy'), ('sad'), ('Sad') ;; INSERT INTO u TABLE t""".replace(";;\n", ";; ")
    source, target = database(served_module, script=script), database(served_module)
    dump = succeeds(served_module.run("mysqldump", source))
    for _ in range(2):
        succeeds(served_module.run("mysql", target, input=dump))
    queries = ("INSERT INTO t DEFAULT VALUES", "SELECT m, pg_typeof(m) FROM t JOIN u USING (m) ORDER BY m")
    commands = [f"--command={query}" for query in (*queries, "SELECT m FROM u WHERE m > 'sad' ORDER BY m")]
    before, after = (succeeds(on_postgres(served_module, "psql", name, *commands)) for name in (source, target))
    assert after == before
    assert "depend" in on_postgres(served_module, "psql", target, '--command=DROP TYPE "a*/b"').stderr
    other = database(served_module, script="""CREATE TYPE "a*/b" AS ENUM ('happy', 'sad', 'Sad')""")
    assert "already exists with other values" in served_module.run("mysql", other, input=dump).stderr


@pytest.mark.parametrize("condition", ["n >= -1.5 AND n <> i", "n BETWEEN 0 AND 2.5 OR i IS NULL", "NOT n = '2.50'"])
def test_mysqldump_carries_a_check_on_unlimited_digits(served_module, condition):
    source = database(served_module, script=f"CREATE TABLE t (n numeric, i int, CHECK ({condition}))")
    target = database(served_module)
    succeeds(served_module.run("mysql", target, input=succeeds(served_module.run("mysqldump", source))))
    values = ["-2, 1", "-1.5, 1", "1.0, 1", "2.5, 1", "10, 1", "10, NULL", "NULL, 1"]
    commands = [f"--command=INSERT INTO t VALUES ({row})" for row in values] + ["--command=TABLE t ORDER BY n, i"]
    before, after = (on_postgres(served_module, "psql", name, *commands) for name in (source, target))
    assert after.stdout == before.stdout
    assert after.stderr.count("violates check") == before.stderr.count("violates check") > 0


@pytest.mark.parametrize("column", ["int DECLARED AS 'uuid'", "char(36) DECLARED AS 'no'", "text DECLARED AS 'inet'"])
def test_a_column_cannot_claim_an_unrelated_type(served_module, column):
    with served_module.connect(database(served_module)) as connection, pytest.raises(Exception, match="cannot be decl"):
        ask(connection, f"CREATE TABLE t (c {column})")


@pytest.mark.parametrize(
    ("query", "change"),
    [
        ("SELECT * FROM t", "ADD c int"),
        ("TABLE t", "ADD c int FIRST"),
        ("SELECT t.* FROM t", "MODIFY b int FIRST"),
        ("SELECT * FROM t", "MODIFY b bigint"),
        ("SELECT 'é' AS e, `x y`.* FROM t `x y`", "ADD c int"),
        ("SELECT * FROM t JOIN (SELECT a + 1 AS n FROM (SELECT * FROM t) i) d ON n = b", "ADD c int"),
        ("WITH w AS (SELECT * FROM t) SELECT * FROM w UNION ALL (SELECT * FROM t)", "ADD c int"),
        ("SELECT count(*) AS n FROM t WHERE EXISTS (SELECT * FROM t)", "ADD c int"),
    ],
)
def test_mysqldump_carries_a_star_whose_columns_have_changed(served_module, query, change):
    script = f"CREATE TABLE t (a int, b int) ;; INSERT INTO t VALUES (1, 2) ;; CREATE VIEW v AS {query}"
    source = database(served_module, "mysql", f"{script} ;; ALTER TABLE t {change}")
    target = database(served_module)
    succeeds(served_module.run("mysql", target, input=succeeds(served_module.run("mysqldump", source))))
    assert len({succeeds(served_module.run("mysql", name, "--execute=TABLE v")) for name in (source, target)}) == 1


@pytest.mark.parametrize(
    "query", ["SELECT * FROM t JOIN t u USING (a)", "SELECT 1 AS n FROM t WHERE a IN (SELECT * FROM t)"]
)
def test_mysqldump_stops_at_a_star_that_it_cannot_spell_out(served_module, query):
    script = f"CREATE TABLE t (a int) ;; CREATE VIEW odd AS {query} ;; ALTER TABLE t ADD c int"
    done = served_module.run("mysqldump", database(served_module, "mysql", script))
    assert (done.returncode != 0, "odd cannot be dumped" in done.stderr) == (True, True)


def test_mysqldump_names_the_database_that_the_text_of_a_view_lacks(served_module):
    source, target = database(served_module), database(served_module)
    script = f"CREATE TABLE t (a int) ;; INSERT INTO t VALUES (7) ;; CREATE VIEW {source}.v AS SELECT t.a FROM t"
    database(served_module, "mysql", script)
    succeeds(served_module.run("mysql", target, input=succeeds(served_module.run("mysqldump", source))))
    assert succeeds(served_module.run("mysql", target, "--execute=TABLE v")) == "a\n7\n"


@pytest.mark.parametrize(
    ("dialect", "column"),
    [
        ("postgresql", "serial PRIMARY KEY"),
        ("postgresql", "bigserial"),
        ("postgresql", "int GENERATED BY DEFAULT AS IDENTITY (START 3) PRIMARY KEY"),
        ("mysql", "int unsigned AUTO_INCREMENT KEY"),
    ],
)
def test_pg_dump_carries_a_counter_that_an_explicit_value_moves(served_module, dialect, column):
    script = f"CREATE TABLE t (id {column}, n int) ;; INSERT INTO t (n) VALUES (1)"
    source, target = database(served_module, dialect, script), database(served_module)
    extras = (
        "COMMENT ON SEQUENCE t_id_seq IS 'ids'; CREATE VIEW v AS SELECT last_value, nextval('t_id_seq') FROM t_id_seq"
    )
    succeeds(on_postgres(served_module, "psql", source, f"--command={extras}; GRANT USAGE ON t_id_seq TO PUBLIC"))
    dump = succeeds(on_postgres(served_module, "pg_dump", source))
    succeeds(on_postgres(served_module, "psql", target, "--no-psqlrc", "--set=ON_ERROR_STOP=1", script=dump))
    again = succeeds(on_postgres(served_module, "pg_dump", target))
    assert len({re.sub(r"\\\w*restrict .*", "", text) for text in (dump, again)}) == 1
    for name in (source, target):
        with served_module.connect(name) as connection:
            ask(connection, "INSERT INTO t VALUES (50, 2)")
            ask(connection, "INSERT INTO t (n) VALUES (3)")
            assert ask(connection, "SELECT id FROM t WHERE n = 3") == [(51,)]
        assert succeeds(on_postgres(served_module, "psql", name, "-Atc", "SELECT nextval FROM v")) == "52\n"


@pytest.mark.parametrize("kind", ["a unique expression", "a computed default", "a sequence", "a function"])
def test_the_seed_of_a_replica_does_not_pass_for_a_backup(served, kind):
    served.db.enable_change_log()
    source = database(served, script=f"CREATE TABLE plain (n int) ;; {ONLY_IN_POSTGRESQL[kind]}")
    options = ("--source-data=2", "--set-gtid-purged=OFF", "--routines", source)
    check_stops(served.run("mysqldump", *options), "pg_dump")
    dump = succeeds(served.run("mysqldump", SEED, *options))
    done = served.run("mysql", database(served), input=dump)
    assert re.search("ERROR 1235 .* seeds a replica, and lacks .*odd", done.stderr), done.stderr


def test_a_dump_can_leave_the_object_out(served_module):
    script = "CREATE TABLE plain (n int) ;; CREATE SCHEMA s ;; CREATE TABLE s.odd (n int) ;; CREATE SEQUENCE odd"
    name = database(served_module, script=script)
    for arguments in ([name, "plain"], [f"--ignore-table={name}.s.odd", f"--ignore-table={name}.odd", name]):
        assert "`plain`" in succeeds(served_module.run("mysqldump", *arguments))
    name = database(served_module, "mysql", "CREATE TABLE plain (n int) ;; CREATE TABLE odd (s text)")
    for argument in ("--table=plain", "--exclude-table=odd"):
        assert "public.plain" in succeeds(on_postgres(served_module, "pg_dump", name, argument))


def test_a_dump_of_all_databases_stops_at_schemas_and_postgresqls_roles(served):
    database(served, script=ONLY_IN_POSTGRESQL["a table in a schema"])
    check_stops(served.run("mysqldump", "--all-databases"), "pg_dump")
    served.db.sql("CREATE USER ann CREATEDB")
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
