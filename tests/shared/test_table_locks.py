"""ACCESS EXCLUSIVE waits for the readers of every writer process, and keeps them out."""

import pytest

import aurora_engine as au
from tests.shared.processes import Process, Processes
from tests.support import eventually

READ = "session.sql('SELECT count(*) FROM accounts').to_list()[0][0]"
LOCK = "session.sql('BEGIN'); session.sql('LOCK TABLE accounts'); None"


def with_session(process: Process) -> Process:
    process.run("session = db.sql_session()")
    return process


def sql(process: Process, *statements: str) -> None:
    process.run("for text in statements: session.sql(text)", statements=statements)


def waits(monitor: Process) -> int:
    return monitor.run("db.sql('SELECT count(*) FROM pg_locks WHERE NOT granted').to_list()[0][0]")


def can_lock(process: Process) -> bool:
    sql(process, "BEGIN")
    try:
        sql(process, "LOCK TABLE accounts NOWAIT")
    except au.exceptions.LockNotAvailable:
        return False
    finally:
        sql(process, "ROLLBACK")
    return True


@pytest.mark.parametrize(("reading", "locking"), [(0, 1), (1, 0), (1, 2)])
def test_the_lock_waits_for_a_reader_and_keeps_the_next_read_out(processes: Processes, reading, locking) -> None:
    everyone = [with_session(processes.open()) for _ in range(3)]
    reader, locker = everyone.pop(reading), everyone.pop(locking - (reading < locking))
    (monitor,) = everyone
    sql(reader, "BEGIN", "TABLE accounts")
    assert not can_lock(locker)
    locker.start(LOCK)
    assert eventually(lambda: waits(monitor) == 1)
    sql(reader, "INSERT INTO accounts VALUES (1, 1)", "COMMIT")
    locker.result()
    reader.start(READ)
    assert eventually(lambda: waits(monitor) == 1)
    sql(locker, "INSERT INTO accounts VALUES (2, 2)", "COMMIT")
    assert reader.result() == 2
    assert eventually(lambda: can_lock(locker))


def test_a_read_needs_no_answer_from_the_owner(processes: Processes) -> None:
    owner, reader = with_session(processes.open()), with_session(processes.open())
    sql(owner, "BEGIN", "LOCK TABLE accounts", "INSERT INTO accounts VALUES (1, 1)", "COMMIT")
    assert reader.run(READ) == 1
    owner.stop()
    assert reader.run(READ) == 1


@pytest.mark.parametrize("options", [{"role": "replica"}, {"read_only": True}])
def test_a_replica_neither_blocks_nor_waits(processes: Processes, options) -> None:
    writer, replica = with_session(processes.open()), with_session(processes.open(**options))
    sql(replica, "BEGIN READ ONLY", "TABLE accounts", "LOCK TABLE accounts IN ACCESS SHARE MODE")
    replica.stop()
    writer.run(LOCK)
    replica.resume()
    sql(replica, "COMMIT")
    assert replica.run(READ) == 0


def test_a_read_only_handle_asks_for_no_lock(processes: Processes) -> None:
    writer, reader = with_session(processes.open()), with_session(processes.open(read_only=True))
    with pytest.raises(au.exceptions.ReadOnlyCluster):
        reader.run("db.sql('DELETE FROM accounts')")
    sql(reader, "BEGIN", "LOCK TABLE accounts IN ACCESS SHARE MODE")
    assert can_lock(writer)


def test_a_view_and_an_unread_result_hold_no_lock(processes: Processes) -> None:
    owner = with_session(processes.open())
    sql(owner, "INSERT INTO accounts SELECT g, 0 FROM generate_series(1, 5000) g")
    owner.run("rows = db.sql('TABLE accounts'); view = db.view(); view.sql('TABLE accounts').to_list(); None")
    assert can_lock(owner)
    assert owner.run("len(rows.to_list())") == 5000


def test_a_killed_reader_loses_its_lock(processes: Processes) -> None:
    owner, reader = with_session(processes.open()), with_session(processes.open())
    sql(reader, "BEGIN", "TABLE accounts")
    assert not can_lock(owner)
    owner.start(LOCK)
    reader.kill()
    owner.result()


def test_a_deadlock_through_the_read_of_another_process_is_found(processes: Processes) -> None:
    owner, first, second = (with_session(processes.open()) for _ in range(3))
    sql(first, "BEGIN", "TABLE accounts")
    sql(second, "BEGIN", "SELECT pg_advisory_xact_lock(1)")
    first.start("session.sql('SELECT pg_advisory_xact_lock(1)'); None")
    assert eventually(lambda: waits(owner) == 1)
    with pytest.raises(au.exceptions.Deadlock):
        sql(second, "LOCK TABLE accounts")
    first.result()


def test_the_lock_and_the_wait_for_it_outlast_a_hand_over(processes: Processes) -> None:
    processes.extend("lock claim")
    first, second, reader, locker = (
        with_session(processes.open(name=f"w{tier}", tier=tier, writers=4)) for tier in range(4)
    )
    sql(reader, "BEGIN", "TABLE accounts")
    locker.start(LOCK)
    assert eventually(lambda: waits(first) == 1)
    first.exit()
    assert eventually(lambda: waits(second) == 1)
    sql(reader, "COMMIT")
    locker.result()
    second.exit()
    locker.run("db.status(); None")
    reader.start(READ)
    assert eventually(lambda: waits(locker) == 1)
    sql(locker, "INSERT INTO accounts VALUES (1, 1)", "COMMIT")
    assert reader.result() == 1


def test_numbers_that_are_read_under_the_lock_never_repeat(processes: Processes) -> None:
    everyone = [with_session(processes.open()) for _ in range(3)]
    locking = """
        for _ in range(30):
            session.sql("BEGIN")
            session.sql("LOCK TABLE accounts")
            session.sql("INSERT INTO accounts SELECT count(*), 0 FROM accounts")
            session.sql("COMMIT")
    """
    reading = f"""
        for _ in range(60):
            session.sql("BEGIN READ ONLY")
            assert {READ} == {READ}
            session.sql("COMMIT")
    """
    for process, source in zip(everyone, [locking, locking, reading], strict=True):
        process.start(source)
    for process in everyone:
        process.result()
    assert everyone[0].run(READ) == 60
