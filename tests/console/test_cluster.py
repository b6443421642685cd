"""The state of the cluster, its history, and the actions."""

from __future__ import annotations

import datetime as dt
import json
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote

import pytest

import aurora_engine as au
from aurora_engine.console import preview, web
from aurora_engine.console.instances import Instance, Instances
from aurora_engine.console.recorder import Recorder
from aurora_engine.console.storage import healthy_copies, node_state
from aurora_engine.server import Server
from tests.cli.serving import ask, serving
from tests.console.client import PASSWORD, Client
from tests.support import eventually


def states(client: Client) -> dict[str, str]:
    return {node["name"]: node["state"] for zone in client.get("cluster")["zones"] for node in zone["nodes"]}


def test_a_fault_shows_and_ends_by_itself(admin: Client) -> None:
    admin.post("faults", target="az2/node4", seconds=1)
    assert eventually(lambda: "fault ended" in [one["kind"] for one in admin.get("metrics")["events"]], every_s=0.1)
    assert eventually(lambda: admin.get("cluster")["health"] == "healthy", every_s=0.1)
    assert [one["subject"] for one in admin.get("metrics")["events"] if "fault" in one["kind"]] == ["az2/node4"] * 2


def test_a_fault_takes_the_alias_of_a_node(admin: Client) -> None:
    assert admin.post("faults", target="az2-b", seconds=600)["target"] == "az2/node4"
    nodes = [node for zone in admin.get("cluster")["zones"] for node in zone["nodes"]]
    assert [node["path"] for node in nodes if node["state"] == "unreachable"] == ["az2/node4"]


def test_a_fault_ends_with_the_console(db: au.Cluster, server: Server, admin: Client) -> None:
    admin.post("faults", target="az1", seconds=600)
    with db.faults.node_down("az2-a"):
        server.stop()
        assert db.faults.active == ("node down at az2/node3",)


def test_the_console_works_without_a_quorum(visitor: Client, admin: Client) -> None:
    admin.post("faults", target="az1", seconds=600)
    cluster = admin.get("cluster")
    assert (cluster["health"], cluster["copies"]["fewest"], cluster["quorum"]["can_commit"]) == ("degraded", 4, True)
    assert [name for name, state in states(admin).items() if state == "unreachable"] == ["az1/node1", "az1/node2"]

    admin.post("faults", target="az3/node5", seconds=600)
    later = visitor.log_in()
    cluster = later.get("cluster")
    assert (cluster["health"], cluster["quorum"]["can_commit"]) == ("critical", False)
    assert all(fault["ends"] > cluster["now"] for fault in cluster["faults"])
    for fault in cluster["faults"]:
        later.post("faults/end", id=fault["id"])
    assert eventually(lambda: later.get("cluster")["health"] == "healthy", every_s=0.1)


@pytest.mark.parametrize(
    ("health", "complete_to", "reported", "expected"),
    [
        ("healthy", 100, 4, ("healthy", 6)),
        ("healthy", 99, 4, ("behind", 5)),
        ("repairing", 0, 4, ("repairing", 5)),
        ("unreachable", 100, 6, ("unreachable", 5)),
    ],
)
def test_copies_in_flight_do_not_count_as_unhealthy(db: au.Cluster, health, complete_to, reported, expected) -> None:
    status = replace(db.status(), copies={reported: 3})
    state = node_state(replace(status.nodes[0], state=health, complete_to=complete_to), 100, is_taken_down=False)
    assert (state, *healthy_copies(status, [state, *["healthy"] * 5])) == expected


def test_samples_are_taken_before_anyone_looks(db: au.Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(web, "SAMPLE_S", 0.05)
    taken = []
    take_sample = Recorder.take_sample
    monkeypatch.setattr(Recorder, "take_sample", lambda it: taken.append(take_sample(it)))
    db.sql("CREATE TABLE t (n int)")
    with db.serve(port=0, console_port=0, trust=True) as server:
        assert eventually(lambda: db.sql("INSERT INTO t VALUES (1)").rowcount and len(taken) > 5)
        before_login = dt.datetime.now(dt.UTC).isoformat()
        admin = Client(server.console_url).log_in()
        samples = [one for one in admin.get("metrics")["samples"] if one["time"] < before_login]
        assert len(samples) > 5
        for figure in ("commits_per_s", "commit_ms", "cache_hit_percent", "volume_bytes"):
            assert any(one[figure] for one in samples), figure
        assert admin.get(f"metrics?after={quote(samples[2]['time'])}")["samples"][0] == samples[3]


def test_a_failover_needs_a_replica(db: au.Cluster, admin: Client) -> None:
    assert admin.try_post("failover").status == 409
    writer, replica = db.instances[0], db.add_replica("second")
    assert admin.try_post("failover", to=writer).status == 400
    assert admin.post("failover", **{"from": writer})["to"] == replica == admin.get("cluster")["instances"][0]["name"]
    assert admin.try_post("failover", **{"from": writer}).status == 409
    assert admin.post("sql", sql="DELETE FROM shared")["error"] is None


def test_a_backtrack_is_previewed_and_can_be_reversed(admin: Client) -> None:
    admin.rows("CREATE DATABASE other")
    admin.rows("CREATE SCHEMA s; CREATE TABLE s.log AS SELECT 1 AS n", database="other")
    point = admin.post("snapshots", name="good")
    assert admin.try_post("snapshots", name="good").status == 409
    admin.rows("DELETE FROM s.log", database="other")
    admin.rows("""
        UPDATE shared SET note = 'changed' WHERE id = 1; INSERT INTO shared VALUES (3, 'new'), (4, 'new');
        DROP TABLE secret; CREATE VIEW v AS SELECT 1; ALTER ROLE ann NOLOGIN; ALTER TABLE shared ADD extra int
    """)

    def effects(**target: object) -> tuple[dict[str, tuple[int, ...]], set[tuple[str, ...]]]:
        found = admin.post("backtrack/preview", **target)
        assert all(one["complete"] for one in found["tables"])
        rows = {one["name"]: (one["restored"], one["reverted"], one["removed"]) for one in found["tables"]}
        return rows, {tuple(one.values()) for one in found["objects"]}

    undone = {"shared": (0, 1, 2), "secret": (2, 0, 0), "other.s.log": (1, 0, 0)}
    objects = {
        ("table", "secret", "restored"), ("column", "extra on shared", "removed"), ("view", "v", "removed"),
    }  # fmt: skip
    for target in ({"snapshot": "good"}, {"lsn": point["lsn"]}, {"time": point["created"]}):
        assert effects(**target) == (undone, objects)
    assert admin.try_post("backtrack/forward").status == 409

    done = admin.post("backtrack", snapshot="good")
    assert admin.rows("SELECT note FROM shared ORDER BY id") == [["one"], ["two"]]
    assert admin.get("history")["last_backtrack"]["from_lsn"] == done["from_lsn"]
    assert effects(lsn=done["from_lsn"])[0]["secret"] == (0, 0, 2)
    assert admin.try_post("backtrack/forward", from_lsn=done["from_lsn"] + 1).status == 409
    admin.post("backtrack/forward", from_lsn=done["from_lsn"])
    assert admin.rows("SELECT count(*) FROM shared") == [["4"]]
    admin.post("snapshots/delete", name="good")
    history = admin.get("history")
    assert (history["last_backtrack"], history["snapshots"]) == (None, [])


def test_a_preview_covers_every_kind_of_table(db: au.Cluster, admin: Client) -> None:
    admin.rows("""
        CREATE TABLE "odd.name" (id uuid PRIMARY KEY, tags text[], doc jsonb, span interval, n numeric, raw bytea);
        CREATE TABLE parts (n int) PARTITION BY RANGE (n); CREATE TABLE low PARTITION OF parts DEFAULT;
        CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM parts; CREATE DATABASE doomed;
        CREATE TABLE dates (day date, at timestamptz)
    """)
    with db.sql_session(dialect="mysql") as mysql:
        for statement in ("CREATE DATABASE blog", "CREATE TABLE blog.posts (id int AUTO_INCREMENT PRIMARY KEY)"):
            mysql.sql(statement)
        before = db.vdl
        mysql.sql("INSERT INTO blog.posts VALUES ()")
    admin.rows("""
        INSERT INTO "odd.name" VALUES (gen_random_uuid(), '{a}', '{"k": 1}', '1 day', 1.5, 'x');
        INSERT INTO parts VALUES (1), (2); REFRESH MATERIALIZED VIEW counted; TRUNCATE secret; DROP DATABASE doomed;
        INSERT INTO dates VALUES ('infinity', '-infinity')
    """)
    found = admin.post("backtrack/preview", lsn=before)
    tables = {one["name"]: one for one in found["tables"]}
    assert tables.keys() == {"odd.name", "low", "counted", "secret", "blog.public.posts", "dates"}
    assert (tables["low"]["removed"], tables["secret"]["restored"]) == (2, 2)
    assert tables["odd.name"]["examples"][0]["now"].items() >= {("doc", '{"k": 1}'), ("raw", "\\x78")}
    assert all(one["complete"] for one in tables.values())
    assert tables["dates"]["examples"] == [{"now": {"day": "infinity", "at": "-infinity"}, "then": None}]
    assert found["objects"] == [{"kind": "database", "name": "doomed", "effect": "restored"}]


def test_a_preview_names_privileges_that_would_return(db: au.Cluster, admin: Client) -> None:
    admin.rows("GRANT pg_monitor TO ann; CREATE VIEW v AS SELECT 1 AS n; CREATE POLICY p ON secret USING (true)")
    before = db.vdl
    admin.rows("""
        REVOKE pg_monitor FROM ann; REVOKE SELECT ON shared FROM ann; CREATE OR REPLACE VIEW v AS SELECT 2 AS n;
        ALTER POLICY p ON secret USING (false)
    """)
    objects = admin.post("backtrack/preview", lsn=before)["objects"]
    assert {one["name"]: one["effect"] for one in objects} == dict.fromkeys(("shared", "v", "p on secret"), "reverted")


def test_a_preview_that_runs_out_of_time_says_so(db: au.Cluster, admin: Client, monkeypatch) -> None:
    monkeypatch.setattr(preview, "COMPARE_S", 0)
    tables = admin.post("backtrack/preview", lsn=db.vdl)["tables"]
    assert {one["name"]: one["complete"] for one in tables} == {"secret": False, "shared": False}


def test_a_backtrack_keeps_the_login_of_a_newer_role(db: au.Cluster, visitor: Client) -> None:
    before = db.vdl
    db.sql(f"CREATE ROLE late SUPERUSER LOGIN PASSWORD '{PASSWORD}'")
    late = visitor.log_in("late")
    assert late.post("backtrack/preview", lsn=before)["objects"] == []
    late.post("backtrack", lsn=before)
    assert late.rows("SELECT current_user") == [["late"]]


def test_a_single_servers_console_follows_its_demotion(tmp_path: Path) -> None:
    with (
        serving(tmp_path / "shop", "--trust", "--console-port", "0") as first,
        serving(tmp_path / "shop", "--trust") as second,
    ):
        admin = Client(first.announced["console_url"]).log_in()
        admin.rows("CREATE TABLE t AS SELECT 1 AS n; SELECT aurora_snapshot('s'); DELETE FROM t")
        admin.post("failover")

        def instances():
            return [(one["name"], one["role"], one["served"]) for one in admin.get("cluster")["instances"]]

        # The demoted server opens a further handle, through which its clients write.
        assert eventually(lambda: len(instances()) == 3, every_s=0.1)
        relay = (f"worker-{first.process.pid}", "worker", False)
        assert instances() == [("instance-2", "writer", False), ("instance-1", "replica", True), relay]
        assert admin.post("backtrack/preview", snapshot="s")["tables"][0]["restored"] == 1
        undone = admin.post("backtrack", snapshot="s")["from_lsn"]
        assert ask(second.url, "SELECT n FROM t") == 1
        assert admin.post("backtrack/preview", lsn=undone)["tables"][0]["removed"] == 1
        fault = admin.post("faults", target="az1", seconds=600)
        assert admin.get("cluster")["faults"] == [fault]
        admin.post("faults/end", id=fault["id"])
        admin.post("failover", to="instance-1")
        admin.rows("DELETE FROM t")


@pytest.mark.crash
def test_sql_goes_to_the_promoted_instance_before_the_old_writer_reports_its_new_role() -> None:
    roles = {"old": "writer", "new": "writer"}
    instances = Instances(lambda: [Instance(name, role, print) for name, role in roles.items()])
    instances.await_writer("new")
    assert instances.pick().name == "new"

    roles["new"] = "replica"
    assert instances.pick().name == "old"


def test_the_console_of_a_supervisor_outlives_its_writers_and_is_audited(tmp_path: Path) -> None:
    log = tmp_path / "audit.jsonl"
    flags = ("--replicas", "1", "--console-port", "0", "--http-port", "0", "--audit-log", str(log))
    with serving(tmp_path / "shop", *flags, password=PASSWORD) as served:
        visitor = Client(served.announced["console_url"])
        admin = visitor.log_in()

        def roles() -> list[tuple[str, str]]:
            return [(one["name"], one["role"]) for one in admin.try_get("cluster").json.get("instances", ())]

        admin.rows(f"CREATE TABLE t (n int); CREATE ROLE ann LOGIN PASSWORD '{PASSWORD}'")
        first, second = (one["name"] for one in served.instances("writer", "replica"))
        assert admin.post("sql", sql="DELETE FROM t", instance=second)["error"]["sqlstate"] == "25006"
        assert admin.get("queries/running")["errors"] == []

        assert admin.post("failover")["to"] == second
        assert admin.post("sql", sql="INSERT INTO t VALUES (1)")["results"][0]["status"] == "INSERT 0 1"
        assert admin.get("queries/running")["errors"] == []

        served.kill(served.instances("writer", "replica")[0])
        assert eventually(lambda: roles() == [(first, "writer"), (second, "replica")], every_s=0.1)
        served.instances("writer", "replica")
        assert admin.rows("SELECT n FROM t") == [["1"]]
        assert [one["subject"] for one in admin.get("metrics")["events"] if one["kind"] == "failover"] == [
            second,
            first,
        ]

        admin.post("snapshots", name="s")
        admin.post("backtrack", snapshot="s")
        admin.post("faults/end", id=admin.post("faults", target="az1", seconds=60)["id"])
        visitor.try_post("login", user="ann", password="a wrong one")
        visitor.log_in("ann").try_post("failover")
        visitor.request("GET", "/api/cluster", headers={"Origin": "http://other.example"})

    assert not any(secret in log.read_text() for secret in (PASSWORD, "a wrong one", admin.token))
    records = [one for one in map(json.loads, log.read_text().splitlines()) if one["interface"] == "console"]
    assert all(one["address"].startswith("127.0.0.1:") and not one["address"].endswith(":0") for one in records)
    seen = [(one["event"], one["outcome"], one.get("user")) for one in records]
    assert [one for one in seen if one[:2] != ("login", "accepted")] == [
        ("schema", "committed", "admin"), ("role", "committed", "admin"), ("statement", "refused", "admin"),
        ("failover", "succeeded", "admin"), ("snapshot", "succeeded", "admin"), ("backtrack", "succeeded", "admin"),
        ("fault", "succeeded", "admin"), ("fault", "succeeded", "admin"), ("login", "refused", "ann"),
        ("request", "refused", "ann"), ("request", "refused", None),
    ]  # fmt: skip
    assert seen.count(("login", "accepted", "ann")) == 1
