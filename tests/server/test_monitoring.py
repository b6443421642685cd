"""An operator finds who blocks a statement, and how tables are used."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.support import PATIENCE_S, eventually

WAIT = "select wait_event_type, wait_event, pg_blocking_pids(pid) from pg_stat_activity where pid = %s"
PAIRS = """
    select waiter.pid, holder.pid from pg_locks waiter join pg_locks holder
    on (waiter.locktype, waiter.database, waiter.relation, waiter.transactionid, waiter.objid)
        is not distinct from (holder.locktype, holder.database, holder.relation, holder.transactionid, holder.objid)
    where holder.granted and not waiter.granted"""
STARTED = "select waitstart is not null from pg_locks where not granted"
CONFLICTS = [
    ("update t set b = 2", "delete from t", "transactionid"),
    ("update t set b = 2", "alter table t add c int", "relation"),
    ("lock t", "insert into t values (2)", "relation"),
    ("select pg_advisory_xact_lock(1)", "select pg_advisory_xact_lock(1)", "advisory"),
    ("select pg_advisory_lock(1)", "select pg_advisory_lock(1)", "advisory"),
]


def waits(observer, pid, *expected):
    return eventually(lambda: observer.execute(WAIT, [pid]).fetchone() == expected)


@pytest.mark.parametrize("options", [{}, {"shared": True, "lease": PATIENCE_S}], ids=["exclusive", "shared"])
def test_a_blocked_statement_leads_to_its_blocker(tmp_path, options):
    with au.open(tmp_path, **options) as db, serving(db) as served, served.connect() as observer:
        observer.execute("create table t (a int primary key, b int)")
        for held, wanted, event in CONFLICTS:
            observer.execute("insert into t values (1) on conflict do nothing")
            with served.connect() as waiter, ThreadPoolExecutor(1) as pool, served.connect() as holder:
                pids = (waiter.info.backend_pid, holder.info.backend_pid)
                holder.execute(f"begin; {held}")
                pool.submit(waiter.execute, wanted)
                assert waits(observer, pids[0], "Lock", event, [pids[1]]), wanted
                assert waits(observer, pids[1], "Client", "ClientRead", [])
                assert observer.execute(PAIRS).fetchall() == [pids]
                assert eventually(lambda: observer.execute(STARTED).fetchall() == [(True,)])
        left = "select relation::regclass::text from pg_locks"
        assert eventually(lambda: observer.execute(left).fetchall() == [("pg_locks",)])


def test_a_blocker_in_another_process_has_no_pid(tmp_path):
    options = {"shared": True, "lease": PATIENCE_S}
    with au.open(tmp_path, **options) as owner, au.open(tmp_path, **options) as member, serving(member) as served:
        owner.sql("create table t (a int primary key)")
        with (
            served.connect() as observer,
            served.connect() as waiter,
            ThreadPoolExecutor(1) as pool,
            owner.transaction() as tx,
        ):
            tx.sql("insert into t values (1)")
            held = observer.execute("select pid, mode from pg_locks where relation = 't'::regclass")
            assert held.fetchall() == [(None, "RowExclusiveLock")]
            pool.submit(waiter.execute, "insert into t values (1) on conflict do nothing")
            assert waits(observer, waiter.info.backend_pid, "Lock", "transactionid", [0])


def test_scans_and_writes_are_counted(connection):
    connection.execute("create table t (a int primary key, b int unique, c int)")
    connection.execute("insert into t select n, n from generate_series(1, 9) n")
    with connection.cursor().copy("copy t (a) from stdin") as copy:
        copy.write("10\n")
    for mode in ("off", "force"):
        connection.execute(f"set aurora_parallel_query = {mode}")
        connection.execute("select sum(c) from t")
    connection.execute("set aurora_parallel_query = off; set aurora_access_paths = force")
    connection.execute("update t set c = 1 where a < 4; delete from t where b = 5")
    counts = "seq_scan, seq_tup_read, idx_scan, idx_tup_fetch, n_tup_ins, n_tup_upd, n_tup_del, n_live_tup"
    assert connection.execute(f"select {counts} from pg_stat_user_tables").fetchall() == [(2, 20, 2, 4, 10, 3, 1, 9)]
    indexes = connection.execute("select indexrelname, idx_scan, idx_tup_read from pg_stat_user_indexes order by 1")
    assert indexes.fetchall() == [("t_b_key", 1, 1), ("t_pkey", 1, 3)]
    database = "select numbackends, tup_inserted, xact_commit > 0 from pg_stat_database where datname = 'aurora'"
    assert connection.execute(database).fetchone() == (1, 10, True)
    connection.execute("select pg_stat_reset()")
    assert connection.execute(f"select {counts} from pg_stat_user_tables").fetchall() == [(0, 0, 0, 0, 0, 0, 0, 9)]


def test_a_connection_knows_its_addresses(served, connection):
    query = "select host(inet_client_addr()), host(inet_server_addr()), inet_server_port(), ssl from pg_stat_ssl"
    assert connection.execute(query).fetchall() == [("127.0.0.1", "127.0.0.1", served.port, False)]


def test_cascades_and_maintenance_are_counted(connection):
    def counts(columns, table):
        return connection.execute(f"select {columns} from pg_stat_user_tables where relname = %s", [table]).fetchone()

    connection.execute("create table p as select generate_series(1, 3) a")
    connection.execute("alter table p add primary key (a)")
    connection.execute("create table c (a int references p on delete cascade on update cascade)")
    connection.execute("insert into c values (1), (1), (2); delete from p where a = 1; update p set a = 9 where a = 2")
    assert counts("n_tup_ins", "p") == (3,)
    assert counts("n_tup_upd, n_tup_del, pg_stat_get_tuples_deleted(relid)", "c") == (1, 2, 2)
    upkeep = "n_mod_since_analyze, n_ins_since_vacuum, analyze_count, vacuum_count, last_vacuum is null"
    assert counts(upkeep, "c") == (6, 3, 0, 0, True)
    connection.execute("vacuum analyze c")
    connection.execute("insert into c values (3)")
    assert counts(upkeep, "c") == (1, 1, 1, 1, False)


def test_sessions_and_deadlocks_are_counted(served, connection):
    connection.execute("create table t (a int primary key); select pg_stat_reset()")
    with served.connect() as first, served.connect() as second, ThreadPoolExecutor(2) as pool:
        first.execute("begin; insert into t values (1)")
        second.execute("begin; insert into t values (2)")
        own = "select count(*) from pg_stat_activity join pg_locks using (pid) where backend_xid = transactionid"
        assert connection.execute(own).fetchone() == (2,)
        pool.submit(first.execute, "insert into t values (2)")
        pool.submit(second.execute, "insert into t values (1)")
    counts = "deadlocks, pg_stat_get_db_sessions(datid), stats_reset is null"
    query = f"select {counts} from pg_stat_database where datname = 'aurora'"
    assert connection.execute(query).fetchone() == (1, 2, False)


def test_a_copy_shows_its_progress_and_its_wait_for_the_client(served, connection):
    progress = "select relid::regclass::text, command, tuples_processed > 0 from pg_stat_progress_copy"
    connection.execute("create table t (a int)")
    with served.connect() as other:
        pid = other.info.backend_pid
        with other.cursor().copy("copy t from stdin"):
            assert waits(connection, pid, "Client", "ClientRead", [])
            assert eventually(lambda: connection.execute(progress).fetchall() == [("t", "COPY FROM", False)])
        assert connection.execute(progress).fetchall() == []
        other.pgconn.send_query(b"copy (select repeat('x', 9999) from generate_series(1, 999999)) to stdout")
        assert waits(connection, pid, "Client", "ClientWrite", [])
        assert connection.execute(progress).fetchall() == [("-", "COPY TO", True)]
        assert connection.execute("select pg_terminate_backend(%s, 600000)", [pid]).fetchone() == (True,)
        assert connection.execute(WAIT, [pid]).fetchall() == []
        other.close()


def test_functions_describe_each_connection(connection):
    query = "select pg_stat_get_backend_pid(id), pg_stat_get_backend_activity(id) from pg_stat_get_backend_idset() id"
    assert connection.execute(query).fetchall() == [(connection.info.backend_pid, query)]


def test_locks_show_the_id_that_a_transaction_has_asked_for(served, connection):
    connection.execute("create table t (a int)")
    with served.connect() as writer:
        writer.execute("begin; insert into t values (1); select txid_current()")
        own = "select pid, transactionid from pg_locks where transactionid = pg_current_xact_id()::xid"
        rows = writer.execute(own).fetchall()
        seen = connection.execute("select pid, backend_xid from pg_stat_activity where backend_xid is not null")
        assert len(rows) == 1
        assert seen.fetchall() == rows
        assert connection.execute("select max(age(backend_xid)) from pg_stat_activity").fetchone() == (1,)
