"""``aurora:///directory`` in several processes."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
import sqlalchemy as sa

import aurora_engine as au
from aurora_engine import dbapi
from aurora_engine.exceptions import AlreadyOpen
from tests.cli.serving import get
from tests.sql.dialect import register
from tests.support import PATIENCE_S, eventually

register()
APPLICATION = "tests.sql.interfaces.sqlalchemy_workers"
VISITS = "SELECT count(*), count(DISTINCT process) FROM visits"


def where(cluster_dir):
    return {"cwd": Path(__file__).parents[3], "env": {**os.environ, "DATABASE_URL": f"aurora:///{cluster_dir}"}}


def test_three_uvicorn_workers_start_at_once_on_a_new_directory(cluster_dir, tmp_path):
    log = tmp_path / "log"
    with socket.create_server(("127.0.0.1", 0)) as listening, log.open("w") as output:
        url, descriptor = f"http://127.0.0.1:{listening.getsockname()[1]}/", listening.fileno()
        command = [sys.executable, "-m", "uvicorn", f"{APPLICATION}:app", "--workers", "3", "--fd", str(descriptor)]
        command += ["--timeout-worker-healthcheck", str(int(PATIENCE_S))]
        with subprocess.Popen(command, pass_fds=[descriptor], stderr=output, **where(cluster_dir)) as server:
            try:
                assert eventually(
                    lambda: log.read_text().count("startup complete") == 3 or "Traceback" in log.read_text(),
                    every_s=0.1,
                )
                assert "Traceback" not in log.read_text()
                assert [get(url)[0] for _ in range(30)] == [200] * 30
            finally:
                server.terminate()
    assert "Traceback" not in log.read_text()
    with au.open(cluster_dir) as db:
        assert db.sql(VISITS).to_list() == [(33, 3)]


@pytest.mark.parametrize("kind", ["sync", "async"])
def test_an_engine_works_in_forks_with_sessions_of_their_own(cluster_dir, kind):
    subprocess.run([sys.executable, "-m", APPLICATION, kind], check=True, timeout=PATIENCE_S, **where(cluster_dir))
    with au.open(cluster_dir) as db:
        assert db.sql(VISITS).to_list() == [(16, 4)]


@pytest.mark.parametrize(
    ("query", "arguments", "is_shared"),
    [
        ("", {}, True),
        ("?cache_bytes=8000000&replicas=0", {}, True),
        ("?role=writer&name=web", {}, True),
        ("?shared=true&takeover=true", {}, True),
        ("?shared=false", {}, False),
        ("", {"shared": False}, False),
        ("?replicas=1", {}, False),
        ("", {"replicas": 1}, False),
        ("?takeover=true", {}, False),
    ],
)
def test_a_directory_is_shared_unless_an_option_needs_it_alone(cluster_dir, query, arguments, is_shared):
    engine = sa.create_engine(f"aurora:///{cluster_dir}{query}", connect_args=arguments, poolclass=sa.NullPool)
    with engine.connect(), engine.connect():
        if is_shared:
            au.open(cluster_dir, shared=True).close()
        else:
            with pytest.raises(AlreadyOpen):
                au.open(cluster_dir, shared=True, timeout=0)


@pytest.mark.parametrize("options", [{}, {"cache_bytes": 8_000_000}])
def test_an_engine_and_the_driver_use_one_handle_whichever_is_first(cluster_dir, options):
    engine = sa.create_engine(f"aurora:///{cluster_dir}", connect_args=options, poolclass=sa.NullPool)
    connectors = [engine.raw_connection, lambda: dbapi.connect(cluster_dir, **options)]
    for order in (connectors, connectors[::-1]):
        first, second = (connect() for connect in order)
        assert first.cluster is second.cluster
        first.close()
        second.close()
