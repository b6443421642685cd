"""The editor, the running statements and the top statements."""

from __future__ import annotations

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from typing import Any

import psycopg
import pytest

import aurora_engine as au
from aurora_engine.console import editor, wire
from aurora_engine.console.transactions import Transactions
from aurora_engine.server import Server
from tests.cli.serving import ask, connect
from tests.console.client import PASSWORD, Client
from tests.support import eventually


def running(client: Client) -> dict[str, dict[str, Any]]:
    answer = client.get("queries/running")
    assert answer["errors"] == []
    return {one["query"]: one for one in answer["statements"]}


def test_a_script_runs_until_its_first_error(admin: Client) -> None:
    script = """
        INSERT INTO shared VALUES (3, NULL); SELECT id, note, ';' FROM shared WHERE id > 1 ORDER BY id;
        DO $$ BEGIN RAISE NOTICE 'hello'; END $$; SELECT nothing FROM shared; DELETE FROM shared
    """
    answer = admin.post("sql", sql=script)
    inserted, selected, done = answer["results"]
    assert (inserted["status"], inserted["columns"], done["notices"]) == ("INSERT 0 1", None, ["NOTICE: hello"])
    assert selected["columns"][:2] == [{"name": "id", "numeric": True}, {"name": "note", "numeric": False}]
    assert selected["rows"] == [["2", "two", ";"], ["3", None, ";"]]
    assert (answer["error"]["sqlstate"], answer["error"]["statement"]) == ("42703", "SELECT nothing FROM shared;")
    assert admin.rows("SELECT count(*) FROM shared") == [["3"]]


def test_a_transaction_ends_with_its_run(admin: Client) -> None:
    assert admin.post("sql", sql="BEGIN; DELETE FROM shared")["rolled_back"]
    assert not admin.post("sql", sql="BEGIN; DELETE FROM shared WHERE id = 1; COMMIT")["rolled_back"]
    assert admin.rows("SELECT id FROM shared") == [["2"]]


@pytest.mark.parametrize(
    ("script", "undone", "failed", "left"),
    [
        ("+3; BEGIN; +4; +1; +5; COMMIT", [2, 3], 4, [3]),
        ("BEGIN; +3; COMMIT; +1; +4", [], 4, [3]),
        ("BEGIN; +3; ROLLBACK; +4; BEGIN; +5", [1, 2, 5, 6], None, [4]),
        ("BEGIN; +3; COMMIT AND CHAIN; +4; ROLLBACK AND CHAIN; +5; END", [4], None, [3, 5]),
        ('BEGIN; +3; SAVEPOINT B; +4; SAVEPOINT c; ROLLBACK TO "b" /* c */; +5; COMMIT', [4, 5], None, [3, 5]),
        ("BEGIN; SAVEPOINT a; +3; SAVEPOINT a; +4; RELEASE a; ROLLBACK TO SAVEPOINT a; COMMIT", [3, 4, 5, 6], None, []),
        ("BEGIN; +3; INSERT INTO child VALUES (9); COMMIT; +4", [1, 2, 3], 4, []),
    ],
)  # fmt: skip
def test_a_script_tells_which_statements_have_lasted(admin: Client, script, undone, failed, left) -> None:
    admin.rows("CREATE TABLE child (id int REFERENCES shared DEFERRABLE INITIALLY DEFERRED)")
    answer = admin.post("sql", sql=re.sub(r"\+(\d)", r"INSERT INTO shared VALUES (\1)", script))
    assert answer["statements"] == script.count(";") + 1
    assert (answer["error"] and answer["error"]["number"]) == failed
    outcomes = dict(enumerate((one["outcome"] for one in answer["results"]), 1))
    assert outcomes == {number: "rolled back" if number in undone else "committed" for number in outcomes}
    assert admin.rows("SELECT id FROM shared WHERE id > 2 ORDER BY id") == [[str(key)] for key in left]


def test_a_commit_that_gets_no_answer_may_have_lasted() -> None:
    transactions = Transactions()
    transactions.note("BEGIN;", "BEGIN", is_open=True)
    transactions.fail("-- done\nCOMMIT;", is_lost=True)
    assert (transactions.close(), transactions.outcomes) == (False, ["unknown"])


def test_rows_are_counted_beyond_those_shown(admin: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    def result(sql: str) -> tuple[str | None, int, int, bool]:
        [only] = admin.post("sql", sql=sql)["results"]
        return only["status"], only["row_count"], len(only["rows"]), only["stopped"]

    admin.rows("""
        INSERT INTO shared SELECT generate_series(3, 3000);
        CREATE FUNCTION forget(key int) RETURNS void LANGUAGE sql AS 'DELETE FROM shared WHERE id = key'
    """)
    with monkeypatch.context() as patch:
        patch.setattr(editor, "COUNTED_ROWS_MAX", 2000)
        assert result("UPDATE shared SET note = 'x' RETURNING id") == ("UPDATE 3000", 3000, 1000, False)
        assert result("SELECT id FROM shared") == (None, 2000, 1000, True)
    assert result("SELECT forget(id) FROM shared") == ("SELECT 3000", 3000, 1000, False)
    assert admin.rows("SELECT count(*) FROM shared") == [["0"]]


def test_results_are_bounded(admin: Client) -> None:
    def result(sql: str) -> tuple[int, bool]:
        [only] = admin.post("sql", sql=sql)["results"]
        return len(only["rows"]), only["truncated"]

    most = editor.ROWS_MAX
    assert result(f"SELECT generate_series(1, {most})") == (most, False)
    assert result("SELECT * FROM generate_series(1, 100000) a, generate_series(1, 100000) b") == (most, True)
    assert result(f"COPY (SELECT generate_series(1, {2 * most})) TO STDOUT") == (most, True)
    assert admin.rows("SELECT repeat('x', 3000000), 1") == [["x" * wire.VALUE_BYTES_MAX + "…", "1"]]
    assert result("SELECT repeat('x', 50000) FROM generate_series(1, 200)") == (editor.BYTES_MAX // 50_000 + 1, True)
    # A change is complete even if its rows are not all shown.
    assert result(f"INSERT INTO shared SELECT g FROM generate_series(3, {3 * most}) g RETURNING id") == (most, True)
    assert admin.rows("SELECT count(*) FROM shared") == [[str(3 * most)]]
    assert "\\copy" in admin.post("sql", sql="COPY shared FROM STDIN")["error"]["message"]


def test_a_plan_changes_nothing(admin: Client) -> None:
    def plan(sql: str, mode: str) -> dict[str, Any]:
        return admin.post("sql", sql=sql, mode=mode)["results"][0]["plan"]

    assert "Actual Rows" not in plan("DELETE FROM shared", "explain")["Plan"]
    assert "Execution Time" in plan("DELETE FROM shared", "analyze")
    assert plan("SELECT * FROM shared", "analyze")["Plan"]["Actual Rows"] == 2
    assert admin.try_post("sql", sql="SELECT 1; COMMIT", mode="analyze").status == 400
    assert admin.post("sql", sql="SELECT nothing", mode="explain")["error"]["position"] == 8


@pytest.mark.parametrize("way", ["sql/cancel", "logout"])
def test_a_run_can_be_canceled(db: au.Cluster, admin: Client, ann: Client, way: str) -> None:
    assert admin.post("sql/cancel") == {"canceled": False}
    with ThreadPoolExecutor() as pool:
        run = pool.submit(admin.post, "sql", sql="SELECT pg_sleep(600); DELETE FROM shared")
        assert eventually(lambda: "SELECT pg_sleep(600);" in running(admin), every_s=0.05)
        assert admin.try_post("sql", sql="SELECT 1").status == 409
        assert ann.post("sql/cancel") == {"canceled": False}
        admin.post(way)
        assert run.result()["error"]["sqlstate"] == "57014"
    assert db.sql("SELECT count(*) FROM shared").to_list() == [(2,)]


def test_a_blocker_is_shown_to_those_who_may_see_and_end_it(server: Server, admin: Client, ann: Client) -> None:
    hold, wait = "UPDATE secret SET note = 'held'", "DELETE FROM secret"
    with (
        ThreadPoolExecutor() as pool,
        connect(server.url, password=PASSWORD) as holder,
        connect(server.url, password=PASSWORD) as waiter,
    ):
        holder.execute("BEGIN")
        holder.execute(hold)
        pid = holder.info.backend_pid
        waiting = pool.submit(waiter.execute, wait)
        assert eventually(lambda: running(admin).get(wait, {}).get("blocked_by") == [pid], every_s=0.05)
        seen = running(admin)
        assert (seen.keys(), seen[hold]["state"]) == ({hold, wait}, "idle in transaction")
        assert running(ann) == {}

        target = {"instance": seen[hold]["instance"], "pid": pid}
        assert ann.try_post("queries/terminate", **target).status == 403
        admin.post("queries/cancel", **{**target, "pid": seen[wait]["pid"]})
        with pytest.raises(psycopg.errors.QueryCanceled):
            waiting.result()
        admin.post("queries/terminate", **target)
        assert waiter.execute(wait).rowcount == 2
        holder.close()


def test_a_cancel_stops_only_the_statement_that_was_shown(server: Server, admin: Client, ann: Client) -> None:
    first, second = "SELECT pg_advisory_lock(1)", "SELECT pg_advisory_lock(2)"
    with (
        ThreadPoolExecutor() as pool,
        connect(server.url, password=PASSWORD) as holder,
        connect(server.url, password=PASSWORD) as worker,
    ):

        def shown(statement: str) -> dict[str, Any]:
            eventually(lambda: running(admin).get(statement, {}).get("blocked_by"), every_s=0.05)
            return {name: running(admin)[statement][name] for name in ("instance", "pid", "query_start")}

        holder.execute("SELECT pg_advisory_lock(1), pg_advisory_lock(2)")
        waiting = pool.submit(worker.execute, first)
        ended = shown(first)
        holder.execute("SELECT pg_advisory_unlock(1)")
        waiting.result()
        assert admin.try_post("queries/cancel", **ended).status == 409

        waiting = pool.submit(worker.execute, second)
        present = shown(second)
        assert admin.try_post("queries/cancel", **ended).status == 409
        assert ann.try_post("queries/cancel", **present).status == 403
        admin.post("queries/cancel", **present)
        with pytest.raises(psycopg.errors.QueryCanceled):
            waiting.result()
        assert worker.execute("SELECT 1").fetchone() == (1,)


def test_a_connection_is_not_ended_in_a_later_transaction(server: Server, admin: Client) -> None:
    with connect(server.url, password=PASSWORD) as worker:

        def shown() -> dict[str, Any]:
            [only] = running(admin).values()
            return {name: only[name] for name in ("instance", "pid", "backend_start", "xact_start")}

        worker.execute("BEGIN")
        ended = shown()
        worker.execute("COMMIT")
        worker.execute("BEGIN")
        present = shown()
        assert admin.try_post("queries/terminate", **ended).status == 409
        worker.execute("DELETE FROM shared")
        admin.post("queries/terminate", **present)
        with pytest.raises(psycopg.OperationalError):
            worker.execute("COMMIT")
    assert admin.rows("SELECT count(*) FROM shared") == [["2"]]


def test_an_idle_holder_of_an_advisory_lock_is_shown_and_can_be_ended(server: Server, admin: Client) -> None:
    hold, wait = "SELECT pg_advisory_lock(7)", "SELECT pg_advisory_lock_shared(7)"
    with (
        ThreadPoolExecutor() as pool,
        connect(server.url, password=PASSWORD) as waiter,
        closing(connect(server.url, user="ann", password=PASSWORD)) as holder,
    ):
        holder.execute(hold)
        assert running(admin) == {}
        waiting = pool.submit(waiter.execute, wait)
        eventually(lambda: running(admin).keys() == {hold, wait}, every_s=0.05)
        shown = running(admin)[hold]
        assert (shown["user"], shown["state"], shown["xact_start"]) == ("ann", "idle", None)
        admin.post("queries/terminate", **{name: shown[name] for name in ("instance", "pid", "backend_start")})
        waiting.result()


def test_the_consoles_own_connection_does_not_keep_a_database(server: Server, visitor: Client, admin: Client) -> None:
    for drop in (admin.rows, partial(ask, server.url, password=PASSWORD)):
        admin.rows("CREATE DATABASE shop")
        watcher = visitor.log_in(database="shop")
        assert running(watcher) == {}
        drop("DROP DATABASE shop")
        assert running(watcher) == {}


def test_top_statements_are_ordered_by_time_and_hide_other_roles(admin: Client, ann: Client) -> None:
    admin.rows("SELECT aurora_stat_statements_reset()")
    admin.rows("SELECT pg_sleep(0.05) FROM secret")
    ann.rows("SELECT note FROM shared WHERE id = 1; SELECT note FROM shared WHERE id = 2")
    running(admin)
    admin.get("queries/top")

    top = admin.get("queries/top")["statements"]
    assert [one["total_ms"] for one in top] == sorted((one["total_ms"] for one in top), reverse=True)
    assert next(one for one in top if "pg_sleep" in one["query"])["total_ms"] >= 100
    assert not [one for one in top if "pg_catalog" in one["query"]]
    [own] = ann.get("queries/top")["statements"]
    assert (own["query"], own["calls"], own["rows"]) == ("SELECT note FROM shared WHERE id = $1", 2, 2)
