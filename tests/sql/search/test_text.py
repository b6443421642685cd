"""Text search: its plans, its limits, and the writers that have no SQL session."""

import polars as pl
import pyarrow as pa
import pytest

import aurora_engine as au
from tests.sql.statements import run, state

SCHEMA = [
    "CREATE EXTENSION pg_trgm",
    "CREATE EXTENSION unaccent",
    "CREATE TEXT SEARCH CONFIGURATION plain (COPY = english)",
    "ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR word WITH unaccent, english_stem",
    "CREATE TABLE notes (id int PRIMARY KEY, title varchar(80), words tsvector)",
    "INSERT INTO notes SELECT i, 'note ' || i, to_tsvector('note ' || i) FROM generate_series(1, 1000) i",
    "CREATE INDEX by_words ON notes USING gist (words)",
    "CREATE INDEX by_english ON notes USING gin (to_tsvector('english'::regconfig, coalesce(title, '')))",
    "CREATE INDEX by_plain ON notes USING gin (to_tsvector('plain', title))",
    "CREATE INDEX by_trigrams ON notes USING gin (title gin_trgm_ops)",
    "CREATE INDEX by_upper ON notes USING gist (upper(title) gist_trgm_ops)",
]


@pytest.fixture(scope="module")
def db(tmp_path_factory):
    """The row 0 is written with the Python API, after the cluster was opened again."""
    path = tmp_path_factory.mktemp("text") / "db"
    with au.open(path) as db:
        run(db, *SCHEMA)
    with au.open(path) as db:
        with db.transaction() as txn:
            txn.insert("notes", {"id": 0, "title": "Closed Cafés", "words": "zebra:2 close:1"})
        yield db


@pytest.mark.parametrize(
    ("condition", "argument", "index"),
    [
        ("words @@ phraseto_tsquery($1)", "closing zebras", "by_words"),
        ("words @@ to_tsquery($1::regconfig, 'zeb:* & !note')", "simple", "by_words"),
        ("to_tsvector('english', coalesce(title, '')) @@ plainto_tsquery('english', $1)", "CAFÉ", "by_english"),
        ("to_tsvector('public.plain', title) @@ to_tsquery('plain', $1)", "cafe", "by_plain"),
        ("title ILIKE '%' || $1 || '%'", "AFÉ", "by_trigrams"),
        ("title ~* $1", "(open|clos)ed.*s$", "by_trigrams"),
        ("title % $1", "closet cafe", "by_trigrams"),
        ("$1 <% title", "closet", "by_trigrams"),
        ("upper(title::text) LIKE upper($1)", "%osed%", "by_upper"),
    ],
)
def test_a_search_uses_its_index(db, condition, argument, index):
    query = f"SELECT id FROM notes WHERE {condition}"
    assert db.sql(query, [argument]).to_list() == [(0,)]
    assert f"using {index}" in str(db.sql(f"EXPLAIN {query}", [argument]).to_list())


def test_an_index_follows_its_configuration():
    query = "SELECT count(*) FROM notes WHERE to_tsvector('plain', title) @@ '77'"
    with au.open(memory=True) as db:
        run(db, *SCHEMA)
        assert db.sql(query).to_list() == [(1,)]
        db.sql("ALTER TEXT SEARCH CONFIGURATION plain DROP MAPPING FOR uint")
        assert db.sql(query).to_list() == [(0,)]
        assert "using by_plain" in str(db.sql(f"EXPLAIN {query}").to_list())


def test_long_and_deep_queries_work(db):
    for query in ("x | " * 10_000 + "zebra", "!!" * 10_000 + "zebra", "(zebra <0> " * 5000 + "zebra" + ")" * 5000):
        found = db.sql(
            "SELECT ts_rank_cd(words, q) > 0 FROM notes, CAST($1 AS tsquery) q"
            " WHERE id = 0 AND words @@ q::text::tsquery",
            [query],
        )
        assert found.to_list() == [(True,)]


@pytest.mark.parametrize(
    "expression",
    [
        "plainto_tsquery(repeat('x ', 40000))",
        "repeat('(', 70000)::tsquery",
        "querytree(plainto_tsquery(repeat('x ', 600)))",
        "similarity(repeat('x', 17000000), 'x')",
    ],
)
def test_a_huge_input_is_refused(db, expression):
    assert state(db, f"SELECT {expression}") == "54000"


@pytest.mark.parametrize(
    "expression",
    [
        "to_tsvector(repeat('x_', 2000000))",
        "to_tsvector(repeat('<!--', 2000000))",
        "ts_headline(repeat('x ', 300000), 'x & y'::tsquery, 'MaxFragments=100000')",
        "word_similarity('abc', repeat('abc ', 300000))",
    ],
)
def test_a_timeout_stops_quadratic_work(db, expression):
    with db.sql_session() as session:
        session.sql("SET statement_timeout = 100")
        assert state(session, f"SELECT {expression}") == "57014"


def test_ts_stat_has_the_privileges_of_its_caller(db):
    with db.sql_session() as session:
        run(session, "CREATE ROLE guest", "SET ROLE guest")
        assert state(session, "SELECT * FROM ts_stat('SELECT words FROM notes')") == "42501"


def test_the_operators_of_trigrams_need_their_extension():
    with au.open(memory=True) as db:
        assert state(db, "SELECT 'a'::text % 'b'") == "42883"
        run(
            db,
            "CREATE FUNCTION both_of(a text, b text) RETURNS text RETURN a || b",
            "CREATE OPERATOR % (LEFTARG = text, RIGHTARG = text, FUNCTION = both_of)",
        )
        assert db.sql("SELECT 'a'::text % 'b'").to_list() == [("ab",)]


@pytest.mark.parametrize("way", ["insert", "update", "rows", "arrow", "polars", "csv"])
def test_the_python_api_sorts_and_validates_lexemes(tmp_path, way):
    def write(key, text):
        row = {"id": key, "words": text}
        if way in ("insert", "update"):
            with db.transaction() as txn:
                txn.insert("t", row if way == "insert" else {"id": key, "words": None})
                if way == "update":
                    txn.update("t", key, words=text)
        else:
            (csv := tmp_path / "t.csv").write_text(f'id,words\n{key},"{text}"\n')
            sources = {"rows": [row], "arrow": pa.Table.from_pylist([row]), "polars": pl.DataFrame([row]), "csv": csv}
            db.load("t", sources[way])

    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, words tsvector)")
        write(1, "'cat':3,1 'dog':4 'car':2A")
        with pytest.raises(au.AuroraError, match="syntax error in tsvector"):
            write(2, "'cat")
        found = db.sql("SELECT words FROM t WHERE words @@ 'ca:*A'").to_list()
        assert found == [("'car':2A 'cat':1,3 'dog':4",)]
