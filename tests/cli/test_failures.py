"""``status --check``, ``/health`` and ``serve --takeover`` when a cluster in a directory has a fault."""

from __future__ import annotations

import os
import signal
import subprocess
from contextlib import suppress
from urllib.parse import urlsplit

import pytest

import aurora_engine as au
from aurora_engine.cli import main
from tests.cli.serving import PROGRAM, ask, get, has_exited, serving
from tests.support import PATIENCE_S, eventually, remove, suspend


@pytest.mark.parametrize("shared", [False, True])
def test_the_check_and_the_health_fail_without_a_write_quorum(cluster_dir, capsys, shared):
    check = ["status", str(cluster_dir), "--check"]
    with au.open(cluster_dir, shared=shared) as db, db.serve(port=0, trust=True, http_port=0) as server:
        with db.faults.az_down("az1"):
            assert main(check) == 0
            with db.faults.node_down(db.faults.nodes[2]):
                assert (main(check), main(check[:-1])) == (1, 0)
                assert "no write quorum" in capsys.readouterr().err
                assert get(f"{server.http_url}/health")[0] == 503
        assert eventually(lambda: get(f"{server.http_url}/health")[0] == 200, every_s=0.05)


def test_a_closed_cluster_passes_the_check_while_it_has_a_write_quorum(cluster_dir):
    au.open(cluster_dir).close()
    assert main(["status", str(cluster_dir), "--check"]) == 0
    remove(cluster_dir / "az1")
    remove(next((cluster_dir / "az2").glob("node*")))
    assert main(["status", str(cluster_dir), "--check"]) == 1
    remove(cluster_dir / "az2")
    assert main(["status", str(cluster_dir), "--check"]) == 1
    assert main(["status", str(cluster_dir)]) == 2


def test_a_command_says_where_to_ask_for_a_salvage(cluster_dir, capsys):
    au.open(cluster_dir).close()
    for zone in ("az1", "az2"):
        remove(cluster_dir / zone)
    assert main(["sql", str(cluster_dir), "-c", "SELECT 1"]) == 2
    assert "salvage=True (an argument of aurora_engine.open in Python)" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.crash
@pytest.mark.parametrize("flags", [(), ("--replicas", "1")])
def test_takeover_replaces_a_stopped_writer(tmp_path, flags):
    directory = tmp_path / "cluster"
    with serving(directory, "--trust", *flags) as old:
        ask(old.url, "CREATE TABLE t AS SELECT 7 AS n")
        writer = next(one["pid"] for one in old.announced["instances"] if one["role"] == "writer")
        suspend(writer)
        try:
            if flags:
                old.stop(signal.SIGKILL)
            command = [*PROGRAM, "serve", directory, "--pg-port", "0", *flags]
            refused = subprocess.run(command, capture_output=True, text=True, check=False, timeout=PATIENCE_S)
            assert (refused.returncode, "takeover=" in refused.stderr) == (2, False)
            assert "serve --takeover" in refused.stderr
            with pytest.raises(au.exceptions.OwnerUnavailable, match="takeover=True"):
                au.open(directory, shared=True, lease=0.5)
            same_port = ("--pg-port", str(urlsplit(old.url).port), *(("--reader-port", "0") if flags else ()))
            with serving(directory, "--trust", "--takeover", *flags, *same_port) as new:
                assert has_exited(writer)
                assert ask(new.url, "UPDATE t SET n = 8 RETURNING *") == 8
        finally:
            with suppress(ProcessLookupError):
                os.kill(writer, signal.SIGKILL)


def test_takeover_leaves_a_writer_that_answers(tmp_path):
    with (
        serving(tmp_path / "cluster", "--trust") as first,
        serving(tmp_path / "cluster", "--trust", "--takeover") as new,
    ):
        assert new.announced["instances"][0]["role"] == "replica"
        assert ask(first.url, "SELECT pg_is_in_recovery()") is False
