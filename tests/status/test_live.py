"""A cluster as another process sees it: status, events and repairs, without taking anything from its owner."""

from __future__ import annotations

import datetime as dt
import io
import json
import os
import signal
import socket
import stat
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from rich.console import Console

import aurora_engine as au
from aurora_engine.__main__ import main
from aurora_engine.exceptions import AuroraError
from aurora_engine.status.server import SOCKET, fetch_status
from aurora_engine.watch import watch
from tests.deadlines import command_with
from tests.support import PATIENCE_S, eventually, not_rebuilt, remove


class Counter(au.Row, key="id"):
    id: int
    value: int


@pytest.fixture(autouse=True)
def patient_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("aurora_engine.status.server._PATIENCE_S", PATIENCE_S)


def status(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [*command_with("aurora_engine.status.server", _PATIENCE_S=PATIENCE_S), "status", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)


def drawn(directory: Path, looks: int = 1, width: int = 200) -> str:
    text = io.StringIO()
    console = Console(file=text, width=width, force_terminal=False)
    watch(directory, every_s=0.01, looks=looks, console=console)
    return text.getvalue()


def test_another_process_sees_a_cluster_that_is_open(cluster_dir: Path) -> None:
    with au.open(cluster_dir, replicas=1) as db:
        counters = db.create_table("counters", Counter)
        with db.transaction() as tx:
            tx.insert(counters, Counter(1, 1))
        db.failover("instance-2")
        done = status(str(cluster_dir))
        assert done.returncode == 0, done.stderr
        assert f"cluster {db.status().cluster[:8]} in {cluster_dir}" in done.stdout
        assert "writer    instance-2" in done.stdout
        assert "failover instance-2 in " in done.stdout
        seen = json.loads(status(str(cluster_dir), "--json").stdout)
        assert seen["pid"] == os.getpid()
        assert seen["points"]["vdl"] == db.vdl
        assert seen["copies"] == {"6": 1}
        assert seen["background"]["budget_bytes_per_s"] == 64 << 20
        # The owner lost nothing.
        with db.transaction() as tx:
            tx.insert(counters, Counter(2, 2))
    assert not (cluster_dir / SOCKET).exists()


def test_the_view_shows_what_is_repaired(cluster_dir: Path) -> None:
    with au.open(cluster_dir, replicas=1) as db:
        counters = db.create_table("counters", Counter)
        db.insert_many(counters, [Counter(n, n) for n in range(1000)])
        before = drawn(cluster_dir, looks=3)
        assert "healthy copies: 6 in 1 of 1 protection group" in before
        assert "instance-2" in before
        with not_rebuilt(cluster_dir, ["az2/node3"]):
            remove(cluster_dir / "az2" / "node3")
        assert eventually(lambda: "node lost" in drawn(cluster_dir))
        assert eventually(lambda: [event.what for event in db.events()][-1] == "node repaired")
        after = drawn(cluster_dir)
        assert "node repaired" in after
        assert "az2/node3" in after
    assert "the cluster is not open" in drawn(cluster_dir)


def test_a_shared_cluster_is_shown_and_watched(cluster_dir: Path) -> None:
    with (
        au.open(cluster_dir, shared=True, name="first", lease=PATIENCE_S) as db,
        au.open(cluster_dir, shared=True, role="replica"),
    ):
        db.create_table("counters", Counter)
        done = status(str(cluster_dir), "--watch", "--count", "2", "--interval", "0.01")
        assert done.returncode == 0, done.stderr
        assert done.stdout.count("replica-1") == 2
        assert "not open" not in done.stdout
        seen = json.loads(status(str(cluster_dir), "--json").stdout)
        assert seen["pid"] == os.getpid()
        assert [one["name"] for one in seen["instances"]] == ["first", "replica-1"]
        db.failover("replica-1")
        assert "took over from first" in drawn(cluster_dir)
    assert "the cluster is not open" in drawn(cluster_dir)


def test_watching_does_not_open_a_cluster_that_has_no_owner(cluster_dir: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A read-only open would keep a writer out."""
    au.open(cluster_dir).close()
    monkeypatch.setattr("aurora_engine.watch.open_cluster", lambda *_, **__: pytest.fail("the cluster was opened"))
    assert "the cluster is not open" in drawn(cluster_dir)
    # A killed owner leaves its socket.
    program = "import aurora_engine as au, os, sys; db = au.open(sys.argv[1], shared=True); os.kill(os.getpid(), 9)"
    subprocess.run([sys.executable, "-c", program, str(cluster_dir)], check=False)
    assert (cluster_dir / "owner.sock").exists()
    assert "the cluster is not open" in drawn(cluster_dir)


def test_watching_goes_on_when_the_owner_closes_during_a_request(
    cluster_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def attach_and_lose_the_owner(*args: object, **options: object) -> au.Cluster:
        reader = au.open(*args, **options)
        owner.close()
        return reader

    with au.open(cluster_dir, shared=True, lease=PATIENCE_S) as owner:
        monkeypatch.setattr("aurora_engine.watch.open_cluster", attach_and_lose_the_owner)
        assert "the cluster is not open" in drawn(cluster_dir)


def test_a_closed_cluster_is_read(cluster_dir: Path) -> None:
    with au.open(cluster_dir) as db:
        db.add_replica("second")
    done = status(str(cluster_dir))
    assert done.returncode == 0, done.stderr
    assert "read-only" in done.stdout
    assert "replica added second" in done.stdout
    assert "start when it is opened: second (tier 1, large)" in done.stdout
    with au.open(cluster_dir) as db:
        assert [event.what for event in db.events()] == ["replica added"]


def test_a_socket_that_was_left_is_replaced(cluster_dir: Path) -> None:
    program = "import aurora_engine as au, sys; db = au.open(sys.argv[1]); print('open', flush=True); input()"
    with subprocess.Popen(
        [sys.executable, "-c", program, str(cluster_dir)], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as owner:
        assert owner.stdout is not None
        assert owner.stdout.readline() == b"open\n"
        seen = fetch_status(cluster_dir)
        assert seen is not None
        assert seen["pid"] == owner.pid
        owner.send_signal(signal.SIGKILL)
    assert (cluster_dir / SOCKET).exists()
    assert fetch_status(cluster_dir) is None
    with au.open(cluster_dir):
        seen = fetch_status(cluster_dir)
        assert seen is not None
        assert seen["pid"] == os.getpid()
        assert stat.S_IMODE((cluster_dir / SOCKET).stat().st_mode) == 0o600


def test_long_names_forgotten_clusters_and_places_that_are_none(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home = tmp_path / ("d" * 120) / "cluster"
    home.parent.mkdir()
    db = au.open(home)
    assert fetch_status(home) is not None
    # The thread that answers keeps no cluster open.
    del db
    assert fetch_status(home) is None
    assert not (home / SOCKET).exists()
    assert fetch_status(tmp_path / "nothing") is None
    assert main(["status", str(tmp_path / "nothing")]) == 2
    assert main(["status", "--watch", str(tmp_path / "nothing")]) == 2
    # Somebody who is there and says nothing.
    monkeypatch.setattr("aurora_engine.status.server._PATIENCE_S", 0.05)
    with socket.socket(socket.AF_UNIX) as silent:
        monkeypatch.chdir(tmp_path)
        silent.bind(SOCKET)
        silent.listen()
        with pytest.raises(AuroraError, match="did not respond within"):
            fetch_status(tmp_path)


def test_watching_ends_after_its_looks(cluster_dir: Path) -> None:
    with au.open(cluster_dir, detection=dt.timedelta(milliseconds=50)):
        done = status(str(cluster_dir), "--watch", "--count", "2", "--interval", "0.01")
    assert done.returncode == 0, done.stderr
    assert "healthy copies: 6 in 1 of 1 protection group" in done.stdout


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded:DeprecationWarning")
def test_a_fork_leaves_the_socket_of_its_parent(cluster_dir: Path) -> None:
    with au.open(cluster_dir) as db:
        child = os.fork()
        if child == 0:
            db.close()
            os._exit(0)
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 0
        assert fetch_status(cluster_dir) is not None


@pytest.mark.parametrize("is_terminal", [True, False])
def test_watching_rests_between_its_looks_and_shows_each(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_terminal: bool
) -> None:
    """Without `--count` it never rested, and took a core; into a file it wrote nothing until it was ended."""
    text, rests, looks = io.StringIO(), list[tuple[float, int]](), iter([None] * 3)
    monkeypatch.setattr("aurora_engine.watch.live_status", lambda *_: next(looks))

    def rest(seconds: float) -> None:
        rests.append((seconds, text.getvalue().count("the cluster is not open")))
        if len(rests) == 3:
            raise KeyboardInterrupt

    monkeypatch.setattr("aurora_engine.watch.time", SimpleNamespace(sleep=rest))
    with pytest.raises(KeyboardInterrupt):
        watch(tmp_path, every_s=7, looks=None, console=Console(file=text, width=500, force_terminal=is_terminal))
    assert rests == [(7, 1), (7, 2), (7, 3)]


def test_the_view_fits_a_small_terminal_and_marks_tails(cluster_dir: Path) -> None:
    with au.open(cluster_dir, replicas=1, tails=True) as db:
        db.failover()
        frame = drawn(cluster_dir, width=80)
    assert len(frame.splitlines()) <= 24, frame
    assert "…" not in frame, frame
    assert frame.count("log only") == 3
