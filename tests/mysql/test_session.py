"""Transactions, variables and locks of a session. In the full tier, a real MySQL must give the same answers."""

import asyncio
import contextlib
import itertools
import random
import threading
from ast import literal_eval
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.mysql.servers import ask, needs_mysql, refusal, running_mysql, serving
from tests.support import PATIENCE_S, QUICK, eventually, size

KINDS = ["ours"] if QUICK else ["ours", "follower", pytest.param("mysql", marks=needs_mysql)]
NUMBERS = itertools.count()


@pytest.fixture(scope="module", params=KINDS)
def server(request, tmp_path_factory):
    with contextlib.ExitStack() as stack:
        if request.param == "mysql":
            yield stack.enter_context(running_mysql())
        elif request.param == "ours":
            yield stack.enter_context(serving(stack.enter_context(au.open(memory=True))))
        else:
            path = tmp_path_factory.mktemp("followed")
            stack.enter_context(au.open(path, shared=True, lease=PATIENCE_S))
            yield stack.enter_context(serving(stack.enter_context(au.open(path, shared=True))))


@pytest.fixture
def connect(server):
    """Connects to a new database, whose table ``t`` has the rows (1, 10, 0) and (2, 20, 0)."""
    name = f"d{next(NUMBERS)}"
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(server.connect())
        for statement in (
            f"create database {name}",
            f"use {name}",
            "create table t (id int primary key auto_increment, k int, v int default 0, key (k))",
            "insert into t (k) values (10), (20)",
        ):
            ask(first, statement)
        yield lambda **options: stack.enter_context(server.connect(name, **options))


def play(connect, script: str) -> None:
    """Runs lines of the form ``session: statement``. After ``=>`` come the rows, or the number of an error."""
    sessions = {}
    for line in script.strip().splitlines():
        name, _, step = line.strip().partition(": ")
        statement, _, expected = step.partition(" => ")
        connection = sessions.get(name) or sessions.setdefault(name, connect())
        try:
            answer = ask(connection, statement)
        except pymysql.MySQLError as error:
            if not expected.isdigit():
                raise AssertionError(line) from error
            answer = error.args[0]
        assert not expected or answer == literal_eval(expected), line


SCRIPTS = {
    "a subquery that skips locked rows does not wait for them": """
        a: create table taken (id int primary key)
        a: begin
        a: update t set v = 1 where id = 1
        b: insert into taken select id from t order by id limit 1 for update skip locked
        b: select id from taken => [(2,)]
    """,
    "a table is copied into itself": """
        a: create table big (id int primary key auto_increment, body text)
        a: insert into big (body) select repeat('x', 9000) from t, t u, t v, t w, t x
        a: begin
        a: insert into big (body) select body from big
        a: insert into big (body) select body from big
        a: commit
        b: select count(*) from big => [(128,)]
    """,
    "a failed statement undoes only itself": """
        a: begin
        a: insert into t (id) values (3)
        a: insert into t (id) values (4), (1) => 1062
        a: selec => 1064
        a: commit
        b: select id from t order by id => [(1,), (2,), (3,)]
    """,
    "without autocommit a transaction lasts until its commit": """
        a: set autocommit = 0
        a: select 1
        a: set transaction isolation level read committed
        a: delete from t where id = 1
        b: select count(*) from t => [(2,)]
        a: set transaction read only => 1568
        a: set autocommit = 1
        b: select count(*) from t => [(1,)]
    """,
    "schema changes and begin commit first": """
        a: begin
        a: delete from t where id = 1
        a: create table t (a int) => 1050
        a: rollback
        a: begin
        a: delete from t where id = 2
        a: begin
        a: rollback
        b: select count(*) from t => [(0,)]
    """,
    "savepoints": """
        a: savepoint s
        a: rollback to s => 1305
        a: begin
        a: savepoint first
        a: delete from t where id = 1
        a: savepoint `Second`
        a: delete from t
        a: set @x = 1, time_zone = '+01:00'
        a: rollback to savepoint second
        a: select id, @x, @@time_zone from t => [(2, 1, '+01:00')]
        a: release savepoint first
        a: rollback to second => 1305
        a: rollback
        a: select count(*), @@time_zone from t => [(2, '+01:00')]
    """,
    "access modes": """
        a: start transaction read only
        a: delete from t => 1792
        a: commit and chain
        a: delete from t => 1792
        a: commit
        a: set transaction read only
        a: select count(*) from t => [(2,)]
        a: delete from t where id = 1
        a: set session transaction read only
        a: delete from t => 1792
        a: start transaction read write
        a: delete from t
    """,
    "the snapshot is taken by the first read of a table": """
        a: begin
        a: select 1
        a: update t set v = 1 where id = 1
        b: insert into t (k) values (30)
        a: select count(*) from t => [(3,)]
        c: start transaction with consistent snapshot
        b: insert into t (k) values (40)
        a: select count(*) from t => [(3,)]
        c: select count(*) from t => [(3,)]
        a: select count(*) from t for update => [(4,)]
        a: select count(*) from t => [(3,)]
    """,
    "read committed sees each commit": """
        a: set session transaction isolation level read committed
        a: begin
        a: select count(*), @@transaction_isolation from t => [(2, 'READ-COMMITTED')]
        b: insert into t (k) values (30)
        a: select count(*) from t => [(3,)]
    """,
    "a write acts on the newest row, and later reads see all of that row": """
        a: begin
        a: select count(*) from t => [(2,)]
        b: update t set k = k + 1
        b: insert into t (k) values (30), (40)
        a: update t set v = k where id in (1, 3)
        a: select * from t order by id => [(1, 11, 11), (2, 20, 0), (3, 30, 30)]
        a: select id from t where k in (11, 30) order by id => [(1,), (3,)]
        a: select id from t where k = 10 => []
        a: savepoint s
        a: update t set v = 5
        a: select count(*) from t where v = 5 => [(4,)]
        a: rollback to s
        a: select * from t order by id => [(1, 11, 11), (2, 20, 0), (3, 30, 30)]
        a: commit
        b: select * from t order by id => [(1, 11, 11), (2, 21, 0), (3, 30, 30), (4, 40, 0)]
    """,
    "a table that is newer than the snapshot cannot be read": """
        a: start transaction with consistent snapshot
        b: create table u (a int primary key)
        a: select * from u => 1412
        a: select count(*) from t => [(2,)]
    """,
    "a lock that is not granted fails only its statement": """
        a: begin
        a: update t set v = 1 where id = 1
        b: set innodb_lock_wait_timeout = 1
        b: begin
        b: update t set v = 2 where id = 2
        b: select * from t where id = 1 for update nowait => 3572
        b: update t set v = 2 where id = 1 => 1205
        b: commit
        c: select v from t order by id => [(0,), (2,)]
    """,
    "user variables": """
        a: set @a = 1, @b := @a, @`C d` = 'x', @e = (select max(k) from t) + 1
        a: select @A, @b, @'c d', @e, @unset, 'me@a' => [(1, None, 'x', 21, None, 'me@a')]
        a: select k, id into @k, @id from t where id = @a
        a: select k from t where id = @id + 1 into @a
        a: select @k, @a => [(10, 20)]
        a: select k into @k from t => 1172
        a: select 1, 2 into @k => 1222
        a: select k into @k from t where id = 9
        a: show count(*) warnings => [(1,)]
        a: set @a = 'now text'
        a: select @k, @a => [(10, 'now text')]
        b: select @k => [(None,)]
    """,
    "system variables": """
        a: /*!40101 SET @OLD = @@SQL_MODE, SQL_MODE = 'no_auto_value_on_zero', unique_checks = OFF */
        a: insert into t (id) values (0)
        a: select @@sql_mode, min(id) from t => [('NO_AUTO_VALUE_ON_ZERO', 0)]
        a: select @@session.unique_checks, @@global.unique_checks => [(0, 1)]
        a: set sql_mode = @old, @@local.sql_notes = false, innodb_lock_wait_timeout = 3
        a: set innodb_lock_wait_timeout = default
        a: select @@sql_mode = @@global.sql_mode, @@sql_notes, @@innodb_lock_wait_timeout => [(1, 0, 50)]
        a: set autocommit = 0, sql_mode = 'x' => 1231
        a: show variables like 'AUTOCOMMI_' => [('autocommit', 'ON')]
        a: set nope = 1 => 1193
        a: select @@nope => 1193
        a: set version = 'a' => 1238
        a: select @@session.version => 1238
        a: set autocommit = 5 => 1231
        a: set wait_timeout = 'a' => 1232
        a: set time_zone = '+15:00' => 1298
        a: set time_zone = 'x' => 1298
        a: set time_zone = '-1:30'
        a: select @@time_zone, cast(from_unixtime(86400) as char) => [('-01:30', '1970-01-01 22:30:00')]
        a: set names nope => 1115
        a: set names utf8mb4 collate latin1_bin => 1253
        a: set names utf8
        a: show variables where variable_name in ('character_set_client') => [('character_set_client', 'utf8mb3')]
    """,
    "what a session remembers of its last statement": """
        a: insert into t (k) values (1), (2)
        a: select last_insert_id(), row_count() => [(3, 2)]
        a: insert into t (id) values (9)
        a: select id from t
        a: select last_insert_id(), @@last_insert_id, row_count(), found_rows() => [(3, 3, -1, 5)]
        a: do last_insert_id(7)
        a: select last_insert_id() => [(7,)]
        a: drop table if exists nope
        a: select @@warning_count => [(1,)]
        a: select * from nope => 1146
        a: show count(*) errors => [(1,)]
        a: show count(*) warnings => [(1,)]
        a: select 1 from t
        a: show warnings => []
    """,
    "prepared statements": """
        a: set @text = 'select k from t where id = ?', @id = 2
        a: prepare s from @text
        a: execute S using @id => [(20,)]
        a: execute s => 1210
        a: create database elsewhere
        a: use elsewhere
        a: execute s using @id => [(20,)]
        a: drop database elsewhere
        a: select database() => [(None,)]
        a: select * from t => 1046
        a: prepare s from 'set @x = ? + 1'
        a: execute s using @id
        a: select @x = 3 => [(1,)]
        a: deallocate prepare s
        a: execute s => 1243
        a: prepare s from 'selec' => 1064
    """,
    "named locks": """
        a: select get_lock('n', 0), get_lock('N', 0), is_free_lock('n') => [(1, 1, 0)]
        b: select get_lock('n', 0), get_lock('n', 0.01), release_lock('n'), release_lock('m') => [(0, 0, 0, None)]
        a: rollback
        a: select release_lock('n'), get_lock('m', 1), release_all_locks() => [(1, 1, 2)]
        b: select is_free_lock('n'), get_lock('n', 0) => [(1, 1)]
        b: select get_lock('', 0) => 3057
        b: do release_all_locks()
    """,
    "a session with table locks uses only those tables": """
        a: create table u (a int primary key)
        a: lock tables t read local
        a: select count(*) from t => [(2,)]
        a: delete from t => 1099
        a: select * from u => 1100
        a: lock tables t write, u write
        a: insert into u select id from t
        a: alter table u add b int
        a: update u set b = 1
        a: unlock tables
        b: select * from u order by a => [(1, 1), (2, 1)]
        a: lock tables nope write => 1146
        a: flush tables with read lock
        a: delete from t => 1223
        a: start transaction with consistent snapshot
        a: unlock tables
        b: delete from t
        a: select count(*) from t => [(2,)]
    """,
    "an update moves the auto-increment counter": """
        a: update t set id = 3 where id = 1
        a: replace into t (k) values (40)
        a: select id, k from t order by id => [(2, 20), (3, 10), (4, 40)]
    """,
    "only queries have a time limit": """
        a: set max_execution_time = 20
        a: select count(*) from t where sleep(30) = 0 => 3024
        a: update t set v = sleep(0.03)
        a: select 1 where sleep(30) = 0 => 3024
    """,
}


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script(connect, name):
    play(connect, SCRIPTS[name])


def is_running(observer, connection) -> bool:
    return any(row[0] == connection.thread_id() and row[7] for row in ask(observer, "show processlist"))


@pytest.mark.parametrize("lock", ["lock tables t read", "lock tables t write", "flush tables with read lock"])
def test_a_table_lock_stops_the_writers_until_it_is_released(connect, lock):
    holder, writer = connect(), connect()
    ask(holder, lock)
    with ThreadPoolExecutor() as pool:
        deleted = pool.submit(ask, writer, "delete from t")
        assert eventually(lambda: is_running(holder, writer))
        for _ in range(20):
            assert ask(holder, "select count(*) from t") == [(2,)]
            ask(holder, "commit")
        assert not deleted.done()
        ask(holder, "unlock tables")
        deleted.result()
    assert ask(holder, "select count(*) from t") == [(0,)]


@pytest.mark.parametrize("lock", ["flush tables with read lock", "lock tables s read, t read, u write"])
@pytest.mark.parametrize("first", ["select 1", "select count(*) from u"])
def test_many_tables_are_locked_while_transactions_write_them_in_any_order(connect, lock, first, request):
    if request.node.callspec.params["server"] == "mysql" and lock.startswith("lock"):
        pytest.skip("MySQL takes these locks one by one, and a writer may lose a deadlock with it")
    holder, stop, commits = connect(), threading.Event(), []
    for name in "su":
        ask(holder, f"create table {name} like t")

    def write(key, tables):
        connection = connect(autocommit=False)
        while not stop.is_set():
            ask(connection, first)
            for name in tables:
                ask(connection, f"insert into {name} (id) values ({key}) on duplicate key update v = v + 1")
            connection.commit()
            commits.append(key)

    with ThreadPoolExecutor(6) as pool:
        writers = [pool.submit(write, *of) for of in enumerate(itertools.permutations("stu"), 10)]
        try:
            for _ in range(size(quick=5, full=50)):
                commits.clear()
                assert eventually(lambda: len(commits) > len(writers))
                ask(holder, lock)
                sums = [ask(holder, f"select sum(v) from {name}") for name in "stus"]
                ask(holder, "unlock tables")
                assert sums == sums[:1] * 4
        finally:
            stop.set()
        # None has lost a deadlock.
        assert [writer.result() for writer in writers] == [None] * 6


@pytest.mark.parametrize(
    ("question", "answer"),
    [("get_lock('n', 0), release_lock('n')", (1, 1)), ("is_free_lock('n')", (1,)), ("release_lock('n')", (None,))],
)
def test_asking_whether_a_named_lock_is_free_never_makes_it_busy(connect, question, answer):
    asker, other, stop = connect(), connect(), threading.Event()

    def keep_asking():
        while not stop.is_set():
            ask(asker, "do " + ", ".join(["is_free_lock('n')"] * 20))

    with ThreadPoolExecutor() as pool:
        asking = pool.submit(keep_asking)
        try:
            assert {row for _ in range(100) for row in ask(other, f"select {question}")} == {answer}
        finally:
            stop.set()
        asking.result()


@pytest.mark.parametrize("step", ["commit", "update t set v = 2 where id = 2", "create table u (a int)"])
def test_the_global_read_lock_stops_an_open_transaction_and_does_not_wait_for_it(connect, step):
    holder, writer, other = connect(), connect(autocommit=False), connect(autocommit=False)
    ask(writer, "update t set v = 1 where id = 1")
    ask(other, "insert into t (k) values (30)")
    ask(holder, "flush tables with read lock")
    with ThreadPoolExecutor() as pool:
        stopped = pool.submit(ask, writer, step)
        try:
            assert eventually(lambda: is_running(holder, writer))
            other.rollback()
            for _ in range(20):
                assert ask(other, "select get_lock('n', 9), release_lock('n')") == [(1, 1)]
                assert ask(other, "select sum(v) from t") == [(0,)]
                other.commit()
            assert not stopped.done()
        finally:
            ask(holder, "unlock tables")
        stopped.result()
    # A transaction that has waited does not keep the lock from being taken again.
    ask(holder, "flush tables with read lock")
    ask(holder, "unlock tables")
    writer.commit()
    assert ask(holder, "select v from t where id = 1") == [(1,)]


@pytest.mark.parametrize("end", ["timeout", "kill"])
def test_a_commit_that_stops_waiting_for_the_global_read_lock_is_rolled_back(connect, end):
    holder, writer = connect(), connect(autocommit=False)
    ask(writer, "update t set v = 1 where id = 1")
    ask(holder, "flush tables with read lock")
    with ThreadPoolExecutor() as pool:
        try:
            if end == "timeout":
                ask(writer, "set lock_wait_timeout = 1, innodb_lock_wait_timeout = 1")
                assert refusal(writer, "commit") == 1205
            else:
                stopped = pool.submit(refusal, writer, "commit")
                assert eventually(lambda: is_running(holder, writer))
                ask(holder, f"kill query {writer.thread_id()}")
                assert stopped.result() in (1180, 1317)
                # The owner answers in order, so it has seen the commit before the unlock.
                ask(writer, "select get_lock('n', 9), release_lock('n')")
        finally:
            ask(holder, "unlock tables")
    assert ask(holder, "select v from t where id = 1 for update") == [(0,)]


@pytest.mark.parametrize("writing", [0, 1], ids=["owner", "member"])
@pytest.mark.full_tier
def test_an_asyncio_commit_at_the_global_read_lock_times_out_or_is_canceled(tmp_path, writing):
    async def unlock_after(commit, holder):
        try:
            await commit
        finally:
            ask(holder, "unlock tables")
            # Block the loop until the commits have passed, so that no callback can cancel one late.
            ask(holder, "insert into t values (1)")

    async def run(db, holder):
        async with (
            db.aio.transaction(lock_timeout=None) as large,
            db.aio.transaction(lock_timeout=0.05) as hurried,
            db.aio.transaction(lock_timeout=None) as canceled,
            db.aio.transaction(lock_timeout=None) as patient,
        ):
            for key, tx in enumerate((hurried, canceled, patient)):
                await tx.insert(db.table("t"), {"id": key})
            await large.insert_many(db.table("big"), [{"id": key} for key in range(5000)])
            ask(holder, "flush tables with read lock")
            # A large commit runs in the executor, whose thread must finish while the lock is still held.
            large.commit().cancel()
            await asyncio.get_running_loop().shutdown_default_executor()
            abandoned, awaited = asyncio.create_task(unlock_after(canceled.commit(), holder)), patient.commit()
            # The owner answers in order, so the other two commits are waiting by then.
            with pytest.raises(ex.LockTimeout):
                await asyncio.wait_for(hurried.commit(), PATIENCE_S)
            abandoned.cancel()
            with pytest.raises(asyncio.CancelledError):
                await abandoned
            await awaited

    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        members = [enter(au.open(tmp_path, shared=True, lease=PATIENCE_S)) for _ in range(2)]
        holder = enter(enter(serving(members[0])).connect())
        ask(holder, "create table t (id int primary key)")
        ask(holder, "create table big (id int primary key)")
        asyncio.run(run(members[writing], holder))
        assert ask(holder, "select * from t order by id") == [(1,), (2,)]
        ask(holder, "insert into t values (0)")
        ask(holder, "insert into big values (0)")


def test_the_global_read_lock_outlasts_a_change_of_owner(tmp_path):
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        owner, *members = (enter(au.open(tmp_path, shared=True, lease=PATIENCE_S)) for _ in range(3))
        servers = [enter(serving(member)) for member in members]
        writer, other = (enter(servers[0].connect()) for _ in range(2))
        pool = enter(ThreadPoolExecutor())
        for statement in ("create table t (id int primary key)", "begin", "insert into t values (1)"):
            ask(writer, statement)
        with servers[1].connect() as holder:
            ask(holder, "flush tables with read lock")
            committed = pool.submit(ask, writer, "commit")
            assert eventually(lambda: is_running(other, writer))
            owner.close()
            ask(other, "set lock_wait_timeout = 1")
            assert refusal(other, "insert into t values (2)") == 1205
            assert (ask(holder, "select * from t"), committed.done()) == ([], False)
        committed.result()
        assert ask(other, "select * from t") == [(1,)]


@pytest.mark.parametrize("writing", [0, 1], ids=["owner", "member"])
def test_the_global_read_lock_stops_the_commits_of_another_instance(tmp_path, writing):
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        servers = [enter(serving(enter(au.open(tmp_path, shared=True, lease=PATIENCE_S)))) for _ in range(2)]
        writer, other = (enter(servers[writing].connect()) for _ in range(2))
        pool = enter(ThreadPoolExecutor())
        for statement in ("create table t (id int primary key)", "begin", "insert into t values (1)"):
            ask(writer, statement)
        with servers[1 - writing].connect() as holder:
            ask(holder, "flush tables with read lock")
            committed = pool.submit(ask, writer, "commit")
            assert eventually(lambda: is_running(other, writer))
            ask(other, "set lock_wait_timeout = 1")
            assert refusal(other, "insert into t values (2)") == 1205
            assert (ask(holder, "select * from t"), committed.done()) == ([], False)
            ask(other, "set lock_wait_timeout = default")
            inserted = pool.submit(ask, other, "insert into t values (3)")
        committed.result()
        inserted.result()
        assert ask(other, "select * from t order by id") == [(1,), (3,)]


def test_a_wait_for_many_tables_ends_and_leaves_nothing_locked(connect):
    holder, writer = connect(), connect(autocommit=False)
    ask(holder, "create table s like t")
    ask(writer, "delete from t")
    ask(holder, "set innodb_lock_wait_timeout = 1, lock_wait_timeout = 1")
    assert refusal(holder, "lock tables s write, t write") == 1205
    ask(connect(), "insert into s (k) values (1)")


BOTH = "select v, n from t left join s using (id) where id = 1"
FIFTH = "select v from t where id = 5"
ADD = "update s set n = 110"


@pytest.mark.parametrize(
    ("held", "waiting", "query", "rows"),
    [
        ([ADD], "update t join s using (id) set v = v + n, n = 0", BOTH, [(110, 0)]),
        ([ADD], "update t join s using (id) set v = 1, n = 0 where n = 10", BOTH, [(0, 110)]),
        ([ADD], "delete t, s from t join s using (id) where n = 10", BOTH, [(0, 110)]),
        ([ADD], "update t left join s on s.id = t.id and n < 50 set n = n + 1", BOTH, [(0, 110)]),
        ([ADD], "update s set n = (select m from (select max(n) m from s for update) d) + 1", BOTH, [(0, 111)]),
        ([ADD], "insert into t (id, v) select 5, n from s", FIFTH, [(110,)]),
        ([ADD], "insert into t (id, v) values (5, (select n from s where id = 1))", FIFTH, [(110,)]),
        ([ADD], "replace into t (id, v) select 5, sum(n) from s", FIFTH, [(110,)]),
        ([ADD], "insert into t (id) values (1) on duplicate key update v = (select n from s)", BOTH, [(110, 110)]),
        ([ADD], "update t join s using (id) set v = n", BOTH, [(110, 110)]),
        ([ADD], "update t set v = (select n from s where s.id = t.id) where id = 1", BOTH, [(110, 110)]),
        ([ADD], "delete from t where id in (select id from s where n = 10)", BOTH, [(0, 110)]),
        (["insert into t (id, v) select 5, n from s", "delete from s"], ADD, "select count(*) from s", [(0,)]),
        (["replace into s values (2, 'a', 7)"], "select n from s where name = 'a' for update", None, [(7,)]),
        ([ADD, "insert into s values (2, 'b', 0)"], "select max(id) from s for update", None, [(2,)]),
    ],
)
def test_a_statement_that_has_waited_for_a_lock_acts_on_the_newest_rows(connect, held, waiting, query, rows):
    holder, waiter = connect(), connect()
    create = "create table s (id int primary key, name varchar(9) unique, n int)"
    for statement in (create, "insert into s values (1, 'a', 10)", "begin", *held):
        ask(holder, statement)
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(ask, waiter, waiting)
        assert eventually(lambda: is_running(holder, waiter))
        ask(holder, "commit")
    assert (answer.result() or ask(waiter, query)) == rows


@pytest.mark.parametrize("rows", ["", "where id > 10", "where id > 10 and id < 20"])
@pytest.mark.parametrize("level", ["repeatable read", "read committed"])
def test_a_copy_locks_its_source_at_repeatable_read(connect, level, rows):
    mover, writer = connect(), connect()
    fill_source(mover)
    for statement in (f"set transaction isolation level {level}", "begin", f"insert into moved select * from s {rows}"):
        ask(mover, statement)
    ask(writer, "set innodb_lock_wait_timeout = 1")
    if rows:
        assert refusal(writer, "delete from s where id = 5") is None
    assert refusal(writer, "delete from s where id = 15") == (1205 if level == "repeatable read" else None)
    assert ask(mover, "select count(*) from moved") == [({"": 3000, "where id > 10": 2989}.get(rows, 9),)]


CHILD, ORPHAN = "insert into c values (1, 1)", "delete from t where id = 1"


@pytest.mark.parametrize(
    ("action", "held", "waiting", "number", "children"),
    [
        ("restrict", CHILD, ORPHAN, 1451, 1),
        ("restrict", CHILD, "update t set id = 7 where id = 1", 1451, 1),
        ("cascade", CHILD, ORPHAN, None, 0),
        ("restrict", ORPHAN, CHILD, 1452, 0),
        ("restrict", "insert into t (id) values (3)", "insert into c values (1, 3)", None, 1),
        ("restrict", f"{CHILD}; commit; delete from c", ORPHAN, None, 0),
        ("cascade", ORPHAN, "insert into c select 1, 1", 1452, 0),
    ],
)
def test_a_child_and_the_removal_of_its_parent_wait_for_each_other(connect, action, held, waiting, number, children):
    holder, waiter = connect(autocommit=False), connect(autocommit=False)
    ask(holder, f"create table c (id int primary key, t int, foreign key (t) references t (id) on delete {action})")
    for statement in held.split("; "):
        ask(holder, statement)
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(refusal, waiter, waiting)
        assert eventually(lambda: is_running(holder, waiter))
        holder.commit()
    assert answer.result() == number
    waiter.commit()
    assert ask(holder, "select count(*) from c") == [(children,)]


@pytest.mark.parametrize(
    ("held", "waiting", "then", "number"),
    [
        (CHILD, ORPHAN, "update t set v = v + 1 where id = 1", 1451),
        (
            "update t set v = 1 where id = 2",
            "update t join c on t = t.id set c.t = v where t.id = 2",
            "delete from c",
            None,
        ),
    ],
)
def test_a_waiting_statement_holds_no_lock_that_comes_later_in_the_order(connect, held, waiting, then, number):
    holder, waiter = connect(autocommit=False), connect()
    ask(waiter, "create table c (id int primary key, t int, foreign key (t) references t (id))")
    ask(waiter, "insert into c values (2, 2)")
    ask(holder, held)
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(refusal, waiter, waiting)
        assert eventually(lambda: is_running(holder, waiter))
        assert refusal(holder, then) is None
        holder.commit()
    assert answer.result() == number


def fill_source(connection) -> None:
    """Makes a table that is too large to read by rows, and an empty one like it."""
    ask(connection, "create table s (id int primary key, n int, body varchar(200))")
    ask(connection, "create table moved like s")
    ask(connection, "insert into s values " + ", ".join(f"({key}, 1, '{key:0150}')" for key in range(3000)))


def test_a_large_copy_locks_the_rows_that_come_to_match_while_it_waits(connect):
    holder, mover, adder = connect(autocommit=False), connect(autocommit=False), connect()
    fill_source(adder)
    ask(adder, "update s set n = 0 where id = 2")
    ask(holder, "update s set n = 1 where id in (1, 2)")
    ask(holder, "update s set body = '' where id = 1")
    with ThreadPoolExecutor() as pool:
        copied = pool.submit(ask, mover, "insert into moved select * from s where id > 0 and n > 0")
        assert eventually(lambda: is_running(holder, mover))
        added = pool.submit(ask, adder, "update s set n = n + 100 where id = 2")
        assert eventually(lambda: is_running(holder, adder))
        holder.commit()
        copied.result()
        assert ask(mover, "select n from moved where id = 2") == ask(mover, "select n from s where id = 2 for share")
        mover.commit()
    added.result()


def test_changes_that_only_read_a_table_do_not_wait_for_each_other(connect):
    both = [connect(autocommit=False), connect(autocommit=False)]
    fill_source(both[0])
    both[0].commit()
    for source in ("sum(n) from s", "n from s where id = 1", "sum(n) from s"):
        for connection in both:
            ask(connection, f"insert into t (v) select {source}")
    assert ask(both[0], "select sum(v) from t") == [(6001,)]


def test_a_source_that_is_read_again_has_its_effects_once(connect):
    own = connect()
    fill_source(own)
    ask(own, "select last_insert_id(0)")
    ask(own, "insert ignore into moved select id, last_insert_id(last_insert_id() + 1), '' from s where id = 7")
    ask(own, "insert into moved select id, last_insert_id(last_insert_id() + 1), body from s where id > 7")
    assert ask(own, "select min(n), max(n) from moved") == [(1, 2993)]


@pytest.mark.parametrize("name", ["Bob", "Smith, John", 'a"c'])
def test_a_duplicate_in_a_key_that_ignores_case_is_shown_as_typed(connect, name):
    own = connect()
    ask(own, "create table u (id int primary key, org decimal(3, 1), name varchar(50), unique key named (org, name))")
    ask(own, "insert into u values (1, 7.5, %s), (2, 7.5, '')", (name.lower(),))
    for statement in ("insert into u values (3, 7.5, %s)", "update u set name = %s where id = 2"):
        with pytest.raises(pymysql.IntegrityError) as error:
            ask(own, statement, (name,))
        assert error.value.args == (1062, f"Duplicate entry '7.5-{name}' for key 'u.named'")


def test_a_deadlock_rolls_one_whole_transaction_back(connect):
    both = [connect(autocommit=False), connect(autocommit=False)]
    for key, connection in enumerate(both, 1):
        ask(connection, f"update t set v = v + 1 where id = {key}")
    with ThreadPoolExecutor() as pool:
        numbers = list(pool.map(refusal, both, [f"update t set v = v + 1 where id = {key}" for key in (2, 1)]))
    assert set(numbers) == {None, 1213}
    for connection in both:
        connection.commit()
    assert ask(connect(), "select v from t") == [(1,), (1,)]


def test_kill_ends_a_statement_or_a_connection(connect):
    killer, victim = connect(), connect(autocommit=False)
    ask(victim, "delete from t where id = 1")
    with ThreadPoolExecutor() as pool:
        number = pool.submit(refusal, victim, "select count(*) from t where sleep(3600) = 0")
        assert eventually(lambda: is_running(killer, victim))
        ask(killer, f"kill query {victim.thread_id()}")
        assert number.result() == 1317
    assert ask(victim, "select id, connection_id() from t") == [(2, victim.thread_id())]
    ask(killer, f"kill {victim.thread_id()}")
    assert ask(killer, "select count(*) from t for update") == [(2,)]
    assert refusal(victim, "select 1") in (1053, 2006, 2013)


@pytest.mark.parametrize(
    ("statement", "rows"),
    [("select sleep(3600)", [(1,)]), ("select sleep(3600) + 1, sleep(3600)", [(2, 1)]), ("do sleep(3600)", [])],
)
def test_a_sleep_without_a_table_gives_1_when_it_is_cut_short(connect, statement, rows):
    killer, victim = connect(), connect()
    state = f"select state from information_schema.processlist where id = {victim.thread_id()}"
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(ask, victim, statement)
        assert eventually(lambda: ask(killer, state) == [("User sleep",)])
        ask(killer, f"kill query {victim.thread_id()}")
        assert answer.result() == rows
    assert ask(victim, "select sleep(0.01)") == [(0,)]


def test_concurrent_transfers_need_no_retry_and_each_snapshot_is_whole(connect):
    def transfer(connection):
        for _ in range(size(quick=8, full=100)):
            before = ask(connection, "select sum(v) from t")
            ask(connection, "update t set v = v + 1 where id = 1")
            ask(connection, "update t set v = v - 1 where id = 2")
            assert before == ask(connection, "select sum(v) from t") == [(0,)]
            connection.commit()

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(transfer, [connect(autocommit=False) for _ in range(4)]))
    assert ask(connect(), "select v from t where id = 1") == [(4 * size(quick=8, full=100),)]


def test_plain_reads_see_the_snapshot_under_the_rows_that_the_transaction_has_changed(connect):
    chance, own, other = random.Random(1), connect(autocommit=False), connect()
    ask(other, "create table r (id int primary key, k int, v int, body mediumtext, key (k))")
    ask(other, "insert into r values " + ", ".join(f"({key}, 0, 0, '')" for key in range(100, 400)))
    committed = {}
    for _ in range(size(quick=8, full=60)):
        ask(own, "start transaction with consistent snapshot")
        snapshot, changed, locked, saved = dict(committed), {}, set(), None
        for step in range(1, 25):
            key, k, action = chance.randrange(6), chance.randrange(1, 4), chance.random()
            newest = (committed | changed).get(key)
            if action < 0.4 and key not in locked:
                committed[key] = (k, 0, chr(65 + step) * chance.choice([1, 20_000]))
                ask(other, "replace into r values (%s, %s, %s, %s)", (key, *committed[key]))
            elif action < 0.7 and newest:
                locked.add(key)
                changed[key] = (newest[0], newest[1] + 1, newest[2])
                ask(own, "update r set v = v + 1 where id = %s", (key,))
            elif action < 0.75:
                ask(own, "savepoint s")
                saved = dict(changed)
            elif action < 0.8 and saved is not None:
                ask(own, "rollback to s")
                changed = dict(saved)
            else:
                seen = sorted((key, *row) for key, row in (snapshot | changed).items())
                assert ask(own, "select * from r where id < 100 order by id") == seen
                assert sorted(ask(own, f"select * from r where k = {k}")) == [row for row in seen if row[1] == k]
        own.commit()
        committed |= changed
    assert ask(other, "select * from r where id < 100 order by id") == sorted((k, *r) for k, r in committed.items())


@pytest.mark.parametrize(
    "statement",
    [
        "set global max_connections = 1",
        "set global transaction read only",
        "set @@global.autocommit = 0",
        "set sql_log_bin = 0",
        "set auto_increment_increment = 2",
        "commit release",
        "xa start 'a'",
    ],
)
def test_what_would_change_a_meaning_is_refused(served_module, statement):
    with served_module.connect() as connection:
        assert refusal(connection, statement) == 1235


def test_an_open_connection_learns_at_once_that_its_region_replica_was_promoted(tmp_path):
    with au.open(tmp_path / "us", region="us") as source:
        replica = source.create_region_replica(tmp_path / "eu", region="eu")
        with replica, serving(replica) as served, served.connect() as connection:
            assert ask(connection, "select @@read_only") == [(1,)]
            replica.promote()
            assert ask(connection, "select @@read_only") == [(0,)]


def test_a_session_reads_the_past(served):
    with served.connect() as connection:
        ask(connection, "create table t (a int primary key)")
        ask(connection, f"set aurora_read_at = '{served.db.vdl}'")
        served.db.sql("insert into t values (1)")
        assert ask(connection, "select count(*) from t") == [(0,)]
        ask(connection, "set aurora_read_at = default")
        assert ask(connection, "select count(*) from t") == [(1,)]


def test_a_domain_holds_whose_function_asks_for_the_user(db):
    body = "BEGIN RETURN name = current_user; END"
    db.sql(f"CREATE FUNCTION is_own(name text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS '{body}'")
    db.sql("CREATE DOMAIN own_name AS text CHECK (is_own(VALUE))")
    db.sql("CREATE TABLE named (name own_name)")
    with db.sql_session(dialect="mysql") as session:
        session.sql("insert into named values ('admin')")
        for statement in ("insert into named values ('ann')", "update named set name = 'ann'"):
            with pytest.raises(au.AuroraError, match="own_name_check"):
                session.sql(statement)
