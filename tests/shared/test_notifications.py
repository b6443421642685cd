"""Notifications between the processes of a cluster."""

from tests.shared.processes import despite_retryable
from tests.support import PATIENCE_S

SEND = """
with db.sql_session() as session:
    for number in range(40):
        session.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        session.sql("SELECT pg_notify('jobs', $1)", [f"{name}{number}"])
        session.commit()
"""


def test_all_processes_receive_in_one_order_and_go_on_after_a_failover(processes):
    owner, worker, replica = everyone = processes.open(), processes.open(), processes.open(role="replica")
    for process in everyone:
        process.run("listener = db.listen('jobs', timeout=timeout)", timeout=PATIENCE_S)
    owner.start(SEND, name="a")
    worker.run(SEND, name="b")
    owner.result()
    first, *others = (process.run("[next(listener).payload for _ in range(80)]") for process in everyone)
    assert others == [first, first]
    assert len(set(first)) == 80
    owner.kill()
    despite_retryable(worker, "db.sql('SELECT 1').to_list()")
    despite_retryable(worker, "db.sql('NOTIFY jobs').status")
    assert replica.run("next(listener).payload") == ""
