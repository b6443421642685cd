"""Child processes that run the source code a test sends them.

The code sees the names of ``NAMESPACE``, and ``db`` and ``accounts`` once the process has opened the cluster. All
children are forks of one process that opens nothing, because a fork is much cheaper than a new interpreter.
"""

from __future__ import annotations

import ast
import asyncio
import contextlib
import os
import select
import signal
import subprocess
import sys
import textwrap
import traceback
from collections.abc import Callable, Iterator
from multiprocessing import Pipe, reduction
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, Self

import aurora_engine as au
from tests import deadlines
from tests.support import PATIENCE_S, eventually, is_still

SHORT_LEASE_S = 1


class Account(au.Row, key="id"):
    id: int
    balance: int


class Note(au.Row, key="id"):
    text: str
    id: int = au.auto()


def put(key: int, value: int) -> int:
    """In a child: commits a balance, and returns the commit's LSN. It does not retry."""
    with NAMESPACE["db"].transaction(lock_timeout=None) as tx:
        tx.upsert(NAMESPACE["accounts"], Account(key, value))
    return tx.committed.lsn


def begin(**options: Any) -> au.Transaction:
    """In a child: a transaction that stays open between requests."""
    return NAMESPACE["db"].transaction(**options).__enter__()


def finish(tx: au.Transaction, last: Callable[[], object]) -> None:
    """In a child: runs a last operation and commits, or rolls back if it raises."""
    with contextlib.ExitStack() as stack:
        stack.push(tx)
        last()


def balances() -> dict[int, int]:
    """In a child: all balances, from one snapshot."""
    with NAMESPACE["db"].view() as view:
        return {row.id: row.balance for row in view.range(NAMESPACE["accounts"])}


NAMESPACE: dict[str, Any] = {
    "Account": Account,
    "Note": Note,
    "asyncio": asyncio,
    "au": au,
    "balances": balances,
    "begin": begin,
    "col": au.col,
    "deadlines": deadlines,
    "finish": finish,
    "os": os,
    "put": put,
}


def _evaluate(source: str) -> Any:
    statements = ast.parse(textwrap.dedent(source)).body
    last = statements.pop().value if isinstance(statements[-1], ast.Expr) else None
    exec(compile(ast.Module(statements, []), "<test>", "exec"), NAMESPACE)
    return None if last is None else eval(compile(ast.Expression(last), "<test>", "eval"), NAMESPACE)


def serve(connection: Connection) -> None:
    """The main loop of a child. When the test closes the connection, the child exits like any Python program."""
    while True:
        try:
            request = connection.recv()
        except EOFError:
            return
        if request == "fork":
            other = Connection(reduction.recv_handle(connection))
            if os.fork() == 0:
                connection, other = other, connection
                connection.send(os.getpid())
            other.close()
            continue
        source, variables = request
        NAMESPACE.update(variables)
        try:
            connection.send((_evaluate(source), None, None))
        except Exception as error:  # noqa: BLE001 - raised again in the test
            connection.send((None, error, traceback.format_exc()))


class Process:
    """A child process."""

    def __init__(self, group: Processes | None, connection: Connection, pid: int, parent: Process | None) -> None:
        self.pid = pid
        self.group, self._connection, self._parent = group, connection, parent
        self._pidfd = os.pidfd_open(pid)
        if group is not None:
            group.all.append(self)

    @property
    def worker_name(self) -> str:
        """Its name in the cluster, if it is a worker."""
        return f"worker-{self.pid}"

    def start(self, source: str, **variables: Any) -> None:
        """Sets the variables and starts the code. Both stay in the child's namespace."""
        self._connection.send((source, variables))

    def has_result(self, within_s: float = 0) -> bool:
        return self._connection.poll(within_s)

    def result(self) -> Any:
        """Waits for the started code. Returns the value of its last expression, or raises its error."""
        assert self._connection.poll(PATIENCE_S), f"process {self.pid} does not answer"
        value, error, trace = self._connection.recv()
        if error is not None:
            error.add_note(f"In process {self.pid}:\n{trace}")
            raise error
        return value

    def run(self, source: str, **variables: Any) -> Any:
        self.start(source, **variables)
        return self.result()

    def start_open(self, **options: Any) -> None:
        """Starts to open the cluster. By default it is shared, and no lease ends however busy the machine is."""
        if options.setdefault("shared", True):
            options = {"lease": self.group.lease, "timeout": PATIENCE_S, **options}
        source = """
            db = au.open(path, **options)
            if options.get("read_only") or options.get("role") == "replica":
                accounts = db.table("accounts", Account)
            else:
                accounts = db.create_table("accounts", Account, exist_ok=True)
        """
        self.start(source, path=self.group.path, options=options)

    def open(self, **options: Any) -> Self:
        self.start_open(**options)
        self.result()
        return self

    def fork(self, group: Processes | None = None) -> Process:
        """Forks the process. The child inherits its namespace."""
        ours, theirs = Pipe()
        with theirs:
            self._connection.send("fork")
            reduction.send_handle(self._connection, theirs.fileno(), self.pid)
        assert ours.poll(PATIENCE_S), f"process {self.pid} does not fork"
        return Process(group or self.group, ours, ours.recv(), self)

    def has_ended(self, within_s: float = 0) -> bool:
        ended = select.poll()
        ended.register(self._pidfd, select.POLLIN)
        return bool(ended.poll(within_s * 1000))

    def exit(self) -> None:
        """Lets the program end without closing its cluster, and checks the exit status."""
        self._connection.close()
        assert self.has_ended(PATIENCE_S), f"process {self.pid} does not exit"
        if self._parent is not None and not self._parent.has_ended():
            assert self._parent.run(f"os.waitstatus_to_exitcode(os.waitpid({self.pid}, 0)[1])") == 0

    def kill(self) -> None:
        self._signal(signal.SIGKILL)
        assert self.has_ended(PATIENCE_S), f"process {self.pid} does not die"

    def stop(self) -> None:
        """Sends SIGSTOP, and waits until all threads have stopped."""
        self._signal(signal.SIGSTOP)
        assert eventually(lambda: is_still(self.pid))

    def resume(self) -> None:
        self._signal(signal.SIGCONT)

    def _signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(self._pidfd, number)

    def release(self) -> None:
        self.kill()
        self._connection.close()
        os.close(self._pidfd)


@contextlib.contextmanager
def template_process(*wrapper: str | Path) -> Iterator[Process]:
    """A new interpreter that has imported the library and opened nothing. The command ``wrapper`` starts it."""
    ours, theirs = Pipe()
    with theirs:
        main = f"from {__name__} import Connection, serve; serve(Connection({theirs.fileno()}))"
        child = subprocess.Popen(
            [*wrapper, sys.executable, "-c", main], cwd=Path(__file__).parents[2], pass_fds=[theirs.fileno()]
        )
    with child:
        template = Process(None, ours, child.pid, None)
        try:
            yield template
        finally:
            template.release()


class Processes:
    """The processes of one test and one cluster. The end of the ``with`` block kills them and their children."""

    def __init__(self, template: Process, path: Path) -> None:
        self.path = path
        self.lease: float = PATIENCE_S
        """The ``lease`` option of later opens."""
        self.all: list[Process] = []
        self._template = template

    def __enter__(self) -> Self:
        self._leader = self._template.fork(self)
        self._leader.run("os.setpgid(0, 0)")
        return self

    def __exit__(self, *_: object) -> None:
        os.killpg(self._leader.pid, signal.SIGKILL)
        for process in self.all:
            process.release()
        self._template.run(f"os.waitpid({self._leader.pid}, 0)")

    def extend(self, deadline: str) -> None:
        """Extends a deadline of the engine in the processes that start from now on."""
        self._leader.run(f"deadlines.extend({deadline!r})")

    def kill_all(self) -> None:
        for process in self.all:
            if process is not self._leader:
                process.kill()

    def new(self) -> Process:
        """A process that has opened nothing."""
        return self._leader.fork()

    @contextlib.contextmanager
    def contained(self, *wrapper: str | Path) -> Iterator[Process]:
        """A process that has opened nothing, in the namespaces that the command ``wrapper`` makes."""
        with template_process(*wrapper) as process:
            process.group = self
            yield process

    def open(self, **options: Any) -> Process:
        """A process that has opened the cluster, and the table ``accounts``."""
        return self.new().open(**options)

    def open_with_short_lease(self, lease: float = SHORT_LEASE_S, **options: Any) -> Process:
        """The same for tests that let a lease end. On a busy machine a healthy process can miss it, so this retries."""
        process = self.new()

        def opens() -> bool:
            process.run("if 'db' in globals(): db.close()")
            try:
                process.open(**options)
            except (au.exceptions.Retryable, au.exceptions.OutcomeUnknown):
                return False
            except au.exceptions.InvalidOption as error:
                # The owner may admit an attempt that has given up, and keeps its name until it notices.
                if error.option != "name":
                    raise
                return False
            return True

        self.lease = lease
        assert eventually(opens)
        return process


def despite_retryable(process: Process, source: str) -> Any:
    """Runs the code until it raises no retryable error. The code must be safe to repeat."""
    results, errors = [], [au.exceptions.Retryable]
    if process.group.lease < PATIENCE_S:
        # On a busy machine a healthy owner can miss its lease during a commit.
        errors.append(au.exceptions.CommitUnknown)

    def succeeds() -> bool:
        with contextlib.suppress(*errors):
            results.append(process.run(source))
        return bool(results)

    assert eventually(succeeds), f"{source} keeps failing"
    return results[0]
