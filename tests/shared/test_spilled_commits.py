"""Spilled commits of a shared cluster's processes: they are atomic whoever dies, and free their temporary files."""

import itertools
import os

import pytest

from aurora_engine import exceptions as ex
from tests.shared.processes import Process, Processes, despite_retryable
from tests.spilling import AFTER, BEFORE, SPILLING, check_verifies, temporary_bytes
from tests.support import eventually

COMMIT = "session.sql('COMMIT'); None"
PHASES = ("written", "sent", "building", "uploading", "acknowledged")


def start(processes: Processes, **options) -> Process:
    process = processes.new()
    process.run("os.environ['AURORA_TEMP_DIR'] = scratch", scratch=str(processes.path.parent))
    process.open(**SPILLING, **options).run("from tests.spilling import *")
    return process


def spilled_bytes(process: Process) -> int:
    return temporary_bytes(process.pid, process.group.path.parent)


def has_freed(*processes: Process) -> bool:
    return eventually(lambda: not any(map(spilled_bytes, processes)))


def blobs(owner: Process) -> set[str]:
    return {name for folder, _, names in os.walk(owner.group.path) if folder.endswith("blobs") for name in names}


def commit_until(phase: str, writer: Process, owner: Process) -> None:
    """Runs the change until it has reached the phase. On a busy machine it may have got further."""

    writer.run("session = begin_change(db)")
    assert spilled_bytes(writer) > 0
    if phase == "written":
        return
    old_blobs, old_bytes = blobs(owner), spilled_bytes(owner)
    has_reached = {
        "sent": lambda: True,
        "building": lambda: spilled_bytes(owner) > old_bytes,
        "uploading": lambda: bool(blobs(owner) - old_blobs),
        "acknowledged": lambda: False,
    }[phase]
    writer.start(COMMIT)
    assert eventually(lambda: has_reached() or writer.has_result(), every_s=0.0005)


def possible_rows(phase: str) -> list:
    return {"written": [BEFORE], "acknowledged": [AFTER]}.get(phase, [BEFORE, AFTER])


@pytest.fixture
def owner(processes: Processes) -> Process:
    process = start(processes)
    process.run("fill(db)")
    return process


@pytest.fixture
def member(processes: Processes, owner: Process) -> Process:
    assert not owner.has_ended()
    return start(processes)


@pytest.mark.parametrize("by", ["owner", "member"])
def test_every_cache_gets_the_commit_and_old_snapshots_stay(processes, owner, member, by):
    everyone = (owner, member, start(processes, role="replica"))
    for process in everyone:
        assert process.run("old = db.view().__enter__(); pairs(old)") == BEFORE
    (owner if by == "owner" else member).run("change(db)")
    assert owner.run("pairs(db)") == member.run("pairs(db)") == AFTER
    assert eventually(lambda: everyone[2].run("with db.view() as view: rows = pairs(view)\nrows") == AFTER)
    assert all(process.run("pairs(old)") == BEFORE for process in everyone)
    assert has_freed(*everyone)


@pytest.mark.crash
@pytest.mark.parametrize("phase", PHASES)
@pytest.mark.parametrize("shared", [False, True])
def test_a_killed_owner_leaves_all_or_nothing(processes, phase, shared):
    writer = start(processes, shared=shared)
    writer.run("fill(db)")
    commit_until(phase, writer, writer)
    writer.kill()
    successor = start(processes)
    rows = successor.run("pairs(db)")
    assert rows in possible_rows(phase)
    assert rows == AFTER or successor.run("change(db); pairs(db)") == AFTER
    successor.run("db.close()")
    check_verifies(processes.path)


@pytest.mark.crash
@pytest.mark.parametrize("phase", PHASES)
def test_a_killed_member_leaves_all_or_nothing_and_no_locks(owner, member, phase):
    commit_until(phase, member, owner)
    member.kill()
    owner.run("db.sql('UPDATE pairs SET v = v WHERE id = 2'); None")
    assert owner.run("pairs(db)") in possible_rows(phase)
    assert has_freed(owner)


@pytest.mark.crash
@pytest.mark.parametrize("phase", PHASES[1:])
def test_a_member_learns_the_outcome_after_the_owner_is_killed(owner, member, phase):
    commit_until(phase, member, owner)
    owner.kill()
    try:
        member.result()
    except ex.Retryable:
        assert despite_retryable(member, "pairs(db)") == BEFORE
        member.run("change(db)")
    assert despite_retryable(member, "pairs(db)") == AFTER
    assert has_freed(member)


@pytest.mark.parametrize("phase", PHASES[:-1])
@pytest.mark.parametrize("by", ["owner", "member"])
def test_a_commit_happens_once_across_a_planned_failover(processes, owner, member, by, phase):
    operator, writer = start(processes), owner if by == "owner" else member
    commit_until(phase, writer, owner)
    operator.run("db.failover(); None")
    if phase == "written":
        writer.start(COMMIT)
    writer.result()
    assert owner.run("pairs(db)") == member.run("pairs(db)") == AFTER
    assert has_freed(owner, member, operator)


def test_an_interrupt_rolls_the_commit_back(owner, member):
    member.run("""
        import signal
        def interrupt(*_):
            raise InterruptedError
        signal.signal(signal.SIGALRM, interrupt)
        session = begin_change(db)
    """)
    # The stopped owner cannot ask for the rows, so the cancellation reaches it first.
    owner.stop()
    with pytest.raises(InterruptedError):
        member.run(f"signal.alarm(1); {COMMIT}")
    owner.resume()
    member.run("session.close()")
    assert has_freed(owner, member)
    assert member.run("pairs(db)") == BEFORE
    assert owner.run("change(db); pairs(db)") == AFTER


def test_a_member_that_stalls_in_its_commit_blocks_no_other_table(owner, member):
    commit_until("building", member, owner)
    member.stop()
    owner.run("db.insert_many(accounts, [Account(n, n) for n in range(2000)]); db.sql('CREATE TABLE other ()'); None")
    member.resume()
    member.result()
    assert member.run("len(balances()), pairs(db)") == (2000, AFTER)


def test_a_schema_change_commits_with_the_spilled_rows(owner, member):
    member.run("""
        session = begin_change(db)
        session.sql("ALTER TABLE pairs ADD COLUMN twice int")
        session.sql("UPDATE pairs SET twice = 2 * id")
        session.sql("CREATE UNIQUE INDEX ON pairs (twice)")
        session.sql("COMMIT")
        None
    """)
    assert owner.run("pairs(db)") == AFTER
    assert owner.run("db.sql('SELECT id FROM pairs WHERE twice = 18').to_dicts()") == [{"id": 9}]


def test_other_members_skip_the_explicit_auto_increment_values(owner, member):
    owner.run("notes = db.create_table('notes', Note); db.insert_many(notes, [Note('first')])")
    member.run("db.insert_many(db.table('notes', Note), [Note('explicit', n) for n in range(2, 3000)])")
    assert owner.run("db.run(lambda tx: tx.insert(notes, Note('next'))).id") >= 3000


@pytest.mark.parametrize("isolation", ["REPEATABLE READ", "SERIALIZABLE"])
def test_unrelated_schema_changes_do_not_fail_the_commit(owner, member, isolation):
    member.run("session = begin_change(db, isolation)", isolation=isolation)
    member.start(COMMIT)
    while not member.has_result():
        owner.run("db.sql('CREATE TABLE other ()'); db.sql('DROP TABLE other'); None")
    member.result()
    assert owner.run("pairs(db)") == AFTER


@pytest.mark.crash
@pytest.mark.parametrize("victim", ["owner", "member"])
def test_the_blobs_of_a_commit_that_never_happened_are_removed(processes, owner, member, victim):
    survivor, before = start(processes), blobs(owner)
    # Half of the nodes take the blobs. That is no write quorum, so the commit cannot follow its upload.
    owner.run("from datetime import timedelta")
    owner.run("held = [db.faults.pause(node, interval=timedelta(hours=1)) for node in db.faults.nodes[:3]]")
    writer = owner if victim == "owner" else member
    commit_until("uploading", writer, owner)
    assert blobs(owner) - before
    writer.kill()
    assert eventually(lambda: writer.worker_name not in despite_retryable(survivor, "db.instances"), every_s=0.05)
    despite_retryable(survivor, "db.faults.end_all(); db.sql('UPDATE pairs SET v = v WHERE id = 2'); None")
    assert survivor.run("pairs(db)") == BEFORE
    assert eventually(lambda: blobs(owner) <= before, every_s=0.1)


def test_large_and_small_writers_of_one_table_all_succeed(processes, owner, member):
    small = start(processes)
    for writer, half in ((owner, 0), (member, 2)):
        writer.start(f"for _ in range(3): db.sql('UPDATE pairs SET v = v + 1 WHERE id % 4 = {half}')")
    expected, keys = {key: v + 3 for key, v in BEFORE}, itertools.cycle(key for key, _ in BEFORE[::97])
    while not (owner.has_result() and member.has_result()):
        key = next(keys)
        small.run(f"db.sql('UPDATE pairs SET v = v + 1 WHERE id = {key}'); None")
        expected[key] += 1
    owner.result()
    member.result()
    assert dict(small.run("pairs(db)")) == expected
