"""A backtrack does what its preview shows, and the way forward stays open."""

from __future__ import annotations

import datetime as dt
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine.console import agent
from tests.console.client import Client
from tests.support import eventually

SCHEMA = """
    CREATE TABLE t (id int PRIMARY KEY, note text, n int CONSTRAINT positive CHECK (n > 0), parent int);
    INSERT INTO t VALUES (1, 'one', 1), (2, NULL, 2), (3, repeat('long', 50000), 3);
    ALTER TABLE t ADD CONSTRAINT fk FOREIGN KEY (parent) REFERENCES shared; CREATE INDEX by_n ON t (n);
    CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$;
    CREATE TRIGGER audit BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f();
    CREATE TYPE mood AS ENUM ('sad'); CREATE DOMAIN small AS int CONSTRAINT below CHECK (VALUE < 9);
    CREATE TYPE pair AS (a int); CREATE SCHEMA spare; CREATE SEQUENCE numbers
"""
CHANGES = [
    ("ALTER TABLE t DROP note", {"t": (0, 2, 0)}, "restored column note on t"),
    ("ALTER TABLE t ADD extra int DEFAULT 5", {"t": (0, 3, 0)}, "removed column extra on t"),
    ("ALTER TABLE t RENAME note TO remark", {}, "restored column note on t, removed column remark on t"),
    ("ALTER TABLE t ALTER parent TYPE bigint", {}, "reverted column parent on t"),
    ("ALTER TABLE t ALTER n SET DEFAULT 1", {}, "reverted column n on t"),
    ("ALTER TABLE t DROP CONSTRAINT positive", {}, "restored constraint positive on t"),
    ("ALTER TABLE t DROP CONSTRAINT fk", {}, "restored constraint fk on t"),
    ("DROP INDEX by_n; CREATE INDEX by_n ON t (n DESC)", {}, "reverted index by_n on t"),
    ("ALTER TABLE t DISABLE TRIGGER audit", {}, "reverted trigger audit on t"),
    ("DROP TRIGGER audit ON t", {}, "restored trigger audit on t"),
    ("ALTER FUNCTION f SECURITY DEFINER", {}, "reverted routine f"),
    ("ALTER TYPE mood ADD VALUE 'glad'", {}, "reverted type mood"),
    ("ALTER DOMAIN small DROP CONSTRAINT below", {}, "reverted type small"),
    ("DROP TYPE pair", {}, "restored type pair"),
    ("DROP SCHEMA spare", {}, "restored schema spare"),
    ("ALTER SEQUENCE numbers INCREMENT 2", {}, "reverted sequence numbers"),
    ("GRANT CREATE ON DATABASE aurora TO ann", {}, "reverted database aurora"),
    ("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ann", {}, "removed default privileges admin"),
    ("UPDATE t SET remark = remark WHERE id = 3", {}, ""),
    ("UPDATE t SET remark = remark || '!' WHERE id = 3", {"t": (0, 1, 0)}, ""),
    ("DROP TABLE t", {"t": (3, 0, 0)}, "restored table t"),
]  # fmt: skip


def effects(found: dict[str, Any]) -> tuple[dict[str, tuple[int, int, int]], str]:
    assert all(one["complete"] for one in found["tables"])
    rows = {one["name"]: (one["restored"], one["reverted"], one["removed"]) for one in found["tables"]}
    return rows, ", ".join(f"{one['effect']} {one['kind']} {one['name']}" for one in found["objects"])


def test_a_preview_shows_each_kind_of_change(db: au.Cluster, admin: Client) -> None:
    admin.rows(SCHEMA)
    admin.rows("ALTER TABLE t ADD kept text; UPDATE t SET kept = note")
    for change, rows, objects in CHANGES:
        before = db.vdl
        admin.rows(change)
        assert effects(admin.post("backtrack/preview", lsn=before)) == (rows, objects), change
        if change.endswith("DROP note"):
            admin.rows("ALTER TABLE t RENAME kept TO note")


def test_a_preview_shows_the_contents_of_a_dropped_database(db: au.Cluster, admin: Client) -> None:
    admin.rows("CREATE DATABASE shop")
    admin.rows("CREATE TABLE orders AS SELECT generate_series(1, 3) AS id", database="shop")
    before = db.vdl
    admin.rows("DROP DATABASE shop")
    assert effects(admin.post("backtrack/preview", lsn=before)) == (
        {"shop.public.orders": (3, 0, 0)},
        "restored database shop, restored table shop.public.orders",
    )


def test_a_preview_shows_the_objects_of_mysql(db: au.Cluster, admin: Client) -> None:
    with db.sql_session(dialect="mysql") as mysql:
        mysql.sql("CREATE TABLE posts (id int PRIMARY KEY, day date)")
        before = db.vdl
        mysql.sql("CREATE TRIGGER stamp BEFORE INSERT ON posts FOR EACH ROW SET NEW.day = '2020-01-02'")
        mysql.sql("CREATE PROCEDURE tidy() DELETE FROM posts")
        mysql.sql("INSERT INTO posts (id) VALUES (1)")
    assert effects(admin.post("backtrack/preview", lsn=before)) == (
        {"posts": (0, 0, 1)},
        "removed routine tidy, removed trigger stamp on posts",
    )


def test_a_preview_counts_the_last_rows_of_a_large_table(db: au.Cluster, admin: Client) -> None:
    db.sql("CREATE TABLE large (id int PRIMARY KEY, day date)")
    db.sql("INSERT INTO large SELECT generate_series(1, 200000), 'infinity'")
    before = db.vdl
    db.sql("DELETE FROM large WHERE id > 199800")
    assert effects(admin.post("backtrack/preview", lsn=before)) == ({"large": (200, 0, 0)}, "")


def test_a_backtrack_undoes_nothing_that_its_preview_lacks(db: au.Cluster, admin: Client) -> None:
    admin.post("snapshots", name="good")
    admin.rows("DELETE FROM shared")
    for change in ("INSERT INTO secret VALUES (3)", "CREATE VIEW v AS SELECT 1"):
        shown = admin.post("backtrack/preview", snapshot="good")
        admin.rows(change)
        assert admin.try_post("backtrack", lsn=shown["lsn"], from_lsn=shown["from_lsn"]).status == 409
    assert admin.rows("SELECT count(*) FROM secret") == [["3"]]

    shown = admin.post("backtrack/preview", snapshot="good")
    admin.rows("INSERT INTO secret VALUES (4); DELETE FROM secret WHERE id = 4")
    admin.post("backtrack", lsn=shown["lsn"], from_lsn=shown["from_lsn"])
    assert admin.rows("SELECT count(*) FROM shared") == [["2"]]


def test_a_commit_in_the_last_instant_is_reported(
    db: au.Cluster, admin: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    check = agent._unchanged_up_to
    before = db.vdl
    admin.rows("DELETE FROM shared")
    monkeypatch.setattr(agent, "_unchanged_up_to", lambda *given: (check(*given), db.sql("DELETE FROM secret"))[0])
    assert admin.post("backtrack", lsn=before, from_lsn=db.vdl)["unseen_commits"]


def test_a_snapshot_from_before_the_window_is_previewed_and_reached(db: au.Cluster, admin: Client) -> None:
    point = admin.post("snapshots", name="old")
    admin.rows("DELETE FROM shared")
    db.set_backtrack_window(dt.timedelta(0))

    def has_left_the_window() -> bool:
        db.sql("UPDATE secret SET note = note")
        return db.backtrack_window.earliest > dt.datetime.fromisoformat(point["created"])

    eventually(has_left_the_window, every_s=0.1)
    shown = admin.post("backtrack/preview", snapshot="old")
    assert effects(shown) == ({"shared": (2, 0, 0)}, "")
    admin.post("backtrack", lsn=shown["lsn"])
    assert admin.rows("SELECT count(*) FROM shared") == [["2"]]


def test_the_way_forward_outlasts_further_backtracks_and_a_restart(tmp_path: Path) -> None:
    with au.open(tmp_path / "shop") as db:
        db.sql("CREATE TABLE t (n int)")
        points = []
        for n in range(3):
            points.append(db.vdl)
            db.sql("INSERT INTO t VALUES ($1)", [n])
        db.backtrack(points[2])
        db.backtrack(points[1])
    with au.open(tmp_path / "shop") as db, db.serve(port=0, console_port=0, trust=True) as server:
        admin = Client(server.console_url).log_in()
        second, first = admin.get("history")["abandoned"]
        assert first["forked"] == second["forked"] < second["time"] < first["time"] < first["abandoned"]
        for timeline, count in ((second, 2), (first, 3)):
            assert effects(admin.post("backtrack/preview", lsn=timeline["lsn"])) == ({"t": (1, 0, 0)}, "")
            admin.post("backtrack", lsn=timeline["lsn"])
            assert admin.rows("SELECT count(*) FROM t") == [[str(count)]]
            assert timeline not in admin.get("history")["abandoned"]
