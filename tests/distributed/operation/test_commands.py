"""The commands ``up``, ``node``, ``certs`` and ``status``."""

from __future__ import annotations

import json
import os
import signal
import stat
import subprocess
from pathlib import Path

import psycopg
import pytest

from aurora_engine.cli import main
from tests.cli.serving import ask, has_exited
from tests.distributed.deployment import COMMAND, Deployment, announced, up
from tests.support import PATIENCE_S, eventually


def answers(url: str) -> bool:
    try:
        return ask(url, "SELECT 1") == 1
    except psycopg.OperationalError:
        return False


@pytest.mark.crash
def test_up_restarts_its_members_and_keeps_its_data(tmp_path: Path, capsys) -> None:
    directory = tmp_path / "shop"
    with up(directory, "--trust") as (process, first):
        ask(first["url"], "CREATE TABLE t AS SELECT 1 AS n")
        assert main(["up", str(directory)]) == 2
        assert "is up already" in capsys.readouterr().err
        for name in ("az1-a", "writer"):
            os.kill(first["pids"][name], signal.SIGKILL)
            assert eventually(lambda name=name: has_exited(first["pids"][name]))
        assert eventually(lambda: answers(first["url"]), every_s=0.1)
        ask(first["url"], "INSERT INTO t VALUES (2)")
        assert eventually(lambda: ask(first["reader_url"], "SELECT sum(n) FROM t WHERE pg_is_in_recovery()") == 3)

        def states() -> list[str]:
            assert main(["status", first["cluster_url"], "--tls", first["tls"], "--json"]) == 0
            return [node["state"] for node in json.loads(capsys.readouterr().out)["nodes"]]

        assert main(["status", str(directory)]) == 2
        assert "up.json" in capsys.readouterr().err
        assert eventually(lambda: states() == ["up"] * 6, every_s=0.1)

        def running() -> list[int]:
            return list(json.loads((directory / "up.json").read_text())["pids"].values())

        assert eventually(lambda: None not in running() and not any(map(has_exited, running())), every_s=0.1)
        pids = running()
        process.kill()
        assert eventually(lambda: all(map(has_exited, pids)))
    with up(directory, "--trust", "--replicas", "0") as (process, second):
        assert ask(second["url"], "SELECT sum(n) FROM t") == 3
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE_S) == 0
        assert all(map(has_exited, second["pids"].values()))


def test_up_says_why_its_server_is_not_ready(tmp_path: Path) -> None:
    with up(tmp_path, "--trust", "--replicas", "0"):
        pass
    (tmp_path / "metadata.json").unlink()
    command = [*COMMAND, "up", str(tmp_path), "--trust", "--replicas", "0", "--pg-port", "0"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert any("recover-manifest" in line for line in process.stderr)
        finally:
            process.terminate()


def test_a_directory_with_other_files_is_left_alone(bare: Deployment, capsys) -> None:
    (bare.directory / "az1-a" / "store").mkdir(parents=True)
    assert main(["up", str(bare.directory / "az1-a")]) == 2
    done = subprocess.run(bare.node_command("az1-a", 0), capture_output=True, text=True, check=False)
    for message in (capsys.readouterr().err, done.stderr):
        assert "it is a directory with other files (store)" in message
    assert [path.name for path in (bare.directory / "az1-a").iterdir()] == ["store"]


def test_a_node_refuses_what_is_taken_or_unreachable(bare: Deployment) -> None:
    bare.start("az1-a")
    port = bare.addresses["az1-a"].rpartition(":")[2]
    for command, fault in (
        (bare.node_command("az1-a", 0), "is already open in process"),
        (bare.node_command("az1-b", port), "--listen: expected a free HOST:PORT"),
        ([*bare.node_command("az1-b", 0), "--advertise", "0.0.0.0:7400"], "--advertise: expected the HOST:PORT"),
        ([*bare.node_command("az1-b", 0), "--etcd", "127.0.0.1:1"], "--etcd: expected a URL such as"),
    ):
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert (done.returncode, fault in done.stderr) == (2, True), done.stderr


def test_certificates_are_private_and_never_replaced(tls: Path, capsys) -> None:
    before = {path.name: path.read_bytes() for path in tls.iterdir()}
    assert main(["certs", str(tls)]) == 2
    assert "a directory without certificates" in capsys.readouterr().err
    assert {path.name: path.read_bytes() for path in tls.iterdir()} == before
    assert {stat.S_IMODE(path.stat().st_mode) for path in tls.iterdir()} == {0o600}


def test_serve_refuses_flags_that_do_not_fit(tmp_path: Path, capsys) -> None:
    assert main(["serve", "aurora://127.0.0.1:1/shop", "--replicas", "2", "--listen", "127.0.0.1:7401"]) == 2
    assert "cannot share a port" in capsys.readouterr().err
    assert main(["serve", str(tmp_path / "shop"), "--lease", "2"]) == 2
    assert "--lease applies only to an aurora:// URL" in capsys.readouterr().err


def test_a_server_logs_what_happens_to_its_nodes(cluster: Deployment) -> None:
    server = cluster.run(
        "server", *COMMAND, "serve", cluster.url, "--tls", str(cluster.tls), "--pg-port", "0", "--json"
    )
    announced(server)
    cluster.wipe("az1-a")
    for line in ("node replaced", "node caught up"):
        assert eventually(lambda line=line: f"{line}: {cluster.addresses['az1-a']}" in cluster.log("server"))


def test_sql_and_load_take_a_url_and_a_node_keeps_its_zone(cluster: Deployment, monkeypatch, capsys) -> None:
    monkeypatch.setenv("AURORA_TLS", str(cluster.tls))
    rows = cluster.directory / "rows.csv"
    rows.write_text("id\n20\n22\n")
    assert main(["sql", cluster.url, "--create", "-c", "CREATE TABLE t (id int PRIMARY KEY)"]) == 0
    assert main(["load", cluster.url, "t", str(rows)]) == 0
    assert main(["sql", cluster.url, "-c", "SELECT sum(id) * 1000 FROM t"]) == 0
    assert "42000" in capsys.readouterr().out
    cluster.kill("az1-a")
    command = [*cluster.node_command("az1-a", 0), "--zone", "az2"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, "--zone: expected az1" in done.stderr) == (2, True), done.stderr


@pytest.mark.parametrize(
    "url",
    [
        "https://127.0.0.1:1/shop",
        "aurora:/127.0.0.1:1/shop",
        "localhost:2379/shop",
        "postgresql://admin:secret@127.0.0.1:1/aurora",
        "mysql:/admin:secret@127.0.0.1:1/aurora",
        "jdbc:postgresql://127.0.0.1:1/aurora",
    ],
)
def test_a_mistyped_url_creates_no_directory(url: str, tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    for command, *rest in (["sql", "--create", "-c", "SELECT 1"], ["sql", "-c", "SELECT 1"], ["load", "t", "t.csv"]):
        assert main([command, url, *rest]) == 2
        error = capsys.readouterr().err
        assert "a URL such as aurora://" in error
        assert "secret" not in error
    assert list(tmp_path.iterdir()) == []
    assert main(["sql", f"./{url}", "--create", "-c", "SELECT 1"]) == 0
