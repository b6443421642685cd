"""Ownership moves by itself: to servers, away from prompts, and to the processes that write."""

from __future__ import annotations

import contextlib
import os
import pty
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_engine import exceptions as ex
from tests.backup.common import restored
from tests.cli.serving import PROGRAM, ask, serving
from tests.s3 import S3
from tests.shared.processes import Process, Processes, despite_retryable
from tests.storage.test_mounts import WITH_MOUNTS
from tests.support import eventually, suspend

OPEN = "import sys, aurora_engine as au; db = au.open(sys.argv[1], shared=True)"
PROMPTS = {
    "repl": lambda path: ([sys.executable, "-", path], f"{OPEN}\n"),
    "python -i": lambda path: ([sys.executable, "-i", "-c", OPEN, path], ""),
    "embedded": lambda path: ([sys.executable, "-c", "import code; code.interact()", path], f"{OPEN}\n"),
    "sql": lambda path: ([*PROGRAM, "sql", path], ""),
}
LEASE_S = 0.5
UNMOVED_S = 2.5
"""An owner that was going to hand over would have done so within this time, unless the machine is busy."""


@contextlib.contextmanager
def prompt(kind: str, path: Path) -> Iterator[subprocess.Popen]:
    """A real prompt on a terminal, which opens the cluster."""
    (command, typed), (keyboard, terminal) = PROMPTS[kind](path), pty.openpty()
    environment = {**os.environ, "HOME": str(path.parent), "TERM": "dumb"}
    with subprocess.Popen(command, stdin=terminal, stdout=terminal, env=environment) as process:
        try:
            os.write(keyboard, typed.encode())
            yield process
        finally:
            process.kill()
            os.close(keyboard)
            os.close(terminal)


def notebook(processes: Processes, **options: object) -> Process:
    process = processes.new()
    process.run("import sys; sys.ps1 = 'In : '")
    return process.open(**options)


def owner_pid(processes: Processes) -> int:
    return int((processes.path / "owner.lock").read_text() or 0)


def takes_over(process: Process) -> bool:
    return eventually(lambda: despite_retryable(process, "db._own_instance()[2]"), every_s=0.02)


def stays(owner: Process, *, writers: tuple[Process, ...] = ()) -> bool:
    """Whether a process remains the owner, without a gap, while these others write."""
    epoch, end = despite_retryable(owner, "db.status().epoch"), time.monotonic() + UNMOVED_S
    while time.monotonic() < end:
        for writer in writers:
            despite_retryable(writer, "put(1, 1)")
        time.sleep(0.05)
    return despite_retryable(owner, "db.status().epoch, db._own_instance()[2]") == (epoch, True)


def takes_over_by_writing(writer: Process) -> bool:
    return eventually(lambda: despite_retryable(writer, "put(1, 1); db._own_instance()[2]"), every_s=0.05)


@pytest.mark.parametrize("kind", PROMPTS)
def test_a_restarted_service_writes_while_a_prompt_is_suspended(processes: Processes, kind: str) -> None:
    service = processes.open()
    with prompt(kind, processes.path) as user:
        assert eventually(lambda: len(service.run("put(1, 1); db.instances")) == 2, every_s=0.05)
        service.exit()
        assert eventually(lambda: owner_pid(processes) == user.pid)
        service = processes.open()
        assert takes_over(service)
        suspend(user.pid)
        assert service.run("put(2, 2); balances()") == {1: 1, 2: 2}
        details = service.run("[event.detail for event in db.events() if event.what == 'failover']")
        assert details[-1].startswith(f"took over from worker-{user.pid}, which a user may suspend")


def test_the_sql_shell_does_not_lock_out_a_service_that_is_down(processes: Processes) -> None:
    processes.open().exit()
    with prompt("sql", processes.path) as user:
        assert eventually(lambda: owner_pid(processes) == user.pid)
        assert takes_over(processes.open(lease=None))


@pytest.mark.parametrize("options", [{}, {"name": "notes"}, {"role": "replica"}], ids=["worker", "named", "replica"])
def test_a_notebook_ranks_last_in_an_election(processes: Processes, options: dict[str, str]) -> None:
    processes.extend("head start")
    owner, user, worker = processes.open(), notebook(processes, **options), processes.open()
    epoch = owner.run("db.status().epoch")
    owner.exit()
    assert user.run("db.instances[0], db.status().epoch") == (worker.worker_name, epoch + 1)


def test_open_transactions_continue_when_a_notebook_gives_way(processes: Processes) -> None:
    processes.extend("lock claim")
    user = notebook(processes)
    other = notebook(processes)
    for key, process in enumerate((user, other)):
        process.run(f"""
            tx = begin(isolation="serializable")
            tx.insert(accounts, Account({key}, 1))
            session = db.sql_session()
            session.sql("CREATE TEMP TABLE kept AS SELECT 7 AS n")
            session.sql("SELECT pg_advisory_lock({key})").to_list()
        """)
    service = processes.open()
    service.run("""
        added = 0
        while not db._own_instance()[2]:
            put(100 + added, 0)
            added += 1
    """)
    for key in range(2):
        assert service.run(f"db.sql('SELECT pg_try_advisory_xact_lock({key})').to_list()") == [(False,)]
    for process in (user, other):
        assert process.run("tx.commit(); session.sql('TABLE kept').to_list()") == [(7,)]
    assert service.run("len(balances()) - added") == 2


def test_a_notebook_finishes_its_load_before_it_gives_way(processes: Processes) -> None:
    user = notebook(processes)
    user.run("""
        import threading
        from concurrent.futures import ThreadPoolExecutor

        def rows():
            yield from ((key, 0) for key in range(20_000))
            is_loading.set()
            may_end.wait()

        is_loading, may_end = threading.Event(), threading.Event()
        load = ThreadPoolExecutor(1).submit(db.load, accounts, rows())
        is_loading.wait()
    """)
    service = processes.new()
    service.run("db = au.open(path, shared=True)", path=processes.path)
    assert stays(user)
    assert user.run("may_end.set(); load.result()") == 20_000
    assert takes_over(service)


def test_a_notebook_keeps_what_it_was_given_explicitly(processes: Processes) -> None:
    user, service = notebook(processes, tier=0), processes.open()
    assert stays(user, writers=(service,))


def test_a_requested_failover_holds_until_the_service_restarts(processes: Processes) -> None:
    service, user = processes.open(), notebook(processes)
    service.run("db.failover(); None")
    assert takes_over(user)
    assert stays(user, writers=(service,))
    service.exit()
    assert takes_over(processes.open())


def test_an_idle_owner_gives_way_to_a_writer_once(processes: Processes) -> None:
    idle, writer = (processes.open_with_short_lease(LEASE_S) for _ in range(2))
    assert takes_over_by_writing(writer)
    assert stays(writer, writers=(idle,))


def test_a_parent_stays_the_owner_for_its_forked_workers(processes: Processes) -> None:
    parent = processes.open_with_short_lease(LEASE_S)
    assert stays(parent, writers=(parent.fork(),))


def test_containers_with_the_same_process_id_are_not_taken_for_forks(processes: Processes) -> None:
    container = [*WITH_MOUNTS, "--pid", "--fork", "--kill-child"]
    processes.lease = LEASE_S
    with processes.contained(*container) as idle, processes.contained(*container) as writer:
        for process in (idle, writer):
            assert process.run("os.getpid()") == 1
            despite_retryable(process, f"db = au.open({str(processes.path)!r}, shared=True, lease={LEASE_S})")
            despite_retryable(process, "accounts = db.create_table('accounts', Account, exist_ok=True)")
        assert takes_over_by_writing(writer)


def backs_up(process: Process, number: int) -> None:
    process.run(f"from tests.backup.common import add; add(db, {number}); db.backup.wait()")


@pytest.mark.parametrize("has_backup", [True, False], ids=["backup", "no backup"])
def test_only_a_backup_keeps_ownership_from_a_process_with_another_path(
    processes: Processes, tmp_path: Path, has_backup: bool
) -> None:
    place, mount, link = tmp_path / "backup", tmp_path / "mount", tmp_path / "link"
    user = notebook(processes, backup=has_backup and place)
    mount.mkdir()
    script = 'mount --bind "$0" "$1" && shift && exec "$@"'
    with processes.contained(*WITH_MOUNTS, "sh", "-c", script, processes.path, mount) as contained:
        contained.run("db = au.open(path, shared=True)", path=mount)
        if not has_backup:
            assert takes_over(contained)
            return
        assert stays(user)
        backs_up(contained, 1)
        # A link leads to the same path.
        link.symlink_to(processes.path)
        service = processes.new()
        service.run("db = au.open(path, shared=True)", path=link)
        assert takes_over(service)
        backs_up(contained, 2)
    assert restored(place) == [1, 2]


@pytest.mark.parametrize("difference", ["endpoint", "credentials"])
def test_ownership_moves_only_to_a_process_that_reaches_the_bucket_alike(
    processes: Processes, s3: S3, moto: int, difference: str
) -> None:
    def with_environment(**variables: str) -> Process:
        process = processes.new()
        process.run("os.environ.update(variables)", variables={"AWS_ENDPOINT_URL": s3.endpoint} | variables)
        return process

    user = with_environment()
    user.run("import sys; sys.ps1 = 'In : '")
    user.open(backup=f"s3://{s3.bucket}/backup")
    with S3(moto) as elsewhere:
        differences = {
            "endpoint": {"AWS_ENDPOINT_URL": elsewhere.endpoint},
            "credentials": {"AWS_SKIP_SIGNATURE": "true"},
        }
        other = with_environment(**differences[difference]).open()
        assert stays(user, writers=(other,))
        assert takes_over(with_environment().open())
        backs_up(other, 1)
        assert not elsewhere.requests
    assert restored(s3.url()) == [1]


def test_a_script_on_a_terminal_gives_way_to_a_service_and_not_the_reverse(processes: Processes) -> None:
    script, service = processes.new(), processes.new()
    script.run("os.setsid(); os.open(os.ttyname(os.openpty()[1]), os.O_RDWR)")
    service.run("os.setsid()")
    for process in (script, service):
        despite_retryable(process, f"db = au.open({str(processes.path)!r}, shared=True, lease={LEASE_S})")
        despite_retryable(process, "accounts = db.create_table('accounts', Account, exist_ok=True)")
    assert takes_over(service)
    assert stays(service, writers=(script,))


@pytest.mark.parametrize(
    "flags", [(), ("--role", "writer"), ("--replicas", "1")], ids=["plain", "writer", "supervised"]
)
def test_a_server_takes_over_from_a_notebook(processes: Processes, flags: tuple[str, ...]) -> None:
    user = notebook(processes, name="notes", writers=2)
    with serving(processes.path, "--trust", *flags) as served:
        assert eventually(lambda: user.run("db.instances[0]") == "instance-1")
        user.stop()
        assert eventually(lambda: ask(served.url, "SELECT pg_is_in_recovery()") is False)
        assert ask(served.url, "INSERT INTO accounts VALUES (1, 1) RETURNING id") == 1
        user.resume()


def test_a_server_respects_a_failover_to_a_notebook(processes: Processes) -> None:
    user = notebook(processes)
    with serving(processes.path, "--trust") as served:
        assert eventually(lambda: user.run("db.instances[0]") == "instance-1")
        user.run(f"db.failover({user.worker_name!r}); None")
        # The server opens another handle, which passes its writes on.
        assert eventually(lambda: f"worker-{served.process.pid}" in user.run("db.instances"))
        assert stays(user)


def test_a_server_that_is_told_to_be_a_replica_stays_one(processes: Processes) -> None:
    user = notebook(processes)
    with serving(processes.path, "--trust", "--role", "replica"):
        assert stays(user)


def test_a_suspended_notebook_is_named_and_not_killed(processes: Processes) -> None:
    user = processes.new()
    user.run("import sys; sys.ps1 = 'In : '")
    despite_retryable(user, f"db = au.open({str(processes.path)!r}, shared=True, lease={LEASE_S})")
    user.stop()
    with pytest.raises(ex.OwnerUnavailable, match=rf"process {user.pid}\b"):
        processes.open(lease=None)
    refused = subprocess.run([*PROGRAM, "serve", processes.path, "--pg-port", "0"], capture_output=True, check=False)
    assert (refused.returncode, f"process {user.pid}".encode() in refused.stderr) == (2, True)
    assert not user.has_ended()
