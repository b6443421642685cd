"""Temporary tables, generated columns and indexes, beyond what the cases of one session show."""

from tests.mysql.servers import ask, refusal
from tests.support import eventually


def test_a_temporary_table_belongs_to_its_session(served):
    def count():
        return served.db.sql("select count(*) from pg_class where relname = 't'").to_list()[0][0]

    with served.connect() as one, served.connect() as other:
        ask(one, "CREATE TEMPORARY TABLE t SELECT 1 a")
        assert refusal(other, "TABLE t") == 1146
        ask(other, "CREATE TEMPORARY TABLE t SELECT 2 a")
        for statement in (
            "CREATE DATABASE d",
            "USE d",
            "CREATE TEMPORARY TABLE t SELECT 3 a",
            "ALTER TABLE t ADD KEY (a)",
        ):
            ask(one, statement)
        assert ask(one, "SELECT * FROM aurora.t x, t y") + ask(other, "TABLE t") == [(1, 3), (2,)]
        assert count() == 2
        assert [row[0] for row in ask(one, "DESCRIBE t")] == ["a"]
    eventually(lambda: count() == 0)


def test_a_temporary_table_needs_only_its_own_privilege(served):
    with served.connect() as admin:
        for statement in ("CREATE DATABASE d", "CREATE USER u", "GRANT SELECT ON d.* TO u"):
            ask(admin, statement)
        with served.connect("d", user="u") as user:
            assert refusal(user, "CREATE TEMPORARY TABLE t (a int)") == 1044
            ask(admin, "GRANT CREATE TEMPORARY TABLES ON d.* TO u")
            for statement in ("CREATE TEMPORARY TABLE t (a int)", "INSERT INTO t VALUES (1)", "DROP TABLE t"):
                assert refusal(user, statement) is None


def test_a_temporary_table_leaves_the_snapshot_of_its_transaction_alone(served):
    with served.connect() as one, served.connect() as other:
        for statement in ("CREATE TABLE t (a int)", "BEGIN", "TABLE t"):
            ask(one, statement)
        ask(other, "INSERT INTO t VALUES (1)")
        ask(one, "CREATE TEMPORARY TABLE u SELECT 2 a")
        assert ask(one, "TABLE u") + ask(one, "TABLE t") == [(2,)]


def test_other_interfaces_compute_generated_columns_and_follow_collations(served):
    db = served.db
    db.sql("CREATE TABLE p (k varchar(9) PRIMARY KEY, r text AS (REVERSE(k)) INVISIBLE)", dialect="mysql")
    db.sql("CREATE TABLE c (k varchar(9), FOREIGN KEY (k) REFERENCES p (k))", dialect="mysql")
    db.insert_many("p", [{"k": "ab"}])
    db.sql("insert into c values ('AB')")
    assert db.sql("select * from p").to_list() == [("ab", "ba")]
    definitions = db.sql("select pg_get_constraintdef(oid) from pg_constraint where contype = 'f'")
    assert definitions.to_list() == [("FOREIGN KEY (k) REFERENCES p(k)",)]


def test_queries_use_an_index_unless_it_is_invisible(served):
    conditions = {
        "on_s": "s LIKE 'ab%'",
        "on_t": "t = 'ab'",
        "on_b": "b = 'abcd'",
        "on_e": "REVERSE(s) = 'a'",
        "on_c": "c LIKE 'ab%'",
    }
    with served.connect() as connection:
        ask(
            connection,
            "CREATE TABLE t (s varchar(9), t text, b blob, c varchar(9) BINARY, KEY on_s (s), KEY on_t (t(3)),"
            " KEY on_b (b(3)), KEY on_e ((REVERSE(s))), KEY on_c (c)) CHARSET latin1",
        )
        connection.cursor().executemany("INSERT INTO t VALUES (%s, %s, %s, %s)", [[n] * 4 for n in range(2000)])
        for name, condition in conditions.items():
            assert name in str(ask(connection, f"EXPLAIN FORMAT=TREE SELECT * FROM t WHERE {condition}"))
            ask(connection, f"ALTER TABLE t ALTER INDEX {name} INVISIBLE")
            assert name not in str(ask(connection, f"EXPLAIN FORMAT=TREE SELECT * FROM t WHERE {condition}"))


def test_every_interface_computes_a_default(served):
    with served.connect() as connection:
        ask(
            connection,
            "CREATE TABLE t (id int PRIMARY KEY, s char(40) DEFAULT (concat('a''', hex(uuid_to_bin(uuid())))))",
        )
        ask(connection, "INSERT INTO t (id) VALUES (1), (2)")
        served.db.sql("INSERT INTO t (id) VALUES (3)")
        served.db.insert_many("t", [{"id": 4}])
        assert ask(connection, "SELECT count(DISTINCT s), min(length(s)) FROM t") == [(4, 34)]


def test_a_key_on_a_wide_decimal_orders_numbers(served):
    with served.connect() as connection:
        ask(connection, "CREATE TABLE t (k decimal(65, 30) PRIMARY KEY)")
        ask(connection, "INSERT INTO t VALUES (10), (9), (-1), (-20)")
        assert refusal(connection, "INSERT INTO t VALUES (9.0)") == 1062
        assert ask(connection, "SELECT k FROM t WHERE k > -5 ORDER BY k") == [(-1,), (9,), (10,)]


def test_a_view_stores_pipes_as_calls(served):
    with served.connect() as connection:
        ask(connection, "SET sql_mode = 'PIPES_AS_CONCAT'")
        ask(connection, "CREATE VIEW v AS SELECT'é'||(1||2)||upper('a' || 'b'), 30 - 1 || 2 AS n")
        assert ask(connection, "TABLE v") == [("é12AB", 18)]
        assert "|||" not in ask(connection, "SHOW CREATE VIEW v")[0][1]


def test_a_check_of_postgresqls_dialect_is_not_shown_under_its_name(served):
    served.db.sql("CREATE TABLE t (n int CONSTRAINT positive CHECK (n > 0))")
    with served.connect() as connection:
        assert "`positive`" not in ask(connection, "SHOW CREATE TABLE t")[0][1]
