"""The plans of nearest-neighbor searches, and their rows against a plain sort."""

import pytest

import aurora_engine as au
from tests.sql.search.vectors import INDEXES, SEARCH, create, ids, plan, points
from tests.sql.statements import run

QUERY = points([10**6])[0]
FILTERS = [
    "true",
    "kind < 50",
    "kind = 3",
    "id % 500 = 7",
    "md5(id::text) LIKE '00%'",
    "id % 20 = 9",
    "v <-> $1 > 9",
    "id < 0",
]


@pytest.fixture(scope="module", params=["exact", *INDEXES])
def method(request):
    return request.param


@pytest.fixture(scope="module")
def db(method):
    with au.open(memory=True) as db:
        create(db, 3000)
        run(
            db,
            "UPDATE items SET v = CASE WHEN id > 7 THEN v - v END WHERE id IN (7, 507)",
            "UPDATE items SET v = (SELECT v FROM items WHERE id = 11) WHERE id % 20 = 11",
            "CREATE TABLE kinds (kind int PRIMARY KEY, name text)",
            "INSERT INTO kinds SELECT n, 'kind ' || n % 2 FROM generate_series(0, 96) n",
            INDEXES.get(method, "SELECT"),
        )
        yield db


def compare(db, method, query, vector=QUERY):
    """The query's first column is a distance."""
    with db.sql_session() as plain:
        plain.sql("SET aurora_access_paths = off")
        expected = plain.sql(query, [vector]).to_text()
    found = db.sql(query, [vector]).to_text()
    if method == "exact":
        assert found == expected
    assert len(set(found)) == len(expected)
    distances = [float(row[0]) for row in found if row[0] not in (None, "NaN")]
    assert distances == sorted(distances)
    assert sum(row[0] in {it[0] for it in expected} for row in found) >= 0.8 * len(expected)


@pytest.mark.parametrize("condition", FILTERS)
def test_a_filter_leaves_enough_rows(db, method, condition):
    compare(db, method, f"SELECT v <-> $1, id FROM items WHERE {condition} ORDER BY 1, id LIMIT 10")


@pytest.mark.parametrize("limit", ["1", "140", "10 OFFSET 60", "5000"])
def test_a_limit_may_exceed_the_search_settings(db, method, limit):
    compare(db, method, f"SELECT v <-> $1, id FROM items ORDER BY 1, id LIMIT {limit}")


def test_many_equal_vectors_do_not_hide_the_others(db, method):
    for limit in (10, 160):
        compare(db, method, f"SELECT v <-> $1, id FROM items ORDER BY 1, id LIMIT {limit}", points([11])[0])


@pytest.mark.parametrize("distance", ["v <=> $1", "v <#> $1", "v <+> $1", "l2_distance(v, $1::vector)"])
def test_other_distances_are_exact(db, distance):
    for condition in ("true", "id % 500 = 7"):
        compare(db, "exact", f"SELECT {distance}, id FROM items WHERE {condition} ORDER BY 1, id LIMIT 10")


def test_a_join_reads_on_until_it_has_its_rows(db, method):
    for condition in ("name = 'kind 1'", "md5(name || id) LIKE '0%'"):
        compare(
            db,
            method,
            f"SELECT v <-> $1, id FROM items JOIN kinds USING (kind) WHERE {condition} ORDER BY 1, id LIMIT 5",
        )


@pytest.mark.parametrize("join", ["CROSS JOIN q", "JOIN q ON v <-> w > 9", "LEFT JOIN q ON id % 20 = 9"])
def test_the_vector_may_come_from_a_joined_constant(db, method, join):
    query = f"WITH q AS (SELECT $1::vector AS w) SELECT v <-> w, id FROM items {join} ORDER BY 1, id LIMIT 10"
    compare(db, method, query)


@pytest.mark.parametrize(
    "query",
    [
        SEARCH,
        "SELECT 1 - (v <-> $1) FROM items WHERE kind < 50 ORDER BY $1::vector <-> v LIMIT 3",
        "SELECT name, v <-> $1 AS d FROM items JOIN kinds USING (kind) WHERE name = 'kind 1' ORDER BY d LIMIT 3",
        "SELECT id FROM items ORDER BY v <-> (SELECT $1::vector) LIMIT 3",
        "WITH q AS (SELECT $1::vector AS w) SELECT id, v <-> w FROM items, q WHERE kind < 90 ORDER BY 2 LIMIT 3",
        "SELECT * FROM (VALUES ($1::vector), (NULL)) q(w), LATERAL (SELECT id FROM items ORDER BY v <-> w LIMIT 3) n",
        "SELECT id, rank() OVER (ORDER BY v <-> $1) FROM items ORDER BY v <-> $1 LIMIT 3",
    ],
)
def test_the_usual_forms_use_the_index_or_the_storage_nodes(db, method, query):
    expected = "Parallel query: search for the nearest rows" if method == "exact" else "Index Scan using near"
    text = plan(db, query, QUERY)
    assert "Order By: " in text
    assert expected in text or "LATERAL" in query


def test_a_session_can_ask_for_exact_searches(db):
    with db.sql_session() as session:
        session.sql("SET enable_indexscan = off")
        assert "Storage Node" in plan(session, SEARCH, QUERY)
        assert ids(session, SEARCH, QUERY) == ids(db, "SELECT id FROM items ORDER BY v <-> $1", QUERY)[:10]


def test_a_query_with_other_dimensions_is_refused(db):
    with pytest.raises(au.AuroraError, match="different vector dimensions 40 and 2"):
        ids(db, SEARCH, "[1,2]")


def test_a_join_may_remove_the_vectors_of_other_dimensions():
    with au.open(memory=True) as db:
        run(
            db,
            "CREATE EXTENSION vector",
            "CREATE TABLE models (size int PRIMARY KEY, is_used bool)",
            "INSERT INTO models SELECT n, n <> 3 FROM generate_series(2, 300) n",
            "CREATE TABLE items (id int PRIMARY KEY, size int, v vector)",
            "INSERT INTO items SELECT n, n % 2 + 2, array_fill(n, ARRAY[n % 2 + 2]) FROM generate_series(1, 5000) n",
        )
        for rows in "JOIN models USING (size) WHERE is_used", "WHERE size IN (SELECT size FROM models WHERE is_used)":
            assert ids(db, f"SELECT id FROM items {rows} ORDER BY v <-> '[1,1]' LIMIT 1") == [2]
