"""The real ``pg_dump`` and ``pg_restore`` move a database to PostgreSQL and back."""

import re
import subprocess
from decimal import Decimal
from pathlib import Path
from typing import Annotated

import psycopg
import pytest

import aurora_engine as au
from aurora_engine import col
from tests.server.twins import SHOP, twins_of
from tests.sql import postgres

RELATIONS = ["customer", 'sales."Order"', "log", "parts", "contents", "happy", "sales.totals", "everything", "annals"]
# They take the next value of each sequence, and meet each kind of constraint.
CHANGES = [
    "INSERT INTO customer (name) VALUES ('Cy') RETURNING id, ticket, mood, tier, born, active, tags",
    'INSERT INTO sales."Order" (customer) VALUES (3) RETURNING id, number, state, total, change',
    'INSERT INTO sales."Order" (id, customer) VALUES (9, 1)',
    'INSERT INTO sales."Order" (customer) VALUES (99)',
    "SELECT nextval('unused'), pg_get_serial_sequence('customer', 'id')",
    "INSERT INTO customer (id, name) VALUES (1, 'Di')",
    "INSERT INTO customer (name, email) VALUES ('Di', 'a@example.com')",
    "INSERT INTO customer (name, mood) VALUES ('Di', 'sad')",
    "INSERT INTO parts (code) VALUES ('z')",
    "UPDATE parts SET code = 'c' WHERE code = 'b'",
    "SELECT code, within FROM parts ORDER BY 1",
    "DELETE FROM customer WHERE id = 1",
    'SELECT customer FROM sales."Order" ORDER BY 1',
]
formats = pytest.mark.parametrize("form", ["plain", "custom"])


@pytest.fixture(scope="module")
def twins(served_module):
    with twins_of(served_module) as both:
        yield both


@pytest.fixture
def move(twins, tmp_path):
    """Restores a dump of a database into a new one, and returns that."""

    def move(source, side, form="plain", *options):
        target, file = twins.new_database(side), tmp_path / "dump"
        twins.run("pg_dump", source, f"--format={form}", "--file", file, *options)
        if form == "plain":
            twins.psql(target, "--file", file)
        else:
            # Several jobs keep only the order that the dump's dependencies demand.
            twins.run("pg_restore", target, "--exit-on-error", "--jobs=3", file)
        return target

    return move


def dump_of(twins, url):
    """Without the random key that guards a script."""
    return re.sub(r"(?m)^\\(un)?restrict .*$", "", twins.run("pg_dump", url))


def respelled(dump):
    """As in PostgreSQL, a restore moves the cast of a list of `varchar` to its items."""
    items = [f"'{letter}'::character varying" for letter in "abc"]
    cast = ", ".join(f"({item})::text" for item in items)
    return dump.replace(f"(ARRAY[{', '.join(items)}])::text[]", f"ARRAY[{cast}]")


@formats
def test_a_dump_gives_postgresql_the_database_that_the_same_statements_would(twins, move, form):
    # PostgreSQL respells a list of `varchar` when it restores a check, so its own database is restored too.
    assert dump_of(twins, move(twins.ours, "theirs", form)) == dump_of(twins, move(twins.theirs, "theirs"))


@formats
def test_a_dump_of_postgresql_restores_here(twins, move, form):
    ours, theirs = move(twins.theirs, "ours", form), move(twins.theirs, "theirs")
    # The way back shows that no definition, comment or grant was lost. PostgreSQL respells a check each time.
    assert dump_of(twins, move(ours, "theirs")) == dump_of(twins, theirs)
    for statement in [*(f"SELECT * FROM {name} ORDER BY 1" for name in RELATIONS), *CHANGES]:
        assert twins.query(ours, statement) == twins.query(theirs, statement), statement


def test_a_dump_with_statistics_moves_in_both_directions(twins, move):
    for source, side in (("theirs", "ours"), ("ours", "theirs")):
        url = twins.new_database(source)
        script = "CREATE TABLE t AS SELECT n, n % 2 AS odd FROM generate_series(1, 50) n; CREATE INDEX ON t ((-n))"
        twins.psql(url, "--command", script, "--command", "ANALYZE t")
        moved = move(url, side, "plain", "--statistics")
        assert twins.query(moved, "SELECT count(*) FROM t") == [(50,)]
    assert twins.query(moved, "SELECT n_distinct FROM pg_stats WHERE attname = 'odd'") == [(2,)]


def test_a_dump_of_postgresql_15_restores_here(twins):
    programs = Path("/usr/lib/postgresql/15/bin")
    if not (programs / "initdb").exists():
        pytest.skip("Debian's PostgreSQL 15 is not installed")
    with postgres.running_server(programs) as old:
        old.create_superuser("admin")
        source, target = old.url("postgres", "admin"), twins.new_database("ours")
        twins.psql(source, "--command", "CREATE ROLE clerk", "--file", SHOP)
        dump = subprocess.check_output([programs / "pg_dump", source], text=True)
        twins.psql(target, input=dump)
        for statement in [*(f"SELECT * FROM {name} ORDER BY 1" for name in RELATIONS), *CHANGES]:
            assert twins.query(target, statement) == twins.query(source, statement), statement


def test_a_dump_restores_here_too(twins, move):
    assert dump_of(twins, move(twins.ours, "ours", "plain", "--inserts")) == respelled(dump_of(twins, twins.ours))


def test_routines_and_policies_move_in_both_directions(twins, move):
    script = """
        ALTER SCHEMA public OWNER TO admin; CREATE SCHEMA s; CREATE TYPE mood AS ENUM ('ok');
        CREATE FUNCTION s.tidy(t text, m mood DEFAULT 'ok') RETURNS text IMMUTABLE STRICT LANGUAGE plpgsql
            AS 'BEGIN RETURN lower(t); END';
        SET search_path = public, s;
        CREATE TABLE t (id int PRIMARY KEY, a text DEFAULT tidy('X') CHECK (tidy(a) <> ''));
        CREATE INDEX ON t (tidy(a)); INSERT INTO t VALUES (1);
        CREATE FUNCTION listed(VARIADIC ids int[]) RETURNS SETOF t STABLE SECURITY DEFINER ROWS 5
            SET search_path = public, s LANGUAGE sql AS 'SELECT * FROM t WHERE id = ANY (ids)';
        CREATE FUNCTION joined(text, text) RETURNS text RETURN $1 || tidy($2);
        CREATE PROCEDURE add(n int, OUT made text) BEGIN ATOMIC INSERT INTO t VALUES (n) RETURNING a; END;
        CREATE AGGREGATE chain(text) (SFUNC = joined, STYPE = text, INITCOND = '', FINALFUNC = reverse);
        CREATE VIEW v AS SELECT chain(a) FROM listed(1, 2);
        COMMENT ON FUNCTION joined IS 'joins'; REVOKE ALL ON PROCEDURE add FROM PUBLIC;
        GRANT EXECUTE ON PROCEDURE add TO clerk; GRANT SELECT (id), UPDATE (id, a) ON t TO clerk;
        ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
        CREATE POLICY own ON t USING (tidy(a) = CURRENT_USER); COMMENT ON POLICY own ON t IS 'by name';
        CREATE TABLE u (id int); CREATE POLICY known ON u AS RESTRICTIVE FOR INSERT TO clerk
            WITH CHECK (EXISTS (SELECT 1 FROM t WHERE t.id = u.id));
        ALTER TABLE u RENAME id TO note;
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    for command in (r"\df", r"\df+ s.*", r"\da", r"\sf listed", r"\sf s.tidy", r"\dp t"):
        assert twins.psql(ours, "--command", command) == twins.psql(theirs, "--command", command)
    assert dump_of(twins, move(ours, "theirs", "custom")) == dump_of(twins, theirs)
    restored = move(theirs, "ours")
    assert twins.query(restored, "TABLE v") == twins.query(theirs, "TABLE v")
    assert dump_of(twins, move(restored, "theirs")) == dump_of(twins, move(theirs, "theirs"))


def test_extensions_move_in_both_directions(twins, move):
    script = """
        ALTER SCHEMA public OWNER TO admin; CREATE SCHEMA ext; SET search_path = public, ext;
        CREATE EXTENSION citext; CREATE EXTENSION hstore SCHEMA ext; CREATE EXTENSION "uuid-ossp" SCHEMA ext;
        CREATE TABLE t (id uuid DEFAULT uuid_generate_v4(), email citext UNIQUE, tags hstore DEFAULT 'a=>1',
            CHECK (email LIKE 'a%' AND email <> 'ab' AND tags ? 'a'));
        CREATE INDEX ON t ((tags -> 'a'));
        CREATE VIEW v AS SELECT akeys(tags || 'b=>2'::hstore), strpos(email, 'N') FROM t WHERE email = 'ANN';
        INSERT INTO t (id, email) VALUES (uuid_nil(), 'Ann');
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    assert dump_of(twins, move(ours, "ours")) == dump_of(twins, ours)
    assert dump_of(twins, move(move(theirs, "ours"), "theirs")) == dump_of(twins, move(theirs, "theirs"))
    assert dump_of(twins, move(ours, "theirs")) == dump_of(twins, theirs)


def test_paths_integer_sets_and_pivots_move_in_both_directions(twins, move):
    script = """
        ALTER SCHEMA public OWNER TO admin; CREATE SCHEMA ext; SET search_path = public, ext;
        CREATE VIEW built_in AS SELECT '{1,NULL}'::int[] @> '{1}' AS holds;
        CREATE EXTENSION ltree SCHEMA ext; CREATE EXTENSION intarray;
        CREATE EXTENSION tablefunc SCHEMA ext; CREATE EXTENSION fuzzystrmatch;
        CREATE TABLE t (path ltree PRIMARY KEY CHECK (path ~ 'a.*'), tags int[] CHECK (NOT tags && '{13}'),
            pair tablefunc_crosstab_2, sound text GENERATED ALWAYS AS (soundex(path::text)) STORED);
        CREATE INDEX ON t USING gist (path); CREATE INDEX ON t USING gist (tags);
        CREATE INDEX ON t USING gin (tags gin__int_ops) WHERE tags @@ '1|2';
        CREATE VIEW v AS SELECT ARRAY[path] ?@> 'a.b.c' AS up, # tags AS count, tags - 1 AS rest, x.*
            FROM t, crosstab('SELECT 1, 2, 3') AS x (a int, b int) WHERE path @ 'b' AND tags @> '{1}';
        INSERT INTO t VALUES ('a.b', '{1,2}', '(a,b,c)');
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    restored = move(theirs, "ours")
    assert dump_of(twins, restored) == dump_of(twins, ours)
    assert dump_of(twins, move(ours, "theirs")) == dump_of(twins, theirs)
    query = "SELECT up::text, count, rest, b, holds FROM v, built_in"
    assert twins.query(restored, query) == twins.query(theirs, query)


def test_a_restored_dump_compares_citext_without_case(twins, move):
    script = """
        CREATE EXTENSION citext; CREATE EXTENSION hstore;
        CREATE DOMAIN login AS citext CHECK (value ~ '^[a-z]+$');
        CREATE TABLE t (e citext CHECK (e IN ('ANN', 'BOB')), l login, h hstore DEFAULT 'a=>1, b=>2',
            g bool GENERATED ALWAYS AS (e = 'ANN') STORED);
        CREATE UNIQUE INDEX ON t (replace(e, 'N', 'x'), (h -> 'a')) WHERE e <> 'BOB';
        INSERT INTO t (e, l) VALUES ('ann', 'ANN'), ('Bob', 'X'), ('Bob', NULL);
        CREATE VIEW forms AS SELECT 'é' AS a, NOT e = 'ANN' AS b, e NOT IN ('ANN', 'x') AS c, e = ANY ('{ANN}') AS d,
            e <> ALL (SELECT 'BOB'::citext) AS f, e IN (SELECT l FROM t) AS i, e NOT LIKE 'A!%' ESCAPE '!' AS j,
            e BETWEEN SYMMETRIC 'AZ' AND 'AA' AS k, e SIMILAR TO 'A%' AS m, e LIKE ANY (ARRAY['A%']) AS n,
            e IS DISTINCT FROM l AS o, CASE e WHEN 'ANN' THEN 1 ELSE 2 END AS p, e::text = 'ANN' AS q,
            h -> 'a' || 'b' AS u, h -> 'a' ~ '1' AS v, '1' BETWEEN h -> 'a' AND h -> 'b' AS w,
            (h - 'a'::text || 'c=>3') -> 'c' = '3' AS r, CAST(e || '' AS citext) = 'ANN' AS s, max(e) OVER () FROM t;
        CREATE VIEW scopes AS SELECT e = 'ANN' AS x FROM t UNION ALL SELECT e = 'ANN' FROM (SELECT e::text FROM t) s;
        CREATE VIEW groups AS SELECT s.min FROM (SELECT e = 'X', min(e) FROM t GROUP BY e = 'X') s;
        CREATE VIEW sorted AS SELECT DISTINCT NOT e = 'ANN' AS x FROM t
            WHERE 'a' IN (SELECT key FROM each(h)) ORDER BY (NOT e = 'ANN') LIMIT 1;
        CREATE VIEW mixed AS SELECT NULLIF(e, 'ANN'), (e, g) IS DISTINCT FROM ('ANN', true) AS a, %% h AS b,
            (e, 1, e::text) = ('ANN', 1, 'ann') AS c, (1, e) < (1, 'B') AS d, (e, 1) IN (('BOB', 1), (l, 2)) AS f,
            e BETWEEN 'B' AND 'b'::text AS i, CASE e WHEN 'ANN'::text THEN 1 WHEN 'ANN' THEN 2 END AS j, part
            FROM t, regexp_split_to_table(e, 'O') part;
        CREATE TABLE defaults (a bool DEFAULT 'A' = left('a' || random(), 1)::citext,
            b text DEFAULT (hstore('a', random()::text) || 'b=>1') -> 'b');
        ALTER TABLE t RENAME e TO email; CREATE SCHEMA "Ext"; ALTER EXTENSION hstore SET SCHEMA "Ext";
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    checks = "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 't_e_check'"
    assert twins.query(ours, checks) == twins.query(theirs, checks)
    for url in (ours, move(ours, "ours"), move(ours, "theirs")):
        for name in ("t", "forms", "scopes", "groups", "sorted", "mixed"):
            query = f"SELECT whole::text FROM {name} whole ORDER BY 1"
            assert twins.query(url, query) == twins.query(theirs, query), name
        assert twins.query(url, "INSERT INTO defaults DEFAULT VALUES RETURNING a::text, b") == [("true", "1")]


def test_ranges_row_types_and_names_of_objects_move_in_both_directions(twins, move):
    script = """
        ALTER SCHEMA public OWNER TO admin; CREATE SCHEMA s; SET search_path = public, s;
        CREATE TYPE s.span AS RANGE (subtype = float8, subtype_diff = float8mi);
        CREATE TYPE words AS RANGE (subtype = text, multirange_type_name = s.phrases);
        CREATE TABLE s.z (id numeric(5, 1) PRIMARY KEY, span span CHECK (span <@ span(0, 9)), phrases phrases);
        CREATE TABLE a (id int REFERENCES z, rows z[], source regclass DEFAULT 'z', kinds regtype[]);
        CREATE TYPE b AS (old z); CREATE DOMAIN c AS z;
        CREATE VIEW v AS SELECT span_multirange(span, span(7, 8)) FROM z;
        INSERT INTO z VALUES (1, '[1,2]', '{[a,b)}');
        INSERT INTO a (id, rows, kinds) SELECT 1, ARRAY[z::z], '{span,int}' FROM z;
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    for source in (ours, move(theirs, "ours")):
        assert dump_of(twins, move(source, "theirs")) == dump_of(twins, theirs)


def test_keys_and_collations_move_in_both_directions(twins, move):
    script = """
        ALTER SCHEMA public OWNER TO admin;
        CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
        COMMENT ON COLLATION loose IS 'ignores case';
        CREATE TABLE t (n numeric PRIMARY KEY, word text COLLATE loose UNIQUE NULLS NOT DISTINCT, doc jsonb,
            name text COLLATE "de-x-icu" CHECK (name ~ '^a'), twice numeric GENERATED ALWAYS AS (n * 2) STORED);
        CREATE TABLE u (id int, n numeric REFERENCES t, PRIMARY KEY (id) INCLUDE (n) DEFERRABLE);
        CREATE INDEX ON t (((doc ->> 'k')::int) DESC NULLS LAST, name COLLATE "C") INCLUDE (n) WHERE doc ? 'k';
        CREATE INDEX ON t USING hash (doc);
        CREATE INDEX ON t (lower(name) text_pattern_ops);
        CREATE VIEW v AS SELECT name COLLATE loose AS name FROM t ORDER BY word COLLATE "sv-x-icu";
        INSERT INTO t VALUES (1.50, 'Word', '{"k": 1}', 'a');
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    for source in (ours, move(theirs, "ours")):
        assert dump_of(twins, move(source, "theirs")) == dump_of(twins, theirs)


def test_one_table_can_be_chosen(twins, move):
    ours, theirs = (move(source, "theirs", "plain", "--table=log") for source in (twins.ours, twins.theirs))
    assert twins.query(ours, "SELECT note FROM log") == [("two\nlines",)]
    assert dump_of(twins, ours) == dump_of(twins, theirs)


@pytest.mark.usefixtures("twins")
def test_the_roles_can_be_dumped(served_module):
    done = served_module.run("pg_dumpall", "--globals-only", "--database=aurora")
    assert done.returncode == 0, done.stderr
    assert (
        "CREATE ROLE clerk;\nALTER ROLE clerk WITH NOSUPERUSER INHERIT NOCREATEROLE NOCREATEDB NOLOGIN" in done.stdout
    )


def test_a_dump_can_replace_what_it_has_restored(twins, move, tmp_path):
    target = move(twins.theirs, "ours", "custom")
    before = dump_of(twins, target)
    twins.query(target, "DELETE FROM log")
    twins.run("pg_restore", target, "--clean", "--if-exists", "--single-transaction", tmp_path / "dump")
    assert dump_of(twins, target) == before


STATES = """
ALTER SCHEMA public OWNER TO admin;
CREATE TABLE parent (a int, b int, PRIMARY KEY (a, b) WITH (fillfactor = 70)) WITH (autovacuum_enabled = off);
CREATE UNLOGGED TABLE child (id serial, a int, b int, note text);
INSERT INTO parent VALUES (1, 1);
INSERT INTO child (a, b) VALUES (1, 1), (-1, NULL);
ALTER TABLE child ADD CONSTRAINT link FOREIGN KEY (a, b) REFERENCES parent MATCH FULL ON DELETE SET NULL (b) NOT VALID;
CREATE INDEX link ON child (a) WITH (fillfactor = 50);
ALTER TABLE child CLUSTER ON link, REPLICA IDENTITY FULL, ALTER note SET STORAGE MAIN, ALTER a SET STATISTICS 5;
CREATE STATISTICS pair (mcv) ON a, b FROM child;
"""


def test_tuning_and_the_states_of_constraints_are_dumped_but_no_temporary_table(twins, move):
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", STATES + "ALTER TABLE child ADD CHECK (a > 0) NOT VALID")
    with psycopg.connect(ours, autocommit=True) as other:
        other.execute("CREATE TEMP TABLE scratch (id serial PRIMARY KEY)")
        assert dump_of(twins, move(move(ours, "ours"), "theirs")) == dump_of(twins, theirs)


def test_a_restore_with_disabled_triggers_keeps_orphans(twins, move, tmp_path):
    source = twins.new_database("theirs")
    twins.psql(source, "--command", STATES)
    target = move(source, "ours", "custom")
    twins.query(target, "TRUNCATE parent, child")
    twins.run("pg_restore", target, "--data-only", "--disable-triggers", "--single-transaction", tmp_path / "dump")
    assert twins.query(target, "SELECT a FROM child ORDER BY a") == [(-1,), (1,)]
    assert twins.query(target, "INSERT INTO child (a, b) VALUES (2, 2)") == "23503"


class Account(
    au.Row,
    key="id",
    indexes=[au.index("by_lower_email", col("Email").str.to_lowercase(), unique=True)],
    constraints=[
        au.check("solvent", col("balance") >= 0),
        au.check("known", col("branch").is_in(list(range(-12, 12)))),
        au.check("odd", col("branch") % 2 == 1),
        au.check("address", (col("Email") + "!").str.contains("@", literal=True) | col("Email").is_null()),
    ],
):
    Email: str | None
    branch: int
    id: int = au.auto()
    balance: Annotated[Decimal, au.precision(18, 2)] = Decimal(0)


def test_the_rules_of_a_typed_table_keep_their_meaning_in_postgresql(twins, move, served_module):
    accounts = served_module.db.create_table("bank.accounts", Account)
    with served_module.db.transaction() as tx:
        tx.insert(accounts, Account("Ann@example.com", 11))
    ours = served_module.url()
    theirs = move(ours, "theirs")
    answers = {
        "'ann@example.com', 1, 0": "23505",
        "'bob@example.com', 1, -1": "23514",
        "'bob@example.com', 13, 0": "23514",
        "'bob@example.com', 2, 0": "23514",
        "'bob', 1, 0": "23514",
        "NULL, -3, 0": "INSERT 0 1",
    }
    for values, answer in answers.items():
        statement = f'INSERT INTO "bank.accounts" ("Email", branch, balance) VALUES ({values})'
        assert twins.query(ours, statement) == twins.query(theirs, statement) == answer, values


def test_several_jobs_share_a_snapshot(twins, move):
    copy = move(twins.ours, "ours", "directory", "--jobs=3", "--serializable-deferrable")
    assert dump_of(twins, copy) == respelled(dump_of(twins, twins.ours))


def test_settings_limits_and_default_privileges_are_dumped(twins):
    script = """
        CREATE TYPE mood AS ENUM ('ok');
        GRANT USAGE ON TYPE mood TO clerk;
        ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO clerk;
        ALTER DEFAULT PRIVILEGES FOR ROLE clerk REVOKE ALL ON FUNCTIONS FROM PUBLIC;
        ALTER DATABASE configured CONNECTION LIMIT 9;
        ALTER DATABASE configured SET search_path = public, "A b";
        ALTER ROLE clerk IN DATABASE configured SET DateStyle = German;
    """
    found = []
    for side in ("ours", "theirs"):
        url = twins.new_database(side, "configured")
        twins.psql(url, "--command", script)
        found.append(re.findall(r"(?m)^(?:ALTER|GRANT|REVOKE) (?!SCHEMA).*", twins.run("pg_dump", url, "--create")))
    assert found[0] == found[1]


def test_views_keep_their_check_options_and_rare_clauses(twins, move):
    script = """
        CREATE TABLE t (a int, b int, born date CHECK (born <= current_date AND born < now()));
        CREATE VIEW own AS SELECT a, b FROM t WHERE a > 0 WITH LOCAL CHECK OPTION;
        CREATE VIEW every AS SELECT a FROM own WITH CHECK OPTION;
        CREATE VIEW frames AS SELECT sum(a) OVER (PARTITION BY b ORDER BY a ROWS 1 PRECEDING EXCLUDE TIES) AS total
            FROM t, ROWS FROM (generate_series(1, 2), generate_series(1, 3)) r (x, y);
        CREATE VIEW sampled AS SELECT a, k FROM t TABLESAMPLE SYSTEM (5) REPEATABLE (1), current_date d,
            ROWS FROM (json_to_record('{}') AS (k int)) WITH ORDINALITY r ORDER BY a FETCH FIRST (1 + 1) ROWS WITH TIES;
        CREATE VIEW walk AS WITH RECURSIVE w (n) AS (SELECT 1 AS n UNION ALL SELECT b FROM t, w WHERE a = n)
            SEARCH DEPTH FIRST BY n SET place CYCLE n SET seen USING path SELECT n, seen FROM w;
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    expected = dump_of(twins, theirs).split("CREATE TABLE")[1]
    for source in (ours, move(theirs, "ours")):
        assert dump_of(twins, move(source, "theirs")).split("CREATE TABLE")[1] == expected


def test_expressions_keep_the_types_that_they_name(twins, move):
    script = """
        CREATE SCHEMA s; SET search_path = s, public; CREATE EXTENSION unaccent;
        CREATE DOMAIN old AS int CHECK (VALUE > 0);
        CREATE TABLE public.t (a int CHECK (a::old < 9), b int GENERATED ALWAYS AS (a::old + 1) STORED, f regprocedure,
            who name CHECK (who = current_user));
        CREATE INDEX i ON t ((a::old)) WHERE b::old > 1;
        INSERT INTO t (a, f) VALUES (1, 'abs(int)');
        ALTER DOMAIN old RENAME TO positive;
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    expected = dump_of(twins, theirs).split("CREATE DOMAIN")[1]
    for source in (ours, move(theirs, "ours")):
        assert dump_of(twins, move(source, "theirs")).split("CREATE DOMAIN")[1] == expected


TYPES = """
    ALTER SCHEMA public OWNER TO admin;
    CREATE SCHEMA kinds;
    CREATE TYPE kinds.size AS ENUM ('s', 'm', 'l');
    CREATE DOMAIN big AS kinds.size DEFAULT 'l'::kinds.size CHECK (VALUE::kinds.size > 's');
    CREATE SEQUENCE tickets;
    CREATE DOMAIN kinds.ticket AS numeric(6) NOT NULL DEFAULT nextval('tickets') CONSTRAINT above CHECK (VALUE > 0);
    CREATE TYPE a_box AS (size big, label varchar(5));
    COMMENT ON CONSTRAINT above ON DOMAIN kinds.ticket IS 'check';
    COMMENT ON COLUMN a_box.label IS 'field';
    CREATE TABLE t (
        id kinds.ticket PRIMARY KEY, size big DEFAULT NULL, box a_box DEFAULT '(m,x)', boxes a_box[], ip inet UNIQUE,
        flags bit(3) DEFAULT B'101', span tstzrange, price money, at timetz(2), until date DEFAULT 'infinity'
    );
    INSERT INTO t (boxes, ip, span, price, at) VALUES ('{"(l,y)"}', '::1/64', '[2024-01-01,)', 12.5, '10:00+02');
    ALTER DOMAIN kinds.ticket ADD CONSTRAINT later CHECK (VALUE < 100) NOT VALID;
    CREATE VIEW v AS SELECT id, (box).label, (json_populate_record(NULL::t, '{"id": 5}')).ip FROM t;
    CREATE VIEW w AS SELECT (box).* FROM t;
"""


def test_domains_and_composite_types_move_both_ways(twins, move):
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", TYPES)
    for moved in (move(ours, "theirs", "custom"), move(move(theirs, "ours"), "theirs")):
        assert twins.query(moved, "SELECT * FROM w") == [("m", "x")]
        # A star is dumped as a subquery.
        dumps = [re.sub(r"CREATE VIEW public.w [^;]*", "", dump_of(twins, url)) for url in (moved, theirs)]
        assert dumps[0] == dumps[1]


def test_triggers_move_out_and_in_and_psql_describes_them(twins, move):
    script = """
        ALTER SCHEMA public OWNER TO admin;
        CREATE SCHEMA s;
        CREATE FUNCTION s.f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.a := NEW.a + 1; RETURN NEW; END';
        CREATE FUNCTION is_odd(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 % 2 = 1';
        CREATE TABLE t (a int, "B" int);
        CREATE VIEW v AS SELECT a FROM t;
        CREATE TRIGGER one BEFORE INSERT OR UPDATE OF "B" ON t FOR EACH ROW
            WHEN (is_odd(NEW."B")) EXECUTE FUNCTION s.f('x');
        CREATE TRIGGER two AFTER DELETE ON t REFERENCING OLD TABLE gone EXECUTE FUNCTION s.f();
        CREATE CONSTRAINT TRIGGER three AFTER UPDATE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION s.f();
        CREATE TRIGGER four BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
        CREATE TRIGGER five INSTEAD OF INSERT ON v FOR EACH ROW EXECUTE FUNCTION s.f();
        ALTER TABLE t DISABLE TRIGGER two, ENABLE ALWAYS TRIGGER four;
        COMMENT ON TRIGGER one ON t IS 'counts';
        INSERT INTO t VALUES (1, 1);
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    described = [
        twins.psql(url, "--command", script, "--command", r"\d t", "--command", r"\d v") for url in (ours, theirs)
    ]
    assert described[0] == described[1]
    assert dump_of(twins, move(ours, "theirs")) == dump_of(twins, theirs)
    assert dump_of(twins, move(move(theirs, "ours", "custom"), "theirs")) == dump_of(twins, theirs)


@formats
def test_partitioned_tables_move_in_both_directions(twins, move, form):
    script = """
        ALTER SCHEMA public OWNER TO admin;
        CREATE TABLE sites (name text PRIMARY KEY);
        CREATE TABLE t (id serial, day date, site text REFERENCES sites, n int CHECK (n > 0), PRIMARY KEY (id, day))
            PARTITION BY RANGE (day);
        CREATE TABLE t_old PARTITION OF t FOR VALUES FROM (MINVALUE) TO ('2024-01-01') PARTITION BY HASH (id);
        CREATE TABLE t_old0 PARTITION OF t_old FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE t_old1 PARTITION OF t_old FOR VALUES WITH (MODULUS 2, REMAINDER 1);
        CREATE TABLE rest PARTITION OF t DEFAULT;
        CREATE INDEX ON t (lower(site)) WHERE n > 1;
        CREATE TABLE notes (id int, day date, FOREIGN KEY (id, day) REFERENCES t);
        CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
        CREATE TRIGGER keep BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION keep();
        INSERT INTO t (day) SELECT date '2023-12-20' + n FROM generate_series(1, 20) n;
        INSERT INTO notes SELECT id, day FROM t ORDER BY id;
    """
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", script)
    for command in (r"\d+ t", r"\d t_old", r"\d rest", r"\d notes", r"\d t_pkey", r"\dP", r"\dt"):
        assert twins.psql(ours, "--command", command) == twins.psql(theirs, "--command", command)
    assert dump_of(twins, move(ours, "theirs", form)) == dump_of(twins, theirs)
    assert dump_of(twins, move(move(theirs, "ours", form), "theirs")) == dump_of(twins, theirs)


def test_operators_and_casts_move_both_ways(twins, move):
    ours = twins.new_database("ours")
    script = """
        CREATE TYPE size AS ENUM ('s', 'xl');
        CREATE FUNCTION width(s size) RETURNS int IMMUTABLE RETURN length(s::text);
        CREATE FUNCTION distance(a int, b int) RETURNS int IMMUTABLE RETURN abs(a - b);
        CREATE OPERATOR <-> (LEFTARG = int, RIGHTARG = int, FUNCTION = distance);
        CREATE CAST (size AS int) WITH FUNCTION width(size);
        CREATE CAST (varchar AS size) WITH INOUT AS ASSIGNMENT;
        COMMENT ON CAST (size AS int) IS 'letters';
        CREATE TABLE t (s size CHECK (s::int <-> 0 < 3));
        CREATE VIEW v AS SELECT s::int <-> 2 * 5 AS gap FROM t;
    """
    twins.psql(ours, "-c", script)
    theirs = move(ours, "theirs", "custom")
    for url in (theirs, move(theirs, "ours")):
        twins.psql(url, "-c", "INSERT INTO t VALUES ('xl'::varchar)")
        assert twins.query(url, "TABLE v") == [(8,)]
        assert "IS 'letters'" in dump_of(twins, url)


def test_inverted_indexes_survive_dumps_in_both_directions(twins, move):
    script = """
        CREATE EXTENSION btree_gin; CREATE EXTENSION pg_trgm;
        CREATE TABLE docs (n int, title text, body jsonb);
        CREATE INDEX ON docs USING gin (n, title gin_trgm_ops, (body -> 'a') jsonb_path_ops) WITH (fastupdate = off);
        CREATE INDEX ON docs USING gist (title gist_trgm_ops (siglen = 32)) WHERE n > 0
    """
    theirs = twins.new_database("theirs")
    twins.psql(theirs, "--command", script)
    moved = move(move(theirs, "ours"), "theirs")
    assert re.findall("CREATE .*", dump_of(twins, moved)) == re.findall("CREATE .*", dump_of(twins, theirs))


TEXT_SEARCH = """
CREATE EXTENSION unaccent;
CREATE EXTENSION pg_trgm;
CREATE TEXT SEARCH DICTIONARY stems (TEMPLATE = snowball, Language = french);
CREATE TEXT SEARCH CONFIGURATION plain (COPY = french);
ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR word WITH unaccent, stems;
COMMENT ON TEXT SEARCH DICTIONARY stems IS 'keeps stop words';
CREATE TABLE notes (body text, language regconfig DEFAULT 'french', query tsquery, filled tsvector,
    words tsvector GENERATED ALWAYS AS (setweight(to_tsvector('plain', body), 'B')) STORED);
CREATE TRIGGER fill BEFORE INSERT ON notes FOR EACH ROW
    EXECUTE FUNCTION tsvector_update_trigger(filled, 'public.plain', body);
CREATE INDEX ON notes USING gin (to_tsvector('plain', body), body gin_trgm_ops);
CREATE VIEW found AS SELECT similarity(body, 'x') FROM notes WHERE body % 'x' OR words @@ to_tsquery('plain', 'x');
INSERT INTO notes (body, query) VALUES ('les cafés', 'a:*B <2> !(b | é) & c');
"""


def test_text_search_moves_in_both_directions(twins, move, tmp_path):
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    for url in (ours, theirs):
        twins.psql(url, "--command", TEXT_SEARCH)
    expected = dump_of(twins, theirs)
    assert dump_of(twins, move(ours, "theirs", "plain", "--no-owner")) == expected
    assert dump_of(twins, move(move(theirs, "ours"), "theirs", "plain", "--no-owner")) == expected
    for source, target in ((ours, theirs), (theirs, ours)):
        twins.psql(source, "--command", rf"\copy (SELECT query, words FROM notes) TO '{tmp_path}/rows' BINARY")
        twins.psql(target, "--command", "CREATE TABLE copied (query tsquery, words tsvector)")
        twins.psql(target, "--command", rf"\copy copied FROM '{tmp_path}/rows' BINARY")
        assert twins.query(target, "TABLE copied") == twins.query(source, "SELECT query, words FROM notes")
