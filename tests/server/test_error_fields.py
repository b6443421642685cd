"""The messages and fields that ORMs parse are those of a real PostgreSQL. So is the list of settings."""

import psycopg
import pytest

from tests.server.twins import twins_of

SCHEMA = """
    CREATE SCHEMA app;
    SET search_path = app;
    CREATE TABLE parent (id int PRIMARY KEY, "Name" text, day date, ok bool, n int NOT NULL CHECK (n > 0),
                         UNIQUE (day, ok));
    CREATE UNIQUE INDEX lowered ON parent (lower("Name"));
    CREATE TABLE tag (name varchar(9) PRIMARY KEY, price numeric(5, 2) UNIQUE, at timestamptz UNIQUE);
    CREATE TABLE child (parent int REFERENCES parent, tag text REFERENCES tag DEFERRABLE INITIALLY DEFERRED);
    INSERT INTO parent VALUES (1, 'Ann', '2024-01-02', true, 1), (2, NULL, NULL, NULL, 1);
    INSERT INTO tag VALUES ('a', 1.5, '2024-01-02 03:04+00');
    INSERT INTO child VALUES (1, 'a');
"""
NAMES = ["sqlstate", "message_primary", "schema_name", "table_name", "column_name", "constraint_name"]
WITH_DETAIL = [
    "SELECT 'a' LIKE 'a' ESCAPE 'ab'",
    "SELECT int4range(1, 2, 'x')",
    "SELECT format('%z', 1)",
    "SELECT jsonb_set_lax('{}', '{a}', NULL, true, 'raise_exception')",
    "INSERT INTO tag VALUES ('a') ON CONFLICT DO UPDATE SET price = 1",
    "INSERT INTO parent (id, n) VALUES (1, 1)",
    "INSERT INTO parent VALUES (3, 'ANN', NULL, NULL, 1)",
    "INSERT INTO parent VALUES (3, 'Bo', '2024-01-02', true, 1)",
    "INSERT INTO parent VALUES (3, 'Bo', NULL, true, 0)",
    "INSERT INTO parent VALUES (3, 'Bo', NULL, true, NULL)",
    "UPDATE parent SET n = -1 WHERE id = 1",
    "CREATE TABLE twice (a int, b int GENERATED ALWAYS AS (a * 2) STORED CHECK (b < 5)); INSERT INTO twice VALUES (3)",
    "UPDATE parent SET n = NULL WHERE id = 1",
    "INSERT INTO tag VALUES ('b', 1.5)",
    "INSERT INTO tag VALUES ('b', 2, '2024-01-02 03:04+00')",
    "INSERT INTO child VALUES (7)",
    "BEGIN; INSERT INTO child VALUES (1, 'é, \"b\"'); COMMIT",
    "DELETE FROM parent",
    "CREATE TABLE exact (n numeric PRIMARY KEY); INSERT INTO exact VALUES (1.5), (1.5)",
    "CREATE TABLE docs (d jsonb UNIQUE); INSERT INTO docs VALUES ('[1]'), ('[1]')",
    "CREATE TABLE new (id int PRIMARY KEY); INSERT INTO new VALUES (1), (1)",
    "GRANT ALL ON SCHEMA app TO clerk; GRANT UPDATE ON child TO clerk; SET ROLE clerk; TABLE child",
    "CREATE UNIQUE INDEX one ON parent (n)",
    "ALTER TABLE parent ADD CHECK (n > 5)",
    'ALTER TABLE parent ADD FOREIGN KEY ("Name") REFERENCES tag',
    "ALTER TABLE parent ALTER day SET NOT NULL",
    "ALTER TABLE parent ALTER n TYPE bigint USING NULL",
    "INSERT INTO parent SELECT id + 5, 'Bo', day, false, 0 FROM parent",
    "INSERT INTO parent SELECT NULL, 'Bo', day, false, 1 FROM parent",
    "INSERT INTO parent (id, n) VALUES (1, 0) ON CONFLICT DO NOTHING",
    "INSERT INTO parent (id, n) VALUES (1, 1), (1, 1) ON CONFLICT (id) DO UPDATE SET n = 2",
    "INSERT INTO child VALUES (1, repeat('long', 30))",
    "CREATE TABLE raw (b bytea, c char(3), UNIQUE (b, c)); INSERT INTO raw VALUES ('a', 'a'), ('a', 'a')",
    "CREATE TABLE fixed (id int GENERATED ALWAYS AS IDENTITY); INSERT INTO fixed VALUES (1)",
    "CREATE TABLE wrong (ok bool REFERENCES parent)",
    "CREATE TABLE wrong (id int REFERENCES child)",
    "CREATE VIEW v AS TABLE child; DROP TABLE child",
    "ALTER TABLE parent ALTER ok TYPE date",
    "SELECT dya, name FROM parent",
    "SELECT p.name FROM parent p",
    "SELECT parent.id FROM parent p",
    "SELECT nothing(1)",
    "SELECT 1 + true",
    "UPDATE parent SET n = true",
    "DROP TABLE parent",
    "TRUNCATE parent",
    "SET search_path = public; DROP TABLE app.parent",
    'CREATE VIEW public."V" AS TABLE child; ALTER TABLE child DROP tag',
    "CREATE SEQUENCE public.s; ALTER TABLE parent ALTER n SET DEFAULT nextval('public.s'); DROP SEQUENCE public.s",
    "DROP VIEW parent",
    "CREATE DOMAIN public.d AS int CHECK (VALUE > 0); SELECT 0::public.d",
    "CREATE DOMAIN d AS int NOT NULL; CREATE TABLE t (a d); INSERT INTO t VALUES (NULL)",
    "CREATE DOMAIN d AS int; CREATE TABLE t AS SELECT 0::d AS a; ALTER DOMAIN d ADD CHECK (VALUE > 0)",
    "SELECT '31/12/2024'::date",
    "SELECT '10.0.0.1/8'::cidr",
    "SELECT ARRAY[]",
    *(
        f"SELECT '{text}'::jsonb"
        for text in ["", "NaN", "{''a''}", "{1}", '{"a" 1}', '{"a":1,}', "[1 2]", "[1,]", "1 2"]
    ),
    *(f"SELECT '{text}'::json" for text in ['"a', '"a\n"', r'"\q"', r'"\u12"']),
    *(f"SELECT '{text}'::text[]" for text in ["a", '["a"]', "[1,2]", "[1]", "{a", "{a,}", "{a} b", "{{a},{b,c}}"]),
    *(f"SELECT '{text}'::int4range" for text in ["1,2", "[1]", "[1,2", "[1,2,3]", "[1,2] 3"]),
]
WITHOUT_DETAIL = [
    "TABLE nothing",
    "TABLE app.nothing",
    "DROP TABLE nothing",
    "ALTER TABLE nothing ADD x int",
    "DROP INDEX nothing",
    "DROP DATABASE nothing",
    "DROP SCHEMA nothing",
    "DROP TYPE nothing",
    "DROP ROLE nothing",
    "SELECT nothing FROM parent",
    "SELECT p.nothing FROM parent p",
    "SELECT q.id FROM parent",
    "SELECT id FROM parent a, parent b",
    "SELECT id FROM parent WHERE id = 'a'::text",
    "SELECT n, count(*) FROM parent",
    "INSERT INTO parent (nothing) VALUES (1)",
    "UPDATE parent SET nothing = 1",
    "ALTER TABLE parent DROP nothing",
    "ALTER TABLE parent DROP CONSTRAINT nothing",
    "ALTER TABLE parent RENAME nothing TO x",
    "CREATE INDEX ON parent (nothing)",
    "CREATE TABLE parent (a int)",
    "CREATE INDEX lowered ON parent (n)",
    "CREATE SCHEMA app",
    "CREATE DATABASE shop",
    "CREATE ROLE clerk",
    "CREATE TYPE e AS ENUM (); CREATE TYPE e AS ENUM ()",
    "CREATE SEQUENCE parent",
    "ALTER TABLE parent ADD n int",
    "ALTER TABLE parent ADD CONSTRAINT parent_n_check CHECK (true)",
    "INSERT INTO parent (id, n) VALUES (1, 1) ON CONFLICT (n) DO NOTHING",
    "INSERT INTO tag VALUES ('far too long')",
    "INSERT INTO tag VALUES ('b', 1000)",
    "SELECT 'x'::uuid",
    "BEGIN READ ONLY; DELETE FROM child",
    "SAVEPOINT s",
    "SET nothing = 1",
]


@pytest.fixture(scope="module")
def urls(served_module):
    with twins_of(served_module) as twins:
        both = [twins.new_database(side) for side in ("ours", "theirs")]
        for url in both:
            twins.psql(url, "--command", SCHEMA)
        yield both


def fields(url, names, statement, data=None):
    with psycopg.connect(url, autocommit=True, options="-c search_path=app -c TimeZone=UTC") as connection:
        try:
            if data is None:
                connection.execute(statement)
            else:
                with connection.cursor().copy(statement) as copy:
                    copy.write(data)
        except psycopg.Error as error:
            return {name: getattr(error.diag, name) for name in names}
    pytest.fail("the statement has succeeded")


@pytest.mark.parametrize("statement", WITH_DETAIL + WITHOUT_DETAIL)
def test_an_error(urls, statement):
    names = NAMES + ["message_detail", "message_hint"] * (statement in WITH_DETAIL)
    ours, theirs = (fields(url, names, statement) for url in urls)
    if theirs.get("message_hint") is None:
        # An error may have a hint of our own.
        ours["message_hint"] = theirs["message_hint"] = None
    assert ours == theirs


@pytest.mark.parametrize("data", ["5,0\n", "5,\n"])
def test_copy_shows_the_failing_row(urls, data):
    ours, theirs = (fields(url, [*NAMES, "message_detail"], "COPY parent (id, n) FROM STDIN CSV", data) for url in urls)
    assert ours == theirs


@pytest.mark.parametrize("data", ["id,n\n5,1\n1,1\n6,1\n", "id,n\r5,1\r5,1\r", "id,n\n5,one\n"])
def test_copy_names_the_line(urls, data):
    statement = "COPY parent (id, n) FROM STDIN (FORMAT csv, HEADER MATCH)"
    ours, theirs = (fields(url, [*NAMES, "message_detail", "context"], statement, data) for url in urls)
    assert ours == theirs


def test_no_field_shows_a_row_that_the_role_may_not_read(urls):
    start = "GRANT ALL ON SCHEMA app TO clerk; GRANT UPDATE, DELETE ON parent TO clerk; SET ROLE clerk; "
    changes = [
        "UPDATE parent SET n = 0",
        "UPDATE parent SET n = NULL",
        "UPDATE parent SET \"Name\" = 'ann'",
        "DELETE FROM parent",
    ]
    details = [fields(urls[0], ["message_detail"], start + change)["message_detail"] for change in changes]
    assert details == [None, None, None, 'Key is still referenced from table "child".']


def test_every_setting_is_known(urls):
    # Debian adds this one.
    query = "SELECT name, vartype, unit, context FROM pg_settings WHERE name <> 'extension_destdir'"
    with psycopg.connect(urls[0]) as ours, psycopg.connect(urls[1]) as theirs:
        assert set(theirs.execute(query)) <= set(ours.execute(query))


def test_a_duplicate_key_names_the_domain_that_its_index_casts_to(urls):
    script = (
        "CREATE DOMAIN address AS text; CREATE TABLE mail (e text); CREATE UNIQUE INDEX ON mail ((lower(e)::address));"
        "INSERT INTO mail VALUES ('a'), ('A')"
    )
    for url in urls:
        assert "lower(e)::address)" in fields(url, ["message_detail"], script)["message_detail"]
