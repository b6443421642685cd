"""A change outside a block is answered by another thread, and only once its outcome is known."""

import contextlib
import datetime as dt
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.server.wire import SYNC, Wire, bind, execute, has_input, parse, query
from tests.support import PATIENCE_S, eventually, size

INSERT = "insert into t values (1), (2) returning a"
REQUESTS = {
    "simple": ([query(INSERT)], ["T", "D 1", "D 2", "C INSERT 0 2", "Z I"]),
    "extended": ([parse(INSERT), bind(), execute(), SYNC], ["1", "2", "D 1", "D 2", "C INSERT 0 2", "Z I"]),
    "first row": ([parse(INSERT), bind(), execute(rows=1), SYNC], ["1", "2", "D 1", "s", "Z I"]),
}
CREATE = "create table t (a int primary key); insert into t values (0)"


@pytest.mark.parametrize("shared", [False, True], ids=["exclusive", "shared"])
@pytest.mark.parametrize("kind", REQUESTS)
def test_the_rows_of_a_change_follow_its_commit(tmp_path, shared, kind):
    request, answers = REQUESTS[kind]
    waiting = "select count(*) from pg_stat_activity where query like 'insert%' and state = 'active'"
    with au.open(tmp_path, shared=shared) as db, serving(db) as served, Wire(served.port) as wire:
        wire.ask(query(CREATE))
        db.sql(waiting)
        with db.faults.pause(interval=dt.timedelta(hours=1)):
            wire.send(*request, query("select count(*) from t"))
            assert eventually(lambda: db.sql(f"{waiting} and wait_event is not null").to_list() == [(1,)])
            assert not has_input(wire.socket)
        assert wire.ask() == answers
        assert "D 3" in wire.ask()


@pytest.mark.parametrize("kind", REQUESTS)
@pytest.mark.parametrize(("fate", "count"), [("lost", 1), ("kept", 3)])
def test_a_change_in_doubt_gives_no_rows_and_is_not_repeated(tmp_path, kind, fate, count):
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        wire.ask(query(CREATE))
        db.faults.crash_writer(during_commit=fate)
        answers = wire.ask(*REQUESTS[kind][0])
        assert [answer for answer in answers if not answer.isdigit()] == ["ERROR 08007", "Z I"]
        assert f"D {count}" in wire.ask(query("select count(*) from t"))


def test_a_change_that_has_read_a_lost_commit_runs_again_and_counts_once(tmp_path):
    def waiting():
        return db.sql("select count(*) from pg_stat_activity where wait_event = 'XactSync'").to_list()[0][0]

    with (
        au.open(tmp_path, shared=True) as db,
        serving(db) as served,
        Wire(served.port) as first,
        Wire(served.port) as second,
    ):
        first.ask(query("create extension pg_stat_statements; create table t (a int primary key, n int)"))
        first.ask(query("insert into t values (1, 0)"))
        assert waiting() == 0
        with contextlib.ExitStack() as pauses:
            for node in ("az1/node1", "az2/node3", "az3/node5"):
                pauses.enter_context(db.faults.pause(node, interval=dt.timedelta(hours=1)))
            first.send(query("update t set n = 1 where a = 1"))
            assert eventually(lambda: waiting() == 1)
            second.send(query("update t set n = 100 where a = 1 and n = 0 returning n"))
            assert eventually(lambda: waiting() == 2)
            db.faults.crash_writer()
        assert first.ask() == ["ERROR 08007", "Z I"]
        answers = second.ask()
        # The first commit is in doubt, so recovery may also keep it.
        is_lost = db.sql("select n from t").to_list() == [(100,)]
        assert answers == (["T", "D 100", "C UPDATE 1", "Z I"] if is_lost else ["T", "C UPDATE 0", "Z I"])
        counted = "select calls, rows from pg_stat_statements where query like 'update%'"
        assert db.sql(counted).to_list() == [(1, int(is_lost))]


def test_a_change_applies_its_settings_and_frees_its_advisory_locks(tmp_path):
    with au.open(tmp_path) as db, serving(db) as served, served.connect() as one, served.connect() as other:
        one.execute(CREATE)
        one.execute("insert into t values (set_config('app.key', '7', false)::int)")
        assert one.execute("show app.key").fetchone() == ("7",)
        one.execute("insert into t select 8 where pg_try_advisory_xact_lock(5)")
        assert other.execute("select pg_try_advisory_lock(5), sum(a) from t").fetchone() == (True, 15)


def test_each_increment_counts_once_while_the_owner_changes(tmp_path):
    options = {"shared": True, "lease": PATIENCE_S, "writers": 2}
    ends, returned = threading.Event(), []

    def count_up():
        with served.connect() as connection:
            while not ends.is_set():
                returned.extend(connection.execute("update t set n = n + %s where a = 1 returning n", [1]).fetchone())

    with (
        au.open(tmp_path, **options, name="a") as db,
        au.open(tmp_path, **options, name="b"),
        serving(db) as served,
        ThreadPoolExecutor() as pool,
    ):
        db.sql("create table t (a int primary key, n int)")
        db.sql("insert into t values (1, 0)")
        counters = [pool.submit(count_up) for _ in range(4)]
        try:
            for successor in ["b", "a"] * size(quick=2, full=10):
                goal = len(returned) + 10
                assert eventually(lambda goal=goal: len(returned) >= goal)
                db.failover(successor)
        finally:
            ends.set()
        for counter in counters:
            counter.result()
        assert sorted(returned) == list(range(1, len(returned) + 1))
        assert db.sql("select n from t").to_list() == [(len(returned),)]
