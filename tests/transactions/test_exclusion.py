"""Exclusion constraints hold for concurrent writers and for every interface. ``cases/search`` has their SQL."""

import contextlib
import itertools
import random
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.changes.workload import catch_up
from tests.server.running import serving
from tests.sql.statements import run, state
from tests.support import PATIENCE_S, size
from tests.transactions.interleavings import DEADLOCK, LEVELS, WAITS, Sessions

VIOLATION, INSERTED = "23P01", "INSERT 0 1"
RULE = "CONSTRAINT apart EXCLUDE USING gist (room WITH =, int4range(low, high) WITH &&)"


@pytest.fixture(scope="module", params=["exclusive", "shared"])
def writers(request, tmp_path_factory):
    """In shared mode, the first is a follower and the second is the owner."""
    path, is_shared = tmp_path_factory.mktemp("exclusion") / "db", request.param == "shared"
    options = {"transaction_spill_bytes": 256 << 10} | ({"shared": True, "lease": PATIENCE_S} if is_shared else {})
    with contextlib.ExitStack() as stack:
        owner = stack.enter_context(au.open(path, **options))
        run(owner, "CREATE EXTENSION btree_gist")
        yield stack.enter_context(au.open(path, **options)) if is_shared else owner, owner
    assert au.verify(path).ok


@pytest.fixture
def db(writers):
    run(
        writers[0],
        "DROP TABLE IF EXISTS stay",
        f"CREATE TABLE stay (id int PRIMARY KEY, room int, low int, high int, {RULE})",
    )
    return writers[0]


@pytest.fixture
def sessions(db):
    with serving(db) as served, contextlib.closing(Sessions(served.connect)) as opened:
        yield opened
        opened.end_all()


def book(key, low, high, room=1):
    return f"INSERT INTO stay VALUES ({key}, {room}, {low}, {high})"


def stay(key, low, high):
    return {"id": key, "room": 1, "low": low, "high": high}


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize(("end", "outcome"), [("COMMIT", VIOLATION), ("ROLLBACK TO s", INSERTED)])
def test_only_an_overlapping_writer_waits(sessions, level, end, outcome):
    begin = f"BEGIN ISOLATION LEVEL {level}; SELECT FROM stay WHERE id = 0"
    sessions.step(0, f"{begin}; SAVEPOINT s; {book(1, 10, 20)}")
    assert sessions.step(1, f"{begin}; {book(2, 20, 30)}; {book(3, 10, 20, room=2)}; COMMIT") == {1: "COMMIT"}
    assert sessions.step(1, f"{begin}; {book(4, 0, 11)}") == {1: WAITS}
    assert sessions.step(0, end) == {0: end.split()[0], 1: outcome}


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize(("end", "outcome"), [("COMMIT", INSERTED), ("ROLLBACK", VIOLATION)])
def test_a_writer_waits_for_the_removal_of_the_row_in_its_way(sessions, level, end, outcome):
    sessions.step(0, book(1, 10, 20))
    sessions.step(0, "BEGIN; UPDATE stay SET high = 15")
    assert sessions.step(1, f"BEGIN ISOLATION LEVEL {level}; SELECT FROM stay WHERE id = 0; {book(2, 15, 16)}") == {
        1: WAITS
    }
    assert sessions.step(0, end)[1] == outcome
    assert sessions.step(1, "COMMIT") == {1: end}


def test_a_skipped_row_blocks_nobody(sessions):
    sessions.step(0, f"BEGIN; {book(1, 10, 20)}")
    assert sessions.step(1, f"BEGIN; {book(2, 0, 99)} ON CONFLICT DO NOTHING") == {1: WAITS}
    assert sessions.step(0, "COMMIT")[1] == "INSERT 0 0"
    assert sessions.step(0, book(3, 30, 40)) == {0: INSERTED}


def test_a_cycle_of_overlaps_is_a_deadlock(sessions):
    sessions.step(0, f"BEGIN; {book(1, 10, 20)}")
    sessions.step(1, f"BEGIN; {book(2, 30, 40)}")
    assert sessions.step(0, book(3, 35, 45)) == {0: WAITS}
    assert sessions.step(1, book(4, 15, 25)) == {0: INSERTED, 1: DEADLOCK}


@pytest.mark.parametrize(("end", "outcome"), [("COMMIT", VIOLATION), ("ROLLBACK", "COMMIT")])
def test_a_deferred_constraint_waits_at_the_commit(sessions, end, outcome):
    sessions.monitor.execute(f"ALTER TABLE stay DROP CONSTRAINT apart, ADD {RULE} INITIALLY DEFERRED")
    sessions.step(0, f"BEGIN; {book(1, 10, 20)}")
    assert sessions.step(1, f"BEGIN; {book(2, 11, 12)}, (3, 1, 13, 14), (4, 1, 50, 60)") == {1: "INSERT 0 3"}
    assert sessions.step(1, "COMMIT") == {1: WAITS}
    assert sessions.step(0, end) == {0: end, 1: outcome}


def test_the_commit_of_a_spilled_transaction_finds_a_newer_row(sessions):
    fill = "BEGIN; INSERT INTO stay SELECT g, 1, g, g + 1 FROM generate_series(1, 4500) g"
    assert sessions.step(0, fill) == {0: "INSERT 0 4500"}
    assert sessions.step(0, f"SAVEPOINT s; {book(-1, 7, 8)}") == {0: VIOLATION}
    assert sessions.step(1, book(0, 4499, 4500)) == {1: INSERTED}
    assert sessions.step(0, "ROLLBACK TO s; COMMIT") == {0: VIOLATION}


@pytest.mark.parametrize("rows", [10, 17_000], ids=["inserted", "loaded"])
def test_copy_is_checked(db, sessions, rows):
    def copy(last):
        with sessions.monitor.cursor().copy("COPY stay FROM STDIN (FORMAT csv)") as stream:
            stream.write("".join(f"{at},1,{at},{at + 1}\n" for at in range(rows)) + last)

    with pytest.raises(psycopg.errors.ExclusionViolation, match="conflicting key value"):
        copy(f"{rows},1,5,6\n")
    copy("")
    assert state(db, book(-1, 5, 6)) == VIOLATION
    assert run(db, "SELECT id FROM stay WHERE int4range(low, high) @> 7") == [(7,)]


def test_the_python_api_is_checked(db):
    table = db.table("stay")
    db.load(table, [stay(1, 10, 20), stay(2, 20, 30)])
    with pytest.raises(ex.ExclusionViolation):
        db.load(table, [stay(3, 40, 50), stay(4, 19, 20)])
    with db.transaction() as tx:
        for write in (
            lambda: tx.insert(table, stay(3, 19, 20)),
            lambda: tx.upsert(table, stay(2, 19, 30)),
            lambda: tx.update(table, 2, low=19),
            lambda: tx.insert_many(table, [stay(3, 40, 50), stay(4, 19, 20)]),
        ):
            with pytest.raises(ex.ExclusionViolation) as caught:
                write()
            assert (caught.value.constraint, caught.value.got) == ("apart", "(1, [10,20))")
    with pytest.raises(ex.WriteConflict), db.transaction() as tx:  # noqa: PT012 - the commit fails
        tx.insert(table, stay(3, 40, 50))
        with ThreadPoolExecutor() as other:
            other.submit(run, db, book(4, 45, 55)).result()
    assert run(db, "SELECT id FROM stay ORDER BY id") == [(1,), (2,), (4,)]


def test_a_row_is_refused_exactly_if_it_overlaps(db):
    rng, kept = random.Random(0), {}
    for first in range(0, 600, 60):
        with db.transaction() as tx:
            for key in range(first, first + 60):
                low = rng.randint(-5000, 5000)
                high = low + 4 ** rng.randrange(6) + rng.randrange(2)
                is_free = all(high <= start or end <= low for start, end in kept.values())
                assert bool(run(tx, f"{book(key, low, high)} ON CONFLICT DO NOTHING RETURNING id")) == is_free
                if is_free:
                    kept[key] = (low, high)
                elif kept.pop(gone := rng.randrange(key), None):
                    run(tx, f"DELETE FROM stay WHERE id = {gone}")


def test_racing_writers_leave_no_overlap(db, writers):
    rooms = size(quick=40, full=400)

    def race(number):
        rng, writer = random.Random(number), writers[number % 2]
        table, isolation = writer.table("stay"), ["read committed", "snapshot", "serializable"][number % 3]
        for room in range(rooms):
            key, low = 6 * room + number, rng.randrange(10)
            with (
                contextlib.suppress(ex.ExclusionViolation, ex.WriteConflict),
                writer.transaction(isolation=isolation) as tx,
            ):
                tx.insert(table, stay(key, low, low + 5) | {"room": room})

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(race, range(6)))
    rows = run(db, "SELECT room, low, high FROM stay ORDER BY room, low")
    assert {room for room, *_ in rows} == set(range(rooms))
    assert all(a[0] != b[0] or a[2] <= b[1] for a, b in itertools.pairwise(rows))


@pytest.mark.parametrize(
    "change", ["RENAME CONSTRAINT apart TO other", "ALTER id TYPE text", "RENAME TO other", "ADD note text"]
)
def test_a_schema_change_does_not_lose_a_deferred_violation(db, change):
    renew = f"ALTER TABLE stay DROP CONSTRAINT apart, ADD {RULE} INITIALLY DEFERRED"
    with pytest.raises(au.AuroraError) as caught, db.transaction() as tx:
        run(tx, renew, book(1, 10, 20), book(2, 15, 25), f"ALTER TABLE stay {change}")
    assert caught.value.sqlstate in (VIOLATION, "55006")


def test_a_region_replica_applies_rows_that_take_each_others_place(tmp_path):
    with (
        au.open(tmp_path / "us", region="us") as source,
        source.create_region_replica(tmp_path / "eu", region="eu") as replica,
    ):
        run(
            source, "CREATE EXTENSION btree_gist", "CREATE TABLE stay (id int PRIMARY KEY, room int, low int, high int)"
        )
        run(source, book(1, 10, 20), f"ALTER TABLE stay ADD {RULE} DEFERRABLE", book(2, 20, 30))
        run(source, "UPDATE stay SET low = low + 10, high = high + 10")
        catch_up(replica, source)
        assert run(replica, "SELECT id FROM stay WHERE int4range(low, high) @> 25") == [(1,)]
    assert au.verify(tmp_path / "eu").ok


def test_many_rows_may_repeat_a_value_that_must_not_differ():
    with au.open(memory=True) as db, db.sql_session() as session:
        run(
            session,
            "CREATE EXTENSION btree_gist",
            "CREATE TABLE entry (account int, currency text, EXCLUDE USING gist (account WITH =, currency WITH <>))",
            # A comparison of every pair would take minutes.
            f"SET statement_timeout = '{PATIENCE_S}s'",
            "INSERT INTO entry SELECT 1, 'EUR' FROM generate_series(1, 10000)",
        )
        for currency in "CHF", "USD":
            assert state(session, f"INSERT INTO entry VALUES (1, '{currency}'), (1, '{currency}')") == VIOLATION
