"""Extensions through drivers and the Python API, for other roles, and in other databases."""

import pytest
from psycopg import errors
from psycopg.types import TypeInfo
from psycopg.types.hstore import register_hstore

import aurora_engine as au


@pytest.mark.parametrize("binary", [False, True])
def test_psycopg_finds_hstore_and_exchanges_its_values(connection, binary):
    assert TypeInfo.fetch(connection, "hstore") is None
    connection.execute("CREATE EXTENSION hstore")
    register_hstore(TypeInfo.fetch(connection, "hstore"), connection)
    value = {"é": '"\\', "": None}
    assert connection.execute("SELECT %b" if binary else "SELECT %t", [value], binary=binary).fetchone() == (value,)


def test_invalid_hstore_text_is_a_syntax_error(connection):
    connection.autocommit = True
    connection.execute("CREATE EXTENSION hstore")
    for text in ["a", "a=>", "a=>1 b=>2", '"a=>1']:
        with pytest.raises(errors.SyntaxError):
            connection.execute("SELECT %s::hstore", [text])


def test_defaults_and_checks_serve_the_python_api_after_a_restart(tmp_path):
    with au.open(tmp_path / "db") as db:
        db.sql('CREATE EXTENSION "uuid-ossp"')
        db.sql("CREATE EXTENSION hstore")
        db.sql("CREATE TABLE t (id uuid DEFAULT public.uuid_generate_v4(), tags hstore CHECK (exist(tags, 'a')))")
    with au.open(tmp_path / "db") as db:
        with db.transaction() as tx:
            tx.insert(db.table("t"), {"tags": "a=>1"})
        with pytest.raises(au.AuroraError, match="t_tags_check"), db.transaction() as tx:
            tx.insert(db.table("t"), {"tags": "b=>1"})
        assert db.sql("SELECT id FROM t WHERE id <> uuid_nil()").to_list()[0][0].version == 4


def test_an_extension_belongs_to_one_database_and_one_owner():
    with au.open(memory=True) as db:
        for statement in ["CREATE ROLE app LOGIN", "CREATE DATABASE own OWNER app", "CREATE EXTENSION unaccent"]:
            db.sql(statement)
        with db.sql_session(user="app") as guest:
            guest.sql("CREATE EXTENSION IF NOT EXISTS unaccent")
            assert guest.sql("SELECT unaccent('é')").to_list() == [("e",)]
            for statement in ["CREATE EXTENSION hstore", "DROP EXTENSION unaccent"]:
                with pytest.raises(au.SqlError) as caught:
                    guest.sql(statement)
                assert caught.value.sqlstate == "42501"
        with db.sql_session(user="app", database="own") as owner:
            with pytest.raises(au.SqlError, match='run CREATE EXTENSION "unaccent"'):
                owner.sql("SELECT unaccent('é')")
            owner.sql("CREATE EXTENSION unaccent")
            owner.sql("DROP EXTENSION unaccent")
