"""A client that writes the protocol's bytes itself, for what drivers never send."""

import contextlib
import select
import socket
import struct

from tests.server.running import HOST
from tests.support import PATIENCE_S

SYNC = b"S\0\0\0\4"
FLUSH = b"H\0\0\0\4"
TLS_REQUEST = struct.pack("!II", 8, 80877103)


def message(kind: str, *parts: str | bytes) -> bytes:
    """A part that is a string gets its zero byte."""
    body = b"".join(part.encode() + b"\0" if isinstance(part, str) else part for part in parts)
    return kind.encode() + struct.pack("!I", len(body) + 4) + body


def startup(version: int = 3 << 16, **parameters: str) -> bytes:
    parameters = {"user": "admin", "database": "aurora"} | parameters
    return message("", struct.pack("!I", version), *(text for pair in parameters.items() for text in pair), "")


def query(text: str | bytes) -> bytes:
    return message("Q", text)


def parse(text: str, name: str = "", oids: tuple[int, ...] = ()) -> bytes:
    return message("P", name, text, struct.pack(f"!H{len(oids)}I", len(oids), *oids))


def bind(*values: bytes, statement: str = "", portal: str = "", binary: int = 0) -> bytes:
    fields = [struct.pack("!I", len(value)) + value for value in values]
    formats = struct.pack("!HH", 1, binary)
    return message("B", portal, statement, formats, struct.pack("!H", len(values)), *fields, formats)


def execute(portal: str = "", rows: int = 0) -> bytes:
    return message("E", portal, struct.pack("!I", rows))


def has_input(connection: socket.socket) -> bool:
    events = select.poll()
    events.register(connection, select.POLLIN)
    return bool(events.poll(0))


class Wire:
    def __init__(self, port: int, *, log_in: bool = True) -> None:
        self.socket = socket.create_connection((HOST, port), timeout=PATIENCE_S)
        self._input = self.socket.makefile("rb")
        self.key = b""
        if log_in:
            assert self.ask(startup())[-1] == "Z I"

    def __enter__(self):
        return self

    def __exit__(self, *_exc) -> None:
        self._input.close()
        self.socket.close()

    def send(self, *messages: bytes) -> None:
        self.socket.sendall(b"".join(messages))

    def receive(self) -> str | None:
        """The next message in short: its type, and a code, a tag, a status or a first value. ``None`` at the end."""
        head = b""
        with contextlib.suppress(ConnectionResetError):
            head = self._input.read(5)
        if len(head) < 5:
            return None
        kind, body = chr(head[0]), self._input.read(int.from_bytes(head[1:]) - 4)
        if kind == "K":
            self.key = body
        if kind in "EN":
            fields = {field[:1]: field[1:].decode() for field in body.split(b"\0")}
            return f"{fields[b'S']} {fields[b'C']}"
        details = {"C": body[:-1], "Z": body, "D": body[6 : 6 + int.from_bytes(body[2:6], signed=True)]}
        return f"{kind} {details[kind].decode(errors='replace')}" if kind in details else kind

    def ask(self, *messages: bytes, until: str = "Z") -> list[str]:
        """Sends messages, and returns the answers up to one that begins with ``until``, or to the end."""
        self.send(*messages)
        answers = []
        while (answer := self.receive()) is not None:
            answers.append(answer)
            if answer.split()[0] == until:
                break
        return answers
