"""Clients of several writer processes change a table with each kind of search index, while the writers are killed."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from random import Random

import psycopg

from tests.cli.serving import Served, connect
from tests.support import eventually

FLAGS = "--replicas", "0", "--writers", "2", "--trust", "--http-port", "0"
SCHEMA = """
    CREATE EXTENSION btree_gist;
    CREATE EXTENSION vector;
    CREATE TABLE t (id int PRIMARY KEY, tags int[], span int4range, v vector(2), EXCLUDE USING gist (span WITH &&));
    CREATE INDEX ON t USING gin (tags);
    CREATE INDEX ON t USING hnsw (v vector_l2_ops)
"""
#: Conflicts, and the loss of the connection or of the writer.
RETRIED = "23P01", "23505", "40", "08", "57P", "25006"


def change(random: Random) -> str:
    key, low, (a, b) = random.randrange(60), random.randrange(200), random.sample(range(6), 2)
    span, vector = f"'[{low},{low + 4})'", f"'[{random.random()},{random.random()}]'"
    insert = f"INSERT INTO t VALUES ({key}, '{{{a},{b}}}', {span}, {vector})"
    return random.choice(
        [
            insert,
            f"{insert} ON CONFLICT DO NOTHING",
            f"{insert} ON CONFLICT (id) DO UPDATE SET tags = excluded.tags, v = excluded.v",
            f"UPDATE t SET tags = array_replace(tags, {a}, {b}) WHERE tags @> '{{{a}}}' AND id / 4 = {key // 4}",
            f"UPDATE t SET span = {span}, v = {vector} WHERE id = {key}",
            f"DELETE FROM t WHERE span && {span}",
            random.choice(["SAVEPOINT s", "ROLLBACK TO s"]),
        ]
    )


def check(client: psycopg.Connection, tag: int) -> None:
    searched, scanned, nearest, count = client.execute(f"""
        SELECT (SELECT array_agg(id ORDER BY id) FROM t WHERE tags @> '{{{tag}}}'),
            array_agg(id ORDER BY id) FILTER (WHERE {tag} = ANY (tags)),
            ARRAY(SELECT id FROM t ORDER BY v <-> '[0,0]' LIMIT 3), count(*)
        FROM t""").fetchone()
    assert searched == scanned
    assert len(set(nearest)) == min(count, 3)


def transact(client: psycopg.Connection, random: Random) -> None:
    level = random.choice(["READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
    client.execute(f"BEGIN ISOLATION LEVEL {level}; SET LOCAL aurora_access_paths = force; SAVEPOINT s")
    for _ in range(random.randint(1, 3)):
        client.execute(change(random))
    check(client, random.randrange(6))
    client.execute("COMMIT")
    pairs = "SELECT span, lag(span) OVER (ORDER BY span) AS previous FROM t"
    assert client.execute(f"SELECT * FROM ({pairs}) pairs WHERE span && previous").fetchall() == []


def race_through_failovers(served: Served, commits_between: int = 40) -> None:
    commits, done = [], threading.Event()

    def work(seed: int) -> None:
        random = Random(seed)
        while not done.is_set():
            try:
                with connect(served.url) as client:
                    transact(client, random)
                commits.append(seed)
            except psycopg.Error as error:
                if error.sqlstate and not error.sqlstate.startswith(RETRIED):
                    raise
                time.sleep(0.02)

    def await_commits() -> None:
        goal = len(commits) + commits_between
        assert eventually(lambda: len(commits) >= goal or any(worker.done() for worker in workers))

    with connect(served.url) as client:
        client.execute(SCHEMA)
    with ThreadPoolExecutor(4) as pool:
        workers = [pool.submit(work, seed) for seed in range(4)]
        try:
            for writer in served.instances("writer", "writer"):
                await_commits()
                served.kill(writer)
            await_commits()
        finally:
            done.set()
    for worker in workers:
        worker.result()
