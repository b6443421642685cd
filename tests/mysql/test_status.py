"""The status variables count what happens, and Aurora's tables show the instances."""

import socket
from concurrent.futures import ThreadPoolExecutor

import mysql.connector
import pymysql
import pytest

import aurora_engine as au
from tests.mysql.servers import HOST, ask, needs_mysql, refusal, running_mysql, serving
from tests.support import PATIENCE_S, eventually

WORK = """
    CREATE TABLE t (id int PRIMARY KEY, n int); create unique index i on t (n); CREATE VIEW v AS TABLE t;
    INSERT INTO t (id, n) VALUES (1, 1), (2, (SELECT 2)); /* first */ INSERT INTO t SELECT 3, 3; REPLACE t SET id = 4;
    START TRANSACTION; UPDATE t SET n = n + 10, id = id WHERE id < 3; SAVEPOINT s; ROLLBACK TO s; COMMIT; BEGIN;
    UPDATE t JOIN t u USING (id) SET t.n = 0 WHERE id = 1; DELETE FROM t WHERE id IN (3, 4); ROLLBACK;
    (SELECT 1); WITH c AS (SELECT 1) TABLE c; SET @role = 1; SET ROLE NONE; DO 1; SHOW CREATE TABLE t;
    SHOW TABLE STATUS; SHOW FULL TABLES; DESCRIBE t; SHOW GLOBAL VARIABLES LIKE 'port'; ALTER TABLE t ADD c int;
    CREATE USER u; GRANT SELECT ON t TO u; REVOKE SELECT ON t FROM u; DROP USER u; DROP VIEW v; TRUNCATE t; DROP TABLE t
"""
DIGESTS = """
    SELECT left(digest_text, 6), count_star, sum_rows_affected, sum_rows_sent, length(digest),
      digest_text LIKE '%secret%', 0 < min_timer_wait AND max_timer_wait < sum_timer_wait
        AND avg_timer_wait BETWEEN min_timer_wait AND max_timer_wait,
      last_seen BETWEEN first_seen AND now() + INTERVAL 1 SECOND AND first_seen > now() - INTERVAL 1 HOUR
    FROM performance_schema.events_statements_summary_by_digest
    WHERE schema_name = 'digested' AND count_star > 1 AND digest_text LIKE '%note%' ORDER BY 1
"""
TOPOLOGY = """
    SELECT SERVER_ID, SESSION_ID = 'MASTER_SESSION_ID', CPU, REPLICA_LAG_IN_MILLISECONDS >= 0, IS_CURRENT
    FROM information_schema.replica_host_status
    WHERE abs(time_to_sec(timediff(now(), LAST_UPDATE_TIMESTAMP))) <= 300 ORDER BY 1
"""


def status(connection, scope: str = "GLOBAL") -> dict[str, int]:
    return {name: int(value) for name, value in ask(connection, f"SHOW {scope} STATUS") if value.isdigit()}


def growth(before: dict[str, int], after: dict[str, int], *prefixes: str) -> dict[str, int]:
    changed = {name: after[name] - before[name] for name in after if name.startswith(prefixes)}
    return {name: count for name, count in changed.items() if count}


def counted_commands(server) -> dict[str, int]:
    with server.connect() as connection:
        ask(connection, "CREATE DATABASE counted")
        connection.select_db("counted")
        before = status(connection, "SESSION")
        for statement in WORK.split(";"):
            ask(connection, statement)
        connection.ping(reconnect=False)
        return growth(before, status(connection, "SESSION"), "Com_", "Questions")


@needs_mysql
def test_commands_are_counted_as_in_mysql(served):
    with running_mysql() as real:
        assert counted_commands(served) == counted_commands(real)


def digests(server) -> list[tuple]:
    """Those of some statements by two users."""
    with server.connect() as admin:
        for statement in (
            "CREATE DATABASE digested",
            "CREATE USER two IDENTIFIED BY 'x'",
            "GRANT ALL ON digested.* TO two",
        ):
            ask(admin, statement)
        with server.connect(user="two", password="x", database="digested") as other:
            admin.select_db("digested")
            ask(admin, "CREATE TABLE note (id int PRIMARY KEY)")
            ask(admin, "INSERT /* secret */ INTO note VALUES (1), (2)")
            ask(other, "INSERT INTO note /* secret */ VALUES (3), (4)")
            for connection in (admin, other, admin):
                ask(connection, "SELECT id FROM note WHERE id > 1 AND 'secret' <> ''")
            assert refusal(other, "TABLE performance_schema.events_statements_summary_by_digest") == 1142
        ask(admin, "SET time_zone = '-09:00'")
        return ask(admin, DIGESTS)


@needs_mysql
def test_digests_add_up_the_calls_of_all_users_as_in_mysql(served):
    with running_mysql(performance_schema="ON") as real:
        assert digests(served) == digests(real) == [("INSERT", 2, 4, 0, 64, 0, 1, 1), ("SELECT", 3, 0, 9, 64, 0, 1, 1)]


def test_digests_leave_out_the_statements_of_postgresql(served):
    served.db.sql("SELECT 1 AS of_postgresql")
    with served.connect() as admin:
        ask(admin, "SELECT 1 AS of_mysql")
        texts = ask(admin, "SELECT digest_text FROM performance_schema.events_statements_summary_by_digest")
    assert [text for (text,) in texts if " AS of_" in text] == ["SELECT ? AS of_mysql"]


def test_the_global_counts_keep_those_of_ended_connections_and_dropped_tables(served):
    with served.connect() as watcher:
        before = status(watcher)
        with served.connect() as worker:
            ask(worker, "CREATE TABLE t (id int PRIMARY KEY, note longtext)")
            ask(worker, "INSERT INTO t VALUES (1, %s), (2, ''), (3, '')", ["x" * 50_000])
            ask(worker, "UPDATE t SET note = 'y' WHERE id > 1")
            ask(worker, "DELETE FROM t WHERE id = 3")
            assert len(ask(worker, "TABLE t")) == 2
            assert status(watcher)["Threads_connected"] == 2
            ask(worker, "DROP TABLE t")
        served.db.sql("SELECT pg_stat_reset()")
        eventually(lambda: status(watcher)["Threads_connected"] == 1)
        after = status(watcher)
        grown = growth(before, after, "")
        exact = {"Innodb_rows_inserted": 3, "Innodb_rows_updated": 2, "Innodb_rows_deleted": 1, "Com_insert": 1}
        assert {name: grown[name] for name in [*exact, "Connections"]} == exact | {"Connections": 1}
        assert min(grown["Bytes_received"], grown["Bytes_sent"]) > 50_000
        assert min(grown["Innodb_rows_read"], grown["Innodb_buffer_pool_read_requests"]) >= 2
        assert grown["Innodb_log_write_requests"] >= grown["Innodb_log_writes"] > 0
        assert (after["Max_used_connections"], after["Threads_running"], after["Aborted_clients"]) == (2, 1, 0)
        assert after["Innodb_buffer_pool_pages_total"] >= after["Innodb_buffer_pool_pages_data"] > 0
        assert status(watcher, "SESSION")["Com_insert"] == 0
        metric = "SELECT count FROM information_schema.innodb_metrics WHERE name = 'dml_inserts'"
        assert ask(watcher, metric) == [(after["Innodb_rows_inserted"],)]
        assert f"rows inserted {after['Innodb_rows_inserted']}," in ask(watcher, "SHOW ENGINE INNODB STATUS")[0][2]


def test_failed_logins_and_lost_clients_are_counted(served):
    with served.connect() as watcher:
        with pytest.raises(pymysql.OperationalError):
            served.connect(user="nobody")
        socket.create_connection((HOST, served.port)).close()
        served.connect()._force_close()
        aborted = {"Aborted_connects": 2, "Aborted_clients": 1}
        eventually(lambda: aborted.items() <= status(watcher).items())


def test_prepared_statements_are_counted(served):
    with served.connect() as watcher:
        with mysql.connector.connect(**served.address(), use_pure=True, compress=True) as connection:
            assert ask(connection, "SHOW STATUS LIKE 'Compression'") == [("Compression", "ON")]
            before, cursor = status(watcher), connection.cursor(prepared=True)
            for number in (1, 2):
                cursor.execute("SELECT ?", [number])
                assert cursor.fetchall() == [(number,)]
            grown = growth(before, status(watcher), "Com_stmt_prepare", "Com_stmt_execute", "Com_select", "Prepared")
            assert grown == {"Com_stmt_prepare": 1, "Com_stmt_execute": 2, "Com_select": 2, "Prepared_stmt_count": 1}
        eventually(lambda: status(watcher)["Prepared_stmt_count"] == 0)


def test_a_wait_for_a_lock_is_shown_and_counted(served):
    waits = """
        SELECT w.trx_mysql_thread_id, w.trx_state, w.trx_query, b.trx_mysql_thread_id, b.trx_state
        FROM performance_schema.data_lock_waits
        JOIN information_schema.innodb_trx w ON w.trx_id = requesting_engine_transaction_id
        JOIN information_schema.innodb_trx b ON b.trx_id = blocking_engine_transaction_id
    """
    with served.connect() as watcher, served.connect() as holder, served.connect() as waiter:
        for statement in ("CREATE TABLE t (id int PRIMARY KEY)", "INSERT t VALUE (1)", "BEGIN", "DELETE FROM t"):
            ask(holder, statement)
        ask(waiter, f"SET innodb_lock_wait_timeout = {int(PATIENCE_S)}")
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(ask, waiter, "DELETE FROM t WHERE id = 1")
            try:
                row = (waiter.thread_id(), "LOCK WAIT", "DELETE FROM t WHERE id = 1", holder.thread_id(), "RUNNING")
                eventually(lambda: ask(watcher, waits) == [row])
                assert status(watcher)["Innodb_row_lock_current_waits"] == 1
                ask(watcher, "DO sleep(0.01)")
            finally:
                ask(holder, "COMMIT")
            waiting.result()
        after = status(watcher)
        assert (after["Innodb_row_lock_waits"], after["Innodb_row_lock_current_waits"]) == (1, 0)
        assert after["Innodb_row_lock_time"] == after["Innodb_row_lock_time_max"] >= 10
        assert ask(watcher, "TABLE information_schema.innodb_trx") == []


def test_the_connections_of_others_need_process(served):
    with served.connect() as admin:
        ask(admin, "CREATE USER ann")
        with served.connect(user="ann") as ann:
            users = "SELECT user FROM performance_schema.processlist ORDER BY 1"
            assert (ask(ann, users), refusal(ann, "SHOW ENGINE INNODB STATUS")) == ([("ann",)], 1227)
            ask(admin, "GRANT PROCESS ON *.* TO ann")
            assert ask(ann, users) == [("admin",), ("ann",)]
            own = "SELECT processlist_host FROM performance_schema.threads WHERE processlist_user = 'ann'"
            assert ask(admin, own) == [("localhost",)]


def test_each_instance_names_itself_and_the_writer(tmp_path):
    def describe(server) -> tuple:
        with server.connect() as connection:
            ask(connection, "SET time_zone = '+09:00'")
            ((own, is_reader),) = ask(connection, "SELECT @@aurora_server_id, @@innodb_read_only")
            return own, is_reader, ask(connection, TOPOLOGY)

    options = {"shared": True, "lease": PATIENCE_S}
    with (
        au.open(tmp_path, role="writer", name="one", **options) as first,
        au.open(tmp_path, role="replica", name="two", **options) as second,
        serving(first) as one,
        serving(second) as two,
    ):
        topology = [("one", 1, 0, 1, 1), ("two", 0, 0, 1, 1)]
        assert [describe(one), describe(two)] == [("one", 0, topology), ("two", 1, topology)]
        with two.connect() as connection:
            assert ask(connection, "SELECT aurora_version(), @@aurora_version") == [(au.__version__,) * 2]
            assert ask(connection, "SHOW VARIABLES LIKE 'aurora_version'") == [("aurora_version", au.__version__)]
            assert ask(connection, "SHOW REPLICA STATUS") == []
            assert status(connection)["Innodb_page_size"] > 0


def test_both_dialects_list_the_same_instances_and_no_worker(tmp_path):
    options = {"shared": True, "lease": PATIENCE_S}
    with (
        au.open(tmp_path, role="writer", name="one", **options) as first,
        au.open(tmp_path, role="replica", name="two", **options),
        au.open(tmp_path, **options),
        serving(first) as server,
        server.connect() as connection,
    ):
        assert any(name.startswith("worker-") for name in first.instances)
        listed = "SELECT server_id, session_id, is_current FROM {} ORDER BY 1"
        rows = ask(connection, listed.format("information_schema.replica_host_status"))
        assert rows == first.sql(listed.format("aurora_replica_status()")).to_list()
        assert [name for name, _, _ in rows] == ["one", "two"]


def test_the_writer_of_an_exclusive_cluster_changes_in_a_failover(served):
    writer = "SELECT SERVER_ID, @@aurora_server_id FROM information_schema.replica_host_status"
    writer += " WHERE SESSION_ID = 'MASTER_SESSION_ID'"
    served.db.add_replica(name="spare")
    served.db.failover()
    with served.connect() as connection:
        assert ask(connection, writer) == [("spare", "spare")]
