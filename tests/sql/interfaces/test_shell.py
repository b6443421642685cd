"""The ``sql`` command: single statements, scripts and the interactive shell."""

import io
import os
import pty
import select
import signal
import subprocess
import sys

import pytest

import aurora_engine as au
from aurora_engine.__main__ import main
from tests.support import PATIENCE_S


@pytest.fixture
def run(cluster_dir, monkeypatch, capsys):
    def run(*arguments, script=""):
        stored = script if isinstance(script, bytes) else script.encode()
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stored)))
        return main(["sql", str(cluster_dir), *arguments]), *capsys.readouterr()

    return run


def test_a_script_prints_tables_and_stops_at_its_first_error(run):
    script = """
        CREATE TABLE t (id int PRIMARY KEY, note text);  -- a comment; with a semicolon
        INSERT INTO t VALUES (1, 'a;
b'), (20, NULL); SELECT * FROM t ORDER BY id;
        SELECT id,
  missing FROM t;
        DROP TABLE t
    """
    status, out, err = run("--create", script=script)
    assert out == "CREATE TABLE\nINSERT 0 2\n id | note\n----+-------\n  1 | a;\\nb\n 20 | NULL\n(2 rows)\n"
    assert (status, err[:12], err.splitlines()[1:]) == (1, "ERROR 42703:", ["    missing FROM t;", "    ^"])

    status, out, err = run("-c", "BEGIN -- no semicolon", "-c", "DELETE FROM t")
    assert (status, out) == (0, "BEGIN\nDELETE 2\n")
    assert "rolled back" in err
    assert run("--read-only", script="SELECT count(*) FROM t") == (0, " count\n-------\n     2\n(1 row)\n", "")


def test_commands_list_and_describe_objects(run):
    run("--create", "-c", "CREATE DATABASE shop")
    script = "CREATE TABLE t (id serial PRIMARY KEY, n int);\nCREATE INDEX ON t (n);\n\\dt\n\\d t\n\\l\n\\x\n"
    status, out, err = run("--database", "shop", script=script)
    rows = [[cell.strip() for cell in line.split("|")] for line in out.splitlines()]
    for expected in (
        ["public", "t", "table"],
        ["id", "integer", "not null", "nextval('t_id_seq'::regclass)"],
        ["t_n_idx", "CREATE INDEX t_n_idx ON t USING btree (n)"],
        ["t_pkey", "PRIMARY KEY (id)"],
        ["shop"],
    ):
        assert expected in rows
    assert (status, "unknown command \\x" in err) == (1, True)


SAVED_SCRIPT = "-- Names\nCREATE TABLE t (name text);\n\\dt\nINSERT INTO t\nVALUES ('Erdős Pál');\nSELECT name FROM t"


@pytest.mark.parametrize(
    ("encoding", "line_break", "flags"),
    [
        ("utf-8-sig", "\r\n", []),
        ("utf-8-sig", "\n", ["--encoding", "utf-8"]),
        ("utf-8", "\r", []),
        ("utf-16", "\r\n", []),
        ("utf-16-be", "\n", ["--encoding", "utf-16-be"]),
        ("cp1250", "\r\n", ["--encoding", "cp1250"]),
    ],
)
def test_a_script_is_read_as_an_editor_saves_it(run, encoding, line_break, flags):
    status, out, err = run("--create", *flags, script=SAVED_SCRIPT.replace("\n", line_break).encode(encoding))
    assert (status, err, out.splitlines()[-2]) == (0, "", " Erdős Pál")


@pytest.mark.parametrize(("encoding", "line", "tables"), [("cp1250", 5, ["t"]), ("utf-16-le", 1, [])])
def test_a_script_stops_at_a_line_in_another_encoding(run, cluster_dir, encoding, line, tables):
    status, _, err = run("--create", script=SAVED_SCRIPT.encode(encoding))
    assert (status, err.startswith(f"ERROR: line {line}: "), "--encoding" in err) == (1, True, True)
    with au.open(cluster_dir) as db:
        assert db.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").to_list() == [*zip(tables)]
        assert not tables or db.sql("SELECT * FROM t").to_list() == []


def test_an_unknown_encoding_creates_no_cluster(run, cluster_dir, capsys):
    with pytest.raises(SystemExit):
        run("--create", "--encoding", "base64")
    assert ("the name of a text encoding" in capsys.readouterr().err, cluster_dir.exists()) == (True, False)


def test_a_script_is_utf8_in_an_ascii_locale_too(cluster_dir):
    done = subprocess.run(
        [sys.executable, "-m", "aurora_engine", "sql", cluster_dir, "--create"],
        input=SAVED_SCRIPT.encode(), capture_output=True, check=False, timeout=PATIENCE_S,
        env=os.environ | {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"},
    )  # fmt: skip
    assert (done.returncode, done.stderr, done.stdout.splitlines()[-2]) == (0, b"", rb" Erd\u0151s P\xe1l")


def test_a_missing_cluster_is_not_created(run, cluster_dir):
    status, _, err = run("-c", "SELECT 1")
    assert (status, "--create" in err, cluster_dir.exists()) == (2, True, False)


def read_until(terminal, expected):
    seen = b""
    while expected not in seen:
        assert select.select([terminal], [], [], PATIENCE_S)[0], seen
        seen += os.read(terminal, 4096)
    return seen


def test_the_shell_joins_a_shared_cluster_and_survives_errors_and_ctrl_c(cluster_dir, tmp_path):
    history = tmp_path / "history"
    command = [sys.executable, "-m", "aurora_engine", "sql", str(cluster_dir), "--shared"]
    environment = os.environ | {"AURORA_SQL_HISTORY": str(history), "TERM": "dumb"}
    terminal, device = pty.openpty()
    with (
        au.open(cluster_dir, shared=True, lease=PATIENCE_S) as db,
        subprocess.Popen(command, stdin=device, stdout=device, stderr=device, env=environment) as shell,
    ):

        def enter(line, prompt):
            os.write(terminal, line + b"\n")
            return read_until(terminal, prompt)

        try:
            db.sql("CREATE TABLE t AS SELECT 1 AS id")
            read_until(terminal, b"aurora=> ")
            enter(b"SELECT *", b"aurora-> ")
            assert b"(1 row)" in enter(b"FROM t;", b"aurora=> ")
            db.sql("ALTER TABLE t ADD COLUMN added int")
            enter(b"SELECT *", b"aurora-> ")
            assert b"added" in enter(b"FROM t;", b"aurora=> ")
            assert b"22012" in enter(b"BEGIN; SELECT 1 / 0;", b"aurora=!> ")
            with db.transaction() as tx:
                tx.sql("UPDATE t SET added = 1")
                enter(b"rollback; delete from t;", b"ROLLBACK")
                shell.send_signal(signal.SIGINT)
                assert b"Canceled" in read_until(terminal, b"aurora=> ")
            enter(b"create user ann password", b"aurora-> ")
            enter(b"'hunter2';", b"aurora=> ")
            enter(b"insert into t values (2);", b"aurora=> ")
            os.write(terminal, b"\\q\n")
            assert shell.wait(PATIENCE_S) == 0
        finally:
            shell.kill()
            os.close(terminal)
            os.close(device)
        assert db.sql("SELECT * FROM t ORDER BY id").to_list() == [(1, 1), (2, None)]
    assert "values" in history.read_text()
    assert "hunter2" not in history.read_text()
    assert history.stat().st_mode & 0o077 == 0
