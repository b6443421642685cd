"""A PostgreSQL client for the console.

The usual drivers do not fit: they read whole results into memory, and need the password for every connection.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
import stringprep
import struct
import unicodedata
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any

from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import READ_S, Address, Instance

APPLICATION = "aurora-engine console"
VALUE_BYTES_MAX = 64 << 10
_NOTICES_MAX = 100
_VERSION, _CANCEL_REQUEST = 3 << 16, 80_877_102
_SASL, _SASL_CONTINUE = 10, 11
_NUMBER_TYPES = (20, 21, 23, 26, 700, 701, 1700)
_ERROR_FIELDS = {"C": "sqlstate", "D": "detail", "H": "hint"}
_PROHIBITED = [getattr(stringprep, f"in_table_{name}") for name in "a1 c21_c22 c3 c4 c5 c6 c7 c8 c9".split()]


class ServerError(ApiError):
    """An error that the SQL server has sent."""

    def __init__(self, body: bytes) -> None:
        given = _fields(body)
        self.sqlstate = given["C"]
        status = HTTPStatus.FORBIDDEN if self.sqlstate == "42501" else HTTPStatus.BAD_REQUEST
        if self.sqlstate.startswith(("08", "53", "57P")):
            status = HTTPStatus.SERVICE_UNAVAILABLE
        super().__init__(
            status, given["M"], **{name: given[key] for key, name in _ERROR_FIELDS.items() if key in given}
        )
        if "P" in given:
            self.fields["position"] = int(given["P"])


class Credentials:
    """A role and its password. The first login replaces the password with SCRAM's salted form of it."""

    def __init__(self, user: str, password: str) -> None:
        self.user, self._password = user, password
        self._salted: bytes | None = None

    def proof(self, salt: bytes, iterations: int, exchange: bytes) -> bytes:
        """Returns SCRAM's client proof. It is wrong once the password has been set again."""
        if self._salted is None:
            self._salted = hashlib.pbkdf2_hmac("sha256", _saslprep(self._password).encode(), salt, iterations)
            self._password = ""
        key = hmac.digest(self._salted, b"Client Key", "sha256")
        signature = hmac.digest(hashlib.sha256(key).digest(), exchange, "sha256")
        return bytes(a ^ b for a, b in zip(key, signature, strict=True))


@dataclass(slots=True)
class Result:
    """The outcome of a statement. Values are in PostgreSQL's text form."""

    columns: list[dict[str, Any]] | None = None
    rows: list[list[str | None]] = field(default_factory=list)
    status: str | None = None
    truncated: bool = False
    """Whether rows, or the ends of long values, were left out."""
    row_count: int = 0
    """The rows that the server has sent, including those that were left out."""
    stopped: bool = False
    """Whether the statement was stopped before its last row."""
    notices: list[str] = field(default_factory=list)
    bytes: int = 0

    def dicts(self) -> list[dict[str, Any]]:
        """Returns the rows by column name."""
        names = [column["name"] for column in self.columns or ()]
        return [dict(zip(names, row, strict=True)) for row in self.rows]


class Connection:
    """A connection that has logged in. One thread uses it at a time, but any thread may cancel its statement."""

    def __init__(
        self, instance: Instance, credentials: Credentials, database: str, client: Address, **settings: str
    ) -> None:
        self.instance, self._client = instance, client
        self.in_transaction = False
        self._key = b""
        self._socket = instance.open("connect", READ_S, client=client)
        self._input = self._socket.makefile("rb")
        try:
            with self._connected():
                self._log_in(credentials, database, settings)
        except BaseException:
            self.close()
            raise

    def run(
        self,
        statement: str,
        *,
        rows_max: int,
        bytes_max: int,
        limit_s: float | None,
        value_bytes_max: int = VALUE_BYTES_MAX,
        stop_after: int = 0,
    ) -> Result:
        """Runs one statement, and keeps ``rows_max`` rows. Unless ``stop_after`` is 0, it stops after so many."""
        result, failure = Result(), None
        with self._connected():
            self._socket.settimeout(limit_s)
            self._send(
                (b"P", b"\0" + statement.encode() + b"\0" + bytes(2)), (b"B", bytes(8)), (b"D", b"P\0"),
                (b"E", b"\0" + struct.pack("!i", stop_after)), (b"S", b""),
            )  # fmt: skip
            while True:
                kind, length = self._header()
                if kind in b"Dd":
                    result.row_count += 1
                    has_space = len(result.rows) < rows_max and result.bytes < bytes_max
                    self._read_row(result, length, value_bytes_max if has_space else None, is_copy=kind == b"d")
                    continue
                body = self._read(length, keep=1 << 20)
                if kind == b"Z":
                    break
                if kind == b"E":
                    failure = ServerError(body)
                    if _fields(body).get("V") == "FATAL":
                        raise failure
                else:
                    self._note(result, kind, body)
        self.in_transaction = body != b"I"
        if failure is not None:
            raise failure
        return result

    def cancel(self) -> None:
        """Asks the server to cancel the running statement."""
        with suppress(ApiError, OSError), self.instance.open("connect", READ_S, client=self._client) as server:
            server.sendall(struct.pack("!ii", 16, _CANCEL_REQUEST) + self._key)
            server.recv(1)

    def close(self) -> None:
        """Ends the connection. It waits briefly for the server, which then has released the transaction's locks."""
        with self._socket, self._input, suppress(OSError):
            self._socket.settimeout(1)
            self._send((b"X", b""))
            self._socket.recv(1)

    @contextmanager
    def _connected(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise self.instance.unavailable() from error

    def _log_in(self, credentials: Credentials, database: str, settings: dict[str, str]) -> None:
        given = {"application_name": APPLICATION, **settings, "user": credentials.user, "database": database}
        parameters = "".join(f"{name}\0{value}\0" for name, value in {**given, "client_encoding": "UTF8"}.items())
        self._send((b"", struct.pack("!i", _VERSION) + parameters.encode() + b"\0"))
        first = f"n=,r={secrets.token_urlsafe(18)}".encode()
        kind = b""
        while kind != b"Z":
            kind, length = self._header()
            body = self._read(length)
            if kind == b"E":
                raise ServerError(body)
            if kind == b"K":
                self._key = body
            elif kind == b"R" and int.from_bytes(body[:4]) == _SASL:
                self._send((b"p", b"SCRAM-SHA-256\0" + struct.pack("!i", len(first) + 3) + b"n,," + first))
            elif kind == b"R" and int.from_bytes(body[:4]) == _SASL_CONTINUE:
                # The server is at the other end of a socket pair, so its own signature needs no check.
                challenge = dict(part.split(b"=", 1) for part in body[4:].split(b","))
                final = b"c=biws,r=" + challenge[b"r"]
                exchange = b",".join((first, body[4:], final))
                proof = credentials.proof(b64decode(challenge[b"s"]), int(challenge[b"i"]), exchange)
                self._send((b"p", final + b",p=" + b64encode(proof)))

    def _note(self, result: Result, kind: bytes, body: bytes) -> None:
        if kind == b"T":
            result.columns = list(_columns(body))
        elif kind == b"C":
            result.status = _text(body[:-1])
        elif kind == b"s":
            result.stopped = True
        elif kind == b"N" and len(result.notices) < _NOTICES_MAX:
            notice = _fields(body)
            result.notices.append(f"{notice['S']}: {notice['M'][:2000]}")
        elif kind == b"H":
            result.columns = [{"name": "line", "numeric": False}]
        elif kind == b"G":
            self._send((b"f", b"the console cannot send data; use psql's \\copy\0"), (b"S", b""))

    def _read_row(self, result: Result, length: int, value_bytes_max: int | None, *, is_copy: bool) -> None:
        """Adds a row to the result, or skips it if ``value_bytes_max`` is ``None``."""
        if value_bytes_max is None:
            self._read(length, keep=0)
            result.truncated = True
            return

        def value(size: int) -> str:
            result.bytes += min(size, value_bytes_max)
            result.truncated |= size > value_bytes_max
            return _text(self._read(size, keep=value_bytes_max)) + "…" * (size > value_bytes_max)

        if is_copy:
            result.rows.append([value(length).removesuffix("\n")])
            return
        count = int.from_bytes(self._read(2))
        sizes = (int.from_bytes(self._read(4), signed=True) for _ in range(count))
        result.rows.append([None if size < 0 else value(size) for size in sizes])
        result.bytes += 4 * count

    def _send(self, *messages: tuple[bytes, bytes]) -> None:
        self._socket.sendall(b"".join(kind + struct.pack("!i", len(body) + 4) + body for kind, body in messages))

    def _header(self) -> tuple[bytes, int]:
        header = self._read(5)
        return header[:1], int.from_bytes(header[1:]) - 4

    def _read(self, count: int, keep: int | None = None) -> bytes:
        """Reads ``count`` bytes, and returns the first ``keep``."""
        kept = self._input.read(count if keep is None else min(count, keep))
        count -= len(kept)
        while count:
            if not (skipped := len(self._input.read(min(count, 1 << 20)))):
                raise ConnectionResetError
            count -= skipped
        return kept


def _text(data: bytes) -> str:
    return data.decode(errors="replace")


def _fields(body: bytes) -> dict[str, str]:
    return {chr(part[0]): _text(part[1:]) for part in body.split(b"\0") if part}


def _columns(description: bytes) -> Iterator[dict[str, Any]]:
    start = 2
    for _ in range(int.from_bytes(description[:2])):
        end = description.index(0, start)
        type_oid = int.from_bytes(description[end + 7 : end + 11])
        yield {"name": _text(description[start:end]), "numeric": type_oid in _NUMBER_TYPES}
        start = end + 19


def _saslprep(password: str) -> str:
    """Normalizes a password by RFC 4013. As in PostgreSQL, one that the rules reject is used as it is."""
    spaced = (" " if stringprep.in_table_c12(char) else char for char in password)
    text = unicodedata.normalize("NFKC", "".join(char for char in spaced if not stringprep.in_table_b1(char)))
    if not text or any(is_prohibited(char) for char in text for is_prohibited in _PROHIBITED):
        return password
    right_to_left = [stringprep.in_table_d1(char) for char in text]
    if any(right_to_left) and (any(map(stringprep.in_table_d2, text)) or not (right_to_left[0] and right_to_left[-1])):
        return password
    return text
