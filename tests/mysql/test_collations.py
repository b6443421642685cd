"""Character sets and collations. ``cases/query_collations.sql`` and ``cases/query_character_sets.sql`` have more."""

import random

import mysql.connector
import pytest

import aurora_engine as au
from aurora_engine.replication.mysql_dump import inexact_references
from tests.compat.releases import FORMAT_11, unpack
from tests.mysql import answers
from tests.mysql.servers import ask, needs_mysql, refusal, running_mysql, serving

CHARACTERS = [chr(code) for code in (*range(0xD800), *range(0xE000, 0x10000), *range(0x10000, 0x110000, 211))]


@pytest.fixture(scope="module")
def reference():
    with running_mysql() as server:
        yield server


def compare_in_all_collations(servers, texts: list[str], queries: list[str]) -> None:
    """In a query, ``{}`` stands for the text in a collation."""
    with answers.fresh_session(servers[0]) as ours, answers.fresh_session(servers[1]) as theirs:
        rows = ", ".join(f"({number}, x'{text.encode().hex()}')" for number, text in enumerate(texts))
        for connection in (ours, theirs):
            ask(connection, "CREATE TABLE t (id int PRIMARY KEY, s varchar(100))")
            ask(connection, f"INSERT INTO t VALUES {rows}")
        different = []
        for name, charset, *_ in ask(ours, "SHOW COLLATION"):
            texts = [query.format(f"CONVERT(s USING {charset}) COLLATE `{name}`") for query in queries]
            different += [text for text in texts if ask(ours, text) != ask(theirs, text)]
        assert different == []


RANKS = "SELECT SUM(CRC32(CONCAT(id, ' ', r))) FROM (SELECT id, DENSE_RANK() OVER (ORDER BY {}) r FROM t) d"


@needs_mysql
def test_every_character_has_the_rank_that_it_has_in_mysql(served, reference):
    compare_in_all_collations((served, reference), CHARACTERS, [RANKS])


@needs_mysql
def test_random_texts_sort_and_match_as_in_mysql(served, reference):
    choices = random.Random(1).choices
    letters = "aAäÅsSßeéEiI\u0131chl  \t\u0301\u00a0й王😀"
    texts = [
        "." * (at % 2 * at % 45) + "".join(choices(letters, k=at % 5)) + "-" * (at % 4 // 3 * 40) for at in range(900)
    ]
    pairs = [one + other for one in "acdlnsz" for other in "aehjlsyzž"]
    patterns = ["%a%", "%ss%", "%.ae%", "%e_", "a%", "%i%s%", "%s-%", "% ", "_", "%..a%"]
    matches = ", ".join(f"SUM(id * (c LIKE '{pattern}'))" for pattern in patterns)
    queries = [RANKS, f"SELECT {matches} FROM (SELECT id, {{}} c FROM t) d"]
    compare_in_all_collations((served, reference), texts + pairs, queries)


def test_a_search_finds_a_word_at_every_place_of_a_long_text(served):
    spellings = ["cafe", "CAFÉ", "Çafe", "cÀfe", "caf", "ca fe"]
    texts = ["x" * at + word + "y" * rest for word in spellings for at in range(70) for rest in (0, 50)]
    with served.connect() as connection:
        ask(connection, "CREATE TABLE t (s longtext) COLLATE utf8mb4_unicode_520_ci")
        connection.cursor().executemany("INSERT INTO t VALUES (%s)", [[text] for text in texts])
        for mode in ("off", "force"):
            ask(connection, f"SET aurora_parallel_query = '{mode}'")
            for word in ("cafe", "çàfé"):
                assert ask(connection, f"SELECT COUNT(*) FROM t WHERE s LIKE '%{word}%'") == [(4 * 140,)]


def test_a_connection_in_latin1_converts_text_and_keeps_bytes(served):
    with served.connect(charset="latin1") as latin1, served.connect() as utf8:
        ask(latin1, "CREATE TABLE t (é text, b blob)")
        latin1.query(b"INSERT INTO t VALUES ('\xe9\x80', '\xe9\x81'), (_utf8mb4'\xc5\x82', _binary'\xff')")
        with mysql.connector.connect(**served.address(), charset="latin1", autocommit=True, use_pure=True) as other:
            other.cursor(prepared=True).execute("INSERT INTO t VALUES (?, ?)", ["ü", b"\xfe"])
        assert ask(utf8, "SELECT é, b FROM t") == [("é€", b"\xe9\x81"), ("ł", b"\xff"), ("ü", b"\xfe")]
        assert ask(latin1, "SELECT é FROM t") == [("é€",), ("?",), ("ü",)]


@needs_mysql
def test_the_handshake_chooses_the_collation(served):
    done = served.run("mysql", "--default-character-set=utf8", "-Ne", "SELECT @@collation_connection, 'a' = 'a '")
    assert done.stdout.split() == ["utf8mb3_general_ci", "1"]


def create_sample(db):
    """Made the stored sample, with a release from before feature level 14."""
    for statement in (
        "CREATE TABLE old (k varchar(9) KEY, b varchar(9) BINARY UNIQUE, t text, x blob, KEY (t(2)), KEY (x(2)))"
        " COLLATE utf8mb4_general_ci",
        "CREATE TABLE child (k varchar(9), FOREIGN KEY (k) REFERENCES old (k)) COLLATE utf8mb4_general_ci",
        "INSERT INTO old VALUES ('ann', 'a', 'ßa', 'abc'), ('ann ', 'a ', '', ''), ('maße', NULL, NULL, NULL)",
        "INSERT INTO child VALUES ('ann')",
    ):
        db.sql(statement, dialect="mysql")


@pytest.fixture
def stored(tmp_path):
    with au.open(unpack(FORMAT_11, "mysql_collations", tmp_path)) as db, serving(db) as server:
        yield server


def test_stored_columns_keep_their_meaning_until_they_are_converted(stored):
    with stored.connect() as c:
        ask(c, "CREATE TABLE new (k varchar(9)) COLLATE utf8mb4_unicode_ci SELECT 'ANN' k")
        for change in ("COMMENT 'a'", "ADD n int FIRST", "MODIFY b varchar(20) BINARY"):
            for condition in ("k = 'ANN'", "b = 'a'", "t = 'ssa'", "x = 'abc'", "k IN (SELECT k FROM new)"):
                assert ask(c, f"SELECT k FROM old WHERE {condition}") == [("ann",)]
            assert refusal(c, "INSERT INTO old (k) VALUES ('masse')") == 1062
            assert refusal(c, "DELETE FROM old WHERE k = 'ann'") == 1451
            ask(c, f"ALTER TABLE old {change}")
        convert = "ALTER TABLE {} CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci"
        assert refusal(c, convert.format("old")) == 1062
        ask(c, "DELETE FROM old WHERE k = 'ann '")
        ask(c, convert.format("child"))
        ask(c, convert.format("old"))
        assert [refusal(c, f"INSERT INTO old (k) VALUES ('{k}')") for k in ("masse", "ann ")] == [None, 1062]
        assert refusal(c, "INSERT INTO child VALUES ('ANN ')") is None


def test_a_stored_foreign_key_finds_a_restored_row_in_another_spelling(stored):
    with stored.db.sql_session(dialect="mysql") as session, stored.connect() as connection:
        session.sql("SET foreign_key_checks = 0")
        session.sql("INSERT INTO child VALUES ('MASSE ')")
        assert refusal(connection, "DELETE FROM old WHERE k = 'maße'") == 1451
        (fault,) = inexact_references(session)
        assert "'child_ibfk_1' differently" in fault


def test_a_deferred_check_of_a_stored_child_ignores_an_orphan_in_another_spelling(stored):
    with stored.connect() as connection, stored.db.sql_session() as session:
        ask(connection, "SET foreign_key_checks = 0")
        ask(connection, "UPDATE child SET k = 'de'")
        session.sql("ALTER TABLE child ALTER CONSTRAINT child_ibfk_1 DEFERRABLE INITIALLY DEFERRED")
        for statement in ("BEGIN", "INSERT INTO child VALUES ('DE')", "DELETE FROM child WHERE k = 'DE'", "COMMIT"):
            session.sql(statement)
        assert ask(connection, "TABLE child") == [("de",)]


@pytest.mark.parametrize("action", ["SET NULL", "NO ACTION"])
def test_one_statement_may_respell_a_stored_parent_and_its_child(stored, action):
    with stored.connect() as connection:
        ask(connection, "DELETE FROM old WHERE k <> 'ann'")
        ask(connection, "ALTER TABLE child DROP FOREIGN KEY child_ibfk_1")
        ask(connection, f"ALTER TABLE child ADD FOREIGN KEY (k) REFERENCES old (k) ON UPDATE {action}")
        for first, second, key in (("old", "child", "ANN"), ("child", "old", "ann")):
            stored.db.sql(f"WITH w AS (UPDATE {first} SET k = '{key}') UPDATE {second} SET k = '{key}'")
            assert ask(connection, "TABLE child") == [(key,)]


def test_postgresqls_dialect_can_restore_a_case_sensitive_key(served):
    served.db.sql("CREATE TABLE t (s varchar(9) COLLATE utf8mb4_bin UNIQUE)", dialect="mysql")
    definitions = served.db.sql("SELECT indexdef FROM pg_indexes WHERE tablename = 't'").to_list()
    assert definitions == [("CREATE UNIQUE INDEX s ON public.t USING btree (s)",)]


@pytest.mark.parametrize("collation", ["utf8mb4_bin", "utf8mb4_0900_ai_ci"])
def test_other_interfaces_use_a_key_in_a_collation(served, collation):
    db = served.db
    db.sql(f"CREATE TABLE t (id int PRIMARY KEY, s varchar(9) COLLATE {collation} UNIQUE)", dialect="mysql")
    db.sql("INSERT INTO t VALUES (1, 'a'), (2, 'b')")
    db.sql("INSERT INTO t VALUES (3, 'a') ON CONFLICT (s) DO UPDATE SET id = 4")
    with db.transaction() as txn:
        assert txn.get(db.table("t").index("s"), "a").id == 4
    db.sql("CREATE TABLE c (s text REFERENCES t (s) ON UPDATE CASCADE, other text)")
    db.add_foreign_key("c", "other", parent="t", parent_index="s")
    db.sql("INSERT INTO c VALUES ('a', 'b')")
    with served.connect() as connection:
        ask(connection, "ALTER TABLE t ADD n int FIRST")
        ask(connection, "ALTER TABLE c ADD n int FIRST")
        assert refusal(connection, "INSERT INTO c (s) VALUES ('x')") == 1452
        assert refusal(connection, "DELETE FROM t WHERE s = 'b'") == 1451
        ask(connection, "UPDATE t SET s = 'z' WHERE s = 'a'")
        assert ask(connection, "SELECT s FROM c") == [("z",)]
