"""A mirror gives the source's code no more rights than its owner has there."""

import pytest

from aurora_engine.exceptions import ReplicationStopped
from tests.logical.source import query_of, texts
from tests.logical.test_follow_postgres import assert_mirrors, assert_untouched
from tests.support import eventually

# The function fails if the mirror's superuser runs it, so that the mirror would stop or lack a part.
# An immutable one can read no table when the engine runs it, so only a stable one could do harm.
GUARDED = """
    CREATE FUNCTION lowly(n int) RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN
        IF current_user = 'admin' THEN RAISE 'run as the superuser'; END IF;
        RETURN n;
    END $$;
    CREATE FUNCTION definer(n int) RETURNS int STABLE SECURITY DEFINER LANGUAGE sql AS 'SELECT public.lowly(n)';
    CREATE FUNCTION same(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n; END';
    CREATE DOMAIN small AS int CHECK (lowly(VALUE) < 100);
    CREATE TYPE mood AS ENUM ('sad');
    CREATE TABLE t (
        id int PRIMARY KEY CHECK (lowly(id) > 0), s small DEFAULT lowly(1), feels mood, gone int,
        g int GENERATED ALWAYS AS (same(id)) STORED CHECK (definer(g) > 0)
    );
    CREATE INDEX ON t (same(id), feels);
    CREATE TABLE keyless (n int CHECK (lowly(n) > 0)); ALTER TABLE keyless REPLICA IDENTITY FULL;
    CREATE TABLE p (id int PRIMARY KEY CHECK (lowly(id) > 0)) PARTITION BY LIST (id);
    CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
    INSERT INTO t (id) VALUES (1); INSERT INTO keyless VALUES (1); INSERT INTO p VALUES (1);
    CREATE VIEW v AS SELECT lowly(4) AS four, id FROM t;
    CREATE MATERIALIZED VIEW m AS SELECT lowly(id) AS id, lowly(5) AS five, current_user::text AS who FROM v;
    CREATE INDEX ON m (same(id));
    CREATE POLICY own ON t USING (lowly(6) = 6);
    ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY
"""
LATER = """
    INSERT INTO t (id) VALUES (2); UPDATE keyless SET n = 2;
    ALTER TABLE t ADD later small DEFAULT 7, DROP gone, ADD CHECK (lowly(id) < 50);
    ALTER TYPE mood ADD VALUE 'ok' BEFORE 'sad';
    ALTER DOMAIN small ADD CHECK (lowly(VALUE) > 0);
    CREATE OR REPLACE FUNCTION definer(n int) RETURNS int STABLE SECURITY DEFINER LANGUAGE sql
        AS 'SELECT public.lowly(n) + 0';
    CREATE TABLE u (id int PRIMARY KEY, s small CHECK (definer(s) > 0)); INSERT INTO u VALUES (1, 1)
"""


def test_the_code_of_a_role_runs_as_that_role(source, db):
    role = f"{source.name}_owner"
    source.sql(f"CREATE ROLE {role}; GRANT CREATE ON SCHEMA public TO {role}; SET ROLE {role}; {GUARDED}")
    source.sql(f"REVOKE CREATE ON SCHEMA public FROM {role}")
    db.follow_postgres(source.url)
    source.sql(f"SET ROLE {role}; INSERT INTO t (id) VALUES (9); UPDATE keyless SET n = 9")
    assert_mirrors(source, db)
    source.sql(f"GRANT CREATE ON SCHEMA public TO {role}; SET ROLE {role}; {LATER}")
    assert_mirrors(source, db)
    db.promote()
    assert texts(query_of(db, source.name), "m") == [f"({number},5,{role})" for number in (1, 2, 9)]


def test_tables_that_their_owner_cannot_write_are_refused(source, db):
    role = f"{source.name}_owner"
    source.sql(f"""
        CREATE ROLE {role}; CREATE SCHEMA closed; CREATE TABLE closed.t (id int PRIMARY KEY); CREATE TABLE u (n int);
        ALTER TABLE closed.t OWNER TO {role}; ALTER TABLE u OWNER TO {role};
        ALTER TABLE u REPLICA IDENTITY FULL, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY
    """)
    with pytest.raises(ReplicationStopped, match=r"(?s)cannot use its schema.*from whom it hides rows"):
        db.follow_postgres(source.url)
    assert_untouched(source)


def test_a_role_named_admin_does_not_become_the_superuser(source, db):
    source.sql("CREATE TABLE t (id int PRIMARY KEY); CREATE ROLE admin")
    try:
        with pytest.raises(ReplicationStopped, match="role admin is no superuser"):
            db.follow_postgres(source.url)
        source.sql("DROP ROLE admin")
        db.follow_postgres(source.url)
        source.sql("CREATE ROLE admin; CREATE FUNCTION f() RETURNS int RETURN 1; ALTER FUNCTION f OWNER TO admin")
        eventually(lambda: "role admin is no superuser" in (db.replication().error or ""), every_s=0.1)
        assert query_of(db, source.name)("SELECT 1 FROM pg_proc WHERE proname = 'f'") == []
    finally:
        source.sql("DROP FUNCTION IF EXISTS f; DROP ROLE IF EXISTS admin")
