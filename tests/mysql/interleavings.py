"""Runs random interleavings of transactions on this engine and on MySQL, and compares the rows that they leave.

InnoDB locks the gaps up to the neighbouring rows, and chooses the victim of a deadlock by its own rule. So one schedule
may leave other rows here than there. MySQL must then leave our rows when it runs the transactions that have committed
here: in the order in which their statements ended, one after the other, or with one statement moved.
"""

import concurrent.futures
import contextlib
import random
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from tests.scenarios.sides import Failure, MySql
from tests.support import PATIENCE_S

DEADLOCK = Failure(1213, "")
LEVELS = ("READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")

SCHEMA = (
    "CREATE TABLE t (id int PRIMARY KEY, k int, u int, v int, KEY (k), UNIQUE (u))",
    "CREATE TABLE log (n int, id int, v int, PRIMARY KEY (n, id))",
)
RESET = (
    "DELETE FROM log",
    "DELETE FROM t",
    "INSERT INTO t VALUES (10, 1, 10, 0), (20, 1, 20, 1), (30, 3, 30, 0)",
    "INSERT INTO t VALUES (40, 5, 40, 0), (50, 7, 50, 0), (60, 9, 60, 0)",
)

# In a statement, {n} is a number that no other step uses, and {where} is one of the searches.
FIELDS = {"id": [10, 15, 20, 25], "new": [15, 25], "k": [1, 2, 3], "v": [0, 1], "lock": ["UPDATE", "SHARE"]}
SEARCHES = [
    *("id = {id}", "id = {id} AND v = {v}", "id BETWEEN 12 AND 27", "id < {id}"),
    *("k = {k}", "k = {k} AND v = {v}", "k BETWEEN 2 AND 3", "u = {id}", "v = {v}"),
]
STATEMENTS = [
    "INSERT INTO t VALUES ({new}, {k}, {n}, {v})",
    "INSERT INTO t VALUES ({n}, {k}, {new}, {v})",
    "INSERT INTO t VALUES ({id}, {k}, {n}, {v}) ON DUPLICATE KEY UPDATE v = v + 2",
    "UPDATE t SET v = v + 1 WHERE {where}",
    "UPDATE t SET v = 1 - v WHERE {where} ORDER BY id LIMIT 1",
    "UPDATE t SET k = {k} WHERE id = {id}",
    "UPDATE t SET id = {new} WHERE id = 30",
    "DELETE FROM t WHERE {where}",
    "INSERT INTO log SELECT {n}, id, v FROM t WHERE {where}",
    "SELECT count(v) INTO @n FROM t WHERE {where} FOR {lock}; INSERT INTO t VALUES ({n}, {k}, {n}, @n)",
    "SELECT id, v FROM t WHERE {where} ORDER BY id FOR {lock}",
]
# Below SERIALIZABLE a plain read takes no locks.
PLAIN_READ = "SELECT count(v) INTO @n FROM t WHERE {where}; INSERT INTO t VALUES ({n}, {k}, {n}, @n)"

Step = tuple[int, str]


def schedule(level: str, seed: int) -> list[Step]:
    """One transaction for each of two sessions if the seed is even, and else for each of three."""
    rng, numbers = random.Random(f"{level} {seed}"), iter(range(100, 1000))
    choices = STATEMENTS + [PLAIN_READ] * 2 * (level == "SERIALIZABLE")
    scripts = []
    for _ in range(2 + seed % 2):
        script = []
        for _ in range(rng.randint(1, 3)):
            fields = {name: rng.choice(values) for name, values in FIELDS.items()}
            where = rng.choice(SEARCHES).format(**fields)
            script += rng.choice(choices).format(n=next(numbers), where=where, **fields).split("; ")
        scripts.append([*script, "COMMIT" if rng.random() < 0.85 else "ROLLBACK"])
    turns = [session for session, script in enumerate(scripts) for _ in script]
    rng.shuffle(turns)
    return [(session, scripts[session].pop(0)) for session in turns]


@dataclass
class Run:
    # The steps with their results, in the order in which they have ended.
    ended: list[tuple[Step, object]] = field(default_factory=list)
    # The sessions that were waiting after each step had begun.
    waits: list[set[int]] = field(default_factory=list)
    rows: list = field(default_factory=list)

    def victims(self) -> set[int]:
        return {session for (session, _), result in self.ended if result == DEADLOCK}

    def committed(self) -> list[int]:
        return [session for (session, statement), _ in self.ended if statement == "COMMIT"]

    def __str__(self) -> str:
        return "\n".join([*(f"{of[0]}: {of[1]}  -- {result}" for of, result in self.ended), str(self.rows)])


class Sessions:
    """Three connections to one server, whose statements run concurrently."""

    def __init__(self, side: MySql) -> None:
        self._side, self._threads = side, concurrent.futures.ThreadPoolExecutor(3)
        self._own, *self._connections = (side.connect(None) for _ in range(4))
        self._run(self._own, *SCHEMA)

    def close(self) -> None:
        with contextlib.closing(self._side), self._threads:
            for connection in (self._own, *self._connections):
                connection.close()

    def _run(self, connection, *statements: str) -> list:
        results = [self._side.ask(connection, statement) for statement in statements]
        assert not any(isinstance(result, Failure) for result in results), results
        return results

    def play(self, level: str, steps: list[Step]) -> Run:
        """A session that waits takes its turns later. One that is a deadlock's victim takes no more."""
        self._run(self._own, *RESET)
        for connection in self._connections:
            self._run(connection, f"SET SESSION TRANSACTION ISOLATION LEVEL {level}", "SET @n = 0", "BEGIN")
        run, left, running = Run(), list(steps), {}
        while left := [step for step in left if step[0] not in run.victims()]:
            busy = {session for session, _ in running.values()}
            step = next((step for step in left if step[0] not in busy), None)
            if step is None:
                # They wait for each other, and the server has yet to choose the victim.
                assert concurrent.futures.wait(running, PATIENCE_S, concurrent.futures.FIRST_COMPLETED).done, run
                self._settle(running, None, run)
                continue
            left.remove(step)
            running[self._threads.submit(self._side.ask, self._connections[step[0]], step[1])] = step
            self._settle(running, step, run)
            run.waits.append({session for session, _ in running.values()})
        assert not running, run
        run.rows = self._run(self._own, "SELECT * FROM t ORDER BY id", "SELECT * FROM log ORDER BY n, id")
        return run

    def _settle(self, running: dict, last: Step | None, run: Run) -> None:
        """Waits until each statement has ended or waits for a lock. The last one precedes those that it released."""
        deadline, looks, ended = time.monotonic() + PATIENCE_S, 0, []
        # A server may show a wait just before it finds that the wait is a deadlock.
        while running and looks < 3:
            assert time.monotonic() < deadline, f"{last} neither ends nor waits\n{run}"
            done = concurrent.futures.wait(running, 0.005, concurrent.futures.FIRST_COMPLETED).done
            ended += [(running.pop(future), future.result()) for future in done]
            waiting = {self._connections[session] for session, _ in running.values()}
            looks = looks + 1 if not done and self._side.all_wait(waiting) else 0
        run.ended += sorted(ended, key=lambda of: of[0] != last)


def _with_one_step_moved(steps: list[Step]) -> Iterator[list[Step]]:
    """The orders in which one step comes earlier or later. It may so avoid a lock that only InnoDB takes."""
    for at, step in enumerate(steps):
        for to in range(at - 1, -1, -1):
            if steps[to][0] == step[0]:
                break
            yield [*steps[:to], step, *steps[to:at], *steps[at + 1 :]]
    for at, step in enumerate(steps):
        for to in range(at + 1, len(steps)):
            if steps[to][0] == step[0]:
                break
            yield [*steps[:at], *steps[at + 1 : to + 1], step, *steps[to + 1 :]]


def compare(ours: Sessions, theirs: Sessions, level: str, seed: int) -> tuple[str, Run]:
    """Returns how MySQL has come to the rows of our run, and that run."""
    steps = schedule(level, seed)
    own = ours.play(level, steps)
    # Here READ UNCOMMITTED is READ COMMITTED, as the manual says: no read sees an uncommitted row.
    level = level.replace("UNCOMMITTED", "COMMITTED")
    real = theirs.play(level, steps)
    story = f"seed {seed}: {steps}\nours:\n{own}\nMySQL:\n{real}"
    # Of three sessions, two may be released at once and then race. At READ COMMITTED, a statement that has waited
    # reads again as if it had begun later, whereas InnoDB's reads on. Only the replay can confirm such a run.
    is_exact = seed % 2 == 0 and (level != "READ COMMITTED" or not any(own.waits))
    if is_exact and own.waits == real.waits and not own.victims() | real.victims():
        assert (own.ended, own.rows) == (real.ended, real.rows), story
    if own.rows == real.rows:
        return "same schedule", own
    kept = [step for step, _ in own.ended if step[0] in own.committed()]
    serial = sorted(kept, key=lambda step: own.committed().index(step[0]))
    others = [("other order", order) for order in (serial, *_with_one_step_moved(kept))]
    for name, replayed in (("our order", kept), *others):
        if theirs.play(level, replayed).rows == own.rows:
            return name, own
    raise AssertionError(f"MySQL cannot leave these rows; {story}")
