"""GIN indexes through `aurora-engine serve` and in PostgreSQL: builds, searches of a million rows, and inserts."""

from __future__ import annotations

import itertools
import json
import time
from functools import partial
from random import Random
from typing import TYPE_CHECKING

import psycopg

from benches import report
from benches.measure import in_turns
from benches.peers.servers import FOR_SSD, Single, our_server, transaction_rate
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context

GROUP = "serve_search"
ROWS = 1_000_000
VOCABULARY = 30_000
QUERIES = 50
CLIENTS = 8
BATCH_ROWS = 1000

SCHEMA = """
CREATE EXTENSION pg_trgm;
CREATE TABLE products (
  id int PRIMARY KEY, name text, attributes jsonb, tags text[], description text,
  words tsvector GENERATED ALWAYS AS (to_tsvector('english', description)) STORED);
CREATE TABLE events (id bigserial PRIMARY KEY, attributes jsonb);
CREATE INDEX ON events USING gin (attributes);
CREATE TABLE notes (id bigserial PRIMARY KEY, description text);
CREATE INDEX ON notes USING gin (to_tsvector('english', description));
"""
INDEXES = {"jsonb": "attributes jsonb_path_ops", "array": "tags", "text": "words", "trigram": "name gin_trgm_ops"}
INSERTS = {
    "jsonb": "INSERT INTO events (attributes) SELECT attributes FROM products",
    "text": "INSERT INTO notes (description) SELECT description FROM products",
}


class Catalog:
    """Generates products whose words follow Zipf's law, as those of a language do."""

    def __init__(self) -> None:
        self._random = Random(1)
        syllables = [a + b + c for a in "bcdfghklmnprstvw" for b in "aeiou" for c in ("", "", "l", "n", "r", "st")]
        self._words = ["".join(self._random.choices(syllables, k=2 + rank % 2)) for rank in range(VOCABULARY)]
        self._weights = list(itertools.accumulate(1 / (rank + 20) for rank in range(VOCABULARY)))

    def words(self, count: int) -> list[str]:
        """Return random words."""
        return self._random.choices(self._words, cum_weights=self._weights, k=count)

    def name(self) -> str:
        """Return a product's name."""
        return " ".join(self.words(2))

    def attributes(self, *names: str) -> str:
        """Return a product's attributes as JSON: all, or those named."""
        pick = self._random.randrange
        every = {
            "brand": self._words[pick(2000)],
            "color": self._words[pick(16)],
            "size": {"width": pick(100)},
            "in_stock": pick(4) > 0,
        }
        return json.dumps({name: every[name] for name in names or every})

    def line(self, number: int) -> str:
        """Return a product as a line for COPY."""
        return (
            f"{number}\t{self.name()}\t{self.attributes()}\t{{{','.join(self.words(3))}}}\t{' '.join(self.words(10))}\n"
        )


Searches = dict[str, tuple[str, "Callable[[Catalog], str]"]]
SCANS: Searches = {
    "jsonb ->> without an index": (
        "SELECT id, name FROM products WHERE attributes ->> 'brand' = %s",
        lambda catalog: catalog.words(1)[0],
    ),
    "jsonb @> without an index": (
        "SELECT count(*) FROM products WHERE attributes @> %s::jsonb",
        lambda catalog: catalog.attributes("size", "in_stock"),
    ),
}
SEARCHES: Searches = {
    "jsonb @>, the rows with one value": (
        "SELECT id, name FROM products WHERE attributes @> %s::jsonb",
        lambda catalog: catalog.attributes("brand"),
    ),
    "jsonb @>, a count of three common values": (
        "SELECT count(*) FROM products WHERE attributes @> %s::jsonb",
        lambda catalog: catalog.attributes("color", "size", "in_stock"),
    ),
    "array @>, the newest 20 rows": (
        "SELECT id, name FROM products WHERE tags @> ARRAY[%s::text] ORDER BY id DESC LIMIT 20",
        lambda catalog: catalog.words(1)[0],
    ),
    "text search for two words": (
        "SELECT id, name FROM products WHERE words @@ plainto_tsquery('english', %s)",
        Catalog.name,
    ),
    "text search for one word, the best 10 by rank": (
        "SELECT id FROM products, to_tsquery('english', %s) q WHERE words @@ q "
        "ORDER BY ts_rank(words, q) DESC, id LIMIT 10",
        lambda catalog: catalog.words(1)[0],
    ),
    "trigram ILIKE with a leading wildcard": (
        "SELECT id, name FROM products WHERE name ILIKE %s",
        lambda catalog: f"%{catalog.words(1)[0]}%",
    ),
    "trigram similarity": ("SELECT count(*) FROM products WHERE name %% %s", Catalog.name),
}


def load(urls: tuple[str, ...], rows: int) -> None:
    """Give the servers the same products."""
    catalog = Catalog()
    data = "".join(map(catalog.line, range(rows)))
    for url in urls:
        with psycopg.connect(url, autocommit=True) as connection:
            connection.execute(SCHEMA)
            with connection.cursor().copy("COPY products (id, name, attributes, tags, description) FROM STDIN") as copy:
                copy.write(data)
            connection.execute("VACUUM ANALYZE products")


def _build_seconds(url: str, column: str) -> float:
    with psycopg.connect(url, autocommit=True) as connection:
        began = time.perf_counter()
        connection.execute(f"CREATE INDEX ON products USING gin ({column})".encode())
        return time.perf_counter() - began


def _search_milliseconds(url: str, query: str, arguments: list[str], answers: set[int]) -> float:
    elapsed, found = 0.0, []
    with psycopg.connect(url, autocommit=True, prepare_threshold=None) as connection:
        for argument in arguments:
            began = time.perf_counter()
            cursor = connection.execute(query.encode(), [argument])
            elapsed += time.perf_counter() - began
            found.append(tuple(sorted(cursor.fetchall())))
    answers.add(hash(tuple(found)))
    if len(answers) > 1:
        raise AssertionError(f"the answers to {query} differ")
    return elapsed / len(arguments) * 1e3


def searches(context: Context, urls: tuple[str, str], timed: Searches, count: int) -> Iterator[Row]:
    """Time each search with the same arguments on both servers."""
    catalog = Catalog()
    for what, (query, argument) in timed.items():
        arguments = [argument(catalog) for _ in range(count)]
        answers: set[int] = set()
        ours, theirs = (partial(_search_milliseconds, url, query, arguments, answers) for url in urls)
        yield in_turns(GROUP, what, "ms", ours, ("PostgreSQL", theirs, Budget("<=", 1.5)), context.rounds)


def inserts(context: Context, urls: tuple[str, str]) -> Iterator[Row]:
    """Copy random products into tables with one GIN index each, singly and in batches."""
    script = context.folder / "insert.sql"

    def row_rate(url: str, rows: int, clients: int) -> float:
        return rows * transaction_rate(url, context.server_seconds, clients, f"--file={script}")

    for (kind, insert), (rows, clients) in itertools.product(INSERTS.items(), [(BATCH_ROWS, 1), (1, CLIENTS)]):
        last = max(context.scaled(ROWS) - rows, 0)
        chosen = f"id >= :id AND id < :id + {rows}" if rows > 1 else "id = :id"
        script.write_text(f"\\set id random(0, {last})\n{insert} WHERE {chosen};\n")
        ours, theirs = (partial(row_rate, url, rows, clients) for url in urls)
        how = f"{rows:,} a statement" if rows > 1 else f"singly by {clients} clients"
        peer = "PostgreSQL", theirs, Budget(">=", 0.6)
        yield in_turns(
            GROUP, f"rows inserted with a {kind} index, {how}", "/s", ours, peer, context.rounds, warm_up=False
        )


def run(context: Context) -> Iterator[Row]:
    """Load both servers, build each index once, then let them take turns."""
    context.folder.chmod(0o755)
    with our_server(context.folder / "ours") as (our_url, _), Single(context.folder, *FOR_SSD) as server:
        urls, rows = (our_url, server.url), context.scaled(ROWS)
        report.progress(f"loading {rows:,} products")
        load(urls, rows)
        yield from searches(context, urls, SCANS, 3)
        for kind, column in INDEXES.items():
            ours, theirs = (partial(_build_seconds, url, column) for url in urls)
            peer = "PostgreSQL", theirs, Budget("<=", 2)
            yield in_turns(GROUP, f"build of the {kind} index on {rows:,} rows", "s", ours, peer, 1, warm_up=False)
        yield from searches(context, urls, SEARCHES, QUERIES)
        yield from inserts(context, urls)
