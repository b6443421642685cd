"""Real gunicorn and uvicorn servers on one shared cluster: no request fails, and no acknowledged write is lost."""

from __future__ import annotations

import contextlib
import http.client
import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from tests.support import PATIENCE_S, count, eventually

EXAMPLES = Path(__file__).parents[2] / "examples"
CLIENTS = 4
WRITES = int(count(quick=10, full=500))
WORKERS = int(count(quick=2, full=4))

# PUT /N inserts a row and increments a counter in one transaction. GET /N finds the row. Both return the process ID.
APPLICATION = """
import os

import aurora_engine as au


class Entry(au.Row, key="id"):
    id: int
    value: int


db = au.open("cluster", shared=True, lease=180)
entries = db.create_table("entries", Entry, exist_ok=True)
counters = db.create_table("counters", Entry, exist_ok=True)
try:
    db.insert_many(counters, [Entry(0, 0)])
except au.exceptions.DuplicateKey:
    pass


def wsgi(request, start_response):
    number = int(request["PATH_INFO"][1:])

    def write(tx):
        tx.insert(entries, Entry(number, os.getpid()))
        tx.update(counters, 0, value=au.col("value") + 1)

    if request["REQUEST_METHOD"] == "PUT":
        db.run(write)
    start_response("200 OK" if db.get(entries, number) else "404 Not Found", [])
    return [b"%d" % os.getpid()]


async def asgi(request, receive, send):
    if request["type"] == "lifespan":
        await receive()
        await send({"type": "lifespan.startup.complete"})
        await receive()
        db.close()
        return await send({"type": "lifespan.shutdown.complete"})
    number = int(request["path"][1:])

    async def write(tx):
        await tx.insert(entries, Entry(number, os.getpid()))
        await tx.update(counters, 0, value=au.col("value") + 1)

    await receive()
    if request["method"] == "PUT":
        await db.aio.run(write)
    await send({"type": "http.response.start", "status": 200 if await db.aio.get(entries, number) else 404})
    await send({"type": "http.response.body", "body": b"%d" % os.getpid()})
"""

# gunicorn loses a SIGTERM that reaches a new worker before the worker has installed its handlers. These hooks delay it.
GUNICORN_HOOKS = """
import os
import signal

os.register_at_fork(
    before=lambda: signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM]),
    after_in_parent=lambda: signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM]),
)


def post_worker_init(worker):
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
"""


@dataclass
class Server:
    """A running web server, and the writes that it has acknowledged."""

    process: subprocess.Popen[bytes]
    port: int
    folder: Path
    acknowledged: dict[int, int] = field(default_factory=dict)
    """The process that wrote each row."""
    numbers: Iterator[int] = field(default_factory=itertools.count)

    def log(self) -> str:
        return (self.folder / "server.log").read_text()

    def connect(self) -> contextlib.closing[http.client.HTTPConnection]:
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S))

    def request(self, method: str, path: str, body: object = None, key: str = "") -> Any:
        """Sends one request on a new connection, so that any worker may get it. It must succeed."""
        with self.connect() as connection:
            headers = {"Content-Type": "application/json", "Idempotency-Key": key}
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            return json_of(connection.getresponse())

    def write(self) -> None:
        number = next(self.numbers)
        self.acknowledged[number] = self.request("PUT", f"/{number}")
        self.request("GET", f"/{number}")

    def writers(self) -> set[int]:
        return set(self.acknowledged.copy().values())

    @contextlib.contextmanager
    def under_load(self) -> Iterator[Callable[[Callable[[], bool]], None]]:
        """Writes from several clients. Yields a function that waits for a condition, and then for more writes."""
        stop = threading.Event()

        def client() -> None:
            while not stop.is_set():
                self.write()

        def wait_until(holds: Callable[[], bool]) -> None:
            assert eventually(lambda: holds() or any(one.done() for one in clients))
            enough = len(self.acknowledged) + WRITES
            assert eventually(lambda: len(self.acknowledged) >= enough or any(one.done() for one in clients))

        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(client) for _ in range(CLIENTS)]
            try:
                yield wait_until
            except BaseException:
                # The clients may be waiting for a response.
                self.kill()
                raise
            finally:
                stop.set()
        for one in clients:
            one.result()

    def stop(self) -> None:
        """Stops the server as a service manager would."""
        self.process.terminate()
        assert self.process.wait(PATIENCE_S) in (0, -signal.SIGTERM)
        assert "Traceback" not in self.log()

    def kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def stop_and_verify(self) -> None:
        self.stop()
        # An exclusive open also shows that no member is left.
        with au.open(self.folder / "cluster", create=False) as db:
            assert {row.id: row.value for row in db.scan("entries")} == self.acknowledged
            assert [row.value for row in db.scan("counters")] == [len(self.acknowledged)]


def json_of(response: http.client.HTTPResponse) -> Any:
    body = response.read()
    assert response.status in (200, 201), body
    return json.loads(body)


def has_exited(pid: int) -> bool:
    return not Path(f"/proc/{pid}").exists()


@contextlib.contextmanager
def serving(folder: Path, *arguments: str) -> Iterator[Server]:
    """Runs ``python -m ARGUMENTS`` on a listening socket, whose descriptor replaces ``{fd}``."""
    (folder / "application.py").write_text(APPLICATION)
    # The server inherits the socket, so no other test can take the port, and early requests wait in its backlog.
    with socket.create_server(("127.0.0.1", 0)) as listener, (folder / "server.log").open("wb") as log:
        command = [sys.executable, "-m", *(part.replace("{fd}", str(listener.fileno())) for part in arguments)]
        process = subprocess.Popen(
            command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[listener.fileno()],
            start_new_session=True,
        )  # fmt: skip
        server = Server(process, listener.getsockname()[1], folder)
    try:
        yield server
    finally:
        server.kill()
        # pytest shows this if the test fails.
        sys.stderr.write(server.log())


def gunicorn(folder: Path, *options: str) -> contextlib.AbstractContextManager[Server]:
    (folder / "gunicorn.conf.py").write_text(GUNICORN_HOOKS)
    patient = ("--timeout", str(PATIENCE_S), "--graceful-timeout", str(PATIENCE_S))
    return serving(
        folder, "gunicorn", "--bind", "fd://{fd}", "--no-control-socket", *patient, *options, "application:wsgi"
    )


def uvicorn(folder: Path, *options: str) -> contextlib.AbstractContextManager[Server]:
    patient = ("--timeout-worker-healthcheck", str(PATIENCE_S))
    return serving(folder, "uvicorn", "--fd", "{fd}", "--no-access-log", *patient, *options)


@pytest.mark.parametrize(
    ("workers", "options"),
    [(1, ()), (WORKERS, ()), (WORKERS, ("--preload",))],
    ids=["one worker", "several", "preload"],
)
def test_gunicorn_serves_and_replaces_its_workers_at_sighup(
    tmp_path: Path, workers: int, options: tuple[str, ...]
) -> None:
    with gunicorn(tmp_path, "--workers", str(workers), *options) as server:
        with server.under_load() as wait_until:
            wait_until(lambda: len(server.writers()) == workers)
            old = server.writers()
            server.process.send_signal(signal.SIGHUP)
            wait_until(lambda: len(server.writers() - old) == workers and all(map(has_exited, old)))
        server.stop_and_verify()
        assert len(server.writers()) == 2 * workers


@pytest.mark.parametrize("options", [(), ("--preload",)], ids=["import in each worker", "preload"])
def test_gunicorn_recycles_its_workers(tmp_path: Path, options: tuple[str, ...]) -> None:
    with gunicorn(tmp_path, "--workers", "2", "--max-requests", str(WRITES), *options) as server:
        with server.under_load() as wait_until:
            wait_until(lambda: len(server.writers()) >= count(quick=4, full=20))
        server.stop_and_verify()


def test_uvicorn_serves_from_several_workers(tmp_path: Path) -> None:
    with uvicorn(tmp_path, "--workers", str(WORKERS), "application:asgi") as server:
        with server.under_load() as wait_until:
            wait_until(lambda: len(server.writers()) == WORKERS)
        server.stop_and_verify()
        assert len(server.writers()) == WORKERS


def test_uvicorn_reloads_during_a_request(tmp_path: Path) -> None:
    source = tmp_path / "application.py"

    def edit_is_noticed() -> bool:
        # The reloader misses an edit that precedes its first look at the file.
        later = source.stat().st_mtime + 1
        os.utime(source, (later, later))
        return "Reloading" in server.log()

    with uvicorn(tmp_path, "--reload", "application:asgi") as server:
        server.write()
        # uvicorn drops connections that have no request yet, so only this one is open during the reload.
        with socket.create_connection(("127.0.0.1", server.port), PATIENCE_S) as slow:
            number = next(server.numbers)
            slow.sendall(
                b"PUT /%d HTTP/1.1\r\nHost: test\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n" % number
            )
            assert slow.recv(1, socket.MSG_PEEK)
            assert eventually(edit_is_noticed)
            slow.sendall(b"0")
            with http.client.HTTPResponse(slow) as response:
                response.begin()
                old = server.acknowledged[number] = json_of(response)
        assert eventually(lambda: has_exited(old))
        with server.under_load() as wait_until:
            wait_until(lambda: len(server.writers()) == 2)
        server.stop_and_verify()


def test_four_workers_serve_the_fastapi_example(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    bank = tmp_path / "accounts"
    monkeypatch.setenv("BANK_DIRECTORY", str(bank))
    options = ("--workers", "4", "--app-dir", str(EXAMPLES), "--factory", "fastapi_service:create_app")
    with uvicorn(tmp_path, *options) as server:
        ann, bob = (server.request("POST", "/accounts", {"owner": name, "balance": 1000})["id"] for name in "AB")
        assert eventually(lambda: server.log().count("Application startup complete") == 4)
        with au.open(bank, read_only=True) as db:
            assert sum(name.startswith("worker-") for name in db.instances) == 4

        def pay(attempt: int) -> bool:
            # Each transfer is sent twice at about the same time.
            order = {"source": ann, "target": bob, "amount": "1.25"}
            return bool(server.request("POST", "/transfers", order, key=f"pay-{attempt // 2}")["now"])

        with ThreadPoolExecutor(2 * CLIENTS) as pool:
            assert sum(pool.map(pay, range(2 * WRITES))) == WRITES
        moved = WRITES * Decimal("1.25")
        assert Decimal(server.request("GET", f"/accounts/{bob}")["balance"]) == 1000 + moved
        server.stop()
    with au.open(bank, create=False) as db:
        assert {row.id: row.balance for row in db.scan("accounts")} == {ann: 1000 - moved, bob: 1000 + moved}
        assert db.scan("jobs").count() == WRITES
