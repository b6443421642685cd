"""Generates a table with an inverted index, and searches and changes of it."""

from collections.abc import Iterator
from random import Random

from tests.sql.generator import Statement
from tests.sql.search.kinds import KINDS, Kind

ROWS = 120
KEYS = [", PRIMARY KEY (id)", ", PRIMARY KEY (label, id)", ""]


def _value(kind: Kind, random: Random) -> str:
    return "NULL" if random.random() < 0.05 else kind.value(random)


def _insert(kind: Kind, random: Random, ids: range) -> Statement:
    rows = (f"({n}, 'r{n % 7}', {random.randrange(10)}, {random.randrange(4)}, {_value(kind, random)})" for n in ids)
    return Statement(f"INSERT INTO t VALUES {', '.join(rows)}")


def _condition(kind: Kind, random: Random, depth: int = 2) -> str:
    if depth == 0 or random.random() < 0.5:
        return kind.condition(random)
    plain = [f"n = {random.randrange(10)}", "n < 3", "n > 1", "m = 2", f"id > {random.randrange(ROWS)}", "id % 2 = 0"]
    searches = [_condition(kind, random, depth - 1)] * 4 + [f"NOT ({kind.condition(random)})"]
    return f"({_condition(kind, random, depth - 1)} {random.choice(['AND', 'OR'])} {random.choice(plain + searches)})"


def script(name: str, seed: int, queries: int) -> Iterator[Statement]:
    kind, random = KINDS[name], Random(f"{name} {seed}")
    for extension in ("btree_gin", *kind.extensions):
        yield Statement(f"CREATE EXTENSION IF NOT EXISTS {extension}")
    yield Statement(f"CREATE TABLE t (id int, label text, n int, m int, v {kind.type}{random.choice(KEYS)})")
    yield Statement("CREATE INDEX ON t (n)")
    yield _insert(kind, random, range(-10, ROWS // 2))
    predicate = random.choice(["", "", "", "n > 1"])
    online, method = random.choice(["", "CONCURRENTLY"]), kind.indexes[seed % len(kind.indexes)]
    yield Statement(f"CREATE INDEX {online} ON t USING {method} {predicate and 'WHERE'} {predicate}")
    yield _insert(kind, random, range(ROWS // 2, ROWS))
    is_open = False
    for step in range(queries):
        condition = f"{_condition(kind, random)} {predicate and 'AND'} {predicate}"
        query = random.choice(
            [
                f"SELECT id FROM t WHERE {condition} ORDER BY id",
                f"SELECT count(*) FROM t WHERE {condition}",
                f"SELECT id, n, v IS NULL FROM t WHERE {condition} ORDER BY label, id",
                f"SELECT id, m FROM t WHERE {condition} ORDER BY id {random.choice(['', 'DESC'])} LIMIT 5",
            ]
        )
        yield Statement(query, is_query=True)
        some = f"id % 8 = {random.randrange(8)} AND {condition}"
        match random.randrange(12):
            case 0:
                yield Statement(f"UPDATE t SET v = {_value(kind, random)} WHERE {some}")
            case 1:
                yield Statement(f"UPDATE t SET n = 9 - n, id = id + 10000 WHERE {some}")
            case 2:
                yield Statement(f"DELETE FROM t WHERE {some}")
            case 3:
                yield _insert(kind, random, range(ROWS + 5 * step, ROWS + 5 * step + 5))
            case 4:
                yield Statement(random.choice(["COMMIT", "ROLLBACK"]) if is_open else "BEGIN")
                is_open = not is_open
