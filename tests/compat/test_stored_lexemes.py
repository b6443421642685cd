"""A generated column gets this release's stems and accents. The sample is `create_sample`, with 0.3's."""

import pytest

import aurora_engine as au
from tests.compat.copies import WAYS_BACK, brought_back
from tests.compat.releases import FORMAT_15, unpack
from tests.spilling import check_verifies

WORDS = "words tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', body), 'A')) STORED"


def create_sample(db):
    for statement in (
        f"CREATE TABLE notes (id int PRIMARY KEY, body text, {WORDS})",
        "CREATE INDEX by_word ON notes USING gin (words)",
        "CREATE VIEW shown AS SELECT id, words FROM notes",
        f"CREATE TABLE parts (id int PRIMARY KEY, body text, {WORDS}) PARTITION BY RANGE (id)",
        "CREATE TABLE part PARTITION OF parts DEFAULT",
        "INSERT INTO notes VALUES (1, 'He added sugar'), (2, 'An ad')",
        "INSERT INTO parts SELECT id, body FROM notes",
        "CREATE EXTENSION unaccent",
        "CREATE FUNCTION plain(t text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT public.unaccent(t)'",
        "CREATE TABLE streets (name text, bare text GENERATED ALWAYS AS (plain(name)) STORED)",
        "INSERT INTO streets VALUES ('nº 1')",
    ):
        db.sql(statement)


def check_searches(db):
    assert db.sql("SELECT bare FROM streets WHERE bare = plain('nº 1')").to_list() == [("no 1",)]
    for table in ("notes", "shown", "parts"):
        search = f"SELECT id, words::text FROM {table} WHERE words @@ to_tsquery('english', 'adding')"
        assert db.sql(search).to_list() == [(1, "'add':2A 'sugar':3A")]


def test_the_first_open_computes_the_column_again(tmp_path, caplog):
    path = unpack(FORMAT_15, "lexemes", tmp_path)
    for count in (4, 0):
        caplog.clear()
        with au.open(path) as db:
            assert caplog.text.count("computed again") == count
            check_searches(db)
    check_verifies(path)


@pytest.mark.parametrize("way", WAYS_BACK)
def test_old_stems_that_come_back_are_computed_again(tmp_path, way):
    with brought_back(unpack(FORMAT_15, "lexemes", tmp_path), way) as db:
        check_searches(db)


def test_a_new_column_is_left_alone(tmp_path, caplog):
    with au.open(tmp_path / "db") as db:
        create_sample(db)
        db.sql("CREATE TABLE copied (LIKE notes INCLUDING ALL)")
        db.sql(f"ALTER TABLE copied DROP words, ADD {WORDS}")
        db.sql("ALTER TABLE notes RENAME body TO content")
    with au.open(tmp_path / "db") as db:
        check_searches(db)
    assert "computed again" not in caplog.text
