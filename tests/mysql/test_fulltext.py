"""FULLTEXT indexes: what the recorded cases in ``query_fulltext.sql`` cannot show."""

from random import Random

import pymysql
import pytest

from tests.mysql.servers import ask

WORDS = ["page", "Pages", "pagé", "log", "disk", "the", "of", "node"]


@pytest.fixture(scope="module")
def connection(served_module):
    random = Random(1)
    rows = ", ".join(f"({key}, 'title{key}', '{' '.join(random.choices(WORDS, k=key % 5))}')" for key in range(300))
    with served_module.connect() as connection:
        ask(
            connection,
            "CREATE TABLE notes (id int PRIMARY KEY, title varchar(20), body text, FULLTEXT words (title, body))",
        )
        ask(connection, f"INSERT INTO notes VALUES {rows}")
        yield connection


def search(random: Random, depth: int) -> str:
    def clause() -> str:
        first, second = random.choices(WORDS, k=2)
        forms = [first, first, f"{first[:2]}*", f'"{first} {second}"', f'"{first} {second}" @3']
        return f"({search(random, depth - 1)})" if depth and random.random() < 0.2 else random.choice(forms)

    return " ".join(random.choice("  ++-<~") + clause() for _ in range(random.randint(1, 3)))


def test_the_index_finds_the_rows_that_a_scan_does(connection):
    for seed in range(100):
        match = f"MATCH (title, body) AGAINST ('{search(Random(seed), 2)}' IN BOOLEAN MODE)"
        scanned = ask(connection, f"SELECT id, NOT {match} FROM notes ORDER BY id")
        found = ask(connection, f"SELECT id FROM notes WHERE {match} ORDER BY id")
        assert list(found) == [(key,) for key, is_missed in scanned if not is_missed], match


@pytest.mark.parametrize("comparison", ["", "> 0"])
def test_a_search_uses_the_index(connection, comparison):
    ask(connection, "SET @text = 'title77'")
    query = f"SELECT id FROM notes WHERE MATCH (body, title) AGAINST (@text) {comparison}"
    assert list(ask(connection, query)) == [(77,)]
    assert "using words" in str(ask(connection, f"EXPLAIN FORMAT=TREE {query}"))


def test_an_uncommitted_document_is_not_found(connection):
    query = "SELECT id FROM notes WHERE MATCH (title, body) AGAINST ('unsaved')"
    ask(connection, "BEGIN")
    ask(connection, "UPDATE notes SET body = 'unsaved' WHERE id = 5")
    assert not ask(connection, query)
    ask(connection, "ROLLBACK")
    assert not ask(connection, query)


@pytest.mark.parametrize("text", ["repeat('(', 100)", "repeat('word ', 20000)"])
def test_a_huge_search_is_refused(connection, text):
    with pytest.raises(pymysql.MySQLError, match="too large"):
        ask(connection, f"SELECT id FROM notes WHERE MATCH (title, body) AGAINST ({text} IN BOOLEAN MODE)")
