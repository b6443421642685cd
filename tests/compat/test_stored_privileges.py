"""MySQL's grants by name, roles and definers, and how the rights of release 0.3 become those."""

import pytest

import aurora_engine as au
from tests.compat.copies import WAYS_BACK, brought_back, closed_copies
from tests.compat.releases import FORMAT_14, FORMAT_15, unpack
from tests.mysql.servers import ask, refusal, serving
from tests.spilling import check_verifies
from tests.sql.schema.test_schema import level


def run(db, user, *statements):
    with db.sql_session(dialect="mysql", user=user) as session:
        for statement in statements:
            session.sql(statement)


def create_old_sample(db):
    """Release 0.3 has run it."""
    users = ["CREATE USER ann, bob, cy", "CREATE ROLE reader", "GRANT CREATE, CREATE ROUTINE ON aurora.* TO ann"]
    run(db, "admin", *users, "CREATE TABLE shared (n int)", "GRANT SELECT ON shared TO reader", "GRANT reader TO bob")
    run(
        db,
        "ann",
        "CREATE TABLE pay (id int AUTO_INCREMENT KEY, n int)",
        "CREATE TRIGGER doubles BEFORE INSERT ON pay FOR EACH ROW SET NEW.n = NEW.n * 2",
        "INSERT INTO pay (n) VALUES (1)",
        "CREATE VIEW total AS SELECT sum(n) AS n FROM pay",
        "CREATE FUNCTION most() RETURNS int RETURN (SELECT max(n) FROM pay)",
        "GRANT INSERT ON pay TO bob",
        "GRANT SELECT ON total TO bob",
        "GRANT EXECUTE ON FUNCTION most TO bob",
    )
    db.sql("CREATE TABLE notes (n int)")
    db.sql("ALTER TABLE notes OWNER TO cy")
    run(db, "cy", "ALTER TABLE notes ADD m int")


def create_sample(db):
    users = ["CREATE USER ann", "CREATE ROLE reader", "GRANT reader TO ann", "GRANT CREATE ON t TO ann"]
    run(db, "admin", *users, "CREATE TABLE t (n int)", "GRANT SELECT ON t TO reader")
    run(db, "admin", "CREATE DEFINER = gone VIEW v AS TABLE t")
    run(db, "admin", "CREATE DEFINER = gone TRIGGER g BEFORE INSERT ON t FOR EACH ROW DO 1")
    db.sql("CREATE EXTENSION pgcrypto")
    db.sql("REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA public FROM PUBLIC")


def errors(server, user, *statements):
    with server.connect(user=user) as connection:
        return [refusal(connection, statement) for statement in statements]


def check_sample(path):
    assert level(path) == 17
    check_verifies(path)
    with au.open(path, create=False) as db, serving(db) as server:
        statements = ["TABLE t", "SET ROLE reader", "TABLE t", "CREATE TABLE u (n int)"]
        assert errors(server, "ann", *statements) == [1142, None, None, 1142]
        assert errors(server, "admin", "TABLE v", "INSERT INTO t VALUES (1)") == [1449, 1449]
        allowed = "SELECT has_function_privilege('ann', 'gen_random_bytes(int)', 'EXECUTE')"
        assert db.sql(allowed).to_list() == [(False,)]


def test_the_stored_sample_opens_whole(tmp_path):
    check_sample(unpack(FORMAT_15, "privileges", tmp_path))


def test_it_survives_a_restart_a_clone_and_a_restore(tmp_path):
    for path in closed_copies(tmp_path, create_sample):
        check_sample(path)


@pytest.fixture
def old(tmp_path):
    return unpack(FORMAT_14, "privileges", tmp_path)


def test_owners_have_maintain_on_what_they_had_granted_and_others_do_not(old):
    may = "SELECT has_table_privilege('{}', '{}', 'MAINTAIN')"
    listed = "SELECT relacl[1]::text FROM pg_class WHERE relname IN ('shared', 'total') AND relacl IS NOT NULL"
    with au.open(old, create=False) as db:
        assert set(db.sql(listed).to_list()) == {("admin=arwdDxtm/admin",)}
        assert db.sql(may.format("bob", "shared")).to_list() == [(False,)]
        db.sql("ALTER TABLE shared OWNER TO cy")
        assert db.sql(may.format("cy", "shared")).to_list() == [(True,)]
        db.sql("REVOKE MAINTAIN ON shared FROM cy")
    with au.open(old, create=False) as db:
        assert db.sql(may.format("cy", "shared")).to_list() == [(False,)]


def test_nobody_is_locked_out(old):
    with au.open(old, create=False) as db, serving(db) as server:
        with server.connect(user="bob") as bob:
            ask(bob, "INSERT INTO pay (n) VALUES (5)")
            assert ask(bob, "SELECT n, most(), current_role() FROM total") == [(12, 10, "`reader`@`%`")]
        assert errors(server, "bob", "TABLE shared", "SHOW CREATE VIEW total", "TABLE pay") == [None, None, 1142]
        statements = [
            "TABLE pay",
            "ALTER TABLE pay ADD m int",
            "GRANT SELECT ON pay TO cy",
            "SHOW CREATE VIEW total",
            "CREATE VIEW more AS TABLE pay",
            "DROP VIEW total",
            "DROP FUNCTION most",
            "DROP TABLE pay",
        ]
        assert errors(server, "ann", *statements) == [None] * len(statements)
        owners = "SELECT tablename, tableowner FROM pg_tables WHERE schemaname = 'public' ORDER BY 1"
        assert db.sql(owners).to_list() == [("notes", "cy"), ("shared", "admin")]
    check_verifies(old)


def test_old_rights_can_be_revoked_and_go_by_name(old):
    with au.open(old, create=False) as db, serving(db) as server:
        run(db, "admin", "RENAME TABLE shared TO closed", "REVOKE ALL PRIVILEGES, GRANT OPTION FROM ann")
        assert errors(server, "ann", "TABLE pay", "DROP TABLE pay", "DROP VIEW total") == [1142] * 3
        assert errors(server, "bob", "TABLE closed", "TABLE total", "SELECT most()") == [1142, 1356, 1370]


@pytest.mark.parametrize("way", WAYS_BACK)
def test_old_rights_that_come_back_are_converted(old, way):
    with brought_back(old, way) as db, serving(db) as server:
        assert errors(server, "bob", "INSERT INTO pay (n) VALUES (5)", "TABLE total", "TABLE pay") == [None, None, 1142]
        assert errors(server, "ann", "TABLE pay") == [None]
        run(db, "admin", "REVOKE ALL PRIVILEGES, GRANT OPTION FROM ann")
        assert errors(server, "ann", "TABLE pay", "DROP TABLE pay") == [1142] * 2


def test_a_writer_can_lock_its_table_and_no_other(old):
    locks = ["LOCK TABLES pay WRITE", "LOCK TABLES shared READ"]
    with au.open(old, create=False) as db, serving(db) as server:
        assert errors(server, "bob", *locks) == [None, 1044]
        with au.open(memory=True) as other, serving(other) as target:
            dump = server.run("mysqldump", "--all-databases", "--routines", "--ignore-table=aurora.notes")
            assert "mysql.user" in dump.stderr
            db.sql("DROP TABLE notes")
            dump = server.run("mysqldump", "--all-databases", "--routines")
            assert dump.stderr + target.run("mysql", input=dump.stdout).stderr == ""
            assert errors(target, "bob", *locks) == [None, 1044]
        run(db, "admin", "REVOKE INSERT ON pay FROM bob", "GRANT SELECT ON pay TO bob")
        assert errors(server, "bob", *locks) == [1044, 1044]


def test_a_grant_on_one_database_does_not_become_a_pattern(old):
    with au.open(old, create=False) as db, serving(db) as server:
        run(db, "admin", "CREATE DATABASE my_app", "CREATE DATABASE myxapp", "CREATE TABLE myxapp.t (n int)")
        # A user who may grant only on the one database makes the form that earlier releases stored.
        run(db, "admin", "CREATE TABLE my_app.t (n int)", r"GRANT ALL ON `my\_app`.* TO ann WITH GRANT OPTION")
        run(db, "ann", "GRANT SELECT ON my_app.* TO cy")
        run(db, "admin", "GRANT DELETE ON my_app.* TO cy")
        assert errors(server, "cy", "TABLE my_app.t", "DELETE FROM my_app.t", "TABLE myxapp.t") == [None, None, 1142]
        run(db, "admin", r"REVOKE SELECT ON `my\_app`.* FROM cy")
        assert errors(server, "cy", "TABLE my_app.t") == [1142]


def test_a_later_owner_is_not_converted(old):
    with au.open(old, create=False) as db:
        db.sql("ALTER TABLE pay OWNER TO cy")
    with au.open(old, create=False) as db:
        assert db.sql("SELECT tableowner FROM pg_tables WHERE tablename = 'pay'").to_list() == [("cy",)]
