"""The commands that operate a cluster, while it is closed and while others share it."""

from __future__ import annotations

import contextlib
import datetime as dt
import json
import sys

import pytest

import aurora_engine as au
from aurora_engine._util import progress
from aurora_engine.cli import main
from tests.compat.manual import commands
from tests.support import PATIENCE_S


@pytest.fixture
def run(capsys):
    """Runs a command that must succeed, and returns its JSON result."""

    def run(*arguments):
        capsys.readouterr()
        assert main([*map(str, arguments), "--json"]) == 0, capsys.readouterr().err
        return json.loads(capsys.readouterr().out)

    return run


def create(db):
    db.sql("CREATE TABLE notes (id int PRIMARY KEY)")
    db.sql("INSERT INTO notes VALUES (1)")


def ids(path, **options):
    with au.open(path, create=False, **options) as db:
        return [key for (key,) in db.sql("SELECT id FROM notes ORDER BY id").to_list()]


@pytest.mark.parametrize("is_open", [False, True], ids=["closed", "shared"])
def test_commands_change_a_cluster_and_travel_in_time(cluster_dir, tmp_path, run, is_open):
    with contextlib.ExitStack() as stack:
        create(stack.enter_context(au.open(cluster_dir, shared=True, lease=PATIENCE_S)))
        if not is_open:
            stack.close()
        made = run("snapshot", cluster_dir, "one")
        assert run("snapshot", cluster_dir) == [made]
        (tmp_path / "more.csv").write_text("id\n2\n")
        assert run("load", cluster_dir, "notes", tmp_path / "more.csv") == {"table": "notes", "rows": 1}
        assert main(["sql", str(cluster_dir), "-c", "INSERT INTO notes VALUES (3)"]) == 0
        assert ids(run("clone", cluster_dir, tmp_path / "then", "--at", "one")["path"]) == [1]

        assert dt.datetime.fromisoformat(run("backtrack", cluster_dir)["earliest"]) < dt.datetime.now(dt.UTC)
        back = run("backtrack", cluster_dir, "one")
        assert ids(cluster_dir, shared=is_open) == [1]
        run("backtrack", cluster_dir, back["from_lsn"])
        assert ids(cluster_dir, shared=is_open) == [1, 2, 3]
        assert run("snapshot", cluster_dir, "one", "--delete") == {"deleted": "one"}
        assert run("snapshot", cluster_dir) == []


def test_failover_promotes_a_replica_and_never_the_command_itself(cluster_dir, run, capsys):
    with au.open(cluster_dir, shared=True, name="a", lease=PATIENCE_S) as db:
        assert main(["failover", str(cluster_dir)]) == 2
        assert "a is the only instance" in capsys.readouterr().err
        with au.open(cluster_dir, shared=True, role="replica", name="b"):
            assert main(["failover", str(cluster_dir), "--to", "a"]) == 2
            assert "a is the writer already" in capsys.readouterr().err
            done = run("failover", cluster_dir)
            assert (done["source"], done["target"], db.instances[0]) == ("a", "b", "b")
            assert main(["failover", str(cluster_dir), "--to", "a"]) == 0
            assert capsys.readouterr().out.startswith("Failed over from b to a in ")


def test_failover_of_a_closed_cluster_promotes_a_stored_replica(cluster_dir, run, capsys):
    au.open(cluster_dir).close()
    assert main(["failover", str(cluster_dir)]) == 2
    assert "instance-1 is the only instance" in capsys.readouterr().err
    with au.open(cluster_dir) as db:
        db.add_replica("standby")
    assert run("failover", cluster_dir)["target"] == "standby"


def test_restore_and_verify_read_an_encrypted_backup(cluster_dir, tmp_path, run):
    backup, key = tmp_path / "backup", tmp_path / "key"
    key.write_bytes(bytes(range(32)))
    with au.open(cluster_dir, backup=backup, backup_key=key.read_bytes()) as db:
        create(db)
        snapshot = db.snapshot("one", proof=True)
        db.sql("INSERT INTO notes VALUES (2)")
        db.backup_now(timeout=PATIENCE_S)
    restored = run("restore", backup, tmp_path / "restored", "--at", "one", "--key-file", key)
    assert (restored["lsn"], restored["matches_source"]) == (snapshot.lsn, True)
    assert ids(tmp_path / "restored") == [1]
    report = run("verify", backup, "--key-file", key, "--table", "notes")
    assert (report["ok"], report["problems"], [table["rows"] for table in report["tables"]]) == (True, [], [2])


@pytest.mark.parametrize("arguments", [["failover"], ["snapshot", "one"], ["backtrack", "1"], ["clone", "other"]])
def test_a_command_creates_no_cluster_by_mistake(cluster_dir, capsys, arguments):
    assert main([arguments[0], str(cluster_dir), *arguments[1:]]) == 2
    assert capsys.readouterr().err.startswith("NotACluster: ")
    assert not cluster_dir.exists()


@pytest.mark.parametrize("was_shared", [False, True])
def test_a_cluster_that_one_process_has_for_itself_is_refused(cluster_dir, capsys, was_shared):
    au.open(cluster_dir, shared=was_shared).close()
    with au.open(cluster_dir):
        assert main(["snapshot", str(cluster_dir), "one"]) == 2
    assert capsys.readouterr().err.startswith("AlreadyOpen: ")


def test_every_command_has_help_with_examples(capsys):
    names = commands()
    assert len(names) == 25
    for name in names:
        with pytest.raises(SystemExit, match="0"):
            main([name, "--help"])
        assert f"examples:\n  aurora-engine {name} " in capsys.readouterr().out


def test_a_prefix_names_a_snapshot_and_a_backtrack_keeps_the_password(cluster_dir, tmp_path, run):
    with au.open(cluster_dir) as db:
        create(db)
        db.snapshot("1")
        db.sql("ALTER ROLE admin PASSWORD 'later'")
    assert ids(run("clone", cluster_dir, tmp_path / "then", "--at", "snapshot:1")["path"]) == [1]
    assert main(["backtrack", str(cluster_dir), "snapshot:1"]) == 0
    with au.open(cluster_dir) as db:
        assert db.sql("SELECT rolpassword IS NOT NULL FROM pg_authid WHERE rolname = 'admin'").to_list() == [(True,)]


def test_load_finds_a_table_in_another_schema(cluster_dir, tmp_path, run):
    with au.open(cluster_dir) as db:
        db.sql("CREATE SCHEMA web")
        db.sql("CREATE TABLE web.notes (id int PRIMARY KEY)")
    (tmp_path / "more.csv").write_text("id\n2\n")
    assert run("load", cluster_dir, "notes", tmp_path / "more.csv", "--schema", "web")["rows"] == 1
    assert main(["load", str(cluster_dir), "web.notes", str(tmp_path / "more.csv"), "--key", "id"]) == 2
    with au.open(cluster_dir) as db:
        assert db.sql("SELECT id FROM web.notes").to_list() == [(2,)]


def test_digits_that_name_a_snapshot_and_an_lsn_need_a_prefix(cluster_dir, tmp_path, run, capsys):
    backup = tmp_path / "backup"
    with au.open(cluster_dir, backup=backup) as db:
        create(db)
        db.backup_now(timeout=PATIENCE_S)
        first = db.vdl
        db.sql("INSERT INTO notes VALUES (2)")
        second = db.snapshot(str(first)).lsn
        db.backup_now(timeout=PATIENCE_S)
    for command in (("backtrack", cluster_dir), ("restore", backup, tmp_path / "restored", "--at")):
        assert main([*map(str, command), str(first)]) == 2
        assert f"write lsn:{first} or snapshot:{first}" in capsys.readouterr().err
    assert [run("verify", backup, "--at", f"{kind}:{first}")["lsn"] for kind in ("lsn", "snapshot")] == [first, second]


def test_restore_and_verify_prefer_a_snapshot_to_an_lsn(cluster_dir, tmp_path, run):
    backup = tmp_path / "backup"
    with au.open(cluster_dir, backup=backup) as db:
        create(db)
        first = db.snapshot("20240101").lsn
        db.sql("INSERT INTO notes VALUES (2)")
        last = db.vdl
        db.backup_now(timeout=PATIENCE_S)
    assert run("restore", backup, tmp_path / "named", "--at", "20240101")["lsn"] == first
    assert run("restore", backup, tmp_path / "numbered", "--at", last)["lsn"] == last
    assert [run("verify", source, "--at", "20240101")["lsn"] for source in (backup, cluster_dir)] == [first, first]


def test_errors_name_flags_and_not_arguments_of_python(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with au.open("sealed", backup="backup", backup_key=bytes(32)) as db:
        create(db)
        db.backup_now(timeout=PATIENCE_S)
    with au.open("plain") as db:
        create(db)
    (tmp_path / "more.csv").write_text("id,extra\n2,3\n")
    for command, expected in {
        "restore backup new": "pass its key as --key-file",
        "load plain other more.csv": "pass --key to create it",
        "load plain notes more.csv": "pass --column extra= to leave it out",
        "load plain notes more.csv --skip-rows -1": ": --skip-rows: expected",
        "backtrack plain 2020-01-01T12:00": "has no UTC offset; add one, as in 2020-01-01T12:00:00+00:00",
    }.items():
        assert main(command.split()) == 2
        assert expected in capsys.readouterr().err


@pytest.mark.parametrize("arguments", [["failover"], ["snapshot", "two"], ["backtrack", "one"], ["clone", "other"]])
def test_a_long_command_shows_progress_only_on_a_terminal(tmp_path, capsys, monkeypatch, arguments):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(progress, "LATE_AFTER", 0.0)
    with au.open("cluster") as db:
        db.snapshot("one")
        db.add_replica("standby")
    name, *rest = arguments
    for is_terminal, flags in [(True, []), (True, ["--json"]), (True, ["--quiet"]), (False, [])]:
        monkeypatch.setattr(sys.stderr, "isatty", lambda answer=is_terminal: answer)
        assert main([name, "cluster", *rest, *flags]) == 0
        out, err = capsys.readouterr()
        assert (f"\r{name}: | 00:0" in err) == (is_terminal and not flags)
        assert "\r" not in out
        rest = [f"{word}x" if name != "backtrack" else word for word in rest]


def test_help_names_the_certificates_and_the_extra_that_a_command_needs(capsys):
    for name in commands().keys() - {"up", "certs", "switch-over"}:
        with pytest.raises(SystemExit):
            main([name, "--help"])
        assert ("[verify]" if name == "verify" else "AURORA_TLS") in capsys.readouterr().out, name
