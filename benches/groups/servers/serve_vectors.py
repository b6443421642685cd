"""Nearest-neighbor search through `aurora-engine serve` and in pgvector: exact, and with an `hnsw` index."""

from __future__ import annotations

import struct
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np
import psycopg

from benches import report
from benches.measure import in_turns
from benches.peers.servers import FOR_SSD, Postgres18, our_server
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

GROUP = "serve_vectors"
ROWS = 100_000
DIMENSIONS = 384
TOPICS = 100
FACTORS = 32
QUERIES = 500
EXACT_QUERIES = 20
NEAREST = 10
RECALL = 0.95
EF_SEARCH = (12, 15, 20, 25, 30, 40, 50, 65, 80, 100, 130, 160, 200, 300, 500, 1000)
SEARCH = f"SELECT id FROM items ORDER BY embedding <=> $1 LIMIT {NEAREST}".encode()


def embeddings(count: int) -> Any:
    """Return unit vectors in overlapping clusters. Like real embeddings, they vary mostly in a few directions."""
    random = np.random.default_rng(1)
    normal = partial(random.standard_normal, dtype=np.float32)
    factors = normal((TOPICS, FACTORS))[random.integers(TOPICS, size=count)] + normal((count, FACTORS))
    vectors = factors @ normal((FACTORS, DIMENSIONS)) + 2 * normal((count, DIMENSIONS))
    return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


def _binary(vector: Any) -> bytes:
    return struct.pack(">HH", len(vector), 0) + bytes(vector.astype(">f4").data)


class Client:
    """One connection, which sends its queries in the binary form, as pgvector's drivers do."""

    def __init__(self, connection: psycopg.Connection[Any], vectors: Any, queries: Any) -> None:
        self._connection, self._queries = connection, [_binary(query) for query in queries]
        self._truth = [set(np.argpartition(-row, NEAREST)[:NEAREST].tolist()) for row in queries @ vectors.T]
        connection.execute("CREATE EXTENSION vector")
        connection.execute(f"CREATE TABLE items (id int PRIMARY KEY, embedding vector({DIMENSIONS}))".encode())
        with connection.cursor().copy("COPY items FROM STDIN (FORMAT binary)") as copy:
            copy.set_types(["int4", "bytea"])
            for number, vector in enumerate(vectors):
                copy.write_row((number, _binary(vector)))
        connection.execute("VACUUM ANALYZE items")
        connection.pgconn.prepare(b"search", SEARCH)

    def search(self, count: int) -> tuple[float, float]:
        """Return the seconds for each of the first queries, and their recall."""
        run, began = self._connection.pgconn.exec_prepared, time.perf_counter()
        results = [run(b"search", [query], [psycopg.pq.Format.BINARY]) for query in self._queries[:count]]
        elapsed, hits = time.perf_counter() - began, 0
        for result, truth in zip(results, self._truth, strict=False):
            if result.ntuples != NEAREST:
                raise AssertionError(f"a search gave {result.ntuples} rows: {result.error_message.decode()}")
            hits += sum(int(result.get_value(row, 0) or b"") in truth for row in range(NEAREST))
        return elapsed / count, hits / (count * NEAREST)

    def exact_milliseconds(self) -> float:
        """Time searches without an index. Rounding may swap the tenth row with the eleventh."""
        seconds, recall = self.search(EXACT_QUERIES)
        if recall < 0.99:
            raise AssertionError(f"exact searches had a recall of {recall}")
        return seconds * 1e3

    def build_seconds(self) -> float:
        """Build the index with its default options."""
        began = time.perf_counter()
        self._connection.execute("CREATE INDEX ON items USING hnsw (embedding vector_cosine_ops)")
        return time.perf_counter() - began

    def tune(self) -> str:
        """Set the lowest `hnsw.ef_search` that reaches the recall, and describe it."""
        for breadth in EF_SEARCH:
            self._connection.execute(f"SET hnsw.ef_search = {breadth}".encode())
            if (recall := self.search(QUERIES)[1]) >= RECALL:
                return f"{recall:.3f} at ef_search {breadth}"
        raise AssertionError(f"no setting reaches a recall of {RECALL}")

    def query_rate(self) -> float:
        """Return the searches per second."""
        return 1 / self.search(QUERIES)[0]


def run(context: Context) -> Iterator[Row]:
    """Search both servers exactly, build the index once in each, and search again."""
    context.folder.chmod(0o755)
    rows = max(context.scaled(ROWS), 2 * NEAREST)
    vectors, queries = np.split(embeddings(rows + QUERIES), [rows])
    # With its default memory, pgvector would build most of the graph on disk, several times more slowly.
    with (
        our_server(context.folder / "ours") as (our_url, _),
        Postgres18(context.folder, *FOR_SSD, "maintenance_work_mem=1GB") as server,
        psycopg.connect(our_url, autocommit=True) as to_ours,
        psycopg.connect(server.url, autocommit=True) as to_theirs,
    ):
        report.progress(f"loading {rows:,} vectors")
        ours, theirs = Client(to_ours, vectors, queries), Client(to_theirs, vectors, queries)
        what = f"exact nearest {NEAREST} of {rows:,} vectors of {DIMENSIONS} dimensions"
        peer = "pgvector", theirs.exact_milliseconds, Budget("<=", 0.5)
        yield in_turns(GROUP, what, "ms", ours.exact_milliseconds, peer, context.rounds)
        peer = "pgvector", theirs.build_seconds, Budget("<=", 2)
        yield in_turns(GROUP, "build of their hnsw index", "s", ours.build_seconds, peer, 1, warm_up=False)
        note = f"recall {ours.tune()}; pgvector {theirs.tune()}"
        peer = "pgvector", theirs.query_rate, Budget(">=", 0.7)
        what = f"searches of that index at a recall of {RECALL}, one client"
        yield replace(in_turns(GROUP, what, "/s", ours.query_rate, peer, context.rounds), note=note)
