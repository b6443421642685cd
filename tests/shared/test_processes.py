"""Several processes on one cluster: visibility, locks, isolation, opening and options."""

from __future__ import annotations

import datetime as dt
import itertools
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.shared.processes import Account, Process, Processes, despite_retryable
from tests.support import PATIENCE_S, count, eventually


@pytest.fixture(params=["owner-member", "member-owner", "member-member"])
def pair(request: pytest.FixtureRequest, processes: Processes) -> tuple[Process, Process]:
    """Two processes, with the accounts 1 and 2."""
    owner = processes.open()
    owner.run("db.insert_many(accounts, [Account(1, 100), Account(2, 100)])")
    first, second = (owner if kind == "owner" else processes.open() for kind in request.param.split("-"))
    return first, second


@pytest.fixture
def three(processes: Processes) -> list[Process]:
    """The owner and two other workers."""
    return [processes.open() for _ in range(3)]


# -------------------------------------------------------------------------------------- visibility

READS = [
    "db.get(accounts, 1).balance",
    "db.get_many(accounts, [1])[0].balance",
    "balances()[1]",
    "db.scan(accounts).agg(total=col('balance').sum()).to_dicts()[0]['total']",
    "db.run(lambda tx: tx.get(accounts, 1).balance, isolation='read committed')",
    "db.run(lambda tx: tx.get(accounts, 1).balance, isolation='snapshot')",
    "db.run(lambda tx: tx.get(accounts, 1).balance, isolation='serializable')",
    "db.run(lambda tx: tx.get(accounts, 1, for_update=True).balance, retries=0)",
]


def test_the_next_read_in_any_process_sees_an_acknowledged_commit(three: list[Process]) -> None:
    cases = list(itertools.product(itertools.permutations(three, 2), READS)) * int(count(quick=2, full=20))
    for value, ((writer, reader), read) in enumerate(cases):
        writer.run(f"put(1, {value})")
        assert reader.run(read) == value, read


def test_asyncio_sees_and_makes_commits_across_processes(three: list[Process]) -> None:
    for process in three:
        process.run("""
            async def write(value):
                async with db.aio.transaction() as tx:
                    await tx.upsert(accounts, Account(1, value))

            async def get():
                return (await db.aio.get(accounts, 1)).balance

            async def in_transaction():
                async with db.aio.transaction(read_only=True) as tx:
                    return (await tx.get(accounts, 1)).balance

            async def in_view():
                async with db.aio.view() as view:
                    return (await view.get(accounts, 1)).balance

            async def scan():
                return (await db.aio.scan(accounts).to_dicts())[0]["balance"]
        """)
    cases = itertools.product(itertools.permutations(three, 2), ["get", "in_transaction", "in_view", "scan"])
    for value, ((writer, reader), read) in enumerate(cases):
        writer.run(f"asyncio.run(write({value}))")
        assert reader.run(f"asyncio.run({read}())") == value, read


def test_concurrent_tasks_of_several_processes_lose_no_increment(three: list[Process]) -> None:
    three[0].run("put(1, 0)")
    for process in three:
        process.start("""
            async def add():
                async with db.aio.transaction(lock_timeout=None) as tx:
                    await tx.update(accounts, 1, balance=col("balance") + 1)

            async def main():
                await asyncio.gather(*(add() for _ in range(50)))

            asyncio.run(main())
        """)
    for process in three:
        process.result()
    assert [process.run("balances()") for process in three] == [{1: 150}] * 3


def test_read_committed_sees_a_commit_between_two_of_its_reads(pair: tuple[Process, Process]) -> None:
    first, second = pair
    first.run("fresh, fixed = begin(isolation='read committed'), begin()")
    read = "fresh.get(accounts, 1).balance, fixed.get(accounts, 1).balance"
    assert first.run(read) == (100, 100)
    second.run("put(1, 5)")
    assert first.run(read) == (5, 100)


def test_schema_changes_are_visible_at_once(pair: tuple[Process, Process]) -> None:
    first, second = pair
    first.run("notes = db.create_table('notes', Note); db.insert_many(notes, [Note('a', 1)])")
    assert sorted(second.run("db.tables()")) == ["accounts", "notes"]
    assert second.run("db.get('notes', 1).text") == "a"
    first.run("db.add_column('notes', 'stars', int, default=3); None")
    assert second.run("db.get('notes', 1).stars") == 3
    first.run("db.create_index('notes', 'by_text', 'text', unique=True); None")
    assert second.run("db.get(db.table('notes').index('by_text'), 'a').id") == 1
    with pytest.raises(ex.DuplicateKey):
        second.run("db.insert_many('notes', [{'id': 2, 'text': 'a', 'stars': 0}])")
    first.run("db.truncate('notes'); None")
    assert second.run("db.scan('notes').count()") == 0
    first.run("db.drop_table('notes')")
    with pytest.raises(ex.UnknownTable):
        second.run("db.get('notes', 1)")


def test_a_load_is_visible_at_once(pair: tuple[Process, Process]) -> None:
    first, second = pair
    assert second.run("balances()") == {1: 100, 2: 100}
    assert first.run("db.load(accounts, [(key, key) for key in range(3, 5000)])") == 4997
    assert second.run("db.get(accounts, 4999).balance, db.scan(accounts).count()") == (4999, 4999)
    second.run("put(4999, 0)")
    assert first.run("db.get(accounts, 4999).balance") == 0


def test_a_backtrack_is_visible_at_once_and_ends_open_transactions(pair: tuple[Process, Process]) -> None:
    first, second = pair
    good = first.run("put(1, 1)")
    second.run("put(1, 2); put(3, 3); tx = begin(); tx.update(accounts, 2, balance=0)")
    first.run(f"db.backtrack(to={good}); None")
    assert second.run("balances()") == {1: 1, 2: 100}
    with pytest.raises(ex.HistoryChanged):
        second.run("tx.commit()")
    second.run("put(2, 4)")
    assert first.run("balances()") == {1: 1, 2: 4}


def test_snapshots_past_views_tokens_and_clones_work_in_a_member(three: list[Process], tmp_path: Path) -> None:
    _, first, second = three
    past = first.run("put(1, 1)")
    first.run("db.snapshot('before'); db.run(lambda tx: tx.update(accounts, 1, balance=2), token='once')")
    second.run("db.run(lambda tx: tx.update(accounts, 1, balance=3), token='once')")
    assert second.run("balances()") == {1: 2}
    assert second.run(f"db.scan(accounts, at={past}).to_dicts()") == [{"id": 1, "balance": 1}]
    for place in ("memory=True", repr(str(tmp_path / "clone"))):
        source = f"with db.clone({place}, at='before') as clone: found = clone.get('accounts', 1).balance\nfound"
        assert second.run(source) == 1


# ------------------------------------------------------------------------------------------- locks


def test_nowait_skip_locked_and_timeouts_see_the_lock_of_another_process(pair: tuple[Process, Process]) -> None:
    first, second = pair
    holder = first.run("tx = begin(); tx.update(accounts, 1, balance=0); tx.id")
    second.run("tx = begin(isolation='read committed', lock_timeout=0.05)")
    with pytest.raises(ex.LockNotAvailable) as refused:
        second.run("tx.get(accounts, 1, for_update=True, nowait=True)")
    assert (refused.value.table, refused.value.holder) == ("accounts", holder)
    assert second.run("tx.get(accounts, 1, for_update=True, skip_locked=True)") is None
    assert second.run("[row.id for row in tx.range(accounts, for_update=True, skip_locked=True)]") == [2]
    with pytest.raises(ex.LockTimeout) as late:
        second.run("tx.update(accounts, 1, balance=1)")
    assert late.value.holder == holder
    assert late.value.waited_s >= 0.05
    assert second.run("tx.get(accounts, 1).balance") == 100
    # The second transaction has kept its lock through these errors.
    with pytest.raises(ex.LockNotAvailable):
        first.run("tx.get(accounts, 2, for_update=True, nowait=True)")
    first.run("tx.commit(); None")
    assert second.run("tx.get(accounts, 1, for_update=True, nowait=True).balance") == 0


def start_waiting(process: Process, operation: str) -> None:
    """Starts an operation of ``tx`` in a thread, and returns once it waits. ``waiting.result()`` is its outcome."""
    process.run(f"""
        from concurrent.futures import ThreadPoolExecutor
        waiting = ThreadPoolExecutor(1).submit(lambda: {operation})
    """)
    assert eventually(lambda: process.run("waiting.done() or 'in use by another thread' in repr(tx)"))
    assert not process.run("waiting.done()")


@pytest.mark.parametrize(("end", "expected"), [("commit", 111), ("rollback", 101)])
def test_a_waiter_gets_the_lock_and_the_newest_row(pair: tuple[Process, Process], end: str, expected: int) -> None:
    first, second = pair
    first.run("tx = begin(); tx.update(accounts, 1, balance=110)")
    second.run("tx = begin(lock_timeout=None)")
    start_waiting(second, "tx.update(accounts, 1, balance=col('balance') + 1)")
    first.run(f"tx.{end}(); None")
    second.run("waiting.result(); tx.commit(); None")
    assert first.run("balances()[1]") == expected


def test_a_deadlock_across_processes_has_one_victim(pair: tuple[Process, Process]) -> None:
    ids = {
        process.run(f"tx = begin(lock_timeout=None); tx.update(accounts, {key}, balance={key}); tx.id")
        for key, process in enumerate(pair, 1)
    }
    for key, process in enumerate(pair, 1):
        process.start(f"finish(tx, lambda: tx.update(accounts, {3 - key}, balance={key}))")
    winners, cycles = [], []
    for key, process in enumerate(pair, 1):
        try:
            process.result()
            winners.append(key)
        except ex.Deadlock as error:
            cycles.append({waiter for waiter, *_ in error.cycle})
    assert cycles == [ids]
    assert pair[0].run("balances()") == {1: winners[0], 2: winners[0]}


# --------------------------------------------------------------------------------------- isolation


@pytest.mark.parametrize("read", ["tx.get_many(accounts, [1, 2])", "list(tx.range(accounts))"])
def test_serializable_refuses_write_skew(pair: tuple[Process, Process], read: str) -> None:
    for process in pair:
        process.run(f"tx = begin(isolation='serializable'); {read}; None")
    for key, process in enumerate(pair, 1):
        process.run(f"tx.update(accounts, {key}, balance=-50)")
    pair[0].run("tx.commit(); None")
    with pytest.raises(ex.SerializationFailure):
        pair[1].run("tx.commit(); None")
    assert pair[1].run("balances()") == {1: -50, 2: 100}


def test_auto_increment_values_are_unique(three: list[Process]) -> None:
    three[0].run("db.create_table('notes', Note); None")
    # They need several reserved ranges.
    for process in three:
        process.start("""
            notes = db.table("notes", Note)
            add = lambda tx: [tx.insert(notes, Note("")).id for _ in range(250)]
            [number for _ in range(5) for number in db.run(add, retries=0)]
        """)
    numbers = [number for process in three for number in process.result()]
    assert sorted(numbers) == list(range(1, 3751))


@pytest.mark.crash
def test_auto_increment_values_ascend_after_the_owner_is_killed(three: list[Process]) -> None:
    three[0].run("db.create_table('notes', Note); None")
    insert = "db.run(lambda tx: tx.insert(db.table('notes', Note), Note('')).id)"
    numbers = [process.run(insert) for process in three]
    three[0].kill()
    numbers += [despite_retryable(process, insert) for process in three[1:] * 3]
    assert numbers == sorted(set(numbers))


@pytest.mark.parametrize("call", ["insert_many", "load"])
def test_auto_increment_skips_values_that_another_process_has_inserted(
    pair: tuple[Process, Process], call: str
) -> None:
    (first, second), explicit = pair, [2, 4, 5]
    insert = "db.run(lambda tx: tx.insert(notes, Note('auto')).id, retries=0)"
    # The reserved range now contains the explicit values.
    assert first.run(f"notes = db.create_table('notes', Note); {insert}") == 1
    second.run(f"db.{call}(db.table('notes', Note), [Note('explicit', key) for key in {explicit}]); None")
    numbers = [first.run(insert) for _ in range(5)]
    assert len({1, *explicit, *numbers}) == second.run("db.scan('notes').count()") == 6 + len(explicit)


# ----------------------------------------------------------------------------------------- opening


@pytest.mark.parametrize("attempt", range(int(count(quick=2, full=20))))
def test_processes_that_start_together_make_one_cluster(processes: Processes, attempt: int) -> None:
    if attempt % 2:
        processes.path.mkdir()
    racers = [processes.new() for _ in range(8)]
    for process in racers:
        process.start_open()
    for key, process in enumerate(racers):
        process.result()
        process.run(f"put({key}, 0)")
    assert len({process.run("db.status().cluster") for process in racers}) == 1
    assert racers[0].run("db.tables(), len(balances()), len(db.instances)") == (["accounts"], 8, 8)


@pytest.mark.parametrize("closed", ["db", "again"])
def test_one_process_opens_the_same_path_twice(processes: Processes, closed: str) -> None:
    process = processes.open()
    process.run("again = au.open(path, shared=True); put(1, 1)")
    assert process.run("again.get('accounts', 1).balance") == 1
    process.run(f"left = again if {closed} is db else db; {closed}.close()")
    process.run("left.upsert_many('accounts', [{'id': 2, 'balance': 2}])")
    assert processes.open().run("balances()") == {1: 1, 2: 2}


def test_a_handle_is_replaced_as_by_a_notebook_cell_that_runs_again(processes: Processes) -> None:
    process = processes.new()
    for key in range(3):
        process.open().run(f"put({key}, 0); import gc; gc.collect()")
    assert process.run("len(balances())") == 3


def test_64_processes_commit_at_once(processes: Processes) -> None:
    workers = [processes.open(), *(processes.new() for _ in range(63))]
    workers[0].run("put(-1, 0)")
    for worker in workers[1:]:
        worker.start_open()
    for worker in workers[1:]:
        worker.result()
    assert sorted(workers[-1].run("db.instances")) == sorted(worker.worker_name for worker in workers)
    for key, worker in enumerate(workers):
        worker.start(f"""
            with db.transaction(lock_timeout=None) as tx:
                tx.update(accounts, -1, balance=col("balance") + 1)
                tx.insert(accounts, Account({key}, 1))
        """)
    for worker in workers:
        worker.result()
    assert [worker.run("sum(balances().values())") for worker in workers] == [128] * 64


def test_conflicting_options_are_refused_by_name(processes: Processes, tmp_path: Path) -> None:
    backup = tmp_path / "backup"
    owner = processes.open(writers=2, backup=backup, backup_key=b"k" * 32, window=dt.timedelta(hours=2))
    late = processes.new()
    for option, options in [
        ("writers", {"writers": 3}),
        ("lease", {"lease": 7}),
        ("window", {"window": dt.timedelta(hours=3)}),
        ("wal", {"wal": "shared"}),
        ("page_bytes", {"page_bytes": 16384}),
        ("volume_bytes_max", {"volume_bytes_max": 1 << 40}),
        ("backup", {"backup": tmp_path / "elsewhere"}),
        ("backup", {"backup": False}),
        ("backup_key", {"backup": backup, "backup_key": b"x" * 32}),
        ("backup_retention_days", {"backup": backup, "backup_retention_days": 9}),
    ]:
        with pytest.raises(ex.InvalidOption, match=option) as refused:
            late.open(**options)
        assert refused.value.option == option
    assert len(owner.run("db.instances")) == 1
    late.open(writers=2, backup=backup, backup_key=b"k" * 32).run("put(1, 1)")
    assert processes.open(lease=None).run("balances()") == {1: 1}


@pytest.mark.parametrize("end", [Process.exit, pytest.param(Process.kill, marks=pytest.mark.crash)])
def test_an_encrypted_backup_survives_a_change_of_owner(processes: Processes, tmp_path: Path, end) -> None:
    backup, key = tmp_path / "backup", b"k" * 32
    owner = processes.open(backup=backup, backup_key=key)
    heir = processes.open()
    owner.run("put(1, 1); db.backup_now(timeout=limit); None", limit=PATIENCE_S)
    end(owner)
    despite_retryable(heir, "put(2, 2)")
    heir.run("db.backup_now(timeout=limit); None", limit=PATIENCE_S)
    assert heir.run("db.status().backup.last_error") is None
    assert au.backups(backup, key=key).encrypted
    with au.restore(backup, memory=True, key=key) as restored:
        assert restored.get_many(restored.table("accounts", Account), [1, 2]) == [Account(1, 1), Account(2, 2)]


def test_a_plain_open_is_refused_while_any_member_is_attached(processes: Processes) -> None:
    owner, member, plain = processes.open(), processes.open(), processes.new()
    with pytest.raises(ex.AlreadyOpen, match="shared=True"):
        plain.open(shared=False)
    # Now nobody holds the directory lock.
    member.stop()
    owner.kill()
    with pytest.raises(ex.AlreadyOpen, match="shared=True"):
        plain.open(shared=False)
    member.resume()
    despite_retryable(member, "put(1, 1)")
    member.exit()
    assert plain.open(shared=False).run("balances()") == {1: 1}


def test_a_plain_owner_refuses_plain_and_shared_opens(processes: Processes) -> None:
    owner, late = processes.open(shared=False), processes.new()
    for options in ({"shared": False}, {"shared": False, "timeout": 0.05}, {"timeout": 0.05}):
        with pytest.raises(ex.AlreadyOpen, match="shared=True") as refused:
            late.open(**options)
        assert refused.value.pid == owner.pid


@pytest.mark.parametrize(("first_shared", "second_shared"), [(False, False), (True, False), (False, True)])
def test_timeout_waits_for_the_directory(processes: Processes, first_shared: bool, second_shared: bool) -> None:
    first, second = processes.open(shared=first_shared), processes.new()
    second.start_open(shared=second_shared, timeout=PATIENCE_S)
    assert not second.has_result(within_s=0.3)
    first.run("put(1, 1)")
    first.exit()
    second.result()
    assert second.run("balances()") == {1: 1}


@pytest.mark.parametrize("shared", [False, True])
def test_a_read_only_open_attaches_to_a_running_owner(processes: Processes, shared: bool) -> None:
    owner = processes.open(shared=shared)
    owner.run("put(1, 0)")
    reader = processes.open(shared=False, read_only=True)
    assert reader.run("balances()") == {1: 0}
    for value in range(1, 10):
        owner.run(f"put(1, {value})")
        assert reader.run("balances()") == {1: value}
    owner.run("db.create_table('notes', Note); None")
    assert "notes" in reader.run("db.tables()")
    for write in ("put(2, 2)", "db.drop_table('notes')", "db.load(accounts, [(3, 3)])", "db.snapshot('no')"):
        with pytest.raises((ex.ReadOnlyCluster, ex.ReadOnlyTransaction)):
            reader.run(write)
    # A reader neither takes over nor keeps the next owner out.
    owner.exit()
    assert processes.open(shared=False).run("put(1, 10); balances()") == {1: 10}


@pytest.mark.parametrize("options", [{"shared": False}, {"shared": False, "takeover": True}, {"shared": True}])
def test_a_reader_that_keeps_writers_out_is_not_taken_for_the_last_owner(
    processes: Processes, options: dict[str, bool]
) -> None:
    earlier = processes.open()
    earlier.run("db.close()")
    processes.open(read_only=True)
    with pytest.raises(ex.AlreadyOpen, match="read_only=True") as caught:
        processes.open(timeout=0.05, **options)
    assert caught.value.pid is None
    assert not earlier.has_ended()


def test_a_replica_that_has_handed_over_names_the_new_writer(processes: Processes) -> None:
    first = processes.open(name="web")
    replica = processes.open(role="replica", name="reports")
    for _ in range(3):
        first.run("db.failover('reports'); db.failover('web'); None")
        assert replica.run("db.instances[0]") == "web"
        with pytest.raises(ex.ReadOnlyInstance, match="the writer is web"):
            replica.run("put(1, 1)")


def test_a_member_writes_a_table_that_it_has_locked_and_left_unchanged(tmp_path):
    """The owner had not looked the table up since it opened, and refused the commit."""

    class Note(au.Row, key="id"):
        id: int

    with au.open(tmp_path / "locked") as db:
        db.create_table("notes", Note)
    with au.open(tmp_path / "locked", shared=True) as db:
        with db.transaction() as tx:
            tx.insert(tx.schema.create_table("notes", Note, exist_ok=True), Note(1))
        assert db.scan("notes").count() == 1
