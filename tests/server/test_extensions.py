"""Extensions through drivers and the Python API, for other roles, and in other databases."""

import pytest
from psycopg import errors, pq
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


def test_paths_and_patterns_have_a_binary_form_with_a_version(connection):
    connection.execute("CREATE EXTENSION ltree")
    query, values = b"SELECT $1::ltree, $2::lquery, $3::ltxtquery", ["é.b".encode(), b"a.*", b"a & b"]
    sent = [b"\x01" + value for value in values]
    result = connection.pgconn.exec_params(query, sent, param_formats=[1] * 3, result_format=1)
    assert [result.get_value(0, column) for column in range(3)] == sent
    unversioned = connection.pgconn.exec_params(query, values, param_formats=[1] * 3)
    assert unversioned.status == pq.ExecStatus.FATAL_ERROR


def test_paths_serve_the_python_api_after_a_restart(tmp_path):
    with au.open(tmp_path / "db") as db:
        db.sql("CREATE EXTENSION ltree")
        db.sql("CREATE TABLE t (id int PRIMARY KEY, path ltree CHECK (path ~ 'é@.*'))")
        db.sql("CREATE INDEX t_tree ON t USING gist (path)")
    with au.open(tmp_path / "db") as db:
        with db.transaction() as tx:
            for number in range(500):
                tx.insert(db.table("t"), {"id": number, "path": f"É.n{number // 2}.m{number}"})
        for path, fault in [("É..a", "ltree syntax error"), ("e.a", "t_path_check")]:
            with pytest.raises(au.AuroraError, match=fault), db.transaction() as tx:
                tx.insert(db.table("t"), {"id": -1, "path": path})
        for condition, value in [("<@", "É.n7"), ("~", "É.n7.*"), ("~", "*.m14|m15"), ("@", "n7")]:
            query = f"SELECT path FROM t WHERE path {condition} $1"
            assert db.sql(query, [value]).to_list() == [("É.n7.m14",), ("É.n7.m15",)]
            assert "t_tree" in str(db.sql(f"EXPLAIN {query}", [value]).to_list())
        assert "t_tree" in str(db.sql("EXPLAIN SELECT id FROM t WHERE path @> 'É.n7.m14.x'").to_list())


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


@pytest.mark.parametrize("name", ["ltree", "hstore", "citext", "vector"])
def test_a_database_is_dropped_while_another_uses_the_same_extension(served, connection, name):
    connection.execute("CREATE DATABASE other")
    with served.connect("other") as other:
        for each in (connection, other):
            each.execute(f"CREATE EXTENSION {name}; CREATE DOMAIN d AS {name}; CREATE TABLE t (a {name}, b d)")
    connection.execute("DROP DATABASE other WITH (FORCE)")
    assert connection.execute("SELECT a, b FROM t").fetchall() == []
    with pytest.raises(errors.DependentObjectsStillExist):
        connection.execute(f"DROP EXTENSION {name}")
