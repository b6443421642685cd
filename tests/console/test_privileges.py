"""A session has its role's privileges, and lasts no longer than the role's login."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.console import sessions
from aurora_engine.console.api import Api
from tests.cli.serving import connect
from tests.console.client import PASSWORD, Client


def error_of(client: Client, sql: str, **more: str) -> str:
    return client.post("sql", sql=sql, **more)["error"]["sqlstate"]


def test_a_login_follows_the_servers_rules(db: au.Cluster, visitor: Client) -> None:
    db.sql(f"CREATE ROLE barred PASSWORD '{PASSWORD}'")
    db.sql(f"CREATE ROLE expired LOGIN PASSWORD '{PASSWORD}' VALID UNTIL '2001-01-01'")
    db.sql("CREATE ROLE bare LOGIN")
    db.sql("CREATE DATABASE closed")
    db.sql("REVOKE CONNECT ON DATABASE closed FROM PUBLIC")
    for login in (
        {"user": "barred"}, {"user": "expired"}, {"user": "bare"}, {"user": "bare", "password": ""}, {"user": ""},
        {"user": "ann", "database": "closed"}, {"user": "ann", "database": "missing"},
    ):  # fmt: skip
        assert visitor.try_post("login", **{"password": PASSWORD, **login}).status == 401, login
    wrong, unknown = (visitor.try_post("login", user=user, password="wrong") for user in ("ann", "bob"))
    assert (wrong.status, wrong.message.replace("ann", "bob")) == (unknown.status, unknown.message)
    assert visitor.log_in("ann").try_post("sql", sql="SELECT 1", database="closed").status == 403


@pytest.mark.parametrize("password", ["pässwörd ＡＢ\u00a0\u00adx", "bell\u0007Ａ", "\u05d0aＡ"])  # noqa: RUF001
def test_a_password_is_normalized_as_the_server_does(db: au.Cluster, visitor: Client, password: str) -> None:
    db.sql(f"""CREATE ROLE "Zoë, =1" LOGIN PASSWORD '{password}'""")
    assert visitor.log_in("Zoë, =1", password).rows("SELECT current_user") == [["Zoë, =1"]]


def test_guessing_is_throttled_for_that_role_only(visitor: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sessions, "FAILED_LOGINS_MAX", 2)
    monkeypatch.setattr(sessions.Tally, "PERIOD_S", 3600)
    assert [visitor.try_post("login", user="ann", password="wrong").status for _ in range(3)] == [401, 401, 429]
    assert visitor.try_post("login", user="ann", password=PASSWORD).status == 429
    for _ in range(3):
        visitor.log_in()


def test_the_editor_has_only_the_roles_privileges(ann: Client, admin: Client, tmp_path: Path) -> None:
    assert ann.rows("SELECT count(*) FROM shared") == [["2"]]
    for escape in ("", "RESET ROLE;", "RESET SESSION AUTHORIZATION;", "SET ROLE NONE;", "DISCARD ALL;", "RESET ALL;"):
        assert error_of(ann, f"{escape} SELECT * FROM secret") == "42501"
    for statement in (
        "SET ROLE admin", "SET SESSION AUTHORIZATION admin", "DELETE FROM shared", "SELECT * FROM pg_authid",
        "SELECT aurora_snapshot('s')", "ALTER SYSTEM CRASH",
    ):  # fmt: skip
        assert error_of(ann, statement) == "42501", statement
    for mode in ("explain", "analyze"):
        assert error_of(ann, "SELECT * FROM secret", mode=mode) == "42501"
    # Not even a superuser reaches the server's files, as over any other connection.
    assert error_of(admin, f"COPY secret TO '{tmp_path}/out'")
    assert not (tmp_path / "out").exists()


def test_the_consoles_own_queries_call_no_function_of_a_user(
    db: au.Cluster, server, visitor: Client, ann: Client
) -> None:
    db.sql("GRANT CREATE ON SCHEMA public TO ann")
    db.sql("ALTER DATABASE aurora SET search_path = public, pg_catalog")
    for signature in (
        "pg_has_role(oid, text, text) RETURNS bool", "now() RETURNS timestamptz", '"left"(text, int) RETURNS text',
        "clock_timestamp() RETURNS timestamptz", "pg_get_viewdef(oid) RETURNS text",
    ):  # fmt: skip
        ann.rows(f"CREATE FUNCTION {signature} LANGUAGE plpgsql AS $$ BEGIN RAISE 'ran as %', current_user; END $$")
    admin = visitor.log_in()
    with connect(server.url, password=PASSWORD) as busy:
        busy.execute("BEGIN")
        for path in ("queries/running", "queries/top"):
            answer = admin.get(path)
            assert (answer["errors"], bool(answer["statements"])) == ([], True)
    assert admin.post("backtrack/preview", lsn=db.vdl)["objects"] == []


def test_actions_need_a_superuser_at_the_time(db: au.Cluster, ann: Client) -> None:
    open_to_all = {path for (_, path), route in Api.ROUTES.items() if not route.needs_superuser}
    for path in (
        "failover", "snapshots", "snapshots/delete", "backtrack", "backtrack/preview", "backtrack/forward", "faults",
        "faults/end",
    ):  # fmt: skip
        assert f"/api/{path}" not in open_to_all
        assert ann.try_post(path, name="s", lsn=db.vdl, target="az1", seconds=60, id=1).status == 403
    assert (db.snapshots(), db.faults.active) == ([], ())
    db.sql("ALTER ROLE ann SUPERUSER")
    ann.post("snapshots", name="s")
    db.sql("ALTER ROLE ann NOSUPERUSER")
    assert ann.try_post("snapshots/delete", name="s").status == 403


@pytest.mark.parametrize(
    "change",
    [
        "ALTER ROLE ann NOLOGIN",
        "ALTER ROLE ann PASSWORD 'another'",
        "ALTER ROLE ann PASSWORD NULL",
        "ALTER ROLE ann VALID UNTIL '2001-01-01'",
        "ALTER ROLE ann RENAME TO anne",
        "DROP OWNED BY ann; DROP ROLE ann",
        f"DROP OWNED BY ann; DROP ROLE ann; CREATE ROLE ann SUPERUSER LOGIN PASSWORD '{PASSWORD}'",
    ],
)
def test_a_session_ends_with_its_login(db: au.Cluster, ann: Client, change: str) -> None:
    ann.get("queries/running")
    for statement in change.split(";"):
        db.sql(statement)
    assert [ann.try_get(path).status for path in ("history", "cluster")] == [401, 401]
    if change.endswith("NOLOGIN"):
        db.sql("ALTER ROLE ann LOGIN")
    assert ann.try_post("sql", sql="SELECT 1").status == 401


def test_a_session_ends_by_logout_and_with_time(visitor: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    first, second = visitor.log_in("ann"), visitor.log_in("ann")
    first.post("logout")
    assert (first.try_get("session").status, second.try_get("session").status) == (401, 200)
    monkeypatch.setattr(sessions, "IDLE_S", 0)
    assert second.try_get("session").status == 401


def test_a_role_with_one_connection_can_use_every_page(db: au.Cluster, visitor: Client) -> None:
    db.sql("ALTER ROLE ann CONNECTION LIMIT 1")
    ann = visitor.log_in("ann")
    for _ in range(3):
        assert ann.get("queries/running")["errors"] == []
        assert ann.rows("SELECT 1") == [["1"]]


def test_paths_are_for_monitoring_roles(tmp_path: Path) -> None:
    with (
        au.open(tmp_path / "shop", backup=str(tmp_path / "backup")) as db,
        db.serve(port=0, console_port=0, trust=True) as server,
        db.faults.node_down("az1/node1"),
    ):
        db.sql("CREATE ROLE ann LOGIN")
        ann = Client(server.console_url).log_in("ann")
        Client(server.console_url).log_in().post("faults", target="az1/node2", seconds=600)

        def seen() -> str:
            return json.dumps([ann.get(path) for path in ("cluster", "metrics", "history")])

        assert [word for word in (str(tmp_path), "node1", "node2") if word in seen()] == []
        db.sql("GRANT pg_monitor TO ann")
        assert all(word in seen() for word in (str(tmp_path / "shop"), str(tmp_path / "backup"), "node2"))
