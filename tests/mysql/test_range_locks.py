"""Range locks against other interfaces and processes, and under load. `tests/scenarios` has single cases."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.mysql.servers import ask, refusal, serving
from tests.support import PATIENCE_S, eventually, size

BRIEFLY = 0.2


@pytest.fixture(params=["exclusive", "follower"])
def cluster(request, tmp_path):
    """A server, and a handle for other writers. The table ``t`` has the rows (10, 1) and (20, 2)."""
    with contextlib.ExitStack() as stack:
        if request.param == "exclusive":
            db = other = stack.enter_context(au.open(memory=True))
        else:
            _, db, other = (stack.enter_context(au.open(tmp_path, shared=True, lease=PATIENCE_S)) for _ in range(3))
        server = stack.enter_context(serving(db))
        with server.connect() as connection:
            ask(connection, "create table t (id int primary key, k int, key (k))")
            ask(connection, "insert into t values (10, 1), (20, 2)")
        yield server, other


def rows(k: int, count: int = 1) -> list[dict]:
    return [{"id": 100 + at, "k": k} for at in range(count)]


WRITES = {
    "insert": lambda tx, k: tx.insert("t", rows(k)[0]),
    "upsert": lambda tx, k: tx.upsert("t", rows(k)[0]),
    "update": lambda tx, k: tx.update("t", 20, k=k),
    "batch": lambda tx, k: tx.insert_many("t", rows(k, 3)),
    "large batch": lambda tx, k: tx.insert_many("t", rows(k, 300)),
}


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
def test_a_range_keeps_out_only_the_keys_within_it(cluster, write):
    server, db = cluster
    with server.connect(autocommit=False) as holder:
        assert ask(holder, "select id from t where k = 5 for update") == []
        with pytest.raises(ex.LockTimeout), db.transaction(lock_timeout=BRIEFLY) as tx:
            write(tx, 5)
        with db.transaction() as tx:
            write(tx, 6)
        holder.commit()
        assert ask(holder, "select distinct k from t where k > 2") == [(6,)]


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
def test_a_search_waits_for_a_key_that_another_interface_adds(cluster, write):
    server, db = cluster
    query = "select distinct k from t where k = 5 for update nowait"
    with server.connect() as reader:
        with db.transaction() as tx:
            write(tx, 5)
            assert refusal(reader, query) == 3572
        assert ask(reader, query) == [(5,)]


def test_postgresql_statements_wait_for_a_range(cluster):
    server, db = cluster
    with server.connect(autocommit=False) as holder, contextlib.closing(db.sql_session()) as session:
        ask(holder, "delete from t where k = 5")
        session.sql("SET lock_timeout = 200")
        for change in ("INSERT INTO t SELECT g, 5 FROM generate_series(1, 3) g", "UPDATE t SET k = 5"):
            with pytest.raises(ex.LockTimeout):
                session.sql(change)
        holder.commit()
        session.sql("UPDATE t SET k = 5")


def test_a_range_lock_survives_a_change_of_the_owner(tmp_path):
    with (
        au.open(tmp_path, shared=True, lease=PATIENCE_S) as owner,
        au.open(tmp_path, shared=True, lease=PATIENCE_S) as db,
        serving(db) as server,
        server.connect(autocommit=False) as holder,
    ):
        ask(holder, "create table t (id int primary key)")
        ask(holder, "delete from t where id < 5")
        owner.close()
        with pytest.raises(ex.LockTimeout), db.transaction(lock_timeout=BRIEFLY) as tx:
            tx.insert("t", {"id": 1})
        with db.transaction() as tx:
            tx.insert("t", {"id": 5})


def test_many_ranges_of_one_transaction_stay_apart(cluster):
    server, db = cluster
    with server.connect(autocommit=False) as holder:
        for k in range(100, 200, 2):
            ask(holder, f"delete from t where k = {k}")
        with db.transaction() as tx:
            tx.insert_many("t", [{"id": k, "k": k} for k in range(101, 200, 2)])
        for k in (100, 198):
            with pytest.raises(ex.LockTimeout), db.transaction(lock_timeout=BRIEFLY) as tx:
                tx.insert("t", {"id": k, "k": k})


def in_threads(server, work, count: int = 4) -> None:
    def run(number: int) -> None:
        with server.connect(autocommit=False) as connection:
            work(connection, number)

    with ThreadPoolExecutor(count) as pool:
        list(pool.map(run, range(count)))


def test_clients_that_replace_the_rows_of_a_range_never_deadlock(cluster):
    def replace(connection, number):
        for turn in range(size(quick=10, full=100)):
            with connection.cursor() as cursor:
                assert cursor.execute("delete from t where k = 2") == 1
            ask(connection, f"insert into t values ({1000 * (number + 1) + turn}, 2)")
            connection.commit()

    in_threads(cluster[0], replace)


def test_each_room_is_booked_once(cluster):
    server, rooms = cluster[0], range(100, 100 + size(quick=10, full=100))

    def book(connection, number):
        for room in rooms:
            while not ask(connection, f"select id from t where k = {room} for update"):
                try:
                    ask(connection, f"insert into t values ({10 * room + number}, {room})")
                except pymysql.OperationalError as error:
                    if error.args[0] != 1213:
                        raise
            connection.commit()

    in_threads(server, book)
    with server.connect() as connection:
        assert ask(connection, "select k from t where k >= 100 order by k") == [(room,) for room in rooms]


@pytest.mark.parametrize("lock", ["select id from t where k = 5 for update", "lock tables t read"])
def test_a_bulk_load_waits_for_a_lock(cluster, lock):
    server, db = cluster
    with server.connect(autocommit=False) as holder, ThreadPoolExecutor() as pool:
        ask(holder, lock)
        loading = pool.submit(db.load, db.table("t"), rows(5, 110_000))
        waits = "select count(*) from pg_locks where not granted"
        assert eventually(lambda: loading.done() or db.sql(waits).to_list() != [(0,)])
        assert (loading.done(), db.sql("select count(*) from t").to_list()) == (False, [(2,)])
        ask(holder, "unlock tables")
        holder.commit()
        assert loading.result(PATIENCE_S) == 110_000
