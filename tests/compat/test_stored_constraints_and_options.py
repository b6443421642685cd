"""What PostgreSQL 16 to 18 have added to tables and roles: its feature levels, and what older data gets."""

import pytest

import aurora_engine as au
from tests.sql.schema.test_schema import level
from tests.sql.statements import run, state

NOT_NULLS = "SELECT conname FROM pg_constraint WHERE contype = 'n' AND conrelid = 't'::regclass ORDER BY 1"


def level_after(path, *statements):
    with au.open(path) as db:
        run(db, "CREATE TABLE t (id serial PRIMARY KEY, n int)", "CREATE ROLE a", "CREATE ROLE b", *statements)
    return level(path)


def test_names_and_plain_grants_need_no_higher_level(tmp_path):
    statements = ["ALTER TABLE t ADD CONSTRAINT given NOT NULL n", "ALTER TABLE t RENAME id TO k"]
    statements += ["GRANT ALL ON t TO a", "GRANT a TO b WITH ADMIN TRUE, INHERIT TRUE"]
    assert level_after(tmp_path / "new", *statements) == level_after(tmp_path / "plain") < 17
    with au.open(tmp_path / "new") as db:
        assert run(db, NOT_NULLS) == [("given",), ("t_id_not_null",)]
        assert run(db, "SELECT has_table_privilege('b', 't', 'MAINTAIN')") == [(True,)]


@pytest.mark.parametrize(
    ("statement", "holds"),
    [
        ("GRANT a TO b WITH SET FALSE", "NOT pg_has_role('b', 'a', 'SET')"),
        ("GRANT a TO b WITH INHERIT FALSE", "NOT pg_has_role('b', 'a', 'USAGE')"),
        ("GRANT pg_maintain TO b", "has_table_privilege('b', 't', 'MAINTAIN')"),
        (
            "ALTER TABLE t ADD v int GENERATED ALWAYS AS (n)",
            "EXISTS (SELECT FROM pg_attribute WHERE attgenerated = 'v')",
        ),
    ],
)
def test_what_an_earlier_release_would_misread_raises_the_level(tmp_path, statement, holds):
    assert level_after(tmp_path, statement) == 17
    with au.open(tmp_path) as db:
        assert run(db, f"SELECT {holds}") == [(True,)]


def test_a_slot_raises_the_level_and_a_message_without_one_does_not(tmp_path):
    assert level_after(tmp_path / "message", "SELECT pg_logical_emit_message(true, 'a', 'b')::text") < 17
    assert level_after(tmp_path / "slot", "SELECT pg_create_logical_replication_slot('a', 'pgoutput')::text") == 17


def test_the_python_api_sees_virtual_columns_and_its_tables_have_named_constraints():
    with au.open(memory=True) as db:
        run(db, "CREATE TABLE t (id int PRIMARY KEY, n int, v int GENERATED ALWAYS AS (n * 2))")
        with db.transaction() as tx:
            tx.insert("t", {"id": 1, "n": 4})
            assert tx.get("t", 1).v == 8
        db.set_not_null("t", "n")
        assert run(db, NOT_NULLS) == [("t_id_not_null",), ("t_n_not_null",)]


def test_a_grant_in_mysqls_dialect_has_a_grantor_that_can_revoke_it():
    with au.open(memory=True) as db:
        run(db, "CREATE ROLE a", "CREATE ROLE b", "CREATE USER root SUPERUSER")
        with db.sql_session(dialect="mysql", user="root") as session:
            session.sql("GRANT a TO b")
        assert run(db, "SELECT grantor::regrole::text FROM pg_auth_members WHERE member = 'b'::regrole") == [("admin",)]
        assert run(db, "REVOKE a FROM b", "SELECT pg_has_role('b', 'a', 'MEMBER')") == [(False,)]


def test_mysqls_dialect_cannot_activate_a_role_that_an_account_only_administers():
    with au.open(memory=True) as db:
        run(db, "CREATE TABLE t (n int)", "CREATE USER boss CREATEROLE")
        with db.sql_session(user="boss") as session:
            session.sql("CREATE ROLE reader")
        run(db, "GRANT SELECT ON t TO reader")
        with db.sql_session(dialect="mysql", user="boss") as session:
            session.sql("SET ROLE ALL")
            assert state(session, "SELECT * FROM aurora.t") == "42501"
