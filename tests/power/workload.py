"""Works on the database and reports each acknowledgement, or checks a database against such reports."""

import contextlib
import random
import shutil
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import aurora_engine as au
from aurora_engine import dbapi
from aurora_engine.exceptions import AuroraError
from tests.power import databases, ledger
from tests.power.databases import KEY, Database
from tests.power.operations import operations_of
from tests.power.task import LOST, PHASE, SHARES_FLUSH, WRITER, Lost, Reporter, Task

_SCHEMA, _CLOSED = "schema", "closed"


class Writers:
    """Threads that commit, each on its own connection."""

    def __init__(self, task: Task, database: Database, reporter: Reporter) -> None:
        self._scenario, self._database, self._reporter = task.scenario, database, reporter
        self._turns = [threading.Lock() for _ in range(task.scenario.writers)]
        self._unpaused = threading.Event()
        self._unpaused.set()

    def write(self, writer: int, last: int) -> None:
        with contextlib.closing(self._database.connect()) as connection:
            if self._scenario.sabotage == "synchronous off":
                ledger.run(connection, "PRAGMA synchronous = OFF")
            for number in range(last + 1, last + 1 + self._scenario.commits):
                self._unpaused.wait()
                with self._turns[writer]:
                    ledger.commit(connection, self._scenario, writer, number)
                    self._reporter.report(f"{WRITER}{writer}", number)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self._unpaused.clear()
        with contextlib.ExitStack() as stack:
            stack.callback(self._unpaused.set)
            for turn in self._turns:
                stack.enter_context(turn)
            yield


def work(task: Task) -> None:
    reporter, scenario = Reporter(task), task.scenario
    reporter.report(PHASE, "open")
    with databases.opened(task, reporter.facts) as database, contextlib.closing(database.connect()) as connection:
        if scenario.is_encrypted:
            reporter.report(KEY, database.key_number)
        ledger.create(connection, scenario)
        # The reports below would otherwise replace the promises that a kill has broken.
        ledger.check(connection, scenario, ledger.acknowledged(scenario, reporter.facts), "the reopened database")
        counters = ledger.counters(connection)
        # Recovery may have kept a commit that was never acknowledged. Once it has been read, it must stay.
        for writer, number in counters.items():
            if number:
                reporter.report(f"{WRITER}{writer}", number)
        reporter.report(_SCHEMA, True)
        reporter.report(PHASE, "commits")
        writers = Writers(task, database, reporter)
        with ThreadPoolExecutor(scenario.writers) as pool:
            results = pool.map(writers.write, counters, counters.values())
            _operate(task, database, writers, reporter)
            list(results)
        reporter.report(SHARES_FLUSH, databases.shares_flush())
        reporter.report(PHASE, "idle")
        time.sleep(scenario.idle_s)
        reporter.report(PHASE, "close")
    reporter.report(_CLOSED, True)


def _operate(task: Task, database: Database, writers: Writers, reporter: Reporter) -> None:
    chance, operations = random.Random(task.seed), operations_of(task, task.recording, reporter.facts)
    chance.shuffle(operations)
    for operation in operations:
        time.sleep(chance.uniform(0, 0.3))
        # The flushes of the writers could hide a sync that the operation lacks.
        with writers.paused() if operation.needs_pause or chance.random() < 0.6 else contextlib.nullcontext():
            reporter.report(PHASE, operation.label)
            operation.perform(database.cluster, reporter)
            reporter.report(PHASE, "commits")


def check(task: Task) -> None:
    scenario, facts = task.scenario, task.facts
    operations = [each for recording in range(scenario.recordings) for each in operations_of(task, recording, facts)]
    if scenario.loses_zone and _SCHEMA in facts:
        for directory in databases.node_directories(task)[:3] or [task.cluster / "az1"]:
            shutil.rmtree(directory)
    for operation in operations:
        if operation.promise:
            operation.check_before_open()
    with databases.opened(task, facts) as database, contextlib.closing(database.connect()) as connection:
        if _SCHEMA in facts:
            ledger.check(connection, scenario, ledger.acknowledged(scenario, facts), "the database")
        if database.cluster is not None:
            assert not database.cluster.status().discarded, "the cluster reports a possible loss of commits"
            for operation in operations:
                operation.check(database.cluster)
        ledger.run(connection, "CREATE TABLE still_writable (id int PRIMARY KEY)")
    if task.action == "check and verify" and scenario.database in ("embedded", "serve"):
        with au.verify(task.cluster, encryption_key=databases.key(task, database.key_number)) as report:
            assert report.ok, f"the verifier found faults: {report}"


def main() -> int:
    task = Task.from_json(sys.argv[1])
    try:
        (work if task.action == "work" else check)(task)
    except Lost as loss:
        print(f"LOST: {loss}")
        return LOST
    except (AuroraError, dbapi.Error):
        # A cluster may stop at an I/O error. It must not crash, hang, or break a promise.
        if not (task.scenario.error_rate and task.action == "work"):
            raise
    return 0


if __name__ == "__main__":
    sys.exit(main())
