"""Handles of a shared cluster that a child inherits through a fork."""

from __future__ import annotations

import datetime as dt
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.shared.processes import Process, Processes
from tests.support import PATIENCE_S, count, eventually


@pytest.fixture(params=["owner", "member"])
def parent(request: pytest.FixtureRequest, processes: Processes) -> Process:
    if request.param == "member":
        processes.open()
    process = processes.open()
    process.run("put(1, 100)")
    return process


def test_inherited_handles_and_tables_work_in_children_and_grandchildren(parent: Process) -> None:
    parent.run("by_balance = db.create_index(accounts, 'by_balance', 'balance', unique=True)")
    child = parent.fork()
    assert child.run("put(2, 200); balances()") == {1: 100, 2: 200}
    grandchild = child.fork()
    assert grandchild.run("put(3, 300); db.get(accounts.index('by_balance'), 200).id") == 2
    assert {child.worker_name, grandchild.worker_name} < set(parent.run("db.instances"))
    grandchild.exit()
    child.exit()
    assert parent.run("put(4, 400); len(balances())") == 4


def test_asyncio_works_in_a_child_whose_parent_has_used_it(parent: Process) -> None:
    parent.run("""
        async def add():
            async with db.aio.transaction() as tx:
                await tx.update(accounts, 1, balance=col("balance") + 1)

        asyncio.run(add())
    """)
    for process in (parent.fork(), parent):
        process.run("asyncio.run(add())")
    assert parent.run("balances()") == {1: 103}


def test_a_child_that_becomes_the_owner_keeps_changes_since_its_parent_opened(processes: Processes) -> None:
    parent = processes.open(window=dt.timedelta(hours=1))
    parent.run("db.set_backtrack_window(window)", window=dt.timedelta(hours=2))
    child = parent.fork()
    parent.kill()
    assert child.run("put(1, 1); db.backtrack_window.target") == dt.timedelta(hours=2)


def test_an_inherited_transaction_raises_and_stays_the_parents(parent: Process) -> None:
    parent.run("tx = begin(); tx.update(accounts, 1, balance=1); view = db.view()")
    child = parent.fork()
    for use in ("tx.get(accounts, 1)", "tx.update(accounts, 1, balance=2)", "tx.commit()", "view.get(accounts, 1)"):
        with pytest.raises(ex.ForkedProcess):
            child.run(use)
    child.run("del tx, view")
    with pytest.raises(ex.LockNotAvailable):
        child.run("with db.transaction() as own: own.get(accounts, 1, for_update=True, nowait=True)")
    child.exit()
    assert parent.run("tx.commit(); balances()") == {1: 1}


@pytest.mark.parametrize("source", ["pass", "db.close()", "put(2, 2); db.close()"])
def test_the_end_of_a_child_leaves_the_parent_attached(parent: Process, source: str) -> None:
    before = parent.run("tx = begin(); tx.update(accounts, 1, balance=1); db.status().epoch, db.instances")
    child = parent.fork()
    child.run(source)
    child.exit()
    assert parent.run("tx.commit(); balances()[1]") == 1
    assert eventually(lambda: parent.run("db.status().epoch, db.instances") == before)


def test_a_child_shares_the_auto_increment_counter(parent: Process) -> None:
    insert = "db.run(lambda tx: tx.insert(notes, Note('')).id, retries=0)"
    numbers = [parent.run(f"notes = db.create_table('notes', Note); {insert}")]
    family = [parent.fork(), parent.fork(), parent]
    numbers += [process.run(insert) for process in family * 2]
    assert numbers == list(range(1, 8))


def test_the_child_of_a_named_writer_is_a_worker(processes: Processes) -> None:
    parent = processes.open(name="main")
    child = parent.fork()
    assert child.run("put(1, 1); db.instances") == ("main", child.worker_name)


def test_a_fork_works_while_other_threads_commit(parent: Process) -> None:
    parent.run("""
        import threading
        from concurrent.futures import ThreadPoolExecutor

        def keep_committing(key):
            while not done.is_set():
                put(key, balances()[1])

        done, pool = threading.Event(), ThreadPoolExecutor(2)
        busy = [pool.submit(keep_committing, key) for key in (-1, -2)]
    """)
    for key in range(2, int(count(quick=10, full=100))):
        child = parent.fork()
        assert child.run(f"put({key}, 7); balances()[{key}]") == 7
        child.kill()
    parent.run("done.set(); [thread.result() for thread in busy]")


@pytest.mark.parametrize("tasks_per_child", [None, 3])
def test_a_multiprocessing_pool_uses_the_inherited_handle(parent: Process, tasks_per_child: int | None) -> None:
    parent.run(f"""
        import multiprocessing

        pool = multiprocessing.get_context("fork").Pool(3, maxtasksperchild={tasks_per_child})
        pool.starmap(put, [(key, key) for key in range(24)], chunksize=1)
        pool.close()
        pool.join()
    """)
    assert parent.run("balances()") == {key: key for key in range(24)}


def test_a_multiprocessing_child_that_owns_the_cluster_hands_it_over(processes: Processes) -> None:
    processes.extend("lock claim")
    launcher = processes.new()
    launcher.run(
        """
        import multiprocessing

        def own():
            global db
            db = au.open(path, shared=True, lease=lease)
            opened.set()
            leave.wait()

        context = multiprocessing.get_context("fork")
        opened, leave = context.Event(), context.Event()
        owner = context.Process(target=own)
        owner.start()
        opened.wait()
        """,
        path=processes.path,
        lease=processes.lease,
    )
    member = processes.open()
    member.run("tx = begin(); tx.insert(accounts, Account(1, 1)); None")
    assert launcher.run("leave.set(); owner.join(); owner.exitcode") == 0
    assert member.run("tx.commit(); balances()") == {1: 1}


@pytest.mark.crash
@pytest.mark.parametrize("attached", [0, 1, 3])
def test_children_outlive_a_killed_parent(parent: Process, attached: int) -> None:
    """A child that has not used its handle yet must not keep the parent's directory lock, socket or row locks."""
    parent.run("tx = begin(); tx.update(accounts, 1, balance=0)")
    children = [parent.fork() for _ in range(3)]
    for child in children[:attached]:
        assert child.run("balances()") == {1: 100}
    parent.kill()
    for child in children:
        child.run("db.run(lambda tx: tx.update(accounts, 1, balance=col('balance') + 1), lock_timeout=None)")
    assert [child.run("balances()") for child in children] == [{1: 103}] * 3
    assert parent.worker_name not in children[0].run("db.instances")


@pytest.mark.crash
def test_a_child_that_takes_over_keeps_the_backup_of_its_parent(processes: Processes, tmp_path: Path) -> None:
    backup, key = tmp_path / "backup", b"k" * 32
    parent = processes.open(backup=backup, backup_key=key)
    child = parent.fork()
    parent.kill()
    child.run("put(1, 1); db.backup_now(timeout=limit); None", limit=PATIENCE_S)
    with au.restore(backup, memory=True, key=key) as restored:
        assert restored.get("accounts", 1).balance == 1
