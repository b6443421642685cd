"""The editor, the running statements and the top statements."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg
import pytest

import aurora_engine as au
from aurora_engine.console import editor, wire
from aurora_engine.server import Server
from tests.cli.serving import connect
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
