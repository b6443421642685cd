"""Runs random interleavings of SQL sessions on this engine and on PostgreSQL, and compares them after every step.

A step sends one statement to one session, and lasts until every session is idle or waits for a lock, as
``pg_blocking_pids`` reports it. Its outcome is who waits, and the rows or the error of each statement that has ended.
"""

import random
import select
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

import psycopg
from psycopg import pq

from tests.support import PATIENCE_S

WAITS = "waits"
DEADLOCK = "40P01"
NOT_SERIALIZABLE = "40001"
LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")

# PostgreSQL must visit rows in key order, as this engine does, and must find a deadlock as soon as it forms.
POSTGRES_SETTINGS = {"enable_seqscan": "off", "enable_bitmapscan": "off", "deadlock_timeout": "1ms"}

SCHEMA = """
    DROP TABLE IF EXISTS child, part, parent;
    CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE, v int);
    CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent);
    CREATE TABLE part (id int PRIMARY KEY, code int REFERENCES parent (code) ON DELETE CASCADE ON UPDATE CASCADE);
    INSERT INTO parent VALUES (1, 10, 0), (2, 20, 0), (3, 30, 0);
    INSERT INTO child VALUES (1, 3);
    INSERT INTO part VALUES (1, 20)
"""

# In a statement, {n} is a number that no other step uses. The other fields are chosen from these values.
FIELDS = {
    "old": [1, 2, 3],
    "new": [4, 5],
    "code": [10, 20, 40],
    "key": [1, 2],
    "strength": ["UPDATE", "NO KEY UPDATE", "SHARE", "KEY SHARE"],
    "policy": ["", "", "NOWAIT", "SKIP LOCKED"],
    "shared": ["", "_shared"],
    "table": ["parent", "child"],
    "mode": [
        *("ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE"),
        *("SHARE", "SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE"),
    ],
}
_UPDATE = "UPDATE parent SET v = v + {n} WHERE id = {old} RETURNING v"
_DELETE = "DELETE FROM parent WHERE id = {old}"
_LOCK = "SELECT id FROM parent WHERE id = {old} FOR {strength} {policy}"
_ADD_CHILD = "INSERT INTO child VALUES ({n}, {old})"
TOPICS = {
    "rows": [
        *(_UPDATE, _LOCK, _LOCK),
        "DELETE FROM parent WHERE id = 1",
        "UPDATE parent SET v = v + 1 WHERE id >= {old} AND v < 2",
        "UPDATE parent SET code = code, v = {n} WHERE id = {old}",
        "SELECT id FROM parent ORDER BY id LIMIT 2 FOR {strength} {policy}",
        "SELECT id, v FROM parent ORDER BY id",
    ],
    "unique keys": [
        _UPDATE,
        "DELETE FROM parent WHERE id = 1",
        "SELECT id FROM parent WHERE id = 2 FOR {strength}",
        "INSERT INTO parent VALUES ({new}, {n}, 0)",
        "INSERT INTO parent VALUES (2, {n}, 0)",
        "INSERT INTO parent VALUES ({n}, {code}, 0)",
        "INSERT INTO parent VALUES ({n}, {code}, 0) ON CONFLICT DO NOTHING",
        "INSERT INTO parent VALUES ({new}, {n}, 0) ON CONFLICT DO NOTHING",
        "INSERT INTO parent VALUES ({new}, {n}, 0) ON CONFLICT (id) DO UPDATE SET v = parent.v + 1 RETURNING v",
        "INSERT INTO parent VALUES ({n}, {code}, 0) ON CONFLICT (code) DO UPDATE SET v = parent.v + 1 RETURNING id",
        "UPDATE parent SET code = {n} WHERE id = 1",
    ],
    "foreign keys": [
        *(_UPDATE, _DELETE, _LOCK, _ADD_CHILD, _ADD_CHILD),
        "INSERT INTO parent VALUES (4, 40, 0)",
        "INSERT INTO part VALUES ({n}, {code})",
        "INSERT INTO child SELECT {n} * 100 + g, {old} FROM generate_series(1, 2) g",
        "UPDATE child SET parent = {old} WHERE id = 1",
        "DELETE FROM child WHERE id = 1",
        "UPDATE parent SET code = {n} WHERE id = {old}",
    ],
    "tables": [
        *(_UPDATE, _ADD_CHILD),
        "DELETE FROM parent WHERE id = 3",
        "LOCK TABLE {table} IN {mode} MODE",
        "LOCK TABLE {table} IN {mode} MODE",
        "ALTER TABLE {table} ADD COLUMN c{n} int",
    ],
    "advisory locks": [
        _UPDATE,
        "SELECT pg_advisory_lock{shared}({key})",
        "SELECT pg_advisory_xact_lock{shared}({key})",
        "SELECT pg_advisory_unlock{shared}({key})",
        "SELECT pg_advisory_unlock_all()",
        "LOCK TABLE child IN {mode} MODE",
    ],
}

Outcome = dict[int, object]


class Sessions:
    """Connections to one server whose statements run concurrently, and one more that watches their waits."""

    def __init__(self, connect: Callable[[], psycopg.Connection], count: int = 3) -> None:
        self.monitor = connect()
        self.connections = [connect() for _ in range(count)]
        self.running: Outcome = {}

    def close(self) -> None:
        for connection in (*self.connections, self.monitor):
            connection.close()

    def step(self, session: int, statement: str) -> Outcome:
        """Returns the results of the statements that end, and ``WAITS`` for the others."""
        self.connections[session].pgconn.send_query(statement.encode())
        self.running[session] = None
        ended, deadline = {}, time.monotonic() + PATIENCE_S
        while self.running:
            assert time.monotonic() < deadline, f"{statement} neither ends nor waits"
            select.select([self.connections[other] for other in self.running], [], [], 0.005)
            ended |= {other: self.running.pop(other) for other in list(self.running) if self._has_ended(other)}
            if self.running and self._are_all_blocked():
                break
        return ended | dict.fromkeys(self.running, WAITS)

    def _has_ended(self, session: int) -> bool:
        connection = self.connections[session].pgconn
        connection.consume_input()
        while not connection.is_busy():
            result = connection.get_result()
            if result is None:
                return True
            rows = [[result.get_value(row, at) for at in range(result.nfields)] for row in range(result.ntuples)]
            state = result.error_field(pq.DiagnosticField.SQLSTATE)
            self.running[session] = rows or (state or result.command_status).decode()
        return False

    def _are_all_blocked(self) -> bool:
        """Whether all waits lead to idle sessions. The server has yet to break any cycle."""
        # A follower sends its releases without waiting for a reply. This lock request arrives after them.
        self.monitor.execute("SELECT pg_advisory_xact_lock(0)")
        pids = [self.connections[session].info.backend_pid for session in self.running]
        query = "SELECT " + ", ".join(f"pg_blocking_pids({pid})" for pid in pids)
        blockers = self.monitor.execute(query).fetchone()
        waits = dict(zip(pids, blockers, strict=True))
        for _ in pids:
            waits = {pid: others for pid, others in waits.items() if not others or waits.keys() & set(others)}
        # PostgreSQL looks at each session at another time.
        return not waits and self.monitor.execute(query).fetchone() == blockers

    def end_all(self) -> None:
        left = set(range(len(self.connections)))
        while left:
            session = min(left - self.running.keys())
            self.step(session, "ROLLBACK; SELECT pg_advisory_unlock_all()")
            left.remove(session)

    def tables(self) -> list:
        return [self.monitor.execute(f"TABLE {name} ORDER BY id").fetchall() for name in ("parent", "child", "part")]


def _statements(rng: random.Random, topic: str, level: str, sessions: Sessions, session: int) -> Iterator[str]:
    """The statements of one session. Each depends on whether the one before has failed."""
    info, numbers = sessions.connections[session].info, iter(range(100 * session + 100, 1000))
    for _ in range(2):
        # The query takes the snapshot. Without one, a first write that waits would succeed here, and fail there.
        yield f"BEGIN ISOLATION LEVEL {level}; SELECT count(*) FROM part WHERE id = 0"
        has_savepoint = False
        for _ in range(rng.randint(1, 4)):
            if rng.random() < 0.25:
                has_savepoint = True
                yield "SAVEPOINT s"
            fields = {name: rng.choice(values) for name, values in FIELDS.items()}
            yield rng.choice(TOPICS[topic]).format(n=next(numbers), **fields)
            has_failed = info.transaction_status == pq.TransactionStatus.INERROR
            if has_savepoint and (has_failed or rng.random() < 0.4):
                yield "ROLLBACK TO s"
            elif has_failed:
                break
        yield "COMMIT" if rng.random() < 0.8 else "ROLLBACK"
    yield "SELECT pg_advisory_unlock_all()"


@dataclass
class Run:
    """One interleaving, up to the first step whose outcomes differ."""

    steps: list[tuple[int, str, Outcome]] = field(default_factory=list)
    # PostgreSQL's outcome of the last step, if it differs.
    expected: Outcome | None = None

    def __str__(self) -> str:
        lines = [f"{session}: {statement}  -- {outcome}" for session, statement, outcome in self.steps]
        return "\n".join([*lines, f"PostgreSQL: {self.expected}"])


def interleave(ours: Sessions, theirs: Sessions, topic: str, level: str, seed: int) -> Run:
    """Runs two sessions for an even seed, and three for an odd one."""
    rng, run = random.Random(f"{topic} {seed}"), Run()
    for side in (ours, theirs):
        side.end_all()
        side.monitor.execute(SCHEMA)
    scripts = {session: _statements(rng, topic, level, theirs, session) for session in range(2 + seed % 2)}
    while scripts:
        session = rng.choice(sorted(scripts.keys() - theirs.running.keys()))
        statement = next(scripts[session], None)
        if statement is None:
            del scripts[session]
            continue
        expected, outcome = theirs.step(session, statement), ours.step(session, statement)
        run.steps.append((session, statement, outcome))
        if outcome != expected:
            run.expected = expected
            return run
    assert ours.tables() == theirs.tables(), run
    return run


def known_difference(run: Run, level: str) -> str | None:
    """Names the reason for a run's difference, if it is PostgreSQL's timing or docs/reference/sql/locks.md lists it."""
    (_, _, before), (_, _, outcome) = run.steps[-2:]
    ours, theirs = list(outcome.values()), list(run.expected.values())
    if level == "READ COMMITTED" and NOT_SERIALIZABLE in ours:
        return None
    if list(before.values()).count(WAITS) > 1 and any(outcome[of] != WAITS for of in before if before[of] == WAITS):
        return "two waiters race"
    if DEADLOCK in ours and DEADLOCK in theirs:
        return "PostgreSQL's timer chose another victim"
    last = {session: statement for session, statement, _ in run.steps}
    differing = [last[session] for session in outcome if outcome[session] != run.expected[session]]
    if any("SET code" in last[session] and before[session] == WAITS for session in before):
        return "an update of a unique value holds the row while it waits"
    earlier = [statement for _, statement, _ in run.steps]
    if NOT_SERIALIZABLE in ours + theirs:
        if level == "SERIALIZABLE":
            return "reads are validated at the commit"
        if NOT_SERIALIZABLE in ours and any(text.startswith("ALTER") for text in earlier):
            return "a schema change with an old snapshot"
        if NOT_SERIALIZABLE in ours and any(text.startswith("INSERT INTO parent") for text in differing):
            return "the key was freed since the snapshot"
        checks = ("child", "part", "DELETE FROM parent", "SET code")
        has_children = any("INTO part " in text or " child " in text for text in earlier)
        if NOT_SERIALIZABLE in theirs and has_children and any(word in text for word in checks for text in differing):
            return "a foreign key check meets a newer row"
    return None
