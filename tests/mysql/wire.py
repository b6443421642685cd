"""A client that writes the bytes of MySQL's protocol itself, for what drivers never send."""

import contextlib
import socket
import struct

from pymysql.constants import CLIENT, COMMAND

from tests.mysql.servers import HOST
from tests.support import PATIENCE_S

CAPABILITIES = CLIENT.PROTOCOL_41 | CLIENT.SECURE_CONNECTION | CLIENT.PLUGIN_AUTH | CLIENT.CONNECT_WITH_DB


def packet(body: bytes, number: int = 0) -> bytes:
    return struct.pack("<I", len(body) | number << 24) + body


def login(user: str = "admin", database: str = "aurora", *, can: int = CAPABILITIES, collation: int = 255) -> bytes:
    """The answer to the greeting, without a password."""
    names = f"{user}\0\0{database}\0caching_sha2_password\0".encode()
    return packet(struct.pack("<IIB23x", can, 1 << 24, collation) + names, 1)


def command(code: int, *parts: str | bytes | int) -> bytes:
    """A part that is a number takes four bytes."""
    encoded = (struct.pack("<I", p) if isinstance(p, int) else p.encode() if isinstance(p, str) else p for p in parts)
    return packet(bytes([code]) + b"".join(encoded))


def query(text: str | bytes) -> bytes:
    return command(COMMAND.COM_QUERY, text)


def prepare(text: str) -> bytes:
    return command(COMMAND.COM_STMT_PREPARE, text)


def execute(statement: int, *values: tuple[int, bytes], cursor: bool = False) -> bytes:
    """Each value comes with the code of its type."""
    types = b"".join(struct.pack("<H", code) for code, _ in values)
    described = bytes((len(values) + 7) // 8) + b"\1" + types if values else b""
    return command(COMMAND.COM_STMT_EXECUTE, statement, bytes([cursor]), 1, described, *(data for _, data in values))


def long_data(statement: int, number: int, data: bytes) -> bytes:
    return command(COMMAND.COM_STMT_SEND_LONG_DATA, statement, struct.pack("<H", number), data)


def error_in(body: bytes | None) -> int | None:
    """The number of an error packet."""
    return int.from_bytes(body[1:3], "little") if body and body[0] == 0xFF and body[3:4] == b"#" else None


class Wire:
    def __init__(self, port: int, *, log_in: bool = True, can: int = CAPABILITIES) -> None:
        self.socket = socket.create_connection((HOST, port), timeout=PATIENCE_S)
        self._input = self.socket.makefile("rb")
        self.id = int.from_bytes(self.receive().split(b"\0", 1)[1][:4], "little")
        if log_in:
            self.send(login(can=can))
            assert self.receive()[0] == 0

    def __enter__(self):
        return self

    def __exit__(self, *_exc) -> None:
        self._input.close()
        self.socket.close()

    def send(self, *packets: bytes) -> None:
        self.socket.sendall(b"".join(packets))

    def receive(self) -> bytes | None:
        """The body of the next packet, or ``None`` at the end."""
        with contextlib.suppress(ConnectionResetError):
            if len(head := self._input.read(4)) == 4:
                return self._input.read(int.from_bytes(head[:3], "little"))
        return None

    def rest(self) -> list[bytes]:
        """All packets up to the end of the connection."""
        return list(iter(self.receive, None))

    def ask(self, *packets: bytes) -> list[bytes]:
        """Sends commands, and returns all packets of their answers."""
        self.send(*packets, command(COMMAND.COM_STATISTICS))
        answers = []
        while not (answer := self.receive()).startswith(b"Uptime: "):
            answers.append(answer)
        return answers
