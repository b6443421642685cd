"""A table of clustered vectors, and checks of its searches against NumPy."""

import numpy as np

import aurora_engine as au
from tests.sql.statements import run
from tests.support import eventually

DIMENSIONS = 40
SEARCH = "SELECT id FROM items ORDER BY v <-> $1 LIMIT 10"
INDEXES = {
    "hnsw": "CREATE INDEX near ON items USING hnsw (v vector_l2_ops)",
    "ivfflat": "CREATE INDEX near ON items USING ivfflat (v) WITH (lists = 5)",
}


def points(ids, dimensions=DIMENSIONS):
    centers = np.random.default_rng(0).normal(size=(20, dimensions)) * 3
    return np.array([centers[n % 20] + np.random.default_rng(n + 1).normal(size=dimensions) for n in ids], "float32")


def columns(ids, dimensions=DIMENSIONS):
    return {"id": np.array(ids), "kind": np.array(ids) % 97, "v": points(ids, dimensions)}


def create(db, rows, dimensions=DIMENSIONS):
    run(db, "CREATE EXTENSION vector", f"CREATE TABLE items (id int PRIMARY KEY, kind int, v vector({dimensions}))")
    if rows:
        db.load("items", columns(range(rows), dimensions))


def ids(db, query, *parameters):
    return [row[0] for row in db.sql(query, list(parameters))]


def plan(db, query, *parameters):
    return "\n".join(ids(db, f"EXPLAIN ANALYZE {query}", *parameters))


def wait_until_linked(db, dimensions=DIMENSIONS):
    assert eventually(lambda: "Queued Changes: 0" in plan(db, SEARCH, np.ones(dimensions)), every_s=0.1)


def check_recall(db):
    """Searches give ten existing rows in order, and nearly all of the nearest ones."""
    table, hits = db.sql("SELECT id, v FROM items WHERE v IS NOT NULL").to_numpy(), 0
    for query in points(range(10**6, 10**6 + 10), table["v"].shape[1]):
        distances = dict(zip(table["id"].tolist(), np.linalg.norm(table["v"] - query, axis=1), strict=True))
        found = ids(db, SEARCH, query)
        assert len(set(found)) == 10
        assert min(np.diff([distances[n] for n in found])) > -1e-4
        hits += len(set(found) & set(sorted(distances, key=distances.get)[:10]))
    assert hits >= 90


def verify(path):
    with au.verify(path, tables=["items"]) as report:
        assert report.problems == []
        assert "near" in report.tables["items"].indexes
