"""How the console reaches an instance, in this process or in another.

The console makes a socket pair, and passes one end to the instance's agent. It then sends one request. The agent sends
one answer, or hands the socket to the PostgreSQL server. A request or an answer is JSON, after its length.
"""

from __future__ import annotations

import datetime as dt
import json
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from aurora_engine.console.errors import ApiError

Address = tuple[str, int]
"""A browser's IP address and port."""
READ_S = 20.0
"""The time limit of a question that reads no table."""
_LENGTH_BYTES = 4
_ROLE_POLL_S = 0.02


def encode(document: object) -> bytes:
    """Returns JSON, with times in ISO 8601."""
    return json.dumps(document, default=dt.datetime.isoformat, separators=(",", ":")).encode()


def send(peer: socket.socket, document: object) -> None:
    """Sends a request or an answer."""
    data = encode(document)
    peer.sendall(len(data).to_bytes(_LENGTH_BYTES) + data)


def receive(peer: socket.socket) -> Any:
    """Reads a request or an answer, and no byte after it."""

    def exactly(count: int) -> bytearray:
        data = bytearray()
        while len(data) < count:
            if not (piece := peer.recv(count - len(data))):
                raise ConnectionResetError
            data += piece
        return data

    return json.loads(exactly(int.from_bytes(exactly(_LENGTH_BYTES))))


@dataclass(frozen=True, slots=True)
class Instance:
    """An instance that serves SQL."""

    name: str
    role: str
    """``writer``, ``replica`` or ``down``."""
    deliver: Callable[[socket.socket], object]
    """Passes a duplicate of a socket to the instance's agent, without waiting for it."""

    def open(self, operation: str, limit_s: float, **arguments: Any) -> socket.socket:
        """Sends a request, and returns the socket."""
        ours, theirs = socket.socketpair()
        try:
            with theirs:
                self.deliver(theirs)
            ours.settimeout(limit_s)
            send(ours, [operation, arguments])
        except (OSError, RuntimeError) as error:
            # No thread starts while the interpreter exits.
            ours.close()
            raise self.unavailable() from error
        return ours

    def call(self, operation: str, limit_s: float = READ_S, **arguments: Any) -> Any:
        """Returns the result of a method of ``Agent``."""
        with self.open(operation, limit_s, **arguments) as peer:
            try:
                status, answer = receive(peer)
            except OSError as error:
                raise self.unavailable() from error
        if status != HTTPStatus.OK:
            raise ApiError(HTTPStatus(status), answer)
        return answer

    def unavailable(self) -> ApiError:
        """Returns the error for a request that got no answer."""
        return ApiError(HTTPStatus.SERVICE_UNAVAILABLE, f"{self.name} does not answer; try again in a moment")


def in_thread(answer: Callable[[socket.socket], None]) -> Callable[[socket.socket], None]:
    """Returns the ``deliver`` of an instance in this process."""
    return lambda peer: threading.Thread(target=answer, args=(peer.dup(),), name="aurora-agent", daemon=True).start()


class Instances:
    """The instances behind the console's server, as they are at each call."""

    def __init__(self, current: Callable[[], list[Instance]]) -> None:
        self.all = current
        self._promoted: str | None = None

    def serving(self) -> list[Instance]:
        """Returns those that are up, the writers first.

        The target of the last failover leads the writers, because its predecessor may not have reported its new role.
        """
        up = (one for one in self.all() if one.role != "down")
        return sorted(up, key=lambda one: (one.role != "writer", one.name != self._promoted))

    def await_writer(self, name: str) -> None:
        """Waits until a promoted instance of this server has noticed its role, so that SQL goes to a writer."""
        self._promoted = name
        deadline = time.monotonic() + READ_S
        while time.monotonic() < deadline:
            if all(one.role == "writer" for one in self.serving() if one.name == name):
                return
            time.sleep(_ROLE_POLL_S)

    def pick(self, name: str | None = None) -> Instance:
        """Returns the named instance. By default it is the writer, or a replica while there is no writer here."""
        for instance in self.serving():
            if name in (None, instance.name):
                return instance
        if name is None:
            raise ApiError(HTTPStatus.SERVICE_UNAVAILABLE, "no instance is up; try again in a moment")
        names = ", ".join(one.name for one in self.serving())
        raise ApiError(HTTPStatus.NOT_FOUND, f'this server runs no instance "{name}"; choose one of {names}')
