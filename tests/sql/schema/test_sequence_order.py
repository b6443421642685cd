"""Sequences and auto-increment columns ascend across the handles of a cluster."""

from concurrent.futures import ThreadPoolExecutor
from itertools import cycle, islice

import pytest

import aurora_engine as au
from tests.support import PATIENCE_S

DRAW = "INSERT INTO t (n) VALUES (nextval('s')) RETURNING id, n"


def create(db):
    db.sql("CREATE SEQUENCE s")
    db.sql("CREATE TABLE t (id serial PRIMARY KEY, n int)")


def draw(db):
    [(serial, number)] = db.sql(DRAW).to_list()
    assert serial == number
    return serial


def check_turns(handles):
    """Handles that take turns draw consecutive values, whatever their statements are."""
    turns, expected = cycle(handles), 1
    create(next(turns))
    for rows in (3, 1, 40, 1500):
        for statement in (
            "INSERT INTO t (n) VALUES " + ", ".join(["(nextval('s'))"] * rows),
            f"INSERT INTO t (n) SELECT nextval('s') FROM generate_series(1, {rows})",
        ):
            next(turns).sql(statement)
            expected += rows
            for db in islice(turns, len(handles)):
                assert draw(db) == expected
                expected += 1
    assert next(turns).sql("SELECT count(*), max(id) FROM t WHERE id = n").to_list() == [(expected - 1,) * 2]
    assert next(turns).sql("SELECT last_value FROM t_id_seq").to_list() == [(expected - 1,)]
    next(turns).sql("TRUNCATE t")
    next(turns).sql("SELECT setval('s', 7), setval('t_id_seq', 7)")
    assert [draw(db) for db in handles] == list(range(8, 8 + len(handles)))


def check_explicit_values(handles):
    """MySQL's dialect and the Python API move the counter for all handles, and PostgreSQL's does not."""
    turns = cycle(handles)
    next(turns).sql("CREATE TABLE m (id INT AUTO_INCREMENT PRIMARY KEY, n INT)", dialect="mysql")

    def ask_all():
        return [db.sql("INSERT INTO m (n) VALUES (0) RETURNING id").to_list()[0][0] for db in handles]

    def after(value):
        return list(range(value + 1, value + 1 + len(handles)))

    assert ask_all() == after(0)
    for base in (100, 200, 5000):
        db = next(turns)
        db.sql(f"INSERT INTO m VALUES ({base - 2}, 0), ({base - 9}, 0), ({base}, 0)", dialect="mysql")
        assert ask_all() == after(base)
        db.insert_many(db.table("m"), [{"id": base + key, "n": 0} for key in range(10, 21)])
        assert ask_all() == after(base + 20)
        db.load(db.table("m"), [{"id": base + key, "n": 0} for key in range(30, 41)])
        db.sql(f"INSERT INTO m VALUES ({base + 90}, 0)")
        assert ask_all() == after(base + 40)


def check_consecutive_lists(handles):
    """MySQL's drivers compute the keys of a multi-row insert from its first one."""
    handles[0].sql("CREATE TABLE lists (id INT AUTO_INCREMENT PRIMARY KEY, list INT)", dialect="mysql")

    def insert(first, db):
        for number in range(first * 10, first * 10 + 10):
            db.sql("INSERT INTO lists (list) VALUES " + ", ".join([f"({number})"] * 70), dialect="mysql")

    with ThreadPoolExecutor(len(handles)) as pool:
        list(pool.map(insert, range(len(handles)), handles))
    spans = handles[0].sql("SELECT max(id) - min(id) + 1 FROM lists GROUP BY list").to_list()
    assert spans == [(70,)] * 10 * len(handles)
    handles[1].sql("TRUNCATE lists", dialect="mysql")
    handles[1].sql("INSERT INTO lists VALUES (5, 0), (NULL, 0), (NULL, 0)", dialect="mysql")
    handles[2].sql("INSERT INTO lists VALUES (NULL, 0)", dialect="mysql")
    assert handles[0].sql("SELECT id FROM lists ORDER BY id").to_list() == [(5,), (6,), (7,), (9,)]


def check_concurrent_draws(handles):
    handles[0].sql("CREATE SEQUENCE c")

    def drawn(db):
        query = "SELECT nextval('c') FROM generate_series(1, 150)"
        return [value for _ in range(10) for (value,) in db.sql(query).to_list()]

    with ThreadPoolExecutor(len(handles)) as pool:
        results = list(pool.map(drawn, handles))
    assert all(values == sorted(values) for values in results)
    assert len(set().union(*results)) == 1500 * len(handles)


@pytest.fixture
def handles(tmp_path):
    opened = [au.open(tmp_path / "db", shared=True, lease=PATIENCE_S) for _ in range(3)]
    yield opened
    for db in reversed(opened):
        db.close()


@pytest.mark.parametrize("check", [check_turns, check_explicit_values, check_consecutive_lists, check_concurrent_draws])
def test_members_share_one_counter(handles, check):
    check(handles)


def test_a_handover_skips_no_value(handles):
    create(handles[0])
    assert [draw(db) for db in handles] == [1, 2, 3]
    handles[0].close()
    assert [draw(db) for db in handles[1:]] == [4, 5]


def test_a_backtrack_voids_the_shared_values(handles):
    create(handles[0])
    before = handles[0].status().points.vdl
    assert [draw(db) for db in handles] == [1, 2, 3]
    handles[0].backtrack(before)
    assert [draw(db) for db in reversed(handles)] == [1, 2, 3]


def test_a_replica_cannot_draw(handles, tmp_path):
    create(handles[0])
    assert draw(handles[1]) == 1
    with au.open(tmp_path / "db", shared=True, role="replica") as replica:
        with pytest.raises(au.AuroraError, match=r"read-only|replica"):
            replica.sql("SELECT nextval('s')")
        assert replica.sql("SELECT last_value FROM s").to_list() == [(1,)]
    assert draw(handles[2]) == 2


@pytest.mark.parametrize("rows", [3, 20_000])
def test_copy_moves_no_serial(members, tmp_path, rows):
    first, second = members
    create(first)
    (tmp_path / "rows").write_text("".join(f"{key}\t0\n" for key in range(10, 10 + rows)))
    first.sql(f"COPY t FROM '{tmp_path / 'rows'}'")
    assert [draw(second), draw(first)] == [1, 2]


def test_copy_defines_currval(db, tmp_path):
    create(db)
    (tmp_path / "rows").write_text("7\n8\n")
    with db.sql_session() as session:
        session.sql(DRAW)
        session.sql(f"COPY t (n) FROM '{tmp_path / 'rows'}'")
        assert session.sql("SELECT currval('t_id_seq'), lastval()").to_list() == [(3, 3)]
