"""Stored programs with several sessions, users and interfaces. ``cases/programs`` compares them with MySQL."""

import random
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import mysql.connector
import pytest
from pymysql.constants import CLIENT

import aurora_engine as au
from tests.mysql.servers import ask, refusal, serving
from tests.support import PATIENCE_S, eventually

SCHEMA = """
CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL);
CREATE TABLE total (n int);
CREATE TABLE log (who text);
INSERT INTO total VALUES (0);
CREATE FUNCTION twice(n int) RETURNS int DETERMINISTIC RETURN 2 * n;
CREATE FUNCTION noted() RETURNS int BEGIN INSERT INTO log VALUES (current_user()); RETURN 1; END;
CREATE TRIGGER doubles BEFORE INSERT ON t FOR EACH ROW BEGIN
  IF NEW.n < 0 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'negative'; END IF;
  SET NEW.n = twice(NEW.n);
END;
CREATE TRIGGER adds AFTER INSERT ON t FOR EACH ROW UPDATE total SET n = n + NEW.n;
CREATE PROCEDURE put(id int) BEGIN START TRANSACTION; INSERT INTO t VALUES (id, 1); COMMIT; SELECT n FROM total; END;
CREATE PROCEDURE pair(a int, INOUT b int, OUT c text) BEGIN SELECT a; SELECT b, 'x'; SET b = a + b, c = 'out'; END;
"""


def results(connection, script: str) -> list:
    with connection.cursor() as cursor:
        cursor.execute(script)
        found = [list(cursor)]
        while cursor.nextset():
            found.append(list(cursor))
    return found


@pytest.fixture
def admin(served):
    with served.connect(client_flag=CLIENT.MULTI_STATEMENTS) as connection:
        results(connection, SCHEMA)
        yield connection


@pytest.fixture
def ann(served, admin):
    results(admin, "CREATE USER ann; GRANT SELECT, INSERT ON t TO ann")
    with served.connect(user="ann") as connection:
        yield connection


def test_a_call_gives_each_result_and_then_a_status(admin):
    found = results(admin, "SET @b = 2; CALL pair(1, @b, @c); SELECT @b, @c")
    assert found == [[], [(1,)], [(2, "x")], [], [(3, "out")]]


def test_the_connector_reads_results_and_out_parameters(served, admin):
    with mysql.connector.connect(**served.address()) as connection, connection.cursor() as cursor:
        assert tuple(cursor.callproc("pair", (1, 2, None))) == (1, 3, "out")


def test_a_prepared_call_ends_with_its_out_parameters(served, admin):
    with mysql.connector.connect(
        **served.address(), use_pure=True, client_flags=[CLIENT.PS_MULTI_RESULTS]
    ) as connection:
        prepared = connection.cmd_stmt_prepare(b"CALL pair(?, ?, ?)")
        header = connection.cmd_stmt_execute(prepared["statement_id"], (1, 2, None), prepared["parameters"])
        found = []
        # The driver has no public way to the next binary result.
        while not isinstance(header, dict):
            connection.unread_result = True
            found.append(connection.get_rows(binary=True, columns=header[1])[0])
            header = connection._handle_binary_result(connection._socket.recv())
    assert found == [[(1,)], [(2, "x")], [(3, "out")]]


def test_a_routine_needs_a_grant_and_runs_as_its_definer(admin, ann):
    assert [refusal(ann, text) for text in ("SELECT noted()", "CALL put(1)")] == [1370, 1370]
    ask(admin, "GRANT EXECUTE ON FUNCTION noted TO ann")
    assert ask(ann, "SELECT noted(), current_user()") == [(1, "ann@%")]
    assert ask(admin, "TABLE log") == [("admin@%",)]
    assert ask(ann, "SELECT routine_name, routine_definition FROM information_schema.routines") == [("noted", None)]
    ask(admin, "ALTER FUNCTION noted SQL SECURITY INVOKER")
    assert refusal(ann, "SELECT noted()") == 1142
    ask(admin, "GRANT EXECUTE ON aurora.* TO ann")
    assert ask(ann, "CALL put(1)") == [(2,)]
    assert [refusal(ann, text) for text in ("CALL put(1)", "TABLE total")] == [1062, 1142]
    results(admin, "REVOKE EXECUTE ON aurora.* FROM ann")
    ann.rollback()
    assert refusal(ann, "CALL put(2)") == 1370


def test_definitions_need_their_privileges(admin, ann):
    assert refusal(ann, "CREATE PROCEDURE p() TABLE log") == 1044
    assert refusal(ann, "DROP PROCEDURE put") == 1370
    assert refusal(ann, "ALTER PROCEDURE put COMMENT 'mine'") == 1370
    assert refusal(ann, "DROP TRIGGER adds") == 1142
    assert refusal(ann, "CREATE TRIGGER x BEFORE DELETE ON t FOR EACH ROW DO 1") == 1142
    assert refusal(ann, "ALTER TABLE t PARTITION BY HASH (id)") == 1142
    ask(admin, "GRANT CREATE ROUTINE, TRIGGER ON aurora.* TO ann")
    assert refusal(ann, "CREATE DEFINER = admin PROCEDURE p() TABLE log") == 1227
    assert refusal(ann, "CREATE DEFINER = admin TRIGGER x BEFORE DELETE ON t FOR EACH ROW DO 1") == 1227
    ask(ann, "CREATE PROCEDURE p() TABLE log")
    assert [refusal(admin, text) for text in ("CALL p", "DROP USER ann", "CALL p")] == [1142, None, 1449]


def test_a_routine_of_an_unknown_definer_gains_no_privileges(admin, ann):
    ask(admin, "CREATE DEFINER = gone PROCEDURE peek() SQL SECURITY DEFINER TABLE log")
    ask(admin, "GRANT EXECUTE ON PROCEDURE peek TO ann")
    assert refusal(ann, "CALL peek()") == 1449


def test_a_trigger_runs_as_its_definer(admin, ann):
    ask(ann, "INSERT INTO t VALUES (1, 1)")
    assert ask(admin, "TABLE total") == [(2,)]
    ask(admin, "GRANT TRIGGER ON t TO ann")
    ask(ann, "CREATE TRIGGER x BEFORE DELETE ON t FOR EACH ROW DELETE FROM total")
    assert refusal(admin, "DELETE FROM t") == 1142
    refusal(admin, "DROP USER ann")
    assert refusal(admin, "DELETE FROM t")


@pytest.mark.parametrize(("security", "error"), [("DEFINER", None), ("INVOKER", 1142)])
def test_a_view_is_changed_with_the_privileges_that_it_names(admin, ann, security, error):
    results(admin, f"CREATE SQL SECURITY {security} VIEW v AS SELECT n FROM total; GRANT SELECT, UPDATE ON v TO ann")
    assert [refusal(ann, text) for text in ("TABLE v", "UPDATE v SET n = 1", "DELETE FROM v")] == [error, error, 1142]


@pytest.mark.parametrize("statement", ["CALL spin()", "SELECT spun()"])
@pytest.mark.parametrize("step", ["BEGIN END", "SELECT count(*) INTO @n FROM t"])
def test_no_handler_keeps_a_loop_from_being_cancelled(served, admin, statement, step):
    handler = "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION, 1317 BEGIN END"
    ask(admin, f"CREATE PROCEDURE spin() BEGIN {handler}; DO get_lock('runs', 0); LOOP {step}; END LOOP; END")
    ask(admin, "CREATE FUNCTION spun() RETURNS int BEGIN CALL spin(); RETURN 1; END")
    with served.connect(read_timeout=PATIENCE_S) as other, ThreadPoolExecutor() as pool:
        outcome = pool.submit(refusal, other, statement)
        assert eventually(lambda: outcome.done() or ask(admin, "SELECT is_free_lock('runs')") == [(0,)])
        ask(admin, f"KILL QUERY {other.thread_id()}")
        assert (outcome.result(), ask(other, "SELECT twice(1)")) == (1317, [(2,)])


def test_events_and_spatial_types_are_refused(admin):
    assert refusal(admin, "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO SET @a = 1") == 1235
    assert refusal(admin, "CREATE TABLE places (at point)") == 1235


def test_depth_is_limited(served, admin):
    ask(admin, "CREATE PROCEDURE down(n int) IF n > 0 THEN CALL down(n - 1); END IF")
    assert refusal(admin, "CALL down(1)") == 1456
    ask(admin, "SET max_sp_recursion_depth = 255")
    ask(admin, "CALL down(50)")
    assert refusal(admin, "CALL down(1000)") in {1436, 1456}
    assert refusal(admin, "CREATE PROCEDURE deep() " + "BEGIN " * 9999 + "END; " * 9998 + "END")
    ask(admin, "CREATE FUNCTION ping() RETURNS int RETURN pong()")
    served.db.sql("CREATE FUNCTION pong() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN ping(); END'")
    assert refusal(admin, "SELECT ping()") in {1424, 1436}


def test_concurrent_triggers_lose_no_update(served, admin):
    def work(first):
        with served.connect() as connection:
            for key in range(first, 120, 4):
                ask(connection, f"CALL put({key})" if first % 2 else f"INSERT INTO t VALUES ({key}, 1)")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))
    assert ask(admin, "TABLE total") == [(240,)]


def test_a_statement_that_waits_calls_its_function_once(served, admin):
    def work(first):
        with served.connect() as connection:
            for key in range(first, 80, 4):
                insert = f"INSERT INTO copy SELECT {key} + noted() FROM total"
                ask(connection, insert if first % 2 else "UPDATE total SET n = n + noted()")

    ask(admin, "CREATE TABLE copy (n int)")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))
    assert ask(admin, "SELECT n, (SELECT count(*) FROM log) FROM total") == [(40, 80)]


def test_functions_of_other_interfaces_can_be_called(served, admin):
    served.db.sql("CREATE FUNCTION joined(a text, n int) RETURNS text LANGUAGE sql AS 'SELECT a || n / 2'")
    served.db.sql("CREATE FUNCTION half(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN n / 2; END'")
    served.db.create_function("shout", str.upper, parameters=["text"], returns="text")
    assert ask(admin, "SELECT joined('a', 5), HALF('7'), shout('b')") == [("a2", 3, "B")]


def test_other_interfaces_meet_the_programs_after_a_restart(tmp_path):
    with au.open(tmp_path) as db, serving(db) as server, server.connect(client_flag=CLIENT.MULTI_STATEMENTS) as client:
        results(client, SCHEMA + "ALTER TABLE t PARTITION BY RANGE (id) (PARTITION p VALUES LESS THAN (9))")
    with au.open(tmp_path) as db:
        db.sql("INSERT INTO t VALUES (1, twice(5))")
        with db.transaction() as tx:
            tx.insert(db.table("t"), {"id": 2, "n": 100})
        with pytest.raises(au.AuroraError, match="negative"), db.transaction() as tx:
            tx.insert(db.table("t"), {"id": 3, "n": -1})
        with pytest.raises(au.AuroraError, match="partition"), db.transaction() as tx:
            tx.insert(db.table("t"), {"id": 9, "n": 1})
        assert db.sql("CALL put(4)", dialect="mysql").to_list() == [(222,)]


def test_damaged_statements_fail_cleanly(admin):
    files = sorted(Path(__file__).with_name("cases").glob("programs/*.sql"))
    text = "".join(path.read_text() for path in files)
    statements = re.findall(r"^(?:CREATE|ALTER|SELECT \* FROM JSON_TABLE) ?.*", text, re.MULTILINE)
    chance = random.Random(1)
    for statement in statements * 10:
        tokens = re.findall(r"'[^']*'|[\w@.]+|\S", statement)
        at = chance.randrange(len(tokens))
        tokens[at : at + chance.choice([0, 1, 2, 999])] = chance.sample(tokens, chance.randrange(2))
        try:
            results(admin, " ".join(tokens))
        except admin.Error as error:
            assert "internal" not in str(error), tokens  # noqa: PT017 - some of them succeed
    assert ask(admin, "SELECT 1") == [(1,)]
