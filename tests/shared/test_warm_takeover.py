"""A process that takes over, and the other members, keep their cached pages."""

from tests.shared.processes import Processes, despite_retryable

ROWS = 100_000
LEAVES = 18 * ROWS // 32768
READS = "{metric.name: metric.values for metric in db.metrics()}['VolumeReadIOPs']['']"


def test_a_successor_that_missed_commits_reads_only_the_pages_that_they_changed(processes: Processes) -> None:
    owner, successor = processes.open(), processes.open()
    owner.run("db.insert_many(accounts, [(key, 1) for key in range(rows)]); None", rows=ROWS)
    owner.run("notes = db.create_table('notes', Note); None")
    total = "sum(balances().values())"
    assert successor.run(total) == ROWS
    # More than the socket holds, so the stopped process never gets the last commit.
    successor.stop()
    owner.run("[db.insert_many(notes, [Note(text='x' * 300_000)]) for key in range(4)]; put(0, 5); None")
    owner.kill()
    successor.resume()
    assert despite_retryable(successor, "put(1, 2) is not None")
    assert successor.run(total) == ROWS + 5
    successor.run(
        "db.run(lambda tx: tx.upsert_many(accounts, [(key, 3) for key in range(0, rows, 500)])); None", rows=ROWS
    )
    assert successor.run(READS) < LEAVES / 2
